#include "config.h"

#include "natsd-supervisor/config/names.h"

#include <xxhash.h>

static struct str
text_of(const void *name)
{
	return (*(const struct str *)name);
}

int
names_add(struct names *n, struct str name)
{
	uint64_t hash = XXH3_64bits(name.p, name.n);
	struct str *item;

	if (id_table_find(&n->table, hash, name, text_of) != NULL)
		return (0);
	if ((item = arena_get(&n->items, sizeof(*item))) == NULL)
		return (-1);
	*item = name;
	return (id_table_add(&n->table, hash, item) == 0 ? 1 : -1);
}

void
names_free(struct names *n)
{
	id_table_free(&n->table);
	arena_free(&n->items);
}
