/*
 * directory - makes struct store_shared, and gives its owners their options and handles.  The calls come in this order.
 */
#ifndef NATSD_JS_STORE_CORE_DIRECTORY_H
#define NATSD_JS_STORE_CORE_DIRECTORY_H

#include "natsd-js/store/core/owner.h"

/*
 * directory_new - NULL: no memory.
 * directory_add_owner - the allocated store becomes one of `count` owners, and is freed with the directory.
 * directory_open - the first owner opens the folders, takes the lock and checks the keys.
 * directory_identify - the catalogue has this id.  Without a catalogue, the journal gives one.
 */
struct store_shared *directory_new(struct disk *below, const struct store_options *);
int directory_add_owner(struct store_shared *, struct store *, const struct store_options *, unsigned count);
int directory_open(struct store *first, struct err *);
void directory_identify(struct store_shared *, uint64_t id);
int directory_open_journal(struct store_shared *, const struct journal_options *, const struct journal_replay *,
    struct err *);
int directory_open_writer(struct store *, struct err *);
void directory_free(struct store_shared *);

/* directory_has_index_files - the index folder of this owner, who need not exist, has files or cannot be read.  Any thread. */
bool directory_has_index_files(const struct store *, unsigned owner);

#endif
