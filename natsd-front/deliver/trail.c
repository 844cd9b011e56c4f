#include "config.h"

#include "natsd-front/deliver/trail.h"

#include <inttypes.h>

#include "common/subject/subject.h"
#include "common/text/base64.h"
#include "common/text/header.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/queue.h"
#include "natsd-front/deliver/stall.h"
#include "natsd-front/deliver/way_back.h"

#define STOP_BYTES (1 + NAME_HASH_CHARS)
#define TRAIL_BYTES_MAX ((size_t)1024 * STOP_BYTES)
#define OPEN '+'
#define CLOSED '-'

/* The offset of a server's hash in the list of visited servers; trail.n if it is not listed. */
static size_t
find_stop(struct str trail, const char *stop)
{
	for (size_t at = 0; at + STOP_BYTES <= trail.n; at += STOP_BYTES)
		if (memcmp(trail.p + at + 1, stop, NAME_HASH_CHARS) == 0)
			return (at);
	return (trail.n);
}

static struct str
trail_of(const struct msg *m)
{
	return (m->origin != NULL ? m->origin->trail : STR(""));
}

/*
 * The hash that stands for the link's server in a job's list of visited servers.  A job that has
 * crossed a stream import uses another hash, so that a leaf node that was tried in the exporting
 * account can be tried again in the importing one.
 */
static const char *
stop_of(const struct delivery *d, const struct server_link *to)
{
	return (d->exported != NULL ? to->zone : to->stop);
}

static bool
find_way_back(const struct msg *m, struct way_back *way)
{
	return (m->origin != NULL && way_back_read(m->origin->way_back, way));
}

/* ---- choosing the next server ---- */

static bool
leads_back(const struct msg *m, const struct server_link *to)
{
	struct way_back way;

	return (find_way_back(m, &way) && str_eq(way.zone, str_of(to->zone)));
}

/*
 * Whether leaf isolation keeps the job off this link.  It may always return on the link it came by.
 */
static bool
is_isolated(const struct msg *m, const struct server_link *to)
{
	return (to->isolated && m->origin != NULL && m->origin->cluster.n != 0 && !outlet_eq(m->origin->link->id, to->id));
}

static bool
has_plain_interest(const struct trie_result *r, const struct conn *link)
{
	for (uint32_t i = 0; i < r->plain; i++)
		if (((const struct sub *)r->subs[i])->conn == link)
			return (true);
	return (false);
}

/* Whether nats-server, in our place, would have sent the job to this subscription's link. */
static bool
nats_server_would_forward(const struct delivery *d, const struct sub *s)
{
	if (d->msg->source == MSG_FROM_ROUTE)
		return (s->source != INTEREST_GATEWAY);
	return (trail_of(d->msg).n == 0 && remote_is_on_path(d, s));
}

static bool
could_circle(const struct delivery *d)
{
	return (d->search->so_far.members_stay || trail_of(d->msg).n != 0);
}

static bool
takes_headers(const struct sub *s)
{
	return (s->source != INTEREST_GATEWAY ? s->link->takes_headers : (s->conn->flags & CONN_HEADERS) != 0);
}

/*
 * Ranks a queue member as the next receiver of a refused job, if the member is on a server, such as
 * a nats-server, that does not support natsd's rerouting of jobs (trail.h).  That server would also
 * give the message to its non-queue subscribers a second time.  If it has any, the member qualifies
 * only where nats-server would have forwarded the job too, so that natsd loses no more jobs than
 * nats-server.
 */
static uint64_t
rank_without_trail(const struct delivery *d, const struct trie_result *r, const struct sub *s)
{
	const struct msg *m = d->msg;

	if (d->search->round != ROUND_LAST || header_get((struct str){ m->body.p, m->hdr }, STR(TRAIL_HEADER)).p != NULL ||
	    (could_circle(d) && !takes_headers(s)))
		return (RANK_NEVER);
	if (!has_plain_interest(r, s->conn))
		return (remote_tier(s));
	return (nats_server_would_forward(d, s) ? RANK(TIER_COPY, 0) : RANK_NEVER);
}

uint64_t
trail_rank(const struct delivery *d, const struct trie_result *r, const struct sub *s)
{
	const struct server_link *to = s->link;
	struct str trail = trail_of(d->msg);
	size_t at;

	if ((d->via != NULL && !sub_is_of_leaf(s)) || is_isolated(d->msg, to) || !remote_is_permitted(d, s) ||
	    leads_back(d->msg, to) || str_starts(d->search->queue, STR(TRAIL_RESERVED)))
		return (RANK_NEVER);
	if (!link_knows_trails(to))
		return (rank_without_trail(d, r, s));
	if ((at = find_stop(trail, stop_of(d, to))) == trail.n)
		return (d->search->round == ROUND_LINKS && trail.n < TRAIL_BYTES_MAX ? remote_tier(s) : RANK_NEVER);
	return (d->search->round == ROUND_LAST && trail.p[at] == OPEN ? RANK(TIER_BACK, trail.n - at) : RANK_NEVER);
}

