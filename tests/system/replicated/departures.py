#!/usr/bin/env python3
"""A leader that leaves in good order answers each request that clients of other servers have sent to it."""

import collections
import contextlib
import itertools
import queue
import signal
import threading
import time

from harness import LONG, Skip, add, becomes, equal, gateways, leaves, topology, true, wait_until
from harness.cluster import ACCOUNTS, META, Cluster, Session, Shared, eventually, frozen
from harness.installation import restart_front
from harness.web import page
from harness.wire import HEADERS, Client

WINDOW = 32
ROUNDS = 16 if LONG else 4  # in one round, no publish may happen to be on its way
ROUTE_SECONDS = 0.25  # for which a leader waits for a silent route, or for a leaf node
STAGE_SECONDS = 1  # for which it waits at most
LOGIN = HEADERS | {"user": "A", "pass": "A"}
OUTSIDE_ACCOUNTS = "accounts { A { users: [{user: A, pass: A}] } }\n"


class SlowRelay(topology.Relay):
	"""Delays each direction of a route by `delay` seconds, once it has carried a message of account A."""

	def __init__(self):
		self.delay, self.queues, self.arrivals = 0, {}, []
		super().__init__()

	def forward(self, sink, data):
		if sink not in self.queues and self.delay and b"RMSG A " in data:
			self.queues[sink] = queue.SimpleQueue()
			threading.Thread(target=self.deliver, args=(sink,), daemon=True).start()
		if sink in self.queues:
			self.queues[sink].put((time.monotonic() + self.delay, data))
		else:
			sink.sendall(data)

	def deliver(self, sink):
		with contextlib.suppress(OSError):
			for due, data in iter(self.queues[sink].get, None):
				time.sleep(max(0, due - time.monotonic()))
				sink.sendall(data)
				if b"RMSG A s.a " in data:
					self.arrivals.append(time.monotonic())


class SlowCluster(Cluster):
	make_relay = SlowRelay


class Hub(Cluster):
	accounts = ACCOUNTS + leaves.listener() + gateways.config("c")


shared = Shared()


class Publisher:
	"""Keeps requests in flight, each with a reply subject of its own."""

	def __init__(self, js):
		self.js, self.open, self.sent, self.outcomes = js, set(), 0, collections.Counter()
		self.replies = js.listen(js.prefix + ".publish.*")

	def send(self):
		"""Publishes that get no reply do not close the window."""
		for _ in range(max(1, WINDOW - len(self.open))):
			self.sent += 1
			self.open.add(reply := f"{self.js.prefix}.publish.{self.sent}")
			self.js.post("s.a", "x", reply=reply)

	def receive(self, timeout):
		while self.open and (m := self.js.poll(self.replies, timeout)):
			self.open.remove(m.subject)
			self.outcomes["refused" if m.status or "error" in m.json else "stored"] += 1
			timeout = 0


def publish_until(publishers, has_ended):
	def turn():
		for p in publishers:
			p.send()
		for p in publishers:
			p.receive(0.002)
		return has_ended()
	end = time.monotonic() + 30
	while not turn():
		true(time.monotonic() < end, "the leader has not left")


def settle(publishers):
	"""Returns the number of publishes without a reply."""
	for p in publishers:
		while (before := len(p.open)) and (p.receive(3), len(p.open))[1] < before:
			pass
	return sum(len(p.open) for p in publishers)


def count_elections(c, leader):
	return sum(node.log().count("new leader for stream 'A > S'") for node in c.others(leader))


def depart(c, how, leader):
	"""Returns a function that tells whether it has left."""
	if how == "stop":
		leader.signal(signal.SIGTERM)
		return lambda: not leader.up
	elected = count_elections(c, leader)
	if how == "lame_duck":
		leader.signal(signal.SIGUSR2)
	else:
		c.js.post("$JS.API.STREAM.LEADER.STEPDOWN.S", reply=c.js.listen().subject)
	return lambda: count_elections(c, leader) > elected


