#include "config.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-js/store/subjects.h"

#define SIZE_FIRST 8u

static struct subject_sum *
find_hashed(const struct subjects *t, struct str subject, uint32_t hash)
{
	size_t i;

	if (t->size == 0)
		return (NULL);
	for (i = hash & (t->size - 1); t->slots[i] != NULL; i = (i + 1) & (t->size - 1))
		if (t->hashes[i] == hash && str_eq(subject_text(t->slots[i]), subject))
			return (t->slots[i]);
	return (NULL);
}

struct subject_sum *
subjects_find(const struct subjects *t, struct str subject)
{
	return (find_hashed(t, subject, (uint32_t)subject_hash(subject)));
}

static void
place(struct subjects *t, struct subject_sum *s, uint32_t hash)
{
	size_t i = hash & (t->size - 1);

	while (t->slots[i] != NULL)
		i = (i + 1) & (t->size - 1);
	t->slots[i] = s;
	t->hashes[i] = hash;
}

static int
grow(struct subjects *t)
{
	struct subject_sum **old = t->slots, **slots;
	const uint32_t *old_hashes = t->hashes;
	size_t old_size = t->size, size = old_size == 0 ? SIZE_FIRST : old_size * 2;

	if ((t->used + 1) * 4 <= t->size * 3)
		return (0);
	slots = calloc(size, sizeof(struct subject_sum *) + sizeof(uint32_t));
	if (slots == NULL)
		return (-1);
	t->slots = slots;
	t->hashes = (uint32_t *)(slots + size);
	t->size = size;
	for (size_t i = 0; i < old_size; i++)
		if (old[i] != NULL)
			place(t, old[i], old_hashes[i]);
	free(old);
	t->behind_at = 0;
	return (0);
}

static size_t
bytes_of(const struct subject_sum *s)
{
	return (sizeof(*s) + s->len + 24); /* with what malloc and the table take */
}

struct subject_sum *
subjects_add(struct subjects *t, struct str subject)
{
	size_t grouped = t->prefixes.bytes;
	struct subject_sum *s;

	if (subject.n > UINT16_MAX || grow(t) != 0)
		return (NULL);
	s = calloc(1, sizeof(*s) + subject.n);
	if (s == NULL || prefixes_add(&t->prefixes, subject, &s->link) != 0) {
		free(s);
		return (NULL);
	}
	s->len = (uint16_t)subject.n;
	s->hash = (uint32_t)subject_hash(subject);
	if (subject.n > 0)
		memcpy(s->text, subject.p, subject.n);
	place(t, s, s->hash);
	t->used++;
	t->changes++;
	t->bytes += bytes_of(s) + t->prefixes.bytes - grouped;
	return (s);
}

/* Closes the gap that a removal leaves in a run of slots. */
void
subjects_forget(struct subjects *t, struct subject_sum *s)
{
	size_t mask = t->size - 1, gap = s->hash & mask, grouped = t->prefixes.bytes, i;

	while (t->slots[gap] != s)
		gap = (gap + 1) & mask;
	t->slots[gap] = NULL;
	for (i = (gap + 1) & mask; t->slots[i] != NULL; i = (i + 1) & mask) {
		size_t want = t->hashes[i] & mask;

		if (((i - want) & mask) < ((i - gap) & mask))
			continue;
		t->slots[gap] = t->slots[i];
		t->hashes[gap] = t->hashes[i];
		t->slots[i] = NULL;
		gap = i;
	}
	t->used--;
	t->changes++;
	prefixes_remove(&t->prefixes, subject_text(s), &s->link);
	t->bytes -= bytes_of(s) + grouped - t->prefixes.bytes;
	subjects_clean(t, s);
	t->behind -= s->behind;
	free(s);
}

void
subjects_changed(struct subjects *t, struct subject_sum *s)
{
	if (s->dirty)
		return;
	LIST_INSERT_HEAD(&t->dirty_list, s, dirty_link);
	s->dirty = true;
	t->dirty++;
}

void
subjects_clean(struct subjects *t, struct subject_sum *s)
{
	if (!s->dirty)
		return;
	LIST_REMOVE(s, dirty_link);
	s->dirty = false;
	t->dirty--;
}

void
subjects_count_in(struct subjects *t, struct subject_sum *s, uint64_t seq)
{
	if (s->count++ == 0) {
		s->first = seq;
		s->first_old = false;
		t->count++;
	}
	s->last = seq;
	s->last_old = false;
	subjects_changed(t, s);
}

void
subjects_count_out(struct subjects *t, struct subject_sum *s, uint64_t seq)
{
	assert(s->count > 0);
	subjects_changed(t, s);
	if (--s->count == 0) {
		t->count--;
		return;
	}
	s->first_old |= seq == s->first;
	s->last_old |= seq == s->last;
	if (s->count > 1 || s->first_old == s->last_old)
		return;
	if (s->first_old)
		s->first = s->last;
	else
		s->last = s->first;
	s->first_old = s->last_old = false;
}

void
subjects_trim(struct subjects *t, size_t bytes, uint32_t landed)
{
	struct subject_sum *s;

	for (size_t n = 0; t->bytes > bytes && n < t->size; n++) {
		t->hand = (t->hand + 1) & (t->size - 1);
		subjects_prefetch(t, t->hand);
		while ((s = t->slots[t->hand]) != NULL && !s->dirty && s->cut <= landed) {
			t->partial |= s->count > 0;
			subjects_forget(t, s);
		}
	}
}

void
subjects_clear(struct subjects *t)
{
	for (size_t i = 0; i < t->size; i++) {
		free(t->slots[i]);
		t->slots[i] = NULL;
	}
	LIST_INIT(&t->dirty_list);
	prefixes_clear(&t->prefixes);
	t->used = t->bytes = t->dirty = t->behind = 0;
	t->count = 0;
	t->changes++;
	t->partial = false;
}

void
subjects_free(struct subjects *t)
{
	subjects_clear(t);
	free(t->slots);
	*t = (struct subjects){ .slots = NULL };
}
