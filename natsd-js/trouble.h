/*
 * trouble - JetStream's share of the survey of problems (natsd-front/monitor/problem/).
 *
 * It visits all streams and consumers in slices, reads no messages, and writes a text whose size does not depend on their number:
 *
 *	"trouble": {
 *	    "found": [{"cause", "subject", "detail", "account"}],	the first few of each cause
 *	    "counts": {cause: how many there are},
 *	    "held_up": [{"account", "count"}],
 *	    "servers": [{"name", "offline", "is_local", "groups", "lagging", "sole_streams", "sole_example"}]
 *	}
 *
 * The causes are those of problem_list.h.  "servers" has the other servers that share a Raft group with this one, or have
 * the only copy of a stream.  The front knows sooner whether one of its own cluster is gone, so it judges them.
 * Only the front knows which accounts have expired.  So the findings of held_up name their account, "found" has the first of
 * each account, and "held_up" divides their count among the accounts.
 */
#ifndef NATSD_JS_TROUBLE_H
#define NATSD_JS_TROUBLE_H

#include "common/base/name_list.h"
#include "natsd-js/jetstream.h"

enum trouble_kind {
	TROUBLE_NO_LEADER, TROUBLE_FEW_REPLICAS, TROUBLE_ORPHAN, TROUBLE_UNSERVED, TROUBLE_UNREACHABLE,
	TROUBLE_STUCK, TROUBLE_WAITS, TROUBLE_KINDS
};

struct trouble { /* the state of a survey; zero it to begin */
	struct jetstream *js;
	struct json_out *j;
	unsigned stage;
	struct name_walk walk;
	uint64_t counts[TROUBLE_KINDS];
	struct troubled_server *servers;
	size_t nservers, servers_room;
	/* Accounts with a stuck consumer or source, in the order of the walk. */
	struct troubled_account *accounts;
	size_t naccounts, accounts_room;
};

/* trouble_write - writes one slice of the JSON member "trouble".  RESULT_OK: it is complete. */
enum result trouble_write(struct trouble *, struct jetstream *, struct json_out *);
void trouble_free(struct trouble *); /* also for an unfinished survey */

#endif
