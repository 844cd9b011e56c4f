#include "config.h"

#include "common/subject/subject.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/stream/message_get.h"

static const struct json_field fields[] = { ALWAYS(message_get, UINT64, seq), ALWAYS(message_get, STR, last_by_subj),
	ALWAYS(message_get, STR, next_by_subj), ALWAYS(message_get, INT, batch), ALWAYS(message_get, INT, max_bytes),
	ALWAYS(message_get, TIME, start_time), ALWAYS(message_get, STRS, multi_last),
	ALWAYS(message_get, UINT64, up_to_seq), ALWAYS(message_get, TIME, up_to_time),
	ALWAYS(message_get, BOOL, no_hdr) };
const struct json_record message_get_record = JSON_RECORD("JSApiMsgGetRequest", fields);

enum store_result
message_last(struct stream *s, struct str subject, struct store_message *m, struct err *err)
{
	struct filter_state st = { .messages = 0 };
	struct stream_filter *f;
	enum store_result r;

	if (!subject_has_wildcard(subject))
		return (stream_last(s, subject, UINT64_MAX, m, err));
	f = stream_filter_new(s, &subject, 1);
	r = f == NULL ? STORE_ERROR : stream_filtered(f, 0, &st, err);
	stream_filter_free(f);
	return (r != STORE_OK ? r : st.messages == 0 ? STORE_NONE : stream_load(s, st.last_seq, m, err));
}

enum store_result
message_next(struct stream *s, const struct message_get *g, struct store_message *m, struct err *err)
{
	struct stream_filter *f = stream_filter_new(s, &g->next_by_subj, g->next_by_subj.n > 0);
	enum store_result r = f == NULL ? STORE_ERROR : STORE_OK;
	uint64_t from = g->seq;

	if (r == STORE_OK && g->start_time.said)
		r = stream_at_time(s, json_when_ns(&g->start_time), &from, err);
	if (r == STORE_OK)
		r = stream_next(f, from, m, err);
	stream_filter_free(f);
	return (r);
}
