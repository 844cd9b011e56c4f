/*
 * image - writes and reads the state that a front leaves to its successor.
 *
 *	| "natsdimg" | version u32 | record ... | END |
 *	a record: | type u16 | length u32 | its fields, in the order of record_list.h |
 *
 * Numbers are little endian, and a text has a length u32.  The whole is encrypted with ChaCha20, because
 * shared memory passes through a disk on OpenBSD.  Both sides stream, so neither holds a second copy.
 *
 * An image is hostile input.  The reader checks lengths, the order of the records and the range of times;
 * whoever uses a record checks its meaning.  One thread at a time.
 */
#ifndef FRONT_IMAGE_IMAGE_H
#define FRONT_IMAGE_IMAGE_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/id_table.h"
#include "natsd-front/image/records.h"

#define IMAGE_KEY_BYTES 32u
#define IMAGE_BUFFER_BYTES 65536u

enum image_field_kind { FIELD_BOOL, FIELD_U8, FIELD_U16, FIELD_U32, FIELD_U64, FIELD_I64, FIELD_TIME, FIELD_TEXT };

struct image_field {
	const char *name; /* NULL ends the list of fields */
	enum image_field_kind kind;
	uint32_t since; /* the IMAGE_VERSION that added the field; 0: its record always had it */
	size_t at, size; /* offset and size of the member in the record's struct */
};

const struct image_field *image_fields(enum image_type);

/* ---- writing ---- */

struct image_out {
	int fd;		    /* -1: the bytes are only counted */
	const uint8_t *key; /* borrowed; NULL: no encryption, for test data */
	struct mono now;
	uint64_t bytes;
	int error; /* the first errno; nothing is written after it */
	struct id_table bodies;
	uint8_t *buffer;
};

/*
 * image_out_begin - starts an image in `fd`, whose file offset must be 0.
 * image_out_end - writes the rest, and frees the writer.  Returns 0, or -1 if any step since
 * image_out_begin has failed.
 */
void image_out_begin(struct image_out *, int fd, const uint8_t *key, struct mono now);
int image_out_end(struct image_out *, struct err *);

/* image_put_<name> - appends one record of that type. */
void image_put(struct image_out *, enum image_type, const void *fields);
#define IMAGE_PUT(NAME, name, ...)                                                                  \
	static inline void image_put_##name(struct image_out *out, const struct image_##name *fields) \
	{                                                                                           \
		image_put(out, IMAGE_##NAME, fields);                                               \
	}
IMAGE_RECORDS(IMAGE_PUT)
#undef IMAGE_PUT

/* image_put_part - saves n bytes at offset `at` of a buffer that connections share, as a SHARE
 * record.  The buffer itself is written only the first time, as a BODY record. */
void image_put_part(struct image_out *, struct str whole, size_t at, size_t n);

/* ---- reading ---- */

struct image_in {
	int fd;
	const uint8_t *key; /* borrowed; NULL: the image is not encrypted */
	struct mono now;
	uint32_t version;
	uint64_t size, offset; /* bytes in the image; bytes read from `fd` so far */
	struct buf window;
	size_t used;		   /* bytes of `window` that are already parsed */
	/* For checking the order of records: the types of the last top-level record, and of the
	 * last record nested under it. */
	enum image_type last, part;
};

/* image_in_begin - reads the header.  Returns 0, or -1 on error.
 * image_in_end - wipes and frees the reader; call it after such an error too. */
int image_in_begin(struct image_in *, int fd, const uint8_t *key, struct mono now, struct err *);
void image_in_end(struct image_in *);

/* image_get - reads the next record, whose strings are valid until the next call.  IMAGE_END is the
 * last.  Returns 0, or -1 on error. */
int image_get(struct image_in *, struct image_record *, struct err *);

const char *image_name(enum image_type);
/* The type of record that this type follows and belongs to; IMAGE_NONE: it is top-level. */
enum image_type image_owner(enum image_type);

#endif
