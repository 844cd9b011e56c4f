#include "config.h"

#include <arpa/inet.h>
#include <time.h>

#include "common/base/num.h"
#include "common/jwt/claims_priv.h"

#define DAY_S 86400

void
claims_check_subject(struct fields *f, struct str s)
{
	if (s.n == 0)
		fields_fail(f, "subject cannot be empty");
	else if (memchr(s.p, ' ', s.n) != NULL)
		fields_fail(f, "subject %s cannot have spaces", QUOTED(s));
	else if (s.p[0] == '.' || s.p[s.n - 1] == '.')
		fields_fail(f, "subject %s cannot start or end with a `.`", QUOTED(s));
	else if (memmem(s.p, s.n, "..", 2) != NULL)
		fields_fail(f, "subject %s cannot contain consecutive `.`", QUOTED(s));
}

static void
check_list(struct fields *f, struct strs list, bool queues)
{
	for (size_t i = 0; i < list.n; i++) {
		struct str queue = list.at[i];

		claims_check_subject(f, str_cut(&queue, ' '));
		if (queue.p == NULL)
			continue;
		if (memchr(queue.p, ' ', queue.n) != NULL)
			fields_fail(f, "Permission Subject %s contains too many spaces",
			    QUOTED(list.at[i]));
		if (!queues)
			fields_fail(f, "Permission Subject %s is not allowed to contain queue",
			    QUOTED(list.at[i]));
		claims_check_subject(f, queue);
	}
}

static void
check_permissions(struct fields *f, const struct claim_permissions *p)
{
	check_list(f, p->pub_allow, false);
	check_list(f, p->pub_deny, false);
	check_list(f, p->sub_allow, true);
	check_list(f, p->sub_deny, true);
}

/* Unchecked, because the operations of a template may contain spaces. */
static void
read_permissions(struct fields *f, struct json_value v, struct claim_permissions *p)
{
	struct json_value pub = field_object(f, v, "pub"), sub = field_object(f, v, "sub");
	struct json_value responses = field_object(f, v, "resp");

	p->pub_allow = field_strs(f, pub, "allow");
	p->pub_deny = field_strs(f, pub, "deny");
	p->sub_allow = field_strs(f, sub, "allow");
	p->sub_deny = field_strs(f, sub, "deny");
	p->responses = responses.kind != JSON_NULL;
	p->responses_max = field_int(f, responses, "max", 0);
	p->responses_ttl_ns = field_int(f, responses, "ttl", 0);
}

void
claims_read_permissions(struct fields *f, struct json_value v, struct claim_permissions *p)
{
	read_permissions(f, v, p);
	check_permissions(f, p);
}

/* ---- source networks ---- */

static int
parse_address(const char *text, struct claim_network *net)
{
	net->family = strchr(text, ':') != NULL ? AF_INET6 : AF_INET;
	return (inet_pton(net->family, text, net->address) == 1 ? 0 : -1);
}

static void
read_network(struct fields *f, struct str cidr, struct claim_network *net)
{
	struct str length = cidr, host = str_cut(&length, '/');
	char text[INET6_ADDRSTRLEN];
	uint64_t bits = 0;

	str_terminate(text, sizeof(text), host);
	if (strlen(text) != host.n || parse_address(text, net) != 0 ||
	    num_parse_u64(length, 0, net->family == AF_INET ? 32 : 128, &bits) != 0)
		fields_fail(f, "invalid cidr %s in user src limits", QUOTED(cidr));
	net->bits = (unsigned)bits;
}

static struct strs
split_commas(struct fields *f, struct str rest)
{
	struct strs list = { .at = arena_get(f->arena, (rest.n / 2 + 1) * sizeof(struct str)) };

	if (list.at == NULL)
		fields_fail(f, "out of memory");
	while (list.at != NULL && rest.n > 0) {
		struct str item = str_trim(str_cut(&rest, ','));

		if (item.n > 0)
			list.at[list.n++] = item;
	}
	return (list);
}

static void
read_networks(struct fields *f, struct json_value v, struct user_rights *r)
{
	struct strs list = pick_last(v, "src").kind == JSON_STRING ?
	    split_commas(f, field_str(f, v, "src")) : field_strs(f, v, "src");

	if (list.n > 0 && (r->networks = arena_get(f->arena, list.n * sizeof(*r->networks))) == NULL)
		fields_fail(f, "out of memory");
	for (; r->networks != NULL && r->nnetworks < list.n; r->nnetworks++)
		read_network(f, list.at[r->nnetworks], &r->networks[r->nnetworks]);
}

static bool
network_contains(const struct claim_network *net, const struct claim_network *host)
{
	unsigned whole = net->bits / 8, rest = net->bits % 8;

	return (net->family == host->family && memcmp(net->address, host->address, whole) == 0 &&
	    (rest == 0 || (net->address[whole] ^ host->address[whole]) >> (8 - rest) == 0));
}

