/* The bytes that server n1 exchanges with the nats-servers n2 and n3, written out by hand. */
#include "config.h"

#include "natsd-raft/core/raft.h"
#include "tests/unit/unit.h"

#define N1 "fjFyEjc1"
#define N2 "44jzkV9D"
#define N3 "BXScrY9i"
#define U64(byte) byte "\0\0\0\0\0\0\0"
#define MEMBERS "\x23\0\0\0\2\3\0\0\0\3\0\0\0" N3 N2 N1 "\0\0"
#define ITEM_X "\2\0\0\0\0x"
#define SNAPSHOT "\2\0\0\0\6s"
#define APPEND(from, term, commit, pterm, pindex, count) \
	from U64(term) U64(commit) U64(pterm) U64(pindex) count "\0"
#define ACK(term, index, from, flags) U64(term) U64(index) from flags
#define INBOX "$NRG.R.abcdefgh"

static struct raft *group;
static uint64_t position, last_read;
static struct {
	char subject[WIRE_SUBJECT_MAX], reply[WIRE_SUBJECT_MAX], payload[256];
	size_t size;
} sent[64];
static unsigned sent_count, sent_seen;

static void
on_send(void *ctx, const struct raft_message *m)
{
	(void)ctx;
	if (str_starts(m->subject, STR("$NRG.N.")))
		return;
	ck_assert_uint_lt(sent_count, 64);
	str_terminate(sent[sent_count].subject, WIRE_SUBJECT_MAX, m->subject);
	str_terminate(sent[sent_count].reply, WIRE_SUBJECT_MAX, m->reply);
	str_terminate(sent[sent_count].payload, sizeof(sent[0].payload), m->payload);
	sent[sent_count++].size = m->payload.n;
}

static uint64_t
on_write(void *ctx, struct raft *g, uint16_t type, struct str record)
{
	(void)ctx;
	(void)g;
	(void)type;
	return (position += record.n);
}

static void
on_changed(void *ctx, struct raft *g)
{
	(void)ctx;
	(void)g;
}

static void
on_read(void *ctx, struct raft *g, uint64_t token, uint64_t index)
{
	(void)ctx;
	(void)g;
	(void)index;
	last_read = token;
}

static void
pass(int64_t ms)
{
	group->host->now += ms;
	(void)raft_flush(group->host);
	raft_synced(group->host, position);
	(void)raft_flush(group->host);
}

static void
receive(const char *subject, const char *reply, struct str payload)
{
	raft_receive(
	    group->host, &(struct raft_message){str_of(subject), str_of(reply), payload, 0});
	pass(0);
}

/* Returns the reply subject of the next message. */
static const char *
expect(const char *subject, struct str payload)
{
	ck_assert_uint_lt(sent_seen, sent_count);
	ck_assert_str_eq(sent[sent_seen].subject, subject);
	ck_assert_uint_eq(sent[sent_seen].size, payload.n);
	ck_assert_mem_eq(sent[sent_seen].payload, payload.p, payload.n);
	return (sent[sent_seen++].reply);
}

static struct wire_members
all_members(void)
{
	return ((struct wire_members){ .size = 3, .count = 3, .ids = { peer_of_text(STR(N1)), peer_of_text(STR(N2)), peer_of_text(STR(N3)) } });
}

static void
setup(void)
{
	static const struct raft_env env = { on_send, on_write, on_changed, on_read, NULL, NULL };
	struct wire_members members = all_members();

	group = raft_new(raft_host_new(&env, NULL, STR("n1"), 1, 1000), STR("G"), NULL);
	raft_create(group, &members, false);
	raft_start(group, (struct raft_mode){ .open = false });
}

static void
teardown(void)
{
	struct raft_host *host = group->host;

	ck_assert_uint_eq(sent_seen, sent_count);
	raft_free(group);
	raft_host_free(host);
}

/* Returns the subject for replies to appends. */
static const char *
lead(void)
{
	const char *acks;

	raft_campaign(group);
	receive(
	    expect("$NRG.V.G", STR(U64("\0") U64("\0") U64("\0") N1)), "", STR(U64("\0") N2 "\1"));
	receive(
	    expect("$NRG.V.G", STR(U64("\1") U64("\0") U64("\0") N1)), "", STR(U64("\1") N2 "\1"));
	acks = expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\0", "\0", "\0", "\1") MEMBERS "\0"));
	receive(acks, "", STR(ACK("\1", "\1", N2, "\1")));
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\1", "\1", "\1", "\0") "\0"));
	return (acks);
}

