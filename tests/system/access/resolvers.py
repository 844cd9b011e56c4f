#!/usr/bin/env python3
"""Account resolvers: directories and their keeper, URLs, and JetStream limits from claims."""

import contextlib
import hashlib
import http.server
import os
import pathlib
import signal
import ssl
import tempfile
import threading

from harness import Server, becomes, certs, equal, main, test, true, wait_until
from harness.claims import (
	ISSUED,
	JETSTREAM,
	OPERATOR,
	OPERATOR_SIGNER,
	OTHER_USER,
	SIGNER,
	STRANGER,
	SYS,
	USER,
	A,
	B,
	account,
	arrives,
	ask,
	attempt,
	config,
	ends,
	login,
	manage,
	push,
	refuses,
	request,
	token,
	user,
)
from harness.operate import reload
from harness.web import page

FAILED = "jwt update resulted in error - "


@contextlib.contextmanager
def directory(options="type: full", *accounts, preload=True):
	"""A configuration with JetStream, and its directory of JWTs."""
	with tempfile.TemporaryDirectory() as top:
		yield (config(*accounts, resolver=f'{{ dir: "{top}/jwt", {options} }}', preload=preload) +
		       f'jetstream {{ store_dir: "{top}" }}\n', pathlib.Path(top, "jwt"))


def delete(server, key, by=OPERATOR, subject=None):
	return manage(server, "$SYS.REQ.CLAIMS.DELETE", token("generic", subject or by, by, {"accounts": [key.public]}))


def kill(server, role):
	os.kill(server.role(role), signal.SIGKILL)
	server.wait_log(f"natsd-{role} is back")


@test(server=False)
def updates_are_checked_and_stored():
	with directory("type: full, limit: 2") as (text, path), Server(text) as server:
		file = path / f"{A.public}.jwt"
		push(server, account(A, STRANGER), FAILED + "account JWT issuer is not trusted")
		equal(manage(server, f"$SYS.REQ.ACCOUNT.{B.public}.CLAIMS.UPDATE", account(A)),
		      FAILED + "subject does not match jwt content")
		true(not file.exists(), "nothing is stored")
		equal(manage(server, "$SYS.REQ.CLAIMS.UPDATE", account(A)), "jwt updated")
		good = account(A, mappings={"foo": [{"subject": "bar"}]})
		push(server, good)
		push(server, account(A, iat=ISSUED - 1), FAILED + "jwt is older than the stored jwt, it must be re-issued")
		push(server, account(A, mappings={"foo": [{"subject": "dup", "weight": 5}] * 2}),
		     'jwt validation failed - mapping "foo": duplicate entry for "dup"')
		push(server, account(B), FAILED + "jwt store is full")
		equal((file.read_text(), file.stat().st_mode & 0o777), (good, 0o600))
		c = login(server, user(A))
		c.sub("bar")
		c.flush()
		equal(arrives(login(server, user(A)), "foo", c), ["bar"])


@test(server=False)
def lookup_list_and_pack():
	jwt = account(SYS, OPERATOR_SIGNER)
	with directory() as (text, _), Server(text) as server, login(server, user(SYS)) as c:
		equal(request(c, f"$SYS.REQ.ACCOUNT.{SYS.public}.CLAIMS.LOOKUP"), jwt.encode())
		equal(request(c, f"$SYS.REQ.ACCOUNT.{A.public}.CLAIMS.LOOKUP"), b"")
		equal(ask(c, "$SYS.REQ.CLAIMS.LIST")["data"], [SYS.public])
		equal(request(c, "$SYS.REQ.CLAIMS.PACK", hashlib.sha256(jwt.encode()).digest()), b"")
		equal(request(c, "$SYS.REQ.CLAIMS.PACK", bytes(32)), f"{SYS.public}|{jwt}".encode())
		equal(c.msg().payload, b"")


@test(server=False)
def deletion_outlives_a_restart():
	with directory("type: full, allow_delete: true", account(A)) as (text, path):
		with Server(text) as server:
			c = login(server, user(A))
			refusals = (delete(server, A, STRANGER), delete(server, A, subject=OPERATOR_SIGNER), delete(server, SYS))
			equal([r.split(" - ")[1] for r in refusals],
			      ["not trusted", "not self signed", "not allowed to delete system account"])
			equal(delete(server, A), "deleted 1 accounts")
			ends(c, "Account Authentication Expired")
			equal([f.name for f in path.glob(A.public + "*")], [A.public + ".jwt.deleted"])
		with Server(text) as server:
			push(server, account(A), FAILED + "jwt was deleted, it must be re-issued")
			push(server, account(A, iat=ISSUED + 1))
			login(server, user(A))


@test(server=False, natsd_only=True)
def existing_directory_and_bootstrap():
	with directory(preload=False) as (text, path):
		path.mkdir()
		(path / f"{A.public}.jwt").write_text(account(A) + "\n")
		(path / f"{SIGNER.public}.jwt").write_text(account(A))
		with Server(text) as server:
			c = login(server, user(A))
			refuses(server, user(SIGNER))
			refuses(server, user(B))
			(path / f"{B.public}.jwt").write_text(account(B))
			login(server, user(B))
			push(server, account(SYS))
			server.wait_log("System account fetched and updated")
			(path / f"{A.public}.jwt").write_text(account(A, revocations={"*": ISSUED}))
			reload(server, text)
			ends(c, "User Authentication Revoked")


