/*
 * The new front's side of a hand-over: it rebuilds the connections from the parcel, which is the
 * old front's saved state and sockets.  This runs on the main thread before any other starts.
 * Control messages are handled as usual meanwhile; what they send to a worker waits in its ring.
 */
#include "config.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "natsd-front/base/peer_uid.h"
#include "natsd-front/loop/turn.h"
#include "natsd-front/loop/unpack.h"
#include "natsd-front/process/front.h"
#include "natsd-front/resolver/resolver.h"
#include "natsd-front/role/peer.h"

#define REPORT_EVERY_MS 500

struct adoption {
	struct front *front;
	struct unpack unpack;
	struct ctl_msg sockets; /* the last CTL_SOCKETS message */
	int used;		/* descriptors already taken from `sockets` */
	uint32_t taken;		/* total of the sockets taken from CTL_SOCKETS messages so far */
	struct mono report_at;	/* when to report progress to the supervisor again */
};

/* Handles control messages until one of this type arrives.  At CTL_STOP the process exits at once:
 * the server is stopping, so the handed-over connections end too. */
static int
await(struct front *f, enum ctl_type type, struct ctl_msg *m, struct err *e)
{
	while (front_await(f, m, e) == 0) {
		if (m->type == type)
			return (0);
		if (m->type == CTL_STOP)
			_exit(0);
		front_obey(f, m);
		ctl_msg_close(m);
	}
	return (-1);
}

/* ---- sockets ---- */

union address {
	struct sockaddr any;
	struct sockaddr_un local;
	struct sockaddr_storage room;
};

static bool
get_address(int (*get)(int, struct sockaddr *, socklen_t *), int fd, union address *a)
{
	socklen_t n = sizeof(*a) - 1; /* keeps a Unix socket's path NUL-terminated */

	memset(a, 0, sizeof(*a));
	return (get(fd, &a->any, &n) == 0);
}

static int
own_name(int fd, struct sockaddr *a, socklen_t *n)
{
	return (getsockname(fd, a, n));
}

static int
peer_name(int fd, struct sockaddr *a, socklen_t *n)
{
	return (getpeername(fd, a, n));
}

static int
socket_option(int fd, int name)
{
	socklen_t n = sizeof(int);
	int value;

	return (getsockopt(fd, SOL_SOCKET, name, &value, &n) == 0 ? value : -1);
}

static bool
was_accepted_by(int fd, int listener)
{
	struct local_adopt ours = { .port = 0 }, theirs = { .port = 0 };
	union address a, l;

	if (!get_address(own_name, fd, &a) || !get_address(own_name, listener, &l) || a.any.sa_family != l.any.sa_family)
		return (false);
	if (a.any.sa_family == AF_UNIX)
		return (strncmp(a.local.sun_path, l.local.sun_path, sizeof(a.local.sun_path)) == 0);
	local_adopt_address(&ours, &a.any);
	local_adopt_address(&theirs, &l.any);
	return (ours.port == theirs.port);
}

/* Whether the socket is an outgoing TCP connection, that is, none of our listeners accepted it.  An
 * accepted connection must not pass for an outgoing one, which needs no login. */
static bool
was_dialled(const struct front *f, const struct local_adopt *a)
{
	for (unsigned id = 0; id < LISTENER_COUNT; id++)
		if (f->listen_fds[id] >= 0 && was_accepted_by(a->fd, f->listen_fds[id]))
			return (false);
	return (a->family == AF_INET || a->family == AF_INET6);
}

/*
 * Checks that the socket is a connection of listener `id` (LISTENER_COUNT: an outgoing one), and
 * notes its peer.  A TCP socket that was reset has no peer address; it passes, since it can only
 * yield the rest of its input.
 */
static bool
examine(const struct front *f, enum listener_id id, struct local_adopt *a)
{
	union address peer;

	if ((id != LISTENER_COUNT && f->listen_fds[id] < 0) || socket_option(a->fd, SO_TYPE) != SOCK_STREAM ||
	    socket_option(a->fd, SO_ACCEPTCONN) != 0 || fcntl(a->fd, F_SETFL, O_NONBLOCK) == -1)
		return (false);
	if (!get_address(peer_name, a->fd, &peer))
		return (id != LISTENER_UNIX);
	local_adopt_address(a, &peer.any);
	if (id == LISTENER_COUNT)
		return (was_dialled(f, a));
	return (was_accepted_by(a->fd, f->listen_fds[id]) && (id != LISTENER_UNIX || peer_uid(a->fd, &a->uid) == 0));
}

static int
take_socket(void *ctx, enum listener_id id, struct local_adopt *a, struct err *e)
{
	struct adoption *ad = ctx;

	if (ad->taken++ == ad->front->parcel.sockets)
		return (err_set(e, "it has no socket"));
	if (ad->used == ad->sockets.nfds) {
		if (await(ad->front, CTL_SOCKETS, &ad->sockets, e) != 0)
			return (-1);
		if (ad->front->supervisor_version >= 4 && ctl_send_taken(ad->front->ctl, &(struct ctl_taken){ 0 }, e) != 0)
			return (-1);
		ad->used = 0;
	}
	a->fd = ad->sockets.fds[ad->used++];
	KILL_POINT("front: socket taken");
	if (examine(ad->front, id, a))
		return (1);
	log_warn("A descriptor that was handed over is no connection of its listener");
	close(a->fd);
	return (0);
}

