/*
 * Any servers lose their memory, or their logs in memory, while a memory stream and its consumer are scaled.
 *
 * That may lose all messages, which the model cannot describe.  So this stream stays outside the model: it must
 * become whole without an operator, its copies must agree, and its consumer must deliver the next message.
 */
#include "config.h"

#include <inttypes.h>

#include "tests/sim/cluster/work/work.h"

#define ROUNDS 6u

static struct stream stream = { .name = "AMNESIA", .account = FIRST_CLIENT_ACCOUNT, .has_consumer = true, .replicas = 1 };
static unsigned published, acknowledged; /* the payloads of the last such messages */
static bool was_cut_off[SERVERS_MAX], has_lost_memory;
static bool is_scaled_down, was_emptied[SERVERS_MAX]; /* in this round */
static bool has_other_history[SERVERS_MAX]; /* it has reported that, so one repair follows */

static const char *
config_of(const struct stream *s)
{
	return (json_of("{'name':'%s','storage':'memory','allow_direct':true,'num_replicas':%u}", s->name, s->replicas));
}

static const char *
is_created(struct client *c, struct stream *s)
{
	const char *consumer = json_of("{'stream_name':'%s','config':{'durable_name':'" CONSUMER "','ack_policy':'none'}}", s->name);

	return (succeeded(api_ask(c, s, "STREAM.CREATE", config_of(s))) && succeeded(api_ask(c, s, "CONSUMER.CREATE", consumer)) ?
	    NULL : "the creation fails");
}

static const char *
is_whole(struct client *c, struct stream *s)
{
	const char *wrong = stream_is_whole(c, s, api_ask(c, s, "STREAM.INFO", ""));

	return (wrong != NULL ? wrong : servers_are_healthy());
}

static const char *
takes_message(struct client *c, struct stream *s)
{
	const struct reply *ack = request_next(client_send(c, s->name, s->name, "", str_of(text_of("%u", ++published))), SECONDS);

	if (!succeeded(ack))
		return ("a publish fails");
	s->highest_seq = reply_number(ack, "seq");
	acknowledged = published;
	return (NULL);
}

static const char *
delivers_last_message(struct client *c, struct stream *s)
{
	struct request *pull = api_send(c, s, "CONSUMER.MSG.NEXT", json_of("{'batch':100,'no_wait':true}"));
	const struct reply *r;

	/* A former leader that was cut off may answer "no messages" before the deliveries of its successor arrive. */
	while ((r = request_next(pull, SECONDS)) != NULL)
		if (succeeded(r) && str_eq(r->packet->payload, str_of(text_of("%u", published))))
			return (NULL);
	return ("the consumer does not deliver the last message");
}

/* A server with a copy answers its own clients.  Each payload is unique. */
static const char *
copies_agree(struct client *c, struct stream *s)
{
	for (uint64_t seq = 1; seq <= s->highest_seq; seq++) {
		const struct reply *first = NULL, *r;

		for (struct server *x = servers; x < servers + cluster.servers; x++) {
			client_connect(c, x);
			r = api_ask(c, s, "DIRECT.GET", json_of("{'seq':%" PRIu64 "}", seq));
			if (r != NULL && r->status == STATUS_NO_RESPONDERS)
				continue;
			if (r == NULL || (first != NULL && !str_eq(first->packet->payload, r->packet->payload)))
				return (text_of("%s has another message %" PRIu64, x->label, seq));
			first = r;
		}
		if (first == NULL)
			return ("no copy answers");
	}
	return (NULL);
}

static bool
holds(struct client *c, struct stream *s, uint64_t seq, unsigned payload)
{
	for (struct server *x = servers; x < servers + cluster.servers; x++) {
		const struct reply *r;

		client_connect(c, x);
		r = api_ask(c, s, "DIRECT.GET", json_of("{'seq':%" PRIu64 "}", seq));
		if (succeeded(r) && str_eq(r->packet->payload, str_of(text_of("%u", payload))))
			return (true);
	}
	return (false);
}

static void
crash_some(struct dice *dice, bool only_raft)
{
	for (struct server *x = servers; x < servers + cluster.servers; x++) {
		if (dice_percent(dice, 50))
			continue;
		if (only_raft || dice_percent(dice, 20))
			program_kill(&x->programs[RAFT]);
		else
			server_kill(x);
	}
	for (struct server *x = servers; x < servers + cluster.servers; x++)
		if (!x->up) {
			has_lost_memory = was_emptied[x->index] = true;
			fiber_sleep(dice_scale(dice, 10 * MS, 3 * SECONDS));
			server_start(x);
		}
}

