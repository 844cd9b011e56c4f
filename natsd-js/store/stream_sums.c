/*
 * The sums by subject of a stream: in memory, and behind that in the index.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/store_priv.h"

#define CATCH_UP_NS NS_PER_MS /* of a turn */

/* ---- made again ---- */

#define ROOM_LEAST 4096u /* sums: each time costs some syncs */

/*
 * What was counted so far goes to the index, so that it takes no more memory than sums ever do; what comes then is
 * added to it.  Not while a checkpoint has older sums of the stream on their way, when the index cannot be written, or
 * has damage: what is put there may not be found.
 */
static void
make_room(struct stream *s)
{
	struct store *store = s->store;
	struct subjects *t = &s->subjects;
	struct job *j;
	bool failed = false;

	if (t->bytes <= store->options.subject_cache || t->dirty < ROOM_LEAST || s->sums_made != SUMS_MAKING)
		return;
	if (store->sums == NULL || s->job != NULL || store->sums_failing || store->sums_damaged)
		return;
	while (t->dirty > 0 && !failed) {
		struct sums_batch batch = { .uid = s->uid };

		j = job_new(s->uid);
		failed = j == NULL || stream_sums_cut(s, j) != 0;
		if (!failed) {
			batch.sums = &j->sums;
			batch.clear = j->sums_clear;
			batch.point = j->sums_point; /* of no commit: not all of it is there */
			j->sums_failed = sums_write(store->sums, &batch, 1, NULL) != 0;
			stream_sums_landed(s, j, j->sums_failed);
			failed = j->sums_failed;
		}
		job_free(j);
	}
	if (failed)
		s->sums_made = SUMS_MADE_WRONG;
	else
		subjects_trim(t, store->options.subject_cache / 2, s->sums_landed);
}

struct counting {
	struct block *b;
	uint32_t next; /* number that may come next */
	uint32_t found;
};

static int
count_record(void *arg, const struct record *r, uint32_t offset)
{
	struct counting *c = arg;
	struct block *b = c->b;
	struct subjects *t = &b->stream->subjects;
	struct subject_sum *sum;
	uint32_t number;

	(void)offset;
	if (r->type != RECORD_MESSAGE || r->seq < b->first || r->seq > b->last)
		return (0);
	number = (uint32_t)(r->seq - b->first);
	if (number < c->next || block_dead(b, number))
		return (0);
	c->next = number + 1;
	c->found++;
	sum = stream_sum_later(b->stream, r->subject);
	if (sum == NULL)
		return (-1);
	subjects_count_in(t, sum, r->seq);
	b->bytes += stream_counts_record(b->stream, r);
	make_room(b->stream);
	return (0);
}

static int
make(struct stream *s, struct err *err)
{
	uint64_t bytes = 0;

	stream_filters_renew(s);
	subjects_clear(&s->subjects);
	s->sums_clear = true;
	for (uint32_t i = 0; i < s->block_count; i++) {
		struct counting c = { .b = s->blocks[i] };

		if (block_know(c.b, err) != STORE_OK)
			return (-1);
		c.b->bytes = 0;
		if (block_scan(c.b, count_record, &c, NULL, err) != STORE_OK)
			return (-1);
		/* The others are named, and count as lost. */
		if (c.found < c.b->live && block_verify(c.b, err) != STORE_OK)
			return (-1);
		bytes += c.b->bytes;
	}
	s->bytes = bytes;
	return (0);
}

int
stream_sums_make(struct stream *s, struct err *err)
{
	int result;

	s->sums_doubtful = false;
	s->sums_made = SUMS_MAKING;
	result = make(s, err);
	/* The index is no help: all of them stay in memory. */
	if (result == 0 && s->sums_made == SUMS_MADE_WRONG)
		result = make(s, err);
	s->sums_made = SUMS_MADE;
	s->sums_doubtful = result != 0; /* what was found lost is not counted */
	if (s->store->sums != NULL)
		stream_touch(s);
	return (result);
}

