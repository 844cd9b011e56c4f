/*
 * account - the accounts at run time, by number and by name.
 *
 * Every thread may add accounts and look them up.  What the configuration
 * says about an account changes with a reload and is in settings.h.
 */
#ifndef FRONT_ACCOUNT_H
#define FRONT_ACCOUNT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "common/base/histogram.h"
#include "common/base/id_table.h"
#include "common/base/qsbr.h"
#include "common/message/account_table.h"
#include "common/subject/trie.h"
#include "natsd-front/base/hold_credit.h"

/* How long the sampled requests of one exported service took.  It outlives reloads. */
struct export_latency {
	struct export_latency *next;
	uint64_t subject_hash;
	pthread_mutex_t lock;
	struct histogram total;
};

/*
 * An account: a number that is never used again, a name, and who subscribes in it.  Made once per
 * name, and as old as the front: one that left the configuration stays as an
 * empty shell.
 */
struct account {
	uint32_t id;
	struct trie *trie;
	_Atomic uint32_t conns; /* bound to it, of all workers */
	_Atomic uint32_t leftovers; /* conn/throttle.h; they are not among those */
	_Atomic int64_t subs_logged_ns; /* rate of "maximum subscriptions exceeded" in the log */
	_Atomic uint64_t slow_minute; /* slow_event.c: second in which it began, slow consumers since */
	_Atomic uint32_t leafs; /* the established leaf connections among those */
	uint32_t leaf_news; /* the last of peer_leaf_news(); ROUTE_WORKER only */
	struct hold_credit leaf_holds; /* for the pauses of all its leaf connections */
	_Atomic int64_t remote_conns, remote_leafs; /* on other servers */
	_Atomic uint64_t gateway_subs; /* in the trie, but not in monitoring's count */
	atomic_bool conns_event_due;
	_Atomic uint32_t sweeps_wanted; /* request/surplus.c; 0: none is running */
	_Atomic uint32_t responses; /* that it owes to other accounts */
	struct export_latency *_Atomic latencies;
	struct claimed *claimed; /* its JWT (claimed.h); NULL: none */
	atomic_bool in_service;	 /* that JWT has reached all workers and natsd-js */
	char name[ACCOUNT_NAME_MAX + 1];
};

struct accounts {
	struct account *global, *system; /* $G, and the system account, usually $SYS */
	struct account *_Atomic *by_id;	 /* [ACCOUNTS_MAX] */
	struct id_table by_name;
	pthread_mutex_t lock; /* of by_name and account.claimed; the main thread reads the latter without it */
	pthread_mutex_t adding; /* held by the one thread that may change by_name */
	_Atomic uint32_t highest;	 /* of the numbers in use */
	struct account_table *table;	 /* the source of numbers; NULL in tests */
	struct qsbr *qsbr;
};

/* accounts_init - fills a zeroed struct with $G and $SYS.  0; -1: no memory.  Free it either way. */
int accounts_init(struct accounts *, struct qsbr *);
void accounts_free(struct accounts *);

/* accounts_get - by number; NULL: there is none.  accounts_each - calls fn for each.  Any thread. */
struct account *accounts_get(const struct accounts *, uint32_t id);
void accounts_each(const struct accounts *, void (*fn)(struct account *, void *), void *);

/* accounts_find - by name; NULL: there is none.  Any thread. */
struct account *accounts_find(struct accounts *, struct str name);

/* accounts_named - finds or makes the account.  NULL: the reason.  Any thread. */
struct account *accounts_named(struct accounts *, struct str name, struct err *);

/* accounts_name_system - renames $SYS, before any other account or thread exists.  0; -1. */
int accounts_name_system(struct accounts *, struct str name, struct err *);

/* accounts_use_table - takes numbers from the shared table from now on, so that accounts keep them
 * when the front restarts.  After accounts_name_system.  0; -1. */
int accounts_use_table(struct accounts *, struct account_table *, struct err *);

/* account_latency - of the export with this subject; NULL: it was never tracked.  Any thread.
 * account_track_latency - the same, made if need be; NULL: no memory.  Main thread only. */
struct export_latency *account_latency(const struct account *, struct str subject);
struct export_latency *account_track_latency(struct account *, struct str subject);

#endif
