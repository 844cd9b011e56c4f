/* One leaf connection, accepted or dialled: its callback tables, setup, reload and teardown. */
#include "config.h"

#include <stdlib.h>

#include "common/text/quote.h"
#include "natsd-front/account/claimed.h"
#include "natsd-front/conn/auth_image.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/event/event.h"
#include "natsd-front/event/peer_event.h"
#include "natsd-front/event/slow_event.h"
#include "natsd-front/leaf/leaf.h"
#include "natsd-front/leaf/leaf_image.h"
#include "natsd-front/leaf/ticket.h"

#define VERSION_PENALTY_S 5

/* ---- names and capabilities of the other server ---- */

static bool
keep_text(struct leaf *l, char **to, struct str text)
{
	if (text.n != 0 && (*to = strndup(text.p, text.n)) == NULL)
		conn_no_memory(leaf_conn(l), REASON_READ_ERROR, "its names");
	return (!leaf_is_closing(l));
}

/* Wipes the saved CONNECT or INFO before freeing it, since a CONNECT holds credentials. */
static void
forget_statement(struct leaf *l)
{
	if (leaf_own(l)->statement.len > 0)
		explicit_bzero(leaf_own(l)->statement.data, leaf_own(l)->statement.len);
	buf_free(&leaf_own(l)->statement);
}

bool
leaf_save_handshake_json(struct leaf *l, struct str json)
{
	forget_statement(l);
	leaf_own(l)->statement = BUF_INIT(json.n);
	if (json.n > 0 && buf_add_str(&leaf_own(l)->statement, json) != 0)
		conn_no_memory(leaf_conn(l), REASON_READ_ERROR, "its greeting");
	return (!leaf_is_closing(l));
}

bool
leaf_take_names(struct leaf *l, struct str server, struct str cluster)
{
	const char *fault = leaf_cluster_fault(cluster);

	if (fault != NULL) {
		link_refuse(leaf_link(l), REASON_PROTOCOL, "%s", fault);
		return (false);
	}
	str_terminate(leaf_peer_to_change(l)->name, sizeof(leaf_peer(l)->name), server);
	str_terminate(leaf_peer_to_change(l)->cluster, sizeof(leaf_peer(l)->cluster), cluster);
	return (keep_text(l, &leaf_conn(l)->labels->name, server) &&
	    keep_text(l, &leaf_conn(l)->labels->version, leaf_own(l)->greeting->connect.version));
}

bool
leaf_take_remote_account(struct leaf *l, struct str name)
{
	return (keep_text(l, &leaf_public_to_change(l)->remote_account, name));
}

void
leaf_take_abilities(struct leaf *l, bool headers, int64_t protocol)
{
	if (headers && leaf_worker(l)->settings->headers)
		leaf_conn(l)->flags |= CONN_HEADERS;
	leaf_peer_to_change(l)->takes_headers = (leaf_conn(l)->flags & CONN_HEADERS) != 0;
	leaf_peer_to_change(l)->traces = protocol >= LINK_PROTOCOL_LEVEL;
}

const char *
leaf_own_compression(const struct leaf *l)
{
	if (conn_ws_deflates(leaf_conn(l)))
		return ("off");
	return (leaf_own(l)->remote != NULL ? leaf_own(l)->remote->config->compression.p
				  : leaf_options(l)->leaf_compression);
}

/* ---- handlers of protocol operations ---- */

static void
on_info(struct server_link *link, const struct link_info *info)
{
	struct leaf *l = (struct leaf *)link;

	if (leaf_own(l)->remote != NULL)
		leaf_on_hub_info(l, info);
	else if (leaf_own(l)->phase == LEAF_CONNECT)
		leaf_on_peer_info(l, info);
	else if (leaf_cluster_fault(info->cluster) != NULL)
		link_refuse(link, REASON_PROTOCOL, "%s", leaf_cluster_fault(info->cluster));
}

static void
on_pong(struct server_link *link)
{
	struct leaf *l = (struct leaf *)link;

	if (leaf_own(l)->phase != LEAF_ESTABLISHED)
		return;
	ticket_age(l);
	compression_apply(link, leaf_own_compression(l), leaf_own(l)->compression);
}

