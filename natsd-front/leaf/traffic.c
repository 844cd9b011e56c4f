/* Handles the subscriptions and messages that arrive on a leaf connection, and writes outgoing
 * messages to it. */
#include "config.h"

#include "common/base/keyed_hash.h"
#include "common/subject/mapping.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "common/text/quote.h"
#include "natsd-front/account/request_info.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/leaf/leaf.h"
#include "natsd-front/leaf/ticket.h"

#define LARGE_ROOM 4096u /* bytes allowed for the JSON around a message in an API reply */

#define NEW_LINK_NS (10 * NS_PER_S)
/* If the other server rejects a message as too large, its max_payload is estimated from the largest
 * message sent.  The estimate is remembered this long for its next connection. */
#define LEARNED_NS (600 * NS_PER_S)

static bool
require_established(struct leaf *l)
{
	if (leaf_public(l)->home == NULL)
		link_refuse(leaf_link(l), REASON_PROTOCOL, "Authorization Violation");
	return (leaf_public(l)->home != NULL);
}

/*
 * Closes the connection for a permission violation, unless the other server is upstream (the hub).
 * A leaf node was sent its permissions, but a hub does not know the leaf node's.
 */
static void
violation(struct leaf *l, const char *action, struct str subject)
{
	char quoted[QUOTE_TEXT_MAX];

	if (leaf_is_spoke(l))
		return;
	if (leaf_own(l)->remote != NULL)
		leaf_own(l)->remote->penalty_s = LEAF_PENALTY_S;
	conn_errf(leaf_conn(l), "Permissions Violation for %s to %s", action, quote(subject, quoted));
	conn_log(leaf_conn(l), LOG_LVL_ERROR, "%s Violation on %s - Check other side configuration",
	    action, quoted);
	conn_close(leaf_conn(l), REASON_PROTOCOL);
}

/*
 * Refuses a line with a carriage return.  nats-server and clients read that as a space, so they
 * would split the forwarded line differently.
 */
static bool
can_be_passed_on(struct conn *c, struct str words)
{
	if (memchr(words.p, '\r', words.n) == NULL)
		return (true);
	conn_log_seldom(c, LOG_LVL_WARN, "Ignored a protocol line that contains a carriage return");
	return (false);
}

/* ---- LS+ and LS- ---- */

/* For loop detection: finds another leaf connection of the account that has also subscribed to
 * `subject`, and to which we would forward the subscription of `l`.  NULL: there is none. */
static struct leaf *
other_announcer(const struct leaf *l, struct str subject)
{
	struct interest_key key = { .account = leaf_public(l)->home->account, .subject = subject };
	struct interest_counts counts = interest_get(l->all->links, &key);
	struct leaf *other;

	if (counts.by[INTEREST_LEAF] + counts.by[INTEREST_HUB] == 0 || leaf_peer(l)->isolated)
		return (NULL);
	LIST_FOREACH(other, &leaf_roster(leaf_public(l)->home)->leaves, in_account)
		if (other != l && !leaf_peer(other)->isolated && !leaf_seen_closing(other, leaf_worker(l)) &&
		    (leaf_peer(l)->cluster[0] == '\0' || strcmp(leaf_peer(l)->cluster, leaf_peer(other)->cluster) != 0) &&
		    sub_map_find(&leaf_public_conn(other)->subs, subject) != NULL)
			return (other);
	return (NULL);
}

/*
 * A loop detection subject ($LDS) that arrives on two connections shows a loop.  Closes the newer
 * of the two if it has just connected.  Otherwise the subject would travel on to the server that
 * made it, which would close whichever link it arrives on.
 */
static void
break_loop(struct leaf *l, struct str subject)
{
	struct leaf *other = other_announcer(l, subject), *newer;

	if (other == NULL)
		return;
	newer = leaf_public_conn(other)->cid > leaf_conn(l)->cid ? other : l;
	if (mono_diff_ns(leaf_worker(l)->now, leaf_public_conn(newer)->started) > NEW_LINK_NS)
		return;
	if (newer == other) {
		leaf_dismiss(other, leaf_worker(l), leaf_loop_detected);
		return;
	}
	leaf_loop_detected(l);
	link_drop_subs(leaf_link(l), NULL, NULL);
}

bool
leaf_denies_sub(const struct leaf *l, struct str subject)
{
	const struct permit *permit = leaf_peer(l)->filter->permit;

	return (permit != NULL && !subject_has_wildcard(subject) && !leaf_is_control_subject(subject) &&
	    !permit_publish(permit, subject));
}

