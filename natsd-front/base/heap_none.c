#include "config.h"

#include <stdint.h>
#include <stdlib.h>

#include "natsd-front/base/heap.h"

struct head { /* precedes a block, and keeps the alignment of malloc */
	alignas(max_align_t) size_t bytes;
};

static struct head *
head_of(void *p)
{
	return (p == NULL ? NULL : (struct head *)p - 1);
}

void
heap_begin(void)
{
}

void
heap_give_back(void)
{
}

void *
heap_resize(void *p, size_t n)
{
	struct head *h = n > SIZE_MAX - sizeof(*h) ? NULL : realloc(head_of(p), sizeof(*h) + n);

	if (h == NULL)
		return (NULL);
	h->bytes = n;
	return (h + 1);
}

void
heap_free(void *p)
{
	free(head_of(p));
}

size_t
heap_usable(void *p)
{
	return (head_of(p)->bytes);
}
