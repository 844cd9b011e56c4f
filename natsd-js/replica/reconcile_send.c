/*
 * The leader's answers to a member that reconciles its copy.  What cannot be read gets no answer, and is asked for again.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/replica/reconcile.h"
#include "natsd-js/stream/hold.h"

#define PAGE_HEAD (4 * 8 + 1)
#define PAGE_BYTES ((size_t)256 << 10)

/* A cursor is valid only in the process that has made it. */
static void
send_ids(struct request *rq, struct json_value body)
{
	uint64_t process = js_memory_lane(rq->js)->epoch + hub_life(rq->js->hub);
	struct id_cursor at = { .after = pick_u64(body, "after"), .last = pick_u64(body, "last") };
	char *page = must_have(malloc(PAGE_HEAD + PAGE_BYTES));
	struct wr head = wr_of(page, PAGE_HEAD), ids = wr_of(page + PAGE_HEAD, PAGE_BYTES);
	enum result r;
	struct err err;

	if (pick_u64(body, "process") == process) {
		at.part = pick_u64(body, "part");
		at.end = pick_u64(body, "end");
		at.slot = pick_u64(body, "slot");
	}
	r = STORE_TRY(stream_ids_export(rq->stream->stored, &at, &ids, &err));
	wr_u64(&head, process);
	wr_u64(&head, at.part);
	wr_u64(&head, at.end);
	wr_u64(&head, at.slot);
	wr_u8(&head, is_unfinished(r));
	if (r == RESULT_OK || is_unfinished(r))
		request_reply(rq, STR_NONE, (struct str){ page, PAGE_HEAD + wr_len(&ids) });
	free(page);
}

/* A slice of the sequences behind *listed.  RESULT_AGAIN: there are more. */
static enum result
list_gaps(struct stream *stored, uint64_t *listed, struct buf *piece)
{
	uint64_t end = stream_last_seq(stored), first = 0, last = 0;
	struct err err;

	piece->len = 0;
	must(op_gaps_add(piece, *listed, end));
	while (*listed < end) {
		enum result r = STORE_TRY(stream_next_run(stored, *listed + 1, &first, &last, &err));

		if (r == RESULT_NONE)
			first = (last = end) + 1;
		else if (r != RESULT_OK)
			return (r);
		must(op_gaps_add(piece, first - 1 - *listed, last + 1 - first));
		*listed = last;
		steps_take(1);
		if (*listed < end && (steps_spent() || piece->len >= PAGE_BYTES))
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

static void
send_gaps(struct request *rq)
{
	struct stream *stored = rq->stream->stored;
	enum result r;
	struct lookup *l;

	if (!hold_may_begin(rq))
		return;
	l = request_keep_lookup(rq);
	r = list_gaps(stored, &l->seq, &l->text);
	if (r != RESULT_OK && !is_unfinished(r))
		return;
	request_reply(rq, STR_NONE, buf_str(&l->text));
	if (is_unfinished(r))
		hold_stream(rq, r, 0);
}

/* The replies show applied state, so they need not pass the gate, which a hold would keep closed. */
static void
take(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload);
	const struct replica *r = replica;

	rq->gate = NULL;
	if (!r->group.leading || r->group.status.term != pick_u64(body, "term") ||
	    (!hold_is_own(rq) && js_stream_is_busy(r->stream)))
		return;
	if (pick_bool(body, "gaps"))
		send_gaps(rq);
	else
		send_ids(rq, body);
}

const struct endpoint_ops reconcile_requests = { .kind = REQUEST_READS, .take = take };
