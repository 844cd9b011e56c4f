/*
 * route - what the files of this folder share.
 *
 * A member is another server.  A route is registered with one when that server's INFO has been
 * accepted, in a slot of the pool or for a dedicated account; from then on it is sent our interest.
 * A target is a URL that is dialled, one route at a time, while a server behind it lacks any.
 *
 * ROUTE_WORKER does the handshake of every route and keeps the members and targets, so functions
 * run there unless they say otherwise.  Once registered, a route may move to another worker, which
 * then has its connection; the two queue work for each other (post.c).  Each structure is split
 * into parts by which thread may access them, and macros check the access (base/owner_check.h).
 * Its other members are atomic, or constant after creation.
 */
#ifndef FRONT_ROUTE_ROUTE_H
#define FRONT_ROUTE_ROUTE_H

#include "natsd-front/image/members.h"
#include "natsd-front/link/compression.h"
#include "natsd-front/link/dial.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/route/route_image.h"
#include "natsd-front/route/sightings.h"

#define ROUTE_URLS_MAX 8192 /* bytes of the client URLs of one server, and of all together */
/* Number of kinds of client listener, up to WebSocket, whose URLs are advertised to clients. */
#define ROUTE_URL_KINDS (LISTENER_WEBSOCKET + 1u)

/*
 * gossip_mode in INFO: whether a newly connected server is introduced to the rest of the cluster.
 */
enum gossip { GOSSIP_DEFAULT, GOSSIP_DISABLED, GOSSIP_OVERRIDE };

struct route_place {
	/* The only account that the route carries; NULL: a pooled route. */
	struct account *dedicated;
	int64_t slot;
};

enum route_post_bit {
	/* Requests to the route's worker: */
	POST_LINES = 1 << 0,	/* send route_mail.lines, and the PING of route_mail.ping_since */
	POST_TOO_LONG = 1 << 1, /* warn that a subscription was too long to be announced */
	POST_REVIEW = 1 << 2,	/* check the route's subscriptions against new settings */
	POST_FORGET = 1 << 3,	/* drop the subscriptions of the accounts in route_mail.forgotten */
	POST_FENCE = 1 << 4,
	/*
	 * Close the route, unless it has ended already; route.verdict holds the reason.  The bit is
	 * never cleared.  Once it is set, a new route may take this one's place in the route pool.
	 */
	POST_CLOSED = 1 << 5,
	/* Send a PING after the queued lines.  The end of the wait clears the bit (withdrawal.c). */
	POST_CONFIRM = 1 << 10,

	/* Requests to ROUTE_WORKER: */
	POST_FIRST_PONG = 1 << 6, /* the first PONG has arrived, which shows that the route works */
	POST_INFO = 1 << 7,  /* handle the INFO that the route has received (route_news()) */
	/*
	 * The route's input is paused.  Clear the bit, which resumes it, once its INFO is handled
	 * (POST_INFO) and no route to the same server has subscriptions left to drop (POST_FORGET).
	 */
	POST_WAITS = 1 << 8,
	POST_ENDED = 1 << 9, /* the connection has ended: call route_remove() */
	POST_FOR_CLUSTER = POST_FIRST_PONG | POST_INFO | POST_WAITS | POST_ENDED,
};

/*
 * State that keeps messages on the system account's route from overtaking those on the other routes
 * to the same server.  The system account's route waits while the others write their output and
 * parse their input (fence.c).
 */
struct fence {
	/* The members up to output_bytes are used only on the system account's route, which is the
	 * one that waits for the other routes to its server. */

	/*
	 * is_set: this route is waiting for the other routes to the same server to catch up.
	 * is_wanted: messages that came after that wait began need a further wait.
	 */
	bool is_set, is_wanted;
	/*
	 * To keep messages in order, the system account's route pauses its input and waits for the
	 * other routes to the same server to parse theirs.  covers_input: the current wait began
	 * after the input was paused, so its end resumes the input.  input_waits: the input is
	 * paused, and the wait for it has yet to begin.
	 */
	bool covers_input, input_waits;
	/* The system account's route holds back output until the other routes to its server have
	 * caught up.  This many bytes of it are released when the present wait ends; SIZE_MAX:
	 * all. */
	size_t output_bytes;

	/* The system account's route is waiting for this route to catch up, and this route has made
	 * the one socket read that the wait requires. */
	bool has_read;
};

