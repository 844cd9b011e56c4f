/*
 * keep - streams whose files cannot be written do not hold up the others.
 *
 * The journal forgets a commit when all of it is in the files of the streams.  When the files of one
 * stream cannot be written, twice, it is stuck: fenced (stream_fenced says why), read from memory, and
 * its removals and state go on in the journal.  Before the journal runs out of segments what it has of
 * stuck streams is copied, record by record, to files of its own in natsd/kept/ (FORMAT, section 9);
 * then the segments are released.  Opening plays those files back before the journal, by the same
 * rules, so that nothing depends on when the process ended: what is in both counts once.
 *
 * A stuck stream is probed each PROBE_MS: a file is made in its folder, written, synced and removed.
 * When that succeeds the next checkpoint writes all of it, and the fence falls with its success.  The
 * files go when no stream needs them any more.
 *
 * Several owners share the folder and what is counted here; each copies its own streams.
 *
 * Bounds: what stuck streams have in memory is what waited when they failed, at most twice the write
 * cache; more of it counts for the others again.  When the kept files hold as much as a whole journal,
 * stuck streams accept no changes but their deletion.
 *
 * A stream that is offline because its files could not be read when the store was opened, but of
 * which the journal has something, is stuck in the same way; it is not probed.
 */
#ifndef NATSD_JS_STORE_COMMIT_KEEP_H
#define NATSD_JS_STORE_COMMIT_KEEP_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

struct store;
struct stream;

#define PROBE_MS 400
#define KEEP_NONE UINT64_MAX

struct stream_keep {
	bool kept;	/* until its next job: some of its records are in natsd/kept/ alone */
	uint64_t bytes; /* that waited for its files when it got stuck */
};

struct keep_totals { /* All owners count here. */
	_Atomic uint32_t stuck, kept_streams;
	_Atomic bool kept; /* The folder has files. */
	_Atomic uint64_t kept_bytes;
};

/* stream_stick - its files cannot be written; again: what it has in memory may be less.
 * stream_unstick - they can, or it goes.  keep_done - its files hold all of it.
 * keep_waits - bytes that wait for files and are not those of stuck streams.
 * keep_is_full - the stream accepts no changes.
 * keep_ends - there are such files, and nobody needs them.
 * keep_is_needed - the stream may have records in those files.
 * keep_bury - such a stream is deleted, and the files stay until the catalogue says so.  keep_buried - it does.
 * keep_count_in - some of its records are in those files. */
void stream_stick(struct stream *);
void stream_unstick(struct stream *);
void keep_done(struct stream *);
uint64_t keep_waits(const struct store *);
bool keep_is_full(const struct stream *, struct err *);
bool keep_ends(const struct store *);
bool keep_is_needed(const struct stream *);
void keep_bury(struct stream *);
void keep_buried(struct store *);
void keep_count_in(struct stream *);

/* keep_covers - the files have, or will get, all records of stuck streams up to this ticket; KEEP_NONE: they do not.
 * keep_files_added, keep_files_dropped - the folder has so many more bytes, or is empty. */
void keep_covers(struct store *, uint64_t ticket);
void keep_files_added(struct store *, uint64_t bytes);
void keep_files_dropped(struct store *);

#endif
