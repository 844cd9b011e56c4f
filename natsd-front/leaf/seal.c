#include "config.h"

#include "natsd-front/leaf/seal.h"

#include <sodium.h>

#include "common/base/varint.h"
#include "natsd-front/base/reply_path.h"
#include "natsd-front/deliver/trace_request.h"

#define HEAD_BYTES 4u
#define SERIAL_MASK UINT64_C(0xffffff)
#define TAG_BYTES 12u
/* A job's return token of up to this many bytes (40 in base64) is not worth shortening. */
#define SHORT_BYTES 30u
#define PACKED_PREFIX_BYTES ((size_t)2 * REPLY_HASH_BYTES)
#define FORMER_HEAD_BYTES 9u
#define FORMER_TAG_BYTES crypto_aead_chacha20poly1305_ABYTES
#define CRLF STR("\r\n")
#define HOP_LINE "\r\n" TRACE_HOP ":"
#define BLOCK_END "\r\n\r\n"

/*
 * The strings that a job's return token can hold.  A varint has a presence bit for each, so the
 * rare ones come last to keep it short.
 */
enum text { TEXT_SUBJECT, TEXT_REPLY, TEXT_WORDS, TEXT_CLUSTER, TEXT_WAY_BACK, TEXT_HEADERS, TEXTS };
enum { IS_NOTED = 1, HAS_ACCOUNT = 2, HAS_REQUESTER = 4, FIRST_TEXT = 8, SHOWS_DENIED = FIRST_TEXT << TEXTS };
enum { FORMER_IMPORTED = 1, FORMER_SHOWS_DENIED = 2 };

struct hidden {
	uint64_t account, requester;
	/*
	 * An import may have changed the start of the job's subject.  If the leaf node returns the
	 * job, replacing the first `cut` bytes by texts[TEXT_SUBJECT] restores the original
	 * subject.
	 */
	uint64_t cut;
	bool stream_subject_denied;
	struct str texts[TEXTS];
};

static unsigned
bit_of(enum text t)
{
	return ((unsigned)FIRST_TEXT << t);
}

/* ---- the parts of a message that other servers return unchanged ---- */

static struct str
tail(struct str s, size_t from)
{
	return (from < s.n ? (struct str){ s.p + from, s.n - from } : STR(""));
}

static struct str
bare_reply(struct str reply)
{
	while (reply_has_prefix(reply))
		reply = reply_without_prefix(reply);
	return (reply);
}

/* The offset of `text` in `s`; s.n if it is not there. */
static size_t
find(struct str s, struct str text)
{
	const char *at = s.n != 0 ? memmem(s.p, s.n, text.p, text.n) : NULL;

	return (at != NULL ? (size_t)(at - s.p) : s.n);
}

/*
 * Whether a queue message's headers would be unchanged if another server returned the message as
 * undeliverable.  False for a malformed header block, which a server may repair, and for one with
 * the hop header of message tracing, which a server may replace.
 */
bool
seal_can_carry(struct str headers)
{
	return (!str_starts(headers, CRLF) && find(headers, STR(HOP_LINE)) == headers.n &&
	    find(headers, STR(BLOCK_END)) + strlen(BLOCK_END) == headers.n);
}

static void
put(struct wr *out, struct str text)
{
	if (text.n != 0)
		wr_bytes(out, text.p, text.n);
}

static struct str
join(struct wr *out, struct str a, struct str b)
{
	const char *begin = (const char *)out->at;

	put(out, a);
	put(out, b);
	return ((struct str){ begin, a.n + b.n });
}

static struct str
without_hop(struct wr *out, struct str headers)
{
	size_t at = find(headers, STR(HOP_LINE));
	struct str line = tail(headers, at + CRLF.n);

	return (at == headers.n ? headers : join(out, (struct str){ headers.p, at }, tail(line, find(line, CRLF))));
}

/* ---- cryptography ---- */

static void
write_nonce(uint64_t serial, uint8_t out[crypto_stream_chacha20_NONCEBYTES])
{
	struct wr nonce = wr_of(out, crypto_stream_chacha20_NONCEBYTES);

	wr_u64(&nonce, serial);
}

static void
apply_cipher(struct seal_key k, uint8_t *bytes, size_t n)
{
	uint8_t nonce[crypto_stream_chacha20_NONCEBYTES];

	write_nonce(k.serial, nonce);
	if (n != 0)
		(void)crypto_stream_chacha20_xor_ic(bytes, bytes, n, nonce, 1, k.key);
}

/*
 * Computes the authentication tag over `front`, the job's return token without its tag, and the
 * message `c`.  The caller has removed from `c` whatever other servers may change.
 */
