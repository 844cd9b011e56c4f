#!/usr/bin/env python3
"""--signal restart-front keeps NATS clients connected: what they have sent, subscribed and not yet read stays."""

import contextlib
import json
import os
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import LONG, Closed, Server, Skip, becomes, certs, equal, main, seconds, test, true
from harness.build import need_kill_points, need_no_sanitizer
from harness.cluster import frozen
from harness.deaths import KILLED
from harness.installation import BUILD, OLD, command, hand_over, installed, program, replaced, restart_front
from harness.jetstream import JetStream
from harness.operate import JS, contains, reload, under
from harness.runner import add
from harness.web import page
from harness.wire import HEADERS, QUIET, Client, parse_msgs
from harness.wire_tls import TlsClient, cbc_context
from harness.wire_ws import BINARY, COMPRESSED, DEFLATE, FIN, WsClient, close_payload, deflate, frame, ws_config

CERT = certs.Authority().issue("server", san="IP:127.0.0.1")
TLS = f'allow_non_tls: true\ntls {{ cert_file: "{CERT.cert}", key_file: "{CERT.key}", timeout: {seconds(10)} }}\n'
WS = ws_config("compression: true")
TLS_CBC = cbc_context()
WS_PING, WS_CLOSE = 9, 8
WORKERS = (1, 4) if LONG else (4,)


def login(server, kind=Client, connect=None, **options):
	client = kind(server, connect or QUIET, timeout=30, **options)
	client.flush()
	return client


def subscriber(server, subject, **options):
	client = login(server, **options)
	client.sub(subject)
	client.flush()
	return client


def payloads(client):
	return [m.payload for m in parse_msgs(client.flush())]


def without_pings(data):
	"""The server's first one comes 2 s after CONNECT."""
	return data.replace(b"PING\r\n", b"")


def publish(client, subject, *bodies):
	for body in bodies:
		client.pub(subject, body)
	client.flush()


# ---- subscriptions, counts and output ----

@test(workers=WORKERS, config=WS + "natsd { unix_socket { path: s } }", http=True, natsd_only=True)
def every_transport_keeps_its_subscriptions_and_figures(server):
	def shown():
		varz, fields = page(server, "varz"), ("cid", "ip", "port", "type", "name", "start", "in_msgs", "out_bytes", "subscriptions")
		return ([{k: c.get(k) for k in fields} for c in page(server, "connz")["connections"]],
		        {k: varz[k] for k in ("in_msgs", "out_bytes", "total_connections", "connections")},
		        [(a["acc"], a["sent"], a["received"]) for a in page(server, "accstatz")["account_statz"]])

	clients = [login(server, connect=QUIET | {"name": "tcp"}), login(server, WsClient), login(server, WsClient, headers=DEFLATE),
	           login(os.path.join(server.dir, "s"))]
	for client in clients:
		client.sub("all")
		client.sub("two")
		client.unsub(client.sid, 2)
		client.sub("job", "q")
		client.flush()
	with login(server, connect=QUIET | {"echo": False}) as publisher:
		with login(server) as gone:
			publish(gone, "two", b"1")
		equal([payloads(c) for c in clients], [[b"1"]] * 4)
		becomes(lambda: page(server, "varz")["connections"], 5)
		publisher.sub("all")
		publisher.flush()
		before = shown()
		hand_over(server, 5)
		equal(shown(), before)
		publish(publisher, "two", b"2", b"3")
		publisher.pub("all", b"x" * 100)
		publisher.pub("job", b"job")
		equal(payloads(publisher), [])
		got = [payloads(c) for c in clients]
		equal(([g[:2] for g in got], [b for g in got for b in g[2:]]), ([[b"2", b"x" * 100]] * 4, [b"job"]))
	true(login(server).info["client_id"] > publisher.info["client_id"], "a connection id is used again")
	true("[ERR]" not in server.settled_log(), "an error in the log")


@test(workers=WORKERS, config=WS + 'write_deadline: "100s"', natsd_only=True)
def unsent_output_arrives(server):
	"""Large bodies are shared, small ones copied, and the sockets are full in the middle of one."""
	readers = [subscriber(server, "m", rcvbuf=4096), subscriber(server, "m", rcvbuf=4096),
	           subscriber(server, "m", kind=WsClient, rcvbuf=4096), subscriber(server, "m", kind=WsClient, headers=DEFLATE, rcvbuf=4096)]
	bodies = [os.urandom(size) for size in (10, 9000, 300_000, 500, 70_000) * 16]
	with login(server) as publisher:
		publish(publisher, "m", *bodies[:-5])
		hand_over(server, 5)
		publish(publisher, "m", *bodies[-5:])
		hand_over(server, 5)
	for reader in readers:
		reader.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
		true([m.payload for m in reader.msgs(len(bodies))] == bodies, "the messages differ")


