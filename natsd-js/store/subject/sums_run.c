#include "config.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/base/steps.h"
#include "common/disk/bounded_read.h"
#include "natsd-js/store/subject/sums_run.h"

#define PAGE_STEPS 3u
#define SEALED_PAGE_STEPS 15u

struct run_name
run_name(uint64_t serial)
{
	struct run_name name;

	snprintf(name.text, sizeof(name.text), "%016" PRIx64 ".run", serial);
	return (name);
}

uint64_t
run_hash(const struct run_folder *f, struct str key)
{
	uint64_t hash = 0;

	if (f->keys->cipher == CIPHER_NONE)
		return (XXH3_64bits(key.p, key.n));
	(void)crypto_shorthash_siphash24((uint8_t *)&hash, (const uint8_t *)key.p, key.n, f->hash_key);
	return (le64toh(hash));
}

/* ---- pages ---- */

static enum result
read_bytes(struct run_reader *reader, struct sums_run *r, void *to, size_t n, uint64_t at)
{
	if (reader->cache_max > 0 && r->map.at != NULL &&
	    file_map_copy(&r->map, to, n, at, reader->now) == 0)
		return (RESULT_OK);
	if (disk_read_all(r->disk, r->handle, to, n, at) == 0)
		return (RESULT_OK);
	return (bounded_reads_are_late() ? WAIT_READ : RESULT_ERROR);
}

enum result
run_read_page(struct run_reader *reader, struct sums_run *r, uint32_t number, uint8_t *page)
{
	enum result result;

	if (r->edited != NULL && r->edited_number == number) {
		memcpy(page, r->edited, SUMS_PAGE);
		return (RESULT_OK);
	}
	result = read_bytes(reader, r, page, SUMS_PAGE, (uint64_t)number * SUMS_PAGE);
	steps_take(reader->coder == NULL ? PAGE_STEPS : SEALED_PAGE_STEPS);
	if (result == RESULT_OK && page_open(&r->coding, reader->coder, number, page) != 0)
		return (RESULT_ERROR);
	return (result);
}

void
run_cache_clear(struct run_reader *reader)
{
	steps_take(reader->cache.count);
	for (size_t cursor = 0; !id_table_free_part(&reader->cache, &cursor, true);)
		;
}

static void
cache_add(struct run_reader *reader, uint64_t id, const uint8_t *page)
{
	uint8_t *copy = reader->cache_max > 0 ? malloc(SUMS_PAGE) : NULL;

	if (copy == NULL)
		return;
	if (reader->cache.count >= reader->cache_max)
		run_cache_clear(reader);
	memcpy(copy, page, SUMS_PAGE);
	if (id_table_put(&reader->cache, id, copy) != 0)
		free(copy);
}

/* ---- opening ---- */

static int
add_section(struct sums_run *r, struct rd *in)
{
	struct run_section s = { .run = r, .uid = rd_u64(in) };
	uint64_t kind = rd_u64(in);

	s.point.commit = rd_u64(in);
	s.point.subjects = rd_u64(in);
	s.point.life = rd_u64(in);
	s.keys = rd_u64(in);
	s.root = rd_u32(in);
	s.bloom_pages = rd_u32(in);
	if (kind > SECTION_DAMAGED || (uint64_t)s.root + s.bloom_pages + 1 >= r->pages ||
	    (r->count > 0 && s.uid <= r->sections[r->count - 1].uid) ||
	    ARRAY_RESERVE(r->sections, r->room, r->count + 1) != 0)
		return (-1);
	s.kind = (enum section_kind)kind;
	r->sections[r->count++] = s;
	r->keys += s.keys;
	return (0);
}

static int
read_sections(struct run_reader *reader, struct sums_run *r)
{
	uint8_t page[SUMS_PAGE] = { 0 };
	struct rd in = rd_of(page, SUMS_BODY);
	uint32_t number, count;

	if (run_read_page(reader, r, r->pages - 1, page) != RESULT_OK || rd_u8(&in) != PAGE_END ||
	    rd_u64(&in) != r->serial)
		return (-1);
	r->previous = rd_u64(&in);
	number = rd_u32(&in);
	count = rd_u32(&in);
	while (r->count < count) {
		if (r->count % SECTIONS_IN_PAGE == 0) {
			in = rd_of(page, SUMS_BODY);
			if (run_read_page(reader, r, number++, page) != RESULT_OK ||
			    rd_u8(&in) != PAGE_SECTIONS)
				return (-1);
		}
		if (add_section(r, &in) != 0)
			return (-1);
	}
	return (r->previous < r->serial ? 0 : -1);
}

static int
load(struct sums_run *r, const struct coding_keys *keys, struct coder *coder)
{
	uint8_t head[sizeof(RUN_MAGIC) + CODING_SALT];
	uint64_t bytes;

	if (disk_size(r->disk, r->handle, &bytes) != 0 ||
	    disk_read_all(r->disk, r->handle, head, sizeof(head), 0) != 0 ||
	    page_coding_init(&r->coding, keys, head + sizeof(RUN_MAGIC)) != 0)
		return (-1);
	r->pages = (uint32_t)(bytes / SUMS_PAGE);
	errno = EBADMSG;
	if (memcmp(head, RUN_MAGIC, sizeof(RUN_MAGIC)) != 0 ||
	    read_sections(&(struct run_reader){ .coder = coder }, r) != 0)
		return (-1);
	(void)disk_map(r->disk, r->handle, (size_t)bytes, &r->map);
	return (0);
}

