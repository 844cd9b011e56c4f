#include "config.h"

#include "common/base/killpoint.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/proposal.h"

static const struct {
	int (*record)(struct proposal *, struct api_failure *);
	void (*apply)(struct proposal *);
} steps[] = {
#define ROW(KIND, record, apply) [PROPOSE_##KIND] = { record, apply },
	PROPOSAL_LIST(ROW)
};

int
propose(struct proposal *p, struct api_failure *why)
{
	KILL_POINT("js: decided");
	if (!p->committed && p->stream != NULL && p->stream->group != NULL &&
	    (p->kind == PROPOSE_MESSAGE || p->kind == PROPOSE_REMOVE || p->kind == PROPOSE_PURGE))
		return (stream_log_propose(p, why));
	if (steps[p->kind].record(p, why) != 0)
		return (-1);
	if (p->consumer != NULL && p->consumer->group != NULL)
		consumer_log_proposal(p);
	steps[p->kind].apply(p);
	if (p->stream != NULL)
		js_stream_changed(p->stream);
	KILL_POINT("js: applied");
	return (0);
}
