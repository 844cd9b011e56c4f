/* start_server - the phases that make a running server, and what happens to it later. */
#include "config.h"

#include <sys/resource.h>
#include <sys/stat.h>

#include <event2/event.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/version.h"
#include "common/options/access.h"
#include "common/ring/shm.h"
#include "common/text/address.h"
#include "common/text/duration.h"
#include "common/base/cores.h"
#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/base/mono.h"
#include "common/options/tls_options.h"
#include "common/sandbox/sandbox.h"
#include "natsd-supervisor/children/cgroup.h"
#include "natsd-supervisor/config/cautions.h"
#include "natsd-supervisor/config/features.h"
#include "natsd-supervisor/config/gateway_rules.h"
#include "natsd-supervisor/config/jetstream_rules.h"
#include "natsd-supervisor/config/leaf.h"
#include "natsd-supervisor/config/options_load.h"
#include "natsd-supervisor/notify.h"
#include "natsd-supervisor/reload.h"
#include "natsd-supervisor/requests.h"
#include "natsd-supervisor/server.h"
#include "natsd-supervisor/signals.h"
#include "natsd-supervisor/start.h"
#include "natsd-supervisor/tls_watch.h"
#include "natsd-supervisor/children/wrapper.h"
#include "natsd-supervisor/config/operator.h"

#define PAYLOAD_FRIENDLY (8 << 20)
#define CHORES_END_MS 5000
#define LAME_DUCK_SPARE_US 30000000 /* for the shutdown that follows it */

/* ---- the process ---- */

/* A daemon started with a closed stdin would give that number to a socket. */
static void
open_standard_fds(void)
{
	struct stat st;

	for (int fd = 0; fd <= 2; fd++)
		if (fstat(fd, &st) != 0 && open("/dev/null", O_RDWR) != fd)
			_exit(1);
}

static void
set_limits(void)
{
	struct rlimit limit;

	(void)setrlimit(RLIMIT_CORE, &(struct rlimit){ 0, 0 }); /* a core file would have every secret */
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &limit); /* the soft one stays, then: fewer connections */
}

static int64_t
default_threads(const struct options *o)
{
	return (cgroup_workers(o->processors, o->jetstream ? cgroup_memory(CGROUP_MEMBERSHIP, CGROUP_ROOT) : UINT64_MAX));
}

/* All programs size their threads by these numbers: only the supervisor can read the quota. */
static void
count_processors(struct server *s)
{
	struct options *o = &s->options;

	s->cores = cores_usable();
	s->quota = cgroup_quota(CGROUP_MEMBERSHIP, CGROUP_ROOT);
	o->processors = (int64_t)cgroup_processors(s->cores, s->quota);
	if (o->front_threads == 0)
		o->front_threads = default_threads(o);
	o->can_poll = cgroup_can_poll(s->cores, s->quota, (uint64_t)o->front_threads, o->jetstream);
}

/* While there is nobody to act on them, signals wait: they neither end us half started nor half
 * stopped. */
static void
hold_signals(int how)
{
	static const int held[] = { SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2 };
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < sizeof(held) / sizeof(held[0]); i++)
		sigaddset(&set, held[i]);
	pthread_sigmask(how, &set, NULL);
}

void
start_process(struct server *s)
{
	struct sigaction ignore = { .sa_handler = SIG_IGN };
	struct err e;

	hold_signals(SIG_BLOCK);
	open_standard_fds();
	set_limits();
	sigaction(SIGPIPE, &ignore, NULL);
	sigaction(SIGXFSZ, &ignore, NULL); /* the call fails instead, and its error is logged */
	notify_init();
	s->start_wall_ns = wall_now().ns;
	for (size_t i = 0; i < LISTENER_COUNT; i++)
		s->listeners[i] = LISTENER_NONE;
	s->monitor = LISTENER_NONE;
	s->storage = STORAGE_CLOSED;
	count_processors(s);
	if ((s->base = event_base_new()) == NULL)
		fatal("event loop: out of memory");
	if ((s->chores = chores_new(s->base, &e)) == NULL)
		fatal("%s", e.text);
}

