/*
 * list - changes to the list of a stream's blocks.  Unless it gives a reason, a result of -1 means no memory.
 */
#ifndef NATSD_JS_STORE_BLOCK_LIST_H
#define NATSD_JS_STORE_BLOCK_LIST_H

#include "natsd-js/store/block/block.h"

/*
 * blocks_reserve - makes room for the removal of any blocks, so that the next three calls cannot fail.
 * stream_forget_empty - removes the sealed blocks without live messages.
 * blocks_drop_oldest - removes the first n blocks.
 * blocks_truncate - ends the stream at `last`.  The messages above it must be dead.
 * stream_drop_empty - is blocks_reserve and stream_forget_empty.
 * stream_apply_advance - uses up the sequences up to `last`, without messages.
 * blocks_replace - puts a copy in the place of `count` blocks.  Messages that the copy lacks are lost.
 */
int blocks_reserve(struct stream *);
void stream_forget_empty(struct stream *);
void blocks_drop_oldest(struct stream *, uint32_t n);
void blocks_truncate(struct stream *, uint64_t last);
int stream_drop_empty(struct stream *);
int stream_apply_advance(struct stream *, uint64_t last);
int blocks_replace(struct stream *, uint32_t at, uint32_t count, struct block *to);

/* erasure_prepare - finds the places of a live message.
 * erasure_confirm - that message was removed, so the next checkpoint overwrites it. */
int erasure_prepare(struct block *, uint64_t seq, struct err *);
void erasure_confirm(struct stream *);

/* blocks_add_up - takes the stream's counts from its blocks.
 * blocks_forget - empties the list, and leaves the files alone. */
void blocks_add_up(struct stream *);
void blocks_forget(struct stream *);
void block_list_free(struct stream *);

/* list_load.c */
/*
 * blocks_load - adds or updates the block that an entry of the state file describes, with its pairs of dead numbers.
 * blocks_load_gone - the state file says that this block is gone.  Its file may still be there.
 * blocks_load_removed - the state file says that these sequences are in no block.
 * blocks_order - sorts the loaded blocks by sequence, and ends each before the next.
 */
int blocks_load(struct stream *, const struct block *read, struct rd *dead);
int blocks_load_gone(struct stream *, uint32_t number, bool keep);
int blocks_load_removed(struct stream *, uint64_t first, uint64_t last);
void blocks_order(struct stream *);

/*
 * blocks_use_number - new blocks get higher numbers.
 * blocks_keep_payloads - the journal names payloads in that file.  The replay puts them into other blocks, but the file
 *   has their only durable copy.  So it is not written again, and stays until a checkpoint succeeds, even if its block is emptied.
 * block_found_strays - the block's file has messages that no state names.  NULL is fine.
 * block_found_file - a file has the block's number.  A new block will replace it.
 * gone_found_file - returns whether that file is of a block that is gone.
 * gone_keep_found - forgets the gone blocks that need nothing more.
 */
void blocks_use_number(struct stream *, uint32_t number);
int blocks_keep_payloads(struct stream *, uint32_t number);
void block_found_strays(struct block *);
void block_found_file(struct block *);
bool gone_found_file(struct stream *, uint32_t number);
void gone_keep_found(struct stream *);

#endif
