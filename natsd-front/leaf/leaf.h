/*
 * leaf - what the files of this folder share.  A connection's functions run on its worker.
 * Remotes, and the connections that they make, belong to ROUTE_WORKER.
 *
 *	accepted (accept.c)   INFO, [TLS], [S2], CONNECT, login ------------------------.
 *	dialled (transport.c) [proxy], [TLS], [WebSocket]				 >-- established
 *		(solicit.c)   INFO, [TLS], [S2], CONNECT, INFO with the permissions ----'
 *
 * The end that accepted is the hub and the other the spoke, unless the remote says `hub: true`.
 * Only an established connection carries interest and messages.
 *
 * Under links_lock(), any worker may use struct leaf_account and the connections in its list: their post, and, unless
 * leaf_has_left(), their names, `receive` and subscriptions.  Their own worker changes those only under the lock.
 */
#ifndef FRONT_LEAF_LEAF_H
#define FRONT_LEAF_LEAF_H

#include <sys/queue.h>

#include "natsd-front/auth/link_filter.h"
#include "natsd-front/image/image.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/leaf/wire.h"
#include "natsd-front/link/compression.h"
#include "natsd-front/link/dial.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/link/link.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/websocket/upgrade.h"

#define LEAF_LOOP_PREFIX "$LDS."
#define LEAF_LOOP_CHARS 22
#define LEAF_PENALTY_S 30 /* before a remote is dialled after a configuration error */
#define LEAF_LEARNED_MAX 256u
#define LEAF_SAME_CLUSTER "remote leafnode has same cluster name"
#define LEAF_TOO_OLD "connection rejected since minimum version required is"

/* What a connection waits for. */
enum leaf_phase {
	LEAF_CONNECT, /* accepted */
	LEAF_LOGIN,
	LEAF_SUCCESSION, /* the end of the same server's former connection */
	LEAF_PROXY_TLS, /* dialled */
	LEAF_PROXY_RESPONSE,
	LEAF_FIRST_TLS,
	LEAF_UPGRADE_RESPONSE,
	LEAF_FIRST_INFO,
	LEAF_LATE_TLS,
	LEAF_COMPRESSED_INFO,
	LEAF_ADMISSION,
	LEAF_ESTABLISHED,
};

/* What is needed only until the connection is established. */
struct leaf_greeting {
	struct arena arena;
	struct leaf_connect connect; /* accepted */
	struct str nonce, compression, domain;
	bool info_on_connect, encrypted; /* as far as the hub */
	size_t head_seen, head_end; /* bytes of an HTTP response */
	struct ws_offer offer;
};

struct leaf_tickets { /* ticket.c */
	uint8_t key[32];
	struct former_key *former; /* those of earlier fronts, oldest first */
	uint32_t nformer;
	uint64_t first, next;  /* serials of `key` */
	uint64_t redeemed_end; /* behind the greatest serial that has returned */
	uint8_t *redeemed;     /* bits, for the serials before that; NULL: none yet */
	char entry[REPLY_PREFIX_BYTES + 1];
};

struct leaf;
typedef void leaf_fn(struct leaf *);

struct leaf_post { /* post.c */
	LIST_ENTRY(leaf) entry;
	bool is_listed;
	bool urls;	  /* have changed */
	leaf_fn *verdict; /* closes it; NULL: it stays */
	struct buf subs;  /* to announce */
};

struct leaf {
	struct server_link link; /* first */
	struct qsbr_head retire;
	struct leaf_post post;
	struct leaves *all;
	LIST_ENTRY(leaf) in_account;
	struct leaf_account *home;	/* NULL unless it is established */
	struct leaf_greeting *greeting; /* NULL once it is */
	struct remote *remote;		/* NULL: it was accepted, or is closing */
	bool is_dialled;
	enum leaf_phase phase;
	enum compression compression;
	char *remote_account; /* NULL: not named */
	char *domain;	      /* of the other server's JetStream; NULL: none */
	struct buf statement; /* for the next front: its CONNECT, or the hub's last INFO with permissions */
	int64_t peer_max_payload; /* 0: not told */
	bool peer_takes_large;	  /* it knows LINK_LARGE_MARK */
	size_t largest_sent;	  /* bytes of a message */

	struct claimed *claimed; /* held if the account has a JWT and the user has none */
	struct account_settings claimed_limits;

	struct permit *receive;	  /* NULL: everything */
	struct leaf_tickets tickets;
	uint64_t user_digest;	  /* of the permissions that an accepted one was told */
	uint64_t proof_digest;	  /* of the hash or key that its credentials have fitted */
};

/* Workers take on new mappings at different times, so each counts those that it knows into the interest set. */
struct leaf_mappings {
	unsigned leaves;    /* the account's connections on that worker */
	struct buf sources; /* one per line; none without a connection */
};

