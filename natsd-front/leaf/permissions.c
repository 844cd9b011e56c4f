/*
 * What may cross a leaf connection.  The accepting side tells the other the permissions of its
 * user, and both enforce them, together with the remote's deny lists and the block on JetStream
 * subjects (enum js_fence).  The table shows which of the user's permission lists limits each
 * direction, on the side that accepted the connection and on the side that dialled it.
 *
 *			sends					receives
 *	accepted	subscribe list, less deny_imports	publish list
 *	dialled		publish list, less deny_exports		subscribe list, less deny_imports
 */
#include "config.h"

#include "common/subject/import_subject.h"
#include "common/subject/subject.h"
#include "common/text/quote.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/leaf/leaf.h"
#include "natsd-front/role/peer.h"

/* The lists of one direction while they are collected: arrays of struct access_subject. */
struct direction {
	struct leaf *leaf;
	struct buf allow, deny, queue_deny;
	struct arena texts;
	struct access_permissions lists;
	bool failed;
	struct err why;
};

static struct direction
direction_begin(struct leaf *l)
{
	const struct buf empty = BUF_INIT(ACCESS_LIST_MAX * sizeof(struct access_subject));

	return ((struct direction){ .leaf = l, .allow = empty, .deny = empty, .queue_deny = empty,
	    .why.text = "no memory" });
}

static void
allow(struct direction *d, struct access_subject s)
{
	d->lists.pub_allow.given = true;
	d->failed |= buf_add(&d->allow, &s, sizeof(s)) != 0;
}

static void
deny(struct direction *d, struct access_subject s)
{
	d->failed |= buf_add(s.queue.n == 0 ? &d->deny : &d->queue_deny, &s, sizeof(s)) != 0;
}

static struct access_subject
entry_of(struct str text)
{
	struct str subject = parser_word(&text);

	return ((struct access_subject){ subject, parser_word(&text) });
}

static void
add_user_lists(struct direction *d, const struct access_list *allowed,
    const struct access_list *denied)
{
	d->lists.pub_allow.given = allowed->given;
	for (size_t i = 0; i < allowed->n; i++)
		allow(d, allowed->at[i]);
	for (size_t i = 0; i < denied->n; i++)
		deny(d, denied->at[i]);
}

static void
add_hub_lists(struct direction *d, const struct link_subjects *told)
{
	for (unsigned i = 0; told != NULL && i < told->allow.n; i++)
		allow(d, entry_of(told->allow.list[i]));
	for (unsigned i = 0; told != NULL && i < told->deny.n; i++)
		deny(d, entry_of(told->deny.list[i]));
}

/*
 * Adds an entry of a remote's deny_imports or deny_exports.  Placeholders for account names in it
 * are expanded from the dialling side's point of view.
 */
static void
add_remote_denial(struct direction *d, struct str entry)
{
	struct leaf *l = d->leaf;
	struct str here = str_of(leaf_conn(l)->account->name), there = str_of(leaf_public(l)->remote_account);
	struct hashed_accounts names = { .own = leaf_own(l)->remote != NULL ? here : there,
		.leaf_remote = leaf_own(l)->remote != NULL ? there : here };
	struct buf text = BUF_INIT(ACCESS_STRING_MAX);

	d->failed |= sharing_expand_into(&text, entry, &names, &d->why) != 0;
	deny(d, entry_of(arena_str(&d->texts, buf_str(&text))));
	buf_free(&text);
}

static void
take_list(struct access_list *to, const struct buf *entries)
{
	to->at = (struct access_subject *)(void *)entries->data;
	to->n = entries->len / sizeof(*to->at);
	to->given |= to->n != 0;
}

/* Compiles the allow and deny lists for one direction of a leaf connection, and frees the lists.
 * NULL: everything is allowed, or an error has occurred and the connection is being closed. */
