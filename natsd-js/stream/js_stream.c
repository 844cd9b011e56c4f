#include "config.h"

#include <stdio.h>

#include "common/json/json_in.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/api/stored_feature.h"
#include "natsd-js/batch/batch.h"
#include "natsd-js/schedule/schedule.h"
#include "natsd-js/serve/request_queue.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/message_get.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define WAIT_ANY (WAIT_ROOM | WAIT_READ | WAIT_STREAM | WAIT_PEER)

struct stream_loading { /* or unloading, which has a stopped timer */
	struct js_stream *stream;
	struct consumers_loading consumers;
	load_sequel *sequel;
	struct stream_keys_cursor cursor; /* of the sequel */
	struct timer timer;
};

/* ---- following the configuration ---- */

static uint64_t
positive(int64_t limit)
{
	return (limit > 0 ? (uint64_t)limit : 0);
}

static void
subscribe(struct js_stream *s, const struct json_strs *subjects)
{
	struct endpoint_owner owner = { .account = s->account, .stream = s, .lane = s->lane, .id = s->id,
		.ops = &publish_endpoint };
	struct endpoint *before = s->endpoints;

	s->endpoints = NULL;
	filter_tree_remove(&s->account->subjects, &s->subjects);
	for (unsigned i = 0; i < subjects->n; i++) {
		must(filter_tree_add(&s->account->subjects, subjects->list[i], s, &s->subjects));
		if (!s->standby)
			endpoint_open(&s->endpoints, &owner, subjects->list[i]);
	}
	endpoints_close(&before);
}

void
js_stream_set_standby(struct js_stream *s, bool standby)
{
	if (s->standby == standby)
		return;
	s->standby = standby;
	js_signal(s->js, WAIT_ANY); /* Work that waits may now have nothing to do. */
	STEPS_UNIT(subscribe(s, &s->config->subjects));
	STEPS_UNIT(sources_follow_standby(s));
	if (standby)
		batches_close(s);
}

static void
count_bytes(struct js_stream *s, uint64_t bytes)
{
	s->account->used_by_replicas[s->used_replicas][s->lane->index] -= s->used_bytes;
	if (s->config != NULL && s->config->num_replicas >= 1 && s->config->num_replicas <= JS_REPLICAS_MAX)
		s->used_replicas = (unsigned)s->config->num_replicas;
	s->account->used_by_replicas[s->used_replicas][s->lane->index] += bytes;
	s->account->used_bytes[s->lane->index] += bytes - s->used_bytes;
	s->lane->first->used_bytes += bytes - s->used_bytes;
	s->used_bytes = bytes;
	if (s->lane->index == STORAGE_MEMORY)
		js_memory_limit_follow(s->js);
}

/* Replaces the configuration, and all that is derived from it; NULL: by nothing. */
static void
set_config(struct js_stream *s, struct stream_config *c)
{
	uint64_t reserved = c == NULL ? 0 : positive(c->max_bytes);
	struct err err;

	s->account->reserved_bytes[s->lane->index] += reserved - s->limits.max_bytes;
	s->lane->first->reserved_bytes += reserved - s->limits.max_bytes;
	STEPS_UNIT(subscribe(s, c == NULL ? &(struct json_strs){ .n = 0 } : &c->subjects));
	STEPS_UNIT(sources_configure(s, c));
	transform_free(s->transform);
	transform_free(s->republish);
	stream_config_free(s->config);
	s->config = c;
	js_signal(s->js, WAIT_ANY);
	if (c == NULL)
		return;
	count_bytes(s, s->used_bytes);
	s->transform = c->subject_transform == NULL ? NULL :
	    transform_new(c->subject_transform->src, c->subject_transform->dest, false, &err);
	s->republish = c->republish == NULL ? NULL :
	    transform_new(c->republish->src, c->republish->dest, false, &err);
	s->limits = (struct stream_limits){ .max_msgs = positive(c->max_msgs), .max_bytes = reserved,
		.max_per_subject = positive(c->max_msgs_per_subject),
		.discard_new = c->discard == DISCARD_NEW,
		.discard_new_per_subject = c->discard_new_per_subject };
	batches_configure(s);
	schedules_configure(s);
}

