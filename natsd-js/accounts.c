#include "config.h"

#include <stdio.h>

#include "common/crypto/nkey.h"
#include "natsd-js/accounts.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/core/fifo.h"
#include "natsd-js/stream/proposal.h"

#define UNLOAD_STEPS 64u

/* The progress of loading or unloading an account's streams, while other accounts are served. */
struct loading {
	struct js_account *account;
	struct timer timer;
	bool unloads;
	struct fifo names; /* streams still to load, each as storage u8, name str16 */
	bool awaits_first; /* the first stream in `names` is still loading its consumers */
};

static struct js_account *
account_new(struct jetstream *js, struct str name)
{
	struct js_account *a = must_alloc(sizeof(*a) + name.n + 1);
	char *text = (char *)(a + 1);

	a->js = js;
	a->name = str_place(&text, name);
	name_hash(name, a->hash);
	a->blame = blame_key(0, name);
	must(name_list_add(&js->accounts, a->name, a));
	return (a);
}

static void
end_loading(struct js_account *a)
{
	if (a->loading == NULL)
		return;
	timer_stop(&js_memory_lane(a->js)->background, &a->loading->timer);
	fifo_free(&a->loading->names);
	free(a->loading);
	a->loading = NULL;
	js_signal(a->js, WAIT_STREAM);
}

static struct loading *
loading_new(struct js_account *a, void (*slice)(struct timer *))
{
	end_loading(a);
	a->loading = must_alloc(sizeof(*a->loading));
	*a->loading = (struct loading){ .account = a, .timer.fire = slice };
	return (a->loading);
}

/* Runs the first slice of loading or unloading an account at once.  Work is limited only within a
 * turn, so a call between turns, as during a reload, begins a turn of its own. */
static void
run_first_slice(struct loading *l)
{
	bool between_turns = !steps_in_turn();

	if (between_turns)
		steps_begin_turn(js_slice_steps(l->account->js->options));
	l->timer.fire(&l->timer);
	if (between_turns)
		steps_end_turn();
}

/* ---- unloading ---- */

static void
unload_at_once(struct js_account *a)
{
	struct js_stream *s;

	end_loading(a);
	transfers_cancel(a);
	while ((s = name_list_last(&a->streams)) != NULL) {
		js_stream_unload(s);
		hub_progress(a->js->hub);
	}
	a->loaded = false;
}

static void load_later(struct jetstream *, struct js_account *only);

/* Takes some of an account's streams out of service.  Memory streams are deleted, as in
 * nats-server. */
static void
unload_slice(struct timer *t)
{
	struct js_account *a = OWNER_OF(t, struct loading, timer)->account;
	struct api_failure why;
	struct js_stream *s;
	enum result result;

	while ((s = name_list_last(&a->streams)) != NULL) {
		struct proposal deletion = { .kind = PROPOSE_STREAM_DELETE, .stream = s };
		bool ends = s->lane->index == STORAGE_MEMORY;

		if ((result = lane_may_go_on(js_memory_lane(a->js))) != RESULT_OK ||
		    (result = js_stream_prepare_unload(s, ends)) != RESULT_OK) {
			timer_resume(&js_memory_lane(a->js)->background, t, result, a->js->now);
			return;
		}
		steps_take(UNLOAD_STEPS);
		if (!ends || propose(&deletion, &why) != 0)
			STEPS_UNIT(js_stream_unload(s));
	}
	end_loading(a);
	if (a->limits.enabled)
		load_later(a->js, a);
}

static void
unload_later(struct js_account *a)
{
	transfers_cancel(a);
	a->loaded = false;
	loading_new(a, unload_slice)->unloads = true;
	run_first_slice(a->loading);
}

/* ---- the accounts that exist ---- */

