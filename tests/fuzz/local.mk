# A target is built twice: with replay.c, which runs its corpus in every `make check`, and, in a
# --enable-fuzzing build, with libFuzzer.
FUZZ_FLAGS = -fsanitize=fuzzer

check_PROGRAMS += tests/fuzz/replay_conf
tests_fuzz_replay_conf_SOURCES = tests/fuzz/fuzz_conf.c tests/fuzz/fuzz.h tests/fuzz/replay.c \
	tests/support/conf_print.c tests/support/conf_print.h
tests_fuzz_replay_conf_LDADD = $(COMMON_LIBS)
TESTS += tests/fuzz/replay_conf
EXTRA_DIST += tests/fuzz/corpus

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_conf
tests_fuzz_fuzz_conf_SOURCES = tests/fuzz/fuzz_conf.c tests/fuzz/fuzz.h \
	tests/support/conf_print.c tests/support/conf_print.h
tests_fuzz_fuzz_conf_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_conf_LDADD = $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_subject tests/fuzz/replay_header
tests_fuzz_replay_subject_SOURCES = tests/fuzz/fuzz_subject.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_subject_LDADD = $(COMMON_LIBS)
tests_fuzz_replay_header_SOURCES = tests/fuzz/fuzz_header.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_header_LDADD = $(COMMON_LIBS)
TESTS += tests/fuzz/replay_subject tests/fuzz/replay_header

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_subject tests/fuzz/fuzz_header
tests_fuzz_fuzz_subject_SOURCES = tests/fuzz/fuzz_subject.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_subject_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_subject_LDADD = $(COMMON_LIBS)
tests_fuzz_fuzz_header_SOURCES = tests/fuzz/fuzz_header.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_header_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_header_LDADD = $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_js_headers
tests_fuzz_replay_js_headers_SOURCES = tests/fuzz/fuzz_js_headers.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_js_headers_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
TESTS += tests/fuzz/replay_js_headers

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_js_headers
tests_fuzz_fuzz_js_headers_SOURCES = tests/fuzz/fuzz_js_headers.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_js_headers_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_js_headers_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_ring tests/fuzz/replay_frame tests/fuzz/replay_ctl
tests_fuzz_replay_ring_SOURCES = tests/fuzz/fuzz_ring.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_ring_LDADD = $(COMMON_LIBS)
tests_fuzz_replay_frame_SOURCES = tests/fuzz/fuzz_frame.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_frame_LDADD = $(COMMON_LIBS)
tests_fuzz_replay_ctl_SOURCES = tests/fuzz/fuzz_ctl.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_ctl_LDADD = $(COMMON_LIBS)
TESTS += tests/fuzz/replay_ring tests/fuzz/replay_frame tests/fuzz/replay_ctl

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_ring tests/fuzz/fuzz_frame tests/fuzz/fuzz_ctl
tests_fuzz_fuzz_ring_SOURCES = tests/fuzz/fuzz_ring.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_ring_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_ring_LDADD = $(COMMON_LIBS)
tests_fuzz_fuzz_frame_SOURCES = tests/fuzz/fuzz_frame.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_frame_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_frame_LDADD = $(COMMON_LIBS)
tests_fuzz_fuzz_ctl_SOURCES = tests/fuzz/fuzz_ctl.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_ctl_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_ctl_LDADD = $(COMMON_LIBS)
endif

HTTP_FUZZED = natsd-front/libfront.a $(COMMON_LIBS) $(CRYPT_LIBS) $(LIBSSL_LIBS)
check_PROGRAMS += tests/fuzz/replay_http
tests_fuzz_replay_http_SOURCES = tests/fuzz/fuzz_http.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_http_LDADD = $(HTTP_FUZZED)
TESTS += tests/fuzz/replay_http

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_http
tests_fuzz_fuzz_http_SOURCES = tests/fuzz/fuzz_http.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_http_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_http_LDADD = $(HTTP_FUZZED)
endif

