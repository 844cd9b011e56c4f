/* What an operator has done, to one connection or to the server (monitoring-events.md 20.7). */
#include "config.h"

#include "natsd-front/client/info.h"
#include "natsd-front/conn/trace.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/monitor/press.h"
#include "natsd-front/mqtt/mqtt.h"
#include "natsd-front/request/fill.h"
#include "natsd-front/request/request.h"
#include "natsd-front/request/service.h"
#include "natsd-front/monitor/status.h"

#define RELOAD_MS 30000
#define EVICT_MS 10000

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

static void
evict(struct worker *w, struct account *account, const char *client_id, void *task)
{
	if (w->mqtt != NULL)
		mqtt_evict(w, account, client_id, task);
	else
		snapshot_task_done(w, task, -1);
}

const char *
order_evict(struct request *rq, const struct request_options *o)
{
	struct accounts *all = &press_source(rq->press)->shared->accounts;
	struct account *account = o->account.n == 0 ? all->global :
	    accounts_find(all, (struct str){ o->account.p, o->account.n });
	int result;

	if (account == NULL)
		return ("no such account");
	if (o->mqtt_client.n == 0 || memchr(o->mqtt_client.p, '\0', o->mqtt_client.n) != NULL)
		return ("mqtt_client must name a client ID");
	result = press_task(rq->press, evict, account, (struct str){ o->mqtt_client.p, o->mqtt_client.n },
	    EVICT_MS);
	return (result >= 0 ? mqtt_eviction_error(result) :
	    "this server has no MQTT, or JetStream has not answered yet");
}

const char *
order_reload(struct request *rq, const struct request_options *o)
{
	(void)o;
	return (status_reload(press_source(rq->press)->status, &rq->why, RELOAD_MS) == 0
		? NULL : rq->why.text);
}
