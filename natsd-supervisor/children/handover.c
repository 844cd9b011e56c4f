#include "config.h"

#include <sys/socket.h>

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/ring/shm.h"
#include "natsd-supervisor/children/supervise_priv.h"

/* Which text of the test's kill order is meant for this life. */
static struct str
kill_spec(const struct supervise *s, const struct child *c)
{
	const char *spec = s->setup.kill_spec, *name = role_name(c->role);
	size_t n;

	if (spec == NULL || (n = strlen(spec)) == 0)
		return (STR_NONE);
	if (strcmp(spec, "nosandbox") == 0)
		return (str_of(spec));
	if (strncmp(spec, name, strlen(name)) != 0 || spec[strlen(name)] != ':')
		return (STR_NONE);
	if (spec[n - 1] == '*')
		return ((struct str){ .p = spec, .n = n - 1 });
	return (c->life == 1 ? str_of(spec) : STR_NONE);
}

int
handover_hello(struct supervise *s, struct child *c, struct err *e)
{
	bool enabling = s->reload == RELOAD_ENABLE && c->role == ROLE_JS;
	struct ctl_hello m = { .stamp = c->role == ROLE_FRONT ? CTL_FRONT_STAMP : CTL_STAMP,
		.role = (uint32_t)c->role,
		.natsd_life = s->setup.identity->life,
		.front_threads = s->setup.front_threads,
		.dev_roles = s->setup.dev_roles,
		.after_fault = c->after_fault,
		.cid_base = s->highest_cid,
		.kill_spec = kill_spec(s, c) };

	if (ctl_send_hello(c->ctl, &m, e) != 0)
		return (-1);
	return (handover_config(c, enabling ? &s->next : &s->options, e));
}

int
handover_config(struct child *c, const struct options *o, struct err *e)
{
	struct ctl_config m = { .generation = o->generation };
	uint8_t *p;
	size_t n;
	int fd, rc;

	if (options_encode(o, c->role, &p, &n, e) != 0)
		return (-1);
	fd = shm_make_sealed_copy("natsd-options", p, n, e);
	options_encoded_free(p, n);
	if (fd == -1)
		return (-1);
	rc = ctl_send_config(c->ctl, &m, fd, e);
	close(fd);
	return (rc);
}

/* A failed send means that the child is dead; its successor gets everything again. */
void
handover_store(struct supervised *to, enum ctl_store kind, int fd)
{
	if (fd == -1 || to->child.ctl == NULL)
		return;
	(void)ctl_send_store(to->child.ctl, &(struct ctl_store_msg){ kind }, fd, NULL);
	supervise_flush(to);
}

int
handover_link(struct supervise *s, struct supervised *other, enum ctl_store kind, struct err *e)
{
	struct supervised *front = &s->children[SUPERVISE_FRONT];
	int pair[2];

	if (front->child.ctl == NULL || other->child.ctl == NULL)
		return (0);
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
		return (err_sys(e, "socket to %s", role_program(other->child.role)));
	handover_store(front, kind, pair[0]);
	handover_store(other, kind, pair[1]);
	close(pair[0]);
	close(pair[1]);
	return (0);
}

static int
give_listeners(struct supervise *s, struct supervised *sd, struct err *e)
{
	const struct supervise_setup *su = &s->setup;
	struct ctl_listener_msg monitor = {
		.kind = s->options.https_port != 0 ? CTL_LISTEN_MONITOR_TLS : CTL_LISTEN_MONITOR,
		.address = str_of(s->options.http_host) };

	for (uint32_t id = 0; id < LISTENER_COUNT; id++) {
		const struct listener *l = &su->listeners[id];
		struct ctl_listener_msg m = { CTL_LISTEN_CLIENT + id, str_of(l->host) };

		if (l->fd != -1 && ctl_send_listener(sd->child.ctl, &m, l->fd, e) != 0)
			return (-1);
	}
	if (su->monitor_listener == -1)
		return (0);
	return (ctl_send_listener(sd->child.ctl, &monitor, su->monitor_listener, e));
}

static int
give_store(struct supervise *s, struct supervised *sd, struct err *e)
{
	const struct storage *st = s->setup.storage;
	const int fds[] = { [CTL_STORE_VOLATILE] = st->memory.fd,
		[CTL_STORE_FILE] = st->files,
		[CTL_STORE_OUTBOX] = st->outbox };
	struct ctl_store_msg m;

	for (m.kind = CTL_STORE_VOLATILE; m.kind <= CTL_STORE_OUTBOX; m.kind++)
		if (fds[m.kind] != -1 && ctl_send_store(sd->child.ctl, &m, fds[m.kind], e) != 0)
			return (-1);
	return (0);
}

