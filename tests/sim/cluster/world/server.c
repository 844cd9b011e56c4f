#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/disk/disk_shm.h"
#include "common/message/account_table.h"
#include "common/ring/shm.h"
#include "common/ring/shm_object.h"
#include "natsd-supervisor/children/rings.h"
#include "tests/sim/cluster/world/server.h"
#include "tests/sim/cluster/world/trace.h"

#define MEMORY_BYTES ((int64_t)1 << 30)
#define STOP_PATIENCE_NS (10 * SECONDS)

struct cluster_setup cluster;
struct server servers[SERVERS_MAX];

static struct err err;

static void
need(bool success)
{
	if (!success)
		lockstep_fail(err.text);
}

const char *
account_name(uint32_t account)
{
	static const char *const names[] = { "", "$G", "$SYS", "A", "B", "C", "D" };

	return (names[account]);
}

/* ---- the start ---- */

static void
set_text(struct options *o, const char *field, const char *text)
{
	need(option_set_string(o, options_row(field), str_of(text), &err) == 0);
}

static void
make_options(struct server *s)
{
	struct options *o = &s->options;

	need(options_init(o, &err) == 0);
	o->generation = 1;
	o->jetstream = true;
	o->js_cluster_size = cluster.servers > 1 ? cluster.servers : 0;
	o->js_max_memory = MEMORY_BYTES;
	o->js_max_store = cluster.volume_bytes / 4 * 3;
	o->js_info_queue_limit = o->js_request_queue_limit;
	o->start_wall_ns = o->config_load_wall_ns = now() + machine_of(s)->wall_offset_ns;
	free(o->server_id);
	o->server_id = text_of("N%u%054u", s->index + 1, s->starts);
	set_text(o, "server_name", s->name);
	set_text(o, "cluster_name", cluster.servers > 1 ? "sim" : "");
	set_text(o, "store_dir", "/store");
	cluster.configure(o, s->starts);
}

static void
make_accounts(struct server *s)
{
	struct account_table *table;

	need((s->accounts = account_table_make(&err)) != -1);
	need((table = account_table_attach(s->accounts, true, &err)) != NULL);
	for (uint32_t id = FIRST_CLIENT_ACCOUNT; id < FIRST_CLIENT_ACCOUNT + CLIENT_ACCOUNTS;
	    id++) {
		struct str name = str_of(account_name(id));
		struct access_account *a = access_add_account(s->options.access, name, &err);

		if (a == NULL || account_table_add(table, name, &err) != id)
			lockstep_fail(err.text);
		a->jetstream.enabled = id != s->account_without_js;
	}
	account_table_detach(table);
}

static void
make_shared_memory(struct server *s)
{
	unsigned roles = ROLE_FRONT | ROLE_JS | (cluster.servers > 1 ? ROLE_RAFT : 0);

	need((s->rings = rings_new(1, roles, (uint32_t)s->options.ring_bytes, &err)) != NULL);
	need((s->outbox = shm_make("outbox", HUB_KEPT_BYTES, &err)) != -1);
	need((s->memory_store = shm_object_make("memory streams", &err)) != -1);
	need(disk_shm_format(s->memory_store, &(uint64_t){ 2 * MEMORY_BYTES }) == 0);
}

void
server_start(struct server *s)
{
	trace(NULL, "%s starts", s->label);
	s->starts++;
	s->front_life++;
	make_options(s);
	make_accounts(s);
	make_shared_memory(s);
	s->up = true;
	router_server_up(s->index);
	front_start(s);
	for (unsigned i = JS; i <= (cluster.servers > 1 ? RAFT : JS); i++) {
		struct program *p = &s->programs[i];

		p->life = p->restarts = p->short_lives = 0;
		p->after_fault = false;
		program_start(p);
	}
}

bool
server_is_ready(const struct server *s)
{
	return (s->up && s->programs[JS].state == PROGRAM_UP && !s->programs[JS].stopping &&
	    (cluster.servers == 1 || s->programs[RAFT].state == PROGRAM_UP));
}

/* ---- reloads ---- */

struct access_jetstream *
server_limits(struct server *s, uint32_t account)
{
	struct access_account *a = s->options.access->accounts;

	while (!str_eq(a->name, str_of(account_name(account))))
		a++;
	return (&a->jetstream);
}

void
server_reload(struct server *s)
{
	trace(NULL, "%s reloads", s->label);
	s->options.generation++;
	program_reload(&s->programs[JS]);
	program_reload(&s->programs[RAFT]);
}

/* ---- the ends ---- */

static void
end(struct server *s, bool silently)
{
	s->up = s->is_lame = false;
	for (struct program *p = s->programs; p < s->programs + PROGRAMS_EACH; p++) {
		program_kill(p);
		p->state = PROGRAM_GONE;
	}
	front_stop(s);
	router_server_down(s->index, silently);
	rings_free(s->rings);
	close(s->accounts);
	close(s->outbox);
	close(s->memory_store);
	options_free(&s->options);
}

void
server_stop(struct server *s)
{
	int64_t deadline = now() + STOP_PATIENCE_NS;

	program_stop(&s->programs[JS], false);
	program_stop(&s->programs[RAFT], false);
	while (now() < deadline && (s->programs[JS].pid != 0 || s->programs[RAFT].pid != 0))
		fiber_sleep(5 * MS);
	front_announce_shutdown(s);
	fiber_sleep(5 * MS);
	end(s, false);
}

void
server_kill(struct server *s)
{
	end(s, false);
}

void
server_kill_front(struct server *s)
{
	front_stop(s);
	router_server_down(s->index, false);
	s->front_life++;
	program_meet_front(&s->programs[JS]);
	program_meet_front(&s->programs[RAFT]);
	router_server_up(s->index);
	front_start(s);
}

void
server_cut_power(struct server *s, struct dice *dice)
{
	end(s, true);
	volume_lose_unsynced(s, dice);
}

void
cluster_begin(const struct cluster_setup *setup)
{
	cluster = *setup;
	for (unsigned i = 0; i < cluster.servers; i++) {
		struct server *s = &servers[i];

		s->index = i;
		s->name = s->label = text_of("n%u", i + 1);
		program_init(&s->programs[JS], s, JS);
		program_init(&s->programs[RAFT], s, RAFT);
		machine_of(s)->wall_offset_ns = WALL_ORIGIN - TIME_ORIGIN;
		machine_of(s)->sync_ns = cluster.sync_ns;
		machine_of(s)->volume_bytes = machine_of(s)->free_bytes = cluster.volume_bytes;
		machine_of(s)->free_inodes = VOLUME_INODES;
	}
}
