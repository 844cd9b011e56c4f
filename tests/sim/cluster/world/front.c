/*
 * What natsd-front does for natsd-js and natsd-raft (docs/internals/frames.md), with one worker.  The real
 * counterparts are role/peer.c, role/watch.c, import/crossing.c and request/request.c.
 */
#include "config.h"

#include <sys/param.h>
#include <sys/socket.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/message/account_table.h"
#include "common/message/capability.h"
#include "common/message/server_clock.h"
#include "common/message/frame_io.h"
#include "common/text/header.h"
#include "natsd-supervisor/children/rings.h"
#include "tests/sim/cluster/world/server.h"
#include "tests/sim/cluster/world/trace.h"

#define SUBSCRIPTIONS_MAX 1024u
#define WATCHES_MAX 8192u
#define BACKLOG_BYTES ((size_t)128 << 20)
#define REPORT_FIRST_NS (250 * MS)
#define REPORT_NS (10 * SECONDS)

struct watch {
	struct frame_watch asked;
	uint64_t life;
	bool heard;
};

/* The front's end of its two rings with one program. */
struct peer {
	struct program *program;
	struct ring_out *to;
	struct ring *from;
	struct doorbell bell;
	struct frame_join join;
	struct buf taken;
	uint64_t life, serials[FRAME_LANES];
	struct subscription *subscriptions[SUBSCRIPTIONS_MAX];
	unsigned count;
};

/* A monitoring page that waits for its report. */
struct page {
	struct page *next;
	uint64_t token;
	int64_t deadline;
	const char *text;
	bool is_complete;
};

struct front {
	struct page *pages;
	struct server *server; /* NULL: it has ended */
	struct peer peers[PROGRAMS_EACH];
	struct watch watches[WATCHES_MAX];
	unsigned watch_count;
	uint64_t changes;
	const char *reply_prefix; /* of API requests that were passed to the system account */
	const char *traced;
	int64_t report_ns;
};

static unsigned reconciliations;
static struct err err;

static void
need(bool success, const char *what)
{
	if (!success)
		violation(RULE_CRASH, NULL, "the front fails to %s", what);
}

/* ---- to a program ---- */

static bool
is_api_request(struct str subject)
{
	return (str_starts(subject, STR("$JS.API.")) || str_starts(subject, STR("$SYS.")));
}

bool
front_holds_back(const struct server *s, struct str subject)
{
	const struct program *js = &s->programs[JS];

	return (!js->seems_up && (js->life == 1 || is_api_request(subject)));
}

static bool
admits(const struct peer *p, const struct packet *m)
{
	bool is_local = m->source == FROM_CLIENT || m->source == FROM_SYSTEM;

	if (p->program->role == ROLE_RAFT)
		return (m->source != FROM_SYSTEM && ring_out_listed_bytes(p->to) == 0);
	return (p->program->seems_up || !is_local || !is_api_request(m->subject));
}

static bool
pass_to_program(const struct subscription *s, const struct packet *m)
{
	struct peer *p = s->owner;
	struct frame_msg f = { .account = s->account, .sid = s->sid, .subject = m->subject,
		.reply = m->reply, .headers = m->headers, .payload = m->payload,
		.tail = { .has_cid = true, .cid = m->source == FROM_CLIENT } };

	if (!admits(p, m))
		return (false);
	if (m->reply.n > 0 && str_starts(m->subject, STR("$JS.")) &&
	    router_has(s->server, s->account, m->reply, STR_NONE, false))
		f.flags |= FRAME_MSG_REPLY_HEARD;
	if (!p->program->seems_up && m->source != FROM_JS)
		f.flags |= FRAME_MSG_KEPT;
	if (cluster.servers == 1 && str_starts(m->subject, STR("$JS.")) && router_matches(s->server, s->account, m->subject) > 1)
		f.flags |= FRAME_MSG_SHARED; /* only a single server asks */
	if (m->is_dry_run)
		f.flags |= FRAME_MSG_DRY_RUN;
	if (p->program->role == ROLE_JS && cluster.servers > 1) {
		f.tail.arrived = now();
		f.tail.pinged = m->source == FROM_ROUTE ? m->pinged : 0;
		f.tail.withdraws = true;
	}
	if (frame_send_msg(p->to, &f, NULL) != 0)
		return (false);
	(void)ring_out_flush(p->to);
	return (true);
}

