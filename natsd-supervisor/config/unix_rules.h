/*
 * unix_rules - the block natsd.unix_socket.  Names of the system's users and groups become numbers
 * while the file is read.
 */
#ifndef SUPERVISOR_UNIX_RULES_H
#define SUPERVISOR_UNIX_RULES_H

#include "natsd-supervisor/config/loader.h"

/* Readers of the options unix_mode, unix_owner and unix_group, and unix_users. */
void unix_set_mode(struct loader *, const struct option_row *, const struct conf_value *);
void unix_set_id(struct loader *, const struct option_row *, const struct conf_value *);
void unix_set_users(struct loader *, const struct option_row *, const struct conf_value *);

/* unix_check - the path fits, and every mapped user can log in through the socket.  0; -1. */
int unix_check(const struct options *, struct err *);

void unix_log_reload(const struct options *old, const struct options *next);

#endif
