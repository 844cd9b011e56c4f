#include "config.h"

#include <sys/param.h>

#include "common/disk/bounded_read.h"
#include "common/message/ctl.h"
#include "natsd-js/accounts.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/check.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/cluster/member_identity.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/dispatch/dispatch.h"
#include "natsd-js/dispatch/failover.h"
#include "natsd-js/dispatch/parallel.h"
#include "natsd-js/fault_log.h"
#include "natsd-js/jetstream.h"
#include "natsd-js/monitor.h"
#include "natsd-js/serve/request_queue.h"
#include "natsd-js/serve/repeats.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/markers.h"
#include "natsd-js/stream/quotes.h"
#include "natsd-js/stream/task.h"

#define FIRST_SEGMENT_BYTES (256u << 10)
#define MEMORY_OVERHEAD_MAX (UINT64_C(32) << 20)
#define MEMORY_OVERHEAD_MIN (UINT64_C(1) << 20)
#define LOG_HEADROOM_PART 16u /* of the free space, for the Raft entries that are in flight when the store is full */
#define LOG_HEADROOM_MAX (UINT64_C(32) << 20)
#define VOLUME_MIN (UINT64_C(32) << 20) /* a fuller disk gets no smaller sizes */

/* ---- opening and closing ---- */

static void
read_clocks(struct jetstream *js)
{
	js->now = mono_now().ns;
	js->wall = wall_now().ns;
	js->clocks_stale = false;
}

static int
open_lane(struct jetstream *js, enum storage storage, struct disk *disk, struct store_options o,
    const struct jetstream_storage *kept, struct err *err)
{
	size_t bytes = kept->outbox_bytes / STORAGES;
	struct lane *l;

	/* The caches without an option shrink with the others, which follow the memory limit. */
	o.id_cache = MIN(o.id_cache, (uint64_t)MAX(js->options->subject_cache, js->options->write_cache));
	o.read_cache = MIN(o.read_cache, o.id_cache / 4);
	o.scrub_ns = 3600 * NS_PER_S;
	o.recount_at_open = 10000;
	o.quotes = quotes_of;
	o.journal.commit_bytes = 128u << 20; /* an ordinary commit and the largest atomic batch, which may grow when it is decided */
	o.journal.first_bytes = MIN(FIRST_SEGMENT_BYTES, o.journal.segment_bytes);
	js->lanes[storage] =
	    lane_open(js->hub, storage, disk, o, (char *)kept->outbox + storage * bytes, bytes, err);
	LANE_FOREACH(l, js->lanes[storage])
		l->signals = &js->events;
	return (js->lanes[storage] == NULL ? -1 : 0);
}

/* No sync, no thread, and a small journal. */
static int
open_memory(struct jetstream *js, const struct jetstream_storage *storage, struct err *err)
{
	struct store_options o = store_options_default();
	uint64_t quarter = (uint64_t)js->options->js_max_memory / 4;

	store_options_fit_memory(&o, MAX(MEMORY_OVERHEAD_MIN, MIN(quarter, MEMORY_OVERHEAD_MAX)));
	o.journal.policy = JOURNAL_NONE;
	o.thread = false;
	o.in_memory = true;
	o.owners = storage->owners;
	if (open_lane(js, STORAGE_MEMORY, storage->memory, o, storage, err) != 0)
		return (err_wrap(err, "the store of memory streams"));
	js_memory_limit_open(js);
	return (0);
}

static int
open_files(struct jetstream *js, const struct jetstream_storage *storage, struct err *err)
{
	struct store_options o = store_options_default();
	struct coding_keys keys = { .cipher = CIPHER_NONE };
	int rc = coding_keys_configure(&keys, js->options->js_cipher, js->options->js_key,
	    js->options->js_prev_key, err);
	enum identity identity = IDENTITY_RECORDED;
	uint64_t space;

	if (js->options->js_sync_interval > 0) {
		o.journal.policy = JOURNAL_INTERVAL;
		o.journal.interval_ns = js->options->js_sync_interval;
	}
	o.write_cache = (uint64_t)js->options->write_cache / 2; /* one half fills, one is written */
	/* Two commits are in memory, each of up to a segment. */
	o.journal.segment_bytes =
	    journal_segment_for(options_budget(js->options, o.journal.segment_bytes, 64), o.journal.segment_bytes);
	o.subject_cache = (uint64_t)js->options->subject_cache;
	o.write_age_ns = js->options->write_cache_age;
	o.keys = keys.count > 0 ? &keys : NULL;
	o.in_place = true;
	o.owners = storage->owners;
	o.index = storage->index;
	o.done = *hub_bell(js->hub);
	if (disk_space(storage->files, DISK_ROOT, &space) == 0) {
		store_options_fit(&o, MAX(space, VOLUME_MIN));
		o.headroom = js->standalone ? 0 : MIN(MAX(space, VOLUME_MIN) / LOG_HEADROOM_PART, LOG_HEADROOM_MAX) - GROUP_RESERVE_BYTES;
	}
	if (rc == 0)
		rc = identity_check(storage->files, js->options, &identity, err);
	if (rc == 0)
		rc = open_lane(js, STORAGE_FILE, storage->files, o, storage, err);
	else
		disk_free(storage->files);
	if (rc == 0 && identity == IDENTITY_OUTDATED)
		identity_record(storage->files, js->options);
	js->has_unproven_name = identity == IDENTITY_UNPROVEN;
	js->key_id = coding_keys_id(&keys);
	coding_keys_wipe(&keys);
	return (rc);
}