/* The store keeps these only while it is open. */
static void
configure_store(struct js_stream *s)
{
	const struct stream_config *c = s->config;
	int64_t now = wall_now().ns; /* after an earlier time, the store would see its clock jump */

	stream_ignore_ttl(s->stored, !c->allow_msg_ttl);
	stream_max_age(s->stored, c->max_age, now);
	stream_ids(s->stored, c->duplicate_window, now);
	stream_measure_files(s->stored, c->storage == STORAGE_FILE && c->max_bytes > 0);
	stream_compress(s->stored, c->storage == STORAGE_FILE && c->compression != 0);
}

enum result
js_stream_store_config(struct stream *stored, const struct stream_config *c, struct err *err)
{
	struct buf text = BUF_UNBOUNDED;
	enum result r;
	struct json_out j;

	json_begin(&j, &text, 0);
	STEPS_UNIT(stream_config_write(&j, c, false));
	must(json_end(&j));
	r = stream_put(stored, STREAM_CONFIG_KEY, buf_str(&text), err);
	text.len = 0;
	for (unsigned i = 0; i < c->subjects.n; i++)
		must(buf_addf(&text, "%s" STR_FMT, i > 0 ? " " : "", STR_ARG(c->subjects.list[i])));
	if (r == RESULT_OK) /* only for listings of the store: the configuration decides */
		(void)stream_put(stored, STORE_SUBJECTS, buf_str(&text), err);
	buf_free(&text);
	return (r);
}

/* ---- into service, and out of it ---- */

static void
recount(struct js_stream *s)
{
	if (!s->lane->forked)
		count_bytes(s, stream_bytes(s->stored));
	else if (!s->uncounted)
		SLIST_INSERT_HEAD(&s->js->uncounted[s->lane->owner], s, changed);
	s->uncounted = s->lane->forked;
}

/* A stream that changes between two deaths is not what keeps natsd-js from working. */
static void
track_change(struct js_stream *s)
{
	if (s->suspect && !s->lane->forked) {
		blame_changed(s->blame);
		s->suspect = false;
	}
	recount(s);
}

void
js_stream_changed(struct js_stream *s)
{
	js_stream_touch(s);
	track_change(s);
}

/* Under any other retention a consumer decides which messages stay, and that outlives the server. */
struct stream_bypass
js_stream_begin_bypass(struct js_stream *s)
{
	if (s == NULL || s->offline != NULL || s->config->retention != RETENTION_LIMITS || stream_fenced(s->stored) != NULL ||
	    !lane_begin_bypass(s->lane, s->part))
		return ((struct stream_bypass){ .stream = NULL });
	return ((struct stream_bypass){ s, s->commit, s->part });
}

void
js_stream_end_bypass(struct stream_bypass before)
{
	struct js_stream *s = before.stream;
	bool passed;

	if (s == NULL)
		return;
	STEPS_UNIT(passed = lane_end_bypass(s->lane, s->stored, s->js->now));
	if (passed) {
		s->commit = before.commit;
		s->part = before.part;
	} else {
		js_stream_bar_bypass(s);
	}
}

void
js_streams_count_changed(struct jetstream *js)
{
	struct js_stream *s;

	for (unsigned i = 0; i < CREW_MAX; i++) {
		SLIST_FOREACH(s, &js->uncounted[i], changed)
			track_change(s);
		SLIST_INIT(&js->uncounted[i]);
	}
}

static void
on_removal(void *arg, uint64_t first, uint64_t last, struct str subject, enum removal why)
{
	struct js_stream *s = arg;

	if (s->repair_from != 0)
		return;
	if (why != REMOVAL_MAX_AGE && why != REMOVAL_TTL && why != REMOVAL_LOST) /* these would go again */
		message_track_removal(s, first, last, subject);
	if (s->consumers.count > 0)
		consumers_lose(s, first, last, subject, why);
	if (s->schedules != NULL)
		schedules_lose(s, first, subject);
}

