#include "config.h"

#include "natsd-js/replica/candidacy.h"

#define LEAD STANCE_CANDIDATE
#define YIELD STANCE_YIELDING
#define RELAY STANCE_RELAY
#define WATCH STANCE_OBSERVER

/* How a replica takes part in elections, by its own health (rows) and that of the others (columns).
 * LEAD: it campaigns and serves.  YIELD: it serves only until another takes over.  RELAY: it
 * campaigns only to pass its log on.  WATCH: it does neither.
 * A faulty copy campaigns when there is no leader, since a better copy may be unable to win: its
 * log is shorter, or its natsd-js is down.  A copy that lacks message ids and removals
 * (unreconciled) does not relay to another such copy, as that election would only restart their
 * wait for a better leader. */
/* clang-format off */
static const enum stance stances[CLAIMS][CONTESTS] = {
	/* Columns: no healthier copy; a healthier copy; then three for a group without a leader, in
	 * which the best other candidate is complete, lacks message ids and removals, or does not
	 * exist. */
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

/* Rates how fit a copy is to lead.  One that is merely behind or cut off is rated fully fit: Raft
 * itself stops it from winning, and needs it to campaign.  So is the copy from which the group
 * began, if no worse than damaged: it alone has the stream's first messages, so no other member can
 * lead before it has. */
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
