#include "config.h"

#include "common/base/killpoint.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/proposal.h"

#define PROPOSAL_STEPS_TAKEN 2u /* work steps for a proposal, on top of the store's */

static const struct {
	int (*record)(struct proposal *, struct api_failure *);
	void (*apply)(struct proposal *);
} steps[] = {
#define ROW(KIND, record, apply) [PROPOSE_##KIND] = { record, apply },
	PROPOSAL_LIST(ROW)
};

/* Notes that the stream has changed.  If the change concerned a consumer that is suspected of
 * causing an earlier crash, the suspicion is dropped, since the consumer evidently works. */
static void
track_change(const struct proposal *p)
{
	struct js_consumer *c = p->consumer;

	if (c != NULL && c->suspect && !p->stream->lane->forked) {
		blame_changed(c->blame);
		c->suspect = false;
	}
	js_stream_changed(p->stream);
}

static int
prepare_write(struct proposal *p, struct api_failure *why)
{
	enum result result;

	if (p->stream == NULL || p->stream->before_write == NULL ||
	    (p->kind != PROPOSE_MESSAGE && p->kind != PROPOSE_REMOVE && p->kind != PROPOSE_PURGE && p->kind != PROPOSE_STREAM_UPDATE) ||
	    (result = p->stream->before_write(p->stream)) == RESULT_OK)
		return (0);
	p->result = result;
	return (api_fail(why, API_STREAM_STORE_FAILED, "the journal has no room", NULL));
}

int
propose(struct proposal *p, struct api_failure *why)
{
	KILL_POINT("js: decided");
	steps_take(PROPOSAL_STEPS_TAKEN);
	if (!p->committed && p->stream != NULL && stream_is_replicated(p->stream) &&
	    (p->kind == PROPOSE_MESSAGE || p->kind == PROPOSE_REMOVE || p->kind == PROPOSE_PURGE))
		return (p->stream->log->propose(p, why));
	if (prepare_write(p, why) != 0 || steps[p->kind].record(p, why) != 0)
		return (-1);
	if (p->consumer != NULL)
		p->consumer->log->record(p->consumer, &(struct consumer_event){ EVENT_PROPOSAL, .proposal = p });
	steps[p->kind].apply(p);
	if (p->stream != NULL)
		track_change(p);
	KILL_POINT("js: applied");
	return (0);
}
