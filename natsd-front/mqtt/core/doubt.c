#include "config.h"

#include "natsd-front/mqtt/core/doubt.h"

#include "natsd-front/mqtt/core/env.h"

/* The shared counter MQTT_TALLY_TENANTS has the number of tenants in its low 32 bits, and that of
 * doubts (doubt.h) above them. */
#define DOUBT (INT64_C(1) << 32)

/* One addition counts both the tenant and its doubt (doubt.h), so that another worker never sees
 * the account's first tenant without it.  Later tenants take their doubt back. */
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
