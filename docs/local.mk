EXTRA_DIST += CONTRIBUTING.md docs/fit-links

dist_doc_DATA = \
	NEWS.md \
	SECURITY.md \
	docs/accounts.md \
	docs/cluster.md \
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
	docs/options.md \
	docs/performance.md \
	docs/performance.svg \
	docs/rate-limits.md \
	docs/recovery.md \
	docs/replication.md \
	docs/routes.md \
	docs/securing.md \
	docs/status.png \
	docs/storage.md \
	docs/troubleshooting.md

internalsdir = $(docdir)/internals
dist_internals_DATA = \
	docs/internals/architecture.md \
	docs/internals/budgets.md \
	docs/internals/frames.md \
	docs/internals/front.md \
	docs/internals/js.md \
	docs/internals/links.md \
	docs/internals/mqtt.md \
	docs/internals/raft.md \
	docs/internals/replication-rules.md \
	docs/internals/replication.md \
	docs/internals/storage-rules.md \
	docs/internals/store.md \
	docs/internals/ownership.md \
	docs/internals/restart-front.md \
	docs/internals/supervisor.md
