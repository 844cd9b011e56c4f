# From file and command line to options; unit tests link it too.
noinst_LIBRARIES += natsd-supervisor/libconfig.a
natsd_supervisor_libconfig_a_SOURCES = \
	natsd-supervisor/config/access_resolve.h natsd-supervisor/config/access_resolve.c \
	natsd-supervisor/config/access_tree.h natsd-supervisor/config/access_tree.c \
	natsd-supervisor/config/access_tree_users.c natsd-supervisor/config/access_tree_permissions.c \
	natsd-supervisor/config/gateway_rules.h natsd-supervisor/config/gateway_rules.c \
	natsd-supervisor/config/cluster_rules.h natsd-supervisor/config/cluster_rules.c \
	natsd-supervisor/config/leaf.h natsd-supervisor/config/leaf_credentials.c \
	natsd-supervisor/config/leaf_reload.c natsd-supervisor/config/leaf_rules.c \
	natsd-supervisor/config/leaf_tree.c \
	natsd-supervisor/config/option_value.h natsd-supervisor/config/option_value.c \
	natsd-supervisor/config/compression_tree.c \
	natsd-supervisor/config/sharing.h natsd-supervisor/config/sharing_tree.c \
	natsd-supervisor/config/sharing_resolve.c \
	natsd-supervisor/config/access_tree_accounts.c natsd-supervisor/config/access_tree_mappings.c \
	natsd-supervisor/config/access_tree_proxies.c \
	natsd-supervisor/config/cautions.h natsd-supervisor/config/cautions.c \
	natsd-supervisor/config/cautions_logins.c \
	natsd-supervisor/config/earlier_blocks.h natsd-supervisor/config/earlier_blocks.c \
	natsd-supervisor/config/cli.h natsd-supervisor/config/cli.c natsd-supervisor/config/cli_usage.c \
	natsd-supervisor/config/websocket_rules.h natsd-supervisor/config/websocket_rules.c \
	natsd-supervisor/config/unix_rules.h natsd-supervisor/config/unix_rules.c \
	natsd-supervisor/config/mqtt_rules.h natsd-supervisor/config/mqtt_rules.c \
	natsd-supervisor/config/rate_tree.h natsd-supervisor/config/rate_tree.c \
	natsd-supervisor/config/features.h natsd-supervisor/config/features.c \
	natsd-supervisor/config/jetstream_rules.h natsd-supervisor/config/jetstream_rules.c \
	natsd-supervisor/config/jetstream_tree.h natsd-supervisor/config/jetstream_tree.c \
	natsd-supervisor/config/loader.h natsd-supervisor/config/loader.c \
	natsd-supervisor/config/names.h natsd-supervisor/config/names.c \
	natsd-supervisor/config/ocsp_tree.h natsd-supervisor/config/ocsp_tree.c \
	natsd-supervisor/config/operator.h natsd-supervisor/config/operator_rules.c \
	natsd-supervisor/config/operator_tree.c \
	natsd-supervisor/config/options_load.h natsd-supervisor/config/options_load.c \
	natsd-supervisor/config/options_tree.h natsd-supervisor/config/options_tree.c \
	natsd-supervisor/config/tls_block.h natsd-supervisor/config/tls_block.c \
	natsd-supervisor/config/tls_files.h natsd-supervisor/config/tls_files.c \
	natsd-supervisor/config/tls_names.h natsd-supervisor/config/tls_names.c \
	natsd-supervisor/config/tls_tree.h natsd-supervisor/config/tls_tree.c

