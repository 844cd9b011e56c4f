# No request, stream or account stops the others.  A build with kill points also checks the work of each turn.
CONTAINMENT_TESTS = \
	tests/system/containment/waiting.py \
	tests/system/containment/readers.py \
	tests/system/containment/work.py \
	tests/system/containment/crash_loops.py \
	tests/system/containment/damaged_index.py
TESTS += $(CONTAINMENT_TESTS)
dist_check_SCRIPTS += $(CONTAINMENT_TESTS)
