#!/usr/bin/env python3
"""Changes of members and leaders while some copies are incomplete, and requests that arrive late."""

import contextlib
import http.server
import random
import shutil
import signal
import threading

from harness import claims, equal, test, topology, true
from harness.cluster import META, PATIENCE, Cluster, Shared, eventually, frozen
from harness.jetstream import becomes, code, has
from harness.operate import reload
from harness.web import page

shared = Shared(size=4)
case = shared.case


@contextlib.contextmanager
def unable_to_fetch(*nodes):
	"""Their requests for a catch-up do not leave these servers."""
	for node in nodes:
		reload(node, node.text.replace("pool_size: 1", 'pool_size: 1, permissions { export { deny: "$JSC.SYNC.>" } }'))
	yield
	for node in nodes:
		if node.up:
			reload(node, node.text)


def alone_with_messages(c):
	c.js.stream(num_replicas=1)
	c.js.fill(5)
	return c.leader()


def grow(c):
	c.js.stream(verb="UPDATE")
	becomes(lambda: c.group("S").get("desired", {}).get("status", {}).get("type"), "catchup", PATIENCE)
	return [c.named(r["name"]) for r in c.group("S")["replicas"]]


@case(natsd_only=True)
def the_last_complete_copy_is_not_removed(c):
	first = alone_with_messages(c)
	with unable_to_fetch(*c.others(first)):
		grow(c)
		for js, verb in (c.js, "STREAM.PEER.REMOVE.S"), (c.system, "SERVER.REMOVE"):
			error = js.ask(verb, {"peer": first.name})["error"]
			equal(error["err_code"], 10075)
			true(f"{first} has the last complete copy of stream 'A > S'" in error["description"], str(error))
		c.js.store("s.a")
		true("desired" in c.group("S"), "the migration has ended with one complete copy")
	c.hosts()
	c.js.api("STREAM.PEER.REMOVE.S", {"peer": first.name})
	becomes(first.copy_of, None, PATIENCE)
	equal(c.agreed_state()["messages"], 6)


@case(natsd_only=True)
def a_server_is_evacuated_right_after_its_crash(c):
	"""For seconds its leader takes it for current."""
	c.js.stream()
	c.js.consumer()
	c.js.fill(5)
	leader, _, dead = hosts = c.hosts()
	(new,) = c.others(*hosts)
	c.elect(leader, META, "S", "S.C")
	js = c.connect(leader)
	with frozen(new, "js"):
		dead.crash()
		js.api("STREAM.PEER.EVACUATE.S", {"peer": dead.name})
		eventually(lambda: js.group().get("desired", {}).get("status", {}).get("type") in ("quorum", "catchup"), "a wait")
	for asset in "S", "S.C":
		true(new in c.hosts(asset), f"{asset} has not moved")
	equal(js.publish("s.a")["seq"], 6)


@test(server=False, natsd_only=True)
def a_stream_without_a_complete_copy_is_rescued():
	with Cluster() as c:
		first = alone_with_messages(c)
		with unable_to_fetch(*c.others(first)):
			kept, other = grow(c)
			for node in kept, other:
				node.wait_log("Catchup for stream 'A > S' up to sequence 5", timeout=PATIENCE)
			first.finish()
		eventually(lambda: c.system.ask("SERVER.REMOVE", {"peer": first.name}).get("success"), "the server's removal")
		eventually(lambda: c.js.ask("STREAM.PEER.REMOVE.S", {"peer": other.name}).get("success"), "the peer's removal")
		kept.wait_log("has lost its messages 1 to 5", timeout=PATIENCE)
		equal(c.js.publish("s.a")["seq"], 6)


@test(server=False, natsd_only=True)
def the_only_member_keeps_its_messages_after_losing_its_log():
	with Cluster() as c:
		first = alone_with_messages(c)
		with unable_to_fetch(*c.others(first)):
			learners = grow(c)
			first.finish()
		shutil.rmtree(first.data / "natsd-raft")
		c.start(first)
		first.wait_log("'A > S' has NO quorum", timeout=PATIENCE)
		first.finish()
		for node in learners:
			eventually(lambda n=node: c.js.ask("STREAM.PEER.REMOVE.S", {"peer": n.name}).get("success"), "the peer's removal")
		c.recover()
		c.js.store("s.a")
		has(c.js.state(), messages=6)


