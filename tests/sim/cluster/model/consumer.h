/*
 * consumer - the deliveries of one consumer and the answers to them, and whether their timing is right.
 *
 * Clients record each delivery when it arrives, and each span in which a pull request waited in vain.
 * The check derives when a message may come again at the earliest, and from when on it is owed to any
 * pull that waits.  A server gets PROMPT_NS for the latter.
 */
#ifndef SIM_CLUSTER_CONSUMER_H
#define SIM_CLUSTER_CONSUMER_H

#include "tests/sim/cluster/model/model.h"
#include "tests/sim/cluster/world/schedule.h"

#define PROMPT_NS (200 * MS)
#define WAITS_MAX 3u

enum answer { NO_ANSWER, ACKNOWLEDGED, REJECTED, IN_PROGRESS };

struct delivery {
	struct delivery *next;		   /* of its consumer, in the order of arrival */
	struct delivery *earlier, *later; /* of the same message, likewise */
	struct message *message;
	unsigned count; /* 1 for the first one */
	uint64_t number; /* the consumer's sequence */
	unsigned request;
	int64_t asked_at, arrived_at;

	enum answer answer;
	int64_t delay_ns; /* of a rejection */
	int64_t answered_at, confirmed_at; /* NEVER */
};

/* A pull request was at its consumer, or on the way, and got nothing. */
struct idle_span {
	struct idle_span *next;
	unsigned request;
	int64_t from, to;
};

struct consumer {
	struct consumer *next;
	const char *name;
	struct history *history;
	int64_t waits[WAITS_MAX]; /* for the acknowledgement of the first delivery, the second, and all others */
	unsigned max_ack_pending, max_deliver; /* 0: no limit */
	bool orders_keys;
	bool is_alone;	  /* it has, or had, no replicas */
	unsigned servers; /* of its clients */
	struct delivery *deliveries, *last_delivery;
	struct idle_span *idle_spans; /* only of one that takes all messages, and has explicit acknowledgements */
};

/* consumer_add - copies the settings.  The history's check includes it. */
struct consumer *consumer_add(struct history *, const struct consumer *);

/* consumer_delivered - copies the message, count, number, request and the two times. */
struct delivery *consumer_delivered(struct consumer *, const struct delivery *);

/* delivery_answered - now.  The caller sets confirmed_at. */
void delivery_answered(struct delivery *, enum answer, int64_t delay_ns);

void consumer_was_idle(struct consumer *, unsigned request, int64_t from, int64_t to);

/* consumer_excused_until - a delivery that a healed fault has lost may hold up others until then. */
int64_t consumer_excused_until(const struct consumer *);

/* consumer_check - needs the bounds that history_check derives. */
void consumer_check(const struct consumer *);

#endif