/* An account that has had a leaf connection. */
struct leaf_account {
	struct account *account;
	LIST_HEAD(, leaf) leaves;
	int64_t max_leafs;	 /* as its connections last saw it */
	_Atomic unsigned spokes; /* among those */
	char loop_subject[sizeof(LEAF_LOOP_PREFIX) + LEAF_LOOP_CHARS];
	struct leaf_mappings mapped[]; /* by worker */
};

/* A configured remote that is not disabled. */
struct remote {
	struct dial dial; /* first */
	struct leaves *all;
	const struct leaf_remote *config; /* in the worker's settings */
	struct leaf *leaf;		  /* NULL: it is being dialled */
	struct tls_context *tls, *proxy_tls; /* made when first needed */
	struct buf discovered;		     /* host:port, one per line */
	uint32_t turn;			     /* counts through configured and discovered URLs */
	int64_t failures, penalty_s;
	struct mono failing_since;
	bool was_connected, awaits_account, tls_required;
	enum { CREDS_STALE, CREDS_AWAITED, CREDS_FRESH } creds_state; /* for the next attempt */
	char *creds; /* "<JWT> LF <seed>" as last read; NULL: as in `config` */

	/* Of the present attempt. */
	struct server_url url;
	uint32_t url_index; /* of the configured URL that gives scheme and path */
	char address[LINK_ADDRESS_MAX], tls_name[SERVER_URL_PART_MAX];
};

/* An upper bound on the max_payload of a server that has closed its connection for a message. */
struct learned_limit {
	uint64_t peer; /* hash of its name and account */
	int64_t max_payload;
	struct mono until;
};

struct leaves {
	struct worker *w; /* ROUTE_WORKER */
	struct links *links;
	char host[SERVER_URL_PART_MAX], address[LINK_ADDRESS_MAX]; /* advertised */
	int64_t port;

	/* ROUTE_WORKER only */
	struct id_table remotes; /* by their index in the configuration, plus one */
	struct tls_context *default_tls;
	struct interest_observer interest;
	struct cluster_observer cluster;
	bool stopped;

	/* Under the lock */
	struct id_table accounts; /* struct leaf_account, by account number */
	struct buf other_urls;	  /* of the cluster's other servers, one per line */
	struct buf sid;		  /* scratch */
	struct learned_limit learned[LEAF_LEARNED_MAX]; /* by peer; the newer of two takes the place */
	LIST_HEAD(, leaf) posted[]; /* by worker: those that have post */
};

static inline struct leaf *
leaf_of(const struct conn *c)
{
	return ((struct leaf *)c->link);
}

static inline bool
leaf_is_spoke(const struct leaf *l)
{
	return (l->link.source == INTEREST_HUB);
}

/* An accepted leaf node may call itself a hub, but stays bound by the permissions of its user. */
static inline bool
leaf_trusts_hub(const struct leaf *l)
{
	return (leaf_is_spoke(l) && l->remote != NULL);
}

static inline bool
leaf_is_closing(const struct leaf *l)
{
	return (l->link.conn->state == CONN_CLOSING);
}

static inline struct worker *
leaf_worker(const struct leaf *l)
{
	return (l->link.conn->worker);
}

/* leaf_has_left - an established one is closing, as far as this worker can know.  Under the lock. */
static inline bool
leaf_has_left(const struct leaf *l, const struct worker *w)
{
	return (l->post.verdict != NULL || (l->link.id.worker == w->index && leaf_is_closing(l)));
}

static inline const struct options *
leaf_options(const struct leaf *l)
{
	return (&leaf_worker(l)->settings->o);
}

/* Where a function below returns false or NULL for a connection, that is closing. */

/* ---- leaves.c ---- */

void leaf_write_urls(const struct leaf *, struct json_out *);

/* ---- post.c: for an established connection of any worker.  The caller, `by`, holds the lock ---- */

void leaf_post_sub(struct leaf *, const struct worker *by, struct str subject, struct str queue, uint64_t weight);
void leaf_post_urls(struct leaf *, const struct worker *by);
void leaf_dismiss(struct leaf *, const struct worker *by, leaf_fn *verdict); /* the first verdict counts */

leaf_fn leaf_close_for_memory; /* such a verdict */

/* leaf_post_end - on its worker: it has left, and gets no more.  leaf_post_collect - for interest_observer. */
void leaf_post_end(struct leaf *);
void leaf_post_collect(void *leaves, struct worker *);

/* ---- leaf.c ---- */

extern const struct conn_kind leaf_http_kind; /* while an HTTP response is awaited */

