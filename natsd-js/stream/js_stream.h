/*
 * js_stream - a stream in service: its configuration, its subscriptions and its consumers, on top
 * of the store's struct stream.  It is created, updated and deleted by proposals.
 */
#ifndef NATSD_JS_STREAM_JS_STREAM_H
#define NATSD_JS_STREAM_JS_STREAM_H

#include "common/subject/transform.h"
#include "natsd-js/serve/api_call.h"
#include "natsd-js/stream/change_log.h"

/* For the log. */
#define STREAM_FMT "'%s > %s'"
#define STREAM_ARG(s) (s)->account->name.p, (s)->name.p

/* The last sequence that was used, whose message may be gone (message.c). */
struct last_message {
	bool known; /* read from the store at the first need */
	int64_t time;
	struct buf id;
	bool is_erased; /* with its message: a publish may still expect the id, but it is written nowhere */
	struct dirty dirty;
};

struct js_stream {
	struct jetstream *js;
	struct js_account *account;
	struct lane *lane;
	struct stream *stored;
	struct str name; /* terminated */
	uint64_t id;	 /* unique over both stores */
	uint64_t blame;	 /* its key (core/blame.h) */
	struct stream_config *claimed; /* while it is offline: its subjects stay taken; may be NULL */
	char *offline;	 /* why it can only be deleted; NULL: it is in service */

	/* Stored, and in logs, snapshots and backups; so are its messages, sources and consumers. */
	struct stream_config *config;
	struct last_message last;

	/* Derived from the configuration. */
	struct stream_limits limits;
	struct transform *transform, *republish; /* NULL: none */
	struct str ack_head;			 /* a publish acknowledgement up to its sequence */
	struct endpoint *endpoints;
	struct filter_entry *subjects; /* in the account's tree */

	/* Of the work in progress.  Only tasks, open batches and schedules are stored. */
	uint64_t commit;     /* of its lane: the last one that concerns this stream */
	uint64_t part;	     /* likewise (core/lane.h), which a bypass must not overtake */
	struct first_stored {
		uint64_t commit, seq;
	} first_stored[2];   /* in the open commit and the one in flight, at their numbers modulo 2 */
	struct fresh_gap {
		uint64_t commit, first, last;
		uint64_t subjects; /* a bit for the hash of each */
	} fresh_gaps[2];     /* likewise, around the messages that they remove */
	uint64_t used_bytes; /* as counted in account and lane ... */
	unsigned used_replicas; /* ... under this number of replicas */
	bool uncounted;	     /* it has changed in this fork, and is on its owner's list */
	SLIST_ENTRY(js_stream) changed;
	struct timer expiry;
	int64_t ids_unreadable_until; /* monotonic; a replica counts as unfit for a while after a failed search of its ids */

	/* Its log. */
	const struct stream_log_ops *log;
	enum result (*before_write)(struct js_stream *); /* a message, removal or update, which needs RESULT_OK; usually NULL */
	struct replica *replica;  /* the state behind that table, if it is assigned */
	struct gate *gate;	  /* NULL: it is not replicated */
	uint64_t repair_from;	  /* not 0: the messages from there on are being removed, and will come back */
	bool standby;		  /* it does not lead: no publishers, no sources */
	bool retention_waited;	  /* it has kept messages because it lacked consumers */
	struct {		  /* the rest of a sweep, which waits for the log */
		bool due, unwanted;
		uint64_t from, after_proposal;
	} sweep;
	uint64_t withdrawal; /* the last proposal for a consumer's loss of interest */
	int64_t withdrawal_until; /* until then, later removals move it on */

	struct request_queues requests;
	struct hold hold; /* by the first of them */
	uint64_t parked_with_account; /* until its account's queue has given out so many, see parking.c */

