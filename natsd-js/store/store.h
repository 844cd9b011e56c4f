/*
 * store - streams of messages that are on the disk before anybody hears of them.
 *
 * All streams share one journal (common/journal/journal.h): what is put in one turn is one commit.
 *
 *	store_append(stream, &m, &err);		any number of changes, of any streams
 *	ticket = store_submit(store);		the end of the turn
 *	...					the bell rings
 *	store_done(store) >= ticket		now they may be acknowledged
 *	store_turn(store, now)			what is to be done besides
 *
 * The files of a stream are written behind the owner's back, from what store_turn() sets apart; then
 * the journal's segments are used again.  A stream is known by its uid, which is never used twice;
 * its name is nowhere a path.
 *
 * Slices.  Every call counts its steps (common/base/steps.h).  Within a turn, a call that is called
 * "sliced" returns RESULT_AGAIN once the slice is used up: call it again with the same arguments in a
 * later turn.  It keeps its progress, in the filter where it has one and else in the stream, and each
 * call makes some; work of a few dozen steps is always finished.  The answer is exact as of the call
 * that returns RESULT_OK, whatever was appended or removed in between, and writes do not keep it from
 * coming.  Outside a turn nothing is sliced for want of steps.  No other call returns
 * RESULT_AGAIN: those for one sequence, time or literal subject cost at most by the blocks they pass.
 *
 * Files: natsd-js/store/FORMAT.  Owner: one thread, for all streams of a store; or several, see below.  Strings that
 * go in are copied, those that come out are borrowed until the next call on the same store.
 */
#ifndef NATSD_JS_STORE_STORE_H
#define NATSD_JS_STORE_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/result.h"
#include "common/disk/disk.h"
#include "common/disk/space_level.h"
#include "common/ring/doorbell.h"
#include "common/base/err.h"
#include "common/disk/disk_wait.h"
#include "common/journal/journal.h"
#include "common/base/mono.h"
#include "common/base/str.h"
#include "common/subject/filter.h"

struct store;
struct stream;

struct store_options {
	struct journal_options journal;
	uint32_t block_bytes;	 /* of a block file; a larger record has one of its own */
	uint32_t large_bytes;	 /* a larger record goes to its block file at once, and the journal
				  * has only its head */
	uint64_t write_cache;	 /* bytes not yet in block files, before a checkpoint begins; with
				  * twice as many, changes are refused as busy until it has ended */
	int64_t write_age_ns;	 /* between two checkpoints, while anything changes */
	uint64_t headroom;	 /* free bytes that messages leave to another writer on the same disk */
	uint64_t reserve;	 /* the most bytes of the reserve that cover the write cache (commit/space.h);
				  * 0: there is none, and nobody looks whether the disk is full */
	uint64_t read_cache;	 /* bytes for what is remembered of blocks that were searched */
	uint64_t care_rate;	 /* bytes a second for the background scan; 0: none, and no compaction */
	int64_t scrub_ns;	 /* a block is not scrubbed sooner after its last scrub or message */
	uint64_t subject_cache;	 /* bytes for sums by subject; the others are in the index */
	uint64_t index_base;	 /* More bytes of recent sums become a run of the index; 0 is 1 MiB. */
	uint64_t id_cache;	 /* bytes for ids of messages, of all streams; the others are in files */
	uint64_t unread_least;	 /* messages that a limit removes, to spare whose reading the rest is recounted */
	uint64_t recount_at_open; /* messages; the sums of a larger stream are rebuilt in turns, if need be */
	const char *index;	 /* path of its folder; NULL: none, all of them are in memory */
	unsigned owners;	 /* threads that have streams; 0 as 1, at most STORE_OWNERS_MAX */
	bool thread;		 /* a sync thread; else the owner calls store_run() */
	bool in_place;		 /* the root of the disk is the folder `natsd` itself */
	bool in_memory;		 /* messages count as many bytes as in memory streams of nats-server */
	bool packed;		 /* blocks of all streams are compressed, and the journal */
	/* With a cipher all that is written is sealed with the first key; files of the others can be
	 * read.  Copied; NULL: none. */
	const struct coding_keys *keys;
	void *carry;		 /* for store_carry: zeroed, or as an earlier process left it; NULL: none */
	size_t carry_bytes;
	bool read_only;		 /* only looking: no call may change anything (natsd-store) */
	struct doorbell done;	 /* rung when something is done; DOORBELL_NONE: never */
	/* What recovery and reading find broken, for the log.  damage: something is lost. */
	void (*report)(void *arg, bool damage, const char *text);
	/* The journal or the files of a stream have begun to fail; their recovery goes to `report`.  May be NULL. */
	void (*fault)(void *arg, const char *text);
	/* Which stream is in work while the store is opened, 0 at the end: what is noted
	 * of it outlives a process that this stream ends.  Of several owners each calls it, from its
	 * thread.  NULL: nobody wants to know. */
	void (*opening)(void *arg, uint64_t uid);
	void *arg;
	/* The sequence of the message whose bytes a key or value of the small state may repeat.  NULL: any. */
	uint64_t (*quotes)(struct str key, struct str value);
	/* Streams that have ended the process twice: they stay offline, and their files are left alone. */
	const uint64_t *closed;
	unsigned closed_count;
};

