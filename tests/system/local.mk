# System tests: programs in Python 3 (standard library) that start the real servers.
TEST_EXTENSIONS = .py
PY_LOG_COMPILER = $${PYTHON:-python3}
# They speak TAP: each case counts.  A failed case says so itself, the exit status adds nothing.
PY_LOG_DRIVER = env AM_TAP_AWK='$(AWK)' $(SHELL) $(top_srcdir)/build-aux/tap-driver.sh --ignore-exit
AM_TESTS_ENVIRONMENT = \
	NATSD_BUILD='$(abs_builddir)'; export NATSD_BUILD; \
	NATSD_SOURCE='$(abs_top_srcdir)'; export NATSD_SOURCE; \
	NATSD_TIME_FACTOR=$${NATSD_TIME_FACTOR:-$(TIME_FACTOR)}; export NATSD_TIME_FACTOR; \
	PYTHONPATH='$(abs_top_srcdir)/tests'; export PYTHONPATH; \
	PYTHONPYCACHEPREFIX='$(abs_builddir)/pycache'; export PYTHONPYCACHEPREFIX; \
	PYTHONHASHSEED=0; export PYTHONHASHSEED; \
	srcdir='$(srcdir)'; export srcdir;
if SANITIZED
TIME_FACTOR = 5
else
if STAND_INS
TIME_FACTOR = 3
else
TIME_FACTOR = 1
endif
endif

include tests/system/containment.mk
include tests/system/storage.mk
include tests/system/replicated.mk

# Each list begins with what takes longest, so that no processor is idle at the end.
SYSTEM_TESTS = \
	tests/system/kills/supervisor.py \
	tests/system/tls/tls.py \
	tests/system/core/deliver.py \
	tests/system/tls/tls_certificates.py \
	tests/system/access/imports.py \
	tests/system/access/operators.py \
	tests/system/access/resolvers.py \
	tests/system/tls/ocsp.py \
	tests/system/supervisor/lookup.py \
	tests/system/tls/tls_keys.py \
	tests/system/tls/tls_watch.py \
	tests/system/access/callout.py \
	tests/system/core/unix_socket.py \
	tests/system/core/limits.py \
	tests/system/access/auth.py \
	tests/system/access/preauth.py \
	tests/system/core/websocket.py \
	tests/system/clients/guides.py \
	tests/system/clients/official.py \
	tests/system/kills/random_kills.py \
	tests/system/core/capabilities.py \
	tests/system/access/advisories.py \
	tests/system/access/permissions.py \
	tests/system/core/msg_trace.py \
	tests/system/monitor/requests.py \
	tests/system/jetstream/streams.py \
	tests/system/jetstream/consumers.py \
	tests/system/core/storm.py \
	tests/system/core/rate_limits.py \
	tests/system/core/log_texts.py \
	tests/system/core/mappings.py \
	tests/system/core/edges.py \
	tests/system/jetstream/causality.py \
	tests/system/routes/routes.py \
	tests/system/routes/workers.py \
	tests/system/replicated/raft.py \
	tests/system/routes/clusters.py \
	tests/system/monitor/event_fields.py \
	tests/system/routes/link_faults.py \
	tests/system/monitor/observers.py \
	tests/system/core/protocol.py \
	tests/system/supervisor/process.py \
	tests/system/core/slow.py \
	tests/system/harness_self/crashes.py \
	tests/system/harness_self/elections.py \
	tests/system/harness_self/pins.py \
	tests/system/harness_self/repeats.py \
	tests/system/core/gather.py
# Those that need a build with --enable-killpoints, in whole or in part.
SYSTEM_KILL_TESTS = \
	tests/system/kills/model.py \
	tests/system/programs/memory.py \
	tests/system/kills/points.py \
	tests/system/programs/attacks.py \
	tests/system/programs/per_message.py \
	tests/system/programs/change_list.py \
	tests/system/kills/front.py \
	tests/system/programs/leaks.py \
	tests/system/programs/probe.py