/*
 * Whether the subscription belongs to a closing connection of this worker.  Such a connection keeps
 * its subscriptions until the end of the turn.
 */
static bool
is_leaving(const struct worker *w, const struct sub *s)
{
	return (s->kind == SUB_CONN && s->worker == w->index && s->conn->state == CONN_CLOSING);
}

void
trail_note_members(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	for (uint32_t i = 0; i < q->n; i++) {
		const struct sub *s = (const struct sub *)r->subs[q->first + i];

		d->search->so_far.members_stay |= s->source < INTEREST_ROUTE && !is_leaving(d->w, s);
	}
}

/* ---- sending ---- */

/*
 * Adds a server's hash to the list of visited servers that starts at offset `begin`, or updates its
 * state.  CLOSED (no members left) is never undone.  0; -1: no memory.
 */
static int
mark_stop(struct buf *words, size_t begin, const char *stop, char state)
{
	struct str trail = { (const char *)words->data + begin, words->len - begin };
	size_t at = find_stop(trail, stop);

	if (at == trail.n)
		return (buf_addf(words, "%c%s", state, stop));
	if (state == CLOSED)
		words->data[begin + at] = CLOSED;
	return (0);
}

int
trail_close(struct buf *to, struct str trail, const char *stop)
{
	trail.n -= trail.n % STOP_BYTES;
	return (buf_room(to, trail.n + STOP_BYTES) == NULL || (trail.n != 0 && buf_add_str(to, trail) != 0) ? -1 : mark_stop(to, 0, stop, CLOSED));
}

static int
add_trail(const struct delivery *d, struct str trail, const struct server_link *to, struct buf *words)
{
	const struct options *o = &d->w->settings->o;
	char state = d->search->round >= ROUND_LAST ? CLOSED : OPEN, stop[NAME_HASH_CHARS + 1];
	size_t begin = words->len + strlen(" " TRAIL_MARK);

	trail.n -= trail.n % STOP_BYTES;
	if (buf_add_str(words, STR(" " TRAIL_MARK)) != 0 || buf_add_str(words, trail) != 0 ||
	    mark_stop(words, begin, name_hash(str_of(o->server_id), stop).p, state) != 0)
		return (-1);
	if (to->source == INTEREST_GATEWAY && mark_stop(words, begin, name_hash(str_of(o->gateway_name), stop).p, state) != 0)
		return (-1);
	return (mark_stop(words, begin, stop_of(d, to), OPEN));
}

/* Marks the message as rerouted by adding TRAIL_HEADER, in a new m->blob.  0; -1: no memory. */
static int
add_header(struct worker *w, struct msg *m)
{
	struct str headers = { m->body.p, m->hdr }, payload = { m->body.p + m->hdr, m->body.n - m->hdr };

	if (header_set(&w->headers, headers, STR(TRAIL_HEADER), STR("1")) != 0)
		return (-1);
	return (msg_compose(m, w->mem.blobs, m->reply, buf_str(&w->headers), payload));
}

/* Starts the list of queue groups for the protocol line that forwards a job to another server.  Its
 * first entry is the group for which a member is being sought.  NULL: no memory. */
static struct buf *
begin_words(const struct delivery *d)
{
	struct buf *words = &d->w->fan->search_words;

	words->len = 0;
	return (buf_add_str(words, d->search->queue) != 0 || trail_add_no_echo(d, words) != 0 ? NULL : words);
}

static bool
make_hop(struct delivery *d, const struct msg *m, const struct server_link *to, bool returns)
{
	struct delivery hop;
	bool taken;

	delivery_begin(&hop, d->w, d->account, m, d->publisher);
	hop.queues = buf_str(&d->w->fan->search_words);
	hop.exported = d->exported;
	hop.search = d->search;
	hop.returns = returns;
	taken = deliver_here(&hop, to->outlet);
	delivery_end(&hop);
	return (taken);
}

static bool
send_on(struct delivery *d, const struct server_link *to)
{
	bool needs_header = !link_knows_trails(to) && could_circle(d), taken;
	struct buf *words = begin_words(d);
	struct msg m = *d->msg;

	if (words == NULL || (link_knows_trails(to) && add_trail(d, trail_of(&m), to, words) != 0) ||
	    (needs_header && add_header(d->w, &m) != 0)) {
		delivery_lost(d->w, d->publisher);
		return (false);
	}
	taken = make_hop(d, &m, to, false);
	if (needs_header)
		blob_drop(d->w->mem.blobs, m.blob);
	return (taken);
}

