/*
 * Filters that match few of the subjects of their stream know which: then a block that is full says
 * which of its messages those are, and is not looked through.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-js/store/find_priv.h"

#define LIST_MAX 1024u
#define SUMMED_MAX 32u /* subjects whose sums are read to find the next message */

/* ---- the subjects that match ---- */

struct visit {
	const struct stream_filter *filter;
	unsigned part; /* which of its subjects is being walked */
	bool (*fn)(void *, struct str, struct sum *);
	void *arg;
	bool stopped;
};

/* A subject belongs to the first part of the filter that matches it. */
static bool
visit_one(void *arg, struct str subject, struct sum *sum)
{
	struct visit *v = arg;

	if (!subject_matches(subject, v->filter->subjects[v->part]))
		return (true);
	for (unsigned i = 0; i < v->part; i++)
		if (subject_matches(subject, v->filter->subjects[i]))
			return (true);
	v->stopped = !v->fn(v->arg, subject, sum);
	return (!v->stopped);
}

static struct str
literal_prefix(struct str filter)
{
	for (size_t i = 0; i < filter.n; i++)
		if (filter.p[i] == '*' || filter.p[i] == '>')
			filter.n = i;
	return (filter);
}

struct str
filter_prefix(const struct stream_filter *f)
{
	return (f->count == 1 ? literal_prefix(f->subjects[0]) : STR_NONE);
}

enum store_result
filter_each(struct stream_filter *f, bool (*fn)(void *, struct str, struct sum *), void *arg,
    struct err *err)
{
	struct visit v = { .filter = f, .fn = fn, .arg = arg };
	enum store_result result = STORE_OK;
	struct stream *s = f->stream;
	struct sum sum;

	if (f->all)
		return (stream_sums_each(s, STR_NONE, fn, arg, err));
	for (; v.part < f->count && !v.stopped && result == STORE_OK; v.part++) {
		struct str part = f->subjects[v.part];

		if (subject_has_wildcard(part))
			result = stream_sums_each(s, literal_prefix(part), visit_one, &v, err);
		else if (stream_sum_look(s, part, &sum))
			(void)visit_one(&v, part, &sum);
	}
	return (result);
}

/* ---- the list ---- */

void
filter_unlist(struct stream_filter *f)
{
	for (uint32_t i = 0; i < f->list_count; i++)
		free(f->list[i]);
	f->list_count = 0;
	filter_tree_remove(&f->stream->listing, &f->entries);
	f->is_listed = f->broad = false;
	f->found_in = 0;
}

static int
list_add(struct stream_filter *f, struct str subject)
{
	uint32_t room = f->list_room == 0 ? 8 : f->list_room * 2;
	uint32_t hash = (uint32_t)subject_hash(subject);
	struct listed **list, *l;

	/* filter_each, which makes the list of a wildcard filter, names no subject twice. */
	for (uint32_t i = 0; (f->is_listed || f->literals) && i < f->list_count; i++)
		if (f->list[i]->hash == hash && str_eq(listed_text(f->list[i]), subject))
			return (0);
	if (f->list_count == f->list_room) {
		list = reallocarray(f->list, room, sizeof(struct listed *));
		if (list == NULL)
			return (-1);
		f->list = list;
		f->list_room = room;
	}
	l = malloc(sizeof(*l) + subject.n);
	if (l == NULL)
		return (-1);
	l->hash = hash;
	l->len = (uint16_t)subject.n;
	memcpy(l->text, subject.p, subject.n);
	f->list[f->list_count++] = l;
	f->is_sorted = false;
	return (0);
}

struct listing {
	struct stream_filter *filter;
	bool failed;
};

static bool
list_one(void *arg, struct str subject, struct sum *sum)
{
	struct listing *x = arg;

	(void)sum;
	x->filter->broad = x->filter->list_count == LIST_MAX;
	x->failed = !x->filter->broad && list_add(x->filter, subject) != 0;
	return (!x->failed && !x->filter->broad);
}

