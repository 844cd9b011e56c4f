# who may connect, TLS: what the file comes to, and what the children are told of it
check_PROGRAMS += tests/unit/common/test_access tests/unit/natsd-supervisor/test_access_tree
tests_unit_common_test_access_SOURCES = tests/unit/common/test_access.c tests/unit/unit.h
tests_unit_common_test_access_LDADD = $(TEST_LIBS)

tests_unit_natsd_supervisor_test_access_tree_SOURCES = tests/unit/natsd-supervisor/test_access_tree.c tests/unit/unit.h
tests_unit_natsd_supervisor_test_access_tree_LDADD = natsd-supervisor/libconfig.a $(TEST_LIBS)
TESTS += tests/unit/common/test_access tests/unit/natsd-supervisor/test_access_tree