sbin_PROGRAMS += natsd-supervisor/natsd-supervisor
natsd_supervisor_natsd_supervisor_SOURCES = natsd-supervisor/main.c \
	natsd-supervisor/children/child.h natsd-supervisor/children/child.c \
	natsd-supervisor/children/dialler.h natsd-supervisor/children/dialler.c \
	natsd-supervisor/children/program.h natsd-supervisor/children/program.c \
	natsd-supervisor/children/supervise_asks.c \
	natsd-supervisor/chore/chore.h natsd-supervisor/chore/chore.c \
	natsd-supervisor/log/logqueue.h natsd-supervisor/log/logqueue.c \
	natsd-supervisor/run_files.h natsd-supervisor/run_files.c \
	natsd-supervisor/children/identity.h natsd-supervisor/children/identity.c \
	natsd-supervisor/keeper/jwt_dir.h natsd-supervisor/keeper/jwt_dir.c \
	natsd-supervisor/keeper/files.h natsd-supervisor/keeper/files.c \
	natsd-supervisor/keeper/keyring.h natsd-supervisor/keeper/keyring.c \
	natsd-supervisor/keeper/ocsp_file.h natsd-supervisor/keeper/ocsp_file.c \
	natsd-supervisor/keeper/staple_dir.h natsd-supervisor/keeper/staple_dir.c \
	natsd-supervisor/keeper/signer.h natsd-supervisor/keeper/signer.c \
	natsd-supervisor/children/supervise_keeper.c natsd-supervisor/children/supervise_lookup.c \
	natsd-supervisor/keeper/keeper.h natsd-supervisor/keeper/keeper.c \
	natsd-supervisor/children/listen.h natsd-supervisor/children/listen.c \
	natsd-supervisor/children/listen_unix.c \
	natsd-supervisor/log/logfile.h natsd-supervisor/log/logfile.c \
	natsd-supervisor/log/logserver.h natsd-supervisor/log/logserver.c \
	natsd-supervisor/log/syslog_sink.h natsd-supervisor/log/syslog_sink.c \
	natsd-supervisor/requests.h natsd-supervisor/requests.c \
	natsd-supervisor/notify.h natsd-supervisor/notify.c \
	natsd-supervisor/pidfile.h natsd-supervisor/pidfile.c \
	natsd-supervisor/portsfile.h natsd-supervisor/portsfile.c \
	natsd-supervisor/tls_watch.h natsd-supervisor/tls_watch.c \
	natsd-supervisor/config/tls_renew.h natsd-supervisor/config/tls_renew.c \
	natsd-supervisor/config/tls_expiries.h natsd-supervisor/config/tls_expiries.c \
	natsd-supervisor/plan.h natsd-supervisor/plan.c natsd-supervisor/plan_write.c \
	natsd-supervisor/config/changes.h natsd-supervisor/config/changes.c \
	natsd-supervisor/config/tree_diff.h natsd-supervisor/config/tree_diff.c \
	natsd-supervisor/reload.h natsd-supervisor/reload.c \
	natsd-supervisor/config/reload_diff.h natsd-supervisor/config/reload_diff.c \
	natsd-supervisor/children/rings.h natsd-supervisor/children/rings.c \
	natsd-supervisor/selftest.h natsd-supervisor/selftest.c \
	natsd-supervisor/server.h natsd-supervisor/server.c \
	natsd-supervisor/signal_command.h natsd-supervisor/signal_command.c \
	natsd-supervisor/signals.h natsd-supervisor/signals.c \
	natsd-supervisor/start.h natsd-supervisor/start_command.c natsd-supervisor/start_server.c \
	natsd-supervisor/children/supervise.h natsd-supervisor/children/supervise_priv.h natsd-supervisor/children/supervise.c \
	natsd-supervisor/children/supervise_reload.c natsd-supervisor/children/supervise_said.c natsd-supervisor/children/handover.c \
	natsd-supervisor/children/parcel.c natsd-supervisor/children/parcel.h natsd-supervisor/children/supervise_front.c \
	natsd-supervisor/children/supervise_restart.c natsd-supervisor/children/supervise_stop.c \
	natsd-supervisor/children/switching.h natsd-supervisor/children/switching.c \
	natsd-supervisor/children/cgroup.h natsd-supervisor/children/cgroup.c \
	natsd-supervisor/children/memory_limit.h natsd-supervisor/children/memory_limit.c \
	natsd-supervisor/children/storage.h natsd-supervisor/children/storage.c \
	natsd-supervisor/children/store_dir.h natsd-supervisor/children/store_dir.c \
	natsd-supervisor/children/volatile.h natsd-supervisor/children/volatile.c \
	natsd-supervisor/children/wrapper.h natsd-supervisor/children/wrapper.c
natsd_supervisor_natsd_supervisor_SOURCES += \
	natsd-supervisor/platform/callback.h \
	natsd-supervisor/platform/process.h natsd-supervisor/platform/usage.h
if LINUX
natsd_supervisor_natsd_supervisor_SOURCES += \
	natsd-supervisor/platform/callback_linux.c \
	natsd-supervisor/platform/process_linux.c natsd-supervisor/platform/usage_linux.c
else
natsd_supervisor_natsd_supervisor_SOURCES += \
	natsd-supervisor/platform/callback_openbsd.c \
	natsd-supervisor/platform/process_openbsd.c natsd-supervisor/platform/usage_openbsd.c
endif
if HAVE_KINFO
natsd_supervisor_natsd_supervisor_SOURCES += natsd-supervisor/platform/process_each_openbsd.c
else
natsd_supervisor_natsd_supervisor_SOURCES += natsd-supervisor/platform/process_each_linux.c
endif
# Only here, so that a build with another prefix has all other objects in common with this one.
natsd_supervisor_natsd_supervisor_CPPFLAGS = $(AM_CPPFLAGS) -DLIBEXECDIR='"$(libexecdir)/natsd"' \
	-DSBINDIR='"$(sbindir)"'
nodist_natsd_supervisor_natsd_supervisor_SOURCES = commit.c
natsd_supervisor_natsd_supervisor_LDADD = natsd-supervisor/libconfig.a $(COMMON_LIBS)
dist_man_MANS += natsd-supervisor/natsd-supervisor.8 natsd-supervisor/natsd.conf.5 \
	natsd-supervisor/nats-server.8 natsd-supervisor/natsd-keeper.8

# Tools, scripts and client test suites look for nats-server.
install-exec-hook:
	cd $(DESTDIR)$(sbindir) && rm -f nats-server && $(LN_S) natsd-supervisor nats-server
uninstall-hook:
	rm -f $(DESTDIR)$(sbindir)/nats-server