TESTS += $(SYSTEM_KILL_TESTS) $(SYSTEM_TESTS)
dist_check_SCRIPTS += $(SYSTEM_TESTS) $(SYSTEM_KILL_TESTS)
EXTRA_DIST += tests/system/clients/browser.py
EXTRA_DIST += tests/system/harness_self/made_up.py
EXTRA_DIST += tests/system/monitor/status_page.py
EXTRA_DIST += tests/system/clients tests/system/monitor/event_fields.expected tests/system/core/log_texts.expected

# Preloaded into natsd-front by per_message.py.
check_DATA = tests/system/programs/count_calls.so
EXTRA_DIST += tests/system/programs/count_calls.c
CLEANFILES += tests/system/programs/count_calls.so
tests/system/programs/count_calls.so: tests/system/programs/count_calls.c
	$(AM_V_GEN)$(MKDIR_P) $(@D) && \
	    $(CC) $(C_STANDARD) -shared -fPIC -O2 -Wall -o $@ $(srcdir)/tests/system/programs/count_calls.c -ldl

# Preloaded by change_list.py.
check_DATA += tests/system/programs/change_list.so
EXTRA_DIST += tests/system/programs/change_list.c
CLEANFILES += tests/system/programs/change_list.so
tests/system/programs/change_list.so: tests/system/programs/change_list.c
	$(AM_V_GEN)$(MKDIR_P) $(@D) && $(CC) $(C_STANDARD) -D_GNU_SOURCE $(LIBEVENT_CFLAGS) -shared -fPIC -Wall \
	    -o $@ $(srcdir)/tests/system/programs/change_list.c -ldl

# Preloaded by replicated/lost_copies.py.
check_DATA += tests/system/replicated/early_clock.so
EXTRA_DIST += tests/system/replicated/early_clock.c
CLEANFILES += tests/system/replicated/early_clock.so
tests/system/replicated/early_clock.so: tests/system/replicated/early_clock.c
	$(AM_V_GEN)$(MKDIR_P) $(@D) && $(CC) $(C_STANDARD) -D_GNU_SOURCE -shared -fPIC -Wall \
	    -o $@ $(srcdir)/tests/system/replicated/early_clock.c -ldl

# Preloaded by supervisor/front_handover.py.
check_DATA += tests/system/supervisor/crowded.so
EXTRA_DIST += tests/system/supervisor/crowded.c
CLEANFILES += tests/system/supervisor/crowded.so
tests/system/supervisor/crowded.so: tests/system/supervisor/crowded.c
	$(AM_V_GEN)$(MKDIR_P) $(@D) && $(CC) $(C_STANDARD) -D_GNU_SOURCE -shared -fPIC -Wall \
	    -o $@ $(srcdir)/tests/system/supervisor/crowded.c

# Fetches the official clients from their registries into ./clients; without it their tests skip.
clients:
	NATSD_CLIENTS=cli $(srcdir)/tests/system/clients/install clients
clean-local:
	rm -rf pycache
clean-local-clients:
	rm -rf clients
# Apart from `make check`, since it needs Chromium.
check-browser: all tests/system/storage/set_config
	$(srcdir)/tests/system/clients/install "$${NATSD_CLIENTS_DIR:-clients}" browser
	$(AM_TESTS_ENVIRONMENT) NATSD_CLIENTS=browser python3 $(srcdir)/tests/system/clients/browser.py
	$(AM_TESTS_ENVIRONMENT) python3 $(srcdir)/tests/system/monitor/status_page.py
.PHONY: check-browser clients clean-local-clients

include tests/system/supervisor.mk
include tests/system/monitor.mk
include tests/system/jetstream.mk
include tests/system/leaf.mk
include tests/system/gateway.mk
include tests/system/delivery.mk
include tests/system/mqtt.mk

# It looks at the outcome of the tests that the tables name.
EXTRA_DIST += tests/conformance tests/harness tests/progress tests/run tests/totals
