TLS_TESTS = tests/unit/natsd-front/test_proxy_header tests/unit/natsd-front/test_tls tests/unit/natsd-front/test_tls_layer
check_PROGRAMS += $(TLS_TESTS)
TESTS += $(TLS_TESTS)
tests_unit_natsd_front_test_proxy_header_SOURCES = tests/unit/natsd-front/test_proxy_header.c tests/unit/unit.h
tests_unit_natsd_front_test_proxy_header_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_tls_SOURCES = tests/unit/natsd-front/test_tls.c tests/unit/natsd-front/tls_client.c tests/unit/natsd-front/tls_client.h \
	natsd-supervisor/keeper/keyring.c natsd-supervisor/keeper/signer.c $(FRONT_RIG)
tests_unit_natsd_front_test_tls_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_tls_layer_SOURCES = tests/unit/natsd-front/test_tls_layer.c tests/unit/natsd-front/tls_client.c
tests_unit_natsd_front_test_tls_layer_LDADD = $(FRONT_TEST_LIBS)
