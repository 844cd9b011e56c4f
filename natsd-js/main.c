/*
 * natsd-js - JetStream.
 */
#include "config.h"

#include "common/crypto/library.h"
#include "common/hub/hub.h"
#include "natsd-js/service.h"

int
main(void)
{
	struct service *service = service_new();
	struct hub *hub = hub_new(&service_role, service); /* versions agreed, options, rings and store */

	crypto_begin();
	hub_confine(hub);	 /* the last wide rights are used; then the store only, no sockets */
	return (hub_run(hub)); /* HELLO, interest, SYNCED; resume at `released`; until STOP */
}
