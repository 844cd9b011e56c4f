/*
 * keyring - the TLS private keys, and the operations of key_op.h on them.  Any thread.
 *
 * A key that a reload removes stays for a minute, for the handshakes that began with it.
 */
#ifndef SUPERVISOR_KEEPER_KEYRING_H
#define SUPERVISOR_KEEPER_KEYRING_H

#include <pthread.h>

#include "common/base/err.h"
#include "common/base/name_list.h"
#include "common/base/role.h"
#include "common/message/key_op.h"

struct keyring {
	pthread_mutex_t lock;
	struct name_list keys;
};

#define KEYRING_INIT { .lock = PTHREAD_MUTEX_INITIALIZER }

/* keyring_load - the keys of this PEM text replace the present ones.  0; -1. */
int keyring_load(struct keyring *, const char *pem, struct err *);
/* keyring_lend - after keyring_load: natsd-lookup may use the key of this certificate.  "": none. */
void keyring_lend(struct keyring *, const char *cert_pem);
void keyring_expire(struct keyring *); /* frees replaced keys whose minute is over */
void keyring_free(struct keyring *);

/* keyring_execute - the length of the output; 0: no such key, or it cannot do that.  The front may
 * use every key; natsd-lookup may only sign, and only with a lent key. */
size_t keyring_execute(struct keyring *, enum role asker, const struct key_op *,
    uint8_t output[KEY_OUTPUT_MAX]);

#endif
