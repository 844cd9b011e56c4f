#!/usr/bin/env python3
"""OCSP stapling and the check of client certificates, against a responder made of openssl(1)."""

import base64
import json
import os
import pathlib
import signal
import socket
import ssl
import tempfile
import time

from harness import REFUSALS, Server, becomes, certs, equal, main, seconds, test, true, wait_until
from harness.claims import rejection
from harness.installation import command, hand_over
from harness.ocsp_responder import CA, Checked, openssl
from harness.operate import reload
from harness.web import page
from harness.wire import QUIET
from harness.wire_tls import TlsClient, context

PLAIN = CA.issue("no-responder")


def der(tag, *parts):
	body = b"".join(parts)
	length = len(body).to_bytes(2 if len(body) > 255 else 1, "big")
	return bytes([tag]) + (bytes([0x80 + len(length)]) if len(body) > 127 else b"") + length + body


class ShortLived(Checked):
	"""Its answers last a few seconds, which openssl(1) cannot express."""

	def response(self, request):
		if self.status == "away":
			return b""
		now, end = (der(0x18, time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + t)).encode())
		            for t in (0, seconds(2) + 1))
		signer = der(0x30, der(0x31, der(0x30, bytes.fromhex("0603550403"), der(0x0c, b"natsd test ca"))))
		single = der(0x30, request[8:], der(0x80) if self.status == "good" else der(0xa1, now), now, der(0xa0, end))
		data = der(0x30, der(0xa1, signer), now, der(0x30, single))
		ecdsa_sha256, basic = bytes.fromhex("300a06082a8648ce3d040302"), bytes.fromhex("06092b0601050507300101")
		signed = der(0x30, data, ecdsa_sha256, der(3, b"\0", openssl("dgst", "-sha256", "-sign", CA.key, data=data)))
		return der(0x30, der(0x0a, b"\0"), der(0xa0, der(0x30, basic, der(4, signed))))


def tls(cert, more="handshake_first: true"):
	return (f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{CA.cert}", '
	        f'timeout: {seconds(10)}, {more} }}\n')


def staple(server):
	text = openssl("s_client", "-status", "-connect", f"127.0.0.1:{server.port}").decode()
	true("BEGIN CERTIFICATE" in text, "the handshake succeeds")
	return text.split("Cert Status: ")[1].split()[0] if "Cert Status: " in text else None


def must_staple(status="good"):
	return Checked(status, "tlsfeature=status_request")


@test(server=False, natsd_only=True)
def stapling_modes_and_reload():
	first, ordinary = must_staple(), Checked()
	with Server(tls(first)) as server:
		equal(staple(server), "good")
		first.status = "away"
		for text, expected in ((tls(first), "good"), (tls(first) + "ocsp: false", None), (tls(ordinary), None),
		                       (tls(must_staple("revoked")), "revoked"), (tls(ordinary) + "ocsp { mode: always }", "good")):
			reload(server, text)
			equal(staple(server), expected)
		reload(server, tls(must_staple("away")), "bad OCSP status update")
		equal(staple(server), "good")
	with Server(tls(ordinary)) as server:
		reload(server, tls(must_staple()))
		equal(staple(server), "good")


@test(server=False)
def no_start_without_a_good_staple():
	for text in (tls(must_staple("away")), tls(must_staple("revoked")) + "ocsp { mode: must }"):
		server = Server(text, start=False)
		try:
			server.start(wait=False)
			server.gives_up()
		finally:
			server.cleanup()


@test(server=False, natsd_only=True)
def a_successor_serves_without_a_staple():
	cert = ShortLived()
	with Server(tls(cert) + "ocsp { mode: always }") as server:
		client, cert.status = TlsClient(server, QUIET, first=True), "away"
		client.flush()
		end = time.time() + seconds(2) + 2
		wait_until(lambda: time.time() > end, "the staple's expiry", 30, every=0.1)
		hand_over(server, 1)
		client.flush()
		equal(staple(server), None)
		cert.status = "revoked"
		command(server, "restart-front")
		equal(server.process.wait(seconds(20)), 0)


@test(server=False, natsd_only=True)
def options_are_checked():
	equal(rejection('ocsp { url: "http://127.0.0.1", allowed_clockskew: "5m" }'), "")
	for text, error in (('ocsp { allowed_clockskew: "6m" }', "6m0s is not between 0 and 5m0s"),
	                    ("ocsp { allowed_clockskew: -1 }", "is not between"),
	                    ('ocsp { urls: ["http://127.0.0.1"] }', "unsupported field"),
	                    ("ocsp_cache { local_store: 1 }", "unknown field"),
	                    ("ocsp_cache { save_interval: x }", "conversion error"),
	                    ("OCSP { MODE: never }", "unsupported field"),
	                    (tls(PLAIN, "ocsp_peer: true"), "requires TLS verify")):
		true(error in rejection(text), error)