/* The part of a route that only the worker in route.holder may access. */
struct route_own MEMBERS(
	/* Must be first.  server_link.h lists the members that other workers may read. */
	KEPT(struct server_link link, link)
	KEPT(enum compression compression, route.compression)
	TRANSIENT(bool pings_at_once)
	/* Input is paused until ROUTE_WORKER has done work for this route (POST_WAITS). */
	TRANSIENT(bool is_waiting)
	DERIVED(bool has_answered) /* a PONG has arrived since the handshake ended */
	TRANSIENT(struct fence fence)
	/* The JSON of the other server's CONNECT, kept to check the login again after a reload. */
	KEPT(struct buf connect, route.connect)
);

/*
 * ROUTE_WORKER sets these during the handshake.  Once `member` is set, they are constant and any
 * worker may read them.
 */
struct route_facts MEMBERS(
	KEPT(struct member *member, route.info) /* the other server; NULL during the handshake */
	KEPT(struct route_place place, route.info)
	DERIVED(uint64_t rid)
	DERIVED(int fd) /* the socket; stays open at least until POST_CLOSED is set */
	DERIVED(uint32_t line_max)
	/*
	 * The other server understands a leaf node's origin cluster in LS+ and LMSG (INFO lnoc), in
	 * LS- (lnocu), and the origin "_" for a leaf node without a cluster (ln).
	 */
	KEPT(bool reads_origins, route.info)
	KEPT(bool reads_origin_in_unsub, route.info)
	KEPT(bool reads_unnamed, route.info)
	KEPT(char id[ROUTE_ID_MAX], route.info)
	DERIVED(char dialled[LINK_ADDRESS_MAX]) /* host:port; empty for an accepted route */
);

/* The part of a route that only ROUTE_WORKER may access, whichever worker has the connection. */
struct route_control MEMBERS(
	/* The URL that was dialled; NULL: the route was accepted. */
	KEPT(struct target *target, route.target)
	DERIVED(bool negotiated, info_sent)
	TRANSIENT(bool renamed) /* we took the cluster name of the other server */
	/* The other server's export permissions; NULL: everything. */
	DERIVED(struct permit *exports)
	/* The other server's import and export permissions as JSON, for monitoring. */
	KEPT(struct buf permissions, route.info)
);

/* Data queued for the route's worker by other workers.  Guarded by links_lock(). */
struct route_mail {
	/* The connection while it moves between workers; else conn is NULL. */
	struct local_move arrival;
	struct buf lines;
	unsigned pings; /* the number of PINGs among the lines */
	bool is_withdrawing; /* we have sent or queued "PING withdraw", and not yet "PING confirm" */
	/* Send a PING unless one was sent since this time (monotonic ns); 0: no request. */
	int64_t ping_since;
	struct buf forgotten; /* uint32_t: the accounts whose subscriptions are to be dropped */
};

struct route MEMBERS(
	/* Must be first: pointers to it are cast to this struct. */
	KEPT(struct route_own unchecked_own, link)
	KEPT(struct route_facts unchecked_facts, route.info)
	KEPT(struct route_control unchecked_control, route.target)
	TRANSIENT(struct route_mail unchecked_mail)
	/* The JSON of a received INFO, until the worker that manages the cluster (ROUTE_WORKER) has
	 * handled it. */
	TRANSIENT(struct buf unchecked_news)
	/* Entries in cluster_roster.routes and member_roster.routes. */
	DERIVED(LIST_ENTRY(route) in_cluster, in_member)
	TRANSIENT(struct qsbr_head retire)
	DERIVED(struct cluster *cluster)

	/* The worker that the route is assigned to.  Changes at most once, under links_lock(). */
	KEPT(atomic_uint worker, conn.worker)
	/*
	 * The worker that may access route_own: ROUTE_WORKER at first, nobody during the move, then
	 * `worker`, and ROUTE_WORKER again after the connection has ended.
	 */
	DERIVED(atomic_uint holder)
	/* The connection is on its assigned worker (not moving or ended), so link.id is valid. */
	DERIVED(atomic_bool is_served)
	TRANSIENT(atomic_uint post) /* pending requests between workers: enum route_post_bit */
	/*
	 * Why the route is to be closed, and why it has ended.  Written before POST_CLOSED and
	 * POST_ENDED, respectively.
	 */
	TRANSIENT(_Atomic enum reason verdict, ended_for)
);