/* What the index says of it counts from here on, or it is made again. */
int
stream_sums_open(struct stream *s, struct err *err)
{
	struct store *store = s->store;
	struct sums_point p;

	/* Who only looks may never ask for them. */
	if (store->options.read_only) {
		s->sums_doubtful = true;
		return (0);
	}
	if (store->sums == NULL || sums_point(store->sums, s->uid, &p) != SUMS_OK ||
	    p.life != store->id || p.commit < s->point_commit || p.commit == 0)
		return (stream_sums_make(s, err));
	s->sums_commit = p.commit;
	s->subjects.count = p.subjects;
	s->subjects.partial = p.subjects > 0;
	s->sums_unseen = true;
	store->verify_uid = s->uid;
	return (0);
}

/* ---- looking up ---- */

static struct sum
sum_of(const struct subject_sum *at)
{
	return ((struct sum){ .first = at->first, .last = at->last, .count = at->count,
	    .first_old = at->first_old, .last_old = at->last_old });
}

/* What the index says; SUMS_ERROR: it was made again, what there is is in memory. */
static enum sums_result
ask(struct stream *s, struct str subject, struct sum *found)
{
	enum sums_result result = sums_find(s->store->sums, s->uid, subject, found);

	if (result != SUMS_ERROR)
		return (result);
	s->store->sums_damaged = true;
	if (s->sums_made != SUMS_MADE) {
		s->sums_made = SUMS_MADE_WRONG;
		return (SUMS_NONE);
	}
	store_report(s->store, false, "stream %016llx: its index is made again",
	    (unsigned long long)s->uid);
	(void)stream_sums_make(s, NULL);
	return (SUMS_ERROR);
}

static struct subject_sum *
fetch(struct stream *s, struct str subject)
{
	struct subject_sum *sum;
	struct sum found;

	switch (ask(s, subject, &found)) {
	case SUMS_NONE:
		return (NULL);
	case SUMS_ERROR:
		return (subjects_find(&s->subjects, subject));
	case SUMS_OK:
		break;
	}
	sum = subjects_add(&s->subjects, subject);
	if (sum == NULL)
		return (NULL);
	sum->first = found.first;
	sum->last = found.last;
	sum->count = found.count;
	sum->first_old = found.first_old;
	sum->last_old = found.last_old;
	s->store->sums_fetched++;
	return (sum);
}

/* What the index has of it is added to what came since; NULL: the index was made again. */
static struct subject_sum *
catch_up(struct stream *s, struct subject_sum *sum)
{
	struct subjects *t = &s->subjects;
	struct sum found;

	switch (ask(s, subject_text(sum), &found)) {
	case SUMS_ERROR:
		return (NULL);
	case SUMS_NONE:
		break;
	case SUMS_OK:
		t->count -= sum->count > 0; /* it was there, and is counted there */
		sum->first = found.first;
		sum->first_old = found.first_old;
		if (sum->count == 0) {
			sum->last = found.last;
			sum->last_old = found.last_old;
		}
		sum->count += found.count;
		break;
	}
	sum->behind = false;
	t->behind--;
	return (sum);
}

/* Some more of the stream; false: there are none, or no more time. */
static bool
catch_up_some(struct stream *s, const struct mono *until)
{
	struct subjects *t = &s->subjects;

	for (unsigned n = 0; t->behind > 0; n++) {
		while (t->slots[t->behind_at] == NULL || !t->slots[t->behind_at]->behind)
			t->behind_at = (t->behind_at + 1) % t->size;
		(void)catch_up(s, t->slots[t->behind_at]);
		if (until != NULL && n % 8 == 0 && mono_diff_ns(mono_now(), *until) > 0)
			return (false);
	}
	return (true);
}

void
store_sums_catch_up(struct store *store)
{
	struct mono until = mono_now();

	until.ns += CATCH_UP_NS;
	if (!store->sums_behind)
		return;
	store->sums_behind = false;
	/* Who has some waits for a checkpoint, too. */
	for (struct stream *s = store->dirty; s != NULL; s = s->next_dirty)
		if (s->subjects.behind > 0 && !catch_up_some(s, &until)) {
			store->sums_behind = true;
			return;
		}
}

uint64_t
stream_sums_count(struct stream *s)
{
	(void)catch_up_some(s, NULL);
	return (s->subjects.count);
}

