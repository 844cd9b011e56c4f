/*
 * drill - what the drills are written with.
 *
 * A drill gets new servers with empty disks, and nothing happens there that it does not do itself.  So each
 * reply is known, and any other violates the rule "script".  The seed still chooses the speeds, the
 * tiny sizes, the leaders, and the servers to which the clients connect.
 *
 * In all texts ' stands for ".  In headers | ends a line.  A result is stated as words, such as "10059 stream !consumer":
 * a number in front is its err_code or status, and without one it is a success.  Its text contains each further
 * word, and none of those behind "!".  In a word, ~ stands for a blank.
 */
#ifndef SIM_CLUSTER_DRILL_H
#define SIM_CLUSTER_DRILL_H

#include <glob.h>

#include "common/message/account_table.h"
#include "tests/sim/cluster/work/work.h"

#define S "000000000" /* behind a number of seconds */
#define KIB ((int64_t)1 << 10)
#define MIB ((int64_t)1 << 20)
#define DRILL_ACCOUNT FIRST_CLIENT_ACCOUNT /* named "A" */
#define ONE_OR_THREE 2u			  /* servers, in the first and the second form */

/* clang-format off */
/* Each drill: its function, its name, and the servers that run at its start. */
#define DRILL_LIST(D) \
	/* recorded.c */ \
	D(replay_stream_configs, "stream-configs", 1) \
	D(replay_consumer_configs, "consumer-configs", 1) \
	D(replay_streams, "stream-talk", 0) \
	D(replay_consumers, "consumer-talk", 0) \
	D(replay_reads, "read-talk", 0) \
	D(replay_deliveries, "delivery-talk", 0) \
	/* requests.c */ \
	D(refuse_api_requests, "refusals", ONE_OR_THREE) \
	D(refuse_settings, "bad-settings", 0) \
	D(refuse_publishes, "bad-publishes", ONE_OR_THREE) \
	D(use_atomic_batches, "atomic-batches", 0) \
	D(use_fast_batches, "fast-batches", ONE_OR_THREE) \
	D(use_schedules, "schedules", 1) \
	D(diagnose_consumers, "diagnoses", 1) \
	/* origins.c */ \
	D(source_counters, "sourced-counters", 1) \
	D(source_with_settings, "source-settings", 1) \
	D(source_from_mock, "mock-origin", 0) \
	/* transfers.c */ \
	D(fail_backups, "failed-backups", 0) \
	D(fail_restores, "failed-restores", ONE_OR_THREE) \
	D(back_up_many_consumers, "large-backup", 0) \
	/* process.c */ \
	D(echo_once, "echoes", 0) \
	D(die_at_kill_points, "kill-points", 1) \
	D(blame_assets, "blame", 1) \
	D(blame_in_cluster, "cluster-blame", 3) \
	D(check_reloads, "reloads", 1) \
	D(limit_by_tiers, "tiers", 0) \
	D(limit_queues, "queues", 0) \
	D(serve_front, "front-requests", 3) \
	/* members.c */ \
	D(adopt_orphans, "orphans", 1) \
	D(miss_deletions, "tombstones", 0) \
	D(rescue_cluster, "rescue", 3) \
	D(remove_live_server, "removal", 3) \
	D(place_assets, "placements", 0) \
	D(host_many_consumers, "many-replicas", 0) \
	D(join_with_old_stores, "old-stores", 3) \
	D(return_with_old_log, "old-log", 3) \
	D(lose_all_memory, "amnesia", 0) \
	D(orphan_replicas, "orphaned-replicas", 0) \
	/* problems.c */ \
	D(report_problems, "problems", 0) \
	D(report_cluster_problems, "cluster-problems", 0) \
	/* copies.c */ \
	D(switch_to_natsd, "switch", 0) \
	D(lose_message_everywhere, "common-loss", 0) \
	D(lose_meta_log_of_unserved, "unserved-copy", 0) \
	D(restore_all_but_one_store, "other-history", 0) \
	D(interrupt_refill_of_founder, "empty-founder", 0) \
	D(interrupt_refill_of_log, "stranded-log", 0) \
	D(leave_learner_with_only_copy, "fuller-learner", 0) \
	D(cut_power_in_scale_down, "cut-scale-down", 0) \
	D(lose_sync_of_remaining_copy, "lost-sync", 0) \
	/* letters.c */ \
	D(lose_sender_of_letters, "lost-sender", 0) \
	/* errors.c */ \
	D(err_as_operator, "erring-operator", 0) \
	/* foreign.c */ \
	D(apply_foreign_assignments, "foreign-assignments", 3) \
	D(apply_foreign_entries, "foreign-entries", 3) \
	D(serve_beside_plain_server, "plain-member", 0) \
	D(follow_plain_leader, "plain-leader", 0) \
	D(speak_like_nats_server, "plain-raft", 0) \
	D(meet_core_server, "core-server", 0) \
	/* stores.c */ \
	D(damage_catalogue, "catalogue", 0) \
	D(lose_keys, "keys", 0) \
	D(damage_index, "damaged-index", 0) \
	D(lose_messages, "lost-messages", 0) \
	D(lose_files, "lost-files", 0) \
	D(damage_ids, "damaged-ids", 0) \
	/* volumes.c */ \
	D(open_unreadable_stream, "unreadable", 0) \
	D(keep_stuck_stream, "stuck", 0) \
	D(store_large_messages, "large-messages", 0) \
	D(meet_quota, "quota", 0) \
	D(use_up_journal, "used-up-journal", 0) \
	/* pressure.c */ \
	D(evict_early, "eviction", 0) \
	D(outrun_follower, "outrun-follower", 0) \
	D(fill_raft_log, "full-log", 0) \
	D(shed_ids, "shed-ids", 0) \
	/* logs.c */ \
	D(block_raft_log, "blocked-log", 0) \
	D(crash_on_full_disk, "cramped-log", 0) \
	/* crowds.c */ \
	D(search_many_blocks, "many-blocks", 0) \
	D(count_many_subjects, "many-subjects", 0) \
	D(keep_many_pulls, "many-pulls", 1) \
	D(serve_many_consumers, "many-consumers", 0) \
	D(settle_many_deliveries, "many-deliveries", 0) \
	D(set_clock_back_often, "many-clock-steps", 1)
