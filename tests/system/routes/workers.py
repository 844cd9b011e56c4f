#!/usr/bin/env python3
"""Routes on several workers (docs/internals/ownership.md).  The test is the other server, with a pool of routes."""

import json
import select
from concurrent.futures import ThreadPoolExecutor

from harness import LONG, becomes, equal, gateways, main, test, true, wait_until
from harness.installation import restart_front
from harness.operate import reload
from harness.topology import ALONE, login, peer, route_socket
from harness.web import page

POOL = 3
SLOT_OF_A = 0
ROUNDS = 200
CROWD = 1500  # subscriptions; they take a worker two turns, and fit into one TCP segment on loopback
SLOW_HASH = "$2a$12$abcdefghijklmnopqrstuuvPWI06hgDIy/aLSdSG6kQenhrAvjIee"  # of p
ACCOUNTS = """accounts {
	A { users: [{user: A, password: p}], imports: [{service: {account: S, subject: ask}}, {stream: {account: S, subject: done}}] }
	S { users: [{user: S, password: p}], exports: [{service: ask}, {stream: done}] }
}
system_account: S
"""


def case(config=ALONE + ACCOUNTS, workers=8):
	return test(config=config, workers=(workers,), http=True, natsd_only=True)


def join(server, system="S"):
	"""The pool, and the system account's route."""
	pool = [peer(server, route_pool_size=POOL, route_pool_idx=i) for i in range(POOL)]
	return pool, peer(server, route_pool_size=POOL, route_account=system)


def arrived(route):
	"""What can be read without waiting."""
	got, route.buffer = bytes(route.buffer), bytearray()
	while select.select([route.socket], [], [], 0)[0] and (more := route.socket.recv(1 << 20)):
		got += more
	return got


@case()
def a_reply_is_parsed_behind_the_subscriptions_before_it(server):
	"""As when a stream was created on the other server."""
	pool, system = join(server)
	route, c = pool[SLOT_OF_A], login(server)
	c.sub("done")
	c.flush()
	for i in range(ROUNDS):
		route.send("".join(f"RS+ A s.{i}.{n}\r\n" for n in range(CROWD)) + f"RS+ A stream.{i}\r\n")
		system.send("RMSG done 0\r\n\r\n")
		c.msg()
		c.send(f"PUB stream.{i} 0\r\n\r\nPUB s.0.0 0\r\n\r\n")
		true(b"RMSG A stream.%d " % i in route.until(b"RMSG A s.0.0 "), "the message that follows the reply")


@case(ALONE + ACCOUNTS + "ping_max: 100")
def both_orders_hold_through_restarts_of_the_front(server):
	"""The long form can take over a minute, in which the test answers no PING on the idle routes."""
	pool, system = join(server)
	system.send("RS+ ask\r\n")
	system.flush()
	route, c, i = pool[SLOT_OF_A], login(server), 0
	c.sub("done")
	c.flush()
	with ThreadPoolExecutor(1) as threads:
		replies = threads.submit(lambda: [restart_front(server) for _ in range(60 if LONG else 6)])
		while not replies.done():
			route.send("RS+ A s\r\nRS- A s\r\n" * CROWD + f"RS+ A s\r\nRS+ A stream.{i}\r\n")
			system.send("RMSG done 0\r\n\r\n")
			c.msg()
			c.send(f"PUB stream.{i} 0\r\n\r\nPUB s 0\r\n\r\n")
			true(b"RMSG A stream.%d " % i in route.until(b"RMSG A s "), "the message that follows the reply")
			c.send(f"SUB inbox.{i} i{i}\r\nPUB ask 0\r\n\r\n")
			system.until(b"HMSG ask ")
			true(b"RS+ A inbox.%d\r\n" % i in arrived(route), "the subscription before the request")
			i += 1
	equal(set(replies.result()), {f"kept 1 client connection and {POOL + 1} connections to other servers"})


@case()
def a_request_is_written_behind_the_subscriptions_before_it(server):
	pool, system = join(server)
	system.send("RS+ ask\r\n")
	system.flush()
	route, c = pool[SLOT_OF_A], login(server)
	for i in range(ROUNDS):
		c.send("".join(f"SUB s.{i}.{n} {i}.{n}\r\n" for n in range(100)) + "PUB ask 0\r\n\r\n")
		system.until(b"HMSG ask ")
		true(b"RS+ A s.%d.99\r\n" % i in arrived(route), "the last subscription before the request")


@case()
def both_directions_keep_their_order_through_many_fences(server):
	"""Raft's messages are among them, and so are bodies that are shared instead of copied."""
	_, system = join(server)
	sent = [("$NRG.x" if n % 3 else "x", b"%d" % n + b" " * (20000 if n % 50 == 0 else 0)) for n in range(3000)]
	system.send("RS+ x\r\nRS+ $NRG.x\r\n")
	system.flush()
	c, receiver = login(server, "S"), login(server, "S")
	receiver.sub("x")
	receiver.flush()
	plain = [payload for subject, payload in sent if subject == "x"]
	for subject, payload in sent:
		system.send(b"RMSG %s %d\r\n%s\r\n" % (subject.encode(), len(payload), payload))
	equal([m.payload for m in receiver.msgs(len(plain))], plain)
	for payload in plain:
		c.pub("x", payload)
	for payload in plain:
		system.until(b"RMSG x %d\r\n" % len(payload))
		equal(system.bytes(len(payload)), payload)


