# every allocation of libcommon.a fails once
check_PROGRAMS += tests/unit/common/test_oom
TESTS += tests/unit/common/test_oom
tests_unit_common_test_oom_SOURCES = tests/unit/common/test_oom.c tests/unit/unit.h \
	tests/support/conf_print.c tests/support/conf_print.h
tests_unit_common_test_oom_LDADD = $(TEST_LIBS)
tests_unit_common_test_oom_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc \
	-Wl,--wrap=reallocarray,--wrap=aligned_alloc,--wrap=strdup,--wrap=strndup,--wrap=free
