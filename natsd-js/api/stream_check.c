/*
 * The rules of jetstream-streams.md 4.3, in their order: of several that are broken the first one is answered.  Each step
 * may correct what the next ones look at.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/text/duration.h"
#include "common/base/mono.h"
#include "common/text/quote.h"
#include "common/subject/subject.h"
#include "common/subject/transform.h"
#include "natsd-js/api/overlap.h"
#include "natsd-js/api/stream_check_priv.h"

#define WINDOW_DEFAULT (120 * NS_PER_S)
#define TIME_LEAST (100 * NS_PER_MS)

bool
js_name_valid(struct str s)
{
	for (size_t i = 0; i < s.n; i++)
		if (s.p[i] == '\0' || strchr(" \t\r\n\f.*>\\/", s.p[i]) != NULL)
			return (s.p[i] == '\0');
	return (s.n > 0);
}

/* ---- numbers and names ---- */

static int
check_texts(struct check *x)
{
	const struct stream_config *c = x->c;
	size_t metadata = 0;

	if (!js_name_valid(c->name))
		return (INVALID(x, "stream name is required and can not contain '.', '*', '>', '\\', '/'"));
	if (c->name.n > JS_NAME_MAX)
		return (INVALID(x, "stream name is too long, maximum allowed is %u", JS_NAME_MAX));
	if (c->description.n > JS_DESCRIPTION_MAX)
		return (INVALID(x, "stream description is too long, maximum allowed is %u",
		    JS_DESCRIPTION_MAX));
	for (unsigned i = 0; i < c->metadata.n; i++)
		metadata += c->metadata.list[i].key.n + c->metadata.list[i].value.n;
	if (metadata > JS_METADATA_MAX)
		return (INVALID(x, "stream metadata exceeds maximum size of %u bytes", JS_METADATA_MAX));
	return (0);
}

/* None is -1; what lies below that is a mistake. */
static int
unlimited(struct check *x, int64_t *limit, const char *name)
{
	if (x->c->pedantic && *limit < -1)
		return (PEDANTIC(x, "%s must be set to -1", name));
	if (*limit <= 0)
		*limit = -1;
	return (0);
}

static int
check_numbers(struct check *x)
{
	struct stream_config *c = x->c;

	if (c->persist_mode > PERSIST_ASYNC)
		c->persist_mode = PERSIST_DEFAULT;
	if (c->num_replicas == 0)
		c->num_replicas = 1;
	if (c->num_replicas > JS_REPLICAS_MAX)
		return (INVALID(x, "maximum replicas is %d", JS_REPLICAS_MAX));
	if (c->num_replicas < 0)
		return (REFUSE(x, API_REPLICAS_COUNT_CANNOT_BE_NEGATIVE));
	return (unlimited(x, &c->max_msgs, "max_msgs") != 0 ||
	    unlimited(x, &c->max_msgs_per_subject, "max_msgs_per_subject") != 0 ||
	    unlimited(x, &c->max_bytes, "max_bytes") != 0 ||
	    unlimited(x, &c->max_msg_size, "max_msg_size") != 0 ||
	    unlimited(x, &c->max_consumers, "max_consumers") != 0 ? -1 : 0);
}

/* ---- times ---- */

static int
check_age(struct check *x)
{
	if (x->c->max_age < 0)
		return (INVALID(x, "max age can not be negative"));
	if (x->c->max_age != 0 && x->c->max_age < TIME_LEAST)
		return (INVALID(x, "max age needs to be >= 100ms"));
	return (0);
}

static int
window_default(struct check *x)
{
	struct stream_config *c = x->c;
	int64_t window = WINDOW_DEFAULT, limit = x->around->duplicate_window;

	if (limit > 0 && window > limit) {
		if (c->pedantic)
			return (PEDANTIC(x, "duplicate window limits are higher than current limits"));
		window = limit;
	}
	if (c->max_age != 0 && c->max_age < window) {
		if (c->pedantic)
			return (PEDANTIC(x, "duplicate window cannot be bigger than max age"));
		window = c->max_age;
	}
	c->duplicate_window = window;
	return (0);
}

