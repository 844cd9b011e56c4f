#include "config.h"

#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-js/stream/js_stream.h"
#include "tests/fuzz/js/audit.h"
#include "tests/fuzz/js/rig.h"

#define STREAMS_MAX 3u
#define EXPIRY_SLACK_NS (3 * NS_PER_S)

#define EXPECT(s, condition) ((condition) ? (void)0 : bug("stream %s violates %s", (s)->name.p, #condition))

struct seen {
	uint64_t seq;
	int64_t time, expires;
	struct str subject;
	bool replaces_others; /* it may have removed messages of other subjects */
};

struct contents {
	struct arena memory;
	struct str name;
	bool is_in_files;
	struct seen *messages;
	size_t count;
};

static struct contents remembered[STREAMS_MAX];

static struct contents
read_all(const struct js_stream *s)
{
	struct contents c = { .memory = ARENA_INIT, .is_in_files = s->config->storage == STORAGE_FILE };
	size_t most = stream_messages(s->stored);
	struct store_message m;
	struct err err;

	c.name = must_copy(&c.memory, s->name);
	c.messages = must_have(arena_get(&c.memory, (most + 1) * sizeof(*c.messages)));
	for (uint64_t first, last = 0; stream_next_run(s->stored, last + 1, &first, &last, &err) == RESULT_OK;)
		for (uint64_t seq = first; seq <= last; seq++) {
			EXPECT(s, c.count < most && stream_load(s->stored, seq, &m, &err) == RESULT_OK);
			c.messages[c.count++] = (struct seen){ seq, m.time, m.expires, must_copy(&c.memory, m.subject),
				str_eq(header_get(m.headers, STR("Nats-Rollup")), STR("all")) };
		}
	EXPECT(s, c.count == most);
	return (c);
}

/* ---- searches and limits ---- */

static void
count_listed(void *arg, struct str subject, const struct filter_state *state)
{
	(void)subject;
	*(uint64_t *)arg += state->messages;
}

static void
audit_filter(const struct js_stream *s, const struct contents *c, struct str text)
{
	struct stream_filter *f = must_have(stream_filter_new(s->stored, filters_parse(&text, 1)));
	struct filter_state expected = { .messages = 0 }, found;
	uint64_t listed = 0;
	struct store_message m;
	struct err err;

	for (const struct seen *at = c->messages; at < c->messages + c->count; at++) {
		if (!subject_matches(at->subject, text))
			continue;
		EXPECT(s, stream_next(f, expected.last_seq + 1, &m, &err) == RESULT_OK && m.seq == at->seq);
		expected.first_seq = expected.messages++ == 0 ? at->seq : expected.first_seq;
		expected.last_seq = at->seq;
	}
	EXPECT(s, stream_next(f, expected.last_seq + 1, &m, &err) == RESULT_NONE);
	EXPECT(s, stream_filtered(f, 0, &found, &err) == RESULT_OK && memcmp(&found, &expected, sizeof(found)) == 0);
	EXPECT(s, stream_subjects(f, count_listed, &listed, &err) == RESULT_OK && listed == expected.messages);
	stream_filter_free(f);
}

static int
by_subject(const void *a, const void *b)
{
	const struct seen *x = a, *y = b;
	int order = str_cmp(x->subject, y->subject);

	return (order != 0 ? order : (x->seq > y->seq) - (x->seq < y->seq));
}

/* Sorts the messages. */
static void
audit_subjects(const struct js_stream *s, struct contents *c)
{
	uint64_t subjects = 0, in_row = 0;
	struct stream_state state;
	struct store_message m;
	struct err err;

	qsort(c->messages, c->count, sizeof(*c->messages), by_subject);
	for (const struct seen *at = c->messages, *end = at + c->count; at < end; at++) {
		in_row++;
		if (at + 1 < end && str_eq(at[1].subject, at->subject))
			continue;
		EXPECT(s, s->limits.max_per_subject == 0 || in_row <= s->limits.max_per_subject);
		EXPECT(s, stream_last(s->stored, at->subject, UINT64_MAX, &m, &err) == RESULT_OK && m.seq == at->seq);
		subjects++;
		in_row = 0;
	}
	stream_state(s->stored, &state);
	EXPECT(s, state.subjects == subjects);
}

