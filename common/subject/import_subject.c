/* The subjects of an import: account functions, and the renaming between two accounts. */
#include "config.h"

#include <stdlib.h>

#include "common/crypto/name_hash.h"
#include "common/subject/subject.h"
#include "common/subject/transform.h"
#include "common/text/quote.h"
#include "common/base/buf.h"
#include "common/subject/import_subject.h"

#define FUNCTION_MAX 128

/* Adds a token and the dot behind it; keep_tokens() drops the last dot. */
static int
add_token(struct buf *b, struct str token, struct err *e)
{
	if (buf_add_str(b, token) != 0 || buf_add(b, ".", 1) != 0)
		return (err_set(e, "subject is too long"));
	return (0);
}

static int
keep_tokens(struct access *a, struct str *to, const struct buf *b, struct err *e)
{
	return (access_str(a, to, (struct str){ (const char *)b->data, b->len - 1 }, e));
}

/* ---- account functions ---- */

static struct str
without_blanks(struct str token, char out[FUNCTION_MAX])
{
	size_t n = 0;

	for (size_t i = 0; i < token.n && n < FUNCTION_MAX; i++)
		if (token.p[i] != ' ' && token.p[i] != '\t')
			out[n++] = token.p[i];
	return ((struct str){ out, n });
}

static int
expand_token(struct buf *out, struct str token, const struct hashed_accounts *names, struct err *e)
{
	char text[FUNCTION_MAX], hash[NAME_HASH_CHARS + 1];
	struct str call = without_blanks(token, text), function = call, name;
	const char *why = "function is not available in this context";

	for (function.n = 0; function.n < call.n && call.p[function.n] != '(';)
		function.n++;
	if (str_eq_any_case(function, "{{account-hash"))
		name = names->own;
	else if (str_eq_any_case(function, "{{account-hash-import"))
		name = names->exporter;
	else if (str_eq_any_case(function, "{{account-hash-leaf-remote"))
		name = names->leaf_remote;
	else
		return (add_token(out, token, e));
	if (!str_eq((struct str){ call.p + function.n, call.n - function.n }, STR("()}}")))
		why = "too many arguments passed to the function";
	else if (name.n != 0)
		return (add_token(out, name_hash(name, hash), e));
	return (err_set(e, "invalid mapping destination: %s in " STR_FMT, why, STR_ARG(token)));
}

int
sharing_expand_into(struct buf *out, struct str subject, const struct hashed_accounts *names,
    struct err *e)
{
	struct subject_iter it = subject_iter(subject);
	struct str token;

	for (out->len = 0; subject_next(&it, &token);)
		if (expand_token(out, token, names, e) != 0)
			return (-1);
	out->len--; /* the last dot */
	return (0);
}

int
sharing_expand(struct access *a, struct str *subject, struct str account, struct str exporter,
    struct err *e)
{
	struct hashed_accounts names = { .own = account, .exporter = exporter };
	struct buf out = BUF_INIT(ACCESS_STRING_MAX);
	int rc;

	if (subject->n == 0 || memchr(subject->p, '{', subject->n) == NULL)
		return (0);
	if ((rc = sharing_expand_into(&out, *subject, &names, e)) == 0)
		rc = access_str(a, subject, buf_str(&out), e);
	buf_free(&out);
	return (rc);
}

/* ---- renaming ---- */

/*
 * Which `*` of the source a token of a strict transform stands for, from 1; 0: it is a literal.
 * Both forms, `$2` and `{{wildcard(2)}}`, hold just one number.
 */
static unsigned
wildcard_number(struct str token)
{
	bool function = str_starts(token, STR("{{"));
	unsigned n = 0;

	if (!function && !str_starts(token, STR("$")))
		return (0);
	for (size_t i = 1; i < token.n; i++) {
		if (token.p[i] >= '0' && token.p[i] <= '9')
			n = n * 10 + (unsigned)(token.p[i] - '0');
		else if (!function)
			return (0);
	}
	return (n);
}

