/*
 * Which message a reply shows, and whether it shows all of it: subject, time, headers and payload.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/text/base64.h"
#include "tests/sim/cluster/work/work.h"

/* ---- header lines ---- */

static const char *
lines_of(struct str block)
{
	struct str lines = block;

	(void)str_cut(&lines, '\n');
	return (lines.n < 2 ? "" : text_of("%.*s", (int)lines.n - 2, lines.p));
}

static const char *
lines_without(const char *lines, const char *prefix)
{
	const char *kept = "";

	for (struct str rest = str_of(lines); rest.n > 0;) {
		struct str line = str_cut(&rest, '\n');

		if (!str_starts(line, str_of(prefix)))
			kept = text_of("%s" STR_FMT "\n", kept, STR_ARG(line));
	}
	return (kept);
}

/* The last line with that beginning, and all that follow; else the end. */
static const char *
last_line(const char *lines, const char *beginning)
{
	const char *found = lines + strlen(lines);

	for (const char *line = lines; *line != '\0'; line = strchr(line, '\n') + 1)
		if (str_starts(str_of(line), str_of(beginning)))
			found = line;
	return (found);
}

const char *
stored_header(const struct stored *m, const char *key)
{
	const char *beginning = text_of("%s: ", key), *line = last_line(m->headers, beginning);

	return (*line == '\0' ? "" : text_of("%.*s", (int)(strcspn(line, "\r") - strlen(beginning)), line + strlen(beginning)));
}

static uint64_t
number_in(struct str text)
{
	uint64_t number = 0;

	(void)num_parse_u64(text, 1, UINT64_MAX, &number);
	return (number);
}

/* ---- the three forms of a message ---- */

static struct str
decoded(const char *base64)
{
	size_t room = strlen(base64);
	uint8_t *bytes = allocate(room + 1);
	size_t n = base64_decode_std(str_of(base64), bytes, room);

	return ((struct str){ (char *)bytes, n == SIZE_MAX ? 0 : n });
}

struct stored
stored_from_get(const struct reply *r)
{
	return ((struct stored){ .request = r->request, .seq = reply_number(r, "message.seq"),
	    .subject = reply_text(r, "message.subject"), .time = wall_parse(reply_text(r, "message.time")),
	    .headers = lines_of(decoded(reply_text(r, "message.hdrs"))), .payload = decoded(reply_text(r, "message.data")) });
}

struct stored
stored_from_direct_get(const struct reply *r)
{
	const char *lines = lines_of(r->packet->headers);

	return ((struct stored){ .request = r->request, .seq = number_in(str_of(reply_header(r, "Nats-Sequence"))),
	    .subject = reply_header(r, "Nats-Subject"), .time = wall_parse(reply_header(r, "Nats-Time-Stamp")),
	    .headers = text_of("%.*s", (int)(last_line(lines, "Nats-Stream: ") - lines), lines), .payload = r->packet->payload });
}

struct stored
stored_from_delivery(const struct reply *r)
{
	const struct packet *p = r->packet;

	return ((struct stored){ .request = r->request, .seq = ack_token(p->reply, ACK_SEQ), .subject = p->subject.p,
	    .time = (int64_t)ack_token(p->reply, ACK_TIME) - WALL_ORIGIN + TIME_ORIGIN, .headers = lines_of(p->headers),
	    .payload = p->payload });
}

uint64_t
stored_size(const struct stream *s, const struct stored *m)
{
	size_t block = m->headers[0] == '\0' ? 0 : strlen("NATS/1.0\r\n\r\n") + strlen(m->headers);
	size_t overhead = s->in_memory ? 16 : block > 0 ? 34 : 30;

	return (overhead + strlen(m->subject) + block + m->payload.n);
}

/* ---- what each kind of stream makes of a message ---- */

static const char *
mirrored_headers(const struct message *m)
{
	return (lines_without(lines_without(m->headers, "Nats-Expected-"), "Nats-Batch-"));
}

