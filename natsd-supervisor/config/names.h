/*
 * names - which names were seen before; of users and of accounts there may be very many.
 */
#ifndef SUPERVISOR_NAMES_H
#define SUPERVISOR_NAMES_H

#include <stddef.h>

#include "common/base/arena.h"
#include "common/base/id_table.h"
#include "common/base/str.h"

struct names { /* all zero: empty */
	struct id_table table;
	struct arena items;
};

/* names_add - 1: it is new and now among them, borrowed; 0: it was there; -1: no memory. */
int names_add(struct names *, struct str);
void names_free(struct names *);

#endif
