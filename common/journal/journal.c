/*
 * Writers and commits.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/journal/journal_priv.h"
#include "common/base/mono.h"

#define LIGHT_BYTES (64u << 10)
#define STAGE_KEPT_BYTES (256u << 10)

static const uint8_t zeros[JOURNAL_SECTOR];

/* ---- writers ---- */

struct journal_writer *
journal_writer_new(struct journal *j, const struct doorbell *done)
{
	struct journal_writer *w = calloc(1, sizeof(*w));

	assert(!j->options.read_only);
	if (w == NULL)
		return (NULL);
	w->j = j;
	w->bell = *done;
	w->needs = atomic_load(&j->released);
	w->next = j->writers;
	j->writers = j->first = w;
	return (w);
}

/* Records of one commit, at most: it must fit into a segment of its own. */
static uint32_t
stage_max(const struct journal *j)
{
	return (j->options.commit_bytes - 2 * JOURNAL_SECTOR - JOURNAL_COMMIT_HEAD -
	    (journal_codes(j) ? JOURNAL_CODED_MORE : 0));
}

/* The stage being filled; NULL: all are on their way. */
static struct stage *
stage_filling(struct journal_writer *w)
{
	uint64_t ticket = journal_ticket(w);

	if (ticket - atomic_load_explicit(&w->done, memory_order_acquire) > JOURNAL_STAGES)
		return (NULL);
	return (&w->stages[ticket % JOURNAL_STAGES]);
}

/* Bytes that the writer's open stage can still take. */
static uint32_t
stage_left(const struct journal_writer *w, const struct stage *s)
{
	uint32_t left = stage_max(w->j);

	if (!w->j->options.joint)
		return (left - s->len);
	if (w->j->divided)
		return (w->share - s->len);
	for (struct journal_writer *o = w->j->writers; o != NULL; o = o->next)
		left -= (uint32_t)journal_staged(o);
	return (left);
}

void
journal_divide(struct journal *j, size_t reserved)
{
	size_t used = reserved, count = 0, left;
	struct journal_writer *w;

	for (w = j->writers; w != NULL; w = w->next, count++)
		used += journal_staged(w);
	left = used < stage_max(j) ? stage_max(j) - used : 0;
	for (w = j->writers; count > 0 && w != NULL; w = w->next)
		w->share = (uint32_t)(journal_staged(w) + left / count);
	j->divided = true;
}

void
journal_unite(struct journal *j)
{
	j->divided = false;
}

static int
stage_grow(struct stage *s, uint32_t need, uint32_t max)
{
	uint32_t room = s->room == 0 ? 4096 : s->room;
	uint8_t *data;

	while (room < need)
		room = room > max / 2 ? max : room * 2;
	data = realloc(s->data, room);
	if (data == NULL)
		return (-1);
	s->data = data;
	s->room = room;
	return (0);
}

/* Takes the buffer of a stage that is done, so that there are only as many as were in use at once. */
static void
stage_inherit(struct journal_writer *w, struct stage *s)
{
	uint64_t ticket = journal_ticket(w);

	for (uint64_t t = journal_done(w); t > 0 && ticket - t < JOURNAL_STAGES && s->data == NULL; t--) {
		struct stage *done = &w->stages[t % JOURNAL_STAGES];

		s->data = done->data;
		s->room = done->room;
		done->data = NULL;
		done->room = 0;
	}
}

uint8_t *
journal_begin(struct journal_writer *w, size_t n)
{
	struct stage *s = stage_filling(w);
	uint32_t max = stage_max(w->j), need;

	if (n > max - JOURNAL_RECORD_HEAD - 8) {
		errno = EMSGSIZE;
		return (NULL);
	}
	need = (uint32_t)journal_pad(JOURNAL_RECORD_HEAD + n, 8);
	if (s == NULL || need > stage_left(w, s)) {
		errno = EAGAIN;
		return (NULL);
	}
	if (s->data == NULL)
		stage_inherit(w, s);
	if (need > s->room - s->len && stage_grow(s, s->len + need, max) != 0)
		return (NULL);
	return (s->data + s->len + JOURNAL_RECORD_HEAD);
}

