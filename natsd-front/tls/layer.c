#include "config.h"

#include "natsd-front/tls/layer.h"

#include <sys/param.h>

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"

/* the longest encrypted record (RFC 8446, 5.2) */
#define WIRE_MAX (TLS_RECORD_HEAD + TLS_RECORD_BYTES + 256)
/* the lowest max_fragment_length (RFC 6066, 4) */
#define FRAGMENT_MIN 512U
/* the highest sequence number that is accepted in a hand-over, so that none can wrap */
#define NUMBER_MAX (UINT64_C(1) << 62)
/* bytes of a handshake message's header: type and length */
#define MESSAGE_HEAD 4U

void
tls_layer_free(struct tls_layer *l)
{
	if (l == NULL)
		return;
	tls_secret_wipe(&l->in);
	tls_secret_wipe(&l->out);
	OPENSSL_free(l->buffer);
	free(l);
}

/* ---- writing ---- */

static bool
put_record(struct tls_layer *l, uint8_t type, struct str content, struct buf *out)
{
	uint8_t *record;
	size_t n;

	if (!l->may_seal || l->out.suite == NULL)
		return (false);
	n = content.n + tls_record_extra(l->out.suite);
	if ((record = buf_room(out, n)) == NULL || !tls_record_seal(&l->out, type, content, record))
		return (false);
	out->len += n;
	return (true);
}

/* Sends a pending KeyUpdate under the old key, and then switches to the new one. */
static bool
update_if_owed(struct tls_layer *l, struct buf *out)
{
	if (!l->owes_update)
		return (true);
	l->owes_update = false;
	return (put_record(l, SSL3_RT_HANDSHAKE, TLS_KEY_UPDATE, out) && tls_secret_update(&l->out));
}

int
tls_layer_seal(struct tls_layer *l, struct str data, struct buf *out)
{
	for (size_t at = 0; at < data.n; at += l->fragment_max)
		if (!update_if_owed(l, out) ||
		    !put_record(l, SSL3_RT_APPLICATION_DATA, (struct str){ data.p + at, MIN(data.n - at, l->fragment_max) }, out))
			return (-1);
	return (0);
}

static void
put_alert(struct tls_layer *l, uint8_t level, uint8_t description, struct buf *out)
{
	const char alert[] = { (char)level, (char)description };

	(void)put_record(l, SSL3_RT_ALERT, (struct str){ alert, sizeof(alert) }, out);
	l->may_seal = false;
}

void
tls_layer_say_end(struct tls_layer *l, struct buf *out)
{
	put_alert(l, SSL3_AL_WARNING, SSL_AD_CLOSE_NOTIFY, out);
}

/* ---- finding records ---- */

static enum tls_result
fail(struct tls_layer *l, uint8_t alert)
{
	l->fault = alert;
	return (TLS_FAILED);
}

/* Allocates the buffer for one incoming record, unless it exists.  False: no memory.  OpenSSL's
 * allocator keeps a few blocks of this size for each worker (library.c). */
static bool
take_buffer(struct tls_layer *l)
{
	return (l->buffer != NULL || (l->buffer = OPENSSL_malloc(WIRE_MAX)) != NULL);
}

static void
release_buffer(struct tls_layer *l)
{
	if (l->buffer == NULL || l->partial != 0 || l->plain.n != 0)
		return;
	OPENSSL_free(l->buffer);
	l->buffer = NULL;
}

/* Checks a record's header, and returns the alert to send, or 0.  Only in TLS 1.2 does the header
 * show the real type, and does its version matter. */
static uint8_t
head_fault(const struct tls_layer *l, const uint8_t *head)
{
	const struct tls_suite *suite = l->in.suite;

	if (suite == NULL)
		return (SSL_AD_INTERNAL_ERROR);
	if (head[0] != SSL3_RT_APPLICATION_DATA &&
	    (!suite->is_1_2 || (head[0] != SSL3_RT_ALERT && head[0] != SSL3_RT_HANDSHAKE)))
		return (SSL_AD_UNEXPECTED_MESSAGE);
	if (suite->is_1_2 && (head[1] << 8 | head[2]) != TLS1_2_VERSION)
		return (SSL_AD_PROTOCOL_VERSION);
	if (tls_record_bytes(head) < tls_record_extra(suite))
		return (SSL_AD_BAD_RECORD_MAC);
	return (tls_record_bytes(head) > WIRE_MAX ? SSL_AD_RECORD_OVERFLOW : 0);
}

