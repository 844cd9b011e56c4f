/*
 * Limits: what may come in, and what must go.
 */
#include "config.h"

#include <sys/param.h>

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/change/change.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/find/find.h"
#include "natsd-js/store/find/walk.h"

#define RANGE_MOST 32u /* sequences that are removed between two looks at the commit's room */

static bool
subject_is_full(const struct subject_sum *sum, const struct stream_limits *l)
{
	return (l->max_per_subject > 0 && sum != NULL && sum->count >= l->max_per_subject);
}

/* What nats-server counts for the oldest message of the subject; 0 when it cannot be told. */
static uint64_t
first_bytes(struct stream *s, struct subject_sum *sum)
{
	struct store_message m;

	if (subject_settle(s, sum, NULL) != RESULT_OK ||
	    stream_load(s, sum->first, &m, NULL) != RESULT_OK)
		return (0);
	return (stream_message_size(s, &m));
}

/*
 * With a limit per subject and without discard_new_per_subject the message takes the place of the
 * oldest of its subject: the number of messages does not grow, and the bytes only by the
 * difference.
 */
const char *
stream_admits(struct stream *s, const struct stream_limits *l, const struct store_message *m)
{
	bool by_subject = l->discard_new && l->max_per_subject > 0;
	struct subject_sum *sum = by_subject ? stream_sum(s, m->subject) : NULL;
	bool full = subject_is_full(sum, l);
	uint64_t bytes = stream_message_size(s, m);

	if (l->max_msg_size > 0 && m->headers.n + m->payload.n > l->max_msg_size)
		return ("message size exceeds maximum allowed");
	if (!l->discard_new)
		return (NULL);
	if (stream_awaits_repair(s))
		return ("the messages cannot be counted until this replica is repaired");
	if (by_subject && s->sums->doubtful)
		return ("the messages of the subject cannot be counted");
	if (full && l->discard_new_per_subject)
		return ("maximum messages per subject exceeded");
	if (l->max_msgs > 0 && s->messages >= l->max_msgs && !full)
		return ("maximum messages exceeded");
	if (l->max_bytes > 0 && s->bytes + bytes > l->max_bytes &&
	    !(full && first_bytes(s, sum) >= bytes))
		return ("maximum bytes exceeded");
	return (NULL);
}

struct enforcing {
	struct stream *stream;
	struct err *err;
	unsigned steps;
	uint64_t began;
};

static enum result
remove_range(struct enforcing *e, uint64_t first, uint64_t last, enum removal why)
{
	enum result result = store_slice_step(e->stream->store, &e->steps, e->err);

	if (result != RESULT_OK)
		return (result);
	e->stream->removal->why = why;
	result = stream_remove_range(e->stream, first, last, e->err);
	e->stream->removal->why = REMOVAL_ASKED;
	return (result);
}

static enum result
enforce_subject(struct enforcing *e, struct str subject, uint64_t max)
{
	struct subject_sum *sum;
	enum result result = RESULT_OK;

	while (result == RESULT_OK) {
		uint64_t before = e->stream->messages;

		sum = stream_sum(e->stream, subject);
		if (bounded_reads_are_late())
			return (read_is_late(e->err));
		e->stream->removal->limit_missed |= e->stream->sums->doubtful;
		if (sum == NULL || sum->count <= max)
			break;
		result = subject_settle(e->stream, sum, e->err);
		if (result == RESULT_OK)
			result = remove_range(e, sum->first, sum->first, REMOVAL_MAX_PER_SUBJECT);
		if (result == RESULT_OK && e->stream->messages == before) /* the sum counts a message that is not there */
			recount_request(e->stream);
	}
	return (result);
}

struct over { /* the search for subjects with too many messages; kept from one slice to the next */
	uint64_t max;
	struct walk *walk;
	bool ended;
	struct buf texts; /* a length and the text of each that was found */
	size_t at;	  /* the first one that is not done */
	bool failed;
};

#define OVER_BYTES (64u << 10) /* of subjects that are collected before their messages are removed */

void
over_forget(struct stream *s)
{
	if (s->removal->over == NULL)
		return;
	walk_free(s->removal->over->walk);
	buf_free(&s->removal->over->texts);
	free(s->removal->over);
	s->removal->over = NULL;
}

static bool
over_collect(void *arg, struct str subject, const struct sum *sum)
{
	struct over *o = arg;
	struct wr out;
	uint8_t *p;

	if (sum->count <= o->max)
		return (true);
	p = buf_room(&o->texts, 2 + subject.n);
	o->failed = p == NULL;
	if (o->failed)
		return (false);
	out = wr_of(p, 2 + subject.n);
	wr_str16(&out, subject);
	o->texts.len += 2 + subject.n;
	return (o->texts.len < OVER_BYTES);
}

static struct over *
over_begin(struct stream *s, uint64_t max)
{
	over_forget(s);
	s->removal->over = malloc(sizeof(*s->removal->over));
	if (s->removal->over == NULL)
		return (NULL);
	*s->removal->over = (struct over){ .max = max, .texts = BUF_INIT(4 * (size_t)OVER_BYTES),
		.walk = walk_new(s, NULL, FILTER_ALL, over_collect, s->removal->over) };
	if (s->removal->over->walk == NULL)
		over_forget(s);
	return (s->removal->over);
}

