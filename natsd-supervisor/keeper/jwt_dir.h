/*
 * jwt_dir - the directory of account JWTs, in nats-server's layout:
 *
 *	<account>.jwt		the account's JWT
 *	<account>.jwt.deleted	the request that deleted it
 *
 * Requests come from natsd-front and are not trusted: a file changes only on an operator's
 * signature, and never to an older state.  A change is on the disk before it is confirmed.
 */
#ifndef SUPERVISOR_KEEPER_JWT_DIR_H
#define SUPERVISOR_KEEPER_JWT_DIR_H

#include <dirent.h>

#include "common/jwt/trust.h"
#include "common/message/keeper_message.h"

struct jwt_dir {
	int fd;
	const struct trust *trust;
	DIR *scan; /* of the SCAN being answered */
};

/* jwt_dir_serve - answers the first request of `in`, or a part of it if it is a SCAN.
 * 1; 0: there is no complete request; -1: a malformed one, or no memory. */
int jwt_dir_serve(struct jwt_dir *, struct evbuffer *in, struct evbuffer *out);

/* jwt_dir_end_scan - abandons a SCAN, if there is one. */
void jwt_dir_end_scan(struct jwt_dir *);

#endif
