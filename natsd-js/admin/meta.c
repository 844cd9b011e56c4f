/*
 * The meta leader's directory.  It reads the latest assignments, so each decision sees those before it.
 */
#include "config.h"

#include "natsd-js/admin/admin.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/message_get.h"

struct asset *
call_asset(const struct api_call *c, struct str consumer)
{
	return (asset_find(c->js->cluster, c->account->name, c->stream, consumer));
}

const struct assignment *
call_assignment(struct api_call *c, struct str consumer, bool supported)
{
	const struct assignment *stream = asset_latest(call_asset(c, STR_NONE));
	const struct assignment *as = asset_latest(call_asset(c, consumer));

	if (stream == NULL || as == NULL)
		(void)api_refuse(c, stream == NULL ? API_STREAM_NOT_FOUND : API_CONSUMER_NOT_FOUND);
	else if (supported && stream->unsupported != NULL)
		(void)api_fail(&c->why, API_STREAM_OFFLINE_REASON, stream->unsupported, NULL);
	else if (supported && as->unsupported != NULL)
		(void)api_fail(&c->why, API_CONSUMER_OFFLINE_REASON, as->unsupported, NULL);
	else
		return (as);
	return (NULL);
}

int
propose_for(struct api_call *c, unsigned op, struct assignment *as)
{
	as->requester = requester_of(c->rq);
	meta_propose(c->js->cluster, (enum op)op, as);
	c->silent = true;
	return (0);
}

/* ---- reading ---- */

static struct account_entry
account(const struct api_call *c)
{
	const struct catalog *catalog = catalog_of(c->js->cluster, c->account->name);

	return ((struct account_entry){ &catalog->streams, &catalog->listed, &catalog->subjects, &catalog->subjectless });
}

static void *
find(struct api_call *c, struct str name, enum need need)
{
	return (call_assignment(c, name, need == NEED_CONFIG) == NULL ? NULL : call_asset(c, name));
}

static struct stream_entry
stream_entry_of(void *asset)
{
	struct asset *a = asset;
	const struct assignment *as = asset_latest(a);

	return ((struct stream_entry){ a, a->name, as == NULL ? NULL : as->stream_config, as == NULL ? 0 : as->created,
	    &a->consumers, &a->listed, a->public_consumers, &a->filters });
}

static const struct consumer_config *
consumer_config_of(const void *asset)
{
	const struct assignment *as = asset_latest(asset);

	return (as == NULL ? NULL : as->consumer_config);
}

/* The room on the servers is a matter of placement. */
static int
may_reserve(struct api_call *c, const struct stream_config *config, const struct stream_config *old)
{
	unsigned tier = js_account_tier(c->account, config->num_replicas);
	struct account_figures others = usage_of_others(c->account, tier, call_asset(c, STR_NONE));

	return (js_account_may_reserve(c->account, config, &others,
	    old == NULL || js_account_tier(c->account, old->num_replicas) != tier, &c->why));
}

/* ---- removing ---- */

static int
delete_asset(struct api_call *c, void *asset)
{
	struct assignment as = *asset_latest(asset);

	as.state = STR_NONE;
	return (propose_for(c, as.consumer.n == 0 ? OP_REMOVE_STREAM : OP_REMOVE_CONSUMER, &as));
}

static int
delete_stream(struct api_call *c)
{
	return (delete_asset(c, call_asset(c, STR_NONE)));
}

static int
purge_account(struct api_call *c)
{
	struct name_walk *w = &request_lookup(c->rq, FILTERS_ALL)->walk;
	struct cluster *cl = c->js->cluster;

	while (name_walk_next(w, catalog_streams(cl, c->stream), NULL)) {
		if (asset_latest(w->item[0]) != NULL)
			propose_removal_of(cl, asset_latest(w->item[0]));
		if (steps_spent()) {
			c->rq->waits_since = 0; /* each slice may wait for the meta log anew */
			(void)request_yield(c->rq, RESULT_AGAIN);
			return (-1);
		}
	}
	return (0);
}

static int
commit(struct api_call *c, const struct directory_change *x)
{
	switch (x->verb) {
	case CREATE_STREAM:
		return (meta_create_stream(c, x->stream_config));
	case RESTORE_STREAM:
		return (meta_restore_stream(c, x->stream_config, x->name));
	case UPDATE_STREAM:
		return (meta_update_stream(c, x->stream_config));
	case DELETE_STREAM:
		return (delete_stream(c));
	case CREATE_CONSUMER:
		return (meta_create_consumer(c, x->name, x->consumer_config));
	case UPDATE_CONSUMER:
		return (meta_update_consumer(c, x->consumer, x->consumer_config));
	case PAUSE_CONSUMER:
		return (meta_pause_consumer(c, x->consumer, x->consumer_config));
	case DELETE_CONSUMER:
		return (delete_asset(c, x->consumer));
	case PURGE_ACCOUNT:
		return (purge_account(c));
	}
	bug("a change has no verb");
}

const struct directory meta_directory = {
	.overlap_first = true,
	.lists_empty = true,
	.account = account,
	.figures = usage_figures,
	.find = find,
	.stream_entry = stream_entry_of,
	.consumer_config = consumer_config_of,
	.may_reserve = may_reserve,
	.has_interest = meta_has_interest,
	.write_infos = meta_write_infos,
	.commit = commit,
};
