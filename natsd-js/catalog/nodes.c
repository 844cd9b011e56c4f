#include "config.h"

#include <stdio.h>

#include "common/json/pick.h"
#include "common/message/capability.h"
#include "common/message/server_clock.h"
#include "natsd-js/catalog/nodes.h"

/* Raft log entries by which a follower may be behind before it counts as lagging. */
#define LAGGING_ENTRIES 1000
/* A follower counts as lagging after this silence; it normally replies every second. */
#define LAGGING_SILENCE_NS (5 * NS_PER_S)
/* A server that has sent no STATSZ for this long counts as offline. */
#define SILENCE_NS (150 * NS_PER_S)
/* The longest plausible delay of a message on a route that stays connected. */
#define DELAY_MAX_NS (3600 * NS_PER_S)
#define CONTACT_NS (3 * NS_PER_S)
#define SURVEY_NS  NS_PER_S
/* How long a newly seen server may still turn out to belong to a separately founded cluster.
 * natsd-raft reports such a server within this time. */
#define INTRODUCTION_NS (1800 * NS_PER_MS)
#define NODES_MAX  65536u

static struct node *
node_get(struct cluster *cl, uint64_t id)
{
	struct node *n = id_table_get(&cl->nodes, id);

	if (n == NULL && cl->nodes.count < NODES_MAX) {
		n = must_alloc(sizeof(*n));
		n->id = id;
		n->met_at = cl->js->now;
		must(id_table_put(&cl->nodes, id, n));
	}
	return (n);
}

const struct node *
node_of(const struct cluster *cl, uint64_t id)
{
	static const struct node unknown;
	const struct node *n = id_table_get(&cl->nodes, id);

	return (n != NULL ? n : &unknown);
}

void
nodes_add_name(struct cluster *cl, struct str name)
{
	struct node *n = node_get(cl, peer_of_name(name));

	if (n != NULL && n->name.n == 0)
		n->name = must_copy(&n->memory, name);
}

void
nodes_mark_foreign(struct cluster *cl, uint64_t id, bool by_leader)
{
	struct node *n = id == cl->self ? NULL : node_get(cl, id);

	if (n == NULL)
		return;
	n->foreign = true;
	/* If both our meta group and the other cluster's leader list the server as a member, it
	 * counts as the other cluster's for CONTACT_NS.  A server outside our group gets no such
	 * period, so that its clients are served as soon as it joins us. */
	if (by_leader && (group_peer(&cl->meta, id)->state & PEER_MEMBER))
		n->claimed_until = cl->js->now + CONTACT_NS;
}

void
nodes_clear_foreign(struct cluster *cl)
{
	struct node *n;

	for (size_t at = 0; (n = id_table_next(&cl->nodes, &at)) != NULL;) {
		n->foreign = false;
		n->claimed_until = 0;
	}
}

/* Whether the server belongs to our cluster or to a separately founded one.  A server known to be
 * in another cluster stays so while that cluster's meta group is down, until it joins our meta
 * group or runs without JetStream. */
enum allegiance
node_allegiance(struct cluster *cl, uint64_t id)
{
	const struct node *n = id == cl->self ? NULL : node_get(cl, id);

	if (n == NULL)
		return (ALLEGIANCE_OURS);
	if (cl->js->now < n->claimed_until)
		return (ALLEGIANCE_FOREIGN);
	if ((n->heard_at != 0 && !n->jetstream) || (group_peer(&cl->meta, id)->state & PEER_MEMBER))
		return (ALLEGIANCE_OURS);
	return (n->foreign ? ALLEGIANCE_FOREIGN : cl->js->now - n->met_at < INTRODUCTION_NS ? ALLEGIANCE_UNKNOWN : ALLEGIANCE_OURS);
}

/* ---- events ---- */

/* The server that sent an event; NULL if the event is malformed or from another domain. */
static struct node *
sender_of(struct cluster *cl, struct json_value server, struct arena *memory)
{
	struct str name = pick_str(server, "name", memory), domain = pick_str(server, "domain", memory);
	struct str ours = str_of(cl->js->options->js_domain);

	if (name.n == 0 || (domain.n > 0 && ours.n > 0 && !str_eq(domain, ours)))
		return (NULL);
	return (node_get(cl, peer_of_name(name)));
}

/* Updates what is known of a server from its STATSZ event.  A server that has announced lame duck
 * mode (`left`) keeps sending STATSZ, so that flag is cleared only when a new server id shows a
 * restart. */
