# Prometheus alerts for natsd.  NatsdDown expects the scrape job to be named natsd.
groups:
  - name: natsd
    rules:
      - alert: NatsdDown
        expr: up{job="natsd"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
      - alert: NatsdRateLimited
        expr: natsd_rate_limit_held_connections > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "The rate limit of {{ $labels.kind }} {{ $labels.name }} slows clients down."
      - alert: NatsdProcessCrashed
        expr: increase(natsd_role_restarts_total[10m]) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "natsd-{{ $labels.role }} on {{ $labels.instance }} has crashed or hung."
      - alert: NatsdSlowCommits
        expr: histogram_quantile(0.99, rate(natsd_jetstream_commit_seconds_bucket[5m])) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow."
      - alert: NatsdCertificateExpires
        expr: natsd_tls_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A certificate in {{ $labels.file }} expires within 14 days."
      # tests/check-problems --write makes the rest from problem_list.h.
      - alert: NatsdUnavailable
        expr: natsd_problems{cause="unhealthy"} > 0
        for: 1m
        labels: {severity: critical, cause: unhealthy}
        annotations:
          summary: "{{ $labels.instance }}: The health check fails."
          description: "Cure the other problems first; /healthz?details=1 lists every error."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="process_down"} > 0
        for: 2m
        labels: {severity: warning, cause: process_down}
        annotations:
          summary: "{{ $labels.instance }}: The process [...] is not up."
          description: "The log says why it ended or cannot start. The status page has the names."
      - alert: NatsdOutdatedProgram
        expr: natsd_problems{cause="outdated_program"} > 0
        for: 5m
        labels: {severity: warning, cause: outdated_program}
        annotations:
          summary: "{{ $labels.instance }}: The running [...] is not the installed program."
          description: "nats-server --signal upgrade replaces it, or says why not. With upgrade_front off, use restart-front. The status page has the names."
      - alert: NatsdOutdatedSupervisor
        expr: natsd_problems{cause="outdated_supervisor"} > 0
        for: 5m
        labels: {severity: warning, cause: outdated_supervisor}
        annotations:
          summary: "{{ $labels.instance }}: The running natsd-supervisor is not the installed program."
          description: "Restart the server when its clients can reconnect. Until then it lacks the fixes in that program."
      - alert: NatsdReloadFailed
        expr: natsd_problems{cause="reload_failed"} > 0
        for: 1m
        labels: {severity: warning, cause: reload_failed}
        annotations:
          summary: "{{ $labels.instance }}: The last reload was refused, so the configuration file is not in use."
          description: "Correct the file and reload; nats-server --signal reload-plan says what is wrong."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="certificate_expired"} > 0
        for: 2m
        labels: {severity: warning, cause: certificate_expired}
        annotations:
          summary: "{{ $labels.instance }}: A certificate that is needed from [...] has expired."
          description: "Renew it and reload. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="route_missing"} > 0
        for: 2m
        labels: {severity: warning, cause: route_missing}
        annotations:
          summary: "{{ $labels.instance }}: The route to [...] is not connected."
          description: "Start that server or repair the network. If it has left for good, remove it from routes and reload. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="gateway_down"} > 0
        for: 2m
        labels: {severity: warning, cause: gateway_down}
        annotations:
          summary: "{{ $labels.instance }}: The gateway to [...] is not connected."
          description: "Start that cluster or repair the network. If it has left for good, remove it from gateways. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="leaf_remote_missing"} > 0
        for: 2m
        labels: {severity: warning, cause: leaf_remote_missing}
        annotations:
          summary: "{{ $labels.instance }}: The leaf remote [...] is not connected."
          description: "The log says why the attempts fail. Disable or remove a remote that is no longer needed. The status page has the names."
      - alert: NatsdReplicaOffline
        expr: max by (job, peer) (natsd_jetstream_troubled_replicas{state="offline"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The JetStream server {{ $labels.peer }} is offline."
          description: "Start it. If it has left for good, remove it with nats server cluster peer-remove."
      - alert: NatsdReplicaLagging
        expr: sum by (job, peer) (natsd_jetstream_troubled_replicas{state="lagging"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The JetStream server {{ $labels.peer }} is silent or far behind."
          description: "Check its disk, its load and the network."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="no_leader"} > 0
        for: 2m
        labels: {severity: warning, cause: no_leader}
        annotations:
          summary: "{{ $labels.instance }}: There is no leader for [...]."
          description: "A majority of its servers must run and have disk space; recovery.md has the steps if they are lost. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="stream_unreachable"} > 0
        for: 2m
        labels: {severity: warning, cause: stream_unreachable}
        annotations:
          summary: "{{ $labels.instance }}: No server of [...] is running."
          description: "Start its server, or delete the stream and restore a backup. More replicas prevent this. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="too_few_replicas"} > 0
        for: 2m
        labels: {severity: warning, cause: too_few_replicas}
        annotations:
          summary: "{{ $labels.instance }}: The stream [...] has fewer replicas than it asks for."
          description: "Add a server that fits its placement, restart one that was evacuated, or lower num_replicas. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="foreign_cluster"} > 0
        for: 2m
        labels: {severity: warning, cause: foreign_cluster}
        annotations:
          summary: "{{ $labels.instance }}: The cluster of [...] was founded apart from this one. Both have streams, so they do not merge."
          description: "Disconnect them, or back up and delete the streams of one, and then restore those. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="stream_fault"} > 0
        for: 2m
        labels: {severity: warning, cause: stream_fault}
        annotations:
          summary: "{{ $labels.instance }}: This server cannot fully serve [...]."
          description: "Act on the error that is shown with it; storage.md lists the faults of the store. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="orphan"} > 0
        for: 2m
        labels: {severity: warning, cause: orphan}
        annotations:
          summary: "{{ $labels.instance }}: This server keeps an orphan of the stream [...], which it does not serve."
          description: "Adopt or delete it, as replication.md describes. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="unserved_data"} > 0
        for: 2m
        labels: {severity: warning, cause: unserved_data}
        annotations:
          summary: "{{ $labels.instance }}: Nobody serves the stored streams of the account [...], which is unknown or has no JetStream."
          description: "Correct its name or push its JWT. To free the space, request $JS.API.ACCOUNT.PURGE.NAME in the system account. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="storage_nearly_full"} > 0
        for: 2m
        labels: {severity: warning, cause: storage_nearly_full}
        annotations:
          summary: "{{ $labels.instance }}: Less than a tenth of [...] is free."
          description: "Purge streams, lower their limits, or add space. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="early_eviction"} > 0
        for: 2m
        labels: {severity: warning, cause: early_eviction}
        annotations:
          summary: "{{ $labels.instance }}: A full disk has made the stream [...] remove messages below its max_bytes in the last hour."
          description: "Add space, or lower max_bytes. The status page has the names."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="no_subject_index"} > 0
        for: 2m
        labels: {severity: warning, cause: no_subject_index}
        annotations:
          summary: "{{ $labels.instance }}: The subject index did not open, so all subjects stay in memory."
          description: "Remove the cause, and run nats-server --signal restart-js."
      - alert: NatsdDegraded
        expr: natsd_problems{cause="memory_streams_given_up"} > 0
        for: 2m
        labels: {severity: warning, cause: memory_streams_given_up}
        annotations:
          summary: "{{ $labels.instance }}: This server has given up its memory streams, because natsd-js was killed again and again."
          description: "Lower max_memory_store or add memory, and create the streams again. A reload ends this problem."
      - alert: NatsdHeldUp
        expr: natsd_jetstream_held_up{cause!~"catching_up|paused|order_key|pinned_elsewhere|below_overflow|deliveries_used_up|filter_cannot_match|start_in_future|filter_matches_nothing"} > 0 and on (job, instance) natsd_problems{cause="held_up"} > 0 or on (job, instance) natsd_problems{cause="held_up"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Nothing moves for the {{ with $labels.kind }}{{ . }} with the code {{ $labels.cause }}{{ else }}consumer, mirror or source{{ end }} on {{ $labels.instance }}."
          description: "Act on the reason that is shown with it; troubleshooting.md explains each."
