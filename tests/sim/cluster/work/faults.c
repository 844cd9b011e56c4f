/*
 * Which faults a run has, and when.  Each is a function that runs in a fiber: it breaks something, holds, and repairs it.
 */
#include "config.h"

#include <sys/param.h>

#include "tests/sim/cluster/work/fault.h"
#include "tests/sim/cluster/work/faults.h"

#define DURATION_MAX_NS (10 * SECONDS)
#define DAMAGES_FILES (NEEDS_CLUSTER | LOSES_MEMORY | DESTROYS_COPY)

enum { FIRST, SECOND, LASTING_MAX };

static unsigned active;
static struct fault *lasting[LASTING_MAX]; /* NULL: it has been told to end */
static bool is_claimed[SERVERS_MAX];	   /* by a fault that stops and starts it */

static const struct fault_kind kinds[] = {
	{ "kill-js", kill_js, 0 },
	{ "kill-raft", kill_raft, NEEDS_CLUSTER | LOSES_MEMORY },
	{ "kill-front", kill_front, 0 },
	{ "restart-js", restart_js, INVISIBLE },
	{ "restart-raft", restart_raft, NEEDS_CLUSTER },
	{ "pause", pause_program, LOSES_MEMORY },
	{ "slow-program", slow_program, 0 },
	{ "stop", stop_server, CAN_LAST | LOSES_MEMORY | IS_ORDERLY },
	{ "kill", kill_server, CAN_LAST | LOSES_MEMORY },
	{ "power-cut", cut_power, CAN_LAST | LOSES_MEMORY | CUTS_POWER },
	{ "blackout", black_out, LOSES_MEMORY | CUTS_POWER | STRIKES_ALL },
	{ "rename", rename_server, NEEDS_CLUSTER | LOSES_MEMORY },
	{ "isolate", isolate, NEEDS_CLUSTER | CAN_LAST | DELAYS_ROUTES },
	{ "cut-route", cut_route, NEEDS_CLUSTER | CAN_LAST },
	{ "one-way", one_way, NEEDS_CLUSTER | CAN_LAST | DELAYS_ROUTES },
	{ "change-sides", change_sides, NEEDS_CLUSTER | LOSES_MEMORY },
	{ "change-sides-wiped", change_sides, DAMAGES_FILES },
	{ "slow-routes", slow_routes, NEEDS_CLUSTER | DELAYS_ROUTES },
	{ "slow-disk", slow_disk, 0 },
	{ "hung-disk", hang_disk, CAN_LAST | LOSES_MEMORY },
	{ "failed-reads", fail_reads, CAN_LAST | LOOKS_LIKE_DAMAGE },
	{ "failed-writes", fail_writes, CAN_LAST },
	{ "failed-syncs", fail_syncs, CAN_LAST },
	{ "full-disk", fill_disk, CAN_LAST | FILLS_DISK },
	{ "outgrown-disk", outgrow_disk, FILLS_DISK | LEAVES_ONLY_ROOM },
	{ "flipped-bit", flip_bit, NEEDS_CLUSTER | DESTROYS_COPY },
	{ "damaged-block", damage_block, DAMAGES_FILES },
	{ "damaged-state", damage_state, DAMAGES_FILES },
	{ "damaged-log", damage_log, DAMAGES_FILES | DAMAGES_LOG },
	{ "torn-blackout", black_out, DAMAGES_FILES | DAMAGES_LOG | CUTS_POWER | STRIKES_ALL },
	{ "wiped-disk", wipe_disk, DAMAGES_FILES },
	{ "clock-step", step_clock, LOSES_NO_REPLY | SETS_CLOCK },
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
	{ "reload-account", reload_account, LOSES_MEMORY | STRIKES_ALL },
	{ "unsynced-cut", cut_power, DAMAGES_FILES | LOSES_UNSYNCED },
	{ "lame-duck", lame_duck, CAN_LAST | LOSES_MEMORY | IS_ORDERLY },
	{ "no-inodes", use_up_inodes, CAN_LAST | FILLS_DISK },
	{ "late-route", late_route, NEEDS_CLUSTER | DELAYS_ROUTES },
	{ "reshape", reshape, NEEDS_CLUSTER | LOSES_MEMORY },
	{ "flapping-routes", flap_routes, NEEDS_CLUSTER },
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
		    ((k->traits & CAN_LAST) != 0 && plan.servers >= 3 && is_in(plan.lasting | plan.second, k))))
			return (true);
	return (false);
}

