STORE_LIBS = $(LMDB_LIBS)
# the storage engine: a library of natsd-js, of its tests and of natsd-store
noinst_LIBRARIES += natsd-js/store/libstore.a
natsd_js_store_libstore_a_SOURCES = \
	natsd-js/store/store.h natsd-js/store/store_priv.h natsd-js/store/store.c \
	natsd-js/store/append.c natsd-js/store/block.c natsd-js/store/care.c natsd-js/store/catalogue.c natsd-js/store/coding.c \
	natsd-js/store/checkpoint.c natsd-js/store/expire.c natsd-js/store/find_priv.h natsd-js/store/find.c natsd-js/store/find_list.c natsd-js/store/limits.c \
	natsd-js/store/contents.h natsd-js/store/contents.c natsd-js/store/contents_read.c natsd-js/store/hashes.c \
	natsd-js/store/ids.h natsd-js/store/ids.c natsd-js/store/ids_file.c natsd-js/store/ids_spill.c natsd-js/store/stream_ids.h natsd-js/store/stream_ids.c \
	natsd-js/store/index.h natsd-js/store/index.c natsd-js/store/job.h natsd-js/store/job.c natsd-js/store/job_stream.c \
	natsd-js/store/keep.h natsd-js/store/keep.c natsd-js/store/keep_file.c \
	natsd-js/store/large.h natsd-js/store/large.c natsd-js/store/large_write.c \
	natsd-js/store/compaction.h natsd-js/store/compaction.c natsd-js/store/recount.h natsd-js/store/recount.c \
	natsd-js/store/ids_copy.c natsd-js/store/deadlines.h natsd-js/store/deadlines.c \
	natsd-js/store/cut.c natsd-js/store/mark.c natsd-js/store/purge.c natsd-js/store/room.c \
	natsd-js/store/census.h natsd-js/store/census.c natsd-js/store/walk.h natsd-js/store/walk.c \
	natsd-js/store/filter.c natsd-js/store/find_count.c natsd-js/store/find_lasts.c natsd-js/store/find_next.c \
	natsd-js/store/digest.c natsd-js/store/discard.h natsd-js/store/discard.c natsd-js/store/pattern.h natsd-js/store/pattern.c natsd-js/store/table.h natsd-js/store/table.c \
	natsd-js/store/find_page.c natsd-js/store/prefixes.h natsd-js/store/prefixes.c \
	natsd-js/store/open.c natsd-js/store/owners.c \
	natsd-js/store/know.c natsd-js/store/later.c natsd-js/store/read.c natsd-js/store/restore.h natsd-js/store/restore.c \
	natsd-js/store/rewrite.c natsd-js/store/snapshot.h natsd-js/store/snapshot_priv.h \
	natsd-js/store/snapshot.c \
	natsd-js/store/record.h natsd-js/store/record.c natsd-js/store/recover.c \
	natsd-js/store/remove.c natsd-js/store/seqset.h natsd-js/store/seqset.c \
	natsd-js/store/small.c natsd-js/store/space.h natsd-js/store/space.c natsd-js/store/state_file.c \
	natsd-js/store/stream_sums.h natsd-js/store/stream_sums.c natsd-js/store/index/sums.h natsd-js/store/index/sums.c \
	natsd-js/store/index/sums_pairs.h natsd-js/store/index/sums_pairs.c natsd-js/store/index/sums_merge.h natsd-js/store/index/sums_merge.c \
	natsd-js/store/index/sums_priv.h natsd-js/store/index/sums_run.h natsd-js/store/index/sums_run.c natsd-js/store/index/sums_seal.h natsd-js/store/index/sums_seal.c \
	natsd-js/store/index/sums_places.h natsd-js/store/index/sums_places.c natsd-js/store/index/sums_write.c natsd-js/store/index/sums_verify.c \
	natsd-js/store/subjects.h natsd-js/store/subjects.c natsd-js/store/tail.c
EXTRA_DIST += natsd-js/store/FORMAT
