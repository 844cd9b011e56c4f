#!/usr/bin/env python3
"""Clients with TLS stay connected through --signal restart-front.  OpenSSL, at the client, refuses any record with a wrong number."""

import contextlib
import itertools
import os
import socket
import ssl
from pathlib import Path

from harness import Server, Skip, becomes, certs, equal, main, seconds, test, true, wait_until
from harness.build import need_kill_points
from harness.claims import A, payload_of, token, user
from harness.deaths import KILLED
from harness.installation import command, hand_over, install_build, installed, program, replaced, restart_front
from harness.ocsp_responder import CA, Checked
from harness.operate import contains, reload
from harness.runner import add
from harness.web import page
from harness.wire import QUIET, Client
from harness.wire_tls import TlsClient, cbc_context, context
from harness.wire_ws import BINARY, COMPRESSED, DEFLATE, FIN, WsClient, deflate, frame, ws_config

OWN = CA.issue("server", san="IP:127.0.0.1")
MIDDLE = certs.make("middle", CA, "basicConstraints=critical,CA:TRUE")
JOE, ANN = CA.issue("joe", san="email:joe@nats.io"), certs.make("ann", MIDDLE).with_chain(MIDDLE)
ANONYMOUS = context()
GCM, CHACHA = (context(None, ssl.TLSVersion.TLSv1_2, f"ECDHE+{cipher}") for cipher in ("AESGCM", "CHACHA20"))
AUDITED = "Finished verifying the logins"


def tls(more="", authorities=CA):
	return f'tls {{ cert_file: "{OWN.cert}", key_file: "{OWN.key}", ca_file: "{authorities.cert}", timeout: {seconds(30)}\n{more} }}\n'


WSS = ws_config("compression: true", tls())


def login(server, cert=None, ctx=ANONYMOUS, connect=QUIET, **options):
	client = TlsClient(server, connect, ctx=context(cert) if cert else ctx, timeout=30, **options)
	client.flush()
	return client


def ws_login(server, ctx=ANONYMOUS, **options):
	client = WsClient(server, QUIET, tls=ctx, timeout=30, **options)
	client.flush()
	return client


def subscribe(clients, subject="m"):
	for client in clients:
		client.sub(subject)
		client.flush()
	return clients


def all_hear_each_other(clients):
	for n, client in enumerate(clients):
		client.pub("m", b"%d" % n)
		equal([c.msg().payload for c in clients], [b"%d" % n] * len(clients))


def shown(server):
	fields = ("cid", "authorized_user", "tls_version", "tls_cipher_suite", "tls_first", "tls_peer_certs")
	return [{k: c.get(k) for k in fields} for c in page(server, "connz?auth=1")["connections"]]


class Sealing:
	"""In the place of a client's socket.  While `holds` is set, what it seals waits in `sealed`.  `wire` is all that it has received."""

	def __init__(self, plain, ctx):
		self.plain, self.holds, self.incoming, self.sealed = plain, False, ssl.MemoryBIO(), ssl.MemoryBIO()
		self.tls, self.wire = ctx.wrap_bio(self.incoming, self.sealed), bytearray()
		self.settimeout, self.setsockopt = plain.settimeout, plain.setsockopt
		self.complete(self.tls.do_handshake)

	def release(self, n=-1):
		self.plain.sendall(self.sealed.read(n))

	def complete(self, step):
		while True:
			with contextlib.suppress(ssl.SSLWantReadError):
				return step()
			self.release()
			if not (more := self.plain.recv(1 << 16)):
				return b""
			self.incoming.write(more)
			self.wire += more

	def sendall(self, data):
		self.tls.write(data)
		if not self.holds:
			self.release()

	def recv(self, n):
		return self.complete(lambda: self.tls.read(n))


def tapped(server, ctx, **options):
	client = Client(server, timeout=30, **options)
	client.socket = Sealing(client.socket, ctx)
	client.connect(**QUIET)
	client.flush()
	return client


def records(wire):
	"""The type and body of each whole one."""
	at = 0
	while at + 5 <= len(wire) and (end := at + 5 + int.from_bytes(wire[at + 3:at + 5])) <= len(wire):
		yield wire[at], wire[at + 5:end]
		at = end


