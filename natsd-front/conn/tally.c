#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/tally.h"
#include "natsd-front/worker/worker.h"

struct tally *
tally_of(struct worker *w, const struct account *a)
{
	struct tallies *t = &w->tallies;

	return (ARRAY_RESERVE_ZEROED(t->at, t->size, a->id + 1) != 0 ? NULL : &t->at[a->id]);
}

void
tally_leave(struct conn *c)
{
	struct tally *t;

	if ((c->in_msgs | c->out_msgs) == 0 || (t = tally_of(c->worker, c->account)) == NULL)
		return;
	t->in_msgs += c->in_msgs;
	t->in_bytes += c->in_bytes;
	t->out_msgs += c->out_msgs;
	t->out_bytes += c->out_bytes;
}

/* Below nothing for a while: its own counters come on top of that. */
void
tally_join(struct conn *c)
{
	struct tally *t;

	if ((c->in_msgs | c->out_msgs) == 0 || (t = tally_of(c->worker, c->account)) == NULL)
		return;
	t->in_msgs -= c->in_msgs;
	t->in_bytes -= c->in_bytes;
	t->out_msgs -= c->out_msgs;
	t->out_bytes -= c->out_bytes;
}

void
tally_link(const struct conn *c, const struct account *a, bool out, uint64_t bytes)
{
	static const uint8_t kinds[] = { [MSG_FROM_ROUTE] = TALLY_ROUTES,
		[MSG_FROM_GATEWAY] = TALLY_GATEWAYS, [MSG_FROM_LEAF] = TALLY_LEAFS };
	struct tally *t = tally_of(c->worker, a);
	struct tally_flow *share;

	if (t == NULL)
		return;
	share = (out ? t->linked_out : t->linked_in) + kinds[c->kind->source];
	share->msgs++;
	share->bytes += bytes;
	if ((c->flags & CONN_SERVER) == 0)
		return; /* its own counters are part of the totals */
	*(out ? &t->out_msgs : &t->in_msgs) += 1;
	*(out ? &t->out_bytes : &t->in_bytes) += bytes;
}

void
tally_slow(struct worker *w, const struct account *a)
{
	struct tally *t = tally_of(w, a);

	if (t != NULL)
		t->slow_consumers++;
}

static void
add_conn(struct tally *out, uint32_t n, const struct conn *c)
{
	struct tally *t;

	if (c->account->id >= n)
		return;
	t = &out[c->account->id];
	t->in_msgs += c->in_msgs;
	t->in_bytes += c->in_bytes;
	t->out_msgs += c->out_msgs;
	t->out_bytes += c->out_bytes;
}

void
tally_sum(const struct worker *w, struct tally *out, uint32_t n)
{
	const struct tallies *t = &w->tallies;
	const struct conn *c;
	uint32_t i;

	memset(out, 0, n * sizeof(*out));
	if (t->size != 0)
		memcpy(out, t->at, (n < t->size ? n : t->size) * sizeof(*out));
	for (i = 0; i < w->conns.size; i++) {
		if ((c = slots_at(&w->conns, i)) != NULL)
			add_conn(out, n, c);
	}
}
