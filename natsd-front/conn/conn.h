/*
 * conn - one connection of one worker: socket, what is held of its input, what waits to be written,
 * its timers and its end.
 *
 *	CONN_OPENING --> CONN_AUTHENTICATING --> CONN_OPEN --> CONN_CLOSING --> gone
 *	  opening.h	   not read		   read, parsed	   a last flush
 *
 * conn_close() only marks: the connection stands in worker->closing and goes at the end of the
 * turn, so that nobody who holds a pointer within a turn is surprised.  Between turns only handles
 * are kept.
 */
#ifndef FRONT_CONN_H
#define FRONT_CONN_H

#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/log.h"
#include "common/base/wheel.h"
#include "natsd-front/conn/kind.h"
#include "natsd-front/conn/parser.h"
#include "natsd-front/image/members.h"
#include "natsd-front/worker/local.h"
#include "natsd-front/base/out.h"
#include "natsd-front/base/reasons.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/account/sub.h"
#include "natsd-front/worker/worker.h"

struct auth;
struct auth_user;
struct grants;
struct permit;
struct throttle;

enum conn_state { CONN_OPENING, CONN_AUTHENTICATING, CONN_OPEN, CONN_CLOSING };

/* Why a connection is not read.  It is read again when no bit is left. */
enum conn_pause {
	CONN_PAUSE_RING = 1,  /* a ring of this worker is full */
	CONN_PAUSE_ROLE = 2,  /* a role is away or full; at most CONN_ROLE_WAIT_MS */
	CONN_PAUSE_STALL = 4, /* it published to a slow receiver (deliver/stall.h) */
	CONN_PAUSE_AUTH = 8,
	CONN_PAUSE_MARK = 16, /* its PONG waits for other workers (confirm.h) */
	CONN_PAUSE_ORDER = 32, /* older messages of another worker come first (loop/causal_order.h) */
	CONN_PAUSE_SESSION = 64, /* it moves to another worker or front; MQTT waits for JetStream, a link for other connections */
	CONN_PAUSE_RATE = 128, /* it is over a rate limit (throttle.h) */
};

#define CONN_ROLE_WAIT_MS 2000

/* What CONNECT said, and what happened so far. */
enum conn_flag FLAGS(
	KEPT(CONN_VERBOSE = 1u << 0, client.verbose)
	KEPT(CONN_PEDANTIC = 1u << 1, client.pedantic)
	KEPT(CONN_ECHO = 1u << 2, client.echo)
	KEPT(CONN_HEADERS_WANTED = 1u << 3, client.headers)
	KEPT(CONN_HEADERS = 1u << 4, link.headers) /* wanted, and the server has them */
	KEPT(CONN_NO_RESPONDERS = 1u << 5, client.no_responders)
	KEPT(CONN_CONNECTED = 1u << 6, client.has_connected) /* CONNECT was received */
	KEPT(CONN_FIRST_PONG = 1u << 7, client.has_pinged) /* INFO after the first PING was considered */
	KEPT(CONN_RTT_STARTED = 1u << 8, client.was_pinged)
	TRANSIENT(CONN_DIRTY = 1u << 9) /* in worker->dirty */
	TRANSIENT(CONN_SLOW = 1u << 10) /* slow consumer, kept by policy retry */
	DERIVED(CONN_GATED = 1u << 11) /* above the stall gate */
	KEPT(CONN_LABELLED = 1u << 13, client.is_labelled) /* the log prefix was extended */
	TRANSIENT(CONN_LINGER = 1u << 14) /* closing, with output that should still get out */
	KEPT(CONN_TLS_WANTED = 1u << 15, client.tls_required)
	TRANSIENT(CONN_TRUSTED = 1u << 16) /* since its last PONG: sent to who may turn out to be gone */
	DERIVED(CONN_COUNTED = 1u << 17) /* among the connections of its account */
	TRANSIENT(CONN_SUBS_OVER = 1u << 18) /* has more subscriptions than it may: goes at due_at */
	DERIVED(CONN_TLS_READY = 1u << 19) /* the handshake is over: tls is the worker's alone */
	KEPT(CONN_TLS_FIRST = 1u << 20, tls.is_first) /* it came before INFO */
	KEPT(CONN_TLS_OVER = 1u << 21, tls.peer_has_ended) /* the client said that it ends */
	KEPT(CONN_TRACED = 1u << 22, client.is_traced) /* though others may not be (trace_this) */
	/* its peer has closed, and its input waits (throttle.h) */
	KEPT(CONN_LEFTOVER = 1u << 23, throttle.peer_has_closed)
	TRANSIENT(CONN_HOLDS_OUTPUT = 1u << 24) /* conn_hold_output() */
	DERIVED(CONN_NEAR_GATE = 1u << 25) /* above settings->stall_near, and counted in its worker's near_gate */
	TRANSIENT(CONN_PENDING = 1u << 26) /* a server that has not logged in (pending_links.h) */
	TRANSIENT(CONN_RETIRING = 1u << 27) /* it is not read, and will be closed for the next front (loop/retire.h) */
	DERIVED(CONN_FLUSH_LAST = 1u << 28) /* in a turn, after the others */
	/* its input has waited for a fence (route/fence.c); the next read clears this */
	TRANSIENT(CONN_FENCED = 1u << 29)
	KEPT(CONN_DIALLED = 1u << 30, conn.listener) /* this server has opened it */
	DERIVED(CONN_SERVER = 1u << 12) /* its handle is one of worker->server_conns */
);

