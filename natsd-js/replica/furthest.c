/*
 * With sync_interval, a power cut on several servers can take the same entries from all logs of a stream, while
 * stores keep some of their messages.  The copies are then prefixes of one history, and Raft does not know the longest.
 *
 * So a new leader first asks the members for their last sequence, and hands over to the furthest.  The note that begins
 * a term names the leader's last sequence.  Copies that are behind it fetch the rest.  A copy that is still ahead, because
 * it did not answer or cannot lead, is cut back.
 */
#include "config.h"

#include "natsd-js/replica/replica.h"

#define OFFER_NS (3 * NS_PER_S) /* after which the command has been lost */
#define OFFERS_MAX 3u

void
furthest_track(struct replica *r)
{
	const struct group *g = &r->group;
	struct furthest *x = &r->log.furthest;

	if (x->opened_term == 0)
		x->opened_term = g->status.term;
	if (g->status.state & GROUP_IN_DOUBT) {
		x->unsure = true;
	} else if (r->log.noted_term == g->status.term) {
		x->unsure = false;
		x->offers = 0;
	}
	if (r->duty == DUTY_LEAD || !g->leading)
		roll_call_end(&x->call);
}

static void
offer_lead(struct replica *r, uint64_t peer)
{
	log_info("JetStream " REPLICA_FMT " hands over to a copy with messages that its log has lost", REPLICA_ARG(r));
	group_command(&r->group, GROUP_STEP_DOWN, peer, STR_NONE);
	r->log.furthest.offered_term = r->group.status.term;
	r->log.furthest.offers++;
	r->resume_until = r->stream->js->now + OFFER_NS;
}

enum result
furthest_prepare_lead(struct replica *r)
{
	const struct group *g = &r->group;
	struct furthest *x = &r->log.furthest;
	uint64_t peer;

	if (!g->unsynced || r->duty != DUTY_FOLLOW || g->status.term == 1 || asset_of(r) == NULL)
		return (RESULT_OK);
	if ((x->offered_term == g->status.term && g->js->now < r->resume_until) || !roll_call_furthest(&x->call, r, &peer))
		return (WAIT_PEER);
	if (roll_call_last_seq(x->call) <= stream_last_seq(r->stream->stored) || x->offers == OFFERS_MAX)
		return (RESULT_OK);
	offer_lead(r, peer);
	return (WAIT_PEER);
}

enum result
furthest_meet_note(struct replica *r, const struct log_item *note, uint64_t last_seq)
{
	uint64_t own = stream_last_seq(r->stream->stored);

	if (own < last_seq || r->log.catchup != NULL)
		return (catchup_to_sequence(r, last_seq, note->index));
	r->log.replaying &= own > last_seq;
	if (own == last_seq || note->term <= r->log.furthest.opened_term || note->term == r->log.noted_term)
		return (RESULT_OK);
	r->log.furthest.cut_from = last_seq + 1;
	replica_due(r, r->stream->js->now);
	return (WAIT_STREAM);
}

void
furthest_free(struct replica *r)
{
	roll_call_end(&r->log.furthest.call);
	r->log.furthest = (struct furthest){ .call = NULL };
}
