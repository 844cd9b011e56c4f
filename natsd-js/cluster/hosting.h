/*
 * hosting - makes this server's streams and consumers match their assignments.
 *
 *	hosting.c	creates, updates and deletes them
 *	adopt.c		handles streams that the meta log did not create, such as restored ones
 *	orphans.c	takes a local stream out of service if it has no assignment
 *	tombstones.h	records that a stream was deleted or moved, so its copy may be deleted
 */
#ifndef NATSD_JS_CLUSTER_HOSTING_H
#define NATSD_JS_CLUSTER_HOSTING_H

#include "natsd-js/cluster/cluster.h"

/* host_load_stream - loads a stored stream (js_stream_load), and sets up its backup and replica
 * state.  Also used without a cluster. */
struct js_stream *host_load_stream(struct js_account *, struct lane *, struct stream *);

void host_settle(struct timer *);
/* host_count_consumers - records whether the stream has all its consumers on this server, which
 * retention needs to know. */
void host_count_consumers(struct asset *);
void host_account_changed(struct js_account *);
/* host_prune_groups - deletes the Raft logs that nothing here uses.  Does nothing while assignments
 * remain to be carried out. */
void host_prune_groups(struct cluster *);
/* host_retry - queues the assets that this server failed to host, once their `retry_at` has
 * come. */
void host_retry(struct cluster *);
void host_register_strays(struct cluster *);

/* switched_check_streams_fetched - if this server has replaced a nats-server, checks whether it has
 * fetched all its streams from the other members, and records that on disk.  Called
 * periodically. */
void switched_check_streams_fetched(struct cluster *);

/* host_delete_orphan - deletes a local stream that has no assignment.  Returns 0, or -1 with the
 * reason in the api_failure. */
int host_delete_orphan(struct js_stream *, struct api_failure *);

/* host_restore - receives the stream's backup or, if that fails, asks for the assignment's removal.
 * It is not called again once the stream exists.
 * host_cancel_restore - aborts the restore because the assignment is removed. */
enum result host_restore(struct asset *, struct js_account *);
void host_cancel_restore(struct asset *);
void host_restore_consumer(struct js_consumer *, const struct assignment *);

/* host_restore_awaits - whether the reply to a restore still has to wait for this consumer to get its
 * assignment or its replicas. */
bool host_restore_awaits(const struct js_consumer *);

/* host_adopt - makes an existing local stream the first copy of the assigned one.  Returns false if
 * the assignment does not allow that, as when other servers would start with different contents. */
bool host_adopt(struct asset *, struct js_stream *);
bool host_may_adopt(const struct asset *, const struct js_stream *);

/* ---- orphans.c ---- */

/* orphans_mark_unloaded - records the loss of the meta log in the streams that are not loaded.  To
 * be repeated while control->has_unmarked_streams is set. */
void orphans_mark_unloaded(struct cluster *);
/* orphans_mark_meta_loss - when the meta log is empty at startup, records in every local stream
 * that the log which assigned it is lost.  That protects the stream from deletion
 * (replica_lost_meta_log). */
void orphans_mark_meta_loss(struct cluster *);

/* orphans_review - checks all local replicas against the assignments: those with one may serve, and
 * the others are taken out of service.  Call it only after this server has caught up with the meta
 * log once.
 * orphans_review_in - schedules orphans_review within `ns`. */
void orphans_review(struct cluster *);
void orphans_review_in(struct cluster *, int64_t ns);

/* orphans_suspect - takes a stream without an assignment out of service, and asks the other servers
 * whether it was deleted.  May be called repeatedly. */
void orphans_suspect(struct replica *stream);
bool orphans_include(const struct js_stream *);

/* orphans_exempt_from_deletion - called before a meta log entry deletes the stream.  A local copy that is already
 * declared an orphan (kept on disk, but out of service) survives the deletion. */
void orphans_exempt_from_deletion(const struct asset *stream);

/* orphans_may_adopt - whether a stream newly assigned here may take over the data of an orphan, an
 * unassigned local stream of the same name.
 * orphans_release - removes the Raft logs and replica records of an orphan and its consumers, over
 * several turns, and keeps their data.  Returns RESULT_OK when none is left. */
bool orphans_may_adopt(const struct asset *, const struct js_stream *);
enum result orphans_release(struct js_stream *);

#endif