@test(server=False)
def later_revocation():
	cert = ShortLived(extensions="tlsfeature=status_request")
	with Server(tls(cert)) as auto, Server(tls(cert) + "ocsp { mode: must }") as must:
		equal(staple(auto), "good")
		cert.status = "revoked"
		equal(must.process.wait(seconds(20)), 0)
		becomes(lambda: staple(auto), "revoked", 10, every=0.2, what="the renewed staple")


@test(server=False, natsd_only=True)
def staple_is_saved_and_verified():
	cert, other = must_staple(), must_staple("revoked")
	with tempfile.TemporaryDirectory() as top:
		for _ in range(2):
			with Server(tls(cert) + f'store_dir: "{top}"') as server:
				equal((staple(server), cert.asked), ("good", 1))
		os.rename(f"{top}/ocsp/{cert.sha256()}", f"{top}/ocsp/{other.sha256()}")
		with Server(tls(other) + f'store_dir: "{top}"') as server:
			equal(staple(server), "revoked")


def peers(options=""):
	return (tls(PLAIN, f"verify: true, ocsp_peer {{ verify: true, ca_timeout: {seconds(9)}, {options} }}") +
	        "accounts { S { users: [{user: s}] } }\nsystem_account: S\nno_auth_user: s\n")


def admitted(server, cert):
	try:
		TlsClient(server, QUIET, cert=cert).flush()
	except REFUSALS:
		return False
	return True


@test(config=peers(), http=True, natsd_only=True)
def clients_are_checked_and_answers_cached(server):
	good, delegate = Checked(), CA.issue("delegate", usage="OCSPSigning")
	for cert in (good, good, PLAIN, Checked(signer=delegate)):
		true(admitted(server, cert), "a good certificate is admitted")
	for cert in (Checked("revoked"), Checked("unknown"), Checked("away"), Checked(signer=PLAIN),
	             Checked(signer=certs.Authority()), Checked(about=good)):
		equal((admitted(server, cert), cert.asked), (False, 1))
	cache = page(server, "varz")["ocsp_peer_cache"]
	equal((good.asked, cache["cache_hits"], cache["cached_revoked_responses"]), (1, 1, 1))


@test(config=peers("unknown_is_good: true, allow_when_ca_unreachable: true") + "ocsp_cache: false")
def lenient_options(server):
	cert = Checked()
	for status in ("good", "unknown", "away", "revoked"):
		cert.status = status
		equal(admitted(server, cert), status != "revoked", status)
	reload(server, peers("warn_only: true") + "ocsp_cache: false")
	true(admitted(server, cert), "a revocation is only logged")


@test(config=peers() + "ocsp_cache: false")
def revoked_intermediate_makes_events(server):
	watcher = TlsClient(server, QUIET, cert=PLAIN)
	watcher.sub("$SYS.SERVER.*.OCSP.>")
	watcher.flush()
	authority = Checked("revoked", "basicConstraints=critical,CA:TRUE")
	true(not admitted(server, certs.make("leaf", authority, "basicConstraints=CA:FALSE").with_chain(authority)),
	     "the chain is refused")
	link, reject = (json.loads(m.payload) for m in watcher.msgs(2))
	equal((base64.b64decode(link["link"]["raw"]), link["reason"]),
	      (authority.der(), "Invalid OCSP response status: revoked"))
	equal((reject["kind"], reject["peer"]["subject"], reject["reason"]), ("Client", "CN=leaf", "client not OCSP valid"))


@test(config=peers("allow_when_ca_unreachable: true, cache_ttl_when_next_update_unset: 1, allowed_clockskew: 0") +
      "ocsp_cache { preserve_revoked: true }", http=True, natsd_only=True)
def expired_revocation_outlasts_the_responder(server):
	def refused_until(condition):
		true(not admitted(server, cert), "it stays revoked")
		return condition()
	cert = Checked("revoked")
	cert.next_update = ()
	wait_until(lambda: refused_until(lambda: "cached_responses" in page(server, "varz")["ocsp_peer_cache"]), "the answer")
	cert.status, cert.asked = "away", 0
	wait_until(lambda: refused_until(lambda: cert.asked >= 2), "its expiry", every=0.2)


