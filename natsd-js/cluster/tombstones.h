/*
 * tombstones - the only evidence on which a server deletes its copy of a stream.
 *
 * A snapshot of the meta log by itself cannot tell a deleted stream from one that its history never had: the
 * Raft state may have been removed, restored from an older disk, or be another cluster's.  So only
 * a committed entry leaves a tombstone, or a snapshot that is proven to continue this server's log.
 * A tombstone is a number that stands for one of two facts about one stream:
 *
 *	deletion	the stream was deleted
 *	departure	its group has dropped one server.  That copy goes once the leader shows that it has all
 *
 * Every server keeps those of all streams, and confirms them to a server that has missed the entry.
 */
#ifndef NATSD_JS_CLUSTER_TOMBSTONES_H
#define NATSD_JS_CLUSTER_TOMBSTONES_H

#include "natsd-js/catalog/catalog.h"

struct replica;

struct tombstones {
	/* The set of tombstones, hashes that record a stream's deletion or its move off a server.
	 * It holds more than the store does, but is lost when this process ends. */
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

/* tombstones_record_arrivals - erases any record that the servers which `next` adds have left the
 * stream earlier, since it could get their new copies deleted.  Called for entries and for
 * snapshots. */
void tombstones_record_arrivals(const struct asset *stream, const struct assignment *next);

/* tombstones_deletion_reason - why a stream's copy without an assignment may be deleted, as text for the
 * log; NULL if this server has no evidence.
 * tombstones_ask - asks the other servers for such evidence.  A reply has the copy judged again. */
const char *tombstones_deletion_reason(const struct replica *);
void tombstones_ask(struct replica *);

#endif
