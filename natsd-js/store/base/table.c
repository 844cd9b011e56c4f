#include "config.h"

#include <stdlib.h>

#include "common/base/steps.h"
#include "natsd-js/store/base/table.h"

#define SLOTS_FIRST 8u
#define SLOTS_MAX 4096u /* of a part */
#define DEPTH_MAX 20u	/* the other bits of a hash choose the slot */
#define PREFETCH 16u	/* slots ahead: items lie all over the heap */

static struct table_part *
part_new(uint32_t slots, unsigned depth)
{
	struct table_part *p = calloc(1, sizeof(*p) + slots * (sizeof(void *) + sizeof(uint32_t)));

	if (p == NULL)
		return (NULL);
	p->mask = slots - 1;
	p->depth = depth;
	p->hashes = (uint32_t *)(p->items + slots);
	return (p);
}

static void
place(struct table_part *p, uint32_t hash, void *item)
{
	uint32_t i = hash & p->mask;

	while (p->items[i] != NULL)
		i = (i + 1) & p->mask;
	p->items[i] = item;
	p->hashes[i] = hash;
	p->used++;
}

/* How many entries of the directory lead to the part. */
static size_t
span_of(const struct table *t, const struct table_part *p)
{
	return ((size_t)1 << (t->depth - p->depth));
}

static int
directory_double(struct table *t)
{
	size_t size = (size_t)1 << t->depth;
	struct table_part **parts = t->depth == DEPTH_MAX ? NULL :
	    reallocarray(t->parts, 2 * size, sizeof(struct table_part *));

	if (parts == NULL)
		return (-1);
	for (size_t i = size; i-- > 0;)
		parts[2 * i] = parts[2 * i + 1] = parts[i];
	t->parts = parts;
	t->depth++;
	return (0);
}

/* The part of this hash is replaced by a larger one, or by two. */
static int
grow(struct table *t, uint32_t hash)
{
	struct table_part *old = t->parts[table_part_of(t, hash)], *low, *high;
	bool split = old->mask + 1 == SLOTS_MAX;
	size_t span, first;

	if (split && old->depth == t->depth && directory_double(t) != 0)
		return (-1);
	low = part_new(split ? SLOTS_MAX : 2 * (old->mask + 1), old->depth + split);
	high = split && low != NULL ? part_new(SLOTS_MAX, low->depth) : low;
	if (high == NULL) {
		free(low);
		return (-1);
	}
	span = span_of(t, old);
	first = table_part_of(t, hash) / span * span;
	for (size_t i = 0; i < span; i++)
		t->parts[first + i] = i < span / 2 ? low : high;
	for (uint32_t i = 0; i <= old->mask; i++)
		if (old->items[i] != NULL)
			place(t->parts[table_part_of(t, old->hashes[i])], old->hashes[i], old->items[i]);
	steps_take(old->used / 16);
	free(old);
	return (0);
}

static int
begin(struct table *t)
{
	t->parts = malloc(sizeof(struct table_part *));
	if (t->parts != NULL && (t->parts[0] = part_new(SLOTS_FIRST, 0)) != NULL)
		return (0);
	free(t->parts);
	t->parts = NULL;
	return (-1);
}

int
table_add(struct table *t, uint32_t hash, void *item)
{
	struct table_part *p;

	if (t->parts == NULL && begin(t) != 0)
		return (-1);
	while (p = t->parts[table_part_of(t, hash)], p->used * 4 >= (p->mask + 1) * 3)
		if (grow(t, hash) != 0)
			return (-1);
	place(p, hash, item);
	t->count++;
	return (0);
}

/* Closes the gap that a removal leaves in a run of slots. */
void
table_remove(struct table *t, uint32_t hash, const void *item)
{
	struct table_part *p = t->parts[table_part_of(t, hash)];
	uint32_t gap = hash & p->mask;

	while (p->items[gap] != item)
		gap = (gap + 1) & p->mask;
	for (uint32_t i = (gap + 1) & p->mask; p->items[i] != NULL; i = (i + 1) & p->mask) {
		if (((i - p->hashes[i]) & p->mask) < ((i - gap) & p->mask))
			continue;
		p->items[gap] = p->items[i];
		p->hashes[gap] = p->hashes[i];
		gap = i;
	}
	p->items[gap] = NULL;
	p->used--;
	t->count--;
}

void *
table_at(const struct table *t, struct table_cursor *c)
{
	while (t->count > 0 && c->part < (size_t)1 << t->depth) {
		const struct table_part *p = t->parts[c->part];

		for (; p->used > 0 && c->slot <= p->mask; c->slot++)
			if (p->items[c->slot] != NULL) {
				__builtin_prefetch(p->items[(c->slot + PREFETCH) & p->mask]);
				return (p->items[c->slot]);
			}
		*c = (struct table_cursor){ .part = (c->part | (span_of(t, p) - 1)) + 1 };
	}
	*c = (struct table_cursor){ .part = 0 };
	return (NULL);
}

struct draining {
	struct table table;
	size_t part;
	bool items;
};

static bool
free_part(void *state)
{
	struct draining *d = state;
	struct table_part *p = d->table.parts[d->part];

	for (uint32_t i = 0; d->items && i <= p->mask; i++) {
		__builtin_prefetch(p->items[(i + PREFETCH) & p->mask]);
		free(p->items[i]);
	}
	steps_take(d->items ? 2 * p->used : p->mask / 64);
	d->part += span_of(&d->table, p);
	free(p);
	if (d->part < (size_t)1 << d->table.depth)
		return (false);
	free(d->table.parts);
	return (true);
}

void
table_discard(struct table *t, bool items, struct discarded **list)
{
	struct draining d = { .table = *t, .items = items };

	if (t->parts != NULL)
		discard(list, free_part, &d, sizeof(d));
	*t = (struct table){ .parts = NULL };
}
