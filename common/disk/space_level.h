/*
 * space_level - the one rule for a disk that fills up, for natsd-js and natsd-raft.
 *
 * Measurements give a level, and a table of level by kind of write says whether that write goes on, waits or is refused.
 * Both functions are pure.  docs/internals/storage-rules.md has the same table for operators.
 */
#ifndef NATSD_COMMON_DISK_SPACE_LEVEL_H
#define NATSD_COMMON_DISK_SPACE_LEVEL_H

#include <stdbool.h>
#include <stdint.h>

/* The figures from which the disk's level of free space is judged; sizes are in bytes. */
struct space_gauge {
	uint64_t free;	       /* free space of the file system */
	/* With less free space than this, derived data and garbage are removed sooner. */
	uint64_t ample;
	uint64_t margin;       /* free space below which no new messages are stored */
	uint64_t reserve;      /* what is left of the space set aside for writing on a full disk */
	uint64_t for_removals; /* when free + reserve is below this, only removals may write */
	bool is_clearing;      /* Removed data is about to give its space back. */
};

enum space_level { /* from most free space to least */
	LEVEL_ROOMY,
	LEVEL_TIGHT,
	LEVEL_CLEARING, /* the disk is full, but removed data is about to free space */
	LEVEL_FULL,
	LEVEL_EXHAUSTED,
};
#define SPACE_LEVELS ((unsigned)LEVEL_EXHAUSTED + 1)

enum space_use {
	USE_MESSAGE,  /* a new message or stream */
	USE_UPKEEP,   /* work that takes space and can be put off, such as writing message ids to files */
	USE_REQUEST,  /* a request that adds state, such as a pull, an acknowledgement or a new consumer */
	/* Adds state, but no client waits for a reply: a delivery, a new consumer on a replica, or
	 * a follower's catch-up. */
	USE_PROGRESS,
	USE_REMOVAL,  /* a purge, deletion, expiry or change of limits */
};
#define SPACE_USES ((unsigned)USE_REMOVAL + 1)

enum space_rule { SPACE_GO, SPACE_WAIT, SPACE_REFUSE };

enum space_level space_level(const struct space_gauge *);
enum space_rule space_rule(enum space_level, enum space_use);

#endif
