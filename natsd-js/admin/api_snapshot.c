/*
 * STREAM.SNAPSHOT.  In a cluster the stream's leader first collects the state of each consumer from that
 * consumer's leader; if one that still exists does not answer, the backup is refused.
 */
#include "config.h"

#include <stdio.h>
#include <sys/param.h>

#include "common/base/num.h"
#include "common/json/pick.h"
#include "common/text/header.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/backup/consumers.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/publish.h"

#define COLLECT_NS  (4 * NS_PER_S)
#define REPEAT_NS   (500 * NS_PER_MS)
#define ASK_STEPS   16u
#define CHECK_STEPS 2u

struct collection {
	struct awaited *awaited;
	int64_t deadline;
	struct backup_choice choice;
	struct backup_consumer *consumers;
	size_t count, room, missing;
	bool listed;
	struct name_walk listing; /* at the last name that was listed */
	size_t asked;		  /* the place of the round of questions that is under way */
	struct { /* the search for consumers that were deleted since they were listed */
		uint64_t stream_id, deletions; /* when the last one began */
		bool running;
		bool frozen; /* the stream is, until the next slice */
		size_t at, kept;
	} check;
};

/* ---- listing ---- */

static void
reserve(struct collection *x, struct arena *memory, size_t room)
{
	struct backup_consumer *list = must_have(arena_get(memory, room * sizeof(*list)));

	if (x->count > 0)
		memcpy(list, x->consumers, x->count * sizeof(*list));
	x->consumers = list;
	x->room = room;
}

/* Those of a restored stream have no assignment at first.  c: NULL if this server has none of that name. */
static void
list_one(struct collection *x, struct arena *memory, struct str name, bool assigned, const struct js_consumer *c)
{
	bool remote = assigned && (c == NULL || c->replica == NULL || c->replica->duty != DUTY_LEAD);

	if ((!assigned && (c->replica != NULL || c->config->direct)) || !backup_includes(&x->choice, name))
		return;
	if (x->count == x->room)
		reserve(x, memory, 2 * x->room);
	x->consumers[x->count++] = (struct backup_consumer){ .name = must_copy(memory, name), .remote = remote };
	x->missing += remote;
}

/* A walk keeps its place by name, so one serves both lists.  false: both have ended. */
static bool
list_next(struct collection *x, struct arena *memory, const struct name_list *assigned, const struct name_list *own)
{
	struct name_walk in_assigned = x->listing, in_own = x->listing;
	const struct name_entry *a = name_walk_next(&in_assigned, assigned, NULL) ? &assigned->at[in_assigned.place[0]] : NULL;
	const struct name_entry *o = name_walk_next(&in_own, own, NULL) ? &own->at[in_own.place[0]] : NULL;
	int order;

	if (a == NULL && o == NULL)
		return (false);
	order = a == NULL ? 1 : o == NULL ? -1 : str_cmp(a->name, o->name);
	x->listing = order <= 0 ? in_assigned : in_own;
	list_one(x, memory, (order <= 0 ? a : o)->name, order <= 0, order >= 0 ? o->item : NULL);
	return (true);
}

/* A slice of the assigned consumers and those of this server, merged by name. */
static void
list_consumers(struct collection *x, struct arena *memory, const struct api_call *c)
{
	const struct name_list *own = &c->rq->stream->consumers, none = { .count = 0 };
	const struct asset *stream = call_asset(c, STR_NONE);
	const struct name_list *assigned = stream == NULL ? &none : &stream->listed;

	if (x->room == 0)
		reserve(x, memory, 1 + (size_t)MAX(assigned->count, own->count));
	do
		x->listed = !list_next(x, memory, assigned, own);
	while (!x->listed && !steps_spent());
}

/* ---- the states of other servers ---- */

/* Info does not tell which messages are pending, so all above the floor are then delivered again. */
static struct str
entry_from_info(struct buf *text, struct json_value info)
{
	struct str floor = pick_object(info, "ack_floor"), config = pick_object(info, "config");
	struct str delivered = pick_u64(info, "num_ack_pending") > 0 ? floor : pick_object(info, "delivered");

	text->len = 0;
	if (floor.n > 0 && config.n > 0 && delivered.n > 0 && pick(info, "offline_reason").kind == JSON_NULL)
		must(buf_addf(text, "{\"config\":" STR_FMT ",\"state\":{\"delivered\":" STR_FMT ",\"ack_floor\":" STR_FMT "}}",
		    STR_ARG(config), STR_ARG(delivered), STR_ARG(floor)));
	return (buf_str(text));
}

