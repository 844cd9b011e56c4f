#include "config.h"

#include <stdio.h>

#include "natsd-js/backup/transfer.h"

#define TRANSFERS_MAX 128u /* of one account */

int
transfer_may_begin(struct api_call *c)
{
	const struct transfer *t;
	unsigned count = 0;

	LIST_FOREACH(t, &c->account->transfers, link)
		count++;
	return (count < TRANSFERS_MAX ? 0 : api_refuse(c, API_STREAM_TOO_MANY_REQUESTS));
}

void
transfer_begin(struct transfer *t, struct api_call *c, const char *kind, const char *wildcard,
    const struct endpoint_ops *ops)
{
	struct endpoint_owner owner = { .account = c->account, .ops = ops, .arg = t };
	char unique[NAME_LONG], subscription[2 * TRANSFER_SUBJECT_MAX];

	t->account = c->account;
	t->lane = c->rq->lane;
	t->name = must_copy(&t->memory, c->stream);
	t->client = must_copy(&t->memory, c->rq->msg.tail.client);
	t->start = c->js->wall;
	name_unique(unique);
	snprintf(t->subject, sizeof(t->subject), "$JS.SNAPSHOT.%s." STR_FMT ".%s", kind,
	    STR_ARG(t->name), unique);
	snprintf(subscription, sizeof(subscription), "%s%s", t->subject, wildcard);
	endpoint_open(&t->endpoints, &owner, str_of(subscription));
	LIST_INSERT_HEAD(&c->account->transfers, t, link);
}

void
transfer_end(struct transfer *t)
{
	LIST_REMOVE(t, link);
	js_signal(t->account->js, WAIT_PEER); /* An assignment may wait for the end of its restore. */
	timer_stop(&t->lane->timers, &t->timer);
	endpoints_close(&t->endpoints);
	arena_free(&t->memory);
}

void
transfer_resume(struct transfer *t, enum result r)
{
	timer_resume(&t->lane->timers, &t->timer, r, t->account->js->now);
}

void
transfer_wake(struct transfer *t, int64_t ns)
{
	timer_set(&t->lane->timers, &t->timer, later(t->account->js->now, ns > 0 ? ns : 1));
}

void
transfers_cancel(struct js_account *a)
{
	struct transfer *t;

	while ((t = LIST_FIRST(&a->transfers)) != NULL)
		t->cancel(t);
}

void
transfer_advisory_begin(struct advisory *a, const struct transfer *t, const char *type, bool ended)
{
	advisory_begin(a, t->account->js, type);
	json_kstr(&a->j, "stream", t->name);
	if (ended) {
		json_ktime(&a->j, "start", (struct wall){ t->start }, false);
		json_ktime(&a->j, "end", wall_now(), false);
	}
}

void
transfer_advisory_send(struct advisory *a, const struct transfer *t, const char *what,
    const char *error)
{
	char subject[TRANSFER_SUBJECT_MAX];

	json_key(&a->j, "client");
	json_raw(&a->j, t->client.n > 0 ? t->client : STR("{}"));
	advisory_domain(a);
	if (error != NULL)
		json_kstr(&a->j, "error", str_of(error));
	snprintf(subject, sizeof(subject), "$JS.EVENT.ADVISORY.STREAM.%s." STR_FMT, what,
	    STR_ARG(t->name));
	advisory_publish(a, t->lane, t->account, subject);
}