static void
follow(void)
{
	receive("$NRG.AE.G", INBOX, STR(APPEND(N2, "\5", "\0", "\0", "\0", "\1") MEMBERS "\0"));
	expect(INBOX, STR(ACK("\5", "\1", N1, "\1")));
}

START_TEST(election_heartbeats_and_transfer)
{
	(void)lead();
	for (int i = 0; i < 2; i++) {
		pass(1000);
		expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\1", "\1", "\1", "\0") "\0"));
	}
	raft_stop(group);
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\1", "\1", "\1", "\1") "\x09\0\0\0\5" N2 "\0"));
}
END_TEST

START_TEST(a_transfer_starts_an_election_at_once)
{
	follow();
	receive(
	    "$NRG.AE.G", INBOX, STR(APPEND(N2, "\5", "\1", "\5", "\1", "\1") "\x09\0\0\0\5" N1));
	expect(INBOX, STR(ACK("\5", "\2", N1, "\1")));
	expect("$NRG.V.G", STR(U64("\6") U64("\5") U64("\2") N1));
}
END_TEST

START_TEST(a_deposed_leader_catches_up_from_where_the_logs_part)
{
	const char *acks;

	follow();
	receive(
	    "$NRG.AE.G", INBOX, STR(APPEND(N2, "\5", "\1", "\5", "\1", "\1") "\x09\0\0\0\5" N1));
	sent_seen++;
	receive(
	    expect("$NRG.V.G", STR(U64("\6") U64("\5") U64("\2") N1)), "", STR(U64("\6") N3 "\1"));
	acks = sent[sent_seen].reply;
	sent_seen = sent_count;
	receive(acks, INBOX, STR(ACK("\5", "\3", N2, "\0")));
	expect(INBOX, STR(APPEND(N1, "\6", "\1", "\5", "\2", "\1") MEMBERS "\6"));
	sent_seen = sent_count;
}
END_TEST

START_TEST(proposals_are_batched)
{
	static const char large[100000];

	(void)lead();
	for (unsigned i = 0; i < 4097; i++)
		ck_assert_uint_eq(raft_propose(group, &(struct wire_item){ ITEM_NORMAL, STR("x") }),
		    2 + i / 4096);
	for (unsigned i = 0; i < 3; i++)
		ck_assert_uint_eq(
		    raft_propose(group, &(struct wire_item){ITEM_NORMAL, STR(large)}), 3 + i / 2);
	pass(0);
	sent_seen += 3;
}
END_TEST

START_TEST(unawaited_commits_are_told_together)
{
	const struct wire_item item = { ITEM_NORMAL, STR("x") };
	const char *acks = lead();

	(void)raft_propose_unawaited(group, &item);
	pass(0);
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\1", "\1", "\1", "\1") ITEM_X "\0"));
	receive(acks, "", STR(ACK("\1", "\2", N2, "\1")));
	(void)raft_propose_unawaited(group, &item);
	pass(0);
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\1", "\1", "\2", "\1") ITEM_X "\0"));
	receive(acks, "", STR(ACK("\1", "\3", N2, "\1")));
	ck_assert_uint_eq(group->commit, 3);
	ck_assert_uint_eq(sent_seen, sent_count);
	pass(40);
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\3", "\1", "\3", "\0") "\0"));

	(void)raft_propose(group, &item); /* an awaited commit is told at once ... */
	pass(0);
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\3", "\1", "\3", "\1") ITEM_X "\0"));
	receive(acks, "", STR(ACK("\1", "\4", N2, "\1")));
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\4", "\1", "\4", "\0") "\0"));

	pass(20); /* ... and so is any after a pause */
	(void)raft_propose_unawaited(group, &item);
	pass(0);
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\4", "\1", "\4", "\1") ITEM_X "\0"));
	receive(acks, "", STR(ACK("\1", "\5", N2, "\1")));
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\5", "\1", "\5", "\0") "\0"));
}
END_TEST

