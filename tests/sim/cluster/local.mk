# The simulator of a JetStream cluster.  Its shim needs Linux with glibc, and cannot share a program with a sanitizer.
EXTRA_DIST += tests/sim/cluster/README.md tests/sim/cluster/check tests/sim/cluster/pinned tests/sim/cluster/coverage
if GLIBC_HEAP
if !SANITIZED
check_PROGRAMS += tests/sim/cluster/simulate tests/sim/cluster/natsd-js tests/sim/cluster/natsd-raft
TESTS += tests/sim/cluster/check
endif
endif

SIM_LOCKSTEP = tests/sim/cluster/shim/chance.h tests/sim/cluster/shim/sighting.h \
	tests/sim/cluster/shim/lockstep.h tests/sim/cluster/shim/lockstep.c
SIM_LOCKSTEP_WRAPS = -Wl,--wrap=doorbell_make,--wrap=doorbell_ring,--wrap=doorbell_clear,--wrap=close

SIM_SHIM = $(SIM_LOCKSTEP) tests/sim/cluster/shim/shim.h tests/sim/cluster/shim/files.c \
	tests/sim/cluster/shim/heap.c tests/sim/cluster/shim/system.c tests/sim/cluster/shim/threads.c
SIM_SHIM_WRAPS = $(SIM_LOCKSTEP_WRAPS) \
	-Wl,--wrap=pthread_create,--wrap=pthread_join,--wrap=sem_wait,--wrap=sem_post,--wrap=nanosleep \
	-Wl,--wrap=pthread_mutex_lock,--wrap=pthread_mutex_timedlock,--wrap=pthread_mutex_unlock \
	-Wl,--wrap=pthread_cond_wait,--wrap=pthread_cond_timedwait,--wrap=pthread_cond_signal \
	-Wl,--wrap=pthread_cond_broadcast,--wrap=sendmsg \
	-Wl,--wrap=getrandom,--wrap=getentropy,--wrap=randombytes_buf,--wrap=sandbox_enter \
	-Wl,--wrap=openat,--wrap=syscall,--wrap=mkdirat,--wrap=unlinkat,--wrap=renameat \
	-Wl,--wrap=pread,--wrap=__pread_chk,--wrap=preadv,--wrap=preadv2,--wrap=pwritev,--wrap=fcntl \
	-Wl,--wrap=ftruncate,--wrap=fallocate,--wrap=fdatasync,--wrap=fsync,--wrap=sync_file_range \
	-Wl,--wrap=fstatvfs,--wrap=closedir

tests_sim_cluster_natsd_js_SOURCES = $(natsd_js_natsd_js_SOURCES) $(SIM_SHIM) \
	tests/sim/cluster/shim/js.c
tests_sim_cluster_natsd_js_LDFLAGS = $(AM_LDFLAGS) $(SIM_SHIM_WRAPS) -Wl,--wrap=store_open,--wrap=zones_load \
	-Wl,--wrap=steps_use_clock
tests_sim_cluster_natsd_js_LDADD = $(natsd_js_natsd_js_LDADD)

tests_sim_cluster_natsd_raft_SOURCES = $(natsd_raft_natsd_raft_SOURCES) $(SIM_SHIM) tests/sim/cluster/shim/raft.c
tests_sim_cluster_natsd_raft_LDFLAGS = $(AM_LDFLAGS) $(SIM_SHIM_WRAPS) \
	-Wl,--wrap=raft_host_new,--wrap=raft_read,--wrap=raft_evict,--wrap=raft_rescue,--wrap=raft_stop,--wrap=raft_store_delete
tests_sim_cluster_natsd_raft_LDADD = $(natsd_raft_natsd_raft_LDADD)

