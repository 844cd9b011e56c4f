# The store through the running server.
STORAGE_TESTS = tests/system/storage/full_disk.py tests/system/storage/space.py \
	tests/system/storage/backup.py tests/system/storage/importing.py tests/system/storage/remove_source.py \
	tests/system/storage/power_cut.py tests/system/storage/files.py tests/system/storage/erasure.py \
	tests/system/storage/releases.py tests/system/storage/long_requests.py \
	tests/system/storage/large.py tests/system/storage/limits_fit.py tests/system/storage/odd_volumes.py \
	tests/system/storage/filled_volumes.py tests/system/storage/sudden_fill.py tests/system/storage/tight_followers.py
TESTS += $(STORAGE_TESTS)
dist_check_SCRIPTS += $(STORAGE_TESTS)
EXTRA_DIST += tests/system/storage/make_data.py tests/system/storage/data \
	tests/system/storage/filled_clients.py tests/system/storage/filled_model.py \
	tests/system/storage/filled_plan.py tests/system/storage/filled_site.py
check_PROGRAMS += tests/system/storage/natsd-js
tests_system_storage_natsd_js_SOURCES = $(natsd_js_natsd_js_SOURCES) \
	tests/system/storage/power_cut_disk.c
tests_system_storage_natsd_js_LDADD = tests/libdisktest.a $(natsd_js_natsd_js_LDADD)
tests_system_storage_natsd_js_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=store_open
check_PROGRAMS += tests/system/storage/set_config
tests_system_storage_set_config_SOURCES = tests/system/storage/set_config.c
tests_system_storage_set_config_LDADD = natsd-js/store/libstore.a $(STORE_LIBS) $(COMMON_LIBS)
check_PROGRAMS += tests/system/storage/list_marks
tests_system_storage_list_marks_SOURCES = tests/system/storage/list_marks.c
tests_system_storage_list_marks_LDADD = natsd-js/store/libstore.a $(STORE_LIBS) $(COMMON_LIBS)
