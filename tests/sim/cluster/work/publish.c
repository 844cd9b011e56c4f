/*
 * Requests that change a stream.  Replies are recorded when they arrive, however late that is.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/cluster/work/work.h"

#define LARGE_BYTES (64 << 10) /* above it a message goes straight to its block file */
#define LONG_TTL_NS (86400 * SECONDS)
#define ATTEMPTS_MAX 3u
#define BURST_MAX 24

/* ---- messages ---- */

static uint32_t
choose_size(struct dice *dice)
{
	if (!planned(FEATURE_LARGE) || !dice_percent(dice, 6))
		return ((uint32_t)dice_scale(dice, 12, 2000));
	if (dice_percent(dice, 50))
		return ((uint32_t)dice_between(dice, LARGE_BYTES - 300, LARGE_BYTES + 100));
	return ((uint32_t)dice_between(dice, LARGE_BYTES, MESSAGE_BYTES_MAX));
}

static const char *
choose_headers(struct dice *dice)
{
	static const char *const lines[] = { "Colour: red\r\n", "Tag: a\r\nOther: b\r\nTag: c\r\n", "Empty: \r\n",
		"nats-msg-id: not-the-servers\r\n" };

	if (!dice_percent(dice, 40))
		return ("");
	if (dice_percent(dice, 20))
		return (text_of("Long: ~%.*d\r\n", (int)dice_scale(dice, 1, 600), 0));
	return (lines[dice_below(dice, sizeof(lines) / sizeof(lines[0]))]);
}

struct message
message_plain(struct client *c, uint32_t key)
{
	return ((struct message){ .key = key, .bytes = choose_size(&c->dice), .headers = choose_headers(&c->dice),
	    .expects_seq = NO_SEQ, .expects_key_seq = NO_SEQ });
}

struct message *
message_new(struct stream *s, struct message given)
{
	if (s->max_age_ns > 0)
		given.ttl_ns = s->max_age_ns;
	return (history_add_message(&s->history, &given));
}

static struct message
choose_message(struct client *c, const struct stream *s)
{
	struct message m = message_plain(c, choose_key(s, &c->dice));

	m.rolls_up = s->kind != QUEUE && m.key < s->keys && planned(FEATURE_ROLLUP) && dice_percent(&c->dice, 5);
	if (s->kind != QUEUE && planned(FEATURE_TTL) && dice_percent(&c->dice, 14))
		m.ttl_ns = dice_percent(&c->dice, 25) ? LONG_TTL_NS : dice_between(&c->dice, 1, TTL_MAX_NS / SECONDS) * SECONDS;
	return (m);
}

/* "m17~", and letters that depend on the number. */
char *
message_payload(const struct message *m)
{
	char *text = allocate(m->bytes);

	for (uint32_t i = (uint32_t)snprintf(text, m->bytes, "m%u~", m->number); i < m->bytes; i++)
		text[i] = (char)('a' + ((m->number + i) * 2654435761u >> 28));
	return (text);
}

static const char *
headers_of(const struct stream *s, const struct message *m)
{
	const char *h = m->headers;

	if (planned(FEATURE_IDS) && m->batch == NULL)
		h = text_of("%sNats-Msg-Id: m%u\r\n", h, m->number);
	if (m->rolls_up)
		h = text_of("%sNats-Rollup: sub\r\n", h);
	if (m->ttl_ns > 0 && s->max_age_ns == 0)
		h = text_of("%sNats-TTL: %" PRId64 "s\r\n", h, m->ttl_ns / SECONDS);
	if (m->expects_seq != NO_SEQ)
		h = text_of("%sNats-Expected-Last-Sequence: %" PRIu64 "\r\n", h, m->expects_seq);
	if (m->expects_key_seq != NO_SEQ)
		h = text_of("%sNats-Expected-Last-Subject-Sequence: %" PRIu64 "\r\n", h,
		    m->expects_key_seq);
	return (h);
}

/* ---- replies ---- */

static bool
js_has_crashed_since(int64_t time)
{
	for (unsigned i = 0; i < cluster.servers; i++)
		if (servers[i].programs[JS].crashed_at >= time)
			return (true);
	return (false);
}

