#!/usr/bin/env python3
"""NATS over WebSocket: the upgrade, frames, compression, TLS, logins, limits and operation."""

import contextlib
import functools
import itertools
import json
import random
import re
import signal
import ssl
import time

from harness import REFUSALS, SEED, Failure, Server, becomes, equal, main, read_text, seconds, test, true, wait_until
from harness.certs import Authority
from harness.nkeys import Key
from harness.operate import contains, refuses_to_start, reload
from harness.web import page
from harness.wire import QUIET, Client
from harness.wire_tls import TlsClient, context
from harness.wire_ws import (
	BINARY,
	CLOSE,
	COMPRESSED,
	CONTINUATION,
	DEFLATE,
	FIN,
	PING,
	PONG,
	TEXT,
	WsClient,
	close_payload,
	deflate,
	frame,
	request,
	ws_config,
	ws_port,
	ws_url,
)

PLAIN = ws_config()
COMPRESSING = ws_config("compression: true")
BROWSER = {"User-Agent": "Mozilla/5.0 Chrome/120.0 Safari/537.36"}
SAFARI = {"User-Agent": "Mozilla/5.0 Version/17.0 Safari/605.1.15"}
HASH_OF_PW = "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW"
JOE = QUIET | {"user": "joe", "pass": "pw"}
ONLY_JOE = "authorization { user: joe, password: pw, timeout: 59 }\n"
authority = functools.cache(Authority)


@functools.cache
def cert(name):
	return authority().issue(name, san=f"DNS:localhost,email:{name}@example.com")


def tls_block(name="web", options=""):
	return (f"tls {{ cert_file: '{cert(name).cert}', key_file: '{cert(name).key}', "
	        f"ca_file: '{authority().cert}', timeout: 59\n{options}\n}}\n")


def seeded():
	return random.Random(SEED)


def status_of(server, headers, tls=None):
	return WsClient(server, upgrade=False, tls=tls).http(request(headers))


def subscribed(client, subject="a"):
	client.sub(subject)
	client.silent()
	return client


def pub(payload):
	return b"PUB a %d\r\n%s\r\n" % (len(payload), payload)


def expect_refused(client):
	client.expect_err("Authorization Violation")
	client.expect_close(1008, "Authentication Failure")


def expect_read_error(server, client, status, reason):
	"""nats-server may drop the connection before it has sent the close frame."""
	if server.peer:
		client.expect_eof()
	else:
		client.expect_close(status, reason)
	server.wait_log(reason)


def not_upgraded(server):
	"""A connection that has sent nothing, and that a server with one worker has accepted."""
	client = WsClient(server, upgrade=False)
	equal(status_of(server, {"Upgrade": None}), 400)
	return client


# ---- the upgrade ----


@test(config=ws_config('headers { "X-Frame-Options": "DENY; a=b" }'))
def upgrade_response(server):
	c = WsClient(server, upgrade=False)
	data = request(DEFLATE | {"Connection": "keep-alive,\tUPGRADE", "Sec-WebSocket-Protocol": "chat"}, "/mqtt/a?/mqtt")
	c.raw.send_split(data[:-1], 2)
	c.raw.wait_taken()
	c.http(data[-1:])
	equal(c.response, ["HTTP/1.1 101 Switching Protocols", "Upgrade: websocket", "Connection: Upgrade",
	                   "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=", "X-Frame-Options: DENY; a=b"])
	c.read_info()
	c.silent()


@test(config=PLAIN)
def upgrade_refusals(server):
	for data, status, reason in (
			(request(path="/a/mqtt"), "404 Not Found", "mqtt websocket endpoint not enabled"),
			(request(method="POST"), "405 Method Not Allowed", "request method must be GET"),
			(request({"Host": ""}), "400 Bad Request", "'Host' missing in request"),
			(request({"Upgrade": "websockets"}), "400 Bad Request", "invalid value for header 'Upgrade'"),
			(request({"Connection": None}), "400 Bad Request", "invalid value for header 'Connection'"),
			(request({"Sec-WebSocket-Key": None}), "400 Bad Request", "key missing"),
			(request({"Sec-WebSocket-Key": "A" * 24}), "400 Bad Request", "invalid websocket key"),
			(request({"Sec-WebSocket-Version": "8"}), "400 Bad Request", "invalid version")):
		c = WsClient(server, upgrade=False)
		c.http(data)
		body = status[4:] + "\n"
		for line in ("HTTP/1.1 " + status, "Sec-Websocket-Version: 13", f"Content-Length: {len(body)}"):
			contains(c.response, line)
		c.raw.expect(body)
		server.wait_log("websocket handshake error: " + reason)
		if not server.peer:
			c.raw.expect_eof()
	equal(WsClient(server, upgrade=False).http(b"PING\r\n"), 400)


