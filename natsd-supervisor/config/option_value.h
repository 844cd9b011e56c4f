/*
 * option_value - one value of the configuration file, checked and stored as its row of the option
 * table says.  Errors go to the loader.
 */
#ifndef SUPERVISOR_CONFIG_OPTION_VALUE_H
#define SUPERVISOR_CONFIG_OPTION_VALUE_H

#include "natsd-supervisor/config/loader.h"

struct listen_key { /* a key that sets two fields, as a port or as "host:port" */
	const char *key, *host, *port;
};

void option_value_read(struct loader *, const struct option_row *, const struct conf_value *);
void option_value_listen(struct loader *, const struct listen_key *, const struct conf_value *);

#endif
