#include "config.h"

#include "common/base/array.h"
#include "common/base/must.h"
#include "common/base/steps.h"
#include "natsd-js/consumer/order_keys.h"

#define KEYS_PER_STEP 16u

/* ---- hints ---- */

bool
order_hints_add(struct order_hints *h, uint64_t seq)
{
	if (h->count == ORDER_HINTS)
		return (false);
	if (h->seqs == NULL)
		h->seqs = must_have(malloc(ORDER_HINTS * sizeof(*h->seqs)));
	h->seqs[(h->first + h->count++) % ORDER_HINTS] = h->listed_to = seq;
	return (true);
}

void
order_hints_drop_up_to(struct order_hints *h, uint64_t seq)
{
	for (; h->count > 0 && h->seqs[h->first] <= seq; h->count--)
		h->first = (h->first + 1) % ORDER_HINTS;
	if (h->listed_to < seq)
		h->listed_to = seq;
}

static void
forget_hints(struct order_key *k)
{
	free(k->hints.seqs);
	k->hints = (struct order_hints){ .listed_to = k->held };
}

void
order_keys_forget_hints(struct order_keys *t)
{
	if (t == NULL)
		return;
	for (uint32_t slot = 1; slot < t->used; slot++)
		forget_hints(&t->at[slot]);
	steps_take(t->used / KEYS_PER_STEP);
}

/* ---- the heaps ---- */

static void
placed_open(struct heap *h, uint32_t index)
{
	OWNER_OF(h, struct order_keys, open)->at[h->at[index].number].place = index;
}

static void
placed_ready(struct heap *h, uint32_t index)
{
	OWNER_OF(h, struct order_keys, ready)->at[h->at[index].number].place = index;
}

static void
leave_heap(struct order_keys *t, const struct order_key *k)
{
	if (k->number != 0 || k->held != 0)
		heap_remove(k->number != 0 ? &t->open : &t->ready, k->place);
}

/* Flipping the top bit keeps the order of unsigned numbers among signed ranks. */
static void
enter_heap(struct order_keys *t, uint32_t slot)
{
	const struct order_key *k = &t->at[slot];
	int64_t rank = (int64_t)(k->number != 0 ? k->number : k->held) ^ INT64_MIN;

	must(heap_add(k->number != 0 ? &t->open : &t->ready, (struct heap_entry){ .rank = rank, .number = slot }));
}

struct order_key *
order_keys_first_ready(const struct order_keys *t)
{
	return (t == NULL || t->ready.count == 0 ? NULL : &t->at[t->ready.at[0].number]);
}

uint64_t
order_keys_first_number(const struct order_keys *t)
{
	return (t == NULL || t->open.count == 0 ? 0 : t->at[t->open.at[0].number].number);
}

uint64_t
order_keys_first_held(const struct order_keys *t)
{
	uint64_t first = UINT64_MAX;

	if (t == NULL)
		return (first);
	for (uint32_t slot = 1; slot < t->used; slot++)
		if (t->at[slot].held != 0 && t->at[slot].held < first)
			first = t->at[slot].held;
	steps_take(t->used / KEYS_PER_STEP);
	return (first);
}

/* ---- the table ---- */

/* Keys move when their array grows, so the table holds slot numbers in place of pointers.  0: none. */
static uint32_t
slot_of(const struct order_keys *t, uint64_t hash)
{
	return ((uint32_t)(uintptr_t)id_table_get(&t->slots, hash));
}

struct order_key *
order_keys_find(const struct order_keys *t, uint64_t hash)
{
	uint32_t slot = t == NULL ? 0 : slot_of(t, hash);

	return (slot == 0 ? NULL : &t->at[slot]);
}

uint32_t
order_keys_slot(struct order_keys **table, uint64_t hash)
{
	struct order_keys *t = *table;
	uint32_t slot;

	if (t == NULL) {
		t = *table = must_alloc(sizeof(*t));
		*t = (struct order_keys){ .used = 1, .open.placed = placed_open, .ready.placed = placed_ready };
	}
	if ((slot = slot_of(t, hash)) != 0)
		return (slot);
	if ((slot = t->free) != 0)
		t->free = t->at[slot].next;
	else
		slot = t->used++;
	must(ARRAY_RESERVE(t->at, t->room, t->used));
	t->at[slot] = (struct order_key){ .hash = hash };
	must(id_table_put(&t->slots, hash, (void *)(uintptr_t)slot));
	return (slot);
}

void
order_keys_set(struct order_keys *t, uint32_t slot, uint64_t number, uint64_t held)
{
	struct order_key *k = &t->at[slot];

	leave_heap(t, k);
	k->number = number;
	k->held = held;
	if (held == 0)
		forget_hints(k);
	else
		order_hints_drop_up_to(&k->hints, held);
	if (number != 0 || held != 0) {
		enter_heap(t, slot);
		return;
	}
	id_table_remove(&t->slots, k->hash);
	k->next = t->free;
	t->free = slot;
}

void
order_keys_free(struct order_keys *t)
{
	if (t == NULL)
		return;
	for (uint32_t slot = 1; slot < t->used; slot++)
		free(t->at[slot].hints.seqs);
	free(t->at);
	id_table_free(&t->slots);
	heap_free(&t->open);
	heap_free(&t->ready);
	free(t);
}
