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
 * Each structure is split into parts by which thread may access them, and macros check the access
 * (base/owner_check.h).  Its other members are atomic, or constant after creation.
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
#define LEAF_PENALTY_S 30 /* extra seconds before redialling after a configuration error */
#define LEAF_LEARNED_MAX 256u
#define LEAF_SAME_CLUSTER "remote leafnode has same cluster name"
#define LEAF_TOO_OLD "connection rejected since minimum version required is"

/* What a connection waits for. */
enum leaf_phase {
	/* An accepted connection waits for the leaf node's CONNECT.  LEAF_LOGIN and
	 * LEAF_AWAIT_PREVIOUS are also for accepted connections. */
	LEAF_CONNECT,
	LEAF_LOGIN,
	LEAF_AWAIT_PREVIOUS, /* waits until the same server's previous connection has ended */
	LEAF_PROXY_TLS, /* the phases from here to LEAF_ADMISSION are for dialled connections */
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
	struct leaf_connect connect; /* the CONNECT of an accepted connection */
	struct str nonce, compression, domain;
	/*
	 * info_on_connect: the dialled server answers CONNECT with an INFO.  encrypted: TLS is
	 * established with that server, not just with a proxy.
	 */
	bool info_on_connect, encrypted;
	/*
	 * Bytes of an HTTP response scanned so far; the length of its header, or 0 while
	 * incomplete.
	 */
	size_t head_seen, head_end;
	struct ws_offer offer;
};

/* State for tickets, the tokens with which the other server can return a job (ticket.h). */
struct leaf_tickets MEMBERS(
	KEPT(uint8_t key[32], ticket_key.key)
	/* Keys with which earlier fronts made tokens for returning jobs, oldest first. */
	KEPT(struct former_key *former, ticket_key)
	DERIVED(uint32_t nformer)
	/* A token lets the other server return a job.  Those made with the current key have the
	 * serial numbers `first` to `next` - 1. */
	DERIVED(uint64_t first)
	KEPT(uint64_t next, leaf.next_ticket)
	/* One more than the highest serial number among the tokens of returned jobs. */
	KEPT(uint64_t redeemed_end, leaf.redeemed_end)
	/*
	 * Bitmap, by the serial number of their tokens, of the recent jobs that the other server
	 * has returned, so that none is accepted twice; NULL: none yet.
	 */
	KEPT(uint8_t *redeemed, leaf.redeemed)
	KEPT(struct notes notes, ticket_notes)
	DERIVED(char entry[REPLY_PREFIX_BYTES + 1])
);

struct leaf;
typedef void leaf_fn(struct leaf *);

/* Work that any worker has queued for the connection's own worker (post.c). */
struct leaf_post {
	LIST_ENTRY(leaf) entry;
	bool is_listed;
	bool urls;	  /* the cluster's URLs have changed, so an INFO is due */
	leaf_fn *verdict; /* function to call to close the connection; NULL: it stays open */
	struct buf subs;  /* subscriptions to announce (struct posted_sub) */
};

/* The part of a leaf connection that only its own worker may access. */
struct leaf_own MEMBERS(
	KEPT(struct server_link link, link) /* must be first; other workers use leaf_peer() */
	/* State of the handshake; NULL once the connection is established. */
	TRANSIENT(struct leaf_greeting *greeting)
	/*
	 * The configured remote that was dialled; NULL: the connection was accepted, or is closing.
	 */
	KEPT(struct remote *remote, remote)
	DERIVED(enum leaf_phase phase)
	KEPT(enum compression compression, leaf.compression)
	KEPT(char *domain, leaf.domain) /* the other server's JetStream domain; NULL: none */
	/*
	 * JSON kept for a hand-over: the other server's CONNECT or, if we dialled, its last INFO
	 * with permissions.
	 */
	KEPT(struct buf statement, leaf.statement)
	KEPT(int64_t peer_max_payload, leaf.max_payload) /* bytes; 0: unknown */
	/* The other server accepts messages above max_payload if they carry LINK_LARGE_MARK. */
	KEPT(bool peer_takes_large, leaf.takes_large)
	KEPT(size_t largest_sent, leaf.largest_sent) /* bytes of the largest message sent */

	/*
	 * A reference to the account's JWT claims, if the account has a JWT and the user has none.
	 */
	DERIVED(struct claimed *claimed)
	DERIVED(struct account_settings claimed_limits)

	/* The other server accepts the short form of a job's return token (ticket.h). */
	DERIVED(bool takes_short_tickets)
	DERIVED(int64_t peer_line_max) /* longest line that the other server accepts; 0: unknown */
	KEPT(struct leaf_tickets tickets, ticket_key)
	DERIVED(uint64_t user_digest) /* hash of the permissions sent to an accepted leaf node */
	/*
	 * Hash of the user's permissions at login, without restrictions added by an auth callout.
	 */
	DERIVED(uint64_t granted_digest)
	/* Digest of the password hash or key that the leaf node's credentials matched. */
	DERIVED(uint64_t proof_digest)
);