START_TEST(only_a_leader_takes_forwarded_proposals)
{
	receive("$NRG.P.G", "reply", STR("x"));
	(void)lead();
	receive("$NRG.P.G", "reply", STR("x"));
	expect("reply", STR(""));
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\1", "\1", "\1", "\1") ITEM_X "\0"));
}
END_TEST

START_TEST(stale_candidates_and_leaders_are_refused)
{
	follow();
	receive("$NRG.AE.G", INBOX, STR(APPEND(N3, "\0", "\0", "\0", "\0", "\0")));
	ck_assert_str_eq(expect(INBOX, STR(ACK("\5", "\1", N1, "\0"))), "");
	receive("$NRG.V.G", INBOX, STR(U64("\77") U64("\0") U64("\0") N3));
	expect(INBOX, STR(U64("\77") N1 "\0"));
	pass(800);
	receive(
	    expect("$NRG.V.G", STR(U64("\0") U64("\5") U64("\1") N1)), "", STR(U64("\77") N2 "\0"));
	expect("$NRG.V.G", STR(U64("\100") U64("\5") U64("\1") N1));
}
END_TEST

START_TEST(a_shorter_log_of_the_same_term_gets_no_vote)
{
	follow();
	receive("$NRG.AE.G", INBOX, STR(APPEND(N2, "\5", "\0", "\5", "\1", "\1") MEMBERS "\0"));
	expect(INBOX, STR(ACK("\5", "\2", N1, "\1")));
	receive("$NRG.V.G", INBOX, STR(U64("\6") U64("\5") U64("\1") N3));
	expect(INBOX, STR(U64("\6") N1 "\0"));
	receive("$NRG.V.G", INBOX, STR(U64("\7") U64("\5") U64("\2") N3));
	expect(INBOX, STR(U64("\7") N1 "\1"));
}
END_TEST

START_TEST(another_account_is_not_heard)
{
	raft_receive(group->host, &(struct raft_message){ STR("$NRG.V.G"), STR(INBOX),
	    STR(U64("\77") U64("\0") U64("\0") N3), 7 });
	pass(0);
	ck_assert_uint_eq(group->term, 0);
}
END_TEST

START_TEST(a_follower_catches_up)
{
	const char *inbox;

	follow();
	receive("$NRG.AE.G", INBOX, STR(APPEND(N2, "\6", "\7", "\5", "\7", "\0") "\0"));
	inbox = expect(INBOX, STR(ACK("\0", "\0", N1, "\0")));
	ck_assert(str_starts(str_of(inbox), STR("$NRG.CR.")));
	receive(inbox, INBOX, STR(APPEND(N2, "\6", "\7", "\5", "\5", "\2") SNAPSHOT MEMBERS "\0"));
	receive(inbox, "$NRG.CP.a", STR(APPEND(N3, "\5", "\5", "\5", "\5", "\1") ITEM_X "\6"));
	expect("$NRG.CP.a", STR(ACK("\5", "\6", N1, "\1")));
	receive(inbox, INBOX, STR(APPEND(N3, "\5", "\6", "\5", "\6", "\1") ITEM_X "\6"));
	ck_assert_uint_eq(group->log.last.index, 7);
	ck_assert_uint_eq(raft_applicable(group), 6);
	ck_assert(str_eq(group->snapshot->data, STR("s")));
}
END_TEST

/* The log was lost in term 0.  n2 leads in term 6, begins to refill it, and falls silent. */
static void
interrupt_refill(bool in_memory, bool sends_snapshot)
{
	const char *inbox;

	raft_set_mode(group, (struct raft_mode){ .in_memory = in_memory });
	group->doubt = true;
	receive("$NRG.AE.G", INBOX, STR(APPEND(N2, "\6", "\7", "\5", "\7", "\0") "\0"));
	inbox = expect(INBOX, STR(ACK("\0", "\0", N1, "\0")));
	if (sends_snapshot)
		receive(inbox, INBOX, STR(APPEND(N2, "\6", "\7", "\5", "\5", "\2") SNAPSHOT MEMBERS "\0"));
	ck_assert(!raft_log_is_stranded(group));
	for (int i = 0; i < 100 && group->leader != 0; i++)
		pass(200);
	ck_assert_uint_eq(group->leader, 0);
}

