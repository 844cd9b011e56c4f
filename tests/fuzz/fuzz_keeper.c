/* The input as each thing that the keeper reads from the front or from a file. */
#include "config.h"

#include <event2/buffer.h>
#include <fcntl.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-supervisor/keeper/jwt_dir.h"
#include "natsd-supervisor/keeper/keyring.h"
#include "natsd-supervisor/keeper/ocsp_file.h"
#include "tests/fuzz/fuzz.h"

/* The keeper trusts no operator, so its directory must stay empty. */
static void
jwt_requests(const uint8_t *data, size_t size)
{
	struct evbuffer *in = evbuffer_new(), *out = evbuffer_new();
	char path[] = "/tmp/natsd-fuzz-XXXXXX";
	struct trust trust;
	struct jwt_dir dir = { .trust = &trust };
	struct keep_msg answer;
	struct options o;

	if (mkdtemp(path) == NULL || (dir.fd = open(path, O_RDONLY | O_DIRECTORY)) == -1 ||
	    options_init(&o, NULL) != 0 || trust_init(&trust, &o, NULL) != 0 ||
	    (size > 0 && evbuffer_add(in, data, size) != 0))
		abort();
	o.resolver = RESOLVER_FULL;
	o.resolver_allow_delete = true;
	while (jwt_dir_serve(&dir, in, out) == 1) {
		if (keep_peek(out, &answer) != 1 || answer.type != KEEP_DONE)
			abort();
		keep_drain(out, &answer);
	}
	if (close(dir.fd) != 0 || rmdir(path) != 0)
		abort();
	trust_free(&trust);
	options_free(&o);
	evbuffer_free(in);
	evbuffer_free(out);
}

static void
ocsp_cache(const uint8_t *data, size_t size)
{
	struct ocsp_file file = { .dir = -1 };
	struct staple_dir staples = { .fd = -1 };
	struct evbuffer *in = evbuffer_new();
	const uint32_t *counts = file.table.by_status;

	if (size > 0 && evbuffer_add(in, data, size) != 0)
		abort();
	(void)ocsp_file_serve(&file, &staples, in);
	(void)ocsp_file_parse(&file, (struct str){ (const char *)data, size }, NULL);
	if (counts[0] + counts[1] + counts[2] != file.table.entries.count)
		abort();
	ocsp_table_free(&file.table);
	ocsp_table_free(&staples.table);
	evbuffer_free(in);
}

static void
load_key(struct keyring *ring, EVP_PKEY *key, struct key_id *id)
{
	BIO *out = BIO_new(BIO_s_mem());
	char *pem = NULL;

	if (PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) != 1 ||
	    BIO_write(out, "", 1) != 1 || BIO_get_mem_data(out, &pem) <= 0 ||
	    keyring_load(ring, pem, NULL) != 0 || key_id_of(key, id) != 0)
		abort();
	EVP_PKEY_free(key);
	BIO_free(out);
}

/* The request is tried with a key of each type, since no fuzzer guesses their names. */
static void
key_request(const uint8_t *data, size_t size)
{
	static struct keyring ring = KEYRING_INIT;
	static struct key_id ids[3];
	uint8_t output[KEY_OUTPUT_MAX];
	struct key_op op;

	if (ring.keys.count == 0) {
		load_key(&ring, EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)1024), &ids[0]);
		load_key(&ring, EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256"), &ids[1]);
		load_key(&ring, EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"), &ids[2]);
	}
	for (size_t i = 0; i < 3 && key_op_read(&op, data, size) == 0; i++) {
		op.key = ids[i];
		if (keyring_execute(&ring, ROLE_FRONT, &op, output) > sizeof(output) ||
		    keyring_execute(&ring, ROLE_LOOKUP, &op, output) != 0) /* none is lent */
			abort();
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	jwt_requests(data, size);
	ocsp_cache(data, size);
	key_request(data, size);
	return (0);
}
