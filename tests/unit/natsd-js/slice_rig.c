#include "config.h"

#include <check.h>

#include "tests/unit/natsd-js/slice_rig.h"
#include "tests/unit/natsd-js/store_dir.h"

static void
open_store(struct slice_rig *r)
{
	struct err err;

	r->store = store_open(r->disk, &r->options, &err);
	if (r->store == NULL)
		ck_abort_msg("%s", err.text);
	r->stream = stream_find(r->store, STR("A"), STR("S"));
}

void
slice_rig_begin(struct slice_rig *r, enum sums_place place, uint32_t block_bytes)
{
	const struct stream_identity identity = { .account = STR("A"), .name = STR("S") };

	*r = (struct slice_rig){ .dir = STORE_DIR_INIT, .options = store_options_default() };
	ck_assert_ptr_nonnull(store_dir_make(r->dir));
	ck_assert_int_gt(snprintf(r->index, sizeof(r->index), "%s/index", r->dir), 0);
	r->options.journal.segment_bytes = 1u << 20;
	r->options.block_bytes = block_bytes;
	r->options.reserve = r->options.care_rate = 0;
	r->options.thread = false;
	r->options.index = place == SUMS_IN_MEMORY ? NULL : r->index;
	r->options.subject_cache = 8u << 10;
	if (place == SUMS_SEALED) {
		r->keys.cipher = CIPHER_AES;
		ck_assert_int_eq(coding_keys_add(&r->keys, STR("secret"), NULL), 0);
		r->options.keys = &r->keys;
	}
	r->disk = store_dir_open(r->dir);
	open_store(r);
	ck_assert(stream_create(r->store, &identity, &r->stream, NULL) == RESULT_OK);
}

void
slice_rig_reopen(struct slice_rig *r)
{
	ck_assert_int_eq(store_close(r->store, NULL), 0);
	open_store(r);
}

void
slice_rig_end(struct slice_rig *r)
{
	store_abandon(r->store);
	disk_free(r->disk);
	store_dir_remove(r->dir);
}

void
slice_rig_settle(struct slice_rig *r)
{
	for (unsigned i = 0; i < 2; i++)
		ck_assert(store_checkpoint(r->store, NULL) == RESULT_OK);
}

uint64_t
slice_rig_append(struct slice_rig *r, struct store_message m)
{
	enum result result;
	struct err err;

	while (is_unfinished(result = stream_append(r->stream, &m, &err)))
		slice_rig_settle(r);
	if (result != RESULT_OK)
		ck_abort_msg("%s", err.text);
	return (m.seq);
}
