#include "config.h"

#include "natsd-front/tls/dial_staple.h"

#include <openssl/hmac.h>
#include <openssl/rsa.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-front/tls/library.h"
#include "natsd-front/tls/detach.h"
#include "natsd-front/tls/record.h"

#define TRANSCRIPT_MAX ((size_t)1 << 20) /* so its records have numbers below 256 */
#define CHANGE_CIPHER_BYTES (TLS_RECORD_HEAD + 1)
#define SIGNATURE_MAX 2048u
#define SIGNED_PADDING 64u
#define SIGNED_CONTEXT "TLS 1.3, client CertificateVerify"

struct dial_staple {
	struct buf transcript;
	size_t first_hello_n;
	size_t certificate_at; /* ours, in the transcript; 0: none */
	uint32_t scheme;       /* of our CertificateVerify; 0: none */
	bool retried;	       /* the server has asked for a second ClientHello */
	bool wanted;
	bool failed; /* no memory for the transcript */
	struct tls_secret secret;
};

/* ---- TLS has big-endian numbers, and vectors behind their length ---- */

static uint32_t
read_number(struct rd *in, size_t bytes)
{
	uint32_t number = 0;

	while (bytes-- > 0)
		number = number << 8 | rd_u8(in);
	return (number);
}

static struct str
read_vector(struct rd *in, size_t length_bytes)
{
	return (rd_bytes(in, read_number(in, length_bytes)));
}

static struct rd
enter_vector(struct rd *in, size_t length_bytes)
{
	struct str content = read_vector(in, length_bytes);

	return (rd_of(content.n != 0 ? content.p : "", content.n));
}

static void
put(struct dial_staple *d, const void *p, size_t n)
{
	d->failed |= n != 0 && buf_add(&d->transcript, p, n) != 0;
}

static void
put_number(struct dial_staple *d, size_t bytes, size_t number)
{
	while (bytes-- > 0)
		put(d, &(uint8_t){ (uint8_t)(number >> 8 * bytes) }, 1);
}

static void
put_vector(struct dial_staple *d, size_t length_bytes, struct str content)
{
	put_number(d, length_bytes, content.n);
	put(d, content.p, content.n);
}

/* ---- watching the handshake ---- */

static void
on_secret(const SSL *ssl, const char *line)
{
	struct dial_staple *d = tls_of(ssl)->dial_staple;

	if (d != NULL)
		(void)tls_secret_read(&d->secret, ssl, line, STR("CLIENT_HANDSHAKE_TRAFFIC_SECRET"));
	tls_follow_secret(ssl, line);
}

void
dial_staple_prepare(SSL_CTX *ctx)
{
	SSL_CTX_set_keylog_callback(ctx, on_secret);
#ifdef SSL_OP_NO_TX_CERTIFICATE_COMPRESSION /* OpenSSL 3.2 */
	SSL_CTX_set_options(ctx, SSL_OP_NO_TX_CERTIFICATE_COMPRESSION);
#endif
}

struct dial_staple *
dial_staple_new(void)
{
	struct dial_staple *d = calloc(1, sizeof(*d));

	if (d != NULL)
		d->transcript = BUF_INIT(TRANSCRIPT_MAX);
	return (d);
}

void
dial_staple_free(struct dial_staple *d)
{
	if (d == NULL)
		return;
	buf_free(&d->transcript);
	tls_secret_wipe(&d->secret);
	free(d);
}

static bool
asks_for_status(struct rd *request)
{
	struct rd extensions;

	(void)read_vector(request, 1);
	for (extensions = enter_vector(request, 2); rd_need(&extensions, 4); (void)read_vector(&extensions, 2))
		if (read_number(&extensions, 2) == TLSEXT_TYPE_status_request)
			return (true);
	return (false);
}

void
dial_staple_note(struct dial_staple *d, bool written, struct str message)
{
	struct rd in = rd_of(message.p, message.n);
	uint8_t type = rd_u8(&in);
	struct rd body = enter_vector(&in, 3);

	if (written && type == SSL3_MT_CLIENT_HELLO && d->first_hello_n == 0)
		d->first_hello_n = message.n;
	else if (written && type == SSL3_MT_CLIENT_HELLO)
		d->retried = true;
	else if (written && type == SSL3_MT_CERTIFICATE)
		d->certificate_at = d->transcript.len;
	else if (written && type == SSL3_MT_CERTIFICATE_VERIFY)
		d->scheme = read_number(&body, 2);
	else if (type == SSL3_MT_CERTIFICATE_REQUEST)
		d->wanted = asks_for_status(&body);
	put(d, message.p, message.n);
}

