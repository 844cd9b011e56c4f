/*
 * What must hold for a consumer's progress before it is committed.  Positions are not compared, since a backup or a
 * nats-server may bring any.
 */
#include "config.h"

#include <stddef.h>

#include "common/base/killpoint.h"
#include "natsd-js/consumer/progress.h"

#define RECOUNTED_MAX 512u /* entries */

static const char *
check_delivery(const struct deliveries *all, const struct delivery *d)
{
	if (d->given_up && (d->queued != 0 || d->letter != LETTER_NONE))
		return ("a delivery that was given up waits for nothing");
	if (d->is_bookmark && (!d->given_up || d->key == 0 || all->keys->at[d->key].held != d->seq))
		return ("a bookmark is the first held message of its key");
	if (!d->is_bookmark && d->key != 0 && (d->given_up || all->keys->at[d->key].number != d->number))
		return ("a key is in use by its open delivery");
	return (NULL);
}

static const char *
recount(const struct deliveries *all)
{
	struct deliveries sum = { .open = 0 };
	const char *rule;
	uint64_t last = 0;

	for (uint32_t i = all->first; i < all->end; i++) {
		const struct delivery *d = &all->list[i];

		if (d->number == 0)
			continue;
		if (d->seq <= last)
			return ("its deliveries are in the order of the stream");
		if ((rule = check_delivery(all, d)) != NULL)
			return (rule);
		last = d->seq;
		sum.open += !d->given_up;
		sum.letters += d->letter != LETTER_NONE;
		sum.sending += d->letter == LETTER_SENDING;
		sum.repeated += d->again > 0;
		sum.queued += d->queued != 0;
		sum.bookmarks += d->is_bookmark;
	}
	return (sum.open == all->open && sum.letters == all->letters && sum.sending == all->sending &&
	    sum.repeated == all->repeated && sum.queued == all->queued && sum.bookmarks == all->bookmarks ? NULL :
	    "its counts of deliveries equal a recount");
}

const char *
progress_broken_rule(const struct progress *p)
{
	const struct deliveries *all = &p->open;

	if (all->first > all->end || all->end > all->room || (uint64_t)all->open + all->bookmarks > all->end - all->first)
		return ("its open deliveries and bookmarks are in its list");
	if (all->sending > all->letters || all->letters > all->open)
		return ("a delivery stays open while its dead letter waits");
	return (KILLPOINT_BUILD && all->end - all->first <= RECOUNTED_MAX ? recount(all) : NULL);
}
