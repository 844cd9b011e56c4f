/*
 * Announces the subscriptions of our whole cluster on every inbound connection: RS+ for the first
 * subscriber of a subject and queue group, RS- when the last one leaves.  Every account is switched
 * to interest-only mode at once.
 */
#include "config.h"

#include "natsd-front/gateway/gateway.h"

#define ANNOUNCED                                                                                  \
	(INTEREST_BIT(INTEREST_LOCAL) | INTEREST_BIT(INTEREST_LEAF) |                              \
	    INTEREST_BIT(INTEREST_ROUTE) | INTEREST_BIT(INTEREST_ROUTED_LEAF))

static void
write_sub(struct gateway *g, const struct interest_key *k, bool added)
{
	struct link_sub line = { .account_name = str_of(k->account->name), .subject = k->subject,
		.queue = k->queue, .weight = added };

	link_write_sub(&g->link, "RS", &line);
}

static void
write_if_queue(void *g, const struct interest_key *k, const struct interest_counts *counts)
{
	if (k->origin.n == 0 && k->queue.n != 0 && interest_sum(counts, ANNOUNCED) != 0)
		write_sub(g, k, true);
}

static void
write_if_plain(void *g, const struct interest_key *k, const struct interest_counts *counts)
{
	if (k->origin.n == 0 && k->queue.n == 0 && interest_sum(counts, ANNOUNCED) != 0)
		write_sub(g, k, true);
}

void
offer_queues(struct gateway *g, struct account *a)
{
	interest_walk(g->all->links, a, write_if_queue, g);
}

/*
 * Switches the account to interest-only mode and announces its plain subscriptions.  False: it was
 * switched before, or the connection is closing.
 */
static bool
switch_account(struct gateway *g, struct account *a)
{
	struct str name = str_of(a->name);
	struct gateway_account *ga = gateway_account(g, name);

	if (ga == NULL || ga->mode == MODE_INTEREST_ONLY)
		return (false);
	ga->mode = MODE_INTEREST_ONLY;
	ga->declined = false;
	gateway_send_command(g, GATEWAY_SUBS_START, name);
	interest_walk(g->all->links, a, write_if_plain, g);
	gateway_send_command(g, GATEWAY_SUBS_COMPLETE, name);
	return (true);
}

void
offer_account(struct gateway *g, struct account *a)
{
	(void)switch_account(g, a);
}

void
offer_unknown_account(struct gateway *g, struct str name)
{
	struct gateway_account *ga = gateway_account(g, name);

	if (ga == NULL || ga->declined)
		return;
	ga->declined = true;
	link_put(&g->link, STR("A- "));
	link_put(&g->link, name);
	link_put(&g->link, STR("\r\n"));
}

static void
on_change(void *ctx, const struct interest_change *c)
{
	struct gateways *all = ctx;
	uint64_t count = interest_sum(&c->all, ANNOUNCED);
	struct gateway *g;

	if (c->delta > 0 && (c->source == INTEREST_LOCAL || c->source == INTEREST_LEAF))
		reply_note_subscription(all, &c->key);
	if (count != 0 && (int64_t)count != c->delta)
		return;
	LIST_FOREACH(g, &gateways_own(all)->conns, entry) {
		if (!gateway_is_inbound(g) || (switch_account(g, c->key.account) && c->key.queue.n == 0))
			continue;
		if (count == 0)
			withdrawal_mark(&g->link, c->is_withdrawal);
		write_sub(g, &c->key, count != 0);
	}
}

void
offer_begin(struct gateways *all)
{
	all->interest =
	    (struct interest_observer){ .sources = ANNOUNCED, .changed = on_change, .ctx = all };
	interest_observe(all->links, &all->interest);
}
