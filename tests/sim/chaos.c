/* One random history. */
#include "config.h"

#include "tests/sim/sim.h"

#define STEPS 150
#define HEALING_MS 60000

/* A lost disk is survived among natsd servers whose membership is not changing meanwhile. */
enum profile { PLAIN, WIPES, IN_MEMORY, MEMBERSHIP, MIXED, MIXED_MEMBERSHIP, PROFILES };

static struct sim_server *
any_server(struct sim *sim)
{
	return (&sim->servers[sim_below(sim, sim->count)]);
}

static struct sim_server *
victim(struct sim *sim)
{
	struct sim_server *leader = sim_leader(sim);

	return (leader != NULL && sim_below(sim, 2) == 0 ? leader : any_server(sim));
}

static unsigned
sometimes(struct sim *sim, unsigned below)
{
	return (sim_below(sim, 3) == 0 ? sim_below(sim, below) : 0);
}

static void
change_weather(struct sim *sim)
{
	sim->weather.loss = sometimes(sim, 300);
	sim->weather.duplicates = sometimes(sim, 200);
	sim->weather.late = sometimes(sim, 200);
	sim->weather.corrupt = sometimes(sim, 500);
	sim->weather.latency = 3 + sometimes(sim, 150);
	sim->weather.sync = 5 + sometimes(sim, 200);
}

static void
disturb_network(struct sim *sim)
{
	struct sim_server *s = victim(sim);
	unsigned side = sim_below(sim, 1u << sim->count);

	switch (sim_below(sim, 7)) {
	case 0:
		network_isolate(s);
		break;
	case 1:
		sim->cut[s->number][any_server(sim)->number] = true;
		break;
	case 2:
		for (unsigned a = 0; a < sim->count; a++)
			for (unsigned b = 0; b < sim->count; b++)
				sim->cut[a][b] = (side >> a & 1) != (side >> b & 1);
		break;
	default:
		network_heal(sim);
		change_weather(sim);
		break;
	}
}

/* What a majority holds in memory is lost with that majority. */
static bool
may_crash(struct sim *sim, const struct sim_server *target)
{
	unsigned without_log = 1;

	FOR_SERVERS(s, sim)
		without_log += s != target && (s->raft == NULL || s->raft->doubt);
	return (!sim->in_memory || without_log <= (sim->count - 1) / 2);
}

static void
disturb_server(struct sim *sim, struct sim_server *s)
{
	switch (sim_below(sim, may_crash(sim, s) ? 8 : 2)) {
	case 0:
		s->clock_offset += sim_below(sim, 20000);
		(void)sim_enter(s);
		break;
	case 1:
		s->full_until = sim->now + sim_below(sim, 1000) + sometimes(sim, 12000);
		break;
	case 2:
		sim_suspend(s);
		break;
	case 3:
		raft_stop(sim_enter(s));
		raft_host_announce_absence(s->host, false);
		sim_crash(s);
		break;
	default:
		sim_crash(s);
		break;
	}
	if (sim_below(sim, 3) > 0)
		sim_start(s);
}

/* One disk at a time; replacing it takes longer than any message is under way. */
static void
wipe(struct sim *sim)
{
	struct sim_server *target = victim(sim);

	FOR_SERVERS(s, sim)
		if (s->wiped && (s->raft == NULL || s->raft->doubt || s->raft->unsynced))
			return;
	sim_wipe(target);
	sim_run(sim, SIM_DELAY_MAX);
	sim_start(target);
}

/* A few large entries then make a log overfull, are refused, or wait for a sync. */
static void
vary_free_space(struct sim *sim)
{
	static const uint64_t sizes[] = { 0, 0, UINT64_C(1) << 40, UINT64_MAX };

	FOR_SERVERS(s, sim)
		if (s->host != NULL && sim_below(sim, 10) == 0) {
			s->host->free_bytes = sizes[sim_below(sim, 4)];
			s->host->free_as_of = s->host->synced;
			s->host->reserve_bytes = sim_below(sim, 2) * 2 * GROUP_RESERVE_BYTES;
			s->host->memory_budget = sim_below(sim, 2) == 0 ? RAFT_MEMORY_BUDGET : SIM_PROPOSAL_MAX;
		}
}

