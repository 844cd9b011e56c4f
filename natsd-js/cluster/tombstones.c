#include "config.h"

#include "natsd-js/cluster/tombstones.h"

#include <xxhash.h>

#include "common/json/pick.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/replica/replica.h"

#define TOMBSTONE_SUBJECT "$JSC.TOMBSTONE"
#define RECENT_MAX 65536u
#define EVIDENCE_MAX 3u

/* Records of a deletion or move (tombstones), any of which justifies deleting a copy. */
struct evidence {
	unsigned n;
	struct {
		uint64_t tombstone;
		const char *verdict;
	} list[EVIDENCE_MAX];
};

/* ---- tombstone values: stored and sent hashes, defined in natsd-js/store/FORMAT ---- */

static uint64_t
hash_of(struct str text, uint64_t seed)
{
	return (XXH3_64bits_withSeed(text.p, text.n, seed) | 1);
}

/* Returns the hash that records a stream's deletion (its tombstone).  It does not depend on the
 * Raft group's name, so it also matches a copy that has missed a renaming. */
static uint64_t
deletion_of(struct str account, struct str stream, int64_t created)
{
	return (hash_of(stream, hash_of(account, (uint64_t)created)));
}

/* Returns the hash that records a stream's deletion by the name of its Raft group.  natsd up to
 * 1.1.0 knows only this form of the record. */
static uint64_t
end_of_group(const char *group, int64_t created)
{
	return (hash_of(str_of(group), (uint64_t)created));
}

static uint64_t
departure_of(const char *group, int64_t created, uint64_t peer)
{
	return (hash_of(str_of(peer_text(peer).text), end_of_group(group, created)));
}

/* ---- the tombstones that this server holds ---- */

static struct store *
store_of(const struct cluster *cl)
{
	return (cl->js->lanes[STORAGE_FILE]->store);
}

static bool
holds(const struct cluster *cl, uint64_t tombstone)
{
	return (id_table_get(&cl->control->tombstones.recent, tombstone) != NULL ||
	    store_has_tombstone(store_of(cl), tombstone));
}

/* Adds a tombstone, the hash that records a stream's deletion or its move off a server.  The store
 * makes it durable only at a checkpoint, whose number is kept in `cut`.  Until then the meta log is
 * not compacted, so that a replay after a crash adds the tombstone again. */
static void
record(struct cluster *cl, uint64_t tombstone)
{
	struct tombstones *all = &cl->control->tombstones;
	struct wr out;

	if (holds(cl, tombstone))
		return;
	if (fifo_size(&all->order) == RECENT_MAX * sizeof(tombstone)) {
		struct rd in = fifo_peek(&all->order);

		id_table_remove(&all->recent, rd_u64(&in));
		fifo_drop_to(&all->order, &in);
	}
	must(id_table_put(&all->recent, tombstone, all));
	out = fifo_push(&all->order, sizeof(tombstone));
	wr_u64(&out, tombstone);
	all->cut = store_add_tombstone(store_of(cl), tombstone);
}

static void
withdraw(struct cluster *cl, uint64_t tombstone)
{
	if (!holds(cl, tombstone))
		return;
	id_table_remove(&cl->control->tombstones.recent, tombstone);
	cl->control->tombstones.cut = store_remove_tombstone(store_of(cl), tombstone);
}

/* ---- committed entries ---- */

/* Records that the stream is deleted, identifying it by its creation time.  A further record uses
 * the creation time of the local copy, which can differ: an update by an older nats-server can
 * change the time in the assignment. */
void
tombstones_record_deletion(const struct asset *stream)
{
	const struct assignment *as = stream->applied;
	const struct replica *r = asset_replica(stream);

	record(stream->cluster, deletion_of(as->account, as->stream, as->created));
	record(stream->cluster, end_of_group(as->group.name, as->created));
	if (r != NULL && assignment_is(as, r->created, r->name))
		record(stream->cluster, deletion_of(as->account, as->stream, r->created));
}

/*
 * Whether the servers that stay in a stream's group after a change of members hold every committed
 * message.  A normal migration guarantees this before it drops a server.  If an operator has forced
 * servers out, at least as many complete copies must stay as were forced out, since a committed
 * message may be on only a majority.
 */
static bool
keeps_all_commits(const struct membership *before, const struct membership *after)
{
	const struct peers *complete = before->desired.members.n > 0 ? &before->desired.members : &before->peers;
	struct peers leaving = peers_without(complete, &after->peers);

	if (peers_common(&before->peers, &after->peers).n == 0)
		return (false);
	return (peers_common(&leaving, &after->desired.removed).n == 0 ||
	    complete->n - leaving.n >= after->desired.removed.n);
}

/* Records, for each server that the new assignment `next` drops, that it has left the stream and
 * may delete its copy.  If the remaining servers may lack committed messages, the dropped copies
 * are still needed.  Then nothing is recorded, and the records of servers that an operator forced
 * out earlier are erased too. */
