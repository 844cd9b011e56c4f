#include "config.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "common/base/must.h"
#include "common/base/steps.h"
#include "natsd-js/consumer/deliveries.h"
#include "natsd-js/core/timer.h"

#define ROOM_FIRST 16u
#define MOVES_PER_STEP 32u
#define SHIFT_SHORT 256u /* entries; a longer shift may also reach the square root of the list's length */
#define SPREAD_REACH 32768u /* entries on each side */

void
deliveries_free(struct deliveries *d)
{
	free(d->list);
	free(d->again);
	order_keys_free(d->keys);
	*d = (struct deliveries){ .list = NULL };
}

/* ---- the list ---- */

/* Moves the entries of a part, without its gaps, down to `place`.  Returns their number. */
static uint32_t
pack(struct deliveries *d, uint32_t from, uint32_t to, uint32_t place)
{
	uint32_t kept = 0;

	for (uint32_t i = from; i < to; i++)
		if (d->list[i].number != 0)
			d->list[place + kept++] = d->list[i];
	return (kept);
}

static void
close_gaps(struct deliveries *d)
{
	d->end = pack(d, d->first, d->end, 0);
	d->first = 0;
}

static int
make_room(struct deliveries *d)
{
	if (d->end < d->room)
		return (0);
	close_gaps(d);
	if (d->end >= d->room / 2)
		(void)ARRAY_RESERVE(d->list, d->room, d->room == 0 ? ROOM_FIRST : d->room + 1);
	return (d->end < d->room ? 0 : -1);
}

struct delivery *
deliveries_add(struct deliveries *d, uint64_t seq, uint64_t number, int64_t at)
{
	if (make_room(d) != 0)
		return (NULL);
	assert(d->end == d->first || d->list[d->end - 1].seq < seq);
	d->list[d->end] = (struct delivery){ .seq = seq, .number = number, .at = at };
	d->open++;
	return (&d->list[d->end++]);
}

/* Where seq is, or would be. */
static uint32_t
place_of(const struct deliveries *d, uint64_t seq)
{
	uint32_t low = d->first, high = d->end, mid;

	if (low < high && d->list[low].seq >= seq) /* most acknowledgements come in order */
		return (low);
	while (low < high) {
		mid = low + (high - low) / 2;
		if (d->list[mid].seq < seq)
			low = mid + 1;
		else
			high = mid;
	}
	return (low);
}

enum result
deliveries_copy(struct deliveries *to, const struct deliveries *from)
{
	for (uint32_t i = place_of(from, to->end == 0 ? 0 : to->list[to->end - 1].seq + 1); i < from->end; i++) {
		const struct delivery *d = &from->list[i];

		if (d->number == 0)
			continue;
		if (steps_spent())
			return (RESULT_AGAIN);
		if (make_room(to) != 0)
			return (RESULT_ERROR);
		steps_take(1);
		to->list[to->end++] = (struct delivery){ .seq = d->seq, .number = d->number, .at = d->at,
			.again = d->again, .given_up = d->given_up };
		if (d->key != 0)
			(void)deliveries_set_key(to, &to->list[to->end - 1], deliveries_key_of(from, d), d->is_bookmark);
	}
	to->open = from->open;
	to->repeated = from->repeated;
	return (RESULT_OK);
}

struct delivery *
deliveries_within(struct deliveries *d, uint64_t first, uint64_t last)
{
	for (uint32_t i = place_of(d, first); i < d->end && d->list[i].seq <= last; i++)
		if (d->list[i].number != 0)
			return (&d->list[i]);
	return (NULL);
}

struct delivery *
deliveries_from(struct deliveries *d, uint64_t seq)
{
	return (deliveries_within(d, seq, UINT64_MAX));
}

struct delivery *
deliveries_after(struct deliveries *d, struct delivery *e)
{
	for (e++; e < d->list + d->end; e++)
		if (e->number != 0)
			return (e);
	return (NULL);
}

struct delivery *
deliveries_find(struct deliveries *d, uint64_t seq)
{
	uint32_t i = place_of(d, seq);

	return (i < d->end && d->list[i].seq == seq && d->list[i].number != 0 ? &d->list[i] : NULL);
}

static void
release_key(struct deliveries *d, struct delivery *e)
{
	const struct order_key *k = &d->keys->at[e->key];

	order_keys_set(d->keys, e->key, e->is_bookmark ? k->number : 0, e->is_bookmark && k->held == e->seq ? 0 : k->held);
	d->bookmarks -= e->is_bookmark;
	e->is_bookmark = false;
	e->key = 0;
}

void
deliveries_drop(struct deliveries *d, struct delivery *e)
{
	if (e->key != 0)
		release_key(d, e);
	deliveries_unqueue(d, e);
	deliveries_count(d, e, 0);
	if (e->letter != LETTER_NONE)
		deliveries_set_letter(d, e, LETTER_NONE);
	d->open -= !e->given_up;
	e->number = 0;
	while (d->first < d->end && d->list[d->first].number == 0)
		d->first++;
	if (d->first == d->end)
		d->first = d->end = 0;
}

