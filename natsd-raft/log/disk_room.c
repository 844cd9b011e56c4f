/* Measures the disk for the Raft log, and decides whether there is room to rewrite its groups. */
#include "config.h"

#include <sys/param.h>

#include "natsd-raft/log/store_priv.h"

uint64_t
room_held_bytes(const struct raft_store *s)
{
	return (s->host->file_bytes + s->by_key.count * IMAGE_FRAME);
}

bool
room_is_crowded(const struct raft_store *s)
{
	return (journal_bytes(s->spool.journal) > s->host->free_bytes / 2);
}

static uint64_t
small_segment(const struct raft_store *s)
{
	return (MIN(FIRST_SEGMENT_BYTES, s->options.segment_bytes));
}

static uint64_t
owned_room(const struct raft_store *s)
{
	return (log_reserve_status(&s->reserve).free + journal_spare_bytes(s->spool.journal));
}

/* Whether free space, the reserve and free segments can together take so many bytes.  The journal keeps one segment spare. */
static bool
has_room(const struct raft_store *s, uint64_t bytes)
{
	uint64_t needed = bytes + small_segment(s), owned = owned_room(s);

	return (needed <= owned || needed - owned <= s->host->free_bytes);
}

/*
 * Whether the disk has room to write a full copy of all groups to the journal, plus `more` bytes.
 * A quarter is added for the unused ends of journal segments, and one segment in case natsd-raft
 * restarts during the copy.
 */
static bool
has_room_for_images(const struct raft_store *s, uint64_t more)
{
	uint64_t bytes = room_held_bytes(s) + s->spool.written - s->host->synced;

	return (has_room(s, bytes + bytes / 4 + small_segment(s) + more));
}

/* Whether there is space to compact the journal by rewriting all groups.  A rewrite that ran out of
 * space would block every later record.  A very small one is always allowed, since it needs no more
 * space than ordinary writes. */
bool
room_to_rewrite(const struct raft_store *s)
{
	return (room_held_bytes(s) < small_segment(s) / 2 || has_room_for_images(s, 0));
}

bool
room_to_finish(const struct raft_store *s, uint64_t missing_bytes)
{
	return (has_room(s, missing_bytes + missing_bytes / 8));
}

/* Whether the logs of memory streams fit on the disk.  If not, the next run fetches them from other servers, as after a crash. */
bool
room_to_suspend(struct raft_store *s)
{
	uint64_t bytes = s->host->log_bytes + s->host->snapshot_bytes - s->host->file_bytes;

	raft_store_measure(s);
	return (bytes < small_segment(s) / 2 || has_room_for_images(s, bytes + bytes / 4 + 2 * small_segment(s)));
}

bool
room_runs_out(const struct raft_store *s, uint64_t generation_bytes)
{
	uint64_t held = room_held_bytes(s);

	return (generation_bytes >= held + held / 8 + small_segment(s) / 2 && !has_room_for_images(s, 2 * small_segment(s)));
}

/* The bytes of the reserve that are available for new entries.  The present size of the Raft logs
 * is deducted, since on a full disk the journal's next compaction copies them into the reserve. */
uint64_t
room_in_reserve(const struct raft_store *s)
{
	struct reserve_status status = log_reserve_status(&s->reserve);

	return (MIN(status.free, status.bytes - MIN(room_held_bytes(s) + small_segment(s), status.bytes)));
}

void
raft_store_measure(struct raft_store *s)
{
	if (disk_space(s->reserve.disk, DISK_ROOT, &s->host->free_bytes) != 0)
		s->host->free_bytes = UINT64_MAX;
	s->host->reserve_grows = log_reserve_will_grow(&s->reserve, room_held_bytes(s) + s->host->backlog_bytes, s->host->free_bytes);
	s->host->reserve_bytes = room_in_reserve(s);
	s->spool.is_cramped = s->host->free_bytes < room_held_bytes(s) + s->options.segment_bytes;
}

bool
raft_store_uses_reserve(struct raft_store *s)
{
	return (log_reserve_status(&s->reserve).used > 0);
}
