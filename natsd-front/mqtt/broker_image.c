#include "config.h"

#include "natsd-front/mqtt/broker_image.h"

#include "natsd-front/mqtt/agent.h"
#include "natsd-front/mqtt/core/broker_pack.h"
#include "natsd-front/mqtt/core/inherit.h"
#include "natsd-front/mqtt/mqtt.h"
#include "natsd-front/mqtt/siblings.h"

/* ---- the count ---- */

void
mqtt_probe(struct worker *w)
{
	if (w->mqtt != NULL)
		mqtt_broker_probe(mqtt_enter(w));
}

bool
mqtt_is_stalled(const struct worker *w)
{
	return (w->mqtt != NULL && mqtt_broker_is_stalled(&w->mqtt->broker));
}

/* ---- settling ---- */

/* The MQTT connection in this slot, if it is between its CONNECT and its CONNACK and is not
 * closing; else NULL. */
static struct conn *
connecting_at(const struct worker *w, uint32_t slot)
{
	struct conn *c = slots_at(&w->conns, slot);

	return (c != NULL && c->state != CONN_CLOSING && c->mqtt != NULL && c->mqtt->id != NULL && !c->mqtt->accepted ? c : NULL);
}

void
mqtt_retire(struct worker *w)
{
	if (w->mqtt == NULL)
		return;
	w->mqtt->broker.retiring = true;
	w->mqtt->discover_at = (struct mono){ 0 };
}

/* Whether the worker's MQTT work in progress has ended, so that a hand-over can save its state.  It
 * does not wait for a client whose CONNECT is being delayed for reconnecting too often. */
bool
mqtt_is_settled(const struct worker *w)
{
	if (w->mqtt == NULL)
		return (true);
	if (w->closing.head != NULL || !mqtt_broker_is_settled(&w->mqtt->broker))
		return (false);
	for (uint32_t i = 0; i < w->conns.size; i++)
		if (connecting_at(w, i) != NULL && connecting_at(w, i)->state == CONN_AUTHENTICATING)
			return (false);
	return (true);
}

uint32_t
mqtt_close_unsettled(struct worker *w)
{
	uint32_t n;

	if (w->mqtt == NULL)
		return (0);
	mqtt_broker_run(mqtt_enter(w));
	n = mqtt_broker_close_unsettled(&w->mqtt->broker);
	for (uint32_t i = 0; i < w->conns.size; i++)
		if (connecting_at(w, i) != NULL) {
			conn_close(connecting_at(w, i), REASON_SHUTDOWN);
			n++;
		}
	return (n);
}

void
mqtt_halt(struct worker *w)
{
	if (w->mqtt != NULL)
		mqtt_broker_halt(mqtt_enter(w));
}

/* ---- packing ---- */

struct outbox {
	struct image_out *out;
	uint32_t worker;
};

static void
pack_request(void *ctx, const struct account *account, const struct mqtt_request *r)
{
	const struct outbox *o = ctx;

	image_put_mqtt_request(o->out, &(struct image_mqtt_request){ .worker = o->worker, .account = account->id,
	    .subject = r->subject, .reply = r->reply, .headers = r->headers, .payload = r->payload });
}

void
mqtt_pack_broker(const struct worker *w, struct image_out *out)
{
	const struct mqtt_tenant *t;

	if (w->mqtt == NULL)
		return;
	mqtt_requests_each(&w->mqtt->broker, pack_request, &(struct outbox){ out, w->index });
	SLIST_FOREACH(t, &w->mqtt->broker.tenants, link) {
		image_put_mqtt_tenant(out, &(struct image_mqtt_tenant){ .worker = w->index, .account = t->account->id });
		mqtt_tenant_pack(t, &(struct mqtt_packer){ mqtt_put_record, out });
	}
}

void
mqtt_pack(const struct shared *sh, struct image_out *out)
{
	if (sh->pub[0].worker->mqtt == NULL)
		return;
	image_put_mqtt(out, &(struct image_mqtt){ mqtt_home_key(sh->mqtt_siblings) });
	for (unsigned i = 0; i < sh->nworkers; i++)
		mqtt_pack_broker(sh->pub[i].worker, out);
}

/* ---- unpacking ---- */

static void
set_wall_clock(struct worker *w)
{
	w->wall_ns = w->now.ns + w->wall_offset_ns;
}

static int
start_brokers(struct shared *sh, const struct image_mqtt *r, struct err *e)
{
	if (sh->pub[0].worker->settings->o.mqtt_port == 0 || sh->pub[0].worker->mqtt != NULL)
		return (err_set(e, "this server has no use for it"));
	if (mqtt_set_home_key(sh->mqtt_siblings, r->home_key) != 0)
		return (err_set(e, "it is invalid"));
	for (unsigned i = 0; i < sh->nworkers; i++) {
		set_wall_clock(sh->pub[i].worker);
		if (mqtt_start(sh->pub[i].worker) != 0)
			return (err_set(e, "no memory"));
	}
	return (0);
}

/* Finds the MQTT state of account `id` on that worker.  Returns 0 or -1.  *t is NULL if the
 * account's hand-over records are to be ignored: a reload has removed it, or it is the system
 * account, which has no streams. */
static int
find_tenant(struct shared *sh, uint32_t worker, uint32_t id, struct mqtt_tenant **t, struct err *e)
{
	struct account *account = id == ACCOUNT_SYSTEM ? NULL : accounts_get(&sh->accounts, id);

	*t = NULL;
	if (worker >= sh->nworkers)
		return (err_set(e, "it is invalid"));
	if (account != NULL && (*t = mqtt_tenant_in(sh->pub[worker].worker, account)) == NULL)
		return (err_set(e, "no memory"));
	return (0);
}

static int
on_request(struct shared *sh, const struct image_mqtt_request *r, struct err *e)
{
	struct mqtt_tenant *t;

	if (find_tenant(sh, r->worker, r->account, &t, e) != 0)
		return (-1);
	if (t != NULL)
		mqtt_request_unpack(t, r);
	return (0);
}

int
mqtt_unpack(struct shared *sh, struct mqtt_tenant **current, const struct image_record *r, struct err *e)
{
	if (r->type == IMAGE_MQTT)
		return (start_brokers(sh, &r->mqtt, e));
	if (r->type == IMAGE_MQTT_TENANT)
		return (find_tenant(sh, r->mqtt_tenant.worker, r->mqtt_tenant.account, current, e));
	if (r->type == IMAGE_MQTT_REQUEST)
		return (on_request(sh, &r->mqtt_request, e));
	return (*current == NULL ? 0 : mqtt_tenant_unpack(*current, r->type, &r->mqtt_session, e));
}

void
mqtt_continue(struct worker *w)
{
	if (w->mqtt == NULL)
		return;
	set_wall_clock(w);
	mqtt_broker_continue(mqtt_enter(w));
}
