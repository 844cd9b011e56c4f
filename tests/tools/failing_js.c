/* failing_js - a natsd-js that passes the trial of restart-js and then fails to start. */
#include "config.h"

#include "common/hub/hub.h"

int
main(void)
{
	static const struct hub_role role = { .role = ROLE_JS };

	fatal("failing_js gives up in run %u", hub_life(hub_new(&role, NULL)));
}