static struct permit *
direction_end(struct direction *d)
{
	struct access_permissions *p = &d->lists;
	struct permit *permit = NULL;

	take_list(&p->pub_allow, &d->allow);
	take_list(&p->pub_deny, &d->deny);
	take_list(&p->sub_deny, &d->queue_deny);
	if (d->failed || ((p->pub_allow.given || p->pub_deny.given || p->sub_deny.given) &&
			     (permit = permit_new(p, &d->why)) == NULL))
		link_refuse(leaf_link(d->leaf), REASON_PROTOCOL, "%s", d->why.text);
	buf_free(&d->allow);
	buf_free(&d->deny);
	buf_free(&d->queue_deny);
	arena_free(&d->texts);
	return (permit);
}

/*
 * Which JetStream subjects are blocked on a connection of the system account.  Within one domain
 * none are: API requests and Raft cross as they do on routes.
 */
static enum js_fence
system_fence(const struct options *o, struct str domain)
{
	bool has_empty_default = strstr(o->default_js_domain, "\t\n") != NULL;
	bool takes_part = o->jetstream ? o->js_cluster_size > 0
	    : o->js_domain[0] != '\0' || str_eq_any_case(str_of(o->js_extension_hint), "will_extend");

	return (takes_part && str_eq(str_of(o->js_domain), domain) && !has_empty_default ? JS_FENCE_NONE : JS_FENCE_SERVERS_TOO);
}

/*
 * Which JetStream subjects are blocked on this connection; `domain` is the other server's.  An
 * empty default_js_domain lets an account use the JetStream of the other side as its own.
 */
static enum js_fence
fence_for(const struct leaf *l, struct str domain)
{
	const struct account *a = leaf_conn(l)->account;
	struct str fallback = options_default_domain(leaf_options(l), str_of(a->name));

	if (a->id == ACCOUNT_SYSTEM)
		return (system_fence(leaf_options(l), domain));
	return (fallback.p != NULL && fallback.n == 0 ? JS_FENCE_RAFT : JS_FENCE_CLIENTS);
}

static bool
maps_js_api(const struct access_account *account)
{
	for (size_t i = 0; i < account->nmappings; i++)
		if (str_starts(account->mappings[i].source, STR("$JS.API.")))
			return (true);
	return (false);
}

/*
 * Whether this leaf node keeps MQTT's state in its own JetStream domain rather than in that of its
 * upstream server.  Always false on the upstream side, which does not know whether its leaf nodes
 * use its MQTT streams.
 */
static bool
has_own_mqtt_state(const struct leaf *l, struct str domain)
{
	const struct options *o = leaf_options(l);
	const struct conn *c = leaf_conn(l);

	return (leaf_is_spoke(l) && domain.n > 0 && !str_eq(str_of(o->js_domain), domain) && o->jetstream && o->mqtt_port != 0 &&
	    o->mqtt_js_domain[0] == '\0' && !maps_js_api(c->limits->said) && options_default_domain(o, str_of(c->account->name)).p == NULL);
}

bool
leaf_js_filter_is_current(const struct leaf *l)
{
	const struct link_filter *f = leaf_peer(l)->filter;

	return (f->fence == fence_for(l, str_of(leaf_own(l)->domain)) &&
	    f->fences_mqtt == has_own_mqtt_state(l, str_of(leaf_own(l)->domain)));
}

static void
report_fence(const struct leaf *l, enum js_fence fence, bool domains_differ)
{
	const struct options *o = leaf_options(l);
	char ours[QUOTE_TEXT_MAX], theirs[QUOTE_TEXT_MAX];
	struct conn *c = leaf_conn(l);

	if (fence == JS_FENCE_NONE) {
		log_info("Extending JetStream domain \"%s\" as System Account connected from server %s",
		    o->js_domain, leaf_peer(l)->name);
	} else if (fence == JS_FENCE_SERVERS_TOO) {
		conn_log(c, LOG_LVL_INFO, "System account connected from %s", leaf_peer(l)->name);
		conn_log(c, LOG_LVL_INFO, "JetStream not extended%s", domains_differ ? ", domains differ" : "");
		if (leaf_own(l)->remote != NULL)
			peer_leaf_news(c->worker, c->account, FRAME_ACCOUNT_OWN_DOMAIN);
	} else if (fence == JS_FENCE_CLIENTS && domains_differ) {
		conn_log(c, LOG_LVL_INFO, "JetStream using domains: local %s, remote %s",
		    quote(str_of(o->js_domain), ours), quote(leaf_own(l)->greeting->domain, theirs));
	}
}