/*
 * The part of a leaf connection that other workers may read under links_lock().  Once the
 * connection is established, its own worker takes that lock to change it.
 */
struct leaf_public MEMBERS(
	/* The leaf state of its account; NULL unless the connection is established. */
	DERIVED(struct leaf_account *home)
	KEPT(bool is_dialled, conn.listener)
	/* The account's name on the other server; NULL: it has sent none. */
	KEPT(char *remote_account, leaf.remote_account)
	DERIVED(struct permit *receive) /* subjects that the other server may send; NULL: all */
);

struct leaf MEMBERS(
	/* Must be first: pointers to it are cast to this struct. */
	KEPT(struct leaf_own unchecked_own, link)
	KEPT(struct leaf_public unchecked_public, leaf.remote_account)
	/* Work queued by any worker; guarded by links_lock(). */
	TRANSIENT(struct leaf_post unchecked_post)
	DERIVED(LIST_ENTRY(leaf) in_account) /* entry in leaf_roster.leaves */
	TRANSIENT(struct qsbr_head retire)
	DERIVED(struct leaves *all)
	KEPT(unsigned worker, conn.worker)
);

#define leaf_own(l) OWNED(owner_is((l)->worker), (l)->unchecked_own)
#define leaf_link(l) (&leaf_own(l)->link)
#define leaf_conn(l) (leaf_own(l)->link.conn)
#define leaf_post(l) OWNED(owner_has_lock(), (l)->unchecked_post)
#define leaf_to_unlist(l) OWNED(owner_has_lock(), *(l))

#define LEAF_MAY_CHANGE(l) (owner_is((l)->worker) && ((l)->unchecked_public.home == NULL || owner_has_lock()))
#define leaf_public(l) OWNED_TO_READ((l)->worker, (l)->unchecked_public)
#define leaf_public_to_change(l) OWNED(LEAF_MAY_CHANGE(l), (l)->unchecked_public)

/*
 * Access to a leaf connection's struct server_link, for what it says about the other server, such
 * as its name and the subjects that may be sent to it.  Other workers read these members under
 * links_lock(), so an established connection changes them only under that lock.
 */
#define leaf_peer(l) OWNED_TO_READ((l)->worker, (l)->unchecked_own.link)
#define leaf_peer_to_change(l) OWNED(LEAF_MAY_CHANGE(l), (l)->unchecked_own.link)

/*
 * Read access to the connection's cid, start time and subscriptions.  Other workers need
 * links_lock(), and may use it only while leaf_seen_closing() is false.
 */
#define leaf_public_conn(l) \
	OWNED_CONST(owner_is((l)->worker) || (owner_has_lock() && (l)->unchecked_post.verdict == NULL), \
	    *(l)->unchecked_own.link.conn)

/*
 * The source subjects of an account's mappings that one worker has added as interest.  Each worker
 * keeps its own list, since workers apply a reload at different times.
 */
struct leaf_mappings {
	unsigned leaves;    /* number of the account's leaf connections on this worker */
	struct buf sources; /* subjects, one per line; empty while `leaves` is 0 */
};

