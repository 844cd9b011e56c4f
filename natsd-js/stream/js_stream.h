/*
 * js_stream - a stream in service: its configuration, its subscriptions and its consumers, on top
 * of the store's struct stream.  It is created, updated and deleted through propose() (proposal.h).
 */
#ifndef NATSD_JS_STREAM_JS_STREAM_H
#define NATSD_JS_STREAM_JS_STREAM_H

#include "common/subject/transform.h"
#include "natsd-js/serve/api_call.h"
#include "natsd-js/stream/change_log.h"

/* Formats a stream as 'account > name' in log messages. */
#define STREAM_FMT "'%s > %s'"
#define STREAM_ARG(s) (s)->account->name.p, (s)->name.p

/* The time and id of the stream's last message, kept even after its removal (message.c). */
struct last_message {
	bool known; /* `time` and `id` are loaded; that happens on first use */
	int64_t time;
	struct buf id;
	/*
	 * A client had the message securely erased.  `id` is still compared with
	 * Nats-Expected-Last-Msg-Id, but must not be written to disk.
	 */
	bool is_erased;
	struct dirty dirty;
};

struct js_stream {
	struct jetstream *js;
	struct js_account *account;
	struct lane *lane;
	struct stream *stored;
	struct str name; /* NUL-terminated */
	uint64_t id;	 /* unique among both file and memory streams */
	uint64_t blame;	 /* identifies the stream in the crash record (core/blame.h) */
	/* The configuration of an offline stream, kept so that its subjects stay taken; may be
	 * NULL. */
	struct stream_config *claimed;
	char *offline;	 /* why the stream is offline and can only be deleted; NULL: in service */

	/* `config` and `last` are durable: they are stored on disk, and included in Raft logs,
	 * snapshots and backups. */
	struct stream_config *config;
	struct last_message last;

	/* Derived from the configuration. */
	struct stream_limits limits;
	/* The compiled subject mappings of the settings subject_transform and republish; NULL: not
	 * set. */
	struct transform *transform, *republish;
	struct str ack_head; /* the constant start of a publish acknowledgement's JSON */
	struct endpoint *endpoints;
	struct filter_entry *subjects; /* its entries in js_account.subjects */

	/*
	 * The following members describe the stream's work in progress.  Of that, only background
	 * tasks, open batches and message schedules survive a restart.
	 */
	uint64_t commit;     /* number of the lane's last commit that concerns this stream */
	/* Number (lane.part) of the last batch of output in which this stream has output that waits
	 * for a commit.  Until that batch is sent, none of the stream's output may be sent ahead of
	 * its commit, since it would overtake that batch. */
	uint64_t part;
	/* For the commit being filled and the one being written: its number, and the sequence of
	 * the first message that it adds to this stream.  Indexed by the commit's number modulo
	 * 2. */
	struct first_stored {
		uint64_t commit, seq;
	} first_stored[2];
	/* The span of sequences removed by the open commit and by the one in flight, at index
	 * commit % 2. */
	struct fresh_gap {
		uint64_t commit, first, last;
		/* A 64-bit Bloom filter of the removed messages' subjects: each sets bit (hash %
		 * 64).  A removal whose subject is not known sets all bits. */
		uint64_t subjects;
	} recent_removals[2];
	/* The stream's size as last added to its account's and lane's totals. */
	uint64_t used_bytes;
	/* The replica count under which its account counts the stream's bytes. */
	unsigned used_replicas;
	/* The stream has changed on a thread other than the hub, and its new size has yet to be
	 * added to the totals of its account and lane. */
	bool uncounted;
	SLIST_ENTRY(js_stream) changed;
	struct timer expiry;
	/* After a failed lookup of a message id, the stream is reported as unreadable until this
	 * monotonic time. */
	int64_t ids_unreadable_until;

	/* The functions that log the stream's changes, in the store's journal or in a Raft log
	 * (change_log.h). */
	const struct stream_log_ops *log;
	/* Usually NULL.  Called before a message, removal or update, which fails unless it returns
	 * RESULT_OK. */
	enum result (*before_write)(struct js_stream *);
	struct replica *replica;  /* the stream's replication state; NULL outside a cluster */
	struct gate *gate; /* holds output until Raft commits; NULL: the stream is not replicated */
	/*
	 * If not 0, a repair is removing the messages from this sequence on, to fetch them again.
	 */
	uint64_t repair_from;
	bool standby; /* this copy is not the leader: it takes no publishes and runs no sources */
	/* Interest or work queue retention may have kept messages that no consumer needs, for
	 * example while not all consumers were known here.  The stream has to be scanned again. */
	bool retention_waited;
	/* When a consumer of an interest stream gives up its subjects, the messages that only it
	 * needed are removed.  This is the number of the last Raft proposal for such removals. */
	uint64_t withdrawal;
	/* When a consumer of an interest stream gives up subjects, a scan removes the messages that
	 * only it needed.  Scans do not record why they were started, so until this monotonic time
	 * any pending scan is assumed to be that one. */
	int64_t withdrawal_until;

