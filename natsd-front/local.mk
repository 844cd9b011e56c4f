natsdexec_PROGRAMS += natsd-front/natsd-front
noinst_LIBRARIES += natsd-front/libfront.a
# All of the front but its main(), so that tests can link its parts.
natsd_front_libfront_a_SOURCES = \
	natsd-front/process/accept.c \
	natsd-front/process/announce.c \
	natsd-front/role/admission.c natsd-front/role/admission.h \
	natsd-front/role/answered.c natsd-front/role/answered.h \
	natsd-front/process/turns.c natsd-front/process/turns.h \
	natsd-front/process/attach.c \
	natsd-front/conn/auth.c natsd-front/conn/auth.h \
	natsd-front/conn/auth_bind.c natsd-front/conn/auth_bind.h \
	natsd-front/auth/auth_decide.c natsd-front/auth/auth_decide.h \
	natsd-front/conn/auth_job.c natsd-front/conn/auth_job.h \
	natsd-front/auth/auth_table.c natsd-front/auth/auth_table.h \
	natsd-front/auth/bcrypt.c natsd-front/auth/bcrypt.h natsd-front/auth/bcrypt_fits.h \
	natsd-front/auth/cert.c natsd-front/auth/cert.h \
	natsd-front/auth/dn.c natsd-front/auth/dn.h \
	natsd-front/auth/secret.c natsd-front/auth/secret.h \
	natsd-front/base/blob.c natsd-front/base/blob.h \
	natsd-front/client/client.c natsd-front/client/client.h natsd-front/client/client_permit.c \
	natsd-front/client/connect.c natsd-front/client/connect.h \
	natsd-front/auth/connect_json.c natsd-front/auth/connect_json.h \
	natsd-front/client/info.c natsd-front/client/info.h \
	natsd-front/client/label.c natsd-front/client/label.h \
	natsd-front/event/client_event.c natsd-front/event/client_event.h \
	natsd-front/client/client_priv.h natsd-front/client/publish.c \
	natsd-front/conn/parser.c natsd-front/conn/parser.h \
	natsd-front/conn/pending_links.c natsd-front/conn/pending_links.h \
	natsd-front/client/ping.c \
	natsd-front/conn/redact.c natsd-front/conn/redact.h \
	natsd-front/conn/trace.c natsd-front/conn/trace.h \
	natsd-front/monitor/closed.c natsd-front/monitor/closed.h \
	natsd-front/deliver/confirm.c natsd-front/deliver/confirm.h \
	natsd-front/conn/conn.c natsd-front/conn/conn.h \
	natsd-front/conn/conn_input.c natsd-front/conn/conn_input.h \
	natsd-front/conn/move.c natsd-front/conn/move.h \
	natsd-front/conn/conn_out.c natsd-front/conn/conn_wait.c \
	natsd-front/conn/throttle.c natsd-front/conn/throttle.h \
	natsd-front/conn/conn_tls.c natsd-front/conn/conn_tls.h \
	natsd-front/conn/conn_ws.c natsd-front/conn/conn_ws.h \
	natsd-front/websocket/codec.c natsd-front/websocket/codec.h \
	natsd-front/websocket/frame.c natsd-front/websocket/frame.h \
	natsd-front/websocket/reader.c natsd-front/websocket/reader.h \
	natsd-front/websocket/upgrade.c natsd-front/websocket/upgrade.h \
	natsd-front/process/control.c \
	natsd-front/deliver/deliver.c natsd-front/deliver/deliver.h natsd-front/deliver/deliver_here.c \
	natsd-front/deliver/deliver_ring.c natsd-front/deliver/fan.h \
	natsd-front/deliver/deliver_remote.c \
	natsd-front/deliver/queue_job.c natsd-front/deliver/queue_job.h \
	natsd-front/deliver/queue.c \
	natsd-front/deliver/queue.h \
	natsd-front/deliver/stall.c natsd-front/deliver/stall.h \
	natsd-front/deliver/trail.c \
	natsd-front/deliver/trail.h \
	natsd-front/deliver/way_back.c natsd-front/deliver/way_back.h \
	natsd-front/conn/server_link.h \
	natsd-front/account/sub_log.c \
	natsd-front/account/sub_log.h \
	natsd-front/base/cluster_name.c \
	natsd-front/base/cluster_name.h \
	natsd-front/conn/conn_s2.c \
	natsd-front/conn/conn_s2.h \
	natsd-front/link/compression.c \
	natsd-front/link/compression.h \
	natsd-front/link/dial.c \
	natsd-front/link/dial.h \
	natsd-front/link/info.c \
	natsd-front/link/info.h \
	natsd-front/link/interest_set.c \
	natsd-front/link/interest_set.h \
	natsd-front/link/link.c \
	natsd-front/link/link.h \
	natsd-front/link/links.c \
	natsd-front/link/links.h \
	natsd-front/link/login.c \
	natsd-front/link/traffic.c \
	natsd-front/leaf/accept.c \
	natsd-front/leaf/binding.c \
	natsd-front/leaf/interest.c \
	natsd-front/leaf/notes.c natsd-front/leaf/notes.h \
	natsd-front/leaf/seal.c natsd-front/leaf/seal.h \
	natsd-front/leaf/ticket.c natsd-front/leaf/leaf_image.c natsd-front/leaf/leaf_image.h natsd-front/leaf/ticket.h \
	natsd-front/leaf/leaf.c \
	natsd-front/leaf/leaf.h \
	natsd-front/leaf/leaves.c \
	natsd-front/leaf/leaves.h \
	natsd-front/leaf/permissions.c \
	natsd-front/leaf/post.c \
	natsd-front/leaf/remote.c \
	natsd-front/leaf/solicit.c \
	natsd-front/leaf/traffic.c \
	natsd-front/leaf/transport.c \
	natsd-front/leaf/wire.c \
	natsd-front/leaf/wire.h \
	natsd-front/gateway/offer.c \
	natsd-front/gateway/gateway.c \
	natsd-front/gateway/gateway.h \
	natsd-front/gateway/gateways.c \
	natsd-front/gateway/gateways.h \
	natsd-front/gateway/greeting.c \
	natsd-front/gateway/lines.c \
	natsd-front/gateway/remote.c \
	natsd-front/gateway/prefix_cache.c natsd-front/gateway/prefix_cache.h \
	natsd-front/gateway/reply.c \
	natsd-front/gateway/wanted.c \
	natsd-front/route/announce_interest.c \
	natsd-front/route/cluster.c \
	natsd-front/route/cluster.h \
	natsd-front/route/fence.c \
	natsd-front/route/greeting.c \
	natsd-front/route/member.c \
	natsd-front/route/permissions.c \
	natsd-front/route/post.c \
	natsd-front/route/report.c \
	natsd-front/route/route.c \
	natsd-front/route/route.h \
	natsd-front/route/sightings.c natsd-front/route/sightings.h \
	natsd-front/route/target.c \
	natsd-front/route/receipt.c \
	natsd-front/route/withdrawal.c \
	natsd-front/route/urls.c \
	natsd-front/event/event.c natsd-front/event/event.h \
	natsd-front/process/front.c natsd-front/process/front.h \
	natsd-front/loop/base_fd.h natsd-front/base/heap.h \
	natsd-front/loop/gather.c natsd-front/loop/gather.h natsd-front/loop/seating.c natsd-front/loop/seating.h \
	natsd-front/worker/call.c natsd-front/worker/call.h \
	natsd-front/worker/discard.c natsd-front/worker/discard.h \
	natsd-front/worker/helpers.c natsd-front/worker/helpers.h \
	natsd-front/auth/grants.c natsd-front/auth/grants.h \
	natsd-front/role/interest.c natsd-front/role/interest.h natsd-front/role/watch.c natsd-front/role/watch.h \
	natsd-front/mqtt/agent.c natsd-front/mqtt/agent.h \
	natsd-front/mqtt/bridge.c natsd-front/mqtt/bridge.h \
	natsd-front/mqtt/broker_image.c natsd-front/mqtt/broker_image.h \
	natsd-front/mqtt/choice.c natsd-front/mqtt/choice.h \
	natsd-front/mqtt/client.c natsd-front/mqtt/client.h \
	natsd-front/mqtt/codec/envelope.c natsd-front/mqtt/codec/envelope.h \
	natsd-front/mqtt/codec/headers.c natsd-front/mqtt/codec/headers.h \
	natsd-front/mqtt/codec/packet.c natsd-front/mqtt/codec/packet.h \
	natsd-front/mqtt/codec/property.c natsd-front/mqtt/codec/property.h \
	natsd-front/mqtt/codec/sparkplug.c natsd-front/mqtt/codec/sparkplug.h \
	natsd-front/mqtt/codec/topic.c natsd-front/mqtt/codec/topic.h \
	natsd-front/mqtt/codec/wire.c natsd-front/mqtt/codec/wire.h \
	natsd-front/mqtt/core/amend.c natsd-front/mqtt/core/amend.h \
	natsd-front/mqtt/core/backlog.c natsd-front/mqtt/core/backlog.h \
	natsd-front/mqtt/core/core.c natsd-front/mqtt/core/core.h \
	natsd-front/mqtt/core/delivery.c natsd-front/mqtt/core/delivery.h \
	natsd-front/mqtt/core/device.c natsd-front/mqtt/core/device.h \
	natsd-front/mqtt/core/document.c natsd-front/mqtt/core/document.h \
	natsd-front/mqtt/core/domain.c natsd-front/mqtt/core/domain.h \
	natsd-front/mqtt/core/doubt.c natsd-front/mqtt/core/doubt.h \
	natsd-front/mqtt/core/env.c natsd-front/mqtt/core/env.h \
	natsd-front/mqtt/core/expiry.c natsd-front/mqtt/core/expiry.h \
	natsd-front/mqtt/core/fetch.c natsd-front/mqtt/core/fetch.h \
	natsd-front/mqtt/core/topic_filter.c natsd-front/mqtt/core/topic_filter.h \
	natsd-front/mqtt/core/flapper.c natsd-front/mqtt/core/flapper.h \
	natsd-front/mqtt/core/flight.c natsd-front/mqtt/core/flight.h \
	natsd-front/mqtt/core/broker_pack.c natsd-front/mqtt/core/broker_pack.h \
	natsd-front/mqtt/core/inherit.c natsd-front/mqtt/core/inherit.h \
	natsd-front/mqtt/core/qos2_ledger.c natsd-front/mqtt/core/qos2_ledger.h \
	natsd-front/mqtt/core/legacy.c natsd-front/mqtt/core/legacy.h \
	natsd-front/mqtt/core/message.c natsd-front/mqtt/core/message.h \
	natsd-front/mqtt/core/obsolete.c natsd-front/mqtt/core/obsolete.h \
	natsd-front/mqtt/core/orphan_consumers.c natsd-front/mqtt/core/orphan_consumers.h \
	natsd-front/mqtt/core/overwrite.c natsd-front/mqtt/core/overwrite.h \
	natsd-front/mqtt/core/publish.c natsd-front/mqtt/core/publish.h \
	natsd-front/mqtt/core/recall.c natsd-front/mqtt/core/recall.h \
	natsd-front/mqtt/core/session_record.c natsd-front/mqtt/core/session_record.h \
	natsd-front/mqtt/core/request.c natsd-front/mqtt/core/request.h \
	natsd-front/mqtt/core/resend.c natsd-front/mqtt/core/resend.h \
	natsd-front/mqtt/core/stream_api.c natsd-front/mqtt/core/stream_api.h \
	natsd-front/mqtt/core/retained.c natsd-front/mqtt/core/retained.h \
	natsd-front/mqtt/core/session.c natsd-front/mqtt/core/session.h \
	natsd-front/mqtt/core/setup.c natsd-front/mqtt/core/setup.h \
	natsd-front/mqtt/core/relay.c natsd-front/mqtt/core/relay.h \
	natsd-front/mqtt/core/share.c natsd-front/mqtt/core/share.h \
	natsd-front/mqtt/core/state.h \
	natsd-front/mqtt/core/streams.c natsd-front/mqtt/core/streams.h \
	natsd-front/mqtt/core/subscribe.c natsd-front/mqtt/core/subscribe.h \
	natsd-front/mqtt/core/sweep.c natsd-front/mqtt/core/sweep.h \
	natsd-front/mqtt/core/will.c natsd-front/mqtt/core/will.h \
	natsd-front/mqtt/host.h \
	natsd-front/mqtt/mqtt.c natsd-front/mqtt/mqtt.h \
	natsd-front/mqtt/siblings.c natsd-front/mqtt/siblings.h \
	natsd-front/mqtt/terms.c natsd-front/mqtt/terms.h \
	natsd-front/image/image.c natsd-front/image/image.h natsd-front/image/records.h natsd-front/image/record_list.h \
	natsd-front/image/members.h \
	natsd-front/conn/parser_resume.c natsd-front/conn/parser_verbs.h \
	natsd-front/base/hold_credit.c natsd-front/base/hold_credit.h \
	natsd-front/base/keeping.c natsd-front/base/keeping.h \
	natsd-front/conn/conn_image.c natsd-front/conn/conn_image.h \
	natsd-front/conn/auth_image.c natsd-front/conn/auth_image.h natsd-front/conn/auth_priv.h \
	natsd-front/conn/login_audit.c natsd-front/conn/login_audit.h \
	natsd-front/conn/cert_audit.c natsd-front/conn/cert_audit.h \
	natsd-front/link/link_image.c natsd-front/link/link_image.h \
	natsd-front/link/pause.c natsd-front/link/pause.h \
	natsd-front/route/route_image.c natsd-front/route/route_image.h \
	natsd-front/gateway/gateway_image.c natsd-front/gateway/gateway_image.h \
	natsd-front/client/client_image.c natsd-front/client/client_image.h \
	natsd-front/role/peer_image.c natsd-front/role/peer_image.h \
	natsd-front/resolver/resolver_image.c \
	natsd-front/loop/counters.c natsd-front/loop/counters.h natsd-front/loop/pack.c natsd-front/loop/pack.h \
	natsd-front/loop/unpack.c natsd-front/loop/unpack.h \
	natsd-front/process/parcel_adopt.c natsd-front/process/parcel_pack.c \
	natsd-front/process/lame.c natsd-front/process/retire.c natsd-front/loop/retire.c natsd-front/loop/retire.h \
	natsd-front/worker/local.c natsd-front/worker/local.h \
	natsd-front/monitor/facts.h natsd-front/monitor/facts.c natsd-front/monitor/facts_gather.c \
	natsd-front/monitor/http/http_chunks.h natsd-front/monitor/http/http_chunks.c \
	natsd-front/monitor/http/http_conn.h natsd-front/monitor/http/http_conn.c \
	natsd-front/base/http_request.h natsd-front/base/http_request.c \
	natsd-front/monitor/http/http_tls.h natsd-front/monitor/http/http_tls.c \
	natsd-front/monitor/http/http_url.h natsd-front/monitor/http/http_url.c \
	natsd-front/monitor/monitor.h natsd-front/monitor/monitor.c \
	natsd-front/monitor/page/page.h natsd-front/monitor/page/page.c \
	natsd-front/monitor/page/metrics.h natsd-front/monitor/page/metrics.c \
	natsd-front/monitor/page/page_accountz.c \
	natsd-front/monitor/page/page_accstatz.c \
	natsd-front/monitor/page/page_connz.c \
	natsd-front/monitor/page/page_debug_vars.c \
	natsd-front/monitor/page/page_gatewayz.c \
	natsd-front/monitor/page/page_gatewayz.h \
	natsd-front/monitor/page/page_healthz.c \
	natsd-front/monitor/page/page_ipqueuesz.c \
	natsd-front/monitor/page/js_report.h natsd-front/monitor/page/js_report.c \
	natsd-front/monitor/page/page_metrics_jsz.c \
	natsd-front/monitor/page/page_jsz.c \
	natsd-front/monitor/page/page_leafz.c natsd-front/monitor/page/page_leafz.h \
	natsd-front/monitor/page/page_messages.c \
	natsd-front/monitor/page/page_metrics.h natsd-front/monitor/page/page_metrics.c \
	natsd-front/monitor/page/page_metrics_accountz.c \
	natsd-front/monitor/page/page_metrics_connz.c \
	natsd-front/monitor/page/page_metrics_natsd.c \
	natsd-front/monitor/page/page_metrics_problems.c \
	natsd-front/monitor/page/page_problemz.c \
	natsd-front/monitor/page/page_raftz.c \
	natsd-front/monitor/page/page_root.c \
	natsd-front/monitor/page/page_routez.c \
	natsd-front/monitor/page/page_subsz.c \
	natsd-front/monitor/page/page_varz.c \
	natsd-front/monitor/page/params.h natsd-front/monitor/page/params.c \
	natsd-front/monitor/problem/problem_list.h \
	natsd-front/monitor/problem/problem_log.h natsd-front/monitor/problem/problem_log.c \
	natsd-front/monitor/problem/survey.h natsd-front/monitor/problem/survey.c \
	natsd-front/monitor/press.h natsd-front/monitor/press.c \
	natsd-front/base/msg.c natsd-front/base/msg.h natsd-front/deliver/msg_trace.c natsd-front/deliver/msg_trace.h \
	natsd-front/deliver/reply_paths.c \
	natsd-front/deliver/reply_paths.h \
	natsd-front/deliver/trace_request.c natsd-front/deliver/trace_request.h \
	natsd-front/conn/opening.c natsd-front/conn/opening.h \
	natsd-front/base/out.c natsd-front/base/out.h \
	natsd-front/deliver/own_msg.c natsd-front/deliver/own_msg.h \
	natsd-front/deliver/sequencer.c natsd-front/deliver/sequencer.h \
	natsd-front/role/oversize.c natsd-front/role/oversize.h \
	natsd-front/role/peer.c natsd-front/role/peer.h \
	natsd-front/role/early.c natsd-front/role/early.h \
	natsd-front/role/peer_rules.c natsd-front/role/peer_rules.h \
	natsd-front/auth/link_filter.c natsd-front/auth/link_filter.h \
	natsd-front/auth/permit.c natsd-front/auth/permit.h natsd-front/auth/permit_cache.c natsd-front/auth/permit_cache.h \
	natsd-front/conn/proxy_header.c natsd-front/conn/proxy_header.h \
	natsd-front/base/owner_check.c natsd-front/base/owner_check.h \
	natsd-front/base/reasons.c natsd-front/base/reasons.h \
	natsd-front/request/answer.c natsd-front/request/answer.h \
	natsd-front/request/fill.c natsd-front/request/fill.h \
	natsd-front/request/options.c natsd-front/request/order.c \
	natsd-front/request/request.c natsd-front/request/request.h \
	natsd-front/request/service.c natsd-front/request/service.h \
	natsd-front/request/server_reports.c natsd-front/request/server_reports.h \
	natsd-front/request/surplus.c natsd-front/request/surplus.h \
	natsd-front/request/conns_event.c natsd-front/request/conns_event.h \
	natsd-front/import/latency_remote.c \
	natsd-front/request/subscribers.c \
	natsd-front/request/subscribers.h \
	natsd-front/request/user_info.c \
	natsd-front/process/reload.c \
	natsd-front/loop/forecast.c natsd-front/loop/forecast.h \
	natsd-front/base/server_info.c natsd-front/base/server_info.h \
	natsd-front/account/settings.c natsd-front/account/settings.h \
	natsd-front/account/rate_limit.c natsd-front/account/rate_limit.h \
	natsd-front/worker/shared.c natsd-front/worker/shared.h \
	natsd-front/base/reply_path.h \
	natsd-front/base/fd_reserve.c natsd-front/base/fd_reserve.h \
	natsd-front/base/seldom.h \
	natsd-front/base/slots.c natsd-front/base/slots.h \
	natsd-front/event/peer_event.c natsd-front/event/peer_event.h \
	natsd-front/event/slow_event.c natsd-front/event/slow_event.h \
	natsd-front/monitor/snapshot.c natsd-front/monitor/snapshot.h \
	natsd-front/monitor/snapshot_conn.c \
	natsd-front/monitor/snapshot_gateways.c \
	natsd-front/monitor/snapshot_gateways.h \
	natsd-front/monitor/status.c natsd-front/monitor/status.h \
	natsd-front/account/account.c natsd-front/account/account.h \
	natsd-front/import/crossing.c natsd-front/import/crossing.h \
	natsd-front/import/import.c natsd-front/import/import.h \
	natsd-front/import/latency.c natsd-front/import/latency.h \
	natsd-front/import/replies.c natsd-front/import/replies.h \
	natsd-front/import/sampling.c natsd-front/import/sampling.h \
	natsd-front/monitor/page/page_sharing.c \
	natsd-front/role/dry_run.c natsd-front/role/dry_run.h \
	natsd-front/base/reserved.h \
	natsd-front/client/write.c natsd-front/conn/kind.h \
	natsd-front/loop/assembly.c natsd-front/loop/assembly.h \
	natsd-front/loop/causal_order.c natsd-front/loop/causal_order.h \
	natsd-front/loop/turn.c natsd-front/loop/turn.h \
	natsd-front/account/sub.c natsd-front/account/sub.h \
	natsd-front/conn/tally.c natsd-front/conn/tally.h \
	natsd-front/base/text.c natsd-front/base/text.h \
	natsd-front/tls/bio.c natsd-front/tls/bio.h \
	natsd-front/tls/session_ticket.c natsd-front/tls/session_ticket.h \
	natsd-front/tls/context.c natsd-front/tls/context.h \
	natsd-front/conn/handshake.c natsd-front/conn/handshake.h \
	natsd-front/tls/alert.c natsd-front/tls/alert.h \
	natsd-front/base/peer_uid.h natsd-front/base/unsent.h \
	natsd-front/tls/key.c natsd-front/tls/key.h \
	natsd-front/tls/library.c natsd-front/tls/library.h \
	natsd-front/tls/peer.c natsd-front/tls/peer.h \
	natsd-front/tls/rate.c natsd-front/tls/rate.h \
	natsd-front/tls/dial_staple.c natsd-front/tls/dial_staple.h \
	natsd-front/tls/record.c natsd-front/tls/record.h \
	natsd-front/tls/layer.c natsd-front/tls/layer.h \
	natsd-front/tls/detach.c natsd-front/tls/detach.h \
	natsd-front/tls/tls.c natsd-front/tls/tls.h \
	natsd-front/tls/why.c natsd-front/tls/why.h \
	natsd-front/worker/worker.c natsd-front/worker/worker.h natsd-front/loop/worker_main.c
