/* The content of /raftz, with the keys of nats-server. */
#include "config.h"

#include "common/text/duration.h"
#include "natsd-raft/group/groups.h"

static void
put_id(struct json_out *j, const char *key, uint64_t id)
{
	json_kstr_oe(j, key, str_of(peer_text(id).text));
}

static void
put_log(struct json_out *j, const struct raft_log *log)
{
	json_key(j, "wal");
	json_object_begin(j);
	json_ku64(j, "messages", log->last.index - log->base.index);
	json_ku64(j, "bytes", log->bytes);
	json_ku64(j, "first_seq", log->last.index == 0 ? 0 : log->base.index + 1);
	json_ktime(j, "first_ts", JSON_TIME_ZERO, false); /* entries carry no time */
	json_ku64(j, "last_seq", log->last.index);
	json_ktime(j, "last_ts", JSON_TIME_ZERO, false);
	json_ku64(j, "consumer_count", 0);
	json_object_end(j);
}

static void
put_peer(struct json_out *j, const struct raft *r, const struct raft_peer *p)
{
	int64_t heard = raft_heard(r, p), age_ns = (r->host->now - heard) * NS_PER_MS;
	char text[DURATION_TEXT_MAX];

	json_key(j, peer_text(p->id).text);
	json_object_begin(j);
	json_kstr(j, "name", str_of(p->remote->name));
	json_kbool(j, "known", p->member);
	json_ku64_oe(j, "last_replicated_index", p->match);
	if (heard != 0)
		json_kstr(j, "last_seen", str_of(duration_print(age_ns, text)));
	json_object_end(j);
}

static void
put_election(struct json_out *j, const struct raft *r)
{
	struct wall since = { wall_now().ns - (r->host->now - r->leader_since) * NS_PER_MS };

	put_id(j, "leader", r->leader);
	if (r->role == RAFT_LEADER)
		json_ktime(j, "leader_since", since, false);
	json_kbool(j, "ever_had_leader", r->leader_since != 0);
	json_ku64(j, "term", r->term);
	put_id(j, "voted_for", r->vote);
}

static const char *
system_account(const struct groups *gs)
{
	const struct raft *meta = id_table_get(&gs->host->groups, raft_key(STR("_meta_")));

	return (meta != NULL ? group_of(meta)->account : "");
}

static void
put_group(struct json_out *j, struct groups *gs, const struct group *g)
{
	static const char *const roles[] = { "FOLLOWER", "CANDIDATE", "LEADER" };
	const struct raft *r = g->raft;
	bool in_system = r->mode.account == r->host->account;
	struct err e;

	json_key(j, r->name);
	json_object_begin(j);
	put_id(j, "id", r->host->id);
	json_kstr(j, "state", str_of(roles[r->role]));
	json_ku64(j, "size", r->size);
	json_ku64(j, "quorum_needed", raft_quorum(r));
	json_kbool_oe(j, "observer", r->mode.observer || raft_awaits_log(r));
	json_kbool_oe(j, "paused", g->unconsumed >= gs->window);
	json_ku64(j, "committed", raft_applicable(r));
	json_ku64(j, "applied", g->delivered);
	json_kbool_oe(j, "catching_up", r->leader != 0 && !raft_is_current(r, r->self));
	put_election(j, r);
	json_ku64(j, "pterm", r->log.last.term);
	json_ku64(j, "pindex", r->log.last.index);
	json_kbool(j, "system_account", in_system);
	json_kstr(j, "traffic_account", str_of(in_system ? system_account(gs) : g->account));
	json_ku64(j, "ipq_proposal_len", r->lead.batch != NULL ? r->lead.batch_count : 0);
	json_ku64(j, "ipq_entry_len", r->log.last.index - r->log.durable);
	json_ku64(j, "ipq_resp_len", 0); /* replies are not queued */
	json_ku64(j, "ipq_apply_len", r->commit > g->delivered ? r->commit - g->delivered : 0);
	put_log(j, &r->log);
	if (raft_store_error(gs->store, &e))
		json_kstr(j, "wal_error", str_of(e.text));
	json_key(j, "peers");
	json_object_begin(j);
	for (const struct raft_peer *p = r->peers; p != NULL; p = p->next)
		if (p->member && p != r->self)
			put_peer(j, r, p);
	json_object_end(j);
	json_object_end(j);
}

/* Without an account, that of the meta group is meant, which has no other. */
static bool
is_wanted(const struct group *g, const struct frame_query *q)
{
	if (q->stream.n > 0 && !str_eq(q->stream, str_of(g->raft->name)))
		return (false);
	return (q->account.n == 0 ? g->raft->mode.open : str_eq(q->account, str_of(g->account)));
}

enum result
groups_raftz(void *groups, const struct frame_query *q, struct json_out *j, bool first)
{
	struct groups *gs = groups;
	const struct group *g;
	bool any = false;

	(void)first;
	if (gs->store == NULL || q->parts != QUERY_RAFTZ)
		return (RESULT_OK);
	groups_read_clock(gs);
	json_key(j, "raftz");
	json_object_begin(j);
	TAILQ_FOREACH(g, &gs->all, link) {
		if (!is_wanted(g, q))
			continue;
		if (!any) {
			json_key_str(j, str_of(g->account));
			json_object_begin(j);
		}
		any = true;
		put_group(j, gs, g);
	}
	if (any)
		json_object_end(j);
	json_object_end(j);
	return (RESULT_OK);
}
