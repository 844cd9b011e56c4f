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
      - alert: NatsdUnavailable
        expr: natsd_state{state="unavailable"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} fails its health check; /healthz?details=1 says why."
      - alert: NatsdDegraded
        expr: natsd_problems{cause!~"unhealthy|replica_.*"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has the problem {{ $labels.cause }}; its status page has the details."
      - alert: NatsdReplicaOffline
        expr: max by (job, peer) (natsd_jetstream_troubled_replicas{state="offline"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The replicas on {{ $labels.peer }} are offline."
      - alert: NatsdReplicaLagging
        expr: sum by (job, peer) (natsd_jetstream_troubled_replicas{state="lagging"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.peer }} are behind or silent."
      - alert: NatsdHeldUp
        expr: natsd_jetstream_held_up > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A {{ $labels.kind }} on {{ $labels.instance }} cannot go on: {{ $labels.cause }}."
      - alert: NatsdRateLimited
        expr: natsd_rate_limit_held_connections > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "The rate limit of {{ $labels.kind }} {{ $labels.name }} slows clients down."
      - alert: NatsdReloadFailed
        expr: natsd_reload_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused its configuration file; --signal reload-plan says why."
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
