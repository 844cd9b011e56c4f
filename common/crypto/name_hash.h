/*
 * name_hash - the short hash of an account's or a server's name that nats-server puts into subjects.
 */
#ifndef COMMON_NAME_HASH_H
#define COMMON_NAME_HASH_H

#include "common/base/str.h"

#define NAME_HASH_CHARS 8
#define NAME_HASH_DIGITS "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

/* name_hash - `A` gives `NUmM6cRx`.  The result lies in out, terminated. */
struct str name_hash(struct str name, char out[NAME_HASH_CHARS + 1]);

#endif