/* store_options_fit - lowers journal, write cache, blocks and reserve for a store of at most so many bytes.
 * store_options_fit_memory - for a store in memory that may take `overhead` beyond twice its messages. */
struct store_options store_options_default(void);
void store_options_fit(struct store_options *, uint64_t bytes);
void store_options_fit_memory(struct store_options *, uint64_t overhead);

/*
 * STORE_TRY - around a call that the caller repeats while it is unfinished.  It gives WAIT_READ where it would
 *	wait long for a read of the disk.
 */
#define STORE_TRY(call) (bounded_reads_begin(), store_tried(call))

static inline enum result
store_tried(enum result result)
{
	return (bounded_reads_end() ? WAIT_READ : result);
}

/* ---- the store ---- */

/*
 * store_open - opens, or makes, <root of the disk>/natsd, replays the journal.  The disk stays the
 *	caller's and must outlive the store.  Refuses a directory of nats-server, and one that
 *	another process has open, and one that has files sealed with a key that was not given
 *	(EKEYREJECTED): then nothing was changed.  NULL.
 * store_close - checkpoints what can be, and frees.  store_abandon - frees, as a crash would; the
 *	only one for a store that was opened read-only.
 * store_bars_earlier_releases - it has a format that they refuse, until store_close succeeds.
 */
struct store *store_open(struct disk *, const struct store_options *, struct err *);
int store_close(struct store *, struct err *);
void store_abandon(struct store *);
bool store_bars_earlier_releases(const struct store *);

/*
 * Several owners.  The streams of one directory may be spread over threads: each has a `struct store` of its
 * own for all calls here, and never touches that of another.  They share the journal, so that a commit is one
 * write and one sync whatever their number, and the options' memory, in equal parts.  Whose a stream is
 * follows from its name, and from their number, which may be another one each time the store is opened.
 *
 * store_open gives the first one; it alone is closed or abandoned, when the threads of the others have ended.
 * store_owner_at - the i-th; NULL: there are fewer.  Any thread.
 * store_owner - the one for a stream of this name, which must be created and looked for there.  Any thread.
 * store_bell - rung when something of this owner is done: options.done for the first, if there is one.
 */
#define STORE_OWNERS_MAX 64u
struct store *store_owner_at(struct store *, unsigned i);
struct store *store_owner(struct store *, struct str account, struct str name);
const struct doorbell *store_bell(const struct store *);

/*
 * With options.journal.joint one thread drives all owners, and they commit together: a submit of any
 * is one of all, with the first owner's mark, and all ring options.done.
 * store_divide, store_unite - as those of the journal.  Between them each owner may change and read
 *	its streams on a thread of its own.
 * store_all_done - store_done has reached the last ticket of every owner.
 */
void store_divide(struct store *, size_t reserved);
void store_unite(struct store *);
bool store_all_done(struct store *);
bool store_sync(struct store *); /* whether the tickets that are done are synced too; if not, the bell rings when they are */
bool store_has_lost_sync(const struct store *); /* a sync has failed beyond repair, and no checkpoint has saved its changes yet */

/* As those of the journal. */
uint64_t store_submit(struct store *);
uint64_t store_submit_quietly(struct store *);
void store_run_here(struct store *);
bool store_is_light(struct store *);
uint64_t store_done(struct store *);
enum journal_ran store_run(struct store *);
/* store_wait - until all that was submitted is done; RESULT_ERROR when the journal fails. */
enum result store_wait(struct store *, struct err *);

/* store_replayed_refusal - its journal had a large message that an earlier release took back. */
bool store_replayed_refusal(const struct store *);

/* store_process_ends - from now on large tables are not freed, which would only delay the exit. */
void store_process_ends(void);

/* stream_should_pause - its changes are about to use up the room of all streams, until the next checkpoint
 * or until its message ids have moved to files.
 * stream_ids_are_stalled - it pauses for the latter, and the current work of the checkpoint's thread began before `since`. */
bool stream_should_pause(struct stream *);
bool stream_ids_are_stalled(const struct stream *, struct mono since);

/*
 * A disk that fills up (common/disk/space_level.h).  The store refuses messages by itself; its user asks about all other writes.
 * store_level, store_rule - any thread.  WAIT_ROOM tells of a change.
 * store_is_full - messages wait or are refused.
 * store_expect_space - the caller has removed messages of so many bytes, whose space comes back only with a later checkpoint.
 *	From 1 MiB on, a full store is LEVEL_CLEARING until it has room, and for two seconds at most.  stream_delete calls it by itself.
 * store_shortfall - the bytes that a full store lacks for messages.
 * store_shortfall_is_provisional - that figure may be too high, because a checkpoint is running: until it ends, its bytes
 *	count both as unwritten and in their files, and the files that it replaces still exist.  WAIT_ROOM tells when the disk
 *	has been measured again.  Only true in the first two seconds of a full disk, because a checkpoint may hang.
 * store_breathing_room - so many more, a few blocks, let it work for a while.
 */