uint64_t
faults_with(enum fault_trait trait)
{
	uint64_t set = 0;

	for (const struct fault_kind *k = kinds; k->name != NULL; k++)
		set |= (uint64_t)((k->traits & trait) != 0) << (k - kinds);
	return (set);
}

/* ---- what a fault affects ---- */

static unsigned
harms_of(const struct fault_kind *k)
{
	unsigned harms = INTERRUPTS;

	if ((k->traits & INVISIBLE) == 0)
		harms |= CAUSES_ERRORS;
	if ((k->traits & (INVISIBLE | LOSES_NO_REPLY)) == 0)
		harms |= LOSES_REPLIES;
	if ((k->traits & (LOSES_MEMORY | DESTROYS_COPY)) != 0)
		harms |= TAKES_MEMORY;
	if ((k->traits & SETS_CLOCK) != 0)
		harms |= WRONG_CLOCK;
	if ((k->traits & DELAYS_ROUTES) != 0)
		harms |= HOLDS_MESSAGES;
	if ((k->traits & FILLS_DISK) != 0)
		harms |= TAKES_SPACE;
	if ((k->traits & LEAVES_ONLY_ROOM) != 0)
		harms |= CAUSES_EVICTIONS;
	if ((k->traits & (DESTROYS_COPY | LOOKS_LIKE_DAMAGE)) != 0 && k->run != remove_peer)
		harms |= DAMAGES_DATA;
	if (k->run == fail_reads)
		harms |= BLOCKS_REMOVALS;
	return (harms);
}

void
announce_trouble(const struct fault *f, struct trouble t, const char *detail)
{
	trace(NULL, "FAULT %u: %s %s %s", f->number, f->kind->name, f->server->label, detail);
	t.fault = f->number;
	t.harms = t.harms != 0 ? t.harms : harms_of(f->kind);
	trouble_begin(&t);
}

void
announce(const struct fault *f, const char *detail)
{
	announce_trouble(f, (struct trouble){ .servers = 1u << f->server->index }, detail);
}

void
announce_everywhere(const struct fault *f, const char *detail)
{
	announce_trouble(f, (struct trouble){ .servers = ALL_SERVERS }, detail);
}

bool
choose_stream(struct fault *f, unsigned stream_kinds)
{
	if ((f->stream = stream_pick(&f->dice, stream_kinds, 0)) != NULL)
		announce_trouble(f, (struct trouble){ .servers = ALL_SERVERS, .scope = f->stream->history.scope }, f->stream->name);
	return (f->stream != NULL);
}

bool
may_lose_data(const struct server *s)
{
	return (!faults_include(DESTROYS_COPY) || s->index == plan.seed % cluster.servers);
}

/* With replicated memory streams, only one server at a time loses its memory. */
static bool
may_lose_memory(const struct fault *f)
{
	if (!planned(FEATURE_VOLATILE) || cluster.servers < 3 || f->lasts || (harms_of(f->kind) & TAKES_MEMORY) == 0)
		return (true);
	EACH_TROUBLE(t)
		if ((t->harms & TAKES_MEMORY) != 0 && t->healed_at == NEVER && t->fault != f->number &&
		    t->servers != 1u << f->server->index)
			return (false);
	return ((f->kind->traits & STRIKES_ALL) == 0);
}

/* ---- the course of one ---- */