static bool
may_subscribe(struct leaf *l, const struct link_sub *s)
{
	struct conn *c = leaf_conn(l);

	if (str_starts(s->subject, STR(LEAF_LOOP_PREFIX)))
		break_loop(l, s->subject);
	if (leaf_is_closing(l))
		return (false);
	if (str_eq(s->subject, str_of(leaf_public(l)->home->loop_subject))) {
		leaf_loop_detected(l);
	} else if (leaf_denies_sub(l, s->subject)) {
		violation(l, "Subscription", s->subject);
	} else if (c->subs.count >= c->limits->max_subs && sub_map_find(&c->subs, s->key) == NULL) {
		conn_log_seldom(c, LOG_LVL_ERROR, "maximum subscriptions exceeded");
		conn_err(c, "maximum subscriptions exceeded");
	} else {
		return (!link_filter_fences(leaf_peer(l)->filter, s->subject));
	}
	return (false);
}

void
leaf_on_interest(struct server_link *link, bool added, struct str line)
{
	struct leaf *l = (struct leaf *)link;
	struct link_sub s;

	if (!require_established(l) || parser_letter(&link->conn->parser) == 'a' ||
	    !link_read_sub(link, added, line, 0, &s) || !can_be_passed_on(link->conn, line))
		return;
	links_lock(l->all->links);
	if (!added || may_subscribe(l, &s))
		link_apply_sub(link, link->conn->account, &s);
	links_unlock(l->all->links);
}

/* ---- LMSG and HMSG ---- */

/*
 * The size limit for messages with LINK_LARGE_MARK.  It exceeds max_payload because MQTT adds
 * headers to a stored message, and JetStream's API returns one in base64.
 */
static uint64_t
large_limit(uint64_t max_payload)
{
	return (2 * max_payload + LARGE_ROOM);
}

static bool
is_too_large(const struct conn *c, const struct parser_pub *p)
{
	if (c->max_payload < 0 || p->size <= (uint32_t)c->max_payload)
		return (false);
	if (memmem(p->subject.p, p->subject.n, " " LINK_LARGE_MARK, strlen(" " LINK_LARGE_MARK)) != NULL)
		return (p->size > large_limit((uint32_t)c->max_payload));
	return (!reserved_mqtt(p->subject) || p->size > 2 * (uint64_t)c->max_payload);
}

void
leaf_on_msg_line(struct server_link *link, const struct parser_pub *p)
{
	struct conn *c = link->conn;

	if (!require_established((struct leaf *)link) || !is_too_large(c, p))
		return;
	conn_log(c, LOG_LVL_ERROR, "maximum payload exceeded: %u vs %d", p->size, c->max_payload);
	conn_err(c, "Maximum Payload Violation");
	conn_close(c, REASON_MAX_PAYLOAD);
}

static uint32_t
draw(void *w, uint32_t n)
{
	return (worker_random(w, n));
}

/*
 * Applies the account's mappings.  A mapped message goes to all queue groups, since the sender
 * could not choose groups for the new subject.  False: the message is dropped.
 */
static bool
map_subject(struct conn *c, struct link_msg *m)
{
	const struct mappings *mappings = c->limits->mappings;
	struct chance chance = { .below = draw, .ctx = c->worker };
	size_t room = mappings_room(mappings, m->msg.subject.n);
	char *text = worker_mapped(c->worker, room);
	struct wr out = wr_of(text, text == NULL ? 0 : room);
	enum mapped result;

	if (text == NULL) {
		delivery_lost(c->worker, c);
		return (false);
	}
	if ((result = mappings_apply(mappings, m->msg.subject, &chance, &out)) == MAPPED_TO) {
		m->origin.unmapped = m->msg.subject;
		m->origin.all_queues = true;
		m->msg.subject = (struct str){ text, wr_len(&out) };
	}
	if (result == MAPPED_LOST)
		discard(c->worker, DISCARD_MAPPING_LOSS, c->account, m->msg.subject);
	return (result != MAPPED_LOST);
}

/*
 * Whether the request has a Nats-Request-Info whose account must be overwritten.  Only a leaf node
 * in the system account may make requests on behalf of another account.
 */
