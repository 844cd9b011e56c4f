/*
 * API requests about streams.
 */
#include "config.h"

#include "common/subject/subject.h"
#include "natsd-js/admin/api.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/overlap.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/stream_info.h"
#include "natsd-js/stream/task.h"

#define NAMES_PAGE 1024u
#define LIST_PAGE 256u

/* ---- bodies ---- */

struct paged {
	int64_t offset;
	struct str subject, subjects_filter;
	bool deleted_details;
};

static const struct json_field list_fields[] = { ALWAYS(paged, INT, offset), ALWAYS(paged, STR, subject) };
static const struct json_field info_fields[] = { ALWAYS(paged, INT, offset), ALWAYS(paged, BOOL, deleted_details),
	ALWAYS(paged, STR, subjects_filter) };
static const struct json_record list_record = JSON_RECORD("JSApiStreamNamesRequest", list_fields),
    info_record = JSON_RECORD("JSApiStreamInfoRequest", info_fields);

struct purge {
	uint64_t seq, keep;
	struct str filter;
};

static const struct json_field purge_fields[] = { ALWAYS(purge, UINT64, seq), ALWAYS(purge, STR, filter),
	ALWAYS(purge, UINT64, keep) };
static const struct json_record purge_body = JSON_RECORD("JSApiStreamPurgeRequest", purge_fields);

/* ---- create and update ---- */

static const struct stream_config *
find_config(void *account, struct str name)
{
	const struct js_account *a = account;
	const struct js_stream *s = js_stream_find(a, name);
	const struct assignment *as;

	if (a->js->cluster == NULL)
		return (s == NULL ? NULL : s->config);
	as = asset_latest(asset_find(a->js->cluster, a->name, name, STR_NONE));
	return (as == NULL ? NULL : as->stream_config);
}

int
api_stream_check_config(struct api_call *c, struct stream_config *config)
{
	const struct access_limits *limits = js_account_limits(c->account, config->num_replicas);
	int64_t most = config->storage == STORAGE_MEMORY ? limits->memory_max_stream_bytes :
							   limits->store_max_stream_bytes;
	const struct stream_around around = { .standalone = c->js->cluster == NULL, .existing = c->restores,
		.duplicate_window = c->js->options->js_duplicate_window,
		.max_bytes_required = limits->max_bytes_required,
		.max_stream_bytes = most > 0 ? most : 0, .find = find_config, .arg = c->account };

	return (stream_config_check(config, &around, &c->why));
}

static int
check_overlap(struct api_call *c, const struct stream_config *config, struct js_stream *self)
{
	return (overlap_with_others(&c->account->subjects, &config->subjects, self, &c->why));
}

int
api_stream_check(struct api_call *c, struct stream_config *config)
{
	int rc = api_stream_check_config(c, config);

	/* A stream that is too large for the whole account too is refused for that. */
	if (rc != 0 && c->why.error != API_STREAM_MAX_STREAM_BYTES_EXCEEDED)
		return (-1);
	if (js_account_may_reserve(c->account, config, NULL, &c->why) != 0 || rc != 0)
		return (-1);
	return (check_overlap(c, config, NULL));
}

static int
decide_create(struct api_call *c, struct stream_config *config)
{
	const struct js_stream *s = c->rq->stream;
	struct lane *lane = c->js->lanes[config->storage];

	if (stream_config_may_create(config, c->stream, &c->why) != 0)
		return (-1);
	if (s != NULL) {
		if (api_stream(c) == NULL || api_stream_check_config(c, config) != 0)
			return (-1);
		return (stream_config_same(config, s->config) ? 0 :
		    api_refuse(c, API_STREAM_NAME_EXIST));
	}
	if (api_stream_check(c, config) != 0)
		return (-1);
	if (lane->failure != NULL)
		return (api_fail(&c->why, API_STREAM_CREATE, lane->failure, NULL));
	lane = js_account_lane(c->account, config);
	return (!request_waits_if(c->rq, store_creations_wait(lane->store)) && request_claims(c->rq, lane) ? 0 : -1);
}