void
deliveries_give_up(struct deliveries *d, struct delivery *e)
{
	if (e->key != 0 && !e->is_bookmark)
		release_key(d, e);
	deliveries_unqueue(d, e);
	if (e->letter != LETTER_NONE)
		deliveries_set_letter(d, e, LETTER_NONE);
	d->open -= !e->given_up;
	e->given_up = true;
}

void
deliveries_set_letter(struct deliveries *d, struct delivery *e, enum letter_state state)
{
	d->letters += (uint32_t)(state != LETTER_NONE) - (e->letter != LETTER_NONE);
	d->sending += (uint32_t)(state == LETTER_SENDING) - (e->letter == LETTER_SENDING);
	e->letter = (uint8_t)state;
}

void
deliveries_count(struct deliveries *d, struct delivery *e, uint32_t n)
{
	d->repeated += n > 0;
	d->repeated -= e->again > 0;
	e->again = n;
}

/* ---- keys and bookmarks ---- */

/* Moves the entries from `at` on by n places. */
static void
move_tail(struct deliveries *d, uint32_t at, uint32_t n)
{
	must(ARRAY_RESERVE(d->list, d->room, d->end + n + 1));
	memmove(&d->list[at + n], &d->list[at], (d->end - at) * sizeof(*d->list));
	steps_take((d->end - at) / MOVES_PER_STEP);
	d->end += n;
}

/* Puts a gap behind every second entry near `at`.  A gap repeats the sequence before it, so a search finds the entry
 * first. */
static void
spread(struct deliveries *d, uint32_t at)
{
	uint32_t from = at - MIN(at - d->first, SPREAD_REACH), to = at + MIN(d->end - at, SPREAD_REACH);
	uint32_t count = pack(d, from, to, from), length = MAX(to - from, count + count / 2);
	struct delivery *part;

	if (from + length > to)
		move_tail(d, to, from + length - to);
	part = &d->list[from];
	for (uint32_t i = count; i-- > 0; length = i + i / 2) {
		while (--length > i + i / 2)
			part[length] = (struct delivery){ .seq = part[i].seq };
		part[length] = part[i];
	}
	steps_take(count / MOVES_PER_STEP);
}

/* Shifts the list up to the nearest gap.  Returns the free place, which is where seq belongs; NULL: no gap is near. */
static struct delivery *
open_place(struct deliveries *d, uint64_t seq)
{
	uint32_t at = place_of(d, seq), n;

	for (n = 0; at + n < d->end && d->list[at + n].number != 0; n++) {
		if (n > SHIFT_SHORT && (uint64_t)n * n > d->end - d->first)
			return (NULL);
		if (n >= at || (at - n > d->first && d->list[at - n - 1].number != 0))
			continue;
		d->first -= at - n == d->first;
		memmove(&d->list[at - n - 1], &d->list[at - n], n * sizeof(*d->list));
		steps_take(n / MOVES_PER_STEP);
		return (&d->list[at - 1]);
	}
	d->end += at + n == d->end;
	memmove(&d->list[at + 1], &d->list[at], n * sizeof(*d->list));
	steps_take(n / MOVES_PER_STEP);
	return (&d->list[at]);
}

static void
add_bookmark(struct deliveries *d, uint32_t slot, uint64_t seq)
{
	struct delivery *e;

	must(make_room(d));
	while ((e = open_place(d, seq)) == NULL)
		spread(d, place_of(d, seq));
	*e = (struct delivery){ .seq = seq, .number = 1, .given_up = true, .is_bookmark = true, .key = slot };
	d->bookmarks++;
}

bool
deliveries_set_key(struct deliveries *d, struct delivery *e, uint64_t key, bool is_bookmark)
{
	const struct order_key *k;
	uint32_t slot;

	if (key == 0 || (e->given_up && !is_bookmark))
		return (true);
	slot = order_keys_slot(&d->keys, key);
	k = &d->keys->at[slot];
	if (is_bookmark && k->held != 0) {
		deliveries_drop(d, e);
		return (false);
	}
	if (is_bookmark)
		deliveries_give_up(d, e);
	else if (k->number != 0)
		return (true);
	order_keys_set(d->keys, slot, is_bookmark ? k->number : e->number, is_bookmark ? e->seq : k->held);
	e->key = slot;
	e->is_bookmark = is_bookmark;
	d->bookmarks += is_bookmark;
	return (true);
}

