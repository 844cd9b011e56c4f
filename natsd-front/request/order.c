/* What an operator has done, to one connection or to the server (monitoring-events.md 20.7). */
#include "config.h"

#include "natsd-front/client/info.h"
#include "natsd-front/conn/trace.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/monitor/press.h"
#include "natsd-front/request/fill.h"
#include "natsd-front/request/request.h"
#include "natsd-front/request/service.h"
#include "natsd-front/monitor/status.h"

#define RELOAD_MS 30000

static int
kick(struct conn *c)
{
	conn_close(c, REASON_KICKED);
	return (0);
}

const char *
order_kick(struct request *rq, const struct request_options *o)
{
	return (press_order(rq->press, o->cid, kick) == 0 ? NULL : "no such client or leafnode id");
}

static int
tell_lame(struct conn *c)
{
	if (!info_takes_lame(c))
		return (1);
	info_send(c, INFO_LAME_DUCK);
	return (0);
}

const char *
order_lame(struct request *rq, const struct request_options *o)
{
	int rc = press_order(rq->press, o->cid, tell_lame);

	if (rc == 0)
		return (NULL);
	if (rc < 0)
		return ("no such client id");
	return ("client does not support Lame Duck Mode or is not ready to receive the notification");
}

static int
trace_on(struct conn *c)
{
	trace_this(c, true);
	return (0);
}

static int
trace_off(struct conn *c)
{
	trace_this(c, false);
	return (0);
}

const char *
order_trace(struct request *rq, const struct request_options *o)
{
	return (press_order(rq->press, o->cid, o->trace ? trace_on : trace_off) == 0
		? NULL : "no such client id");
}

const char *
order_reload(struct request *rq, const struct request_options *o)
{
	(void)o;
	return (status_reload(press_source(rq->press)->status, &rq->why, RELOAD_MS) == 0
		? NULL : rq->why.text);
}