static struct js_stream *
js_stream_new(struct js_account *a, struct lane *lane, struct stream *stored)
{
	struct str name = stream_name(stored);
	struct buf *head = &a->js->scratch;
	struct js_stream *s;
	struct json_out j;
	char *text;

	head->len = 0;
	json_begin(&j, head, 0);
	json_object_begin(&j);
	json_kstr(&j, "stream", name);
	json_kstr_oe(&j, "domain", str_of(a->js->options->js_domain));
	must(j.failed ? -1 : buf_add_str(head, STR(",\"seq\":")));

	s = must_alloc(sizeof(*s) + head->len + name.n + 1);
	*s = (struct js_stream){ .js = a->js, .account = a, .lane = lane, .stored = stored,
		.id = stream_uid(stored) * STORAGES + lane->index, .last.id = BUF_UNBOUNDED,
		.log = &journal_stream_log, .standby = !a->js->standalone };
	text = (char *)(s + 1);
	s->ack_head = str_place(&text, buf_str(head));
	s->name = str_place(&text, name);
	s->blame = blame_key(a->blame, name);
	s->suspect = blame_is_suspect(s->blame);
	if (a->requests.parked.count > 0)
		s->parked_with_account = a->requests.parked.taken + a->requests.parked.count;
	STAILQ_INIT(&s->tasks);
	STAILQ_INIT(&s->blocked_tasks);
	STAILQ_INIT(&s->background_sweeps.list);
	must(name_list_add(&a->streams, s->name, s));
	stream_tell(stored, on_removal, s);
	stream_set_outlook(stored, a->js->standalone ? LOSSES_FINAL : LOSSES_AWAIT_REPAIR); /* until its replica knows */
	/* The broker searches these for every device, so one lost record would shut all of them out. */
	if (str_starts(name, STR("$MQTT_")))
		stream_pass_losses(stored);
	return (s);
}

static void
end_loading(struct js_stream *s)
{
	if (s->loading == NULL)
		return;
	timer_stop(&js_memory_lane(s->js)->background, &s->loading->timer);
	id_table_free(&s->loading->consumers.ids);
	free(s->loading);
	s->loading = NULL;
	js_signal(s->js, WAIT_STREAM);
	s->js->loading_streams--;
	s->js->loaded_at = s->js->now;
}

static void
js_stream_free(struct js_stream *s)
{
	end_loading(s);
	requests_orphan(&s->requests, s->account);
	tasks_free(s);
	batches_free(s);
	schedules_free(s);
	consumers_free(s);
	news_free(s);
	s->log->free(s);
	set_config(s, NULL);
	count_bytes(s, 0);
	timer_stop(&s->lane->timers, &s->expiry);
	lane_clean(s->lane, &s->last.dirty);
	name_list_remove(&s->account->streams, s->name);
	buf_free(&s->last.id);
	stream_config_free(s->claimed);
	free(s->offline);
	free(s);
}

/* Strict, so that a stream that a later release configured is not served wrongly. */
static struct stream_config *
read_config(struct stream *stored, struct err *err)
{
	struct stream_config *c;
	struct api_failure why;
	struct str text;

	if (stream_get(stored, STREAM_CONFIG_KEY, &text) != RESULT_OK) {
		const char *fenced = stream_fenced(stored);

		(void)err_set(err, "%s", fenced != NULL ? fenced : "its configuration is lost");
		return (NULL);
	}
	if (api_level_check(text, err) != 0)
		return (NULL);
	if ((c = stream_config_read(text, true, &why)) != NULL)
		return (c);
	(void)err_set(err, "unsupported - config error: %s", why.text);
	api_level_blame(text, false, err);
	return (NULL);
}

/* Each text that quotes the reason says that the stream is offline, so the store's own word for that is left out. */
static void
set_offline(struct js_stream *s, const char *why)
{
	struct str prefix = STR("offline: ");

	if (str_starts(str_of(why), prefix))
		why += prefix.n;
	log_error("stream " STREAM_FMT " is offline: %s", STREAM_ARG(s), why);
	s->offline = must_have(strdup(why));
	s->config = must_alloc(sizeof(*s->config));
	s->config->name = s->name;
	s->config->storage = s->lane->index;
}

/* Or another stream could take them, and both would store each message once this one is back. */
static void
claim_subjects(struct js_stream *s)
{
	uint64_t key = blame_key(s->blame, STR(" configuration"));
	struct err err;

	if (blame_reason(key) != NULL)
		return;
	blame_track(key, WORK_LOAD);
	s->claimed = read_config(s->stored, &err);
	for (unsigned i = 0; s->claimed != NULL && i < s->claimed->subjects.n; i++)
		must(filter_tree_add(&s->account->subjects, s->claimed->subjects.list[i], s, &s->subjects));
}

static void
complete_load(struct js_stream *s)
{
	configure_store(s);
	tasks_load(s);
	news_load(s);
	batches_load(s);
	js_stream_touch(s);
	recount(s);
	if (s->retention_waited)
		retention_review(s);
}

