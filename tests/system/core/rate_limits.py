#!/usr/bin/env python3
"""Rate limits for publishers.  No case needs a quick machine; `tests/bench/run accounts --rows rate` measures."""

import contextlib
import re
import signal
import socket
import struct
import time

from harness import Server, becomes, claims, equal, main, seconds, test, true, wait_until
from harness import mqtt as device
from harness.certs import Authority
from harness.claims import OTHER_USER, USER, A, B, ask
from harness.operate import reload
from harness.web import metrics, page
from harness.wire import HEADERS, Client
from harness.wire_tls import TlsClient
from harness.wire_ws import WsClient, ws_config

BURST = 0.1
ACCOUNTS = """
accounts {
	A { jetstream: on, users: [ { user: alice, password: p }, { user: bob, password: p }, { nkey: KEY } ] }
	SYS { users: [ { user: sys, password: p } ] }
}
system_account: SYS
""".replace("KEY", USER.public)
LONG = "x" * 10000  # takes hours at one byte a second


def limits(*entries, rest=ACCOUNTS):
	return rest + "\nnatsd { rate_limits: [ { " + " }, { ".join(entries) + " } ] }\n"


def client(server, user, kind=Client):
	"""The flush ends the turn that read CONNECT, so no message is charged at a time before it was sent."""
	c = kind(server, dict(HEADERS, user=user, **{"pass": "p"}))
	c.flush()
	return c


def listener(server, subject="n", kind=Client):
	c = client(server, "bob", kind)
	c.sub(subject)
	c.flush()
	return c


def numbered(n, subject=b"n", size=4):
	"""Every second message has headers."""
	header = b"NATS/1.0\r\n\r\n"
	return b"".join(b"HPUB %s %d %d\r\n%s%0*d\r\n" % (subject, len(header), len(header) + size, header, size, i) if i % 2
	                else b"PUB %s %d\r\n%0*d\r\n" % (subject, size, size, i) for i in range(n))


def receives(c, n):
	equal([int(m.payload) for m in c.msgs(n)], list(range(n)))


@contextlib.contextmanager
def no_faster(amount, rate):
	"""amount: of all messages but the last one, which is paid for afterwards."""
	begin = time.monotonic()
	yield
	took = time.monotonic() - begin
	true(took >= amount / rate - BURST, f"{amount} at {rate} a second took only {took:.3f} s")


def limited(server):
	return {c["cid"]: c for c in page(server, "connz?natsd=1")["natsd"].get("rate_limited", ())}


def is_held(server, c):
	return limited(server).get(c.info["client_id"], {}).get("held")


def gets_held(server, c):
	"""Under a limit of one byte a second."""
	c.pub("n", LONG)
	c.pub("n", LONG)
	wait_until(lambda: is_held(server, c), "the connection to be held")
	return c


def fill_buffers(c):
	"""Until the server's window is closed."""
	c.socket.setblocking(False)
	with contextlib.suppress(BlockingIOError):
		while True:
			c.socket.send(b"PONG\r\n" * 10000)


def goes_freely(c):
	c.pub("free", LONG)
	c.pub("free", LONG)
	c.flush()


def metric(server, name, kind, of):
	text = metrics(server)
	return float(re.search(rf'^natsd_rate_limit_{name}{{kind="{kind}",name="{of}"}} (\S+)$', text, re.MULTILINE).group(1))


@test(natsd_only=True, workers=(2,), http=True, config=ws_config() + device.config() + limits("user: alice, msgs: 1000"))
def every_protocol_is_limited(server):
	bob = listener(server)
	for kind in (Client, WsClient):
		with client(server, "alice", kind) as alice, no_faster(299, 1000):
			alice.send(numbered(300))
			receives(bob, 300)
			alice.flush()
	thing = device.Device(server, "thing", user="alice")
	with no_faster(299, 1000):
		for i in range(300):
			thing.offer("n", str(i), qos=i % 2, id=i + 1)
		receives(bob, 300)
	becomes(lambda: metric(server, "held_connections", "user", "alice"), 0, 10, what="nobody to be held")


