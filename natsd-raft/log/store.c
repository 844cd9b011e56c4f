#include "config.h"

#include <sys/param.h>

#include <poll.h>

#include "common/reserve/reserve.h"
#include "natsd-raft/log/store_priv.h"

#define WAIT_MS 2000
#define REVIEW_MS 5000
/* The journal counts as idle if less than this is written in REVIEW_MS. */
#define QUIET_BYTES ((uint64_t)256 << 10)
/* To free old journal segments, each group's full state is written again.  That pauses while this
 * many bytes are unsynced, since new log records queue behind them. */
#define IMAGES_AHEAD ((uint64_t)2 << 20)

/* ---- groups ---- */

struct stored_group *
store_group_new(struct raft_store *s, struct str name)
{
	struct stored_group *g = must_have(malloc(sizeof(*g)));

	*g = (struct stored_group){ .store = s, .key = raft_key(name),
		.generation = s->generation.number };
	g->raft = raft_new(s->host, name, g);
	return (g);
}

void
store_group_free(struct stored_group *g)
{
	if (g != NULL)
		raft_free(g->raft);
	free(g);
}

void
store_list(struct stored_group *g)
{
	must(id_table_put(&g->store->by_key, g->key, g));
	TAILQ_INSERT_TAIL(&g->store->groups, g, link);
}

void
store_drop(struct stored_group *g)
{
	if (g == NULL)
		return;
	id_table_remove(&g->store->by_key, g->key);
	TAILQ_REMOVE(&g->store->groups, g, link);
	store_group_free(g);
}

struct stored_group *
raft_store_find(const struct raft_store *s, struct str name)
{
	struct stored_group *g = id_table_get(&s->by_key, raft_key(name));

	return (g != NULL && str_eq(name, str_of(g->raft->name)) ? g : NULL);
}

/* ---- writing ---- */

static uint64_t
write_record(struct stored_group *g, uint16_t type, struct str record)
{
	return (spool_write(&g->store->spool, type, g->key, &g->serial, record));
}

void
store_write_mark(struct raft_store *s, uint16_t type, const uint64_t *words, size_t count)
{
	uint32_t serial = 0;

	(void)spool_write(&s->spool, type, 0, &serial, (struct str){ (const char *)words, count * sizeof(*words) });
}

uint64_t
raft_store_write(void *ctx, struct raft *raft, uint16_t type, struct str record)
{
	struct stored_group *g = raft->owner;

	(void)ctx;
	if (g->in_memory && type != RAFT_RECORD_STATE && !g->store->suspending)
		return (0);
	return (write_record(g, type, record));
}

void
store_write_image(struct stored_group *g)
{
	struct raft_store *s = g->store;
	uint64_t before = s->spool.written;
	char head[3 + GROUP_NAME_MAX];
	struct wr out = wr_of(head, sizeof(head));

	wr_u8(&out, g->in_memory ? IMAGE_IN_MEMORY : 0);
	wr_str16(&out, str_of(g->raft->name));
	(void)write_record(g, RECORD_IMAGE, (struct str){ head, wr_len(&out) });
	raft_save(g->raft);
	if (g->generation != s->generation.number)
		s->generation.image_bytes += s->spool.written - before;
	store_end_image(g);
}

void
store_end_image(struct stored_group *g)
{
	struct raft_store *s = g->store;

	(void)write_record(g, RECORD_IMAGE_END, STR(""));
	if (g->generation == s->generation.number)
		return;
	g->generation = s->generation.number;
	s->generation.end = s->spool.written;
	TAILQ_REMOVE(&s->groups, g, link);
	TAILQ_INSERT_TAIL(&s->groups, g, link);
}

struct stored_group *
raft_store_create(struct raft_store *s, struct str name, const struct wire_members *members,
    bool doubt, bool in_memory)
{
	struct stored_group *g = raft_store_find(s, name);

	if (g == NULL && id_table_get(&s->by_key, raft_key(name)) != NULL)
		return (NULL);
	if (g == NULL) {
		g = store_group_new(s, name);
		store_list(g);
	}
	if (g->raft->snapshot == NULL) {
		g->in_memory = in_memory;
		raft_create(g->raft, members, doubt);
		store_write_image(g);
	}
	return (g);
}

struct stored_group *
raft_store_first(const struct raft_store *s)
{
	return (TAILQ_FIRST(&s->groups));
}

void
raft_store_delete(struct stored_group *g)
{
	(void)write_record(g, RECORD_DELETE, STR(""));
	store_drop(g);
}

/* ---- rewriting all groups, to free old journal segments ---- */

