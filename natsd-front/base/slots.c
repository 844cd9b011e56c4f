#include "config.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "natsd-front/base/slots.h"

#define SLOTS_FIRST 64u
#define PLACED_MAX (1u << 21)
#define UNLISTED (SLOTS_END - 1) /* ends a list that lacks free slots */

static int
slots_grow(struct slots *s)
{
	uint32_t first = s->size;

	if (ARRAY_RESERVE(s->slots, s->size, first == 0 ? SLOTS_FIRST : first + 1) != 0)
		return (-1);
	for (uint32_t i = first; i < s->size; i++)
		s->slots[i] = (struct slot){ .life = 0,
			.next_free = i + 1 < s->size ? i + 1 : SLOTS_END };
	s->free_head = first;
	return (0);
}

static void
list_free(struct slots *s)
{
	s->free_head = SLOTS_END;
	for (uint32_t i = s->size; i-- > 0;)
		if (s->slots[i].object == NULL) {
			s->slots[i].next_free = s->free_head;
			s->free_head = i;
		}
}

struct handle
slots_add(struct slots *s, void *object)
{
	struct slot *slot;
	uint32_t at;

	assert(object != NULL);
	if (s->free_head == UNLISTED)
		list_free(s);
	if (s->free_head == SLOTS_END && slots_grow(s) != 0)
		return (HANDLE_NONE);
	at = s->free_head;
	slot = &s->slots[at];
	s->free_head = slot->next_free;
	slot->object = object;
	if (++slot->life == 0)
		slot->life = 1;
	s->used++;
	return ((struct handle){ .slot = at, .life = slot->life });
}

struct handle
slots_place(struct slots *s, struct handle h, void *object)
{
	while (h.slot < PLACED_MAX && h.slot >= s->size && slots_grow(s) == 0)
		s->free_head = UNLISTED;
	if (h.life == 0 || h.slot >= s->size || s->slots[h.slot].object != NULL)
		return (slots_add(s, object));
	s->slots[h.slot] = (struct slot){ .object = object, .life = h.life };
	s->free_head = UNLISTED;
	s->used++;
	return (h);
}

void
slots_remove(struct slots *s, struct handle h)
{
	struct slot *slot;

	assert(slots_find(s, h) != NULL);
	slot = &s->slots[h.slot];
	slot->object = NULL;
	slot->next_free = s->free_head;
	s->free_head = h.slot;
	s->used--;
}

void
slots_free(struct slots *s)
{
	free(s->slots);
	*s = SLOTS_INIT;
}
