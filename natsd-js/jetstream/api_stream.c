/*
 * What is asked about streams (jetstream-streams.md 3).
 */
#include "config.h"

#include <string.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/consumer/consumer.h"

#define NAMES_PAGE 1024u
#define LIST_PAGE 256u
#define SUBJECTS_PAGE 100000u
#define REFUSE(c, error) api_fail(&(c)->why, error, NULL, NULL)

/* ---- bodies ---- */

struct paged {
	int64_t offset;
	struct str subject, subjects_filter;
	bool deleted_details;
};

static const struct json_field list_fields[] = { ALWAYS(paged, INT, offset), ALWAYS(paged, STR, subject) };
static const struct json_field info_fields[] = { ALWAYS(paged, INT, offset), ALWAYS(paged, BOOL, deleted_details),
	ALWAYS(paged, STR, subjects_filter) };
static const struct json_record list_record = JSON_RECORD("JSApiStreamNamesRequest", list_fields),
    info_record = JSON_RECORD("JSApiStreamInfoRequest", info_fields);

struct purge {
	uint64_t seq, keep;
	struct str filter;
};

static const struct json_field purge_fields[] = { ALWAYS(purge, UINT64, seq), ALWAYS(purge, STR, filter),
	ALWAYS(purge, UINT64, keep) };
static const struct json_record purge_record = JSON_RECORD("JSApiStreamPurgeRequest", purge_fields);

/* ---- what a stream says of itself ---- */

static struct wall
time_of(struct stream *stored, uint64_t seq)
{
	struct store_message m;
	struct err err;

	return (stream_load(stored, seq, &m, &err) == STORE_OK ? (struct wall){ .ns = m.time } : JSON_TIME_ZERO);
}

static void
write_deleted(struct json_out *j, struct stream *stored, const struct stream_state *st)
{
	struct stream_filter *all = stream_filter_new(stored, NULL, 0);
	uint64_t seq = st->first_seq;
	struct store_message m;
	struct err err;

	json_key(j, "deleted");
	json_array_begin(j);
	for (; all != NULL && seq <= st->last_seq && stream_next(all, seq, &m, &err) == STORE_OK; seq = m.seq + 1)
		for (; seq < m.seq; seq++)
			json_u64(j, seq);
	for (; seq <= st->last_seq; seq++)
		json_u64(j, seq);
	json_array_end(j);
	stream_filter_free(all);
}

struct counting {
	struct json_out *j;
	uint64_t n;
};

static void
write_subject(void *arg, struct str subject, const struct filter_state *st)
{
	struct counting *c = arg;

	if (c->n++ >= SUBJECTS_PAGE)
		return;
	json_key_str(c->j, subject);
	json_u64(c->j, st->messages);
}

/* How many; an object only when there are any. */
static uint64_t
write_subjects(struct json_out *j, struct stream *stored, struct str filter)
{
	struct stream_filter *f = filter.n == 0 ? NULL : stream_filter_new(stored, &filter, 1);
	struct counting c = { .j = j };
	struct filter_state st;
	struct err err;

	if (f != NULL && stream_filtered(f, 0, &st, &err) == STORE_OK && st.messages > 0) {
		json_key(j, "subjects");
		json_object_begin(j);
		(void)stream_subjects(f, write_subject, &c, &err);
		json_object_end(j);
	}
	stream_filter_free(f);
	return (c.n);
}

