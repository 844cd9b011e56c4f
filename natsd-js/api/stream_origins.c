/* What a stream's configuration says of its mirror and its sources: the rules of jetstream-streams.md 4.3 about them. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/text/quote.h"
#include "common/subject/subject.h"
#include "common/subject/transform.h"
#include "natsd-js/api/overlap.h"
#include "natsd-js/api/stream_check_priv.h"

static const struct stream_config *
find(const struct check *x, struct str name)
{
	return (x->around->find == NULL ? NULL : x->around->find(x->around->arg, name));
}

/* A consumer that was made by hand says itself from where on, and what. */
static bool
consumer_fits(const struct stream_source *s)
{
	const struct source_consumer *c = s->consumer;

	return (c == NULL || (js_name_valid(c->name) && subject_valid_publish(c->deliver_subject) &&
	    s->opt_start_seq == 0 && !s->opt_start_time.said && s->filter_subject.n == 0));
}

/* The errors of a mirror, or of a source. */
struct transform_errors {
	enum api_error source, dest;
};

static int
check_transforms(struct check *x, const struct stream_source *s, const struct transform_errors *errors)
{
	struct err e;

	for (unsigned i = 0; i < s->subject_transforms.n; i++) {
		const struct subject_transform *t = source_transform_at(s, i);

		if (t->src.n > 0 && !subject_valid(t->src))
			return (api_failf(x->why, errors->source, "invalid subject " STR_FMT, STR_ARG(t->src)));
		if (transform_check(t->src, t->dest, &e) != 0)
			return (api_fail(x->why, errors->dest, e.text, NULL));
	}
	return (0);
}

/* Two of its transforms, of which one takes what is the other's. */
static bool
transforms_meet(const struct stream_source *s, enum overlap_rule rule)
{
	unsigned n = s->subject_transforms.n, first, other;
	struct str *sources = n < 2 ? NULL : calloc(n, sizeof(*sources));
	bool meet;

	if (sources == NULL)
		return (n >= 2);
	for (unsigned i = 0; i < n; i++)
		sources[i] = source_transform_at(s, i)->src;
	meet = overlap_first(sources, n, rule, &first, &other) != OVERLAP_NONE;
	free(sources);
	return (meet);
}

static int
check_mirror_beside(struct check *x)
{
	const struct stream_config *c = x->c;
	const struct {
		bool broken;
		enum api_error error;
	} rules[] = {
		{ c->first_seq > 0, API_MIRROR_WITH_FIRST_SEQ },
		{ c->subjects.n > 0, API_MIRROR_WITH_SUBJECTS },
		{ c->sources.n > 0, API_MIRROR_WITH_SOURCES },
		{ c->allow_msg_counter, API_MIRROR_WITH_COUNTERS },
		{ c->allow_atomic, API_MIRROR_WITH_ATOMIC_PUBLISH },
		{ c->allow_batched, API_MIRROR_WITH_BATCH_PUBLISH },
		{ c->allow_msg_schedules, API_MIRROR_WITH_MSG_SCHEDULES },
		{ !consumer_fits(c->mirror), API_MIRROR_DURABLE_CONSUMER_CFG_INVALID },
		{ c->mirror->filter_subject.n > 0 && c->mirror->subject_transforms.n > 0,
		    API_MIRROR_MULTIPLE_FILTERS_NOT_ALLOWED },
	};

	for (size_t i = 0; i < sizeof(rules) / sizeof(*rules); i++)
		if (rules[i].broken)
			return (REFUSE(x, rules[i].error));
	if (c->subject_delete_marker_ttl > 0)
		return (INVALID(x, "subject delete markers forbidden on mirrors"));
	return (0);
}

static bool
takes_less(const struct stream_config *c, const struct stream_config *origin)
{
	return (c->max_msg_size > 0 && origin->max_msg_size > 0 && c->max_msg_size < origin->max_msg_size);
}

