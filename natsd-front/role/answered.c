#include "config.h"

#include "natsd-front/role/answered.h"

#define ANSWERED_MAX (1u << 23)
#define ANSWERED_FORGET 32u /* not worth a sweep below this many */

int
answered_add(struct answered *a, uint64_t at)
{
	if (id_table_get(&a->positions, at) != NULL)
		return (0);
	if (a->positions.count >= ANSWERED_MAX || id_table_put(&a->positions, at, (void *)(uintptr_t)(at + 1)) != 0)
		return (-1);
	return (1);
}

bool
answered_next(const struct answered *a, size_t *cursor, uint64_t *at)
{
	uintptr_t item = (uintptr_t)id_table_next(&a->positions, cursor);

	*at = item - 1;
	return (item != 0);
}

static void
forget_below(struct id_table *positions, uint64_t end)
{
	size_t cursor = 0;
	uintptr_t item;

	while ((item = (uintptr_t)id_table_next(positions, &cursor)) != 0) {
		if (item - 1 < end) {
			id_table_remove(positions, item - 1);
			cursor--;
		}
	}
}

void
answered_forget(struct answered *a, uint64_t released, uint64_t written, uint64_t read)
{
	if (a->positions.count < ANSWERED_FORGET)
		return;
	if (!a->sampled) {
		a->sampled = true;
		a->released = released;
		a->read_until = written;
	}
	if (read < a->read_until)
		return;
	a->sampled = false;
	forget_below(&a->positions, a->released);
}

void
answered_free(struct answered *a)
{
	id_table_free(&a->positions);
	a->sampled = false;
}