static uint64_t
write_state(struct json_out *j, const struct js_stream *s, const struct paged *asked)
{
	struct stream *stored = s->stored;
	struct stream_state st;
	uint64_t subjects = 0;

	stream_state(stored, &st);
	if (s->counted_at > st.last_time)
		st.last_time = s->counted_at;
	json_key(j, "state");
	json_object_begin(j);
	json_ku64(j, "messages", st.messages);
	json_ku64(j, "bytes", st.bytes);
	json_ku64(j, "first_seq", st.last_seq == 0 ? 0 : st.first_seq); /* 0: it was never used */
	json_ktime(j, "first_ts", st.messages == 0 ? JSON_TIME_ZERO : time_of(stored, st.first_seq), false);
	json_ku64(j, "last_seq", st.last_seq);
	json_ktime(j, "last_ts", st.last_time == 0 ? JSON_TIME_ZERO : (struct wall){ .ns = st.last_time }, false);
	json_ku64_oe(j, "num_subjects", st.subjects);
	if (asked != NULL)
		subjects = write_subjects(j, stored, asked->subjects_filter);
	json_ku64_oe(j, "num_deleted", st.deleted);
	if (asked != NULL && asked->deleted_details && st.deleted > 0)
		write_deleted(j, stored, &st);
	json_ku64(j, "consumer_count", s->consumer_count);
	json_object_end(j);
	return (subjects);
}

static void
write_config(struct json_out *j, const struct js_stream *s)
{
	json_key(j, "config");
	stream_config_write(j, s->config, true);
	json_ktime(j, "created", (struct wall){ .ns = stream_created(s->stored) }, false);
}

/* ---- created, changed, gone ---- */

static const struct stream_config *
find_config(void *arg, struct str name)
{
	const struct js_stream *s = js_stream_find(arg, name);

	return (s == NULL ? NULL : s->config);
}

static int
check(struct api_call *c, struct stream_config *config, const struct js_stream *self)
{
	const struct stream_around around = { .standalone = true, .find = find_config, .arg = c->account };

	if (stream_config_check(config, &around, &c->why) != 0)
		return (-1);
	for (const struct js_stream *s = c->account->streams; s != NULL; s = s->next)
		if (s != self && stream_config_meets(s->config, config))
			return (REFUSE(c, API_STREAM_SUBJECT_OVERLAP));
	return (0);
}

int
api_stream_create(struct api_call *c)
{
	struct stream_config *config = stream_config_read(c->rq->msg.payload, true, &c->why);
	struct js_stream *s;
	int rc;

	if (config == NULL)
		return (-1);
	s = js_stream_find(c->account, c->stream);
	rc = stream_config_may_create(config, c->stream, &c->why);
	if (rc == 0)
		rc = check(c, config, s);
	if (rc == 0 && s != NULL)
		rc = stream_config_same(config, s->config) ? 1 : REFUSE(c, API_STREAM_NAME_EXIST);
	if (rc == 0)
		rc = js_stream_create(c->js, c->account, config, c->rq->link, &s, &c->why);
	else
		stream_config_free(config);
	if (rc < 0)
		return (-1);
	write_config(c->j, s);
	(void)write_state(c->j, s, NULL);
	json_ktime(c->j, "ts", wall_now(), false);
	json_kbool(c->j, "did_create", true);
	return (0);
}

static void
write_cluster(struct api_call *c)
{
	json_key(c->j, "cluster");
	json_object_begin(c->j);
	json_kstr(c->j, "leader", str_of(c->js->options->server_name[0] != '\0' ? c->js->options->server_name :
	    c->js->options->server_id));
	json_object_end(c->j);
}

int
api_stream_update(struct api_call *c)
{
	struct stream_config *config = stream_config_read(c->rq->msg.payload, true, &c->why);
	struct js_stream *s = NULL;
	int rc = config == NULL ? -1 : check(c, config, js_stream_find(c->account, c->stream));

	if (rc == 0 && !str_eq(config->name, c->stream))
		rc = REFUSE(c, API_STREAM_MISMATCH);
	if (rc == 0 && (s = api_stream(c)) == NULL)
		rc = -1;
	if (rc == 0)
		rc = stream_config_may_replace(s->config, config, &c->why);
	if (rc == 0)
		rc = js_stream_update(c->js, s, config, c->rq->link, &c->why);
	if (rc != 0) {
		stream_config_free(config);
		return (-1);
	}
	write_config(c->j, s);
	(void)write_state(c->j, s, NULL);
	json_ktime(c->j, "ts", wall_now(), false);
	return (0);
}

