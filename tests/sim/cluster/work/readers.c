/*
 * Readers: a client with a consumer of its own, whose settings are random.  It reads, updates, pauses and
 * resets that consumer, and replaces it now and then, or when the outcome of a reset is unknown.
 * Beside the puller there are idle readers, which read nothing before the audit.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define SEQS_MAX 16384u
#define WAIT_NS (200 * MS)
#define FILTER_ALL UINT64_MAX
#define STATUS_CONTROL 100u
#define IDLERS 3u

enum start { FROM_FIRST, FROM_SEQUENCE, FROM_TIME, FROM_NEW, FROM_LAST, FROM_LAST_OF_EACH, STARTS };
enum acks { ACKS_EXPLICIT, ACKS_ALL, ACKS_NONE };

struct reader {
	struct client *client;
	struct stream *stream; /* NULL: it has no consumer */
	const char *name, *settings, *filters;
	struct consumer *consumer; /* its deliveries since its creation or reset */
	bool is_pushed, is_in_memory, exists;
	bool may_return; /* a request that creates or updates it is unanswered */
	enum start start;
	enum acks acks;
	uint64_t keys;	    /* a bit for each one that its filters match */
	uint64_t former_keys; /* that they have matched before */
	int64_t filtered_at;  /* when the last change of them was confirmed */
	uint64_t first_seq; /* it delivers nothing below */
	int64_t owes_since; /* it delivers all messages that were sent from then on */
	int64_t began_at, reset_at, paused_until;

	/* The last delivery, and the last first one. */
	uint64_t number, seq;
	bool knows_seq;		/* no delivery is missing since that one */
	unsigned server_starts; /* at that time; a start may take deliveries back */

	bool seen[SEQS_MAX];
	int64_t finished_at[SEQS_MAX]; /* when its acknowledgement was confirmed; 0 */
};

static struct reader puller, pusher, idlers[IDLERS];

static struct request *
send_api(const struct reader *r, const char *verb, const char *body)
{
	return (client_send(r->client, r->stream->name,
	    text_of("$JS.API.CONSUMER.%s.%s.%s", verb, r->stream->name, r->name), "", str_of(body)));
}

static const struct reply *
ask(const struct reader *r, const char *verb, const char *body)
{
	const struct reply *reply = request_next(send_api(r, verb, body), PATIENCE_NS);

	judge_error(reply);
	return (reply);
}

static unsigned
count_server_starts(void)
{
	unsigned count = 0;

	for (unsigned i = 0; i < cluster.servers; i++)
		count += servers[i].starts;
	return (count);
}

/* ---- the consumer ---- */

static void
add_setting(struct reader *r, unsigned percent, const char *setting)
{
	if (dice_percent(&r->client->dice, percent))
		r->settings = text_of("%s,%s", r->settings, setting);
}

static void
choose_start(struct reader *r, struct dice *dice)
{
	static const char *const names[] = { "all", "by_start_sequence", "by_start_time", "new", "last",
		"last_per_subject" };

	r->start = dice_percent(dice, 30) ? FROM_FIRST : dice_percent(dice, 30) ? FROM_NEW : dice_below(dice, STARTS);
	add_setting(r, 100, text_of("'deliver_policy':'%s'", names[r->start]));
	if (r->start == FROM_SEQUENCE) {
		r->first_seq = 1 + dice_next(dice) % (r->stream->highest_seq + 1);
		add_setting(r, 100, text_of("'opt_start_seq':%" PRIu64, r->first_seq));
	} else if (r->start == FROM_TIME) {
		r->owes_since = now() - dice_scale(dice, 100 * MS, 4 * SECONDS);
		add_setting(r, 100, text_of("'opt_start_time':'%s'", wall_text(r->owes_since - 50 * MS)));
	}
	r->knows_seq = r->start <= FROM_SEQUENCE;
	r->seq = r->first_seq - 1;
}

