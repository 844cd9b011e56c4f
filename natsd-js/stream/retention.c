/*
 * Streams that keep a message only as long as a consumer needs it: by interest, and work queues (jetstream-consumers.md 21.3).
 *
 * Who has done with a message says so while requests are handled; it is looked at, and removed, when the turn ends.
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "natsd-js/consumer/consumer.h"

static bool
keeps_all(const struct js_stream *s)
{
	return (s->config->retention == RETENTION_LIMITS);
}

static bool
is_taken(const struct js_stream *s, struct str subject)
{
	for (const struct js_consumer *c = s->consumers; c != NULL; c = c->next)
		if (consumer_takes(c, subject))
			return (true);
	return (false);
}

bool
retention_takes(const struct js_stream *s, struct str subject)
{
	return (s->config->retention != RETENTION_INTEREST || is_taken(s, subject));
}

void
retention_settled(struct jetstream *js, struct js_stream *s, uint64_t seq)
{
	uint32_t room = s->settled_room == 0 ? 64 : s->settled_room * 2;
	uint64_t *list;

	if (keeps_all(s))
		return;
	if (s->settled_count == s->settled_room) {
		list = reallocarray(s->settled, room, sizeof(*list));
		if (list == NULL) {
			log_warn("stream " STR_FMT ": no memory to note what is done", STR_ARG(s->config->name));
			return;
		}
		s->settled = list;
		s->settled_room = room;
	}
	if (s->settled_count++ == 0) {
		s->next_settled = js->settled;
		js->settled = s;
	}
	s->settled[s->settled_count - 1] = seq;
}

/* What was never delivered, and what is not acknowledged; also what was given up. */
static bool
needs(struct js_consumer *c, const struct store_message *m)
{
	return (consumer_takes(c, m->subject) && (m->seq >= c->next_seq || deliveries_find(&c->open, m->seq) != NULL));
}

static bool
is_needed(const struct js_stream *s, const struct store_message *m)
{
	for (struct js_consumer *c = s->consumers; c != NULL; c = c->next)
		if (needs(c, m))
			return (true);
	return (false);
}

static void
remove_it(struct jetstream *js, struct js_stream *s, uint64_t seq)
{
	unsigned tries = 0;
	enum store_result r;
	struct err err;

	do
		r = stream_remove(s->stored, seq, &err);
	while (js_again(js, r, &tries));
	if (r != STORE_OK && r != STORE_NONE)
		log_error("stream " STR_FMT ": message %" PRIu64 " is done and stays: %s", STR_ARG(s->config->name), seq,
		    err.text);
}

void
retention_turn(struct jetstream *js)
{
	struct store_message m;
	struct js_stream *s;
	struct err err;

	while ((s = js->settled) != NULL) {
		js->settled = s->next_settled;
		for (uint32_t i = 0; i < s->settled_count; i++)
			if (stream_load(s->stored, s->settled[i], &m, &err) == STORE_OK && !is_needed(s, &m))
				remove_it(js, s, m.seq);
		s->settled_count = 0;
	}
}

void
retention_sweep(struct jetstream *js, struct js_stream *s, bool untaken)
{
	struct stream_filter *all;
	struct store_message m;
	uint64_t seq = 0, purged;
	struct err err;

	if (s->config->retention != RETENTION_INTEREST)
		return;
	if (s->consumers == NULL) {
		unsigned tries = 0;

		while (js_again(js, stream_purge_all(s->stored, &purged, &err), &tries))
			;
		return;
	}
	all = stream_filter_new(s->stored, NULL, 0);
	while (all != NULL && stream_next(all, seq, &m, &err) == STORE_OK) {
		seq = m.seq + 1;
		if ((untaken || is_taken(s, m.subject)) && !is_needed(s, &m))
			remove_it(js, s, m.seq);
	}
	stream_filter_free(all);
}
