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

/* Largest accepted size of a message block or index file in nats-server's format. */
#define BLOCKS_FILE_MAX ((size_t)256 << 20)

struct blocks { /* reads nats-server's block files; to initialize it, zero it and set `loader` */
	struct loader *loader;
	uint32_t number;
	struct highway_key key;
	/* The unread bytes of the current block.  They lie in the caller's buffer or, if
	 * decompressed, in `unpacked`. */
	struct str rest;
	struct buf unpacked;
	struct seqset deleted; /* sequences that nats-server's index file lists as deleted */
	uint32_t idx_number;   /* the block whose deleted sequences are in idx_deleted */
	struct seqset idx_deleted;
	/* The archive's index came after a block, so messages that it lists as deleted may have
	 * been stored and must be removed. */
	bool index_late;
	size_t deleted_done;   /* ranges that blocks_finish has removed */
	/* The last error was damage within one block file, so the caller may go on with the next
	 * file. */
	bool damaged;
};

/* blocks_number - returns the block number in a file name of the form "<number><suffix>"; 0 for any
 * other name. */
uint32_t blocks_number(struct str name, struct str suffix);

/*
 * These read nats-server's file index.db.
 *
 * blocks_index_body - returns `file` without its final checksum; STR_NONE if the checksum is wrong.
 *
 * blocks_read_index - parses the body, which the caller has decrypted.  -1: it is damaged, and is
 * ignored.
 *
 * blocks_index_is_newer - whether the body has a format version that this reader does not know.
 */
struct str blocks_index_body(struct str stream, struct str file);
int blocks_read_index(struct blocks *, struct str body, struct err *);
bool blocks_index_is_newer(struct str body);

/* blocks_read_idx - reads which messages of a block are deleted from `body`, the decrypted content
 * of nats-server's file <number>.idx.  -1: the file is damaged, and deletions may be missed. */
int blocks_read_idx(struct blocks *, uint32_t number, struct str body, struct err *);

/* blocks_open - starts reading a nats-server block file.  `file` is its decrypted content, and must
 * stay valid until the last blocks_step().  Returns 0, or -1 on error. */
int blocks_open(struct blocks *, uint32_t number, struct str file, struct err *);

/* blocks_step - loads the next record of the open block file.  RESULT_AGAIN: call it again.
 * RESULT_OK: no record is left. */
enum result blocks_step(struct blocks *, struct err *);
enum result blocks_finish(struct blocks *, struct err *);
void blocks_free(struct blocks *);

#endif