if OPENBSD
natsd_front_libfront_a_SOURCES += natsd-front/auth/bcrypt_openbsd.c
else
natsd_front_libfront_a_SOURCES += natsd-front/auth/bcrypt_crypt.c
endif
# The status page is compiled in, since natsd-front opens no file.
nodist_natsd_front_libfront_a_SOURCES = natsd-front/monitor/page/status_html.c
EXTRA_DIST += natsd-front/monitor/page/status.html
CLEANFILES += natsd-front/monitor/page/status_html.c
natsd-front/monitor/page/status_html.c: $(srcdir)/natsd-front/monitor/page/status.html
	$(AM_V_GEN)$(MKDIR_P) $(@D) && { echo 'const char status_html[] = {'; \
	    od -An -v -tu1 $(srcdir)/natsd-front/monitor/page/status.html | sed 's/[0-9][0-9]*/&,/g'; \
	    echo '0 };'; } > $@
if GLIBC_HEAP
natsd_front_libfront_a_SOURCES += natsd-front/base/heap_glibc.c
else
natsd_front_libfront_a_SOURCES += natsd-front/base/heap_none.c
endif
if LINUX
natsd_front_libfront_a_SOURCES += natsd-front/loop/base_fd_epoll.c natsd-front/base/peer_uid_linux.c natsd-front/base/unsent_linux.c
else
natsd_front_libfront_a_SOURCES += natsd-front/loop/base_fd_none.c natsd-front/base/peer_uid_openbsd.c natsd-front/base/unsent_none.c
endif
EXTRA_DIST += natsd-front/auth/bcrypt_openbsd.c natsd-front/auth/bcrypt_crypt.c \
	natsd-front/loop/base_fd_epoll.c natsd-front/loop/base_fd_none.c natsd-front/base/heap_glibc.c natsd-front/base/heap_none.c
