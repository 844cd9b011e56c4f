/*
 * sandbox_probe - how a confined program answers the supervisor's PROBE.
 *
 * natsd-supervisor --selftest asks for acts that do no harm if they succeed.  The other acts of sandbox_probe() are
 * tried only in test builds.
 */
#ifndef COMMON_SANDBOX_PROBE_H
#define COMMON_SANDBOX_PROBE_H

#include <stdbool.h>

#include "common/message/ctl.h"

bool sandbox_probe_is_harmless(const char *act);

/* sandbox_probe_answer - tries the act and sends PROBED.  0; -1: the message is malformed, or the send has failed. */
int sandbox_probe_answer(struct ctl *, struct ctl_msg *, struct err *);

#endif