@test(server=False, natsd_only=True)
def keeper_is_confined_and_replaceable():
	with directory("type: full", account(A)) as (text, path), Server(text) as server:
		status = pathlib.Path(f"/proc/{server.role('keeper')}/status").read_text()
		true("Seccomp:\t2" in status, "it has a system call filter")
		os.kill(server.role("keeper"), signal.SIGSTOP)
		a, system = login(server, user(A)), login(server, user(SYS))
		system.sub("reply")
		system.pub("$SYS.REQ.CLAIMS.UPDATE", account(B), "reply")
		system.silent()
		kill(server, "keeper")
		true(b"jwt updated" in system.msg().payload, "the next keeper writes it")
		equal((path / f"{B.public}.jwt").read_text(), account(B))
		a.silent()
		kill(server, "front")
		login(server, user(B))


@test(server=False)
def cache_looks_up_and_evicts():
	with directory("type: cache, limit: 2") as (text, path), Server(text) as server:
		push(server, account(A), "jwt update cache skipped")
		peer = login(server, user(SYS))
		peer.sub("$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP")
		peer.flush()
		for key in (A, B):
			c = attempt(server, user(key))
			peer.pub(peer.msg().reply, account(key))
			c.expect("PONG\r\n")
		equal(len(list(path.iterdir())), 2)
		push(server, account(B, name="new"), "jwt updated cache")


@test(server=False, natsd_only=True)
def a_push_ends_the_lookup():
	with directory('type: full, timeout: "600s"') as (text, _), Server(text + "\nauthorization { timeout: 600 }") as server:
		silent = login(server, user(SYS))
		silent.sub("$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP")
		silent.flush()
		c = attempt(server, user(A))
		silent.msg()
		push(server, account(A))
		c.expect("PONG\r\n")


@test(server=False, natsd_only=True)
def packs_of_other_servers_are_merged():
	with directory('type: full, interval: "100ms"', account(A)) as (text, path), Server(text) as server:
		peer = login(server, user(SYS))
		peer.sub("$SYS.REQ.CLAIMS.PACK", "responder")
		reply = peer.msg().reply
		for key, jwt in ((A, account(A, iat=ISSUED - 1)), (SIGNER, account(SIGNER, STRANGER)), (B, account(B))):
			peer.pub(reply, f"{key.public}|{jwt}")
		wait_until((path / f"{B.public}.jwt").exists, "the new account")
		equal((path / f"{A.public}.jwt").read_text(), account(A))
		equal(len(list(path.iterdir())), 3)


def create(c, name):
	return ask(c, f"$JS.API.STREAM.CREATE.{name}", {"name": name}).get("error", {}).get("err_code")


@test(server=False, workers=(2,))
def jetstream_limits_follow_claims(workers):
	with directory("type: full", account(A)) as (text, _):
		with Server(text, workers) as server:
			c = login(server, user(A))
			equal(ask(c, "$JS.API.INFO")["error"]["err_code"], 10039)
			push(server, account(A, iat=ISSUED + 1, limits=dict(JETSTREAM, streams=1)))
			equal(create(c, "one"), None)
			if not server.peer:
				kill(server, "js")
			equal(create(c, "two"), 10027)
			push(server, account(A, iat=ISSUED + 2, limits={"tiered_limits": {"R3": JETSTREAM}}))
			equal(create(c, "two"), 10120)
			push(server, account(A, iat=ISSUED + 3, limits={"tiered_limits": {"R1": dict(JETSTREAM, streams=2)}}))
			equal(create(c, "two"), None)
			equal(ask(c, "$JS.API.INFO")["tiers"]["R1"]["limits"]["max_streams"], 2)
		with Server(text, workers, http=True) as server:
			becomes(lambda: page(server, "jsz")["streams"], 2, 10, every=0.02,
			        what="streams in service without a login")
			equal(ask(login(server, user(A)), "one")["seq"], 1)


@test(server=False, natsd_only=True)
def stored_streams_are_served_beyond_the_limits_of_the_server():
	"""The JWT of A is there at the start, and that of B comes later."""
	jwts = {key: account(key, limits=dict(JETSTREAM, disk_storage=1 << 30)) for key in (A, B)}
	with tempfile.TemporaryDirectory() as top:
		def text(most, *keys):
			return config(*(jwts[key] for key in keys)) + f'jetstream {{ store_dir: "{top}", max_file_store: {most} }}'

		with Server(text("2GB", A, B)) as server:
			for c in (login(server, user(key)) for key in jwts):
				equal((create(c, "S"), ask(c, "S")["seq"]), (None, 1))
		with Server(text("100MB", A), http=True) as server:
			becomes(lambda: page(server, "jsz")["streams"], 1, 10, every=0.02, what="the stream of A")
			reload(server, text("100MB", A, B))
			for key in jwts:
				equal(ask(login(server, user(key)), "S")["seq"], 2)
			server.wait_log("they apply because it has stored streams", count=2)
			push(server, account(A, iat=ISSUED + 1, limits=dict(JETSTREAM, disk_storage=1 << 20)))
			equal(ask(login(server, user(A)), "$JS.API.INFO")["limits"]["max_storage"], 1 << 20, "a lower limit")


