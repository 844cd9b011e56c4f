#include "config.h"

#include "common/hub/echo_answer.h"
#include "common/base/killpoint.h"
#include "natsd-raft/echo.h"

static void
echo_catalogue(void *ctx, struct hub *h)
{
	(void)ctx;
	echo_subscribe(h, STR(ECHO_SUBJECT));
}

static void
echo_message(void *ctx, struct hub *h, const struct hub_request *rq)
{
	struct echo *ec = ctx;
	uint64_t verdict = rq->verdict;

	if (verdict == 0 && rq->poisoned) {
		verdict = verdict_make(VERDICT_ERROR, 500);
		hub_verdict(rq->link, rq->at, verdict);
	} else if (verdict == 0) {
		KILL_POINT("raft: before effect");
		ec->applied++;
		verdict = verdict_make(VERDICT_DONE, ec->applied);
		hub_verdict(rq->link, rq->at, verdict);
		KILL_POINT("raft: verdict, answer");
	} else
		ec->replayed++;
	echo_answer(h, rq, ROLE_RAFT, verdict);
}

static void
echo_status(void *ctx, struct json_out *j)
{
	const struct echo *ec = ctx;

	json_ku64(j, "applied", ec->applied);
	json_ku64(j, "replayed", ec->replayed);
}

const struct hub_role echo_role = {
	.role = ROLE_RAFT,
	.catalogue = echo_catalogue,
	.message = echo_message,
	.status = echo_status,
};