check_PROGRAMS += tests/fuzz/replay_options
tests_fuzz_replay_options_SOURCES = tests/fuzz/fuzz_options.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_options_LDADD = $(COMMON_LIBS)
TESTS += tests/fuzz/replay_options

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_options
tests_fuzz_fuzz_options_SOURCES = tests/fuzz/fuzz_options.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_options_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_options_LDADD = $(COMMON_LIBS)
endif

FRONT_FUZZ_LIBS = natsd-front/libfront.a $(COMMON_LIBS) $(CRYPT_LIBS) $(LIBSSL_LIBS)
check_PROGRAMS += tests/fuzz/replay_parser tests/fuzz/replay_connect
tests_fuzz_replay_parser_SOURCES = tests/fuzz/fuzz_parser.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_parser_LDADD = $(FRONT_FUZZ_LIBS)
tests_fuzz_replay_connect_SOURCES = tests/fuzz/fuzz_connect.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_connect_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_parser tests/fuzz/replay_connect

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_parser tests/fuzz/fuzz_connect
tests_fuzz_fuzz_parser_SOURCES = tests/fuzz/fuzz_parser.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_parser_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_parser_LDADD = $(FRONT_FUZZ_LIBS)
tests_fuzz_fuzz_connect_SOURCES = tests/fuzz/fuzz_connect.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_connect_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_connect_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_access tests/fuzz/replay_tls_options
tests_fuzz_replay_access_SOURCES = tests/fuzz/fuzz_access.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_access_LDADD = $(COMMON_LIBS)
tests_fuzz_replay_tls_options_SOURCES = tests/fuzz/fuzz_tls_options.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_tls_options_LDADD = $(COMMON_LIBS)
TESTS += tests/fuzz/replay_access tests/fuzz/replay_tls_options

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_access tests/fuzz/fuzz_tls_options
tests_fuzz_fuzz_access_SOURCES = tests/fuzz/fuzz_access.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_access_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_access_LDADD = $(COMMON_LIBS)
tests_fuzz_fuzz_tls_options_SOURCES = tests/fuzz/fuzz_tls_options.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_tls_options_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_tls_options_LDADD = $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_proxy_header
tests_fuzz_replay_proxy_header_SOURCES = tests/fuzz/fuzz_proxy_header.c tests/fuzz/fuzz.h \
	tests/fuzz/replay.c
tests_fuzz_replay_proxy_header_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_proxy_header

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_proxy_header
tests_fuzz_fuzz_proxy_header_SOURCES = tests/fuzz/fuzz_proxy_header.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_proxy_header_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_proxy_header_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_transform
tests_fuzz_replay_transform_SOURCES = tests/fuzz/fuzz_transform.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_transform_LDADD = $(COMMON_LIBS)
TESTS += tests/fuzz/replay_transform

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_transform
tests_fuzz_fuzz_transform_SOURCES = tests/fuzz/fuzz_transform.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_transform_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_transform_LDADD = $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_auth_text
tests_fuzz_replay_auth_text_SOURCES = tests/fuzz/fuzz_auth_text.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_auth_text_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_auth_text

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_auth_text
tests_fuzz_fuzz_auth_text_SOURCES = tests/fuzz/fuzz_auth_text.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_auth_text_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_auth_text_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_options_tree
tests_fuzz_replay_options_tree_SOURCES = tests/fuzz/fuzz_options_tree.c tests/fuzz/fuzz.h \
	tests/fuzz/replay.c
tests_fuzz_replay_options_tree_LDADD = natsd-supervisor/libconfig.a $(COMMON_LIBS)
TESTS += tests/fuzz/replay_options_tree

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_options_tree
tests_fuzz_fuzz_options_tree_SOURCES = tests/fuzz/fuzz_options_tree.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_options_tree_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_options_tree_LDADD = natsd-supervisor/libconfig.a $(COMMON_LIBS)
endif

