#!/usr/bin/env python3
"""Routes.  The mixed cases need a nats-server, named by $NATSD_PEER or found in $PATH."""

import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import types
import urllib.request
from collections import Counter

from natsd import Server, Skip, equal, main, seconds, test, true, wait_until
from wire import HEADERS, Client, parse_msgs
from wire_ws import WsClient

WORKERS = (1, 8)
ACCOUNTS = """accounts { A { users: [{user: A, password: p}] }, B { users: [{user: B, password: p}] }
	S { users: [{user: S, password: p}] } }
system_account: S
"""
LOGIN = 'authorization { user: Route, password: "p@ss" }'
ALONE = 'cluster { name: c, listen: "127.0.0.1:-1" }\n'
numbers = itertools.count()


def nats_server():
	binary = os.environ.get("NATSD_PEER") or shutil.which("nats-server")
	if not binary:
		raise Skip("no nats-server")
	return binary


def route_port(server):
	ports = json.loads(pathlib.Path(server.ports_path).read_text())
	return int(ports["cluster"][0].rsplit(":", 1)[1])


def page(server, path):
	with urllib.request.urlopen(f"http://127.0.0.1:{server.http}/{path}", timeout=seconds(10)) as reply:
		return json.load(reply)


def remotes(server):
	return {route["remote_id"] for route in page(server, "routez")["routes"]}


def config(seeds=(), host="127.0.0.1"):
	urls = json.dumps([f"nats://Route:p%40ss@{host}:{route_port(seed)}" for seed in seeds])
	return ACCOUNTS + f'cluster {{ name: c, listen: "127.0.0.1:-1", routes: {urls}, {LOGIN} }}\n'


def reload(server, text, outcome="Reloaded server configuration"):
	count = server.log().count(outcome)
	server.configure(text)
	server.signal(signal.SIGHUP)
	server.wait_log(outcome, count=count + 1)


def login(server, user="A"):
	return Client(server, {**HEADERS, "user": user, "pass": "p"})


class Cluster(contextlib.ExitStack):
	def __init__(self):
		super().__init__()
		self.servers = []

	def add(self, seeds=(), workers=2, binary=None):
		server = self.enter_context(Server(config(seeds), workers, http=True, binary=binary))
		self.servers.append(server)
		return server

	def settle(self, users="A"):
		"""Until all that was subscribed and published so far has crossed every route."""
		wait_until(lambda: all(len(remotes(s)) == len(self.servers) - 1 for s in self.servers),
		           "a full mesh", 20, every=0.02)
		for user in users:
			self.exchange_marks([login(server, user) for server in self.servers])

	@staticmethod
	def exchange_marks(clients):
		subject, seen = f"mark.{next(numbers)}", set()
		for c in clients:
			c.sub(subject)

		def complete():
			for i, c in enumerate(clients):
				c.pub(subject, b"%d" % i)
				seen.update((i, msg.payload) for msg in parse_msgs(c.flush()))
			return len(seen) == len(clients) ** 2
		wait_until(complete, "marks from all servers", 20, every=0.01)
		for c in clients:
			c.close()


def route_socket(server):
	return Client(types.SimpleNamespace(port=route_port(server)))


def peer(server, name="x", **info):
	"""A registered route whose other end is the test."""
	r = route_socket(server)
	text = json.dumps({"server_id": name, "server_name": name, "headers": True, **info})
	r.send('CONNECT {"cluster":"c"}\r\nINFO ' + text + "\r\n")
	r.first = r.flush()
	return r


def on_the_wire(**options):
	return test(natsd_only=True, **{"config": ALONE, "workers": WORKERS, "http": True, **options})


# ---- one server, and the test as the other ----

