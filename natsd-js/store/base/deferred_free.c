#include "config.h"

#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/steps.h"
#include "natsd-js/store/base/deferred_free.h"
#include "natsd-js/store/store.h"

struct discarded {
	struct discarded *next;
	discard_fn *fn;
	alignas(max_align_t) char state[];
};

#define SORTING_BYTES 65536u
#define TABLE_PART_STEPS 64u

static bool process_ends;

/* Makes glibc sort freed chunks into its bins now, in the slice that freed them.  Otherwise later
 * calls of malloc would sort them, up to 10,000 each, and delay unrelated work. */
static void
sort_freed(void)
{
	void *volatile p = malloc(SORTING_BYTES);

	free(p);
}

static bool
free_slice(discard_fn *fn, void *state)
{
	while (!fn(state))
		if (steps_spent()) {
			sort_freed();
			return (false);
		}
	return (true);
}

void
store_process_ends(void)
{
	process_ends = true;
}

void
discard(struct discarded **list, discard_fn *fn, void *state, size_t state_bytes)
{
	struct steps_held held;
	struct discarded *d;

	if (process_ends || free_slice(fn, state))
		return;
	if (list != NULL && (d = malloc(sizeof(*d) + state_bytes)) != NULL) {
		d->next = *list;
		d->fn = fn;
		memcpy(d->state, state, state_bytes);
		*list = d;
		return;
	}
	held = steps_hold();
	(void)free_slice(fn, state);
	steps_release(held);
}

void
discard_more(struct discarded **list)
{
	struct discarded *d;

	if (process_ends)
		*list = NULL;
	while ((d = *list) != NULL && free_slice(d->fn, d->state)) {
		*list = d->next;
		free(d);
		if (steps_spent())
			return;
	}
}

struct draining {
	struct id_table table;
	size_t cursor;
	bool items;
};

static bool
free_table_part(void *state)
{
	struct draining *d = state;
	size_t before = d->table.count;
	bool done = id_table_free_part(&d->table, &d->cursor, d->items);

	steps_take((d->items ? 2 * (before - d->table.count) : 0) + (done ? 0 : TABLE_PART_STEPS));
	return (done);
}

void
discard_table(struct discarded **list, struct id_table *t, bool items)
{
	struct draining d = { .table = *t, .items = items };

	discard(list, free_table_part, &d, sizeof(d));
	*t = (struct id_table){ .count = 0 };
}
