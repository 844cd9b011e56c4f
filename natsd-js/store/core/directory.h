/*
 * directory - opens a store's directory, and sets up one struct store for each thread and the state
 * that they share.  Call the functions in the order given here.
 */
#ifndef NATSD_JS_STORE_CORE_DIRECTORY_H
#define NATSD_JS_STORE_CORE_DIRECTORY_H

#include "natsd-js/store/core/owner.h"

/*
 * A store's directory is served by one struct store per thread.
 *
 * directory_new - allocates the state that those stores share.  NULL: no memory.
 *
 * directory_add_owner - adds one of the `count` stores; it is freed with the shared state.
 *
 * directory_open - opens the folders, locks the directory and checks the encryption keys.
 *
 * directory_identify - gives all the stores the directory's id, as read from the catalogue file or
 * the journal.
 */
struct store_shared *directory_new(struct disk *below, const struct store_options *);
int directory_add_owner(struct store_shared *, struct store *, const struct store_options *, unsigned count);
int directory_open(struct store *first, struct err *);
void directory_identify(struct store_shared *, uint64_t id);
int directory_open_journal(struct store_shared *, const struct journal_options *, const struct journal_replay *,
    struct err *);
int directory_open_writer(struct store *, struct err *);
void directory_free(struct store_shared *);

/* directory_has_index_files - whether the subject index folder of thread number `owner` has files
 * or is unreadable.  That thread need not exist.  Callable from any thread. */
bool directory_has_index_files(const struct store *, unsigned owner);

#endif
