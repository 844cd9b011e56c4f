#include "config.h"

#include "natsd-js/store/subject/sums_scan.h"

enum result
chain_find(struct sums_chain *chain, const struct run_set *runs, uint64_t uid)
{
	chain->uid = uid;
	chain->newest = NULL;
	chain->oldest = SECTION_CHANGES;
	chain->count = 0;
	for (unsigned i = 0; i < runs->count && chain->oldest == SECTION_CHANGES; i++) {
		const struct run_section *s = run_section_from(runs->list[i], uid);

		if (s == NULL || s->uid != uid)
			continue;
		if (chain->newest == NULL)
			chain->newest = s;
		if (s->keys > 0)
			chain->list[chain->count++] = s;
		chain->oldest = s->kind;
	}
	if (chain->newest == NULL || chain->newest->kind == SECTION_REMOVED)
		return (RESULT_NONE);
	if (chain->oldest != SECTION_DAMAGED)
		return (RESULT_OK);
	chain->count = 0;
	return (RESULT_ERROR);
}

static bool
cursor_next(struct sums_scan *scan, struct run_cursor *c)
{
	enum result result =
	    c == scan->cursors ? base_next(&scan->base, &c->pair) : run_next(scan->reader, c);

	if (result != RESULT_OK && result != RESULT_NONE)
		scan->result = result;
	return (result == RESULT_OK && (scan->prefix.n == 0 || str_starts(c->pair.key, scan->prefix)));
}

/*
 * Moves the cursor at the end of `order` to its next key, and sorts it in.  If two cursors then
 * have the same key, the older one moves on.
 */
static void
advance(struct sums_scan *scan)
{
	struct run_cursor **order = scan->order;
	unsigned at = scan->count - 1;

	while (cursor_next(scan, order[at])) {
		int sign = -1;

		while (at > 0 && (sign = str_cmp(order[at]->pair.key, order[at - 1]->pair.key)) >= 0) {
			struct run_cursor *c = order[at];

			if (sign > 0 || c < order[at - 1]) {
				order[at] = order[at - 1];
				order[at - 1] = c;
			}
			if (sign == 0)
				break;
			at--;
		}
		if (sign != 0)
			return;
	}
	for (scan->count--; at < scan->count; at++)
		order[at] = order[at + 1];
}

void
scan_begin(struct sums_scan *scan, struct run_reader *reader, struct base_view *view,
    const struct sums_chain *chain, struct str prefix, struct str from)
{
	scan->result = RESULT_OK;
	scan->reader = reader;
	scan->prefix = prefix;
	scan->pairs_left = 0;
	scan->is_taken = false;
	scan->count = 0;
	for (unsigned i = 0; i <= chain->count && scan->result == RESULT_OK; i++) {
		scan->result = i == 0 ? base_seek(view, &scan->base, chain->uid, from) :
		    run_seek(reader, &scan->cursors[i], chain->list[i - 1], from);
		scan->order[scan->count++] = &scan->cursors[i];
		if (scan->result == RESULT_OK)
			advance(scan);
	}
}

const struct sums_pair *
scan_next(struct sums_scan *scan)
{
	const struct sums_pair *lowest;
	int sign;

	if (scan->is_taken && scan->result == RESULT_OK)
		advance(scan);
	if (scan->result != RESULT_OK)
		return (NULL);
	lowest = scan->count > 0 ? &scan->order[scan->count - 1]->pair : NULL;
	scan->is_taken = lowest != NULL;
	if (scan->pairs_left == 0)
		return (lowest);
	sign = lowest == NULL ? 1 : str_cmp(lowest->key, scan->pairs->key);
	if (sign < 0)
		return (lowest);
	scan->is_taken = sign == 0;
	scan->pairs_left--;
	return (scan->pairs++);
}

void
scan_end(struct sums_scan *scan)
{
	base_end(&scan->base);
}