@test(config=PLAIN)
def data_before_the_response(server):
	c = WsClient(server, upgrade=False)
	c.raw.send(request() + frame(b"PING\r\n"))
	c.raw.expect_eof()
	server.wait_log("client sent data before handshake is complete")


@test(config=PLAIN)
def leaf_path_without_leaf_nodes(server):
	c = WsClient(server, upgrade=False)
	equal(c.http(request(path="/a/leafnode")), 101)
	c.raw.expect_eof()
	server.wait_log("Not configured to accept leaf node connections")


@test(config=PLAIN, natsd_only=True)
def request_limit(server):
	room = (64 << 10) - len(request({"Cookie": ""}))
	equal(status_of(server, {"Cookie": "c" * room}), 101)
	equal(status_of(server, {"Cookie": "c" * (room + 1)}), 431)
	equal(WsClient(server, upgrade=False).http(b"GET /" + b"a" * (64 << 10)), 431)


@test(server=False)
def origins():
	listed = 'allowed_origins: ["http://a.test", "https://a.test:8443/path", "http://[::1]:81"]\n'
	for options, tls, accepted, refused in (
			("", None, ["null", "http://a.test"], []),
			("same_origin: true", None, [None, "http://localhost", "http://LOCALHOST:80"],
			 ["null", "http://a.test", "http://localhost:81", "https://localhost:80", "http://localhost@a.test"]),
			("same_origin: true", context(), ["https://localhost:443"], ["http://localhost:443"]),
			(listed, None, [None, "http://A.test:80/x", "https://a.test:8443", "http://[::1]:81"],
			 ["https://a.test", "http://a.test:8443", "http://a.test.b.test", "http://localhost"]),
			(listed + "same_origin: true", None, [None], ["http://a.test", "http://localhost"])):
		with Server(ws_config(options, tls_block()) if tls else ws_config(options)) as server:
			for header, origin in itertools.product(("Origin", "Sec-WebSocket-Origin"), accepted + refused):
				equal(status_of(server, {header: origin}, tls), 101 if origin in accepted else 403, origin)


def connect_within(limit, server, **options):
	"""None if the machine was so slow that the server was right to drop the client."""
	begin = time.monotonic()
	try:
		return WsClient(server, tls=context(), **options)
	except (Failure, OSError):
		if time.monotonic() - begin < limit:
			raise
		return None


@test(server=False)
def handshake_timeout():
	for limit in seconds(0.4), seconds(2), seconds(8):
		with Server(ws_config(f'handshake_timeout: "{limit}s"', tls_block())) as server:
			established = connect_within(limit, server, connect=QUIET)
			begin = time.monotonic()
			unfinished = WsClient(server, upgrade=False), connect_within(limit, server, upgrade=False)
			if established and all(unfinished):
				for c in unfinished:
					c.raw.expect_eof()
					true(time.monotonic() - begin > limit / 2, "dropped early")
				established.silent()
				return
	raise Failure("no handshake ended in time")


# ---- frames ----


@test(config=PLAIN)
def no_masking(server):
	c = WsClient(server, headers={"Nats-No-Masking": "true"})
	contains(c.response, "Nats-No-Masking: true")
	c.raw.send(b"\x82\x06PING\r\n")
	c.raw.expect(b"\x82\x06PONG\r\n")