static void
describe(struct node *n, struct json_value server, struct json_value js, int64_t now)
{
	struct arena before = n->memory;
	struct str id;

	n->memory = ARENA_INIT;
	id = pick_str(server, "id", &n->memory);
	n->left &= str_eq(id, n->server_id);
	n->stopped &= n->left;
	if (!n->jetstream || !str_eq(id, n->server_id))
		n->enabled_at = now;
	n->server_id = id;
	n->name = pick_str(server, "name", &n->memory);
	n->cluster = pick_str(server, "cluster", &n->memory);
	n->tags = pick_document(must_copy(&n->memory, pick(server, "tags").text));
	n->jetstream = pick_bool(server, "jetstream");
	n->dated = pick(pick(server, "feature_flags"), "js_snapshot_sources").kind == JSON_NULL;
	if (n->jetstream) {
		n->plain = !(pick_u64(server, "flags") & CAPABLE_OF_CONSUMER_EXTENSIONS);
		n->ignores_offers = !(pick_u64(server, "flags") & CAPABLE_OF_ADOPTING);
		n->cannot_reconcile = !(pick_u64(server, "flags") & CAPABLE_OF_RECONCILING);
		n->cannot_be_learner = !(pick_u64(server, "flags") & CAPABLE_OF_LEARNING);
		n->purges_literally = (pick_u64(server, "flags") & CAPABLE_OF_LITERAL_PURGES) != 0;
	}
	arena_free(&before);
	if (pick(js, "stats").kind != JSON_OBJECT)
		return;
	n->described = true;
	n->capacity[STORAGE_FILE] = pick_u64(pick(js, "config"), "max_storage");
	n->capacity[STORAGE_MEMORY] = pick_u64(pick(js, "config"), "max_memory");
	n->used[STORAGE_FILE] = pick_u64(pick(js, "stats"), "storage");
	n->used[STORAGE_MEMORY] = pick_u64(pick(js, "stats"), "memory");
}

static void
track_literal_purges(struct cluster *cl)
{
	unsigned capable = 0;

	for (unsigned i = 0; i < cl->meta.peer_count; i++)
		capable += node_of(cl, cl->meta.peers[i].id)->purges_literally;
	cl->js->purges_literally = capable > 0 && capable == cl->meta.peer_count;
}

static void
take_statsz(struct request *rq, void *cluster)
{
	struct json_value event = pick_document(rq->msg.payload), server = pick(event, "server");
	struct arena memory = ARENA_INIT;
	struct cluster *cl = cluster;
	struct node *n = sender_of(cl, server, &memory);

	arena_free(&memory);
	if (n == NULL)
		return;
	cl->repair_due |= !n->described && pick_bool(server, "jetstream");
	cl->has_new_names |= n->name.n == 0;
	/* Requests may be waiting to learn whether this newly seen server belongs to our cluster
	 * (node_allegiance). */
	if (n->heard_at == 0)
		js_signal(cl->js, WAIT_PEER);
	describe(n, server, pick(pick(event, "statsz"), "jetstream"), cl->js->now);
	n->heard_at = cl->js->now;
	track_literal_purges(cl);
}

static void
take_shutdown(struct request *rq, void *cluster)
{
	struct json_value server = pick_document(rq->msg.payload);
	struct arena memory = ARENA_INIT;
	struct node *n = sender_of(cluster, server, &memory);

	if (n != NULL && str_eq(pick_str(server, "id", &memory), n->server_id)) {
		n->left = true;
		n->stopped |= str_ends(rq->msg.subject, STR(".SHUTDOWN"));
	}
	arena_free(&memory);
}

void
nodes_take_contacts(struct cluster *cl, struct str list)
{
	for (struct rd in = rd_of(list.p, list.n); rd_left(&in) >= 8 + 8;) {
		struct node *n = node_get(cl, rd_u64(&in));
		int64_t at = (int64_t)rd_u64(&in);

		if (n != NULL && at > 0)
			n->contact_at = at;
	}
}

void
nodes_take_offsets(struct cluster *cl, struct str list)
{
	for (struct rd in = rd_of(list.p, list.n); rd_left(&in) >= 8 + 8 + 8;) {
		struct node *n = node_get(cl, rd_u64(&in));
		int64_t least = (int64_t)rd_u64(&in), most = (int64_t)rd_u64(&in);

		if (n != NULL && most != 0)
			n->clock_offset = server_clock_estimate(n->clock_offset, least, most);
	}
}

/* Converts a reading of the clock of server `id` to our monotonic time.  Returns INT64_MAX
 * (unknown) if the result is implausibly old: after a restart of either server, the offset between
 * the clocks is wrong until natsd-raft measures it again. */
int64_t
node_local_time(const struct cluster *cl, uint64_t id, int64_t reading)
{
	int64_t at = reading + node_of(cl, id)->clock_offset - server_clock_base(cl->js->options->server_id);

	return (at > cl->js->now - DELAY_MAX_NS ? at : INT64_MAX);
}

/* ---- asking the servers for their STATSZ ---- */

