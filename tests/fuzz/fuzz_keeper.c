/* A stream of requests to a keeper that trusts no operator: its directory must stay empty. */
#include "config.h"

#include <event2/buffer.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-supervisor/keeper/jwt_dir.h"
#include "tests/fuzz/fuzz.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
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
	return (0);
}
