/*
 * Which message is the next one of a consumer (jetstream-consumers.md 12 and 13).
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "natsd-js/consumer/consumer.h"

/* ---- what it takes ---- */

int
consumer_filter(struct js_consumer *c)
{
	const struct str *filters;
	struct stream_filter *f;
	unsigned n;

	filters = consumer_filters(c->config, &n);
	f = stream_filter_new(c->stream->stored, filters, n);
	if (f == NULL)
		return (-1);
	stream_filter_free(c->filter);
	c->filter = f;
	c->left_doubtful = true;
	return (0);
}

/* The last message of each subject at or below upto, but those in front of from. */
static int
lasts_find(struct js_consumer *c, uint64_t from, uint64_t upto, uint64_t **list, uint32_t *count, struct err *err)
{
	struct stream_state st;
	unsigned n = 0, skip = 0;
	uint64_t *seqs;

	stream_state(c->stream->stored, &st);
	seqs = calloc(st.subjects + 1, sizeof(*seqs));
	if (seqs == NULL)
		return (err_set(err, "no memory"));
	if (stream_lasts(c->filter, upto, seqs, (unsigned)st.subjects, &n, err) != STORE_OK || n > st.subjects) {
		free(seqs);
		return (-1);
	}
	while (skip < n && seqs[skip] < from)
		skip++;
	for (unsigned i = skip; i < n; i++)
		seqs[i - skip] = seqs[i];
	*list = seqs;
	*count = n - skip;
	return (0);
}

int
consumer_lasts(struct js_consumer *c, struct err *err)
{
	free(c->lasts);
	c->lasts = NULL;
	c->lasts_at = c->lasts_count = 0;
	return (lasts_find(c, c->next_seq, c->resume, &c->lasts, &c->lasts_count, err));
}

uint64_t
consumer_left(struct js_consumer *c)
{
	struct filter_state found = { .messages = 0 };
	uint64_t *lasts;
	uint32_t n = 0;
	struct err err;

	if (c->left_doubtful && c->config->deliver_policy == DELIVER_LAST_PER_SUBJECT) {
		if (lasts_find(c, c->next_seq, UINT64_MAX, &lasts, &n, &err) == 0)
			free(lasts);
		c->left = n;
	} else if (c->left_doubtful && stream_filtered(c->filter, c->next_seq, &found, &err) == STORE_OK) {
		c->left = (int64_t)found.messages;
	}
	c->left_doubtful = false;
	return (c->left < 0 ? 0 : (uint64_t)c->left);
}

/* ---- where a new one begins ---- */

static uint64_t
at_time(struct js_consumer *c, const struct stream_state *st)
{
	const struct json_when *when = &c->config->opt_start_time;
	struct store_message m;
	uint64_t seq = st->first_seq;
	struct err err;
	unsigned n;

	if (stream_at_time(c->stream->stored, json_when_ns(when), &seq, &err) != STORE_OK)
		return (st->last_seq + 1);
	(void)consumer_filters(c->config, &n);
	if (n > 0 && stream_next(c->filter, seq, &m, &err) == STORE_OK && m.seq < st->last_seq)
		return (m.seq);
	return (seq);
}

static uint64_t
last_one(struct js_consumer *c, const struct stream_state *st)
{
	struct filter_state found = { .last_seq = 0 };
	struct err err;
	unsigned n;

	(void)consumer_filters(c->config, &n);
	if (n == 0)
		return (st->last_seq);
	(void)stream_filtered(c->filter, 0, &found, &err);
	return (found.last_seq);
}

static int
last_per_subject(struct js_consumer *c, const struct stream_state *st, uint64_t *seq, struct err *err)
{
	*seq = st->first_seq;
	if (c->stream->config->max_msgs_per_subject == 1)
		return (0);
	c->next_seq = 0;
	c->resume = st->last_seq;
	if (consumer_lasts(c, err) != 0)
		return (-1);
	*seq = c->lasts_count > 0 ? c->lasts[0] : st->last_seq;
	if (c->lasts_count == 0)
		c->resume = 0;
	return (0);
}

