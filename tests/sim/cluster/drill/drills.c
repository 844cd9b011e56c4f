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

#define DRILLS (sizeof(rows) / sizeof(rows[0]) - 1)

struct drill drill;

static bool
is_among(const struct row *row, struct str names)
{
	while (names.n > 0) {
		struct str name = str_cut(&names, ',');

		if (str_eq(name, STR("all")) || str_eq(name, str_of(row->name)))
			return (true);
	}
	return (false);
}

bool
drills_exist(struct str names)
{
	const struct row *row = rows;

	while (names.n > 0 && row->name != NULL) {
		struct str name = str_cut(&names, ',');

		for (row = rows; row->name != NULL && !is_among(row, name);)
			row++;
	}
	return (row->name != NULL);
}

/* Pairs of seeds take the drills in turn, since only even seeds encrypt the stores.  The forms alternate with each round. */
const char *
drill_of_seed(uint64_t seed)
{
	return (rows[seed / 2 % DRILLS].name);
}

void
drills_run(void)
{
	for (const struct row *row = rows; row->name != NULL; row++) {
		if (!is_among(row, str_of(plan.drills)))
			continue;
		trace(NULL, "---- the drill %s", row->name);
		drill = (struct drill){ .name = row->name, .dice = dice_for(plan.seed, row->name, 1), .log = "",
			.is_second_form = (plan.seed / 2 / DRILLS + plan.seed / 2 % DRILLS) % 2 == 1,
			.user = client_new(text_of("user-%s", row->name), DRILL_ACCOUNT),
			.admin = client_new(text_of("admin-%s", row->name), ACCOUNT_SYSTEM) };
		stage_clear();
		if (row->servers == ONE_OR_THREE)
			stage_start(drill.is_second_form ? 3 : 1);
		else if (row->servers > 0)
			stage_start(row->servers);
		row->run();
	}
}