void
nodes_start(struct cluster *cl)
{
	static const struct endpoint_ops statsz = CALL_ENDPOINT(take_statsz),
					 shutdown = CALL_ENDPOINT(take_shutdown);

	nodes_add_name(cl, js_server_name(cl->js));
	call_listen(cl->js, &cl->endpoints, &shutdown, cl, "$SYS.SERVER.*.SHUTDOWN");
	call_listen(cl->js, &cl->endpoints, &shutdown, cl, "$SYS.SERVER.*.LAMEDUCK");
	call_listen(cl->js, &cl->endpoints, &statsz, cl, "$SYS.SERVER.*.STATSZ");
	call_begin(&cl->survey, cl->js, take_statsz, cl);
}

void
nodes_survey(struct cluster *cl)
{
	cl->surveyed_at = cl->js->now;
	call_send(&cl->survey, STR("$SYS.REQ.SERVER.PING"), 0, STR_NONE);
}

/* Whether the limits and usage of any live member of the meta group are still unknown. */
static bool
has_undescribed_members(const struct cluster *cl)
{
	for (unsigned i = 0; i < cl->meta.peer_count; i++) {
		const struct group_peer *p = &cl->meta.peers[i];

		if (((p->state & PEER_LIVE) || p->id == cl->self) && !node_of(cl, p->id)->described)
			return (true);
	}
	return (false);
}

/* Whether the server is a member of the meta group, or has just started JetStream and may be about to join.
 * Any other has been removed, although it may still run or count as online. */
static bool
is_expected(const struct cluster *cl, const struct node *n)
{
	return ((group_peer(&cl->meta, n->id)->state & PEER_MEMBER) != 0 || cl->js->now - n->enabled_at < CONTACT_NS);
}

bool
nodes_are_known(struct cluster *cl)
{
	unsigned members = 0, answering = 0;
	const struct node *n;

	for (unsigned i = 0; i < cl->meta.peer_count; i++)
		members += (cl->meta.peers[i].state & PEER_MEMBER) != 0;
	for (size_t i = 0; (n = id_table_next(&cl->nodes, &i)) != NULL;)
		answering += n->jetstream && node_is_online(cl, n->id) && is_expected(cl, n);
	if (!has_undescribed_members(cl) && members >= answering && members >= cl->meta.status.size) {
		cl->unknown_since = 0;
		return (true);
	}
	if (cl->unknown_since == 0) {
		cl->unknown_since = cl->js->now;
		nodes_survey(cl);
	}
	/* After SURVEY_NS, go on without the servers that have sent no STATSZ.  This server's own
	 * limits and usage are always awaited: after natsd-js has hung, the front omits them from
	 * STATSZ for a while. */
	return (node_of(cl, cl->self)->described && cl->js->now - cl->unknown_since > SURVEY_NS);
}

/* Corrects the expected size of the meta group to the number of servers with JetStream.  The first
 * size is a guess from the routes, some of which may lead to servers without it. */
static void
correct_size(struct cluster *cl)
{
	unsigned servers = 0, capable = 0;
	const struct node *n;

	for (size_t i = 0; (n = id_table_next(&cl->nodes, &i)) != NULL;) {
		servers += n->server_id.n > 0;
		capable += n->jetstream;
	}
	if (capable < servers && servers >= cl->meta.status.size && capable != cl->meta.status.size)
		group_command(&cl->meta, GROUP_RESIZE, capable > 2 ? capable : 2, STR_NONE);
}

void
nodes_tick(struct cluster *cl)
{
	bool founding = cl->meta.known && cl->meta.peer_count < cl->meta.status.size;

	track_literal_purges(cl);
	if (founding)
		correct_size(cl);
	if (cl->surveyed_at == 0 ||
	    ((founding || has_undescribed_members(cl)) && cl->js->now - cl->surveyed_at >= SURVEY_NS))
		nodes_survey(cl);
}

void
nodes_free(struct cluster *cl)
{
	struct node *n;

	for (size_t i = 0; (n = id_table_next(&cl->nodes, &i)) != NULL;) {
		arena_free(&n->memory);
		free(n);
	}
	id_table_free(&cl->nodes);
}

/* ---- queries about a server ---- */

bool
node_is_online(const struct cluster *cl, uint64_t id)
{
	const struct node *n = node_of(cl, id);

	return (!n->left && (id == cl->self ||
	    (n->jetstream && cl->js->now - n->heard_at < SILENCE_NS)));
}

bool
node_is_in_contact(const struct cluster *cl, uint64_t id)
{
	return (node_is_online(cl, id) && cl->js->now - node_of(cl, id)->contact_at < CONTACT_NS);
}

bool
node_majority_has_shut_down(const struct group *g)
{
	unsigned running = 0;

	for (unsigned i = 0; i < g->peer_count; i++)
		running += (g->peers[i].state & PEER_MEMBER) != 0 && !node_of(g->js->cluster, g->peers[i].id)->stopped;
	return (running < g->status.quorum && g->peer_count >= g->status.size);
}

