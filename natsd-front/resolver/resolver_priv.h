/*
 * resolver_priv - shared by the files of resolver/.
 *
 *	resolver.c	start, reload, timers, and the list of entries with work under way
 *	jwt_load.c		finding an account's JWT
 *	install.c	putting it into effect on the workers and in natsd-js
 *	import_link.c		its imports
 *	store.c		the stored JWTs and deletions
 *	updates.c	updated JWTs that outlive the process without a directory
 *	resolver_image.c	the JWTs in service, for the next front
 *	keeper_link.c	requests to the keeper
 *	protocol.c	$SYS.REQ.CLAIMS.*
 */
#ifndef FRONT_RESOLVER_RESOLVER_PRIV_H
#define FRONT_RESOLVER_RESOLVER_PRIV_H

#include <sys/queue.h>

#include "common/base/log.h"
#include "common/base/name_list.h"
#include "common/message/keeper_message.h"
#include "natsd-front/account/claimed.h"
#include "natsd-front/net/lookup_link.h"
#include "natsd-front/resolver/resolver.h"
#include "natsd-front/worker/shared.h"

#define STORE_HASH_BYTES 32u

/* All that is known of one account key.  An entry that holds nothing is freed once it is idle. */
struct entry {
	struct resolver *resolver;
	char name[NKEY_PUBLIC_TEXT];
	bool busy;

	char *token, *deletion; /* the stored JWT and delete request; NULL: none */
	int64_t expires;	/* Unix time at which `token` is removed from the store; 0: never */
	/* for a resolver without a JWT directory: an updated JWT, which is kept for the next front
	 * (updates.c); NULL: none */
	char *update;
	struct mono used;
	bool stale;	   /* the running scan of the stored JWTs has not found it yet */
	unsigned requests; /* requests about it that the keeper has not answered */

	bool wanted, fetching;
	/* its JWT came from the previous front, and has not been compared with its source yet */
	bool inherited;
	struct mono fetched; /* when the last fetch began */
	struct lookup *http;

	struct account *account; /* NULL until a JWT is first put into effect */
	/* changes of this account that workers have yet to confirm, counted once per worker */
	unsigned reviews;
	/* The ids (uint64_t) of the account's connections, collected from the workers when the
	 * account exceeds its connection limit, so that the newest can be closed. */
	struct buf cids;
	struct mono js_until;	 /* deadline for natsd-js to confirm new limits; 0: no wait */
	/* natsd-js has asked for this account because it found its streams, or serves it already */
	bool has_streams;
	bool lacks_storage;	 /* it has no JetStream because its limits were refused */

	struct links *links, *retired;
	bool imported; /* some account has tried to import from it */
	bool relink;
	uint16_t linkings;
	int64_t relink_at; /* Unix time at which to resolve its imports again; 0: never */
	uint64_t visited; /* number of the last search for an import cycle that came here */

	struct helper_job *waiting; /* requests that are answered once the entry is not busy */
	TAILQ_ENTRY(entry) link;
};

struct keeper_request;

struct resolver {
	struct resolver_setup setup;
	const struct settings *settings; /* the resolver holds a reference */
	const struct options *o;	 /* &settings->o */
	struct name_list entries;
	TAILQ_HEAD(, entry) busy;
	struct event *turn, *tick;

	/* running scans of the stored JWTs; requests wait in `held` meanwhile */
	unsigned scans;
	/* Requests that wait until the scans of the stored JWTs have ended, oldest first. */
	struct helper_job *held, **held_end;
	int64_t stored, saving;		    /* counts of JWTs: stored, and new ones being saved */
	uint8_t hash[STORE_HASH_BYTES];	    /* XOR of the SHA-256 digests of the stored JWTs */
	struct mono synced, warned;
	size_t updates_limit; /* bytes at which the log of updated JWTs (updates.c) is rewritten */

	struct bufferevent *keeper; /* the socket to natsd-keeper; NULL: not connected */
	STAILQ_HEAD(, keeper_request) requests;

	struct lookup *probe;
	unsigned fetches;
	uint64_t searches;
};

/* Called when a change of the stored JWTs has ended; `failure` is NULL on success.  The errand is
 * the request that caused the change, or NULL. */
typedef void store_done(struct entry *, struct errand *, const char *failure);

