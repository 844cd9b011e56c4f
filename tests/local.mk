TEST_LIBS = $(CHECK_LIBS) $(COMMON_LIBS)
BENCHMARKS =
# Tests start in this order.  The short unit tests come last, so that no processor is idle at the end.
include tests/system/local.mk
include tests/diff/local.mk
include tests/unit/store.mk
include tests/unit/ring.mk
include tests/unit/conf.mk
include tests/unit/access.mk
include tests/unit/routing.mk
include tests/unit/roles.mk
include tests/unit/front.mk
include tests/unit/tls.mk
include tests/unit/auth.mk
include tests/unit/js.mk
include tests/unit/monitor.mk
include tests/unit/oom.mk
include tests/fuzz/local.mk
include tests/sim/local.mk
include tests/attack/local.mk
include tests/bench/local.mk

AM_TESTS_ENVIRONMENT += NATSD_SANITIZED='$(SANITIZED_WORD)'; export NATSD_SANITIZED; \
	CC='$(CC)'; export CC; builddir='$(abs_builddir)'; export builddir; \
	NATSD_SIDE_BY_SIDE=1; export NATSD_SIDE_BY_SIDE;
if SANITIZED
SANITIZED_WORD = yes
else
SANITIZED_WORD = no
endif
HOUSE_TESTS = tests/check-configure tests/check-docs tests/check-hardening \
	tests/check-tidy tests/check-state tests/check-members tests/check-options tests/check-problems tests/check-conformance tests/check-mutants
if !SANITIZED
TESTS += $(HOUSE_TESTS)
endif
check_PROGRAMS += tests/tools/list_options
tests_tools_list_options_SOURCES = tests/tools/list_options.c
tests_tools_list_options_LDADD = $(COMMON_LIBS)
dist_check_SCRIPTS += $(HOUSE_TESTS) tests/tools/jitter
# It reads what all others said: a log that is being written says something else.
CONFORMANCE_LOG = tests/check-conformance.log
$(CONFORMANCE_LOG): $(filter-out $(CONFORMANCE_LOG),$(TEST_LOGS))

# The seeds that have failed in .ci/full.
TESTS += tests/check-pinned
dist_check_SCRIPTS += tests/check-pinned
EXTRA_DIST += tests/pinned

# `check` in three parts.  `contrib/debian test` runs the first two side by side, and .ci/run the heavy rest.
HEAVY_TESTS = tests/system/containment/waiting.py tests/system/replicated/fitness.py tests/system/replicated/currency.py \
	tests/system/replicated/small_members.py tests/system/storage/space.py tests/system/supervisor/machines.py \
	tests/system/replicated/scenarios.py tests/system/containment/work.py tests/system/replicated/forks.py \
	tests/system/storage/sudden_fill.py tests/system/storage/tight_followers.py \
	tests/unit/natsd-js/test_store_model tests/unit/store_disks tests/unit/store_codings
# .ci/run runs these only in its build with kill points.
KILL_ONLY_TESTS = tests/system/storage/odd_volumes.py $(SYSTEM_KILL_TESTS) tests/check-pinned
FIRST_TESTS = $(filter-out $(HEAVY_TESTS) $(HOUSE_TESTS) $(KILL_ONLY_TESTS),$(TESTS))
CORES = $$(getconf _NPROCESSORS_ONLN)
RUN_BUILT = $(MAKE) $(AM_MAKEFLAGS) check-TESTS check_PROGRAMS= check_LIBRARIES= TEST_SUITE_LOG=$@.log
SYSTEM_HELPERS = $(filter tests/system/% tests/tools/% tests/attack/% tests/bench/load%,$(check_PROGRAMS))
system-programs: all-am $(SYSTEM_HELPERS) $(check_DATA)
check-servers:
	+$(RUN_BUILT) TESTS="$(filter %.py,$(FIRST_TESTS))"
check-others: $(filter-out $(BENCHMARKS) $(HEAVY_TESTS),$(check_PROGRAMS))
	+$(RUN_BUILT) TESTS="$(filter-out %.py,$(FIRST_TESTS))"
