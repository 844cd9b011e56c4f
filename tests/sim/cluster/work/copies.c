/*
 * Streams that hold copies of another's messages: dead letters, mirrors and sources.
 *
 * A source has no duplicate window here, so that no id hides a second copy.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/work.h"

#define NEARLY_READY 10u /* messages that a mirror may lack when it begins to answer */
#define FIRST_GETS 40u

static void
add_copy(const char *name, enum stream_kind kind, struct stream *origin)
{
	struct dice dice = dice_for(plan.seed, name, 0);
	struct stream basics = stream_basics(name, kind, &dice), *s = stream_add(&basics);

	stream_derive(s, origin);
	if (kind == MIRROR) {
		origin->mirror = s;
		s->is_private = dice_percent(&dice, 50); /* until mirror_join_late */
	}
	s->settings = text_of("'allow_rollup_hdrs':true,'allow_msg_ttl':true,%s", kind == MIRROR ?
	    text_of("'mirror':{'name':'%s'},'mirror_direct':%s", origin->name, s->is_private ? "true" : "false") :
	    text_of("'sources':[{'name':'%s','subject_transforms':[{'src':'%s.>','dest':'%s.>'}]}]",
	    origin->name, origin->prefix, s->prefix));
}

void
copies_add(void)
{
	struct dice dice = dice_for(plan.seed, "origins", 0);
	struct stream feed = stream_basics("FEED", QUEUE, &dice);

	feed.retention = "workqueue";
	if (planned(FEATURE_MIRROR))
		add_copy("MIRROR", MIRROR, stream_pick(&dice, LOG | BUCKET, 0));
	if (planned(FEATURE_SOURCE))
		add_copy("SOURCED", SOURCED, stream_pick(&dice, LOG | BUCKET, 0));
	if (planned(FEATURE_FEED))
		add_copy("FED", SOURCED, stream_add(&feed));
}

static void
read_origin(struct client *c, struct stream *mirror)
{
	for (unsigned i = 0; i < FIRST_GETS; i++) {
		read_direct(c, mirror->origin, ANY_KEY, 1 + dice_next(&c->dice) % (mirror->ready_seq + 1));
		fiber_sleep(dice_scale(&c->dice, 100 * NS_PER_US, 2 * MS));
	}
}

/* Applications go on reading the origin meanwhile. */
static void
join_late(struct stream *mirror)
{
	mirror->ready_seq = MAX(mirror->origin->highest_seq, NEARLY_READY) - NEARLY_READY;
	clients_start(read_origin, client_new("beside-mirror", mirror->account), mirror);
	stream_create(mirror);
	mirror->is_private = false;
}

/* In half of the runs it waits for the second call, when the faults are over. */
void
mirror_join_late(int64_t end)
{
	static unsigned calls;
	struct dice dice = dice_for(plan.seed, "late mirror", 0);

	if (calls++ == 0 && dice_percent(&dice, 50))
		return;
	EACH_STREAM(s)
		if (s->kind == MIRROR && s->is_private) {
			fiber_sleep(dice_between(&dice, 0, end - now()));
			join_late(s);
		}
}

/* Only its copy shows that a job may have left its queue, and not before its last delivery. */
static void
allow_removal(struct message *job, unsigned request)
{
	struct removal *r = history_add_removal(job->history, &(struct removal){ .request = request,
	    .key = job->key, .first_seq = job->seq, .last_seq = job->seq, .is_deferred = true });

	r->sent_at = MAX(job->sent_at, job->pulled_at);
}

/* A worker does not see a delivery that is lost. */
void
copy_seen(const struct stream *s, struct message *m, const struct stored *shown)
{
	enum rule rule = s->kind == LETTERS ? RULE_LETTER : RULE_COPY;
	const char *name = s->origin->name;

	JUDGE(rule, name, m->copy_seq != 0 && m->copy_seq != shown->seq, "m%u is in %s at %" PRIu64 " and at %" PRIu64, m->number,
	    s->name, m->copy_seq, shown->seq);
	JUDGE(RULE_TIME, s->name, m->copy_seq != 0 && m->copy_time != shown->time, "m%u has had the time %.9f, and #%u gives it %.9f",
	    m->number, seconds_of(m->copy_time), shown->request->number, seconds_of(shown->time));
	if (m->copy_seq != 0)
		return;
	if (s->kind == LETTERS)
		JUDGE_UNLESS(is_troubled(s->history.scope, s->origin->consumer->servers, LOSES_REPLIES,
		    MAX(m->sent_at, m->pulled_at), now()), rule, name, m->deliveries < MAX_DELIVER,
		    "m%u is a dead letter after %u deliveries", m->number, m->deliveries);
	if (s->origin->kind == QUEUE)
		allow_removal(m, shown->request->number);
	m->copy_seq = shown->seq;
	m->copy_time = shown->time;
}

/* What the copy has passed over must be gone from the origin.  The last message that it has; NULL. */
static const struct message *
read_copy(struct client *c, struct stream *s, uint64_t *next_seq)
{
	struct request *rq = api_send(c, s, "DIRECT.GET", GET_ALL);
	struct reading gap = { .request = rq->number, .rule = RULE_COPY, .key = ANY_KEY, .first_seq = s->read_up_to + 1,
		.may_be_stale = true, .sent_at = rq->sent_at };
	const struct message *m = NULL;
	const struct reply *r;
	uint64_t before = 0;

	while (succeeded(r = request_next(rq, PATIENCE_NS)) &&
	    strcmp(reply_header(r, "Nats-Last-Sequence"), text_of("%" PRIu64, before)) == 0) {
		const struct message *previous = m;

		m = direct_message(s, r);
		before = s->kind == MIRROR ? m->seq : m->copy_seq;
		JUDGE(RULE_COPY, s->name, previous != NULL && m->seq <= previous->seq, "m%u is copied after a later message", m->number);
		gap.stored_up_to = gap.last_seq = m->seq - 1;
		if (m->seq > gap.first_seq)
			history_add_reading(&s->origin->history, &gap);
		gap.first_seq = MAX(gap.first_seq, m->seq + 1);
	}
	*next_seq = gap.first_seq;
	return (m);
}

/* A source must keep its place although the messages that it has copied are gone. */
void
op_empty_copy(struct client *c, struct stream *s)
{
	uint64_t next_seq;
	const struct message *last = read_copy(c, s, &next_seq);

	if (last != NULL) {
		s->read_up_to = next_seq - 1;
		judge_error(api_ask(c, s, "STREAM.PURGE", json_of("{'seq':%" PRIu64 "}", last->copy_seq + 1)));
	}
	fiber_sleep(dice_between(&c->dice, 0, 2 * SECONDS));
}

/* What a source takes from a work queue between the backup and the deletion would be lost. */
void
copies_restore(void)
{
	EACH_STREAM(s)
		if (s->kind == SOURCED && s->origin->kind != QUEUE)
			(void)stream_restore_in_place(s);
}

/* A work queue ends up empty. */
const char *
copy_is_complete(struct client *c, struct stream *s)
{
	struct message *m;
	uint64_t next_seq;

	(void)read_copy(c, s, &next_seq);
	if (!read_next(c, s->origin, s->origin->kind == QUEUE ? 1 : next_seq, &m))
		return ("a get is not answered");
	return (m == NULL ? NULL : text_of("m%u still waits in %s", m->number, s->origin->name));
}
