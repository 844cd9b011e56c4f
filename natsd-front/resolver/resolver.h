/*
 * resolver - in operator mode: finds account JWTs, keeps them, and puts them into effect.
 *
 * It runs on the main thread and never blocks.  All stored JWTs are in memory; with a directory,
 * the keeper writes each change before it counts.  docs/internals/front.md has the overview.
 */
#ifndef FRONT_RESOLVER_RESOLVER_H
#define FRONT_RESOLVER_RESOLVER_H

#include "natsd-front/account/settings.h"
#include "natsd-front/image/image.h"
#include "natsd-front/worker/errand.h"
#include "natsd-front/worker/local.h"

struct event_base;
struct lookup_link;
struct resolver;
struct update_log;

struct resolver_setup {
	struct event_base *base;
	struct lookup_link *http; /* for the URL resolver */
	struct shared *shared;
	struct update_log *updates; /* CTL_STORE_UPDATES, mapped; NULL with a directory */
	const struct local_peer_state *js; /* as the main thread knows it */
	bool restarted; /* an earlier front has served clients: an unreachable URL is not fatal */
	void (*tell_workers)(void *ctx, enum local_type, const void *, uint32_t n);
	void (*ready)(void *ctx); /* the stored JWTs are read; again after a reload */
	void *ctx;
};

/* resolver_map_updates - the memory of CTL_STORE_UPDATES, for the life of the process.  NULL: the reason. */
struct update_log *resolver_map_updates(int fd, struct err *);

/* resolver_new - it begins to work with the event loop.  NULL: the reason. */
struct resolver *resolver_new(const struct resolver_setup *, const struct settings *, struct err *);
void resolver_free(struct resolver *); /* after the workers have ended; NULL is fine */

/* resolver_reload - the workers have been told these settings. */
void resolver_reload(struct resolver *, const struct settings *);

/* resolver_keeper - a socket to a new keeper process; takes it over. */
void resolver_keeper(struct resolver *, int fd);

/* What workers send: LOCAL_ERRAND, and the records with a struct local_account. */
void resolver_errand(struct resolver *, struct errand *);
void resolver_report(struct resolver *, enum local_type, const struct local_account *);

/*
 * For an image, which has the JWTs in service, so that no store is read during the pause.  They are verified like
 * any other, and compared with the store or fetched again once the event loop runs.
 * resolver_unpack - one that is not valid is logged and left out.  resolver_link_unpacked - after the last one.
 * Both send records to the workers, which must be handled before a client is.
 */
void resolver_pack(const struct resolver *, struct image_out *);
void resolver_unpack(struct resolver *, const struct image_account *);
void resolver_link_unpacked(struct resolver *);

#endif