# Seeds in the form of this build: `make fuzz-seeds` writes them into corpus/{access,options,tls_options}.
EXTRA_PROGRAMS = tests/fuzz/make_seeds
tests_fuzz_make_seeds_SOURCES = tests/fuzz/make_seeds.c
tests_fuzz_make_seeds_LDADD = natsd-supervisor/libconfig.a $(COMMON_LIBS)
CLEANFILES += tests/fuzz/make_seeds
fuzz-seeds: tests/fuzz/make_seeds
	rm -f $(srcdir)/tests/fuzz/corpus/*/made-*
	tests/fuzz/make_seeds $(srcdir)/tests/fuzz/corpus $(SEED_CONFIGURATIONS)
SEED_CONFIGURATIONS = $(SEED_NAMES:%=$(srcdir)/tests/fuzz/corpus/options_tree/%)
SEED_NAMES = whole conf-40 conf-79 conf-103 hand-guest imports
.PHONY: fuzz-seeds

check_PROGRAMS += tests/fuzz/replay_subject_set tests/fuzz/replay_snappy tests/fuzz/replay_trace_request
tests_fuzz_replay_subject_set_SOURCES = tests/fuzz/fuzz_subject_set.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_subject_set_LDADD = $(COMMON_LIBS)
tests_fuzz_replay_snappy_SOURCES = tests/fuzz/fuzz_snappy.c tests/fuzz/fuzz.h tests/fuzz/replay.c \
	tests/unit/unsnappy.h
tests_fuzz_replay_snappy_LDADD = $(COMMON_LIBS)
tests_fuzz_replay_trace_request_SOURCES = tests/fuzz/fuzz_trace_request.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_trace_request_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_subject_set tests/fuzz/replay_snappy tests/fuzz/replay_trace_request

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_subject_set tests/fuzz/fuzz_snappy tests/fuzz/fuzz_trace_request
tests_fuzz_fuzz_subject_set_SOURCES = tests/fuzz/fuzz_subject_set.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_subject_set_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_subject_set_LDADD = $(COMMON_LIBS)
tests_fuzz_fuzz_snappy_SOURCES = tests/fuzz/fuzz_snappy.c tests/fuzz/fuzz.h tests/unit/unsnappy.h
tests_fuzz_fuzz_snappy_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_snappy_LDADD = $(COMMON_LIBS)
tests_fuzz_fuzz_trace_request_SOURCES = tests/fuzz/fuzz_trace_request.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_trace_request_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_trace_request_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_s2
TESTS += tests/fuzz/replay_s2
tests_fuzz_replay_s2_SOURCES = tests/fuzz/fuzz_s2.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_s2_LDADD = $(COMMON_LIBS)
if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_s2
tests_fuzz_fuzz_s2_SOURCES = tests/fuzz/fuzz_s2.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_s2_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_s2_LDADD = $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_image
TESTS += tests/fuzz/replay_image
tests_fuzz_replay_image_SOURCES = tests/fuzz/fuzz_image.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_image_LDADD = $(FRONT_FUZZ_LIBS)
if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_image
tests_fuzz_fuzz_image_SOURCES = tests/fuzz/fuzz_image.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_image_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_image_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_tls_layer
TESTS += tests/fuzz/replay_tls_layer
tests_fuzz_replay_tls_layer_SOURCES = tests/fuzz/fuzz_tls_layer.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_tls_layer_LDADD = $(FRONT_FUZZ_LIBS)
if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_tls_layer
tests_fuzz_fuzz_tls_layer_SOURCES = tests/fuzz/fuzz_tls_layer.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_tls_layer_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_tls_layer_LDADD = $(FRONT_FUZZ_LIBS)
endif

LINK_FUZZ_RIG = tests/fuzz/link_rig.c tests/fuzz/link_rig.h
check_PROGRAMS += tests/fuzz/replay_route
TESTS += tests/fuzz/replay_route
tests_fuzz_replay_route_SOURCES = tests/fuzz/fuzz_route.c tests/fuzz/fuzz.h $(LINK_FUZZ_RIG) tests/fuzz/replay.c
tests_fuzz_replay_route_LDADD = $(FRONT_FUZZ_LIBS)
if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_route
tests_fuzz_fuzz_route_SOURCES = tests/fuzz/fuzz_route.c tests/fuzz/fuzz.h $(LINK_FUZZ_RIG)
tests_fuzz_fuzz_route_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_route_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_gateway
TESTS += tests/fuzz/replay_gateway
tests_fuzz_replay_gateway_SOURCES = tests/fuzz/fuzz_gateway.c tests/fuzz/fuzz.h $(LINK_FUZZ_RIG) tests/fuzz/replay.c
tests_fuzz_replay_gateway_LDADD = $(FRONT_FUZZ_LIBS)
if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_gateway
tests_fuzz_fuzz_gateway_SOURCES = tests/fuzz/fuzz_gateway.c tests/fuzz/fuzz.h $(LINK_FUZZ_RIG)
tests_fuzz_fuzz_gateway_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_gateway_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_request
tests_fuzz_replay_request_SOURCES = tests/fuzz/fuzz_request.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_request_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_request

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_request
tests_fuzz_fuzz_request_SOURCES = tests/fuzz/fuzz_request.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_request_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_request_LDADD = $(FRONT_FUZZ_LIBS)
endif

JS_API_FUZZED = natsd-js/api/libapi.a $(COMMON_LIBS)
check_PROGRAMS += tests/fuzz/replay_js_config
tests_fuzz_replay_js_config_SOURCES = tests/fuzz/fuzz_js_config.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_js_config_LDADD = $(JS_API_FUZZED)
TESTS += tests/fuzz/replay_js_config

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_js_config
tests_fuzz_fuzz_js_config_SOURCES = tests/fuzz/fuzz_js_config.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_js_config_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_js_config_LDADD = $(JS_API_FUZZED)
endif

check_PROGRAMS += tests/fuzz/replay_websocket
tests_fuzz_replay_websocket_SOURCES = tests/fuzz/fuzz_websocket.c tests/fuzz/fuzz.h \
	tests/fuzz/replay.c
tests_fuzz_replay_websocket_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_websocket

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_websocket
tests_fuzz_fuzz_websocket_SOURCES = tests/fuzz/fuzz_websocket.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_websocket_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_websocket_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_leaf
tests_fuzz_replay_leaf_SOURCES = tests/fuzz/fuzz_leaf.c tests/fuzz/fuzz.h \
	tests/fuzz/replay.c
tests_fuzz_replay_leaf_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_leaf

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_leaf
tests_fuzz_fuzz_leaf_SOURCES = tests/fuzz/fuzz_leaf.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_leaf_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_leaf_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_jwt
tests_fuzz_replay_jwt_SOURCES = tests/fuzz/fuzz_jwt.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_jwt_LDADD = $(COMMON_LIBS)
TESTS += tests/fuzz/replay_jwt

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_jwt
tests_fuzz_fuzz_jwt_SOURCES = tests/fuzz/fuzz_jwt.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_jwt_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_jwt_LDADD = $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_keeper
tests_fuzz_replay_keeper_SOURCES = tests/fuzz/fuzz_keeper.c tests/fuzz/fuzz.h tests/fuzz/replay.c \
	natsd-supervisor/keeper/jwt_dir.c natsd-supervisor/keeper/files.c \
	natsd-supervisor/keeper/keyring.c natsd-supervisor/keeper/ocsp_file.c \
	natsd-supervisor/keeper/staple_dir.c
tests_fuzz_replay_keeper_LDADD = $(COMMON_LIBS)
TESTS += tests/fuzz/replay_keeper

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_keeper
tests_fuzz_fuzz_keeper_SOURCES = tests/fuzz/fuzz_keeper.c tests/fuzz/fuzz.h \
	natsd-supervisor/keeper/jwt_dir.c natsd-supervisor/keeper/files.c \
	natsd-supervisor/keeper/keyring.c natsd-supervisor/keeper/ocsp_file.c \
	natsd-supervisor/keeper/staple_dir.c
tests_fuzz_fuzz_keeper_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_keeper_LDADD = $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_mqtt
tests_fuzz_replay_mqtt_SOURCES = tests/fuzz/fuzz_mqtt.c tests/fuzz/fuzz.h \
	tests/fuzz/replay.c
tests_fuzz_replay_mqtt_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_mqtt

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_mqtt
tests_fuzz_fuzz_mqtt_SOURCES = tests/fuzz/fuzz_mqtt.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_mqtt_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_mqtt_LDADD = $(FRONT_FUZZ_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_assignment
tests_fuzz_replay_assignment_SOURCES = tests/fuzz/fuzz_assignment.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_assignment_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
TESTS += tests/fuzz/replay_assignment

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_assignment
tests_fuzz_fuzz_assignment_SOURCES = tests/fuzz/fuzz_assignment.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_assignment_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_assignment_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_stream_op
tests_fuzz_replay_stream_op_SOURCES = tests/fuzz/fuzz_stream_op.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_stream_op_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
TESTS += tests/fuzz/replay_stream_op

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_stream_op
tests_fuzz_fuzz_stream_op_SOURCES = tests/fuzz/fuzz_stream_op.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_stream_op_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_stream_op_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_ledger
tests_fuzz_replay_ledger_SOURCES = tests/fuzz/fuzz_ledger.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_ledger_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
TESTS += tests/fuzz/replay_ledger

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_ledger
tests_fuzz_fuzz_ledger_SOURCES = tests/fuzz/fuzz_ledger.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_ledger_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_ledger_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_letters
tests_fuzz_replay_letters_SOURCES = tests/fuzz/fuzz_letters.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_letters_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
TESTS += tests/fuzz/replay_letters

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_letters
tests_fuzz_fuzz_letters_SOURCES = tests/fuzz/fuzz_letters.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_letters_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_letters_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
endif

check_PROGRAMS += tests/fuzz/replay_lookup
tests_fuzz_replay_lookup_SOURCES = tests/fuzz/fuzz_lookup.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_lookup_LDADD = $(FRONT_FUZZ_LIBS)
TESTS += tests/fuzz/replay_lookup

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_lookup
tests_fuzz_fuzz_lookup_SOURCES = tests/fuzz/fuzz_lookup.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_lookup_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_lookup_LDADD = $(FRONT_FUZZ_LIBS)
endif

# The rig defines the hub and the clocks, so their objects in libcommon.a are not linked.
FUZZ_JS = tests/fuzz/fuzz_js.c tests/fuzz/fuzz.h tests/fuzz/js/audit.c tests/fuzz/js/audit.h tests/fuzz/js/front.c \
	tests/fuzz/js/requests.c tests/fuzz/js/requests.h tests/fuzz/js/rig.c tests/fuzz/js/rig.h tests/fuzz/js/rig_priv.h \
	tests/support/disk_memory.c tests/support/disk_memory_image.c

check_PROGRAMS += tests/fuzz/replay_js
tests_fuzz_replay_js_SOURCES = $(FUZZ_JS) tests/fuzz/replay.c
tests_fuzz_replay_js_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=lane_open
tests_fuzz_replay_js_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
TESTS += tests/fuzz/replay_js

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_js
tests_fuzz_fuzz_js_SOURCES = $(FUZZ_JS)
tests_fuzz_fuzz_js_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS) -Wl,--wrap=lane_open
tests_fuzz_fuzz_js_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
endif
