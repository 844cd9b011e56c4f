# System tests: programs in Python 3 (standard library) that start the real servers.
TEST_EXTENSIONS = .py
PY_LOG_COMPILER = python3
# They speak TAP: each case counts.  A failed case says so itself, the exit status adds nothing.
PY_LOG_DRIVER = env AM_TAP_AWK='$(AWK)' $(SHELL) $(top_srcdir)/build-aux/tap-driver.sh --ignore-exit
AM_TESTS_ENVIRONMENT = \
	NATSD_BUILD='$(abs_builddir)'; export NATSD_BUILD; \
	NATSD_SOURCE='$(abs_top_srcdir)'; export NATSD_SOURCE; \
	NATSD_TIME_FACTOR=$${NATSD_TIME_FACTOR:-$(TIME_FACTOR)}; export NATSD_TIME_FACTOR; \
	PYTHONDONTWRITEBYTECODE=1; export PYTHONDONTWRITEBYTECODE; \
	srcdir='$(srcdir)'; export srcdir;
if SANITIZED
TIME_FACTOR = 5
else
TIME_FACTOR = 1
endif

# Each list begins with what takes longest, so that no processor is idle at the end.
SYSTEM_TESTS = \
	tests/system/kills/supervisor.py \
	tests/system/tls.py \
	tests/system/deliver.py \
	tests/system/tls_certificates.py \
	tests/system/imports.py \
	tests/system/operators.py \
	tests/system/resolvers.py \
	tests/system/ocsp.py \
	tests/system/lookup.py \
	tests/system/tls_keys.py \
	tests/system/tls_watch.py \
	tests/system/callout.py \
	tests/system/unix_socket.py \
	tests/system/limits.py \
	tests/system/auth.py \
	tests/system/preauth.py \
	tests/system/websocket.py \
	tests/system/clients.py \
	tests/system/kills/random_kills.py \
	tests/system/capabilities.py \
	tests/system/advisories.py \
	tests/system/permissions.py \
	tests/system/msg_trace.py \
	tests/system/requests.py \
	tests/system/streams.py \
	tests/system/consumers.py \
	tests/system/storm.py \
	tests/system/rate_limits.py \
	tests/system/log_texts.py \
	tests/system/mappings.py \
	tests/system/edges.py \
	tests/system/order.py \
	tests/system/routes.py \
	tests/system/raft.py \
	tests/system/clusters.py \
	tests/system/event_fields.py \
	tests/system/link_faults.py \
	tests/system/observers.py \
	tests/system/core.py \
	tests/system/process.py \
	tests/system/slow.py \
	tests/system/gather.py
# Those that need a build with --enable-killpoints, in whole or in part.
SYSTEM_KILL_TESTS = \
	tests/system/kills/model.py \
	tests/system/memory.py \
	tests/system/kills/points.py \
	tests/system/attacks.py \
	tests/system/per_message.py \
	tests/system/change_list.py \
	tests/system/kills/front.py \
	tests/system/leaks.py \
	tests/system/probe.py
TESTS += $(SYSTEM_KILL_TESTS) $(SYSTEM_TESTS)
dist_check_SCRIPTS += $(SYSTEM_TESTS) $(SYSTEM_KILL_TESTS) \
	tests/system/natsd.py tests/system/steps.py tests/system/js.py tests/system/certs.py tests/system/wire.py \
	tests/system/wire_tls.py tests/system/nkeys.py tests/system/kills/load.py
EXTRA_DIST += tests/system/kills/model_driver.py \
	tests/system/kills/model_requests.py tests/system/kills/model_state.py \
	tests/system/kills/model_copies.py
EXTRA_DIST += tests/system/topology.py tests/system/wire_ws.py tests/system/browser.py
EXTRA_DIST += tests/system/chromium.py tests/system/status_page.py
EXTRA_DIST += tests/system/clients tests/system/unsnappy tests/system/event_fields.expected tests/system/log_texts.expected

# Preloaded into natsd-front by per_message.py.
check_DATA = tests/system/count_calls.so
EXTRA_DIST += tests/system/count_calls.c
CLEANFILES += tests/system/count_calls.so
tests/system/count_calls.so: tests/system/count_calls.c
	$(AM_V_GEN)$(MKDIR_P) tests/system && \
	    $(CC) -shared -fPIC -O2 -Wall -o $@ $(srcdir)/tests/system/count_calls.c -ldl

# Preloaded by change_list.py.
check_DATA += tests/system/change_list.so
EXTRA_DIST += tests/system/change_list.c
CLEANFILES += tests/system/change_list.so
tests/system/change_list.so: tests/system/change_list.c
	$(AM_V_GEN)$(MKDIR_P) tests/system && $(CC) -D_GNU_SOURCE $(LIBEVENT_CFLAGS) -shared -fPIC -Wall \
	    -o $@ $(srcdir)/tests/system/change_list.c -ldl

# Fetches the official clients from their registries into ./clients; without it their tests skip.
clients:
	$(srcdir)/tests/system/clients/install clients
clean-local-clients:
	rm -rf clients
# Apart from `make check`, since it needs Chromium.
check-browser: all tests/system/storage/set_config
	$(srcdir)/tests/system/clients/install "$${NATSD_CLIENTS_DIR:-clients}" browser
	$(AM_TESTS_ENVIRONMENT) NATSD_CLIENTS=browser python3 $(srcdir)/tests/system/browser.py
	$(AM_TESTS_ENVIRONMENT) python3 $(srcdir)/tests/system/status_page.py
.PHONY: check-browser clients clean-local-clients

include tests/system/supervisor.mk
include tests/system/monitor.mk
include tests/system/jetstream.mk
include tests/system/containment.mk
include tests/system/leaf.mk
include tests/system/replicated.mk
include tests/system/gateway.mk
include tests/system/mqtt.mk

# It looks at the outcome of the tests that the tables name.
EXTRA_DIST += tests/conformance
EXTRA_DIST += tests/system/claims.py
