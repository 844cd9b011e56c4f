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
	/* Once, from the event loop: every listener's certificate has its staple, or `failure` says why one has
	 * not.  It may free the stapler, which otherwise keeps trying. */
	void (*ready)(void *ctx, const char *failure);
	void (*revoked)(void *ctx); /* later, in the modes `must` and `always` */
	void *ctx;
	/* The server is running already.  So a staple that cannot be had is logged like one that cannot be
	 * renewed, and `ready` reports no failure. */
	bool is_successor;
};

/* stapler_new - the settings must outlive it.  NULL: the reason. */
struct stapler *stapler_new(const struct stapler_setup *, const struct settings *, struct err *);
void stapler_free(struct stapler *); /* NULL is fine */

/* stapler_warn - of must-staple certificates while stapling is turned off. */
void stapler_warn(const struct settings *);

#endif
