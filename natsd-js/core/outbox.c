#include "config.h"

#include <assert.h>
#include <stdatomic.h>
#include <unistd.h>

#include "common/ring/shm.h"
#include "natsd-js/core/outbox.h"

#define OUTBOX_STAMP UINT64_C(0x3130786f6274756f) /* "outbox01" */
#define PAGE_MAX ((size_t)64 << 10)
#define SWITCH_BYTES ((size_t)32 << 10) /* a half is used at least this far */
#define KEEP_BYTES ((size_t)256 << 10)

/* Atomic, so that the compiler keeps the order of the stores: any of them may be the last. */
struct outbox_shared {
	_Atomic uint64_t stamp, epoch, released, committed, start[2];
};

struct entry_head { /* the body follows; the next entry starts at a multiple of 8 */
	uint32_t bytes;
	uint16_t type, unused;
};

static size_t
entry_bytes(size_t body)
{
	return (sizeof(struct entry_head) + (body + 7) / 8 * 8);
}

static unsigned
half_of(const struct outbox *o, uint64_t position)
{
	return (position >= o->start[o->current] ? o->current : !o->current);
}

static void
set_start(struct outbox *o, unsigned half, uint64_t position)
{
	o->shared->start[half] = o->start[half] = position;
	o->current = o->start[1] > o->start[0];
}

int
outbox_attach(struct outbox *o, void *memory, size_t bytes, struct err *err)
{
	struct outbox_shared *shared = memory;
	size_t half = (bytes - PAGE_MAX) / 2 / PAGE_MAX * PAGE_MAX;
	uint8_t *first = (uint8_t *)memory + PAGE_MAX;
	uint64_t epoch;

	if (shared->stamp == 0) {
		if (getentropy(&epoch, sizeof(epoch)) != 0)
			return (err_sys(err, "outbox: getentropy"));
		shared->epoch = epoch | 1;
		shared->stamp = OUTBOX_STAMP;
	}
	if (shared->stamp != OUTBOX_STAMP)
		return (err_set(err, "the outbox is of another version: restart the whole server"));
	*o = (struct outbox){ .shared = shared, .halves = { first, first + half },
		.half_bytes = half, .touched = { half, half }, .epoch = shared->epoch,
		.start = { shared->start[0], shared->start[1] }, .released = shared->released,
		.committed = shared->committed };
	o->current = o->start[1] > o->start[0];
	return (0);
}

static bool
is_consistent(const struct outbox *o)
{
	struct outbox_entry entry;
	uint64_t at = o->released;

	while (at < o->end) {
		uint64_t offset = at - o->start[half_of(o, at)];

		if (offset % 8 != 0 || offset >= o->half_bytes)
			return (false);
		at = outbox_read(o, at, &entry);
		if (entry.type == 0 || entry_bytes(entry.body.n) > o->half_bytes - offset)
			return (false);
	}
	return (at == o->end);
}

int
outbox_recover(struct outbox *o, uint64_t recorded, struct err *err)
{
	o->end = recorded > o->committed ? recorded : o->committed;
	if (o->end < o->start[o->current])
		set_start(o, o->current, 0); /* nothing in the newer half was committed */
	if (!is_consistent(o))
		return (err_set(err, "the outbox is damaged: restart the whole server"));
	outbox_commit(o, o->end);
	return (0);
}

size_t
outbox_room(struct outbox *o)
{
	size_t left;

	if (o->end - o->start[o->current] >= SWITCH_BYTES && o->released >= o->start[o->current])
		set_start(o, !o->current, o->end);
	left = o->half_bytes - (size_t)(o->end - o->start[o->current]);
	return (left == 0 ? 0 : left - sizeof(struct entry_head));
}

void *
outbox_append(struct outbox *o, uint16_t type, size_t bytes)
{
	size_t room = outbox_room(o), offset = (size_t)(o->end - o->start[o->current]);
	struct entry_head *head = (void *)(o->halves[o->current] + offset);

	assert(type != 0 && bytes > 0 && bytes <= room);
	*head = (struct entry_head){ .bytes = (uint32_t)bytes, .type = type };
	o->end += entry_bytes(bytes);
	if (offset + entry_bytes(bytes) > o->touched[o->current])
		o->touched[o->current] = offset + entry_bytes(bytes);
	return (head + 1);
}

uint64_t
outbox_read(const struct outbox *o, uint64_t position, struct outbox_entry *entry)
{
	unsigned half = half_of(o, position);
	const struct entry_head *head = (void *)(o->halves[half] + (position - o->start[half]));

	*entry = (struct outbox_entry){ .type = head->type,
		.body = { (const char *)(head + 1), head->bytes } };
	return (position + entry_bytes(head->bytes));
}

void
outbox_commit(struct outbox *o, uint64_t position)
{
	assert(position >= o->committed && position <= o->end);
	o->shared->committed = o->committed = position;
}

void
outbox_release(struct outbox *o, uint64_t position)
{
	assert(position >= o->released && position <= o->committed);
	o->shared->released = o->released = position;
}

void
outbox_trim(struct outbox *o)
{
	for (unsigned i = 0; i < 2 && o->released == o->end; i++)
		if (o->touched[i] > KEEP_BYTES) {
			(void)shm_punch(o->halves[i] + KEEP_BYTES, o->half_bytes - KEEP_BYTES);
			o->touched[i] = 0;
		}
}
