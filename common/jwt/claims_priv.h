/* claims_priv - readers that the claims_*.c files share. */
#ifndef COMMON_JWT_CLAIMS_PRIV_H
#define COMMON_JWT_CLAIMS_PRIV_H

#include "common/jwt/claims.h"
#include "common/text/quote.h"

/* A quoted copy that lives to the end of the enclosing block. */
#define QUOTED(s) quote((s), (char[QUOTE_TEXT_MAX]){ 0 })

void claims_check_subject(struct fields *, struct str);
void claims_read_permissions(struct fields *, struct json_value, struct claim_permissions *);
/* claims_read_rights - absent: the value of a limit that is not written. */
void claims_read_rights(struct fields *, struct json_value, int64_t absent, struct user_rights *);
void claims_read_revocations(struct fields *, struct json_value owner, struct revocations *);
void claims_read_sharing(struct fields *, struct account_claims *); /* exports and imports */

#endif
