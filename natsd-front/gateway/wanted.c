/*
 * The interest that another cluster announces on our outbound connection.  Its subscriptions go
 * into the accounts' tries.  An account in optimistic mode (send everything unless refused) gets a
 * subscription to ">", and refused subjects are filtered out when a message is written.
 */
#include "config.h"

#include <errno.h>

#include "common/subject/subject.h"
#include "common/text/base64.h"
#include "natsd-front/gateway/gateway.h"

/* Most refused subjects kept per account.  nats-server leaves optimistic mode at 1,000. */
#define UNWANTED_MAX 2000u

/* ---- sets of subscriptions that are kept outside the accounts' tries ---- */

static void
set_add(struct gateway *g, struct id_table *set, struct str key, const struct link_sub *line)
{
	struct sub *s;

	if (sub_map_find(set, key) != NULL)
		return;
	s = sub_new(SUB_REMOTE, key, line->subject, line->queue);
	if (s == NULL || sub_map_add(set, s) != 0) {
		sub_free(s);
		conn_no_memory(g->link.conn, REASON_READ_ERROR, "a subscription");
	}
}

static void
set_remove(struct id_table *set, struct sub *s)
{
	if (s != NULL)
		sub_map_remove(set, s);
	sub_free(s);
}

static void
set_clear(struct id_table *set)
{
	struct sub *s;

	for (size_t at = 0; (s = id_table_next(set, &at)) != NULL;)
		sub_free(s);
	id_table_free(set);
}

void
wanted_free(struct gateway_account *ga)
{
	set_clear(&ga->unwanted);
	set_clear(&ga->waiting);
}

/* ---- accounts in optimistic mode: everything is sent unless refused ---- */

/*
 * Adds or removes the ">" subscription of an account in optimistic mode.  Its key is the bare
 * account name, which cannot collide with the key of an RS+.
 */
static void
update_catch_all(struct gateway *g, struct str name)
{
	const struct gateway_account *ga = name_list_find(&g->accounts, name);
	struct link_sub line = { .subject = STR(">"), .key = name,
		.weight = ga == NULL || (ga->mode != MODE_INTEREST_ONLY && !ga->declined) };

	if (g->optimistic)
		link_apply_sub(&g->link, links_account(g->all->links->w, name), &line);
}

static void
take_refusal(struct gateway *g, struct gateway_account *ga, const struct link_sub *line)
{
	struct id_table *set = &ga->unwanted;
	struct sub *s;

	if (line->weight == 0 && set->count < UNWANTED_MAX)
		set_add(g, set, line->subject, line);
	for (size_t at = 0; line->weight != 0 && (s = id_table_next(set, &at)) != NULL;)
		if (subject_subset(sub_subject(s), line->subject)) {
			set_remove(set, s);
			at--;
		}
}

/*
 * Handles A+ or A-, with which the other cluster accepts or refuses all messages of an account.
 * Ignored once the account is sent only what was subscribed to; nats-server 2.15.2 may still send
 * A- then.
 */
static void
take_account_line(struct gateway *g, bool added, struct str name)
{
	struct gateway_account *ga = gateway_account(g, name);

	if (ga == NULL || ga->mode != MODE_OPTIMISTIC)
		return;
	ga->declined = !added;
	set_clear(&ga->unwanted);
	update_catch_all(g, name);
}

bool
wanted_despite_refusals(const struct gateway *g, const struct delivery *d)
{
	const struct gateway_account *ga = name_list_find(&g->accounts, str_of(d->account->name));

	return (ga == NULL || d->queues.n != 0 ||
	    sub_map_find(&ga->unwanted, msg_to(d->msg)) == NULL);
}

/* ---- subscriptions ---- */

static void
apply_waiting(struct gateway *g, struct gateway_account *ga, struct account *a)
{
	const struct sub *s;

	for (size_t at = 0; (s = id_table_next(&ga->waiting, &at)) != NULL;)
		link_apply_sub(&g->link, a, &(struct link_sub){ .subject = sub_subject(s),
		    .queue = sub_queue(s), .weight = 1, .key = sub_sid(s) });
	set_clear(&ga->waiting);
}

