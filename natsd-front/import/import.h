/*
 * import - the borders between accounts, as subscriptions.
 *
 * An import is a SUB_IMPORT in the trie of the account that messages leave: the exporter's for a
 * stream, the importer's for a service.  Both ends of a service have one more, for responses.  A
 * message that matches none of them costs nothing here; crossing.h carries the others over.
 *
 * Each generation of the settings has subscriptions of its own, and a worker follows only those of
 * the generation that it uses.  So during a reload a message meets all old imports or all new ones.
 */
#ifndef FRONT_IMPORT_H
#define FRONT_IMPORT_H

#include "common/options/access.h"
#include "natsd-front/deliver/fan.h"

#define IMPORT_CHAIN_MAX 64u /* borders that one message crosses */

enum import_kind { IMPORT_STREAM, IMPORT_SERVICE, IMPORT_RESPONSES };

struct import {
	enum import_kind kind;
	struct sub *sub;
	/* Not for IMPORT_RESPONSES: */
	const struct account_settings *to; /* the account that messages enter */
	const struct access_import *config;
	const struct access_export *export;
	uint64_t export_id;		/* the same in every generation */
	struct transform *forth, *back; /* NULL unless wildcards are renamed */
	struct export_latency *latency; /* NULL: not tracked */
	bool api;			/* made by imports_add_api */
	struct import *next_stream;	/* of the same importer */
};

/*
 * imports_open - subscribes for the imports of settings that no worker uses yet.  0; -1.
 * imports_close - when no worker uses them any more, or after a failure; NULL is fine.
 * Both on the main thread.
 */
int imports_open(struct settings *, struct shared *, struct err *);
void imports_close(const struct settings *);

/*
 * In operator mode each account has a set of its own, which workers find in claimed_imports.
 * imports_new - with room for n; `version` differs from those of the account's sets still in use.
 * imports_add - the arguments must outlive the set.
 * imports_respond - the account takes part in services.
 * NULL, false: no memory, and the set may only be freed.  Main thread.
 */
struct imports *imports_new(struct shared *, const struct account *, uint16_t version, size_t n);
bool imports_add(struct imports *, const struct account_settings *importer,
    const struct account_settings *exporter, const struct access_import *,
    const struct access_export *);
bool imports_respond(struct imports *, struct account *);
/* imports_add_api - in a cluster, an account's JetStream requests are a service of the system account,
 * on every server.  It takes the room of one import. */
bool imports_forward_api(const struct options *);
bool imports_add_api(struct imports *, const struct account_settings *, const struct access_jetstream *);
void imports_free(struct imports *); /* NULL is fine */

const struct imports *imports_in_use(const struct worker *, uint32_t importer); /* may be NULL */
const struct import *imports_at(const struct imports *, size_t i);		/* NULL: the end */
bool imports_have_streams(const struct imports *, const struct account *importer);

/* imports_each_exporter - what a subscription asks of each account whose streams it imports. */
void imports_each_exporter(struct worker *, const struct imports *, const struct account *importer,
    struct str filter, void (*fn)(void *, struct account *exporter, struct str filter), void *);

/* import_of - NULL: another kind of subscription, or one of another generation. */
const struct import *import_of(const struct worker *, const struct sub *);

/*
 * import_subject - the subject on the other side, after the mappings of a service's account.  It
 * may lie in *memory, which the caller drops if it is not NULL.  Empty: the message is lost.
 */
struct str import_subject(struct worker *, const struct import *, struct str subject,
    struct blob **memory);

/* import_interest_changed - a subscription was added or removed.  Tells the watches of natsd-js, in
 * the exporting accounts too, and ends requests whose reply subject has lost its subscriber. */
void import_interest_changed(struct worker *, struct account *, struct str subject, bool added);

/* The struct sub_ops of SUB_IMPORT. */
bool import_take(struct delivery *, struct sub *);
bool import_must_wait(struct worker *, const struct sub *, struct str subject);
bool import_has_interest(struct worker *, const struct sub *, const struct interest_query *);

#endif
