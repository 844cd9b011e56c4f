/*
 * Early writes: messages that another log has made durable skip the journal.
 *
 * Nobody waits for their commit, so it stays open for a while.  Meanwhile the thread of the jobs writes
 * and syncs the tails of busy streams.  Each record of the open commit that is then in its block file
 * is cut down to the head that a large record has (large.h).  If the write fails, or the commit is
 * submitted first, the record stays whole.
 */
#include "config.h"

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/checkpoint/checkpoint.h"

#define PLACE_BYTES (LARGE_PAYLOAD - RECORD_HEAD)

static bool
is_ready(const struct stream *s)
{
	const struct early *e = &s->blocks->early;

	return (e->on && e->staged >= early_bytes(s->store) && e->ticket == journal_ticket(s->store->writer) &&
	    s->writes == WRITES_GOOD && stream_has_folder(s) && stream_fenced(s) == NULL);
}

/* The bytes are compared, since a message may have been erased before its block was written. */
static bool
block_holds(const struct job_block *b, uint32_t number, uint32_t at, struct str record)
{
	return (b->done && b->number == number && at >= b->at && at + record.n <= b->end &&
	    memcmp(b->bytes.data + (at - b->at), record.p, RECORD_HEAD) == 0);
}

static bool
shorten(void *jobs, struct journal_entry *e)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	uint32_t number, at;
	struct str record;

	if (e->type != STORE_J_MESSAGE || e->payload.n < PLACE_BYTES + EARLY_RECORD_MIN)
		return (false);
	number = rd_u32(&in);
	at = rd_u32(&in);
	record = rd_bytes(&in, rd_left(&in));
	for (const struct job *j = jobs; j != NULL; j = j->next)
		for (uint32_t i = 0; j->uid == e->owner && i < j->blocks.tail_count; i++)
			if (block_holds(&j->blocks.tails[i], number, at, record)) {
				e->type = STORE_J_LARGE;
				e->payload.n = LARGE_PAYLOAD;
				return (true);
			}
	return (false);
}

static bool
early_run(struct errand *errand)
{
	struct job_group *g = (struct job_group *)errand;
	unsigned open = 0;
	struct err err;

	job_group_open(g);
	for (struct job *j = g->jobs; j != NULL; j = j->next)
		if (!j->failed && job_blocks_write(g->at->store, j->folder, &j->blocks, &open, &err) != 0)
			job_fail(j, &err);
	for (struct job *j = g->jobs; j != NULL; j = j->next)
		if (job_blocks_sync(g->at->disk, &j->blocks, &err) != 0)
			job_fail(j, &err);
	for (struct job *j = g->jobs; j != NULL; j = j->next)
		if (j->folder >= 0 && job_blocks_name(g->at->disk, j->folder, &j->blocks, false, &err) != 0)
			job_fail(j, &err);
	job_group_close(g);
	return (true);
}

/* The journal gets what was not written, and the next checkpoint moves it to other files. */
static void
early_end(struct errand *errand, struct store *store)
{
	struct job_group *g = (struct job_group *)errand;

	if (store != NULL) {
		journal_shorten(store->writer, shorten, g->jobs);
		store->checkpoint->early_closed = store->checkpoint->early_closing;
		store->checkpoint->writes_early = false;
	}
	for (struct job *j = g->jobs; j != NULL && store != NULL; j = j->next) {
		struct stream *s = store_by_uid(store, j->uid);

		early_landed(store, &j->blocks);
		if (s == NULL || !j->failed)
			continue;
		space_failed(store, &j->err);
		stream_failed(s, &j->err, mono_now());
		(void)store_cut_soon(store);
	}
	job_group_free(store, g);
}

struct errand *
early_errand(struct store *store)
{
	struct job_group *g;

	early_begin(store);
	if (store->cut_failed || store_is_full(store) ||
	    (g = job_group_new(store, (struct errand){ .run = early_run, .end = early_end })) == NULL)
		return (NULL);
	for (struct stream *s = store->dirty; s != NULL && g->count < JOB_STREAMS; s = s->next_dirty) {
		struct job *j = is_ready(s) ? job_new(s, sizeof(*j)) : NULL;

		if (j != NULL && early_cut(s, &j->blocks))
			job_group_append(g, j);
		else if (j != NULL)
			job_free(NULL, j);
	}
	store->checkpoint->writes_early = g->count > 0;
	return (job_group_errand(g));
}

bool
store_finishes_early(struct store *store)
{
	struct checkpoint *c = store->checkpoint;

	c->early_closing = journal_ticket(store->writer);
	return (c->early_closed != c->early_closing &&
	    (c->writes_early || (store->blocks->early_wanted && checkpoint_runs(store))));
}
