/*
 * cluster - JetStream on several servers, of which any may be a nats-server.
 *
 * All servers are in the meta group, whose log assigns each stream and consumer (an "asset") to some of
 * them.  The assignments are kept in memory and rebuilt from that log at each start.
 *
 *	request --> every server --> the meta leader checks, places and proposes     (leader.h)
 *	commit  --> every server applies (meta.c) --> its hosts follow (host.c, ../replica/)
 *		--> the asset's leader answers (answer.c)
 *
 *	cluster.c	start and end; messages between servers
 *	nodes.c		what is known of the other servers
 *	route.c		which server answers an API request
 *	usage.c		what an account uses over all servers
 *	report.c	monitoring and health
 */
#ifndef NATSD_JS_CLUSTER_CLUSTER_H
#define NATSD_JS_CLUSTER_CLUSTER_H

#include "natsd-js/admin/api.h"
#include "natsd-js/catalog/assignment.h"
#include "natsd-js/catalog/tally.h"
#include "natsd-js/group/group.h"
#include "natsd-js/group/op.h"
#include "natsd-js/serve/endpoint.h"
#include "natsd-js/stream/account.h"

#define STREAM_ASSIGNMENT   "$SYS.JSC.STREAM.ASSIGNMENT."
#define CONSUMER_ASSIGNMENT "$SYS.JSC.CONSUMER.ASSIGNMENT."
#define LAG_REPORT_NS	    NS_PER_S /* between two reports of a copy that catches up */
#define CLUSTER_INBOX_MAX   24u
#define ASSET_SUBJECT_MAX   (3 * JS_NAME_MAX + 64)

struct js_consumer;
struct replica;

struct catalog { /* the assets of one account */
	struct str name;
	struct name_list streams;
	/* Kept by tally.h. */
	struct tally tallies[1 + JS_REPLICAS_MAX];
	struct filter_tree subjects;
	struct filter_tree mirrors; /* by the name of their origin */
};

struct probe { /* whether a deliver subject has a subscriber */
	struct watch watch;
	int64_t began_at;
	bool interest;
	struct arena memory;
};

struct asset {
	struct cluster *cluster;
	struct catalog *catalog;
	struct asset *parent; /* of a consumer: its stream */
	struct str name;
	struct name_list consumers;
	uint32_t applied_consumers;

	uint64_t proposal;	     /* number of this meta leader's last one for it */
	struct assignment *proposed; /* while that is in flight; NULL: a removal */
	struct assignment *applied;  /* NULL: it does not exist */
	uint64_t index;		     /* in the meta log, of its last change */
	int64_t changed_at;
	struct share share;
	unsigned expiries; /* requests for its deletion that this server has sent */

	/* Of the meta leader. */
	struct peers behind; /* servers whose copy of the stream catches up ... */
	int64_t behind_until; /* ... as reported; the set holds until then */
	struct probe *probe; /* for an update of a push consumer; NULL: none waits */

	bool unsettled; /* this server has yet to follow the change */
	bool created;	/* by an entry that was committed while this process ran */
	bool unseen;	/* by an entry beyond the intact meta log of its start, so it never was a member */
	bool restoring; /* this process has begun to receive its backup */
	bool removed;	/* by a committed entry: nothing else deletes data */
	TAILQ_ENTRY(asset) link;
	STAILQ_HEAD(, answer) answers;
};

struct node {
	uint64_t id;
	struct arena memory;
	struct str name, server_id, cluster;
	struct json_value tags;
	bool jetstream;
	bool described; /* its limits and usage are known */
	bool dated;	/* a nats-server before 2.15, which refuses snapshots with sources */
	bool left;	/* it has announced its shutdown */
	uint64_t capacity[STORAGES], used[STORAGES];
	int64_t heard_at, contact_at; /* its last event; its last message to natsd-raft */
};

enum pass_kind { PASS_REPAIR, PASS_CONSUMERS, PASS_ORPHANS, PASS_KINDS };

struct pass {
	struct cluster *cluster;
	void (*asset)(struct asset *);
	void (*replica)(struct replica *);
	struct name_walk walk;
	struct timer timer;
};

struct cluster {
	uint64_t log_budget; /* bytes of Raft log that the disk has room for */
	struct jetstream *js;
	uint64_t self;
	int64_t started_at, started_wall;
	bool removed; /* from the meta group, by an operator */

	uint32_t raft_life; /* 0: natsd-raft has not reported yet */
	struct id_table groups;
	uint64_t group_count;
	int64_t prune_at; /* natsd-raft may have missed the deletion of a group; else TIMER_NEVER */
	uint64_t catchup_bytes; /* unacknowledged, of all streams */

	struct group meta;
	uint64_t meta_index; /* of the item that was applied last */
	uint64_t replay_end; /* the commit index at the start; UINT64_MAX: not known yet */
	uint64_t intact_end; /* the last index then; UINT64_MAX: entries or votes may have been lost */
	bool recovered;	     /* the log is applied up to replay_end */
	bool current, was_current, leading;
	uint64_t logged_leader;
	char *meta_failure;
	struct name_list catalogs;
	struct id_table tallies; /* by server */
	TAILQ_HEAD(, asset) unsettled;
	struct timer settle_timer;
	bool has_strays; /* consumers that came with a restored stream have no assignment yet */

