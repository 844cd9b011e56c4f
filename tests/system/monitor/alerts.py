#!/usr/bin/env python3
"""Staged faults show in /metrics, and end there.  With NATSD_LONG, Prometheus evaluates the shipped rules on them."""

import contextlib
import json
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import urllib.request
from pathlib import Path

from harness import SOURCE, Skip, becomes, equal, main, test, true, wait_until
from harness.certs import Authority
from harness.cluster import PATIENCE, Cluster
from harness.gateways import SuperCluster, login
from harness.jetstream import JetStream, settings
from harness.operate import reload
from harness.runner import LONG
from harness.web import metric, metrics

RULES = Path(SOURCE, "contrib/natsd.rules.yml").read_text()
FULL = 'natsd_problems{cause="storage_nearly_full"}'


def samples(node):
	"""The natsd_* samples that are not 0."""
	pairs = (line.rsplit(" ", 1) for line in metrics(node).splitlines() if line.startswith("natsd_"))
	return {name for name, value in pairs if float(value) != 0}


def problems(found):
	"""The test machine's disk may be nearly full."""
	return {name for name in found if name.startswith("natsd_problems")} - {FULL}


def shown(nodes):
	"""Only its leader reports on a stream or consumer, and any server may be that."""
	found = set().union(*map(samples, nodes))
	return found - {'natsd_state{state="degraded"}'} if FULL in found and not problems(found) else found


@contextlib.contextmanager
def reconfigured(node, text, outcome="Reloaded server"):
	reload(node, text, outcome)
	yield
	reload(node, node.text)


@contextlib.contextmanager
def held_up_consumer(c):
	c.js.consumer(max_ack_pending=1)
	message = c.js.fetch()[0]
	yield
	c.js.ack(message)
	c.js.api("CONSUMER.DELETE.S.C")


@contextlib.contextmanager
def stopped(c, node):
	node.stop()
	yield
	c.start(node)


@contextlib.contextmanager
def paused(node):
	"""With its supervisor, whose watchdog would kill a program that is paused alone."""
	node.signal_all(signal.SIGSTOP)
	try:
		yield
	finally:
		node.signal_all(signal.SIGCONT)


def faults(c):
	"""Each is a context, the samples that some server then has, and the alerts."""
	first, _, other = c.servers
	yield reconfigured(first, first.text + "nonsense: 1", "Failed"), {"natsd_reload_failed"}, {"NatsdReloadFailed"}
	yield (held_up_consumer(c), {'natsd_jetstream_held_up{kind="consumer",cause="max_ack_pending"}'}, {"NatsdHeldUp"})
	yield (paused(other), {f'natsd_jetstream_troubled_replicas{{state="lagging",peer="{other.name}"}}'},
	       {"NatsdReplicaLagging"})
	yield (stopped(c, other), {f'natsd_jetstream_troubled_replicas{{state="offline",peer="{other.name}"}}',
	                           'natsd_problems{cause="route_missing"}', 'natsd_state{state="degraded"}'},
	       {"NatsdReplicaOffline", "NatsdDegraded", "NatsdDown"})


@contextlib.contextmanager
def busy_cluster(**options):
	with Cluster(**options) as c:
		c.js.stream()
		c.js.fill(3)
		c.elect(c.servers[0], "S")
		c.disturb()
		yield c


@test(server=False, natsd_only=True)
def faults_of_a_cluster_show_and_end():
	with busy_cluster() as c:
		for fault, expected, _ in faults(c):
			becomes(lambda: problems(shown(c.servers)), set(), PATIENCE)
			witnesses = [node for node in c.servers if not any(f'peer="{node.name}"' in name for name in expected)]
			with fault:
				becomes(lambda expected=expected, witnesses=witnesses: expected - shown(witnesses), set(), PATIENCE)
			becomes(lambda expected=expected: expected & shown(c.servers), set(), PATIENCE)


def known_servers(server):
	with login(server, "S") as c:
		c.sub("inbox")
		c.pub(f"$SYS.REQ.SERVER.{c.info['server_id']}.STATSZ", reply="inbox")
		return json.loads(c.msg().payload)["statsz"]["active_servers"]


@test(server=False, natsd_only=True)
def only_a_route_counts_for_a_configured_route():
	"""The server knows the other cluster's servers too, and remembers a crashed one for minutes."""
	missing = 'natsd_problems{cause="route_missing"}'
	system = "accounts { S { users: [{user: S, password: p}] } }\nsystem_account: S"
	with SuperCluster(system) as net, socket.socket() as absent, socket.socket() as also_absent:
		absent.bind(("127.0.0.1", 0))
		also_absent.bind(("127.0.0.1", 0))
		mate = net.add("A", routed=True)
		net.add("B")
		server = net.add("A")
		more = "".join(f'"nats://127.0.0.1:{each.getsockname()[1]}", ' for each in (absent, also_absent))
		reload(server, server.text.replace("routes: [", "routes: [" + more))
		becomes(lambda: known_servers(server), 3)
		equal(metric(server, missing), 1)
		mate.kill()
		becomes(lambda: metric(server, missing), 2)