static struct str
take_input(struct tls_io *io, size_t n)
{
	struct str taken = { (const char *)io->in, n };

	io->in += n;
	io->in_n -= n;
	return (taken);
}

/* Moves input into l->buffer until that holds the first n bytes of the incoming TLS record.  False:
 * more input is needed. */
static bool
fill_buffer(struct tls_layer *l, struct tls_io *io, size_t n)
{
	struct str more = take_input(io, l->partial < n ? MIN(n - l->partial, io->in_n) : 0);

	memcpy(l->buffer + l->partial, more.p, more.n);
	l->partial += more.n;
	return (l->partial >= n);
}

/* TLS_OK: *record is a whole record.  It points into the input or, if it came in parts, into
 * l->buffer. */
static enum tls_result
next_record(struct tls_layer *l, struct tls_io *io, struct str *record)
{
	if (io->in_n == 0)
		return (TLS_MORE);
	if (l->partial == 0 && io->in_n >= TLS_RECORD_HEAD && head_fault(l, io->in) == 0 && io->in_n >= tls_record_bytes(io->in)) {
		*record = take_input(io, tls_record_bytes(io->in));
		return (TLS_OK);
	}
	if (!take_buffer(l))
		return (fail(l, SSL_AD_INTERNAL_ERROR));
	if (!fill_buffer(l, io, TLS_RECORD_HEAD))
		return (TLS_MORE);
	if (head_fault(l, l->buffer) != 0)
		return (fail(l, head_fault(l, l->buffer)));
	if (!fill_buffer(l, io, tls_record_bytes(l->buffer)))
		return (TLS_MORE);
	*record = (struct str){ (const char *)l->buffer, l->partial };
	l->partial = 0;
	return (TLS_OK);
}

int
tls_layer_skip(struct tls_layer *l, const uint8_t *p, size_t n)
{
	struct tls_io io = { .in = p, .in_n = n };
	enum tls_result result;
	struct str record;

	/* this input completes the buffered record, whose rest is skipped without copying */
	if (l->partial >= TLS_RECORD_HEAD && tls_record_bytes(l->buffer) - l->partial <= n) {
		(void)take_input(&io, tls_record_bytes(l->buffer) - l->partial);
		l->partial = 0;
	}
	do
		result = next_record(l, &io, &record);
	while (result == TLS_OK);
	release_buffer(l);
	return (result == TLS_MORE ? 0 : -1);
}

/* ---- reading ---- */

/* Takes bytes of the peer's KeyUpdate, and changes the key for reading once it is complete.  A
 * KeyUpdate may be split over several records, but nothing may follow it in the last one. */
static enum tls_result
on_key_update(struct tls_layer *l, struct str part)
{
	const struct str expected = TLS_KEY_UPDATE;
	size_t missing = expected.n - l->update_bytes;
	uint8_t request;

	if (part.n == 0 || part.n > missing || memcmp(part.p, expected.p + l->update_bytes, MIN(part.n, missing - 1)) != 0)
		return (fail(l, SSL_AD_UNEXPECTED_MESSAGE));
	if (part.n < missing) {
		l->update_bytes = (uint8_t)(l->update_bytes + part.n);
		return (TLS_OK);
	}
	if ((request = (uint8_t)part.p[part.n - 1]) > SSL_KEY_UPDATE_REQUESTED)
		return (fail(l, SSL_AD_ILLEGAL_PARAMETER));
	l->update_bytes = 0;
	l->owes_update |= request == SSL_KEY_UPDATE_REQUESTED;
	return (tls_secret_update(&l->in) ? TLS_OK : fail(l, SSL_AD_INTERNAL_ERROR));
}

/* Skips NewSessionTicket messages, since natsd resumes no session as a client.  Returns the rest of
 * `part`. */