void
audit_streams(void)
{
	static const char *const filters[] = { "*.*", "*.a", "*.*.>", "*.a.*" };
	const struct js_stream *s;

	NAME_LIST_FOREACH(s, &rig_account()->streams) {
		struct contents c = read_all(s);

		for (size_t i = 0; i < sizeof(filters) / sizeof(*filters); i++)
			audit_filter(s, &c, str_of(filters[i]));
		audit_subjects(s, &c);
		EXPECT(s, s->limits.discard_new || s->limits.max_msgs == 0 || c.count <= s->limits.max_msgs);
		EXPECT(s, s->limits.discard_new || s->limits.max_bytes == 0 || stream_bytes(s->stored) <= s->limits.max_bytes);
		arena_free(&c.memory);
	}
}

/* ---- expiry ---- */

static int64_t
end_of(const struct js_stream *s, const struct seen *m)
{
	if (m->expires != 0)
		return (s->config->allow_msg_ttl ? m->expires : TIMER_NEVER);
	return (s->config->max_age > 0 ? later(m->time, s->config->max_age) : TIMER_NEVER);
}

void
audit_expiry(void)
{
	const struct js_stream *s;

	NAME_LIST_FOREACH(s, &rig_account()->streams) {
		struct contents c = read_all(s);

		for (size_t i = 0; i < c.count; i++)
			EXPECT(s, s->config->sealed || end_of(s, &c.messages[i]) > wall_now().ns - EXPIRY_SLACK_NS);
		arena_free(&c.memory);
	}
}

/* ---- losses ---- */

static bool
keeps_messages(const struct js_stream *s)
{
	const struct stream_config *c = s->config;

	return (c->retention == RETENTION_LIMITS && c->max_age == 0 && c->max_msgs <= 0 && c->max_bytes <= 0 &&
	    !c->allow_msg_ttl && !c->allow_msg_schedules && c->mirror == NULL && c->sources.n == 0);
}

void
audit_remember(void)
{
	const struct js_stream *s;
	unsigned n = 0;

	NAME_LIST_FOREACH(s, &rig_account()->streams)
		if (keeps_messages(s) && n < STREAMS_MAX)
			remembered[n++] = read_all(s);
}

/* The messages that are new since are the last ones. */
static bool
may_be_replaced(const struct seen *old, const struct contents *before, const struct contents *now)
{
	for (size_t i = now->count; i > 0 && now->messages[i - 1].seq > before->messages[before->count - 1].seq; i--)
		if (now->messages[i - 1].replaces_others || str_eq(now->messages[i - 1].subject, old->subject))
			return (true);
	return (false);
}

static void
audit_survivors(const struct js_stream *s, const struct contents *before)
{
	struct contents now = read_all(s);
	const struct seen *at = now.messages, *end = at + now.count;

	for (const struct seen *old = before->messages; old < before->messages + before->count; old++) {
		while (at < end && at->seq < old->seq)
			at++;
		EXPECT(s, (at < end && at->seq == old->seq && str_eq(at->subject, old->subject)) || may_be_replaced(old, before, &now));
	}
	arena_free(&now.memory);
}

void
audit_remembered(void)
{
	for (struct contents *c = remembered; c < remembered + STREAMS_MAX && c->name.n > 0; c++) {
		const struct js_stream *s = js_stream_find(rig_account(), c->name);

		if (s != NULL)
			audit_survivors(s, c);
		else if (c->is_in_files)
			bug("stream %s is gone", c->name.p);
		arena_free(&c->memory);
		*c = (struct contents){ .count = 0 };
	}
}
