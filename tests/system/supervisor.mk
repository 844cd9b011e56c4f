# What concerns natsd-supervisor: its configuration, flags, reload, life and death.
SUPERVISOR_TESTS = \
	tests/system/supervisor/options.py \
	tests/system/supervisor/examples.py \
	tests/system/supervisor/files.py \
	tests/system/supervisor/access.py \
	tests/system/supervisor/container.py \
	tests/system/supervisor/flags.py \
	tests/system/supervisor/reload.py \
	tests/system/supervisor/reload_access.py \
	tests/system/supervisor/reload_js.py \
	tests/system/supervisor/reload_marks.py \
	tests/system/supervisor/reload_plan.py \
	tests/system/supervisor/front_restart.py \
	tests/system/supervisor/front_handover.py \
	tests/system/supervisor/front_logins.py \
	tests/system/supervisor/front_mqtt.py \
	tests/system/supervisor/front_load.py \
	tests/system/supervisor/front_links.py \
	tests/system/supervisor/front_parcel.py \
	tests/system/supervisor/front_leaves.py tests/system/supervisor/front_cluster.py \
	tests/system/supervisor/front_tls.py tests/system/supervisor/front_libraries.py \
	tests/system/supervisor/front_ageing.py tests/system/supervisor/front_pause.py \
	tests/system/supervisor/js_setup.py \
	tests/system/supervisor/js_restart.py \
	tests/system/supervisor/selftest.py \
	tests/system/supervisor/stalls.py \
	tests/system/supervisor/upgrade.py \
	tests/system/supervisor/waits.py \
	tests/system/monitor/js_monitor.py \
	tests/system/supervisor/machines.py \
	tests/system/supervisor/life.py
TESTS += $(SUPERVISOR_TESTS)
dist_check_SCRIPTS += $(SUPERVISOR_TESTS)

check_PROGRAMS += tests/tools/failing_js
tests_tools_failing_js_SOURCES = tests/tools/failing_js.c
tests_tools_failing_js_LDADD = $(COMMON_LIBS)

if LINUX
check_PROGRAMS += tests/tools/without_landlock
tests_tools_without_landlock_SOURCES = tests/tools/without_landlock.c
tests_tools_without_landlock_LDADD = $(SECCOMP_LIBS)
endif
