#include "config.h"

#include "natsd-front/deliver/msg_trace.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/message/frame.h"
#include "common/text/encoding.h"
#include "common/json/json_out.h"
#include "common/text/quote.h"
#include "common/subject/subject.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/auth/permit.h"
#include "natsd-front/auth/permit_cache.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/base/text.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/deliver/trace_request.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/account/claimed.h"

#define EVENT_MAX ((size_t)64 << 20)
#define DEST_MAX 1024
#define QUOTED_MAX (TEXT_ERR_MAX - 128)

struct msg_trace {
	_Atomic uint32_t shares;
	struct msg_trace *next; /* in worker->traced */
	struct account *account;
	char *dest;
	enum encoding encoding;
	bool only;
	uint32_t size;
	_Atomic uint32_t hops; /* copies sent to other servers */
	_Atomic uint32_t last_hop; /* of the numbers given to those */
	char hop[MSG_TRACE_HOP_MAX - 16]; /* the name of the copy that came here */
	struct buf headers; /* JSON: the object `header` */
	struct buf ingress; /* JSON: the members of the first event, up to the error */

	pthread_mutex_t lock; /* guards what is below */
	char *error;	      /* of the ingress; NULL: none */
	struct buf events;    /* JSON: ",{...}" each */
};

/* ---- headers ---- */

static int
pair_compare(const void *va, const void *vb)
{
	const struct trace_pair *a = va, *b = vb;
	int c = str_cmp(a->key, b->key);

	return (c != 0 ? c : (a->place > b->place) - (a->place < b->place));
}

/* Keys sorted, as Go prints a map, each with all its values. */
static int
headers_print(struct buf *out, struct trace_request *r)
{
	struct json_out j;

	qsort(r->pairs, r->npairs, sizeof(*r->pairs), pair_compare);
	json_begin(&j, out, 0);
	json_object_begin(&j);
	for (size_t i = 0; i < r->npairs; i++) {
		if (i == 0 || !str_eq(r->pairs[i].key, r->pairs[i - 1].key)) {
			if (i != 0)
				json_array_end(&j);
			json_key_str(&j, r->pairs[i].key);
			json_array_begin(&j);
		}
		json_str(&j, r->pairs[i].value);
	}
	if (r->npairs != 0)
		json_array_end(&j);
	json_object_end(&j);
	return (json_end(&j));
}

/* ---- beginning ---- */

static void
trace_free(struct msg_trace *t)
{
	pthread_mutex_destroy(&t->lock);
	buf_free(&t->headers);
	buf_free(&t->ingress);
	buf_free(&t->events);
	free(t->dest);
	free(t->error);
	free(t);
}

static void
event_begin(struct json_out *j, struct buf *to, const char *type)
{
	json_begin(j, to, 0);
	json_object_begin(j);
	json_kstr(j, "type", str_of(type));
	json_ktime(j, "ts", wall_now(), true);
}

static const char *
conn_name(const struct conn *c)
{
	if (c->link != NULL)
		return (c->link->name);
	return (c->labels == NULL ? NULL : c->labels->name);
}

/* Its object stays open: an error may follow. */
static int
ingress_print(struct buf *to, const struct conn *c, const struct account *a, struct str subject)
{
	struct json_out j;

	event_begin(&j, to, "in");
	json_ku64(&j, "kind", c->kind->source);
	json_ku64(&j, "cid", c->cid);
	json_kstr_oe(&j, "name", str_of(conn_name(c)));
	json_kstr(&j, "acc", str_of(a->name));
	json_kstr(&j, "subj", subject);
	return (j.failed ? -1 : 0);
}

static struct msg_trace *
trace_new(const struct conn *c, struct account *a, struct trace_request *r, struct str dest,
    struct str subject, uint32_t size)
{
	struct msg_trace *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return (NULL);
	pthread_mutex_init(&t->lock, NULL);
	t->shares = 1;
	t->account = a;
	if (c->link != NULL)
		str_terminate(t->hop, sizeof(t->hop), trace_request_get(r, STR(TRACE_HOP)));
	t->size = size;
	t->encoding = encoding_asked(trace_request_get(r, STR("Accept-Encoding")));
	t->headers = t->ingress = t->events = BUF_INIT(EVENT_MAX);
	t->dest = strndup(dest.p, dest.n);
	if (t->dest == NULL || ingress_print(&t->ingress, c, a, subject) != 0 ||
	    headers_print(&t->headers, r) != 0) {
		trace_free(t);
		return (NULL);
	}
	return (t);
}

