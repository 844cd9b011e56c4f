/*
 * A snapshot of the meta log does not tell a deleted stream from one whose assignment the cluster has lost, so a copy
 * that it lacks is kept as an orphan.  Each server therefore remembers the last deletions that it has applied.  A
 * server with an orphan asks the others, and deletes it if one of them has its tombstone.
 */
#include "config.h"

#include <xxhash.h>

#include "common/json/pick.h"
#include "natsd-js/cluster/host.h"
#include "natsd-js/replica/replica.h"

#define TOMBSTONE_SUBJECT "$JSC.TOMBSTONE"

/* A restored backup has the creation time of its original, and another group. */
static uint64_t
tombstone_of(int64_t created, const char *group)
{
	return (XXH3_64bits_withSeed(group, strlen(group), (uint64_t)created) | 1);
}

static struct store *
store_of(const struct cluster *cl)
{
	return (cl->js->lanes[STORAGE_FILE]->store);
}

/* Only a checkpoint stores the tombstone, so the meta log is not compacted before that. */
void
tombstones_add(const struct asset *stream)
{
	uint64_t tombstone = tombstone_of(stream->applied->created, stream->applied->group.name);
	struct cluster *cl = stream->cluster;

	if (store_has_tombstone(store_of(cl), tombstone))
		return;
	cl->control->tombstones_cut = store_add_tombstone(store_of(cl), tombstone);
}

static bool
is_orphan(const struct replica *r)
{
	return (r != NULL && r->consumer == NULL && replica_assignment(r) == NULL);
}

static void
remove_orphan(const struct replica *r)
{
	struct asset *a = asset_get(r->cluster, &(struct assignment){ .account = r->stream->account->name,
	    .stream = r->stream->name });

	if (!a->removed)
		log_info("JetStream " REPLICA_FMT " was deleted, and its orphaned copy is removed", REPLICA_ARG(r));
	asset_set_removed(a, true);
	asset_unsettle(a);
}

static void
take_question(struct request *rq, void *cluster)
{
	if (store_has_tombstone(store_of(cluster), pick_u64(pick_document(rq->msg.payload), "tombstone")))
		request_reply(rq, STR_NONE, rq->msg.payload);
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
	if (s != NULL && is_orphan(s->replica) &&
	    tombstone_of(s->replica->created, s->replica->name) == pick_u64(body, "tombstone"))
		remove_orphan(s->replica);
}

static void
ask_if_orphaned(struct replica *r)
{
	uint64_t tombstone = tombstone_of(r->created, r->name);
	struct cluster *cl = r->cluster;
	struct json_out j;

	if (r->consumer != NULL && asset_of(r) == NULL)
		(void)host_remove_consumer(r);
	if (!is_orphan(r))
		return;
	cl->control->has_orphans = true;
	if (store_has_tombstone(store_of(cl), tombstone)) {
		remove_orphan(r);
		return;
	}
	call_body_begin(cl->js, &j);
	json_kstr(&j, "account", r->stream->account->name);
	json_kstr(&j, "stream", r->stream->name);
	json_ku64(&j, "tombstone", tombstone);
	call_send(&cl->control->tombstone_call, STR(TOMBSTONE_SUBJECT), 0, call_body_end(&j));
}

void
tombstones_ask(struct cluster *cl)
{
	if (!cl->control->has_orphans || pass_is_running(cl, PASS_ORPHANS))
		return;
	cl->control->has_orphans = false;
	pass_begin(cl, PASS_ORPHANS, (struct pass_ops){ .replica = ask_if_orphaned });
}

void
tombstones_start(struct cluster *cl)
{
	static const struct endpoint_ops questions = CALL_ENDPOINT(take_question);

	call_listen(cl->js, &cl->endpoints, &questions, cl, TOMBSTONE_SUBJECT);
	call_begin(&cl->control->tombstone_call, cl->js, take_answer, NULL);
}
