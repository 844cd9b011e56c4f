/*
 * positional - the options as a supervisor of commit b2547ad6 sends them: values without names.
 * With these lists, such a server can be upgraded while it runs.
 */
#ifndef COMMON_OPTIONS_POSITIONAL_H
#define COMMON_OPTIONS_POSITIONAL_H

#include "common/base/role.h"

#define POSITIONAL_STAMP 0x010f57e1u /* in place of the version */
#define POSITIONAL_TAIL_BYTES 6u     /* zeros at the end */
#define POSITIONAL_STRING '$'	     /* before the name of a string */

/* positional_rows - the fields in their order, separated by blanks.  The front has none. */
const char *positional_rows(enum role);

#endif
