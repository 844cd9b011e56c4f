/*
 * address - "host:port" in texts, split and refused as Go's net and strconv packages do.
 */
#ifndef COMMON_ADDRESS_H
#define COMMON_ADDRESS_H

#include <stdint.h>

#include "common/base/err.h"
#include "common/base/str.h"

/* address_split - "host:port" and "[host]:port"; both parts may be empty and point into text.
 * 0; -1 with Go's reason. */
int address_split(struct str text, struct str *host, struct str *port, struct err *);

/* address_number - decimal digits behind an optional sign.  0; -1 with Go's reason. */
int address_number(struct str text, int64_t *number, struct err *);

/*
 * address_told - what "host[:port]" says that others shall be told instead of where a socket listens;
 * no port, 0 and -1 mean the one that is listened on.  *host points into text, which is not empty.
 * 0; -1 with Go's reason.
 */
int address_told(struct str text, int64_t listening, struct str *host, int64_t *port, struct err *);

#endif
