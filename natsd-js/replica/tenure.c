/*
 * Takes this server's copy of a stream out of service when it has no assignment, or its contents
 * contradict the leader's.  ../cluster/orphans.c then decides what becomes of the copy.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "natsd-js/replica/replica.h"

void
replica_withdraw(struct replica *r)
{
	replica_set_duty(r, DUTY_FOLLOW);
	roll_call_end(&r->roll_call);
	migration_free(r);
	fitness_review(r);
	replica_listen(r);
}

void
replica_set_tenure(struct replica *r, enum tenure tenure)
{
	r->log.tenure = tenure;
	if (tenure == TENURE_ASSIGNED) {
		successor_cancel(r);
		r->log.successor.has_up_to = 0;
		group_wake(&r->group);
	} else {
		replica_withdraw(r);
	}
}

bool
replica_has_dropped(const struct replica *r, uint64_t peer)
{
	const struct assignment *as = replica_assignment(r);

	return (r->cluster->current && as != NULL && !peers_has(&as->group.peers, peer));
}

bool
replica_may_set_aside(const struct replica *r)
{
	return (r->consumer == NULL && r->stream->lane->index == STORAGE_FILE && r->stream->offline == NULL &&
	    replica_is_assigned(r));
}

void
replica_set_aside(struct replica *r, const char *why)
{
	struct asset *a = asset_get(r->cluster, &(struct assignment){ .account = r->stream->account->name,
	    .stream = r->stream->name });

	log_error("JetStream " REPLICA_FMT " is set aside as an orphan, since its history is not its leader's: %s. "
	    "Its data is kept; see docs/replication.md, Orphans", REPLICA_ARG(r), why);
	/* Forget that the stream was restored from a backup.  Otherwise, if this server received
	 * the backup, it would take this copy for the restored stream and serve it again. */
	if (a->applied != NULL)
		a->applied->state = STR_NONE;
	replica_set_tenure(r, TENURE_ENDING);
	asset_unsettle(a);
}

enum result
replica_leave_history(struct replica *r, uint64_t seq, const char *why)
{
	if (replica_may_set_aside(r)) {
		replica_set_aside(r, why);
		return (RESULT_ERROR);
	}
	if (r->log.refetch.differs_from != 0)
		return (RESULT_OK);
	log_error("JetStream " REPLICA_FMT " has lost its messages %" PRIu64 " to %" PRIu64 ", since its history is not its leader's: %s",
	    REPLICA_ARG(r), seq, stream_last_seq(r->stream->stored), why);
	/* The other history may also have removed earlier messages, such as the old values of keys. */
	r->log.refetch.differs_from = MAX(r->stream->config->first_seq, 1);
	replica_due(r, r->stream->js->now);
	return (RESULT_OK);
}
