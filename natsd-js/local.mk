natsdexec_PROGRAMS += natsd-js/natsd-js
natsd_js_natsd_js_SOURCES = natsd-js/main.c natsd-js/echo/echo.h natsd-js/echo/echo.c \
	natsd-js/echo/echo_file.h natsd-js/echo/echo_file.c natsd-js/service.h natsd-js/service.c
natsd_js_natsd_js_LDFLAGS = $(OPTIMISED_LINK)
natsd_js_natsd_js_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
JETSTREAM_LIBS = natsd-js/libjetstream.a natsd-js/api/libapi.a natsd-js/store/libstore.a \
	$(STORE_LIBS)

noinst_LIBRARIES += natsd-js/libjetstream.a
natsd_js_libjetstream_a_SOURCES = \
	natsd-js/accounts.c natsd-js/accounts.h \
	natsd-js/admin/admin.h \
	natsd-js/admin/alternates.c \
	natsd-js/admin/api.c \
	natsd-js/admin/api_account.c \
	natsd-js/admin/api_consumer.c \
	natsd-js/admin/api_diagnosis.c \
	natsd-js/admin/api_list.c \
	natsd-js/admin/api_message.c \
	natsd-js/admin/api_orphan.c \
	natsd-js/admin/api_peer.c \
	natsd-js/admin/api_restore.c \
	natsd-js/admin/api_snapshot.c \
	natsd-js/admin/api_stream.c \
	natsd-js/admin/asset_directory.h \
	natsd-js/admin/loaded.c \
	natsd-js/admin/meta.c \
	natsd-js/admin/meta_consumer.c \
	natsd-js/admin/meta_list.c \
	natsd-js/admin/meta_stream.c \
	natsd-js/admin/api_routing.c \
	natsd-js/archive/blocks.c natsd-js/archive/blocks.h \
	natsd-js/archive/decrypt.c natsd-js/archive/decrypt.h \
	natsd-js/archive/highway.c natsd-js/archive/highway.h \
	natsd-js/archive/stream_loader.c natsd-js/archive/stream_loader.h \
	natsd-js/archive/natsarc.c natsd-js/archive/natsarc.h \
	natsd-js/archive/saved_consumer.c natsd-js/archive/saved_consumer.h \
	natsd-js/archive/saved_progress.c natsd-js/archive/saved_progress.h \
	natsd-js/archive/saved_state.c \
	natsd-js/archive/tar.c natsd-js/archive/tar.h \
	natsd-js/archive/unpack_backup.c natsd-js/archive/unpack_backup.h \
	natsd-js/backup/consumers.c natsd-js/backup/consumers.h \
	natsd-js/backup/receive.c \
	natsd-js/backup/send.c \
	natsd-js/backup/transfer.c natsd-js/backup/transfer.h \
	natsd-js/batch/atomic.c natsd-js/batch/atomic.h \
	natsd-js/batch/atomic_commit.c \
	natsd-js/batch/batch.c natsd-js/batch/batch.h \
	natsd-js/batch/fast.c \
	natsd-js/catalog/answer.c natsd-js/catalog/answer.h \
	natsd-js/catalog/assignment.c natsd-js/catalog/assignment.h \
	natsd-js/catalog/catalog.c natsd-js/catalog/catalog.h \
	natsd-js/catalog/check.c \
	natsd-js/catalog/location.c natsd-js/catalog/location.h \
	natsd-js/catalog/nodes.c natsd-js/catalog/nodes.h \
	natsd-js/catalog/support.c natsd-js/catalog/support.h \
	natsd-js/catalog/assignment_tally.c natsd-js/catalog/assignment_tally.h \
	natsd-js/catalog/visit.c natsd-js/catalog/visit.h \
	natsd-js/cluster/adopt.c \
	natsd-js/cluster/awaited.c natsd-js/cluster/awaited.h \
	natsd-js/cluster/cluster.c natsd-js/cluster/cluster.h \
	natsd-js/cluster/denials.c natsd-js/cluster/foreign.c \
	natsd-js/cluster/desired.c \
	natsd-js/cluster/restart_state.c \
	natsd-js/cluster/member_identity.c natsd-js/cluster/member_identity.h \
	natsd-js/cluster/hosting.c natsd-js/cluster/hosting.h \
	natsd-js/cluster/leader.c natsd-js/cluster/leader.h \
	natsd-js/cluster/leaf_link.c \
	natsd-js/cluster/listing.c natsd-js/cluster/listing.h \
	natsd-js/cluster/meta.c \
	natsd-js/cluster/orphans.c \
	natsd-js/cluster/pass.c \
	natsd-js/cluster/placement.c \
	natsd-js/cluster/repair.c \
	natsd-js/cluster/report.c natsd-js/cluster/switched.c \
	natsd-js/cluster/tombstones.c natsd-js/cluster/tombstones.h \
	natsd-js/cluster/usage.c \
	natsd-js/consumer/consumer.c natsd-js/consumer/consumer.h \
	natsd-js/consumer/consumer_ack.c \
	natsd-js/consumer/consumer_deliver.c \
	natsd-js/consumer/consumer_diagnosis.c \
	natsd-js/consumer/consumer_exhaust.c \
	natsd-js/consumer/consumer_follow.c \
	natsd-js/consumer/consumer_group.c \
	natsd-js/consumer/consumer_info.c \
	natsd-js/consumer/consumer_keep.c natsd-js/consumer/chunk.h natsd-js/consumer/chunk.c \
	natsd-js/consumer/consumer_labels.h natsd-js/consumer/consumer_labels.c \
	natsd-js/consumer/consumer_news.c \
	natsd-js/consumer/consumer_next.c \
	natsd-js/consumer/consumer_order.c natsd-js/consumer/consumer_order.h \
	natsd-js/consumer/consumer_order_count.c \
	natsd-js/consumer/consumer_pull.c \
	natsd-js/consumer/consumer_push.c \
	natsd-js/consumer/consumer_subject.c \
	natsd-js/consumer/consumer_timer.c \
	natsd-js/consumer/deliveries.c natsd-js/consumer/deliveries.h \
	natsd-js/consumer/progress_log.c natsd-js/consumer/progress_log.h \
	natsd-js/consumer/order_keys.c natsd-js/consumer/order_keys.h \
	natsd-js/consumer/progress.c natsd-js/consumer/progress.h \
	natsd-js/consumer/progress_check.c \
	natsd-js/core/blame.c natsd-js/core/blame.h \
	natsd-js/core/fifo.h \
	natsd-js/core/lane.c natsd-js/core/lane.h \
	natsd-js/core/lane_bypass.c \
	natsd-js/core/lane_output.c \
	natsd-js/core/memos.c natsd-js/core/memos.h \
	natsd-js/core/outbox.c natsd-js/core/outbox.h \
	natsd-js/core/timer.c natsd-js/core/timer.h natsd-js/core/walk.h \
	natsd-js/dispatch/dispatch.c natsd-js/dispatch/dispatch.h \
	natsd-js/dispatch/failover.c natsd-js/dispatch/failover.h \
	natsd-js/dispatch/parallel.c natsd-js/dispatch/parallel.h \
	natsd-js/dispatch/parking.c \
	natsd-js/dispatch/commit_share.h natsd-js/dispatch/commit_share.c \
	natsd-js/group/server_call.c natsd-js/group/server_call.h \
	natsd-js/group/group.c natsd-js/group/group.h \
	natsd-js/group/group_lead.c \
	natsd-js/group/op.c natsd-js/group/op.h \
	natsd-js/group/peers.c natsd-js/group/peers.h \
	natsd-js/check.c natsd-js/check.h \
	natsd-js/fault_log.c natsd-js/fault_log.h \
	natsd-js/jetstream.c natsd-js/jetstream.h \
	natsd-js/monitor.c natsd-js/monitor.h \
	natsd-js/trouble.c natsd-js/trouble.h \
	natsd-js/reload.c natsd-js/reload.h \
	natsd-js/replica/copy_audit.c \
	natsd-js/replica/fitness.c natsd-js/replica/fitness.h \
	natsd-js/replica/loss_match.c natsd-js/replica/loss_match.h \
	natsd-js/replica/read_back.c natsd-js/replica/read_back.h \
	natsd-js/replica/refetch.c \
	natsd-js/replica/replica_check.c \
	natsd-js/replica/catchup_receive.c \
	natsd-js/replica/catchup_send.c \
	natsd-js/replica/consumer_sets.c \
	natsd-js/replica/consumer_founding.c \
	natsd-js/replica/consumer_log.c \
	natsd-js/replica/consumer_saving.c \
	natsd-js/replica/consumer_start.c \
	natsd-js/replica/ledger.c natsd-js/replica/ledger.h \
	natsd-js/replica/letter_receive.c \
	natsd-js/replica/letter_round.c \
	natsd-js/replica/letter_send.c natsd-js/replica/letters.h \
	natsd-js/replica/migrate.c \
	natsd-js/replica/receipts.c \
	natsd-js/replica/reconcile.c natsd-js/replica/sync.h natsd-js/replica/sync.c \
	natsd-js/replica/candidacy.h natsd-js/replica/candidacy.c \
	natsd-js/replica/reconcile.h \
	natsd-js/replica/reconcile_send.c \
	natsd-js/replica/replica.c natsd-js/replica/replica.h \
	natsd-js/replica/replica_answer.c \
	natsd-js/replica/replica_diagnosis.c \
	natsd-js/replica/replica_info.c \
	natsd-js/replica/replica_keep.c \
	natsd-js/replica/replica_leave.c \
	natsd-js/replica/log_revival.c natsd-js/replica/log_revival.h \
	natsd-js/replica/roll_call.c \
	natsd-js/replica/step_down.c \
	natsd-js/replica/stream_apply.c \
	natsd-js/replica/stream_log.c \
	natsd-js/replica/stream_note.c \
	natsd-js/replica/successor.c natsd-js/replica/tenure.c \
	natsd-js/schedule/schedule_pattern.c natsd-js/schedule/schedule_pattern.h \
	natsd-js/schedule/schedule.c natsd-js/schedule/schedule.h \
	natsd-js/schedule/schedule_check.c \
	natsd-js/serve/account.c natsd-js/serve/account.h \
	natsd-js/serve/api_call.c natsd-js/serve/api_call.h \
	natsd-js/serve/endpoint.c natsd-js/serve/endpoint.h \
	natsd-js/serve/names.c natsd-js/serve/names.h \
	natsd-js/serve/request_queue.c natsd-js/serve/request_queue.h \
	natsd-js/serve/repeats.c natsd-js/serve/repeats.h \
	natsd-js/serve/request.c natsd-js/serve/request.h \
	natsd-js/serve/state.h \
	natsd-js/source/position.c natsd-js/source/position.h \
	natsd-js/source/source.c natsd-js/source/source.h \
	natsd-js/source/source_copy.c \
	natsd-js/source/source_diagnosis.c \
	natsd-js/source/source_setup.c \
	natsd-js/stream/account_limits.c natsd-js/stream/account_limits.h \
	natsd-js/stream/advisory.c natsd-js/stream/advisory.h \
	natsd-js/stream/annex.c natsd-js/stream/annex.h \
	natsd-js/stream/counter.c natsd-js/stream/counter.h \
	natsd-js/stream/diagnosis.c natsd-js/stream/diagnosis.h \
	natsd-js/stream/verdict.c natsd-js/stream/verdict.h \
	natsd-js/stream/direct.c \
	natsd-js/stream/headers.c natsd-js/stream/headers.h \
	natsd-js/stream/hold.c natsd-js/stream/hold.h \
	natsd-js/stream/ingest.c \
	natsd-js/stream/js_stream.c natsd-js/stream/js_stream.h \
	natsd-js/stream/change_log.c natsd-js/stream/change_log.h \
	natsd-js/stream/markers.c natsd-js/stream/markers.h natsd-js/stream/overflow.c natsd-js/stream/overflow.h \
	natsd-js/stream/message.c \
	natsd-js/stream/message_get.c natsd-js/stream/message_get.h \
	natsd-js/stream/proposal.c natsd-js/stream/proposal.h \
	natsd-js/stream/publish.c natsd-js/stream/publish.h \
	natsd-js/stream/retention.c natsd-js/stream/retention.h \
	natsd-js/stream/stream_info.c natsd-js/stream/stream_info.h \
	natsd-js/stream/quotes.c natsd-js/stream/quotes.h \
	natsd-js/stream/task.c natsd-js/stream/task.h natsd-js/stream/task_priv.h natsd-js/stream/task_batch.c natsd-js/stream/task_blocked.c \
	natsd-js/stream/task_follower.c natsd-js/stream/task_sweep.c

dist_man_MANS += natsd-js/natsd-js.8
include natsd-js/api/local.mk
include natsd-js/store/local.mk
include natsd-js/tool/local.mk
