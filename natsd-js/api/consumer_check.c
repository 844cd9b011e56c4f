/*
 * The rules of jetstream-consumers.md 2 and 4 to 7, in their order: of several that are broken the first one is answered.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/text/duration.h"
#include "common/base/mono.h"
#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/api/overlap.h"
#include "natsd-js/api/reserved.h"

#define WAIT_DEFAULT (30 * NS_PER_S)
#define PIN_DEFAULT (120 * NS_PER_S)
#define EPHEMERAL_DEFAULT (5 * NS_PER_S)
#define PENDING_DEFAULT 1000
#define WAITING_DEFAULT 512
#define HEARTBEAT_LEAST (100 * NS_PER_MS)
#define GROUP_MAX 16u

struct check {
	struct consumer_config *c;
	const struct consumer_around *around;
	struct api_failure *why;
};

#define INVALID(x, ...) api_failf((x)->why, API_STREAM_INVALID_CONFIG, __VA_ARGS__)
#define PEDANTIC(x, ...) api_failf((x)->why, API_PEDANTIC, __VA_ARGS__)
#define REFUSE(x, error) api_fail((x)->why, error, NULL, NULL)

/* Most rules are a fact and a number: the first that is true is the answer. */
struct rule {
	bool broken;
	enum api_error error;
};

static int
first_broken(struct check *x, const struct rule *rules, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (rules[i].broken)
			return (REFUSE(x, rules[i].error));
	return (0);
}
#define FIRST_BROKEN(x, rules) first_broken(x, rules, sizeof(rules) / sizeof(*(rules)))

const struct str *
consumer_filters(const struct consumer_config *c, unsigned *n)
{
	*n = c->filter_subject.n > 0 ? 1 : c->filter_subjects.n;
	return (c->filter_subject.n > 0 ? &c->filter_subject : c->filter_subjects.list);
}

bool
consumer_same_filters(const struct consumer_config *a, const struct consumer_config *b)
{
	unsigned n, m;
	const struct str *x = consumer_filters(a, &n), *y = consumer_filters(b, &m);

	for (unsigned i = 0; i < n && n == m; i++)
		if (!str_eq(x[i], y[i]))
			return (false);
	return (n == m);
}

/* ---- what the subject of the request says ---- */

struct asked_by {
	struct str stream, name, filter;
	unsigned tokens;
	bool durable;
};

/* $JS.API.CONSUMER.CREATE.S, .S.C, .S.C.F..., or $JS.API.CONSUMER.DURABLE.CREATE.S.C */
static struct asked_by
asked_by(struct str subject)
{
	struct asked_by a = { .tokens = subject_tokens(subject) };
	struct subject_iter rest = subject_iter(subject);
	struct str token;

	for (unsigned i = 1; subject_next(&rest, &token); i++) {
		if (i == 4 && a.tokens > 5)
			a.durable = str_eq(token, STR("DURABLE"));
		if (i == (a.durable ? 6 : 5))
			a.stream = token;
		if (i == (a.durable ? 7 : 6))
			a.name = token;
		if (i == 7 && !a.durable)
			a.filter = (struct str){ token.p, (size_t)(subject.p + subject.n - token.p) };
	}
	return (a);
}

static bool
has_separator(struct str name)
{
	return (name.n > 0 && (memchr(name.p, '/', name.n) != NULL || memchr(name.p, '\\', name.n) != NULL));
}

int
consumer_config_placed(struct consumer_config *c, struct str subject, struct api_failure *why)
{
	struct asked_by by = asked_by(subject);
	struct check x = { .c = c, .why = why };
	bool durable = c->durable_name.n > 0, differs = !str_eq(by.name, c->durable_name);
	const struct rule rules[] = {
		{ by.durable && by.tokens != 7, API_CONSUMER_DURABLE_NAME_NOT_IN_SUBJECT },
		{ !str_eq(by.stream, c->stream_name), API_STREAM_MISMATCH },
		{ has_separator(by.tokens == 5 ? c->name : by.name),
		    API_CONSUMER_NAME_CONTAINS_PATH_SEPARATORS },
		{ by.durable && !durable, API_CONSUMER_DURABLE_NAME_NOT_SET },
		{ by.tokens > 5 && durable && differs, API_CONSUMER_DURABLE_NAME_NOT_MATCH_SUBJECT },
		{ by.tokens == 5 && durable, API_CONSUMER_EPHEMERAL_WITH_DURABLE_NAME },
		{ by.filter.n > 0 && c->filter_subjects.n > 0, API_CONSUMER_MULTIPLE_FILTERS_NOT_ALLOWED },
		{ by.filter.n > 0 && !str_eq(by.filter, c->filter_subject),
		    API_CONSUMER_CREATE_FILTER_SUBJECT_MISMATCH },
	};

	if (FIRST_BROKEN(&x, rules) != 0)
		return (-1);
	if (by.tokens > 5)
		c->name = arena_str(&c->memory, by.name);
	return (c->memory.failed ? REFUSE(&x, API_INSUFFICIENT_RESOURCES) : 0);
}

