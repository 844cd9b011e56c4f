#include "config.h"

#include "common/base/varint.h"
#include "natsd-js/group/op.h"
#include "natsd-js/replica/ledger.h"

#define STATE_MAGIC   0x16
#define STATE_VERSION 2
#define PULLS_MAX     65536u
#define TRAILER_MARK  UINT64_C(0x31622d647374616e) /* "natsd-b1" */

struct change {
	struct ledger *l;
	const struct consumer_config *config;
	ledger_settled *settled;
	void *arg;
};

/* ---- the trailer ---- */

void
ledger_write_trailer(struct wr *out, const struct ledger *l)
{
	const uint64_t numbers[] = { l->delivered.seq, l->floor.number, l->floor.seq, l->bounds.lasts_until,
		l->bounds.settled_from, l->filters_hash, TRAILER_MARK };

	for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
		wr_u64(out, numbers[i]);
}

/* The last delivered sequence is not taken to be below `least`.  false: the bytes end in no trailer. */
static bool
take_trailer(struct ledger *l, struct str bytes, uint64_t least)
{
	uint64_t n[LEDGER_TRAILER_BYTES / sizeof(uint64_t)];
	struct rd in;

	if (bytes.n < LEDGER_TRAILER_BYTES)
		return (false);
	in = rd_of(bytes.p + bytes.n - LEDGER_TRAILER_BYTES, LEDGER_TRAILER_BYTES);
	for (size_t i = 0; i < sizeof(n) / sizeof(*n); i++)
		n[i] = rd_u64(&in);
	if (n[6] != TRAILER_MARK)
		return (false);
	l->delivered.seq = n[0] < least ? least : n[0] < l->bounds.next_seq ? n[0] : l->bounds.next_seq - 1;
	l->floor = (struct position){ n[1], n[2] };
	position_limit(&l->floor, l->delivered);
	l->bounds.lasts_until = n[3];
	l->bounds.settled_from = n[4];
	l->filters_hash = n[5];
	l->bounded = true;
	return (true);
}

/* ---- operations ---- */

static struct position
read_position(struct rd *in)
{
	struct position at = { .number = rd_uvarint(in) };

	at.seq = rd_uvarint(in);
	in->short_ |= at.number > INT64_MAX || at.seq >= UINT64_MAX - 1;
	return (at);
}

/* Only without the leader's verdict does today's max_deliver decide, which may not be that of the entry. */
static void
note_attempt(const struct change *c, struct delivery *d, uint64_t attempt, struct rd *verdict)
{
	int64_t most = c->config->max_deliver;

	if (attempt > (uint64_t)d->again + 1 && attempt <= INT32_MAX)
		deliveries_count(&c->l->open, d, (uint32_t)attempt - 1);
	if (rd_left(verdict) > 0 ? rd_u8(verdict) == 1 : most > 0 && attempt > (uint64_t)most)
		deliveries_give_up(&c->l->open, d);
}

static void
apply_delivered(const struct change *c, struct rd *in)
{
	struct position at = read_position(in);
	uint64_t attempt = rd_uvarint(in);
	int64_t time = rd_varint(in);
	struct ledger *l = c->l;
	bool first = at.seq >= l->bounds.next_seq;
	struct delivery *d;

	if (in->short_ || (first && at.number == 0))
		return;
	if (at.number > l->delivered.number)
		l->delivered.number = at.number;
	if (first) {
		l->delivered.seq = at.seq;
		l->bounds.next_seq = at.seq + 1;
	}
	if (c->config->ack_policy == ACK_NONE) {
		l->floor = l->delivered;
		if (at.seq <= l->delivered.seq)
			c->settled(c->arg, at.seq);
		return;
	}
	d = first ? must_have(deliveries_add(&l->open, at.seq, at.number, time)) :
	    deliveries_find(&l->open, at.seq);
	if (d == NULL || d->given_up)
		return;
	d->at = time < 0 ? 0 : time;
	note_attempt(c, d, attempt, in);
}

static void
apply_acked(const struct change *c, struct rd *in)
{
	struct position at = read_position(in);
	bool alone = c->config->ack_policy == ACK_EXPLICIT || (rd_left(in) > 0 && rd_u8(in) == 1);
	struct ledger *l = c->l;
	bool raises = !alone && !in->short_ && at.number > l->floor.number && at.seq > l->floor.seq;
	struct delivery *d;

	while (!in->short_ && (d = deliveries_within(&l->open, alone ? at.seq : 0, at.seq)) != NULL) {
		uint64_t seq = d->seq;

		if (seq == at.seq)
			at.number = d->number; /* a redelivery carries a higher one */
		progress_release(&l->open, d, l->delivered, &l->floor);
		c->settled(c->arg, seq);
	}
	if (raises)
		progress_acked_up_to(&l->open, at, l->delivered, &l->floor);
}

static void
apply_reset(struct ledger *l, uint64_t next)
{
	next += next == 0;
	l->bounds = (struct bounds){ .next_seq = next,
		.settled_from = progress_settled_after_reset(&l->open, &l->bounds, next) };
	deliveries_free(&l->open);
	l->floor = l->delivered = (struct position){ .seq = next - 1 };
}

