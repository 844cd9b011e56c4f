#include "config.h"

#include <assert.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/tls/detach.h"
#include "natsd-front/tls/dial_staple.h"
#include "natsd-front/tls/layer.h"
#include "natsd-front/tls/tls.h"
#include "natsd-front/tls/why.h"

#define RECORD_ALERT 21u
#define RECORD_HANDSHAKE 22u
#define VERSION_MAJOR_END 0x10u
#define RECORD_WEAR_BYTES 32u /* the cipher's blocks for a record's end and its tag */

static void on_message(int write, int version, int type, const void *p, size_t n, SSL *ssl,
    void *arg);

struct tls *
tls_new(const struct tls_context *context, enum tls_use use)
{
	struct tls *t = calloc(1, sizeof(*t));
	BIO *bio;

	if (t == NULL)
		return (NULL);
	t->ssl = SSL_new(tls_context_ssl(context, use));
	bio = tls_bio_new(&t->io);
	if (t->ssl == NULL || bio == NULL || (use == TLS_DIAL && (t->dial_staple = dial_staple_new()) == NULL) ||
	    (use != TLS_MONITOR && (t->layer = calloc(1, sizeof(*t->layer))) == NULL)) {
		BIO_free(bio);
		tls_free(t, NULL);
		ERR_clear_error();
		return (NULL);
	}
	SSL_set_bio(t->ssl, bio, bio);
	if (use == TLS_DIAL) {
		SSL_set_connect_state(t->ssl);
		t->layer->is_client = true;
	} else {
		SSL_set_accept_state(t->ssl);
	}
	SSL_set_msg_callback(t->ssl, on_message);
	SSL_set_msg_callback_arg(t->ssl, t);
	SSL_set_app_data(t->ssl, t);
	return (t);
}

int
tls_expect_name(struct tls *t, const char *name)
{
	bool address = strchr(name, ':') != NULL || name[strspn(name, "0123456789.")] == '\0';

	if ((t->expected_name = strdup(name)) == NULL)
		return (-1);
	return (address || SSL_set_tlsext_host_name(t->ssl, t->expected_name) == 1 ? 0 : -1);
}

struct tls *
tls_of(const SSL *ssl)
{
	return (SSL_get_app_data(ssl));
}

void
tls_free(struct tls *t, struct blob_store *here)
{
	if (t == NULL)
		return;
	if (t->unsent != NULL)
		blob_drop(here, t->unsent);
	tls_peer_free(t->peer);
	dial_staple_free(t->dial_staple);
	free(t->expected_name);
	free(t->unverified);
	sk_X509_pop_free(t->path, X509_free);
	SSL_free(t->ssl);
	tls_layer_free(t->layer);
	free(t);
}

/*
 * After the handshake the protocol's own messages are rare.  Many in a row without data are an
 * attack: the rest of the input is not looked at any more.
 */
static void
on_message(int write, int version, int type, const void *p, size_t n, SSL *ssl, void *arg)
{
	struct tls *t = arg;

	(void)version;
	(void)ssl;
	if (t->dial_staple != NULL && type == SSL3_RT_HANDSHAKE)
		dial_staple_note(t->dial_staple, write, (struct str){ p, n });
	if (t->layer != NULL)
		tls_follow_message(t, write, type, (struct str){ p, n });
	if (write || !t->established || type != SSL3_RT_HANDSHAKE)
		return;
	if (++t->idle_records <= TLS_IDLE_RECORDS_MAX)
		return;
	t->flooded = true;
	t->io.in_n = 0;
}

/* The library wants more input, and nothing else. */
static bool
wants_input(const struct tls *t, int rc)
{
	return (SSL_get_error(t->ssl, rc) == SSL_ERROR_WANT_READ && !t->flooded);
}

static enum tls_result
finish_handshake(struct tls *t, struct buf *out, size_t flight_at, struct err *e)
{
	t->established = t->dial_staple == NULL || dial_staple_apply(t->dial_staple, t->ssl, out, flight_at, e) == 0;
	dial_staple_free(t->dial_staple);
	t->dial_staple = NULL;
	if (t->layer != NULL)
		tls_follow_established(t);
	return (t->established ? TLS_OK : TLS_FAILED);
}

enum tls_result
tls_handshake(struct tls *t, struct buf *out, struct err *e)
{
	size_t flight_at = out->len;
	enum tls_result result;
	int rc;

	ERR_clear_error();
	t->io.out = out;
	rc = SSL_do_handshake(t->ssl);
	if (rc == 1) {
		result = finish_handshake(t, out, flight_at, e);
	} else if (wants_input(t, rc)) {
		result = TLS_MORE;
	} else {
		tls_why(t->ssl, e);
		result = TLS_FAILED;
	}
	t->io.out = NULL;
	return (result);
}

