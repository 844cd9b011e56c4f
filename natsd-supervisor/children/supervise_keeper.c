/*
 * supervise_keeper - decides whether natsd-keeper is needed, opens its directories, and creates its
 * sockets to the front.
 *
 * A reload may start the keeper.  Once started it stays, and is replaced when it needs another
 * directory, since its sandbox cannot be widened.
 */
#include "config.h"

#include <sys/param.h>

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

/* Makes the front's sockets for private-key operations: one for each processor, like the threads
 * that run TLS handshakes. */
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

/* Opens an OCSP cache directory.  A failure is only logged: the server can run without a cache. */
static void
open_cache(struct cache_dir *d, const char *path, int like)
{
	struct err e;

	if (strcmp(path, d->path) == 0)
		return;
	snprintf(d->path, sizeof(d->path), "%s", path);
	d->fd = -1;
	if (path[0] != '\0' && (d->fd = keeper_dir_open(path, "their", like, &e)) == -1)
		log_error("Unable to save OCSP responses: %s", e.text);
}

void
keeper_open_ocsp(const struct keeper_parts *k, const struct options *o, struct ocsp_dirs *dirs)
{
	struct ocsp_dirs next = k->ocsp;
	char staples[PATH_MAX] = "";

	next.kept = options_keep_ocsp(o);
	if (next.kept && o->store_dir[0] != '\0' && options_need_staples(o))
		snprintf(staples, sizeof(staples), "%s/ocsp", o->store_dir);
	open_cache(&next.peers, options_cache_peers(o) ? o->ocsp_store : "", k->jwt_dir);
	open_cache(&next.staples, staples, k->jwt_dir != -1 ? k->jwt_dir : next.peers.fd);
	*dirs = next;
}

void
keeper_drop_ocsp(struct ocsp_dirs *dirs, const struct ocsp_dirs *kept)
{
	if (dirs->peers.fd != kept->peers.fd)
		close_fd(&dirs->peers.fd);
	if (dirs->staples.fd != kept->staples.fd)
		close_fd(&dirs->staples.fd);
}

/* Switches to new OCSP cache directories.  Returns whether they changed, in which case a running
 * keeper has to be replaced. */
static bool
use_ocsp(struct keeper_parts *k, const struct ocsp_dirs *next)
{
	bool changed = k->ocsp.kept != next->kept || strcmp(k->ocsp.peers.path, next->peers.path) != 0 ||
	    strcmp(k->ocsp.staples.path, next->staples.path) != 0;

	keeper_drop_ocsp(&k->ocsp, next);
	k->ocsp = *next;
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
		if ((k->updates = shm_make("natsd-jwt-updates", MIN(CTL_UPDATES_BYTES, shm_size_max()), e)) == -1)
			return (-1);
	}
	keeper_open_ocsp(k, o, &k->ocsp);
	return (o->tls_keys[0] == '\0' ? 0 : make_channels(s, e));
}

void
keeper_hang_up(const struct keeper_parts *k)
{
	for (unsigned i = 0; i < k->nchannels; i++)
		(void)shutdown(k->channels[i][1], SHUT_RDWR);
}

void
keeper_parts_free(struct keeper_parts *k)
{
	close_fd(&k->jwt_dir);
	close_fd(&k->ocsp.peers.fd);
	close_fd(&k->ocsp.staples.fd);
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
		handover_store(sd, CTL_STORE_OCSP_DIR, k->ocsp.peers.fd);
		handover_store(sd, CTL_STORE_STAPLE_DIR, k->ocsp.staples.fd);
	}
	if (ctl_send_go(sd->child.ctl, &(struct ctl_go){ 0 }, e) != 0)
		return (-1);
	/* The key sockets follow GO: the keeper starts a thread for each, which must happen inside
	 * its sandbox. */
	for (unsigned i = 0; !front && i < k->nchannels; i++)
		handover_store(sd, CTL_STORE_KEY_CHANNEL, k->channels[i][1]);
	if (!front)
		handover_store(sd, CTL_STORE_LOOKUP_KEY, s->lookup.key_channel[1]);
	if (k->jwt_dir != -1 && handover_link(s, keeper, CTL_STORE_KEEPER, e) != 0)
		return (-1);
	return (k->ocsp.kept ? handover_link(s, keeper, CTL_STORE_OCSP_LINK, e) : 0);
}

/* ---- a reload ---- */

int
keeper_prepare(struct supervise *s, const struct options *next, struct err *e)
{
	return (next->tls_keys[0] == '\0' ? 0 : make_channels(s, e));
}

void
keeper_follow(struct supervise *s)
{
	struct supervised *keeper = &s->children[SUPERVISE_KEEPER];

	if (s->refused[0] != '\0')
		keeper_drop_ocsp(&s->files.ocsp, &s->keeper.ocsp);
	else if (use_ocsp(&s->keeper, &s->files.ocsp))
		stop_ask(keeper, true);
	if (!keeper->wanted && keeper_wanted(&s->options)) {
		keeper->wanted = true;
		supervise_start_soon(s, keeper);
	}
}
