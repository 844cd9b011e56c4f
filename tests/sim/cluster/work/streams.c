/*
 * The streams and consumers of a run: which there are, their creation and their deletion.
 */
#include "config.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "common/json/json_record.h"
#include "common/json/json_when.h"
#include "common/message/account_table.h"
#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define DUPLICATE_WINDOW_NS (7200 * SECONDS) /* longer than any run or error of a clock */
#define RETRY_NS (200 * MS)

struct stream *streams;

struct stream *
stream_pick(struct dice *dice, unsigned kinds, uint32_t account)
{
	struct stream *picked = NULL;
	unsigned count = 0;

	EACH_STREAM(s)
		if ((s->kind & kinds) != 0 && !s->is_private &&
		    (account == 0 || s->account == account) && dice_below(dice, ++count) == 0)
			picked = s;
	return (picked);
}

/* ---- the API ---- */

char *
json_of(const char *format, ...)
{
	va_list ap;
	char *text;

	va_start(ap, format);
	if (vasprintf(&text, format, ap) < 0)
		lockstep_fail("no memory");
	va_end(ap);
	for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
		*quote = '"';
	return (text);
}

const char *
wall_text(int64_t time)
{
	int64_t wall = WALL_ORIGIN + time - TIME_ORIGIN; /* `time` is negative once the clock is set back far */
	time_t seconds = wall / SECONDS;
	char text[32];
	struct tm tm;

	(void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &tm));
	return (text_of("%s.%09" PRId64 "Z", text, wall % SECONDS));
}

int64_t
wall_parse(const char *text)
{
	char why[JSON_RECORD_WHY_MAX];
	struct json_when when;

	if (json_when_read(str_of(text_of("\"%s\"", text)), &when, why) != 0)
		return (0);
	return (json_when_ns(&when) - WALL_ORIGIN + TIME_ORIGIN);
}

struct request *
api_send(struct client *c, const struct stream *s, const char *operation, const char *body)
{
	bool of_consumer = str_starts(str_of(operation), STR("CONSUMER."));

	return (client_send(c, s->name,
	    text_of("$JS.API.%s.%s%s", operation, s->name, of_consumer ? "." CONSUMER : ""), "",
	    str_of(body)));
}

const struct reply *
api_ask(struct client *c, const struct stream *s, const char *operation, const char *body)
{
	return (request_next(api_send(c, s, operation, body), PATIENCE_NS));
}

const struct reply *
api_insist(struct client *c, const struct stream *s, const char *operation, const char *body,
    unsigned harmless)
{
	int64_t deadline = now() + RECOVERY_NS;
	const struct reply *r;

	while (!succeeded(r = api_ask(c, s, operation, body)) &&
	    (r == NULL || r->error != harmless)) {
		if (now() > deadline)
			violation(RULE_RECOVERY, s->name, "%s keeps failing: %s", operation,
			    r == NULL ? "no reply" : r->packet->payload.p);
		fiber_sleep(RETRY_NS);
	}
	return (r);
}

/* ---- configurations ---- */

static const char *
stream_config(const struct stream *s)
{
	bool is_full = s->refuses && strcmp(s->retention, "limits") == 0;
	enum discard discard = is_full ? DISCARD_NEW : s->history.discard;
	const char *subjects = (s->kind & (MIRROR | SOURCED)) != 0 ? "" :
	    text_of("'%s'", stream_subject(s, ANY_KEY));
	const char *settings = s->settings != NULL ? s->settings :
	    "'allow_rollup_hdrs':true,'allow_msg_ttl':true,'allow_atomic':true,'allow_batched':true";

	return (json_of("{'name':'%s','subjects':[%s],'num_replicas':%u,'retention':'%s',"
	    "'storage':'%s','max_msgs':%u,'max_msgs_per_subject':%u,'discard':'%s',%s'compression':'%s',"
	    "'max_bytes':%u,'max_age':%" PRId64 ",'duplicate_window':%" PRId64 ",'allow_direct':%s,%s}", s->name, subjects, s->replicas,
	    s->retention, s->in_memory ? "memory" : "file", is_full ? 1 : s->history.max_messages,
	    s->history.max_per_key, discard == DISCARD_OLD ? "old" : "new",
	    discard == DISCARD_NEW_PER_KEY ? "'discard_new_per_subject':true," : "", s->compressed ? "s2" : "none", s->history.max_bytes,
	    s->max_age_ns, (s->kind & (SOURCED | AD_HOC)) != 0 || s->max_age_ns > 0 ? 0 : DUPLICATE_WINDOW_NS,
	    s->lacks_direct ? "false" : "true", settings));
}

