/*
 * errand - a job that a worker gives to the account resolver on the main thread (LOCAL_ERRAND).
 *
 * It comes back like a helper's job, through job.done(), or ends in job.drop().
 */
#ifndef FRONT_WORKER_ERRAND_H
#define FRONT_WORKER_ERRAND_H

#include "common/base/buf.h"
#include "natsd-front/worker/helpers.h"

enum errand_kind {
	ERRAND_LOAD, /* bring the account into service, if it can be found */
	/* Requests on the system account: */
	ERRAND_UPDATE,
	ERRAND_LOOKUP,
	ERRAND_LIST,
	ERRAND_PACK,
	ERRAND_DELETE,
	/* Other servers' replies: */
	ERRAND_MERGE, /* to PACK */
	ERRAND_FOUND, /* to LOOKUP */
};

struct errand {
	struct helper_job job; /* first */
	enum errand_kind kind;
	struct str account, body; /* either may be empty */
	struct buf replies;	  /* payloads, each followed by a line feed */
};

#endif
