#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/base64.h"
#include "common/text/header.h"
#include "natsd-front/account/request_info.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/event/event.h"
#include "natsd-front/monitor/page/page.h"
#include "natsd-front/monitor/press.h"
#include "natsd-front/request/server_reports.h"
#include "natsd-front/request/fill.h"
#include "natsd-front/request/service.h"
#include "natsd-front/request/subscribers.h"

#define REPLY_TIMEOUT_US 500000
#define COUNTS_MAX 1024u
#define QUEUE_MAX 4096u

/* ---- counting subscribers on this server ---- */

struct counting { /* the subject and optional queue of a request, and the matches so far */
	struct str subject, queue;
	uint64_t n;
};

static void
count_sub(struct trie_sub *node, void *arg)
{
	const struct sub *s = (const struct sub *)node;
	struct counting *c = arg;

	if ((s->kind != SUB_CONN && s->source != INTEREST_LEAF) ||
	    (c->queue.n != 0 && !str_eq(c->queue, sub_queue(s))))
		return;
	if (subject_has_wildcard(c->subject))
		c->n += subject_subset(sub_subject(s), c->subject);
	else if (subject_matches(c->subject, sub_subject(s)))
		c->n += sub_weight(s);
}

static struct counting
question_of(const struct request *rq)
{
	struct str rest = str_trim(rq->body), subject = str_cut(&rest, ' ');

	return ((struct counting){ .subject = subject, .queue = str_cut(&rest, ' ') });
}

static struct account *
account_named(const struct request *rq, struct str name)
{
	return (name.n != 0 ? accounts_find(&press_source(rq->press)->shared->accounts, name) : NULL);
}

/* The account that the request is about: the requester's, if it came through an import.  NULL: that
 * account is unknown. */
static struct account *
account_of(const struct request *rq)
{
	if (header_get(rq->headers, STR("Nats-Request-Info")).n == 0)
		return (rq->account);
	return (request_info_account(&press_source(rq->press)->shared->accounts, rq->headers, true));
}

static int
count_into(struct page_call *call, const struct account *a, struct counting c)
{
	if (a != NULL && c.subject.n != 0)
		trie_visit(a->trie, count_sub, &c);
	call->count = c.n;
	call->silent = a == NULL;
	return (0);
}

int
fill_subscribers(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)o;
	return (count_into(call, account_of(rq), question_of(rq)));
}

int
fill_nsubs(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	const struct account *a = account_named(rq, str_of(o->acc.p));
	uint8_t queue[QUEUE_MAX];
	size_t n = o->name.n != 0 ? base64_decode_std(str_of(o->name.p), queue, sizeof(queue)) : 0;
	struct counting c = { .subject = str_of(o->test.p), .queue = { (const char *)queue, n } };

	return (count_into(call, a != NULL && a->conns != 0 && n != SIZE_MAX ? a : NULL, c));
}

/* ---- asking the other servers ---- */

struct count {
	struct event due;
	struct worker *w;
	uint64_t number, sum;
	uint32_t awaited; /* replies that are still missing */
	size_t reply_n;
	char reply[];
};

static void
on_due(evutil_socket_t fd, short what, void *arg)
{
	struct count *c = arg;
	struct buf body = BUF_INIT(EVENT_MAX);

	(void)fd;
	(void)what;
	id_table_remove(&server_reports_counts(c->w)->by_number, c->number);
	event_del(&c->due);
	c->w->hooks->enter(c->w);
	if (buf_addf(&body, "%llu\r\n", (unsigned long long)c->sum) == 0)
		own_msg_publish(c->w, c->w->shared->accounts.system,
		    (struct str){ c->reply, c->reply_n }, &body, 0);
	buf_free(&body);
	c->w->shared->requests_ended++;
	free(c);
}

static void
add_to(struct count *c, struct str digits)
{
	uint64_t n;

	if (num_parse_u64(str_trim(digits), 0, UINT32_MAX, &n) == 0)
		c->sum += n;
}

static void
ask(const struct count *c, const struct account *a, struct counting question)
{
	char inbox[OWN_MSG_REPLY_MAX], queue[BASE64_STD_TEXT(QUEUE_MAX)];
	struct buf body = BUF_INIT(EVENT_MAX);
	struct json_out j;

	snprintf(inbox, sizeof(inbox), SUBSCRIBERS_INBOX "%llu", c->w->settings->o.server_id,
	    (unsigned long long)c->number);
	json_begin(&j, &body, 0);
	json_object_begin(&j);
	json_kstr(&j, "acc", str_of(a->name));
	json_kstr(&j, "subject", question.subject);
	json_kstr_oe(&j, "queue", (struct str){ queue, base64_encode_std(queue, question.queue) });
	if (event_end(&j) == 0)
		(void)own_msg_request(c->w, c->w->shared->accounts.system,
		    STR("$SYS.REQ.ACCOUNT.NSUBS"), str_of(inbox), &body, 0);
	buf_free(&body);
}

bool
subscribers_ask_others(struct worker *w, const struct request *rq)
{
	const struct account *a = account_of(rq);
	uint32_t awaited = a != NULL ? server_reports_servers_using(w, a) : 0;
	struct subscriber_counts *all = server_reports_counts(w);
	struct count *c;

	if (awaited == 0 || all->by_number.count >= COUNTS_MAX ||
	    question_of(rq).queue.n > QUEUE_MAX || (c = malloc(sizeof(*c) + rq->reply.n)) == NULL)
		return (false);
	*c = (struct count){ .w = w, .number = ++all->last_number, .awaited = awaited,
		.reply_n = rq->reply.n };
	memcpy(c->reply, rq->reply.p, rq->reply.n);
	add_to(c, buf_str(&rq->answer));
	evtimer_assign(&c->due, w->base, on_due, c);
	if (id_table_put(&all->by_number, c->number, c) != 0 ||
	    event_add(&c->due, &(struct timeval){ .tv_usec = REPLY_TIMEOUT_US }) != 0)
		event_active(&c->due, EV_TIMEOUT, 0);
	w->shared->requests_begun++;
	ask(c, a, question_of(rq));
	return (true);
}

void
subscribers_take_reply(struct subscriber_counts *all, struct str subject, struct str payload)
{
	uint64_t number;
	struct count *c;

	for (unsigned i = 0; i < 3; i++)
		(void)str_cut(&subject, '.');
	if (num_parse_u64(subject, 1, UINT64_MAX, &number) != 0 ||
	    (c = id_table_get(&all->by_number, number)) == NULL)
		return;
	add_to(c, payload);
	if (--c->awaited == 0)
		event_active(&c->due, EV_TIMEOUT, 0);
}

void
subscribers_free(struct subscriber_counts *all)
{
	struct count *c;

	for (size_t at = 0; (c = id_table_next(&all->by_number, &at)) != NULL; free(c))
		event_del(&c->due);
	id_table_free(&all->by_number);
}
