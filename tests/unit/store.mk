# the I/O table, the journal and the store of natsd-js
EXTRA_DIST += tests/unit/store_mutants.py tests/unit/natsd-js/store_coding.h tests/unit/natsd-js/store_life.h
dist_check_SCRIPTS += tests/unit/store_codings tests/unit/store_disks
TESTS += tests/unit/store_codings tests/unit/store_disks
check_LIBRARIES += tests/libdisktest.a
tests_libdisktest_a_SOURCES = tests/support/disk_memory.h tests/support/disk_memory_priv.h \
	tests/support/disk_memory.c tests/support/disk_memory_image.c \
	tests/support/disk_faulty.h tests/support/disk_faulty.c \
	tests/unit/natsd-js/any_disk.h tests/unit/natsd-js/any_disk.c
STORE_TEST_LIBS = natsd-js/store/libstore.a $(STORE_LIBS) tests/libdisktest.a $(TEST_LIBS)

# The one that takes longest begins first.
STORE_TESTS = tests/unit/natsd-js/test_store_model tests/unit/natsd-js/test_store_disk tests/unit/natsd-js/test_store_journal_faults \
	tests/unit/natsd-js/test_store_journal tests/unit/natsd-js/test_store_journal_restarts tests/unit/natsd-js/test_store_direct \
	tests/unit/natsd-js/test_store_parts tests/unit/natsd-js/test_store_damage tests/unit/natsd-js/test_store_refused tests/unit/natsd-js/test_store_tool \
	tests/unit/natsd-js/test_store_oom tests/unit/natsd-js/test_store_care tests/unit/natsd-js/test_store_large \
	tests/unit/natsd-js/test_store_faults tests/unit/natsd-js/test_store_index tests/unit/natsd-js/test_store_snapshot tests/unit/natsd-js/test_store_restore \
	tests/unit/natsd-js/test_store_ids tests/unit/natsd-js/test_store_find tests/unit/natsd-js/test_store_read tests/unit/natsd-js/test_store_memory \
	tests/unit/natsd-js/test_store_open_commit \
	tests/unit/natsd-js/test_store_owners tests/unit/natsd-js/test_store_stuck tests/unit/natsd-js/test_store_full \
	tests/unit/natsd-js/test_store_kill tests/unit/natsd-js/test_store_limits tests/unit/natsd-js/test_store_sums \
	tests/unit/natsd-js/test_store_slices tests/unit/natsd-js/test_store_costs \
	tests/unit/natsd-js/test_store_clock tests/unit/natsd-js/test_store_room tests/unit/natsd-js/test_store_upkeep \
	tests/unit/natsd-js/test_store_space tests/unit/natsd-js/test_store_rebuild tests/unit/natsd-js/test_store_reports \
	tests/unit/natsd-js/test_store_coding tests/unit/natsd-js/test_store_coded tests/unit/natsd-js/test_store_sealed \
	tests/unit/common/test_reserve tests/unit/common/test_space_level
check_PROGRAMS += $(STORE_TESTS)
TESTS += $(STORE_TESTS)

tests_unit_common_test_reserve_SOURCES = tests/unit/common/test_reserve.c tests/unit/seed.h
tests_unit_common_test_reserve_LDADD = $(STORE_TEST_LIBS)
tests_unit_common_test_space_level_SOURCES = tests/unit/common/test_space_level.c
tests_unit_common_test_space_level_LDADD = $(TEST_LIBS)
tests_unit_natsd_js_test_store_disk_SOURCES = tests/unit/natsd-js/test_store_disk.c
tests_unit_natsd_js_test_store_disk_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_direct_SOURCES = tests/unit/natsd-js/test_store_direct.c tests/unit/seed.h \
	tests/unit/natsd-js/journal_rig.h tests/unit/natsd-js/journal_rig.c
tests_unit_natsd_js_test_store_direct_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_direct_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=pwritev,--wrap=fallocate
tests_unit_natsd_js_test_store_coding_SOURCES = tests/unit/natsd-js/test_store_coding.c
tests_unit_natsd_js_test_store_coding_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_coded_SOURCES = tests/unit/natsd-js/test_store_coded.c tests/unit/seed.h
tests_unit_natsd_js_test_store_coded_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_sealed_SOURCES = tests/unit/natsd-js/test_store_sealed.c tests/unit/natsd-js/store_dir.h
tests_unit_natsd_js_test_store_sealed_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_journal_SOURCES = tests/unit/natsd-js/test_store_journal.c \
	tests/unit/natsd-js/journal_rig.h tests/unit/natsd-js/journal_rig.c
tests_unit_natsd_js_test_store_journal_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_journal_faults_SOURCES = tests/unit/natsd-js/test_store_journal_faults.c tests/unit/seed.h \
	tests/unit/natsd-js/journal_rig.h tests/unit/natsd-js/journal_rig.c
