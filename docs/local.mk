EXTRA_DIST += docs/architecture.md docs/supervisor.md docs/front.md docs/frames.md docs/js.md docs/raft.md docs/replication.md docs/differences.md
EXTRA_DIST += docs/store.md docs/mqtt.md docs/performance.md docs/performance.svg
EXTRA_DIST += docs/accounts.md docs/rate-limits.md
EXTRA_DIST += docs/gateways.md docs/leafnodes.md
EXTRA_DIST += docs/kubernetes.md docs/manual.md docs/openbsd.md docs/status.png
EXTRA_DIST += docs/monitoring.md docs/routes.md docs/troubleshooting.md
