/*
 * gateway_rules - reading and checking the gateway block.  0; -1.
 */
#ifndef SUPERVISOR_CONFIG_GATEWAY_RULES_H
#define SUPERVISOR_CONFIG_GATEWAY_RULES_H

#include "natsd-supervisor/config/loader.h"

/* The keys of the block, and of its authorization, that are no rows of the table.  False: unknown. */
bool gateway_item(struct loader *, const struct conf_item *);
bool gateway_auth_item(struct loader *, const struct conf_item *);

void gateway_set_backoff(struct loader *, const struct option_row *, const struct conf_value *);

/* gateway_resolve - fills in defaults; an unnamed cluster gets the gateway's name. */
int gateway_resolve(struct options *, struct err *);
int gateway_check(const struct options *, struct err *);


bool gateway_is_insecure(const struct options *); /* some certificate will not be verified */

#endif
