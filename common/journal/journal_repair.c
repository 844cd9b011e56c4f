/*
 * A sync that fails under JOURNAL_INTERVAL covers commits that are done already, and the kernel may never
 * write their pages.  The active segment is read back at once, and copied byte for byte to a new file
 * that takes its name.
 */
#include "config.h"

#include <stdlib.h>

#include "common/journal/journal_priv.h"

static bool
records_verify(const struct journal *j, const uint8_t *body, size_t n, uint64_t at, uint32_t records)
{
	struct journal_record_head h;
	size_t p = 0;

	for (; records > 0; records--, p += journal_pad(h.bytes, 8))
		if (p >= n || journal_record_decode(body + p, n - p,
			journal_place(j->id, j->active->serial, at + p), &h) != 0)
			return (false);
	return (p == n);
}

/* The bytes are those that were written: the page cache may have dropped some. */
static bool
segment_verifies(struct journal *j, const uint8_t *data)
{
	uint64_t serial = j->active->serial;
	struct segment_head head;
	struct commit_head c;

	if (segment_head_decode(data, &head) != 0 || head.serial != serial)
		return (false);
	for (uint64_t at = JOURNAL_SECTOR; at < j->at; at += journal_pad(c.bytes, JOURNAL_SECTOR)) {
		uint64_t place = journal_place(j->id, serial, at);
		const uint8_t *body = data + at + JOURNAL_COMMIT_HEAD;
		size_t n;

		if (commit_head_decode(data + at, (size_t)(j->at - at), place, &c) != 0 ||
		    c.bytes > j->at - at)
			return (false);
		n = c.bytes - JOURNAL_COMMIT_HEAD;
		if (c.coding != 0 && (body = journal_decode(j, serial, place, &c, body, &n)) == NULL)
			return (false);
		if (!records_verify(j, body, n, at + JOURNAL_COMMIT_HEAD, c.records))
			return (false);
	}
	return (true);
}

int
repair_begin(struct journal *j)
{
	uint8_t *data = malloc((size_t)j->at);

	if (data == NULL || disk_read_all(j->disk, j->active->handle, data, (size_t)j->at, 0) != 0 ||
	    !segment_verifies(j, data)) {
		free(data);
		return (-1);
	}
	j->repair = data;
	return (0);
}

int
repair_finish(struct journal *j, struct err *err)
{
	if (segment_replace(j, j->active, j->repair, (size_t)j->at, err) != 0)
		return (-1);
	free(j->repair);
	j->repair = NULL;
	return (0);
}
