#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <string.h>

#include "common/base/id_table.h"
#include "tests/sim/cluster/model/consensus.h"
#include "tests/sim/cluster/shim/lockstep.h"
#include "tests/sim/cluster/world/trace.h"

#define POINT_FMT "entry %" PRIu64 " of term %" PRIu64
#define POINT_ARG(p) (p).index, (p).term

struct term {
	unsigned leader;	      /* a set, like the others */
	unsigned voters[SERVERS_MAX]; /* of each candidate */
};

struct entry {
	struct log_point at;
	uint64_t hash;
	uint64_t known_in; /* the term of the member that was first seen to commit it */
	unsigned server;   /* that member */
};

struct member {
	struct member_state state;
	struct log_point synced; /* the latest that it has ever had */
	uint64_t read_token, read_floor;
};

struct group {
	struct group *next;
	const char *name;
	struct id_table terms;
	struct id_table written;   /* entries, by term and index */
	struct id_table committed; /* entries, by index */
	uint64_t commit;	   /* the highest of these */
	uint64_t led_term;	   /* the latest with a leader */
	uint64_t first_term;	   /* of its log, if that has begun anew */
	unsigned voters;	   /* the members, according to that leader */
	unsigned holders;	   /* the servers that have the group */
	unsigned outdated;	   /* those of them that have it from before its deletion */
	bool was_deleted, is_forced;
	struct member members[SERVERS_MAX];
};

static struct group *groups;

static struct group *
group_named(const char *name)
{
	struct group *g = groups;

	while (g != NULL && strcmp(g->name, name) != 0)
		g = g->next;
	if (g == NULL) {
		g = allocate(sizeof(*g));
		*g = (struct group){ .next = groups, .name = text_of("%s", name) };
		groups = g;
	}
	return (g);
}

/* A new item is zeroed. */
static void *
item_of(struct id_table *table, uint64_t key, size_t bytes)
{
	void *item = id_table_get(table, key);

	if (item == NULL && id_table_put(table, key, item = allocate(bytes)) != 0)
		lockstep_fail("no memory");
	return (item);
}

static struct term *
term_of(struct group *g, uint64_t term)
{
	return (item_of(&g->terms, term, sizeof(struct term)));
}

static bool
is_majority(unsigned servers, unsigned size)
{
	return (2 * (unsigned)__builtin_popcount(servers) > size);
}

/* False proves that a log which ends at `end` lacks the entry.  If the entry is committed, true proves that it has it. */
static bool
reaches(struct log_point end, struct log_point entry)
{
	return (end.term >= entry.term && end.index >= entry.index);
}

/* ---- entries ---- */

static void
compare_entry(const struct group *g, struct entry *known, const struct sighting *s, const char *verb)
{
	if (known->at.index == 0)
		*known = (struct entry){ s->entry.at, s->entry.hash, s->entry.known_in, s->server };
	JUDGE_UNLESS(g->is_forced, RULE_LOGS, NULL, known->hash != s->entry.hash,
	    "in %s, n%u has %s " POINT_FMT ", and n%u a different one of term %" PRIu64, g->name, known->server + 1, verb,
	    POINT_ARG(known->at), s->server + 1, s->entry.at.term);
}

static void
take_written(struct group *g, const struct sighting *s)
{
	compare_entry(g, item_of(&g->written, s->entry.at.term << 32 | s->entry.at.index, sizeof(struct entry)), s, "written");
}

static void
take_committed(struct group *g, const struct sighting *s)
{
	if (s->entry.at.term < g->first_term)
		return;
	compare_entry(g, item_of(&g->committed, s->entry.at.index, sizeof(struct entry)), s, "committed");
	g->commit = MAX(g->commit, s->entry.at.index);
}

/* The last one up to that index that was committed before that term; NULL. */
static const struct entry *
last_committed(const struct group *g, uint64_t index, uint64_t before_term)
{
	for (index = MIN(index, g->commit); index > 0; index--) {
		const struct entry *e = id_table_get(&g->committed, index);

		if (e != NULL && e->known_in < before_term)
			return (e);
	}
	return (NULL);
}