static void
list_make(struct stream_filter *f)
{
	struct listing x = { .filter = f };

	filter_unlist(f);
	if (f->literals) {
		f->broad = f->count > LIST_MAX;
		for (unsigned i = 0; i < f->count && !f->broad && !x.failed; i++)
			x.failed = list_add(f, f->subjects[i]) != 0;
	} else {
		if (filter_each(f, list_one, &x, NULL) != STORE_OK)
			x.failed = true;
		for (unsigned i = 0; i < f->count && !f->broad && !x.failed; i++)
			x.failed = filter_tree_add(&f->stream->listing, f->subjects[i], f,
			    &f->entries) != 0;
	}
	if (f->broad) {
		filter_unlist(f);
		f->broad = true;
	}
	f->is_listed = !x.failed;
}

bool
filter_list(struct stream_filter *f)
{
	if (!f->is_listed && !f->all)
		list_make(f);
	return (f->is_listed && !f->broad);
}

bool
filter_summed_next(struct stream_filter *f, uint64_t from, uint64_t *seq)
{
	struct sum sum;
	uint64_t next;

	*seq = 0;
	if (!filter_list(f) || f->list_count > SUMMED_MAX)
		return (false);
	for (uint32_t i = 0; i < f->list_count && (*seq == 0 || *seq > from); i++) {
		if (!stream_sum_look(f->stream, listed_text(f->list[i]), &sum) || sum.last < from)
			continue;
		if (sum.first >= from && !sum.first_old)
			next = sum.first;
		else if (sum.last == from && !sum.last_old)
			next = sum.last;
		else
			return (false);
		if (*seq == 0 || next < *seq)
			*seq = next;
	}
	return (f->is_listed && !f->stream->sums_doubtful);
}

static bool
filter_see(void *arg, void *item)
{
	const struct str *subject = arg;
	struct stream_filter *f = item;

	if (!f->is_listed || f->broad)
		return (true);
	/* What was found stays right: no other message has this subject. */
	if (f->list_count == LIST_MAX)
		f->broad = true;
	else if (list_add(f, *subject) != 0)
		f->is_listed = false;
	return (true);
}

void
stream_filters_see(struct stream *s, struct str subject)
{
	(void)filter_tree_match(&s->listing, subject, filter_see, &subject);
}

void
stream_filters_renew(struct stream *s)
{
	/* Somebody may be looking at the list: it goes when another one is made. */
	for (struct stream_filter *f = s->filters; f != NULL; f = f->next) {
		f->is_listed = false;
		f->found_in = 0;
	}
}

/* ---- in a block ---- */

static int
found_reserve(struct stream_filter *f, uint32_t count)
{
	uint32_t room = f->found_room == 0 ? 64 : f->found_room, *found;

	while (room < f->found_count + count)
		room *= 2;
	if (room > f->found_room) {
		found = reallocarray(f->found, room, sizeof(*found));
		if (found == NULL)
			return (-1);
		f->found = found;
		f->found_room = room;
	}
	return (0);
}

static int
found_add(struct stream_filter *f, struct contents *c, uint32_t at, uint32_t count)
{
	if (found_reserve(f, count) != 0)
		return (-1);
	for (uint32_t i = 0; i < count; i++)
		f->found[f->found_count++] = contents_number(c, at + i);
	return (0);
}

static int
by_number(const void *a, const void *b)
{
	const uint32_t *x = a, *y = b;

	return ((*x > *y) - (*x < *y));
}

static int
by_hash(const void *a, const void *b)
{
	const struct listed *const *x = a, *const *y = b;

	return (((*x)->hash > (*y)->hash) - ((*x)->hash < (*y)->hash));
}

static void
list_sort(struct stream_filter *f)
{
	if (!f->is_sorted && f->list_count > 1)
		qsort(f->list, f->list_count, sizeof(struct listed *), by_hash);
	f->is_sorted = true;
}

/* What the block says, in the order in which it does, so that none of its pages is read twice. */
static int
found_make(struct stream_filter *f, const struct block *b, struct contents *c)
{
	uint32_t count, at;

	list_sort(f);
	f->found_in = f->found_count = 0;
	for (uint32_t i = 0; i < f->list_count; i++) {
		at = contents_find(c, f->list[i]->hash, &count);
		if (count > 0 && found_add(f, c, at, count) != 0)
			return (-1);
	}
	if (c->bad)
		return (-1);
	if (f->found_count > 1)
		qsort(f->found, f->found_count, sizeof(*f->found), by_number);
	f->found_in = b->number;
	f->found_upto = b->last;
	return (0);
}

