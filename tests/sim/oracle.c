/* The invariants, checked against a history that no server sees. */
#include "config.h"

#include <sys/param.h>

#include "common/base/checksum.h"
#include "tests/sim/sim.h"

void
oracle_state(const struct sim *sim, uint64_t index, uint8_t *to)
{
	memset(to, (int)(index % 256), sim->snapshot_bytes);
	memcpy(to, &sim->committed[index].state, sizeof(uint64_t));
}

/* Equal term and index mean an equal entry and predecessor, and so equal logs up to there. */
static void
check_entry(struct sim *sim, struct str record)
{
	uint64_t hash = XXH3_64bits(record.p, record.n), key, *known;
	struct wire_append a;

	if (wire_append_decode(record, &a) != 0 || a.previous.index + 1 >= SIM_INDEXES)
		sim_fail(sim, "a malformed entry, or too many");
	key = a.term * SIM_INDEXES + a.previous.index;
	if ((known = id_table_get(&sim->written, key)) == NULL) {
		known = malloc(sizeof(*known));
		*known = hash;
		(void)id_table_put(&sim->written, key, known);
	}
	if (*known != hash)
		sim_fail(sim, "two entries have the same term and index");
}

static void
check_snapshot(struct sim *sim, struct str record)
{
	struct rd in = rd_of(record.p, record.n);
	uint64_t term = rd_u64(&in), index = rd_u64(&in);
	uint8_t *state;

	if (index == 0)
		return;
	if (index > sim->commit || term != sim->committed[index].term)
		sim_fail(sim, "a snapshot covers what is not committed");
	state = malloc(sim->snapshot_bytes);
	oracle_state(sim, index, state);
	if (!str_ends(record, (struct str){ (char *)state, sim->snapshot_bytes }))
		sim_fail(sim, "a snapshot has the wrong content");
	free(state);
}

void
oracle_written(struct sim *sim, uint16_t type, struct str record)
{
	if (type == RAFT_RECORD_ENTRY)
		check_entry(sim, record);
	else if (type == RAFT_RECORD_SNAPSHOT)
		check_snapshot(sim, record);
}

/* Servers that are down or have lost their log get the benefit of the doubt. */
static void
check_durable(struct sim *sim, uint64_t term, uint64_t index)
{
	const struct raft_entry *e;
	unsigned holders = 0;

	FOR_SERVERS(s, sim)
	holders += s->raft == NULL || s->wiped || s->forgot ||
		   ((e = raft_entry(s->raft, index)) != NULL && e->term == term &&
		       e->position <= s->synced);
	if (holders <= sim->founders / 2 && !sim->quorum_varies)
		sim_fail(sim, "an entry is committed but not durable on a majority");
}

static void
check_commit(struct sim *sim, const struct raft *g, uint64_t index)
{
	const struct raft_entry *e = raft_entry(g, index);
	uint64_t state;

	if (e == NULL)
		sim_fail(sim, "the commit index is beyond the log");
	state = XXH3_64bits_withSeed(e->bytes, e->size, sim->committed[index - 1].state);
	if (index > sim->commit) {
		check_durable(sim, e->term, index);
		sim->commit = index;
		sim->committed[index].term = e->term;
		sim->committed[index].state = state;
		sim->committed[index].known_in = g->term;
	}
	if (sim->committed[index].state != state)
		sim_fail(sim, "two servers have committed different entries");
}

static void
check_leader(struct sim *sim, const struct raft *g)
{
	const struct raft_entry *e = raft_entry(g, sim->commit);

	if (sim->leaders[g->term] != 0 && sim->leaders[g->term] != g->host->id)
		sim_fail(sim, "a term has two leaders");
	sim->leaders[g->term] = g->host->id;
	if (g->term >= sim->committed[sim->commit].known_in &&
	    sim->commit > g->snapshot->at.index &&
	    (e == NULL || e->term != sim->committed[sim->commit].term))
		sim_fail(sim, "a leader lacks a committed entry");
}

/* nats-server compacts without regard for the other members. */
static void
check_copies(struct sim *sim)
{
	for (uint64_t index = 1; index <= sim->commit && !sim->quorum_varies; index++) {
		unsigned holders = 0;

		FOR_SERVERS(s, sim) {
			if (s->foreign || s->wiped || s->forgot)
				return;
			holders += index <= s->stored || (index > s->cut && index <= s->last);
		}
		if (holders <= sim->founders / 2)
			sim_fail(sim, "a snapshot has left a committed entry on no majority");
	}
}

void
oracle_changed(void *server, struct raft *g)
{
	struct sim_server *s = server;

	if (g->diverged || g->commit < s->checked || g->term >= SIM_TERMS)
		sim_fail(s->sim, "a commit was taken back, or terms run away");
	for (uint64_t i = MAX(s->checked, g->snapshot->at.index) + 1; i <= g->commit; i++)
		check_commit(s->sim, g, i);
	s->checked = g->commit;
	s->last = g->log.last.index;
	if (s->cut != g->snapshot->at.index) {
		s->cut = g->snapshot->at.index;
		check_copies(s->sim);
	}
	if (g->role == RAFT_LEADER)
		check_leader(s->sim, g);
}

void
oracle_read(void *server, struct raft *g, uint64_t token, uint64_t index)
{
	struct sim_server *s = server;

	if (index < token || index > g->commit)
		sim_fail(s->sim, "a read misses an entry that was committed before it began");
	s->sim->reads++;
}
