/*
 * api_level - what a stream or consumer needs of a server, noted in its metadata (jetstream-streams.md 1.6).
 *
 *	_nats.req.level	 stored: the least level
 *	_nats.ver, _nats.level	told in answers only: what this server is
 */
#ifndef NATSD_JS_API_API_LEVEL_H
#define NATSD_JS_API_API_LEVEL_H

#include "common/base/err.h"
#include "common/json/json_record.h"

#define API_LEVEL 5u

/* api_level_track - of a request: what it says itself of these three does not count.
 * api_level_tell - for an answer.
 *	From an arena of its own, when what it began with lives longer.  Both -1: no memory. */
int api_level_track(struct json_pairs *, struct arena *, unsigned level);
int api_level_tell(struct json_pairs *, struct arena *);

/* api_level_same - two objects of a record, whose metadata stands at that place in them, say the same but for these
 * three. */
bool api_level_same(const struct json_record *, size_t metadata, const void *, const void *);

/* api_level_asked - a request with this header (empty: without) needs more than there is. */
bool api_level_asked(struct str value);

/* api_level_check - -1: the metadata of this stored configuration needs more than there is. */
int api_level_check(struct str json, struct err *);

/* api_level_blame - replaces the reason if a known member of a stream's or consumer's configuration
 * has a value that this release cannot read. */
void api_level_blame(struct str json, bool consumer, struct err *);

#endif
