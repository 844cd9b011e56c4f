/*
 * Drills in which the disk of a single server fails or is full for longer, or more exactly, than a random fault has it.
 */
#include "config.h"

#include "tests/sim/cluster/drill/drill.h"

static void
fail_on(enum file_kind kind, unsigned failing)
{
	*disk_faults_of(&servers->programs[JS]) = (struct disk_faults){ .failing = failing, .percent = 100, .only = kind };
	servers->had_failed_reads |= (failing & FAIL_READS) != 0;
}

static void
start_on_volume(int64_t bytes)
{
	usual_sizes();
	machine_of(servers)->volume_bytes = machine_of(servers)->free_bytes = bytes;
	stage_start(1);
}

/* ---- files that cannot be read or written ---- */

static void
open_without_state(void)
{
	fail_on(STATE_FILE, FAIL_READS);
	crash(servers);
	(void)state_soon("X", "10194");
	(void)api("STREAM.SNAPSHOT.X", "{'deliver_subject':'nobody'}", "10194");
	fiber_sleep(2 * SECONDS);
	fail_on(STATE_FILE, 0);
	await_log("Restarting~natsd-js");
	(void)state_soon("X", "'messages':21,");
}

static void
read_without_blocks(void)
{
	struct request *lowering;

	restart(servers);
	add_consumer("X", "C", "");
	fail_on(BLOCK_FILE, FAIL_READS);
	(void)api("STREAM.MSG.GET.X", "{'seq':3}", "10051");
	(void)api("STREAM.PURGE.X", "{'filter':'X.1'}", "10051");
	lowering = send_as(drill.user, "$JS.API.STREAM.UPDATE.X", "", stream_json("X", "'max_msgs_per_subject':2"));
	fiber_sleep(STALE_NS);
	put_fails("X.1", "", "10077");
	(void)api("STREAM.MSG.DELETE.X", "{'seq':21}", "10057");
	fail_on(BLOCK_FILE, 0);
	(void)expect_next(lowering, "");
	(void)state_soon("X", "'messages':7,");
	(void)next("X", "C", 15);
}

/* The stream has changes in the journal, which must wait there while it is offline. */
void
open_unreadable_stream(void)
{
	usual_sizes();
	lockstep->tuning.block_bytes = 2 * KIB;
	drill.has_damage = true;
	stage_start(1);
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 20, 3, 300, false });
	await_checkpoint();
	put("X.a", "", 21);
	open_without_state();
	read_without_blocks();
}

/* An erasure makes the journal give up what it has of the stuck stream, which is then kept in files of its own. */
void
keep_stuck_stream(void)
{
	usual_sizes();
	stage_start(1);
	create("X", "");
	create("Y", "");
	put_row((struct row_of_puts){ "X", 1, 5, 3, 0, true });
	put_row((struct row_of_puts){ "Y", 1, 2, 3, 0, false });
	await_checkpoint();
	fail_on(BLOCK_FILE, FAIL_WRITES);
	put_row((struct row_of_puts){ "X", 6, 5, 3, 0, true });
	await_report(servers, QUERY_HEALTH, "'stream':'X'");
	await_checkpoint();
	for (unsigned seq = 1; seq <= 2; seq++) {
		(void)api("STREAM.MSG.DELETE.X", text_of("{'seq':%u,'no_erase':true}", seq), "");
		(void)send_as(drill.user, "$JS.API.STREAM.MSG.DELETE.Y", "", text_of("{'seq':%u}", seq));
		await_checkpoint();
	}
	crash(servers);
	has("X", 10);
	lacks("X", 2);
	fail_on(BLOCK_FILE, 0);
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 11|", "p11", "'seq':11");
	await_checkpoint();
	restart(servers);
	(void)state_soon("X", "'messages':9,");
}

/* ---- large messages ---- */

static void
sync_each_second(struct options *o)
{
	o->js_sync_interval = SECONDS;
	o->max_payload = 2 * MIB;
}

/* The first is too large for the journal of a small volume, and the block of the second cannot be synced. */
void
store_large_messages(void)
{
	drill.adjust = sync_each_second;
	start_on_volume(16 * MIB);
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 1, 1, 1500 * KIB, false });
	await_checkpoint();
	fail_on(BLOCK_FILE, FAIL_SYNCS);
	put_row((struct row_of_puts){ "X", 2, 1, 1, 300 * KIB, false });
	await_report(servers, QUERY_HEALTH, "'stream':'X'");
	fail_on(BLOCK_FILE, 0);
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 3|", "p3", "'seq':3");
	await_checkpoint();
	fail_on(0, FAIL_WRITES);
	(void)send_as(drill.user, "X.a", "", "never written");
	await_report(servers, QUERY_HEALTH, "input/output");
	server_stop(servers);
	fail_on(0, 0);
	start(servers);
	(void)state_soon("X", "'messages':3,");
	has("X", 2);
}

