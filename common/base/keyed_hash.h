/*
 * keyed_hash - for hash tables whose keys come from the network.  It depends on a secret that is
 * drawn once in each process, so nobody can prepare keys that collide.  Any thread.
 */
#ifndef NATSD_COMMON_BASE_KEYED_HASH_H
#define NATSD_COMMON_BASE_KEYED_HASH_H

#include <stdint.h>

#include "common/base/str.h"

uint64_t keyed_hash(struct str);

#endif
