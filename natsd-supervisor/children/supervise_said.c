/* supervise_said - what the programs say to us, one function a message. */
#include "config.h"

#include "common/base/log.h"
#include "common/sandbox/sandbox.h"
#include "common/sandbox/sandbox_probe.h"
#include "natsd-supervisor/children/supervise_priv.h"

static bool
all_up(const struct supervise *s)
{
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].wanted && s->children[i].child.state != CHILD_UP && !s->children[i].awaits_disk)
			return (false);
	return (true);
}

void
supervise_check_ready(struct supervise *s)
{
	if (!s->ready && all_up(s)) {
		s->ready = true;
		s->setup.on_ready(s->setup.ctx);
	}
}

static void
probe_next(const struct supervise *s, struct supervised *sd)
{
	const char *act;
	struct err e;

	while ((act = sandbox_probe_acts(sd->probe)) != NULL && s->setup.selftest && !sandbox_probe_is_harmless(act))
		sd->probe++;
	if (act == NULL)
		log_info("probe %s: done", role_name(sd->child.role));
	else if (ctl_send_probe(sd->child.ctl, &(struct ctl_probe){ .what = str_of(act) }, &e) != 0)
		log_error("probe %s: %s", role_name(sd->child.role), e.text);
}

static int
on_ready(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_ready m;

	if (ctl_get_ready(msg, &m) != 0)
		return (-1);
	if (sd->child.state != CHILD_STARTING)
		return (0);
	sd->child.state = CHILD_UP;
	sd->was_up = true;
	sd->child.silent = 0;
	if (sd->crashed)
		log_info("%s is back, life %u, after %s", role_program(sd->child.role),
		    sd->child.life, sd->child.why);
	sd->crashed = sd->awaits_disk = sd->disk_reported = sd->child.words.quiet = false;
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].wanted && (&s->children[i] == sd || sd->child.role == ROLE_FRONT))
			supervise_tell_front(s, &s->children[i]);
	if (sd->child.role == ROLE_FRONT)
		supervise_tell_hubs(s);
	if (sd->child.role == ROLE_FRONT)
		s->restart.front.lost_links = m.lost_links;
	reload_ready(s, sd);
	restart_ready(s, sd);
	if (s->setup.selftest || (s->setup.probe && has_rings(sd)))
		probe_next(s, sd);
	supervise_check_ready(s);
	return (0);
}

static int
on_pong(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_pong m;

	if (ctl_get_pong(msg, &m) != 0)
		return (-1);
	if (m.number == 0) { /* not asked for: long work goes on */
		sd->child.silent = 0;
		front_progresses(s, sd);
	}
	/* A busy one may answer when it is asked again already: it lives all the same. */
	if (m.number <= sd->child.pong || m.number > sd->child.ping)
		return (0);
	sd->child.silent = 0;
	sd->child.pong = m.number;
	if (m.number == s->stop_ping && sd->child.pid != 0)
		stop_next(s);
	if (m.useful > sd->child.useful)
		sd->child.useful = m.useful;
	return (0);
}

static int
on_config_valid(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_config_valid m;

	if (ctl_get_config_valid(msg, &m) != 0)
		return (-1);
	reload_answered(s, sd, m.generation, m.why);
	return (0);
}

static int
on_impact(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_impact m;

	(void)sd;
	if (ctl_get_impact(msg, &m) != 0)
		return (-1);
	reload_impact(s, &m);
	return (0);
}

/*
 * Somebody says that its rings with somebody else are broken.  The front is never replaced on the word
 * of js or raft: then the accuser is, on fresh rings.
 */
static int
on_peer_fault(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct supervised *to_replace = sd;
	struct ctl_peer_fault m;

	if (ctl_get_peer_fault(msg, &m) != 0)
		return (-1);
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (sd->child.role == ROLE_FRONT && i != SUPERVISE_FRONT && has_rings(&s->children[i]) &&
		    (uint32_t)s->children[i].child.role == m.role)
			to_replace = &s->children[i];
	log_error("%s says of its rings with %s: " STR_FMT "; %s is started again on fresh ones",
	    role_program(sd->child.role), role_name((enum role)m.role), STR_ARG(m.why),
	    role_program(to_replace->child.role));
	to_replace->child.replaced_rings = true;
	child_kill(&to_replace->child, "broken rings");
	return (0);
}

static int
on_usage_ask(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_usage_ask m;

	(void)sd;
	if (ctl_get_usage_ask(msg, &m) != 0)
		return (-1);
	usage_asked(s, m.token);
	return (0);
}

static int
on_lame_done(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_lame_done m;

	(void)sd;
	if (ctl_get_lame_done(msg, &m) != 0)
		return (-1);
	s->setup.on_lame_done(s->setup.ctx);
	return (0);
}

static int
on_mqtt_stopped(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_mqtt_stopped m;

	(void)sd;
	if (ctl_get_mqtt_stopped(msg, &m) != 0)
		return (-1);
	if (s->awaits_mqtt)
		stop_hubs(s);
	return (0);
}

