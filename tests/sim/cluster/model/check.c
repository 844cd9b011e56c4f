/*
 * The check of a whole history: first the bounds of each message's life, then each reading.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/model/consumer.h"

#define EXPIRY_SLACK_NS (1500 * MS)
#define CLOCK_ERROR_MAX_NS (20000 * SECONDS) /* of all faults together */

/* NOLINTNEXTLINE(bugprone-macro-parentheses): m is a name that it declares */
#define EACH_MESSAGE(m, h) for (struct message *m = (h)->messages; (m) != NULL; (m) = (m)->next)

static const char *
describe(const struct message *m)
{
	return (text_of("m%u (key %" PRIu32 ", sequence %" PRIu64 ", sent at %.6f, stored by %.6f)",
	    m->number, m->key, m->seq, seconds_of(m->sent_at), seconds_of(m->stored_by)));
}

static bool
has_key(const struct message *m, uint32_t key)
{
	return (key == ANY_KEY || m->key == key);
}

static bool
is_refused(const struct message *m)
{
	return (m->refusals == m->attempts);
}

static bool
may_follow(const struct message *later, const struct message *m)
{
	if (later->seq != 0 && m->seq != 0)
		return (later->seq > m->seq);
	return (later != m && !is_refused(later) && later->stored_by > m->sent_at);
}

static bool
follows(const struct message *later, const struct message *m)
{
	return (m->seq != 0 && later->seq > m->seq);
}

/* A direct get that is judged against a bound on its age proves nothing about other readings. */
static bool
is_linearizable(const struct reading *r)
{
	return (!r->may_be_stale && !r->has_excuse && r->rule != RULE_STALE);
}

/* ---- when a message was there ---- */

static void
derive_presence(struct history *h)
{
	EACH_MESSAGE(m, h)
		EACH_MESSAGE(later, h)
			if (follows(later, m))
				m->stored_by = MIN(m->stored_by, later->stored_by);
	for (const struct reading *r = h->readings; r != NULL; r = r->next)
		if (r->found != NULL && is_linearizable(r))
			r->found->present_at = MAX(r->found->present_at, r->sent_at);
}

/* ---- when a message may first have been removed ---- */

/* When n messages of that key had been sent that may follow m. */
static int64_t
followed_at(const struct message *m, uint32_t key, unsigned n)
{
	EACH_MESSAGE(later, m->history)
		if (has_key(later, key) && may_follow(later, m) && --n == 0)
			return (later->sent_at);
	return (NEVER);
}

/* When so many bytes had been sent that may follow m that the stream cannot hold them all with it. */
static int64_t
displaced_at(const struct message *m)
{
	uint64_t bytes = m->size;

	EACH_MESSAGE(later, m->history)
		if (may_follow(later, m) && (bytes += later->size) > m->history->max_bytes)
			return (later->sent_at);
	return (NEVER);
}

static bool
covers(const struct removal *r, const struct message *m)
{
	return (has_key(m, r->key) && m->seq >= r->first_seq && m->seq <= r->last_seq);
}

static int64_t
removable_by(const struct removal *r, const struct message *m)
{
	bool may_cover = m->seq != 0 ? covers(r, m) :
	    has_key(m, r->key) && (r->first_seq == 0 || history_find(m->history, r->first_seq) == NULL);
	int64_t time = MAX(r->sent_at, m->sent_at);

	if (r->outcome == REFUSED || !may_cover)
		return (NEVER);
	if (r->keep > 0)
		time = MAX(time, followed_at(m, r->key, r->keep));
	return (r->is_deferred || MAX(time, m->present_at) < r->answered_at ? time : NEVER);
}

