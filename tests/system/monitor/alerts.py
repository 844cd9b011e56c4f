#!/usr/bin/env python3
"""Each row of the table of problems is staged: it shows in /metrics and /problemz, and ends there.  A healthy server shows none.
With NATSD_LONG, Prometheus evaluates the shipped rules meanwhile, and each alert has to fire and to end."""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

from harness import (
	SOURCE,
	Server,
	Skip,
	add,
	becomes,
	claims,
	equal,
	gateways,
	main,
	mqtt,
	need_long,
	test,
	true,
	wait_until,
)
from harness.certs import Authority, make
from harness.cluster import META, PATIENCE, Cluster, eventually
from harness.installation import installed, program
from harness.jetstream import SECOND, JetStream, settings
from harness.operate import JS, contains, memory_limit, reload, with_mounts
from harness.problems import PROBLEMS, findings
from harness.prometheus import RULES, Prometheus
from harness.runner import LONG
from harness.volumes import volume
from harness.web import metric, metrics, page

ALERT_PATIENCE = 90
COPIED = 40000  # messages, whose copying takes long enough to be watched
OTHER_ALERTS = {"NatsdDown", "NatsdProcessCrashed", "NatsdSlowCommits", "NatsdRateLimited", "NatsdCertificateExpires"}
staged = set()


def count(node, cause):
	return metric(node, f'natsd_{"hints" if PROBLEMS[cause].severity == "hint" else "problems"}{{cause="{cause}"}}')


def problems(node):
	"""Without hints, and without the test machine's own disk, which may be nearly full."""
	return {cause: subjects for cause, subjects in findings(node).items()
	        if PROBLEMS[cause].severity != "hint" and subjects != ["the disk"]}


class Watch(contextlib.ExitStack):
	"""Sees problems begin and end on some servers; with NATSD_LONG also their alerts."""

	def __init__(self):
		super().__init__()
		self.nodes, self.begun, self.ended, self.prometheus = [], set(), set(), None

	def on(self, *nodes):
		self.nodes = nodes
		if LONG and shutil.which("prometheus") and not self.prometheus:
			hurried = re.sub(r"\[\d+m]", "[10s]", re.sub(r"for: \d+m", "for: 1s", RULES))
			self.prometheus = self.enter_context(Prometheus(hurried, 3))
			self.prometheus.scrape(nodes)
			self.prometheus.start()
			becomes(lambda: len(self.prometheus.query("up == 1")), len(nodes), ALERT_PATIENCE, every=0.2)

	def alerts(self):
		"""Pairs of a name and a cause, which may be None.  A server that starts again has another port."""
		self.prometheus.scrape(self.nodes)
		firing = [a["labels"] for a in self.prometheus.ask("alerts")["alerts"] if a["state"] == "firing"]
		return {(labels["alertname"], labels.get("cause") if labels["alertname"] == "NatsdDegraded" else None) for labels in firing}

	def await_alert(self, name, fires, cause=None):
		if self.prometheus and name:
			alert = (name, cause if name == "NatsdDegraded" else None)
			becomes(lambda: {alert} & self.alerts(), {alert} if fires else set(), ALERT_PATIENCE, every=0.2)

	def begins(self, cause, subject="", node=None):
		node, row = node or self.nodes[0], PROBLEMS[cause]
		eventually(lambda: any(subject in each for each in findings(node).get(cause, [])), f"{cause} of {subject!r} on {node}")
		true(count(node, cause) > 0, f"{cause} is not counted")
		if row.severity != "hint":
			equal(metric(node, 'natsd_state{state="ok"}'), 0)
		self.await_alert(row.alert, True, cause)
		self.begun.add(cause)

	def ends(self, *causes):
		for cause in causes:
			true(cause in self.begun, f"{cause} has not begun")
			for node in self.nodes:
				becomes(lambda node=node, cause=cause: count(node, cause), 0, PATIENCE)
			self.await_alert(PROBLEMS[cause].alert, False, cause)
			self.ended.add(cause)

	def all_is_well(self):
		for node in self.nodes:
			becomes(lambda node=node: problems(node), {}, PATIENCE)


