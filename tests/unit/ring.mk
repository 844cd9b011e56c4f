# tests of numbers, memory, rings, frames and the control channel
EXTRA_DIST += tests/unit/unit.h

check_PROGRAMS += tests/unit/common/test_address
tests_unit_common_test_address_SOURCES = tests/unit/common/test_address.c
tests_unit_common_test_address_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_address

check_PROGRAMS += tests/unit/common/test_num
tests_unit_common_test_num_SOURCES = tests/unit/common/test_num.c
tests_unit_common_test_num_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_num

check_PROGRAMS += tests/unit/common/test_buf
tests_unit_common_test_buf_SOURCES = tests/unit/common/test_buf.c
tests_unit_common_test_buf_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_buf

check_PROGRAMS += tests/unit/common/test_pool
tests_unit_common_test_pool_SOURCES = tests/unit/common/test_pool.c
tests_unit_common_test_pool_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_pool

check_PROGRAMS += tests/unit/common/test_err_log
tests_unit_common_test_err_log_SOURCES = tests/unit/common/test_err_log.c
tests_unit_common_test_err_log_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_err_log

check_PROGRAMS += tests/unit/common/test_bounded_read
tests_unit_common_test_bounded_read_SOURCES = tests/unit/common/test_bounded_read.c
tests_unit_common_test_bounded_read_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_bounded_read

check_PROGRAMS += tests/unit/common/test_shm
tests_unit_common_test_shm_SOURCES = tests/unit/common/test_shm.c
tests_unit_common_test_shm_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_shm

if LINUX
check_PROGRAMS += tests/unit/common/test_shm_openbsd
tests_unit_common_test_shm_openbsd_SOURCES = tests/unit/common/test_shm_openbsd.c \
	tests/unit/common/openbsd_stand_in.h common/ring/shm_openbsd.c
tests_unit_common_test_shm_openbsd_CFLAGS = $(AM_CFLAGS) \
	-include $(srcdir)/tests/unit/common/openbsd_stand_in.h
tests_unit_common_test_shm_openbsd_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_shm_openbsd
endif

check_PROGRAMS += tests/unit/common/test_cursor
tests_unit_common_test_cursor_SOURCES = tests/unit/common/test_cursor.c
tests_unit_common_test_cursor_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_cursor

check_PROGRAMS += tests/unit/common/test_ring
tests_unit_common_test_ring_SOURCES = tests/unit/common/test_ring.c
tests_unit_common_test_ring_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_ring

check_PROGRAMS += tests/unit/common/test_inbox
tests_unit_common_test_inbox_SOURCES = tests/unit/common/test_inbox.c
tests_unit_common_test_inbox_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_inbox

check_PROGRAMS += tests/unit/common/test_ring_merge
tests_unit_common_test_ring_merge_SOURCES = tests/unit/common/test_ring_merge.c
tests_unit_common_test_ring_merge_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_ring_merge

check_PROGRAMS += tests/unit/common/torture_ring
tests_unit_common_torture_ring_SOURCES = tests/unit/common/torture_ring.c
tests_unit_common_torture_ring_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/torture_ring

check_PROGRAMS += tests/unit/common/test_ring_hostile
tests_unit_common_test_ring_hostile_SOURCES = tests/unit/common/test_ring_hostile.c
tests_unit_common_test_ring_hostile_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_ring_hostile

check_PROGRAMS += tests/unit/common/test_frame
tests_unit_common_test_frame_SOURCES = tests/unit/common/test_frame.c
tests_unit_common_test_frame_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_frame

check_PROGRAMS += tests/unit/common/test_ctl
tests_unit_common_test_ctl_SOURCES = tests/unit/common/test_ctl.c
tests_unit_common_test_ctl_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_ctl

check_PROGRAMS += tests/unit/common/test_hub
tests_unit_common_test_hub_SOURCES = tests/unit/common/test_hub.c tests/unit/common/hub_stage.c tests/unit/common/hub_stage.h
tests_unit_common_test_hub_LDADD = $(TEST_LIBS) $(JANSSON_LIBS)
TESTS += tests/unit/common/test_hub

# The page about frames and their list say the same.
check_PROGRAMS += tests/tools/list_frames
tests_tools_list_frames_SOURCES = tests/tools/list_frames.c
tests_tools_list_frames_LDADD = $(COMMON_LIBS)
dist_check_SCRIPTS += tests/check-frames
TESTS += tests/check-frames
