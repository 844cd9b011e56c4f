#include "config.h"

#include "natsd-front/mqtt/broker.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "natsd-front/client/client.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/mqtt/request.h"
#include "natsd-front/mqtt/session.h"

const char *
mqtt_unique(char out[MQTT_UNIQUE_CHARS + 1])
{
	static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

	arc4random_buf(out, MQTT_UNIQUE_CHARS);
	for (size_t i = 0; i < MQTT_UNIQUE_CHARS; i++)
		out[i] = digits[(uint8_t)out[i] % (sizeof(digits) - 1)];
	out[MQTT_UNIQUE_CHARS] = '\0';
	return (out);
}

uint64_t
mqtt_hash_key(struct str name)
{
	char hash[NAME_HASH_CHARS + 1];
	uint64_t key;

	memcpy(&key, name_hash(name, hash).p, sizeof(key));
	return (key);
}

/* ---- the agent ---- */

/* The subscription without an inbox is the one for replies. */
static ssize_t
agent_take(struct delivery *d, struct sub *sub)
{
	const struct mqtt_inbox *inbox = sub->owner;

	if (inbox != NULL)
		inbox->take(inbox->ctx, d->msg);
	else
		mqtt_reply_arrived((struct mqtt_tenant *)sub->conn, d->msg);
	return ((ssize_t)d->msg->body.n);
}

static struct sub *
agent_subscribe(struct mqtt_tenant *t, struct str subject, struct str queue, struct mqtt_inbox *to)
{
	char sid[24];
	struct sub *sub = client_subscribe(&t->agent, subject, queue,
	    (struct str){ sid, num_put_u64(sid, t->agent.subs_made) });

	if (sub != NULL)
		sub->owner = to;
	return (sub);
}

int
mqtt_inbox_open(struct mqtt_tenant *t, struct mqtt_inbox *inbox, struct str subject, struct str queue)
{
	if (inbox->sub == NULL)
		inbox->sub = agent_subscribe(t, subject, queue, inbox);
	return (inbox->sub == NULL ? -1 : 0);
}

void
mqtt_inbox_close(struct mqtt_inbox *inbox)
{
	if (inbox->sub != NULL)
		client_drop_sub(inbox->sub->conn, inbox->sub);
	inbox->sub = NULL;
}

/* ---- tenants ---- */

static void
tenant_free(struct mqtt_tenant *t)
{
	mqtt_sessions_free(t);
	client_drop_subs(&t->agent);
	id_table_free(&t->shares);
	free(t);
}

static struct mqtt_tenant *
tenant_new(struct mqtt_broker *b, struct account *account)
{
	static const struct conn_kind agent_kind = { .name = "Account", .source = MSG_FROM_ACCOUNT,
		.write_msg = agent_take };
	struct mqtt_tenant *t = malloc(sizeof(*t));
	char replies[32];

	if (t == NULL)
		return (NULL);
	*t = (struct mqtt_tenant){ .broker = b, .agent = { .kind = &agent_kind, .worker = b->worker,
	    .account = account, .fd = -1, .state = CONN_OPEN, .listener = LISTENER_MQTT } };
	(void)snprintf(replies, sizeof(replies), MQTT_REPLIES "%s.>", b->node);
	if (agent_subscribe(t, str_of(replies), STR_NONE, NULL) != NULL &&
	    id_table_put(&b->tenants, account->id, t) == 0)
		return (t);
	tenant_free(t);
	return (NULL);
}

static struct mqtt_broker *
broker_new(struct worker *w)
{
	struct mqtt_broker *b = calloc(1, sizeof(*b));

	if (b == NULL)
		return (NULL);
	if ((b->timers = wheel_new(w->now)) == NULL) {
		free(b);
		return (NULL);
	}
	b->worker = w;
	b->outbox = b->inbox = b->lines = b->headers = MQTT_BUF;
	b->packet = b->properties = b->stamped = MQTT_BUF;
	b->last_call = (uint64_t)w->wall_ns; /* above those of an earlier front */
	TAILQ_INIT(&b->calls_by_age);
	(void)name_hash(str_of(w->settings->o.server_name), b->node);
	return (b);
}

struct mqtt_tenant *
mqtt_tenant_of(struct conn *c)
{
	struct worker *w = c->worker;
	struct mqtt_tenant *t;

	if (w->mqtt == NULL && (w->mqtt = broker_new(w)) == NULL)
		return (NULL);
	t = id_table_get(&w->mqtt->tenants, c->account->id);
	return (t != NULL ? t : tenant_new(w->mqtt, c->account));
}

void
mqtt_free(struct mqtt_broker *b)
{
	struct buf *const bufs[] = { &b->outbox, &b->inbox, &b->lines, &b->headers, &b->packet,
		&b->properties, &b->stamped };
	struct mqtt_tenant *t;
	struct mqtt_call *call;

	for (size_t at = 0; (t = id_table_next(&b->tenants, &at)) != NULL;)
		tenant_free(t);
	for (size_t at = 0; (call = id_table_next(&b->calls, &at)) != NULL;)
		free(call);
	for (size_t i = 0; i < sizeof(bufs) / sizeof(bufs[0]); i++)
		buf_free(bufs[i]);
	id_table_free(&b->tenants);
	id_table_free(&b->calls);
	wheel_free(b->timers);
	b->worker->mqtt = NULL;
	free(b);
}
