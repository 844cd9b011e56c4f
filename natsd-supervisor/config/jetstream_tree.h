/*
 * jetstream_tree - the values in the jetstream blocks of the server and of accounts that have a
 * syntax or error texts of their own.  Errors go to the loader's report.
 */
#ifndef SUPERVISOR_JETSTREAM_TREE_H
#define SUPERVISOR_JETSTREAM_TREE_H

#include "common/options/access.h"
#include "natsd-supervisor/config/loader.h"

/* jetstream_switch - reads a bool, "enabled", "disabled", or a block, which means on.  0; -1. */
int jetstream_switch(const struct conf_value *, bool *on, struct err *);

/* Setters of one row of the option table. */
void jetstream_set_strict(struct loader *, const struct option_row *, const struct conf_value *);
void jetstream_set_cipher(struct loader *, const struct option_row *, const struct conf_value *);
void jetstream_set_size(struct loader *, const struct option_row *, const struct conf_value *);
void jetstream_set_count(struct loader *, const struct option_row *, const struct conf_value *);
void jetstream_set_duration(struct loader *, const struct option_row *, const struct conf_value *);

/* jetstream_set_account - reads the value of the key jetstream in an account. */
void jetstream_set_account(struct loader *, struct access_jetstream *, const struct conf_value *);

#endif
