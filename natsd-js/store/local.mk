STORE_LIBS = $(LMDB_LIBS)
# the storage engine: a library of natsd-js, of its tests and of natsd-store
noinst_LIBRARIES += natsd-js/store/libstore.a
natsd_js_store_libstore_a_SOURCES = \
	natsd-js/store/open.c natsd-js/store/owners.c natsd-js/store/owners.h \
	natsd-js/store/restore.h natsd-js/store/snapshot.h natsd-js/store/store.c \
	natsd-js/store/store.h natsd-js/store/turn.c \
	natsd-js/store/base/deferred_free.c \
	natsd-js/store/base/deferred_free.h natsd-js/store/subject/pattern.c natsd-js/store/subject/pattern.h \
	natsd-js/store/base/record.c natsd-js/store/base/record.h natsd-js/store/base/seqset.c \
	natsd-js/store/base/seqset.h \
	natsd-js/store/core/directory.h \
	natsd-js/store/core/directory.c \
	natsd-js/store/core/errands.h \
	natsd-js/store/core/errands.c \
	natsd-js/store/core/owner.c natsd-js/store/core/owner.h natsd-js/store/core/stream.c \
	natsd-js/store/core/timeline.c natsd-js/store/core/timeline.h natsd-js/store/find/find_time.c \
	natsd-js/store/core/stream.h natsd-js/store/core/keys_file.c natsd-js/store/core/keys_file.h \
	natsd-js/store/block/blocks_write.c \
	natsd-js/store/block/blocks_job.c \
	natsd-js/store/block/blocks_job.h \
	natsd-js/store/block/list_load.c \
	natsd-js/store/block/deadlines.c \
	natsd-js/store/block/list.h \
	natsd-js/store/block/list.c \
	natsd-js/store/block/check.c natsd-js/store/block/block.c natsd-js/store/block/block.h natsd-js/store/block/contents.c \
	natsd-js/store/block/contents.h natsd-js/store/block/contents_read.c natsd-js/store/block/hashes.c \
	natsd-js/store/block/large.c natsd-js/store/block/large.h natsd-js/store/block/large_write.c \
	natsd-js/store/block/load.c natsd-js/store/block/losses.c \
	natsd-js/store/block/messages.c natsd-js/store/block/pin.c \
	natsd-js/store/block/pin.h natsd-js/store/block/read.c natsd-js/store/block/tail.c \
	natsd-js/store/block/unreadable.c \
	natsd-js/store/subject/prefixes.c natsd-js/store/subject/prefixes.h natsd-js/store/subject/recount.c \
	natsd-js/store/subject/recount.h natsd-js/store/subject/stream_sums.c natsd-js/store/subject/stream_sums.h \
	natsd-js/store/subject/subjects.c natsd-js/store/subject/subjects.h natsd-js/store/subject/sums.c \
	natsd-js/store/subject/sums.h natsd-js/store/subject/sums_merge.c natsd-js/store/subject/sums_merge.h \
	natsd-js/store/subject/sums_base.c natsd-js/store/subject/sums_base.h \
	natsd-js/store/subject/sums_build.c natsd-js/store/subject/sums_build.h \
	natsd-js/store/subject/sums_page.c natsd-js/store/subject/sums_page.h \
	natsd-js/store/subject/sums_run.c natsd-js/store/subject/sums_run.h \
	natsd-js/store/subject/sums_prune.c natsd-js/store/subject/sums_prune.h \
	natsd-js/store/subject/sums_scan.c natsd-js/store/subject/sums_scan.h \
	natsd-js/store/subject/sums_priv.h natsd-js/store/subject/sums_write.c \
	natsd-js/store/find/subject_census.c natsd-js/store/find/subject_census.h natsd-js/store/find/digest.c \
	natsd-js/store/find/filter.c natsd-js/store/find/filter.h natsd-js/store/find/find.c \
	natsd-js/store/find/find.h natsd-js/store/find/find_count.c natsd-js/store/find/find_lasts.c \
	natsd-js/store/find/find_list.c natsd-js/store/find/find_next.c natsd-js/store/find/find_page.c \
	natsd-js/store/find/walk.c natsd-js/store/find/walk.h \
	natsd-js/store/commit/carry.c natsd-js/store/commit/carry.h \
	natsd-js/store/commit/commit.c natsd-js/store/commit/commit.h natsd-js/store/commit/keep.c \
	natsd-js/store/commit/keep.h natsd-js/store/commit/mark.c natsd-js/store/commit/room.c \
	natsd-js/store/commit/space.c natsd-js/store/commit/sizes.c natsd-js/store/commit/space.h \
	natsd-js/store/ids/ids.c natsd-js/store/ids/ids.h natsd-js/store/ids/ids_copy.c \
	natsd-js/store/ids/ids_file.c natsd-js/store/ids/ids_spill.c natsd-js/store/ids/ids_shed.c natsd-js/store/ids/ids_transfer.c natsd-js/store/ids/stream_ids.c \
	natsd-js/store/ids/stream_ids.h \
	natsd-js/store/change/append.c natsd-js/store/change/change.h natsd-js/store/change/expire.c \
	natsd-js/store/change/limits.c natsd-js/store/change/purge.c natsd-js/store/change/remove.c \
	natsd-js/store/change/residue.c natsd-js/store/change/residue.h \
	natsd-js/store/change/small.c natsd-js/store/change/small.h \
	natsd-js/store/reclaim/compaction.c natsd-js/store/reclaim/reclaim.h natsd-js/store/reclaim/rekey.c natsd-js/store/reclaim/rewrite.c \
	natsd-js/store/reclaim/scrub.c natsd-js/store/reclaim/malloc_trim.c natsd-js/store/reclaim/footprint.c \
	natsd-js/store/checkpoint/cut_store.c \
	natsd-js/store/checkpoint/probe.c \
	natsd-js/store/checkpoint/catalogue.c natsd-js/store/checkpoint/checkpoint.c natsd-js/store/checkpoint/checkpoint.h \
	natsd-js/store/checkpoint/cut.c \
	natsd-js/store/checkpoint/job.c natsd-js/store/checkpoint/job.h \
	natsd-js/store/checkpoint/job_stream.c natsd-js/store/checkpoint/keep_file.c natsd-js/store/checkpoint/reserve_job.c \
	natsd-js/store/checkpoint/state_file.c natsd-js/store/checkpoint/submit.c \
	natsd-js/store/recovery/catalogue_load.c natsd-js/store/recovery/keys.c \
	natsd-js/store/recovery/format.c natsd-js/store/recovery/offline_probe.c \
	natsd-js/store/recovery/payloads.c \
	natsd-js/store/recovery/recover.c natsd-js/store/recovery/recovery.h natsd-js/store/recovery/streams.c \
	natsd-js/store/transfer/restore.c natsd-js/store/transfer/snapshot.c
EXTRA_DIST += natsd-js/store/FORMAT