#define STORE_BREATHING_BLOCKS 4u
enum space_level store_level(const struct store *);
enum space_rule store_rule(const struct store *, enum space_use);
bool store_is_full(const struct store *);
void store_expect_space(struct store *, uint64_t bytes);
uint64_t store_shortfall(const struct store *);
bool store_shortfall_is_provisional(const struct store *);
uint64_t store_breathing_room(const struct store *);

/*
 * These two visit the streams of all owners, so none of those may be at work on its thread.
 * store_shed_ids - on a full disk: forgets the oldest ids of removed messages in the stream that has the most, and returns that
 *	stream.  NULL: they are too few to be worth it; unless that `spares_messages`, they have to be twice the shortfall.
 * store_usage - about what its files take.
 */
struct store_usage {
	uint64_t blocks, ids, index, journal, reserve;
	struct str largest_account, largest_name; /* of the stream that takes the most; borrowed */
	uint64_t largest_bytes;
};

struct stream *store_shed_ids(struct store *, bool spares_messages);
struct store_usage store_usage(const struct store *);

/* store_room - free bytes of its disk, less what journal, reserve and write cache may still come to need. */
#define STORE_ROOM_UNKNOWN (UINT64_MAX / 2)
uint64_t store_room(const struct store *);

/* store_index_error - why its subject index did not open, so that all subjects stay in memory; otherwise empty. */
const char *store_index_error(const struct store *);

/* store_cached_bytes - of messages that are not in their block files yet. */
uint64_t store_cached_bytes(const struct store *);

/* store_failure - why the journal cannot commit now; NULL: it can.  It retries by itself. */
const char *store_failure(struct store *);

/*
 * Everything put between two submits is recovered as a whole or not at all.  The store submits by
 * itself only in store_turn, store_wait, store_checkpoint and store_close.
 *
 * store_changed - something was put since the last submit.
 * store_mark - a position of the (first) owner's choice, committed with the next submit.  A mark
 *	without any change is a commit of its own; while all stages are in flight it waits for a
 *	later submit.
 * store_marked - the last committed position, also after crashes and checkpoints; 0 when that mark
 *	had another `life`.
 */
bool store_changed(const struct store *);
void store_mark(struct store *, uint64_t life, uint64_t position);
uint64_t store_marked(const struct store *, uint64_t life);

/*
 * store_carry - in place of store_mark and a submit, without any I/O: the open commit is copied to
 *	options.carry, and stays open.  The next store_open with that memory recovers it, mark included;
 *	without that memory it is lost until a submit has made it durable.  For the first owner.
 *	false: nothing happened, since the commit holds more than small state and removals, is too large
 *	or has no new mark, or since another one is in flight or the disk is full.
 */
bool store_carry(struct store *, uint64_t life, uint64_t position);

/*
 * store_staged - a position in the owner's open commit.
 * stream_copy_keys - appends the owner's changes since then, each as str16 key and str32 value (empty: it was unset).
 *	false: one of them is not a key of this stream, or there is no memory.
 */
size_t store_staged(const struct store *);
bool stream_copy_keys(struct stream *, size_t from, struct buf *to);

/* store_wants_submit - the open commit has so much to write that waiting would only delay later output. */
bool store_wants_submit(const struct store *);

/*
 * store_has_room - true: until the next submit, no single change returns WAIT_ROOM before `bytes`
 *	plus STORE_SLACK_BYTES more have been put.  A change counts as its strings plus at most
 *	STORE_CHANGE_BYTES.  More than store_commit_max() bytes are taken to be one message.
 *	false: store_submit, store_done and store_turn (without a thread also store_run) make room,
 *	and the bell rings when they should be called again.
 * store_commit_max - the most bytes of small changes that store_has_room can accept.
 *
 * Where a commit cannot have 4 MiB, the slack is a quarter of the largest one.
 *
 * Bulk removals (stream_purge_*, stream_truncate, stream_enforce, stream_expire) are sliced, by
 * steps and by room.  After store_has_room a slice removes up to 64 messages (8 when its steps are
 * used up), and goes beyond those only while the slack stays free.
 */
#define STORE_SLACK_BYTES (1u << 20)
#define STORE_TIGHT_PART 16u /* On a nearly full disk, garbage may add this part to the live bytes of a block. */
#define STORE_CHANGE_BYTES 176u
bool store_has_room(struct store *, size_t bytes);
size_t store_commit_max(const struct store *);

/* store_events - the events of result.h that have happened since `seen`, which it updates.  The caller sees to commits. */
struct store_seen {
	uint64_t phases, wipes, large_bytes, cache_bytes;
	unsigned phase; /* of the checkpoint; 0: none runs */
	unsigned segments, recounts;
	enum space_level level;
	bool failing, is_provisional;
};
unsigned store_events(const struct store *, struct store_seen *seen);

/* store_prepares_checkpoint - one is due, and the next store_turn brings it nearer. */
bool store_prepares_checkpoint(const struct store *, struct mono now);

/* store_wipe_due - true: an erasure waits for a checkpoint, which no turn begins before *at. */
bool store_wipe_due(const struct store *, struct mono *at);

