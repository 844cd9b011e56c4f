#include "config.h"

#include <sys/param.h>

#include "common/base/num.h"
#include "common/json/pick.h"
#include "natsd-js/replica/loss_match.h"

#define RUNS_MAX 1024u /* of lost sequences in a report */

struct comparison {
	const struct stream *own;
	uint64_t end;
	struct loss_match match; /* up to its last_lost */
};

void
loss_match_write(struct json_out *j, const struct stream *s, uint64_t *unlisted)
{
	uint64_t upto = *unlisted != 0 ? *unlisted : stream_last_lost(s);
	uint64_t seq = *unlisted = stream_lost_before_runs(s, upto, RUNS_MAX);

	if (stream_lost(s) == 0)
		return;
	json_ku64(j, "lost_digest", stream_lost_digest(s, UINT64_MAX));
	json_ku64(j, "last_lost", stream_last_lost(s));
	json_ku64(j, "listed_upto", upto);
	json_ku64_oe(j, "unlisted", seq);
	json_key(j, "lost_runs");
	json_array_begin(j);
	while ((seq = stream_lost_after(s, seq)) != 0 && seq <= upto) {
		json_u64(j, seq);
		seq = stream_lost_run_end(s, seq);
		json_u64(j, seq);
	}
	json_array_end(j);
}

/* The peer has no further loss up to `last`. */
static void
add_held(struct comparison *c, uint64_t last)
{
	uint64_t seq = c->match.last_lost;

	last = MIN(last, c->end);
	while (seq < last && (seq = stream_lost_after(c->own, seq)) != 0 && seq <= last) {
		seq = c->match.offers = MIN(stream_lost_run_end(c->own, seq), last);
		c->match.lost_below = c->match.last_lost;
	}
}

/* A run that is out of order is passed over, so the peer counts as holding it. */
static void
add_lost(struct comparison *c, uint64_t first, uint64_t last)
{
	if (first <= c->match.last_lost || last < first)
		return;
	add_held(c, first - 1);
	for (uint64_t seq = first - 1; seq < last;) {
		uint64_t lost = stream_lost_after(c->own, seq);

		if (lost == seq + 1)
			seq = stream_lost_run_end(c->own, lost);
		else
			seq = c->match.needs = lost == 0 ? last : MIN(lost - 1, last);
	}
	c->match.last_lost = last;
}

static bool
next_sequence(struct json_value list, size_t *at, uint64_t *seq)
{
	struct json_value number;

	return (pick_next(list, at, &number) && num_parse_u64(number.text, 1, INT64_MAX, seq) == 0);
}

static struct comparison
compare_above(const struct stream *own, uint64_t end, uint64_t seq)
{
	return ((struct comparison){ own, end,
	    { .last_lost = seq, .offers = seq, .lost_below = seq, .needs = seq, .unlisted = seq } });
}

/* What follows from a report without its runs. */
static struct loss_match
begin_match(const struct stream *own, struct json_value report, uint64_t end)
{
	uint64_t digest = pick_u64(report, "lost_digest"), last_lost = pick_u64(report, "last_lost");
	struct comparison c = compare_above(own, end, digest == stream_lost_digest(own, end) ? 0 : last_lost);

	c.match.last_lost = last_lost;
	c.match.own_digest = stream_lost_digest(own, UINT64_MAX);
	c.match.peer_digest = digest;
	c.match.end = end;
	add_held(&c, UINT64_MAX);
	return (c.match);
}

/* A difference that lies above these runs is the highest one, and stays. */
static void
add_runs(struct loss_match *m, const struct stream *own, struct json_value report)
{
	struct comparison c = compare_above(own, m->end, pick_u64(report, "unlisted"));
	struct json_value runs = pick(report, "lost_runs");
	uint64_t first, last;

	for (size_t at = 0; next_sequence(runs, &at, &first) && next_sequence(runs, &at, &last);)
		add_lost(&c, first, last);
	add_held(&c, m->unlisted);
	if (m->offers == m->unlisted) {
		m->offers = c.match.offers;
		m->lost_below = c.match.lost_below;
	}
	if (m->needs == m->unlisted)
		m->needs = c.match.needs;
	m->unlisted = c.match.unlisted;
}

struct loss_match
loss_match_report(const struct stream *own, struct loss_match before, struct json_value report, uint64_t end)
{
	struct loss_match m = begin_match(own, report, end);

	if (m.own_digest == before.own_digest && m.peer_digest == before.peer_digest && end == before.end)
		m = before;
	if (m.unlisted != 0 && m.unlisted == pick_u64(report, "listed_upto"))
		add_runs(&m, own, report);
	return (m);
}

struct loss_match
loss_match_state(const struct stream *own, struct json_value state, uint64_t end)
{
	struct comparison c = { .own = own, .end = end, .match.own_digest = stream_lost_digest(own, UINT64_MAX) };
	struct json_value list = pick(pick(state, "lost"), "msgs");
	uint64_t seq;

	for (size_t at = 0; next_sequence(list, &at, &seq);)
		add_lost(&c, seq, seq);
	add_held(&c, UINT64_MAX);
	return (c.match);
}

struct loss_match
loss_match_now(const struct stream *own, struct loss_match m)
{
	if (m.own_digest == stream_lost_digest(own, UINT64_MAX))
		return (m);
	/* Losses that stay given up have only become fewer. */
	if (m.own_digest == 0 || stream_lost(own) == 0 || stream_awaits_repair(own))
		m.offers = stream_last_lost(own);
	m.needs = m.lost_below = m.last_lost;
	return (m);
}
