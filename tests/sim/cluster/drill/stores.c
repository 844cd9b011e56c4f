/*
 * Drills in which a single server finds its files damaged, missing or foreign.
 */
#include "config.h"

#include <sys/file.h>
#include <sys/stat.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/sim/cluster/drill/drill.h"

/* ---- the catalogue, and what it does not know ---- */

static void
start_with_both_streams(const char *logged)
{
	start(servers);
	await_log(logged);
	has("X", 2);
	has("Y", 1);
	server_stop(servers);
}

static void
add_foreign_files(void)
{
	glob_t folders = files_like(servers, "streams/*");

	for (size_t i = 0; i < folders.gl_pathc; i++) {
		write_at(text_of("%s/00000070.blk", folders.gl_pathv[i]), 0, str_of(padded("no block", 200)));
		write_at(text_of("%s/00000071.blk", folders.gl_pathv[i]), 199, (struct str){ "", 1 });
	}
}

void
damage_catalogue(void)
{
	drill.adjust = without_key;
	drill.has_damage = true;
	stage_start(1);
	create("X", "");
	create("Y", "");
	put_row((struct row_of_puts){ "X", 1, 2, 1, 0, false });
	put("Y.a", "", 1);
	server_stop(servers);
	spoil_each(servers, "catalogue", 20);
	start_with_both_streams("catalogue");
	(void)files_like(servers, "quarantine/catalogue.*");
	confirm(mkdir(js_path(servers, "streams/00000000000000aa"), 0700) == 0, "a folder can be made");
	start_with_both_streams("00000000000000aa in~quarantine");
	spoil_each(servers, "mark", 2);
	start_with_both_streams("mark damaged");
	add_foreign_files();
	start_with_both_streams("00000070");
}

/* ---- keys and locks ---- */

static void
with_key(struct options *o)
{
	without_key(o);
	if (option_set_string(o, options_row("js_key"), STR("the right one"), NULL) != 0)
		lockstep_fail("no memory");
	o->js_threads = dice_between(&drill.dice, 1, 3);
}

static void
fail_to_start(const char *logged)
{
	servers->programs[JS].may_die = true;
	server_start(servers);
	await_log(logged);
	confirm(!server_is_ready(servers), "natsd-js does not start");
	server_kill(servers);
	servers->programs[JS].may_die = false;
}

static void
start_with_message(void)
{
	drill.adjust = with_key;
	start(servers);
	(void)api_soon("STREAM.MSG.GET.X", "{'last_by_subj':'X.a'}", "'seq':1,");
	server_stop(servers);
}

/* A refused start changes nothing, and the file that names the keys can be made again. */
void
lose_keys(void)
{
	int lock;

	drill.adjust = with_key;
	stage_start(1);
	create("X", "");
	put("X.a", "", 1);
	server_stop(servers);
	drill.adjust = without_key;
	fail_to_start("key");
	start_with_message();
	confirm(unlink(js_path(servers, "keys")) == 0, "the store names its keys");
	drill.adjust = without_key;
	fail_to_start("key");
	start_with_message();
	spoil_each(servers, "keys", 12);
	start_with_message();
	lock = open(js_path(servers, "lock"), O_RDONLY | O_CLOEXEC);
	confirm(flock(lock, LOCK_EX | LOCK_NB) == 0, "the store can be locked");
	fail_to_start("in~use~by");
	close(lock);
	start_with_message();
}

/* ---- the index of subjects ---- */

#define INDEXED 600u

static void
find_subjects(void)
{
	for (unsigned seq = 1; seq < INDEXED; seq += INDEXED / 7)
		(void)api_soon("STREAM.MSG.GET.X", text_of("{'last_by_subj':'X.subject.%u'}", seq), text_of("'seq':%u,", seq));
	(void)api_soon("STREAM.INFO.X", "{'subjects_filter':'X.>'}", text_of("'total':%u,", INDEXED));
}

/* The key of the stream's point in the base begins with its uid, and the sums of that point follow it. */
static void
spoil_point(void)
{
	uint64_t uid = strtoull(strrchr(files_like(servers, "streams/*").gl_pathv[0], '/') + 1, NULL, 16);
	char key[sizeof(uid)];

	for (unsigned i = 0; i < sizeof(key); i++)
		key[i] = (char)(uid >> (56 - 8 * i));
	confirm(spoil_behind(servers, "index/data.mdb", (struct str){ key, sizeof(key) }, 4) > 0, "the base has the stream");
}

/* The subjects cannot be counted again while the blocks cannot be read. */
static void
recount_without_blocks(void)
{
	volume_remove_tree(js_path(servers, "index"));
	lockstep->tuning.recount_at_open = 1;
	*disk_faults_of(&servers->programs[JS]) = (struct disk_faults){ .failing = FAIL_READS, .percent = 100, .only = BLOCK_FILE };
	servers->had_failed_reads = true;
	start(servers);
	(void)api("STREAM.MSG.GET.X", "{'last_by_subj':'X.subject.1'}", "10051");
	*disk_faults_of(&servers->programs[JS]) = (struct disk_faults){ .failing = 0 };
	find_subjects();
}

