#include "config.h"

#include <string.h>

#include "natsd-front/tls/alert.h"
#include "natsd-front/tls/record.h"

/* The record is sealed in advance, so that the secret need not be kept. */
static void
on_secret(const SSL *ssl, const char *line)
{
	static const char alert[TLS_ALERT_BYTES - TLS_SEALED_EXTRA] = { SSL3_AL_FATAL, SSL3_AD_BAD_CERTIFICATE };
	struct tls *t = tls_of(ssl);
	struct tls_secret secret;

	if (tls_secret_read(&secret, ssl, line, STR("SERVER_TRAFFIC_SECRET_0")))
		t->has_alert = tls_record_seal(&secret, 0, SSL3_RT_ALERT, (struct str){ alert, sizeof(alert) }, t->alert);
	explicit_bzero(&secret, sizeof(secret));
}

void
tls_alert_prepare(SSL_CTX *ctx)
{
	SSL_CTX_set_keylog_callback(ctx, on_secret);
}

void
tls_alert_bad_certificate(const struct tls *t, struct buf *flight)
{
	/* In TLS 1.2 the server's encryption begins within its last flight. */
	static const uint8_t plain[] = { SSL3_RT_ALERT, 3, 3, 0, 2, SSL3_AL_FATAL,
		SSL3_AD_BAD_CERTIFICATE };

	flight->len = 0;
	if (!SSL_is_server(t->ssl))
		return;
	if (SSL_version(t->ssl) != TLS1_3_VERSION)
		(void)buf_add(flight, plain, sizeof(plain));
	else if (t->has_alert)
		(void)buf_add(flight, t->alert, sizeof(t->alert));
}