/* There is no log yet to say it in. */
static void
refuse_log(const char *what, const struct err *e)
{
	time_t now = time(NULL);
	struct tm tm;
	char text[32] = "";

	if (localtime_r(&now, &tm) != NULL)
		strftime(text, sizeof(text), "%Y/%m/%d %H:%M:%S ", &tm);
	fprintf(stderr, "%serror %s: %s\n", text, what, e->text);
	exit(1);
}

void
start_log(struct server *s)
{
	struct logfile_options o;
	struct logfile *file;
	struct err e;

	server_log_options(&s->options, &o);
	if ((file = logfile_open(&o, &e)) == NULL)
		refuse_log(o.path[0] != '\0' ? "opening file" : "connecting to syslog", &e);
	if ((s->logqueue = logqueue_new(file, &e)) == NULL ||
	    (s->log = logserver_new(s->base, s->logqueue, &e)) == NULL)
		fatal("%s", e.text);
	options_set_log(&s->options);
}

/* ---- who and where ---- */

static void
log_missing_protections(void)
{
	const char *missing = sandbox_missing();

	if (geteuid() == 0 && !sandbox_separates_users())
		log_warn("All programs stay root: users of their own need CAP_SETUID, CAP_SETGID, "
		    "CAP_SYS_CHROOT and more than one uid");
	else if (!sandbox_separates_users())
		log_info("All programs run as uid %u without a chroot: users of their own need a "
		    "start as root", (unsigned)geteuid());
	if (missing != NULL)
		log_warn("The sandbox is incomplete: %s", missing);
	if (shm_disk() != NULL)
		log_warn("Messages, passwords and keys pass through unlinked files on the disk of %s; "
		    "mount an mfs there to keep them in memory", shm_disk());
}

/* The lines that tools and people look for, in nats-server's order (client.md 18.6). */
static void
log_banner(const struct server *s)
{
	const struct options *o = &s->options;

	log_info("Starting nats-server");
	log_info("  Version:  %s", NATS_VERSION);
	log_info("  Git:      [%s]", version_commit[0] != '\0' ? version_commit : "not set");
	log_debug("  Go build: c23 %s", __VERSION__);
	log_info("  natsd:    %s", PACKAGE_VERSION);
	log_info("  Name:     %s", o->server_name[0] != '\0' ? o->server_name : s->identity.server_id);
	log_info("  ID:       %s", s->identity.server_id);
	features_log_start(o);
	operator_log_start(o);
	if (!access_required(o->access) && !options_operator_mode(o) && o->callout_issuer[0] == '\0')
		log_info("Authentication is off: every client is let in");
	log_missing_protections();
	cautions_lines(buf_str(&s->cautions), cautions_log);
	cautions_logins(o, cautions_log);
	cautions_inert(o, cautions_log);
	cautions_certificates(o, cautions_log);
	log_debug("Usable processors: %lld", (long long)o->processors);
	if (o->busy_poll && !o->can_poll)
		log_debug("Threads do not poll: there is one processor, or too low a CPU quota");
	if (access_warns(o))
		log_warn("Plaintext passwords detected, use nkeys or bcrypt");
	if (s->cli.config != NULL)
		log_info("Using configuration file: %s (%s)", s->cli.config, o->config_digest);
	if (o->max_payload > PAYLOAD_FRIENDLY)
		log_warn("Maximum payloads over 8.00 MB are generally discouraged and could lead to poor "
		    "performance");
}

/* Tools read the ports file as soon as the log says that the server is ready. */
static void
on_files_settled(struct server *s)
{
	if (s->programs_up && !s->ready && !s->stopping) {
		s->ready = true;
		log_info("Server is ready");
		notify_send("READY=1");
		reload_release(s);
	}
	reload_files_settled(s);
}

