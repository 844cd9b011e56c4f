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
 * Each structure has a part for each owner (base/owner_check.h).  Its other members are atomic, or set when it is made.
 */
#ifndef FRONT_LEAF_LEAF_H
#define FRONT_LEAF_LEAF_H

#include <sys/queue.h>

#include "natsd-front/auth/link_filter.h"
#include "natsd-front/image/image.h"
#include "natsd-front/image/members.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/leaf/notes.h"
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

struct leaf_tickets MEMBERS( /* ticket.c */
	KEPT(uint8_t key[32], ticket_key.key)
	KEPT(struct former_key *former, ticket_key) /* those of earlier fronts, oldest first */
	DERIVED(uint32_t nformer)
	DERIVED(uint64_t first) /* with the next, the serials of `key` */
	KEPT(uint64_t next, leaf.next_ticket)
	KEPT(uint64_t redeemed_end, leaf.redeemed_end) /* behind the greatest serial that has returned */
	KEPT(uint8_t *redeemed, leaf.redeemed) /* bits, for the serials before that; NULL: none yet */
	KEPT(struct notes notes, ticket_notes)
	DERIVED(char entry[REPLY_PREFIX_BYTES + 1])
);

struct leaf;
typedef void leaf_fn(struct leaf *);

struct leaf_post { /* post.c */
	LIST_ENTRY(leaf) entry;
	bool is_listed;
	bool urls;	  /* have changed */
	leaf_fn *verdict; /* closes it; NULL: it stays */
	struct buf subs;  /* to announce */
};

/* Its worker's. */
struct leaf_own MEMBERS(
	KEPT(struct server_link link, link) /* first; see leaf_peer() */
	TRANSIENT(struct leaf_greeting *greeting) /* NULL once it is established */
	KEPT(struct remote *remote, remote) /* NULL: it was accepted, or is closing */
	DERIVED(enum leaf_phase phase)
	KEPT(enum compression compression, leaf.compression)
	KEPT(char *domain, leaf.domain) /* of the other server's JetStream; NULL: none */
	/* for the next front: its CONNECT, or the hub's last INFO with permissions */
	KEPT(struct buf statement, leaf.statement)
	KEPT(int64_t peer_max_payload, leaf.max_payload) /* 0: not told */
	KEPT(bool peer_takes_large, leaf.takes_large) /* it knows LINK_LARGE_MARK */
	KEPT(size_t largest_sent, leaf.largest_sent) /* bytes of a message */

	DERIVED(struct claimed *claimed) /* held if the account has a JWT and the user has none */
	DERIVED(struct account_settings claimed_limits)

	DERIVED(bool takes_short_tickets) /* as its statement says */
	DERIVED(int64_t peer_line_max) /* likewise; 0: not told */
	KEPT(struct leaf_tickets tickets, ticket_key)
	DERIVED(uint64_t user_digest) /* of the permissions that an accepted one was told */
	DERIVED(uint64_t granted_digest) /* leaf_granted_digest() at that time */
	DERIVED(uint64_t proof_digest) /* of the hash or key that its credentials have fitted */
);

/* Other workers read these under the lock, so its worker takes that to change them once it is established. */
struct leaf_shown MEMBERS(
	DERIVED(struct leaf_account *home) /* NULL unless it is established */
	KEPT(bool is_dialled, conn.listener)
	KEPT(char *remote_account, leaf.remote_account) /* NULL: not named */
	DERIVED(struct permit *receive) /* NULL: everything */
);

struct leaf MEMBERS(
	KEPT(struct leaf_own unchecked_own, link) /* first */
	KEPT(struct leaf_shown unchecked_shown, leaf.remote_account)
	TRANSIENT(struct leaf_post unchecked_post) /* under the lock */
	DERIVED(LIST_ENTRY(leaf) in_account) /* belongs to the account's roster */
	TRANSIENT(struct qsbr_head retire)
	DERIVED(struct leaves *all)
	KEPT(unsigned worker, conn.worker)
);

#define leaf_own(l) OWNED(owner_is((l)->worker), (l)->unchecked_own)
#define leaf_link(l) (&leaf_own(l)->link)
#define leaf_conn(l) (leaf_own(l)->link.conn)
#define leaf_post(l) OWNED(owner_has_lock(), (l)->unchecked_post)
#define leaf_to_unlist(l) OWNED(owner_has_lock(), *(l))

#define LEAF_MAY_CHANGE(l) (owner_is((l)->worker) && ((l)->unchecked_shown.home == NULL || owner_has_lock()))
#define leaf_shown(l) OWNED_SHOWN((l)->worker, (l)->unchecked_shown)
#define leaf_shown_to_change(l) OWNED(LEAF_MAY_CHANGE(l), (l)->unchecked_shown)

/* The same rule holds for what its link says of the other server: names, source, isolation and filter. */
#define leaf_peer(l) OWNED_SHOWN((l)->worker, (l)->unchecked_own.link)
#define leaf_peer_to_change(l) OWNED(LEAF_MAY_CHANGE(l), (l)->unchecked_own.link)