/* ---- the API of a cluster runs in the system account ---- */

bool
front_passes_to_all(const struct packet *m)
{
	return (cluster.servers > 1 && m->account != ACCOUNT_SYSTEM && m->to.n == 0 &&
	    str_starts(m->subject, STR("$JS.API.")) &&
	    !str_starts(m->subject, STR("$JS.API.CONSUMER.MSG.NEXT.")) &&
	    !str_starts(m->subject, STR("$JS.API.DIRECT.GET.")));
}

/* The reply subject carries the account and the subject that it stands for. */
static bool
import_request(struct server *s, const struct packet *m)
{
	struct buf named = BUF_INIT(1u << 16), headers = BUF_INIT(1u << 16);
	struct packet request = *m;
	char client[128], reply[512], sent[24];
	bool taken;

	snprintf(client, sizeof(client), "{\"acc\":\"%s\",\"server\":\"%s\",\"cluster\":\"sim\"}",
	    account_name(m->account), s->options.server_name);
	snprintf(reply, sizeof(reply), "%s%u." STR_FMT, s->front->reply_prefix, m->account,
	    STR_ARG(m->reply));
	snprintf(sent, sizeof(sent), "%" PRId64, server_clock_base(s->options.server_id) + now());
	need(header_set(&named, m->headers, STR("Nats-Request-Info"), str_of(client)) == 0 &&
	    header_set(&headers, buf_str(&named), SERVER_CLOCK_HEADER, str_of(sent)) == 0, "add a header");
	buf_free(&named);
	request.account = ACCOUNT_SYSTEM;
	request.headers = buf_str(&headers);
	request.reply = m->reply.n > 0 ? str_of(reply) : STR_NONE;
	taken = router_publish(s->index, &request);
	buf_free(&headers);
	return (taken);
}

static bool
return_reply(const struct subscription *s, const struct packet *m)
{
	size_t prefix = s->subject.n - strlen(">");
	struct packet reply = *m;

	reply.account = (uint32_t)(m->subject.p[prefix] - '0');
	reply.subject = (struct str){ m->subject.p + prefix + 2, m->subject.n - prefix - 2 };
	reply.source = FROM_JS;
	return (router_publish(s->server, &reply));
}

bool
front_publish(struct server *s, const struct packet *m)
{
	bool taken = router_publish(s->index, m);

	return ((front_passes_to_all(m) && import_request(s, m)) || taken);
}

/* ---- the server's reports in the system account ---- */

static void
report(struct server *s, struct str subject, bool with_stats)
{
	const struct options *o = &s->options;
	char *server = text_of("{\"name\":\"%s\",\"id\":\"%s\",\"cluster\":\"sim\","
	    "\"jetstream\":true,\"feature_flags\":{\"js_snapshot_sources\":true},"
	    "\"tags\":[\"any\",\"zone:%s\"],\"flags\":%" PRIu64 "}", o->server_name, o->server_id,
	    s->label, CAPABLE_OF_ALL & ~s->incapable);
	char *stats = text_of("{\"server\":%s,\"statsz\":{\"jetstream\":{\"stats\":{},"
	    "\"config\":{\"max_memory\":%" PRId64 ",\"max_storage\":%" PRId64 "}}}}", server,
	    o->js_max_memory, o->js_max_store);

	(void)router_publish(s->index, &(struct packet){ .account = ACCOUNT_SYSTEM,
	    .source = FROM_SYSTEM, .subject = subject,
	    .payload = str_of(with_stats ? stats : server) });
	free(server);
	free(stats);
}

static bool
answer_ping(const struct subscription *s, const struct packet *m)
{
	report(s->owner, m->reply, true);
	return (true);
}

static void
report_stats(void *front)
{
	const struct front *f = front;

	if (f->server != NULL && !f->server->is_lame)
		report(f->server, str_of(text_of("$SYS.SERVER.%s.STATSZ", f->server->options.server_id)), true);
}

static void
report_regularly(void *front)
{
	struct front *f = front;

	if (f->server == NULL || f->server->is_lame)
		return;
	report_stats(f);
	f->report_ns = MIN(f->report_ns * 2, REPORT_NS);
	schedule_at(now() + f->report_ns, report_regularly, f);
}