/* Deposed leaders that do not know it yet get requests too. */
static void
request(struct sim *sim, struct sim_server *s)
{
	uint64_t other = any_server(sim)->id;
	unsigned kind = sim_below(sim, 30);

	if (kind < 3)
		sim_compact(s);
	else if (kind < 5)
		raft_campaign(sim_enter(s));
	else if (s->raft->role != RAFT_LEADER)
		return;
	else if (kind < 6)
		raft_transfer(sim_enter(s), other);
	else if (kind < 10 && sim->quorum_varies)
		(void)raft_add(sim_enter(s), other);
	else if (kind < 13 && sim->quorum_varies)
		(void)raft_remove(sim_enter(s), other);
	else if (kind < 18)
		sim_read(s);
	else
		(void)sim_propose(s);
}

static void
step(struct sim *sim, enum profile profile)
{
	struct sim_server *target = victim(sim);
	unsigned kind = sim_below(sim, 100);

	if (target->host == NULL)
		sim_start(target);
	else if (kind < 12)
		disturb_network(sim);
	else if (kind < 24)
		disturb_server(sim, target);
	else if (kind < 26 && profile == WIPES)
		wipe(sim);
	else if (kind == 26)
		sim_run(sim, 4000); /* long enough to fall asleep */
	if (sim->proposal_bytes == SIM_PROPOSAL_MAX)
		vary_free_space(sim);
	FOR_SERVERS(s, sim)
		if (s->host != NULL)
			request(sim, s);
	sim_run(sim, sim_below(sim, 10));
	sim_run(sim, sometimes(sim, 700));
}

static bool
all_members_reached(struct sim *sim, const struct raft *leader, uint64_t index)
{
	for (const struct raft_peer *p = leader->peers; p != NULL; p = p->next)
		FOR_SERVERS(s, sim)
			if (p->member && s->id == p->id &&
			    (raft_applicable(s->raft) < index || s->raft->doubt))
				return (false);
	return (true);
}

static void
expect_progress(struct sim *sim)
{
	network_heal(sim);
	FOR_SERVERS(s, sim) {
		sim_start(s);
		s->host->free_bytes = UINT64_MAX;
		s->host->memory_budget = RAFT_MEMORY_BUDGET;
	}
	for (int64_t end = sim->now + HEALING_MS; sim->now < end;) {
		struct sim_server *leader = sim_leader(sim);
		uint64_t index = leader == NULL ? 0 : sim_propose(leader), before = sim->commit;

		sim_run(sim, 500);
		if (index > before && all_members_reached(sim, leader->raft, index))
			return;
	}
	sim_fail(sim, "no progress after healing");
}

void
chaos_run(uint64_t seed)
{
	static const unsigned counts[] = { 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7 };
	struct sim *sim = sim_new(seed, counts[seed % (sizeof(counts) / sizeof(counts[0]))]);
	enum profile profile = (enum profile)sim_below(sim, PROFILES);

	sim->quorum_varies = profile == MEMBERSHIP || profile == MIXED_MEMBERSHIP;
	if (sim->quorum_varies)
		sim->founders = 1 + sim_below(sim, sim->count);
	else if (profile == IN_MEMORY)
		sim->in_memory = true;
	else if (profile != WIPES)
		sim->open = sim_below(sim, 4) == 0;
	if (sim_below(sim, 40) == 0)
		sim->snapshot_bytes = 150000;
	if (sim_below(sim, 20) == 0)
		sim->proposal_bytes = SIM_PROPOSAL_MAX;
	sim->unawaited = seed / 12 % 2 == 1;
	FOR_SERVERS(s, sim) {
		s->foreign = profile >= MIXED && sim_below(sim, 3) == 0;
		if (sim_below(sim, 8) > 0) /* else it first starts when the others have a log */
			sim_start(s);
	}
	for (int i = 0; i < STEPS; i++)
		step(sim, profile);
	expect_progress(sim);
	sim_free(sim);
}