void
start_identity(struct server *s)
{
	struct err e;

	if (identity_make(&s->identity, &e) != 0)
		fatal("%s", e.text);
	log_banner(s);
	buf_free(&s->cautions);
	if (run_files_start(s, on_files_settled, &e) != 0)
		fatal("Could not write pidfile: %s", e.text);
}

static void
start_monitor(struct server *s)
{
	const struct options *o = &s->options;
	bool tls = o->https_port != 0;
	struct err e;

	if (options_check_monitor(o, &e) != 0)
		fatal("Can't start monitoring: %s", e.text);
	if (o->http_port == 0 && !tls)
		return;
	if (listen_open(&s->monitor, o->http_host, tls ? o->https_port : o->http_port, &e) != 0)
		fatal("Can't start monitoring: can't listen to the monitor port: %s", e.text);
	s->monitor.scheme = tls ? "https" : "http";
	log_info("Starting %s monitor on %s", s->monitor.scheme, s->monitor.address);
}

/* What a client has to expect there. */
static void
log_client_listener(const struct server *s)
{
	const struct options *o = &s->options;
	bool strict = o->tls != NULL && o->tls->first && o->tls->first_delay_ns == 0;

	log_info("Listening for client connections on %s", s->listeners[LISTENER_CLIENT].address);
	if (o->proxy_protocol)
		log_info("PROXY protocol enabled for client connections");
	if (o->tls != NULL)
		log_info("TLS %s for client connections",
		    o->allow_non_tls && !strict ? "available" : "required");
	if (strict)
		log_warn("Clients that are not using \"TLS Handshake First\" option will fail to "
		    "connect");
}

static void
start_cluster(struct server *s)
{
	struct listener *l = &s->listeners[LISTENER_ROUTE];
	struct options *o = &s->options;
	struct err e;

	if (o->cluster_port == 0)
		return;
	if (listen_open(l, o->cluster_host, o->cluster_port, &e) != 0)
		fatal("Error listening on router port: %lld - %s", (long long)o->cluster_port, e.text);
	o->cluster_port = l->port;
	l->scheme = "nats";
	if (o->cluster_name[0] != '\0')
		log_info("Cluster name is %s", o->cluster_name);
	log_info("Listening for route connections on %s", l->address);
}

static void
start_gateway(struct server *s)
{
	struct listener *l = &s->listeners[LISTENER_GATEWAY];
	struct options *o = &s->options;
	struct err e;

	if (o->gateway_port == 0)
		return;
	if (listen_open(l, o->gateway_host, o->gateway_port, &e) != 0)
		fatal("Error listening on gateway port: %lld - %s", (long long)o->gateway_port, e.text);
	o->gateway_port = l->port;
	log_info("Gateway name is %s", o->gateway_name);
	log_info("Listening for gateways connections on %s", l->address);
	if (gateway_is_insecure(o))
		log_warn("TLS certificate chain and hostname of solicited gateways will not be "
			 "verified. DO NOT USE IN PRODUCTION!");
}

static void
start_websocket(struct server *s)
{
	struct listener *l = &s->listeners[LISTENER_WEBSOCKET];
	struct options *o = &s->options;
	struct str host;
	struct err e;
	int64_t port;

	if (o->ws_port == 0)
		return;
	if (o->ws_advertise[0] != '\0' &&
	    address_told(str_of(o->ws_advertise), o->ws_port, &host, &port, &e) != 0)
		fatal("Unable to get websocket connect URLs: %s", e.text);
	if (listen_open(l, o->ws_host, o->ws_port, &e) != 0)
		fatal("Unable to listen for websocket connections: %s", e.text);
	o->ws_port = l->port;
	l->scheme = o->ws_tls != NULL ? "wss" : "ws";
	log_info("Listening for websocket clients on %s://%s", l->scheme, l->address);
	if (o->ws_tls == NULL)
		log_warn("Websocket not configured with TLS. DO NOT USE IN PRODUCTION!");
}

