/*
 * The store as a whole: opening, turns, streams.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "common/base/mono.h"
#include "natsd-js/store/store_priv.h"

#define WAIT_MS 100 /* a look at the journal's error, when nothing rings */
#define LOOSE_BYTES 64u /* a change that is no message, in memory, until it is in the files */

struct store_options
store_options_default(void)
{
	return ((struct store_options){
	    .journal = { .segment_bytes = 16u << 20, .segments = 16,
		.policy = JOURNAL_DURABLE, .interval_ns = 2 * 60 * NS_PER_S },
	    .block_bytes = 8u << 20, .large_bytes = 64u << 10, .write_cache = 64u << 20, .write_age_ns = 2 * NS_PER_S,
	    .reserve = 64u << 20,
	    .read_cache = 16u << 20, .subject_cache = 16u << 20, .id_cache = 256u << 20, .care_rate = 8u << 20,
	    .recount_at_open = UINT64_MAX, .thread = true,
	    .done = DOORBELL_NONE });
}

void
store_report(struct store *store, bool damage, const char *fmt, ...)
{
	char text[256];
	va_list ap;

	if (store->options.report == NULL)
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	store->options.report(store->options.arg, damage, text);
}

static void
report_fault(struct store *store, const char *what, const char *why)
{
	char text[512];

	if (store->options.fault == NULL)
		return;
	snprintf(text, sizeof(text), "%.200s cannot be written: %.250s", what, why);
	store->options.fault(store->options.arg, text);
}

void
store_watch_journal(struct store *store)
{
	struct err why;

	if (store->number != 0 || journal_error(store->journal, &why) == store->journal_failing)
		return;
	store->journal_failing = !store->journal_failing;
	if (store->journal_failing)
		report_fault(store, "the journal", why.text);
	else
		store_report(store, false, "the journal is written again");
}

/* ---- turns ---- */

static void
owner_prepare(struct store *store)
{
	struct submit submit = { .mark_before = store->mark };

	checkpoint_note(store);
	mark_put(store);
	submit.bytes = journal_staged(store->writer);
	if (submit.bytes > 0)
		store->submits[journal_ticket(store->writer) % JOURNAL_STAGES] = submit;
	store->room_promised = false;
}

static void
submit_prepare(struct store *store)
{
	if (!store->options.journal.joint)
		owner_prepare(store);
	else
		for (unsigned i = 0; i < store->shared->count; i++)
			owner_prepare(store->shared->owners[i]);
}

uint64_t
store_submit(struct store *store)
{
	submit_prepare(store);
	return (journal_submit(store->writer));
}

uint64_t
store_submit_here(struct store *store)
{
	submit_prepare(store);
	return (journal_submit_here(store->writer));
}

uint64_t
store_done(struct store *store)
{
	uint64_t done = journal_done(store->writer);

	large_done(store, done);
	return (done);
}

enum journal_ran
store_run(struct store *store)
{
	return (journal_run(store->journal));
}

/* Everything of the last ticket is done, and synced: with an interval that is not the same. */
static bool
settled(struct store *store)
{
	uint64_t ticket = journal_ticket(store->writer) - 1;

	if (store_done(store) < ticket || (store->options.journal.joint && !store_all_done(store)))
		return (false);
	return (ticket == 0 ||
	    journal_synced(store->journal) >= journal_done_commit(store->writer, ticket));
}

const struct doorbell *
store_bell(const struct store *store)
{
	return (store->options.done.ring >= 0 ? &store->options.done : &store->bell);
}

void
store_sleep(struct store *store)
{
	const struct doorbell *bell = store_bell(store);
	struct pollfd fd = { .fd = bell->wait, .events = POLLIN };

	(void)poll(&fd, 1, fd.fd < 0 ? 1 : WAIT_MS);
	doorbell_clear(bell);
}

enum store_result
store_wait(struct store *store, struct err *err)
{
	enum store_result result = STORE_OK;

	store_submit(store);
	while (!settled(store)) {
		if (store->options.journal.policy == JOURNAL_INTERVAL)
			journal_want_mark(store->journal);
		if (!store->options.thread)
			(void)store_run(store);
		else
			store_sleep(store);
		if (journal_error(store->journal, err)) {
			result = err != NULL && err->sys == ENOSPC ? STORE_FULL : STORE_ERROR;
			break;
		}
	}
	/* The owner hears of what was done meanwhile. */
	if (store->options.done.ring >= 0)
		doorbell_ring(&store->options.done);
	return (result);
}

bool
store_changed(const struct store *store)
{
	for (unsigned i = 0; store->options.journal.joint && i < store->shared->count; i++)
		if (journal_staged(store->shared->owners[i]->writer) > 0)
			return (true);
	return (journal_staged(store->writer) > 0);
}

uint64_t
store_cached_bytes(const struct store *store)
{
	return (store->tail_bytes);
}

const char *
store_failure(struct store *store)
{
	return (journal_error(store->journal, &store->failure) ? store->failure.text : NULL);
}

