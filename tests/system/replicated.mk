# JetStream on several servers.
REPLICATED_TESTS = \
	tests/system/replicated/backlog_seeds.py tests/system/replicated/backlogs.py \
	tests/system/replicated/churn.py \
	tests/system/replicated/currency.py \
	tests/system/replicated/departures.py \
	tests/system/replicated/diagnosis.py \
	tests/system/replicated/dropped.py \
	tests/system/replicated/faults.py \
	tests/system/replicated/formats.py \
	tests/system/replicated/forks.py \
	tests/system/replicated/histories.py \
	tests/system/replicated/invisible.py \
	tests/system/replicated/letters.py \
	tests/system/replicated/fitness.py \
	tests/system/replicated/jepsen.py \
	tests/system/replicated/kinds.py \
	tests/system/replicated/logs.py tests/system/replicated/lost_copies.py \
	tests/system/replicated/readiness.py tests/system/replicated/restore_seeds.py \
	tests/system/replicated/small_members.py \
	tests/system/replicated/recovery.py \
	tests/system/replicated/scenarios.py \
	tests/system/replicated/once.py \
	tests/system/replicated/outages.py \
	tests/system/replicated/groups.py \
	tests/system/replicated/lagging.py \
	tests/system/replicated/superclusters.py \
	tests/system/replicated/members.py tests/system/replicated/moves.py \
	tests/system/replicated/bursts.py \
	tests/system/replicated/early_writes.py \
	tests/system/replicated/interval.py \
	tests/system/replicated/features.py \
	tests/system/replicated/switching.py \
	tests/system/replicated/tiers.py \
	tests/system/replicated/work.py \
	tests/system/replicated/mixed.py tests/system/replicated/mixed_backlogs.py
TESTS += $(REPLICATED_TESTS)
dist_check_SCRIPTS += $(REPLICATED_TESTS) tests/system/replicated/capture.py
EXTRA_DIST += tests/system/replicated/data

# A natsd-js and a natsd-raft whose disk a test can fill, or whose power it can cut.
VOLATILE_DISK_FLAGS = $(AM_LDFLAGS) -Wl,--wrap=pwritev,--wrap=fdatasync,--wrap=pread,--wrap=preadv2 \
	-Wl,--wrap=openat,--wrap=syscall,--wrap=mincore \
	-Wl,--wrap=unlinkat,--wrap=mdb_txn_renew,--wrap=store_open,--wrap=news_load_waits
check_PROGRAMS += tests/system/replicated/natsd-js tests/system/replicated/natsd-raft
tests_system_replicated_natsd_js_SOURCES = $(natsd_js_natsd_js_SOURCES) \
	tests/system/replicated/volatile_disk.c
tests_system_replicated_natsd_js_LDADD = $(natsd_js_natsd_js_LDADD)
tests_system_replicated_natsd_js_LDFLAGS = $(VOLATILE_DISK_FLAGS)
tests_system_replicated_natsd_raft_SOURCES = $(natsd_raft_natsd_raft_SOURCES) \
	tests/system/replicated/volatile_disk.c
tests_system_replicated_natsd_raft_LDADD = $(natsd_raft_natsd_raft_LDADD)
tests_system_replicated_natsd_raft_LDFLAGS = $(VOLATILE_DISK_FLAGS)