static void
start_mqtt(struct server *s)
{
	struct listener *l = &s->listeners[LISTENER_MQTT];
	struct options *o = &s->options;
	struct err e;

	if (o->mqtt_port == 0)
		return;
	if (listen_open(l, o->mqtt_host, o->mqtt_port, &e) != 0)
		fatal("Unable to listen for MQTT connections: %s", e.text);
	o->mqtt_port = l->port;
	l->scheme = o->mqtt_tls != NULL ? "tls" : "mqtt";
	log_info("Listening for MQTT clients on %s://%s", l->scheme, l->address);
}

static void
start_leafnodes(struct server *s)
{
	struct listener *l = &s->listeners[LISTENER_LEAF];
	struct options *o = &s->options;
	struct err e;

	leaf_read_credentials(o);
	leaf_log_warnings(o);
	if (o->leaf_port == 0)
		return;
	if (listen_open(l, o->leaf_host, o->leaf_port, &e) != 0)
		fatal("Error listening on leafnode port: %lld - %s", (long long)o->leaf_port, e.text);
	o->leaf_port = l->port;
	l->scheme = o->leaf_tls != NULL ? "tls" : "nats";
	log_info("Listening for leafnode connections on %s", l->address);
}

static void
start_unix_socket(struct server *s)
{
	struct listener *l = &s->listeners[LISTENER_UNIX];
	struct err e;

	if (s->options.unix_path[0] == '\0')
		return;
	if (listen_unix_open(l, &s->options, &e) == 0)
		log_info("Listening for client connections on the Unix-domain socket %s", l->address);
	else if (s->earlier_socket.len > 0) /* the option stays, and refuses logins by name alone */
		log_warn(STR_FMT ": \"unix_socket\" in an earlier natsd block is ignored: %s",
		    STR_ARG(buf_str(&s->earlier_socket)), e.text);
	else
		fatal("Unable to listen for local connections: %s", e.text);
}

static void
remove_socket(void *listener)
{
	listen_unix_close(listener);
}

static void
on_socket_removed(void *listener)
{
	(void)listener;
}

static void
close_listeners(struct server *s)
{
	if (s->listeners[LISTENER_UNIX].fd != -1) {
		s->old_socket = s->listeners[LISTENER_UNIX];
		s->listeners[LISTENER_UNIX] = LISTENER_NONE;
		chore_start(s->chores, &s->socket_removal, remove_socket, on_socket_removed,
		    &s->old_socket);
	}
	for (size_t i = 0; i < LISTENER_COUNT; i++)
		listen_close(&s->listeners[i]);
}

void
start_listeners(struct server *s)
{
	struct listener *client = &s->listeners[LISTENER_CLIENT];
	const struct options *o = &s->options;
	struct str host;
	int64_t port;
	struct err e;

	if (o->client_advertise[0] != '\0' &&
	    address_told(str_of(o->client_advertise), o->port, &host, &port, &e) != 0)
		fatal("Error setting server INFO with ClientAdvertise value of %s, err=%s",
		    o->client_advertise, e.text);
	start_monitor(s);
	start_gateway(s);
	start_websocket(s);
	start_leafnodes(s);
	start_mqtt(s);
	if (listen_open(client, o->host, o->port, &e) != 0)
		fatal("Error listening on port: %s, \"%s\"", client->address, e.text);
	s->options.port = client->port; /* a reload that says -1 again changes nothing */
	client->scheme = server_client_scheme(&s->options);
	log_client_listener(s);
	start_cluster(s);
	start_unix_socket(s);
}

/* ---- the other programs ---- */

