#include "config.h"

#include <stdlib.h>

#include "common/base/must.h"
#include "natsd-js/catalog/location.h"

static struct location
location_of(const struct assignment *as)
{
	const struct consumer_config *c = as->consumer_config;

	if (as->unsupported != NULL)
		return ((struct location){ .peers = as->group.peers });
	return ((struct location){ .peers = as->group.peers, .supported = true, .moving = as->group.desired.set,
	    .durable = c->durable_name.n > 0, .num_replicas = c->num_replicas });
}

static bool
is_alike(const struct location *a, const struct location *b)
{
	return (a->supported == b->supported && a->moving == b->moving && a->durable == b->durable &&
	    a->num_replicas == b->num_replicas && peers_equal(&a->peers, &b->peers));
}

struct location *
location_enter(struct locations *all, const struct assignment *as)
{
	struct location wanted = location_of(as), *l = LIST_FIRST(all);

	while (l != NULL && !is_alike(l, &wanted))
		l = LIST_NEXT(l, link);
	if (l == NULL) {
		l = must_alloc(sizeof(*l));
		*l = wanted;
		LIST_INSERT_HEAD(all, l, link);
	}
	l->consumers++;
	return (l);
}

void
location_leave(struct location **of)
{
	struct location *l = *of;

	*of = NULL;
	if (l == NULL || --l->consumers > 0)
		return;
	LIST_REMOVE(l, link);
	free(l);
}
