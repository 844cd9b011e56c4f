#include "config.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "natsd-js/store/subject/sums_build.h"

#define PAGES_MAX (UINT32_C(1) << 31) /* is half of what NIST SP 800-38D 8.3 allows for one key */
#define LEVELS 33u		      /* A full branch has at least two pages below it. */
#define WRITE_PAGES 64u
#define PUSH_PAGES 256u /* The journal's commits wait behind no more than these. */

struct level {
	struct page_draft draft;
	char key[SUMS_KEY_MAX]; /* leads to the draft's page from the level above */
	size_t key_n;
};

struct run_build {
	const struct run_folder *folder;
	struct coder *coder;
	struct page_coding coding;
	uint64_t serial;
	uint64_t written; /* bytes */
	int handle;
	struct run_section *sections;
	uint32_t count, room;

	/* These belong to the section that is being written.  Level 0 has the leaves. */
	uint64_t keys;
	struct level levels[LEVELS];
	uint8_t *bloom;
	uint32_t bloom_pages;

	uint32_t pages; /* The last pages % WRITE_PAGES are still in `out`. */
	uint8_t out[WRITE_PAGES][SUMS_PAGE];
};

/* ---- pages ---- */

static uint8_t *
page_begin(struct run_build *b)
{
	return (memset(b->out[b->pages % WRITE_PAGES], 0, SUMS_PAGE));
}

static int
write_out(struct run_build *b, uint32_t pages)
{
	b->written += (uint64_t)pages * SUMS_PAGE;
	*b->folder->drafted += (uint64_t)pages * SUMS_PAGE;
	return (disk_write_all(b->folder->disk, b->handle, b->out, (size_t)pages * SUMS_PAGE,
	    (uint64_t)(b->pages - pages) * SUMS_PAGE));
}

static int
page_end_unsealed(struct run_build *b)
{
	if (++b->pages == PAGES_MAX) {
		errno = EFBIG;
		return (-1);
	}
	if (b->pages % WRITE_PAGES == 0 && write_out(b, WRITE_PAGES) != 0)
		return (-1);
	return (b->pages % PUSH_PAGES == 0 ? disk_push(b->folder->disk, b->handle) : 0);
}

static int
page_end(struct run_build *b)
{
	if (page_seal(&b->coding, b->coder, b->pages, b->out[b->pages % WRITE_PAGES]) == 0)
		return (page_end_unsealed(b));
	errno = EIO;
	return (-1);
}

/* ---- a section ---- */

static int level_add(struct run_build *, struct level *, struct sums_pair);

static int
level_write(struct run_build *b, struct level *l, bool is_root)
{
	uint32_t number = htole32(b->pages);
	struct sums_pair link = { { l->key, l->key_n }, { (const char *)&number, sizeof(number) } };

	draft_finish(&l->draft, l == b->levels ? PAGE_LEAF : PAGE_BRANCH, page_begin(b));
	if (page_end(b) != 0)
		return (-1);
	return (is_root ? 0 : level_add(b, l + 1, link));
}

static int
level_add(struct run_build *b, struct level *l, struct sums_pair pair)
{
	struct str key = pair.key;

	if (l->draft.count > 0) {
		int result = draft_add(&l->draft, pair);

		if (result <= 0)
			return (result);
		if (l == b->levels)
			key = draft_separator(&l->draft, key);
		if (level_write(b, l, false) != 0)
			return (-1);
	}
	memcpy(l->key, key.p, key.n);
	l->key_n = key.n;
	return (draft_add(&l->draft, pair));
}

int
build_section_begin(struct run_build *b, uint64_t most_keys)
{
	free(b->bloom);
	b->keys = 0;
	b->bloom_pages = (uint32_t)MIN(most_keys / BLOOM_PAGE_KEYS, b->folder->bloom_max / SUMS_PAGE) + 1;
	b->bloom = calloc(b->bloom_pages, SUMS_PAGE);
	return (b->bloom == NULL ? -1 : 0);
}

int
build_add(struct run_build *b, struct sums_pair pair)
{
	uint64_t hash = run_hash(b->folder, pair.key);
	uint8_t *line = b->bloom + bloom_offset(hash, b->bloom_pages);
	int result;

	__builtin_prefetch(line);
	result = level_add(b, b->levels, pair);
	bloom_add(line, hash);
	b->keys++;
	return (result);
}