bool
user_rights_allow_address(const struct user_rights *r, const char *ip)
{
	struct claim_network host;

	if (r->nnetworks == 0)
		return (true);
	if (parse_address(ip, &host) != 0)
		return (false);
	for (size_t i = 0; i < r->nnetworks; i++)
		if (network_contains(&r->networks[i], &host))
			return (true);
	return (false);
}

/* ---- time windows ---- */

static int
read_time_of_day(struct fields *f, struct json_value window, const char *name)
{
	struct str s = field_str(f, window, name);
	char text[sizeof("23:59:59")];
	struct tm tm = { .tm_sec = 0 };
	const char *end;

	str_terminate(text, sizeof(text), s);
	end = strptime(text, "%H:%M:%S", &tm);
	if (end == NULL || (size_t)(end - text) != s.n || tm.tm_sec > 59)
		fields_fail(f, "%s in time range is invalid %s", name, QUOTED(s));
	return ((tm.tm_hour * 60 + tm.tm_min) * 60 + tm.tm_sec);
}

static void
read_windows(struct fields *f, struct json_value v, struct user_rights *r)
{
	struct json_value list = field_array(f, v, "times"), window;

	r->zone = field_str(f, v, "times_location");
	r->windows = fields_alloc(f, list, sizeof(*r->windows));
	for (size_t at = 0; fields_next(f, list, &at, &window); r->nwindows++) {
		r->windows[r->nwindows].start = read_time_of_day(f, window, "start");
		r->windows[r->nwindows].end = read_time_of_day(f, window, "end");
	}
}

int
user_rights_window_left(const struct user_rights *r, int second)
{
	int longest = 0;

	for (size_t i = 0; i < r->nwindows; i++) {
		const struct claim_window *w = &r->windows[i];
		int length = (w->end - w->start + DAY_S) % DAY_S;
		int passed = (second - w->start + DAY_S) % DAY_S;

		if (length - passed > longest)
			longest = length - passed;
	}
	return (longest);
}

/* ---- the whole ---- */

/* Unknown names are skipped, so a list with no known name allows nothing. */
static unsigned
connection_types(struct strs list)
{
	static const char *const by_bit[] = { "STANDARD", "WEBSOCKET", "LEAFNODE", "LEAFNODE_WS",
		"MQTT", "MQTT_WS", "IN_PROCESS" };
	unsigned types = list.n == 0 ? ~0u : 0;

	for (size_t i = 0; i < list.n; i++)
		for (unsigned bit = 0; bit < sizeof(by_bit) / sizeof(by_bit[0]); bit++)
			if (str_eq_any_case(list.at[i], by_bit[bit]))
				types |= 1u << bit;
	return (types);
}

/* An empty list counts, too. */
static bool
has_lists(struct json_value v)
{
	struct json_value pub = pick_last(v, "pub"), sub = pick_last(v, "sub");
	const struct json_value lists[] = { pick_last(pub, "allow"), pick_last(pub, "deny"),
		pick_last(sub, "allow"), pick_last(sub, "deny"), pick_last(v, "src"), pick_last(v, "times"),
		pick_last(v, "allowed_connection_types") };

	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
		if (lists[i].kind != JSON_NULL)
			return (true);
	return (false);
}

void
claims_read_rights(struct fields *f, struct json_value v, int64_t absent, struct user_rights *r)
{
	read_permissions(f, v, &r->permissions);
	read_networks(f, v, r);
	read_windows(f, v, r);
	r->max_subs = field_int(f, v, "subs", absent);
	r->max_payload = field_int(f, v, "payload", absent);
	r->types = connection_types(field_strs(f, v, "allowed_connection_types"));
	r->bearer = field_bool(f, v, "bearer_token");
	r->proxy_required = field_bool(f, v, "proxy_required");
	r->blank = field_int(f, v, "data", absent) == 0 && r->max_subs == 0 && r->max_payload == 0 &&
	    !r->bearer && !r->proxy_required && !r->permissions.responses && r->zone.n == 0 &&
	    !has_lists(v);
}

int
user_claims_read(struct user_claims *u, struct arena *arena, struct err *e)
{
	struct fields f = { .arena = arena, .err = e };
	const struct jwt *t = &u->jwt;

	claims_read_rights(&f, t->body, t->version == 1 ? ACCESS_NO_LIMIT : 0, &u->rights);
	check_permissions(&f, &u->rights.permissions);
	if (!nkey_is(t->subject, NKEY_USER))
		fields_fail(&f, "subject %s is not a user ID", QUOTED(t->subject));
	if (t->issuer_account.n > 0 && !nkey_is(t->issuer_account, NKEY_ACCOUNT))
		fields_fail(&f, "account_id %s is not an account ID", QUOTED(t->issuer_account));
	return (f.failed ? -1 : 0);
}
