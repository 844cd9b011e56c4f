#!/usr/bin/env python3
"""The parcel of a real front is read and changed on its way, as a compromised front could fill it."""

import contextlib
import json
import os
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import SOURCE, Server, Skip, certs, equal, main, mqtt, test
from harness.build import need_kill_points
from harness.claims import (
	OTHER_USER,
	SIGNER,
	STRANGER,
	SYS,
	USER,
	A,
	B,
	account,
	config,
	ends,
	login,
	payload_of,
	sign,
	user,
)
from harness.installation import hand_over, restart_front
from harness.nkeys import Key
from harness.operate import JS, contains
from harness.runner import add
from harness.topology import route_port
from harness.wire import QUIET, Client
from harness.wire_tls import TlsClient, cbc_context, context
from harness.wire_ws import WsClient, frame, ws_config

# Runs the front behind a relay of its control socket.  It changes the descriptors of the old front's SOCKETS (42).
# At PACKED (43) it saves the image of the PARCEL (41) as `image`, and makes the replacements that `edits` lists.
# RETIRING (39) waits for the end of the FIFO `hold`, if there is one.
RELAY = """
import contextlib, json, os, select, socket, subprocess, sys
here = os.path.dirname(sys.argv[0])
outer = socket.socket(fileno=os.dup(3))
inner, front = socket.socketpair(type=socket.SOCK_SEQPACKET)
if not os.fork():
	os.dup2(front.fileno(), 3)
	os.execv(sys.argv[1], sys.argv[1:])
front.close()

def cipher(text):
	return subprocess.check_output(["openssl", "enc", "-chacha20", "-K", key.hex(), "-iv", "00" * 16], input=text)

def edit_image():
	text = cipher(os.pread(image, 1 << 20, 0))
	open(here + "/image", "wb").write(text)
	for old, new in json.load(open(here + "/edits")):
		assert len(old) == len(new) and text.count(old.encode()) == 1
		text = text.replace(old.encode(), new.encode())
	os.pwrite(image, cipher(text), 0)

while True:
	source = select.select([outer, inner], [], [])[0][0]
	try:
		data, fds, _, _ = socket.recv_fds(source, 1 << 20, 64)
	except ConnectionResetError:  # the front has left a message unread; its own follow
		continue
	if not data:
		break
	sent = fds
	if data[0] == 39 and os.path.exists(here + "/hold"):
		open(here + "/hold").read()
	if data[0] == 41:
		image, key = os.dup(fds[0]), data[-32:]
	if data[0] == 43:
		edit_image()
	if source is inner and data[0] == 42:
		others = socket.socketpair()
		sent = %s
		data = data[:2] + bytes([len(sent), 0]) + data[4:]
	with contextlib.suppress(ConnectionError):  # the front may exit before its last messages are relayed
		socket.send_fds(inner if source is outer else outer, [data], sent)
	for fd in fds:
		os.close(fd)
"""
AUDITED = "Finished verifying the logins"
HASH = "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW"  # of "pw"
PROXY = Key("proxy")


@contextlib.contextmanager
def relayed(text="", descriptors="fds"):
	need_kill_points()
	with tempfile.TemporaryDirectory() as name:
		top = Path(name)
		top.chmod(0o777)
		(top / "relay").write_text(RELAY % descriptors)
		(top / "edits").write_text("[]")
		with Server(text, workers=1, env={"NATSD_FRONT_WRAPPER": f"{sys.executable} {top}/relay"}) as server:
			yield server, top


# ---- other descriptors ----

def with_other_descriptors(change, outcome):
	def case():
		with relayed(descriptors=change) as (server, _):
			first, second = login(server), login(server)
			contains(restart_front(server), outcome)
			first.until_eof()
			(second.flush if "kept" in outcome else second.until_eof)()
			login(server)
	return case


for title, others, said in (("a_socket_pair", "[others[0].fileno(), fds[1]]", "kept 1 client connection; closed 1 that the new"),
                            ("a_pipe", "[os.pipe()[0], fds[1]]", "kept 1 client connection; closed 1 that the new"),
                            ("too_many_sockets", "fds * 2", "the hand-over failed")):
	add(f"a_parcel_with_{title}", with_other_descriptors(others, said), server=False, natsd_only=True)


# ---- links that the count has missed ----

def a_late_route(make_context, outcome):
	def case():
		authority = certs.Authority()
		cert = authority.issue("route")
		tls = f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{authority.cert}", timeout: 30 }}'
		with relayed(f'cluster {{ name: c, listen: "127.0.0.1:-1", {tls} }}') as (server, top), ThreadPoolExecutor(1) as pool:
			client, route = login(server), TlsClient(route_port(server), {"cluster": "c"}, first=True, ctx=make_context(cert))
			os.mkfifo(top / "hold")
			said = pool.submit(restart_front, server)
			with open(top / "hold", "wb"):
				route.send('INFO {"server_id":"x"}\r\n')
				route.flush()
			contains(said.result(), outcome)
			for each in (client, route):
				(each.flush if "kept" in outcome else each.until_eof)()
	return case


add("a_late_route_is_kept", a_late_route(context, "kept 1 client connection and 1"), server=False, natsd_only=True)
add("a_late_route_with_cbc_drops_the_parcel", a_late_route(cbc_context, "the hand-over failed"), server=False, natsd_only=True)


# ---- forged logins ----

def forge(server, top, *edits):
	(top / "edits").write_text(json.dumps(edits))
	outcome = restart_front(server)
	server.wait_log(AUDITED)
	return outcome


