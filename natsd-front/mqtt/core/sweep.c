/* Scans the stored MQTT sessions in the background.  In its JetStream requests (struct mqtt_call),
 * `tag` is the next stream sequence to read, and `seq` tells which scan made the request
 * (tenant->sweeps). */
#include "config.h"

#include "natsd-front/mqtt/core/sweep.h"

#include "natsd-front/mqtt/core/doubt.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/session_record.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/expiry.h"
#include "natsd-front/mqtt/core/session.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

static void sweep_from(struct mqtt_tenant *, uint64_t seq);

static bool
needs_review(struct mqtt_tenant *t, struct json_value record)
{
	if (mqtt_record_is_foreign(t, record))
		return (false);
	return (pick(record, "clean").kind != JSON_NULL || pick(record, "expiry").kind != JSON_NULL ||
	    pick(record, "will").kind != JSON_NULL || pick(record, "options").kind != JSON_NULL ||
	    mqtt_owner_is_gone(t, mqtt_record_owner(t, record), (int64_t)mqtt_json_number(record, "issued")));
}

static void
review(struct mqtt_tenant *t, struct str id)
{
	mqtt_doubts_add(t, 1);
	if (t->broker->env->is_home(t->broker, id)) {
		mqtt_session_review(t, id.p);
	} else if (t->broker->env->pass_review(t, id.p) != 0) {
		mqtt_doubt_until_swept(t);
		mqtt_doubts_add(t, -1);
	}
}

/* Ends a scan of the account's stored sessions.  If it read them all without a failure, clears the
 * mark that sessions may be missing from memory.  Otherwise t->swept is left false, so that the
 * scan is repeated, for example at the next CONNECT. */
static void
end_sweep(struct mqtt_tenant *t, bool has_read_all)
{
	t->swept &= has_read_all;
	if (!t->swept || !t->has_doubt)
		return;
	t->has_doubt = false;
	mqtt_doubts_add(t, -1);
}

static void
on_swept(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = 0;
	struct json_value record;
	struct str id;

	if (call->seq != call->tenant->sweeps || call->tenant->broker->retiring)
		return;
	record = mqtt_stored_json(call->tenant, r->json, &seq);
	id = mqtt_json_text(call->tenant, record, "id");
	if (id.n > 0 && mqtt_is_client_id(id, true) && needs_review(call->tenant, record))
		review(call->tenant, id);
	if (seq >= call->tag && !call->tenant->broker->scratch.failed)
		sweep_from(call->tenant, seq + 1);
	else
		end_sweep(call->tenant, r->code == MQTT_JS_NO_MESSAGE);
}

static void
sweep_from(struct mqtt_tenant *t, uint64_t seq)
{
	if (!t->broker->stopping)
		mqtt_get_next(t, MQTT_SESSIONS, ">", seq, &(struct mqtt_call){ .done = on_swept,
		    .tag = seq, .seq = t->sweeps, .background = true });
}

void
mqtt_sweep(struct mqtt_tenant *t)
{
	t->sweep_due = false;
	if (t->swept)
		return;
	t->swept = true;
	t->sweeps++;
	sweep_from(t, 1);
}

/* ---- disconnected members of shared subscriptions; call->tag is the session's key ---- */

/*
 * Compares a disconnected session in memory with the stored one in the reply, and reloads it if the
 * stored one is newer or gone.  Needless reloads are avoided, since a failed one drops the session
 * from its shared subscriptions.
 */
static void
on_compared(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	const struct mqtt_broker *b = call->tenant->broker;
	const struct mqtt_session *s = id_table_get(&call->tenant->sessions, call->tag);

	if (s != NULL && !b->stopping && !b->retiring &&
	    (r->code == MQTT_JS_NO_MESSAGE || mqtt_json_number(pick(r->json, "message"), "seq") > s->seq))
		review(call->tenant, str_of(s->id));
}

void
mqtt_sweep_members(struct mqtt_tenant *t)
{
	const struct mqtt_session *s;

	if (!mqtt_has_peers(t) || t->shares.count == 0)
		return;
	for (size_t at = 0; (s = id_table_next(&t->sessions, &at)) != NULL;)
		if (s->shared > 0 && s->device == NULL)
			mqtt_sessions_get(t, s->hash, "", &(struct mqtt_call){ .done = on_compared,
			    .tag = mqtt_hash_key(str_of(s->id)), .background = true });
}