static void
cut_off(unsigned server, bool is_cut)
{
	for (unsigned other = 0; other < cluster.servers; other++)
		if (other != server) {
			route_between(server, other)->cuts = is_cut;
			route_changed(server, other);
		}
}

/* The only log that survives may then lack a message that other copies hold.  If the laggard has
 * led, its log has an uncommitted one in that place. */
static void
crash_beside_laggard(struct client *c, struct stream *s, struct dice *dice, bool only_raft)
{
	unsigned laggard = (unsigned)dice_below(dice, cluster.servers);

	was_cut_off[laggard] = true;
	cut_off(laggard, true);
	client_connect(c, &servers[laggard]);
	(void)client_send(c, s->name, s->name, "", STR("unanswered"));
	fiber_sleep(10 * MS);
	client_connect(c, &servers[(laggard + 1) % cluster.servers]);
	fiber_sleep(2 * SECONDS);
	(void)takes_message(c, s);
	fiber_sleep(100 * MS);
	crash_some(dice, only_raft);
	cut_off(laggard, false);
}

static void
scale_through_crashes(struct client *c, struct stream *s, struct dice *dice)
{
	bool only_raft = dice_percent(dice, 40);
	unsigned payload, replicas = (unsigned)dice_between(dice, 1, cluster.servers);
	uint64_t before;

	is_scaled_down = replicas < s->replicas;
	memset(was_emptied, 0, sizeof(was_emptied));
	s->replicas = replicas;
	(void)api_send(c, s, "STREAM.UPDATE", config_of(s));
	do {
		fiber_sleep(dice_scale(dice, 20 * MS, SECONDS));
		if (dice_percent(dice, 50))
			(void)takes_message(c, s);
		if (dice_percent(dice, 40))
			crash_beside_laggard(c, s, dice, only_raft);
		else
			crash_some(dice, only_raft);
	} while (dice_percent(dice, 25));
	before = s->highest_seq;
	payload = acknowledged;
	await(c, s, is_whole, RULE_RECOVERY, RECOVERY_NS);
	await(c, s, takes_message, RULE_PROGRESS, PROGRESS_NS);
	await(c, s, delivers_last_message, RULE_SKIPPED, PROGRESS_NS);
	await(c, s, copies_agree, RULE_REPLICAS, PROGRESS_NS);
	JUDGE(RULE_LOST, s->name, only_raft && (s->highest_seq <= before || !holds(c, s, before, payload)),
	    "message %" PRIu64 " is lost, although no natsd-js has ended", before);
}

/* A server keeps a copy whose messages the others have lost, if it has missed its removal from the stream,
 * or if they have crashed before they could show it those messages. */
static bool
may_keep_orphan(const struct server *x)
{
	bool has_lost_successor = false;

	for (unsigned other = 0; other < cluster.servers; other++)
		has_lost_successor |= is_scaled_down && other != x->index && was_emptied[other];
	return (has_lost_successor || (was_cut_off[x->index] && has_lost_memory));
}

static void
judge_warning(const struct program *p, struct str line)
{
	const char *text = text_of(STR_FMT, STR_ARG(line));

	if (may_keep_orphan(p->server) && strstr(text, "Detected orphaned stream") != NULL)
		orphans_delete(p->server, &stream);
	if (strstr(text, "has lost its messages") != NULL)
		has_other_history[p->server->index] = has_lost_memory && strstr(text, "its history") != NULL;
	else if (has_other_history[p->server->index] && strstr(text, "differs from its leader") != NULL)
		has_other_history[p->server->index] = false;
	else
		judge_log(p, line);
}

void
amnesia_check(void)
{
	struct dice dice = dice_for(plan.seed, "amnesia", 0);
	struct client *c = client_new("amnesia", stream.account);

	cluster.has_warned = judge_warning;
	c->stays_local = true;
	await(c, &stream, is_created, RULE_PROGRESS, PROGRESS_NS);
	await(c, &stream, takes_message, RULE_PROGRESS, PROGRESS_NS);
	for (unsigned i = 0; i < ROUNDS; i++)
		scale_through_crashes(c, &stream, &dice);
}
