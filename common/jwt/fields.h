/*
 * fields - the type checks of a token's claims, around json/pick.h: a member of the wrong type refuses the token.
 *
 * The last of duplicate members counts, as for the signer.  A missing or null member reads as zero.
 * The first error is sticky, so a caller reads all it needs and tests `failed` once.
 */
#ifndef COMMON_JWT_FIELDS_H
#define COMMON_JWT_FIELDS_H

#include <stdint.h>

#include "common/base/err.h"
#include "common/json/pick.h"

struct fields {
	struct arena *arena;
	struct err *err;
	bool failed;
};

struct strs {
	struct str *at;
	size_t n;
};

bool strs_has(struct strs, struct str);
void strs_write(struct json_out *, const char *key, struct strs); /* nothing if it is empty */

void fields_fail(struct fields *, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* fields_alloc - zeroed room for one item per element or member; NULL when empty or failed. */
void *fields_alloc(struct fields *, struct json_value container, size_t item_size);

/* fields_next, fields_next_member - like pick_next*(), but end at an error. */
bool fields_next(const struct fields *, struct json_value array, size_t *at, struct json_value *);
bool fields_next_member(struct fields *, struct json_value object, size_t *at, struct str *key,
    struct json_value *);

/* Values; `what` names them in the error. */
struct json_value value_as(struct fields *, struct json_value, enum json_kind, const char *what);
struct str value_str(struct fields *, struct json_value, const char *what);
int64_t value_int(struct fields *, struct json_value, const char *what, int64_t absent);

/* Members; `name` is in lower case. */
struct json_value field_object(struct fields *, struct json_value object, const char *name);
struct json_value field_array(struct fields *, struct json_value object, const char *name);
struct str field_str(struct fields *, struct json_value object, const char *name);
struct strs field_strs(struct fields *, struct json_value object, const char *name);
int64_t field_int(struct fields *, struct json_value object, const char *name, int64_t absent);
bool field_bool(struct fields *, struct json_value object, const char *name);

#endif