static void
end_record(struct journal_writer *w, const struct journal_record_head *h)
{
	struct stage *s = &w->stages[journal_ticket(w) % JOURNAL_STAGES];

	assert(h->type != 0 && journal_pad(h->bytes, 8) <= s->room - s->len);
	journal_record_encode(s->data + s->len, h);
	s->len += (uint32_t)journal_pad(h->bytes, 8);
	s->records++;
}

void
journal_end(struct journal_writer *w, uint16_t type, uint64_t owner, size_t n)
{
	end_record(w, &(struct journal_record_head){
		.bytes = (uint32_t)(JOURNAL_RECORD_HEAD + n), .type = type, .owner = owner });
}

void
journal_end_hashed(struct journal_writer *w, uint16_t type, uint64_t owner, size_t n, uint16_t from,
    uint64_t hash)
{
	assert(from > 0 && from <= n);
	end_record(w, &(struct journal_record_head){ .bytes = (uint32_t)(JOURNAL_RECORD_HEAD + n),
		.type = type, .owner = owner, .split = from, .rest = hash });
}

void
journal_writer_ahead(struct journal_writer *w, journal_ahead_fn *fn, void *arg)
{
	w->ahead = fn;
	w->ahead_arg = arg;
}

void
journal_end_ahead(struct journal_writer *w, uint16_t type, uint64_t owner, size_t n,
    struct journal_ahead *a)
{
	struct stage *s = &w->stages[journal_ticket(w) % JOURNAL_STAGES];

	assert(w->ahead != NULL);
	*a = (struct journal_ahead){ .at = s->len };
	if (s->ahead == NULL)
		s->ahead_end = &s->ahead;
	*s->ahead_end = a;
	s->ahead_end = &a->next;
	journal_end(w, type, owner, n);
}

void
journal_rewrite_ahead(struct journal_writer *w, const struct journal_ahead *a, uint16_t type, const uint8_t *payload)
{
	uint8_t *p = w->stages[journal_ticket(w) % JOURNAL_STAGES].data + a->at;
	struct journal_entry e = journal_record_entry(p);

	memcpy(p + JOURNAL_RECORD_HEAD, payload, e.payload.n);
	journal_record_encode(p, &(struct journal_record_head){ .bytes = journal_record_bytes(p), .type = type, .owner = e.owner });
}

size_t
journal_room(struct journal_writer *w)
{
	struct stage *s = stage_filling(w);
	uint32_t left = s == NULL ? 0 : stage_left(w, s);

	return (left < JOURNAL_RECORD_HEAD + 8 ? 0 : left - JOURNAL_RECORD_HEAD - 8);
}

size_t
journal_room_max(const struct journal *j)
{
	return (stage_max(j) - JOURNAL_RECORD_HEAD - 8);
}

size_t
journal_staged(struct journal_writer *w)
{
	const struct stage *s = stage_filling(w);

	return (s == NULL ? 0 : s->len);
}

bool
journal_staged_next(struct journal_writer *w, size_t *at, struct journal_entry *e)
{
	const struct stage *s = stage_filling(w);

	if (s == NULL || *at >= s->len)
		return (false);
	*e = journal_record_entry(s->data + *at);
	*at += (size_t)journal_pad(JOURNAL_RECORD_HEAD + e->payload.n, 8);
	return (true);
}

uint64_t
journal_ticket(const struct journal_writer *w)
{
	return (atomic_load_explicit(&w->submitted, memory_order_relaxed) + 1);
}

/*
 * A writer that needed nothing needs what it submits now, which will be of a later commit than those that
 * are synced.  It says so first: whoever releases one of those has not counted on less.
 */
static void
submitted(struct journal_writer *w, uint64_t ticket)
{
	if (atomic_load_explicit(&w->needs, memory_order_relaxed) == NEEDS_NONE)
		atomic_store(&w->needs, journal_synced(w->j));
	atomic_store(&w->submitted, ticket);
}

static void
submit_group(struct journal *j)
{
	uint64_t group = atomic_load(&j->groups) + 1;
	bool any = false;

	assert(!j->divided);
	for (struct journal_writer *w = j->writers; w != NULL; w = w->next) {
		struct stage *s = stage_filling(w);

		if (s == NULL || s->records == 0)
			continue;
		s->group = group;
		submitted(w, journal_ticket(w));
		any = true;
	}
	if (any)
		atomic_store(&j->groups, group);
}

