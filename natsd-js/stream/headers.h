/*
 * headers - the message headers that JetStream acts on, and header blocks as it rewrites them.
 */
#ifndef NATSD_JS_STREAM_HEADERS_H
#define NATSD_JS_STREAM_HEADERS_H

#include "common/base/buf.h"
#include "common/json/json_when.h"
#include "common/subject/filter.h"

/* H(member, name behind "Nats-") */
#define JS_HEADER_LIST(H)                                                                          \
	H(id, "Msg-Id")                                                                            \
	H(expected_stream, "Expected-Stream")                                                      \
	H(expected_seq, "Expected-Last-Sequence")                                                  \
	H(expected_subject_seq, "Expected-Last-Subject-Sequence")                                  \
	H(expected_subject, "Expected-Last-Subject-Sequence-Subject")                              \
	H(expected_id, "Expected-Last-Msg-Id")                                                     \
	H(rollup, "Rollup")                                                                        \
	H(ttl, "TTL")                                                                              \
	H(increment, "Incr")                                                                       \
	H(batch_id, "Batch-Id")                                                                    \
	H(batch_seq, "Batch-Sequence")                                                             \
	H(batch_commit, "Batch-Commit")                                                            \
	H(source, "Stream-Source")                                                                 \
	H(request_info, "Request-Info")                                                            \
	H(api_level, "Required-Api-Level")                                                         \
	H(schedule, "Schedule")                                                                    \
	H(schedule_zone, "Schedule-Time-Zone")                                                     \
	H(schedule_ttl, "Schedule-TTL")                                                            \
	H(schedule_rollup, "Schedule-Rollup")                                                      \
	H(schedule_target, "Schedule-Target")                                                      \
	H(schedule_source, "Schedule-Source")                                                      \
	H(schedule_next, "Schedule-Next")                                                          \
	H(scheduler, "Scheduler")

struct js_headers { /* borrowed from the block; p is NULL where a header is absent */
#define JS_HEADER_MEMBER(member, name) struct str member;
	JS_HEADER_LIST(JS_HEADER_MEMBER)
#undef JS_HEADER_MEMBER
};

/*
 * nats-server and natsd 1.0.0 take the subject of a roll-up or of an ended schedule for a filter, even if a publisher has used
 * `*` or `>` as a token.  To keep the replicas equal, natsd does so too with an entry of a replicated log, unless its message has
 * this header.  A leader adds it if all servers understand it, and otherwise proposes no such message.
 */
#define LITERAL_HEADER "Natsd-Literal-Subject"

/* headers_read - in one pass.  Names are compared exactly, and the first occurrence counts. */
void headers_read(struct js_headers *, struct str block);

/* headers_purge_key - the message is a purge in a key-value store.  A key has no token `*` or `>`, so clients mean those as wildcards. */
bool headers_purge_key(struct str block);

/*
 * A changed copy in the arena.  A block that has no header left is empty.
 * headers_without - without the status, and the lines that begin with a prefix of the NULL-terminated
 *	list ("Nats-TTL:", "Nats-Expected-").
 * headers_with - with this value as the last line, in place of any other of that name.
 */
struct str headers_without(struct arena *, struct str block, const char *const *prefixes);
struct str headers_with(struct arena *, struct str block, const char *name, struct str value);

/* A block built in a buffer: the lines of `own`, then those added.  Values hold no line break. */
void headers_begin(struct buf *, struct str own);
void headers_add(struct buf *, const char *name, struct str value);
void headers_add_number(struct buf *, const char *name, uint64_t value);
struct str headers_end(struct buf *);

/* headers_add_place - Nats-Stream, Nats-Subject, Nats-Sequence and Nats-Time-Stamp. */
struct store_message;
void headers_add_place(struct buf *, struct str stream, const struct store_message *);

/* headers_purge_filter - what the message removes as a roll-up of `subject`, or as the end of its schedule. */
struct filter headers_purge_filter(const struct store_message *, struct str subject);

/* time_text - ns since the epoch as RFC 3339 in UTC. */
struct str time_text(int64_t ns, char text[JSON_WHEN_MAX]);

/* ttl_parse - "never" (INT64_MAX), seconds, or a duration, cut to whole seconds.  0; -1: it is none
 * of these, or below a second. */
int ttl_parse(struct str, int64_t *ns);

#endif
