#include "config.h"

#include "natsd-front/tls/alert.h"

#include "natsd-front/tls/layer.h"

/* The alert takes the number of the flight's first record.  The secret is then wiped, so nothing can follow it. */
static void
seal_alert(struct tls_secret *secret, struct buf *flight)
{
	static const char alert[] = { SSL3_AL_FATAL, SSL3_AD_BAD_CERTIFICATE };
	uint8_t record[sizeof(alert) + TLS_SEALED_EXTRA];

	secret->number = 0;
	if (tls_record_seal(secret, SSL3_RT_ALERT, (struct str){ alert, sizeof(alert) }, record))
		(void)buf_add(flight, record, sizeof(record));
	tls_secret_wipe(secret);
}

void
tls_alert_bad_certificate(struct tls *t, struct buf *flight)
{
	/* In TLS 1.2 the server's encryption begins within its last flight. */
	static const uint8_t plain[] = { SSL3_RT_ALERT, 3, 3, 0, 2, SSL3_AL_FATAL,
		SSL3_AD_BAD_CERTIFICATE };

	flight->len = 0;
	if (t->ssl == NULL || !SSL_is_server(t->ssl))
		return;
	if (SSL_version(t->ssl) != TLS1_3_VERSION)
		(void)buf_add(flight, plain, sizeof(plain));
	else if (t->layer != NULL)
		seal_alert(&t->layer->out, flight);
}
