/*
 * Bytes that are written to other files ahead of their commit, or else become part of it.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/journal/journal_priv.h"

/* The lists of a writer's stages are joined for the call, so that each file is synced once. */
void
ahead_write(struct journal *j)
{
	struct journal_ahead *list = NULL, **end = &list;

	for (unsigned i = 0; i < j->batch_parts; i++) {
		const struct stage *s = j->batch[i].stage;
		const struct journal_writer *w = j->batch[i].writer;

		if (s->ahead != NULL) {
			*end = s->ahead;
			end = s->ahead_end;
		}
		if (list == NULL || (i + 1 < j->batch_parts && j->batch[i + 1].writer == w))
			continue;
		w->ahead(w->ahead_arg, list, j->options.policy == JOURNAL_DURABLE);
		list = NULL;
		end = &list;
	}
	for (unsigned i = 0; i < j->batch_parts; i++)
		if (j->batch[i].stage->ahead != NULL)
			*j->batch[i].stage->ahead_end = NULL;
}

/* Copies the stage, with each unwritten rest behind its record.  Returns the new length. */
static uint32_t
copy_with_rests(uint8_t *to, const struct stage *s)
{
	uint32_t from = 0, len = 0;

	for (const struct journal_ahead *a = s->ahead; a != NULL; a = a->next) {
		uint32_t bytes = journal_record_bytes(s->data + a->at), whole = bytes + (uint32_t)a->rest.n;

		if (a->type == 0)
			continue;
		memcpy(to + len, s->data + from, a->at - from + bytes);
		len += a->at - from;
		memcpy(to + len + bytes, a->rest.p, a->rest.n);
		journal_record_encode(to + len, &(struct journal_record_head){ .bytes = whole, .type = a->type,
		    .owner = journal_record_entry(s->data + a->at).owner });
		len += (uint32_t)journal_pad(whole, 8);
		from = a->at + (uint32_t)journal_pad(bytes, 8);
	}
	memcpy(to + len, s->data + from, s->len - from);
	return (len + s->len - from);
}

static int
stage_absorb(struct stage *s)
{
	uint32_t room = s->len;
	uint8_t *data;

	for (const struct journal_ahead *a = s->ahead; a != NULL; a = a->next)
		room += a->type == 0 ? 0 : (uint32_t)a->rest.n + 8;
	if (room > s->len) {
		if ((data = malloc(room)) == NULL)
			return (-1);
		s->len = copy_with_rests(data, s);
		free(s->data);
		s->data = data;
		s->room = room;
	}
	s->ahead = NULL;
	return (0);
}

int
ahead_absorb(struct journal *j, struct err *err)
{
	for (unsigned i = 0; i < j->batch_parts; i++) {
		struct stage *s = j->batch[i].stage;
		uint32_t before = s->len;

		if (stage_absorb(s) != 0)
			return (err_sys(err, "take unwritten bytes into the journal"));
		j->batch_bytes += s->len - before;
	}
	return (0);
}

void
ahead_sync(struct journal *j)
{
	for (struct journal_writer *w = j->writers; w != NULL; w = w->next)
		if (w->ahead != NULL)
			w->ahead(w->ahead_arg, NULL, true);
}
