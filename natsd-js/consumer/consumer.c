#include "config.h"

#include "common/base/checksum.h"
#include "common/subject/subject.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/consumer/consumer_order.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define SHED_ABOVE 16u /* consumers */
#define SHED_STEPS 32u
#define UNLOAD_STEPS 64u
#define CHUNK_STEPS 16u /* to remove it from the store */

static void
index_filters(struct js_consumer *c)
{
	struct filter_tree *tree = &c->stream->filters;
	unsigned n;
	const struct str *filters = consumer_filters(c->config, &n);

	filter_tree_remove(tree, &c->filters);
	c->filters_hash = 0;
	if (n == 0)
		must(filter_tree_add(tree, STR(">"), c, &c->filters));
	for (unsigned i = 0; i < n; i++) {
		must(filter_tree_add(tree, filters[i], c, &c->filters));
		c->filters_hash = XXH3_64bits_withSeed(filters[i].p, filters[i].n, c->filters_hash);
	}
}

struct js_consumer *
consumer_new(struct js_stream *s, struct str name, uint64_t id, int64_t created,
    struct consumer_config *config)
{
	struct js_consumer *c = must_alloc(sizeof(*c) + name.n + 1);
	char *text = (char *)(c + 1);

	*c = (struct js_consumer){ .js = s->js, .stream = s, .config = config, .id = id,
		.name = str_place(&text, name), .created_wall = created, .progress.next_seq = 1,
		.log = &journal_consumer_log, .active_at = s->js->now, .chunks = BUF_UNBOUNDED,
		.news_next = s->news_end };
	TAILQ_INIT(&c->pulls);
	must(name_list_add(&s->consumers, c->name, c));
	s->account->consumers++;
	s->consumers_added++;
	if (!config->direct)
		must(name_list_add(&s->listed_consumers, c->name, c));
	must(id_table_put(&s->tagged_consumers, consumer_tag(c), c));
	s->exempt_consumers += config->direct || config->sourcing;
	if (config->replay_policy == REPLAY_ORIGINAL)
		c->replay.until = stream_last_seq(s->stored);
	STEPS_UNIT(index_filters(c));
	consumer_order_configure(c);
	c->progress.key_seed = consumer_order_seed(c);
	c->blame = blame_key(s->blame, name);
	c->suspect = blame_is_suspect(c->blame);
	if ((c->offline = blame_reason(c->blame)) != NULL) {
		log_error("consumer '%s > %s > %s' is offline: %s", STREAM_ARG(s), c->name.p, c->offline);
		s->consumers_offline++;
	}
	c->standby = true;
	consumer_set_standby(c, !s->js->standalone && !config->direct);
	return (c);
}

static bool
has_filter(const struct js_consumer *c, struct str subject, bool (*fits)(struct str subject, struct str filter))
{
	unsigned n;
	const struct str *filters = consumer_filters(c->config, &n);

	steps_take(n);
	for (unsigned i = 0; i < n; i++)
		if (fits(subject, filters[i]))
			return (true);
	return (n == 0);
}

bool
consumer_matches(const struct js_consumer *c, struct str subject)
{
	return (has_filter(c, subject, subject_matches));
}

bool
consumer_overlaps(const struct js_consumer *c, struct str filter)
{
	return (has_filter(c, filter, subject_collide));
}

/* A dead letter is a message of another stream. */
bool
consumer_config_is_volatile(const struct consumer_config *config)
{
	return (config->mem_storage && consumer_exhaust_policy(config) != EXHAUST_DEAD_LETTER);
}

uint64_t
consumer_tag(const struct js_consumer *c)
{
	return (verdict_number(c->id) | 1);
}

struct js_consumer *
consumer_of_tag(const struct js_stream *s, uint64_t tag)
{
	return (id_table_get(&s->tagged_consumers, tag));
}

/* The next leader tells the waiting requests. */
void
consumer_set_standby(struct js_consumer *c, bool standby)
{
	if (c->standby == standby || c->offline != NULL)
		return;
	c->shown_changes++;
	if (!c->config->direct)
		c->stream->consumers_led += standby ? UINT32_MAX : 1;
	if (!(c->standby = standby)) {
		c->active_at = c->js->now;
		consumer_listen(c);
		if (consumer_is_push(c->config))
			consumer_push_begin(c);
		consumer_due(c, c->js->now);
		return;
	}
	while (c->waiting > 0) {
		pull_forget(TAILQ_FIRST(&c->pulls));
		pull_free(TAILQ_FIRST(&c->pulls));
	}
	timer_stop(&c->stream->lane->timers, &c->timer);
	watch_end(c->js, &c->push.watch);
	endpoints_close(&c->endpoints);
	c->push.bound = false;
	c->hitches.pull.kind = PULL_FINE;
	c->pin = (struct pin){ .until = 0 };
}

