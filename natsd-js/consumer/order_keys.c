#include "config.h"

#include "common/base/steps.h"
#include "natsd-js/consumer/order_keys.h"
#include "natsd-js/core/must.h"

#define ROOM_FIRST 16u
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
put(struct order_keys *t, struct order_heap *h, uint32_t place, struct order_rank rank)
{
	h->at[place] = rank;
	t->at[rank.slot].place = place;
}

/* Moves the free place up or down to where the rank belongs. */
static void
sift(struct order_keys *t, struct order_heap *h, uint32_t place, struct order_rank rank)
{
	uint32_t child;

	for (; place > 0 && h->at[(place - 1) / 2].value > rank.value; place = (place - 1) / 2)
		put(t, h, place, h->at[(place - 1) / 2]);
	for (; (child = 2 * place + 1) < h->count; place = child) {
		child += child + 1 < h->count && h->at[child + 1].value < h->at[child].value;
		if (h->at[child].value >= rank.value)
			break;
		put(t, h, place, h->at[child]);
	}
	put(t, h, place, rank);
}

static void
leave_heap(struct order_keys *t, const struct order_key *k)
{
	struct order_heap *h = k->number != 0 ? &t->open : &t->ready;

	if ((k->number != 0 || k->held != 0) && k->place < --h->count)
		sift(t, h, k->place, h->at[h->count]);
}

static void
enter_heap(struct order_keys *t, uint32_t slot)
{
	const struct order_key *k = &t->at[slot];
	struct order_heap *h = k->number != 0 ? &t->open : &t->ready;

	sift(t, h, h->count++, (struct order_rank){ k->number != 0 ? k->number : k->held, slot });
}

struct order_key *
order_keys_first_ready(const struct order_keys *t)
{
	return (t == NULL || t->ready.count == 0 ? NULL : &t->at[t->ready.at[0].slot]);
}

uint64_t
order_keys_first_number(const struct order_keys *t)
{
	return (t == NULL || t->open.count == 0 ? 0 : t->open.at[0].value);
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

static uint32_t *
bucket_of(const struct order_keys *t, uint64_t hash)
{
	return (&t->buckets[hash & (t->room - 1)]);
}

/* The link that leads to the key, or else ends its bucket. */
static uint32_t *
link_to(const struct order_keys *t, uint64_t hash)
{
	uint32_t *link = bucket_of(t, hash);

	while (*link != 0 && t->at[*link].hash != hash)
		link = &t->at[*link].next;
	return (link);
}

static void
enter_bucket(struct order_keys *t, uint32_t slot)
{
	uint32_t *bucket = bucket_of(t, t->at[slot].hash);

	t->at[slot].next = *bucket;
	*bucket = slot;
}

/* No slot is free. */
static void
grow(struct order_keys *t)
{
	t->room = t->room == 0 ? ROOM_FIRST : t->room * 2;
	t->at = must_have(reallocarray(t->at, t->room, sizeof(*t->at)));
	t->open.at = must_have(reallocarray(t->open.at, t->room, sizeof(*t->open.at)));
	t->ready.at = must_have(reallocarray(t->ready.at, t->room, sizeof(*t->ready.at)));
	free(t->buckets);
	t->buckets = must_alloc(t->room * sizeof(*t->buckets));
	for (uint32_t slot = 1; slot < t->used; slot++)
		enter_bucket(t, slot);
}

struct order_key *
order_keys_find(const struct order_keys *t, uint64_t hash)
{
	uint32_t slot = t == NULL ? 0 : *link_to(t, hash);

	return (slot == 0 ? NULL : &t->at[slot]);
}

uint32_t
order_keys_slot(struct order_keys **table, uint64_t hash)
{
	struct order_keys *t = *table;
	uint32_t slot;

	if (t == NULL) {
		t = *table = must_alloc(sizeof(*t));
		t->used = 1;
		grow(t);
	}
	if ((slot = *link_to(t, hash)) != 0)
		return (slot);
	if (t->free == 0 && t->used == t->room)
		grow(t);
	if ((slot = t->free) != 0)
		t->free = t->at[slot].next;
	else
		slot = t->used++;
	t->at[slot] = (struct order_key){ .hash = hash };
	enter_bucket(t, slot);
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
	*link_to(t, k->hash) = k->next;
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
	free(t->buckets);
	free(t->open.at);
	free(t->ready.at);
	free(t);
}
