/*
 * Implements struct directory, through which API handlers find and change streams and consumers,
 * for those that are loaded on this server.
 */
#include "config.h"

#include <string.h>

#include "natsd-js/admin/admin.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/stream_info.h"
#include "natsd-js/stream/task.h"

/* ---- reading ---- */

static struct account_entry
account(const struct api_call *c)
{
	return ((struct account_entry){ &c->account->streams, &c->account->streams, &c->account->subjects, NULL });
}

static struct account_figures
figures(struct js_account *a, unsigned tier)
{
	struct account_figures f = { .streams = a->streams.count, .consumers = a->consumers,
		.api_total = a->api_total, .api_errors = a->api_errors };

	memcpy(f.used, a->used_bytes, sizeof(f.used));
	memcpy(f.reserved, a->reserved_bytes, sizeof(f.reserved));
	return (tier > 1 ? (struct account_figures){ .streams = 0 } : f);
}

/* Returns the consumer `o` if the call can use it.  Refuses the call and returns NULL if `o` is
 * NULL, or if `o` is offline and the caller needs more than the consumer's name. */
static struct js_consumer *
admit(struct api_call *c, struct js_consumer *o, enum need need)
{
	if (o == NULL) {
		(void)api_refuse(c, API_CONSUMER_NOT_FOUND);
		return (NULL);
	}
	consumer_at_work(o, WORK_REQUEST);
	if (o->offline == NULL || need == NEED_NAME)
		return (o);
	(void)api_fail(&c->why, API_CONSUMER_OFFLINE_REASON, o->offline, NULL);
	return (NULL);
}

static void *
find(struct api_call *c, struct str name, enum need need)
{
	struct js_stream *s = name.n == 0 && need == NEED_NAME && c->rq->stream != NULL ? c->rq->stream : api_stream(c);

	if (s == NULL || name.n == 0)
		return (s);
	return (admit(c, js_consumer_find(s, name), need));
}

static struct stream_entry
stream_entry_of(void *stream)
{
	struct js_stream *s = stream;

	return ((struct stream_entry){ s, s->name, s->config, s->log->describe(s).created, &s->consumers,
	    &s->listed_consumers, s->consumers.count - s->exempt_consumers, &s->filters });
}

static const struct consumer_config *
consumer_config_of(const void *consumer)
{
	return (((const struct js_consumer *)consumer)->config);
}

/* Checks the stream's reservation against the limits of the account and the server.  In a cluster
 * the meta leader has already checked those of the account. */
static int
may_reserve(struct api_call *c, const struct stream_config *config, const struct stream_config *old)
{
	struct account_figures others = figures(c->account, 0);

	if (c->js->lanes[config->storage] == NULL)
		return (api_fail(&c->why, API_STREAM_INVALID_CONFIG,
		    "file storage needs a server started with --jetstream", NULL));
	if (old != NULL && old->max_bytes > 0)
		others.reserved[old->storage] -= (uint64_t)old->max_bytes;
	if (c->js->standalone && js_account_may_reserve(c->account, config, &others, old == NULL, &c->why) != 0)
		return (-1);
	return (js_server_may_reserve(c->js, config, old, &c->why));
}

static bool
has_interest(struct api_call *c, void *consumer)
{
	const struct js_consumer *o = consumer;

	(void)c;
	return (o->push.bound || o->push.fresh);
}

/* ---- lists ---- */

static const char *
offline_reason(const struct api_call *c, const void *item)
{
	return (c->stream.n == 0 ? ((const struct js_stream *)item)->offline : ((const struct js_consumer *)item)->offline);
}

static void
write_offline(struct api_call *c, const struct name_list *items)
{
	json_key(c->j, "missing");
	json_array_begin(c->j);
	for (const struct name_entry *e = items->at; e < items->at + items->count; e++)
		if (offline_reason(c, e->item) != NULL)
			json_str(c->j, e->name);
	json_array_end(c->j);
	json_key(c->j, "offline");
	json_object_begin(c->j);
	for (const struct name_entry *e = items->at; e < items->at + items->count; e++)
		json_kstr_oe(c->j, e->name.p, str_of(offline_reason(c, e->item)));
	json_object_end(c->j);
}

static void
write_page(struct api_call *c, const struct list_page *page)
{
	bool offline = false;
	void *item;

	(void)api_write_page(c->j, page->total, page->offset, LIST_PAGE);
	json_key(c->j, page->key);
	json_array_begin(c->j);
	NAME_LIST_FOREACH(item, &page->items) {
		if (offline_reason(c, item) != NULL) {
			offline = true;
			continue;
		}
		json_object_begin(c->j);
		if (c->stream.n == 0)
			stream_info_write(c->j, item, INFO_DOMAIN, NULL);
		else
			consumer_info_write(c->j, item, CONFIG_STORED);
		json_object_end(c->j);
	}
	json_array_end(c->j);
	if (offline)
		write_offline(c, &page->items);
}

