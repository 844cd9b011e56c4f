#include "config.h"

#include "natsd-front/leaf/notes.h"

#include "common/base/keyed_hash.h"

/* Most bytes that a leaf connection keeps about the jobs it has sent, in case they are returned.
 * They must fit into one record of a hand-over. */
#define BYTES_MAX ((size_t)1 << 30)

static int
append(struct notes *n, struct str text)
{
	n->bytes.max = BYTES_MAX;
	return (text.n == 0 ? 0 : buf_add_str(&n->bytes, text));
}

uint64_t
notes_add(struct notes *n, struct str text, size_t most)
{
	uint64_t hash = keyed_hash(text);
	uintptr_t known = (uintptr_t)id_table_get(&n->young, hash);
	size_t at = n->bytes.len;

	if (known != 0 && str_starts(notes_from(n, n->first + known - 1), text))
		return (n->first + known - 1);
	if (at - n->old_bytes + text.n > most || append(n, text) != 0)
		return (NOTES_FULL);
	/* Index the text by its hash, for reuse.  A failure is harmless: the same text is then
	 * stored again the next time. */
	(void)id_table_put(&n->young, hash, (void *)(at + 1)); /* NOLINT(performance-no-int-to-ptr) */
	return (n->first + at);
}

struct str
notes_from(const struct notes *n, uint64_t place)
{
	uint64_t at = place - n->first;

	if (place < n->first || at >= n->bytes.len)
		return (STR(""));
	return ((struct str){ (const char *)n->bytes.data + at, n->bytes.len - (size_t)at });
}

void
notes_age(struct notes *n, struct mono read, struct mono now)
{
	struct notes next = { .first = 0 };
	uint64_t first = n->first + n->old_bytes;

	if (n->old_bytes != 0 && mono_diff_ns(read, n->closed) < NOTES_GRACE_S * NS_PER_S)
		return;
	if (notes_inherit(&next, first, notes_from(n, first), now) != 0)
		return;
	notes_free(n);
	*n = next;
}

int
notes_inherit(struct notes *n, uint64_t first, struct str bytes, struct mono now)
{
	n->first = first;
	n->closed = now;
	if (append(n, bytes) != 0)
		return (-1);
	n->old_bytes = bytes.n;
	return (0);
}

void
notes_free(struct notes *n)
{
	buf_free(&n->bytes);
	id_table_free(&n->young);
	*n = (struct notes){ .first = 0 };
}