def answers_all(c, how, replicas):
	c.js.stream(num_replicas=replicas)
	stored = 0
	for _ in range(ROUNDS):
		leader = c.hosts("S", replicas)[0]
		publishers = [Publisher(c.connect(node)) for node in (c.others(leader) if how == "stop" else c.servers)]
		publish_until(publishers, lambda ps=publishers: all(p.outcomes["stored"] > WINDOW for p in ps))
		began = time.monotonic()
		publish_until(publishers, depart(c, how, leader))
		took = time.monotonic() - began
		unanswered = settle(publishers)
		if how == "lame_duck":  # which would last for its grace period
			leader.crash()
		c.recover()
		if unanswered and took > ROUTE_SECONDS:
			raise Skip("the machine is too slow for the time that a leader waits")
		equal(unanswered, 0, "publishes without a reply")
		stored += sum(p.outcomes["stored"] for p in publishers)
		equal(c.js.state()["messages"], stored, "a refused publish is not stored")


def answers_all_without_the_preferred_successor(c):
	"""natsd-raft waits a second for that server, and then takes the other."""
	c.js.stream()
	leader, other, stopped = c.hosts()
	stopped.stop()
	publishers = [Publisher(c.connect(node)) for node in (leader, other)]
	publish_until(publishers, lambda: all(p.outcomes["stored"] > WINDOW for p in publishers))
	elected, began = count_elections(c, leader), time.monotonic()
	c.js.post("$JS.API.STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": stopped.name}}, reply=c.js.listen().subject)
	publish_until(publishers, lambda: count_elections(c, leader) > elected)
	took = time.monotonic() - began
	unanswered = settle(publishers)
	c.recover()
	if unanswered and took > 1 + ROUTE_SECONDS:
		raise Skip("the machine is too slow for the time that a leader waits")
	equal(unanswered, 0, "publishes without a reply")


@shared.case(natsd_only=True, long=True)
def a_consumer_does_not_wait_for_a_stopped_successor(c):
	"""Publishes to its stream would wait too."""
	c.js.stream()
	c.js.consumer()
	leader, _, stopped = c.servers
	c.elect(leader, META, "S", "S.C")
	c.hosts("S.C")
	stopped.stop()
	wait_until(lambda: any(r.get("offline") for r in c.group("S")["replicas"]), "the offline server")
	began = time.monotonic()
	c.js.api("CONSUMER.LEADER.STEPDOWN.S.C", {"placement": {"preferred": stopped.name}})
	c.js.store("s.a")
	true((took := time.monotonic() - began) < 0.9, f"the step-down and a publish took {took:.1f} s")


def answers_all_after_a_pause_of_jetstream(c):
	"""Lame duck mode waits longer than a shutdown for a natsd-js that is busy."""
	c.js.stream()
	leader, other, _ = c.hosts()
	publisher, elected = Publisher(c.connect(other)), count_elections(c, leader)
	publish_until([publisher], lambda: publisher.outcomes["stored"] > WINDOW)
	equal(settle([publisher]), 0)
	leader.signal_role("js", signal.SIGSTOP)
	publisher.send()
	publisher.js.flush()
	leader.signal(signal.SIGUSR2)
	time.sleep(1.5)
	leader.signal_role("js", signal.SIGCONT)
	unanswered = settle([publisher])
	wait_until(lambda: count_elections(c, leader) > elected, "the next leader", 30)
	leader.crash()
	c.recover()
	equal(unanswered, 0, "publishes without a reply")


def count_unanswered(c, how, leader, js):
	"""Publishes through one departure.  Returns the number without a reply, and when the departure began and ended."""
	eventually(lambda: (m := js.attempt("s.a", timeout=30)) and not m.status, "the stream's subscription")
	publisher, before, elected = Publisher(js), c.js.state()["messages"], count_elections(c, leader)
	publish_until([publisher], lambda: publisher.outcomes["stored"] > WINDOW)
	began = time.monotonic()
	has_left = depart(c, how, leader)
	publish_until([publisher], lambda: count_elections(c, leader) > elected)
	ended = time.monotonic()
	publish_until([publisher], has_left)
	unanswered = settle([publisher])
	c.recover()
	if not unanswered:
		equal(c.js.state()["messages"] - before, publisher.outcomes["stored"], "a refused publish is not stored")
	return unanswered, began, ended


def start_leaf(c):
	"""Returns the new server, and the member of the cluster at which its publishes enter."""
	leaf = c.enter_context(leaves.start(OUTSIDE_ACCOUNTS + leaves.block(leaves.remote(c.servers[0], "account: A", "A:A@"))))
	leaves.leafs(c.servers[0], 1)
	return leaf, c.servers[0]