/*
 * store_turn - once a turn of the owner, and at least each 100 ms: begins a checkpoint when the
 *	journal or the write cache fill up or are old, takes back what was written.  Never waits.
 * store_tend - the same without beginning a checkpoint, for when changes are not submitted yet.
 * store_wants_checkpoint - it would begin one now.
 * store_has_slices - work of its own is unfinished: the next turn should come at once.
 * store_creations_wait - the next one has its fill of new streams.  More would make it so long that
 *	publishers run out of write cache meanwhile.
 * store_checkpoint - a whole one, waited for.  A stream whose files cannot be written is fenced,
 *	and keeps its records in memory and in the journal; the next checkpoint tries again.
 *	RESULT_OK; RESULT_FULL, RESULT_ERROR: some are left.
 */
void store_turn(struct store *, struct mono now);
void store_tend(struct store *, struct mono now);
bool store_creations_wait(const struct store *);
bool store_wants_checkpoint(const struct store *);
bool store_has_slices(const struct store *);
enum result store_checkpoint(struct store *, struct err *);

/* ---- streams ---- */

struct stream_identity { /* what stays the same all its life */
	struct str account, name;
	int64_t created; /* ns since the epoch */
	uint64_t first_seq; /* the first sequence to be used; 0 as 1 */
};
#define STORE_SEQ_MAX (UINT64_MAX - 1) /* the last one there can be: one behind it must be a number, too */

/* stream_create - RESULT_ERROR when there is one of that name.  Durable with its ticket. */
enum result stream_create(struct store *, const struct stream_identity *, struct stream **,
    struct err *);
struct stream *stream_find(struct store *, struct str account, struct str name);
/* stream_delete - the stream is gone at once, and for good with its ticket; frees it. */
enum result stream_delete(struct stream *, struct err *);
/* stream_each - all streams, in no order; return false to stop.  fn may not create or delete. */
void stream_each(struct store *, bool (*fn)(void *, struct stream *), void *arg);
uint32_t store_stream_count(const struct store *); /* those, and the hidden ones of restores */

uint64_t stream_uid(const struct stream *);
struct str stream_account(const struct stream *);
struct str stream_name(const struct stream *);
int64_t stream_created(const struct stream *);
bool stream_is_new(const struct stream *); /* it was created or restored since the store was opened */
/* stream_fenced - why it takes no messages; NULL: it does.  Its files could not be written, which
 * the next checkpoint tries again, or not be read when the store was opened: then it is offline, its
 * files are left alone, and whoever asks it for anything hears RESULT_ERROR and this reason: what it holds
 * is not known, which is not the same as nothing. */
const char *stream_fenced(const struct stream *);

/* stream_unreadable - why one of its block files cannot be read; NULL: none has failed.  The store tries such
 *	files again each second.  A read that has only timed out does not count.
 * store_has_unreadable - that may be so for a stream of this owner. */
const char *stream_unreadable(const struct stream *);
void stream_count_fault(struct stream *); /* one that its user has met, in store_faults */
bool store_has_unreadable(const struct store *);

/* stream_is_recounting - its subject sums are being rebuilt, in the store's turns.  Calls that need
 * a subject's sum are late, as on a hung disk (STORE_TRY); stream_state has too few subjects. */
bool stream_is_recounting(const struct stream *);

/* stream_state_is_lost - it is offline, and not because of a failed read that may succeed at the next start.
 * store_faults - rises when a stream of this owner is fenced, fails to read a block, or loses a message. */
bool stream_state_is_lost(const struct stream *);
uint64_t store_faults(const struct store *);

struct store_rotation { /* a change of the key */
	bool needs_previous; /* some file may */
	bool rewrites;	     /* blocks are being searched for another key, or for none */
	uint64_t rewritten_bytes;
};

struct store_rotation store_rotation(const struct store *first_owner);

/* store_wants_reopening - a stream of this owner is offline after a failed read, and all its files can be read now. */
bool store_wants_reopening(struct store *);

/* Tombstones are odd numbers that stand for deleted or moved streams.  The catalogue keeps the last STORE_TOMBSTONES,
 * from the next checkpoint on.  Of the first owner only. */
#define STORE_TOMBSTONES 1024u
uint64_t store_add_tombstone(struct store *, uint64_t); /* a new one; it is durable when store_cuts reaches the result */
uint64_t store_remove_tombstone(struct store *, uint64_t); /* likewise */
bool store_has_tombstone(const struct store *, uint64_t);

/* stream_compress - its blocks are compressed from the next one on; for this life of the store.
 * stream_measure_files - its real bytes matter.  If the store has compressed or sealed files, then its own are measured, since
 *	older ones may be compressed whatever its setting is now. */
void stream_compress(struct stream *, bool);
void stream_measure_files(struct stream *, bool);

/*
 * Losses.  A message that the medium has damaged is *lost*, also after a restart, until a removal or a truncation
 * covers its sequence.  A read or search whose answer might have been that message returns RESULT_DAMAGED.  Counts
 * are of the surviving messages.
 */