/* "Nats-Stream-Source: <stream> <sequence> ..." */
static const char *
sourced_headers(const struct stream *s, struct message *m, const struct stored *shown)
{
	struct str value = str_of(stored_header(shown, "Nats-Stream-Source"));
	uint64_t seq;

	(void)str_cut(&value, ' ');
	if ((seq = number_in(str_cut(&value, ' '))) != 0)
		message_has_seq(m, seq, shown->request->number);
	return (text_of("%sNats-Stream-Source: %s %" PRIu64 " " STR_FMT "\r\n", mirrored_headers(m), s->origin->name, m->seq,
	    STR_ARG(value)));
}

static const char *
letter_headers(const struct stream *s, struct message *m, const struct stored *shown)
{
	const char *time = stored_header(shown, "Nats-Time-Stamp");

	message_has_seq(m, number_in(str_of(stored_header(shown, "Nats-Sequence"))), shown->request->number);
	message_has_time(m, wall_parse(time), shown->request->number);
	return (text_of("%sNats-Stream: %s\r\nNats-Subject: %s\r\nNats-Sequence: %" PRIu64 "\r\nNats-Time-Stamp: %s\r\n"
	    "Nats-Consumer: " CONSUMER "\r\nNats-Num-Delivered: %u\r\n", lines_without(m->headers, "Nats-"), s->origin->name,
	    stream_subject(s->origin, m->key), m->seq, time, MAX_DELIVER));
}

static const char *
expected_headers(const struct stream *s, struct message *m, const struct stored *shown)
{
	if (s->kind == SOURCED)
		return (sourced_headers(s, m, shown));
	if (s->kind == LETTERS)
		return (letter_headers(s, m, shown));
	return (s->kind == MIRROR ? mirrored_headers(m) : m->headers);
}

/* ---- recognising ---- */

static struct message *
message_with(struct str payload)
{
	struct str rest = payload, name = str_cut(&rest, '~');
	struct message *m;
	char *expected;

	if (name.n < 2 || (m = message_numbered(number_in((struct str){ name.p + 1, name.n - 1 }))) == NULL)
		return (NULL);
	expected = message_payload(m);
	if (!str_eq(payload, (struct str){ expected, m->bytes }))
		m = NULL;
	free(expected);
	return (m);
}

/* As in nats-server, a transform leaves a subject with a wildcard as it is. */
static const char *
expected_subject(const struct stream *s, const struct message *m)
{
	if (s->kind == MIRROR || (s->kind == SOURCED && m->key > s->origin->keys + AUDIT_KEY))
		return (stream_subject(s->origin, m->key));
	return (stream_subject(s, s->kind == LETTERS ? 0 : m->key));
}

struct message *
stream_recognise(struct stream *s, const struct stored *shown)
{
	const struct stream *origin = s->origin != NULL ? s->origin : s;
	struct message *m = message_with(shown->payload);
	unsigned request = shown->request->number;
	const char *headers;

	JUDGE(RULE_CORRUPT, s->name, m == NULL || m->history != &origin->history || strcmp(shown->subject, expected_subject(s, m)) != 0,
	    "#%u shows at sequence %" PRIu64 " what nobody has published: %.60s %.20s", request, shown->seq, shown->subject,
	    shown->payload.p);
	headers = expected_headers(s, m, shown);
	JUDGE(RULE_HEADERS, s->name, strcmp(shown->headers, headers) != 0, "#%u shows m%u with \"%s\" instead of \"%s\"",
	    request, m->number, shown->headers, headers);
	if ((s->kind & (LETTERS | SOURCED)) != 0) {
		copy_seen(s, m, shown);
	} else {
		message_has_seq(m, shown->seq, request);
		message_has_time(m, shown->time, request);
	}
	s->highest_seq = MAX(s->highest_seq, shown->seq);
	return (m);
}

bool
is_from_mirror(const struct stream *s, const struct reply *r)
{
	return (s->mirror != NULL && succeeded(r) && strcmp(reply_header(r, "Nats-Stream"), s->mirror->name) == 0);
}

struct message *
direct_message(struct stream *s, const struct reply *r)
{
	struct stored shown = stored_from_direct_get(r);

	return (stream_recognise(is_from_mirror(s, r) ? s->mirror : s, &shown));
}