/* nats-server counts what it has passed over as delivered. */
static void
apply_skip(struct ledger *l, struct rd *in)
{
	uint64_t next = rd_u64(in);

	if (next > l->bounds.next_seq)
		l->bounds.next_seq = next;
	if (take_trailer(l, rd_bytes(in, rd_left(in)), l->delivered.seq))
		return;
	l->delivered.seq = l->bounds.next_seq - 1;
	if (l->delivered.number == 0)
		l->floor = l->delivered;
}

static void
apply_pull(struct ledger *l, struct str reply, bool waits)
{
	char *known = name_list_find(&l->pulls, reply), *copy, *at;

	if (!waits) {
		name_list_remove(&l->pulls, reply);
		free(known);
	} else if (known == NULL && l->pulls.count < PULLS_MAX) {
		at = copy = must_alloc(reply.n + 1);
		must(name_list_add(&l->pulls, str_place(&at, reply), copy));
	}
}

int
ledger_apply(struct ledger *l, const struct consumer_config *config, struct str item,
    ledger_settled *settled, void *arg)
{
	const struct change c = { l, config, settled, arg };
	unsigned op = op_cut(&item);
	struct rd in = rd_of(item.p, item.n);

	if (op == OP_ADD_PULL || op == OP_REMOVE_PULL) {
		apply_pull(l, item, op == OP_ADD_PULL);
		return (0);
	}
	l->started = true;
	l->bounds.next_seq += l->bounds.next_seq == 0;
	if (op == OP_DELIVERED)
		apply_delivered(&c, &in);
	else if (op == OP_ACKED)
		apply_acked(&c, &in);
	else if (op == OP_SKIP && item.n >= 8)
		apply_skip(l, &in);
	else if (op == OP_RESET && item.n >= 8)
		apply_reset(l, rd_u64(&in));
	else
		return (-1);
	return (in.short_ ? -1 : 0);
}

bool
ledger_has_finished(struct ledger *l, uint64_t seq)
{
	return (!l->replaying && seq < l->bounds.next_seq && deliveries_find(&l->open, seq) == NULL);
}

/* ---- snapshots ---- */

void
ledger_set(struct ledger *l, const struct saved_state *s, uint64_t filters_hash)
{
	deliveries_free(&l->open);
	saved_state_unpack(s, &l->delivered, &l->floor, &l->open);
	/* Clients can make a consumer without a log exceed what a snapshot may hold. */
	position_limit(&l->delivered, (struct position){ INT64_MAX, UINT64_MAX - 1 });
	position_limit(&l->floor, l->delivered);
	l->bounds = saved_state_bounds(s);
	l->bounded = s->bounds.next_seq != 0;
	l->filters_hash = filters_hash;
	l->started = true;
}

int
ledger_decode(struct ledger *l, struct str snapshot)
{
	struct saved_consumer c = { .has_state = false };
	struct err err;
	int rc = saved_consumer_read_state(&c, snapshot, &err);

	if (rc == 0 && c.has_state) {
		ledger_set(l, &c.state, 0);
		(void)take_trailer(l, snapshot, c.state.count == 0 ? 0 : c.state.list[c.state.count - 1].stream_seq);
	}
	free(c.state.list);
	return (rc);
}

/* Sequences are relative to the floor, modulo 2^64; times are whole seconds before now. */
static void
encode_deliveries(struct ledger *l, int64_t now, struct wr *out)
{
	struct deliveries *open = &l->open;
	uint64_t repeated = 0;
	struct delivery *d;

	wr_uvarint(out, open->open);
	if (open->open > 0)
		wr_varint(out, now / NS_PER_S);
	for (d = deliveries_from(open, 0); d != NULL; d = deliveries_after(open, d)) {
		repeated += d->again > 0;
		if (d->given_up)
			continue;
		wr_uvarint(out, d->seq - l->floor.seq);
		wr_uvarint(out, d->number - l->floor.number);
		wr_varint(out, now / NS_PER_S - d->at / NS_PER_S);
	}
	wr_uvarint(out, repeated);
	for (d = deliveries_from(open, 0); d != NULL; d = deliveries_after(open, d))
		if (d->again > 0) {
			wr_uvarint(out, d->seq - l->floor.seq);
			wr_uvarint(out, d->again);
		}
}

void
ledger_encode(struct ledger *l, int64_t now, struct buf *to)
{
	size_t most = (8 + (size_t)5 * (l->open.end - l->open.first)) * VARINT_MAX + LEDGER_TRAILER_BYTES;
	struct wr out = wr_of(must_have(buf_room(to, most)), most);

	wr_u8(&out, STATE_MAGIC);
	wr_u8(&out, STATE_VERSION);
	wr_uvarint(&out, l->floor.number);
	wr_uvarint(&out, l->floor.seq);
	wr_uvarint(&out, l->delivered.number);
	wr_uvarint(&out, l->bounded ? l->bounds.next_seq - 1 : l->delivered.seq);
	encode_deliveries(l, now, &out);
	if (l->bounded)
		ledger_write_trailer(&out, l);
	to->len += wr_len(&out);
}

void
ledger_forget_pulls(struct ledger *l)
{
	char *reply;

	NAME_LIST_FOREACH(reply, &l->pulls)
		free(reply);
	name_list_free(&l->pulls);
}

void
ledger_free(struct ledger *l)
{
	ledger_forget_pulls(l);
	deliveries_free(&l->open);
	*l = (struct ledger){ .started = false };
}