enum loss_outlook {
	LOSSES_FINAL,	     /* there is no other copy: a loss is told like a removal, and first_seq passes it */
	LOSSES_AWAIT_REPAIR, /* neither happens, since the message will return */
	LOSSES_GIVEN_UP,     /* no other copy has the present ones; the next loss awaits repair again */
};
void stream_set_outlook(struct stream *, enum loss_outlook); /* for this life of the store */
bool stream_awaits_repair(const struct stream *);	     /* it has losses with that outlook */

/* stream_inherit_losses - the copy that this one is fetched from has lost the sequences from `first` on, which
 * stream_advance has just used up.
 * stream_lost_run_end - the last of the lost sequences in a row that begin with this one. */
void stream_inherit_losses(struct stream *, uint64_t first);
uint64_t stream_lost_run_end(const struct stream *, uint64_t seq);

/* stream_lost_digest - of the lost sequences up to `last`; the same on every server, and 0 if there are none.
 * stream_lost_before_runs - the lost sequence that precedes the last n runs up to `last`; 0: there are no more runs. */
uint64_t stream_lost_digest(const struct stream *, uint64_t last);
uint64_t stream_lost_before_runs(const struct stream *, uint64_t last, size_t n);

/* stream_pass_losses - for this life of the store, all reads pass over the known losses that await no repair. */
void stream_pass_losses(struct stream *);

/* stream_lost_removals - damage has hit the record of removals, so removed messages may be back; or limits have not
 * counted a lost message that is now removed.  That holds until stream_trust_removals, or the end of this life of the store. */
bool stream_lost_removals(const struct stream *);
void stream_trust_removals(struct stream *);

/* stream_lost - how many.  stream_lost_recently - from first_seq on, if any was found since the store was opened.
 * These give a lost sequence, or 0.  stream_lost_among - the first in first..last that may have matched one of the
 * filters; *err then names it. */
uint64_t stream_lost(const struct stream *);
uint64_t stream_lost_recently(const struct stream *);
uint64_t stream_lost_after(const struct stream *, uint64_t seq);
uint64_t stream_last_lost(const struct stream *);
uint64_t stream_lost_among(const struct stream *, struct filters, uint64_t first, uint64_t last, struct err *);

struct stream_state {
	uint64_t messages, bytes; /* bytes as nats-server counts them */
	uint64_t first_seq, last_seq;
	int64_t last_time;
	uint64_t deleted;  /* sequences between first and last that hold nothing */
	uint64_t lost;	   /* see stream_lost */
	uint64_t subjects;
	uint64_t blocks;
};
void stream_state(struct stream *, struct stream_state *);

/* Single fields of the state, in constant time.  While the first block cannot be read, first_seq may be too low. */
uint64_t stream_messages(const struct stream *);
uint64_t stream_bytes(const struct stream *);
uint64_t stream_first_seq(const struct stream *);
uint64_t stream_last_seq(const struct stream *);
int64_t stream_highest_time(const struct stream *); /* also of messages from before the clock was set back */

/* stream_block_bytes - about what its blocks take of the disk without their removed messages.  Compressed ones count as nothing until
 *	they are measured, when room is getting short.
 * stream_real_bytes - the same with its ids and its part of the index, and the room for merging that.
 * stream_pinned_garbage - the bytes that stay only for snapshots.
 * stream_release_garbage - ends its snapshots, so that a checkpoint frees those bytes.
 * stream_seq_after_oldest_bytes - the messages below this sequence take about so many of its block bytes.  The last one is never among them.
 *	It reads one block at most. */
uint64_t stream_block_bytes(const struct stream *);
uint64_t stream_real_bytes(const struct stream *);
uint64_t stream_pinned_garbage(const struct stream *);
void stream_release_garbage(struct stream *);
uint64_t stream_seq_after_oldest_bytes(struct stream *, uint64_t bytes);

/* ---- messages ---- */

/*
 * Who has to know what a stream holds is told of all that goes, whatever makes it go: before it
 * goes; one message, or, with an empty subject, all of first..last at once.  Not while the store is
 * opened.  fn may not change the stream.
 */
enum removal {
	REMOVAL_ASKED, /* remove, purge, truncate */
	REMOVAL_MAX_MSGS,
	REMOVAL_MAX_BYTES,
	REMOVAL_MAX_AGE,
	REMOVAL_MAX_PER_SUBJECT,
	REMOVAL_TTL,
	REMOVAL_LOST, /* the medium has it no more */
};
typedef void store_told(void *, uint64_t first, uint64_t last, struct str subject, enum removal);
void stream_tell(struct stream *, store_told *, void *arg);
void *stream_told_arg(const struct stream *); /* NULL before stream_tell */

/* stream_tell_cost - one such call may take so many steps; purges remove fewer messages at a time. */
void stream_tell_cost(struct stream *, uint32_t steps);

struct store_message {
	uint64_t seq;
	int64_t time; /* ns since the epoch */
	int64_t expires; /* the same; 0: when the limit of age says so; STORE_NEVER: not even then */
	struct str subject, headers, payload;
	struct str id; /* of one that is stored: by which a second one is found out; not given out */
	bool journalled; /* of one that is stored: it goes through the journal even if it is large, if it fits */
	bool logged;	 /* likewise: another log has it, so nobody waits if its commit also syncs its block */
	bool promised;	 /* likewise: it was accepted before the disk was full, and may use the margin */
};
#define STORE_NEVER INT64_MAX