void
front_announce_lame_duck(struct server *s)
{
	s->is_lame = true;
	report(s, str_of(text_of("$SYS.SERVER.%s.LAMEDUCK", s->options.server_id)), false);
}

void
front_announce_shutdown(struct server *s)
{
	report(s, str_of(text_of("$SYS.SERVER.%s.SHUTDOWN", s->options.server_id)), false);
}

/* ---- watches ---- */

static bool
is_heard(const struct front *f, const struct frame_watch *w)
{
	return (router_has(f->server->index, w->account, w->subject, w->queue,
	    (w->flags & FRAME_WATCH_MATCHING) == 0));
}

static void
tell_heard(struct front *f, const struct watch *w)
{
	struct frame_heard heard = { .account = w->asked.account, .id = w->asked.id,
		.change = ++f->changes, .heard = w->heard };

	(void)frame_send_heard(f->peers[JS].to, &heard, NULL);
	(void)ring_out_flush(f->peers[JS].to);
}

void
front_interest_changed(unsigned server, const struct subscription *added)
{
	struct front *f = servers[server].front;

	/* As natsd-front does, so that the other servers learn of a restart as soon as a route opens. */
	if (f != NULL && added != NULL && added->account == ACCOUNT_SYSTEM && str_eq(added->subject, STR("$SYS.SERVER.*.STATSZ")))
		schedule_at(now(), report_stats, f);
	for (unsigned i = 0; f != NULL && i < f->watch_count; i++) {
		struct watch *w = &f->watches[i];

		if (is_heard(f, &w->asked) != w->heard) {
			w->heard = !w->heard;
			tell_heard(f, w);
		}
	}
}

/* Ends the watch with that id, and all from before that life. */
static void
end_watches(struct front *f, uint64_t id, uint64_t life)
{
	for (unsigned i = f->watch_count; i-- > 0;)
		if (f->watches[i].asked.id == id || f->watches[i].life < life)
			f->watches[i] = f->watches[--f->watch_count];
}

static void
on_watch(struct front *f, struct peer *p, struct rd *in)
{
	struct watch w = { .life = p->life };

	need(frame_watch_decode(in, &w.asked) == 0 && f->watch_count < WATCHES_MAX, "take a WATCH");
	end_watches(f, w.asked.id, 0);
	w.asked.subject = str_of(text_of(STR_FMT, STR_ARG(w.asked.subject)));
	w.asked.queue = str_of(text_of(STR_FMT, STR_ARG(w.asked.queue)));
	w.heard = is_heard(f, &w.asked);
	f->watches[f->watch_count++] = w;
	if (!w.heard || w.asked.flags != FRAME_WATCH_MATCHING)
		tell_heard(f, &w);
}

static void
on_unwatch(struct front *f, struct peer *p, struct rd *in)
{
	struct frame_unwatch u;

	(void)p;
	need(frame_unwatch_decode(in, &u) == 0, "take an UNWATCH");
	end_watches(f, u.id, 0);
}

/* ---- monitoring ---- */

struct ring_out *
front_ring(const struct program *p)
{
	return (p->server->front->peers[p->role == ROLE_JS ? JS : RAFT].to);
}

const char *
front_ask(struct program *p, const struct frame_query *query, int64_t patience_ns)
{
	struct page *page = allocate(sizeof(*page));
	struct front *f = p->server->front;
	int64_t deadline;

	while (f->pages != NULL && !f->pages->is_complete && now() < f->pages->deadline)
		fiber_sleep(5 * MS);
	if (f->server == NULL)
		return (NULL);
	deadline = now() + patience_ns;
	*page = (struct page){ f->pages, f->pages == NULL ? 1 : f->pages->token + 1, deadline, "", false };
	f->pages = page;
	(void)frame_send_status_ask(front_ring(p), &(struct frame_status_ask){ .token = page->token,
	    .until_ns = (uint64_t)deadline, .query = *query }, NULL);
	(void)ring_out_flush(front_ring(p));
	while (!page->is_complete && now() < deadline)
		fiber_sleep(5 * MS);
	return (page->is_complete ? page->text : NULL);
}

