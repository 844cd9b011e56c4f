#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/mono.h"
#include "natsd-front/worker/shared.h"

struct shared *
shared_new(unsigned nworkers, uint64_t natsd_life)
{
	struct shared *s = calloc(1, sizeof(*s));
	unsigned i;

	if (s == NULL)
		return (NULL);
	tls_rate_init(&s->tls_rate, 0);
	s->nworkers = nworkers;
	s->stamps = (uint64_t)mono_now().ns; /* above those of an earlier front */
	s->natsd_life = natsd_life;
	s->pub = aligned_alloc(64, nworkers * sizeof(*s->pub));
	s->qsbr = qsbr_new();
	if (s->pub == NULL || s->qsbr == NULL)
		goto fail;
	memset(s->pub, 0, nworkers * sizeof(*s->pub));
	for (i = 0; i < nworkers; i++)
		sem_init(&s->pub[i].sit, 0, 0);
	if (accounts_init(&s->accounts, s->qsbr) != 0)
		goto fail;
	return (s);
fail:
	shared_free(s);
	return (NULL);
}

void
shared_free(struct shared *s)
{
	unsigned i;

	if (s == NULL)
		return;
	for (i = 0; s->pub != NULL && i < s->nworkers; i++)
		sem_destroy(&s->pub[i].sit);
	accounts_free(&s->accounts);
	if (s->qsbr != NULL)
		qsbr_free(s->qsbr);
	free(s->pub);
	tls_rate_end(&s->tls_rate);
	free(s);
}

bool
shared_may_log(_Atomic int64_t *stamp, int64_t now_ns, int64_t interval_ns)
{
	int64_t last = atomic_load_explicit(stamp, memory_order_relaxed);

	if (last != 0 && now_ns - last < interval_ns)
		return (false);
	return (atomic_compare_exchange_strong(stamp, &last, now_ns));
}
