/*
 * ctl - the control channel: typed messages with descriptors over a SOCK_SEQPACKET socketpair, one
 * between the supervisor and each child, descriptor CTL_FD in the child.
 *
 *	| type u16 | fds u16 | life u32 | payload |	one packet, little endian
 *
 * life is the number of the child's life at both ends: an answer from a buried life is dropped.
 *
 * The life of a child:
 *
 *	supervisor				child
 *	HELLO(stamp, role, life, ...)	   ->
 *	CONFIG(generation) LISTENER* BELL*
 *	RING* ACCOUNTS STORE		   ->	attaches everything
 *	GO				   ->	sandbox_enter(), recover, say interest
 *					   <-	READY
 *	PING(n)				   ->	each second; PONG(n) only when every thread turned
 *	CONFIG(generation)		   ->	reload: keep it beside the one in use
 *					   <-	CONFIG_VALID(generation, "" or why not)
 *	CONFIG_USE | CONFIG_DROP	   ->
 *					   <-	CONFIG_USED(generation): by all its threads
 *	PEER(role, life, state)		   ->	a sibling came, went, or has new rings (RING* before)
 *					   <-	DRAINED(life): the old rings of that front are read
 *					   <-	PEER_FAULT(role, why): replace it, on fresh rings
 *	STOP				   ->
 *					   <-	STOPPED, then exit 0
 */
#ifndef COMMON_CTL_H
#define COMMON_CTL_H

#include <stdbool.h>
#include <stdint.h>

#include "common/message/ctl_list.h"
#include "common/message/frame_list.h"
#include "common/ring/ring.h"
#include "common/base/cursor.h"
#include "common/base/err.h"
#include "common/base/role.h"
#include "common/base/str.h"

#define CTL_FD 3      /* in every child, from exec */
#define CTL_LOG_FD 4  /* the log socket, likewise */

/*
 * Programs work together only if their stamps are equal.  CTL_VERSION grows with every change of
 * the control messages, of keeper_message.h, key_op.h and lookup.h, and of what natsd-js keeps in
 * the memory that STORE hands over.
 *
 * What only the supervisor and the front exchange has CTL_FRONT_VERSION instead, which the front's HELLO
 * adds to the first byte of the stamp.  A front serves the supervisors from CTL_FRONT_OLDEST to its own
 * version, and must send each only what it knows.  docs/internals/restart-front.md lists the versions.
 */
#define CTL_VERSION 12u
#define CTL_STAMP (0x6e000000u | CTL_VERSION << 16 | FRAME_VERSION << 8 | RING_VERSION)
#define CTL_FRONT_VERSION 4u
#define CTL_FRONT_OLDEST 0u
#define CTL_FRONT_STAMP (CTL_STAMP + (CTL_FRONT_VERSION << 24))

/* ctl_front_version - that of the supervisor which sent this stamp; -1: this front cannot serve it. */
int ctl_front_version(uint32_t stamp, struct err *);

#define CTL_FDS_MAX 64

#define CTL_ENUM(NAME, name, code, ...) CTL_##NAME = code,
enum ctl_type { CTL_LIST(CTL_ENUM) };
#undef CTL_ENUM

struct ctl_hello {
	uint32_t stamp;	      /* CTL_STAMP or CTL_FRONT_STAMP; another one is fatal at the receiver */
	uint32_t role;	      /* enum role of the receiver */
	uint64_t natsd_life;  /* random, of the supervisor: first part of ingress numbers */
	uint32_t front_threads;
	uint32_t dev_roles;   /* natsd-js and natsd-raft run, with their development echo */
	uint32_t after_fault; /* a fault signal or the watchdog ended the role's last process */
	uint64_t cid_base;    /* front: connection ids start above it */
	struct str kill_spec; /* killpoint.h; empty in most lives */
};

struct ctl_config { uint32_t generation; };	/* fd: sealed memfd, options.h */

enum ctl_listener {
	CTL_LISTEN_MONITOR = 1,
	CTL_LISTEN_MONITOR_TLS = 2, /* instead of it */
	CTL_LISTEN_CLIENT = 3,	    /* plus an enum listener_id */
};

struct ctl_listener_msg { uint32_t kind; struct str address; };

