/* Subscriptions and messages on an open link. */
#include "config.h"

#include <stdlib.h>

#include "common/base/num.h"
#include "common/base/sort.h"
#include "common/subject/subject.h"
#include "common/text/base64.h"
#include "natsd-front/auth/link_filter.h"
#include "natsd-front/base/shown.h"
#include "natsd-front/conn/tally.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/queue.h"
#include "natsd-front/deliver/trail.h"
#include "natsd-front/deliver/way_back.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/link/link.h"
#include "natsd-front/deliver/trace_request.h"
#include "common/text/header.h"
#include "natsd-front/role/peer.h"

#define ACK_DOTS 8 /* least number of dots in a JetStream acknowledgement subject */
#define WEIGHT_MAX 999999999u

/*
 * Marks a consumer's delivery that came from a leaf node that may not publish to the message's
 * stream subject, so that no stream on the next server captures it under that subject.  It is sent
 * as the name of a queue group that does not exist, which nats-server skips.
 */
#define DENIED_MARK "$NATSD.DENIED"

static char *
put_word(char *p, struct str word)
{
	if (word.n == 0)
		return (p);
	*p++ = ' ';
	return (mempcpy(p, word.p, word.n));
}

static bool
is_leaf(const struct server_link *l)
{
	return (l->source == INTEREST_LEAF || l->source == INTEREST_HUB);
}

static struct str
leaf_cluster(const struct server_link *l)
{
	if (!is_leaf(l))
		return (STR_NONE);
	return (l->cluster[0] != '\0' ? str_of(l->cluster) : STR("_"));
}

/* ---- subscriptions ---- */

bool
link_read_sub(struct server_link *l, bool added, struct str line, unsigned words, struct link_sub *s)
{
	struct str digits, last;
	int32_t weight;

	s->origin = (words & LINK_ORIGIN) != 0 ? parser_word(&line) : STR_NONE;
	s->any_origin = false;
	s->key.p = line.p;
	s->account_name = (words & LINK_ACCOUNT) != 0 ? parser_word(&line) : STR_NONE;
	s->subject = parser_word(&line);
	s->queue = parser_word(&line);
	digits = parser_word(&line);
	last = s->queue.n != 0 ? s->queue : s->subject;
	s->key.n = (size_t)(last.p + last.n - s->key.p);
	weight = num_parse_size(digits);
	s->weight = added ? (uint64_t)(weight > 0 ? weight : 1) : 0;
	if (s->subject.n == 0 || line.n != 0 || (digits.n != 0) != (added && s->queue.n != 0))
		conn_close(l->conn, REASON_PROTOCOL);
	return (l->conn->state != CONN_CLOSING);
}

static void
report(const struct server_link *l, const struct sub *s, int64_t delta)
{
	struct interest_change c = { .source = s->source, .delta = delta, .link = l, .by = l->conn->worker,
		.is_withdrawal = (sub_traits(s) & SUB_WITHDRAWN) != 0,
		.key = { s->account, leaf_cluster(l), sub_subject(s), sub_queue(s) } };

	if (s->source >= INTEREST_ROUTE && (l->reported & INTEREST_BIT(s->source)) == 0)
		return;
	if (s->source == INTEREST_ROUTED_LEAF)
		c.key.origin = sub_origin(s);
	interest_add(l->conn->worker->shared->links, &c);
}

static bool
subscribe(struct server_link *l, struct account *a, const struct link_sub *line, struct str sid)
{
	struct sub *s = sub_new_remote(sid, line->subject, line->queue, line->origin);
	struct conn *c = l->conn;

	if (s == NULL || sub_map_add(&c->subs, s) != 0) {
		sub_free(s);
		return (false);
	}
	s->account = a;
	s->conn = c;
	s->handle = l->id.handle;
	s->worker = (uint16_t)l->id.worker;
	s->link = l;
	s->source = (uint8_t)(line->origin.n != 0 ? INTEREST_ROUTED_LEAF : l->source);
	if (l->source == INTEREST_GATEWAY)
		s->rank = l->rank;
	else if (sub_is_of_leaf(s))
		s->filter = l->filter;
	s->node.place = (uint8_t)remote_place(s);
	atomic_init(&s->node.extra_weight, (uint32_t)line->weight - 1);
	if (trie_insert(a->trie, &s->node, sub_subject(s), sub_queue(s)) != 0) {
		sub_map_remove(&c->subs, s);
		sub_free(s);
		return (false);
	}
	if (s->source == INTEREST_GATEWAY)
		a->gateway_subs++;
	report(l, s, (int64_t)line->weight);
	c->worker->hooks->interest_changed(c->worker, a, sub_subject(s), true);
	return (true);
}

