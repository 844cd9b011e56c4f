/*
 * Takes a replica out of its Raft group, and deletes the group's log on this server.
 */
#include "config.h"

#include "natsd-js/replica/replica.h"

#define RELEASE_STEPS 64u

void
replica_delete_left_log(struct replica *r)
{
	if (r->left_log == NULL)
		return;
	group_delete(r->stream->js, str_of(r->left_log->name));
	free(r->left_log);
	r->left_log = NULL;
}

/* Ends the replica's use of its Raft log, which becomes r->left_log. */
static void
abandon_log(struct replica *r)
{
	replica_delete_left_log(r);
	replica_close_group(r);
	if (replica_has_log(r)) {
		r->left_log = must_alloc(sizeof(*r->left_log));
		memcpy(r->left_log->name, r->name, sizeof(r->name));
	}
	r->group.applied = (struct log_position){ .index = 0 };
	replica_set_logging(r, LOGGING_NONE);
	buf_free(&r->base);
	if (r->consumer != NULL)
		return;
	r->log.failed = r->log.noted_term = r->log.consumers_agreed_term = r->log.configured = 0;
	replica_sync(r, SYNC_REOPENED);
}

static void
delete_group(struct replica *r)
{
	abandon_log(r);
	replica_delete_left_log(r);
}

void
replica_delete(struct replica *r, bool announce)
{
	if (!announce)
		replica_set_duty(r, DUTY_FOLLOW);
	delete_group(r);
	if (r->consumer != NULL)
		(void)replica_forget(r);
}

/* Returns RESULT_OK once the replica's Raft log may be deleted: its committed entries are applied,
 * and their effects are durable in the store.  If this server is the group's last member, the log
 * may be the only record of acknowledged changes. */
static enum result
drain(struct replica *r)
{
	struct lane *lane = r->stream->lane;
	enum result result;

	if (r->group.id == 0)
		replica_open_group(r, &(struct peers){ 1, { r->cluster->self } }, 0);
	if (!r->group.known)
		return (WAIT_PEER);
	if (r->departure == DEPARTURE_NONE)
		r->departure = DEPARTURE_DRAINING;
	replica_update_parking(r);
	if (r->group.applied.index < r->group.status.commit && !r->group.observer)
		return (WAIT_PEER);
	if (replica_is_only_member(r) && !r->group.observer &&
	    (!r->group.leading || !group_is_drained(&r->group) || fifo_size(&r->group.held) > 0)) {
		r->left_commit = 0;
		return (WAIT_PEER);
	}
	if (r->left_commit == 0) {
		if (r->consumer != NULL && (result = consumer_log_leave(r)) != RESULT_OK)
			return (result);
		r->left_commit = lane_sync(lane);
	}
	return (lane->synced >= r->left_commit ? RESULT_OK : WAIT_ROOM);
}

/* Applies the Raft log and then deletes it.  The log is opened if need be, because a consumer's
 * committed state is stored nowhere else. */
static enum result
leave_group(struct replica *r)
{
	const struct group *g = &r->group;
	enum result result;

	if (g->id == 0)
		replica_open_group(r, &(struct peers){ 1, { r->cluster->self } }, GROUP_OBSERVER);
	if (r->consumer != NULL && r->failure == NULL && g->applied.index < g->status.commit &&
	    !(g->status.state & (GROUP_LEARNER | GROUP_FAILED)))
		return (WAIT_PEER);
	if ((result = drain(r)) == RESULT_OK)
		delete_group(r);
	return (result);
}

enum result
replica_release(struct replica *r)
{
	enum result result;

	steps_take(RELEASE_STEPS);
	replica_withdraw(r);
	if ((replica_has_log(r) && (result = leave_group(r)) != RESULT_OK) ||
	    (result = lane_room(r->stream->lane, 0)) != RESULT_OK || (result = replica_forget(r)) != RESULT_OK)
		return (result);
	replica_delete_left_log(r);
	replica_free(r);
	return (RESULT_OK);
}

enum result
replica_leave_log(struct replica *r)
{
	enum result result = drain(r);

	if (result != RESULT_OK)
		return (result);
	replica_lead_from(r, r->duty == DUTY_FOLLOW ? r->stream->js->now : r->group.took_over_at);
	abandon_log(r);
	replica_changed(r);
	r->left_log->commit = lane_sync(r->stream->lane);
	return (RESULT_OK);
}

enum result
replica_finish_leaving(struct replica *r)
{
	if (r->left_log != NULL && r->stream->lane->synced < r->left_log->commit)
		return (WAIT_ROOM);
	replica_delete_left_log(r);
	return (RESULT_OK);
}