/* clang-format on */

#define DRILL_DECLARE(function, name, servers) void function(void);
DRILL_LIST(DRILL_DECLARE)
#undef DRILL_DECLARE

struct drill {
	const char *name;
	struct dice dice;
	bool is_second_form; /* of a drill that has two; they alternate from each of its pairs of seeds to the next */
	struct client *user, *admin; /* in DRILL_ACCOUNT, and in the system account */
	void (*adjust)(struct options *); /* at each start of a server, after the seed's choices; may be NULL */
	bool has_damage;		  /* so the logs may report some */
	const char *log;		  /* the lines of all programs, each behind the label of its server */
};

extern struct drill drill;

/* ---- ask.c: requests, and their judgement ---- */

/* confirm - judges a condition.  confirm_text - a text, which may be NULL, by those words. */
void confirm(bool holds, const char *what);
void confirm_text(const char *what, const char *text, const char *words);
bool text_shows(const char *text, const char *words);

/* send_as - does not wait.  expect_next - the next reply to that request. */
struct request *send_as(struct client *, const char *subject, const char *headers, const char *body);
const struct reply *expect_next(struct request *, const char *result);

/* expect_none - no further reply comes within that time from now. */
void expect_none(struct request *, int64_t ns);

/* expect - sends it once.  expect_soon - again and again, until it has that result. */
const struct reply *expect(struct client *, const char *subject, const char *headers, const char *body, const char *result);
const struct reply *expect_soon(struct client *, const char *subject, const char *headers, const char *body, const char *result);

/* These ask "$JS.API.<verb>", as the user or the admin. */
const struct reply *api(const char *verb, const char *body, const char *result);
const struct reply *api_soon(const char *verb, const char *body, const char *result);
const struct reply *admin_api(const char *verb, const char *body, const char *result);
const struct reply *admin_api_soon(const char *verb, const char *body, const char *result);

/* The stream "X" has the subjects "X.>", unless its settings name others.  settings: JSON members, or empty.
 * create and add_consumer wait until all replicas are current. */
const char *stream_json(const char *stream, const char *settings);
void create(const char *stream, const char *settings);
void update(const char *stream, const char *settings, const char *result);
void await_replicas(const char *stream);