static int
on_lookup_ask(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_lookup_ask m;

	(void)sd;
	if (ctl_get_lookup_ask(msg, &m) != 0)
		return (-1);
	lookup_asked(s);
	return (0);
}

static int
on_dial_ask(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_dial_ask m;

	if (ctl_get_dial_ask(msg, &m) != 0)
		return (-1);
	if (s->options.leaf.nremotes > 0) /* so a restarted front could connect by itself */
		dialler_answer(&s->dialler, sd->child.ctl, &m);
	return (0);
}

static int
on_creds_ask(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_creds_ask m;

	(void)sd;
	if (ctl_get_creds_ask(msg, &m) != 0)
		return (-1);
	creds_asked(s, m.file);
	return (0);
}

static int
on_stopped(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_stopped m;

	front_stopped(s, sd);
	return (ctl_get_stopped(msg, &m)); /* its exit is what counts */
}

static int
on_retiring(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_retiring m;

	(void)sd;
	return (ctl_get_retiring(msg, &m) != 0 ? -1 : front_counted(s, &m));
}

/* The front does not wait for the last answers, so it may be gone. */
static int
on_sockets(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_sockets m;

	if (ctl_get_sockets(msg, &m) != 0 || parcel_take(&s->parcel, msg) != 0)
		return (-1);
	(void)ctl_send_taken(sd->child.ctl, &(struct ctl_taken){ 0 }, NULL);
	return (0);
}

static int
on_taken(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_taken m;

	(void)sd;
	return (ctl_get_taken(msg, &m) != 0 ? -1 : parcel_taken(&s->parcel));
}

static int
on_packed(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_packed m;

	(void)sd;
	return (ctl_get_packed(msg, &m) != 0 ? -1 : front_packed(s, &m));
}

static int
on_adopted(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_adopted m;

	(void)sd;
	return (ctl_get_adopted(msg, &m) != 0 ? -1 : front_adopted(s, &m));
}

static int
on_probed(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_probed m;

	if (ctl_get_probed(msg, &m) != 0 || !(s->setup.probe || s->setup.selftest) || sandbox_probe_acts(sd->probe) == NULL)
		return (-1);
	log_info("probe %s %s: " STR_FMT, role_name(sd->child.role),
	    sandbox_probe_acts(sd->probe++), STR_ARG(m.result));
	probe_next(s, sd);
	return (0);
}

static int
on_cid(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_cid m;

	if (ctl_get_cid(msg, &m) != 0)
		return (-1);
	if (m.highest > s->highest_cid)
		s->highest_cid = m.highest;
	if (sd->child.useful == 0)
		sd->child.useful = 1; /* it has let somebody in */
	return (0);
}

static int
on_drained(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_drained m;

	if (ctl_get_drained(msg, &m) != 0)
		return (-1);
	rings_forget(s->rings, sd->child.role, m.peer_life, m.thread);
	sd->child.useful++;
	return (0);
}

static int
on_config_used(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_config_used m;

	if (ctl_get_config_used(msg, &m) != 0)
		return (-1);
	reload_used(s, sd, m.generation);
	return (0);
}

static int
on_reload_ask(struct supervise *s, struct supervised *sd, struct ctl_msg *msg)
{
	struct ctl_reload_ask m;

	(void)sd;
	if (ctl_get_reload_ask(msg, &m) != 0)
		return (-1);
	s->setup.on_reload_ask(s->setup.ctx, m.token);
	return (0);
}

int
supervise_said(struct supervise *s, struct supervised *sd, struct ctl_msg *m)
{
	static int (*const hear[])(struct supervise *, struct supervised *, struct ctl_msg *) = {
		[CTL_READY] = on_ready,
		[CTL_PONG] = on_pong,
		[CTL_CONFIG_VALID] = on_config_valid,
		[CTL_IMPACT] = on_impact,
		[CTL_PEER_FAULT] = on_peer_fault,
		[CTL_LAME_DONE] = on_lame_done,
		[CTL_MQTT_STOPPED] = on_mqtt_stopped,
		[CTL_LOOKUP_ASK] = on_lookup_ask,
		[CTL_CREDS_ASK] = on_creds_ask,
		[CTL_DIAL_ASK] = on_dial_ask,
		[CTL_RETIRING] = on_retiring,
		[CTL_SOCKETS] = on_sockets,
		[CTL_TAKEN] = on_taken,
		[CTL_PACKED] = on_packed,
		[CTL_ADOPTED] = on_adopted,
		[CTL_STOPPED] = on_stopped,
		[CTL_USAGE_ASK] = on_usage_ask,
		[CTL_PROBED] = on_probed,
		[CTL_CID] = on_cid,
		[CTL_DRAINED] = on_drained,
		[CTL_CONFIG_USED] = on_config_used,
		[CTL_RELOAD_ASK] = on_reload_ask,
	};

	if (m->type >= sizeof(hear) / sizeof(hear[0]) || hear[m->type] == NULL)
		return (-1); /* only a trial may send it */
	return (hear[m->type](s, sd, m));
}