# ---- input, cut at every byte ----

def script(subject):
	header = "NATS/1.0\r\nA: b\r\n\r\n"
	return (f'CONNECT {{"headers":true}}\r\nSUB {subject} 1\r\nPUB {subject} r 5\r\nhello\r\npub  a..b 0\r\n\r\n'
	        f"HPUB {subject} {len(header)} {len(header) + 2}\r\n{header}hi\r\nPONG\r\nUNSUB 1 3\r\n"
	        + f"PUB {subject} 20\r\n{'z' * 20}\r\n" * 2 + "PING\r\n").encode()


def fragments(data, first):
	return frame(data[:30], first) + frame(b"abc", FIN | WS_PING) + frame(data[30:], FIN)


ENCODINGS = {
	"plain": (lambda server: Client(server, timeout=30), lambda data: data),
	"websocket": (lambda server: WsClient(server, timeout=30), lambda data: fragments(data, BINARY)),
	"compressed": (lambda server: WsClient(server, headers=DEFLATE, timeout=30), lambda data: fragments(deflate(data), COMPRESSED | BINARY)),
}


def cut_at_every_byte(connect, encode):
	def case(server):
		"""One connection for each place.  It gets what a connection gets that sends all at once."""
		def result(client, subject):
			return without_pings(client.until(b"PONG\r\n")).replace(subject.encode(), b"S"), getattr(client, "controls", None)

		whole = connect(server)
		whole.socket.sendall(encode(script("s999")))
		expected, cut = result(whole, "s999"), []
		equal((expected[0].count(b"MSG S"), expected[0].count(b"-ERR")), (3, 1))
		for at in range(len(encode(script("s999"))) + 2):
			client, data = connect(server), encode(script(f"s{at:03}"))
			client.socket.sendall(data[:at])
			cut.append((client, data[at:], f"s{at:03}"))
		for _ in range(3):  # each turn reads all sockets that have input
			whole.flush()
		for _ in range(2):
			hand_over(server, len(cut) + 1)
		for client, rest, _ in cut:
			client.socket.sendall(rest)
		for client, _, subject in cut:
			equal(result(client, subject), expected, subject)
	return case


for name, (connector, encoder) in ENCODINGS.items():
	add(f"{name}_input_is_cut_at_every_byte", cut_at_every_byte(connector, encoder), workers=(1,), config=WS, natsd_only=True)