START_TEST(only_a_log_in_memory_is_stranded_by_an_interrupted_refill)
{
	interrupt_refill(_i % 2, _i / 2);
	ck_assert_int_eq(raft_log_is_stranded(group), _i % 2);
}
END_TEST

START_TEST(a_stranded_log_that_starts_again_campaigns_and_keeps_its_vote)
{
	struct wire_members members = all_members();

	interrupt_refill(true, _i);
	raft_forget(group);
	raft_create(group, &members, true);
	pass(2000);
	expect("$NRG.V.G", STR(U64("\0") U64("\0") U64("\0") N1));
	receive("$NRG.V.G", "$NRG.VR." N3 ".G.0", STR(U64("\7") U64("\6") U64("\10") N3));
	ck_assert_uint_eq(sent_count, sent_seen + 1);
	ck_assert_int_eq(sent[sent_seen++].payload[WIRE_VOTE_BYTES - 1], VOTE_GRANTED | VOTE_EMPTY | VOTE_COVERED);
}
END_TEST

START_TEST(a_leader_serves_catch_ups_and_snapshots)
{
	struct str snapshot = STR(APPEND(N1, "\1", "\1", "\1", "\1", "\2") SNAPSHOT MEMBERS "\0");
	const char *acks = lead(), *progress;

	raft_compact(group, 1, STR("s"));
	receive("$NRG.P.G", "", STR("x"));
	sent_seen++;
	receive(acks, "$NRG.CR.a", STR(ACK("\0", "\0", N3, "\0")));
	expect("$NRG.CR.a", snapshot);
	progress = expect("$NRG.CR.a", STR(APPEND(N1, "\1", "\1", "\1", "\1", "\1") ITEM_X "\1"));
	expect("$NRG.AE.G", STR(APPEND(N1, "\1", "\1", "\1", "\2", "\0") "\0"));
	ck_assert(str_starts(str_of(progress), STR("$NRG.CP.")));
	receive(progress, "", STR(ACK("\1", "\2", N3, "\1")));
	ck_assert_uint_eq(group->commit, 1);

	receive(acks, INBOX, STR(ACK("\1", "\1", N3, "")));
	receive(acks, INBOX, STR(ACK("\2", "\0", N3, "")));
	receive(acks, INBOX, STR(ACK("\1", "\0", N3, "")));
	ck_assert_str_eq(expect(INBOX, snapshot), "");
}
END_TEST

START_TEST(a_slow_disk_bounds_what_a_follower_takes)
{
	struct raft_message m = { STR("$NRG.AE.G"), STR(INBOX),
		STR(APPEND(N2, "\5", "\1", "\5", "\1", "\1") ITEM_X), 0 };

	follow();
	position += 64u << 20; /* by other groups */
	raft_receive(group->host, &m);
	m.payload = STR(APPEND(N2, "\5", "\1", "\5", "\2", "\1") ITEM_X);
	raft_receive(group->host, &m);
	pass(0);
	expect(INBOX, STR(ACK("\5", "\2", N1, "\1")));
	ck_assert_uint_eq(group->log.last.index, 2);
}
END_TEST

START_TEST(committed_entries_are_never_cut)
{
	follow();
	receive("$NRG.AE.G", INBOX, STR(APPEND(N2, "\5", "\1", "\5", "\1", "\0")));
	sent_seen++;
	receive("$NRG.AE.G", INBOX, STR(APPEND(N3, "\6", "\0", "\0", "\0", "\1") ITEM_X));
	ck_assert(group->diverged);
	ck_assert_uint_eq(group->log.last.term, 5);
}
END_TEST

/* Entries 1 and 2 of term 5 are committed. */
static void
follow_to_second_entry(void)
{
	follow();
	receive("$NRG.AE.G", INBOX, STR(APPEND(N2, "\5", "\2", "\5", "\1", "\1") ITEM_X));
	expect(INBOX, STR(ACK("\5", "\2", N1, "\1")));
}

START_TEST(a_later_term_below_the_snapshot_is_not_confirmed)
{
	follow_to_second_entry();
	group->secured = 2;
	raft_compact(group, 2, STR("s"));
	receive("$NRG.AE.G", INBOX, STR(APPEND(N3, "\6", "\1", "\5", "\1", "\1") ITEM_X));
	ck_assert(group->diverged);
}
END_TEST