@test(natsd_only=True, server=False)
def bytes_over_tls():
	cert = Authority().issue("localhost")
	tls = f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}" }}'
	with Server(tls + limits("user: alice, bytes: 500000"), workers=2) as server:
		bob = listener(server, kind=TlsClient)
		with client(server, "alice", TlsClient) as alice, no_faster(199 * 1000, 500000):
			alice.send(numbered(200, size=1000))
			receives(bob, 200)


@test(natsd_only=True, workers=(2, 8), config=limits("account: A, msgs: 2000", "user: alice, msgs: 500"))
def connections_share_their_limits(server):
	for users, each, rate in ((("bob", "bob", "bob", "alice"), 150, 2000), (("alice",) * 4, 40, 500)):
		pairs = [(client(server, user), listener(server, f"n.{rate}.{i}")) for i, user in enumerate(users)]
		with no_faster(4 * each - 1, rate):
			for i, (publisher, _) in enumerate(pairs):
				publisher.send(numbered(each, b"n.%d.%d" % (rate, i)))
			for _, subscriber in pairs:
				receives(subscriber, each)


@test(natsd_only=True, workers=(2,), http=True, config=ACCOUNTS)
def reload_reaches_open_connections(server):
	bob, alice, second = listener(server), client(server, "alice"), client(server, "alice")
	goes_freely(alice)
	reload(server, limits("user: alice, bytes: 1"))
	gets_held(server, alice)
	equal(bob.msg().payload.decode(), LONG, "a message above the burst")
	reload(server, limits("user: alice, bytes: 1", "account: A, msgs: 1000", rest=ACCOUNTS.replace("sys,", "root,")))
	second.pub("n", "second")
	wait_until(lambda: is_held(server, second) and is_held(server, alice), "the old debt to hold both")
	goes_freely(bob)
	bob.silent()
	becomes(lambda: metric(server, "held_connections", "user", "alice"), 2, 10, what="both to be counted")
	true(metric(server, "held_seconds_total", "user", "alice") > 0, "the time until the reload is counted")
	reload(server, limits("user: alice, bytes: 1MB"))
	equal(sorted(m.payload.decode() for m in bob.msgs(2)), ["second", LONG])
	reload(server, limits("account: A, bytes: 1"))
	gets_held(server, alice)
	reload(server, ACCOUNTS)
	bob.msgs(2)
	goes_freely(alice)
	equal(limited(server), {})


@test(natsd_only=True, workers=(2,), http=True,
      config='ping_interval: "400ms", ping_max: 2\n' + device.config() + limits("user: alice, bytes: 1"))
def nobody_is_disconnected(server):
	thing = device.Device(server, "thing", user="alice", keep_alive=1)
	thing.offer("m", LONG)
	thing.offer("m", LONG)
	alice = client(server, "alice")
	alice.sub("news")
	gets_held(server, alice)
	fill_buffers(alice)
	alice.auto_pong = False
	becomes(lambda: [c["held_ns"] > 1.7e9 for c in limited(server).values()], [True, True], 10, every=0.05,
	        what="both to outlast their deadlines")
	thing.take(device.PINGRESP)
	client(server, "bob").pub("news", "still here")
	alice.until(b"MSG news 1 10\r\nstill here\r\n")


@test(natsd_only=True, workers=(2,), http=True, config=limits("user: alice, msgs: 1000"))
def closed_client_loses_nothing(server):
	bob = listener(server)
	for subscribes in (False, True):  # a delivery to the closed socket fails
		with client(server, "alice") as alice:
			if subscribes:
				alice.sub("n")
			alice.send(numbered(300, size=250))
			alice.wait_taken()
		receives(bob, 300)
		wait_until(lambda: not limited(server), "the connection to go")


@test(config=limits("user: alice, bytes: 1"), http=True, natsd_only=True)
def client_that_was_held_while_slow_is_read_to_the_end(server):
	"""Its socket goes from writing to waiting to reading, and the last input takes several reads.  Under kqueue a filter
	keeps its mode through such changes."""
	with client(server, "alice") as slow, client(server, "bob") as other:
		slow.sub("in")
		slow.flush()
		gets_held(server, slow)
		for _ in range(12):
			other.pub("in", bytes(1000000))
		other.flush()
		slow.msgs(12)
		reload(server, ACCOUNTS)
		for _ in range(5):
			slow.send(b"PUB a 500000\r\n" + bytes(500000) + b"\r\nPING\r\n")
			slow.until(b"PONG\r\n")