bool
node_is_leaving(const struct cluster *cl, uint64_t id)
{
	const struct node *n = node_of(cl, id);

	return (n->left && !n->stopped && cl->js->now - n->heard_at < SILENCE_NS);
}

bool
node_may_be_running(const struct cluster *cl, uint64_t id)
{
	return (id == cl->self || (!node_of(cl, id)->stopped &&
	    ((group_peer(&cl->meta, id)->state & PEER_LIVE) != 0 || node_is_in_contact(cl, id))));
}

bool
nodes_accept_snapshot_sources(const struct cluster *cl)
{
	for (unsigned i = 0; i < cl->meta.peer_count; i++)
		if (node_of(cl, cl->meta.peers[i].id)->dated)
			return (false);
	return (true);
}

struct str
cluster_name(const struct cluster *cl)
{
	return (str_of(cl->js->options->cluster_name));
}

struct str
node_tag(const struct node *n, struct str text, bool prefix)
{
	struct json_value v;

	for (size_t at = 0; pick_next(n->tags, &at, &v) && v.kind == JSON_STRING;) {
		struct str tag = { v.text.p + 1, v.text.n - 2 };

		if (str_eq_fold((struct str){ tag.p, prefix && tag.n > text.n ? text.n : tag.n }, text))
			return (tag);
	}
	return (STR_NONE);
}

/* ---- as JSON ---- */

void
nodes_sort(const struct cluster *cl, uint64_t *ids, unsigned n)
{
	for (unsigned i = 1, k; i < n; i++) {
		uint64_t id = ids[i];

		for (k = i; k > 0 && str_cmp(node_of(cl, ids[k - 1])->name, node_of(cl, id)->name) > 0; k--)
			ids[k] = ids[k - 1];
		ids[k] = id;
	}
}

void
node_write_name(struct json_out *j, const struct cluster *cl, uint64_t id)
{
	struct str name = node_of(cl, id)->name;
	char text[64];

	if (name.n == 0) {
		(void)snprintf(text, sizeof(text), "Server name unknown at this time (peerID: %.8s)",
		    peer_text(id).text);
		name = str_of(text);
	}
	json_kstr(j, "name", name);
}

void
nodes_write_names(struct json_out *j, const struct cluster *cl, struct peers set)
{
	nodes_sort(cl, set.id, set.n);
	json_key(j, "replicas");
	json_array_begin(j);
	PEERS_FOREACH(id, &set) {
		json_object_begin(j);
		node_write_name(j, cl, id);
		json_kbool_oe(j, "offline", !node_is_online(cl, id));
		write_peer(j, "peer", id);
		json_object_end(j);
	}
	json_array_end(j);
}

/* Nanoseconds since the peer was last heard; 0 if never.  natsd-raft reports contacts only once a
 * second, so a live peer without a report counts from this process's start. */
static int64_t
silence_of(const struct cluster *cl, const struct group_peer *p)
{
	int64_t at = node_of(cl, p->id)->contact_at;

	if (at == 0 && (p->state & PEER_LIVE))
		at = cl->started_at;
	return (at == 0 ? 0 : mono_now().ns - at);
}

static uint64_t
lag_of(const struct group *g, const struct group_peer *p, uint64_t copy_lag)
{
	if (copy_lag > 0)
		return (copy_lag);
	return (group_is_elected(g) && g->status.commit > p->match ? g->status.commit - p->match : 0);
}

bool
node_lags(const struct group *g, uint64_t id, uint64_t copy_lag)
{
	const struct group_peer *p = group_peer(g, id);
	uint64_t lag = lag_of(g, p, copy_lag);

	return (group_is_elected(g) && (lag >= LAGGING_ENTRIES ||
	    ((lag > 0 || !(p->state & PEER_CURRENT)) && silence_of(g->js->cluster, p) > LAGGING_SILENCE_NS)));
}

void
node_write_replica(struct json_out *j, const struct group *g, uint64_t id, uint64_t copy_lag)
{
	const struct cluster *cl = g->js->cluster;
	const struct group_peer *p = group_peer(g, id);
	bool leads = group_is_elected(g), online = node_is_online(cl, id);
	uint64_t lag = lag_of(g, p, copy_lag);

	json_object_begin(j);
	node_write_name(j, cl, id);
	json_kbool(j, "current", lag == 0 &&
	    (id == cl->self || (online && (p->state & (leads ? PEER_CURRENT : PEER_LIVE)))));
	json_kbool_oe(j, "offline", !online);
	json_ki64(j, "active", silence_of(cl, p));
	json_ku64_oe(j, "lag", lag);
	write_peer(j, "peer", id);
	json_kbool_oe(j, "pending", g->known && !(p->state & PEER_MEMBER));
	json_object_end(j);
}
