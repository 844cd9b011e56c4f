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
	/* the login would be refused now; only the reasons before this one can be about TLS */
	UNKEPT_LOGIN,
	UNKEPT_LEAF_PERMISSIONS,
	UNKEPT_LEAF_SETTINGS,
	KEEPINGS
};

/* keeping_text - a phrase for the operator, such as "removed authority".  Static. */
const char *keeping_text(enum keeping);

#endif