static void
remove_from_trie(struct sub *s)
{
	if (s->source == INTEREST_GATEWAY)
		s->account->gateway_subs--;
	trie_remove(s->account->trie, &s->node);
}

static void
unsubscribe(struct server_link *l, struct sub *s)
{
	struct worker *w = l->conn->worker;

	sub_map_remove(&l->conn->subs, s);
	remove_from_trie(s);
	report(l, s, -(int64_t)sub_weight(s));
	w->hooks->interest_changed(w, s->account, sub_subject(s), false);
	sub_retire(w->shared->qsbr, s);
}

static void
reweigh(const struct server_link *l, struct sub *s, uint64_t weight)
{
	int64_t delta = (int64_t)(weight - sub_weight(s));

	if (delta != 0)
		trie_reweigh(s->account->trie, &s->node, (uint32_t)weight - 1);
	report(l, s, delta);
}

/*
 * The key of the subscription in conn->subs: line->key, preceded by the origin and a line feed if
 * it has an origin.  No key contains a line feed.  Empty: no memory.
 */
static struct str
sid_of(struct worker *w, const struct link_sub *line)
{
	struct str origin = line->any_origin ? STR("") : line->origin;
	size_t n = origin.n + 1 + line->key.n;
	char *sid;

	if (origin.n == 0 && !line->any_origin)
		return (line->key);
	if ((sid = worker_scratch(w, n)) == NULL)
		return (STR_NONE);
	memcpy(mempcpy(mempcpy(sid, origin.p, origin.n), "\n", 1), line->key.p, line->key.n);
	return ((struct str){ sid, n });
}

void
link_apply_sub(struct server_link *l, struct account *a, const struct link_sub *line)
{
	struct conn *c = l->conn;
	struct str sid = sid_of(c->worker, line);
	struct sub *s = sub_map_find(&c->subs, sid);

	if (l->outlet == NULL)
		conn_close(c, REASON_PROTOCOL);
	else if (s != NULL && line->weight == 0)
		unsubscribe(l, s);
	else if (s != NULL)
		reweigh(l, s, line->weight);
	else if (line->weight != 0 && !subject_valid_sub(line->subject))
		conn_err(c, "Invalid Subscription");
	else if (sid.n == 0 || (line->weight != 0 && a != NULL && !subscribe(l, a, line, sid)))
		conn_no_memory(c, REASON_READ_ERROR, "a subscription");
}

/*
 * Queue subscriptions are not kept, since a job that finds no member is passed on (trail.h).  Nor is
 * any on a server that has no links from which it could forward, and so does not report them.
 */
bool
link_withdraw_sub(struct server_link *l, const struct link_sub *line)
{
	struct sub *s;

	if (!l->withdrawal.peer_withdraws || line->weight != 0)
		return (false);
	if (line->queue.n != 0 || line->origin.n != 0 || line->any_origin || (l->reported & INTEREST_BIT(l->source)) == 0)
		return (false);
	if ((s = sub_map_find(&l->conn->subs, line->key)) == NULL || buf_add(&l->withdrawn, &s, sizeof(struct sub *)) != 0)
		return (false);
	s->traits |= SUB_WITHDRAWN;
	s->account->withdrawn_ns = l->conn->worker->now.ns;
	sub_map_remove(&l->conn->subs, s);
	report(l, s, -1);
	return (true);
}

void
link_drop_withdrawn(struct server_link *l, size_t bytes)
{
	struct worker *w = l->conn->worker;
	struct sub *s;

	for (size_t at = 0; at < bytes && at < l->withdrawn.len; at += sizeof(struct sub *)) {
		memcpy(&s, l->withdrawn.data + at, sizeof(struct sub *));
		remove_from_trie(s);
		w->hooks->interest_changed(w, s->account, sub_subject(s), false);
		sub_retire(w->shared->qsbr, s);
	}
	if (bytes < l->withdrawn.len)
		buf_drop_front(&l->withdrawn, bytes);
	else
		buf_free(&l->withdrawn);
}

