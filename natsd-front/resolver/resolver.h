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
	struct update_log *updates; /* from resolver_map_updates(); NULL with a JWT directory */
	const struct local_peer_state *js; /* the main thread's view of natsd-js's state */
	bool restarted; /* an earlier front has served clients: an unreachable URL is not fatal */
	void (*tell_workers)(void *ctx, enum local_type, const void *, uint32_t n);
	void (*ready)(void *ctx); /* called when the stored JWTs are read, also after a reload */
	void *ctx;
};

/* resolver_map_updates - maps, until the process ends, the shared memory in which updated JWTs
 * outlive the front (CTL_STORE_UPDATES).  NULL: failed, see the err. */
struct update_log *resolver_map_updates(int fd, struct err *);

/* resolver_new - the resolver starts its work when the event loop runs.  NULL: failed, see the
 * err. */
struct resolver *resolver_new(const struct resolver_setup *, const struct settings *, struct err *);
void resolver_free(struct resolver *); /* after the workers have ended; NULL is fine */

/* resolver_reload - switches to new settings; call it after they were sent to the workers. */
void resolver_reload(struct resolver *, const struct settings *);

/* resolver_keeper - connects the resolver to a new natsd-keeper process, and sends the unanswered
 * requests again.  Takes ownership of the socket `fd`. */
void resolver_keeper(struct resolver *, int fd);

/* These handle messages from the workers: a request to the resolver (LOCAL_ERRAND), and a report on
 * an account. */
void resolver_errand(struct resolver *, struct errand *);
void resolver_report(struct resolver *, enum local_type, const struct local_account *);

/*
 * A hand-over carries the JWTs in use, so that no directory or URL is read while clients wait.  The
 * new front verifies them, and compares them with their source once its event loop runs.
 * resolver_unpack - installs one JWT; an invalid one is logged and left out.
 * resolver_link_unpacked - resolves the imports, after the last JWT.
 * Both send messages to the workers, which must handle them before any client is restored.
 */
void resolver_pack(const struct resolver *, struct image_out *);
void resolver_unpack(struct resolver *, const struct image_account *);
void resolver_link_unpacked(struct resolver *);

#endif
