/*
 * Block files that cannot be opened or read.  Their messages are not lost, since the fault may pass.
 *
 * A stream is reported when its first block fails, and again when none is left.  Only the retry clears a block, by
 * reading all of it: a message that is served says nothing about the others, and the report would come and go.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "natsd-js/store/block/block.h"

#define RETRY_MS 1000
#define BLOCKS_A_STEP 32u

static bool
is_reported(const struct stream *s)
{
	return (s->blocks->read_error[0] != '\0' && !stream_is_offline(s));
}

const char *
stream_unreadable(const struct stream *s)
{
	if (!is_reported(s))
		return (NULL);
	steps_take(s->blocks->count / BLOCKS_A_STEP);
	for (uint32_t i = 0; i < s->blocks->count; i++)
		if (s->blocks->list[i]->unreadable)
			return (s->blocks->read_error);
	return (NULL);
}

bool
store_has_unreadable(const struct store *store)
{
	return (store->blocks->retry.wanted || store->blocks->retry.uid != 0);
}

static void
report_fault(const struct stream *s, const char *why)
{
	const struct store_options *o = &s->store->options;
	char text[1024];

	if (o->fault == NULL)
		return;
	snprintf(text, sizeof(text), "stream %016" PRIx64 " (" STR_FMT " > " STR_FMT ") cannot be read: %s", s->uid,
	    STR_ARG(s->account), STR_ARG(s->name), why);
	o->fault(o->arg, text);
}

/* These errors say nothing about the file. */
static bool
is_passing(int error)
{
	return (error == 0 || error == ENOMEM || error == EMFILE || error == ENFILE || error == EINTR ||
	    error == ETIMEDOUT || bounded_reads_are_late());
}

/* A ghost is no part of its stream any more: the snapshot that reads it fails by itself. */
void
block_read_failed(struct block *b, const struct err *why)
{
	struct stream *s = b->stream;

	if (b->ghost || is_passing(why->sys))
		return;
	if (!is_reported(s))
		report_fault(s, why->text);
	snprintf(s->blocks->read_error, sizeof(s->blocks->read_error), "%.119s", why->text);
	stream_count_fault(s);
	b->unreadable = s->store->blocks->retry.wanted = true;
	store_handles_drop(s->store, s->uid, b->number); /* another file may take its place */
}

/* ---- the retry ---- */

static int
ignore_record(void *arg, const struct record *r, uint32_t offset)
{
	(void)arg;
	(void)r;
	(void)offset;
	return (0);
}

/* A missing file stays a fault until a reader declares its messages lost.  The retry must not do that, since an
 * operator may be about to put the file back. */
static enum result
read_again(struct block *b)
{
	struct err why;

	if (block_open(b, &why) == 0 || (why.sys == ENOENT && b->live == 0))
		return (block_scan(b, ignore_record, NULL, NULL, NULL));
	block_read_failed(b, &why);
	return (RESULT_ERROR);
}

/* Up to the first block that fails again. */
static enum result
retry_stream(struct stream *s, uint64_t began)
{
	steps_take(s->blocks->count / BLOCKS_A_STEP);
	for (uint32_t i = 0; i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];

		if (!b->unreadable)
			continue;
		if (STORE_TRY(read_again(b)) != RESULT_OK) {
			s->store->blocks->retry.wanted = true;
			return (RESULT_OK);
		}
		b->unreadable = false;
		if (slice_is_over(began))
			return (RESULT_AGAIN);
	}
	s->blocks->read_error[0] = '\0';
	store_report(s->store, false, "stream %016" PRIx64 " can be read again", s->uid);
	return (RESULT_OK);
}

void
store_want_retry(struct store *store)
{
	store->blocks->retry.wanted = true;
}

bool
store_retry_reads(struct store *store, struct mono now)
{
	struct read_retry *x = &store->blocks->retry;
	uint64_t began = steps_taken();
	struct stream *s;

	if (!store_has_unreadable(store) || mono_before(now, x->at) || bounded_reads_are_stuck())
		return (false);
	if ((s = store_by_uid(store, x->uid)) == NULL) {
		s = store->all;
		x->wanted = false;
	}
	for (; s != NULL; s = s->next_all) {
		x->uid = s->uid;
		if (slice_is_over(began) || (is_reported(s) && is_unfinished(retry_stream(s, began))))
			return (false);
		steps_take(1);
	}
	x->uid = 0;
	x->at = mono_add_ms(now, RETRY_MS);
	return (true);
}
