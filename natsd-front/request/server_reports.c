#include "config.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/crypto/name_hash.h"
#include "common/json/json_record.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/event/event.h"
#include "natsd-front/import/latency.h"
#include "natsd-front/link/links.h"
#include "natsd-front/request/server_reports.h"
#include "natsd-front/request/conns_event.h"
#include "natsd-front/request/request.h"
#include "natsd-front/request/subscribers.h"
#include "natsd-front/request/surplus.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/worker/call.h"

#define SILENCE_NS (150 * NS_PER_S)
/* Interval at which the accounts' connection counts are published again.  It is just under 30 s, so
 * that a check made every 10 s finds it due each third time. */
#define REPEAT_NS (29 * NS_PER_S)
/* How long after a hand-over the previous front's secret still authenticates replies to the
 * requests that it relayed. */
#define FORMER_SECRET_MS 10000
#define ID_MAX 128
#define SERVERS_MAX 65536u
#define SUBJECT_MAX (ACCOUNT_NAME_MAX + 64)
#define RELAY_INBOX "$SYS._INBOX_.%.12s."

enum topic { STATSZ, CONNS, SHUTDOWN, LAMEDUCK, CONNS_REPLY, RELAYED_REPLY, LATENCY, NSUBS, TOPICS };

/* The numbers of client and leaf connections that another server has reported for one account. */
struct share {
	struct account *account;
	int64_t conns, leafs;
};

struct server {
	LIST_ENTRY(server) entry;
	uint64_t key;
	struct mono heard;
	/* Its reported connection counts (struct share), by account number. */
	struct id_table shares;
	char id[ID_MAX];
};

struct census {
	struct worker *w;
	LIST_HEAD(, server) servers;
	struct id_table by_key; /* the other servers (struct server), by the hash of their id */
	struct event *welcome;
	struct subscriber_counts counts;
	struct mono repeated;
	bool restarted;
	uint8_t secret[crypto_shorthash_KEYBYTES], former_secret[crypto_shorthash_KEYBYTES];
	struct mono former_until;
};

struct report {
	/* The server's id.  A shutdown event has it at the top level, the other events under
	 * "server". */
	struct str id;
	struct str acc;
	int64_t conns, leafnodes;
};

#define KEY(key, kind) .name = #key, .type = JSON_TYPE_##kind, .at = offsetof(struct report, key)
static const struct json_field server_fields[] = { { KEY(id, STR) } };
static const struct json_record server_record = JSON_RECORD("ServerInfo", server_fields);
static const struct json_field report_fields[] = {
	{ .name = "server", .type = JSON_TYPE_PART, .at = 0, .record = &server_record },
	{ KEY(acc, STR) },
	{ KEY(conns, INT32) },
	{ KEY(leafnodes, INT32) },
};
static const struct json_record report_record = JSON_RECORD("AccountNumConns", report_fields);

static uint64_t
sealed_hash(const uint8_t *secret, struct str text)
{
	uint64_t hash;

	crypto_shorthash((uint8_t *)&hash, (const uint8_t *)text.p, text.n, secret);
	return (hash);
}

/* ---- servers and their connections ---- */

static void
set_share(struct share *s, int64_t conns, int64_t leafs)
{
	s->account->remote_conns += conns - s->conns;
	s->account->remote_leafs += leafs - s->leafs;
	s->conns = conns;
	s->leafs = leafs;
}

static void
forget(struct census *c, struct server *s)
{
	struct share *share;

	for (size_t at = 0; (share = id_table_next(&s->shares, &at)) != NULL; free(share))
		set_share(share, 0, 0);
	id_table_free(&s->shares);
	id_table_remove(&c->by_key, s->key);
	LIST_REMOVE(s, entry);
	free(s);
	c->w->shared->other_servers--;
}

static struct server *
server_new(struct census *c, uint64_t key)
{
	struct server *s = c->by_key.count < SERVERS_MAX ? calloc(1, sizeof(*s)) : NULL;

	if (s == NULL || id_table_put(&c->by_key, key, s) != 0) {
		free(s);
		return (NULL);
	}
	s->key = key;
	LIST_INSERT_HEAD(&c->servers, s, entry);
	c->w->shared->other_servers++;
	event_active(c->welcome, EV_TIMEOUT, 0);
	return (s);
}