@test(config=settings("max_memory_store: 1MB"), natsd_only=True, http=True)
def commits_and_full_storage(server):
	with JetStream(server) as js:
		js.stream()
		before = metric(server, "natsd_jetstream_commit_seconds_count")
		for _ in range(20):
			js.publish("s.a")
		true(metric(server, "natsd_jetstream_commit_seconds_count") >= before + 20, "commits were not counted")
		js.stream("M", subjects=["M"], storage="memory")
		before = metric(server, FULL) # the test machine's disk may be full
		js.publish("M", "x" * 960000)
		equal(metric(server, FULL), before + 1)


# ---- Prometheus ----


@contextlib.contextmanager
def prometheus(nodes):
	"""Yields a function that returns the firing alerts.  Waiting times and windows are cut to seconds."""
	with tempfile.TemporaryDirectory() as folder, socket.socket() as spare:
		spare.bind(("127.0.0.1", 0))
		address = f"127.0.0.1:{spare.getsockname()[1]}"
		spare.close()
		Path(folder, "rules.yml").write_text(re.sub(r"\[\d+m]", "[10s]", re.sub(r"for: \d+m", "for: 1s", RULES)))
		Path(folder, "prometheus.yml").write_text(json.dumps({
			"global": {"scrape_interval": "3s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
			"scrape_configs": [{"job_name": "natsd", "file_sd_configs": [{"files": ["targets.json"], "refresh_interval": "1s"}]}]}))

		def firing():
			"""A server that starts again has another port."""
			Path(folder, "next").write_text(json.dumps([{"targets": [f"127.0.0.1:{n.http}" for n in nodes]}]))
			Path(folder, "next").rename(Path(folder, "targets.json"))
			with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{address}/api/v1/alerts", timeout=10) as reply:
				return {a["labels"]["alertname"] for a in json.load(reply)["data"]["alerts"] if a["state"] == "firing"}
		with subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--log.level=error",
		                       f"--web.listen-address={address}"], cwd=folder) as process:
			try:
				wait_until(lambda: firing() is not None, "Prometheus to start", 60)
				yield firing
			finally:
				process.terminate()


@contextlib.contextmanager
def crash(node):
	node.kill_role("js")
	yield


@contextlib.contextmanager
def stalled_disk(c):
	"""The commit is counted when it ends.  A replicated stream would wait for its Raft log, and begin none."""
	c.js.stream("ONE", subjects=["one"], num_replicas=1)
	node = c.named(c.js.api("STREAM.INFO.ONE")["cluster"]["leader"])
	node.stall_disk(True)
	c.connect(node).send(b"PUB one 0\r\n\r\n")
	wait_until(lambda: 'natsd_state{state="unavailable"}' in samples(node), "the health check to fail", PATIENCE)
	node.stall_disk(False)
	yield
	c.js.api("STREAM.DELETE.ONE")


@contextlib.contextmanager
def without_majority(c):
	away = c.servers[1:]
	for node in away:
		node.stop()
	yield
	c.start(*away)


@contextlib.contextmanager
def rate_limited(c, node):
	with reconfigured(node, node.text + "natsd { rate_limits: [{account: A, msgs: 1}] }"):
		c.connect(node).send(b"PUB x 0\r\n\r\n" * 1000)
		yield


def further_faults(c):
	node = c.others(c.leader())[0]
	cert = Authority().issue("short", san="IP:127.0.0.1", days=3)
	yield crash(node), {"NatsdProcessCrashed"}
	yield stalled_disk(c), {"NatsdSlowCommits"}
	yield without_majority(c), {"NatsdUnavailable"}
	yield rate_limited(c, node), {"NatsdRateLimited"}
	yield (reconfigured(node, node.text + f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}" }}'),
	       {"NatsdCertificateExpires"})


@test(server=False, natsd_only=True)
def each_alert_fires_and_ends():
	if not LONG or not shutil.which("prometheus"):
		raise Skip("only with NATSD_LONG and prometheus")
	seen = set()
	with busy_cluster(volatile=True) as c, prometheus(c.servers) as firing:
		for stage in faults, further_faults:
			for fault, *_, alerts in stage(c):
				becomes(lambda alerts=alerts: alerts & firing(), set(), 90)
				with fault:
					becomes(lambda alerts=alerts: alerts - firing(), set(), 90)
				becomes(lambda alerts=alerts: alerts & firing(), set(), 90)
				seen |= alerts
	equal(seen, set(re.findall(r"alert: (\w+)", RULES)))


main()