static void
fail_load(struct js_stream *s, const char *why)
{
	timer_stop(&s->lane->timers, &s->expiry);
	schedules_free(s);
	set_config(s, NULL);
	s->limits = (struct stream_limits){ .max_bytes = 0 };
	s->transform = s->republish = NULL;
	s->schedules = NULL;
	count_bytes(s, 0);
	set_offline(s, why);
}

static void
load_more(struct timer *t)
{
	struct js_stream *s = OWNER_OF(t, struct stream_loading, timer)->stream;
	struct err err;
	enum result result;

	js_stream_at_work(s, WORK_LOAD);
	if ((result = consumers_load(s, &s->loading->consumers, &err)) == RESULT_OK)
		STEPS_UNIT(result = news_prefetch(s));
	if (result == RESULT_OK)
		result = s->loading->sequel(s, &s->loading->cursor);
	if (is_unfinished(result)) {
		timer_resume(&js_memory_lane(s->js)->background, t, result, s->js->now);
		return;
	}
	end_loading(s);
	if (result == RESULT_OK)
		STEPS_UNIT(complete_load(s));
	else
		STEPS_UNIT(fail_load(s, err.text));
}

/* Meanwhile it holds its name, its subjects and its storage, and is busy. */
static void
begin_loading(struct js_stream *s)
{
	s->loading = must_alloc(sizeof(*s->loading));
	*s->loading = (struct stream_loading){ .stream = s, .timer.fire = load_more };
	s->js->loading_streams++;
}

static void
load_rest_later(struct js_stream *s, const struct consumers_loading *so_far)
{
	begin_loading(s);
	s->loading->consumers = *so_far;
	js_stream_touch(s);
	recount(s);
	timer_resume(&js_memory_lane(s->js)->background, &s->loading->timer, RESULT_AGAIN, s->js->now);
}

static enum result
load_first_consumers(struct js_stream *s, struct consumers_loading *l, struct err *err)
{
	uint64_t phase = steps_begin_item();
	enum result result = consumers_load(s, l, err);

	steps_end_item(phase);
	if (!is_unfinished(result))
		id_table_free(&l->ids);
	return (result);
}

static void
load(struct js_stream *s)
{
	struct consumers_loading consumers = { .stage = 0 };
	const char *blamed = blame_reason(s->blame);
	struct stream_config *c = NULL;
	struct err err;
	enum result result;

	if (blamed != NULL || (blamed = blame_reason(blame_key_of_file(s->lane->index, stream_uid(s->stored)))) != NULL) {
		set_offline(s, blamed);
		STEPS_UNIT(claim_subjects(s));
		return;
	}
	js_stream_at_work(s, WORK_LOAD);
	STEPS_UNIT(c = read_config(s->stored, &err));
	if (c == NULL || (result = load_first_consumers(s, &consumers, &err)) == RESULT_ERROR) {
		stream_config_free(c);
		set_offline(s, err.text);
		return;
	}
	STEPS_UNIT(set_config(s, c));
	if (result == RESULT_OK)
		STEPS_UNIT(result = news_prefetch(s));
	if (result != RESULT_OK)
		load_rest_later(s, &consumers);
	else
		STEPS_UNIT(complete_load(s));
}

struct js_stream *
js_stream_load(struct js_account *a, struct lane *lane, struct stream *stored, load_sequel *sequel)
{
	struct js_stream *s = js_stream_find(a, stream_name(stored));

	if (s != NULL) {
		log_error("stream " STREAM_FMT " exists in files and in memory", STREAM_ARG(s));
		return (NULL);
	}
	s = js_stream_new(a, lane, stored);
	load(s);
	if (s->loading != NULL)
		s->loading->sequel = sequel;
	return (s);
}

void
js_stream_drop_filters(struct js_stream *s)
{
	STEPS_UNIT(consumers_drop_filters(s));
	requests_drop_lookups(&s->requests);
	tasks_drop_filter(s);
}

/* Its tasks need all consumers, so they stop here and go on at the next load. */
enum result
js_stream_prepare_unload(struct js_stream *s, bool ends)
{
	enum result result;

	if (s->loading == NULL)
		begin_loading(s);
	timer_stop(&js_memory_lane(s->js)->background, &s->loading->timer);
	if ((result = consumers_unload(s, ends)) == RESULT_OK && !ends)
		STEPS_UNIT(result = lane_flush(s->lane));
	return (result);
}

