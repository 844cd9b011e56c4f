#include "config.h"

#include "common/message/account_table.h"
#include "common/message/frame.h"

/* The words that frame_list.h uses for roles. */
enum { FRONT = ROLE_FRONT, JS = ROLE_JS, RAFT = ROLE_RAFT };

struct frame_row {
	const char *name; /* NULL: no such frame */
	unsigned from, to;
	size_t min, max;
};

#define FRAME_ROW(NAME, name, code, from, to, min, max) [code] = { #NAME, from, to, min, max },
static const struct frame_row rows[] = { FRAME_LIST(FRAME_ROW) };
#undef FRAME_ROW

static const struct frame_row *
row_of(uint16_t type)
{
	if (type >= sizeof(rows) / sizeof(rows[0]) || rows[type].name == NULL)
		return (NULL);
	return (&rows[type]);
}

const char *
frame_name(uint16_t type)
{
	const struct frame_row *row = row_of(type);

	return (row == NULL ? "?" : row->name);
}

size_t
frame_max(uint16_t type)
{
	const struct frame_row *row = row_of(type);

	return (row == NULL ? 0 : row->max);
}

int
frame_may(enum role from, enum role to, uint16_t type, uint32_t len, struct err *err)
{
	const struct frame_row *row = row_of(type);

	if (row == NULL)
		return (err_set(err, "%s said frame %u, which is none", role_name(from), type));
	if ((row->from & (unsigned)from) == 0 || (row->to & (unsigned)to) == 0)
		return (err_set(err, "%s may not say %s to %s", role_name(from), row->name,
		    role_name(to)));
	if (len < row->min || len > row->max)
		return (err_set(err, "%s of %u bytes from %s", row->name, len, role_name(from)));
	return (0);
}

/* ---- the tail ---- */

enum tail_tag { TAIL_INGRESS = 1, TAIL_CID = 2, TAIL_CLIENT = 3, TAIL_TO = 4, TAIL_SERIAL = 5, TAIL_ARRIVED = 6,
	TAIL_PINGED = 7, TAIL_WITHDRAWS = 8 };

#define TAIL_HEAD 4u
#define TAIL_INGRESS_BYTES 24u
#define TAIL_CID_BYTES 8u
#define TAIL_SERIAL_BYTES 8u
#define TAIL_TIME_BYTES 8u

static size_t
tail_size(const struct frame_tail *tail)
{
	size_t n = 0;

	if (tail->client.n > UINT16_MAX || tail->to.n > UINT16_MAX)
		return (SIZE_MAX);
	if (tail->has_ingress)
		n += TAIL_HEAD + TAIL_INGRESS_BYTES;
	if (tail->has_cid)
		n += TAIL_HEAD + TAIL_CID_BYTES;
	if (tail->client.n > 0)
		n += TAIL_HEAD + tail->client.n;
	if (tail->to.n > 0)
		n += TAIL_HEAD + tail->to.n;
	if (tail->serial != 0)
		n += TAIL_HEAD + TAIL_SERIAL_BYTES;
	if (tail->arrived != 0)
		n += TAIL_HEAD + TAIL_TIME_BYTES;
	if (tail->pinged != 0)
		n += TAIL_HEAD + TAIL_TIME_BYTES;
	return (n + (tail->withdraws ? TAIL_HEAD : 0));
}

static inline void
tail_field(struct wr *out, enum tail_tag tag, size_t len)
{
	wr_u32(out, (uint32_t)tag | (uint32_t)len << 16); /* u8 tag, u8 zero, u16 length */
}

static void
tail_encode(struct wr *out, const struct frame_tail *tail)
{
	if (tail->has_ingress) {
		tail_field(out, TAIL_INGRESS, TAIL_INGRESS_BYTES);
		wr_u64(out, tail->ingress.life);
		wr_u64(out, tail->ingress.ring);
		wr_u64(out, tail->ingress.at);
	}
	if (tail->has_cid) {
		tail_field(out, TAIL_CID, TAIL_CID_BYTES);
		wr_u64(out, tail->cid);
	}
	if (tail->client.n > 0) {
		tail_field(out, TAIL_CLIENT, tail->client.n);
		wr_bytes(out, tail->client.p, tail->client.n);
	}
	if (tail->to.n > 0) {
		tail_field(out, TAIL_TO, tail->to.n);
		wr_bytes(out, tail->to.p, tail->to.n);
	}
	if (tail->serial != 0) {
		tail_field(out, TAIL_SERIAL, TAIL_SERIAL_BYTES);
		wr_u64(out, tail->serial);
	}
	if (tail->arrived != 0) {
		tail_field(out, TAIL_ARRIVED, TAIL_TIME_BYTES);
		wr_u64(out, (uint64_t)tail->arrived);
	}
	if (tail->pinged != 0) {
		tail_field(out, TAIL_PINGED, TAIL_TIME_BYTES);
		wr_u64(out, (uint64_t)tail->pinged);
	}
	if (tail->withdraws)
		tail_field(out, TAIL_WITHDRAWS, 0);
}

