#include "config.h"

#include "natsd-js/consumer/consumer_order.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define SWEEP_SLICE 4096u /* messages */
#define START_NS (4 * NS_PER_S) /* for which a sweep waits to learn what a consumer needs */
#define WITHDRAWAL_NS NS_PER_S /* for which a reply waits for the later slices of a sweep */

bool
retention_lacks_consumers(const struct js_stream *s)
{
	return (s->loading != NULL || s->log->status(s).lacks_consumers);
}

static bool
waits_for_consumers(struct js_stream *s)
{
	bool waits = retention_lacks_consumers(s);

	s->retention_waited |= waits;
	return (waits);
}

bool
retention_is_suspended(struct js_stream *s)
{
	return (s->config->retention != RETENTION_LIMITS && (!s->log->status(s).leads || waits_for_consumers(s)));
}

static bool
may_remove(struct js_stream *s)
{
	return (s->config->retention != RETENTION_LIMITS && !retention_is_suspended(s));
}

bool
retention_takes(struct js_stream *s, struct str subject)
{
	if (s->config->retention != RETENTION_INTEREST || filter_tree_first(&s->filters, subject) != NULL)
		return (true);
	return (waits_for_consumers(s));
}

enum result
retention_remove(struct js_stream *s, uint64_t seq)
{
	struct api_failure why;
	struct err err;

	if (!stream_is_replicated(s))
		return (STORE_TRY(stream_remove(s->stored, seq, &err)));
	(void)propose(&(struct proposal){ .kind = PROPOSE_REMOVE, .stream = s, .removal.seq = seq }, &why);
	return (RESULT_OK);
}

static void
remove_all(struct js_stream *s)
{
	struct api_failure why;

	if (!stream_is_replicated(s))
		task_purge(s, &(struct proposed_purge){ .filter = FILTER_ALL });
	else if (stream_messages(s->stored) > 0)
		(void)propose(&(struct proposal){ .kind = PROPOSE_PURGE, .stream = s }, &why);
}

/* A follower's sweep is not ordered with the consumer's log, whose unapplied entries may hold a reset. */
static struct consumer_log_status
committed_by(struct js_consumer *c)
{
	struct consumer_log_status log = c->log->status(c);

	log.replaying |= log.lags && !c->stream->log->status(c->stream).leads;
	c->stream->retention_waited |= log.provisional || log.replaying;
	return (log);
}

/* A message that has used up its deliveries is still needed. */
static bool
has_finished(struct js_consumer *c, const struct store_message *m)
{
	struct consumer_log_status log = committed_by(c);

	return (!log.replaying && progress_has_finished(log.progress, m->seq) &&
	    !consumer_order_holds(log.progress, m->seq, m->subject));
}

static bool
needs(struct js_consumer *c, const struct store_message *m)
{
	return (consumer_matches(c, m->subject) && !has_finished(c, m));
}

enum demand { DEMAND_NONE, DEMAND_SOME, DEMAND_UNKNOWN /* too many consumers to ask at once */ };

struct inquiry {
	const struct store_message *m;
	uint64_t left;
	enum demand found;
	struct js_consumer *needed_by;
};

static bool
ask(void *arg, void *consumer)
{
	struct inquiry *q = arg;

	if (q->left-- == 0) {
		q->found = DEMAND_UNKNOWN;
	} else if (!has_finished(consumer, q->m)) {
		q->found = DEMAND_SOME;
		q->needed_by = consumer;
	}
	return (q->found == DEMAND_NONE);
}

/* Consumers tend to finish in the order in which they are searched.  A sample of all spares most of them a task. */
static void
ask_sample(const struct js_stream *s, struct inquiry *q)
{
	uint64_t stride = 1 + s->consumers.count / consumers_at_once(s);

	for (uint64_t i = 0; i < s->consumers.count; i += stride) {
		steps_take(1);
		if (needs(s->consumers.at[i].item, q->m)) {
			q->found = DEMAND_SOME;
			q->needed_by = s->consumers.at[i].item;
			return;
		}
	}
}

static struct inquiry
demand_for(const struct js_stream *s, const struct store_message *m)
{
	struct inquiry q = { m, consumers_at_once(s), DEMAND_NONE, NULL };

	STEPS_UNIT((void)filter_tree_match(&s->filters, m->subject, ask, &q));
	if (q.found == DEMAND_UNKNOWN)
		STEPS_UNIT(ask_sample(s, &q));
	return (q);
}

/* What cannot be told at once is left to a task. */
static bool
is_needed(struct js_stream *s, const struct store_message *m)
{
	enum demand demand = demand_for(s, m).found;

	if (demand == DEMAND_UNKNOWN)
		task_sweep_later(s, m->seq);
	return (demand != DEMAND_NONE);
}

