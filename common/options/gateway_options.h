/*
 * gateway_options - the list `gateways` of the gateway block.  Only the front is told it.
 */
#ifndef COMMON_OPTIONS_GATEWAY_OPTIONS_H
#define COMMON_OPTIONS_GATEWAY_OPTIONS_H

#include "common/base/cursor.h"
#include "common/base/err.h"

#define GATEWAY_NAME_MAX 255u
#define GATEWAY_REMOTES_MAX 4096u /* configured and discovered */
#define GATEWAY_PING_INTERVAL_MAX_NS 15000000000LL

struct gateway_remote {
	char *name;
	char *urls;		 /* each followed by a line feed; they may hold passwords */
	struct tls_options *tls; /* NULL: that of the gateway block */
};

struct gateway_remotes { /* zeroed: empty */
	struct gateway_remote *at;
	size_t n;
};

/* gateway_name_valid - not empty or too long, and without blanks and control characters. */
bool gateway_name_valid(struct str);

/* gateway_remotes_add - appends an entry without TLS.  NULL: the reason.
 * gateway_remotes_find - the last entry of that name; NULL: none. */
struct gateway_remote *gateway_remotes_add(struct gateway_remotes *, struct str name,
    struct str urls, struct err *);
const struct gateway_remote *gateway_remotes_find(const struct gateway_remotes *, struct str name);
void gateway_remotes_free(struct gateway_remotes *);

/* Copy and decode append to the list, which is to be freed also after a failure.  0; -1. */
int gateway_remotes_copy(struct gateway_remotes *, const struct gateway_remotes *from, struct err *);
void gateway_remotes_encode(const struct gateway_remotes *, struct wr *);
int gateway_remotes_decode(struct gateway_remotes *, struct rd *, struct err *);

#endif