/* Once: every program is up and the listening sockets are open. */
static void
on_ready(void *ctx)
{
	struct server *s = ctx;
	char took[DURATION_TEXT_MAX];

	s->programs_up = true;
	if (s->options.jetstream)
		log_info("Took %s to start JetStream",
		    duration_print(wall_now().ns - s->start_wall_ns, took));
	run_files_update(s);
}

static void
on_stopped(void *ctx)
{
	struct server *s = ctx;

	event_base_loopbreak(s->base);
}

static void
stop(struct server *s)
{
	if (s->stopping)
		return;
	s->stopping = true;
	notify_send("STOPPING=1");
	log_info("Initiating Shutdown...");
	close_listeners(s); /* the front has its own, until it stops */
	run_files_update(s);
	supervise_stop(s->supervise);
}

static void
on_hopeless(void *ctx, const char *program, const char *why)
{
	struct server *s = ctx;
	struct err e;

	if (s->stopping)
		return;
	err_set(&e, "%s cannot be started: %s", program, why);
	log_bytes(LOG_LVL_FATAL, e.text, strlen(e.text));
	if (strstr(why, "stopped by its sandbox") != NULL)
		log_error("A system-call filter around natsd must let it install its own; under "
		    "systemd add: SystemCallFilter=seccomp landlock_create_ruleset "
		    "landlock_add_rule landlock_restrict_self chroot");
	s->failed = true;
	stop(s);
}

static void
on_lame_begin(void *ctx)
{
	close_listeners(ctx); /* with the front's: who comes now is refused, not left waiting */
}

static void
on_lame_done(void *ctx)
{
	stop(ctx);
}

static void
on_reload_ask(void *ctx, uint64_t token)
{
	reload_asked(ctx, token);
}

[[noreturn]] static void
give_up(struct server *s, const struct err *e)
{
	listen_unix_close(&s->listeners[LISTENER_UNIX]);
	fatal("%s", e->text);
}

void
start_children(struct server *s)
{
	struct options resolved;
	struct supervise_setup setup;
	struct err e;

	if ((s->options.jetstream || s->cli.dev_roles) &&
	    storage_open(&s->storage, &s->options, &e) != 0)
		give_up(s, &e);
	if (server_resolve(s, &s->options, &resolved, &e) != 0)
		give_up(s, &e);
	if (resolved.jetstream)
		jetstream_log_banner(&resolved);
	setup = (struct supervise_setup){
		.base = s->base,
		.options = &resolved,
		.identity = &s->identity,
		.log = s->log,
		.chores = s->chores,
		.storage = &s->storage,
		.listeners = s->listeners,
		.monitor_listener = s->monitor.fd,
		.argv0 = s->argv0,
		.front_threads = (uint32_t)s->options.front_threads,
		.reload_failed = &s->reload_failed,
		.gave_up_memory_streams = &s->gave_up_memory_streams,
		.dev_roles = s->cli.dev_roles,
		.selftest = s->cli.selftest,
		.on_ready = on_ready,
		.on_hopeless = on_hopeless,
		.on_lame_begin = on_lame_begin,
		.on_lame_done = on_lame_done,
		.on_reload_ask = on_reload_ask,
		.on_stopped = on_stopped,
		.ctx = s,
	};
	if (KILLPOINT_BUILD)
		wrapper_from_environment(&setup);
	if ((s->supervise = supervise_new(&setup, &e)) == NULL ||
	    supervise_start(s->supervise, &e) != 0) {
		storage_close(&s->storage);
		give_up(s, &e);
	}
	options_free(&resolved);
}

/* ---- what operators say ---- */

static void
on_quit(void *ctx)
{
	stop(ctx);
}

/* A lame duck is on its way out already, and at its own pace. */
static void
on_term(void *ctx)
{
	struct server *s = ctx;

	if (!s->lame_duck)
		stop(s);
}

static void
on_reopen(void *ctx)
{
	struct server *s = ctx;

	logqueue_reopen(s->logqueue);
}

