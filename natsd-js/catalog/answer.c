/*
 * Replies to API requests that arrived in an earlier turn, or at another server.
 */
#include "config.h"

#include "natsd-js/cluster/cluster.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/stream_info.h"

#define DELAY_NS  (500 * NS_PER_MS)
#define TAKE_OVER_NS (50 * NS_PER_MS) /* for a new leader to subscribe */
#define CUT_OFF_NS (1500 * NS_PER_MS) /* for a server to notice that it has lost the meta leader */
#define ANSWER_NS (30 * NS_PER_S) /* after which no client waits any more */

struct answer {
	STAILQ_ENTRY(answer) link;
	struct arena memory;
	struct requester requester;
	int64_t at;
	bool deletion;
};

struct requester
requester_of(const struct request *rq)
{
	return ((struct requester){ rq->msg.tail.client, rq->msg.subject, rq->msg.reply,
	    rq->msg.payload });
}

bool
answer_requester(struct js_account *account, struct lane *lane, const struct requester *asked,
    int (*write)(struct api_call *, void *), void *arg)
{
	struct request rq = { .js = account->js, .account = account, .lane = lane,
		.msg = { .account = ACCOUNT_SYSTEM, .subject = asked->subject, .reply = asked->reply,
		    .payload = asked->body, .tail.client = asked->client } };

	api_reply_later(&rq, write, arg);
	return (!rq.deferred);
}

/* ---- by the leader of an asset ---- */

static void
drop_first(struct asset *a)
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
		drop_first(a);
}

