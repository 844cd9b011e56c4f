# what a role may do
if LINUX
check_PROGRAMS += tests/unit/common/test_sandbox
tests_unit_common_test_sandbox_SOURCES = tests/unit/common/test_sandbox.c
tests_unit_common_test_sandbox_CFLAGS = $(AM_CFLAGS) $(CHECK_CFLAGS)
tests_unit_common_test_sandbox_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_sandbox

check_PROGRAMS += tests/unit/natsd-supervisor/test_volatile
tests_unit_natsd_supervisor_test_volatile_SOURCES = tests/unit/natsd-supervisor/test_volatile.c \
	natsd-supervisor/children/volatile.h natsd-supervisor/children/volatile.c
tests_unit_natsd_supervisor_test_volatile_CFLAGS = $(AM_CFLAGS) $(CHECK_CFLAGS)
tests_unit_natsd_supervisor_test_volatile_LDADD = $(TEST_LIBS)
TESTS += tests/unit/natsd-supervisor/test_volatile

check_PROGRAMS += tests/unit/natsd-supervisor/test_memory_limit
tests_unit_natsd_supervisor_test_memory_limit_SOURCES = tests/unit/natsd-supervisor/test_memory_limit.c \
	natsd-supervisor/children/memory_limit.h natsd-supervisor/children/memory_limit.c
tests_unit_natsd_supervisor_test_memory_limit_CFLAGS = $(AM_CFLAGS) $(CHECK_CFLAGS)
tests_unit_natsd_supervisor_test_memory_limit_LDADD = $(TEST_LIBS)
TESTS += tests/unit/natsd-supervisor/test_memory_limit

# The files of other systems, compiled against declarations of our own: they must not rot.
check_LIBRARIES += tests/unit/libsandbox_openbsd.a tests/unit/libsandbox_none.a
tests_unit_libsandbox_openbsd_a_SOURCES = common/sandbox/sandbox_openbsd.c natsd-front/auth/bcrypt_openbsd.c \
	natsd-front/loop/base_fd_kqueue.c natsd-front/base/heap_none.c common/ring/doorbell.c common/ring/shm.c \
	tests/unit/openbsd_decls.h tests/unit/openbsd/config.h tests/unit/openbsd/sys/event.h
tests_unit_libsandbox_openbsd_a_CPPFLAGS = -iquote $(top_srcdir)/tests/unit/openbsd $(AM_CPPFLAGS) \
	-include $(top_srcdir)/tests/unit/openbsd_decls.h -I$(top_srcdir)/tests/unit/openbsd
tests_unit_libsandbox_none_a_SOURCES = common/sandbox/sandbox_none.c
tests_unit_libsandbox_none_a_CPPFLAGS = $(AM_CPPFLAGS)
endif
