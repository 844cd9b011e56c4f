# the configuration's grammar and the table of options
check_PROGRAMS += tests/unit/common/test_conf
tests_unit_common_test_conf_SOURCES = tests/unit/common/test_conf.c \
	tests/support/conf_print.c tests/support/conf_print.h
tests_unit_common_test_conf_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_conf
EXTRA_DIST += tests/config

check_PROGRAMS += tests/unit/common/test_options
tests_unit_common_test_options_SOURCES = tests/unit/common/test_options.c
tests_unit_common_test_options_LDADD = $(TEST_LIBS)
TESTS += tests/unit/common/test_options