static bool
names_a_requester(const struct conn *c, const struct msg *m)
{
	return (m->hdr != 0 && m->reply.n != 0 && c->account->id != ACCOUNT_SYSTEM &&
	    header_get((struct str){ m->body.p, m->hdr }, LEAF_REQUEST_INFO).p != NULL);
}

/*
 * Sets the account in the message's Nats-Request-Info header; the message then points into `body`.
 * 0; -1: no memory.
 */
static int
set_requester(struct msg *m, const char *account, struct buf *body)
{
	struct str payload = { m->body.p + m->hdr, m->body.n - m->hdr };

	if (leaf_bind_request_info(body, (struct str){ m->body.p, m->hdr }, str_of(account)) != 0 ||
	    buf_add_str(body, payload) != 0 || buf_add_str(body, STR("\r\n")) != 0)
		return (-1);
	m->body = (struct str){ (const char *)body->data, body->len - 2 };
	m->hdr = (uint32_t)(m->body.n - payload.n);
	m->blob = NULL;
	return (0);
}

static void
deliver_as_own_account(struct leaf *l, struct link_msg *arrived)
{
	struct buf body = BUF_INIT(INT32_MAX);
	struct conn *c = leaf_conn(l);

	if (set_requester(&arrived->msg, c->account->name, &body) != 0)
		delivery_lost(c->worker, c);
	else
		(void)link_deliver(leaf_link(l), c->account, arrived);
	buf_free(&body);
}

/*
 * Whether the leaf node may not publish to `content`, the subject embedded in an internal $MQTT
 * subject (empty: there is none).  nats-server does not check this before sending, so it is no
 * reason to close the connection.
 */
static bool
is_denied_content(const struct leaf *l, struct str content)
{
	return (content.n != 0 && leaf_public(l)->receive != NULL &&
	    !permit_cache_publish(leaf_worker(l)->permits, leaf_public(l)->receive, content));
}

/*
 * Whether the message is a consumer's delivery whose stream subject is invalid, or one that the
 * other server may not publish to.  That subject follows an '@' in the reply subject.
 */
static bool
has_denied_stream_subject(struct leaf *l, struct str reply)
{
	for ((void)str_cut(&reply, '@'); reply.n > 0; (void)str_cut(&reply, '@'))
		if (!subject_valid(reply) || !leaf_may_receive(l, reply) ||
		    is_denied_content(l, reserved_mqtt_content(reply)))
			return (true);
	return (false);
}

/* Why the received message must be dropped; DISCARD_REASONS if it may be delivered. */
static enum discard_reason
reason_to_discard(const struct leaf *l, const struct msg *m, struct str words)
{
	/* nats-server and clients read a carriage return as a blank. */
	if (memchr(words.p, '\r', words.n) != NULL)
		return (DISCARD_UNFIT_FOR_LINK);
	if (leaf_conn(l)->account->id != ACCOUNT_SYSTEM &&
	    str_starts(link_filter_subject(m->subject), STR("$NRG.")))
		return (DISCARD_FOREIGN_RAFT);
	/*
	 * Refuse a reply subject in the JetStream API: the response would be a request with the
	 * responder's permissions.
	 */
	if (reserved_js_request(link_filter_subject(m->reply)).n != 0)
		return (DISCARD_RESERVED_REPLY);
	return (is_denied_content(l, link_filter_content(m)) ? DISCARD_LINK_DENIED : DISCARD_REASONS);
}

void
leaf_on_msg(struct server_link *link, const struct parser_pub *p)
{
	struct leaf *l = (struct leaf *)link;
	struct conn *c = link->conn;
	enum discard_reason why;
	struct link_msg m;

	if (!link_read_msg(link, p, 0, &m))
		return;
	if (m.returns) {
		if (!ticket_redeem(l, &m))
			discard(c->worker, DISCARD_LINK_DENIED, c->account, m.msg.subject);
		return;
	}
	why = reason_to_discard(l, &m.msg, p->subject);
	if (why != DISCARD_UNFIT_FOR_LINK && !leaf_may_receive(l, m.msg.subject)) {
		discard(c->worker, DISCARD_LINK_DENIED, c->account, m.msg.subject);
		/*
		 * A denied subject is a permissions violation, which may close the connection.  But
		 * a job that servers are passing on in search of a queue member (deliver/trail.h)
		 * is only dropped.
		 */
		if (m.origin.trail.n == 0)
			violation(l, "Publish", m.msg.subject);
		return;
	}
	if (why != DISCARD_REASONS) {
		discard(c->worker, why, c->account, m.msg.subject);
		return;
	}
	m.origin.stream_subject_denied |= leaf_public(l)->receive != NULL && has_denied_stream_subject(l, m.msg.reply);
	if (c->limits->mappings != NULL && !map_subject(c, &m))
		return;
	ticket_note_way_back(l, &m);
	if (names_a_requester(c, &m.msg))
		deliver_as_own_account(l, &m);
	else
		(void)link_deliver(link, c->account, &m);
}