static void
choose_filters(struct reader *r, struct dice *dice)
{
	const char *list = "";

	r->keys = dice_percent(dice, 50) ? FILTER_ALL : 1 | dice_next(dice) % (1u << dice_below(dice, 12));
	if (r->keys != FILTER_ALL)
		r->keys &= ~(UINT64_C(3) << (r->stream->keys + STAR_KEY));
	for (uint32_t key = 1; r->keys != FILTER_ALL && r->keys >> key != 0; key++)
		if ((r->keys >> key & 1) != 0)
			list = text_of("%s,'%s'", list, stream_subject(r->stream, key));
	r->filters = text_of("'filter_subjects':['%s'%s]", stream_subject(r->stream, r->keys == FILTER_ALL ? ANY_KEY : 0), list);
}

/* A single server forgets a memory consumer altogether.  In a cluster it begins anew, also if all its replicas have forgotten it. */
static void
choose_storage(struct reader *r, struct dice *dice)
{
	bool may_be_lost = faults_include(LOSES_MEMORY) && !r->stream->in_memory;

	r->is_in_memory = r->stream->in_memory;
	if (!dice_percent(dice, planned(FEATURE_MEMORY) ? 70 : 20) || (may_be_lost && cluster.servers == 1))
		return;
	add_setting(r, 100, "'mem_storage':true");
	r->is_in_memory = true;
	r->consumer->is_alone |= may_be_lost;
}

static void
choose_delivery(struct reader *r, struct dice *dice)
{
	const char *subject = text_of("deliver.%s", r->name), *group = dice_percent(dice, 30) ? "workers" : "";

	add_setting(r, 100, text_of("'deliver_subject':'%s','deliver_group':'%s'", subject, group));
	add_setting(r, 50, "'flow_control':true,'idle_heartbeat':1000000000");
	add_setting(r, 20, "'rate_limit_bps':8000000,'metadata':{'natsd.rate_limit_burst':'2000'}");
	client_listen(r->client, r->stream->name, subject, group);
}

/* Also an update, of settings that change no rule. */
static bool
configure(struct reader *r)
{
	struct dice *dice = &r->client->dice;
	const char *verb = dice_percent(dice, 50) ? "CREATE" : "DURABLE.CREATE";
	bool is_single = dice_percent(dice, 30) && !faults_include(DESTROYS_COPY);
	int64_t most = r->acks == ACKS_NONE ? 0 : dice_scale(dice, 4, 200);
	bool is_confirmed;

	r->consumer->is_alone |= is_single;
	is_confirmed = succeeded(ask(r, verb, json_of("{'stream_name':'%s','config':{'durable_name':'%s',%s,%s,"
	    "'num_replicas':%d,'max_ack_pending':%" PRId64 "}}", r->stream->name, r->name, r->settings, r->filters,
	    is_single, most)));
	r->may_return |= !is_confirmed;
	return (is_confirmed);
}

static void
end(struct reader *r)
{
	const struct reply *reply = request_next(send_api(r, "DELETE", ""), PATIENCE_NS);

	if (r->exists)
		judge_error(reply);
	if (r->exists && succeeded(reply) && !r->may_return)
		r->stream->deleted_consumers = text_of("%s %s ", r->stream->deleted_consumers == NULL ? "" :
		    r->stream->deleted_consumers, r->name);
	r->stream = NULL;
}

static void
begin(struct reader *r, struct client *c, struct stream *s)
{
	static const char *const policies[] = { "explicit", "all", "none" };
	struct consumer timing = { .waits = { ACK_WAIT_NS, ACK_WAIT_NS, ACK_WAIT_NS } };
	static unsigned count;

	*r = (struct reader){ .client = c, .stream = s, .name = text_of("R%u", ++count), .first_seq = 1,
		.began_at = now(), .is_pushed = r == &pusher, .acks = dice_below(&c->dice, 3), .server_starts = count_server_starts() };
	r->settings = text_of("'ack_policy':'%s','ack_wait':%" PRId64, policies[r->acks], ACK_WAIT_NS);
	choose_start(r, &c->dice);
	choose_filters(r, &c->dice);
	add_setting(r, 20, "'sample_freq':'50'");
	if (dice_percent(&c->dice, 20)) {
		timing.waits[0] /= 2;
		add_setting(r, 100, text_of("'backoff':[%" PRId64 ",%" PRId64 "]", timing.waits[0], timing.waits[1]));
	}
	timing.name = r->name;
	r->consumer = consumer_add(&s->history, &timing);
	choose_storage(r, &c->dice);
	if (r->is_pushed)
		choose_delivery(r, &c->dice);
	if (!(r->exists = configure(r)))
		end(r);
	else if (r->start >= FROM_NEW)
		r->owes_since = now();
}