static void
count_conns(struct census *c, struct server *s, const struct report *r)
{
	struct account *a = links_account(c->w, r->acc);
	struct share *share;

	if (a == NULL || r->conns < 0 || r->leafnodes < 0)
		return;
	if ((share = id_table_get(&s->shares, a->id)) == NULL &&
	    ((share = calloc(1, sizeof(*share))) == NULL ||
		id_table_put(&s->shares, a->id, share) != 0)) {
		free(share);
		return;
	}
	share->account = a;
	set_share(share, r->conns, r->leafnodes);
	if (!c->w->shared->links->is_inheriting)
		surplus_close(c->w, a);
}

static void
apply_report(struct census *c, const struct report *r, bool leaving, struct mono heard)
{
	uint64_t key = sealed_hash(c->secret, r->id);
	struct server *s = id_table_get(&c->by_key, key);

	if (leaving && s != NULL)
		forget(c, s);
	if (leaving || (s == NULL && (s = server_new(c, key)) == NULL))
		return;
	s->heard = heard;
	str_terminate(s->id, sizeof(s->id), r->id);
	if (r->acc.n != 0)
		count_conns(c, s, r);
}

static void
take_report(struct census *c, struct str json, bool leaving)
{
	const struct json_record *record = leaving ? &server_record : &report_record;
	struct arena arena = ARENA_INIT;
	struct report r = { .conns = 0 };
	char why[JSON_RECORD_WHY_MAX];

	if (json_record_take(json, record, &r, &arena, false, why) == 0 && r.id.n != 0 &&
	    !str_eq(r.id, str_of(c->w->settings->o.server_id)))
		apply_report(c, &r, leaving, c->w->now);
	arena_free(&arena);
}

static void
ask_about(struct worker *w, const struct account *a, const char *what, const char *reply,
    struct str payload)
{
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[SUBJECT_MAX];

	snprintf(subject, sizeof(subject), "$SYS.REQ.ACCOUNT.%s.%s", a->name, what);
	if (buf_add_str(&body, payload) == 0 && buf_add(&body, "\r\n", 2) == 0)
		(void)own_msg_request(w, w->shared->accounts.system, str_of(subject), str_of(reply),
		    &body, 0);
	buf_free(&body);
}

void
server_reports_ask(struct worker *w, struct account *a)
{
	char reply[OWN_MSG_REPLY_MAX];

	if (w->index != ROUTE_WORKER || w->shared->other_servers == 0 || a->id == ACCOUNT_GLOBAL)
		return;
	snprintf(reply, sizeof(reply), "$SYS._INBOX_.%s", w->settings->o.server_id);
	ask_about(w, a, "CONNS", reply, STR(""));
}

static void
on_welcome(evutil_socket_t fd, short what, void *arg)
{
	struct census *c = arg;
	const struct settings *s = c->w->settings;

	(void)fd;
	(void)what;
	c->w->hooks->enter(c->w);
	request_announce(c->w);
	conns_event_repeat(c->w, c->restarted);
	for (size_t i = 0; i < s->o.access->naccounts; i++)
		if (s->accounts[i].max_conns >= 0)
			server_reports_ask(c->w, s->accounts[i].account);
}

void
server_reports_tick(struct worker *w)
{
	struct census *c = w->shared->census;

	if (c == NULL)
		return;
	for (struct server *s = LIST_FIRST(&c->servers), *next; s != NULL; s = next) {
		next = LIST_NEXT(s, entry);
		if (mono_diff_ns(w->now, s->heard) > SILENCE_NS)
			forget(c, s);
	}
	if (mono_diff_ns(w->now, c->repeated) >= REPEAT_NS) {
		c->repeated = w->now;
		conns_event_repeat(w, false);
	}
	latency_expire(w);
}