void
deliveries_bookmark(struct deliveries *d, uint64_t key, uint64_t seq)
{
	const struct order_key *k = order_keys_find(d->keys, key);
	uint64_t old = k != NULL ? k->held : 0;
	uint32_t slot;

	if (seq != 0) {
		slot = order_keys_slot(&d->keys, key);
		order_keys_set(d->keys, slot, d->keys->at[slot].number, seq);
		add_bookmark(d, slot, seq);
	}
	if (old != 0)
		deliveries_drop(d, deliveries_find(d, old));
}

struct delivery *
deliveries_drop_bookmark(struct deliveries *d, struct delivery *e, uint64_t number, uint64_t successor)
{
	uint64_t seq = e->seq, other = d->keys->at[e->key].number;
	uint32_t slot = e->key;

	deliveries_count(d, e, 0);
	*e = (struct delivery){ .seq = seq, .number = number, .key = other == 0 ? slot : 0 };
	d->open++;
	d->bookmarks--;
	order_keys_set(d->keys, slot, other == 0 ? number : other, successor);
	if (successor == 0)
		return (e);
	add_bookmark(d, slot, successor);
	return (deliveries_find(d, seq));
}

bool
deliveries_hold(const struct deliveries *d, uint64_t key, uint64_t seq)
{
	const struct order_key *k = order_keys_find(d->keys, key);

	return (k != NULL && k->held != 0 && k->held <= seq);
}

struct delivery *
deliveries_sent_from(struct deliveries *d, uint64_t seq)
{
	struct delivery *e = deliveries_from(d, seq);

	while (e != NULL && e->is_bookmark)
		e = deliveries_after(d, e);
	return (e);
}

/* ---- what is delivered again ---- */

static int
again_room(struct deliveries *d)
{
	uint32_t old_room = d->again_room;

	if (ARRAY_RESERVE(d->again, d->again_room, d->again_count + 1) != 0)
		return (-1);
	if (d->again_room > old_room) /* move the part that had wrapped around */
		memcpy(d->again + old_room, d->again, d->again_first * sizeof(*d->again));
	return (0);
}

static uint32_t
next_ticket(struct deliveries *d)
{
	if (++d->last_ticket == 0)
		d->last_ticket = 1;
	return (d->last_ticket);
}

int
deliveries_queue(struct deliveries *d, struct delivery *e)
{
	if (e->queued != 0)
		return (0);
	if (again_room(d) != 0)
		return (-1);
	e->queued = next_ticket(d);
	d->again[(d->again_first + d->again_count++) % d->again_room] =
	    (struct delivery_again){ .seq = e->seq, .ticket = e->queued };
	d->queued++;
	return (0);
}

void
deliveries_unqueue(struct deliveries *d, struct delivery *e)
{
	d->queued -= e->queued != 0;
	e->queued = 0;
}

void
deliveries_sort_queue(struct deliveries *d)
{
	d->again_first = d->again_count = 0;
	d->sorted_ticket = d->last_ticket;
	d->sorted_from = 1;
}

static struct delivery *
peek_sorted(struct deliveries *d)
{
	for (struct delivery *e = deliveries_from(d, d->sorted_from); e != NULL; e = deliveries_after(d, e)) {
		d->sorted_from = e->seq;
		if (e->queued != 0 && (int32_t)(e->queued - d->sorted_ticket) <= 0)
			return (e);
		d->sorted_from++;
		steps_take(1);
		if (steps_spent())
			return (NULL);
	}
	d->sorted_from = 0;
	return (NULL);
}

static struct delivery *
peek_ring(struct deliveries *d)
{
	while (d->again_count > 0) {
		const struct delivery_again *first = &d->again[d->again_first];
		struct delivery *e = deliveries_find(d, first->seq);

		if (e != NULL && e->queued == first->ticket)
			return (e);
		d->again_first = (d->again_first + 1) % d->again_room;
		d->again_count--;
		steps_take(1);
		if (steps_spent())
			break;
	}
	return (NULL);
}

struct delivery *
deliveries_peek(struct deliveries *d)
{
	struct delivery *e;

	if (d->queued == 0) {
		d->sorted_from = d->again_count = 0;
		return (NULL);
	}
	e = d->sorted_from != 0 ? peek_sorted(d) : NULL;
	return (d->sorted_from != 0 ? e : peek_ring(d));
}

int
deliveries_restore(struct deliveries *d, struct delivery *e, uint32_t ticket)
{
	d->last_ticket = ticket - 1;
	return (deliveries_queue(d, e));
}

static int
by_ticket(const void *a, const void *b)
{
	const struct delivery_again *x = a, *y = b;

	return ((x->ticket > y->ticket) - (x->ticket < y->ticket));
}

enum result
deliveries_restored(struct deliveries *d, struct sorting *sorting)
{
	if (d->again_count == 0)
		return (RESULT_OK);
	if (sort_slice(sorting, d->again, d->again_count, sizeof(*d->again), by_ticket) != RESULT_OK)
		return (RESULT_AGAIN);
	d->last_ticket = d->again[d->again_count - 1].ticket;
	return (RESULT_OK);
}
