/*
 * seldom - the same trouble again and again: one line of it a minute, with the number of times.
 */
#ifndef FRONT_SELDOM_H
#define FRONT_SELDOM_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "common/base/mono.h"

#define SELDOM_MS 60000

struct seldom { /* zeros */
	struct mono told;
	uint64_t times; /* since then */
};

#define SELDOM_TEXT 64

/* seldom_tell - it has happened once more; true when it is to be told, with `again` behind the line: how
 * often since the last one, or "". */
static inline bool
seldom_tell(struct seldom *s, char again[SELDOM_TEXT])
{
	struct mono now = mono_now();

	s->times++;
	if (s->told.ns != 0 && mono_diff_ns(now, s->told) < SELDOM_MS * NS_PER_MS)
		return (false);
	again[0] = '\0';
	if (s->times > 1)
		snprintf(again, SELDOM_TEXT, "; %llu times since the last such line",
		    (unsigned long long)s->times);
	s->told = now;
	s->times = 0;
	return (true);
}

#endif
