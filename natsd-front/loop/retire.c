#include "config.h"

#include "natsd-front/loop/retire.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/message/ctl.h"
#include "natsd-front/base/unsent.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_image.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/link/link.h"
#include "natsd-front/link/pause.h"
#include "natsd-front/loop/causal_order.h"
#include "natsd-front/loop/pack.h"
#include "natsd-front/mqtt/broker_image.h"
#include "natsd-front/mqtt/mqtt.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/role/peer_image.h"
#include "natsd-front/route/route_image.h"

#define LOOK_EVERY_MS 1
#define SILENT_MS 100 /* longest wait for a client that does not log in, or reads no output */
#define REQUESTS_MS 3000
#define OUTPUT_MS 1000
#define BACKLOG_MS 3000
#define DETACHES_PER_TURN 128
/* each worker logs at most this many connections per reason why they cannot be kept */
#define UNKEPT_LOGGED 3
/* Pauses of a connection that end soon, and without input from any client. */
#define SHORT_PAUSES (CONN_PAUSE_RING | CONN_PAUSE_ORDER | CONN_PAUSE_ROLE | CONN_PAUSE_MARK)

static bool
is_within(const struct worker *w, struct mono since, int64_t ms)
{
	return (mono_before(w->now, mono_add_ms(since, ms)));
}

static uint32_t
all_slots(const struct worker *w)
{
	return (w->conns.size + w->server_conns.size);
}

/* Returns the worker's connection number `slot`, counting the slots of clients first and then those
 * of links.  NULL: the slot is empty, or its connection is closing. */
static struct conn *
conn_at(const struct worker *w, uint32_t slot)
{
	struct conn *c = slot < w->conns.size ? slots_at(&w->conns, slot) : slots_at(&w->server_conns, slot - w->conns.size);

	return (c != NULL && c->state != CONN_CLOSING ? c : NULL);
}

static struct conn *
client_at(const struct worker *w, uint32_t slot)
{
	struct conn *c = slots_at(&w->conns, slot);

	return (c != NULL && c->link == NULL && c->state != CONN_CLOSING ? c : NULL);
}

static bool
any_client(const struct worker *w, bool (*is)(const struct conn *))
{
	for (uint32_t i = 0; i < w->conns.size; i++)
		if (client_at(w, i) != NULL && is(client_at(w, i)))
			return (true);
	return (false);
}

static void
each_client(struct worker *w, void (*fn)(struct conn *))
{
	for (uint32_t i = 0; i < w->conns.size; i++)
		if (client_at(w, i) != NULL)
			fn(client_at(w, i));
}

/* ---- logins and requests ---- */

static bool
is_logging_in(const struct conn *c)
{
	return ((c->flags & CONN_FIRST_PONG) == 0 && is_within(c->worker, c->started, SILENT_MS));
}

static bool
is_greeting(const struct conn *c)
{
	return (c != NULL && conn_is_link(c) && !conn_is_established_link(c));
}

static bool
any_link_greets(const struct worker *w)
{
	for (uint32_t i = 0; i < all_slots(w); i++)
		if (is_greeting(conn_at(w, i)) && is_within(w, conn_at(w, i)->started, SILENT_MS))
			return (true);
	return (false);
}

/* Closes the links whose handshake is unfinished.  A route changes its worker only at the end of
 * its handshake, so no such move begins after this. */
static void
close_greeting_links(struct worker *w)
{
	for (uint32_t i = 0; i < all_slots(w); i++)
		if (is_greeting(conn_at(w, i))) {
			conn_close(conn_at(w, i), REASON_SHUTDOWN);
			w->retire.chosen++;
		}
}

static bool
is_chosen(const struct conn *c)
{
	return ((c->flags & CONN_RETIRING) != 0);
}

/* Marks for closing up to `quota` clients that the hand-over does not keep.  An MQTT client is
 * closed at once, so that the kept clients get its Will. */