/* ---- what was left out ---- */

static int
at_least(struct check *x, int64_t *value, int64_t least, const char *pedantic)
{
	if (*value >= least)
		return (0);
	if (x->c->pedantic)
		return (PEDANTIC(x, "%s", pedantic));
	*value = least;
	return (0);
}

static int
fill_negative(struct check *x)
{
	struct consumer_config *c = x->c;

	if (c->max_deliver == 0)
		c->max_deliver = -1;
	return (at_least(x, &c->max_deliver, -1, "max_deliver must be set to -1") != 0 ||
	    at_least(x, &c->max_waiting, 0, "max_waiting must not be negative") != 0 ||
	    at_least(x, &c->max_ack_pending, -1, "max_ack_pending must be set to -1") != 0 ||
	    at_least(x, &c->max_batch, 0, "max_batch must not be negative") != 0 ||
	    at_least(x, &c->max_expires, 0, "max_expires must not be negative") != 0 ||
	    at_least(x, &c->max_bytes, 0, "max_bytes must not be negative") != 0 ||
	    at_least(x, &c->idle_heartbeat, 0, "idle_heartbeat must not be negative") != 0 ||
	    at_least(x, &c->inactive_threshold, 0, "inactive_threshold must not be negative") != 0 ||
	    at_least(x, &c->priority_timeout, 0, "priority_timeout must not be negative") != 0 ? -1 : 0);
}

static int
fill_waits(struct check *x)
{
	struct consumer_config *c = x->c;

	if (!consumer_is_push(c) && c->max_waiting == 0)
		c->max_waiting = WAITING_DEFAULT;
	if (c->ack_wait == 0 && (c->ack_policy == ACK_EXPLICIT || c->ack_policy == ACK_ALL))
		c->ack_wait = WAIT_DEFAULT;
	if (c->backoff.n == 0)
		return (0);
	if (c->pedantic && c->ack_wait != c->backoff.list[0])
		return (PEDANTIC(x, "first backoff value has to equal batch AckWait"));
	c->ack_wait = c->backoff.list[0];
	return (0);
}

/* What the stream says for all of its consumers. */
static int
inherit(struct check *x, int64_t *value, int64_t limit, const char *name)
{
	if (*value != 0)
		return (0);
	if (limit > 0 && x->c->pedantic)
		return (PEDANTIC(x, "%s must be set if it's configured in stream limits", name));
	*value = limit;
	return (0);
}

static int64_t
lesser(int64_t a, int64_t limit)
{
	return (limit > 0 && limit < a ? limit : a);
}

static int
fill_limits(struct check *x)
{
	const struct consumer_limits *limits = &x->around->stream->consumer_limits;
	struct consumer_config *c = x->c;

	if (inherit(x, &c->max_ack_pending, limits->max_ack_pending, "max_ack_pending") != 0 ||
	    inherit(x, &c->inactive_threshold, limits->inactive_threshold, "inactive_threshold") != 0)
		return (-1);
	if (c->max_ack_pending == 0 && c->ack_policy != ACK_NONE)
		c->max_ack_pending = lesser(lesser(PENDING_DEFAULT, x->around->max_ack_pending),
		    x->around->account_max_ack_pending);
	if (!consumer_is_push(c) && c->max_batch == 0 && x->around->max_request_batch > 0) {
		if (c->pedantic)
			return (PEDANTIC(x, "max_request_batch must be set if it's JetStream limits are set"));
		c->max_batch = x->around->max_request_batch;
	}
	if (c->priority_policy == PRIORITY_PINNED_CLIENT && c->priority_timeout == 0)
		c->priority_timeout = PIN_DEFAULT;
	if (c->ack_policy == ACK_FLOW_CONTROL && !c->pedantic) {
		c->flow_control = true;
		if (c->idle_heartbeat == 0)
			c->idle_heartbeat = NS_PER_S;
	}
	c->pause_until.zone = 0;
	return (0);
}