void
js_stream_unload(struct js_stream *s)
{
	consumers_keep_counts(s);
	(void)lane_flush(s->lane);
	stream_tell(s->stored, NULL, NULL);
	js_stream_free(s);
}

/* ---- proposals ---- */

static void
track_catalogue(const struct js_stream *s)
{
	if (s->lane->index == STORAGE_FILE)
		s->account->commit = s->account->catalogue_commit = s->lane->open;
}

void
js_stream_restored(struct js_stream *s)
{
	track_catalogue(s);
	advise_stream(s, ACTION_CREATE);
}

int
js_stream_record_create(struct proposal *p, struct api_failure *why)
{
	const struct stream_config *c = p->setup.config;
	const struct js_account *a = p->setup.account;
	struct stream_identity id = { .account = a->name, .name = c->name, .created = p->time,
		.first_seq = c->first_seq };
	const char *blamed = blame_reason(blame_key(a->blame, c->name));
	struct err err, ignored;

	if (blamed != NULL) /* natsd-js died before the creation was durable */
		return (api_fail(why, API_STREAM_OFFLINE_REASON, blamed, NULL));
	if (stream_create(js_account_lane(a, c)->store, &id, &p->setup.stored, &err) == RESULT_OK) {
		if (js_stream_store_config(p->setup.stored, c, &err) == RESULT_OK)
			return (0);
		(void)stream_delete(p->setup.stored, &ignored);
	}
	log_error("stream create failed for '%s > " STR_FMT "': %s", a->name.p, STR_ARG(c->name),
	    err.text);
	return (api_fail(why, API_STREAM_CREATE, "error creating store for stream", NULL));
}

void
js_stream_apply_create(struct proposal *p)
{
	struct js_account *a = p->setup.account;

	p->stream = js_stream_new(a, js_account_lane(a, p->setup.config), p->setup.stored);
	set_config(p->stream, p->setup.config);
	configure_store(p->stream);
	track_catalogue(p->stream);
	advise_stream(p->stream, ACTION_CREATE);
}

int
js_stream_record_update(struct proposal *p, struct api_failure *why)
{
	struct err err;

	if (js_stream_store_config(p->stream->stored, p->setup.config, &err) != RESULT_OK)
		return (api_fail(why, API_STREAM_UPDATE, err.text, NULL));
	return (0);
}

void
js_stream_apply_update(struct proposal *p)
{
	struct js_stream *s = p->stream;
	bool new_retention = s->config->retention != p->setup.config->retention;

	set_config(s, p->setup.config);
	configure_store(s);
	track_catalogue(s);
	task_enforce_limits(s, NULL);
	if (new_retention)
		retention_changed(s);
	advise_stream(s, ACTION_MODIFY);
}

int
js_stream_record_delete(struct proposal *p, struct api_failure *why)
{
	uint64_t file_key = blame_key_of_file(p->stream->lane->index, stream_uid(p->stream->stored));
	struct js_consumer *c;
	struct err err;

	STEPS_UNIT(NAME_LIST_FOREACH(c, &p->stream->consumers) consumer_catch_up_at_once(c));
	js_stream_drop_filters(p->stream);
	if (stream_delete(p->stream->stored, &err) != RESULT_OK)
		return (api_fail(why, API_STREAM_DELETE, err.text, NULL));
	blame_forget(file_key);
	blame_forget(p->stream->blame);
	return (0);
}

void
js_stream_apply_delete(struct proposal *p)
{
	struct js_consumer *c;

	p->stream->stored = NULL;
	STEPS_UNIT(NAME_LIST_FOREACH(c, &p->stream->consumers) consumer_announce_deletion(c)); /* see consumers_shed */
	track_catalogue(p->stream);
	advise_stream(p->stream, ACTION_DELETE);
	STEPS_UNIT(js_stream_free(p->stream));
	p->stream = NULL;
}

/* ---- for the other parts ---- */

enum result
js_stream_flush(struct js_stream *s, struct str key, struct str value)
{
	struct err err;
	enum result r = value.n > 0 ? stream_put(s->stored, key, value, &err) :
					    stream_unset(s->stored, key, &err);

	if (r == RESULT_OK)
		js_stream_bar_bypass(s);
	if (r == RESULT_OK || r == RESULT_NONE)
		return (RESULT_OK);
	if (is_unfinished(r) || store_failure(s->lane->store) != NULL)
		return (WAIT_ROOM);
	/* Replies that depend on this state are in the outbox: the commit must not happen. */
	if (stream_fenced(s->stored) == NULL)
		fatal("stream " STREAM_FMT ": state cannot be stored: %s", STREAM_ARG(s), err.text);
	return (RESULT_OK); /* proposals were refused beforehand: consumer_record_progress */
}

