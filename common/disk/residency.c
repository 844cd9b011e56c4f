#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/disk/bounded_read.h"
#include "common/disk/residency.h"

#define CHUNK_PAGES 64u
#define WHOLE_PAGES_MAX 65536u /* the system tells of so many in about a millisecond */

struct resident_pages {
	uint64_t bits;
	struct mono until;
};

int
residency_open(struct residency *r, uintptr_t map, size_t bytes)
{
	*r = (struct residency){ .map = map, .page_bits = (unsigned)__builtin_ctzl((unsigned long)sysconf(_SC_PAGESIZE)) };
	r->chunks = calloc((bytes >> r->page_bits) / CHUNK_PAGES + 1, sizeof(*r->chunks));
	if (r->chunks == NULL)
		return (-1);
	r->bytes = bytes;
	return (0);
}

void
residency_close(struct residency *r)
{
	free(r->chunks);
	*r = (struct residency){ .chunks = NULL };
}

/* The number of the page behind these bytes, or behind the file. */
static size_t
end_page(const struct residency *r, size_t at, size_t n)
{
	if (at >= r->bytes || n == 0)
		return (0);
	return ((((n < r->bytes - at ? at + n : r->bytes) - 1) >> r->page_bits) + 1);
}

#if COHERENT_MMAP
static uint64_t
ask_system(const struct residency *r, size_t first)
{
	size_t at = first << r->page_bits, pages = end_page(r, at, (size_t)CHUNK_PAGES << r->page_bits) - first;
	unsigned char cached[CHUNK_PAGES];
	uint64_t bits = 0;

	if (mincore((void *)(r->map + at), pages << r->page_bits, (void *)cached) != 0) /* NOLINT(performance-no-int-to-ptr) */
		return (0);
	for (size_t i = 0; i < pages; i++)
		bits |= (uint64_t)(cached[i] & 1) << i;
	return (bits);
}
#else
#define ask_system(r, first) 0
#endif

static bool
has_page(struct residency *r, size_t page, struct mono now)
{
	struct resident_pages *chunk = &r->chunks[page / CHUNK_PAGES];

	if (!mono_before(now, chunk->until))
		*chunk = (struct resident_pages){ ask_system(r, page - page % CHUNK_PAGES), mono_add_ms(now, RESIDENCY_MS) };
	return ((chunk->bits >> page % CHUNK_PAGES & 1) != 0);
}

bool
residency_has(struct residency *r, size_t at, size_t n, struct mono now)
{
	for (size_t page = at >> r->page_bits, end = end_page(r, at, n); page < end; page++)
		if (!has_page(r, page, now))
			return (false);
	return (true);
}

bool
residency_is_whole(struct residency *r, struct mono now)
{
	size_t end = end_page(r, 0, r->bytes);
	struct mono until = mono_add_ms(now, RESIDENCY_MS);

	if (mono_before(now, r->whole_until))
		return (true);
	if (end > WHOLE_PAGES_MAX)
		return (false);
	for (size_t page = 0; page < end; page += CHUNK_PAGES) {
		const struct resident_pages *chunk = &r->chunks[page / CHUNK_PAGES];
		uint64_t beyond = end - page < CHUNK_PAGES ? UINT64_MAX << (end - page) : 0;

		if (!has_page(r, page, now) || (chunk->bits | beyond) != UINT64_MAX)
			return (false);
		until = mono_before(chunk->until, until) ? chunk->until : until;
	}
	r->whole_until = until;
	return (true);
}

/* Other errors are left to the access itself. */
int
residency_fetch(struct residency *r, int fd, size_t at, size_t n, struct mono now)
{
	uint8_t byte;

	for (size_t page = at >> r->page_bits, end = end_page(r, at, n); page < end; page++) {
		if (has_page(r, page, now))
			continue;
		if (bounded_pread(fd, &byte, 1, page << r->page_bits) < 0 && errno == ETIMEDOUT && bounded_reads_are_late())
			return (-1);
		r->chunks[page / CHUNK_PAGES].bits |= UINT64_C(1) << page % CHUNK_PAGES;
	}
	return (0);
}
