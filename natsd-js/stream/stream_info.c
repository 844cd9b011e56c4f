#include "config.h"

#include "common/base/num.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/message_get.h"
#include "natsd-js/stream/publish.h"
#include "natsd-js/stream/stream_info.h"

#define AT_ONE_KEY STR("at-one")

#define SUBJECTS_AT_ONCE 128u

enum { STAGE_DELETED, STAGE_SUBJECTS };

static void
write_subject(void *arg, struct str subject, uint64_t messages)
{
	struct lookup *l = arg;

	json_key_str(&l->json, subject);
	json_u64(&l->json, messages);
	l->key.len = 0;
	must(buf_add_str(&l->key, subject));
	l->count++;
}

/* One slice.  A list that no reply can hold is not continued. */
static enum result
list_deleted(struct stream *stored, struct lookup *l, size_t most, struct err *err)
{
	uint64_t first, last;

	if (l->seq < stream_first_seq(stored))
		l->seq = stream_first_seq(stored);
	while (stream_messages(stored) > 0 && l->seq <= stream_last_seq(stored) && l->text.len <= most) {
		enum result r = STORE_TRY(stream_next_run(stored, l->seq, &first, &last, err));

		if (r != RESULT_OK && r != RESULT_NONE)
			return (r);
		if (r == RESULT_NONE)
			first = (last = stream_last_seq(stored)) + 1;
		for (; l->seq < first && l->text.len <= most; l->seq++) {
			char *at = must_have(buf_room(&l->text, 1 + 20));

			steps_take(1);
			*at = ',';
			l->text.len += 1 + num_put_u64(at + 1, l->seq);
			if (steps_spent()) {
				l->seq++;
				return (RESULT_AGAIN);
			}
		}
		l->seq = last + 1;
		steps_take(1);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

static enum result
list_subjects(struct subject_page *page, struct lookup *l, uint64_t offset, struct err *err)
{
	enum result r;
	size_t end;

	do {
		uint64_t most = SUBJECTS_PAGE - l->count < SUBJECTS_AT_ONCE ? SUBJECTS_PAGE - l->count : SUBJECTS_AT_ONCE;

		end = l->count + (size_t)most;
		r = STORE_TRY(l->count == 0 ?
		    stream_subjects_page(l->filter, offset, most, write_subject, l, &page->total, err) :
		    stream_subjects_behind(l->filter, buf_str(&l->key), most, write_subject, l, &page->total, err));
		if (r == RESULT_OK && (l->count < end || end == SUBJECTS_PAGE))
			return (RESULT_OK);
	} while (r == RESULT_OK && !steps_spent());
	return (r == RESULT_OK ? RESULT_AGAIN : r);
}

enum result
subject_page_read(struct subject_page *page, struct request *rq, struct filter filter, int64_t offset, bool deleted,
    struct err *err)
{
	struct lookup *l;
	enum result r;

	*page = (struct subject_page){ .total = 0 };
	if (filter_is_any(filter) && !deleted)
		return (RESULT_OK);
	l = request_lookup(rq, FILTERS_OF(filter));
	if (l->stage == STAGE_DELETED) {
		if (deleted && (r = list_deleted(rq->stream->stored, l, rq->js->reply.max, err)) != RESULT_OK)
			return (r);
		l->stage = STAGE_SUBJECTS;
		json_begin(&l->json, &l->page, 0);
		json_object_begin(&l->json);
	}
	if (!filter_is_any(filter) && (r = list_subjects(page, l, offset < 0 ? 0 : (uint64_t)offset, err)) != RESULT_OK)
		return (r);
	json_object_end(&l->json);
	must(json_end(&l->json));
	page->counts = buf_str(&l->page);
	if (deleted)
		page->deleted = l->text.len == 0 ? STR("") : (struct str){ (const char *)l->text.data + 1, l->text.len - 1 };
	return (RESULT_OK);
}

static void
write_time(struct json_out *j, const char *key, int64_t ns)
{
	json_ktime(j, key, ns == 0 ? JSON_TIME_ZERO : (struct wall){ .ns = ns }, false);
}

/* The size of a damaged message is not known. */
static void
write_lost(struct json_out *j, const struct stream *stored)
{
	uint64_t seq = 0;

	json_key(j, "lost");
	json_object_begin(j);
	json_key(j, "msgs");
	json_array_begin(j);
	for (unsigned n = 0; n < LOST_SHOWN && (seq = stream_lost_after(stored, seq)) != 0; n++)
		json_u64(j, seq);
	json_array_end(j);
	json_ku64(j, "bytes", 0);
	json_object_end(j);
}

enum result
stream_info_begin_at_one(struct stream *stored, struct err *err)
{
	return (stream_put(stored, AT_ONE_KEY, STR("1"), err));
}

bool
stream_info_begins_at_one(struct stream *stored)
{
	struct str value;

	return (stream_get(stored, AT_ONE_KEY, &value) == RESULT_OK);
}

static uint64_t
first_seq_while_unused(struct js_stream *s)
{
	return (stream_info_begins_at_one(s->stored) ? 1 : s->config->first_seq);
}

void
stream_info_write_counts(struct json_out *j, struct js_stream *s, const struct subject_page *page,
    uint64_t consumers)
{
	struct store_message first;
	struct stream_state st;
	struct err err;

	stream_state(s->stored, &st);
	if (st.messages == 0 || STORE_TRY(stream_load(s->stored, st.first_seq, &first, &err)) != RESULT_OK)
		first.time = 0;
	/* A message without interest is not stored, but its time is the last. */
	if (s->config->retention == RETENTION_INTEREST && !message_last_waits(s) && message_last_used(s)->time != 0)
		st.last_time = s->last.time;
	json_ku64(j, "messages", st.messages);
	json_ku64(j, "bytes", st.bytes);
	json_ku64(j, "first_seq", st.last_seq == 0 ? first_seq_while_unused(s) : st.first_seq);
	write_time(j, "first_ts", first.time);
	json_ku64(j, "last_seq", st.last_seq);
	write_time(j, "last_ts", st.last_time);
	json_ku64_oe(j, "num_subjects", st.subjects);
	if (page != NULL && page->counts.n > strlen("{}")) {
		json_key(j, "subjects");
		json_raw(j, page->counts);
	}
	json_ku64_oe(j, "num_deleted", st.deleted);
	if (page != NULL && page->deleted.n > 0) {
		json_key(j, "deleted");
		json_array_begin(j);
		json_raw(j, page->deleted);
		json_array_end(j);
	}
	if (stream_lost_after(s->stored, 0) != 0)
		STEPS_UNIT(write_lost(j, s->stored));
	json_ku64(j, "consumer_count", consumers);
}

void
stream_info_write_state(struct json_out *j, struct js_stream *s, const struct subject_page *page)
{
	json_key(j, "state");
	json_object_begin(j);
	stream_info_write_counts(j, s, page, s->log->describe(s).consumers);
	json_object_end(j);
}

void
stream_info_write(struct json_out *j, struct js_stream *s, unsigned parts,
    const struct subject_page *page)
{
	json_key(j, "config");
	STEPS_UNIT(stream_config_write(j, s->log->describe(s).config, (parts & INFO_VERSIONS) != 0));
	write_time(j, "created", s->log->describe(s).created);
	stream_info_write_state(j, s, page);
	if (parts & INFO_DOMAIN)
		json_kstr_oe(j, "domain", str_of(s->js->options->js_domain));
	if (parts & INFO_CLUSTER)
		s->log->write_info(j, s, NULL);
	STEPS_UNIT(sources_write(j, s, (parts & INFO_DIAGNOSIS) != 0));
	json_ktime(j, "ts", wall_now(), false);
}