struct leaf_roster { /* an account's established leaf connections; guarded by links_lock() */
	LIST_HEAD(, leaf) leaves;
	int64_t max_leafs; /* the account's limit when it was last checked; negative: none */
};

/* An account that has had a leaf connection. */
struct leaf_account {
	struct account *account;
	struct leaf_roster unchecked_roster;
	/*
	 * Number of the account's leaf connections on which the other server is upstream (the hub).
	 */
	_Atomic unsigned spokes;
	/* Bytes that all its connections keep about jobs that may be returned (notes.h). */
	_Atomic size_t noted;
	char loop_subject[sizeof(LEAF_LOOP_PREFIX) + LEAF_LOOP_CHARS];
	/* Indexed by worker: the source subjects of the account's subject mappings, which that
	 * worker has added as interest for the account's leaf connections. */
	struct leaf_mappings unchecked_mapped[];
};

#define leaf_roster(home) OWNED(owner_has_lock(), (home)->unchecked_roster)
#define leaf_mapped(home, w) OWNED(owner_is((w)->index), (home)->unchecked_mapped[(w)->index])

/* A configured remote that is not disabled. */
struct remote {
	struct dial dial; /* must be first: pointers to it are cast to this struct */
	struct leaves *all;
	const struct leaf_remote *config; /* points into ROUTE_WORKER's settings */
	/* The connection to this remote; NULL: it is being dialled. */
	struct leaf *leaf;
	/* TLS contexts for the remote server and its proxy; NULL until first needed. */
	struct tls_context *tls, *proxy_tls;
	/* Addresses that the remote server has advertised: host:port, one per line. */
	struct buf discovered;
	uint32_t turn; /* position in the rotation of configured and discovered URLs */
	int64_t failures, penalty_s;
	struct mono failing_since;
	bool was_connected, awaits_account, tls_required;
	/* Whether the credentials file has been read again for the next attempt. */
	enum { CREDS_STALE, CREDS_AWAITED, CREDS_FRESH } creds_state;
	char *creds; /* "<JWT> LF <seed>" as last read; NULL: as in `config` */

	/* Where the current connection attempt goes: */
	struct server_url url;
	uint32_t url_index; /* index of the configured URL that gives scheme and path */
	char address[LINK_ADDRESS_MAX], tls_name[SERVER_URL_PART_MAX];
};

/*
 * An upper bound on the max_payload of a server that has refused one of our messages as too large.
 */
struct learned_limit {
	uint64_t peer; /* hash of the server's name, plus our account's number */
	int64_t max_payload;
	struct mono until;
};

struct leaves_control { /* the state that only ROUTE_WORKER may access */
	/* Each struct remote, keyed by its index in the configuration plus one. */
	struct id_table remotes;
	struct tls_context *default_tls;
	bool stopped;
};

struct leaves_shared { /* guarded by links_lock() */
	struct id_table accounts; /* struct leaf_account, by account number */
	struct buf other_urls;	  /* leaf addresses of the cluster's other servers, one per line */
	struct buf sid;		  /* scratch space for building a subscription's key */
	/* Indexed by learned_limit.peer modulo the size; a collision overwrites the older entry. */
	struct learned_limit learned[LEAF_LEARNED_MAX];
	/* For each worker, its connections that have queued work (struct leaf_post). */
	LIST_HEAD(, leaf) posted[SHARED_WORKERS_MAX];
};

struct leaves {
	struct worker *w; /* the worker with index ROUTE_WORKER */
	struct links *links;
	/* Our leaf listener, as advertised to other servers. */
	char host[SERVER_URL_PART_MAX], address[LINK_ADDRESS_MAX];
	int64_t port;
	struct interest_observer interest;
	struct cluster_observer cluster;
	struct leaves_control unchecked_control;
	struct leaves_shared unchecked_shared;
};

#define leaves_control(all) OWNED(owner_is(ROUTE_WORKER), (all)->unchecked_control)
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

/*
 * Whether the other server is upstream (the hub) and we have dialled it.  An accepted leaf node may
 * call itself a hub, but stays bound by the permissions of its user.
 */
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

/*
 * leaf_seen_closing - whether an established connection is closing, as far as worker `w` can know.  The
 * caller holds links_lock().
 */