static struct str
skip_tickets(struct tls_layer *l, struct str part)
{
	struct rd in = rd_of(part.p, part.n);

	while (rd_left(&in) > 0 && (l->ticket_head > 0 || part.p[part.n - rd_left(&in)] == SSL3_MT_NEWSESSION_TICKET)) {
		if (l->ticket_head == MESSAGE_HEAD)
			l->ticket_left -= (uint32_t)rd_bytes(&in, MIN(l->ticket_left, rd_left(&in))).n;
		else if (l->ticket_head++ == 0)
			(void)rd_u8(&in);
		else
			l->ticket_left = l->ticket_left << 8 | rd_u8(&in);
		if (l->ticket_head == MESSAGE_HEAD && l->ticket_left == 0)
			l->ticket_head = 0;
	}
	return (rd_bytes(&in, rd_left(&in)));
}

static enum tls_result
on_handshake(struct tls_layer *l, struct str part)
{
	struct str rest = l->is_client && l->update_bytes == 0 ? skip_tickets(l, part) : part;

	return (rest.n == 0 && part.n > 0 ? TLS_OK : on_key_update(l, rest));
}

/* Whether the alert is not fatal.  TLS 1.3 ignores the level, and has only two such alerts.  In TLS
 * 1.2 no_renegotiation counts as fatal, since natsd never asks for a renegotiation. */
static bool
is_warning(const struct tls_layer *l, uint8_t level, uint8_t description)
{
	if (l->in.suite->is_1_2)
		return (level == SSL3_AL_WARNING && description != SSL_AD_NO_RENEGOTIATION);
	return (description == SSL_AD_USER_CANCELLED || description == SSL_AD_CLOSE_NOTIFY);
}

static enum tls_result
on_alert(struct tls_layer *l, struct str alert)
{
	if (alert.n != 2)
		return (fail(l, SSL_AD_DECODE_ERROR));
	if (is_warning(l, (uint8_t)alert.p[0], (uint8_t)alert.p[1]))
		return (alert.p[1] == SSL_AD_CLOSE_NOTIFY ? TLS_OVER : TLS_OK);
	l->may_seal = false;
	return (TLS_FAILED);
}

static enum tls_result
on_content(struct tls_layer *l, uint8_t type, struct str content)
{
	if (content.n > TLS_RECORD_BYTES)
		return (fail(l, SSL_AD_RECORD_OVERFLOW));
	if ((l->update_bytes != 0 || l->ticket_head != 0) && type != SSL3_RT_HANDSHAKE)
		return (fail(l, SSL_AD_UNEXPECTED_MESSAGE));
	if (type == SSL3_RT_APPLICATION_DATA && content.n > 0) {
		l->idle_records = 0;
		l->plain = content;
		return (TLS_OK);
	}
	if (++l->idle_records > TLS_IDLE_RECORDS_MAX)
		return (fail(l, SSL_AD_UNEXPECTED_MESSAGE));
	if (type == SSL3_RT_HANDSHAKE && !l->in.suite->is_1_2)
		return (on_handshake(l, content));
	if (type == SSL3_RT_ALERT)
		return (on_alert(l, content));
	return (type == SSL3_RT_APPLICATION_DATA ? TLS_OK : fail(l, SSL_AD_UNEXPECTED_MESSAGE));
}

/* Decrypts the next record: into `to` if it fits there, else into l->buffer.  l->plain then points
 * at its application data. */
static enum tls_result
open_record(struct tls_layer *l, struct tls_io *io, uint8_t *to, size_t room)
{
	struct str record;
	enum tls_result result = next_record(l, io, &record);
	size_t inner_at, n;

	if (result != TLS_OK)
		return (result);
	inner_at = TLS_RECORD_HEAD + l->in.suite->explicit_bytes;
	if ((n = record.n - inner_at - TLS_TAG_BYTES) > room) {
		if (!take_buffer(l))
			return (fail(l, SSL_AD_INTERNAL_ERROR));
		to = l->buffer + inner_at;
	}
	if (!tls_record_open(&l->in, record, to))
		return (fail(l, SSL_AD_BAD_RECORD_MAC));
	if (l->in.suite->is_1_2)
		return (on_content(l, (uint8_t)record.p[0], (struct str){ (const char *)to, n }));
	while (n > 0 && to[n - 1] == 0)
		n--;
	return (n == 0 ? fail(l, SSL_AD_UNEXPECTED_MESSAGE) : on_content(l, to[n - 1], (struct str){ (const char *)to, n - 1 }));
}