static int
tail_known(struct frame_tail *tail, uint8_t tag, struct str value)
{
	struct rd in = rd_of(value.p, value.n);

	switch (tag) {
	case TAIL_INGRESS:
		tail->has_ingress = true;
		tail->ingress.life = rd_u64(&in);
		tail->ingress.ring = rd_u64(&in);
		tail->ingress.at = rd_u64(&in);
		return (rd_end(&in));
	case TAIL_CID:
		tail->has_cid = true;
		tail->cid = rd_u64(&in);
		return (rd_end(&in));
	case TAIL_CLIENT:
		tail->client = value;
		return (0);
	case TAIL_TO:
		tail->to = value;
		return (0);
	case TAIL_SERIAL:
		tail->serial = rd_u64(&in);
		return (tail->serial >> FRAME_LANE_SHIFT < FRAME_LANES ? rd_end(&in) : -1);
	case TAIL_ARRIVED:
		tail->arrived = (int64_t)rd_u64(&in);
		return (tail->arrived >= 0 ? rd_end(&in) : -1);
	case TAIL_PINGED:
		tail->pinged = (int64_t)rd_u64(&in);
		return (tail->pinged >= 0 ? rd_end(&in) : -1);
	case TAIL_WITHDRAWS:
		tail->withdraws = true;
		return (rd_end(&in));
	default:
		return (0); /* of a later build */
	}
}

/* Reads fields up to the end of the frame: what follows the fixed part is tail and nothing else. */
static int
tail_decode(struct rd *in, struct frame_tail *tail)
{
	uint64_t seen[4] = { 0 };

	*tail = (struct frame_tail){ 0 };
	while (!in->short_ && rd_left(in) > 0) {
		uint8_t tag = rd_u8(in), zero = rd_u8(in);
		struct str value = rd_str16(in);

		if (in->short_ || tag == 0 || zero != 0 || (seen[tag >> 6] >> (tag & 63) & 1) != 0)
			return (-1);
		seen[tag >> 6] |= 1ULL << (tag & 63);
		if (tail_known(tail, tag, value) != 0)
			return (-1);
	}
	return (rd_end(in));
}

/* The sum of the parts of a frame; SIZE_MAX when one of them is. */
static size_t
sum(size_t fixed, struct str str16_a, struct str str16_b, size_t rest, size_t tail)
{
	if (str16_a.n > UINT16_MAX || str16_b.n > UINT16_MAX || rest > FRAME_MESSAGE_MAX ||
	    tail == SIZE_MAX)
		return (SIZE_MAX);
	return (fixed + str16_a.n + str16_b.n + rest + tail);
}

/* Headers and payload together; what is too long by itself must not wrap. */
static size_t
body_size(struct str headers, struct str payload)
{
	if (headers.n > FRAME_MESSAGE_MAX || payload.n > FRAME_MESSAGE_MAX)
		return (SIZE_MAX);
	return (headers.n + payload.n);
}

static bool
account_is_possible(uint32_t account)
{
	return (account > 0 && account < ACCOUNTS_MAX);
}

/* ---- HELLO: life u64 ---- */

size_t
frame_hello_size(const struct frame_hello *f)
{
	return (sum(8, STR_NONE, STR_NONE, 0, tail_size(&f->tail)));
}

void
frame_hello_encode(struct wr *out, const struct frame_hello *f)
{
	wr_u64(out, f->life);
	tail_encode(out, &f->tail);
}

int
frame_hello_decode(struct rd *in, struct frame_hello *f)
{
	f->life = rd_u64(in);
	return (tail_decode(in, &f->tail));
}

/* ---- SUB: account u32, sid u64, subject str16, queue str16 ---- */

size_t
frame_sub_size(const struct frame_sub *f)
{
	return (sum(16, f->subject, f->queue, 0, tail_size(&f->tail)));
}

