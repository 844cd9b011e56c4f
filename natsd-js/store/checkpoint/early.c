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

struct job *
early_jobs(struct store *store, uint32_t *count)
{
	struct job *first = NULL, **end = &first;

	*count = 0;
	early_begin(store);
	if (store->cut_failed || store_is_full(store))
		return (NULL);
	for (struct stream *s = store->dirty; s != NULL; s = s->next_dirty) {
		if (!is_ready(s) || (*end = cut_early(s)) == NULL)
			continue;
		end = &(*end)->next;
		++*count;
	}
	return (first);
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

void
early_shorten(struct store *store, struct job *list)
{
	journal_shorten(store->writer, shorten, list);
}

bool
store_finishes_early(struct store *store)
{
	struct checkpoint *c = store->checkpoint;

	c->early_closing = journal_ticket(store->writer);
	return (c->early_closed != c->early_closing &&
	    (c->writes_early || (store->blocks->early_wanted && checkpoint_runs(store))));
}