static struct consumer *
choose_consumer(struct stream *s)
{
	struct consumer c = { .name = CONSUMER, .orders_keys = s->orders_keys,
		.max_deliver = s->letters != NULL ? MAX_DELIVER : 0, .is_alone = s->was_alone };
	struct dice dice = dice_for(plan.seed, s->name, 1);
	int64_t wait = dice_percent(&dice, 25) ? 3 * ACK_WAIT_NS : ACK_WAIT_NS;

	if (planned(FEATURE_ACK_LIMIT) && !s->is_private)
		c.max_ack_pending = (unsigned)dice_scale(&dice, 2, 24);
	for (unsigned i = 0; i < WAITS_MAX; i++)
		c.waits[i] = !planned(FEATURE_BACKOFF) ? wait : wait / 2 * (1 + (s->letters != NULL ? i > 0 : i));
	return (consumer_add(&s->history, &c));
}

/* A back-off must not have more steps than max_deliver. */
static const char *
waits_of(const struct consumer *c)
{
	if (c->waits[0] == c->waits[1])
		return (text_of("'ack_wait':%" PRId64, c->waits[0]));
	return (text_of("'backoff':[%" PRId64 ",%" PRId64 "%s]", c->waits[0], c->waits[1],
	    c->waits[2] == c->waits[1] ? "" : text_of(",%" PRId64, c->waits[2])));
}

static void
create_consumer(struct client *client, struct stream *s)
{
	const char *metadata = s->orders_keys ? text_of("'natsd.order_key':'%u'", key_position(s)) : "'natsd':''";
	const struct consumer *c = s->consumer = choose_consumer(s);

	if (s->letters != NULL)
		metadata = text_of("%s,'natsd.max_deliver_policy':'dead_letter','natsd.dead_letter':'%s'", metadata,
		    stream_subject(s->letters, 0));
	(void)api_insist(client, s, "CONSUMER.CREATE", json_of("{'stream_name':'%s','config':{'durable_name':'" CONSUMER "',"
	    "'ack_policy':'explicit',%s,'max_deliver':%d,'max_ack_pending':%d,'metadata':{%s}}}", s->name, waits_of(c),
	    c->max_deliver == 0 ? -1 : (int)c->max_deliver, c->max_ack_pending == 0 ? -1 : (int)c->max_ack_pending, metadata), 0);
}

const struct reply *
stream_configure(struct client *c, struct stream *s, const char *verb)
{
	const struct reply *r = api_ask(c, s, text_of("STREAM.%s", verb), stream_config(s));

	if (strcmp(verb, "CREATE") == 0)
		s->created_at = now();
	return (r);
}

void
streams_allow_direct(void)
{
	EACH_STREAM(s)
		if (s->lacks_direct) {
			struct stream wanted = *s;

			wanted.lacks_direct = false;
			(void)api_insist(client_new(text_of("direct-%s", s->name), s->account), s, "STREAM.UPDATE",
			    stream_config(&wanted), 0);
			s->lacks_direct = false;
		}
}

void
stream_take_letters(struct client *c, struct stream *s)
{
	s->refuses = false;
	if (strcmp(s->retention, "limits") == 0)
		(void)api_insist(c, s, "STREAM.UPDATE", stream_config(s), 0);
	else
		create_consumer(c, s);
}

/* ---- which there are ---- */

/* The only excuse for a message that is gone because a disk is full (docs/internals/storage-rules.md). */
static bool
may_evict_early(const struct stream *s)
{
	return (s->history.max_bytes > 0 && s->history.discard == DISCARD_OLD && !s->in_memory && strcmp(s->retention, "limits") == 0);
}

