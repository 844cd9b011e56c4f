noinst_LIBRARIES += common/libcommon.a
common_libcommon_a_SOURCES = \
	common/base/role.h common/base/role.c \
	common/base/err.h common/base/err.c \
	common/base/str.h \
	common/base/version.h common/base/version.c \
	common/base/num.h common/base/num.c \
	common/text/address.h common/text/address.c \
	common/base/resident.h common/base/resident.c \
	common/base/must.h \
	common/base/mono.h common/base/mono.c common/base/clock_guard.h common/base/clock_guard.c \
	common/base/checksum.h \
	common/base/crew.h common/base/crew.c \
	common/base/waiter.h common/base/waiter.c \
	common/base/id_table.h common/base/id_table_sweep.h \
	common/base/id_table.c common/base/name_list.h common/base/name_list.c \
	common/base/histogram.h common/base/histogram.c \
	common/subject/filter.h common/subject/filter_tree.h common/subject/filter_tree.c \
	common/base/cursor.h \
	common/base/buf.h common/base/buf.c \
	common/disk/disk.h common/disk/disk.c common/disk/direct_io.h common/disk/direct_io.c \
	common/disk/disk_posix.c common/disk/disk_shm.h common/disk/disk_shm.c \
	common/disk/space_level.h common/disk/space_level.c \
	common/reserve/reserve.h common/reserve/reserve_priv.h common/reserve/reserve.c common/reserve/reserve_file.c \
	common/reserve/locks.c common/reserve/table.c common/reserve/drain.c common/reserve/real_paths.c \
	common/reserve/held_files.c common/reserve/held_names.c common/reserve/held_pages.c \
	common/disk/bounded_read.h common/disk/bounded_read.c \
	common/disk/disk_wait.h common/disk/disk_wait.c \
	common/disk/file_map.h common/disk/file_map.c common/disk/residency.h common/disk/residency.c \
	common/crypto/coding.h common/crypto/coding.c \
	common/crypto/library.h common/crypto/library.c \
	common/disk/disk_coded.h common/disk/disk_coded_priv.h common/disk/disk_coded.c common/disk/coded_format.c \
	common/disk/coded_view.c common/disk/coded_write.c common/disk/coded_erase.c \
	common/journal/journal.h common/journal/journal_priv.h common/journal/journal.c common/journal/journal_format.c \
	common/journal/journal_ahead.c common/journal/journal_coded.c common/journal/journal_open.c common/journal/journal_repair.c common/journal/journal_scan.c common/journal/journal_segment.c common/journal/journal_status.c common/journal/journal_thread.c \
	common/journal/journal_witness.c \
	common/base/allocator.h common/base/mix.h \
	common/base/pool.h common/base/pool.c common/base/arena.h common/base/arena.c \
	common/base/array.h common/base/array.c common/base/heap.h common/base/heap.c \
	common/base/zone.h common/base/zone.c common/base/zone_files.c \
	common/base/log.h common/base/log.c \
	common/base/killpoint.h common/base/killpoint.c \
	common/base/result.h \
	common/base/sort.h common/base/sort.c \
	common/base/steps.h common/base/steps.c \
	common/ring/shm.h common/ring/shm_object.h common/ring/shm.c \
	common/base/keyed_hash.h common/base/keyed_hash.c common/base/tree.h common/base/tree.c \
	common/ring/doorbell.h common/ring/doorbell.c \
	common/ring/ring.h common/ring/ring_shared.h common/ring/ring.c common/ring/ring_make.c \
	common/ring/ring_death.c \
	common/ring/ring_out.h common/ring/ring_out.c \
	common/ring/ring_merge.h common/ring/ring_merge.c \
	common/ring/inbox.h common/ring/inbox.c \
	common/message/frame_list.h common/message/frame.h common/message/frame.c \
	common/message/group_frame.h common/message/group_frame.c \
	common/message/frame_io.h common/message/frame_io.c \
	common/message/ctl_list.h common/message/ctl.h common/message/ctl.c common/message/ctl_codec.c \
	common/message/ctl_codec.h common/message/ctl_codec_front.c \
	common/base/path.h common/base/path.c common/conf/conf_char.h common/conf/conf_char.c common/conf/conf_scalar.h common/conf/conf_scalar.c \
	common/conf/conf.h common/conf/lex.h common/conf/lex.c common/conf/conf_lex.h common/conf/conf_lex.c common/conf/conf_lex_value.c \
	common/options/positional.h common/options/positional.c \
	common/disk/shm_chunks.h common/disk/shm_chunks.c \
	common/conf/conf_map.h common/conf/conf_map.c \
	common/conf/conf.c common/conf/conf_file.c common/conf/conf_digest.c \
	common/text/duration.h common/text/duration.c common/text/quote.h common/text/quote.c common/text/quote_runes.c \
	common/crypto/name_hash.h common/crypto/name_hash.c \
	common/options/access.h common/options/access.c common/options/access_codec.c \
	common/options/gateway_options.h common/options/gateway_options.c \
	common/options/leaf_options.h common/options/leaf_options.c \
	common/options/listener.h common/options/listener.c \
	common/options/rate_rule.h common/options/rate_rule.c \
	common/text/server_url.h common/text/server_url.c \
	common/conf/conf_charset.h common/conf/conf_charset.c \
	common/text/origin.h common/text/origin.c \
	common/options/tls_expiry.h common/options/tls_options.h common/options/tls_options.c \
	common/options/option_list.h common/options/options.h common/options/options.c \
	common/text/utf8.h common/text/utf8.c \
	common/subject/subject.h common/subject/subject.c common/subject/subject_set.h common/subject/subject_set.c \
	common/subject/transform.h common/subject/transform_priv.h common/subject/transform.c common/subject/transform_read.c common/subject/mapping.h common/subject/mapping.c \
	common/text/base64.h common/text/base64.c common/crypto/nkey.h common/crypto/nkey.c \
	common/base/qsbr.h common/base/qsbr.c \
	common/subject/trie_table.h common/subject/trie_table.c \
	common/subject/trie.h common/subject/trie.c \
	common/subject/trie_cache.h common/subject/trie_cache.c \
	common/text/header.h common/text/header.c \
	common/base/varint.h common/s2/s2.h common/s2/s2.c common/s2/s2_crc.c common/s2/s2_encode.c \
	common/text/encoding.h common/text/encoding.c \
	common/json/json_out.h common/json/json_out.c common/json/json_in.h common/json/json_in.c \
	common/json/json_record.h common/json/json_record.c common/json/json_record_write.c common/json/json_when.h common/json/json_when.c \
	common/json/pick.h common/json/pick.c \
	common/message/account_table.h common/message/account_table.c \
	common/message/capability.h common/message/front_pause.h common/message/server_clock.h \
	common/disk/foreign_store.h common/disk/foreign_store.c \
	common/disk/store_home.h common/disk/store_home.c \
	common/disk/store_user.h common/disk/store_user.c \
	common/base/wheel.h common/base/wheel.c \
	common/hub/echo_answer.h common/hub/echo_answer.c \
	common/hub/hub.h common/hub/hub_priv.h common/hub/hub.c common/hub/hub_link.c common/hub/hub_order.c \
	common/hub/hub_deputy.c \
	common/hub/durations.h common/hub/durations.c \
	common/hub/hub_query.c common/hub/hub_spill.c common/hub/spill.h common/hub/spill.c common/hub/hub_ctl.c \
	common/sandbox/sandbox.h common/sandbox/sandbox_table.h common/sandbox/sandbox.c common/sandbox/sandbox_probe.c \
	common/sandbox/sandbox_probe.h common/base/cores.h
