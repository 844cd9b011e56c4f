#include "config.h"

#include <pthread.h>

#include "common/s2/s2.h"

/* crc_table[k][b]: what the byte b adds when k more bytes follow it. */
static uint32_t crc_table[8][256];

static void
crc_table_fill(void)
{
	for (uint32_t byte = 0; byte < 256; byte++) {
		uint32_t crc = byte;

		for (unsigned bit = 0; bit < 64; bit++) {
			crc = (crc >> 1) ^ (0x82f63b78u & (0u - (crc & 1)));
			crc_table[bit / 8][byte] = crc;
		}
	}
}

static uint32_t
crc32c(const uint8_t *p, size_t n)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	uint32_t crc = 0xffffffffu;

	pthread_once(&once, crc_table_fill);
	for (; n >= 8; p += 8, n -= 8)
		crc = crc_table[7][(crc ^ p[0]) & 0xff] ^ crc_table[6][(crc >> 8 ^ p[1]) & 0xff] ^
		    crc_table[5][(crc >> 16 ^ p[2]) & 0xff] ^ crc_table[4][crc >> 24 ^ p[3]] ^
		    crc_table[3][p[4]] ^ crc_table[2][p[5]] ^ crc_table[1][p[6]] ^ crc_table[0][p[7]];
	for (; n > 0; p++, n--)
		crc = crc >> 8 ^ crc_table[0][(crc ^ *p) & 0xff];
	return (~crc);
}

uint32_t
snappy_crc(const void *p, size_t n)
{
	uint32_t crc = crc32c(p, n);

	return (((crc >> 15) | (crc << 17)) + 0xa282ead8u);
}
