#include "config.h"

#include "common/disk/space_level.h"

enum space_level
space_level(const struct space_gauge *g)
{
	if (g->free >= g->margin)
		return (g->free >= g->ample ? LEVEL_ROOMY : LEVEL_TIGHT);
	if (g->free + g->reserve < g->for_removals)
		return (LEVEL_EXHAUSTED);
	return (g->is_clearing ? LEVEL_CLEARING : LEVEL_FULL);
}

enum space_rule
space_rule(enum space_level level, enum space_use use)
{
	static const enum space_rule rules[SPACE_LEVELS][SPACE_USES] = {
		/* One row per level of free space, and one column per kind of write (enum
		 * space_use): message, upkeep, request, progress, removal. */
		[LEVEL_ROOMY] =	    { SPACE_GO,	    SPACE_GO,	SPACE_GO,     SPACE_GO,	  SPACE_GO },
		[LEVEL_TIGHT] =	    { SPACE_GO,	    SPACE_GO,	SPACE_GO,     SPACE_GO,	  SPACE_GO },
		[LEVEL_CLEARING] =  { SPACE_WAIT,   SPACE_WAIT, SPACE_GO,     SPACE_GO,	  SPACE_GO },
		[LEVEL_FULL] =	    { SPACE_REFUSE, SPACE_WAIT, SPACE_GO,     SPACE_GO,	  SPACE_GO },
		[LEVEL_EXHAUSTED] = { SPACE_REFUSE, SPACE_WAIT, SPACE_REFUSE, SPACE_WAIT, SPACE_GO },
	};

	return (rules[level][use]);
}
