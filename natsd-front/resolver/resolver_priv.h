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
#include "common/message/keep.h"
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

	char *token, *deletion; /* stored; NULL: none */
	int64_t expires;	/* when the token leaves the store; 0: never */
	char *update;		/* see updates.c; NULL: none */
	struct mono used;
	bool stale;	   /* not seen by the scan under way */
	unsigned requests; /* that the keeper has not answered */

	bool wanted, fetching;
	bool inherited; /* its JWT is from an image, and has not been compared with its source */
	struct mono fetched; /* when the last fetch began */
	struct lookup *http;

	struct account *account; /* NULL: never in service */
	unsigned reviews;	 /* that workers have not finished */
	struct buf cids;	 /* uint64_t: its connections, if they are too many */
	struct mono js_until;	 /* waits for natsd-js until then */
	bool has_streams;	 /* natsd-js has asked for it because of its streams, or serves it already */
	bool lacks_storage;	 /* it has no JetStream because its limits were refused */

	struct links *links, *retired;
	bool imported; /* some account has tried to import from it */
	bool relink;
	uint16_t linkings;
	int64_t relink_at; /* seconds since the epoch; 0: never */
	uint64_t visited; /* by this search for a cycle */

	struct helper_job *waiting; /* errands that return when it is idle */
	TAILQ_ENTRY(entry) link;
};

struct keeper_request;

struct resolver {
	struct resolver_setup setup;
	const struct settings *settings; /* held */
	const struct options *o;	 /* theirs */
	struct name_list entries;
	TAILQ_HEAD(, entry) busy;
	struct event *turn, *tick;

	unsigned scans;			    /* under way; until they end, errands are held */
	struct helper_job *held, **held_end; /* in order */
	int64_t stored, saving;		    /* tokens */
	uint8_t hash[STORE_HASH_BYTES];	    /* XOR of their SHA-256 digests */
	struct mono synced, warned;
	size_t updates_limit; /* length at which their log is rewritten */

	struct bufferevent *keeper; /* NULL: away */
	STAILQ_HEAD(, keeper_request) requests;

	struct lookup *probe;
	unsigned fetches;
	uint64_t searches;
};

/* The end of a change of the store; failure is NULL on success.  errand may be NULL. */
typedef void store_done(struct entry *, struct errand *, const char *failure);

/* resolver.c.  entry_get finds or makes one; NULL: not an account key, or no memory. */
struct entry *entry_get(struct resolver *, struct str name);
void entry_touch(struct entry *); /* its state has changed */
void entry_tell_workers(struct entry *, enum local_type, struct local_account);
bool entry_is_loading(const struct entry *); /* its JWT, or its streams in natsd-js */
void entry_await(struct entry *, struct errand *);
void errand_return(struct resolver *, struct errand *);
void resolver_scanned(struct resolver *);

static inline struct claimed *
entry_claimed(const struct entry *e)
{
	return (e == NULL || e->account == NULL ? NULL : e->account->claimed);
}

/* jwt_load.c */
struct entry *load_want(struct resolver *, struct str name); /* NULL as for entry_get */
void load_step(struct entry *);
void load_bootstrap(struct entry *); /* if it is the system account, and has no JWT */
void load_found(struct entry *, struct str token); /* by another server; empty: by none */
int load_probe(struct resolver *, struct err *); /* calls resolver_scanned() later */

/* install.c.  0; -1: the account keeps the claims it has. */
int install_token(struct entry *, struct str token, struct err *);
int install(struct entry *, struct claimed *, struct err *); /* takes the reference */
void install_stored(struct entry *);			     /* logs a failure */
void uninstall(struct entry *);

/* import_link.c */
void link_claims_changed(struct entry *);
void link_again(struct entry *);
void link_step(struct entry *);
void link_busy(struct resolver *); /* link_step for all entries with work under way */
bool link_waits(const struct entry *); /* for an exporter */
void link_free_retired(struct entry *);
void link_free_all(struct entry *);

/* store.c */
void store_scan(struct resolver *); /* calls resolver_scanned(), now or later */
void store_note(struct entry *, enum keep_type, struct str text); /* what the directory now holds */
void store_save(struct entry *, const struct jwt *, store_done *, struct errand *);
void store_merge(struct entry *, struct str token, store_done *); /* if it is valid and newer */
void store_expire(struct resolver *);
store_done store_log_failure;

/* updates.c.  0; -1. */
int updates_restore(struct resolver *, struct err *);
int updates_note(struct entry *, struct str token, struct err *); /* empty: forgets the update */
struct str updates_latest(const struct entry *, struct str token); /* the update wins a tie */

/* keeper_link.c.  done may be called at once; a change is noted in the store before. */
void keeper_ask(struct entry *, enum keep_type, struct str text, store_done *, struct errand *);
void keeper_link_free(struct resolver *);

/* protocol.c */
void protocol_serve(struct resolver *, struct errand *);

#endif
