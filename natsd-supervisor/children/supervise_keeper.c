/*
 * supervise_keeper - when the keeper runs, its directories, and its sockets to the front.
 *
 * A reload may start it.  Once started it stays, and is replaced when it needs another directory,
 * since its sandbox cannot be widened.
 */
#include "config.h"

#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/options/staple.h"
#include "common/ring/shm.h"
#include "natsd-supervisor/children/supervise_priv.h"
#include "natsd-supervisor/keeper/files.h"

static void
close_fd(int *fd)
{
	if (*fd != -1)
		close(*fd);
	*fd = -1;
}

static int
make_channel(struct supervise *s, int pair[2], struct err *e)
{
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
		return (err_sys(e, "socket to natsd-keeper"));
	handover_store(&s->children[SUPERVISE_FRONT], CTL_STORE_KEY_CHANNEL, pair[0]);
	handover_store(&s->children[SUPERVISE_KEEPER], CTL_STORE_KEY_CHANNEL, pair[1]);
	return (0);
}

/* One for each processor, like the threads that run handshakes. */
static int
make_channels(struct supervise *s, struct err *e)
{
	int64_t cpus = s->options.processors;
	struct keeper_parts *k = &s->keeper;

	for (; k->nchannels < KEY_CHANNELS_MAX && (k->nchannels < 2 || k->nchannels < cpus);
	    k->nchannels++)
		if (make_channel(s, k->channels[k->nchannels], e) != 0)
			return (-1);
	return (0);
}

/* Returns whether the directory has changed.  The server can run without it. */
static bool
open_cache(struct cache_dir *d, const char *path, int like)
{
	struct err e;

	if (strcmp(path, d->path) == 0)
		return (false);
	snprintf(d->path, sizeof(d->path), "%s", path);
	close_fd(&d->fd);
	if (path[0] != '\0' && (d->fd = keeper_dir_open(path, "their", like, &e)) == -1)
		log_error("Unable to save OCSP responses: %s", e.text);
	return (true);
}

/* Returns whether a running keeper has to be replaced. */
static bool
configure_ocsp(struct keeper_parts *k, const struct options *o)
{
	bool changed = k->keeps_ocsp != options_keep_ocsp(o);
	char staples[PATH_MAX] = "";

	k->keeps_ocsp ^= changed;
	if (k->keeps_ocsp && o->store_dir[0] != '\0' && options_need_staples(o))
		snprintf(staples, sizeof(staples), "%s/ocsp", o->store_dir);
	changed |= open_cache(&k->peers, options_cache_peers(o) ? o->ocsp_store : "", k->jwt_dir);
	changed |= open_cache(&k->staples, staples, k->jwt_dir != -1 ? k->jwt_dir : k->peers.fd);
	return (changed);
}

bool
keeper_wanted(const struct options *o)
{
	return (options_have_jwt_dir(o) || o->tls_keys[0] != '\0' || options_cache_peers(o));
}

int
keeper_parts_make(struct supervise *s, struct err *e)
{
	const struct options *o = &s->options;
	struct keeper_parts *k = &s->keeper;

	if (options_have_jwt_dir(o)) {
		if ((k->jwt_dir = keeper_dir_open(o->resolver_dir, "resolver", -1, e)) == -1)
			return (-1);
	} else if (options_operator_mode(o)) {
		if ((k->updates = shm_make("natsd-jwt-updates", CTL_UPDATES_BYTES, e)) == -1)
			return (-1);
	}
	(void)configure_ocsp(k, o);
	return (o->tls_keys[0] == '\0' ? 0 : make_channels(s, e));
}

void
keeper_parts_free(struct keeper_parts *k)
{
	close_fd(&k->jwt_dir);
	close_fd(&k->peers.fd);
	close_fd(&k->staples.fd);
	close_fd(&k->updates);
	for (unsigned i = 0; i < k->nchannels; i++) {
		close(k->channels[i][0]);
		close(k->channels[i][1]);
	}
}

/* ---- a new process ---- */

int
keeper_handover(struct supervise *s, struct supervised *sd, struct err *e)
{
	const struct keeper_parts *k = &s->keeper;
	struct supervised *keeper = &s->children[SUPERVISE_KEEPER];
	bool front = sd->child.role == ROLE_FRONT;

	if (front) {
		handover_store(sd, CTL_STORE_UPDATES, k->updates);
		for (unsigned i = 0; i < k->nchannels; i++)
			handover_store(sd, CTL_STORE_KEY_CHANNEL, k->channels[i][0]);
	} else {
		handover_store(sd, CTL_STORE_FILE, k->jwt_dir);
		handover_store(sd, CTL_STORE_OCSP_DIR, k->peers.fd);
		handover_store(sd, CTL_STORE_STAPLE_DIR, k->staples.fd);
	}
	if (ctl_send_go(sd->child.ctl, &(struct ctl_go){ 0 }, e) != 0)
		return (-1);
	/* The keeper starts a thread for each, which must happen inside the sandbox. */
	for (unsigned i = 0; !front && i < k->nchannels; i++)
		handover_store(sd, CTL_STORE_KEY_CHANNEL, k->channels[i][1]);
	if (!front)
		handover_store(sd, CTL_STORE_LOOKUP_KEY, s->lookup.key_channel[1]);
	if (k->jwt_dir != -1 && handover_link(s, keeper, CTL_STORE_KEEPER, e) != 0)
		return (-1);
	return (k->keeps_ocsp ? handover_link(s, keeper, CTL_STORE_OCSP_LINK, e) : 0);
}

/* ---- a reload ---- */

int
keeper_prepare(struct supervise *s, const struct options *next, struct err *e)
{
	struct supervised *keeper = &s->children[SUPERVISE_KEEPER];

	if (next->tls_keys[0] != '\0' && make_channels(s, e) != 0)
		return (-1);
	if (!keeper_wanted(next) || keeper->program.fd != -1)
		return (0);
	return (child_program(ROLE_KEEPER, s->own.path, &keeper->program, e));
}

void
keeper_follow(struct supervise *s)
{
	struct supervised *keeper = &s->children[SUPERVISE_KEEPER];

	if (configure_ocsp(&s->keeper, &s->options))
		stop_ask(keeper, true);
	if (!keeper->wanted && keeper_wanted(&s->options)) {
		keeper->wanted = true;
		supervise_start_soon(s, keeper);
	}
}
