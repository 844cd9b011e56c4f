/*
 * keys_file - the file `keys`.  It lists the id of each encryption key before any file uses the
 * key, says whether files may be compressed, and holds the format version of the whole store.
 *
 * Its contents are struct store_coding.  Once the store is open they change only under
 * store_shared.lock, and never on a thread that serves streams.
 */
#ifndef NATSD_JS_STORE_CORE_KEYS_FILE_H
#define NATSD_JS_STORE_CORE_KEYS_FILE_H

#include "natsd-js/store/core/owner.h"

/*
 * store_coding_open - checks that every encryption key that the store's files use was given.  Call
 * it after locking the store and before changing any file.
 *
 * keys_forget_old - ends a key rotation by dropping the store's record of the old keys.  Takes
 * store_shared.lock.  false: some file still uses an old key, is not encrypted yet, or cannot be
 * read.
 */
int store_coding_open(struct store *, struct err *);
bool keys_forget_old(struct store *);

/* keys_allow_packing - records that files may be compressed.  The thread that creates such a file
 * calls it beforehand.  Takes store_shared.lock. */
int keys_allow_packing(struct store *, struct err *);

/* keys_set_format - writes the store's format version durably, even on a full disk.  Takes
 * store_shared.lock.  After -1 the file has the old or the new version. */
int keys_set_format(struct store *, enum store_format, struct err *);

/*
 * keys_placeholder - builds in `bytes` contents for the file `keys` with which no release opens the
 * store.  They are used while data written on a full disk lies in the preallocated file `overflow`,
 * so that the store cannot be opened without that data (store/FORMAT, section 12).
 */
#define KEYS_FILE "keys"
struct str keys_placeholder(uint8_t bytes[static 32]);

#endif
