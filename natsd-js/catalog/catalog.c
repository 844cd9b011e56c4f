/*
 * The assets of the cluster, by account, stream and consumer.
 */
#include "config.h"

#include <stdio.h>

#include "natsd-js/catalog/answer.h"
#include "natsd-js/catalog/nodes.h"

#define ABANDON_ATTEMPTS 10u /* a second apart; a nats-server ignores them */

const struct catalog *
catalog_of(const struct cluster *cl, struct str account)
{
	static const struct catalog none;
	const struct catalog *c = name_list_find(&cl->catalogs, account);

	return (c == NULL ? &none : c);
}

const struct name_list *
catalog_streams(const struct cluster *cl, struct str account)
{
	return (&catalog_of(cl, account)->streams);
}

struct asset *
asset_find(const struct cluster *cl, struct str account, struct str stream, struct str consumer)
{
	struct asset *a = name_list_find(catalog_streams(cl, account), stream);

	return (a == NULL || consumer.n == 0 ? a : name_list_find(&a->consumers, consumer));
}

static struct catalog *
catalog_get(struct cluster *cl, struct str name)
{
	struct catalog *c = name_list_find(&cl->catalogs, name);
	char *text;

	if (c != NULL)
		return (c);
	c = must_alloc(sizeof(*c) + name.n + 1);
	text = (char *)(c + 1);
	c->name = str_place(&text, name);
	must(name_list_add(&cl->catalogs, c->name, c));
	return (c);
}

static struct asset *
child_get(struct cluster *cl, struct catalog *catalog, struct asset *parent, struct str name)
{
	struct name_list *list = parent == NULL ? &catalog->streams : &parent->consumers;
	struct asset *a = name_list_find(list, name);
	char *text;

	if (a != NULL)
		return (a);
	a = must_alloc(sizeof(*a) + name.n + 1);
	text = (char *)(a + 1);
	*a = (struct asset){ .cluster = cl, .catalog = catalog, .parent = parent,
		.name = str_place(&text, name) };
	STAILQ_INIT(&a->answers);
	must(name_list_add(list, a->name, a));
	return (a);
}

struct asset *
asset_get(struct cluster *cl, const struct assignment *as)
{
	struct catalog *catalog = catalog_get(cl, as->account);
	struct asset *stream = child_get(cl, catalog, NULL, as->stream);

	return (as->consumer.n == 0 ? stream : child_get(cl, catalog, stream, as->consumer));
}

static struct name_list *
listing_of(const struct asset *a)
{
	return (a->parent == NULL ? &a->catalog->listed : &a->parent->listed);
}

static bool
is_listed(const struct assignment *as)
{
	return (as != NULL && (as->consumer_config == NULL || !as->consumer_config->direct));
}

void
asset_apply(struct asset *a, struct assignment *as)
{
	asset_require(a, as != NULL || a->applied_consumers == 0, "a stream is removed after its consumers");
	if (a->parent != NULL)
		a->parent->applied_consumers += (uint32_t)(as != NULL) - (a->applied != NULL);
	location_leave(&a->applied_location);
	if (a->parent != NULL && as != NULL)
		a->applied_location = location_enter(&a->parent->applied_locations, as);
	if (!is_listed(as))
		name_list_remove(listing_of(a), a->name);
	else if (!is_listed(a->applied))
		must(name_list_add(listing_of(a), a->name, a));
	assignment_free(a->applied);
	a->applied = as;
	a->index = a->cluster->meta_index;
	if (a->parent != NULL)
		a->parent->consumers_index = a->index;
	a->changed_at = a->cluster->js->now;
	tally_update(a);
	asset_unsettle(a);
	asset_check(a);
}

void
asset_unsettle(struct asset *a)
{
	struct cluster *cl = a->cluster;

	if (!a->unsettled) {
		TAILQ_INSERT_TAIL(&cl->unsettled, a, link);
		cl->first_waiting = NULL;
		if (a->parent != NULL)
			a->parent->unsettled_consumers++;
	}
	a->unsettled = true;
	timer_advance(&js_memory_lane(cl->js)->timers, &cl->settle_timer, cl->js->now);
}

void
asset_set_removed(struct asset *a, bool removed)
{
	a->cluster->removals += (uint32_t)removed - a->removed;
	a->removed = removed;
}

void
asset_end_inquiry(struct asset *a)
{
	if (a->inquiry == NULL)
		return;
	watch_end(a->cluster->js, &a->inquiry->watch);
	arena_free(&a->inquiry->memory);
	free(a->inquiry);
	a->inquiry = NULL;
}

static void
asset_free(struct asset *a)
{
	asset_end_inquiry(a);
	name_list_remove(a->parent == NULL ? &a->catalog->streams : &a->parent->consumers, a->name);
	name_list_remove(listing_of(a), a->name);
	visits_cancel(a);
	tally_remove(a);
	location_leave(&a->applied_location);
	tallies_free(&a->hosted);
	answers_drop(a);
	assignment_free(a->applied);
	assignment_free(a->proposed);
	free(a->reports);
	walk_reset(&a->unsettling);
	free(a);
}