static enum tls_result
open_by_library(struct tls *t, uint8_t *to, size_t n, size_t *got, struct buf *out)
{
	enum tls_result result = TLS_OK;
	size_t done;

	*got = 0;
	t->io.out = out;
	while (*got < n) {
		if (SSL_read_ex(t->ssl, to + *got, n - *got, &done) == 1) {
			*got += done;
			t->idle_records = 0;
			continue;
		}
		result = wants_input(t, 0) ? TLS_MORE
		    : SSL_get_error(t->ssl, 0) == SSL_ERROR_ZERO_RETURN ? TLS_OVER : TLS_FAILED;
		break;
	}
	if (result == TLS_FAILED || result == TLS_OVER)
		ERR_clear_error();
	t->io.out = NULL;
	return (result);
}

enum tls_result
tls_open(struct tls *t, uint8_t *to, size_t n, size_t *got, struct buf *out)
{
	const struct tls_io before = t->io;
	enum tls_result result;

	if (t->ssl == NULL) {
		result = tls_layer_open(t->layer, &t->io, to, n, got, out);
		t->flooded = t->layer->idle_records > TLS_IDLE_RECORDS_MAX;
		return (result);
	}
	result = open_by_library(t, to, n, got, out);
	if (t->layer == NULL || (result != TLS_FAILED && tls_layer_skip(t->layer, before.in, before.in_n - t->io.in_n) == 0))
		return (result);
	tls_layer_free(t->layer);
	t->layer = NULL;
	return (TLS_FAILED);
}

bool
tls_holds(const struct tls *t)
{
	return (t->io.in_n != 0 || (t->ssl == NULL ? t->layer->plain.n > 0 : SSL_pending(t->ssl) > 0));
}

static bool
is_1_3(const struct tls *t)
{
	if (t->ssl != NULL)
		return (SSL_version(t->ssl) == TLS1_3_VERSION);
	return (t->layer->in.suite == NULL || !t->layer->in.suite->is_1_2);
}

static bool
is_chacha(const struct tls *t)
{
	if (t->ssl != NULL)
		return (SSL_CIPHER_get_cipher_nid(SSL_get_current_cipher(t->ssl)) == NID_chacha20_poly1305);
	return (t->layer->out.suite != NULL && t->layer->out.suite->cipher == EVP_chacha20_poly1305);
}

/*
 * The only KeyUpdate that the peer has not asked for, at the same place with and without a hand-over.
 * Some libraries cannot take one, so small records count as little as they wear the key.
 * ChaCha20 has no limit that could be reached.  TLS 1.2 has no way to change keys but renegotiation, which is off.
 */
static void
wear_key(struct tls *t, size_t n)
{
	if (t->key_wear < TLS_BYTES_PER_KEY) {
		t->key_wear += n + RECORD_WEAR_BYTES;
	} else if (!is_1_3(t) || is_chacha(t)) {
		t->key_wear = 0;
	} else if (t->ssl == NULL) {
		t->layer->owes_update = true;
		t->key_wear = 0;
	} else if (SSL_key_update(t->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1) {
		t->key_wear = 0;
	}
}

/* Each write makes one record, and the client may have asked for short ones. */
int
tls_seal(struct tls *t, const uint8_t *p, size_t n, struct buf *out)
{
	size_t done;

	assert(n <= TLS_RECORD_BYTES);
	wear_key(t, n);
	if (t->ssl == NULL)
		return (tls_layer_seal(t->layer, (struct str){ (const char *)p, n }, out));
	t->io.out = out;
	for (; n > 0; p += done, n -= done)
		if (SSL_write_ex(t->ssl, p, n, &done) != 1)
			break;
	t->io.out = NULL;
	if (n == 0)
		return (0);
	ERR_clear_error();
	return (-1);
}

void
tls_say_end(struct tls *t, struct buf *out)
{
	if (t->ssl == NULL) {
		tls_layer_say_end(t->layer, out);
		return;
	}
	t->io.out = out;
	SSL_shutdown(t->ssl);
	t->io.out = NULL;
	ERR_clear_error();
}

/* ---- names ---- */

const char *
tls_version(const struct tls *t)
{
	return (is_1_3(t) ? "1.3" : "1.2");
}

const char *
tls_cipher(const struct tls *t)
{
	const SSL_CIPHER *cipher = t->ssl == NULL ? NULL : SSL_get_current_cipher(t->ssl);
	const char *name = cipher == NULL ? NULL : SSL_CIPHER_standard_name(cipher);

	if (t->ssl == NULL && t->layer->out.suite != NULL)
		return (t->layer->out.suite->name);
	return (name == NULL ? "" : name);
}

const X509 *
tls_peer_cert(struct tls *t, const struct tls_context *context)
{
	if (t->ssl != NULL)
		return (SSL_get0_peer_certificate(t->ssl));
	if (t->path == NULL && t->peer != NULL && tls_context_anchors(context) != NULL)
		(void)tls_peer_verify(t->peer->leaf, t->peer->issuers, NULL, tls_context_anchors(context), &t->path);
	return (t->path == NULL ? NULL : sk_X509_value(t->path, 0));
}

bool
tls_looks_like(const uint8_t *p, size_t n)
{
	return ((n < 1 || p[0] == RECORD_HANDSHAKE || p[0] == RECORD_ALERT) &&
	    (n < 2 || p[1] < VERSION_MAJOR_END));
}