void
tombstones_record_change(const struct asset *stream, const struct assignment *next)
{
	const struct assignment *as = stream->applied;
	struct peers gone = peers_without(&as->group.peers, &next->group.peers);
	bool is_complete = keeps_all_commits(&as->group, &next->group);

	if (gone.n > 0 && !is_complete)
		gone = peers_union(&gone, &as->group.desired.removed);
	PEERS_FOREACH(id, &gone)
		(is_complete ? record : withdraw)(stream->cluster, departure_of(as->group.name, as->created, id));
}

void
tombstones_record_arrivals(const struct asset *stream, const struct assignment *next)
{
	struct peers arrived = peers_without(&next->group.peers, &stream->applied->group.peers);

	PEERS_FOREACH(id, &arrived)
		withdraw(stream->cluster, departure_of(next->group.name, next->created, id));
}

/* ---- deciding whether a local copy may be deleted ---- */

/* Whether a tombstone that says "this server was removed from the stream's group" may refer to the
 * local copy `r`.  That requires knowing the stream's current assignment, since the server may have
 * rejoined.  The copy must also have been stored under this server's name, which a store from
 * before 1.0.0 does not prove. */
static bool
may_have_departed(const struct replica *r)
{
	const struct cluster *cl = r->cluster;
	const struct asset *a = asset_find(cl, r->stream->account->name, r->stream->name, STR_NONE);

	return (a != NULL && a->applied != NULL && assignment_is(a->applied, r->created, r->name) &&
	    group_is_current(&cl->meta) && (r->log.member == cl->self || r->assigned == 0));
}

static struct evidence
evidence_for(const struct replica *r)
{
	static const char deleted[] = "the stream was deleted";

	return ((struct evidence){ may_have_departed(r) ? EVIDENCE_MAX : EVIDENCE_MAX - 1, {
	    { deletion_of(r->stream->account->name, r->stream->name, r->created), deleted },
	    { end_of_group(r->name, r->created), deleted },
	    { departure_of(r->name, r->created, r->cluster->self), "it has moved to other servers" } } });
}

/* Returns why this unassigned copy may be deleted, as text for the log, or NULL if it must stay.  A
 * recorded move counts only if the present leader has all messages of this copy.  A recorded
 * deletion does not count if the meta log that assigned this copy was lost. */
const char *
tombstones_deletion_reason(const struct replica *r)
{
	struct evidence e = evidence_for(r);

	for (unsigned i = 0; i < e.n; i++)
		if (holds(r->cluster, e.list[i].tombstone) && (i < EVIDENCE_MAX - 1 ? !replica_lost_meta_log(r) : successor_has_all(r)))
			return (e.list[i].verdict);
	return (NULL);
}

bool
tombstones_show_move(const struct replica *r)
{
	return (may_have_departed(r) && holds(r->cluster, departure_of(r->name, r->created, r->cluster->self)));
}

/* ---- asking the other servers ---- */

void
tombstones_ask(struct replica *r)
{
	struct evidence e = evidence_for(r);
	struct cluster *cl = r->cluster;
	struct json_out j;

	for (unsigned i = 0; i < e.n; i++) {
		call_body_begin(cl->js, &j);
		json_kstr(&j, "account", r->stream->account->name);
		json_kstr(&j, "stream", r->stream->name);
		json_ku64(&j, "tombstone", e.list[i].tombstone);
		call_send(&cl->control->tombstones.question, STR(TOMBSTONE_SUBJECT), 0, call_body_end(&j));
	}
	if (e.n == EVIDENCE_MAX)
		successor_ask(r);
}

static void
take_question(struct request *rq, void *cluster)
{
	if (holds(cluster, pick_u64(pick_document(rq->msg.payload), "tombstone")))
		request_reply(rq, STR_NONE, rq->msg.payload);
}

static void
take_evidence(const struct replica *r, uint64_t tombstone)
{
	struct assignment names = { .account = r->stream->account->name, .stream = r->stream->name };
	struct evidence e = evidence_for(r);

	for (unsigned i = 0; i < e.n; i++)
		if (e.list[i].tombstone == tombstone) {
			record(r->cluster, tombstone);
			asset_unsettle(asset_get(r->cluster, &names));
		}
}

static void
take_answer(struct request *rq, void *unused)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct arena memory = ARENA_INIT;
	const struct js_account *account = name_list_find(&rq->js->accounts, pick_str(body, "account", &memory));
	const struct js_stream *s = account == NULL ? NULL : js_stream_find(account, pick_str(body, "stream", &memory));

	(void)unused;
	arena_free(&memory);
	if (s != NULL && s->replica != NULL && !replica_is_assigned(s->replica))
		take_evidence(s->replica, pick_u64(body, "tombstone"));
}

void
tombstones_start(struct cluster *cl)
{
	static const struct endpoint_ops questions = CALL_ENDPOINT(take_question);

	call_listen(cl->js, &cl->endpoints, &questions, cl, TOMBSTONE_SUBJECT);
	call_begin(&cl->control->tombstones.question, cl->js, take_answer, NULL);
}

void
tombstones_free(struct cluster *cl)
{
	id_table_free(&cl->control->tombstones.recent);
	fifo_free(&cl->control->tombstones.order);
}
