/*
 * API requests about streams.
 */
#include "config.h"

#include "common/subject/subject.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/overlap.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/hold.h"
#include "natsd-js/stream/stream_info.h"
#include "natsd-js/stream/task.h"

/* ---- bodies ---- */

struct paged {
	int64_t offset;
	struct str subjects_filter;
	bool deleted_details, natsd_diagnose;
};

static const struct json_field info_fields[] = { ALWAYS(paged, INT, offset), ALWAYS(paged, BOOL, deleted_details),
	ALWAYS(paged, STR, subjects_filter), ALWAYS(paged, BOOL, natsd_diagnose) };
static const struct json_record info_record = JSON_RECORD("JSApiStreamInfoRequest", info_fields);

struct purge {
	uint64_t seq, keep;
	struct str filter;
};

static const struct json_field purge_fields[] = { ALWAYS(purge, UINT64, seq), ALWAYS(purge, STR, filter),
	ALWAYS(purge, UINT64, keep) };
static const struct json_record purge_body = JSON_RECORD("JSApiStreamPurgeRequest", purge_fields);

/* ---- create and update ---- */

static const struct stream_config *
config_of(void *call, struct str name)
{
	const struct api_call *c = call;
	void *stream = name_list_find(c->directory->account(c).streams, name);

	return (stream == NULL ? NULL : c->directory->stream_entry(stream).config);
}

static int
check_config(struct api_call *c, struct stream_config *config)
{
	const struct access_limits *limits = js_account_limits(c->account, config->num_replicas);
	int64_t most = config->storage == STORAGE_MEMORY ? limits->memory_max_stream_bytes :
							   limits->store_max_stream_bytes;
	const struct stream_around around = { .standalone = c->js->standalone, .existing = c->restores,
		.duplicate_window = c->js->options->js_duplicate_window,
		.max_bytes_required = limits->max_bytes_required,
		.max_stream_bytes = most > 0 ? most : 0, .find = config_of, .arg = c };

	return (stream_config_check(config, &around, &c->why));
}

static int
check_overlap(struct api_call *c, const struct stream_config *config, void *self)
{
	return (overlap_with_others(c->directory->account(c).subjects, &config->subjects, self, &c->why));
}

int
api_stream_check(struct api_call *c, struct stream_config *config)
{
	const struct directory *d = c->directory;
	int rc = check_config(c, config);

	if (d->overlap_first)
		return (rc != 0 || check_overlap(c, config, NULL) != 0 ? -1 : d->may_reserve(c, config, NULL));
	/* A stream that is too large for the whole account too is refused for that. */
	if (rc != 0 && c->why.error != API_STREAM_MAX_STREAM_BYTES_EXCEEDED)
		return (-1);
	return (d->may_reserve(c, config, NULL) != 0 || rc != 0 ? -1 : check_overlap(c, config, NULL));
}

int
api_with_config(struct api_call *c, struct str json, int (*decide)(struct api_call *, struct stream_config **))
{
	struct stream_config *config = stream_config_read(json, c->js->options->js_strict, &c->why);
	int rc = config == NULL ? -1 : decide(c, &config);

	stream_config_free(config);
	return (rc);
}

/* Creating the same stream again succeeds and changes nothing. */
static int
check_same(struct api_call *c, struct stream_config *config)
{
	struct stream_entry old;

	if (directory_find_stream(c, NEED_CONFIG, &old) != 0 || check_config(c, config) != 0)
		return (-1);
	return (stream_config_same(config, old.config) ? 0 : api_refuse(c, API_STREAM_NAME_EXIST));
}

static int
decide_create(struct api_call *c, struct stream_config **config)
{
	if (stream_config_may_create(*config, c->stream, &c->why) != 0 ||
	    (directory_has_stream(c) ? check_same(c, *config) : api_stream_check(c, *config)) != 0)
		return (-1);
	return (DIRECTORY_COMMIT(c, CREATE_STREAM, .stream_config = config));
}

int
api_stream_create(struct api_call *c)
{
	return (api_with_config(c, c->rq->msg.payload, decide_create));
}

static void
list_exceeding(const struct directory *d, const struct stream_entry *s, const struct consumer_limits *limits,
    struct buf *names)
{
	for (uint32_t i = 0; i < s->consumers->count; i++) {
		const struct consumer_config *config = d->consumer_config(s->consumers->at[i].item);

		if (config != NULL && consumer_exceeds(config, limits))
			must(buf_addf(names, "%s" STR_FMT, names->len > 0 ? ", " : "", STR_ARG(s->consumers->at[i].name)));
	}
	steps_take(s->consumers->count);
}

