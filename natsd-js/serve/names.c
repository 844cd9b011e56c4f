#include "config.h"

#include <sodium.h>
#include <stdint.h>
#include <stdlib.h>

#include "natsd-js/serve/names.h"

static void
name_of(const uint8_t *bytes, char *out, unsigned n)
{
	static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

	for (unsigned i = 0; i < n; i++)
		out[i] = digits[bytes[i] % (sizeof(digits) - 1)];
	out[n] = '\0';
}

void
name_make(char out[NAME_SHORT])
{
	uint8_t chance[NAME_SHORT - 1];

	randombytes_buf(chance, sizeof(chance));
	name_of(chance, out, NAME_SHORT - 1);
}

void
name_unique(char out[NAME_LONG])
{
	uint8_t chance[NAME_LONG - 1];

	randombytes_buf(chance, sizeof(chance));
	name_of(chance, out, NAME_LONG - 1);
}

uint64_t
random_u64(void)
{
	uint64_t value;

	randombytes_buf(&value, sizeof(value));
	return (value);
}
