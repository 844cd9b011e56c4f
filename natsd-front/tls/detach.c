#include "config.h"

#include "natsd-front/tls/detach.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/tls/layer.h"

/* room for the output of seal_probe(): a pending KeyUpdate, and a record with one byte */
#define PROBE_MAX 256U

/* ---- tracking OpenSSL's secrets and record numbers ---- */

/* Copies a TLS 1.3 traffic secret from a line of OpenSSL's key log.  OpenSSL logs a secret when it
 * begins to use it. */
void
tls_follow_secret(const SSL *ssl, const char *line)
{
	struct tls_layer *l = tls_of(ssl)->layer;

	if (l != NULL && !tls_secret_read(l->is_client ? &l->out : &l->in, ssl, line, STR("CLIENT_TRAFFIC_SECRET_0")))
		(void)tls_secret_read(l->is_client ? &l->in : &l->out, ssl, line, STR("SERVER_TRAFFIC_SECRET_0"));
}

/* Keeps our copy of the TLS 1.3 sequence numbers and secrets in step with OpenSSL.  OpenSSL reports
 * the inner type of each record, and after it each handshake message that the record completes. */
static void
follow_1_3(struct tls_layer *l, bool is_ours, int type, uint8_t first)
{
	struct tls_secret *secret = is_ours ? &l->out : &l->in;

	if (secret->suite == NULL || (type != SSL3_RT_INNER_CONTENT_TYPE && type != SSL3_RT_HANDSHAKE))
		return;
	if (type == SSL3_RT_INNER_CONTENT_TYPE)
		secret->number++;
	else if (first == SSL3_MT_KEY_UPDATE)
		(void)tls_secret_update(secret);
	/* Here update_bytes is only a flag for an incomplete handshake message, since OpenSSL does
	 * not tell how much of it has arrived. */
	if (!is_ours)
		l->update_bytes = type == SSL3_RT_INNER_CONTENT_TYPE && first == SSL3_RT_HANDSHAKE;
}

/*
 * Counts the records that OpenSSL sends and receives.  In TLS 1.2, record numbers begin after
 * ChangeCipherSpec.  Records are counted by their headers, which OpenSSL reports before it has the
 * body.
 */
void
tls_follow_message(struct tls *t, bool is_ours, int type, struct str message)
{
	struct tls_secret *secret = is_ours ? &t->layer->out : &t->layer->in;

	if (message.n == 0)
		return;
	if (SSL_version(t->ssl) != TLS1_2_VERSION)
		follow_1_3(t->layer, is_ours, type, (uint8_t)message.p[0]);
	else if (type == SSL3_RT_HEADER)
		secret->number = message.p[0] == SSL3_RT_CHANGE_CIPHER_SPEC ? 0 : secret->number + 1;
}

void
tls_follow_established(struct tls *t)
{
	struct tls_layer *l = t->layer;

	if (SSL_version(t->ssl) == TLS1_2_VERSION)
		(void)tls_secrets_derive(l->is_client ? &l->out : &l->in, l->is_client ? &l->in : &l->out, t->ssl);
	if (l->in.suite != NULL && l->out.suite != NULL)
		return;
	tls_layer_free(l);
	t->layer = NULL;
}

bool
tls_can_detach(const struct tls *t)
{
	return (t->established && t->layer != NULL && t->layer->in.suite != NULL && t->layer->out.suite != NULL);
}

bool
tls_is_amid_message(const struct tls *t)
{
	return (t->ssl != NULL && (t->layer->update_bytes != 0 || SSL_is_init_finished(t->ssl) != 1));
}

/* ---- taking a connection over from OpenSSL ---- */

/* Has OpenSSL encrypt one byte into `room`, and returns the first record there, which is never
 * sent.  Empty: that has failed. */
static struct str
seal_probe(struct tls *t, struct buf *room)
{
	bool ok;

	t->io.out = room;
	ok = SSL_write(t->ssl, "", 1) == 1;
	t->io.out = NULL;
	ERR_clear_error();
	if (!ok || room->len < TLS_RECORD_HEAD || room->len < tls_record_bytes(room->data))
		return (STR_NONE);
	return ((struct str){ (const char *)room->data, tls_record_bytes(room->data) });
}

/* Switches the encryption of output from OpenSSL to our own layer.  For that, OpenSSL encrypts a
 * test record that is never sent.  Its sequence number is then ahead of what the peer expects, so
 * the SSL object is unusable, and is freed even on failure. */
static bool
take_over_sealing(struct tls *t)
{
	struct tls_layer *l = t->layer;
	struct buf room = BUF_INIT(PROBE_MAX);

	/* Stop counting OpenSSL's TLS records: the one that seal_probe() is about to encrypt is
	 * never sent. */
	SSL_set_msg_callback(t->ssl, NULL);
	l->may_seal = tls_secret_continue(&l->out, seal_probe(t, &room));
	SSL_free(t->ssl);
	t->ssl = NULL;
	if (room.len > 0)
		explicit_bzero(room.data, room.len);
	buf_free(&room);
	return (l->may_seal);
}

static uint16_t
fragment_max(const SSL *ssl)
{
	uint8_t asked = SSL_SESSION_get_max_fragment_length(SSL_get_session(ssl));

	return ((uint16_t)(asked >= TLSEXT_max_fragment_length_512 && asked <= TLSEXT_max_fragment_length_4096 ? 256U << asked : TLS_RECORD_BYTES));
}

int
tls_detach(struct tls *t)
{
	struct tls_layer *l = t->layer;

	if (!tls_can_detach(t) || tls_is_amid_message(t) || SSL_pending(t->ssl) > 0)
		return (-1);
	l->fragment_max = fragment_max(t->ssl);
	l->owes_update = SSL_get_key_update_type(t->ssl) != SSL_KEY_UPDATE_NONE;
	if (l->in.suite->is_1_2 && l->partial >= TLS_RECORD_HEAD)
		l->in.number--; /* the incomplete record was already counted at its header */
	return (take_over_sealing(t) ? 0 : -1);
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
	t->key_wear = r->key_wear;
	t->established = true;
	return (t);
}

void
tls_inherited_begin(struct tls *t)
{
	t->layer->may_seal = true;
}
