#include "config.h"

#include <stdio.h>

#include "common/crypto/nkey.h"
#include "natsd-js/admin/api.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/stream/proposal.h"

static struct js_account *
account_new(struct jetstream *js, struct str name)
{
	struct js_account *a = must_alloc(sizeof(*a) + name.n + 1);
	char *text = (char *)(a + 1);

	a->js = js;
	a->name = str_place(&text, name);
	name_hash(name, a->hash);
	must(name_list_add(&js->accounts, a->name, a));
	return (a);
}

/* drop_memory: as in nats-server, memory streams end with their account's JetStream. */
static void
unload(struct js_account *a, bool drop_memory)
{
	struct api_failure why;
	struct js_stream *s;

	transfers_cancel(a);
	while ((s = name_list_last(&a->streams)) != NULL) {
		struct proposal deletion = { .kind = PROPOSE_STREAM_DELETE, .stream = s };

		if (!drop_memory || s->lane->index != STORAGE_MEMORY || propose(&deletion, &why) != 0)
			js_stream_unload(s);
	}
	a->loaded = false;
}

static void
read_account_table(struct jetstream *js)
{
	const struct account_table *table = hub_accounts(js->hub);
	const struct access *access = js->options->access;
	char name[ACCOUNT_NAME_MAX + 1];
	struct js_account *a;

	while (account_table_name(table, js->account_ids_seen + 1, name) == 0) {
		/* The table calls the system account $SYS, whatever its name. */
		if (js->account_ids_seen + 1 == ACCOUNT_SYSTEM &&
		    access->system_account != ACCESS_NO_ACCOUNT && access->system_account != 0)
			snprintf(name, sizeof(name), STR_FMT,
			    STR_ARG(access->accounts[access->system_account].name));
		if ((a = name_list_find(&js->accounts, str_of(name))) == NULL)
			a = account_new(js, str_of(name));
		/* A name that comes again has a new number, under which it subscribes anew. */
		unload(a, false);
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
			continue; /* until the front has given it a number */
		a->configured = true;
		a->limits = access->accounts[i].jetstream;
		if (i == access->system_account)
			js->system = a;
	}
}

struct loading {
	struct jetstream *js;
	struct lane *lane;
	bool found;
};

static bool
load_if_enabled(void *arg, struct stream *stored)
{
	struct loading *l = arg;
	struct js_account *a = name_list_find(&l->js->accounts, stream_account(stored));

	if (a != NULL && a->limits.enabled && !a->loaded) {
		(void)js_stream_load(a, l->lane, stored);
		l->found = true;
	}
	return (true);
}

/* Of the enabled accounts that are not loaded yet.  False: they have none. */
static bool
load_streams(struct jetstream *js)
{
	struct loading l = { .js = js };

	for (unsigned i = 0; i < STORAGES; i++)
		LANE_FOREACH(l.lane, js->lanes[i])
			stream_each(l.lane->store, load_if_enabled, &l);
	return (l.found);
}

/* True: its streams have to be loaded. */
static bool
follow_limits(struct js_account *a)
{
	struct endpoint_owner owner = { .account = a, .ops = &api_endpoint };

	if (a->loaded && !a->limits.enabled)
		unload(a, true);
	if (a->js->cluster != NULL)
		host_account_changed(a);
	/* In a cluster the front passes requests on to the system account. */
	if (!a->configured || (!a->limits.enabled && a->limits.api_imported) ||
	    (a->js->cluster != NULL && a != a->js->system))
		endpoints_close(&a->api);
	else if (a->api == NULL)
		endpoint_open(&a->api, &owner, STR("$JS.API.>"));
	return (a->limits.enabled && !a->loaded);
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
	if (load)
		(void)load_streams(js);
	NAME_LIST_FOREACH(a, &js->accounts)
		a->loaded = a->limits.enabled;
}

/* Logins wait for SERVED, so the subscriptions go ahead of it rather than with the next commit. */
void
js_account_update(struct jetstream *js, uint32_t id)
{
	const struct endpoint *e;
	struct js_account *a;
	bool has_streams;

	read_account_table(js);
	if ((a = id_table_get(&js->account_by_id, id)) == NULL ||
	    !account_table_limits(hub_accounts(js->hub), id, &a->limits))
		return;
	a->configured = true;
	has_streams = follow_limits(a) && load_streams(js);
	a->loaded = a->limits.enabled;
	if (a->api != NULL)
		hub_subscribe(js->hub, id, a->api->sid, a->api->subject, STR_NONE);
	for (size_t i = 0; has_streams && (e = id_table_next(&js->endpoints, &i)) != NULL;)
		if (e->owner.account == a)
			hub_subscribe(js->hub, id, e->sid, e->subject, e->owner.queue);
	hub_tell_account(js->hub, &(struct frame_account){ .account = id, .what = FRAME_ACCOUNT_SERVED });
}

bool
js_account_want(struct jetstream *js, struct str name)
{
	const struct js_account *a = name_list_find(&js->accounts, name);

	if ((a != NULL && a->configured) || !nkey_is(name, NKEY_ACCOUNT) || hub_front(js->hub, 0) == NULL)
		return (false);
	hub_tell_account(js->hub, &(struct frame_account){ .account = ACCOUNT_SYSTEM,
	    .what = FRAME_ACCOUNT_WANTED, .name = name });
	return (true);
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

void
js_accounts_free(struct jetstream *js)
{
	struct js_account *a;

	NAME_LIST_FOREACH(a, &js->accounts)
		unload(a, false);
	NAME_LIST_FOREACH(a, &js->accounts) {
		endpoints_close(&a->api);
		usage_forget(a, 0);
		free(a);
	}
	name_list_free(&js->accounts);
	id_table_free(&js->account_by_id);
}

struct search {
	struct str account;
	struct stream *found;
};

static bool
find_of_account(void *arg, struct stream *stored)
{
	struct search *s = arg;

	if (str_eq(stream_account(stored), s->account))
		s->found = stored;
	return (s->found == NULL);
}

int
js_account_purge(struct jetstream *js, struct str name, struct api_failure *why)
{
	struct js_account *a = name_list_find(&js->accounts, name);
	struct proposal deletion = { .kind = PROPOSE_STREAM_DELETE };
	struct err err;

	while (a != NULL && (deletion.stream = name_list_last(&a->streams)) != NULL)
		if (propose(&deletion, why) != 0)
			return (-1);
	while (js->lanes[STORAGE_FILE] != NULL) {
		struct search search = { .account = name };
		const struct lane *l;

		LANE_FOREACH(l, js->lanes[STORAGE_FILE])
			stream_each(l->store, find_of_account, &search);
		if (search.found == NULL)
			break;
		if (stream_delete(search.found, &err) != STORE_OK)
			return (api_fail(why, API_STREAM_DELETE, err.text, NULL));
	}
	return (0);
}
