#include "config.h"

#include <stdio.h>

#include "common/text/address.h"
#include "common/text/server_url.h"
#include "tests/unit/unit.h"

#define LISTENING 4222

/* What Go's net.SplitHostPort and strconv.Atoi make of them, under nats-server's rules. */
struct told_case {
	const char *text, *host;
	int64_t port;
	const char *refusal;
};

static const struct told_case told_cases[] = {
	{ "a", "a", 4222, NULL },
	{ "a:80", "a", 80, NULL },
	{ " a : 80 ", "a", 80, NULL },
	{ "a:-1", "a", 4222, NULL },
	{ "a:0", "a", 4222, NULL },
	{ "a:", NULL, 0, "strconv.Atoi: parsing \"\": invalid syntax" },
	{ "a:x", NULL, 0, "strconv.Atoi: parsing \"x\": invalid syntax" },
	{ "a:+5", "a", 5, NULL },
	{ "a:-5", "a", -5, NULL },
	{ "a:--5", NULL, 0, "strconv.Atoi: parsing \"--5\": invalid syntax" },
	{ "a:-", NULL, 0, "strconv.Atoi: parsing \"-\": invalid syntax" },
	{ "a:+", NULL, 0, "strconv.Atoi: parsing \"+\": invalid syntax" },
	{ "a:99999999999999999999", NULL, 0, "strconv.Atoi: parsing \"99999999999999999999\": value out of range" },
	{ "a:-99999999999999999999", NULL, 0, "strconv.Atoi: parsing \"-99999999999999999999\": value out of range" },
	{ "a:b:5", NULL, 0, "address a:b:5: too many colons in address" },
	{ "::1", NULL, 0, "address ::1: too many colons in address" },
	{ "[::1]", "::1", 4222, NULL },
	{ "[::1]:80", "::1", 80, NULL },
	{ "[::1]:x", NULL, 0, "strconv.Atoi: parsing \"x\": invalid syntax" },
	{ "[::1", NULL, 0, "address [::1: missing ']' in address" },
	{ "[::1]x:5", NULL, 0, "address [::1]x:5:4222: missing port in address" },
	{ "[::1]:5:6", NULL, 0, "address [::1]:5:6: too many colons in address" },
	{ "a]", NULL, 0, "address a]:4222: unexpected ']' in address" },
	{ "a]:5", NULL, 0, "address a]:5: unexpected ']' in address" },
	{ "a[:5", NULL, 0, "address a[:5: unexpected '[' in address" },
	{ "[a[]:5", NULL, 0, "address [a[]:5: unexpected '[' in address" },
	{ "[a]]:5", NULL, 0, "address [a]]:5:4222: missing port in address" },
	{ ":80", "", 80, NULL },
	{ ":", NULL, 0, "strconv.Atoi: parsing \"\": invalid syntax" },
	{ "[]:5", "", 5, NULL },
	{ "a:5]", NULL, 0, "address a:5]: unexpected ']' in address" },
};

START_TEST(told)
{
	const struct told_case *c = &told_cases[_i];
	struct str host = STR_NONE;
	int64_t port = 0;
	struct err e;

	if (c->refusal != NULL) {
		ck_assert_int_eq(address_told(str_of(c->text), LISTENING, &host, &port, &e), -1);
		ck_assert_str_eq(e.text, c->refusal);
		return;
	}
	ck_assert_int_eq(address_told(str_of(c->text), LISTENING, &host, &port, &e), 0);
	ck_assert(str_eq(host, str_of(c->host)));
	ck_assert_int_eq(port, c->port);
	ck_assert(host.n == 0 || (host.p >= c->text && host.p < c->text + strlen(c->text)));
}
END_TEST

static const struct {
	const char *url, *parts; /* scheme|user|password|host|zone|port|path|query; NULL: refused */
} urls[] = {
	{ "nats://u:p%40@a:1/", "nats|u|p@|a||1|/|" },
	{ "//localhost:6222", "|||localhost||6222||" },
	{ "ws://a:80/edge?to=b://c@d#top", "ws|||a||80|/edge|?to=b://c@d" },
	{ "ws://a:80?site=7", "ws|||a||80||?site=7" },
	{ "nats://u:p?#@@a:-1", "nats|u|p?#@|a||0||" },
	{ "nats://[fe80::1%25lan0]:7422", "nats|||fe80::1|lan0|7422||" },
	{ "nats://[fe80::1%eth0]:7422", "nats|||fe80::1|eth0|7422||" },
	{ "nats://[fe80::1%252]:7422", "nats|||fe80::1|2|7422||" },
	{ "", NULL }, { "//", NULL }, { "a:1", NULL }, { "://a:1", NULL }, { "a/b://c:1", NULL },
	{ "nats://a", NULL }, { "nats://:1", NULL }, { "nats://::1:1", NULL }, { "nats://[%25a]:1", NULL },
	{ "ws://a:1?b c", NULL },
};

START_TEST(server_url)
{
	struct server_url_parts parts = server_url_split(str_of(urls[_i].url));
	struct server_url u;
	char text[2048];

	ck_assert_int_eq(server_url_parse(str_of(urls[_i].url), &u, NULL), urls[_i].parts == NULL ? -1 : 0);
	(void)snprintf(text, sizeof(text), STR_FMT "|%s|%s|%s|%s|%u|" STR_FMT "|" STR_FMT, STR_ARG(parts.scheme),
	    u.user, u.password, u.host, u.zone, u.port, STR_ARG(parts.path), STR_ARG(parts.query));
	if (urls[_i].parts != NULL)
		ck_assert_str_eq(text, urls[_i].parts);
}
END_TEST

START_TEST(default_port_precedes_the_query)
{
	struct buf out = BUF_INIT(256);

	ck_assert_int_eq(server_url_complete(&out, STR("ws://[fe80::1%25a]?x=1:2"), 7422), 0);
	ck_assert(str_eq(buf_str(&out), STR("ws://[fe80::1%25a]:7422?x=1:2")));
	buf_free(&out);
}
END_TEST

UNIT_MAIN("address",
    unit_rows(tc, told, told_cases);
    unit_rows(tc, server_url, urls);
    tcase_add_test(tc, default_port_precedes_the_query);)