# System tests wait several times as long as they work, so many run at once.  The others are built and run meanwhile.
check-side-by-side: system-programs
	$(MAKE) $(AM_MAKEFLAGS) -j$(CORES) check-others & trap "kill $$!" INT TERM; \
	$(MAKE) $(AM_MAKEFLAGS) -j$$((5 * $(CORES))) check-servers; status=$$?; wait $$! && exit $$status
count-tests:
	@echo $(words $(FIRST_TESTS))
# .ci/run gives check-conformance the logs of several trees.
check-heavy: check-programs
	+$(RUN_BUILT) TESTS="$(HEAVY_TESTS) $(filter-out tests/check-conformance,$(HOUSE_TESTS))"
.PHONY: system-programs check-servers check-others check-side-by-side count-tests check-heavy

# For a build with --enable-killpoints: also each file with a case that needs one, or that checks the work of each turn there.
KILL_TESTS = $(KILL_ONLY_TESTS) \
	tests/system/containment/work.py tests/system/containment/crash_loops.py tests/system/jetstream/crashes.py \
	tests/system/replicated/backlogs.py tests/system/replicated/work.py tests/system/replicated/letters.py tests/system/replicated/lost_copies.py \
	tests/system/supervisor/front_handover.py tests/system/supervisor/front_links.py tests/system/supervisor/front_mqtt.py \
	tests/system/supervisor/front_parcel.py tests/system/supervisor/front_restart.py tests/system/supervisor/front_tls.py \
	tests/system/supervisor/front_pause.py
THREAD_TESTS = tests/unit/natsd-js/test_store_journal tests/unit/natsd-js/test_store_owners tests/unit/natsd-js/test_store_model tests/unit/natsd-js/test_store_snapshot tests/unit/common/test_ring tests/unit/common/test_inbox tests/unit/common/test_qsbr tests/unit/common/test_trie \
	tests/unit/common/test_trie_cache tests/unit/common/test_err_log tests/unit/natsd-front/test_worker tests/unit/natsd-front/test_order tests/unit/natsd-front/test_gather tests/unit/natsd-front/test_tls \
	tests/unit/common/test_bounded_read tests/unit/common/test_reserve tests/system/jetstream/threads.py \
	tests/system/core/protocol.py tests/system/core/deliver.py tests/system/core/limits.py \
	tests/system/gateway/topologies.py tests/system/leaf/spread.py tests/system/delivery/seeds.py \
	tests/system/leaf/workers.py tests/system/routes/workers.py tests/system/mqtt/workers.py tests/system/tls/tls.py tests/system/kills/random_kills.py
kill-programs: system-programs $(filter tests/sim/cluster/%,$(check_PROGRAMS)) \
	$(filter $(check_PROGRAMS),$(shell grep -v '^\#' $(srcdir)/tests/pinned))
check-kills: kill-programs
	+$(RUN_BUILT) TESTS="$(KILL_TESTS)"
# The long forms of these files judge times that only an idle machine keeps, so they run first, one at a time.
IDLE_TESTS = tests/system/monitor/year.py tests/system/replicated/diagnosis.py tests/system/replicated/scenarios.py \
	tests/system/storage/odd_volumes.py tests/system/supervisor/front_links.py tests/system/supervisor/front_load.py \
	tests/system/supervisor/front_mqtt.py tests/system/supervisor/front_restart.py
RUN_LONG = NATSD_LONG=1 $(RUN_BUILT) -j1 TESTS="$(filter $(IDLE_TESTS),$1)"; status=$$?; \
	NATSD_LONG=1 $(RUN_BUILT) TESTS="$(filter-out $(IDLE_TESTS),$1)" && exit $$status
check-long-forms: check-programs
	+$(call RUN_LONG,$(TESTS))
check-long-kills: kill-programs
	+$(call RUN_LONG,$(KILL_TESTS))
# These need the program prometheus.
check-alerts: system-programs
	+$(call RUN_LONG,tests/system/monitor/year.py tests/system/monitor/alerts.py)
.PHONY: check-long-forms check-long-kills check-alerts
# What has threads, for a build with --enable-tsan.
check-threads: thread-programs
	NATSD_THREADS_ONLY=1 $(MAKE) $(AM_MAKEFLAGS) check-TESTS TESTS="$(THREAD_TESTS)"