static void
derive_removable(struct message *m)
{
	const struct history *h = m->history;

	m->removable_at = m->replaceable_at = m->gone_by = NEVER;
	if (m->ttl_ns > 0)
		m->removable_at = MIN(m->sent_at + m->ttl_ns,
		    MAX(m->sent_at + m->ttl_ns - CLOCK_ERROR_MAX_NS, first_trouble(h->scope, 0, WRONG_CLOCK, m->sent_at)));
	if (h->may_evict_early)
		m->removable_at = MIN(m->removable_at, first_trouble(h->scope, 0, CAUSES_EVICTIONS, m->sent_at));
	if (h->max_messages > 0 && h->discard == DISCARD_OLD)
		m->removable_at = MIN(m->removable_at, followed_at(m, ANY_KEY, h->max_messages));
	if (h->max_bytes > 0 && h->discard == DISCARD_OLD)
		m->removable_at = MIN(m->removable_at, displaced_at(m));
	m->expirable_at = m->removable_at;
	for (const struct removal *r = h->removals; r != NULL; r = r->next)
		m->removable_at = MIN(m->removable_at, removable_by(r, m));
	if (h->max_per_key > 0 && h->discard != DISCARD_NEW_PER_KEY)
		m->replaceable_at = followed_at(m, m->key, h->max_per_key);
	EACH_MESSAGE(later, h)
		if (later->rolls_up && later->key == m->key && may_follow(later, m))
			m->replaceable_at = MIN(m->replaceable_at, later->sent_at);
}

/* ---- when it must have been ---- */

static void
gone_by(struct message *m, int64_t time, const char *why, unsigned number)
{
	if (time >= m->gone_by)
		return;
	m->gone_by = time;
	m->why_gone = text_of("%s%u", why, number);
}

/* While an eviction waits for an unreadable block, acknowledgements can bring the stream back within its limit. */
static bool
may_be_spared(const struct history *h, int64_t due_at, int64_t room_at)
{
	return (h->removes_acknowledged && is_troubled(h->scope, 0, BLOCKS_REMOVALS, due_at, due_at) &&
	    is_troubled(h->scope, 0, BLOCKS_REMOVALS, room_at, room_at));
}

/* Under any discard policy, m is gone once n later messages are there at the same time.  That is when the one with the
 * highest sequence is stored, unless another may have been removed by then.  They are listed in the order of sending. */
static void
apply_limit(struct message *m, uint32_t key, unsigned n)
{
	int64_t all_stored = 0, first_removable = NEVER;
	const struct message *highest = NULL;

	EACH_MESSAGE(later, m->history) {
		const struct message *lower = later;

		if (!has_key(later, key) || !follows(later, m))
			continue;
		if (highest == NULL || follows(later, highest)) {
			lower = highest;
			highest = later;
		}
		if (lower != NULL)
			first_removable = MIN(first_removable, MIN(lower->removable_at, key == ANY_KEY ? lower->replaceable_at : NEVER));
		all_stored = MAX(all_stored, later->stored_by);
		if (--n == 0) {
			if (all_stored < first_removable && !may_be_spared(m->history, all_stored, first_removable))
				gone_by(m, all_stored, "the limit, after m", later->number);
			return;
		}
	}
}

/* Whether as many later messages as the purge keeps were there all the while. */
static bool
exceeds_keep(const struct removal *r, const struct message *m)
{
	unsigned count = 0;

	for (const struct message *x = m->history->messages; x != NULL && count < r->keep; x = x->next)
		count += has_key(x, r->key) && follows(x, m) && x->stored_by < r->sent_at &&
		    MIN(x->removable_at, x->replaceable_at) > r->answered_at;
	return (count == r->keep);
}

static void
apply_removals(struct message *m)
{
	const struct removal *exact = NULL;

	for (const struct removal *r = m->history->removals; r != NULL; r = r->next) {
		if (r->outcome != SUCCEEDED || r->is_deferred || !covers(r, m) || !exceeds_keep(r, m))
			continue;
		if (r->is_exact) {
			JUDGE(RULE_TWICE, m->history->name, exact != NULL, "#%u and #%u have both removed %s", r->request,
			    exact->request, describe(m));
			exact = r;
		}
		if (r->is_exact || m->stored_by < r->sent_at)
			gone_by(m, r->answered_at, "request #", r->request);
	}
}

/* It needs EXPIRY_SLACK_NS without trouble.  A wrong clock may have given it a time in the future. */
static int64_t
expired_by(const struct message *m)
{
	const struct scope *scope = m->history->scope;
	int64_t due = m->stored_by + m->ttl_ns, healed;

	while ((healed = last_trouble(scope, 0, ANY_HARM, due + EXPIRY_SLACK_NS)) > due) {
		if (healed == NEVER)
			return (NEVER);
		due = healed;
	}
	return (is_troubled(scope, 0, WRONG_CLOCK, m->sent_at, due + EXPIRY_SLACK_NS) ? NEVER : due + EXPIRY_SLACK_NS);
}

