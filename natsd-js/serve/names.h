/* names - short texts that stand for something: as nats-server makes them (jetstream-consumers.md 6 and 10). */
#ifndef NATSD_JS_SERVE_NAMES_H
#define NATSD_JS_SERVE_NAMES_H

#include <stdint.h>

#include "common/base/str.h"
#include "common/crypto/name_hash.h"

#define NAME_SHORT 9u /* with its end */

void name_make(char out[NAME_SHORT]);		  /* a random one */

#define NAME_LONG 23u
void name_unique(char out[NAME_LONG]); /* of an event */

uint64_t random_u64(void);

#endif