struct stream *
stream_add(const struct stream *given)
{
	static unsigned count;
	struct stream *s = allocate(sizeof(*s));

	*s = *given;
	s->next = streams;
	s->number = ++count;
	s->prefix = stream_prefix(s);
	s->exists = false;
	s->deleted_consumers = NULL;
	s->was_alone = s->replicas <= 1;
	s->highest_seq = 0;
	s->history = (struct history){ .name = s->name, .max_messages = given->history.max_messages,
		.max_per_key = given->history.max_per_key, .max_bytes = given->history.max_bytes,
		.discard = given->history.discard, .may_evict_early = may_evict_early(given),
		.removes_acknowledged = given->retention != NULL && strcmp(given->retention, "limits") != 0,
		.scope = allocate(sizeof(struct scope)) };
	*s->history.scope = (struct scope){ .account = s->account, .servers = cluster.servers == 1 };
	streams = s;
	return (s);
}

void
stream_derive(struct stream *s, struct stream *origin)
{
	s->origin = origin;
	s->account = origin->account;
	s->history.scope = origin->history.scope;
}

void
streams_note_copy(const struct server *server, struct str account, struct str name)
{
	EACH_STREAM(s)
		if (str_eq(name, str_of(s->name)) && str_eq(account, str_of(account_name(s->account))))
			s->history.scope->servers |= 1u << server->index;
}

struct stream
stream_basics(const char *name, enum stream_kind kind, struct dice *dice)
{
	struct stream s = { .name = name, .kind = kind, .retention = "limits" };
	bool single = dice_percent(dice, 30), in_memory = dice_percent(dice, 40);

	s.account = FIRST_CLIENT_ACCOUNT + dice_below(dice, CLIENT_ACCOUNTS);
	s.keys = (unsigned)dice_scale(dice, 1, 48);
	s.replicas = dice_percent(dice, 50) && cluster.servers == 5 ? 5 : 3;
	s.compressed = dice_percent(dice, 50) && planned(FEATURE_SEALED);
	if (cluster.servers < 3 || (single && planned(FEATURE_SINGLE) &&
	    !faults_include(DESTROYS_COPY)))
		s.replicas = 1;
	s.in_memory = in_memory && planned(FEATURE_MEMORY) && !faults_include(LOSES_MEMORY);
	if (planned(FEATURE_VOLATILE) && s.replicas >= 3)
		s.in_memory = dice_percent(dice, 70);
	return (s);
}

/* percent: of such streams that get each limit of the run.  No fault has a say in this. */
static void
choose_limits(struct stream *s, unsigned percent)
{
	struct dice dice = dice_for(plan.seed, s->name, 2);
	struct history *h = &s->history;

	if (planned(FEATURE_DISCARD_NEW))
		h->discard = dice_percent(&dice, 35) ? DISCARD_NEW_PER_KEY : DISCARD_NEW;
	if (h->discard == DISCARD_NEW_PER_KEY && h->max_per_key == 0)
		h->max_per_key = (unsigned)dice_scale(&dice, 1, 32);
	if (planned(FEATURE_LIMITS) && dice_percent(&dice, percent))
		h->max_messages = (unsigned)dice_scale(&dice, h->discard == DISCARD_OLD ? 2 : 8, 100);
	if (planned(FEATURE_BYTES) && dice_percent(&dice, percent))
		h->max_bytes = planned(FEATURE_LARGE) ? (unsigned)dice_between(&dice, 170000, 300000) :
		    (unsigned)dice_scale(&dice, 8000, 64000);
}

static void
add_log(const char *name, bool is_private)
{
	struct dice dice = dice_for(plan.seed, name, 0);
	struct stream s = stream_basics(name, LOG, &dice);

	s.is_private = is_private;
	s.has_consumer = dice_percent(&dice, 50) && !is_private;
	choose_limits(&s, 100);
	if (planned(FEATURE_AGE) && planned(FEATURE_TTL) && !planned(FEATURE_IDS))
		s.max_age_ns = dice_between(&dice, TTL_MAX_NS / 2, TTL_MAX_NS);
	(void)stream_add(&s);
}

static void
add_bucket(void)
{
	struct dice dice = dice_for(plan.seed, "KV", 0);
	struct stream s = stream_basics("KV", BUCKET, &dice);

	s.history.max_per_key = (unsigned)dice_scale(&dice, 1, 4);
	choose_limits(&s, 50);
	(void)stream_add(&s);
}