uint64_t
journal_submit_quietly(struct journal_writer *w)
{
	const struct stage *s = stage_filling(w);

	if (w->j->options.joint)
		submit_group(w->j);
	else if (s != NULL && s->records > 0)
		submitted(w, journal_ticket(w));
	return (journal_ticket(w) - 1);
}

/* Whether a stage that this writer has submitted, or another of a joint journal, is not in a commit yet. */
static bool
is_untaken(const struct journal_writer *w)
{
	if (!w->j->options.joint)
		return (atomic_load(&w->submitted) > atomic_load(&w->taken));
	for (w = w->j->writers; w != NULL; w = w->next)
		if (atomic_load(&w->submitted) > atomic_load(&w->taken))
			return (true);
	return (false);
}

uint64_t
journal_submit(struct journal_writer *w)
{
	uint64_t ticket = journal_submit_quietly(w);

	if (is_untaken(w))
		journal_wake(w->j);
	return (ticket);
}

bool
journal_is_light(struct journal_writer *w)
{
	bool joint = w->j->options.joint;
	size_t bytes = 0;

	for (w = joint ? w->j->writers : w; w != NULL; w = joint ? w->next : NULL) {
		const struct stage *s = stage_filling(w);

		if (s == NULL || s->ahead != NULL)
			return (false);
		bytes += s->len;
	}
	return (bytes <= LIGHT_BYTES);
}

void
journal_barrier(struct journal_writer *w)
{
	atomic_store(&w->barrier, journal_ticket(w) - 1);
}

uint64_t
journal_done(const struct journal_writer *w)
{
	return (atomic_load_explicit(&w->done, memory_order_acquire));
}

uint64_t
journal_done_commit(const struct journal_writer *w, uint64_t ticket)
{
	uint64_t done = journal_done(w);

	assert(ticket <= done && done - ticket < JOURNAL_STAGES);
	(void)done;
	return (w->stages[ticket % JOURNAL_STAGES].commit);
}

/* ---- one commit ---- */

/* Stages in the order of their tickets; false: the commit is full. */
static bool
batch_collect_writer(struct journal *j, struct journal_writer *w)
{
	uint64_t submitted = atomic_load_explicit(&w->submitted, memory_order_acquire);
	unsigned parts = j->batch_parts;

	while (w->taken < submitted) {
		struct stage *s = &w->stages[(w->taken + 1) % JOURNAL_STAGES];

		if (s->group > j->groups_taken)
			break;
		if (j->batch_parts == BATCH_PARTS || s->len > stage_max(j) - j->batch_bytes)
			return (false);
		if (parts < j->batch_parts && w->taken == atomic_load(&w->barrier))
			break;
		w->taken++;
		j->batch_bytes += s->len;
		j->batch[j->batch_parts++] = (struct batch_part){ .writer = w, .stage = s,
			.ticket = w->taken };
	}
	return (true);
}

static struct journal_writer *
writer_behind(struct journal *j, struct journal_writer *w)
{
	return (w->next != NULL ? w->next : j->writers);
}

/* Writer by writer, as many as one commit takes; the next one begins with who found no room. */
static void
batch_collect(struct journal *j)
{
	struct journal_writer *w = j->first;

	if (w == NULL)
		return;
	if (j->groups_taken < atomic_load(&j->groups))
		j->groups_taken++;
	while (batch_collect_writer(j, w)) {
		w = writer_behind(j, w);
		if (w == j->first)
			return;
	}
	j->first = w == j->first ? writer_behind(j, w) : w;
}

/* The checks and links of the stage for the place where it goes; the place behind it. */
static uint64_t
stage_seal(struct journal *j, struct stage *s, uint64_t at, uint64_t *link)
{
	uint64_t from, to;

	for (uint32_t i = 0; i < s->len;
	     i += (uint32_t)journal_pad(journal_record_bytes(s->data + i), 8)) {
		from = s->sealed ? journal_place(j->id, s->serial, s->at + i) : 0;
		to = journal_place(j->id, j->active->serial, at + i);
		*link = journal_record_move(s->data + i, from, to, *link);
	}
	s->sealed = true;
	s->serial = j->active->serial;
	s->at = at;
	return (at + s->len);
}

