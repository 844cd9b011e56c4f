#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/base/steps.h"
#include "common/hub/hub_priv.h"
#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/sandbox/sandbox.h"

#define FRAME_STEPS 4u /* to take one and hand it over */

/* ---- making and unmaking ---- */

static struct hub_link *
link_find(struct hub *h, enum role peer, uint32_t thread, uint32_t life)
{
	struct hub_link *l;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->peer == peer && l->thread == thread && l->peer_life == life)
			return (l);
	return (NULL);
}

static struct hub_link *
link_new(struct hub *h, enum role peer, uint32_t thread, uint32_t life)
{
	struct hub_link *l = calloc(1, sizeof(*l));

	if (l == NULL)
		fatal("link with %s: no memory", role_name(peer));
	*l = (struct hub_link){ .hub = h,
		.peer = peer,
		.thread = thread,
		.peer_life = life,
		.peer_bell = DOORBELL_NONE,
		.scratch = BUF_INIT(RING_BYTES_MAX) };
	frame_join_init(&l->join);
	TAILQ_INSERT_TAIL(&h->links, l, entry);
	return (l);
}

static bool
link_is_whole(const struct hub_link *l)
{
	return (l->in != NULL && l->out != NULL);
}

/* The supervisor keeps the rings of a dead front for our next life, until it hears this. */
static void
say_drained(struct hub *h, const struct hub_link *l)
{
	struct ctl_drained m = { .peer_life = l->peer_life, .thread = l->thread };
	struct err e;

	if (l->peer == ROLE_FRONT && ctl_send_drained(h->ctl, &m, &e) != 0)
		fatal("control: %s", e.text);
}

/*
 * A ring holds nonsense.  The front is never replaced on our word: we are, on fresh rings.  Those of a
 * front that is gone already are given up.
 */
[[noreturn]] static void
link_broken(struct hub *h, struct hub_link *l, const char *why)
{
	struct ctl_peer_fault m = { .role = (uint32_t)l->peer, .why = str_of(why) };
	struct err e;

	log_error("ring from %s: %s", role_name(l->peer), why);
	if (l->peer_gone)
		say_drained(h, l);
	else
		ctl_send_peer_fault(h->ctl, &m, &e);
	exit(1);
}

/* hub_link_add - one ring of a pair; takes both descriptors over. */
void
hub_link_add(struct hub *h, const struct ctl_ring *m, int memory, int bell)
{
	bool from_us = m->from == (uint32_t)h->role->role;
	enum role peer = (enum role)(from_us ? m->to : m->from);
	struct hub_link *l = link_find(h, peer, m->thread, m->peer_life);
	struct ring *r;
	struct err e;

	if (l == NULL)
		l = link_new(h, peer, m->thread, m->peer_life);
	hub_link_peer_gone(h, peer, m->peer_life);
	if (l->peer_bell.ring == -1)
		l->peer_bell.ring = bell;
	else
		close(bell);
	if (KILLPOINT_BUILD)
		sandbox_probe_hold(memory);
	r = ring_attach(memory, from_us ? RING_PRODUCER : RING_CONSUMER, &l->peer_bell, &e);
	close(memory);
	if (r == NULL)
		link_broken(h, l, e.text);
	if (from_us)
		l->out = ring_out_new(r, HUB_LISTED_MAX);
	else
		l->in = inbox_new(r, h->natsd_life);
	if (from_us ? l->out == NULL : l->in == NULL)
		fatal("ring with %s: no memory", role_name(peer));
	if (!from_us && !h->running)
		l->kept_end = ring_write_seen(r);
	if (h->running && link_is_whole(l))
		hub_link_greet(h, l);
}

void
hub_link_free(struct hub *h, struct hub_link *l)
{
	hub_query_end(h, l);
	TAILQ_REMOVE(&h->links, l, entry);
	id_table_free(&l->spilled);
	if (l->in != NULL)
		inbox_free(l->in);
	if (l->out != NULL)
		ring_out_free(l->out);
	frame_join_free(&l->join);
	buf_free(&l->scratch);
	doorbell_close(&l->peer_bell);
	free(l);
}