static bool
is_missing(const struct backup_consumer *c)
{
	return (c->remote && !c->complete);
}

static uint64_t
header_number(const struct request *rq, struct str name)
{
	uint64_t n;

	return (num_parse_u64(header_get(rq->msg.headers, name), 0, UINT64_MAX, &n) == 0 ? n : 0);
}

/* Other servers than natsd answer with info.  Empty: it is neither that nor an entry. */
static struct str
whole_entry(const struct request *rq)
{
	struct json_value body = pick_document(rq->msg.payload);

	return (pick(body, "state").kind == JSON_OBJECT ? body.text : entry_from_info(&rq->js->scratch, body));
}

static void
add_piece(struct backup_consumer *c, struct arena *memory, struct str text, bool first)
{
	struct backup_piece *piece = must_have(arena_get(memory, sizeof(*piece)));

	*piece = (struct backup_piece){ .text = must_copy(memory, text) };
	*(first ? &c->first : &c->last->next) = piece;
	c->last = piece;
	c->bytes = (first ? 0 : c->bytes) + text.n;
	c->arriving = true;
}

/* The part is the consumer's place.  After a lost piece the others are ignored, and so it is asked again. */
static void
take_state(struct request *rq, void *collection)
{
	uint64_t i = call_part(rq), of = header_number(rq, STR(PIECE_OF)), at = header_number(rq, STR(PIECE_AT));
	bool whole = header_get(rq->msg.headers, STR(PIECE_OF)).n == 0;
	struct collection *x = collection;
	struct backup_consumer *c;
	struct str text;

	if (i >= x->count || !is_missing(c = &x->consumers[i]) || (at > 0 && (at != c->bytes || of != c->pieces_of)))
		return;
	if ((text = whole ? whole_entry(rq) : rq->msg.payload).n == 0)
		return;
	add_piece(c, &x->awaited->taken, text, at == 0);
	c->pieces_of = of;
	c->complete = whole || header_number(rq, STR(PIECE_LAST)) != 0;
	if (c->complete && --x->missing == 0)
		awaited_answer(x->awaited);
}

/* Replies name a consumer by its place, so a deleted one stays in the list, without an entry, until drop_deleted. */
static void
mark_deleted(struct collection *x, struct backup_consumer *c)
{
	c->first = NULL;
	c->complete = true;
	x->missing--;
	x->check.deletions = UINT64_MAX; /* forces the search, since this server may have had no replica of it */
}

static enum result
ask_missing(struct collection *x, const struct api_call *c)
{
	char subject[CALL_SUBJECT_MAX];
	const struct asset *a;

	for (; x->asked < x->count; x->asked++) {
		struct backup_consumer *next = &x->consumers[x->asked];

		if (steps_spent())
			return (RESULT_AGAIN);
		steps_take(is_missing(next) ? ASK_STEPS : 1);
		if (!is_missing(next))
			continue;
		if ((a = call_asset(c, next->name)) == NULL && call_asset(c, STR_NONE) != NULL)
			mark_deleted(x, next);
		else if (a != NULL && !next->arriving)
			call_send(&x->awaited->call, asset_info_subject(a, subject), x->asked,
			    STR("{\"saved\":true,\"pieces\":true}"));
		next->arriving = false;
	}
	x->asked = 0;
	return (x->missing > 0 ? RESULT_OK : RESULT_AGAIN);
}

static const char *
first_missing(const struct collection *x)
{
	const struct backup_consumer *c = x->consumers;

	while (!is_missing(c))
		c++;
	return (c->name.p);
}

/* ---- the beginning of the archive ---- */

static uint64_t
deletions_in(const struct js_stream *s)
{
	return (s->consumers_added - s->consumers.count);
}

static void
thaw(struct collection *x, struct js_stream *s)
{
	if (x->check.frozen && s != NULL && s->id == x->check.stream_id && s->frozen > 0)
		js_stream_thaw(s);
	x->check.frozen = false;
}

