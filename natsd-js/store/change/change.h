/*
 * change - appends and removals: each is a record of the journal and its effect on the layers below.
 */
#ifndef NATSD_JS_STORE_CHANGE_CHANGE_H
#define NATSD_JS_STORE_CHANGE_CHANGE_H

#include "common/base/wheel.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/block/list.h"

#define EXPIRE_WHILES 3u /* each half of EXPIRE_AGAIN_NS */

struct stream_removal {
	struct stream *stream;
	struct purge *purge;   /* an unfinished purge by subject */
	struct over *over;     /* subjects that are still above their limit */
	struct expiry *expiry; /* an unfinished stream_expire */

	uint32_t told_steps; /* that one call of the stream's `told` may take */
	enum removal why; /* of the removal that is under way */
	bool limit_missed; /* a subject could not be counted, so it may be above its limit */
	bool ttl_ignored;
	int64_t max_age;  /* ns; 0: none */
	struct aging aging; /* of the first period of its timeline, whose oldest message is read when needed */
	int64_t expires;  /* wall clock: when something may be due; 0: never */
	struct wheel_timer timer;
	struct seqset refused[EXPIRE_WHILES]; /* whose expiry was refused in this period, the last one, ... */
	int64_t refused_at;		      /* when this period began */
};

struct store_expiry {
	struct wheel *wheel;	 /* the timers of the streams */
	int64_t offset;		 /* of the wall clock from the monotonic one, when they were set */
	int64_t raw_offset; /* likewise, with a jump that is in doubt */
};

/* append.c */
/* stream_apply_message - recovery: the message goes to the tail of the last block. */
int stream_apply_message(struct stream *, const struct record *, struct err *);

/* remove.c: the effect in memory of what is in the journal.  -1: no memory, or not to be read; then
 * those below *done have gone nevertheless. */
int stream_apply_remove(struct stream *, uint64_t first, uint64_t last, uint64_t *done,
    struct err *);
int stream_replay_erase(struct stream *, uint64_t seq, struct err *); /* Its id is erased again too. */
int stream_replay_advance(struct stream *, struct str record); /* with the losses that it names */
int stream_apply_cut(struct stream *, uint64_t last, uint64_t *done, struct err *);
/* stream_remove_range - first <= last <= last_seq; journal and memory. */
enum result stream_remove_range(struct stream *, uint64_t first, uint64_t last, struct err *);
/* removal_part - messages that a bulk removal takes between two looks at the steps; outside a turn, all. */
uint64_t removal_part(const struct stream *);
uint64_t removal_part_at(struct stream *, uint64_t seq); /* fewer where the messages are large */
/* removal_part_end - where the next part of a removal of first..last ends; first is the oldest message.
 * removal_is_unread - the range is whole blocks with most of the messages.  They go at once, and a recount follows. */
uint64_t removal_part_end(const struct stream *, uint64_t first, uint64_t last);
bool removal_is_unread(const struct stream *, uint64_t first, uint64_t last);
int stream_apply_erase(struct stream *, uint64_t seq, struct err *);

/* purge.c, limits.c: drop what an unfinished bulk removal remembers */
void purge_forget(struct stream *);
void over_forget(struct stream *);

/* expire.c */
/* stream_too_old - when a message of that time will be too old.
 * stream_expires - something may be due at this time of the wall clock; its timer is set. */
static inline int64_t
stream_too_old(const struct stream *s, int64_t time)
{
	return (time > INT64_MAX - s->removal->max_age ? INT64_MAX : time + s->removal->max_age);
}

void stream_expires(struct stream *, int64_t when);
void expiry_resume(struct stream *); /* sets the timer of a stream that is no longer hidden */
void stream_removal_free(struct stream *);
void expiry_forget(struct stream *); /* an unfinished stream_expire begins anew */

#endif
