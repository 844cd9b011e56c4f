# the monitoring port: requests, pages, connections
MONITOR_TESTS = \
	tests/unit/natsd-front/test_http tests/unit/natsd-front/test_prefix_cache \
	tests/unit/natsd-front/test_pages tests/unit/natsd-front/test_page_metrics
check_PROGRAMS += $(MONITOR_TESTS)
TESTS += $(MONITOR_TESTS)

tests_unit_natsd_front_test_http_SOURCES = tests/unit/natsd-front/test_http.c
tests_unit_natsd_front_test_http_LDADD = natsd-front/libfront.a $(TEST_LIBS) $(LIBSSL_LIBS)
tests_unit_natsd_front_test_prefix_cache_SOURCES = tests/unit/natsd-front/test_prefix_cache.c
tests_unit_natsd_front_test_prefix_cache_LDADD = natsd-front/libfront.a $(TEST_LIBS)
tests_unit_natsd_front_test_page_metrics_SOURCES = tests/unit/natsd-front/test_page_metrics.c tests/unit/natsd-front/page_facts.h
tests_unit_natsd_front_test_page_metrics_LDADD = natsd-front/libfront.a $(TEST_LIBS) $(JANSSON_LIBS) $(CRYPT_LIBS) \
	$(LIBSSL_LIBS)
tests_unit_natsd_front_test_pages_SOURCES = tests/unit/natsd-front/test_pages.c tests/unit/natsd-front/page_facts.h
tests_unit_natsd_front_test_pages_LDADD = natsd-front/libfront.a $(TEST_LIBS) $(JANSSON_LIBS) $(CRYPT_LIBS) \
	$(LIBSSL_LIBS)
