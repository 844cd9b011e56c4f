/*
 * damage_rig - one stream on a disk that something is done to, and whether all that is read of it is right.
 */
#ifndef TESTS_UNIT_DAMAGE_RIG_H
#define TESTS_UNIT_DAMAGE_RIG_H

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_model.h"
#include "tests/unit/unit.h"

#define MESSAGES 60u

static unsigned reports;
static char last_report[256];

static inline void
report(void *arg, bool damage, const char *text)
{
	(void)arg;
	if (!damage)
		return;
	reports++;
	snprintf(last_report, sizeof(last_report), "%s", text);
}

static inline struct store *
open_store(struct disk *d, struct err *err)
{
	struct store_options o = store_options_default();

	o.journal.segment_bytes = 16u << 10;
	o.journal.segments = 4;
	o.block_bytes = 2048;
	o.thread = false;
	o.report = report;
	reports = 0;
	store_test_coding(&o);
	return (store_open(d, &o, err));
}

static inline void
fill(unsigned i, struct store_message *m, uint8_t *memory)
{
	struct model_message mm = { .subject = (uint8_t)(i % 8), .what = i * 7 + 2,
		.time = 1000 + i };

	model_fill(&mm, m, memory);
}

/* Blocks on the disk with removals among them, and, unless `clean`, a tail in the journal. */
static inline struct disk *
base(bool clean)
{
	struct disk *d = any_disk(16u << 20);
	static uint8_t memory[MODEL_MESSAGE_MAX];
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 5 };
	struct store_message m;
	struct store *store;
	struct stream *s;
	struct err err;

	store = open_store(d, &err);
	ck_assert(stream_create(store, &c, &s, &err) == RESULT_OK);
	for (unsigned i = 1; i <= MESSAGES; i++) {
		fill(i, &m, memory);
		ck_assert(stream_append(s, &m, &err) == RESULT_OK);
		if (i % 10 == 0)
			ck_assert(stream_remove(s, i - 3, &err) == RESULT_OK);
		ck_assert(store_wait(store, &err) == RESULT_OK);
		if (i == 40)
			ck_assert(store_checkpoint(store, &err) == RESULT_OK);
	}
	ck_assert(stream_put(s, STR("key"), STR("value"), &err) == RESULT_OK);
	ck_assert(store_wait(store, &err) == RESULT_OK);
	if (clean)
		ck_assert_int_eq(store_close(store, &err), 0);
	else
		store_abandon(store);
	return (d);
}

struct seen {
	unsigned right, absent, damaged, error;
};

/* Reads all there is: what is read is right. */
static inline void
look(struct store *store, struct seen *seen)
{
	struct stream *s = stream_find(store, STR("A"), STR("S"));
	static uint8_t memory[MODEL_MESSAGE_MAX];
	struct store_message m, expect;
	struct err err;

	memset(seen, 0, sizeof(*seen));
	for (unsigned i = 1; s != NULL && i <= MESSAGES; i++) {
		switch (stream_load(s, i, &m, &err)) {
		case RESULT_OK:
			fill(i, &expect, memory);
			ck_assert(str_eq(m.subject, expect.subject));
			ck_assert(str_eq(m.headers, expect.headers));
			ck_assert(str_eq(m.payload, expect.payload));
			ck_assert_int_eq(m.time, expect.time);
			seen->right++;
			break;
		case RESULT_NONE:
			seen->absent++;
			break;
		case RESULT_DAMAGED:
			seen->damaged++;
			break;
		case RESULT_AGAIN:
		case WAIT_ROOM:
		case WAIT_READ:
		case WAIT_STREAM:
		case WAIT_PEER:
		case RESULT_FULL:
		case RESULT_ERROR:
			seen->error++;
			break;
		}
	}
}

static inline int
stream_folder_open(struct disk *d, char *name, uint64_t uid)
{
	struct err err;
	int top = disk_open_dir(d, DISK_ROOT, "natsd", &err);
	int streams = disk_open_dir(d, top, "streams", &err), folder;

	snprintf(name, 20, "%016" PRIx64, uid);
	folder = disk_open(d, streams, name, DISK_DIR);
	ck_assert_int_ge(folder, 0);
	disk_close(d, top);
	disk_close(d, streams);
	return (folder);
}

static inline uint64_t
uid_of(struct disk *d)
{
	struct err err;
	struct store *store = open_store(d, &err);
	uint64_t uid = stream_uid(stream_find(store, STR("A"), STR("S")));

	store_abandon(store);
	return (uid);
}

#endif
