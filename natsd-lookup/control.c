#include "config.h"

#include <event2/event.h>
#include <stdlib.h>

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/message/ctl.h"
#include "common/ring/shm.h"
#include "common/sandbox/sandbox.h"
#include "common/sandbox/sandbox_probe.h"
#include "common/tls/key_channel.h"
#include "natsd-lookup/control.h"
#include "natsd-lookup/sources.h"
#include "natsd-lookup/system_files.h"

static int
configure(struct control *c, struct err *e)
{
	return (service_configure(c->service, &c->options, c->roots != NULL ? c->roots : "", e));
}

static int
on_hello(struct ctl_msg *m, struct err *e)
{
	char spec[CTL_TEXT_MAX + 1];
	struct ctl_hello hello;

	if (ctl_get_hello(m, &hello) != 0 || hello.role != ROLE_LOOKUP)
		return (-1);
	if (hello.stamp != CTL_STAMP)
		return (err_set(e, "the supervisor is of another build"));
	str_terminate(spec, sizeof(spec), hello.kill_spec);
	killpoint_arm(spec);
	return (0);
}

static int
use_offered(struct control *c, struct err *e)
{
	struct ctl_config_used used = { .generation = c->offered.generation };

	options_free(&c->options);
	c->options = c->offered;
	c->offered = (struct options){ .access = NULL };
	if (configure(c, e) != 0)
		return (-1);
	return (c->confined ? ctl_send_config_used(c->ctl, &used, e) : 0);
}

static int
on_config(struct control *c, const struct ctl_msg *m, struct err *e)
{
	struct ctl_config_valid valid = { .why = STR("") };

	options_free(&c->offered);
	if (options_read(&c->offered, m->fds[0], e) != 0)
		return (-1);
	valid.generation = c->offered.generation;
	return (c->confined ? ctl_send_config_valid(c->ctl, &valid, e) : use_offered(c, e));
}

static int
take_roots(struct control *c, int fd, struct err *e)
{
	uint8_t *pem;
	size_t n;

	if (shm_read_all(fd, OPTIONS_ENCODED_MAX, &pem, &n, e) != 0)
		return (-1);
	free(c->roots);
	c->roots = strndup((const char *)pem, n);
	free(pem);
	return (c->roots == NULL ? err_set(e, "out of memory") : configure(c, e));
}

static int
on_store(struct control *c, struct ctl_msg *m, struct err *e)
{
	struct ctl_store_msg store;
	int fd = m->fds[0];

	if (ctl_get_store(m, &store) != 0 || !c->confined)
		return (-1);
	if (store.kind == CTL_STORE_ROOTS)
		return (take_roots(c, fd, e));
	m->fds[0] = -1;
	if (store.kind == CTL_STORE_LOOKUP_KEY)
		return (key_channel_add(fd));
	if (store.kind == CTL_STORE_LOOKUP_HOSTS || store.kind == CTL_STORE_LOOKUP_HTTP)
		return (service_connect(c->service, store.kind == CTL_STORE_LOOKUP_HTTP, fd, e));
	return (-1);
}

static int
on_go(struct control *c, struct err *e)
{
	struct sandbox_request rq = { .role = ROLE_LOOKUP, .readable = system_files, .connects = true };

	system_files_note();
	if (sources_choose(e) != 0)
		log_warn("%s", e->text);
	if (!killpoint_no_sandbox() && sandbox_enter(&rq, e) != 0)
		return (-1);
	c->confined = true;
	return (ctl_send_ready(c->ctl, &(struct ctl_ready){ 0 }, e));
}

static int
on_ping(struct control *c, struct ctl_msg *m, struct err *e)
{
	struct ctl_ping ping;

	if (ctl_get_ping(m, &ping) != 0)
		return (-1);
	return (ctl_send_pong(c->ctl, &(struct ctl_pong){ ping.number, c->service->answered }, e));
}

static int
obey(struct control *c, struct ctl_msg *m, struct err *e)
{
	err_set(e, "unexpected %s", ctl_name(m->type));
	switch (m->type) {
	case CTL_HELLO:
		return (on_hello(m, e));
	case CTL_CONFIG:
		return (on_config(c, m, e));
	case CTL_CONFIG_USE:
		return (use_offered(c, e));
	case CTL_CONFIG_DROP:
		options_free(&c->offered);
		return (0);
	case CTL_STORE:
		return (on_store(c, m, e));
	case CTL_GO:
		return (on_go(c, e));
	case CTL_PING:
		return (on_ping(c, m, e));
	case CTL_PROBE:
		return (sandbox_probe_answer(c->ctl, m, e));
	case CTL_STOP:
		return (event_base_loopbreak(c->service->base));
	default:
		return (-1);
	}
}

static void
on_readable(evutil_socket_t fd, short what, void *arg)
{
	struct control *c = arg;
	struct ctl_msg m;
	struct err e;
	int rc;

	(void)fd;
	(void)what;
	while ((rc = ctl_recv(c->ctl, &m, &e)) == 1 && obey(c, &m, &e) == 0)
		ctl_msg_close(&m);
	if (rc != 0 || ctl_flush(c->ctl, &e) != 0)
		fatal("natsd-lookup: %s", e.text);
}

int
control_init(struct control *c, struct service *service, struct err *e)
{
	*c = (struct control){ .service = service,
		.ctl = ctl_new(CTL_FD, ROLE_LOOKUP, ROLE_SUPERVISOR, 0),
		.readable = event_new(service->base, CTL_FD, EV_READ | EV_PERSIST, on_readable, c) };
	if (c->ctl == NULL || c->readable == NULL || event_add(c->readable, NULL) != 0)
		return (err_set(e, "out of memory"));
	return (0);
}
