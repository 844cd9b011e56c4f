/*
 * Finds out when a stream that is offline after a failed read could be opened again.
 *
 * To bring the stream back, the whole store must be reopened, since only that replays the stream's
 * journal records.  Reopening interrupts all streams for a moment, so the checkpoint thread first
 * tests that the stream's files can be read, one at a time.  A file that fails is tried again each
 * second.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/recovery/recovery.h"

#define RETRY_MS 1000
#define PIECE_BYTES (64u << 10)
#define STREAMS_A_STEP 32u

struct trial {
	struct errand errand;
	struct disk *disk;
	int streams_dir;
	uint64_t uid;
	char after[DISK_NAME_MAX + 1]; /* the files up to this name have been read */
	/* The next file of the stream to read; empty: none is left. */
	char name[DISK_NAME_MAX + 1];
	bool passed;
	uint8_t piece[PIECE_BYTES];
};

/* ---- on the thread of the jobs ---- */

static bool
consider_file(void *trial, const char *name, bool is_dir)
{
	struct trial *t = trial;

	if (!is_dir && strcmp(name, t->after) > 0 && (t->name[0] == '\0' || strcmp(name, t->name) < 0))
		(void)snprintf(t->name, sizeof(t->name), "%s", name);
	return (true);
}

static bool
can_read_file(struct trial *t, int folder)
{
	int handle = disk_open(t->disk, folder, t->name, DISK_READ);
	ssize_t n = handle < 0 ? -1 : 1;

	for (uint64_t at = 0; n > 0; at += PIECE_BYTES)
		n = disk_read(t->disk, handle, t->piece, PIECE_BYTES, at);
	disk_close(t->disk, handle);
	return (n == 0);
}

static enum result
run_trial(struct errand *errand)
{
	struct trial *t = (struct trial *)errand;
	char name[20];
	int folder;

	(void)snprintf(name, sizeof(name), "%016" PRIx64, t->uid);
	folder = disk_open(t->disk, t->streams_dir, name, DISK_DIR);
	if (folder < 0)
		/* A missing folder is no fault: until its first checkpoint, a stream exists only in
		 * the journal. */
		t->passed = errno == ENOENT;
	else if (disk_list(t->disk, folder, consider_file, t) == 0)
		t->passed = t->name[0] == '\0' || can_read_file(t, folder);
	disk_close(t->disk, folder);
	return (RESULT_OK);
}

/* ---- in the owner's turns ---- */

static void
end_trial(struct errand *errand, struct store *store)
{
	struct trial *t = (struct trial *)errand;
	struct stream *s = store == NULL ? NULL : store_by_uid(store, t->uid);

	if (s != NULL && !t->passed) {
		store->recovery->revival.failed_uid = s->uid;
		store->recovery->revival.at = mono_add_ms(mono_now(), RETRY_MS);
	} else if (s != NULL && t->name[0] != '\0') {
		free(s->recovery->read_up_to);
		s->recovery->read_up_to = strdup(t->name);
	} else if (s != NULL) {
		store->recovery->revival.readable_uid = s->uid;
		store_report(store, false, "stream %016" PRIx64 " can be read again", s->uid);
	}
	free(t);
}

/* Returns the next offline stream whose files are to be tried again, or NULL.  Streams take turns
 * by uid, starting after the one whose attempt failed last. */
static const struct stream *
next_stream(const struct store *store)
{
	uint64_t start = store->recovery->revival.failed_uid + 1;
	const struct stream *next = NULL;

	steps_take(store->stream_count / STREAMS_A_STEP);
	for (const struct stream *s = store->all; s != NULL; s = s->next_all)
		if (stream_is_offline(s) && !stream_state_is_lost(s) && (next == NULL || s->uid - start < next->uid - start))
			next = s;
	return (next);
}

bool
store_wants_reopening(struct store *store)
{
	uint64_t uid = store->recovery->revival.readable_uid;

	return (uid != 0 && store_by_uid(store, uid) != NULL);
}

void
offline_probe_tend(struct store *store, struct mono now)
{
	struct revival *x = &store->recovery->revival;
	const struct stream *s;
	struct trial *t;

	if (!x->wanted || !store->options.thread || store->options.read_only || mono_before(now, x->at) ||
	    checkpoint_runs(store) || checkpoint_is_due(store, now) || store_wants_reopening(store))
		return;
	s = next_stream(store);
	x->wanted = s != NULL;
	if (s == NULL || (t = calloc(1, sizeof(*t))) == NULL)
		return;
	t->errand = (struct errand){ .run = run_trial, .end = end_trial };
	t->disk = store->below;
	t->streams_dir = store->streams_dir;
	t->uid = s->uid;
	if (s->recovery->read_up_to != NULL)
		(void)snprintf(t->after, sizeof(t->after), "%s", s->recovery->read_up_to);
	checkpoint_errand(store, &t->errand);
}
