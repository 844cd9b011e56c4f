/*
 * STREAM.SNAPSHOT.  In a cluster the stream's leader first collects the state of each consumer from that
 * consumer's leader; if one does not answer, the backup is refused.
 */
#include "config.h"

#include <stdio.h>

#include "common/base/num.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/pick.h"
#include "natsd-js/backup/consumers.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/publish.h"

#define COLLECT_NS (4 * NS_PER_S)
#define REPEAT_NS  (500 * NS_PER_MS)
#define ASK_STEPS  16u

struct collection {
	struct awaited *awaited;
	int64_t deadline;
	size_t count, missing;
	size_t asked; /* the place of the round of questions that is under way */
	struct backup_consumer *consumers;
};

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
	return (c->remote && c->entry.n == 0);
}

/* The part is the consumer's place.  Other servers than natsd answer with info. */
static void
take_state(struct request *rq, void *collection)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct collection *x = collection;
	uint64_t i = call_part(rq);
	struct str entry;

	if (i >= x->count || !is_missing(&x->consumers[i]))
		return;
	entry = pick(body, "state").kind == JSON_OBJECT ? body.text : entry_from_info(&rq->js->scratch, body);
	if (entry.n == 0)
		return;
	x->consumers[i].entry = must_copy(&x->awaited->taken, entry);
	if (--x->missing == 0)
		awaited_answer(x->awaited);
}

/* false: the round goes on in a later turn. */
static bool
ask_missing(struct collection *x, const struct api_call *c)
{
	char subject[CALL_SUBJECT_MAX];
	const struct asset *a;

	for (; x->asked < x->count; x->asked++) {
		const struct backup_consumer *next = &x->consumers[x->asked];

		if (steps_spent())
			return (false);
		steps_take(is_missing(next) ? ASK_STEPS : 1);
		if (is_missing(next) && (a = call_asset(c, next->name)) != NULL)
			call_send(&x->awaited->call, asset_info_subject(a, subject), x->asked, STR("{\"saved\":true}"));
	}
	x->asked = 0;
	return (true);
}

static const char *
first_missing(const struct collection *x)
{
	const struct backup_consumer *c = x->consumers;

	while (!is_missing(c))
		c++;
	return (c->name.p);
}

/* Those of this server that were deleted while the others were asked. */
static void
drop_deleted(struct collection *x, const struct js_stream *s)
{
	size_t kept = 0;

	for (size_t i = 0; i < x->count; i++)
		if (x->consumers[i].remote || js_consumer_find(s, x->consumers[i].name) != NULL)
			x->consumers[kept++] = x->consumers[i];
	x->count = kept;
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
defer(struct api_call *c, struct collection *x, int64_t ns)
{
	timer_set(&js_memory_lane(c->js)->timers, &x->awaited->timeout, c->js->now + ns);
	c->rq->deferred = true;
	return (-1);
}

static int
proceed(struct api_call *c, void *collection)
{
	struct collection *x = collection;
	struct js_stream *s = api_stream(c);
	bool late = c->js->now >= x->deadline;

	if (s == NULL)
		return (-1);
	if (x->missing > 0 && late)
		return (api_failf(&c->why, API_STREAM_SNAPSHOT, "consumer \"%s\" does not answer", first_missing(x)));
	if (x->missing > 0)
		return (defer(c, x, ask_missing(x, c) ? REPEAT_NS : 1));
	if (s->standby)
		return (api_refuse(c, API_CLUSTER_NOT_LEADER));
	if (js_stream_is_busy(s) || s->waits > 0 || !lane_has_room(s->lane, 0) || message_last_waits(s))
		return (!late ? defer(c, x, BUSY_RETRY_NS) : api_refuse(c, API_STREAM_TOO_MANY_REQUESTS));
	c->rq->lane = s->lane;
	drop_deleted(x, s);
	return (begin(c, x, &x->awaited->taken));
}

static void
add(struct collection *x, struct arena *memory, struct str name, bool remote)
{
	x->consumers[x->count++] = (struct backup_consumer){ .name = must_copy(memory, name), .remote = remote };
	x->missing += remote;
}

/* Those of a restored stream have no assignment at first. */
static void
list_consumers(struct collection *x, struct arena *memory, struct js_stream *s, const struct name_list *assigned,
    struct json_value request)
{
	struct backup_choice choice = backup_choice_of(request, memory);
	struct js_consumer *c;
	const struct asset *a;

	x->consumers = must_have(arena_get(memory, (1 + (size_t)assigned->count + s->consumers.count) * sizeof(*x->consumers)));
	NAME_LIST_FOREACH(a, assigned)
		if (backup_includes(&choice, a->name))
			add(x, memory, a->name, (c = js_consumer_find(s, a->name)) == NULL || c->replica == NULL ||
			    c->replica->duty != DUTY_LEAD);
	NAME_LIST_FOREACH(c, &s->listed_consumers)
		if (c->replica == NULL && backup_includes(&choice, c->name) && name_list_find(assigned, c->name) == NULL)
			add(x, memory, c->name, false);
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
	struct collection x = { .deadline = c->js->now + COLLECT_NS };
	struct arena memory = ARENA_INIT;
	int result = 0;

	if (c->rq->stream != NULL && (c->rq->deferred = message_last_waits(c->rq->stream)))
		return (0);
	/* backup_begin refuses the others. */
	if (c->rq->stream != NULL && request.kind == JSON_OBJECT && !api_is_empty(c->rq->msg.payload)) {
		if (c->js->standalone)
			return (begin_alone(c, request));
		STEPS_UNIT(list_consumers(&x, &memory, c->rq->stream, &call_asset(c, STR_NONE)->listed, request));
	}
	if (x.missing == 0)
		result = begin(c, &x, &memory);
	else
		await_missing(c, &x, &memory);
	arena_free(&memory);
	return (result);
}