#define route_own(r) OWNED(owner_is((r)->holder), (r)->unchecked_own)
#define route_link(r) (&route_own(r)->link)
#define route_conn(r) (route_own(r)->link.conn)
#define route_facts(r) \
	OWNED_CONST(owner_is((r)->holder) || owner_is(ROUTE_WORKER) || (r)->unchecked_facts.member != NULL, (r)->unchecked_facts)
#define route_facts_to_set(r) OWNED(owner_is(ROUTE_WORKER) && (r)->unchecked_facts.member == NULL, (r)->unchecked_facts)
#define route_control(r) OWNED(owner_is(ROUTE_WORKER), (r)->unchecked_control)
#define route_mail(r) OWNED(owner_has_lock(), (r)->unchecked_mail)
#define route_news(r) OWNED(owner_is(route_has(r, POST_INFO) ? ROUTE_WORKER : (r)->holder), (r)->unchecked_news)
#define route_to_unlist(r) OWNED_TO_CHANGE(ROUTE_WORKER, *(r))

struct member_roster {
	LIST_HEAD(, route) routes;
	int64_t pool_size; /* the other server's pool size; 0: one route carries all accounts */
};

struct member_control {
	unsigned first_worker; /* the worker for pool slot 0; further routes go round robin */
	/* Some route to this server has been given to a worker other than ROUTE_WORKER, on which
	 * all routes start. */
	bool is_spread;
	struct mono grown;		  /* when its latest route was registered */
	/* The server's client URLs, each followed by a line feed. */
	struct buf urls[ROUTE_URL_KINDS];
};

struct member {
	struct cluster_server server; /* must be first; `next` links cluster_roster.members */
	struct cluster *cluster;
	struct member_roster unchecked_roster;
	struct member_control unchecked_control;
};

#define member_roster(m) OWNED_TO_READ(ROUTE_WORKER, (m)->unchecked_roster)
#define member_roster_to_change(m) OWNED_TO_CHANGE(ROUTE_WORKER, (m)->unchecked_roster)
#define member_control(m) OWNED(owner_is(ROUTE_WORKER), (m)->unchecked_control)

struct cluster_permits {
	struct qsbr_head retire; /* must be first: pointers to it are cast to this struct */
	/* The subjects that routes may import and export; NULL: all. */
	struct permit *imports, *exports;
};

struct cluster_roster {
	LIST_HEAD(, route) routes;
	struct cluster_server *members;
	struct id_table dedicated; /* the accounts that have routes of their own, by number */
	int64_t pool_size;	   /* our configured number of pooled routes to each server */
};

struct cluster_control {
	LIST_HEAD(, target) targets;
	/* The other servers (struct member), by the short hash of the id. */
	struct id_table by_hash;
	struct cluster_observer *observers;
	/* The worker that gets the first pooled route of the next server that joins. */
	unsigned next_worker;
	uint64_t last_target; /* the last target.number given out */
	bool lame;
};

/*
 * The client URLs of the whole cluster.  ROUTE_WORKER writes them; other workers read them under
 * urls_lock.
 */
struct cluster_urls {
	struct buf lists[ROUTE_URL_KINDS];
	size_t own_bytes[ROUTE_URL_KINDS]; /* length of this server's URLs, which start each list */
};

struct cluster {
	struct worker *w;
	struct links *links;
	struct cluster_roster unchecked_roster;
	struct cluster_control unchecked_control;
	struct interest_observer interest;
	_Atomic unsigned nmembers;
	/*
	 * The cluster's import and export permissions.  Any worker may read them without the lock,
	 * since freeing them is deferred (qsbr).
	 */
	struct cluster_permits *_Atomic permits;
	/*
	 * The routes have stopped parsing for a hand-over.  To keep messages in order, the system
	 * account's route pauses its input until the other routes to the same server have parsed
	 * theirs (fence.c).  While this is set, the other routes report completion without having
	 * parsed, so the paused input must not be resumed.
	 */
	atomic_bool is_pausing;
	pthread_mutex_t urls_lock; /* each new client reads the URLs, so they do not share the lock of the links */
	struct cluster_urls unchecked_urls;
};