/* By the lists alone: what may be answered is not meant for traces. */
static bool
may_trace_to(const struct conn *c, const struct account *a, struct str dest)
{
	if (str_starts(dest, STR("_GR_.")) || str_starts(dest, STR("$GR.")) ||
	    conn_is_barred(c, dest))
		return (false);
	if (str_starts(dest, STR("$NRG.")) && a != c->worker->shared->accounts.system)
		return (false);
	return (c->permit == NULL || permit_cache_publish(c->worker->permits, c->permit, dest));
}

/* A link is not bound to the account.  The first server has done the sampling. */
static struct str
configured_dest(struct worker *w, struct account *a, char copy[DEST_MAX])
{
	const struct account_settings *s = settings_account(w->settings, str_of(a->name));
	struct claimed *jwt = account_hold_claims(&w->shared->accounts, a);
	struct str dest = s != NULL ? s->said->trace_dest : STR_NONE;

	str_terminate(copy, DEST_MAX, jwt != NULL ? jwt->claims.account.trace_dest : dest);
	claimed_release(jwt);
	return (str_of(copy));
}

/* Where the account's configuration sends traces of messages that others began to trace. */
static enum msg_trace_start
external_dest(const struct conn *c, struct account *account, struct str *dest, char copy[DEST_MAX])
{
	const struct access_account *a;

	if (c->link != NULL) {
		*dest = configured_dest(c->worker, account, copy);
		return (dest->n != 0 ? MSG_TRACE_ON : MSG_TRACE_NOT);
	}
	a = c->limits->said;
	if (a->trace_dest.n == 0)
		return (MSG_TRACE_NOT);
	if (a->trace_sampling < 100 && worker_random(c->worker, 100) > a->trace_sampling)
		return (MSG_TRACE_HIDE);
	*dest = a->trace_dest;
	return (MSG_TRACE_ON);
}

static enum msg_trace_start
begin(struct conn *c, struct account *a, struct trace_request *r, struct str subject, uint32_t size,
    bool was_permitted, struct msg_trace **t)
{
	struct str dest = r->dest;
	enum msg_trace_start start;
	char quoted[QUOTED_MAX], copy[DEST_MAX];

	if (r->origin.n != 0) {
		quote_into(quoted, sizeof(quoted), r->origin);
		conn_log(c, LOG_LVL_ERROR,
		    "Message tracing disabled because of header \"" TRACE_ORIGIN
		    "\" with value=%s", quoted);
		return (r->only ? MSG_TRACE_DROP : MSG_TRACE_HIDE);
	}
	if (dest.n == 0 && (start = external_dest(c, a, &dest, copy)) != MSG_TRACE_ON)
		return (start);
	quote_into(quoted, sizeof(quoted), dest);
	if (!subject_valid_publish(dest)) {
		conn_log(c, LOG_LVL_ERROR,
		    "Destination %s is not valid, won't be able to trace events", quoted);
		return (r->only ? MSG_TRACE_DROP : MSG_TRACE_NOT);
	}
	if (!was_permitted && !may_trace_to(c, a, dest)) {
		if ((c->flags & CONN_SERVER) == 0)
			conn_errf(c, "Permissions Violation for Publish to %s", quoted);
		conn_log(c, LOG_LVL_ERROR, "Publish Violation - Subject %s", quoted);
		return (MSG_TRACE_DROP);
	}
	if ((*t = trace_new(c, a, r, dest, subject, size)) == NULL) {
		conn_log(c, LOG_LVL_ERROR, "No memory to trace a message");
		return (r->only ? MSG_TRACE_DROP : MSG_TRACE_NOT);
	}
	(*t)->only = r->only;
	return (MSG_TRACE_ON);
}