int
api_stream_delete(struct api_call *c)
{
	struct js_stream *s;

	if (!api_is_empty(c->rq->msg.payload))
		return (REFUSE(c, API_NOT_EMPTY_REQUEST));
	s = api_stream(c);
	if (s == NULL || js_stream_delete(c->js, s, c->rq->link, &c->why) != 0)
		return (-1);
	json_kbool(c->j, "success", true);
	return (0);
}

int
api_stream_purge(struct api_call *c)
{
	struct arena memory = ARENA_INIT;
	struct purge p = { .seq = 0 };
	struct js_stream *s = NULL;
	uint64_t purged = 0, more;
	enum store_result r;
	unsigned tries = 0;
	struct err err;
	int rc = api_read_optional(c, &purge_record, &p, &memory);

	if (rc == 0 && p.seq > 0 && p.keep > 0)
		rc = REFUSE(c, API_BAD_REQUEST);
	if (rc == 0 && (s = api_stream(c)) == NULL)
		rc = -1;
	if (rc == 0 && s->config->sealed)
		rc = REFUSE(c, API_STREAM_SEALED);
	if (rc == 0 && s->config->deny_purge)
		rc = api_fail(&c->why, API_STREAM_PURGE_FAILED, "stream purge not permitted", NULL);
	if (rc != 0 || p.seq == 1) {
		arena_free(&memory);
		json_kbool(c->j, "success", true);
		json_ku64(c->j, "purged", 0);
		return (rc);
	}
	do {
		more = 0;
		if (p.filter.n > 0 && !str_eq(p.filter, STR(">")))
			r = stream_purge_filter(s->stored, p.filter, p.seq, p.keep, &more, &err);
		else if (p.seq > 0)
			r = stream_purge_below(s->stored, p.seq, &more, &err);
		else if (p.keep > 0)
			r = stream_purge_keep(s->stored, p.keep, &more, &err);
		else
			r = stream_purge_all(s->stored, &more, &err);
		purged += more;
		tries = more > 0 ? 0 : tries;
	} while (js_again(c->js, r, &tries));
	arena_free(&memory);
	if (r != STORE_OK)
		return (api_fail(&c->why, API_STREAM_GENERAL, err.text, NULL));
	if (purged > 0)
		consumers_purged(c->js, s);
	json_kbool(c->j, "success", true);
	json_ku64(c->j, "purged", purged);
	return (0);
}

/* ---- asked about ---- */

int
api_stream_info(struct api_call *c)
{
	struct arena memory = ARENA_INIT;
	struct paged asked = { .offset = 0 };
	struct buf body = BUF_INIT(32u << 20);
	struct json_out *outer = c->j, j;
	struct js_stream *s = NULL;
	uint64_t subjects = 0;
	int rc = api_read_optional(c, &info_record, &asked, &memory);

	if (rc == 0 && (s = api_stream(c)) == NULL)
		rc = -1;
	if (rc == 0) { /* how many subjects there are stands before what says them */
		json_begin(&j, &body, 0);
		json_object_begin(&j);
		c->j = &j;
		write_config(&j, s);
		subjects = write_state(&j, s, &asked);
		write_cluster(c);
		json_ktime(&j, "ts", wall_now(), false);
		json_object_end(&j);
		c->j = outer;
		json_ku64(outer, "total", subjects);
		json_ku64(outer, "offset", subjects > 0 && asked.offset > 0 ? (uint64_t)asked.offset : 0);
		json_ku64(outer, "limit", subjects > 0 ? SUBJECTS_PAGE : 0);
		if (json_end(&j) != 0 || buf_addf(outer->to, ",%.*s", (int)body.len - 2, (char *)body.data + 1) != 0)
			outer->failed = true;
	}
	buf_free(&body);
	arena_free(&memory);
	return (rc);
}

