/*
 * Drills with more blocks, subjects, pulls or consumers than a single server takes in one piece.
 */
#include "config.h"

#include <inttypes.h>

#include "tests/sim/cluster/drill/drill.h"

static void
remove_message(uint64_t seq)
{
	(void)api("STREAM.MSG.DELETE.X", text_of("{'seq':%" PRIu64 ",'no_erase':true}", seq), "");
}

static void
await_pending(const char *consumer, unsigned count)
{
	(void)api_soon(text_of("CONSUMER.INFO.X.%s", consumer), "", text_of("'num_pending':%u,", count));
}

/* ---- blocks ---- */

#define BLOCK_MESSAGES 6000u
#define BLOCK_KEYS 20u

/* Every 200th message from that one on. */
static void
thin_out(unsigned first)
{
	for (unsigned seq = first; seq <= BLOCK_MESSAGES; seq += 200)
		remove_message(seq);
}

/* The search for the last message begins anew at each removal of its result. */
static void
remove_during_search(void)
{
	for (unsigned seq = BLOCK_MESSAGES - BLOCK_KEYS + 7; seq > BLOCK_MESSAGES - 4 * BLOCK_KEYS; seq -= BLOCK_KEYS) {
		remove_message(seq);
		(void)api("STREAM.MSG.GET.X", "{'last_by_subj':'*.7'}", text_of("'seq':%u,", seq - BLOCK_KEYS));
		await_pending("SEVEN", seq / BLOCK_KEYS);
	}
}

/* A block then has more gaps than its entry in the stream's state lists, so they are read from its file. */
static void
riddle_blocks(void)
{
	create("Y", "'allow_direct':true");
	put_row((struct row_of_puts){ "Y", 1, BLOCK_MESSAGES, 4, 0, false });
	await_checkpoint();
	(void)api("STREAM.PURGE.Y", "{'filter':'Y.1'}", text_of("'purged':%u", BLOCK_MESSAGES / 4));
	for (unsigned i = 0; i < 3; i++)
		await_checkpoint(); /* for a compaction, for its table of contents, and for the state that names that */
	for (unsigned seq = 2; seq < BLOCK_MESSAGES; seq += 100)
		(void)api("STREAM.MSG.DELETE.Y", text_of("{'seq':%u,'no_erase':true}", seq), "");
	server_stop(servers);
	start(servers);
	for (unsigned seq = 1; seq < BLOCK_MESSAGES; seq += 100)
		(void)api("STREAM.MSG.GET.Y", text_of("{'seq':%u,'next_by_subj':'>'}", seq), text_of("'seq':%u,", seq + 2));
	for (unsigned seq = 102; seq < BLOCK_MESSAGES; seq += 100)
		(void)api("DIRECT.GET.Y", text_of("{'multi_last':['Y.2'],'up_to_seq':%u}", seq + 3), text_of("Nats-Sequence:~%u\r", seq - 4));
	add_consumer("Y", "C", "'filter_subjects':['Y.1','Y.2'],'deliver_policy':'by_start_sequence','opt_start_seq':3001");
	(void)api_soon("CONSUMER.INFO.Y.C", "", text_of("'num_pending':%u,", BLOCK_MESSAGES / 8 - BLOCK_MESSAGES / 200));
}

/* After a restart, only the tables at the ends of the blocks say what they hold, and what was removed. */
void
search_many_blocks(void)
{
	usual_sizes();
	lockstep->tuning.block_bytes = 8 * KIB;
	lockstep->tuning.read_cache = KIB;
	drill.adjust = use_short_slices;
	stage_start(1);
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, BLOCK_MESSAGES, BLOCK_KEYS, 0, false });
	thin_out(3);
	await_checkpoint();
	thin_out(23);
	add_consumer("X", "THREE", "'filter_subjects':['X.3','X.4']");
	await_pending("THREE", 2 * BLOCK_MESSAGES / BLOCK_KEYS - 60);
	restart(servers);
	await_pending("THREE", 2 * BLOCK_MESSAGES / BLOCK_KEYS - 60);
	add_consumer("X", "AGAIN", "'filter_subjects':['X.3','X.5'],'deliver_policy':'by_start_sequence','opt_start_seq':101");
	await_pending("AGAIN", 2 * BLOCK_MESSAGES / BLOCK_KEYS - 60 - 8);
	for (unsigned seq = 23; seq <= BLOCK_MESSAGES; seq += 200)
		(void)api("STREAM.MSG.GET.X", text_of("{'seq':%u,'next_by_subj':'X.3'}", seq - 20), text_of("'seq':%u,", seq + 20));
	add_consumer("X", "SEVEN", "'filter_subject':'*.7'");
	remove_during_search();
	update("X", "'max_age':1" S, "");
	(void)state_soon("X", "'messages':0,");
	riddle_blocks();
}

