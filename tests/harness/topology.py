"""topology - several servers on loopback, joined through relays that can be cut.

Mixed topologies need a nats-server, named by $NATS_SERVER or $NATSD_PEER, or found in $PATH.
"""

import contextlib
import itertools
import json
import os
import pathlib
import shutil
import socket
import threading
import types
from collections import Counter

from harness import Server, Skip, equal, wait_until
from harness.web import page
from harness.wire import HEADERS, Client, parse_msgs

ACCOUNTS = """accounts { A { users: [{user: A, password: p}] }, B { users: [{user: B, password: p}] }
	S { users: [{user: S, password: p}] } }
system_account: S
"""
LOGIN = 'authorization { user: Route, password: "p@ss" }'
ALONE = 'cluster { name: c, listen: "127.0.0.1:-1" }\n'
numbers = itertools.count()


def nats_server():
	binary = os.environ.get("NATS_SERVER") or os.environ.get("NATSD_PEER") or shutil.which("nats-server")
	if not binary:
		raise Skip("no nats-server")
	return binary


def route_port(server):
	ports = json.loads(pathlib.Path(server.ports_path).read_text())
	return int(ports["cluster"][0].rsplit(":", 1)[1])


def remotes(server):
	return {route["remote_id"] for route in page(server, "routez")["routes"]}


def config(seeds=(), host="127.0.0.1", inside="", outside=ACCOUNTS):
	"""`inside` adds to the cluster block or overrides it."""
	ports = [seed.relay.port if seed.relay else route_port(seed) for seed in seeds]
	urls = json.dumps([f"nats://Route:p%40ss@{host}:{port}" for port in ports])
	return outside + f'cluster {{ name: c, listen: "127.0.0.1:-1", routes: {urls}, {LOGIN}\n{inside}\n}}\n'


def login(server, user="A"):
	return Client(server, {**HEADERS, "user": user, "pass": "p"})


def hang_up(*sockets):
	for s in sockets:
		with contextlib.suppress(OSError):
			s.shutdown(socket.SHUT_RDWR)


class Relay:
	"""Forwards connections to the port `target`.  It knows a dialling server by the id in its CONNECT."""

	def __init__(self):
		self.listener = socket.create_server(("127.0.0.1", 0))
		self.port, self.target = self.listener.getsockname()[1], None
		self.blocked, self.greetings = frozenset(), {}
		threading.Thread(target=self.accept, daemon=True).start()

	def close(self):
		hang_up(self.listener)
		self.listener.close()

	def block(self, ids):
		"""Cuts off exactly these servers."""
		self.blocked = frozenset(ids)
		self.enforce()

	def enforce(self):
		for near, greeting in self.greetings.copy().items():
			if any(name.encode() in greeting for name in self.blocked):
				hang_up(near)

	def accept(self):
		with contextlib.suppress(OSError):
			while True:
				threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

	def serve(self, near):
		target = wait_until(lambda: self.target, "the server behind a relay")
		with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", target)) as far:
			back = threading.Thread(target=self.copy, args=(far, near), daemon=True)
			back.start()
			with contextlib.suppress(OSError):
				self.greetings[near] = near.recv(4096, socket.MSG_PEEK)
			self.enforce()
			self.copy(near, far)
			back.join()
			self.greetings.pop(near, None)

	def copy(self, source, sink):
		with contextlib.suppress(OSError):
			sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
			while data := source.recv(1 << 18):
				self.forward(sink, data)
		hang_up(source, sink)

	def forward(self, sink, data):
		sink.sendall(data)