static void
read_account_table(struct jetstream *js)
{
	const struct account_table *table = hub_accounts(js->hub);
	const struct access *access = js->options->access;
	char name[ACCOUNT_NAME_MAX + 1];
	struct js_account *a;

	while (account_table_name(table, js->account_ids_seen + 1, name) == 0) {
		/* The account table always calls the system account $SYS; use its configured
		 * name. */
		if (js->account_ids_seen + 1 == ACCOUNT_SYSTEM &&
		    access->system_account != ACCESS_NO_ACCOUNT && access->system_account != 0)
			snprintf(name, sizeof(name), STR_FMT,
			    STR_ARG(access->accounts[access->system_account].name));
		if ((a = name_list_find(&js->accounts, str_of(name))) == NULL)
			a = account_new(js, str_of(name));
		/* An account that is added again has a new id, so it must load and subscribe anew.
		 * An unloading that has begun goes on, since it may be waiting for the journal. */
		if (a->loading == NULL || !a->loading->unloads)
			STEPS_UNIT(unload_at_once(a));
		endpoints_close(&a->api);
		id_table_remove(&js->account_by_id, a->id);
		a->id = ++js->account_ids_seen;
		must(id_table_put(&js->account_by_id, a->id, a));
	}
}

static void
read_options(struct jetstream *js)
{
	const struct access *access = js->options->access;
	struct js_account *a;

	NAME_LIST_FOREACH(a, &js->accounts) {
		a->limits.enabled = false;
		a->configured = account_table_limits(hub_accounts(js->hub), a->id, &a->limits);
	}
	js->system = NULL;
	for (size_t i = 0; i < access->naccounts; i++) {
		if ((a = name_list_find(&js->accounts, access->accounts[i].name)) == NULL)
			continue; /* the front has not given the account an id yet */
		a->configured = true;
		a->limits = access->accounts[i].jetstream;
		if (i == access->system_account)
			js->system = a;
	}
}

/* ---- streams without an account ---- */

struct unserved {
	struct jetstream *js;
	bool (*fn)(void *, struct stream *);
	void *arg;
};

static bool
pass_if_unserved(void *arg, struct stream *stored)
{
	const struct unserved *u = arg;
	const struct js_account *a = name_list_find(&u->js->accounts, stream_account(stored));

	return ((a != NULL && (a->limits.enabled || a->loading != NULL)) || u->fn(u->arg, stored));
}

/* Whether every stored stream is in service.  Only counts are compared, so it is cheap. */
static bool
all_are_loaded(const struct jetstream *js)
{
	const struct js_account *a;
	const struct lane *l;
	uint64_t loaded = 0, stored = 0;

	NAME_LIST_FOREACH(a, &js->accounts)
		loaded += a->streams.count;
	for (unsigned i = 0; i < STORAGES; i++)
		LANE_FOREACH(l, js->lanes[i])
			stored += store_stream_count(l->store);
	return (loaded == stored);
}

static void
each_unserved_stream(struct jetstream *js, bool (*fn)(void *, struct stream *), void *arg)
{
	struct unserved u = { js, fn, arg };
	const struct lane *l;

	if (all_are_loaded(js))
		return;
	for (unsigned i = 0; i < STORAGES; i++)
		LANE_FOREACH(l, js->lanes[i])
			stream_each(l->store, pass_if_unserved, &u);
}

struct unserved_names {
	struct str at[16]; /* borrowed from the store */
	size_t n;
};

static bool
collect_name(void *arg, struct stream *stored)
{
	struct unserved_names *names = arg;

	for (size_t i = 0; i < names->n; i++)
		if (str_eq(names->at[i], stream_account(stored)))
			return (true);
	if (names->n == sizeof(names->at) / sizeof(names->at[0]))
		return (false);
	names->at[names->n++] = stream_account(stored);
	return (true);
}

void
js_accounts_each_unserved(struct jetstream *js, void (*fn)(void *, struct str), void *arg)
{
	struct unserved_names names = { .n = 0 };

	each_unserved_stream(js, collect_name, &names);
	for (size_t i = 0; i < names.n; i++)
		fn(arg, names.at[i]);
}

