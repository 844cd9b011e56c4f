/*
 * route - what the files of this folder share.
 *
 * A member is another server.  A route is registered with one when that server's INFO has been
 * accepted, in a slot of the pool or for a dedicated account; from then on it is sent our interest.
 * A target is a URL that is dialled, one route at a time, while a server behind it lacks any.
 *
 * ROUTE_WORKER greets every route and keeps the members and targets, so functions run there unless they say otherwise.
 * Once registered, a route may move to another worker, which then has its connection; the two leave each other post.
 * Each structure has a part for each owner (base/owner_check.h).  Its other members are atomic, or set when it is made.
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
#define ROUTE_URL_KINDS (LISTENER_WEBSOCKET + 1u) /* the listeners whose clients get URLs */

enum gossip { GOSSIP_DEFAULT, GOSSIP_DISABLED, GOSSIP_OVERRIDE }; /* whether news is passed on */

struct route_place {
	struct account *dedicated; /* NULL: in the pool */
	int64_t slot;
};

enum route_post_bit {
	/* For the route's worker: */
	POST_LINES = 1 << 0,	/* route_mail.lines, or its ping_since */
	POST_TOO_LONG = 1 << 1, /* a subscription was not announced */
	POST_REVIEW = 1 << 2,	/* route_review_subs() */
	POST_FORGET = 1 << 3,	/* route_mail.forgotten */
	POST_FENCE = 1 << 4,
	POST_CLOSED = 1 << 5, /* for `verdict`, unless it has ended.  Its place is free, and the bit stays */
	POST_CONFIRM = 1 << 10, /* it stays until a PING behind the lines is answered (withdrawal.c) */

	/* For ROUTE_WORKER: */
	POST_WORKS = 1 << 6, /* targets_route_works() */
	POST_INFO = 1 << 7,  /* route_news() */
	POST_WAITS = 1 << 8, /* its input does, until that INFO is taken and no route of its member has POST_FORGET */
	POST_ENDED = 1 << 9, /* route_remove() */
	POST_FOR_CLUSTER = POST_WORKS | POST_INFO | POST_WAITS | POST_ENDED,
};

struct fence { /* fence.c */
	/* Of the system account's route: */
	bool is_set, is_wanted; /* the present one, and the next */
	bool covers_input, input_waits; /* likewise: the input is paused for it */
	size_t output_bytes;	/* that the present one covers; SIZE_MAX: all */

	bool has_read; /* another route, since POST_FENCE */
};

/* Of the worker that holds the route. */
struct route_own MEMBERS(
	KEPT(struct server_link link, link) /* first; others may read what server_link.h says */
	KEPT(enum compression compression, route.compression)
	TRANSIENT(bool pings_at_once)
	TRANSIENT(bool is_waiting) /* it is paused for POST_WAITS */
	DERIVED(bool has_answered) /* a PING, since its registration */
	TRANSIENT(struct fence fence)
	TRANSIENT(struct mono confirm_ping) /* when the PING of POST_CONFIRM was sent; 0: none is out */
	KEPT(struct buf connect, route.connect) /* its JSON, to be checked again after a reload */
);

/* ROUTE_WORKER sets these until the registration.  From then on any worker may read them. */
struct route_facts MEMBERS(
	KEPT(struct member *member, route.info) /* NULL: not registered */
	KEPT(struct route_place place, route.info)
	DERIVED(uint64_t rid)
	DERIVED(int fd) /* open until POST_CLOSED */
	DERIVED(uint32_t line_max)
	KEPT(bool reads_origins, route.info) /* INFO lnoc, lnocu and ln */
	KEPT(bool reads_origin_in_unsub, route.info)
	KEPT(bool reads_unnamed, route.info)
	KEPT(char id[ROUTE_ID_MAX], route.info)
	DERIVED(char dialled[LINK_ADDRESS_MAX]) /* the address; empty: it was accepted */
);

/* ROUTE_WORKER's, wherever the connection is. */
struct route_books MEMBERS(
	KEPT(struct target *target, route.target) /* NULL: it was accepted */
	DERIVED(bool negotiated, info_sent)
	TRANSIENT(bool renamed) /* we took the cluster name of the other server */
	DERIVED(struct permit *exports) /* of the other server; NULL: everything */
	KEPT(struct buf permissions, route.info) /* its imports and exports, for monitoring */
);

