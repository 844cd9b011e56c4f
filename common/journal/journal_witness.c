/*
 * The witness: a file that names the last synced commit, so that a journal that has lost its end, or its newest
 * segment, is not taken for one whose last write was torn.
 *
 * It is written after each sync and never synced itself.  After a power cut or a failure it may therefore name an
 * earlier commit or none, but never a later one.
 */
#include "config.h"

#include <errno.h>

#include "common/base/cursor.h"
#include "common/journal/journal_priv.h"

#define WITNESS_BYTES 16u

static uint64_t
check_of(uint64_t commit)
{
	return (journal_place(0, commit, 0));
}

int
witness_read(struct journal *j, struct err *err)
{
	uint8_t bytes[WITNESS_BYTES] = { 0 };
	struct rd in = rd_of(bytes, sizeof(bytes));
	uint64_t commit;

	j->witness = disk_open(j->disk, j->dir, JOURNAL_WITNESS, DISK_WRITE);
	if (j->witness < 0 || disk_read_all(j->disk, j->witness, bytes, sizeof(bytes), 0) != 0)
		return (errno == ENOENT || errno == ENODATA ? 0 : err_sys(err, "read the file " JOURNAL_WITNESS));
	commit = rd_u64(&in);
	if (rd_u64(&in) == check_of(commit))
		j->options.known = commit;
	return (0);
}

/* Creates or opens the witness, the file that records the last synced commit.  A new file's
 * directory entry is synced, because the reserve may rely on its existence: on a full disk the
 * reserve replaces it, so that programs that cannot read the reserve refuse the journal (`guard` in
 * reserve.h). */
static void
create(struct journal *j)
{
	if ((j->witness = disk_open(j->disk, j->dir, JOURNAL_WITNESS, DISK_CREATE)) >= 0)
		(void)disk_sync(j->disk, j->dir);
	else if (errno == EEXIST)
		j->witness = disk_open(j->disk, j->dir, JOURNAL_WITNESS, DISK_WRITE);
}

void
witness_write(struct journal *j)
{
	uint8_t bytes[WITNESS_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	if (j->witness < 0)
		create(j);
	wr_u64(&out, j->number);
	wr_u64(&out, check_of(j->number));
	if (j->witness >= 0)
		(void)disk_write_all(j->disk, j->witness, bytes, sizeof(bytes), 0);
}
