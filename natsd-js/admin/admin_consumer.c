/*
 * The meta leader creates, updates and pauses consumers.
 */
#include "config.h"

#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/cluster/leader.h"

#define PROBE_NS NS_PER_S

/* Those of mirrors and sources neither count nor compete. */
static const struct consumer_config *
public_config(const struct asset *a)
{
	const struct assignment *as = asset_latest(a);
	const struct consumer_config *c = as == NULL ? NULL : as->consumer_config;

	return (c == NULL || consumer_is_internal(c) ? NULL : c);
}

static int
check_work_queue(struct api_call *c, const struct assignment *stream, const struct consumer_config *config)
{
	const struct consumer_config *other;
	const struct asset *a;
	unsigned filters;

	if (stream->stream_config->retention != RETENTION_WORKQUEUE || consumer_is_internal(config))
		return (0);
	(void)consumer_filters(config, &filters);
	NAME_LIST_FOREACH(a, &call_asset(c, STR_NONE)->consumers)
		if (!str_eq(a->name, config->name) && (other = public_config(a)) != NULL &&
		    consumer_config_meets(config, other))
			return (api_refuse(c, filters == 0 ? API_CONSUMER_WQ_MULTIPLE_UNFILTERED :
			    API_CONSUMER_WQ_CONSUMER_NOT_UNIQUE));
	return (0);
}

static bool
is_full(const struct api_call *c, const struct assignment *stream)
{
	const struct name_list *all = &call_asset(c, STR_NONE)->consumers;
	int64_t most = api_consumer_limit(c->account, stream->stream_config), count = 0;
	const struct asset *a;

	if (most <= 0 || all->count < most)
		return (false);
	NAME_LIST_FOREACH(a, all)
		count += public_config(a) != NULL;
	return (count >= most);
}

static int
create(struct api_call *c, const struct assignment *stream, struct consumer_config *config)
{
	struct assignment as = { .account = stream->account, .stream = stream->stream,
		.consumer = config->name, .created = wall_now().ns, .consumer_config = config };
	char name[NAME_SHORT];

	if (config->action == CONSUMER_UPDATE)
		return (api_refuse(c, API_CONSUMER_DOES_NOT_EXIST));
	if (!consumer_is_internal(config) && is_full(c, stream))
		return (api_refuse(c, API_MAXIMUM_CONSUMERS_LIMIT));
	if (check_work_queue(c, stream, config) != 0 || api_consumer_check_name(c, config->name) != 0)
		return (-1);
	while (as.consumer.n == 0 || asset_latest(call_asset(c, as.consumer)) != NULL) {
		name_make(name);
		as.consumer = str_of(name);
	}
	if (!consumer_place(c->js->cluster, stream, &as))
		return (api_refuse(c, API_INSUFFICIENT_RESOURCES));
	return (propose_for(c, OP_ASSIGN_CONSUMER, &as));
}

static int
scale(struct api_call *c, const struct assignment *stream, struct assignment *as, unsigned n)
{
	struct peers before = *membership_target(&as->group), target = before, gained;
	struct cluster *cl = c->js->cluster;

	(void)place_among(cl, &stream->group, *membership_target(&stream->group), &target, n);
	gained = before.n == 1 ? target : peers_without(&target, &before);
	if (target.n < n)
		return (api_refuse(c, API_CONSUMER_REPLICAS_EXCEEDS_STREAM));
	if (!placement_has_room(cl, &gained))
		return (api_refuse(c, API_INSUFFICIENT_RESOURCES));
	desire(cl, as, target, as->group.cluster);
	as->group.desired.scale_down = target.n > n;
	return (0);
}

static void
on_probe(struct watch *w, bool interest)
{
	OWNER_OF(w, struct probe, watch)->interest = interest;
}