static bool
has_hash(const struct stream_filter *f, uint32_t hash)
{
	uint32_t low = 0, high = f->list_count, mid;

	while (low < high) {
		mid = low + (high - low) / 2;
		if (f->list[mid]->hash < hash)
			low = mid + 1;
		else
			high = mid;
	}
	return (low < f->list_count && f->list[low]->hash == hash);
}

struct finding {
	struct stream_filter *filter;
	const struct block *b;
	uint64_t next; /* that may come next */
};

static int
find_record(void *arg, const struct record *r, uint32_t offset)
{
	struct finding *x = arg;
	struct stream_filter *f = x->filter;

	(void)offset;
	if (r->type != RECORD_MESSAGE || r->seq < x->next || r->seq > x->b->last)
		return (0);
	x->next = r->seq + 1;
	if (!has_hash(f, (uint32_t)subject_hash(r->subject)))
		return (0);
	if (found_reserve(f, 1) != 0)
		return (-1);
	f->found[f->found_count++] = (uint32_t)(r->seq - x->b->first);
	return (0);
}

/*
 * A block that does not say what it holds, mostly because it is not full yet: it is looked through once, and then
 * what was appended since.
 */
static enum store_result
found_look(struct stream_filter *f, struct block *b, struct err *err)
{
	struct finding x = { .filter = f, .b = b, .next = b->first };
	enum store_result result;
	struct record r;
	uint32_t n;

	list_sort(f);
	if (f->found_in != b->number) {
		f->found_in = f->found_count = 0;
		result = block_scan(b, find_record, &x, NULL, err);
		if (result != STORE_OK)
			return (result);
	} else {
		x.next = f->found_upto + 1;
		for (n = block_live_next(b, (uint32_t)(x.next - b->first)); n != INDEX_NONE;
		     n = block_live_next(b, n + 1)) {
			/* One that cannot be read is for the caller to find out. */
			if (block_read(b, b->first + n, &r, NULL) == STORE_OK &&
			    find_record(&x, &r, 0) != 0)
				return (store_no_memory(err));
		}
	}
	f->found_in = b->number;
	f->found_upto = b->last;
	return (STORE_OK);
}

/* Only hashes were compared; one that cannot be read is for the caller to find out. */
static bool
is_right(const struct stream_filter *f, struct block *b, uint32_t number)
{
	struct record r;

	return (block_read(b, b->first + number, &r, NULL) != STORE_OK ||
	    filter_matches(f, r.subject));
}

enum store_result
filter_listed_next(struct stream_filter *f, struct block *b, uint32_t from, uint32_t *number,
    struct err *err)
{
	enum store_result result = STORE_BUSY;
	struct contents *c;
	uint32_t low = 0, high, mid;

	*number = INDEX_NONE;
	if (b->index != NULL || !filter_list(f))
		return (STORE_BUSY);
	if ((result = block_know(b, err)) != STORE_OK)
		return (result);
	if (f->found_in != b->number || f->found_upto < b->last) {
		c = f->found_in == b->number ? NULL : block_contents(b);
		if (c == NULL || found_make(f, b, c) != 0) {
			/* The second one who looks through it makes an index, for all that come. */
			if (f->found_in != b->number && b->looked)
				return (STORE_BUSY);
			b->looked = true;
			result = found_look(f, b, err);
		}
		if (result != STORE_OK)
			return (result);
	}
	high = f->found_count;
	while (low < high) {
		mid = low + (high - low) / 2;
		if (f->found[mid] < from)
			low = mid + 1;
		else
			high = mid;
	}
	for (; low < f->found_count; low++) {
		uint32_t n = f->found[low];

		if (n >= block_numbers(b) || block_dead(b, n) || !is_right(f, b, n))
			continue;
		*number = n;
		break;
	}
	return (STORE_OK);
}
