/*
 * keys_file - the file `keys`, which names every key before it seals a file, and says whether files may be compressed.
 * It also has the format of the whole store.
 *
 * Its contents are struct store_coding.  Once the store is open they change only under the lock that the owners
 * share, and never on an owner's thread.
 */
#ifndef NATSD_JS_STORE_CORE_KEYS_FILE_H
#define NATSD_JS_STORE_CORE_KEYS_FILE_H

#include "natsd-js/store/core/owner.h"

/* store_coding_open - checks that all keys are there, once the store is locked and before anything changes.
 * keys_forget_old - ends a rotation.  false: some file still has an old key, lacks the current one, or cannot be
 *	read.  Takes the lock. */
int store_coding_open(struct store *, struct err *);
bool keys_forget_old(struct store *);

/* keys_allow_packing - before a compressed file is made, on the thread that makes it.  Takes the lock. */
int keys_allow_packing(struct store *, struct err *);

/* keys_set_format - durably, also on a full disk.  Takes the lock.  0; -1: the file has either format. */
int keys_set_format(struct store *, enum store_format, struct err *);

/* keys_refusal - a file `keys` that every release refuses, for while the reserve is in use (FORMAT, section 12).  It lies in `bytes`. */
#define KEYS_FILE "keys"
struct str keys_refusal(uint8_t bytes[static 32]);

#endif