static void
make_tag(struct seal_key k, struct str front, const struct seal_carrier *c,
    uint8_t tag[crypto_shorthash_siphashx24_BYTES])
{
	const struct str parts[] = { front, c->subject, c->reply, c->headers, c->group, c->payload };
	uint8_t keys[crypto_onetimeauth_KEYBYTES + crypto_shorthash_siphashx24_KEYBYTES];
	uint8_t nonce[crypto_stream_chacha20_NONCEBYTES], sum[crypto_onetimeauth_BYTES];
	uint8_t lengths[sizeof(parts) / sizeof(parts[0]) * sizeof(uint32_t)];
	struct wr out = wr_of(lengths, sizeof(lengths));
	crypto_onetimeauth_state state;

	write_nonce(k.serial, nonce);
	(void)crypto_stream_chacha20(keys, sizeof(keys), nonce, k.key);
	(void)crypto_onetimeauth_init(&state, keys);
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
		wr_u32(&out, (uint32_t)parts[i].n);
		if (parts[i].n != 0)
			(void)crypto_onetimeauth_update(&state, (const uint8_t *)parts[i].p, parts[i].n);
	}
	(void)crypto_onetimeauth_update(&state, lengths, sizeof(lengths));
	(void)crypto_onetimeauth_final(&state, sum);
	(void)crypto_shorthash_siphashx24(tag, sum, sizeof(sum), keys + crypto_onetimeauth_KEYBYTES);
}

/* ---- sealing ---- */

static size_t
common_ending(struct str a, struct str b)
{
	size_t n = 0;

	while (n < a.n && n < b.n && a.p[a.n - 1 - n] == b.p[b.n - 1 - n])
		n++;
	return (n);
}

/*
 * Shortens a gateway reply prefix "_GR_.<cluster>.<server>." to its two hashes.  Any other prefix
 * stays as it is, and unpack_prefix() tells them apart by length.
 */
static struct str
pack_prefix(struct str prefix, struct wr *room)
{
	const char *begin = (const char *)room->at;

	if (prefix.n != REPLY_PREFIX_BYTES || prefix.p[REPLY_SERVER_AT - 1] != '.' || prefix.p[prefix.n - 1] != '.')
		return (prefix);
	wr_bytes(room, prefix.p + REPLY_CLUSTER_AT, REPLY_HASH_BYTES);
	wr_bytes(room, prefix.p + REPLY_SERVER_AT, REPLY_HASH_BYTES);
	return ((struct str){ begin, PACKED_PREFIX_BYTES });
}

/*
 * Collects the parts of a job that must be saved to restore it if it is returned: those that the
 * sent message `c` lacks.  The caller has removed from `c` what other servers may change, such as a
 * gateway reply prefix.  `room` is the buffer for a shortened copy of that prefix.
 */
static struct hidden
hidden_of(const struct seal_job *job, const struct seal_carrier *c, struct wr *room)
{
	size_t kept = common_ending(job->subject, c->subject);

	return ((struct hidden){ job->account, job->requester, c->subject.n - kept, job->stream_subject_denied,
	    { [TEXT_SUBJECT] = { job->subject.p, job->subject.n - kept },
		[TEXT_REPLY] = pack_prefix((struct str){ job->reply.p, job->reply.n - c->reply.n }, room),
		[TEXT_WORDS] = c->group.n == 0 ? job->words : STR_NONE,
		[TEXT_CLUSTER] = job->cluster, [TEXT_WAY_BACK] = job->way_back,
		[TEXT_HEADERS] = c->headers.n == 0 ? job->headers : STR_NONE } });
}

static size_t
hidden_bytes_max(const struct hidden *h)
{
	size_t n = (size_t)(4 + TEXTS) * VARINT_MAX;

	for (unsigned i = 0; i < TEXTS; i++)
		n += h->texts[i].n;
	return (n);
}

static unsigned
present_in(const struct hidden *h)
{
	unsigned present = (h->account != 0 ? HAS_ACCOUNT : 0) | (h->requester != 0 ? HAS_REQUESTER : 0) |
	    (h->stream_subject_denied ? SHOWS_DENIED : 0);

	for (unsigned i = 0; i < TEXTS; i++)
		if (h->texts[i].n != 0 || (i == TEXT_SUBJECT && h->cut != 0))
			present |= bit_of(i);
	return (present);
}

static void
write_parts(struct wr *out, unsigned present, const struct hidden *h)
{
	if (h->account != 0)
		wr_uvarint(out, h->account);
	if (h->requester != 0)
		wr_uvarint(out, h->requester);
	if ((present & bit_of(TEXT_SUBJECT)) != 0)
		wr_uvarint(out, h->cut);
	for (unsigned i = 0; i < TEXTS; i++)
		if ((present & bit_of(i)) != 0) {
			wr_uvarint(out, h->texts[i].n);
			put(out, h->texts[i]);
		}
}

