/*
 * Gets.  STREAM.MSG.GET is linearizable.  A direct get may show an earlier state, but only one, and
 * only a fault excuses one that is older than STALE_NS.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdlib.h>

#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

/* ---- linearizable gets ---- */

static bool
get_stored(struct client *c, struct stream *s, const char *body, struct stored *m)
{
	struct request *rq = api_send(c, s, "STREAM.MSG.GET", body);
	const struct reply *r = request_next(rq, PATIENCE_NS);

	*m = (struct stored){ .request = rq };
	if (succeeded(r) || (r != NULL && r->error == ERROR_NO_MESSAGE))
		judge_majority(rq, "a message, or its absence");
	if (r != NULL && r->error == ERROR_NO_MESSAGE)
		return (true);
	judge_error(r);
	if (succeeded(r))
		*m = stored_from_get(r);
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
	JUDGE(RULE_CORRUPT, s->name, seq < r->first_seq || seq > r->last_seq || (r->key != ANY_KEY && r->key != r->found->key),
	    "#%u shows m%u, which it did not ask for", r->request, r->found->number);
}

/* Fills in what the reply says, but leaves the range that was asked for.  false: it says nothing. */
static bool
get(struct client *c, struct stream *s, const char *body, struct reading *reading, struct stored *m)
{
	if (!get_stored(c, s, body, m))
		return (false);
	reading->request = m->request->number;
	reading->sent_at = m->request->sent_at;
	reading->stored_up_to = m->seq;
	if (m->seq != 0) {
		reading->found = stream_recognise(s, m);
		check_asked_for(s, reading, m->seq);
	}
	return (true);
}

bool
read_last(struct client *c, struct stream *s, uint32_t key, struct message **found)
{
	struct reading r = { .key = key, .last_seq = NO_SEQ, .is_last = true };

	if (!get(c, s, text_of("{\"last_by_subj\":\"%s\"}", stream_subject(s, key)), &r, &(struct stored){ 0 }))
		return (false);
	r.first_seq = r.stored_up_to + 1;
	history_add_reading(&s->history, &r);
	*found = r.found;
	return (true);
}

bool
read_next_stored(struct client *c, struct stream *s, uint64_t from_seq, struct message **found, struct stored *m)
{
	struct reading r = { .key = ANY_KEY, .first_seq = from_seq, .last_seq = NO_SEQ };

	if (!get(c, s, text_of("{\"seq\":%" PRIu64 ",\"next_by_subj\":\">\"}", from_seq), &r, m))
		return (false);
	r.last_seq = r.found == NULL ? NO_SEQ : r.stored_up_to - 1;
	if (s->origin == NULL)
		history_add_reading(&s->history, &r);
	*found = r.found;
	return (true);
}

bool
read_next(struct client *c, struct stream *s, uint64_t from_seq, struct message **found)
{
	return (read_next_stored(c, s, from_seq, found, &(struct stored){ 0 }));
}

void
read_seq(struct client *c, struct stream *s, uint64_t seq)
{
	struct reading r = { .key = ANY_KEY, .first_seq = seq, .last_seq = seq };

	if (!get(c, s, text_of("{\"seq\":%" PRIu64 "}", seq), &r, &(struct stored){ 0 }))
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
		(void)direct_message(rq->arg, r);
}

void
read_copies(struct client *c, struct stream *s, uint32_t key)
{
	for (unsigned i = 0; i < s->replicas && !s->lacks_direct; i++) {
		struct request *rq = api_send(c, s, "DIRECT.GET", json_of("{'last_by_subj':'%s'}", stream_subject(s, key)));

		rq->on_reply = take_sighting;
		rq->arg = s;
	}
}

/* A mirror keeps what its origin removes, and a status does not say which of the two has sent it. */
static void
record_direct_get(struct stream *s, const struct reply *r, struct reading seen)
{
	seen.may_be_stale = cluster.servers > 1 || s->mirror != NULL;
	history_add_reading(&s->history, &seen);
	if (!seen.may_be_stale)
		return;
	seen.sent_at -= STALE_NS;
	seen.has_excuse = is_troubled(s->history.scope, ALL_SERVERS, ANY_HARM, seen.sent_at, now());
	if (s->mirror != NULL && (!succeeded(r) || is_from_mirror(s, r))) {
		seen.rule = RULE_UNREADY;
		seen.stored_up_to = s->mirror->ready_seq;
	} else {
		seen.rule = RULE_STALE;
		seen.may_be_stale = false;
	}
	history_add_reading(&s->history, &seen);
}

void
read_direct(struct client *c, struct stream *s, uint32_t key, uint64_t seq)
{
	struct request *rq = api_send(c, s, "DIRECT.GET",
	    json_of("{'seq':%" PRIu64 ",'next_by_subj':'%s'}", seq, stream_subject(s, key)));
	struct reading gap = { .request = rq->number, .key = key, .first_seq = seq, .last_seq = NO_SEQ,
		.sent_at = rq->sent_at };
	const struct reply *r = request_next(rq, PATIENCE_NS);

	if (succeeded(r)) {
		gap.found = direct_message(s, r);
		check_asked_for(s, &gap, gap.found->seq);
		gap.stored_up_to = gap.last_seq = gap.found->seq - 1;
	} else if (r == NULL || r->status != STATUS_NOT_FOUND) {
		judge_error(r);
		return;
	}
	record_direct_get(s, r, gap);
}

