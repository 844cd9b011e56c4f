#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/subject/sums_pairs.h"

static size_t
length_at(const uint8_t *p)
{
	return ((size_t)(p[0] | p[1] << 8));
}

static uint8_t *
part_put(uint8_t *to, const uint8_t *p, size_t n)
{
	to[0] = (uint8_t)(n & 0xff);
	to[1] = (uint8_t)(n >> 8);
	if (n > 0)
		memcpy(to + 2, p, n);
	return (to + 2 + n);
}

int
sums_pairs_add(struct buf *b, const struct sums_pair *pair)
{
	size_t n = 2 + pair->n + 2 + pair->value_n;
	uint8_t *p = buf_room(b, n);

	if (p == NULL)
		return (-1);
	(void)part_put(part_put(p, pair->key, pair->n), pair->value, pair->value_n);
	b->len += n;
	return (0);
}

static int
by_key(const void *a, const void *b)
{
	const struct sums_pair *x = a, *y = b;
	size_t n = x->n < y->n ? x->n : y->n;
	int c = memcmp(x->key, y->key, n);

	return (c != 0 ? c : (x->n > y->n) - (x->n < y->n));
}

static size_t
pairs_in(const struct buf *b)
{
	size_t count = 0;

	for (size_t at = 0; at < b->len; count++) {
		at += 2 + length_at(b->data + at);
		at += 2 + length_at(b->data + at);
	}
	return (count);
}

static struct sums_pair *
pairs_take(const struct buf *b, struct sums_pair *to)
{
	for (size_t at = 0; at < b->len; to++) {
		to->n = length_at(b->data + at);
		to->key = b->data + at + 2;
		at += 2 + to->n;
		to->value_n = length_at(b->data + at);
		if (to->value_n > 0)
			to->value = b->data + at + 2;
		at += 2 + to->value_n;
	}
	return (to);
}

/* Of the pairs with one key, which are of one batch, the last one counts. */
static size_t
pairs_unique(struct sums_pair *list, size_t count)
{
	size_t kept = 0;

	for (size_t i = 0; i < count; i++) {
		if (kept == 0 || by_key(&list[kept - 1], &list[i]) != 0)
			list[kept++] = list[i];
		else if (list[i].key > list[kept - 1].key)
			list[kept - 1] = list[i];
	}
	return (kept);
}

struct sums_pair *
sums_pairs_sort(const struct sums_batch *batches, unsigned n, size_t *count)
{
	struct sums_pair *list, *end;

	*count = 0;
	for (unsigned i = 0; i < n; i++)
		*count += pairs_in(batches[i].sums);
	list = end = calloc(*count + 1, sizeof(*list));
	if (list == NULL)
		return (NULL);
	for (unsigned i = 0; i < n; i++)
		end = pairs_take(batches[i].sums, end);
	qsort(list, *count, sizeof(*list), by_key);
	*count = pairs_unique(list, *count);
	return (list);
}