uint32_t
server_reports_servers_using(const struct worker *w, const struct account *a)
{
	const struct server *s;
	uint32_t n = 0;

	LIST_FOREACH(s, &w->shared->census->servers, entry) {
		const struct share *share = id_table_get(&s->shares, a->id);

		n += share != NULL && share->conns + share->leafs != 0;
	}
	return (n);
}

struct subscriber_counts *
server_reports_counts(const struct worker *w)
{
	return (&w->shared->census->counts);
}

/* ---- relayed requests ---- */

/* Forwards a client's request about its account to the other servers.  The new reply subject holds
 * the account's number and the client's reply subject, with a keyed hash so that nobody can forge
 * one to publish into an account. */
void
server_reports_relay(struct worker *w, const struct account *a, const char *what, struct str reply,
    struct str body)
{
	char back[OWN_MSG_REPLY_MAX], inbox[OWN_MSG_REPLY_MAX];

	if (w->shared->other_servers == 0)
		return;
	snprintf(back, sizeof(back), "%u." STR_FMT, a->id, STR_ARG(reply));
	if (snprintf(inbox, sizeof(inbox), RELAY_INBOX "%llu.%s", w->settings->o.server_id,
		(unsigned long long)sealed_hash(w->shared->census->secret, str_of(back)), back) < (int)sizeof(inbox))
		ask_about(w, a, what, inbox, body);
}

static void
take_relayed(struct census *c, struct str subject, struct str payload)
{
	struct buf body = BUF_INIT(REQUEST_ANSWER_MAX);
	uint64_t seal, id;

	for (unsigned i = 0; i < 3; i++)
		(void)str_cut(&subject, '.');
	if (num_parse_u64(str_cut(&subject, '.'), 0, UINT64_MAX, &seal) == 0 &&
	    (seal == sealed_hash(c->secret, subject) ||
		(mono_before(c->w->now, c->former_until) && seal == sealed_hash(c->former_secret, subject))) &&
	    num_parse_u64(str_cut(&subject, '.'), 1, ACCOUNTS_MAX - 1, &id) == 0 &&
	    buf_add_str(&body, payload) == 0 && buf_add(&body, "\r\n", 2) == 0)
		own_msg_later(c->w, accounts_get(&c->w->shared->accounts, (uint32_t)id), subject, &body);
	else
		buf_free(&body);
}

/* ---- its subscriptions ---- */

static void
take(struct worker *w, enum topic topic, struct str subject, struct str payload)
{
	struct census *c = w->shared->census;

	if (topic == RELAYED_REPLY)
		take_relayed(c, subject, payload);
	else if (topic == NSUBS)
		subscribers_take_reply(&c->counts, subject, payload);
	else if (topic == LATENCY)
		latency_take_remote(w, payload);
	else
		take_report(c, payload, topic == SHUTDOWN || topic == LAMEDUCK);
}

/* A copy of the payload of another server's system message, which the worker that received it
 * passes to ROUTE_WORKER for handling. */
struct passed {
	size_t n;
	char payload[];
};

static void
take_passed(struct worker *w, const struct call *call)
{
	struct passed *p = call->block;

	take(w, (enum topic)call->number, call->texts[0], (struct str){ p->payload, p->n });
	free(p);
}

static void
pass_on(struct worker *w, enum topic topic, struct str subject, struct str payload)
{
	struct passed *p = malloc(sizeof(*p) + payload.n);

	if (p != NULL) {
		p->n = payload.n;
		memcpy(p->payload, payload.p, payload.n);
	}
	if (p != NULL && call_on(w, ROUTE_WORKER, &(struct call){ .fn = take_passed, .number = topic, .texts = { subject }, .block = p }))
		return;
	free(p);
	w->stats.dropped++;
}

bool
server_reports_take(struct delivery *d, struct sub *sub)
{
	enum topic topic = (enum topic)(sub->role_sid - REQUEST_SID_CENSUS);
	const struct msg *m = d->msg;
	struct str payload = { m->body.p + m->hdr, m->body.n - m->hdr };

	if (m->origin == NULL)
		return (false);
	if (d->w->index == ROUTE_WORKER)
		take(d->w, topic, m->subject, payload);
	else
		pass_on(d->w, topic, m->subject, payload);
	return (true);
}

