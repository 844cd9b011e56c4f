#include "config.h"

#include "natsd-front/route/sightings.h"

#include <stdlib.h>

/* The entry for this IP address.  NULL: the host name does not resolve to that address. */
static struct sighting *
find(const struct sightings *all, const void *address)
{
	for (size_t i = 0; i < all->n; i++)
		if (memcmp(all->at[i].address, address, LOOKUP_ADDRESS_BYTES) == 0)
			return (&all->at[i]);
	return (NULL);
}

void
sightings_set_addresses(struct sightings *all, struct str addresses)
{
	struct sightings next = { .at = calloc(addresses.n / LOOKUP_ADDRESS_BYTES, sizeof(*next.at)) };

	for (size_t at = 0; next.at != NULL && at + LOOKUP_ADDRESS_BYTES <= addresses.n; at += LOOKUP_ADDRESS_BYTES) {
		const struct sighting *known = find(all, addresses.p + at);

		if (find(&next, addresses.p + at) != NULL)
			continue;
		if (known != NULL)
			next.at[next.n] = *known;
		memcpy(next.at[next.n++].address, addresses.p + at, LOOKUP_ADDRESS_BYTES);
	}
	sightings_free(all);
	*all = next;
}

bool
sightings_note(struct sightings *all, const uint8_t *address, const char *id)
{
	struct sighting *s = find(all, address);
	bool is_first = s != NULL && s->id[0] == '\0' && id[0] != '\0';

	if (s != NULL)
		str_terminate(s->id, sizeof(s->id), str_of(id));
	return (is_first);
}

bool
sightings_include(const struct sightings *all, const char *id)
{
	for (size_t i = 0; i < all->n; i++)
		if (strcmp(all->at[i].id, id) == 0)
			return (true);
	return (false);
}

void
sightings_free(struct sightings *all)
{
	free(all->at);
	*all = (struct sightings){ .n = 0 };
}
