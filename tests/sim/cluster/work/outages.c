/*
 * Faults of programs, servers, routes and clocks.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/fault.h"
#include "tests/sim/cluster/work/faults.h"

/* ---- programs ---- */

void
kill_js(struct fault *f)
{
	announce(f, "");
	program_kill(&f->server->programs[JS]);
}

void
kill_raft(struct fault *f)
{
	announce(f, "");
	program_kill(&f->server->programs[RAFT]);
}

void
restart_js(struct fault *f)
{
	announce(f, "");
	program_stop(&f->server->programs[JS], true);
}

void
restart_raft(struct fault *f)
{
	announce(f, "");
	program_stop(&f->server->programs[RAFT], true);
}

/* The watchdog ends a long pause. */
void
pause_program(struct fault *f)
{
	struct pace *pace = pace_of(f->program->process);

	announce(f, text_of("%s for %.3f s", role_name(f->program->role),
	    (double)f->duration_ns / 1e9));
	pace->paused_until = MAX(pace->paused_until, now() + f->duration_ns);
	fiber_sleep(f->duration_ns);
}

void
slow_program(struct fault *f)
{
	int64_t lag = dice_scale(&f->dice, MS, 200 * MS);

	announce(f, text_of("%s by up to %" PRId64 " ms", role_name(f->program->role), lag / MS));
	pace_of(f->program->process)->lag_ns += lag;
	hold(f);
	pace_of(f->program->process)->lag_ns -= lag;
}

/* ---- servers ---- */

void
stop_server(struct fault *f)
{
	if (!claim(f))
		return;
	server_stop(f->server);
	start_again(f);
}

/* Without clients a server skips this mode, and just stops. */
void
lame_duck(struct fault *f)
{
	if (!claim(f))
		return;
	front_announce_lame_duck(f->server);
	fiber_sleep(dice_scale(&f->dice, 100 * MS, 3 * SECONDS));
	server_stop(f->server);
	start_again(f);
}

void
kill_server(struct fault *f)
{
	if (!claim(f))
		return;
	server_kill(f->server);
	start_again(f);
}

/* A consumer without peers delivers before its commit is synced (docs/internals/storage-rules.md), which a failing disk delays. */
static void
doubt_deliveries(const struct server *server)
{
	EACH_STREAM(s)
		for (struct message *m = s->history.messages; s->replicas == 1 && m != NULL; m = m->next)
			m->may_be_uncounted |= server->had_disk_fault || now() - m->delivered_at < 200 * MS;
}

/*
 * A log that loses its synced end, while a power cut takes back the record of that end, equals one that a power cut
 * alone can leave (docs/internals/raft.md).  So the one server whose log is damaged keeps that record.
 */
static void
lose_power(struct server *s, struct dice *dice)
{
	if (faults_include(DAMAGES_LOG) && s->index == plan.seed % cluster.servers)
		volume_write_back(&s->programs[RAFT], "synced");
	doubt_deliveries(s);
	server_cut_power(s, dice);
}

void
cut_power(struct fault *f)
{
	if (!claim(f))
		return;
	lose_power(f->server, &f->dice);
	start_again(f);
}

/*
 * All servers lose power at the same moment, and return one after another.
 * With DESTROYS_COPY, one disk also loses the end of its Raft log, which it had synced.
 */
void
black_out(struct fault *f)
{
	struct fault each = *f;
	bool cut[SERVERS_MAX] = { false };

	for (unsigned i = 0; i < cluster.servers; i++) {
		each.server = &servers[i];
		if ((cut[i] = claim(&each)))
			lose_power(each.server, &f->dice);
	}
	if ((f->kind->traits & DESTROYS_COPY) != 0 && cut[f->server->index]) {
		f->server->had_disk_fault = true;
		(void)volume_damage(&f->server->programs[RAFT], ".jnl", DAMAGE_ZEROED_END, &f->dice);
	}
	for (unsigned n = 0; n < cluster.servers; n++) {
		each.server = &servers[(f->server->index + n) % cluster.servers];
		fiber_sleep(dice_between(&f->dice, 0, f->duration_ns / 2));
		if (cut[each.server->index]) {
			server_start(each.server);
			release(&each);
		}
	}
}

/*
 * Starts it once under another name, as after a slip in a template.  No request deletes anything.
 * A new server's store has no name until its natsd-js is ready, and would rightly take the wrong one.
 */
void
rename_server(struct fault *f)
{
	const char *name = f->server->name;

	if (!server_is_ready(f->server) || !claim(f))
		return;
	server_stop(f->server);
	f->server->name = text_of("%s-renamed", f->server->label);
	f->server->had_disk_fault = true;
	server_start(f->server);
	fiber_sleep(f->duration_ns);
	server_stop(f->server);
	f->server->name = name;
	start_again(f);
}

/* ---- routes ---- */

static void
change_routes(const struct fault *f, bool to_all, bool both_ways, struct route by, int sign)
{
	for (unsigned i = 0; i < 2 * cluster.servers; i++) {
		unsigned other = i / 2, from = i % 2 ? other : f->server->index;
		unsigned to = i % 2 ? f->server->index : other;
		struct route *r = route_between(from, to);

		if (from == to || (!to_all && other != f->other->index) ||
		    (!both_ways && i % 2 != f->number % 2))
			continue;
		r->delay_ns += sign * by.delay_ns;
		r->stalls += (unsigned)sign * by.stalls;
		r->cuts += (unsigned)sign * by.cuts;
		route_changed(from, to);
	}
}