@test(config=COMPRESSING, workers=(2,))
def invalid_frames(server):
	"""What precedes the invalid frame in the same read is delivered."""
	subscriber = subscribed(Client(server, QUIET))
	for headers, data, reason in (
			({}, frame(b"x", masked=False), "mask bit missing"),
			({}, frame(first=FIN | 0x20 | BINARY), "RSV2 and RSV3 must be clear"),
			({}, frame(first=COMPRESSED | BINARY), "compressed frame received without negotiated permessage-deflate"),
			({}, frame(bytes(126), FIN | PING), "control frame length bigger than maximum allowed of 125 bytes"),
			({}, frame(first=PING), "control frame does not have final bit set"),
			(DEFLATE, frame(first=FIN | COMPRESSED | PING), "control frame must not be compressed"),
			({}, frame(first=TEXT) * 2, "new message started before final frame for previous message was received"),
			({}, frame(first=FIN | CONTINUATION), "invalid continuation frame"),
			(DEFLATE, frame(first=TEXT) + frame(first=COMPRESSED), "invalid continuation frame"),
			({}, frame(first=FIN | 11), "unknown opcode 11"),
			({}, frame(b"x", FIN | CLOSE), "close frame payload cannot be 1 byte"),
			({}, frame(close_payload(1005), FIN | CLOSE), "invalid close status code 1005")):
		c = WsClient(server, QUIET, headers)
		c.raw.send(frame(pub(reason.encode())) + data)
		expect_read_error(server, c, 1002, reason)
		equal(subscriber.msg().payload, reason.encode())


@test(config=PLAIN)
def ping_and_close(server):
	for payload, reply in ((close_payload(1000, "adiós"), (1000, "adiós")), (close_payload(4999), (4999,)), (b"", ()),
	                       (close_payload(1000) + b"\xff", (1007, "invalid utf8 body in close frame"))):
		c = WsClient(server)
		c.raw.send(frame(b"ignored", FIN | PONG) + frame(b"hi", FIN | PING))
		c.raw.expect(b"\x8a\x02hi")
		c.raw.send(frame(payload, FIN | CLOSE))
		c.expect_close(*reply)