static int
write_infos(struct api_call *c, const struct list_page *page)
{
	enum result all = RESULT_OK, one;
	void *item;

	NAME_LIST_FOREACH(item, &page->items)
		if (c->stream.n > 0 && (one = consumer_prepare_info(item)) != RESULT_OK)
			all = one;
	if (!request_yield(c->rq, all))
		STEPS_UNIT(write_page(c, page));
	return (0);
}

/* ---- streams ---- */

static int
create_stream(struct api_call *c, struct stream_config **config)
{
	struct proposal p = { .kind = PROPOSE_STREAM_CREATE, .time = wall_now().ns, .stream = c->rq->stream,
		.setup = { .account = c->account, .config = *config } };

	if (p.stream == NULL) {
		struct lane *lane = js_account_lane(c->account, *config);

		if (lane->first->failure != NULL)
			return (api_fail(&c->why, API_STREAM_CREATE, lane->first->failure, NULL));
		if ((store_creations_wait(lane->store) && request_defer(c->rq, WAIT_ROOM)) ||
		    !request_claims_space(c->rq, lane) || propose(&p, &c->why) != 0)
			return (-1);
		*config = NULL;
	}
	stream_info_write(c->j, p.stream, INFO_VERSIONS, NULL);
	json_kbool(c->j, "did_create", true);
	return (0);
}

static int
check_restored(struct api_call *c, struct stream_config *config)
{
	c->directory = &loaded_directory;
	return (api_stream_check(c, config));
}

/* Checks that the stream's servers support the settings of a consumer from a backup.  Placement
 * could not check this: the servers were chosen before the backup was read. */
static int
admit_restored(const struct js_account *a, struct str name, const struct consumer_config *config, struct api_failure *why)
{
	const struct asset *stream = a->js->standalone ? NULL : asset_find(a->js->cluster, a->name, name, STR_NONE);

	return (stream == NULL ? 0 : support_check(stream, config, config, why));
}

static int
restore_stream(struct api_call *c, struct stream_config **config, struct str resume)
{
	static const struct restore_ops ops = { check_restored, admit_restored, host_load_stream, host_restore_awaits };

	if (transfer_may_begin(c) != 0 || !request_claims_space(c->rq, js_account_lane(c->account, *config)))
		return (-1);
	restore_receive(c, *config, resume, &ops);
	*config = NULL;
	return (0);
}

static int
update_stream(struct api_call *c, struct stream_config **config)
{
	struct proposal p = { .kind = PROPOSE_STREAM_UPDATE, .time = c->js->wall, .stream = c->rq->stream,
		.setup = { .config = *config } };

	if (request_defer(c->rq, task_sweep_delays_update(p.stream, *config) ? WAIT_STREAM : RESULT_OK) ||
	    !request_claims(c->rq, p.stream->lane) || propose(&p, &c->why) != 0)
		return (-1);
	*config = NULL;
	if (!task_defers_reply(c))
		stream_info_write(c->j, p.stream, INFO_VERSIONS | INFO_DOMAIN, NULL);
	return (0);
}

static int
delete_stream(struct api_call *c)
{
	struct proposal p = { .kind = PROPOSE_STREAM_DELETE, .stream = c->rq->stream };

	if (request_defer(c->rq, consumers_shed(p.stream, true)) || propose(&p, &c->why) != 0)
		return (-1);
	c->rq->stream = NULL;
	return (api_succeed(c, NULL));
}

/* ---- consumers ---- */

/* Returns true if the request is suspended until the consumer's pending messages are counted.  The
 * consumer's numeric id (its tag) is saved to find it when the request resumes, since its name may
 * have been generated by the server. */
bool
loaded_awaits_count(struct api_call *c, struct js_consumer *o)
{
	if (!request_yield(c->rq, js_stream_is_busy(o->stream) ? WAIT_STREAM : consumer_count_for_reply(o)))
		return (false);
	o->held_until = c->js->now + REPLY_HOLD_NS;
	request_save_progress(c->rq, consumer_tag(o));
	return (true);
}

static int
reply_consumer(struct api_call *c, struct js_consumer *o)
{
	if (o != NULL && !consumer_is_volatile(o))
		lane_cancel_bypass(o->stream->lane);
	if (o == NULL || loaded_awaits_count(c, o))
		return (-1);
	consumer_reply_created(c, o);
	return (0);
}

int
loaded_reply_consumer(struct api_call *c)
{
	const struct js_stream *s = api_stream(c);

	return (s == NULL ? -1 : reply_consumer(c, admit(c, consumer_of_tag(s, c->rq->progress), NEED_CONFIG)));
}

static int
reply_changed(struct api_call *c, struct js_consumer *o)
{
	if (consumer_pause_left(o) > 0)
		advise_pause(o);
	return (reply_consumer(c, o));
}

static int
create_consumer(struct api_call *c, struct str name, struct consumer_config **config)
{
	int64_t now = wall_now().ns;
	struct proposal p = { .kind = PROPOSE_CONSUMER_CREATE, .time = now, .stream = c->rq->stream,
		.definition = { *config, name, random_u64(), now } };

	if (propose(&p, &c->why) != 0)
		return (-1);
	*config = NULL;
	return (reply_changed(c, p.consumer));
}