struct conn_labels MEMBERS( /* of CONNECT, one malloc each; NULL: none */
	KEPT(char *name, client.name)
	KEPT(char *lang, client.lang)
	KEPT(char *version, client.version)
	KEPT(char *client_id, mqtt_device.client_id) /* MQTT */
	KEPT(char *text, client.label) /* behind the connection's address in the log */
);

struct conn_proxied MEMBERS( /* whom a proxy connects for */
	KEPT(uint8_t family, conn.proxied_address)
	KEPT(uint16_t port, conn.proxied_port)
	KEPT(uint8_t addr[16], conn.proxied_address)
);

struct conn MEMBERS(
	DERIVED(struct event ev)
	KEPT(const struct conn_kind *kind, conn.kind)
	KEPT(struct worker *worker, conn.worker)
	DERIVED(struct account *account)
	DERIVED(const struct permit *permit) /* what its user may; NULL: everything */
	DERIVED(const struct account_settings *limits) /* of its account; these two, and user, belong to */
	DERIVED(const struct auth_user *user) /* worker->settings.  NULL: nobody of a list */
	KEPT(struct auth *auth, login) /* what it said of itself; NULL: nothing */
	KEPT(struct auth_jwt *jwt, login.admitted_jwt) /* NULL, or the owner of permit, limits and user (auth_jwt.h) */
	KEPT(struct grants *grants, grant) /* NULL: none needed yet */
	KEPT(struct throttle *throttle, throttle) /* NULL: no rate limit applies */
	DERIVED(struct handle handle)
	KEPT(uint64_t cid, conn.cid)
	DERIVED(int fd)
	KEPT(uint32_t flags, client)
	KEPT(uint8_t state, login.state)
	TRANSIENT(uint8_t paused) /* enum conn_pause bits */
	TRANSIENT(uint8_t reason) /* enum reason, from conn_close on */
	KEPT(uint8_t protocol, client.protocol)
	KEPT(uint8_t listener, conn.listener) /* enum listener_id */
	KEPT(uint8_t family, conn.address)
	TRANSIENT(bool waits_write) /* EV_WRITE is armed */
	KEPT(uint16_t port, conn.port)
	TRANSIENT(uint16_t moves_to) /* in worker->moving: the worker that gets it */
	KEPT(uint8_t addr[16], conn.address)
	DERIVED(uint32_t uid) /* of the peer, on LISTENER_UNIX */

	KEPT(struct tls *tls, tls) /* NULL: plain.  A helper has it during the handshake */
	TRANSIENT(struct tls *tunnel) /* NULL, or the TLS to a proxy that carries the one above */
	KEPT(struct conn_ws *ws, ws) /* NULL: no WebSocket, or not upgraded yet */
	KEPT(struct mqtt_device *mqtt, mqtt_device) /* NULL: another protocol */
	TRANSIENT(struct opening *opening) /* NULL: it is open */
	/* NULL: nobody; the log names the socket's address still */
	KEPT(struct conn_proxied *proxied, conn.proxied_address)

	KEPT(struct parser parser, input)
	DERIVED(uint32_t wants) /* like parser_wants(), for a kind with its own parser */
	TRANSIENT(uint32_t last_read) /* bytes, as an estimate of the next read */
	KEPT(struct blob *held, input.rest) /* input read but not consumed */
	DERIVED(size_t held_at, held_end)

	KEPT(struct out out, output)
	TRANSIENT(size_t out_ready) /* with CONN_HOLDS_OUTPUT: of out.pending, the bytes before the hold */
	TRANSIENT(size_t batch_left) /* bytes of the write in work; its deadline is write_by */
	TRANSIENT(size_t batch_bytes) /* of them when it began */
	TRANSIENT(uint32_t batch_chunks) /* likewise */
	TRANSIENT(struct mono write_by)

	DERIVED(struct wheel_timer timer) /* at the earliest of ping_at, due_at, write_by and throttle_wake() */
	KEPT(struct mono ping_at, conn.ping_at)
	DERIVED(struct mono due_at) /* end of its patience for authentication, or of itself; 0: none */
	KEPT(struct mono started, conn.started)
	KEPT(struct mono rtt_from, conn.rtt_from)
	KEPT(struct mono active_in, conn.active_in) /* PING, messages, subscriptions */
	KEPT(int64_t rtt_ns, conn.rtt_ns)
	KEPT(int64_t start_wall_ns, conn.start_wall_ns)
	KEPT(int64_t last_wall_ns, conn.last_wall_ns)
	TRANSIENT(uint32_t patience_epoch) /* worker->role_epoch in which it waited in vain */
	TRANSIENT(bool waited_for_role) /* its next message goes, even if others have filled the ring again */
	TRANSIENT(struct mono wait_until) /* of PAUSE_ROLE */
	TRANSIENT(uint64_t mark_open) /* weight of its marks that is not back */
	TRANSIENT(uint32_t mark_number)
	TRANSIENT(uint32_t holds) /* reasons for PAUSE_STALL */
	KEPT(uint32_t pings_out, conn.pings_out)
	DERIVED(int32_t max_payload)

	KEPT(uint64_t in_msgs, conn.in_msgs)
	KEPT(uint64_t in_bytes, conn.in_bytes)
	KEPT(uint64_t out_msgs, conn.out_msgs)
	KEPT(uint64_t out_bytes, conn.out_bytes)
	KEPT(uint64_t stalls, conn.stalls)
	KEPT(struct id_table subs, sub)
	KEPT(uint64_t subs_made, client.subs_made) /* ever */
	TRANSIENT(struct handle leaving) /* the subscription that goes when its marks are back (confirm.h) */
	KEPT(struct conn_labels *labels, client)
	KEPT(struct server_link *link, link) /* NULL: the other end is no server */
	KEPT(struct conn_s2 *s2, s2) /* NULL: not compressed */

	TRANSIENT(struct conn *dirty_next)
	TRANSIENT(struct conn *next, **at) /* in closing, resume or one of the wait lists */
);

