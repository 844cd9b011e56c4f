/*
 * Each fault is a function that runs in a fiber: it breaks something, holds, and repairs it.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/fault.h"
#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define DURATION_MAX_NS (10 * SECONDS)

struct fault_kind {
	const char *name;
	void (*run)(struct fault *);
	unsigned traits;
};

static unsigned active;
static uint64_t begun; /* kinds */
static bool keep_lasting;
static struct model_clocks clocks;
static bool is_claimed[SERVERS_MAX]; /* by a fault that stops and starts it */

void
announce(const struct fault *f, const char *detail)
{
	trace(NULL, "FAULT %u: %s %s %s", f->number, f->kind->name, f->server->label, detail);
}

void
hold(const struct fault *f)
{
	fiber_sleep(f->duration_ns);
	while (f->lasts && keep_lasting)
		fiber_sleep(100 * MS);
	trace(NULL, "FAULT %u ends", f->number);
}

/* ---- programs ---- */

static void
kill_js(struct fault *f)
{
	announce(f, "");
	program_kill(&f->server->programs[JS]);
}

static void
kill_raft(struct fault *f)
{
	announce(f, "");
	program_kill(&f->server->programs[RAFT]);
}

static void
restart_js(struct fault *f)
{
	announce(f, "");
	program_stop(&f->server->programs[JS], true);
}

static void
restart_raft(struct fault *f)
{
	announce(f, "");
	program_stop(&f->server->programs[RAFT], true);
}

/* The watchdog ends a long pause. */
static void
pause_program(struct fault *f)
{
	struct pace *pace = pace_of(f->program->process);

	announce(f, text_of("%s for %.3f s", role_name(f->program->role),
	    (double)f->duration_ns / 1e9));
	pace->paused_until = MAX(pace->paused_until, now() + f->duration_ns);
	fiber_sleep(f->duration_ns);
}

static void
slow_program(struct fault *f)
{
	int64_t lag = dice_scale(&f->dice, MS, 200 * MS);

	announce(f, text_of("%s by up to %" PRId64 " ms", role_name(f->program->role), lag / MS));
	pace_of(f->program->process)->lag_ns += lag;
	hold(f);
	pace_of(f->program->process)->lag_ns -= lag;
}

/* ---- servers ---- */

bool
claim(const struct fault *f)
{
	if (is_claimed[f->server->index])
		return (false);
	is_claimed[f->server->index] = true;
	announce(f, "");
	return (true);
}

void
start_again(const struct fault *f)
{
	hold(f);
	server_start(f->server);
	is_claimed[f->server->index] = false;
}

static void
stop_server(struct fault *f)
{
	if (!claim(f))
		return;
	server_stop(f->server);
	start_again(f);
}

static void
kill_server(struct fault *f)
{
	if (!claim(f))
		return;
	server_kill(f->server);
	start_again(f);
}

/* A consumer without peers delivers before its commit is synced (docs/storage.md), which a failing disk delays. */
static void
doubt_deliveries(const struct server *server)
{
	EACH_STREAM(s)
		for (struct message *m = s->history.messages; s->replicas == 1 && m != NULL; m = m->next)
			m->may_be_uncounted |= server->had_disk_fault || now() - m->delivered_at < 200 * MS;
}

/*
 * A log that loses its synced end, while a power cut takes back the record of that end, equals one that a power cut
 * alone can leave (docs/internals/raft.md).  So the one server whose log is damaged keeps that record.
 */
static void
lose_power(struct server *s, struct dice *dice)
{
	if (faults_include(DAMAGES_LOG) && s->index == plan.seed % cluster.servers)
		volume_write_back(&s->programs[RAFT], "synced");
	doubt_deliveries(s);
	server_cut_power(s, dice);
}

static void
cut_power(struct fault *f)
{
	if (!claim(f))
		return;
	lose_power(f->server, &f->dice);
	start_again(f);
}

/*
 * All servers lose power at the same moment, and return one after another.
 * With DESTROYS_COPY, one disk also loses the end of its Raft log, which it had synced.
 */
