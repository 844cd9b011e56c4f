/*
 * cache - the OCSP responses about peers, and the staples.  The keeper gets a copy of each change,
 * saves them, and hands them to the next front.  Lookups never wait for it.  Main thread.
 */
#ifndef FRONT_OCSP_CACHE_H
#define FRONT_OCSP_CACHE_H

#include "common/options/options.h"
#include "natsd-front/ocsp/query.h"

struct bufferevent;
struct shared;

struct ocsp_cache {
	struct shared *shared;
	void (*loaded)(void *ctx); /* a keeper has sent all that it has */
	void *ctx;

	struct ocsp_table table, staples;
	struct bufferevent *keeper; /* NULL: away */
	bool enabled, preserve_revoked;
};

/* ocsp_cache_configure - at the start and after each reload. */
void ocsp_cache_configure(struct ocsp_cache *, const struct options *);
void ocsp_cache_free(struct ocsp_cache *);

/* ocsp_cache_keeper - a socket to a new keeper process; takes it over. */
void ocsp_cache_keeper(struct ocsp_cache *, struct event_base *, int fd);

/* ocsp_cache_get - a verified, current answer, or NULL.  *was_revoked: by an expired one. */
const struct ocsp_answer *ocsp_cache_get(struct ocsp_cache *, const uint8_t *fingerprint,
    const struct ocsp_question *, bool *was_revoked);
void ocsp_cache_put(struct ocsp_cache *, const uint8_t *fingerprint, const struct ocsp_result *);

/* ocsp_cache_get_staple - the latest response for a certificate of ours, unverified; or empty. */
struct str ocsp_cache_get_staple(const struct ocsp_cache *, const X509 *);
void ocsp_cache_put_staple(struct ocsp_cache *, const X509 *, struct str der);

#endif