/* Under the lock. */
struct route_mail {
	struct local_move arrival; /* without a connection: none */
	struct buf lines;
	int64_t ping_since;   /* 0: no ping */
	struct buf forgotten; /* uint32_t: the accounts whose subscriptions are to be dropped */
};

struct route MEMBERS(
	KEPT(struct route_own unchecked_own, link) /* first */
	KEPT(struct route_facts unchecked_facts, route.info)
	KEPT(struct route_books unchecked_books, route.target)
	TRANSIENT(struct route_mail unchecked_mail)
	TRANSIENT(struct buf unchecked_news) /* the JSON of an INFO, which POST_INFO passes to ROUTE_WORKER */
	DERIVED(LIST_ENTRY(route) in_cluster, in_member) /* belong to the two rosters */
	TRANSIENT(struct qsbr_head retire)
	DERIVED(struct cluster *cluster)

	KEPT(atomic_uint worker, conn.worker) /* of its place; changes once at most, under the lock */
	DERIVED(atomic_uint holder) /* as `worker` once it has arrived; ROUTE_WORKER before it leaves and after its end */
	DERIVED(atomic_bool is_served) /* that worker has its connection; link.id is valid, and stays */
	TRANSIENT(atomic_uint post) /* enum route_post_bit */
	TRANSIENT(_Atomic enum reason verdict, ended_for) /* written before POST_CLOSED and POST_ENDED */
);

#define route_own(r) OWNED(owner_is((r)->holder), (r)->unchecked_own)
#define route_link(r) (&route_own(r)->link)
#define route_conn(r) (route_own(r)->link.conn)
#define route_facts(r) \
	OWNED_CONST(owner_is((r)->holder) || owner_is(ROUTE_WORKER) || (r)->unchecked_facts.member != NULL, (r)->unchecked_facts)
#define route_facts_to_set(r) OWNED(owner_is(ROUTE_WORKER) && (r)->unchecked_facts.member == NULL, (r)->unchecked_facts)
#define route_books(r) OWNED(owner_is(ROUTE_WORKER), (r)->unchecked_books)
#define route_mail(r) OWNED(owner_has_lock(), (r)->unchecked_mail)
#define route_news(r) OWNED(owner_is(route_has(r, POST_INFO) ? ROUTE_WORKER : (r)->holder), (r)->unchecked_news)
#define route_to_unlist(r) OWNED_TO_CHANGE(ROUTE_WORKER, *(r))

struct member_roster {
	LIST_HEAD(, route) routes;
	int64_t pool_size; /* its own; 0: one route carries all accounts */
};

struct member_books {
	unsigned first_worker;		  /* of slot 0; the other places follow in turn */
	bool is_spread;			  /* a route to it has moved */
	struct mono grown;		  /* when its latest route was registered */
	struct buf urls[ROUTE_URL_KINDS]; /* for clients, each followed by a line feed */
};

struct member {
	struct cluster_server server; /* first; `next` belongs to the cluster's roster */
	struct cluster *cluster;
	struct member_roster unchecked_roster;
	struct member_books unchecked_books;
};

#define member_roster(m) OWNED_SHOWN(ROUTE_WORKER, (m)->unchecked_roster)
#define member_roster_to_change(m) OWNED_TO_CHANGE(ROUTE_WORKER, (m)->unchecked_roster)
#define member_books(m) OWNED(owner_is(ROUTE_WORKER), (m)->unchecked_books)

struct cluster_permits {
	struct qsbr_head retire;	  /* first */
	struct permit *imports, *exports; /* NULL: everything */
};

struct cluster_roster {
	LIST_HEAD(, route) routes;
	struct cluster_server *members;
	struct id_table dedicated; /* accounts, by number */
	int64_t pool_size;	   /* as configured */
};

struct cluster_books {
	LIST_HEAD(, target) targets;
	struct id_table by_hash; /* the members, by the short hash of the id */
	struct cluster_observer *observers;
	unsigned next_worker; /* first_worker of the next member */
	uint64_t last_target; /* its number */
	uint64_t withdrawal_asked, withdrawal_pinged; /* the numbers for the next round of pings, and of this one; 0: none */
	bool lame;
};

struct cluster_urls { /* ROUTE_WORKER changes them.  Only locking them yields them to others (urls.c) */
	struct buf lists[ROUTE_URL_KINDS];
	size_t own_bytes[ROUTE_URL_KINDS]; /* of this server's URLs, which come first */
};