@test(server=False, natsd_only=True)
def a_memory_stream_outlasts_its_leaders_stop_beside_an_absent_server():
	with Cluster() as c:
		away, restarted, _ = c.servers
		c.js.stream(storage="memory")
		c.js.consumer()
		c.js.fill(5)
		away.finish()
		for count in 6, 7:
			c.elect(restarted, "S", "S.C")
			c.close_sessions()
			restarted.signal(signal.SIGUSR2)
			restarted.process.wait(PATIENCE)
			c.start(restarted)
			c.js.store("s.a")
			has(c.js.state(), messages=count)
			c.leader("S.C")


@case(natsd_only=True)
def a_mirror_answers_for_its_origin_once_it_has_caught_up(c):
	def get(timeout=1):
		m = c.js.attempt("$JS.API.DIRECT.GET.S", {"seq": 3}, timeout=timeout)
		return m and (m.status or m.text)
	origin = c.servers[3]
	c.js.stream(num_replicas=1, allow_direct=True, placement={"tags": [origin.name]})
	c.js.fill(5)
	for replicas in 1, 3:
		origin.finish()
		c.js.stream("M", num_replicas=replicas, subjects=[], mirror={"name": "S"}, allow_direct=True, mirror_direct=True)
		hosts = c.hosts("M", replicas)
		becomes(lambda: (m := c.js.attempt("$JS.API.DIRECT.GET.M", {"seq": 3})) and m.status[:3], "404")
		equal({get(PATIENCE) for _ in range(20)}, {"503"})
		c.recover()
		becomes(lambda hosts=hosts: [node.copy_of("M")["messages"] for node in hosts], [5] * replicas, PATIENCE)
		origin.finish()
		becomes(get, "2", PATIENCE)
		for node in hosts:
			node.kill_role("js")
		c.leader("M")
		becomes(get, "2", PATIENCE)
		c.js.api("STREAM.DELETE.M")
		c.recover()


class HoldingRelay(topology.Relay):
	"""While `flows` is clear, it holds back what the server `held` has dialled."""

	def __init__(self):
		self.flows, self.held = threading.Event(), None
		self.flows.set()
		super().__init__()

	def copy(self, source, sink):
		with contextlib.suppress(OSError):
			while data := source.recv(1 << 18):
				greeting = self.greetings.get(source, self.greetings.get(sink, b""))
				if self.held and self.held.encode() in greeting.partition(b"\n")[0]:  # later lines may introduce a third server
					self.flows.wait()
				sink.sendall(data)
		topology.hang_up(source, sink)


class HoldingCluster(Cluster):
	make_relay = HoldingRelay

	@contextlib.contextmanager
	def holding(self, a, b):
		self.disturb()
		for node, other in (a, b), (b, a):
			node.relay.held = other.id
			node.relay.flows.clear()
		try:
			yield
		finally:
			for node in a, b:
				node.relay.flows.set()


@test(server=False, natsd_only=True)
def a_refused_deletion_does_not_run_on_a_later_leader():
	with HoldingCluster(relayed=True) as c:
		near, leader, far = c.servers
		script, publisher, operator = c.connect(near), c.connect(leader), c.connect(leader, "SYS")
		c.elect(leader, META)
		with c.holding(near, far):
			equal(code(script.ask("STREAM.DELETE.S")), 10059)
			publisher.stream()
			publisher.fill(5)
			eventually(lambda: operator.attempt("$JS.API.META.LEADER.STEPDOWN", {"placement": {"preferred": far.name}}) and
			           far.meta().get("leader") == far.name, "the new meta leader")
		far.wait_log("drops requests", timeout=PATIENCE)
		c.recover()
		has(c.js.state(), messages=5)


