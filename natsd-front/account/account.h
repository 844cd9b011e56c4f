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
 * An account: a number that is never reused, a name, and its subscriptions.  It is made once per
 * name and lasts as long as the process, even if a reload removes it from the configuration.
 */
struct account {
	uint32_t id;
	struct trie *trie;
	_Atomic uint32_t conns; /* connections bound to this account, on all workers */
	/* rate-limited connections whose client has closed but whose input is still being read
	 * (conn/throttle.h); not counted in `conns` */
	_Atomic uint32_t leftovers;
	/* when "maximum subscriptions exceeded" was last logged, to limit how often that happens */
	_Atomic int64_t subs_logged_ns;
	/* Counts slow consumers per minute.  High 32 bits: the second at which the present minute
	 * began.  Low 32 bits: the count since then. */
	_Atomic uint64_t slow_minute;
	_Atomic uint32_t leafs; /* established leaf connections; also counted in `conns` */
	/* The last FRAME_ACCOUNT_* code that told natsd-js the state of this account's leaf
	 * connections; 0: none.  It is sent again when natsd-js restarts.  Worker 0 only. */
	uint32_t reported_leaf_state;
	/* limits how long publishers wait while its leaf nodes pause for a hand-over */
	struct hold_credit leaf_holds;
	_Atomic int64_t remote_conns, remote_leafs; /* its connections on other servers */
	/* subscriptions from gateways: they are in the trie, but monitoring does not count them */
	_Atomic uint64_t gateway_subs;
	/* when one of its subscriptions was last withdrawn (route/withdrawal.c); any worker writes it */
	_Atomic int64_t withdrawn_ns;
	atomic_bool conns_event_due;
	/* 0: the account's connections above its limit are not being closed; 1: a pass that closes
	 * them is running (request/surplus.c); more: another pass has to follow */
	_Atomic uint32_t surplus_checks_wanted;
	_Atomic uint32_t responses; /* open requests from other accounts that it has to answer */
	struct export_latency *_Atomic latencies;
	struct claimed *claimed; /* its JWT (claimed.h); NULL: none */
	atomic_bool in_service;	 /* the JWT in `claimed` has reached all workers and natsd-js */
	char name[ACCOUNT_NAME_MAX + 1];
};

struct accounts {
	struct account *global, *system; /* $G, and the system account, usually $SYS */
	struct account *_Atomic *by_id;	 /* [ACCOUNTS_MAX] */
	struct id_table by_name;
	/* guards by_name and account.claimed; the main thread may read account.claimed without
	 * it */
	pthread_mutex_t lock;
	pthread_mutex_t adding; /* held by the one thread that may change by_name */
	_Atomic uint32_t highest;	 /* the highest account number in use */
	struct account_table *table;	 /* assigns the account numbers; NULL in tests */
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

/* accounts_named - finds or makes the account.  NULL: failed, see the err.  Any thread. */
struct account *accounts_named(struct accounts *, struct str name, struct err *);

/* accounts_name_system - renames $SYS; call it before any other account or thread exists.  Returns
 * 0, or -1 on error. */
int accounts_name_system(struct accounts *, struct str name, struct err *);

/*
 * accounts_use_table - takes account numbers from the shared table from now on, so that accounts
 * keep them when the front restarts.  Call it after accounts_name_system.  Returns 0, or -1 on
 * error.
 */
int accounts_use_table(struct accounts *, struct account_table *, struct err *);

/*
 * account_latency - the latency histogram of the exported service with this subject; NULL: it was
 * never tracked.  Any thread.
 * account_track_latency - the same, made if need be; NULL: no memory.  Main thread only.
 */
struct export_latency *account_latency(const struct account *, struct str subject);
struct export_latency *account_track_latency(struct account *, struct str subject);

#endif