@on_the_wire()
def interest_is_counted(server):
	a, b = Client(server, HEADERS), Client(server, HEADERS)
	a.send("SUB foo 1\r\nSUB job q 2\r\n")
	a.flush()
	r = peer(server)
	equal(sorted(line for line in r.first.splitlines() if b" $G " in line),
	      [b"RS+ $G foo", b"RS+ $G job q 1"])
	b.send("SUB foo 1\r\nSUB job q 2\r\n")
	r.expect("RS+ $G job q 2\r\n")
	a.close()
	r.expect("RS+ $G job q 1\r\n")
	b.send("UNSUB 1\r\nUNSUB 2\r\n")
	r.expect("RS- $G foo\r\nRS- $G job q\r\n")


@on_the_wire()
def a_message_crosses_once(server):
	r = peer(server)
	r.send("RS+ $G a.*\r\nRS+ $G a.b\r\nRS+ $G a.b q 3\r\nRS+ unknown a.b\r\n")
	r.flush()
	for i, c in enumerate([Client(server, HEADERS) for _ in range(3)]):
		c.send(f"SUB in{i} 1\r\nPUB a.b in{i} 2\r\nhi\r\nPUB a.b 0\r\n\r\nPUB other 0\r\n\r\n"
		       "HPUB a.c 12 13\r\nNATS/1.0\r\n\r\nx\r\nUNSUB 1 5\r\n")
		r.expect(f"RS+ $G in{i}\r\nRMSG $G a.b + in{i} q 2\r\nhi\r\nRMSG $G a.b | q 0\r\n\r\n"
		         "HMSG $G a.c 12 13\r\nNATS/1.0\r\n\r\nx\r\n")
	(route,) = page(server, "routez")["routes"]
	equal((route["remote_id"], route["out_msgs"], route["subscriptions"]), ("x", 9, 3))


@on_the_wire()
def routed_messages_stay_here(server):
	c = Client(server, HEADERS)
	c.send("SUB a 1\r\nSUB b q 2\r\nSUB b other 3\r\n")
	c.flush()
	r, second = peer(server), peer(server, "y")
	second.send("RS+ $G >\r\nRS+ $G b q 100\r\n")
	second.flush()
	text = b"RMSG $G b 1\r\n0\r\nRMSG $G b + r none q 1\r\n1\r\nhmsg\t$G  a r 12 12\nNATS/1.0\r\n\r\n\r\n"
	for at in range(1, len(text)):
		r.send_split(text, at)
		c.expect("MSG b 2 r 1\r\n1\r\nHMSG a 1 r 12 12\r\nNATS/1.0\r\n\r\n\r\n")
	r.send("RMSG $G a $JS.ACK.s.c.1.2.3.4.5@orders 0\r\n\r\n")
	c.expect("MSG orders 1 $JS.ACK.s.c.1.2.3.4.5 0\r\n\r\n")
	equal(second.flush(), b"")


@on_the_wire()
def a_vanished_member_is_replaced(server):
	r, second = peer(server), peer(server, "y")
	second.send("RS+ $G b q 1\r\n")
	second.flush()
	r.send("RMSG $G b | q 0\r\n\r\n")
	second.expect("RMSG $G b | q 0\r\n\r\n")


@on_the_wire()
def queue_weights(server):
	r, c = peer(server), Client(server, HEADERS)
	r.send("RS+ $G job q 1\r\nRS+ $G job q 9\r\n")
	r.flush()
	c.send("SUB job q 1\r\n" + "PUB job 0\r\n\r\n" * 2000)
	here = len(parse_msgs(c.flush()))
	true(100 < here < 320, f"{here} of 2000 stayed here")
	equal(r.flush().count(b"RMSG"), 2000 - here)


@on_the_wire(config=ALONE.replace(" }", ", authorization { user: u, password: p, timeout: 1 } }"),
             workers=(1,))
def refused_routes(server):
	good = 'CONNECT {"user":"u","pass":"p","cluster":"c"}\r\n'
	for text, error in [('INFO {"server_id":"x"}\r\n', "Authorization Violation"),
	                    ("RMSG $G a 0\r\n\r\n", "Authorization Violation"),
	                    ('CONNECT {"cluster":"c"}\r\n', "Authorization Violation"),
	                    (good.replace('"p"', '"q"'), "Authorization Violation"),
	                    (good.replace("{", '{"lang":"go",'), "attempted to connect to route port"),
	                    (good.replace('"c"', '"d"'), 'Rejecting connection, cluster name "d" does not match "c"'),
	                    (good + "PUB a 0\r\n\r\n", "Unknown Protocol Operation"),
	                    ("", "Authentication Timeout")]:
		r = route_socket(server)
		r.send(text)
		r.expect_err(error)
		r.expect_eof()


