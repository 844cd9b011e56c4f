#include "config.h"

#include "common/base/log.h"
#include "common/disk/bounded_read.h"
#include "natsd-js/fault_log.h"
#include "natsd-js/stream/account_limits.h"

enum fault { WRITES_HANG, READS_HANG, FILE_LIMIT, MEMORY_LIMIT };

/* The errors of the limits are nats-server's, which alerts may match. */
static const struct {
	const char *begins, *ends;
} lines[] = {
	[WRITES_HANG] = { "disk does not complete its writes", "disk completes its writes again" },
	[READS_HANG] = { "disk does not complete its reads", "disk completes its reads again" },
	[FILE_LIMIT] = { "file resource limits exceeded for server", "is within max_file_store again" },
	[MEMORY_LIMIT] = { "memory resource limits exceeded for server", "is within max_memory_store again" },
};

static void
log_change(struct jetstream *js, enum fault fault, bool is_present)
{
	if (is_present == ((js->fault_log.present & 1u << fault) != 0))
		return;
	js->fault_log.present ^= 1u << fault;
	if (is_present)
		log_error("JetStream %s", lines[fault].begins);
	else
		log_info("JetStream %s", lines[fault].ends);
}

void
fault_log_turn(struct jetstream *js)
{
	const struct lane *files = js->lanes[STORAGE_FILE];

	if (js->now < js->fault_log.due)
		return;
	js->fault_log.due = js->now + NS_PER_S;
	log_change(js, MEMORY_LIMIT, js_exceeds_limit(js, STORAGE_MEMORY));
	if (files == NULL)
		return;
	log_change(js, FILE_LIMIT, js_exceeds_limit(js, STORAGE_FILE));
	log_change(js, READS_HANG, bounded_reads_are_stuck());
	if (files->failure == NULL) /* a commit that fails has its own line */
		log_change(js, WRITES_HANG, lane_is_stalled(files, js->now));
}