void
leaf_loop_detected(struct leaf *l)
{
	char quoted[QUOTE_TEXT_MAX];

	if (leaf_own(l)->remote != NULL)
		leaf_own(l)->remote->penalty_s = LEAF_PENALTY_S;
	link_refuse(leaf_link(l), REASON_PROTOCOL,
	    "Loop detected for leafnode account=%s. Delaying attempt to reconnect for %ds",
	    quote(str_of(leaf_conn(l)->account->name), quoted), LEAF_PENALTY_S);
}

static void
penalize(struct leaf *l, const char *cause, int seconds)
{
	leaf_own(l)->remote->penalty_s = seconds;
	conn_log(leaf_conn(l), LOG_LVL_ERROR,
	    "Leafnode connection dropped %s. Delaying attempt to reconnect for %ds", cause, seconds);
}

static bool
mentions(struct str text, const char *words)
{
	return (text.n != 0 && memmem(text.p, text.n, words, strlen(words)) != NULL);
}

static void
on_error(struct server_link *link, struct str text)
{
	struct leaf *l = (struct leaf *)link;

	if (mentions(text, "Loop detected"))
		leaf_loop_detected(l);
	else if (mentions(text, "Maximum Payload Violation"))
		leaf_learn_limit(l);
	else if (leaf_own(l)->remote != NULL && mentions(text, LEAF_SAME_CLUSTER))
		penalize(l, "with same cluster name error", LEAF_PENALTY_S);
	else if (leaf_own(l)->remote != NULL && mentions(text, LEAF_TOO_OLD))
		penalize(l, "due to minimum version requirement", VERSION_PENALTY_S);
}

static const struct link_kind link_kind = {
	.name = "Leafnode",
	.connect = leaf_on_connect,
	.info = on_info,
	.interest = leaf_on_interest,
	.msg_line = leaf_on_msg_line,
	.msg = leaf_on_msg,
	.error = on_error,
	.pong = on_pong,
};

/* ---- start and end ---- */

void
leaf_set_timing(struct leaf *l)
{
	const struct options *o = leaf_options(l);

	leaf_link(l)->timing = (struct link_timing){ .ping_interval_ns = o->leaf_ping_interval,
		.ping_max = o->leaf_ping_max, .write_deadline_ns = o->leaf_write_deadline,
		.close_when_late = o->leaf_write_timeout == POLICY_CLOSE };
	if (leaf_conn(l)->ws != NULL && o->ws_ping_interval > 0)
		leaf_link(l)->timing.ping_interval_ns = o->ws_ping_interval;
}

struct leaf *
leaf_new(struct conn *c)
{
	struct leaf *l = calloc(1, sizeof(*l));
	struct leaf_greeting *greeting;

	if (l == NULL || (c->labels = calloc(1, sizeof(*c->labels))) == NULL ||
	    (greeting = calloc(1, sizeof(*greeting))) == NULL) {
		free(l);
		conn_no_memory(c, REASON_READ_ERROR, "a leaf node");
		return (NULL);
	}
	l->all = c->worker->shared->leaves;
	l->worker = c->worker->index;
	leaf_own(l)->greeting = greeting;
	link_attach(leaf_link(l), &link_kind, c);
	leaf_set_timing(l);
	c->worker->shared->pub[c->worker->index].leaf_conns++;
	return (l);
}

static void
forget_greeting(struct leaf *l)
{
	if (leaf_own(l)->greeting == NULL)
		return;
	arena_free(&leaf_own(l)->greeting->arena);
	free(leaf_own(l)->greeting);
	leaf_own(l)->greeting = NULL;
}

/* Sets c->permit to the permissions fixed in the leaf handshake.  They apply for the connection's
 * whole life, so this is also called when the login code has replaced c->permit. */
static void
restore_permit(struct conn *c, const struct permit *from)
{
	(void)from;
	c->permit = c->link == NULL || leaf_trusts_hub(leaf_of(c)) ? NULL : leaf_public(leaf_of(c))->receive;
}

