#include "config.h"

#include "natsd-front/image/image.h"

#include <sys/param.h>
#include <sys/stat.h>

#include <errno.h>
#include <sodium.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cursor.h"

#define MAGIC "natsdimg"
#define HEAD_BYTES (sizeof(MAGIC) - 1 + sizeof(uint32_t))
#define RECORD_HEAD_BYTES (sizeof(uint16_t) + sizeof(uint32_t))
#define RECORD_MAX ((size_t)INT32_MAX)
#define CIPHER_BLOCK_BYTES 64u
/* Times and signed numbers are clamped to these bounds when read, so that adding them to each other
 * or to a clock does not overflow. */
#define DISTANCE_MAX (INT64_C(1) << 60)
#define SIGNED_MAX (INT64_C(1) << 62)
#define NO_TIME INT64_MIN

/* clang-format off */
#define KIND_OF(type) _Generic((type *)NULL, bool *: FIELD_BOOL, uint8_t *: FIELD_U8, uint16_t *: FIELD_U16, \
	uint32_t *: FIELD_U32, uint64_t *: FIELD_U64, int64_t *: FIELD_I64, struct mono *: FIELD_TIME, struct str *: FIELD_TEXT)
#define SINCE(version, type, name) { #name, KIND_OF(type), version, offsetof(this_record, name), sizeof(type) },
#define FIELD(type, name) SINCE(0, type, name)
#define RECORD(name, ...)							\
	static const struct image_field *					\
	name##_fields(void)							\
	{									\
		typedef struct image_##name this_record;			\
		static const struct image_field all[] = { __VA_ARGS__ { NULL, FIELD_BOOL, 0, 0, 0 } };	\
										\
		return (all);							\
	}
#include "natsd-front/image/record_list.h"
#undef RECORD
#undef FIELD
#undef SINCE
/* clang-format on */