static inline bool
leaf_seen_closing(const struct leaf *l, const struct worker *w)
{
	return (leaf_post(l)->verdict != NULL || (l->worker == w->index && leaf_is_closing(l)));
}

static inline const struct options *
leaf_options(const struct leaf *l)
{
	return (&leaf_worker(l)->settings->o);
}

/* Where a function below fails with false or NULL, it has begun to close the connection. */

/* ---- leaves.c ---- */

void leaf_write_urls(const struct leaf *, struct json_out *);

/* ---- post.c: queues work for any worker's connection; `by` holds links_lock() ---- */

void leaf_post_sub(struct leaf *, const struct worker *by, struct str subject, struct str queue, uint64_t weight);
void leaf_post_urls(struct leaf *, const struct worker *by);
/*
 * leaf_dismiss - has the connection's worker call `verdict` to close it.  Only the first call
 * counts.
 */
void leaf_dismiss(struct leaf *, const struct worker *by, leaf_fn *verdict);

leaf_fn leaf_close_for_memory; /* for leaf_dismiss(): closes the connection for lack of memory */

/*
 * These two take the lock themselves.
 * leaf_post_end - on the worker of a closed connection: drops its queued work and refuses more.
 * leaf_post_collect - does the work queued for this worker's connections
 *	(interest_observer.collect).
 */
void leaf_post_end(struct leaf *);
void leaf_post_collect(void *leaves, struct worker *);

/* ---- leaf.c ---- */

/* Replaces leaf_kind while an HTTP response is awaited. */
extern const struct conn_kind leaf_http_kind;

struct leaf *leaf_new(struct conn *);
void leaf_set_timing(struct leaf *);
bool leaf_save_handshake_json(struct leaf *, struct str json);
void leaf_save_login_digest(struct leaf *);
bool leaf_take_names(struct leaf *, struct str server, struct str cluster);
bool leaf_take_remote_account(struct leaf *, struct str);
void leaf_take_abilities(struct leaf *, bool headers, int64_t protocol);
const char *leaf_own_compression(const struct leaf *);
/*
 * leaf_establish - ends the handshake and announces our interest.  The caller has held links_lock()
 * since leaf_within_limit().
 */
void leaf_establish(struct leaf *);
/*
 * leaf_join - adds an open link to its account, without sending it our interest.  Used by
 * leaf_establish() and in a hand-over.
 */
bool leaf_join(struct leaf *, struct leaf_account *);
void leaf_loop_detected(struct leaf *);

/* ---- accept.c ---- */

void leaf_greet(struct conn *);
void leaf_on_peer_info(struct leaf *, const struct link_info *);
void leaf_on_connect(struct server_link *, struct str json);
void leaf_logged_in(struct conn *);
/* leaf_admit - establishes an accepted connection that has logged in.  If the same server's
 * previous connection has yet to end, it pauses the new one instead, and a timer calls it again. */
void leaf_admit(struct leaf *);
void leaf_send_urls(struct leaf *);
/* leaf_take_connect - after the login: binds the account, and checks and applies the CONNECT. */
bool leaf_take_connect(struct leaf *);

/*
 * leaf_configured_account - the account that the leafnodes block gives this user.  Empty: leaf
 * nodes log in as client users, whose account applies.
 */
struct str leaf_configured_account(const struct settings *, const struct auth_user *);

/* ---- binding.c ---- */

bool leaf_account_is_ready(struct leaves *, struct str name);
/*
 * leaf_account_load - starts to fetch the account's JWT.  On ROUTE_WORKER, completion calls
 * remotes_account_loaded().  False: the fetch could not be started.
 */
bool leaf_account_load(struct worker *, struct str name);
bool leaf_bind(struct leaf *, struct str account);
bool leaf_within_limit(struct leaf *); /* enforces max_leafs; the caller holds links_lock() */

/* ---- remote.c ---- */

/*
 * remotes_configure - adds and removes remotes to match the settings.  In a reload, the old
 * settings must still be valid.
 */