if LINUX
common_libcommon_a_SOURCES += common/base/cores_linux.c
if STAND_INS
AM_CPPFLAGS += -isystem $(top_srcdir)/tests/support/openbsd/include -DSLEEPS_TAKE_A_TICK
common_libcommon_a_SOURCES += tests/support/openbsd/stand_ins.h tests/support/openbsd/kqueue.c tests/support/openbsd/tick.c \
	tests/support/openbsd/pledge.c tests/support/openbsd/unveil.c tests/support/openbsd/sandbox.c tests/support/openbsd/shm.c \
	tests/support/openbsd/sysctl.c tests/support/openbsd/rights.c
else
common_libcommon_a_SOURCES += common/ring/shm_linux.c
common_libcommon_a_SOURCES += common/sandbox/sandbox_linux.c common/sandbox/sandbox_calls.h common/sandbox/sandbox_calls.c
endif
if SANITIZED
common_libcommon_a_SOURCES += common/sandbox/sandbox_build_sanitized.c
else
common_libcommon_a_SOURCES += common/sandbox/sandbox_build_plain.c
endif
else
AM_CPPFLAGS += -I$(top_srcdir)/common/compat
common_libcommon_a_SOURCES += common/base/cores_openbsd.c common/ring/shm_openbsd.c \
	common/compat/openbsd.h common/compat/sys/random.h common/compat/libc_openbsd.c \
	common/sandbox/sandbox_openbsd.c
endif
if HAVE_KINFO
common_libcommon_a_SOURCES += common/base/kinfo_openbsd.h common/base/kinfo_openbsd.c
endif
common_libcommon_a_SOURCES += common/base/leaks.h
if SANITIZED
common_libcommon_a_SOURCES += common/base/leaks_sanitized.c
else
common_libcommon_a_SOURCES += common/base/leaks_none.c
endif
EXTRA_DIST += common/base/leaks_sanitized.c common/base/leaks_none.c
EXTRA_DIST += common/sandbox/sandbox_linux.c common/sandbox/sandbox_build_sanitized.c common/sandbox/sandbox_build_plain.c common/sandbox/sandbox_openbsd.c
common_libcommon_a_SOURCES += \
	common/jwt/claims.h \
	common/jwt/claims_account.c \
	common/jwt/claims_priv.h \
	common/jwt/claims_sharing.c \
	common/jwt/claims_template.c \
	common/jwt/claims_user.c \
	common/jwt/fields.c common/jwt/fields.h \
	common/jwt/jwt.c common/jwt/jwt.h \
	common/jwt/trust.c common/jwt/trust.h \
	common/subject/import_subject.c common/subject/import_subject.h \
	common/crypto/xkey.c common/crypto/xkey.h \
	common/crypto/ocsp_table.c common/crypto/ocsp_table.h \
	common/options/staple.c common/options/staple.h \
	common/message/key_op.c common/message/key_op.h \
	common/message/keeper_message.c common/message/keeper_message.h \
	common/message/lookup.c common/message/lookup.h \
	common/tls/chain.c common/tls/chain.h \
	common/tls/key_channel.c common/tls/key_channel.h \
	common/tls/key_provider.c common/tls/key_provider.h
