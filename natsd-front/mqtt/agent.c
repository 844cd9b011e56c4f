#include "config.h"

#include "natsd-front/mqtt/agent.h"

#include <stdlib.h>

#include "common/base/num.h"
#include "natsd-front/client/client.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/mqtt/terms.h"

static ssize_t
take(struct delivery *d, struct sub *sub)
{
	const struct mqtt_inbox *inbox = sub->owner;

	(void)mqtt_enter(d->w);
	inbox->take(inbox->ctx, d->msg);
	return ((ssize_t)d->msg->body.n);
}

void *
mqtt_agent_listen(struct mqtt_tenant *t, struct mqtt_inbox *inbox, struct str subject, struct str queue)
{
	struct mqtt_agent *a = t->ctx;
	char sid[24];
	struct sub *sub = client_subscribe(&a->conn, subject, queue,
	    (struct str){ sid, num_put_u64(sid, a->conn.subs_made) });

	if (sub != NULL)
		sub->owner = inbox;
	return (sub);
}

enum mqtt_outcome
mqtt_agent_publish(struct mqtt_broker *b, struct account *account, struct msg *m, bool may_wait)
{
	struct worker *w = mqtt_worker(b);

	if (may_wait && (w->congested || w->early != NULL ||
	    (w->roles_unready && deliver_must_wait(w, account, m->subject))))
		return (MQTT_MUST_WAIT);
	return (deliver(w, account, m, NULL) == DELIVER_NOBODY ? MQTT_REACHED_NOBODY : MQTT_SENT);
}

bool
mqtt_streams_exist(struct worker *w, struct account *a)
{
	return (deliver_has_interest(w, a,
	    &(struct interest_query){ .subject = STR("$MQTT.msgs.>"), .exact = true }));
}

/* NULL: no memory. */
static struct mqtt_agent *
agent_new(struct worker *w, struct account *account)
{
	static const struct conn_kind kind = { .name = "Account", .source = MSG_FROM_ACCOUNT,
		.write_msg = take };
	struct mqtt_agent *a = malloc(sizeof(*a));

	if (a == NULL || id_table_put(&w->mqtt->agents, account->id, a) != 0) {
		free(a);
		return (NULL);
	}
	*a = (struct mqtt_agent){ .conn = { .kind = &kind, .worker = w, .account = account, .fd = -1,
	    .state = CONN_OPEN, .listener = LISTENER_MQTT, .limits = &a->limits } };
	return (a);
}

struct mqtt_tenant *
mqtt_tenant_in(struct worker *w, struct account *account)
{
	struct mqtt_agent *a = id_table_get(&w->mqtt->agents, account->id);
	struct mqtt_broker *b = mqtt_enter(w);

	if (a == NULL && (a = agent_new(w, account)) == NULL)
		return (NULL);
	if (a->tenant == NULL)
		a->tenant = mqtt_tenant_new(b, account, account->name, a);
	return (a->tenant);
}

void
mqtt_agents_free(struct mqtt_host *h)
{
	struct mqtt_agent *a;

	for (size_t at = 0; (a = id_table_next(&h->agents, &at)) != NULL;) {
		client_drop_subs(&a->conn);
		mqtt_terms_free(a);
		free(a);
	}
	id_table_free(&h->agents);
}