static void
read_labels(struct js_stream *s)
{
	struct str value;

	if (stream_get(s->stored, STREAM_LABELS_KEY, &value) == RESULT_OK)
		(void)stored_features_cut(&value, &s->labels, NULL);
}

enum result
js_stream_flush_label(struct js_stream *s, unsigned feature, bool used)
{
	static const char consumer_head[STORED_HEAD_BYTES];
	struct buf value = BUF_UNBOUNDED;
	unsigned labels;

	if (s->loading != NULL) /* it may not have come to that key yet */
		read_labels(s);
	labels = used ? s->labels | feature : s->labels & ~feature;
	if (labels == s->labels)
		return (RESULT_OK);
	if (labels != 0) {
		must(buf_add(&value, consumer_head, sizeof(consumer_head)));
		must(stored_features_add(&value, labels));
	}
	if (js_stream_flush(s, STREAM_LABELS_KEY, buf_str(&value)) == RESULT_OK)
		s->labels = labels;
	buf_free(&value);
	return (s->labels == labels ? RESULT_OK : WAIT_ROOM);
}

struct reading {
	struct str prefix;
	key_reader *read;
	void *arg;
	struct arena memory;
	struct buf stale; /* struct str */
};

static bool
read_key(void *arg, struct str key, struct str value)
{
	struct reading *r = arg;

	if (!r->read(r->arg, (struct str){ key.p + r->prefix.n, key.n - r->prefix.n }, value)) {
		key = must_copy(&r->memory, key);
		must(buf_add(&r->stale, &key, sizeof(key)));
	}
	return (true);
}

enum result
js_stream_read_keys_from(struct js_stream *s, struct str prefix, struct stream_keys_cursor *cursor, key_reader *read,
    void *arg)
{
	struct reading r = { .prefix = prefix, .read = read, .arg = arg, .stale = BUF_UNBOUNDED };
	enum result result = stream_keys_from(s->stored, prefix, cursor, read_key, &r);
	const struct str *stale = (const void *)r.stale.data;

	for (size_t n = r.stale.len / sizeof(*stale); n > 0 && lane_has_room(s->lane, 0); n--)
		(void)js_stream_flush(s, stale[n - 1], STR_NONE);
	arena_free(&r.memory);
	buf_free(&r.stale);
	return (is_unfinished(result) ? result : RESULT_OK);
}

void
js_stream_read_keys(struct js_stream *s, struct str prefix, key_reader *read, void *arg)
{
	(void)js_stream_read_keys_from(s, prefix, NULL, read, arg);
}

struct js_stream *
api_stream(struct api_call *c)
{
	struct js_stream *s = c->rq->stream;

	if (s == NULL)
		api_refuse(c, API_STREAM_NOT_FOUND);
	else if (s->offline != NULL)
		api_fail(&c->why, API_STREAM_OFFLINE_REASON, s->offline, NULL);
	else
		return (s);
	return (NULL);
}

const struct name_list *
js_walk_children(void *item, unsigned depth)
{
	return (depth == 1 ? &((struct js_account *)item)->streams : &((struct js_stream *)item)->consumers);
}

void
js_stream_identity(int64_t created, char out[NAME_SHORT])
{
	char text[JSON_WHEN_MAX];

	name_hash(time_text(created, text), out);
}

void
api_reply_identity(struct api_call *c, int64_t created)
{
	char identity[NAME_SHORT];

	js_stream_identity(created, identity);
	(void)snprintf(c->headers, sizeof(c->headers), "NATS/1.0\r\n" STREAM_IDENTITY ": %s\r\n\r\n", identity);
}

static uint32_t
random_below(void *ctx, uint32_t n)
{
	(void)ctx;
	return ((uint32_t)(random_u64() % n));
}

bool
js_transform(const struct transform *t, struct str *subject, struct arena *memory)
{
	size_t room = transform_room(t, subject->n);
	char *text = must_have(arena_get(memory, room + 1));
	struct wr out = wr_of(text, room);

	if (!transform_match(t, *subject, &(struct chance){ .below = random_below }, &out) ||
	    wr_end(&out) != 0)
		return (false);
	*subject = (struct str){ text, wr_len(&out) };
	return (true);
}