@on_the_wire()
def garbage_costs_one_route(server):
	c = Client(server, HEADERS)
	for line in ["RS+ $G", "RS+ $G a q", "RS- $G a q 1", "RS+ $G a q 1 2", "RS+ ", "RMSG ", "RMSG 0\r\n",
	             "RMSG $G a", "RMSG $G a b c 0\r\n", "HMSG $G a 5 4", "HMSG 1", "RMSG $G a 999999999",
	             "RMSG $G a 1\r\nxx", "INFO {", "RS+ $G " + "a" * 70000]:
		r = peer(server)
		r.send(f"RS+ $G svc\r\n{line}\r\n")
		r.until_eof()
	chance = random.Random(1)
	for i in range(200):
		text = bytearray(b"RS+ $G a q 2\r\nHMSG $G a + r q 12 13\r\nNATS/1.0\r\n\r\nx\r\nRS- $G a q\r\n")
		for _ in range(2):
			text[chance.randrange(len(text))] = chance.choice(b" \t\r\n\0019|+.>\0")
		with peer(server, f"n{i}") as r:
			r.send(bytes(text))
	wait_until(lambda: not remotes(server), "no routes")
	c.send("SUB in 1\r\nPUB svc in 0\r\n\r\nRMSG $G in 0\r\n\r\n")
	true(b"503" in c.msg().header, "the interest went with the route")
	c.expect_err("Unknown Protocol Operation")


@on_the_wire(workers=(1,))
def a_client_cannot_break_a_route(server):
	r, c = peer(server), Client(server, HEADERS)
	r.send("RS+ $G t.>\r\n")
	r.flush()
	for destination in (b"t." + b"x" * 70000, b"t.a b c", b"t.a\tb", b"t.a\nb"):
		c.hpub("a", b"NATS/1.0\r\nNats-Trace-Dest: %s\r\n\r\n" % destination)
		c.flush()
	equal(r.flush(), b"")


@on_the_wire(config=ALONE + 'websocket { listen: "127.0.0.1:-1", no_tls: true, advertise: "ws.test:80" }\n',
             workers=(1,))
def websocket_urls(server):
	with peer(server, connect_urls=["127.0.0.1:1"], ws_connect_urls=["127.0.0.1:2"]) as r:
		equal(r.info["ws_connect_urls"], ["ws.test:80"])
		equal(WsClient(server).info["connect_urls"], ["ws.test:80", "127.0.0.1:2"])


@on_the_wire(config=ALONE + 'write_deadline: "300ms"\nmax_pending: 4MB\n')
def a_route_that_does_not_read(server):
	r, c = peer(server), Client(server, HEADERS)
	r.send("RS+ $G a\r\n")
	r.flush()
	wait_until(lambda: c.pub("a", bytes(500000)) or not remotes(server), "the end of the route", 30)
	true(page(server, "varz")["slow_consumer_stats"]["routes"], "counted as slow")
	equal(c.flush(), b"")


@on_the_wire(config=ALONE.replace(" }", ', ping_interval: "50ms" }'), workers=(1,))
def a_silent_route_is_stale(server):
	with peer(server):
		server.wait_log("Router connection closed: Stale Connection - Remote: x")


