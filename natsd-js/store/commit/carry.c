#include "config.h"

#include "natsd-js/store/commit/carry.h"
#include "natsd-js/store/commit/commit.h"

#define ENTRY_HEAD 14u /* owner u64, type u16, payload str32 */

/* A copy of the open commit in shared memory, where it survives a crash of natsd-js.  The crash may
 * come in the middle of an update, so an update fills the unused element of `ends` first, and
 * switches `current` to it last. */
struct carry {
	struct store_mark base;
	struct carry_end {
		uint64_t bytes; /* used length of `entries` */
		struct store_mark mark;
	} ends[2];
	/* ends[current - 1] gives the valid length of `entries`, the copied journal records; 0:
	 * there are none */
	_Atomic uint32_t current;
	uint8_t entries[];
};

static bool
same_mark(struct store_mark a, struct store_mark b)
{
	return (a.life == b.life && a.position == b.position);
}

/*
 * The records of the unsubmitted commit are copied to shared memory, to survive a crash of
 * natsd-js.  Returns the length of that copy and the outbox position saved with it.  NULL: there is
 * no copy, or its records have since been submitted to the journal.
 */
static const struct carry_end *
needed_end(const struct store *first)
{
	const struct carry *c = first->options.carry;

	if (c == NULL || c->current == 0 || !same_mark(c->base, first->commit->mark))
		return (NULL);
	return (&c->ends[c->current - 1]);
}

/* ---- copying ---- */

static bool
is_in_flight(const struct store_shared *shared)
{
	for (unsigned i = 0; i < shared->count; i++)
		if (journal_done(shared->owners[i]->writer) + 1 < journal_ticket(shared->owners[i]->writer))
			return (true);
	return (false);
}

/*
 * Copies to `out`, in shared memory, the records of the unsubmitted commit that are not there yet.
 * false: a record does not fit, or is neither a removal nor a key-value change, and so has to go to
 * disk.
 */
static bool
copy_staged(struct store *owner, struct wr *out)
{
	struct journal_entry e;

	for (size_t at = owner->commit->carried_bytes; journal_staged_next(owner->writer, &at, &e);) {
		if ((e.type != STORE_J_SMALL && e.type != STORE_J_REMOVE) ||
		    ENTRY_HEAD + e.payload.n > (size_t)(out->end - out->at))
			return (false);
		wr_u64(out, e.owner);
		wr_u16(out, e.type);
		wr_str32(out, e.payload);
	}
	return (true);
}

bool
store_carry(struct store *first, uint64_t life, uint64_t position)
{
	struct store_mark mark = { .life = life, .position = position };
	const struct carry_end *end = needed_end(first);
	size_t used = end == NULL ? 0 : (size_t)end->bytes;
	struct carry *c = first->options.carry;
	uint32_t next;
	struct wr out;

	if (c == NULL || same_mark(mark, first->commit->mark) || is_in_flight(first->shared) || store_is_full(first))
		return (false);
	if (end == NULL) {
		c->current = 0;
		atomic_signal_fence(memory_order_seq_cst);
		c->base = first->commit->mark;
	}
	out = wr_of(c->entries + used, first->options.carry_bytes - sizeof(*c) - used);
	for (unsigned i = 0; i < first->shared->count; i++)
		if (!copy_staged(first->shared->owners[i], &out))
			return (false);
	next = c->current == 1 ? 2 : 1;
	c->ends[next - 1] = (struct carry_end){ .bytes = used + wr_len(&out), .mark = mark };
	c->current = next;
	for (unsigned i = 0; i < first->shared->count; i++) {
		struct store *owner = first->shared->owners[i];

		owner->commit->carried_bytes = journal_staged(owner->writer);
	}
	first->commit->mark_next = first->commit->mark_carried = mark;
	return (true);
}

size_t
store_staged(const struct store *store)
{
	return (journal_staged(store->writer));
}

bool
stream_copy_keys(struct stream *s, size_t from, struct buf *to)
{
	struct journal_entry e;

	while (journal_staged_next(s->store->writer, &from, &e)) {
		struct rd in = rd_of(e.payload.p, e.payload.n);
		size_t bytes = e.payload.n + sizeof(uint32_t);
		struct wr out;
		void *room;

		if (e.type != STORE_J_SMALL || e.owner != s->uid || (room = buf_room(to, bytes)) == NULL)
			return (false);
		out = wr_of(room, bytes);
		wr_str16(&out, rd_str16(&in));
		wr_str32(&out, rd_bytes(&in, rd_left(&in)));
		to->len += bytes;
	}
	return (true);
}

/* ---- recovery after a restart ---- */

bool
carry_next(const struct store *first, size_t *at, struct journal_entry *e)
{
	const struct carry_end *end = needed_end(first);
	const struct carry *c = first->options.carry;
	struct rd in;

	if (end == NULL || *at >= end->bytes || end->bytes > first->options.carry_bytes - sizeof(*c))
		return (false);
	in = rd_of(c->entries + *at, (size_t)end->bytes - *at);
	e->commit = UINT64_MAX; /* newer than any checkpoint, so it is always replayed */
	e->owner = rd_u64(&in);
	e->type = rd_u16(&in);
	e->payload = rd_str32(&in);
	*at = (size_t)end->bytes - rd_left(&in);
	return (!in.short_);
}

int
carry_stage(struct store *owner, const struct journal_entry *e)
{
	uint8_t *p = journal_begin(owner->writer, e->payload.n + MARK_ROOM);

	if (p == NULL)
		return (-1);
	memcpy(p, e->payload.p, e->payload.n);
	journal_end(owner->writer, e->type, e->owner, e->payload.n);
	owner->commit->carried_bytes = journal_staged(owner->writer);
	return (0);
}

void
carry_restore_mark(struct store *first)
{
	const struct carry_end *end = needed_end(first);

	if (end != NULL)
		first->commit->mark_next = first->commit->mark_carried = end->mark;
}