int
build_section_end(struct run_build *b, struct run_section s)
{
	s.bloom_pages = b->keys > 0 ? b->bloom_pages : 0;
	for (struct level *l = b->levels; l->draft.count > 0; l++)
		if (level_write(b, l, l[1].draft.count == 0) != 0)
			return (-1);
	s.root = b->pages - 1;
	s.keys = b->keys;
	for (size_t i = 0; i < s.bloom_pages; i++) {
		uint8_t *page = memcpy(page_begin(b), b->bloom + i * SUMS_PAGE, SUMS_PAGE);

		for (unsigned at = 0; at < SUMS_PAGE; at += BLOOM_LINE)
			bloom_finish(page + at, b->coding.seed + (uint64_t)b->pages * SUMS_PAGE + at);
		if (page_end_unsealed(b) != 0)
			return (-1);
	}
	if (ARRAY_RESERVE(b->sections, b->room, b->count + 1) != 0)
		return (-1);
	b->sections[b->count++] = s;
	return (0);
}

/* ---- the file ---- */

struct run_build *
build_new(const struct run_folder *f, struct coder *coder, uint64_t serial)
{
	struct run_name name = run_name(serial | RUN_UNFINISHED);
	struct run_build *b = calloc(1, sizeof(*b));
	uint8_t *salt;

	if (b == NULL)
		return (NULL);
	b->folder = f;
	b->coder = coder;
	b->serial = serial;
	b->pages = 1;
	memcpy(b->out[0], RUN_MAGIC, sizeof(RUN_MAGIC));
	salt = b->out[0] + sizeof(RUN_MAGIC);
	b->handle = disk_open(f->disk, DISK_ROOT, name.text, DISK_CREATE);
	if (b->handle >= 0 && coding_chance(salt, CODING_SALT) == 0 &&
	    page_coding_init(&b->coding, f->keys, salt) == 0)
		return (b);
	build_free(b);
	return (NULL);
}

static int
write_sections(struct run_build *b, const struct run_section *s, uint32_t count)
{
	struct wr out = wr_of(page_begin(b), SUMS_BODY);

	wr_u8(&out, PAGE_SECTIONS);
	for (; count > 0; count--, s++) {
		wr_u64(&out, s->uid);
		wr_u64(&out, s->kind);
		wr_u64(&out, s->point.commit);
		wr_u64(&out, s->point.subjects);
		wr_u64(&out, s->point.life);
		wr_u64(&out, s->keys);
		wr_u32(&out, s->root);
		wr_u32(&out, s->bloom_pages);
	}
	return (page_end(b));
}

static int
write_end(struct run_build *b, uint64_t previous)
{
	uint32_t first = b->pages;
	struct wr out;

	for (uint32_t i = 0; i < b->count; i += SECTIONS_IN_PAGE)
		if (write_sections(b, &b->sections[i], MIN(b->count - i, SECTIONS_IN_PAGE)) != 0)
			return (-1);
	out = wr_of(page_begin(b), SUMS_BODY);
	wr_u8(&out, PAGE_END);
	wr_u64(&out, b->serial);
	wr_u64(&out, previous);
	wr_u32(&out, first);
	wr_u32(&out, b->count);
	return (page_end(b) != 0 ? -1 : write_out(b, b->pages % WRITE_PAGES));
}

struct sums_run *
build_finish(struct run_build *b, uint64_t previous)
{
	struct run_name from = run_name(b->serial | RUN_UNFINISHED), to = run_name(b->serial);
	const struct run_folder *f = b->folder;
	struct sums_run *r;

	if (write_end(b, previous) != 0 || disk_sync(f->disk, b->handle) != 0)
		return (NULL);
	r = run_open(f, b->coder, b->serial | RUN_UNFINISHED);
	if (r == NULL || (disk_rename(f->disk, DISK_ROOT, from.text, DISK_ROOT, to.text) == 0 &&
		disk_sync(f->disk, DISK_ROOT) == 0))
		return (r);
	run_close(r);
	return (NULL);
}

void
build_free(struct run_build *b)
{
	int saved = errno;

	if (b == NULL)
		return;
	disk_close(b->folder->disk, b->handle);
	(void)disk_unlink(b->folder->disk, DISK_ROOT, run_name(b->serial | RUN_UNFINISHED).text);
	*b->folder->drafted -= b->written;
	for (unsigned i = 0; i < LEVELS; i++)
		buf_free(&b->levels[i].draft.pairs);
	explicit_bzero(&b->coding, sizeof(b->coding));
	free(b->sections);
	free(b->bloom);
	free(b);
	errno = saved;
}
