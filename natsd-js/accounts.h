/*
 * accounts - puts the streams of accounts into service and takes them out, as the options and JWTs say.
 */
#ifndef NATSD_JS_ACCOUNTS_H
#define NATSD_JS_ACCOUNTS_H

#include "natsd-js/serve/account.h"

/* js_accounts_configure - adds, loads and unloads accounts to match the options and the account
 * table. */
void js_accounts_configure(struct jetstream *);
void js_accounts_unload(struct jetstream *); /* takes all streams out of service */
void js_accounts_free(struct jetstream *);   /* frees all accounts; call js_accounts_unload first */

/* js_account_update - applies one account's limits from the account table, and tells the front when
 * the account is ready. */
void js_account_update(struct jetstream *, uint32_t id);

/* js_accounts_want - asks the front for the JWTs of accounts whose stored streams are not served. */
void js_accounts_want(struct jetstream *);

/* js_accounts_each_unserved - the names of up to 16 accounts that have stored streams, but are neither served nor being loaded. */
void js_accounts_each_unserved(struct jetstream *, void (*fn)(void *, struct str name), void *arg);

#endif