natsd_front_natsd_front_SOURCES = natsd-front/main.c natsd-front/process/tsan.c
nodist_natsd_front_natsd_front_SOURCES = commit.c
natsd_front_natsd_front_LDADD = natsd-front/libfront.a $(COMMON_LIBS) $(CRYPT_LIBS) \
	$(LIBSSL_LIBS)
EXTRA_DIST += natsd-front/process/alloc_plan.c
if KILLPOINTS
natsd_front_natsd_front_SOURCES += natsd-front/process/alloc_plan.c
natsd_front_natsd_front_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc \
	-Wl,--wrap=reallocarray,--wrap=aligned_alloc,--wrap=strdup,--wrap=strndup,--wrap=front_attach
else
natsd_front_natsd_front_LDFLAGS = $(OPTIMISED_LINK)
endif
dist_man_MANS += natsd-front/natsd-front.8
natsd_front_libfront_a_SOURCES += \
	natsd-front/net/lookup_link.c natsd-front/net/lookup_link.h \
	natsd-front/account/claimed.c natsd-front/account/claimed.h \
	natsd-front/account/login.c natsd-front/account/login.h \
	natsd-front/account/request_info.c natsd-front/account/request_info.h \
	natsd-front/base/shown.h \
	natsd-front/worker/errand.h \
	natsd-front/conn/auth_jwt.c natsd-front/conn/auth_jwt.h \
	natsd-front/request/callout.c natsd-front/request/callout.h \
	natsd-front/request/callout_json.c \
	natsd-front/request/claims.c natsd-front/request/claims.h \
	natsd-front/monitor/page/page_claims.c natsd-front/monitor/page/page_claims.h \
	natsd-front/resolver/install.c \
	natsd-front/resolver/updates.c \
	natsd-front/resolver/keeper_link.c \
	natsd-front/resolver/import_link.c \
	natsd-front/resolver/jwt_load.c \
	natsd-front/resolver/protocol.c \
	natsd-front/resolver/resolver.c natsd-front/resolver/resolver.h \
	natsd-front/resolver/resolver_priv.h \
	natsd-front/resolver/store.c
natsd_front_libfront_a_SOURCES += \
	natsd-front/ocsp/query.c natsd-front/ocsp/query.h \
	natsd-front/ocsp/stapler.c natsd-front/ocsp/stapler.h \
	natsd-front/ocsp/cache.c natsd-front/ocsp/cache.h \
	natsd-front/ocsp/peer_check.c natsd-front/ocsp/peer_check.h \
	natsd-front/process/ocsp.c