@test(config=peers(), natsd_only=True)
def sessions_are_not_resumed(server):
	ctx = context(Checked())
	first = TlsClient(server, QUIET, ctx=ctx)
	first.flush()
	with socket.create_connection(("127.0.0.1", server.port)) as raw:
		raw.recv(4096)
		true(not ctx.wrap_socket(raw, session=first.socket.session).session_reused, "it shows its chain again")


@test(config=peers())
def refusal_is_an_alert(server):
	cert = Checked("revoked")
	for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
		try:
			outcome = TlsClient(server, ctx=context(cert, version)).socket.recv(1)
		except ssl.SSLError as e:
			outcome = e.reason
		equal(outcome, "SSLV3_ALERT_BAD_CERTIFICATE")


def saved(folder):
	file = pathlib.Path(folder, "cache.json")
	return json.loads(file.read_text()) if file.exists() else {}


@test(server=False)
def cache_is_saved_and_verified():
	good, revoked, impostor = Checked(), Checked("revoked"), Checked("revoked")
	keys = [base64.b64encode(bytes.fromhex(cert.sha256())).decode() for cert in (good, revoked, impostor)]
	with tempfile.TemporaryDirectory() as top:
		text = peers() + f'ocsp_cache {{ local_store: "{top}/c" }}'
		with Server(text) as server:
			equal([admitted(server, cert) for cert in (good, revoked)], [True, False])
		entries = saved(f"{top}/c")
		equal([entries[key]["resp_status"] for key in keys[:2]], ["good", "revoked"])
		pathlib.Path(top, "c/cache.json").write_text(json.dumps({**entries, keys[2]: entries[keys[0]]}))
		with Server(text) as server:
			equal([(admitted(server, cert), cert.asked) for cert in (good, revoked, impostor)],
			      [(True, 1), (False, 1), (False, 1)])


@test(config=peers(), natsd_only=True)
def cache_moves_and_outlives_the_front(server):
	cert = Checked()
	true(admitted(server, cert), "it is good")
	reload(server, peers() + "ocsp_cache { local_store: moved, save_interval: 1 }")
	wait_until(lambda: saved(f"{server.dir}/moved"), "the periodic save", every=0.05)
	os.kill(server.role("front"), signal.SIGKILL)
	server.wait_log("natsd-front is back")
	equal((admitted(server, cert), cert.asked), (True, 1))


@test(config='server_name: s\njetstream { store_dir: js }\nmqtt { listen: "127.0.0.1:-1"\n' +
      tls(PLAIN, f"verify: true, ocsp_peer {{ verify: true, ca_timeout: {seconds(9)} }}") + "}", http=True)
def mqtt_listener_checks_on_its_own(server):
	address = ("127.0.0.1", page(server, "varz")["mqtt"]["port"])
	for status, expected in (("good", "TLSv1.2"), ("revoked", "SSLV3_ALERT_BAD_CERTIFICATE")):
		ctx = context(Checked(status), ssl.TLSVersion.TLSv1_2)
		try:
			outcome = ctx.wrap_socket(socket.create_connection(address)).version()
		except ssl.SSLError as e:
			outcome = e.reason
		equal(outcome, expected)


@test(server=False, natsd_only=True)
def leaf_connections():
	"""Each end checks the other.  The dialling end needs no `verify` for that."""
	ours, theirs = Checked("revoked", "subjectAltName=IP:127.0.0.1"), Checked("revoked")
	check = f"timeout: 20, ocsp_peer {{ verify: true, ca_timeout: {seconds(9)} }}"
	true("requires TLS verify" in rejection(f"leafnodes {{ port: -1, {tls(ours, check)} }}"), "a listener does")
	with Server(f'ocsp_cache: false\nleafnodes {{ listen: "127.0.0.1:-1", {tls(ours, check + ", verify: true")} }}',
	            http=True) as hub:
		remote = f'url: "tls://127.0.0.1:{page(hub, "varz")["leaf"]["port"]}", {tls(theirs, check)}'
		with Server(f'ocsp_cache: false\nleafnodes {{ reconnect: "50ms", remotes: [{{ {remote} }}] }}') as spoke:
			spoke.wait_log("server not OCSP valid")
			ours.status = "good"
			hub.wait_log("client not OCSP valid")
			equal(page(hub, "leafz")["leafnodes"], 0)
			theirs.status = "good"
			wait_until(lambda: page(hub, "leafz")["leafnodes"], "a leaf connection", every=0.02)


if __name__ == "__main__":
	main()
