#include "config.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/checksum.h"
#include "common/crypto/xkey.h"
#include "common/text/quote.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/request/callout.h"
#include "natsd-front/request/request.h"
#include "natsd-front/role/interest.h"

#define TOKEN_CHARS 8
#define MESSAGE_MAX ((size_t)2 * JWT_MAX)
#define VIOLATION "auth callout violation: "

struct callout {
	struct login_job base; /* first */
	const struct settings *held;
	struct account *account;
	char xkey[NKEY_PUBLIC_TEXT]; /* of the service; "": no encryption */
	char user[NKEY_PUBLIC_TEXT]; /* a fresh key, which ties the response to this request */
	struct json_out json;	     /* writes to `plain` */
	struct buf plain, message;   /* first of the request, then of the response */
	size_t header_bytes;
	bool failed; /* see base.why */
	struct arena arena;
	struct jwt response;
	struct str error; /* in the response */
};

static void
wipe(struct buf *b)
{
	if (b->data != NULL)
		explicit_bzero(b->data, b->len);
	buf_free(b);
}

static void
on_drop(struct helper_job *job)
{
	struct callout *co = (struct callout *)job;

	login_free(co->base.login);
	wipe(&co->plain);
	wipe(&co->message);
	arena_free(&co->arena);
	settings_release(co->held);
	free(co);
}

/* Under which a request is parked: only a reply in the same account finds it. */
static uint64_t
key_of(const struct account *a, struct str reply)
{
	return (XXH3_64bits(reply.p, reply.n) << 16 | a->id);
}

/* ---- the response ---- */

static int
decode_response(struct callout *co, struct err *e)
{
	struct fields f = { .arena = &co->arena, .err = e };
	struct str token = buf_str(&co->message), user;
	const char *account = co->account->name;

	if (token.n == 0)
		return (err_set(e, VIOLATION "\"no reason supplied\" on account \"%s\"", account));
	if (co->xkey[0] != '\0' && !str_starts(token, STR("eyJ"))) {
		if (xkey_open(&co->plain, token, str_of(co->held->o.xkey_seed), str_of(co->xkey), e) != 0)
			return (err_wrap(e, "error decrypting auth callout response on account \"%s\"",
			    account));
		token = buf_str(&co->plain);
	}
	if (jwt_decode(&co->response, token, JWT_RESPONSE, &co->arena, e) != 0 ||
	    trust_check_algorithm(co->held->trust, &co->response, e) != 0)
		return (-1);
	co->error = field_str(&f, co->response.body, "error");
	user = field_str(&f, co->response.body, "jwt");
	if ((co->error.n > 0) == (user.n > 0))
		fields_fail(&f, "exactly one of Error and Jwt is required");
	if (f.failed || jwt_check_time(&co->response, jwt_now(), e) != 0)
		return (err_wrap(e, "authorization response had validation errors"));
	if (user.n > 0 && (co->base.login = login_new(user, e)) == NULL)
		err_wrap(e, "Error validating user JWT"); /* reported after check_response() */
	return (0);
}

static void
work_response(struct helper_job *job)
{
	struct callout *co = (struct callout *)job;

	co->failed = decode_response(co, &co->base.why) != 0;
}

/* claimed: of the callout account; NULL without operators. */
static int
check_response(const struct callout *co, const struct settings *s, const struct claimed *claimed,
    struct err *e)
{
	const struct jwt *r = &co->response;
	const struct claim_signer *signer = claimed == NULL ? NULL : claimed_signer(claimed, s, r->issuer);
	char quoted[QUOTE_TEXT_MAX];

	if (claimed == NULL ? !str_eq(r->issuer, str_of(s->o.callout_issuer)) :
	    signer == NULL || signer->scope != NULL)
		return (err_set(e, "auth callout signing key is unknown"));
	if (!str_eq(r->subject, str_of(co->user)))
		return (err_set(e, VIOLATION "auth callout response is not for expected user"));
	if (!str_eq(r->audience, str_of(s->o.server_id)))
		return (err_set(e, VIOLATION "auth callout response is not for server"));
	if (r->issuer_account.n > 0 && (claimed == NULL ? !nkey_is(r->issuer_account, NKEY_ACCOUNT) :
	    !str_eq(r->issuer_account, claimed->claims.jwt.subject)))
		return (err_set(e, "auth callout response issuer account %s is not the callout account",
		    quote(r->issuer_account, quoted)));
	if (co->error.n > 0)
		return (err_set(e, "auth callout service returned an error: " STR_FMT,
		    STR_ARG(co->error)));
	return (0);
}