static void
begin_generation(struct raft_store *s)
{
	s->generation.number++;
	s->generation.start = s->spool.written;
	s->generation.image_bytes = 0;
	s->generation.releases = journal_synced(s->spool.journal);
	s->generation.has_ended = s->generation.is_inherited = false;
	store_write_mark(s, RECORD_STARTED, &(uint64_t){ htole64(STORE_VERSION) }, 1);
	s->generation.end = s->spool.written;
}

static bool
lacks_images(const struct raft_store *s)
{
	const struct stored_group *oldest = TAILQ_FIRST(&s->groups);

	return (oldest != NULL && oldest->generation != s->generation.number);
}

/*
 * Whether to begin a new generation of the journal: write a full copy of every group, and free all
 * older records.
 *
 * That is due when the bytes written in this generation, plus a sector of padding per commit, are
 * large compared with the copies.  Copies thus make up at most a third of all writes, or half on a
 * nearly full disk, and none are made while the logs only grow.  If the logs are small, as after a
 * compaction, copying is cheap and is done before options.generation_bytes is reached.
 */
static bool
generation_is_due(const struct raft_store *s)
{
	uint64_t commits = journal_synced(s->spool.journal) - s->generation.releases;
	uint64_t bytes = s->spool.written - s->generation.start + commits * DISK_SECTOR;

	if (s->generation.is_inherited || room_runs_out(s, bytes))
		return (true);
	if (room_is_crowded(s) && bytes >= MIN(s->options.segment_bytes, MAX(s->host->free_bytes, QUIET_BYTES)) + 2 * room_held_bytes(s))
		return (true);
	return (bytes >= MAX(s->options.generation_bytes, 3 * MAX(s->generation.image_bytes, room_held_bytes(s) / 2)) ||
	    bytes >= MAX(s->options.generation_bytes / 16, 10 * room_held_bytes(s)));
}

/* Whether the journal has been nearly idle since the last call, and is much larger than what the
 * groups hold. */
static bool
is_oversized(struct raft_store *s)
{
	bool quiet = s->spool.written - s->reviewed < QUIET_BYTES;

	s->reviewed = s->spool.written;
	return (quiet && !s->spool.is_cramped && journal_bytes(s->spool.journal) > 8 * QUIET_BYTES + 10 * room_held_bytes(s));
}

static void
continue_generation(struct raft_store *s)
{
	uint64_t synced = spool_synced(&s->spool);

	while (lacks_images(s) && s->generation.end < synced + IMAGES_AHEAD)
		store_write_image(TAILQ_FIRST(&s->groups));
	if (!lacks_images(s) && s->generation.end <= synced) {
		journal_release(s->spool.writer, s->generation.releases);
		s->generation.has_ended = true;
	}
}

/* ---- syncing ---- */

static void
submit(struct raft_store *s)
{
	spool_submit(&s->spool, false);
	while (s->options.bell == NULL && journal_run(s->spool.journal) == JOURNAL_RAN)
		spool_submit(&s->spool, false);
}

static void
sync_here(void *journal)
{
	journal_run_here(journal);
}

void
raft_store_submit(struct raft_store *s)
{
	bool review = s->host->now >= s->review_at;

	if (review)
		s->review_at = s->host->now + REVIEW_MS;
	/* Delete spare journal segments, unless the disk is nearly full: another program could then
	 * take the freed space. */
	if (review && !s->spool.is_cramped)
		journal_trim(s->spool.journal);
	journal_be_frugal(s->spool.journal, room_is_crowded(s) && !s->spool.is_cramped);
	if (log_reserve_wants_work(&s->reserve, room_held_bytes(s) + s->host->backlog_bytes, s->host->free_bytes, s->host->now)) {
		/* If the reserve is about to shrink, its new size limits the unsynced entries from now on. */
		s->host->reserve_bytes = room_in_reserve(s);
		journal_want_upkeep(s->spool.journal);
	}
	if (s->generation.has_ended && (generation_is_due(s) || (review && is_oversized(s))) && room_to_rewrite(s))
		begin_generation(s);
	if (!s->generation.has_ended)
		continue_generation(s);
	if (s->options.adopt != NULL && spool_is_light(&s->spool) &&
	    s->options.adopt(s->options.ctx, sync_here, s->spool.journal))
		spool_submit(&s->spool, true);
	else
		submit(s);
}

uint64_t
raft_store_synced(struct raft_store *s)
{
	return (spool_synced(&s->spool));
}

bool
raft_store_error(struct raft_store *s, struct err *e)
{
	return (journal_error(s->spool.journal, e));
}

static bool
wait_for_disk(struct raft_store *s)
{
	struct mono until = mono_add_ms(mono_now(), WAIT_MS);

	while (mono_before(mono_now(), until) && !raft_store_error(s, NULL)) {
		submit(s);
		if (spool_synced(&s->spool) == s->spool.written)
			return (true);
		(void)poll(NULL, 0, 1);
	}
	return (false);
}

