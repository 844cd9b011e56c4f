#!/usr/bin/env python3
"""Routes: the protocol, with the test as the other server, and random topologies."""

import contextlib
import json
import os
import random
import select
import signal
import socket
import struct
import subprocess
import threading
import time

from harness import Server, becomes, equal, main, seconds, test, true, wait_until
from harness.operate import reload
from harness.topology import (
	ACCOUNTS,
	ALONE,
	Cluster,
	check_traffic,
	config,
	login,
	nats_server,
	numbers,
	peer,
	remotes,
	route_socket,
)
from harness.web import page
from harness.wire import HEADERS, Accepted, Client, parse_msgs
from harness.wire_ws import WsClient

WORKERS = (1, 8)
S2_STREAM = b"\xff\x06\0\0S2sTwO"
S2_PING = S2_STREAM + b"\0\x0c\0\0\xab\x90\xcc\x24\x06\x14PING\r\n"
S2_PONG = S2_STREAM + b"\x01\x0a\0\0\xf5\x6f\x1b\xe4PONG\r\n"


def s2_literal(data):
	crc = 0xffffffff
	for byte in data:
		crc ^= byte
		for _ in range(8):
			crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
	crc ^= 0xffffffff
	return S2_STREAM + struct.pack("<II", 1 | len(data) + 4 << 8, (crc >> 15 | crc << 17) + 0xa282ead8 & 0xffffffff) + data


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
	b.send("UNSUB 2\r\n")
	r.expect("RS- $G job q\r\n")
	b.send("UNSUB 1\r\n")
	r.expect("RS- $G foo\r\n")


@on_the_wire(workers=(1,))
def greeting(server):
	r = route_socket(server)
	wanted = {"proto": 3, "lnoc": True, "lnocu": True, "ln": True, "route_pool_size": 3,
	          "compression": "accept", "cluster": "c"}
	equal(({key: r.info[key] for key in wanted}, len(r.info["nonce"])), (wanted, 15))
	r.send(f'CONNECT {{"cluster":"c"}}\r\nINFO {json.dumps(r.info)}\r\n')
	r.expect_eof()
	first, second = peer(server), peer(server, "y", port=1, nonce="n")
	news = json.loads(first.line()[5:])
	equal([news.get(key) for key in ("server_id", "ip", "gossip_mode", "nonce")],
	      ["y", "nats-route://127.0.0.1:1/", 1, None])
	second.send("RS+ $G " + "a" * 65000 + "\r\n")
	equal((second.flush(), first.flush()), (b"", b""))


@on_the_wire()
def accounts_have_their_slots(server):
	c = Client(server, HEADERS)
	c.sub("foo")
	c.flush()
	pool = [peer(server, route_pool_size=2, route_pool_idx=i) for i in range(3)]
	server.wait_log("Route pool sizes differ, using 3 connections")
	equal([r.first for r in pool], [b"", b"", b"RS+ $G foo\r\n"])
	system = peer(server, route_pool_size=3, route_account="$SYS")
	true(b"RS+ $SYS.REQ.SERVER.PING\r\n" in system.first, "no account name on a dedicated route")
	system.send("RS+ in\r\nRMSG $SYS.REQ.SERVER.PING.IDZ in 0\r\n\r\n")
	system.expect("RMSG in ")
	pool[0].send("RMSG $G foo 0\r\n\r\nLMSG E $G foo 0 1\r\nx\r\n")
	equal([m.payload for m in c.msgs(2)], [b"", b"x"])
	(account,) = page(server, "accstatz")["account_statz"]
	equal((account["received"]["msgs"], account["received"]["routes"]), (2, {"msgs": 2, "bytes": 1}))
	pool[2].close()
	becomes(lambda: page(server, "routez")["num_routes"], 3, 10, what="a free slot")
	equal(peer(server, route_pool_size=3, route_pool_idx=2).first, b"RS+ $G foo\r\n")


@on_the_wire()
def leaf_members_come_last(server):
	near, far, c = peer(server, ln=True), peer(server, "y", ln=True), Client(server, HEADERS)
	near.send("RS+ $G job q x\r\n")
	far.send("LS+ E $G job q 1000\r\n")
	far.flush()
	for r in (near, far):
		near.flush()
		c.send("PUB job 0\r\n\r\n" * 20)
		r.expect("RMSG $G job | q 0\r\n\r\n" * 20)
		near.send("RS- $G job q\r\n")
	far.send("LS- E $G job q\r\nRS+ $G other\r\n")
	far.flush()
	equal([r.get("subscriptions_list") for r in page(server, "routez?subs=1")["routes"]], [None, ["other"]])