tests_sim_cluster_simulate_SOURCES = $(SIM_LOCKSTEP) natsd-supervisor/children/rings.c \
	tests/sim/cluster/main.c tests/sim/cluster/plan.h tests/sim/cluster/plan.c \
	tests/sim/cluster/run.c tests/sim/cluster/shrink.c tests/sim/cluster/jobs.h tests/sim/cluster/jobs.c \
	tests/sim/cluster/model/model.h tests/sim/cluster/model/check.c \
	tests/sim/cluster/model/history.c tests/sim/cluster/model/consumer.h tests/sim/cluster/model/consumer.c \
	tests/sim/cluster/model/consensus.h tests/sim/cluster/model/consensus.c \
	tests/sim/cluster/model/trouble.h tests/sim/cluster/model/trouble.c tests/sim/cluster/world/rules.h \
	tests/sim/cluster/work/subjects.c tests/sim/cluster/work/recognise.c tests/sim/cluster/work/judge.c \
	tests/sim/cluster/work/limits.c tests/sim/cluster/work/stranded.c tests/sim/cluster/work/healing.c \
	tests/sim/cluster/work/replicas.c tests/sim/cluster/work/outages.c tests/sim/cluster/work/disks.c \
	tests/sim/cluster/work/members.c tests/sim/cluster/work/amnesia.c \
	tests/sim/cluster/work/outgrow.c tests/sim/cluster/work/orphans.c tests/sim/cluster/work/sides.c \
	tests/sim/cluster/work/work.h tests/sim/cluster/work/audit.c tests/sim/cluster/work/clients.c \
	tests/sim/cluster/work/consume.c tests/sim/cluster/work/leftovers.c \
	tests/sim/cluster/work/publish.c tests/sim/cluster/work/read.c \
	tests/sim/cluster/work/streams.c \
	tests/sim/cluster/work/backup.c tests/sim/cluster/work/copies.c \
	tests/sim/cluster/work/counter.c tests/sim/cluster/work/inspect.c \
	tests/sim/cluster/work/neighbour.c tests/sim/cluster/work/readers.c \
	tests/sim/cluster/work/script.h tests/sim/cluster/work/script.c \
	tests/sim/cluster/work/script_list.c tests/sim/cluster/work/timetable.c \
	tests/sim/cluster/work/fault.h tests/sim/cluster/work/operator.c tests/sim/cluster/work/bulk.c \
	tests/sim/cluster/work/faults.h tests/sim/cluster/work/faults.c \
	tests/sim/cluster/drill/drills.h tests/sim/cluster/drill/drills.c \
	tests/sim/cluster/drill/drill.h tests/sim/cluster/drill/ask.c tests/sim/cluster/drill/stage.c \
	tests/sim/cluster/drill/files.c tests/sim/cluster/drill/pressure.c \
	tests/sim/cluster/drill/errors.c tests/sim/cluster/drill/problems.c \
	tests/sim/cluster/drill/copies.c tests/sim/cluster/drill/letters.c \
	tests/sim/cluster/drill/logs.c \
	tests/sim/cluster/drill/recorded.c tests/sim/cluster/drill/requests.c \
	tests/sim/cluster/drill/origins.c tests/sim/cluster/drill/transfers.c \
	tests/sim/cluster/drill/process.c tests/sim/cluster/drill/members.c \
	tests/sim/cluster/drill/foreign.c tests/sim/cluster/drill/stores.c \
	tests/sim/cluster/drill/volumes.c tests/sim/cluster/drill/crowds.c \
	tests/sim/cluster/world/client.h tests/sim/cluster/world/client.c \
	tests/sim/cluster/world/router.h tests/sim/cluster/world/router.c \
	tests/sim/cluster/world/schedule.h tests/sim/cluster/world/schedule.c \
	tests/sim/cluster/world/server.h tests/sim/cluster/world/server.c \
	tests/sim/cluster/world/front.c tests/sim/cluster/world/program.c \
	tests/sim/cluster/world/volume.c \
	tests/sim/cluster/world/trace.h tests/sim/cluster/world/trace.c
tests_sim_cluster_simulate_LDFLAGS = $(AM_LDFLAGS) $(SIM_LOCKSTEP_WRAPS)
tests_sim_cluster_simulate_LDADD = $(COMMON_LIBS) $(JANSSON_LIBS)
EXTRA_tests_sim_cluster_simulate_DEPENDENCIES = tests/sim/cluster/natsd-js$(EXEEXT) \
	tests/sim/cluster/natsd-raft$(EXEEXT) tests/sim/cluster/recorded

# The simulator finds nats-server's recorded answers beside itself.
tests/sim/cluster/recorded:
	$(AM_V_GEN)$(MKDIR_P) $(@D) && rm -f $@ && ln -s '$(abs_top_srcdir)/tests/js' $@
CLEANFILES += tests/sim/cluster/recorded