/* Consumers are durable, and wait ten minutes for explicit acknowledgements. */
const struct reply *configure_consumer(const char *stream, const char *name, const char *settings, const char *result);
void add_consumer(const char *stream, const char *name, const char *settings);

/* put - publishes it, and expects that sequence.  Its payload is "p" and the sequence. */
void put(const char *subject, const char *headers, uint64_t seq);
void put_fails(const char *subject, const char *headers, const char *result);

/* A row of publishes, which get the sequences from `first` on.  The subject ends in the sequence modulo `keys`. */
struct row_of_puts {
	const char *prefix;
	uint64_t first;
	unsigned count, keys;
	int64_t bytes; /* of each payload, at least */
	bool has_ids;  /* the id is the sequence */
};

void put_row(struct row_of_puts);

/* padded - a payload of so many bytes, which begins with the text and does not compress. */
const char *padded(const char *text, int64_t bytes);

/* has, lacks - by a get.  state_soon - the stream's info comes to show that. */
void has(const char *stream, uint64_t seq);
void lacks(const char *stream, uint64_t seq);
const struct reply *state_soon(const char *stream, const char *result);

/* next - pulls that message.  pull - so many, and returns the last.  acknowledge - and expects the confirmation. */
const struct reply *next(const char *stream, const char *consumer, uint64_t seq);
const struct reply *pull(const char *stream, const char *consumer, unsigned count);
void acknowledge(const struct reply *delivery, const char *body);

/* listen_to - a new client of the account.  hear - its next message. */
struct client *listen_to(uint32_t account, const char *subject);
const struct reply *hear(struct client *, const char *result);

/* ---- stage.c: the servers ---- */

/* stage_clear - ends all servers, empties their disks, and forgets what a drill has arranged. */
void stage_clear(void);

/* stage_start - so many servers, as a cluster if there are several, and waits until they serve.  stage_stop - in order. */
void stage_start(unsigned count);
void stage_stop(void);

/* usual_sizes - for servers that start later, the product's own sizes in place of the seed's tiny ones. */
void usual_sizes(void);

/* Two ways to adjust options: turns of 20 steps; no encryption, so that a drill finds its texts in the files. */
void use_short_slices(struct options *);
void without_key(struct options *);

/* Each of these returns when natsd-js is up again.  start - of a server that is down. */
void start(struct server *);
void restart(struct server *);
void crash(struct server *);
void await_ready(struct server *);

/* await_checkpoint - long enough for one to have written all changes so far. */
void await_checkpoint(void);

/* js_path - of a file in the store of that server's natsd-js. */
const char *js_path(const struct server *, const char *name);

/* await_log - until a line has those words.  It forgets that line and all before it. */
void await_log(const char *words);

/* await_report - until natsd-js answers such a query with those words. */
void await_report(struct server *, uint32_t parts, const char *words);

/* leader_of - "STREAM.INFO.X" or "CONSUMER.INFO.X.C".  other_than - a running server; either may be NULL. */
struct server *leader_of(const char *info_verb);
struct server *meta_leader(void);
struct server *other_than(const struct server *, const struct server *);

/* change_leader - "STREAM" and "X", or "CONSUMER" and "X.C".  It returns when that has a new leader. */
void change_leader(const char *kind, const char *name);

/* lead_from - the same, with that server as the new leader. */
void lead_from(const char *kind, const char *name, const struct server *);

/* server_without - one that has no copy of the stream. */
struct server *server_without(const char *stream);

/* on_server - the placement of a stream with one replica there, as a setting. */
const char *on_server(const struct server *);

/* ---- files.c: patterns name files below the store of that server's natsd-js, and must match some ---- */

glob_t files_like(const struct server *, const char *pattern);
void write_at(const char *path, int64_t at, struct str bytes);

/* spoil_text - changes each place that has the text, and returns their number.  spoil_behind - a byte so far behind each.
 * spoil_each - some bytes of each file. */
unsigned spoil_behind(const struct server *, const char *pattern, struct str text, int64_t distance);
unsigned spoil_text(const struct server *, const char *pattern, const char *text);
void spoil_each(const struct server *, const char *pattern, int64_t at);

#endif
