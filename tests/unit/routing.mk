# subjects, subscriptions, reclamation, timers, headers, JSON
ROUTING_TESTS = \
	tests/unit/common/test_subject \
	tests/unit/common/test_qsbr \
	tests/unit/common/test_trie \
	tests/unit/common/test_trie_cache \
	tests/unit/common/test_waiter \
	tests/unit/common/test_wheel \
	tests/unit/common/test_header \
	tests/unit/common/test_transform \
	tests/unit/common/test_json_out
check_PROGRAMS += $(ROUTING_TESTS)
TESTS += $(ROUTING_TESTS)

tests_unit_common_test_subject_SOURCES = tests/unit/common/test_subject.c
tests_unit_common_test_subject_LDADD = $(TEST_LIBS)
tests_unit_common_test_qsbr_SOURCES = tests/unit/common/test_qsbr.c
tests_unit_common_test_qsbr_LDADD = $(TEST_LIBS)
tests_unit_common_test_trie_SOURCES = tests/unit/common/test_trie.c tests/unit/seed.h
tests_unit_common_test_trie_LDADD = $(TEST_LIBS)
tests_unit_common_test_trie_cache_SOURCES = tests/unit/common/test_trie_cache.c tests/unit/seed.h
tests_unit_common_test_trie_cache_LDADD = $(TEST_LIBS)
tests_unit_common_test_waiter_SOURCES = tests/unit/common/test_waiter.c tests/unit/seed.h
tests_unit_common_test_waiter_LDADD = $(TEST_LIBS)
tests_unit_common_test_wheel_SOURCES = tests/unit/common/test_wheel.c tests/unit/seed.h
tests_unit_common_test_wheel_LDADD = $(TEST_LIBS)
tests_unit_common_test_header_SOURCES = tests/unit/common/test_header.c
tests_unit_common_test_header_LDADD = $(TEST_LIBS)
tests_unit_common_test_json_out_SOURCES = tests/unit/common/test_json_out.c
tests_unit_common_test_json_out_LDADD = $(TEST_LIBS)
tests_unit_common_test_transform_SOURCES = tests/unit/common/test_transform.c
tests_unit_common_test_transform_LDADD = $(TEST_LIBS)