void
wanted_add_account(struct gateway *g, struct account *a)
{
	struct gateway_account *ga = name_list_find(&g->accounts, str_of(a->name));

	if (ga != NULL)
		apply_waiting(g, ga, a);
	update_catch_all(g, str_of(a->name));
}

static void
take_subscription(struct gateway *g, struct gateway_account *ga, const struct link_sub *line)
{
	struct account *a = links_account_for_interest(g->all->links->w, line->account_name);

	if (a != NULL) {
		apply_waiting(g, ga, a);
		if (!link_withdraw_sub(&g->link, line))
			link_apply_sub(&g->link, a, line);
	} else if (line->weight != 0) {
		set_add(g, &ga->waiting, line->key, line);
	} else {
		set_remove(&ga->waiting, sub_map_find(&ga->waiting, line->key));
	}
}

static void
take_subject_line(struct gateway *g, const struct link_sub *line)
{
	struct gateway_account *ga = gateway_account(g, line->account_name);

	if (ga == NULL || !subject_valid_sub(line->subject))
		return;
	/*
	 * A subscription ends the refusal of the whole account (A-), since the other server sends
	 * no A+ before a queue subscription.
	 */
	if (ga->declined && line->weight != 0)
		take_account_line(g, true, line->account_name);
	if (g->optimistic && ga->mode == MODE_OPTIMISTIC && line->queue.n == 0)
		take_refusal(g, ga, line);
	else
		take_subscription(g, ga, line);
}

void
wanted_on_interest(struct server_link *l, bool added, struct str text)
{
	struct gateway *g = gateway_of(l);
	bool of_account = parser_letter(&l->conn->parser) == 'a';
	struct link_sub line;

	if (g->remote == NULL)
		conn_log(l->conn, LOG_LVL_ERROR, "Received %s%c from gateway on inbound connection",
		    of_account ? "A" : "RS", added ? '+' : '-');
	if (g->remote == NULL || !g->registered || text.n == 0)
		conn_close(l->conn, REASON_PROTOCOL);
	else if (of_account)
		take_account_line(g, added, parser_word(&text));
	else if (link_read_sub(l, added, text, LINK_ACCOUNT, &line))
		take_subject_line(g, &line);
}

void
wanted_on_command(struct gateway *g, const struct link_info *info)
{
	bool start = info->gateway_cmd == GATEWAY_SUBS_START;
	uint8_t text[ACCOUNT_NAME_MAX];
	size_t n = base64_decode_std(info->gateway_cmd_payload, text, sizeof(text));
	struct str name = { (const char *)text, n };
	struct gateway_account *ga;

	if (n == 0 || n == SIZE_MAX) {
		link_refuse(&g->link, REASON_PROTOCOL,
		    "Account absent from receive-all-subscriptions-%s command",
		    start ? "start" : "complete");
	} else if ((ga = gateway_account(g, name)) != NULL) {
		ga->mode = start ? MODE_TRANSITIONING : MODE_INTEREST_ONLY;
		ga->declined = false;
		set_clear(&ga->unwanted);
		update_catch_all(g, name);
	}
}

/* ---- saving and restoring in a hand-over ---- */

void
wanted_pack(const struct gateway_account *ga, struct image_out *out)
{
	struct buf key = BUF_INIT(INT32_MAX);
	const struct sub *s;

	for (size_t at = 0; (s = id_table_next(&ga->waiting, &at)) != NULL;)
		image_put_remote_sub(out, &(struct image_remote_sub){ .key = sub_sid(s), .weight = 1 });
	for (size_t at = 0; (s = id_table_next(&ga->unwanted, &at)) != NULL; key.len = 0) {
		if (buf_addf(&key, "%s ", ga->name) != 0 || buf_add_str(&key, sub_subject(s)) != 0)
			out->error = ENOMEM;
		image_put_remote_sub(out, &(struct image_remote_sub){ .key = buf_str(&key), .weight = 0 });
	}
	buf_free(&key);
}

void
wanted_unpack(struct gateway *g, const struct link_sub *line)
{
	struct gateway_account *ga = gateway_account(g, line->account_name);

	if (ga != NULL && line->weight == 0)
		take_refusal(g, ga, line);
	else if (ga != NULL)
		take_subscription(g, ga, line);
}
