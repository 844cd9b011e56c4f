/*
 * log_revival - the sequence at which a stream goes on after its copies have lost their Raft log or all their messages.
 * No sequence may be given out again while a copy or a consumer remembers it.
 */
#ifndef NATSD_JS_REPLICA_LOG_REVIVAL_H
#define NATSD_JS_REPLICA_LOG_REVIVAL_H

#include "natsd-js/replica/replica.h"

/* log_revival_advance - recovers a memory stream of whose members a majority has lost its log.  An
 * elected replica serves only after RESULT_OK. */
enum result log_revival_advance(struct replica *);

/* log_revival_pass_restored - called before a stream's replica serves, which needs RESULT_OK.  If all copies are
 * lost, it uses up the sequences that restored consumers have passed.  They would otherwise skip new
 * messages, and a work queue or interest stream would delete those as acknowledged. */
enum result log_revival_pass_restored(struct replica *stream);

/* log_revival_awaits_meta_log - whether the copy was created blank from a meta log that may be outdated.  It is
 * then not known which restored consumers have a first state. */
bool log_revival_awaits_meta_log(const struct replica *stream);

/* log_revival_silent_member - the running member for whose answer that recovery has waited for
 * seconds, or 0.  LOG_REVIVAL_WAIT_FMT explains it, with the member's name. */
uint64_t log_revival_silent_member(const struct replica *);
#define LOG_REVIVAL_WAIT_FMT "waits for server " STR_FMT ", which may hold its last copy but does not answer; " \
	"let that server serve the stream's account, or stop it to go on without its copy"

/* log_revival_track - called after each change of the stream's group. */
void log_revival_track(struct replica *stream);

/* log_revival_last_used - the highest sequence that the stream's messages or consumers have used; 0
 * unless the stream is in memory or blank. */
uint64_t log_revival_last_used(const struct replica *stream);

/* log_revival_write - adds the stream's last revivals to a note for the followers (stream_note.c).
 * log_revival_read - learns them from such a note, and has the messages that they replaced fetched again.
 * Call it before the copy takes any message that follows the note or its snapshot. */
void log_revival_write(struct json_out *, const struct replica *);
void log_revival_read(struct replica *, struct json_value note);

#endif
