/*
 * Single messages, asked for and removed (jetstream-streams.md 3.6).
 */
#include "config.h"

#include <stdlib.h>

#include "common/subject/subject.h"
#include "common/text/base64.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/hold.h"
#include "natsd-js/stream/message_get.h"
#include "natsd-js/stream/task.h"

struct removal_of {
	uint64_t seq;
	bool no_erase;
};

static const struct json_field delete_fields[] = { ALWAYS(removal_of, UINT64, seq),
	ALWAYS(removal_of, BOOL, no_erase) };
static const struct json_record delete_record = JSON_RECORD("JSApiMsgDeleteRequest", delete_fields);

static int
read_body(struct api_call *c, const struct json_record *record, void *to, struct arena *memory)
{
	if (c->rq->msg.payload.n == 0)
		return (api_refuse(c, API_BAD_REQUEST));
	return (api_read(c, record, to, memory));
}

/* ---- asked for ---- */

/* Which one is meant is said in one way. */
static bool
makes_sense(const struct message_get *g)
{
	bool last = g->last_by_subj.n > 0, next = g->next_by_subj.n > 0, time = g->start_time.said;

	return (g->batch <= 0 && g->max_bytes <= 0 && !(g->seq > 0 && (last || time)) && !(time && last) &&
	    !(last && next) && (g->seq > 0 || last || next || time));
}

static void
write_base64(struct json_out *j, const char *key, struct str bytes)
{
	char *text = bytes.n == 0 ? NULL : malloc(BASE64_STD_TEXT(bytes.n));

	if (bytes.n == 0)
		return;
	if (text == NULL) {
		j->failed = true;
		return;
	}
	json_kstr(j, key, (struct str){ text, base64_encode_std(text, bytes) });
	free(text);
}

static void
write_message(struct json_out *j, const struct store_message *m, bool headers)
{
	json_key(j, "message");
	json_object_begin(j);
	json_kstr(j, "subject", m->subject);
	json_ku64(j, "seq", m->seq);
	if (headers)
		write_base64(j, "hdrs", m->headers);
	write_base64(j, "data", m->payload);
	json_ktime(j, "time", (struct wall){ .ns = m->time }, false);
	json_object_end(j);
}

/* A message in flight can displace one of its subject or, under a limit of the stream, any other. */
static bool
may_be_in_flight(struct js_stream *s, const struct message_get *g)
{
	if (g->next_by_subj.n > 0 || g->start_time.said || g->seq > 0 || s->limits.max_msgs > 0 || s->limits.max_bytes > 0)
		return (true);
	return ((g->last_by_subj.n > 0 && subject_has_wildcard(g->last_by_subj)) || s->log->touches(s, g->last_by_subj));
}

/* A follower can apply a proposal, and show it to a direct get, before the leader does.  true: the get is deferred. */
static bool
awaits_proposals(struct request *rq, const struct message_get *g)
{
	struct js_stream *s = rq->stream;

	if (!stream_is_replicated(s) || rq->slow || group_is_drained(&s->replica->group))
		return (false);
	if (rq->awaited == 0 && may_be_in_flight(s, g))
		rq->awaited = s->log->status(s).proposed;
	if (!log_is_in_flight(s->log->status(s), rq->awaited))
		return (false);
	s->replica->awaits_log = true;
	replica_update_parking(s->replica);
	return (request_defer(rq, WAIT_PEER));
}

int
api_message_get(struct api_call *c)
{
	struct arena memory = ARENA_INIT;
	struct message_get g = { .seq = 0 };
	struct store_message m;
	enum result r;
	struct err err = { .text = "the message cannot be read" };
	int rc = read_body(c, &message_get_record, &g, &memory);

	if (rc == 0 && !makes_sense(&g))
		rc = api_refuse(c, API_BAD_REQUEST);
	if (rc == 0 && (api_stream(c) == NULL || awaits_proposals(c->rq, &g)))
		rc = -1;
	if (rc == 0) {
		r = message_find(c->rq, &g, &m, &err);
		if (r == RESULT_OK)
			write_message(c->j, &m, !g.no_hdr);
		else if (r == RESULT_NONE)
			rc = api_refuse(c, API_NO_MESSAGE_FOUND);
		else
			rc = api_fail(&c->why, API_STREAM_GENERAL, err.text, NULL);
	}
	arena_free(&memory);
	return (rc);
}

/* ---- removed ---- */

static int
decide_delete(struct api_call *c, const struct js_stream *s, uint64_t seq)
{
	const char *refusal = NULL;

	if (s->config->sealed)
		return (api_refuse(c, API_STREAM_SEALED));
	if (s->config->deny_delete)
		refusal = "message delete not permitted";
	else if (s->config->storage == STORAGE_FILE && seq > stream_last_seq(s->stored))
		refusal = "stream store EOF";
	else if (s->config->storage == STORAGE_FILE && seq < stream_first_seq(s->stored) &&
	    stream_lost_among(s->stored, FILTERS_ALL, seq, seq, NULL) == 0)
		refusal = "no message found";
	return (refusal == NULL ? 0 : api_fail(&c->why, API_STREAM_MSG_DELETE_FAILED, refusal, NULL));
}

int
api_message_delete(struct api_call *c)
{
	struct proposal p = { .kind = PROPOSE_REMOVE, .time = c->js->wall, .request = &c->rq->msg };
	struct removal_of d = { .seq = 0 };

	if (read_body(c, &delete_record, &d, NULL) != 0 || (p.stream = api_stream(c)) == NULL ||
	    decide_delete(c, p.stream, d.seq) != 0)
		return (-1);
	if (removal_awaits_readers(c->rq))
		return (0);
	p.removal.seq = d.seq;
	p.removal.erase = !d.no_erase;
	if (propose(&p, &c->why) != 0)
		return (request_defer(c->rq, p.result) ? 0 : -1);
	if (!removal_defers_reply(c))
		json_kbool(c->j, "success", true);
	return (0);
}