def stages(*causes):
	"""Declares a case that has to see each of these causes begin and end."""
	def declare(function):
		def run():
			with Watch() as watch:
				function(watch)
			equal(set(causes) - watch.ended, set(), "causes that were not staged")
		staged.update(causes)
		add(function.__name__, run, server=False, natsd_only=True)
	return declare


@test(server=False, natsd_only=True)
def each_row_and_rule_has_a_case():
	equal(staged, set(PROBLEMS))
	equal(set(re.findall(r"alert: (\w+)", RULES)) - {row.alert for row in PROBLEMS.values()}, OTHER_ALERTS)


# ---- one server ----


@stages("reload_failed")
def a_refused_reload_is_logged_without_a_scrape(watch):
	with Server("", http=True) as server:
		reload(server, "nonsense: 1", "Failed")
		row = PROBLEMS["reload_failed"]
		server.wait_log(f"[WRN] Problem reload_failed: {row.sentence} Cure: {row.cure}", PATIENCE)
		watch.on(server)
		watch.begins("reload_failed")
		equal(metric(server, "natsd_reload_failed"), 1)
		reload(server, "")
		watch.ends("reload_failed")
		server.wait_log("[INF] Problem reload_failed has ended", PATIENCE)
		equal(server.settled_log().count("Problem reload_failed"), 2)


def tls(cert, *authorities):
	bundle = authorities[0].with_chain(*authorities[1:])
	return f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{bundle.cert}" }}'


@stages("certificate_expired")
def only_certificates_that_are_needed_expire(watch):
	is_authority, year = "basicConstraints=critical,CA:TRUE", 365 * 86400
	old, root = make("old", None, is_authority, start=-7200, end=-3600), make("root", None, is_authority, end=year)
	renewed = make("old", None, is_authority, end=year, key=old.key)
	cert, of_old = make("leaf", root, end=year), make("leaf", old, end=year)
	with Server(tls(make("leaf", root, start=-7200, end=-3600), root), http=True) as server:
		watch.on(server)
		watch.begins("certificate_expired", "cert.pem")
		for healthy in tls(cert, old, root), tls(of_old, old, renewed), tls(cert, old, renewed):
			reload(server, healthy)
			watch.ends("certificate_expired")
			expiries = re.findall(r"(?m)^natsd_tls_expiry_timestamp_seconds.* (\d+)$", metrics(server))
			equal([int(at) > time.time() + year / 2 for at in expiries], [True, True])
		for broken in tls(of_old, old, root), tls(cert, old):
			reload(server, broken)
			watch.begins("certificate_expired", "chain.pem")


@test(server=False, natsd_only=True)
def an_authority_of_clients_counts_ahead_of_its_expiry():
	is_authority, day = "basicConstraints=critical,CA:TRUE", 86400
	root, clients, public = (make(name, None, is_authority, end=days * day) for name, days in (("root", 300), ("clients", 3), ("public", 1)))
	renewed, cert = make("clients", None, is_authority, end=200 * day, key=clients.key), make("leaf", root, end=300 * day)
	with Server(tls(cert, root), http=True, env={"SSL_CERT_FILE": str(public.cert)}) as server:
		for others, days in ((clients, public), 3), ((clients, renewed), 200), ((public,), 300):
			reload(server, tls(cert, root, *others))
			at = re.search(r'(?m)^natsd_tls_expiry_timestamp_seconds.*kind="ca".* (\d+)$', metrics(server))[1]
			equal(round((int(at) - time.time()) / day), days)


@stages("outdated_program", "outdated_supervisor")
def an_outdated_program(watch):
	with installed("", http=True) as (server, files):
		watch.on(server)
		with outdated(files, "front"):
			watch.begins("outdated_program", "natsd-front")
		with outdated(files, "supervisor"):
			watch.begins("outdated_supervisor")
		watch.ends("outdated_program", "outdated_supervisor")


@contextlib.contextmanager
def outdated(files, role):
	"""The running executable is set aside meanwhile."""
	aside = files.path(role).rename(files.path(role).with_name("aside"))
	files.replace(role, program(role))
	yield
	aside.replace(files.path(role))


