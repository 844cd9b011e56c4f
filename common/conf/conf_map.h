/* conf_map - the items of a map, for the parser. */
#ifndef COMMON_CONF_MAP_H
#define COMMON_CONF_MAP_H

#include "common/conf/conf.h"

/* conf_map_unique - of items with one key, keeps the last at the place of the first, and notes
 * repeats.  In a natsd block, keys are equal in any letter case.  0; -1: no memory. */
int conf_map_unique(struct conf_item *, size_t *n, bool in_natsd, struct conf_repeats *);

bool conf_map_is_natsd(struct str key);

/* conf_map_merges - whether this item is one of the blocks that are merged at the top of a file. */
bool conf_map_merges(const struct conf_item *);

#endif
