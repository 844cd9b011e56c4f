#include "config.h"

#include <sys/param.h>

#include "natsd-js/dispatch/commit_share.h"

/* Bytes that a busy account may publish into one commit, however fast the disk is. */
#define SHARE_LEAST (UINT64_C(256) << 10)
/* A busy account may add one byte to a commit for every NS_PER_BYTE ns that the disk's fastest
 * commit took. */
#define NS_PER_BYTE 2
/* Bytes charged to an account's share of a commit for each message, on top of its payload, for the
 * fixed cost of handling it. */
#define MESSAGE_BYTES 512u
/* How long an account stays classed as a light or a heavy publisher. */
#define MEMORY_NS NS_PER_S
/* Longest time for which a busy account's publishes are held back so that the hub can first read
 * other requests from its rings. */
#define READ_AHEAD_NS (4 * NS_PER_MS)
#define PARKED_MAX (UINT64_C(16) << 20)

/* Whether this publish counts against its account's share of a commit.  Publishes to a replicated
 * stream (rq->gate is set) do not, since they wait for its Raft log instead. */
static bool
has_share(const struct request *rq)
{
	return (rq->lane->threaded && !rq->lane->forked && rq->stream != NULL && rq->gate == NULL);
}

static uint64_t
share_of(const struct lane *l)
{
	return (MAX(SHARE_LEAST, (uint64_t)(l->first->fastest_ns / NS_PER_BYTE)));
}

/* Whether more publishes of the account may be queued for exceeding its share of a commit.  That
 * limit must only delay them, so it is waived if the queue might fill up and refuse requests. */
static bool
may_park(const struct js_account *a)
{
	const struct options *o = a->js->options;

	return (o->js_max_buffered_msgs <= 0 && o->js_max_buffered_size <= 0 &&
	    a->parked_bytes < options_budget(o, PARKED_MAX, 64));
}

bool
share_is_spent(struct request *rq)
{
	const struct js_account *a = rq->stream->account;
	const struct jetstream *js = rq->js;

	rq->crowds = js->now < (js->light.account == a->id ? js->light.other_until : js->light.until) &&
	    js->now < a->share.heavy_until && has_share(rq);
	/* Do not defer the publish to the next commit if the open one is `carried`, that is, saved
	 * in shared memory instead of being written to disk.  Such a commit stays open for long, so
	 * the publish would wait too long. */
	if (!rq->crowds || rq->lane->first->carried || !may_park(a))
		return (false);
	/* The account has publishes in the commit being written, so it adds none to the next one
	 * yet.  Otherwise another account's small publish would wait for two large commits. */
	if (a->share.commit == rq->lane->first->in_flight.number)
		return (true);
	if (a->share.commit == rq->lane->open && a->share.bytes >= share_of(rq->lane))
		return (true);
	return (hub_is_behind(js->hub) && js->now - a->share.began < READ_AHEAD_NS && js->now > a->share.began);
}

void
share_count(const struct request *rq)
{
	struct jetstream *js = rq->js;
	struct js_account *a;

	if (!has_share(rq))
		return;
	a = rq->stream->account;
	if (a->share.commit != rq->lane->open) {
		a->share.commit = rq->lane->open;
		a->share.bytes = 0;
		a->share.began = js->now;
		if (js->now >= a->share.heavy_until) {
			if (js->light.account != a->id)
				js->light.other_until = js->light.until;
			js->light.account = a->id;
			js->light.until = js->now + MEMORY_NS;
		}
	}
	a->share.bytes += MESSAGE_BYTES + rq->msg.payload.n;
	if (a->share.bytes >= share_of(rq->lane))
		a->share.heavy_until = js->now + MEMORY_NS;
}
