/*
 * Reads, in order, what one `load put` stored in stream S, through the existing consumer C.
 *
 *	pull	 asks for the next batch (-F) when half of one is left; acknowledges each message
 *	push	 acknowledges each message
 *	ordered	 acknowledges nothing and answers flow control
 *
 * Push consumers deliver to INBOX.  A run that acknowledges ends when the server has confirmed the
 * last acknowledgement, so their cost is measured too.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "tests/bench/load.h"
#include "tests/bench/load_conn.h"

#define INBOX "_INBOX.load0000000000consumer"
#define CONTROL_STATUS "NATS/1.0 100" /* heartbeats and flow control */
#define OUTPUT_BYTES (4u << 20)

enum style { STYLE_PULL, STYLE_PUSH, STYLE_ORDERED };

struct run {
	const struct load_plan *plan;
	enum style style;
	struct load_net net;
	struct load_conn conn;
	uint64_t requested, received;
	bool done;
};

/* Publishes to the message's reply subject; `rest` is all that follows the subject. */
static int
respond(struct run *run, const struct load_msg *msg, const char *rest, struct err *e)
{
	uint8_t *to;

	if (load_conn_text(&run->conn, "PUB ", e) != 0)
		return (-1);
	to = load_conn_room(&run->conn, msg->reply.n);
	if (to == NULL)
		return (err_set(e, "no room for an acknowledgement"));
	memcpy(to, msg->reply.p, msg->reply.n);
	return (load_conn_text(&run->conn, rest, e));
}

static int
take_status(struct run *run, const struct load_msg *msg, struct err *e)
{
	size_t n = strlen(CONTROL_STATUS);

	if (msg->header.n < n || memcmp(msg->header.p, CONTROL_STATUS, n) != 0)
		return (err_set(e, "status \"%.*s\"", (int)msg->header.n, msg->header.p));
	return (msg->reply.n > 0 ? respond(run, msg, " 0\r\n\r\n", e) : 0);
}

static int
take_message(struct load_conn *c, const struct load_msg *msg, struct err *e)
{
	struct run *run = c->owner;
	bool last;

	if (msg->header.n > 0)
		return (take_status(run, msg, e));
	if (msg->payload.n == 0 && run->received == run->plan->messages) {
		run->done = true;
		return (0);
	}
	if (msg->reply.n == 0 || msg->payload.n != run->plan->payload ||
	    memcmp(msg->payload.p, &run->received, sizeof(run->received)) != 0)
		return (err_set(e, "a message is lost, doubled or out of order"));
	last = ++run->received == run->plan->messages;
	if (run->style == STYLE_ORDERED) {
		run->done = last;
		return (0);
	}
	return (respond(run, msg, last ? " " INBOX " 4\r\n+ACK\r\n" : " 4\r\n+ACK\r\n", e));
}

static int
pull_if_due(struct run *run, struct err *e)
{
	char body[64], request[2 * LOAD_HEAD_MAX];
	unsigned batch = run->plan->in_flight;

	if (run->style != STYLE_PULL || run->requested >= run->plan->messages ||
	    run->requested - run->received > batch / 2)
		return (0);
	run->requested += batch;
	snprintf(body, sizeof(body), "{\"batch\":%u,\"expires\":30000000000}", batch);
	snprintf(request, sizeof(request),
	    "PUB $JS.API.CONSUMER.MSG.NEXT.S.C " INBOX " %zu\r\n%s\r\n", strlen(body), body);
	return (load_conn_text(&run->conn, request, e));
}

static int
measure(struct run *run, struct load_result *r, struct err *e)
{
	struct mono start;
	int64_t cpu;

	if (load_wait(run->plan, e) != 0 ||
	    load_conn_text(&run->conn, "SUB " INBOX " 1\r\n", e) != 0)
		return (-1);
	cpu = load_cpu_ns();
	start = run->net.progress_at = mono_now();
	while (!run->done)
		if (pull_if_due(run, e) != 0 || load_conn_flush(&run->conn, e) != 0 ||
		    load_net_turn(&run->net, 1000, e) != 0)
			return (err_wrap(e, "message %llu", (unsigned long long)run->received));
	r->ns = mono_diff_ns(mono_now(), start);
	r->cpu_ns = load_cpu_ns() - cpu;
	r->ops = run->received;
	load_report(run->plan, r);
	return (0);
}

static int
consume(const struct load_plan *plan, enum style style, struct load_result *r, struct err *e)
{
	struct run run = { .plan = plan, .style = style };
	int rc;

	if (plan->messages == 0)
		return (err_set(e, "-n must give the number of messages in the stream"));
	run.conn.owner = &run;
	run.conn.parsed = take_message;
	if (load_net_open(&run.net, plan->host, plan->port, plan->tls, e) != 0)
		return (-1);
	rc = load_conn_open(&run.conn, &run.net, OUTPUT_BYTES, e);
	if (rc == 0) {
		rc = measure(&run, r, e);
		load_conn_close(&run.conn);
	}
	load_net_close(&run.net);
	return (rc);
}

int
load_pull_run(const struct load_plan *plan, struct load_result *r, struct err *e)
{
	return (consume(plan, STYLE_PULL, r, e));
}

int
load_push_run(const struct load_plan *plan, struct load_result *r, struct err *e)
{
	return (consume(plan, STYLE_PUSH, r, e));
}

int
load_ordered_run(const struct load_plan *plan, struct load_result *r, struct err *e)
{
	return (consume(plan, STYLE_ORDERED, r, e));
}
