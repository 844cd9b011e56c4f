/* message_get - which messages somebody wants to read, by the API or directly (jetstream-streams.md 3.6 and 11). */
#ifndef NATSD_JS_JETSTREAM_MESSAGE_GET_H
#define NATSD_JS_JETSTREAM_MESSAGE_GET_H

#include "common/json/json_when.h"
#include "natsd-js/stream/js_stream.h"

struct message_get { /* the names are those of the JSON */
	uint64_t seq, up_to_seq;
	int64_t batch, max_bytes;
	struct str last_by_subj, next_by_subj;
	struct json_strs multi_last;
	struct json_when start_time, up_to_time;
	bool no_hdr;
};
extern const struct json_record message_get_record;

/* request_lookup - the state of a request that needs several slices, with these filters if it has a
 * stream; zeroed at first.  It is lost when the request waits behind another slow one, and when natsd-js dies. */
struct lookup *request_lookup(struct request *, struct filters);

/* message_first_matching - no message below this sequence matches the filter. */
uint64_t message_first_matching(struct stream *, struct filter);

/* message_track_purge - all messages of the filter are purged, so no earlier loss can hide its last one.
 * RESULT_OK, or WAIT_ROOM. */
enum result message_track_purge(struct stream *, struct filter, struct err *);

/* message_last_on - the last one of exactly that subject.
 * message_last - the last one that matches.  A search keeps its progress in the request; without one it is not sliced.
 * message_find - the one message of its stream that a request asks for.  If that is unfinished, the request has yielded. */
enum result message_last_on(struct stream *, struct str subject, struct store_message *, struct err *);
enum result message_last(struct stream *, struct request *, struct filter, struct store_message *, struct err *);
enum result message_find(struct request *, const struct message_get *, struct store_message *, struct err *);

/* direct_get - a request on $JS.API.DIRECT.GET.<stream>[.<subject>]. */
void direct_get(struct request *, struct str subject);

/* message_vouch - for a message that a get has found (message.c).  RESULT_ERROR: it must not be shown, since a fault
 *	of the disk holds up its commit or its removal. */
enum result message_vouch(const struct js_stream *, const struct store_message *, struct err *);

/* message_vouch_gap - for the sequences in which a get has found nothing that matches.  RESULT_ERROR: a removal there
 *	waits for a failing journal, and a restart would undo it. */
enum result message_vouch_gap(const struct js_stream *, struct filter, uint64_t first, uint64_t last,
    struct err *);
void message_track_removal(struct js_stream *, uint64_t first, uint64_t last, struct str subject);

#endif