/*
 * Adds the connection to its account's list, newest first.  In a hand-over, connections are
 * restored worker by worker, so they are sorted in by cid.
 */
static void
enter_list(struct leaf *l, struct leaf_account *home)
{
	struct leaf *newer = NULL, *other;

	LIST_FOREACH(other, &leaf_roster(home)->leaves, in_account) {
		if (!l->all->links->is_inheriting || leaf_public_conn(other)->cid < leaf_conn(l)->cid)
			break;
		newer = other;
	}
	if (newer != NULL)
		LIST_INSERT_AFTER(newer, l, in_account);
	else
		LIST_INSERT_HEAD(&leaf_roster(home)->leaves, l, in_account);
}

bool
leaf_join(struct leaf *l, struct leaf_account *home)
{
	struct conn *c = leaf_conn(l);

	if (!keep_text(l, &leaf_own(l)->domain, leaf_own(l)->greeting->domain))
		return (false);
	forget_greeting(l);
	ticket_begin(l);
	restore_permit(c, NULL);
	leaf_announce_mappings(l, home);
	interest_update(c->worker);
	enter_list(l, home);
	leaf_public_to_change(l)->home = home;
	leaf_own(l)->phase = LEAF_ESTABLISHED;
	leaf_recall_limit(l);
	c->account->leafs++;
	c->worker->leafs++;
	leaf_mapped(home, c->worker)->leaves++;
	home->spokes += leaf_is_spoke(l);
	c->worker->hooks->conns_changed(c->worker, c->account);
	return (true);
}

void
leaf_establish(struct leaf *l)
{
	struct leaf_account *home = leaf_account_of(l);
	struct conn *c = leaf_conn(l);

	if (home == NULL || leaf_is_closing(l) || !link_open(leaf_link(l)) || !leaf_join(l, home))
		return;
	if (c->worker->shared->gateways != NULL && !leaf_is_spoke(l))
		event_leaf_connect(c->worker, c->account->name);
	leaf_announce_all(l);
	link_start_pings(leaf_link(l));
	peer_event(leaf_link(l), "LEAF");
}

/*
 * Removes the connection from its account's list.  Its subscriptions must be gone by now: a new
 * connection of the same server waits for this removal, and would mistake them for a loop.
 */
static void
leave_account(struct leaf *l, struct worker *w)
{
	links_lock(l->all->links);
	LIST_REMOVE(leaf_to_unlist(l), in_account);
	leaf_public(l)->home->spokes -= leaf_is_spoke(l);
	leaf_public(l)->home->account->leafs--;
	if (--leaf_mapped(leaf_public(l)->home, w)->leaves == 0)
		leaf_withdraw_mappings(w, leaf_public(l)->home);
	links_unlock(l->all->links);
	w->leafs--;
}

static void
leaf_free(struct qsbr_head *head)
{
	free((char *)head - offsetof(struct leaf, retire));
}

static void
end(struct conn *c)
{
	struct leaf *l = leaf_of(c);

	if (l == NULL) /* closed during an initial TLS handshake, before leaf_new() */
		return;
	client_event_end(c);
	if (leaf_own(l)->phase == LEAF_PROXY_TLS && c->reason == REASON_TLS_HANDSHAKE)
		conn_log(c, LOG_LVL_ERROR, "proxy TLS handshake failed");
	if (leaf_public(l)->home != NULL)
		leaf_post_end(l);
	c->worker->shared->pub[c->worker->index].leaf_conns--;
	link_end(leaf_link(l), leaf_own(l)->remote != NULL ? leaf_own(l)->remote->address : NULL);
	if (leaf_public(l)->home != NULL)
		leave_account(l, c->worker);
	if (leaf_own(l)->remote != NULL)
		remote_lost(leaf_own(l)->remote);
	link_filter_retire(c->worker->shared->qsbr, leaf_peer(l)->filter);
	forget_greeting(l);
	permit_free(leaf_public(l)->receive);
	claimed_release(leaf_own(l)->claimed);
	ticket_end(l);
	free(leaf_public(l)->remote_account);
	free(leaf_own(l)->domain);
	forget_statement(l);
	qsbr_retire(c->worker->shared->qsbr, &l->retire, leaf_free);
	c->permit = NULL;
}

