/*
 * Computes the disk space that streams really use.  For small messages that is far more than the
 * byte count that nats-server reports for a stream.
 */
#include "config.h"

#include <string.h>
#include <sys/param.h>

#include "common/reserve/reserve.h"
#include "natsd-js/store/block/pin.h"
#include "natsd-js/store/commit/space.h"
#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/subject/stream_sums.h"

static bool
may_be_packed(const struct stream *s)
{
	return (stream_packed(s) || (s->measured && atomic_load(&s->store->shared->coding.packs)));
}

static uint64_t
file_bytes_of(const struct stream *s, uint64_t plain)
{
	return (may_be_packed(s) ? (uint64_t)((double)plain * s->compaction->packed_share) : plain);
}

uint64_t
stream_block_bytes(const struct stream *s)
{
	uint64_t live = 0;

	steps_take(1 + s->blocks->count / 16);
	for (uint32_t i = 0; i < s->blocks->count; i++)
		live += block_compacted_bytes(s->blocks->list[i]);
	return (file_bytes_of(s, live));
}

static uint64_t
index_bytes(const struct stream *s, bool with_copy)
{
	const struct subject_cache *c = s->store->subjects;

	return (c->index == NULL || c->renewing ? 0 : sums_stream_bytes(c->index, s->uid, with_copy));
}

uint64_t
stream_real_bytes(const struct stream *s)
{
	return (stream_block_bytes(s) + stream_ids_file_bytes(s) + index_bytes(s, true));
}

static uint64_t
written_bytes(const struct block *b)
{
	return (b->len - MIN(b->tail.len, b->len));
}

static uint64_t
ghost_bytes(const struct stream *s)
{
	uint64_t bytes = 0;

	for (const struct block *b = s->blocks->ghosts; b != NULL; b = b->next_ghost)
		bytes += written_bytes(b);
	return (bytes);
}

uint64_t
stream_pinned_garbage(const struct stream *s)
{
	uint64_t bytes = 0;

	if (s->blocks->pins == NULL)
		return (0);
	steps_take(1 + s->blocks->count / 16);
	for (uint32_t i = 0; i < s->blocks->count; i++) {
		const struct block *b = s->blocks->list[i];

		bytes += b->pins > 0 ? b->len - block_compacted_bytes(b) : 0;
	}
	return (file_bytes_of(s, bytes + ghost_bytes(s)));
}

void
stream_release_garbage(struct stream *s)
{
	snapshots_end(s, "the disk is full, and the backup held removed messages");
}

static uint64_t
all_block_bytes(const struct stream *s)
{
	uint64_t bytes = ghost_bytes(s);

	steps_take(1 + s->blocks->count / 16);
	for (uint32_t i = 0; i < s->blocks->count; i++)
		bytes += s->blocks->list[i]->len;
	return (bytes);
}

uint64_t
footprint_to_measure(const struct stream *s)
{
	return (store_level(s->store) >= LEVEL_TIGHT && may_be_packed(s) ? all_block_bytes(s) : 0);
}

uint64_t
footprint_cut(struct stream *s)
{
	uint64_t bytes = footprint_to_measure(s);

	if (bytes == 0)
		s->compaction->packed_share = 0;
	return (bytes);
}

static void
add_stream(struct store_usage *u, const struct stream *s)
{
	uint64_t plain = all_block_bytes(s), ids = stream_ids_file_bytes(s), index = index_bytes(s, false);
	uint64_t blocks = s->compaction->packed_share > 0 ? file_bytes_of(s, plain) : plain;

	u->blocks += blocks;
	u->ids += ids;
	u->index += index;
	if (blocks + ids + index > u->largest_bytes && !s->hidden) {
		u->largest_bytes = blocks + ids + index;
		u->largest_account = s->account;
		u->largest_name = s->name;
	}
}

struct store_usage
store_usage(const struct store *any)
{
	struct store_usage u = { .journal = journal_bytes(any->journal), .reserve = reserve_status(any->below).bytes };

	for (unsigned i = 0; i < any->shared->count; i++)
		for (const struct stream *s = any->shared->owners[i]->all; s != NULL; s = s->next_all)
			add_stream(&u, s);
	return (u);
}

struct measuring {
	struct disk *disk;
	int folder;
	uint64_t bytes;
};

static bool
add_block_file(void *arg, const char *name, bool is_dir)
{
	struct measuring *m = arg;
	uint64_t bytes;
	int handle;

	if (is_dir || strlen(name) > DISK_NAME_MAX || !str_ends(str_of(name), STR(".blk")))
		return (true);
	handle = disk_open(m->disk, m->folder, name, DISK_READ);
	if (handle >= 0 && disk_size(m->disk, handle, &bytes) == 0)
		m->bytes += bytes;
	disk_close(m->disk, handle);
	return (true);
}

uint64_t
footprint_measure(struct disk *below, int folder)
{
	struct measuring m = { .disk = below, .folder = folder };

	return (disk_list(below, folder, add_block_file, &m) == 0 ? m.bytes : 0);
}

void
footprint_landed(struct stream *s, uint64_t plain_bytes, uint64_t file_bytes)
{
	s->compaction->packed_share = plain_bytes > 0 ? (double)file_bytes / (double)plain_bytes : 0;
}

/* The sequence before which the block's messages take about `bytes` of disk.  Stops early at a
 * message that cannot be read. */
static uint64_t
end_within(struct block *b, uint64_t bytes)
{
	uint64_t counted = (uint64_t)((double)bytes * (double)b->bytes / (double)block_compacted_bytes(b)), seq = b->first, next;
	struct stream *s = b->stream;
	struct store_message m;

	while (counted > 0 && stream_live_next(s, seq, &next, NULL) == RESULT_OK && next != 0 && next < s->last_seq &&
	    stream_load(s, next, &m, NULL) == RESULT_OK) {
		counted -= MIN(counted, stream_message_size(s, &m));
		seq = next + 1;
	}
	return (seq);
}

uint64_t
stream_seq_after_oldest_bytes(struct stream *s, uint64_t bytes)
{
	uint64_t end;
	uint32_t i = 0;

	if (s->messages == 0)
		return (0);
	if (may_be_packed(s) && s->compaction->packed_share > 0)
		bytes = (uint64_t)((double)bytes / s->compaction->packed_share);
	for (; i + 1 < s->blocks->count && block_compacted_bytes(s->blocks->list[i]) <= bytes; i++)
		bytes -= block_compacted_bytes(s->blocks->list[i]);
	STEPS_UNIT(end = s->blocks->list[i]->live == 0 ? s->blocks->list[i]->first : end_within(s->blocks->list[i], bytes));
	return (MIN(end, s->last_seq));
}
