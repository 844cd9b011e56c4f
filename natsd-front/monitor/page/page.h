/*
 * page - one page of monitoring: its options, what it needs, and how it is written.
 *
 *	page_find -> page_begin -> page_needs, facts_gather -> page_build -> page_end
 *
 * The monitoring thread.
 */
#ifndef FRONT_PAGE_H
#define FRONT_PAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/json/json_out.h"
#include "natsd-front/monitor/facts.h"
#include "natsd-front/monitor/page/params.h"

enum page_state { PAGE_OPEN, PAGE_CLOSED, PAGE_ALL, PAGE_NEITHER };

struct page_connz { /* monitoring-events.md 4.1 */
	const struct connz_sort *sort;
	enum page_state state;
	bool auth, subs, detail;
	int64_t offset, limit;
	uint64_t cid;
	char *user, *acc, *mqtt_client;
	char *filter; /* a subject; NULL: none */
};

struct page_subsz { /* 8.1 */
	bool subs;
	int64_t offset, limit;
	char *acc, *test;
};

struct page_healthz { /* 12.1 */
	bool details, js_enabled_only, js_server_only, js_meta_only, operators_valid, leaf_remotes;
	bool overlooks_joining; /* a copy that a scaling or move fills; no request can set this */
	char *account, *stream, *consumer;
};

struct page_jsz { /* the account is page_call.acc */
	bool accounts, streams, consumers, direct_consumers, config, leader_only, raft;
	bool stream_leader_only;
	int64_t offset, limit;
};

struct page_gatewayz { /* the account is page_call.acc */
	char *name; /* NULL: all */
	bool accounts, subs, detail;
};

struct page_metrics {
	bool no_accountz;
	char *prefix;	   /* in place of "gnatsd" and "jetstream"; NULL: those */
	uint32_t js_parts; /* enum frame_query_part */
	bool detailed; /* a line for each connection too */
	int64_t limit; /* at most so many of them */
};

struct json_value;
struct page;

struct page_call {
	const struct page *page;
	struct params params;
	bool natsd; /* the page's last key is natsd's own */
	bool message; /* it goes into a message of NATS: no blanks */
	bool decoded; /* every option could be read, though one may be refused for what it says */
	int status; /* of the answer; 200 unless the page says otherwise */
	bool text;  /* a page of JSON gave up: what it wrote says why */
	bool silent; /* there is nothing to say: a message gets no answer */
	struct page_connz connz;
	struct page_subsz subsz;
	struct page_healthz healthz;
	struct page_jsz jsz;
	struct page_gatewayz gatewayz;
	struct page_metrics metrics;
	char *acc;   /* of accountz, jsz and raftz */
	char *group; /* of raftz */
	char **accounts; /* [naccounts], of accstatz; NULL: all */
	size_t naccounts;
	const bool *chosen; /* of page_account_conns, by account number; borrowed */
	uint64_t count; /* of subscribers */
	bool unused; /* of accstatz */
	bool all;    /* of ipqueuesz */
	char *queues;
	struct survey *survey; /* of page_survey: filled in place of a text; borrowed */
};

enum page_kind { PAGE_JSON, PAGE_HTML, PAGE_METRICS, PAGE_EXPVAR };

struct page {
	const char *path; /* below the base path; "/" is the root page */
	enum facts_page counter;
	bool count_first; /* also when the options are refused */
	enum page_kind kind;

	/* parse - options out of call->params.  0; -1: refused, params.error says why.  NULL: none. */
	int (*parse)(struct page_call *);
	/* needs - NULL: nothing but what is always there. */
	void (*needs)(const struct page_call *, struct facts_needs *);
	/* build - 0; -1: no memory. */
	int (*build)(struct page_call *, const struct facts *, struct buf *out);
};

#define PAGE_BYTES_MAX (512u << 20)

extern const struct page page_root, page_varz, page_connz, page_subsz, page_accountz, page_accstatz,
    page_healthz, page_metrics, page_routez, page_gatewayz, page_leafz, page_jsz, page_raftz,
    page_ipqueuesz, page_debug_vars, page_problemz;
/* The CONNS event of one account; or for each chosen one its name, a zero byte, and a line. */
extern const struct page page_account_conns;
/* Not a page to be read: it fills page_call.survey, without the hints about accounts. */
extern const struct page page_survey;
/* For messages only: STATSZ, IDZ, an account alone, a number. */
extern const struct page page_statsz, page_idz, page_account, page_subscribers, page_profilez,
    page_account_jsz;

/* page_find - by path below the base path; NULL: there is none. */
const struct page *page_find(struct str path);

/* page_begin - options; 0; -1: refused, the text is in call->params.error.  page_end - in any case. */
int page_begin(struct page_call *, const struct page *, struct str query);
void page_end(struct page_call *);

/* page_<page>_check - options that were read: do they go together?  sort NULL: the default.  0; -1: refused. */
int page_connz_check(struct page_call *, const char *sort);
int page_subsz_check(struct page_call *);

/* page_parse_subs - ?subs=: a truth, or "detail", which is both.  0; -1: refused. */
int page_parse_subs(struct params *, bool *subs, bool *detail);

/* page_sharing - the keys exports and imports of an account; natsd: with our own figures. */
void page_sharing(struct json_out *, const struct facts *, const struct facts_account *, bool natsd);

/* page_indent - blanks a level, which the monitoring port writes. */
static inline unsigned
page_indent(const struct page_call *call, unsigned blanks)
{
	return (call->message ? 0 : blanks);
}

/* page_health_status - the status that /healthz would give: "ok", "error" or "unavailable". */
const char *page_health_status(const struct page_healthz *, const struct facts *);

/* page_health_check - 0: /healthz would pass; -1: its error. */
int page_health_check(const struct page_healthz *, const struct facts *, struct err *);

/* page_health_counts - whether a fault in natsd-js's report fails the check.  The server need not serve an expired account. */
bool page_health_counts(const struct page_healthz *, const struct facts *, struct json_value fault);

/* page_natsd - natsd's own key, when it is asked for.  page_natsd_begin - true: it is left open. */
bool page_natsd_begin(struct json_out *, const struct page_call *, const struct facts *);
void page_natsd(struct json_out *, const struct page_call *, const struct facts *);

/* page_uptime - "1d2h3m4s" (1.1) of a time in ns.  page_rtt - Go's text of a round trip (1.2). */
#define PAGE_TIME_MAX 64
void page_uptime(char out[PAGE_TIME_MAX], int64_t ns);
void page_rtt(char out[PAGE_TIME_MAX], int64_t ns);

/* page_conn_json - a connection as /connz shows it.  page_flow - a key with msgs and bytes. */
void page_conn_json(struct json_out *, const struct page_connz *, const struct facts *,
    const struct snapshot_conn *);
void page_flow(struct json_out *, const char *key, uint64_t msgs, uint64_t bytes);

/* page_sub_json - a subscription (8.3); with_account: its account keys too. */
void page_sub_json(struct json_out *, const struct snapshot_sub *, bool with_account);

/* page_sublist_json - the eight figures of how messages are matched (8.2). */
void page_sublist_json(struct json_out *, const struct trie_stats *, const struct trie_cache_stats *);

/* page_range - offset and limit as they count: negative ones and 0 give the defaults. */
#define PAGE_LIMIT 1024
void page_range(int64_t *offset, int64_t *limit);

/* page_by_kind - slow_consumer_stats, or stale_connection_stats. */
void page_by_kind(struct json_out *, const struct worker_stats *, bool stale);

#endif
