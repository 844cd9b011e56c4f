/*
 * STREAM.SNAPSHOT.  In a cluster the stream's leader first collects the state of each consumer from that
 * consumer's leader; if one does not answer, the backup is refused.
 */
#include "config.h"

#include <stdio.h>

#include "common/base/num.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/pick.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/replica.h"

#define COLLECT_NS (4 * NS_PER_S)
#define REPEAT_NS  (500 * NS_PER_MS)

struct collection {
	struct awaited *awaited;
	int64_t deadline;
	size_t count, missing;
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

/* The part is the consumer's place.  Other servers than natsd answer with info. */
static void
take_state(struct request *rq, void *collection)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct collection *x = collection;
	uint64_t i = call_part(rq);
	struct str entry;

	if (i >= x->count || x->consumers[i].entry.n > 0)
		return;
	entry = pick(body, "state").kind == JSON_OBJECT ? body.text : entry_from_info(&rq->js->scratch, body);
	if (entry.n == 0)
		return;
	x->consumers[i].entry = must_copy(&x->awaited->memory, entry);
	if (--x->missing == 0)
		awaited_answer(x->awaited);
}

/* Returns the name of one that is missing. */
static struct str
ask_missing(struct collection *x, const struct api_call *c)
{
	char subject[CALL_SUBJECT_MAX];
	struct str missing = STR_NONE;
	const struct asset *a;

	for (size_t i = 0; i < x->count; i++) {
		if (x->consumers[i].entry.n > 0)
			continue;
		missing = x->consumers[i].name;
		if ((a = call_asset(c, missing)) != NULL)
			call_send(&x->awaited->call, asset_info_subject(a, subject), i, STR("{\"saved\":true}"));
	}
	return (missing);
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
	struct str missing;

	if (s == NULL)
		return (-1);
	STEPS_UNIT(missing = ask_missing(x, c));
	if (missing.n > 0)
		return (!late ? defer(c, x, REPEAT_NS) :
		    api_failf(&c->why, API_STREAM_SNAPSHOT, "consumer \"%s\" does not answer", missing.p));
	if (s->standby)
		return (api_refuse(c, API_CLUSTER_NOT_LEADER));
	if (js_stream_is_busy(s) || s->waits > 0 || !lane_has_room(s->lane, 0))
		return (!late ? defer(c, x, BUSY_RETRY_NS) : api_refuse(c, API_STREAM_TOO_MANY_REQUESTS));
	c->rq->lane = s->lane;
	return (backup_begin(c, x->consumers, x->count));
}

static void
add(struct collection *x, struct arena *memory, struct str name, struct js_consumer *local)
{
	x->consumers[x->count++] = (struct backup_consumer){ must_copy(memory, name),
		local != NULL ? backup_entry_of(local, memory) : STR_NONE };
	x->missing += local == NULL;
}

/* Those of a single server have no assignment, nor at first those of a restored stream. */
static void
list_consumers(struct collection *x, struct arena *memory, struct js_stream *s, const struct name_list *assigned,
    struct json_value request)
{
	struct js_consumer *c;
	const struct asset *a;

	x->consumers = must_have(arena_get(memory, (1 + (size_t)assigned->count + s->consumers.count) * sizeof(*x->consumers)));
	NAME_LIST_FOREACH(a, assigned)
		if (backup_includes(request, a->name))
			add(x, memory, a->name, (c = js_consumer_find(s, a->name)) != NULL && c->replica != NULL &&
			    c->replica->duty == DUTY_LEAD ? c : NULL);
	NAME_LIST_FOREACH(c, &s->listed_consumers)
		if (c->replica == NULL && backup_includes(request, c->name) && name_list_find(assigned, c->name) == NULL)
			add(x, memory, c->name, c);
}

/* The awaited request takes the arena over. */
static void
await_missing(struct api_call *c, const struct collection *listed, struct arena *memory)
{
	struct awaited *w = awaited_new(c, proceed, sizeof(*listed), REPEAT_NS);
	struct collection *x = w->state;

	*x = *listed;
	x->awaited = w;
	w->taken = *memory;
	*memory = ARENA_INIT;
	call_begin(&w->call, c->js, take_state, x);
	STEPS_UNIT((void)ask_missing(x, c));
}

int
api_stream_snapshot(struct api_call *c)
{
	static const struct name_list none;
	struct json_value request = pick_document(c->rq->msg.payload);
	struct collection x = { .deadline = c->js->now + COLLECT_NS };
	struct arena memory = ARENA_INIT;
	int result = 0;

	/* backup_begin refuses the others. */
	if (c->rq->stream != NULL && request.kind == JSON_OBJECT && !api_is_empty(c->rq->msg.payload))
		STEPS_UNIT(list_consumers(&x, &memory, c->rq->stream,
		    c->js->standalone ? &none : &call_asset(c, STR_NONE)->listed, request));
	if (x.missing == 0)
		result = backup_begin(c, x.consumers, x.count);
	else
		await_missing(c, &x, &memory);
	arena_free(&memory);
	return (result);
}
