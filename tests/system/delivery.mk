DELIVERY_SYSTEM_TESTS = \
	tests/system/delivery/backlogs.py \
	tests/system/delivery/queues.py tests/system/delivery/tickets.py \
	tests/system/delivery/seeds.py \
	tests/system/delivery/stored.py
TESTS += $(DELIVERY_SYSTEM_TESTS)
dist_check_SCRIPTS += $(DELIVERY_SYSTEM_TESTS)
EXTRA_DIST += \
	tests/system/delivery/model.py \
	tests/system/delivery/names.py \
	tests/system/delivery/network.py \
	tests/system/delivery/plan.py \
	tests/system/delivery/readers.py \
	tests/system/delivery/restarts.py \
	tests/system/delivery/services.py \
	tests/system/delivery/traffic.py
