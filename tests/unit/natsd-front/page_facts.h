/*
 * page_facts - what the pages of the monitoring port are built from, made by hand: two workers with three
 * connections, and two that are closed.
 */
#ifndef TESTS_UNIT_PAGE_FACTS_H
#define TESTS_UNIT_PAGE_FACTS_H

#include <check.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/options/access.h"
#include "natsd-front/monitor/page/page.h"
#include "natsd-front/account/settings.h"
#include "natsd-front/worker/shared.h"

#define SECOND NS_PER_S
#define START (1700000000 * SECOND)
#define NOW (START + 3600 * SECOND)

static struct account global = { .id = 1, .name = "$G" };
static struct account other = { .id = 2, .name = "$SYS" };

static struct snapshot_sub subs1[] = {
	{ .account = &global, .cid = 5, .msgs = 3, .subject = (char[]){ "foo" }, .queue = (char[]){ "" },
	    .sid = (char[]){ "1" } },
	{ .account = &global, .cid = 5, .max = 9, .subject = (char[]){ "foo.>" },
	    .queue = (char[]){ "q" }, .sid = (char[]){ "2" } },
};
static struct snapshot_sub subs2[] = {
	{ .account = &other, .cid = 6, .subject = (char[]){ "*.bar" }, .queue = (char[]){ "" },
	    .sid = (char[]){ "x" } },
};

#define CONN(id, ...) { .cid = (id), .kind = "Client", .type = "nats", .ip = "127.0.0.1",	\
	.port = 1000 + (id), .start_wall_ns = START + (id) * SECOND,				\
	.last_wall_ns = NOW - (id) * SECOND, __VA_ARGS__ }

static struct snapshot_conn conns1[] = {
	CONN(5, .account = "$G", .rtt_ns = 392456, .in_msgs = 1, .out_msgs = 20, .in_bytes = 5, .out_bytes = 7,
	    .pending_bytes = 30, .nsubs = 2, .name = (char[]){ "n1" }, .lang = (char[]){ "go" },
	    .version = (char[]){ "1.2" }, .subs = subs1),
	CONN(7, .account = "$G", .rtt_ns = 2 * NS_PER_MS, .in_msgs = 9, .stalls = 4),
};
static struct snapshot_conn conns2[] = {
	CONN(6, .out_bytes = 99, .nsubs = 1, .subs = subs2, .account = "$SYS"),
};
static struct snapshot_conn closed[] = {
	CONN(2, .stop_wall_ns = NOW - 50 * SECOND, .reason = "Stale Connection", .nsubs = 1,
	    .subs = subs2, .account = "$SYS"),
	CONN(3, .account = "$G", .stop_wall_ns = NOW - 40 * SECOND, .reason = "Client Closed"),
};

static struct facts_account accounts[] = {
	{ .name = "$G", .id = 1, .conns = 2, .stats = { .subs = 2, .inserts = 5, .removes = 3 } },
	{ .name = "$SYS", .id = 2, .conns = 1, .stats = { .subs = 1, .inserts = 1 } },
};
static struct tally tallies1[] = { { .in_msgs = 0 },
	{ .in_msgs = 10, .in_bytes = 50, .out_msgs = 20, .out_bytes = 7, .slow_consumers = 1 } };
static struct tally tallies2[] = { { .in_msgs = 0 }, { .in_msgs = 1 }, { .out_bytes = 99 } };

/* By account, of both workers; one has met fewer accounts than the other. */
static struct trie_cache_stats caches1[] = { { .hits = 0 }, { .hits = 9 },
	{ .hits = 1, .misses = 6, .entries = 2, .result_subs = 2, .max_fanout = 1 } };
static struct trie_cache_stats caches2[] = { { .hits = 0 }, { .hits = 4 },
	{ .hits = 1, .entries = 1, .result_subs = 1, .max_fanout = 2 }, { .hits = 7 } };

static struct snapshot_part parts[2];
static struct snapshot workers;
static struct options opts;

static char told_host[] = "127.0.0.1";
static const struct settings told = { .listeners = { { .info_host = told_host, .info_port = 4222 } } };

/* Fresh facts: two workers with three connections, two closed ones. */
static inline struct facts
make_facts(void)
{
	struct facts f = { .cores = 4, .threads = 2, .now = { .ns = NOW },
		.listening = true, .closed = closed, .nclosed = 2, .workers = &workers,
		.usage = { .cpu_permille = 125, .rss_bytes = 1 << 20 },
		.accounts = accounts, .naccounts = 2 };
	struct err e;

	parts[0] = (struct snapshot_part){ .done = true, .conns = conns1, .nconns = 2,
		.conns_open = 2, .subs = 2, .tallies = tallies1, .ntallies = 2,
		.caches = caches1, .ncaches = 3, .cache = { .hits = 30, .misses = 10, .entries = 3,
		    .result_subs = 6, .max_fanout = 4 },
		.stats = { .in_msgs = 10, .in_bytes = 50, .out_msgs = 20, .out_bytes = 7,
		    .total_conns = 3, .slow_consumers = 1 } };
	parts[1] = (struct snapshot_part){ .done = true, .conns = conns2, .nconns = 1,
		.conns_open = 1, .subs = 1, .tallies = tallies2, .ntallies = 3,
		.caches = caches2, .ncaches = 4, .cache = { .misses = 10, .entries = 1,
		    .max_fanout = 1 },
		.stats = { .out_bytes = 99, .total_conns = 2, .stale_conns = 1 } };
	workers = (struct snapshot){ .nparts = 2, .parts = parts };
	ck_assert_int_eq(options_init(&opts, &e), 0);
	f.o = &opts;
	f.settings = &told;
	accounts[0].said = &opts.access->accounts[0];
	accounts[1].said = &opts.access->accounts[1];
	free(opts.server_id);
	opts.server_id = strdup("NABC");
	free(opts.bound_host);
	opts.bound_host = strdup("127.0.0.1");
	opts.bound_port = 4222;
	opts.start_wall_ns = START;
	opts.config_load_wall_ns = START;
	return (f);
}

/* What page_<path>?query answers; the status in *status, refused options give their text. */
static inline char *
get(struct facts *f, const char *path, const char *query, int *status)
{
	struct buf out = BUF_INIT(1u << 20);
	struct page_call call;
	char *text;

	ck_assert_ptr_nonnull(page_find(str_of(path)));
	if (page_begin(&call, page_find(str_of(path)), str_of(query)) != 0) {
		*status = 400;
		text = strndup((const char *)call.params.error.data, call.params.error.len);
	} else {
		ck_assert_int_eq(call.page->build(&call, f, &out), 0);
		*status = call.status;
		text = strndup((const char *)out.data, out.len);
	}
	page_end(&call);
	buf_free(&out);
	return (text);
}

static inline json_t *
get_json(struct facts *f, const char *path, const char *query)
{
	json_error_t error;
	json_t *j;
	int status;
	char *text = get(f, path, query, &status);

	ck_assert_int_eq(status, 200);
	j = json_loads(text, 0, &error);
	ck_assert_msg(j != NULL, "%s in %s", error.text, text);
	free(text);
	return (j);
}

static inline long long
number(const json_t *j, const char *key)
{
	ck_assert_msg(json_is_integer(json_object_get(j, key)), "%s is no number", key);
	return (json_integer_value(json_object_get(j, key)));
}

static inline const char *
string(const json_t *j, const char *key)
{
	ck_assert_msg(json_is_string(json_object_get(j, key)), "%s is no string", key);
	return (json_string_value(json_object_get(j, key)));
}

static inline void
forget(json_t *j)
{
	json_decref(j);
	options_free(&opts);
}

#endif