def start_gateway(c, options=""):
	"""Like start_leaf()."""
	far = c.enter_context(leaves.start(OUTSIDE_ACCOUNTS + options + gateways.config("far", c=gateways.gateway_port(c.servers[0]))))
	eventually(lambda: all("far" in gateways.outbound(node) for node in c.servers), "the gateways for replies")
	return far, eventually(lambda: next((node for node in c.servers if gateways.inbound(node)), None), "the gateway")


def start_leaf_behind_gateway(c):
	"""Like start_leaf()."""
	far, entry = start_gateway(c, leaves.listener())
	leaf = c.enter_context(leaves.start(OUTSIDE_ACCOUNTS + leaves.block(leaves.remote(far, "account: A", "A:A@"))))
	leaves.leafs(far, 1)
	return leaf, entry


def answers_all_from_outside(start):
	"""The publishes enter the cluster at the leader or at another server, which forwards them over a route."""
	with Hub() as c:
		outside, entry = start(c)
		bystander = c.others(entry)[0]
		c.js.stream()
		for how, leader in [("step_down", bystander), ("step_down", entry)] * ROUNDS + [("stop", bystander)]:
			c.hosts()
			c.elect(leader)
			with Client(outside, LOGIN) as far, Client(leader, LOGIN) as near:
				leaves.settle(far, near)
			with Session(outside, "A") as js:
				unanswered, began, ended = count_unanswered(c, how, leader, js)
			if unanswered and ended - began > ROUTE_SECONDS:
				raise Skip("the machine is too slow for the time that a leader waits")
			equal(unanswered, 0, f"publishes without a reply at the {how} of {leader}, entering at {entry}")


def answers_all_over_a_slow_route():
	"""The round trip takes longer than a leader waits for a silent route."""
	with SlowCluster(relayed=True) as c:
		c.js.stream()
		leader, other, _ = c.servers
		c.elect(leader)
		js = c.connect(other)
		for node in c.servers:
			node.relay.delay = 0.8 * ROUTE_SECONDS
		unanswered, began, ended = count_unanswered(c, "step_down", leader, js)
		times = sorted([began, ended, *(t for node in c.servers for t in node.relay.arrivals if began < t < ended)])
		silence = max(b - a for a, b in itertools.pairwise(times))
		if unanswered and (ended - began > STAGE_SECONDS or silence > 0.8 * ROUTE_SECONDS):
			raise Skip("the machine is too slow for the time that a leader waits")
		equal(unanswered, 0, "publishes without a reply")


def does_not_wait_long_for_stalled_links():
	"""Of several step-downs one must be quick, since any of them may be slow on a busy machine."""
	def is_quick(leader, successor):
		c.elect(leader)
		began = time.monotonic()
		c.js.api("STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": successor.name}})
		return time.monotonic() - began < STAGE_SECONDS

	with Hub() as c:
		(leaf, _), (far, _) = start_leaf(c), start_gateway(c)
		c.js.stream()
		with frozen(leaf, "front"), frozen(far, "front"):
			for node in c.servers:
				eventually(lambda node=node: is_quick(node, c.others(node)[0]), f"a quick step-down of {node}")
		leader, successor, hung = c.servers
		c.elect(leader, META, "S")
		with frozen(hung, "front"):
			eventually(lambda: is_quick(leader, successor), "a quick step-down beside a hung server")


def does_not_ask_leaf_nodes_of_other_accounts():
	login = {"user": "LIMITED", "pass": "LIMITED"}
	with Hub() as c, leaves.attempt(c.servers[0], **login) as leaf, Client(c.servers[0], login) as client:
		c.js.stream()
		leaf.auto_pong = False
		leaf.until(b"PING\r\n")  # the next regular one is minutes away
		for successor in c.servers * 2:
			sid = client.sub("inbox")
			leaf.until(b"LS+ inbox\r\n")
			client.unsub(sid)
			leaf.until(b"LS- inbox\r\n")
			c.elect(successor)
			true(b"PING" not in leaf.flush(), "the step-down has waited for the leaf node")