def check_nonces(client):
	"""Those of AES-GCM in TLS 1.2 stand on the wire, and OpenSSL would accept one twice."""
	nonces = [int.from_bytes(body[:8]) for kind, body in records(client.socket.wire) if kind == 23]
	equal({(b - a) % 2 ** 64 for a, b in itertools.pairwise(nonces)}, {1})


def holding(server, ctx=ANONYMOUS):
	client = tapped(server, ctx)
	client.socket.holds, client.auto_pong = True, False
	return client


# ---- records ----

@test(workers=(2,), config=tls("handshake_first: true") + WSS, http=True, natsd_only=True)
def both_transports_stay_and_show_the_same(server):
	clients = subscribe([login(server, first=True), ws_login(server), ws_login(server, headers=DEFLATE),
	                     login(server, ctx=GCM, first=True), ws_login(server, CHACHA)])
	before = shown(server)
	equal([(c["tls_version"], c["tls_first"]) for c in before], [("1.3", True), ("1.3", None), ("1.3", None), ("1.2", True), ("1.2", None)])
	for _ in range(3):
		hand_over(server, 5)
		all_hear_each_other(clients)
		equal(shown(server), before)
	true("[ERR]" not in server.settled_log(), "an error in the log")


@test(config=tls() + 'ping_interval: "1h"', natsd_only=True)
def nothing_shows_on_the_wire(server):
	clients = [tapped(server, ctx) for ctx in (ANONYMOUS, GCM, CHACHA)]
	for client in clients:
		client.auto_pong = False
		client.expect("PING\r\n")  # the only one that the server sends
	for _ in range(3):
		before = [len(client.socket.wire) for client in clients]
		hand_over(server, 3)
		for client in clients:
			client.flush()
		equal([[len(body) - len("PONG\r\n") for _, body in records(client.socket.wire[n:])] for client, n in zip(clients, before, strict=True)],
		      [[1 + 16], [8 + 16], [16]])
	check_nonces(clients[1])


@test(workers=(2,), config=tls() + WSS + 'write_deadline: "100s"', natsd_only=True)
def half_written_records_arrive(server):
	readers = subscribe([login(server, rcvbuf=4096), ws_login(server, rcvbuf=4096), login(server, ctx=GCM, rcvbuf=4096)])
	bodies, publisher = [os.urandom(size) for size in (10, 9000, 300_000, 500, 70_000) * 16], login(server)
	for part in (bodies[:-5], bodies[-5:]):
		for body in part:
			publisher.pub("m", body)
		publisher.flush()
		hand_over(server, 4)
	for reader in readers:
		reader.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
		true([m.payload for m in reader.msgs(len(bodies))] == bodies, "the messages differ")


@test(workers=(1,), config=tls(), natsd_only=True)
def records_are_cut_at_every_byte(server):
	"""One connection for each place in two records.  OpenSSL has read the first part in round 0, and natsd's layer in round 1."""
	places = [(ctx, at) for ctx, extra in ((ANONYMOUS, 22), (GCM, 29)) for at in range(2 * (extra + 3) + 1)]
	clients, witness = [holding(server, ctx) for ctx, _ in places], login(server)
	for _ in range(2):
		for (_, at), client in zip(places, clients, strict=True):
			client.send("PIN")
			client.send("G\r\n")
			client.socket.release(at)
		for _ in range(3):  # each turn reads all sockets that have input
			witness.flush()
		hand_over(server, len(clients) + 1)
		for client in clients:
			client.socket.release()
			equal(client.until(b"PONG\r\n").replace(b"PING\r\n", b""), b"")


