/*
 * transfer - a backup (send.c) or a restore (receive.c) that is running.
 *
 * Both work in slices from a timer of their stream's lane.  They are not stored: a restart of
 * natsd-js ends them, and the store removes what an unfinished restore has written.
 */
#ifndef NATSD_JS_BACKUP_TRANSFER_H
#define NATSD_JS_BACKUP_TRANSFER_H

#include "common/json/json_in.h"
#include "natsd-js/stream/advisory.h"

#define TRANSFER_STALL_NS (5 * NS_PER_S) /* without a word from the client */
#define TRANSFER_SUBJECT_MAX (JS_NAME_MAX + 128)

struct transfer {
	LIST_ENTRY(transfer) link; /* of its account */
	struct js_account *account;
	struct lane *lane;
	void (*cancel)(struct transfer *); /* ends it and frees it */
	struct str name;		   /* of the stream */
	struct str client;		   /* JSON, for advisories */
	int64_t start;			   /* ns since the epoch */
	char subject[TRANSFER_SUBJECT_MAX];
	struct endpoint *endpoints;
	struct timer timer;
	struct arena memory;
};

/* transfer_may_begin - 0; -1: the account has too many, see call->why. */
int transfer_may_begin(struct api_call *);

/* transfer_begin - in the request's lane.  Its subject is $JS.SNAPSHOT.<kind>.<stream>.<unique>;
 * ops gets the messages on that subject followed by `wildcard`. */
void transfer_begin(struct transfer *, struct api_call *, const char *kind, const char *wildcard,
    const struct endpoint_ops *);
void transfer_end(struct transfer *);

/* transfer_wake - its timer fires in that many nanoseconds, but not again in this turn. */
void transfer_wake(struct transfer *, int64_t ns);
void transfer_resume(struct transfer *, enum result); /* timer_resume() for the same timer */

/* transfer_advisory_begin - up to "stream", and if it has ended, "start" and "end".
 * transfer_advisory_send - the rest; error may be NULL. */
void transfer_advisory_begin(struct advisory *, const struct transfer *, const char *type,
    bool ended);
void transfer_advisory_send(struct advisory *, const struct transfer *, const char *what,
    const char *error);

void transfers_cancel(struct js_account *);

struct consumer_config;
struct js_consumer;
struct restore_ops { /* for the end of a restore */
	int (*check)(struct api_call *, struct stream_config *); /* 0: the stream may still be created */
	int (*admit)(const struct js_account *, struct str stream, const struct consumer_config *, struct api_failure *);
	struct js_stream *(*load)(struct js_account *, struct lane *, struct stream *);
	bool (*is_spreading)(const struct js_consumer *); /* the reply waits until its state is on its replicas */
};

/* These write the reply.  `resume` is the client's token, or empty.
 * restore_receive - takes the configuration over.  If call->why is an overlap of subjects, the restore fails at its end.
 * restore_resume - false: no restore has that token. */
void restore_receive(struct api_call *, struct stream_config *, struct str resume, const struct restore_ops *);
bool restore_resume(struct api_call *, struct str resume);
bool restore_is_resumable(const struct api_call *, struct str resume);

/* restore_token - "natsd_resume" of a request or of an assignment's restore state, with its quotes; or empty. */
struct str restore_token(struct str object);

/* restore_fail - nothing of it stays, and the client gets this reason at the end of its upload. */
bool restore_is_running(const struct js_account *, struct str stream);
void restore_fail(const struct js_account *, struct str stream, const char *why);

/* restore_set_created - gives the stream the creation time of its assignment, by which an offline copy is recognised. */
void restore_set_created(const struct js_account *, struct str stream, int64_t created);

/* backup_begin - the handler of STREAM.SNAPSHOT.  If it succeeds it takes the consumers over, and leaves them empty. */
struct backup_consumers;
int backup_begin(struct api_call *, struct backup_consumers *);

/* backups_end_interrupted - when a stream is loaded: an error to the clients of its lost backups. */
void backups_end_interrupted(struct js_stream *);

#endif
