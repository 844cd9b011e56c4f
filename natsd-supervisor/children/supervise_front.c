/*
 * supervise_front - the steps of a restart that only the front has (docs/internals/restart-front.md).
 *
 *	WAIT		a reload that is under way ends
 *	COUNT		the front makes no new connections, and counts those that it has
 *	RESERVE		if some can be kept, shared memory for their state is allocated
 *	STOP		the commit point: the front closes the others, passes the kept ones
 *			to the supervisor (the *parcel*, parcel.h) and exits
 *
 * In START and FALLBACK the new front gets the parcel and the old rings.  It is told to serve once
 * it has adopted the connections; from then on they cannot be given to another process.
 */
#include "config.h"

#include <sys/param.h>

#include <unistd.h>

#include "common/ring/shm.h"
#include "natsd-supervisor/children/memory_limit.h"
#include "natsd-supervisor/children/supervise_priv.h"

/* Memory reserved for the connections' state in addition to 5/4 of the front's estimate.  The state
 * may still grow beyond that. */
#define IMAGE_SLACK_BYTES 65536U

static struct supervised *
front_of(struct supervise *s)
{
	return (&s->children[SUPERVISE_FRONT]);
}

static int64_t
step_timeout_ms(void)
{
	return (2 * child_policy.silent_ms);
}

static void
set_deadline(struct supervise *s, int64_t ms)
{
	event_add(s->restart_deadline, &(struct timeval){ .tv_sec = ms / 1000 });
}

/* A step of the front's restart has missed its deadline.  The watchdog alone is not enough, since a
 * compromised front could answer its pings and never finish. */
void
restart_overdue(evutil_socket_t fd, short what, void *arg)
{
	struct supervise *s = arg;
	const struct restart *r = &s->restart;

	(void)fd;
	(void)what;
	/* The restart waits for a reload to end.  If the front is not the program that delays it,
	 * extend the deadline. */
	if (r->step == RESTART_WAIT && !r->target->awaited)
		set_deadline(s, step_timeout_ms());
	else if (r->step == RESTART_RESERVE)
		restart_finish(s, "natsd-front was not replaced, since the memory for its connections was not reserved in time");
	else if (r->step <= RESTART_COUNT && r->kind == RESTART_OF_ALL)
		restart_finish(s, "natsd-front was not replaced, since it did not count its connections in time");
	else
		child_kill(&r->target->child, r->step == RESTART_START || r->step == RESTART_FALLBACK ? "slow to take over" : "slow to stop");
}

bool
restart_holds_front(const struct supervise *s)
{
	return (s->restart.step >= RESTART_COUNT && s->restart.target->child.role == ROLE_FRONT);
}

/* ---- before the old front is told to stop ---- */

static void
send_retire(struct supervised *front, bool cancel)
{
	struct err e;

	if (front->child.pid == 0)
		return;
	front->owed_counts += !cancel;
	if (ctl_send_retire(front->child.ctl, &(struct ctl_retire){ .cancel = cancel }, &e) != 0)
		child_kill_after(&front->child, &e);
	supervise_flush(front);
}

/* Begins to replace the front, once no reload is running, by asking it how many connections it can
 * hand over.  In an upgrade, the wait for the answer is shorter than the watchdog's timeout.  That
 * is safe because a timeout here only cancels the replacement, and kills no process. */
void
front_change_begin(struct supervise *s)
{
	struct restart *r = &s->restart;

	r->front.fate = FRONT_UNCOUNTED;
	if (s->reload != RELOAD_IDLE) {
		log_info("Waiting for a reload to end before natsd-front is replaced");
		r->step = RESTART_WAIT;
		set_deadline(s, step_timeout_ms());
		return;
	}
	r->step = RESTART_COUNT;
	set_deadline(s, r->kind == RESTART_OF_ALL ? child_policy.enough_ms : step_timeout_ms());
	send_retire(r->target, false);
}

static bool
is_obstructed(const struct front_change *c)
{
	return (c->obstacle.text[0] != '\0');
}

