# the load generator; tests/bench/run drives it
if LINUX
BENCHMARKS += tests/bench/load
tests_bench_load_SOURCES = \
	tests/bench/load.h tests/bench/load.c \
	tests/bench/load_conn.h tests/bench/load_conn.c \
	tests/bench/load_hist.h tests/bench/load_hist.c \
	tests/bench/load_tls.h tests/bench/load_tls.c \
	tests/bench/load_start.h tests/bench/load_start.c \
	tests/bench/load_stream.c tests/bench/load_consumer.c \
	tests/bench/load_flow.c tests/bench/load_request.c tests/bench/load_idle.c
tests_bench_load_LDADD = common/libcommon.a $(LIBSSL_LIBS) $(LIBCRYPTO_LIBS)
BENCHMARKS += tests/bench/relay
tests_bench_relay_SOURCES = tests/bench/relay.c
tests_bench_relay_LDADD = common/libcommon.a
endif
# `make all` leaves them out.  `make check` builds them, so that they always compile.
check_PROGRAMS += $(BENCHMARKS)
bench-programs: all-am $(BENCHMARKS)
.PHONY: bench-programs
dist_check_SCRIPTS += tests/bench/run tests/bench/callgrind tests/bench/server.py \
	tests/bench/store.py tests/bench/jetstream.py tests/bench/js_client.py \
	tests/bench/js_growth.py tests/bench/js_server.py tests/bench/accounts.py tests/bench/cluster.py tests/bench/leaves.py tests/bench/jwt_rows.py tests/bench/chart.py
EXTRA_DIST += tests/bench/callgrind.tsv tests/bench/replicated.py tests/bench/mqtt.py tests/bench/space.py
EXTRA_DIST += tests/bench/workloads.py tests/bench/rate_rows.py tests/bench/failover.py tests/bench/cores.py
EXTRA_DIST += tests/bench/waiting.py
EXTRA_DIST += tests/bench/large.py tests/bench/large_data.py tests/bench/large_growth.py \
	tests/bench/large_probe.py tests/bench/large_site.py
