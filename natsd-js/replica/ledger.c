#include "config.h"

#include "common/base/varint.h"
#include "natsd-js/group/op.h"
#include "natsd-js/replica/ledger.h"

#define STATE_MAGIC   0x16
#define STATE_VERSION 2
#define PULLS_MAX     65536u

struct change {
	struct ledger *l;
	const struct consumer_config *config;
	ledger_settled *settled;
	void *arg;
};

/* ---- operations ---- */

static struct position
read_position(struct rd *in)
{
	struct position at = { .number = rd_uvarint(in) };

	at.seq = rd_uvarint(in);
	in->short_ |= at.number > INT64_MAX || at.seq >= UINT64_MAX - 1;
	return (at);
}

/* The floor stays below the oldest delivery that is still awaited. */
static void
raise_floor(struct ledger *l)
{
	struct delivery *d = deliveries_from(&l->open, l->floor.seq + 1);

	while (d != NULL && d->given_up)
		d = deliveries_after(&l->open, d);
	if (d == NULL)
		l->floor = l->delivered;
	else if (d->number > l->floor.number + 1 && d->number <= l->delivered.number)
		l->floor = (struct position){ d->number - 1, d->seq - 1 };
}

static void
note_attempt(const struct change *c, struct delivery *d, uint64_t attempt, int64_t time)
{
	d->at = time;
	if (attempt > (uint64_t)d->again + 1 && attempt <= INT32_MAX)
		deliveries_count(&c->l->open, d, (uint32_t)attempt - 1);
	if (c->config->max_deliver > 0 && attempt > (uint64_t)c->config->max_deliver)
		deliveries_give_up(&c->l->open, d);
}

static void
apply_delivered(const struct change *c, struct rd *in)
{
	struct position at = read_position(in);
	uint64_t attempt = rd_uvarint(in);
	int64_t time = rd_varint(in);
	struct ledger *l = c->l;
	bool first = at.seq > l->delivered.seq;
	struct delivery *d;

	if (in->short_ || (first && at.number == 0))
		return;
	if (at.number > l->delivered.number)
		l->delivered.number = at.number;
	if (first)
		l->delivered.seq = at.seq;
	if (c->config->ack_policy == ACK_NONE) {
		l->floor = l->delivered;
		c->settled(c->arg, at.seq);
		return;
	}
	d = first ? must_have(deliveries_add(&l->open, at.seq, at.number, time)) :
	    deliveries_find(&l->open, at.seq);
	if (d != NULL && !d->given_up)
		note_attempt(c, d, attempt, time < 0 ? 0 : time);
}

static void
apply_acked(const struct change *c, struct rd *in)
{
	struct position at = read_position(in);
	bool alone = c->config->ack_policy == ACK_EXPLICIT || (rd_left(in) > 0 && rd_u8(in) == 1);
	bool any = false;
	struct delivery *d;

	while (!in->short_ && (d = deliveries_within(&c->l->open, alone ? at.seq : 0, at.seq)) != NULL) {
		uint64_t seq = d->seq;

		deliveries_drop(&c->l->open, d);
		c->settled(c->arg, seq);
		any = true;
	}
	if (any)
		raise_floor(c->l);
}

static void
apply_start(struct ledger *l, uint64_t next, bool reset)
{
	uint64_t seq = next == 0 ? 0 : next - 1;

	if (reset) {
		deliveries_free(&l->open);
		l->delivered = (struct position){ .seq = seq };
	} else if (seq > l->delivered.seq) {
		l->delivered.seq = seq;
	}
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
	if (op == OP_DELIVERED)
		apply_delivered(&c, &in);
	else if (op == OP_ACKED)
		apply_acked(&c, &in);
	else if ((op == OP_SKIP || op == OP_RESET) && item.n >= 8)
		apply_start(l, rd_u64(&in), op == OP_RESET);
	else
		return (-1);
	return (in.short_ ? -1 : 0);
}

bool
ledger_has_finished(struct ledger *l, uint64_t seq)
{
	return (!l->replaying && seq <= l->delivered.seq && deliveries_find(&l->open, seq) == NULL);
}

/* ---- snapshots ---- */

static void
limit_position(struct position *at, struct position most)
{
	if (at->number > most.number)
		at->number = most.number;
	if (at->seq > most.seq)
		at->seq = most.seq;
}

void
ledger_set(struct ledger *l, const struct saved_state *s)
{
	deliveries_free(&l->open);
	saved_state_unpack(s, &l->delivered, &l->floor, &l->open);
	/* Clients can make a consumer without a log exceed what a snapshot may hold. */
	limit_position(&l->delivered, (struct position){ INT64_MAX, UINT64_MAX - 1 });
	limit_position(&l->floor, l->delivered);
	l->started = true;
}

int
ledger_decode(struct ledger *l, struct str snapshot)
{
	struct saved_consumer c = { .has_state = false };
	struct err err;
	int rc = saved_consumer_read_state(&c, snapshot, &err);

	if (rc == 0 && c.has_state)
		ledger_set(l, &c.state);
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
	size_t most = (8 + (size_t)5 * (l->open.end - l->open.first)) * VARINT_MAX;
	struct wr out = wr_of(must_have(buf_room(to, most)), most);

	wr_u8(&out, STATE_MAGIC);
	wr_u8(&out, STATE_VERSION);
	wr_uvarint(&out, l->floor.number);
	wr_uvarint(&out, l->floor.seq);
	wr_uvarint(&out, l->delivered.number);
	wr_uvarint(&out, l->delivered.seq);
	encode_deliveries(l, now, &out);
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