tests_unit_natsd_js_test_store_journal_faults_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_journal_restarts_SOURCES = tests/unit/natsd-js/test_store_journal_restarts.c tests/unit/seed.h \
	tests/unit/natsd-js/journal_rig.h tests/unit/natsd-js/journal_rig.c
tests_unit_natsd_js_test_store_journal_restarts_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_model_SOURCES = tests/unit/natsd-js/test_store_model.c tests/unit/natsd-js/store_model.h \
	tests/unit/natsd-js/store_dir.h \
	tests/unit/natsd-js/store_model.c tests/unit/seed.h
tests_unit_natsd_js_test_store_model_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_owners_SOURCES = tests/unit/natsd-js/test_store_owners.c tests/unit/seed.h \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_owners_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_parts_SOURCES = tests/unit/natsd-js/test_store_parts.c tests/unit/seed.h
tests_unit_natsd_js_test_store_parts_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_damage_SOURCES = tests/unit/natsd-js/test_store_damage.c tests/unit/natsd-js/damage_rig.h \
	tests/unit/natsd-js/store_model.h tests/unit/natsd-js/store_model.c tests/unit/seed.h
tests_unit_natsd_js_test_store_damage_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_refused_SOURCES = tests/unit/natsd-js/test_store_refused.c tests/unit/natsd-js/damage_rig.h \
	tests/unit/natsd-js/store_model.h tests/unit/natsd-js/store_model.c tests/unit/seed.h
tests_unit_natsd_js_test_store_refused_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_tool_SOURCES = tests/unit/natsd-js/test_store_tool.c tests/unit/natsd-js/store_dir.h
tests_unit_natsd_js_test_store_tool_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_care_SOURCES = tests/unit/natsd-js/test_store_care.c
tests_unit_natsd_js_test_store_care_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_large_SOURCES = tests/unit/natsd-js/test_store_large.c tests/unit/seed.h
tests_unit_natsd_js_test_store_large_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_open_commit_SOURCES = tests/unit/natsd-js/test_store_open_commit.c tests/unit/seed.h \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_open_commit_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_faults_SOURCES = tests/unit/natsd-js/test_store_faults.c tests/unit/seed.h \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_faults_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_stuck_SOURCES = tests/unit/natsd-js/test_store_stuck.c tests/unit/seed.h \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_stuck_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_full_SOURCES = tests/unit/natsd-js/test_store_full.c tests/unit/natsd-js/store_dir.h \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_full_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_kill_SOURCES = tests/unit/natsd-js/test_store_kill.c tests/unit/natsd-js/store_dir.h \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_kill_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_reports_SOURCES = tests/unit/natsd-js/test_store_reports.c tests/unit/natsd-js/store_dir.h \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_reports_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_limits_SOURCES = tests/unit/natsd-js/test_store_limits.c tests/unit/natsd-js/store_dir.h \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_limits_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_sums_SOURCES = tests/unit/natsd-js/test_store_sums.c tests/unit/natsd-js/store_dir.h tests/unit/seed.h
tests_unit_natsd_js_test_store_sums_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_index_SOURCES = tests/unit/natsd-js/test_store_index.c tests/unit/natsd-js/store_dir.h
tests_unit_natsd_js_test_store_index_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_memory_SOURCES = tests/unit/natsd-js/test_store_memory.c tests/unit/natsd-js/store_dir.h
tests_unit_natsd_js_test_store_memory_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_clock_SOURCES = tests/unit/natsd-js/test_store_clock.c \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_clock_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_room_SOURCES = tests/unit/natsd-js/test_store_room.c \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_room_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_upkeep_SOURCES = tests/unit/natsd-js/test_store_upkeep.c \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_store_upkeep_LDADD = $(STORE_TEST_LIBS)
SNAPSHOT_RIG = tests/unit/natsd-js/snapshot_rig.h tests/unit/natsd-js/snapshot_rig.c tests/unit/natsd-js/store_coding.h
tests_unit_natsd_js_test_store_restore_SOURCES = tests/unit/natsd-js/test_store_restore.c $(SNAPSHOT_RIG) \
	tests/unit/natsd-js/store_model.h tests/unit/natsd-js/store_model.c tests/unit/seed.h
tests_unit_natsd_js_test_store_restore_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_snapshot_SOURCES = tests/unit/natsd-js/test_store_snapshot.c tests/unit/natsd-js/store_dir.h \
	tests/unit/natsd-js/store_model.h tests/unit/natsd-js/store_model.c tests/unit/seed.h $(SNAPSHOT_RIG)