/* It owes only later messages from then on.  An earlier update that is unanswered could bring the old filters back. */
static void
change_filters(struct reader *r)
{
	if (r->may_return || r->start == FROM_LAST_OF_EACH)
		return;
	r->former_keys |= r->keys;
	choose_filters(r, &r->client->dice);
	if (!configure(r)) {
		end(r);
		return;
	}
	r->filtered_at = r->owes_since = now();
	r->knows_seq = false;
}

/* Only the consumer's leader can say that the pause has reached it. */
static void
pause_briefly(struct reader *r)
{
	int64_t until = now() + dice_between(&r->client->dice, 300 * MS, SECONDS);
	const struct reply *info;

	if (succeeded(ask(r, "PAUSE", json_of("{'pause_until':'%s'}", wall_text(until)))) &&
	    succeeded(info = ask(r, "INFO", json_of("{'natsd_diagnose':true}"))) &&
	    (int64_t)reply_number(info, "pause_remaining") >= until - now())
		r->paused_until = until;
	else
		r->paused_until = 0;
}

static void
reset(struct reader *r)
{
	uint64_t seq = 1 + dice_next(&r->client->dice) % (r->stream->highest_seq + 1);

	if (!succeeded(ask(r, "RESET", json_of("{'seq':%" PRIu64 "}", seq)))) {
		end(r);
		return;
	}
	r->consumer = consumer_add(&r->stream->history, r->consumer);
	r->reset_at = now();
	r->first_seq = seq;
	r->seq = seq - 1;
	r->number = 0;
	r->knows_seq = r->filtered_at == 0;
	memset(r->finished_at, 0, sizeof(r->finished_at));
}

/* ---- deliveries ---- */

static bool
is_troubled_since(const struct reader *r, unsigned harms, int64_t time)
{
	return (is_troubled(r->stream->history.scope, ALL_SERVERS, harms, time, now()));
}

/* The consumer has passed over the sequences from first_seq to just before seq. */
static void
note_gap(const struct reader *r, const struct request *rq, uint64_t first_seq, uint64_t seq)
{
	struct reading gap = { .request = rq->number, .rule = RULE_SKIPPED, .first_seq = first_seq,
		.last_seq = seq - 1, .may_be_stale = true, .stored_up_to = seq, .sent_at = rq->sent_at };

	for (gap.key = 0; gap.key < r->stream->keys + EXTRA_KEYS && seq > gap.first_seq; gap.key++)
		if ((r->keys >> gap.key & 1) != 0)
			history_add_reading(&r->stream->history, &gap);
}

/* The delivery with the number 1 shows where the consumer has begun, also if it has lost its state and begun anew. */
static void
check_start(const struct reader *r, const struct request *rq, const struct delivery *d)
{
	uint64_t first_owed = d->message->seq;

	if (d->number != 1 || r->reset_at != 0 || r->filtered_at != 0 || r->start == FROM_LAST_OF_EACH ||
	    (r->start > FROM_SEQUENCE && is_troubled_since(r, WRONG_CLOCK, 0)))
		return;
	for (const struct message *m = r->stream->history.messages; m != NULL; m = m->next)
		if (m->seq >= r->first_seq && m->sent_at >= r->owes_since)
			first_owed = MIN(first_owed, m->seq);
	note_gap(r, rq, first_owed, d->message->seq);
}

static void
check_order(struct reader *r, const struct request *rq, const struct message *m, struct str ack)
{
	r->knows_seq &= ack_token(ack, ACK_NUMBER) == r->number + 1 && r->server_starts == count_server_starts();
	r->number = ack_token(ack, ACK_NUMBER);
	r->server_starts = count_server_starts();
	if (ack_token(ack, ACK_COUNT) > 1 || m->seq <= r->seq)
		return;
	if (r->knows_seq)
		note_gap(r, rq, r->seq + 1, m->seq);
	r->seq = m->seq;
	r->knows_seq = (r->start != FROM_LAST_OF_EACH && r->filtered_at == 0) || m->sent_at > r->owes_since;
}

