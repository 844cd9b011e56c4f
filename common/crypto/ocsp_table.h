/*
 * ocsp_table - OCSP responses by the SHA-256 fingerprint of their certificate.
 *
 * A full table gives up arbitrary entries, but no revocation.  A zeroed table is empty.
 */
#ifndef COMMON_CRYPTO_OCSP_TABLE_H
#define COMMON_CRYPTO_OCSP_TABLE_H

#include <openssl/ocsp.h>

#include "common/base/name_list.h"

#define OCSP_FINGERPRINT_BYTES 32u
#define OCSP_RESPONSE_MAX 65535u /* what fits into a handshake */
#define OCSP_TABLE_BYTES ((size_t)128 << 20)

struct ocsp_answer {
	int status;			  /* V_OCSP_CERTSTATUS_* */
	int64_t this_update, next_update; /* seconds since the epoch; 0: there is no next update */
};

struct ocsp_entry {
	uint8_t fingerprint[OCSP_FINGERPRINT_BYTES];
	struct ocsp_answer answer;
	bool verified; /* else the answer is only what the response claims */
	struct str der;
};

struct ocsp_table {
	struct name_list entries;
	size_t bytes;
	uint32_t by_status[V_OCSP_CERTSTATUS_UNKNOWN + 1];
};

static inline struct str
ocsp_key(const uint8_t *fingerprint)
{
	return ((struct str){ (const char *)fingerprint, OCSP_FINGERPRINT_BYTES });
}

/* ocsp_answer_read - false: it is NULL or malformed. */
bool ocsp_answer_read(OCSP_SINGLERESP *, struct ocsp_answer *);

/* ocsp_table_put - adds or replaces an entry.  verified: its answer; NULL: not checked yet.
 * NULL: a malformed response, or no room. */
const struct ocsp_entry *ocsp_table_put(struct ocsp_table *, const uint8_t *fingerprint,
    struct str der, const struct ocsp_answer *verified);
const struct ocsp_entry *ocsp_table_find(const struct ocsp_table *, const uint8_t *fingerprint);
void ocsp_table_remove(struct ocsp_table *, const uint8_t *fingerprint); /* a missing one is fine */
void ocsp_table_free(struct ocsp_table *);				 /* leaves it empty */

#endif