/* ---- subjects ---- */

#define SUBJECTS 17000u

/* One subject has messages on both sides of the start, so the subjects' counts do not give the consumer's. */
static void
count_across_start(void)
{
	put("X.many.78", "", SUBJECTS + 3);
	add_consumer("X", "SPLIT", "'filter_subject':'X.many.*','deliver_policy':'by_start_sequence','opt_start_seq':1001");
	await_pending("SPLIT", SUBJECTS - 1000 + 1);
	remove_message(SUBJECTS + 3);
	await_pending("SPLIT", SUBJECTS - 1000);
}

void
count_many_subjects(void)
{
	usual_sizes();
	lockstep->tuning.subject_cache = 64 * KIB;
	lockstep->tuning.block_bytes = 256 * KIB;
	lockstep->tuning.recount_at_open = drill.is_second_form ? 1 : SUBJECTS * 2;
	stage_start(1);
	create("X", "'allow_direct':true");
	put("X.other", "", 1);
	put_row((struct row_of_puts){ "X.many", 2, SUBJECTS, SUBJECTS, 0, false });
	add_consumer("X", "C", "'filter_subject':'X.many.*','deliver_policy':'by_start_sequence','opt_start_seq':9001");
	await_pending("C", SUBJECTS + 1 - 9000);
	remove_message(SUBJECTS + 1);
	put("X.many.new", "", SUBJECTS + 2);
	remove_message(SUBJECTS + 2);
	await_pending("C", SUBJECTS - 9000);
	(void)api("DIRECT.GET.X", "{'multi_last':['X.many.*']}", "413");
	count_across_start();
	server_stop(servers);
	volume_remove_tree(js_path(servers, "index"));
	start(servers);
	(void)state_soon("X", text_of("'num_subjects':%u,", SUBJECTS));
	(void)api_soon("STREAM.MSG.GET.X", "{'last_by_subj':'X.many.77'}", "'seq':77,");
	(void)api("STREAM.PURGE.X", "{'seq':16001}", "'purged':16000");
	await_pending("C", SUBJECTS - 16000);
}

/* ---- pulls ---- */

#define PULLS 4200u

/* Each waiting pull is a stored key, and a checkpoint of so many takes several turns. */
void
keep_many_pulls(void)
{
	struct request *first = NULL, *rq;

	create("X", drill.is_second_form ? "'storage':'memory'" : "");
	add_consumer("X", "C", "'max_waiting':9999");
	for (unsigned i = 0; i < PULLS; i++) {
		rq = send_as(drill.user, "$JS.API.CONSUMER.MSG.NEXT.X.C", "", "1");
		first = first == NULL ? rq : first;
		if (i % 100 == 0)
			fiber_sleep(5 * MS);
	}
	await_checkpoint();
	put("X.a", "", 1);
	(void)expect_next(first, "p1");
	restart(servers);
	(void)api_soon("CONSUMER.INFO.X.C", "", text_of("'num_waiting':%u,", PULLS - 1));
	(void)api("STREAM.DELETE.X", "", "");
	await_checkpoint();
}

/* ---- consumers ---- */

#define CONSUMERS 60u

static void
acknowledge_everywhere(unsigned from, unsigned to, uint64_t seq)
{
	for (unsigned i = from; i < to; i++)
		acknowledge(next("X", text_of("C%02u", i), seq), "+ACK");
}

/* An interest stream keeps a message until the last of more consumers than a slice asks has acknowledged it. */
void
serve_many_consumers(void)
{
	drill.adjust = use_short_slices;
	stage_start(1);
	create("X", "'retention':'interest'");
	for (unsigned i = 0; i < CONSUMERS; i++)
		add_consumer("X", text_of("C%02u", i), "'filter_subject':'X.*'");
	put_row((struct row_of_puts){ "X", 1, 6, 6, 0, false });
	acknowledge_everywhere(0, CONSUMERS - 1, 1);
	acknowledge_everywhere(0, CONSUMERS - 1, 2);
	has("X", 1);
	acknowledge_everywhere(CONSUMERS - 1, CONSUMERS, 1);
	(void)state_soon("X", "'first_seq':2,");
	(void)api("CONSUMER.DELETE.X.C59", "", "");
	(void)state_soon("X", "'first_seq':3,");
	remove_message(4);
	crash(servers);
	await_pending("C58", 3);
	(void)api("STREAM.PURGE.X", "", "'purged':3");
	await_pending("C58", 0);
}

