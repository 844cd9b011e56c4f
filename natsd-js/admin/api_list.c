/*
 * One page of the streams of an account, or of the consumers of a stream.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/sort.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_fields.h"

struct asked {
	int64_t offset;
	struct str subject;
};

static const struct json_field stream_fields[] = { ALWAYS(asked, INT, offset), ALWAYS(asked, STR, subject) },
			       consumer_fields[] = { ALWAYS(asked, INT, offset) };
static const struct json_record stream_record = JSON_RECORD("JSApiStreamNamesRequest", stream_fields),
				consumer_record = JSON_RECORD("JSApiConsumersRequest", consumer_fields);

/* ---- the streams that take a subject ---- */

struct search {
	const struct directory *directory;
	const struct name_list *listed;
	struct buf found; /* struct name_entry, once for each subject of a stream */
};

static bool
collect(void *search, void *stream)
{
	struct search *s = search;
	struct name_entry entry = { s->directory->stream_entry(stream).name, stream };

	if (name_list_find(s->listed, entry.name) != NULL)
		must(buf_add(&s->found, &entry, sizeof(entry)));
	return (true);
}

/* The result borrows from s->found. */
static struct name_list
find_by_subject(struct search *s, const struct account_entry *account, struct str subject)
{
	struct name_list all = { .count = 0 };
	size_t n;

	(void)filter_tree_overlap(account->subjects, subject, collect, s);
	if (account->subjectless != NULL)
		(void)filter_tree_overlap(account->subjectless, subject, collect, s);
	if ((n = s->found.len / sizeof(*all.at)) == 0)
		return (all);
	all.at = (void *)s->found.data;
	qsort(all.at, n, sizeof(*all.at), sort_by_str);
	for (size_t i = 0; i < n; i++)
		if (all.count == 0 || all.at[all.count - 1].item != all.at[i].item)
			all.at[all.count++] = all.at[i];
	return (all);
}

/* ---- pages ---- */

static struct list_page
cut_page(const char *key, struct name_list all, int64_t offset, unsigned limit)
{
	uint32_t first = offset < 0 ? 0 : offset < all.count ? (uint32_t)offset : all.count, rest = all.count - first;

	return ((struct list_page){ key, all.count, offset,
	    { .at = rest > 0 ? all.at + first : NULL, .count = rest < limit ? rest : limit } });
}

typedef int page_writer(struct api_call *, const struct list_page *);

static int
list_streams(struct api_call *c, const struct asked *asked, unsigned limit, page_writer *write)
{
	struct account_entry account = c->directory->account(c);
	struct search search = { c->directory, account.listed, BUF_UNBOUNDED };
	struct list_page page = cut_page("streams", asked->subject.n == 0 ? *account.listed :
	    find_by_subject(&search, &account, asked->subject), asked->offset, limit);
	int rc = write(c, &page);

	buf_free(&search.found);
	return (rc);
}

static int
list_consumers(struct api_call *c, const struct asked *asked, unsigned limit, page_writer *write)
{
	struct stream_entry stream = { .listed = &(struct name_list){ .count = 0 } };
	bool may_be_missing = c->directory->lists_empty && write == c->directory->write_infos;
	struct list_page page;

	if ((!may_be_missing || directory_has_stream(c)) && directory_find_stream(c, NEED_CONSUMERS, &stream) != 0)
		return (-1);
	page = cut_page("consumers", *stream.listed, asked->offset, limit);
	return (write(c, &page));
}

static int
list(struct api_call *c, unsigned limit, page_writer *write)
{
	struct arena memory = ARENA_INIT;
	struct asked asked = { .offset = 0 };
	int rc = api_read_optional(c, c->stream.n == 0 ? &stream_record : &consumer_record, &asked, &memory);

	if (rc == 0 && c->stream.n == 0)
		STEPS_UNIT(rc = list_streams(c, &asked, limit, write));
	else if (rc == 0)
		rc = list_consumers(c, &asked, limit, write);
	arena_free(&memory);
	return (rc);
}

static int
write_names(struct api_call *c, const struct list_page *page)
{
	(void)api_write_page(c->j, page->total, page->offset, NAMES_PAGE);
	json_key(c->j, page->key);
	if (page->items.count == 0 && c->stream.n == 0 && (page->total == 0 || !c->directory->lists_empty)) {
		json_put_null(c->j);
		return (0);
	}
	json_array_begin(c->j);
	for (uint32_t i = 0; i < page->items.count; i++)
		json_str(c->j, page->items.at[i].name);
	json_array_end(c->j);
	steps_take(page->items.count);
	return (0);
}

int
api_names(struct api_call *c)
{
	return (list(c, NAMES_PAGE, write_names));
}

int
api_list(struct api_call *c)
{
	return (list(c, LIST_PAGE, c->directory->write_infos));
}