static uint32_t
batch_records(const struct journal *j)
{
	uint32_t n = 0;

	for (unsigned i = 0; i < j->batch_parts; i++)
		n += j->batch[i].stage->records;
	return (n);
}

/* The records of the batch, for their place, to the vector; the link of the last one to *link. */
static int
batch_plain(struct journal *j, struct iovec *iov, uint64_t *link)
{
	uint64_t at = j->at + JOURNAL_COMMIT_HEAD;

	for (unsigned i = 0; i < j->batch_parts; i++) {
		struct stage *stage = j->batch[i].stage;

		at = stage_seal(j, stage, at, link);
		iov[i] = (struct iovec){ .iov_base = stage->data, .iov_len = stage->len };
	}
	return ((int)j->batch_parts);
}

/* The same, compressed or sealed as one.  -1: errno. */
static int
batch_coded(struct journal *j, struct commit_head *head, struct iovec *iov, uint64_t *link)
{
	uint8_t *to = journal_plain_room(&j->coding, j->batch_bytes);
	const uint8_t *coded;
	int n;

	if (to == NULL)
		return (-1);
	n = batch_plain(j, iov, link);
	for (int i = 0; i < n; i++) {
		memcpy(to, iov[i].iov_base, iov[i].iov_len);
		to += iov[i].iov_len;
	}
	coded = journal_code(j, j->active->serial, journal_place(j->id, j->active->serial, j->at),
	    head, j->batch_bytes);
	if (coded == NULL)
		return (-1);
	iov[0].iov_len = head->bytes - JOURNAL_COMMIT_HEAD;
	memcpy(&iov[0].iov_base, &coded, sizeof(coded)); /* only read from */
	return (1);
}

/* Writes the batch as commit `head` at j->at.  The link of its last record is in *link. */
static int
commit_write(struct journal *j, struct commit_head *head, uint64_t *link)
{
	uint8_t first[JOURNAL_SECTOR], bytes[JOURNAL_COMMIT_HEAD];
	struct iovec room[BATCH_PARTS + 5], *iov = room + 1, *part = iov;
	struct segment *s = j->active;
	struct segment_head sh = { .id = j->id, .serial = s->serial, .first = s->first,
		.released = s->released, .bytes = s->bytes };
	size_t pad;
	int n;

	if (s->head_due) {
		segment_head_encode(first, &sh);
		*part++ = (struct iovec){ .iov_base = first, .iov_len = sizeof(first) };
	}
	*part++ = (struct iovec){ .iov_base = bytes, .iov_len = sizeof(bytes) };
	n = journal_codes(j) && head->records > 0 ? batch_coded(j, head, part, link) :
	    batch_plain(j, part, link);
	if (n < 0)
		return (-1);
	part += n;
	commit_head_encode(bytes, journal_place(j->id, s->serial, j->at), head);
	pad = (size_t)journal_pad(head->bytes, JOURNAL_SECTOR) - head->bytes;
	if (s->zeros > s->bytes - (j->at + head->bytes + pad))
		s->zeros = s->bytes - (j->at + head->bytes + pad);
	if (pad > 0) {
		part->iov_len = pad;
		memcpy(&(part++)->iov_base, &(const uint8_t *){ zeros }, sizeof(void *));
	}
	return (segment_append(j, iov, (int)(part - iov)));
}

static int
broken(struct journal *j, const char *what, struct err *err)
{
	err_sys(err, "%s journal segment %08x", what, j->active->slot);
	segment_broken(j);
	return (-1);
}

/* The commits that no writer needs are released. */
static void
release_unneeded(struct journal *j)
{
	uint64_t least = journal_synced(j), needs, now = atomic_load(&j->released);

	for (const struct journal_writer *o = j->writers; o != NULL; o = o->next) {
		needs = atomic_load(&o->needs);
		least = needs < least ? needs : least;
	}
	while (least > now && !atomic_compare_exchange_weak(&j->released, &now, least))
		;
}

