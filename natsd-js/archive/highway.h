/*
 * highway - HighwayHash-64, the checksum of nats-server's files.  Debian's library is C++.
 * https://github.com/google/highwayhash
 */
#ifndef NATSD_JS_ARCHIVE_HIGHWAY_H
#define NATSD_JS_ARCHIVE_HIGHWAY_H

#include <stdint.h>

#include "common/base/str.h"

struct highway_key {
	uint8_t bytes[32];
};

/* highway_key - as nats-server derives it: the SHA-256 of a name. */
struct highway_key highway_key(struct str name);

/* highway_hash - of the parts, as if they were one run of bytes. */
uint64_t highway_hash(const struct highway_key *, const struct str *parts, unsigned count);

#endif