static bool
warn_of_unserved(void *arg, struct stream *stored)
{
	(void)arg;
	if (nkey_is(stream_account(stored), NKEY_ACCOUNT)) /* the account's JWT may arrive later */
		return (true);
	log_warn("JetStream does not serve the stored stream '" STR_FMT " > " STR_FMT "': that account is not "
	    "configured, or has no JetStream", STR_ARG(stream_account(stored)), STR_ARG(stream_name(stored)));
	return (true);
}

/* ---- loading at the start ---- */

struct source_lane {
	struct jetstream *js;
	struct lane *lane;
};

static bool
needs_loading(const struct js_account *a)
{
	return (a->limits.enabled && !a->loaded && a->loading == NULL);
}

static bool
load_if_enabled(void *arg, struct stream *stored)
{
	struct source_lane *l = arg;
	struct js_account *a = name_list_find(&l->js->accounts, stream_account(stored));

	if (a != NULL && needs_loading(a))
		(void)host_load_stream(a, l->lane, stored);
	hub_progress(l->js->hub);
	return (true);
}

static void
load_streams(struct jetstream *js)
{
	struct source_lane l = { .js = js };

	for (unsigned i = 0; i < STORAGES; i++)
		LANE_FOREACH(l.lane, js->lanes[i])
			stream_each(l.lane->store, load_if_enabled, &l);
}

/* Unloads a disabled account, and opens or closes its API subscription.  Returns true if its
 * streams have to be loaded. */
static bool
follow_limits(struct js_account *a)
{
	struct endpoint_owner owner = { .account = a, .ops = &api_service.endpoint };

	if ((a->loaded || (a->loading != NULL && !a->loading->unloads)) && !a->limits.enabled)
		unload_later(a);
	if (a->js->cluster != NULL)
		host_account_changed(a);
	/* In a cluster only the system account subscribes to the API, since the front passes the
	 * other accounts' requests on to it. */
	if (!a->configured || (!a->limits.enabled && a->limits.api_imported) ||
	    (a->js->cluster != NULL && a != a->js->system))
		endpoints_close(&a->api);
	else if (a->api == NULL)
		endpoint_open(&a->api, &owner, STR("$JS.API.>"));
	return (needs_loading(a));
}

void
js_accounts_configure(struct jetstream *js)
{
	struct js_account *a;
	bool load = false;

	read_account_table(js);
	read_options(js);
	NAME_LIST_FOREACH(a, &js->accounts)
		load |= follow_limits(a);
	if (load && js->turns == 0)
		load_streams(js);
	else if (load)
		load_later(js, NULL);
	NAME_LIST_FOREACH(a, &js->accounts)
		a->loaded = a->limits.enabled && a->loading == NULL;
	if (js->turns == 0)
		each_unserved_stream(js, warn_of_unserved, NULL);
}

/* ---- loading at a reload or a login ---- */

/* Tells the front that the account is ready.  The front holds back the account's logins until then,
 * and those clients may call the API at once.  So the $JS.API subscription is sent first, without
 * waiting for a commit. */
static void
report_served(struct js_account *a)
{
	struct hub *hub = a->js->hub;

	if (hub_front(hub, 0) == NULL)
		return;
	if (a->api != NULL)
		hub_subscribe(hub, a->id, a->api->sid, a->api->subject, STR_NONE);
	hub_tell_account(hub, &(struct frame_account){ .account = a->id, .what = FRAME_ACCOUNT_SERVED });
}