void
answers_add(struct asset *a, const struct requester *asked, bool deletion)
{
	int64_t now = a->cluster->js->now;
	struct answer *x;

	while ((x = STAILQ_FIRST(&a->answers)) != NULL && now - x->at > ANSWER_NS)
		drop_first(a);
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

static int
write_success(struct api_call *c, void *arg)
{
	(void)arg;
	json_kbool(c->j, "success", true);
	return (0);
}

void
answers_send_deletions(struct asset *a)
{
	struct jetstream *js = a->cluster->js;
	struct js_account *account = asset_account(a);
	const struct answer *x;

	for (; (x = STAILQ_FIRST(&a->answers)) != NULL && x->deletion; drop_first(a))
		if (account != NULL)
			(void)answer_requester(account, js->lanes[STORAGE_FILE], &x->requester,
			    write_success, NULL);
}

static int
write_stream(struct api_call *c, void *stream)
{
	stream_info_write(c->j, stream, INFO_VERSIONS | INFO_CLUSTER, NULL);
	json_kbool_oe(c->j, "did_create", str_starts(c->rq->msg.subject, STR("$JS.API.STREAM.CREATE.")));
	return (0);
}

static int
write_consumer(struct api_call *c, void *consumer)
{
	return (api_consumer_created(c, consumer));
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
 * The leader of an interest stream drops what no consumer that it knows wants, so it must know this one
 * before a client does.  So must the members that could lead next, unless they know that they are behind.
 */
static bool
awaits_stream(struct replica *r, const struct answer *oldest)
{
	const struct group *g = r->stream->group;
	struct peers present, members;

	if (oldest == NULL || r->consumer == NULL || g == NULL ||
	    r->stream->config->retention != RETENTION_INTEREST || g->js->now - oldest->at > ANSWER_NS)
		return (false);
	present = roll_call_poll(&r->roll_call, r);
	members = group_peers(g, PEER_MEMBER);
	PEERS_FOREACH(id, &members)
		if (!peers_has(&present, id) && (id == g->status.leader ||
		    (node_is_in_contact(r->cluster, id) && g->js->now - oldest->at < CUT_OFF_NS)))
			return (true);
	return (retention_is_withdrawing(r->stream));
}

void
answers_send(struct replica *r)
{
	struct asset *a = asset_of(r);
	bool leads = r->duty == DUTY_LEAD;
	const struct answer *x;

	if (a == NULL || a->unsettled ||
	    (!leads && (r->group.status.leader == 0 || group_is_elected(&r->group))))
		return;
	if (leads && note_config_is_in_flight(r))
		return;
	if (leads && r->consumer != NULL && r->logged && !r->ledger.started)
		return; /* another leader would choose another start */
	if (leads && awaits_stream(r, STAILQ_FIRST(&a->answers)))
		return;
	if (leads && r->consumer != NULL && !STAILQ_EMPTY(&a->answers) && !consumer_count_for_reply(r->consumer)) {
		replica_due(r, r->stream->js->now + NS_PER_MS);
		return;
	}
	roll_call_end(&r->roll_call);
	if (leads && r->unannounced)
		announce(r);
	r->unannounced = false;
	for (; (x = STAILQ_FIRST(&a->answers)) != NULL; drop_first(a))
		if (leads && r->consumer == NULL)
			(void)answer_requester(r->stream->account, r->stream->lane, &x->requester,
			    write_stream, r->stream);
		else if (leads)
			(void)answer_requester(r->stream->account, r->stream->lane, &x->requester,
			    write_consumer, r->consumer);
}

void
answers_fail(struct asset *a, const struct api_failure *why)
{
	bool stream = a->parent == NULL;
	struct json_out j;

	if (STAILQ_EMPTY(&a->answers))
		return;
	answers_drop(a);
	cluster_begin(a->cluster, &j);
	write_asset_names(&j, a);
	json_key(&j, stream ? "create_response" : "response");
	json_object_begin(&j);
	json_kstr(&j, "type", stream ? STR("io.nats.jetstream.api.v1.stream_create_response") :
	    STR("io.nats.jetstream.api.v1.consumer_create_response"));
	json_key(&j, "error");
	api_failure_write(&j, why);
	json_object_end(&j);
	json_kbool_oe(&j, "is_update", stream && !a->created);
	cluster_publish(a->cluster, stream ? STR(STREAM_ASSIGNMENT "RESULT") :
	    STR(CONSUMER_ASSIGNMENT "RESULT"), STR_NONE, cluster_end(&j));
}

/* ---- later, by the server that took the request ---- */

static void
on_timeout(struct timer *t)
{
	awaited_answer(OWNER_OF(t, struct awaited, timeout));
}

struct awaited *
awaited_new(struct api_call *c, int (*write)(struct api_call *, void *), size_t state_bytes, int64_t ns)
{
	struct awaited *w = must_alloc(sizeof(*w));
	struct requester asked = requester_of(c->rq);

	*w = (struct awaited){ .account = c->account, .write = write, .timeout.fire = on_timeout };
	w->requester = requester_copy(&asked, &w->memory);
	w->state = must_have(arena_get(&w->memory, state_bytes));
	LIST_INSERT_HEAD(&c->js->cluster->awaited, w, link);
	timer_set(&js_memory_lane(c->js)->timers, &w->timeout, c->js->now + ns);
	c->silent = true;
	return (w);
}

void
awaited_free(struct awaited *w)
{
	LIST_REMOVE(w, link);
	timer_stop(&js_memory_lane(w->account->js)->timers, &w->timeout);
	endpoints_close(&w->endpoints);
	arena_free(&w->memory);
	free(w);
}

void
awaited_answer(struct awaited *w)
{
	if (answer_requester(w->account, js_memory_lane(w->account->js), &w->requester, w->write, w->state))
		awaited_free(w);
}

void
answer_after_election(struct api_call *c, const struct group *g)
{
	*(uint64_t *)awaited_new(c, write_success, sizeof(g->id), NS_PER_S)->state = g->id;
}

void
answer_election(const struct group *g)
{
	struct awaited *w;

	LIST_FOREACH(w, &g->js->cluster->awaited, link)
		if (w->write == write_success && *(const uint64_t *)w->state == g->id)
			timer_advance(&js_memory_lane(g->js)->timers, &w->timeout,
			    g->js->now + TAKE_OVER_NS);
}

static int
write_refusal(struct api_call *c, void *why)
{
	c->why = *(const struct api_failure *)why;
	return (-1);
}

int
refuse_later(struct api_call *c, enum api_error error, const char *text)
{
	return (api_fail(awaited_new(c, write_refusal, sizeof(c->why), DELAY_NS)->state, error, text,
	    NULL));
}