static inline const struct listener_settings *
conn_listener(const struct conn *c)
{
	return (&c->worker->settings->listeners[c->listener]);
}

/* conn_access_type - one bit of enum access_type. */
static inline unsigned
conn_access_type(const struct conn *c)
{
	if (c->listener == LISTENER_MQTT && c->ws != NULL)
		return (ACCESS_MQTT_WS);
	if (c->listener == LISTENER_LEAF && c->ws != NULL)
		return (ACCESS_LEAFNODE_WS);
	return (conn_listener(c)->o.access_type);
}

/* mqtt_is_isolated - `$MQTT.>` would expose the MQTT sessions of other users, here or on a linked server, and must not. */
static inline bool
mqtt_is_isolated(const struct worker *w)
{
	return (w->settings->o.mqtt_isolation && (w->settings->o.mqtt_port != 0 || w->shared->links != NULL));
}

/* conn_is_barred - from this subject, for that reason. */
static inline bool
conn_is_barred(const struct conn *c, struct str subject)
{
	return (c->user != NULL && reserved_mqtt(subject) && c->kind->source == MSG_FROM_CLIENT &&
	    mqtt_is_isolated(c->worker));
}

/* conn_type_name - as monitoring and events show it. */
static inline const char *
conn_type_name(const struct conn *c)
{
	if (c->listener == LISTENER_LEAF)
		return ("");
	return (c->listener == LISTENER_MQTT ? "mqtt" : c->ws != NULL ? "websocket" : "nats");
}

/* conn_awaits_upgrade - it is still an HTTP connection, which monitoring does not list. */
static inline bool
conn_awaits_upgrade(const struct conn *c)
{
	return (c->listener == LISTENER_WEBSOCKET && c->ws == NULL);
}

/* conn_io_init - 0; -1: no memory.  conn_io_free - also after that failure, and of a zeroed room. */
int conn_io_init(struct io_room *);
void conn_io_free(struct io_room *);

/* conn_adopt - a fresh socket from the main thread; takes it over.  */
void conn_adopt(struct worker *, const struct local_adopt *);

/* conn_adopt_server - a connection with another server.  It is not in worker->conns, so limits,
 * reloads, lame duck and /connz leave it alone.  NULL: no memory; the socket is still open. */
struct conn *conn_adopt_server(struct worker *, const struct local_adopt *);

/* conn_adopt_dialled - among worker->conns, without opening or login.  NULL: the socket is closed. */
struct conn *conn_adopt_dialled(struct worker *, const struct local_adopt *);

/* conn_adopt_inherited - among worker->conns, without opening, and not logged in.  NULL: the socket is closed. */
struct conn *conn_adopt_inherited(struct worker *, const struct local_adopt *);

