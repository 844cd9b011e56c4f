MQTT_SYSTEM_TESTS = \
	tests/system/mqtt/v311.py \
	tests/system/mqtt/v5.py \
	tests/system/mqtt/recovery.py \
	tests/system/mqtt/churn.py \
	tests/system/mqtt/sessions.py \
	tests/system/mqtt/access.py \
	tests/system/mqtt/cluster.py \
	tests/system/mqtt/workers.py \
	tests/system/mqtt/libraries.py
TESTS += $(MQTT_SYSTEM_TESTS)
dist_check_SCRIPTS += $(MQTT_SYSTEM_TESTS)
EXTRA_DIST += tests/system/mqtt/paho_client.py tests/system/mqtt/paho_counter.py tests/system/mqtt/client.cjs