void
asset_release(struct asset *a)
{
	for (struct asset *parent; a != NULL; a = parent) {
		if (a->applied != NULL || asset_is_in_flight(a) || a->unsettled || a->consumers.count > 0)
			return;
		parent = a->parent;
		asset_free(a);
	}
}

static const struct name_list *
children_of(void *item, unsigned depth)
{
	return (depth == 1 ? &((struct catalog *)item)->streams : &((struct asset *)item)->consumers);
}

bool
catalog_walk(const struct cluster *cl, struct name_walk *w)
{
	return (name_walk_next(w, &cl->catalogs, children_of));
}

void
catalogs_free(struct cluster *cl)
{
	struct asset *stream, *consumer;
	struct catalog *c;

	NAME_LIST_FOREACH(c, &cl->catalogs) {
		while ((stream = name_list_last(&c->streams)) != NULL) {
			while ((consumer = name_list_last(&stream->consumers)) != NULL)
				asset_free(consumer);
			asset_free(stream);
		}
		walk_reset(&c->unsettling);
		free(c);
	}
	name_list_free(&cl->catalogs);
	tallies_free(&cl->tallies);
}

/* ---- questions ---- */

bool
asset_is_in_flight(const struct asset *a)
{
	return (a->proposal > a->cluster->meta.confirmed);
}

const struct assignment *
asset_latest(const struct asset *a)
{
	if (a == NULL || (a->parent != NULL && a->parent->removal > a->cluster->meta.confirmed &&
	    a->parent->removal > a->proposal))
		return (NULL);
	return (asset_is_in_flight(a) ? a->proposed : a->applied);
}

bool
asset_is_settled(const struct asset *a)
{
	return (!a->unsettled && !a->catalog->changed && (a->parent == NULL || !a->parent->with_consumers));
}

unsigned
consumer_replicas(const struct consumer_config *c, const struct stream_config *s)
{
	if (s->retention != RETENTION_LIMITS || c->num_replicas > s->num_replicas)
		return ((unsigned)s->num_replicas);
	if (c->num_replicas > 0)
		return ((unsigned)c->num_replicas);
	return (c->durable_name.n == 0 ? 1 : (unsigned)s->num_replicas);
}

unsigned
asset_replicas(const struct asset *a, const struct assignment *as)
{
	const struct assignment *stream = asset_latest(a->parent);

	if (as->stream_config != NULL)
		return ((unsigned)as->stream_config->num_replicas);
	if (as->consumer_config == NULL || stream == NULL || stream->stream_config == NULL)
		return (as->group.peers.n);
	return (consumer_replicas(as->consumer_config, stream->stream_config));
}

bool
asset_is_here(const struct asset *a)
{
	return (a->applied != NULL && peers_has(&a->applied->group.peers, a->cluster->self));
}

bool
asset_is_offline(const struct asset *a)
{
	if (a->applied == NULL)
		return (false);
	PEERS_FOREACH(id, &a->applied->group.peers)
		if (node_is_online(a->cluster, id))
			return (false);
	return (true);
}

struct js_account *
asset_account(const struct asset *a)
{
	return (name_list_find(&a->cluster->js->accounts, a->catalog->name));
}

struct str
asset_info_subject(const struct asset *a, char out[CALL_SUBJECT_MAX])
{
	if (a->parent == NULL)
		(void)snprintf(out, CALL_SUBJECT_MAX, "$JSC.SI.%s.%s", a->catalog->name.p, a->name.p);
	else
		(void)snprintf(out, CALL_SUBJECT_MAX, "$JSC.CI.%s.%s.%s", a->catalog->name.p,
		    a->parent->name.p, a->name.p);
	return (str_of(out));
}

void
write_asset_names(struct json_out *j, const struct asset *a)
{
	json_kstr(j, "account", a->catalog->name);
	json_kstr(j, "stream", (a->parent == NULL ? a : a->parent)->name);
	if (a->parent != NULL)
		json_kstr(j, "consumer", a->name);
}

void
meta_forward(struct cluster *cl, enum op op, const struct assignment *as)
{
	struct buf item = BUF_UNBOUNDED;
	struct json_out j;

	call_body_begin(cl->js, &j);
	assignment_write(&j, as, true);
	must(buf_add(&item, &(uint8_t){ (uint8_t)op }, 1) || buf_add_str(&item, call_body_end(&j)));
	group_command(&cl->meta, GROUP_FORWARD, 0, buf_str(&item));
	buf_free(&item);
}

bool
asset_abandon_restore(struct asset *a)
{
	struct cluster *cl = a->cluster;
	struct json_out j;

	if (!cl->current || (a->expiries > 0 && cl->js->now - a->changed_at < NS_PER_S))
		return (false);
	a->changed_at = cl->js->now;
	call_body_begin(cl->js, &j);
	write_asset_names(&j, a);
	json_ktime(&j, "created", (struct wall){ a->applied->created }, false);
	call_publish(cl->js, STR(STREAM_ASSIGNMENT "ABANDON"), STR_NONE, call_body_end(&j));
	return (++a->expiries >= ABANDON_ATTEMPTS);
}
