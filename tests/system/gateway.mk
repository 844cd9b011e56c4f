GATEWAY_SYSTEM_TESTS = \
	tests/system/gateway/protocol.py \
	tests/system/gateway/settings.py \
	tests/system/gateway/superclusters.py \
	tests/system/gateway/topologies.py
TESTS += $(GATEWAY_SYSTEM_TESTS)
dist_check_SCRIPTS += $(GATEWAY_SYSTEM_TESTS)
