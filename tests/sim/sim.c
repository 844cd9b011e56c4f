/* The simulated servers: their clocks, disks, crashes and requests. */
#include "config.h"

#include "tests/sim/sim.h"

#include <sys/param.h>

#include "common/crypto/name_hash.h"

#define NEVER INT64_MAX

void
sim_fail(const struct sim *sim, const char *why)
{
	fprintf(stderr, "NATSD_SEED=%" PRIx64 " at %" PRId64 " ms: %s\n", sim->seed, sim->now, why);
	for (unsigned i = 0; i < sim->count; i++) {
		const struct raft *g = sim->servers[i].raft;

		if (g != NULL)
			fprintf(stderr,
			    "  n%u role %u term %" PRIu64 " last %" PRIu64 ":%" PRIu64
			    " commit %" PRIu64 " member %d of %u doubt %d asleep %d foreign %d\n",
			    i, (unsigned)g->role, g->term, g->log.last.term, g->log.last.index,
			    g->commit, g->self->member, g->size, g->doubt, g->asleep,
			    sim->servers[i].foreign);
	}
	abort();
}

unsigned
sim_below(struct sim *sim, unsigned n)
{
	return (seed_below(&sim->random, n));
}

/* ---- disks ---- */

static uint64_t
disk_append(void *server, struct raft *g, uint16_t type, struct str record)
{
	struct sim_server *s = server;
	size_t n = 6 + record.n;
	struct wr out = wr_of(buf_room(&s->disk, n), n);

	(void)g;
	oracle_written(s->sim, type, record);
	wr_u16(&out, type);
	wr_str32(&out, record);
	s->disk.len += n;
	return (s->disk.len);
}

static void
server_step(struct sim_server *s)
{
	struct sim *sim = s->sim;

	if (s->sync_at <= sim->now) {
		s->synced = s->syncing;
		s->sync_at = NEVER;
		raft_synced(s->host, s->synced);
	}
	s->due = MAX(raft_flush(s->host) - s->clock_offset, sim->now + 1);
	if (s->sync_at == NEVER && s->disk.len > s->synced) {
		s->syncing = s->disk.len;
		s->sync_at = MAX(sim->now, s->full_until) + 1 + sim_below(sim, sim->weather.sync);
	}
}

/* The last record may be torn. */
static void
disk_replay(struct sim_server *s)
{
	struct rd in = rd_of(s->disk.data, s->disk.len);

	for (;;) {
		uint16_t type = rd_u16(&in);
		struct str record = rd_str32(&in);

		if (in.short_)
			return;
		if (raft_restore(s->raft, type, record) != 0)
			sim_fail(s->sim, "a record cannot be restored");
	}
}

/* ---- servers ---- */

static const struct raft_env env = { network_send, disk_append, oracle_changed, oracle_read, NULL, NULL };

static void
create_group(struct sim_server *s)
{
	const struct sim *sim = s->sim;
	struct wire_members members = { .size = sim->founders };

	for (unsigned i = 0; i < sim->founders; i++)
		wire_members_add(&members, sim->open ? s->id : sim->servers[i].id);
	raft_create(s->raft, &members, s->wiped || sim->open || s->number >= sim->founders);
}

void
sim_start(struct sim_server *s)
{
	struct sim *sim = s->sim;

	if (s->host != NULL)
		return;
	s->host = raft_host_new(&env, s, str_of(s->name), seed_next(&sim->random),
	    sim->now + s->clock_offset);
	s->raft = raft_new(s->host, STR("G"), s);
	if (s->disk.len == 0)
		create_group(s);
	else
		disk_replay(s);
	if (!s->suspended)
		raft_interrupted(s->raft);
	if (!s->suspended && sim->in_memory && s->forgot) {
		raft_forget(s->raft);
		create_group(s);
	}
	s->suspended = false;
	s->checked = s->disk.len = 0;
	raft_save(s->raft);
	s->synced = s->disk.len;
	raft_start(sim_enter(s), (struct raft_mode){ .open = sim->open, .has_lineage = true });
}

void
sim_crash(struct sim_server *s)
{
	if (s->host == NULL)
		return;
	if (s->sim->trace)
		printf("%" PRId64 " %s stops\n", s->sim->now, s->name);
	s->disk.len = s->synced + sim_below(s->sim, (unsigned)(s->disk.len - s->synced) + 1);
	s->forgot |= s->sim->in_memory && !s->suspended;
	raft_free(s->raft);
	raft_host_free(s->host);
	s->host = NULL;
	s->raft = NULL;
	s->due = s->sync_at = NEVER;
}

