/*
 * trouble - lists JetStream's problems, such as a Raft group without a leader, for the front's
 * monitoring pages (natsd-front/monitor/problem/).
 *
 * It visits all streams and consumers in slices, reads no messages, and writes the JSON object
 * "trouble", whose size does not depend on their number.  Its members are:
 *
 *	"found"    the first few problems of each cause (problem_list.h), and each account's first
 *		   stuck consumer or source: [{"cause", "subject", "detail", "account"}]
 *	"counts"   the number of problems of each cause: {cause: count}
 *	"held_up"  the number of stuck consumers and sources by account: [{"account", "count"}].
 *		   It is split by account because only the front knows which accounts have expired.
 *	"servers"  the other servers that this one depends on, each with "name", "offline" and:
 *		   "is_local"      it is in this cluster, so the front knows sooner if it is gone
 *		   "groups"        how many Raft groups it shares with this server
 *		   "lagging"       in how many of them it is behind
 *		   "sole_streams"  how many streams have their only copy there
 *		   "sole_example"  the name of one such stream
 */
#ifndef NATSD_JS_TROUBLE_H
#define NATSD_JS_TROUBLE_H

#include "common/base/name_list.h"
#include "natsd-js/jetstream.h"

enum trouble_kind {
	TROUBLE_NO_LEADER, TROUBLE_FEW_REPLICAS, TROUBLE_ORPHAN, TROUBLE_UNSERVED, TROUBLE_UNREACHABLE,
	TROUBLE_STUCK, TROUBLE_WAITS, TROUBLE_KINDS
};

struct trouble { /* the state of a search for problems; zero it to begin */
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
/* trouble_free - frees the state of a search for problems, finished or not. */
void trouble_free(struct trouble *);

#endif