static int
check_window(struct check *x)
{
	struct stream_config *c = x->c;
	int64_t limit = x->around->duplicate_window;
	char text[DURATION_TEXT_MAX];

	if (c->duplicate_window == 0 && c->mirror == NULL && c->sources.n == 0 && window_default(x) != 0)
		return (-1);
	if (c->duplicate_window < 0)
		return (INVALID(x, "duplicates window can not be negative"));
	if (c->max_age != 0 && c->duplicate_window > c->max_age)
		return (INVALID(x, "duplicates window can not be larger then max age"));
	if (limit > 0 && c->duplicate_window > limit)
		return (INVALID(x, "duplicates window can not be larger then server limit of %s",
		    duration_print(limit, text)));
	if (c->duplicate_window > 0 && c->duplicate_window < TIME_LEAST)
		return (INVALID(x, "duplicates window needs to be >= 100ms"));
	return (0);
}

/* ---- what does not go together ---- */

/* Sealing overrides what counters, markers and schedules need, and none of them acts afterwards. */
static bool
is_sealed(const struct check *x)
{
	return (x->around->existing && x->c->sealed);
}

static int
check_counter(struct check *x)
{
	const struct stream_config *c = x->c;

	if (c->deny_purge && c->allow_rollup_hdrs)
		return (INVALID(x, "roll-ups require the purge permission"));
	if (!c->allow_msg_counter || is_sealed(x))
		return (0);
	if (c->discard == DISCARD_NEW)
		return (INVALID(x, "counter stream cannot use discard new"));
	if (c->allow_msg_ttl && !(x->around->existing && c->subject_delete_marker_ttl > 0))
		return (INVALID(x, "counter stream cannot use message TTLs"));
	if (c->allow_msg_schedules)
		return (INVALID(x, "counter stream cannot use message schedules"));
	if (c->retention != RETENTION_LIMITS)
		return (INVALID(x, "counter stream can only use limits retention"));
	return (0);
}

static int
check_discard(struct check *x)
{
	const struct stream_config *c = x->c;

	if (!c->discard_new_per_subject)
		return (0);
	if (c->discard != DISCARD_NEW)
		return (INVALID(x, "discard new per subject requires discard new policy to be set"));
	if (c->max_msgs_per_subject <= 0)
		return (INVALID(x, "discard new per subject requires max msgs per subject > 0"));
	return (0);
}

/* What removes messages by headers needs to be allowed to. */
static int
needs_rollup(struct check *x, const char *what)
{
	struct stream_config *c = x->c;

	if (c->allow_rollup_hdrs || is_sealed(x))
		return (0);
	if (c->pedantic)
		return (INVALID(x, "%s cannot be set if roll-ups are disabled", what));
	c->allow_rollup_hdrs = true;
	c->deny_purge = false;
	return (0);
}

static int
check_markers(struct check *x)
{
	struct stream_config *c = x->c;

	if (c->subject_delete_marker_ttl < 0)
		return (INVALID(x, "subject delete marker TTL must not be negative"));
	if (c->subject_delete_marker_ttl == 0)
		return (0);
	if (c->subject_delete_marker_ttl < NS_PER_S)
		return (INVALID(x, "subject delete marker TTL must be at least 1 second"));
	if (!c->allow_msg_ttl && c->pedantic)
		return (INVALID(x, "subject delete marker cannot be set if message TTLs are disabled"));
	c->allow_msg_ttl = true;
	return (needs_rollup(x, "subject delete marker"));
}

static int
check_schedules(struct check *x)
{
	if (!x->c->allow_msg_schedules || is_sealed(x))
		return (0);
	if (x->c->discard == DISCARD_NEW)
		return (INVALID(x, "message scheduling cannot use discard new"));
	return (needs_rollup(x, "message scheduling"));
}

static int
check_persist(struct check *x)
{
	const struct stream_config *c = x->c;

	if (c->persist_mode != PERSIST_ASYNC)
		return (0);
	if (c->storage != STORAGE_FILE)
		return (INVALID(x, "async persist mode is only supported on file storage"));
	if (c->num_replicas > 1)
		return (INVALID(x, "async persist mode is not supported on replicated streams"));
	if (c->allow_atomic)
		return (INVALID(x, "async persist mode is not supported with atomic batch publish"));
	return (0);
}

/* ---- subjects ---- */

/* Whose acknowledgement would be asked for by somebody who does not know of it. */
static int
check_reserved(struct check *x, struct str subject)
{
	static const struct str api[] = { { "$JS.>", 5 }, { "$JSC.>", 6 }, { "$NRG.>", 6 } };

	for (size_t i = 0; i < sizeof(api) / sizeof(*api); i++)
		if (subject_collide(subject, api[i]) && !subject_subset(subject, STR("$JS.EVENT.>")))
			return (INVALID(x, "subjects that overlap with jetstream api require no-ack to be true"));
	if (subject_collide(subject, STR("$SYS.>")) && !subject_subset(subject, STR("$SYS.ACCOUNT.>")))
		return (INVALID(x, "subjects that overlap with system api require no-ack to be true"));
	return (0);
}