def marks_no_unsubscribe_of_a_client():
	"""A silent leaf node of the stream's account keeps one withdrawal open, and a second waits behind it."""
	login = {"user": "LIMITED", "pass": "LIMITED"}
	with Hub() as c:
		leader, other, _ = c.servers
		c.js.stream()
		c.js.stream("T")
		c.elect(leader, "S", "T")
		with leaves.attempt(leader, **LOGIN) as own, leaves.attempt(other, **login) as foreign, Client(leader, login) as client:
			own.auto_pong = foreign.auto_pong = False
			foreign.until(b"PING\r\n")  # the next regular one is minutes away
			own.until(b"PING\r\n")
			own.send(b"PONG\r\n")
			sid, replies = client.sub("inbox"), c.js.listen()
			foreign.until(b"LS+ inbox\r\n")
			for stream in "S", "T":
				c.js.post(f"$JS.API.STREAM.LEADER.STEPDOWN.{stream}", reply=replies.subject)
				own.until(f"LS- {stream.lower()}.".encode())
			client.unsub(sid)
			foreign.until(b"LS- inbox\r\n")
			for _ in range(2):
				c.js.checked(replies.next().json)
			true(b"PING" not in foreign.flush(), "a step-down has waited for the other account's leaf node")


def leaves_the_counts_of_another_cluster_alone():
	with Hub() as c:
		far, _ = start_gateway(c, leaves.listener())
		c.js.stream()
		with Client(far, LOGIN) as client:
			client.sub("inbox")
			client.flush()
			before = page(far, "subsz?acc=A")["num_subscriptions"]
			for successor in c.servers:
				c.elect(successor)
			becomes(lambda: page(far, "subsz?acc=A")["num_subscriptions"], before)


def finishes_a_withdrawal_before_a_hand_over():
	"""A stalled leaf node keeps the withdrawal open.  One good attempt is enough, since a busy machine may spoil any."""
	with Hub() as c:
		leader, other, _ = c.servers
		c.js.stream()
		failures = []
		for _ in range(4):
			c.recover()
			c.elect(leader)
			publisher, began = Publisher(c.connect(other)), time.monotonic()
			with leaves.attempt(leader, **LOGIN) as leaf:
				leaf.until(b"LS+ s.")
				leaf.auto_pong = False
				has_left = depart(c, "step_down", leader)
				leaf.until(b"LS- s.")
				restart_front(leader)
				is_in_time = time.monotonic() - began < 2 * ROUTE_SECONDS
				publish_until([publisher], has_left)
				took = time.monotonic() - began
			unanswered = settle([publisher])
			if is_in_time and not unanswered and took < STAGE_SECONDS:
				return
			if is_in_time:
				failures.append(f"{unanswered} publishes without a reply in {took:.1f} s")
		true(len(failures) < 3, str(failures))
		raise Skip("the machine is too slow for the time that a leader waits")


add("publishes_of_a_leaf_node", lambda: answers_all_from_outside(start_leaf), server=False, natsd_only=True)
add("publishes_through_a_gateway", lambda: answers_all_from_outside(start_gateway), server=False, natsd_only=True)
add("publishes_of_a_leaf_node_behind_a_gateway", lambda: answers_all_from_outside(start_leaf_behind_gateway),
    server=False, natsd_only=True)
add("publishes_over_a_slow_route", answers_all_over_a_slow_route, server=False, natsd_only=True)
add("step_down_with_stalled_links", does_not_wait_long_for_stalled_links, server=False, natsd_only=True)
add("step_down_beside_a_foreign_leaf_node", does_not_ask_leaf_nodes_of_other_accounts, server=False, natsd_only=True)
add("step_down_beside_a_foreign_unsubscribe", marks_no_unsubscribe_of_a_client, server=False, natsd_only=True)
add("step_down_seen_from_another_cluster", leaves_the_counts_of_another_cluster_alone, server=False, natsd_only=True)
add("step_down_during_restart_front", finishes_a_withdrawal_before_a_hand_over, server=False, natsd_only=True)
add("lame_duck_with_a_busy_jetstream", lambda: shared.play(answers_all_after_a_pause_of_jetstream), server=False, natsd_only=True)
add("step_down_to_a_stopped_server", lambda: shared.play(answers_all_without_the_preferred_successor),
    server=False, natsd_only=True)
for how, replicas in ("stop", 3), ("stop", 1), ("lame_duck", 3), ("step_down", 3):
	add(f"{how}_with_{replicas}_replicas", lambda h=how, n=replicas: shared.play(lambda c: answers_all(c, h, n)),
	    server=False, natsd_only=True)


shared.main()