/* ---- leaders ---- */

static bool
any_member_has(const struct group *g, unsigned members, struct log_point entry)
{
	for (unsigned i = 0; i < SERVERS_MAX; i++)
		if ((members >> i & 1) != 0 && !g->members[i].state.has_yielded && reaches(g->members[i].state.last, entry))
			return (true);
	return (false);
}

static void
begin_anew(struct group *g, uint64_t term)
{
	trace(NULL, "the log of %s begins anew in term %" PRIu64, g->name, term);
	id_table_free(&g->committed);
	g->committed = (struct id_table){ .count = 0 };
	g->commit = 0;
	g->first_term = term;
	for (struct member *m = g->members; m < g->members + SERVERS_MAX; m++)
		m->read_floor = 0;
}

static void
check_inheritance(struct group *g, unsigned server, const struct member_state *m)
{
	const struct entry *e = last_committed(g, g->commit, m->term);
	bool lacks, is_gone;

	if (e == NULL)
		return;
	lacks = !reaches(m->inherited, e->at);
	is_gone = m->is_in_memory && !any_member_has(g, m->members & ~(1u << server), e->at);
	JUDGE_UNLESS(is_gone || g->is_forced, RULE_COMMIT, NULL, lacks,
	    "n%u leads %s in term %" PRIu64 " without " POINT_FMT ", which n%u has committed", server + 1, g->name, m->term,
	    POINT_ARG(e->at), e->server + 1);
	if (lacks)
		begin_anew(g, m->term);
}

static void
check_leader(struct group *g, unsigned server, const struct member_state *m)
{
	struct term *t = term_of(g, m->term);

	if (t->leader == 1u << server)
		return;
	JUDGE_UNLESS(g->is_forced, RULE_LEADERS, NULL, t->leader != 0, "n%d and n%u both lead %s in term %" PRIu64,
	    __builtin_ffs((int)t->leader), server + 1, g->name, m->term);
	JUDGE_UNLESS(g->is_forced, RULE_LEADERS, NULL, !is_majority(t->voters[server], m->size),
	    "n%u leads %s in term %" PRIu64 " with %d of %u votes", server + 1, g->name, m->term,
	    __builtin_popcount(t->voters[server]), m->size);
	t->leader = 1u << server;
	g->led_term = MAX(g->led_term, m->term);
	check_inheritance(g, server, m);
}

/* A member of a group in memory replies before it is seen. */
static void
check_synced(const struct group *g, unsigned server, const struct member_state *m)
{
	unsigned holders = 0;

	if (m->is_in_memory || m->is_changing || m->committed.term != m->term)
		return;
	for (unsigned i = 0; i < SERVERS_MAX; i++)
		if (g->members[i].synced.term > m->term || reaches(g->members[i].synced, m->committed))
			holders |= 1u << i;
	JUDGE_UNLESS(g->is_forced, RULE_COMMIT, NULL, !is_majority(holders, m->size),
	    "n%u commits " POINT_FMT " of %s, which %d of %u members have synced", server + 1, POINT_ARG(m->committed), g->name,
	    __builtin_popcount(holders), m->size);
}

/* ---- all members ---- */

static void
check_snapshot(const struct group *g, unsigned server, struct log_point at)
{
	const struct entry *e = id_table_get(&g->committed, at.index);

	if (at.index > 0 && at.term >= g->first_term)
		JUDGE_UNLESS(g->is_forced, RULE_LOGS, NULL, at.index > g->commit || (e != NULL && e->at.term != at.term),
		    "n%u has a snapshot of %s up to " POINT_FMT ", which is not committed", server + 1, g->name, POINT_ARG(at));
}

static void
check_refilled(const struct group *g, unsigned server, const struct member_state *m)
{
	struct log_point synced = g->members[server].synced;
	const struct entry *e = last_committed(g, synced.index, synced.term + 1);

	if (e != NULL)
		JUDGE_UNLESS(g->is_forced, RULE_COMMIT, NULL, !reaches(m->last, e->at),
		    "n%u counts in %s again without " POINT_FMT ", which it had, and n%u has committed", server + 1, g->name,
		    POINT_ARG(e->at), e->server + 1);
}