/* A new life of the peer has rings of its own: the old ones are read to their end. */
void
hub_link_peer_gone(struct hub *h, enum role peer, uint32_t newest_life)
{
	struct hub_link *l;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->peer == peer && l->peer_life < newest_life)
			l->peer_gone = true;
}

struct hub_link *
hub_link_main(struct hub *h)
{
	struct hub_link *l, *best = NULL;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->peer == ROLE_FRONT && l->thread == 0 && !l->peer_gone && link_is_whole(l) &&
		    (best == NULL || l->peer_life > best->peer_life))
			best = l;
	return (best);
}

/* ---- speaking ---- */

/* The first words of a life on a ring; on the front's first ring the interest follows. */
void
hub_link_greet(struct hub *h, struct hub_link *l)
{
	struct frame_hello hello = { .life = hub_life(h) };

	l->greeted = true;
	if (frame_send_hello(l->out, &hello, NULL) != 0)
		fatal("hello to %s: %s", role_name(l->peer), ring_why(ring_out_ring(l->out)));
	if (l == hub_link_main(h)) {
		h->role->catalogue(h->ctx, h);
		h->announcing = true;
		if (h->role->announce == NULL)
			hub_link_announce(h);
	}
	ring_out_flush(l->out);
}

static bool
role_is_loading(const struct hub *h)
{
	return (h->role->is_loading != NULL && h->role->is_loading(h->ctx));
}

void
hub_link_announce(struct hub *h)
{
	struct hub_link *l = h->announcing || (h->owes_sweep && !role_is_loading(h)) ? hub_link_main(h) : NULL;

	h->announcing = h->announcing && l != NULL && h->role->announce != NULL && is_unfinished(h->role->announce(h->ctx));
	if (l == NULL)
		return;
	ring_out_flush(l->out); /* interest counts from when it is said, not from SYNCED */
	if (h->announcing)
		return;
	KILL_POINT(h->role->role == ROLE_JS ? "js: catalogue" : "raft: catalogue");
	h->owes_sweep = role_is_loading(h);
	if (frame_send_synced(l->out, &(struct frame_synced){ .life = h->owes_sweep ? 0 : hub_life(h) }, NULL) != 0)
		fatal("synced: %s", ring_why(ring_out_ring(l->out)));
	ring_out_flush(l->out);
}

void
hub_tell_account(struct hub *h, const struct frame_account *f)
{
	struct hub_link *l = hub_link_main(h);

	if (frame_send_account(l->out, f, NULL) != 0)
		log_error("account %u: %s", f->account, ring_why(ring_out_ring(l->out)));
}

void
hub_subscribe(struct hub *h, uint32_t account, uint64_t sid, struct str subject, struct str queue)
{
	struct frame_sub sub = { .account = account, .sid = sid, .subject = subject,
		.queue = queue };
	struct hub_link *l = hub_link_main(h);

	if (frame_send_sub(l->out, &sub, NULL) != 0)
		fatal("interest: %s", ring_why(ring_out_ring(l->out)));
}

void
hub_unsubscribe(struct hub *h, uint32_t account, uint64_t sid)
{
	struct frame_unsub unsub = { .account = account, .sid = sid };
	struct hub_link *l = hub_link_main(h);

	if (frame_send_unsub(l->out, &unsub, NULL) != 0)
		fatal("interest: %s", ring_why(ring_out_ring(l->out)));
}

int
hub_publish(struct hub_link *l, const struct frame_pub *pub)
{
	if (l->peer_gone) {
		l->dropped++;
		return (0);
	}
	l->answered++;
	return (frame_send_pub(l->out, pub, NULL));
}

int
hub_watch(struct hub_link *l, const struct frame_watch *f)
{
	if (l->peer_gone || frame_send_watch(l->out, f, NULL) == 0)
		return (0);
	log_error("to watch " STR_FMT ": %s", STR_ARG(f->subject), ring_why(ring_out_ring(l->out)));
	return (-1);
}

/* If it cannot be sent, the next one completes this trace too. */
void
hub_traced(const struct hub_request *rq, const struct frame_traced *f)
{
	if (!rq->link->peer_gone)
		(void)frame_send_traced(rq->link->out, f, NULL);
	hub_done(rq->link, rq->at, rq->end);
}

