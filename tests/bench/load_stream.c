/*
 * Puts and direct gets on the existing stream S, from one connection with a window of requests:
 *
 *	PUB S.<key>.v <inbox>.<token> <bytes>		the payload begins with the request's number
 *	PUB $JS.API.DIRECT.GET.S.S.<key>.v <inbox>.<token> 0
 *
 * Keys and tokens are eight hexadecimal digits.  Any run of as many requests as there are keys
 * visits each key once, in scattered order.  Every reply is checked.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/base/num.h"
#include "tests/bench/load.h"
#include "tests/bench/load_conn.h"

#define INBOX "_INBOX.load000000000000stream."
#define ACK_PREFIX "{\"stream\":\"S\",\"seq\":"
#define DIGITS 8u
#define KEY_STRIDE UINT64_C(2654435761) /* a prime above any number of keys */

struct run {
	const struct load_plan *plan;
	bool get;
	struct load_net net;
	struct load_conn conn;
	char request[LOAD_HEAD_MAX + LOAD_PUT_MAX + 2];
	size_t request_len, key_at, token_at, payload_at;
	uint64_t sent, answered;
	uint64_t last_seq;	   /* acknowledged; 0: none yet */
	struct load_hist *latency; /* NULL unless one request is in flight at a time */
	struct mono sent_at;
};

static void
put_hex(uint8_t *to, uint64_t n)
{
	static const uint8_t digits[] = "0123456789abcdef";
	unsigned i;

	for (i = DIGITS; i > 0; i--, n >>= 4)
		to[i - 1] = digits[n & 15];
}

static void
prepare_request(struct run *run)
{
	const char *start = run->get ? "PUB $JS.API.DIRECT.GET.S.S." : "PUB S.";
	unsigned payload = run->get ? 0 : run->plan->payload;

	run->key_at = strlen(start);
	run->token_at = run->key_at + DIGITS + strlen(".v " INBOX);
	run->request_len = (size_t)snprintf(run->request, sizeof(run->request),
	    "%s00000000.v " INBOX "00000000 %u\r\n%*s\r\n", start, payload, (int)payload, "");
	run->payload_at = run->request_len - payload - 2;
}

/* Fills the window, but sends no more than `limit` requests in all. */
static int
send_requests(struct run *run, uint64_t limit, struct err *e)
{
	uint8_t *to;

	for (; run->sent < limit && run->sent - run->answered < run->plan->in_flight; run->sent++) {
		to = load_conn_room(&run->conn, run->request_len);
		if (to == NULL)
			return (err_set(e, "no room for a request"));
		memcpy(to, run->request, run->request_len);
		put_hex(to + run->key_at, run->sent * KEY_STRIDE % run->plan->keys);
		put_hex(to + run->token_at, run->sent);
		if (!run->get)
			memcpy(to + run->payload_at, &run->sent, sizeof(run->sent));
		if (run->latency != NULL)
			run->sent_at = mono_now();
	}
	return (load_conn_flush(&run->conn, e));
}

/* Whether the reply acknowledges the next sequence of the stream. */
static bool
take_ack(struct run *run, struct str reply)
{
	size_t n = strlen(ACK_PREFIX);
	uint64_t next = run->last_seq + 1;

	return (reply.n > n && memcmp(reply.p, ACK_PREFIX, n) == 0 &&
	    num_parse_u64((struct str){ reply.p + n, reply.n - n - 1 }, next,
		next == 1 ? UINT64_MAX : next, &run->last_seq) == 0);
}

static int
take_reply(struct load_conn *c, const struct load_msg *msg, struct err *e)
{
	struct run *run = c->owner;

	if (run->get ? msg->payload.n != run->plan->payload : !take_ack(run, msg->payload))
		return (err_set(e, "reply %llu is \"%.*s\"", (unsigned long long)run->answered,
		    (int)(msg->header.n + msg->payload.n), msg->header.p));
	if (run->latency != NULL)
		load_hist_add(run->latency, (uint64_t)mono_diff_ns(mono_now(), run->sent_at));
	run->answered++;
	return (0);
}

/* Sends `count` requests, or for `ms` if that is 0, and waits for all replies. */
static int
run_phase(struct run *run, uint64_t count, int64_t ms, struct err *e)
{
	struct mono start = mono_now();
	uint64_t first = run->sent, end = count == 0 ? UINT64_MAX : first + count, due;
	unsigned rate = run->plan->rate;
	int64_t elapsed_ms = 0;

	run->net.progress_at = start;
	while (run->answered < end) {
		due = rate == 0 ? end : first + (uint64_t)elapsed_ms * rate / 1000;
		if (send_requests(run, due < end ? due : end, e) != 0 ||
		    load_net_turn(&run->net, rate == 0 ? 1000 : 1, e) != 0)
			return (-1);
		elapsed_ms = mono_diff_ns(mono_now(), start) / NS_PER_MS;
		if (count == 0 && elapsed_ms >= ms)
			end = run->sent;
	}
	return (0);
}

static int
measure(struct run *run, struct load_result *r, struct err *e)
{
	const struct load_plan *plan = run->plan;
	struct mono start;
	uint64_t before;
	int64_t cpu;

	if (load_conn_text(&run->conn, "SUB " INBOX "* 1\r\n", e) != 0 ||
	    load_conn_sync(&run->conn, e) != 0 ||
	    (plan->warm_ms > 0 && run_phase(run, 0, plan->warm_ms, e) != 0) ||
	    load_wait(plan, e) != 0)
		return (-1);
	if (plan->in_flight == 1)
		run->latency = &r->latency;
	before = run->answered;
	cpu = load_cpu_ns();
	start = mono_now();
	if (run_phase(run, plan->messages, plan->ms, e) != 0)
		return (-1);
	r->ns = mono_diff_ns(mono_now(), start);
	r->cpu_ns = load_cpu_ns() - cpu;
	r->ops = r->published = run->answered - before;
	load_report(plan, r);
	return (0);
}

static int
run_requests(const struct load_plan *plan, bool get, struct load_result *r, struct err *e)
{
	struct run run = { .plan = plan, .get = get };
	int rc;

	prepare_request(&run);
	run.conn.owner = &run;
	run.conn.parsed = take_reply;
	if (load_net_open(&run.net, plan->host, plan->port, plan->tls, e) != 0)
		return (-1);
	rc = load_conn_open(&run.conn, &run.net, run.request_len * (plan->in_flight + 1), e);
	if (rc == 0) {
		rc = measure(&run, r, e);
		load_conn_close(&run.conn);
	}
	load_net_close(&run.net);
	return (rc);
}

int
load_put_run(const struct load_plan *plan, struct load_result *r, struct err *e)
{
	return (run_requests(plan, false, r, e));
}

int
load_get_run(const struct load_plan *plan, struct load_result *r, struct err *e)
{
	return (run_requests(plan, true, r, e));
}