/* store_message_bytes - what nats-server counts for it in a file. */
uint64_t store_message_bytes(const struct store_message *);

/*
 * stream_append - stores the message as the next sequence, which it fills in.  It keeps its time, even
 *	one before that of the last message.  WAIT_ROOM, RESULT_FULL, RESULT_ERROR: nothing
 *	happened.  After RESULT_OK the message shares the fate of its commit.
 * stream_advance - sequences up to `last`, at most STORE_SEQ_MAX, are used up without a message.
 */
enum result stream_append(struct stream *, struct store_message *, struct err *);
enum result stream_advance(struct stream *, uint64_t last, struct err *);

/* stream_can_take - before messages that count only together, of these bytes and with so many ids.
 * After RESULT_OK and a first one that was stored, none of them is refused as RESULT_FULL. */
enum result stream_can_take(struct stream *, size_t bytes, size_t ids, struct err *);

enum result stream_load(struct stream *, uint64_t seq, struct store_message *, struct err *);

/* stream_next_run - the first sequences in a row, from seq on, that all hold a message.  The next run
 * may follow without a gap.  The loss of a replica counts as a message, so that no copy takes it for a removal. */
enum result stream_next_run(struct stream *, uint64_t seq, uint64_t *first, uint64_t *last,
    struct err *);

/* stream_count_range - how many messages there are in first..last; costs by its blocks. */
enum result stream_count_range(struct stream *, uint64_t first, uint64_t last, uint64_t *n,
    struct err *);

/* ---- removal: durable with its ticket; a sequence is never used again ---- */

enum result stream_remove(struct stream *, uint64_t seq, struct err *);

/*
 * stream_erase - removes it, and its bytes are overwritten: in its block, and in the journal.  The state
 *	file is written anew if it may have some, its id leaves the log of ids but stays known, and its subject leaves the index if it has no other message.  The
 *	removal is durable with its ticket, the erasure when stream_is_erased(*cut).
 * stream_resume_erasure - for one that an earlier life has not seen to its end; returns the cut.  The subject is not
 *	known any more, so the whole index is written anew.
 * stream_erasure_obstacle - why waiting for an erasure is of no use now; NULL: it is.
 * store_cuts - the last checkpoint that has succeeded, except for fenced streams.
 */
enum result stream_erase(struct stream *, uint64_t seq, uint64_t *cut, struct err *);
uint64_t stream_resume_erasure(struct stream *, uint64_t seq);
bool stream_is_erased(const struct stream *, uint64_t cut);
const char *stream_erasure_obstacle(const struct stream *);
uint64_t store_cuts(const struct store *);
/* store_cut_soon - asks for a checkpoint; returns the cut that covers every erasure so far. */
uint64_t store_cut_soon(struct store *);

/* stream_truncate - everything above `last` goes, and those sequences will be used again: for a
 * replicated log.  Sliced, from the end. */
enum result stream_truncate(struct stream *, uint64_t last, struct err *);

/*
 * stream_purge_all - everything; first becomes last + 1.
 * stream_purge_below - everything below seq (compact); beyond the last one the stream jumps: first
 *	= seq, last = seq - 1.
 * stream_purge_keep - the oldest, until `keep` are left.
 * stream_purge_filter - what matches: below seq (0: any), and all but the newest `keep`.
 * *purged is how many went in this call.  An unfinished call may have removed some.
 */
enum result stream_purge_all(struct stream *, uint64_t *purged, struct err *);
enum result stream_purge_below(struct stream *, uint64_t seq, uint64_t *purged,
    struct err *);
enum result stream_purge_keep(struct stream *, uint64_t keep, uint64_t *purged,
    struct err *);
enum result stream_purge_filter(struct stream *, struct filter, uint64_t seq,
    uint64_t keep, uint64_t *purged, struct err *);

/* ---- limits: functions that the owner asks ---- */

struct stream_limits { /* 0: none; that of age is stream_max_age() */
	uint64_t max_msgs, max_bytes, max_per_subject;
	uint64_t max_msg_size; /* headers and payload of one message */
	bool discard_new;
	bool discard_new_per_subject; /* for a roll-up false: it takes the place of those that are there */
};

/* stream_admits - may a message of this subject and size be stored?  NULL; else the sentence that
 * nats-server answers.  But for its own size says no only with discard_new. */
const char *stream_admits(struct stream *, const struct stream_limits *,
    const struct store_message *);

/*
 * stream_enforce - removes what is over the limits, oldest first; with discard_new only what is over the
 *	limit per subject.  `subject` limits that to this one (NULL: all).
 * If it is unfinished, a submit comes before the next call.
 */
enum result stream_enforce(struct stream *, const struct stream_limits *,
    const struct str *subject, struct err *);

/* stream_misses_limit - stream_enforce has passed over a subject that it could not count. */
bool stream_misses_limit(const struct stream *);

/* ---- age ---- */