	struct id_table nodes;
	int64_t surveyed_at; /* when all were last asked to describe themselves */
	int64_t unknown_since; /* when a placement began to wait for that; 0: none does */
	char survey_inbox[CLUSTER_INBOX_MAX];
	struct endpoint *endpoints, *leader_endpoints;
	struct timer tick;
	uint64_t ticks;

	struct pass passes[PASS_KINDS];
	struct {		       /* a snapshot of the meta group that is being written ... */
		struct buf text;       /* its JSON, as far as it is written */
		struct json_out json;
		struct name_walk walk; /* through the catalogue */
		bool in_stream;	       /* the object of a stream is open */
	} writing;
	struct {		/* ... or applied */
		uint64_t index; /* 0: none is */
		struct buf text;
		struct json_value streams, consumers;
		size_t stream_at, consumer_at;
		struct asset *stream; /* whose consumers are next */
		struct name_walk walk;
	} applying;

	bool repair_due;
	LIST_HEAD(, awaited) awaited;

	struct buf text, unpacked; /* a message on its way out; one on its way in */
};

/* ---- cluster.c ---- */

void cluster_new(struct jetstream *);	/* before the streams are loaded */
void cluster_start(struct cluster *);	/* after that */
void cluster_stop(struct cluster *);	/* before they are unloaded */
void cluster_free(struct cluster *);

/* cluster_owes_output - replies or deliveries wait for a commit, and only this process knows them. */
bool cluster_owes_output(const struct cluster *);

/* Messages between servers are in the system account, and never wait behind a client's request. */
void cluster_route_message(struct request *);
#define CLUSTER_ENDPOINT(function) { .route = cluster_route_message, .take = (function) }
void cluster_listen(struct cluster *, struct endpoint **, const struct endpoint_ops *, void *arg,
    const char *fmt, ...) __attribute__((format(printf, 5, 6)));
void cluster_publish(struct cluster *, struct str subject, struct str reply, struct str payload);

/* A JSON object in cluster->text. */
void cluster_begin(struct cluster *, struct json_out *);
struct str cluster_end(struct json_out *);

/* cluster_inbox - the prefix and a random token. */
struct str cluster_inbox(const char *prefix, char out[CLUSTER_INBOX_MAX]);

/* ---- meta.c, catalog.c ---- */

void meta_open(struct cluster *);
void meta_configure(struct cluster *);
struct str meta_unpack(struct cluster *, struct str s2_stream); /* empty: malformed */
void meta_propose(struct cluster *, enum op, const struct assignment *); /* config empty: the struct */
void meta_forward(struct cluster *, enum op, const struct assignment *); /* by a follower; unchecked */
bool meta_is_leaderless(const struct cluster *);

/* asset_find - consumer empty: the stream.  NULL: it is neither applied nor proposed.
 * asset_get - the same, made if need be. */
struct asset *asset_find(const struct cluster *, struct str account, struct str stream,
    struct str consumer);
struct asset *asset_get(struct cluster *, const struct assignment *);
struct asset *asset_of(const struct replica *);
void asset_end_probe(struct asset *);
void asset_release(struct asset *); /* frees it if nothing is left of it */
const struct name_list *catalog_streams(const struct cluster *, struct str account);
void catalogs_visit(struct cluster *, void (*)(struct asset *)); /* at once; streams before their consumers */
bool catalog_walk(const struct cluster *, struct name_walk *);	 /* catalogs, streams, consumers */
void catalogs_free(struct cluster *);

/* asset_latest - with the proposals in flight; NULL, also for a NULL asset: it does not exist. */
const struct assignment *asset_latest(const struct asset *);
bool asset_is_in_flight(const struct asset *);

/* asset_replicas - how many the asset should have under that assignment of its own. */
unsigned asset_replicas(const struct asset *, const struct assignment *);
unsigned consumer_replicas(const struct consumer_config *, const struct stream_config *);

bool asset_is_here(const struct asset *);
bool asset_is_offline(const struct asset *); /* all its servers are */
struct replica *asset_replica(const struct asset *); /* NULL: this server has none */
struct js_account *asset_account(const struct asset *); /* NULL: this server does not know it */
struct str asset_info_subject(const struct asset *, char out[ASSET_SUBJECT_MAX]);
void write_asset_names(struct json_out *, const struct asset *);

/* ---- pass.c ---- */

/* pass_begin - visits every asset or, if that function is NULL, every replica of this server: the first ones
 * at once, the others in later turns.  An unfinished pass of that kind ends. */
void pass_begin(struct cluster *, enum pass_kind, void (*)(struct asset *), void (*)(struct replica *));
void pass_cancel(struct cluster *, enum pass_kind);

/* ---- host.c, adopt.c ---- */

void host_mark(struct asset *); /* it has changed */
void host_settle(struct timer *);
void host_count_consumers(struct asset *); /* of a stream, for its retention */
void host_account_changed(struct js_account *);
void host_stream_loaded(struct js_stream *);
void host_retire_orphans(struct cluster *);
void host_prune_groups(struct cluster *); /* deletes the logs that nothing here refers to */
void host_register_strays(struct cluster *);