@case(workers=4)
def a_fence_does_not_wait_for_a_backlog_of_messages(server):
	"""Raft would wait too.  The large group makes them take many turns, and four workers begin on one thread."""
	pool, system = join(server)
	c = login(server)
	c.send("".join(f"SUB f q {n}\r\n" for n in range(1, 4001)) + "SUB done 0\r\n")
	c.flush()

	def is_overtaken():
		pool[SLOT_OF_A].send("RMSG A f | q 0\r\n\r\n" * CROWD)
		system.send("RMSG done 0\r\n\r\n")
		return c.msgs(CROWD + 1)[-1].subject == "f"
	wait_until(is_overtaken, "a message of the system account ahead of the backlog")


@case()
def the_end_of_a_route_lifts_the_fence(server):
	pool, system = join(server)
	c = login(server, "S")
	c.sub("x")
	c.flush()
	for route in pool:
		route.send("".join(f"RS+ A s.{n}\r\n" for n in range(CROWD)))
		system.send("RMSG x 0\r\n\r\n")
		route.close()
		c.msg()
	becomes(lambda: page(server, "routez")["num_routes"], 1)


@case()
def routez_has_the_routes_of_all_workers(server):
	pool, _ = join(server)
	for n, route in enumerate(pool):
		route.send(f"RS+ A to.{n}\r\n" + "RMSG A nobody 0\r\n\r\n" * n)
		route.send("INFO " + json.dumps({"server_id": "x", "export": {"deny": [f"secret.{n}"]}}) + "\r\n")
		route.flush()
	routes = page(server, "routez?subs=1")["routes"]
	equal([(r["in_msgs"], r["subscriptions_list"], r["export"]["deny"]) for r in routes[:POOL]],
	      [(n, [f"to.{n}"], [f"secret.{n}"]) for n in range(POOL)])
	equal((len(routes), page(server, "varz")["remotes"]), (POOL + 1, 1))


@case(ALONE.replace(" }", ", accounts: [A] }") + ACCOUNTS)
def a_dedicated_route_replaces_the_subscriptions_of_the_pool(server):
	pool, _ = join(server)
	pool[1].send("RS+ A x\r\n")
	pool[1].flush()
	dedicated, c = peer(server, route_pool_size=POOL, route_account="A"), login(server)
	dedicated.send("RS+ x\r\n")
	dedicated.flush()
	c.pub("x")
	c.flush()
	equal([b"RMSG" in route.flush() for route in (dedicated, pool[1])], [True, False])


@case()
def a_reload_reaches_the_routes_of_all_workers(server):
	pool, _ = join(server)
	for route in pool:
		route.send("RS+ A secret\r\nRS+ A open\r\n")
		route.flush()
	reload(server, ALONE.replace(" }", ', permissions { export { deny: secret } } }') + ACCOUNTS)
	for route in pool:
		route.until(b'"deny":["secret"]')
	becomes(lambda: [r["subscriptions_list"] for r in page(server, "routez?subs=1")["routes"][:POOL]], [["open"]] * POOL)


@case(ALONE + gateways.config("c"))
def a_reply_follows_the_prefix_of_its_request(server):
	"""The request has come through another server's gateway, and the reply leaves through ours."""
	pool, _ = join(server, "$SYS")
	_, out = gateways.both_ways(server)
	prefix, c = gateways.reply_prefix("B", "id-B"), gateways.login(server)
	c.sub("ask")
	c.flush()
	for n, route in enumerate(pool):
		route.send(f"RMSG $G ask {prefix}inbox.{n} 0\r\n\r\n")
		c.pub(c.msg().reply)
		out.until(f"RMSG $G {prefix}inbox.{n} 0\r\n".encode())


@case()
def any_worker_takes_the_report_of_another_server(server):
	"""A server without a route for the system account sends it through the pool."""
	pool = [peer(server, route_pool_size=POOL, route_pool_idx=i) for i in range(POOL)]
	c = login(server, "S")
	c.sub("inbox")
	for i in range(ROUNDS):
		for n, route in enumerate(pool):
			report = json.dumps({"server": {"id": f"s{n}.{i}", "name": f"s{n}.{i}", "seq": 1}})
			route.send(f"RMSG S $SYS.SERVER.s.STATSZ {len(report)}\r\n{report}\r\n")
	for route in pool:
		route.flush()

	def active_servers():
		c.pub("$SYS.REQ.SERVER.PING", reply="inbox")
		return json.loads(c.msg().payload)["statsz"]["active_servers"]
	becomes(active_servers, 1 + POOL * ROUNDS)


def with_password(hashed):
	return ALONE.replace(" }", f', authorization {{ user: r, password: "{hashed}" }} }}')


@case(with_password(SLOW_HASH))
def a_reload_during_the_login_revokes_the_password(server):
	"""The check against the old hash ends first, and must not let the route move away from the other."""
	route = route_socket(server)
	route.send('CONNECT {"cluster":"c","user":"r","pass":"p"}\r\nINFO {"server_id":"x","route_pool_size":3}\r\n')
	reload(server, with_password(SLOW_HASH[:-5] + "....."))
	route.until(b"Authorization Violation", 60)  # two slow hashes, perhaps on a busy machine


@case()
def a_restart_of_the_front_counts_each_route_once(server):
	(pool, system), c = join(server), login(server)
	c.flush()
	equal(restart_front(server, "reset-front"), f"closed 1 client connection and {POOL + 1} connections to other servers")
	for connection in (c, system, *pool):
		connection.until_eof()


main()
