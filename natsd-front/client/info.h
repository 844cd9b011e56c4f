/*
 * info - the INFO line to a client (client.md 4): the same keys in the same order as nats-server.
 */
#ifndef FRONT_CLIENT_INFO_H
#define FRONT_CLIENT_INFO_H

#include <stdbool.h>

#include "natsd-front/account/settings.h"

struct conn;

enum info_kind {
	INFO_FIRST,	/* at accept */
	INFO_CONNECTED, /* after the first PING behind a CONNECT: which account it is */
	INFO_LAME_DUCK,
	INFO_UPDATE,
};

void info_send(struct conn *, enum info_kind);

/* info_send_update - connect_urls has changed; a connection of any kind may be given. */
void info_send_update(struct conn *);

/* info_takes_lame - it understands INFO_LAME_DUCK, and may be told. */
bool info_takes_lame(const struct conn *);

#endif
