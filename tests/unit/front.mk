# the front: parser, output, parts, and whole workers in one process
FRONT_TESTS = \
	tests/unit/natsd-front/test_parser \
	tests/unit/natsd-front/test_connect_json \
	tests/unit/natsd-front/test_out \
	tests/unit/natsd-front/test_permit \
	tests/unit/natsd-front/test_rate_limit tests/unit/natsd-front/test_mqtt_image tests/unit/natsd-front/test_image_fields \
	tests/unit/natsd-front/test_front_parts \
	tests/unit/natsd-front/test_worker tests/unit/natsd-front/test_order tests/unit/natsd-front/test_gather tests/unit/natsd-front/test_seating \
	tests/unit/natsd-front/test_front_allocs tests/unit/natsd-front/test_stall tests/unit/natsd-front/test_image \
	tests/unit/natsd-front/test_link_image tests/unit/natsd-front/test_owner tests/unit/natsd-front/test_notes
check_PROGRAMS += $(FRONT_TESTS)
TESTS += $(FRONT_TESTS)
FRONT_TEST_LIBS = natsd-front/libfront.a $(TEST_LIBS) $(JANSSON_LIBS) $(CRYPT_LIBS) $(LIBSSL_LIBS)
FRONT_RIG = tests/unit/natsd-front/front_rig.c tests/unit/natsd-front/front_rig.h

tests_unit_natsd_front_test_parser_SOURCES = tests/unit/natsd-front/test_parser.c
tests_unit_natsd_front_test_parser_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_connect_json_SOURCES = tests/unit/natsd-front/test_connect_json.c
tests_unit_natsd_front_test_connect_json_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_out_SOURCES = tests/unit/natsd-front/test_out.c
tests_unit_natsd_front_test_out_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_front_parts_SOURCES = tests/unit/natsd-front/test_front_parts.c
tests_unit_natsd_front_test_front_parts_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_worker_SOURCES = tests/unit/natsd-front/test_worker.c $(FRONT_RIG)
tests_unit_natsd_front_test_worker_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_image_SOURCES = tests/unit/natsd-front/test_image.c tests/unit/natsd-front/tls_client.c $(FRONT_RIG)
tests_unit_natsd_front_test_image_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_link_image_SOURCES = tests/unit/natsd-front/test_link_image.c tests/unit/natsd-front/tls_client.c $(FRONT_RIG)
tests_unit_natsd_front_test_link_image_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_owner_SOURCES = tests/unit/natsd-front/test_owner.c $(FRONT_RIG)
tests_unit_natsd_front_test_owner_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_notes_SOURCES = tests/unit/natsd-front/test_notes.c
tests_unit_natsd_front_test_notes_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_gather_SOURCES = tests/unit/natsd-front/test_gather.c $(FRONT_RIG)
tests_unit_natsd_front_test_gather_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_mqtt_image_SOURCES = tests/unit/natsd-front/test_mqtt_image.c $(FRONT_RIG)
tests_unit_natsd_front_test_mqtt_image_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_image_fields_SOURCES = tests/unit/natsd-front/test_image_fields.c \
	tests/unit/natsd-front/image_sample.c tests/unit/natsd-front/image_sample.h $(FRONT_RIG)
tests_unit_natsd_front_test_image_fields_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_stall_SOURCES = tests/unit/natsd-front/test_stall.c $(FRONT_RIG)
tests_unit_natsd_front_test_stall_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_seating_SOURCES = tests/unit/natsd-front/test_seating.c
tests_unit_natsd_front_test_seating_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_rate_limit_SOURCES = tests/unit/natsd-front/test_rate_limit.c
tests_unit_natsd_front_test_rate_limit_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_order_SOURCES = tests/unit/natsd-front/test_order.c $(FRONT_RIG)
tests_unit_natsd_front_test_order_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_front_allocs_SOURCES = tests/unit/natsd-front/test_front_allocs.c $(FRONT_RIG)
tests_unit_natsd_front_test_front_allocs_LDADD = $(FRONT_TEST_LIBS)
tests_unit_natsd_front_test_permit_SOURCES = tests/unit/natsd-front/test_permit.c tests/unit/seed.h
tests_unit_natsd_front_test_permit_LDADD = $(FRONT_TEST_LIBS)

check_PROGRAMS += tests/unit/natsd-front/test_trace_request tests/unit/common/test_encoding
TESTS += tests/unit/natsd-front/test_trace_request tests/unit/common/test_encoding
tests_unit_natsd_front_test_trace_request_SOURCES = tests/unit/natsd-front/test_trace_request.c
tests_unit_natsd_front_test_trace_request_LDADD = $(FRONT_TEST_LIBS)
tests_unit_common_test_encoding_SOURCES = tests/unit/common/test_encoding.c tests/unit/unsnappy.h tests/unit/seed.h
tests_unit_common_test_encoding_LDADD = $(FRONT_TEST_LIBS)
