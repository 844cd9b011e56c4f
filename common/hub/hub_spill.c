/*
 * Keeps the front's rings moving while requests wait.
 *
 * A ring that fills up slows its publishers down, which is right while the requests in it are being
 * finished quickly.  Otherwise its oldest requests move to the spill: a little each tick, and all of them
 * once nothing has finished for STALLED_NS.  The oldest of all rings goes first, so that the next process
 * keeps the order by taking the spill before the rings.
 */
#include "config.h"

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/base/steps.h"
#include "common/hub/hub_priv.h"

#define TICK_NS (10 * NS_PER_MS)
#define TICK_SHARE 1024u /* of a full ring, this part is released in each tick at least */
#define STALLED_NS (500 * NS_PER_MS)

/* NOLINTBEGIN(performance-no-int-to-ptr) */
static void
index_request(struct hub_link *l, uint64_t at, uint32_t handle)
{
	if (id_table_put(&l->spilled, at, (void *)(uintptr_t)handle) != 0)
		fatal("waiting requests: no memory");
}
/* NOLINTEND(performance-no-int-to-ptr) */

static uint32_t
handle_of(const struct hub_link *l, uint64_t at)
{
	return ((uint32_t)(uintptr_t)id_table_get(&l->spilled, at));
}

/* ---- what an earlier process left ---- */

void
hub_use_spill(struct hub *h, void *memory, size_t bytes)
{
	uint32_t *handles;

	h->replay = BUF_INIT(SIZE_MAX / 2);
	if (spill_attach(&h->spill, memory, bytes, &h->replay) != 0)
		fatal("waiting requests: no memory");
	handles = (void *)h->replay.data;
	for (size_t i = 0; i < h->replay.len / sizeof(*handles); i++) {
		const struct spill_head *head = spill_head(&h->spill, handles[i]);
		struct hub_link *l = hub_link_of(h, head->ring);

		if (l != NULL && head->at < inbox_released(l->in)) {
			index_request(l, head->at, handles[i]);
			continue;
		}
		spill_remove(&h->spill, handles[i]); /* its ring still has it, or was given up */
		handles[i] = 0;
	}
}

/* Nothing is added to the spill meanwhile, so a handle that is still indexed is the same request. */
bool
hub_spill_replay(struct hub *h)
{
	while (h->replayed < h->replay.len && !steps_spent()) {
		const struct spill_head *head;
		struct hub_link *l;
		uint32_t handle;

		steps_take(1);
		memcpy(&handle, h->replay.data + h->replayed, sizeof(handle));
		h->replayed += sizeof(handle);
		if (handle == 0 || (l = hub_link_of(h, (head = spill_head(&h->spill, handle))->ring)) == NULL ||
		    handle_of(l, head->at) != handle)
			continue;
		h->frame.len = 0;
		if (spill_read(&h->spill, handle, &h->frame) != 0)
			fatal("waiting requests: no memory");
		hub_link_message(h, l, &(struct ring_rec){ .data = h->frame.data, .len = (uint32_t)h->frame.len,
		    .verdict = head->verdict, .at = head->at, .end = head->end });
	}
	if (h->replayed < h->replay.len)
		return (true);
	buf_free(&h->replay);
	h->replayed = 0;
	return (false);
}

/* ---- finishing ---- */

void
hub_spill_verdict(struct hub_link *l, uint64_t at, uint64_t verdict)
{
	uint32_t handle = handle_of(l, at);

	if (handle != 0)
		spill_head(&l->hub->spill, handle)->verdict = verdict;
}

void
hub_spill_done(struct hub_link *l, uint64_t at)
{
	uint32_t handle = handle_of(l, at);

	if (handle == 0)
		return;
	spill_remove(&l->hub->spill, handle);
	id_table_remove(&l->spilled, at);
	if (l->spilled.count == 0)
		id_table_free(&l->spilled);
	l->spill_finished = true;
}

size_t
hub_spilled_bytes(const struct hub *h)
{
	return (spill_used_bytes(&h->spill));
}

