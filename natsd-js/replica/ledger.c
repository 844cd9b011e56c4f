#include "config.h"

#include "common/base/varint.h"
#include "natsd-js/group/op.h"
#include "natsd-js/replica/ledger.h"

#define STATE_MAGIC   0x16
#define STATE_VERSION 2
#define PULLS_MAX     65536u
#define PART_BYTES    ((size_t)8 * VARINT_MAX)
#define ACKED_PART    256u /* deliveries */
#define DRIFT_NS      (10 * NS_PER_MS) /* between the two clocks, or a time from a snapshot would lose a second in the next */
#define TRAILER_MAGIC  UINT64_C(0x31622d647374616e) /* "natsd-b1" */

struct change {
	struct ledger *l;
	const struct consumer_config *config;
	progress_settled *settled;
	void *arg;
	const struct ledger_item *item;
};

/* ---- the trailer ---- */

void
ledger_write_trailer(struct wr *out, const struct progress *p, uint64_t filters_hash)
{
	const uint64_t numbers[] = { p->delivered.seq, p->floor.number, p->floor.seq, p->lasts_until, p->settled_from,
		filters_hash, TRAILER_MAGIC };

	for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
		wr_u64(out, numbers[i]);
}

/* The last delivered sequence is not taken to be below `least`.  false: the bytes end in no trailer. */
static bool
take_trailer(struct ledger *l, struct str bytes, uint64_t least)
{
	uint64_t n[LEDGER_TRAILER_BYTES / sizeof(uint64_t)];
	struct progress *p = &l->progress;
	struct rd in;

	if (bytes.n < LEDGER_TRAILER_BYTES)
		return (false);
	in = rd_of(bytes.p + bytes.n - LEDGER_TRAILER_BYTES, LEDGER_TRAILER_BYTES);
	for (size_t i = 0; i < sizeof(n) / sizeof(*n); i++)
		n[i] = rd_u64(&in);
	if (n[6] != TRAILER_MAGIC)
		return (false);
	p->delivered.seq = n[0] < least ? least : n[0] < p->next_seq ? n[0] : p->next_seq - 1;
	p->floor = (struct position){ n[1], n[2] };
	position_limit(&p->floor, p->delivered);
	p->lasts_until = n[3];
	p->settled_from = n[4];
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

/* max_deliver may have changed since the entry was logged, so it decides only if the entry lacks the leader's verdict. */
static bool
is_given_up(const struct change *c, uint64_t attempt, struct rd *verdict)
{
	int64_t most = c->config->max_deliver;

	return (rd_left(verdict) > 0 ? rd_u8(verdict) == 1 : most > 0 && attempt > (uint64_t)most);
}

static bool
has_key(const struct rd *in)
{
	return (rd_left(in) > 1 + sizeof(uint64_t));
}

static struct delivery *
deliver_with_key(struct progress *p, struct position at, struct rd *in)
{
	uint64_t key, successor;

	(void)rd_u8(in);
	key = rd_u64(in);
	successor = rd_uvarint(in);
	return (progress_deliver_first(p, at, key, successor));
}

/* A delivery bears the time of its writing.  Any other item repeats an earlier number, and may end in that time. */
static int64_t
monotonic_time(const struct change *c, struct position at, int64_t time, struct rd rest)
{
	struct clocks clocks = c->item->applied;
	int64_t written = 0;

	if (at.number > c->l->progress.delivered.number)
		written = time;
	else if (rd_left(&rest) == 1 + sizeof(uint64_t) && rd_u8(&rest) == 0)
		written = (int64_t)rd_u64(&rest);
	if (c->item->is_fresh && written > 0)
		clocks.wall = written;
	return (later(time < 0 ? 0 : time, clocks_shift(clocks, written)));
}

static void
apply_delivered(const struct change *c, struct rd *in)
{
	struct position at = read_position(in);
	uint64_t attempt = rd_uvarint(in);
	int64_t time = rd_varint(in);
	bool awaits_ack = c->config->ack_policy != ACK_NONE;
	struct progress *p = &c->l->progress;
	struct delivery *d;

	if (in->short_ || (at.seq >= p->next_seq && at.number == 0))
		return;
	time = monotonic_time(c, at, time, *in);
	d = has_key(in) ? deliver_with_key(p, at, in) : progress_deliver(p, at, attempt, awaits_ack);
	if (!awaits_ack && at.seq <= p->delivered.seq)
		c->settled(c->arg, at.seq);
	if (d == NULL)
		return;
	d->at = time;
	if (is_given_up(c, attempt, in))
		progress_give_up(p, d, attempt);
}

static bool
is_acked_alone(const struct consumer_config *config, struct rd *flag)
{
	return (config->ack_policy == ACK_EXPLICIT || (rd_left(flag) > 0 && rd_u8(flag) == 1));
}

static void
apply_acked(const struct change *c, struct rd *in)
{
	struct position at = read_position(in);
	bool alone = is_acked_alone(c->config, in);
	struct progress *p = &c->l->progress;
	struct delivery *d;

	if (in->short_)
		return;
	if (!alone) {
		progress_ack_up_to(p, at, c->settled, c->arg);
	} else if ((d = deliveries_find(&p->open, at.seq)) != NULL && !d->is_bookmark) {
		progress_ack(p, d);
		c->settled(c->arg, at.seq);
	}
}

static void
apply_bookmark(struct progress *p, struct rd *in)
{
	uint64_t key;

	p->key_seed = rd_left(in) >= LEDGER_TRAILER_BYTES + sizeof(uint64_t) ? rd_u64(in) : 0;
	if (rd_left(in) < LEDGER_TRAILER_BYTES + 2 * sizeof(uint64_t))
		return;
	key = rd_u64(in);
	progress_bookmark(p, key, rd_u64(in));
}

/* nats-server counts what it has passed over as delivered. */
static void
apply_skip(struct ledger *l, struct rd *in)
{
	progress_skip(&l->progress, rd_u64(in));
	apply_bookmark(&l->progress, in);
	if (take_trailer(l, rd_bytes(in, rd_left(in)), l->progress.delivered.seq))
		return;
	l->progress.delivered.seq = l->progress.next_seq - 1;
	if (l->progress.delivered.number == 0)
		l->progress.floor = l->progress.delivered;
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
ledger_apply(struct ledger *l, const struct consumer_config *config, struct ledger_item logged,
    progress_settled *settled, void *arg)
{
	const struct change c = { l, config, settled, arg, &logged };
	struct str item = logged.bytes;
	unsigned op = op_cut(&item);
	struct rd in = rd_of(item.p, item.n);
	uint64_t next;

	if (op == OP_ADD_PULL || op == OP_REMOVE_PULL) {
		apply_pull(l, item, op == OP_ADD_PULL);
		return (0);
	}
	l->started = true;
	l->acked_from = 0;
	if (l->copy.list != NULL)
		deliveries_free(&l->copy);
	progress_skip(&l->progress, 1);
	if (op == OP_DELIVERED)
		apply_delivered(&c, &in);
	else if (op == OP_ACKED)
		apply_acked(&c, &in);
	else if (op == OP_SKIP && item.n >= 8)
		apply_skip(l, &in);
	else if (op == OP_RESET && item.n >= 8)
		progress_reset(&l->progress, (next = rd_u64(&in)) > 0 ? next : 1);
	else
		return (-1);
	return (in.short_ ? -1 : 0);
}

/* Dropping a delivery that was given up moves no floor.  false: none is left below `seq`. */
static bool
drop_given_up(struct ledger *l, uint64_t seq, progress_settled *settled, void *arg)
{
	struct deliveries *open = &l->progress.open;
	struct delivery *d;
	unsigned n = 0;

	for (; n < ACKED_PART && (d = deliveries_within(open, l->acked_from, seq - 1)) != NULL; n++) {
		l->acked_from = d->seq + 1;
		if (!d->given_up || d->is_bookmark)
			continue;
		deliveries_free(&l->copy);
		progress_ack(&l->progress, d);
		settled(arg, l->acked_from - 1);
	}
	steps_take(n);
	return (n == ACKED_PART);
}

/* A delivery stays open and the floor stays below the item's position, so the item still takes effect. */
static bool
ack_oldest(struct ledger *l, struct position at, progress_settled *settled, void *arg)
{
	struct deliveries *open = &l->progress.open;
	const struct delivery *last, *next;
	struct position part;

	if (open->open <= ACKED_PART + 2)
		return (false);
	last = deliveries_from(open, open->list[open->first + ACKED_PART].seq);
	next = deliveries_from(open, last->seq + 1);
	part = (struct position){ last->number, last->seq };
	if (next->seq > at.seq || part.number >= at.number || progress_floor_has_reached(&l->progress, part))
		return (false);
	deliveries_free(&l->copy);
	steps_take(ACKED_PART);
	progress_ack_up_to(&l->progress, part, settled, arg);
	return (true);
}

enum result
ledger_apply_part(struct ledger *l, const struct consumer_config *config, struct str item,
    progress_settled *settled, void *arg)
{
	const struct deliveries *open = &l->progress.open;
	uint32_t far = open->first + ACKED_PART + 2;
	struct position at;
	struct rd in;

	if (open->end <= far || op_cut(&item) != OP_ACKED)
		return (RESULT_OK);
	in = rd_of(item.p, item.n);
	at = read_position(&in);
	if (is_acked_alone(config, &in) || in.short_ || progress_floor_has_reached(&l->progress, at))
		return (RESULT_OK);
	if (ack_oldest(l, at, settled, arg) || (open->list[far].seq < at.seq && drop_given_up(l, at.seq, settled, arg)))
		return (RESULT_AGAIN);
	return (RESULT_OK);
}

/* ---- snapshots ---- */

/* Takes the deliveries over. */
static void
replace_progress(struct ledger *l, struct progress *by, const struct saved_state *s, uint64_t filters_hash)
{
	deliveries_free(&l->copy);
	deliveries_free(&l->progress.open);
	l->progress = *by;
	by->open = (struct deliveries){ .list = NULL };
	/* Clients can make a consumer without a log exceed what a snapshot may hold. */
	position_limit(&l->progress.delivered, (struct position){ INT64_MAX, UINT64_MAX - 1 });
	position_limit(&l->progress.floor, l->progress.delivered);
	l->bounded = s->bounds.next_seq != 0;
	l->filters_hash = filters_hash;
	l->started = true;
}

void
ledger_set(struct ledger *l, const struct saved_state *s, struct clocks clocks, uint64_t filters_hash)
{
	struct progress unpacked = { .next_seq = 0 };

	saved_state_unpack(s, clocks_shift(clocks, 0), &unpacked);
	replace_progress(l, &unpacked, s, filters_hash);
}

struct ledger_reading {
	struct saved_decoding decoding;
	struct saved_consumer saved;
	struct progress unpacked;
};

static uint64_t
last_sent(const struct saved_state *s)
{
	size_t n = s->count;

	while (n > 0 && s->list[n - 1].is_bookmark)
		n--;
	return (n == 0 ? 0 : s->list[n - 1].stream_seq);
}

enum result
ledger_decode(struct ledger *l, struct clocks clocks, struct str snapshot)
{
	struct ledger_reading *r = l->reading != NULL ? l->reading : (l->reading = must_alloc(sizeof(*r)));
	const struct saved_state *s = &r->saved.state;
	struct err err;
	enum result result = r->saved.has_state ? RESULT_OK : saved_consumer_decode_part(&r->saved, &r->decoding, snapshot, &err);
	int64_t written = r->decoding.base < INT64_MAX / NS_PER_S ? (int64_t)r->decoding.base * NS_PER_S : 0;

	if (is_unfinished(result) ||
	    (r->saved.has_state && saved_state_unpack_part(s, clocks_shift(clocks, written), &r->unpacked) != RESULT_OK))
		return (RESULT_AGAIN);
	if (r->saved.has_state) {
		replace_progress(l, &r->unpacked, s, 0);
		(void)take_trailer(l, snapshot, last_sent(s));
	}
	ledger_cancel_decoding(l);
	return (result);
}

void
ledger_cancel_decoding(struct ledger *l)
{
	if (l->reading == NULL)
		return;
	free(l->reading->saved.state.list);
	deliveries_free(&l->reading->unpacked.open);
	free(l->reading);
	l->reading = NULL;
}

/* For a head, a delivery or the trailer. */
static struct wr
room_in(struct buf *to)
{
	return (wr_of(must_have(buf_room(to, PART_BYTES)), PART_BYTES));
}

/* What stands before the deliveries of the present stage; without one, the trailer. */
static void
encode_start(const struct ledger *l, struct buf *to)
{
	const struct progress *p = &l->progress;
	struct wr out = room_in(to);

	if (l->writing.stage == LEDGER_PENDING) {
		wr_u8(&out, STATE_MAGIC);
		wr_u8(&out, STATE_VERSION);
		wr_uvarint(&out, p->floor.number);
		wr_uvarint(&out, p->floor.seq);
		wr_uvarint(&out, p->delivered.number);
		wr_uvarint(&out, l->bounded ? p->next_seq - 1 : p->delivered.seq);
		wr_uvarint(&out, p->open.open + p->open.bookmarks);
		if (p->open.open + p->open.bookmarks > 0)
			wr_varint(&out, l->writing.began.wall / NS_PER_S);
	} else if (l->writing.stage == LEDGER_REPEATED) {
		wr_uvarint(&out, p->open.repeated);
	} else if (l->writing.stage == LEDGER_KEYS) {
		wr_u64(&out, SAVED_KEYS_FOLLOW);
		wr_u64(&out, p->key_seed);
	} else if (l->bounded) {
		ledger_write_trailer(&out, p, l->filters_hash);
	}
	to->len += wr_len(&out);
}

/* Sequences are relative to the floor, modulo 2^64; times are whole seconds before now. */
static void
encode_delivery(const struct ledger *l, const struct delivery *d, struct buf *to)
{
	struct wr out = room_in(to);

	if (l->writing.stage == LEDGER_PENDING) {
		int64_t time = later(d->at, l->writing.began.wall - l->writing.began.now + DRIFT_NS);

		wr_uvarint(&out, d->seq - l->progress.floor.seq);
		wr_uvarint(&out, d->number - l->progress.floor.number);
		wr_varint(&out, l->writing.began.wall / NS_PER_S - (time > NS_PER_S ? time / NS_PER_S : 1));
	} else if (l->writing.stage == LEDGER_REPEATED) {
		wr_uvarint(&out, d->seq - l->progress.floor.seq);
		wr_uvarint(&out, d->again);
	} else {
		wr_u64(&out, deliveries_key_of(&l->progress.open, d));
		wr_u8(&out, d->is_bookmark);
	}
	to->len += wr_len(&out);
}

/* Those of the present stage. */
static enum result
encode_deliveries(struct ledger *l, struct buf *to)
{
	struct deliveries *open = &l->progress.open;

	for (struct delivery *d = deliveries_from(open, l->writing.from); d != NULL; d = deliveries_after(open, d)) {
		if (d->seq > l->writing.from && steps_spent()) {
			l->writing.from = d->seq;
			return (RESULT_AGAIN);
		}
		steps_take(1);
		if (l->writing.stage == LEDGER_REPEATED ? d->again == 0 : d->given_up && !d->is_bookmark)
			continue;
		encode_delivery(l, d, to);
	}
	l->writing.from = 0;
	return (RESULT_OK);
}

enum result
ledger_encode(struct ledger *l, struct clocks clocks, struct buf *to)
{
	const struct progress *p = &l->progress;
	unsigned last = p->key_seed != 0 || p->open.bookmarks > 0 ? LEDGER_KEYS : LEDGER_REPEATED;

	do {
		if (l->writing.stage == LEDGER_IDLE)
			l->writing.began = clocks;
		else if ((l->writing.stage != LEDGER_REPEATED || p->open.repeated > 0) && encode_deliveries(l, to) != RESULT_OK)
			return (RESULT_AGAIN);
		l->writing.stage = l->writing.stage == last ? LEDGER_IDLE : l->writing.stage + 1;
		encode_start(l, to);
	} while (l->writing.stage != LEDGER_IDLE);
	return (RESULT_OK);
}

enum result
ledger_copy(struct ledger *l)
{
	enum result result = deliveries_copy(&l->copy, &l->progress.open);

	must(result == RESULT_ERROR);
	return (result);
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
	ledger_cancel_decoding(l);
	deliveries_free(&l->copy);
	deliveries_free(&l->progress.open);
	*l = (struct ledger){ .started = false };
}
