#include "config.h"

#include "natsd-js/consumer/consumer.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define SWEEP_SLICE 4096u /* messages */

static bool
may_remove(struct js_stream *s)
{
	if (s->config->retention == RETENTION_LIMITS || (s->group != NULL && !s->group->leading))
		return (false);
	s->retention_waited |= s->consumers_elsewhere;
	return (!s->consumers_elsewhere);
}

bool
retention_takes(struct js_stream *s, struct str subject)
{
	if (s->config->retention != RETENTION_INTEREST || filter_tree_first(&s->filters, subject) != NULL)
		return (true);
	s->retention_waited |= s->consumers_elsewhere;
	return (s->consumers_elsewhere);
}

enum store_result
retention_remove(struct js_stream *s, uint64_t seq)
{
	struct api_failure why;
	struct err err;

	if (s->group == NULL)
		return (stream_remove(s->stored, seq, &err));
	(void)propose(&(struct proposal){ .kind = PROPOSE_REMOVE, .stream = s, .removal.seq = seq }, &why);
	return (STORE_OK);
}

static void
remove_all(struct js_stream *s)
{
	struct api_failure why;

	if (s->group == NULL)
		task_purge(s, &(struct proposed_purge){ .filter = STR_NONE });
	else if (stream_messages(s->stored) > 0)
		(void)propose(&(struct proposal){ .kind = PROPOSE_PURGE, .stream = s }, &why);
}

/* A message that has used up its deliveries is still needed. */
static bool
has_finished(void *seq, void *consumer)
{
	struct js_consumer *c = consumer;

	if (c->replica != NULL && (c->group != NULL ? !c->replica->ledger.started : c->replica->unstarted))
		c->stream->retention_waited = true;
	if (c->group != NULL)
		return (ledger_has_finished(&c->replica->ledger, *(uint64_t *)seq));
	return (*(uint64_t *)seq < c->next_seq && deliveries_find(&c->open, *(uint64_t *)seq) == NULL);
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
	const struct ledger *l = c->group != NULL ? &c->replica->ledger : NULL;

	if (l != NULL && l->bounded && l->filters_hash != c->filters_hash)
		c->stream->retention_waited = true; /* until its leader has logged the change */
	return (*(uint64_t *)seq < consumer_settled_from(c));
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
		s->sweep.after_proposal = s->group->proposed;
	s->sweep.unwanted = unwanted || (s->sweep.due && s->sweep.unwanted);
	s->sweep.due = true;
}

/* A group that is opened again numbers its proposals anew. */
static bool
is_in_flight(const struct js_stream *s, uint64_t proposal)
{
	return (s->group != NULL && proposal > s->group->confirmed && proposal <= s->group->proposed);
}

void
retention_resume(struct js_stream *s)
{
	if (!s->sweep.due || !may_remove(s) || is_in_flight(s, s->sweep.after_proposal))
		return;
	s->sweep.due = false;
	task_sweep(s, STR_NONE, s->sweep.from, s->sweep.unwanted);
}

void
retention_release(struct js_stream *s, uint64_t seq)
{
	struct store_message m;
	struct err err;

	if (!may_remove(s))
		return;
	if ((s->consumers.count > 1 || s->replica != NULL) &&
	    (stream_load(s->stored, seq, &m, &err) != STORE_OK || is_needed(s, &m)))
		return;
	if (s->group != NULL && !group_has_room(s->group))
		postpone_sweep(s, seq, false);
	else if (!lane_has_room(s->lane, 0) || retention_remove(s, seq) == STORE_BUSY)
		task_sweep(s, STR_NONE, seq, false);
	js_stream_changed(s);
}

void
retention_withdrawn(struct js_stream *s, const struct consumer_config *config, uint64_t from)
{
	unsigned n;
	const struct str *filters = consumer_filters(config, &n);

	/* The leader may not live to finish the sweep. */
	s->retention_waited |= s->group != NULL && s->config->retention == RETENTION_INTEREST;
	if (s->config->retention != RETENTION_INTEREST || !may_remove(s))
		return;
	if (s->consumers.count == 0)
		remove_all(s);
	else if (n == 0)
		task_sweep(s, STR_NONE, from, true);
	else
		for (unsigned i = 0; i < n; i++)
			task_sweep(s, filters[i], from, true);
	s->withdrawal = s->group != NULL ? s->group->proposed : 0;
}

bool
retention_is_withdrawing(const struct js_stream *s)
{
	return (is_in_flight(s, s->withdrawal));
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
next_of(const struct js_consumer *c)
{
	return (c->group != NULL ? c->replica->ledger.bounds.next_seq : c->next_seq);
}

/* No consumer has finished with this sequence or a later one. */
static uint64_t
frontier(const struct js_stream *s)
{
	const struct js_consumer *c;
	uint64_t seq = 0;

	STEPS_UNIT(NAME_LIST_FOREACH(c, &s->consumers) seq = next_of(c) > seq ? next_of(c) : seq);
	return (seq);
}

enum store_result
retention_sweep(struct js_stream *s, struct stream_filter *f, uint64_t *seq, bool unwanted, struct err *err)
{
	uint64_t end = !may_remove(s) ? 0 : unwanted ? UINT64_MAX : frontier(s);
	enum store_result r = STORE_OK;
	uint64_t proposed = s->group != NULL ? s->group->proposed : 0;
	struct store_message m;

	if (s->group != NULL && *seq < end && (s->sweep.due || !group_has_room(s->group))) {
		postpone_sweep(s, *seq, unwanted);
		end = 0;
	}
	for (unsigned n = 0; r == STORE_OK && *seq < end; n++) {
		if (n == SWEEP_SLICE || (n > 0 && steps_spent()) || !lane_has_room(s->lane, 0))
			r = STORE_BUSY;
		else
			r = stream_next(f, *seq, &m, err);
		if (r == STORE_OK && !is_needed(s, &m) && (unwanted || was_consumed(s, &m)))
			r = s->group != NULL ? retention_remove(s, m.seq) :
			    stream_remove(s->stored, m.seq, err);
		if (r == STORE_OK)
			*seq = m.seq + 1;
	}
	if (r == STORE_BUSY && s->group != NULL && s->group->proposed > proposed) {
		postpone_sweep(s, *seq, unwanted);
		return (STORE_OK);
	}
	return (r == STORE_NONE ? STORE_OK : r);
}