static void
on_slow_read(void *arg)
{
	struct jetstream *js = arg;

	js_signal(js, WAIT_READ);
	doorbell_ring(hub_bell(js->hub));
}

struct jetstream *
jetstream_open(struct hub *hub, const struct jetstream_storage *storage, struct err *err)
{
	struct jetstream *js = must_alloc(sizeof(*js));

	js->hub = hub;
	js->options = hub_options(hub);
	js->standalone = js->options->js_cluster_size <= 0;
	js->api = &api_service;
	js->scratch = BUF_UNBOUNDED;
	pthread_mutex_init(&js->watch_lock, NULL);
	js->reply = BUF_INIT(FRAME_PAYLOAD_MAX / 2);
	TAILQ_INIT(&js->queues);
	TAILQ_INIT(&js->endpoint_list);
	if (storage->files != NULL && open_files(js, storage, err) != 0) {
		disk_free(storage->memory);
	} else if (open_memory(js, storage, err) == 0) {
		bounded_reads_notify(on_slow_read, js);
		parallel_start(js);
		repeats_load(js);
		if (js->lanes[STORAGE_FILE] != NULL)
			lane_use_bypass(js->lanes[STORAGE_FILE], js->lanes[STORAGE_MEMORY]);
		read_clocks(js);
		if (!js->standalone)
			cluster_new(js);
		jetstream_configured(js);
		if (js->cluster != NULL)
			cluster_start(js->cluster);
		js->serves_since = mono_now().ns;
		return (js);
	}
	jetstream_close(js, false);
	return (NULL);
}

void
jetstream_close(struct jetstream *js, bool shutdown)
{
	struct lane *files = js->lanes[STORAGE_FILE];
	bool is_flushed = true;
	struct js_account *a;
	struct js_stream *s;

	read_clocks(js);
	bounded_reads_notify(NULL, NULL);
	parallel_stop(js);
	js->announced = false; /* the front keeps the subscriptions for the next natsd-js */
	if (shutdown)
		NAME_LIST_FOREACH(a, &js->accounts)
			NAME_LIST_FOREACH(s, &a->streams)
				consumers_shut_down(s);
	/* Unloading forgets the state that a full disk or a failing journal refuses, so the output that depends on it must not leave. */
	if (files != NULL && (lane_lacks_space_for(files, USE_REQUEST) || store_failure(files->store) != NULL))
		STEPS_UNIT(is_flushed = lane_flush_all(files));
	if (js->cluster != NULL)
		cluster_stop(js->cluster);
	js_accounts_unload(js);
	requests_free(js);
	repeats_expire(js, TIMER_NEVER);
	js_accounts_free(js);
	if (js->cluster != NULL)
		cluster_free(js->cluster);
	jetstream_report_free(js);
	/* The memory lane commits first, as in a turn, and closes last: the memos are on its disk. */
	if (js->lanes[STORAGE_MEMORY] != NULL)
		lane_commit(js->lanes[STORAGE_MEMORY], js->now);
	if (!is_flushed)
		lane_abandon(files);
	else if (files != NULL)
		lane_close(files, shutdown);
	if (js->lanes[STORAGE_MEMORY] != NULL)
		lane_close(js->lanes[STORAGE_MEMORY], false);
	id_table_free(&js->endpoints);
	id_table_free(&js->watches);
	buf_free(&js->scratch);
	pthread_mutex_destroy(&js->watch_lock);
	buf_free(&js->reply);
	free(js);
}

/* ---- what the hub brings ---- */

void
jetstream_configured(struct jetstream *js)
{
	read_clocks(js);
	js_signal(js, WAIT_PEER);
	js_accounts_configure(js);
	if (js->cluster != NULL)
		meta_configure(js->cluster);
	if (js->announced)
		lane_commit(js->lanes[STORAGE_MEMORY], js->now); /* new subscriptions, at once */
}

void
jetstream_catalogue(struct jetstream *js)
{
	js->announced = false;
	jetstream_configured(js);
	endpoints_begin_announcing(js);
	js->announced = true;
}

enum result
jetstream_announce(struct jetstream *js)
{
	enum result result = endpoints_announce(js);

	if (result == RESULT_OK)
		STEPS_UNIT(js_accounts_want(js));
	return (result);
}

bool
jetstream_is_loading(const struct jetstream *js)
{
	return (js->loading_streams > 0 || (js->cluster != NULL && failover_keeps_interest(js)));
}

