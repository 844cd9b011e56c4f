#!/usr/bin/env python3
"""JetStream and MQTT across links that are cut at random: each job is done once, nothing denied crosses, nothing stalls.

	hub ==== edge ---- site

The hub and the site have a JetStream domain each.  The edge uses the hub's streams, over a gateway or a
leaf connection.  The site is a leaf node with a restricted user.  NATSD_LONG=1 runs more jobs and all variants.
"""

import contextlib
import random
import select
import time

from harness import LONG, SEED, Closed, add, before, equal, main, seconds, true, wait_until
from harness.certs import Authority
from harness.claims import ask
from harness.leaves import block, client, leafs, listener, port, reserved_port, start
from harness.mqtt import CONNACK, PUBACK, PUBCOMP, PUBREC, PUBREL, Device
from harness.topology import Relay, hang_up
from harness.web import page
from harness.wire import parse_msgs

JOBS = 400 if LONG else 30
WINDOW = 5
ACCOUNTS = """accounts {
	O { jetstream: enabled, users: [{user: O, password: p}], exports: [{stream: "push.jobs"},
	    {service: "$JS.API.CONSUMER.MSG.NEXT.>", response_type: stream}, {service: "$JS.ACK.>"}] }
	A { jetstream: enabled, users: [{user: A, password: p},
	    {user: site, password: p, permissions: { publish: {deny: t.up}, subscribe: {deny: t.down} }}],
	    imports: [{stream: {account: O, subject: "push.jobs"}}, {service: {account: O, subject: "$JS.ACK.JOBS.>"}},
	    {service: {account: O, subject: "$JS.API.CONSUMER.MSG.NEXT.JOBS.pull"}, to: next}] }
	S {}
}
system_account: S
"""
BACKOFF = 'natsd { gateway_backoff { initial: "5ms", max: "20ms" } }\n'


def mqtt(name, options=""):
	return f'server_name: {name}, mqtt {{ listen: "127.0.0.1:-1", ack_wait: "500ms", js_api_timeout: "2s"\n{options} }}\n'


def jetstream(domain):
	return f"jetstream {{ domain: {domain}, store_dir: data }}\n"


class Cable(Relay, contextlib.closing):
	"""cut() ends its connections, with whatever is under way, and refuses new ones for a while."""

	def __init__(self):
		self.ends, self.down_until = [], 0
		Relay.__init__(self)
		contextlib.closing.__init__(self, self)

	def serve(self, near):
		if self.target is None or time.monotonic() < self.down_until:
			near.close()
		else:
			super().serve(near)

	def copy(self, source, sink):
		self.ends += source, sink
		super().copy(source, sink)

	def cut(self, duration=0):
		self.down_until = time.monotonic() + duration
		while self.ends:
			hang_up(self.ends.pop())

	def close(self):
		self.cut()
		super().close()


