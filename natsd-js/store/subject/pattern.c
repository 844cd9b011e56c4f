#include "config.h"

#include <string.h>

#include "common/subject/subject.h"
#include "natsd-js/store/subject/pattern.h"
#include "natsd-js/store/subject/prefixes.h"

/*
 * A quick test whether the pattern covers the subject.  It may wrongly say no, never wrongly yes.
 */
static bool
matches(const struct pattern *p, struct str subject)
{
	const char *at = subject.p, *end = at + subject.n;

	for (size_t i = 0; i < p->len; i++) {
		char c = p->text[i];

		if (at == end)
			return (false);
		if (c == '>')
			return (true);
		if (c == '*')
			while (at < end && *at != '.')
				at++;
		else if (*at++ != c)
			return (false);
	}
	return (at == end && p->len > 0);
}

/* Whether the token can stand literally in a pattern, where any `*` or `>` byte is a wildcard. */
static bool
is_plain(struct str token)
{
	return (token.n > 0 && memchr(token.p, '*', token.n) == NULL &&
	    memchr(token.p, '>', token.n) == NULL);
}

/*
 * Whether the subject has an empty token, as a subject transform can produce.  The stream's
 * pattern, which summarises all its subjects, then becomes ">".  With a narrower pattern, a filter
 * that misses this subject could seem to match every message.
 */
static bool
has_empty_token(struct str subject)
{
	return (subject.n == 0 || subject.p[0] == '.' || subject.p[subject.n - 1] == '.' ||
	    memmem(subject.p, subject.n, "..", 2) != NULL);
}

void
pattern_add(struct pattern *p, struct str subject)
{
	struct subject_iter old, added;
	struct str a, b;
	char text[PATTERN_MAX];
	size_t n = 0;

	if (has_empty_token(subject)) {
		if (!str_eq(pattern_text(p), STR(">")))
			pattern_set(p, STR(">"));
		return;
	}
	if (matches(p, subject))
		return;
	old = subject_iter(p->len == 0 ? subject : pattern_text(p));
	added = subject_iter(subject);
	while (subject_next(&old, &a) && subject_next(&added, &b)) {
		struct str token = str_eq(a, b) && is_plain(a) ? a : STR("*");

		/* The + 2 keeps room for a final ".>". */
		if (old.more != added.more || str_eq(a, STR(">")) || n + token.n + 2 > sizeof(text)) {
			text[n++] = '>';
			break;
		}
		memcpy(text + n, token.p, token.n);
		n += token.n;
		if (old.more)
			text[n++] = '.';
	}
	pattern_set(p, (struct str){ .p = text, .n = n });
}

void
pattern_set(struct pattern *p, struct str text)
{
	if (text.n == 0 || text.n > sizeof(p->text))
		text = STR(">");
	if (str_eq(text, pattern_text(p)))
		return;
	memcpy(p->text, text.p, text.n);
	p->len = (uint8_t)text.n;
	p->open = (text.p[text.n - 1] == '*' || text.p[text.n - 1] == '>') &&
	    subject_tokens(text) <= PREFIX_TOKENS_MAX;
	p->version++;
}
