/* page_claims - the members of monitoring pages that come from JWTs. */
#ifndef FRONT_MONITOR_PAGE_PAGE_CLAIMS_H
#define FRONT_MONITOR_PAGE_PAGE_CLAIMS_H

#include "common/json/json_out.h"
#include "natsd-front/monitor/facts.h"

/* page_claims_conn - claims: of struct snapshot_conn; the account gives the name tag, unless NULL. */
void page_claims_conn(struct json_out *, const char *claims, const struct facts_account *);

void page_claims_operators(struct json_out *, const struct facts *); /* for /varz */

/* For /accountz: "expired" and "complete"; and all from "imports" to "revoked_user". */
void page_claims_state(struct json_out *, const struct facts_account *);
void page_claims_account(struct json_out *, const struct facts_account *);

/* page_claims_complete - all imports of its JWT have found their exports. */
bool page_claims_complete(const struct facts_account *);

#endif