uint8_t *
store_begin(struct stream *s, size_t n, bool data, enum store_result *result, struct err *err)
{
	struct store *store = s->store;
	struct err why;
	uint8_t *p;

	*result = STORE_ERROR;
	/* Work that has begun is staged to its end, and committed when the journal works again. */
	if (!store->room_promised && journal_error(store->journal, &why)) {
		*result = why.sys == ENOSPC || why.sys == EDQUOT ? STORE_FULL : STORE_ERROR;
		if (err != NULL)
			*err = why;
		return (NULL);
	}
	if (s->offline || (data && s->fence[0] != '\0')) {
		err_set(err, "%s", s->fence);
		*result = s->offline ? STORE_ERROR : STORE_FULL;
		return (NULL);
	}
	if ((data && space_is_full(store, err)) || keep_is_full(s, err)) {
		*result = STORE_FULL;
		return (NULL);
	}
	/* Also while checkpoints fail: one can only begin when the journal takes what was put before it. */
	if (stream_must_wait(s)) {
		err_set(err, "the journal waits for a checkpoint");
		*result = STORE_BUSY;
		return (NULL);
	}
	p = journal_begin(store->writer, n + MARK_ROOM);
	if (p != NULL)
		return (p);
	if (errno == EAGAIN)
		*result = STORE_BUSY;
	else
		err_sys(err, "journal");
	return (NULL);
}

void
store_end(struct stream *s, enum store_journal type, size_t n)
{
	steps_take_bytes(n);
	journal_end(s->store->writer, (uint16_t)type, s->uid, n);
	s->store->loose_bytes += LOOSE_BYTES + n;
	stream_touch(s);
}

void
stream_touch(struct stream *s)
{
	if (s->dirty)
		return;
	assert(!s->unread); /* what is not known must not be written */
	s->dirty = true;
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

	if (s->offline)
		return;
	snprintf(what, sizeof(what), "stream %016" PRIx64, s->uid);
	if (s->fence[0] == '\0')
		report_fault(s->store, what, err->text);
	snprintf(s->fence, sizeof(s->fence), "%.150s", err->text);
	s->fence_sys = err->sys;
}

void
stream_unfence(struct stream *s)
{
	if (s->offline || s->fence[0] == '\0')
		return;
	s->fence[0] = '\0';
	store_report(s->store, false, "stream %016" PRIx64 " is written again", s->uid);
}

enum store_result
store_no_memory(struct err *err)
{
	err_set(err, "out of memory");
	return (STORE_ERROR);
}

enum store_result
store_unfinished(struct err *err)
{
	err_set(err, "more is left to do");
	return (STORE_BUSY);
}

/* ---- streams ---- */

uint64_t
store_uid_make(struct store *store)
{
	uint64_t uid = 0;

	while (uid == 0 || store_by_uid(store, uid) != NULL)
		if (getrandom(&uid, sizeof(uid), 0) != sizeof(uid))
			uid = 0;
	return (uid);
}

enum store_result
stream_create(struct store *store, const struct stream_identity *c, struct stream **stream,
    struct err *err)
{
	size_t n = 8 + 8 + 2 + c->account.n + 2 + c->name.n;
	enum store_result result;
	struct stream *s;
	struct wr out;
	uint8_t *p;

	assert(store == store_owner(store, c->account, c->name));
	if (c->account.n > UINT16_MAX || c->name.n > UINT16_MAX || c->name.n == 0 ||
	    stream_find(store, c->account, c->name) != NULL) {
		err_set(err, "a stream of this name is there, or cannot be");
		return (STORE_ERROR);
	}
	s = stream_new(store, store_uid_make(store), c->created, c->account, c->name);
	if (s == NULL || (c->first_seq > 1 && stream_apply_advance(s, c->first_seq - 1) != 0)) {
		if (s != NULL)
			stream_free(s);
		err_set(err, "out of memory");
		return (STORE_ERROR);
	}
	p = store_begin(s, n, true, &result, err);
	if (p == NULL) {
		stream_free(s);
		return (result);
	}
	out = wr_of(p, n);
	wr_u64(&out, (uint64_t)c->created);
	wr_u64(&out, c->first_seq);
	wr_str16(&out, c->account);
	wr_str16(&out, c->name);
	store_end(s, STORE_J_CREATE, n);
	store->catalogue_dirty = true;
	store->created++;
	*stream = s;
	return (STORE_OK);
}

enum store_result
stream_delete(struct stream *s, struct err *err)
{
	struct store *store = s->store;
	bool offline = s->offline, stuck = s->stuck;
	enum store_result result;
	uint8_t *p;

	/* A committed delete is the one thing that may touch its files. */
	s->offline = s->stuck = false;
	p = store_begin(s, 0, false, &result, err);
	s->offline = offline;
	s->stuck = stuck;
	if (p == NULL)
		return (result);
	if (store_dead_add(store, s->uid, false) != 0) {
		err_set(err, "out of memory");
		return (STORE_ERROR);
	}
	store_end(s, STORE_J_DELETE, 0);
	store->catalogue_dirty = true;
	stream_free(s);
	return (STORE_OK);
}

void
stream_each(struct store *store, bool (*fn)(void *, struct stream *), void *arg)
{
	for (struct stream *s = store->all; s != NULL; s = s->next_all) {
		if (s->unread)
			stream_read(s);
		if (!s->hidden && !fn(arg, s))
			return;
	}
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

const char *
stream_fenced(const struct stream *s)
{
	return (s->fence[0] == '\0' ? NULL : s->fence);
}

void
stream_state(struct stream *s, struct stream_state *st)
{
	uint64_t first = stream_first_seq(s);

	*st = (struct stream_state){ .messages = s->messages, .bytes = s->bytes,
		.first_seq = first, .last_seq = s->last_seq, .last_time = s->last_time,
		.deleted = s->last_seq + 1 - first - s->messages, .lost = s->lost.size,
		.subjects = stream_sums_count(s), .blocks = s->block_count };
}

uint64_t
stream_lost(struct stream *s, bool ever)
{
	if (ever || s->lost.size == 0)
		return (s->lost.size);
	return (s->messages == 0 ? 0 : seqset_count(&s->lost, stream_first_seq(s), s->last_seq));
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
