#include "config.h"

#include <stdlib.h>

#include "common/base/cursor.h"
#include "common/base/log.h"
#include "natsd-js/jetstream/applied.h"

#define KEY STR("applied")
#define ENTRY 32u /* bytes: life, ring, at, seq */

static bool
room(struct js_stream *s)
{
	uint32_t n = s->applied_room == 0 ? 64 : s->applied_room * 2;
	struct applied *list;

	if (s->applied_count < s->applied_room)
		return (true);
	list = reallocarray(s->applied, n, sizeof(*list));
	if (list == NULL)
		return (false);
	s->applied = list;
	s->applied_room = n;
	return (true);
}

static void
note(struct jetstream *js, struct js_stream *s)
{
	if (s->noted)
		return;
	s->noted = true;
	s->next_noted = js->noted;
	js->noted = s;
}

void
applied_note(struct jetstream *js, struct js_stream *s, const struct ingress *in, uint64_t seq)
{
	if (!room(s)) {
		log_warn("stream " STR_FMT ": no memory to note a request", STR_ARG(s->config->name));
		return;
	}
	s->applied[s->applied_count++] = (struct applied){ .life = in->life, .ring = in->ring, .at = in->at,
		.seq = seq };
	note(js, s);
}

bool
applied_find(const struct js_stream *s, const struct ingress *in, uint64_t *seq)
{
	for (uint32_t i = 0; s->applied_old > 0 && i < s->applied_count; i++)
		if (s->applied[i].at == in->at && s->applied[i].ring == in->ring &&
		    s->applied[i].life == in->life) {
			*seq = s->applied[i].seq;
			return (true);
		}
	return (false);
}

static void
forget_answered(struct js_stream *s, uint64_t done)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < s->applied_count; i++)
		if (s->applied[i].ticket == 0 || s->applied[i].ticket > done)
			s->applied[kept++] = s->applied[i];
		else
			s->applied_old -= s->applied[i].old;
	s->applied_count = kept;
}

static void
keep_one(struct jetstream *js, struct js_stream *s)
{
	uint8_t *bytes;
	struct wr out;
	struct err err;

	forget_answered(s, store_done(js->store));
	bytes = malloc((size_t)s->applied_count * ENTRY);
	if (bytes == NULL)
		return;
	out = wr_of(bytes, (size_t)s->applied_count * ENTRY);
	for (uint32_t i = 0; i < s->applied_count; i++) {
		wr_u64(&out, s->applied[i].life);
		wr_u64(&out, s->applied[i].ring);
		wr_u64(&out, s->applied[i].at);
		wr_u64(&out, s->applied[i].seq);
	}
	if (stream_put(s->stored, KEY, (struct str){ (const char *)bytes, wr_len(&out) }, &err) != STORE_OK)
		log_warn("stream " STR_FMT ": %s", STR_ARG(s->config->name), err.text);
	free(bytes);
}

void
applied_keep(struct jetstream *js)
{
	for (struct js_stream *s = js->noted; s != NULL; s = s->next_noted)
		keep_one(js, s);
}

void
applied_sent(struct jetstream *js, uint64_t ticket)
{
	struct js_stream *s;

	while ((s = js->noted) != NULL) {
		js->noted = s->next_noted;
		s->noted = false;
		for (uint32_t i = 0; i < s->applied_count; i++)
			if (s->applied[i].ticket == 0)
				s->applied[i].ticket = ticket;
	}
}

void
applied_load(struct jetstream *js, struct js_stream *s)
{
	struct str text;
	struct rd in;

	if (stream_get(s->stored, KEY, &text) != STORE_OK)
		return;
	in = rd_of(text.p, text.n);
	while (rd_left(&in) >= ENTRY && room(s)) {
		struct applied *a = &s->applied[s->applied_count++];

		a->life = rd_u64(&in);
		a->ring = rd_u64(&in);
		a->at = rd_u64(&in);
		a->seq = rd_u64(&in);
		a->ticket = 0;
		a->old = true;
		s->applied_old++;
		note(js, s);
	}
}
