#include "config.h"

#include "natsd-js/store/subject/sums_prune.h"

struct key_text {
	char bytes[SUMS_KEY_MAX];
	size_t n;
};

struct pruning {
	struct run_reader *reader;
	struct sums_run *run;
	pthread_mutex_t *readers;
	struct str key;
	bool changed;

	/* These describe the page that was visited last. */
	bool is_empty; /* No key is left in or below it. */
	struct key_text first;
};

/* ---- one page ---- */

static struct str
text_of(const struct key_text *key)
{
	return ((struct str){ key->bytes, key->n });
}

static int
whole_key(const uint8_t *page, unsigned i, struct key_text *key)
{
	struct str prefix = page_prefix(page), rest = page_pair(page, i).key;

	if (rest.p == NULL || prefix.n + rest.n > sizeof(key->bytes))
		return (-1);
	memcpy(key->bytes, prefix.p, prefix.n);
	memcpy(key->bytes + prefix.n, rest.p, rest.n);
	key->n = prefix.n + rest.n;
	return (0);
}

/* Pair `at` gets this key, or is dropped for NULL. */
static int
edit_page(uint8_t *page, unsigned at, const struct key_text *replacement)
{
	enum page_kind kind = page[0];
	struct page_draft draft = { .count = 0 };
	struct key_text key;
	int result = 0;

	for (unsigned i = 0; i < page_count(page) && result == 0; i++)
		if ((i != at || replacement != NULL) && (result = whole_key(page, i, &key)) == 0)
			result = draft_add(&draft, (struct sums_pair){ text_of(i == at ? replacement : &key), page_pair(page, i).value });
	memset(page, 0, SUMS_PAGE);
	page[0] = (uint8_t)kind;
	if (result == 0 && draft.count > 0)
		draft_finish(&draft, kind, page);
	buf_free(&draft.pairs);
	return (result == 0 ? 0 : -1);
}

static void
show_readers(struct pruning *p, uint32_t number, const uint8_t *page)
{
	pthread_mutex_lock(p->readers);
	p->run->edited = page;
	p->run->edited_number = number;
	pthread_mutex_unlock(p->readers);
}

static int
write_page(struct pruning *p, uint32_t number, const uint8_t *page)
{
	struct disk *disk = p->run->disk;
	uint8_t sealed[SUMS_PAGE];
	int handle, result;

	memcpy(sealed, page, SUMS_PAGE);
	if (page_seal(&p->run->coding, p->reader->coder, number, sealed) != 0 ||
	    (handle = disk_open(disk, DISK_ROOT, run_name(p->run->serial).text, DISK_WRITE)) < 0)
		return (-1);
	p->changed = true;
	show_readers(p, number, page);
	result = disk_write_all(disk, handle, sealed, SUMS_PAGE, (uint64_t)number * SUMS_PAGE);
	show_readers(p, 0, NULL);
	if (result == 0)
		result = disk_sync(disk, handle);
	disk_close(disk, handle);
	return (result);
}

static int
replace_pair(struct pruning *p, uint32_t number, uint8_t *page, unsigned at, const struct key_text *replacement)
{
	return (edit_page(page, at, replacement) != 0 ? -1 : write_page(p, number, page));
}

/* ---- the path ---- */

static int
prune_leaf(struct pruning *p, uint32_t number, uint8_t *page)
{
	bool found;
	unsigned at = page_search(page, p->key, &found);

	p->is_empty = page_count(page) == (unsigned)found;
	return (found ? replace_pair(p, number, page, at, NULL) : 0);
}

/* After the page below this link.  A branch without keys keeps a link without text, so that a search still ends in a leaf. */
static int
prune_link(struct pruning *p, uint32_t number, uint8_t *page, unsigned at)
{
	struct key_text link;
	size_t same = 0;

	if (whole_key(page, at, &link) != 0)
		return (-1);
	if (p->is_empty && page_count(page) > 1) {
		p->is_empty = false;
		return (replace_pair(p, number, page, at, NULL));
	}
	while (same < link.n && same < p->first.n && link.bytes[same] == p->first.bytes[same])
		same++;
	if (same == link.n)
		return (0);
	link = p->first;
	link.n = p->is_empty ? 0 : same + 1;
	return (link.n > p->first.n ? -1 : replace_pair(p, number, page, at, &link));
}

static int
prune_from(struct pruning *p, uint32_t number)
{
	uint8_t page[SUMS_PAGE];
	uint32_t child;
	unsigned at;

	if (run_read_page(p->reader, p->run, number, page) != RESULT_OK)
		return (-1);
	if (page[0] == PAGE_LEAF) {
		if (prune_leaf(p, number, page) != 0)
			return (-1);
	} else if ((child = branch_child(page, p->key, &at)) >= number || prune_from(p, child) != 0 ||
	    prune_link(p, number, page, at) != 0) {
		return (-1);
	}
	p->first.n = 0;
	return (p->is_empty ? 0 : whole_key(page, 0, &p->first));
}

enum result
run_prune(struct run_reader *reader, const struct run_section *s, struct str key, pthread_mutex_t *readers)
{
	struct pruning p = { .reader = reader, .run = s->run, .readers = readers, .key = key };

	if (s->keys > 0 && prune_from(&p, s->root) != 0)
		return (RESULT_ERROR);
	return (p.changed ? RESULT_OK : RESULT_NONE);
}
