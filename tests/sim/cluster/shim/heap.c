/*
 * Counts the blocks and bytes that a program has allocated, also through its libraries.
 * OpenSSL is left out, since it makes thousands of blocks at the first use of an algorithm.
 */
#include "config.h"

#include <errno.h>
#include <malloc.h>
#include <openssl/crypto.h>
#include <time.h>

#include "tests/sim/cluster/shim/shim.h"

void *libc_malloc(size_t) __asm__("__libc_malloc");
void *libc_calloc(size_t, size_t) __asm__("__libc_calloc");
void *libc_realloc(void *, size_t) __asm__("__libc_realloc");
void *libc_memalign(size_t, size_t) __asm__("__libc_memalign");
void libc_free(void *) __asm__("__libc_free");

thread_local bool heap_is_counted;

static void *
count(void *block, int sign)
{
	if (block != NULL && heap_is_counted) {
		own_process->heap.blocks += sign;
		own_process->heap.bytes += sign * (int64_t)malloc_usable_size(block);
	}
	return (block);
}

REPLACE(void *, malloc, (size_t bytes))
{
	return (count(libc_malloc(bytes), 1));
}

REPLACE(void *, calloc, (size_t n, size_t bytes))
{
	return (count(libc_calloc(n, bytes), 1));
}

REPLACE(void *, realloc, (void *block, size_t bytes))
{
	return (count(libc_realloc(count(block, -1), bytes), 1));
}

REPLACE(void *, aligned_alloc, (size_t alignment, size_t bytes))
{
	return (count(libc_memalign(alignment, bytes), 1));
}

REPLACE(int, posix_memalign, (void **block, size_t alignment, size_t bytes))
{
	*block = replace_aligned_alloc(alignment, bytes);
	return (*block == NULL ? ENOMEM : 0);
}

REPLACE(void, free, (void *block))
{
	libc_free(count(block, -1));
}

static void *
crypto_realloc(void *block, size_t bytes, const char *file, int line)
{
	(void)file;
	(void)line;
	return (libc_realloc(block, bytes));
}

static void *
crypto_malloc(size_t bytes, const char *file, int line)
{
	return (crypto_realloc(NULL, bytes, file, line));
}

static void
crypto_free(void *block, const char *file, int line)
{
	(void)file;
	(void)line;
	libc_free(block);
}

void
heap_begin(void)
{
	if (CRYPTO_set_mem_functions(crypto_malloc, crypto_realloc, crypto_free) != 1)
		lockstep_fail("OpenSSL has allocated already");
	tzset(); /* or it would allocate on first use */
	own_process->heap = (struct heap){ 0, 0 };
	heap_is_counted = true;
}
