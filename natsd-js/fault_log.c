#include "config.h"

#include "common/base/log.h"
#include "common/disk/bounded_read.h"
#include "natsd-js/fault_log.h"
#include "natsd-js/stream/account_limits.h"

#define SETTLED_NS (10 * NS_PER_S) /* so that streams which hover at a limit count as one fault */

enum fault { WRITES_HANG, READS_HANG, FILE_LIMIT, MEMORY_LIMIT, FAULTS };
_Static_assert(FAULTS == LOGGED_FAULTS, "struct jetstream has a record for each");

struct line {
	const char *text;
	int64_t after_ns; /* for which the change must have lasted */
};

/* The errors of the limits are nats-server's, which alerts may match. */
static const struct {
	struct line begins, ends;
} lines[FAULTS] = {
	[WRITES_HANG] = { { "disk does not complete its writes", 0 }, { "disk completes its writes again", 0 } },
	[READS_HANG] = { { "disk does not complete its reads", LANE_STALLED_NS }, { "disk completes its reads again", 0 } },
	[FILE_LIMIT] = { { "file resource limits exceeded for server", 0 }, { "is within max_file_store again", SETTLED_NS } },
	[MEMORY_LIMIT] = { { "memory resource limits exceeded for server", 0 }, { "is within max_memory_store again", SETTLED_NS } },
};

static void
log_change(struct jetstream *js, enum fault fault, bool is_present)
{
	const struct line *line = is_present ? &lines[fault].begins : &lines[fault].ends;
	struct logged_fault *logged = &js->logged_faults[fault];

	if (is_present == logged->is_present) {
		logged->differs_since = 0;
		return;
	}
	if (logged->differs_since == 0)
		logged->differs_since = js->now;
	if (js->now - logged->differs_since < line->after_ns)
		return;
	*logged = (struct logged_fault){ .is_present = is_present };
	(is_present ? log_error : log_info)("JetStream %s", line->text);
}

void
fault_log_turn(struct jetstream *js)
{
	const struct lane *files = js->lanes[STORAGE_FILE];

	if (js->now < js->fault_log_due)
		return;
	js->fault_log_due = js->now + NS_PER_S;
	log_change(js, MEMORY_LIMIT, js_exceeds_limit(js, STORAGE_MEMORY));
	if (files == NULL)
		return;
	log_change(js, FILE_LIMIT, js_exceeds_limit(js, STORAGE_FILE));
	log_change(js, READS_HANG, bounded_reads_are_stuck());
	if (files->failure == NULL) /* a commit that fails has its own line */
		log_change(js, WRITES_HANG, lane_is_stalled(files, js->now));
}