/* ---- reading the old front's saved state ---- */

static bool
main_rings_are_drained(const struct front *f)
{
	for (unsigned i = 0; i < f->shared->nworkers; i++)
		if (ring_out_pending(f->threads[i].link.to) || ring_used(ring_out_ring(f->threads[i].link.to)) != 0 ||
		    ring_out_pending(f->threads[i].worker->main.to))
			return (false);
	return (true);
}

static void
put_accounts_in_service(struct front *f)
{
	resolver_link_unpacked(f->resolver);
	do {
		front_flush(f);
		for (unsigned i = 0; i < f->shared->nworkers; i++) {
			turn_read_main_ring(f->threads[i].worker);
			(void)link_flush(&f->threads[i].worker->main);
		}
		front_hear(f);
	} while (!main_rings_are_drained(f));
}

/*
 * While connections are restored, sends the supervisor a PONG now and then, which renews its
 * deadline for this start.  A timeout would gain nothing: the previous executable, which is tried
 * next, would have the same work to do.
 */
static void
report_progress(struct adoption *ad)
{
	struct mono now = mono_now();

	if (mono_before(now, ad->report_at))
		return;
	ad->report_at = mono_add_ms(now, REPORT_EVERY_MS);
	(void)ctl_send_pong(ad->front->ctl, &(struct ctl_pong){ .number = 0 }, NULL);
}

static int
read_records(struct adoption *ad, struct image_in *in, struct err *e)
{
	struct front *f = ad->front;
	struct image_record r = { .type = IMAGE_NONE };

	while (r.type != IMAGE_END) {
		enum image_type before = r.type;

		if (image_get(in, &r, e) != 0)
			return (-1);
		report_progress(ad);
		if (r.type == IMAGE_ACCOUNT && f->resolver != NULL) {
			resolver_unpack(f->resolver, &r.account);
			continue;
		}
		if (before == IMAGE_ACCOUNT)
			put_accounts_in_service(f);
		if (unpack_record(&ad->unpack, &r, e) != 0)
			return (-1);
	}
	return (ad->taken == f->parcel.sockets ? 0 : err_set(e, "sockets are left over"));
}

static int
read_image(struct adoption *ad, struct err *e)
{
	struct front_parcel *p = &ad->front->parcel;
	struct image_in in;
	int rc = image_in_begin(&in, p->image, p->key, mono_now(), e) != 0 ? -1 : read_records(ad, &in, e);

	image_in_end(&in);
	close(p->image);
	explicit_bzero(p, sizeof(*p));
	return (rc);
}

/* ---- natsd-js and natsd-raft ---- */

/* Moves the rings that the old front used to `aside`.  Rings that arrive later are new ones, and go
 * to the workers as usual. */
static void
set_rings_aside(struct front *f, struct local_peer_rings (*aside)[PEER_COUNT])
{
	for (unsigned i = 0; i < f->shared->nworkers; i++) {
		memcpy(aside[i], f->threads[i].rings, sizeof(aside[i]));
		memset(f->threads[i].rings, 0, sizeof(aside[i]));
	}
}

/* Has natsd-js read the account's limits again: the old front may have ended between changing them
 * and notifying natsd-js. */
static void
repeat_account(struct account *a, void *worker)
{
	if (a->claimed != NULL)
		peer_account_changed(worker, a->id);
}

static void
resume_roles(struct front *f, struct local_peer_rings (*aside)[PEER_COUNT])
{
	for (unsigned i = 0; i < f->shared->nworkers; i++) {
		for (unsigned role = 0; role < PEER_COUNT; role++) {
			if (aside[i][role].to != NULL && aside[i][role].from != NULL)
				peer_fresh_rings(f->threads[i].worker, &aside[i][role]);
			peer_state(f->threads[i].worker, &f->peers[role]);
		}
	}
	front_tell_peers(f);
	accounts_each(&f->shared->accounts, repeat_account, f->threads[0].worker);
}

static int
adopt(struct adoption *ad, struct err *e)
{
	struct front *f = ad->front;
	struct ctl_adopted counts;
	struct ctl_msg serve;

	set_rings_aside(f, ad->unpack.rings);
	if (read_image(ad, e) != 0)
		return (-1);
	KILL_POINT("front: unpacked");
	counts = (struct ctl_adopted){ .kept = ad->unpack.kept, .refused = ad->unpack.refused, .kept_links = ad->unpack.kept_links };
	if ((f->supervisor_version >= 3 ? ctl_send_adopted : ctl_send_adopted_2)(f->ctl, &counts, e) != 0 ||
	    await(f, CTL_SERVE, &serve, e) != 0)
		return (-1);
	KILL_POINT("front: serving");
	resume_roles(f, ad->unpack.rings);
	unpack_serve(&ad->unpack);
	return (0);
}

int
parcel_adopt(struct front *f, struct err *e)
{
	struct adoption ad = { .front = f, .unpack = { .shared = f->shared, .take_socket = take_socket, .ctx = &ad,
		.rings = calloc(f->shared->nworkers, sizeof(*ad.unpack.rings)) } };
	int rc = ad.unpack.rings == NULL ? err_set(e, "no memory") : adopt(&ad, e);

	free(ad.unpack.rings);
	return (rc);
}