bool
trail_send(struct delivery *d, const struct sub *s)
{
	if (s->worker == d->w->index)
		return (send_on(d, s->link));
	stall_note_receiver(d->w, s);
	deliver_search_away(d, s->worker, s->handle);
	return (true);
}

/* ---- returning a job to the leaf connection that it came by (way_back.h) ---- */

static int
add_ticket(struct buf *words, struct str ticket)
{
	char *text;

	if (buf_add_str(words, STR(" " WAY_RETURN_MARK)) != 0 || (text = (char *)buf_room(words, BASE64_URL_TEXT(ticket.n))) == NULL)
		return (-1);
	base64_encode_url((const uint8_t *)ticket.p, ticket.n, text);
	words->len += BASE64_URL_TEXT(ticket.n) - 1;
	return (0);
}

static bool
send_back(struct delivery *d, const struct way_back *way, const struct server_link *to)
{
	struct buf *words = begin_words(d);
	struct msg m = *d->msg;
	struct str payload = { m.body.p + m.hdr, m.body.n - m.hdr };
	bool taken;

	if (words == NULL || (way->ticket.n != 0 ? add_ticket(words, way->ticket) : add_trail(d, way->trail, to, words)) != 0 ||
	    (way->headers.n != 0 && msg_compose(&m, d->w->mem.blobs, m.reply, way->headers, payload) != 0)) {
		delivery_lost(d->w, d->publisher);
		return (false);
	}
	msg_set_to(&m, way->subject);
	taken = make_hop(d, &m, to, true);
	if (way->headers.n != 0)
		blob_drop(d->w->mem.blobs, m.blob);
	return (taken);
}

/*
 * The link to which the handle `outlet` refers.  NULL: it has closed, or its server cannot continue
 * a search for a queue member.
 */
static const struct server_link *
link_behind(const struct worker *w, struct outlet outlet)
{
	const struct sub *s = slots_find(&w->subs, outlet.handle);

	return (s != NULL && s->conn->link != NULL && link_knows_trails(s->conn->link) ? s->conn->link : NULL);
}

static bool
enters_here(const struct worker *w, const struct way_back *way)
{
	char self[NAME_HASH_CHARS + 1];

	return (memcmp(way->entry.p + REPLY_SERVER_AT, name_hash(str_of(w->settings->o.server_id), self).p, REPLY_HASH_BYTES) == 0);
}

/*
 * Sends a job that nobody took one step back.  `outlet` is the leaf connection that the job came
 * by, or a link towards the server that has that connection.  False: it was not sent.
 */
static bool
return_by(struct delivery *d, const struct way_back *way, struct outlet outlet)
{
	const struct server_link *to;

	if (outlet.worker >= d->w->shared->nworkers || outlet.handle.life == 0)
		return (false);
	if (outlet.worker != d->w->index) {
		deliver_search_away(d, outlet.worker, outlet.handle);
		return (true);
	}
	if ((to = link_behind(d->w, outlet)) == NULL)
		return (false);
	return (enters_here(d->w, way) ? leads_back(d->msg, to) && send_back(d, way, to) : send_on(d, to));
}

bool
trail_return(struct delivery *d)
{
	struct worker *w = d->w;
	struct way_back way;

	if (!find_way_back(d->msg, &way) || way_back_group_index(way.groups, d->search->queue) < 0)
		return (false);
	return (return_by(d, &way, enters_here(w, &way) ? way.outlet : w->hooks->outlet_towards(w, d->account, way.entry.p)));
}

bool
trail_take(struct delivery *d, const struct sub *outlet)
{
	struct way_back way;

	if (outlet == NULL)
		return (false);
	if (d->search->round != ROUNDS)
		return (send_on(d, outlet->conn->link));
	return (find_way_back(d->msg, &way) && return_by(d, &way, sub_outlet(outlet)));
}

/* ---- publishers that have turned echo off ---- */

/*
 * A number that identifies a publisher with echo off, so that it does not get its own job if
 * another server returns the job.  The hash is unkeyed, so that it is the same after a hand-over.
 */
uint64_t
trail_no_echo(const struct conn *c)
{
	return (subject_hash(str_of(c->worker->settings->o.server_id)) + c->cid);
}

uint64_t
trail_no_echo_of(const struct delivery *d)
{
	const struct conn *c = d->publisher;

	if (c != NULL)
		return ((c->flags & CONN_ECHO) == 0 && c->subs.count != 0 ? trail_no_echo(c) : 0);
	if (d->search != NULL && d->search->so_far.no_echo != 0)
		return (d->search->so_far.no_echo);
	return (d->msg->origin != NULL ? d->msg->origin->no_echo : 0);
}

int
trail_add_no_echo(const struct delivery *d, struct buf *names)
{
	uint64_t number = trail_no_echo_of(d);

	return (number == 0 ? 0 : buf_addf(names, " " TRAIL_NO_ECHO_MARK "%" PRIu64, number));
}
