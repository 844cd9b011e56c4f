/*
 * What every layer needs of a stream: its identity, its fence (the reason why it refuses messages),
 * and its place in the list of changed streams.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/core/stream.h"

int
stream_enter(struct stream *s, struct store *store, uint64_t uid, int64_t created, struct str account, struct str name)
{
	char *text = malloc(account.n + name.n + 1);

	if (text == NULL)
		return (-1);
	if (account.n > 0)
		memcpy(text, account.p, account.n);
	if (name.n > 0)
		memcpy(text + account.n, name.p, name.n);
	s->store = store;
	s->uid = uid;
	s->created = created;
	s->account = (struct str){ .p = text, .n = account.n };
	s->name = (struct str){ .p = text + account.n, .n = name.n };
	if (store_link(store, s) == 0)
		return (0);
	free(text);
	return (-1);
}

void
stream_leave(struct stream *s)
{
	char *text;

	store_unlink(s->store, s);
	free(s->timeline.falls);
	memcpy(&text, &s->account.p, sizeof(text));
	free(text);
}

void
stream_touch(struct stream *s)
{
	if (s->dirty)
		return;
	s->dirty = true;
	s->dirty_since = s->store->cuts_begun;
	s->next_dirty = s->store->dirty;
	s->prev_dirty = &s->store->dirty;
	if (s->next_dirty != NULL)
		s->next_dirty->prev_dirty = &s->next_dirty;
	s->store->dirty = s;
}

void
stream_untouch(struct stream *s)
{
	*s->prev_dirty = s->next_dirty;
	if (s->next_dirty != NULL)
		s->next_dirty->prev_dirty = s->prev_dirty;
	s->dirty = false;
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

static void
stream_unfence(struct stream *s)
{
	if (stream_is_offline(s) || s->fence[0] == '\0')
		return;
	s->fence[0] = '\0';
	store_report(s->store, false, "stream %016" PRIx64 " is written again", s->uid);
}

void
stream_recounted(struct stream *s, uint64_t messages, uint64_t bytes)
{
	s->messages = messages;
	s->bytes = bytes;
}

void
stream_ends_at(struct stream *s, uint64_t seq, int64_t time)
{
	s->last_seq = seq;
	s->last_time = time;
}

void
stream_void_filters(struct stream *s)
{
	s->epoch++;
}

void
stream_renew_state(struct stream *s)
{
	s->state_whole = true;
}

void
stream_cut_done(struct stream *s)
{
	s->state_whole = s->point_moves = s->timeline.changed = false;
}

void
stream_written(struct stream *s, uint64_t commit)
{
	s->folder = FOLDER_MADE;
	s->writes = WRITES_GOOD;
	s->point_commit = commit;
	stream_unfence(s);
}

void
stream_writes_fail(struct stream *s, enum stream_writes next)
{
	assert(next != WRITES_GOOD);
	s->writes = next;
}

void
stream_found_folder(struct stream *s, enum stream_folder folder)
{
	s->folder = folder;
}

void
stream_found_point(struct stream *s, uint64_t commit)
{
	s->point_commit = commit;
}

void
stream_go_offline(struct stream *s, const struct err *err)
{
	s->state = STREAM_OFFLINE;
	s->fence_sys = err->sys;
	snprintf(s->fence, sizeof(s->fence), "offline: %.140s", err->text);
}

void
stream_hide(struct stream *s)
{
	s->hidden = true;
}

void
stream_mark_new(struct stream *s)
{
	s->is_new = true;
}

void
stream_backdate(struct stream *s, int64_t created)
{
	assert(s->hidden);
	s->created = created;
}

void
stream_show(struct stream *s)
{
	s->hidden = false;
	s->state_whole = s->store->catalogue_dirty = true;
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
stream_measure_files(struct stream *s, bool on)
{
	s->measured = on;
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

bool
stream_is_new(const struct stream *s)
{
	return (s->is_new);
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
