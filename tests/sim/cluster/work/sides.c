/*
 * A partition in which one server changes sides: from the majority, which has elected new leaders and committed,
 * to the minority around the old meta leader.  What it remembers is all that keeps the two sides from diverging.
 */
#include "config.h"

#include "tests/sim/cluster/model/consensus.h"
#include "tests/sim/cluster/work/fault.h"
#include "tests/sim/cluster/work/faults.h"

#define META_GROUP "_meta_"

static void
cut_off(unsigned side, int sign)
{
	for (unsigned from = 0; from < cluster.servers; from++)
		for (unsigned to = 0; to < cluster.servers; to++)
			if ((side >> from & 1) != (side >> to & 1)) {
				route_between(from, to)->cuts += (unsigned)sign;
				route_changed(from, to);
			}
}

/* The largest one without the fault's server, and with the meta leader if that is another. */
static unsigned
choose_minority(struct fault *f)
{
	unsigned own = 1u << f->server->index, side;

	if (consensus_leader(META_GROUP) == own) {
		hand_over(f, f->other);
		fiber_sleep(200 * MS);
	}
	for (side = consensus_leader(META_GROUP) & ~own; 2 * ((unsigned)__builtin_popcount(side) + 1) < cluster.servers;)
		side |= 1u << dice_below(&f->dice, cluster.servers) & ~own;
	return (side);
}

/* With DESTROYS_COPY the server arrives with an empty disk. */
void
change_sides(struct fault *f)
{
	unsigned minority, joined;

	if (!claim(f))
		return;
	announce_trouble(f, (struct trouble){ .servers = ALL_SERVERS | META_LEADER,
	    .harms = INTERRUPTS | CAUSES_ERRORS | LOSES_REPLIES }, "and all others");
	minority = choose_minority(f);
	joined = minority | 1u << f->server->index;
	cut_off(minority, 1);
	fiber_sleep(dice_between(&f->dice, SECONDS, 4 * SECONDS));
	trace(NULL, "FAULT %u: %s joins the servers %#x", f->number, f->server->label, minority);
	server_kill(f->server);
	if ((f->kind->traits & DESTROYS_COPY) != 0)
		volume_wipe(f->server);
	cut_off(joined, 1);
	cut_off(minority, -1);
	server_start(f->server);
	fiber_sleep(SECONDS);
	hold(f);
	cut_off(joined, -1);
	release(f);
}
