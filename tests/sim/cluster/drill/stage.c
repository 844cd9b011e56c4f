/*
 * The servers on which a drill runs.
 */
#include "config.h"

#include "tests/sim/cluster/drill/drill.h"
#include "tests/sim/cluster/model/consensus.h"

#define LOOK_NS (20 * MS)

static struct cluster_setup of_seed;
static struct tuning tuning_of_seed;
static bool has_usual_sizes;

/* ---- options and logs ---- */

static void
configure(struct options *o, unsigned start)
{
	struct options usual = *o;

	of_seed.configure(o, start);
	if (has_usual_sizes) {
		o->js_slice_steps = usual.js_slice_steps;
		o->js_max_catchup = usual.js_max_catchup;
		o->js_meta_compact = o->raft_compact_count = o->memory_limit = 0;
		o->js_sync_interval = 0;
		o->js_threads = 1;
		o->ring_bytes = 16 * MIB;
		o->write_cache = usual.write_cache;
		o->write_cache_age = usual.write_cache_age;
	}
	if (drill.adjust != NULL)
		drill.adjust(o);
}

void
usual_sizes(void)
{
	has_usual_sizes = true;
	lockstep->tuning = (struct tuning){ .preempt_permille = tuning_of_seed.preempt_permille, .step_ns = tuning_of_seed.step_ns };
}

void
use_short_slices(struct options *o)
{
	o->js_slice_steps = 20;
}

void
without_key(struct options *o)
{
	if (option_set_string(o, options_row("js_key"), STR(""), NULL) != 0 ||
	    option_set_string(o, options_row("js_prev_key"), STR(""), NULL) != 0)
		lockstep_fail("no memory");
}

static void
note_line(const struct program *p, struct str line)
{
	drill.log = text_of("%s%s " STR_FMT "\n", drill.log, p->server->label, STR_ARG(line));
}

/* The supervisor's code for rings runs in the simulator. */
static void
trace_own_line(enum log_level level, int64_t wall_ns, const char *line, void *unused)
{
	(void)level;
	(void)wall_ns;
	(void)unused;
	trace(NULL, "a supervisor logs: %s", line);
}

static void
judge_warning(const struct program *p, struct str line)
{
	if (!drill.has_damage)
		judge_log(p, line);
}

static bool
take_line(const char *words)
{
	for (struct str rest = str_of(drill.log); rest.n > 0;) {
		struct str line = str_cut(&rest, '\n');

		if (text_shows(text_of(STR_FMT, STR_ARG(line)), words)) {
			drill.log = line.p + line.n + 1;
			return (true);
		}
	}
	return (false);
}

void
await_log(const char *words)
{
	int64_t deadline = now() + RECOVERY_NS;
	bool is_logged;

	while (!(is_logged = take_line(words)) && now() < deadline)
		fiber_sleep(5 * LOOK_NS);
	confirm(is_logged, text_of("the log shows \"%s\", but it has %s", words, drill.log));
}

/* ---- all servers ---- */

static void
clear_server(struct server *s)
{
	if (s->up)
		server_kill(s);
	s->index = (unsigned)(s - servers);
	s->name = s->label = text_of("n%u", s->index + 1);
	s->incapable = 0;
	s->account_without_js = 0;
	s->had_disk_fault = s->had_failed_reads = false;
	for (unsigned i = 0; i < PROGRAMS_EACH; i++) {
		if (s->programs[i].server == NULL)
			program_init(&s->programs[i], s, i);
		s->programs[i].may_die = false;
		s->programs[i].armed_lives = 0;
		*disk_faults_of(&s->programs[i]) = (struct disk_faults){ .hung = false };
	}
	machine_of(s)->wall_offset_ns = WALL_ORIGIN - TIME_ORIGIN;
	machine_of(s)->sync_ns = cluster.sync_ns;
	machine_of(s)->volume_bytes = cluster.volume_bytes;
	machine_of(s)->beyond_quota = 0;
	volume_wipe(s);
}

void
stage_clear(void)
{
	if (of_seed.configure == NULL) {
		of_seed = cluster;
		tuning_of_seed = lockstep->tuning;
		log_to_function(trace_own_line, NULL);
	}
	cluster = of_seed;
	cluster.configure = configure;
	cluster.has_logged = note_line;
	cluster.has_warned = judge_warning;
	cluster.must_rest = false;
	lockstep->tuning = tuning_of_seed;
	has_usual_sizes = false;
	for (struct server *s = servers; s < servers + SERVERS_MAX; s++)
		clear_server(s);
	consensus_forget();
}