const char *
front_report(struct server *s, uint32_t parts, int64_t patience_ns)
{
	return (front_ask(&s->programs[JS], &(struct frame_query){ .parts = parts, .limit = ACCOUNT_IDS }, patience_ns));
}

const char *
front_last_traced(struct server *s)
{
	const char *text = s->front->traced;

	s->front->traced = NULL;
	return (text);
}

static void
on_traced(struct front *f, struct peer *p, struct rd *in)
{
	struct frame_traced t;

	(void)p;
	need(frame_traced_decode(in, &t) == 0, "take a TRACED");
	f->traced = text_of(STR_FMT " " STR_FMT " " STR_FMT, STR_ARG(t.stream), STR_ARG(t.subject), STR_ARG(t.error));
}

static void
on_status(struct front *f, struct peer *p, struct rd *in)
{
	struct frame_status s;

	(void)p;
	need(frame_status_decode(in, &s) == 0, "take a STATUS");
	for (struct page *page = f->pages; page != NULL; page = page->next)
		if (page->token == s.token && !page->is_complete) {
			page->text = text_of("%.*s" STR_FMT, (int)s.offset, page->text, STR_ARG(s.json));
			page->is_complete = !s.more;
		}
}

/* ---- from a program ---- */

static struct subscription **
find_subscription(struct peer *p, uint32_t account, uint64_t sid)
{
	for (unsigned i = 0; i < p->count; i++)
		if (p->subscriptions[i]->sid == sid && p->subscriptions[i]->account == account)
			return (&p->subscriptions[i]);
	return (NULL);
}

static void
unsubscribe(struct peer *p, struct subscription **at)
{
	router_unsubscribe(*at);
	*at = p->subscriptions[--p->count];
}

/*
 * Each copy of a stream listens for info requests on "$JSC.SI.<account>.<stream>".  A subscription that
 * outlasts a restart counts again, since the stream may have been deleted and created anew meanwhile.
 */
static void
note_copy(const struct front *f, struct str subject)
{
	struct str rest = subject, account;

	if (!str_eq(str_cut(&rest, '.'), STR("$JSC")) || !str_eq(str_cut(&rest, '.'), STR("SI")))
		return;
	account = str_cut(&rest, '.');
	cluster.has_copy(f->server, account, rest);
}

static void
on_sub(struct front *f, struct peer *p, struct rd *in)
{
	struct subscription **known;
	struct frame_sub s;

	need(frame_sub_decode(in, &s) == 0 && p->count < SUBSCRIPTIONS_MAX, "take a SUB");
	note_copy(f, s.subject);
	known = find_subscription(p, s.account, s.sid);
	if (known != NULL && str_eq((*known)->subject, s.subject) &&
	    str_eq((*known)->queue, s.queue)) {
		(*known)->life = p->life;
		return;
	}
	if (known != NULL)
		unsubscribe(p, known);
	p->subscriptions[p->count++] = router_subscribe(f->server->index,
	    &(struct subscription){ .account = s.account, .subject = s.subject, .queue = s.queue,
		.take = pass_to_program, .owner = p, .sid = s.sid, .life = p->life });
}

static void
on_unsub(struct front *f, struct peer *p, struct rd *in)
{
	struct subscription **known;
	struct frame_unsub u;

	(void)f;
	need(frame_unsub_decode(in, &u) == 0, "take an UNSUB");
	if ((known = find_subscription(p, u.account, u.sid)) != NULL)
		unsubscribe(p, known);
	if (u.tail.serial == 0)
		return;
	/* A withdrawal is confirmed at once, and the requests on their way are lost. */
	(void)frame_send_heard(p->to, &(struct frame_heard){ .account = u.account, .id = FRAME_HEARD_WITHDRAWN, .change = u.tail.serial }, NULL);
	(void)ring_out_flush(p->to);
}

static void
on_synced(struct front *f, struct peer *p, struct rd *in)
{
	struct frame_synced s;

	need(frame_synced_decode(in, &s) == 0, "take a SYNCED");
	for (unsigned i = p->count; i-- > 0;)
		if (p->subscriptions[i]->life < s.life)
			unsubscribe(p, &p->subscriptions[i]);
	if (p->program->role == ROLE_JS)
		end_watches(f, 0, s.life);
}