@stages("storage_nearly_full")
def commits_and_full_storage(watch):
	with Server(settings("max_memory_store: 1MB"), http=True, start=False) as server, volume(Path(server.dir, "data"), 256):
		server.start()
		watch.on(server)
		with JetStream(server) as js:
			js.stream()
			before = metric(server, "natsd_jetstream_commit_seconds_count")
			for _ in range(20):
				js.publish("s.a")
			true(metric(server, "natsd_jetstream_commit_seconds_count") >= before + 20, "commits were not counted")
			js.stream("M", subjects=["M"], storage="memory")
			js.publish("M", "x" * 960000)
			watch.begins("storage_nearly_full", "max_memory_store")
			js.api("STREAM.PURGE.M")
			watch.ends("storage_nearly_full")


@stages("early_eviction")
def a_disk_that_is_too_small_for_a_stream(watch):
	need_long()
	with Server(settings("max_file_store: 1G"), http=True, start=False) as server, volume(Path(server.dir, "data"), 32):
		server.start()
		watch.on(server)
		with JetStream(server) as js:
			next(mib for mib in range(32, 0, -1) if "error" not in js.try_stream(max_bytes=mib << 20))
			acks = js.listen()
			for _ in range(250):
				js.send(f"PUB s.a {acks.subject} 20\r\n{0:020}\r\n" * 2000)
				acks.take(2000)
			watch.begins("early_eviction", "$G > S")
			js.api("STREAM.DELETE.S")
			watch.ends("early_eviction")


@stages("no_subject_index")
def a_subject_index_that_does_not_open(watch):
	with Server(JS, http=True) as server:
		server.stop()
		shutil.rmtree(index := Path(server.dir, "data/natsd/index"))
		index.touch()
		server.start()
		watch.on(server)
		watch.begins("no_subject_index")
		index.unlink()
		server.restart_role("js")
		watch.all_is_well()
		watch.ends("no_subject_index")


@stages("memory_streams_given_up")
def memory_streams_that_are_given_up(watch):
	with Server(JS, http=True, start=False) as server:
		with_mounts(server, memory_limit(32 << 20))
		server.start()
		with JetStream(server) as js:
			js.stream("M", storage="memory")
			while js.state("M")["bytes"] < 10 << 20:
				js.store("m.a", body="x" * 100000)
			server.restart_role("js")
			for _ in range(5):
				js.state("M")
				os.kill(server.role("js"), signal.SIGKILL)
		watch.on(server)
		watch.begins("memory_streams_given_up")
		reload(server)
		watch.ends("memory_streams_given_up")


def accounts(name):
	return JS + f"accounts {{ {name} {{ jetstream: on, users: [{{user: A, pass: A}}] }}, S {{ users: [{{user: S, pass: S}}] }} }}\nsystem_account: S"


@stages("unserved_data")
def streams_of_a_misspelt_or_removed_account(watch):
	with Server(accounts("billing"), http=True) as server:
		with JetStream(server, "A") as js:
			js.stream("S")
			js.stream("T")
		server.stop()
		server.configure(accounts("biling"))
		server.start()
		server.wait_log("does not serve the stored stream 'billing > S'")
		watch.on(server)
		watch.begins("unserved_data", "billing")
		equal(problems(server), {"unserved_data": ["billing"], "unhealthy": [""]})
		reload(server, accounts("billing"))
		watch.ends("unserved_data")
		reload(server, accounts("other"))
		watch.begins("unserved_data", "billing")
		with JetStream(server, "S") as system:
			system.api("ACCOUNT.PURGE.billing")
		watch.ends("unserved_data")


@stages("account_expired")
def an_expired_account_is_a_hint(watch):
	def tenant(**more):
		return claims.account(claims.A, limits=claims.JETSTREAM, name="tenant", **more)
	with Server(JS + claims.config(resolver="{ type: full, dir: jwt }"), http=True) as server:
		watch.on(server)
		claims.push(server, tenant())
		with claims.login(server, claims.user(claims.A)) as c:
			true("error" not in claims.ask(c, "$JS.API.STREAM.CREATE.S", {"name": "S"}), "no stream")
		claims.push(server, tenant(iat=claims.ISSUED + 1, exp=claims.soon()))
		watch.begins("account_expired", "tenant")
		equal(problems(server), {})
		claims.push(server, tenant(iat=claims.ISSUED + 2))
		watch.ends("account_expired")