/* A duplicate's acknowledgement confirms no change. */
static void
check_confirmed_once(const struct request *rq)
{
	unsigned count = 0;

	for (const struct reply *r = rq->first; r != NULL; r = r->next)
		count += succeeded(r) && r->json != NULL && reply_member(r, "duplicate") == NULL;
	JUDGE_UNLESS(js_has_crashed_since(rq->sent_at), RULE_ANSWERED,
	    rq->topic, count > 1, "#%u, sent at %.6f, is confirmed a second time", rq->number, seconds_of(rq->sent_at));
}

/*
 * Any server may say that it knows no leader, while the leader serves the request.  An erasure that
 * fails says whether it has removed its message.
 */
static bool
is_refusal(const struct request *rq, const struct reply *r)
{
	return (r == rq->first && r->error != 0 && r->error != ERROR_UNAVAILABLE &&
	    strstr(reply_text(r, "error.description"), "removed but not yet erased") == NULL);
}

/* The refusal names the last sequence, which must not be the expected one. */
static bool
may_be_wrong(const struct message *m, const struct reply *r)
{
	uint64_t expected = MIN(m->expects_seq, m->expects_key_seq);

	return (expected != NO_SEQ && strcmp(reply_text(r, "error.description"),
	    text_of("wrong last sequence: %" PRIu64, expected)) != 0);
}

/* The model judges such a refusal. */
static bool
note_exceeded_limit(struct message *m, const struct reply *r)
{
	static const char *const texts[] = { [MAX_MESSAGES] = "maximum messages exceeded", [MAX_BYTES] = "maximum bytes exceeded",
		[MAX_PER_KEY] = "maximum messages per subject exceeded" };

	for (enum limit limit = MAX_MESSAGES; limit <= MAX_PER_KEY && r->error == ERROR_STORE_FAILED; limit++)
		if (strcmp(reply_text(r, "error.description"), texts[limit]) == 0) {
			m->exceeds = limit;
			m->exceeds_at = now();
			return (true);
		}
	return (false);
}

/* A leader whose peers have shut down refuses without asking them; none of them can store the message.  Nor can a single
 * one that has started again since the leader was cut off, and of which the leader therefore knows nothing. */
static bool
has_running_peer(const struct server *via)
{
	unsigned unheard = 0;

	for (const struct server *s = servers; s < servers + cluster.servers; s++)
		if (s != via && s->programs[JS].state == PROGRAM_UP &&
		    (s->programs[JS].started_at < router_cut_off_since(via->index) || ++unheard > 1))
			return (true);
	return (false);
}

static void
take_acknowledgement(struct request *rq, const struct reply *r)
{
	struct message *m = rq->arg;

	check_confirmed_once(rq);
	if (succeeded(r) && reply_number(r, "seq") != 0)
		message_has_seq(m, reply_number(r, "seq"), rq->number);
	if (!note_exceeded_limit(m, r) && (r->error != ERROR_WRONG_SEQUENCE || !may_be_wrong(m, r)))
		judge_error(r);
	if ((r->error == ERROR_WRONG_SEQUENCE && has_running_peer(rq->via)) ||
	    (succeeded(r) && reply_member(r, "duplicate") == NULL))
		judge_majority(rq, succeeded(r) ? "an acknowledgement" : "a refusal of its expected sequence");
	if (!is_refusal(rq, r))
		return;
	for (struct message *x = m->batch; x != NULL && x != m; x = x->next)
		x->refusals++;
	m->refusals++;
}

void
judge_late_success(struct request *rq, const struct reply *r)
{
	if (is_refusal(rq, rq->first))
		JUDGE(RULE_LATE, rq->topic, succeeded(r), "#%u was refused, and now succeeds", rq->number);
}

static void
take_removal_answer(struct request *rq, const struct reply *r)
{
	struct removal *removal = rq->arg;

	check_confirmed_once(rq);
	judge_late_success(rq, r);
	if (removal->outcome != UNANSWERED || (!succeeded(r) && !is_refusal(rq, r)))
		return;
	removal->outcome = succeeded(r) ? SUCCEEDED : REFUSED;
	removal->answered_at = now();
}

void
removal_follow(struct request *rq, struct removal *removal)
{
	removal->request = rq->number;
	rq->on_reply = take_removal_answer;
	rq->arg = removal;
}

/* ---- publishing ---- */