	STAILQ_HEAD(task_list, task) tasks, blocked_tasks; /* task.h */
	struct task *newest_task;  /* that the last removal has left; may be NULL */
	struct timer task_timer, unblock_timer;
	struct dirty tasks_dirty;
	unsigned labels; /* the features that are stored under STREAM_LABELS_KEY */
	struct stream_loading *loading; /* NULL: all of its consumers are loaded, and stay */
	unsigned frozen;		/* backups that are saving its consumers */
	bool suspect; /* a death counts against it */
	bool has_refused_own; /* a message of the server, which the log has said */
	bool has_overflowed;  /* likewise: it has evicted below max_bytes (overflow.h) */
	bool purging; /* what the store removes now is part of a purge */

	struct {
		uint64_t below;	   /* the sequence, also of one that a follower has asked for; 0: none yet */
		uint64_t proposal; /* its number in the log */
		uint64_t limit;	   /* the max_bytes by which a follower has judged */
		int64_t at;	   /* when it removed some; monotonic */
		int64_t judge_at;  /* no message causes another before */
	} eviction; /* the last one below max_bytes (overflow.h) */
	int64_t ids_shed_at; /* when the log last said that a full disk shortens its duplicate window; 0: never */

	struct name_list batches[2]; /* batch/batch.h: the open ones of each kind */
	size_t batch_bytes;	     /* while an atomic batch is stored: the room its rest needs */
	uint64_t batch_end;	     /* likewise: the sequence behind it; 0 once tasks cover its rest */
	uint64_t batch_messages;     /* likewise: all that it has */
	struct schedules *schedules; /* schedule/schedule.h; NULL: it allows none */
	struct name_list sources;    /* source/source.h; or its one mirror origin */

