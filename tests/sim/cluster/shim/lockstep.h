/*
 * lockstep - the memory that the simulator shares with every simulated program.
 *
 * There is one baton.  Its thread runs until it would wait, notes in its `struct task` what for, and hands
 * it to the next thread, or to the simulator if that has work.  So all of this is used by one thread at a
 * time, and nothing but the futex words needs to be atomic.
 */
#ifndef SIM_CLUSTER_LOCKSTEP_H
#define SIM_CLUSTER_LOCKSTEP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tests/sim/cluster/shim/chance.h"
#include "tests/sim/cluster/shim/sighting.h"

#define LOCKSTEP_FD 5 /* in a program, at its start */

#define SERVERS_MAX 5u
#define PROGRAMS_EACH 2u /* natsd-js and natsd-raft */
#define TASKS_MAX 96u
#define TASK_BELLS 2u
#define BELLS_MAX 16384u
#define VOLUME_INODES ((int64_t)1 << 20)
#define UNSYNCED_MAX 16384u
#define UNSYNCED_BYTES ((size_t)256 << 20)

#define NEVER INT64_MAX

/* A thread of a program, and what it waits for.  Any one of the conditions ends the wait. */
struct task {
	_Atomic uint32_t has_baton;
	bool used;
	unsigned process;
	int64_t deadline;
	int64_t busy_until; /* with the work that it has done; nothing wakes it before */
	uint32_t bells[TASK_BELLS]; /* 0: none */
	bool wants_mail;
	uintptr_t key; /* the address of a mutex, condition, semaphore or thread; 0: none */
	bool signalled; /* on that key */

	int64_t woken_at; /* the scheduler's: when a condition came true, or NEVER */
	int64_t lag;	  /* and how long after that the thread gets a processor */
};

enum disk_failure {
	FAIL_READS = 1,
	FAIL_WRITES = 2,
	FAIL_SYNCS = 4,
};

enum file_kind { NOT_ON_DISK, ORDINARY_FILE, BLOCK_FILE, STATE_FILE, IDS_FILE };

/* How the disk treats one program. */
struct disk_faults {
	int64_t delay_ns; /* of each sync, and of each read that misses the cache */
	bool hung;	  /* no call returns */
	unsigned failing; /* enum disk_failure: these fail with EIO ... */
	unsigned percent; /* ... so often */
	enum file_kind only; /* ... and only on such files of streams, unless that is 0 */
	bool cannot_allocate; /* it sets no space aside */
};

struct heap {
	int64_t blocks, bytes;
};

/* How the scheduler treats the threads of one program. */
struct pace {
	int64_t paused_until;
	int64_t lag_ns; /* beyond the usual, at most, each time that one of them is due */
};

/* The place of natsd-js or natsd-raft on one server.  It outlives the processes that fill it. */
struct process {
	struct dice dice;
	bool has_mail; /* the simulator has written to the control socket */
	bool has_said; /* the program has written to that, or to the log */
	uint32_t front_bell; /* it rings when the front has work with its rings */
	unsigned restless_polls; /* in a row, each without a time to wait */
	struct pace pace;
	struct disk_faults faults;
	struct heap heap;
	int kill_signal; /* in place of SIGKILL; 0 */
};

/* A write that a power cut may take back.  The `kept` bytes that it replaced are in `before`. */
struct unsynced {
	uint64_t inode;
	int64_t at, bytes, kept, old_size;
	size_t offset; /* in `before` */
};

struct machine {
	int64_t wall_offset_ns; /* of its clock from virtual time */
	int64_t sync_ns;	/* of a healthy disk */
	uint64_t raft_id;	/* of its last natsd-raft */
	int64_t volume_bytes, free_bytes, free_inodes;
	int64_t beyond_quota; /* bytes that it shows as free beside those */
	unsigned unsynced_count;
	size_t before_used;
	struct unsynced unsynced[UNSYNCED_MAX];
	uint8_t before[UNSYNCED_BYTES];
};

/* What a seed chooses for all programs.  A size of 0 leaves the product's. */
struct tuning {
	unsigned preempt_permille; /* of the readings of the clock */
	unsigned miss_percent;	   /* of the reads from the page cache */
	int64_t step_ns;	   /* the cost of work, by common/base/steps.h */
	bool tracks_unsynced;
	uint32_t block_bytes, large_bytes;
	uint64_t read_cache, id_cache, subject_cache, index_base, recount_at_open;
	int64_t scrub_ns;
};

struct lockstep {
	_Atomic uint32_t simulator_has_baton;
	int64_t now;	   /* virtual time in ns, which is every program's monotonic clock */
	unsigned starting; /* the task of a program that has just been spawned */
	unsigned running;  /* the process that had the baton last */
	int64_t next_event; /* of the simulator */
	int64_t usual_lag_ns;
	uint64_t steps; /* how often a thread has got the baton */
	struct dice lags;
	struct tuning tuning;
	uint32_t bell_count;
	bool rung[BELLS_MAX];
	unsigned task_count; /* those behind have never been used */
	struct task tasks[TASKS_MAX];
	struct process processes[SERVERS_MAX * PROGRAMS_EACH];
	struct machine machines[SERVERS_MAX];
	unsigned sighting_count; /* the simulator takes them in each of its turns */
	struct sighting sightings[SIGHTINGS_MAX];
};

extern struct lockstep *lockstep;

/* baton_give, baton_await - sets the word and wakes its owner; sleeps until it is set. */
void baton_give(_Atomic uint32_t *);
void baton_await(_Atomic uint32_t *);

/* task_new - a thread of that process, which is due at once. */
struct task *task_new(unsigned process);

/* task_next - the thread to run, with the time moved on to its turn.  NULL: the next event comes first. */
struct task *task_next(void);

/* bell_number - the index in `rung` of a descriptor that doorbell_make has returned. */
uint32_t bell_number(int fd);

/* bell_forget - must be called for each descriptor that is closed. */
void bell_forget(int fd);

/* lockstep_fail - the simulation itself cannot go on: says why, and aborts. */
[[noreturn]] void lockstep_fail(const char *why);

/* WRAP - defines what the linker's --wrap=name calls instead, and declares real_name. */
#define WRAP(type, name, parameters)                                                               \
	type real_##name parameters __asm__("__real_" #name);                                      \
	type wrap_##name parameters __asm__("__wrap_" #name);                                      \
	type wrap_##name parameters

#endif
