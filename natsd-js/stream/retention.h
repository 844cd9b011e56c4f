/*
 * retention - interest streams and work queues keep a message only while a consumer needs it: until
 * each one whose filter matches has acknowledged it.  Nothing here affects other streams.
 */
#ifndef NATSD_JS_STREAM_RETENTION_H
#define NATSD_JS_STREAM_RETENTION_H

#include "natsd-js/consumer/consumer.h"

/* retention_lacks_consumers - this server cannot tell which messages are needed, so it takes and keeps all. */
bool retention_lacks_consumers(const struct js_stream *);

/* retention_takes - whether a message on this subject is stored at all. */
bool retention_takes(struct js_stream *, struct str subject);

/* retention_release - a consumer has finished with the message; it goes if no other needs it. */
void retention_release(struct js_stream *, uint64_t seq);

/* retention_delivered - a consumer's next sequence was `from` before a delivery.  One that delivers only the
 * last message of each subject has finished with those in between. */
void retention_delivered(struct js_stream *, const struct progress *, uint64_t from);

/*
 * Only the leader of a replicated stream removes, by what its consumers' logs have committed.  The exception is
 * the sweep of a follower whose leader is a nats-server (sweep_progress.is_alone).
 * retention_remove - proposes that, or removes the message of a stream without a log.
 * retention_arrived - the leader has stored a message, with which consumers may have finished.
 * retention_review - it may have missed removals.
 * retention_is_suspended - this server is not the leader or lacks consumers, so removals must wait.
 */
enum result retention_remove(struct js_stream *, uint64_t seq);
void retention_arrived(struct js_stream *, struct store_message *);
void retention_review(struct js_stream *);
bool retention_is_suspended(struct js_stream *);

/* retention_withdrawn - a consumer with these filters, which needed nothing below `from`, was
 * deleted, updated or reset.  retention_changed - the stream's policy was updated. */
void retention_withdrawn(struct js_stream *, const struct consumer_config *, uint64_t from);
bool retention_is_withdrawing(const struct js_stream *); /* the removals of its first second are not applied yet */
void retention_changed(struct js_stream *);

struct sweep_progress { /* zeroed at first, but for the search */
	struct stream_filter *search;
	uint64_t frontier; /* no consumer has finished with this sequence or a later one ... */
	bool outdated;	   /* ... unless the caller says so */
	uint64_t asked_for;
	bool has_frontier;
	bool is_alone; /* set by the caller: a follower removes from its own copy */
	struct name_walk *searching, *asking; /* for the frontier; whether that sequence is needed */
	struct js_consumer *needed_by; /* of the previous message; valid only within a slice */
};

/* retention_sweep - one slice of a task: removes what the search finds from *seq up to `below` and is
 * not needed.  unwanted: also what no consumer's filter matches.  Unfinished, it goes on at *seq.
 * WAIT_PEER: the Raft log has no room, or a consumer's progress is not known yet. */
enum result retention_sweep(struct js_stream *, struct sweep_progress *, uint64_t *seq, uint64_t below,
    bool unwanted, struct err *);

/* retention_end_inquiry - forgets which consumers were asked about the next message, since they may change. */
void retention_end_inquiry(struct sweep_progress *);

#endif
