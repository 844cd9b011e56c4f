/*
 * gateway - what the files of this folder share, and what monitoring reads.  All connections and
 * clusters belong to ROUTE_WORKER, which the accessors gateways_own() and gateway_of() check.  The
 * two ends of a connection exchange:
 *
 *	outbound			inbound
 *			<-- INFO
 *	CONNECT, INFO -->				both ends are registered now
 *			<-- RS+ of queue groups
 *			<-- INFO, GOSSIP		for each other cluster
 *			<-- INFO, SUBS_START		these three for each account
 *			<-- RS+
 *			<-- INFO, SUBS_COMPLETE
 *	RMSG, HMSG -->	<-- RS+, RS-
 */
#ifndef FRONT_GATEWAY_GATEWAY_H
#define FRONT_GATEWAY_GATEWAY_H

#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/base/name_list.h"
#include "common/crypto/name_hash.h"
#include "common/subject/filter_tree.h"
#include "natsd-front/gateway/gateway_image.h"
#include "natsd-front/gateway/gateways.h"
#include "natsd-front/gateway/prefix_cache.h"
#include "natsd-front/image/members.h"
#include "natsd-front/link/dial.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/route/cluster.h"

#define GATEWAY_URLS_MAX 32768u	 /* bytes of the addresses of one cluster */
/*
 * Most subscriptions per account that are tracked as too new for other clusters to know.  A reply
 * subject that matches one gets a prefix that routes the reply back to this server.  Above this
 * limit, all of the account's reply subjects get the prefix for a while.
 */
#define GATEWAY_RECENT_MAX 4096u

enum gateway_command { GATEWAY_GOSSIP = 1, GATEWAY_SUBS_START, GATEWAY_SUBS_COMPLETE };

/*
 * nats-server before 2.9 starts in optimistic mode: it is sent every message until it refuses the
 * subject.  In interest-only mode a server is sent only what it has subscribed to.
 */
enum gateway_mode { MODE_OPTIMISTIC, MODE_TRANSITIONING, MODE_INTEREST_ONLY };

/* The state of an account on one gateway connection.  The account may be unknown to this server. */
struct gateway_account MEMBERS(
	KEPT(enum gateway_mode mode, mode.mode)
	KEPT(bool declined, mode.is_declined) /* an A- line has refused the whole account */
	/* Outbound, in optimistic mode: the subjects that the other server has refused with RS-. */
	KEPT(struct id_table unwanted, remote_sub)
	/*
	 * Outbound: the other cluster's subscriptions, kept here while this server lacks the
	 * account.
	 */
	KEPT(struct id_table waiting, remote_sub)
	KEPT(char name[], mode.account)
);

/* Another cluster.  It is freed only at shutdown, because other workers read its rtt_ns. */
struct remote_cluster {
	struct dial dial; /* must be first: pointers to it are cast to this struct */
	struct gateways *all;
	struct gateway *outbound; /* NULL: no connection, not even one in its handshake */
	struct buf discovered;	  /* URLs, each followed by a line feed */
	struct server_url url;	  /* the URL that was dialled last */
	_Atomic int64_t rtt_ns;
	int64_t failures, delay_ms; /* failed passes through all URLs; the delay before this pass */
	unsigned next_url, tried;   /* position in the URL rotation; URLs tried in this pass */
	unsigned brief_links;	    /* consecutive connections that ended before their first PONG */
	bool configured, forgotten, was_connected;
	char hash[NAME_HASH_CHARS + 1], name[LINK_NAME_MAX];
};

struct gateway MEMBERS(
	/* Must be first: pointers to it are cast to this struct. */
	KEPT(struct server_link link, link)
	DERIVED(LIST_ENTRY(gateway) entry)
	DERIVED(struct gateways *all)
	/* The cluster that we have dialled; NULL: an inbound connection. */
	KEPT(struct remote_cluster *remote, gateway.cluster)
	/* The state of each account on this connection (struct gateway_account). */
	KEPT(struct name_list accounts, mode)
	/*
	 * Inbound: the JSON of the CONNECT, kept so that the login can be checked after a
	 * hand-over.
	 */
	KEPT(struct buf connect, gateway.connect)
	KEPT(bool registered, gateway.is_registered)
	/* Accounts start in MODE_OPTIMISTIC here: all is sent until the other server refuses it. */
	KEPT(bool optimistic, gateway.is_optimistic)
	KEPT(char name[LINK_NAME_MAX], gateway.cluster) /* the other cluster's name */
	KEPT(char id[ROUTE_ID_MAX], gateway.server_id) /* the other server's id */
);

/* Subscriptions of the last REPLY_PATH_MS, which other clusters may not know yet. */
struct recent_subs {
	struct id_table by_account;
	TAILQ_HEAD(, recent_sub) by_age;
	/* Until this time every subscription counts as recent; set after a hand-over. */
	struct mono all_until;
};

struct gateways_own {
	LIST_HEAD(, gateway) conns;
	struct name_list remotes; /* the other clusters (struct remote_cluster) */
	struct recent_subs recent;
	struct prefix_cache prefixes;
};

struct gateways {
	struct gateways_own unchecked_own;