static void
black_out(struct fault *f)
{
	bool cut[SERVERS_MAX] = { false };

	announce(f, "and all others");
	for (unsigned i = 0; i < cluster.servers; i++)
		if (!is_claimed[i]) {
			cut[i] = is_claimed[i] = true;
			lose_power(&servers[i], &f->dice);
		}
	if ((f->kind->traits & DESTROYS_COPY) != 0 && cut[f->server->index]) {
		f->server->had_disk_fault = true;
		volume_damage(&f->server->programs[RAFT], ".jnl", DAMAGE_ZEROED_END, &f->dice);
	}
	for (unsigned n = 0; n < cluster.servers; n++) {
		unsigned i = (f->server->index + n) % cluster.servers;

		fiber_sleep(dice_between(&f->dice, 0, f->duration_ns / 2));
		if (cut[i])
			server_start(&servers[i]);
		is_claimed[i] &= !cut[i];
	}
}

/*
 * Starts it once under another name, as after a slip in a template.  No request deletes anything.
 */
static void
rename_server(struct fault *f)
{
	const char *name = f->server->name;

	if (!claim(f))
		return;
	server_stop(f->server);
	f->server->name = text_of("%s-renamed", f->server->label);
	f->server->had_disk_fault = true;
	server_start(f->server);
	fiber_sleep(f->duration_ns);
	server_stop(f->server);
	f->server->name = name;
	start_again(f);
}

/* ---- routes ---- */

static void
change_routes(const struct fault *f, bool to_all, bool both_ways, struct route by, int sign)
{
	for (unsigned i = 0; i < 2 * cluster.servers; i++) {
		unsigned other = i / 2, from = i % 2 ? other : f->server->index;
		unsigned to = i % 2 ? f->server->index : other;
		struct route *r = route_between(from, to);

		if (from == to || (!to_all && other != f->other->index) ||
		    (!both_ways && i % 2 != f->number % 2))
			continue;
		r->delay_ns += sign * by.delay_ns;
		r->stalls += (unsigned)sign * by.stalls;
		r->cuts += (unsigned)sign * by.cuts;
		route_changed(from, to);
	}
}

/* What a stalled route has kept arrives in the end, or is lost when the route is closed. */
static void
disturb_routes(struct fault *f, bool to_all, bool both_ways, struct route by)
{
	announce(f, text_of("%s %s", both_ways ? "and" : f->number % 2 ? "from" : "to",
	    to_all ? "all others" : f->other->label));
	change_routes(f, to_all, both_ways, by, 1);
	hold(f);
	if (by.stalls > 0 && dice_percent(&f->dice, 50)) {
		trace(NULL, "FAULT %u has closed its routes", f->number);
		change_routes(f, to_all, true, (struct route){ .cuts = 1 }, 1);
		change_routes(f, to_all, true, (struct route){ .cuts = 1 }, -1);
	}
	change_routes(f, to_all, both_ways, by, -1);
}

static void
isolate(struct fault *f)
{
	bool closes = dice_percent(&f->dice, 50);

	disturb_routes(f, true, true, (struct route){ .cuts = closes, .stalls = !closes });
}

static void
cut_route(struct fault *f)
{
	disturb_routes(f, false, true, (struct route){ .cuts = 1 });
}

static void
one_way(struct fault *f)
{
	disturb_routes(f, dice_percent(&f->dice, 50), false, (struct route){ .stalls = 1 });
}

static void
slow_routes(struct fault *f)
{
	disturb_routes(f, true, true,
	    (struct route){ .delay_ns = dice_scale(&f->dice, 10 * MS, SECONDS) });
}

/* natsd-js and natsd-raft live on, and read the old rings to their end.  The new front takes a while to dial. */
static void
kill_front(struct fault *f)
{
	if (!f->server->up)
		return;
	server_kill_front(f->server);
	f->duration_ns /= 8;
	disturb_routes(f, true, true, (struct route){ .cuts = 1 });
}

/* ---- disks ---- */