static void
choose(struct worker *w, uint32_t quota)
{
	struct retirement *r = &w->retire;

	for (uint32_t i = 0; i < w->conns.size && r->chosen < quota; i++) {
		struct conn *c = client_at(w, i);

		if (c == NULL || (r->keeps && conn_keeping(c) == KEEP_IT))
			continue;
		c->flags |= CONN_RETIRING;
		r->chosen++;
		conn_arm(c);
		if (c->mqtt != NULL)
			conn_close(c, REASON_SHUTDOWN);
	}
}

static bool
holds_input(const struct conn *c)
{
	unsigned soon = peer_has_ended(c->worker, PEER_JS) ? SHORT_PAUSES & ~CONN_PAUSE_ROLE : SHORT_PAUSES;

	return (is_chosen(c) && c->at != NULL && (c->paused & ~soon) == 0);
}

/* Whether natsd-js has finished the requests that were sent before the first call.  The ring may
 * never become empty, since other servers go on sending. */
static bool
js_has_finished(struct worker *w)
{
	struct peer *js = w->peers[PEER_JS];
	struct ring *to;

	if (js == NULL || js->faulty || peer_has_ended(w, PEER_JS))
		return (true);
	to = ring_out_ring(js->to);
	if (w->retire.last_request == UINT64_MAX)
		w->retire.last_request = js->sent_at;
	return (ring_released(to) > w->retire.last_request || (ring_out_listed_bytes(js->to) == 0 && ring_used(to) == 0));
}

static bool
requests_are_done(struct worker *w)
{
	if (w->early != NULL || any_client(w, holds_input) || (w->mqtt != NULL && mqtt_is_stopping(w))) {
		w->retire.last_request = UINT64_MAX;
		return (false);
	}
	return ((w->retire.keeps && w->retire.chosen == 0) || js_has_finished(w));
}

/* ---- output ---- */

static void
shut_down(struct conn *c)
{
	if (is_chosen(c) || !c->worker->retire.keeps)
		conn_close(c, REASON_SHUTDOWN);
}

/* Closes the clients that are not kept, after delivering what other workers have sent for them. */
static void
close_clients(struct worker *w)
{
	if (w->awaited != NULL)
		return;
	order_input(w);
	if (w->awaited != NULL)
		return;
	each_client(w, shut_down);
	w->retire.clients_closed = true;
}

static size_t
output_left(const struct worker *w)
{
	size_t n = 0;

	for (const struct conn *c = w->lingering.head; c != NULL; c = c->next)
		/* at least 1, since the TLS or WebSocket layer may still hold bytes */
		n += 1 + c->out.pending + unsent_bytes(c->fd);
	for (uint32_t i = 0; i < w->retire.nsockets; i++)
		n += unsent_bytes(w->retire.sockets[i]);
	return (n);
}

static bool
output_is_done(struct worker *w)
{
	struct retirement *r = &w->retire;
	size_t left;

	if (!r->clients_closed) {
		close_clients(w);
		return (false);
	}
	if ((left = output_left(w)) != r->output_left)
		r->moved_at = w->now;
	r->output_left = left;
	return (left == 0 || !is_within(w, r->moved_at, SILENT_MS));
}

/* Gives up on closed connections that still have output, so that the worker's stop does not wait
 * for them again. */
static void
drop_output(struct worker *w)
{
	struct retirement *r = &w->retire;
	struct conn *c;
	unsigned n = 0;

	for (; (c = w->lingering.head) != NULL; n++) {
		conn_list_remove(c);
		conn_list_add(&w->closing, c);
	}
	for (uint32_t i = 0; i < r->nsockets; i++) {
		n += unsent_bytes(r->sockets[i]) > 0;
		close(r->sockets[i]);
	}
	free(r->sockets);
	if (n > 0)
		log_warn("Connections that were closed before they had taken all their output: %u", n);
}

/* ---- counting the connections that can be kept, and pausing them ---- */

static bool
counts_as_kept(const struct conn *c, struct local_counted *count)
{
	enum keeping why = conn_keeping(c);

	if (count->verdicts[why]++ < UNKEPT_LOGGED && why != KEEP_IT)
		conn_log_unkept(c, why);
	return (why == KEEP_IT);
}