class Network(contextlib.ExitStack):
	def __init__(self, secure):
		super().__init__()
		self.cables, self.tls = [], ""
		if secure:
			ca = Authority("outages")
			cert = ca.issue("server", "IP:127.0.0.1")
			self.tls = f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{ca.cert}", timeout: 20 }}'

	def cable(self):
		self.cables.append(self.enter_context(Cable()))
		return self.cables[-1]

	def server(self, text):
		return self.enter_context(start(text))

	def remote(self, to, user, options=""):
		cable = self.cable()
		cable.target = port(to)
		return f'{{ url: "nats://{user}:p@127.0.0.1:{cable.port}", ignore_discovered_servers: true\n{options}\n{self.tls} }}'

	def leafnodes(self, *remotes, listen=False):
		return block(*remotes, listen=listen, options=self.tls if listen else "").replace("50ms", "5ms")

	def gateway(self, name, more="", seed=None):
		"""The other server reaches it through a cable."""
		cable = self.cable()
		urls = f'gateways: [{{name: hub, url: "nats://127.0.0.1:{seed.port}"}}]' if seed else ""
		server = self.server(mqtt(name, "stream_replicas: 1") + jetstream("hub") + ACCOUNTS + BACKOFF + f"""{more}
			gateway {{ name: {name}, listen: "127.0.0.1:-1", advertise: "127.0.0.1:{cable.port}", connect_retries: 100000
			{urls}\n{self.tls} }}""")
		cable.target = port(server, "gateways")
		return server

	def by_gateway(self):
		servers = self.gateway("hub"), self.gateway("edge", listener(self.tls), self.cables[0])
		wait_until(lambda: all(page(s, "jsz").get("meta_cluster", {}).get("leader") for s in servers),
		           "a meta leader", 30, 0.05)
		return servers

	def by_leaf(self):
		hub = self.server(mqtt("hub") + jetstream("hub") + ACCOUNTS + listener(self.tls))
		return hub, self.edge(hub)

	def edge(self, hub):
		users = ACCOUNTS[ACCOUNTS.index("users: [{user: A"):ACCOUNTS.index(",\n\t    imports")]
		return self.server(mqtt("edge", "js_domain: hub") + f"accounts {{ A {{ {users} }} }}\n" +
		                   self.leafnodes(self.remote(hub, "A", "account: A"), listen=True))

	def site(self, edge):
		return self.server(mqtt("site") + jetstream("site") + self.leafnodes(self.remote(edge, "site")))


def call(c, operation, body):
	reply = ask(c, "$JS.API." + operation, body)
	true("error" not in reply, reply)
	return reply


def contents(c, stream):
	last = call(c, "STREAM.INFO." + stream, {})["state"]["last_seq"]
	return [call(c, "STREAM.MSG.GET." + stream, {"seq": seq})["message"]["data"] for seq in range(1, last + 1)]


class Worker:
	"""Takes jobs of another account at the hub, from a pull and a push consumer.  A job is done when its
	acknowledgement is confirmed, and must not come after that."""

	def __init__(self, server):
		self.c, self.done = client(server), {"pull": set(), "push": set()}
		self.kinds = {self.c.sub("pulled"): "pull", self.c.sub("push.jobs"): "push"}
		self.seen, self.confirmations = {"pull": set(), "push": set()}, self.c.sub("done.*.*")

	def work(self):
		self.c.pub("next", '{"batch": 10, "no_wait": true}', "pulled")
		for m in parse_msgs(self.c.flush()):
			if m.sid == self.confirmations and not m.header:
				_, kind, job = m.subject.split(".")
				self.done[kind].add(int(job))
			elif m.reply:
				kind, job = self.kinds[m.sid], int(m.payload)
				true(job not in self.done[kind], f"job {job} of the {kind} consumer is done once")
				self.seen[kind].add(job)
				self.c.pub(m.reply, reply=f"done.{kind}.{job}")


class Meter:
	"""A persistent session at the edge that sends itself numbers with QoS 2.  It reconnects when it is closed."""

	def __init__(self, edge):
		self.edge, self.sent, self.open, self.got, self.unreleased = edge, 0, {}, [], set()
		self.d, self.online = Device(edge, "meter", clean=False, user="A").subscribe("meter", 2), True

	def take(self, first, body):
		number = int.from_bytes(body[:2], "big")
		if first == CONNACK:
			self.online = body[1] == 0
			true(body[0] == 1 or not self.online, "the session lasts")
			for n, released in self.open.items() if self.online else ():
				self.d.ack(PUBREL, n) if released else self.d.offer("meter", str(n), 2, id=n, dup=True)
		elif first == PUBREC:
			self.open[number] = True
			self.d.ack(PUBREL, number)
		elif first == PUBCOMP:
			del self.open[number]
		elif first == PUBREL:
			self.unreleased.discard(number)
			self.d.ack(PUBCOMP, number)
		else:
			m = self.d.parse(first, body)
			if m.id not in self.unreleased:
				self.got.append(int(m.payload))
			self.unreleased.add(m.id)
			self.d.ack(PUBREC, m.id)

	def work(self):
		try:
			while self.online and self.sent < JOBS and len(self.open) < WINDOW:
				self.sent += 1
				self.open[self.sent] = False
				self.d.offer("meter", str(self.sent), 2, id=self.sent)
			while self.d.link.buffer or select.select([self.d.link.socket], [], [], 0)[0]:
				self.take(*self.d.read())
		except (Closed, ConnectionError):
			self.d.link.close()
			self.d, self.online = Device(self.edge, "meter", clean=False, user="A", code=None), False


