/*
 * pick - single members of the JSON objects that servers and programs send each other.
 *
 * A member that is absent or of another type reads as zero or empty.  Names are lower case and match
 * in any case.  Results borrow from the document, or from the arena where one is given.
 */
#ifndef COMMON_JSON_PICK_H
#define COMMON_JSON_PICK_H

#include "common/base/arena.h"
#include "common/json/json_in.h"

struct json_value pick_document(struct str); /* JSON_NULL: it is malformed */
struct json_value pick(struct json_value object, const char *name);
struct json_value pick_path(struct json_value object, const char *path); /* such as "state.bytes" */
struct str pick_object(struct json_value object, const char *name); /* its text */
struct str pick_str(struct json_value object, const char *name, struct arena *);
uint64_t pick_u64(struct json_value object, const char *name);
bool pick_bool(struct json_value object, const char *name);
int64_t pick_time(struct json_value object, const char *name); /* ns since the epoch */

/* pick_text - of a string value; terminated.  Empty also when the arena has no memory. */
struct str pick_text(struct json_value, struct arena *);

/* pick_next - the next element, with *at 0 at first.  false: none, or it is no array. */
bool pick_next(struct json_value array, size_t *at, struct json_value *);

#endif