static uint32_t
clients_to_close(const struct front_change *c)
{
	return (c->counts.clients - (c->is_reset || is_obstructed(c) ? 0 : c->counts.keepable));
}

/* Returns how many links the replacement of the front would close: all of them or none. */
static uint32_t
links_to_close(const struct front_change *c)
{
	return (c->is_reset || is_obstructed(c) || c->counts.keepable_links < c->counts.links ? c->counts.links : 0);
}

/* Returns the most sockets that the old front may hand over.  Connections still in their handshake
 * count too: they may be established by the hand-over. */
static uint32_t
most_sockets(const struct ctl_retiring *n)
{
	return (n->keepable + n->keepable_links + n->opening);
}

static void
commit(struct supervise *s)
{
	struct front_change *c = &s->restart.front;
	bool hands_over = s->parcel.state == PARCEL_FILLING;
	int64_t paced = MIN((int64_t)clients_to_close(c) + c->counts.opening, sysconf(_SC_OPEN_MAX));
	struct err e;

	log_info("Stopping natsd-front for its successor");
	s->restart.step = RESTART_STOP;
	c->fate = hands_over ? FRONT_HANDING : FRONT_CLOSING;
	set_deadline(s, step_timeout_ms() + (hands_over ? step_timeout_ms() + paced * 1000 / CTL_CLOSES_PER_SECOND : 0));
	if (hands_over && parcel_announce(&s->parcel, front_of(s)->child.ctl, &e) != 0)
		child_kill_after(&front_of(s)->child, &e);
	stop_ask(front_of(s), true);
}

static bool
could_close_any(const struct front_change *c)
{
	return (clients_to_close(c) + links_to_close(c) > 0 || c->counts.has_stalled_devices);
}

/* Whether the front's replacement may continue.  If not, as when an upgrade would close
 * connections, this function ends the restart. */
static bool
may_go_on(struct supervise *s)
{
	struct restart *r = &s->restart;

	if (restart_check_running(s, front_of(s), &r->why) != 0) {
		restart_finish(s, r->why.text);
		return (false);
	}
	if (r->kind == RESTART_OF_ALL && could_close_any(&r->front)) {
		r->front.fate = FRONT_STAYS;
		restart_finish(s, "");
		return (false);
	}
	return (true);
}

/* Allocates the shared memory for the connections' state during a hand-over.  Checks the memory
 * limit first: beyond a cgroup's limit the allocation would not fail, but get a process killed. */
static void
reserve(void *ctx)
{
	struct reservation *r = &((struct supervise *)ctx)->reservation;
	bool contained;
	uint64_t limit = memory_limit(&contained);

	r->memory = -1;
	if (r->bytes > limit - MIN(limit, r->resident_bytes))
		err_set(&r->why, "the server may use only %llu MiB", (unsigned long long)(limit >> 20));
	else
		r->memory = shm_make_reserved("natsd-image", r->bytes, &r->why);
}

static void
on_reserved(void *ctx)
{
	struct supervise *s = ctx;
	struct front_change *c = &s->restart.front;
	const struct reservation *r = &s->reservation;

	if (s->restart.step != RESTART_RESERVE) {
		if (r->memory != -1)
			close(r->memory);
		return;
	}
	if (r->memory == -1)
		err_set(&c->obstacle, "there is no room for %llu kB of their state: %s", (unsigned long long)(r->bytes >> 10), r->why.text);
	else if (parcel_open(&s->parcel, r->memory, most_sockets(&c->counts)) != 0)
		err_set(&c->obstacle, "the supervisor is out of memory");
	if (may_go_on(s))
		commit(s);
}

static void
begin_reserving(struct supervise *s)
{
	struct reservation *r = &s->reservation;
	uint64_t counted = s->restart.front.counts.image_bytes;

	s->restart.step = RESTART_RESERVE;
	set_deadline(s, step_timeout_ms());
	r->bytes = counted + counted / 4 + IMAGE_SLACK_BYTES;
	r->resident_bytes = usage_resident_bytes(s);
	chore_start(s->setup.chores, &r->chore, reserve, on_reserved, s);
}