void
frame_sub_encode(struct wr *out, const struct frame_sub *f)
{
	wr_u32(out, f->account);
	wr_u64(out, f->sid);
	wr_str16(out, f->subject);
	wr_str16(out, f->queue);
	tail_encode(out, &f->tail);
}

int
frame_sub_decode(struct rd *in, struct frame_sub *f)
{
	f->account = rd_u32(in);
	f->sid = rd_u64(in);
	f->subject = rd_str16(in);
	f->queue = rd_str16(in);
	if (!account_is_possible(f->account))
		return (-1);
	return (tail_decode(in, &f->tail));
}

/* ---- UNSUB: account u32, sid u64 ---- */

size_t
frame_unsub_size(const struct frame_unsub *f)
{
	return (sum(12, STR_NONE, STR_NONE, 0, tail_size(&f->tail)));
}

void
frame_unsub_encode(struct wr *out, const struct frame_unsub *f)
{
	wr_u32(out, f->account);
	wr_u64(out, f->sid);
	tail_encode(out, &f->tail);
}

int
frame_unsub_decode(struct rd *in, struct frame_unsub *f)
{
	f->account = rd_u32(in);
	f->sid = rd_u64(in);
	if (!account_is_possible(f->account))
		return (-1);
	return (tail_decode(in, &f->tail));
}

/* ---- SYNCED: life u64 ---- */

size_t
frame_synced_size(const struct frame_synced *f)
{
	return (sum(8, STR_NONE, STR_NONE, 0, tail_size(&f->tail)));
}

void
frame_synced_encode(struct wr *out, const struct frame_synced *f)
{
	wr_u64(out, f->life);
	tail_encode(out, &f->tail);
}

int
frame_synced_decode(struct rd *in, struct frame_synced *f)
{
	f->life = rd_u64(in);
	return (tail_decode(in, &f->tail));
}

/*
 * ---- MSG: account u32, sid u64, flags u32, subject str16, reply str16, headers str32,
 * payload str32 ----
 */

size_t
frame_msg_size(const struct frame_msg *f)
{
	return (sum(28, f->subject, f->reply, body_size(f->headers, f->payload),
	    tail_size(&f->tail)));
}

void
frame_msg_encode(struct wr *out, const struct frame_msg *f)
{
	wr_u32(out, f->account);
	wr_u64(out, f->sid);
	wr_u32(out, f->flags);
	wr_str16(out, f->subject);
	wr_str16(out, f->reply);
	wr_str32(out, f->headers);
	wr_str32(out, f->payload);
	tail_encode(out, &f->tail);
}

int
frame_msg_decode(struct rd *in, struct frame_msg *f)
{
	f->account = rd_u32(in);
	f->sid = rd_u64(in);
	f->flags = rd_u32(in);
	f->subject = rd_str16(in);
	f->reply = rd_str16(in);
	f->headers = rd_str32(in);
	f->payload = rd_str32(in);
	if (!account_is_possible(f->account) ||
	    (f->flags & ~(FRAME_MSG_REPLY_HEARD | FRAME_MSG_DRY_RUN | FRAME_MSG_SHARED |
	    FRAME_MSG_LEAVES | FRAME_MSG_KEPT)) != 0)
		return (-1);
	return (tail_decode(in, &f->tail));
}

/*
 * ---- PUB: account u32, flags u32, subject str16, reply str16, headers str32, payload str32 ----
 */

size_t
frame_pub_size(const struct frame_pub *f)
{
	return (sum(20, f->subject, f->reply, body_size(f->headers, f->payload),
	    tail_size(&f->tail)));
}

void
frame_pub_encode(struct wr *out, const struct frame_pub *f)
{
	wr_u32(out, f->account);
	wr_u32(out, f->flags);
	wr_str16(out, f->subject);
	wr_str16(out, f->reply);
	wr_str32(out, f->headers);
	wr_str32(out, f->payload);
	tail_encode(out, &f->tail);
}

/* tail_encode writes the serial last. */
void
frame_pub_renumber(uint8_t *frame, size_t bytes, uint64_t serial)
{
	struct wr out = wr_of(frame + bytes - TAIL_SERIAL_BYTES, TAIL_SERIAL_BYTES);

	wr_u64(&out, serial);
}

int
frame_pub_decode(struct rd *in, struct frame_pub *f)
{
	f->account = rd_u32(in);
	f->flags = rd_u32(in);
	f->subject = rd_str16(in);
	f->reply = rd_str16(in);
	f->headers = rd_str32(in);
	f->payload = rd_str32(in);
	if (!account_is_possible(f->account) || (f->flags & ~FRAME_PUB_TELL) != 0)
		return (-1);
	return (tail_decode(in, &f->tail));
}

