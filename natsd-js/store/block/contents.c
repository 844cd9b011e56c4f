#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/block/contents.h"

#define HEAD_BYTES CONTENTS_HEAD
#define NUMBERS_MAX (1u << 26)

/* ---- making ---- */

enum { IS_DEAD = 1, IS_THERE = 2 };

struct posting {
	uint32_t hash, number;
};

struct making {
	uint64_t first;
	uint32_t numbers, count;
	uint8_t *is;	  /* of each number */
	uint64_t *hashes; /* of each that is there */
	uint32_t *steps;
	struct posting *list; /* by hash, then by number */
};

static void
add_dead(struct making *m, const struct record *r)
{
	struct rd in = rd_of(r->payload.p, r->payload.n);
	uint32_t first, count;

	while (rd_left(&in) >= 8) {
		first = rd_u32(&in);
		count = rd_u32(&in);
		if (first >= m->numbers)
			continue;
		if (count > m->numbers - first)
			count = m->numbers - first;
		for (uint32_t i = first; i < first + count; i++)
			m->is[i] |= IS_DEAD;
	}
}

static void
add_message(struct making *m, const struct record *r, size_t at)
{
	uint32_t number = (uint32_t)(r->seq - m->first);

	if (m->steps[number / CONTENTS_STEP] == 0)
		m->steps[number / CONTENTS_STEP] = (uint32_t)at;
	m->hashes[number] = subject_tag(r->subject);
	m->is[number] |= IS_THERE;
}

static void
collect(struct making *m, const struct record_bytes *p)
{
	struct record r;
	size_t at;

	for (at = record_find(p, 0, &r); at < p->n;
	     at = record_find(p, at + record_padded(r.bytes), &r)) {
		if (r.type == RECORD_WITHIN)
			add_dead(m, &r);
		else if (r.type == RECORD_MESSAGE && r.seq >= m->first && r.seq - m->first < m->numbers)
			add_message(m, &r, at);
	}
}

/* Sorted by eleven bits of the hash; those that are alike stay in their order. */
static void
sort_by(const struct posting *from, struct posting *to, uint32_t count, unsigned shift)
{
	uint32_t at[2048] = { 0 }, sum = 0, n;

	for (uint32_t i = 0; i < count; i++)
		at[from[i].hash >> shift & 2047]++;
	for (unsigned i = 0; i < 2048; i++) {
		n = at[i];
		at[i] = sum;
		sum += n;
	}
	for (uint32_t i = 0; i < count; i++)
		to[at[from[i].hash >> shift & 2047]++] = from[i];
}

/* -1: no memory. */
static int
sort(struct making *m)
{
	struct posting *other;

	for (uint32_t i = 0; i < m->numbers; i++)
		m->count += m->is[i] == IS_THERE;
	m->list = calloc(m->count + 1, sizeof(*m->list));
	other = calloc(m->count + 1, sizeof(*other));
	if (m->list == NULL || other == NULL) {
		free(other);
		return (-1);
	}
	for (uint32_t i = 0, n = 0; i < m->numbers; i++)
		if (m->is[i] == IS_THERE)
			other[n++] = (struct posting){ .hash = (uint32_t)m->hashes[i], .number = i };
	sort_by(other, m->list, m->count, 0);
	sort_by(m->list, other, m->count, 11);
	sort_by(other, m->list, m->count, 22);
	free(other);
	return (0);
}

static bool
is_dead(const struct making *m, uint32_t i)
{
	return (i < m->numbers && (m->is[i] & IS_DEAD) != 0);
}

static uint32_t
count_pairs(const struct making *m)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < m->numbers; i++)
		n += is_dead(m, i) && (i == 0 || !is_dead(m, i - 1));
	return (n);
}

static uint32_t
count_subjects(const struct making *m)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < m->count; i++)
		n += i == 0 || m->list[i].hash != m->list[i - 1].hash;
	return (n);
}

static bool
is_distinct(const struct making *m)
{
	for (uint32_t first = 0, end; first < m->count; first = end) {
		for (end = first + 1; end < m->count && m->list[end].hash == m->list[first].hash; end++)
			;
		for (uint32_t i = first + 1; end - first > CONTENTS_FEW && i < end; i++)
			if (m->hashes[m->list[i].number] != m->hashes[m->list[first].number])
				return (false);
	}
	return (true);
}

static int
emit(const struct making *m, struct buf *payload)
{
	uint32_t steps = m->numbers / CONTENTS_STEP + 1, pairs = count_pairs(m);
	uint32_t subjects = count_subjects(m), from;
	size_t n = HEAD_BYTES + 4 * ((size_t)steps + m->count) + 8 * ((size_t)pairs + subjects);
	uint8_t *p = buf_room(payload, n);
	struct wr out = wr_of(p, p == NULL ? 0 : n);

	wr_u32(&out, steps);
	wr_u32(&out, pairs);
	wr_u32(&out, subjects);
	wr_u32(&out, m->count);
	for (uint32_t i = 0; i < steps; i++)
		wr_u32(&out, m->steps[i]);
	for (uint32_t i = 0; i < m->numbers; i++) {
		if (!is_dead(m, i))
			continue;
		for (from = i; is_dead(m, i); i++)
			;
		wr_u32(&out, from);
		wr_u32(&out, i - from);
	}
	for (uint32_t i = 0; i < m->count; i++)
		if (i == 0 || m->list[i].hash != m->list[i - 1].hash) {
			wr_u32(&out, m->list[i].hash);
			wr_u32(&out, i);
		}
	for (uint32_t i = 0; i < m->count; i++)
		wr_u32(&out, m->list[i].number);
	if (wr_end(&out) != 0)
		return (-1);
	payload->len += n;
	return (is_distinct(m) ? (int)CONTENTS_DISTINCT : 0);
}

int
contents_make(const struct contents_known *k, struct buf *payload)
{
	struct making m = { .numbers = k->numbers, .hashes = k->hashes, .steps = k->steps,
		.is = malloc((size_t)k->numbers + 1) };
	int result = -1;

	for (uint32_t i = 0; i < k->numbers && m.is != NULL; i++)
		m.is[i] = i / 64 < k->dead_words && (k->dead[i / 64] >> i % 64 & 1) != 0 ? IS_DEAD :
		    IS_THERE;
	if (m.is != NULL && sort(&m) == 0)
		result = emit(&m, payload);
	free(m.is);
	free(m.list);
	return (result);
}

int
contents_collect(const struct record_bytes *p, uint64_t first, uint64_t last, struct buf *payload)
{
	struct making m = { .first = first };
	int result = -1;

	if (last < first || last - first >= NUMBERS_MAX)
		return (-1);
	m.numbers = (uint32_t)(last - first + 1);
	m.is = calloc(m.numbers, sizeof(*m.is));
	m.hashes = calloc(m.numbers, sizeof(*m.hashes));
	m.steps = calloc(m.numbers / CONTENTS_STEP + 1, sizeof(*m.steps));
	if (m.is != NULL && m.hashes != NULL && m.steps != NULL) {
		collect(&m, p);
		/* A message that is neither there nor dead is damaged, and searches would pass over it unnoticed. */
		if (memchr(m.is, 0, m.numbers) == NULL && sort(&m) == 0)
			result = emit(&m, payload);
	}
	free(m.is);
	free(m.hashes);
	free(m.steps);
	free(m.list);
	return (result);
}

void
contents_known_free(struct contents_known *k)
{
	if (k == NULL)
		return;
	free(k->hashes);
	free(k->steps);
	free(k->dead);
	free(k);
}