static bool
make_filter(struct leaf *l)
{
	const struct options *o = leaf_options(l);
	struct conn *c = leaf_conn(l);
	bool differ = !str_eq(str_of(o->js_domain), leaf_own(l)->greeting->domain);
	enum js_fence fence = fence_for(l, leaf_own(l)->greeting->domain);

	report_fence(l, fence, differ);
	leaf_peer_to_change(l)->filter = link_filter_new(fence,
	    o->jetstream && differ && fence >= JS_FENCE_CLIENTS ? o->js_domain : "");
	if (leaf_peer(l)->filter == NULL)
		conn_no_memory(c, REASON_READ_ERROR, "its permissions");
	else
		leaf_peer(l)->filter->fences_mqtt = has_own_mqtt_state(l, leaf_own(l)->greeting->domain);
	return (leaf_peer(l)->filter != NULL);
}

static const struct access_permissions *
user_permissions(const struct auth_user *u)
{
	static const struct access_permissions everything;

	return (u == NULL || u->said->permissions == NULL ? &everything : u->said->permissions);
}

bool
leaf_permit_accepted(struct leaf *l)
{
	const struct access_permissions *user = user_permissions(leaf_conn(l)->user);
	const struct json_strs *unwanted = &leaf_own(l)->greeting->connect.deny_pub;
	struct direction out = direction_begin(l), in = direction_begin(l);

	if (!make_filter(l))
		return (false);
	add_user_lists(&out, &user->sub_allow, &user->sub_deny);
	for (unsigned i = 0; i < unwanted->n; i++)
		add_remote_denial(&out, unwanted->list[i]);
	add_user_lists(&in, &user->pub_allow, &user->pub_deny);
	in.lists.responses = user->responses;
	in.lists.responses_max = user->responses_max;
	in.lists.responses_ttl_ns = user->responses_ttl_ns;
	leaf_peer(l)->filter->permit = direction_end(&out);
	leaf_public_to_change(l)->receive = direction_end(&in);
	leaf_own(l)->user_digest = leaf_user_digest(leaf_conn(l)->user);
	leaf_own(l)->granted_digest = leaf_granted_digest(leaf_conn(l), leaf_conn(l)->user);
	return (!leaf_is_closing(l));
}

static struct permit *
dialled_direction(struct leaf *l, const struct link_subjects *told, struct str denied)
{
	struct direction d = direction_begin(l);

	add_hub_lists(&d, told);
	while (denied.n > 0)
		add_remote_denial(&d, str_cut(&denied, '\n'));
	return (direction_end(&d));
}

bool
leaf_permit_dialled(struct leaf *l, const struct link_info *info)
{
	if (!make_filter(l))
		return (false);
	leaf_peer(l)->filter->permit = dialled_direction(l, info->export, leaf_own(l)->remote->config->deny_exports);
	leaf_public_to_change(l)->receive = dialled_direction(l, info->import, leaf_own(l)->remote->config->deny_imports);
	return (leaf_save_handshake_json(l, info->json));
}

void
leaf_update_permissions(struct leaf *l, const struct link_info *info)
{
	const struct leaf_remote *config = leaf_own(l)->remote->config;
	struct permit *former = leaf_public(l)->receive;
	struct conn *c = leaf_conn(l);

	if (link_filter_replace(c->worker->shared->qsbr, leaf_peer(l)->filter,
		dialled_direction(l, info->export, config->deny_exports)) != 0)
		conn_no_memory(c, REASON_READ_ERROR, "its permissions");
	links_lock(l->all->links);
	leaf_public_to_change(l)->receive = dialled_direction(l, info->import, config->deny_imports);
	c->kind->permit_moved(c, former);
	leaf_announce_difference(l, former);
	links_unlock(l->all->links);
	permit_free(former);
	(void)leaf_save_handshake_json(l, info->json);
}

