/*
 * The state file of a stream (FORMAT, section 4).
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/cursor.h"
#include "common/base/log.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/block/list.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/checkpoint/checkpoint.h"

#define STATE_MAX ((size_t)1 << 30)
#define STATE_VERSION 1u
#define STATE_SLACK (64u << 10) /* a state file is rewritten when it exceeds twice its live bytes by this much */
#define STATE_SLACK_FULL 4096u /* the same in memory, and on a full disk */
#define COPIES 2u /* nothing else knows what is removed, and which sequence was the last */
#define ENTRY_BYTES 47u
#define ENTRY_PAIRS 32u
#define POINT_BYTES 24u
#define LINK_AT 8u	     /* in a record */
#define SMALLS_AT_ONCE 4096u /* more are left to the job */
#define FILL_STEPS 3u
#define RECORD_LOSSES RECORD_WITHIN /* a type that earlier releases verify, and pass over in this file */

static_assert(COPIES == JOB_POINTS, "each copy ends with a point");

struct state_out {
	struct stream *stream;
	struct stream_job *job;
	struct buf *buf;
	uint64_t base; /* where buf goes in the file */
	uint32_t records, link;
	unsigned copy;
	bool whole;
	int failed;
};

static void
put(struct state_out *o, struct record *r)
{
	size_t n = record_length(r);
	uint8_t *p = n == 0 || o->failed != 0 ? NULL : buf_room(o->buf, n);

	if (p == NULL) {
		o->failed = -1;
		return;
	}
	r->link = o->link;
	record_encode(p, record_place(o->stream->uid, RECORD_IN_STATE, 0, o->base + o->buf->len),
	    r);
	o->buf->len += n;
	steps_take_bytes(n);
	o->link = (uint32_t)r->check;
	o->records++;
}

static void
put_ranges(struct state_out *o, const struct seqset *set)
{
	for (size_t i = 0; i < set->count; i++)
		put(o, &(struct record){ .type = RECORD_REMOVED, .seq = set->ranges[i].first,
			.time = (int64_t)set->ranges[i].last });
}

static void
put_smalls(struct state_out *o)
{
	struct stream_job *j = o->job;

	if (j->hold == NULL) {
		for (uint32_t i = 0; i < j->smalls.count; i++) {
			struct record r = small_record(j->smalls.list[i], i >= j->smalls.live);

			put(o, &r);
		}
	} else if (o->failed == 0 && buf_room(o->buf, j->smalls.bytes) != NULL) {
		j->smalls_at[o->copy] = o->buf->len;
		j->smalls_link[o->copy] = o->link;
		o->buf->len += j->smalls.bytes;
		o->records += j->smalls.count;
	} else {
		o->failed = -1;
	}
}

static void
fill_next(struct stream_job *j)
{
	uint32_t i = j->progress.smalls++, *link = &j->smalls_link[j->progress.copy];
	struct record r = small_record(j->smalls.list[i], i >= j->smalls.live);
	size_t *at = &j->smalls_at[j->progress.copy];

	r.link = *link;
	record_encode(j->state.data + *at, record_place(j->job.uid, RECORD_IN_STATE, 0, j->state_at + *at), &r);
	*link = (uint32_t)r.check;
	*at += record_padded(r.bytes);
	steps_take(FILL_STEPS + r.bytes / STEPS_BYTES);
}

/* The record behind a gap gets its link here; no check covers that. */
enum result
state_fill(struct stream_job *j)
{
	for (; j->progress.copy < COPIES && j->hold != NULL; j->progress.copy++, j->progress.smalls = 0) {
		struct wr out;

		while (j->progress.smalls < j->smalls.count) {
			fill_next(j);
			if (steps_spent())
				return (RESULT_AGAIN);
		}
		out = wr_of(j->state.data + j->smalls_at[j->progress.copy] + LINK_AT, sizeof(uint32_t));
		wr_u32(&out, j->smalls_link[j->progress.copy]);
	}
	return (RESULT_OK);
}