	struct request_queues requests;
	struct hold hold; /* set while one request keeps the stream unchanged (hold.h) */
	/* Requests that name a stream before it exists wait in the account's queue, and later
	 * requests for the stream must queue behind them.  This is the position of the stream's
	 * last request in that queue, counting all requests ever queued there. */
	uint64_t parked_with_account;

	/* Unfinished long operations (task.h), and those that wait for a disk fault to end. */
	STAILQ_HEAD(task_list, task) tasks, blocked_tasks;
	struct task *newest_task;  /* the task that the last removal has queued; may be NULL */
	struct timer task_timer, unblock_timer;
	struct dirty tasks_dirty;
	/* Sweeps that go on between the stream's requests, and do not make it busy (task_sweep.c). */
	struct {
		struct task_list list;
		struct timer timer;
		uint64_t proposal; /* they wait until the Raft proposal with this number is applied */
		int64_t awaited_until; /* not 0: they are suspended, and limits wait for them until this monotonic time */
		int64_t follower_waits_until; /* not 0: the log waits for them until this monotonic time (task_follower.c) */
		/* As the leader, this replica has proposed to remove what a consumer gave up.  The end of its term may
		 * have dropped those proposals, so it sweeps again in its next term. */
		bool has_withdrawn;
	} background_sweeps;
	/* Bits for the features that the stream's stored state uses, and that an earlier release
	 * may lack (api/stored_feature.h). */
	unsigned labels;
	struct stream_loading *loading; /* NULL unless its consumers are being loaded or unloaded */
	/* The number of backups that are saving the state of the stream's consumers.  Unless it is
	 * 0, the stream's requests and consumers wait. */
	unsigned frozen;
	bool suspect; /* the stream is blamed for an earlier crash of natsd-js */
	bool has_logged_refusal; /* its refusal of a server-generated message has been logged */
	bool has_overflowed;  /* its eviction of messages on a full disk has been logged */
	bool purging; /* what the store removes now is part of a purge */

	/* The latest eviction: a removal of old messages because the disk is full (overflow.h). */
	struct {
		/* Messages below this sequence are removed because the disk is full; 0: none
		 * yet. */
		uint64_t below;
		/* Number of the Raft proposal that last purged old messages because the disk was
		 * full. */
		uint64_t proposal;
		/* On a follower: the stream's max_bytes when it asked the leader to remove old
		 * messages. */
		uint64_t limit;
		int64_t at;	   /* monotonic time at which messages were last evicted */
		/* The earliest time for the next attempt to make room; [1] while the store's shortfall is provisional. */
		int64_t next_attempt_at[2];
		int64_t published_at;	  /* monotonic time at which a message last arrived, other than from the leader */
	} eviction;
	/* This server is stepping down as the stream's leader because its disk is full.  No new publish
	 * waits for space meanwhile, since it would get no reply after the change of leader. */
	bool is_giving_way;
	int64_t ids_shed_at; /* when the log last said that a full disk shortens its duplicate window; 0: never */

	struct name_list batches[2]; /* open batches, by enum batch_kind (batch/batch.h) */
	/* While an atomic batch is being stored: the journal bytes that its remaining messages need
	 * in the open commit.  Otherwise 0. */
	size_t batch_bytes;
	/* The sequence after the last message of the atomic batch being stored.  0 once background
	 * tasks are queued to apply the batch's roll-ups and limits. */
	uint64_t batch_end;
	uint64_t batch_messages;     /* number of messages in the atomic batch being stored */
	struct schedules *schedules; /* schedule/schedule.h; NULL: the stream allows none */
	struct name_list sources;    /* its sources, or its one mirror origin (source/source.h) */

