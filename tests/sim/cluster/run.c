/*
 * One run, from the start of the servers to the verdict.
 */
#include "config.h"

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/sim/cluster/drill/drills.h"
#include "tests/sim/cluster/model/consensus.h"
#include "tests/sim/cluster/plan.h"
#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define STANDSTILL_SECONDS 300u /* of real time without a single step */
#define CALM_NS SECONDS /* for which clients work again in the end */
#define KIB ((int64_t)1 << 10)
#define MIB ((int64_t)1 << 20)
#define GIB ((int64_t)1 << 30)

/* ---- the sizes and speeds of a seed ---- */

/* Each size is tiny in half of the seeds that have tiny ones. */
static int64_t
size_of(const char *what, int64_t least, int64_t most, int64_t usual)
{
	struct dice dice = dice_for(plan.seed, what, 0);

	return (planned(FEATURE_TINY) && dice_percent(&dice, 50) ? dice_scale(&dice, least, most) :
	    usual);
}

static int64_t
speed_of(const char *what, int64_t least, int64_t most)
{
	struct dice dice = dice_for(plan.seed, what, 0);

	return (dice_scale(&dice, least, most));
}

static int64_t
upkeep_size_of(const char *what, int64_t least, int64_t most)
{
	struct dice dice = dice_for(plan.seed, what, 0);

	return (planned(FEATURE_UPKEEP) && dice_percent(&dice, 60) ? dice_scale(&dice, least, most) : 0);
}

static void
set_keys(struct options *o, unsigned start)
{
	bool has_changed = planned(FEATURE_REKEY) && start > 1;

	if (option_set_string(o, options_row("js_key"), has_changed ? STR("second") : STR("first"), NULL) != 0 ||
	    option_set_string(o, options_row("js_prev_key"), has_changed ? STR("first") : STR(""), NULL) != 0)
		lockstep_fail("no memory");
}

static void
configure(struct options *o, unsigned start)
{
	o->max_payload = 2 * MESSAGE_BYTES_MAX;
	o->ring_bytes = MIB << size_of("rings", 1, 3, 4);
	o->js_slice_steps = size_of("slices", 20, 2000, 0);
	o->js_meta_compact = size_of("meta log", 1, 20, 0);
	o->raft_compact_count = size_of("logs", 2, 100, 0);
	o->js_max_catchup = size_of("catch-up", KIB, MIB, o->js_max_catchup);
	if (planned(FEATURE_SLOW_COPY))
		o->js_max_catchup = 100;
	o->write_cache = size_of("write cache", 16 * KIB, 2 * MIB, o->write_cache);
	o->write_cache_age = size_of("checkpoints", 20 * MS, SECONDS, o->write_cache_age);
	o->memory_limit = upkeep_size_of("memory", 32 * MIB, 128 * MIB);
	o->js_threads = size_of("threads", 2, 4, 1);
	o->js_parallel_work = size_of("forks", 1, 16, o->js_parallel_work);
	if (planned(FEATURE_NEIGHBOUR) || (planned(FEATURE_CROWD) && plan.servers == 1))
		o->js_slice_steps = SHORT_SLICE_STEPS;
	if ((planned(FEATURE_LAZY_SYNC) || faults_include(LOSES_UNSYNCED)) && !faults_include(CUTS_POWER))
		o->js_sync_interval = speed_of("syncs", 100 * MS, 10 * SECONDS);
	if (planned(FEATURE_SEALED) && plan.seed % 2 == 0)
		set_keys(o, start);
	if (planned(FEATURE_ZONES) && option_set_string(o, options_row("js_unique_tag"), STR("zone:"), NULL) == 0)
		o->js_max_ha_assets = 1000;
}

static void
build_world(const char *programs, const char *folder)
{
	int shared = schedule_begin(plan.seed,
	    speed_of("processors", 20 * NS_PER_US, 300 * NS_PER_US));

	lockstep->tuning = (struct tuning){
		.preempt_permille = (unsigned)speed_of("preemption", 1, 64) - 1,
		.step_ns = 100,
		.miss_percent = (unsigned)size_of("page cache", 1, 100, 0),
		.tracks_unsynced = faults_include(CUTS_POWER) || faults_include(LOSES_UNSYNCED),
		.block_bytes = (uint32_t)size_of("blocks", KIB, 256 * KIB, 0),
		.subject_cache = (uint64_t)upkeep_size_of("subject cache", 4 * KIB, 64 * KIB),
		.large_bytes = (uint32_t)upkeep_size_of("large messages", KIB, 4 * KIB),
		.scrub_ns = upkeep_size_of("scrubs", SECONDS, 8 * SECONDS),
		.recount_at_open = (uint64_t)upkeep_size_of("recounts", 1, 64),
		.read_cache = (uint64_t)size_of("read cache", 1, 64 * KIB, 0),
		.index_base = (uint64_t)size_of("index base", 256, 16 * KIB, 0),
		.id_cache = (uint64_t)size_of("id cache", 4 * KIB, 256 * KIB, 0),
	};
	router_begin(plan.seed, speed_of("network", 50 * NS_PER_US, 5 * MS),
	    front_interest_changed);
	cluster_begin(&(struct cluster_setup){ .seed = plan.seed, .servers = (unsigned)plan.servers,
	    .programs = programs, .folder = folder, .lockstep_fd = shared, .configure = configure,
	    .has_warned = orphans_take_warning, .has_copy = streams_note_copy,
	    .must_rest = planned(FEATURE_REST),
	    .volume_bytes = size_of("volume", 256 * MIB, GIB, 16 * GIB),
	    .sync_ns = speed_of("disk", 50 * NS_PER_US, 8 * MS) });
}