static enum result
enforce_collected(struct enforcing *e, struct over *o)
{
	while (o->at < o->texts.len) {
		struct rd in = rd_of(o->texts.data + o->at, o->texts.len - o->at);
		struct str subject = rd_str16(&in);
		enum result result = enforce_subject(e, subject, o->max);

		if (result != RESULT_OK)
			return (result);
		o->at += 2 + subject.n;
		steps_take(1);
		if (o->at < o->texts.len && slice_is_over(e->began))
			return (store_unfinished(e->err));
	}
	o->at = o->texts.len = 0;
	return (RESULT_OK);
}

/* A visitor may not remove, so the walk and the removals take turns. */
static enum result
enforce_all(struct enforcing *e, uint64_t max)
{
	struct stream *s = e->stream;
	struct over *o = s->removal->over != NULL && s->removal->over->max == max ? s->removal->over : over_begin(s, max);
	enum result result = o == NULL ? store_no_memory(e->err) : enforce_collected(e, o);

	while (result == RESULT_OK && !o->ended) {
		result = walk_run(o->walk, UINT64_MAX, e->err);
		o->ended = result == RESULT_OK;
		if (o->failed)
			result = store_no_memory(e->err);
		if (result == RESULT_ERROR || result == RESULT_NONE) {
			over_forget(s);
			return (result == RESULT_NONE ? store_unfinished(e->err) : result);
		}
		result = enforce_collected(e, o);
		if (result == RESULT_OK && !o->ended && steps_spent())
			result = store_unfinished(e->err);
	}
	return (result);
}

static enum result
enforce_subjects(struct enforcing *e, const struct str *subject, uint64_t max)
{
	if (max == 0)
		return (RESULT_OK);
	return (subject != NULL ? enforce_subject(e, *subject, max) : enforce_all(e, max));
}

/* Removes at least one message. */
static enum result
remove_oldest(struct enforcing *e, uint64_t most, enum removal why)
{
	uint64_t first, last, had = e->stream->messages;
	enum result result = stream_live_next(e->stream, 0, &first, e->err);

	if (result != RESULT_OK || first == 0)
		return (result);
	if (most == 1)
		return (remove_range(e, first, first, why));
	if (e->steps > 0 && steps_spent())
		return (store_unfinished(e->err));
	last = removal_part_end(e->stream, first, first + MIN(most, RANGE_MOST) - 1);
	result = remove_range(e, first, last, why);
	e->steps += (unsigned)(had - e->stream->messages);
	return (result);
}

/* The end of the last block of which the limits leave nothing; 0: there is none. */
static uint64_t
excess_blocks_end(const struct stream *s, const struct stream_limits *l, enum removal *why)
{
	uint64_t messages = s->messages, bytes = s->bytes, end = 0;

	for (uint32_t i = 0; i + 1 < s->blocks->count; i++) {
		const struct block *b = s->blocks->list[i];

		messages -= b->live;
		bytes -= MIN(b->bytes, bytes);
		if (l->max_msgs > 0 && messages >= l->max_msgs)
			*why = REMOVAL_MAX_MSGS;
		else if (l->max_bytes > 0 && bytes >= l->max_bytes)
			*why = REMOVAL_MAX_BYTES;
		else
			break;
		end = b->last;
	}
	return (end);
}

static enum result
remove_excess_blocks(struct enforcing *e, const struct stream_limits *l)
{
	struct stream *s = e->stream;
	enum removal why = REMOVAL_MAX_MSGS;
	uint64_t last = excess_blocks_end(s, l, &why);
	enum result result;

	if (last == 0 || stream_lost(s) > 0 || s->sums->doubtful || !removal_is_unread(s, s->blocks->list[0]->first, last))
		return (RESULT_OK);
	result = remove_range(e, s->blocks->list[0]->first, last, why);
	return (result == RESULT_OK ? store_unfinished(e->err) : result); /* the recount comes next */
}

static enum result
enforce(struct stream *s, const struct stream_limits *l, const struct str *subject, struct err *err)
{
	struct enforcing e = { .stream = s, .err = err, .began = steps_taken() };
	enum result result = enforce_subjects(&e, subject, l->max_per_subject);

	/* Who wants the new ones refused keeps what was there before the limit. */
	if (l->discard_new)
		return (result);
	if (result == RESULT_OK && subject == NULL)
		result = remove_excess_blocks(&e, l);
	while (result == RESULT_OK && l->max_msgs > 0 && s->messages > l->max_msgs)
		result = remove_oldest(&e, subject == NULL ? s->messages - l->max_msgs : 1, REMOVAL_MAX_MSGS);
	while (result == RESULT_OK && l->max_bytes > 0 && s->bytes > l->max_bytes &&
	    s->messages > 0)
		result = remove_oldest(&e, 1, REMOVAL_MAX_BYTES);
	return (result);
}

bool
stream_misses_limit(const struct stream *s)
{
	return (s->removal->limit_missed);
}

enum result
stream_enforce(struct stream *s, const struct stream_limits *l, const struct str *subject,
    struct err *err)
{
	enum result result;

	if (s->removal->limit_missed && !s->sums->doubtful)
		subject = NULL;
	result = enforce(s, l, subject, err);
	if (subject == NULL && result == RESULT_OK && !s->sums->doubtful)
		s->removal->limit_missed = false;
	/* Until now it remembered that the subjects were done. */
	if (subject == NULL && !is_unfinished(result))
		over_forget(s);
	return (result);
}