/* A push consumer is not taken from its subscriber.  The request waits until the front has looked. */
static int
check_unbound(struct api_call *c, struct asset *a, const struct consumer_config *old)
{
	struct probe *p = a->probe;
	bool bound;

	if (p == NULL || !str_eq(p->watch.subject, old->deliver_subject) || !str_eq(p->watch.queue, old->deliver_group)) {
		asset_end_probe(a);
		p = a->probe = must_alloc(sizeof(*p));
		*p = (struct probe){ .watch.changed = on_probe, .began_at = c->js->now };
		watch_begin(c->account, &p->watch, must_copy(&p->memory, old->deliver_subject),
		    must_copy(&p->memory, old->deliver_group));
	}
	if ((c->rq->deferred = p->watch.change == 0 && c->js->now - p->began_at < PROBE_NS))
		return (-1);
	bound = p->interest;
	asset_end_probe(a);
	return (bound ? api_refuse(c, API_CONSUMER_NAME_EXIST) : 0);
}

static int
update(struct api_call *c, const struct assignment *stream, const struct assignment *old,
    struct consumer_config *config)
{
	unsigned n = consumer_replicas(config, stream->stream_config);
	bool same = consumer_config_same(old->consumer_config, config);
	struct assignment as = *old;

	if (config->action == CONSUMER_CREATE && !same)
		return (api_refuse(c, API_CONSUMER_ALREADY_EXISTS));
	if (check_work_queue(c, stream, config) != 0 ||
	    (!same && consumer_config_may_replace(old->consumer_config, config, &c->why) != 0))
		return (-1);
	if (asset_is_offline(call_asset(c, old->consumer)))
		return (refuse_later(c, API_CONSUMER_OFFLINE, NULL));
	if (!config->sourcing && !str_eq(old->consumer_config->deliver_subject, config->deliver_subject) &&
	    check_unbound(c, call_asset(c, old->consumer), old->consumer_config) != 0)
		return (-1);
	as.consumer_config = config;
	as.config = as.state = STR_NONE;
	if (n != consumer_replicas(old->consumer_config, stream->stream_config) &&
	    scale(c, stream, &as, n) != 0)
		return (-1);
	return (propose_for(c, OP_ASSIGN_CONSUMER, &as));
}

static int
decide(struct api_call *c, struct consumer_config *config)
{
	const struct assignment *stream, *old = NULL;

	if (consumer_config_placed(config, c->rq->msg.subject, &c->why) != 0 ||
	    (stream = call_assignment(c, STR_NONE, true)) == NULL ||
	    api_consumer_adapt(c, config, stream->stream_config, stream->created) != 0)
		return (-1);
	if (config->name.n > 0 && asset_latest(call_asset(c, config->name)) != NULL &&
	    (old = call_assignment(c, config->name, true)) == NULL)
		return (-1);
	if (api_consumer_check(c, config, stream->stream_config, old == NULL ? NULL : old->consumer_config) != 0)
		return (-1);
	if (consumer_exhaust_policy(config) == EXHAUST_DEAD_LETTER)
		return (api_fail(&c->why, API_CONSUMER_CREATE,
		    "dead letters are not supported in a cluster", NULL));
	return (old == NULL ? create(c, stream, config) : update(c, stream, old, config));
}

int
admin_consumer_create(struct api_call *c)
{
	struct consumer_config *config =
	    consumer_config_read(c->rq->msg.payload, c->js->options->js_strict, &c->why);
	int rc = config == NULL ? -1 : decide(c, config);

	consumer_config_free(config);
	c->headers[0] = '\0';
	return (rc);
}

/* The meta leader answers by itself, once the entry is committed. */
int
admin_consumer_pause(struct api_call *c)
{
	const struct assignment *old = call_assignment(c, c->consumer, true);
	struct assignment as;

	if (old == NULL)
		return (-1);
	as = *old;
	as.config = as.state = STR_NONE;
	if ((as.consumer_config = api_consumer_paused(c, old->consumer_config)) == NULL)
		return (-1);
	meta_propose(c->js->cluster, OP_ASSIGN_CONSUMER, &as);
	consumer_config_free(as.consumer_config);
	c->rq->gate = &c->js->cluster->meta;
	return (0);
}
