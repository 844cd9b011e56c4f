#include "config.h"

#include "common/message/ctl_codec.h"
#include "common/options/listener.h"
#include "common/message/lookup.h"

#define FRONT_THREADS_MAX 256u

/* A text that is too long is cut: better a short reason than none. */
static void
put_text(struct wr *out, struct str text)
{
	if (text.n > CTL_TEXT_MAX)
		text.n = CTL_TEXT_MAX;
	wr_str16(out, text);
}

static bool
is_child(uint32_t role)
{
	return (role == ROLE_FRONT || role == ROLE_JS || role == ROLE_RAFT || role == ROLE_KEEPER ||
	    role == ROLE_LOOKUP);
}

/* Messages of one number that says nothing yet. */
#define UNUSED(NAME, name)						\
	static void							\
	put_##name(struct wr *out, const struct ctl_##name *m)		\
	{								\
		wr_u32(out, m->unused);					\
	}								\
									\
	static bool							\
	get_##name(struct rd *in, struct ctl_##name *m)			\
	{								\
		m->unused = rd_u32(in);					\
		return (true);						\
	}
UNUSED(ACCOUNTS, accounts)
UNUSED(GO, go)
UNUSED(LAME_DUCK, lame_duck)
UNUSED(LAME_DONE, lame_done)
UNUSED(MQTT_STOP, mqtt_stop)
UNUSED(MQTT_STOPPED, mqtt_stopped)
UNUSED(LOOKUP_ASK, lookup_ask)
UNUSED(STOPPED, stopped)
UNUSED(SERVE, serve)
UNUSED(TAKEN, taken)
#undef UNUSED
PLAIN(GO, go)
PLAIN(LAME_DUCK, lame_duck)
PLAIN(LAME_DONE, lame_done)
PLAIN(MQTT_STOP, mqtt_stop)
PLAIN(MQTT_STOPPED, mqtt_stopped)
PLAIN(LOOKUP_ASK, lookup_ask)
PLAIN(STOPPED, stopped)
PLAIN(SERVE, serve)
PLAIN(TAKEN, taken)
GETTER(accounts, ctl_accounts)

/* ---- STOP ---- */

static void
put_stop(struct wr *out, const struct ctl_stop *m)
{
	wr_u32(out, m->restart);
}

static bool
get_stop(struct rd *in, struct ctl_stop *m)
{
	m->restart = rd_u32(in);
	return (m->restart <= 1);
}

PLAIN(STOP, stop)

/* ---- HELLO ---- */

int
ctl_front_version(uint32_t stamp, struct err *e)
{
	int version = (int)(stamp >> 24) - (int)(CTL_STAMP >> 24);

	if (((stamp ^ CTL_STAMP) & 0xffffffu) != 0)
		return (err_set(e, "the supervisor is of another build (%08x, we %08x): restart the whole server",
		    stamp, CTL_FRONT_STAMP));
	if (version < (int)CTL_FRONT_OLDEST || version > (int)CTL_FRONT_VERSION)
		return (err_set(e, "the supervisor has version %d of their messages, and this program knows %u to %u: "
		    "restart the whole server", version, CTL_FRONT_OLDEST, CTL_FRONT_VERSION));
	return (version);
}

static void
put_hello(struct wr *out, const struct ctl_hello *m)
{
	wr_u32(out, m->stamp);
	wr_u32(out, m->role);
	wr_u64(out, m->natsd_life);
	wr_u32(out, m->front_threads);
	wr_u32(out, m->dev_roles);
	wr_u32(out, m->after_fault);
	wr_u64(out, m->cid_base);
	put_text(out, m->kill_spec);
}

static bool
get_hello(struct rd *in, struct ctl_hello *m)
{
	m->stamp = rd_u32(in);
	m->role = rd_u32(in);
	m->natsd_life = rd_u64(in);
	m->front_threads = rd_u32(in);
	m->dev_roles = rd_u32(in);
	m->after_fault = rd_u32(in);
	m->cid_base = rd_u64(in);
	m->kill_spec = rd_str16(in);
	return (is_child(m->role) && m->front_threads >= 1 &&
	    m->front_threads <= FRONT_THREADS_MAX && m->dev_roles <= 1);
}

PLAIN(HELLO, hello)

/* ---- CONFIG, CONFIG_VALID, CONFIG_USE, CONFIG_DROP, CONFIG_USED ---- */

