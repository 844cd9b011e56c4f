/*
 * keeping - whether a connection can be handed to the next front, and if not, why.
 *
 * conn_keeping() in conn/conn_image.h decides.
 */
#ifndef FRONT_BASE_KEEPING_H
#define FRONT_BASE_KEEPING_H

enum keeping {
	KEEP_IT,
	UNKEPT_UNFINISHED, /* the connection is still opening, or is closing */
	UNKEPT_CIPHER,
	UNKEPT_KEY_UPDATE,
	UNKEPT_TLS_PROXY,
	UNKEPT_PLAIN,
	UNKEPT_NO_CERTIFICATE,
	UNKEPT_PIN,
	UNKEPT_AUTHORITY,
	/* The connection's login would be refused now.  The order matters: a restored connection is
	 * closed as an authentication failure for this and the following values, and as a TLS
	 * failure for earlier ones. */
	UNKEPT_LOGIN,
	UNKEPT_LEAF_PERMISSIONS,
	UNKEPT_LEAF_SETTINGS,
	KEEPINGS
};

/* keeping_text - returns a static phrase that tells the operator why a connection cannot be kept in
 * a hand-over. */
const char *keeping_text(enum keeping);

#endif
