/*
 * keys_file - the file `keys`, which names every key before it seals a file, and says whether files may be compressed.
 *
 * Its contents are struct store_coding.  Once the store is open they change only under the lock that the owners
 * share, and never on an owner's thread.
 */
#ifndef NATSD_JS_STORE_CORE_KEYS_FILE_H
#define NATSD_JS_STORE_CORE_KEYS_FILE_H

#include "natsd-js/store/core/owner.h"

/* keys_load - -1 with ENOENT: there is none; EINVAL: it is damaged; ENOTSUP: it is of a later format.
 * keys_name - the id is the first in the file from now on. */
int keys_load(struct store *);
int keys_save(struct store *, struct err *);
int keys_name(struct store *, uint64_t id, struct err *);

/* keys_allow_packing - before a compressed file is made, on the thread that makes it.  Takes the lock. */
int keys_allow_packing(struct store *, struct err *);

#endif