struct sums_run *
run_open(const struct run_folder *f, struct coder *coder, uint64_t name)
{
	struct sums_run *r = calloc(1, sizeof(*r));

	if (r == NULL)
		return (NULL);
	r->serial = name & ~RUN_UNFINISHED;
	r->disk = f->disk;
	r->handle = disk_open(f->disk, DISK_ROOT, run_name(name).text, DISK_READ);
	if (r->handle >= 0 && load(r, f->keys, coder) == 0)
		return (r);
	run_close(r);
	return (NULL);
}

void
run_close(struct sums_run *r)
{
	file_map_close(&r->map);
	disk_close(r->disk, r->handle);
	explicit_bzero(&r->coding, sizeof(r->coding));
	free(r->sections);
	free(r);
}

/* ---- searching ---- */

const struct run_section *
run_section_from(const struct sums_run *r, uint64_t uid)
{
	uint32_t low = 0, high = r->count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;

		if (r->sections[middle].uid < uid)
			low = middle + 1;
		else
			high = middle;
	}
	return (low < r->count ? &r->sections[low] : NULL);
}

uint32_t
branch_child(const uint8_t *branch, struct str key, unsigned *link)
{
	bool found;
	unsigned i = page_search(branch, key, &found);
	struct str value = page_pair(branch, *link = found || i == 0 ? i : i - 1).value;
	struct rd in = rd_of(value.p, value.n);

	return (rd_u32(&in));
}

static void
prefetch_page(const uint8_t *page)
{
	for (unsigned at = 0; at < SUMS_PAGE; at += 64)
		__builtin_prefetch(page + at);
}

/* Loads the leaf that would have the key into the cursor. */
static enum result
descend(struct run_reader *reader, struct run_cursor *c, const struct run_section *s, struct str key)
{
	unsigned link;

	c->section = s;
	for (uint32_t number = s->root, above = UINT32_MAX; number < above;) {
		uint64_t id = s->run->coding.seed + number;
		const uint8_t *page = id_table_get(&reader->cache, id);

		if (page != NULL || s->run->map.at != NULL)
			prefetch_page(page != NULL ? page : s->run->map.at + (size_t)number * SUMS_PAGE);
		if (page == NULL) {
			enum result result = run_read_page(reader, s->run, number, c->page);

			if (result != RESULT_OK)
				return (result);
			page = c->page;
			if (page[0] == PAGE_BRANCH)
				cache_add(reader, id, page);
		}
		above = c->number = number;
		if (page[0] == PAGE_LEAF)
			return (RESULT_OK);
		number = branch_child(page, key, &link);
	}
	return (RESULT_ERROR);
}

static uint64_t
line_offset(const struct run_section *s, uint64_t hash)
{
	return (((uint64_t)s->root + 1) * SUMS_PAGE + bloom_offset(hash, s->bloom_pages));
}

void
run_prefetch(const struct run_section *s, uint64_t hash)
{
	if (s->run->map.at != NULL)
		__builtin_prefetch(s->run->map.at + line_offset(s, hash));
}

enum result
run_get(struct run_reader *reader, struct run_cursor *c, const struct run_section *s,
    struct str key, uint64_t hash)
{
	uint64_t at = line_offset(s, hash);
	uint8_t line[BLOOM_LINE];
	enum result result = read_bytes(reader, s->run, line, sizeof(line), at);
	bool found;

	if (result != RESULT_OK)
		return (result);
	if (bloom_excludes(line, s->run->coding.seed + at, hash))
		return (RESULT_NONE);
	if ((result = descend(reader, c, s, key)) != RESULT_OK)
		return (result);
	c->pair = page_pair(c->page, page_search(c->page, key, &found));
	return (found ? RESULT_OK : RESULT_NONE);
}

static enum result
enter_leaf(struct run_cursor *c, unsigned next)
{
	struct str prefix = page_prefix(c->page);

	if (prefix.n > SUMS_KEY_MAX)
		return (RESULT_ERROR);
	memcpy(c->key, prefix.p, prefix.n);
	c->prefix_n = prefix.n;
	c->next = next;
	return (RESULT_OK);
}

enum result
run_seek(struct run_reader *reader, struct run_cursor *c, const struct run_section *s, struct str key)
{
	enum result result = descend(reader, c, s, key);
	bool found;

	return (result != RESULT_OK ? result : enter_leaf(c, page_search(c->page, key, &found)));
}

enum result
run_next(struct run_reader *reader, struct run_cursor *c)
{
	struct sums_pair pair;
	enum result result;

	while (c->page[0] != PAGE_LEAF || c->next == page_count(c->page)) {
		if (c->number + 1 >= c->section->root)
			return (RESULT_NONE);
		if ((result = run_read_page(reader, c->section->run, ++c->number, c->page)) != RESULT_OK ||
		    (result = enter_leaf(c, 0)) != RESULT_OK)
			return (result);
	}
	pair = page_pair(c->page, c->next++);
	if (pair.key.p == NULL || c->prefix_n + pair.key.n > SUMS_KEY_MAX || pair.value.n > RUN_VALUE_MAX)
		return (RESULT_ERROR);
	memcpy(c->key + c->prefix_n, pair.key.p, pair.key.n);
	c->pair = (struct sums_pair){ { c->key, c->prefix_n + pair.key.n }, pair.value };
	return (RESULT_OK);
}
