#include "config.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/keyed_hash.h"
#include "common/base/steps.h"
#include "natsd-js/store/subject/subjects.h"

#define FORGET_STEPS 3u
#define EMPTY_KEPT 1024u /* sums without messages; the subjects of a work queue soon return */

static inline struct str
text_of(const void *sum)
{
	return (subject_text(sum));
}

static uint32_t
hash_of(const struct subject_sum *s)
{
	return ((uint32_t)(s->tag >> 32));
}

struct subject_sum *
subjects_find(const struct subjects *t, struct str subject)
{
	return (id_table_find(&t->sums, (uint32_t)keyed_hash(subject), subject, text_of));
}

static size_t
bytes_of(const struct subject_sum *s)
{
	return (offsetof(struct subject_sum, text) + s->len + 32); /* with malloc and the table */
}

static struct subject_sum *
add(struct subjects *t, struct str subject, uint32_t hash)
{
	size_t grouped = t->prefixes.bytes, size = offsetof(struct subject_sum, text) + subject.n;
	struct subject_sum *s;

	if (subject.n > UINT16_MAX || (s = calloc(1, size < sizeof(*s) ? sizeof(*s) : size)) == NULL)
		return (NULL);
	s->len = (uint16_t)subject.n;
	s->tag = subject_tag_with(subject, hash);
	if (subject.n > 0)
		memcpy(s->text, subject.p, subject.n);
	if (id_table_add(&t->sums, hash_of(s), s) != 0) {
		free(s);
		return (NULL);
	}
	if (prefixes_add(&t->prefixes, subject, &s->link) != 0) {
		id_table_remove_item(&t->sums, hash_of(s), s);
		free(s);
		return (NULL);
	}
	t->bytes += bytes_of(s) + t->prefixes.bytes - grouped;
	return (s);
}

struct subject_sum *
subjects_add(struct subjects *t, struct str subject)
{
	return (add(t, subject, (uint32_t)keyed_hash(subject)));
}

struct subject_sum *
subjects_recent(const struct subjects *t, struct str subject)
{
	if (t->recent != NULL && str_eq(subject_text(t->recent), subject))
		return (t->recent);
	return (subjects_find(t, subject));
}

struct subject_sum *
subjects_get(struct subjects *t, struct str subject, bool *added)
{
	struct subject_sum *s = t->recent;
	uint32_t hash;

	*added = false;
	if (t->repeated && s != NULL && str_eq(subject_text(s), subject))
		return (s);
	hash = (uint32_t)keyed_hash(subject);
	s = id_table_find(&t->sums, hash, subject, text_of);
	if (s == NULL)
		*added = (s = add(t, subject, hash)) != NULL;
	t->repeated = s == t->recent;
	t->recent = s;
	return (s);
}

void
subjects_forget(struct subjects *t, struct subject_sum *s)
{
	size_t grouped = t->prefixes.bytes;

	t->recent = NULL;
	id_table_remove_item(&t->sums, hash_of(s), s);
	prefixes_remove(&t->prefixes, subject_text(s), &s->link);
	t->bytes -= bytes_of(s) + grouped - t->prefixes.bytes;
	subjects_clean(t, s);
	t->behind -= s->behind;
	free(s);
}

void
subjects_behind(struct subjects *t, struct subject_sum *s, bool behind)
{
	assert(s->behind != behind);
	subjects_clean(t, s);
	s->behind = behind;
	if (!behind) {
		t->behind--;
		subjects_changed(t, s);
		return;
	}
	LIST_INSERT_HEAD(&t->behind_list, s, dirty_link);
	s->dirty = true;
	t->dirty++;
	t->behind++;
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
subjects_trim_begin(struct subjects *t, size_t bytes)
{
	t->trim_to = bytes;
	t->trim_left = t->sums.count + 1; /* one round, and the step over the end */
}

bool
subjects_sweep_begin(struct subjects *t)
{
	if (t->sums.count < 2 * t->count + EMPTY_KEPT)
		return (false);
	subjects_trim_begin(t, SIZE_MAX);
	t->sweeping = true;
	return (true);
}

enum result
subjects_trim(struct subjects *t, uint32_t landed)
{
	while (t->trim_left > 0 && (t->sweeping || t->bytes > t->trim_to)) {
		struct subject_sum *s = id_table_next(&t->sums, &t->hand);

		t->trim_left--;
		if (s != NULL && subject_is_indexed(s, landed) && (s->count == 0 || t->bytes > t->trim_to)) {
			t->partial |= s->count > 0;
			subjects_forget(t, s);
			t->hand--;
			steps_take(FORGET_STEPS);
		} else if (s != NULL) {
			steps_take(1);
		} else {
			t->hand = 0;
		}
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	t->trim_left = 0;
	t->sweeping = false;
	return (RESULT_OK);
}

void
subjects_clear(struct subjects *t, struct discarded **list)
{
	prefixes_clear(&t->prefixes, list);
	discard_table(list, &t->sums, true);
	t->recent = NULL;
	LIST_INIT(&t->dirty_list);
	LIST_INIT(&t->behind_list);
	t->bytes = t->dirty = t->behind = t->trim_left = 0;
	t->count = 0;
	t->partial = false;
}