void
hub_unwatch(struct hub_link *l, uint32_t account, uint64_t id)
{
	struct frame_unwatch f = { .account = account, .id = id };

	if (!l->peer_gone && frame_send_unwatch(l->out, &f, NULL) != 0)
		log_error("to watch no more: %s", ring_why(ring_out_ring(l->out)));
}

struct hub_link *
hub_front(struct hub *h, uint32_t thread)
{
	struct hub_link *l;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->peer == ROLE_FRONT && l->thread == thread && !l->peer_gone && link_is_whole(l))
			return (l);
	return (hub_link_main(h));
}

struct hub_link *
hub_sibling(struct hub *h)
{
	struct hub_link *l;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->peer != ROLE_FRONT && !l->peer_gone && link_is_whole(l))
			return (l);
	return (NULL);
}

int
hub_send_group(struct hub *h, const struct frame_group *f)
{
	struct hub_link *l = hub_sibling(h);

	return (l == NULL ? -1 : frame_send_group(l->out, f, NULL));
}

void
hub_set_notice(struct hub *h, int64_t notice)
{
	struct hub_link *l = hub_sibling(h);

	if (l != NULL)
		ring_set_notice(ring_out_ring(l->out), notice);
}

int64_t
hub_notice(struct hub *h)
{
	struct hub_link *l = hub_sibling(h);

	return (l == NULL ? 0 : ring_notice(inbox_ring(l->in)));
}

void
hub_verdict(struct hub_link *l, uint64_t at, uint64_t verdict)
{
	if (at < inbox_released(l->in))
		hub_spill_verdict(l, at, verdict);
	else
		inbox_verdict(l->in, at, verdict);
}

/* The answers must stand in the ring, visibly, before their records may be forgotten. */
void
hub_link_settle(struct hub_link *l)
{
	if (!l->peer_gone)
		ring_out_flush(l->out);
	if (l->ndone > 0)
		ring_answered(inbox_ring(l->in), l->ndone);
	if (l->ndone > 0)
		KILL_POINT(l->hub->role->role == ROLE_JS ? "js: answer, release" :
							   "raft: answer, release");
	for (unsigned i = 0; i < l->ndone; i++)
		inbox_done(l->in, l->done[i].at, l->done[i].end);
	l->hub->useful += l->ndone;
	if (l->ndone > 0)
		KILL_POINT(l->hub->role->role == ROLE_JS ? "js: after release" :
							   "raft: after release");
	l->ndone = 0;
}

void
hub_done(struct hub_link *l, uint64_t at, uint64_t end)
{
	if (at < inbox_released(l->in)) {
		hub_spill_done(l, at);
		return;
	}
	if (l->ndone == HUB_BATCH)
		hub_link_settle(l);
	l->done[l->ndone++] = (struct hub_span){ .at = at, .end = end };
}

int
hub_send(struct hub_link *l, uint16_t type, struct str frame)
{
	uint8_t *record;

	l->answered += type == FRAME_PUB;
	if (frame.n > ring_record_max(ring_out_ring(l->out)))
		return (ring_out_put_parts(l->out, type, (const uint8_t *)frame.p, frame.n));
	if ((record = ring_out_reserve(l->out, (uint32_t)frame.n)) == NULL)
		return (-1);
	memcpy(record, frame.p, frame.n);
	ring_out_commit(l->out, type, 0, (uint32_t)frame.n, NULL);
	return (0);
}

bool
hub_flush(struct hub *h)
{
	struct hub_link *l;
	bool all = !h->announcing;

	TAILQ_FOREACH(l, &h->links, entry)
		if (!l->peer_gone && link_is_whole(l))
			all &= ring_out_flush(l->out) && !ring_dead(ring_out_ring(l->out));
	h->flush_awaited |= !all;
	return (all);
}

struct hub_link *
hub_link_of(struct hub *h, uint64_t serial)
{
	struct hub_link *l;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->in != NULL && ring_serial(inbox_ring(l->in)) == serial)
			return (l);
	return (NULL);
}

void
hub_finish(struct hub *h, const struct hub_place *place)
{
	struct hub_link *l = hub_link_of(h, place->ring);

	if (l == NULL)
		return;
	hub_verdict(l, place->at, verdict_make(VERDICT_DONE, 0));
	hub_done(l, place->at, place->end);
}