/*
 * Appends the job's data in `h` to its return token in `out`.  Long data is stored on this server
 * (notes.h), and only its position is appended.  False: it fits in neither place.
 */
static bool
write_hidden(struct wr *out, const struct hidden *h, struct seal_space space)
{
	unsigned present = present_in(h);
	struct wr head = *out;
	const uint8_t *parts;
	uint64_t place;
	bool fits;

	if (present != 0)
		wr_uvarint(out, present);
	parts = out->at;
	write_parts(out, present, h);
	if (wr_len(out) + TAG_BYTES <= SHORT_BYTES)
		return (true);
	fits = wr_len(out) + TAG_BYTES <= space.ticket_max;
	place = notes_add(space.notes, (struct str){ (const char *)parts, (size_t)(out->at - parts) },
	    fits ? space.sparing_max : space.notes_max);
	if (place == NOTES_FULL)
		return (fits);
	*out = head;
	wr_uvarint(out, present | IS_NOTED);
	wr_uvarint(out, place);
	return (true);
}

int
seal_write(struct seal_key k, uint8_t depth, const struct seal_job *job, const struct seal_carrier *sent,
    struct seal_space space, struct buf *ticket)
{
	uint8_t tag[crypto_shorthash_siphashx24_BYTES], prefix[PACKED_PREFIX_BYTES];
	struct wr room = wr_of(prefix, sizeof(prefix)), out;
	struct seal_carrier c = *sent;
	struct hidden h;
	size_t most;

	c.reply = bare_reply(sent->reply);
	c.group = memchr(job->words.p, ' ', job->words.n) == NULL ? job->words : STR_NONE;
	h = hidden_of(job, &c, &room);
	most = HEAD_BYTES + hidden_bytes_max(&h) + TAG_BYTES;
	ticket->len = 0;
	if (buf_room(ticket, most) == NULL)
		return (-1);
	out = wr_of(ticket->data, most);
	wr_u32(&out, (uint32_t)(k.serial & SERIAL_MASK) << 8 | depth);
	if (!write_hidden(&out, &h, space))
		return (-1);
	apply_cipher(k, ticket->data + HEAD_BYTES, wr_len(&out) - HEAD_BYTES);
	make_tag(k, (struct str){ (const char *)ticket->data, wr_len(&out) }, &c, tag);
	wr_bytes(&out, tag, TAG_BYTES);
	ticket->len = wr_len(&out);
	return (0);
}

/* ---- opening ---- */

uint64_t
seal_serial(struct str ticket, uint64_t end)
{
	struct rd in = rd_of(ticket.p, ticket.n);
	uint64_t age = (end - 1 - (rd_u32(&in) >> 8)) & SERIAL_MASK;

	return (age < end ? end - 1 - age : UINT64_MAX);
}

static bool
read_parts(struct rd in, uint64_t present, const struct notes *notes, struct hidden *h)
{
	if ((present & IS_NOTED) != 0) {
		struct str note = notes_from(notes, rd_uvarint(&in));

		in = rd_of(note.p, note.n);
	}
	*h = (struct hidden){ .stream_subject_denied = (present & SHOWS_DENIED) != 0 };
	if ((present & HAS_ACCOUNT) != 0)
		h->account = rd_uvarint(&in);
	if ((present & HAS_REQUESTER) != 0)
		h->requester = rd_uvarint(&in);
	if ((present & bit_of(TEXT_SUBJECT)) != 0)
		h->cut = rd_uvarint(&in);
	for (unsigned i = 0; i < TEXTS; i++)
		if ((present & bit_of(i)) != 0)
			h->texts[i] = rd_bytes(&in, rd_uvarint(&in));
	/* Ignore trailing bytes: if `in` reads from `notes`, the data of other jobs follows this
	 * job's. */
	(void)rd_bytes(&in, rd_left(&in));
	return (rd_end(&in) == 0 && h->account <= UINT32_MAX && h->requester <= UINT32_MAX);
}

static struct str
unpack_prefix(struct str text, char out[REPLY_PREFIX_BYTES])
{
	struct wr prefix = wr_of(out, REPLY_PREFIX_BYTES);

	if (text.n != PACKED_PREFIX_BYTES)
		return (text);
	put(&prefix, STR("_GR_."));
	for (size_t at = 0; at < text.n; at += REPLY_HASH_BYTES) {
		wr_bytes(&prefix, text.p + at, REPLY_HASH_BYTES);
		wr_u8(&prefix, '.');
	}
	return ((struct str){ out, REPLY_PREFIX_BYTES });
}