/* ---- opening and closing ---- */

/*
 * Writes the first journal records after the replay.  If the journal ends with the mark of an
 * orderly restart, leaders keep their terms, but only once a newer record is durable, so that the
 * next start cannot use the same mark again.  Then every group is written in full, which frees the
 * segments of earlier runs.  On a full disk, a rewrite that a crash has interrupted is finished
 * first.
 */
static void
begin_writing(struct raft_store *s, const struct replay_outcome *found)
{
	struct stored_group *g;

	raft_store_measure(s);
	if (found->damaged || (room_to_rewrite(s) && !(s->spool.is_cramped && lacks_images(s))))
		begin_generation(s);
	else
		resume_generation(s, found);
	if (!found->suspended || !wait_for_disk(s)) {
		TAILQ_FOREACH(g, &s->groups, link) {
			raft_interrupted(g->raft);
			if (g->in_memory)
				raft_forget(g->raft);
		}
	}
	if (s->generation.is_inherited)
		resume_save_groups(s);
	while (!s->generation.has_ended && lacks_images(s))
		store_write_image(TAILQ_FIRST(&s->groups));
	submit(s);
}

static int
open_journal(struct raft_store *s, struct disk *disk, struct replay_outcome *found, struct err *e)
{
	const struct doorbell *bell = s->options.bell;
	struct journal *j = log_reserve_open(&s->reserve, disk, e) != 0 ? NULL : store_replay(s, s->reserve.disk, found, e);

	if (j == NULL)
		return (-1);
	s->spool.journal = j;
	s->spool.writer = must_have(journal_writer_new(j, bell != NULL ? bell : &DOORBELL_NONE));
	return (bell != NULL ? journal_start(j, e) : 0);
}

struct raft_store *
raft_store_open(struct disk *disk, struct raft_host *host, const struct raft_store_options *options,
    struct err *e)
{
	struct raft_store *s = must_alloc(sizeof(*s));
	struct replay_outcome found = { .image = NULL };

	*s = (struct raft_store){ .host = host, .options = *options };
	TAILQ_INIT(&s->groups);
	STAILQ_INIT(&s->spool.waiting);
	if (open_journal(s, disk, &found, e) != 0) {
		err_wrap(e, "raft log");
		replay_outcome_free(&found);
		raft_store_free(s);
		return (NULL);
	}
	s->options.keys = NULL;
	/* Wipe the journal once for each new encryption key.  After a crash, free segments may
	 * still hold records in plaintext or under an old key, which the replay cannot notice
	 * because it skips those segments. */
	s->key_id = options->keys != NULL && options->keys->count > 0 ? coding_keys_id(options->keys) : 0;
	if (s->key_id != 0 && s->key_id != s->wiped_key_id)
		journal_wipe_other_keys(s->spool.journal);
	begin_writing(s, &found);
	replay_outcome_free(&found);
	return (s);
}

bool
raft_store_has_other_key(const struct raft_store *s)
{
	return (journal_wiping(s->spool.journal));
}

static void
suspend(struct raft_store *s)
{
	struct stored_group *g;
	uint64_t latest = 0, wiped_key_id = raft_store_has_other_key(s) ? 0 : s->key_id;

	s->suspending = true;
	for (size_t at = 0; (g = id_table_next(&s->by_key, &at)) != NULL;)
		if (g->in_memory)
			store_write_image(g);
	TAILQ_FOREACH(g, &s->groups, link) {
		uint64_t time = (uint64_t)g->took_over_at;

		if (time != 0)
			store_write_mark(s, RECORD_TAKEOVER, (uint64_t[]){ htole64(s->options.server_run), htole64(g->key), htole64(time) }, 3);
		latest = time > latest ? time : latest;
	}
	store_write_mark(s, RECORD_SUSPENDED, (uint64_t[]){ htole64(s->options.server_run), htole64(latest), htole64(wiped_key_id) }, 3);
}

void
raft_store_stop(struct raft_store *s, bool restart)
{
	if (restart && room_to_suspend(s))
		suspend(s);
	if (!wait_for_disk(s))
		return;
	/* Release the old records now, or the next start would still need their encryption key. */
	if (!s->generation.has_ended && !lacks_images(s))
		continue_generation(s);
	journal_settle(s->spool.journal);
	(void)reserve_drain(s->reserve.disk, NULL);
}

void
raft_store_free(struct raft_store *s)
{
	struct stored_group *g;

	for (size_t at = 0; (g = id_table_next(&s->by_key, &at)) != NULL;)
		store_group_free(g);
	id_table_free(&s->by_key);
	spool_free(&s->spool);
	log_reserve_free(&s->reserve);
	free(s);
}