/* ---- ACCOUNT: account u32, what u32 ---- */

size_t
frame_account_size(const struct frame_account *f)
{
	if (f->what == FRAME_ACCOUNT_WANTED)
		return (sum(12, STR_NONE, STR_NONE, f->name.n, tail_size(&f->tail)));
	return (sum(8, STR_NONE, STR_NONE, 0, tail_size(&f->tail)));
}

void
frame_account_encode(struct wr *out, const struct frame_account *f)
{
	wr_u32(out, f->account);
	wr_u32(out, f->what);
	if (f->what == FRAME_ACCOUNT_WANTED)
		wr_str32(out, f->name);
	tail_encode(out, &f->tail);
}

int
frame_account_decode(struct rd *in, struct frame_account *f)
{
	f->account = rd_u32(in);
	f->what = rd_u32(in);
	f->name = f->what == FRAME_ACCOUNT_WANTED ? rd_str32(in) : STR_NONE;
	if (!account_is_possible(f->account) ||
	    f->what < FRAME_ACCOUNT_CHANGED || f->what > FRAME_ACCOUNT_OWN_DOMAIN)
		return (-1);
	return (tail_decode(in, &f->tail));
}

/* ---- STATUS_ASK: token u64; parts, offset, limit u32; account, stream, consumer str16 ---- */

size_t
frame_status_ask_size(const struct frame_status_ask *f)
{
	const struct frame_query *q = &f->query;

	return (sum(34, q->account, q->stream, q->consumer.n, tail_size(&f->tail)));
}

void
frame_status_ask_encode(struct wr *out, const struct frame_status_ask *f)
{
	wr_u64(out, f->token);
	wr_u64(out, f->until_ns);
	wr_u32(out, f->query.parts);
	wr_u32(out, f->query.offset);
	wr_u32(out, f->query.limit);
	wr_str16(out, f->query.account);
	wr_str16(out, f->query.stream);
	wr_str16(out, f->query.consumer);
	tail_encode(out, &f->tail);
}

int
frame_status_ask_decode(struct rd *in, struct frame_status_ask *f)
{
	f->token = rd_u64(in);
	f->until_ns = rd_u64(in);
	f->query.parts = rd_u32(in);
	f->query.offset = rd_u32(in);
	f->query.limit = rd_u32(in);
	f->query.account = rd_str16(in);
	f->query.stream = rd_str16(in);
	f->query.consumer = rd_str16(in);
	return (tail_decode(in, &f->tail));
}

/* ---- STATUS: token u64, offset u32, more u8, json str32 ---- */

size_t
frame_status_size(const struct frame_status *f)
{
	return (sum(17, STR_NONE, STR_NONE, f->json.n, tail_size(&f->tail)));
}

void
frame_status_encode(struct wr *out, const struct frame_status *f)
{
	wr_u64(out, f->token);
	wr_u32(out, f->offset);
	wr_u8(out, f->more);
	wr_str32(out, f->json);
	tail_encode(out, &f->tail);
}

int
frame_status_decode(struct rd *in, struct frame_status *f)
{
	f->token = rd_u64(in);
	f->offset = rd_u32(in);
	f->more = rd_u8(in) != 0;
	f->json = rd_str32(in);
	return (tail_decode(in, &f->tail));
}

/* ---- NOBODY: account u32, to str16, reply str16, denied u8 ---- */

size_t
frame_nobody_size(const struct frame_nobody *f)
{
	return (sum(9, f->to, f->reply, 0, tail_size(&f->tail)));
}

void
frame_nobody_encode(struct wr *out, const struct frame_nobody *f)
{
	wr_u32(out, f->account);
	wr_str16(out, f->to);
	wr_str16(out, f->reply);
	wr_u8(out, f->denied);
	tail_encode(out, &f->tail);
}

int
frame_nobody_decode(struct rd *in, struct frame_nobody *f)
{
	uint8_t denied;

	f->account = rd_u32(in);
	f->to = rd_str16(in);
	f->reply = rd_str16(in);
	f->denied = (denied = rd_u8(in)) != 0;
	if (!account_is_possible(f->account) || denied > 1)
		return (-1);
	return (tail_decode(in, &f->tail));
}

/* ---- WATCH: account u32, id u64, flags u32, subject str16, queue str16 ---- */

