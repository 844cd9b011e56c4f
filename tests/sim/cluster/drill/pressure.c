/*
 * Drills in which publishers outgrow a disk or a Raft log.
 */
#include "config.h"

#include "tests/sim/cluster/drill/drill.h"

#define ROW 500u
#define MESSAGES_MAX 40000u

/* ---- early eviction ---- */

static int
largest_limit(const struct server *small)
{
	int limit = 16 * MIB;

	while (limit > MIB && !succeeded(request_next(send_as(drill.user, "$JS.API.STREAM.CREATE.TRIAL", "",
	    stream_json("TRIAL", text_of("'max_bytes':%d,%s", limit, on_server(small)))), PROGRESS_NS)))
		limit -= limit / 16;
	(void)api("STREAM.DELETE.TRIAL", "", "");
	await_checkpoint();
	return (limit);
}

/* Messages take more of the disk than they count, so the stream fills it below its max_bytes, and removes old ones early.
 * In the second form, that is the disk of a follower. */
void
evict_early(void)
{
	struct server *small = drill.is_second_form ? &servers[2] : servers;
	const char *subject = text_of("X.%0*u", 200, 0);
	uint64_t seq = 1;

	usual_sizes();
	machine_of(small)->volume_bytes = machine_of(small)->free_bytes = 16 * MIB;
	stage_start(drill.is_second_form ? 3 : 1);
	create("X", text_of("'max_bytes':%d,'num_replicas':%u", largest_limit(small), cluster.servers));
	if (cluster.servers > 1 && leader_of("STREAM.INFO.X") == small)
		change_leader("STREAM", "X");
	for (; strstr(drill.log, "removes old messages") == NULL && seq < MESSAGES_MAX; seq += ROW)
		put_row((struct row_of_puts){ subject, seq, ROW, UINT32_MAX, 0, true });
	await_log("removes~old~messages");
	put_row((struct row_of_puts){ subject, seq, ROW, UINT32_MAX, 0, true });
	lacks("X", 1);
	has("X", seq);
	await_replicas("X");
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
