/*
 * Frees space on a full disk by dropping ("shedding") the ids of removed messages, before any
 * message is evicted.  The id of a stored message stays for its whole duplicate window.
 *
 * The oldest files of an id log are dropped if the stream's first message is newer than all their
 * ids.  Where an old message stays, as in a key-value bucket, the log is instead copied without the
 * ids of removed messages (ids_copy.c).
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/ids/stream_ids.h"

#define LONE_ID_BYTES (RECORD_HEAD + IDS_ENTRY_BYTES) /* size of a record with a single id */

struct shedding {
	struct stream *stream;
	uint32_t files; /* number of oldest files to drop; 0: the log is copied instead */
	uint64_t bytes;
};

/* The least gain in disk space that justifies shortening a duplicate window. */
static uint64_t
least_bytes(const struct store *store)
{
	return (store->options.block_bytes / 8);
}

uint64_t
stream_ids_file_bytes(const struct stream *s)
{
	const struct ids *ids = s->ids;
	uint64_t bytes;

	if (ids == NULL)
		return (0);
	bytes = ids_log_bytes(ids, 0) + ((uint64_t)ids->fresh.count + ids->flight.count) * IDS_ENTRY_BYTES;
	for (uint32_t i = 0; i < ids->part_count; i++)
		bytes += ids->parts[i].file != 0 ? (uint64_t)ids->parts[i].size * IDS_ENTRY_BYTES : 0;
	return (bytes);
}

/* The time of the stream's first message; older ids belong to removed messages.  INT64_MIN:
 * unknown, as after the clock was set back. */
static int64_t
oldest_message_time(struct stream *s)
{
	struct store_message m;
	enum result result;

	if (s->messages == 0)
		return (INT64_MAX);
	if (s->timeline.count > 0)
		return (INT64_MIN);
	bounded_reads_begin();
	result = stream_load(s, stream_first_live(s), &m, NULL);
	return (bounded_reads_end() || result != RESULT_OK ? INT64_MIN : m.time);
}

/* Chooses the oldest id files to drop.  The last file is spared while a checkpoint may append to
 * it. */
static struct shedding
plan_drop(struct stream *s, uint64_t wanted)
{
	const struct ids *ids = s->ids;
	uint32_t most = ids->file_count - (checkpoint_runs(s->store) ? 1 : 0);
	int64_t oldest = oldest_message_time(s);
	struct shedding plan = { .stream = s };

	while (plan.files < most && plan.bytes < wanted && ids->files[plan.files].last_time < oldest)
		plan.bytes += ids->files[plan.files++].bytes;
	return (plan);
}

static struct shedding
plan_copy(struct stream *s)
{
	uint64_t stays = s->messages * LONE_ID_BYTES + least_bytes(s->store), bytes = ids_log_bytes(s->ids, 0);

	if (s->ids->renew || bytes <= stays || !space_allows(s->store, s->messages * IDS_ENTRY_BYTES + least_bytes(s->store), true))
		return ((struct shedding){ .stream = s });
	return ((struct shedding){ .stream = s, .bytes = bytes - stays });
}

static struct shedding
plan_for(struct stream *s, uint64_t wanted)
{
	struct shedding plan = { .stream = s };

	steps_take(1);
	if (s->ids == NULL || s->hidden || stream_is_offline(s) || ids_log_bytes(s->ids, 0) <= least_bytes(s->store))
		return (plan);
	plan = plan_drop(s, MAX(wanted, least_bytes(s->store)));
	if (plan.bytes < least_bytes(s->store))
		plan = plan_copy(s);
	return (plan.bytes >= least_bytes(s->store) ? plan : (struct shedding){ .stream = s });
}

static void
drop_files(struct stream *s, uint32_t files)
{
	struct ids *ids = s->ids;
	int64_t newest = ids->files[files - 1].last_time;
	uint32_t parts = 0;

	ids_copy_forget(ids);
	ids_drop_files(ids, files);
	while (parts < ids->part_count && ids->parts[parts].last_time <= newest)
		parts++;
	stream_ids_drop(s, parts);
}

static void
shed(const struct shedding *plan)
{
	struct stream *s = plan->stream;

	stream_before_change(s);
	if (plan->files > 0)
		drop_files(s, plan->files);
	else
		s->ids->renew = s->ids->sheds = true;
	stream_touch(s);
	(void)store_cut_soon(s->store);
}

/* Finds the stream that can free the most bytes of ids.  Returns the total for all streams. */
static uint64_t
find_most(struct store_shared *shared, struct shedding *most)
{
	uint64_t total = 0;

	for (unsigned i = 0; i < shared->count; i++)
		for (struct stream *s = shared->owners[i]->all; s != NULL; s = s->next_all) {
			struct shedding plan = plan_for(s, UINT64_MAX);

			total += plan.bytes;
			if (plan.bytes > most->bytes)
				*most = plan;
		}
	return (total);
}

/*
 * Frees disk space by dropping duplicate-detection ids of removed messages.  Returns the stream
 * that lost some, or NULL.  Set `spares_messages` if the alternative is to evict messages.  Without
 * it, ids are dropped only while they occupy at least twice the space that the disk lacks, so that
 * not all are lost when another program keeps filling the disk.
 */
struct stream *
store_shed_ids(struct store *any, bool spares_messages)
{
	struct mono *shed_at = &any->shared->owners[0]->ids->shed_at[store_shortfall_is_provisional(any)];
	uint64_t shortfall = store_shortfall(any), total;
	struct shedding most = { .stream = NULL };
	struct mono now = mono_now();

	if (!spares_messages && mono_before(now, *shed_at))
		return (NULL);
	total = find_most(any->shared, &most);
	if (most.stream != NULL && (spares_messages || total >= 2 * shortfall))
		most = plan_for(most.stream, MIN(shortfall + store_breathing_room(any), MAX(shortfall, total / 2)));
	else
		most.bytes = 0;
	if (most.bytes == 0) {
		*shed_at = mono_add_ms(now, SPACE_MS);
		return (NULL);
	}
	shed(&most);
	return (most.stream);
}

/* ---- filtering a log while it is copied ---- */

/* Whether to keep an id: yes, unless its message is known to be removed. */
static bool
stays(struct stream *s, const struct id_entry *e)
{
	uint64_t next;

	if (ids_is_free(e))
		return (true);
	if (s->messages == 0 || e->seq < stream_first_seq(s))
		return (false);
	return (stream_live_next(s, e->seq, &next, NULL) != RESULT_OK || next == e->seq);
}

uint32_t
stream_ids_sift(struct stream *s, uint8_t *entries, uint32_t count, uint64_t newer_bytes)
{
	uint32_t kept = 0;

	if (!s->ids->sheds || newer_bytes + (uint64_t)count * IDS_ENTRY_BYTES < least_bytes(s->store))
		return (count);
	for (uint32_t i = 0; i < count; i++) {
		struct rd in = rd_of(entries + (size_t)i * IDS_ENTRY_BYTES, IDS_ENTRY_BYTES);
		struct id_entry e = ids_entry_get(&in);

		if (stays(s, &e))
			memmove(entries + (size_t)kept++ * IDS_ENTRY_BYTES, entries + (size_t)i * IDS_ENTRY_BYTES, IDS_ENTRY_BYTES);
	}
	steps_take(count);
	return (kept);
}