static void
on_hello(struct front *f, struct peer *p, struct rd *in)
{
	struct frame_hello h;

	(void)f;
	need(frame_hello_decode(in, &h) == 0, "take a HELLO");
	p->life = h.life;
}

static bool
is_repeated(struct peer *p, uint64_t serial)
{
	uint64_t *highest = &p->serials[serial >> FRAME_LANE_SHIFT];
	bool repeated = serial != 0 && serial <= *highest;

	*highest = MAX(*highest, serial);
	return (repeated);
}

/* natsd-raft knows its like by their signals, and by the form of their reply subjects.  false: the message is dropped. */
static bool
disguise(struct packet *m)
{
	const struct str mask = STR(".plain");

	if (m->reply.n > 0)
		m->reply = str_of(text_of(STR_FMT STR_FMT, STR_ARG(m->reply), STR_ARG(mask)));
	if (str_ends(m->subject, mask))
		m->subject.n -= mask.n;
	return (!str_starts(m->subject, STR("$NRG.N.")));
}

static void
on_pub(struct front *f, struct peer *p, struct rd *in)
{
	struct frame_pub pub;
	struct packet m;

	need(frame_pub_decode(in, &pub) == 0 && pub.account < ACCOUNT_IDS, "take a PUB");
	if (is_repeated(p, pub.tail.serial))
		return;
	if (pub.tail.pinged != 0)
		router_ping(f->server->index);
	m = (struct packet){ .account = pub.account, .subject = pub.subject, .reply = pub.reply,
		.source = p->program->role == ROLE_JS ? FROM_JS : FROM_SYSTEM,
		.headers = pub.headers, .payload = pub.payload, .to = pub.tail.to };
	if (cluster.hides_natsd && p->program->role == ROLE_RAFT && !disguise(&m))
		return;
	if (trace_level() == TRACE_MESSAGES)
		trace(NULL, "%s %s publishes " STR_FMT " (%zu bytes) " STR_FMT, f->server->label,
		    role_name(p->program->role), STR_ARG(m.subject), m.payload.n,
		    STR_ARG(m.source == FROM_JS ? m.payload : STR("")));
	reconciliations += str_starts(m.subject, STR("$JSC.RECONCILE."));
	if (str_ends(m.subject, STR(".denied"))) /* the permissions of every subscriber exclude it */
		(void)frame_send_nobody(p->to, &(struct frame_nobody){ .account = m.account, .to = m.to,
		    .reply = m.reply, .denied = true }, NULL);
	else if (!front_publish(f->server, &m) && (pub.flags & FRAME_PUB_TELL) != 0)
		(void)frame_send_nobody(p->to, &(struct frame_nobody){ .account = m.account,
		    .to = m.to.n > 0 ? m.to : m.subject, .reply = m.reply }, NULL);
}

static void
on_frame(struct front *f, struct peer *p, const struct ring_rec *frame)
{
	static void (*const handlers[])(struct front *, struct peer *, struct rd *) = {
		[FRAME_HELLO] = on_hello, [FRAME_SUB] = on_sub, [FRAME_UNSUB] = on_unsub,
		[FRAME_SYNCED] = on_synced, [FRAME_PUB] = on_pub, [FRAME_WATCH] = on_watch,
		[FRAME_UNWATCH] = on_unwatch, [FRAME_STATUS] = on_status, [FRAME_TRACED] = on_traced,
	};
	struct rd in = rd_of(frame->data, frame->len);

	trace_bytes(frame->data, frame->len);
	if (frame->type < sizeof(handlers) / sizeof(handlers[0]) && handlers[frame->type] != NULL)
		handlers[frame->type](f, p, &in);
}

void
front_serve(struct program *program)
{
	struct front *f = program->server->front;
	struct peer *p = &f->peers[program->role == ROLE_JS ? JS : RAFT];
	struct ring_rec record, whole;

	while (ring_take(p->from, &p->taken, &record) == 1) {
		int joined;

		ring_next(p->from, &record);
		joined = frame_join(&p->join, &record, &whole, &err);
		need(joined >= 0, "join a frame");
		if (joined == 1)
			on_frame(f, p, &whole);
		ring_release(p->from, record.end);
	}
	need(!ring_dead(p->from), "read a ring");
	lockstep->rung[lockstep->processes[program->process].front_bell] = !ring_sleep(p->from);
	if (ring_out_pending(p->to))
		(void)ring_out_flush(p->to);
}