static int
check_subject(struct check *x, struct str subject)
{
	const struct stream_config *c = x->c;

	if (!subject_valid(subject))
		return (INVALID(x, "invalid subject"));
	if (str_eq(subject, EVERYTHING) && !c->no_ack)
		return (INVALID(x, "capturing all subjects requires no-ack to be true"));
	if (str_eq(subject, EVERYTHING) && c->num_replicas != 1)
		return (INVALID(x, "capturing all subjects requires replicas of 1"));
	return (c->no_ack ? 0 : check_reserved(x, subject));
}

/* Each subject is checked by itself before it is compared with the later ones. */
static int
check_listed_subjects(struct check *x)
{
	const struct json_strs *all = &x->c->subjects;
	char one[QUOTE_TEXT_MAX], other[QUOTE_TEXT_MAX];
	unsigned first = all->n, second = 0;

	if (!x->around->accepted &&
	    overlap_first(all->list, all->n, OVERLAP_COLLIDE, &first, &second) == OVERLAP_GAVE_UP)
		return (INVALID(x, OVERLAP_TOO_COSTLY));
	for (unsigned i = 0; i < all->n; i++) {
		if (check_subject(x, all->list[i]) != 0)
			return (-1);
		if (i == first)
			return (INVALID(x, "subject %s overlaps with %s", quote(all->list[i], one),
			    quote(all->list[second], other)));
	}
	return (0);
}

static int
check_subjects(struct check *x)
{
	struct stream_config *c = x->c;

	if (c->subjects.n == 0 && c->mirror == NULL && c->sources.n == 0) {
		c->subjects.list = arena_get(&c->memory, sizeof(*c->subjects.list));
		if (c->subjects.list == NULL)
			return (REFUSE(x, API_INSUFFICIENT_RESOURCES));
		c->subjects.list[c->subjects.n++] = c->name;
		return (0); /* whatever it is called */
	}
	return (check_listed_subjects(x));
}

static int
check_bytes(struct check *x)
{
	if (x->around->max_bytes_required && x->c->max_bytes <= 0)
		return (REFUSE(x, API_STREAM_MAX_BYTES_REQUIRED));
	if (x->around->max_stream_bytes > 0 && x->c->max_bytes > x->around->max_stream_bytes)
		return (REFUSE(x, API_STREAM_MAX_STREAM_BYTES_EXCEEDED));
	return (0);
}

/* ---- transform and republish ---- */

static int
check_transform(struct check *x)
{
	const struct subject_transform *t = x->c->subject_transform;
	struct err e;

	if (t == NULL)
		return (0);
	if (t->src.n > 0 && !subject_valid(t->src))
		return (api_failf(x->why, API_STREAM_TRANSFORM_INVALID_SOURCE, "invalid subject " STR_FMT,
		    STR_ARG(t->src)));
	if (transform_check(t->src, t->dest, &e) != 0)
		return (api_fail(x->why, API_STREAM_TRANSFORM_INVALID_DESTINATION, e.text, NULL));
	return (0);
}

/* From everything to everything: to where the stream's own transform leads. */
static bool
follows_transform(const struct stream_config *c)
{
	return (str_eq(c->republish->dest, EVERYTHING) && str_eq(c->republish->src, EVERYTHING) &&
	    c->subject_transform != NULL && c->subjects.n == 1 &&
	    str_eq(c->subject_transform->src, c->subjects.list[0]));
}

static int
check_republish(struct check *x)
{
	struct stream_config *c = x->c;
	struct republish *r = c->republish;
	struct transform *t;
	struct err e;

	if (r == NULL)
		return (0);
	if (r->src.n == 0 && c->pedantic)
		return (PEDANTIC(x, "republish source can not be empty"));
	r->src = or_everything(r->src);
	if (follows_transform(c)) {
		if (c->pedantic)
			return (PEDANTIC(x, "implicit republish based on subject transform"));
		r->src = r->dest = c->subject_transform->dest;
	}
	for (unsigned i = 0; i < c->subjects.n; i++)
		if (subject_collide(r->dest, c->subjects.list[i]))
			return (INVALID(x, "stream configuration for republish destination forms a cycle"));
	t = transform_new(r->src, r->dest, false, &e);
	if (t == NULL)
		return (INVALID(x, "stream configuration for republish with transform from '" STR_FMT "' to '"
		    STR_FMT "' not valid", STR_ARG(r->src), STR_ARG(r->dest)));
	transform_free(t);
	return (0);
}