/*
 * A consumer thread has one bell for all its rings.  owner: the role that waits on it; thread: which
 * of the front's workers, 0 for a hub.  fds: [0] to wait on, [1] to ring.
 */
struct ctl_bell { uint32_t owner; uint32_t thread; };

/* One ring: from role to role; thread: the front's worker at its one end.  fds: [0] the memory,
 * [1] the ring end of the bell of the *other* side. */
struct ctl_ring { uint32_t from; uint32_t to; uint32_t thread; uint32_t peer_life; };

struct ctl_accounts { uint32_t unused; };	/* fd: account_table.h */

#define CTL_UPDATES_BYTES ((size_t)256 << 20)
/* The parts of the shared memory that outlives natsd-js, in this order.  Unused pages cost nothing. */
#define HUB_OUTBOX_BYTES ((size_t)768 << 20)
#define HUB_BLAME_BYTES ((size_t)64 << 10)
#define HUB_SPILL_BYTES ((size_t)1 << 30)
#define HUB_KEPT_BYTES (HUB_OUTBOX_BYTES + HUB_BLAME_BYTES + HUB_SPILL_BYTES)

#define CTL_EXIT_DISK 74 /* the status of a program that a full or failing disk keeps from starting */

enum ctl_store {
	CTL_STORE_VOLATILE = 1, /* a disk in shared memory that outlives natsd-js; from b2547ad6 also a directory */
	CTL_STORE_FILE,		/* the directory <store_dir>/natsd, or the keeper's */
	CTL_STORE_OUTBOX,	/* HUB_KEPT_BYTES of shared memory (shm.h), kept like the first */
	CTL_STORE_UPDATES,	/* CTL_UPDATES_BYTES of shared memory that outlives the front */
	CTL_STORE_KEY_CHANNEL,	/* a socket for private key operations (key_op.h) */
	CTL_STORE_OCSP_DIR,	/* the keeper's directory of OCSP responses about peers */
	CTL_STORE_STAPLE_DIR,	/* and that of staples */
	CTL_STORE_OCSP_LINK,	/* like the next, for those responses */
	CTL_STORE_KEEPER,	/* after GO: a socket between the front and the keeper (keeper_message.h) */
	CTL_STORE_LOOKUP_HOSTS, /* after GO: a socket between the front and natsd-lookup (lookup.h) */
	CTL_STORE_LOOKUP_HTTP,	/* likewise; each belongs to one thread of the front */
	CTL_STORE_LOOKUP_KEY,	/* after GO: natsd-lookup's channel to the key of resolver_tls */
	CTL_STORE_ROOTS,	/* after GO: sealed memory with the system's authorities in PEM */
};

struct ctl_store_msg { uint32_t kind; }; /* fd: see enum ctl_store */
struct ctl_go { uint32_t unused; };
struct ctl_ready { uint32_t lost_links; /* of a front: kept, but ended during the pause */ };
struct ctl_ping { uint64_t number; };
struct ctl_pong { uint64_t number; uint64_t useful; /* records released, answers served */ };
struct ctl_config_valid { uint32_t generation; struct str why; /* empty: it can be used */ };
/* Precedes CONFIG_VALID if the options have `is_plan`, which an earlier release refuses: whom they would affect. */
enum ctl_impact_kind { IMPACT_CLOSED, IMPACT_RECHECKED, IMPACT_SUBSCRIPTIONS, IMPACT_STREAMS, IMPACT_MEMORY_STREAMS,
	IMPACT_KINDS };
#define CTL_IMPACT_NAMES_MAX 1000 /* messages with a name, for one plan */
struct ctl_impact { uint32_t kind; uint64_t count; struct str name; /* of a stream, after its account and a blank; or empty */ };
struct ctl_config_use { uint32_t generation; };
struct ctl_config_drop { uint32_t generation; };
struct ctl_config_used { uint32_t generation; };

enum ctl_peer_state {
	CTL_PEER_STARTING = 1,
	CTL_PEER_UP,
	CTL_PEER_GONE,
	CTL_PEER_WAITING, /* for its next start, which does not follow at once */
	CTL_PEER_OFF, /* it will not come back: drop its rings and its subscriptions */
};

