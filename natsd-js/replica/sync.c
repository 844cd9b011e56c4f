#include "config.h"

#include "natsd-js/replica/sync.h"

#define NONE CANDIDACY_NONE
#define LAST CANDIDACY_LAST_RESORT
#define FULL CANDIDACY_FULL

/* clang-format off */
static const struct {
	struct sync_rules rules;
	enum sync_stage done;
} stages[SYNC_STAGES] = {
	/*					applies gets   snaps  complete unrecon. leads	next */
	[SYNC_BACKLOG]     = { { "backlog",     true,  false, true,  true,  false, FULL }, SYNC_LIVE },
	[SYNC_LIVE]        = { { "live",        true,  true,  true,  true,  false, FULL }, SYNC_LIVE },
	[SYNC_TRIM]        = { { "trim",        false, false, false, false, false, NONE }, SYNC_BACKLOG },
	[SYNC_CUT]         = { { "cut",         false, false, false, false, true,  NONE }, SYNC_IDS },
	[SYNC_CUT_FAILS]   = { { "cut fails",   false, false, false, false, true,  NONE }, SYNC_IDS },
	[SYNC_FETCH]       = { { "fetch",       false, false, false, false, true,  NONE }, SYNC_IDS },
	[SYNC_IDS]         = { { "ids",         false, false, false, false, true,  LAST }, SYNC_GAPS },
	[SYNC_GAPS]        = { { "gaps",        false, false, false, false, true,  LAST }, SYNC_REMOVE },
	[SYNC_REMOVE]      = { { "remove",      false, false, false, true,  true,  FULL }, SYNC_REPLAY },
	[SYNC_REPLAY]      = { { "replay",      true,  false, false, true,  true,  FULL }, SYNC_BACKLOG },
	[SYNC_FULL]        = { { "full",        false, false, true,  true,  false, FULL }, SYNC_ROOM_REMOVE },
	[SYNC_ROOM_GAPS]   = { { "room gaps",   false, false, false, false, true,  LAST }, SYNC_ROOM_REMOVE },
	[SYNC_ROOM_REMOVE] = { { "room remove", false, false, false, false, true,  LAST }, SYNC_IDS },
	[SYNC_DISCARD]     = { { "discard",     false, false, false, false, true,  NONE }, SYNC_DISCARD },
};
/* clang-format on */

const struct sync_rules *
sync_rules(enum sync_stage stage)
{
	return (&stages[stage].rules);
}

static enum sync_stage
without_leader(enum sync_stage stage)
{
	if (stage == SYNC_ROOM_GAPS)
		return (SYNC_IDS);
	return (stage == SYNC_IDS || stage == SYNC_GAPS || stage == SYNC_FULL ? SYNC_BACKLOG : stage);
}

enum sync_stage
sync_next(enum sync_stage stage, enum sync_event event)
{
	bool unreconciled = stages[stage].rules.unreconciled;

	if (event == SYNC_DONE)
		return (stages[stage].done);
	if (event == SYNC_FAILED)
		return (stage == SYNC_CUT ? SYNC_CUT_FAILS : stage == SYNC_DISCARD ? SYNC_IDS : stage);
	/* An interrupted cut may leave a gap, and both are followed by all later stages. */
	if (sync_is_cutting(stage) || stage == SYNC_DISCARD)
		return (stage);
	switch (event) {
	case SYNC_REOPENED:
		return (unreconciled ? SYNC_IDS : SYNC_BACKLOG);
	case SYNC_GOT_SNAPSHOT:
		return (unreconciled ? SYNC_FETCH : SYNC_TRIM);
	case SYNC_LACKS_MESSAGES:
		return (SYNC_FETCH);
	case SYNC_LACKS_REMOVALS:
		return (sync_is_fetching(stage) ? SYNC_FETCH : SYNC_IDS);
	case SYNC_LACKS_ROOM:
		return (unreconciled ? SYNC_ROOM_GAPS : SYNC_FULL);
	case SYNC_DIFFERS:
		return (SYNC_CUT);
	case SYNC_UNREADABLE:
		return (SYNC_DISCARD);
	case SYNC_NOBODY_TO_ASK:
		return (without_leader(stage));
	case SYNC_DONE:
	case SYNC_FAILED:
	case SYNC_EVENTS:
		break;
	}
	return (stage);
}
