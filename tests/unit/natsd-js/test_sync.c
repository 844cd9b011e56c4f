/*
 * Every stage of a copy's synchronisation, with every event.
 */
#include "config.h"

#include "natsd-js/replica/sync.h"
#include "tests/unit/unit.h"

#define SAME SYNC_STAGES
#define BACK SYNC_BACKLOG
#define TRIM SYNC_TRIM
#define CUT SYNC_CUT
#define GET SYNC_FETCH
#define IDS SYNC_IDS
#define FULL SYNC_FULL
#define ROOM SYNC_ROOM_GAPS
#define DROP SYNC_DISCARD

/* clang-format off */
static const enum sync_stage expected[SYNC_STAGES][SYNC_EVENTS] = {
	/*                       done              failed          reopen snap. lacks: msgs, rem., room; differs unread. nobody */
	[SYNC_BACKLOG]     = { SYNC_LIVE,        SAME,           SAME, TRIM, GET,  IDS,  FULL, CUT,  DROP, SAME },
	[SYNC_LIVE]        = { SAME,             SAME,           BACK, TRIM, GET,  IDS,  FULL, CUT,  DROP, SAME },
	[SYNC_TRIM]        = { BACK,             SAME,           BACK, SAME, GET,  GET,  FULL, CUT,  DROP, SAME },
	[SYNC_CUT]         = { IDS,              SYNC_CUT_FAILS, SAME, SAME, SAME, SAME, SAME, SAME, SAME, SAME },
	[SYNC_CUT_FAILS]   = { IDS,              SAME,           SAME, SAME, SAME, SAME, SAME, SAME, SAME, SAME },
	[SYNC_FETCH]       = { IDS,              SAME,           IDS,  SAME, SAME, SAME, ROOM, CUT,  DROP, SAME },
	[SYNC_IDS]         = { SYNC_GAPS,        SAME,           SAME, GET,  GET,  SAME, ROOM, CUT,  DROP, BACK },
	[SYNC_GAPS]        = { SYNC_REMOVE,      SAME,           IDS,  GET,  GET,  IDS,  ROOM, CUT,  DROP, BACK },
	[SYNC_REMOVE]      = { SYNC_REPLAY,      SAME,           IDS,  GET,  GET,  IDS,  ROOM, CUT,  DROP, SAME },
	[SYNC_REPLAY]      = { BACK,             SAME,           IDS,  GET,  GET,  IDS,  ROOM, CUT,  DROP, SAME },
	[SYNC_FULL]        = { SYNC_ROOM_REMOVE, SAME,           BACK, TRIM, GET,  IDS,  SAME, CUT,  DROP, BACK },
	[SYNC_ROOM_GAPS]   = { SYNC_ROOM_REMOVE, SAME,           IDS,  GET,  GET,  IDS,  SAME, CUT,  DROP, IDS  },
	[SYNC_ROOM_REMOVE] = { IDS,              SAME,           IDS,  GET,  GET,  IDS,  ROOM, CUT,  DROP, SAME },
	[SYNC_DISCARD]     = { SAME,             IDS,            SAME, SAME, SAME, SAME, SAME, SAME, SAME, SAME },
};
/* clang-format on */

START_TEST(each_event_leads_to_its_stage)
{
	enum sync_stage stage = (enum sync_stage)_i;

	for (enum sync_event event = 0; event < SYNC_EVENTS; event++)
		ck_assert_msg(sync_next(stage, event) == (expected[stage][event] == SAME ? stage : expected[stage][event]),
		    "event %d leads from %s to %s", event, sync_rules(stage)->name, sync_rules(sync_next(stage, event))->name);
}
END_TEST

START_TEST(a_copy_is_reconciled_only_by_its_replay_or_without_a_leader_to_ask)
{
	enum sync_stage stage = (enum sync_stage)_i;

	for (enum sync_event event = 0; event < SYNC_EVENTS; event++)
		if (sync_rules(stage)->unreconciled && !sync_rules(sync_next(stage, event))->unreconciled)
			ck_assert(event == SYNC_NOBODY_TO_ASK || (stage == SYNC_REPLAY && event == SYNC_DONE));
}
END_TEST

START_TEST(only_a_copy_that_equals_its_log_is_shown_to_others)
{
	const struct sync_rules *r = sync_rules((enum sync_stage)_i);

	ck_assert(!r->answers_gets || (r->applies && r->snapshots));
	ck_assert(!r->snapshots || (r->complete && !r->unreconciled));
	ck_assert(!r->applies || r->complete);
	ck_assert(r->complete == (r->candidacy == CANDIDACY_FULL));
}
END_TEST

START_TEST(finished_work_ends_in_service)
{
	enum sync_stage stage = (enum sync_stage)_i;

	for (unsigned steps = 0; steps < SYNC_STAGES; steps++)
		stage = sync_next(stage, SYNC_DONE);
	ck_assert_int_eq(stage, _i == SYNC_DISCARD ? SYNC_DISCARD : SYNC_LIVE);
}
END_TEST

UNIT_MAIN("sync",
    tcase_add_loop_test(tc, each_event_leads_to_its_stage, 0, SYNC_STAGES);
    tcase_add_loop_test(tc, a_copy_is_reconciled_only_by_its_replay_or_without_a_leader_to_ask, 0, SYNC_STAGES);
    tcase_add_loop_test(tc, only_a_copy_that_equals_its_log_is_shown_to_others, 0, SYNC_STAGES);
    tcase_add_loop_test(tc, finished_work_ends_in_service, 0, SYNC_STAGES);)
