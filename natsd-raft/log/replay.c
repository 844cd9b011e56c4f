/*
 * Reads the journal at the start.  A complete *image*, the full copy of a group's state, replaces
 * all earlier records of that group.  Records of a group without an image are obsolete and skipped.
 * After a gap in a group's records only its term and vote are taken.  Damage does not tell whose
 * records it hit, so every group is then marked as having possibly lost data.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-raft/log/store_priv.h"

struct replay {
	struct raft_store *store;
	struct stored_group *image; /* the group whose full copy is being read, or NULL */
	struct buf record;	    /* the pieces of a split record that were read so far */
	uint16_t last_type;
	bool damaged, suspended;
};

static void
drop_image(struct replay *r)
{
	store_group_free(r->image);
	r->image = NULL;
}

static void
begin_image(struct replay *r, uint32_t serial, struct rd *in)
{
	uint8_t flags = rd_u8(in);
	struct str name = rd_str16(in);

	drop_image(r);
	r->record.len = 0;
	if (!wire_group_valid(name))
		return;
	r->image = store_group_new(r->store, name);
	r->image->serial = serial;
	r->image->raft->mode.in_memory = r->image->in_memory = (flags & IMAGE_IN_MEMORY) != 0;
}

static void
end_image(struct replay *r)
{
	store_drop(id_table_get(&r->store->by_key, r->image->key));
	store_list(r->image);
	r->image = NULL;
}

static void
restore(struct stored_group *g, uint16_t type, struct str record)
{
	/* For an in-memory group without a stored log, only term and vote are valid. */
	bool only_votes = g->in_memory && g->raft->snapshot == NULL && type == RAFT_RECORD_STATE;

	if (!only_votes && !g->has_gap && raft_restore(g->raft, type, record) != 0)
		g->has_gap = true;
	if (only_votes || (g->has_gap && type == RAFT_RECORD_STATE))
		(void)raft_restore_state(g->raft, record, true);
}

static void
add_piece(struct replay *r, struct stored_group *g, uint16_t type, uint8_t flags, struct str piece)
{
	if ((flags & PIECE_FIRST) != 0)
		r->record.len = 0;
	if (flags != (PIECE_FIRST | PIECE_LAST))
		must(buf_add_str(&r->record, piece));
	if ((flags & PIECE_LAST) == 0)
		return;
	restore(g, type, flags == (PIECE_FIRST | PIECE_LAST) ? piece : buf_str(&r->record));
	r->record.len = 0;
}

/*
 * Restores from a replayed record the time at which this server became a group's leader.
 * RECORD_TAKEOVER has the time for one group.  Journals of earlier releases have only one time for
 * all groups, in RECORD_SUSPENDED.
 */
static void
restore_leader_start_times(struct replay *r, uint16_t type, struct rd *in)
{
	struct stored_group *g;

	if (r->suspended && r->last_type != RECORD_TAKEOVER) {
		int64_t latest = (int64_t)rd_u64(in);

		TAILQ_FOREACH(g, &r->store->groups, link)
			g->took_over_at = latest;
	} else if (type == RECORD_TAKEOVER && rd_u64(in) == r->store->options.server_run &&
	    (g = id_table_get(&r->store->by_key, rd_u64(in))) != NULL) {
		g->took_over_at = (int64_t)rd_u64(in);
	}
	r->last_type = type;
}

/* Reads the key id that follows the time in RECORD_SUSPENDED; 0 if an earlier release wrote the
 * record without it. */
static uint64_t
wiped_key_id(struct rd in)
{
	(void)rd_u64(&in);
	return (rd_u64(&in));
}

static int
on_record(void *arg, const struct journal_entry *record, struct err *e)
{
	struct rd in = rd_of(record->payload.p, record->payload.n);
	uint32_t serial = rd_u32(&in);
	uint8_t flags = rd_u8(&in);
	struct replay *r = arg;
	struct stored_group *g;

	r->suspended =
	    record->type == RECORD_SUSPENDED && rd_u64(&in) == r->store->options.server_run;
	r->store->wiped_key_id = r->suspended ? wiped_key_id(in) : 0;
	restore_leader_start_times(r, record->type, &in);
	if (record->type == RECORD_STARTED && rd_u64(&in) > STORE_VERSION)
		return (err_set(e, "it was written by a newer natsd; install that version again"));
	if (record->type == RECORD_STARTED) {
		r->store->generation.number++;
		r->store->generation.releases = record->commit - 1;
	}
	if (record->type == RECORD_IMAGE) {
		begin_image(r, serial, &in);
		return (0);
	}
	if (r->image != NULL && r->image->key != record->owner)
		drop_image(r);
	g = r->image != NULL ? r->image : id_table_get(&r->store->by_key, record->owner);
	if (g == NULL)
		return (0);
	g->has_gap |= serial != ++g->serial;
	if (record->type == RECORD_IMAGE_END && g == r->image)
		end_image(r);
	else if (record->type == RECORD_DELETE && g != r->image)
		store_drop(g);
	else
		add_piece(r, g, record->type, flags, rd_bytes(&in, rd_left(&in)));
	return (0);
}

static void
on_report(void *arg, bool damage, const char *text)
{
	struct replay *r = arg;

	r->damaged |= damage;
	if (damage)
		log_error("Raft log is damaged, groups will catch up from their peers: %s", text);
	else
		log_info("Raft log: %s", text);
}

struct journal *
store_replay(struct raft_store *s, struct disk *disk, struct replay_outcome *outcome, struct err *e)
{
	struct journal_options options = { .segment_bytes = s->options.segment_bytes,
		.first_bytes = MIN(FIRST_SEGMENT_BYTES, s->options.segment_bytes),
		.segments = JOURNAL_SEGMENTS_MAX,
		.policy = JOURNAL_DURABLE,
		.witnessed = true,
		.keys = s->options.keys,
		.upkeep = log_reserve_work, .upkeep_arg = &s->reserve };
	struct replay r = { .store = s, .record = BUF_INIT(2 * RAFT_SNAPSHOT_MAX) };
	struct journal_replay replay = { .apply = on_record, .report = on_report, .arg = &r };
	struct journal *j = journal_open(disk, DISK_ROOT, &options, &replay, e);
	struct stored_group *g;

	*outcome = (struct replay_outcome){ .suspended = r.suspended && !r.damaged, .damaged = r.damaged,
		.image = r.image, .record = r.record };
	TAILQ_FOREACH(g, &s->groups, link) {
		if (r.damaged || g->has_gap)
			raft_mark_data_loss(g->raft);
		outcome->damaged |= g->has_gap;
	}
	return (j);
}

void
replay_outcome_free(struct replay_outcome *outcome)
{
	store_group_free(outcome->image);
	buf_free(&outcome->record);
}
