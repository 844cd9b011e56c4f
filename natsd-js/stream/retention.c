#include "config.h"

#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define SWEEP_SLICE 4096u /* messages */
#define WITHDRAWAL_NS NS_PER_S /* for which a reply waits for the later slices of a sweep */

bool
retention_lacks_consumers(const struct js_stream *s)
{
	return (s->consumers_elsewhere || (s->config->retention == RETENTION_INTEREST && s->log->is_behind_meta(s)));
}

static bool
waits_for_consumers(struct js_stream *s)
{
	bool waits = retention_lacks_consumers(s);

	s->retention_waited |= waits;
	return (waits);
}

static bool
may_remove(struct js_stream *s)
{
	return (s->config->retention != RETENTION_LIMITS && s->log->leads(s) && !waits_for_consumers(s));
}

bool
retention_takes(struct js_stream *s, struct str subject)
{
	if (s->config->retention != RETENTION_INTEREST || filter_tree_first(&s->filters, subject) != NULL)
		return (true);
	return (waits_for_consumers(s));
}

enum store_result
retention_remove(struct js_stream *s, uint64_t seq)
{
	struct api_failure why;
	struct err err;

	if (!stream_is_replicated(s))
		return (STORE_TRY(stream_remove(s->stored, seq, &err)));
	(void)propose(&(struct proposal){ .kind = PROPOSE_REMOVE, .stream = s, .removal.seq = seq }, &why);
	return (STORE_OK);
}

static void
remove_all(struct js_stream *s)
{
	struct api_failure why;

	if (!stream_is_replicated(s))
		task_purge(s, &(struct proposed_purge){ .filter = STR_NONE });
	else if (stream_messages(s->stored) > 0)
		(void)propose(&(struct proposal){ .kind = PROPOSE_PURGE, .stream = s }, &why);
}

/* A message that has used up its deliveries is still needed. */
static bool
has_finished(void *seq, void *consumer)
{
	struct js_consumer *c = consumer;
	struct progress *committed = c->log->committed(c);

	if (!c->log->has_started(c))
		c->stream->retention_waited = true;
	return (committed != NULL && progress_has_finished(committed, *(uint64_t *)seq));
}

static bool
is_needed(const struct js_stream *s, struct store_message *m)
{
	bool finished;

	STEPS_UNIT(finished = filter_tree_match(&s->filters, m->subject, has_finished, &m->seq));
	return (!finished);
}

static bool
may_have_passed_over(void *seq, void *consumer)
{
	struct js_consumer *c = consumer;

	return (*(uint64_t *)seq < c->log->settled_from(c));
}

/* Of a message that no consumer needs.  A work queue keeps one that its consumer has never had. */
static bool
was_consumed(const struct js_stream *s, struct store_message *m)
{
	if (s->config->retention == RETENTION_INTEREST)
		return (filter_tree_first(&s->filters, m->subject) != NULL);
	return (!filter_tree_match(&s->filters, m->subject, may_have_passed_over, &m->seq));
}

/* A stream applies nothing while it has a task, so a task must not wait for the log. */
static void
postpone_sweep(struct js_stream *s, uint64_t from, bool unwanted)
{
	if (!s->sweep.due || from < s->sweep.from)
		s->sweep.from = from;
	if (!s->sweep.due)
		s->sweep.after_proposal = s->log->proposed(s);
	s->sweep.unwanted = unwanted || (s->sweep.due && s->sweep.unwanted);
	s->sweep.due = true;
}

void
retention_resume(struct js_stream *s)
{
	if (!s->sweep.due || !may_remove(s) || s->log->is_in_flight(s, s->sweep.after_proposal))
		return;
	s->sweep.due = false;
	task_sweep(s, STR_NONE, s->sweep.from, s->sweep.unwanted);
}

void
retention_release(struct js_stream *s, uint64_t seq)
{
	enum store_result r;
	struct store_message m;
	struct err err;

	if (!may_remove(s))
		return;
	if (s->consumers.count > 1 || s->log->assigned) {
		if ((r = STORE_TRY(stream_load(s->stored, seq, &m, &err))) == STORE_BUSY)
			task_sweep(s, STR_NONE, seq, false);
		if (r != STORE_OK || is_needed(s, &m))
			return;
	}
	if (!s->log->has_room(s))
		postpone_sweep(s, seq, false);
	else if (!lane_has_room(s->lane, 0) || retention_remove(s, seq) == STORE_BUSY)
		task_sweep(s, STR_NONE, seq, false);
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
	if (s->config->retention != RETENTION_INTEREST || !may_remove(s))
		return;
	if (s->consumers.count == 0)
		remove_all(s);
	else if (n == 0)
		task_sweep(s, STR_NONE, from, true);
	else
		for (unsigned i = 0; i < n; i++)
			task_sweep(s, filters[i], from, true);
	s->withdrawal = s->log->proposed(s);
	s->withdrawal_until = s->js->now + WITHDRAWAL_NS;
}

bool
retention_is_withdrawing(const struct js_stream *s)
{
	return ((s->sweep.due && s->js->now < s->withdrawal_until) || s->log->is_in_flight(s, s->withdrawal));
}

void
retention_changed(struct js_stream *s)
{
	if (s->config->retention != RETENTION_INTEREST || !may_remove(s))
		return;
	if (s->consumers.count == 0)
		remove_all(s);
	else
		task_sweep(s, STR_NONE, 0, false);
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
		task_sweep(s, STR_NONE, 0, interest && waited);
	retention_resume(s);
}

static uint64_t
next_of(struct js_consumer *c)
{
	const struct progress *committed = c->log->committed(c);

	return (committed == NULL ? 0 : committed->next_seq);
}

/* No consumer has finished with this sequence or a later one. */
static uint64_t
frontier(const struct js_stream *s)
{
	struct js_consumer *c;
	uint64_t seq = 0;

	STEPS_UNIT(NAME_LIST_FOREACH(c, &s->consumers) seq = next_of(c) > seq ? next_of(c) : seq);
	return (seq);
}

enum store_result
retention_sweep(struct js_stream *s, struct stream_filter *f, uint64_t *seq, uint64_t below, bool unwanted,
    struct err *err)
{
	uint64_t end = !may_remove(s) ? 0 : unwanted || below != UINT64_MAX ? below : frontier(s);
	enum store_result r = STORE_OK;
	uint64_t proposed = s->log->proposed(s);
	struct store_message m;

	if (stream_is_replicated(s) && *seq < end && (s->sweep.due || !s->log->has_room(s))) {
		postpone_sweep(s, *seq, unwanted);
		end = 0;
	}
	for (unsigned n = 0; r == STORE_OK && *seq < end; n++) {
		if (n == SWEEP_SLICE || (n > 0 && steps_spent()) || !lane_has_room(s->lane, 0))
			r = STORE_BUSY;
		else
			r = STORE_TRY(stream_next(f, *seq, &m, err));
		if (r == STORE_OK && !is_needed(s, &m) && (unwanted || was_consumed(s, &m)))
			r = stream_is_replicated(s) ? retention_remove(s, m.seq) : stream_remove(s->stored, m.seq, err);
		if (r == STORE_OK)
			*seq = m.seq + 1;
	}
	if (s->js->now < s->withdrawal_until && s->log->proposed(s) > proposed)
		s->withdrawal = s->log->proposed(s);
	if (r == STORE_BUSY && s->log->proposed(s) > proposed) {
		postpone_sweep(s, *seq, unwanted);
		return (STORE_OK);
	}
	return (r == STORE_NONE ? STORE_OK : r);
}
