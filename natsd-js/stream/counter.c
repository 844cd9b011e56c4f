#include "config.h"

#include <stdio.h>

#include "common/json/pick.h"
#include "common/text/header.h"
#include "common/text/utf8.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/stream/counter.h"
#include "natsd-js/stream/message_get.h"

#define SOURCES "Nats-Counter-Sources"
#define DIGITS_MAX 100000u /* more than a header can bring */
#define DIGITS_PER_STEP 32u

/* An optional sign, and digits. */
static bool
is_number(struct str s)
{
	size_t i = s.n > 0 && (s.p[0] == '+' || s.p[0] == '-');

	if (i == s.n || s.n > DIGITS_MAX)
		return (false);
	for (; i < s.n; i++)
		if (s.p[i] < '0' || s.p[i] > '9')
			return (false);
	return (true);
}

int
counter_check(struct publish *p)
{
	const struct js_headers *h = p->h;

	if (h->increment.n == 0)
		return (0);
	if (!is_number(h->increment))
		return (publish_refuse(p, API_MESSAGE_INCR_INVALID));
	if (!p->stream->config->allow_msg_counter)
		return (publish_refuse(p, API_MESSAGE_INCR_DISABLED));
	if (p->proposed.m.payload.n > 0)
		return (publish_refuse(p, API_MESSAGE_INCR_PAYLOAD));
	if (h->rollup.n + h->expected_stream.n + h->expected_id.n + h->expected_seq.n +
		h->expected_subject_seq.n + h->expected_subject.n > 0)
		return (publish_refuse(p, API_MESSAGE_INCR_INVALID));
	return (0);
}

/* ---- arithmetic on decimal text ---- */

enum operation { ADD, SUBTRACT };

struct decimal {
	bool negative;
	struct str digits; /* without leading zeros, so zero has none */
};

static struct decimal
decimal_of(struct str text)
{
	size_t skip = text.p[0] == '+' || text.p[0] == '-';

	while (skip < text.n && text.p[skip] == '0')
		skip++;
	return ((struct decimal){ text.p[0] == '-', { text.p + skip, text.n - skip } });
}

/* `place` counts from the right. */
static int
digit_at(struct str digits, size_t place)
{
	return (place < digits.n ? digits.p[digits.n - 1 - place] - '0' : 0);
}

/* The magnitude of `large` is at least that of `small`.  The result is terminated. */
static struct str
sum_of(struct arena *memory, struct decimal large, struct decimal small)
{
	size_t places = large.digits.n + 1;
	char *end = (char *)must_have(arena_get(memory, 1 + places + 1)) + 1 + places, *at = end;
	int sign = large.negative == small.negative ? 1 : -1, carry = 0;

	*end = '\0';
	for (size_t place = 0; place < places; place++) {
		int digit = digit_at(large.digits, place) + sign * digit_at(small.digits, place) + carry;

		carry = digit < 0 ? -1 : digit > 9;
		*--at = (char)('0' + digit - 10 * carry);
	}
	while (*at == '0' && at + 1 < end)
		at++;
	if (large.negative && *at != '0')
		*--at = '-';
	steps_take(places / DIGITS_PER_STEP);
	return ((struct str){ at, (size_t)(end - at) });
}

/* Empty: a or b is no number. */
static struct str
compute(struct arena *memory, enum operation op, struct str a, struct str b)
{
	struct decimal x, y;

	if (!is_number(a) || !is_number(b))
		return (STR_NONE);
	x = decimal_of(a);
	y = decimal_of(b);
	y.negative ^= op == SUBTRACT;
	if (x.digits.n > y.digits.n || (x.digits.n == y.digits.n && memcmp(x.digits.p, y.digits.p, x.digits.n) >= 0))
		return (sum_of(memory, x, y));
	return (sum_of(memory, y, x));
}

/* ---- the total ---- */

struct total {
	struct str val;
};
static const struct json_field total_fields[] = { ALWAYS(total, STR, val) };
static const struct json_record total_record = JSON_RECORD("CounterValue", total_fields);

/* Empty: the payload holds none. */
static struct str
total_of(struct arena *memory, struct str payload)
{
	struct total total = { .val = STR_NONE };
	char why[JSON_RECORD_WHY_MAX];

	if (json_record_take(payload, &total_record, &total, memory, false, why) != 0)
		return (STR_NONE);
	return (total.val);
}