/* `in.$2.$1` becomes `in.*.*`. */
static int
write_local(struct buf *out, const struct access_import *im, struct err *e)
{
	struct subject_iter it = subject_iter(im->to_local);
	struct str token;

	while (subject_next(&it, &token))
		if (add_token(out, wildcard_number(token) != 0 ? STR("*") : token, e) != 0)
			return (-1);
	return (0);
}

/* Refers to the `*` of the local filter that holds this `*` of the remote one. */
static int
add_reference(struct buf *out, struct str to_local, unsigned star, struct err *e)
{
	struct subject_iter it = subject_iter(to_local);
	struct str token;
	unsigned place = 0;

	while (subject_next(&it, &token)) {
		place += wildcard_number(token) != 0;
		if (wildcard_number(token) == star)
			return (buf_addf(out, "$%u.", place) == 0 ? 0 : err_set(e, "out of memory"));
	}
	return (err_set(e, "invalid mapping destination: not using all of the token wildcard(s)"));
}

/* `out.*.*`, imported to `in.$2.$1`, becomes `out.$2.$1`. */
static int
write_to_remote(struct buf *out, const struct access_import *im, struct err *e)
{
	struct subject_iter it = subject_iter(im->remote);
	struct str token;
	unsigned stars = 0;
	int rc = 0;

	while (rc == 0 && subject_next(&it, &token))
		rc = str_eq(token, STR("*")) ? add_reference(out, im->to_local, ++stars, e)
					     : add_token(out, token, e);
	return (rc);
}

static int
check_transform(struct str source, struct str dest, struct err *e)
{
	struct transform *t = transform_new(source, dest, true, e);

	if (t == NULL)
		return (-1);
	transform_free(t);
	return (0);
}

/* im->local is as it was written, and becomes a filter. */
static int
make_transforms(struct access *a, struct access_import *im, struct err *e)
{
	struct buf local = BUF_INIT(ACCESS_STRING_MAX), back = BUF_INIT(ACCESS_STRING_MAX);
	char *forth = transform_tokenize(im->local);
	bool made;

	if (forth == NULL)
		return (err_set(e, "out of memory"));
	made = access_str(a, &im->to_local, str_of(forth), e) == 0 &&
	    check_transform(im->remote, im->to_local, e) == 0 &&
	    write_local(&local, im, e) == 0 && keep_tokens(a, &im->local, &local, e) == 0 &&
	    write_to_remote(&back, im, e) == 0 && keep_tokens(a, &im->to_remote, &back, e) == 0 &&
	    check_transform(im->local, im->to_remote, e) == 0;
	free(forth);
	buf_free(&local);
	buf_free(&back);
	return (made ? 0 : -1);
}

static int
add_prefix(struct access *a, struct access_import *im, struct str prefix, struct err *e)
{
	struct buf out = BUF_INIT(ACCESS_STRING_MAX);
	bool made;

	if (subject_has_wildcard(prefix))
		return (err_set(e, "stream import prefix can not contain wildcard tokens"));
	prefix.n -= prefix.p[prefix.n - 1] == '.';
	made = add_token(&out, prefix, e) == 0 && add_token(&out, im->remote, e) == 0 &&
	    keep_tokens(a, &im->local, &out, e) == 0;
	buf_free(&out);
	return (made ? 0 : -1);
}

int
sharing_rename(struct access *a, const struct written_import *w, struct access_import *im,
    struct err *e)
{
	char remote[QUOTE_TEXT_MAX], local[QUOTE_TEXT_MAX];

	im->remote = w->subject;
	im->local = w->to.n != 0 ? w->to : w->subject;
	if (!w->service && w->prefix.n != 0 && add_prefix(a, im, w->prefix, e) != 0)
		return (-1);
	quote(im->remote, remote);
	quote(im->local, local);
	if (subject_has_wildcard(im->remote) && !str_eq(im->remote, im->local) &&
	    make_transforms(a, im, e) != 0)
		return (err_wrap(e, "failed to create mapping transform for %s import subject from "
		    "%s to %s", w->service ? "service" : "stream", w->service ? local : remote,
		    w->service ? remote : local));
	return (subject_valid(im->local) ? 0 : err_set(e, "invalid subject"));
}
