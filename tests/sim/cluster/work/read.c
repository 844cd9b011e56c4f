/*
 * Gets.  STREAM.MSG.GET is linearizable; a direct get may show any earlier state, but only one.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/text/base64.h"
#include "tests/sim/cluster/work/work.h"

/* ---- which message a reply shows ---- */

static struct message *
message_with(struct str payload)
{
	struct str rest = payload, name = str_cut(&rest, '~');
	struct message *m;
	uint64_t number;
	char *expected;

	if (name.n < 2 || num_parse_u64((struct str){ name.p + 1, name.n - 1 }, 1, UINT32_MAX,
	    &number) != 0 || (m = message_numbered(number)) == NULL)
		return (NULL);
	expected = message_payload(m);
	if (!str_eq(payload, (struct str){ expected, m->bytes }))
		m = NULL;
	free(expected);
	return (m);
}

struct message *
stream_recognise(struct stream *s, const struct request *rq, const char *subject, uint64_t seq,
    struct str payload)
{
	struct message *m = message_with(payload);
	const struct stream *origin = s->origin != NULL ? s->origin : s;

	if (m == NULL || m->history != &origin->history || strcmp(subject,
	    stream_subject(s->kind == MIRROR ? origin : s, s->kind == LETTERS ? 0 : m->key)) != 0) {
		violation("corrupt", s->name,
		    "#%u shows at sequence %" PRIu64 " what nobody has published", rq->number, seq);
		return (NULL);
	}
	if (s->origin != NULL)
		copy_seen(s, m, seq, rq->number);
	else
		message_has_seq(m, seq, rq->number);
	s->highest_seq = MAX(s->highest_seq, seq);
	return (m);
}

struct message *
direct_message(struct stream *s, const struct request *rq, const struct reply *r)
{
	uint64_t seq = 0;

	(void)num_parse_u64(str_of(reply_header(r, "Nats-Sequence")), 1, UINT64_MAX, &seq);
	return (stream_recognise(s, rq, reply_header(r, "Nats-Subject"), seq, r->packet->payload));
}

/* ---- linearizable gets ---- */

static struct str
decoded(const char *base64)
{
	size_t room = strlen(base64);
	uint8_t *bytes = allocate(room + 1);
	size_t n = base64_decode_std(str_of(base64), bytes, room);

	return ((struct str){ (char *)bytes, n == SIZE_MAX ? 0 : n });
}

static bool
get_stored(struct client *c, struct stream *s, const char *body, struct stored *m)
{
	struct request *rq = api_send(c, s, "STREAM.MSG.GET", body);
	const struct reply *r = request_next(rq, PATIENCE_NS);

	*m = (struct stored){ .request = rq };
	if (r != NULL && r->error == ERROR_NO_MESSAGE)
		return (true);
	judge_error(s, r);
	if (succeeded(r))
		*m = (struct stored){ rq, reply_number(r, "message.seq"), reply_text(r, "message.subject"),
			reply_text(r, "message.time"), decoded(reply_text(r, "message.hdrs")),
			decoded(reply_text(r, "message.data")) };
	return (succeeded(r));
}

bool
read_stored(struct client *c, struct stream *s, uint64_t from_seq, struct stored *m)
{
	return (get_stored(c, s, json_of("{'seq':%" PRIu64 ",'next_by_subj':'>'}", from_seq), m));
}

/* The reading still has the key and the range that were asked for. */
static void
check_asked_for(const struct stream *s, const struct reading *r, uint64_t seq)
{
	if (seq < r->first_seq || seq > r->last_seq || (r->key != ANY_KEY && r->key != r->found->key))
		violation("corrupt", s->name, "#%u shows m%u, which it did not ask for", r->request,
		    r->found->number);
}

