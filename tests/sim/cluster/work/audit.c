/*
 * The checks after the clients have finished: recovery, progress, and what the streams hold.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define RETRY_NS (500 * MS)
#define SETTLED_OPERATIONS 6u
#define QUIET_PULLS 4u
#define PROBES_MAX 16u
#define SMALL_PROBE_BYTES 20u

struct job {
	void (*run)(struct client *, struct stream *);
	struct stream *stream;
};

static unsigned running;
static bool only_replicated;
static int64_t calm_since;
static const struct server *faulty;
static unsigned faulty_servers;

/* Before the end, it is not known which jobs have left as dead letters, or for a source. */
static void
check_histories(bool at_end)
{
	EACH_STREAM(s)
		if (at_end || s->kind != QUEUE || (s->has_consumer && s->letters == NULL))
			history_check(&s->history, at_end && s->exists);
}

/* If safety is violated too, that is the better report. */
void
await(struct client *c, struct stream *s, condition *holds, enum rule rule, int64_t patience_ns)
{
	int64_t deadline = now() + patience_ns;
	const char *wrong;

	while ((wrong = holds(c, s)) != NULL && now() < deadline)
		fiber_sleep(RETRY_NS);
	if (wrong != NULL)
		check_histories(false);
	JUDGE(rule, s == NULL ? NULL : s->name, wrong != NULL, "after %" PRId64 " s, %s", patience_ns / SECONDS, wrong);
}

static void
run_job(void *job)
{
	static unsigned count;
	const struct job *j = job;

	j->run(client_new(text_of("audit%u", ++count), j->stream->account), j->stream);
	running--;
}

/* Side by side, each with a client of its own. */
static void
for_each_stream(void (*run)(struct client *, struct stream *))
{
	EACH_STREAM(s) {
		struct job *j = allocate(sizeof(*j));

		*j = (struct job){ run, s };
		running += s->exists;
		if (s->exists)
			fiber_start(run_job, j);
	}
	while (running > 0)
		fiber_sleep(10 * MS);
}

/* ---- recovery ---- */

static const char *
is_whole(struct client *c, struct stream *s)
{
	const struct reply *info = api_ask(c, s, "STREAM.INFO", "");

	if (info != NULL && info->error == ERROR_NO_STREAM && now() > calm_since + RECOVERY_NS / 2)
		violation(RULE_LOST, s->name, "the stream was confirmed, and is gone without a request");
	if (succeeded(info))
		s->replicas = (unsigned)reply_number(info, "config.num_replicas");
	return (stream_is_whole(c, s, info));
}

static void
await_whole(struct client *c, struct stream *s)
{
	await(c, s, is_whole, RULE_RECOVERY, RECOVERY_NS);
}

static const char *
has_healed(struct client *c, struct stream *s)
{
	(void)c;
	(void)s;
	return (healing_obstacle());
}

void
audit_await_recovery(void)
{
	clients_await();
	calm_since = now();
	for_each_stream(await_whole);
	await(NULL, NULL, has_healed, RULE_RECOVERY, MAX(calm_since + RECOVERY_NS - now(), 5 * SECONDS));
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		s->had_disk_fault = s->had_failed_reads = false;
}

/* ---- progress ---- */

/* A stream that discards new messages may be full, and keeps as much as it can for the audit.  NULL: no acknowledgement. */
static struct message *
publish_probe(struct client *c, struct stream *s)
{
	for (unsigned attempt = 0; attempt < PROBES_MAX; attempt++) {
		struct message *probe = message_new(s, message_plain(c, s->keys + AUDIT_KEY));

		if (s->history.discard != DISCARD_OLD)
			probe->bytes = MIN(probe->bytes, SMALL_PROBE_BYTES);
		if (planned(FEATURE_TTL) && !s->has_consumer && s->max_age_ns == 0)
			probe->ttl_ns = SECONDS;
		if (publish(c, s, probe))
			return (probe);
		if (probe->exceeds == NO_LIMIT || !make_room(c, s, probe))
			break;
	}
	return (NULL);
}

/* Older messages prove nothing, since the consumer's own server may have had them already. */
static const char *
serves(struct client *c, struct stream *s)
{
	struct message *probe = publish_probe(c, s), *found;

	if (probe == NULL)
		return ("a publish is not acknowledged");
	while (s->has_consumer && probe->deliveries == 0)
		if (consume(c, s, true) == 0)
			return ("the consumer does not deliver a new message");
	return (read_last(c, s, probe->key, &found) ? NULL : "a get is not answered");
}

