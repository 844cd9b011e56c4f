#include "config.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/killpoint.h"
#include "common/base/leaks.h"
#include "common/base/log.h"
#include "common/base/mono.h"
#include "common/message/ctl.h"
#include "common/sandbox/sandbox.h"
#include "common/sandbox/sandbox_probe.h"
#include "natsd-supervisor/keeper/jwt_dir.h"
#include "natsd-supervisor/keeper/keeper.h"
#include "natsd-supervisor/keeper/ocsp_file.h"
#include "natsd-supervisor/keeper/signer.h"

struct keeper {
	struct event_base *base;
	struct ctl *ctl;
	struct bufferevent *jwt_link, *ocsp_link; /* to the front; NULL: not connected */
	struct options options, offered;
	struct trust trust;
	struct jwt_dir dir;
	struct ocsp_file ocsp;
	struct staple_dir staples;
	struct event *save_timer;
	struct keyring keys;
	struct signer *signers[KEY_CHANNELS_MAX + 1]; /* the front's and natsd-lookup's */
	unsigned nsigners;
	bool confined;
};

/* ---- the front ---- */

static void
disconnect(struct bufferevent **link)
{
	if (*link != NULL)
		bufferevent_free(*link);
	*link = NULL;
}

/* One answer at a time, so that memory stays bounded and the watchdog is answered in between. */
static void
on_jwt_link(struct bufferevent *front, void *arg)
{
	struct evbuffer *out = bufferevent_get_output(front);
	struct keeper *k = arg;
	int rc = 1;

	while (rc == 1 && evbuffer_get_length(out) == 0)
		rc = jwt_dir_serve(&k->dir, bufferevent_get_input(front), out);
	if (rc < 0)
		fatal("natsd-keeper: a malformed request, or out of memory");
}

static void
on_ocsp_link(struct bufferevent *front, void *arg)
{
	struct keeper *k = arg;

	if (ocsp_file_serve(&k->ocsp, &k->staples, bufferevent_get_input(front)) != 0)
		fatal("natsd-keeper: a malformed message about the OCSP cache");
}

static void
on_closed(struct bufferevent *front, short what, void *arg)
{
	struct keeper *k = arg;

	(void)what;
	disconnect(front == k->jwt_link ? &k->jwt_link : &k->ocsp_link);
}

static int
connect_front(struct keeper *k, struct bufferevent **link, bufferevent_data_cb serve, int fd,
    struct err *e)
{
	disconnect(link);
	if ((*link = bufferevent_socket_new(k->base, fd, BEV_OPT_CLOSE_ON_FREE)) == NULL)
		return (err_set(e, "out of memory"));
	bufferevent_setcb(*link, serve, serve, on_closed, k);
	bufferevent_setwatermark(*link, EV_READ, 0, (size_t)2 * JWT_MAX);
	return (bufferevent_enable(*link, EV_READ));
}

static int
connect_ocsp(struct keeper *k, int fd, struct err *e)
{
	struct keep_msg done = { .type = KEEP_DONE };
	struct evbuffer *out;

	if (connect_front(k, &k->ocsp_link, on_ocsp_link, fd, e) != 0)
		return (-1);
	out = bufferevent_get_output(k->ocsp_link);
	if (keep_write_table(out, KEEP_OCSP, &k->ocsp.table) != 0 ||
	    keep_write_table(out, KEEP_STAPLE, &k->staples.table) != 0 ||
	    keep_write(out, &done) != 0)
		return (err_set(e, "out of memory"));
	return (0);
}

static int
add_signer(struct keeper *k, enum role asker, int fd, struct err *e)
{
	if (!k->confined || k->nsigners > KEY_CHANNELS_MAX ||
	    (k->signers[k->nsigners] = signer_start(&k->keys, asker, fd, e)) == NULL)
		return (-1);
	k->nsigners++;
	return (0);
}

/* ---- the supervisor ---- */

static int
on_hello(struct ctl_msg *m, struct err *e)
{
	char spec[CTL_TEXT_MAX + 1];
	struct ctl_hello hello;

	if (ctl_get_hello(m, &hello) != 0 || hello.role != ROLE_KEEPER)
		return (-1);
	if (hello.stamp != CTL_STAMP)
		return (err_set(e, "the supervisor is of another build"));
	str_terminate(spec, sizeof(spec), hello.kill_spec);
	killpoint_arm(spec);
	return (0);
}

static int
use_offered(struct keeper *k, struct err *e)
{
	struct ctl_config_used used = { .generation = k->offered.generation };
	struct timeval interval = { .tv_sec = k->offered.ocsp_save_interval / NS_PER_S };

	if (k->offered.ocsp_save_interval != k->options.ocsp_save_interval)
		event_add(k->save_timer, &interval);
	trust_free(&k->trust);
	options_free(&k->options);
	k->options = k->offered;
	k->offered = (struct options){ .access = NULL };
	if (trust_init(&k->trust, &k->options, e) != 0 ||
	    keyring_load(&k->keys, k->options.tls_keys, e) != 0)
		return (-1);
	keyring_lend(&k->keys, k->options.resolver_cert);
	return (k->confined ? ctl_send_config_used(k->ctl, &used, e) : 0);
}

static int
on_config(struct keeper *k, const struct ctl_msg *m, struct err *e)
{
	struct ctl_config_valid valid = { .why = STR("") };

	options_free(&k->offered);
	if (options_read(&k->offered, m->fds[0], e) != 0)
		return (-1);
	valid.generation = k->offered.generation;
	return (k->confined ? ctl_send_config_valid(k->ctl, &valid, e) : use_offered(k, e));
}