/* ---- the course of a run ---- */

static void
serve_beside_two_faults(const struct server *first)
{
	bool is_orderly = false;
	const struct server *second = faults_begin_second(&is_orderly);

	if (second == NULL)
		return;
	trace(NULL, "---- a second fault that stays");
	audit_two_faults(1u << first->index | 1u << second->index);
	faults_end_second();
	trace(NULL, "---- progress beside the first");
	audit_return(is_orderly);
}

static void
serve_beside_fault(void)
{
	int64_t began = now();
	const struct server *faulty = faults_begin_lasting();

	if (faulty == NULL)
		return;
	trace(NULL, "---- progress beside a fault that stays");
	audit_progress(true);
	if (planned(FEATURE_SETTLED))
		audit_answers(faulty, began);
	serve_beside_two_faults(faulty);
	faults_await_end();
	audit_await_recovery();
}

static void
reopen(void)
{
	if (planned(FEATURE_SCRIPTS))
		scripts_begin_durable();
	trace(NULL, "---- each natsd-js restarts");
	faults_restart_all();
	faults_await_end();
	audit_await_recovery();
	if (planned(FEATURE_SCRIPTS))
		scripts_finish_durable();
	copies_restore();
}

static void
course(void *unused)
{
	int64_t end;

	(void)unused;
	for (unsigned i = 0; i < cluster.servers; i++)
		server_start(&servers[i]);
	if (plan.features == UINT64_C(1) << FEATURE_AMNESIA) {
		amnesia_check();
		trace_end();
	}
	leftovers_note_start();
	streams_create();

	trace(NULL, "---- clients and faults");
	end = now() + (int64_t)plan.seconds * SECONDS;
	healing_begin();
	faults_begin(end);
	clients_work_until(end);
	faults_await_end();

	trace(NULL, "---- recovery");
	audit_await_recovery();
	serve_beside_fault();

	trace(NULL, "---- clients without faults");
	audit_consumers();
	streams_allow_direct();
	clients_work_until(now() + CALM_NS);

	if (planned(FEATURE_REOPEN))
		reopen();

	trace(NULL, "---- audit");
	audit_progress(false);
	audit_contents();

	if (planned(FEATURE_NEIGHBOUR)) {
		trace(NULL, "---- one account floods");
		neighbour_check();
	}

	trace(NULL, "---- deletion");
	streams_delete();
	leftovers_check();
	drills_run();
	trace_end();
}

static void
stepped(unsigned process)
{
	for (unsigned i = 0; i < lockstep->sighting_count; i++)
		if (!cluster.has_forks)
			consensus_judge(&lockstep->sightings[i]);
	lockstep->sighting_count = 0;
	program_stepped(process);
}

/* A thread that waits without the shim stops a run for good.  A busy machine only slows it down. */
static void
end_if_stuck(int signal_number)
{
	static uint64_t steps;

	if (trace_verdict()->steps == steps)
		_exit(signal_number);
	steps = trace_verdict()->steps;
	(void)alarm(STANDSTILL_SECONDS);
}

/* A file system in memory is several times faster. */
static char *
make_folder(void)
{
	const char *const places[] = { getenv("NATSD_SIM_DIR"), "/dev/shm", getenv("TMPDIR"),
	    "/tmp" };

	for (unsigned i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
		char *folder = places[i] == NULL ? NULL : text_of("%s/natsd-sim-XXXXXX", places[i]);

		if (folder != NULL && mkdtemp(folder) != NULL)
			return (folder);
		free(folder);
	}
	lockstep_fail("no folder for the stores");
}

struct verdict
plan_run(const struct plan *p, const char *programs)
{
	struct verdict verdict, *shared = mmap(NULL, sizeof(verdict), PROT_READ | PROT_WRITE,
	    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	char *folder = make_folder();
	int status;
	pid_t pid;

	fflush(stdout);
	if (shared == MAP_FAILED || (pid = fork()) == -1)
		lockstep_fail("no process for a run");
	if (pid == 0) {
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		plan = *p;
		trace_begin(&plan.trace, shared);
		(void)sigaction(SIGALRM, &(struct sigaction){ .sa_handler = end_if_stuck, .sa_flags = SA_RESTART }, NULL);
		(void)alarm(STANDSTILL_SECONDS);
		build_world(programs, folder);
		fiber_start(course, NULL);
		schedule_run(stepped);
	}
	if (waitpid(pid, &status, 0) != pid || status != 0)
		*shared = (struct verdict){ .rule = RULE_SIMULATOR,
		    .text = "the simulator itself has failed" };
	while (wait(NULL) != -1) /* the programs, which are our children now */
		continue;
	verdict = *shared;
	munmap(shared, sizeof(verdict));
	volume_remove_tree(folder);
	free(folder);
	return (verdict);
}
