#include "config.h"

#include "natsd-front/mqtt/core/doubt.h"

#include "natsd-front/mqtt/core/env.h"

/*
 * Each account has one counter for all workers, MQTT_TALLY_TENANTS.  Its low 32 bits count the
 * workers that use the account.  The bits above count doubts: reasons why a stored session may be
 * missing from memory.
 */
#define DOUBT (INT64_C(1) << 32)

/*
 * Registers this worker as using the account for MQTT, in a counter that all workers share.  The
 * counter's low bits count workers; its high bits, in units of DOUBT, count reasons why stored
 * sessions may be missing from memory.
 *
 * The first worker must add one such reason, since no session is loaded yet.  So that nobody sees
 * the account in use without it, every worker adds both in one atomic step, and all but the first
 * subtract DOUBT again.
 */
int
mqtt_doubts_init(struct mqtt_tenant *t)
{
	int64_t sum = mqtt_tally(t, MQTT_TALLY_TENANTS, DOUBT + 1);

	if (sum < 0)
		return (-1);
	t->has_doubt = sum % DOUBT == 1;
	if (!t->has_doubt)
		mqtt_doubts_add(t, -1);
	return (0);
}

bool
mqtt_has_doubts(const struct mqtt_tenant *t)
{
	return (mqtt_tally(t, MQTT_TALLY_TENANTS, 0) >= DOUBT);
}

void
mqtt_doubts_add(const struct mqtt_tenant *t, int64_t delta)
{
	if (delta != 0)
		(void)mqtt_tally(t, MQTT_TALLY_TENANTS, delta * DOUBT);
}

void
mqtt_doubt_until_swept(struct mqtt_tenant *t)
{
	if (!t->has_doubt)
		mqtt_doubts_add(t, 1);
	t->has_doubt = true;
	t->swept = false;
}