/* ctl_peer_has_ended - no process of it runs or starts, so nothing may wait for its answer. */
static inline bool
ctl_peer_has_ended(uint32_t state)
{
	return (state == CTL_PEER_GONE || state == CTL_PEER_WAITING || state == CTL_PEER_OFF);
}

struct ctl_peer {
	uint32_t role;
	uint32_t life;	   /* how many lives so far */
	uint32_t state;	   /* enum ctl_peer_state */
	uint32_t restarts; /* deaths that were not asked for */
	struct str why;	   /* of the last death: "killed by signal 9", "silent for 5 s", ... */
};

struct ctl_peer_fault { uint32_t role; struct str why; };
struct ctl_lame_duck { uint32_t unused; };
struct ctl_lame_done { uint32_t unused; };
struct ctl_mqtt_stop { uint32_t unused; }; /* close MQTT clients while JetStream can store their Wills */
struct ctl_mqtt_stopped { uint32_t unused; };
struct ctl_lookup_ask { uint32_t unused; }; /* a host name is to be resolved: start natsd-lookup */
/* Before the front is replaced: it makes no new connections, and answers with the number of those that it
 * has.  STOP follows, or a RETIRE with `cancel`, which has no answer. */
struct ctl_retire { uint32_t cancel; };
struct ctl_retiring {
	uint32_t clients, links;
	/* From front version 2 on.  Before, `clients` included those that are opening. */
	uint32_t opening;  /* in their TLS handshake, PROXY header, WebSocket upgrade or greeting as a link */
	uint32_t keepable; /* among the clients: those that an image can hold */
	bool is_early;	   /* it holds messages until natsd-js has started, which no image can */
	uint32_t image_version;
	uint64_t image_bytes; /* for the connections and rings as they are now */
	/* From front version 3 on. */
	uint32_t keepable_links;  /* the links that an image can hold */
	bool has_stalled_devices; /* JetStream does not answer for MQTT clients that are counted as keepable */
	/* From front version 4 on. */
	struct str reasons; /* why the others cannot be kept, with counts, for the operator */
};
/*
 * The hand-over of connections, from front version 2 on (docs/internals/restart-front.md):
 *
 *	the trial	PING -> FIT
 *	the old front	PARCEL STOP -> SOCKETS* PACKED STOPPED
 *	its successor	PARCEL GO SOCKETS* -> PONG* ADOPTED; SERVE -> READY
 *
 * From front version 4 on, each SOCKETS is answered with TAKEN, and at most CTL_SOCKETS_WINDOW are unanswered.
 */
#define CTL_SOCKETS_WINDOW 4u /* OpenBSD allows 703 descriptors in flight on the whole machine */
#define CTL_PARCEL_KEY_BYTES 32u
#define CTL_CLOSES_PER_SECOND 2000u /* of the connections that a hand-over cannot keep */
struct ctl_fit { uint32_t image_version; };
struct ctl_parcel { uint32_t sockets; /* that will follow */ struct str key; }; /* fd: the memory of the image */
struct ctl_sockets { uint32_t unused; };					/* fds: in the order of the image */
struct ctl_taken { uint32_t unused; };
struct ctl_packed { uint32_t closed; /* connections */ };
struct ctl_adopted { uint32_t kept, refused, kept_links; /* among the kept, from front version 3 on */ };
struct ctl_serve { uint32_t unused; };
struct ctl_stop { uint32_t restart; /* 1: a new process takes over; 0: shutdown */ };
struct ctl_stopped { uint32_t unused; };
struct ctl_usage_ask { uint64_t token; };

struct ctl_usage { /* of all processes of this natsd; a jailed front cannot read /proc */
	uint64_t token;
	uint64_t cpu_permille; /* over a second or more; 1000 = one core */
	uint64_t rss_bytes;    /* resident, of all processes */
	uint64_t cpu_ns;
	uint64_t disk_bytes, disk_free_bytes; /* of the file system of file streams; 0, 0: none */
	uint64_t log_dropped; /* lines that the log could not take, since the start */
	bool reload_failed;   /* the last one; from front version 1 on */
	uint32_t outdated;    /* the set of roles that do not run the installed executable; from version 4 on */
	bool gave_up_memory_streams; /* since the last reload; from version 4 on */
};

struct ctl_reload_ask { uint64_t token; }; /* the file again, as SIGHUP would have it */
struct ctl_reloaded { uint64_t token; struct str why; /* it was not taken; empty: it was */ };

