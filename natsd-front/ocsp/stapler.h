/*
 * stapler - keeps fresh OCSP responses on the server's certificates, for one generation of the
 * settings.  Each is renewed when half of its remaining time is over.  Main thread.
 */
#ifndef FRONT_OCSP_STAPLER_H
#define FRONT_OCSP_STAPLER_H

#include "natsd-front/account/settings.h"
#include "natsd-front/ocsp/cache.h"

struct stapler;

struct stapler_setup {
	struct ocsp_network net;
	struct ocsp_cache *cache;
	/*
	 * Called once, from the event loop, when every listener's certificate has its staple or
	 * `failure` says why one has not.  It may free the stapler, which otherwise keeps trying.
	 */
	void (*ready)(void *ctx, const char *failure);
	/* Called if a certificate's status is not good while the server is running, in the OCSP
	 * modes `must` and `always`. */
	void (*revoked)(void *ctx);
	void *ctx;
	/* This front replaces an earlier one of a running server.  A failure to get the first
	 * staple is then only logged, and not passed to `ready`. */
	bool is_successor;
};

/* stapler_new - starts to obtain OCSP responses for the certificates in the settings, which must
 * outlive the stapler.  Returns NULL on error. */
struct stapler *stapler_new(const struct stapler_setup *, const struct settings *, struct err *);
void stapler_free(struct stapler *); /* NULL is fine */

/* stapler_warn - logs a warning for each must-staple certificate if stapling is turned off. */
void stapler_warn(const struct settings *);

#endif