static void
find_obstacle(struct supervise *s)
{
	struct front_change *c = &s->restart.front;

	if (c->counts.keepable_links < c->counts.links)
		err_set(&c->obstacle, "a connection to another server cannot be handed over, and they would miss its messages");
	else if (c->counts.is_early)
		err_set(&c->obstacle, "natsd-js is still starting");
	else if (c->image_version < c->counts.image_version)
		err_set(&c->obstacle, "the installed natsd-front is older than the running one");
	else if (!parcel_has_descriptors(most_sockets(&c->counts), s->accounts))
		err_set(&c->obstacle, "the limit on open files is too low for the supervisor to hold them");
	else if (s->reservation.chore.busy)
		err_set(&c->obstacle, "memory is still being reserved for an earlier attempt");
}

/* Stores the old front's connection counts.  Replaces unprintable characters in the front's text,
 * which goes to the operator's terminal. */
static void
take_counts(struct front_change *c, const struct ctl_retiring *counts)
{
	str_terminate(c->reasons, sizeof(c->reasons), counts->reasons);
	for (char *p = c->reasons; *p != '\0'; p++)
		if (*p < ' ' || *p > '~')
			*p = '?';
	c->counts = *counts;
	c->counts.reasons = STR_NONE;
}

int
front_counted(struct supervise *s, const struct ctl_retiring *counts)
{
	struct front_change *c = &s->restart.front;
	bool could_keep = counts->keepable + counts->keepable_links > 0 && !c->is_reset;

	if (front_of(s)->owed_counts == 0)
		return (-1);
	if (--front_of(s)->owed_counts > 0 || s->restart.step != RESTART_COUNT)
		return (0); /* the reply to a RETIRE that was cancelled since */
	take_counts(c, counts);
	if (could_keep)
		find_obstacle(s);
	if (!may_go_on(s))
		return (0);
	if (could_keep && !is_obstructed(c))
		begin_reserving(s);
	else
		commit(s);
	return (0);
}

/* ---- after the old front is told to stop ---- */

void
front_stopped(struct supervise *s, const struct supervised *sd)
{
	if (sd == s->restart.target && s->restart.front.fate == FRONT_CLOSING)
		s->restart.front.fate = FRONT_CLOSED;
}

int
front_packed(struct supervise *s, const struct ctl_packed *m)
{
	s->restart.front.closed = m->closed;
	return (parcel_mark_complete(&s->parcel));
}

void
front_inherits(struct supervise *s)
{
	parcel_begin_giving(&s->parcel);
	set_deadline(s, step_timeout_ms());
}

void
front_progresses(struct supervise *s, const struct supervised *sd)
{
	if (sd == front_of(s) && s->parcel.state == PARCEL_GIVING)
		set_deadline(s, step_timeout_ms());
}

/* Handles the new front's report that it has adopted the connections, and tells it to serve.  Our
 * copies of the sockets are closed only afterwards, since clients are waiting. */
int
front_adopted(struct supervise *s, const struct ctl_adopted *m)
{
	struct child *front = &front_of(s)->child;
	struct err e;

	if (s->parcel.state != PARCEL_GIVING || s->parcel.given < s->parcel.n)
		return (-1);
	if (front->pid == 0)
		/* The new front has died since; the previous executable will get the
		 * connections. */
		return (0);
	event_del(s->restart_deadline);
	s->restart.front.fate = FRONT_ADOPTED;
	s->restart.front.adopted = *m;
	if (ctl_send_serve(front->ctl, &(struct ctl_serve){ 0 }, &e) != 0)
		child_kill_after(front, &e);
	parcel_drop(&s->parcel);
	return (0);
}

void
front_change_lost(struct supervise *s)
{
	parcel_recall(&s->parcel);
	if (s->parcel.state != PARCEL_WHOLE)
		parcel_drop(&s->parcel);
	if (s->restart.front.fate == FRONT_ADOPTED)
		s->restart.front.fate = FRONT_HANDING;
}

/* If the front was sent RETIRE but is not replaced, cancels that so that it accepts connections
 * again, even if it has not read the RETIRE yet. */
