LEAF_SYSTEM_TESTS = \
	tests/system/leaf/hub.py \
	tests/system/leaf/spoke.py \
	tests/system/leaf/spread.py \
	tests/system/leaf/workers.py \
	tests/system/leaf/transports.py \
	tests/system/leaf/networks.py \
	tests/system/leaf/losses.py \
	tests/system/leaf/outages.py \
	tests/system/leaf/replication.py
TESTS += $(LEAF_SYSTEM_TESTS)
dist_check_SCRIPTS += $(LEAF_SYSTEM_TESTS)