/* Interval policy: what was written so far becomes durable. */
static int
interval_sync(struct journal *j, struct err *err)
{
	if (j->active == NULL || atomic_load(&j->synced) == j->number)
		return (0);
	ahead_sync(j);
	if (j->repair == NULL && disk_sync(j->disk, j->active->handle) != 0) {
		int error = errno;

		atomic_fetch_add(&j->faults, 1);
		if (repair_begin(j) != 0) {
			/* Only the writers still have these commits: they may now save them elsewhere. */
			atomic_store(&j->lost, j->number);
			atomic_store(&j->synced, j->number);
			release_unneeded(j); /* empty commits have no writer to release them */
			errno = error;
			return (broken(j, "sync", err));
		}
	}
	if (j->repair != NULL && repair_finish(j, err) != 0)
		return (-1);
	atomic_store(&j->synced, j->number);
	j->synced_ns = mono_now().ns;
	segment_recycle(j, j->released_said);
	return (0);
}

/* The commits before the failed one are synced first, since no later sync covers a broken segment. */
static int
write_failed(struct journal *j, struct err *err)
{
	int error = errno;

	if (j->options.policy == JOURNAL_INTERVAL && interval_sync(j, err) != 0)
		return (-1); /* the segment is broken already, or a copy will replace it */
	errno = error;
	return (broken(j, "write", err));
}

/* Makes the active segment one that takes n bytes more. */
static int
make_room(struct journal *j, uint64_t n, struct err *err)
{
	struct segment *s = j->active;

	if (s != NULL && s->state == SEGMENT_ACTIVE && j->repair == NULL && s->bytes - j->at >= n)
		return (0);
	/* A segment is durable before the next one begins, so that survivors are a prefix. */
	if (j->options.policy == JOURNAL_INTERVAL && interval_sync(j, err) != 0)
		return (-1);
	return (segment_next(j, j->number + 1, n, err));
}

static int
batch_commit(struct journal *j, struct err *err)
{
	struct commit_head head = { .bytes = JOURNAL_COMMIT_HEAD + j->batch_bytes,
		.records = batch_records(j), .number = j->number + 1,
		.durable = atomic_load(&j->synced), .link = j->commit_link };
	uint64_t n = head.bytes + (journal_codes(j) ? JOURNAL_CODED_MORE : 0), link;

	if (make_room(j, journal_pad(n, JOURNAL_SECTOR), err) != 0)
		return (-1);
	head.released = atomic_load(&j->released);
	link = j->record_link;
	if (commit_write(j, &head, &link) != 0)
		return (write_failed(j, err));
	if (j->options.policy == JOURNAL_DURABLE && disk_sync(j->disk, j->active->handle) != 0)
		return (broken(j, "sync", err));
	j->active->head_due = false;
	j->active->last = j->number = head.number;
	j->last_records = head.records;
	j->at += journal_pad(head.bytes, JOURNAL_SECTOR);
	j->written += journal_pad(head.bytes, JOURNAL_SECTOR);
	j->usual_bytes = (7 * j->usual_bytes + head.bytes) / 8;
	j->record_link = link;
	j->commit_link = head.check;
	j->released_said = head.released;
	j->plain_end = head.records > 0;
	if (j->options.witnessed && head.records > 0)
		witness_write(j);
	if (j->options.policy != JOURNAL_INTERVAL) {
		atomic_store(&j->synced, j->number);
		segment_recycle(j, head.released);
	}
	return (0);
}

/* A burst, such as the commit after a hung write, must not set the size of a buffer for good. */
static bool
stage_is_oversized(const struct journal *j, const struct stage *s)
{
	return (s->room > j->options.segment_bytes || (s->room > STAGE_KEPT_BYTES && s->room / 64 > j->usual_bytes));
}

static void
batch_complete(struct journal *j)
{
	for (unsigned i = 0; i < j->batch_parts; i++) {
		struct batch_part *part = &j->batch[i];

		part->stage->commit = j->number;
		part->stage->len = part->stage->records = 0;
		part->stage->sealed = false;
		if (stage_is_oversized(j, part->stage)) {
			free(part->stage->data);
			*part->stage = (struct stage){ .commit = j->number };
		}
		atomic_store_explicit(&part->writer->done, part->ticket, memory_order_release);
		if (!j->runs_here && (i + 1 == j->batch_parts || j->batch[i + 1].writer != part->writer))
			doorbell_ring(&part->writer->bell);
	}
	j->batch_parts = 0;
	j->batch_bytes = 0;
	j->batch_written = false;
}

