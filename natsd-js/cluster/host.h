/*
 * host - makes this server's streams and consumers match their assignments.
 *
 *	host.c		creates, updates and deletes them
 *	adopt.c		those that the meta log did not create here
 *	tombstones.c	those whose deletion this server has missed
 */
#ifndef NATSD_JS_CLUSTER_HOST_H
#define NATSD_JS_CLUSTER_HOST_H

#include "natsd-js/cluster/cluster.h"

/* host_load_stream - js_stream_load, with its backups and replicas.  Also for a single server. */
struct js_stream *host_load_stream(struct js_account *, struct lane *, struct stream *);

void host_settle(struct timer *);
void host_count_consumers(struct asset *); /* of a stream, for its retention */
void host_account_changed(struct js_account *);
void host_retire_orphans(struct cluster *);
bool host_remove_consumer(const struct replica *); /* that has no asset; false: it may not have been deleted */
void host_prune_groups(struct cluster *); /* deletes the logs that nothing here refers to, once all is settled */
void host_retry(struct cluster *); /* the assets that this server could not host, if their time has come */
void host_register_strays(struct cluster *);

void tombstones_start(struct cluster *);
void tombstones_add(const struct asset *stream); /* its assignment is about to be removed */
void tombstones_ask(struct cluster *);		 /* about the orphans, if there are any */

int host_delete_orphan(struct js_stream *, struct api_failure *); /* 0; -1 */

/* host_restore - receives the stream's backup or, if that fails, has the assignment removed.  It is
 * not called again once the stream has appeared.  host_cancel_restore - its assignment is removed. */
enum result host_restore(struct asset *, struct js_account *);
void host_cancel_restore(struct asset *);
void host_restore_consumer(struct js_consumer *, const struct assignment *);

/* host_is_spreading - the restored consumer lacks an assignment or replicas, which the reply has to wait for. */
bool host_is_spreading(const struct js_consumer *);

/* host_adopt - the stream becomes the asset's first copy.  false: it would differ from the others. */
bool host_adopt(struct asset *, struct js_stream *);

#endif