/* ---- a lack of space ---- */

static void
publish_until(const char *subject, int64_t bytes, const char *result)
{
	const char *payload = padded("filler", bytes);
	const struct reply *r;
	unsigned count = 0;

	while (succeeded(r = request_next(send_as(drill.user, subject, "", payload), PROGRESS_NS)) && ++count < 1000)
		fiber_sleep(50 * MS);
	confirm_text("a publish", r == NULL ? NULL : r->packet->payload.p, result);
}

/* The file system shows free space that it does not give, and cannot set any aside. */
void
meet_quota(void)
{
	struct machine *m = machine_of(servers);

	disk_faults_of(&servers->programs[JS])->cannot_allocate = true;
	start_on_volume(64 * MIB);
	create("X", "");
	put("X.a", "", 1);
	await_checkpoint();
	m->beyond_quota = m->free_bytes;
	m->free_bytes = 0;
	publish_until("X.a", 100 * KIB, "'error'");
	await_checkpoint();
	has("X", 1);
	m->free_bytes += m->beyond_quota;
	m->beyond_quota = 0;
	(void)expect_soon(drill.user, "X.last", "Nats-Msg-Id: last|", "last", "");
	restart(servers);
	(void)api("STREAM.MSG.GET.X", "{'last_by_subj':'X.last'}", "");
}

static bool takes_all;

static void
take_each_byte(void *unused)
{
	(void)unused;
	for (; takes_all; fiber_sleep(MS / 4))
		machine_of(servers)->free_bytes = 0;
}

/* Each consumer is a large record that stays. */
static void
fill_journal(void)
{
	struct request *rq;
	unsigned count = 0;

	do
		rq = send_as(drill.user, text_of("$JS.API.CONSUMER.CREATE.X.C%u", count), "",
		    text_of("{'stream_name':'X','config':{'durable_name':'C%u','metadata':{'a':'%0*u'}}}", count, 60000, count));
	while (succeeded(request_next(rq, PATIENCE_NS)) && ++count < 1000);
	confirm(count < 1000, "the journal fills up");
}

/* The deletion of a stream frees its blocks, although no byte and no inode is left. */
static void
delete_without_space(void)
{
	const char *example;
	int64_t before;

	create("LARGE", "");
	put_row((struct row_of_puts){ "LARGE", 1, 20, 1, 10 * KIB, false });
	await_checkpoint();
	before = volume_usage(&servers->programs[JS], "streams", &example);
	machine_of(servers)->free_bytes = machine_of(servers)->free_inodes = 0;
	(void)api("STREAM.DELETE.LARGE", "", "");
	await_checkpoint();
	confirm(volume_usage(&servers->programs[JS], "streams", &example) < before - 100 * KIB, "a deletion frees the blocks");
	machine_of(servers)->free_bytes = 24 * MIB;
	machine_of(servers)->free_inodes = VOLUME_INODES / 2;
	crash(servers);
	(void)state_soon("LARGE", "10059");
}

static void
reload_with_jetstream(bool enabled)
{
	server_limits(servers, DRILL_ACCOUNT)->enabled = enabled;
	server_reload(servers);
}

/* natsd-front gives a new id to an account that is added again. */
static void
add_account_again(void)
{
	struct account_table *table = account_table_attach(servers->accounts, true, NULL);
	uint32_t id = account_table_add(table, str_of(account_name(DRILL_ACCOUNT)), NULL);

	confirm(id != 0, "an account can be added again");
	account_table_detach(table);
	drill.user = client_new("returned", id);
	reload_with_jetstream(true);
}

static bool
is_making_segment(void)
{
	glob_t found = { .gl_pathc = 0 };
	bool exists = glob(js_path(servers, "journal/*.new"), 0, NULL, &found) == 0; /* NOLINT(concurrency-mt-unsafe) */

	globfree(&found);
	return (exists);
}

/*
 * Leaves the journal without a spare segment, and with a commit that hangs.  Requests then wait for room, and the first of them is
 * still applied if that commit fails.  The journal needs a new spare because a failed write has cost it a segment.
 */