enum msg_trace_start
msg_trace_begin(struct conn *c, struct account *a, struct str headers, struct str subject,
    uint32_t size, bool was_permitted, struct msg_trace **t)
{
	struct trace_request r;
	enum msg_trace_start start = MSG_TRACE_NOT;

	*t = NULL;
	switch (trace_request_read(&r, headers)) {
	case 1:
		start = begin(c, a, &r, subject, size, was_permitted, t);
		break;
	case -1:
		conn_log(c, LOG_LVL_ERROR, "No memory to trace a message");
		break;
	default:
		break;
	}
	trace_request_free(&r);
	return (start);
}

void
msg_trace_refused(struct conn *c, struct str headers, struct str subject, uint32_t size,
    const char *why)
{
	struct msg_trace *t;

	if (!trace_request_likely(headers))
		return;
	msg_trace_begin(c, c->account, headers, subject, size, false, &t);
	msg_trace_ingress_error(t, why);
	msg_trace_done(c->worker, t);
}

bool
msg_trace_only(const struct msg_trace *t)
{
	return (t != NULL && t->only);
}

/* ---- what happened ---- */

static void
event_end(struct msg_trace *t, struct json_out *j, struct buf *event)
{
	json_object_end(j);
	if (json_end(j) == 0) {
		pthread_mutex_lock(&t->lock);
		if (buf_add(&t->events, ",", 1) == 0 &&
		    buf_add_str(&t->events, buf_str(event)) != 0)
			t->events.len--;
		pthread_mutex_unlock(&t->lock);
	}
	buf_free(event);
}

void
msg_trace_mapped(struct msg_trace *t, struct str to)
{
	struct buf event = BUF_INIT(EVENT_MAX);
	struct json_out j;

	if (t == NULL)
		return;
	event_begin(&j, &event, "sm");
	json_kstr(&j, "to", to);
	event_end(t, &j, &event);
}

static void
note_crossing(struct msg_trace *t, const char *type, const char *account, struct str from,
    struct str to)
{
	struct buf event = BUF_INIT(EVENT_MAX);
	struct json_out j;

	if (t == NULL)
		return;
	event_begin(&j, &event, type);
	json_kstr(&j, "acc", str_of(account));
	json_kstr_oe(&j, "from", from);
	json_kstr(&j, "to", to);
	event_end(t, &j, &event);
}

void
msg_trace_stream(struct msg_trace *t, const char *account, struct str to)
{
	note_crossing(t, "se", account, STR_NONE, to);
}

void
msg_trace_service(struct msg_trace *t, const char *account, struct str from, struct str to)
{
	note_crossing(t, "si", account, from, to);
}

void
msg_trace_jetstream(struct msg_trace *t, const struct frame_traced *f)
{
	struct buf event = BUF_INIT(EVENT_MAX);
	struct json_out j;

	if (t == NULL)
		return;
	event_begin(&j, &event, "js");
	json_kstr(&j, "stream", f->stream);
	json_kstr_oe(&j, "subject", f->subject);
	json_kbool_oe(&j, "nointerest", f->no_interest);
	json_kstr_oe(&j, "error", f->error);
	event_end(t, &j, &event);
}

void
msg_trace_ingress_error(struct msg_trace *t, const char *text)
{
	if (t != NULL && t->error == NULL)
		t->error = strdup(text);
}

void
msg_trace_egress(struct msg_trace *t, const struct conn *c, const struct sub *s, const char *error)
{
	struct buf event = BUF_INIT(EVENT_MAX);
	struct json_out j;

	if (t == NULL)
		return;
	event_begin(&j, &event, "eg");
	json_ku64(&j, "kind", c->kind->source);
	json_ku64(&j, "cid", c->cid);
	json_kstr_oe(&j, "name", str_of(conn_name(c)));
	if (c->account != t->account)
		json_kstr(&j, "acc", str_of(c->account->name));
	json_kstr_oe(&j, "sub", sub_subject(s));
	json_kstr_oe(&j, "queue", sub_queue(s));
	json_kstr_oe(&j, "error", str_of(error));
	event_end(t, &j, &event);
}

uint32_t
msg_trace_next_hop(struct msg_trace *t)
{
	return (++t->last_hop);
}

