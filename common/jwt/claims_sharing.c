/* The exports and imports of an account JWT, and the activation tokens in its imports. */
#include "config.h"

#include "common/base/num.h"
#include "common/jwt/claims_priv.h"
#include "common/subject/subject.h"

static bool
is_service(struct fields *f, struct json_value v, const char *key, const char *what)
{
	struct str type = field_str(f, v, key);

	if (v.kind == JSON_NULL)
		fields_fail(f, "null %s is not allowed", what);
	if (!str_eq(type, STR("service")) && !str_eq(type, STR("stream")))
		fields_fail(f, "invalid %s type: %s", what, QUOTED(type));
	return (str_eq(type, STR("service")));
}

static bool
overlap(struct str a, struct str b)
{
	return (subject_subset(a, b) || subject_subset(b, a));
}

/* ---- exports ---- */

static void
read_response(struct fields *f, struct json_value v, struct access_export *x)
{
	struct str type = field_str(f, v, "response_type");

	if (type.n > 0 && !x->service)
		fields_fail(f, "invalid response type for stream: %s", QUOTED(type));
	else if (str_eq(type, STR("Stream")))
		x->response = ACCESS_STREAMED;
	else if (str_eq(type, STR("Chunked")))
		x->response = ACCESS_CHUNKED;
	else if (type.n > 0 && !str_eq(type, STR("Singleton")))
		fields_fail(f, "invalid response type for service: %s", QUOTED(type));
	x->threshold_ns = field_int(f, v, "response_threshold", 0);
	if (x->threshold_ns < 0)
		fields_fail(f, "negative response threshold is invalid");
	if (x->threshold_ns > 0 && !x->service)
		fields_fail(f, "response threshold only valid for services");
	if (x->threshold_ns == 0)
		x->threshold_ns = ACCESS_THRESHOLD_NS;
	if (x->threshold_ns > ACCESS_THRESHOLD_MAX_NS)
		x->threshold_ns = ACCESS_THRESHOLD_MAX_NS;
}

static void
read_latency(struct fields *f, struct json_value latency, struct access_export *x)
{
	struct json_value sampling = pick_last(latency, "sampling");
	int64_t percent = 0;

	if (latency.kind == JSON_NULL)
		return;
	if (!x->service)
		fields_fail(f, "latency tracking only permitted for services");
	if (sampling.kind != JSON_STRING || !json_in_key_is(sampling.text, "headers"))
		percent = value_int(f, sampling, "sampling", 0);
	if (percent < 0 || percent > 100)
		fields_fail(f, "sampling percentage needs to be between 1-100");
	x->latency_sampling = (uint32_t)percent;
	x->latency_subject = field_str(f, latency, "results");
	claims_check_subject(f, x->latency_subject);
	if (subject_has_wildcard(x->latency_subject))
		fields_fail(f, "results subject can not contain wildcards");
}

static void
check_token_position(struct fields *f, struct str subject, long long position)
{
	struct str rest = subject, token = STR("");

	if (!subject_has_wildcard(subject))
		fields_fail(f, "Account Token Position can only be used with wildcard subjects: " STR_FMT,
		    STR_ARG(subject));
	if (position < 0 || position > subject_tokens(subject))
		fields_fail(f, "Account Token Position %lld exceeds length of subject '" STR_FMT "'",
		    position, STR_ARG(subject));
	for (long long i = 0; i < position && !f->failed; i++)
		token = str_cut(&rest, '.');
	if (!str_eq(token, STR("*")))
		fields_fail(f, "Account Token Position %lld matches '" STR_FMT "' but must match a * in: "
		    STR_FMT, position, STR_ARG(token), STR_ARG(subject));
}

static void
read_export(struct fields *f, struct json_value v, struct account_claims *a)
{
	struct claim_export *tokens = &a->exports[a->account.nexports];
	struct access_export *x = &a->account.exports[a->account.nexports++];
	int64_t position = field_int(f, v, "account_token_position", 0);

	x->service = is_service(f, v, "type", "export");
	x->subject = field_str(f, v, "subject");
	tokens->token_required = field_bool(f, v, "token_req");
	x->allow_trace = field_bool(f, v, "allow_trace");
	x->token_position = (uint32_t)position;
	claims_check_subject(f, x->subject);
	claims_read_revocations(f, v, &tokens->revocations);
	read_response(f, v, x);
	read_latency(f, field_object(f, v, "service_latency"), x);
	if (x->allow_trace && !x->service)
		fields_fail(f, "AllowTrace only valid for service export");
	if (position != 0)
		check_token_position(f, x->subject, position);
	for (const struct access_export *other = a->account.exports; other < x; other++)
		if (other->service == x->service && overlap(other->subject, x->subject))
			fields_fail(f, "%s export subject %s already exports %s",
			    x->service ? "service" : "stream", QUOTED(other->subject),
			    QUOTED(x->subject));
}

/* ---- imports ---- */

static bool
is_reference(struct str token, uint64_t *number)
{
	return (token.n > 1 && token.p[0] == '$' &&
	    num_parse_u64((struct str){ token.p + 1, token.n - 1 }, 0, INT64_MAX, number) == 0);
}

