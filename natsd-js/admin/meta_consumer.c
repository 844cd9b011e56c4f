/*
 * The meta leader places consumers when they are created or updated.
 */
#include "config.h"

#include "natsd-js/admin/admin.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/leader.h"

int
meta_create_consumer(struct api_call *c, struct str name, struct consumer_config **config)
{
	const struct assignment *stream = asset_latest(call_asset(c, STR_NONE));
	struct assignment as = { .account = stream->account, .stream = stream->stream, .consumer = name,
		.created = wall_now().ns, .consumer_config = *config };

	if (support_check(call_asset(c, STR_NONE), *config, NULL, &c->why) != 0)
		return (-1);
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
on_inquiry(struct watch *w, bool interest)
{
	OWNER_OF(w, struct inquiry, watch)->interest = interest;
}

/* The request waits until the front has looked. */
bool
meta_has_interest(struct api_call *c, void *asset)
{
	struct asset *a = asset;
	const struct consumer_config *old = asset_latest(a)->consumer_config;
	struct inquiry *p = a->inquiry;
	bool bound;

	if (p == NULL || !str_eq(p->watch.subject, old->deliver_subject) || !str_eq(p->watch.queue, old->deliver_group)) {
		asset_end_inquiry(a);
		p = a->inquiry = must_alloc(sizeof(*p));
		*p = (struct inquiry){ .watch.changed = on_inquiry };
		watch_begin(c->account, &p->watch, must_copy(&p->memory, old->deliver_subject),
		    must_copy(&p->memory, old->deliver_group));
	}
	if (watch_awaits_report(&p->watch) && request_defer(c->rq, WAIT_PEER))
		return (false);
	bound = p->interest;
	asset_end_inquiry(a);
	return (bound);
}

int
meta_update_consumer(struct api_call *c, void *asset, struct consumer_config **config)
{
	const struct assignment *stream = asset_latest(call_asset(c, STR_NONE)), *old = asset_latest(asset);
	unsigned n = consumer_replicas(*config, stream->stream_config);
	struct assignment as = *old;

	if (asset_is_offline(asset))
		return (refuse_later(c, API_CONSUMER_OFFLINE, NULL));
	if (support_check(call_asset(c, STR_NONE), *config, old->consumer_config, &c->why) != 0)
		return (-1);
	as.consumer_config = *config;
	as.config = as.state = STR_NONE;
	if (n != consumer_replicas(old->consumer_config, stream->stream_config) && scale(c, stream, &as, n) != 0)
		return (-1);
	return (propose_for(c, OP_ASSIGN_CONSUMER, &as));
}

/* The meta leader answers by itself, once the entry is committed. */
int
meta_pause_consumer(struct api_call *c, void *asset, struct consumer_config **config)
{
	struct assignment as = *asset_latest(asset);

	as.consumer_config = *config;
	as.config = as.state = STR_NONE;
	meta_propose(c->js->cluster, OP_ASSIGN_CONSUMER, &as);
	c->rq->gate = &c->js->cluster->meta.gate;
	return (0);
}
