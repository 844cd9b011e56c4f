/* Passes Raft records to the journal without blocking the caller: what the journal cannot take yet
 * is queued in memory. */
#include "config.h"

#include <sys/param.h>

#include "natsd-raft/log/store_priv.h"

/* Limit on the bytes buffered for one journal commit, since those buffers never shrink. */
#define STAGE_BYTES ((size_t)1 << 20)
/* Size of a commit on a nearly full disk: four, with their headers, fit into the journal's first
 * segment. */
#define CRAMPED_STAGE_BYTES ((size_t)FIRST_SEGMENT_BYTES / 4 - 2048)

struct piece {
	STAILQ_ENTRY(piece) link;
	uint64_t owner;
	size_t size;
	uint16_t type;
	uint8_t bytes[];
};

static void
drop_first(struct spool *s)
{
	struct piece *p = STAILQ_FIRST(&s->waiting);

	STAILQ_REMOVE_HEAD(&s->waiting, link);
	free(p);
}

void
spool_free(struct spool *s)
{
	while (!STAILQ_EMPTY(&s->waiting))
		drop_first(s);
	journal_free(s->journal);
}

uint64_t
spool_synced(struct spool *s)
{
	return (s->submitted[journal_done(s->writer) % JOURNAL_STAGES]);
}

static size_t
stage_bytes(const struct spool *s)
{
	return (s->is_cramped ? CRAMPED_STAGE_BYTES : STAGE_BYTES);
}

/* Hands the journal's current write buffer (stage) to the sync thread, which writes all waiting
 * buffers as one commit.  Does nothing if no buffer would be left to fill, or if the disk is nearly
 * full and an earlier buffer is still being written. */
static void
submit_stage(struct spool *s, bool quietly)
{
	uint64_t ticket = journal_ticket(s->writer);

	if (journal_staged(s->writer) == 0 || ticket - journal_done(s->writer) >= (s->is_cramped ? 2 : JOURNAL_STAGES))
		return;
	s->submitted[ticket % JOURNAL_STAGES] = s->staged;
	(void)(quietly ? journal_submit_quietly : journal_submit)(s->writer);
}

static bool
stage_has_room(struct spool *s, size_t size)
{
	size_t staged = journal_staged(s->writer);

	return ((staged == 0 || staged + JOURNAL_RECORD_HEAD + size <= stage_bytes(s)) && journal_room(s->writer) >= size);
}

static uint8_t *
stage_begin(struct spool *s, size_t size)
{
	if (!stage_has_room(s, size))
		submit_stage(s, false);
	return (stage_has_room(s, size) ? journal_begin(s->writer, size) : NULL);
}

static void
stage_end(struct spool *s, uint16_t type, uint64_t owner, size_t size)
{
	journal_end(s->writer, type, owner, size);
	s->staged += size;
}

static uint8_t *
enqueue(struct spool *s, uint16_t type, uint64_t owner, size_t size)
{
	struct piece *p = must_have(malloc(sizeof(*p) + size));

	*p = (struct piece){ .owner = owner, .size = size, .type = type };
	STAILQ_INSERT_TAIL(&s->waiting, p, link);
	return (p->bytes);
}

uint64_t
spool_write(struct spool *s, uint16_t type, uint64_t owner, uint32_t *serial, struct str record)
{
	return (spool_write_from(s, type, owner, serial, record, 0));
}

uint64_t
spool_write_from(struct spool *s, uint16_t type, uint64_t owner, uint32_t *serial, struct str record, size_t from)
{
	size_t most = MIN(stage_bytes(s), journal_room_max(s->journal)) / 3, at = from;

	do {
		size_t n = MIN(most, record.n - at), size = PIECE_HEAD + n;
		uint8_t *staged = STAILQ_EMPTY(&s->waiting) ? stage_begin(s, size) : NULL;
		struct wr out =
		    wr_of(staged != NULL ? staged : enqueue(s, type, owner, size), size);

		wr_u32(&out, ++*serial);
		wr_u8(&out, (uint8_t)((at == 0 ? PIECE_FIRST : 0) |
		    (at + n == record.n ? PIECE_LAST : 0)));
		wr_bytes(&out, record.p + at, n);
		if (staged != NULL)
			stage_end(s, type, owner, size);
		s->written += size;
		at += n;
	} while (at < record.n);
	return (s->written);
}

void
spool_submit(struct spool *s, bool quietly)
{
	const struct piece *p;
	uint8_t *to;

	while ((p = STAILQ_FIRST(&s->waiting)) != NULL && (to = stage_begin(s, p->size)) != NULL) {
		memcpy(to, p->bytes, p->size);
		stage_end(s, p->type, p->owner, p->size);
		drop_first(s);
	}
	submit_stage(s, quietly);
}

bool
spool_is_light(struct spool *s)
{
	return (STAILQ_EMPTY(&s->waiting) && journal_staged(s->writer) > 0 &&
	    journal_done(s->writer) + 1 == journal_ticket(s->writer) && journal_is_light(s->writer));
}
