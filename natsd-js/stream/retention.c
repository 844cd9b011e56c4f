#include "config.h"

#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define SWEEP_SLICE 4096u /* messages */

bool
retention_takes(const struct js_stream *s, struct str subject)
{
	return (s->config->retention != RETENTION_INTEREST ||
	    filter_tree_first(&s->filters, subject) != NULL);
}

/* A message that has used up its deliveries is still needed. */
static bool
has_finished(void *seq, void *consumer)
{
	struct js_consumer *c = consumer;

	return (*(uint64_t *)seq < c->next_seq && deliveries_find(&c->open, *(uint64_t *)seq) == NULL);
}

static bool
is_needed(const struct js_stream *s, struct store_message *m)
{
	return (!filter_tree_match(&s->filters, m->subject, has_finished, &m->seq));
}

void
retention_release(struct js_stream *s, uint64_t seq)
{
	struct store_message m;
	struct err err;

	if (s->config->retention == RETENTION_LIMITS)
		return;
	if (s->consumers.count > 1 &&
	    (stream_load(s->stored, seq, &m, &err) != STORE_OK || is_needed(s, &m)))
		return;
	if (!lane_has_room(s->lane, 0) || stream_remove(s->stored, seq, &err) == STORE_BUSY)
		task_sweep(s, STR_NONE, seq, false);
	js_stream_changed(s);
}

void
retention_withdrawn(struct js_stream *s, const struct consumer_config *config, uint64_t from)
{
	unsigned n;
	const struct str *filters = consumer_filters(config, &n);

	if (s->config->retention != RETENTION_INTEREST)
		return;
	if (s->consumers.count == 0)
		task_purge(s, &(struct proposed_purge){ .filter = STR_NONE });
	else if (n == 0)
		task_sweep(s, STR_NONE, from, true);
	else
		for (unsigned i = 0; i < n; i++)
			task_sweep(s, filters[i], from, true);
}

void
retention_changed(struct js_stream *s)
{
	if (s->config->retention != RETENTION_INTEREST)
		return;
	if (s->consumers.count == 0)
		task_purge(s, &(struct proposed_purge){ .filter = STR_NONE });
	else
		task_sweep(s, STR_NONE, 0, false);
}

/* No consumer has finished with this sequence or a later one. */
static uint64_t
frontier(const struct js_stream *s)
{
	const struct js_consumer *c;
	uint64_t seq = 0;

	NAME_LIST_FOREACH(c, &s->consumers)
		if (c->next_seq > seq)
			seq = c->next_seq;
	return (seq);
}

enum store_result
retention_sweep(struct js_stream *s, struct str filter, uint64_t *seq, bool unwanted, struct err *err)
{
	struct stream_filter *f = must_have(stream_filter_new(s->stored, &filter, filter.n > 0));
	uint64_t end = unwanted ? UINT64_MAX : frontier(s);
	enum store_result r = STORE_OK;
	struct store_message m;

	for (unsigned n = 0; r == STORE_OK && *seq < end; n++) {
		if (n == SWEEP_SLICE || !lane_has_room(s->lane, 0))
			r = STORE_BUSY;
		else
			r = stream_next(f, *seq, &m, err);
		if (r == STORE_OK && !is_needed(s, &m) &&
		    (unwanted || filter_tree_first(&s->filters, m.subject) != NULL))
			r = stream_remove(s->stored, m.seq, err);
		if (r == STORE_OK)
			*seq = m.seq + 1;
	}
	stream_filter_free(f);
	return (r == STORE_NONE ? STORE_OK : r);
}