/*
 * Rebuilds the original job from the returned message and the data of its return token, `h`.
 * Strings are copied to `texts`, since issuing another token may reallocate the memory in `h`.
 * False: no memory.
 */
static bool
make_job(const struct hidden *h, const struct seal_carrier *c, struct buf *texts, struct seal_job *job)
{
	size_t most = hidden_bytes_max(h) + c->subject.n + REPLY_PREFIX_BYTES + c->reply.n + c->group.n;
	char prefix[REPLY_PREFIX_BYTES];
	struct wr room;

	if (buf_room(texts, most) == NULL)
		return (false);
	room = wr_of(texts->data, most);
	*job = (struct seal_job){ .account = (uint32_t)h->account, .requester = (uint32_t)h->requester,
		.stream_subject_denied = h->stream_subject_denied };
	job->subject = join(&room, h->texts[TEXT_SUBJECT], tail(c->subject, h->cut));
	job->reply = join(&room, unpack_prefix(h->texts[TEXT_REPLY], prefix), c->reply);
	job->words = join(&room, h->texts[TEXT_WORDS], c->group);
	job->cluster = join(&room, h->texts[TEXT_CLUSTER], STR_NONE);
	job->way_back = join(&room, h->texts[TEXT_WAY_BACK], STR_NONE);
	job->headers = c->headers.n != 0 ? c->headers : join(&room, h->texts[TEXT_HEADERS], STR_NONE);
	return (true);
}

bool
seal_open(struct seal_key k, struct str ticket, const struct seal_carrier *returned,
    const struct notes *notes, struct buf plain[2], struct seal_job *job)
{
	struct str front = { ticket.p, ticket.n - TAG_BYTES };
	size_t most = ticket.n + returned->headers.n;
	uint8_t tag[crypto_shorthash_siphashx24_BYTES];
	struct seal_carrier c = *returned;
	uint64_t present;
	struct hidden h;
	struct wr room;
	struct rd in;

	if (ticket.n < HEAD_BYTES + TAG_BYTES || buf_room(&plain[0], most) == NULL)
		return (false);
	room = wr_of(plain[0].data, most);
	put(&room, tail(front, HEAD_BYTES));
	apply_cipher(k, plain[0].data, wr_len(&room));
	in = rd_of(plain[0].data, wr_len(&room));
	present = rd_left(&in) > 0 ? rd_uvarint(&in) : 0;
	c.reply = bare_reply(returned->reply);
	c.headers = (present & bit_of(TEXT_HEADERS)) != 0 ? STR_NONE : without_hop(&room, returned->headers);
	if ((present & bit_of(TEXT_WORDS)) != 0)
		c.group = STR_NONE;
	make_tag(k, front, &c, tag);
	return (sodium_memcmp(tag, ticket.p + front.n, TAG_BYTES) == 0 && read_parts(in, present, notes, &h) &&
	    make_job(&h, &c, &plain[1], job));
}

/* ---- tickets in the format of release 1.1.0 ---- */

uint64_t
seal_legacy_serial(struct str ticket)
{
	struct rd in = rd_of(ticket.p, ticket.n);

	(void)rd_u8(&in);
	return (rd_u64(&in));
}

bool
seal_open_legacy(struct seal_key k, struct str ticket, struct str payload, uint32_t links_account,
    struct buf *plain, struct seal_job *job)
{
	struct str sealed = tail(ticket, FORMER_HEAD_BYTES);
	uint8_t nonce[crypto_stream_chacha20_NONCEBYTES];
	unsigned flags;
	struct rd in;

	write_nonce(k.serial, nonce);
	if (sealed.n < FORMER_TAG_BYTES || buf_room(plain, sealed.n) == NULL ||
	    crypto_aead_chacha20poly1305_decrypt(plain->data, NULL, NULL, (const uint8_t *)sealed.p, sealed.n,
		(const uint8_t *)payload.p, payload.n, nonce, k.key) != 0)
		return (false);
	in = rd_of(plain->data, sealed.n - FORMER_TAG_BYTES);
	*job = (struct seal_job){ .account = rd_u32(&in) };
	flags = rd_u8(&in);
	job->stream_subject_denied = (flags & FORMER_SHOWS_DENIED) != 0;
	job->subject = rd_str16(&in);
	job->reply = rd_str16(&in);
	job->headers = rd_str16(&in);
	job->words = rd_str16(&in);
	job->cluster = rd_str16(&in);
	job->way_back = rd_str16(&in);
	if ((flags & FORMER_IMPORTED) != 0)
		return (rd_end(&in) == 0);
	if (job->account != links_account)
		return (false);
	job->account = 0;
	return (rd_end(&in) == 0);
}
