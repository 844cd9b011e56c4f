/* stream_info - the JSON of a stream, for the API and for monitoring. */
#ifndef NATSD_JS_STREAM_STREAM_INFO_H
#define NATSD_JS_STREAM_STREAM_INFO_H

#include "natsd-js/stream/js_stream.h"

enum info_part {	   /* bits */
	INFO_VERSIONS = 1, /* the server's version and API level, in the metadata */
	INFO_DOMAIN = 2,
	INFO_CLUSTER = 4,
	INFO_DIAGNOSIS = 8, /* of each source, or the mirror */
};

#define SUBJECTS_PAGE 100000u
#define LOST_SHOWN 10000u /* a state lists only so many lost sequences, the lowest ones */

/* The long parts of a stream's state, borrowed from the request. */
struct subject_page {
	uint64_t total;
	struct str counts;  /* a JSON object: one page of the subjects that match a filter, sorted */
	struct str deleted; /* its deleted sequences with commas between them; NULL: not asked for */
};

/* subject_page_read - of the request's stream; without a filter it lists no subjects.  Sliced. */
enum result subject_page_read(struct subject_page *, struct request *, struct filter, int64_t offset, bool deleted,
    struct err *);

/* stream_info_write - the members from "config" to "ts".  stream_info_write_state - the member
 * "state" alone.  The stream is not offline; the page may be NULL. */
void stream_info_write(struct json_out *, struct js_stream *, unsigned parts,
    const struct subject_page *);
void stream_info_write_state(struct json_out *, struct js_stream *, const struct subject_page *);

/* stream_info_begin_at_one - a stream that has never had a message reports first_seq 1 instead of 0.
 * stream_info_begins_at_one - that has been asked for. */
enum result stream_info_begin_at_one(struct stream *, struct err *);
bool stream_info_begins_at_one(struct stream *);

/* stream_info_write_counts - the members of "state", with this number of consumers. */
void stream_info_write_counts(struct json_out *, struct js_stream *, const struct subject_page *,
    uint64_t consumers);

#endif