int
api_stream_create(struct api_call *c)
{
	struct stream_config *config =
	    stream_config_read(c->rq->msg.payload, c->js->options->js_strict, &c->why);
	struct proposal p = { .kind = PROPOSE_STREAM_CREATE, .time = wall_now().ns,
		.stream = c->rq->stream, .setup = { .account = c->account, .config = config } };
	int rc = config == NULL ? -1 : decide_create(c, config);

	/* Creating the same stream again succeeds and changes nothing. */
	if (rc != 0 || p.stream != NULL || (rc = propose(&p, &c->why)) != 0)
		stream_config_free(config);
	if (rc != 0)
		return (-1);
	stream_info_write(c->j, p.stream, INFO_VERSIONS, NULL);
	json_kbool(c->j, "did_create", true);
	return (0);
}

static int
check_consumer_limits(struct api_call *c, const struct js_stream *s,
    const struct consumer_limits *limits)
{
	struct buf *names = &c->js->scratch;
	const struct js_consumer *o;

	if (limits->inactive_threshold == s->config->consumer_limits.inactive_threshold &&
	    limits->max_ack_pending == s->config->consumer_limits.max_ack_pending)
		return (0);
	names->len = 0;
	NAME_LIST_FOREACH(o, &s->consumers)
		if (consumer_exceeds(o->config, limits))
			must(buf_addf(names, "%s%s", names->len > 0 ? ", " : "", o->name.p));
	return (names->len == 0 ? 0 : api_failf(&c->why, API_STREAM_UPDATE,
	    "change to limits violates consumers: " STR_FMT, STR_ARG(buf_str(names))));
}

static int
decide_update(struct api_call *c, struct stream_config *config)
{
	struct js_stream *s;

	if (api_stream_check_config(c, config) != 0)
		return (-1);
	if (!str_eq(config->name, c->stream))
		return (api_refuse(c, API_STREAM_MISMATCH));
	if ((s = api_stream(c)) == NULL ||
	    stream_config_may_replace(s->config, config, &c->why) != 0 ||
	    js_account_may_reserve(c->account, config, s->config, &c->why) != 0 ||
	    check_consumer_limits(c, s, &config->consumer_limits) != 0 ||
	    check_overlap(c, config, s) != 0)
		return (-1);
	return (request_claims(c->rq, s->lane) ? 0 : -1);
}

int
api_stream_update(struct api_call *c)
{
	struct stream_config *config =
	    stream_config_read(c->rq->msg.payload, c->js->options->js_strict, &c->why);
	struct proposal p = { .kind = PROPOSE_STREAM_UPDATE, .time = c->js->wall,
		.stream = c->rq->stream, .setup = { .config = config } };

	if (config == NULL || decide_update(c, config) != 0 || propose(&p, &c->why) != 0) {
		stream_config_free(config);
		return (-1);
	}
	if (!task_defers_reply(c))
		stream_info_write(c->j, p.stream, INFO_VERSIONS | INFO_DOMAIN, NULL);
	return (0);
}

/* ---- delete and purge ---- */

int
api_stream_delete(struct api_call *c)
{
	struct proposal p = { .kind = PROPOSE_STREAM_DELETE, .stream = c->rq->stream };

	if (!api_is_empty(c->rq->msg.payload))
		return (api_refuse(c, API_NOT_EMPTY_REQUEST));
	if (p.stream == NULL)
		return (api_refuse(c, API_STREAM_NOT_FOUND));
	if ((c->rq->deferred = !consumers_shed(p.stream, true)) || propose(&p, &c->why) != 0)
		return (-1);
	c->rq->stream = NULL;
	json_kbool(c->j, "success", true);
	return (0);
}

static int
purge(struct api_call *c, const struct purge *asked)
{
	struct proposal p = { .kind = PROPOSE_PURGE, .time = c->js->wall, .request = &c->rq->msg,
		.purge.what = { .below = asked->seq, .keep = asked->keep,
		    .filter = str_eq(asked->filter, STR(">")) ? STR_NONE : asked->filter } };

	if (asked->seq > 0 && asked->keep > 0)
		return (api_refuse(c, API_BAD_REQUEST));
	if ((p.stream = api_stream(c)) == NULL)
		return (-1);
	if (p.stream->config->sealed)
		return (api_refuse(c, API_STREAM_SEALED));
	if (p.stream->config->deny_purge)
		return (api_fail(&c->why, API_STREAM_PURGE_FAILED, "stream purge not permitted", NULL));
	if (asked->seq != 1 && propose(&p, &c->why) != 0)
		return (-1);
	if (asked->seq == 1 || !removal_defers_reply(c)) {
		json_kbool(c->j, "success", true);
		json_ku64(c->j, "purged", p.purge.purged);
	}
	return (0);
}

