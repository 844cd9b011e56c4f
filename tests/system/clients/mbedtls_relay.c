/*
 * mbedtls_relay 1.2|1.3 - a TLS client with the default settings of Mbed TLS 3.6, which verifies nothing.
 * Descriptor 0 is a socket for the plaintext, and 1 is connected to the server.  Any error ends both.
 */
#include <mbedtls/net_sockets.h>
#include <mbedtls/psa_util.h>
#include <mbedtls/ssl.h>
#include <poll.h>
#include <psa/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int
must(int result, const char *what)
{
	if (result >= 0)
		return (result);
	fprintf(stderr, "Mbed TLS: %s: -0x%04x\n", what, (unsigned)-result);
	_exit(1);
}

static void
configure(mbedtls_ssl_config *config, mbedtls_ssl_protocol_version version)
{
	must(psa_crypto_init(), "init");
	mbedtls_ssl_config_init(config);
	must(mbedtls_ssl_config_defaults(config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
		 MBEDTLS_SSL_PRESET_DEFAULT), "defaults");
	mbedtls_ssl_conf_rng(config, mbedtls_psa_get_random, MBEDTLS_PSA_RANDOM_STATE);
	mbedtls_ssl_conf_authmode(config, MBEDTLS_SSL_VERIFY_NONE);
	mbedtls_ssl_conf_min_tls_version(config, version);
	mbedtls_ssl_conf_max_tls_version(config, version);
}

/* The buffer holds a whole record, so the library keeps no plaintext back.  0: one side has ended. */
static ssize_t
relay_once(mbedtls_ssl_context *ssl)
{
	struct pollfd ends[2] = { { .fd = 0, .events = POLLIN }, { .fd = 1, .events = POLLIN } };
	unsigned char bytes[16384];
	ssize_t n;

	must(poll(ends, 2, -1), "poll");
	if (ends[0].revents != 0) {
		n = read(0, bytes, sizeof(bytes));
		return (n <= 0 ? 0 : must(mbedtls_ssl_write(ssl, bytes, (size_t)n), "write"));
	}
	n = mbedtls_ssl_read(ssl, bytes, sizeof(bytes));
	if (n == MBEDTLS_ERR_SSL_WANT_READ || n == MBEDTLS_ERR_SSL_RECEIVED_NEW_SESSION_TICKET)
		return (1);
	return (write(0, bytes, (size_t)must((int)n, "read")));
}

int
main(int argc, char *argv[])
{
	mbedtls_net_context server = { .fd = 1 };
	mbedtls_ssl_config config;
	mbedtls_ssl_context ssl;

	if (argc != 2)
		return (2);
	configure(&config, strcmp(argv[1], "1.2") == 0 ? MBEDTLS_SSL_VERSION_TLS1_2 : MBEDTLS_SSL_VERSION_TLS1_3);
	mbedtls_ssl_init(&ssl);
	must(mbedtls_ssl_setup(&ssl, &config), "setup");
	mbedtls_ssl_set_bio(&ssl, &server, mbedtls_net_send, mbedtls_net_recv, NULL);
	must(mbedtls_ssl_handshake(&ssl), "handshake");
	must(mbedtls_net_set_nonblock(&server), "fcntl");
	while (relay_once(&ssl) > 0)
		continue;
	return (0);
}