/* A replica that is behind may choose an earlier start.  A start by time is at the first message that bears a later one. */
static bool
may_start_early(const struct reader *r, const struct message *m)
{
	return (is_troubled_since(r, CAUSES_ERRORS, m->sent_at) ||
	    (r->start == FROM_TIME && is_troubled_since(r, WRONG_CLOCK, 0)));
}

/* A memory consumer without replicas loses its acknowledgements and resets with its server's memory. */
static bool
may_have_forgotten(const struct reader *r, int64_t time)
{
	return (time != 0 && r->is_in_memory && r->consumer->is_alone && is_troubled(r->stream->history.scope, 0,
	    TAKES_MEMORY, time, now()));
}

static void
check_settings(const struct reader *r, const struct request *rq, const struct delivery *d)
{
	const struct message *m = d->message;
	uint64_t keys = r->keys | (d->count > 1 || is_troubled_since(r, LOSES_REPLIES, r->filtered_at) ? r->former_keys : 0);
	const char *name = r->stream->name, *what = text_of("%s delivers m%u to #%u", r->name, m->number, rq->number);

	JUDGE(RULE_DELIVERY, name, (keys >> m->key & 1) == 0, "%s, which no filter matches", what);
	JUDGE_UNLESS(may_have_forgotten(r, r->reset_at), RULE_DELIVERY, name, m->seq < r->first_seq,
	    "%s, which lies before its first sequence", what);
	JUDGE_UNLESS(may_have_forgotten(r, r->finished_at[m->seq]), RULE_REDELIVERED, name,
	    r->finished_at[m->seq] != 0 && r->finished_at[m->seq] < rq->sent_at,
	    "%s, whose acknowledgement was confirmed", what);
	if ((r->start == FROM_NEW || r->start == FROM_TIME) && r->filtered_at == 0)
		JUDGE_UNLESS(may_start_early(r, m), RULE_DELIVERY, name,
		    m->stored_by < MIN(r->owes_since, r->began_at) - STALE_NS, "%s, which lies before its start", what);
	if (!r->is_pushed && r->paused_until != 0)
		JUDGE_UNLESS(is_troubled_since(r, CAUSES_ERRORS, r->paused_until - SECONDS), RULE_DELIVERY, name,
		    now() < r->paused_until, "%s during a pause", what);
}

/*
 * Under ack_policy all, a client acknowledges also what has been lost on the way to it.  As in nats-server, a consumer
 * that has begun anew does not confirm the acknowledgement of a message that it has not yet delivered again.
 */
static void
answer(struct reader *r, struct delivery *d, const char *subject, bool reliably)
{
	uint64_t seq = d->message->seq, from = r->acks == ACKS_ALL ? 1 : seq;
	struct client *c = r->client;

	if (!reliably && dice_percent(&c->dice, 20)) {
		client_tell(c, r->stream->name, subject, delivery_put_off(d, &c->dice));
		return;
	}
	memset(&r->seen[from], true, seq + 1 - from);
	if (reliably || may_have_forgotten(r, d->arrived_at) || dice_percent(&c->dice, 70))
		client_tell(c, r->stream->name, subject, dice_percent(&c->dice, 10) ? "+TERM" : "");
	else if (succeeded(request_next(client_send(c, r->stream->name, subject, "", STR("+ACK")), PATIENCE_NS)))
		while (from <= seq)
			r->finished_at[from++] = now();
}

static void
take(struct reader *r, const struct reply *reply, bool reliably)
{
	struct delivery *d = delivery_record(r->stream, r->consumer, reply);
	const struct message *m = d->message;

	if (m->seq >= SEQS_MAX)
		return;
	check_settings(r, reply->request, d);
	check_start(r, reply->request, d);
	check_order(r, reply->request, m, reply->packet->reply);
	r->seen[m->seq] = true;
	if (r->acks != ACKS_NONE)
		answer(r, d, reply->packet->reply.p, reliably);
}