static void
read_last_direct(struct client *c, struct stream *s, uint32_t key)
{
	struct request *rq = api_send(c, s, "DIRECT.GET", json_of("{'last_by_subj':'%s'}", stream_subject(s, key)));
	struct reading last = { .request = rq->number, .key = key, .last_seq = NO_SEQ, .is_last = true, .sent_at = rq->sent_at };
	const struct reply *r = request_next(rq, PATIENCE_NS);

	if (succeeded(r)) {
		last.found = direct_message(s, r);
		check_asked_for(s, &last, last.found->seq);
		last.stored_up_to = last.found->seq;
		last.first_seq = last.found->seq + 1;
	} else if (r == NULL || r->status != STATUS_NOT_FOUND) {
		judge_error(r);
		return;
	}
	record_direct_get(s, r, last);
}

void
op_direct_get(struct client *c, struct stream *s)
{
	uint32_t key = dice_percent(&c->dice, 35) ? ANY_KEY : dice_below(&c->dice, s->keys);

	if (key != ANY_KEY && dice_percent(&c->dice, 50))
		read_last_direct(c, s, key);
	else
		read_direct(c, s, key, choose_seq(c, s));
}

/* A state that has one message of a batch has had all of them.  A mirror copies them one by one. */
static uint64_t
end_of_batch(const struct stream *s, const struct message *m, const struct reply *r)
{
	if (is_from_mirror(s, r))
		return (m->seq);
	while (m->batch != NULL && m->next != NULL && m->next->batch == m->batch)
		m = m->next;
	return (m->seq);
}

/* After a wrong clock, times say nothing about sequences. */
static bool
has_ordered_times(const struct stream *s)
{
	return (!is_troubled(s->history.scope, 0, WRONG_CLOCK, 0, now()));
}

/* A message that a client has seen with its time; NULL. */
static const struct message *
choose_bound(struct client *c, const struct stream *s)
{
	const struct message *m = history_find(&s->history, choose_seq(c, s));

	return (m == NULL || m->time == 0 ? NULL : m);
}

void
op_get_by_time(struct client *c, struct stream *s)
{
	const struct message *from = choose_bound(c, s);
	struct reading r = { .key = ANY_KEY, .last_seq = NO_SEQ };
	struct stored m;

	if (from == NULL || !get(c, s, json_of("{'start_time':'%s'}", wall_text(from->time)), &r, &m) || !has_ordered_times(s))
		return;
	JUDGE(RULE_CORRUPT, s->name, m.seq != 0 && m.time < from->time, "#%u shows m%u, which is older than it asked for", r.request,
	    r.found->number);
	r.first_seq = from->seq;
	r.last_seq = m.seq == 0 ? NO_SEQ : m.seq - 1;
	history_add_reading(&s->history, &r);
}

static const char *
bound_text(const struct message *bound, bool by_time)
{
	if (bound == NULL)
		return ("");
	return (by_time ? text_of(",'up_to_time':'%s'", wall_text(bound->time + 1)) : text_of(",'up_to_seq':%" PRIu64, bound->seq));
}

/* With a bound, a later message may have replaced the last one below it. */
void
op_multi_get(struct client *c, struct stream *s)
{
	const struct message *m, *bound = dice_percent(&c->dice, 30) ? choose_bound(c, s) : NULL;
	bool by_time = dice_percent(&c->dice, 50) && !faults_include(SETS_CLOCK), complete = true;
	struct request *rq = api_send(c, s, "DIRECT.GET",
	    json_of("{'multi_last':['%s']%s}", stream_subject(s, ANY_KEY), bound_text(bound, by_time)));
	struct reading reading = { .request = rq->number, .rule = RULE_SNAPSHOT, .last_seq = bound == NULL ? NO_SEQ : bound->seq,
		.is_last = bound == NULL, .may_be_stale = true, .sent_at = rq->sent_at };
	uint64_t *lasts = allocate((s->keys + EXTRA_KEYS) * sizeof(*lasts));
	const struct reply *r;

	if (dice_percent(&c->dice, 50))
		(planned(FEATURE_BATCH) && dice_percent(&c->dice, 50) ? op_batch : op_publish)(c, s);
	while (succeeded(r = request_next(rq, PATIENCE_NS))) {
		const char *before = reply_header(r, "Nats-Last-Sequence");

		m = direct_message(s, r);
		if (bound != NULL)
			JUDGE(RULE_SNAPSHOT, s->name, by_time ? m->time > bound->time : m->seq > bound->seq,
			    "#%u shows m%u, which lies behind its bound", rq->number, m->number);
		/* A route that closes and opens again may lose some of the replies. */
		complete &= strcmp(before, text_of("%" PRIu64, reading.first_seq)) == 0;
		reading.first_seq = lasts[m->key] = m->seq;
		reading.stored_up_to = MAX(reading.stored_up_to, end_of_batch(s, m, r));
	}
	if (r != NULL && r->status != STATUS_END_OF_BATCH && r->status != STATUS_NOT_FOUND)
		judge_error(r);
	complete &= r != NULL && r->status == STATUS_END_OF_BATCH &&
	    strcmp(reply_header(r, "Nats-Last-Sequence"), text_of("%" PRIu64, reading.first_seq)) == 0;
	for (reading.key = 0; complete && reading.key < s->keys + EXTRA_KEYS; reading.key++) {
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
	struct reading gap = { .request = rq->number, .rule = RULE_OVERTAKEN, .key = ANY_KEY,
		.sent_at = rq->sent_at };
	const struct message *m;
	const struct reply *r;

	while (succeeded(r = request_next(rq, PATIENCE_NS))) {
		m = direct_message(s, r);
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