#define GENERATION(name)						\
	static void							\
	put_##name(struct wr *out, const struct ctl_##name *m)		\
	{								\
		wr_u32(out, m->generation);				\
	}								\
									\
	static bool							\
	get_##name(struct rd *in, struct ctl_##name *m)			\
	{								\
		m->generation = rd_u32(in);				\
		return (m->generation > 0);				\
	}
GENERATION(config)
GENERATION(config_use)
GENERATION(config_drop)
GENERATION(config_used)
#undef GENERATION
PLAIN(CONFIG_USE, config_use)
PLAIN(CONFIG_DROP, config_drop)
PLAIN(CONFIG_USED, config_used)

int
ctl_send_config(struct ctl *ctl, const struct ctl_config *m, int fd, struct err *err)
{
	uint8_t bytes[BUFFER_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	put_config(&out, m);
	return (send_payload(ctl, CTL_CONFIG, &out, &fd, 1, err));
}

GETTER(config, ctl_config)

static void
put_config_valid(struct wr *out, const struct ctl_config_valid *m)
{
	wr_u32(out, m->generation);
	put_text(out, m->why);
}

static bool
get_config_valid(struct rd *in, struct ctl_config_valid *m)
{
	m->generation = rd_u32(in);
	m->why = rd_str16(in);
	return (m->generation > 0);
}

PLAIN(CONFIG_VALID, config_valid)

/* ---- IMPACT ---- */

static void
put_impact(struct wr *out, const struct ctl_impact *m)
{
	wr_u32(out, m->kind);
	wr_u64(out, m->count);
	put_text(out, m->name);
}

static bool
get_impact(struct rd *in, struct ctl_impact *m)
{
	m->kind = rd_u32(in);
	m->count = rd_u64(in);
	m->name = rd_str16(in);
	return (m->kind < IMPACT_KINDS);
}

PLAIN(IMPACT, impact)

/* ---- LISTENER ---- */

static void
put_listener(struct wr *out, const struct ctl_listener_msg *m)
{
	wr_u32(out, m->kind);
	put_text(out, m->address);
}

static bool
get_listener(struct rd *in, struct ctl_listener_msg *m)
{
	m->kind = rd_u32(in);
	m->address = rd_str16(in);
	return (m->kind >= CTL_LISTEN_MONITOR && m->kind < (uint32_t)CTL_LISTEN_CLIENT + LISTENER_COUNT);
}

int
ctl_send_listener(struct ctl *ctl, const struct ctl_listener_msg *m, int fd, struct err *err)
{
	uint8_t bytes[BUFFER_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	put_listener(&out, m);
	return (send_payload(ctl, CTL_LISTENER, &out, &fd, 1, err));
}

GETTER(listener, ctl_listener_msg)

/* ---- BELL ---- */

static void
put_bell(struct wr *out, const struct ctl_bell *m)
{
	wr_u32(out, m->owner);
	wr_u32(out, m->thread);
}

static bool
get_bell(struct rd *in, struct ctl_bell *m)
{
	m->owner = rd_u32(in);
	m->thread = rd_u32(in);
	return (is_child(m->owner) && m->thread < FRONT_THREADS_MAX);
}

int
ctl_send_bell(struct ctl *ctl, const struct ctl_bell *m, int wait_fd, int ring_fd, struct err *err)
{
	uint8_t bytes[BUFFER_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	put_bell(&out, m);
	return (send_payload(ctl, CTL_BELL, &out, (int[]){ wait_fd, ring_fd }, 2, err));
}

GETTER(bell, ctl_bell)

/* ---- RING ---- */

static void
put_ring(struct wr *out, const struct ctl_ring *m)
{
	wr_u32(out, m->from);
	wr_u32(out, m->to);
	wr_u32(out, m->thread);
	wr_u32(out, m->peer_life);
}

static bool
get_ring(struct rd *in, struct ctl_ring *m)
{
	m->from = rd_u32(in);
	m->to = rd_u32(in);
	m->thread = rd_u32(in);
	m->peer_life = rd_u32(in);
	return (is_child(m->from) && is_child(m->to) && m->from != m->to &&
	    m->thread < FRONT_THREADS_MAX);
}

int
ctl_send_ring(struct ctl *ctl, const struct ctl_ring *m, int memory_fd, int bell_fd,
    struct err *err)
{
	uint8_t bytes[BUFFER_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	put_ring(&out, m);
	return (send_payload(ctl, CTL_RING, &out, (int[]){ memory_fd, bell_fd }, 2, err));
}

GETTER(ring, ctl_ring)

/* ---- ACCOUNTS, STORE ---- */

int
ctl_send_accounts(struct ctl *ctl, const struct ctl_accounts *m, int fd, struct err *err)
{
	uint8_t bytes[BUFFER_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	put_accounts(&out, m);
	return (send_payload(ctl, CTL_ACCOUNTS, &out, &fd, 1, err));
}

static void
put_store(struct wr *out, const struct ctl_store_msg *m)
{
	wr_u32(out, m->kind);
}

static bool
get_store(struct rd *in, struct ctl_store_msg *m)
{
	m->kind = rd_u32(in);
	return (m->kind >= CTL_STORE_VOLATILE && m->kind <= CTL_STORE_ROOTS);
}

int
ctl_send_store(struct ctl *ctl, const struct ctl_store_msg *m, int fd, struct err *err)
{
	uint8_t bytes[BUFFER_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	put_store(&out, m);
	return (send_payload(ctl, CTL_STORE, &out, &fd, 1, err));
}

GETTER(store, ctl_store_msg)

/* ---- PING, PONG ---- */

static void
put_ping(struct wr *out, const struct ctl_ping *m)
{
	wr_u64(out, m->number);
}

static bool
get_ping(struct rd *in, struct ctl_ping *m)
{
	m->number = rd_u64(in);
	return (true);
}

PLAIN(PING, ping)

static void
put_pong(struct wr *out, const struct ctl_pong *m)
{
	wr_u64(out, m->number);
	wr_u64(out, m->useful);
}

static bool
get_pong(struct rd *in, struct ctl_pong *m)
{
	m->number = rd_u64(in);
	m->useful = rd_u64(in);
	return (true);
}

PLAIN(PONG, pong)

/* ---- PEER, PEER_FAULT ---- */

static void
put_peer(struct wr *out, const struct ctl_peer *m)
{
	wr_u32(out, m->role);
	wr_u32(out, m->life);
	wr_u32(out, m->state);
	wr_u32(out, m->restarts);
	put_text(out, m->why);
}

static bool
get_peer(struct rd *in, struct ctl_peer *m)
{
	m->role = rd_u32(in);
	m->life = rd_u32(in);
	m->state = rd_u32(in);
	m->restarts = rd_u32(in);
	m->why = rd_str16(in);
	return (is_child(m->role) && m->state >= CTL_PEER_STARTING && m->state <= CTL_PEER_OFF);
}

PLAIN(PEER, peer)

static void
put_peer_fault(struct wr *out, const struct ctl_peer_fault *m)
{
	wr_u32(out, m->role);
	put_text(out, m->why);
}

static bool
get_peer_fault(struct rd *in, struct ctl_peer_fault *m)
{
	m->role = rd_u32(in);
	m->why = rd_str16(in);
	return (is_child(m->role));
}

PLAIN(PEER_FAULT, peer_fault)

/* ---- USAGE_ASK, USAGE ---- */

static void
put_usage_ask(struct wr *out, const struct ctl_usage_ask *m)
{
	wr_u64(out, m->token);
}

static bool
get_usage_ask(struct rd *in, struct ctl_usage_ask *m)
{
	m->token = rd_u64(in);
	return (true);
}

PLAIN(USAGE_ASK, usage_ask)

static void
put_reload_ask(struct wr *out, const struct ctl_reload_ask *m)
{
	wr_u64(out, m->token);
}

static bool
get_reload_ask(struct rd *in, struct ctl_reload_ask *m)
{
	m->token = rd_u64(in);
	return (true);
}

PLAIN(RELOAD_ASK, reload_ask)

static void
put_reloaded(struct wr *out, const struct ctl_reloaded *m)
{
	wr_u64(out, m->token);
	put_text(out, m->why);
}

static bool
get_reloaded(struct rd *in, struct ctl_reloaded *m)
{
	m->token = rd_u64(in);
	m->why = rd_str16(in);
	return (true);
}

PLAIN(RELOADED, reloaded)

static void
put_creds_ask(struct wr *out, const struct ctl_creds_ask *m)
{
	put_text(out, m->file);
}

static bool
get_creds_ask(struct rd *in, struct ctl_creds_ask *m)
{
	m->file = rd_str16(in);
	return (true);
}

PLAIN(CREDS_ASK, creds_ask)

int
ctl_send_creds(struct ctl *ctl, const struct ctl_creds *m, int fd, struct err *err)
{
	uint8_t bytes[sizeof(uint16_t) + CTL_TEXT_MAX];
	struct wr out = wr_of(bytes, sizeof(bytes));

	put_text(&out, m->file);
	return (send_payload(ctl, CTL_CREDS, &out, &fd, 1, err));
}

static bool
get_creds(struct rd *in, struct ctl_creds *m)
{
	m->file = rd_str16(in);
	return (true);
}

GETTER(creds, ctl_creds)

static void
put_dial_ask(struct wr *out, const struct ctl_dial_ask *m)
{
	wr_u64(out, m->token);
	wr_u16(out, m->port);
	wr_bytes(out, m->address.p, m->address.n);
}

static bool
get_dial_ask(struct rd *in, struct ctl_dial_ask *m)
{
	m->token = rd_u64(in);
	m->port = rd_u16(in);
	m->address = rd_bytes(in, LOOKUP_ADDRESS_BYTES);
	return (true);
}

PLAIN(DIAL_ASK, dial_ask)

int
ctl_send_dial(struct ctl *ctl, const struct ctl_dial *m, int fd, struct err *err)
{
	uint8_t bytes[sizeof(m->token) + sizeof(m->error)];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_u64(&out, m->token);
	wr_u16(&out, m->error);
	return (send_payload(ctl, CTL_DIAL, &out, &fd, 1, err));
}

static bool
get_dial(struct rd *in, struct ctl_dial *m)
{
	m->token = rd_u64(in);
	m->error = rd_u16(in);
	return (true);
}

GETTER(dial, ctl_dial)

static void
put_usage(struct wr *out, const struct ctl_usage *m)
{
	wr_u64(out, m->token);
	wr_u64(out, m->cpu_permille);
	wr_u64(out, m->rss_bytes);
	wr_u64(out, m->cpu_ns);
	wr_u64(out, m->log_dropped);
	wr_u64(out, m->disk_bytes);
	wr_u64(out, m->disk_free_bytes);
	wr_u8(out, m->reload_failed);
	wr_u32(out, m->outdated);
	wr_u8(out, m->gave_up_memory_streams);
}

static bool
read_usage(int front_version, struct rd *in, struct ctl_usage *m)
{
	m->token = rd_u64(in);
	m->cpu_permille = rd_u64(in);
	m->rss_bytes = rd_u64(in);
	m->cpu_ns = rd_u64(in);
	m->log_dropped = rd_u64(in);
	m->disk_bytes = rd_u64(in);
	m->disk_free_bytes = rd_u64(in);
	m->reload_failed = front_version >= 1 && rd_u8(in) != 0;
	m->outdated = front_version >= 4 ? rd_u32(in) : 0;
	m->gave_up_memory_streams = front_version >= 4 && rd_u8(in) != 0;
	return (true);
}

int
ctl_get_usage_of(int front_version, struct ctl_msg *msg, struct ctl_usage *m)
{
	struct rd in = msg->body;

	return (read_usage(front_version, &in, m) && rd_end(&in) == 0 ? 0 : -1);
}

static bool
get_usage(struct rd *in, struct ctl_usage *m)
{
	return (read_usage(CTL_FRONT_VERSION, in, m));
}

PLAIN(USAGE, usage)

/* ---- PROBE, PROBED ---- */

static void
put_probe(struct wr *out, const struct ctl_probe *m)
{
	put_text(out, m->what);
}

static bool
get_probe(struct rd *in, struct ctl_probe *m)
{
	m->what = rd_str16(in);
	return (true);
}

PLAIN(PROBE, probe)

static void
put_probed(struct wr *out, const struct ctl_probed *m)
{
	put_text(out, m->result);
}

static bool
get_probed(struct rd *in, struct ctl_probed *m)
{
	m->result = rd_str16(in);
	return (true);
}

PLAIN(PROBED, probed)

/* ---- CID ---- */

static void
put_cid(struct wr *out, const struct ctl_cid *m)
{
	wr_u64(out, m->highest);
}

static bool
get_cid(struct rd *in, struct ctl_cid *m)
{
	m->highest = rd_u64(in);
	return (true);
}

PLAIN(CID, cid)

/* ---- DRAINED ---- */

static void
put_drained(struct wr *out, const struct ctl_drained *m)
{
	wr_u32(out, m->peer_life);
	wr_u32(out, m->thread);
}

static bool
get_drained(struct rd *in, struct ctl_drained *m)
{
	m->peer_life = rd_u32(in);
	m->thread = rd_u32(in);
	return (m->thread < FRONT_THREADS_MAX);
}

PLAIN(DRAINED, drained)
