/*
 * An info request with "natsd_diagnose" asks why a consumer, mirror or source makes no progress
 * (stream/diagnosis.h).  This file handles the cases in which no info can be given, such as a hung
 * disk or a missing leader: the reply is then an error that carries the diagnosis.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/diagnosis.h"

/* How long a non-leader delays its reply to a diagnosis request, so that the leader answers first,
 * then the group's other members, then the servers without a replica. */
#define MEMBER_NS (200 * NS_PER_MS)
#define OUTSIDER_NS (800 * NS_PER_MS)
/* How long a leader that has died may still count as alive.  A server that sees no fault yet waits
 * this much longer before it diagnoses a missing leader. */
#define NOTICE_NS (3300 * NS_PER_MS)
/* A non-leader keeps "natsd_diagnose" requests, to answer them if no leader can.  It accepts at
 * most this many bytes of them per second. */
#define KEPT_BYTES (4u << 20)
/* Overhead counted against KEPT_BYTES for each waiting request, besides its payload. */
#define REQUEST_BYTES 4096u

bool
diagnosis_is_asked(const struct request *rq)
{
	return (rq->msg.payload.n > 0 && pick_bool(pick_document(rq->msg.payload), "natsd_diagnose"));
}

bool
diagnosis_is_only_member(struct str body)
{
	struct json_value object = pick_document(body), member;
	struct str key;
	size_t at = 0;

	return (pick(object, "natsd_diagnose").kind == JSON_BOOL && json_in_next_member(&object, &at, &key, &member) &&
	    !json_in_next_member(&object, &at, &key, &member));
}

/* ---- a disk that hangs ---- */

void
diagnosis_route(struct request *rq)
{
	struct diagnosis d;

	if (rq->stream == NULL || rq->msg.payload.n == 0 || !stream_diagnose_hang(rq->stream, &d) || !diagnosis_is_asked(rq))
		return;
	rq->stream = NULL;
	rq->kind |= REQUEST_URGENT;
}

/* ---- a leader that does not answer ---- */

static bool
is_in_contact(const struct asset *a)
{
	PEERS_FOREACH(id, &a->applied->group.peers)
		if (id == a->cluster->self || node_is_in_contact(a->cluster, id))
			return (true);
	return (false);
}

/* On a server without a replica of `a`, looks for the reason why no replica answers; false: none
 * found.  Only the meta leader reports them as offline, since only it hears from all servers. */
static bool
diagnose_from_outside(const struct cluster *cl, const struct asset *a, struct diagnosis *d)
{
	if (!group_hears_leader(&cl->meta))
		return (diagnose(d, CAUSE_NO_QUORUM, 0, "This server has no replica, and the cluster has no meta leader, "
		    "which %" PRIu32 " of its %" PRIu32 " servers must elect.", cl->meta.status.quorum, cl->meta.status.size));
	if (!cl->leading || a == NULL || a->applied == NULL || a->applied->group.peers.n == 0 || is_in_contact(a))
		return (false);
	return (diagnose(d, CAUSE_OFFLINE, 0, "No server of the %s answers (" STR_FMT "%s).",
	    a->parent == NULL ? "stream" : "consumer", STR_ARG(node_of(cl, a->applied->group.peers.id[0])->name),
	    a->applied->group.peers.n > 1 ? ", ..." : ""));
}

static bool
diagnose_absence(const struct api_call *c, struct diagnosis *d)
{
	const struct asset *a = asset_find(c->js->cluster, c->account->name, c->stream, c->consumer);
	const struct replica *r = a == NULL ? NULL : asset_replica(a);

	if (r == NULL)
		return (diagnose_from_outside(c->js->cluster, a, d));
	if (r->duty == DUTY_LEAD) /* it was elected while the request waited */
		return (diagnose(d, CAUSE_STARTING, 0, "The leader has just changed; ask again."));
	return (replica_diagnose(r->stream, r->consumer, false, d) && d->cause != CAUSE_FOLLOWER);
}

static int
write_absence(struct api_call *c, void *arg)
{
	struct diagnosis d;

	(void)arg;
	c->silent = !diagnose_absence(c, &d);
	return (api_refuse(c, API_CLUSTER_NOT_AVAIL));
}

/* Whether this non-leader may keep a diagnosis request, to answer it if no leader does; if so,
 * charges it to a budget of bytes per second.  Without a known `fault` a leader will probably
 * answer, so such requests may use only half of the budget. */
static bool
take_room(const struct api_call *c, bool fault)
{
	struct control *control = c->js->cluster->control;
	size_t bytes = REQUEST_BYTES + c->rq->msg.payload.n;

	if (c->js->now >= control->kept_diagnoses.until) {
		control->kept_diagnoses.until = c->js->now + NS_PER_S;
		control->kept_diagnoses.bytes = 0;
	}
	if (control->kept_diagnoses.bytes + bytes > (fault ? KEPT_BYTES : KEPT_BYTES / 2))
		return (false);
	control->kept_diagnoses.bytes += bytes;
	return (true);
}

/* On a server that is not the leader, handles a request for a diagnosis (why a consumer, mirror or
 * source makes no progress).  After a delay, this server replies only if it sees why no leader can
 * reply.  If it sees no such fault yet, it waits NOTICE_NS longer, since a leader that has just
 * died still counts as alive.  Returns -1: no reply is sent now. */
int
diagnosis_stand_by(struct api_call *c, bool member)
{
	struct diagnosis d;
	bool fault = diagnose_absence(c, &d);

	if (take_room(c, fault))
		(void)awaited_new(c, write_absence, 1, (member ? MEMBER_NS : OUTSIDER_NS) + (fault ? 0 : NOTICE_NS));
	c->silent = true;
	return (-1);
}

/* ---- the error ---- */

static bool
diagnose_error(const struct api_call *c, struct diagnosis *d)
{
	const struct js_stream *s = js_stream_find(c->account, c->stream);

	if (c->why.error == API_STREAM_OFFLINE_REASON || c->why.error == API_CONSUMER_OFFLINE_REASON)
		return (diagnose(d, CAUSE_OFFLINE, 0, "The %s.", c->why.text));
	return (c->why.error == API_CLUSTER_NOT_AVAIL &&
	    ((s != NULL && stream_diagnose_store(s, d)) || (!c->js->standalone && diagnose_absence(c, d))));
}

void
diagnosis_write_error(const struct api_call *c)
{
	struct diagnosis d;

	if (diagnosis_is_asked(c->rq) && diagnose_error(c, &d))
		diagnosis_write(c->j, &d);
}