static void
check_renaming(struct fields *f, struct str local, struct str remote)
{
	struct str last = STR(""), token = STR("");
	uint64_t stars = 0, used = 0, number;

	claims_check_subject(f, local);
	for (struct str rest = remote; rest.n > 0;) {
		last = str_cut(&rest, '.');
		stars += str_eq(last, STR("*"));
	}
	for (struct str rest = local; rest.n > 0;) {
		token = str_cut(&rest, '.');
		used += str_eq(token, STR("*"));
		if (!is_reference(token, &number))
			continue;
		used++;
		if (number > stars)
			fields_fail(f, "Reference $%llu in %s reference * in %s that do not exist",
			    (unsigned long long)number, QUOTED(local), QUOTED(remote));
	}
	if (str_eq(last, STR(">")) != str_eq(token, STR(">")))
		fields_fail(f, "both, renaming subject and subject, need to end or not end in >");
	if (used != stars)
		fields_fail(f, "subject does not contain enough * or reference wildcards $[0-9]");
}

/* The subject with * in place of each $N. */
static struct str
without_references(struct fields *f, struct str rest)
{
	char *text = arena_get(f->arena, rest.n + 1);
	struct wr out;
	uint64_t number;

	if (text == NULL) {
		fields_fail(f, "out of memory");
		return (rest);
	}
	out = wr_of(text, rest.n);
	while (rest.n > 0) {
		struct str token = str_cut(&rest, '.');

		if (is_reference(token, &number))
			token = STR("*");
		wr_bytes(&out, token.p, token.n);
		if (rest.n > 0)
			wr_u8(&out, '.');
	}
	return ((struct str){ text, wr_len(&out) });
}

static void
read_activation(struct fields *f, struct str token, struct claim_import *im, struct str importer)
{
	struct jwt *t = im->activation = arena_get(f->arena, sizeof(*t));
	const char *name = QUOTED(im->remote);
	struct str subject;

	if (t == NULL || jwt_decode(t, token, JWT_ACTIVATION, f->arena, NULL) != 0) {
		fields_fail(f, "import %s contains an invalid activation token", name);
		return;
	}
	subject = field_str(f, t->body, "subject");
	claims_check_subject(f, subject);
	if (!str_eq(jwt_account(t), im->account))
		fields_fail(f, "activation token doesn't match account for import %s", name);
	if (!str_eq(t->subject, importer))
		fields_fail(f, "activation token doesn't match account it is being included in, %s",
		    name);
	if (is_service(f, t->body, t->version == 1 ? "type" : "kind", "import") != im->service)
		fields_fail(f, "mismatch between token import type and type of import %s", name);
	if (!subject_subset(im->remote, subject))
		fields_fail(f, "activation token import subject %s doesn't match import %s",
		    QUOTED(subject), name);
}

/* Returns the subject by which service imports from one account must differ. */
static struct str
read_subjects(struct fields *f, struct json_value v, struct claim_import *im)
{
	struct str to = field_str(f, v, "to");

	im->remote = field_str(f, v, "subject");
	im->local = field_str(f, v, "local_subject");
	claims_check_subject(f, im->remote);
	if (im->local.n > 0) {
		check_renaming(f, im->local, im->remote);
		if (to.n > 0)
			fields_fail(f, "Local Subject replaces To");
		return (without_references(f, im->local));
	}
	if (!im->service) {
		im->prefix = to;
	} else if (to.n > 0) {
		im->local = im->remote;
		im->remote = to;
	}
	return (im->remote);
}

static void
read_import(struct fields *f, struct json_value v, struct account_claims *a, struct str *spaces)
{
	struct str token = field_str(f, v, "token");
	size_t n = a->nimports++;
	struct claim_import *im = &a->imports[n];

	im->service = is_service(f, v, "type", "import");
	im->account = field_str(f, v, "account");
	im->share = field_bool(f, v, "share");
	im->allow_trace = field_bool(f, v, "allow_trace");
	spaces[n] = read_subjects(f, v, im);
	if (im->allow_trace && im->service)
		fields_fail(f, "AllowTrace only valid for stream import");
	if (im->account.n == 0)
		fields_fail(f, "account to import from is not specified");
	if (im->share && !im->service)
		fields_fail(f, "sharing information (for latency tracking) is only valid for services: %s",
		    QUOTED(im->remote));
	if (token.n > 0)
		read_activation(f, token, im, a->jwt.subject);
	for (size_t i = 0; i < n && im->service; i++)
		if (a->imports[i].service && str_eq(a->imports[i].account, im->account) &&
		    overlap(spaces[i], spaces[n]))
			fields_fail(f, "overlapping subject namespace for %s and %s in same account %s",
			    QUOTED(spaces[n]), QUOTED(spaces[i]), QUOTED(im->account));
}

void
claims_read_sharing(struct fields *f, struct account_claims *a)
{
	struct json_value imports = field_array(f, a->jwt.body, "imports");
	struct json_value exports = field_array(f, a->jwt.body, "exports"), v;
	struct str *spaces = fields_alloc(f, imports, sizeof(*spaces));

	a->imports = fields_alloc(f, imports, sizeof(*a->imports));
	for (size_t at = 0; fields_next(f, imports, &at, &v);)
		read_import(f, v, a, spaces);
	a->account.exports = fields_alloc(f, exports, sizeof(*a->account.exports));
	a->exports = fields_alloc(f, exports, sizeof(*a->exports));
	for (size_t at = 0; fields_next(f, exports, &at, &v);)
		read_export(f, v, a);
}