static struct request *
send_message(struct client *c, const struct stream *s, struct message *m, const char *more_headers)
{
	char *payload = message_payload(m);
	struct stored sent = { .subject = stream_subject(s, m->key), .payload = { payload, m->bytes } };
	struct request *rq;

	if (m->attempts++ == 0)
		m->headers = text_of("%s%s", headers_of(s, m), more_headers);
	sent.headers = m->headers;
	m->size = (uint32_t)stored_size(s, &sent);
	rq = client_send(c, s->name, sent.subject, sent.headers, sent.payload);
	free(payload);
	rq->on_reply = take_acknowledgement;
	rq->arg = m;
	return (rq);
}

static bool
await_acknowledgement(struct stream *s, struct request *rq)
{
	const struct reply *r = request_next(rq, PATIENCE_NS);

	if (succeeded(r))
		s->highest_seq = MAX(s->highest_seq, reply_number(r, "seq"));
	return (succeeded(r));
}

/* A restart forgets the id of an erased message, so one that may be erased is sent only once. */
static bool
may_repeat(const struct message *m)
{
	return (planned(FEATURE_IDS) && (!planned(FEATURE_DELETE) || m->number % 4 != 0));
}

bool
publish(struct client *c, struct stream *s, struct message *m)
{
	for (unsigned attempt = 1;; attempt++) {
		struct request *rq = send_message(c, s, m, "");

		if (await_acknowledgement(s, rq))
			return (true);
		if (!may_repeat(m) || attempt == ATTEMPTS_MAX || rq->replies > 0)
			return (false);
	}
}

void
publish_begin(struct client *c, struct stream *s, uint32_t key)
{
	(void)send_message(c, s, message_new(s, message_plain(c, key)), "");
}

void
op_publish(struct client *c, struct stream *s)
{
	(void)publish(c, s, message_new(s, choose_message(c, s)));
}

void
op_burst(struct client *c, struct stream *s)
{
	struct request *last = NULL;

	for (int64_t n = dice_scale(&c->dice, 2, BURST_MAX); last == NULL || n > 0; n--)
		last = send_message(c, s, message_new(s, choose_message(c, s)), "");
	(void)await_acknowledgement(s, last);
}

void
op_repeat(struct client *c, struct stream *s)
{
	struct message *m = history_find(&s->history,
	    1 + dice_next(&c->dice) % (s->highest_seq + 1));

	if (m != NULL && may_repeat(m) && m->batch == NULL)
		(void)publish(c, s, m);
}

void
op_append(struct client *c, struct stream *s)
{
	struct message m = choose_message(c, s);

	m.expects_seq = s->highest_seq;
	(void)publish(c, s, message_new(s, m));
}

/* Without the reading it is the creation of a key, as for a lock. */
void
op_compare_and_set(struct client *c, struct stream *s)
{
	struct message m = choose_message(c, s), *last = NULL;

	m.key %= s->keys;
	if (dice_percent(&c->dice, 60) && !read_last(c, s, m.key, &last))
		return;
	m.expects_key_seq = last == NULL ? 0 : last->seq;
	(void)publish(c, s, message_new(s, m));
}

/* Only the reply to the commit says anything of the messages.  A deliberate gap must refuse them all. */
void
op_batch(struct client *c, struct stream *s)
{
	unsigned count = (unsigned)dice_between(&c->dice, 2, MAX(2, MIN(s->keys, BURST_MAX)));
	unsigned gap_behind = dice_percent(&c->dice, 15) ? 1 + dice_below(&c->dice, count - 1) : count;
	struct message *first = NULL;

	for (unsigned i = 1; i <= count; i++) {
		struct message *m = message_new(s, message_plain(c, i % s->keys));
		struct request *rq;

		m->batch = first = first == NULL ? m : first;
		m->refusals = gap_behind < count;
		rq = send_message(c, s, m,
		    text_of("Nats-Batch-Id: b%u\r\nNats-Batch-Sequence: %u\r\n%s", first->number,
		    i + (i > gap_behind), i == count ? "Nats-Batch-Commit: 1\r\n" : ""));
		if (i < count || gap_behind < count)
			rq->on_reply = NULL;
		if (i == count)
			(void)await_acknowledgement(s, rq);
	}
}

/* The last reply to a fast batch that tolerates no gap says how many of its messages are stored. */
static void
take_fast_reply(struct request *rq, const struct reply *r)
{
	struct message *m = rq->arg;
	uint64_t count = reply_number(r, "count");

	if (!succeeded(r) || count == 0)
		return;
	for (; count > 1 && m->next != NULL; count--, m = m->next)
		m->stored_before = m->next;
	message_has_seq(m, reply_number(r, "seq"), rq->number);
}

