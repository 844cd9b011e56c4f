/*
 * Stores a replica's state among its stream's key-value records, under "replica/" or
 * "replica/<consumer>"; natsd-js/store/FORMAT has the layout.  The position in the Raft log is
 * committed together with the changes that were applied.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/consumer/consumer_labels.h"
#include "natsd-js/replica/letters.h"
#include "natsd-js/stream/task.h"

#define KEY_PREFIX  STR("replica/")
#define LOAD_STEPS  64u
#define FLAGS_OFFSET (5 * 8 + 4)
/* Bytes in a stream's stored replica record between the Raft group's name and the flag that the
 * meta log was lost. */
#define STREAM_FIELDS_BYTES (5 * 8)
#define STATE_BYTES (10 * 8 + 4 + 2 + 2 + GROUP_NAME_MAX + REVIVALS_MAX * 16)

enum { STATE_LOGGED = 1, STATE_UNLOGGED = 2, STATE_UNSTARTED = 4, STATE_OWES_WITHDRAWAL = 8, STATE_REPLAYING = 64,
	STATE_UNRECONCILED = 128 };

static enum result
put(const struct replica *r, struct str value)
{
	char key[SMALL_KEY_MAX], *at = key;

	(void)str_place(&at, KEY_PREFIX);
	if (r->consumer != NULL)
		(void)str_place(&at, r->consumer->name);
	return (js_stream_flush(r->stream, (struct str){ key, (size_t)(at - key) }, value));
}

/* Returns r->base, or nothing if it is too large for the record. */
static struct str
stored_base(const struct replica *r)
{
	return (r->base.len <= SMALL_VALUE_MAX - STATE_BYTES ? buf_str(&r->base) : STR_NONE);
}

static enum result
put_record(const struct replica *r, struct str fields)
{
	struct buf record = BUF_UNBOUNDED;
	enum result result;

	if (stored_base(r).n == 0)
		return (put(r, fields));
	must(buf_add_str(&record, fields));
	must(buf_add_str(&record, stored_base(r)));
	result = put(r, buf_str(&record));
	buf_free(&record);
	return (result);
}

/* Where applying the log resumes after a restart.  An open atomic batch and a consumer's committed
 * state are only in memory, so their items are applied again.  So is a replayed configuration. */
static struct log_position
restart_position(const struct replica *r)
{
	if (r->consumer != NULL || r->log.replayed_config.len > 0)
		return ((struct log_position){ .index = 0 });
	return (r->log.batch.count > 0 ? r->log.batch.start : r->group.applied);
}

/* Whether, after a restart, the copy must ask its leader for the deduplication ids and the deleted
 * sequences.  Also true if damage has destroyed the local record of deleted messages, because the
 * store does not remember that damage across a restart. */
static bool
restarts_unreconciled(const struct replica *r)
{
	return (r->consumer == NULL &&
	    (replica_rules(r)->unreconciled || (replica_has_log(r) && stream_lost_removals(r->stream->stored))));
}

bool
replica_lost_meta_log(const struct replica *r)
{
	return (r->log.had_lost_meta_log || (r->log.was_loaded && r->cluster->began_without_log));
}