struct str
msg_trace_hop(struct msg_trace *t, uint32_t number, const struct conn *c, const struct account *a, const char *error,
    char out[MSG_TRACE_HOP_MAX])
{
	struct buf event = BUF_INIT(EVENT_MAX);
	struct json_out j;

	t->hops++;
	snprintf(out, MSG_TRACE_HOP_MAX, "%s%s%u", t->hop, t->hop[0] != '\0' ? "." : "", number != 0 ? number : msg_trace_next_hop(t));
	event_begin(&j, &event, "eg");
	json_ku64(&j, "kind", c->kind->source);
	json_ku64(&j, "cid", c->cid);
	json_kstr_oe(&j, "name", str_of(conn_name(c)));
	json_kstr(&j, "hop", str_of(out));
	if (a != t->account && c->kind->source == MSG_FROM_LEAF)
		json_kstr(&j, "acc", str_of(a->name));
	json_kstr_oe(&j, "error", str_of(error));
	event_end(t, &j, &event);
	return (str_of(out));
}

struct account *
msg_trace_account(const struct msg_trace *t)
{
	return (t->account);
}

struct str
msg_trace_dest(const struct msg_trace *t)
{
	return (str_of(t->dest));
}

/* ---- its end ---- */

void
msg_trace_hold(struct msg_trace *t)
{
	if (t != NULL)
		atomic_fetch_add_explicit(&t->shares, 1, memory_order_relaxed);
}

void
msg_trace_done(struct worker *w, struct msg_trace *t)
{
	if (t == NULL || atomic_fetch_sub_explicit(&t->shares, 1, memory_order_acq_rel) != 1)
		return;
	if (w == NULL) {
		trace_free(t);
		return;
	}
	t->next = w->traced;
	w->traced = t;
}

/* The array of what happened. */
static int
events_print(struct buf *out, const struct msg_trace *t)
{
	struct json_out j;

	if (buf_add(out, "[", 1) != 0 || buf_add_str(out, buf_str(&t->ingress)) != 0)
		return (-1);
	if (t->error != NULL) {
		if (buf_add_str(out, STR(",\"error\":")) != 0)
			return (-1);
		json_begin(&j, out, 0);
		json_str(&j, str_of(t->error));
		if (json_end(&j) != 0)
			return (-1);
	}
	if (buf_add(out, "}", 1) != 0 || buf_add_str(out, buf_str(&t->events)) != 0)
		return (-1);
	return (buf_add(out, "]", 1));
}

static int
event_print(struct buf *out, const struct msg_trace *t, const struct options *o)
{
	struct buf events = BUF_INIT(EVENT_MAX * 2);
	struct json_out j;
	int rc;

	json_begin(&j, out, 0);
	json_object_begin(&j);
	server_info(&j, o);
	json_key(&j, "request");
	json_object_begin(&j);
	json_key(&j, "header");
	json_raw(&j, buf_str(&t->headers));
	json_ku64(&j, "msgsize", t->size);
	json_object_end(&j);
	json_ku64_oe(&j, "hops", t->hops);
	json_key(&j, "events");
	rc = events_print(&events, t);
	json_raw(&j, buf_str(&events));
	json_object_end(&j);
	buf_free(&events);
	return (rc != 0 ? rc : json_end(&j));
}

static void
send_one(struct worker *w, const struct msg_trace *t)
{
	struct buf json = BUF_INIT(EVENT_MAX * 2);

	worker_publish(w); /* or the event could overtake its message */
	if (event_print(&json, t, &w->settings->o) == 0)
		sequencer_submit(w->shared->sequencer, t->account, str_of(t->dest), buf_str(&json),
		    t->encoding);
	buf_free(&json);
}

void
msg_trace_send(struct worker *w)
{
	struct msg_trace *t;

	while ((t = w->traced) != NULL) {
		w->traced = t->next;
		/* Without a system account there are no events. */
		if (w->settings->o.access->system_account != UINT32_MAX)
			send_one(w, t);
		trace_free(t);
	}
}

void
msg_trace_discard(struct worker *w)
{
	struct msg_trace *t;

	while ((t = w->traced) != NULL) {
		w->traced = t->next;
		trace_free(t);
	}
}