@test(config=mqtt.config(), natsd_only=True, http=True)
def a_sleeping_mqtt_device_is_a_hint(server):
	mqtt.Device(server, "sleeper", clean=False).subscribe("heat", 1).leave()
	mqtt.Device(server).publish("heat", "x", 1)
	becomes(lambda: count(server, "reader_waits"), 1)
	equal(problems(server), {})


@test(config=JS + claims.config(resolver="{ type: full, dir: jwt }"), natsd_only=True, http=True)
def the_readers_of_an_expired_account_hold_nothing_up(server):
	first, second = sorted((claims.A, claims.B), key=lambda key: key.public)
	for key, mirrors in (first, 20), (second, 1):
		claims.push(server, claims.account(key, limits=claims.JETSTREAM))
		with claims.login(server, claims.user(key)) as c:
			for name in (f"M{i}" for i in range(mirrors)):
				JetStream.checked(claims.ask(c, f"$JS.API.STREAM.CREATE.{name}", {"name": name, "mirror": {"name": "absent"}}))
	becomes(lambda: count(server, "held_up"), 21, PATIENCE)
	for key, left in (first, {"held_up": [f"origin absent of stream '{second.public} > M0'"]}), (second, {}):
		claims.push(server, claims.account(key, limits=claims.JETSTREAM, iat=claims.ISSUED + 1, exp=claims.soon()))
		becomes(lambda: (problems(server), count(server, "held_up")), (left, len(left)), PATIENCE)