/* ---- what is refused ---- */

static int
check_names(struct check *x)
{
	const struct consumer_config *c = x->c;

	if (c->name.n > 0 && !js_name_valid(c->name))
		return (INVALID(x, "consumer name can not contain '.', '*', '>', '\\', '/'"));
	if (c->durable_name.n > 0 && !js_name_valid(c->durable_name))
		return (INVALID(x, "consumer durable name can not contain '.', '*', '>', '\\', '/'"));
	return (0);
}

static bool
any_negative(const struct json_ints *list)
{
	for (unsigned i = 0; i < list->n; i++)
		if (list->list[i] < 0)
			return (true);
	return (false);
}

static int
check_replicas(struct check *x)
{
	const struct consumer_config *c = x->c;
	const struct stream_config *s = x->around->stream;
	const struct rule rules[] = {
		{ c->num_replicas > s->num_replicas, API_CONSUMER_REPLICAS_EXCEEDS_STREAM },
		{ c->num_replicas < 0, API_REPLICAS_COUNT_CANNOT_BE_NEGATIVE },
		{ s->retention != RETENTION_LIMITS && c->num_replicas != 0 && c->num_replicas != s->num_replicas,
		    API_CONSUMER_REPLICAS_SHOULD_MATCH_STREAM },
		{ any_negative(&c->backoff), API_CONSUMER_BACK_OFF_NEGATIVE },
		{ c->ack_wait < 0, API_CONSUMER_ACK_WAIT_NEGATIVE },
	};

	return (FIRST_BROKEN(x, rules));
}

static int
check_flow(struct check *x)
{
	const struct consumer_config *c = x->c;
	const struct rule before[] = {
		{ !consumer_is_push(c), API_CONSUMER_ACK_FC_REQUIRES_PUSH },
		{ !c->flow_control, API_CONSUMER_ACK_FC_REQUIRES_FC },
	}, after[] = {
		{ c->max_ack_pending <= 0, API_CONSUMER_ACK_FC_REQUIRES_MAX_ACK_PENDING },
		{ c->ack_wait != 0 || c->backoff.n > 0, API_CONSUMER_ACK_FC_REQUIRES_NO_ACK_WAIT },
		{ c->max_deliver > 0, API_CONSUMER_ACK_FC_REQUIRES_NO_MAX_DELIVER },
	};

	if (c->ack_policy != ACK_FLOW_CONTROL)
		return (0);
	if (FIRST_BROKEN(x, before) != 0)
		return (-1);
	if (c->idle_heartbeat < NS_PER_S || c->idle_heartbeat > 60 * NS_PER_S)
		return (INVALID(x, "flow control ack policy heartbeat needs to be between 1s and 1m0s"));
	return (FIRST_BROKEN(x, after));
}

static int
check_sizes(struct check *x)
{
	const struct consumer_config *c = x->c;

	if (c->backoff.n > 0 && c->max_deliver != -1 && c->backoff.n > c->max_deliver)
		return (REFUSE(x, API_CONSUMER_MAX_DELIVER_BACKOFF));
	if (c->description.n > JS_DESCRIPTION_MAX)
		return (api_failf(x->why, API_CONSUMER_DESCRIPTION_TOO_LONG, "%u", JS_DESCRIPTION_MAX));
	return (0);
}

static bool
stored_by(const struct stream_config *s, struct str subject)
{
	for (unsigned i = 0; i < s->subjects.n; i++)
		if (subject_matches(subject, s->subjects.list[i]))
			return (true);
	return (false);
}

