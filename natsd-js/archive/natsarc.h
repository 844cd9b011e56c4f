/*
 * natsarc - the backup format of nats-server 2.15: a magic, then entries of the form
 *
 *	name length, time, sequence, header length, payload length (varints), name, headers, payload
 *
 * First "state.json", then "consumers/<name>" for each consumer, the messages with their subjects
 * as names, and an entry of all zeros.
 */
#ifndef NATSD_JS_ARCHIVE_NATSARC_H
#define NATSD_JS_ARCHIVE_NATSARC_H

#include "natsd-js/archive/stream_loader.h"

#define NATSARC_MAGIC STR("NATSARC1")
#define NATSARC_STATE STR("state.json")
#define NATSARC_CONSUMERS "consumers/"

struct natsarc { /* The state of reading an archive.  To begin, set `loader` and zero the rest. */
	struct loader *loader;
	bool has_state;
	uint64_t first_seq;
	int64_t consumers_left;
	struct saved_consumer *consumer; /* not NULL: its entry is partly read */
	struct saved_reading reading;
};

/* natsarc_step - loads the next archive entry from *in, and advances *in.  The caller must have
 * skipped the archive's magic number.  A consumer's entry may take several calls. */
enum result natsarc_step(struct natsarc *, struct str *in, struct err *);

/* natsarc_write - appends an entry, whose name is the subject.  -1: no memory. */
int natsarc_write(struct buf *, const struct store_message *);
int natsarc_write_head(struct buf *, const struct store_message *); /* the caller adds the payload */

#endif
