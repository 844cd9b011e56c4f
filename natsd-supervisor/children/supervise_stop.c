/*
 * supervise_stop - the shutdown.  natsd-js and natsd-raft go first, so that the front can deliver
 * their last replies; its answer to a ping shows that every worker has read them.  The keeper
 * and natsd-lookup go last, since the front needs them to the end.
 *
 * Before all that, the front closes its MQTT clients, whose Wills need JetStream.
 *
 * A program that waits for a frozen disk outlives SIGKILL.  The others then stop without it, so that
 * clients move on; only the supervisor waits, since the store is still locked.
 */
#include "config.h"

#include "common/base/log.h"
#include "natsd-supervisor/children/supervise_priv.h"

static const struct timeval stop_time = { .tv_sec = 3 }; /* time limit for each shutdown stage */

static bool
hubs_run(const struct supervise *s)
{
	return (s->children[SUPERVISE_JS].child.pid != 0 ||
	    s->children[SUPERVISE_RAFT].child.pid != 0);
}

static bool
awaits_hubs(const struct supervise *s)
{
	return (hubs_run(s) && s->overdue_hubs < 2);
}

void
stop_overdue(evutil_socket_t fd, short what, void *arg)
{
	struct supervise *s = arg;

	(void)fd;
	(void)what;
	if (s->awaits_mqtt) {
		log_warn("Timed out waiting for MQTT clients to close");
		stop_hubs(s);
		return;
	}
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].child.state == CHILD_STOPPING ||
		    (i == SUPERVISE_FRONT && !awaits_hubs(s)))
			child_kill(&s->children[i].child, "slow to stop");
	if (!awaits_hubs(s))
		return;
	if (++s->overdue_hubs == 1) {
		event_add(s->deadline, &stop_time);
		return;
	}
	log_warn("JetStream does not end, perhaps because of its disk; closing the connections");
	stop_next(s);
}

void
stop_ask(struct supervised *sd, bool restart)
{
	struct ctl_stop m = { .restart = restart };
	struct err e;

	if (sd->child.pid == 0 || sd->child.state == CHILD_STOPPING)
		return;
	if (sd->child.role == ROLE_JS && !restart)
		log_info("Initiating JetStream Shutdown...");
	sd->child.state = CHILD_STOPPING;
	if (ctl_send_stop(sd->child.ctl, &m, &e) != 0)
		child_kill_after(&sd->child, &e);
	supervise_flush(sd);
}

void
stop_tell_end(struct supervise *s, const struct supervised *sd)
{
	if (sd->child.role == ROLE_FRONT)
		supervise_tell_hubs(s);
	else if (sd->child.role == ROLE_KEEPER)
		keeper_hang_up(&s->keeper);
	else if (has_rings(sd))
		supervise_tell_front(s, sd);
}

void
stop_next(struct supervise *s)
{
	struct supervised *front = &s->children[SUPERVISE_FRONT], *js = &s->children[SUPERVISE_JS];

	if (s->awaits_mqtt) { /* a program died while the MQTT clients were being closed */
		stop_hubs(s);
		return;
	}
	if (!s->stopping || awaits_hubs(s))
		return;
	if (front->child.pid == 0 && s->children[SUPERVISE_KEEPER].child.pid == 0 &&
	    s->children[SUPERVISE_LOOKUP].child.pid == 0) {
		if (!hubs_run(s))
			s->setup.on_stopped(s->setup.ctx);
		return;
	}
	event_add(s->deadline, &stop_time);
	if (front->child.pid == 0) {
		stop_ask(&s->children[SUPERVISE_KEEPER], false);
		stop_ask(&s->children[SUPERVISE_LOOKUP], false);
	} else if (js->child.state == CHILD_GONE && js->wanted && s->stop_ping == 0) {
		log_info("JetStream Shutdown");
		supervise_ping(s, front);
		s->stop_ping = front->child.ping;
	} else {
		stop_ask(front, false);
	}
}

void
stop_hubs(struct supervise *s)
{
	s->awaits_mqtt = false;
	event_add(s->deadline, &stop_time);
	stop_ask(&s->children[SUPERVISE_JS], false);
	stop_ask(&s->children[SUPERVISE_RAFT], false);
	stop_next(s);
}

void
supervise_stop(struct supervise *s)
{
	struct supervised *front = &s->children[SUPERVISE_FRONT];
	struct err e;

	if (s->stopping)
		return;
	s->stopping = true;
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].wanted && s->children[i].child.pid == 0)
			stop_tell_end(s, &s->children[i]);
	s->awaits_mqtt = s->options.mqtt_port != 0 && front->child.state == CHILD_UP &&
	    front->child.ctl != NULL &&
	    ctl_send_mqtt_stop(front->child.ctl, &(struct ctl_mqtt_stop){ 0 }, &e) == 0;
	if (!s->awaits_mqtt) {
		stop_hubs(s);
		return;
	}
	event_add(s->deadline, &stop_time);
	supervise_flush(front);
}

void
supervise_lame_duck(struct supervise *s)
{
	struct supervised *front = &s->children[SUPERVISE_FRONT];
	struct supervised *raft = &s->children[SUPERVISE_RAFT];
	struct ctl_lame_duck m = { 0 };
	struct err e;

	if ((s->is_lame_due = s->parcel.state != PARCEL_NONE))
		/* During a hand-over, wait for the new front: only it can close the clients
		 * gradually. */
		return;
	s->lame = true;
	s->setup.on_lame_begin(s->setup.ctx);
	if (raft->child.ctl != NULL && ctl_send_lame_duck(raft->child.ctl, &m, &e) == 0)
		supervise_flush(raft);
	if (front->child.ctl == NULL || ctl_send_lame_duck(front->child.ctl, &m, &e) != 0)
		s->setup.on_lame_done(s->setup.ctx);
	else
		supervise_flush(front);
}