@on_the_wire(config=ALONE.replace(" }", ', permissions { import: a, export { deny: "x.no" } } }'))
def permissions(server):
	c = Client(server, HEADERS)
	c.send("SUB a 1\r\nSUB b 2\r\n")
	c.flush()
	r = peer(server, export={"deny": ["b"]})
	equal((r.first, r.info["export"]), (b"RS+ $G a\r\n", {"deny": ["x.no"]}))
	r.send("RS+ $G x.*\r\n")
	r.flush()
	c.send("PUB x.no 0\r\n\r\nPUB x.yes 0\r\n\r\n")
	r.expect("RMSG $G x.yes 0\r\n\r\n")
	reload(server, ALONE.replace(" }", ", permissions { import: b, export: y } }"))
	equal(json.loads(r.line()[5:])["import"], {"allow": ["b"]})
	equal({r.line(), r.line()}, {b"RS- $G a", b"RS+ $G b"})
	(route,) = page(server, "routez")["routes"]
	equal((route["subscriptions"], route["export"]), (0, {"deny": ["b"]}))
	r.send('INFO {"server_id":"x"}\r\n')
	r.expect("RS+ $G b\r\n")


@on_the_wire(workers=(1,))
def compressed_bytes(server):
	r = route_socket(server)
	r.send('CONNECT {"cluster":"c"}\r\nINFO {"server_id":"x","compression":"s2_uncompressed"}\r\n')
	r.expect(S2_STREAM)
	r.until(b"}\r\n")
	for at in range(1, len(S2_PING)):
		r.send_split(S2_PING + b"\xfe\1\0\0x", at)
		r.expect(S2_PONG)
	r.send(S2_PING.replace(b"PING", b"PONG"))
	r.expect_eof()
	server.wait_log("crc mismatch")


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
	equal((route["remote_id"], route["out_msgs"], route["subscriptions"]), ("x", 9, 4))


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
	                    (good.replace('"c"', '"_"'), 'Rejecting connection, cluster name "_" is reserved'),
	                    (good + 'INFO {"server_id":"x","route_pool_size":2,"route_pool_idx":3}\r\n',
	                     "Invalid route pool index: 3 - pool size is 2"),
	                    (good + 'INFO {"server_id":"x","route_pool_size":3,"route_account":"$G"}\r\n',
	                     'No route for account "$G"'),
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
	             "RMSG $G a 1\r\nxx", "INFO {", "-ERR 'x'", "LS+ E $G", "LMSG E $G a 0\r\n",
	             "RS+ $G " + "a" * 70000]:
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
	equal(page(server, "varz")["connect_urls"], [own, "127.0.0.1:1"])
	r.send('INFO {"server_id":"x","ldm":true,"connect_urls":["127.0.0.1:1"]}\r\n')
	equal(json.loads(c.line()[5:])["connect_urls"], [own])
	equal(page(server, "connz")["total"], 1)
	server.signal(signal.SIGUSR2)
	r.until(b'"ldm":true')
	true("connect_urls" not in json.loads(c.line()[5:]), "a lame duck does not name itself")
	server.signal(signal.SIGINT)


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


def dialled(listener):
	"""The next route that the server dials, after its CONNECT."""
	r = Accepted(listener.accept()[0])
	r.until(b"}\r\n")
	return r


@contextlib.contextmanager
def dialling(inside):
	with socket.create_server(("127.0.0.1", 0)) as listener:
		listener.settimeout(seconds(10))
		block = ALONE.replace(" }", f', routes: ["nats://127.0.0.1:{listener.getsockname()[1]}"], {inside} }}')
		with Server(block + "no_sys_acc: true", 1):
			yield listener


@test(server=False)
def the_pool_grows_after_a_pong():
	with dialling("pool_size: 2") as listener:
		refused = dialled(listener)
		began = time.monotonic()
		refused.send("-ERR 'Authorization Violation'\r\n")
		first = dialled(listener)
		true(time.monotonic() - began > 0.85, "a pause after the refusal")
		first.send('INFO {"server_id":"x","cluster":"c","route_pool_size":2}\r\n')
		first.read_info()
		first.expect("PING\r\n")
		equal(select.select([listener], [], [], 0.15)[0], [])
		first.send("PONG\r\n")
		dialled(listener)


@test(server=False)
def unfinished_compression():
	with dialling('pool_size: -1, compression: s2_fast, ping_interval: "100ms"') as listener:
		r = dialled(listener)
		r.send('INFO {"server_id":"x","cluster":"c","compression":"accept"}\r\n')
		r.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
		r.close()
		equal(dialled(listener).until_eof(), b"-ERR 'Stale Connection'\r\n")


@test(config=ALONE, http=True, workers=(1,))
def compression_modes(server):
	modes = ("off", "accept", "s2_fast", "s2_better", "s2_best")
	for own in modes:
		reload(server, ALONE.replace(" }", f', compression: "{own}" }}'))
		for theirs in modes:
			level = own if own != "accept" else theirs
			level = "off" if "off" in (own, theirs) or level == "accept" else level
			line = f'INFO {{"server_id":"{own}{theirs}","compression":"{theirs}"}}\r\n'.encode()
			with route_socket(server) as r:
				r.send(b'CONNECT {"cluster":"c"}\r\n' + line)
				if level != "off":
					r.expect(S2_STREAM)
					r.send(s2_literal(line))
				becomes(lambda: remotes(server), {own + theirs}, 10, what="the route")
				equal(page(server, "routez")["routes"][0]["compression"], level)