void
jetstream_account(struct jetstream *js, const struct frame_account *f)
{
	read_clocks(js);
	js_signal(js, WAIT_PEER);
	parallel_settle(js);
	if (f->what == FRAME_ACCOUNT_CHANGED)
		js_account_update(js, f->account);
	else
		leaf_link_changed(js, f);
}

void
jetstream_message(struct jetstream *js, const struct hub_request *rq)
{
	if (js->clocks_stale)
		read_clocks(js);
	if (rq->msg.tail.withdraws)
		js->front_withdraws = true;
	request_arrived(js, rq);
}

void
jetstream_heard(struct jetstream *js, const struct frame_heard *f)
{
	if (js->clocks_stale)
		read_clocks(js);
	js_signal(js, WAIT_PEER);
	parallel_settle(js);
	STEPS_UNIT(watch_report(js, f));
}

void
jetstream_group(struct jetstream *js, const struct frame_group *f)
{
	if (js->clocks_stale)
		read_clocks(js);
	js_signal(js, WAIT_PEER);
	if (js->cluster != NULL)
		cluster_take_frame(js->cluster, f);
	blame_nobody();
}

void
jetstream_nobody(struct jetstream *js, const struct frame_nobody *f)
{
	struct js_account *a = id_table_get(&js->account_by_id, f->account);
	struct ack_subject delivery;
	struct js_consumer *c;

	if (js->clocks_stale)
		read_clocks(js);
	parallel_settle(js);
	if (a == NULL)
		return;
	c = consumer_of_delivery(a, f->reply, &delivery);
	if (!f->denied && c != NULL)
		consumer_undelivered(c, f->to, &delivery);
	else if (f->denied && c != NULL && !c->standby)
		consumer_track_denial(c, &delivery);
	else if (f->denied && js->cluster != NULL)
		denials_forward(js->cluster, a, f->reply);
}

static void
on_expiry(void *arg, struct stream *stored)
{
	struct js_stream *s = stream_told_arg(stored);

	(void)arg;
	steps_take(1);
	if (s != NULL)
		markers_expiry_due(s);
}

/* The owners share one slice, and take turns at being first. */
static void
fire_timers(struct jetstream *js, struct lane *first, void (*fire)(struct lane *, int64_t))
{
	steps_begin_slice();
	for (unsigned i = 0; i < first->owners; i++)
		fire(lane_at(first, (js->turns + i) % first->owners), js->now);
}

static void
find_expiries(struct lane *l, int64_t now)
{
	store_see_clock(l->store, wall_now().ns);
	store_due(l->store, (struct mono){ now }, on_expiry, NULL);
}

static void
wake_waiters(struct jetstream *js, struct lane **lanes, unsigned events)
{
	if (js->events != 0)
		events |= atomic_exchange(&js->events, 0);
	requests_wake(js, events);
	steps_begin_slice();
	for (; *lanes != NULL; lanes++)
		lane_wake(*lanes, events, js->now);
}

/* A lock that another thread holds is released without a signal, perhaps within the same turn. */
static void
retry_after_failed_lock(struct jetstream *js)
{
	int64_t failed_at = bounded_lock_failed_at();

	if (failed_at != js->lock_failed_at || bounded_reads_are_stuck())
		disk_retry_soon(js);
	js->lock_failed_at = failed_at;
}

/* Each phase has a slice of its own, so that none starves another. */
int
jetstream_turn(struct jetstream *js)
{
	/* Memory first: a read that it answered must not run again behind a later write to a file. */
	struct lane *lanes[] = { js->lanes[STORAGE_MEMORY], js->lanes[STORAGE_FILE], NULL }, **l;
	int64_t due = TIMER_NEVER;
	unsigned events = 0;

	read_clocks(js);
	js->turns++;
	blame_alive(js->now);
	if (js->events != 0)
		wake_waiters(js, lanes, 0);
	steps_begin_slice();
	parallel_turn(js);
	repeats_expire(js, js->now);
	steps_begin_slice();
	requests_resume(js);
	for (l = lanes; *l != NULL; l++) {
		fire_timers(js, *l, find_expiries);
		fire_timers(js, *l, lane_fire_timers);
		fire_timers(js, *l, lane_fire_background);
	}
	retry_after_failed_lock(js);
	if (KILLPOINT_BUILD)
		jetstream_check_signals(js);
	for (l = lanes; *l != NULL; l++) {
		lane_commit(*l, js->now);
		events |= lane_events(*l);
	}
	wake_waiters(js, lanes, events);
	fault_log_turn(js);
	for (l = lanes; *l != NULL; l++)
		due = earlier_of(due, lane_due(*l, js->now));
	if (js->queues_due > 0)
		due = js->now;
	js->clocks_stale = true;
	if (KILLPOINT_BUILD)
		jetstream_check(js);
	if (bounded_reads_are_stuck()) /* the store's own slices would spin */
		due = MAX(due, js->now + NS_PER_MS);
	/* A timer at now + 1 only yields to the next turn, which must not sleep first. */
	return (due <= js->now + 1 ? 0 : (int)((due - js->now - 1) / NS_PER_MS) + 1);
}
