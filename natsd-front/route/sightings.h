/*
 * sightings - which server has answered at each address of a name.  One name may stand for the whole cluster, so its target
 * is dialled until every address is known to lead to this server or to a member with all its routes.  ROUTE_WORKER only.
 */
#ifndef FRONT_ROUTE_SIGHTINGS_H
#define FRONT_ROUTE_SIGHTINGS_H

#include "natsd-front/link/dial.h"
#include "natsd-front/route/cluster.h"

struct sighting {
	uint8_t address[LOOKUP_ADDRESS_BYTES];
	char id[ROUTE_ID_MAX]; /* empty: nobody has answered there */
};

struct sightings { /* zeroed, it has none */
	struct sighting *at;
	size_t n;
};

/* sightings_follow - a new answer for the name: forgets the addresses that it lacks.  Without memory it forgets all. */
void sightings_follow(struct sightings *, struct str addresses);

/* sightings_note - true: it is the first server that has answered at that address. */
bool sightings_note(struct sightings *, const uint8_t *address, const char *id);

bool sightings_include(const struct sightings *, const char *id);
void sightings_free(struct sightings *);

#endif