static int
check_mirror(struct check *x)
{
	static const struct transform_errors errors = { API_MIRROR_INVALID_SUBJECT_FILTER,
		API_MIRROR_INVALID_TRANSFORM_DESTINATION };
	struct stream_config *c = x->c;
	const struct stream_config *origin;

	if (c->mirror == NULL)
		return (0);
	if (check_mirror_beside(x) != 0 || check_transforms(x, c->mirror, &errors) != 0)
		return (-1);
	if (transforms_meet(c->mirror, OVERLAP_COLLIDE))
		return (REFUSE(x, API_MIRROR_OVERLAPPING_SUBJECT_FILTERS));
	if (c->mirror->external != NULL)
		return (0);
	if (!js_name_valid(c->mirror->name))
		return (REFUSE(x, API_MIRROR_INVALID_STREAM_NAME));
	origin = find(x, c->mirror->name);
	if (origin == NULL)
		return (0);
	if (takes_less(c, origin))
		return (REFUSE(x, API_MIRROR_MAX_MESSAGE_SIZE_TOO_BIG));
	if (c->pedantic && c->mirror_direct != origin->allow_direct)
		return (PEDANTIC(x, "origin stream has direct get set, mirror has it disabled"));
	c->mirror_direct = origin->allow_direct;
	return (0);
}

static struct stream_source *
source_at(const struct stream_config *c, unsigned i)
{
	return (c->sources.list[i]);
}

static struct str
api_of(const struct stream_source *s)
{
	return (s->external == NULL ? STR_NONE : s->external->api);
}

static struct str
consumer_of(const struct stream_source *s)
{
	return (s->consumer == NULL ? STR_NONE : s->consumer->name);
}

static int
compare_origins(const struct stream_source *a, const struct stream_source *b)
{
	int order = str_cmp(a->name, b->name);

	return (order != 0 ? order : str_cmp(api_of(a), api_of(b)));
}

static int
compare_consumers(const struct stream_source *a, const struct stream_source *b)
{
	int order = compare_origins(a, b);

	return (order != 0 ? order : str_cmp(consumer_of(a), consumer_of(b)));
}

/* Equal ones would share one stored position. */
static int
compare_sources(const struct stream_source *a, const struct stream_source *b)
{
	unsigned n = a->subject_transforms.n;
	int order = compare_origins(a, b);

	if (order == 0 && (order = str_cmp(consumer_of(a), consumer_of(b))) == 0)
		order = (n > b->subject_transforms.n) - (n < b->subject_transforms.n);
	for (unsigned i = 0; i < n && order == 0; i++) {
		const struct subject_transform *x = source_transform_at(a, i), *y = source_transform_at(b, i);

		if ((order = str_cmp(or_everything(x->src), or_everything(y->src))) == 0)
			order = str_cmp(or_everything(x->dest), or_everything(y->dest));
	}
	if (order == 0 && n == 0)
		order = str_cmp(or_everything(a->filter_subject), or_everything(b->filter_subject));
	return (order);
}

struct ranked {
	const struct stream_source *source;
	int (*compare)(const struct stream_source *, const struct stream_source *);
	unsigned place;
};

static int
by_rank(const void *left, const void *right)
{
	const struct ranked *a = left, *b = right;
	int order = a->compare(a->source, b->source);

	return (order != 0 ? order : (a->place > b->place) - (a->place < b->place));
}

/* The place of the first source that equals an earlier one; their number: none.  `list` has room for all. */
static unsigned
first_repeated(const struct stream_config *c, struct ranked *list,
    int (*compare)(const struct stream_source *, const struct stream_source *))
{
	unsigned n = 0, first = c->sources.n;

	for (unsigned i = 0; i < c->sources.n; i++)
		if (source_at(c, i) != NULL && (compare != compare_consumers || source_at(c, i)->consumer != NULL))
			list[n++] = (struct ranked){ source_at(c, i), compare, i };
	qsort(list, n, sizeof(*list), by_rank);
	for (unsigned i = 1; i < n; i++)
		if (list[i].place < first && compare(list[i - 1].source, list[i].source) == 0)
			first = list[i].place;
	return (first);
}