/* ---- sending messages to the other server ---- */

static const struct link_form plain = { .verb = "LMSG" };

/*
 * Finds a dialled connection of account `a` to the same upstream cluster or server as `l`.  NULL:
 * none.
 */
static const struct leaf *
link_to_same_hub(const struct leaf *l, const struct account *a)
{
	const struct leaf_account *home = id_table_get(&leaves_shared(l->all)->accounts, a->id);
	const struct leaf *other;

	if (home == NULL)
		return (NULL);
	LIST_FOREACH(other, &leaf_roster(home)->leaves, in_account)
		if (leaf_public(other)->is_dialled && leaf_own(other)->remote != NULL &&
		    leaf_public(other)->remote_account != NULL &&
		    strcmp(leaf_peer(other)->cluster, leaf_peer(l)->cluster) == 0 &&
		    (leaf_peer(l)->cluster[0] != '\0' || strcmp(leaf_peer(other)->name, leaf_peer(l)->name) == 0))
			break;
	return (other);
}

/*
 * The upstream server's name for the account in the Nats-Request-Info header.  NULL: unknown, or
 * the same as ours.
 */
static const char *
requester_at_hub(const struct leaf *l, const struct msg *m)
{
	const struct account *a = request_info_account(&leaf_worker(l)->shared->accounts,
	    (struct str){ m->body.p, m->hdr }, false);
	const struct leaf *other;

	if (a == NULL)
		return (NULL);
	links_lock(l->all->links);
	/*
	 * All dialled connections belong to this worker, so `other` stays valid after the unlock.
	 */
	other = link_to_same_hub(l, a);
	links_unlock(l->all->links);
	return (other != NULL && strcmp(leaf_public(other)->remote_account, a->name) != 0
	    ? leaf_public(other)->remote_account : NULL);
}

static ssize_t
write_as_account(struct leaf *l, const struct delivery *d, const char *account,
    const struct link_form *form)
{
	struct msg m = *d->msg;
	struct delivery copy = { .w = d->w, .account = d->account, .msg = &m, .queues = d->queues };
	struct buf body = BUF_INIT(INT32_MAX);
	ssize_t size = -1;

	if (set_requester(&m, account, &body) != 0)
		delivery_lost(d->w, d->publisher);
	else
		size = link_write_msg(leaf_link(l), &copy, form);
	if (copy.blob != NULL)
		blob_drop(d->w->mem.blobs, copy.blob);
	buf_free(&body);
	return (size);
}

/*
 * The other server's max_payload.  A nats-server that dials us does not send it; ours is assumed.
 */
static uint64_t
peer_limit(const struct leaf *l)
{
	int64_t told = leaf_own(l)->peer_max_payload;

	return ((uint64_t)(told > 0 && told <= INT32_MAX ? told : leaf_options(l)->max_payload));
}

uint32_t
leaf_line_max(const struct leaf *l)
{
	int64_t told = leaf_own(l)->peer_line_max;
	uint32_t own = leaf_conn(l)->parser.line_max;

	return (told > 0 && told < own ? (uint32_t)told : own);
}

static uint64_t
peer_key(const struct leaf *l)
{
	return (keyed_hash(str_of(leaf_peer(l)->name)) + leaf_public(l)->home->account->id);
}

void
leaf_learn_limit(struct leaf *l)
{
	uint64_t key;

	if (leaf_public(l)->home == NULL || leaf_own(l)->peer_takes_large || leaf_own(l)->largest_sent < 2)
		return;
	key = peer_key(l);
	links_lock(l->all->links);
	leaves_shared(l->all)->learned[key % LEAF_LEARNED_MAX] = (struct learned_limit){ .peer = key,
		.max_payload = (int64_t)leaf_own(l)->largest_sent - 1,
		.until = mono_add_ns(leaf_worker(l)->now, LEARNED_NS) };
	links_unlock(l->all->links);
	conn_log(leaf_conn(l), LOG_LVL_WARN, "The other server has a smaller max_payload; "
	    "its next connection gets no message of %zu bytes or more", leaf_own(l)->largest_sent);
}

