# JetStream's API, without a server
JS_TESTS = tests/unit/natsd-js/test_stream_config tests/unit/natsd-js/test_consumer_config tests/unit/natsd-js/test_js_parts
check_PROGRAMS += $(JS_TESTS)
TESTS += $(JS_TESTS)
EXTRA_DIST += tests/js/record tests/js/stream_config.txt tests/js/consumer_config.txt tests/js/streams.talk \
	tests/js/consumers.talk tests/js/push.talk tests/js/direct.talk tests/js/retention.talk tests/js/advisory.talk tests/js/counter.talk tests/js/group.talk
tests_unit_natsd_js_test_stream_config_SOURCES = tests/unit/natsd-js/test_stream_config.c tests/unit/natsd-js/js_replay.h tests/unit/natsd-js/js_replay.c
tests_unit_natsd_js_test_stream_config_LDADD = natsd-js/api/libapi.a $(TEST_LIBS)
tests_unit_natsd_js_test_consumer_config_SOURCES = tests/unit/natsd-js/test_consumer_config.c tests/unit/natsd-js/js_replay.h \
	tests/unit/natsd-js/js_replay.c
tests_unit_natsd_js_test_consumer_config_LDADD = natsd-js/api/libapi.a $(TEST_LIBS)
JS_TESTS += tests/unit/natsd-js/test_js_core
tests_unit_natsd_js_test_js_core_SOURCES = tests/unit/natsd-js/test_js_core.c
tests_unit_natsd_js_test_js_core_LDADD = $(JETSTREAM_LIBS) $(TEST_LIBS)
JS_TESTS += tests/unit/natsd-js/test_js_flush
tests_unit_natsd_js_test_js_flush_SOURCES = tests/unit/natsd-js/test_js_flush.c tests/fuzz/js/front.c tests/fuzz/js/rig.c \
	tests/support/disk_memory.c tests/support/disk_memory_image.c
tests_unit_natsd_js_test_js_flush_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=lane_open,--wrap=js_stream_flush,--wrap=store_rule
tests_unit_natsd_js_test_js_flush_LDADD = $(JETSTREAM_LIBS) $(TEST_LIBS)
JS_TESTS += tests/unit/natsd-js/test_containment
tests_unit_natsd_js_test_containment_SOURCES = tests/unit/natsd-js/test_containment.c
tests_unit_natsd_js_test_containment_LDADD = $(JETSTREAM_LIBS) $(TEST_LIBS)
JS_TESTS += tests/unit/natsd-js/test_pattern
tests_unit_natsd_js_test_pattern_SOURCES = tests/unit/natsd-js/test_pattern.c
tests_unit_natsd_js_test_pattern_LDADD = $(JETSTREAM_LIBS) $(TEST_LIBS)
JS_TESTS += tests/unit/common/test_collections
tests_unit_common_test_collections_SOURCES = tests/unit/common/test_collections.c
tests_unit_common_test_collections_LDADD = $(JETSTREAM_LIBS) $(TEST_LIBS)
tests_unit_natsd_js_test_js_parts_SOURCES = tests/unit/natsd-js/test_js_parts.c natsd-js/consumer/deliveries.c \
	natsd-js/consumer/order_keys.c natsd-js/serve/names.c
tests_unit_natsd_js_test_js_parts_LDADD = natsd-js/api/libapi.a $(TEST_LIBS)

check_PROGRAMS += tests/unit/natsd-js/test_loss_match
TESTS += tests/unit/natsd-js/test_loss_match
tests_unit_natsd_js_test_loss_match_SOURCES = tests/unit/natsd-js/test_loss_match.c \
	tests/unit/natsd-js/store_rig.h tests/unit/natsd-js/store_rig.c
tests_unit_natsd_js_test_loss_match_LDADD = $(JETSTREAM_LIBS) $(STORE_TEST_LIBS)

check_PROGRAMS += tests/unit/natsd-js/test_blame
TESTS += tests/unit/natsd-js/test_blame
tests_unit_natsd_js_test_blame_SOURCES = tests/unit/natsd-js/test_blame.c
tests_unit_natsd_js_test_blame_LDADD = $(JETSTREAM_LIBS) $(STORE_TEST_LIBS)

check_PROGRAMS += tests/unit/natsd-js/test_sync
TESTS += tests/unit/natsd-js/test_sync
tests_unit_natsd_js_test_sync_SOURCES = tests/unit/natsd-js/test_sync.c
tests_unit_natsd_js_test_sync_LDADD = $(JETSTREAM_LIBS) $(STORE_TEST_LIBS)

check_PROGRAMS += tests/unit/natsd-js/test_candidacy
TESTS += tests/unit/natsd-js/test_candidacy
tests_unit_natsd_js_test_candidacy_SOURCES = tests/unit/natsd-js/test_candidacy.c
tests_unit_natsd_js_test_candidacy_LDADD = $(JETSTREAM_LIBS) $(STORE_TEST_LIBS)

check_PROGRAMS += tests/unit/natsd-js/test_replication
TESTS += tests/unit/natsd-js/test_replication
tests_unit_natsd_js_test_replication_SOURCES = tests/unit/natsd-js/test_replication.c
tests_unit_natsd_js_test_replication_LDADD = $(JETSTREAM_LIBS) $(TEST_LIBS)
