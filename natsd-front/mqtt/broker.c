#include "config.h"

#include "natsd-front/mqtt/broker.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "natsd-front/auth/permit.h"
#include "natsd-front/client/client.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/mqtt/flapper.h"
#include "natsd-front/mqtt/orphans.h"
#include "natsd-front/mqtt/record.h"
#include "natsd-front/mqtt/request.h"
#include "natsd-front/mqtt/session.h"
#include "natsd-front/mqtt/terms.h"

/* The search for sessions is repeated at doubling intervals, since streams appear one by one. */
#define DISCOVER_FIRST_MS 200
#define DISCOVER_NS (300 * NS_PER_S) /* the longest interval */

const char *
mqtt_unique(char out[MQTT_UNIQUE_CHARS + 1])
{
	static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

	randombytes_buf(out, MQTT_UNIQUE_CHARS);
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
	mqtt_flappers_free(t);
	mqtt_tenant_release_mappings(t);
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
	t->agent.limits = &t->limits;
	t->saves = (struct mqtt_inbox){ .take = mqtt_record_saved_elsewhere, .ctx = t };
	TAILQ_INIT(&t->flappers_by_age);
	(void)snprintf(replies, sizeof(replies), MQTT_REPLIES "%s.>", b->node);
	if (agent_subscribe(t, str_of(replies), STR_NONE, NULL) != NULL &&
	    mqtt_inbox_open(t, &t->saves, STR(MQTT_REPLIES "*.SP.*.*"), STR_NONE) == 0 &&
	    id_table_put(&b->tenants, account->id, t) == 0)
		return (t);
	tenant_free(t);
	return (NULL);
}

static struct mqtt_tenant *
tenant_for(struct mqtt_broker *b, struct account *account)
{
	struct mqtt_tenant *t = id_table_get(&b->tenants, account->id);

	return (t != NULL ? t : tenant_new(b, account));
}

struct mqtt_tenant *
mqtt_tenant_of(struct conn *c)
{
	return (tenant_for(c->worker->mqtt, c->account));
}

bool
mqtt_user_is_denied(const struct mqtt_tenant *t, struct str user, struct str subject)
{
	const struct settings *s = t->agent.worker->settings;
	const struct auth_user *u = auth_table_user(s->auth, user);

	return (u != NULL && u->permit != NULL &&
	    s->accounts[u->said->account].account == t->agent.account &&
	    !permit_publish(u->permit, subject));
}

/* ---- the broker ---- */

static void
discover_in(struct account *account, void *broker)
{
	struct mqtt_broker *b = broker;
	struct mqtt_tenant *t;

	if (mqtt_streams_exist(b->worker, account) && (t = tenant_for(b, account)) != NULL) {
		mqtt_records_sweep(t);
		mqtt_orphans_sweep(t);
	}
}

void
mqtt_discover(struct mqtt_broker *b)
{
	struct mono now = b->worker->now;
	int64_t age_ns = mono_diff_ns(now, b->started);

	if (b->discover_at.ns == 0 || mono_before(now, b->discover_at))
		return;
	accounts_each(&b->worker->shared->accounts, discover_in, b);
	b->discover_at = mono_add_ns(now, age_ns < DISCOVER_NS ? age_ns : DISCOVER_NS);
}

int
mqtt_start(struct worker *w)
{
	struct mqtt_broker *b;

	if (w->index != MQTT_WORKER || w->settings->o.mqtt_port == 0)
		return (0);
	if ((b = calloc(1, sizeof(*b))) == NULL || (b->timers = wheel_new(mono_now())) == NULL) {
		free(b);
		return (-1);
	}
	b->worker = w;
	b->started = b->retry_at = mono_now();
	b->discover_at = mono_add_ms(b->started, DISCOVER_FIRST_MS);
	b->outbox = b->inbox = b->lines = b->headers = MQTT_BUF;
	b->packet = b->properties = b->stamped = MQTT_BUF;
	b->last_call = (uint64_t)wall_now().ns; /* above those of an earlier front */
	TAILQ_INIT(&b->calls_by_age);
	(void)name_hash(str_of(w->settings->o.server_name), b->node);
	w->mqtt = b;
	return (0);
}

void
mqtt_stop(struct mqtt_broker *b)
{
	b->state = MQTT_STOPPING;
	b->discover_at = (struct mono){ 0 };
	for (uint32_t i = 0; i < b->worker->conns.size; i++) {
		struct conn *c = slots_at(&b->worker->conns, i);

		if (c != NULL && c->mqtt != NULL)
			conn_close(c, REASON_SHUTDOWN);
	}
}

void
mqtt_free(struct mqtt_broker *b)
{
	struct buf *const bufs[] = { &b->outbox, &b->inbox, &b->lines, &b->headers, &b->packet,
		&b->properties, &b->stamped };
	struct mqtt_tenant *t;
	struct mqtt_call *call;

	for (size_t at = 0; (call = id_table_next(&b->calls, &at)) != NULL;)
		mqtt_call_free(call);
	for (size_t at = 0; (t = id_table_next(&b->tenants, &at)) != NULL;)
		tenant_free(t);
	for (size_t i = 0; i < sizeof(bufs) / sizeof(bufs[0]); i++)
		buf_free(bufs[i]);
	id_table_free(&b->tenants);
	id_table_free(&b->calls);
	wheel_free(b->timers);
	b->worker->mqtt = NULL;
	free(b);
}