static void
note_synced(struct member *m, struct log_point at)
{
	if (at.term > m->synced.term || reaches(at, m->synced))
		m->synced = at;
}

static void
take_state(struct group *g, unsigned server, const struct member_state *m)
{
	struct member *known = &g->members[server];
	struct member_state before = known->state;

	known->state = *m;
	g->holders |= 1u << server;
	if (m->voted_for != 0)
		term_of(g, m->term)->voters[__builtin_ctz(m->voted_for)] |= 1u << server;
	if (m->leads)
		check_leader(g, server, m);
	if (m->leads && m->term == g->led_term)
		g->voters = m->members;
	if (before.is_in_doubt && !m->is_in_doubt)
		check_refilled(g, server, m);
	note_synced(known, m->durable);
	if (m->leads && m->committed.index != before.committed.index)
		check_synced(g, server, m);
	if (m->snapshot.index != before.snapshot.index)
		check_snapshot(g, server, m->snapshot);
}

/*
 * A server that replays an old assignment may then create the group again, from term 0.  The entries
 * that it has written count as synced: it still acknowledges them after the next sync, which is not
 * seen for a deleted group.
 */
static void
take_deletion(struct group *g, unsigned server)
{
	note_synced(&g->members[server], g->members[server].state.last);
	g->holders &= ~(1u << server);
	g->outdated &= g->holders;
	g->members[server].state = (struct member_state){ .term = 0 };
	if (g->voters != 0 && (g->voters & g->holders) == 0)
		*g = (struct group){ .next = g->next, .name = g->name, .holders = g->holders, .outdated = g->holders,
		    .was_deleted = true };
}

/* A damaged log can end before the record of the deletion.  The server then has the group again, with its old entries. */
static bool
is_revived(const struct group *g, const struct sighting *s)
{
	return (g->was_deleted && (g->holders >> s->server & 1) == 0 &&
	    (s->kind == SEEN_COMMITTED || (s->kind == SEEN_STATE && s->state.last.index > 0)));
}

/* ---- reads ---- */

/* Only the latest read of each member is followed. */
static void
take_read_asked(struct group *g, const struct sighting *s)
{
	struct member *m = &g->members[s->server];

	if (m->read_token != s->read.token)
		m->read_floor = g->commit;
	m->read_token = s->read.token;
}

static void
take_read_given(const struct group *g, const struct sighting *s)
{
	const struct member *m = &g->members[s->server];

	if (m->read_token == s->read.token)
		JUDGE_UNLESS(g->is_forced, RULE_READ_INDEX, NULL, s->read.index < m->read_floor,
		    "n%u reads %s at %" PRIu64 ", although %" PRIu64 " was committed before", s->server + 1, g->name, s->read.index,
		    m->read_floor);
}

void
consensus_judge(const struct sighting *s)
{
	struct group *g = group_named(s->group);

	if (is_revived(g, s)) {
		g->holders |= 1u << s->server;
		g->outdated |= 1u << s->server;
	}
	if ((g->outdated >> s->server & 1) != 0 && s->kind != SEEN_DELETED)
		return;
	switch (s->kind) {
	case SEEN_STATE:
		take_state(g, s->server, &s->state);
		break;
	case SEEN_WRITTEN:
		take_written(g, s);
		break;
	case SEEN_COMMITTED:
		take_committed(g, s);
		break;
	case SEEN_READ_ASKED:
		take_read_asked(g, s);
		break;
	case SEEN_READ_GIVEN:
		take_read_given(g, s);
		break;
	case SEEN_FORCED:
		trace(NULL, "n%u overrules the majority of %s", s->server + 1, g->name);
		g->is_forced = true;
		break;
	case SEEN_DELETED:
		take_deletion(g, s->server);
		break;
	}
}

unsigned
consensus_leader(const char *group)
{
	struct group *g = group_named(group);

	return (term_of(g, g->led_term)->leader);
}

unsigned
consensus_holders(const char *group)
{
	return (group_named(group)->holders);
}

void
consensus_forget(void)
{
	groups = NULL;
}
