# what a role may do
if LINUX
check_PROGRAMS += tests/unit/common/test_sandbox
tests_unit_common_test_sandbox_SOURCES = tests/unit/common/test_sandbox.c
tests_unit_common_test_sandbox_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_sandbox

check_PROGRAMS += tests/unit/common/test_sandbox_lookup
tests_unit_common_test_sandbox_lookup_SOURCES = tests/unit/common/test_sandbox_lookup.c
tests_unit_common_test_sandbox_lookup_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_sandbox_lookup

check_PROGRAMS += tests/unit/natsd-supervisor/test_logqueue
tests_unit_natsd_supervisor_test_logqueue_SOURCES = tests/unit/natsd-supervisor/test_logqueue.c \
	natsd-supervisor/log/logqueue.c natsd-supervisor/chore/chore.c
tests_unit_natsd_supervisor_test_logqueue_LDADD = $(TEST_LIBS)
TESTS += tests/unit/natsd-supervisor/test_logqueue

check_PROGRAMS += tests/unit/natsd-supervisor/test_cgroup
tests_unit_natsd_supervisor_test_cgroup_SOURCES = tests/unit/natsd-supervisor/test_cgroup.c \
	natsd-supervisor/children/cgroup.h natsd-supervisor/children/cgroup.c
tests_unit_natsd_supervisor_test_cgroup_LDADD = $(TEST_LIBS)
TESTS += tests/unit/natsd-supervisor/test_cgroup
endif