struct cluster {
	struct worker *w;
	struct links *links;
	struct cluster_roster unchecked_roster;
	struct cluster_books unchecked_books;
	struct interest_observer interest;
	_Atomic unsigned nmembers;
	struct cluster_permits *_Atomic permits; /* any worker may read them without the lock (qsbr) */
	atomic_bool is_pausing; /* for the next front, so routes pass fences without parsing, and fenced input stays paused */
	pthread_mutex_t urls_lock; /* each new client reads the URLs, so they do not share the lock of the links */
	struct cluster_urls unchecked_urls;
};

#define cluster_roster(cl) OWNED_SHOWN(ROUTE_WORKER, (cl)->unchecked_roster)
#define cluster_roster_to_change(cl) OWNED_TO_CHANGE(ROUTE_WORKER, (cl)->unchecked_roster)
#define cluster_books(cl) OWNED(owner_is(ROUTE_WORKER), (cl)->unchecked_books)
#define cluster_urls(cl) OWNED_CONST(owner_is(ROUTE_WORKER), (cl)->unchecked_urls)

static inline const struct options *
cluster_options(const struct cluster *cl)
{
	return (&OWNED(owner_is(ROUTE_WORKER), *cl->w)->settings->o);
}

/* route_options - those of its worker, and only for that worker. */
static inline const struct options *
route_options(const struct route *r)
{
	return (&route_conn(r)->worker->settings->o);
}

/* route_has - any of these bits of post.  Any worker. */
static inline bool
route_has(const struct route *r, unsigned post)
{
	return ((r->post & post) != 0);
}

/* route_is_served_by - that worker may use its connection.  Other workers than ROUTE_WORKER ask under the lock. */
static inline bool
route_is_served_by(const struct route *r, const struct worker *w)
{
	return (r->worker == w->index && r->is_served);
}

/* route_outlet - OUTLET_NONE unless it is served.  Any worker. */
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
struct route *member_route_at(const struct member *, struct route_place); /* NULL: none, or closed */
struct route *member_route_for(const struct member *, const struct account *); /* likewise; any worker */
struct route *member_any_route(const struct member *);
bool member_has_post(const struct member *, unsigned post); /* a route that is not closed has */

/* member_lacks - finds a place without a route; `turn` varies the choice among dedicated ones. */
bool member_lacks(const struct member *, uint64_t turn, struct route_place *);

/* member_register - or closes the route.  member_leave - the route has ended. */
void member_register(struct route *, const struct link_info *);
void member_leave(struct route *);
void member_free(struct member *);

/* member_inherit - registers a route of the previous front, in the place that the INFO names.  0; -1: the reason. */
int member_inherit(struct route *, const struct link_info *, unsigned first_worker, struct err *);

/* ---- route.c ---- */

struct route *route_new(struct cluster *, const struct local_adopt *, struct target *); /* or NULL */
void route_remove(struct route *); /* it has ended */
void route_free(struct route *);

/* route_next_of - the routes that this worker serves.  `at` begins as 0.  NULL: no more. */
struct route *route_next_of(const struct worker *, uint32_t *at);

/* On the route's worker: */
struct account *route_account_for_interest(struct worker *, struct str name); /* made if unknown; NULL: it cannot be */
void route_take_sub(struct route *, const struct link_sub *);
void route_begin_traffic(struct route *); /* after our interest was sent */
void route_reload(struct route *, const struct options *old);
void route_review_subs(struct route *); /* by our exports, and for a new observer of interest */
void route_ended(struct route *, const struct worker *, enum reason);

/* ---- post.c ---- */

/* Any worker.  route_wake - that worker is to look at its routes.  route_post - bits for one of the two workers. */
void route_wake(const struct worker *by, unsigned worker);
void route_post(struct route *, const struct worker *by, unsigned post);
void route_close(struct route *, const struct worker *by, enum reason);
void route_send_sub(struct route *, const struct worker *by, const char *verb, const struct link_sub *); /* under the lock */
void route_collect(void *cluster, struct worker *);

void route_send_line(struct route *, struct link_line *); /* as INFO, and frees the line */
void route_ping_since(struct route *, int64_t time);

/* From the parser of the route.  route_forget_pooled - drops the subscriptions of its account that came through the pool.
 * route_pass_info - to route_take_news(), from another worker.  route_move - under the lock. */