void
leaf_recall_limit(struct leaf *l)
{
	uint64_t key = peer_key(l);
	const struct learned_limit *known = &leaves_shared(l->all)->learned[key % LEAF_LEARNED_MAX];

	if (known->peer == key && !leaf_own(l)->peer_takes_large && mono_before(leaf_worker(l)->now, known->until) &&
	    (uint64_t)known->max_payload < peer_limit(l))
		leaf_own(l)->peer_max_payload = known->max_payload;
}

/*
 * Whether a server, rather than a client, produced the message.  A consumer's delivery may have
 * come by a route, so its reply subject is tested.  No client can exceed our own max_payload.
 */
static bool
is_made_by_a_server(const struct leaf *l, const struct msg *m)
{
	return (m->source == MSG_FROM_JETSTREAM || m->source == MSG_FROM_SYSTEM ||
	    str_starts(m->reply, STR("$JS.ACK.")) || reserved_mqtt(msg_to(m)) ||
	    m->body.n > (uint64_t)leaf_options(l)->max_payload);
}

/*
 * Whether the message may exceed the other server's max_payload, with LINK_LARGE_MARK.  That
 * includes a job that is returned to its sender, since it may have gained a header here.
 */
static bool
can_be_marked_large(const struct leaf *l, const struct delivery *d)
{
	return (leaf_own(l)->peer_takes_large && d->msg->body.n <= large_limit(peer_limit(l)) &&
	    (d->returns || is_made_by_a_server(l, d->msg)));
}

static bool
is_api_reply(const struct msg *m)
{
	struct str payload = { m->body.p + m->hdr, m->body.n - m->hdr };

	return (str_starts(payload, STR("{\"type\":\"io.nats.jetstream.api.")) ||
	    str_starts(payload, STR("{\"server\":{")));
}

/* Sends the requester an error in place of an API reply that is too large for the connection. */
static ssize_t
refuse_reply(struct leaf *l, const struct delivery *d)
{
	static const char error[] = "{\"error\":{\"code\":400,\"err_code\":10054,\"description\":"
	    "\"the reply exceeds the max_payload of a leaf connection\"}}\r\n";
	struct msg m = { .source = d->msg->source, .subject = msg_to(d->msg),
		.body = { error, sizeof(error) - sizeof("\r\n") } };
	struct delivery copy = { .w = d->w, .account = d->account, .msg = &m, .queues = d->queues };

	return (link_write_msg(leaf_link(l), &copy, &plain));
}

/*
 * Drops a message above the other server's max_payload, which would close the connection.  A
 * consumer's delivery stays unacknowledged, so the consumer repeats it until max_deliver.
 */
static ssize_t
refuse_large(struct leaf *l, const struct delivery *d)
{
	discard(d->w, DISCARD_UNFIT_FOR_LINK, d->account, d->msg->subject);
	return (d->msg->reply.n == 0 && is_api_reply(d->msg) ? refuse_reply(l, d) : -1);
}

ssize_t
leaf_write_msg(struct delivery *d, struct sub *outlet)
{
	struct leaf *l = leaf_of(outlet->conn);
	struct link_form form = { .verb = plain.verb, .line_max = leaf_line_max(l),
		.is_ticket_short = leaf_own(l)->takes_short_tickets };
	const char *account;

	if (d->msg->body.n > peer_limit(l)) {
		if (!can_be_marked_large(l, d))
			return (refuse_large(l, d));
		form.large = true;
	}
	/*
	 * A rerouted job is not sent if it needs a return token (ticket.h) and none can be made,
	 * since it could then loop between servers.
	 */
	if (d->queues.n != 0 && !ticket_issue(l, d, &form.ticket) && d->search != NULL)
		return (-1);
	if (d->msg->body.n > leaf_own(l)->largest_sent)
		leaf_own(l)->largest_sent = d->msg->body.n;
	if (leaf_own(l)->remote != NULL && d->msg->hdr != 0 &&
	    (d->msg->reply.n != 0 || d->account->id == ACCOUNT_SYSTEM) &&
	    (account = requester_at_hub(l, d->msg)) != NULL)
		return (write_as_account(l, d, account, &form));
	return (link_write_msg(leaf_link(l), d, &form));
}