void
hold(const struct fault *f)
{
	fiber_sleep(f->duration_ns);
	while (f == lasting[FIRST] || f == lasting[SECOND])
		fiber_sleep(100 * MS);
	trace(NULL, "FAULT %u ends", f->number);
}

bool
claim(const struct fault *f)
{
	if (is_claimed[f->server->index] || !may_lose_memory(f))
		return (false);
	is_claimed[f->server->index] = true;
	announce(f, "");
	return (true);
}

void
release(const struct fault *f)
{
	is_claimed[f->server->index] = false;
}

void
start_again(const struct fault *f)
{
	hold(f);
	server_start(f->server);
	release(f);
}

static void
run_fault(void *fault)
{
	struct fault *f = fault;

	fiber_sleep(f->begins_at - now());
	if (may_lose_memory(f))
		f->kind->run(f);
	troubles_end(f->number);
	f->is_over = true;
	active--;
}

/* ---- the faults of a run ---- */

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

/* The caller may still change it, until it waits. */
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

static unsigned
servers_avoided_for(const struct fault *f)
{
	return (1u << f->server->index | 1u << f->other->index);
}

const struct server *
faults_begin_lasting(void)
{
	const struct fault_kind *kind = choose_kind(plan.lasting, CAN_LAST, FAULTS_MAX);

	if (kind == NULL || cluster.servers < 3)
		return (NULL);
	lasting[FIRST] = start_fault(kind, FAULTS_MAX, now(), true);
	clients_avoid(servers_avoided_for(lasting[FIRST]));
	fiber_sleep(LASTING_SETTLES_NS);
	return (lasting[FIRST]->server);
}

/* The leader of a stream, if that is not the server of the first. */
static struct server *
choose_second_server(const struct fault *first, struct dice *dice)
{
	const struct stream *s = stream_pick(dice, PUBLISHED, 0);
	struct server *leader = s == NULL ? NULL : leader_in(api_ask(operator_of(first, s->account), s, "STREAM.INFO", ""));

	return (leader != NULL && leader != first->server && dice_percent(dice, 70) ? leader : first->other);
}

const struct server *
faults_begin_second(bool *is_orderly)
{
	const struct fault_kind *kind = choose_kind(plan.second, CAN_LAST, FAULTS_MAX + 1);
	struct dice dice = dice_for(plan.seed, "second fault", 0);
	const struct fault *first = lasting[FIRST];
	struct server *server;
	struct fault *f;

	if (kind == NULL)
		return (NULL);
	server = choose_second_server(first, &dice);
	f = lasting[SECOND] = start_fault(kind, FAULTS_MAX + 1, now(), true);
	f->server = server;
	f->program = &server->programs[JS];
	f->other = server == first->other ? first->server : first->other;
	f->duration_ns /= 4;
	if (cluster.servers > 3)
		clients_avoid(servers_avoided_for(first) | servers_avoided_for(f));
	*is_orderly = (kind->traits & IS_ORDERLY) != 0;
	fiber_sleep(LASTING_SETTLES_NS);
	return (server);
}

void
faults_end_second(void)
{
	const struct fault *f = lasting[SECOND];

	lasting[SECOND] = NULL;
	while (!f->is_over)
		fiber_sleep(50 * MS);
	clients_avoid(servers_avoided_for(lasting[FIRST]));
}

void
faults_restart_all(void)
{
	struct dice dice = dice_for(plan.seed, "restart of all", 0);
	void (*run)(struct fault *) = dice_percent(&dice, 70) ? restart_js : kill_js;
	const struct fault_kind *kind = kinds;

	while (kind->run != run)
		kind++;
	for (unsigned i = 0; i < cluster.servers; i++)
		start_fault(kind, FAULTS_MAX + LASTING_MAX + i, now(), false)->server = &servers[i];
}

void
faults_await_end(void)
{
	lasting[FIRST] = NULL;
	while (active > 0)
		fiber_sleep(50 * MS);
	clients_avoid(0);
}
