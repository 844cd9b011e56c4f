#include "config.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/message/ctl.h"
#include "common/ring/shm.h"
#include "natsd-js/stream/js_stream.h"
#include "tests/fuzz/js/rig_priv.h"
#include "tests/support/disk_memory.h"

#define DISK_BYTES (UINT64_C(8) << 30)
#define MONO_ORIGIN (100000000 * NS_PER_S) /* ahead of the real clock, so that no wait for a thread times out */
#define WALL_ORIGIN (1900000000 * NS_PER_S)
#define SETTLE_NS (60 * NS_PER_S)
#define TURN_NS (100 * NS_PER_US)
#define BUSY_TURNS_MAX 200000u /* in a row, each without a time to sleep */

static struct {
	struct rig_setup setup;
	struct hub hub;
	struct disk *files, *memory;
	struct disk_ops lasting_ops;
	void (*free_disk)(struct disk *);
	char index[256];
	void *outbox;
	unsigned busy_turns;
} rig;

static _Atomic int64_t elapsed;

static void
need(bool success, const struct err *err)
{
	if (!success)
		bug("the rig: %s", err->text);
}

/* ---- what is replaced ---- */

struct mono
mono_now(void)
{
	return ((struct mono){ MONO_ORIGIN + ++elapsed });
}

struct wall
wall_now(void)
{
	return ((struct wall){ WALL_ORIGIN + ++elapsed });
}

typeof(lane_open) real_lane_open __asm__("__real_lane_open"), wrap_lane_open __asm__("__wrap_lane_open");

struct lane *
wrap_lane_open(struct hub *hub, unsigned index, struct disk *disk, struct store_options o, void *memory, size_t bytes,
    struct err *err)
{
	o.thread = false;
	o.reserve = 1;
	if (rig.setup.tiny) {
		o.block_bytes = 4096;
		o.large_bytes = 2048;
		o.unread_least = 2;
		o.read_cache = o.subject_cache = o.id_cache = o.index_base = 2048;
		o.recount_at_open = 4;
	}
	return (real_lane_open(hub, index, disk, o, memory, bytes, err));
}

/* No request may damage a store, or take a stream or consumer offline. */
static void
on_log(enum log_level level, int64_t wall_ns, const char *line, void *arg)
{
	bool is_full = strstr(line, "out of storage") != NULL || strstr(line, "resource limits exceeded for server") != NULL;
	bool is_finding = level == LOG_LVL_FATAL || (level == LOG_LVL_ERROR && !is_full);

	(void)wall_ns;
	(void)arg;
	if (is_finding || getenv("NATSD_TRACE") != NULL)
		(void)fprintf(stderr, "log: %s\n", line);
	if (is_finding)
		abort();
}

/* ---- disks ---- */

static void
keep_disk(struct disk *disk)
{
	(void)disk;
}

/* JetStream frees its disks when it closes, and these have to outlive that. */
static struct disk *
lasting(struct disk *disk)
{
	rig.lasting_ops = *((struct disk *)must_have(disk))->ops;
	rig.free_disk = rig.lasting_ops.free;
	rig.lasting_ops.free = keep_disk;
	disk->ops = &rig.lasting_ops;
	return (disk);
}