unsigned
front_subscriptions(const struct program *program)
{
	return (program->server->front->peers[program->role == ROLE_JS ? JS : RAFT].count);
}

unsigned
fronts_reconciliations(void)
{
	return (reconciliations);
}

/* ---- start and end ---- */

static void
attach_ring(struct front *f, struct ctl_msg *m)
{
	struct ctl_ring c;
	struct peer *p;
	struct ring *ring;

	need(ctl_get_ring(m, &c) == 0, "take a RING");
	p = &f->peers[c.from == ROLE_JS || c.to == ROLE_JS ? JS : RAFT];
	if (p->bell.ring == -1) {
		p->bell.ring = m->fds[1];
		m->fds[1] = -1;
	}
	ring = ring_attach(m->fds[0], c.from == ROLE_FRONT ? RING_PRODUCER : RING_CONSUMER,
	    &p->bell, &err);
	need(ring != NULL, "attach a ring");
	if (c.from != ROLE_FRONT) {
		p->from = ring;
		(void)ring_sleep(ring);
		return;
	}
	p->to = ring_out_new(ring, BACKLOG_BYTES);
	(void)frame_send_hello(p->to, &(struct frame_hello){ .life = f->server->front_life }, NULL);
	(void)ring_out_flush(p->to);
}

/* The supervisor's code hands out rings only through a control socket. */
static void
attach_rings(struct front *f)
{
	struct ctl *supervisor, *front;
	struct ctl_msg m;
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		lockstep_fail("no sockets");
	supervisor = ctl_new(pair[0], ROLE_SUPERVISOR, ROLE_FRONT, 1);
	front = ctl_new(pair[1], ROLE_FRONT, ROLE_SUPERVISOR, 0);
	need(ctl_send_hello(supervisor, &(struct ctl_hello){ .role = ROLE_FRONT }, &err) == 0 &&
	    rings_hand(f->server->rings, supervisor, ROLE_FRONT, ROLE_JS | ROLE_RAFT, 1, f->server->front_life, &err) == 0,
	    "get its rings");
	while (ctl_recv(front, &m, &err) == 1) {
		if (m.type == CTL_RING)
			attach_ring(f, &m);
		for (unsigned i = 0; m.type == CTL_BELL && i < PROGRAMS_EACH; i++)
			lockstep->processes[f->server->programs[i].process].front_bell = bell_number(m.fds[0]);
		ctl_msg_close(&m);
	}
	ctl_free(supervisor);
	ctl_free(front);
}

void
front_start(struct server *s)
{
	struct front *f = s->front = allocate(sizeof(*f));

	f->server = s;
	for (unsigned i = 0; i < PROGRAMS_EACH; i++) {
		f->peers[i].program = &s->programs[i];
		f->peers[i].bell = DOORBELL_NONE;
		f->peers[i].taken = BUF_INIT(RING_BYTES_MAX);
		frame_join_init(&f->peers[i].join);
	}
	attach_rings(f);
	f->reply_prefix = text_of("_R_.%s-%u.", s->label, s->front_life);
	(void)router_subscribe(s->index, &(struct subscription){ .account = ACCOUNT_SYSTEM,
	    .subject = str_of(text_of("%s>", f->reply_prefix)), .take = return_reply });
	(void)router_subscribe(s->index, &(struct subscription){ .account = ACCOUNT_SYSTEM,
	    .subject = STR("$SYS.REQ.SERVER.PING"), .take = answer_ping, .owner = s });
	f->report_ns = REPORT_FIRST_NS;
	schedule_at(now() + f->report_ns, report_regularly, f);
}

void
front_stop(struct server *s)
{
	for (struct peer *p = s->front->peers; p < s->front->peers + PROGRAMS_EACH; p++) {
		if (p->to == NULL)
			continue;
		ring_out_free(p->to);
		ring_detach(p->from);
		doorbell_close(&p->bell);
		frame_join_free(&p->join);
		buf_free(&p->taken);
	}
	s->front->server = NULL;
	s->front = NULL;
}
