/* request_info - the header Nats-Request-Info of a request that has crossed an import. */
#ifndef FRONT_REQUEST_INFO_H
#define FRONT_REQUEST_INFO_H

#include "natsd-front/account/account.h"

/* request_info_account - the client's account or, with `importer`, the last one of a chain of imports.
 * NULL: the headers name no account that this server knows. */
struct account *request_info_account(struct accounts *, struct str headers, bool importer);

#endif