/* ---- the user's permissions in INFO ---- */

static void
write_list(struct json_out *j, const char *key, const struct access_list *list)
{
	struct buf text = BUF_INIT(ACCESS_STRING_MAX);

	if (list->n == 0)
		return;
	json_key(j, key);
	json_array_begin(j);
	for (const struct access_subject *s = list->at; s < list->at + list->n; s++) {
		text.len = 0;
		j->failed |= s->queue.n != 0 &&
		    buf_addf(&text, STR_FMT " " STR_FMT, STR_ARG(s->subject), STR_ARG(s->queue)) != 0;
		json_str(j, s->queue.n != 0 ? buf_str(&text) : s->subject);
	}
	json_array_end(j);
	buf_free(&text);
}

static void
write_lists(struct json_out *j, const char *key, const struct access_list *allowed,
    const struct access_list *denied)
{
	if (!allowed->given && denied->n == 0)
		return;
	json_key(j, key);
	json_object_begin(j);
	write_list(j, "allow", allowed);
	write_list(j, "deny", denied);
	json_object_end(j);
}

static void
write_permissions(const struct access_permissions *p, struct json_out *j)
{
	write_lists(j, "import", &p->sub_allow, &p->sub_deny);
	write_lists(j, "export", &p->pub_allow, &p->pub_deny);
}

void
leaf_write_permissions(const struct leaf *l, struct json_out *j)
{
	write_permissions(user_permissions(leaf_conn(l)->user), j);
}

static uint64_t
digest_of(const struct access_permissions *p)
{
	struct link_line line;
	struct json_out *j = link_line_begin(&line);
	uint64_t digest;

	write_permissions(p, j);
	json_ki64(j, "max", p->responses ? p->responses_max : 0);
	json_ki64(j, "ttl", p->responses ? p->responses_ttl_ns : 0);
	digest = subject_hash(buf_str(&line.text));
	buf_free(&line.text);
	return (digest);
}

uint64_t
leaf_user_digest(const struct auth_user *u)
{
	return (digest_of(user_permissions(u)));
}

uint64_t
leaf_granted_digest(const struct conn *c, const struct auth_user *u)
{
	return (u != NULL && auth_jwt_login(c) != NULL ? digest_of(&c->jwt->terms->granted) : leaf_user_digest(u));
}

/* ---- permission checks ---- */

bool
leaf_is_control_subject(struct str s)
{
	return (str_starts(s, STR(LEAF_LOOP_PREFIX)) || str_starts(s, STR("_GR_.")) ||
	    str_starts(s, STR("$GR.")) || (str_starts(s, STR("_R_.")) && subject_has_wildcard(s)));
}

bool
leaf_may_announce(const struct leaf *l, const struct permit *receive, struct str subject,
    struct str queue)
{
	if (link_filter_fences(leaf_peer(l)->filter, subject))
		return (false);
	return (receive == NULL || leaf_is_control_subject(subject) ||
	    (permit_publish_some(receive, subject) && permit_subscribe(receive, subject, queue)));
}

/*
 * Whether the other server may send us this subject.  Only the leaf node's side blocks incoming
 * JetStream subjects; the upstream server accepts the requests that a leaf node chooses to send.
 */
bool
leaf_may_receive(struct leaf *l, struct str on_wire)
{
	struct str subject = link_filter_subject(on_wire);
	struct conn *c = leaf_conn(l);
	struct worker *w = c->worker;

	if (leaf_is_spoke(l) && link_filter_fences(leaf_peer(l)->filter, subject))
		return (false);
	if (leaf_public(l)->receive == NULL || str_starts(subject, STR("_R_.")) ||
	    (leaf_trusts_hub(l) && subject.n != on_wire.n))
		return (true);
	return (grants_publish(c->grants, leaf_public(l)->receive, w->permits, subject, w->now));
}