	/* The members below do not change after gateways_new(). */
	struct links *links;
	struct interest_observer interest;
	struct cluster_observer routes;
	/* Our gateway port, as advertised to other servers. */
	int64_t port;
	/* Our gateway listener, as advertised to other servers. */
	char host[SERVER_URL_PART_MAX], url[LINK_ADDRESS_MAX];
	char reply_prefix[REPLY_PREFIX_BYTES + 1];
};

#define gateways_own(all) OWNED(owner_is(ROUTE_WORKER), (all)->unchecked_own)
#define gateway_of(link) OWNED(owner_is(ROUTE_WORKER), *(struct gateway *)(link))

static inline const struct options *
gateways_options(const struct gateways *all)
{
	return (&OWNED(owner_is(ROUTE_WORKER), *all->links->w)->settings->o);
}

static inline const struct cluster_server *
gateways_routed_servers(const struct gateways *all)
{
	return (cluster_servers(cluster_of(all->links->w)));
}

static inline bool
gateway_is_up(const struct gateway *g)
{
	return (g != NULL && g->registered && g->link.conn->state != CONN_CLOSING);
}

static inline bool
gateway_is_inbound(const struct gateway *g)
{
	return (gateway_is_up(g) && g->remote == NULL);
}

/* ---- gateways.c ---- */

/*
 * gateways_rank - publishes the names of the connected clusters, sorted by round-trip time.  Call
 * when an outbound connection opens, closes or has a new round-trip time.
 */
void gateways_rank(struct gateways *);

/* ---- gateway.c ---- */

bool gateway_new(struct gateways *, const struct local_adopt *, struct remote_cluster *);
/* gateway_bind - makes the gateway the outbound connection to that cluster. */
void gateway_bind(struct gateway *, struct remote_cluster *);

/* gateway_account - finds or adds the account's state.  NULL: the connection is closing. */
struct gateway_account *gateway_account(struct gateway *, struct str name);

/* gateway_each_account - calls the function for each account of this server. */
void gateway_each_account(struct gateway *, void (*)(struct gateway *, struct account *));

/* ---- greeting.c ---- */

void gateway_greet(struct conn *);
/*
 * gateway_check_pins - false: the certificate is not among pinned_certs; the connection is closing.
 */
bool gateway_check_pins(struct gateway *);
enum keeping gateway_keeping(const struct conn *);
void gateway_on_connect(struct server_link *, struct str json);
void gateway_on_info(struct server_link *, const struct link_info *);

/* ---- lines.c ---- */

void gateway_send_connect(struct gateway *);
void gateway_send_info(struct gateway *);
void gateway_send_command(struct gateway *, enum gateway_command, struct str account);
void gateway_send_gossip(struct server_link *to, const struct remote_cluster *);
void gateway_gossip_to_server(const struct cluster_server *, const struct remote_cluster *);

/* ---- offer.c: our subscriptions, on inbound connections ---- */

void offer_begin(struct gateways *);
void offer_queues(struct gateway *, struct account *);
/* offer_account - announces the account's plain (non-queue) subscriptions, once per connection. */
void offer_account(struct gateway *, struct account *);
void offer_unknown_account(struct gateway *, struct str name);

/* ---- wanted.c: the other cluster's subscriptions, on outbound connections ---- */

void wanted_on_interest(struct server_link *, bool added, struct str line);
void wanted_on_command(struct gateway *, const struct link_info *);
void wanted_add_account(struct gateway *, struct account *);
bool wanted_despite_refusals(const struct gateway *, const struct delivery *);
void wanted_free(struct gateway_account *);
/* wanted_pack - writes the account's `waiting` and `unwanted` sets to the hand-over image. */
void wanted_pack(const struct gateway_account *, struct image_out *);
void wanted_unpack(struct gateway *, const struct link_sub *);

/* ---- remote.c ---- */

bool remote_clusters_configure(struct gateways *); /* false: no memory */
void remote_clusters_reload(struct gateways *, const struct options *old);
void remote_clusters_free(struct gateways *);
struct remote_cluster *remote_clusters_find(const struct gateways *, struct str name); /* NULL: unknown */
void remote_clusters_discover(struct gateways *, struct str name, const struct json_strs *urls);
/*
 * remote_clusters_inherit - restores a cluster after a hand-over.  NULL: not allowed, or no room.
 */
struct remote_cluster *remote_clusters_inherit(struct gateways *, struct str name, struct str urls);
void remote_replace_urls(struct remote_cluster *, const struct json_strs *urls);
void remote_link_ended(struct remote_cluster *, bool registered);
/* remote_tls_terms - the TLS context and options for an outbound connection. */
struct tls_terms remote_tls_terms(const struct conn *);
/*
 * remote_start_tls - starts the TLS handshake, or calls gateway_greet() if TLS is not configured.
 */
void remote_start_tls(struct remote_cluster *, struct conn *);

/* remote_write_urls - an array of "host:port", configured ones first. */
void remote_write_urls(const struct remote_cluster *, struct json_out *);

/* ---- reply.c: see base/reply_path.h ---- */

void reply_begin(struct gateways *);
void reply_end(struct gateways *);
void reply_note_subscription(struct gateways *, const struct interest_key *);
/*
 * reply_prefix_for - the "_GR_." prefix for the message's reply subject; empty if none is needed.
 */
struct str reply_prefix_for(struct gateways *, const struct delivery *);

#endif
