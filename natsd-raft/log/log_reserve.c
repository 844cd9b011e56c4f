#include "config.h"

#include <sys/param.h>

#include "common/base/must.h"
#include "common/message/group_frame.h"
#include "natsd-raft/log/log_reserve.h"

/* Smallest size of the reserve: room for a few small journal segments and for the Raft logs'
 * minimum disk budget. */
#define LEAST_BYTES GROUP_RESERVE_BYTES
/* The reserve grows beyond its minimum size only up to 1/8 of the free disk space. */
#define FREE_PART 8u
#define REVIEW_MS 10000
#define WORK_MS 100

/* Opens the reserve of the Raft log.  While it holds data, the journal's file `synced` is made
 * unreadable, so that releases that do not know the reserve refuse the log instead of reading
 * incomplete files. */
int
log_reserve_open(struct log_reserve *r, struct disk *below, struct err *e)
{
	r->disk = must_have(reserve_new(below));
	return (reserve_open(r->disk, DISK_ROOT, &(struct reserve_options){ .guard = JOURNAL_WITNESS }, e));
}

struct reserve_status
log_reserve_status(const struct log_reserve *r)
{
	struct reserve_status status = reserve_status(r->disk);
	uint64_t wanted = r->wanted;

	if (status.used == 0 && wanted != 0 && wanted < status.bytes) {
		status.free -= MIN(status.bytes - wanted, status.free);
		status.bytes = wanted;
	}
	return (status);
}

/* The wanted size of the reserve, for Raft logs of `held_bytes` in total.  It should hold two full
 * copies of the logs, and the records written between the two.  It grows only up to 1/FREE_PART of
 * the free space. */
static uint64_t
size_for(uint64_t held_bytes, uint64_t present_size, uint64_t free_bytes)
{
	uint64_t bytes = LEAST_BYTES;

	while (bytes < LEAST_BYTES / 2 + 3 * held_bytes && 2 * bytes <= MAX(present_size, free_bytes / FREE_PART))
		bytes *= 2;
	return (bytes);
}

bool
log_reserve_will_grow(struct log_reserve *r, uint64_t held_bytes, uint64_t free_bytes)
{
	struct reserve_status status = log_reserve_status(r);
	uint64_t bytes = size_for(held_bytes, status.bytes, free_bytes);

	return (status.used == 0 && !r->resize_failed && bytes > status.bytes && bytes - status.bytes <= free_bytes);
}

bool
log_reserve_wants_work(struct log_reserve *r, uint64_t held_bytes, uint64_t free_bytes, int64_t now_ms)
{
	struct reserve_status status = reserve_status(r->disk);
	bool is_review = now_ms >= r->review_at;
	uint64_t bytes;

	r->peak = MAX(r->peak, held_bytes);
	if (now_ms < r->work_at && !log_reserve_will_grow(r, held_bytes, free_bytes))
		return (false);
	bytes = size_for(r->peak, status.bytes, free_bytes);
	r->wanted = is_review ? bytes : MAX(bytes, log_reserve_status(r).bytes);
	if (is_review) {
		r->review_at = now_ms + REVIEW_MS;
		r->peak = held_bytes;
	}
	if (status.used == 0 && (r->wanted == status.bytes || (r->wanted > status.bytes && r->wanted - status.bytes > free_bytes)))
		return (false);
	r->work_at = now_ms + WORK_MS;
	return (true);
}

void
log_reserve_work(void *log_reserve)
{
	struct log_reserve *r = log_reserve;
	struct reserve_status before = reserve_status(r->disk);
	uint64_t wanted = r->wanted;

	if (before.used > 0)
		(void)reserve_drain(r->disk, NULL);
	else if (wanted != 0 && wanted != before.bytes)
		r->resize_failed = reserve_resize(r->disk, wanted, NULL) != 0 || reserve_status(r->disk).bytes == before.bytes;
}

void
log_reserve_free(struct log_reserve *r)
{
	disk_free(r->disk);
}