class Accounts(http.server.BaseHTTPRequestHandler):
	"""Answers for B with the JWT of A."""

	def do_GET(self):
		jwt = {"": "", SYS.public: account(SYS), A.public: account(A), B.public: account(A)}.get(self.path[5:])
		self.send_response(404 if jwt is None else 200)
		self.send_header("Content-Length", str(len(jwt or "")))
		self.end_headers()
		self.wfile.write((jwt or "").encode())

	def log_message(self, *unused):
		pass


@contextlib.contextmanager
def account_server(cert=None, clients=None):
	with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Accounts) as httpd:
		if cert:
			context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
			context.load_cert_chain(cert.cert, cert.key)
			if clients:
				context.verify_mode = ssl.CERT_REQUIRED
				context.load_verify_locations(clients.cert)
			httpd.socket = context.wrap_socket(httpd.socket, server_side=True)
		threading.Thread(target=httpd.serve_forever, args=(0.01,), daemon=True).start()
		yield config(resolver=f'"URL(http{"s" if cert else ""}://127.0.0.1:{httpd.server_port}/jwt)"', preload=False)
		httpd.shutdown()


@test(server=False)
def url_resolver():
	with account_server() as text, Server(text) as server:
		login(server, user(A))
		refuses(server, user(B))
		refuses(server, user(SIGNER))


@test(server=False)
def url_resolver_verifies_tls():
	ca = certs.Authority()
	trust = f'resolver_tls {{ ca_file: "{ca.cert}" }}'
	with account_server(ca.issue("right", san="IP:127.0.0.1")) as text, Server(text + trust) as server:
		login(server, user(A))
	with account_server(ca.issue("wrong", san="DNS:other.test")) as text:
		server = Server(text + trust, start=False)
		try:
			server.start(wait=False)
			server.gives_up()
		finally:
			server.cleanup()


@test(server=False)
def url_resolver_shows_a_certificate():
	ca = certs.Authority()
	cert = ca.issue("both", san="IP:127.0.0.1")
	block = f'resolver_tls {{ ca_file: "{ca.cert}", cert_file: "{cert.cert}", key_file: "{cert.key}" }}'
	with account_server(cert, ca) as text, Server(text + block) as server:
		login(server, user(A))


@test(server=False, natsd_only=True)
def pushed_revocation_outlives_the_front():
	with account_server() as by_url:
		for text in (by_url, config(account(A))):
			with Server(text) as server:
				login(server, user(A))
				for i in range(4):
					push(server, account(A, name=f"version {i}"))
				push(server, account(A, revocations={USER.public: ISSUED}))
				kill(server, "front")
				refuses(server, user(A))
				login(server, user(A, key=OTHER_USER), OTHER_USER)


@test(config=config(account(A), account(B)), natsd_only=True)
def reload_supersedes_a_push(server):
	for key in (A, B):
		login(server, user(key))
		push(server, account(key, name="pushed"))
	reload(server, config(account(A, revocations={"*": ISSUED})))
	kill(server, "front")
	refuses(server, user(A))
	refuses(server, user(B))


@test(server=False)
def system_user_reaches_the_domain():
	with directory() as (text, _), Server(text.replace("jetstream {", "jetstream { domain: hub,")) as server:
		system = login(server, user(SYS))
		for name in ("first", "second"):
			push(server, account(SYS, name=name))
			equal(ask(system, "$JS.hub.API.INFO")["error"]["err_code"], 10039)


@test(server=False)
def administration_stays_in_its_account():
	with directory("type: full", *(account(key, limits=JETSTREAM) for key in (A, B))) as (text, _), Server(text) as server:
		owner, other = login(server, user(A)), login(server, user(B))
		create(owner, "S")
		ask(owner, "S")
		ask(owner, "$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
		for api in ("STREAM.INFO.S", "STREAM.PURGE.S", "STREAM.DELETE.S", "CONSUMER.INFO.S.C", "CONSUMER.DELETE.S.C"):
			equal(ask(other, "$JS.API." + api)["error"]["err_code"], 10059, api)
		for api in (f"ACCOUNT.PURGE.{A.public}", f"ACCOUNT.STREAM.MOVE.{A.public}.S"):
			other.pub("$JS.API." + api, reply="unread")
		equal(ask(other, "$JS.API.STREAM.CREATE.T", {"name": "S"})["error"]["err_code"], 10056)
		state = ask(owner, "$JS.API.STREAM.INFO.S")["state"]
		equal((state["messages"], state["consumer_count"]), (1, 1))


if __name__ == "__main__":
	main()