static void
close_routes(const struct fault *f, bool to_all)
{
	change_routes(f, to_all, true, (struct route){ .cuts = 1 }, 1);
	change_routes(f, to_all, true, (struct route){ .cuts = 1 }, -1);
}

/* What a stalled route has kept arrives in the end, or is lost when the route is closed. */
static void
disturb_routes(struct fault *f, bool to_all, bool both_ways, struct route by)
{
	announce(f, text_of("%s %s", both_ways ? "and" : f->number % 2 ? "from" : "to",
	    to_all ? "all others" : f->other->label));
	change_routes(f, to_all, both_ways, by, 1);
	if (to_all && by.stalls + by.cuts > 0)
		clients_strand(f->server, now() + f->duration_ns, both_ways, &f->dice);
	hold(f);
	if (by.stalls > 0 && dice_percent(&f->dice, 50)) {
		trace(NULL, "FAULT %u has closed its routes", f->number);
		close_routes(f, to_all);
	}
	change_routes(f, to_all, both_ways, by, -1);
	fiber_sleep(by.delay_ns);
}

void
isolate(struct fault *f)
{
	bool closes = dice_percent(&f->dice, 50);

	disturb_routes(f, true, true, (struct route){ .cuts = closes, .stalls = !closes });
}

void
cut_route(struct fault *f)
{
	disturb_routes(f, false, true, (struct route){ .cuts = 1 });
}

void
one_way(struct fault *f)
{
	disturb_routes(f, dice_percent(&f->dice, 50), false, (struct route){ .stalls = 1 });
}

void
slow_routes(struct fault *f)
{
	disturb_routes(f, true, true,
	    (struct route){ .delay_ns = dice_scale(&f->dice, 10 * MS, SECONDS) });
}

/* Again and again the routes of a server close with what is on its way, and are back at once. */
void
flap_routes(struct fault *f)
{
	announce(f, "and all others");
	for (int64_t end = now() + f->duration_ns; now() < end; fiber_sleep(dice_scale(&f->dice, 50 * MS, 500 * MS))) {
		change_routes(f, true, true, (struct route){ .stalls = 1 }, 1);
		fiber_sleep(dice_scale(&f->dice, 5 * MS, 200 * MS));
		close_routes(f, true);
		change_routes(f, true, true, (struct route){ .stalls = 1 }, -1);
	}
}

static bool
ignore_message(const struct subscription *s, const struct packet *m)
{
	(void)s;
	(void)m;
	return (true);
}

/* The far end gets a copy of each publish if it has any subscriber to the subject.  NULL: it has got none. */
static const struct subscription *
listen_at_far_end(struct fault *f)
{
	const struct subscription *s;

	if (f->stream == NULL || !f->other->up || dice_percent(&f->dice, 50))
		return (NULL);
	s = router_subscribe(f->other->index, &(struct subscription){ .account = f->stream->account,
	    .subject = str_of(text_of("%s.>", f->stream->name)), .take = ignore_message });
	fiber_sleep(5 * MS);
	return (s);
}

/* One route holds the requests of a server's clients until its far end has become their leader. */
void
late_route(struct fault *f)
{
	struct route *route = route_between(f->server->index, f->other->index);
	const struct subscription *listener;
	struct client *c;

	announce(f, text_of("to %s", f->other->label));
	if (dice_percent(&f->dice, 50) || !choose_stream(f, PUBLISHED))
		announce_trouble(f, (struct trouble){ .servers = META_LEADER }, "and the meta leader");
	listener = listen_at_far_end(f);
	route->stalls++;
	route_changed(f->server->index, f->other->index);
	c = operator_of(f, f->stream == NULL ? FIRST_CLIENT_ACCOUNT : f->stream->account);
	if (f->server->up)
		client_connect(c, f->server);
	clients_start(f->stream == NULL ? op_deploy : op_several, c, f->stream);
	fiber_sleep(dice_scale(&f->dice, 100 * MS, 2 * SECONDS));
	hand_over(f, f->other);
	fiber_sleep(dice_scale(&f->dice, MS, 500 * MS));
	if (listener != NULL)
		router_unsubscribe(listener);
	route->stalls--;
	route_changed(f->server->index, f->other->index);
}

/* natsd-js and natsd-raft live on, and read the old rings to their end.  The new front takes a while to dial. */
void
kill_front(struct fault *f)
{
	if (!f->server->up || f->server->is_lame)
		return;
	server_kill_front(f->server);
	f->duration_ns /= 8;
	disturb_routes(f, true, true, (struct route){ .cuts = 1 });
}

/* ---- clocks ---- */

void
step_clock(struct fault *f)
{
	int64_t least = dice_percent(&f->dice, 50) ? 100 * MS : 60 * SECONDS; /* natsd doubts only large steps */
	int64_t step = dice_scale(&f->dice, least, 600 * SECONDS);

	step = dice_percent(&f->dice, 50) ? step : -step;
	announce(f, text_of("by %.3f s", (double)step / 1e9));
	machine_of(f->server)->wall_offset_ns += step;
	if (dice_percent(&f->dice, 40))
		program_stop(&f->server->programs[JS], true);
	hold(f);
	machine_of(f->server)->wall_offset_ns -= step;
}
