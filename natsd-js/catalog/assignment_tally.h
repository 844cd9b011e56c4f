/*
 * assignment_tally - running totals and indexes over the latest assignments, so that checking and placing one
 * asset costs the same however many there are.
 */
#ifndef NATSD_JS_CATALOG_ASSIGNMENT_TALLY_H
#define NATSD_JS_CATALOG_ASSIGNMENT_TALLY_H

#include "natsd-js/catalog/location.h"
#include "natsd-js/serve/account.h"

struct asset;
struct cluster;

struct tally { /* of one server, or of an account's streams with one number of replicas */
	int64_t streams, consumers;
	int64_t replicated; /* of both kinds */
	struct {
		int64_t high, low; /* sums of the 32-bit halves, which cannot overflow */
	} reserved[STORAGES];
};

struct share { /* what one asset has added; zeroed: nothing */
	struct tally tally;
	struct peers hosts;
	unsigned replicas;     /* of its stream; 0: that is unsupported or removed */
	bool keeps_by_limits;  /* likewise */
	bool work_queue;       /* likewise */
	bool is_public;	       /* a consumer that its stream counts */
	bool is_extended;      /* likewise, among its extended_consumers */
	struct filter_entry *subjects, *name, *origin, *dead_letter; /* in the trees of its catalogue */
	struct filter_entry *filters;		/* in that of its stream */
	struct location *location;		/* among its stream's locations */
};

/* tally_update - asset_latest() may have changed.  tally_update_consumers - likewise that of its consumers.
 * tally_is_behind - many consumers of a stream are still being counted anew. */
void tally_update(struct asset *);
void tally_update_consumers(struct asset *stream);
bool tally_is_behind(const struct cluster *);
void tally_remove(struct asset *);
void tallies_free(struct id_table *);

/* except: a stream that does not count, nor on a server its consumers; may be NULL. */
struct tally tally_of_server(const struct cluster *, uint64_t id, const struct asset *except);
struct tally tally_of_account(const struct cluster *, struct str account, unsigned replicas,
    const struct asset *except);
int64_t tally_reserved(const struct tally *, unsigned storage); /* bytes, at most INT64_MAX */

#endif