static unsigned
pull(struct reader *r, bool reliably)
{
	unsigned batch = reliably ? 64 : (unsigned)dice_scale(&r->client->dice, 1, 32), count = 0;
	struct request *rq = send_api(r, "MSG.NEXT", json_of("{'batch':%u,'expires':%" PRId64 ",'no_wait':%s}",
	    batch, WAIT_NS, dice_percent(&r->client->dice, 30) ? "true" : "false"));
	const struct reply *reply;

	for (; count < batch && succeeded(reply = request_next(rq, PATIENCE_NS)); count++)
		take(r, reply, reliably);
	return (count);
}

static unsigned
receive(struct reader *r, bool reliably)
{
	const struct reply *reply;
	unsigned count = 0;

	if (!r->is_pushed)
		return (pull(r, reliably));
	for (; count < 32 && (reply = client_receive(r->client, WAIT_NS)) != NULL; count++) {
		const char *flow = reply->packet->reply.n > 0 ? reply->packet->reply.p :
		    reply_header(reply, "Nats-Consumer-Stalled");

		if (reply->status == 0)
			take(r, reply, reliably);
		else if (reply->status == STATUS_CONTROL && flow[0] != '\0')
			client_tell(r->client, r->stream->name, flow, "");
	}
	return (count);
}

/* ---- the mix ---- */

static void
work(struct reader *r, struct client *c, struct stream *s)
{
	unsigned drawn = dice_below(&c->dice, 20);

	if (r->stream == NULL)
		begin(r, c, s);
	else if (drawn == 0)
		end(r);
	else if (drawn == 1)
		(void)configure(r);
	else if (drawn == 5 && !r->is_pushed)
		change_filters(r);
	else if (drawn == 2)
		pause_briefly(r);
	else if (drawn <= 4 && !r->is_pushed && r->start == FROM_FIRST)
		reset(r);
	else if (drawn <= 4 && r->is_pushed && r->acks != ACKS_NONE)
		client_disconnect(c);
	else
		(void)receive(r, false);
}

void
op_pull_reader(struct client *c, struct stream *s)
{
	static unsigned idle_count;

	if (idle_count < IDLERS)
		begin(&idlers[idle_count++], c, s);
	work(&puller, c, s);
}

void
op_push_reader(struct client *c, struct stream *s)
{
	work(&pusher, c, s);
}

/* ---- the end ---- */

/* Without acknowledgements a fault may lose deliveries. */
static bool
owes(const struct reader *r, const struct message *m)
{
	return (m->seq >= r->first_seq && m->seq < SEQS_MAX && !r->seen[m->seq] && (r->keys >> m->key & 1) != 0 &&
	    m->sent_at >= r->owes_since && (r->start != FROM_TIME || !is_troubled_since(r, WRONG_CLOCK, r->owes_since)) &&
	    (r->acks != ACKS_NONE || !is_troubled_since(r, LOSES_REPLIES, MAX(m->sent_at, r->began_at))));
}

static const char *
has_all(struct reader *r)
{
	int64_t deadline = now() + PROGRESS_NS;
	const struct reply *info;
	struct message *found;

	while (receive(r, true) > 0 && now() < deadline)
		continue;
	if (!succeeded(info = ask(r, "INFO", "")))
		return (text_of("the info of %s fails", r->name));
	if (reply_number(info, "num_pending") + reply_number(info, "num_ack_pending") > 0)
		return (text_of("%s does not finish: %s", r->name, info->packet->payload.p));
	for (const struct message *m = r->stream->history.messages; m != NULL; m = m->next)
		if (owes(r, m) && (!read_next(r->client, r->stream, m->seq, &found) || found == m))
			return (text_of("%s has not delivered m%u", r->name, m->number));
	r->stream = NULL;
	return (NULL);
}

const char *
readers_have_all(struct client *c, struct stream *s)
{
	const char *wrong = puller.stream == s ? has_all(&puller) : NULL;

	(void)c;
	for (struct reader *r = idlers; r < idlers + IDLERS && wrong == NULL; r++)
		wrong = r->stream == s ? has_all(r) : NULL;
	return (wrong == NULL && pusher.stream == s ? has_all(&pusher) : wrong);
}
