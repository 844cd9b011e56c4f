noinst_LIBRARIES += natsd-raft/libraft.a
natsd_raft_libraft_a_SOURCES = \
	natsd-raft/core/wire.h natsd-raft/core/wire.c \
	natsd-raft/core/raft.h natsd-raft/core/raft_priv.h \
	natsd-raft/core/host.c natsd-raft/core/pulse.c natsd-raft/core/state.c \
	natsd-raft/core/entries.c natsd-raft/core/membership.c natsd-raft/core/election.c \
	natsd-raft/core/follower.c natsd-raft/core/leader.c natsd-raft/core/lead_transfer.c \
	natsd-raft/core/confirm_lead.c natsd-raft/core/feed.c natsd-raft/core/snapshot.c natsd-raft/core/space.c \
	natsd-raft/core/entry_backlog.c natsd-raft/core/blockage.c \
	natsd-raft/core/compaction.c natsd-raft/core/history.c natsd-raft/core/lineage.c natsd-raft/core/check.c \
	natsd-raft/log/store.h natsd-raft/log/store_priv.h \
	natsd-raft/log/store.c natsd-raft/log/spool.c natsd-raft/log/log_reserve.h natsd-raft/log/log_reserve.c natsd-raft/log/replay.c natsd-raft/log/resume.c \
	natsd-raft/log/disk_room.c
RAFT_LIBS = natsd-raft/libraft.a $(COMMON_LIBS)

natsdexec_PROGRAMS += natsd-raft/natsd-raft
natsd_raft_natsd_raft_SOURCES = natsd-raft/main.c natsd-raft/echo.h natsd-raft/echo.c \
	natsd-raft/group/groups.h natsd-raft/group/groups.c \
	natsd-raft/group/vouch.h natsd-raft/group/vouch.c \
	natsd-raft/group/command.c natsd-raft/group/report_frames.c natsd-raft/group/raftz.c
natsd_raft_natsd_raft_LDFLAGS = $(OPTIMISED_LINK)
natsd_raft_natsd_raft_LDADD = $(RAFT_LIBS)
dist_man_MANS += natsd-raft/natsd-raft.8
EXTRA_DIST += natsd-raft/log/FORMAT