static void
add_queue(void)
{
	struct dice dice = dice_for(plan.seed, "JOBS", 0);
	struct stream s = stream_basics("JOBS", QUEUE, &dice), letters = s;

	s.retention = dice_percent(&dice, 70) ? "workqueue" : "interest";
	s.has_consumer = true;
	s.orders_keys = planned(FEATURE_ORDER);
	choose_limits(&s, 60);
	if (planned(FEATURE_LETTERS)) {
		letters.name = "DEAD";
		letters.kind = LETTERS;
		letters.refuses = planned(FEATURE_REFUSED_LETTERS);
		letters.retention = letters.refuses &&
		    dice_percent(&dice, 50) ? "interest" : "limits";
		s.letters = stream_add(&letters);
		stream_derive(s.letters, stream_add(&s));
	} else {
		(void)stream_add(&s);
	}
}

static void
add_special(const char *name, enum stream_kind kind, const char *settings)
{
	struct dice dice = dice_for(plan.seed, name, 0);
	struct stream s = stream_basics(name, kind, &dice);

	s.settings = settings;
	(void)stream_add(&s);
}

void
stream_create(struct stream *s)
{
	struct client *c = client_new(text_of("create-%s", s->name), s->account);

	(void)api_insist(c, s, "STREAM.CREATE", stream_config(s), 0);
	s->exists = true;
	if (s->has_consumer)
		create_consumer(c, s);
	s->created_at = now();
}

static bool
needs_log(void)
{
	if (planned(FEATURE_MIRROR) || planned(FEATURE_SOURCE) || planned(FEATURE_PULL) ||
	    planned(FEATURE_PUSH) || planned(FEATURE_BACKUP))
		return (!planned(FEATURE_KV));
	return (streams == NULL && !planned(FEATURE_CHURN) && !planned(FEATURE_FEED) &&
	    !planned(FEATURE_SCRIPTS));
}

void
streams_create(void)
{
	if (planned(FEATURE_KV))
		add_bucket();
	if (planned(FEATURE_QUEUE))
		add_queue();
	if (planned(FEATURE_COUNTER))
		add_special("COUNTER", COUNTER, "'allow_msg_counter':true");
	if (planned(FEATURE_SCHEDULE))
		add_special("TIMETABLE", TIMETABLE, "'allow_msg_schedules':true,'allow_rollup_hdrs':true");
	if (planned(FEATURE_LOG) || needs_log())
		add_log("LOG", false);
	if (planned(FEATURE_CHURN))
		add_log("CHURN", true);
	copies_add();
	EACH_STREAM(s)
		s->lacks_direct = planned(FEATURE_LATE_DIRECT) && (s->kind & (LOG | BUCKET)) != 0 && !s->is_private && s->mirror == NULL;
	EACH_STREAM(s)
		if (!s->has_consumer && !(s->kind == MIRROR && s->is_private))
			stream_create(s);
	EACH_STREAM(s)
		if (s->has_consumer)
			stream_create(s);
}

/* The streams of the other accounts have to stay. */
static void
purge_account(uint32_t account)
{
	(void)api_insist(client_new("purge", ACCOUNT_SYSTEM),
	    &(struct stream){ .name = account_name(account) }, "ACCOUNT.PURGE", "", 0);
	EACH_STREAM(s)
		if (s->exists && s->account != account)
			(void)api_insist(client_new(text_of("spared-%s", s->name), s->account), s,
			    "STREAM.INFO", "", 0);
}

void
streams_delete(void)
{
	uint32_t purged = planned(FEATURE_ACCOUNT_PURGE) && streams != NULL ? streams->account : 0;
	unsigned count = 0;

	if (purged != 0)
		purge_account(purged);
	EACH_STREAM(s) {
		bool follows_namesake = s->next != NULL && s->next->name == s->name &&
		    s->next->account == s->account;

		if (s->account != purged && !follows_namesake)
			(void)api_insist(client_new(text_of("delete%u", ++count), s->account), s,
			    "STREAM.DELETE", "", ERROR_NO_STREAM);
		s->exists = false;
	}
}
