/*
 * json_record - an object of JSON as a struct, read and written as Go does (client.md 5.1,
 * jetstream-streams.md 1.4).
 *
 * Keys match in any letter case, the last one wins, null leaves the value, a value of another type
 * makes the whole object refused, in Go's words.  Invalid UTF-8 and lone surrogates read as U+FFFD.  Pure.
 */
#ifndef COMMON_JSON_RECORD_H
#define COMMON_JSON_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/arena.h"
#include "common/base/str.h"

enum json_type {	 /* what a field is in the struct: */
	JSON_TYPE_BOOL,	 /* bool */
	JSON_TYPE_INT,	 /* int64_t, likewise: */
	JSON_TYPE_INT32,
	JSON_TYPE_BYTE,
	JSON_TYPE_UINT64, /* uint64_t */
	JSON_TYPE_TEXT,	 /* struct json_text */
	JSON_TYPE_TEXTS, /* struct json_value, borrowed from the document */
	JSON_TYPE_BYTES, /* is only checked */
	/* From an arena: */
	JSON_TYPE_STR,	   /* struct str */
	JSON_TYPE_STRS,	   /* struct json_strs */
	JSON_TYPE_INTS,	   /* struct json_ints */
	JSON_TYPE_PAIRS,   /* struct json_pairs: texts by key */
	JSON_TYPE_RECORD,  /* a pointer to the struct of `record`; NULL: not said */
	JSON_TYPE_RECORDS, /* struct json_records of them; NULL for a null */
	/* Without one: */
	JSON_TYPE_PART, /* the struct of `record`, in this one */
	JSON_TYPE_NAME, /* unsigned: which of `names` */
	JSON_TYPE_TIME, /* struct json_when */
};

struct json_text { /* malloc'ed; p NULL: not said */
	char *p;   /* terminated, though it may hold zero bytes */
	size_t n;
};

struct json_strs {
	struct str *list;
	unsigned n;
};

struct json_ints {
	int64_t *list;
	unsigned n;
};

struct json_pairs { /* each key once, in their order */
	struct json_pair {
		struct str key, value;
		unsigned said; /* how many came before it */
	} *list;
	unsigned n;
};

struct json_records {
	void **list;
	unsigned n;
};

struct json_when { /* RFC 3339, in the years 0 to 9999 */
	bool said;
	int64_t seconds; /* since the epoch */
	uint32_t ns;
	int32_t zone; /* seconds east, in which it is written */
};

struct json_names {
	const char *const *list; /* "": is read, and never written */
	unsigned n;
	bool any_case;
	const char *refusal; /* of another text, which stands behind it when it ends in a blank; NULL: can
			      * not unmarshal "\"x\"" */
};

#define JSON_NOT_KEPT SIZE_MAX
#define JSON_RECORD_WHY_MAX 256

struct json_record;

struct json_field {
	const char *name; /* lower case */
	enum json_type type;
	size_t at;	    /* in the struct; JSON_NOT_KEPT: it is only checked */
	const char *as;	    /* its type there; NULL: as `type` is called */
	const struct json_record *record;
	const struct json_names *names;
	bool omit; /* it is not written when it is zero, or empty */
};

struct json_record { /* as nats-server names it in its errors */
	const char *name, *type;
	const struct json_field *fields;
	size_t n;
	size_t bytes; /* of the struct; 0: it is never made here */
};

#define JSON_RECORD(name, fields) { name, "server." name, fields, sizeof(fields) / sizeof(fields[0]), 0 }
#define JSON_RECORD_OF(name, fields, type) \
	{ name, "server." name, fields, sizeof(fields) / sizeof(fields[0]), sizeof(type) }

/* json_record_read - over what the struct `to` holds; NULL: a check only.  0; -1: refused, *to is as
 * before, and why says what Go says: "json: cannot unmarshal number into Go struct field ...", or
 * "no memory". */
int json_record_read(struct str json, const struct json_record *, void *to,
    char why[JSON_RECORD_WHY_MAX]);

/*
 * json_record_take - the same for a body of JetStream's API: any number of values, each over the one before.
 * strict: a key that is no field is an error.  Some of *to may have changed when it is refused.
 */
int json_record_take(struct str body, const struct json_record *, void *to, struct arena *,
    bool strict, char why[JSON_RECORD_WHY_MAX]);

/* json_record_write - the object, with all its fields in their order.  Fields that are not kept, and types
 * that are not from an arena, are for reading only.
 * json_record_write_but - without the one that is kept at that place. */
struct json_out;
void json_record_write(struct json_out *, const struct json_record *, const void *from);
void json_record_write_but(struct json_out *, const struct json_record *, const void *from, size_t at);

/* json_pairs_get - the value; STR_NONE: there is none, or it is empty.
 * json_pairs_set - over the one that is there.  -1: no memory.
 * json_pairs_drop - without that key from now on. */
struct str json_pairs_get(const struct json_pairs *, struct str key);
int json_pairs_set(struct json_pairs *, struct arena *, struct str key, struct str value);
void json_pairs_drop(struct json_pairs *, struct str key);

/* json_text_wipe - it is not said any more, and not left in memory. */
void json_text_wipe(struct json_text *);

#endif
