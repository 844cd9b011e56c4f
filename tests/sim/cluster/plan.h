/*
 * plan - all that decides a run: a seed, and what the command line or the shrinker has fixed.
 */
#ifndef SIM_CLUSTER_PLAN_H
#define SIM_CLUSTER_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/cluster/world/trace.h"

/* clang-format off */
/* Each feature, with the percentage of the seeds that have it. */
#define FEATURE_LIST(F) \
	F(LOG, "log", 35)			/* streams with limits retention, some with a consumer */ \
	F(KV, "kv", 35)				/* buckets: a few messages for each subject */ \
	F(QUEUE, "queue", 40)			/* work queues and interest streams */ \
	F(CHURN, "churn", 25)			/* streams that are deleted and created again */ \
	F(IDS, "ids", 50)			/* Nats-Msg-Id, and publishes that are repeated */ \
	F(LATE_REPEAT, "late-repeat", 50)	/* also long after their acknowledgement */ \
	F(EXPECT, "expect", 50)			/* expected sequences */ \
	F(PURGE, "purge", 50) \
	F(DELETE, "delete", 50)			/* of single messages, also erasing */ \
	F(ROLLUP, "rollup", 50) \
	F(LIMITS, "limits", 50)			/* max_msgs */ \
	F(TTL, "ttl", 50) \
	F(BATCH, "batch", 50)			/* atomic batches */ \
	F(MULTI_GET, "multi-get", 50)		/* direct gets with multi_last */ \
	F(PIPELINE, "pipeline", 50)		/* a purge right behind a read, on one server */ \
	F(FLOOD, "flood", 15)			/* many info requests at once, which fill the rings */ \
	F(LARGE, "large", 50)			/* messages around and above 64 KiB */ \
	F(MEMORY, "memory", 50)			/* memory streams, where the faults spare them */ \
	F(SINGLE, "single", 50)			/* streams with one replica in a cluster */ \
	F(LETTERS, "letters", 50)		/* dead letters */ \
	F(IDLE_LETTERS, "idle-letters", 50)	/* they have to be made without a further pull */ \
	F(REFUSED_LETTERS, "refused-letters", 50)	/* their target takes none for a while */ \
	F(ORDER, "order", 50)			/* order per key */ \
	F(SEALED, "sealed", 50)			/* encryption and compression */ \
	F(TINY, "tiny", 50)			/* blocks, slices, caches, logs, rings, volumes */ \
	F(FAST_BATCH, "fast-batch", 25) \
	F(INSPECT, "inspect", 20)		/* lists, infos, diagnoses and monitoring */ \
	F(MIRROR, "mirror", 15)			/* in half of them it joins late, and answers gets */ \
	F(SOURCE, "source", 15)			/* of a log or a bucket */ \
	F(FEED, "feed", 10)			/* a source that empties a work queue */ \
	F(PULL, "pull", 20)			/* short-lived pull consumers of all kinds */ \
	F(PUSH, "push", 20)			/* the same for push consumers */ \
	F(COUNTER, "counter", 10) \
	F(SCHEDULE, "schedule", 10) \
	F(BACKUP, "backup", 15)			/* and its restore in another account */ \
	F(SCRIPTS, "scripts", 40)		/* the dialogues of work/script_list.c */ \
	F(NEIGHBOUR, "neighbour", 2)		/* one account floods, another is timed */ \
	F(ACCOUNT_PURGE, "account-purge", 10)	/* deletes the streams in the end */ \
	F(UPKEEP, "upkeep", 25)			/* more tiny sizes: early scrubs, a small subject cache */ \
	F(WIDE, "wide", 20)			/* on one server, thousands of subjects and ids */ \
	F(CROWD, "crowd", 20)			/* on one server, more consumers than a turn visits */ \
	F(REKEY, "rekey", 30)			/* a server that starts again has a new key */ \
	F(LAZY_SYNC, "lazy-sync", 10)		/* sync_interval, unless all copies may lose messages */ \
	F(ZONES, "zones", 10)			/* unique_tag, and a max_ha_assets that is not reached */ \
	F(SETTLED, "settled", 25)		/* each request is answered beside a lasting fault */ \
	F(BYTES, "bytes", 25)			/* max_bytes */ \
	F(AGE, "age", 40)			/* max_age, with TTLs and without ids */ \
	F(DISCARD_NEW, "discard-new", 35)	/* also per subject */ \
	F(AT_LIMITS, "at-limits", 20)		/* a full stream with markers, schedules and batches */ \
	F(ACK_LIMIT, "ack-limit", 35)		/* a small max_ack_pending */ \
	F(BACKOFF, "backoff", 30) \
	F(ODD_SUBJECTS, "odd-subjects", 25)	/* with "*" or ">" as a token */ \
	F(LONG_SUBJECTS, "long-subjects", 25)	/* or with many tokens */ \
	F(VOLATILE, "volatile", 15)		/* replicated memory streams; one server at a time loses its memory */ \
	F(SLOW_COPY, "slow-copy", 15)		/* a catch-up takes a round trip for each message */ \
	F(REOPEN, "reopen", 35)			/* each natsd-js restarts before the audit */ \
	F(LATE_DIRECT, "late-direct", 0)	/* allow_direct comes after the faults, so followers hear of commits in batches */ \
	F(AMNESIA, "amnesia", 0)		/* as the only feature: a memory stream is scaled while any servers crash */ \
	F(REST, "rest", 0)			/* no program takes thousands of turns without waiting */ \
	F(HEAP, "heap", 6)			/* memory returns to its start */
/* clang-format on */

#define FEATURE_ENUM(NAME, name, percent) FEATURE_##NAME,
enum feature { FEATURE_LIST(FEATURE_ENUM) FEATURES };
#undef FEATURE_ENUM

#define FAULTS_MAX 32u /* of a run */

/* Sets have a bit for each feature, each kind of fault (work/faults.h), or each rule. */
struct plan {
	uint64_t seed;
	uint64_t servers, clients, seconds; /* seconds: for which clients and faults are at work */
	uint64_t features, faults;
	uint64_t lasting; /* faults of which one stays while progress is checked */
	uint64_t second;  /* likewise, for a while beside that one */
	uint64_t skip;	  /* a bit for each of the faults of the run that is left out */
	uint64_t off;	  /* rules whose violation is no failure */
	const char *drills; /* the names of those that end the run (drill/drill.h), between commas; or "all" */
	struct trace_options trace;
};

extern struct plan plan; /* of this run */

static inline bool
planned(enum feature feature)
{
	return ((plan.features >> feature & 1) != 0);
}

/* plan_is_word - whether plan_make understands this "name=value". */
bool plan_is_word(const char *word);

/* plan_make - what the seed chooses within the words, which end with NULL. */
struct plan plan_make(uint64_t seed, char *const *words);

/* plan_words - those that give exactly this plan. */
const char *plan_words(const struct plan *);

/* plan_run - in a process of its own.  programs: the folder of natsd-js and natsd-raft. */
struct verdict plan_run(const struct plan *, const char *programs);

/* plan_shrink - a plan with fewer faults, features, clients and seconds that violates that rule. */
struct plan plan_shrink(struct plan, enum rule, const char *programs);

#endif