@on_the_wire(workers=(8,))
def a_group_stays_while_another_changes(server):
	r, c = peer(server), Client(server, HEADERS)
	r.send("RS+ $G a stays 1\r\n")
	r.flush()
	for i in range(200):
		c.send("PUB a 0\r\n\r\n" * 20)
		r.send("RS- $G a changes\r\n" if i % 2 else "RS+ $G a changes 1\r\n")
	c.flush()
	equal(r.flush().count(b" stays"), 4000)


# ---- several servers ----

def check_topologies(binaries):
	for seed in range(int(os.environ.get("NATSD_TOPOLOGIES", "1"))):
		print(f"# seed {seed}")
		chance = random.Random(seed)
		with Cluster(relayed=True) as cluster:
			for i in range(chance.randint(2, 7)):
				mode = chance.choice(["off", "accept", "s2_fast", "s2_better", "s2_best", "s2_auto"])
				cluster.add(chance.sample(cluster.servers, min(i, 1)), chance.choice([1, 2, 8]),
				            binaries[(seed + i) % len(binaries)],
				            f"compression: {mode}, pool_size: {chance.choice([-1, 1, 3, 3, 5])}")
				cluster.settle()
			check_traffic(cluster, chance)
			for part in cluster.split(chance.sample(cluster.servers, len(cluster.servers) // 2)):
				check_traffic(part, chance)
			cluster.heal()
			check_traffic(cluster, chance)


@test(server=False)
def topologies():
	check_topologies([None])


@test(server=False, natsd_only=True)
def mixed_topologies():
	check_topologies([None, nats_server()])


@contextlib.contextmanager
def steady_traffic(cluster):
	"""The two newest servers exchange numbered messages meanwhile, and none may be lost or repeated."""
	clients, over, sent = [login(server) for server in cluster.servers[-2:]], threading.Event(), []
	subject = f"steady.{next(numbers)}."
	for i, c in enumerate(clients):
		c.sub(f"{subject}{i}")
		c.flush()
	cluster.settle()

	def publish():
		while not over.wait(0.001):
			sent.append(b"%d" % len(sent))
			for i, c in enumerate(clients):
				c.pub(f"{subject}{1 - i}", sent[-1])
	publisher = threading.Thread(target=publish)
	publisher.start()
	try:
		yield
	finally:
		over.set()
		publisher.join()
	for c in clients:
		equal([msg.payload for msg in c.msgs(len(sent))], sent)


@test(server=False, natsd_only=True)
def mixed_replacement():
	"""Three nats-servers are replaced one by one, and back."""
	with Cluster() as cluster:
		for _ in range(3):
			cluster.add(cluster.servers[:1], binary=nats_server())
			cluster.settle()
		for binary in [None] * 3 + [nats_server()] * 3:
			with steady_traffic(cluster):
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
		true("ss@" not in a.settled_log() and "p@ss" not in a.log(), "no password in the log")


@test(server=False, natsd_only=True)
def an_account_arrives_by_a_rolling_reload():
	more = ACCOUNTS.replace("accounts {", "accounts { NEW { users: [{user: NEW, password: p}] }\n")
	with Cluster() as cluster:
		a = cluster.add()
		b = cluster.add([a])
		cluster.settle()
		reload(a, config(outside=more))
		subscriber = login(a, "NEW")
		subscriber.send("SUB x 1\r\nSUB x q 2\r\n")
		subscriber.flush()
		wait_until(lambda: "x" in [s for r in page(b, "routez?subs=1")["routes"]
		                           for s in r.get("subscriptions_list", [])], "its interest")
		true("NEW" not in page(b, "accountz")["accounts"], "the other server does not have the account")
		reload(b, config([a], outside=more))
		publisher = login(b, "NEW")
		publisher.pub("x")
		equal(sorted(subscriber.msg().sid for _ in range(2)), ["1", "2"])


@on_the_wire(workers=(1,), config=ALONE + "\naccounts { S { users: [{user: S, password: p}] } }\nsystem_account: S")
def api_request_keeps_its_requester(server):
	r, c = peer(server, headers=False), Client(server, HEADERS | {"user": "S", "pass": "p"})
	r.send("RS+ S $JS.API.>\r\nRS+ S end\r\n")
	r.flush()
	for subject in ("$JS.API.ACCOUNT.PURGE.B", "end"):
		c.hpub(subject, b'NATS/1.0\r\nNats-Request-Info: {"acc":"A"}\r\n\r\n', b"", "r")
	true(b"PURGE" not in r.until(b"RMSG S end "), "the request is not sent without its header")


main()