void
link_report_subs(struct server_link *l)
{
	unsigned missing = l->conn->worker->shared->links->observed & ~l->reported;
	const struct sub *s;

	l->reported |= missing;
	for (size_t at = 0; missing != 0 && (s = id_table_next(&l->conn->subs, &at)) != NULL;)
		if ((missing & INTEREST_BIT(s->source)) != 0)
			report(l, s, (int64_t)sub_weight(s));
}

void
link_drop_subs(struct server_link *l, bool (*unwanted)(const struct sub *, void *), void *ctx)
{
	struct sub *s;

	for (size_t at = 0; (s = id_table_next(&l->conn->subs, &at)) != NULL;)
		if (unwanted == NULL || unwanted(s, ctx)) {
			unsubscribe(l, s);
			at--;
		}
	link_drop_withdrawn(l, SIZE_MAX);
	l->withdrawal.forwardings[0].bytes = l->withdrawal.forwardings[1].bytes = 0;
}

size_t
link_sub_bytes(const struct link_sub *s)
{
	return (sizeof("RS+     999999999\r\n") + s->origin.n + s->account_name.n + s->subject.n + s->queue.n);
}

size_t
link_format_sub(char *to, const char *verb, const struct link_sub *s)
{
	char *p = mempcpy(to, verb, 2);

	*p++ = s->weight != 0 ? '+' : '-';
	p = put_word(put_word(p, s->origin), s->account_name);
	p = put_word(put_word(p, s->subject), s->queue);
	if (s->queue.n != 0 && s->weight != 0) {
		*p++ = ' ';
		p += num_put_u64(p, s->weight < WEIGHT_MAX ? s->weight : WEIGHT_MAX);
	}
	p = mempcpy(p, "\r\n", 2);
	return ((size_t)(p - to));
}

void
link_warn_of_long_sub(const struct server_link *l)
{
	conn_log_seldom(l->conn, LOG_LVL_WARN, "A subscription is too long to be announced");
}

void
link_write_sub(struct server_link *l, const char *verb, const struct link_sub *s)
{
	size_t most = link_sub_bytes(s), n;
	char *line;

	if (most > l->conn->parser.line_max) { /* the other server would close the link */
		link_warn_of_long_sub(l);
		return;
	}
	if (l->conn->state == CONN_CLOSING || (line = (char *)conn_room(l->conn, most)) == NULL)
		return;
	n = link_format_sub(line, verb, s);
	if (log_traces())
		conn_log(l->conn, LOG_LVL_TRACE, "->> [%.*s]", (int)n - 2, line);
	conn_wrote(l->conn, n);
	if (s->weight == 0)
		l->receipt.unsubscribed = l->conn->worker->now;
}

/* ---- messages ---- */

/* "subject", "subject reply", "subject + reply queue..." or "subject | queue...".  What is left of
 * the words are the queue groups.  *ticket gets any text that follows the "+" or "|" in its word. */
static bool
read_subjects(struct msg *m, struct str *words, struct str *ticket)
{
	m->subject = parser_word(words);
	m->reply = parser_word(words);
	if (words->n == 0 || m->reply.n == 0)
		return (m->subject.n != 0 && words->n == 0);
	*ticket = (struct str){ m->reply.p + 1, m->reply.n - 1 };
	if (m->reply.p[0] == '+')
		m->reply = parser_word(words);
	else if (m->reply.p[0] == '|')
		m->reply.n = 0;
	else
		return (false);
	return (true);
}

/* Removes the prefix `mark` from the word.  False: the word does not start with it. */
static bool
cut_mark(struct str *word, struct str mark)
{
	if (!str_starts(*word, mark))
		return (false);
	*word = (struct str){ word->p + mark.n, word->n - mark.n };
	return (true);
}

/* Decodes base64 into the free space of `room`.  Empty: it is malformed, or there is no memory. */
static struct str
decode_mark(struct str text, struct buf *room)
{
	size_t n = buf_room(room, text.n + 1) == NULL ? SIZE_MAX : base64_decode_url(text, room->data + room->len, text.n);

	return (n == SIZE_MAX ? STR_NONE : (struct str){ (const char *)room->data + room->len, n });
}

/*
 * Interprets a $NATSD.* pseudo queue group.  Most are trusted only from a server with natsd_trails,
 * since any other would forward a client's queue group of such a name.
 */
