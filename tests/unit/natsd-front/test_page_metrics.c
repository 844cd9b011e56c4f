/*
 * /metrics: what Prometheus reads.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/natsd-front/page_facts.h"
#include "tests/unit/unit.h"

static const char *const metrics_lines[] = {
	"# HELP gnatsd_varz_in_msgs in_msgs\n# TYPE gnatsd_varz_in_msgs gauge\n"
	"gnatsd_varz_in_msgs{server_id=\"NABC\"} 10\n",
	"gnatsd_varz_server_name{server_id=\"NABC\",value=\"NABC\"} 1\n",
	"gnatsd_varz_cpu{server_id=\"NABC\"} 12.5\n",
	"gnatsd_varz_slow_consumer_stats_clients{server_id=\"NABC\"} 1\n",
	"gnatsd_varz_http_req_stats_varz{server_id=\"NABC\"} 9\n",
	"gnatsd_varz_start{server_id=\"NABC\"} 1700000000000\n",
	"gnatsd_subsz_num_subscriptions{server_id=\"NABC\"} 3\n",
	"gnatsd_subsz_cache_hit_rate{server_id=\"NABC\"} 0.6\n",
	"# TYPE gnatsd_connz_in_msgs counter\ngnatsd_connz_in_msgs{server_id=\"NABC\"} 10\n",
	"gnatsd_connz_num_connections{server_id=\"NABC\"} 3\n",
	"gnatsd_accstatz_received_messages{server_id=\"NABC\",account=\"$G\",account_id=\"$G\","
	"account_name=\"$G\"} 11\n",
	"gnatsd_accstatz_sent_bytes{server_id=\"NABC\",account=\"$SYS\",account_id=\"$SYS\","
	"account_name=\"$SYS\"} 99\n",
	"gnatsd_healthz_status{server_id=\"NABC\"} 0\n",
	"natsd_role_up{role=\"js\"} 0\n",
	"natsd_role_restarts_total{role=\"js\"} 7\n",
	"natsd_ring_used_bytes{worker=\"1\",role=\"raft\"} 64\n",
	"natsd_waiting_connections{worker=\"0\",for=\"role\"} 5\n",
	"natsd_closed_connections_total 12\n",
};

static struct facts
make_metrics_facts(void)
{
	struct facts f = make_facts();

	f.requests[FACTS_VARZ] = 9;
	f.closed_total = 12;
	f.roles[PEER_JS] = (struct status_role){ .known = true, .state = CTL_PEER_GONE,
		.restarts = 7 };
	parts[0].waiting[WAIT_ROLE] = 5;
	parts[1].ring_bytes[PEER_RAFT] = 64;
	return (f);
}

START_TEST(test_metrics)
{
	struct facts f = make_metrics_facts();
	int status;
	char *text = get(&f, "/metrics", "", &status);

	ck_assert_int_eq(status, 200);
	ck_assert_msg(strstr(text, metrics_lines[_i]) != NULL, "%s in %s", metrics_lines[_i], text);
	ck_assert_ptr_null(strstr(text, "cid="));
	free(text);
	options_free(&opts);
}
END_TEST

/* Each line is a comment or name, labels, number; no family comes twice, and none is without samples. */
START_TEST(test_metrics_grammar)
{
	struct facts f = make_metrics_facts();
	char *text = get(&f, "/metrics", "connz=detailed", &(int){ 0 }), *rest = text, *line, *end;
	char name[256] = "", head[300], *again;
	size_t samples = 1, n;

	while ((line = strsep(&rest, "\n")) != NULL && rest != NULL) {
		if (strncmp(line, "# HELP ", 7) == 0) {
			ck_assert_msg(samples > 0, "%s has no samples", name);
			n = strcspn(line + 7, " ");
			snprintf(name, sizeof(name), "%.*s", (int)n, line + 7);
			snprintf(head, sizeof(head), "# HELP %s ", name);
			again = strstr(rest, head);
			ck_assert_msg(again == NULL, "%s comes twice", name);
			samples = 0;
			continue;
		}
		if (line[0] == '#')
			continue;
		ck_assert_msg(strncmp(line, name, strlen(name)) == 0, "%s is not of %s", line, name);
		n = strlen(name);
		ck_assert_msg(line[n] == ' ' || line[n] == '{', "%s", line);
		(void)strtod(strrchr(line, ' ') + 1, &end);
		ck_assert_msg(*end == '\0', "%s", line);
		samples++;
	}
	free(text);
	options_free(&opts);
}
END_TEST

/* What a client says of itself cannot end a label or a line, and is UTF-8. */
START_TEST(test_metrics_escapes)
{
	struct facts f = make_metrics_facts();
	char *text, *before = conns1[0].name;
	int status;

	conns1[0].name = (char[]){ "a\"b\\c\nd\xff\xc3\xa9}" };
	text = get(&f, "/metrics", "connz=detailed&limit=1", &status);
	conns1[0].name = before;
	ck_assert_ptr_nonnull(strstr(text, "gnatsd_connz_rtt{server_id=\"NABC\",cid=\"5\","
	    "kind=\"Client\",type=\"nats\",ip=\"127.0.0.1\",port=\"1005\","
	    "name=\"a\\\"b\\\\c\\nd\xef\xbf\xbd\xc3\xa9}\",name_tag=\"$G\",account=\"$G\","
	    "account_id=\"$G\",lang=\"go\",version=\"1.2\",tls_version=\"\","
	    "tls_cipher_suite=\"\"} 392\n"));
	ck_assert_ptr_null(strstr(text, "cid=\"6\""));
	free(text);
	options_free(&opts);
}
END_TEST

UNIT_MAIN("page_metrics",
    unit_rows(tc, test_metrics, metrics_lines);
    tcase_add_test(tc, test_metrics_grammar);
    tcase_add_test(tc, test_metrics_escapes);)