@test(config=tls() + WSS, natsd_only=True)
def a_compressed_message_is_half_read(server):
	body, (reader,), sender = os.urandom(1000) * 200, subscribe([login(server)]), ws_login(server, headers=DEFLATE)
	wire = frame(deflate(b"PUB m %d\r\n%s\r\n" % (len(body), body)), FIN | COMPRESSED | BINARY)
	for third in range(3):
		sender.socket.sendall(wire[len(wire) * third // 3:len(wire) * (third + 1) // 3])
		hand_over(server, 2)
	true(reader.msg().payload == body, "the message differs")


@test(config=tls() + "natsd { rate_limits: [{ account: '$G', msgs: 2 }] }", natsd_only=True)
def held_input_outlasts_its_close_notify(server):
	(reader,), publisher = subscribe([login(server)]), holding(server)
	publisher.send(b"PUB m 1\r\na\r\n" * 5)
	with contextlib.suppress(ssl.SSLError):  # it does not get the server's close_notify yet
		publisher.socket.tls.unwrap()
	publisher.socket.release()
	reader.msg()
	true("closed" not in restart_front(server), "a client was closed")
	equal([m.payload for m in reader.msgs(4)], [b"a"] * 4)
	publisher.socket = publisher.socket.plain
	publisher.until_eof()


# ---- upgrades, and fronts that die ----

@test(server=False, natsd_only=True)
def only_cbc_holds_up_an_upgrade():
	with installed(tls(), http=True) as (server, files):
		before, clients = server.roles(), subscribe([login(server, ctx=GCM)])
		files.install()
		with login(server, ctx=cbc_context()):
			contains(command(server, "upgrade")[1], "would replace natsd-front, and close 1 client connection")
			all_hear_each_other(clients)
		becomes(lambda: page(server, "varz")["connections"], 1)
		equal(command(server, "upgrade")[1].splitlines()[-1], "kept 1 client connection")
		equal(replaced(server, before), ["front", "keeper"])
		all_hear_each_other(clients)


@test(server=False, natsd_only=True)
def only_the_front_of_1_1_0_sends_a_key_update():
	"""NATSD_OLD names the supervisor of that release."""
	if "NATSD_OLD" not in os.environ or b"restart-front" not in Path(os.environ["NATSD_OLD"]).read_bytes():
		raise Skip("NATSD_OLD names no release that replaces natsd-front")
	with installed(tls() + 'ping_interval: "1h"', start=False) as (server, files):
		install_build(os.environ["NATSD_OLD"], files.root)
		server.start()
		clients = [tapped(server, ANONYMOUS)]
		clients[0].auto_pong = False
		clients[0].expect("PING\r\n")
		for updates in (1, 0, 0):
			before = len(clients[0].socket.wire)
			files.install()
			contains(command(server, "upgrade")[1], f"kept {len(clients)} client connection")
			for client in clients:
				client.flush()
			equal(len(list(records(clients[0].socket.wire[before:]))), updates + 1)
			clients.append(login(server, ctx=GCM))


def with_backlog(server):
	"""Whoever serves these has something to seal at once."""
	clients, publisher = subscribe([tapped(server, ctx, rcvbuf=4096) for ctx in (ANONYMOUS, GCM)]), login(server)
	for _ in range(6):
		publisher.pub("m", bytes(1_000_000))
	publisher.flush()
	return clients, publisher


def goes_on_or_ends(clients, publisher, go_on):
	"""until_eof would take a bad record for the end."""
	for client in clients:
		client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
		if go_on:
			equal([m.payload == bytes(1_000_000) for m in client.msgs(6)], [True] * 6)
			continue
		with contextlib.suppress(ConnectionResetError, ssl.SSLEOFError):
			while client.socket.recv(1 << 16):
				pass
	check_nonces(clients[1])
	if go_on:
		publisher.flush()


def a_front_dies(place, is_new, go_on):
	def case():
		need_kill_points()
		name = place.upper() if is_new else place
		with installed(tls() + 'write_deadline: "100s"', env={"NATSD_KILL": f"front: {name}" + ("@1*" if is_new else "")}) as (server, files):
			clients, publisher = with_backlog(server)
			server.may_die("front", KILLED)
			files.replace("front", program("front").replace(f"front: {place}\0".encode(), f"front: {name}\0".encode()))
			contains(command(server, "restart-front")[1], "kept 3" if go_on else "the hand-over failed")
			goes_on_or_ends(clients, publisher, go_on)
	return case


for point, new, kept in (("retire step@5", False, False), ("settled@1", False, False), ("packed@1", False, True),
                         ("unpacked", True, True), ("opening", True, False)):
	add(f"the_{'new' if new else 'old'}_front_dies_at_{point.replace(' ', '_').replace('@', '_')}", a_front_dies(point, new, kept),
	    server=False, natsd_only=True)


# ---- client certificates ----

def resumed(server, cert):
	ctx = context(cert)
	with login(server, ctx=ctx) as first:
		client = TlsClient(server, shake=False, timeout=30)
		client.socket = ctx.wrap_socket(client.socket, session=first.socket.session)
	client.connect(**QUIET)
	client.flush()
	true(client.socket.session_reused, "the session was not resumed")
	return client


def hand_over_and_audit(server, kept):
	audits = server.log().count(AUDITED)
	hand_over(server, kept)
	wait_until(lambda: server.log().count(AUDITED) > audits, "the end of the audit", 60)


MAPPED = f'verify_and_map: true, pinned_certs: ["{JOE.pin()}", "{ANN.pin()}"]'
USERS = 'authorization { users: [{ user: "joe@nats.io", permissions: { publish: m } }, { user: "CN=ann" }] }\n'


@test(workers=(2,), config=tls(MAPPED) + ws_config("", tls(MAPPED)) + USERS, http=True, natsd_only=True)
def certificates_name_the_same_users(server):
	"""Ann's has an intermediate issuer, which a resumed session does not show."""
	clients = subscribe([login(server, JOE), login(server, ANN), resumed(server, ANN), ws_login(server, context(JOE))])
	becomes(lambda: page(server, "varz")["connections"], 4)
	before = shown(server)
	equal([(c["authorized_user"], len(c["tls_peer_certs"])) for c in before], [("joe@nats.io", 1), ("CN=ann", 2), ("CN=ann", 1), ("joe@nats.io", 1)])
	for _ in range(2):
		hand_over_and_audit(server, 4)
		all_hear_each_other(clients)
		equal(shown(server), before)
	clients[0].pub("other")
	contains(clients[0].flush().decode(), "Permissions Violation")
	reload(server, tls(MAPPED.replace(ANN.pin(), CA.pin())) + ws_config("", tls(MAPPED)) + USERS)
	clients[1].until_eof()
	clients[0].flush()


def closes_and_counts(server, files, honest, others):
	files.install()
	contains(command(server, "upgrade")[1], f"would replace natsd-front, and close {len(others)} client connection")
	for client in others:
		client.flush()
	equal(restart_front(server), f"kept 1 client connection; closed {len(others)} that cannot be handed over")
	for client in others:
		client.until_eof()
	server.wait_log(AUDITED)
	honest.flush()


@test(server=False, natsd_only=True)
def the_count_knows_whom_a_reload_has_outdated():
	former = certs.Authority("former")
	with installed(tls("verify: optional", CA.with_chain(former))) as (server, files):
		honest, others = login(server, JOE), [login(server), login(server, former.issue("old"))]
		reload(server, tls("verify: true"))
		closes_and_counts(server, files, honest, others)


@test(server=False, natsd_only=True)
def a_revoked_certificate_is_closed_by_the_audit():
	good, revoked = Checked(), Checked()
	with Server(tls(f"verify: true, ocsp_peer: {{ verify: true, ca_timeout: {seconds(30)} }}") + "ocsp_cache: false") as server:
		honest, other = login(server, good), login(server, revoked)
		revoked.status = "revoked"
		hand_over_and_audit(server, 2)
		other.until_eof()
		honest.flush()
		equal((good.asked, revoked.asked), (2, 2))


@test(natsd_only=True, config=tls("verify: optional") + f"""accounts {{ AUTH {{ users: [{{ user: auth, password: p }}] }}, APP {{}} }}
	authorization {{ timeout: {seconds(60)}, auth_callout {{ issuer: {A.public}, account: AUTH, auth_users: [auth] }} }}""")
def a_callout_is_asked_again_with_the_same_chain(server):
	(service,) = subscribe([login(server, connect=QUIET | {"user": "auth", "pass": "p"})], "$SYS.REQ.USER.AUTH")
	client = TlsClient(server, QUIET, cert=ANN, timeout=30)
	before = payload_of(service.msg().payload.decode())["nats"]["client_tls"]
	hand_over_and_audit(server, 2)
	request = service.msg()
	asked = payload_of(request.payload.decode())
	equal((asked["nats"]["client_tls"], len(before["verified_chains"][0])), (before, 3))
	key = asked["nats"]["user_nkey"]
	service.pub(request.reply, token("authorization_response", key, A, {"aud": asked["iss"], "jwt": user(A, key=key, aud="APP")}))
	client.flush()


main()
