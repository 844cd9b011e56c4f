#include "config.h"

#include <sys/param.h>

#include "common/base/num.h"
#include "natsd-js/api/pick.h"
#include "natsd-js/replica/loss_match.h"

#define RUNS_MAX 1024u /* of lost sequences in a report */

struct comparison {
	const struct stream *own;
	uint64_t end;
	struct loss_match match; /* up to its last_lost */
};

void
loss_match_write(struct json_out *j, const struct stream *s)
{
	uint64_t seq = stream_lost_before_runs(s, RUNS_MAX);

	if (stream_lost(s) == 0)
		return;
	json_ku64(j, "lost_digest", stream_lost_digest(s, UINT64_MAX));
	json_ku64_oe(j, "unlisted", seq);
	json_key(j, "lost_runs");
	json_array_begin(j);
	while ((seq = stream_lost_after(s, seq)) != 0) {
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

struct loss_match
loss_match_report(const struct stream *own, struct json_value report, uint64_t end)
{
	struct comparison c = { .own = own, .end = end, .match.own_digest = stream_lost_digest(own, UINT64_MAX) };
	struct json_value runs = pick(report, "lost_runs");
	uint64_t first, last;

	c.match.last_lost = pick_u64(report, "unlisted");
	if (pick_u64(report, "lost_digest") != stream_lost_digest(own, end))
		c.match.offers = c.match.needs = c.match.lost_below = c.match.last_lost;
	for (size_t at = 0; next_sequence(runs, &at, &first) && next_sequence(runs, &at, &last);)
		add_lost(&c, first, last);
	add_held(&c, UINT64_MAX);
	return (c.match);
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