void
hub_keep_verdict(struct hub *h, const struct hub_place *place, uint64_t verdict)
{
	struct hub_link *l = hub_link_of(h, place->ring);

	if (l != NULL && place->at < ring_write_seen(inbox_ring(l->in)))
		hub_verdict(l, place->at, verdict);
}

void
hub_finished_before(struct hub *h, const struct hub_place *place)
{
	struct hub_link *l = hub_link_of(h, place->ring);

	if (l != NULL && place->at < inbox_released(l->in))
		hub_spill_done(l, place->at);
	else
		hub_keep_verdict(h, place, verdict_make(VERDICT_DONE, 0));
}

void
hub_work(struct hub *h, const struct hub_place *place, bool working)
{
	struct hub_link *l = hub_link_of(h, place->ring);

	if (l != NULL && working)
		ring_work(inbox_ring(l->in), place->at);
	else if (l != NULL)
		ring_work_done(inbox_ring(l->in));
}

/* ---- listening ---- */

void
hub_link_message(struct hub *h, struct hub_link *l, const struct ring_rec *rec)
{
	struct hub_request rq = { .link = l, .at = rec->at, .end = rec->end, .verdict = rec->verdict };
	struct ring *ring = inbox_ring(l->in);
	struct rd in = rd_of(rec->data, rec->len);

	steps_take(FRAME_STEPS + rec->len / STEPS_BYTES);
	if (frame_msg_decode(&in, &rq.msg) != 0)
		link_broken(h, l, "a MSG that does not decode");
	rq.ingress = inbox_ingress(l->in, rec);
	if (rec->at < l->kept_end)
		rq.msg.flags |= FRAME_MSG_KEPT;
	rq.poisoned = ring_poisoned(ring, rec->at);
	if (rq.poisoned)
		log_error("the record at %llu of ring %llu has killed us before and is passed over",
		    (unsigned long long)rec->at, (unsigned long long)rq.ingress.ring);
	ring_work(ring, rec->at);
	h->role->message(h->ctx, h, &rq);
	ring_work_done(ring);
}

/* A frame other than MSG.  false: it does not decode. */
static bool
link_notice(struct hub *h, struct hub_link *l, const struct ring_rec *rec)
{
	struct rd in = rd_of(rec->data, rec->len);
	struct frame_status_ask ask;
	struct frame_hello hello;
	struct frame_account account;
	struct frame_nobody nobody;
	struct frame_heard heard;
	struct frame_group group;
	bool good;

	steps_take(1 + rec->len / STEPS_BYTES);
	switch ((enum frame_type)rec->type) {
	case FRAME_STATUS_ASK:
		if ((good = frame_status_ask_decode(&in, &ask) == 0))
			hub_query_begin(h, l, &ask);
		break;
	case FRAME_HELLO:
		good = frame_hello_decode(&in, &hello) == 0;
		if (good && l->peer != ROLE_FRONT && h->role->group != NULL)
			h->role->group(h->ctx, NULL);
		break;
	case FRAME_GROUP:
		good = frame_group_decode(&in, &group) == 0;
		if (good && h->role->group != NULL)
			h->role->group(h->ctx, &group);
		break;
	case FRAME_ACCOUNT:
		good = frame_account_decode(&in, &account) == 0;
		if (good && h->role->account != NULL && !l->peer_gone)
			h->role->account(h->ctx, &account);
		break;
	case FRAME_NOBODY:
		good = frame_nobody_decode(&in, &nobody) == 0;
		if (good && h->role->nobody != NULL)
			h->role->nobody(h->ctx, h, &nobody);
		break;
	case FRAME_HEARD:
		good = frame_heard_decode(&in, &heard) == 0;
		if (good && h->role->heard != NULL && !l->peer_gone)
			h->role->heard(h->ctx, h, &heard);
		break;
	case FRAME_MSG:
	case FRAME_WATCH:
	case FRAME_UNWATCH:
	case FRAME_SUB:
	case FRAME_UNSUB:
	case FRAME_SYNCED:
	case FRAME_PUB:
	case FRAME_STATUS:
	case FRAME_TRACED:
	default:
		good = false; /* frame_may has refused them */
		break;
	}
	return (good);
}

