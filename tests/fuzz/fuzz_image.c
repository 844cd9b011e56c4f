/*
 * An unencrypted image, as a compromised front may leave it.  A fresh worker with two users, links and rings to natsd-js
 * unpacks it, serves what it has accepted for two turns, and packs that again.
 */
#include "config.h"

#include <sys/socket.h>

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/options/access.h"
#include "common/ring/shm.h"
#include "natsd-front/account/sub_log.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/gateway/gateways.h"
#include "natsd-front/loop/assembly.h"
#include "natsd-front/loop/pack.h"
#include "natsd-front/loop/turn.h"
#include "natsd-front/loop/unpack.h"
#include "natsd-front/mqtt/mqtt.h"
#include "natsd-front/request/server_reports.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/worker/helpers.h"
#include "tests/fuzz/fuzz.h"

#define CLIENTS_MAX 16

struct clients {
	int fds[CLIENTS_MAX];
	unsigned n;
};

static void
must(bool ok)
{
	if (!ok)
		abort();
}

static void
add_user(struct access *a, const char *name, const char *password)
{
	struct access_user *u = access_add_user(a, NULL);

	must(u != NULL && access_str(a, &u->name, str_of(name), NULL) == 0 && access_str(a, &u->password, str_of(password), NULL) == 0);
	a->has_users = true;
}

static void
add_leaves(struct options *o)
{
	struct leaf_remote *r = arena_get(&o->leaf.arena, 2 * sizeof(*r));

	must(r != NULL);
	r[0] = r[1] = (struct leaf_remote){ .urls = STR("nats://127.0.0.1:1\n"), .account = STR("$G"), .compression = STR("off") };
	r[1].urls = STR("wss://127.0.0.1:1\n");
	must((r[1].tls = tls_options_new(NULL)) != NULL && (o->leaf.default_tls = tls_options_new(NULL)) != NULL);
	r[1].tls->insecure = o->leaf.given = true;
	o->leaf.remotes = r;
	o->leaf.nremotes = 2;
	o->leaf_port = 1;
}

static struct settings *
make_settings(void)
{
	static uint8_t *encoded;
	static size_t n;
	struct options o;
	struct err e;

	if (encoded == NULL) {
		must(options_init(&o, &e) == 0 && signal(SIGPIPE, SIG_IGN) != SIG_ERR);
		o.mqtt_port = 1;
		add_user(o.access, "alice", "pw");
		add_user(o.access, "hashed", "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW");
		add_leaves(&o);
		o.cluster_port = o.gateway_port = 1;
		free(o.gateway_host);
		must((o.gateway_host = strdup("127.0.0.1")) != NULL);
		must(options_encode(&o, ROLE_FRONT, &encoded, &n, &e) == 0);
		options_free(&o);
	}
	return (settings_new(encoded, n, &e));
}

static struct ring *
make_ring(uint64_t serial, enum ring_side side, const struct doorbell *bell)
{
	int fd = ring_make(RING_BYTES_MIN, serial, NULL);
	struct ring *r = ring_attach(fd, side, bell, NULL);

	must(r != NULL);
	close(fd);
	return (r);
}

static int
take_socket(void *ctx, enum listener_id listener, struct local_adopt *a, struct err *e)
{
	struct clients *clients = ctx;
	int fds[2];

	(void)listener;
	if (clients->n == CLIENTS_MAX)
		return (err_set(e, "it has no socket"));
	must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
	a->fd = fds[0];
	clients->fds[clients->n++] = fds[1];
	return (1);
}

static bool
unpack_all(struct unpack *u, const uint8_t *data, size_t size)
{
	int fd = shm_make_sealed_copy("image", data, size, NULL), rc;
	struct image_record r = { .type = IMAGE_NONE };
	struct image_in in;
	struct err e;

	rc = image_in_begin(&in, fd, NULL, mono_now(), &e);
	while (rc == 0 && r.type != IMAGE_END)
		if ((rc = image_get(&in, &r, &e)) == 0 && r.type != IMAGE_ACCOUNT)
			rc = unpack_record(u, &r, &e);
	image_in_end(&in);
	close(fd);
	return (rc == 0);
}

static void
inherit(struct worker *w, const uint8_t *data, size_t size)
{
	const struct doorbell *bell = &w->shared->pub[0].bell;
	struct local_peer_rings rings[1][PEER_COUNT] = { { { ROLE_JS, make_ring(1, RING_PRODUCER, bell), make_ring(2, RING_CONSUMER, bell), { -1, -1 } } } };
	struct clients clients = { .n = 0 };
	struct unpack u = { .shared = w->shared, .take_socket = take_socket, .ctx = &clients, .rings = rings };
	bool accepted = unpack_all(&u, data, size);

	unpack_serve(&u);
	if (accepted) {
		turn_take(w);
		turn_take(w);
		pack_settle(w->shared);
		must(pack_worker_bytes(w) > 0);
	}
	conn_close_all(w, REASON_READ_ERROR);
	cluster_stop(w);
	gateways_stop(gateways_of(w));
	pack_settle(w->shared);
	if (w->mqtt != NULL)
		mqtt_free(w);
	pack_settle(w->shared);
	while (clients.n > 0)
		close(clients.fds[--clients.n]);
	ring_detach(rings[0][PEER_JS].to);
	ring_detach(rings[0][PEER_JS].from);
}

/* No address of an image is dialled: the event loop never runs, and nobody answers a request for a socket. */
static void
make_links(struct worker *w)
{
	struct shared *sh = w->shared;
	struct err e;

	sh->sub_log = sub_log_new(&e);
	must(sh->sub_log != NULL && assembly_links_new(w, &e) == 0);
	links_control(sh->links)->may_not_connect = true;
	must((sh->census = server_reports_new(w, true)) != NULL);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct shared *sh = assembly_shared_new(1, 1, 1);
	struct settings *s = make_settings();
	struct link main_end;
	struct worker *w;
	struct err e;

	must(sh != NULL && s != NULL && settings_bind(s, &sh->accounts, &e) == 0 && doorbell_make(&sh->pub[0].bell, &e) == 0);
	sh->helpers = helpers_new(sh, 1, 1, &e);
	w = assembly_worker_new(sh, 0, s, &e);
	must(sh->helpers != NULL && w != NULL);
	must(link_make(&main_end, &sh->pub[0].bell, &w->main, &sh->pub[0].bell, LOCAL_RING_BYTES_MAIN, &e) == 0);
	must((w->qsbr = qsbr_register(sh->qsbr)) != NULL);
	sh->last_cid = CLIENTS_MAX;
	make_links(w);
	inherit(w, data, size);
	turn_asleep(w);
	qsbr_unregister(w->qsbr);
	helpers_stop(sh->helpers);
	assembly_links_free(sh);
	assembly_worker_free(w);
	link_free(&main_end);
	doorbell_close(&sh->pub[0].bell);
	helpers_free(sh->helpers);
	assembly_shared_free(sh);
	settings_release(s);
	return (0);
}
