#include "config.h"

#include "natsd-front/base/hold_credit.h"

#include <sys/param.h>

#define SLICE_NS (100 * NS_PER_MS)
/* Holding publishers back spends credit; earning it back takes this many times as long. */
#define COST 6
#define DEBT_MAX_NS (60 * NS_PER_S)

/* Returns until when publishers may be held back.  Credit is spent SLICE_NS at a time.  If several
 * workers call at once, one pays for the new period and all of them use it. */
struct mono
hold_credit_draw(struct hold_credit *credit, struct mono now)
{
	int64_t until = credit->granted_until_ns, debt = MAX(credit->full_at_ns - now.ns, 0);

	if (now.ns >= until && debt < DEBT_MAX_NS &&
	    atomic_compare_exchange_strong(&credit->granted_until_ns, &until, now.ns + SLICE_NS))
		credit->full_at_ns = now.ns + debt + SLICE_NS * COST;
	return ((struct mono){ credit->granted_until_ns });
}