	/* Its consumers, and what is derived from them. */
	struct name_list consumers;
	struct name_list listed_consumers; /* all but the direct consumers of mirrors and sources */
	/* The consumers by consumer_tag(), the number by which an unfinished request finds its
	 * consumer again after a crash. */
	struct id_table tagged_consumers;
	struct filter_tree filters; /* finds the consumers whose filters match a subject */
	uint64_t searches; /* numbers the searches of `filters`, to visit each consumer once */
	/* A consumer's filters have changed while it had unacknowledged messages below this
	 * sequence.  Those may no longer match, so all consumers are told of a removal below it. */
	uint64_t refiltered_below;
	uint64_t consumers_added;   /* total so far; never decreases */
	uint32_t exempt_consumers;  /* consumers of mirrors and sources, which limits ignore */
	uint32_t consumers_led, consumers_offline;
	/* Monotonic time by which the consumers woken for the newest message are due to deliver. */
	int64_t delivers_at;
	/* The queue that tells consumers of stored and removed messages is full, so the stream's
	 * requests must wait. */
	bool news_full;
	/* Notices of stored and removed messages that not all consumers have processed yet
	 * (consumer_news.c); may be NULL. */
	struct news *news;
	/* The serial number for the next queued notice that tells consumers of stored or removed
	 * messages. */
	uint64_t news_end;
	/* Deleted consumers whose deliveries are still being removed from the store. */
	LIST_HEAD(, forgotten) forgotten;
};

static inline struct js_stream *
js_stream_find(const struct js_account *a, struct str name)
{
	return (name_list_find(&a->streams, name));
}

static inline bool
stream_is_replicated(const struct js_stream *s)
{
	return (s->gate != NULL);
}

/* api_stream - the stream that the request's subject names.  NULL: it is missing or offline, and
 * call->why says which. */
struct js_stream *api_stream(struct api_call *);

/* js_walk_children - callback for name_walk: an account's streams, or a stream's consumers. */
const struct name_list *js_walk_children(void *item, unsigned depth);

/* js_stream_is_blocked - whether the stream is replicated, and waits to retry a removal of messages
 * that failed because of a disk fault. */
static inline bool
js_stream_is_blocked(const struct js_stream *s)
{
	return (!STAILQ_EMPTY(&s->blocked_tasks) && stream_is_replicated(s));
}

/*
 * js_stream_pauses_consumers - whether consumers must wait: for a long task, a repair or a recount
 *	of subjects, or while they are loaded, unloaded or saved.
 * js_stream_is_busy - whether other work must return WAIT_STREAM: for those reasons, because one
 *	request holds the stream, or because too many changes are queued for its consumers.
 */
static inline bool
js_stream_pauses_consumers(const struct js_stream *s)
{
	return (!STAILQ_EMPTY(&s->tasks) || s->repair_from != 0 || s->loading != NULL || s->frozen > 0 ||
	    (s->hold.active && s->config->retention != RETENTION_LIMITS) ||
	    js_stream_is_blocked(s) || (s->stored != NULL && stream_is_recounting(s->stored)));
}

static inline bool
js_stream_is_busy(const struct js_stream *s)
{
	return (js_stream_pauses_consumers(s) || s->news_full || s->hold.active);
}

/* js_stream_is_blank - whether it has never given out a sequence. */
static inline bool
js_stream_is_blank(const struct js_stream *s)
{
	return (stream_last_seq(s->stored) == 0 || stream_last_seq(s->stored) < s->config->first_seq);
}

static inline void
js_stream_thaw(struct js_stream *s)
{
	s->frozen--;
	js_signal(s->js, WAIT_STREAM);
}

/* js_stream_ready - RESULT_OK if the stream may be changed now.  WAIT_STREAM: it is busy.
 * WAIT_ROOM: its lane has no room for `bytes` more. */
static inline enum result
js_stream_ready(struct js_stream *s, size_t bytes)
{
	return (js_stream_is_busy(s) ? WAIT_STREAM : lane_room(s->lane, bytes));
}

/* js_stream_resume - reschedules a timer of the stream according to the result `r` of its work. */
static inline void
js_stream_resume(struct js_stream *s, struct timer *t, enum result r)
{
	timer_resume(&s->lane->timers, t, r, s->js->now);
}

/* js_stream_is_stalled - its publishes wait for a write that has taken LANE_STALLED_NS. */
static inline bool
js_stream_is_stalled(const struct js_stream *s)
{
	return (lane_is_stalled(s->lane, s->js->now) ||
	    (s->stored != NULL && stream_ids_are_stalled(s->stored, (struct mono){ s->js->now - LANE_STALLED_NS })));
}

/*
 * A bypass sends the output of some work without waiting for the file store's commit.  It is for
 * work that changes only consumers whose state is lost when the server stops.
 * js_stream_begin_bypass - call it before such work.  The stream may be NULL.
 * js_stream_end_bypass - call it after the work, which must not delete the stream.
 * js_stream_bar_bypass - allows the stream no bypass until the output queued so far has been sent.
 */
