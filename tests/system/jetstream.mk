# JetStream's features, one topic a file; the same programs run against nats-server.
JETSTREAM_SYSTEM_TESTS = \
	tests/system/jetstream/sources.py \
	tests/system/jetstream/batches.py \
	tests/system/jetstream/crashes.py \
	tests/system/jetstream/extremes.py \
	tests/system/jetstream/subjects.py \
	tests/system/jetstream/delivery.py \
	tests/system/jetstream/threads.py \
	tests/system/jetstream/api.py \
	tests/system/jetstream/schedules.py \
	tests/system/jetstream/acks.py \
	tests/system/jetstream/order.py \
	tests/system/jetstream/reads.py \
	tests/system/jetstream/imports.py
TESTS += $(JETSTREAM_SYSTEM_TESTS)
dist_check_SCRIPTS += $(JETSTREAM_SYSTEM_TESTS)