	/* Its consumers, and what is derived from them. */
	struct name_list consumers;
	struct name_list listed_consumers; /* all but the direct ones of mirrors and sources */
	struct id_table tagged_consumers;  /* by consumer_tag */
	struct filter_tree filters; /* of its consumers */
	uint64_t searches;	    /* of that tree, to visit each consumer once */
	uint64_t refiltered_below;  /* pending messages may no longer match their consumer */
	uint64_t consumers_added;   /* ever */
	uint32_t exempt_consumers;  /* of mirrors and sources: not counted against limits */
	uint32_t consumers_led, consumers_offline;
	int64_t delivers_at;	  /* the consumers that have waited for its newest messages are due by then */
	bool news_full;		  /* so much news is outstanding that further changes have to wait */
	struct news *news;	  /* consumer_news.c; NULL: there never were any */
	uint64_t news_end;	  /* the number of the next one */
	LIST_HEAD(, forgotten) forgotten; /* deleted ones whose deliveries are still being removed from the store */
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

/* api_stream - the stream in the subject.  NULL: it is missing or offline, see call->why. */
struct js_stream *api_stream(struct api_call *);

/* js_walk_children - for a name_walk through accounts, streams and consumers. */
const struct name_list *js_walk_children(void *item, unsigned depth);

/* js_stream_is_blocked - it is a replica that waits at a removal which its disk holds up. */
static inline bool
js_stream_is_blocked(const struct js_stream *s)
{
	return (!STAILQ_EMPTY(&s->blocked_tasks) && stream_is_replicated(s));
}

/* js_stream_holds_consumers - by a long task, a repair, a recount, or loading, unloading or saving them.
 * js_stream_is_busy - with that or a hold, or its consumers are far behind: other work returns WAIT_STREAM. */
static inline bool
js_stream_holds_consumers(const struct js_stream *s)
{
	return (!STAILQ_EMPTY(&s->tasks) || s->repair_from != 0 || s->loading != NULL || s->frozen > 0 ||
	    (s->hold.active && s->config->retention != RETENTION_LIMITS) ||
	    js_stream_is_blocked(s) || (s->stored != NULL && stream_is_recounting(s->stored)));
}

static inline bool
js_stream_is_busy(const struct js_stream *s)
{
	return (js_stream_holds_consumers(s) || s->news_full || s->hold.active);
}

static inline void
js_stream_thaw(struct js_stream *s)
{
	s->frozen--;
	js_signal(s->js, WAIT_STREAM);
}

/* js_stream_ready - whether a change of that size may begin. */
static inline enum result
js_stream_ready(struct js_stream *s, size_t bytes)
{
	return (js_stream_is_busy(s) ? WAIT_STREAM : lane_room(s->lane, bytes));
}

/* js_stream_resume - timer_resume() for a timer of its lane. */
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
 * js_stream_begin_bypass - before work that changes only volatile consumers, and so need not wait for the file
 *	store.  The stream may be NULL.  js_stream_end_bypass - after that work, which must not delete the stream.
 * js_stream_bar_bypass - no later work bypasses what is in the open commit by now.
 */
struct stream_bypass {
	struct js_stream *stream; /* NULL: the work takes the usual way */
	uint64_t commit, part;
};
struct stream_bypass js_stream_begin_bypass(struct js_stream *);
void js_stream_end_bypass(struct stream_bypass);

static inline void
js_stream_bar_bypass(struct js_stream *s)
{
	s->part = s->lane->first->part;
}

/* js_stream_touch - reads of the stream wait for the open commit.
 * js_stream_changed - the same, and its bytes are counted anew. */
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
void js_streams_count_changed(struct jetstream *); /* after a fork, which puts that off */

/* js_stream_at_work - a death from now on counts against it. */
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

/* js_stream_drop_filters - of its consumers, tasks and requests: before the store's stream goes or is cut. */
void js_stream_drop_filters(struct js_stream *);

/*
 * js_stream_load - puts a stored stream into service, with its consumers; offline if it cannot be
 *	read.  NULL: the account has another stream of that name.  Consumers that take more than a slice follow
 *	in later turns, and the sequel then runs in slices too, before the stream serves.
 * js_stream_unload - takes it out of service; what is stored stays.
 * js_stream_prepare_unload - a slice of the consumers, before that or, with `ends`, before it is deleted.  It is
 *	busy from then on.
 */
typedef enum result load_sequel(struct js_stream *, struct stream_keys_cursor *);
struct js_stream *js_stream_load(struct js_account *, struct lane *, struct stream *, load_sequel *);
void js_stream_unload(struct js_stream *);
enum result js_stream_prepare_unload(struct js_stream *, bool ends);
void js_stream_set_standby(struct js_stream *, bool);

/* js_stream_restored - it was loaded just now, and appears with the open commit. */
void js_stream_restored(struct js_stream *);

/* js_stream_store_config - where js_stream_load finds it.  Results as of stream_put. */
#define STREAM_CONFIG_KEY STR("config")
enum result js_stream_store_config(struct stream *, const struct stream_config *, struct err *);

/* js_stream_flush - sets small state, or removes it if the value is empty, for a struct dirty.
 * WAIT_ROOM: the commit is full. */
enum result js_stream_flush(struct js_stream *, struct str key, struct str value);

/* js_stream_flush_label - likewise, notes whether the stream's own state uses a feature of
 * api/stored_feature.h.  The key is that of a consumer with an impossible name, since every release
 * reads those. */
#define STREAM_LABELS_KEY STR("consumer/natsd.features")
enum result js_stream_flush_label(struct js_stream *, unsigned feature, bool used);

/* js_stream_read_keys - calls `read` for the small state under a prefix, in order and without the
 * prefix.  A key for which it returns false is stale, and is removed.
 * js_stream_read_keys_from - a slice of that. */
typedef bool key_reader(void *arg, struct str key, struct str value);
void js_stream_read_keys(struct js_stream *, struct str prefix, key_reader *read, void *arg);
enum result js_stream_read_keys_from(struct js_stream *, struct str prefix, struct stream_keys_cursor *, key_reader *read,
    void *arg);

/* js_stream_identity - differs between two streams of one name.  api_reply_identity - as a header of the reply. */
#define STREAM_IDENTITY "Nats-Stream-Identity"
void js_stream_identity(int64_t created, char out[NAME_SHORT]);
void api_reply_identity(struct api_call *, int64_t created);

/* js_transform - replaces *subject by the result, in the arena.  false: it does not match. */
bool js_transform(const struct transform *, struct str *subject, struct arena *);

#endif