void
front_change_end(struct supervise *s)
{
	if (s->restart.step == RESTART_COUNT || s->restart.step == RESTART_RESERVE)
		send_retire(front_of(s), true);
	parcel_drop(&s->parcel);
}

/* ---- telling the operator what became of the connections ---- */

static const char *
plural(uint32_t n)
{
	return (n == 1 ? "" : "s");
}

static void
add_links(struct buf *text, const char *before, uint32_t n)
{
	if (n > 0)
		(void)buf_addf(text, "%s%u %s", before, n, n == 1 ? "connection to another server" : "connections to other servers");
}

static void
add_closed(struct buf *text, const char *verb, uint32_t clients, uint32_t links, const struct front_change *c)
{
	(void)buf_addf(text, "%s %s", verb, clients + links == 0 ? "no connection" : "");
	if (clients > 0)
		(void)buf_addf(text, "%u client connection%s", clients, plural(clients));
	add_links(text, clients > 0 ? " and " : "", links);
	if (is_obstructed(c))
		(void)buf_addf(text, "; no client is kept, since %s", c->obstacle.text);
}

static void
add_kept(struct buf *text, const struct front_change *c)
{
	uint32_t clients = c->adopted.kept - c->adopted.kept_links;

	(void)buf_addf(text, "kept %u client connection%s", clients, plural(clients));
	add_links(text, " and ", c->adopted.kept_links);
	if (c->closed > 0)
		(void)buf_addf(text, "; closed %u that cannot be handed over", c->closed);
	if (c->adopted.refused > 0)
		(void)buf_addf(text, "; closed %u that the new natsd-front refused", c->adopted.refused);
	if (c->lost_links > 0) {
		add_links(text, "; lost ", c->lost_links);
		(void)buf_addf(text, " during the pause, so subscribers may have missed messages");
	}
}

void
supervise_front_outcome(const struct supervise *s, struct buf *text)
{
	const struct restart *r = &s->restart;
	const struct front_change *c = &r->front;
	uint32_t all = c->counts.clients + c->counts.opening;

	if (c->fate == FRONT_STAYS && clients_to_close(c) + links_to_close(c) == 0)
		(void)buf_addf(text, "--signal restart-front would replace natsd-front, and close each "
		    "MQTT client that waits for JetStream, which does not answer");
	else if (c->fate == FRONT_STAYS)
		add_closed(text, "--signal restart-front would replace natsd-front, and close", clients_to_close(c), links_to_close(c), c);
	else if (c->fate == FRONT_UNCOUNTED && c->counts.image_version != 0)
		(void)buf_addf(text, "the old natsd-front ended before it had been told to stop");
	else if (c->fate == FRONT_UNCOUNTED)
		(void)buf_addf(text, "the old natsd-front ended before it had counted its connections");
	else if (c->fate == FRONT_ADOPTED)
		add_kept(text, c);
	else if (c->fate == FRONT_HANDING || r->kind == RESTART_OF_FRONT)
		add_closed(text, "closed", all, c->counts.links, c);
	if (c->reasons[0] != '\0' && (c->fate == FRONT_STAYS || is_obstructed(c)) && text->len > 0)
		(void)buf_addf(text, " (%s)", c->reasons);
	if (c->fate == FRONT_HANDING)
		(void)buf_addf(text, "; the hand-over failed, so output may be lost");
	if (r->kind != RESTART_OF_FRONT)
		return;
	if (c->fate == FRONT_CLOSING)
		(void)buf_addf(text, "; the old natsd-front ended before it had finished, so output may be lost");
	for (unsigned i = SUPERVISE_JS; i <= SUPERVISE_RAFT; i++)
		if ((r->replaced & s->children[i].child.role) != 0)
			(void)buf_addf(text, "; replaced %s first", role_program(s->children[i].child.role));
}

bool
supervise_front_was_stopped(const struct supervise *s)
{
	return (s->restart.front.fate >= FRONT_CLOSING);
}

bool
supervise_front_was_spared(const struct supervise *s)
{
	return (s->restart.front.fate == FRONT_STAYS);
}