tests_unit_natsd_js_test_store_snapshot_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_ids_SOURCES = tests/unit/natsd-js/test_store_ids.c
tests_unit_natsd_js_test_store_ids_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_read_SOURCES = tests/unit/natsd-js/test_store_read.c tests/unit/seed.h tests/unit/natsd-js/store_dir.h
tests_unit_natsd_js_test_store_read_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_find_SOURCES = tests/unit/natsd-js/test_store_find.c tests/unit/seed.h
tests_unit_natsd_js_test_store_find_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_oom_SOURCES = tests/unit/natsd-js/test_store_oom.c tests/unit/natsd-js/store_dir.h
tests_unit_natsd_js_test_store_oom_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_oom_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc \
	-Wl,--wrap=reallocarray,--wrap=posix_memalign,--wrap=free


check_PROGRAMS += tests/fuzz/replay_store_files
tests_fuzz_replay_store_files_SOURCES = tests/fuzz/fuzz_store_files.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_store_files_LDADD = natsd-js/store/libstore.a $(STORE_LIBS) tests/libdisktest.a $(COMMON_LIBS)
TESTS += tests/fuzz/replay_store_files

check_PROGRAMS += tests/fuzz/replay_reserve
tests_fuzz_replay_reserve_SOURCES = tests/fuzz/fuzz_reserve.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_reserve_LDADD = tests/libdisktest.a $(COMMON_LIBS)
TESTS += tests/fuzz/replay_reserve
check_PROGRAMS += tests/fuzz/replay_coded
tests_fuzz_replay_coded_SOURCES = tests/fuzz/fuzz_coded.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_coded_LDADD = tests/libdisktest.a $(COMMON_LIBS)
TESTS += tests/fuzz/replay_coded

check_PROGRAMS += tests/fuzz/replay_sums_run
tests_fuzz_replay_sums_run_SOURCES = tests/fuzz/fuzz_sums_run.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_sums_run_LDADD = natsd-js/store/libstore.a $(STORE_LIBS) tests/libdisktest.a $(COMMON_LIBS)
TESTS += tests/fuzz/replay_sums_run

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_sums_run
tests_fuzz_fuzz_sums_run_SOURCES = tests/fuzz/fuzz_sums_run.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_sums_run_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_sums_run_LDADD = $(tests_fuzz_replay_sums_run_LDADD)
noinst_PROGRAMS += tests/fuzz/fuzz_reserve
tests_fuzz_fuzz_reserve_SOURCES = tests/fuzz/fuzz_reserve.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_reserve_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_reserve_LDADD = tests/libdisktest.a $(COMMON_LIBS)
noinst_PROGRAMS += tests/fuzz/fuzz_coded
tests_fuzz_fuzz_coded_SOURCES = tests/fuzz/fuzz_coded.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_coded_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_coded_LDADD = tests/libdisktest.a $(COMMON_LIBS)
noinst_PROGRAMS += tests/fuzz/fuzz_store_files
tests_fuzz_fuzz_store_files_SOURCES = tests/fuzz/fuzz_store_files.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_store_files_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_store_files_LDADD = natsd-js/store/libstore.a $(STORE_LIBS) tests/libdisktest.a $(COMMON_LIBS)
endif

BENCHMARKS += tests/bench/bench_store
tests_bench_bench_store_SOURCES = tests/bench/bench_store.h tests/bench/bench_store.c \
	tests/bench/bench_store_append.c tests/bench/bench_store_large.c
tests_bench_bench_store_LDADD = natsd-js/store/libstore.a $(STORE_LIBS) $(COMMON_LIBS)

check_PROGRAMS += tests/fuzz/replay_archive
tests_fuzz_replay_archive_SOURCES = tests/fuzz/fuzz_archive.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_archive_LDADD = $(JETSTREAM_LIBS) tests/libdisktest.a $(COMMON_LIBS)
TESTS += tests/fuzz/replay_archive
if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_archive
tests_fuzz_fuzz_archive_SOURCES = tests/fuzz/fuzz_archive.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_archive_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_archive_LDADD = $(tests_fuzz_replay_archive_LDADD)
endif

tests_unit_natsd_js_test_store_slices_SOURCES = tests/unit/natsd-js/test_store_slices.c \
	tests/unit/natsd-js/slice_rig.h tests/unit/natsd-js/slice_rig.c
tests_unit_natsd_js_test_store_slices_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_costs_SOURCES = tests/unit/natsd-js/test_store_costs.c \
	tests/unit/natsd-js/slice_rig.h tests/unit/natsd-js/slice_rig.c
tests_unit_natsd_js_test_store_costs_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_space_SOURCES = tests/unit/natsd-js/test_store_space.c tests/unit/seed.h
tests_unit_natsd_js_test_store_space_LDADD = $(STORE_TEST_LIBS)
tests_unit_natsd_js_test_store_rebuild_SOURCES = tests/unit/natsd-js/test_store_rebuild.c tests/unit/seed.h \
	tests/unit/natsd-js/slice_rig.h tests/unit/natsd-js/slice_rig.c
tests_unit_natsd_js_test_store_rebuild_LDADD = $(STORE_TEST_LIBS)