static int
subscribe(struct shared *sh, const struct options *o)
{
	char hash[NAME_HASH_CHARS + 1], subjects[TOPICS][SUBJECT_MAX] = { "$SYS.SERVER.*.STATSZ",
		"$SYS.SERVER.ACCOUNT.*.CONNS", "$SYS.SERVER.*.SHUTDOWN", "$SYS.SERVER.*.LAMEDUCK" };

	snprintf(subjects[CONNS_REPLY], SUBJECT_MAX, "$SYS._INBOX_.%s", o->server_id);
	snprintf(subjects[RELAYED_REPLY], SUBJECT_MAX, RELAY_INBOX ">", o->server_id);
	snprintf(subjects[NSUBS], SUBJECT_MAX, SUBSCRIBERS_INBOX "*", o->server_id);
	snprintf(subjects[LATENCY], SUBJECT_MAX, LATENCY_SUBJECT "%s",
	    name_hash(str_of(o->server_id), hash).p);
	for (unsigned i = 0; i < TOPICS; i++)
		if (interest_sub(sh->interest, sh, INTEREST_OWN, 0, 0, sh->accounts.system,
			REQUEST_SID_CENSUS + i, str_of(subjects[i]), STR_NONE) != 0)
			return (-1);
	return (0);
}

int
server_reports_listen(struct census *c)
{
	return (c == NULL ? 0 : subscribe(c->w->shared, &c->w->settings->o));
}

struct census *
server_reports_new(struct worker *w, bool restarted)
{
	struct census *c = malloc(sizeof(*c));

	if (c == NULL)
		return (NULL);
	*c = (struct census){ .w = w, .restarted = restarted, .repeated = w->now };
	randombytes_buf(c->secret, sizeof(c->secret));
	if ((w->shared->links != NULL && server_reports_listen(c) != 0) ||
	    (c->welcome = evtimer_new(w->base, on_welcome, c)) == NULL) {
		free(c);
		return (NULL);
	}
	return (c);
}

void
server_reports_free(struct census *c)
{
	if (c == NULL)
		return;
	for (struct server *s = LIST_FIRST(&c->servers), *next; s != NULL; s = next) {
		next = LIST_NEXT(s, entry);
		forget(c, s);
	}
	id_table_free(&c->by_key);
	subscribers_free(&c->counts);
	event_free(c->welcome);
	free(c);
}

/* ---- in an image ---- */

void
server_reports_pack(const struct census *c, struct image_out *out)
{
	const struct server *s;
	const struct share *share;

	if (c == NULL || LIST_EMPTY(&c->servers))
		return;
	image_put_census(out, &(struct image_census){ { (const char *)c->secret, sizeof(c->secret) } });
	LIST_FOREACH(s, &c->servers, entry) {
		image_put_report(out, &(struct image_report){ .server_id = str_of(s->id), .heard = s->heard });
		for (size_t at = 0; (share = id_table_next(&s->shares, &at)) != NULL;)
			image_put_report(out, &(struct image_report){ .server_id = str_of(s->id), .heard = s->heard,
			    .account = str_of(share->account->name), .conns = (uint32_t)share->conns, .leafs = (uint32_t)share->leafs });
	}
}

int
server_reports_unpack(struct census *c, const struct image_record *record, struct err *e)
{
	const struct image_report *r = &record->report;

	if (c == NULL || c->w->shared->links == NULL)
		return (0);
	if (record->type == IMAGE_REPORT) {
		apply_report(c, &(struct report){ r->server_id, r->account, (int32_t)r->conns, (int32_t)r->leafs }, false,
		    mono_before(r->heard, c->w->now) ? r->heard : c->w->now);
		return (0);
	}
	if (record->census.secret.n != sizeof(c->former_secret))
		return (err_set(e, "it is invalid"));
	memcpy(c->former_secret, record->census.secret.p, sizeof(c->former_secret));
	c->former_until = mono_add_ms(c->w->now, FORMER_SECRET_MS);
	return (0);
}