static int
check_consumer_limits(struct api_call *c, const struct stream_entry *s, const struct consumer_limits *limits)
{
	struct buf *names = &c->js->scratch;

	if (limits->inactive_threshold == s->config->consumer_limits.inactive_threshold &&
	    limits->max_ack_pending == s->config->consumer_limits.max_ack_pending)
		return (0);
	names->len = 0;
	list_exceeding(c->directory, s, limits, names);
	return (names->len == 0 ? 0 : api_failf(&c->why, API_STREAM_UPDATE,
	    "change to limits violates consumers: " STR_FMT, STR_ARG(buf_str(names))));
}

static int
decide_update(struct api_call *c, struct stream_config **taken)
{
	const struct directory *d = c->directory;
	struct stream_config *config = *taken;
	struct stream_entry old;

	if (check_config(c, config) != 0)
		return (-1);
	if (!str_eq(config->name, c->stream))
		return (api_refuse(c, API_STREAM_MISMATCH));
	if (directory_find_stream(c, NEED_CONFIG, &old) != 0 || stream_config_may_replace(old.config, config, &c->why) != 0 ||
	    d->may_reserve(c, config, old.config) != 0 ||
	    (d->overlap_first && check_overlap(c, config, old.self) != 0) ||
	    check_consumer_limits(c, &old, &config->consumer_limits) != 0 ||
	    (!d->overlap_first && check_overlap(c, config, old.self) != 0))
		return (-1);
	return (DIRECTORY_COMMIT(c, UPDATE_STREAM, .stream_config = taken));
}

int
api_stream_update(struct api_call *c)
{
	return (api_with_config(c, c->rq->msg.payload, decide_update));
}

/* ---- delete and purge ---- */

int
api_stream_delete(struct api_call *c)
{
	if (!api_is_empty(c->rq->msg.payload))
		return (api_refuse(c, API_NOT_EMPTY_REQUEST));
	return (directory_has_stream(c) ? DIRECTORY_COMMIT(c, DELETE_STREAM) : api_refuse(c, API_STREAM_NOT_FOUND));
}

static int
purge(struct api_call *c, const struct purge *asked)
{
	struct proposal p = { .kind = PROPOSE_PURGE, .time = c->js->wall, .request = &c->rq->msg,
		.purge.what = { .below = asked->seq, .keep = asked->keep,
		    .filter = str_eq(asked->filter, STR(">")) ? FILTER_ALL : filter_parse(asked->filter) } };

	if (asked->seq > 0 && asked->keep > 0)
		return (api_refuse(c, API_BAD_REQUEST));
	if ((p.stream = api_stream(c)) == NULL)
		return (-1);
	if (p.stream->config->sealed)
		return (api_refuse(c, API_STREAM_SEALED));
	if (p.stream->config->deny_purge)
		return (api_fail(&c->why, API_STREAM_PURGE_FAILED, "stream purge not permitted", NULL));
	if (asked->keep > 0 && request_defer(c->rq, task_sweep_precedes_limits(p.stream, c->rq)))
		return (0);
	if (asked->keep > 0 && (js_stream_is_busy(p.stream) || task_sweep_precedes_limits(p.stream, c->rq) != RESULT_OK))
		return (api_fail(&c->why, API_STREAM_PURGE_FAILED, "an earlier removal waits for the disk: purge without keep", NULL));
	if (removal_awaits_readers(c->rq))
		return (0);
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

/* ---- info ---- */

/* -1: it has yielded, or failed. */
static int
read_page(struct api_call *c, const struct paged *asked, struct subject_page *page)
{
	struct err err = { .text = "the stream cannot be read" };
	enum result r = subject_page_read(page, c->rq, filter_parse(asked->subjects_filter), asked->offset,
	    asked->deleted_details, &err);

	if (request_yield(c->rq, r))
		return (-1);
	return (r == RESULT_OK ? 0 : api_fail(&c->why, API_STREAM_GENERAL, err.text, NULL));
}

int
api_stream_info(struct api_call *c)
{
	struct arena memory = ARENA_INIT;
	struct paged asked = { .offset = 0 };
	struct subject_page page;
	struct js_stream *s;
	int rc = -1;

	if (api_read_optional(c, &info_record, &asked, &memory) == 0 && (s = api_stream(c)) != NULL &&
	    read_page(c, &asked, &page) == 0) {
		(void)api_write_page(c->j, page.total, asked.offset, page.total > 0 ? SUBJECTS_PAGE : 0);
		stream_info_write(c->j, s, INFO_VERSIONS | INFO_DOMAIN | INFO_CLUSTER |
		    (asked.natsd_diagnose ? INFO_DIAGNOSIS : 0), &page);
		if (!c->js->standalone)
			alternates_write(c);
		rc = 0;
	}
	arena_free(&memory);
	return (rc);
}
