# authentication: keys, hashes, decisions, helper threads, connections
AUTH_TESTS = tests/unit/natsd-front/test_auth tests/unit/natsd-front/test_helpers tests/unit/natsd-front/test_auth_conn
check_PROGRAMS += $(AUTH_TESTS)
TESTS += $(AUTH_TESTS)
tests_unit_natsd_front_test_auth_SOURCES = tests/unit/natsd-front/test_auth.c tests/unit/unit.h
tests_unit_natsd_front_test_auth_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_helpers_SOURCES = tests/unit/natsd-front/test_helpers.c tests/unit/unit.h
tests_unit_natsd_front_test_helpers_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_auth_conn_SOURCES = tests/unit/natsd-front/test_auth_conn.c $(FRONT_RIG)
tests_unit_natsd_front_test_auth_conn_LDADD = $(FRONT_TEST_LIBS)
