#include "config.h"

#include <strings.h>

#include "common/base/must.h"
#include "common/base/num.h"
#include "common/text/duration.h"
#include "common/text/header.h"
#include "natsd-js/store/store.h"
#include "natsd-js/stream/headers.h"

#define FIRST_LINE STR("NATS/1.0\r\n")
#define CRLF STR("\r\n")

/* Cuts a line off *rest, without its CR LF. */
static bool
next_line(struct str *rest, struct str *line)
{
	const char *end = rest->n == 0 ? NULL : memmem(rest->p, rest->n, "\r\n", 2);

	if (end == NULL)
		return (false);
	*line = (struct str){ rest->p, (size_t)(end - rest->p) };
	*rest = (struct str){ end + 2, rest->n - line->n - 2 };
	return (true);
}

static void
read_line(struct js_headers *h, struct str line)
{
	static const struct {
		struct str name;
		size_t offset;
	} known[] = {
#define ROW(member, name) { { "Nats-" name, sizeof(name) + 4 }, offsetof(struct js_headers, member) },
		JS_HEADER_LIST(ROW)
	};
	const char *at = memchr(line.p, ':', line.n), *end = line.p + line.n;
	struct str name;

	if (at == NULL)
		return;
	name = (struct str){ line.p, (size_t)(at - line.p) };
	for (at++; at < end && *at == ' ';)
		at++;
	for (size_t i = 0; i < sizeof(known) / sizeof(*known); i++) {
		struct str *value = (void *)((char *)h + known[i].offset);

		if (value->p == NULL && str_eq(name, known[i].name)) {
			*value = (struct str){ at, (size_t)(end - at) };
			return;
		}
	}
}

void
headers_read(struct js_headers *h, struct str block)
{
	struct str line;

	*h = (struct js_headers){ .id = STR_NONE };
	(void)next_line(&block, &line);
	while (next_line(&block, &line))
		if (str_starts(line, STR("Nats-")))
			read_line(h, line);
}

static bool
begins_with_any(struct str line, const char *const *prefixes)
{
	while (*prefixes != NULL && !str_starts(line, str_of(*prefixes)))
		prefixes++;
	return (*prefixes != NULL);
}

struct str
headers_without(struct arena *memory, struct str block, const char *const *prefixes)
{
	struct str line;
	char *text, *at;

	if (!next_line(&block, &line))
		return (STR_NONE);
	at = text = must_have(arena_get(memory, FIRST_LINE.n + block.n + CRLF.n));
	(void)str_place(&at, FIRST_LINE);
	while (next_line(&block, &line))
		if (line.n > 0 && !begins_with_any(line, prefixes))
			(void)str_place(&at, (struct str){ line.p, line.n + CRLF.n });
	if (at == text + FIRST_LINE.n)
		return (STR_NONE);
	(void)str_place(&at, CRLF);
	return ((struct str){ text, (size_t)(at - text) });
}

struct str
headers_with(struct arena *memory, struct str block, const char *name, struct str value)
{
	struct buf out = BUF_UNBOUNDED;

	must(header_set(&out, block, str_of(name), value));
	block = must_copy(memory, buf_str(&out));
	buf_free(&out);
	return (block);
}

void
headers_begin(struct buf *out, struct str own)
{
	out->len = 0;
	must(buf_add_str(out, own.n > FIRST_LINE.n ? (struct str){ own.p, own.n - 2 } : FIRST_LINE));
}

void
headers_add(struct buf *out, const char *name, struct str value)
{
	size_t bytes = strlen(name) + value.n + 4;
	char *at = must_have(buf_room(out, bytes));

	(void)str_place(&at, str_of(name));
	(void)str_place(&at, STR(": "));
	(void)str_place(&at, value);
	(void)str_place(&at, CRLF);
	out->len += bytes;
}

void
headers_add_number(struct buf *out, const char *name, uint64_t value)
{
	char text[20];

	headers_add(out, name, (struct str){ text, num_put_u64(text, value) });
}

struct str
headers_end(struct buf *out)
{
	must(buf_add_str(out, CRLF));
	return (buf_str(out));
}

void
headers_add_place(struct buf *out, struct str stream, const struct store_message *m)
{
	char text[JSON_WHEN_MAX];

	headers_add(out, "Nats-Stream", stream);
	headers_add(out, "Nats-Subject", m->subject);
	headers_add_number(out, "Nats-Sequence", m->seq);
	headers_add(out, "Nats-Time-Stamp", time_text(m->time, text));
}

struct str
time_text(int64_t ns, char text[JSON_WHEN_MAX])
{
	struct json_when when = { .said = true, .seconds = ns / NS_PER_S - (ns % NS_PER_S < 0),
		.ns = (uint32_t)((ns % NS_PER_S + NS_PER_S) % NS_PER_S) };

	return (str_of(json_when_print(&when, text)));
}

int
ttl_parse(struct str text, int64_t *ns)
{
	uint64_t seconds;

	if (text.n == 5 && strncasecmp(text.p, "never", 5) == 0)
		*ns = INT64_MAX;
	else if (num_parse_u64(text, 1, INT64_MAX / NS_PER_S, &seconds) == 0)
		*ns = (int64_t)seconds * NS_PER_S;
	else if (duration_parse(text, ns, NULL) == 0 && *ns >= NS_PER_S)
		*ns -= *ns % NS_PER_S;
	else
		return (-1);
	return (0);
}

bool
headers_purge_key(struct str block)
{
	return (str_eq(header_get(block, STR("KV-Operation")), STR("PURGE")));
}

struct filter
headers_purge_filter(const struct store_message *m, struct str subject)
{
	bool as_filter = subject_has_wildcard(subject) &&
	    (headers_purge_key(m->headers) || (m->logged && header_get(m->headers, STR(LITERAL_HEADER)).n == 0));

	return (as_filter ? filter_parse(subject) : filter_only(subject));
}
