natsdexec_PROGRAMS += natsd-js/natsd-js
natsd_js_natsd_js_SOURCES = natsd-js/main.c natsd-js/echo.h natsd-js/echo.c \
	natsd-js/echo_file.h natsd-js/echo_file.c natsd-js/service.h natsd-js/service.c \
	natsd-js/jetstream/jetstream.h natsd-js/jetstream/jetstream_priv.h natsd-js/jetstream/jetstream.c \
	natsd-js/jetstream/answer.c natsd-js/jetstream/applied.h natsd-js/jetstream/applied.c \
	natsd-js/jetstream/api.c natsd-js/jetstream/api_stream.c natsd-js/jetstream/api_message.c \
	natsd-js/stream/js_stream.c natsd-js/stream/publish.c \
	natsd-js/jetstream/advisory.h natsd-js/jetstream/advisory.c \
	natsd-js/jetstream/names.h natsd-js/jetstream/names.c \
	natsd-js/consumer/deliveries.h natsd-js/consumer/deliveries.c \
	natsd-js/consumer/consumer.h natsd-js/consumer/consumer.c natsd-js/consumer/consumer_keep.c \
	natsd-js/consumer/consumer_next.c natsd-js/consumer/consumer_pull.c natsd-js/consumer/consumer_ack.c \
	natsd-js/consumer/consumer_push.c natsd-js/consumer/consumer_deliver.c natsd-js/consumer/consumer_subject.c natsd-js/consumer/consumer_group.c \
	natsd-js/jetstream/api_consumer.c natsd-js/stream/direct.c natsd-js/stream/republish.c natsd-js/stream/retention.c \
	natsd-js/stream/counter.h natsd-js/stream/counter.c natsd-js/stream/markers.c \
	natsd-js/stream/message_get.h natsd-js/stream/message_get.c
natsd_js_natsd_js_LDADD = natsd-js/api/libapi.a natsd-js/store/libstore.a $(STORE_LIBS) $(COMMON_LIBS)
dist_man_MANS += natsd-js/natsd-js.8
include natsd-js/api/local.mk
include natsd-js/store/local.mk