struct stream_bypass {
	/* The stream whose output is sent without waiting for the file store's commit; NULL: the
	 * output waits as usual. */
	struct js_stream *stream;
	uint64_t commit, part;
};
struct stream_bypass js_stream_begin_bypass(struct js_stream *);
void js_stream_end_bypass(struct stream_bypass);

static inline void
js_stream_bar_bypass(struct js_stream *s)
{
	s->part = s->lane->first->part;
}

/* js_stream_touch - makes later reads of the stream wait for the open commit.
 * js_stream_changed - does that, and updates the storage totals of its account and lane. */
static inline void
js_stream_touch(struct js_stream *s)
{
	js_stream_bar_bypass(s);
	if (s->commit == s->lane->open)
		return;
	s->commit = s->lane->open;
	if (s->lane->index == STORAGE_FILE)
		atomic_store_explicit(&s->account->commit, s->commit, memory_order_relaxed);
}
void js_stream_changed(struct js_stream *);
/* js_streams_count_changed - updates the storage totals for streams changed on parallel threads. */
void js_streams_count_changed(struct jetstream *);

/* js_stream_at_work - if natsd-js crashes from now on, this stream is blamed (core/blame.h). */
static inline void
js_stream_at_work(const struct js_stream *s, enum work work)
{
	if (s->lane->forked)
		return;
	blame_track(s->blame, work);
#ifdef NATSD_KILLPOINTS
	if (s->offline == NULL && (work != WORK_APPLY || stream_last_seq(s->stored) > 0))
		blame_stage(s->name, work);
#endif
}

/* js_stream_drop_filters - frees the store searches that its consumers, tasks and requests hold.
 * Call it before the stored stream is deleted or truncated. */
void js_stream_drop_filters(struct js_stream *);

/*
 * js_stream_load - puts a stored stream into service, with its consumers; offline if it cannot be
 *	read.  NULL: the account has another stream of that name.  If the consumers take more than a
 *	slice, they and the load_sequel callback continue in later turns, before the stream serves.
 * js_stream_unload - takes it out of service; what is stored stays.
 * js_stream_prepare_unload - unloads a slice of the consumers, before js_stream_unload or, with
 *	`ends`, before deletion.  The stream is busy from then on.
 */
typedef enum result load_sequel(struct js_stream *, struct stream_keys_cursor *);
struct js_stream *js_stream_load(struct js_account *, struct lane *, struct stream *, load_sequel *);
void js_stream_unload(struct js_stream *);
enum result js_stream_prepare_unload(struct js_stream *, bool ends);
void js_stream_set_standby(struct js_stream *, bool);

/* js_stream_restored - call it after restoring a stream from a backup.  Queues the "stream created"
 * advisory, which is sent after the current commit. */
void js_stream_restored(struct js_stream *);

/* js_stream_store_config - stores the configuration for js_stream_load.  Returns stream_put's
 * result. */
#define STREAM_CONFIG_KEY STR("config")
enum result js_stream_store_config(struct stream *, const struct stream_config *, struct err *);

/* js_stream_flush - stores a key and value with the stream, typically from a struct dirty's
 * flush().  An empty value removes the key.  WAIT_ROOM: the commit is full. */
enum result js_stream_flush(struct js_stream *, struct str key, struct str value);

/*
 * js_stream_flush_label - records whether the stream's stored state uses a feature that earlier
 * releases may lack (api/stored_feature.h).  Those releases look for unknown features in stored
 * consumers, so the record poses as a consumer, with a name that no real one can have.
 */
#define STREAM_LABELS_KEY STR("consumer/natsd.features")
enum result js_stream_flush_label(struct js_stream *, unsigned feature, bool used);

/*
 * js_stream_read_keys - calls `read` for the stream's stored keys under a prefix, in order and
 *	without the prefix.  A key for which it returns false is stale, and is removed.
 * js_stream_read_keys_from - the same, one slice for each call.
 */
typedef bool key_reader(void *arg, struct str key, struct str value);
void js_stream_read_keys(struct js_stream *, struct str prefix, key_reader *read, void *arg);
enum result js_stream_read_keys_from(struct js_stream *, struct str prefix, struct stream_keys_cursor *, key_reader *read,
    void *arg);

/* js_stream_identity - a token that tells a stream from an earlier one of the same name.
 * api_reply_identity - adds that token to the reply, as the header STREAM_IDENTITY. */
#define STREAM_IDENTITY "Nats-Stream-Identity"
void js_stream_identity(int64_t created, char out[NAME_SHORT]);
void api_reply_identity(struct api_call *, int64_t created);

/* js_transform - replaces *subject by the result, in the arena.  false: it does not match. */
bool js_transform(const struct transform *, struct str *subject, struct arena *);

#endif