static int
check_push(struct check *x)
{
	const struct consumer_config *c = x->c;
	const struct rule rules[] = {
		{ subject_has_wildcard(c->deliver_subject), API_CONSUMER_DELIVER_TO_WILDCARDS },
		{ !subject_valid(c->deliver_subject) || js_is_reserved(c->deliver_subject),
		    API_CONSUMER_INVALID_DELIVER_SUBJECT },
		{ !x->around->existing && stored_by(x->around->stream, c->deliver_subject), API_CONSUMER_DELIVER_CYCLE },
		{ c->max_waiting != 0, API_CONSUMER_PUSH_MAX_WAITING },
		{ c->max_ack_pending > 0 && c->ack_policy == ACK_NONE,
		    API_CONSUMER_MAX_PENDING_ACK_POLICY_REQUIRED },
		{ c->idle_heartbeat > 0 && c->idle_heartbeat < HEARTBEAT_LEAST, API_CONSUMER_SMALL_HEARTBEAT },
	};

	return (FIRST_BROKEN(x, rules));
}

static int
check_pull(struct check *x)
{
	const struct consumer_config *c = x->c;
	int64_t most = x->around->max_request_batch;
	const struct rule rules[] = {
		{ c->ack_policy == ACK_NONE && x->around->stream->retention == RETENTION_WORKQUEUE,
		    API_CONSUMER_PULL_REQUIRES_ACK },
		{ c->rate_limit_bps > 0, API_CONSUMER_PULL_WITH_RATE_LIMIT },
		{ c->idle_heartbeat > 0, API_CONSUMER_HB_REQUIRES_PUSH },
		{ c->flow_control, API_CONSUMER_FC_REQUIRES_PUSH },
		{ c->max_expires > 0 && c->max_expires < NS_PER_MS, API_CONSUMER_MAX_REQUEST_EXPIRES_TOO_SMALL },
	};

	if (FIRST_BROKEN(x, rules) != 0)
		return (-1);
	if (most > 0 && c->max_batch > most)
		return (api_failf(x->why, API_CONSUMER_MAX_REQUEST_BATCH_EXCEEDED, "%lld", (long long)most));
	return (0);
}

static int
check_mode(struct check *x)
{
	return (consumer_is_push(x->c) ? check_push(x) : check_pull(x));
}

static int
check_limits(struct check *x)
{
	const struct consumer_config *c = x->c;
	const struct consumer_limits *s = &x->around->stream->consumer_limits;
	const int64_t limits[] = { x->around->max_ack_pending, x->around->account_max_ack_pending,
		s->max_ack_pending };
	char text[DURATION_TEXT_MAX];

	for (unsigned i = 0; i < sizeof(limits) / sizeof(*limits); i++)
		if (limits[i] > 0 && c->max_ack_pending > limits[i])
			return (api_failf(x->why, API_CONSUMER_MAX_PENDING_ACK_EXCESS, "%lld",
			    (long long)limits[i]));
	if (s->inactive_threshold > 0 && c->inactive_threshold > s->inactive_threshold)
		return (api_fail(x->why, API_CONSUMER_INACTIVE_THRESHOLD_EXCESS,
		    duration_print(s->inactive_threshold, text), NULL));
	if (c->direct && !consumer_is_push(c))
		return (REFUSE(x, API_CONSUMER_DIRECT_REQUIRES_PUSH));
	return (c->direct && c->durable_name.n > 0 ? REFUSE(x, API_CONSUMER_DIRECT_REQUIRES_EPHEMERAL) : 0);
}

static int
check_filters(struct check *x)
{
	const struct consumer_config *c = x->c;
	unsigned first = c->filter_subjects.n, other;

	if (c->filter_subject.n > 0 && c->filter_subjects.n > 0)
		return (REFUSE(x, API_CONSUMER_DUPLICATE_FILTER_SUBJECTS));
	if (c->filter_subject.n > 0 && !subject_valid(c->filter_subject))
		return (INVALID(x, "invalid subject"));
	for (unsigned i = 0; i < c->filter_subjects.n; i++)
		if (c->filter_subjects.list[i].n == 0)
			return (REFUSE(x, API_CONSUMER_EMPTY_FILTER));
	if (overlap_first(c->filter_subjects.list, c->filter_subjects.n, OVERLAP_SUBSET, &first, &other) ==
	    OVERLAP_GAVE_UP)
		return (INVALID(x, OVERLAP_TOO_COSTLY));
	for (unsigned i = 0; i < c->filter_subjects.n; i++) {
		if (!subject_valid(c->filter_subjects.list[i]))
			return (INVALID(x, "invalid subject"));
		if (i == first)
			return (REFUSE(x, API_CONSUMER_OVERLAPPING_SUBJECT_FILTERS));
	}
	return (0);
}

