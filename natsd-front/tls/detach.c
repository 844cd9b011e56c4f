#include "config.h"

#include "natsd-front/tls/detach.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/tls/layer.h"

/* ---- following OpenSSL ---- */

/* OpenSSL logs a secret when it begins to use it, and the server's first. */
void
tls_follow_secret(const SSL *ssl, const char *line)
{
	struct tls *t = tls_of(ssl);
	bool is_client = !SSL_is_server(ssl);
	struct tls_secret secret = { .suite = NULL };

	if (t->layer != NULL) {
		(void)tls_secret_read(is_client ? &t->layer->out : &t->layer->in, ssl, line, STR("CLIENT_TRAFFIC_SECRET_0"));
	} else if (tls_secret_read(&secret, ssl, line, STR("SERVER_TRAFFIC_SECRET_0")) && (t->layer = calloc(1, sizeof(*t->layer))) != NULL) {
		*(is_client ? &t->layer->in : &t->layer->out) = secret;
		t->layer->is_client = is_client;
	}
	tls_secret_wipe(&secret);
}

/* OpenSSL reports the inner type of each record, and after it each handshake message that the record completes. */
void
tls_follow_message(struct tls_layer *l, bool is_ours, int type, struct str message)
{
	struct tls_secret *secret = is_ours ? &l->out : &l->in;

	if (message.n == 0 || (type != SSL3_RT_INNER_CONTENT_TYPE && type != SSL3_RT_HANDSHAKE))
		return;
	if (type == SSL3_RT_INNER_CONTENT_TYPE)
		secret->number++;
	else if (message.p[0] == SSL3_MT_KEY_UPDATE)
		(void)tls_secret_update(secret);
	if (!is_ours) /* OpenSSL does not tell how many bytes it has */
		l->update_bytes = type == SSL3_RT_INNER_CONTENT_TYPE && message.p[0] == SSL3_RT_HANDSHAKE;
}

bool
tls_can_detach(const struct tls *t)
{
	return (t->established && t->layer != NULL && t->layer->in.suite != NULL && t->layer->out.suite != NULL);
}

bool
tls_is_amid_message(const struct tls *t)
{
	return (t->ssl != NULL && t->layer->update_bytes != 0);
}

/* ---- leaving it ---- */

static bool
say_last_record(struct tls *t, struct buf *out)
{
	bool ok;

	t->io.out = out;
	ok = SSL_key_update(t->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1 && SSL_do_handshake(t->ssl) == 1;
	t->io.out = NULL;
	ERR_clear_error();
	return (ok);
}

/* If all that OpenSSL has written is a KeyUpdate under this secret, it has sealed nothing with the next. */
static bool
is_key_update(struct tls_secret *s, struct str written)
{
	const struct str expected = TLS_KEY_UPDATE;
	uint8_t inner[TLS_SEALED_EXTRA];

	return (written.n == expected.n + TLS_SEALED_EXTRA && tls_record_open(s, written, inner) &&
	    memcmp(inner, expected.p, expected.n) == 0 && inner[expected.n] == SSL3_RT_HANDSHAKE);
}

static uint16_t
fragment_max(const SSL *ssl)
{
	uint8_t asked = SSL_SESSION_get_max_fragment_length(SSL_get_session(ssl));

	return ((uint16_t)(asked >= TLSEXT_max_fragment_length_512 && asked <= TLSEXT_max_fragment_length_4096 ? 256U << asked : TLS_RECORD_BYTES));
}

int
tls_detach(struct tls *t, struct buf *out)
{
	struct tls_layer *l = t->layer;
	size_t at = out->len;
	struct tls_secret ours;
	bool ok;

	if (!tls_can_detach(t) || tls_is_amid_message(t) || SSL_pending(t->ssl) > 0)
		return (-1);
	ours = l->out;
	ok = say_last_record(t, out) && out->len > at &&
	    is_key_update(&ours, (struct str){ (const char *)out->data + at, out->len - at }) && tls_secret_update(&ours);
	if (ok) {
		l->fragment_max = fragment_max(t->ssl);
		SSL_free(t->ssl);
		t->ssl = NULL;
		l->out = ours;
		l->may_seal = true;
	}
	tls_secret_wipe(&ours);
	return (ok ? 0 : -1);
}

/* ---- in the next front ---- */

struct tls *
tls_inherit(const struct image_tls *r, struct err *e)
{
	struct tls *t = calloc(1, sizeof(*t));

	if (t == NULL) {
		err_set(e, "no memory");
		return (NULL);
	}
	if ((t->layer = tls_layer_unpack(r, e)) == NULL) {
		free(t);
		return (NULL);
	}
	t->established = true;
	return (t);
}

void
tls_inherited_begin(struct tls *t)
{
	t->layer->may_seal = true;
}
