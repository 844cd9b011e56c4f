/*
 * echo - the development role of natsd-js: answers requests on $SYS.REQ.DEV.ECHO.JS and writes every
 * payload exactly once to a file of the volatile store (docs/internals/js.md).
 *
 * It is the smallest thing that needs all of the shape: inbox, mark, verdict, answer, release.
 */
#ifndef NATSD_JS_ECHO_ECHO_H
#define NATSD_JS_ECHO_ECHO_H

#include "common/hub/hub.h"

#define ECHO_SUBJECT "$SYS.REQ.DEV.ECHO.JS"

struct disk;
struct echo;

/* echo_new - `memory` is the volatile store, if it is open already; borrowed. */
struct echo *echo_new(struct disk *memory);
extern const struct hub_role echo_role; /* its context is a struct echo */

#endif
