#include "config.h"

#include <string.h>

#include "natsd-js/store/find/subject_census.h"
#include "natsd-js/store/find/find.h"

#define ROW_STEPS 2u
#define FREED_CHUNKS 4u /* arena chunks freed at a time when a census's rows are discarded */
#define CHUNK_STEPS UINT64_C(2)

struct name { /* a subject's text, stored directly after that subject's row of the census */
	uint16_t len;
	char text[];
};

static struct str
name_text(const void *name)
{
	const struct name *n = name;

	return ((struct str){ .p = n->text, .n = n->len });
}

struct str
census_text(const void *row, size_t row_bytes)
{
	return (name_text((const char *)row + row_bytes));
}

static bool
add(struct census *c, uint32_t hash, struct str subject, const struct sum *sum)
{
	char *row = arena_get(&c->memory, c->kind->row_bytes + sizeof(struct name) + subject.n);
	struct name *n = row == NULL ? NULL : (void *)(row + c->kind->row_bytes);

	steps_take(ROW_STEPS);
	if (n == NULL || id_table_add(&c->rows, hash, n) != 0) {
		c->failed = true;
		return (false);
	}
	c->stream->store->find->census_rows++;
	n->len = (uint16_t)subject.n;
	memcpy(n->text, subject.p, subject.n);
	return (c->kind->add(c->arg, row, name_text(n), sum) && !c->failed);
}

static bool
visit(void *arg, struct str subject, const struct sum *sum)
{
	struct census *c = arg;

	if (c->rows.count > 0 && id_table_find(&c->rows, (uint32_t)keyed_hash(subject), subject, name_text) != NULL)
		return (true);
	if (c->kind->row_bytes == 0 && walk_will_pass(c->walk, subject))
		return (c->kind->add(c->arg, NULL, subject, sum));
	return (add(c, (uint32_t)keyed_hash(subject), subject, sum));
}

void
census_change(struct census *c, const struct change *change)
{
	struct str subject = subject_text(change->sum);
	uint32_t hash = (uint32_t)keyed_hash(subject);
	char *name = id_table_find(&c->rows, hash, subject, name_text);
	struct sum sum = sum_of(change->sum);
	bool is_new = change->appended && sum.count == 1;

	if (name != NULL)
		c->kind->update(c->arg, name - c->kind->row_bytes, change);
	else if (c->kind->row_bytes == 0 && !is_new && (c->walk == NULL || walk_has_passed(c->walk, subject)))
		c->kind->update(c->arg, NULL, change);
	else if (sum.count > 0)
		(void)add(c, hash, subject, &sum);
}

int
census_begin(struct census *c, struct stream *s, const struct filter_tree *tree, struct filter only,
    const struct census_kind *kind, void *arg)
{
	*c = (struct census){ .kind = kind, .arg = arg, .stream = s,
		.walk = walk_new(s, tree, only, visit, c) };
	return (c->walk == NULL ? -1 : 0);
}

static void
drop_rows(struct census *c)
{
	c->stream->store->find->census_rows -= c->rows.count;
	discard_table(store_discards(c->stream->store), &c->rows, false);
}

/* Continues the walk over the matching subjects, which may start over as a scan of all subjects
 * (walk.h).  A census that only counts then starts over too, since that is cheaper than checking
 * for each subject whether it was counted already. */
static enum result
walk_on(struct census *c, uint64_t until, struct err *err)
{
	bool swept = walk_sweeps(c->walk);
	enum result result = walk_run(c->walk, until, err);

	if (result != RESULT_AGAIN || swept || !walk_sweeps(c->walk))
		return (result);
	if (c->kind->row_bytes == 0) {
		drop_rows(c);
		c->kind->reset(c->arg);
	}
	return (walk_run(c->walk, until, err));
}

enum result
census_run(struct census *c, uint64_t until, struct err *err)
{
	enum result result = c->walk == NULL ? RESULT_OK : walk_on(c, until, err);

	if (c->failed)
		return (store_no_memory(err));
	if (result == RESULT_OK) {
		walk_free(c->walk);
		c->walk = NULL;
	}
	return (result);
}

static bool
free_rows(void *memory)
{
	steps_take(FREED_CHUNKS * CHUNK_STEPS);
	return (arena_free_some(memory, FREED_CHUNKS));
}

void
census_end(struct census *c)
{
	if (c->stream == NULL)
		return;
	walk_free(c->walk);
	drop_rows(c);
	discard(store_discards(c->stream->store), free_rows, &c->memory, sizeof(c->memory));
}