#define cluster_roster(cl) OWNED_TO_READ(ROUTE_WORKER, (cl)->unchecked_roster)
#define cluster_roster_to_change(cl) OWNED_TO_CHANGE(ROUTE_WORKER, (cl)->unchecked_roster)
#define cluster_control(cl) OWNED(owner_is(ROUTE_WORKER), (cl)->unchecked_control)
#define cluster_urls(cl) OWNED_CONST(owner_is(ROUTE_WORKER), (cl)->unchecked_urls)

static inline const struct options *
cluster_options(const struct cluster *cl)
{
	return (&OWNED(owner_is(ROUTE_WORKER), *cl->w)->settings->o);
}

/* route_options - the options of the route's worker.  Only that worker may call it. */
static inline const struct options *
route_options(const struct route *r)
{
	return (&route_conn(r)->worker->settings->o);
}

/* route_has - whether any of these POST_* bits is set.  Any worker may call it. */
static inline bool
route_has(const struct route *r, unsigned post)
{
	return ((r->post & post) != 0);
}

/*
 * route_is_served_by - whether `w` may use the route's connection.  Workers other than ROUTE_WORKER
 * must hold links_lock().
 */
static inline bool
route_is_served_by(const struct route *r, const struct worker *w)
{
	return (r->worker == w->index && r->is_served);
}

/*
 * route_outlet - the handle for sending messages on the route; OUTLET_NONE while it moves between
 * workers or after it has ended.  Any worker may call it.
 */
static inline struct outlet
route_outlet(const struct route *r)
{
	return (r->is_served ? r->unchecked_own.link.id : OUTLET_NONE);
}

/* ---- cluster.c ---- */

/* cluster_dedicate - gives the account routes of its own.  NULL: it is unknown, or no memory. */
struct account *cluster_dedicate(struct cluster *, struct str name);
void cluster_rename(struct route *by, struct str name, bool generated);
struct str cluster_random_text(struct cluster *, char *out, size_t n);

/* ---- member.c ---- */

struct member *member_find(const struct cluster *, struct str id);
/*
 * member_route_at - the open route to this server in that pool slot, or for that dedicated account;
 * NULL: none.
 */
struct route *member_route_at(const struct member *, struct route_place);
/* member_route_for - the open route that carries the account, or NULL.  Any worker may call it. */
struct route *member_route_for(const struct member *, const struct account *);
struct route *member_any_route(const struct member *);
/*
 * member_has_post - whether an open route to this server has any of these requests (POST_* bits)
 * pending.
 */
bool member_has_post(const struct member *, unsigned post);

/*
 * member_lacks - finds a pool slot or dedicated account that has no route to this server.  `turn`
 * varies the choice among dedicated accounts.  False: no route is missing.
 */
bool member_lacks(const struct member *, uint64_t turn, struct route_place *);

/*
 * member_register - ends the handshake: adds the route to the server that the INFO names, or closes
 *	it.
 * member_leave - removes an ended route, and with the last route its server.
 */
void member_register(struct route *, const struct link_info *);
void member_leave(struct route *);
void member_free(struct member *);

/*
 * member_inherit - registers a handed-over route, in the pool slot or for the account that the INFO
 * names.  0; -1: err has the reason.
 */
int member_inherit(struct route *, const struct link_info *, unsigned first_worker, struct err *);

/* ---- route.c ---- */

/*
 * route_new - creates a route on the socket and begins its handshake.  The target is the dialled
 * URL; NULL for an accepted socket.  On failure, closes the socket and returns NULL.
 */
struct route *route_new(struct cluster *, const struct local_adopt *, struct target *);
void route_remove(struct route *); /* unlists a route that has ended, and schedules its freeing */
void route_free(struct route *);

/* route_next_of - the routes that this worker serves.  `at` begins as 0.  NULL: no more. */
struct route *route_next_of(const struct worker *, uint32_t *at);

/* On the route's worker: */
/*
 * route_account_for_interest - finds the account, or creates it empty.  NULL: it cannot be created.
 */
struct account *route_account_for_interest(struct worker *, struct str name);
void route_take_sub(struct route *, const struct link_sub *);
/* route_begin_traffic - sends a first PING on a new route, if we dialled it and routes to that
 * server are pooled.  Call it after our interest has been sent on the route. */
void route_begin_traffic(struct route *);
void route_reload(struct route *, const struct options *old);
/*
 * route_review_subs - drops the route's subscriptions that our export permissions now forbid.  Adds
 * the rest to the server's interest counts, if another kind of link has begun to need them.
 */