static void
read_mark(const struct server_link *l, struct str word, struct link_msg *m)
{
	struct link_worker_state *room = links_worker_state(l->conn->worker);

	if (str_eq(word, STR(DENIED_MARK)))
		m->origin.stream_subject_denied = true;
	if (!link_knows_trails(l))
		return;
	m->returns |= is_leaf(l) && str_starts(word, STR(WAY_RETURN_MARK));
	if (cut_mark(&word, STR(TRAIL_MARK)))
		m->origin.trail = word;
	else if (cut_mark(&word, STR(TRAIL_NO_ECHO_MARK)))
		(void)num_parse_u64(word, 1, UINT64_MAX, &m->origin.no_echo);
	else if (!is_leaf(l) && cut_mark(&word, STR(WAY_BACK_MARK)))
		m->origin.way_back = decode_mark(word, &room->way_back);
	else if (is_leaf(l) && (cut_mark(&word, STR(WAY_TICKET_MARK)) || cut_mark(&word, STR(WAY_RETURN_MARK))))
		m->ticket = decode_mark(word, &room->arrived_ticket);
}

bool
link_read_queues(struct server_link *l, struct str words, struct link_msg *m)
{
	struct buf *list = &links_worker_state(l->conn->worker)->queues;
	struct msg_origin *to = &m->origin;
	struct conn *c = l->conn;
	const char *first = words.p;

	for (list->len = 0; words.n > 0;) {
		struct str name = parser_word(&words);

		if (str_starts(name, STR(TRAIL_RESERVED)))
			read_mark(l, name, m);
		else if (buf_add(list, &name, sizeof(name)) == 0)
			m->groups = (struct str){ first, (size_t)(name.p + name.n - first) };
		else
			conn_no_memory(c, REASON_READ_ERROR, "the queue groups of a message");
	}
	to->queues = (const void *)list->data;
	to->nqueues = list->len / sizeof(*to->queues);
	if (to->nqueues > 1)
		qsort(list->data, to->nqueues, sizeof(*to->queues), sort_by_str);
	return (c->state != CONN_CLOSING);
}

static void
count_received(struct conn *c, const struct parser_pub *p)
{
	struct worker *w = c->worker;

	if (log_traces())
		conn_log(c, LOG_LVL_TRACE, "<<- [%cMSG " STR_FMT "%u]",
		    parser_letter(&c->parser) - 'a' + 'A', STR_ARG(p->subject), p->size);
	c->in_msgs++;
	c->in_bytes += p->size;
	c->last_wall_ns = w->wall_ns;
	w->stats.in_msgs++;
	w->stats.in_bytes += p->size;
	w->stats.linked[c->kind->source].in_msgs++;
	w->stats.linked[c->kind->source].in_bytes += p->size;
}

bool
link_read_msg(struct server_link *l, const struct parser_pub *p, unsigned words, struct link_msg *m)
{
	struct str rest = p->subject, ticket = STR_NONE;
	struct conn *c = l->conn;

	m->msg = (struct msg){ .source = c->kind->source, .body = p->body, .hdr = p->hdr,
		.blob = c->worker->feeding, .origin = &m->origin };
	m->origin = (struct msg_origin){ .link = l };
	m->origin.cluster = (words & LINK_ORIGIN) != 0 ? parser_word(&rest) : leaf_cluster(l);
	m->account_name = (words & LINK_ACCOUNT) != 0 ? parser_word(&rest) : STR_NONE;
	if (!read_subjects(&m->msg, &rest, &ticket) || (ticket.n != 0 && !(is_leaf(l) && link_knows_trails(l)))) {
		conn_close(c, REASON_PROTOCOL);
		return (false);
	}
	m->received_as = m->msg.subject;
	m->groups = STR_NONE;
	m->ticket = ticket.n != 0 ? decode_mark(ticket, &links_worker_state(c->worker)->arrived_ticket) : STR_NONE;
	m->returns = false;
	count_received(c, p);
	return (rest.n == 0 || link_read_queues(l, rest, m));
}

/*
 * On a link, a JetStream delivery has the reply "<ack subject>@<stream subject>".  Splits that, so
 * that the subscriber sees the stream subject while the message is routed by m->to.
 */