/* It concerns one program or both.  A later fault of the same disk takes its place. */
static void
disturb_disk(struct fault *f, struct disk_faults faults, const char *detail)
{
	bool both = f->lasts || dice_percent(&f->dice, 50);

	announce(f, text_of("%s %s", both ? "js and raft" : role_name(f->program->role), detail));
	f->server->had_disk_fault |= faults.failing != 0;
	f->server->had_failed_reads |= (faults.failing & FAIL_READS) != 0;
	for (struct program *p = f->server->programs; p < f->server->programs + PROGRAMS_EACH; p++)
		if (both || p == f->program)
			*disk_faults_of(p) = faults;
	hold(f);
	for (struct program *p = f->server->programs; p < f->server->programs + PROGRAMS_EACH; p++)
		if (both || p == f->program)
			*disk_faults_of(p) = (struct disk_faults){ .hung = false };
}

static void
slow_disk(struct fault *f)
{
	int64_t delay = dice_scale(&f->dice, 10 * MS, 600 * MS);

	disturb_disk(f, (struct disk_faults){ .delay_ns = delay },
	    text_of("by %" PRId64 " ms", delay / MS));
}

static void
hang_disk(struct fault *f)
{
	disturb_disk(f, (struct disk_faults){ .hung = true }, "");
}

static void
fail_disk(struct fault *f, unsigned failing)
{
	struct disk_faults faults = { .failing = failing,
	    .blocks_only = dice_percent(&f->dice, 50) };

	faults.percent = f->lasts || dice_percent(&f->dice, 50) ?
	    100 : (unsigned)dice_scale(&f->dice, 5, 60);
	disturb_disk(f, faults, text_of("%u%% of %s", faults.percent,
	    faults.blocks_only ? "blocks" : "all"));
}

static void
fail_reads(struct fault *f)
{
	fail_disk(f, FAIL_READS);
}

static void
fail_writes(struct fault *f)
{
	fail_disk(f, FAIL_WRITES);
}

static void
fail_syncs(struct fault *f)
{
	fail_disk(f, FAIL_SYNCS);
}

/* Something else takes nearly all the space. */
static void
fill_disk(struct fault *f)
{
	struct machine *m = machine_of(f->server);
	int64_t taken = MAX(0, m->free_bytes - dice_scale(&f->dice, 1 << 10, 4 << 20));

	m->free_bytes -= taken;
	f->server->had_disk_fault = true;
	announce(f, text_of("with %" PRId64 " bytes free", m->free_bytes));
	hold(f);
	m->free_bytes += taken;
}

/* ---- damage ---- */

static void
flip_bit(struct fault *f)
{
	announce(f, "");
	f->server->had_disk_fault = true;
	volume_damage(&f->server->programs[JS], ".blk", DAMAGE_BIT, &f->dice);
}

static void
damage_while_down(struct fault *f, unsigned program, const char *suffix)
{
	if (!claim(f))
		return;
	if (dice_percent(&f->dice, 50))
		server_stop(f->server);
	else
		server_kill(f->server);
	f->server->had_disk_fault = true;
	volume_damage(&f->server->programs[program], suffix, dice_below(&f->dice, DAMAGES),
	    &f->dice);
	start_again(f);
}

static void
damage_block(struct fault *f)
{
	damage_while_down(f, JS, ".blk");
}

static void
damage_state(struct fault *f)
{
	damage_while_down(f, JS, "/state");
}

static void
damage_log(struct fault *f)
{
	damage_while_down(f, RAFT, ".jnl");
}

static void
wipe_disk(struct fault *f)
{
	if (!claim(f))
		return;
	server_kill(f->server);
	volume_wipe(f->server);
	start_again(f);
}

/* ---- clocks ---- */

static void
step_clock(struct fault *f)
{
	int64_t least = dice_percent(&f->dice, 50) ? 100 * MS : 60 * SECONDS; /* natsd doubts only large steps */
	int64_t step = dice_scale(&f->dice, least, 600 * SECONDS);

	step = dice_percent(&f->dice, 50) ? step : -step;
	announce(f, text_of("by %.3f s", (double)step / 1e9));
	clocks.were_wrong = true;
	machine_of(f->server)->wall_offset_ns += step;
	if (dice_percent(&f->dice, 40))
		program_stop(&f->server->programs[JS], true);
	hold(f);
	machine_of(f->server)->wall_offset_ns -= step;
	clocks.right_since = now();
}