void route_review_subs(struct route *);
void route_ended(struct route *, const struct worker *, enum reason);

/* ---- post.c ---- */

/*
 * Any worker may call these; `by` is the caller.
 * route_wake - makes `worker` run cluster_turn().
 * route_post - sets POST_* bits, and wakes the worker that handles them.
 */
void route_wake(const struct worker *by, unsigned worker);
void route_post(struct route *, const struct worker *by, unsigned post);
void route_close(struct route *, const struct worker *by, enum reason);
/*
 * route_send_sub - sends a subscribe or unsubscribe line, such as RS+ or RS-, on the route.  If the
 * calling worker `by` may not write to the route now, the line is queued for the route's worker.
 * The caller holds links_lock().
 */
void route_send_sub(struct route *, const struct worker *by, const char *verb, const struct link_sub *);
void route_queue_ping(struct route *, const struct worker *by, struct str line); /* likewise, for a PING */
void route_collect(void *cluster, struct worker *);

/* route_send_line - sends the line's JSON as an INFO, and frees the line. */
void route_send_line(struct route *, struct link_line *);
void route_ping_since(struct route *, int64_t time);

/*
 * Called while the route's input is being parsed.
 * route_forget_pooled - drops the dedicated account's subscriptions from the pooled routes.
 * route_pass_info - passes an INFO from another worker to route_take_later_info() on ROUTE_WORKER.
 * route_move - moves the route to worker `to`.  The caller holds links_lock().
 */
void route_forget_pooled(struct route *dedicated);
void route_pass_info(struct route *, struct str json);
void route_move(struct route *, unsigned to);
/* route_departs - passes a route's connection to the worker that it is moving to, and wakes that
 * worker. */
void route_departs(struct worker *, const struct local_move *);

/* ---- fence.c: on the route's worker ---- */

/*
 * fence_hold_output - call before writing a message.  On the system account's route, holds the
 * output until the other routes have caught up.
 */
void fence_hold_output(struct route *, struct str subject);
bool fence_holds_input(struct server_link *, const struct parser_pub *);
void fence_turn(struct route *);

/* ---- receipt.c ---- */

/*
 * On the link's worker, within cluster_turn():
 * receipt_ask - sends a PING, whose PONG shows that the other server has read all earlier lines.
 * receipt_is_awaited - false once the PONG has come and the other server has stopped forwarding,
 *	or the link is given up.  While it is true, cluster_turn() runs in each turn.
 */
void receipt_ask(struct server_link *);
bool receipt_is_awaited(struct server_link *);

/*
 * For the leaf and gateway connections of all workers:
 * receipts_ask - has them confirm the unsubscribes that were reported so far.  Returns the number
 *	of the round.  At its end, cluster_turn() runs on each worker.
 * receipts_are_in - the round has ended for all links of those kinds, and this worker has handled
 *	the messages that came before.
 */
uint64_t receipts_ask(struct worker *);
bool receipts_are_in(struct worker *, uint64_t round, bool with_gateways);
void receipts_turn(struct worker *);

/* ---- withdrawal.c ---- */

void withdrawal_turn(struct worker *); /* on ROUTE_WORKER */

/* withdrawal_mark_route - withdrawal_mark() for a route, on any worker that holds links_lock(). */
void withdrawal_mark_route(struct route *, const struct worker *by, bool is_withdrawal);

/* On the link's worker: */
void withdrawal_confirm(struct route *); /* for POST_CONFIRM; call after sending the queued lines */
void withdrawal_end_forwarding(struct server_link *); /* sends "PING done", if that is due */

/* ---- greeting.c ---- */

bool route_is_cluster_name(struct str);
void route_greet(struct conn *);
void route_send_info(struct route *, bool handshake);
void route_send_dedication(struct route *, struct str account, struct str request);
void route_introduce(const struct route *fresh, const struct link_info *);
/* route_take_later_info - handles an INFO that arrives after the handshake. */
void route_take_later_info(struct route *, const struct link_info *);

/* On the route's worker: */
void route_on_connect(struct server_link *, struct str json);
void route_on_info(struct server_link *, const struct link_info *);
void route_check_login(struct route *); /* checks the saved CONNECT against the current settings */
enum keeping route_keeping(const struct conn *);