void
sim_suspend(struct sim_server *s)
{
	raft_suspend(sim_enter(s));
	oracle_changed(s, s->raft);
	raft_host_announce_absence(s->host, true);
	s->synced = s->disk.len;
	s->suspended = true;
	sim_crash(s);
}

void
sim_wipe(struct sim_server *s)
{
	sim_crash(s);
	s->disk.len = 0;
	s->wiped = true;
}

/* ---- requests ---- */

struct raft *
sim_enter(struct sim_server *s)
{
	s->host->now = s->sim->now + s->clock_offset;
	s->due = s->sim->now;
	return (s->raft);
}

uint64_t
sim_propose(struct sim_server *s)
{
	static uint64_t words[SIM_PROPOSAL_MAX / sizeof(uint64_t)];
	struct wire_item item = { ITEM_NORMAL, { (char *)words, s->sim->proposal_bytes } };

	words[0] = ++s->sim->proposals;
	return ((s->sim->unawaited && words[0] % 8 != 0 ? raft_propose_unawaited : raft_propose)(sim_enter(s), &item));
}

/* The token is what the read must see. */
void
sim_read(struct sim_server *s)
{
	raft_read(sim_enter(s), s->sim->commit);
}

void
sim_compact(struct sim_server *s)
{
	uint64_t index = MIN(raft_applicable(s->raft), s->checked);
	uint8_t *state = malloc(s->sim->snapshot_bytes);

	s->stored = MAX(s->stored, index);
	oracle_state(s->sim, index, state);
	raft_compact(sim_enter(s), index, (struct str){ (char *)state, s->sim->snapshot_bytes });
	free(state);
}

struct sim_server *
sim_leader(struct sim *sim)
{
	struct sim_server *leader = NULL;

	FOR_SERVERS(s, sim)
		if (s->raft != NULL && s->raft->role == RAFT_LEADER &&
		    (leader == NULL || s->raft->term > leader->raft->term))
			leader = s;
	return (leader);
}

/* ---- time ---- */

static int64_t
due(const struct sim_server *s)
{
	return (MIN(s->due, s->sync_at));
}

void
sim_run(struct sim *sim, int64_t ms)
{
	int64_t end = sim->now + ms;

	for (;;) {
		struct sim_server *first = sim->servers;

		FOR_SERVERS(s, sim)
			if (due(s) < due(first))
				first = s;
		sim->now = MIN(due(first), network_due(sim));
		if (sim->now > end)
			break;
		if (network_due(sim) == sim->now) {
			network_deliver(sim);
		} else {
			(void)sim_enter(first);
			server_step(first);
		}
	}
	sim->now = end;
}

struct sim *
sim_new(uint64_t seed, unsigned count)
{
	struct sim *sim = calloc(1, sizeof(*sim));
	char id[NAME_HASH_CHARS + 1];

	sim->seed = sim->random.state = seed;
	sim->count = sim->founders = count;
	sim->snapshot_bytes = sim->proposal_bytes = sizeof(uint64_t);
	sim->trace = getenv("NATSD_SIM_TRACE") != NULL;
	TAILQ_INIT(&sim->packets);
	network_heal(sim);
	for (unsigned i = 0; i < count; i++) {
		struct sim_server *s = &sim->servers[i];

		*s = (struct sim_server){ .sim = sim, .number = i, .name = { 'n', (char)('0' + i) },
			.clock_offset = 1 + sim_below(sim, 1000000), .due = NEVER, .sync_at = NEVER,
			.disk = BUF_INIT(1u << 30) };
		s->id = peer_of_text(name_hash(str_of(s->name), id));
	}
	return (sim);
}

void
sim_free(struct sim *sim)
{
	void *hash;

	FOR_SERVERS(s, sim) {
		sim_crash(s);
		buf_free(&s->disk);
	}
	while (network_due(sim) != NEVER)
		network_deliver(sim);
	for (size_t at = 0; (hash = id_table_next(&sim->written, &at)) != NULL;)
		free(hash);
	id_table_free(&sim->written);
	free(sim);
}
