/* jetstream_rules - defaults, checks and reload rules that involve several JetStream options. */
#ifndef SUPERVISOR_JETSTREAM_RULES_H
#define SUPERVISOR_JETSTREAM_RULES_H

#include "common/options/options.h"

/*
 * jetstream_resolve - decides which accounts have JetStream and maps the subjects of the domain to
 * the plain API in each.  Call it after access_resolve.  0; -1: no memory.
 */
int jetstream_resolve(struct options *, bool dev_roles, struct err *);

/* jetstream_check - the domain, the system account and the sum of the accounts' limits.  0; -1. */
int jetstream_check(const struct options *, struct err *);

/* jetstream_check_reload - the JetStream options that the table marks RULE.  0; -1: refused. */
int jetstream_check_reload(const struct options *old, const struct options *next, struct err *);
void jetstream_log_reload(const struct options *old, const struct options *next);

/* jetstream_check_restart - whether `next` has the key to open the running store.  0; -1. */
int jetstream_check_restart(const struct options *old, const struct options *next, struct err *);

/* jetstream_log_banner - the start-up lines, from options with resolved limits and directory. */
void jetstream_log_banner(const struct options *);

#endif
