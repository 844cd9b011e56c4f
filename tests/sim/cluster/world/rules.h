/*
 * rules - everything that can make a run fail, and when it does.
 *
 * A rule that a fault can break is excused only for the streams and the time that the fault can affect
 * (model/trouble.h).  Each run counts the judgements and the excuses of each rule.
 */
#ifndef SIM_CLUSTER_RULES_H
#define SIM_CLUSTER_RULES_H

#include <stdint.h>

/* clang-format off */
#define RULE_LIST(R) \
	/* publishes */ \
	R(TWICE, "twice")		/* a message has two sequences, or two requests have removed it */ \
	R(SEQUENCE, "sequence")		/* two messages have one sequence, or theirs contradict real time */ \
	R(REFUSED, "refused")		/* a message is stored although every attempt was refused */ \
	R(EXPECTATION, "expectation")	/* a message is stored although its expected sequence was wrong */ \
	/* messages */ \
	R(CORRUPT, "corrupt")		/* a reply shows a message that nobody has published, or asked for */ \
	R(HEADERS, "headers")		/* a message is shown with other headers than it was published with */ \
	R(TIME, "time")			/* its time changes, or lies outside its publish */ \
	R(LOST, "lost")			/* a reading misses a message that nothing may have removed */ \
	R(RETURNED, "returned")		/* a reading shows a message that must have been removed */ \
	R(REPLICAS, "replicas")		/* the copies of a stream differ in the end */ \
	R(REPAIRED, "repaired")		/* a program reports damage, or a copy that differs, which no fault has caused */ \
	R(KEPT, "kept")			/* after an operator's errors, a message is neither served nor in a named orphan */ \
	R(LIMIT, "limit")		/* a stream at rest exceeds a limit */ \
	R(EXPIRY, "expiry")		/* a stream that has met its limits keeps messages beyond their age */ \
	/* reads */ \
	R(SNAPSHOT, "snapshot")		/* a multi_last get shows no single state */ \
	R(OVERTAKEN, "overtaken")	/* a purge takes effect before an earlier read of its connection */ \
	R(STALE, "stale")		/* a direct get is more than STALE_NS behind */ \
	R(MINORITY, "minority")		/* a server that is cut off answers as only a majority can */ \
	/* consumers */ \
	R(SKIPPED, "skipped")		/* a consumer has passed over a message, or forgotten a delivery */ \
	R(ORDER, "order")		/* a message is delivered before an earlier one of its key is finished */ \
	R(DELIVERY, "delivery")		/* a delivery contradicts the consumer's settings, a pause or a reset */ \
	R(REDELIVERED, "redelivered")	/* a message is delivered after its acknowledgement was confirmed */ \
	R(EARLY, "early")		/* it comes again before its ack_wait, back-off or delay has passed */ \
	R(OVERDUE, "overdue")		/* it does not come again in time, although a pull waits */ \
	R(ASLEEP, "asleep")		/* a pull waits, although the consumer has a new message and room for it */ \
	R(UNLOGGED, "unlogged")		/* a consumer's sequence, or a message's count, is given out twice */ \
	R(POSITIONS, "positions")	/* the replicas of a consumer differ, outlive it, or contradict its deliveries */ \
	R(LETTER, "letter")		/* a dead letter does not arrive, or arrives twice or too early */ \
	/* derived data */ \
	R(COPY, "copy")			/* a mirror or source lacks a message, or has it twice or out of order */ \
	R(COUNTER, "counter")		/* a total is not the sum of the increments before it, each taken once */ \
	R(SCHEDULE, "schedule")		/* a schedule fires twice, early, never, or after its end */ \
	R(BACKUP, "backup")		/* a backup fails, or is not a state that its original had */ \
	/* replies */ \
	R(STRAY, "stray")		/* a reply belongs to no request */ \
	R(ANSWERED, "answered")		/* a change is confirmed twice */ \
	R(UNANSWERED, "unanswered")	/* a request has no reply */ \
	R(DECLINED, "declined")		/* a valid request gets an error */ \
	R(FULL, "full")			/* a single server whose disk is full leaves a request without a reply */ \
	R(INFO, "info")			/* a list, an info or a health report contradicts the streams */ \
	R(BULK, "bulk")			/* a count, or a subject's last message, is wrong among very many */ \
	R(SCRIPT, "script")		/* a dialogue gets another reply than the one that it states */ \
	R(RELOAD, "reload")		/* new options are refused, or not in force */ \
	/* progress */ \
	R(PROGRESS, "progress")		/* a healthy majority does not serve in time */ \
	R(FAILOVER, "failover")		/* it takes more than FAILOVER_NS after a lasting fault has begun */ \
	R(RECOVERY, "recovery")		/* the cluster does not become whole after its faults */ \
	R(NEIGHBOUR, "neighbour")	/* a request takes more than NEIGHBOUR_NS beside another account's flood */ \
	/* Raft, across the servers (model/consensus.h) */ \
	R(LEADERS, "leaders")		/* a term has two, or one without a majority of votes */ \
	R(LOGS, "logs")			/* two entries differ that are committed at one index, or have the same term too */ \
	R(COMMIT, "commit")		/* a majority, a later leader or a member that counts again lacks a committed entry */ \
	R(READ_INDEX, "read-index")	/* a leader confirms a read that misses an earlier commit */ \
	/* programs */ \
	R(CRASH, "crash")		/* a program ends unasked, or breaks an invariant or a ring */ \
	R(SPINS, "spins")		/* a program never waits */ \
	R(HANGS, "hangs")		/* the watchdog kills a program that no fault holds up */ \
	R(LEFTOVER, "leftover")		/* files, subscriptions, counted bytes or memory remain */ \
	R(SIMULATOR, "simulator")	/* the simulator itself has failed */ \
	R(LATE, "late")			/* the late copy of a request that was answered takes effect */ \
	R(UNREADY, "unready")		/* a mirror answers gets for its origin before it has caught up */ \
	R(HANDOVER, "handover")		/* a group in memory has no leader after an orderly restart beside a lasting fault */
/* clang-format on */

#define RULE_ENUM(NAME, name) RULE_##NAME,
enum rule { RULE_NONE, RULE_LIST(RULE_ENUM) RULES };
#undef RULE_ENUM

static_assert(RULES <= 64, "a set of rules has a bit for each");
#define RULE_BIT(rule) (UINT64_C(1) << (rule))

struct tally {
	uint64_t judged;
	uint64_t excusable; /* of those, the ones for which an excuse was in force */
	uint64_t excused;   /* of those, the ones that needed it */
};

/* rule_name - "" for RULE_NONE; NULL behind the last. */
const char *rule_name(unsigned rule);

#endif
