/*
 * sightings - which server has answered at each address of a route URL's host name.  One name may
 * stand for the whole cluster, so the URL is dialled until every address is known to lead to this
 * server or to one to which no route is missing.  ROUTE_WORKER only.
 */
#ifndef FRONT_ROUTE_SIGHTINGS_H
#define FRONT_ROUTE_SIGHTINGS_H

#include "natsd-front/link/dial.h"
#include "natsd-front/route/cluster.h"

struct sighting {
	uint8_t address[LOOKUP_ADDRESS_BYTES];
	char id[ROUTE_ID_MAX]; /* id of the server that answered at `address`; empty: none has */
};

struct sightings { /* a zeroed struct is empty and ready for use */
	struct sighting *at;
	size_t n;
};

/*
 * sightings_set_addresses - replaces the addresses with those of a new lookup, keeping the server ids of
 * the ones that remain.  If memory runs out, the list becomes empty.
 */
void sightings_set_addresses(struct sightings *, struct str addresses);

/* sightings_note - records that server `id` has answered at the address.  True: none had before. */
bool sightings_note(struct sightings *, const uint8_t *address, const char *id);

bool sightings_include(const struct sightings *, const char *id);
void sightings_free(struct sightings *);

#endif