void remotes_configure(struct leaves *);
void remotes_account_loaded(struct leaves *, struct str name);
void remotes_free(struct leaves *);
void remote_discover(struct remote *, const struct link_info *);
/* remote_login - the remote's user JWT and nkey seed; either may be empty. */
void remote_login(const struct remote *, struct str *jwt, struct str *seed);
void remote_lost(struct remote *);
void remote_pack(const struct remote *, struct image_out *);
/* remote_unpack - attaches a handed-over connection to its remote.  0; -1: err has the reason. */
int remote_unpack(struct leaf *, const struct image_remote *, struct err *);
struct server_url_parts remote_url_parts(const struct remote *);

/* ---- transport.c, solicit.c ---- */

void leaf_transport_begin(struct leaf *);
void leaf_start_tls(struct leaf *, enum leaf_phase);
void leaf_tls_done(struct leaf *);
size_t leaf_feed_http(struct conn *, const uint8_t *, size_t n, enum parser_end *);
void leaf_on_hub_info(struct leaf *, const struct link_info *);
void leaf_answer_first_info(struct leaf *);
/*
 * leaf_take_remote - binds a dialled connection to its account, and applies the remote's options.
 */
bool leaf_take_remote(struct leaf *, struct str remote_account);
struct tls_terms leaf_dial_terms(const struct conn *);
enum keeping leaf_transport_keeping(const struct leaf *);

/* ---- permissions.c ---- */

bool leaf_permit_accepted(struct leaf *);
bool leaf_permit_dialled(struct leaf *, const struct link_info *);
/*
 * leaf_update_permissions - applies new permissions that the dialled server has sent on an
 * established connection.
 */
void leaf_update_permissions(struct leaf *, const struct link_info *);
/*
 * leaf_js_filter_is_current - whether the current settings would block the same JetStream and MQTT
 * subjects on this connection as its handshake did.
 */
bool leaf_js_filter_is_current(const struct leaf *);
void leaf_write_permissions(const struct leaf *, struct json_out *);
/* leaf_user_digest - a hash of the user's permissions.  A NULL user counts as unrestricted. */
uint64_t leaf_user_digest(const struct auth_user *);
/*
 * leaf_granted_digest - a hash of the user's permissions.  For a JWT user, it leaves out the
 * denials that the server adds to protect the auth callout's subjects.
 */
uint64_t leaf_granted_digest(const struct conn *, const struct auth_user *);
bool leaf_may_announce(const struct leaf *, const struct permit *receive, struct str subject,
    struct str queue);
bool leaf_may_receive(struct leaf *, struct str subject);
bool leaf_is_control_subject(struct str);

/* ---- interest.c: the caller holds links_lock() ---- */

struct leaf_account *leaf_account_of(struct leaf *);
void leaf_interest_changed(void *leaves, const struct interest_change *);
void leaf_announce_all(struct leaf *);
void leaf_announce_difference(struct leaf *, const struct permit *former_receive);
void leaf_announce_mappings(struct leaf *, struct leaf_account *);
/*
 * leaf_withdraw_mappings - withdraws the interest that this worker announces to leaf nodes for the
 * source subjects of the account's mappings.  Call it when the account's last leaf connection on
 * this worker has ended.
 */
void leaf_withdraw_mappings(struct worker *, struct leaf_account *);

/* ---- traffic.c ---- */

bool leaf_denies_sub(const struct leaf *, struct str subject);
void leaf_on_interest(struct server_link *, bool added, struct str line);
void leaf_on_msg_line(struct server_link *, const struct parser_pub *);
void leaf_on_msg(struct server_link *, const struct parser_pub *);
/* leaf_line_max - bytes of the longest protocol line that both servers accept, as far as known. */
uint32_t leaf_line_max(const struct leaf *);
ssize_t leaf_write_msg(struct delivery *, struct sub *outlet);

/*
 * leaf_learn_limit - the other server has refused a message as too large: remembers a bound.
 * leaf_recall_limit - applies that bound to the server's next connection, once it is established.
 *	The caller holds links_lock().
 */
void leaf_learn_limit(struct leaf *);
void leaf_recall_limit(struct leaf *);

#endif
