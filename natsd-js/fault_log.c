#include "config.h"

#include <stdio.h>

#include "common/base/log.h"
#include "common/disk/bounded_read.h"
#include "natsd-js/fault_log.h"
#include "natsd-js/stream/account_limits.h"

/* How long usage must stay within a limit before that is logged, so that usage which hovers at the
 * limit counts as one fault. */
#define SETTLED_NS (10 * NS_PER_S)
#define FULL_NS NS_PER_S
#define CALM_NS (2 * NS_PER_S)

enum fault { WRITES_HANG, READS_HANG, FILE_LIMIT, MEMORY_LIMIT, DISK_FULL, MEMORY_FULL, FAULTS };
static_assert(FAULTS == LOGGED_FAULTS, "struct jetstream has a record for each");

struct line {
	const char *text;
	int64_t after_ns; /* how long the condition must last before the line is logged */
};

/* The texts for exceeded limits are nats-server's, because operators' alerts may match them. */
static const struct {
	struct line begins, ends;
} lines[FAULTS] = {
	[WRITES_HANG] = { { "disk does not complete its writes", 0 }, { "disk completes its writes again", 0 } },
	[READS_HANG] = { { "disk does not complete its reads", LANE_STALLED_NS }, { "disk completes its reads again", 0 } },
	[FILE_LIMIT] = { { "file resource limits exceeded for server", 0 }, { "is within max_file_store again", SETTLED_NS } },
	[MEMORY_LIMIT] = { { "memory resource limits exceeded for server", 0 }, { "is within max_memory_store again", SETTLED_NS } },
	[DISK_FULL] = { { "store: messages cannot be written: the disk is full", FULL_NS }, { "store: the disk has room for messages again", CALM_NS } },
	[MEMORY_FULL] = { { "cannot store messages: the store of memory streams is full", 0 },
	    { "has room for messages in memory again", CALM_NS } },
};

static double
mib(uint64_t bytes)
{
	return ((double)bytes / (1 << 20));
}

/* Logs the error with the store's disk usage.  The Raft log and other programs are not included. */
static void
log_usage(const struct store *store, const char *text)
{
	struct store_usage u = store_usage(store);
	char largest[2 * QUERY_NAME_MAX + 64] = "";

	if (u.largest_bytes > 0)
		snprintf(largest, sizeof(largest), "; the largest stream is '%.*s > %.*s' with %.1f", STR_ARG(u.largest_account),
		    STR_ARG(u.largest_name), mib(u.largest_bytes));
	log_error("JetStream %s. Its store takes %.1f MiB: messages %.1f, message ids %.1f, subject index %.1f, journal %.1f, reserve %.1f%s",
	    text, mib(u.blocks + u.ids + u.index + u.journal + u.reserve), mib(u.blocks), mib(u.ids), mib(u.index), mib(u.journal),
	    mib(u.reserve), largest);
}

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
	if (is_present && fault == DISK_FULL)
		STEPS_UNIT(log_usage(js->lanes[STORAGE_FILE]->store, line->text));
	else
		(is_present ? log_error : log_info)("JetStream %s", line->text);
}

/* A full disk is logged only if a message was refused or the disk stays full, and not if evicting
 * old messages makes room at once. */
static void
log_fullness(struct jetstream *js, const struct lane *files)
{
	struct logged_fault *logged = &js->logged_faults[DISK_FULL];
	bool has_refused = js->has_refused_message;

	if (has_refused && !logged->is_present)
		logged->differs_since = js->now - FULL_NS;
	if (has_refused)
		js->has_refused_message = false;
	log_change(js, DISK_FULL, has_refused || (logged->is_present ? store_is_full(files->store) :
	    store_rule(files->store, USE_MESSAGE) == SPACE_REFUSE));
}

void
fault_log_turn(struct jetstream *js)
{
	const struct lane *files = js->lanes[STORAGE_FILE];

	if (files != NULL)
		log_fullness(js, files);
	if (js->now < js->fault_log_due)
		return;
	js->fault_log_due = js->now + NS_PER_S;
	log_change(js, MEMORY_FULL, store_is_full(js->lanes[STORAGE_MEMORY]->store));
	log_change(js, MEMORY_LIMIT, js_exceeds_limit(js, STORAGE_MEMORY));
	if (files == NULL)
		return;
	log_change(js, FILE_LIMIT, js_exceeds_limit(js, STORAGE_FILE));
	log_change(js, READS_HANG, bounded_reads_are_stuck());
	if (files->failure == NULL) /* a failing commit is logged elsewhere */
		log_change(js, WRITES_HANG, lane_is_stalled(files, js->now));
}