/* Where it starts, and what it says beside. */
static int
check_start(struct check *x)
{
	static const char *const names[] = { "all", "last", "new", "by start sequence", "by start time",
		"last per subject" };
	const struct consumer_config *c = x->c;
	const char *name = names[c->deliver_policy];
	bool by_seq = c->deliver_policy == DELIVER_BY_START_SEQUENCE;
	bool by_time = c->deliver_policy == DELIVER_BY_START_TIME;
	unsigned filters;

	(void)consumer_filters(c, &filters);
#define POLICY(x, ...) api_failf((x)->why, API_CONSUMER_INVALID_POLICY, "consumer delivery policy is deliver " __VA_ARGS__)
	if (c->deliver_policy == DELIVER_LAST_PER_SUBJECT && filters == 0)
		return (POLICY(x, "%s, but optional filter subject is not set", name));
	if (by_seq && c->opt_start_seq == 0)
		return (POLICY(x, "%s, but optional start sequence is not set", name));
	if (by_time && !c->opt_start_time.said)
		return (POLICY(x, "%s, but optional start time is not set", name));
	if (!by_seq && c->opt_start_seq > 0)
		return (POLICY(x, "%s, but optional start %s is also set", name,
		    by_time ? "start sequence" : "sequence"));
	if (!by_time && c->opt_start_time.said)
		return (POLICY(x, "%s, but optional start time is also set", name));
	return (0);
}

static int
check_sampling(struct check *x)
{
	struct str s = x->c->sample_freq;
	int64_t percent = 0;

	if (s.n == 0)
		return (0);
	if (s.p[s.n - 1] == '%')
		s.n--;
	if (num_parse_i64(s, INT64_MIN, INT64_MAX, &percent) != 0)
		return (api_failf(x->why, API_CONSUMER_INVALID_SAMPLING,
		    "strconv.Atoi: parsing \"" STR_FMT "\": invalid syntax", STR_ARG(s)));
	return (percent < 0 ? api_fail(x->why, API_CONSUMER_INVALID_SAMPLING, "<nil>", NULL) : 0);
}

static int
check_rest(struct check *x)
{
	const struct consumer_config *c = x->c;
	size_t metadata = 0;

	if (c->flow_control && c->idle_heartbeat == 0)
		return (REFUSE(x, API_CONSUMER_WITH_FLOW_CONTROL_NEEDS_HEARTBEATS));
	if (c->durable_name.n > 0 && c->name.n > 0 && !str_eq(c->durable_name, c->name))
		return (REFUSE(x, API_CONSUMER_CREATE_DURABLE_AND_NAME_MISMATCH));
	for (unsigned i = 0; i < c->metadata.n; i++)
		metadata += c->metadata.list[i].key.n + c->metadata.list[i].value.n;
	return (metadata <= JS_METADATA_MAX ? 0 :
	    api_failf(x->why, API_CONSUMER_METADATA_LENGTH, "%uKB", JS_METADATA_MAX >> 10));
}

/* ---- groups ---- */

bool
priority_group_valid(struct str s)
{
	for (size_t i = 0; i < s.n; i++)
		if (strchr("0123456789/_=-", s.p[i]) == NULL && !((s.p[i] | 0x20) >= 'a' && (s.p[i] | 0x20) <= 'z'))
			return (false);
	return (s.n <= GROUP_MAX && (s.n == 0 || memchr(s.p, '\0', s.n) == NULL));
}

static int
check_groups(struct check *x)
{
	const struct consumer_config *c = x->c;
	const struct rule none[] = {
		{ c->priority_groups.n > 0, API_CONSUMER_PRIORITY_GROUP_WITH_POLICY_NONE },
		{ c->priority_timeout > 0, API_CONSUMER_PINNED_TTL_WITHOUT_PRIORITY_POLICY_NONE },
	}, some[] = {
		{ consumer_is_push(c), API_CONSUMER_PUSH_WITH_PRIORITY_GROUP },
		{ c->priority_groups.n == 0, API_CONSUMER_PRIORITY_POLICY_WITHOUT_GROUP },
	};

	if (c->priority_policy == PRIORITY_NONE)
		return (FIRST_BROKEN(x, none));
	if (FIRST_BROKEN(x, some) != 0)
		return (-1);
	for (unsigned i = 0; i < c->priority_groups.n; i++) {
		if (c->priority_groups.list[i].n == 0)
			return (REFUSE(x, API_CONSUMER_EMPTY_GROUP_NAME));
		if (!priority_group_valid(c->priority_groups.list[i]))
			return (REFUSE(x, API_CONSUMER_INVALID_GROUP_NAME));
	}
	return (0);
}

