/*
 * Drills in which another program takes all the free space of the disks that hold Raft logs.
 */
#include "config.h"

#include "tests/sim/cluster/drill/drill.h"

#define R3 "'num_replicas':3"
#define VOLUME_BYTES (256 * MIB)

static unsigned full_disks; /* a bit for each server */

static void
keep_disks_full(void *unused)
{
	(void)unused;
	for (; full_disks != 0; fiber_sleep(MS / 4))
		for (struct server *s = servers; s < servers + cluster.servers; s++)
			if ((full_disks >> s->index & 1) != 0)
				machine_of(s)->free_bytes = 0;
}

static void
fill_disk(const struct server *s)
{
	if (full_disks == 0)
		fiber_start(keep_disks_full, NULL);
	full_disks |= 1u << s->index;
	machine_of(s)->free_bytes = 0;
}

static void
free_disks(void)
{
	full_disks = 0;
	fiber_sleep(MS);
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		machine_of(s)->free_bytes = VOLUME_BYTES / 2;
}

static void
start_on_volumes(void)
{
	usual_sizes();
	for (struct server *s = servers; s < servers + 3; s++)
		machine_of(s)->volume_bytes = machine_of(s)->free_bytes = VOLUME_BYTES;
	stage_start(3);
}

/* ---- entries that a majority has no room for ---- */

#define BURST 8u
#define BURST_BYTES (900 * KIB)

/* The followers' reserves may have taken the first of them, but not the last. */
static void
check_burst(struct request *const burst[BURST])
{
	for (unsigned i = 0; i < BURST; i++)
		if (succeeded(burst[i]->first))
			(void)api_soon("STREAM.MSG.GET.X", text_of("{'last_by_subj':'X.burst.%u'}", i), "");
	confirm(!succeeded(burst[BURST - 1]->first), "the end of the burst is not acknowledged");
	(void)api_soon("STREAM.MSG.GET.X", text_of("{'last_by_subj':'X.burst.%u'}", BURST - 1), "10037");
}

/*
 * A burst arrives before any server has noticed that the followers' disks are full.  It must not hold up the purge that
 * follows.  In the second form the leader crashes, so the burst is of an earlier term when the followers refuse it.
 */
void
block_raft_log(void)
{
	const char *payload = padded("burst", BURST_BYTES);
	struct request *burst[BURST];
	struct server *leader, *follower;

	start_on_volumes();
	create("X", R3);
	put_row((struct row_of_puts){ "X.stock", 1, 20, 1, 0, false });
	put("X.stays", "", 21);
	client_connect(drill.user, leader = leader_of("STREAM.INFO.X"));
	await_checkpoint();
	fill_disk(follower = other_than(leader, NULL));
	fill_disk(other_than(leader, follower));
	for (unsigned i = 0; i < BURST; i++)
		burst[i] = send_as(drill.user, text_of("X.burst.%u", i), "", payload);
	if (drill.is_second_form) {
		fiber_sleep(200 * MS);
		program_kill(&leader->programs[RAFT]);
	}
	(void)api_soon("STREAM.PURGE.X", "{'filter':'X.stock.0'}", "");
	(void)api_soon("STREAM.MSG.GET.X", "{'last_by_subj':'X.stock.0'}", "10037");
	free_disks();
	(void)expect_soon(drill.user, "X.last", "Nats-Msg-Id: last|", "last", "");
	await_replicas("X");
	check_burst(burst);
	(void)api("STREAM.MSG.GET.X", "{'last_by_subj':'X.stays'}", "'seq':21,");
	confirm_text("the log", drill.log, "!Raft~log~cannot~be~written");
}

/* ---- crashes while the journal is rewritten ---- */

#define STREAMS 3u
#define MESSAGES 4u
#define MESSAGE_BYTES (50 * KIB)
#define CRASHES 30u /* so many journal segments would not fit into the reserve */
#define SYNC_NS (50 * MS)

/* Each start rewrites the journal, or continues the rewrite that the last crash has interrupted. */
static void
crash_during_starts(struct program *raft, unsigned crashes)
{
	disk_faults_of(raft)->delay_ns = SYNC_NS;
	for (unsigned i = 0; i < crashes; i++) {
		raft->short_lives = 0;
		program_kill(raft);
		await_ready(raft->server);
		fiber_sleep(dice_between(&drill.dice, 0, 14 * SYNC_NS));
	}
	disk_faults_of(raft)->delay_ns = 0;
	await_checkpoint();
}

/* The disk of natsd-js on n3 hangs, so the logs there keep all entries.  The second form has a second row of crashes. */
void
crash_on_full_disk(void)
{
	struct server *s = &servers[2];

	start_on_volumes();
	for (unsigned i = 0; i < STREAMS; i++) {
		create(text_of("S%u", i), R3);
		if (leader_of(text_of("STREAM.INFO.S%u", i)) == s)
			change_leader("STREAM", text_of("S%u", i));
	}
	client_connect(drill.user, servers);
	disk_faults_of(&s->programs[JS])->hung = true;
	for (unsigned i = 0; i < STREAMS; i++)
		put_row((struct row_of_puts){ text_of("S%u", i), 1, MESSAGES, 1, MESSAGE_BYTES, false });
	fiber_sleep(STALE_NS);
	fill_disk(s);
	crash_during_starts(&s->programs[RAFT], CRASHES);
	if (drill.is_second_form)
		crash_during_starts(&s->programs[RAFT], 2 * CRASHES);
	confirm_text("the log", drill.log, "!Raft~log~cannot~be~written");
	free_disks();
	disk_faults_of(&s->programs[JS])->hung = false;
	crash(s); /* so it applies the logs anew */
	await_report(s, QUERY_TOTALS, text_of("'messages':%u,", STREAMS * MESSAGES));
	server_stop(servers); /* so the majority needs the log of n3 */
	(void)expect_soon(drill.user, "S0.last", "Nats-Msg-Id: last|", "last", text_of("'seq':%u", MESSAGES + 1));
}