struct leaf *leaf_new(struct conn *);
void leaf_set_timing(struct leaf *);
bool leaf_keep_statement(struct leaf *, struct str json);
void leaf_note_proof(struct leaf *);
bool leaf_take_names(struct leaf *, struct str server, struct str cluster);
bool leaf_take_remote_account(struct leaf *, struct str);
void leaf_take_abilities(struct leaf *, bool headers, int64_t protocol);
const char *leaf_own_compression(const struct leaf *);
void leaf_establish(struct leaf *); /* under the lock, held since leaf_within_limit() */
bool leaf_join(struct leaf *, struct leaf_account *); /* the part of it that tells nobody, once the link is open */
void leaf_loop_detected(struct leaf *);

/* ---- accept.c ---- */

void leaf_greet(struct conn *);
void leaf_on_peer_info(struct leaf *, const struct link_info *);
void leaf_on_connect(struct server_link *, struct str json);
void leaf_logged_in(struct conn *);
void leaf_admit(struct leaf *); /* again, in LEAF_SUCCESSION */
void leaf_send_urls(struct leaf *);
bool leaf_take_connect(struct leaf *); /* after the login: binds it, and checks and applies greeting->connect */

/* leaf_configured_account - the one that the leafnodes block gives this user.  Empty: a client's login decides. */
struct str leaf_configured_account(const struct settings *, const struct auth_user *);

/* ---- binding.c ---- */

bool leaf_account_is_ready(struct leaves *, struct str name);
bool leaf_account_load(struct worker *, struct str name); /* then, on ROUTE_WORKER, remotes_account_loaded() */
bool leaf_bind(struct leaf *, struct str account);
bool leaf_within_limit(struct leaf *); /* under the lock */

/* ---- remote.c ---- */

void remotes_configure(struct leaves *); /* while the settings they knew are still valid */
void remotes_account_loaded(struct leaves *, struct str name);
void remotes_free(struct leaves *);
void remote_discover(struct remote *, const struct link_info *);
void remote_login(const struct remote *, struct str *jwt, struct str *seed); /* may be empty */
void remote_lost(struct remote *);
void remote_pack(const struct remote *, struct image_out *);
int remote_unpack(struct leaf *, const struct image_remote *, struct err *); /* 0; -1: the reason */
struct server_url_parts remote_url_parts(const struct remote *);

/* ---- transport.c, solicit.c ---- */

void leaf_transport_begin(struct leaf *);
void leaf_start_tls(struct leaf *, enum leaf_phase);
void leaf_tls_done(struct leaf *);
size_t leaf_feed_http(struct conn *, const uint8_t *, size_t n, enum parser_end *);
void leaf_on_hub_info(struct leaf *, const struct link_info *);
void leaf_answer_first_info(struct leaf *);
bool leaf_take_remote(struct leaf *, struct str remote_account); /* binds it, and applies its remote's options */
struct tls_terms leaf_dial_terms(const struct conn *);
bool leaf_transport_is_keepable(const struct leaf *);

/* ---- permissions.c ---- */

bool leaf_permit_accepted(struct leaf *);
bool leaf_permit_dialled(struct leaf *, const struct link_info *);
void leaf_permit_again(struct leaf *, const struct link_info *); /* a later INFO of the hub */
bool leaf_fence_is_current(const struct leaf *); /* a new connection would get the same JetStream fence */
void leaf_write_permissions(const struct leaf *, struct json_out *);
uint64_t leaf_user_digest(const struct auth_user *); /* NULL: nobody of a list */
bool leaf_may_announce(const struct leaf *, const struct permit *receive, struct str subject,
    struct str queue);
bool leaf_may_receive(struct leaf *, struct str subject);
bool leaf_is_control_subject(struct str);

/* ---- interest.c: under the lock ---- */

struct leaf_account *leaf_account_of(struct leaf *);
void leaf_interest_changed(void *leaves, const struct interest_change *);
void leaf_announce_all(struct leaf *);
void leaf_announce_difference(struct leaf *, const struct permit *former_receive);
void leaf_announce_mappings(struct leaf *, struct leaf_account *);
void leaf_withdraw_mappings(struct worker *, struct leaf_account *); /* its last connection there has ended */

/* ---- traffic.c ---- */

bool leaf_denies_sub(const struct leaf *, struct str subject);
void leaf_on_interest(struct server_link *, bool added, struct str line);
void leaf_on_msg_line(struct server_link *, const struct parser_pub *);
void leaf_on_msg(struct server_link *, const struct parser_pub *);
ssize_t leaf_write_msg(struct delivery *, struct sub *outlet);

/* leaf_learn_limit - the other server has refused one of the messages for its size.
 * leaf_recall_limit - applies that to its next connection, once it is established; under the lock. */
void leaf_learn_limit(struct leaf *);
void leaf_recall_limit(struct leaf *);

#endif