START_TEST(another_entry_of_the_same_term_is_not_confirmed)
{
	follow_to_second_entry();
	receive("$NRG.AE.G", INBOX, STR(APPEND(N2, "\5", "\1", "\5", "\1", "\1") "\2\0\0\0\0y\0"));
	ck_assert(group->diverged);
}
END_TEST

static void
hear_of_end(uint64_t index, uint64_t asked_at)
{
	char bytes[WIRE_SIGNAL_HEAD];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wire_signal_encode(&out, &(struct wire_signal){ .type = SIGNAL_END, .from = peer_of_text(STR(N2)), .term = 5,
	    .index = index, .value = asked_at });
	receive("$NRG.N." N1 ".G.0", "", (struct str){ bytes, wr_len(&out) });
}

START_TEST(a_leader_whose_log_ends_below_the_commit_is_not_followed)
{
	follow_to_second_entry();
	receive("$NRG.AE.G", INBOX, STR(APPEND(N2, "\5", "\1", "\5", "\1", "\0") "\0"));
	hear_of_end(2, 2);
	ck_assert(!group->diverged);
	hear_of_end(1, 2);
	ck_assert(group->diverged);
}
END_TEST

START_TEST(a_vouched_leader_is_not_given_up)
{
	struct raft_remote *leader;

	receive("$NRG.AE.G", "", STR(APPEND(N2, "\5", "\0", "\0", "\0", "\1") MEMBERS "\0"));
	leader = id_table_get(&group->host->remotes, group->leader);
	leader->vouched = true;
	for (int i = 0; i < 100; i++)
		pass(200);
	ck_assert_uint_eq(group->leader, leader->id);
	leader->vouched = false;
	for (int i = 0; i < 5 && group->leader != 0; i++)
		pass(200);
	ck_assert_uint_eq(group->leader, 0);
	sent_seen = sent_count; /* its pre-vote may have begun */
}
END_TEST

START_TEST(the_last_of_very_many_reads_is_answered)
{
	struct wire_members alone = { .size = 1, .count = 1, .ids = { peer_of_text(STR(N1)) } };
	struct raft *g = raft_new(group->host, STR("H"), NULL);

	raft_create(g, &alone, false);
	raft_start(g, (struct raft_mode){ .open = false });
	raft_campaign(g);
	pass(0);
	for (uint64_t token = 1; token <= 400000; token++)
		raft_read(g, token);
	pass(0);
	ck_assert_uint_eq(last_read, 400000);
	raft_free(g);
	sent_seen = sent_count;
}
END_TEST

UNIT_MAIN("protocol",
	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, election_heartbeats_and_transfer);
	tcase_add_test(tc, a_transfer_starts_an_election_at_once);
	tcase_add_test(tc, a_deposed_leader_catches_up_from_where_the_logs_part);
	tcase_add_test(tc, proposals_are_batched);
	tcase_add_test(tc, unawaited_commits_are_told_together);
	tcase_add_test(tc, only_a_leader_takes_forwarded_proposals);
	tcase_add_test(tc, stale_candidates_and_leaders_are_refused);
	tcase_add_test(tc, a_shorter_log_of_the_same_term_gets_no_vote);
	tcase_add_test(tc, another_account_is_not_heard);
	tcase_add_test(tc, a_follower_catches_up);
	tcase_add_loop_test(tc, only_a_log_in_memory_is_stranded_by_an_interrupted_refill, 0, 4);
	tcase_add_loop_test(tc, a_stranded_log_that_starts_again_campaigns_and_keeps_its_vote, 0, 2);
	tcase_add_test(tc, a_leader_serves_catch_ups_and_snapshots);
	tcase_add_test(tc, a_slow_disk_bounds_what_a_follower_takes);
	tcase_add_test(tc, committed_entries_are_never_cut);
	tcase_add_test(tc, a_later_term_below_the_snapshot_is_not_confirmed);
	tcase_add_test(tc, another_entry_of_the_same_term_is_not_confirmed);
	tcase_add_test(tc, a_leader_whose_log_ends_below_the_commit_is_not_followed);
	tcase_add_test(tc, a_vouched_leader_is_not_given_up);
	tcase_add_test(tc, the_last_of_very_many_reads_is_answered);
)