static void
restore_stream_subject(struct msg *m)
{
	size_t dots = 0;

	for (size_t i = 0; i + 1 < m->reply.n; i++) {
		dots += m->reply.p[i] == '.';
		if (m->reply.p[i] == '@' && dots >= ACK_DOTS) {
			struct str shown = { m->reply.p + i + 1, m->reply.n - i - 1 };

			m->to = m->subject;
			if (shown_is_valid(shown))
				m->subject = shown;
			m->reply.n = i;
		}
	}
}

/*
 * Moves the gateway prefix of the reply subject into reply_path, and chooses the link for the
 * reply.  A request from a leaf connection is answered over that connection, unless it is a job
 * that was rerouted (origin.trail) and so may have come from the opposite direction.
 */
static void
take_reply_prefix(const struct server_link *l, struct link_msg *arrived)
{
	const struct shared *sh = l->conn->worker->shared;
	struct reply_path *path = &arrived->reply_path;
	struct msg *m = &arrived->msg;
	bool by_leaf = m->source == MSG_FROM_LEAF && arrived->origin.trail.n == 0;

	*path = (struct reply_path){ .outlet = OUTLET_NONE };
	memcpy(path->prefix, m->reply.p, REPLY_PREFIX_BYTES);
	if (by_leaf && l->outlet != NULL &&
	    link_filter_passes(l->filter, l->conn->worker->permits, m->reply, STR_NONE))
		path->outlet = l->id;
	else if (!by_leaf && sh->gateways != NULL)
		path->outlet = sh->links->gateway_hooks->outlet(l->conn->worker, path->prefix);
	m->reply = reply_without_prefix(m->reply);
	m->reply_path = path;
}

/*
 * Delivers a job that can be returned to its sender (deliver/way_back.h).  If a listed group has
 * lost its last member here, looks for one elsewhere, and finally returns the job.
 */
static bool
deliver_or_return(struct worker *w, struct account *a, struct link_msg *arrived)
{
	struct msg_origin *from = &arrived->origin;
	bool taken;

	if ((from->offered = (bool *)buf_room(&links_worker_state(w)->offered, from->nqueues * sizeof(bool))) != NULL)
		memset(from->offered, 0, from->nqueues * sizeof(bool));
	taken = deliver(w, a, &arrived->msg, NULL) == DELIVER_TAKEN;
	return ((from->offered != NULL && queue_search_unoffered(w, a, &arrived->msg)) || taken);
}

static bool
deliver_arrived(struct worker *w, struct account *a, struct link_msg *arrived)
{
	const struct shared *sh = w->shared;

	if (arrived->origin.trail.n != 0)
		return (queue_search_arrived(w, a, &arrived->msg));
	if (sh->gateways != NULL && reply_has_prefix(msg_to(&arrived->msg)))
		return (sh->links->gateway_hooks->deliver(w, a, &arrived->msg));
	if (arrived->origin.way_back.n != 0 && arrived->origin.nqueues != 0)
		return (deliver_or_return(w, a, arrived));
	return (deliver(w, a, &arrived->msg, NULL) == DELIVER_TAKEN);
}

static bool
deliver_traced(struct conn *c, struct account *a, struct link_msg *arrived)
{
	struct str received_as = arrived->received_as;
	struct msg *m = &arrived->msg;
	bool taken;

	if (msg_trace_begin(c, a, (struct str){ m->body.p, m->hdr }, received_as, (uint32_t)m->body.n,
		arrived->returns, &m->trace) == MSG_TRACE_DROP)
		return (true);
	if (c->kind->source == MSG_FROM_LEAF && !str_eq(received_as, msg_to(m)))
		msg_trace_mapped(m->trace, msg_to(m));
	taken = deliver_arrived(c->worker, a, arrived);
	msg_trace_done(c->worker, m->trace);
	msg_trace_send(c->worker);
	return (taken);
}

bool
link_deliver(struct server_link *l, struct account *a, struct link_msg *arrived)
{
	struct worker *w = l->conn->worker;
	struct msg *m = &arrived->msg;
	char *line = worker_scratch(w, MSG_LINE_MAX(m->reply.n));

	if (a == NULL)
		discard(w, DISCARD_UNKNOWN_ACCOUNT, NULL, m->subject);
	if (line == NULL)
		delivery_lost(w, NULL);
	if (line == NULL || a == NULL)
		return (false);
	if (reply_has_prefix(m->reply))
		take_reply_prefix(l, arrived);
	if (str_starts(m->reply, STR("$JS.ACK.")))
		restore_stream_subject(m);
	m->line = (struct str){ line, msg_line_write(line, m->reply, m->hdr, m->body.n) };
	tally_link(l->conn, a, false, m->body.n);
	if (m->hdr != 0 && trace_request_likely((struct str){ m->body.p, m->hdr }))
		return (deliver_traced(l->conn, a, arrived));
	return (deliver_arrived(w, a, arrived));
}