static bool
may_have_passed_over(void *seq, void *consumer)
{
	return (*(uint64_t *)seq < committed_by(consumer).settled_from);
}

/* Of a message that no consumer needs.  A work queue keeps one that its consumer has never had. */
static bool
was_consumed(const struct js_stream *s, struct store_message *m)
{
	if (s->config->retention == RETENTION_INTEREST)
		return (filter_tree_first(&s->filters, m->subject) != NULL);
	return (!filter_tree_match(&s->filters, m->subject, may_have_passed_over, &m->seq));
}

/* The message is still there, so a task has to try again. */
static bool
is_left(enum result r)
{
	return (is_unfinished(r) || r == RESULT_ERROR || r == RESULT_FULL);
}

void
retention_release(struct js_stream *s, uint64_t seq)
{
	enum result r;
	struct store_message m;
	struct err err;

	if (!may_remove(s) || task_extend_sweep(s, seq))
		return;
	if (s->consumers.count > 1 || s->log->assigned) {
		if (is_left(r = STORE_TRY(stream_load(s->stored, seq, &m, &err))))
			task_sweep_later(s, seq);
		if (r != RESULT_OK || is_needed(s, &m))
			return;
	}
	if (!s->log->status(s).has_room)
		task_postpone_sweep(s, seq);
	else if (!lane_has_room(s->lane, 0) || is_left(retention_remove(s, seq)))
		task_sweep_later(s, seq);
	js_stream_changed(s);
}

void
retention_delivered(struct js_stream *s, const struct progress *p, uint64_t from)
{
	if (from < p->delivered.seq && p->delivered.seq <= p->lasts_until && may_remove(s))
		task_sweep_between(s, from, p->delivered.seq);
}

void
retention_withdrawn(struct js_stream *s, const struct consumer_config *config, uint64_t from)
{
	unsigned n;
	const struct str *filters = consumer_filters(config, &n);

	/* The leader may not live to finish the sweep. */
	s->retention_waited |= stream_is_replicated(s) && s->config->retention == RETENTION_INTEREST;
	if (s->config->retention != RETENTION_INTEREST)
		return;
	task_follower_consumer_changes(s);
	if (s->consumers.count == 0 && may_remove(s))
		remove_all(s);
	else if (n == 0)
		task_sweep(s, FILTER_ALL, from, true);
	else
		for (unsigned i = 0; i < n; i++)
			task_sweep(s, filter_parse(filters[i]), from, true);
	if (!may_remove(s))
		return;
	s->withdrawal = s->log->status(s).proposed;
	s->withdrawal_until = s->js->now + WITHDRAWAL_NS;
}

bool
retention_is_withdrawing(const struct js_stream *s)
{
	bool sweeps = !STAILQ_EMPTY(&s->background_sweeps.list) || !STAILQ_EMPTY(&s->tasks);

	return ((sweeps && s->js->now < s->withdrawal_until) || log_is_in_flight(s->log->status(s), s->withdrawal));
}

void
retention_changed(struct js_stream *s)
{
	if (s->config->retention != RETENTION_INTEREST || !may_remove(s))
		return;
	if (s->consumers.count == 0)
		remove_all(s);
	else
		task_sweep(s, FILTER_ALL, 0, false);
}

void
retention_arrived(struct js_stream *s, struct store_message *m)
{
	if (may_remove(s) && !is_needed(s, m) && (s->config->retention == RETENTION_INTEREST || was_consumed(s, m)))
		(void)retention_remove(s, m->seq);
}

void
retention_review(struct js_stream *s)
{
	bool interest = s->config->retention == RETENTION_INTEREST, waited = s->retention_waited;

	if (!may_remove(s))
		return;
	s->retention_waited = false;
	if (interest && s->consumers.count == 0)
		remove_all(s);
	else
		task_sweep_review(s, interest && waited);
	task_resume_sweeps(s);
}

static uint64_t
next_of(struct js_consumer *c)
{
	struct consumer_log_status log = committed_by(c);

	return (log.replaying ? 0 : log.progress->next_seq);
}

static enum result
find_frontier(const struct js_stream *s, struct sweep_progress *p)
{
	struct js_consumer *c;

	if (p->has_frontier && !p->outdated)
		return (RESULT_OK);
	if (p->searching == NULL) {
		p->has_frontier = p->outdated = false;
		p->frontier = 0;
	}
	for (uint64_t n = 0; (c = walk_next(&p->searching, &s->consumers)) != NULL; n++) {
		if (next_of(c) > p->frontier)
			p->frontier = next_of(c);
		if (n > consumers_at_once(s) && steps_spent())
			return (RESULT_AGAIN);
	}
	walk_reset(&p->searching);
	p->has_frontier = true;
	return (RESULT_OK);
}

