/*
 * assignment - a stream or consumer with the servers that host it, as nats-server writes it into the
 * meta log.  Pure.
 *
 * An assignment never changes.  The meta leader edits a shallow copy and proposes that.
 */
#ifndef NATSD_JS_CATALOG_ASSIGNMENT_H
#define NATSD_JS_CATALOG_ASSIGNMENT_H

#include "common/json/json_in.h"
#include "common/json/json_out.h"
#include "natsd-js/api/consumer_config.h"
#include "natsd-js/group/peers.h"
#include "natsd-js/serve/api_call.h"

/* Where an asset is to be, while it is scaled or moved. */
struct desired {
	bool set;
	bool scale_down; /* `peers` are candidates, among which the asset's leader chooses */
	bool move, cancel_move;
	char id[NAME_LONG]; /* new with every change, so that stale reports are ignored */
	int64_t created;
	uint64_t term; /* of the leader that drives it */
	uint64_t preferred;
	struct str cluster;
	struct peers peers;
	struct peers removed; /* by an operator */
	struct peers members; /* known to hold the data */
	struct {	      /* of a stream: what a cancellation returns to */
		bool set;
		uint64_t replicas;
		struct peers peers;
		struct str cluster, placement /* JSON */, retention;
	} origin;
};

struct membership {
	char name[GROUP_NAME_MAX + 1]; /* of the group */
	bool memory, scale_up;
	uint64_t preferred; /* first leader */
	struct str cluster;
	struct peers peers;
	struct peers excluded; /* evacuated, and not to be chosen again */
	struct desired desired;
};

struct assignment { /* its texts are terminated */
	struct arena memory;
	struct str account, stream;
	struct str consumer; /* empty: it is a stream's */
	struct requester requester;
	int64_t created;
	struct membership group;
	struct str sync;   /* subject for catch-up requests */
	struct str config; /* JSON, as it came */
	struct str state;  /* JSON: of a stream that is to be restored, or a consumer's first */

	const char *unsupported; /* why this release cannot run it; NULL: it can, and ... */
	struct stream_config *stream_config; /* ... one of these is set */
	struct consumer_config *consumer_config;
};

/* assignment_read - stream: the name for a consumer that has none; NULL: it is a stream's assignment.
 * NULL: malformed. */
struct assignment *assignment_read(struct json_value, const struct str *stream);
void assignment_free(struct assignment *); /* NULL is fine */

/* assignment_write - its members.  brief: without what concerns only its request. */
void assignment_write(struct json_out *, const struct assignment *, bool brief);

/* Copies of the configuration, for the caller to free.  NULL: why. */
struct stream_config *assignment_stream_config(const struct assignment *, struct api_failure *);
struct consumer_config *assignment_consumer_config(const struct assignment *, struct api_failure *);

/* assignment_config_in_effect - likewise, of a supported stream.  Until its consumers have as many
 * replicas as it has, a stream whose retention changes keeps its messages. */
struct stream_config *assignment_config_in_effect(const struct assignment *);

/* assignment_is - of the asset that was created then, or whose group has that name. */
bool assignment_is(const struct assignment *, int64_t created, const char *group);

/* requester_account - in which the client's request counts. */
struct str requester_account(struct json_value client, struct arena *);
struct requester requester_copy(const struct requester *, struct arena *);

static inline const struct peers *
membership_target(const struct membership *m)
{
	return (m->desired.set ? &m->desired.peers : &m->peers);
}

static inline uint64_t
membership_preferred(const struct membership *m)
{
	return (m->peers.n == 1 ? m->peers.id[0] : m->desired.set ? m->desired.preferred : m->preferred);
}

/* membership_founder - the member that had data before the group had a log; 0: none. */
static inline uint64_t
membership_founder(const struct membership *m)
{
	return (m->scale_up && peers_has(&m->peers, m->preferred) ? m->preferred : 0);
}

/* Members of JSON objects; the writers leave out what is empty. */
uint64_t pick_peer(struct json_value object, const char *name);
struct peers pick_peers(struct json_value object, const char *name);
void write_peer(struct json_out *, const char *key, uint64_t);
void write_peers(struct json_out *, const char *key, const struct peers *);
void write_raw(struct json_out *, const char *key, struct str json);

#endif
