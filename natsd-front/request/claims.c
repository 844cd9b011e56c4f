#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/cursor.h"
#include "common/jwt/jwt.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/request/claims.h"
#include "natsd-front/request/request.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/worker/worker.h"

#define INBOX "$SYS._INBOX.%s."
#define WAITING_MAX ((size_t)256 << 20) /* bytes of all messages that wait for the resolver */

enum { FULL = 1 << RESOLVER_FULL, DIRECTORY = FULL | 1 << RESOLVER_CACHE, ALL = ~0 };

static const struct row {
	const char *subject; /* its * is an account; without a leading $, it follows INBOX */
	enum errand_kind kind;
	int resolvers;
	const char *queue;
} rows[] = {
	{ "$SYS.REQ.ACCOUNT.*.CLAIMS.UPDATE", ERRAND_UPDATE, ALL, NULL },
	{ "$SYS.ACCOUNT.*.CLAIMS.UPDATE", ERRAND_UPDATE, ALL, NULL },
	{ "$SYS.REQ.CLAIMS.UPDATE", ERRAND_UPDATE, DIRECTORY, NULL },
	{ "$SYS.REQ.CLAIMS.LIST", ERRAND_LIST, DIRECTORY, NULL },
	{ "$SYS.REQ.CLAIMS.DELETE", ERRAND_DELETE, DIRECTORY, NULL },
	{ "$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP", ERRAND_LOOKUP, FULL, NULL },
	{ "$SYS.REQ.CLAIMS.PACK", ERRAND_PACK, FULL, "responder" },
	{ "PACK", ERRAND_MERGE, FULL, NULL },
	{ "LOOKUP.*", ERRAND_FOUND, DIRECTORY, NULL },
};

struct message {
	struct errand errand; /* first */
	struct shared *shared;
	size_t size;
	struct str reply;
	char text[];
};

int
claims_open(struct shared *sh, const struct options *o, struct err *e)
{
	char inbox[OWN_MSG_REPLY_MAX];

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct row *r = &rows[i];

		snprintf(inbox, sizeof(inbox), INBOX "%s", o->server_id, r->subject);
		if ((r->resolvers & 1 << o->resolver) != 0 &&
		    interest_sub(sh->interest, sh, INTEREST_OWN, 0, 0, sh->accounts.system,
			REQUEST_SID_CLAIMS + i, str_of(r->subject[0] == '$' ? r->subject : inbox),
			str_of(r->queue)) != 0)
			return (err_set(e, "no memory for the subjects of the resolver"));
	}
	return (0);
}

static void
on_drop(struct helper_job *job)
{
	struct message *m = (struct message *)job;

	m->shared->errand_bytes -= m->size;
	m->shared->requests_ended++;
	buf_free(&m->errand.replies);
	free(m);
}

/* Half of the requests go to another cluster, so that the directories of all clusters converge. */
static bool
publish(struct worker *w, struct str subject, struct str reply, struct str payload)
{
	struct buf body = BUF_INIT(REQUEST_ANSWER_MAX);
	struct account *a = w->shared->accounts.system;
	bool far = reply.n != 0 && worker_random(w, 2) == 0;
	bool taken = buf_add_str(&body, payload) == 0 && buf_add(&body, "\r\n", 2) == 0 &&
	    (far ? own_msg_request_far(w, a, subject, reply, &body)
		 : own_msg_request(w, a, subject, reply, &body, 0));

	buf_free(&body);
	return (taken);
}

static void
on_done(struct helper_job *job, struct worker *w)
{
	struct message *m = (struct message *)job;

	for (struct str rest = buf_str(&m->errand.replies); rest.n > 0 && m->reply.n > 0;) {
		struct str payload = str_cut(&rest, '\n');

		if (str_starts(payload, STR("{"))) /* a status rather than a JWT */
			sequencer_submit(w->shared->sequencer, w->shared->accounts.system, m->reply,
			    payload, ENCODING_NONE);
		else
			(void)publish(w, m->reply, STR_NONE, payload);
	}
	on_drop(job);
}

static struct message *
message_new(struct shared *sh, enum errand_kind kind, struct str account, struct str body,
    struct str reply)
{
	size_t n = account.n + body.n + reply.n;
	struct message *m;
	struct wr out;

	if (sh->errand_bytes > WAITING_MAX || (m = malloc(sizeof(*m) + n)) == NULL)
		return (NULL);
	*m = (struct message){ .shared = sh, .size = sizeof(*m) + n,
		.reply = { m->text + account.n + body.n, reply.n } };
	m->errand = (struct errand){ .job = { .done = on_done, .drop = on_drop }, .kind = kind,
		.account = { m->text, account.n }, .body = { m->text + account.n, body.n },
		.replies = BUF_INIT(REQUEST_ANSWER_MAX) };
	out = wr_of(m->text, n);
	wr_bytes(&out, account.p, account.n);
	wr_bytes(&out, body.p, body.n);
	wr_bytes(&out, reply.p, reply.n);
	sh->errand_bytes += m->size;
	sh->requests_begun++;
	return (m);
}

/* The token of the subject that the filter's wildcard stands for. */
static struct str
wildcard_token(struct str subject, struct str filter)
{
	while (filter.n > 0) {
		struct str token = str_cut(&subject, '.');

		if (str_eq(str_cut(&filter, '.'), STR("*")))
			return (token);
	}
	return (STR_NONE);
}

bool
claims_take(struct delivery *d, struct sub *sub)
{
	enum errand_kind kind = rows[sub->role_sid - REQUEST_SID_CLAIMS].kind;
	const struct msg *msg = d->msg;
	struct str body = { msg->body.p + msg->hdr, msg->body.n - msg->hdr };
	struct message *m;

	if (msg->source == MSG_FROM_SYSTEM)
		return (false); /* our own request */
	if (msg_trace_only(msg->trace) || (kind == ERRAND_FOUND && body.n == 0))
		return (true);
	m = message_new(d->w->shared, kind, wildcard_token(msg_to(msg), sub_subject(sub)), body,
	    msg->reply);
	if (m == NULL)
		return (false);
	if (worker_send_errand(d->w, &m->errand))
		return (true);
	on_drop(&m->errand.job);
	return (false);
}

static void
on_ask(struct helper_job *job, struct worker *w)
{
	char subject[OWN_MSG_REPLY_MAX] = "$SYS.REQ.CLAIMS.PACK", reply[OWN_MSG_REPLY_MAX];
	struct errand *e = (struct errand *)job;
	bool lookup = e->kind == ERRAND_LOOKUP;

	if (lookup)
		snprintf(subject, sizeof(subject), "$SYS.REQ.ACCOUNT." STR_FMT ".CLAIMS.LOOKUP",
		    STR_ARG(e->account));
	snprintf(reply, sizeof(reply), INBOX "%s" STR_FMT, w->settings->o.server_id,
	    lookup ? "LOOKUP." : "PACK", STR_ARG(e->account));
	e->kind = ERRAND_FOUND;
	job->done = on_done;
	if (publish(w, str_of(subject), str_of(reply), e->body) || !lookup || !worker_send_errand(w, e))
		on_drop(job);
}

int
claims_ask(struct shared *sh, enum errand_kind kind, struct str account, struct str body)
{
	struct message *m = message_new(sh, kind, account, body, STR_NONE);

	if (m == NULL)
		return (-1);
	m->errand.job.done = on_ask;
	helpers_return(sh->helpers, &m->errand.job);
	return (0);
}
