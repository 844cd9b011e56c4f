/*
 * /subsz: subscriptions and how well matching is cached (8).
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-front/monitor/page/page.h"

int
page_subsz_check(struct page_call *call)
{
	struct page_subsz *s = &call->subsz;

	page_range(&s->offset, &s->limit);
	if (s->test != NULL && !subject_valid_literal(str_of(s->test)))
		return (params_refuse(&call->params,
		    "invalid test subject, must be valid publish subject: %s", s->test));
	return (0);
}

static int
subsz_parse(struct page_call *call)
{
	struct page_subsz *s = &call->subsz;
	struct params *p = &call->params;

	if (params_bool(p, "subs", &s->subs) != 0 || params_int(p, "offset", &s->offset) != 0 ||
	    params_int(p, "limit", &s->limit) != 0)
		return (-1);
	s->acc = params_text(p, "acc");
	s->test = params_text(p, "test");
	return (page_subsz_check(call));
}

static void
subsz_needs(const struct page_call *call, struct facts_needs *needs)
{
	needs->workers = needs->accounts = true;
	needs->what = SNAPSHOT_COUNTERS;
	if (call->subsz.acc != NULL)
		needs->what |= SNAPSHOT_CACHES;
	if (call->subsz.subs)
		needs->what |= SNAPSHOT_CONNS | SNAPSHOT_SUBS;
}

/* Of all accounts, or of the one that is asked for. */
static void
statistics(struct json_out *j, const struct page_subsz *s, const struct facts *f)
{
	const struct facts_account *one = NULL;
	struct trie_cache_stats c = { .hits = 0 };
	struct trie_stats sum = { .subs = 0 };
	size_t i;

	for (i = 0; i < f->naccounts; i++) {
		if (s->acc != NULL && strcmp(f->accounts[i].name, s->acc) != 0)
			continue;
		one = &f->accounts[i];
		sum.subs += one->stats.subs;
		sum.inserts += one->stats.inserts;
		sum.removes += one->stats.removes;
	}
	if (s->acc == NULL)
		c = facts_cache(f, NULL);
	else if (one != NULL)
		c = facts_cache(f, one);
	page_sublist_json(j, &sum, &c);
}

static bool
is_candidate(const struct page_subsz *s, const struct snapshot_sub *sub)
{
	if (s->acc != NULL && strcmp(sub->account->name, s->acc) != 0)
		return (false);
	return (s->test == NULL || subject_matches(str_of(s->test), str_of(sub->subject)));
}

static int
compare(const void *a, const void *b)
{
	const struct snapshot_sub *x = a, *y = b;

	if (x->cid != y->cid)
		return (x->cid < y->cid ? -1 : 1);
	return (strcmp(x->sid, y->sid));
}

static int
collect(struct buf *list, const struct page_subsz *s, const struct snapshot_conn *c)
{
	for (uint32_t i = 0; c->subs != NULL && i < c->nsubs; i++)
		if (is_candidate(s, &c->subs[i]) && buf_add(list, &c->subs[i], sizeof(*c->subs)) != 0)
			return (-1);
	return (0);
}

/* Sorted by connection and sid, so that pages follow each other without gaps. */
static void
write_list(struct json_out *j, const struct page_subsz *s, struct snapshot_sub *subs, size_t n)
{
	uint64_t first = (uint64_t)s->offset;

	json_ku64(j, "total", n);
	json_ki64(j, "offset", s->offset);
	json_ki64(j, "limit", s->limit);
	if (first >= n)
		return;
	qsort(subs, n, sizeof(*subs), compare);
	json_key(j, "subscriptions_list");
	json_array_begin(j);
	for (uint64_t i = first; i < n && i - first < (uint64_t)s->limit; i++)
		page_sub_json(j, &subs[i], true);
	json_array_end(j);
}

static int
list(struct json_out *j, const struct page_subsz *s, const struct facts *f)
{
	struct buf subs = BUF_INIT(SIZE_MAX / 2);
	int rc = 0;

	for (unsigned i = 0; s->subs && i < f->workers->nparts; i++)
		for (uint32_t k = 0; k < f->workers->parts[i].nconns && rc == 0; k++)
			if (f->workers->parts[i].conns[k].leaf == NULL)
				rc = collect(&subs, s, &f->workers->parts[i].conns[k]);
	if (rc == 0)
		write_list(j, s, (void *)subs.data, subs.len / sizeof(struct snapshot_sub));
	buf_free(&subs);
	return (rc);
}

static int
subsz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	const struct page_subsz *s = &call->subsz;
	struct json_out j;

	json_begin(&j, out, page_indent(call, 2));
	json_object_begin(&j);
	json_kstr(&j, "server_id", str_of(f->o->server_id));
	json_ktime(&j, "now", f->now, false);
	statistics(&j, s, f);
	if (list(&j, s, f) != 0)
		return (-1);
	page_natsd(&j, call, f);
	json_object_end(&j);
	return (json_end(&j));
}

const struct page page_subsz = {
	.path = "/subsz",
	.counter = FACTS_SUBSZ,
	.count_first = true,
	.parse = subsz_parse,
	.needs = subsz_needs,
	.build = subsz_build,
};