static void
make_index_folder(void)
{
	(void)snprintf(rig.index, sizeof(rig.index), "%s/natsd-fuzz-XXXXXX", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
	if (mkdtemp(rig.index) == NULL)
		bug("the rig cannot make %s", rig.index);
}

static void
remove_index_folder(void)
{
	DIR *dir = must_have(opendir(rig.index));

	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
		(void)unlinkat(dirfd(dir), entry->d_name, 0);
	(void)closedir(dir);
	(void)rmdir(rig.index);
}

/* ---- lives ---- */

static void
start_js(void)
{
	struct jetstream_storage storage = { .files = rig.files, .memory = rig.memory, .index = rig.index, .outbox = rig.outbox,
		.outbox_bytes = HUB_OUTBOX_BYTES, .owners = 1 };
	struct err err;

	rig.hub.life++;
	need((rig.hub.js = jetstream_open(&rig.hub, &storage, &err)) != NULL, &err);
	jetstream_catalogue(rig.hub.js);
	while (is_unfinished(jetstream_announce(rig.hub.js)))
		;
}

static void
start_server(void)
{
	struct err err;
	int fd;

	need((fd = shm_make("outbox", HUB_OUTBOX_BYTES, &err)) != -1, &err);
	need((rig.outbox = shm_map(fd, HUB_OUTBOX_BYTES, true, &err)) != NULL, &err);
	(void)close(fd);
	rig.memory = lasting(disk_memory(DISK_BYTES));
	start_js();
}

static void
end_server(bool shutdown)
{
	jetstream_close(rig.hub.js, shutdown);
	front_reset();
	shm_unmap(rig.outbox, HUB_OUTBOX_BYTES);
	rig.free_disk(rig.memory);
}

static void
configure(struct options *o)
{
	struct access_account *global;
	struct err err;

	need(options_init(o, &err) == 0, &err);
	o->jetstream = true;
	o->js_max_memory = o->js_max_store = rig.setup.max_store;
	o->js_slice_steps = rig.setup.tiny ? STEPS_SLICE / 20 : STEPS_SLICE;
	need(option_set_string(o, options_row("server_name"), STR("rig"), &err) == 0, &err);
	need(option_set_string(o, options_row("js_key"), rig.setup.encrypted ? STR("secret") : STR(""), &err) == 0, &err);
	global = &o->access->accounts[0];
	global->jetstream.enabled = true;
	global->jetstream.tiers[0].max_memory = global->jetstream.tiers[0].max_store = rig.setup.account_max_store;
}

static void
make_accounts(void)
{
	struct err err;
	int fd;

	need((fd = account_table_make(&err)) != -1, &err);
	need((rig.hub.accounts = account_table_attach(fd, false, &err)) != NULL, &err);
	(void)close(fd);
}

void
rig_begin(const struct rig_setup *setup)
{
	log_to_function(on_log, NULL);
	if (rig.hub.accounts == NULL)
		make_accounts();
	rig.setup = *setup;
	rig.hub.life = 0;
	elapsed = 0;
	configure(&rig.hub.options);
	make_index_folder();
	rig.files = lasting(disk_memory(DISK_BYTES));
	start_server();
}

void
rig_restart(enum rig_restart how)
{
	struct disk *image = how == RIG_KILL ? disk_memory_copy(rig.files) : NULL;

	if (how == RIG_RESTART_JS) {
		jetstream_close(rig.hub.js, false);
		front_forget_js();
		start_js();
		return;
	}
	end_server(how == RIG_STOP);
	if (how == RIG_KILL) {
		rig.free_disk(rig.files);
		rig.files = lasting(image);
	}
	start_server();
}

void
rig_end(void)
{
	end_server(false);
	rig.free_disk(rig.files);
	remove_index_folder();
	options_free(&rig.hub.options);
}

struct js_account *
rig_account(void)
{
	return (id_table_get(&rig.hub.js->account_by_id, ACCOUNT_GLOBAL));
}

/* ---- turns ---- */

int
rig_turn(void)
{
	int sleep_ms;

	elapsed += TURN_NS;
	steps_begin_turn(js_slice_steps(&rig.hub.options));
	front_feed(&rig.hub);
	sleep_ms = jetstream_turn(rig.hub.js);
	steps_end_turn();
	if (front_has_input())
		sleep_ms = 0;
	rig.busy_turns = sleep_ms == 0 ? rig.busy_turns + 1 : 0;
	if (rig.busy_turns > BUSY_TURNS_MAX)
		bug("natsd-js spins");
	return (sleep_ms);
}

static bool
is_settled(void)
{
	const struct js_stream *s;

	NAME_LIST_FOREACH(s, &rig_account()->streams)
		if (js_stream_is_busy(s))
			return (false);
	return (front_unfinished() == 0);
}

void
rig_settle(void)
{
	int64_t deadline = elapsed + SETTLE_NS;

	for (int sleep_ms = rig_turn(); !is_settled(); sleep_ms = rig_turn())
		if (atomic_fetch_add(&elapsed, sleep_ms * NS_PER_MS) > deadline)
			bug("natsd-js stalls with %zu unfinished requests", front_unfinished());
}

void
rig_wait(int64_t ns)
{
	for (int64_t end = elapsed + ns; elapsed < end;)
		elapsed += earlier_of(rig_turn() * NS_PER_MS, ns);
}
