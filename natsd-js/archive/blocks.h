/*
 * blocks - the messages in the block files of one nats-server stream, from its directory or from a
 * tar backup.
 *
 *	blocks_read_index(&b, body, &err);		optional, at any time before blocks_finish
 *	blocks_read_idx(&b, number, body, &err);	optional, just before its block
 *	blocks_open(&b, number, file, &err);		each file, in the order of their numbers
 *	while (blocks_step(&b, &err) == RESULT_AGAIN) ...
 *	while (blocks_finish(&b, &err) == RESULT_AGAIN) ...
 *
 * A message is gone if a later tombstone, the index or its block's .idx file (nats-server 2.9) says
 * so.  Removals by limits leave no tombstone, so without a current index the stream's limits have to
 * be applied afterwards.
 */
#ifndef NATSD_JS_ARCHIVE_BLOCKS_H
#define NATSD_JS_ARCHIVE_BLOCKS_H

#include "natsd-js/archive/highway.h"
#include "natsd-js/archive/stream_loader.h"
#include "natsd-js/store/base/seqset.h"

#define BLOCKS_FILE_MAX ((size_t)256 << 20) /* of a block or of the index */

struct blocks { /* zeroed, but for the first member */
	struct loader *loader;
	uint32_t number;
	struct highway_key key;
	struct str rest; /* of the open block; borrowed from the caller, or in `unpacked` */
	struct buf unpacked;
	struct seqset deleted; /* according to the index */
	uint32_t idx_number;   /* of the block that idx_deleted is about */
	struct seqset idx_deleted;
	bool index_late;       /* it came after a block, so those messages were stored */
	size_t deleted_done;   /* ranges that blocks_finish has removed */
	bool damaged;	       /* the last failure was this block's alone: the next can be opened */
};

/* blocks_number - of a file named "<number><suffix>"; 0: it has another name. */
uint32_t blocks_number(struct str name, struct str suffix);

/* blocks_index_body - index.db without its checksum; p is NULL if that is wrong.
 * blocks_read_index - that body, decrypted.  -1: it is damaged, and is ignored.
 * blocks_index_is_newer - that body has a version which this reader does not know. */
struct str blocks_index_body(struct str stream, struct str file);
int blocks_read_index(struct blocks *, struct str body, struct err *);
bool blocks_index_is_newer(struct str body);

/* blocks_read_idx - the decrypted <number>.idx.  -1: it is damaged, and deletions may be missed. */
int blocks_read_idx(struct blocks *, uint32_t number, struct str body, struct err *);

/* blocks_open - the decrypted bytes of a file, which must stay until its last step.  0, -1. */
int blocks_open(struct blocks *, uint32_t number, struct str file, struct err *);

enum result blocks_step(struct blocks *, struct err *); /* one record */
enum result blocks_finish(struct blocks *, struct err *);
void blocks_free(struct blocks *);

#endif
