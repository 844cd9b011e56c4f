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

/* Totals over the assignments of one server, or over an account's streams that have the same
 * replica count, with their consumers. */
struct tally {
	int64_t streams, consumers;
	int64_t replicated; /* number of streams and consumers with more than one replica */
	struct {
		/* The streams' max_bytes, with the upper and lower 32 bits summed separately to
		 * avoid overflow. */
		int64_t high, low;
	} reserved[STORAGES];
};

/* What one asset has added to the catalogue's totals and indexes, so that it can be taken out
 * again; zeroed: nothing. */
struct share {
	struct tally tally;
	struct peers hosts;
	/* num_replicas of the stream, or of a consumer's stream; 0: the stream is unsupported or
	 * removed. */
	unsigned replicas;
	/* The asset is a stream with limits retention, and this release can run it. */
	bool keeps_by_limits;
	/* The asset is a stream with work queue retention, and this release can run it. */
	bool work_queue;
	/* The asset is a consumer that is counted in its stream's public_consumers. */
	bool is_public;
	/* The asset is a consumer with a natsd-only setting, counted in its stream's
	 * extended_consumers. */
	bool is_extended;
	/* The asset's entries in the catalogue's search trees: by a stream's subjects, by its name
	 * if it has no subjects, by the stream that it mirrors, and by a consumer's dead letter
	 * subject. */
	struct filter_entry *subjects, *name, *origin, *dead_letter;
	/* For a consumer of a work queue: its entries in the stream's tree of consumer filters. */
	struct filter_entry *filters;
	/* For a consumer: the entry that counts it among its stream's consumers on the same set of
	 * servers. */
	struct location *location;
};

/*
 * tally_update - updates the running totals; call it when the asset's latest assignment may have
 * changed.
 *
 * tally_update_consumers - does so for all consumers of the stream, which may take several turns.
 *
 * tally_is_behind - whether such an update is unfinished.
 */
void tally_update(struct asset *);
void tally_update_consumers(struct asset *stream);
bool tally_is_behind(const struct cluster *);
void tally_remove(struct asset *);
void tallies_free(struct id_table *);

/* Return the totals of the streams and consumers assigned to a server, or in an account.  The
 * stream `except` (may be NULL) is left out; tally_of_server also leaves out its consumers. */
struct tally tally_of_server(const struct cluster *, uint64_t id, const struct asset *except);
struct tally tally_of_account(const struct cluster *, struct str account, unsigned replicas,
    const struct asset *except);
int64_t tally_reserved(const struct tally *, unsigned storage); /* bytes, at most INT64_MAX */

#endif
