/*
 * The checks after the clients have finished: recovery, progress, and what the streams hold.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/buf.h"
#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define RETRY_NS (500 * MS)
#define LISTING_BYTES (1u << 20)
#define SETTLED_OPERATIONS 6u
#define MIRROR_TRIES 8u /* after which a server is taken to have only the mirror */

struct job {
	void (*run)(struct client *, struct stream *);
	struct stream *stream;
};

static unsigned running;
static bool only_replicated;
static int64_t calm_since;
static const struct server *faulty;

/* Before the end, it is not known which jobs have left as dead letters, or for a source. */
static void
check_histories(bool at_end)
{
	struct model_clocks clocks = faults_clocks();

	clocks.calm_since = !at_end ? now() : faults_have_begun(0) ? calm_since : 0;
	EACH_STREAM(s)
		if (at_end || s->kind != QUEUE || (s->has_consumer && s->letters == NULL))
			history_check(&s->history, &clocks, at_end && s->exists);
}

/* If safety is violated too, that is the better report. */
static void
await(struct client *c, struct stream *s, condition *holds, const char *rule, int64_t patience_ns)
{
	int64_t deadline = now() + patience_ns;
	const char *wrong;

	while ((wrong = holds(c, s)) != NULL && now() < deadline)
		fiber_sleep(RETRY_NS);
	if (wrong == NULL)
		return;
	check_histories(false);
	violation(rule, s->name, "after %" PRId64 " s, %s", patience_ns / SECONDS, wrong);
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
group_is_whole(const struct reply *info, const char *what, uint64_t replicas)
{
	json_t *others = succeeded(info) ? reply_member(info, "cluster.replicas") : NULL;

	if (!succeeded(info))
		return (text_of("the %s's info fails: %s", what,
		    info == NULL ? "no reply" : info->packet->payload.p));
	if (cluster.servers == 1)
		return (NULL);
	if (reply_text(info, "cluster.leader")[0] == '\0')
		return (text_of("the %s has no leader", what));
	for (size_t i = 0; i < json_array_size(others); i++)
		if (!json_is_true(json_object_get(json_array_get(others, i), "current")))
			return (text_of("a replica of the %s is not current: %s", what,
			    json_dumps(json_array_get(others, i), JSON_COMPACT)));
	if (json_array_size(others) + 1 != replicas)
		return (text_of("the %s has %zu replicas", what, json_array_size(others) + 1));
	return (NULL);
}

static const char *
is_whole(struct client *c, struct stream *s)
{
	const struct reply *info = api_ask(c, s, "STREAM.INFO", "");
	const char *wrong;

	if (info != NULL && info->error == ERROR_NO_STREAM && now() > calm_since + RECOVERY_NS / 2)
		violation("lost", s->name,
		    "the stream was confirmed, and is gone without a request");
	if (succeeded(info))
		s->replicas = (unsigned)reply_number(info, "config.num_replicas");
	if ((wrong = group_is_whole(info, "stream", s->replicas)) != NULL || !s->has_consumer)
		return (wrong);
	return (group_is_whole(api_ask(c, s, "CONSUMER.INFO", ""), "consumer", s->replicas));
}

static void
await_whole(struct client *c, struct stream *s)
{
	await(c, s, is_whole, "recovery", RECOVERY_NS);
}

void
audit_await_recovery(void)
{
	int64_t deadline = now() + RECOVERY_NS;

	calm_since = now();
	for (struct server *s = servers; s < servers + cluster.servers; s++) {
		while (!server_is_ready(s) && now() < deadline)
			fiber_sleep(RETRY_NS);
		if (!server_is_ready(s))
			violation("recovery", NULL, "a program of %s does not start", s->label);
	}
	for_each_stream(await_whole);
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		s->had_disk_fault = s->had_failed_reads = false;
	calm_since = now();
}

/* ---- progress ---- */

/* Older messages prove nothing, since the consumer's own server may have had them already. */
static const char *
serves(struct client *c, struct stream *s)
{
	struct message *probe = message_new(s, message_plain(c, s->keys)), *found;

	probe->ttl_ns = planned(FEATURE_TTL) && !s->has_consumer ? SECONDS : 0;
	if (!publish(c, s, probe))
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
	await(c, s, serves, "progress", PROGRESS_NS);
	if (only_replicated && now() - fault_began > FAILOVER_NS)
		violation("failover", s->name, "it serves again only after %.1f s",
		    (double)(now() - fault_began) / 1e9);
	if (only_replicated)
		await(c, s, can_be_managed, "progress", PROGRESS_NS);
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
		await(c, s, has_no_exhausted_job, "letter", PROGRESS_NS);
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
	if ((wrong = serves(c, s)) == NULL && !may_be_latent)
		wrong = can_be_managed(c, s);
	if ((late = client_late_request(c, PATIENCE_NS)) != NULL)
		wrong = text_of("#%u, sent at %.6f, has no reply in time", late->number, seconds_of(late->sent_at));
	if (wrong == NULL)
		return;
	fiber_sleep(FAILOVER_NS);
	if (!may_be_latent || groups_led_by_faulty(c, s) >= led)
		violation("unanswered", s->name, "the fault of %s has settled, but %s", faulty->label, wrong);
}

void
audit_answers(const struct server *server, int64_t began)
{
	faulty = server;
	fiber_sleep(began + FAILOVER_NS - now());
	trace(NULL, "---- the fault has settled");
	for_each_stream(require_answers);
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

static uint64_t
seq_in(const struct stream *s, const struct message *m)
{
	return ((s->kind & (LETTERS | SOURCED)) != 0 ? m->copy_seq : m->seq);
}

static bool
is_modelled(const struct stream *s)
{
	return ((s->kind & (PUBLISHED | COPIED)) != 0);
}

/* Where the model does not know the payloads, the copies are compared by a hash of each. */
static void
list_hash(struct buf *list, struct str payload)
{
	(void)buf_addf(list, ":%04x", (uint16_t)XXH3_64bits(payload.p, payload.n));
}

static bool
list_unmodelled(struct client *c, struct stream *s, struct buf *list)
{
	for (struct stored m = { .seq = 0 }; read_stored(c, s, m.seq + 1, &m);) {
		if (m.seq == 0)
			return (true);
		(void)buf_addf(list, " %" PRIu64, m.seq);
		list_hash(list, m.payload);
	}
	return (false);
}

static bool
list_by_leader(struct client *c, struct stream *s, struct buf *list)
{
	struct message *m;

	if (!is_modelled(s))
		return (list_unmodelled(c, s, list));
	for (uint64_t seq = 1; read_next(c, s, seq, &m); seq = seq_in(s, m) + 1) {
		if (m == NULL)
			return (true);
		if (s->has_consumer && m->deliveries == 0)
			violation("skipped", s->name,
			    "m%u, at sequence %" PRIu64 ", was never delivered", m->number, m->seq);
		(void)buf_addf(list, " %" PRIu64, seq_in(s, m));
	}
	return (false);
}

/* An update gives a mirror `mirror_direct`, and it then shares the direct gets of its origin. */
static bool
is_from_mirror(const struct stream *s, const struct reply *r)
{
	return (s->kind != MIRROR && succeeded(r) && strcmp(reply_header(r, "Nats-Stream"), "MIRROR") == 0);
}

static const char *
list_copy(struct stream *s, struct server *server, struct buf *list)
{
	static unsigned count;
	struct client *c = client_new(text_of("copy%u", ++count), s->account);
	const struct reply *r;
	struct request *rq;
	unsigned tries = 0;

	client_connect(c, server);
	c->stays_local = true;
	do {
		rq = api_send(c, s, "DIRECT.GET", GET_ALL);
		r = request_next(rq, PROGRESS_NS);
	} while (is_from_mirror(s, r) && ++tries < MIRROR_TRIES);
	for (; succeeded(r) && !is_from_mirror(s, r); r = request_next(rq, PROGRESS_NS)) {
		(void)buf_addf(list, " %s", reply_header(r, "Nats-Sequence"));
		if (is_modelled(s))
			(void)direct_message(s, rq, r);
		else
			list_hash(list, r->packet->payload);
	}
	client_disconnect(c);
	if (r != NULL && (r->status == STATUS_END_OF_BATCH || r->status == STATUS_NOT_FOUND))
		return (NULL);
	return (is_from_mirror(s, r) || (r != NULL && r->status == STATUS_NO_RESPONDERS) ? "" : "a direct get fails");
}

static const char *
difference(const struct server *server, struct str copy, struct str leader)
{
	size_t same = 0;

	for (size_t i = 0; i < copy.n && i < leader.n && copy.p[i] == leader.p[i]; i++)
		same = copy.p[i] == ' ' ? i : same;
	return (text_of("%s has the sequences ...%.*s where the leader has ...%.*s", server->label,
	    (int)MIN(copy.n - same, 40), copy.p + same, (int)MIN(leader.n - same, 40),
	    leader.p + same));
}

static const char *
info_agrees(struct client *c, struct stream *s, struct str list)
{
	const struct reply *info = api_ask(c, s, "STREAM.INFO", "");
	uint64_t count = 0;

	if (!succeeded(info))
		return ("the stream's info fails");
	s->replicas = (unsigned)reply_number(info, "config.num_replicas"); /* the info in the recovery may have been behind */
	for (size_t i = 0; i < list.n; i++)
		count += list.p[i] == ' ';
	if (reply_number(info, "state.messages") == count && reply_number(info, "state.last_seq") >= s->highest_seq &&
	    (count == 0 || str_starts(list, str_of(text_of(" %" PRIu64, reply_number(info, "state.first_seq"))))))
		return (NULL);
	return (text_of("the leader has %" PRIu64 " messages, and the state %s", count,
	    json_dumps(reply_member(info, "state"), JSON_COMPACT)));
}

static const char *
has_equal_copies(struct client *c, struct stream *s)
{
	struct buf leader = BUF_INIT(LISTING_BYTES), copy = BUF_INIT(LISTING_BYTES);
	const char *wrong = list_by_leader(c, s, &leader) ? NULL : "a get is not answered";
	unsigned copies = 0;

	for (struct server *x = servers; x < servers + cluster.servers && wrong == NULL; x++) {
		copy.len = 0;
		wrong = list_copy(s, x, &copy);
		copies += wrong == NULL;
		if (wrong == NULL && !str_eq(buf_str(&copy), buf_str(&leader)))
			wrong = difference(x, buf_str(&copy), buf_str(&leader));
		else if (wrong != NULL && wrong[0] == '\0') /* it has no copy */
			wrong = NULL;
	}
	if (wrong == NULL)
		wrong = info_agrees(c, s, buf_str(&leader));
	buf_free(&leader);
	buf_free(&copy);
	if (wrong == NULL && copies != s->replicas)
		return (text_of("%u of %u copies answer a direct get", copies, s->replicas));
	return (wrong);
}

static void
drain(struct client *c, struct stream *s)
{
	if (s->has_consumer)
		await(c, s, is_drained, "progress", PROGRESS_NS);
	await(c, s, readers_have_all, "progress", PROGRESS_NS);
	if ((s->kind & (MIRROR | SOURCED)) != 0)
		await(c, s, copy_is_complete, "copy", RECOVERY_NS);
	if (s->kind == COUNTER)
		await(c, s, counter_adds_up, "counter", PROGRESS_NS);
	if (s->kind == TIMETABLE)
		await(c, s, timetable_is_kept, "schedule", PROGRESS_NS);
}

static void
judge_time_out(const struct request *rq)
{
	violation("unanswered", rq->topic, "#%u has no reply, although the cluster has recovered", rq->number);
}

/* These reads may be the first to find damage, which changes leaders. */
static void
compare_copies(struct client *c, struct stream *s)
{
	if (!faults_include(DESTROYS_COPY))
		c->on_time_out = judge_time_out;
	await(c, s, has_equal_copies, "replicas", RECOVERY_NS);
	if (planned(FEATURE_INSPECT)) {
		await(c, s, stream_is_listed, "info", PROGRESS_NS);
		await(c, s, stream_is_healthy, "info", RECOVERY_NS);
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
}
