/*
 * Which series of kills take a stream offline.
 */
#include "config.h"

#include <string.h>

#include "common/message/ctl.h"
#include "natsd-js/core/blame.h"
#include "tests/unit/unit.h"

/* Each letter is one kill: L while loading the stream, T in its timers, O while loading another, and - while idle. */
static const struct {
	const char *kills;
	bool is_offline;
} series[] = {
	{ "LL", false }, { "LLL", true }, { "LL-L", false }, { "LL-LLL", true }, { "LLL-", true },
	{ "LOLOL", true }, { "LTL", true }, { "T-T-T", true },
};

START_TEST(kills_while_loading_count_until_a_process_gets_further)
{
	static uint64_t memory[HUB_BLAME_BYTES / sizeof(uint64_t)];
	uint64_t stream = blame_key(0, STR("S")), other = blame_key(0, STR("O"));
	uint32_t life = 1;

	memset(memory, 0, sizeof(memory));
	blame_attach(memory, false, life);
	for (const char *k = series[_i].kills; *k != '\0'; k++) {
		if (*k != '-')
			blame_track(*k == 'O' ? other : stream, *k == 'T' ? WORK_TIMER : WORK_LOAD);
		blame_attach(memory, false, ++life);
	}
	ck_assert_msg((blame_reason(stream) != NULL) == series[_i].is_offline, "%s", series[_i].kills);
}
END_TEST

UNIT_MAIN("blame",
    tcase_add_loop_test(tc, kills_while_loading_count_until_a_process_gets_further, 0, sizeof(series) / sizeof(*series));)
