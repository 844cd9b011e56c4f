/*
 * hosting - makes this server's streams and consumers match their assignments.
 *
 *	hosting.c		creates, updates and deletes them
 *	adopt.c		those that the meta log did not create here
 *	orphans.c	copies that follow no assignment
 *	tombstones.h	the evidence on which such a copy is deleted
 */
#ifndef NATSD_JS_CLUSTER_HOSTING_H
#define NATSD_JS_CLUSTER_HOSTING_H

#include "natsd-js/cluster/cluster.h"

/* host_load_stream - js_stream_load, with its backups and replicas.  Also for a single server. */
struct js_stream *host_load_stream(struct js_account *, struct lane *, struct stream *);

void host_settle(struct timer *);
void host_count_consumers(struct asset *); /* of a stream, for its retention */
void host_account_changed(struct js_account *);
void host_prune_groups(struct cluster *); /* deletes the logs that nothing here refers to, once all is settled */
void host_retry(struct cluster *); /* the assets that this server could not host, if their time has come */
void host_register_strays(struct cluster *);

void switched_tend(struct cluster *); /* in each tick */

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
bool host_may_adopt(const struct asset *, const struct js_stream *);

/* ---- orphans.c ---- */

void orphans_untie_unserved(struct cluster *); /* while control->has_tied_streams */
void orphans_mark_untied(struct cluster *); /* the meta log was empty at the start; see replica_is_untied */

/* orphans_review - visits all replicas, which needs a meta log that has been current.  It confirms those with an
 * assignment, and withdraws the others.  orphans_review_in - the cluster's tick does that within this time. */
void orphans_review(struct cluster *);
void orphans_review_in(struct cluster *, int64_t ns);

void orphans_suspect(struct replica *stream); /* it follows no assignment; fine if that is known */
bool orphans_include(const struct js_stream *);

/* orphans_spare - an entry is about to delete the stream.  A copy that is already called an orphan outlasts that. */
void orphans_spare(const struct asset *stream);

/* orphans_may_adopt - the asset is assigned here, and takes over this stream of its name, which has a replica.
 * orphans_release - a slice of TENURE_ENDING.  RESULT_OK: neither the stream nor its consumers have a replica. */
bool orphans_may_adopt(const struct asset *, const struct js_stream *);
enum result orphans_release(struct js_stream *);

#endif
