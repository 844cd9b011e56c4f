/*
 * gateway - what the files of this folder share, and what monitoring reads.  All connections and clusters are
 * ROUTE_WORKER's, and the two ways to them check that: gateways_own() and gateway_of().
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
#define GATEWAY_RECENT_MAX 4096u /* new subscriptions of an account that are told from old ones */

enum gateway_command { GATEWAY_GOSSIP = 1, GATEWAY_SUBS_START, GATEWAY_SUBS_COMPLETE };

/* Servers before 2.9 begin optimistic: they get every message until they turn its subject down. */
enum gateway_mode { MODE_OPTIMISTIC, MODE_TRANSITIONING, MODE_INTEREST_ONLY };

/* An account on one connection.  This server need not know it. */
struct gateway_account MEMBERS(
	KEPT(enum gateway_mode mode, mode.mode)
	KEPT(bool declined, mode.is_declined) /* by A- */
	KEPT(struct id_table unwanted, remote_sub) /* outbound and optimistic: the subjects turned down by RS- */
	KEPT(struct id_table waiting, remote_sub) /* outbound: subscriptions, while the account is unknown here */
	KEPT(char name[], mode.account)
);

/* Another cluster.  It stays until the end, because other workers read its round-trip time. */
struct remote_cluster {
	struct dial dial; /* first */
	struct gateways *all;
	struct gateway *outbound; /* NULL: none, not even in its handshake */
	struct buf discovered;	  /* URLs, each followed by a line feed */
	struct server_url url;	  /* dialled last */
	_Atomic int64_t rtt_ns;
	int64_t failures, delay_ms; /* rounds through its URLs in vain; the last pause */
	unsigned next_url, tried;   /* the latter in this round */
	unsigned brief_links;	    /* in a row that ended before their first PONG */
	bool configured, forgotten, was_connected;
	char hash[NAME_HASH_CHARS + 1], name[LINK_NAME_MAX];
};

struct gateway MEMBERS(
	KEPT(struct server_link link, link) /* first */
	DERIVED(LIST_ENTRY(gateway) entry)
	DERIVED(struct gateways *all)
	KEPT(struct remote_cluster *remote, gateway.cluster) /* NULL: inbound */
	KEPT(struct name_list accounts, mode) /* struct gateway_account */
	KEPT(struct buf connect, gateway.connect) /* inbound: its JSON, which the next front checks again */
	KEPT(bool registered, gateway.is_registered)
	KEPT(bool optimistic, gateway.is_optimistic) /* the mode in which accounts begin */
	KEPT(char name[LINK_NAME_MAX], gateway.cluster) /* of the other cluster */
	KEPT(char id[ROUTE_ID_MAX], gateway.server_id) /* of the other server */
);

struct recent_subs { /* of the last REPLY_PATH_MS */
	struct id_table by_account;
	TAILQ_HEAD(, recent_sub) by_age;
	struct mono all_until; /* all subscriptions count as new until then */
};

struct gateways_own {
	LIST_HEAD(, gateway) conns;
	struct name_list remotes; /* struct remote_cluster */
	struct recent_subs recent;
	struct prefix_cache prefixes;
};

struct gateways {
	struct gateways_own unchecked_own;

	/* Set when it is made. */
	struct links *links;
	struct interest_observer interest;
	struct cluster_observer routes;
	int64_t port;					       /* as advertised */
	char host[SERVER_URL_PART_MAX], url[LINK_ADDRESS_MAX]; /* likewise */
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

void gateways_rank(struct gateways *); /* an outbound connection came, went or was measured */

/* ---- gateway.c ---- */

bool gateway_new(struct gateways *, const struct local_adopt *, struct remote_cluster *);
void gateway_bind(struct gateway *, struct remote_cluster *); /* as its outbound connection */

/* gateway_account - finds or adds it.  NULL: the connection is closing. */
struct gateway_account *gateway_account(struct gateway *, struct str name);

/* gateway_each_account - all that this server has. */
void gateway_each_account(struct gateway *, void (*)(struct gateway *, struct account *));

/* ---- greeting.c ---- */

void gateway_greet(struct conn *);
bool gateway_check_pins(struct gateway *); /* false: it is closed for its certificate */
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
void offer_account(struct gateway *, struct account *); /* its other subscriptions, once */
void offer_unknown_account(struct gateway *, struct str name);

/* ---- wanted.c: their subscriptions, on outbound connections ---- */

void wanted_on_interest(struct server_link *, bool added, struct str line);
void wanted_on_command(struct gateway *, const struct link_info *);
void wanted_add_account(struct gateway *, struct account *);
bool wanted_despite_refusals(const struct gateway *, const struct delivery *);
void wanted_free(struct gateway_account *);
void wanted_pack(const struct gateway_account *, struct image_out *); /* the lines that stand in no trie */
void wanted_unpack(struct gateway *, const struct link_sub *);

/* ---- remote.c ---- */

bool remote_clusters_configure(struct gateways *); /* false: no memory */
void remote_clusters_reload(struct gateways *, const struct options *old);
void remote_clusters_free(struct gateways *);
struct remote_cluster *remote_clusters_find(const struct gateways *, struct str name); /* NULL: unknown */
void remote_clusters_discover(struct gateways *, struct str name, const struct json_strs *urls);
struct remote_cluster *remote_clusters_inherit(struct gateways *, struct str name, struct str urls); /* NULL: not allowed */
void remote_replace_urls(struct remote_cluster *, const struct json_strs *urls);
void remote_link_ended(struct remote_cluster *, bool registered);
struct tls_terms remote_tls_terms(const struct conn *); /* of an outbound connection */
void remote_start_tls(struct remote_cluster *, struct conn *); /* or greets, without TLS */

/* remote_write_urls - an array of "host:port", configured ones first. */
void remote_write_urls(const struct remote_cluster *, struct json_out *);

/* ---- reply.c: see base/reply_path.h ---- */

void reply_begin(struct gateways *);
void reply_end(struct gateways *);
void reply_note_subscription(struct gateways *, const struct interest_key *);
struct str reply_prefix_for(struct gateways *, const struct delivery *); /* may be empty */

#endif
