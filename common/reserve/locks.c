/* The locks by which one thread changes the reserve (space set aside for a full disk) while others
 * read it; see reserve_priv.h. */
#include "config.h"

#include "common/disk/bounded_read.h"
#include "common/reserve/reserve_priv.h"

/* Waits for the exclusive right to change the reserve.  Threads get it in order of arrival, so that
 * one that writes many files does not starve the journal's thread. */
void
work_begin(struct reserve *r)
{
	uint64_t ticket;

	pthread_mutex_lock(&r->view);
	for (ticket = r->tickets++; r->serving != ticket;)
		pthread_cond_wait(&r->turn, &r->view);
}

int
work_end(struct reserve *r, int result)
{
	int error = errno;

	held_sweep(r);
	r->serving++;
	pthread_cond_broadcast(&r->turn);
	pthread_mutex_unlock(&r->view);
	errno = error;
	return (result);
}

int
view_begin(struct reserve *r)
{
	return (bounded_lock(&r->view));
}

int
view_end(struct reserve *r, int result)
{
	pthread_mutex_unlock(&r->view);
	return (result);
}

int
sync_below(struct reserve *r, int handle)
{
	int result;

	pthread_mutex_unlock(&r->view);
	result = disk_sync(r->below, handle);
	pthread_mutex_lock(&r->view);
	return (result);
}