/* What is dead in the block, if that is not much: for the case that its file is gone. */
static void
put_pairs(struct wr *out, const struct block *b)
{
	uint32_t numbers = block_is_known(b) ? block_numbers(b) : 0, first, n, pairs = 0;
	struct wr all = *out;

	for (n = 0; n < b->dead_words * 64 && n < numbers; n++) {
		if (b->dead[n / 64] == 0) {
			n |= 63;
			continue;
		}
		if (!block_dead(b, n))
			continue;
		for (first = n; n < numbers && block_dead(b, n); n++)
			;
		if (pairs++ == ENTRY_PAIRS)
			return;
		wr_u32(&all, first);
		wr_u32(&all, n - first);
	}
	*out = all;
}

enum entry_gone { ENTRY_THERE, ENTRY_GONE, ENTRY_SET_ASIDE };

static void
put_entry(struct state_out *o, const struct block *b, uint32_t number, enum entry_gone gone)
{
	static const struct block none;
	uint8_t payload[ENTRY_BYTES + ENTRY_PAIRS * 8];
	struct wr out = wr_of(payload, sizeof(payload));

	if (b == NULL)
		b = &none;
	wr_u32(&out, number);
	wr_u32(&out, b->len);
	wr_u32(&out, b->link);
	wr_u32(&out, b->live);
	wr_u64(&out, b->bytes);
	wr_u64(&out, (uint64_t)b->last_time);
	wr_u64(&out, (uint64_t)b->expires);
	wr_u8(&out, b->never);
	wr_u8(&out, b->sealed);
	wr_u8(&out, (uint8_t)gone);
	wr_u32(&out, b->contents_at);
	put_pairs(&out, b);
	put(o, &(struct record){ .type = RECORD_ENTRY, .seq = b->first, .time = (int64_t)b->last,
		.payload = { .p = (const char *)payload, .n = wr_len(&out) } });
}

static void
put_point(struct state_out *o, uint64_t commit)
{
	struct stream *s = o->stream;
	uint8_t payload[POINT_BYTES];
	struct wr out = wr_of(payload, sizeof(payload));

	wr_u32(&out, s->blocks->last_number);
	wr_u32(&out, o->records);
	wr_u64(&out, commit);
	wr_u64(&out, s->blocks->losses.seqs.size);
	put(o, &(struct record){ .type = RECORD_POINT, .flags = s->files->state_serial,
		.seq = s->last_seq, .time = s->last_time, .subject = pattern_text(&s->sums->pattern),
		.payload = { .p = (const char *)payload, .n = sizeof(payload) } });
}

static void
put_ids(struct state_out *o)
{
	uint8_t payload[IDS_STATE_MAX];
	uint32_t first;
	size_t n = stream_ids_state(o->stream, payload, &first);

	put(o, &(struct record){ .type = RECORD_IDS, .seq = first,
		.payload = { .p = (const char *)payload, .n = n } });
}

static void
put_losses(struct state_out *o)
{
	struct buf payload = BUF_INIT(STATE_MAX);

	if (losses_encode(o->stream, &payload) != 0)
		o->failed = -1;
	put(o, &(struct record){ .type = RECORD_LOSSES, .payload = buf_str(&payload) });
	buf_free(&payload);
}

static void
put_falls(struct state_out *o)
{
	uint8_t payload[TIMELINE_FALLS * TIMELINE_FALL_BYTES];
	struct wr out = wr_of(payload, sizeof(payload));

	timeline_encode(&o->stream->timeline, &out);
	put(o, &(struct record){ .type = RECORD_FALLS, .payload = { (const char *)payload, wr_len(&out) } });
}

