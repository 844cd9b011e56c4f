#include "config.h"

#include "common/disk/bounded_read.h"
#include "natsd-js/stream/js_stream.h"
#include "natsd-js/stream/verdict.h"

static struct verdict
judge_waiting(const struct js_stream *s)
{
	if (s->lane->failure == NULL && js_stream_is_stalled(s))
		return ((struct verdict){ .state = FITNESS_WRITES_HANG, .reason = "the disk does not complete its writes",
			.since = lane_is_stalled(s->lane, s->js->now) ? s->lane->first->in_flight.since : 0 });
	if (s->lane->index == STORAGE_FILE && bounded_reads_are_stuck())
		return (verdict_of(FITNESS_READS_HANG, "the disk does not complete its reads"));
	return (verdict_of(FITNESS_FIT, NULL));
}

static struct verdict
judge_reading(const struct js_stream *s)
{
	if (stream_is_replicated(s) && stream_lost(s->stored) > 0)
		return (verdict_of(FITNESS_DAMAGED, "it has lost messages"));
	if (stream_is_replicated(s) && stream_lost_removals(s->stored))
		return (verdict_of(FITNESS_DAMAGED, "it may hold messages that were removed"));
	if (stream_unreadable(s->stored) != NULL)
		return (verdict_of(FITNESS_UNREADABLE, stream_unreadable(s->stored)));
	if (s->js->now < s->ids_unreadable_until)
		return (verdict_of(FITNESS_UNREADABLE, "its message ids cannot be read"));
	return (verdict_of(FITNESS_FIT, NULL));
}

struct verdict
verdict_on_writing(const struct js_stream *s)
{
	const char *fenced = s->lane->failure != NULL ? s->lane->failure : stream_fenced(s->stored);
	struct verdict v = verdict_of(fenced != NULL ? FITNESS_FENCED : FITNESS_FIT, fenced);

	if (fenced == NULL && s->lane->index == STORAGE_FILE && store_rule(s->lane->store, USE_MESSAGE) == SPACE_REFUSE)
		v = verdict_of(FITNESS_FULL, "the disk is full");
	v.records_nothing = lane_lacks_space_for(s->lane, USE_PROGRESS) || s->lane->failure != NULL;
	return (v);
}

struct verdict
verdict_on_store(const struct js_stream *s)
{
	struct verdict v = judge_waiting(s);

	if (v.state == FITNESS_FIT)
		v = judge_reading(s);
	if (v.state == FITNESS_FIT)
		v = verdict_on_writing(s);
	/* A removal that failed by a disk fault waits for its retry.  Until then, reads of the
	 * messages it may remove fail, even if the disk has recovered. */
	if (v.state == FITNESS_FIT && !STAILQ_EMPTY(&s->blocked_tasks))
		v = verdict_of(FITNESS_UNREADABLE, "a removal waits for the disk");
	/* Only losses found since the start count here.  Nothing can repair an unreplicated stream,
	 * so an old loss must not keep its server unhealthy. */
	if (v.state == FITNESS_FIT && stream_lost_recently(s->stored) > 0)
		v = verdict_of(FITNESS_DAMAGED, "it has lost messages");
	return (v);
}
