#include "config.h"

#include "natsd-js/replica/candidacy.h"

#define LEAD STANCE_CANDIDATE
#define YIELD STANCE_YIELDING
#define RELAY STANCE_RELAY
#define WATCH STANCE_OBSERVER

/*
 * How a replica takes part in elections, by its own state (rows) and that of the others (columns).
 * An impaired copy campaigns when there is no leader, since a better copy may be unable to win: its
 * log is shorter, or its natsd-js is down.  An unreconciled copy does not relay its log to another
 * unreconciled one, as that election would only restart their wait for a better leader.
 */
/* clang-format off */
static const enum stance stances[CLAIMS][CONTESTS] = {
	/*			unrivalled outranked vacant: reconciled, unreconciled, alone */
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

/* A copy that is merely behind or cut off keeps its full claim: Raft itself stops it from winning,
 * and needs it to campaign.  So does a founder, the only copy with the stream's first messages,
 * since no other member can lead before it has. */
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