/* ---- deliveries ---- */

#define DELIVERIES 800u

/* All but the last are given up, and one acknowledgement then settles them. */
static void
acknowledge_exhausted(void)
{
	const struct reply *last;

	add_consumer("X", "SPENT", "'ack_policy':'all','max_deliver':1,'ack_wait':1" S);
	(void)pull("X", "SPENT", DELIVERIES - 1);
	(void)api_soon("CONSUMER.INFO.X.SPENT", "", "'num_ack_pending':0,");
	last = next("X", "SPENT", DELIVERIES);
	acknowledge(last, "+ACK");
	(void)api_soon("CONSUMER.INFO.X.SPENT", "", "'num_ack_pending':0, 'num_redelivered':0,");
}

/* The target of the dead letters takes none yet, and an acknowledgement of all must not pass over them. */
static void
acknowledge_around_letters(void)
{
	const struct reply *first;

	create("DEAD", text_of("'num_replicas':%u,'discard':'new','max_msgs':1", cluster.servers));
	put("DEAD.a", "", 1);
	add_consumer("X", "LETTERS", "'ack_policy':'all','max_deliver':1,"
	    "'metadata':{'natsd.max_deliver_policy':'dead_letter','natsd.dead_letter':'DEAD.a'}");
	(void)next("X", "LETTERS", 1);
	first = next("X", "LETTERS", 2);
	acknowledge(first, "-NAK");
	acknowledge(pull("X", "LETTERS", 3), "+ACK");
	(void)api_soon("CONSUMER.INFO.X.LETTERS", "", "'num_ack_pending':1,");
	update("DEAD", text_of("'num_replicas':%u", cluster.servers), "");
	(void)state_soon("DEAD", "'messages':2,");
}

/* Each acknowledgement puts a bookmark between the open deliveries of many later keys. */
static void
hold_many_keys(void)
{
	const struct reply *r;

	create("KEYS", text_of("'num_replicas':%u", cluster.servers));
	put_row((struct row_of_puts){ "KEYS.a", 1, DELIVERIES / 2, DELIVERIES, 0, false });
	put_row((struct row_of_puts){ "KEYS.hot", DELIVERIES / 2 + 1, 20, 1, 0, false });
	put_row((struct row_of_puts){ "KEYS.b", DELIVERIES / 2 + 21, DELIVERIES / 2, DELIVERIES, 0, false });
	add_consumer("KEYS", "C", "'metadata':{'natsd.order_key':'2,3'}");
	r = pull("KEYS", "C", DELIVERIES / 2 + 1);
	(void)pull("KEYS", "C", DELIVERIES / 2);
	for (unsigned seq = DELIVERIES / 2 + 2; seq <= DELIVERIES / 2 + 20; seq++) {
		acknowledge(r, "+ACK");
		r = next("KEYS", "C", seq);
	}
}

void
settle_many_deliveries(void)
{
	drill.adjust = use_short_slices;
	stage_start(drill.is_second_form ? 3 : 1);
	create("X", text_of("'num_replicas':%u", cluster.servers));
	put_row((struct row_of_puts){ "X", 1, DELIVERIES, 5, 0, false });
	acknowledge_exhausted();
	acknowledge_around_letters();
	hold_many_keys();
	await_checkpoint(); /* the followers compare their messages meanwhile */
}

/* ---- steps of the clock ---- */

#define CLOCK_STEPS 520u

/* A search by time finds the first message that is not older, however often the clock has been set back. */
void
set_clock_back_often(void)
{
	const char *time;

	create("X", "");
	for (uint64_t seq = 1; seq <= CLOCK_STEPS; seq++) {
		put("X.a", text_of("Nats-Msg-Id: %" PRIu64 "|", seq), seq);
		machine_of(servers)->wall_offset_ns -= 2 * SECONDS;
	}
	(void)expect(drill.user, "X.a", "Nats-Msg-Id: 1|", "again", "duplicate");
	restart(servers);
	machine_of(servers)->wall_offset_ns += 2 * SECONDS * CLOCK_STEPS;
	fiber_sleep(SECONDS);
	time = wall_text(now());
	put("X.a", "", CLOCK_STEPS + 1);
	(void)api("STREAM.MSG.GET.X", text_of("{'start_time':'%s'}", time), text_of("'seq':%u,", CLOCK_STEPS + 1));
	(void)api("STREAM.MSG.GET.X", "{'start_time':'2001-01-01T00:00:00Z'}", "'seq':1,");
}