/* ---- callbacks of struct conn_kind ---- */

static void
opened(struct conn *c)
{
	if (c->state == CONN_CLOSING)
		return;
	if (leaf_own(leaf_of(c))->remote != NULL)
		leaf_tls_done(leaf_of(c));
	else
		link_deadline(c->link, conn_listener(c)->o.auth_timeout_ns);
}

/*
 * With the option leaf_reauth, closes the connection if its user's permissions have changed.  The
 * leaf node learns the new ones by connecting again.
 */
static void
check_user(struct conn *c)
{
	if (!leaf_is_established(c) || !c->worker->settings->o.leaf_reauth ||
	    leaf_user_digest(c->user) == leaf_own(leaf_of(c))->user_digest)
		return;
	conn_log(c, LOG_LVL_INFO, "The permissions of the leaf node's user have changed");
	conn_close(c, REASON_CLIENT_CLOSED);
}

void
leaf_save_login_digest(struct leaf *l)
{
	const struct auth_user *unused;

	(void)auth_would_pass(leaf_conn(l), &unused, &leaf_own(l)->proof_digest);
}

static void
authenticated(struct conn *c)
{
	if (c->link != NULL)
		leaf_save_login_digest(leaf_of(c));
	check_user(c);
}

/*
 * Checks the connection's user, account and limit again after the settings or the account's JWT
 * have changed.
 */
static void
reloaded(struct conn *c)
{
	struct leaf *l = leaf_of(c);

	if (l == NULL)
		return;
	/* Close a connection that still waits for the same server's previous one to end, since its
	 * login was checked under the old settings. */
	if (leaf_own(l)->phase == LEAF_AWAIT_PREVIOUS)
		conn_close(c, REASON_CLIENT_CLOSED);
	if (c->state == CONN_CLOSING || !leaf_is_established(c))
		return;
	if (auth_jwt_login(c) != NULL)
		check_user(c);
	else if (!leaf_bind(l, str_of(c->account->name)))
		return;
	links_lock(l->all->links);
	if (leaf_within_limit(l))
		leaf_announce_mappings(l, leaf_public(l)->home);
	links_unlock(l->all->links);
}

static void
lame_duck(struct conn *c)
{
	if (!leaf_is_established(c))
		conn_close(c, REASON_SHUTDOWN);
}

/* Does nothing: max_connections applies only to clients. */
static void
never_refuse(struct conn *c)
{
	(void)c;
}

static void
ping_due(struct conn *c)
{
	enum leaf_phase phase = leaf_own(leaf_of(c))->phase;

	if (phase == LEAF_AWAIT_PREVIOUS) {
		leaf_admit(leaf_of(c));
		return;
	}
	if (phase < LEAF_PROXY_TLS || phase > LEAF_FIRST_INFO) {
		link_ping_due(c);
		return;
	}
	conn_log(c, LOG_LVL_ERROR, "No answer from the %s in time",
	    phase == LEAF_PROXY_RESPONSE ? "proxy" : "remote server");
	conn_close(c, REASON_READ_ERROR);
}

static void
slow(struct conn *c)
{
	link_count_slow(c);
	slow_event_count(c->worker, c->account);
}

#define KIND                                                                                       \
	.name = "Leafnode", .source = MSG_FROM_LEAF, .verbs = PARSER_LEAF, .ops = &link_ops,       \
	.greet = leaf_greet, .refuse = never_refuse, .opened = opened,                             \
	.authenticated = authenticated, .connected = leaf_logged_in, .write_msg = leaf_write_msg,  \
	.ping_due = ping_due, .slow = slow, .permit_moved = restore_permit, .reloaded = reloaded,  \
	.lame_duck = lame_duck, .end = end, .keeping = leaf_keeping, .pack = leaf_pack,            \
	.dial_terms = leaf_dial_terms

const struct conn_kind leaf_kind = { KIND };
const struct conn_kind leaf_http_kind = { KIND, .feed = leaf_feed_http };