/* ---- spilling ---- */

static struct hub_link *
link_with_oldest(struct hub *h, struct ring_rec *oldest)
{
	struct hub_link *l, *best = NULL;
	struct ring_rec rec;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->peer == ROLE_FRONT && l->in != NULL && inbox_open(l->in) > 0 &&
		    ring_reread(inbox_ring(l->in), inbox_released(l->in), &rec) &&
		    (best == NULL || rec.stamp < oldest->stamp)) {
			best = l;
			*oldest = rec;
		}
	return (best);
}

/* false: its last part has not been read yet. */
static bool
join_parts(struct hub_link *l, struct ring_rec rec, struct buf *frame, uint64_t *end)
{
	for (frame->len = 0; buf_add(frame, rec.data, rec.len) == 0;) {
		*end = rec.end;
		if ((rec.flags & RING_FLAG_FRAGMENT) == 0)
			return (true);
		if (!ring_reread(inbox_ring(l->in), rec.end, &rec))
			break;
	}
	return (false);
}

/* Returns its bytes; 0: none can move. */
static size_t
spill_oldest(struct hub *h)
{
	struct ring_rec rec = { .at = 0 };
	struct hub_link *l = link_with_oldest(h, &rec);
	struct spill_head head = { .at = rec.at, .verdict = rec.verdict };
	uint64_t before;
	uint32_t handle;

	if (l == NULL || !join_parts(l, rec, &h->frame, &head.end))
		return (0);
	head.ring = ring_serial(inbox_ring(l->in));
	if ((handle = spill_add(&h->spill, &head, buf_str(&h->frame))) == 0)
		return (0);
	steps_take_bytes(4 * (h->frame.len + SPILL_CHUNK_BYTES));
	index_request(l, head.at, handle);
	KILL_POINT("js: spilled");
	before = inbox_released(l->in);
	inbox_done(l->in, head.at, head.end);
	l->released += inbox_released(l->in) - before; /* this is no progress of the requests */
	return ((size_t)(head.end - head.at));
}

static bool
is_half_full(struct hub_link *l)
{
	struct ring *ring = inbox_ring(l->in);

	return (ring_read_at(ring) - inbox_released(l->in) >= ring_size(ring) / 2);
}

/* How many bytes should leave because of this link. */
static size_t
quota_of(struct hub_link *l, int64_t now)
{
	struct ring *ring = inbox_ring(l->in);
	uint64_t released = inbox_released(l->in), moved = released - l->released;
	size_t least = ring_size(ring) / TICK_SHARE;

	if (moved > 0 || l->spill_finished || (inbox_open(l->in) == 0 && l->spilled.count == 0))
		l->progress_at = now;
	l->released = released;
	l->spill_finished = false;
	if (!is_half_full(l))
		return (0);
	if (now - l->progress_at >= STALLED_NS)
		return (ring_size(ring) / 4);
	return (moved >= least ? 0 : least - (size_t)moved);
}

int
hub_spill_turn(struct hub *h)
{
	bool tick, pressed = false;
	struct hub_link *l;
	struct mono now;
	size_t n;

	if (h->spill.count == 0 || h->replay.len > 0)
		return (-1);
	now = mono_now();
	if ((tick = now.ns >= h->spill_tick_at)) {
		h->spill_tick_at = now.ns + TICK_NS;
		h->spill_quota = 0;
	}
	TAILQ_FOREACH(l, &h->links, entry)
		if (l->peer == ROLE_FRONT && l->in != NULL) {
			h->spill_quota += tick ? quota_of(l, now.ns) : 0;
			pressed |= is_half_full(l);
		}
	for (; h->spill_quota > 0 && !steps_spent(); h->spill_quota -= n < h->spill_quota ? n : h->spill_quota)
		if ((n = spill_oldest(h)) == 0)
			n = h->spill_quota;
	return (h->spill_quota > 0 ? 0 : pressed ? (int)(TICK_NS / NS_PER_MS) : -1);
}
