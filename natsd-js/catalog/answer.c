#include "config.h"

#include "natsd-js/catalog/answer.h"
#include "natsd-js/catalog/nodes.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/stream_info.h"

void
answers_drop_first(struct asset *a)
{
	struct answer *x = STAILQ_FIRST(&a->answers);

	STAILQ_REMOVE_HEAD(&a->answers, link);
	arena_free(&x->memory);
	free(x);
}

void
answers_drop(struct asset *a)
{
	while (!STAILQ_EMPTY(&a->answers))
		answers_drop_first(a);
}

void
answers_add(struct asset *a, const struct requester *asked, bool deletion)
{
	int64_t now = a->cluster->js->now;
	struct answer *x;

	while ((x = STAILQ_FIRST(&a->answers)) != NULL && now - x->at > ANSWER_NS)
		answers_drop_first(a);
	if (asked->subject.n == 0)
		return;
	x = must_alloc(sizeof(*x));
	x->requester = requester_copy(asked, &x->memory);
	x->at = now;
	x->deletion = deletion;
	if (deletion)
		STAILQ_INSERT_HEAD(&a->answers, x, link);
	else
		STAILQ_INSERT_TAIL(&a->answers, x, link);
}

void
answers_send_deletions(struct asset *a)
{
	struct jetstream *js = a->cluster->js;
	struct js_account *account = asset_account(a);
	const struct js_stream *s = account == NULL || a->parent == NULL ? NULL : js_stream_find(account, a->parent->name);
	const struct answer *x;

	for (; (x = STAILQ_FIRST(&a->answers)) != NULL && x->deletion; answers_drop_first(a))
		if (account != NULL)
			(void)answer_requester(account, s != NULL ? s->lane : js->lanes[STORAGE_FILE], &x->requester,
			    api_succeed, NULL);
}

/* Writes which server refuses which assignment.  The meta leader reads this in take_failure() of
 * cluster/leader.c. */
static void
write_refuser(struct json_out *j, const struct asset *a, bool leads)
{
	json_key(j, "natsd");
	json_object_begin(j);
	write_peer(j, "peer", a->cluster->self);
	json_ku64(j, "index", a->index);
	json_ktime(j, "created", (struct wall){ a->applied->created }, false);
	json_kbool_oe(j, "leads", leads);
	json_kbool_oe(j, "is_new", a->created);
	json_object_end(j);
}

void
answers_fail(struct asset *a, const struct api_failure *why, bool leads)
{
	bool stream = a->parent == NULL;
	struct json_out j;

	if (STAILQ_EMPTY(&a->answers))
		return;
	answers_drop(a);
	if (a->applied == NULL)
		return;
	call_body_begin(a->cluster->js, &j);
	write_asset_names(&j, a);
	json_key(&j, stream ? "create_response" : "response");
	json_object_begin(&j);
	json_kstr(&j, "type", stream ? STR("io.nats.jetstream.api.v1.stream_create_response") :
	    STR("io.nats.jetstream.api.v1.consumer_create_response"));
	json_key(&j, "error");
	api_failure_write(&j, why);
	json_object_end(&j);
	/* Without "is_update", a meta leader that runs nats-server or an older natsd reacts to this
	 * error by deleting the stream. */
	json_kbool_oe(&j, "is_update", stream && (!a->created || a->applied->group.peers.n > 1));
	if (!node_of(a->cluster, a->cluster->meta.status.leader)->plain)
		write_refuser(&j, a, leads);
	call_publish(a->cluster->js, stream ? STR(STREAM_ASSIGNMENT "RESULT") :
	    STR(CONSUMER_ASSIGNMENT "RESULT"), STR_NONE, call_body_end(&j));
}
