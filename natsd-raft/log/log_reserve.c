#include "config.h"

#include <sys/param.h>

#include "common/base/must.h"
#include "common/message/group_frame.h"
#include "common/reserve/reserve.h"
#include "natsd-raft/log/log_reserve.h"

#define LEAST_BYTES GROUP_RESERVE_BYTES /* a few small segments, and the logs' least budget */
#define FREE_PART 8u			/* of the free space that it takes at most, beyond that */
#define REVIEW_MS 10000
#define WORK_MS 100

/* Every release refuses a log whose witness cannot be read. */
int
log_reserve_open(struct log_reserve *r, struct disk *below, struct err *e)
{
	r->disk = must_have(reserve_new(below));
	return (reserve_open(r->disk, DISK_ROOT, &(struct reserve_options){ .guard = JOURNAL_WITNESS }, e));
}

/* Entries that are not synced yet may need it once, and the images of a start again. */
bool
log_reserve_wants_work(struct log_reserve *r, uint64_t held_bytes, uint64_t free_bytes, int64_t now_ms)
{
	struct reserve_status status = reserve_status(r->disk);
	bool is_review = now_ms >= r->review_at;
	uint64_t bytes = LEAST_BYTES;

	r->peak = MAX(r->peak, held_bytes);
	if (now_ms < r->work_at)
		return (false);
	while (bytes < LEAST_BYTES / 2 + 2 * r->peak && 2 * bytes <= MAX(status.bytes, free_bytes / FREE_PART))
		bytes *= 2;
	r->wanted = is_review ? bytes : MAX(bytes, status.bytes);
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

	if (reserve_status(r->disk).used > 0)
		(void)reserve_drain(r->disk, NULL);
	else if (r->wanted != 0)
		(void)reserve_resize(r->disk, r->wanted, NULL);
}

void
log_reserve_free(struct log_reserve *r)
{
	disk_free(r->disk);
}