/* Fills in what the reply says, but leaves the range that was asked for.  false: it says nothing. */
static bool
get(struct client *c, struct stream *s, const char *body, struct reading *reading)
{
	struct stored m;

	if (!get_stored(c, s, body, &m))
		return (false);
	reading->request = m.request->number;
	reading->sent_at = m.request->sent_at;
	reading->stored_up_to = m.seq;
	if (m.seq == 0)
		return (true);
	if ((reading->found = stream_recognise(s, m.request, m.subject, m.seq, m.payload)) != NULL)
		check_asked_for(s, reading, m.seq);
	return (reading->found != NULL);
}

bool
read_last(struct client *c, struct stream *s, uint32_t key, struct message **found)
{
	struct reading r = { .key = key, .last_seq = NO_SEQ, .is_last = true };

	if (!get(c, s, text_of("{\"last_by_subj\":\"%s\"}", stream_subject(s, key)), &r))
		return (false);
	r.first_seq = r.stored_up_to + 1;
	history_add_reading(&s->history, &r);
	*found = r.found;
	return (true);
}

bool
read_next(struct client *c, struct stream *s, uint64_t from_seq, struct message **found)
{
	struct reading r = { .key = ANY_KEY, .first_seq = from_seq, .last_seq = NO_SEQ };

	if (!get(c, s, text_of("{\"seq\":%" PRIu64 ",\"next_by_subj\":\">\"}", from_seq), &r))
		return (false);
	r.last_seq = r.found == NULL ? NO_SEQ : r.stored_up_to - 1;
	if (s->origin == NULL)
		history_add_reading(&s->history, &r);
	*found = r.found;
	return (true);
}

void
read_seq(struct client *c, struct stream *s, uint64_t seq)
{
	struct reading r = { .key = ANY_KEY, .first_seq = seq, .last_seq = seq };

	if (!get(c, s, text_of("{\"seq\":%" PRIu64 "}", seq), &r))
		return;
	r.last_seq = r.found == NULL ? seq : 0;
	history_add_reading(&s->history, &r);
}

static uint64_t
choose_seq(struct client *c, const struct stream *s)
{
	int64_t newest = (int64_t)s->highest_seq + 1;

	return ((uint64_t)(newest + 1 - dice_scale(&c->dice, 1, newest)));
}

void
op_get(struct client *c, struct stream *s)
{
	uint64_t seq = choose_seq(c, s);
	struct message *found;

	if (dice_percent(&c->dice, 50))
		(void)read_next(c, s, seq, &found);
	else
		read_seq(c, s, seq);
}

void
op_get_last(struct client *c, struct stream *s)
{
	struct message *found;

	(void)read_last(c, s, dice_below(&c->dice, s->keys), &found);
}

void
op_flood(struct client *c, struct stream *s)
{
	for (int64_t n = dice_scale(&c->dice, 8, 128); n > 0; n--)
		(void)client_send(c, "flood", text_of("$JS.API.STREAM.INFO.%s", s->name), "",
		    STR(""));
}

/* ---- direct gets ---- */

static void
take_sighting(struct request *rq, const struct reply *r)
{
	if (succeeded(r))
		(void)direct_message(rq->arg, rq, r);
}

void
read_copies(struct client *c, struct stream *s, uint32_t key)
{
	for (unsigned i = 0; i < s->replicas; i++) {
		struct request *rq = api_send(c, s, "DIRECT.GET", json_of("{'last_by_subj':'%s'}", stream_subject(s, key)));

		rq->on_reply = take_sighting;
		rq->arg = s;
	}
}