@on_the_wire(config=ALONE + "max_connections: 1\n")
def clients_learn_of_servers(server):
	c, own = Client(server, {**HEADERS, "protocol": 1}), f"127.0.0.1:{server.port}"
	c.flush()
	c.flush()
	r = peer(server, connect_urls=["127.0.0.1:1"])
	equal(json.loads(c.line()[5:])["connect_urls"], [own, "127.0.0.1:1"])
	r.send('INFO {"server_id":"x","ldm":true,"connect_urls":["127.0.0.1:1"]}\r\n')
	equal(json.loads(c.line()[5:])["connect_urls"], [own])
	equal(page(server, "connz")["total"], 1)
	server.signal(signal.SIGUSR2)
	r.until(b'"ldm":true')
	true("connect_urls" not in json.loads(c.line()[5:]), "a lame duck does not name itself")


@test(server=False, natsd_only=True)
def mistakes_are_refused():
	for inside, text in [("name: _", "reserved"), ("pool_size: -1, accounts: [A]", "pool_size"),
	                     ("compression: zip", "compression mode"), ("accounts: [A, A]", "duplicate"),
	                     ('compression { mode: s2_auto, rtts: ["2s", "1s"] }', "ascending"),
	                     ('permissions { import: "a..b" }', "valid subject"),
	                     ("authorization { token: t }", "token"),
	                     ('routes: ["nats://u:secret@h"]', "host:port")]:
		server = Server(f"cluster {{ name: c, port: -1\n{inside}\n}}\n", start=False)
		done = subprocess.run(server.command(), capture_output=True, text=True, timeout=seconds(10), check=False)
		server.cleanup()
		true(done.returncode != 0 and text in done.stderr and "secret" not in done.stderr, done.stderr)


# ---- several servers ----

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


def check_topologies(binaries):
	for seed in range(int(os.environ.get("NATSD_TOPOLOGIES", "2"))):
		chance = random.Random(seed)
		with Cluster() as cluster:
			for i in range(chance.randint(3, 5)):
				cluster.add(chance.sample(cluster.servers, min(i, 1)), chance.choice([1, 2, 8]),
				            binaries[(seed + i) % len(binaries)])
				cluster.settle()
			check_traffic(cluster, chance)


@test(server=False)
def topologies():
	check_topologies([None])


@test(server=False, natsd_only=True)
def mixed_topologies():
	check_topologies([None, nats_server()])


@test(server=False, natsd_only=True)
def mixed_replacement():
	"""Three nats-servers are replaced one by one, and back."""
	with Cluster() as cluster:
		for binary in [nats_server()] * 3 + [None] * 3 + [nats_server()] * 3:
			if len(cluster.servers) == 3:
				cluster.servers.pop(0).stop()
			cluster.add(cluster.servers[:1], binary=binary)
			cluster.settle("S")
			check_traffic(cluster, random.Random(next(numbers)))
			check_ping(cluster)


def check_ping(cluster):
	for server in cluster.servers:
		with login(server, "S") as c:
			inbox = f"in.{next(numbers)}"
			c.sub(inbox)
			c.pub("$SYS.REQ.SERVER.PING", b'{"cluster":"c"}', inbox)
			answers = {json.loads(msg.payload)["server"]["id"] for msg in c.msgs(len(cluster.servers))}
			equal(len(answers), len(cluster.servers))


@test(server=False, natsd_only=True)
def routes_return_after_a_kill():
	with Cluster() as cluster:
		for _ in range(3):
			cluster.add(cluster.servers[:1])
			cluster.settle()
		for server in cluster.servers:
			server.tolerant = True
			front = server.role("front")
			os.kill(front, signal.SIGKILL)
			server.role("front", other_than=front)
			cluster.settle("AS")
		check_ping(cluster)


@test(server=False, natsd_only=True)
def reload_adds_and_removes():
	with Cluster() as cluster:
		a, b = cluster.add(), cluster.add()
		for server in (a, b):
			reload(server, config([a, b], host="localhost"))
		cluster.settle()
		equal([page(server, "varz")["remotes"] for server in (a, b)], [1, 1])
		reload(a, config().replace(":-1", ":1"), "config reload not supported for cluster port")
		for server in (a, b):
			reload(server, config())
		wait_until(lambda: not remotes(a) and not remotes(b), "no routes")
		true("ss@" not in a.log() and "p@ss" not in a.log(), "no password in the log")


main()