# These two build what `check` and `check-threads` need, and run nothing.
# `all` would start a second make, which races with this one for the same objects.
check-programs: all-am $(check_PROGRAMS) $(check_LIBRARIES) $(check_DATA)
thread-programs: all-am $(filter $(check_PROGRAMS),$(THREAD_TESTS))
# The unit tests with a sample of their fault positions, and one file of system tests for each subsystem.
QUICK_SYSTEM_TESTS = tests/system/replicated/groups.py tests/system/kills/random_kills.py \
	tests/system/storage/power_cut.py tests/system/jetstream/delivery.py tests/system/jetstream/api.py \
	tests/system/routes/routes.py tests/system/gateway/superclusters.py tests/system/leaf/networks.py \
	tests/system/mqtt/v311.py tests/system/core/websocket.py tests/system/core/protocol.py \
	tests/system/access/permissions.py tests/system/access/callout.py tests/system/tls/tls_keys.py \
	tests/system/monitor/pages.py tests/system/supervisor/reload.py tests/system/supervisor/js_restart.py
QUICK_UNIT_TESTS = $(filter $(check_PROGRAMS),$(TESTS))
QUICK_RUN = NATSD_QUICK=1 NATSD_WORKERS=2 $(MAKE) $(AM_MAKEFLAGS) -j$$((3 * $(CORES))) check-TESTS
QUICK_TESTS = $(firstword $(STORE_TESTS)) $(QUICK_SYSTEM_TESTS) $(filter-out $(firstword $(STORE_TESTS)),$(QUICK_UNIT_TESTS))
check-quick: check-programs
	$(QUICK_RUN) TESTS="$(QUICK_TESTS)"
# For a build with --enable-asan and --enable-killpoints.
check-sanitized: check-programs
	$(QUICK_RUN) TESTS="$(QUICK_TESTS) tests/system/programs/leaks.py tests/system/kills/model.py"
.PHONY: check-sanitized
# The quick system tests where every worker has its own thread, as on a busy server, and beside them random networks.
check-workers: system-programs
	NATSD_ALL_WORKERS=8 NATSD_SEEDS=60 $(QUICK_RUN) TESTS="tests/system/delivery/seeds.py $(QUICK_SYSTEM_TESTS)" check_PROGRAMS= check_LIBRARIES=
.PHONY: check-workers
# For a build with link-time optimisation, as in the package.
check-optimised: system-programs
	$(QUICK_RUN) TESTS="$(QUICK_SYSTEM_TESTS) tests/check-hardening" check_PROGRAMS= check_LIBRARIES=
# For a build with --enable-openbsd-stand-ins.
STAND_IN_TESTS = $(QUICK_SYSTEM_TESTS) tests/system/core/rate_limits.py tests/system/supervisor/selftest.py \
	tests/system/supervisor/front_load.py
stand-in-programs: all-am tests/system/storage/natsd-js$(EXEEXT) tests/tools/failing_js$(EXEEXT)
check-stand-ins: stand-in-programs
	$(QUICK_RUN) TESTS="$(STAND_IN_TESTS)" check_PROGRAMS= check_LIBRARIES=
check-system: system-programs
	+$(RUN_BUILT) TESTS="$(filter %.py,$(TESTS))"
.PHONY: stand-in-programs check-stand-ins check-system
EXTRA_DIST += tests/support/openbsd/include tests/support/openbsd/commands tests/support/openbsd/rc.subr
# The steps of .ci/full that take longest.  It has its own trees.
check-long:
	env -u MAKEFLAGS -u MAKELEVEL -u NATSD_BUILD $(srcdir)/.ci/full long stand-ins debian-13 analyser mutants suites
check-release: check-programs
	NATSD_BUILD='$(abs_builddir)' $(srcdir)/tests/release/run
.PHONY: check-release
# That the deliberate faults still fit the tree is looked at each time.
EXTRA_DIST += tests/litmus tests/mutants tests/release tests/suites tests/vm
EXTRA_DIST += tests/check-archive tests/check-debian-13 tests/check-openbsd tests/check-openbsd-scripts tests/check-package
EXTRA_DIST += tests/README.md tests/check-lint tests/lint .clang-tidy .python-version ruff.toml
.PHONY: kill-programs check-kills thread-programs check-threads check-programs check-quick check-optimised check-long