/* resolver.c.  entry_get finds or makes an entry; NULL: not an account key, or no memory. */
struct entry *entry_get(struct resolver *, struct str name);
void entry_touch(struct entry *); /* marks it busy, so that the resolver's next turn looks at it */
void entry_tell_workers(struct entry *, enum local_type, struct local_account);
/* entry_is_loading - the account waits for its JWT, or for natsd-js to serve its streams. */
bool entry_is_loading(const struct entry *);
void entry_await(struct entry *, struct errand *);
void errand_return(struct resolver *, struct errand *);
void resolver_scanned(struct resolver *);

static inline struct claimed *
entry_claimed(const struct entry *e)
{
	return (e == NULL || e->account == NULL ? NULL : e->account->claimed);
}

/* jwt_load.c.  load_want starts to load an account's JWT; NULL: not an account key, or no
 * memory. */
struct entry *load_want(struct resolver *, struct str name);
void load_step(struct entry *);
/* Installs placeholder claims, if this is the system account and it has no JWT. */
void load_bootstrap(struct entry *);
/* Takes another server's reply to a lookup; an empty token means that it was not found. */
void load_found(struct entry *, struct str token);
/* Tests whether the resolver's URL answers, and calls resolver_scanned() later. */
int load_probe(struct resolver *, struct err *);

/* install_token (install.c) - verifies an account JWT and puts it into effect.  Returns 0, or -1 if
 * that fails and the account keeps its present claims. */
int install_token(struct entry *, struct str token, struct err *);
/* Puts parsed claims into effect for the account, and takes over the caller's reference to them. */
int install(struct entry *, struct claimed *, struct err *);
/* Puts the account's stored JWT into effect; a failure is only logged. */
void install_stored(struct entry *);
void uninstall(struct entry *);

/*
 * entry_claims_changed - after an account's JWT has changed: marks its imports, and those of
 * accounts that import from it, as outdated, and starts loading the accounts from which it imports.
 *
 * entry_imports_outdated - marks one account's imports as outdated.
 *
 * entry_resolve_imports - if they are, matches them to the other accounts' exports again.
 */
void entry_claims_changed(struct entry *);
void entry_imports_outdated(struct entry *);
void entry_resolve_imports(struct entry *);
/* Matches imports to exports again, for each account in the resolver's `busy` list whose imports
 * are outdated. */
void resolve_pending_imports(struct resolver *);
bool entry_awaits_exporter(const struct entry *); /* an account that it imports from is still being loaded */
void entry_free_old_imports(struct entry *);
void entry_free_imports(struct entry *);

/* store.c.  store_scan reads all stored JWTs, and calls resolver_scanned(), now or later. */
void store_scan(struct resolver *);
/* Updates the entry with a JWT or deletion that the keeper has read or written. */
void store_note(struct entry *, enum keep_type, struct str text);
void store_save(struct entry *, const struct jwt *, store_done *, struct errand *);
/* Saves the JWT if it is valid, and newer than the stored one. */
void store_merge(struct entry *, struct str token, store_done *);
void store_expire(struct resolver *);
store_done store_log_failure;

/* updates.c.  updates_restore reads the updated JWTs that earlier fronts left in shared memory.
 * Like updates_note, it returns 0, or -1 on error. */
int updates_restore(struct resolver *, struct err *);
/* Saves an account's updated JWT in memory that outlives this process, so that the next front has
 * the update too.  An empty token removes the saved JWT.  Returns 0, or -1 without memory. */
int updates_note(struct entry *, struct str token, struct err *);
/* Returns the more recently issued of two JWTs of the account: `token`, and the one pushed to this
 * server (entry.update), if any.  The pushed one wins a tie. */
struct str updates_latest(const struct entry *, struct str token);

/*
 * keeper_link.c.  keeper_ask sends the keeper a request about an account's stored JWT.  The
 * callback gets the outcome, possibly at once.  A successful change is passed to store_note()
 * first.
 */
void keeper_ask(struct entry *, enum keep_type, struct str text, store_done *, struct errand *);
void keeper_link_free(struct resolver *);

/* protocol.c.  Handles a request to manage account JWTs, such as $SYS.REQ.CLAIMS.UPDATE. */
void protocol_serve(struct resolver *, struct errand *);

#endif
