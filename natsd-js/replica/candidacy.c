#include "config.h"

#include "natsd-js/replica/candidacy.h"

#define LEAD STANCE_CANDIDATE
#define YIELD STANCE_YIELDING
#define RELAY STANCE_RELAY
#define WATCH STANCE_OBSERVER

/* How a replica takes part in elections, by its own health (rows) and that of the others (columns).
 * LEAD: it campaigns and serves.  YIELD: it serves only until another takes over.
 * RELAY: it campaigns only to pass its log on.  WATCH: it neither campaigns nor serves.
 *
 * A faulty copy campaigns when there is no leader, since a better copy may be unable to win: its
 * log is shorter, or its natsd-js is down.
 *
 * An unreconciled copy has fetched messages, but has yet to learn the leader's deduplication ids
 * and which messages are deleted.  It may serve only after some time without a leader.  So it does
 * not relay to another such copy: the election would restart that time for both. */
/* clang-format off */
static const enum stance stances[CLAIMS][CONTESTS] = {
	/*
	 * The columns (enum contest):
	 *
	 *	1  no healthier copy is available
	 *	2  a healthier copy is available
	 *	3  no leader, and another member has a complete copy
	 *	4  no leader, and the other candidates have not finished catching up
	 *	5  no leader, and no other member could lead
	 */
	[CLAIM_FULL]         = { LEAD,      LEAD,            LEAD,       LEAD,         LEAD },
	[CLAIM_IMPAIRED]     = { LEAD,      YIELD,           LEAD,       LEAD,         LEAD },
	[CLAIM_UNRECONCILED] = { WATCH,     WATCH,           RELAY,      WATCH,        WATCH },
	[CLAIM_LOG_ONLY]     = { WATCH,     WATCH,           RELAY,      RELAY,        WATCH },
	[CLAIM_NONE]         = { WATCH,     WATCH,           WATCH,      WATCH,        WATCH },
};
/* clang-format on */

enum stance
candidacy_stance(enum claim claim, enum contest contest)
{
	return (stances[claim][contest]);
}

/* Rates how fit a copy is to lead.  A copy that is merely behind or cut off is rated fully fit,
 * because Raft's own rules decide whether it can win.  The copy from which the group began is rated
 * fully fit even if damaged: it alone has the stream's first messages, so it has to be the first
 * leader. */
enum claim
candidacy_claim(struct claimant c)
{
	static const enum claim of_stage[] = { [CANDIDACY_NONE] = CLAIM_LOG_ONLY, [CANDIDACY_LAST_RESORT] = CLAIM_UNRECONCILED,
		[CANDIDACY_FULL] = CLAIM_NONE };

	if (c.state >= FITNESS_CATCHING_UP)
		return (of_stage[c.candidacy]);
	if (c.state == FITNESS_FIT || c.state == FITNESS_BEHIND || c.state == FITNESS_CUT_OFF)
		return (CLAIM_FULL);
	return (c.is_founder && c.state <= FITNESS_DAMAGED ? CLAIM_FULL : CLAIM_IMPAIRED);
}
