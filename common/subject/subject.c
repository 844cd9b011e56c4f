#include "config.h"

#define XXH_INLINE_ALL /* what is hashed is short */
#include <xxhash.h>

#include "common/subject/subject.h"

static bool token_is(struct str token, char c);
static bool token_is_wildcard(struct str token);
static bool has_space(struct str token);
static bool any_wildcard(struct str, bool *tail);

typedef uint8_t bytes16 __attribute__((vector_size(16)));
typedef uint64_t words2 __attribute__((vector_size(16)));

/* Whether one of the 16 bytes at p is special, or is a dot in front of another.  Reads 17. */
static inline bool
has_special(const char *p)
{
	bytes16 at, next;
	words2 found;

	memcpy(&at, p, sizeof(at));
	memcpy(&next, p + 1, sizeof(next));
	found = (words2)((at <= ' ') | (at == '*') | (at == '>') | ((at == '.') & (next == '.')));
	return ((found[0] | found[1]) != 0);
}

bool
subject_is_plain(struct str s)
{
	size_t i = 0, last = s.n - 1;

	if (s.n == 0 || s.p[0] == '.' || s.p[last] == '.')
		return (false);
	if (last >= sizeof(bytes16)) {
		for (; i < last - sizeof(bytes16); i += sizeof(bytes16))
			if (has_special(s.p + i))
				return (false);
		if (has_special(s.p + last - sizeof(bytes16)))
			return (false);
		i = last;
	}
	for (; i <= last; i++) {
		uint8_t c = (uint8_t)s.p[i];

		if (c <= '>' && (c <= ' ' || c == '*' || c == '>' || (c == '.' && s.p[i + 1] == '.')))
			return (false);
	}
	return (true);
}

bool
subject_valid(struct str s)
{
	struct subject_iter it = subject_iter(s);
	struct str token;
	bool ended = false;

	if (subject_is_plain(s))
		return (true);
	while (subject_next(&it, &token)) {
		if (token.n == 0 || ended || has_space(token))
			return (false);
		ended = token_is(token, '>');
	}
	return (true);
}

bool
subject_valid_sub(struct str s)
{
	struct subject_iter it = subject_iter(s);
	struct str token;
	bool ended = false;

	while (subject_next(&it, &token)) {
		if (token.n == 0 || ended)
			return (false);
		ended = token_is(token, '>');
	}
	return (true);
}

bool
subject_valid_literal(struct str s)
{
	struct subject_iter it = subject_iter(s);
	struct str token;

	while (subject_next(&it, &token)) {
		if (token.n == 0 || token_is_wildcard(token))
			return (false);
	}
	return (true);
}

bool
subject_valid_publish(struct str s)
{
	return (subject_is_plain(s) || (subject_valid(s) && !subject_has_wildcard(s)));
}

bool
subject_has_wildcard(struct str s)
{
	bool tail;

	return (any_wildcard(s, &tail));
}

unsigned
subject_tokens(struct str s)
{
	unsigned n = 1;
	size_t i;

	for (i = 0; i < s.n; i++)
		n += s.p[i] == '.';
	return (n);
}

struct subject_iter
subject_iter(struct str s)
{
	return ((struct subject_iter){ .rest = s, .more = true });
}

bool
subject_next(struct subject_iter *it, struct str *token)
{
	const char *dot;

	if (!it->more)
		return (false);
	dot = it->rest.n == 0 ? NULL : memchr(it->rest.p, '.', it->rest.n);
	if (dot == NULL) {
		*token = it->rest;
		it->rest = STR_NONE;
		it->more = false;
		return (true);
	}
	*token = (struct str){ .p = it->rest.p, .n = (size_t)(dot - it->rest.p) };
	it->rest.p += token->n + 1;
	it->rest.n -= token->n + 1;
	return (true);
}

bool
subject_matches(struct str literal, struct str pattern)
{
	size_t l = 0, p = 0;

	/* Each round takes one token.  Tokens are short, so a call of memchr or memcmp would cost more than the loops. */
	for (;; l++) {
		bool is_short = p + 1 == pattern.n || (p + 1 < pattern.n && pattern.p[p + 1] == '.');
		bool is_tail = p + 1 == pattern.n && pattern.p[p] == '>';
		bool is_any = is_tail || (is_short && pattern.p[p] == '*');
		size_t begin = l;

		for (; l < literal.n && literal.p[l] != '.'; l++)
			if (!is_any && (p == pattern.n || pattern.p[p++] != literal.p[l]))
				return (false);
		if (l == begin)
			return (false);
		if (l == literal.n)
			return (p + is_any == pattern.n);
		if (is_tail)
			continue;
		p += is_any;
		if (p == pattern.n || pattern.p[p++] != '.')
			return (false);
	}
}

bool
subject_subset(struct str a, struct str b)
{
	struct subject_iter ai = subject_iter(a), bi = subject_iter(b);
	struct str at, bt;

	while (subject_next(&bi, &bt)) {
		if (!subject_next(&ai, &at) || bt.n == 0)
			return (false);
		if (token_is(bt, '>'))
			return (true);
		if (at.n == 0 || token_is(at, '>'))
			return (false);
		if (!token_is(bt, '*') && !str_eq(at, bt))
			return (false);
	}
	return (!ai.more);
}

static bool
tokens_collide(struct str a, struct str b)
{
	if (a.n == 0 || b.n == 0)
		return (false);
	if (token_is_wildcard(a) || token_is_wildcard(b))
		return (true);
	return (str_eq(a, b));
}

bool
subject_collide(struct str a, struct str b)
{
	struct subject_iter ai = subject_iter(a), bi = subject_iter(b);
	struct str at, bt;
	bool a_wild, b_wild, a_tail, b_tail;

	if (str_eq(a, b))
		return (true);
	a_wild = any_wildcard(a, &a_tail);
	b_wild = any_wildcard(b, &b_tail);
	if (!a_wild && !b_wild)
		return (false);
	if (!a_wild)
		return (subject_subset(a, b));
	if (!b_wild)
		return (subject_subset(b, a));

	while (ai.more && bi.more) {
		subject_next(&ai, &at);
		subject_next(&bi, &bt);
		if (!tokens_collide(at, bt))
			return (false);
	}
	if (ai.more)
		return (b_tail); /* b is the shorter one */
	if (bi.more)
		return (a_tail);
	return (true);
}

uint64_t
subject_hash(struct str s)
{
	return (XXH3_64bits(s.p, s.n));
}

uint8_t
subject_first_hash(struct str s)
{
	struct subject_iter it = subject_iter(s);
	struct str token;

	subject_next(&it, &token);
	return ((uint8_t)subject_hash(token));
}

static bool
token_is(struct str token, char c)
{
	return (token.n == 1 && token.p[0] == c);
}

static bool
token_is_wildcard(struct str token)
{
	return (token_is(token, '*') || token_is(token, '>'));
}

static bool
any_wildcard(struct str s, bool *tail)
{
	struct subject_iter it = subject_iter(s);
	struct str token;
	bool any = false;

	*tail = false;
	while (subject_next(&it, &token)) {
		any = any || token_is_wildcard(token);
		*tail = *tail || token_is(token, '>');
	}
	return (any);
}

static bool
has_space(struct str token)
{
	size_t i;

	for (i = 0; i < token.n; i++) {
		switch (token.p[i]) {
		case '\t':
		case '\n':
		case '\f':
		case '\r':
		case ' ':
			return (true);
		default:
			break;
		}
	}
	return (false);
}