/* One whole frame.  The sibling's frames are never skipped: they carry the entries of logs. */
static void
link_frame(struct hub *h, struct hub_link *l, const struct ring_rec *rec)
{
	struct ring *ring = inbox_ring(l->in);
	struct err e;

	if (frame_may(l->peer, h->role->role, rec->type, rec->len, &e) != 0)
		link_broken(h, l, e.text);
	if (rec->type == FRAME_MSG) {
		hub_link_message(h, l, rec);
		return;
	}
	if (l->peer == ROLE_FRONT)
		ring_work(ring, rec->at);
	if (!ring_poisoned(ring, rec->at) && !link_notice(h, l, rec))
		link_broken(h, l, "a frame that does not decode");
	ring_work_done(ring);
	inbox_done(l->in, rec->at, rec->end);
}

/* A frame whose sender died before its last part is nothing: its parts need not be kept. */
static void
forget_parts(struct hub_link *l, uint64_t end)
{
	if (!l->join.open)
		return;
	l->join.open = false;
	inbox_done(l->in, l->join.at, end);
}

static int
link_join(struct hub *h, struct hub_link *l, const struct ring_rec *rec, struct ring_rec *whole)
{
	struct err e;
	int rc;

	if (rec->type == FRAME_HELLO)
		forget_parts(l, rec->at);
	if ((rc = frame_join(&l->join, rec, whole, &e)) < 0)
		link_broken(h, l, e.text);
	return (rc);
}

/* No output may overtake the interest: the answer to it would find no subscription. */
bool
hub_is_held(const struct hub_link *l)
{
	return (!l->peer_gone &&
	    (ring_out_listed_bytes(l->out) > HUB_LISTED_HIGH || (l->peer == ROLE_FRONT && l->hub->announcing)));
}

/* Siblings always read each other: if both waited for room, neither would make any. */
static bool
stops_reading(const struct hub_link *l)
{
	return (l->peer == ROLE_FRONT && hub_is_held(l));
}

/* The end of a dead front's rings, when nothing of them is in work any more. */
static bool
link_is_over(struct hub_link *l)
{
	uint64_t stamp;

	if (ring_front(inbox_ring(l->in), &stamp) == RING_HAS_RECORD)
		return (false);
	forget_parts(l, ring_read_at(inbox_ring(l->in)));
	return (inbox_open(l->in) == 0 && l->spilled.count == 0);
}

unsigned
hub_link_take(struct hub *h, struct hub_link *l, uint64_t stamp, unsigned most)
{
	struct ring *ring = inbox_ring(l->in);
	struct ring_rec rec, whole;
	uint64_t next;
	unsigned n;
	int rc = 0;

	for (n = 0; n < most && !stops_reading(l) && !steps_spent(); n++) {
		if (n > 0 && (ring_front(ring, &next) != RING_HAS_RECORD || next != stamp))
			break;
		if ((rc = inbox_take(l->in, &l->scratch, &rec)) != 1)
			break;
		l->taken++;
		h->taken++;
		if (link_join(h, l, &rec, &whole) == 1)
			link_frame(h, l, &whole);
	}
	if (rc < 0)
		link_broken(h, l, ring_why(ring));
	return (n);
}

void
hub_link_end_turn(struct hub *h, struct hub_link *l)
{
	if (!link_is_whole(l))
		return;
	/* Nothing is released whose answer found a ring that its consumer broke. */
	if (!l->peer_gone && ring_dead(ring_out_ring(l->out)))
		link_broken(h, l, ring_why(ring_out_ring(l->out)));
	hub_link_settle(l);
	if (l->peer_gone && link_is_over(l)) {
		log_debug("rings of life %u of %s are read to their end", l->peer_life,
		    role_name(l->peer));
		say_drained(h, l);
		hub_link_free(h, l);
	}
}

bool
hub_link_sleep(struct hub_link *l)
{
	/* A held link is woken by its peer's release, which ring_out_flush has asked for. */
	return (!link_is_whole(l) || stops_reading(l) || ring_sleep(inbox_ring(l->in)));
}

void
hub_link_wake(struct hub_link *l)
{
	if (link_is_whole(l))
		ring_wake(inbox_ring(l->in));
}