static void
put_copy(struct state_out *o)
{
	struct stream *s = o->stream;

	o->records = o->link = 0;
	if (o->whole)
		put(o, &(struct record){ .type = RECORD_IDENTITY, .flags = STATE_VERSION,
			.seq = s->uid, .time = s->created, .subject = s->account,
			.headers = s->name, .payload = s->hidden ? STR("h") : STR_NONE });
	put_ranges(o, o->whole ? &s->blocks->removed : &s->blocks->removed_fresh);
	if (stream_lost(s) > 0)
		put_losses(o);
	put_smalls(o);
	if (o->whole ? s->timeline.count > 0 : s->timeline.changed)
		put_falls(o);
	if (s->ids != NULL && (o->whole || s->ids->changed))
		put_ids(o);
	for (uint32_t i = 0; i < s->blocks->gone_count; i++)
		if (o->whole || !s->blocks->gone[i].said)
			put_entry(o, NULL, s->blocks->gone[i].number,
			    s->blocks->gone[i].keep ? ENTRY_SET_ASIDE : ENTRY_GONE);
	for (uint32_t i = 0; i < s->blocks->count; i++)
		if (o->whole || s->blocks->list[i]->changed)
			put_entry(o, s->blocks->list[i], s->blocks->list[i]->number, ENTRY_THERE);
}

/* The pattern of an earlier point may be the subject of a message. */
void
state_follow_pattern(struct stream *s)
{
	if (s->files->pattern_version != s->sums->pattern.version)
		residue_add(s, STORE_QUOTES_ANY);
	s->files->pattern_version = s->sums->pattern.version;
}

int
state_encode(struct stream *s, struct stream_job *j)
{
	uint64_t slack = s->store->options.in_memory || store_is_full(s->store) ? STATE_SLACK_FULL : STATE_SLACK;
	bool whole = s->state_whole || s->files->state_bytes == 0 ||
	    s->files->state_bytes > 2 * s->files->state_live + slack ||
	    s->files->smalls_peak > 2 * s->smalls->live_bytes + slack;
	struct state_out o = { .stream = s, .job = j, .buf = &j->state, .whole = whole,
		.base = whole ? 0 : s->files->state_bytes };

	s->files->state_serial++; /* another one than that of the batch before */
	/* A file that has grown by live values would not shrink by being written anew. */
	if (s->smalls->live_bytes > s->files->smalls_peak)
		s->files->state_live += COPIES * (s->smalls->live_bytes - s->files->smalls_peak);
	if (whole || s->smalls->live_bytes > s->files->smalls_peak)
		s->files->smalls_peak = s->smalls->live_bytes;
	j->state = BUF_INIT(STATE_MAX);
	j->state_whole = whole;
	j->state_at = o.base;
	j->smalls = small_batch(s, whole);
	/* A hold also puts off the freeing of those that are gone. */
	if (j->smalls.count > SMALLS_AT_ONCE || tree_count(&s->smalls->gone) > SMALLS_AT_ONCE)
		j->hold = small_hold(s, &j->smalls);
	for (; o.copy < COPIES; o.copy++) {
		j->state_again = j->state.len;
		put_copy(&o);
		j->points[o.copy] = j->state.len;
		put_point(&o, 0);
	}
	return (o.failed);
}

/* The commit is known when the batch is durable in the journal. */
void
state_set_commit(struct stream_job *j, uint64_t commit)
{
	struct record r;
	struct wr out;

	for (unsigned i = 0; i < JOB_POINTS; i++) {
		uint8_t payload[POINT_BYTES], *p = j->state.data + j->points[i];
		char pattern[PATTERN_MAX];
		uint64_t place = record_place(j->job.uid, RECORD_IN_STATE, 0,
		    j->state_at + j->points[i]);

		if (record_decode(p, j->state.len - j->points[i], place, &r) != 0)
			bug("store: no such point of the state file");
		memcpy(payload, r.payload.p, sizeof(payload));
		out = wr_of(payload + 8, 8);
		wr_u64(&out, commit);
		r.payload.p = (const char *)payload;
		r.subject.p = memcpy(pattern, r.subject.p, r.subject.n);
		record_encode(p, place, &r);
	}
}