static int
check_user(const struct callout *co, const struct settings *s, const struct claimed *claimed,
    struct err *e)
{
	const struct login *l = co->base.login;
	struct str target = jwt_account(&l->user.jwt);
	const char *account = co->account->name;

	if (strcmp(l->key, co->user) != 0)
		return (err_set(e, "Expected authorized user of \"%s\" but got \"%s\" on account \"%s\"",
		    co->user, l->key, account));
	if (claimed == NULL && l->user.jwt.issuer_account.n > 0)
		return (err_set(e, "error non operator mode account \"%s\": attempted to use "
		    "issuer_account", account));
	if (claimed == NULL && strcmp(l->issuer, s->o.callout_issuer) != 0)
		return (err_set(e, "wrong issuer for auth callout response on account \"%s\", expected "
		    "\"%s\" got \"%s\"", account, s->o.callout_issuer, l->issuer));
	if (claimed != NULL && !str_eq(target, str_of(account)) &&
	    !strs_has(claimed->claims.allowed_accounts, target) &&
	    !strs_has(claimed->claims.allowed_accounts, STR("*")))
		return (err_set(e, "account \"" STR_FMT "\" not permitted as valid account option for "
		    "auth callout for account \"%s\"", STR_ARG(target), account));
	return (0);
}

/* The waiting connection, if the response is good under the present claims; else the job is gone. */
static struct conn *
approved(struct callout *co, struct worker *w)
{
	struct conn *c = login_job_conn(&co->base, w);
	const struct claimed *claimed;

	if (c == NULL)
		return (NULL);
	c->jwt->parked = 0;
	claimed = c->jwt->terms == NULL ? NULL : c->jwt->terms->claimed;
	if (co->failed || check_response(co, w->settings, claimed, &co->base.why) != 0 ||
	    co->base.login == NULL || check_user(co, w->settings, claimed, &co->base.why) != 0) {
		login_job_refuse(&co->base, c);
		return (NULL);
	}
	co->base.login->by_callout = true;
	co->base.login->callout_account = co->account->id;
	return (c);
}

static void
on_account(struct helper_job *job, struct worker *w)
{
	struct callout *co = (struct callout *)job;
	struct conn *c = approved(co, w);

	if (c != NULL)
		login_job_admit(&co->base, c);
}

static void
on_response(struct helper_job *job, struct worker *w)
{
	struct callout *co = (struct callout *)job;

	if (!options_operator_mode(&w->settings->o))
		on_account(job, w);
	else if (approved(co, w) != NULL)
		login_job_load(&co->base, w, on_account);
}

bool
callout_take(struct delivery *d, struct sub *sub)
{
	struct helpers *helpers = d->w->shared->helpers;
	const struct msg *m = d->msg;
	struct helper_job *job;
	struct callout *co;

	if (msg_trace_only(m->trace) ||
	    (job = helpers_unpark(helpers, key_of(sub->account, msg_to(m)))) == NULL)
		return (false);
	co = (struct callout *)job;
	job->work = work_response;
	job->done = on_response;
	if (buf_add(&co->message, m->body.p + m->hdr, m->body.n - m->hdr) != 0 ||
	    !helpers_submit(helpers, job)) {
		co->failed = true;
		err_set(&co->base.why, "the auth callout response is too large, or too many wait");
		helpers_return(helpers, job);
	}
	return (true);
}

/* ---- the request ---- */

/* Leaves the objects open for sign_request(). */
static void
begin_request(struct callout *co, struct conn *c)
{
	const struct options *o = &co->held->o;
	struct json_out *j = &co->json;

	json_begin(j, &co->plain, 0);
	json_object_begin(j);
	json_kstr(j, "aud", STR("nats-authorization-request"));
	json_ki64(j, "exp", jwt_now() + (o->access->timeout_ns - 1) / NS_PER_S + 1);
	json_ki64(j, "iat", jwt_now());
	json_kstr(j, "iss", str_of(o->server_id));
	json_kstr(j, "sub", str_of(options_operator_mode(o) ? co->account->name : o->callout_issuer));
	json_key(j, "nats");
	json_object_begin(j);
	callout_describe(j, c, co->xkey[0] != '\0');
}