static void
derive_gone(struct message *m)
{
	const struct history *h = m->history;

	apply_removals(m);
	if (h->max_messages > 0)
		apply_limit(m, ANY_KEY, h->max_messages);
	if (h->max_per_key > 0)
		apply_limit(m, m->key, h->max_per_key);
	EACH_MESSAGE(later, h)
		if (later->rolls_up && later->key == m->key && follows(later, m))
			gone_by(m, later->stored_by, "the roll-up m", later->number);
	if (m->ttl_ns > 0)
		gone_by(m, expired_by(m), "the age of m", m->number);
}

/* ---- readings ---- */

static bool
is_missing(const struct reading *r, const struct message *m)
{
	return (m->seq != 0 && has_key(m, r->key) && m->seq >= r->first_seq &&
	    m->seq <= r->last_seq && (m->seq <= r->stored_up_to ||
	    (!r->may_be_stale && m->stored_by < r->sent_at)));
}

/* Replacing a message leaves a later one, so a key loses its last one only by a removal. */
static bool
may_have_lost_its_end(const struct reading *r, const struct message *m)
{
	EACH_MESSAGE(x, m->history)
		if (x->key == m->key && (x == m || may_follow(x, m)) && x->seq <= r->last_seq &&
		    x->removable_at < r->answered_at)
			return (true);
	return (false);
}

/* The removal that alone can have taken the message by then; NULL. */
static const struct removal *
only_remover(const struct message *m, int64_t time)
{
	const struct removal *only = NULL;
	unsigned count = 0;

	for (const struct removal *r = m->history->removals; r != NULL; r = r->next)
		if (removable_by(r, m) <= time) {
			only = r;
			count++;
		}
	return (count == 1 && MIN(m->expirable_at, m->replaceable_at) > time ? only : NULL);
}

static void
learn_absence(struct message *m, const struct reading *r, const char *who)
{
	const struct removal *remover;

	if (!is_linearizable(r) || r->answered_at >= m->gone_by)
		return;
	gone_by(m, r->answered_at, text_of("being missed by %s", who), r->request);
	if ((remover = only_remover(m, r->answered_at)) != NULL)
		EACH_MESSAGE(x, m->history)
			if (follows(m, x) && covers(remover, x))
				gone_by(x, r->answered_at, "the visible effect of request #", remover->request);
}

static bool
may_be_erased_in_transfer(const struct reading *backup, const struct message *m)
{
	for (const struct removal *r = m->history->removals; r != NULL && backup->transfer_end != 0; r = r->next)
		if (r->erases && removable_by(r, m) <= backup->transfer_end)
			return (true);
	return (false);
}

static void
check_missing(struct history *h, const struct reading *r, const char *who)
{
	const struct message *lost = NULL;

	EACH_MESSAGE(m, h) {
		if (!is_missing(r, m) || may_be_erased_in_transfer(r, m))
			continue;
		if (r->is_last ? !may_have_lost_its_end(r, m) : MIN(m->removable_at, m->replaceable_at) > r->answered_at) {
			lost = m;
			break;
		}
		learn_absence(m, r, who);
	}
	JUDGE_UNLESS(r->has_excuse, r->rule != RULE_NONE ? r->rule : RULE_LOST, h->name, lost != NULL,
	    "%s%u, from %.6f to %.6f, misses %s, which nothing may have removed", who, r->request, seconds_of(r->sent_at),
	    seconds_of(r->answered_at), describe(lost));
}

static void
check_found(const struct history *h, const struct reading *r, const char *who)
{
	const struct message *m = r->found;

	if (m != NULL && !r->may_be_stale)
		JUDGE_UNLESS(r->has_excuse, r->rule != RULE_NONE ? r->rule : RULE_RETURNED, h->name, m->gone_by < r->sent_at,
		    "%s%u, sent at %.6f, finds %s, which was gone by %.6f through %s", who, r->request,
		    seconds_of(r->sent_at), describe(m), seconds_of(m->gone_by), m->why_gone);
}

/* ---- stored messages ---- */