struct subject_sum *
stream_sum_later(struct stream *s, struct str subject)
{
	struct subject_sum *sum = subjects_find(&s->subjects, subject);

	if (sum != NULL || !s->subjects.partial)
		return (sum != NULL ? sum : subjects_add(&s->subjects, subject));
	sum = subjects_add(&s->subjects, subject);
	if (sum == NULL)
		return (NULL);
	sum->behind = s->store->sums_behind = true;
	s->subjects.behind++;
	return (sum);
}

/* In memory now, also when it is gone. */
static struct subject_sum *
find(struct stream *s, struct str subject)
{
	struct subject_sum *sum;

	if (s->sums_doubtful && stream_sums_make(s, NULL) != 0)
		return (NULL);
	sum = subjects_find(&s->subjects, subject);
	if (sum != NULL && sum->behind && catch_up(s, sum) == NULL)
		sum = subjects_find(&s->subjects, subject);
	if (sum == NULL && s->subjects.partial)
		sum = fetch(s, subject);
	return (sum);
}

struct subject_sum *
stream_sum(struct stream *s, struct str subject)
{
	struct subject_sum *sum = find(s, subject);

	return (sum != NULL && sum->count > 0 ? sum : NULL);
}

struct subject_sum *
stream_sum_get(struct stream *s, struct str subject)
{
	struct subject_sum *sum = find(s, subject);

	return (sum != NULL ? sum : subjects_add(&s->subjects, subject));
}

bool
stream_sum_look(struct stream *s, struct str subject, struct sum *sum)
{
	struct subject_sum *at;

	if (s->sums_doubtful && stream_sums_make(s, NULL) != 0)
		return (false);
	at = subjects_find(&s->subjects, subject);
	if (at != NULL && at->behind)
		at = find(s, subject);
	if (at == NULL && s->subjects.partial) {
		switch (ask(s, subject, sum)) {
		case SUMS_NONE:
			return (false);
		case SUMS_OK:
			return (true);
		case SUMS_ERROR:
			at = subjects_find(&s->subjects, subject);
			break;
		}
	}
	if (at == NULL || at->count == 0)
		return (false);
	*sum = sum_of(at);
	return (true);
}

void
stream_sum_out(struct stream *s, struct subject_sum *sum, uint64_t seq)
{
	subjects_count_out(&s->subjects, sum, seq);
	if (sum->count == 0 && s->store->sums == NULL)
		subjects_forget(&s->subjects, sum);
}

/* ---- all of them ---- */

struct each {
	struct stream *stream;
	bool (*fn)(void *, struct str, struct sum *);
	void *arg;
	bool stopped;
};

static bool
each_found(void *arg, struct str text, bool whole, const struct sum *found)
{
	struct each *e = arg;
	struct store_message m;
	struct sum sum = *found;

	/* A long subject is said by its messages only. */
	if (!whole) {
		if (stream_load(e->stream, sum.last, &m, NULL) != STORE_OK)
			return (true);
		text = m.subject;
	}
	if (subjects_find(&e->stream->subjects, text) == NULL)
		e->stopped = !e->fn(e->arg, text, &sum);
	return (!e->stopped);
}

static int
each_in_index(struct each *e, struct str prefix, struct sums_cursor *cursor, struct err *err)
{
	struct stream *s = e->stream;

	if (!s->subjects.partial ||
	    sums_each_from(s->store->sums, s->uid, prefix, cursor, each_found, e) == SUMS_OK)
		return (0);
	s->sums_doubtful = s->store->sums_damaged = true;
	return (err_set(err, "the index of the stream has to be made again"));
}

static bool
each_in_memory(void *arg, struct prefix_link *link)
{
	const struct subject_sum *at = (const struct subject_sum *)link;
	struct sum sum = sum_of(at);
	struct each *e = arg;

	return (at->count == 0 || e->fn(e->arg, subject_text(at), &sum));
}

enum store_result
stream_sums_each(struct stream *s, struct str prefix, bool (*fn)(void *, struct str, struct sum *),
    void *arg, struct err *err)
{
	struct each e = { .stream = s, .fn = fn, .arg = arg };

	if (s->sums_doubtful && stream_sums_make(s, err) != 0)
		return (STORE_ERROR);
	(void)catch_up_some(s, NULL);
	if (each_in_index(&e, prefix, &(struct sums_cursor){ .n = 0 }, err) != 0)
		return (STORE_BUSY);
	if (!e.stopped)
		(void)prefixes_each(&s->subjects.prefixes, prefix, each_in_memory, &e);
	return (STORE_OK);
}

