#include "config.h"

#include "natsd-front/request/fill.h"

#include <stdlib.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-front/monitor/page/page.h"
#include "natsd-front/request/request.h"
#include "natsd-front/request/service.h"
#include "natsd-front/worker/shared.h"
#include "natsd-front/account/sub.h"

#define ACCOUNT_TOKEN 3 /* of $SYS.REQ.ACCOUNT.<name>.CONNZ */

/* Copies.  Without memory the page is refused: an option that is left out would show more than was asked
 * for.  What was not said, or is empty, stays NULL. */
static int
take(struct page_call *call, char **to, struct str from)
{
	free(*to);
	*to = from.p == NULL ? NULL : strndup(from.p, from.n);
	return (from.p == NULL || *to != NULL ? 0 : params_refuse(&call->params, "no memory"));
}

static int
take_text(struct page_call *call, char **to, const struct json_text *t)
{
	return (take(call, to, t->n == 0 ? STR_NONE : str_of(t->p)));
}

static struct str
account_named(const struct request *rq)
{
	struct subject_iter it = subject_iter(rq->subject);
	struct str token = STR_NONE;
	unsigned i;

	for (i = 0; i <= ACCOUNT_TOKEN; i++)
		(void)subject_next(&it, &token);
	return (token);
}

/* ---- pages of connections and subscriptions ---- */

/* acc: of whom alone; p NULL: of whom the options say. */
static int
connz_of(struct page_call *call, const struct request_options *o, struct str acc)
{
	struct page_connz *to = &call->connz;

	*to = (struct page_connz){ .auth = o->auth, .detail = o->subscriptions_detail,
		.subs = o->subscriptions || o->subscriptions_detail, .offset = o->offset,
		.limit = o->limit, .cid = o->cid };
	if (take_text(call, &to->user, &o->user) != 0 ||
	    take_text(call, &to->mqtt_client, &o->mqtt_client) != 0 ||
	    (acc.p == NULL ? take_text(call, &to->acc, &o->acc) : take(call, &to->acc, acc)) != 0)
		return (-1);
	if (o->filter_subject.n != 0 && strcmp(o->filter_subject.p, ">") != 0 &&
	    take_text(call, &to->filter, &o->filter_subject) != 0)
		return (-1);
	to->state = o->state < PAGE_OPEN || o->state > PAGE_ALL ? PAGE_NEITHER
								: (enum page_state)o->state;
	return (page_connz_check(call, o->sort.n == 0 ? NULL : o->sort.p));
}

int
fill_connz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)rq;
	return (connz_of(call, o, STR_NONE));
}

int
fill_account_connz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	return (connz_of(call, o, account_named(rq)));
}

int
fill_own_connz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	return (connz_of(call, o, str_of(rq->account->name)));
}

int
fill_subsz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	struct page_subsz *to = &call->subsz;

	(void)rq;
	*to = (struct page_subsz){ .subs = o->subscriptions, .offset = o->offset, .limit = o->limit };
	if (take_text(call, &to->acc, &o->account) != 0 || take_text(call, &to->test, &o->test) != 0)
		return (-1);
	return (page_subsz_check(call));
}

int
fill_account_subsz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	if (fill_subsz(call, rq, o) != 0)
		return (-1);
	call->subsz.subs = true;
	return (take(call, &call->subsz.acc, account_named(rq)));
}

int
fill_gatewayz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)rq;
	call->gatewayz = (struct page_gatewayz){ .accounts = o->all,
		.subs = o->subscriptions || o->subscriptions_detail, .detail = !o->subscriptions };
	if (take_text(call, &call->gatewayz.name, &o->name) != 0)
		return (-1);
	return (take_text(call, &call->acc, &o->account));
}

/* ---- accounts ---- */

int
fill_accountz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)rq;
	return (take_text(call, &call->acc, &o->account));
}

int
fill_raftz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	return (fill_accountz(call, rq, o) != 0 ? -1 : take_text(call, &call->group, &o->name));
}

int
fill_leafz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	call->connz.subs = o->subscriptions;
	return (fill_accountz(call, rq, o));
}

int
fill_account_leafz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	call->connz.subs = o->subscriptions;
	return (fill_account(call, rq, o));
}

int
fill_account(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)o;
	return (take(call, &call->acc, account_named(rq)));
}

static int
accounts_room(struct page_call *call, size_t n)
{
	call->accounts = calloc(n + 1, sizeof(char *));
	return (call->accounts != NULL ? 0 : params_refuse(&call->params, "no memory"));
}

static int
statz_of(struct page_call *call, struct str acc)
{
	if (accounts_room(call, 1) != 0)
		return (-1);
	call->naccounts = 1;
	return (take(call, &call->accounts[0], acc));
}

static int
statz_listed(struct page_call *call, const struct json_value *names)
{
	struct json_value name;
	size_t at = 0, n = 0;
	char *text;

	if (names->kind != JSON_ARRAY || !json_in_next(names, &at, &name))
		return (0); /* all */
	do
		n++;
	while (json_in_next(names, &at, &name));
	if (accounts_room(call, n) != 0)
		return (-1);
	for (at = 0; json_in_next(names, &at, &name);) {
		if (name.kind != JSON_STRING)
			continue;
		if ((text = malloc(JSON_IN_TEXT_MAX(name.text.n) + 1)) == NULL)
			return (params_refuse(&call->params, "no memory"));
		text[json_in_text(text, name.text)] = '\0';
		call->accounts[call->naccounts++] = text;
	}
	return (0);
}

int
fill_account_statz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	struct str acc = account_named(rq);

	call->unused = o->include_unused;
	return (str_eq(acc, STR("PING")) ? statz_listed(call, &o->accounts) : statz_of(call, acc));
}

int
fill_own_statz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	call->unused = o->include_unused;
	return (statz_of(call, str_of(rq->account->name)));
}

/* ---- the others ---- */

int
fill_routez(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)rq;
	call->connz.subs = o->subscriptions;
	call->connz.detail = o->subscriptions_detail;
	return (0);
}

int
fill_jsz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)rq;
	call->jsz = o->jsz;
	return (take_text(call, &call->acc, &o->account));
}

int
fill_account_jsz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	call->jsz = o->jsz;
	return (take(call, &call->acc, account_named(rq)));
}

int
fill_healthz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	struct page_healthz *to = &call->healthz;

	(void)rq;
	to->details = o->details;
	to->js_enabled_only = o->js_enabled || o->js_enabled_only;
	to->operators_valid = o->operators_valid;
	to->leaf_remotes = o->leaf_remotes;
	to->js_server_only = o->js_server_only;
	return (take_text(call, &to->account, &o->account) != 0 ||
		    take_text(call, &to->stream, &o->stream) != 0
		? -1 : take_text(call, &to->consumer, &o->consumer));
}

int
fill_ipqueuesz(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)rq;
	call->all = o->all;
	return (take_text(call, &call->queues, &o->filter));
}

int
fill_profilez(struct page_call *call, const struct request *rq, const struct request_options *o)
{
	(void)rq;
	return (take_text(call, &call->acc, &o->name));
}