/* conn_close - this is the end, for that reason; the first one wins.  Nothing more is parsed. */
void conn_close(struct conn *, enum reason);

/* conn_free - at the end of the worker: whatever still lingers. */
void conn_free(struct conn *);

/* conn_end_turn - really closes what conn_close marked. */
void conn_end_turn(struct worker *);

/* conn_close_random - a connection chosen at random, which `end` closes or spares; false: there is none. */
bool conn_close_random(struct worker *, void (*end)(struct conn *));
void conn_close_all(struct worker *, enum reason);

/* conn_pause, conn_resume - bits of enum conn_pause.  A connection without bits left goes on with
 * what is held of its input at the end of the turn. */
void conn_pause(struct conn *, enum conn_pause, struct mono until);
void conn_resume(struct conn *, enum conn_pause);

/* conn_run_waiting - once a turn: lists whose time or reason is over. */
void conn_run_waiting(struct worker *);

/* conn_on_timer - a connection's wheel timer has fired. */
void conn_on_timer(struct wheel_timer *, void *worker);
void conn_set_timer(struct conn *);

/* conn_list_* - membership in one of the worker's lists. */
void conn_list_add(struct conn_list *, struct conn *);
void conn_list_remove(struct conn *);

/* conn_log - "<ip>:<port> - cid:<n>[ - "v<version>:<lang>:<name>"] - <text>".  conn_log_bytes - a text
 * with any bytes. */
void conn_log(const struct conn *, enum log_level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void conn_log_bytes(const struct conn *, enum log_level, struct str text);

/* conn_log_seldom - with its account behind the text; of one text (fmt) and account once a second. */
void conn_log_seldom(const struct conn *, enum log_level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* conn_ip - textual address of its socket into out[CONN_IP_MAX].  conn_client_ip - of the client,
 * behind a proxy too; conn_client_port likewise. */
#define CONN_IP_MAX 64
void conn_ip(const struct conn *, char *out);
void conn_client_ip(const struct conn *, char *out);
uint16_t conn_client_port(const struct conn *);

/* ---- output (conn_out.c) ---- */

/* conn_room, conn_wrote - n bytes at the end of its output, in one run.  NULL: no memory, the
 * connection is being closed. */
uint8_t *conn_room(struct conn *, size_t n);
void conn_wrote(struct conn *, size_t n);

/* conn_refer - n bytes of a blob.  A long backlog gets a copy, so that it keeps little more alive than counts as pending. */
void conn_refer(struct conn *, struct blob *, size_t at, size_t n);

/* conn_no_memory - closes it: there is none for `what`, which the log is told. */
void conn_no_memory(struct conn *, enum reason, const char *what);

/* conn_put - a few bytes; conn_err - "-ERR '<text>'\r\n"; conn_ok - "+OK\r\n" when verbose. */
void conn_put(struct conn *, const void *, size_t n);
void conn_err(struct conn *, const char *text);
void conn_errf(struct conn *, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void conn_ok(struct conn *);

/*
 * conn_hold_output - what is added from now on is not written until it is released, or the connection closes.
 * conn_held_output - those bytes.  conn_release_output - the first n of them; SIZE_MAX ends the hold.  Not for WebSocket.
 */
void conn_hold_output(struct conn *);
size_t conn_held_output(const struct conn *);
void conn_release_output(struct conn *, size_t n);

/* conn_unwritten - something waits for the socket, be it plain or sealed.  Held output does not. */
bool conn_unwritten(const struct conn *);

/* For the layers below a protocol.  conn_mark_dirty - flush it at the end of the turn.
 * conn_write_raw - like out_write, through S2 and TLS if it has them.
 * conn_write_socket - the same below S2. */
void conn_mark_dirty(struct conn *);
ssize_t conn_write_raw(struct conn *, size_t max);
ssize_t conn_write_socket(struct conn *, size_t max);

/* conn_flush - one write of what waits.  conn_flush_dirty - of all that were written to. */
void conn_flush(struct conn *);
void conn_flush_dirty(struct worker *);

/* conn_class - a name by which other workers know a connection without following the pointer.  Neighbours in memory differ. */
static inline unsigned
conn_class(const struct conn *c)
{
	return ((unsigned)((uintptr_t)c / sizeof(*c) % WORKER_CONN_CLASSES));
}

/* conn_note_backlog - updates the flags by which publishers wait (deliver/stall.h).  A closing connection has neither. */
void conn_note_backlog(struct conn *);

/* conn_write_late - its write deadline passed. */
void conn_write_late(struct conn *);

/* conn_arm - makes the event match what the connection waits for. */
void conn_arm(struct conn *);

#endif