def members(server, subject):
	return sum(s["subject"] == subject for s in page(server, "subsz?subs=1").get("subscriptions_list", ()))


@test(natsd_only=True, workers=(2,), http=True, config=limits("user: alice, bytes: 1"))
def closed_client_leaves_its_queue_group(server):
	bob = client(server, "bob")
	bob.sub("jobs", "workers")
	bob.flush()
	for resets in (False, True):
		alice = client(server, "alice")
		alice.sub("jobs", "workers")
		gets_held(server, alice).sub("jobs", "workers")
		alice.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
		alice.close()
		becomes(lambda: members(server, "jobs"), 1, 10, what="the member to leave")
		bob.send(numbered(20, b"jobs"))
		receives(bob, 20)
	rest = listener(server)
	reload(server, ACCOUNTS)
	rest.msgs(3)
	becomes(lambda: page(server, "connz")["total"], 2, 10, what="their input to end")


@test(natsd_only=True, server=False)
def held_member_is_chosen_last():
	"""Its close waits behind the data that it could not send.  A server with links chooses in another way."""
	for rest in (ACCOUNTS, ACCOUNTS + 'leafnodes { listen: "127.0.0.1:-1" }'):
		with Server(limits("user: alice, bytes: 1", rest=rest), workers=2, http=True) as server:
			gone, alice, bob = client(server, "alice"), client(server, "alice"), client(server, "bob")
			for c, subject in ((gone, "jobs"), (alice, "chores"), (bob, "jobs")):
				c.sub(subject, "workers")
				c.flush()
			fill_buffers(gets_held(server, gone))
			gone.close()
			gets_held(server, alice)
			bob.send(numbered(40, b"jobs") + numbered(3, b"chores"))
			receives(bob, 40)
			receives(alice, 3)
			bob.sub("chores", "workers")
			reload(server, rest)
			alice.flush()
			bob.send(numbered(40, b"chores"))
			equal(alice.msg().subject, "chores")


@test(natsd_only=True, workers=(2,), http=True, config=device.config() + limits("user: alice, bytes: 1"))
def closed_device_leaves_its_shared_subscription(server):
	first = device.Device(server, "first", user="alice").subscribe("$share/g/jobs", 1)
	second = device.Device(server, "second", user="bob")
	second.publish("jobs", "begun", 1)
	first.message()
	second.subscribe("$share/g/jobs", 1)
	first.offer("m", LONG)
	first.offer("m", LONG)
	wait_until(lambda: page(server, "connz?natsd=1")["natsd"]["num_held"], "the device to be held")
	first.link.close()
	second.expect("jobs", "begun")
	sender = device.Device(server, "sender", user="bob")
	for n in range(20):
		sender.publish("jobs", str(n), n % 2)
		second.expect("jobs", str(n))


FEW = "max_connections: 3\n" + ACCOUNTS.replace("jetstream: on,", "limits { max_connections: 2 },")


@test(natsd_only=True, workers=(2,), http=True, config=limits("user: alice, bytes: 1", rest=FEW))
def closed_clients_use_up_no_connection_limit(server):
	def counted():
		return page(server, "accountz?acc=A")["account_detail"]["client_connections"]
	bob = listener(server)
	for _ in range(5):
		gets_held(server, client(server, "alice")).close()
		becomes(counted, 1, 10, what="it to count no more")
	others = [client(server, "bob"), client(server, "sys")]
	reload(server, limits("user: alice, bytes: 1", rest=FEW.replace("sys, password: p", "sys, password: p }, { user: x")))
	equal([counted(), len(limited(server))], [2, 5])
	for c in others:
		c.flush()
	reload(server, FEW)
	bob.msgs(10)


