/*
 * Continues the existing journal at a start when the disk has no room for a rewrite, which writes a
 * full copy of every group and then frees all older records.
 *
 * If a crash has interrupted a rewrite, its copies take space beside the records that they were to
 * replace.  So that rewrite is finished from the exact byte at which it stopped.
 */
#include "config.h"

#include "natsd-raft/log/store_priv.h"

static uint64_t
image_bytes(const struct raft *r)
{
	return (IMAGE_FRAME + r->log.bytes + (r->snapshot == NULL ? 0 : r->snapshot->size));
}

static struct str
snapshot_record(const struct raft *r)
{
	return ((struct str){ (const char *)r->snapshot->bytes, r->snapshot->size });
}

/* Whether `part`, a copy of a group that a crash left unfinished in the journal, is a prefix of
 * `whole`: it is empty, or has the same snapshot followed by the first entries of `whole`, if
 * any. */
static bool
is_prefix(const struct raft *part, const struct raft *whole)
{
	const struct raft_entry *last = raft_entry(whole, part->log.last.index);

	if (part->snapshot == NULL)
		return (true);
	return (str_eq(snapshot_record(part), snapshot_record(whole)) &&
	    (part->log.last.index == part->snapshot->at.index || (last != NULL && last->term == part->log.last.term)));
}

/* `image` is a partly written copy of a group, found at the end of the journal after a crash.
 * Returns that group if writing the copy can be continued, else NULL. */
static struct stored_group *
interrupted_group(const struct raft_store *s, const struct stored_group *image)
{
	struct stored_group *g = image == NULL ? NULL : id_table_get(&s->by_key, image->key);

	if (g == NULL || g->generation == s->generation.number || g->in_memory || image->in_memory || image->has_gap ||
	    g->raft->snapshot == NULL)
		return (NULL);
	return (is_prefix(image->raft, g->raft) ? g : NULL);
}

/* Writes the record, or only its rest if the journal ends with its first bytes, `*begun`. */
static void
finish_record(struct stored_group *g, uint16_t type, struct str record, struct str *begun)
{
	size_t from = begun->n > 0 && begun->n < record.n && str_starts(record, *begun) ? begun->n : 0;

	(void)spool_write_from(&g->store->spool, type, g->key, &g->serial, record, from);
	*begun = STR_NONE;
}

static void
finish_image(struct stored_group *g, const struct replay_outcome *found)
{
	const struct raft *part = found->image->raft;
	uint64_t last = part->snapshot == NULL ? g->raft->snapshot->at.index : part->log.last.index;
	struct str begun = buf_str(&found->record);
	const struct raft_entry *e;

	g->serial = found->image->serial;
	if (part->snapshot == NULL)
		finish_record(g, RAFT_RECORD_SNAPSHOT, snapshot_record(g->raft), &begun);
	while ((e = raft_entry(g->raft, ++last)) != NULL)
		finish_record(g, RAFT_RECORD_ENTRY, (struct str){ (const char *)e->bytes, e->size }, &begun);
	raft_save_state(g->raft);
	store_end_image(g);
}

/* The bytes still to be written to finish the interrupted rewrite of all groups into the
 * journal. */
static uint64_t
missing_bytes(const struct raft_store *s, const struct replay_outcome *found)
{
	uint64_t bytes = 0, written = 0;
	const struct stored_group *g;

	TAILQ_FOREACH(g, &s->groups, link)
		if (g->generation != s->generation.number && !g->in_memory)
			bytes += image_bytes(g->raft);
	if (interrupted_group(s, found->image) != NULL)
		written = image_bytes(found->image->raft) + found->record.len;
	return (bytes > written ? bytes - written : 0);
}

void
resume_generation(struct raft_store *s, const struct replay_outcome *found)
{
	struct stored_group *g = interrupted_group(s, found->image);

	s->generation.is_inherited = true;
	s->generation.has_ended = !room_to_finish(s, missing_bytes(s, found));
	if (!s->generation.has_ended && g != NULL)
		finish_image(g, found);
	store_write_mark(s, RECORD_RESUMED, &(uint64_t){ 0 }, 0);
	s->generation.end = s->spool.written;
}

void
resume_save_groups(struct raft_store *s)
{
	struct stored_group *g;

	for (size_t at = 0; (g = id_table_next(&s->by_key, &at)) != NULL;) {
		if (g->in_memory || g->raft->snapshot == NULL)
			store_write_image(g);
		else
			raft_save_state(g->raft);
	}
}
