/*
 * pick - single members of JSON objects.  json_record.h reads whole objects into structs.
 *
 * A member that is absent or of another type reads as zero or empty.  Names are lower case and match
 * in any case.  Results borrow from the document, or from the arena where one is given.
 */
#ifndef COMMON_JSON_PICK_H
#define COMMON_JSON_PICK_H

#include "common/base/arena.h"
#include "common/base/name_list.h"
#include "common/json/json_in.h"
#include "common/json/json_out.h"

struct json_value pick_document(struct str); /* JSON_NULL: it is malformed */
struct json_value pick(struct json_value object, const char *name); /* the first: the rest is not scanned */
struct json_value pick_last(struct json_value object, const char *name); /* that is not null, as Go reads duplicates */
struct json_value pick_path(struct json_value object, const char *path); /* such as "state.bytes" */
struct str pick_object(struct json_value object, const char *name); /* its text */
struct str pick_str(struct json_value object, const char *name, struct arena *);
uint64_t pick_u64(struct json_value object, const char *name);
bool pick_bool(struct json_value object, const char *name);
int64_t pick_time(struct json_value object, const char *name); /* ns since the epoch */

/* pick_text - of a string value; terminated.  Empty also when the arena has no memory.
 * pick_view - the same without a copy, unless the string has escapes; so it is not terminated. */
struct str pick_text(struct json_value, struct arena *);
struct str pick_view(struct json_value, struct arena *);

/* pick_next - the next element, with *at 0 at first.  false: none, or it is no array.
 * pick_next_member - the same for an object. */
bool pick_next(struct json_value array, size_t *at, struct json_value *);
bool pick_next_member(struct json_value object, size_t *at, struct json_value *name, struct json_value *);

/*
 * An index is for an object whose names are data: it is sorted, and matches them exactly.  Its names are terminated,
 * and live in the arena with its items, each a struct json_value.  The caller frees the list.
 *
 * pick_index - adds the members of an object, in place of any with the same names.  0; -1: no memory.
 * pick_index_set - the same for one member, whose name is borrowed.
 * pick_index_write - as an object.
 */
int pick_index(struct name_list *, struct json_value object, struct arena *);
int pick_index_set(struct name_list *, struct str name, struct json_value, struct arena *);
struct json_value pick_indexed(const struct name_list *, struct str name);
void pick_index_write(struct json_out *, const struct name_list *);

#endif