/* Whether the subjects are in runs or in the base depends on the size of that. */
void
damage_index(void)
{
	bool has_runs = drill.is_second_form;

	usual_sizes();
	lockstep->tuning.index_base = has_runs ? 256 : 0;
	drill.adjust = without_key;
	drill.has_damage = true;
	stage_start(1);
	create("X", "");
	put_row((struct row_of_puts){ "X.subject", 1, INDEXED, INDEXED + 1, 0, false });
	server_stop(servers);
	confirm(spoil_text(servers, has_runs ? "index/*.run" : "index/data.mdb", "X.subject.") > 0, "the index has the subjects");
	start(servers);
	find_subjects();
	await_checkpoint();
	find_subjects();
	server_stop(servers);
	write_at(js_path(servers, "index/data.mdb"), 0, str_of(padded("no index", 8 * KIB)));
	start(servers);
	find_subjects();
	await_checkpoint();
	if (!has_runs)
		spoil_point();
	put("X.subject.0", "", INDEXED + 1);
	(void)api("STREAM.MSG.DELETE.X", text_of("{'seq':%u,'no_erase':true}", INDEXED + 1), "");
	await_checkpoint();
	find_subjects();
	server_stop(servers);
	recount_without_blocks();
}

/* ---- lost messages ---- */

#define KEYS 10u

static void
lose(unsigned seq)
{
	confirm(spoil_text(servers, "streams/*/*.blk", text_of("p%u~", seq)) == 1, "a block has the message");
}

/* Each of 191 to 200 is the last of its subject. */
static void
read_around_losses(void)
{
	(void)api("STREAM.MSG.GET.X", "{'seq':195}", "10051");
	(void)api("STREAM.MSG.GET.X", "{'last_by_subj':'X.5'}", "10051");
	(void)api("STREAM.MSG.GET.X", "{'last_by_subj':'X.7'}", "'seq':197,");
	(void)api("STREAM.MSG.GET.X", "{'seq':51}", "10051");
	(void)api("STREAM.MSG.GET.X", "{'seq':52}", "10051");
	(void)api("STREAM.MSG.GET.X", "{'seq':53}", "10051");
	(void)api("STREAM.INFO.X", "", "'lost':{'msgs':[51,52,53, 195]");
	put_fails("X.5", "Nats-Expected-Last-Subject-Sequence: 195|", "10077");
	add_consumer("X", "C", "'deliver_policy':'by_start_sequence','opt_start_seq':49");
	(void)next("X", "C", 49);
	(void)next("X", "C", 54);
	await_report(servers, QUERY_HEALTH | QUERY_PAST_LOSSES, "lost");
}

static void
end_losses(void)
{
	(void)api("STREAM.MSG.DELETE.X", "{'seq':52,'no_erase':true}", "");
	(void)api("STREAM.INFO.X", "", "'lost':{'msgs':[51,53, 195]");
	(void)api("STREAM.PURGE.X", "{'filter':'X.0'}", "");
	(void)api("STREAM.PURGE.X", "{'filter':'X.5'}", "");
	(void)api("STREAM.MSG.GET.X", "{'last_by_subj':'X.5'}", "10037");
	(void)api("STREAM.PURGE.X", "{'seq':196}", "");
	(void)api("STREAM.INFO.X", "", "'messages':4, !'lost'");
}

/* A compaction is the first to read the damaged message. */
static void
compact_damaged_block(void)
{
	create("Y", "");
	put_row((struct row_of_puts){ "Y.gone", 1, 100, 1, 4 * KIB, false });
	put_row((struct row_of_puts){ "Y.stays", 101, 900, 1, 0, false });
	put_row((struct row_of_puts){ "Y.stays", 1001, 1, 1, 20, false });
	put_row((struct row_of_puts){ "Y.gone", 1002, 100, 1, 4 * KIB, false });
	await_checkpoint();
	lose(1001);
	(void)api("STREAM.PURGE.Y", "{'filter':'Y.gone.0'}", "'purged':200");
	(void)state_soon("Y", "'messages':900, 'lost':{'msgs':[1001]");
	has("Y", 1000);
}

void
lose_messages(void)
{
	static const unsigned lost[] = { 51, 52, 53, 195 };

	usual_sizes();
	lockstep->tuning.block_bytes = drill.is_second_form ? 0 : 8 * KIB;
	drill.adjust = without_key;
	drill.has_damage = true;
	stage_start(1);
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 200, KEYS, 20, false });
	await_checkpoint();
	(void)api("STREAM.MSG.GET.X", "{'seq':2,'next_by_subj':'X.1'}", "'seq':11,");
	for (unsigned i = 0; i < sizeof(lost) / sizeof(lost[0]); i++)
		lose(lost[i]);
	lose(120);
	lose(141);
	(void)api("STREAM.MSG.DELETE.X", "{'seq':141}", "");
	(void)api("STREAM.PURGE.X", "{'filter':'X.0','seq':130}", "");
	restart(servers);
	read_around_losses();
	restart(servers);
	end_losses();
	if (drill.is_second_form)
		compact_damaged_block();
}