static int
check_placement(struct check *x)
{
	struct placement *p = x->c->placement;

	if (p != NULL && p->cluster.n == 0 && p->tags.n == 0 && p->preferred.n == 0)
		x->c->placement = p = NULL;
	return (p != NULL && p->preferred.n > 0 ?
	    INVALID(x, "preferred server not permitted in placement") : 0);
}

static int
check_cluster(struct check *x)
{
	return (x->around->standalone && x->c->num_replicas > 1 ?
	    REFUSE(x, API_STREAM_REPLICAS_NOT_SUPPORTED) : 0);
}

/* ---- all of them ---- */

static int
check_mirror_filter(struct check *x)
{
	struct str filter = x->c->mirror == NULL ? STR_NONE : x->c->mirror->filter_subject;

	if (filter.n == 0 || subject_valid(filter))
		return (0);
	return (api_failf(x->why, API_STREAM_CREATE,
	    "subject filter '" STR_FMT "' for the mirror invalid subject", STR_ARG(filter)));
}

int
stream_config_may_create(const struct stream_config *c, struct str name, struct api_failure *why)
{
	struct check x = { .why = why };

	if (!str_eq(c->name, name))
		return (REFUSE(&x, API_STREAM_MISMATCH));
	for (size_t i = 0; i < name.n; i++)
		if (name.p[i] == '/' || name.p[i] == '\\')
			return (REFUSE(&x, API_STREAM_NAME_CONTAINS_PATH_SEPARATORS));
	if (c->sealed)
		return (INVALID(&x, "stream configuration for create can not be sealed"));
	if (c->mirror_direct && c->mirror == NULL)
		return (INVALID(&x, "stream has no mirror but does have mirror direct"));
	return (0);
}

int
stream_config_check(struct stream_config *c, const struct stream_around *around, struct api_failure *why)
{
	static int (*const steps[])(struct check *) = { check_texts, check_numbers, check_age, check_window,
		check_counter, check_discard, check_markers, check_schedules, check_persist, stream_origins_check,
		check_subjects, check_bytes, check_transform,
		check_republish, check_placement, check_cluster, check_mirror_filter };
	struct check x = { .c = c, .around = around, .why = why };

	for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++)
		if (steps[i](&x) != 0)
			return (-1);
	return (0);
}

/* ---- an update ---- */

int
stream_config_may_replace(const struct stream_config *old, struct stream_config *c, struct api_failure *why)
{
	bool workqueue = old->retention == RETENTION_WORKQUEUE || c->retention == RETENTION_WORKQUEUE;
	const struct {
		bool broken;
		const char *text;
	} rules[] = {
		{ !str_eq(c->name, old->name), "stream configuration name must match original" },
		{ c->storage != old->storage, "stream configuration update can not change storage type" },
		{ c->retention != old->retention && workqueue,
		    "stream configuration update can not change retention policy to/from workqueue" },
		{ !c->sealed && old->sealed, "stream configuration update can not unseal a sealed stream" },
		{ !c->deny_delete && old->deny_delete,
		    "stream configuration update can not cancel deny message deletes" },
		{ !c->deny_purge && old->deny_purge,
		    "stream configuration update can not cancel deny purge" },
		{ c->mirror != NULL && !stream_mirror_same(c, old), NULL },
		{ old->allow_msg_ttl && !c->allow_msg_ttl, "message TTL status can not be disabled" },
		{ c->allow_msg_counter != old->allow_msg_counter,
		    "stream configuration update can not change message counter setting" },
		{ old->allow_msg_schedules && !c->allow_msg_schedules, "message schedules can not be disabled" },
		{ old->persist_mode != c->persist_mode,
		    "stream configuration update can not change persist mode" },
	};

	for (size_t i = 0; i < sizeof(rules) / sizeof(*rules); i++)
		if (rules[i].broken)
			return (rules[i].text == NULL ? api_fail(why, API_STREAM_MIRROR_NOT_UPDATABLE, NULL, NULL) :
			    api_fail(why, API_STREAM_INVALID_CONFIG, rules[i].text, NULL));
	if (c->sealed) {
		c->max_age = 0;
		c->discard = DISCARD_NEW;
		c->deny_delete = c->deny_purge = true;
		c->allow_rollup_hdrs = false;
	}
	return (0);
}