static void
ring_all(struct journal *j)
{
	for (struct journal_writer *w = j->writers; w != NULL; w = w->next)
		doorbell_ring(&w->bell);
}

static enum journal_ran
failed(struct journal *j, const struct err *err)
{
	pthread_mutex_lock(&j->error_lock);
	j->error = *err;
	pthread_mutex_unlock(&j->error_lock);
	if (!atomic_exchange(&j->failed, true))
		ring_all(j);
	return (JOURNAL_FAILED);
}

static bool
interval_is_over(const struct journal *j)
{
	return (j->options.policy == JOURNAL_INTERVAL &&
	    mono_now().ns - j->synced_ns >= j->options.interval_ns);
}

/* true: a commit has to say what is released. */
static bool
trim(struct journal *j)
{
	bool quiet = j->written < j->options.first_bytes, is_urgent = atomic_exchange(&j->give_space, false);

	j->written = 0;
	if (quiet)
		journal_coding_trim(&j->coding);
	if (!(quiet || is_urgent) || j->writers == NULL || atomic_load(&j->failed) || !segment_shrink(j, is_urgent))
		return (false);
	release_unneeded(j);
	return (atomic_load(&j->released) > j->released_said);
}

enum journal_ran
journal_run(struct journal *j)
{
	bool says = j->plain_end || atomic_load(&j->wipe) != j->wipe_seen ||
	    atomic_load(&j->released) > j->released_said;
	/* Only a commit ends a failure, and writers put nothing while it lasts. */
	bool mark = (atomic_exchange(&j->mark, false) && says) ||
	    (j->batch_parts == 0 && atomic_load(&j->failed));
	struct err err;

	if (!j->runs_here && atomic_load_explicit(&j->upkeep, memory_order_relaxed) && atomic_exchange(&j->upkeep, false)) {
		j->options.upkeep(j->options.upkeep_arg);
		ring_all(j);
	}
	if (j->repair != NULL && interval_sync(j, &err) != 0)
		return (failed(j, &err));
	if (j->batch_written) {
		batch_complete(j);
		mark = true;
	}
	if (atomic_load(&j->wipe) != j->wipe_seen)
		segment_wipe_all(j);
	if (atomic_load_explicit(&j->trim, memory_order_relaxed) && atomic_exchange(&j->trim, false))
		mark |= trim(j);
	if (atomic_load_explicit(&j->frugal, memory_order_relaxed))
		segment_forget_surplus(j);
	if (j->batch_parts == 0) {
		batch_collect(j);
		ahead_write(j);
	}
	if (j->batch_parts == 0 && !mark) {
		uint64_t synced = journal_synced(j);

		if (interval_is_over(j) && interval_sync(j, &err) != 0)
			return (failed(j, &err));
		if (journal_synced(j) != synced)
			ring_all(j);
		return (segment_prepare(j) ? JOURNAL_RAN : JOURNAL_IDLE);
	}
	if (ahead_absorb(j, &err) != 0)
		return (failed(j, &err));
	/* The one try more, on another segment, that hides a single fault. */
	if (batch_commit(j, &err) != 0 && batch_commit(j, &err) != 0)
		return (failed(j, &err));
	j->batch_written = true;
	if ((mark || interval_is_over(j)) && j->options.policy == JOURNAL_INTERVAL &&
	    interval_sync(j, &err) != 0)
		return (failed(j, &err));
	batch_complete(j);
	atomic_store(&j->failed, false);
	if (mark) /* segments may be free now, or wiped */
		ring_all(j);
	return (JOURNAL_RAN);
}

/* Nothing that was submitted is of a later commit. */
static bool
needs_nothing_above(const struct journal_writer *w, uint64_t commit)
{
	uint64_t last = journal_ticket(w) - 1;

	return (last == 0 || (journal_done(w) == last && journal_done_commit(w, last) <= commit));
}

void
journal_release(struct journal_writer *w, uint64_t commit)
{
	struct journal *j = w->j;

	assert(commit <= journal_synced(j));
	atomic_store(&w->needs, needs_nothing_above(w, commit) ? NEEDS_NONE : commit);
	release_unneeded(j);
	/* Segments are free when a commit says so. */
	if (journal_wiping(j))
		journal_want_commit(j);
}