/*
 * Tells the main thread how many connections a hand-over can keep.  A route may be moving between
 * workers, so ROUTE_WORKER counts all routes as keepable, and each worker subtracts those of its
 * own that are not.
 */
static void
tell_count(struct worker *w)
{
	struct local_counted count = { .totals = { .is_early = w->early != NULL,
		.has_stalled_devices = mqtt_is_stalled(w), .image_bytes = pack_worker_bytes(w) } };
	struct ctl_retiring *n = &count.totals;

	n->links = n->keepable_links = cluster_count_routes(cluster_of(w));
	for (uint32_t i = 0; i < all_slots(w); i++) {
		const struct conn *c = conn_at(w, i);

		if (c == NULL)
			continue;
		if (c->state == CONN_OPENING || is_greeting(c)) {
			n->opening++;
		} else if (c->listener == LISTENER_ROUTE) {
			n->keepable_links -= !counts_as_kept(c, &count);
		} else {
			*(conn_is_link(c) ? &n->links : &n->clients) += 1;
			*(conn_is_link(c) ? &n->keepable_links : &n->keepable) += counts_as_kept(c, &count);
		}
	}
	worker_say_main(w, LOCAL_COUNTED, &count, sizeof(count));
}

/* True: the connection is ready for the hand-over; otherwise it is closed.  At this late stage that
 * only happens if it has just come from another worker, or cannot be detached from OpenSSL now. */
static bool
keep_or_close(struct conn *c)
{
	if (c == NULL || c->state == CONN_CLOSING)
		return (false);
	if (conn_keeping(c) == KEEP_IT && conn_tls_detach(c) == 0)
		return (true);
	if (conn_is_established_link(c)) {
		conn_log(c, LOG_LVL_WARN, "This link cannot be handed over, so all connections will be closed");
		c->worker->retire.has_lost_link = true;
	}
	conn_close(c, REASON_SHUTDOWN);
	c->worker->retire.chosen++;
	return (false);
}

/* Detaches some TLS connections from OpenSSL; true when all are done.  That is slow, so it is
 * spread over turns in which clients are still served. */
static bool
detach_some(struct worker *w)
{
	struct retirement *r = &w->retire;

	for (unsigned n = 0; r->next_slot < all_slots(w) && n < DETACHES_PER_TURN; r->next_slot++) {
		struct conn *c = conn_at(w, r->next_slot);

		if (c != NULL && c->tls != NULL && keep_or_close(c))
			n++;
	}
	return (r->next_slot >= all_slots(w));
}

static bool
carries_raft(const struct conn *c)
{
	return (c->worker->settings->o.js_cluster_size > 0 && (c->listener != LISTENER_LEAF || c->account->id == ACCOUNT_SYSTEM));
}

/* Whether the link's unsent output may contain the notice of our pause, or natsd-raft's request to
 * delay elections.  They must go out first, since nothing is written during the pause. */
static bool
may_hold_back_notice(const struct conn *c)
{
	return (c != NULL && c->waits_write && conn_is_established_link(c) && (link_knows_trails(c->link) || carries_raft(c)));
}

static void
announce_on_links(const struct worker *w)
{
	for (uint32_t i = 0; i < all_slots(w); i++) {
		const struct conn *c = conn_at(w, i);

		if (c != NULL && conn_is_established_link(c))
			link_pause_announce(c->link);
		if (may_hold_back_notice(c))
			link_ping_since(c->link, w->now.ns);
	}
}

static bool
awaits_backlog(const struct worker *w)
{
	for (uint32_t i = 0; i < all_slots(w); i++) {
		const struct conn *c = conn_at(w, i);

		if (may_hold_back_notice(c) && c->link->pings.len > 0 && c->link->pinged < w->retire.began.ns)
			return (is_within(w, w->retire.began, BACKLOG_MS));
	}
	return (false);
}

static void
pause_all(struct worker *w)
{
	peer_announce_pause(w);
	for (uint32_t i = 0; i < all_slots(w); i++)
		if (keep_or_close(conn_at(w, i)))
			conn_pause(conn_at(w, i), CONN_PAUSE_SESSION, (struct mono){ 0 });
}

