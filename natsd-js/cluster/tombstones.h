/*
 * tombstones - the only evidence on which a server deletes its copy of a stream.
 *
 * A stream's absence from a snapshot of the meta log does not prove that it was deleted.  That log
 * may never have had the stream: the Raft state may have been removed, restored from an older disk,
 * or be another cluster's.  So a tombstone is made only for a committed entry, or for a snapshot
 * that is proven to continue this server's log.  It is a hash that records one of two facts:
 *
 *	deletion	the stream was deleted
 *	departure	a server was dropped from the stream's group; it deletes its copy once
 *			the stream's leader shows that it has all the messages
 *
 * Every server keeps the tombstones of all streams, and confirms them to a server that has missed
 * the log entry.
 */
#ifndef NATSD_JS_CLUSTER_TOMBSTONES_H
#define NATSD_JS_CLUSTER_TOMBSTONES_H

#include "natsd-js/catalog/catalog.h"

struct replica;

struct tombstones {
	/* The newest tombstones: hashes that each record a stream's deletion or its move off a
	 * server.  The store keeps only the last STORE_TOMBSTONES on disk; this set has room for
	 * more, but is only in memory. */
	struct id_table recent;
	struct fifo order; /* the tombstones of `recent` as u64, oldest first */
	/* Number of the store checkpoint after which all records of deleted and moved streams are
	 * durable. */
	uint64_t cut;
	struct call question;
};

void tombstones_start(struct cluster *);
void tombstones_free(struct cluster *);

/* Record that the stream is deleted, or that its new assignment `next` drops servers, so that the
 * obsolete copies may be deleted.  Called before the committed entry changes the assignment. */
void tombstones_record_deletion(const struct asset *stream);
void tombstones_record_change(const struct asset *stream, const struct assignment *next);

/* tombstones_record_arrivals - for each server that the assignment `next` adds to the stream,
 * erases any record (tombstone) that the server has left the stream earlier.  That record could get
 * the server's new copy deleted.  Called for assignments from both entries and snapshots of the
 * meta log. */
void tombstones_record_arrivals(const struct asset *stream, const struct assignment *next);

/* tombstones_deletion_reason - why a stream's copy without an assignment may be deleted, as text for the
 * log; NULL if this server has no evidence.
 * tombstones_ask - asks the other servers for such evidence.  A reply has the copy judged again. */
const char *tombstones_deletion_reason(const struct replica *);
/* tombstones_show_move - whether it is recorded that this server has left the group of this copy. */
bool tombstones_show_move(const struct replica *);
void tombstones_ask(struct replica *);

#endif
