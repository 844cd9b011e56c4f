#include "config.h"

#include <inttypes.h>

#include "common/base/varint.h"
#include "common/json/pick.h"
#include "natsd-js/archive/natsarc.h"

#define HEAD_MAX (5 * VARINT_MAX)
#define NAME_BYTES_MAX (1u << 20)
#define HEADERS_BYTES_MAX 65535u
#define ENTRY_MAX (128u << 20)

struct state {
	uint64_t messages, bytes, first_seq, last_seq;
	int64_t consumer_count;
};

#define FIELD(member, kind) { .name = #member, .type = (kind), .at = offsetof(struct state, member) }
static const struct json_field state_fields[] = {
	FIELD(messages, JSON_TYPE_UINT64),
	FIELD(bytes, JSON_TYPE_UINT64),
	FIELD(first_seq, JSON_TYPE_UINT64),
	FIELD(last_seq, JSON_TYPE_UINT64),
	FIELD(consumer_count, JSON_TYPE_INT),
};
static const struct json_record state_record = JSON_RECORD("StreamState", state_fields);

int
natsarc_write_head(struct buf *to, const struct store_message *m)
{
	size_t most = HEAD_MAX + m->subject.n + m->headers.n;
	uint8_t *p = buf_room(to, most);
	struct wr out;

	if (p == NULL)
		return (-1);
	out = wr_of(p, most);
	wr_uvarint(&out, m->subject.n);
	wr_varint(&out, m->time);
	wr_uvarint(&out, m->seq);
	wr_uvarint(&out, m->headers.n);
	wr_uvarint(&out, m->payload.n);
	wr_bytes(&out, m->subject.p, m->subject.n);
	wr_bytes(&out, m->headers.p, m->headers.n);
	to->len += wr_len(&out);
	return (0);
}

int
natsarc_write(struct buf *to, const struct store_message *m)
{
	return (natsarc_write_head(to, m) != 0 || (m->payload.n > 0 && buf_add_str(to, m->payload) != 0) ? -1 : 0);
}

static const char *
state_fault(const struct state *s)
{
	bool empty_range = s->first_seq == 0 || s->first_seq > s->last_seq;

	if (s->consumer_count < 0)
		return ("negative consumer count");
	if (s->last_seq > STORE_SEQ_MAX || (s->first_seq == 0 && s->last_seq > 0) ||
	    (empty_range && (s->messages > 0 || s->first_seq > s->last_seq + 1)))
		return ("inconsistent message count or sequence range");
	if (!empty_range && s->messages > s->last_seq - s->first_seq + 1)
		return ("message count exceeds sequence range");
	return (NULL);
}

static int
load_state(struct natsarc *a, const struct store_message *entry, struct err *err)
{
	char why[JSON_RECORD_WHY_MAX];
	struct state state = { .messages = 0 };
	const char *fault;

	if (!str_eq(entry->subject, NATSARC_STATE))
		return (err_set(err, "expected state.json first"));
	if (json_record_read(entry->payload, &state_record, &state, why) != 0)
		return (err_set(err, "error in state.json: %s", why));
	fault = state_fault(&state);
	if (fault != NULL)
		return (err_set(err, "invalid stream state: %s", fault));
	if (buf_add_str(&a->loader->annex, pick_object(pick_document(entry->payload), "natsd")) != 0)
		return (err_set(err, "out of memory"));
	a->has_state = true;
	a->first_seq = state.first_seq;
	a->consumers_left = state.consumer_count;
	a->loader->announced_bytes = state.bytes;
	a->loader->begins_at_one = state.first_seq == 1 && state.last_seq == 0;
	loader_reach(a->loader, state.last_seq, 0);
	return (0);
}

static enum result
load_consumer(struct natsarc *a, const struct store_message *entry, struct err *err)
{
	const struct str folder = STR(NATSARC_CONSUMERS);
	struct str name = entry->subject;
	enum result result;

	if (!str_starts(name, folder))
		return (result_of(err_set(err, "expected consumer, found \"%.*s\"", (int)name.n, name.p)));
	name = (struct str){ name.p + folder.n, name.n - folder.n };
	if (a->consumer == NULL) {
		a->reading = (struct saved_reading){ .in = SAVED_OUTSIDE };
		if ((a->consumer = loader_consumer(a->loader, name, entry->payload.n, err)) == NULL)
			return (RESULT_ERROR);
	}
	if (is_unfinished(result = saved_consumer_read_part(a->consumer, &a->reading, entry->payload, err)))
		return (RESULT_AGAIN);
	a->consumer = NULL;
	a->consumers_left--;
	if (result == RESULT_OK)
		return (RESULT_OK);
	return (result_of(err_wrap(err, "failed to decode consumer \"%.*s\" state", (int)name.n, name.p)));
}

static bool
in_messages(const struct natsarc *a)
{
	return (a->has_state && a->consumers_left == 0);
}

/* From the head alone, so that an oversized entry is refused before it has arrived.  The server may have
 * added headers to a message of the largest size, and max_msg_size may have been lowered since. */
static int
check_message(const struct natsarc *a, uint64_t seq, uint64_t headers, uint64_t payload, struct err *err)
{
	const struct loader *l = a->loader;
	const char *fault = NULL;

	if (seq == 0)
		return (err_set(err, "expected message sequence"));
	if (seq <= l->stored_seq || seq < a->first_seq || seq > STORE_SEQ_MAX)
		fault = "out of order";
	else if (payload + (headers > HEADERS_BYTES_MAX ? headers : 0) > l->max_payload)
		fault = "exceeds maximum payload size";
	return (fault == NULL ? 0 : err_set(err, "message sequence %" PRIu64 " %s", seq, fault));
}

static enum result
load_entry(struct natsarc *a, const struct store_message *entry, struct err *err)
{
	if (in_messages(a))
		return (result_of(loader_message(a->loader, entry, err)));
	return (a->has_state ? load_consumer(a, entry, err) : result_of(load_state(a, entry, err)));
}

enum result
natsarc_step(struct natsarc *a, struct str *bytes, struct err *err)
{
	struct rd in = rd_of(bytes->p, bytes->n);
	uint64_t name = rd_uvarint(&in), headers, payload;
	struct store_message entry = { .time = rd_varint(&in) };
	bool valid;
	enum result result;

	entry.seq = rd_uvarint(&in);
	headers = rd_uvarint(&in);
	payload = rd_uvarint(&in);
	if (in.short_ && bytes->n < HEAD_MAX)
		return (WAIT_PEER);
	valid = !in.short_ && name <= NAME_BYTES_MAX && (headers | payload) <= INT64_MAX;
	if (valid && in_messages(a)) {
		if ((name | entry.seq | headers | payload) == 0)
			return (RESULT_OK);
		if (check_message(a, entry.seq, headers, payload, err) != 0)
			return (RESULT_ERROR);
	}
	if (!valid || headers + payload > ENTRY_MAX) {
		err_set(err, "archive: invalid archive stream");
		return (RESULT_ERROR);
	}
	entry.subject = rd_bytes(&in, (size_t)name);
	entry.headers = rd_bytes(&in, (size_t)headers);
	entry.payload = rd_bytes(&in, (size_t)payload);
	if (in.short_)
		return (WAIT_PEER);
	if (!is_unfinished(result = load_entry(a, &entry, err)))
		*bytes = rd_bytes(&in, rd_left(&in));
	return (result == RESULT_OK ? RESULT_AGAIN : result);
}