static char *
put_reply(char *p, const struct msg *m, struct str prefix)
{
	if (m->reply.n == 0)
		return (p);
	if (m->reply_path != NULL)
		prefix = (struct str){ m->reply_path->prefix, REPLY_PREFIX_BYTES };
	p = prefix.n == 0 ? put_word(p, m->reply)
			  : mempcpy(put_word(p, prefix), m->reply.p, m->reply.n);
	if (m->to.n == 0 || !str_starts(m->reply, STR("$JS.ACK.")))
		return (p);
	*p++ = '@';
	return (mempcpy(p, m->subject.p, m->subject.n));
}

int
link_put_reply(struct buf *to, const struct msg *m)
{
	char *blank;

	to->len = 0;
	if ((blank = (char *)buf_room(to, 1 + REPLY_PREFIX_BYTES + m->reply.n + 1 + m->subject.n)) == NULL)
		return (-1);
	to->len = (size_t)(put_reply(blank, m, STR_NONE) - blank);
	if (to->len != 0)
		buf_drop_front(to, 1);
	return (0);
}

/*
 * Returns a copy of a job's encoded return path, `way_back`, with the message's headers added.
 * This is for a link that strips headers: the sender's token for returning the job is invalid
 * without them.  Empty: the path has no token, or there is no memory.
 */
static struct str
with_headers(struct worker *w, struct str way_back, struct str headers)
{
	struct buf *room = &links_worker_state(w)->sent_way_back;
	struct way_back way;

	if (!way_back_read(way_back, &way) || way.ticket.n == 0)
		return (STR_NONE);
	way.headers = headers;
	return (way_back_write(&way, room) == 0 ? buf_str(room) : STR_NONE);
}

/*
 * The data to send along so that the job can be returned if no member takes it: a token on a leaf
 * connection, otherwise the record of where the job entered (origin.way_back).  `dropped` are
 * headers that the link strips.  May be empty.
 */
static struct str
job_return_data(const struct server_link *l, const struct delivery *d, const struct link_form *f, struct str dropped)
{
	const struct msg_origin *from = d->msg->origin;
	size_t most = l->conn->parser.line_max / 2;
	struct str whole;

	if (d->queues.n == 0 || from == NULL || is_leaf(l) || !link_knows_trails(l))
		return (f->ticket);
	whole = dropped.n != 0 ? with_headers(d->w, from->way_back, dropped) : STR_NONE;
	if (whole.n != 0 && whole.n <= most)
		return (whole);
	return (from->way_back.n <= most ? from->way_back : STR_NONE);
}

static char *
put_base64(char *p, struct str bytes)
{
	base64_encode_url((const uint8_t *)bytes.p, bytes.n, p);
	return (p + BASE64_URL_TEXT(bytes.n) - 1);
}

static char *
put_line(char *p, const struct delivery *d, const struct link_form *f, struct str means, size_t hdr, size_t size)
{
	const char *verb = hdr != 0 ? "HMSG" : f->verb;
	bool marked = d->msg->to.n != 0 && d->msg->origin != NULL && d->msg->origin->stream_subject_denied;

	p = mempcpy(p, f->origin.n != 0 ? "LMSG" : verb, 4);
	p = put_word(put_word(put_word(p, f->origin), f->account), msg_to(d->msg));
	if (d->queues.n != 0 || marked || f->large)
		p = put_word(p, d->msg->reply.n != 0 ? STR("+") : STR("|"));
	if (means.n != 0 && f->is_ticket_short)
		p = put_base64(p, means);
	p = put_word(put_reply(p, d->msg, f->reply_prefix), d->queues);
	if (means.n != 0 && !f->is_ticket_short)
		p = put_base64(put_word(p, f->ticket.n != 0 ? STR(WAY_TICKET_MARK) : STR(WAY_BACK_MARK)), means);
	if (marked)
		p = put_word(p, STR(DENIED_MARK));
	if (f->large)
		p = put_word(p, STR(LINK_LARGE_MARK));
	if (f->origin.n != 0 && hdr == 0)
		p = put_word(p, STR("0"));
	return (p + msg_line_write(p, STR_NONE, hdr, size));
}