def other_signature(client, key):
	return key.signature(client.info["nonce"]), OTHER_USER.signature(client.info["nonce"])


@test(server=False, natsd_only=True)
def forged_user_jwts():
	"""Claims are refused at once, and signatures by the audit."""
	unsigned, delegated = user(A, name="unsigned"), user(A, by=SIGNER)
	with relayed(config(account(A, signing_keys=[SIGNER.public]), account(B))) as (server, top):
		honest, thief, *others = [login(server, jwt) for jwt in (user(A), user(A, name="stolen"), unsigned, delegated)]
		equal(forge(server, top, other_signature(thief, USER), (unsigned, sign(payload_of(unsigned), B)), (delegated, user(A, by=B))),
		      "kept 3 client connections; closed 1 that the new natsd-front refused")
		for client in (thief, *others):
			ends(client)
		honest.flush()


@test(server=False, natsd_only=True)
def a_refused_device_leaves_its_will_and_keeps_its_session():
	users = f'authorization {{ users: [{{ user: w, password: "{HASH}" }}, {{ user: d, password: right }}] }}'
	returning = {"user": "d", "password": "right", "clean": False, "properties": [(mqtt.SESSION_EXPIRY, 600)]}
	with relayed(mqtt.config(rest=users)) as (server, top):
		watcher = mqtt.Device(server, user="w", password="pw").subscribe("will", 1)
		device = mqtt.Device(server, "d", True, will=mqtt.Message("will", "gone", 1), **returning).subscribe("t", 2)
		watcher.publish("t", "x", 2)
		unacknowledged = device.message()
		equal(forge(server, top, ("d\5\0\0\0right", "d\5\0\0\0wrong")), "kept 1 client connection; closed 1 that the new natsd-front refused")
		device.closed(0x87)
		watcher.expect("will", "gone", 1)
		equal(mqtt.Device(server, "d", True, **returning).message(), unacknowledged._replace(dup=True))
		watcher.silent()


@test(server=False, natsd_only=True)
def a_forged_account_jwt():
	"""It names another signing key, which has issued the user."""
	true_account, true_user = account(A, signing_keys=[SIGNER.public]), user(A, by=SIGNER)
	forged_account = sign(payload_of(account(A, signing_keys=[B.public])), STRANGER)
	with relayed(config(true_account)) as (server, top):
		admin, client = login(server, user(SYS)), login(server, true_user)
		equal(forge(server, top, (true_account, forged_account), (true_user, user(A, by=B))),
		      "kept 1 client connection; closed 1 that the new natsd-front refused")
		ends(client)
		admin.flush()
		login(server, true_user)


def through_proxy(server):
	client = Client(server)
	client.connect(**QUIET, user="u", proxy_sig=PROXY.signature(client.info["nonce"]))
	client.flush()
	return client


@test(server=False, natsd_only=True)
def a_forged_proxy_signature():
	text = f"proxies {{ trusted: [{{ key: {PROXY.public} }}] }}\nauthorization {{ users: [{{ user: u, proxy_required: true }}], timeout: 60 }}"
	with relayed(text) as (server, top):
		honest, forged = through_proxy(server), through_proxy(server)
		equal(forge(server, top, other_signature(forged, PROXY)), "kept 2 client connections")
		ends(forged)
		honest.flush()


# ---- the stored sample ----

def up_to_its_end(image):
	"""The memory is larger than the image, whose last record has type 24."""
	at, kind = 12, 0
	while kind != 24:
		kind = int.from_bytes(image[at:at + 2], "little")
		at += 6 + int.from_bytes(image[at + 2:at + 6], "little")
	return image[:at]


@test(server=False, natsd_only=True)
def a_live_image():
	"""With NATSD_WRITE_IMAGE=1 it is stored, and test_image continues these conversations in every later release."""
	if "NATSD_WRITE_IMAGE" not in os.environ:
		raise Skip("NATSD_WRITE_IMAGE is not set")
	users = f'{{ user: alice, password: pw }}, {{ user: hashed, password: "{HASH}" }}, {{ nkey: {USER.public} }}'
	authority = certs.Authority()
	cert = authority.issue("alice")
	tls = f'allow_non_tls: true\ntls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{authority.cert}", verify: true }}\n'
	with relayed(JS + tls + ws_config("") + f"authorization {{ users: [{users}] }}") as (server, top):
		first, second = Client(server, QUIET | {"user": "hashed", "pass": "pw", "name": "first"}), Client(server)
		second.connect(**QUIET, nkey=USER.public, sig=USER.signature(second.info["nonce"]))
		ws = WsClient(server, QUIET | {"user": "alice", "pass": "pw"}, {"Nats-No-Masking": "true"})
		secure = TlsClient(server, QUIET | {"user": "alice", "pass": "pw"}, cert=cert)
		for client in (first, second, ws, secure):  # so that the next PING is minutes away
			client.expect("PING\r\n")
			client.send("PONG\r\n")
		first.send("SUB a 7\r\nUNSUB 7 2\r\nPUB a 0\r\n\r\nPUB a 3\r\nx")
		first.msg()
		second.sub("a", "q", sid=8)
		ws.raw.send(frame(b"PING\r\n", masked=False)[:-4])
		second.flush()
		hand_over(server, 4)
		image = up_to_its_end((top / "image").read_bytes())
		with open(f"{SOURCE}/tests/fuzz/corpus/image/live-{image[8]}", "xb") as file:
			file.write(image)


main()
