/*
 * One account keeps natsd-js busy, while each request of another has to be served within NEIGHBOUR_NS.
 *
 * The processors are a hundred times slower meanwhile, so a backlog of seconds costs little real time.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define STEP_NS (10 * NS_PER_US)
#define MESSAGES 256u
#define LONG_READS 24u /* of each kind */

static struct stream *
create(const char *name, enum stream_kind kind, uint32_t account)
{
	struct dice dice = dice_for(plan.seed, name, 0);
	struct stream basics = stream_basics(name, kind, &dice), *s = stream_add(&basics);

	s->account = account;
	s->replicas = cluster.servers;
	s->has_consumer = kind == LOG;
	s->is_private = true; /* so its consumer has no limit, for nobody acknowledges */
	stream_create(s);
	return (s);
}

static struct request *
publish_many(struct client *c, const struct stream *s)
{
	struct request *last = NULL;

	for (uint32_t key = 0; key < MESSAGES; key++)
		last = client_send(c, "flood", stream_subject(s, key), "", STR("noise"));
	return (last);
}

/* Returns the request that is answered last. */
static const struct request *
flood(struct client *c, const struct stream *s)
{
	struct request *last = NULL;

	for (unsigned i = 0; i < LONG_READS; i++) {
		(void)api_send(c, s, "DIRECT.GET", json_of("{'multi_last':['>'],'batch':8}"));
		last = api_send(c, s, "STREAM.INFO", json_of("{'subjects_filter':'>'}"));
	}
	(void)publish_many(c, s);
	return (last);
}

static void
time_request(const struct stream *s, struct request *rq)
{
	JUDGE(RULE_NEIGHBOUR, s->name, !succeeded(request_next(rq, NEIGHBOUR_NS)),
	    "#%u is not served within %" PRId64 " ms of another account's flood", rq->number, NEIGHBOUR_NS / MS);
}

void
neighbour_check(void)
{
	struct stream *loud = create("LOUD", AD_HOC, FIRST_CLIENT_ACCOUNT);
	struct stream *quiet = create("QUIET", LOG, FIRST_CLIENT_ACCOUNT + 1);
	struct client *flooder = client_new("loud", loud->account), *c = client_new("quiet", quiet->account);
	int64_t usual_ns = lockstep->tuning.step_ns;
	const struct request *last;

	(void)request_next(publish_many(flooder, loud), PROGRESS_NS);
	fiber_sleep(100 * MS);
	lockstep->tuning.step_ns = STEP_NS;
	for (last = flood(flooder, loud); last->replies == 0 && now() < last->sent_at + 4 * NEIGHBOUR_NS;) {
		time_request(quiet, client_send(c, quiet->name, stream_subject(quiet, 0), "", STR("probe")));
		time_request(quiet, api_send(c, quiet, "CONSUMER.MSG.NEXT", "1"));
		time_request(quiet, api_send(c, quiet, "STREAM.INFO", ""));
		fiber_sleep(NEIGHBOUR_NS / 2);
	}
	lockstep->tuning.step_ns = usual_ns;
}
