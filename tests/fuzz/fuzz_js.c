/*
 * The JetStream of one server, under sequences of valid requests, waits and restarts (js/rig.h).  A crash, a fatal error,
 * an error in the log, a request that never finishes and a violation of js/audit.h are findings.
 * With NATSD_TRACE=1 it prints the requests and the log.
 */
#include "config.h"

#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/js/audit.h"
#include "tests/fuzz/js/requests.h"
#include "tests/fuzz/js/rig.h"

#define ACTIONS_MAX 48u
#define EXPIRY_WAIT_NS (4 * NS_PER_S)

static void
take_turn(struct rd *in)
{
	(void)in;
	(void)rig_turn();
}

static void
audit(struct rd *in)
{
	(void)in;
	log_info("audit");
	rig_settle();
	audit_streams();
}

static void
wait_briefly(struct rd *in)
{
	log_info("wait");
	rig_wait((1 + choose(in, 8)) * (150 * NS_PER_MS));
}

static void
await_expiry(struct rd *in)
{
	(void)in;
	log_info("await expiry");
	rig_settle();
	rig_wait(EXPIRY_WAIT_NS);
	audit_expiry();
}

static void
restart(struct rd *in)
{
	enum rig_restart how = (enum rig_restart)choose(in, RIG_KILL + 1);

	log_info("restart %d", how);
	rig_restart(how);
}

static void
lose_nothing(struct rd *in, void (*action)(struct rd *))
{
	rig_settle();
	audit_remember();
	action(in);
	rig_settle();
	audit_remembered();
}

static void
restart_watched(struct rd *in)
{
	lose_nothing(in, restart);
}

static void
publish_watched(struct rd *in)
{
	lose_nothing(in, send_publish);
}

static void
create_stream(struct rd *in)
{
	send_stream_creation(in);
	rig_settle();
}

static void
request(struct rd *in)
{
	send_api_request(in);
	rig_settle();
}

static struct rig_setup
choose_setup(struct rd *in)
{
	unsigned bits = choose(in, 256);

	return ((struct rig_setup){ .tiny = (bits & 1) == 0, .encrypted = (bits & 6) == 6,
	    .max_store = (bits & 24) == 24 ? 2000 : 1 << 30, .account_max_store = (bits & 96) == 96 ? 2000 : ACCESS_NO_LIMIT });
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const actions[])(struct rd *) = { send_publish, publish_watched, send_series, send_reply, create_stream,
		send_api_request, request, request, take_turn, audit, wait_briefly, await_expiry, restart, restart_watched };
	struct rd in = rd_of(data, size);
	struct rig_setup setup = choose_setup(&in);

	rig_begin(&setup);
	create_stream(&in);
	for (unsigned n = 0; n < ACTIONS_MAX && rd_left(&in) > 0 && !in.short_; n++)
		actions[choose(&in, sizeof(actions) / sizeof(*actions))](&in);
	audit(&in);
	rig_end();
	return (0);
}
