/* Any bytes may be decoded, and what is encoded at any level decodes to itself. */
#include "config.h"

#include <stdlib.h>

#include "common/s2/s2.h"
#include "tests/fuzz/fuzz.h"

#define BYTES_MAX ((size_t)16 << 20)

static void
read_stream(struct buf *out, struct str in)
{
	struct s2_reader reader = { false };
	struct err e;

	out->len = 0;
	while (s2_read(&reader, &in, out, &e) == 1)
		continue;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf packed = BUF_INIT(BYTES_MAX), plain = BUF_INIT(BYTES_MAX);
	struct str input = { (const char *)data, size };
	struct err e;

	(void)s2_decode_block(&plain, input, &e);
	read_stream(&plain, input);
	for (enum s2_level level = S2_UNCOMPRESSED; level <= S2_BEST; level++) {
		packed.len = plain.len = 0;
		if (s2_encode_block(&packed, input, level) != 0 ||
		    s2_decode_block(&plain, buf_str(&packed), &e) != 0 || !str_eq(buf_str(&plain), input))
			abort();
		packed.len = 0;
		if (s2_write(&packed, input, level) != 0)
			abort();
		read_stream(&plain, buf_str(&packed));
		if (!str_eq(buf_str(&plain), input))
			abort();
	}
	buf_free(&packed);
	buf_free(&plain);
	return (0);
}