static void
hang_commit_without_spare(void)
{
	struct disk_faults *faults = disk_faults_of(&servers->programs[JS]);
	struct request *publish;

	fail_on(0, FAIL_WRITES);
	publish = send_as(drill.user, "OTHER.a", "", "p1");
	await_log("journal~cannot~be~written");
	*faults = (struct disk_faults){ .delay_ns = 100 * MS };
	(void)expect_next(publish, "'seq':1");
	for (int64_t deadline = now() + RECOVERY_NS; !is_making_segment(); fiber_sleep(10 * MS))
		confirm(now() < deadline, "the journal makes a spare segment");
	*faults = (struct disk_faults){ .delay_ns = 2 * SECONDS, .failing = FAIL_SYNCS, .percent = 100 };
	expect_none(publish = send_as(drill.user, "OTHER.a", "", "p2"), 10 * MS);
	expect_none(send_as(drill.user, "OTHER.a", "", "p3"), 200 * MS); /* meanwhile the spare's sync fails */
	faults->failing = 0;
	(void)expect_next(publish, "'seq':2");
	faults->hung = true;
}

/* The acknowledgement was not the first waiting request, so it has met a failed journal.  It is neither stored nor confirmed. */
static void
expect_refused(struct request *ack)
{
	fail_on(0, 0);
	(void)expect_soon(drill.user, "X.a", "", "p2", "'seq':2");
	expect_none(ack, STALE_NS);
	(void)api("CONSUMER.INFO.X.C", "", "'ack_floor':{'consumer_seq':0,'stream_seq':0 'num_ack_pending':1,");
}

/* An acknowledgement that the journal cannot take outlives the unloading of its account, also if the account returns meanwhile. */
static void
unload_with_failing_journal(bool returns_early)
{
	const struct reply *delivery;
	struct request *ack;

	stage_clear();
	drill.log = "";
	start_on_volume(32 * MIB);
	create("X", "");
	create("OTHER", "");
	add_consumer("X", "C", "");
	put("X.a", "", 1);
	delivery = next("X", "C", 1);
	await_checkpoint();
	hang_commit_without_spare();
	expect_none(ack = send_as(drill.user, delivery->packet->reply.p, "", "+ACK"), 100 * MS);
	fail_on(0, FAIL_WRITES | FAIL_SYNCS);
	await_report(servers, QUERY_HEALTH, "journal~segment");
	expect_none(ack, STALE_NS);
	if (text_shows(front_report(servers, QUERY_ACCOUNTS | QUERY_STREAMS | QUERY_CONSUMERS, PATIENCE_NS), "'num_ack_pending':1,")) {
		expect_refused(ack);
		return;
	}
	reload_with_jetstream(false);
	expect_none(ack, STALE_NS);
	if (returns_early) {
		add_account_again();
		expect_none(ack, STALE_NS);
	}
	fail_on(0, 0);
	(void)expect_next(ack, "");
	if (!returns_early)
		reload_with_jetstream(true);
	(void)api_soon("CONSUMER.INFO.X.C", "", "'ack_floor':{'consumer_seq':1,'stream_seq':1 'num_ack_pending':0,");
	has("X", 1);
}

/* While another program takes every free byte, removals and expiry go on. */
void
use_up_journal(void)
{
	start_on_volume(32 * MIB);
	create("X", "");
	create("AGED", "'max_age':8" S);
	put_row((struct row_of_puts){ "X", 1, 30, 3, 0, false });
	put_row((struct row_of_puts){ "AGED", 1, 5, 3, 0, false });
	await_checkpoint();
	takes_all = true;
	fiber_start(take_each_byte, NULL);
	fill_journal();
	publish_until("X.a", 0, "'code':503");
	(void)api("STREAM.MSG.DELETE.X", "{'seq':5,'no_erase':true}", "");
	(void)api("STREAM.PURGE.X", "{'filter':'X.1'}", "'purged':10");
	(void)state_soon("AGED", "'messages':0,");
	(void)api("STREAM.PURGE.X", "{'seq':10}", "");
	takes_all = false;
	fiber_sleep(MS);
	machine_of(servers)->free_bytes = 24 * MIB;
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 31|", "p31", "'seq':31");
	crash(servers);
	(void)state_soon("X", "'messages':15,");
	(void)state_soon("AGED", "'messages':0,");
	delete_without_space();
	unload_with_failing_journal(false);
	unload_with_failing_journal(true);
}
