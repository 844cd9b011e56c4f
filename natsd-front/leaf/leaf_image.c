#include "config.h"

#include "natsd-front/leaf/leaf_image.h"

#include "natsd-front/auth/grants.h"
#include "natsd-front/base/cluster_name.h"
#include "natsd-front/conn/auth_image.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/leaf/leaf.h"
#include "natsd-front/leaf/ticket.h"
#include "natsd-front/link/link_image.h"

/* ---- writing the hand-over image ---- */

/*
 * Whether an accepted connection can survive a hand-over.  It keeps its login and permissions when
 * a reload changes its user, but the next front derives them from the current user, so they must
 * match.
 */
static enum keeping
judge_user(const struct leaf *l)
{
	const struct conn *c = leaf_conn(l);
	const struct settings *s = c->worker->settings;
	const struct auth_user *u = c->user;
	uint64_t proof;
	struct str account;

	if (auth_jwt_login(c) == NULL) {
		if (!auth_would_pass(c, &u, &proof) || proof != leaf_own(l)->proof_digest)
			return (UNKEPT_LOGIN);
		if ((account = leaf_configured_account(s, u)).n != 0)
			u = NULL;
		else
			account = str_of(s->accounts[u != NULL ? u->said->account : 0].account->name);
		if (!str_eq(account, str_of(c->account->name)))
			return (UNKEPT_LOGIN);
	}
	return (leaf_granted_digest(c, u) == leaf_own(l)->granted_digest ? KEEP_IT : UNKEPT_LEAF_PERMISSIONS);
}

/*
 * Whether the connection can survive a hand-over.  It cannot if the blocked JetStream subjects
 * would change, since neither side would announce the interest that was held back.  Nor can it if
 * our cluster has since taken the name of the leaf node's cluster, which the next front would
 * refuse.
 */
enum keeping
leaf_keeping(const struct conn *c)
{
	const struct leaf *l = leaf_of(c);

	if (c->state != CONN_OPEN) /* its login is being checked again after a reload */
		return (UNKEPT_LOGIN);
	if (!leaf_js_filter_is_current(l))
		return (UNKEPT_LEAF_SETTINGS);
	if (leaf_public(l)->is_dialled)
		return (leaf_transport_keeping(l));
	if (leaf_peer(l)->cluster[0] != '\0' && str_eq(str_of(leaf_peer(l)->cluster), cluster_name(leaf_options(l))))
		return (UNKEPT_LEAF_SETTINGS);
	return (judge_user(l));
}

void
leaf_pack(const struct conn *c, struct image_out *out)
{
	const struct leaf *l = leaf_of(c);

	link_pack(c, IMAGE_KIND_LEAF, out);
	if (leaf_public(l)->is_dialled)
		remote_pack(leaf_own(l)->remote, out);
	else
		auth_pack(c, out);
	image_put_leaf(out, &(struct image_leaf){ .account = c->account->id,
	    .statement = buf_str(&leaf_own(l)->statement),
	    .name = str_of(c->labels->name), .domain = str_of(leaf_own(l)->domain),
	    .remote_account = str_of(leaf_public(l)->remote_account),
	    .loop_subject = str_of(leaf_public(l)->home->loop_subject), .compression = (uint8_t)leaf_own(l)->compression,
	    .max_payload = leaf_own(l)->peer_max_payload, .takes_large = leaf_own(l)->peer_takes_large,
	    .largest_sent = leaf_own(l)->largest_sent,
	    .next_ticket = leaf_own(l)->tickets.next, .redeemed_end = leaf_own(l)->tickets.redeemed_end,
	    .redeemed = ticket_redeemed(l) });
	ticket_pack(l, out);
	throttle_pack(c, out);
	link_pack_subs(c, out);
	grants_pack(c->grants, out);
	conn_pack_input(c, out);
}

/* ---- reading the hand-over image ---- */

int
leaf_inherit(struct conn *c, struct err *e)
{
	bool is_dialled = (c->flags & CONN_DIALLED) != 0;

	if (c->worker->shared->leaves == NULL || (is_dialled ? leaves_of(c->worker) == NULL : c->worker->settings->o.leaf_port == 0))
		return (err_set(e, "this server or worker has no such leaf connections"));
	if (leaf_new(c) == NULL)
		return (err_set(e, "no memory"));
	leaf_public_to_change(leaf_of(c))->is_dialled = is_dialled;
	c->parser.connect_only = !is_dialled;
	return (0);
}

static int
on_login(struct leaf *l, const struct image_login *r, struct err *e)
{
	if (leaf_public(l)->is_dialled || r->state != IMAGE_LOGIN_PASSED ||
	    (r->admitted_jwt.n != 0 && leaf_worker(l)->settings->leaf_users != NULL))
		return (err_set(e, "it does not fit its connection"));
	leaf_own(l)->phase = LEAF_LOGIN;
	return (auth_unpack(leaf_conn(l), r, e));
}

/*
 * Applies the saved CONNECT of an accepted connection.  False: it cannot be parsed, or the
 * connection is closing.
 */
static bool
greet_accepted(struct leaf *l, const struct image_leaf *r)
{
	char why[JSON_RECORD_WHY_MAX];

	leaf_save_login_digest(l);
	return (leaf_connect_read(r->statement, &leaf_own(l)->greeting->connect, &leaf_own(l)->greeting->arena,
	    why) == 0 &&
	    leaf_save_handshake_json(l, r->statement) && leaf_take_connect(l) && leaf_permit_accepted(l));
}