int
api_stream_purge(struct api_call *c)
{
	struct arena memory = ARENA_INIT;
	struct purge asked = { .seq = 0 };
	int rc = api_read_optional(c, &purge_body, &asked, &memory) != 0 ? -1 : purge(c, &asked);

	arena_free(&memory);
	return (rc);
}

/* ---- info and lists ---- */

int
api_stream_info(struct api_call *c)
{
	struct arena memory = ARENA_INIT;
	struct paged asked = { .offset = 0 };
	struct subject_page page;
	struct js_stream *s;
	int rc = -1;

	if (api_read_optional(c, &info_record, &asked, &memory) == 0 && (s = api_stream(c)) != NULL &&
	    subject_page_read(&page, c->rq, asked.subjects_filter, asked.offset, asked.deleted_details)) {
		(void)api_write_page(c->j, page.total, asked.offset, page.total > 0 ? SUBJECTS_PAGE : 0);
		stream_info_write(c->j, s, INFO_VERSIONS | INFO_DOMAIN | INFO_CLUSTER, &page);
		rc = 0;
	}
	arena_free(&memory);
	return (rc);
}

static bool
collect(void *arg, void *item)
{
	struct js_stream *s = item;

	if (name_list_find(arg, s->name) == NULL)
		must(name_list_add(arg, s->name, s));
	return (true);
}

/* write: the member "streams", for one page of those that take the subject asked for. */
static int
list(struct api_call *c, unsigned limit, void (*write)(struct json_out *, const struct name_list *))
{
	struct name_list matching = { .at = NULL }, page = c->account->streams;
	struct arena memory = ARENA_INIT;
	struct paged asked = { .offset = 0 };
	int rc = api_read_optional(c, &list_record, &asked, &memory);

	if (asked.subject.n > 0) {
		STEPS_UNIT((void)filter_tree_overlap(&c->account->subjects, asked.subject, collect, &matching));
		page = matching;
	}
	page = api_cut_page(c->j, &page, asked.offset, limit);
	json_key(c->j, "streams");
	STEPS_UNIT(write(c->j, &page));
	name_list_free(&matching);
	arena_free(&memory);
	return (rc);
}

static void
write_names(struct json_out *j, const struct name_list *page)
{
	if (page->count == 0) {
		json_put_null(j);
		return;
	}
	json_array_begin(j);
	for (uint32_t i = 0; i < page->count; i++)
		json_str(j, page->at[i].name);
	json_array_end(j);
}

static void
write_offline(struct json_out *j, const struct name_list *offline)
{
	const struct js_stream *s;

	json_key(j, "missing");
	write_names(j, offline);
	json_key(j, "offline");
	json_object_begin(j);
	NAME_LIST_FOREACH(s, offline) {
		json_key_str(j, s->name);
		json_str(j, str_of(s->offline));
	}
	json_object_end(j);
}

static void
write_infos(struct json_out *j, const struct name_list *page)
{
	struct name_list offline = { .at = NULL };
	struct js_stream *s;

	json_array_begin(j);
	NAME_LIST_FOREACH(s, page) {
		if (s->offline != NULL) {
			must(name_list_add(&offline, s->name, s));
			continue;
		}
		json_object_begin(j);
		stream_info_write(j, s, INFO_DOMAIN, NULL);
		json_object_end(j);
	}
	json_array_end(j);
	if (offline.count > 0)
		write_offline(j, &offline);
	name_list_free(&offline);
}

int
api_stream_names(struct api_call *c)
{
	return (list(c, NAMES_PAGE, write_names));
}

int
api_stream_list(struct api_call *c)
{
	return (list(c, LIST_PAGE, write_infos));
}