static int
propose_update(struct api_call *c, struct js_consumer *o, struct consumer_config **config)
{
	if (propose(&(struct proposal){ .kind = PROPOSE_CONSUMER_UPDATE, .time = c->js->wall, .stream = o->stream,
	    .consumer = o, .definition = { *config, o->name, o->id, o->created_wall } }, &c->why) != 0)
		return (-1);
	*config = NULL;
	return (0);
}

static int
update_consumer(struct api_call *c, void *consumer, struct consumer_config **config)
{
	struct js_consumer *o = consumer;

	if (o->log->assigned)
		return (api_refuse(c, API_CONSUMER_NAME_EXIST));
	/* A mirror or source that creates its consumer again has lost the unacknowledged messages,
	 * so the consumer is reset to deliver them again. */
	if (((*config)->sourcing && consumer_propose_reset(o, 0, &c->why) != 0) || propose_update(c, o, config) != 0)
		return (-1);
	return (reply_changed(c, o));
}

static int
pause_consumer(struct api_call *c, void *consumer, struct consumer_config **config)
{
	if (propose_update(c, consumer, config) != 0)
		return (-1);
	advise_pause(consumer);
	return (0);
}

static int
delete_consumer(struct api_call *c, void *consumer)
{
	struct proposal p = { .kind = PROPOSE_CONSUMER_DELETE, .time = c->js->wall, .stream = c->rq->stream,
		.consumer = consumer };

	return (propose(&p, &c->why) != 0 ? -1 : api_succeed(c, NULL));
}

/* ---- all streams of an account, loaded or not ---- */

struct search {
	struct str account;
	struct stream *found;
};

static bool
find_of_account(void *arg, struct stream *stored)
{
	struct search *s = arg;

	steps_take(1);
	if (str_eq(stream_account(stored), s->account))
		s->found = stored;
	return (s->found == NULL);
}

static enum result
delete_all(struct jetstream *js, struct str name, struct api_failure *why)
{
	struct js_account *a = name_list_find(&js->accounts, name);
	struct proposal deletion = { .kind = PROPOSE_STREAM_DELETE };
	struct err err;
	enum result result;

	if (a != NULL && a->loading != NULL)
		return (WAIT_STREAM);
	while (a != NULL && (deletion.stream = name_list_last(&a->streams)) != NULL) {
		if ((result = lane_may_go_on(deletion.stream->lane)) != RESULT_OK ||
		    (result = consumers_shed(deletion.stream, true)) != RESULT_OK)
			return (result);
		if (propose(&deletion, why) != 0)
			return (RESULT_ERROR);
	}
	while (js->lanes[STORAGE_FILE] != NULL) {
		struct search search = { .account = name };
		struct lane *l;

		LANE_FOREACH(l, js->lanes[STORAGE_FILE])
			if ((result = lane_may_go_on(l)) != RESULT_OK)
				return (result);
		LANE_FOREACH(l, js->lanes[STORAGE_FILE])
			STEPS_UNIT(stream_each(l->store, find_of_account, &search));
		if (search.found == NULL)
			break;
		if (stream_delete(search.found, &err) != RESULT_OK)
			return (result_of(api_fail(why, API_STREAM_DELETE, err.text, NULL)));
	}
	return (RESULT_OK);
}

static int
purge_account(struct api_call *c)
{
	struct lane *l;
	enum result result;

	LANE_FOREACH(l, c->js->lanes[STORAGE_FILE])
		if (!request_claims(c->rq, l))
			return (-1);
	result = delete_all(c->js, c->stream, &c->why);
	return (request_defer(c->rq, result) || result != RESULT_OK ? -1 : 0);
}

static int
commit(struct api_call *c, const struct directory_change *x)
{
	switch (x->verb) {
	case CREATE_STREAM:
		return (create_stream(c, x->stream_config));
	case RESTORE_STREAM:
		return (restore_stream(c, x->stream_config, x->name));
	case UPDATE_STREAM:
		return (update_stream(c, x->stream_config));
	case DELETE_STREAM:
		return (delete_stream(c));
	case CREATE_CONSUMER:
		return (create_consumer(c, x->name, x->consumer_config));
	case UPDATE_CONSUMER:
		return (update_consumer(c, x->consumer, x->consumer_config));
	case PAUSE_CONSUMER:
		return (pause_consumer(c, x->consumer, x->consumer_config));
	case DELETE_CONSUMER:
		return (delete_consumer(c, x->consumer));
	case PURGE_ACCOUNT:
		return (purge_account(c));
	}
	bug("a change has no verb");
}

const struct directory loaded_directory = {
	.account = account,
	.figures = figures,
	.find = find,
	.stream_entry = stream_entry_of,
	.consumer_config = consumer_config_of,
	.may_reserve = may_reserve,
	.has_interest = has_interest,
	.write_infos = write_infos,
	.commit = commit,
};
