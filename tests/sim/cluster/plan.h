/*
 * plan - all that decides a run: a seed, and what the command line or the shrinker has fixed.
 */
#ifndef SIM_CLUSTER_PLAN_H
#define SIM_CLUSTER_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/cluster/world/trace.h"

/* clang-format off */
#define FEATURE_LIST(F)									\
	F(LOG,		"log")		/* streams with limits retention, some with a consumer */ \
	F(KV,		"kv")		/* buckets: a few messages for each subject */	\
	F(QUEUE,	"queue")	/* work queues and interest streams */		\
	F(CHURN,	"churn")	/* streams that are deleted and created again */ \
	F(IDS,		"ids")		/* Nats-Msg-Id, and publishes that are repeated */ \
	F(LATE_REPEAT,	"late-repeat")	/* also long after their acknowledgement */	\
	F(EXPECT,	"expect")	/* expected sequences */			\
	F(PURGE,	"purge")							\
	F(DELETE,	"delete")	/* of single messages, also erasing */		\
	F(ROLLUP,	"rollup")							\
	F(LIMITS,	"limits")	/* max_msgs */					\
	F(TTL,		"ttl")								\
	F(BATCH,	"batch")	/* atomic batches */				\
	F(MULTI_GET,	"multi-get")	/* direct gets with multi_last */		\
	F(PIPELINE,	"pipeline")	/* a purge right behind a read, on one server */ \
	F(FLOOD,	"flood")	/* many info requests at once, which fill the rings */ \
	F(LARGE,	"large")	/* messages around and above 64 KiB */		\
	F(MEMORY,	"memory")	/* memory streams, where the faults spare them */ \
	F(SINGLE,	"single")	/* streams with one replica in a cluster */	\
	F(LETTERS,	"letters")	/* dead letters */				\
	F(IDLE_LETTERS,	"idle-letters")	/* they have to be made without a further pull */ \
	F(REFUSED_LETTERS, "refused-letters") /* their target takes none for a while */	\
	F(ORDER,	"order")	/* order per key */				\
	F(SEALED,	"sealed")	/* encryption and compression */		\
	F(TINY,		"tiny")		/* blocks, slices, caches, logs, rings, volumes */
/* clang-format on */

#define FEATURE_ENUM(NAME, name) FEATURE_##NAME,
enum feature { FEATURE_LIST(FEATURE_ENUM) FEATURES };
#undef FEATURE_ENUM

#define FAULTS_MAX 32u /* of a run */

/* Sets have a bit for each feature, or each kind of fault (work/faults.h). */
struct plan {
	uint64_t seed;
	uint64_t servers, clients, seconds; /* seconds: for which clients and faults are at work */
	uint64_t features, faults;
	uint64_t lasting; /* faults of which one stays while progress is checked */
	uint64_t skip;	  /* a bit for each of the faults of the run that is left out */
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
struct plan plan_shrink(struct plan, const char *rule, const char *programs);

#endif