void route_forget_pooled(struct route *dedicated);
void route_pass_info(struct route *, struct str json);
void route_move(struct route *, unsigned to);
void route_departs(struct worker *, const struct local_move *); /* for conn_kind */

/* ---- fence.c: on the route's worker ---- */

void fence_hold_output(struct route *, struct str subject); /* before a message is written */
bool fence_holds_input(struct server_link *, const struct parser_pub *);
void fence_turn(struct route *);

/* ---- withdrawal.c ---- */

void withdrawal_turn(struct cluster *);

/* On the route's worker: */
void withdrawal_ping(struct route *); /* for POST_CONFIRM, when the lines are sent */
void withdrawal_take_pong(struct route *);

/* ---- greeting.c ---- */

bool route_is_cluster_name(struct str);
void route_greet(struct conn *);
void route_send_info(struct route *, bool handshake);
void route_send_dedication(struct route *, struct str account, struct str request);
void route_introduce(const struct route *fresh, const struct link_info *);
void route_take_news(struct route *, const struct link_info *); /* an INFO after the first */

/* On the route's worker: */
void route_on_connect(struct server_link *, struct str json);
void route_on_info(struct server_link *, const struct link_info *);
void route_check_login(struct route *); /* again */
enum keeping route_keeping(const struct conn *);

/* ---- announce_interest.c ---- */

/* Any worker. */
bool route_shows_origin(const struct route *, struct str leaf_cluster);
void announce_change(void *cluster, const struct interest_change *);

/* Except for announce_exports, the caller has held the lock since the change that makes the call necessary. */
void announce_account(struct route *, struct account *);
void announce_all(struct route *); /* of the accounts that it carries */

/* announce_imports - our import permissions were `old`.  announce_exports - its exports were. */
void announce_imports(struct route *, const struct permit *old);
void announce_exports(struct route *, const struct permit *old);

/* ---- permissions.c ---- */

/* permissions_compile - leaves NULL where everything is allowed.  0; -1: no memory, or an invalid subject.
 * permissions_load - ours.  NULL: likewise. */
int permissions_compile(const struct link_subjects *, bool imports, struct permit **);
struct cluster_permits *permissions_load(const struct options *);
void permissions_free(struct qsbr_head *);

void permissions_print(struct buf *, const struct link_info *); /* as in struct route_report */
bool permissions_import(const struct permit *, struct str subject);
bool permissions_export(const struct permit *, struct str subject);

/* ---- target.c ---- */

struct target {
	struct dial dial; /* first */
	LIST_ENTRY(target) entry;
	struct cluster *cluster;
	struct server_url url;
	struct sightings sightings; /* if its host is a name */
	struct route *opening; /* until its first PONG */
	int64_t failures;      /* in a row */
	uint64_t number, former_number; /* in this front's image, and in that of the previous one */
	enum gossip gossip;
	unsigned routes;
	bool configured, dialling;
	bool is_balanced;      /* it has led to this server, by an address that is not this server's */
	bool removed;	       /* it is freed with its last route */
	char id[ROUTE_ID_MAX]; /* of the server last seen there */
};

void targets_configure(struct cluster *); /* follows cluster.routes */
void targets_discover(struct cluster *, const struct link_info *);
void targets_wake(struct cluster *); /* a route may be missing */
void targets_route_answered(struct route *); /* its id is known */
void targets_route_works(struct route *);
void targets_route_ended(struct route *);
void targets_free(struct cluster *);
bool targets_reach(const struct cluster *, const char *id, bool configured_only);
const char *target_lost_server(const struct target *); /* its id, or "" if none was seen; NULL: none is lost */
const char *target_tls_name(const struct target *);

/* targets_unpack - 0; -1: the reason.  targets_inherited - by its number in that image; NULL: none. */
void targets_pack(const struct cluster *, struct image_out *);
int targets_unpack(struct cluster *, const struct image_target *, struct err *);
struct target *targets_inherited(const struct cluster *, uint64_t number);

/* ---- urls.c ---- */

void urls_write_own(const struct cluster *, struct json_out *);
void urls_write_member(const struct member *, struct json_out *);
void urls_take(struct member *, const struct link_info *);
bool urls_collect(struct cluster *); /* true: a list has changed */
void urls_update(struct cluster *);  /* and clients are told */

#endif
