#include "config.h"

#include "natsd-front/request/request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/options/access.h"
#include "common/message/account_table.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/request/subscribers.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/request/answer.h"
#include "natsd-front/request/service.h"
#include "natsd-front/account/settings.h"
#include "natsd-front/request/callout.h"
#include "natsd-front/request/claims.h"
#include "natsd-front/request/server_reports.h"

#define SUBJECT_MAX 256 /* of the table, with an id in it */
#define BODY_MAX 65536u	/* bytes, with headers: HELPER_PAGES_MAX of them may wait */

/* ---- interest ---- */

int
requests_open_account(struct shared *sh, struct account *a, const struct options *o, struct err *e)
{
	enum service_where where = a == sh->accounts.system ? SERVICE_SYSTEM : SERVICE_OTHERS;
	char subject[SUBJECT_MAX];
	const struct service *s;
	size_t head;
	unsigned i;

	for (i = 0; (s = service_at(i)) != NULL; i++) {
		if (s->where != where || o->access->system_account == ACCESS_NO_ACCOUNT)
			continue;
		head = strcspn(s->subject, "@");
		snprintf(subject, sizeof(subject), "%.*s%s%s", (int)head, s->subject,
		    s->subject[head] == '@' ? o->server_id : "",
		    s->subject + head + (s->subject[head] == '@'));
		if (interest_sub(sh->interest, sh, INTEREST_OWN, 0, 0, a, i, str_of(subject),
			STR_NONE) != 0)
			return (err_set(e, "no memory for the services of account %s", a->name));
	}
	return (0);
}

int
requests_open(struct shared *sh, const struct settings *s, struct err *e)
{
	const struct access *a = s->o.access;
	size_t i;

	for (i = 0; i < a->naccounts; i++)
		if (requests_open_account(sh, s->accounts[i].account, &s->o, e) != 0)
			return (-1);
	return (0);
}

/* ---- a request on its way ---- */

static void
request_free(struct request *rq)
{
	rq->shared->requests_ended++;
	buf_free(&rq->answer);
	free(rq);
}

static void
on_work(struct helper_job *job)
{
	answer_make((struct request *)job);
}

static void
on_drop(struct helper_job *job)
{
	request_free((struct request *)job);
}

static void
on_done(struct helper_job *job, struct worker *w)
{
	struct request *rq = (struct request *)job;

	if (rq->answer.len != 0 && !(w->shared->other_servers != 0 && subscribers_ask_others(w, rq)))
		own_msg_publish(w, rq->account, rq->reply, &rq->answer, rq->answer_hdr);
	if (rq->service->where == SERVICE_OTHERS && rq->service->page != NULL)
		server_reports_relay(w, rq->account, strrchr(rq->service->subject, '.') + 1, rq->reply,
		    rq->body);
	request_free(rq);
}

static struct str
keep(char **at, struct str s)
{
	struct str kept = { *at, s.n };

	if (s.n != 0)
		memcpy(*at, s.p, s.n);
	*at += s.n;
	return (kept);
}

/* m: what was asked; NULL: nobody asks. */
static struct request *
request_new(struct worker *w, unsigned service, struct account *a, const struct msg *m,
    struct str reply)
{
	static const struct msg none = { .body = { "", 0 } };
	struct request *rq;
	char *at;

	if (m == NULL)
		m = &none;
	if ((rq = malloc(sizeof(*rq) + m->subject.n + reply.n + m->body.n)) == NULL)
		return (NULL);
	w->shared->requests_begun++;
	*rq = (struct request){ .service = service_at(service), .shared = w->shared, .press = w->shared->press,
		.account = a, .answer = BUF_INIT(REQUEST_ANSWER_MAX) };
	rq->job = (struct helper_job){ .class = HELPER_PAGES, .worker = (uint16_t)w->index,
		.work = on_work, .done = on_done, .drop = on_drop };
	if (rq->service->sums)
		rq->job.worker = ROUTE_WORKER;
	at = rq->text;
	rq->subject = keep(&at, m->subject);
	rq->reply = keep(&at, reply);
	rq->headers = keep(&at, (struct str){ m->body.p, m->hdr });
	rq->body = keep(&at, (struct str){ m->body.p + m->hdr, m->body.n - m->hdr });
	return (rq);
}

/* Where the figures go that nobody in particular asked for. */
static struct str
announced(const struct worker *w, char subject[SUBJECT_MAX])
{
	snprintf(subject, SUBJECT_MAX, "$SYS.SERVER.%s.STATSZ", w->settings->o.server_id);
	return (str_of(subject));
}

void
request_announce(struct worker *w)
{
	char subject[SUBJECT_MAX];
	struct str to = announced(w, subject);
	struct request *rq;

	if (w->lame || !own_msg_wanted(w, w->shared->accounts.system, to))
		return;
	rq = request_new(w, SERVICE_STATSZ, w->shared->accounts.system, NULL, to);
	if (rq != NULL && !helpers_submit(w->shared->helpers, &rq->job))
		request_free(rq);
}

bool
request_take(struct delivery *d, struct sub *sub)
{
	struct worker *w = d->w;
	const struct msg *m = d->msg;
	const struct conn *asker = d->publisher;
	const struct service *s = service_at((unsigned)sub->role_sid);
	char subject[SUBJECT_MAX];
	bool remote = m->origin != NULL;
	struct str reply = m->reply;
	struct request *rq;

	if (d->streamed || (remote && s != NULL && (s->write != NULL || s->sums)))
		return (false);
	if (s == NULL && sub->role_sid < REQUEST_SID_CALLOUT)
		return (server_reports_take(d, sub));
	if (s == NULL)
		return (sub->role_sid == REQUEST_SID_CALLOUT ? callout_take(d, sub) : claims_take(d, sub));
	/* Of the server's own requests only natsd-js's survey for placement is answered. */
	if (msg_trace_only(m->trace) || (asker == NULL && !remote && !(s->announces && reply.n > 0)))
		return (true);
	if (reply.n == 0 && s->announces)
		reply = announced(w, subject);
	if (reply.n == 0)
		return (true); /* nobody would hear of it, and nothing is done */
	if (m->body.n > BODY_MAX)
		return (false);
	rq = request_new(w, (unsigned)sub->role_sid, sub->account, m, reply);
	if (rq != NULL && (s->write == NULL || s->write(&rq->answer, asker) == 0) &&
	    helpers_submit(w->shared->helpers, &rq->job))
		return (true);
	if (rq != NULL)
		request_free(rq);
	if (asker != NULL)
		conn_log(asker, LOG_LVL_WARN, "no memory for its request, or too many wait");
	return (false);
}
