# natsd-raft: the simulator, the unit tests and the fuzz target
RAFT_TESTS = tests/sim/test_sim tests/sim/test_sim_space tests/unit/natsd-raft/test_protocol tests/unit/natsd-raft/test_log \
	tests/unit/natsd-raft/test_log_space tests/fuzz/replay_raft
check_PROGRAMS += $(RAFT_TESTS)
TESTS += $(RAFT_TESTS)
EXTRA_DIST += tests/unit/natsd-raft/log-v1 tests/unit/natsd-raft/log-v1-extended

RAFT_SIMULATOR = tests/sim/sim.h tests/sim/script.h tests/sim/sim.c tests/sim/network.c tests/sim/oracle.c tests/sim/chaos.c
tests_sim_test_sim_SOURCES = tests/sim/test_sim.c $(RAFT_SIMULATOR)
tests_sim_test_sim_LDADD = $(CHECK_LIBS) $(RAFT_LIBS)
tests_sim_test_sim_space_SOURCES = tests/sim/test_sim_space.c $(RAFT_SIMULATOR)
tests_sim_test_sim_space_LDADD = $(CHECK_LIBS) $(RAFT_LIBS)

tests_unit_natsd_raft_test_protocol_SOURCES = tests/unit/natsd-raft/test_protocol.c
tests_unit_natsd_raft_test_protocol_LDADD = $(CHECK_LIBS) $(RAFT_LIBS)

tests_unit_natsd_raft_test_log_SOURCES = tests/unit/natsd-raft/test_log.c
tests_unit_natsd_raft_test_log_LDADD = tests/libdisktest.a $(CHECK_LIBS) $(RAFT_LIBS)

tests_unit_natsd_raft_test_log_space_SOURCES = tests/unit/natsd-raft/test_log_space.c
tests_unit_natsd_raft_test_log_space_LDADD = tests/libdisktest.a $(CHECK_LIBS) $(RAFT_LIBS)

tests_fuzz_replay_raft_SOURCES = tests/fuzz/fuzz_raft.c tests/fuzz/fuzz.h tests/fuzz/replay.c
tests_fuzz_replay_raft_LDADD = $(RAFT_LIBS)

if FUZZING
noinst_PROGRAMS += tests/fuzz/fuzz_raft
tests_fuzz_fuzz_raft_SOURCES = tests/fuzz/fuzz_raft.c tests/fuzz/fuzz.h
tests_fuzz_fuzz_raft_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_FLAGS)
tests_fuzz_fuzz_raft_LDADD = $(RAFT_LIBS)
endif

# The MQTT core of natsd-front
check_PROGRAMS += tests/sim/mqtt/test_mqtt
TESTS += tests/sim/mqtt/test_mqtt
tests_sim_mqtt_test_mqtt_SOURCES = tests/sim/mqtt/test_mqtt.c tests/sim/mqtt/sim.h tests/sim/mqtt/sim.c \
	tests/sim/mqtt/server.c tests/sim/mqtt/jetstream.c tests/sim/mqtt/client.c tests/sim/mqtt/chaos.c \
	tests/sim/mqtt/parcel.c
tests_sim_mqtt_test_mqtt_LDADD = $(CHECK_LIBS) natsd-front/libfront.a $(COMMON_LIBS) $(JANSSON_LIBS)

include tests/sim/cluster/local.mk