/*
 * stream_max_age - messages older than this go, but those that never do; 0: none.  For this life of
 *	the store: said again after it is opened.
 * store_due - calls fn for each stream in which something may be due; the owner then asks
 *	stream_expire, at once or later.  Cheap when nothing is.  The timers survive a restart.
 * store_due_next - when to call it next at the latest; false: nothing is ever due.
 * stream_expire - removes what is due at `now` (wall clock) and what `may` says yes to; NULL says
 *	yes.  To what it says no, because a marker takes its place or others have to agree first,
 *	it is not asked again for EXPIRE_AGAIN_NS as long as it is `last`: no other message has its subject.
 *	Others go when they are due.
 *	If it is unfinished, a submit comes before the next call.  That call continues the same pass, and leaves
 *	messages that have become due behind its position to the next pass.
 * A clock that was set forward expires nothing until that has stood for a while (common/base/clock_guard.h).
 * store_see_clock - with each turn, so that the store knows which times a jump has skipped.
 */
#define EXPIRE_AGAIN_NS (2 * NS_PER_S)
void stream_max_age(struct stream *, int64_t ns, int64_t now);
void store_see_clock(struct store *, int64_t now);
void store_due(struct store *, struct mono now, void (*fn)(void *, struct stream *), void *arg);
bool store_due_next(const struct store *, struct mono *when);
enum result stream_expire(struct stream *, int64_t now,
    bool (*may)(void *, const struct store_message *, enum removal, bool last), void *arg,
    struct err *);

/* The two halves of stream_expire, for copies that must remove the same messages.
 * stream_expiry_time - `now`, as far as the clock is believed. */
int64_t stream_expiry_time(struct stream *, int64_t now);
enum result stream_expire_at(struct stream *, int64_t time,
    bool (*may)(void *, const struct store_message *, enum removal, bool last), void *arg,
    struct err *);


/* stream_ignore_ttl - the messages' own `expires` do not count; set before stream_max_age.
 * stream_expiry_is_due - stream_expire has work at `now`; exact, unlike store_due's timers. */
void stream_ignore_ttl(struct stream *, bool);
bool stream_expiry_is_due(struct stream *, int64_t now);

/* ---- ids: a message that comes twice is found out ---- */

/*
 * An id is known for the window, from the time of its message on, whatever becomes of the message;
 * with the message of stream_append it is durable with the same ticket.  Memory: about 45 bytes an
 * id; beyond id_cache those of the stream that has the most move to files, and 3 bytes of each stay.
 * When ids were stored in an earlier life, stream_id first reads what is left of the window from their
 * log; that is sliced, and nothing else of it is.
 *
 * stream_ids - the window in ns; 0: none are kept, and those that were are forgotten.  For this life
 *	of the store: said again after it is opened; until then everything is known.  Said again
 *	now and then it gives memory back.
 * stream_id - RESULT_OK: known, *seq is that of the message.  RESULT_NONE: not.  RESULT_ERROR: its
 *	files cannot be read.
 * stream_id_put - records only the id of a message that is not stored; results as for stream_append.
 */
void stream_ids(struct stream *, int64_t window, int64_t now);
enum result stream_id(struct stream *, struct str id, int64_t now, uint64_t *seq,
    struct err *);
enum result stream_id_put(struct stream *, const struct store_message *, struct err *);

/*
 * stream_ids_export - the known ids of a range of sequences, STORE_ID_BYTES each, in no order and perhaps twice.
 *	RESULT_AGAIN: the slice or the writer, which needs 2 KiB, is used up; call again with the same cursor.
 * stream_id_import - reads one of them, which becomes known unless it is so for a later message.  Results as for
 *	stream_append.
 */
#define STORE_ID_BYTES 32u
struct id_cursor {
	uint64_t after, last;	  /* the range */
	uint64_t part, end, slot; /* zeroed at first; valid until the store is closed */
};
struct rd;
struct wr;
enum result stream_ids_export(struct stream *, struct id_cursor *, struct wr *, struct err *);
enum result stream_id_import(struct stream *, struct rd *, struct err *);

/* ---- looking up ---- */

/*
 * A stream_filter is a copy of a list of filters.  It remembers which subjects
 * of its stream match, and its last count.  A search, a count, and one of stream_lasts and
 * stream_subjects may be unfinished at the same time, and be continued in any order.  A filter that
 * covers all subjects of its stream costs like none.  While a call is unfinished, changes of
 * matching subjects cost a little more: finish it, or free the filter.
 */
struct stream_filter;
struct stream_filter *stream_filter_new(struct stream *, struct filters);
void stream_filter_free(struct stream_filter *); /* before its stream goes */

/* stream_filter_rest - what it remembers is updated with each change of a matching subject.  So it forgets
 * that if more than `most` such filters have one of its subjects, unless a call is unfinished. */
void stream_filter_rest(struct stream_filter *, uint64_t most);

/* stream_pattern - a filter that matches all its subjects; borrowed until the next append. */
struct str stream_pattern(const struct stream *);

/* stream_next - the first message at or after seq that matches.  Sliced, unless the filter is empty.
 *	With RESULT_DAMAGED, the message has only the lost sequence.
 * stream_last - the last message of exactly that subject, at or below `upto` (UINT64_MAX: any). */
enum result stream_next(struct stream_filter *, uint64_t seq, struct store_message *,
    struct err *);