/* ---- the new flight: each message is appended to the transcript ---- */

static const EVP_MD *
digest_of(const struct dial_staple *d)
{
	return (d->secret.suite->digest());
}

/* After a HelloRetryRequest, the first ClientHello counts by its hash (RFC 8446, 4.4.1). */
static bool
hash_transcript(const struct dial_staple *d, uint8_t hash[EVP_MAX_MD_SIZE])
{
	size_t size = d->secret.suite->secret_bytes, skipped = d->retried ? d->first_hello_n : 0;
	uint8_t stand_in[4 + EVP_MAX_MD_SIZE] = { SSL3_MT_MESSAGE_HASH, 0, 0, (uint8_t)size };
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	bool ok = !d->failed && ctx != NULL && EVP_DigestInit(ctx, digest_of(d)) == 1;

	if (ok && d->retried)
		ok = EVP_Digest(d->transcript.data, skipped, stand_in + 4, NULL, digest_of(d), NULL) == 1 &&
		    EVP_DigestUpdate(ctx, stand_in, 4 + size) == 1;
	ok = ok && EVP_DigestUpdate(ctx, d->transcript.data + skipped, d->transcript.len - skipped) == 1 &&
	    EVP_DigestFinal(ctx, hash, NULL) == 1;
	EVP_MD_CTX_free(ctx);
	return (ok);
}

/* former: OpenSSL's Certificate, whose entries have no extensions. */
static bool
put_certificate(struct dial_staple *d, struct str former, struct str staple)
{
	struct rd in = rd_of(former.p, former.n), body, list;
	size_t status_n = 1 + 3 + staple.n, extensions_n = 2 + 2 + status_n, list_n;
	struct str context, leaf, issuers;

	put_number(d, 1, rd_u8(&in));
	body = enter_vector(&in, 3);
	context = read_vector(&body, 1);
	list = enter_vector(&body, 3);
	list_n = rd_left(&list) + extensions_n;
	leaf = read_vector(&list, 3);
	if (leaf.n == 0 || read_vector(&list, 2).n != 0 || extensions_n > UINT16_MAX)
		return (false);
	issuers = rd_bytes(&list, rd_left(&list));
	put_number(d, 3, 1 + context.n + 3 + list_n);
	put_vector(d, 1, context);
	put_number(d, 3, list_n);
	put_vector(d, 3, leaf);
	put_number(d, 2, extensions_n);
	put_number(d, 2, TLSEXT_TYPE_status_request);
	put_number(d, 2, status_n);
	put_number(d, 1, TLSEXT_STATUSTYPE_ocsp);
	put_vector(d, 3, staple);
	put(d, issuers.p, issuers.n);
	return (true);
}

/* With the key, digest and padding of OpenSSL's own signature. */
static bool
sign(SSL *ssl, const uint8_t *text, size_t n, uint8_t *signature, size_t *size)
{
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	EVP_PKEY_CTX *key = NULL;
	int digest, type;
	bool ok = ctx != NULL && SSL_get_signature_nid(ssl, &digest) == 1 && SSL_get_signature_type_nid(ssl, &type) == 1 &&
	    EVP_DigestSignInit_ex(ctx, &key, digest == NID_undef ? NULL : OBJ_nid2sn(digest), NULL, NULL,
		SSL_get_privatekey(ssl), NULL) == 1;

	if (ok && type == EVP_PKEY_RSA_PSS)
		ok = EVP_PKEY_CTX_set_rsa_padding(key, RSA_PKCS1_PSS_PADDING) > 0 &&
		    EVP_PKEY_CTX_set_rsa_pss_saltlen(key, RSA_PSS_SALTLEN_DIGEST) > 0;
	ok = ok && EVP_DigestSign(ctx, signature, size, text, n) == 1;
	EVP_MD_CTX_free(ctx);
	return (ok);
}