class Cluster(contextlib.ExitStack):
	make_relay = Relay

	def __init__(self, servers=(), relayed=False):
		super().__init__()
		self.servers, self.relayed = list(servers), relayed

	def add(self, seeds=(), workers=2, binary=None, inside="", **rest):
		relay = self.enter_context(contextlib.closing(self.make_relay())) if self.relayed else None
		if relay:
			inside += f'\nadvertise: "127.0.0.1:{relay.port}", connect_retries: 1000'
		server = self.enter_context(Server(config(seeds, inside=inside, **rest), workers, http=True, binary=binary))
		server.relay, server.id = relay, page(server, "varz")["server_id"]
		if relay:
			relay.target = route_port(server)
		self.servers.append(server)
		return server

	def split(self, some):
		"""Cuts all routes between these servers and the others.  The two parts."""
		others = [s for s in self.servers if s not in some]
		for server in self.servers:
			server.relay.block(s.id for s in (others if server in some else some))
		return Cluster(some), Cluster(others)

	def heal(self):
		self.split([])

	def is_complete(self):
		"""Both ends list every route of a full mesh."""
		lists = {s.id: Counter(r["remote_id"] for r in page(s, "routez")["routes"]) for s in self.servers}
		return all(set(to) == set(lists) - {a} and all(lists[b][a] == n for b, n in to.items())
		           for a, to in lists.items())

	def settle(self, users="A"):
		"""Until all that was subscribed and published so far has crossed every route."""
		wait_until(self.is_complete, "a full mesh", 20, every=0.02)
		for user in users:
			with contextlib.ExitStack() as stack:
				self.exchange_marks([stack.enter_context(login(server, user)) for server in self.servers])

	@staticmethod
	def exchange_marks(clients, every=0.01):
		"""Each server sends a new subscription behind its earlier ones, and a message to it shows that it has arrived."""
		subject, seen = f"mark.{next(numbers)}", set()
		sids = [c.sub(subject) for c in clients]

		def complete():
			for i, c in enumerate(clients):
				c.pub(subject, b"%d" % i)
				seen.update((i, msg.payload) for msg in parse_msgs(c.flush()) if msg.subject == subject)
			return len(seen) == len(clients) ** 2
		wait_until(complete, "marks from all servers", 20, every)
		for c, sid in zip(clients, sids):
			c.unsub(sid)


def route_socket(server):
	return Client(types.SimpleNamespace(port=route_port(server)))


def peer(server, name="x", **info):
	"""A registered route whose other end is the test."""
	r = route_socket(server)
	text = json.dumps({"server_id": name, "server_name": name, "headers": True, **info})
	r.send('CONNECT {"cluster":"c"}\r\nINFO ' + text + "\r\n")
	r.first = r.flush()
	return r


def check_traffic(cluster, chance):
	"""Random subscriptions and messages in two accounts, compared with what must arrive."""
	filters = {"t.a": ["t.a"], "t.b": ["t.b"], "t.*": ["t.a", "t.b"], "t.>": ["t.a", "t.b", "t.b.c"]}
	subs, wanted, got = [], Counter(), Counter()
	for i in range(24):
		user, text = chance.choice("AB"), chance.choice(list(filters))
		queue, c = chance.choice([None, "q", "r"]), login(chance.choice(cluster.servers), user)
		c.sub(text, queue)
		c.flush()
		subs.append((c, user, filters[text], queue or i))
	cluster.settle("AB")
	for sender, (server, user) in enumerate(itertools.product(cluster.servers, "AB")):
		with login(server, user) as c:
			for n in range(40):
				subject = chance.choice(filters["t.>"])
				c.pub(subject, b"%d %d" % (sender, n) + b" " * chance.choice([0] * 30 + [9000, 70000]))
				wanted.update({(who, u, sender, n) for _, u, subjects, who in subs
				               if u == user and subject in subjects})
			c.flush()
	cluster.settle("AB")
	for c, user, _, who in subs:
		heard = [tuple(map(int, msg.payload.split())) for msg in parse_msgs(c.flush())]
		equal(sorted(heard, key=lambda m: m[0]), sorted(heard), "the order of each publisher")
		got.update((who, user, *m) for m in heard)
		c.close()
	equal((got - wanted, wanted - got), ({}, {}), "too many, missing")
	for server in cluster.servers:
		with login(server) as c:
			c.sub("in")
			wait_until(lambda c=c: c.pub("t.a", reply="in") or b"503" in c.flush(), "no interest left")