static enum result
flush(struct dirty *d)
{
	const struct replica *r = OWNER_OF(d, struct replica, dirty);
	struct log_position position = restart_position(r);
	char bytes[STATE_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	replica_check(r);
	wr_u64(&out, (uint64_t)r->created);
	wr_u64(&out, r->assigned);
	wr_u64(&out, r->duty == DUTY_FOLLOW ? 0 : r->stream->lane->epoch);
	wr_u64(&out, r->consumer == NULL ? r->log.failed : 0);
	wr_u64(&out, position.index);
	wr_u32(&out, position.items);
	wr_u8(&out, (uint8_t)((replica_has_log(r) ? STATE_LOGGED : 0) | (r->logging == LOGGING_PARTIAL ? STATE_UNLOGGED : 0) |
	    (replica_lacks_start(r) ? STATE_UNSTARTED : 0) | (restarts_unreconciled(r) ? STATE_UNRECONCILED : 0) |
	    (r->consumer == NULL && replica_has_log(r) && task_owes_withdrawal(r->stream) ? STATE_OWES_WITHDRAWAL : 0) |
	    (r->consumer == NULL && r->log.replaying ? STATE_REPLAYING : 0)));
	wr_str16(&out, str_of(r->name));
	if (r->consumer == NULL) {
		wr_u64(&out, r->log.noted_term);
		wr_u64(&out, r->log.configured);
		wr_u64(&out, r->stream->repair_from);
		wr_u64(&out, r->log.member);
		wr_u64(&out, r->log.replay_next);
		wr_u8(&out, replica_lost_meta_log(r));
	}
	for (unsigned i = 0; r->consumer == NULL && i < REVIVALS_MAX && r->log.revivals[i].first_seq != 0; i++) {
		wr_u64(&out, r->log.revivals[i].first_seq);
		wr_u64(&out, (uint64_t)r->log.revivals[i].time);
	}
	if (r->consumer == NULL && r->stream->offline == NULL &&
	    js_stream_flush_label(r->stream, STORED_REPAIR, r->stream->repair_from != 0) != RESULT_OK)
		return (WAIT_ROOM);
	if ((r->consumer != NULL && replica_lacks_start(r) && consumer_flush_start_label(r->consumer, true) != RESULT_OK) ||
	    put_record(r, (struct str){ bytes, wr_len(&out) }) != RESULT_OK)
		return (WAIT_ROOM);
	return (r->consumer == NULL ? RESULT_OK : consumer_flush_start_label(r->consumer, replica_lacks_start(r)));
}

void
replica_changed(struct replica *r)
{
	if (r->consumer != NULL && r->consumer->config->mem_storage)
		js_stream_bar_bypass(r->stream);
	if (r->dirty.listed)
		return;
	r->dirty.flush = flush;
	lane_dirty(r->stream->lane, &r->dirty, STATE_BYTES + stored_base(r).n + STORE_CHANGE_BYTES);
}

enum result
replica_forget(struct replica *r)
{
	enum result result;

	lane_clean(r->stream->lane, &r->dirty);
	if ((result = put(r, STR_NONE)) != RESULT_OK || r->consumer == NULL)
		return (result);
	return (consumer_flush_start_label(r->consumer, false));
}

static bool
load(void *stream, struct str consumer, struct str value)
{
	struct js_stream *s = stream;
	struct js_consumer *c = js_consumer_find(s, consumer);
	struct rd in = rd_of(value.p, value.n);
	uint64_t epoch, failed;
	struct replica *r;
	unsigned flags;

	if (consumer.n > 0 && (c == NULL || s->replica == NULL))
		return (s->offline != NULL);
	steps_take(LOAD_STEPS);
	r = replica_new(s, c);
	r->created = (int64_t)rd_u64(&in);
	r->assigned = rd_u64(&in);
	epoch = rd_u64(&in);
	failed = rd_u64(&in);
	r->group.applied.index = rd_u64(&in);
	r->group.applied.items = rd_u32(&in);
	flags = rd_u8(&in);
	str_terminate(r->name, sizeof(r->name), rd_str16(&in));
	if (c == NULL) {
		r->log.failed = failed;
		if ((flags & STATE_UNRECONCILED) != 0)
			replica_sync(r, SYNC_LACKS_REMOVALS);
		r->log.replaying = (flags & STATE_REPLAYING) != 0;
		r->log.noted_term = rd_u64(&in);
		r->log.configured = rd_u64(&in);
		refetch_resume(r, rd_u64(&in));
		r->log.member = rd_u64(&in);
		r->log.replay_next = rd_u64(&in);
		r->log.had_lost_meta_log = rd_u8(&in) != 0;
		for (unsigned i = 0; i < REVIVALS_MAX; i++) {
			r->log.revivals[i].first_seq = rd_u64(&in);
			r->log.revivals[i].time = (int64_t)rd_u64(&in);
		}
		r->log.was_loaded = !stream_is_new(s->stored);
	} else if (rd_left(&in) > 0) {
		r->base = BUF_UNBOUNDED;
		must(buf_add_str(&r->base, rd_bytes(&in, rd_left(&in))));
		steps_take_bytes(r->base.len);
	}
	r->start = (flags & STATE_UNSTARTED) ? START_OPEN : START_CHOSEN;
	if ((flags & STATE_LOGGED) && r->name[0] != '\0')
		replica_set_logging(r, (flags & STATE_UNLOGGED) ? LOGGING_PARTIAL : LOGGING_WHOLE);
	if (c == NULL && s->offline == NULL && (flags & STATE_OWES_WITHDRAWAL) != 0)
		task_owe_withdrawal(s);
	/* Damage that swallows removals can swallow an update too, which only a replay of the log restores. */
	if (c == NULL && s->offline == NULL && replica_has_log(r) && stream_lost_removals(s->stored))
		r->group.applied = (struct log_position){ .index = 0 };
	else if (s->offline == NULL && (c == NULL || c->offline == NULL) && epoch == s->lane->epoch)
		replica_set_duty(r, replica_has_log(r) ? DUTY_RESUME : DUTY_LEAD);
	if (c == NULL && r->duty == DUTY_FOLLOW && (s->config->allow_direct || s->config->mirror_direct))
		r->cluster->loaded_direct_follower = true;
	lane_clean(s->lane, &r->dirty); /* What was just loaded need not be written back. */
	if (c == NULL && !r->log.had_lost_meta_log && replica_lost_meta_log(r))
		replica_changed(r);
	return (true);
}

static bool
load_of_consumer(void *stream, struct str name, struct str value)
{
	return (name.n == 0 || load(stream, name, value));
}

enum result
replicas_load_consumers(struct js_stream *s, struct stream_keys_cursor *cursor)
{
	return (s->replica == NULL ? RESULT_OK : js_stream_read_keys_from(s, KEY_PREFIX, cursor, load_of_consumer, s));
}

void
replicas_load(struct js_stream *s)
{
	struct str value;

	if (stream_get(s->stored, KEY_PREFIX, &value) == RESULT_OK) {
		(void)load(s, STR_NONE, value);
		receipts_load(s->replica);
	}
	if (s->loading == NULL)
		js_stream_read_keys(s, KEY_PREFIX, load_of_consumer, s);
}

/* Sets the flag "the meta log was lost" in the stored replica record of a stream that is not
 * loaded.  A shorter record, written by an older release, is padded with zeros up to the flag. */
enum result
replica_mark_meta_loss(struct stream *stored)
{
	char bytes[STATE_BYTES] = { 0 };
	struct str value;
	struct err err;
	struct rd in;
	size_t at;

	if (stream_get(stored, KEY_PREFIX, &value) != RESULT_OK || value.n > sizeof(bytes))
		return (RESULT_OK);
	in = rd_of(value.p, value.n);
	(void)rd_bytes(&in, FLAGS_OFFSET + 1);
	at = FLAGS_OFFSET + 1 + 2 + rd_str16(&in).n + STREAM_FIELDS_BYTES;
	memcpy(bytes, value.p, value.n);
	if (in.short_ || at >= sizeof(bytes) || bytes[at] != 0)
		return (RESULT_OK);
	bytes[at] = 1;
	return (stream_put(stored, KEY_PREFIX, (struct str){ bytes, MAX(at + 1, value.n) }, &err));
}

/* ---- on a single server ---- */

static bool
keep_none(void *unused, struct str key, struct str value)
{
	(void)unused;
	(void)key;
	(void)value;
	return (false);
}

/* Deletes the stream's stored cluster state before a server without a cluster first changes the
 * stream.  The cluster may use the same sequences for other messages, so this copy must not serve
 * as a replica if the server rejoins. */
static enum result
leave_cluster(struct js_stream *s)
{
	enum result result = js_stream_flush(s, KEY_PREFIX, STR_NONE);

	if (result != RESULT_OK)
		return (result);
	STEPS_UNIT(js_stream_read_keys(s, KEY_PREFIX, keep_none, NULL));
	log_warn("JetStream stream " STREAM_FMT " is changed outside its cluster, and is no longer a replica",
	    STREAM_ARG(s));
	s->before_write = NULL;
	return (RESULT_OK);
}

void
replicas_load_alone(struct js_stream *s)
{
	struct str value;

	if (s->offline != NULL || stream_get(s->stored, KEY_PREFIX, &value) != RESULT_OK || value.n <= FLAGS_OFFSET ||
	    !(value.p[FLAGS_OFFSET] & STATE_LOGGED))
		return;
	log_warn("JetStream stream " STREAM_FMT " is a replica of a cluster, and may lack its latest messages. If it is "
	    "changed here, it is an orphan when this server returns to the cluster; see docs/replication.md", STREAM_ARG(s));
	s->before_write = leave_cluster;
}