static void
load_slice(struct timer *t)
{
	struct loading *l = OWNER_OF(t, struct loading, timer);
	struct js_account *a = l->account;

	while (fifo_size(&l->names) > 0 && !steps_spent()) {
		struct rd in = fifo_peek(&l->names);
		struct lane *first = a->js->lanes[rd_u8(&in)];
		struct str name = rd_str16(&in);
		struct lane *lane = lane_of_name(first, a->name, name);
		struct stream *stored = stream_find(lane->store, a->name, name);
		const struct js_stream *s = NULL;

		if (l->awaits_first)
			s = js_stream_find(a, name);
		else if (stored != NULL)
			s = host_load_stream(a, lane, stored);
		if ((l->awaits_first = s != NULL && s->loading != NULL))
			break;
		fifo_drop_to(&l->names, &in);
	}
	if (fifo_size(&l->names) > 0) {
		timer_resume(&js_memory_lane(a->js)->background, t, l->awaits_first && !steps_spent() ? WAIT_STREAM : RESULT_AGAIN,
		    a->js->now);
		return;
	}
	end_loading(a);
	a->loaded = true;
	report_served(a);
}

struct listing {
	struct jetstream *js;
	unsigned storage;
};

/* Queues a stream's name if its account is about to be loaded.  Such an account has a struct
 * loading whose timer is not set yet. */
static bool
list_stream(void *arg, struct stream *stored)
{
	const struct listing *l = arg;
	const struct js_account *a = name_list_find(&l->js->accounts, stream_account(stored));
	struct wr out;

	if (a == NULL || a->loading == NULL || a->loading->timer.place != 0)
		return (true);
	out = fifo_push(&a->loading->names, 1 + 2 + stream_name(stored).n);
	wr_u8(&out, (uint8_t)l->storage);
	wr_str16(&out, stream_name(stored));
	return (true);
}

static void
list_streams(struct jetstream *js)
{
	const struct lane *lane;

	for (struct listing l = { .js = js }; l.storage < STORAGES; l.storage++)
		LANE_FOREACH(lane, js->lanes[l.storage])
			STEPS_UNIT(stream_each(lane->store, list_stream, &l));
}

/* Loads the streams of account `only` in slices; with NULL, of all accounts that need it.  The
 * first slice runs at once. */
static void
load_later(struct jetstream *js, struct js_account *only)
{
	struct name_list one = { &(struct name_entry){ .item = only }, 1, 1 };
	const struct name_list *accounts = only != NULL ? &one : &js->accounts;
	struct js_account *a;

	NAME_LIST_FOREACH(a, accounts)
		if (needs_loading(a))
			(void)loading_new(a, load_slice);
	list_streams(js);
	NAME_LIST_FOREACH(a, accounts)
		if (a->loading != NULL && a->loading->timer.place == 0)
			run_first_slice(a->loading);
}

void
js_account_update(struct jetstream *js, uint32_t id)
{
	struct js_account *a;

	read_account_table(js);
	if ((a = id_table_get(&js->account_by_id, id)) == NULL ||
	    !account_table_limits(hub_accounts(js->hub), id, &a->limits))
		return;
	a->configured = true;
	if (follow_limits(a))
		load_later(js, a);
	else if (a->loading == NULL || !a->limits.enabled)
		report_served(a);
}

static bool
want_owner(void *js, struct stream *stored)
{
	(void)js_account_want(js, stream_account(stored));
	return (true);
}

void
js_accounts_want(struct jetstream *js)
{
	const struct lane *l;

	LANE_FOREACH(l, js->lanes[STORAGE_FILE])
		stream_each(l->store, want_owner, js);
}

/* ---- shutdown ---- */

void
js_accounts_unload(struct jetstream *js)
{
	struct js_account *a;

	NAME_LIST_FOREACH(a, &js->accounts)
		unload_at_once(a);
}

void
js_accounts_free(struct jetstream *js)
{
	struct js_account *a;

	NAME_LIST_FOREACH(a, &js->accounts) {
		endpoints_close(&a->api);
		usage_forget(a, 0);
		free(a);
	}
	name_list_free(&js->accounts);
	id_table_free(&js->account_by_id);
}
