/* The queries and requests to a journal that are safe from any thread. */
#include "config.h"

#include <assert.h>

#include "common/journal/journal_priv.h"

uint64_t
journal_synced(const struct journal *j)
{
	return (atomic_load_explicit(&j->synced, memory_order_acquire));
}

bool
journal_has_lost_commits(const struct journal *j)
{
	return (atomic_load(&j->lost) > atomic_load(&j->released));
}

unsigned
journal_free_segments(const struct journal *j)
{
	return (atomic_load_explicit(&j->free_segments, memory_order_relaxed));
}

void
journal_use_last(struct journal *j, bool use)
{
	atomic_store(&j->use_last, use);
}

void
journal_leave_free(struct journal *j, uint64_t bytes)
{
	atomic_store(&j->leave_free, bytes);
}

uint64_t
journal_bytes(const struct journal *j)
{
	return (atomic_load(&j->bytes));
}

uint64_t
journal_spare_bytes(const struct journal *j)
{
	return (atomic_load(&j->spare_bytes));
}

unsigned
journal_faults(const struct journal *j)
{
	return (atomic_load(&j->faults));
}

uint64_t
journal_wipe(struct journal *j)
{
	uint64_t wish = atomic_fetch_add(&j->wipe, 1) + 1;

	journal_want_commit(j);
	return (wish);
}

void
journal_wipe_other_keys(struct journal *j)
{
	assert(atomic_load(&j->wipe) == 0);
	atomic_store(&j->first_wipe_is_for_keys, true);
	(void)journal_wipe(j);
}

uint64_t
journal_wiped(const struct journal *j)
{
	return (atomic_load(&j->wiped));
}

bool
journal_wiping(const struct journal *j)
{
	return (atomic_load(&j->wiped) != atomic_load(&j->wipe));
}

void
journal_want_commit(struct journal *j)
{
	atomic_store(&j->mark, true);
	journal_wake(j);
}

void
journal_trim(struct journal *j)
{
	atomic_store(&j->trim, true);
	journal_wake(j);
}

void
journal_give_space(struct journal *j)
{
	atomic_store(&j->give_space, true);
	journal_trim(j);
}

void
journal_want_upkeep(struct journal *j)
{
	atomic_store(&j->upkeep, true);
	journal_wake(j);
}

void
journal_be_frugal(struct journal *j, bool frugal)
{
	if (atomic_load_explicit(&j->frugal, memory_order_relaxed) == frugal)
		return;
	atomic_store(&j->frugal, frugal);
	journal_want_commit(j);
}

bool
journal_error(struct journal *j, struct err *err)
{
	if (!atomic_load_explicit(&j->failed, memory_order_relaxed))
		return (false);
	pthread_mutex_lock(&j->error_lock);
	if (err != NULL)
		*err = j->error;
	pthread_mutex_unlock(&j->error_lock);
	return (true);
}

uint64_t
journal_id(const struct journal *j)
{
	return (j->id);
}