/* ---- a missing block, and a damaged journal ---- */

static void
lose_block(void)
{
	server_stop(servers);
	confirm(unlink(files_like(servers, "streams/*/*.blk").gl_pathv[1]) == 0, "the stream has a second block");
	start(servers);
	(void)api("STREAM.MSG.GET.X", "{'seq':10}", "10051");
	(void)state_soon("X", "'lost' 'last_seq':30,");
	has("X", 1);
	has("X", 30);
}

/* Each of these messages is a commit of its own, and none is in a block yet. */
static void
lose_commit(void)
{
	for (unsigned seq = 31; seq <= 35; seq++)
		put_row((struct row_of_puts){ "X", seq, 1, 1, 20, false });
	create("YOUNG", "");
	server_kill(servers);
	confirm(spoil_text(servers, "journal/*.jnl", "p33~") > 0, "the journal has the message");
	start(servers);
	await_log("journal");
	has("X", 32);
	(void)api("STREAM.MSG.GET.X", "{'seq':33}", "10051");
	has("X", 35);
	put("X.a", "", 36);
	put("YOUNG.a", "", 1);
}

/* The files know commits with numbers that a new journal could give out again. */
static void
lose_journal(void)
{
	server_stop(servers);
	volume_remove_tree(js_path(servers, "journal"));
	start(servers);
	put("X.a", "", 37);
	crash(servers);
	has("X", 37);
}

static void
checkpoint_seldom(struct options *o)
{
	without_key(o);
	o->write_cache_age = 60 * SECONDS;
}

void
lose_files(void)
{
	usual_sizes();
	lockstep->tuning.block_bytes = 2 * KIB;
	drill.adjust = checkpoint_seldom;
	drill.has_damage = true;
	stage_start(1);
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 30, 3, 250, false });
	lose_block();
	await_checkpoint();
	restart(servers);
	lose_commit();
	lose_journal();
}

/* ---- message ids ---- */

#define IDS 3000u

static void
repeat_id(unsigned id, const char *result)
{
	(void)expect_soon(drill.user, "X.again", text_of("Nats-Msg-Id: %u|", id), "again", result);
}

static void
repeat_ids(void)
{
	for (unsigned id = 1; id < IDS; id += IDS / 5)
		repeat_id(id, text_of("'seq':%u, duplicate", id));
}

static void
fail_on_ids(unsigned failing)
{
	*disk_faults_of(&servers->programs[JS]) = (struct disk_faults){ .failing = failing, .percent = 100, .only = IDS_FILE };
}

/* The id of an erased message is known until natsd-js restarts, and the others in its file stay. */
static void
erase_ids(void)
{
	(void)api("STREAM.MSG.DELETE.X", text_of("{'seq':%u}", IDS - 1), "");
	repeat_id(IDS - 1, "duplicate");
	restart(servers);
	fail_on_ids(FAIL_READS);
	put_fails("X.a", "Nats-Msg-Id: 7|", "10077");
	fail_on_ids(0);
	repeat_ids();
}

/* natsd-js dies when an erasure is in the journal, and not yet in the file of ids. */
static void
crash_in_erasure(void)
{
	fail_on_ids(FAIL_WRITES);
	(void)send_as(drill.user, "$JS.API.STREAM.MSG.DELETE.X", "", text_of("{'seq':%u}", IDS - 2));
	fiber_sleep(STALE_NS);
	crash(servers);
	repeat_ids();
	fail_on_ids(0);
	(void)api_soon("STREAM.MSG.GET.X", text_of("{'seq':%u}", IDS - 2), "10037");
	await_checkpoint();
	restart(servers);
	repeat_id(IDS - 2, "!duplicate");
}

/* The ids exceed their memory, so most of them are in tables on the disk, which can be made again from their log. */
void
damage_ids(void)
{
	usual_sizes();
	lockstep->tuning.id_cache = 16 * KIB;
	drill.adjust = without_key;
	drill.has_damage = true;
	stage_start(1);
	create("X", "'duplicate_window':60" S);
	put_row((struct row_of_puts){ "X", 1, IDS, 1, 0, true });
	await_checkpoint();
	repeat_ids();
	for (int64_t at = 100; at < 16 * KIB; at += KIB)
		spoil_each(servers, "streams/*/*.spill", at);
	repeat_ids();
	await_checkpoint();
	fail_on_ids(FAIL_READS);
	put_fails("X.a", "Nats-Msg-Id: 7|", "10077");
	fail_on_ids(0);
	repeat_ids();
	erase_ids();
	crash_in_erasure();
	server_stop(servers);
	spoil_each(servers, "streams/*/*.ids", 100);
	start(servers);
	repeat_id(IDS, "duplicate");
	await_log("ids do~not~verify");
	server_stop(servers);
	confirm(unlink(files_like(servers, "streams/*/*.ids").gl_pathv[0]) == 0, "the ids have a file");
	start(servers);
	repeat_id(1, "!duplicate");
	fiber_sleep(70 * SECONDS);
	repeat_id(IDS, "!duplicate");
	await_checkpoint();
}