void
handover_peer(struct supervised *to, const struct supervised *about)
{
	static const uint32_t states[] = { [CHILD_WAITING] = CTL_PEER_WAITING,
		[CHILD_STARTING] = CTL_PEER_STARTING,
		[CHILD_UP] = CTL_PEER_UP,
		[CHILD_STOPPING] = CTL_PEER_GONE,
		[CHILD_GONE] = CTL_PEER_GONE };
	struct ctl_peer m = { .role = (uint32_t)about->child.role,
		.life = about->child.life,
		.state = states[about->child.state],
		.restarts = about->child.restarts,
		.why = str_of(about->child.why) };
	struct err e;

	if (to->child.ctl == NULL)
		return;
	if (about->child.role == ROLE_FRONT && to != about)
		m.life = to->owner->ring_life;
	if (!about->wanted)
		m.state = CTL_PEER_OFF;
	if (ctl_send_peer(to->child.ctl, &m, &e) != 0) /* dead, and about to be buried */
		log_debug("%s: %s", role_program(to->child.role), e.text);
	supervise_flush(to);
}

void
handover_rings(struct supervise *s, struct supervised *to, enum role peer)
{
	struct err e;

	if (to->child.ctl == NULL)
		return;
	if (rings_hand(s->rings, to->child.ctl, to->child.role, (unsigned)peer, 0, s->ring_life, &e) != 0)
		child_kill_after(&to->child, &e);
	supervise_flush(to);
}

static int
give_logs(struct supervise *s, struct supervised *raft, struct err *e)
{
	struct ctl_store_msg m = { .kind = CTL_STORE_FILE };
	int logs = s->setup.storage->logs;

	if (logs == -1)
		return (0);
	handover_peer(raft, &s->children[SUPERVISE_JS]);
	if (s->lame && ctl_send_lame_duck(raft->child.ctl, &(struct ctl_lame_duck){ 0 }, e) != 0)
		return (-1);
	return (ctl_send_store(raft->child.ctl, &m, logs, e));
}

/* A successor serves its clients before its READY, and must know by then whether JetStream is up. */
static int
finish_front(struct supervise *s, struct supervised *front, struct err *e)
{
	bool inherits = s->parcel.state == PARCEL_WHOLE;

	if (inherits && parcel_announce(&s->parcel, front->child.ctl, e) != 0)
		return (-1);
	for (unsigned i = SUPERVISE_JS; inherits && i <= SUPERVISE_RAFT; i++)
		if (s->children[i].wanted)
			handover_peer(front, &s->children[i]);
	if (keeper_handover(s, front, e) != 0 || lookup_connect(s, e) != 0)
		return (-1);
	if (inherits)
		front_inherits(s);
	return (0);
}

int
handover(struct supervise *s, struct supervised *sd, struct err *e)
{
	struct ctl_accounts accounts = { 0 };
	struct ctl_go go = { 0 };
	struct ctl *ctl = sd->child.ctl;

	if (handover_hello(s, &sd->child, e) != 0)
		return (-1);
	if (sd->child.role == ROLE_KEEPER)
		return (keeper_handover(s, sd, e));
	if (sd->child.role == ROLE_LOOKUP)
		return (lookup_handover(s, sd, e));
	if (sd->child.role == ROLE_FRONT && give_listeners(s, sd, e) != 0)
		return (-1);
	if (rings_hand(s->rings, ctl, sd->child.role, 0, 1, s->ring_life, e) != 0 ||
	    ctl_send_accounts(ctl, &accounts, s->accounts, e) != 0)
		return (-1);
	if (sd->child.role == ROLE_JS && give_store(s, sd, e) != 0)
		return (-1);
	if (sd->child.role == ROLE_JS && s->children[SUPERVISE_RAFT].wanted)
		handover_peer(sd, &s->children[SUPERVISE_RAFT]);
	if (sd->child.role == ROLE_RAFT && give_logs(s, sd, e) != 0)
		return (-1);
	if (sd->child.role == ROLE_FRONT)
		return (finish_front(s, sd, e));
	return (ctl_send_go(ctl, &go, e));
}