void
consumer_moved(struct js_consumer *c)
{
	c->log->record(c, &(struct consumer_event){ .kind = EVENT_POSITION });
	consumer_changed(c, 0);
}

/* From here on the stream does not know it. */
static void
detach(struct js_consumer *c)
{
	struct js_stream *s = c->stream;

	tasks_drop_filter(s); /* a purge that waits for space may have it in its list */
	c->log->free(c);
	while (c->waiting > 0)
		pull_free(TAILQ_FIRST(&c->pulls));
	watch_end(c->js, &c->push.watch);
	endpoints_close(&c->endpoints);
	timer_stop(&s->lane->timers, &c->timer);
	consumer_abandon_rewrite(c);
	lane_clean(s->lane, &c->dirty);
	STEPS_UNIT(filter_tree_remove(&s->filters, &c->filters));
	s->consumers_led -= !c->standby && !c->config->direct;
	s->consumers_offline -= c->offline != NULL;
	name_list_remove(&s->consumers, c->name);
	s->account->consumers--;
	name_list_remove(&s->listed_consumers, c->name);
	id_table_remove(&s->tagged_consumers, consumer_tag(c));
	s->exempt_consumers -= c->config->direct || c->config->sourcing;
}

static void
consumer_free(struct js_consumer *c)
{
	consumer_drop_filter(c);
	deliveries_free(&c->progress.open);
	consumer_config_free(c->config);
	buf_free(&c->chunks);
	free(c->lasts.seqs);
	free(c->latency);
	free(c->refusal);
	free(c->order);
	free(c);
}

void
consumers_free(struct js_stream *s)
{
	struct js_consumer *c;

	while ((c = name_list_last(&s->consumers)) != NULL) {
		detach(c);
		consumer_free(c);
	}
	id_table_free(&s->tagged_consumers);
	consumers_stop_forgetting(s);
}

enum result
consumers_shed(struct js_stream *s, bool announce)
{
	enum result result;

	if (s->loading != NULL)
		return (WAIT_STREAM);
	while (s->consumers.count > SHED_ABOVE) {
		struct js_consumer *c = name_list_last(&s->consumers);

		if ((result = lane_has_room(s->lane, 0) ? lane_may_go_on(js_memory_lane(s->js)) : WAIT_ROOM) != RESULT_OK)
			return (result);
		steps_take(SHED_STEPS);
		consumer_catch_up_at_once(c);
		consumer_erase_log(c, announce);
		consumer_announce_deletion(c);
		consumer_forget_config(c);
		detach(c);
		consumer_free(c);
		js_stream_touch(s);
	}
	return (RESULT_OK);
}

enum result
consumers_unload(struct js_stream *s, bool ends)
{
	struct js_consumer *c;
	enum result result;

	while ((c = name_list_last(&s->consumers)) != NULL) {
		if ((result = lane_may_go_on(js_memory_lane(s->js))) != RESULT_OK)
			return (result);
		steps_take(UNLOAD_STEPS);
		if (ends)
			consumer_catch_up_at_once(c);
		if (ends)
			consumer_announce_deletion(c);
		else
			STEPS_UNIT(consumer_complete_rewrite(c); consumer_keep_count(c); result = lane_flush(s->lane));
		if (result != RESULT_OK) /* replies that wait for these changes would otherwise leave without them */
			return (result);
		detach(c);
		consumer_free(c);
	}
	return (RESULT_OK);
}

void
consumer_announce_deletion(struct js_consumer *c)
{
	blame_forget(c->blame);
	advise_consumer(c, ACTION_DELETE);
	STEPS_UNIT(consumer_end_pulls(c, "409 Consumer Deleted", false));
}

void
consumers_shut_down(struct js_stream *s)
{
	struct js_consumer *c;

	NAME_LIST_FOREACH(c, &s->consumers)
		if (!consumer_is_replicated(c))
			consumer_end_pulls(c, "409 Server Shutdown", true);
}

/* ---- proposals ---- */

static uint64_t
lowest_needed(struct js_consumer *c)
{
	const struct delivery *d = deliveries_from(&c->progress.open, 0);

	if (c->log->assigned)
		return (0); /* it may be ahead of its log, or behind */
	return (d != NULL ? d->seq : c->progress.next_seq);
}