int host_delete_orphan(struct js_stream *, struct api_failure *); /* 0; -1 */

/* host_restore - receives the stream's backup or, if that fails, has the assignment removed.  false: call
 * again, unless the stream has appeared.  host_cancel_restore - its assignment is removed. */
bool host_restore(struct asset *, struct js_account *);
void host_cancel_restore(struct asset *);
void host_restore_consumer(struct js_consumer *, const struct assignment *);

/* host_adopt - the stream becomes the asset's first copy.  false: it would differ from the others. */
bool host_adopt(struct asset *, struct js_stream *);

/* host_consumer_expired - asks the meta leader to delete it. */
void host_consumer_expired(struct js_consumer *);

/* ---- answer.c ---- */

/* answer_requester - the reply that `write` makes, with its audit event.  false: it deferred. */
bool answer_requester(struct js_account *, struct lane *, const struct requester *,
    int (*write)(struct api_call *, void *), void *arg);
struct requester requester_of(const struct request *);

void answers_add(struct asset *, const struct requester *, bool deletion);
void answers_send(struct replica *); /* if it leads; they are dropped once another one does */
void answers_send_deletions(struct asset *);
void answers_fail(struct asset *, const struct api_failure *); /* through the meta leader */
void answers_drop(struct asset *);

/* A request that this server answers when something else has happened, or its time is over. */
struct awaited {
	LIST_ENTRY(awaited) link;
	struct js_account *account;
	struct arena memory;
	struct requester requester;
	int (*write)(struct api_call *, void *state);
	void *state; /* in `memory` */
	struct endpoint *endpoints;
	struct timer timeout;
};
struct awaited *awaited_new(struct api_call *, int (*write)(struct api_call *, void *),
    size_t state_bytes, int64_t ns);
void awaited_answer(struct awaited *); /* and frees it, unless `write` defers and sets the timeout again */
void awaited_free(struct awaited *);

/* answer_after_election - success, when the group has its next leader or after a second. */
void answer_after_election(struct api_call *, const struct group *);
void answer_election(const struct group *);

/* refuse_later - after half a second, so that a server that knows better answers first.  -1. */
int refuse_later(struct api_call *, enum api_error, const char *text);

/* ---- nodes.c ---- */

void nodes_start(struct cluster *);
void nodes_survey(struct cluster *);
void nodes_tick(struct cluster *);
void nodes_take_contacts(struct cluster *, struct str);
void nodes_free(struct cluster *);

const struct node *node_of(const struct cluster *, uint64_t id); /* never NULL; unknown: no name */
bool node_is_online(const struct cluster *, uint64_t id);
bool node_is_in_contact(const struct cluster *, uint64_t id); /* and was heard in the last seconds */
bool nodes_read_sources(const struct cluster *);	      /* none is known to be dated */
struct str cluster_name(const struct cluster *);

/* node_tag - its first tag that equals `text` or, with prefix, begins with it; empty: none. */
struct str node_tag(const struct node *, struct str text, bool prefix);

/* nodes_are_known - enough to place an asset.  If not they are asked, and soon count as known. */
bool nodes_are_known(struct cluster *);

void nodes_sort(const struct cluster *, uint64_t *ids, unsigned n); /* by name */
void nodes_write_names(struct json_out *, const struct cluster *, struct peers); /* "replicas" */
void node_write_replica(struct json_out *, const struct group *, uint64_t id, uint64_t catchup_lag);

/* ---- route.c ---- */

/* cluster_identify - gives a request in the system account the account of its client.  false: that
 * account is not known here. */
bool cluster_identify(struct request *);
void cluster_take_unknown(struct request *);
struct str cluster_client(const struct request *); /* as JSON */

/* cluster_api - handles the call if this server is the one to answer; else it is silent.  `local` is
 * the handler of a single server. */
int cluster_api(struct api_call *, struct str verb, int (*local)(struct api_call *));

/* ---- usage.c ---- */

void usage_start(struct cluster *);
void usage_tick(struct cluster *, bool repeat);
void usage_forget(struct js_account *, uint64_t node); /* 0: all */
int usage_may_reserve(const struct js_account *, const struct stream_config *, struct api_failure *);
struct account_figures usage_figures(struct js_account *, unsigned tier); /* 0: all */

/* ---- report.c, alternates.c ---- */

void alternates_write(const struct api_call *); /* that member of stream info, if there are mirrors */
void report_meta(struct json_out *, struct cluster *);
void report_meta_replicas(struct json_out *, struct cluster *);
const char *report_meta_fault(const struct cluster *); /* NULL: healthy */
const char *report_asset_fault(const struct asset *);

/* ---- leaf_link.c ---- */

void leaf_link_changed(struct jetstream *, const struct frame_account *);

/* leaf_link_is_immovable - an unreplicated stream or, unless that is NULL, such a consumer of another. */
bool leaf_link_is_immovable(const struct js_stream *, const struct js_consumer *);

#endif