@test(config=WS, natsd_only=True)
def large_messages_are_half_read(server):
	body = os.urandom(1000) * 900
	reader, data = subscriber(server, "m"), b"PUB m %d\r\n%s\r\n" % (len(body), body)
	senders = [(login(server), data), (login(server, WsClient), frame(data)),
	           (login(server, WsClient, headers=DEFLATE), frame(deflate(data), FIN | COMPRESSED | BINARY))]
	for third in range(3):
		for client, wire in senders:
			client.socket.sendall(wire[len(wire) * third // 3:len(wire) * (third + 1) // 3])
		hand_over(server, 4)
	true([m.payload for m in reader.msgs(3)] == [body] * 3, "the messages differ")


@test(config=WS + "natsd { rate_limits: [{ account: '$G', msgs: 2 }] }", http=True, natsd_only=True)
def a_rate_limit_keeps_its_debt_and_the_held_input(server):
	"""One publisher has closed its socket, and the other its WebSocket."""
	reader, began = subscriber(server, "m"), time.monotonic()
	with login(server) as plain:
		plain.send(b"PUB m 1\r\na\r\n" * 2)
	ws = login(server, WsClient)
	ws.raw.send(frame(b"PUB m 1\r\nb\r\n" * 3) + frame(close_payload(1000), FIN | WS_CLOSE))
	for _ in range(3):
		contains(restart_front(server), "kept")
	equal(sorted(m.payload for m in reader.msgs(5)), [b"a"] * 2 + [b"b"] * 3)
	true(time.monotonic() - began > 0.9, "the limit has lost its debt")
	ws.expect_close(1000)


# ---- open requests ----

SERVICES = """
accounts {
	S { users: [{ user: sys, password: p }] }
	A { users: [{ user: a, password: p }, { user: service, password: p, permissions: { allow_responses: true } }]
	    exports: [{ service: ask, latency: { sampling: 100, subject: took } }] }
	B { users: [{ user: b, password: p }], imports: [{ service: { account: A, subject: ask } }] }
}
system_account: S
"""


def as_user(user):
	return {"connect": HEADERS | {"user": user, "pass": "p"}}


@test(workers=WORKERS, config=SERVICES, natsd_only=True)
def a_request_between_accounts_gets_its_response(server):
	service, asker = subscriber(server, "ask", **as_user("service")), subscriber(server, "inbox", **as_user("b"))
	samples, events = subscriber(server, "took", **as_user("a")), subscriber(server, "$SYS.ACCOUNT.*.*", **as_user("sys"))
	asker.pub("ask", b"?", "inbox")
	reply = service.msg().reply
	hand_over(server, 4)
	service.pub(reply, b"!")
	equal((asker.msg().payload, json.loads(samples.msg().payload)["status"]), (b"!", 200))
	service.pub(reply, b"again")
	contains(service.flush().decode(), "Permissions Violation")
	late = login(server, **as_user("a"))
	equal(json.loads(events.msg().payload)["client"]["id"], late.info["client_id"], "the first event")


@test(workers=WORKERS, config=SERVICES.replace("allow_responses: true", "allow_responses: { max: 3 }"), natsd_only=True)
def responses_count_against_their_limit_across_fronts(server):
	service, asker = subscriber(server, "ask", **as_user("service")), subscriber(server, "inbox", **as_user("a"))
	asker.pub("ask", b"?", "inbox")
	reply = service.msg().reply
	for body in b"1", b"2", b"3":
		service.pub(reply, body)
		equal(asker.msg().payload, body)
		hand_over(server, 2)
	service.pub(reply, b"4")
	contains(service.flush().decode(), "Permissions Violation")
	equal(payloads(asker), [])


@test(workers=WORKERS, config=SERVICES, natsd_only=True)
def every_system_request_is_answered(server):
	asker, numbers = subscriber(server, "inbox", **as_user("sys")), []
	with ThreadPoolExecutor(1) as pool:
		restarts = pool.submit(lambda: [hand_over(server, 1) for _ in range(3)])
		while not restarts.done():
			for _ in range(3):
				asker.pub("$SYS.REQ.SERVER.PING.CONNZ", reply="inbox")
			numbers += [json.loads(m.payload)["server"]["seq"] for m in asker.msgs(3)]
	restarts.result()
	equal((numbers, payloads(asker)), (sorted(set(numbers)), []))


@test(workers=WORKERS, config=JS, natsd_only=True)
def jetstream_notices_nothing(server):
	with JetStream(server) as s:
		s.stream("S", subjects=["s.>"], storage="memory")
		s.consumer("pulled", ack_policy="explicit")
		pushed, pulled = s.push("pushed", ack_policy="none"), s.pull(2, "pulled")
		s.store("s.a", body="1")
		first = pulled.next()
		hand_over(server, 1)
		s.ack(first)
		s.store("s.a", body="2")
		equal(([m.payload for m in pushed.take(2)], pulled.next().payload, pushed.rest()), ([b"1", b"2"], b"2", []))
		equal(s.api("CONSUMER.INFO.S.pushed").get("push_bound"), True)
		pushed.close()
		becomes(lambda: s.api("CONSUMER.INFO.S.pushed").get("push_bound"), None)


@test(workers=WORKERS, config=JS + "max_payload: 400000\nnatsd { ring_bytes: 524288 }", natsd_only=True)
def what_waits_for_natsd_js_is_stored_once(server):
	"""Its ring is full, and some messages are too large for one record.  It is killed while the front changes."""
	with JetStream(server) as s, ThreadPoolExecutor(1) as pool:
		s.stream("S", subjects=["s.>"], storage="memory")
		bodies, publisher = [b"%d" % n * (300_000 if n % 3 == 0 else 10) for n in range(9)], subscriber(server, "ack")
		with frozen(server, "js"):
			sent = pool.submit(lambda: [publisher.pub("s.a", body, "ack") for body in bodies])
			hand_over(server, 2)
		sent.result()
		equal([json.loads(m.payload)["seq"] for m in publisher.msgs(9)], list(range(1, 10)))
		inbox, restarting = s.push(ack_policy="none"), pool.submit(hand_over, server, 2)
		true([m.payload for m in inbox.take(9)] == bodies, "the messages differ")
		restarting.result()
		restarting = pool.submit(hand_over, server, 2)
		server.signal_role("js", signal.SIGKILL)
		equal(s.publish("s.a")["seq"], 10)
		restarting.result()


# ---- what is closed ----

@test(workers=WORKERS, config=TLS, natsd_only=True)
def closes_and_counts_tls_1_2_with_cbc(server):
	plain, secure = login(server), login(server, TlsClient, ctx=TLS_CBC)
	equal(restart_front(server), "kept 1 client connection; closed 1 that cannot be handed over")
	secure.until_eof()
	plain.flush()


@test(config=WS, natsd_only=True)
def a_plain_client_is_closed_once_tls_is_required(server):
	plain, ws = login(server), login(server, WsClient)
	reload(server, WS + TLS.replace("allow_non_tls: true", ""))
	plain.flush()
	equal(restart_front(server), "kept 1 client connection; closed 1 that cannot be handed over")
	plain.until_eof()
	ws.flush()


@test(server=False, natsd_only=True)
def an_upgrade_replaces_the_front_unless_that_closes_a_client():
	with installed(TLS + WS, http=True) as (server, files), login(server) as client:
		before, opening = server.roles(), WsClient(server, upgrade=False)
		files.install()
		with login(server, TlsClient, ctx=TLS_CBC) as secure:
			contains(command(server, "upgrade")[1], "would replace natsd-front, and close 1 client connection")
			secure.flush()
		equal(replaced(server, before), ["keeper"])
		becomes(lambda: page(server, "varz")["connections"], 1)
		equal(command(server, "upgrade"), (0, OLD + "natsd-supervisor\nkept 1 client connection; closed 1 that cannot be handed over"))
		equal(replaced(server, before), ["front", "keeper"])
		opening.raw.until_eof()
		client.flush()


def declines_under(limit, reason, backlogs=0):
	def case():
		with installed('write_deadline: "100s"', start=False) as (server, files):
			under(server, "prlimit", limit)
			server.start()
			clients = [subscriber(server, f"m{n}", rcvbuf=4096) for n in range(41)]
			for n in range(backlogs):
				publish(clients[-1], f"m{n}", *[bytes(1_000_000)] * 35)
			files.install()
			contains(command(server, "upgrade")[1], f"and close 41 client connections; no client is kept, since {reason}")
			clients[-1].flush()
			contains(restart_front(server), f"closed 41 client connections; no client is kept, since {reason}")
	return case


add("an_upgrade_declines_without_descriptors", declines_under("--nofile=160", "the limit on open files"), server=False, natsd_only=True)
add("an_upgrade_declines_without_memory", declines_under("--fsize=62000000", "there is no room", 2), server=False, natsd_only=True)


# ---- either front dies: all go on, or all reconnect ----

class Witnesses(contextlib.AbstractContextManager):
	"""More clients than one message has sockets for, and a publisher that counts its acknowledgements."""

	def __init__(self, server):
		self.server, self.acknowledged, self.over = server, 0, False
		with JetStream(server) as s:
			s.stream("M", subjects=["M"], storage="memory")
		self.clients = [subscriber(server, "all") for _ in range(65)]
		self.pool = ThreadPoolExecutor(1)
		self.publishing = self.pool.submit(self.publish, subscriber(server, "ack"))

	def publish(self, client):
		with contextlib.suppress(Closed, ConnectionError):
			while not self.over:
				client.pub("M", b"%d" % (self.acknowledged + 1), "ack")
				equal(json.loads(client.msg().payload)["seq"], self.acknowledged + 1)
				self.acknowledged += 1
				time.sleep(0.002)
			return True
		return False

	def __exit__(self, *unused):
		self.over = True
		self.pool.shutdown()

	def check(self, go_on):
		self.over = True
		stayed = self.publishing.result()
		with JetStream(self.server) as s:
			publish(s, "all", b"x")
			for client in self.clients:
				equal(client.msg().payload if go_on else without_pings(client.until_eof()), b"x" if go_on else b"")
			stored = s.state("M")["messages"]
		true(stayed or not go_on, "the publisher was closed")
		true(stored in ((self.acknowledged,) if go_on else (self.acknowledged, self.acknowledged + 1)), f"{stored} stored")


def old_front_dies(place, go_on):
	def case():
		need_kill_points()
		with Server(JS, workers=2, env={"NATSD_KILL": f"front: {place}"}) as server, Witnesses(server) as witnesses:
			server.may_die("front", KILLED)
			contains(restart_front(server), "kept 66" if go_on else "the hand-over failed")
			witnesses.check(go_on)
	return case


for point in (*(f"retire step@{n}" for n in range(1, 8)), "settled@1", "sockets sent@1", "sockets sent@2", "packed@1"):
	add("the_old_front_dies_at_" + point.replace(" ", "_").replace("@", "_"), old_front_dies(point, point == "packed@1"), server=False, natsd_only=True)


def new_front_dies(place, visit, go_on, both=False):
	def case():
		"""Only the new executable has a kill point of that name, or else the previous one too, which then starts without the parcel."""
		need_kill_points()
		name = place if both else place.upper()
		with installed(JS, workers=2, env={"NATSD_KILL": f"front: {name}@{visit}*"}) as (server, files), Witnesses(server) as witnesses:
			server.may_die("front", KILLED, times=2 if both else 1)
			files.replace("front", program("front").replace(f"front: {place}\0".encode(), f"front: {name}\0".encode()))
			status, output = command(server, "restart-front")
			equal(status, 1, output)
			contains(output, "back to the previous executable")
			contains(output, "kept 66" if go_on else "the hand-over failed")
			witnesses.check(go_on)
			equal(files.outdated(server), ["front"])
	return case


for point, nth, kept in (("attached", 1, True), ("socket taken", 1, True), ("socket taken", 65, True), ("unpacked", 1, True),
                         ("serving", 1, False), ("opening", 1, False)):
	add(f"the_new_front_dies_at_{point.replace(' ', '_')}_{nth}", new_front_dies(point, nth, kept), server=False, natsd_only=True)
add("both_executables_die_of_the_parcel", new_front_dies("unpacked", 1, False, both=True), server=False, natsd_only=True)


def signal_after_the_commit(server, number):
	"""The old front waits for natsd-js to answer the client that it closes.  What the command prints."""
	secure = login(server, TlsClient, ctx=TLS_CBC)
	with JetStream(server) as s, ThreadPoolExecutor(1) as pool:
		s.stream("M", subjects=["M"], storage="memory")
		with frozen(server, "js"):
			publish(secure, "M", b"")
			restarting = pool.submit(command, server, "restart-front")
			server.wait_log("Stopping natsd-front", timeout=30)
			server.signal(number)
		return restarting.result()[1]


@test(config=JS + TLS, natsd_only=True)
def a_stop_ends_it(server):
	client = login(server)
	signal_after_the_commit(server, signal.SIGTERM)
	equal(server.process.wait(seconds(60)), 0)
	client.until_eof()


@test(config=JS + TLS + 'lame_duck_grace_period: "100s"\nlame_duck_duration: "200s"', natsd_only=True)
def lame_duck_mode_waits_for_it(server):
	client = login(server, connect=QUIET | {"protocol": 1})
	contains(signal_after_the_commit(server, signal.SIGUSR2), "kept 2 client connections")
	client.until(b'"ldm":true')
	client.flush()
	server.signal(signal.SIGINT)
	server.process.wait(seconds(60))


def on_a_crowded_machine(earlier_supervisor):
	"""That of 1.1.0, which NATSD_OLD names, would give up at a refusal, so only the front gets those then."""
	def case():
		need_kill_points()
		need_no_sanitizer()
		if earlier_supervisor and b"restart-front" not in Path(os.environ.get("NATSD_OLD", os.devnull)).read_bytes():
			raise Skip("NATSD_OLD names no release that replaces natsd-front")
		library = BUILD / "tests/system/supervisor/crowded.so"
		true(library.exists(), f"not built: {library}")
		env = {"NATSD_FRONT_WRAPPER": f"/usr/bin/env LD_PRELOAD={library}"} | ({} if earlier_supervisor else {"LD_PRELOAD": str(library)})
		with installed("", env=env, start=False) as (server, files):
			if earlier_supervisor:
				files.replace("supervisor", Path(os.environ["NATSD_OLD"]).read_bytes())
			server.start()
			clients = [login(server) for _ in range(400)]
			hand_over(server, len(clients))
			for client in clients:
				client.flush()
	return case


add("refused_descriptors_are_sent_again", on_a_crowded_machine(False), server=False, natsd_only=True)
add("refused_descriptors_are_sent_again_to_1_1_0", on_a_crowded_machine(True), server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def an_earlier_supervisor_closes_the_clients():
	"""NATSD_OLD names a supervisor from before 1.1.0.  That of release 1.0.0 replaces no front."""
	if "NATSD_OLD" not in os.environ:
		raise Skip("NATSD_OLD is not set")
	with installed(JS, start=False) as (server, files):
		files.replace("supervisor", Path(os.environ["NATSD_OLD"]).read_bytes())
		server.start()
		with JetStream(server) as s:
			s.round_trip()
			files.replace("front", program("front"))
			status, output = command(server, "upgrade")
			equal((status, "front" in files.outdated(server)), (0, True), output)
			s.round_trip()
			if b"restart-front" in files.path("supervisor").read_bytes():
				equal(restart_front(server), "closed 1 client connection")
				s.until_eof()
		JetStream(server).round_trip()


main()