@test(server=False, natsd_only=True)
def a_late_request_is_known_by_the_clock_of_its_server():
	"""The test holds a copy of the request back, as a gateway could."""
	with Cluster() as c:
		near, leader, far = c.servers
		c.elect(leader, META)
		requests = c.watch("$JS.API.STREAM.DELETE.S", "SYS", on=far)
		equal(code(c.connect(near).ask("STREAM.DELETE.S")), 10059)
		held = requests.next()
		pulses = c.watch("$NRG.N.*.~.>", "SYS", on=far)  # they tell the servers each other's clocks
		for _ in range(4):
			while not pulses.next().payload.endswith(near.name.encode()):
				pass
		c.js.stream()
		c.elect(far, META)
		requests.js.post(held.subject, headers=held.headers, reply="late")
		requests.js.round_trip()
		far.wait_log("drops requests", timeout=PATIENCE)
		has(c.js.state(), messages=0)


@test(server=False, natsd_only=True)
def a_publish_that_waits_on_a_route_is_stored_once():
	with HoldingCluster(relayed=True) as c:
		near, leader, far = c.servers
		c.js.stream()
		c.elect(leader, META, "S")
		c.hosts()
		copies = c.watch("s.a", on=far)  # the route carries one for this subscriber
		publisher, operator = c.connect(near), c.connect(far)
		with c.holding(near, far):
			publisher.store("s.a", body="first")
			eventually(lambda: operator.attempt("$JS.API.STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": far.name}}) and
			           operator.group().get("leader") == far.name, "the new leader")
			stored = operator.state()["last_seq"]
		equal(copies.next().text, "first")
		c.recover()
		equal(publisher.publish("s.b", "second")["seq"], stored + 1)


@case(natsd_only=True)
def a_restored_stream_that_is_not_loaded_fails_the_health_check(c):
	c.js.stream()
	backup = c.js.backup()
	c.js.api("STREAM.DELETE.S")
	true("error" not in c.js.restore(*backup), "the restore")
	node = c.hosts()[1]
	node.finish()
	node.configure(node.text.replace("pass: A}], jetstream: on", "pass: A}]"))
	c.start(node)
	node.wait_log("cannot host 'A > S'", timeout=PATIENCE)
	becomes(node.health, "JetStream stream 'A > S' is not current: stream not found", PATIENCE)
	reload(node, node.text)


@case(natsd_only=True)
def restored_consumers_are_first_led_by_the_server_that_has_the_messages(c):
	names = [f"C{i}" for i in range(8)]
	c.js.stream()
	for name in names:
		c.js.consumer(name)
	backup = c.js.backup()
	c.js.api("STREAM.DELETE.S")
	true("error" not in c.js.restore(*backup), "the restore")
	receiver = c.hosts()[0]
	equal({c.hosts("S." + name)[0] for name in names}, {receiver})


@case(natsd_only=True)
def a_new_stream_survives_the_refusal_of_a_server_that_has_hosted_it(c):
	"""A reload can take the account from a host that has voted, and has not heard of the leader yet."""
	for name, are_new in ("S", (False, True)), ("T", (True, True)):
		c.js.stream(name)
		info = c.js.api("STREAM.INFO." + name)
		for replica, is_new in zip(info["cluster"]["replicas"], are_new, strict=True):
			c.system.post("$SYS.JSC.STREAM.ASSIGNMENT.RESULT", {
				"account": "A", "stream": name, "create_response": {"error": {"code": 503}},
				"natsd": {"peer": replica["peer"], "index": 1, "created": info["created"], "is_new": is_new}})
	becomes(lambda: c.js.api("STREAM.NAMES")["streams"], ["S"], PATIENCE)


@case(natsd_only=True)
def a_consumer_that_is_deleted_while_a_server_lacks_its_account_goes_from_that_server(c):
	c.js.stream()
	c.js.consumer()
	c.js.consumer("D")
	c.elect(c.js.server, META)  # a meta leader without the account refuses the deletion
	node = next(n for n in c.hosts() if n is not c.js.server)
	c.elect(next(n for n in c.hosts("S.C") if n is not node), "S.C")  # a leader without the account would not reply
	becomes(lambda: node.copy_of("S.C") is not None, True, PATIENCE)
	reload(node, node.text.replace("pass: A}], jetstream: on", "pass: A}]"))
	becomes(node.copy_of, None, PATIENCE)
	eventually(lambda: c.js.ask("CONSUMER.DELETE.S.C").get("success"), "the deletion")
	applied = max(page(n, "raftz")["SYS"]["_meta_"]["committed"] for n in c.servers)
	becomes(lambda: page(node, "raftz")["SYS"]["_meta_"]["applied"] >= applied, True, PATIENCE)
	reload(node, node.text)
	becomes(lambda: (node.copy_of("S.C"), node.copy_of("S.D") is not None), (None, True), PATIENCE)