/* The stream is frozen between the slices, or steady deletions would keep this from ending. */
static enum result
drop_deleted(struct collection *x, struct js_stream *s)
{
	if (!x->check.running && x->check.stream_id == s->id && x->check.deletions == deletions_in(s))
		return (RESULT_OK);
	if (!x->check.running) {
		x->check.stream_id = s->id;
		x->check.deletions = deletions_in(s);
		x->check.at = x->check.kept = 0;
	}
	for (; x->check.at < x->count && !steps_spent(); x->check.at++) {
		const struct backup_consumer *c = &x->consumers[x->check.at];

		steps_take(CHECK_STEPS);
		if (c->remote ? c->first != NULL : js_consumer_find(s, c->name) != NULL)
			x->consumers[x->check.kept++] = *c;
	}
	if (!(x->check.running = x->check.at < x->count))
		x->count = x->check.kept;
	if (!x->check.running && x->check.stream_id == s->id && x->check.deletions == deletions_in(s))
		return (RESULT_OK);
	x->check.frozen = x->check.stream_id == s->id;
	s->frozen += x->check.frozen;
	return (RESULT_AGAIN);
}

static int
begin(struct api_call *c, const struct collection *x, struct arena *memory)
{
	struct backup_consumers all = { .list = x->consumers, .count = x->count, .memory = *memory };
	int result = backup_begin(c, &all);

	*memory = all.memory;
	return (result);
}

static int
defer(struct api_call *c, struct collection *x, enum result r)
{
	js_resume(c->js, &x->awaited->timeout, r);
	if (x->deadline > c->js->now)
		timer_advance(&js_memory_lane(c->js)->timers, &x->awaited->timeout, x->deadline);
	c->rq->result = r;
	return (-1);
}

static int
proceed(struct api_call *c, void *collection)
{
	struct collection *x = collection;
	struct js_stream *s = api_stream(c);
	bool late = c->js->now >= x->deadline;
	enum result result;

	thaw(x, c->rq->stream);
	if (s == NULL)
		return (-1);
	if (!x->listed) {
		list_consumers(x, &x->awaited->taken, c);
		return (defer(c, x, RESULT_AGAIN));
	}
	if (x->missing > 0 && late)
		return (api_failf(&c->why, API_STREAM_SNAPSHOT, "consumer \"%s\" does not answer", first_missing(x)));
	if (x->missing > 0) {
		result = ask_missing(x, c);
		timer_set(&js_memory_lane(c->js)->timers, &x->awaited->timeout, c->js->now + REPEAT_NS);
		c->rq->result = WAIT_PEER;
		return (result == RESULT_OK ? -1 : defer(c, x, result));
	}
	if (s->standby)
		return (api_refuse(c, API_CLUSTER_NOT_LEADER));
	if ((result = s->log->status(s).pauses ? WAIT_PEER :
	    message_last_waits(s) ? WAIT_READ : js_stream_ready(s, 0)) != RESULT_OK)
		return (!late ? defer(c, x, result) : api_refuse(c, API_STREAM_TOO_MANY_REQUESTS));
	if (drop_deleted(x, s) != RESULT_OK)
		return (defer(c, x, RESULT_AGAIN));
	c->rq->lane = s->lane;
	return (begin(c, x, &x->awaited->taken));
}

/* The awaited request takes the arena over. */
static void
await_missing(struct api_call *c, const struct collection *listed, struct arena *memory)
{
	struct awaited *w = awaited_new(c, proceed, sizeof(*listed), 0);
	struct collection *x = w->state;

	*x = *listed;
	x->awaited = w;
	w->taken = *memory;
	*memory = ARENA_INIT;
	call_begin(&w->call, c->js, take_state, x);
}

static int
begin_alone(struct api_call *c, struct json_value request)
{
	struct backup_consumers all = { .memory = ARENA_INIT };
	int result;

	backup_choose(&all, c->rq->stream, backup_choice_of(request, &all.memory));
	result = backup_begin(c, &all);
	arena_free(&all.memory);
	return (result);
}

int
api_stream_snapshot(struct api_call *c)
{
	struct json_value request = pick_document(c->rq->msg.payload);
	struct collection x = { .deadline = c->js->now + COLLECT_NS, .listed = true };
	struct arena memory = ARENA_INIT;
	int result = 0;

	if (c->rq->stream != NULL && message_last_waits(c->rq->stream) && request_defer(c->rq, WAIT_READ))
		return (0);
	/* backup_begin refuses the others. */
	if (c->rq->stream != NULL && request.kind == JSON_OBJECT && !api_is_empty(c->rq->msg.payload)) {
		if (c->js->standalone)
			return (begin_alone(c, request));
		x.choice = backup_choice_of(request, &memory);
		x.check.stream_id = c->rq->stream->id;
		x.check.deletions = deletions_in(c->rq->stream);
		list_consumers(&x, &memory, c);
	}
	if (x.listed && x.missing == 0)
		result = begin(c, &x, &memory);
	else
		await_missing(c, &x, &memory);
	arena_free(&memory);
	return (result);
}
