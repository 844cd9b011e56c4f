/*
 * More subjects, ids or consumers than the caches hold or a turn visits.  The model would be too slow for
 * that, so one client on one server repeats each change until it is confirmed, and knows the exact state.
 */
#include "config.h"

#include <inttypes.h>

#include "tests/sim/cluster/work/work.h"

#define GROUPS 8u
#define GROUP_KEYS 400u
#define CONSUMERS 56u /* more than a quarter of SHORT_SLICE_STEPS */
#define ROUNDS 12u

struct bulk {
	struct client *client;
	struct stream *stream;
	unsigned keys; /* of a group */
	uint64_t seqs[GROUPS][GROUP_KEYS]; /* of each subject's only message; 0: it has none */
	unsigned filled_in[GROUPS];	   /* the round, which is part of the ids */
	uint64_t messages;
};

static const struct reply *
insist(const struct bulk *b, const char *operation, const char *consumer, const char *body, unsigned harmless)
{
	const char *subject = text_of("$JS.API.%s.%s%s", operation, b->stream->name, consumer);

	for (int64_t deadline = now() + RECOVERY_NS; now() < deadline; fiber_sleep(200 * MS)) {
		const struct reply *r = request_next(client_send(b->client, b->stream->name, subject, "", str_of(body)),
		    PROGRESS_NS);

		if (r != NULL && (r->error == 0 || r->error == harmless))
			return (r);
	}
	violation(RULE_RECOVERY, b->stream->name, "%s keeps failing", subject);
}

static void
expect(const struct bulk *b, const struct reply *r, const char *path, uint64_t value)
{
	JUDGE(RULE_BULK, b->stream->name, reply_number(r, path) != value, "%s has %s %" PRIu64 " instead of %" PRIu64,
	    r->packet->subject.p, path, reply_number(r, path), value);
}

/* Replaced messages are counted while an unreadable block holds up their removal (docs/internals/storage-rules.md). */
static void
await_removals(const struct bulk *b)
{
	int64_t deadline = now() + RECOVERY_NS;

	while (servers[0].had_failed_reads && now() < deadline &&
	    reply_number(insist(b, "STREAM.INFO", "", "", 0), "state.messages") > b->messages)
		fiber_sleep(200 * MS);
}

static struct bulk *
begin(const char *name, unsigned keys)
{
	struct dice dice = dice_for(plan.seed, name, 0);
	struct stream basics = stream_basics(name, AD_HOC, &dice);
	struct bulk *b = allocate(sizeof(*b));

	*b = (struct bulk){ client_new(name, basics.account), stream_add(&basics), .keys = keys };
	b->stream->settings = text_of("'subjects':['%s.>'],'max_msgs_per_subject':1,'duplicate_window':%" PRId64,
	    name, 7200 * SECONDS);
	stream_create(b->stream);
	b->stream->exists = false; /* the audit would read it message by message */
	return (b);
}

/* ---- changes ---- */

/* A message that has been confirmed before must keep its sequence.  false: one is unconfirmed. */
static bool
publish_group(struct bulk *b, unsigned group)
{
	struct request *sent[GROUP_KEYS];
	unsigned keys = b->keys;

	for (unsigned key = 0; key < keys; key++)
		sent[key] = client_send(b->client, "flood", text_of("%s.g%u.k%u", b->stream->name, group, key),
		    text_of("Nats-Msg-Id: %u-%u\r\n", b->filled_in[group], key), STR("bulk"));
	for (unsigned key = 0; key < keys; key++) {
		const struct reply *r = request_next(sent[key], PROGRESS_NS);

		if (!succeeded(r))
			return (false);
		if (b->seqs[group][key] != 0)
			expect(b, r, "seq", b->seqs[group][key]);
		b->seqs[group][key] = reply_number(r, "seq");
	}
	return (true);
}

/* Purges a group, publishes it anew, or repeats its last publishes. */
static void
change_group(struct bulk *b, unsigned round)
{
	unsigned group = dice_below(&b->client->dice, GROUPS), drawn = dice_below(&b->client->dice, 3);
	bool is_filled = b->seqs[group][0] != 0;
	int64_t deadline = now() + RECOVERY_NS;

	if (!is_filled || drawn != 0) {
		memset(b->seqs[group], 0, sizeof(b->seqs[group]));
		b->filled_in[group] = round;
	}
	if (is_filled && drawn == 1) {
		(void)insist(b, "STREAM.PURGE", "", json_of("{'filter':'*.g%u.*'}", group), 0);
		b->messages -= b->keys;
		return;
	}
	while (!publish_group(b, group) && now() < deadline)
		fiber_sleep(PATIENCE_NS);
	b->messages += is_filled ? 0 : b->keys;
}

/* ---- many subjects ---- */

static void
check_key(const struct bulk *b, unsigned key)
{
	uint64_t count = 0, last = 0;
	const struct reply *r;

	for (unsigned group = 0; group < GROUPS; group++) {
		count += b->seqs[group][key] != 0;
		last = b->seqs[group][key] > last ? b->seqs[group][key] : last;
	}
	expect(b, insist(b, "STREAM.MSG.GET", "", json_of("{'last_by_subj':'*.*.k%u'}", key), ERROR_NO_MESSAGE),
	    "message.seq", last);
	expect(b, insist(b, "STREAM.MSG.GET", "", json_of("{'last_by_subj':'%s.g0.k%u'}", b->stream->name, key),
	    ERROR_NO_MESSAGE), "message.seq", b->seqs[0][key]);
	await_removals(b);
	r = insist(b, "STREAM.INFO", "", json_of("{'subjects_filter':'*.*.k%u'}", key), 0);
	expect(b, r, "state.messages", b->messages);
	expect(b, r, "total", count);
}

void
bulk_of_subjects(int64_t end)
{
	int64_t pause = (end - now()) / ROUNDS;
	struct bulk *b = begin("WIDE", GROUP_KEYS);

	for (unsigned round = 1; round <= ROUNDS; round++) {
		change_group(b, round);
		fiber_sleep(pause);
		check_key(b, dice_below(&b->client->dice, b->keys));
	}
}

/* ---- many consumers ---- */

/* Nobody acknowledges, so each message is either pending or unacknowledged. */
static void
check_consumer(const struct bulk *b, const char *name)
{
	const struct reply *r = insist(b, "CONSUMER.INFO", name, "", 0);

	expect(b, r, "num_pending", b->messages - reply_number(r, "num_ack_pending"));
	(void)client_send(b->client, b->stream->name, text_of("$JS.API.CONSUMER.MSG.NEXT.%s%s", b->stream->name, name),
	    "", STR("4"));
}

void
bulk_of_consumers(int64_t end)
{
	int64_t pause = (end - now()) / ROUNDS;
	struct bulk *b = begin("CROWD", 3);

	for (unsigned i = 0; i < CONSUMERS; i++)
		(void)insist(b, "CONSUMER.CREATE", text_of(".N%u", i), json_of("{'stream_name':'CROWD','config':"
		    "{'durable_name':'N%u','ack_policy':'explicit','filter_subject':'%s'}}", i, i % 2 ? "" : "CROWD.>"), 0);
	for (unsigned round = 1; round <= 2 * ROUNDS; round++) {
		change_group(b, round);
		await_removals(b);
		check_consumer(b, text_of(".N%u", 7 * dice_below(&b->client->dice, CONSUMERS / 7)));
		fiber_sleep(pause / 2);
	}
}
