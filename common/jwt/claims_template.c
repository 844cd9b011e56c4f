/*
 * The permission templates of scoped signing keys.  An entry yields one subject for each
 * combination of the values of its operations; values are never scanned for further operations.
 */
#include "config.h"

#include <ctype.h>
#include <strings.h>

#include "common/jwt/claims_priv.h"
#include "common/subject/subject.h"

#define SUBJECTS_MAX 4096u    /* of one list */
#define OPERATIONS_MAX 64u    /* of one entry */
#define BYTES_MAX (4u << 20) /* of one list */

struct expansion {
	struct fields f;
	const struct jwt *user, *account;
	bool deny;	    /* then an entry that yields no valid subject is an error */
	struct buf subject; /* being assembled */
	struct buf results; /* struct str */
	size_t count, bytes;
};

struct operation {
	struct str before; /* literal text */
	struct strs values;
};

/* Cuts the text up to the end of the next {{operation}} off *rest.  False: there is none. */
static bool
next_operation(struct str *rest, struct str *before, struct str *name)
{
	const char *end = rest->p + rest->n, *open, *close;

	for (const char *at = rest->p;; at = close) {
		if ((open = memmem(at, (size_t)(end - at), "{{", 2)) == NULL ||
		    (close = memchr(open, '}', (size_t)(end - open))) == NULL)
			return (false);
		if (close > open + 2 && close + 1 < end && close[1] == '}')
			break;
	}
	*before = (struct str){ rest->p, (size_t)(open - rest->p) };
	*name = str_trim((struct str){ open + 2, (size_t)(close - open - 2) });
	*rest = (struct str){ close + 2, (size_t)(end - close - 2) };
	return (true);
}

static bool
is_call(struct str operation, const char *function, struct str *argument)
{
	size_t n = strlen(function);

	if (operation.n < n + 2 || strncasecmp(operation.p, function, n) != 0 ||
	    operation.p[n] != '(' || operation.p[operation.n - 1] != ')')
		return (false);
	*argument = (struct str){ operation.p + n + 1, operation.n - n - 2 };
	return (true);
}

static bool
has_key(struct str tag, struct str key)
{
	if (tag.n <= key.n || tag.p[key.n] != ':')
		return (false);
	for (size_t i = 0; i < key.n; i++)
		if ((unsigned char)tag.p[i] != tolower((unsigned char)key.p[i]))
			return (false);
	return (true);
}

static struct strs
room_for(struct expansion *x, size_t n)
{
	struct strs list = { .at = arena_get(x->f.arena, (n + 1) * sizeof(struct str)) };

	if (list.at == NULL)
		fields_fail(&x->f, "out of memory");
	return (list);
}

static struct strs
tag_values(struct expansion *x, struct strs tags, struct str key)
{
	struct strs values = room_for(x, tags.n);

	for (size_t i = 0; i < tags.n && values.at != NULL; i++)
		if (has_key(tags.at[i], key))
			values.at[values.n++] =
			    (struct str){ tags.at[i].p + key.n + 1, tags.at[i].n - key.n - 1 };
	return (values);
}

static struct strs
values_of(struct expansion *x, struct str entry, struct str operation)
{
	const struct {
		const char *function;
		struct str value;
	} plain[] = { { "name", x->user->name }, { "subject", x->user->subject },
		{ "account-name", x->account->name }, { "account-subject", x->account->subject } };
	struct str argument;
	struct strs one;
	const struct strs none = { .n = 0 };

	/* nats-server accepts these two names in any letter case, but then finds no tag. */
	if (is_call(operation, "tag", &argument))
		return (tag_values(x, str_starts(operation, STR("tag")) ? x->user->tags : none, argument));
	if (is_call(operation, "account-tag", &argument))
		return (tag_values(x, str_starts(operation, STR("account-tag")) ? x->account->tags : none,
		    argument));
	one = room_for(x, 1);
	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]) && one.at != NULL; i++)
		if (is_call(operation, plain[i].function, &argument) && argument.n == 0)
			one.at[one.n++] = plain[i].value;
	if (one.n == 0)
		fields_fail(&x->f, "template operation in %s: %s is not defined", QUOTED(entry),
		    QUOTED(operation));
	return (one);
}