size_t
frame_watch_size(const struct frame_watch *f)
{
	return (sum(20, f->subject, f->queue, 0, tail_size(&f->tail)));
}

void
frame_watch_encode(struct wr *out, const struct frame_watch *f)
{
	wr_u32(out, f->account);
	wr_u64(out, f->id);
	wr_u32(out, f->flags);
	wr_str16(out, f->subject);
	wr_str16(out, f->queue);
	tail_encode(out, &f->tail);
}

int
frame_watch_decode(struct rd *in, struct frame_watch *f)
{
	f->account = rd_u32(in);
	f->id = rd_u64(in);
	f->flags = rd_u32(in);
	f->subject = rd_str16(in);
	f->queue = rd_str16(in);
	if (!account_is_possible(f->account))
		return (-1);
	return (tail_decode(in, &f->tail));
}

/* ---- UNWATCH: account u32, id u64 ---- */

size_t
frame_unwatch_size(const struct frame_unwatch *f)
{
	return (sum(12, STR_NONE, STR_NONE, 0, tail_size(&f->tail)));
}

void
frame_unwatch_encode(struct wr *out, const struct frame_unwatch *f)
{
	wr_u32(out, f->account);
	wr_u64(out, f->id);
	tail_encode(out, &f->tail);
}

int
frame_unwatch_decode(struct rd *in, struct frame_unwatch *f)
{
	f->account = rd_u32(in);
	f->id = rd_u64(in);
	if (!account_is_possible(f->account))
		return (-1);
	return (tail_decode(in, &f->tail));
}

/* ---- HEARD: account u32, id u64, change u64, heard u32 ---- */

size_t
frame_heard_size(const struct frame_heard *f)
{
	return (sum(24, STR_NONE, STR_NONE, 0, tail_size(&f->tail)));
}

void
frame_heard_encode(struct wr *out, const struct frame_heard *f)
{
	wr_u32(out, f->account);
	wr_u64(out, f->id);
	wr_u64(out, f->change);
	wr_u32(out, f->heard);
	tail_encode(out, &f->tail);
}

int
frame_heard_decode(struct rd *in, struct frame_heard *f)
{
	f->account = rd_u32(in);
	f->id = rd_u64(in);
	f->change = rd_u64(in);
	f->heard = rd_u32(in);
	if (!account_is_possible(f->account) || f->heard > 1)
		return (-1);
	return (tail_decode(in, &f->tail));
}

/* ---- TRACED: token u64, no interest u8, stream str16, subject str16, error str16 ---- */

size_t
frame_traced_size(const struct frame_traced *f)
{
	if (f->error.n > UINT16_MAX)
		return (SIZE_MAX);
	return (sum(15, f->stream, f->subject, f->error.n, tail_size(&f->tail)));
}

void
frame_traced_encode(struct wr *out, const struct frame_traced *f)
{
	wr_u64(out, f->token);
	wr_u8(out, f->no_interest);
	wr_str16(out, f->stream);
	wr_str16(out, f->subject);
	wr_str16(out, f->error);
	tail_encode(out, &f->tail);
}

int
frame_traced_decode(struct rd *in, struct frame_traced *f)
{
	uint8_t no_interest;

	f->token = rd_u64(in);
	no_interest = rd_u8(in);
	f->no_interest = no_interest != 0;
	f->stream = rd_str16(in);
	f->subject = rd_str16(in);
	f->error = rd_str16(in);
	return (no_interest > 1 ? -1 : tail_decode(in, &f->tail));
}

/* ---- GROUP: verb u8, life u32, id u64, term u64, index u64, data str32 ---- */

size_t
frame_group_size(const struct frame_group *f)
{
	return (sum(33, STR_NONE, STR_NONE, f->data.n, tail_size(&f->tail)));
}

void
frame_group_encode(struct wr *out, const struct frame_group *f)
{
	wr_u8(out, (uint8_t)f->verb);
	wr_u32(out, f->life);
	wr_u64(out, f->id);
	wr_u64(out, f->term);
	wr_u64(out, f->index);
	wr_str32(out, f->data);
	tail_encode(out, &f->tail);
}

int
frame_group_decode(struct rd *in, struct frame_group *f)
{
	f->verb = rd_u8(in);
	f->life = rd_u32(in);
	f->id = rd_u64(in);
	f->term = rd_u64(in);
	f->index = rd_u64(in);
	f->data = rd_str32(in);
	return (tail_decode(in, &f->tail));
}