static const struct row {
	const char *name; /* NULL: there is no such record */
	const struct image_field *(*fields)(void);
	enum image_type owner;
	unsigned rank;
	bool repeats;
} rows[] = {
#define ROW(NAME, name, code, owner, rank, repeats) \
	[code] = { #NAME, name##_fields, IMAGE_##owner, rank, repeats },
	IMAGE_RECORDS(ROW)
#undef ROW
};

static const size_t field_bytes[] = { [FIELD_BOOL] = 1, [FIELD_U8] = 1, [FIELD_U16] = 2, [FIELD_U32] = 4, [FIELD_U64] = 8,
	[FIELD_I64] = 8, [FIELD_TIME] = 8, [FIELD_TEXT] = 4 };

const char *
image_name(enum image_type type)
{
	return (rows[type].name);
}

const struct image_field *
image_fields(enum image_type type)
{
	return (rows[type].fields());
}

enum image_type
image_owner(enum image_type type)
{
	return (rows[type].owner);
}

/* Encrypts or decrypts in place.  Each image has its own key, so a constant nonce is safe.
 * `offset` must be a multiple of CIPHER_BLOCK_BYTES. */
static void
apply_cipher(const uint8_t *key, uint8_t *bytes, size_t n, uint64_t offset)
{
	static const uint8_t nonce[crypto_stream_chacha20_NONCEBYTES];

	if (key != NULL)
		(void)crypto_stream_chacha20_xor_ic(bytes, bytes, n, nonce, offset / CIPHER_BLOCK_BYTES, key);
}

/* ---- writing ---- */

/* Encrypts and writes the buffer, which holds the last n of the out->bytes so far. */
static void
flush(struct image_out *out, size_t n)
{
	apply_cipher(out->key, out->buffer, n, out->bytes - n);
	for (size_t done = 0; done < n && out->error == 0;) {
		ssize_t written = write(out->fd, out->buffer + done, n - done);

		if (written > 0)
			done += (size_t)written;
		else if (written == 0 || errno != EINTR)
			out->error = written == 0 ? EIO : errno;
	}
}

static void
put_bytes(struct image_out *out, const void *bytes, size_t n)
{
	if (out->buffer == NULL) {
		out->bytes += n;
		return;
	}
	for (size_t done = 0; done < n;) {
		size_t at = out->bytes % IMAGE_BUFFER_BYTES, part = MIN(n - done, IMAGE_BUFFER_BYTES - at);

		memcpy(out->buffer + at, (const uint8_t *)bytes + done, part);
		done += part;
		out->bytes += part;
		if (at + part == IMAGE_BUFFER_BYTES)
			flush(out, IMAGE_BUFFER_BYTES);
	}
}

static void
put_number(struct image_out *out, uint64_t value, size_t bytes)
{
	value = htole64(value);
	put_bytes(out, &value, bytes);
}

static uint64_t
number_of(const struct image_out *out, enum image_field_kind kind, const void *field)
{
	const struct mono *time = field;

	switch (kind) {
	case FIELD_BOOL:
		return (*(const bool *)field);
	case FIELD_U8:
		return (*(const uint8_t *)field);
	case FIELD_U16:
		return (*(const uint16_t *)field);
	case FIELD_U32:
		return (*(const uint32_t *)field);
	case FIELD_TIME:
		return (time->ns == 0 ? (uint64_t)NO_TIME : (uint64_t)time->ns - (uint64_t)out->now.ns);
	case FIELD_TEXT:
		return (((const struct str *)field)->n);
	case FIELD_U64:
	case FIELD_I64:
		break;
	}
	return (*(const uint64_t *)field);
}

void
image_put(struct image_out *out, enum image_type type, const void *fields)
{
	const struct image_field *first = image_fields(type);
	uint64_t length = 0;

	for (const struct image_field *f = first; f->name != NULL; f++)
		length += field_bytes[f->kind] + (f->kind == FIELD_TEXT ? number_of(out, f->kind, (const char *)fields + f->at) : 0);
	if (length > RECORD_MAX && out->error == 0)
		out->error = EMSGSIZE;
	put_number(out, type, sizeof(uint16_t));
	put_number(out, length, sizeof(uint32_t));
	for (const struct image_field *f = first; f->name != NULL; f++) {
		const void *field = (const char *)fields + f->at;
		const struct str *text = field;

		put_number(out, number_of(out, f->kind, field), field_bytes[f->kind]);
		if (f->kind == FIELD_TEXT)
			put_bytes(out, text->p, text->n);
	}
}

void
image_put_part(struct image_out *out, struct str whole, size_t at, size_t n)
{
	uintptr_t ordinal = (uintptr_t)id_table_get(&out->bodies, (uintptr_t)whole.p);

	if (ordinal == 0) {
		ordinal = out->bodies.count + 1;
		if (id_table_put(&out->bodies, (uintptr_t)whole.p, (void *)ordinal) != 0) /* NOLINT(performance-no-int-to-ptr) */
			out->error = ENOMEM;
		image_put_body(out, &(struct image_body){ whole });
	}
	image_put_share(out, &(struct image_share){ .body = (uint32_t)(ordinal - 1), .at = at, .n = n });
}

void
image_out_begin(struct image_out *out, int fd, const uint8_t *key, struct mono now)
{
	*out = (struct image_out){ .fd = fd, .key = key, .now = now };
	if (fd != -1 && (out->buffer = malloc(IMAGE_BUFFER_BYTES)) == NULL)
		out->error = ENOMEM;
	put_bytes(out, MAGIC, sizeof(MAGIC) - 1);
	put_number(out, IMAGE_VERSION, sizeof(uint32_t));
}

int
image_out_end(struct image_out *out, struct err *e)
{
	if (out->buffer != NULL)
		flush(out, out->bytes % IMAGE_BUFFER_BYTES);
	free(out->buffer);
	id_table_free(&out->bodies);
	errno = out->error;
	return (out->error == 0 ? 0 : err_sys(e, "write the image"));
}

/* ---- reading ---- */

static void
wipe_window(struct image_in *in)
{
	if (in->window.data != NULL)
		explicit_bzero(in->window.data, in->window.size);
	buf_free(&in->window);
}

/* Like buf_room, but wipes the old buffer: realloc would leave secrets in freed memory. */
static uint8_t *
window_room(struct image_in *in, size_t n)
{
	struct buf larger = BUF_INIT(in->window.max);

	if (n > in->window.size - in->window.len) {
		if (buf_room(&larger, in->window.len + n) == NULL)
			return (NULL);
		(void)buf_add_str(&larger, buf_str(&in->window));
		wipe_window(in);
		in->window = larger;
	}
	return (buf_room(&in->window, n));
}

static int
fill_window(struct image_in *in, size_t missing, struct err *e)
{
	size_t n = MIN((missing / IMAGE_BUFFER_BYTES + 1) * IMAGE_BUFFER_BYTES, in->size - in->offset);
	uint8_t *to;

	if (n < missing)
		return (err_set(e, "the image ends too early"));
	if (in->used > 0)
		buf_drop_front(&in->window, in->used);
	in->used = 0;
	if ((to = window_room(in, n)) == NULL)
		return (err_set(e, "no memory for a record of %zu bytes", missing));
	for (size_t done = 0; done < n;) {
		ssize_t got = pread(in->fd, to + done, n - done, (off_t)(in->offset + done));

		if (got > 0)
			done += (size_t)got;
		else if (got == 0)
			return (err_set(e, "the image has shrunk"));
		else if (errno != EINTR)
			return (err_sys(e, "read the image"));
	}
	apply_cipher(in->key, to, n, in->offset);
	in->window.len += n;
	in->offset += n;
	return (0);
}

/* Consumes the next n bytes of the image, and points *bytes at them. */
static int
take(struct image_in *in, size_t n, struct rd *bytes, struct err *e)
{
	size_t have = in->window.len - in->used;

	if (have < n && fill_window(in, n - have, e) != 0)
		return (-1);
	*bytes = rd_of(in->window.data + in->used, n);
	in->used += n;
	return (0);
}

static int64_t
within(int64_t value, int64_t bound)
{
	return (MAX(-bound, MIN(value, bound)));
}

static struct mono
time_of(const struct image_in *in, int64_t distance)
{
	return (distance == NO_TIME ? (struct mono){ 0 } : mono_add_ns(in->now, within(distance, DISTANCE_MAX)));
}

static void
get_field(const struct image_in *in, struct rd *bytes, enum image_field_kind kind, void *field)
{
	switch (kind) {
	case FIELD_BOOL:
		*(bool *)field = rd_u8(bytes) != 0;
		break;
	case FIELD_U8:
		*(uint8_t *)field = rd_u8(bytes);
		break;
	case FIELD_U16:
		*(uint16_t *)field = rd_u16(bytes);
		break;
	case FIELD_U32:
		*(uint32_t *)field = rd_u32(bytes);
		break;
	case FIELD_U64:
		*(uint64_t *)field = rd_u64(bytes);
		break;
	case FIELD_I64:
		*(int64_t *)field = within((int64_t)rd_u64(bytes), SIGNED_MAX);
		break;
	case FIELD_TIME:
		*(struct mono *)field = time_of(in, (int64_t)rd_u64(bytes));
		break;
	case FIELD_TEXT:
		*(struct str *)field = rd_str32(bytes);
		break;
	}
}

static bool
follows(enum image_type type, enum image_type before)
{
	return (rows[type].rank > rows[before].rank || (rows[type].rank == rows[before].rank && rows[type].repeats));
}

static bool
advance(struct image_in *in, enum image_type type)
{
	if (in->last == IMAGE_NONE && type != IMAGE_SERVER)
		return (false);
	if (rows[type].owner != IMAGE_NONE) {
		if (rows[type].owner != in->last || !follows(type, in->part))
			return (false);
		in->part = type;
		return (true);
	}
	if (!follows(type, in->last))
		return (false);
	in->last = type;
	in->part = IMAGE_NONE;
	return (true);
}

int
image_get(struct image_in *in, struct image_record *record, struct err *e)
{
	const struct row *row;
	struct rd bytes;
	uint16_t type;
	size_t length;

	if (take(in, RECORD_HEAD_BYTES, &bytes, e) != 0)
		return (-1);
	type = rd_u16(&bytes);
	length = rd_u32(&bytes);
	if (type >= sizeof(rows) / sizeof(rows[0]) || rows[type].name == NULL)
		return (err_set(e, "record %u is unknown", type));
	row = &rows[type];
	record->type = (enum image_type)type;
	if (!advance(in, record->type))
		return (err_set(e, "%s is out of order", row->name));
	if (take(in, length, &bytes, e) != 0)
		return (-1);
	for (const struct image_field *f = row->fields(); f->name != NULL; f++) {
		void *field = (char *)record + offsetof(struct image_record, server) + f->at;

		if (f->since <= in->version)
			get_field(in, &bytes, f->kind, field);
		else
			memset(field, 0, f->size);
	}
	return (rd_end(&bytes) == 0 ? 0 : err_set(e, "%s has a wrong length", row->name));
}

int
image_in_begin(struct image_in *in, int fd, const uint8_t *key, struct mono now, struct err *e)
{
	struct stat st;
	struct rd head;

	*in = (struct image_in){ .fd = fd, .key = key, .now = now, .window = BUF_INIT(RECORD_MAX + 2 * (size_t)IMAGE_BUFFER_BYTES) };
	if (fstat(fd, &st) != 0)
		return (err_sys(e, "the size of the image"));
	in->size = (uint64_t)st.st_size;
	if (take(in, HEAD_BYTES, &head, e) != 0)
		return (-1);
	if (!str_eq(rd_bytes(&head, sizeof(MAGIC) - 1), STR(MAGIC)))
		return (err_set(e, "this is no image"));
	in->version = rd_u32(&head);
	if (in->version == 0 || in->version > IMAGE_VERSION)
		return (err_set(e, "the image has version %u, and this program knows 1 to %u", in->version, IMAGE_VERSION));
	return (0);
}

void
image_in_end(struct image_in *in)
{
	wipe_window(in);
}