static void
append(struct expansion *x, struct str text)
{
	x->bytes += text.n;
	if (x->bytes > BYTES_MAX || (text.n > 0 && buf_add_str(&x->subject, text) != 0))
		fields_fail(&x->f, "template expansion is too large");
}

static void
keep_subject(struct expansion *x)
{
	struct str subject = buf_str(&x->subject);

	x->subject.len = 0;
	if (subject.n == 0 || !subject_valid(subject) || memchr(subject.p, ' ', subject.n) != NULL) {
		if (x->deny)
			fields_fail(&x->f, "generated invalid subject");
		return;
	}
	subject = arena_str(x->f.arena, subject);
	if (subject.n == 0 || buf_add(&x->results, &subject, sizeof(subject)) != 0)
		fields_fail(&x->f, "out of memory");
}

static void
expand_entry(struct expansion *x, struct str entry)
{
	struct operation ops[OPERATIONS_MAX];
	struct str rest = entry, before, name;
	size_t n = 0, combinations = 1;

	for (; !x->f.failed && next_operation(&rest, &before, &name); n++) {
		ops[n] = (struct operation){ before, values_of(x, entry, name) };
		combinations *= ops[n].values.n;
		if (combinations == 0 && x->deny)
			fields_fail(&x->f, "generated invalid subject %s: %s is not defined",
			    QUOTED(entry), QUOTED(name));
		if (x->count + combinations > SUBJECTS_MAX || n + 1 == OPERATIONS_MAX)
			fields_fail(&x->f, "template expansion exceeds limit: %u", SUBJECTS_MAX);
	}
	x->count += combinations;
	for (size_t k = 0; k < combinations && !x->f.failed; k++) {
		for (size_t i = 0, period = combinations; i < n; i++) {
			period /= ops[i].values.n;
			append(x, ops[i].before);
			append(x, ops[i].values.at[k / period % ops[i].values.n]);
		}
		append(x, rest);
		keep_subject(x);
	}
}

static bool
has_operations(struct strs list)
{
	for (size_t i = 0; i < list.n; i++) {
		struct str rest = list.at[i], before, name;

		if (next_operation(&rest, &before, &name))
			return (true);
	}
	return (false);
}

static void
expand_list(struct expansion *x, struct strs *list, bool deny)
{
	if (!has_operations(*list))
		return;
	x->deny = deny;
	x->results.len = x->count = x->bytes = 0;
	for (size_t i = 0; i < list->n; i++)
		expand_entry(x, list->at[i]);
	*list = room_for(x, x->results.len / sizeof(struct str));
	if (list->at == NULL || x->results.len == 0)
		return;
	memcpy(list->at, x->results.data, x->results.len);
	list->n = x->results.len / sizeof(struct str);
}

/* An empty allow list allows everything, so one that became empty needs a deny. */
static void
expand_pair(struct expansion *x, struct strs *allow, struct strs *deny)
{
	bool restricted = allow->n > 0;

	expand_list(x, allow, false);
	expand_list(x, deny, true);
	if (!restricted || allow->n > 0)
		return;
	*deny = room_for(x, 1);
	if (deny->at != NULL)
		deny->at[deny->n++] = STR(">");
}

int
claim_permissions_expand(struct claim_permissions *p, const struct jwt *user,
    const struct jwt *account, struct arena *arena, struct err *e)
{
	struct expansion x = { .f = { .arena = arena, .err = e }, .user = user, .account = account,
		.subject = BUF_INIT(BYTES_MAX), .results = BUF_INIT(BYTES_MAX) };

	expand_pair(&x, &p->pub_allow, &p->pub_deny);
	expand_pair(&x, &p->sub_allow, &p->sub_deny);
	buf_free(&x.subject);
	buf_free(&x.results);
	return (x.f.failed ? -1 : 0);
}