/* ---- reading ---- */

struct entries { /* blocks that were read, by number */
	struct stream *stream;
	bool point; /* there is one */
};

static int
apply_entry(struct stream *s, const struct record *r)
{
	struct rd in = rd_of(r->payload.p, r->payload.n);
	uint32_t number = rd_u32(&in);
	uint64_t last = (uint64_t)r->time;
	struct block read = { .number = number, .first = r->seq, .last = last };
	uint8_t gone;

	read.len = rd_u32(&in);
	read.link = rd_u32(&in);
	read.live = rd_u32(&in);
	read.bytes = rd_u64(&in);
	read.last_time = (int64_t)rd_u64(&in);
	read.expires = (int64_t)rd_u64(&in);
	read.never = rd_u8(&in) != 0;
	read.sealed = rd_u8(&in) != 0;
	gone = rd_u8(&in);
	read.contents_at = rd_u32(&in);
	if (in.short_ || number == 0)
		return (0);
	if (gone != ENTRY_THERE)
		return (blocks_load_gone(s, number, gone == ENTRY_SET_ASIDE));
	/* Lengths and spans that no block has are as good as none. */
	if (r->seq == 0 || last + 1 < r->seq || last - r->seq + 1 >= BLOCK_NUMBERS_MAX ||
	    last == UINT64_MAX || read.live > last + 1 - r->seq)
		return (0);
	return (blocks_load(s, &read, &in));
}

static void
apply_point(struct entries *e, const struct record *r)
{
	struct stream *s = e->stream;
	struct rd in = rd_of(r->payload.p, r->payload.n);

	stream_ends_at(s, r->seq, r->time);
	blocks_use_number(s, rd_u32(&in));
	(void)rd_u32(&in);
	stream_found_point(s, rd_u64(&in));
	if (rd_u64(&in) == 0)
		losses_free(s);
	s->files->state_serial = r->flags;
	pattern_set(&s->sums->pattern, r->subject);
	e->point = true;
}

static int
apply(struct entries *e, const struct record *r, struct err *err)
{
	struct stream *s = e->stream;
	uint64_t last = (uint64_t)r->time;
	int result = 0;

	if (r->type == RECORD_POINT) {
		apply_point(e, r);
		return (0);
	}
	switch (r->type) {
	case RECORD_REMOVED:
		result = blocks_load_removed(s, r->seq, last);
		break;
	case RECORD_SMALL:
		if (r->subject.n > 0 && r->payload.n > 0)
			result = small_set(s, r->subject, r->payload);
		else if (r->subject.n > 0)
			small_unset(s, r->subject);
		break;
	case RECORD_ENTRY:
		result = apply_entry(s, r);
		break;
	case RECORD_LOSSES:
		result = losses_decode(s, r->payload);
		break;
	case RECORD_FALLS:
		result = timeline_decode(&s->timeline, r->payload);
		break;
	case RECORD_IDS:
		result = stream_ids_load(s, r->payload);
		break;
	default:
		break;
	}
	errno = ENOMEM; /* an error without a number would mean that the state is lost */
	return (result == 0 ? 0 : err_sys(err, "state"));
}

struct points {
	size_t end, last_end; /* of what counts; of the batch before the last */
	size_t first_end;     /* of the first batch, with which the file was written anew */
	uint8_t serial;
	unsigned copies, whole; /* of the last batch */
	unsigned damaged;	/* copies of those before it */
	struct dropped_batch last; /* what the last point says */
};

static void
point_add(struct points *x, const struct record *r, size_t end, int64_t before)
{
	struct rd in = rd_of(r->payload.p, r->payload.n);
	uint32_t records;

	(void)rd_u32(&in);
	records = rd_u32(&in);
	x->last = (struct dropped_batch){ .commit = rd_u64(&in), .last_seq = r->seq };
	if (x->copies == 0 || r->flags != x->serial) {
		x->damaged += x->copies == 0 || x->whole >= COPIES ? 0 : COPIES - x->whole;
		if (x->copies > 0 && r->flags != (uint8_t)(x->serial + 1))
			x->damaged += COPIES; /* batches in between have lost both their points */
		x->last_end = x->end;
		x->serial = r->flags;
		x->copies = x->whole = 0;
	}
	x->copies++;
	x->whole += before == records;
	x->end = end;
	if (x->last_end == 0)
		x->first_end = end;
}