/* ---- the steps of a hand-over ---- */

void
retire_enter(struct worker *w, const struct local_retire *m)
{
	/* If the worker has yet to report its connection counts for the previous step, do so now:
	 * the main thread still expects them. */
	if (w->retire.step == RETIRE_COUNT && w->retire.look_at.ns != 0)
		tell_count(w);
	w->retire = (struct retirement){ .step = m->step, .keeps = m->keeps, .began = w->now, .last_request = UINT64_MAX,
		.has_lost_link = w->retire.has_lost_link };
	if (m->step != RETIRE_NOT)
		w->retire.look_at = w->now;
	if (m->step == RETIRE_COUNT)
		mqtt_probe(w);
	if (m->step == RETIRE_REQUESTS && m->keeps)
		close_greeting_links(w);
	if (m->step == RETIRE_REQUESTS)
		choose(w, m->quota);
	if (m->step == RETIRE_REQUESTS && !m->keeps && w->mqtt != NULL)
		mqtt_stop(w);
	if (m->step == RETIRE_REPLIES && m->keeps)
		peer_announce_pause(w);
	if (m->step == RETIRE_DETACH)
		announce_on_links(w);
	if (m->step == RETIRE_DEVICES)
		mqtt_retire(w);
	if (m->step == RETIRE_INPUT)
		pause_all(w);
}

/* The next front would neither confirm a withdrawal (route/withdrawal.c) nor keep it in force. */
static bool
confirms_withdrawal(const struct worker *w)
{
	struct links *links = w->shared->links;

	return (links != NULL && w == links->w && links_control(links)->withdrawal_pinged != 0);
}

/*
 * Whether this worker has finished the present step of a hand-over.  RETIRE_REPLIES, the step that
 * delivers natsd-js's last replies, need not check natsd-js's ring: loop/turn.c has already read
 * it.  It waits until those replies have been passed on to the other workers.
 */
static bool
is_done(struct worker *w)
{
	worker_publish(w);
	switch (w->retire.step) {
	case RETIRE_COUNT:
		return (w->early == NULL && !any_client(w, is_logging_in) && !any_link_greets(w) && !mqtt_is_stalled(w));
	case RETIRE_REQUESTS:
		return (requests_are_done(w) && !w->congested && !confirms_withdrawal(w));
	case RETIRE_REPLIES:
		return (!w->congested && (!w->retire.keeps || peer_pause_is_announced(w)));
	case RETIRE_OUTPUT:
		return (output_is_done(w));
	case RETIRE_DETACH:
		return (detach_some(w) && !awaits_backlog(w));
	case RETIRE_DEVICES:
		return (mqtt_is_settled(w) || peer_js_has_ended_everywhere(w));
	case RETIRE_INPUT:
		return (peer_pause_is_announced(w));
	case RETIRE_NOT:
		break;
	}
	return (true);
}

void
retire_turn(struct worker *w)
{
	struct retirement *r = &w->retire;

	if (mono_before(w->now, r->look_at))
		return;
	r->look_at = mono_add_ms(w->now, LOOK_EVERY_MS);
	if (!is_done(w)) {
		bool awaits_js = r->step == RETIRE_REQUESTS || r->step == RETIRE_DEVICES;

		if (r->step == RETIRE_DETACH || is_within(w, r->began, awaits_js ? REQUESTS_MS : OUTPUT_MS))
			return;
		if (awaits_js)
			log_warn("Timed out waiting for JetStream; some requests will get no reply");
	}
	if (r->step == RETIRE_OUTPUT)
		drop_output(w);
	if (r->step == RETIRE_DEVICES)
		r->chosen += mqtt_close_unsettled(w);
	r->look_at = (struct mono){ 0 };
	if (r->step == RETIRE_COUNT)
		tell_count(w);
	else
		worker_say_main(w, LOCAL_RETIRED, &r->chosen, sizeof(r->chosen));
}