class Talker:
	"""Publishes on a topic that the site's user may not pass, with QoS 1 and retained, and on one that it may."""

	def __init__(self, server, topic, **login):
		self.d, self.topic, self.heard = Device(server, "talker", clean=False, **login).subscribe("t/+", 1), topic, set()

	def work(self):
		self.d.offer(self.topic, "denied", 1, True)
		self.d.offer("t/open", self.topic, 1)
		acks = 0
		while acks < 2:
			first, body = self.d.read()
			if first == PUBACK:
				acks += 1
			else:
				self.heard.add(self.d.finish(self.d.parse(first, body))[:2])


def set_up(owner, centre, site):
	wait_until(lambda: "error" not in ask(owner, "$JS.API.STREAM.CREATE.JOBS", {"name": "JOBS", "retention": "interest"}),
	           "JetStream", 30, 0.05)
	for name, more in (("pull", {}), ("push", {"deliver_subject": "push.jobs"})):
		call(owner, "CONSUMER.CREATE.JOBS." + name, {"stream_name": "JOBS", "config": {
			"durable_name": name, "ack_policy": "explicit", "ack_wait": 5 * 10**8, **more}})
	call(centre, "STREAM.CREATE.DOWN", {"name": "DOWN"})
	call(site, "STREAM.CREATE.UP", {"name": "UP"})
	call(site, "STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": {"name": "DOWN", "external": {"api": "$JS.hub.API"}}})
	call(centre, "STREAM.CREATE.SOURCE", {"name": "SOURCE", "sources": [{"name": "UP", "external": {"api": "$JS.site.API"}}]})


def run(net, hub, edge, leaf, rng):
	owner, centre, site = client(hub, "O"), client(hub, "A"), client(leaf)
	set_up(owner, centre, site)
	talkers = [Talker(hub, "t/down", user="A"), Talker(leaf, "t/up")]
	wait_until(lambda: [t.work() for t in talkers] and all(("t/open", t.topic) in talkers[0].heard & talkers[1].heard
	                                                       for t in talkers), "the links", 30, 0.01)
	worker, meter = Worker(leaf), Meter(edge)

	def step():
		for party in (worker, meter, *talkers):
			party.work()

	def unfinished():
		step()
		counts = {name: call(c, "STREAM.INFO." + name, {})["state"]["messages"]
		          for c, name in ((owner, "JOBS"), (site, "MIRROR"), (centre, "SOURCE"))}
		return [what for what, done in (
			("jobs", counts["JOBS"] == 0), ("mirror", counts["MIRROR"] >= JOBS), ("source", counts["SOURCE"] >= JOBS),
			("meter", len(set(meter.got)) == JOBS and not meter.open),
			("talk", all(("t/open", other.topic) in t.heard for t in talkers for other in talkers))) if not done]

	for n in range(JOBS):
		for c, subject in ((owner, "JOBS"), (centre, "DOWN"), (site, "UP")):
			ask(c, subject, str(n))
		step()
		if rng.random() < 0.15:
			rng.choice(net.cables).cut(rng.choice((0, 0, 0.05, 3 if LONG else 0.2)))
	for t in talkers:
		t.heard -= {("t/open", other.topic) for other in talkers}
	end = time.monotonic() + seconds(40)
	while left := unfinished():
		before(end, f"stalled: {left}; the meter has {len(meter.got)} and waits for {meter.open}")
		time.sleep(0.02)
	equal(worker.seen, {kind: set(range(JOBS)) for kind in worker.seen})
	equal((contents(site, "MIRROR"), contents(centre, "SOURCE")), (contents(centre, "DOWN"), contents(site, "UP")))
	equal(sorted(meter.got), [*range(1, JOBS + 1)], "QoS 2")
	for t in talkers:
		equal({name for name, _ in t.heard}, {t.topic, "t/open"})


