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

/* Limits are indexed by tier: the number of replicas, or 0 for an account without tiered limits. */
#define JS_TIERS (1u + ACCESS_TIERS)

struct js_account {
	struct jetstream *js;
	struct str name;       /* NUL-terminated */
	char hash[NAME_SHORT]; /* short hash of the name, for use in subjects */
	uint32_t id;	       /* number in the shared account table */
	struct access_jetstream limits;
	bool configured; /* the options or a JWT define the account */
	bool loaded;	 /* its streams are in service */
	struct loading *loading; /* NULL unless its streams are being loaded or unloaded */
	/* Hash seed for the ids by which a crash is attributed to one of the account's streams
	 * (core/blame.h). */
	uint64_t blame;
	struct endpoint *api;

	struct name_list streams;
	struct filter_tree subjects; /* maps subjects to the streams that capture them */
	struct filter_tree direct_mirrors; /* mirrors with mirror_direct, by their origin's name */
	LIST_HEAD(, transfer) transfers; /* backups and restores */
	uint64_t consumers;
	uint64_t used_bytes[STORAGES], reserved_bytes[STORAGES];
	/* used_bytes, split by the streams' number of replicas. */
	uint64_t used_by_replicas[1 + JS_REPLICAS_MAX][STORAGES];
	uint64_t api_total, api_errors;
	uint64_t staged_bytes[STORAGES]; /* bytes held by uncommitted atomic batches */
	_Atomic int64_t schedule_bytes;	 /* heap used by its message schedules */
	_Atomic uint32_t batches[2]; /* number of open batches, by enum batch_kind */
	size_t repeat_bytes;	     /* bytes of replies kept for repeated requests (repeats.h) */

	/* Numbers of the file lane's last commits that changed one of the account's streams
	 * (commit), and that created, updated or deleted one (catalogue_commit). */
	_Atomic uint64_t commit;
	uint64_t catalogue_commit;
	/*
	 * How much the account publishes into one commit, for fairness (dispatch/commit_share.h).
	 */
	struct {
		uint64_t commit, bytes;
		int64_t began, heavy_until;
	} share;

	struct request_queues requests;	      /* waiting requests that name no existing stream */
	/* All waiting requests of the account and its streams: their bytes, and the numbers of
	 * ordinary [0] and info [1] API requests. */
	uint64_t parked_bytes, parked_api[2];

	/* The remaining members are used only in a cluster. */
	struct id_table usage; /* the account's storage use, by server (cluster/usage.c) */
	/* Add this to used_bytes to get the account's usage on all servers, for one tier of limits
	 * (by replica count) and storage type. */
	int64_t tier_offset[JS_TIERS][STORAGES];
	/* The account's leaf node link is down, so this server should lead none of its streams or
	 * consumers. */
	bool isolated;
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

/* js_account_has_jwt - whether the account's limits come from a JWT, even a deleted one.  natsd-js
 * cannot tell that from its options, which name no operator. */
bool js_account_has_jwt(const struct js_account *);

/* js_account_want - asks the front to fetch the account's JWT.  false: no request was needed or
 * possible. */
bool js_account_want(struct jetstream *, struct str name);

/* js_account_is_unsettled - whether one of its file streams was created, updated or deleted, and a
 * crash could still undo that. */
static inline bool
js_account_is_unsettled(const struct js_account *a)
{
	const struct lane *files = a == NULL ? NULL : a->js->lanes[STORAGE_FILE];

	return (files != NULL && a->catalogue_commit > files->sent);
}

/* js_account_lane - the lane for a stream of this configuration, whose storage type must be
 * available. */
static inline struct lane *
js_account_lane(const struct js_account *a, const struct stream_config *c)
{
	return (lane_of_name(a->js->lanes[c->storage], a->name, c->name));
}

#endif
