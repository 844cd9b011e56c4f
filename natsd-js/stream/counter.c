#include "config.h"

#include <jansson.h>

#include "common/text/header.h"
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

/* Sets all[stream][subject] and returns what it was; empty: `all` has another shape. */
static struct str
swap_share(struct arena *memory, json_t *all, struct str stream, struct str subject, struct str value)
{
	json_t *shares = json_object_getn(all, stream.p, stream.n), *share;
	struct str before;

	if (shares == NULL && json_object_setn_new(all, stream.p, stream.n, shares = json_object()) != 0)
		return (STR_NONE);
	share = json_object_getn(shares, subject.p, subject.n);
	before = share == NULL ? STR("0") : must_copy(memory, str_of(json_string_value(share)));
	if (json_object_setn_new(shares, subject.p, subject.n, json_stringn(value.p, value.n)) != 0)
		return (STR_NONE);
	return (before);
}

/* A sourced message carries its origin's total: the increment is the change since the last one. */
static struct str
sourced_increment(struct publish *p, struct str *sources)
{
	json_t *all = sources->n == 0 ? json_object() : json_loadb(sources->p, sources->n, 0, NULL);
	struct store_message *m = &p->proposed.m;
	struct str value = total_of(&p->memory, m->payload), subject = word(p->h->source, 4), change;
	char *text;

	change = compute(&p->memory, SUBTRACT, value, swap_share(&p->memory, all, word(p->h->source, 0),
	    subject.n > 0 ? subject : m->subject, value));
	if (change.n > 0) {
		text = must_have(json_dumps(all, JSON_COMPACT | JSON_SORT_KEYS));
		*sources = must_copy(&p->memory, str_of(text));
		m->headers = headers_with(&p->memory, m->headers, "Nats-Incr", change);
		free(text);
	}
	json_decref(all);
	return (change);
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
		r = message_last(p->stream->stored, NULL, m->subject, &last, &err);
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