@case(natsd_only=True, long=True)
def a_stream_without_a_leader_keeps_failing_the_health_check(c):
	c.js.stream(num_replicas=2)
	left, gone = c.hosts("S", 2)
	gone.finish()
	left.wait_log("stream 'A > S' has NO quorum", timeout=4 * PATIENCE, count=4)  # over a minute
	equal(left.health(), "JetStream stream 'A > S' is not current: group node unhealthy")


class Accounts(http.server.BaseHTTPRequestHandler):
	def do_GET(self):
		jwts = {"": "", claims.SYS.public: claims.account(claims.SYS)}
		if self.server.knows_a:
			jwts[claims.A.public] = claims.account(claims.A, limits=claims.JETSTREAM)
		jwt = jwts.get(self.path[5:])
		self.send_response(503 if jwt is None else 200)
		self.send_header("Content-Length", str(len(jwt or "")))
		self.end_headers()
		self.wfile.write((jwt or "").encode())

	def log_message(self, *unused):
		pass


@test(server=False, natsd_only=True)
def a_member_loads_its_streams_when_the_resolver_returns():
	class Resolving(Cluster):
		def recover(self):
			self.start(*self.servers)
			becomes(lambda: [node.health() for node in self.servers], ["ok"] * 3, PATIENCE)
			self.hosts(META)
	with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Accounts) as httpd, contextlib.ExitStack() as stack:
		httpd.knows_a = True
		threading.Thread(target=httpd.serve_forever, args=(0.01,), daemon=True).start()
		stack.callback(httpd.shutdown)
		Resolving.accounts = claims.config(resolver=f'"URL(http://127.0.0.1:{httpd.server_port}/jwt)"', preload=False)
		c = stack.enter_context(Resolving())
		node = c.servers[2]
		with claims.login(c.servers[0], claims.user(claims.A)) as client:
			true("error" not in claims.ask(client, "$JS.API.STREAM.CREATE.S", b'{"name":"S","num_replicas":3}'), "the creation")
		becomes(lambda: page(node, "jsz")["streams"], 1, PATIENCE)
		node.finish()
		httpd.knows_a = False
		c.start(node)
		node.wait_log(f"cannot host '{claims.A.public} > S'", timeout=PATIENCE)
		true(node.health() != "ok", "/healthz passes without the stream")
		httpd.knows_a = True
		becomes(lambda: (node.health(), page(node, "jsz")["streams"]), ("ok", 1), PATIENCE)


@case(natsd_only=True)
def a_restore_resumes_through_another_server(c):
	c.js.stream()
	c.js.pipeline(("s.a", random.randbytes(1000).hex().encode()) for _ in range(100))
	request, data = c.js.backup("S")
	request = request | {"config": request["config"] | {"name": "T", "subjects": ["t"]}, "natsd_resume": "token"}
	reply = c.js.api("STREAM.RESTORE.T", request)
	equal(reply["natsd_offset"], 0)
	for node, offset in zip(c.servers, range(0, 80000, 20000), strict=True):
		c.system.ask("META.LEADER.STEPDOWN")
		js = c.connect(node)
		reply = js.api("STREAM.RESTORE.T", request)
		equal(reply["natsd_offset"], offset)
		js.send_chunks(reply["deliver_subject"], data[offset:offset + 20000])
	equal(code(js.ask("STREAM.RESTORE.T", request | {"natsd_resume": "other"})), 10130)
	js.send_chunks(reply["deliver_subject"], data[80000:])
	has(js.request(reply["deliver_subject"]).json["state"], messages=100)
	equal(len(c.agreed_messages("T")), 100)
	equal(code(js.ask("STREAM.RESTORE.T", request)), 10130)


shared.main()
