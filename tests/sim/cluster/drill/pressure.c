/*
 * Drills in which publishers outgrow a disk or a Raft log.
 */
#include "config.h"

#include <sys/param.h>

#include "tests/sim/cluster/drill/drill.h"

#define MESSAGES 40000u /* Their excess must outweigh a new segment of the Raft log. */
#define MESSAGE_BYTES 40u /* as max_bytes counts them, at most; they take a quarter more */
#define SCARCE_BYTES (4 * MIB)
#define STEP_BYTES (32 * KIB)

/* ---- early eviction ---- */

/* Messages take more of the disk than they count, so the stream removes old ones early when another program takes the rest.
 * In the second form, that is the disk of a follower. */
void
evict_early(void)
{
	struct server *small = drill.is_second_form ? &servers[2] : servers;
	int64_t *free_bytes = &machine_of(small)->free_bytes;
	uint64_t seq = MESSAGES + 1;

	usual_sizes();
	machine_of(small)->volume_bytes = *free_bytes = 32 * MIB;
	stage_start(drill.is_second_form ? 3 : 1);
	create("X", text_of("'max_bytes':%u,'num_replicas':%u", (MESSAGES + 200) * MESSAGE_BYTES, cluster.servers));
	if (cluster.servers > 1 && leader_of("STREAM.INFO.X") == small)
		change_leader("STREAM", "X");
	put_row((struct row_of_puts){ "X", 1, MESSAGES, 1, 0, false });
	await_checkpoint();
	has("X", 1);
	*free_bytes = SCARCE_BYTES;
	for (; strstr(drill.log, "removes old messages") == NULL && *free_bytes > STEP_BYTES; seq++) {
		*free_bytes -= STEP_BYTES;
		fiber_sleep(60 * MS);
		put_row((struct row_of_puts){ "X", seq, 1, 1, 0, false });
	}
	await_log("removes~old~messages");
	put_row((struct row_of_puts){ "X", seq, 1, 1, 0, false });
	lacks("X", 1);
	has("X", MESSAGES / 2);
	await_replicas("X");
}

/* ---- the ids of removed messages ---- */

#define IDS 30000u

static void
repeat_id(unsigned id, const char *result)
{
	(void)expect_soon(drill.user, "X.again", text_of("Nats-Msg-Id: %u|", id), "again", result);
}

static int64_t
stream_bytes(void)
{
	const char *example;

	return (volume_usage(&servers->programs[JS], "streams", &example));
}

/* The size alone does not tell, since blocks of removed messages go too. */
static bool
has_shed_ids(int64_t bytes_before)
{
	return (strstr(drill.log, "is shortened") != NULL && stream_bytes() <= bytes_before - IDS);
}

/* A full disk costs the oldest ids of removed messages, and no message.  In the second form the first message stays, and so must its id. */
void
shed_ids(void)
{
	int64_t *free_bytes = &machine_of(servers)->free_bytes;
	uint64_t seq = IDS + 1;

	usual_sizes();
	lockstep->tuning.block_bytes = 64 * KIB;
	machine_of(servers)->volume_bytes = *free_bytes = 32 * MIB;
	stage_start(1);
	create("X", "'max_msgs_per_subject':1,'duplicate_window':600" S);
	put(drill.is_second_form ? "X.stays" : "X.0", "Nats-Msg-Id: 1|", 1);
	for (unsigned first = 2; first < IDS; first += IDS / 10) {
		put_row((struct row_of_puts){ "X", first, MIN(IDS / 10, IDS + 1 - first), 1, 0, true });
		await_checkpoint();
	}
	repeat_id(2, "'seq':2, duplicate");
	*free_bytes = SCARCE_BYTES;
	for (int64_t before = stream_bytes(); !has_shed_ids(before) && *free_bytes > STEP_BYTES; seq++) {
		*free_bytes -= STEP_BYTES;
		fiber_sleep(60 * MS);
		put_row((struct row_of_puts){ "X", seq, 1, 1, 0, true });
	}
	await_log("duplicate~window is~shortened");
	await_checkpoint();
	*free_bytes = 16 * MIB;
	restart(servers);
	(void)state_soon("X", drill.is_second_form ? "'messages':2, 'first_seq':1," : "'messages':1,");
	repeat_id((unsigned)seq - 1, "duplicate");
	repeat_id(1, drill.is_second_form ? "'seq':1, duplicate" : "!duplicate");
	repeat_id(2, "!duplicate");
}

/* ---- a log that cannot be compacted ---- */

static void
use_little_memory(struct options *o)
{
	o->memory_limit = 32 * MIB;
}

static void
fail_writes_of(struct server *s, unsigned percent)
{
	*disk_faults_of(&s->programs[JS]) = (struct disk_faults){ .failing = percent > 0 ? FAIL_WRITES : 0, .percent = percent };
}

/* The majority goes on without a follower that applies nothing, and whose log therefore takes no more entries. */
void
outrun_follower(void)
{
	const char *payload = padded("filler", 200 * KIB);
	struct server *follower;

	usual_sizes();
	drill.adjust = use_little_memory;
	stage_start(3);
	create("X", "'num_replicas':3,'max_msgs':5");
	fail_writes_of(follower = other_than(leader_of("STREAM.INFO.X"), NULL), 100);
	client_connect(drill.user, leader_of("STREAM.INFO.X"));
	for (unsigned seq = 1; seq <= 100; seq++) {
		(void)expect(drill.user, "X.a", "", payload, text_of("'seq':%u}", seq));
		fiber_sleep(50 * MS);
	}
	fail_writes_of(follower, 0);
	await_replicas("X");
	await_report(follower, QUERY_ACCOUNTS | QUERY_STREAMS, "'first_seq':96, 'last_seq':100,");
}

/* The majority needs a follower that applies nothing, so the leader refuses messages until that is cured. */
void
fill_raft_log(void)
{
	const char *payload = padded("filler", 200 * KIB);
	struct server *leader, *follower;
	const struct reply *r;
	unsigned count = 0;

	usual_sizes();
	drill.adjust = use_little_memory;
	stage_start(3);
	create("X", "'num_replicas':3");
	follower = other_than(leader = leader_of("STREAM.INFO.X"), NULL);
	server_stop(other_than(leader, follower));
	fail_writes_of(follower, 100);
	client_connect(drill.user, leader);
	while (succeeded(r = request_next(send_as(drill.user, "X.a", "", payload), PROGRESS_NS)) && ++count < 500)
		fiber_sleep(20 * MS);
	confirm(r != NULL && r->error == 10023, "the leader refuses messages");
	await_log(text_of("refuses~messages %s", follower->name));
	fail_writes_of(follower, 0);
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: last|", "last", text_of("'seq':%u", count + 1));
	await_report(follower, QUERY_TOTALS, text_of("'messages':%u,", count + 1));
}
