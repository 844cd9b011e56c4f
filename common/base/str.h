/*
 * str - a borrowed run of bytes: a pointer and a length, no terminator, no owner.
 *
 * Lives as long as the memory it points into (a read buffer, a frame, a literal).
 */
#ifndef COMMON_STR_H
#define COMMON_STR_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>
#include <strings.h>

struct str {
	const char *p;
	size_t n;
};

#define STR(literal) ((struct str){ .p = (literal), .n = sizeof(literal) - 1 })
#define STR_NONE ((struct str){ .p = NULL, .n = 0 })
#define STR_FMT "%.*s"
#define STR_ARG(s) (int)(s).n, (s).p

static inline struct str
str_of(const char *z)
{
	return ((struct str){ .p = z, .n = z == NULL ? 0 : strlen(z) });
}

static inline bool
str_eq(struct str a, struct str b)
{
	return (a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0));
}

static inline bool
str_eq_any_case(struct str s, const char *word)
{
	return (s.n == strlen(word) && (s.n == 0 || strncasecmp(s.p, word, s.n) == 0));
}

/* str_cmp - < 0, 0, > 0 in the order of their bytes; one that the other begins with is before it. */
static inline int
str_cmp(struct str a, struct str b)
{
	size_t n = a.n < b.n ? a.n : b.n;
	int c = n == 0 ? 0 : memcmp(a.p, b.p, n);

	return (c != 0 ? c : (a.n > b.n) - (a.n < b.n));
}

static inline bool
str_starts(struct str s, struct str prefix)
{
	return (s.n >= prefix.n && memcmp(s.p, prefix.p, prefix.n) == 0);
}

static inline bool
str_ends(struct str s, struct str suffix)
{
	return (s.n >= suffix.n && memcmp(s.p + s.n - suffix.n, suffix.p, suffix.n) == 0);
}

/* str_eq_fold - equal but for the case of ASCII letters; for text without NUL. */
static inline bool
str_eq_fold(struct str a, struct str b)
{
	return (a.n == b.n && (a.n == 0 || strncasecmp(a.p, b.p, a.n) == 0));
}

/* str_cut - what precedes the first separator.  *s becomes what follows it; STR_NONE without one. */
static inline struct str
str_cut(struct str *s, char separator)
{
	const char *at = s->n == 0 ? NULL : memchr(s->p, separator, s->n);
	struct str head = { s->p, at == NULL ? s->n : (size_t)(at - s->p) };

	*s = at == NULL ? STR_NONE : (struct str){ at + 1, s->n - head.n - 1 };
	return (head);
}

/* str_terminate - copies as much as fits into `size` bytes with a terminator. */
static inline void
str_terminate(char *to, size_t size, struct str s)
{
	size_t n = s.n < size ? s.n : size - 1;

	if (n > 0)
		memcpy(to, s.p, n);
	to[n] = '\0';
}

/* str_trim - without the white space at both ends. */
static inline struct str
str_trim(struct str s)
{
	while (s.n > 0 && memchr(" \t\r\n", s.p[s.n - 1], 4) != NULL)
		s.n--;
	while (s.n > 0 && memchr(" \t\r\n", s.p[0], 4) != NULL)
		s = (struct str){ s.p + 1, s.n - 1 };
	return (s);
}

/* OpenBSD's printf reports a null pointer to syslog, even with a precision of 0. */
#ifdef __OpenBSD__
#undef STR_ARG
#define STR_ARG(s) (int)(s).n, ((s).p != NULL ? (s).p : "")
#endif

#endif
