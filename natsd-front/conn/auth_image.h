/*
 * auth_image - saves and restores a connection's login in a hand-over.  Only the credentials are
 * saved, no permissions, and the next front looks the user up again.  Checking password hashes and
 * signatures would prolong the pause, so that is done later (login_audit.h).
 */
#ifndef FRONT_CONN_AUTH_IMAGE_H
#define FRONT_CONN_AUTH_IMAGE_H

#include "natsd-front/image/image.h"

struct auth_user;
struct conn;

void auth_pack(const struct conn *, struct image_out *);

/* auth_unpack - restores a login; a connection that is no longer authorized is closed with the
 * usual error.  Returns 0, or -1 for an invalid record or no memory. */
int auth_unpack(struct conn *, const struct image_login *, struct err *);

/* auth_is_admitted - the client neither has to send CONNECT nor waits for the answer to one. */
bool auth_is_admitted(const struct conn *);

/* auth_survives_handover - true if the next front would accept this connection's login after a hand-over,
 * or if the login is not decided yet. */
bool auth_survives_handover(const struct conn *);

/* auth_inherited_begin - restarts a login that was under way at the hand-over. */
void auth_inherited_begin(struct conn *);

/*
 * auth_would_pass - whether the present settings accept the connection's credentials, assuming that
 * a bcrypt or signature check passes.  Also returns the user, and in *proof a digest of the hash or
 * key for that check (0: no check is needed).  JWTs are not considered.
 */
bool auth_would_pass(const struct conn *, const struct auth_user **, uint64_t *proof);

#endif