enum store_result
stream_sums_walk(struct stream *s, struct str prefix, struct sums_walk *w,
    bool (*fn)(void *, struct str, struct sum *), void *arg, struct err *err)
{
	struct each e = { .stream = s, .fn = fn, .arg = arg };

	while (!w->done && w->slot < s->subjects.size) {
		struct subject_sum *at = s->subjects.slots[w->slot++];

		subjects_prefetch(&s->subjects, w->slot);
		if (at != NULL && !each_in_memory(&e, &at->link))
			return (STORE_OK);
	}
	if (!w->done && each_in_index(&e, prefix, &w->cursor, err) != 0)
		return (STORE_BUSY);
	w->done = !e.stopped;
	return (STORE_OK);
}

/* ---- to the disk ---- */

#define SUMS_AT_ONCE 65536u

/* Of one stream in one checkpoint: their copies take about a tenth of the cache. */
static size_t
sums_at_once(const struct store *store)
{
	size_t share = store->options.subject_cache / 1024;

	return (share > SUMS_AT_ONCE ? share : SUMS_AT_ONCE);
}

int
stream_sums_cut(struct stream *s, struct job *j)
{
	struct subjects *t = &s->subjects;

	if (s->store->sums == NULL)
		return (0);
	(void)catch_up_some(s, NULL);
	s->sums_cut++;
	for (size_t left = sums_at_once(s->store); t->dirty > 0 && left > 0; left--) {
		struct subject_sum *at = LIST_FIRST(&t->dirty_list);
		struct sum sum = sum_of(at);

		if (sums_put(s->store->sums, &j->sums, s->uid, subject_text(at), &sum) != 0)
			return (-1);
		subjects_clean(t, at);
		at->cut = s->sums_cut;
	}
	j->with_sums = true;
	j->sums_clear = s->sums_clear;
	j->sums_cut = s->sums_cut;
	/* One of several parts says commit 0: not to be trusted. */
	j->sums_whole = t->dirty == 0 && !s->sums_doubtful;
	j->sums_point = (struct sums_point){ .subjects = t->count, .life = s->store->id };
	s->sums_clear = false;
	return (0);
}

void
stream_sums_landed(struct stream *s, const struct job *j, bool failed)
{
	struct subjects *t = &s->subjects;

	if (j->sums_failed && !s->store->sums_failing)
		store_report(s->store, false, "the index cannot be written: it waits in memory");
	s->store->sums_failing = j->sums_failed;
	if (!failed) {
		s->sums_landed = j->sums_cut;
		if (j->sums_whole)
			s->sums_commit = j->sums_point.commit;
		if (t->dirty > 0)
			stream_touch(s);
		return;
	}
	s->sums_clear |= j->sums_clear;
	for (size_t i = 0; i < t->size; i++)
		if (t->slots[i] != NULL && t->slots[i]->cut > s->sums_landed)
			subjects_changed(t, t->slots[i]);
}

/* What was only in the old index is counted again when it is next needed. */
static void
index_lost(struct stream *s)
{
	struct subjects *t = &s->subjects;

	s->sums_unseen = false;
	s->sums_doubtful |= t->partial;
	for (size_t i = 0; i < t->size; i++)
		if (t->slots[i] != NULL)
			subjects_changed(t, t->slots[i]);
}

void
store_sums_renew(struct store *store)
{
	if (store->sums == NULL || !sums_worn(store->sums))
		return;
	sums_renew(store->sums, &store->shared->keys);
	store->verify_uid = 0;
	store->sums_damaged = sums_worn(store->sums);
	if (!store->sums_damaged)
		store_report(store, false, "the subject index was replaced and will be rebuilt");
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		index_lost(s);
}

/* Memory for sums is shared by all streams, to each by what it has. */
void
store_sums_trim(struct store *store)
{
	size_t total = 0, most = store->options.subject_cache;

	if (store->sums == NULL)
		return;
	store->sums_fetched = 0;
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		total += s->subjects.bytes;
	if (total <= most)
		return;
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		if (!page_is_running(s))
			subjects_trim(&s->subjects,
			    (size_t)((double)s->subjects.bytes * (double)most / (double)total),
			    s->sums_landed);
}
