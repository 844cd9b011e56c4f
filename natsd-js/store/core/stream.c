/*
 * What every layer needs of a stream: its identity, its fence, and its place in the list of dirty streams.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "natsd-js/store/core/stream.h"

void
stream_touch(struct stream *s)
{
	if (s->dirty)
		return;
	assert(!stream_is_unread(s)); /* what is not known must not be written */
	s->dirty = true;
	s->dirty_since = s->store->cuts_begun;
	s->next_dirty = s->store->dirty;
	s->prev_dirty = &s->store->dirty;
	if (s->next_dirty != NULL)
		s->next_dirty->prev_dirty = &s->next_dirty;
	s->store->dirty = s;
}

void
stream_fence(struct stream *s, const struct err *err)
{
	char what[32];

	if (stream_is_offline(s))
		return;
	snprintf(what, sizeof(what), "stream %016" PRIx64, s->uid);
	if (s->fence[0] == '\0')
		store_report_fault(s->store, what, err->text);
	snprintf(s->fence, sizeof(s->fence), "%.150s", err->text);
	s->fence_sys = err->sys;
	s->store->faults++;
}

void
stream_unfence(struct stream *s)
{
	if (stream_is_offline(s) || s->fence[0] == '\0')
		return;
	s->fence[0] = '\0';
	store_report(s->store, false, "stream %016" PRIx64 " is written again", s->uid);
}

const char *
stream_fenced(const struct stream *s)
{
	return (s->fence[0] == '\0' ? NULL : s->fence);
}

bool
stream_state_is_lost(const struct stream *s)
{
	return (stream_is_offline(s) && (s->fence_sys == 0 || s->fence_sys == ENOENT));
}

void
stream_count_fault(struct stream *s)
{
	s->store->faults++;
}

uint64_t
store_faults(const struct store *store)
{
	return (store->faults);
}

int
stream_folder(struct stream *s, struct err *err)
{
	char name[20];
	int folder;

	snprintf(name, sizeof(name), "%016" PRIx64, s->uid);
	folder = disk_open(s->store->disk, s->store->streams_dir, name, DISK_DIR);
	return (folder >= 0 ? folder : err_sys(err, "open the folder of stream %s", name));
}

void
stream_compress(struct stream *s, bool on)
{
	s->packed = on;
}

void
stream_tell(struct stream *s, store_told *fn, void *arg)
{
	s->told = fn;
	s->told_arg = arg;
}

void *
stream_told_arg(const struct stream *s)
{
	return (s->told_arg);
}

uint64_t
stream_uid(const struct stream *s)
{
	return (s->uid);
}

struct str
stream_account(const struct stream *s)
{
	return (s->account);
}

struct str
stream_name(const struct stream *s)
{
	return (s->name);
}

int64_t
stream_created(const struct stream *s)
{
	return (s->created);
}

uint64_t
stream_messages(const struct stream *s)
{
	return (s->messages);
}

uint64_t
stream_bytes(const struct stream *s)
{
	return (s->bytes);
}

uint64_t
stream_last_seq(const struct stream *s)
{
	return (s->last_seq);
}

int64_t
stream_highest_time(const struct stream *s)
{
	int64_t time = s->last_time;

	for (uint32_t i = 0; i < s->timeline.count; i++)
		if (s->timeline.falls[i].before > time)
			time = s->timeline.falls[i].before;
	return (time);
}