static void
await_health(void)
{
	int64_t deadline = now() + RECOVERY_NS;
	const char *wrong;

	while ((wrong = servers_are_healthy()) != NULL && now() < deadline)
		fiber_sleep(5 * LOOK_NS);
	confirm(wrong == NULL, text_of("the servers become healthy, but %s", wrong == NULL ? "" : wrong));
}

void
stage_start(unsigned count)
{
	cluster.servers = count;
	for (unsigned i = 0; i < count; i++)
		server_start(&servers[i]);
	if (count == 1) {
		await_ready(servers);
		return;
	}
	await_health();
	(void)api_soon("STREAM.NAMES", "", "");
	fiber_sleep(STALE_NS); /* the meta leader places nothing on a server before its first report */
}

void
stage_stop(void)
{
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		if (s->up)
			server_stop(s);
}

/* ---- one server ---- */

void
await_ready(struct server *s)
{
	for (int64_t deadline = now() + RECOVERY_NS; !server_is_ready(s) && now() < deadline;)
		fiber_sleep(LOOK_NS);
	confirm(server_is_ready(s), text_of("%s starts", s->label));
	fiber_sleep(LOOK_NS); /* for its subscriptions */
}

void
start(struct server *s)
{
	server_start(s);
	await_ready(s);
}

void
restart(struct server *s)
{
	program_stop(&s->programs[JS], true);
	await_ready(s);
}

void
crash(struct server *s)
{
	program_kill(&s->programs[JS]);
	await_ready(s);
}

void
await_checkpoint(void)
{
	fiber_sleep(3 * SECONDS);
}

const char *
js_path(const struct server *s, const char *name)
{
	return (volume_path(&s->programs[JS], name));
}

void
await_report(struct server *s, uint32_t parts, const char *words)
{
	int64_t deadline = now() + RECOVERY_NS;
	const char *text;

	while (!text_shows(text = front_report(s, parts, PATIENCE_NS), words) && now() < deadline)
		fiber_sleep(5 * LOOK_NS);
	confirm_text(text_of("a report of %s", s->label), text, words);
}

/* ---- leaders ---- */

static struct server *
server_named(const char *name)
{
	struct server *s = servers;

	while (s < servers + cluster.servers - 1 && strcmp(s->name, name) != 0)
		s++;
	confirm(strcmp(s->name, name) == 0, text_of("the leader \"%s\" is a server", name));
	return (s);
}

struct server *
leader_of(const char *info_verb)
{
	return (cluster.servers == 1 ? servers : server_named(reply_text(api_soon(info_verb, "", "'leader'"), "cluster.leader")));
}

struct server *
meta_leader(void)
{
	struct server *any = other_than(NULL, NULL);

	await_report(any, QUERY_STATS, "'leader':'n");
	return (server_named(json_string_value(member_at(server_report(any, QUERY_STATS), "meta.leader"))));
}

struct server *
other_than(const struct server *a, const struct server *b)
{
	struct server *s = servers;

	while (s == a || s == b || !s->up)
		s++;
	return (s);
}

void
change_leader(const char *kind, const char *name)
{
	const char *info = text_of("%s.INFO.%s", kind, name), *old = leader_of(info)->name;

	(void)api(text_of("%s.LEADER.STEPDOWN.%s", kind, name), "", "");
	(void)api_soon(info, "", text_of("'leader' !'leader':'%s'", old));
	fiber_sleep(STALE_NS);
}

void
lead_from(const char *kind, const char *name, const struct server *s)
{
	const char *info = text_of("%s.INFO.%s", kind, name);

	if (leader_of(info) != s)
		(void)api_soon(text_of("%s.LEADER.STEPDOWN.%s", kind, name), text_of("{'placement':{'preferred':'%s'}}", s->name), "");
	(void)api_soon(info, "", text_of("'leader':'%s'", s->name));
	fiber_sleep(STALE_NS);
}

struct server *
server_without(const char *stream)
{
	const char *info = state_soon(stream, "'leader'")->packet->payload.p;
	struct server *s = servers;

	while (text_shows(info, text_of("'%s'", s->name)))
		s++;
	return (s);
}

const char *
on_server(const struct server *s)
{
	return (text_of("'placement':{'tags':['zone:%s']}", s->label));
}