/* What a work queue asks of each of its consumers. */
static int
check_workqueue(struct check *x)
{
	const struct consumer_config *c = x->c;
	const struct rule rules[] = {
		{ c->ack_policy != ACK_EXPLICIT && c->ack_policy != ACK_FLOW_CONTROL,
		    API_CONSUMER_WQ_REQUIRES_EXPLICIT_ACK },
		{ c->deliver_policy != DELIVER_ALL, API_CONSUMER_WQ_CONSUMER_NOT_DELIVER_ALL },
	};

	if (x->around->stream->retention == RETENTION_WORKQUEUE && !c->direct && !c->sourcing &&
	    FIRST_BROKEN(x, rules) != 0)
		return (-1);
	return (c->durable_name.n > JS_NAME_MAX ?
	    api_failf(x->why, API_CONSUMER_NAME_TOO_LONG, "%u", JS_NAME_MAX) : 0);
}

int
consumer_config_check(struct consumer_config *c, const struct consumer_around *around, struct api_failure *why)
{
	static int (*const steps[])(struct check *) = { fill_negative, fill_waits, fill_limits, check_names,
		check_replicas, check_flow, check_sizes, check_mode, check_limits, check_filters, check_start,
		check_sampling, check_rest, check_groups, check_workqueue };
	struct check x = { .c = c, .around = around, .why = why };

	if (c->deliver_policy >= DELIVER_POLICIES)
		c->deliver_policy = DELIVER_ALL;
	if (around->standalone && c->num_replicas > 1)
		return (REFUSE(&x, API_STREAM_REPLICAS_NOT_SUPPORTED));
	for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++)
		if (steps[i](&x) != 0)
			return (-1);
	/* Who has no name that lasts is forgotten when nobody asks. */
	if (c->durable_name.n == 0 && c->inactive_threshold == 0)
		c->inactive_threshold = EPHEMERAL_DEFAULT;
	return (0);
}

/* ---- beside others ---- */

static bool
same_time(const struct json_when *a, const struct json_when *b)
{
	return (a->said == b->said && a->seconds == b->seconds && a->ns == b->ns);
}

int
consumer_config_may_replace(const struct consumer_config *old, const struct consumer_config *c,
    struct api_failure *why)
{
	const struct {
		bool broken;
		const char *text;
	} rules[] = {
		{ c->deliver_policy != old->deliver_policy, "deliver policy can not be updated" },
		{ c->mem_storage != old->mem_storage, "storage type can not be updated" },
		{ c->direct != old->direct, "direct can not be updated" },
		{ c->sourcing != old->sourcing, "sourcing can not be updated" },
		{ c->opt_start_seq != old->opt_start_seq, "start sequence can not be updated" },
		{ !same_time(&c->opt_start_time, &old->opt_start_time), "start time can not be updated" },
		{ c->ack_policy != old->ack_policy, "ack policy can not be updated" },
		{ c->replay_policy != old->replay_policy, "replay policy can not be updated" },
		{ c->idle_heartbeat != old->idle_heartbeat, "heart beats can not be updated" },
		{ c->flow_control != old->flow_control, "flow control can not be updated" },
		{ consumer_is_push(c) && !consumer_is_push(old),
		    "can not update pull consumer to push based" },
		{ !consumer_is_push(c) && consumer_is_push(old),
		    "can not update push consumer to pull based" },
		{ c->max_waiting != old->max_waiting, "max waiting can not be updated" },
		{ consumer_order_tokens(c) != consumer_order_tokens(old), ORDER_KEY " can not be updated" },
	};

	for (size_t i = 0; i < sizeof(rules) / sizeof(*rules); i++)
		if (rules[i].broken)
			return (api_fail(why, API_CONSUMER_CREATE, rules[i].text, NULL));
	return (0);
}