/* The messages behind a deliberate gap must be refused. */
void
op_fast_batch(struct client *c, struct stream *s)
{
	enum { START, APPEND, COMMIT };
	unsigned count = (unsigned)dice_scale(&c->dice, 2, BURST_MAX), flow = 1 + dice_below(&c->dice, 8);
	unsigned gap_behind = dice_percent(&c->dice, 20) ? 1 + dice_below(&c->dice, count) : count;
	struct message *first = NULL;

	for (unsigned i = 1; i <= count; i++) {
		struct message *m = message_new(s, message_plain(c, i % s->keys));
		struct request *rq = send_message(c, s, m, "");

		rq->arg = first = first == NULL ? m : first;
		rq->on_reply = take_fast_reply;
		m->refusals = i > gap_behind;
		request_extend_inbox(rq, text_of("f%u.%u.fail.%u.%d.$FI", first->number, flow,
		    i + (i > gap_behind), i == 1 ? START : i == count ? COMMIT : APPEND));
		if (i == count)
			(void)request_next(rq, PATIENCE_NS);
	}
}

/* ---- removing ---- */

/* As in nats-server, an erasure says so in other words. */
static bool
finds_no_message(const struct reply *r)
{
	const char *text = reply_text(r, "error.description");

	return (r->error == ERROR_NO_SEQUENCE || strcmp(text, "no message found") == 0 || strcmp(text, "stream store EOF") == 0);
}

static bool
remove_messages(struct client *c, struct stream *s, const char *operation, const char *body,
    const struct removal *removal)
{
	struct request *rq = api_send(c, s, operation, body);

	removal_follow(rq, history_add_removal(&s->history, removal));
	(void)request_next(rq, PATIENCE_NS);
	if (!removal->is_exact || (rq->first != NULL && !finds_no_message(rq->first)))
		judge_error(rq->first);
	return (succeeded(rq->first));
}

bool
make_room(struct client *c, struct stream *s, const struct message *refused)
{
	struct removal r = { .key = refused->key, .last_seq = NO_SEQ };
	const char *body = json_of("{'filter':'%s'}", stream_subject(s, refused->key));
	struct message *oldest;

	if (refused->exceeds != MAX_PER_KEY) {
		if (!read_next(c, s, 1, &oldest))
			return (false);
		if (oldest == NULL)
			return (true);
		r = (struct removal){ .key = ANY_KEY, .last_seq = oldest->seq };
		body = json_of("{'seq':%" PRIu64 "}", oldest->seq + 1);
	}
	return (remove_messages(c, s, "STREAM.PURGE", body, &r));
}

void
op_purge(struct client *c, struct stream *s)
{
	struct removal r = { .key = ANY_KEY, .last_seq = NO_SEQ };
	unsigned bound = dice_below(&c->dice, 3);
	const char *filter = "";

	if (dice_percent(&c->dice, 60)) {
		r.key = dice_below(&c->dice, s->keys);
		filter = stream_subject(s, r.key);
	}
	if (bound == 1)
		r.keep = (unsigned)dice_scale(&c->dice, 1, 20);
	if (bound == 2)
		r.last_seq = 1 + dice_next(&c->dice) % (s->highest_seq + 1);
	(void)remove_messages(c, s, "STREAM.PURGE",
	    text_of("{\"filter\":\"%s\",\"keep\":%u,\"seq\":%" PRIu64 "}", filter, r.keep,
	    r.last_seq + 1), &r);
}

/* Now and then it names a message that is still to come, and is refused. */
void
op_delete(struct client *c, struct stream *s)
{
	uint64_t seq = s->highest_seq + 1 - (uint64_t)dice_scale(&c->dice, 1, 64);
	const struct message *m = NULL;
	bool erases = dice_percent(&c->dice, 30);

	if (dice_percent(&c->dice, 15))
		seq = s->highest_seq + 1;
	else if (seq == 0 || (m = history_find(&s->history, seq)) == NULL)
		return;
	if (planned(FEATURE_IDS))
		erases = m != NULL && !may_repeat(m);
	(void)remove_messages(c, s, "STREAM.MSG.DELETE", text_of("{\"seq\":%" PRIu64 ",\"no_erase\":%s}", seq, erases ? "false" : "true"),
	    &(struct removal){ .key = ANY_KEY, .first_seq = seq, .last_seq = seq,
	    .is_exact = true, .erases = erases });
}