@stages("reader_waits", "held_up")
def readers_that_wait_are_hints_and_stuck_ones_problems(watch):
	waiting = {"refunds": {"filter_subject": "s.refund"}, "typo": {"filter_subject": "t.a"},
	           "between_pulls": {"ack_wait": 3600 * SECOND}, "busy": {"max_ack_pending": 1, "ack_wait": 3600 * SECOND}}
	with Server(JS, http=True) as server, JetStream(server) as js:
		watch.on(server)
		js.stream()
		for name, config in waiting.items():
			js.consumer(name, **config)
		js.store("s.a", "s.a")
		js.fetch(name="busy")
		watch.begins("reader_waits", "$G > S > refunds")
		equal((count(server, "reader_waits"), problems(server)), (len(waiting), {}))
		contains(metrics(server), 'natsd_jetstream_held_up{kind="consumer",cause="filter_matches_nothing"} 1')
		js.stream("M", mirror={"name": "absent"})
		watch.begins("held_up", "origin absent of stream '$G > M'")
		js.stream("absent")
		watch.ends("held_up")
		js.consumer("stuck", max_ack_pending=1, ack_wait=SECOND // 5)
		js.fetch(name="stuck")
		watch.begins("held_up", "$G > S > stuck")
		js.api("CONSUMER.DELETE.S.stuck")
		watch.ends("held_up")
		for name, config in ("dead", {"ack_wait": SECOND // 5}), ("gone", {"deliver_subject": "nobody"}):
			js.consumer(name, **config)
			watch.begins("held_up", f"$G > S > {name}")
			js.api(f"CONSUMER.DELETE.S.{name}")
			watch.ends("held_up")
		js.api("STREAM.DELETE.S")
		watch.ends("reader_waits")


# ---- links ----


def free_port(stack):
	"""Nobody else gets it while its server is down."""
	reservation = stack.enter_context(socket.socket())
	reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
	reservation.bind(("127.0.0.1", 0))
	return reservation.getsockname()[1]


def member(port, *addresses):
	return f'cluster {{ name: C, listen: "127.0.0.1:{port}", routes: {json.dumps([f"nats://{each}" for each in addresses])} }}'


@stages("route_missing")
def a_route_is_judged_by_its_state(watch):
	own, other = free_port(watch), free_port(watch)
	aliases = (f"127.0.0.1:{own}", f"localhost:{own}", f"127.0.0.1:{other}", f"localhost:{other}")
	with Server(member(other), http=True) as mate, Server(member(own, *aliases), http=True) as server:
		watch.on(server)
		watch.all_is_well()
		mate.stop()
		watch.begins("route_missing", f":{other}")
		equal((count(server, "route_missing"), list(problems(server))), (1, ["route_missing"]))
		mate.start()
		watch.ends("route_missing")
		reload(server, member(own, f"127.0.0.1:{other}"))
		watch.all_is_well()
		mate.stop()
		watch.begins("route_missing", f"127.0.0.1:{other}")
		reload(server, member(own))
		watch.ends("route_missing")


@stages("gateway_down", "leaf_remote_missing")
def a_lost_gateway_and_leaf_remote(watch):
	gateway, hub = free_port(watch), free_port(watch)
	remote = f'leafnodes {{ remotes: [{{url: "nats://127.0.0.1:{hub}"}}] }}'
	with (Server(f'gateway {{ name: B, listen: "127.0.0.1:{gateway}" }}') as far, Server(f'leafnodes {{ listen: "127.0.0.1:{hub}" }}') as centre,
	      Server(gateways.config(B=gateway), http=True) as near, Server(remote, http=True) as leaf):
		watch.on(near, leaf)
		watch.all_is_well()
		for server in far, centre:
			server.stop()
		watch.begins("gateway_down", "B")
		watch.begins("leaf_remote_missing", f"127.0.0.1:{hub}", leaf)
		for server in far, centre:
			server.start()
		watch.ends("gateway_down", "leaf_remote_missing")


@test(config="leafnodes { remotes: [{url: 'nats://127.0.0.1:1'}] }", natsd_only=True)
def what_may_pass_is_logged_only_when_it_has_lasted(server):
	"""This server has no monitoring port."""
	need_long()
	patience, began = 60 * PROBLEMS["leaf_remote_missing"].minutes, time.monotonic()
	server.wait_log("Problem leaf_remote_missing: The leaf remote ", 2 * patience)
	true(time.monotonic() - began >= patience, "it was logged too soon")


# ---- a cluster ----


@contextlib.contextmanager
def busy_cluster(watch, **options):
	with Cluster(**options) as c:
		c.js.stream()
		c.js.fill(3)
		c.elect(c.servers[0], META, "S")
		watch.on(*c.servers)
		watch.all_is_well()
		yield c


@stages("lame_duck")
def lame_duck_mode_is_a_hint(watch):
	with busy_cluster(watch) as c:
		node = c.servers[2]
		node.stop()
		node.configure(node.text + "lame_duck_grace_period: 100s")
		c.start(node)
		watch.all_is_well()
		client = c.connect(node)
		node.signal(signal.SIGUSR2)
		watch.begins("lame_duck", node=node)
		becomes(lambda: [r["offline"] for r in c.js.group()["replicas"] if r.get("offline")], [True], PATIENCE)
		true(node.health() != "ok", "/healthz passes")
		equal([problems(each) for each in c.servers], [{}] * 3)
		client.close()
		node.kill()
		watch.begins("replica_offline", node.name)
		c.start(node)
		watch.ends("lame_duck", "replica_offline")


@contextlib.contextmanager
def paused(node):
	"""With its supervisor, whose watchdog would kill a program that is paused alone."""
	node.signal_all(signal.SIGSTOP)
	try:
		yield
	finally:
		node.signal_all(signal.SIGCONT)


@stages("replica_lagging", "replica_offline", "stream_unreachable", "no_leader", "unhealthy", "stream_fault", "too_few_replicas")
def servers_of_a_cluster_fail(watch):
	with busy_cluster(watch) as c:
		first, second, third = c.servers
		c.js.stream("ONE", subjects=["one"], num_replicas=1, placement={"tags": [third.name]})
		with paused(third):
			watch.begins("replica_lagging", third.name)
			contains(metrics(first), 'natsd_jetstream_troubled_replicas{state="lagging",peer="n2"}')
		watch.ends("replica_lagging")

		third.crash()
		for node in first, second:
			watch.begins("replica_offline", third.name, node)
			watch.begins("stream_unreachable", "A > ONE", node)
			contains(metrics(node), 'natsd_jetstream_troubled_replicas{state="offline",peer="n2"} 2')
			equal(page(node, "problemz")["state"], "degraded")
		second.stop()
		watch.begins("no_leader", "the JetStream cluster")
		watch.begins("no_leader", "stream 'A > S'")
		watch.begins("stream_fault", "A > S")
		watch.begins("unhealthy")
		equal(metric(first, 'natsd_state{state="unavailable"}'), 1)
		c.recover()
		watch.ends("replica_offline", "stream_unreachable", "no_leader", "stream_fault", "unhealthy")

		c.js.api("STREAM.DELETE.ONE")
		c.system.api("SERVER.EVACUATE", {"peer": third.name})
		watch.begins("too_few_replicas", "A > S")
		third.finish()
		c.recover()
		watch.ends("too_few_replicas")
		watch.all_is_well()


def is_calm_while_copying(c, stream):
	"""Until the stream has its replicas, no server that lacks messages of it has a problem.  False: none was seen in that state."""
	looks = 0

	def is_copied():
		nonlocal looks
		copies = [node.copy_of(stream) for node in c.servers]
		for node, copy in zip(c.servers, copies, strict=True):
			if copy and 0 < copy["messages"] < COPIED:
				looks += 1
				equal(problems(node), {})
		return all(copy and copy["messages"] == COPIED for copy in copies)
	wait_until(is_copied, "all copies", 4 * PATIENCE, every=0.03)
	return looks > 0


@test(server=False, natsd_only=True)
def a_restore_and_a_new_copy_are_no_problems():
	with Cluster() as c:
		c.js.stream(num_replicas=1)
		c.js.fill(COPIED, size=1000)
		c.js.stream(verb="UPDATE")
		true(is_calm_while_copying(c, "S"), "the scaling was not seen")
		c.hosts()
		request, archive = c.js.backup()
		c.js.api("STREAM.DELETE.S")
		subject, piece = c.js.upload(request, b""), len(archive) // 30 + 1
		for at in range(0, len(archive), piece):  # for longer than the 5 s in which any new stream is excused
			c.js.send_chunks(subject, archive[at:at + piece])
			equal([problems(node) for node in c.servers], [{}] * 3)
			time.sleep(0.2)
		c.js.send_request(subject)
		true(is_calm_while_copying(c, "S"), "the copying after the restore was not seen")


@test(server=False, natsd_only=True)
def the_slower_of_two_new_copies_is_no_problem():
	"""The scale-up ends when a majority has the messages."""
	need_long()
	with Cluster() as c:
		c.js.stream(num_replicas=1)
		c.js.fill(3 * COPIED, size=1000)
		time.sleep(5)  # for so long any new stream is excused
		slow = next(node for node in c.others(c.hosts(count=1)[0]) if node is not c.hosts(META)[0])
		js = c.connect(c.others(slow)[0])
		js.stream(verb="UPDATE")
		eventually(lambda: (slow.copy_of("S") or {}).get("messages"), "the first messages")
		slow.signal_role("js", signal.SIGSTOP)
		eventually(lambda: "desired" not in js.api("STREAM.INFO.S")["cluster"], "the end of the scale-up")
		slow.signal_role("js", signal.SIGCONT)
		found = problems(slow)
		true(wait_until(slow.copy_of, "a page after the pause", PATIENCE)["messages"] < 3 * COPIED, "the copying was not seen")
		equal(found.get("stream_fault"), None)


@test(server=False, natsd_only=True)
def a_new_copy_that_gets_no_messages_is_a_problem():
	need_long()
	with Cluster() as c:
		c.js.stream(num_replicas=1)
		c.js.fill(10)
		stuck = c.others(c.leader())[0]
		stuck.finish()
		stuck.configure(stuck.text.replace("pool_size: 1", 'pool_size: 1, permissions { export { deny: "$JSC.SYNC.*" } }'))
		c.recover()
		c.await_online(stuck)
		c.js.stream(verb="UPDATE")
		wait_until(lambda: "stream_fault" in problems(stuck), "the problem", 2 * PATIENCE, every=0.5)
		reload(stuck, stuck.text)
		becomes(lambda: problems(stuck), {}, PATIENCE)


@stages("foreign_cluster", "orphan")
def a_disk_of_another_history(watch):
	with busy_cluster(watch) as c:
		*others, restored = c.servers
		c.close_sessions()
		for node in c.servers:
			node.finish()
		image = restored.data.rename(restored.data.with_name("image"))
		for node in others:
			node.wipe()
		c.recover()
		c.js.stream("T")
		restored.finish()
		restored.wipe()
		image.rename(restored.data)
		c.start(restored)
		watch.begins("foreign_cluster", node=restored)
		restored.finish()
		shutil.rmtree(restored.data / "natsd-raft")
		c.start(restored)
		watch.begins("orphan", "A > S", restored)
		watch.ends("foreign_cluster")
		c.system.api("NATSD.ORPHAN.DELETE", {"server": restored.name, "account": "A", "stream": "S"})
		watch.ends("orphan")


@stages("process_down")
def a_program_whose_start_hangs(watch):
	with busy_cluster(watch, volatile=True) as c:
		node = c.servers[2]
		node.stall_disk(True)
		node.kill_role("js")
		watch.begins("process_down", "natsd-js", node)
		node.stall_disk(False)
		watch.ends("process_down")


# ---- rules that rest on other series ----


@contextlib.contextmanager
def fires(watch, alert):
	"""The alert fires at the end of the block."""
	watch.await_alert(alert, False)
	yield
	watch.await_alert(alert, True)


@test(server=False, natsd_only=True)
def the_alert_for_held_up_needs_no_series_of_consumers():
	"""Those are missing at a lower `jsz` level, and when the report has become too large."""
	if not shutil.which("promtool"):
		raise Skip("needs promtool")
	given = ['natsd_problems{instance="few",cause="held_up"}', 'natsd_problems{instance="all",cause="held_up"}',
	         'natsd_jetstream_held_up{instance="all",kind="mirror",cause="origin_missing"}']
	expected = ['{instance="few",cause="held_up"}', '{instance="all",cause="origin_missing"}']
	case = {"input_series": [{"series": series, "values": "1x20"} for series in given], "interval": "1m",
	        "promql_expr_test": [{"expr": 'count by (instance, cause) (ALERTS{alertname="NatsdHeldUp",alertstate="firing"})',
	                              "eval_time": "16m", "exp_samples": [{"labels": labels, "value": 1} for labels in expected]}]}
	plan = json.dumps({"rule_files": [str(SOURCE / "contrib/natsd.rules.yml")], "tests": [case]})
	done = subprocess.run(["promtool", "test", "rules", "/dev/stdin"], input=plan, capture_output=True, text=True, check=False)
	equal(done.returncode, 0, done.stdout + done.stderr)


def stall_a_commit(c):
	"""The commit is counted when it ends.  A replicated stream would wait for its Raft log, and begin none."""
	c.js.stream("ONE", subjects=["one"], num_replicas=1)
	node = c.named(c.js.api("STREAM.INFO.ONE")["cluster"]["leader"])
	node.stall_disk(True)
	c.connect(node).send(b"PUB one 0\r\n\r\n")
	eventually(lambda: count(node, "unhealthy"), "the health check to fail")
	node.stall_disk(False)


@test(server=False, natsd_only=True)
def the_other_alerts_fire_and_end():
	if not LONG or not shutil.which("prometheus"):
		raise Skip("only with NATSD_LONG and prometheus")
	cert = Authority().issue("short", san="IP:127.0.0.1", days=3)
	with Watch() as watch, busy_cluster(watch, volatile=True) as c:
		node = c.servers[2]
		with fires(watch, "NatsdProcessCrashed"):
			node.kill_role("js")
		with fires(watch, "NatsdSlowCommits"):
			stall_a_commit(c)
		with fires(watch, "NatsdDown"):
			node.stop()
		c.start(node)
		with fires(watch, "NatsdRateLimited"):
			reload(node, node.text + "natsd { rate_limits: [{account: A, msgs: 1}] }")
			c.connect(node).send(b"PUB x 0\r\n\r\n" * 1000)
		with fires(watch, "NatsdCertificateExpires"):
			reload(node, node.text + f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}" }}')
		reload(node, node.text)
		for alert in OTHER_ALERTS:
			watch.await_alert(alert, False)


main()