static bool
takes(const struct js_stream *s, struct str subject)
{
	for (unsigned i = 0; i < s->config->subjects.n; i++)
		if (subject_collide(s->config->subjects.list[i], subject))
			return (true);
	return (subject.n == 0);
}

/* One page of those that take the subject; write: the entry of one. */
static int
list(struct api_call *c, unsigned limit, void (*write)(struct api_call *, struct js_stream *), bool null)
{
	struct arena memory = ARENA_INIT;
	struct paged asked = { .offset = 0 };
	uint64_t total = 0, i = 0, offset;
	int rc = api_read_optional(c, &list_record, &asked, &memory);

	for (struct js_stream *s = c->account->streams; rc == 0 && s != NULL; s = s->next)
		total += takes(s, asked.subject);
	offset = asked.offset < 0 ? 0 : (uint64_t)asked.offset < total ? (uint64_t)asked.offset : total;
	json_ku64(c->j, "total", total);
	json_ku64(c->j, "offset", offset);
	json_ku64(c->j, "limit", limit);
	json_key(c->j, "streams");
	if (offset == total && null) {
		json_put_null(c->j);
	} else {
		json_array_begin(c->j);
		for (struct js_stream *s = c->account->streams; rc == 0 && s != NULL; s = s->next)
			if (takes(s, asked.subject) && i++ >= offset && i <= offset + limit)
				write(c, s);
		json_array_end(c->j);
	}
	arena_free(&memory);
	return (rc);
}

static void
write_name(struct api_call *c, struct js_stream *s)
{
	json_str(c->j, s->config->name);
}

static void
write_entry(struct api_call *c, struct js_stream *s)
{
	json_object_begin(c->j);
	json_key(c->j, "config");
	stream_config_write(c->j, s->config, false);
	json_ktime(c->j, "created", (struct wall){ .ns = stream_created(s->stored) }, false);
	(void)write_state(c->j, s, NULL);
	json_ktime(c->j, "ts", wall_now(), false);
	json_object_end(c->j);
}

int
api_stream_names(struct api_call *c)
{
	return (list(c, NAMES_PAGE, write_name, true));
}

int
api_stream_list(struct api_call *c)
{
	return (list(c, LIST_PAGE, write_entry, false));
}

int
api_account_info(struct api_call *c)
{
	static const char *const limits[] = { "max_memory", "max_storage", "max_streams", "max_consumers",
		"max_ack_pending", "memory_max_stream_bytes", "storage_max_stream_bytes" };
	uint64_t bytes = 0, streams = 0, reserved = 0, consumers = 0;
	struct stream_state st;

	for (struct js_stream *s = c->account->streams; s != NULL; s = s->next, streams++) {
		stream_state(s->stored, &st);
		bytes += st.bytes;
		consumers += s->consumer_count;
		reserved += s->config->max_bytes > 0 ? (uint64_t)s->config->max_bytes : 0;
	}
	json_ku64(c->j, "memory", bytes);
	json_ku64(c->j, "storage", 0);
	json_ku64(c->j, "reserved_memory", reserved);
	json_ku64(c->j, "reserved_storage", 0);
	json_ku64(c->j, "streams", streams);
	json_ku64(c->j, "consumers", consumers);
	json_key(c->j, "limits");
	json_object_begin(c->j);
	for (size_t i = 0; i < sizeof(limits) / sizeof(*limits); i++)
		json_ki64(c->j, limits[i], -1);
	json_kbool(c->j, "max_bytes_required", false);
	json_object_end(c->j);
	json_key(c->j, "api");
	json_object_begin(c->j);
	json_ku64(c->j, "level", 5);
	json_ku64(c->j, "total", c->account->api_total - 1);
	json_ku64(c->j, "errors", c->account->api_errors);
	json_object_end(c->j);
	return (0);
}