/*
 * Which batches count.  Of the last one nothing does when no copy of it is whole: it may have been on its way
 * when the process ended, and then the journal has all of it.  The first one was synced before it got its name.
 */
static struct points
points_find(const struct record_bytes *p)
{
	struct points x = { .end = 0 };
	size_t at, next = 0;
	int64_t before = -1; /* records of its copy in a chain; -1: it is broken */
	uint32_t check = 0;
	struct record r;

	for (at = record_find(p, 0, &r); at < p->n; at = record_find(p, next, &r)) {
		/* What an earlier try left at the same place verifies too: the links tell. */
		if (r.link == 0)
			before = 0;
		else
			before = at == next && before >= 0 && r.link == check ? before + 1 : -1;
		check = (uint32_t)r.check;
		next = at + record_padded(r.bytes);
		if (r.type == RECORD_POINT)
			point_add(&x, &r, next, before);
	}
	if (x.copies > 0 && x.whole == 0 && x.last_end > 0)
		x.end = x.last_end;
	else if (x.copies > 0 && x.whole == 0)
		x.damaged = COPIES;
	return (x);
}

/*
 * Everything stands in it twice, and saying it twice changes nothing: of a batch with damage all
 * that verifies counts.
 */
int
state_load(struct stream *s, int folder, struct dropped_batch *dropped, struct err *err)
{
	struct record_bytes p = { .uid = s->uid, .file = RECORD_IN_STATE };
	struct entries e = { .stream = s };
	size_t at, next = 0;
	struct points points;
	struct record r;
	int result = 0;
	uint8_t *data = disk_load(s->store->disk, folder, "state", STATE_MAX, &p.n);

	if (data == NULL)
		return (err_sys(err, "state"));
	p.data = data;
	points = points_find(&p);
	p.n = points.end;
	for (at = record_find(&p, 0, &r); at < p.n && result == 0; at = record_find(&p, next, &r)) {
		next = at + record_padded(r.bytes);
		result = apply(&e, &r, err);
	}
	free(data);
	if (result == 0 && !e.point)
		return (err_set(err, "its state file is damaged"));
	s->files->state_bytes = points.end;
	s->files->state_live = points.first_end;
	s->files->smalls_peak = s->smalls->live_bytes;
	*dropped = points.last;
	small_written(s);
	residue_add(s, STORE_QUOTES_ANY);
	blocks_order(s);
	if (points.damaged >= COPIES)
		losses_add_removals(s);
	if (points.damaged > 0 || points.whole != COPIES) {
		stream_touch(s); /* the next checkpoint makes it whole again */
		stream_renew_state(s);
		store_report(s->store, points.damaged > 0, "stream %016" PRIx64 ": %u batches of its "
		    "state file are damaged, %u copies of the last one are whole", s->uid,
		    points.damaged, points.whole);
	}
	return (result);
}

int
state_identity(struct store *store, int folder, uint64_t uid, struct record *r, uint8_t **data)
{
	struct record_bytes p = { .uid = uid, .file = RECORD_IN_STATE };
	size_t at;

	*data = disk_load(store->disk, folder, "state", STATE_MAX, &p.n);
	if (*data == NULL)
		return (-1);
	p.data = *data;
	for (at = record_find(&p, 0, r); at < p.n;
	     at = record_find(&p, at + record_padded(r->bytes), r))
		if (r->type == RECORD_IDENTITY && r->seq == uid)
			return (0);
	free(*data);
	*data = NULL;
	return (-1);
}
