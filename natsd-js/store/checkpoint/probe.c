/*
 * A stream whose files fail in two checkpoints in a row is "stuck" (keep.h).  Trial writes, called
 * probes, then find out when its files can be written again.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>

#include "common/reserve/reserve.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"

/*
 * The most by which the delay before a trial write is multiplied, for a stream that keeps failing.
 */
#define PROBES_SLOWER 16u
#define PROBE_BYTES 4096u

struct probe {
	struct job job;
	uint64_t bytes; /* disk space that the stream's next checkpoint needs */
};

/* Handles a checkpoint's failure to write the stream.  After the first, it is retried with new
 * files.  After the second in a row it refuses messages. */
void
stream_failed(struct stream *s, const struct err *err, struct mono now)
{
	stream_touch(s);
	if (s->files->failures++ == 0) {
		stream_writes_fail(s, WRITES_RETRIED);
		if (stream_fenced(s) == NULL)
			store_report(s->store, false, "stream %016" PRIx64 " is written to new files: %s", s->uid,
			    err->text);
		return;
	}
	stream_fence(s, err);
	s->files->probe_at = mono_add_ms(now, PROBE_MS * (s->files->failures - 1 < PROBES_SLOWER ?
	    s->files->failures - 1 : PROBES_SLOWER));
	stream_stick(s);
}

static int
probe_file(struct disk *disk, int folder, struct err *err)
{
	static const uint8_t bytes[PROBE_BYTES];
	int handle, result = -1;

	if (disk_unlink(disk, folder, "probe") != 0 && errno != ENOENT)
		return (err_sys(err, "remove the probe"));
	handle = disk_open(disk, folder, "probe", DISK_CREATE);
	if (handle < 0)
		return (err_sys(err, "create the probe"));
	if (disk_write_all(disk, handle, bytes, sizeof(bytes), 0) != 0 ||
	    disk_sync(disk, handle) != 0)
		err_sys(err, "write the probe");
	else
		result = 0;
	disk_close(disk, handle);
	if (disk_unlink(disk, folder, "probe") != 0 && result == 0)
		result = err_sys(err, "remove the probe");
	if (result == 0 && disk_sync(disk, folder) != 0)
		result = err_sys(err, "sync the folder");
	return (result);
}

static int
probe_run(const struct job_place *at, const struct probe *p, struct err *err)
{
	struct disk *disk = at->disk;
	uint64_t space;

	/* If the free space is unknown, go on: the checkpoint will find out whether it suffices. */
	if (disk_space(disk, p->job.folder, &space) == 0 && space + reserve_status(at->below).free < p->bytes) {
		errno = ENOSPC;
		return (err_sys(err, "write %" PRIu64 " bytes", p->bytes));
	}
	return (probe_file(disk, p->job.folder, err));
}

static enum result
probes_run(struct errand *errand)
{
	struct job_group *g = (struct job_group *)errand;

	job_group_open(g);
	for (struct job *j = g->jobs; j != NULL; j = j->next)
		j->failed = j->failed || probe_run(g->at, (struct probe *)j, &j->err) != 0;
	job_group_close(g);
	return (RESULT_OK);
}

static void
probes_end(struct errand *errand, struct store *store)
{
	struct job_group *g = (struct job_group *)errand;

	for (const struct job *j = g->jobs; j != NULL && store != NULL; j = j->next) {
		struct stream *s = store_by_uid(store, j->uid);

		if (s != NULL && j->failed) {
			stream_fence(s, &j->err);
			s->files->probe_at = mono_add_ms(mono_now(), PROBE_MS);
		} else if (s != NULL) {
			stream_unstick(s);
			(void)store_cut_soon(store);
		}
	}
	job_group_free(store, g);
}

struct errand *
probes_errand(struct store *store, struct mono now, bool all)
{
	struct job_group *g = job_group_new(store, (struct errand){ .run = probes_run, .end = probes_end });

	store->checkpoint->probe_at = mono_add_ms(now, PROBE_MS / 4);
	for (struct stream *s = store->dirty; s != NULL && g != NULL && g->count < JOB_STREAMS; s = s->next_dirty) {
		struct probe *p;

		if (!stream_is_stuck(s) || stream_is_offline(s) || (!all && mono_before(now, s->files->probe_at)))
			continue;
		p = job_new(s, sizeof(*p));
		if (p == NULL)
			break;
		if (store_is_durable(store))
			(void)blocks_cut_gone(s, &p->job.blocks);
		p->bytes = s->keep->bytes;
		job_group_append(g, &p->job);
	}
	return (job_group_errand(g));
}
