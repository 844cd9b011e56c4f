/*
 * The input arrives on a route of a real worker, in reads that end at each byte 0xfd.  Afterwards no
 * interest and no member may be left.  The event loop never runs, so no address is dialled.
 */
#include "config.h"

#include "natsd-front/base/cluster_name.h"
#include "natsd-front/route/route.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/link_rig.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct worker *w = rig_worker();
	int far_end;
	struct local_adopt socket = rig_socket(&far_end);
	struct route *r;

	cluster_name_adopt(STR("c"), true);
	must((r = route_new(w->shared->cluster, &socket, NULL)) != NULL);
	rig_feed(route_conn(r), far_end, (struct str){ (const char *)data, size });
	rig_close(route_conn(r), far_end);
	targets_free(w->shared->cluster);
	must(rig_subscriptions() == 0 && cluster_servers(w->shared->cluster) == NULL);
	return (0);
}