int
consumer_start(struct js_consumer *c, struct err *err)
{
	const struct consumer_config *config = c->config;
	struct stream_state st;
	uint64_t seq = 0;

	stream_state(c->stream->stored, &st);
	if (config->opt_start_seq > 0)
		seq = config->opt_start_seq;
	else if (config->deliver_policy == DELIVER_LAST)
		seq = last_one(c, &st);
	else if (config->deliver_policy == DELIVER_NEW)
		seq = st.last_seq + 1;
	else if (config->deliver_policy == DELIVER_BY_START_TIME)
		seq = at_time(c, &st);
	else if (config->deliver_policy == DELIVER_LAST_PER_SUBJECT && last_per_subject(c, &st, &seq, err) != 0)
		return (-1);
	if (seq > st.last_seq && config->opt_start_seq == 0)
		seq = st.last_seq + 1;
	else if (seq < st.first_seq)
		seq = st.first_seq;
	c->next_seq = seq == 0 ? 1 : seq;
	c->delivered = c->floor = (struct position){ .seq = c->next_seq - 1 };
	c->left_doubtful = true;
	return (0);
}

/* ---- the next one ---- */

/* Of those that are delivered again. */
static bool
again(struct jetstream *js, struct js_consumer *c, struct next_message *next)
{
	int64_t most = c->config->max_deliver;
	struct delivery *d;
	struct err err;

	while ((d = deliveries_next(&c->open)) != NULL) {
		if (most > 0 && (int64_t)d->again + !d->unseen >= most) {
			consumer_give_up(js, c, d);
			continue;
		}
		if (stream_load(c->stream->stored, d->seq, &next->m, &err) != STORE_OK) {
			consumer_changed(js, c, d->seq);
			consumer_release(js, c, d);
			continue;
		}
		if (!d->unseen)
			deliveries_count(&c->open, d, d->again + 1);
		d->unseen = false;
		next->from_queue = true;
		next->delivery = d->again + 1;
		return (true);
	}
	return (false);
}

/* Of the last ones of their subjects; behind them all that came since. */
static bool
of_lasts(struct js_consumer *c, struct next_message *next)
{
	struct err err;

	while (c->lasts_at < c->lasts_count)
		if (stream_load(c->stream->stored, c->lasts[c->lasts_at++], &next->m, &err) == STORE_OK) {
			c->next_seq = next->m.seq + 1;
			next->from_lasts = true;
			return (true);
		}
	free(c->lasts);
	c->lasts = NULL;
	c->lasts_at = c->lasts_count = 0;
	c->next_seq = c->resume + 1;
	c->resume = 0;
	return (false);
}

enum next
consumer_next(struct jetstream *js, struct js_consumer *c, struct next_message *next)
{
	struct stream_state st;
	struct err err;

	*next = (struct next_message){ .delivery = 1 };
	if (c->open.again_count > 0 && again(js, c, next))
		return (NEXT_MESSAGE);
	if (consumer_acks(c) && c->config->max_ack_pending > 0 && c->open.open >= c->config->max_ack_pending)
		return (NEXT_LIMIT);
	if (c->resume != 0 && of_lasts(c, next)) {
		c->left--;
		return (NEXT_MESSAGE);
	}
	if (stream_next(c->filter, c->next_seq, &next->m, &err) == STORE_OK) {
		c->next_seq = next->m.seq + 1;
		c->left--;
		return (NEXT_MESSAGE);
	}
	stream_state(c->stream->stored, &st);
	if (st.last_seq >= c->next_seq)
		c->next_seq = st.last_seq + 1;
	c->left = 0;
	return (NEXT_NONE);
}

void
consumer_not_next(struct js_consumer *c, const struct next_message *next)
{
	struct delivery *d;

	if (next->from_queue) {
		d = deliveries_find(&c->open, next->m.seq);
		d->unseen = true;
		(void)deliveries_queue(&c->open, d);
		return;
	}
	c->next_seq = next->m.seq;
	c->lasts_at -= next->from_lasts;
	c->left++;
}