/* These requests need the meta group too. */
static const char *
can_be_managed(struct client *c, struct stream *s)
{
	if (!succeeded(stream_configure(c, s, "UPDATE")))
		return ("an update is not confirmed");
	return (succeeded(api_ask(c, s, "STREAM.INFO", "")) ? NULL : "its info is not answered");
}

static void
await_service(struct client *c, struct stream *s)
{
	int64_t fault_began = now() - LASTING_SETTLES_NS;

	if ((s->kind & PUBLISHED) == 0 || (s->replicas < 3 && only_replicated))
		return;
	await(c, s, serves, RULE_PROGRESS, PROGRESS_NS);
	if (!only_replicated)
		return;
	JUDGE(RULE_FAILOVER, s->name, now() - fault_began > FAILOVER_NS, "it serves again only after %.1f s",
	    (double)(now() - fault_began) / 1e9);
	await(c, s, can_be_managed, RULE_PROGRESS, PROGRESS_NS);
}

static const char *
has_no_exhausted_job(struct client *c, struct stream *s)
{
	struct message *found;

	for (const struct message *m = s->history.messages; m != NULL; m = m->next)
		if (m->deliveries >= MAX_DELIVER && !m->may_be_uncounted &&
		    (!read_next(c, s, m->seq, &found) || found == m))
			return (text_of("m%u has used up its deliveries, and is still there",
			    m->number));
	return (NULL);
}

static void
await_letters(struct client *c, struct stream *s)
{
	if (s->letters == NULL)
		return;
	if (s->letters->refuses)
		stream_take_letters(c, s->letters);
	if (planned(FEATURE_IDLE_LETTERS))
		await(c, s, has_no_exhausted_job, RULE_LETTER, PROGRESS_NS);
}

void
audit_progress(bool replicated_only)
{
	only_replicated = replicated_only;
	if (!replicated_only)
		for_each_stream(await_letters);
	for_each_stream(await_service);
}

/* ---- each single request, beside a fault that has settled ---- */

static bool
faulty_leads(struct client *c, struct stream *s, const char *operation)
{
	const struct reply *info = api_ask(c, s, operation, "");

	return (succeeded(info) && strcmp(reply_text(info, "cluster.leader"), faulty->name) == 0);
}

static unsigned
groups_led_by_faulty(struct client *c, struct stream *s)
{
	unsigned count = faulty_leads(c, s, "STREAM.INFO");

	return (count + (s->has_consumer && faulty_leads(c, s, "CONSUMER.INFO")));
}

/*
 * A leader may meet the fault of its disk only now.  Its hand-over excuses the requests in flight, and nothing else does.
 * Direct gets stay on the client's server, since the simulated front never closes the route to a silent one.
 */
static void
require_answers(struct client *c, struct stream *s)
{
	bool may_be_latent = faulty->had_disk_fault || faults_include(DESTROYS_COPY);
	const struct request *late;
	const char *wrong;
	unsigned led;

	if ((s->kind & PUBLISHED) == 0 || s->replicas < 3)
		return;
	c->stays_local = true;
	led = groups_led_by_faulty(c, s);
	client_operate(c, s, s->is_private ? 0 : SETTLED_OPERATIONS);
	if (s->has_consumer && planned(FEATURE_ACK_LIMIT)) /* what its worker has left open or put off may use up max_ack_pending */
		fiber_sleep(s->consumer->waits[WAITS_MAX - 1] + SECONDS);
	if ((wrong = serves(c, s)) == NULL && !may_be_latent)
		wrong = can_be_managed(c, s);
	if ((late = client_late_request(c, PATIENCE_NS)) != NULL)
		wrong = text_of("#%u, sent at %.6f, has no reply in time", late->number, seconds_of(late->sent_at));
	if (wrong != NULL)
		fiber_sleep(FAILOVER_NS);
	JUDGE_UNLESS(wrong != NULL && may_be_latent && groups_led_by_faulty(c, s) < led, RULE_UNANSWERED, s->name, wrong != NULL,
	    "the fault of %s has settled, but %s", faulty->label, wrong);
}

void
audit_answers(const struct server *server, int64_t began)
{
	faulty = server;
	fiber_sleep(began + FAILOVER_NS - now());
	trace(NULL, "---- the fault has settled");
	for_each_stream(require_answers);
}

/* ---- two lasting faults ---- */

static void
await_service_by_majority(struct client *c, struct stream *s)
{
	unsigned absent = (unsigned)__builtin_popcount(s->history.scope->servers & faulty_servers);

	if ((s->kind & PUBLISHED) != 0 && s->replicas >= 3 && absent <= (s->replicas - 1) / 2)
		await(c, s, serves, RULE_PROGRESS, PROGRESS_NS);
}