/* `file` is the setting `credentials` of a leaf remote.  It only selects one of the configured files.
 * The answer comes with a sealed copy of "<JWT> LF <seed>"; both are empty if the file is unusable. */
struct ctl_creds_ask { struct str file; };
struct ctl_creds { struct str file; };

/* For a front that was confined before a reload added its first leaf remote, and may not connect.
 * The address is encoded as in lookup.h.  The answer comes with a socket on which connect(2) has
 * begun, or has failed with that error number. */
struct ctl_dial_ask { uint64_t token; uint16_t port; struct str address; };
struct ctl_dial { uint64_t token; uint16_t error; };

struct ctl_probe { struct str what; };	/* test builds: try a forbidden act, see sandbox.h */
struct ctl_probed { struct str result; };
struct ctl_cid { uint64_t highest; };	/* so that the next front goes on above it */
/* Nothing is left in the rings with this thread of that dead front: they need not be kept. */
struct ctl_drained { uint32_t peer_life; uint32_t thread; };

/* A received message: type, descriptors (yours to close), payload in the channel's buffer. */
struct ctl_msg {
	uint16_t type;
	uint32_t life;
	struct rd body;
	int fds[CTL_FDS_MAX];
	int nfds;
};

struct ctl; /* one end */

/*
 * ctl_new - takes fd over.  The supervisor says which life of the child it talks to; a child says 0
 * and takes its number from the first message, which must be HELLO.  NULL: no memory.
 */
struct ctl *ctl_new(int fd, enum role self, enum role other, uint32_t life);
void ctl_free(struct ctl *);
int ctl_fd(const struct ctl *);
uint32_t ctl_life(const struct ctl *); /* 0 at a child before HELLO */

/*
 * ctl_recv - one message, without waiting.  1; 0: none now; -1: the other end is gone or broke the
 * rules (sender, size, number of descriptors, another life at the supervisor's end).
 */
int ctl_recv(struct ctl *, struct ctl_msg *, struct err *);
void ctl_msg_close(struct ctl_msg *); /* closes descriptors nobody took (set fds[i] = -1) */

/*
 * ctl_send_<name> - 0; -1: the other end is gone, or more than CTL_KEPT_MAX messages are kept.  Does
 * not wait: what the socket does not take is kept in order and goes out with ctl_flush() when the
 * socket is writable again.  Texts are cut at CTL_TEXT_MAX.  Descriptors stay the caller's, who may close them at once.
 */
#define CTL_KEPT_MAX 4096
int ctl_flush(struct ctl *, struct err *);
bool ctl_wants_write(const struct ctl *);

/* ctl_is_crowded - the kernel has refused the first kept message, since too many descriptors are in flight
 * on the machine.  The socket is writable all the same, so try again after CTL_CROWDED_MS. */
#define CTL_CROWDED_MS 5
bool ctl_is_crowded(const struct ctl *);

const char *ctl_name(uint16_t type); /* "HELLO"; "?" for what is no message */

/* ctl_send - what the typed ones below are made of: n bytes of payload, nfds descriptors. */
int ctl_send(struct ctl *, enum ctl_type, const void *payload, size_t n, const int *fds, int nfds,
    struct err *);