/* Storing it was also a reading of its key. */
static void
check_expectations(struct message *m)
{
	struct reading r = { .request = m->number, .rule = RULE_EXPECTATION, .key = m->key,
		.first_seq = m->expects_key_seq + 1, .last_seq = m->seq - 1, .is_last = true,
		.stored_up_to = m->seq, .sent_at = m->sent_at, .answered_at = m->stored_by };

	if (m->expects_seq != NO_SEQ)
		JUDGE(RULE_EXPECTATION, m->history->name, m->seq != m->expects_seq + 1, "%s was to follow sequence %" PRIu64,
		    describe(m), m->expects_seq);
	if (m->expects_key_seq == NO_SEQ)
		return;
	if (m->expects_key_seq != 0)
		r.found = history_find(m->history, m->expects_key_seq);
	check_missing(m->history, &r, "the expectation of m");
	check_found(m->history, &r, "the expectation of m");
}

static void
check_stored(struct message *m)
{
	const struct history *h = m->history;
	const struct message *overtaken = NULL;

	JUDGE(RULE_REFUSED, h->name, is_refused(m), "%s was refused", describe(m));
	EACH_MESSAGE(later, h)
		if (follows(later, m) && later->stored_by < m->sent_at)
			overtaken = later;
	JUDGE(RULE_SEQUENCE, h->name, overtaken != NULL, "%s is ordered before %s", describe(m), describe(overtaken));
	if (m->time != 0)
		JUDGE_UNLESS(is_troubled(h->scope, 0, WRONG_CLOCK, m->sent_at, m->stored_by), RULE_TIME, h->name,
		    m->time < m->sent_at || m->time > m->stored_by, "%s has the time %.6f", describe(m), seconds_of(m->time));
	check_expectations(m);
}

/* A fast batch confirms its messages without their sequences. */
static void
check_fast_batch(const struct message *m, bool is_complete)
{
	const char *name = m->history->name;

	JUDGE(RULE_REFUSED, name, is_refused(m), "%s is confirmed behind a gap", describe(m));
	JUDGE(RULE_SEQUENCE, name, follows(m, m->stored_before), "%s is out of its batch's order", describe(m));
	JUDGE(RULE_LOST, name, is_complete && m->seq == 0 && MIN(m->removable_at, m->replaceable_at) == NEVER,
	    "%s was confirmed with its batch", describe(m));
}

/* ---- refused messages ---- */

static bool
may_exceed(const struct message *m)
{
	const struct history *h = m->history;
	uint64_t count = 1, of_key = 1, bytes = m->size;

	EACH_MESSAGE(x, h) {
		bool is_beside = x->batch != NULL && x->batch == m->batch;

		if (x->sent_at > m->exceeds_at || x->gone_by < m->sent_at || (is_refused(x) && !is_beside))
			continue;
		count++;
		of_key += x->key == m->key;
		bytes += x->size;
	}
	if (m->exceeds == MAX_PER_KEY)
		return (h->discard == DISCARD_NEW_PER_KEY && (of_key > h->max_per_key || m->batch != NULL));
	if (m->exceeds == MAX_BYTES)
		return (h->discard != DISCARD_OLD && h->max_bytes > 0 && bytes > h->max_bytes);
	return (h->discard != DISCARD_OLD && h->max_messages > 0 && count > h->max_messages);
}

/* A message whose removal has to wait for the disk still counts. */
static void
check_exceeding(const struct message *m)
{
	JUDGE_UNLESS(is_troubled(m->history->scope, 0, CAUSES_ERRORS, m->sent_at, m->exceeds_at), RULE_DECLINED, m->history->name,
	    !may_exceed(m), "%s is refused at %.6f for a limit that it cannot exceed", describe(m), seconds_of(m->exceeds_at));
}

void
history_check(struct history *h, bool is_complete)
{
	derive_presence(h);
	EACH_MESSAGE(m, h)
		derive_removable(m);
	EACH_MESSAGE(m, h)
		if (m->seq != 0)
			derive_gone(m);
	for (const struct reading *r = h->readings; r != NULL; r = r->next)
		check_missing(h, r, "#");
	EACH_MESSAGE(m, h)
		if (m->seq != 0)
			check_stored(m);
	EACH_MESSAGE(m, h)
		if (m->stored_before != NULL)
			check_fast_batch(m, is_complete);
	EACH_MESSAGE(m, h)
		if (m->exceeds != NO_LIMIT)
			check_exceeding(m);
	for (const struct reading *r = h->readings; r != NULL; r = r->next)
		check_found(h, r, "#");
	for (const struct consumer *c = h->consumers; c != NULL; c = c->next)
		consumer_check(c);
}