enum result stream_last(struct stream *, struct str subject, uint64_t upto,
    struct store_message *, struct err *);

/* For a reader that must not wait for ever: as stream_next and stream_load, but a loss that awaits no repair counts as
 * a removal.  The search that finds such a loss returns RESULT_AGAIN. */
enum result stream_next_surviving(struct stream_filter *, uint64_t seq, struct store_message *, struct err *);
enum result stream_load_surviving(struct stream *, uint64_t seq, struct store_message *, struct err *);

/*
 * stream_lasts - the sequence of the last message at or below `upto` of each subject that matches, in
 *	rising order.  With more than `max` (SIZE_MAX: any number), count is max + 1 and seqs NULL.  Sliced.
 *	With RESULT_DAMAGED the list is that of the surviving messages.
 * stream_at_time - the first sequence of a message that is not older than `time`; last + 1: none.
 *	A message from the future counts as older if the clock was corrected before `time`.
 */
struct stream_lasts {
	uint64_t *seqs; /* the caller's to free(); NULL: none */
	size_t count;
};
enum result stream_lasts(struct stream_filter *, uint64_t upto, size_t max,
    struct stream_lasts *, struct err *);
enum result stream_at_time(struct stream *, int64_t time, uint64_t *seq, struct err *);

struct filter_state {
	uint64_t messages, first_seq, last_seq; /* 0, 0, 0: none */
};
/*
 * stream_filtered - what matches at or after seq.  Sliced, unless the filter is empty, or is one literal
 *	subject and seq is 0.  It costs by the matching subjects and by the blocks between seq and the
 *	nearest of: the first message, the last one, and the seq of the filter's previous count.  seq may
 *	also rise while the count is unfinished.
 */
enum result stream_filtered(struct stream_filter *, uint64_t seq, struct filter_state *,
    struct err *);

/* stream_subjects - each subject that matches, once, with its sums at that moment; in no order.  Sliced;
 * fn is called in the last slices, and subjects that appear during those are left out. */
typedef void stream_subject_fn(void *arg, struct str subject, const struct filter_state *);
enum result stream_subjects(struct stream_filter *, stream_subject_fn *, void *arg,
    struct err *);

/* stream_subjects_page - the subjects that match, sorted by their bytes: at most `limit`, after the first
 * `offset`.  *total, how many match, is set before fn is called.  Sliced, also outside a turn; fn is
 * called only by the call that returns RESULT_OK.  The store keeps the listing for five seconds, for any
 * filter of the same subjects, unless a page came back short. */
enum result stream_subjects_page(struct stream_filter *, uint64_t offset, uint64_t limit,
    void (*fn)(void *, struct str subject, uint64_t messages), void *arg, uint64_t *total,
    struct err *);

/* stream_subjects_behind - the same, for the page that follows a subject, whatever has changed before it. */
enum result stream_subjects_behind(struct stream_filter *, struct str subject, uint64_t limit,
    void (*fn)(void *, struct str subject, uint64_t messages), void *arg, uint64_t *total,
    struct err *);

/* stream_digest - of the messages in first..last: the same on each store that has the same ones.
 * RESULT_DAMAGED: some cannot be read.  Sliced; eight ranges of a stream may be unfinished at once. */
enum result stream_digest(struct stream *, uint64_t first, uint64_t last, uint64_t *digest,
    struct err *);

/* ---- small state: what stands beside the messages ---- */

#define SMALL_KEY_MAX 512u
#define SMALL_VALUE_MAX (4u << 20)
#define STORE_QUOTES_NONE 0u /* from options.quotes */
#define STORE_QUOTES_ANY UINT64_MAX

/* stream_put - durable with its ticket, in one commit with the messages of the turn.  WAIT_ROOM as
 * above.  stream_get - borrowed; RESULT_ERROR: the stream is offline.  stream_unset - the key is gone. */
enum result stream_put(struct stream *, struct str key, struct str value, struct err *);
enum result stream_unset(struct stream *, struct str key, struct err *);
enum result stream_get(struct stream *, struct str key, struct str *value);

/*
 * stream_keys_from - the keys that begin with the prefix, in byte order, until fn returns false; fn may
 *	not put or unset.  With a cursor it begins behind the last key that fn was given, and is sliced.
 * stream_keys - all of them, not sliced.
 */
struct stream_keys_cursor { /* zeroed: at the beginning */
	size_t n;
	char key[SMALL_KEY_MAX];
};
enum result stream_keys_from(struct stream *, struct str prefix, struct stream_keys_cursor *,
    bool (*fn)(void *, struct str key, struct str value), void *arg);
void stream_keys(struct stream *, bool (*fn)(void *, struct str key, struct str value), void *arg);

/*
 * The value of this key stands in the catalogue, too: the subjects that the stream takes, in the owner's own
 * words (with spaces between them, say).
 */
#define STORE_SUBJECTS STR("subjects")
struct store_entry {
	uint64_t uid;
	int64_t created;
	struct str account, name;
	struct str subjects; /* empty: the owner has said none */
};

/* stream_check - ends the process if the stream or one of its blocks violates an invariant (block/check.c). */
void stream_check(const struct stream *);

#endif
