#include "config.h"

#include <ctype.h>
#include <strings.h>

#include "common/json/json_out.h"
#include "common/text/header.h"
#include "natsd-front/import/sampling.h"

#define KEY_MAX 256 /* headers with longer names are not copied */

/* The headers of each system.  A name that ends in `-` is a prefix. */
static const char *const jaeger[] = { "Uber-Trace-Id", "Uberctx-", NULL };
static const char *const zipkin[] = { "X-B3-Sampled", "X-B3-TraceId", "X-B3-ParentSpanId",
	"X-B3-SpanId", NULL };
static const char *const zipkin_single[] = { "B3", NULL };
static const char *const w3c[] = { "Traceparent", "Tracestate", NULL };

static bool
key_is(struct str key, const char *name)
{
	size_t n = strlen(name);

	return ((name[n - 1] == '-' ? key.n >= n : key.n == n) && strncasecmp(key.p, name, n) == 0);
}

static bool
find(struct str headers, const char *name, struct str *value)
{
	struct str key;

	for (size_t at = 0; header_next(headers, &at, &key, value);)
		if (key_is(key, name))
			return (true);
	return (false);
}

/* What follows the nth separator; empty if there are fewer. */
static struct str
behind(struct str value, char separator, unsigned n)
{
	for (; n > 0 && value.n > 0; value.p++, value.n--)
		n -= *value.p == separator;
	return (value);
}

/* One or two hexadecimal digits with the lowest bit set. */
static bool
is_sampled(struct str flags)
{
	static const char odd[] = "13579bdfBDF";

	return ((flags.n == 1 || flags.n == 2) && isxdigit((unsigned char)flags.p[0]) &&
	    memchr(odd, flags.p[flags.n - 1], sizeof(odd) - 1) != NULL);
}

/* The headers to copy; NULL: the request is not sampled. */
static const char *const *
decide(struct str headers)
{
	struct str value, rest;

	if (find(headers, "Uber-Trace-Id", &value))
		return (is_sampled(behind(value, ':', 3)) ? jaeger : NULL);
	if (find(headers, "X-B3-Sampled", &value) &&
	    (str_eq(value, STR("0")) || str_eq(value, STR("1"))))
		return (value.p[0] == '1' ? zipkin : NULL);
	if (find(headers, "X-B3-TraceId", &value))
		return (zipkin);
	if (find(headers, "B3", &value)) {
		rest = behind(value, '-', 2);
		if (str_eq(value, STR("0")) || str_eq(rest, STR("0")) || str_starts(rest, STR("0-")))
			return (NULL);
		return (zipkin_single);
	}
	if (!find(headers, "Traceparent", &value))
		return (NULL);
	rest = behind(value, '-', 3);
	return (rest.n == 2 && rest.p[0] <= '7' && is_sampled(rest) ? w3c : NULL);
}

/* With the name as HTTP writes it: X-B3-Traceid. */
static void
put_header(struct json_out *j, struct str key, struct str value)
{
	char name[KEY_MAX];

	for (size_t i = 0; i < key.n; i++) {
		int c = (unsigned char)key.p[i];

		name[i] = (char)(i == 0 || key.p[i - 1] == '-' ? toupper(c) : tolower(c));
	}
	json_key_str(j, (struct str){ name, key.n });
	json_array_begin(j);
	json_str(j, value);
	json_array_end(j);
}

bool
sampling_wanted(struct str headers, struct buf *out)
{
	const char *const *names = decide(headers);
	struct str key, value;
	struct json_out j;

	if (names == NULL)
		return (false);
	json_begin(&j, out, 0);
	json_object_begin(&j);
	for (; *names != NULL; names++)
		for (size_t at = 0; header_next(headers, &at, &key, &value);)
			if (key.n <= KEY_MAX && key_is(key, *names))
				put_header(&j, key, value);
	json_object_end(&j);
	return (json_end(&j) == 0);
}
