#include "config.h"

#include <stdio.h>

#include "common/base/array.h"
#include "natsd-js/accounts.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/diagnosis.h"
#include "natsd-js/trouble.h"

#define LISTED_MAX 16u /* most findings of each kind that are listed; the rest are only counted */
#define SUBJECT_TEXT_MAX (3 * QUERY_NAME_MAX + 32)

struct troubled_server {
	uint64_t id;
	uint64_t groups, lagging; /* Raft groups shared with this server; those in which it lags */
	uint64_t sole_streams;
	char sole_example[SUBJECT_TEXT_MAX];
};

struct troubled_account {
	char name[ACCOUNT_NAME_MAX + 1];
	uint64_t held_up;
};

static const char *const causes[TROUBLE_KINDS] = {
	[TROUBLE_NO_LEADER] = "no_leader",
	[TROUBLE_FEW_REPLICAS] = "too_few_replicas",
	[TROUBLE_ORPHAN] = "orphan",
	[TROUBLE_UNSERVED] = "unserved_data",
	[TROUBLE_UNREACHABLE] = "stream_unreachable",
	[TROUBLE_STUCK] = "held_up",
	[TROUBLE_WAITS] = "reader_waits",
};

static void note(struct trouble *, enum trouble_kind, const char *detail, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

static void
write_finding(struct json_out *j, enum trouble_kind kind, const char *subject, const char *detail, struct str account)
{
	json_object_begin(j);
	json_kstr(j, "cause", str_of(causes[kind]));
	json_kstr(j, "subject", str_of(subject));
	json_kstr_oe(j, "detail", str_of(detail));
	json_kstr_oe(j, "account", account);
	json_object_end(j);
}

/* Counts a problem, and lists it if it is among the first LISTED_MAX of its kind.  `fmt` names the
 * affected object. */
static void
note(struct trouble *t, enum trouble_kind kind, const char *detail, const char *fmt, ...)
{
	char subject[SUBJECT_TEXT_MAX];
	va_list args;

	if (t->counts[kind]++ >= LISTED_MAX)
		return;
	va_start(args, fmt);
	(void)vsnprintf(subject, sizeof(subject), fmt, args);
	va_end(args);
	write_finding(t->j, kind, subject, detail, STR_NONE);
}

static void
note_held_up(struct trouble *t, struct str account, const char *subject, const char *detail)
{
	bool is_first = t->naccounts == 0 || !str_eq(str_of(t->accounts[t->naccounts - 1].name), account);

	if (is_first) {
		must(ARRAY_RESERVE_ZEROED(t->accounts, t->accounts_room, t->naccounts + 1));
		str_terminate(t->accounts[t->naccounts++].name, sizeof(t->accounts->name), account);
	}
	t->accounts[t->naccounts - 1].held_up++;
	if (t->counts[TROUBLE_STUCK]++ < LISTED_MAX || is_first)
		write_finding(t->j, TROUBLE_STUCK, subject, detail, account);
}

static struct troubled_server *
server_of(struct trouble *t, uint64_t id)
{
	for (size_t i = 0; i < t->nservers; i++)
		if (t->servers[i].id == id)
			return (&t->servers[i]);
	must(ARRAY_RESERVE_ZEROED(t->servers, t->servers_room, t->nservers + 1));
	t->servers[t->nservers].id = id;
	return (&t->servers[t->nservers++]);
}

/* ---- what this server stores ---- */

static void
note_unserved(void *trouble, struct str account)
{
	note(trouble, TROUBLE_UNSERVED, NULL, STR_FMT, STR_ARG(account));
}

static enum result
begin(struct trouble *t)
{
	json_key(t->j, "trouble");
	json_object_begin(t->j);
	json_key(t->j, "found");
	json_array_begin(t->j);
	STEPS_UNIT(js_accounts_each_unserved(t->js, note_unserved, t));
	return (RESULT_OK);
}

/* Records the problems of a stream's or consumer's Raft group.  A missing leader is reported only
 * if the health check fails too, which allows time for an election.  Lag is not counted while the
 * group changes its members, when it is normal. */
static void
visit_replica(struct trouble *t, const struct replica *r)
{
	const struct asset *a = r == NULL || !replica_has_log(r) ? NULL : asset_of(r);

	if (a == NULL || a->applied == NULL)
		return;
	if ((r->group.status.leader == 0 && report_asset_fault(a) != NULL) || (r->group.status.state & GROUP_BLOCKED) != 0)
		note(t, TROUBLE_NO_LEADER, NULL, REPLICA_FMT, REPLICA_ARG(r));
	if (a->applied->group.desired.set)
		return;
	PEERS_FOREACH(id, &a->applied->group.peers) {
		struct troubled_server *other = id == r->cluster->self ? NULL : server_of(t, id);

		if (other != NULL) {
			other->groups++;
			other->lagging += replica_peer_lags(r, id) ? 1 : 0;
		}
	}
}

static void
visit_sources(struct trouble *t, const struct js_stream *s)
{
	const struct source *src;
	char subject[SUBJECT_TEXT_MAX];
	struct diagnosis d;

	NAME_LIST_FOREACH(src, &s->sources) {
		source_diagnose(src, &d);
		if (diagnosis_state(&d) == READER_FINE)
			continue;
		(void)snprintf(subject, sizeof(subject), "%s " STR_FMT " of stream " STREAM_FMT,
		    src->mirror ? "origin" : "source", STR_ARG(src->config->name), STREAM_ARG(s));
		if (diagnosis_state(&d) == READER_STUCK)
			note_held_up(t, s->account->name, subject, d.reason);
		else
			note(t, TROUBLE_WAITS, d.reason, "%s", subject);
	}
}

/* Records the stream's problems.  Returns false if the stream's consumers are to be skipped.  An
 * offline stream is left to the health check. */
static bool
visit_stream(struct trouble *t, struct js_stream *s)
{
	if (s->offline != NULL)
		return (false);
	js_stream_at_work(s, WORK_REPORT);
	if (t->js->cluster != NULL && report_is_orphan(s)) {
		note(t, TROUBLE_ORPHAN, NULL, STREAM_FMT, STREAM_ARG(s));
		return (false);
	}
	if (report_missing_replicas(s) > 0 && !replica_assignment(s->replica)->group.desired.set)
		note(t, TROUBLE_FEW_REPLICAS, NULL, STREAM_FMT, STREAM_ARG(s));
	visit_replica(t, s->replica);
	if (!s->standby)
		STEPS_UNIT(visit_sources(t, s));
	return (true);
}

static void
visit_consumer(struct trouble *t, struct js_consumer *c)
{
	char subject[SUBJECT_TEXT_MAX];
	struct diagnosis d;
	bool is_stuck = false;

	if (c->offline != NULL || c->config->direct)
		return;
	consumer_at_work(c, WORK_REPORT);
	visit_replica(t, c->replica);
	if (c->standby)
		return;
	STEPS_UNIT(is_stuck = consumer_is_stuck(c, &d));
	if (diagnosis_state(&d) == READER_FINE)
		return;
	(void)snprintf(subject, sizeof(subject), "consumer '%s > %s > %s'", STREAM_ARG(c->stream), c->name.p);
	if (is_stuck)
		note_held_up(t, c->stream->account->name, subject, d.reason);
	else
		note(t, TROUBLE_WAITS, d.reason, "%s", subject);
}

static enum result
visit_hosted(struct trouble *t)
{
	while (!steps_spent()) {
		if (!name_walk_next(&t->walk, &t->js->accounts, js_walk_children))
			return (RESULT_OK);
		if (t->walk.depth == 2 && !visit_stream(t, t->walk.item[1]))
			name_walk_skip(&t->walk);
		else if (t->walk.depth == 3)
			visit_consumer(t, t->walk.item[2]);
	}
	return (RESULT_AGAIN);
}

/* ---- what other servers store ---- */

static void
visit_assignment(struct trouble *t, const struct asset *a)
{
	struct troubled_server *host;

	if (a->applied == NULL || asset_is_here(a))
		return;
	if (a->applied->group.peers.n != 1) {
		if (asset_is_offline(a))
			note(t, TROUBLE_UNREACHABLE, NULL, "stream " STREAM_FMT, a->catalog->name.p, a->name.p);
		return;
	}
	host = server_of(t, a->applied->group.peers.id[0]);
	if (host->sole_streams++ == 0)
		(void)snprintf(host->sole_example, sizeof(host->sole_example), "stream " STREAM_FMT,
		    a->catalog->name.p, a->name.p);
}

static enum result
visit_assigned(struct trouble *t)
{
	while (!steps_spent()) {
		if (t->js->cluster == NULL || t->js->cluster->removed || !catalog_walk(t->js->cluster, &t->walk))
			return (RESULT_OK);
		if (t->walk.depth == 2) {
			visit_assignment(t, t->walk.item[1]);
			name_walk_skip(&t->walk);
		}
	}
	return (RESULT_AGAIN);
}

static enum result
visit_meta_group(struct trouble *t)
{
	const struct cluster *cl = t->js->cluster;

	if (cl == NULL || cl->removed)
		return (RESULT_OK);
	if (cl->meta.status.leader == 0)
		note(t, TROUBLE_NO_LEADER, NULL, "the JetStream cluster");
	for (unsigned i = 0; i < cl->meta.peer_count; i++) {
		const struct group_peer *p = &cl->meta.peers[i];
		struct troubled_server *other = p->id != cl->self && (p->state & PEER_MEMBER) ? server_of(t, p->id) : NULL;

		if (other != NULL) {
			other->groups++;
			other->lagging += node_lags(&cl->meta, p->id, 0) ? 1 : 0;
		}
	}
	return (RESULT_OK);
}

/* ---- totals ---- */

static void
write_server(struct json_out *j, const struct cluster *cl, const struct troubled_server *s)
{
	json_object_begin(j);
	node_write_name(j, cl, s->id);
	json_kbool_oe(j, "offline", !node_is_online(cl, s->id) && !node_is_leaving(cl, s->id));
	json_kbool_oe(j, "is_local", str_eq(node_of(cl, s->id)->cluster, cluster_name(cl)));
	json_ku64_oe(j, "groups", s->groups);
	json_ku64_oe(j, "lagging", s->lagging);
	json_ku64_oe(j, "sole_streams", s->sole_streams);
	json_kstr_oe(j, "sole_example", str_of(s->sole_example));
	json_object_end(j);
}

static void
write_account(struct json_out *j, const struct troubled_account *a)
{
	json_object_begin(j);
	json_kstr(j, "account", str_of(a->name));
	json_ku64(j, "count", a->held_up);
	json_object_end(j);
}

static enum result
finish(struct trouble *t)
{
	json_array_end(t->j);
	json_key(t->j, "counts");
	json_object_begin(t->j);
	for (unsigned kind = 0; kind < TROUBLE_KINDS; kind++)
		json_ku64_oe(t->j, causes[kind], t->counts[kind]);
	json_object_end(t->j);
	json_key(t->j, "held_up");
	json_array_begin(t->j);
	for (size_t i = 0; i < t->naccounts; i++)
		write_account(t->j, &t->accounts[i]);
	json_array_end(t->j);
	json_key(t->j, "servers");
	json_array_begin(t->j);
	for (size_t i = 0; i < t->nservers; i++)
		write_server(t->j, t->js->cluster, &t->servers[i]);
	json_array_end(t->j);
	json_object_end(t->j);
	return (RESULT_OK);
}

enum result
trouble_write(struct trouble *t, struct jetstream *js, struct json_out *j)
{
	static enum result (*const stages[])(struct trouble *) = { begin, visit_meta_group, visit_hosted,
		visit_assigned, finish };

	t->js = js;
	t->j = j;
	for (; t->stage < sizeof(stages) / sizeof(stages[0]); t->stage++) {
		if (stages[t->stage](t) != RESULT_OK)
			return (RESULT_AGAIN);
		t->walk.depth = 0;
	}
	return (RESULT_OK);
}

void
trouble_free(struct trouble *t)
{
	free(t->servers);
	free(t->accounts);
	t->servers = NULL;
	t->accounts = NULL;
}