/* And for its connection's cid, start and subscriptions, but only until leaf_has_left(). */
#define leaf_shown_conn(l) \
	OWNED_CONST(owner_is((l)->worker) || (owner_has_lock() && (l)->unchecked_post.verdict == NULL), \
	    *(l)->unchecked_own.link.conn)

/* Workers take on new mappings at different times, so each counts those that it knows into the interest set. */
struct leaf_mappings {
	unsigned leaves;    /* the account's connections on that worker */
	struct buf sources; /* one per line; none without a connection */
};

struct leaf_roster { /* under the lock */
	LIST_HEAD(, leaf) leaves;
	int64_t max_leafs; /* as its connections last saw it */
};

/* An account that has had a leaf connection. */
struct leaf_account {
	struct account *account;
	struct leaf_roster unchecked_roster;
	_Atomic unsigned spokes; /* among its connections */
	_Atomic size_t noted;	 /* bytes in the notes of all its connections (ticket.c) */
	char loop_subject[sizeof(LEAF_LOOP_PREFIX) + LEAF_LOOP_CHARS];
	struct leaf_mappings unchecked_mapped[]; /* by worker */
};

#define leaf_roster(home) OWNED(owner_has_lock(), (home)->unchecked_roster)
#define leaf_mapped(home, w) OWNED(owner_is((w)->index), (home)->unchecked_mapped[(w)->index])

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

struct leaves_books { /* ROUTE_WORKER's */
	struct id_table remotes; /* by their index in the configuration, plus one */
	struct tls_context *default_tls;
	bool stopped;
};

struct leaves_shared { /* under the lock */
	struct id_table accounts; /* struct leaf_account, by account number */
	struct buf other_urls;	  /* of the cluster's other servers, one per line */
	struct buf sid;		  /* scratch */
	struct learned_limit learned[LEAF_LEARNED_MAX]; /* by peer; the newer of two takes the place */
	LIST_HEAD(, leaf) posted[SHARED_WORKERS_MAX];	/* by worker: those that have post */
};

struct leaves {
	struct worker *w; /* ROUTE_WORKER */
	struct links *links;
	char host[SERVER_URL_PART_MAX], address[LINK_ADDRESS_MAX]; /* advertised */
	int64_t port;
	struct interest_observer interest;
	struct cluster_observer cluster;
	struct leaves_books unchecked_books;
	struct leaves_shared unchecked_shared;
};

#define leaves_books(all) OWNED(owner_is(ROUTE_WORKER), (all)->unchecked_books)
#define leaves_shared(all) OWNED(owner_has_lock(), (all)->unchecked_shared)
#define leaves_settings(all) (OWNED(owner_is(ROUTE_WORKER), *(all)->w)->settings)

static inline struct leaf *
leaf_of(const struct conn *c)
{
	return ((struct leaf *)c->link);
}

static inline bool
leaf_is_spoke(const struct leaf *l)
{
	return (leaf_peer(l)->source == INTEREST_HUB);
}

/* An accepted leaf node may call itself a hub, but stays bound by the permissions of its user. */
static inline bool
leaf_trusts_hub(const struct leaf *l)
{
	return (leaf_is_spoke(l) && leaf_own(l)->remote != NULL);
}

static inline bool
leaf_is_closing(const struct leaf *l)
{
	return (leaf_conn(l)->state == CONN_CLOSING);
}

static inline struct worker *
leaf_worker(const struct leaf *l)
{
	return (leaf_conn(l)->worker);
}

/* leaf_has_left - an established one is closing, as far as this worker can know.  Under the lock. */
static inline bool
leaf_has_left(const struct leaf *l, const struct worker *w)
{
	return (leaf_post(l)->verdict != NULL || (l->worker == w->index && leaf_is_closing(l)));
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
enum keeping leaf_transport_keeping(const struct leaf *);

/* ---- permissions.c ---- */

bool leaf_permit_accepted(struct leaf *);
bool leaf_permit_dialled(struct leaf *, const struct link_info *);
void leaf_permit_again(struct leaf *, const struct link_info *); /* a later INFO of the hub */
bool leaf_fence_is_current(const struct leaf *); /* a new connection would get the same JetStream fence */
void leaf_write_permissions(const struct leaf *, struct json_out *);
uint64_t leaf_user_digest(const struct auth_user *); /* NULL: nobody of a list */
uint64_t leaf_granted_digest(const struct conn *, const struct auth_user *); /* without an account JWT's callout */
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
uint32_t leaf_line_max(const struct leaf *); /* bytes that both servers accept, as far as that is known */
ssize_t leaf_write_msg(struct delivery *, struct sub *outlet);

/* leaf_learn_limit - the other server has refused one of the messages for its size.
 * leaf_recall_limit - applies that to its next connection, once it is established; under the lock. */
void leaf_learn_limit(struct leaf *);
void leaf_recall_limit(struct leaf *);

#endif