void
retention_end_inquiry(struct sweep_progress *p)
{
	p->asked_for = 0;
	walk_reset(&p->asking);
}

/* RESULT_NONE: no consumer needs the message.  A backlog mostly belongs to one consumer, so the one that
 * needed the previous message is asked first. */
static enum result
demand_in_slices(const struct js_stream *s, struct sweep_progress *p, const struct store_message *m)
{
	struct inquiry q;

	if (p->needed_by != NULL && needs(p->needed_by, m))
		return (RESULT_OK);
	if (p->asked_for != m->seq) {
		q = demand_for(s, m);
		p->needed_by = q.needed_by;
		if (q.found != DEMAND_UNKNOWN)
			return (q.found == DEMAND_SOME ? RESULT_OK : RESULT_NONE);
		p->asked_for = m->seq;
		walk_reset(&p->asking);
	}
	while ((p->needed_by = walk_next(&p->asking, &s->consumers)) != NULL && !needs(p->needed_by, m))
		if (steps_spent())
			return (RESULT_AGAIN);
	return (p->needed_by != NULL ? RESULT_OK : RESULT_NONE);
}

/* A consumer seems to need every message that it matches until its start is committed, and after a restart
 * until its log is replayed.  A follower's sweep holds up no publisher, so it waits for the whole replay. */
static bool
is_starting(struct js_consumer *c, bool is_alone)
{
	struct js_stream *s = c->stream;
	struct consumer_log_status log = committed_by(c);
	int64_t wall = c->js->wall;

	return (stream_is_replicated(s) &&
	    ((log.provisional && c->created_wall > wall - START_NS && c->created_wall < wall + START_NS) ||
	    (log.replaying && (is_alone || c->js->now < s->log->status(s).leader_changed_at + START_NS))));
}

static enum result
sweep_one(struct js_stream *s, struct sweep_progress *p, struct store_message *m, bool unwanted, struct err *err)
{
	enum result r = demand_in_slices(s, p, m);

	if (r != RESULT_NONE)
		return (r == RESULT_OK && unwanted && is_starting(p->needed_by, p->is_alone) ? WAIT_PEER : r);
	if (!unwanted && !was_consumed(s, m))
		return (RESULT_OK);
	if (stream_is_replicated(s) && !p->is_alone)
		return (retention_remove(s, m->seq));
	return (STORE_TRY(stream_remove(s->stored, m->seq, err)));
}

/* A consumer without a filter needs all messages from its next one on. */
static bool
needs_the_rest(struct js_consumer *c, uint64_t seq)
{
	unsigned filters;

	(void)consumer_filters(c->config, &filters);
	return (filters == 0 && seq >= next_of(c));
}

static enum result
sweep_below(struct js_stream *s, struct sweep_progress *p, uint64_t *seq, uint64_t end, bool unwanted, struct err *err)
{
	enum result r = RESULT_OK;
	uint64_t proposed = s->log->status(s).proposed;
	struct store_message m;

	if (*seq < end && !p->is_alone && !s->log->status(s).has_room)
		return (WAIT_PEER);
	p->needed_by = NULL;
	for (unsigned n = 0; r == RESULT_OK && *seq < end; n++) {
		if (n == SWEEP_SLICE || (n > 0 && steps_spent()))
			r = RESULT_AGAIN;
		else if ((r = lane_room(s->lane, 0)) == RESULT_OK)
			r = STORE_TRY(stream_next_surviving(p->search, *seq, &m, err));
		if (r == RESULT_OK)
			r = sweep_one(s, p, &m, unwanted, err);
		if (r == RESULT_OK) {
			*seq = m.seq + 1;
			retention_end_inquiry(p);
			if (p->needed_by != NULL && needs_the_rest(p->needed_by, *seq))
				r = RESULT_NONE;
		}
	}
	if (s->js->now < s->withdrawal_until && s->log->status(s).proposed > proposed)
		s->withdrawal = s->log->status(s).proposed;
	return (r == RESULT_NONE || r == RESULT_DAMAGED ? RESULT_OK : r); /* a whole copy takes over, and sweeps */
}

enum result
retention_sweep(struct js_stream *s, struct sweep_progress *p, uint64_t *seq, uint64_t below, bool unwanted,
    struct err *err)
{
	enum result r;

	if (!p->is_alone && !may_remove(s))
		return (RESULT_OK);
	if (unwanted || below != UINT64_MAX)
		return (sweep_below(s, p, seq, below, unwanted, err));
	if (find_frontier(s, p) != RESULT_OK)
		return (RESULT_AGAIN);
	r = sweep_below(s, p, seq, p->frontier, unwanted, err);
	return (r == RESULT_OK && p->outdated ? RESULT_AGAIN : r);
}