/* A single server has no copy that could be behind. */
void
op_direct_get(struct client *c, struct stream *s)
{
	uint32_t key = dice_percent(&c->dice, 50) ? ANY_KEY : dice_below(&c->dice, s->keys);
	uint64_t seq = choose_seq(c, s);
	struct request *rq = api_send(c, s, "DIRECT.GET",
	    json_of("{'seq':%" PRIu64 ",'next_by_subj':'%s'}", seq, stream_subject(s, key)));
	struct reading gap = { .request = rq->number, .key = key, .first_seq = seq, .last_seq = NO_SEQ,
		.may_be_stale = cluster.servers > 1, .sent_at = rq->sent_at };
	const struct reply *r = request_next(rq, PATIENCE_NS);

	if (succeeded(r) && (gap.found = direct_message(s, rq, r)) != NULL) {
		check_asked_for(s, &gap, gap.found->seq);
		gap.stored_up_to = gap.last_seq = gap.found->seq - 1;
	} else if (r == NULL || r->status != STATUS_NOT_FOUND) {
		judge_error(s, r);
		return;
	}
	history_add_reading(&s->history, &gap);
}

/* A state that has one message of a batch has had all of them.  A mirror copies them one by one. */
static uint64_t
end_of_batch(const struct message *m, const struct reply *r)
{
	if (strcmp(reply_header(r, "Nats-Stream"), "MIRROR") == 0)
		return (m->seq);
	while (m->batch != NULL && m->next != NULL && m->next->batch == m->batch)
		m = m->next;
	return (m->seq);
}

void
op_multi_get(struct client *c, struct stream *s)
{
	struct request *rq = api_send(c, s, "DIRECT.GET",
	    text_of("{\"multi_last\":[\"%s\"]}", stream_subject(s, ANY_KEY)));
	struct reading reading = { .request = rq->number, .rule = "snapshot", .last_seq = NO_SEQ,
		.is_last = true, .may_be_stale = true, .sent_at = rq->sent_at };
	uint64_t *lasts = allocate((s->keys + 1) * sizeof(*lasts));
	const struct message *m;
	const struct reply *r;
	bool complete = true;

	if (dice_percent(&c->dice, 50))
		(planned(FEATURE_BATCH) && dice_percent(&c->dice, 50) ? op_batch : op_publish)(c,
		    s);
	while (succeeded(r = request_next(rq, PATIENCE_NS)) &&
	    (m = direct_message(s, rq, r)) != NULL) {
		const char *before = reply_header(r, "Nats-Last-Sequence");

		/* A route that closes and opens again may lose some of the replies. */
		complete &= strcmp(before, text_of("%" PRIu64, reading.first_seq)) == 0;
		reading.first_seq = lasts[m->key] = m->seq;
		reading.stored_up_to = MAX(reading.stored_up_to, end_of_batch(m, r));
	}
	complete &= r != NULL && r->status == STATUS_END_OF_BATCH &&
	    strcmp(reply_header(r, "Nats-Last-Sequence"),
	    text_of("%" PRIu64, reading.first_seq)) == 0;
	for (reading.key = 0; complete && reading.key < s->keys; reading.key++) {
		reading.first_seq = lasts[reading.key] + 1;
		history_add_reading(&s->history, &reading);
	}
	free(lasts);
}

/* The purge is recorded only after the read, which it must not overtake. */
void
op_read_and_purge(struct client *c, struct stream *s)
{
	struct request *rq = api_send(c, s, "DIRECT.GET", GET_ALL);
	struct request *purge = api_send(c, s, "STREAM.PURGE", "");
	struct reading gap = { .request = rq->number, .rule = "overtaken", .key = ANY_KEY,
		.sent_at = rq->sent_at };
	const struct message *m;
	const struct reply *r;

	while (succeeded(r = request_next(rq, PATIENCE_NS)) &&
	    (m = direct_message(s, rq, r)) != NULL) {
		gap.last_seq = m->seq - 1;
		history_add_reading(&s->history, &gap);
		gap.first_seq = m->seq + 1;
	}
	gap.last_seq = NO_SEQ;
	if (r != NULL && r->status == STATUS_END_OF_BATCH)
		history_add_reading(&s->history, &gap);
	fiber_sleep(NS_PER_US);
	(void)history_add_removal(&s->history, &(struct removal){ .request = purge->number,
	    .key = ANY_KEY, .last_seq = NO_SEQ, .is_deferred = true });
	(void)request_next(purge, PATIENCE_NS);
}