static void
on_ldm(void *ctx)
{
	struct server *s = ctx;
	char state[64];

	if (s->lame_duck || s->stopping)
		return;
	s->lame_duck = true;
	snprintf(state, sizeof(state), "EXTEND_TIMEOUT_USEC=%lld",
	    (long long)(s->options.lame_duck_duration / NS_PER_US + LAME_DUCK_SPARE_US));
	notify_send("STOPPING=1");
	notify_send(state);
	supervise_lame_duck(s->supervise);
}

static void
on_reload(void *ctx)
{
	struct server *s = ctx;

	if (!s->stopping && !s->lame_duck)
		reload_begin(s);
}

static const struct signal_actions actions = {
	.quit = on_quit,
	.term = on_term,
	.reopen = on_reopen,
	.ldm = on_ldm,
	.reload = on_reload,
};

static void
on_child(evutil_socket_t number, short what, void *ctx)
{
	struct server *s = ctx;

	(void)number;
	(void)what;
	supervise_reap(s->supervise);
}

/* The service manager hears from this loop itself: when it hangs, nothing is said. */
static void
on_watchdog(evutil_socket_t fd, short what, void *ctx)
{
	(void)fd;
	(void)what;
	(void)ctx;
	notify_send("WATCHDOG=1");
}

static void
start_watchdog(struct server *s)
{
	uint64_t us = notify_watchdog_us() / 2;
	struct timeval every = { .tv_sec = (time_t)(us / 1000000),
		.tv_usec = (suseconds_t)(us % 1000000) };

	if (us == 0)
		return;
	s->watchdog_event = event_new(s->base, -1, EV_PERSIST, on_watchdog, NULL);
	if (s->watchdog_event == NULL || event_add(s->watchdog_event, &every) != 0)
		fatal("watchdog: out of memory");
}

void
start_signals(struct server *s)
{
	struct err e;

	(void)reload_hold(s); /* until the server is ready */
	if ((s->signals = signals_new(s->base, &actions, s, &e)) == NULL)
		fatal("%s", e.text);
	s->child_event = evsignal_new(s->base, SIGCHLD, on_child, s);
	if (s->child_event == NULL || event_add(s->child_event, NULL) != 0)
		fatal("signals: out of memory");
	if ((s->requests = requests_new(s, &e)) == NULL ||
	    (s->tls_watch = tls_watch_new(s, &e)) == NULL)
		fatal("%s", e.text);
	start_watchdog(s);
	supervise_reap(s->supervise); /* who died before we listened */
	hold_signals(SIG_UNBLOCK);
}

/* A thread that waits for a disk still uses its data, so nothing is freed. */
[[noreturn]] static void
end_at_once(struct server *s, int status)
{
	storage_close(&s->storage);
	logserver_drain(s->log);
	log_warn("Server Exiting, although a file system does not respond");
	(void)logqueue_flush(s->logqueue);
	_exit(status);
}

int
start_end(struct server *s)
{
	int status = s->failed ? 1 : 0;

	hold_signals(SIG_BLOCK);
	close_listeners(s);
	listen_close(&s->monitor);
	if (!chores_finish(s->chores, CHORES_END_MS))
		end_at_once(s, status);
	supervise_free(s->supervise);
	storage_close(&s->storage);
	logserver_drain(s->log);
	log_info("Server Exiting..");
	if (!logqueue_close(s->logqueue))
		_exit(status);
	logserver_free(s->log);
	requests_free(s->requests);
	tls_watch_free(s->tls_watch);
	signals_free(s->signals);
	event_free(s->child_event);
	if (s->watchdog_event != NULL)
		event_free(s->watchdog_event);
	event_base_free(s->base);
	options_free(&s->options);
	report_free(&s->reading.report);
	buf_free(&s->ignored);
	conf_free(s->tree);
	buf_free(&s->earlier_socket);
	return (status);
}