/*
 * Applies the dialled server's INFO, saved for the hand-over in r->statement; that is empty if the
 * server does not answer CONNECT with an INFO.  False: it cannot be parsed, or the connection is
 * closing.
 */
static bool
greet_dialled(struct leaf *l, const struct image_leaf *r)
{
	struct leaf_greeting *g = leaf_own(l)->greeting;
	struct link_info info = { .import = NULL };
	char why[JSON_RECORD_WHY_MAX];

	g->domain = r->domain;
	if (r->statement.n != 0 && link_parse_info(r->statement, &info, &g->arena, why) != 0)
		return (false);
	leaf_own(l)->takes_short_tickets = info.natsd_short_tickets;
	leaf_own(l)->peer_line_max = info.natsd_line_max;
	return (leaf_take_names(l, r->name, arena_str(&g->arena, str_of(leaf_peer(l)->cluster))) &&
	    leaf_take_remote(l, r->remote_account) && leaf_permit_dialled(l, &info));
}

/*
 * Adds a handed-over connection to its account.  The first one restores the account's loop
 * detection subject, since other servers still have the subscription to it.
 */
static bool
join(struct leaf *l, struct str loop_subject)
{
	struct leaf_account *home = leaf_account_of(l);

	if (home == NULL)
		return (false);
	if (LIST_EMPTY(&leaf_roster(home)->leaves))
		str_terminate(home->loop_subject, sizeof(home->loop_subject), loop_subject);
	return (leaf_within_limit(l) && link_inherited_open(leaf_link(l)) && leaf_join(l, home));
}

static int
on_leaf(struct leaf *l, const struct image_leaf *r, struct err *e)
{
	bool joined;

	if (leaf_own(l)->phase != (leaf_public(l)->is_dialled ? LEAF_ADMISSION : LEAF_LOGIN) ||
	    r->compression > COMPRESSION_AUTO ||
	    (r->compression >= COMPRESSION_UNCOMPRESSED) != (leaf_conn(l)->s2 != NULL) || r->largest_sent > UINT32_MAX ||
	    !str_starts(r->loop_subject, STR(LEAF_LOOP_PREFIX)) || !parser_is_word(r->loop_subject))
		return (err_set(e, "it does not fit its connection"));
	leaf_set_timing(l);
	if (!(leaf_public(l)->is_dialled ? greet_dialled(l, r) : greet_accepted(l, r)))
		return (leaf_is_closing(l) ? 0 : err_set(e, "its statement cannot be read"));
	if (leaf_conn(l)->account->id != r->account)
		return (err_set(e, "its connection belongs to another account"));
	leaf_own(l)->compression = (enum compression)r->compression;
	leaf_own(l)->peer_max_payload = r->max_payload;
	leaf_own(l)->peer_takes_large = r->takes_large;
	leaf_own(l)->largest_sent = (size_t)r->largest_sent;
	links_lock(l->all->links);
	joined = join(l, r->loop_subject);
	links_unlock(l->all->links);
	return (joined ? ticket_unpack(l, r, e) : 0);
}

/*
 * Restores a subscription of the other server.  As in a reload, it stays even if a limit or the
 * hub's permissions have shrunk.  Each message is still checked by the link's filter.
 */
static int
on_sub(struct leaf *l, const struct image_remote_sub *r, struct err *e)
{
	struct link_sub s;
	bool is_denied;

	if (link_unpack_sub(leaf_link(l), r, 0, &s, e) != 0)
		return (-1);
	is_denied = !leaf_public(l)->is_dialled && leaf_denies_sub(l, s.subject);
	/*
	 * The account's auth callout restricts this user, and may have been configured after the
	 * subscription was made.  A denied subscription then does not mean that the saved state is
	 * invalid, so just drop it.
	 */
	if (is_denied && leaf_own(l)->user_digest != leaf_own(l)->granted_digest)
		return (0);
	if (is_denied || memchr(s.key.p, '\r', s.key.n) != NULL || str_eq(s.subject, str_of(leaf_public(l)->home->loop_subject)))
		return (err_set(e, "no leaf connection could have made it"));
	links_lock(l->all->links);
	if (!link_filter_fences(leaf_peer(l)->filter, s.subject))
		link_apply_sub(leaf_link(l), leaf_conn(l)->account, &s);
	links_unlock(l->all->links);
	return (0);
}

int
leaf_unpack(struct conn *c, const struct image_record *r, struct err *e)
{
	bool greets = r->type == IMAGE_LOGIN || r->type == IMAGE_REMOTE || r->type == IMAGE_LEAF;
	struct leaf *l = leaf_of(c);

	if (c->listener != LISTENER_LEAF || greets == leaf_is_established(c))
		return (err_set(e, "its connection lacks an earlier record"));
	switch ((unsigned)r->type) {
	case IMAGE_LOGIN:
		return (on_login(l, &r->login, e));
	case IMAGE_REMOTE:
		return (remote_unpack(l, &r->remote, e));
	case IMAGE_LEAF:
		return (on_leaf(l, &r->leaf, e));
	case IMAGE_TICKET_NOTES:
		return (ticket_unpack_notes(l, &r->ticket_notes, e));
	case IMAGE_TICKET_KEY:
		return (ticket_unpack_key(l, &r->ticket_key, e));
	case IMAGE_THROTTLE:
		throttle_unpack(c, &r->throttle);
		return (0);
	case IMAGE_REMOTE_SUB:
		return (on_sub(l, &r->remote_sub, e));
	case IMAGE_GRANT:
		return (grants_unpack(&c->grants, c->permit, &r->grant) == 0 ? 0 : err_set(e, "no memory"));
	default:
		return (err_set(e, "a leaf connection has none"));
	}
}
