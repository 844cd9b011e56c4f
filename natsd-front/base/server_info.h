/*
 * server_info - what this server says of itself in events, traces and pages, as JSON
 * (monitoring-events.md 17.1).
 */
#ifndef FRONT_SERVER_INFO_H
#define FRONT_SERVER_INFO_H

#include "common/json/json_out.h"
#include "common/options/options.h"

/* server_info - the object `server`, whose `seq` deliver/sequencer.h fills in.  Any thread. */
void server_info(struct json_out *, const struct options *);
void server_info_value(struct json_out *, const struct options *); /* without its key */

/* Parts of it, with their keys; left out when empty. */
void server_info_tags(struct json_out *, const struct options *);
void server_info_metadata(struct json_out *, const struct options *);
void server_info_features(struct json_out *, const struct options *);

/* server_info_list - the lines of a text as an array under that key; nothing when it is empty. */
void server_info_list(struct json_out *, const char *key, const char *lines);

/* server_info_number - appends the JSON, with `seq` filled in if it has that object.  0; -1. */
int server_info_number(struct buf *out, struct str json, uint64_t seq);

#endif
