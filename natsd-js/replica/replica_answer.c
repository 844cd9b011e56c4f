/*
 * The leader of a stream or consumer replies to the request that created or updated it.
 */
#include "config.h"

#include "natsd-js/catalog/answer.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/stream_info.h"

/* How long the reply to creating or updating a consumer of an interest stream waits for all
 * reachable followers of the stream, not just a majority, to learn of the consumer.  Within this
 * time, a server that has lost contact with the meta leader notices the loss. */
#define CUT_OFF_NS (1500 * NS_PER_MS)

static int
write_stream(struct api_call *c, void *replica)
{
	stream_info_write(c->j, ((struct replica *)replica)->stream, INFO_VERSIONS | INFO_CLUSTER, NULL);
	json_kbool_oe(c->j, "did_create", str_starts(c->rq->msg.subject, STR("$JS.API.STREAM.CREATE.")));
	return (0);
}

/* Writes the reply to a consumer's creation or update.  The consumer of a mirror or source is first
 * reset to its ack floor, since a repeated request means that the unacknowledged deliveries were
 * lost. */
static int
write_consumer(struct api_call *call, void *replica)
{
	struct js_consumer *c = ((struct replica *)replica)->consumer;

	if (c->config->sourcing && c->progress.delivered.number > 0 && consumer_propose_reset(c, 0, &call->why) != 0)
		return (-1);
	(void)consumer_count(c);
	consumer_reply_created(call, c);
	return (0);
}

static void
announce(const struct replica *r)
{
	if (r->consumer == NULL) {
		advise_stream(r->stream, ACTION_CREATE);
		return;
	}
	advise_consumer(r->consumer, ACTION_CREATE);
	if (consumer_pause_left(r->consumer) > 0)
		advise_pause(r->consumer);
}

/*
 * Whether the reply to creating or updating a consumer of a replicated interest stream has to wait.
 *
 * The stream's leader drops messages that no consumer known to it wants, so it must learn of this
 * consumer before the client gets the reply.  So must a majority of the members, which a later
 * leader polls for consumers (consumer_sets.c).  Other reachable members could lead next, and are
 * awaited for up to CUT_OFF_NS.
 *
 * The counts in the reply come from this server's copy of the stream, so it also waits until that
 * has applied the removals caused by a changed filter.
 */
static bool
awaits_stream(struct replica *r, const struct answer *oldest)
{
	const struct group *g = &r->stream->replica->group;
	struct peers present, members;

	if (oldest == NULL || r->consumer == NULL || !stream_is_replicated(r->stream) ||
	    r->stream->config->retention != RETENTION_INTEREST || g->js->now - oldest->at > ANSWER_NS)
		return (false);
	present = roll_call_poll(&r->roll_call, r, asset_of(r)->index)->present;
	members = group_peers(g, PEER_MEMBER);
	if (peers_common(&present, &members).n < majority_of(members.n) && support_plain_host(asset_of(r)) == 0)
		return (true);
	PEERS_FOREACH(id, &members)
		if (!peers_has(&present, id) && (id == g->status.leader ||
		    (node_is_in_contact(r->cluster, id) && g->js->now - oldest->at < CUT_OFF_NS)))
			return (true);
	return (retention_is_withdrawing(r->stream) ||
	    (r->roll_call->applied > g->applied.index && g->js->now - oldest->at < CUT_OFF_NS));
}

void
answers_send(struct replica *r)
{
	struct asset *a = asset_of(r);
	bool leads = r->duty == DUTY_LEAD;
	const struct answer *x;
	enum result result;

	if (a == NULL || !asset_is_settled(a) ||
	    (!leads && (r->group.status.leader == 0 || group_is_elected(&r->group))))
		return;
	if (leads && note_config_is_in_flight(r))
		return;
	/* Reply only once the consumer's first sequence is committed, since a new leader
	 * might choose a different one. */
	if (leads && r->consumer != NULL && replica_has_log(r) && !r->ledger.started)
		return;
	if (leads && awaits_stream(r, STAILQ_FIRST(&a->answers)))
		return;
	if (leads && r->consumer != NULL && !STAILQ_EMPTY(&a->answers) &&
	    (result = consumer_count_for_reply(r->consumer)) != RESULT_OK) {
		replica_resume(r, result);
		return;
	}
	if (r->consumer != NULL)
		roll_call_end(&r->roll_call);
	if (leads && r->unannounced)
		announce(r);
	r->unannounced = false;
	for (; (x = STAILQ_FIRST(&a->answers)) != NULL; answers_drop_first(a))
		if (leads)
			(void)answer_requester(r->stream->account, r->stream->lane, &x->requester,
			    r->consumer == NULL ? write_stream : write_consumer, r);
}