@test(natsd_only=True, workers=(2,), http=True, config=limits("user: alice, bytes: 1"))
def closed_clients_of_an_account_are_bounded(server):
	gets_held(server, client(server, "alice"))
	for _ in range(1030):
		with Client(server, {"verbose": False, "user": "alice", "pass": "p"}) as alice:
			alice.pub("n", "x")
	server.wait_log("Discarding the unread input of a closed connection")
	wait_until(lambda: page(server, "varz")["connections"] < 1031 and page(server, "connz?limit=1")["total"] <= 1026,
	           "the surplus to be closed")


@test(natsd_only=True, workers=(2,), http=True, config=limits("account: A, bytes: 100000", "user: alice, bytes: 1"))
def limited_user_does_not_stall_its_account(server):
	"""Their messages would take the account's limit a minute."""
	importers = [client(server, "alice") for _ in range(12)]
	gets_held(server, importers[0])
	for c in importers[1:]:
		c.pub("n", LONG * 60)
	becomes(lambda: metric(server, "held_connections", "user", "alice"), 12, 10, what="all to be held")
	goes_freely(client(server, "bob"))


@test(natsd_only=True, workers=(2,), http=True, config=limits("user: alice, bytes: 1"))
def held_client_can_be_ended(server):
	kicked, stopped = (gets_held(server, client(server, "alice")) for _ in range(2))
	ask(client(server, "sys"), f"$SYS.REQ.SERVER.{kicked.info['server_id']}.KICK", {"cid": kicked.info["client_id"]})
	kicked.until_eof()
	becomes(lambda: metric(server, "held_connections", "user", "alice"), 1, 10, what="one to be left")
	server.finish()
	stopped.until_eof()


@test(natsd_only=True, http=True, config='lame_duck_grace_period: "10ms"' + limits("user: alice, bytes: 1"))
def lame_duck_ends_a_held_client(server):
	alice = gets_held(server, client(server, "alice"))
	server.signal(signal.SIGUSR2)
	alice.until_eof()
	equal(server.process.wait(seconds(20)), 0)


@test(natsd_only=True, server=False)
def users_of_the_file():
	with Server(limits('account: "$G", bytes: 1', rest=""), http=True) as server:
		c = Client(server)  # without a CONNECT
		gets_held(server, c)
	with Server(limits("user: alice, bytes: 1", rest="authorization { user: alice, password: p }"), http=True) as server:
		gets_held(server, client(server, "alice"))
	with Server(limits(f"user: {USER.public}, bytes: 1"), http=True) as server:
		c = Client(server)
		c.connect(nkey=USER.public, sig=USER.signature(c.info["nonce"]), verbose=False)
		gets_held(server, c)


@test(natsd_only=True, http=True, config=limits(f"user: {USER.public}, bytes: 1", f"account: {B.public}, bytes: 1",
                                                rest=claims.config(claims.account(A), claims.account(B))))
def users_of_an_operator(server):
	gets_held(server, claims.login(server, claims.user(A)))
	gets_held(server, claims.login(server, claims.user(B, key=OTHER_USER), key=OTHER_USER))
	goes_freely(claims.login(server, claims.user(A, key=OTHER_USER), key=OTHER_USER))
	true("not a public account key" in claims.rejection(limits("account: A, msgs: 1", rest=claims.config())), "-t")


@test(natsd_only=True, http=True, config='leafnodes { listen: "127.0.0.1:-1" }' + limits("account: A, bytes: 1"))
def leaf_nodes_are_not_limited(server):
	port = re.search(r"Listening for leafnode connections on \S+:(\d+)", server.log()).group(1)
	bob = listener(server)
	with Server(f'leafnodes {{ remotes: [ {{ url: "nats://alice:p@127.0.0.1:{port}" }} ] }}', http=True) as leaf:
		wait_until(lambda: any("n" in c.get("subscriptions_list", ()) for c in page(leaf, "leafz?subs=1")["leafs"] or ()),
		           "the interest")
		with Client(leaf, HEADERS) as publisher:
			publisher.send(numbered(10, size=1000))
			receives(bob, 10)


if __name__ == "__main__":
	main()