void
consumer_apply_create(struct proposal *p)
{
	struct js_consumer *c = consumer_new(p->stream, p->definition.name, p->definition.id,
	    p->definition.created, p->definition.config);

	c->push.fresh = consumer_is_push(c->config);
	if (!p->committed) /* else its replica chooses the moment */
		consumer_seek(c, 0);
	advise_consumer(c, ACTION_CREATE);
	p->consumer = c;
}

/* The subscriber of a new deliver subject has none of the open deliveries. */
static void
follow_deliver_subject(struct js_consumer *c, const struct consumer_config *old)
{
	bool moved = !str_eq(old->deliver_subject, c->config->deliver_subject);

	c->push.watch.subject = c->config->deliver_subject;
	c->push.watch.queue = c->config->deliver_group;
	if (moved || !str_eq(old->deliver_group, c->config->deliver_group))
		consumer_push_begin(c);
	if (moved)
		task_requeue(c);
}

void
consumer_apply_update(struct proposal *p)
{
	struct js_consumer *c = p->consumer;
	struct consumer_config *old = c->config;

	c->config = p->definition.config;
	consumer_order_configure(c);
	if (consumer_is_push(old) && !c->standby)
		follow_deliver_subject(c, old);
	if (!consumer_same_filters(old, c->config)) {
		consumer_follow_log(c);
		c->progress.settled_from = c->progress.next_seq;
		consumer_track_refiltered(c);
		STEPS_UNIT(index_filters(c));
		consumer_drop_filter(c);
		consumer_moved(c);
		retention_withdrawn(c->stream, old, lowest_needed(c));
	}
	if (old->inactive_threshold != c->config->inactive_threshold)
		c->active_at = c->js->now;
	consumer_config_free(old);
	c->paused = consumer_pause_left(c) > 0;
	c->overdue_at = 0;
	c->overdue.from = c->idle.from = 0;
	consumer_due(c, c->js->now);
}

int
consumer_propose_reset(struct js_consumer *c, uint64_t seq, struct api_failure *why)
{
	consumer_catch_up_at_once(c);
	return (propose(&(struct proposal){ .kind = PROPOSE_CONSUMER_RESET, .time = c->js->wall, .stream = c->stream,
	    .consumer = c, .progress.seq = seq != 0 ? seq : c->progress.floor.seq + 1 }, why));
}

enum result
consumer_finish_reset(struct js_consumer *c)
{
	struct deliveries *open = &c->progress.open;
	struct delivery *d;
	enum result result;

	for (unsigned n = 0; (d = deliveries_from(open, 0)) != NULL; n++) {
		uint64_t last = d->seq | (CONSUMER_CHUNK - 1), steps = CHUNK_STEPS;

		if (n > 0 && (result = lane_may_go_on(c->stream->lane)) != RESULT_OK)
			return (result);
		consumer_changed(c, d->seq);
		for (; d != NULL; d = deliveries_within(open, 0, last), steps++)
			deliveries_drop(open, d);
		steps_take(steps);
		STEPS_UNIT(consumer_write_changes(c));
	}
	deliveries_free(open);
	c->progress.floor = c->progress.delivered; /* the loss of a message may have moved it */
	consumer_changed(c, 0);
	return (RESULT_OK);
}

void
consumer_apply_reset(struct proposal *p)
{
	struct js_consumer *c = p->consumer;
	uint64_t needed = lowest_needed(c);

	progress_rewind(&c->progress, p->progress.seq);
	if (consumer_order_is_foreign(c))
		c->progress.key_seed = consumer_order_seed(c);
	consumer_seek(c, p->progress.seq);
	if (consumer_is_replicated(c)) {
		consumer_replace_deliveries(c, &(struct deliveries){ .list = NULL });
	} else {
		consumer_complete_rewrite(c);
		task_finish_reset(c);
	}
	consumer_moved(c);
	c->push.flow[0] = '\0';
	c->push.bytes = c->push.asked = 0;
	if (c->progress.next_seq > needed)
		retention_withdrawn(c->stream, c->config, needed);
	advise_reset(c);
	consumer_wake(c);
}

void
consumer_apply_delete(struct proposal *p)
{
	struct js_consumer *c = p->consumer;
	uint64_t needed = lowest_needed(c);

	consumer_announce_deletion(c);
	consumer_forget(c);
	detach(c);
	retention_withdrawn(p->stream, c->config, needed);
	consumer_free(c);
	p->consumer = NULL;
}