/* ---- the faults of a run ---- */

#define DAMAGES_FILES (NEEDS_CLUSTER | LOSES_MEMORY | DESTROYS_COPY)

static const struct fault_kind kinds[] = {
	{ "kill-js", kill_js, 0 },
	{ "kill-raft", kill_raft, NEEDS_CLUSTER | LOSES_MEMORY },
	{ "kill-front", kill_front, 0 },
	{ "restart-js", restart_js, INVISIBLE },
	{ "restart-raft", restart_raft, NEEDS_CLUSTER },
	{ "pause", pause_program, LOSES_MEMORY },
	{ "slow-program", slow_program, 0 },
	{ "stop", stop_server, CAN_LAST | LOSES_MEMORY },
	{ "kill", kill_server, CAN_LAST | LOSES_MEMORY },
	{ "power-cut", cut_power, CAN_LAST | LOSES_MEMORY | CUTS_POWER },
	{ "blackout", black_out, LOSES_MEMORY | CUTS_POWER },
	{ "rename", rename_server, NEEDS_CLUSTER | LOSES_MEMORY },
	{ "isolate", isolate, NEEDS_CLUSTER | CAN_LAST },
	{ "cut-route", cut_route, NEEDS_CLUSTER | CAN_LAST },
	{ "one-way", one_way, NEEDS_CLUSTER | CAN_LAST },
	{ "slow-routes", slow_routes, NEEDS_CLUSTER },
	{ "slow-disk", slow_disk, 0 },
	{ "hung-disk", hang_disk, CAN_LAST | LOSES_MEMORY },
	{ "failed-reads", fail_reads, CAN_LAST },
	{ "failed-writes", fail_writes, CAN_LAST },
	{ "failed-syncs", fail_syncs, CAN_LAST },
	{ "full-disk", fill_disk, CAN_LAST },
	{ "flipped-bit", flip_bit, NEEDS_CLUSTER | DESTROYS_COPY },
	{ "damaged-block", damage_block, DAMAGES_FILES },
	{ "damaged-state", damage_state, DAMAGES_FILES },
	{ "damaged-log", damage_log, DAMAGES_FILES | DAMAGES_LOG },
	{ "torn-blackout", black_out, DAMAGES_FILES | DAMAGES_LOG | CUTS_POWER },
	{ "wiped-disk", wipe_disk, DAMAGES_FILES },
	{ "clock-step", step_clock, LOSES_NO_REPLY },
	{ "step-down", step_down, NEEDS_CLUSTER },
	{ "meta-step-down", step_down_meta, NEEDS_CLUSTER },
	{ "laggard-leads", hand_over_to_laggard, NEEDS_CLUSTER },
	{ "laggard-reads", read_from_laggard, NEEDS_CLUSTER },
	{ "scale", scale_stream, NEEDS_CLUSTER },
	{ "move", move_stream, NEEDS_CLUSTER },
	{ "cancel-move", cancel_move, NEEDS_CLUSTER },
	{ "broken-move", break_move, NEEDS_CLUSTER | LOSES_MEMORY },
	{ "evacuate", evacuate, NEEDS_CLUSTER },
	{ "remove-peer", remove_peer, NEEDS_CLUSTER | DESTROYS_COPY },
	{ "replace-server", replace_server, DAMAGES_FILES },
	{ "reload", reload_options, INVISIBLE },
	{ "reload-limits", reload_limits, LOSES_NO_REPLY },
	{ "reload-account", reload_account, LOSES_MEMORY },
	{ "unsynced-cut", cut_power, DAMAGES_FILES | LOSES_UNSYNCED },
	{ NULL, NULL, 0 },
};

const char *
fault_name(unsigned kind)
{
	return (kinds[kind].name);
}

