#include "config.h"

#include "natsd-front/deliver/trail.h"

#include <inttypes.h>

#include "common/base/keyed_hash.h"
#include "common/text/header.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/queue.h"

#define STOP_BYTES (1 + NAME_HASH_CHARS)
#define TRAIL_BYTES_MAX ((size_t)1024 * STOP_BYTES)
#define OPEN '+'
#define CLOSED '-'

/* The offset of that stop; trail.n: it is new. */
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

/* ---- where to go ---- */

/* A job may always return on the link that it came by. */
static bool
is_isolated(const struct msg *m, const struct server_link *to)
{
	return (to->isolated && m->origin != NULL && m->origin->cluster.n != 0 && m->origin->link != to);
}

static bool
has_plain_interest(const struct trie_result *r, const struct conn *link)
{
	for (uint32_t i = 0; i < r->plain; i++)
		if (((const struct sub *)r->subs[i])->conn == link)
			return (true);
	return (false);
}

/* Whether a nats-server in our place would have sent the job there. */
static bool
is_usual_way(const struct delivery *d, const struct sub *s)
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

/* A second copy for plain subscribers is the price of not losing more than nats-server does. */
static uint64_t
rank_without_trail(const struct delivery *d, const struct trie_result *r, const struct sub *s)
{
	const struct msg *m = d->msg;

	if (d->search->round != ROUND_LAST || header_get((struct str){ m->body.p, m->hdr }, STR(TRAIL_HEADER)).p != NULL ||
	    (could_circle(d) && (s->conn->flags & CONN_HEADERS) == 0))
		return (RANK_NEVER);
	if (!has_plain_interest(r, s->conn))
		return (remote_tier(s));
	return (is_usual_way(d, s) ? RANK(TIER_COPY, 0) : RANK_NEVER);
}

uint64_t
trail_rank(const struct delivery *d, const struct trie_result *r, const struct sub *s)
{
	const struct server_link *to = s->conn->link;
	struct str trail = trail_of(d->msg);
	size_t at;

	if ((d->via != NULL && !sub_is_of_leaf(s)) || is_isolated(d->msg, to) || !remote_is_permitted(d, s) ||
	    str_starts(d->search->queue, STR(TRAIL_RESERVED)))
		return (RANK_NEVER);
	if (!link_knows_trails(to))
		return (rank_without_trail(d, r, s));
	if ((at = find_stop(trail, to->stop)) == trail.n)
		return (d->search->round == ROUND_LINKS && trail.n < TRAIL_BYTES_MAX ? remote_tier(s) : RANK_NEVER);
	return (d->search->round == ROUND_LAST && trail.p[at] == OPEN ? RANK(TIER_BACK, trail.n - at) : RANK_NEVER);
}

/* A closed connection keeps its subscriptions until the end of the turn. */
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

/* Adds the stop to the trail that begins at this offset.  A closed one stays closed.  0; -1: no memory. */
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

static int
add_trail(const struct delivery *d, const struct server_link *to, struct buf *words)
{
	const struct options *o = &d->w->settings->o;
	struct str trail = trail_of(d->msg);
	char state = d->search->round == ROUND_LAST ? CLOSED : OPEN, stop[NAME_HASH_CHARS + 1];
	size_t begin = words->len + strlen(" " TRAIL_MARK);

	trail.n -= trail.n % STOP_BYTES;
	if (buf_add_str(words, STR(" " TRAIL_MARK)) != 0 || buf_add_str(words, trail) != 0 ||
	    mark_stop(words, begin, name_hash(str_of(o->server_id), stop).p, state) != 0)
		return (-1);
	if (to->source == INTEREST_GATEWAY && mark_stop(words, begin, name_hash(str_of(o->gateway_name), stop).p, state) != 0)
		return (-1);
	return (mark_stop(words, begin, to->stop, OPEN));
}

/* The same message with TRAIL_HEADER, in a new m->blob.  0; -1: no memory. */
static int
add_header(struct worker *w, struct msg *m)
{
	struct str headers = { m->body.p, m->hdr }, payload = { m->body.p + m->hdr, m->body.n - m->hdr };

	if (header_set(&w->headers, headers, STR(TRAIL_HEADER), STR("1")) != 0)
		return (-1);
	return (msg_compose(m, w->mem.blobs, m->reply, buf_str(&w->headers), payload));
}

bool
trail_send(struct delivery *d, const struct sub *s)
{
	const struct server_link *to = s->conn->link;
	bool needs_header = !link_knows_trails(to) && could_circle(d), taken;
	struct buf *words = &d->w->fan->search_words;
	struct msg m = *d->msg;
	struct delivery hop;

	words->len = 0;
	if (buf_add_str(words, d->search->queue) != 0 || trail_add_no_echo(d, words) != 0 ||
	    (link_knows_trails(to) && add_trail(d, to, words) != 0) || (needs_header && add_header(d->w, &m) != 0)) {
		delivery_lost(d->w, d->publisher);
		return (false);
	}
	delivery_begin(&hop, d->w, d->account, &m, d->publisher);
	hop.queues = buf_str(words);
	taken = deliver_here(&hop, to->outlet);
	delivery_end(&hop);
	if (needs_header)
		blob_drop(d->w->mem.blobs, m.blob);
	return (taken);
}

/* ---- echo ---- */

uint64_t
trail_no_echo(const struct conn *c)
{
	return (keyed_hash(str_of(c->worker->settings->o.server_id)) + c->cid);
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
