# JetStream's API: requests, configurations and errors, without anything that acts on them
noinst_LIBRARIES += natsd-js/api/libapi.a
natsd_js_api_libapi_a_SOURCES = natsd-js/api/overlap.h natsd-js/api/overlap.c \
	natsd-js/api/error_list.h natsd-js/api/api_error.h natsd-js/api/api_error.c \
	natsd-js/api/api_level.h natsd-js/api/api_level.c \
	natsd-js/api/stream_config.h natsd-js/api/stream_config.c natsd-js/api/stream_check.c \
	natsd-js/api/stream_check_priv.h natsd-js/api/stream_origins.c \
	natsd-js/api/consumer_config.h natsd-js/api/consumer_config.c natsd-js/api/consumer_check.c \
	natsd-js/api/ack_subject.h natsd-js/api/ack_subject.c \
	natsd-js/api/stored_feature.h natsd-js/api/stored_feature.c \
	natsd-js/api/consumer_extension.h natsd-js/api/consumer_extension.c \
	natsd-js/api/reserved.h natsd-js/api/reserved.c \
	natsd-js/api/api_fields.h
