/*
 * Streams that hold copies of another's messages: dead letters, mirrors and sources.
 *
 * A source has no duplicate window here, so that no id hides a second copy.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

static void
add_copy(const char *name, enum stream_kind kind, struct stream *origin)
{
	struct dice dice = dice_for(plan.seed, name, 0);
	struct stream basics = stream_basics(name, kind, &dice), *s = stream_add(&basics);

	s->origin = origin;
	s->account = origin->account;
	s->settings = text_of("'allow_rollup_hdrs':true,'allow_msg_ttl':true,%s", kind == MIRROR ?
	    text_of("'mirror':{'name':'%s'}", origin->name) :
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

/* Only its copy shows that a job may have left its queue, and not before its last delivery. */
static void
allow_removal(struct message *job, unsigned request)
{
	struct removal *r = history_add_removal(job->history, &(struct removal){ .request = request,
	    .key = job->key, .first_seq = job->seq, .last_seq = job->seq, .is_deferred = true });

	r->sent_at = MAX(job->sent_at, job->pulled_at);
	job->may_have_left = job->seq != 0;
}

void
copy_seen(const struct stream *s, struct message *m, uint64_t seq, unsigned request)
{
	const char *rule = s->kind == LETTERS ? "letter" : "copy";

	if (s->kind == MIRROR) {
		message_has_seq(m, seq, request);
		return;
	}
	if (m->copy_seq != 0 && m->copy_seq != seq)
		violation(rule, s->origin->name, "m%u is in %s at %" PRIu64 " and at %" PRIu64, m->number,
		    s->name, m->copy_seq, seq);
	if (m->refusals == m->attempts)
		violation("refused", s->origin->name, "m%u was refused, and is in %s", m->number, s->name);
	if (s->kind == LETTERS && m->deliveries < MAX_DELIVER && !faults_have_begun(INVISIBLE))
		violation(rule, s->origin->name, "m%u is a dead letter after %u deliveries", m->number,
		    m->deliveries);
	if (!m->may_have_left && s->origin->kind == QUEUE)
		allow_removal(m, request);
	m->copy_seq = seq;
}

/* What the copy has passed over must be gone from the origin.  A work queue ends up empty. */
const char *
copy_is_complete(struct client *c, struct stream *s)
{
	struct reading gap = { .rule = "copy", .key = ANY_KEY, .first_seq = 1, .may_be_stale = true };
	struct request *rq = api_send(c, s, "DIRECT.GET", GET_ALL);
	const struct reply *r;
	struct message *m;

	gap.request = rq->number;
	gap.sent_at = rq->sent_at;
	while (succeeded(r = request_next(rq, PATIENCE_NS)) && (m = direct_message(s, rq, r)) != NULL) {
		if (m->seq == 0 && s->origin->kind != QUEUE &&
		    !read_next(c, s->origin, gap.first_seq, &(struct message *){ NULL }))
			return ("a get is not answered");
		if (m->seq == 0)
			continue;
		if (m->seq < gap.first_seq)
			violation("copy", s->name, "m%u is copied after a later message", m->number);
		gap.stored_up_to = gap.last_seq = m->seq - 1;
		if (m->seq > gap.first_seq)
			history_add_reading(&s->origin->history, &gap);
		gap.first_seq = m->seq + 1;
	}
	if (!read_next(c, s->origin, s->origin->kind == QUEUE ? 1 : gap.first_seq, &m))
		return ("a get is not answered");
	return (m == NULL ? NULL : text_of("m%u still waits in %s", m->number, s->origin->name));
}
