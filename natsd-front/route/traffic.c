/* Subscriptions and messages on a registered route. */
#include "config.h"

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/route/route.h"

#define ACK_DOTS 8 /* at least, in a JetStream acknowledgement subject */

/* ---- RS+ and RS- ---- */

/* The sid of a remote subscription is "account subject[ queue]". */
static bool
subscribe(struct route *r, struct sub *s, struct account *a, uint64_t weight)
{
	if (s == NULL)
		return (false);
	s->account = a;
	s->handle = r->outlet->handle;
	atomic_init(&s->weight, weight);
	if (sub_map_add(&r->conn->subs, s) == 0) {
		if (trie_insert(a->trie, &s->node, sub_subject(s), sub_queue(s)) == 0)
			return (true);
		sub_map_remove(&r->conn->subs, s);
	}
	sub_free(s);
	return (false);
}

static void
retire(struct route *r, struct sub *s)
{
	trie_remove(s->account->trie, &s->node);
	sub_retire(r->cluster->w->shared->qsbr, s);
}

void
route_drop_interest(struct route *r)
{
	struct sub_map *subs = &r->conn->subs;

	for (uint32_t i = 0; i < subs->size; i++)
		if (subs->at[i] != NULL)
			retire(r, subs->at[i]);
	sub_map_free(subs);
}

void
route_on_interest(struct route *r, bool added, struct str line)
{
	struct str account = parser_word(&line), subject = parser_word(&line);
	struct str queue = parser_word(&line), digits = parser_word(&line);
	struct str last = queue.n != 0 ? queue : subject;
	struct str key = { account.p, (size_t)(last.p + last.n - account.p) };
	struct account *a = cluster_account(r->cluster, account);
	struct conn *c = r->conn;
	struct sub *s = sub_map_find(&c->subs, key);
	int32_t size = num_parse_size(digits);
	uint64_t weight = size > 0 ? (uint64_t)size : 1;

	if (subject.n == 0 || line.n != 0 || (digits.n != 0) != (added && queue.n != 0)) {
		conn_close(c, REASON_PROTOCOL);
	} else if (s != NULL && added) {
		atomic_store_explicit(&s->weight, weight, memory_order_relaxed);
	} else if (s != NULL) {
		sub_map_remove(&c->subs, s);
		retire(r, s);
	} else if (added && !subject_valid_sub(subject)) {
		conn_err(c, "Invalid Subscription");
	} else if (added && a != NULL &&
	    !subscribe(r, sub_new(SUB_ROUTE, key, subject, queue), a, weight)) {
		conn_no_memory(c, REASON_READ_ERROR, "a subscription");
	}
}

/* ---- RMSG and HMSG ---- */

/* A JetStream delivery carries the subject that its receiver sees behind the reply and an '@'. */
static void
restore_stream_subject(struct msg *m)
{
	size_t dots = 0;

	for (size_t i = 0; i + 1 < m->reply.n; i++) {
		dots += m->reply.p[i] == '.';
		if (m->reply.p[i] == '@' && dots >= ACK_DOTS) {
			m->to = m->subject;
			m->subject = (struct str){ m->reply.p + i + 1, m->reply.n - i - 1 };
			m->reply.n = i;
		}
	}
}

/* "subject", "subject reply", "subject + reply queue..." or "subject | queue...".  What is left of
 * the words are the queue groups. */
static bool
read_subjects(struct msg *m, struct str *words)
{
	m->subject = parser_word(words);
	m->reply = parser_word(words);
	if (words->n == 0)
		return (m->subject.n != 0);
	if (str_eq(m->reply, STR("+")))
		m->reply = parser_word(words);
	else if (str_eq(m->reply, STR("|")))
		m->reply.n = 0;
	else
		return (false);
	return (true);
}

void
route_on_msg(struct route *r, const struct parser_pub *p)
{
	struct conn *c = r->conn;
	struct worker *w = c->worker;
	struct str words = p->subject;
	struct account *a = cluster_account(r->cluster, parser_word(&words));
	struct msg m = { .source = MSG_FROM_ROUTE, .body = p->body, .hdr = p->hdr,
		.blob = w->feeding };
	char *line = worker_scratch(w, MSG_LINE_MAX(words.n));

	if (!read_subjects(&m, &words)) {
		conn_close(c, REASON_PROTOCOL);
		return;
	}
	c->in_msgs++;
	c->in_bytes += p->size;
	c->last_wall_ns = w->wall_ns;
	w->stats.in_msgs++;
	w->stats.in_bytes += p->size;
	w->stats.routed.in_msgs++;
	w->stats.routed.in_bytes += p->size;
	if (line == NULL)
		delivery_lost(w, NULL);
	if (line == NULL || a == NULL)
		return;
	if (str_starts(m.reply, STR("$JS.ACK.")))
		restore_stream_subject(&m);
	m.line = (struct str){ line, msg_line_write(line, m.reply, m.hdr, m.body.n) };
	deliver_from_route(w, a, &m, words);
}

static char *
put_word(char *p, struct str word)
{
	if (word.n == 0)
		return (p);
	*p++ = ' ';
	return (mempcpy(p, word.p, word.n));
}

static char *
put_line(char *p, const struct delivery *d, size_t hdr, size_t size)
{
	const struct msg *m = d->msg;

	p = mempcpy(p, hdr != 0 ? "HMSG" : "RMSG", 4);
	p = put_word(put_word(p, str_of(d->account->name)), msg_to(m));
	if (d->queues.n != 0)
		p = put_word(p, m->reply.n != 0 ? STR("+") : STR("|"));
	p = put_word(p, m->reply);
	if (m->to.n != 0 && m->reply.n != 0) {
		*p++ = '@';
		p = mempcpy(p, m->subject.p, m->subject.n);
	}
	return (p + msg_line_write(p, d->queues, hdr, size));
}

ssize_t
route_write_msg(struct delivery *d, struct sub *outlet)
{
	const struct msg *m = d->msg;
	struct conn *c = outlet->conn;
	struct cluster *cl = c->route->cluster;
	size_t skipped = (c->flags & CONN_HEADERS) != 0 ? 0 : m->hdr, size = m->body.n - skipped;
	size_t line_max = sizeof("HMSG   + @") + strlen(d->account->name) + m->subject.n + m->to.n +
	    m->reply.n + MSG_LINE_MAX(d->queues.n);
	bool shared = size >= MSG_SHARE_MIN && delivery_share(d);
	char *start, *p;

	if (line_max > c->parser.line_max) { /* the other server would close the route */
		conn_log_seldom(c, LOG_LVL_WARN, "Dropped a message whose subject is too long");
		return (-1);
	}
	if (atomic_load_explicit(&cl->announced.changed, memory_order_acquire))
		cluster_announce(cl, NULL);
	if ((start = (char *)conn_room(c, line_max + (shared ? 0 : size + 2))) == NULL)
		return (-1);
	p = put_line(start, d, m->hdr - skipped, size);
	if (!shared)
		p = mempcpy(mempcpy(p, m->body.p + skipped, size), "\r\n", 2);
	conn_wrote(c, (size_t)(p - start));
	if (shared)
		conn_refer(c, d->blob, d->blob_at + skipped, size + 2);
	d->w->stats.routed.out_msgs++;
	d->w->stats.routed.out_bytes += size;
	return ((ssize_t)size);
}