@test(config=COMPRESSING)
def fragments(server):
	"""Messages are cut anywhere, with pings between the fragments, and the frames are cut anywhere too."""
	rng = seeded()
	c = subscribed(WsClient(server, QUIET, DEFLATE))
	for size, first in itertools.product((0, 125, 5000, 70000, 400000), (TEXT, COMPRESSED | BINARY)):
		payload = rng.randbytes(size // 2).ljust(size)
		data = deflate(pub(payload) * 2) if first & COMPRESSED else pub(payload) * 2
		cuts = [0, *sorted(rng.choices(range(len(data)), k=5)), len(data)]
		for (begin, end), bits in zip(itertools.pairwise(cuts), [first, 0, 0, 0, 0, FIN], strict=True):
			c.raw.send_split(frame(b"p", FIN | PING) + frame(data[begin:end], bits), rng.randrange(1, 22))
		true([m.payload for m in c.msgs(2)] == [payload] * 2, f"a payload of {size} bytes changed")
	c.silent()
	equal(c.controls, [(FIN | PONG, b"p")] * 60)


def frames_of(server, headers, payload):
	"""The frames in which a message arrives."""
	with subscribed(WsClient(server, QUIET, headers)) as c:
		c.frames.clear()
		c.pub("a", payload)
		true(c.msg().payload == payload, "the payload changed")
		return [f for f in c.frames if f.payload != b"PING\r\n"]


@test(config=COMPRESSING)
def compression(server):
	contains(WsClient(server, headers=DEFLATE).response,
	         "Sec-WebSocket-Extensions: permessage-deflate; server_no_context_takeover; client_no_context_takeover")
	most = 64 - len("MSG a 1 50\r\n\r\n")
	equal(frames_of(server, DEFLATE, bytes(most))[0].first, FIN | BINARY)
	equal(frames_of(server, DEFLATE, bytes(most + 1))[0].first, FIN | COMPRESSED | BINARY)
	equal(frames_of(server, {}, bytes(most + 1))[0].first, FIN | BINARY)
	c = WsClient(server, headers=DEFLATE)
	c.raw.send(frame(b"\xff" * 8, FIN | COMPRESSED | BINARY))
	expect_read_error(server, c, 1007, "flate: corrupt input")


@test(config=COMPRESSING)
def browser_frames(server):
	payload = seeded().randbytes(200000)
	plain, fragmented = frames_of(server, BROWSER, payload), frames_of(server, BROWSER | DEFLATE, payload)
	equal(max(len(f.payload) for f in plain + fragmented), 4096)
	equal({f.first for f in plain}, {FIN | BINARY})
	equal([f.first for f in fragmented], [COMPRESSED | BINARY] + [CONTINUATION] * (len(fragmented) - 2) + [FIN])
	equal([f.first for f in frames_of(server, SAFARI | DEFLATE, payload)], [FIN | COMPRESSED | BINARY])


# ---- pauses and full sockets ----


def both_transports(config):
	"""(server, SSLContext or None), without and with TLS; the caller enters the server."""
	yield Server(COMPRESSING + config, workers=2), None
	yield Server(ws_config("compression: true", tls_block()) + config, workers=2), context()


@test(server=False)
def frames_behind_a_bcrypt_login():
	"""Frames of the same read wait for the login, while other connections use the worker's buffers."""
	for server, tls in both_transports(f'authorization {{ user: joe, password: "{HASH_OF_PW}", timeout: 59 }}'):
		with server:
			subscriber = subscribed(Client(server, JOE))
			sent = {i: [bytes([i]) * n for n in (1, 600000, 2, 70000)] for i in range(4)}
			clients = [WsClient(server, headers=DEFLATE if i else {}, tls=tls) for i in sent]
			login = frame(f"CONNECT {json.dumps(JOE)}\r\n".encode())
			writes = [login + b"".join(clients[i].encode(pub(p)) for p in sent[i]) for i in sent]
			for c, data in zip(clients, writes, strict=True):
				c.raw.send(data + frame(close_payload(1000), FIN | CLOSE))
			got = [m.payload for m in subscriber.msgs(16)]
			for i, c in enumerate(clients):
				true([p for p in got if p[0] == i] == sent[i], f"the messages of client {i} changed")
				c.expect_close(1000)


@test(server=False)
def full_socket():
	"""A pong does not cut into a data frame that is half written."""
	rng = seeded()
	payloads = [rng.randbytes(n) for n in (1000000, 1, 17000) * 6]
	for server, tls in both_transports('write_deadline: "100s"'):
		with server:
			readers = [subscribed(WsClient(server, QUIET, headers, tls, rcvbuf=65536))
			           for headers in ({}, BROWSER, BROWSER | DEFLATE)]
			publisher = WsClient(server, QUIET, tls=tls)
			publisher.send(b"".join(map(pub, payloads)))
			publisher.silent()
			for c in readers:
				c.raw.send(frame(b"p", FIN | PING))
				true([m.payload for m in c.msgs(len(payloads))] == payloads, "the messages changed")
				c.silent()
				equal(c.controls, [(FIN | PONG, b"p")])


@test(config=PLAIN + 'write_deadline: "100s"', workers=(1,), http=True, natsd_only=True)
def close_follows_pending_output(server):
	c = subscribed(WsClient(server, QUIET, rcvbuf=65536))
	c.raw.send(frame(pub(bytes(1000000))) * 8 + frame(close_payload(1000), FIN | CLOSE))
	becomes(lambda: page(server, "connz")["num_connections"], 0, 10, what="the close")
	c.auto_pong = False
	equal(c.until_eof().count(0), 8000000)
	equal(c.controls, [(FIN | CLOSE, close_payload(1000))])


@test(config=PLAIN + 'max_payload: 4KB, write_deadline: "100s"', natsd_only=True)
def backlog_in_short_frames(server):
	"""nats.go refuses a 64-bit frame length above eight times max_payload."""
	c = subscribed(WsClient(server, QUIET, rcvbuf=65536))
	c.send(pub(bytes(4000)) * 2000)
	c.msgs(2000)
	true(max(len(f.payload) for f in c.frames) < 1 << 16, "a frame is too long")


@test(config=COMPRESSING + "max_pending: 1MB", workers=(1, 2), http=True)
def slow_consumer(server):
	"""The publisher is stalled in the middle of compressed frames, and loses none of them."""
	with subscribed(WsClient(server, QUIET, rcvbuf=4096)):
		publisher = WsClient(server, QUIET, DEFLATE)
		publisher.raw.send(publisher.encode(pub(bytes(50000)) * 10) * 40)
		publisher.silent()
		server.wait_log("Slow Consumer Detected")
		equal(page(server, "varz")["in_msgs"], 400)


# ---- limits ----


@test(config=COMPRESSING + "max_payload: 1200")
def inflated_size_limit(server):
	c = WsClient(server, QUIET, DEFLATE)
	c.send(b"PONG\r\n" * 200)
	c.raw.send(frame(b"PONG\r\n" * 2000))
	c.silent()
	c.send(b"PONG\r\n" * 200 + b"P")
	expect_read_error(server, c, 1009, "maximum payload exceeded")
	c = WsClient(server, QUIET, DEFLATE)
	c.pub("a", bytes(100000))
	c.expect_err("Maximum Payload Violation")
	c.expect_close(1009, "Maximum Message Payload Exceeded")


@test(config=COMPRESSING + ONLY_JOE + "max_payload: 64KB")
def excess_before_login(server):
	"""Each ends its connection long before the authentication timeout."""
	empty_blocks = b"\0\0\0\xff\xff" * 1000
	for data, status in (
			(frame(deflate(b"CONNECT {" + b" " * (16 << 20)), FIN | COMPRESSED | BINARY), (1008, 1009)),
			(frame(first=COMPRESSED | BINARY) + frame(empty_blocks, CONTINUATION) * 200, (1009,)),
			(frame(b"CONNECT {", BINARY) + frame(b" " * 1000, CONTINUATION) * 2000, (1008,)),
			(frame(empty_blocks * 200, COMPRESSED | BINARY, length=(1 << 63) - 1), (1009,)),
			(frame(length=1 << 63), (1002,)),
			(frame(length=(1 << 64) - 1), (1002,))):
		c = WsClient(server, headers=DEFLATE)
		with contextlib.suppress(ConnectionError):
			c.raw.send(data)
		c.until_eof()
		if not server.peer:
			contains(status, int.from_bytes(c.controls[0].payload[:2], "big"))
	WsClient(server, JOE).silent()


@test(config=COMPRESSING + ONLY_JOE, workers=(1,), natsd_only=True)
def empty_fragments_before_login(server):
	def resident_kib():
		return int(re.search(r"VmRSS:\s+(\d+)", read_text(f"/proc/{server.role('front')}/status"))[1])

	def send_fragments(n):
		c.raw.send(frame(first=CONTINUATION) * n + frame(first=FIN | PING))
		c.raw.expect(b"\x8a\0")
	c = WsClient(server, headers=DEFLATE)
	c.raw.send(frame(first=COMPRESSED | BINARY))
	send_fragments(100000)
	before = resident_kib()
	send_fragments(1000000)
	true(resident_kib() - before < 4096, "memory grows with the fragments")


@test(config=PLAIN + "max_connections: 1")
def max_connections(server):
	with subscribed(Client(server, QUIET)):
		c = WsClient(server)
		c.expect_err("maximum connections exceeded")
		c.expect_close(1008, "Maximum Connections Exceeded")


@test(config=ws_config('ping_interval: "50ms"') + "ping_max: 1")
def own_ping_interval(server):
	c = WsClient(server, QUIET)
	c.auto_pong = False
	c.until(b"-ERR 'Stale Connection'\r\n")
	c.expect_close(1001, "Stale Connection")


# ---- logins ----


@test(config=ws_config("authorization { timeout: 0.05 }") + ONLY_JOE)
def own_auth_timeout(server):
	c = WsClient(server)
	c.expect_err("Authentication Timeout")
	c.expect_close(1008, "Authentication Timeout")


@test(config=ws_config("authorization { user: web, password: pw }") + ONLY_JOE)
def own_credentials(server):
	web = JOE | {"user": "web"}
	WsClient(server, web).silent()
	expect_refused(WsClient(server, web | {"pass": "wrong"}))
	expect_refused(WsClient(server, JOE))
	Client(server, web).expect_err("Authorization Violation")


@test(config=ws_config("user_cookie: u, pass_cookie: p") + ONLY_JOE)
def password_cookies(server):
	WsClient(server, QUIET, {"Cookie": 'uu=x; u=joe; p="pw"'}).silent()
	WsClient(server, QUIET, {"Cookie": "u=other; u=joe; p=pw"}).silent()
	WsClient(server, QUIET | {"pass": "pw"}, {"Cookie": "u=joe; p=wrong"}).silent()
	expect_refused(WsClient(server, QUIET | {"pass": "wrong"}, {"Cookie": "u=joe; p=pw"}))
	expect_refused(WsClient(server, QUIET, {"Cookie": "U=joe; P=pw"}))


@test(config=ws_config("token_cookie: t, authorization { token: secret }"))
def token_cookie(server):
	c = WsClient(server, QUIET, {"Cookie": "t=secret"})
	c.silent()
	equal((c.info.get("auth_required"), Client(server).info.get("auth_required")), (True, None))
	expect_refused(WsClient(server, QUIET | {"auth_token": "wrong"}, {"Cookie": "t=secret"}))


@test(http=True, config=ws_config("no_auth_user: web") + """no_auth_user: joe
accounts { A { users: [{user: joe, password: pw}] }, WEB { users: [{user: web, password: pw}] } }""")
def own_no_auth_user(server):
	clients = [WsClient(server), WsClient(server, QUIET), Client(server, QUIET)]
	for c in clients:
		c.silent()
	equal([c["account"] for c in page(server, "connz?auth=1")["connections"]], ["WEB", "WEB", "A"])


@test(config=PLAIN + """authorization { users: [
	{user: web, password: pw, allowed_connection_types: [WEBSOCKET]}
	{user: joe, password: pw, allowed_connection_types: [STANDARD, MQTT_WS, LEAFNODE_WS]} ] }""")
def connection_types(server):
	WsClient(server, JOE | {"user": "web"}).silent()
	Client(server, JOE | {"user": "web"}).expect_err("Authorization Violation")
	expect_refused(WsClient(server, JOE))


# ---- TLS ----


def expect_no_upgrade(server, tls):
	with contextlib.suppress(*REFUSALS):
		WsClient(server, tls=tls)
		raise Failure("the client was accepted")


def expect_certificate(client, name):
	client.silent()
	true(client.socket.getpeercert(True) == cert(name).der(), f"the certificate is not that of {name}")


@test(server=False)
def own_tls():
	rules = 'verify: true, cipher_suites: ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]'
	joe = context(cert("joe"), ssl.TLSVersion.TLSv1_2)
	other_cipher = context(cert("joe"), ssl.TLSVersion.TLSv1_2, "ECDHE-ECDSA-AES128-GCM-SHA256")
	with Server(tls_block("root") + ws_config(tls=tls_block("web", rules))) as server:
		old = WsClient(server, QUIET, tls=joe)
		equal((ws_url(server)[:6], old.info["tls_required"]), ("wss://", True))
		expect_no_upgrade(server, context())
		expect_no_upgrade(server, other_cipher)
		equal(status_of(server, {}), 400)
		expect_certificate(TlsClient(server, QUIET, ctx=other_cipher), "root")
		reload(server, tls_block("root") + ws_config(tls=tls_block("ann", rules)))
		expect_certificate(old, "web")
		expect_certificate(WsClient(server, QUIET, tls=joe), "ann")
		expect_certificate(TlsClient(server, QUIET), "root")


@test(server=False)
def mapped_certificate():
	"""The name alone admits only users whom no certificate can select."""
	users = """authorization { users: [{user: "joe@example.com"}, {user: joe, password: pw}
		{user: local, allowed_connection_types: [STANDARD]}] }"""
	with Server(ws_config(tls=tls_block(options="verify_and_map: true")) + users) as server:
		WsClient(server, QUIET, tls=context(cert("joe"))).silent()
		expect_refused(WsClient(server, QUIET, tls=context(cert("ann"))))
		Client(server, {"user": "joe@example.com"}).expect_err("Authorization Violation")
		Client(server, QUIET | {"user": "local"}).silent()
		Client(server, JOE).silent()
	with Server(PLAIN + tls_block(options="verify_and_map: true") + users) as server:
		c = WsClient(server, {"user": "joe@example.com"})
		equal(c.info.get("tls_required"), None)
		expect_refused(c)


@test(server=False, natsd_only=True)
def pinned_certificates():
	def pinning(*names):
		return ws_config(tls=tls_block(options=f"verify: true, pinned_certs: {[cert(n).pin() for n in names]}"))
	with Server(pinning("joe", "ann")) as server:
		joe, ann = (subscribed(WsClient(server, QUIET, tls=context(cert(n)))) for n in ("joe", "ann"))
		plain = subscribed(Client(server, QUIET))
		expect_no_upgrade(server, context(cert("root")))
		reload(server, pinning("joe"))
		ann.expect_eof()
		joe.silent()
		plain.silent()


# ---- operation ----


@test(server=False)
def configuration_errors():
	users = "authorization { users: [{user: a, password: b}] }"
	for config, reason in (
			(ws_config(tls="") + tls_block(), "websocket requires TLS configuration"),
			(ws_config("origin: a"), "unable to parse allowed origin: "),
			(ws_config('origin: "ftp://a"'), "must be absolute URLs with http or https scheme"),
			(ws_config('origin: "http://"'), "host is required"),
			(ws_config("origins: [ 1 ]"), "unsupported type in array int64"),
			(ws_config("handshake_timeout: true"), "error parsing handshake timeout: unsupported type bool"),
			(ws_config("no_auth_user: x") + users, 'no_auth_user: "x" not present'),
			(ws_config("authorization { user: x }") + users, "websocket authentication username not compatible"),
			(ws_config("authorization { token: x }") + users, "websocket authentication token not compatible"),
			(ws_config("jwt_cookie: j"), 'is required for JWT authentication via cookie "j"'),
			(ws_config("headers { Host: x }"), 'invalid header "Host" not allowed'),
			(ws_config("headers { sec-websocket-a: x }"), '"Sec-WebSocket-" prefix not allowed'),
			(ws_config("headers { a: 1 }"), "error parsing header key a: unsupported type int64"),
			(ws_config('advertise: "a:b"'), "Unable to get websocket connect URLs"),
			(ws_config("colour: red"), 'unknown field "colour"')):
		with Server(config, start=False) as server:
			refuses_to_start(server, reason)


@test(config=ws_config("authorization { token: first-secret }"))
def reload_refused(server):
	reload(server, ws_config("authorization { token: second-secret }"), "config reload not supported for Websocket")
	WsClient(server, QUIET | {"auth_token": "first-secret"}).silent()
	true(server.peer or "-secret" not in server.settled_log(), "a token is in the log")


@test(config=PLAIN, workers=(1,))
def reload_before_upgrade(server):
	"""The login follows the configuration at the time of the upgrade."""
	anonymous, joe = not_upgraded(server), not_upgraded(server)
	reload(server, PLAIN + f"authorization {{ users: [{{user: joe, password: pw}}, {{nkey: {Key('web').public}}}] }}")
	anonymous.upgrade()
	anonymous.sub("a")
	expect_refused(anonymous)
	joe.upgrade()
	true(joe.info.get("nonce"), "INFO has no nonce")
	joe.connect(**JOE)
	joe.silent()


@test(config=PLAIN, workers=(1,))
def shutdown(server):
	waiting, c = not_upgraded(server), subscribed(WsClient(server, QUIET))
	server.finish()
	c.expect_close(1001, "Server Shutdown")
	waiting.raw.expect_eof()


@test(config=PLAIN + 'lame_duck_duration: "2m", lame_duck_grace_period: "1m"', workers=(1,))
def lame_duck(server):
	def listener_closed():
		try:
			Client(port, info=False).close()
		except ConnectionError:
			return True
		return False
	port, waiting, c = ws_port(server), not_upgraded(server), subscribed(WsClient(server, QUIET | {"protocol": 1}))
	server.signal(signal.SIGUSR2)
	wait_until(lambda: c.read_info().get("ldm"), "the lame duck INFO")
	wait_until(listener_closed, "the listener to close")
	waiting.raw.expect_eof()
	c.silent()
	server.signal(signal.SIGINT)
	c.expect_close(1001, "Server Shutdown")
	server.process.wait(seconds(20))


@test(http=True, workers=(1,), config=ws_config('compress: true, origin: "http://a.test", handshake_timeout: 60'))
def monitoring(server):
	port = ws_port(server)
	equal(ws_url(server), f"ws://127.0.0.1:{port}")
	server.wait_log(f"Listening for websocket clients on ws://127.0.0.1:{port}")
	server.wait_log("Websocket not configured with TLS. DO NOT USE IN PRODUCTION!")
	with not_upgraded(server), subscribed(WsClient(server, QUIET, {"X-Forwarded-For": "192.0.2.1"})) as c:
		equal([c.info.get(key) for key in ("host", "port", "client_ip")], ["127.0.0.1", port, "127.0.0.1"])
		varz = page(server, "varz")
		equal(varz["websocket"], {"host": "127.0.0.1", "port": port, "no_tls": True, "compression": True,
		                          "allowed_origins": ["http://a.test"], "handshake_timeout": 60 * 10**9})
		equal((varz["connections"], varz["total_connections"]), (1, 1))
		listed = page(server, "connz?state=all")["connections"]
		equal([(one["type"], one["ip"]) for one in listed], [("websocket", "127.0.0.1")])
		c.raw.send(frame(masked=False))
		server.wait_log(f"192.0.2.1/127.0.0.1:{listed[0]['port']} - wid:{c.info['client_id']}")


main()