/* The n-th word of a Nats-Stream-Source header, from 0; empty: it has fewer. */
static struct str
word(struct str text, unsigned n)
{
	while (n-- > 0)
		(void)str_cut(&text, ' ');
	return (str_cut(&text, ' '));
}

static bool
is_utf8(struct str s)
{
	for (size_t at = 0, n; at < s.n; at += n)
		if ((n = utf8_rune((const uint8_t *)s.p + at, s.n - at)) == 0)
			return (false);
	return (true);
}

/* Frees the index, and returns its object with this member set. */
static struct json_value
with_member(struct arena *memory, struct name_list *index, struct str name, struct json_value value)
{
	struct buf text = BUF_UNBOUNDED;
	struct json_out j;

	must(pick_index_set(index, name, value, memory));
	json_begin(&j, &text, 0);
	pick_index_write(&j, index);
	must(json_end(&j));
	value = (struct json_value){ JSON_OBJECT, must_copy(memory, buf_str(&text)) };
	buf_free(&text);
	name_list_free(index);
	return (value);
}

/* Sets sources[stream][subject] to a number, and returns what it was; empty: the header has another shape. */
static struct str
swap_share(struct arena *memory, struct str *sources, struct str stream, struct str subject, struct str number)
{
	struct json_value all = pick_document(sources->n > 0 ? *sources : STR("{}")), shares, share;
	struct name_list streams = { .count = 0 }, subjects = { .count = 0 };
	char *quoted = must_have(arena_get(memory, number.n + 3));

	must(pick_index(&streams, all, memory));
	shares = pick_indexed(&streams, stream);
	must(pick_index(&subjects, shares, memory));
	share = pick_indexed(&subjects, subject);
	(void)snprintf(quoted, number.n + 3, "\"" STR_FMT "\"", STR_ARG(number));
	*sources = with_member(memory, &streams, stream,
	    with_member(memory, &subjects, subject, (struct json_value){ JSON_STRING, str_of(quoted) })).text;
	if (all.kind != JSON_OBJECT || (shares.kind != JSON_OBJECT && shares.text.n > 0))
		return (STR_NONE);
	return (share.text.n == 0 ? STR("0") : pick_text(share, memory));
}

/* A sourced message carries its origin's total: the increment is the change since the last one. */
static struct str
sourced_increment(struct publish *p, struct str *sources)
{
	struct store_message *m = &p->proposed.m;
	struct str value = total_of(&p->memory, m->payload), stream = word(p->h->source, 0), subject = word(p->h->source, 4);

	if (subject.n == 0)
		subject = m->subject;
	if (!is_number(value) || !is_utf8(stream) || !is_utf8(subject)) /* JSON would change such a name */
		return (STR_NONE);
	value = compute(&p->memory, SUBTRACT, value, swap_share(&p->memory, sources, stream, subject, value));
	if (value.n > 0)
		m->headers = headers_with(&p->memory, m->headers, "Nats-Incr", value);
	return (value);
}

int
counter_add(struct publish *p, const struct publish *earlier)
{
	struct store_message *m = &p->proposed.m, last;
	struct str total = STR("0"), sources = STR_NONE, increment = p->h->increment;
	struct buf *payload = &p->stream->lane->scratch;
	enum result r = RESULT_OK;
	struct err err;

	if (increment.n == 0)
		return (publish_refuse(p, API_MESSAGE_INCR_MISSING));
	if (earlier != NULL)
		last = earlier->proposed.m;
	else
		r = message_last_on(p->stream->stored, m->subject, &last, &err);
	if (r == RESULT_OK) {
		total = total_of(&p->memory, last.payload);
		sources = header_get(last.headers, STR(SOURCES));
	}
	if (p->h->source.n > 0)
		increment = sourced_increment(p, &sources);
	p->total = compute(&p->memory, ADD, total, increment);
	if (p->total.n == 0 || (r != RESULT_OK && r != RESULT_NONE))
		return (publish_refuse(p, API_MESSAGE_COUNTER_BROKEN));
	if (sources.n > 0)
		m->headers = headers_with(&p->memory, m->headers, SOURCES, sources);
	payload->len = 0;
	must(buf_addf(payload, "{\"val\":\"%s\"}", p->total.p));
	m->payload = must_copy(&p->memory, buf_str(payload));
	if (m->headers.n + m->payload.n > (uint64_t)p->stream->js->options->max_payload)
		return (publish_refuse(p, API_STREAM_MESSAGE_EXCEEDS_MAXIMUM));
	return (0);
}