static bool
is_in(uint64_t set, const struct fault_kind *k)
{
	return ((set >> (k - kinds) & 1) != 0 &&
	    (plan.servers >= 3 || (k->traits & NEEDS_CLUSTER) == 0));
}

bool
faults_include(enum fault_trait trait)
{
	for (const struct fault_kind *k = kinds; k->name != NULL; k++)
		if ((k->traits & trait) != 0 && (is_in(plan.faults, k) ||
		    ((k->traits & CAN_LAST) != 0 && plan.servers >= 3 && is_in(plan.lasting, k))))
			return (true);
	return (false);
}

bool
faults_have_begun(unsigned except)
{
	for (const struct fault_kind *k = kinds; k->name != NULL; k++)
		if (is_in(begun, k) && (k->traits & except) == 0)
			return (true);
	return (false);
}

/*
 * The kind that draws highest, so that taking another out of the set changes nothing.  NULL: none.
 */
static const struct fault_kind *
choose_kind(uint64_t set, unsigned traits, unsigned number)
{
	const struct fault_kind *chosen = NULL;
	uint64_t highest = 0;

	for (const struct fault_kind *k = kinds; k->name != NULL; k++) {
		uint64_t drawn = dice_for(plan.seed, k->name, 2 + number).state;

		if (is_in(set, k) && (k->traits & traits) == traits && drawn >= highest) {
			highest = drawn;
			chosen = k;
		}
	}
	return (chosen);
}

static void
run_fault(void *fault)
{
	struct fault *f = fault;

	fiber_sleep(f->begins_at - now());
	begun |= UINT64_C(1) << (f->kind - kinds);
	f->kind->run(f);
	active--;
}

static struct fault *
start_fault(const struct fault_kind *kind, unsigned number, int64_t begins_at, bool lasts)
{
	struct fault *f = allocate(sizeof(*f));
	unsigned n = cluster.servers, at;

	*f = (struct fault){ .kind = kind, .number = number, .begins_at = begins_at, .lasts = lasts,
		.dice = dice_for(plan.seed, "fault", number) };
	at = dice_below(&f->dice, n);
	if ((kind->traits & DESTROYS_COPY) != 0 || (lasts && faults_include(DESTROYS_COPY)))
		at = (unsigned)(plan.seed % n);
	f->server = &servers[at];
	f->other = &servers[(at + 1 + dice_below(&f->dice, MAX(n - 1, 1))) % n];
	f->program = &f->server->programs[dice_percent(&f->dice, 60) || n == 1 ? JS : RAFT];
	f->duration_ns = dice_scale(&f->dice, 100 * MS, DURATION_MAX_NS);
	active++;
	fiber_start(run_fault, f);
	return (f);
}

void
faults_begin(int64_t end)
{
	struct dice dice = dice_for(plan.seed, "faults", 0);
	int64_t gap = dice_scale(&dice, 400 * MS, 3 * SECONDS), time = now();

	for (unsigned i = 0; i < FAULTS_MAX && (time += dice_between(&dice, 0, gap)) < end; i++) {
		const struct fault_kind *kind = choose_kind(plan.faults, 0, i);

		if (kind != NULL && (plan.skip >> i & 1) == 0)
			(void)start_fault(kind, i, time, false);
	}
}

const struct server *
faults_begin_lasting(void)
{
	const struct fault_kind *kind = choose_kind(plan.lasting, CAN_LAST, FAULTS_MAX);
	const struct fault *f;

	if (kind == NULL || cluster.servers < 3)
		return (NULL);
	keep_lasting = true;
	f = start_fault(kind, FAULTS_MAX, now(), true);
	clients_avoid(1u << f->server->index | 1u << f->other->index);
	fiber_sleep(LASTING_SETTLES_NS);
	return (f->server);
}

void
faults_await_end(void)
{
	keep_lasting = false;
	while (active > 0)
		fiber_sleep(50 * MS);
	clients_avoid(0);
}

struct model_clocks
faults_clocks(void)
{
	return (clocks);
}