static int
check_source(struct check *x, unsigned i, bool repeated, bool repeated_consumer)
{
	static const struct transform_errors errors = { API_SOURCE_INVALID_SUBJECT_FILTER,
		API_SOURCE_INVALID_TRANSFORM_DESTINATION };
	const struct stream_source *s = source_at(x->c, i);
	const struct stream_config *origin;

	if (s == NULL || !js_name_valid(s->name))
		return (REFUSE(x, API_SOURCE_INVALID_STREAM_NAME));
	if (repeated)
		return (REFUSE(x, API_SOURCE_DUPLICATE_DETECTED));
	if (s->filter_subject.n > 0 && s->subject_transforms.n > 0)
		return (REFUSE(x, API_SOURCE_MULTIPLE_FILTERS_NOT_ALLOWED));
	if (s->filter_subject.n > 0 && !subject_valid(s->filter_subject))
		return (api_failf(x->why, errors.source, "invalid subject " STR_FMT,
		    STR_ARG(s->filter_subject)));
	if (check_transforms(x, s, &errors) != 0)
		return (-1);
	if (transforms_meet(s, OVERLAP_SUBSET))
		return (REFUSE(x, API_SOURCE_OVERLAPPING_SUBJECT_FILTERS));
	if (!consumer_fits(s))
		return (REFUSE(x, API_SOURCE_DURABLE_CONSUMER_CFG_INVALID));
	if (repeated_consumer)
		return (REFUSE(x, API_SOURCE_DURABLE_CONSUMER_DUPLICATE_DETECTED));
	origin = s->external != NULL ? NULL : find(x, s->name);
	if (origin != NULL && takes_less(x->c, origin))
		return (REFUSE(x, API_SOURCE_MAX_MESSAGE_SIZE_TOO_BIG));
	return (0);
}

static int
check_sources(struct check *x)
{
	unsigned repeated, repeated_consumer;
	struct ranked *list;

	if (x->c->sources.n == 0)
		return (0);
	if (x->c->allow_msg_schedules)
		return (REFUSE(x, API_SOURCE_WITH_MSG_SCHEDULES));
	if ((list = calloc(x->c->sources.n, sizeof(*list))) == NULL)
		return (REFUSE(x, API_INSUFFICIENT_RESOURCES));
	repeated = first_repeated(x->c, list, compare_sources);
	repeated_consumer = first_repeated(x->c, list, compare_consumers);
	free(list);
	for (unsigned i = 0; i < x->c->sources.n; i++)
		if (check_source(x, i, i == repeated, i == repeated_consumer) != 0)
			return (-1);
	return (0);
}

/* ---- prefixes of others ---- */

/* Calls fn for the mirror and each source, until it says no. */
static int
each_origin(struct check *x, int (*fn)(struct check *, const struct stream_source *))
{
	if (x->c->mirror != NULL && fn(x, x->c->mirror) != 0)
		return (-1);
	for (unsigned i = 0; i < x->c->sources.n; i++)
		if (fn(x, source_at(x->c, i)) != 0)
			return (-1);
	return (0);
}

/* What arrives under the prefix would be taken by a stream that is here: the subject; NULL: none. */
static const struct str *
meets_local(const struct check *x, struct str prefix, const struct stream_source *s)
{
	const struct stream_config *c = s->external != NULL ? NULL : find(x, s->name);
	char text[API_TEXT_MAX];

	for (unsigned i = 0; c != NULL && i < c->subjects.n; i++) {
		int n = snprintf(text, sizeof(text), STR_FMT "." STR_FMT, STR_ARG(prefix),
		    STR_ARG(c->subjects.list[i]));

		if (n > 0 && (size_t)n < sizeof(text) && subject_collide(c->subjects.list[i], str_of(text)))
			return (&c->subjects.list[i]);
	}
	return (NULL);
}

