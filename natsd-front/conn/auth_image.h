/*
 * auth_image - a login in an image.  It holds the credentials and no permission, and the next front finds the user again.
 * Hashes and signatures would take too long for that moment, so they are left to the audit (login_audit.h).
 */
#ifndef FRONT_CONN_AUTH_IMAGE_H
#define FRONT_CONN_AUTH_IMAGE_H

#include "natsd-front/image/image.h"

struct auth_user;
struct conn;

void auth_pack(const struct conn *, struct image_out *);

/* auth_unpack - a connection that no longer passes is closed with the usual error.  0; -1: the reason. */
int auth_unpack(struct conn *, const struct image_login *, struct err *);

/* auth_is_admitted - it neither owes a CONNECT nor waits for the answer to one. */
bool auth_is_admitted(const struct conn *);

/* auth_still_holds - a successor would find the same user, or the login has yet to be decided. */
bool auth_still_holds(const struct conn *);

/* auth_inherited_begin - a login that was under way starts again. */
void auth_inherited_begin(struct conn *);

/* auth_would_pass - the present settings admit its credentials as that user, if they fit the hash or key of which `proof`
 * is a digest (0: none).  A JWT is not considered. */
bool auth_would_pass(const struct conn *, const struct auth_user **, uint64_t *proof);

#endif
