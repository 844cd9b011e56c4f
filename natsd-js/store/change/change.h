/* change - appends and removes messages.  Each change is written as a journal record, and applied
 * to the stream's blocks and subject counts in memory. */
#ifndef NATSD_JS_STORE_CHANGE_CHANGE_H
#define NATSD_JS_STORE_CHANGE_CHANGE_H

#include "common/base/wheel.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/block/list.h"

/* The caller of stream_expire() may refuse a message's expiry.  So that it is not asked again at
 * once, the refusal is remembered for this many periods of EXPIRE_AGAIN_NS / 2. */
#define EXPIRE_PERIODS 3u

struct stream_removal {
	struct stream *stream;
	struct purge *purge;   /* an unfinished purge by subject */
	struct over *over;     /* subjects that are still above their limit */
	struct expiry *expiry; /* progress of an unfinished stream_expire(); NULL: none */

	/* Work steps that one call of the stream's removal callback may take. */
	uint32_t callback_steps;
	enum removal why; /* the reason for the removal that is under way */
	/* a subject's messages could not be counted, so they may exceed max_msgs_per_subject */
	bool limit_missed;
	bool ttl_ignored;
	int64_t max_age;  /* ns; 0: none */
	/*
	 * How far expiry by max_age has got.  If the clock was ever set back, the messages form
	 * several runs of rising timestamps (core/timeline.h), and this covers only the first run.
	 */
	struct aging aging;
	int64_t expires;  /* earliest wall time at which a message may expire; 0: never */
	struct wheel_timer timer;
	/*
	 * Expired messages that the caller of stream_expire() has refused to remove, and is not
	 * asked about again for now.  Each set holds the refusals of one period of time, the newest
	 * first.
	 */
	struct seqset refused[EXPIRE_PERIODS];
	/* Expired messages that the caller of stream_expire() has refused to remove are remembered
	 * in one set per period of time.  This is when the current period, that of refused[0],
	 * began. */
	int64_t refused_at;
};

struct store_expiry {
	struct wheel *wheel;	 /* the expiry timers of the streams */
	int64_t offset;		 /* wall minus monotonic time, when the timers were set */
	/* wall minus monotonic time by the machine's clock, including a recent forward jump that
	 * expiry still ignores */
	int64_t raw_offset;
};

/* Defined in append.c. */
/* stream_apply_message - during replay: appends a message of the journal to the last block. */
int stream_apply_message(struct stream *, const struct record *, struct err *);

/* remove.c: these apply a journal record in memory.  -1: no memory, or a block is unreadable; the
 * messages below *done are removed nevertheless. */
int stream_apply_remove(struct stream *, uint64_t first, uint64_t last, uint64_t *done,
    struct err *);
/* stream_replay_erase - replays the erasure of a message, and of its message id. */
int stream_replay_erase(struct stream *, uint64_t seq, struct err *);
/* stream_replay_advance - replays a skip of sequences, with the lost messages that its record
 * lists. */
int stream_replay_advance(struct stream *, struct str record);
int stream_apply_cut(struct stream *, uint64_t last, uint64_t *done, struct err *);
/* stream_remove_range - journals and applies a removal.  Requires first <= last <= last_seq. */
enum result stream_remove_range(struct stream *, uint64_t first, uint64_t last, struct err *);
/* removal_part - how many messages a bulk removal takes before it checks for the end of the slice.
 * Unlimited outside a turn. */
uint64_t removal_part(const struct stream *);
/* removal_part_at - how many messages from `seq` on a bulk removal takes before it checks for the
 * end of the slice; fewer if they are large. */
uint64_t removal_part_at(struct stream *, uint64_t seq);
/*
 * removal_part_end - a large removal is done in parts; returns the sequence at which the next part
 * of first..last ends.  `first` is the oldest message.
 *
 * removal_is_unread - whether the range consists of whole blocks that hold most of the stream's
 * messages.  Those blocks are then dropped without being read, and the per-subject counts are
 * rebuilt from the remaining messages.
 */
uint64_t removal_part_end(const struct stream *, uint64_t first, uint64_t last);
bool removal_is_unread(const struct stream *, uint64_t first, uint64_t last);
int stream_apply_erase(struct stream *, uint64_t seq, struct err *);

/* These free the state of an unfinished removal: purge_forget that of a purge by subject,
 * over_forget that of trimming subjects to max_msgs_per_subject. */
void purge_forget(struct stream *);
void over_forget(struct stream *);

/* Defined in expire.c. */
/* stream_age_deadline - when a message with this timestamp reaches max_age.
 * stream_expires - sets the stream's timer, because a message may expire at this wall time. */
static inline int64_t
stream_age_deadline(const struct stream *s, int64_t time)
{
	return (time > INT64_MAX - s->removal->max_age ? INT64_MAX : time + s->removal->max_age);
}

void stream_expires(struct stream *, int64_t when);
void expiry_resume(struct stream *); /* sets the expiry timer of a stream whose restore has ended */
void stream_removal_free(struct stream *);
/* Discards the progress of an unfinished stream_expire(), so that its next call starts over. */
void expiry_forget(struct stream *);

#endif