static ssize_t
write_msg(struct server_link *l, struct delivery *d, const struct link_form *f)
{
	const struct msg *m = d->msg;
	struct conn *c = l->conn;
	size_t skipped = (c->flags & CONN_HEADERS) != 0 ? 0 : m->hdr, size = m->body.n - skipped;
	struct str means = job_return_data(l, d, f, (struct str){ m->body.p, skipped });
	size_t line_max = sizeof("HMSG    + @  " DENIED_MARK LINK_LARGE_MARK) + f->origin.n +
	    f->account.n + m->subject.n + m->to.n + REPLY_PREFIX_BYTES + m->reply.n + MSG_LINE_MAX(d->queues.n) +
	    (means.n == 0 ? 0 : sizeof(WAY_TICKET_MARK) + BASE64_URL_TEXT(means.n));
	bool shared = size >= MSG_SHARE_MIN && delivery_share(d);
	char *start, *p;

	if (line_max > (f->line_max != 0 ? f->line_max : c->parser.line_max)) { /* the other server would close the link */
		discard(d->w, DISCARD_UNFIT_FOR_LINK, d->account, m->subject);
		return (-1);
	}
	/*
	 * The link strips headers.  Without Nats-Request-Info, an API request would pass for one of
	 * the system account itself.
	 */
	if (skipped != 0 && d->account->id == ACCOUNT_SYSTEM &&
	    str_starts(msg_to(m), STR("$JS.API."))) {
		discard(d->w, DISCARD_UNFIT_FOR_LINK, d->account, m->subject);
		return (-1);
	}
	interest_update(d->w); /* runs queued work, which may close this connection */
	if (c->state == CONN_CLOSING || (start = (char *)conn_room(c, line_max + (shared ? 0 : size + 2))) == NULL)
		return (-1);
	p = put_line(start, d, f, means, m->hdr - skipped, size);
	if (log_traces())
		conn_log(c, LOG_LVL_TRACE, "->> [%.*s]", (int)(p - start) - 2, start);
	if (!shared)
		p = mempcpy(mempcpy(p, m->body.p + skipped, size), "\r\n", 2);
	conn_wrote(c, (size_t)(p - start));
	if (shared)
		conn_refer(c, d->blob, d->blob_at + skipped, size + 2);
	d->w->stats.linked[c->kind->source].out_msgs++;
	d->w->stats.linked[c->kind->source].out_bytes += size;
	tally_link(c, d->account, true, size);
	return ((ssize_t)size);
}

static const char *
trace_remark(const struct server_link *l, bool only)
{
	if (l->traces)
		return (NULL);
	if (only)
		return ("Not delivered because remote does not support message tracing");
	return ("Message delivered but remote does not support message tracing so no trace event "
		"generated from there");
}

static ssize_t
write_traced(struct server_link *l, const struct delivery *d, const struct link_form *f)
{
	struct msg m = *d->msg;
	struct delivery copy = { .w = d->w, .account = d->account, .msg = &m, .queues = d->queues };
	struct str sent = { m.body.p, m.hdr }, payload = { m.body.p + m.hdr, m.body.n - m.hdr };
	struct buf headers = BUF_INIT(INT32_MAX);
	bool only = msg_trace_only(m.trace);
	char text[MSG_TRACE_HOP_MAX];
	struct str hop = msg_trace_hop(m.trace, d->hop, l->conn, d->account, trace_remark(l, only), text);
	ssize_t size = -1;

	if ((l->traces || !only) && header_set(&headers, sent, STR(TRACE_HOP), hop) == 0 &&
	    msg_compose(&m, d->w->mem.blobs, m.reply, buf_str(&headers), payload) == 0) {
		size = write_msg(l, &copy, f);
		if (copy.blob != NULL)
			blob_drop(d->w->mem.blobs, copy.blob);
		blob_drop(d->w->mem.blobs, m.blob);
	}
	buf_free(&headers);
	return (size);
}

ssize_t
link_write_msg(struct server_link *l, struct delivery *d, const struct link_form *f)
{
	return (d->msg->trace == NULL ? write_msg(l, d, f) : write_traced(l, d, f));
}