def outages(join, secure):
	with Network(secure) as net:
		hub, edge = join(net)
		run(net, hub, edge, net.site(edge), random.Random(SEED))


def refusal_of_another_domain_is_no_pubrec():
	"""The site's stream also stages the edge's QoS 2 messages, and refuses a packet identifier that it has seen."""
	with Network(False) as net:
		_, edge = net.by_leaf()
		leaf = net.site(edge)
		site = client(leaf)
		Device(leaf, "maker").link.close()
		d = Device(edge, "meter", clean=False, user="A")

		def is_staged_at_site():
			d.offer("meter", "first", 2, id=1)
			equal(d.read()[0], PUBREC)
			d.ack(PUBREL, 1)
			equal(d.read()[0], PUBCOMP)
			return call(site, "STREAM.INFO.$MQTT_qos2in", {})["state"]["messages"] == 1
		wait_until(is_staged_at_site, "the site's link", 30, 0.01)
		net.cables[0].cut(3600)
		d.offer("meter", "second", 2, id=1)
		with contextlib.suppress(Closed, ConnectionError):
			true(False, f"no reply while the hub is cut off, but got {d.read()}")


class SlowRoute(Relay):
	def forward(self, sink, data):
		time.sleep(0.003)
		sink.sendall(data)


def refusal_of_another_domain_disconnects_nobody():
	"""The site refuses each reused identifier before the hub's cluster has committed the message."""
	with Network(False) as net:
		routes = [net.enter_context(contextlib.closing(SlowRoute())) for _ in range(3)]
		urls, hubs = ", ".join(f'"nats://127.0.0.1:{route.port}"' for route in routes), []
		for n, route in enumerate(routes):
			route.target = net.enter_context(reserved_port()).getsockname()[1]
			hubs.append(net.server(mqtt(f"hub{n}") + jetstream("hub") + ACCOUNTS + listener() + f"""
				cluster {{ name: hub, listen: "127.0.0.1:{route.target}", advertise: "127.0.0.1:{route.port}", routes: [{urls}] }}"""))
		wait_until(lambda: all(page(s, "jsz").get("meta_cluster", {}).get("leader") for s in hubs), "a meta leader", 30, 0.05)
		edge = net.edge(hubs[0])
		leafs(edge, 1)
		leaf = net.site(edge)
		leafs(leaf, 1)
		Device(leaf, "maker").link.close()
		d = Device(edge, "meter", user="A")
		centre = client(hubs[0], "A")

		def is_led_by_another():
			leader = call(centre, "STREAM.INFO.$MQTT_qos2in", {})["cluster"].get("leader")
			if leader == "hub0":
				ask(centre, "$JS.API.STREAM.LEADER.STEPDOWN.$MQTT_qos2in", {})
			return leader in ("hub1", "hub2")
		wait_until(is_led_by_another, "a leader behind a slow route", 30, 0.05)
		for n in range(120):
			d.publish("meter", str(n), 2, id=1)
		equal(call(client(leaf), "STREAM.INFO.$MQTT_qos2in", {})["state"]["messages"], 1, "staged at the site")


if LONG:
	add("refusal_of_another_domain_disconnects_nobody", refusal_of_another_domain_disconnects_nobody, server=False, natsd_only=True)
add("refusal_of_another_domain_is_no_pubrec", refusal_of_another_domain_is_no_pubrec, server=False, natsd_only=True)
for way, uses_tls in ((Network.by_leaf, False), (Network.by_leaf, True), (Network.by_gateway, True), (Network.by_gateway, False))[:3 + LONG]:
	add(way.__name__ + "_with_tls" * uses_tls, lambda w=way, s=uses_tls: outages(w, s), server=False, natsd_only=True)
main()
