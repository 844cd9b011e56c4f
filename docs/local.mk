EXTRA_DIST += \
	docs/accounts.md \
	docs/consumers.md \
	docs/differences.md \
	docs/gateways.md \
	docs/kubernetes.md \
	docs/leafnodes.md \
	docs/limits.md \
	docs/manual.md \
	docs/monitoring.md \
	docs/mqtt.md \
	docs/openbsd.md \
	docs/performance.md \
	docs/performance.svg \
	docs/rate-limits.md \
	docs/replication.md \
	docs/routes.md \
	docs/status.png \
	docs/storage.md \
	docs/troubleshooting.md \
	docs/internals/architecture.md \
	docs/internals/frames.md \
	docs/internals/front.md \
	docs/internals/js.md \
	docs/internals/raft.md \
	docs/internals/store.md \
	docs/internals/supervisor.md
