/*
 * sub_log - the subscriptions of this server that came and went, on their way from any thread to
 * the one that tells other servers (link/interest_set.h).
 */
#ifndef FRONT_ACCOUNT_SUB_LOG_H
#define FRONT_ACCOUNT_SUB_LOG_H

#include <pthread.h>

#include "common/base/buf.h"
#include "common/ring/doorbell.h"
#include "natsd-front/account/sub.h"

struct sub_log {
	struct doorbell bell; /* rung when `waiting` becomes true */
	atomic_bool waiting;
	pthread_mutex_t lock;
	struct buf records;
};

struct sub_log_record { /* followed by subject and queue; not aligned */
	struct account *account;
	uint32_t subject_n, queue_n;
	enum interest_source source;
	int delta;
	bool is_withdrawal; /* the subscription is SUB_WITHDRAWN */
};

struct sub_log *sub_log_new(struct err *); /* NULL: the reason */
void sub_log_free(struct sub_log *);

/* These do nothing with a NULL log.  False: no memory.  A removal that finds no memory leaves
 * other servers sending messages that nobody takes. */
bool sub_log_add(struct sub_log *, struct sub *);
void sub_log_remove(struct sub_log *, const struct sub *);

struct buf sub_log_take(struct sub_log *); /* the caller frees it */

#endif
