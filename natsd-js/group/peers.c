#include "config.h"

#include "natsd-js/group/peers.h"
#include "natsd-js/serve/names.h"

bool
peers_has(const struct peers *set, uint64_t wanted)
{
	PEERS_FOREACH(id, set)
		if (id == wanted)
			return (true);
	return (false);
}

void
peers_add(struct peers *set, uint64_t id)
{
	if (id != 0 && set->n < PEERS_MAX && !peers_has(set, id))
		set->id[set->n++] = id;
}

void
peers_remove(struct peers *set, uint64_t id)
{
	*set = peers_without(set, &(struct peers){ 1, { id } });
}

void
peers_shuffle(struct peers *set)
{
	for (unsigned i = set->n; i > 1; i--) {
		uint64_t *other = &set->id[random_u64() % i], id = *other;

		*other = set->id[i - 1];
		set->id[i - 1] = id;
	}
}

struct str
peers_encode(const struct peers *set, char ids[PEERS_BYTES])
{
	for (size_t i = 0; i < set->n; i++)
		memcpy(ids + i * PEER_ID_BYTES, peer_text(set->id[i]).text, PEER_ID_BYTES);
	return ((struct str){ ids, (size_t)set->n * PEER_ID_BYTES });
}

struct peers
peers_union(const struct peers *a, const struct peers *b)
{
	struct peers all = *a;

	PEERS_FOREACH(id, b)
		peers_add(&all, id);
	return (all);
}

struct peers
peers_without(const struct peers *a, const struct peers *b)
{
	struct peers rest = { .n = 0 };

	PEERS_FOREACH(id, a)
		if (!peers_has(b, id))
			rest.id[rest.n++] = id;
	return (rest);
}

struct peers
peers_common(const struct peers *a, const struct peers *b)
{
	struct peers only = peers_without(a, b);

	return (peers_without(a, &only));
}

bool
peers_within(const struct peers *part, const struct peers *whole)
{
	return (peers_without(part, whole).n == 0);
}

bool
peers_equal(const struct peers *a, const struct peers *b)
{
	return (a->n == b->n && peers_within(a, b));
}