/* ---- announce_interest.c ---- */

/* route_supports_origin - whether the route's server understands subscriptions that name this leaf
 * cluster as their origin (LS+).
 * announce_change - sends a change of our interest to the other servers of the cluster.
 * Any worker may call both. */
bool route_supports_origin(const struct route *, struct str leaf_cluster);
void announce_change(void *cluster, const struct interest_change *);

/*
 * announce_account - sends the account's interest over the route.
 *
 * For this, announce_all() and announce_imports(), the caller must have held links_lock() since the
 * change of routes or permissions that makes the call necessary.
 */
void announce_account(struct route *, struct account *);
void announce_all(struct route *); /* sends the interest of all accounts that the route carries */

/*
 * Send the changes of interest that follow from new permissions.
 * announce_imports - our import permissions have changed from `old`.
 * announce_exports - the other server's export permissions have changed from `old`.
 */
void announce_imports(struct route *, const struct permit *old);
void announce_exports(struct route *, const struct permit *old);

/* ---- permissions.c ---- */

/*
 * permissions_compile - stores NULL if everything is allowed.  0; -1: no memory, or an invalid
 *	subject.
 * permissions_load - compiles this server's cluster permissions.  NULL: one of the same errors.
 */
int permissions_compile(const struct link_subjects *, bool imports, struct permit **);
struct cluster_permits *permissions_load(const struct options *);
void permissions_free(struct qsbr_head *);

/* permissions_print - writes the INFO's import and export permissions, a line of JSON each. */
void permissions_print(struct buf *, const struct link_info *);
bool permissions_import(const struct permit *, struct str subject);
bool permissions_export(const struct permit *, struct str subject);

/* ---- target.c ---- */

struct target {
	struct dial dial; /* must be first: pointers to it are cast to this struct */
	LIST_ENTRY(target) entry;
	struct cluster *cluster;
	struct server_url url;
	/* If the host is a name: which server answered at each address. */
	struct sightings sightings;
	struct route *opening; /* the route dialled last, until its first PONG; else NULL */
	int64_t failures;      /* consecutive failed attempts */
	/*
	 * In a hand-over, a saved route names the URL that it was dialled from by this id.
	 * `number` is the id in this front, and former_number the one in the previous front.
	 */
	uint64_t number, former_number;
	enum gossip gossip;
	unsigned routes;
	bool configured, dialling;
	/*
	 * The URL seems to be a load balancer: it has led back to this server, by an address that
	 * is not ours.
	 */
	bool is_balanced;
	bool removed; /* a reload has removed the URL; the target is freed with its last route */
	char id[ROUTE_ID_MAX]; /* id of the server last seen at this URL */
};

void targets_configure(struct cluster *); /* adds and removes targets to match cluster.routes */
void targets_discover(struct cluster *, const struct link_info *);
void targets_wake(struct cluster *); /* dials each idle route URL whose server lacks a route */
/* Records which server a dialled route URL has led to.  Call it when the route's first INFO has
 * given the server's id. */
void targets_route_answered(struct route *);
void targets_route_works(struct route *);
void targets_route_ended(struct route *);
void targets_free(struct cluster *);
bool targets_reach(const struct cluster *, const char *id, bool configured_only);
/*
 * target_lost_server - the id of a server at this URL to which there is no route, or "" if no
 * server has ever answered.  NULL: none is missing.
 */
const char *target_lost_server(const struct target *);
const char *target_tls_name(const struct target *);

/*
 * These save and restore the targets (the route URLs that this server dials) in a hand-over.
 *
 * targets_unpack - restores one target.  Returns 0, or -1 and sets the error.
 *
 * targets_inherited - finds a target by its number in the previous front; NULL: none.
 */
void targets_pack(const struct cluster *, struct image_out *);
int targets_unpack(struct cluster *, const struct image_target *, struct err *);
struct target *targets_inherited(const struct cluster *, uint64_t number);

/* ---- urls.c ---- */

void urls_write_own(const struct cluster *, struct json_out *);
void urls_write_member(const struct member *, struct json_out *);
void urls_take(struct member *, const struct link_info *);
bool urls_collect(struct cluster *); /* rebuilds the lists of client URLs; true: one has changed */
void urls_update(struct cluster *);  /* calls urls_collect(), and sends any change to the clients */

#endif
