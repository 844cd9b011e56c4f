#include "config.h"

#include "natsd-front/request/surplus.h"

#include <stdlib.h>

#include "natsd-front/account/claimed.h"
#include "natsd-front/conn/auth_bind.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/worker/helpers.h"

/* The work of closing an account's clients beyond its connection limit.  It visits all workers
 * twice: to list the account's clients, and then to close the newest. */
struct sweep {
	struct helper_job job; /* must be first, for casts */
	struct account *account;
	struct buf cids;
	/* Clients with this connection id or a higher one are closed; 0 while the ids are still
	 * being collected. */
	uint64_t close_from;
};

/* The account's maximum number of connections, from its JWT or else the configuration.  Negative:
 * no limit. */
static int64_t
connection_limit(struct worker *w, const struct account *a)
{
	const struct account_settings *configured = settings_account(w->settings, str_of(a->name));
	struct claimed *claimed = account_hold_claims(&w->shared->accounts, a);
	int64_t limit = configured != NULL ? configured->max_conns : -1;

	if (claimed != NULL)
		limit = claimed->claims.account.max_conns;
	claimed_release(claimed);
	return (limit);
}

static size_t
surplus_of(struct worker *w, const struct account *a)
{
	int64_t limit = connection_limit(w, a), total = a->conns + a->remote_conns;

	return (limit >= 0 && total > limit ? (size_t)(total - limit) : 0);
}

static int
newest_first(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return ((x < y) - (x > y));
}

/* Chooses the newest connections beyond the account's limit: those with ids from s->close_from on
 * are to be closed.  False: there are none. */
static bool
choose_newest(struct sweep *s, struct worker *w)
{
	uint64_t *cids = (void *)s->cids.data;
	size_t n = s->cids.len / sizeof(*cids), surplus = surplus_of(w, s->account);

	if (n == 0 || surplus == 0)
		return (false);
	qsort(cids, n, sizeof(*cids), newest_first);
	s->close_from = cids[(surplus < n ? surplus : n) - 1];
	return (true);
}

static void
visit_clients(struct sweep *s, struct worker *w)
{
	for (uint32_t i = 0; i < w->conns.size; i++) {
		struct conn *c = slots_at(&w->conns, i);

		if (c == NULL || c->account != s->account || c->listener == LISTENER_LEAF)
			continue;
		if (s->close_from == 0)
			/* Without memory, this client is left for the next check of the limit. */
			(void)buf_add(&s->cids, &c->cid, sizeof(c->cid));
		else if (c->cid >= s->close_from)
			auth_limit(c);
	}
}

static void
sweep_free(struct helper_job *job)
{
	buf_free(&((struct sweep *)job)->cids);
	free(job);
}

static void sweep_start(struct worker *, struct account *);

static void
sweep_step(struct helper_job *job, struct worker *w)
{
	struct sweep *s = (struct sweep *)job;

	visit_clients(s, w);
	job->worker = (uint16_t)((w->index + 1) % w->shared->nworkers);
	if (job->worker != 0 || (s->close_from == 0 && choose_newest(s, w))) {
		helpers_return(w->shared->helpers, job);
		return;
	}
	if (atomic_exchange(&s->account->surplus_checks_wanted, 0) > 1)
		sweep_start(w, s->account);
	sweep_free(job);
}

/* Starts a pass over the workers that closes the account's connections above its limit.  If a pass
 * is running, one more follows it instead. */
static void
sweep_start(struct worker *w, struct account *a)
{
	struct sweep *s;

	if (a->conns == 0 || surplus_of(w, a) == 0 || a->surplus_checks_wanted++ != 0)
		return;
	if ((s = malloc(sizeof(*s))) == NULL) {
		a->surplus_checks_wanted = 0;
		return;
	}
	*s = (struct sweep){ .job = { .done = sweep_step, .drop = sweep_free }, .account = a,
		.cids = BUF_INIT(INT32_MAX) };
	helpers_return(w->shared->helpers, &s->job);
}

void
surplus_close(struct worker *w, struct account *a)
{
	leaves_close_surplus(leaves_of(w), a);
	sweep_start(w, a);
}
