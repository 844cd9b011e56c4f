/*
 * When natsd replaces a nats-server in a cluster, it fetches its streams from the other members.
 * This file writes a marker file once all have arrived.  Without the marker, the natsd-store tool
 * does not remove the nats-server's files, which may be the only copy.
 */
#include "config.h"

#include "common/disk/disk_wait.h"
#include "common/disk/foreign_store.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/replica/replica.h"

/* Whether this server has all that it should hold of the asset.  This is stricter than /healthz,
 * which overlooks a stream that is new, unsupported or being restored. */
static bool
is_fetched(const struct asset *a)
{
	if (a->parent == NULL && asset_is_here(a) && (asset_replica(a) == NULL || asset_replica(a)->awaits_restore))
		return (false);
	return (report_asset_fault(a) == NULL);
}

/* Continues `walk` over the streams and consumers, checking that this server has a healthy copy of
 * each one assigned to it.  Returns true when the walk ends.  Returns false if the turn's slice is
 * used up, or if a copy is not ready, which restarts the walk. */
static bool
all_are_fetched(struct cluster *cl, struct name_walk *walk)
{
	while (!steps_spent()) {
		if (!catalog_walk(cl, walk))
			return (true);
		if (walk->depth > 1 && !is_fetched(walk->item[walk->depth - 1])) {
			walk->depth = 0; /* the next call starts from the beginning */
			break;
		}
	}
	return (false);
}

static void
record(struct disk *disk)
{
	struct err err;

	if (disk_replace(disk, DISK_ROOT, FOREIGN_FETCHED_NAME, "", 0, &err) == 0)
		log_info("JetStream has fetched the streams of the nats-server that it replaces");
	else
		log_warn("JetStream cannot record that it has fetched its streams: %s", err.text);
}

void
switched_check_streams_fetched(struct cluster *cl)
{
	struct control *c = cl->control;

	if (!cl->js->options->js_replaces || c->switched.is_recorded)
		return;
	if (report_meta_fault(cl) != NULL) {
		c->switched.walk.depth = 0;
	} else if (all_are_fetched(cl, &c->switched.walk)) {
		c->switched.is_recorded = true;
		DISK_WAIT("once after a switch", record(cl->js->lanes[STORAGE_FILE]->disk));
	}
}