static int
sign_request(struct callout *co, struct buf *token)
{
	uint8_t seed[NKEY_KEY_BYTES], key[NKEY_KEY_BYTES];
	struct json_out *j = &co->json;
	enum nkey_kind kind;
	int rc;

	randombytes_buf(seed, sizeof(seed));
	if (nkey_public(seed, key) != 0)
		return (-1);
	nkey_encode(co->user, NKEY_USER, key);
	json_kstr(j, "user_nkey", str_of(co->user));
	json_kstr(j, "type", STR("authorization_request"));
	json_ku64(j, "version", 2);
	json_object_end(j);
	json_kstr(j, "jti", str_of(co->user + 4)); /* unique, and as long as the usual digest */
	json_object_end(j);
	if (json_end(j) != 0 || nkey_decode_seed(str_of(co->held->o.server_seed), &kind, seed) != 0)
		return (-1);
	rc = jwt_encode(token, buf_str(&co->plain), seed);
	explicit_bzero(seed, sizeof(seed));
	return (rc);
}

static int
wrap_request(struct callout *co, struct str token)
{
	const struct options *o = &co->held->o;

	if (co->xkey[0] == '\0')
		return (buf_add_str(&co->message, token));
	if (buf_addf(&co->message, "NATS/1.0\r\nNats-Server-Xkey: %s\r\n\r\n", o->xkey) != 0)
		return (-1);
	co->header_bytes = co->message.len;
	return (xkey_seal(&co->message, token, str_of(o->xkey_seed), str_of(co->xkey), NULL));
}

static void
work_request(struct helper_job *job)
{
	struct callout *co = (struct callout *)job;
	struct buf token = BUF_INIT(JWT_MAX);

	co->failed = sign_request(co, &token) != 0 || wrap_request(co, buf_str(&token)) != 0 ||
	    buf_add(&co->message, "\r\n", 2) != 0;
	wipe(&token);
	wipe(&co->plain);
}

/* Subscribes to this server's inbox in the account, and makes up a subject in it. */
static int
open_inbox(struct worker *w, struct account *a, char reply[OWN_MSG_REPLY_MAX])
{
	static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
	int n = snprintf(reply, OWN_MSG_REPLY_MAX, "$SYS._INBOX.%.8s.*", w->settings->o.server_id + 2);
	char *token = reply + n - 1;
	int rc = interest_sub(w->shared->interest, w->shared, INTEREST_OWN, 0, 0, a,
	    REQUEST_SID_CALLOUT, str_of(reply), STR_NONE);
	uint64_t random;

	randombytes_buf(&random, sizeof(random));
	for (int i = 0; i < TOKEN_CHARS; i++, random /= sizeof(digits) - 1)
		token[i] = digits[random % (sizeof(digits) - 1)];
	token[TOKEN_CHARS] = '\0';
	return (rc);
}

static void
on_request(struct helper_job *job, struct worker *w)
{
	struct callout *co = (struct callout *)job;
	struct conn *c = login_job_conn(&co->base, w);
	char reply[OWN_MSG_REPLY_MAX];
	struct buf message;

	if (c == NULL)
		return;
	message = co->message;
	co->message = BUF_INIT(MESSAGE_MAX);
	if (co->failed || open_inbox(w, co->account, reply) != 0 ||
	    !helpers_park(w->shared->helpers, key_of(co->account, str_of(reply)), job)) {
		err_set(&co->base.why, "auth callout not available for account \"%s\"", co->account->name);
		login_job_refuse(&co->base, c);
	} else {
		c->jwt->parked = key_of(co->account, str_of(reply));
		(void)own_msg_request(w, co->account, STR(ACCESS_CALLOUT_SUBJECT), str_of(reply), &message,
		    co->header_bytes);
	}
	wipe(&message);
}

void
callout_start(struct conn *c, struct account *account)
{
	const struct account_claims *claims = auth_jwt_claims(c);
	const struct settings *s = c->worker->settings;
	struct callout *co = calloc(1, sizeof(*co));

	if (co == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its credentials");
		return;
	}
	co->base.errand.job = (struct helper_job){ .work = work_request, .done = on_request,
		.drop = on_drop };
	co->held = settings_hold(s);
	co->account = account;
	co->plain = co->message = BUF_INIT(MESSAGE_MAX);
	str_terminate(co->xkey, sizeof(co->xkey),
	    claims != NULL ? claims->xkey : str_of(s->o.callout_xkey));
	begin_request(co, c);
	if (!login_job_start(&co->base, c))
		return;
	c->jwt->callout = account;
	if ((c->flags & CONN_SUBS_OVER) == 0)
		c->due_at = mono_add_ns(c->worker->now, s->o.access->timeout_ns);
	conn_set_timer(c);
}
