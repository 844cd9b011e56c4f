#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/base/checksum.h"
#include "tests/unit/natsd-js/journal_rig.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/unit.h"

const struct journal_options journal_small = { .segment_bytes = SEGMENT, .segments = 4,
	.policy = JOURNAL_DURABLE };

/* Record i is made of i: what is read back needs no book. */
size_t
record_size(uint32_t i)
{
	return (i % 7 == 6 ? 700 : 4 + i * 13 % 60);
}

void
record_fill(uint32_t i, uint8_t *p)
{
	memset(p, (int)(i * 31 + 7) & 0xff, record_size(i));
	memcpy(p, &i, sizeof(i));
}

/* Of each second one the caller has hashed all behind some bytes. */
int
put(struct journal_writer *w, uint32_t i)
{
	uint8_t *p = journal_begin(w, record_size(i));
	uint16_t type = (uint16_t)(1 + i % 5), from = (uint16_t)(1 + i % 4);

	if (p == NULL)
		return (-1);
	record_fill(i, p);
	if (i % 2 == 0)
		journal_end(w, type, 1 + i % 3, record_size(i));
	else
		journal_end_hashed(w, type, 1 + i % 3, record_size(i), from,
		    XXH3_64bits(p + from, record_size(i) - from));
	return (0);
}

static int
found_apply(void *arg, const struct journal_entry *e, struct err *err)
{
	struct found *f = arg;
	uint8_t expect[1024];
	uint32_t i;

	(void)err;
	ck_assert_uint_ge(e->payload.n, sizeof(i));
	memcpy(&i, e->payload.p, sizeof(i));
	record_fill(i, expect);
	ck_assert_uint_eq(e->payload.n, record_size(i));
	ck_assert_int_eq(memcmp(e->payload.p, expect, e->payload.n), 0);
	ck_assert_uint_eq(e->owner, 1 + i % 3);
	ck_assert_uint_eq(e->type, 1 + i % 5);
	ck_assert_uint_lt(f->count, RECORDS_MAX);
	f->list[f->count++] = i;
	return (0);
}

static void
found_report(void *arg, bool damage, const char *text)
{
	struct found *f = arg;

	if (damage)
		f->damage++;
	else
		f->notes++;
	if (f->verbose)
		printf("%s: %s\n", damage ? "damage" : "note", text);
}

struct journal *
open_journal(struct disk *d, const struct journal_options *o, struct found *f)
{
	struct journal_replay replay = { .apply = found_apply, .report = found_report, .arg = f };
	struct journal_options coded = *o;
	struct store_options coding = { .keys = NULL };
	struct journal *j;
	struct err err;

	store_test_coding(&coding);
	coded.keys = coding.keys;
	coded.packed = coding.packed;
	memset(f, 0, sizeof(*f));
	j = journal_open(d, DISK_ROOT, &coded, &replay, &err);
	if (j == NULL)
		ck_abort_msg("%s", err.text);
	return (j);
}

void
run_all(struct journal *j)
{
	while (journal_run(j) == JOURNAL_RAN)
		;
}
