/*
 * websocket_rules - the values of the websocket block that have a syntax of their own, and the
 * checks of the block as a whole.
 */
#ifndef SUPERVISOR_WEBSOCKET_RULES_H
#define SUPERVISOR_WEBSOCKET_RULES_H

#include "natsd-supervisor/config/loader.h"

void websocket_set_origins(struct loader *, const struct option_row *, const struct conf_value *);
void websocket_set_timeout(struct loader *, const struct option_row *, const struct conf_value *);

/* websocket_headers_ok - the value is a map of strings; otherwise the error is reported. */
bool websocket_headers_ok(struct loader *, const struct conf_value *);

/* websocket_check - 0; -1 with nats-server's text. */
int websocket_check(const struct options *, struct err *);

#endif
