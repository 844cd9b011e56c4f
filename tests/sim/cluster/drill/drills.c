#include "config.h"

#include "tests/sim/cluster/drill/drill.h"
#include "tests/sim/cluster/drill/drills.h"

struct row {
	void (*run)(void);
	const char *name;
	unsigned servers;
};

#define DRILL_ROW(function, name, servers) { function, name, servers },
static const struct row rows[] = { DRILL_LIST(DRILL_ROW) { NULL, NULL, 0 } };

_Static_assert(sizeof(rows) / sizeof(rows[0]) <= 64 + 1, "a set has a bit for each drill");

struct drill drill;

const char *
drill_name(unsigned number)
{
	return (rows[number].name);
}

/* The drill that draws highest, so that a new one changes the choice of few seeds. */
uint64_t
drills_of_seed(uint64_t seed)
{
	uint64_t highest = 0, set = 0;

	for (unsigned i = 0; rows[i].name != NULL; i++) {
		struct dice dice = dice_for(seed, rows[i].name, 0);
		uint64_t drawn = dice_next(&dice);

		if (drawn >= highest) {
			highest = drawn;
			set = UINT64_C(1) << i;
		}
	}
	return (set);
}

void
drills_run(void)
{
	for (const struct row *row = rows; row->name != NULL; row++) {
		if ((plan.drills >> (row - rows) & 1) == 0)
			continue;
		trace(NULL, "---- the drill %s", row->name);
		drill = (struct drill){ .name = row->name, .dice = dice_for(plan.seed, row->name, 1), .log = "",
			.user = client_new(text_of("user-%s", row->name), DRILL_ACCOUNT),
			.admin = client_new(text_of("admin-%s", row->name), ACCOUNT_SYSTEM) };
		stage_clear();
		if (row->servers == ONE_OR_THREE)
			stage_start(dice_percent(&drill.dice, 50) ? 1 : 3);
		else if (row->servers > 0)
			stage_start(row->servers);
		row->run();
	}
}
