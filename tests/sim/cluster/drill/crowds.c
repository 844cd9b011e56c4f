/*
 * Drills with more blocks, subjects, pulls or consumers than a single server takes in one piece.
 */
#include "config.h"

#include <inttypes.h>

#include "tests/sim/cluster/drill/drill.h"

static void
use_short_slices(struct options *o)
{
	o->js_slice_steps = 100;
}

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

/* After a restart, only the tables at the ends of the blocks say what they hold, and what was removed. */
void
search_many_blocks(void)
{
	usual_sizes();
	lockstep->tuning.block_bytes = 16 * KIB;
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
}

/* ---- subjects ---- */

#define SUBJECTS 17000u

void
count_many_subjects(void)
{
	usual_sizes();
	lockstep->tuning.subject_cache = 64 * KIB;
	lockstep->tuning.block_bytes = 256 * KIB;
	lockstep->tuning.recount_at_open = dice_percent(&drill.dice, 50) ? 1 : SUBJECTS * 2;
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

	create("X", dice_percent(&drill.dice, 50) ? "'storage':'memory'" : "");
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
