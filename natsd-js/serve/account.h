/*
 * account - JetStream's view of an account: its streams, its limits and what it uses.
 *
 * Every configured account answers $JS.API, if only to say that JetStream is not enabled.  Streams
 * are loaded while their account is enabled; the files of the others stay untouched.
 */
#ifndef NATSD_JS_SERVE_ACCOUNT_H
#define NATSD_JS_SERVE_ACCOUNT_H

#include "common/options/access.h"
#include "common/subject/filter_tree.h"
#include "natsd-js/serve/endpoint.h"
#include "natsd-js/serve/names.h"

#define JS_TIERS (1u + ACCESS_TIERS) /* 0: the account has none; else the number of replicas */

struct js_account {
	struct jetstream *js;
	struct str name;       /* terminated */
	char hash[NAME_SHORT]; /* of the name, as subjects have it */
	uint32_t id;	       /* in the account table */
	struct access_jetstream limits;
	bool configured; /* the options or a JWT describe it */
	bool loaded;	 /* its streams are in service */
	struct loading *loading; /* NULL unless they are being put into service, in slices */
	uint64_t blame;		 /* the key from which those of its streams derive */
	struct endpoint *api;

	struct name_list streams;
	struct filter_tree subjects; /* of its streams */
	struct filter_tree direct_mirrors; /* with mirror_direct, by their origin's name */
	LIST_HEAD(, transfer) transfers; /* backups and restores */
	uint64_t consumers;
	uint64_t used_bytes[STORAGES], reserved_bytes[STORAGES];
	uint64_t used_by_replicas[1 + JS_REPLICAS_MAX][STORAGES]; /* the part of its streams */
	uint64_t api_total, api_errors;
	uint64_t staged_bytes[STORAGES]; /* of open atomic batches */
	_Atomic int64_t schedule_bytes;	 /* of live schedules, on the heap */
	_Atomic uint32_t batches[2]; /* open ones, by enum batch_kind */
	size_t repeat_bytes;	     /* of the replies that repeats.h keeps */

	/* Commits of the file lane: the last to change one of its streams, and which of them exist. */
	_Atomic uint64_t commit;
	uint64_t catalogue_commit;
	struct { /* dispatch/commit_share.h */
		uint64_t commit, bytes;
		int64_t began, heavy_until;
	} share;

	struct request_queues requests;	      /* those that name no existing stream */
	uint64_t parked_bytes, parked_api[2]; /* in those queues and in its streams' */

	/* In a cluster. */
	struct id_table usage;			 /* by server (cluster/usage.c) */
	int64_t tier_offset[JS_TIERS][STORAGES]; /* from used_bytes to a tier's bytes on all servers */
	bool isolated; /* its leaf node link is down, so this server should lead nothing of it */
};

struct account_figures {
	uint64_t used[STORAGES], reserved[STORAGES];
	uint64_t streams, consumers, api_total, api_errors;
};

static inline unsigned
js_account_tier(const struct js_account *a, int64_t replicas)
{
	if (!a->limits.tiered)
		return (0);
	return (replicas < 1 || replicas > ACCESS_TIERS ? 1 : (unsigned)replicas);
}

static inline const struct access_limits *
js_account_limits(const struct js_account *a, int64_t replicas)
{
	return (&a->limits.tiers[a->limits.tiered ? js_account_tier(a, replicas) - 1 : 0]);
}

/* js_account_has_jwt - a JWT gives its limits, or gave them until it was deleted.  The options of natsd-js name no operator. */
bool js_account_has_jwt(const struct js_account *);

/* js_account_want - asks the front for that account's JWT.  false: it has none to ask for. */
bool js_account_want(struct jetstream *, struct str name);

/* js_account_is_unsettled - one of its file streams was created or deleted, and a crash could still undo that. */
static inline bool
js_account_is_unsettled(const struct js_account *a)
{
	const struct lane *files = a == NULL ? NULL : a->js->lanes[STORAGE_FILE];

	return (files != NULL && a->catalogue_commit > files->sent);
}

/* js_account_lane - in which a stream of that configuration belongs.  Its storage exists. */
static inline struct lane *
js_account_lane(const struct js_account *a, const struct stream_config *c)
{
	return (lane_of_name(a->js->lanes[c->storage], a->name, c->name));
}

#endif