/* RFC 8446, 4.4.3 */
static bool
put_verify(struct dial_staple *d, SSL *ssl)
{
	uint8_t text[SIGNED_PADDING + sizeof(SIGNED_CONTEXT) + EVP_MAX_MD_SIZE], signature[SIGNATURE_MAX];
	size_t hash_at = SIGNED_PADDING + sizeof(SIGNED_CONTEXT), n = sizeof(signature);

	memset(text, ' ', SIGNED_PADDING);
	memcpy(text + SIGNED_PADDING, SIGNED_CONTEXT, sizeof(SIGNED_CONTEXT));
	if (!hash_transcript(d, text + hash_at) || !sign(ssl, text, hash_at + d->secret.suite->secret_bytes, signature, &n))
		return (false);
	put_number(d, 1, SSL3_MT_CERTIFICATE_VERIFY);
	put_number(d, 3, 2 + 2 + n);
	put_number(d, 2, d->scheme);
	put_vector(d, 2, (struct str){ (const char *)signature, n });
	return (true);
}

/* RFC 8446, 4.4.4 */
static bool
put_finished(struct dial_staple *d)
{
	uint8_t key[EVP_MAX_MD_SIZE], hash[EVP_MAX_MD_SIZE], mac[EVP_MAX_MD_SIZE];
	size_t n = d->secret.suite->secret_bytes;
	bool ok = hash_transcript(d, hash) && tls_secret_expand(&d->secret, STR("tls13 finished"), n, key) &&
	    HMAC(digest_of(d), key, (int)n, hash, n, mac, NULL) != NULL;

	explicit_bzero(key, sizeof(key));
	if (ok) {
		put_number(d, 1, SSL3_MT_FINISHED);
		put_vector(d, 3, (struct str){ (const char *)mac, n });
	}
	return (ok && !d->failed);
}

static bool
seal_flight(struct dial_staple *d, struct buf *out)
{
	struct rd flight = rd_of(d->transcript.data + d->certificate_at, d->transcript.len - d->certificate_at);

	while (rd_left(&flight) > 0) {
		struct str part = rd_bytes(&flight, rd_left(&flight) < TLS_RECORD_BYTES ? rd_left(&flight) : TLS_RECORD_BYTES);
		uint8_t *record = buf_room(out, part.n + TLS_SEALED_EXTRA);

		if (record == NULL || !tls_record_seal(&d->secret, SSL3_RT_HANDSHAKE, part, record))
			return (false);
		out->len += part.n + TLS_SEALED_EXTRA;
	}
	return (true);
}

static bool
make_flight(struct dial_staple *d, SSL *ssl, struct str staple, struct buf *out)
{
	struct buf former = BUF_INIT(TRANSCRIPT_MAX);
	bool ok = !d->failed && d->secret.suite != NULL &&
	    buf_add(&former, d->transcript.data + d->certificate_at, d->transcript.len - d->certificate_at) == 0;

	d->transcript.len = d->certificate_at;
	ok = ok && put_certificate(d, buf_str(&former), staple) && put_verify(d, ssl) && put_finished(d) && seal_flight(d, out);
	buf_free(&former);
	return (ok);
}

/* The new records take the nonces of OpenSSL's, so none of those may have left, and nothing else may stand among them. */
static bool
is_whole_flight(const struct dial_staple *d, struct rd records)
{
	size_t content_n = 0;

	while (rd_left(&records) > 0) {
		uint8_t type = rd_u8(&records);
		size_t n;

		(void)read_number(&records, 2);
		n = TLS_RECORD_HEAD + read_vector(&records, 2).n;
		if (type != SSL3_RT_APPLICATION_DATA || n <= TLS_SEALED_EXTRA)
			return (false);
		content_n += n - TLS_SEALED_EXTRA;
	}
	return (d->certificate_at != 0 && content_n == d->transcript.len - d->certificate_at);
}

int
dial_staple_apply(struct dial_staple *d, SSL *ssl, struct buf *out, size_t flight_at, struct err *e)
{
	size_t n, end = out->len;
	void *staple;
	bool whole, ok;

	if (SSL_version(ssl) != TLS1_3_VERSION || !d->wanted || d->scheme == 0 || (staple = tls_context_staple_copy(ssl, &n)) == NULL)
		return (0);
	out->len = flight_at;
	if (end - flight_at >= CHANGE_CIPHER_BYTES && out->data[flight_at] == SSL3_RT_CHANGE_CIPHER_SPEC)
		out->len += CHANGE_CIPHER_BYTES;
	whole = is_whole_flight(d, rd_of(out->data + out->len, end - out->len));
	ok = whole && make_flight(d, ssl, (struct str){ staple, n }, out);
	OPENSSL_free(staple);
	if (ok)
		return (0);
	out->len = flight_at;
	if (!whole)
		return (err_set(e, "tls: cannot send the OCSP staple: the end of the handshake has an unexpected form"));
	return (tls_library_error(e, "tls: cannot send the OCSP staple"));
}