static size_t
take_plain(struct tls_layer *l, uint8_t *to, size_t room)
{
	size_t n = MIN(l->plain.n, room);

	if (l->plain.p != (const char *)to)
		memcpy(to, l->plain.p, n);
	l->plain = (struct str){ l->plain.p + n, l->plain.n - n };
	return (n);
}

enum tls_result
tls_layer_open(struct tls_layer *l, struct tls_io *io, uint8_t *to, size_t n, size_t *got, struct buf *out)
{
	enum tls_result result = l->end;

	for (*got = 0; *got < n && result == TLS_OK;) {
		if (l->plain.n > 0)
			*got += take_plain(l, to + *got, n - *got);
		else
			result = open_record(l, io, to + *got, n - *got);
	}
	release_buffer(l);
	if (result != TLS_MORE)
		l->end = result;
	if (l->fault != 0)
		put_alert(l, SSL3_AL_FATAL, l->fault, out);
	return (result);
}

/* ---- saving and restoring in a hand-over ---- */

static struct str
bytes_of(const struct tls_secret *s)
{
	return ((struct str){ (const char *)s->bytes, s->suite->secret_bytes });
}

void
tls_layer_pack(const struct tls_layer *l, struct image_tls *r)
{
	assert(l->plain.n == 0);
	r->suite = l->out.suite->id;
	r->fragment_max = l->fragment_max;
	r->read_secret = bytes_of(&l->in);
	r->write_secret = bytes_of(&l->out);
	r->read_number = l->in.number;
	r->write_number = l->out.number;
	r->partial = (struct str){ (const char *)l->buffer, l->partial };
	r->update_bytes = l->update_bytes;
	r->owes_update = l->owes_update;
}

static bool
take_secret(struct tls_secret *s, uint16_t suite, struct str bytes, uint64_t number)
{
	if ((s->suite = tls_suite_find(suite)) == NULL || bytes.n != s->suite->secret_bytes || number > NUMBER_MAX)
		return (false);
	memcpy(s->bytes, bytes.p, bytes.n);
	s->number = number;
	return (true);
}

static int
take_fields(struct tls_layer *l, const struct image_tls *r, struct err *e)
{
	if (!take_secret(&l->in, r->suite, r->read_secret, r->read_number) ||
	    !take_secret(&l->out, r->suite, r->write_secret, r->write_number) || r->fragment_max < FRAGMENT_MIN ||
	    r->fragment_max > TLS_RECORD_BYTES || r->update_bytes >= TLS_KEY_UPDATE.n ||
	    (l->in.suite->is_1_2 && (r->update_bytes != 0 || r->owes_update)))
		return (err_set(e, "it is invalid"));
	if (tls_layer_skip(l, (const uint8_t *)r->partial.p, r->partial.n) != 0 || l->partial != r->partial.n)
		return (err_set(e, "its input is no incomplete record, or there is no memory"));
	l->fragment_max = r->fragment_max;
	l->update_bytes = r->update_bytes;
	l->owes_update = r->owes_update;
	return (0);
}

struct tls_layer *
tls_layer_unpack(const struct image_tls *r, struct err *e)
{
	struct tls_layer *l = calloc(1, sizeof(*l));

	if ((l == NULL ? err_set(e, "no memory") : take_fields(l, r, e)) == 0)
		return (l);
	tls_layer_free(l);
	return (NULL);
}

int
tls_layer_unpack_client(struct tls_layer *l, const struct image_tls_dial *r, struct err *e)
{
	if (r->ticket_head > MESSAGE_HEAD || (r->ticket_head > 0 && (l->update_bytes > 0 || l->in.suite->is_1_2)) ||
	    r->ticket_left >> 8 * (MAX(r->ticket_head, 1) - 1) != 0)
		return (err_set(e, "it is invalid"));
	l->is_client = true;
	l->ticket_head = r->ticket_head;
	l->ticket_left = r->ticket_left;
	return (0);
}