void
audit_two_faults(unsigned faulty_ones)
{
	faulty_servers = faulty_ones;
	if (cluster.servers > 3)
		for_each_stream(await_service_by_majority);
}

static void
await_file_service(struct client *c, struct stream *s)
{
	if ((s->kind & PUBLISHED) != 0 && s->replicas >= 3 && !s->in_memory)
		await(c, s, serves, RULE_PROGRESS, 3 * PROGRESS_NS);
}

static void
await_memory_service(struct client *c, struct stream *s)
{
	bool both_were_members = s->replicas < 5 && (s->history.scope->servers & faulty_servers) == faulty_servers;

	if ((s->kind & PUBLISHED) != 0 && s->replicas >= 3 && s->in_memory)
		await(c, s, serves, both_were_members ? RULE_HANDOVER : RULE_PROGRESS, PROGRESS_NS);
}

/* A leader that has died with a memory stream's log cannot tell who else has all of it. */
void
audit_return(bool was_orderly)
{
	for_each_stream(await_file_service);
	if (was_orderly)
		for_each_stream(await_memory_service);
}

/* ---- consumers, before a further publish can wake them ---- */

static void
compare_consumers(struct client *c, struct stream *s)
{
	await(c, s, has_equal_consumers, RULE_POSITIONS, PROGRESS_NS);
	if (s->has_consumer)
		fiber_sleep(consumer_excused_until(s->consumer) - now());
	for (unsigned i = 0; s->has_consumer && i < QUIET_PULLS; i++) {
		op_consume(c, s);
		fiber_sleep(dice_between(&c->dice, 0, ACK_WAIT_NS));
	}
}

void
audit_consumers(void)
{
	for_each_stream(compare_consumers);
}

/* ---- contents ---- */

static const char *
is_drained(struct client *c, struct stream *s)
{
	const struct reply *info;
	struct message *found;

	while (consume(c, s, true) > 0)
		continue;
	if (!succeeded(info = api_ask(c, s, "CONSUMER.INFO", "")))
		return ("the consumer's info fails");
	if (reply_number(info, "num_pending") + reply_number(info, "num_ack_pending") > 0)
		return (text_of("the consumer delivers nothing, with %" PRIu64
		    " pending and %" PRIu64 " unacknowledged", reply_number(info, "num_pending"),
		    reply_number(info, "num_ack_pending")));
	if (s->kind == QUEUE && !read_next(c, s, 1, &found))
		return ("a get is not answered");
	if (s->kind == QUEUE && found != NULL)
		return (text_of("m%u is neither delivered nor removed", found->number));
	return (NULL);
}

static void
drain(struct client *c, struct stream *s)
{
	if (s->has_consumer)
		await(c, s, is_drained, RULE_PROGRESS, PROGRESS_NS);
	await(c, s, readers_have_all, RULE_PROGRESS, PROGRESS_NS);
	if ((s->kind & (MIRROR | SOURCED)) != 0)
		await(c, s, copy_is_complete, RULE_COPY, RECOVERY_NS);
	if (s->kind == COUNTER)
		await(c, s, counter_adds_up, RULE_COUNTER, PROGRESS_NS);
	if (s->kind == TIMETABLE)
		await(c, s, timetable_is_kept, RULE_SCHEDULE, PROGRESS_NS);
	if (limits_empty(s) && !is_troubled(s->history.scope, 0, WRONG_CLOCK, 0, now()))
		await(c, s, stream_is_empty, RULE_EXPIRY, PROGRESS_NS);
}

static const char *
is_healthy(struct client *c, struct stream *s)
{
	const char *wrong = servers_are_healthy();

	return (wrong != NULL || cluster.servers < 3 ? wrong : refuses_first_aid(c, s));
}

static void
compare_copies(struct client *c, struct stream *s)
{
	c->after_wait = judge_wait;
	await(c, s, has_equal_copies, RULE_REPLICAS, RECOVERY_NS);
	c->after_wait = NULL;
	await(c, s, has_equal_consumers, RULE_POSITIONS, PROGRESS_NS);
	if (planned(FEATURE_INSPECT)) {
		await(c, s, stream_is_listed, RULE_INFO, PROGRESS_NS);
		await(c, s, is_healthy, RULE_INFO, RECOVERY_NS);
	}
}

void
audit_contents(void)
{
	for_each_stream(drain);
	if (planned(FEATURE_TTL))
		fiber_sleep(TTL_MAX_NS + 3 * SECONDS);
	for_each_stream(compare_copies);
	check_histories(true);
	outgrown_check();
}
