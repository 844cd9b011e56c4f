/*
 * The input arrives on an outbound and an inbound gateway, changing sides at each byte 0xfe.
 * Afterwards no interest may be left.
 */
#include "config.h"

#include <unistd.h>

#include "natsd-front/gateway/gateway.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/link_rig.h"

static struct conn *
open_gateway(struct gateways *all, struct remote_cluster *r, int *far_end)
{
	struct local_adopt socket = rig_socket(far_end);

	must(gateway_new(all, &socket, r));
	return (LIST_FIRST(&gateways_own(all)->conns)->link.conn);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct str input = { (const char *)data, size }, url = STR("127.0.0.1:1");
	struct shared *sh = rig_worker()->shared;
	struct conn *sides[2];
	int far_ends[2];
	struct err e;

	if (sh->gateways == NULL)
		must((sh->gateways = gateways_new(sh->links, &e)) != NULL);
	remote_clusters_discover(sh->gateways, STR("B"), &(struct json_strs){ &url, 1 });
	sides[0] = open_gateway(sh->gateways, remote_clusters_find(sh->gateways, STR("B")), &far_ends[0]);
	sides[1] = open_gateway(sh->gateways, NULL, &far_ends[1]);
	for (unsigned side = 0; input.n > 0; side ^= 1)
		rig_feed(sides[side], far_ends[side], str_cut(&input, '\xfe'));
	conn_close(sides[0], REASON_READ_ERROR);
	rig_close(sides[1], far_ends[1]);
	close(far_ends[0]);
	remote_clusters_free(sh->gateways);
	must(rig_subscriptions() == 0 && LIST_EMPTY(&gateways_own(sh->gateways)->conns));
	return (0);
}