/* The codecs: ctl_send_hello(ctl, &m, fds, err), ctl_get_hello(&msg, &m). */
int ctl_send_hello(struct ctl *, const struct ctl_hello *, struct err *);
int ctl_send_config(struct ctl *, const struct ctl_config *, int fd, struct err *);
int ctl_send_listener(struct ctl *, const struct ctl_listener_msg *, int fd, struct err *);
int ctl_send_bell(struct ctl *, const struct ctl_bell *, int wait_fd, int ring_fd, struct err *);
int ctl_send_ring(struct ctl *, const struct ctl_ring *, int memory_fd, int bell_fd, struct err *);
int ctl_send_accounts(struct ctl *, const struct ctl_accounts *, int fd, struct err *);
int ctl_send_store(struct ctl *, const struct ctl_store_msg *, int fd, struct err *);
int ctl_send_creds(struct ctl *, const struct ctl_creds *, int fd, struct err *);
int ctl_send_dial(struct ctl *, const struct ctl_dial *, int fd, struct err *);
int ctl_send_parcel(struct ctl *, const struct ctl_parcel *, int fd, struct err *);
int ctl_send_sockets(struct ctl *, const int *fds, int nfds, struct err *);
int ctl_send_retiring_to(int front_version, struct ctl *, const struct ctl_retiring *, struct err *);
int ctl_send_adopted_2(struct ctl *, const struct ctl_adopted *, struct err *); /* to a supervisor of front version 2 */
#define CTL_SEND_PLAIN(name) int ctl_send_##name(struct ctl *, const struct ctl_##name *, struct err *)
CTL_SEND_PLAIN(go);
CTL_SEND_PLAIN(ready);
CTL_SEND_PLAIN(ping);
CTL_SEND_PLAIN(pong);
CTL_SEND_PLAIN(config_valid);
CTL_SEND_PLAIN(impact);
CTL_SEND_PLAIN(config_use);
CTL_SEND_PLAIN(config_used);
CTL_SEND_PLAIN(config_drop);
CTL_SEND_PLAIN(peer);
CTL_SEND_PLAIN(peer_fault);
CTL_SEND_PLAIN(lame_duck);
CTL_SEND_PLAIN(lame_done);
CTL_SEND_PLAIN(mqtt_stop);
CTL_SEND_PLAIN(mqtt_stopped);
CTL_SEND_PLAIN(lookup_ask);
CTL_SEND_PLAIN(creds_ask);
CTL_SEND_PLAIN(dial_ask);
CTL_SEND_PLAIN(retire);
CTL_SEND_PLAIN(retiring);
CTL_SEND_PLAIN(fit);
CTL_SEND_PLAIN(packed);
CTL_SEND_PLAIN(adopted);
CTL_SEND_PLAIN(serve);
CTL_SEND_PLAIN(taken);
CTL_SEND_PLAIN(stop);
CTL_SEND_PLAIN(stopped);
CTL_SEND_PLAIN(usage_ask);
CTL_SEND_PLAIN(usage);
CTL_SEND_PLAIN(reload_ask);
CTL_SEND_PLAIN(reloaded);
CTL_SEND_PLAIN(probe);
CTL_SEND_PLAIN(probed);
CTL_SEND_PLAIN(cid);
CTL_SEND_PLAIN(drained);
#undef CTL_SEND_PLAIN

/* ctl_get_<name> - decodes msg->body, which it leaves alone; insists on its end, refuses values out
 * of range.  Strings are borrowed until the next ctl_recv.  0; -1. */
#define CTL_GET(name) int ctl_get_##name(struct ctl_msg *, struct ctl_##name *)
CTL_GET(hello);
CTL_GET(config);
int ctl_get_listener(struct ctl_msg *, struct ctl_listener_msg *);
CTL_GET(bell);
CTL_GET(ring);
CTL_GET(accounts);
int ctl_get_store(struct ctl_msg *, struct ctl_store_msg *);
CTL_GET(go);
CTL_GET(ready);
CTL_GET(ping);
CTL_GET(pong);
CTL_GET(config_valid);
CTL_GET(impact);
CTL_GET(config_use);
CTL_GET(config_used);
CTL_GET(config_drop);
CTL_GET(peer);
CTL_GET(peer_fault);
CTL_GET(lame_duck);
CTL_GET(lame_done);
CTL_GET(mqtt_stop);
CTL_GET(mqtt_stopped);
CTL_GET(lookup_ask);
CTL_GET(creds_ask);
CTL_GET(creds);
CTL_GET(dial_ask);
CTL_GET(dial);
CTL_GET(retire);
CTL_GET(retiring);
CTL_GET(fit);
CTL_GET(parcel);
CTL_GET(sockets);
CTL_GET(packed);
CTL_GET(adopted);
CTL_GET(serve);
CTL_GET(taken);
CTL_GET(stop);
CTL_GET(stopped);
CTL_GET(usage_ask);
CTL_GET(usage);
int ctl_get_usage_of(int front_version, struct ctl_msg *, struct ctl_usage *);
CTL_GET(reload_ask);
CTL_GET(reloaded);
CTL_GET(probe);
CTL_GET(probed);
CTL_GET(cid);
CTL_GET(drained);
#undef CTL_GET

#endif
