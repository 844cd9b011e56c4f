/*
 * Who may lead: every state of a copy, in every stage and every contest.
 */
#include "config.h"

#include "natsd-js/replica/candidacy.h"
#include "tests/unit/unit.h"

static enum stance
stance_of(enum fitness state, enum candidacy candidacy, bool is_founder, enum contest contest)
{
	return (candidacy_stance(candidacy_claim((struct claimant){ state, candidacy, is_founder }), contest));
}

START_TEST(a_copy_that_applies_nothing_never_serves)
{
	for (enum fitness state = FITNESS_CATCHING_UP; state <= FITNESS_OFFLINE; state++)
		for (enum contest contest = 0; contest < CONTESTS; contest++) {
			enum candidacy candidacy = sync_rules((enum sync_stage)_i)->candidacy;
			bool has_heir = contest == CONTEST_VACANT || (contest == CONTEST_VACANT_UNRECONCILED && candidacy == CANDIDACY_NONE);
			enum stance expected = has_heir && candidacy != CANDIDACY_FULL ? STANCE_RELAY : STANCE_OBSERVER;

			ck_assert_int_eq(stance_of(state, candidacy, false, contest), expected);
			ck_assert_int_eq(stance_of(state, candidacy, true, contest), expected);
		}
}
END_TEST

START_TEST(any_other_copy_campaigns_unless_it_is_outranked)
{
	for (enum contest contest = 0; contest < CONTESTS; contest++)
		if (contest != CONTEST_OUTRANKED)
			ck_assert_int_eq(stance_of((enum fitness)_i, CANDIDACY_FULL, false, contest), STANCE_CANDIDATE);
}
END_TEST

START_TEST(an_outranked_copy_yields_unless_the_group_needs_its_campaign)
{
	enum fitness state = (enum fitness)_i;
	bool is_for_raft = state == FITNESS_FIT || state == FITNESS_BEHIND || state == FITNESS_CUT_OFF;
	bool hangs = state == FITNESS_READS_HANG || state == FITNESS_WRITES_HANG || state == FITNESS_LOG_FAILS;

	ck_assert_int_eq(stance_of(state, CANDIDACY_FULL, false, CONTEST_OUTRANKED), is_for_raft ? STANCE_CANDIDATE : STANCE_YIELDING);
	ck_assert_int_eq(stance_of(state, CANDIDACY_FULL, true, CONTEST_OUTRANKED), hangs ? STANCE_YIELDING : STANCE_CANDIDATE);
}
END_TEST

UNIT_MAIN("candidacy",
    tcase_add_loop_test(tc, a_copy_that_applies_nothing_never_serves, 0, SYNC_STAGES);
    tcase_add_loop_test(tc, any_other_copy_campaigns_unless_it_is_outranked, FITNESS_FIT, FITNESS_CATCHING_UP);
    tcase_add_loop_test(tc, an_outranked_copy_yields_unless_the_group_needs_its_campaign, FITNESS_FIT, FITNESS_CATCHING_UP);)