static int
on_store(struct keeper *k, struct ctl_msg *m, struct err *e)
{
	struct ctl_store_msg store;
	int fd = m->fds[0];

	if (ctl_get_store(m, &store) != 0)
		return (-1);
	m->fds[0] = -1;
	switch (store.kind) {
	case CTL_STORE_FILE:
		k->dir.fd = fd;
		return (0);
	case CTL_STORE_OCSP_DIR:
		k->ocsp.dir = fd;
		return (0);
	case CTL_STORE_STAPLE_DIR:
		k->staples.fd = fd;
		return (0);
	case CTL_STORE_KEEPER:
		jwt_dir_end_scan(&k->dir);
		return (connect_front(k, &k->jwt_link, on_jwt_link, fd, e));
	case CTL_STORE_OCSP_LINK:
		return (connect_ocsp(k, fd, e));
	case CTL_STORE_KEY_CHANNEL:
		return (add_signer(k, ROLE_FRONT, fd, e));
	case CTL_STORE_LOOKUP_KEY:
		return (add_signer(k, ROLE_LOOKUP, fd, e));
	default:
		return (-1);
	}
}

static int
on_go(struct keeper *k, struct err *e)
{
	int dirs[] = { k->dir.fd, k->ocsp.dir, k->staples.fd };
	struct sandbox_request rq = { .role = ROLE_KEEPER, .dirs = dirs };

	for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++)
		if (dirs[i] != -1)
			dirs[rq.ndirs++] = dirs[i];
	if (!killpoint_no_sandbox() && sandbox_enter(&rq, e) != 0)
		return (-1);
	k->confined = true;
	ocsp_file_load(&k->ocsp);
	staple_dir_load(&k->staples);
	return (ctl_send_ready(k->ctl, &(struct ctl_ready){ 0 }, e));
}

static int
obey(struct keeper *k, struct ctl_msg *m, struct err *e)
{
	struct ctl_ping ping;

	err_set(e, "unexpected %s", ctl_name(m->type));
	switch (m->type) {
	case CTL_HELLO:
		return (on_hello(m, e));
	case CTL_CONFIG:
		return (on_config(k, m, e));
	case CTL_CONFIG_USE:
		return (use_offered(k, e));
	case CTL_CONFIG_DROP:
		options_free(&k->offered);
		return (0);
	case CTL_STORE:
		return (on_store(k, m, e));
	case CTL_GO:
		return (on_go(k, e));
	case CTL_PING:
		if (ctl_get_ping(m, &ping) != 0)
			return (-1);
		keyring_expire(&k->keys);
		return (ctl_send_pong(k->ctl, &(struct ctl_pong){ .number = ping.number }, e));
	case CTL_PROBE:
		return (sandbox_probe_answer(k->ctl, m, e));
	case CTL_STOP:
		return (event_base_loopexit(k->base, NULL));
	default:
		return (-1);
	}
}

static void
on_control(evutil_socket_t fd, short what, void *arg)
{
	struct keeper *k = arg;
	struct ctl_msg m;
	struct err e;
	int rc;

	(void)fd;
	(void)what;
	while ((rc = ctl_recv(k->ctl, &m, &e)) == 1 && obey(k, &m, &e) == 0)
		ctl_msg_close(&m);
	if (rc != 0 || ctl_flush(k->ctl, &e) != 0)
		fatal("natsd-keeper: %s", e.text);
}

static void
on_save(evutil_socket_t fd, short what, void *file)
{
	(void)fd;
	(void)what;
	ocsp_file_save(file);
}

static void
keeper_free(struct keeper *k)
{
	while (k->nsigners > 0)
		signer_stop(k->signers[--k->nsigners]);
	keyring_free(&k->keys);
	disconnect(&k->jwt_link);
	disconnect(&k->ocsp_link);
	jwt_dir_end_scan(&k->dir);
	ocsp_table_free(&k->ocsp.table);
	ocsp_table_free(&k->staples.table);
	event_free(k->save_timer);
	event_base_free(k->base);
	trust_free(&k->trust);
	options_free(&k->options);
	options_free(&k->offered);
	ctl_free(k->ctl);
}

int
keeper_main(void)
{
	struct keeper k = { .dir = { .fd = -1, .trust = &k.trust }, .ocsp.dir = -1,
		.staples.fd = -1, .keys = KEYRING_INIT };
	struct event *control;

	log_to_supervisor(CTL_LOG_FD);
	pthread_setname_np(pthread_self(), role_program(ROLE_KEEPER));
	signal(SIGPIPE, SIG_IGN);
	if (nkey_preload(NULL) != 0 || (k.base = event_base_new()) == NULL ||
	    (k.save_timer = event_new(k.base, -1, EV_PERSIST, on_save, &k.ocsp)) == NULL ||
	    (k.ctl = ctl_new(CTL_FD, ROLE_KEEPER, ROLE_SUPERVISOR, 0)) == NULL ||
	    (control = event_new(k.base, CTL_FD, EV_READ | EV_PERSIST, on_control, &k)) == NULL ||
	    event_add(control, NULL) != 0)
		fatal("natsd-keeper: out of memory");
	event_base_dispatch(k.base);
	ocsp_file_save(&k.ocsp);
	event_free(control);
	keeper_free(&k);
	leaks_search(NULL);
	return (0);
}
