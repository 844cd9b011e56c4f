#include "config.h"

#include <openssl/core_names.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/buf.h"
#include "natsd-front/tls/session_ticket.h"

#define DAY_SECONDS 86400L
#define TICKET_DAYS 7
#define KEYS (TICKET_DAYS + 1)
#define NAME_BYTES 16 /* length of a ticket key's name; fixed by OpenSSL */

struct key {
	unsigned char name[NAME_BYTES], cipher[32], mac[32];
	bool used;
	time_t day;
};

struct tls_tickets {
	pthread_mutex_t lock;  /* handshakes run on several helpers */
	struct key keys[KEYS]; /* by day, modulo KEYS */
};

/* Returns the session ticket key for `day`, generating it on first use.  NULL: the random generator
 * has failed. */
static const struct key *
key_of_day(struct tls_tickets *t, time_t day)
{
	struct key *key = &t->keys[(uint64_t)day % KEYS];

	if (!key->used || key->day != day) {
		key->day = day;
		key->used = RAND_bytes(key->name, sizeof(key->name)) == 1 &&
		    RAND_priv_bytes(key->cipher, sizeof(key->cipher)) == 1 &&
		    RAND_priv_bytes(key->mac, sizeof(key->mac)) == 1;
	}
	return (key->used ? key : NULL);
}

static const struct key *
key_of_name(const struct tls_tickets *t, const unsigned char *name)
{
	for (unsigned i = 0; i < KEYS; i++)
		if (t->keys[i].used && memcmp(t->keys[i].name, name, NAME_BYTES) == 0)
			return (&t->keys[i]);
	return (NULL);
}

/* Copies the key with that name, or today's for NULL.  False: there is none. */
static bool
copy_key(struct tls_tickets *t, const unsigned char *name, struct key *copy)
{
	time_t today = time(NULL) / DAY_SECONDS;
	const struct key *key;

	pthread_mutex_lock(&t->lock);
	for (unsigned i = 0; i < KEYS; i++)
		if (t->keys[i].used && today - t->keys[i].day > TICKET_DAYS)
			OPENSSL_cleanse(&t->keys[i], sizeof(t->keys[i]));
	key = name == NULL ? key_of_day(t, today) : key_of_name(t, name);
	if (key != NULL)
		*copy = *key;
	pthread_mutex_unlock(&t->lock);
	return (key != NULL);
}

/* See SSL_CTX_set_tlsext_ticket_key_evp_cb(3). */
static int
on_key(SSL *ssl, unsigned char *name, unsigned char *iv, EVP_CIPHER_CTX *cipher, EVP_MAC_CTX *mac,
    int sealing)
{
	char digest[] = "SHA256";
	struct key key;
	OSSL_PARAM params[] = {
		OSSL_PARAM_octet_string(OSSL_MAC_PARAM_KEY, key.mac, sizeof(key.mac)),
		OSSL_PARAM_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, sizeof(digest) - 1),
		OSSL_PARAM_END,
	};
	bool ok;

	if (!copy_key(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)), sealing ? NULL : name, &key))
		return (sealing ? -1 : 0);
	if (sealing)
		memcpy(name, key.name, NAME_BYTES);
	ok = (!sealing || RAND_bytes(iv, EVP_MAX_IV_LENGTH) == 1) &&
	    EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), NULL, key.cipher, iv, sealing) == 1 &&
	    EVP_MAC_CTX_set_params(mac, params) == 1;
	OPENSSL_cleanse(&key, sizeof(key));
	return (ok ? 1 : -1);
}

int
tls_ticket_limit(SSL *ssl, int64_t seconds, struct str note)
{
	int64_t most = TICKET_DAYS * DAY_SECONDS;
	int64_t deadline = time(NULL) + (seconds < most ? seconds : most);
	struct buf data = BUF_INIT(sizeof(deadline) + note.n);
	bool ok = buf_add(&data, &deadline, sizeof(deadline)) == 0 && buf_add_str(&data, note) == 0 &&
	    SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), data.data, data.len) == 1;

	buf_free(&data);
	return (ok ? 0 : -1);
}

struct str
tls_ticket_note(SSL *ssl)
{
	void *data;
	size_t n;

	if (SSL_SESSION_get0_ticket_appdata(SSL_get_session(ssl), &data, &n) != 1 || n < sizeof(int64_t))
		return (STR_NONE);
	return ((struct str){ (const char *)data + sizeof(int64_t), n - sizeof(int64_t) });
}

static bool
may_resume(SSL_SESSION *session)
{
	int64_t deadline;
	void *data;
	size_t n;

	if (SSL_SESSION_get0_peer(session) == NULL)
		return (true);
	if (SSL_SESSION_get0_ticket_appdata(session, &data, &n) != 1 || n < sizeof(deadline))
		return (false);
	memcpy(&deadline, data, sizeof(deadline));
	return (time(NULL) < deadline);
}

/* OpenSSL's callback for a client's session ticket: decides whether to resume the session or make a
 * full handshake.  Either way the client gets a new ticket. */
static SSL_TICKET_RETURN
on_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *name, size_t name_len,
    SSL_TICKET_STATUS status, void *arg)
{
	bool opened = status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW;

	(void)ssl;
	(void)name;
	(void)name_len;
	(void)arg;
	if (opened && may_resume(session))
		return (SSL_TICKET_RETURN_USE_RENEW);
	return (SSL_TICKET_RETURN_IGNORE_RENEW);
}

struct tls_tickets *
tls_tickets_new(SSL_CTX *ctx)
{
	static const unsigned char owner[] = "natsd";
	struct tls_tickets *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return (NULL);
	if (SSL_CTX_set_app_data(ctx, t) != 1) {
		free(t);
		return (NULL);
	}
	pthread_mutex_init(&t->lock, NULL);
	SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_session_id_context(ctx, owner, sizeof(owner) - 1);
	SSL_CTX_set_num_tickets(ctx, 1);
	SSL_CTX_set_timeout(ctx, TICKET_DAYS * DAY_SECONDS);
	SSL_CTX_set_tlsext_ticket_key_evp_cb(ctx, on_key);
	SSL_CTX_set_session_ticket_cb(ctx, NULL, on_ticket, NULL);
	return (t);
}

void
tls_tickets_free(struct tls_tickets *t)
{
	if (t == NULL)
		return;
	pthread_mutex_destroy(&t->lock);
	OPENSSL_cleanse(t->keys, sizeof(t->keys));
	free(t);
}
