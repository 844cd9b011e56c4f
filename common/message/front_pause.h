/*
 * front_pause - the MSG with which a front tells natsd-raft that its links are about to stand still for a hand-over.
 * No subscription has its sid, so no client can send it.  Earlier releases ignore its subject.
 */
#ifndef COMMON_MESSAGE_FRONT_PAUSE_H
#define COMMON_MESSAGE_FRONT_PAUSE_H

#include <stdint.h>

#define FRONT_PAUSE_SID (UINT64_C(1) << 62)
#define FRONT_PAUSE_SUBJECT "$NRG.PAUSE"

#endif