static int
check_deliver(struct check *x, const struct stream_source *s)
{
	char prefix[API_TEXT_MAX / 2], subject[API_TEXT_MAX / 2];
	struct str deliver = s->external == NULL ? STR_NONE : s->external->deliver;
	const struct str *meets = NULL;

	if (deliver.n == 0)
		return (0);
	snprintf(prefix, sizeof(prefix), STR_FMT, STR_ARG(deliver));
	if (!subject_valid_publish(deliver))
		return (api_fail(x->why, API_STREAM_INVALID_EXTERNAL_DELIVERY_SUBJ, prefix, NULL));
	for (unsigned i = 0; i < x->c->sources.n && meets == NULL; i++)
		meets = meets_local(x, deliver, source_at(x->c, i));
	if (meets == NULL)
		return (0);
	snprintf(subject, sizeof(subject), STR_FMT, STR_ARG(*meets));
	return (api_fail(x->why, API_STREAM_EXTERNAL_DEL_PREFIX_OVERLAPS, prefix, subject));
}

static int
check_api(struct check *x, const struct stream_source *s)
{
	char text[QUOTE_TEXT_MAX];
	struct str api = api_of(s);

	if (api.n == 0)
		return (0);
	if (!subject_valid_publish(api))
		return (INVALID(x, "stream external api prefix %s must be a valid subject without wildcards",
		    quote(api, text)));
	if (!subject_collide(api, STR("$JS.API")))
		return (0);
	snprintf(text, sizeof(text), STR_FMT, STR_ARG(api));
	return (api_fail(x->why, API_STREAM_EXTERNAL_API_OVERLAP, text, "$JS.API"));
}

static int
check_externals(struct check *x)
{
	return (each_origin(x, check_deliver) != 0 || each_origin(x, check_api) != 0 ? -1 : 0);
}

/* ---- cycles ---- */

#define VISITED_MAX 1024u /* streams that a chain of sources is followed through */

struct visit {
	const struct stream_config *list[VISITED_MAX];
	unsigned n, at;
};

static bool
was_visited(const struct visit *v, struct str name)
{
	for (unsigned i = 0; i < v->at; i++)
		if (str_eq(v->list[i]->name, name))
			return (true);
	return (false);
}

bool
stream_takes_any(const struct stream_config *c, struct str filter)
{
	if (filter.n == 0)
		return (true);
	for (unsigned i = 0; i < c->subjects.n; i++)
		if (subject_collide(c->subjects.list[i], filter))
			return (true);
	return (false);
}

/* true: it closes a circle. */
static bool
follow(const struct check *x, struct visit *v, const struct stream_config *c, const struct stream_source *s)
{
	const struct stream_config *next;

	if (s->external != NULL)
		return (false);
	if (was_visited(v, s->name))
		return (s == c->mirror || stream_takes_any(c, s->filter_subject));
	next = find(x, s->name);
	if (next != NULL && v->n < VISITED_MAX)
		v->list[v->n++] = next;
	return (false);
}

static int
check_cycles(struct check *x)
{
	struct visit v = { .list = { x->c }, .n = 1 };

	while (v.at < v.n) {
		const struct stream_config *c = v.list[v.at++];

		for (unsigned i = 0; i < c->sources.n; i++)
			if (follow(x, &v, c, source_at(c, i)))
				return (INVALID(x, "detected cycle"));
		if (c->mirror != NULL && follow(x, &v, c, c->mirror))
			return (INVALID(x, "detected cycle"));
	}
	return (0);
}

/* ---- all of them ---- */

int
stream_origins_check(struct check *x)
{
	return (check_mirror(x) != 0 || check_sources(x) != 0 || check_externals(x) != 0 || check_cycles(x) != 0 ? -1 : 0);
}
