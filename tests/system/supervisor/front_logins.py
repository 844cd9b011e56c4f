#!/usr/bin/env python3
"""A new front decides every login again that --signal restart-front hands over."""

import contextlib
import http.server
import os
import tempfile
import threading
from pathlib import Path

from harness import LONG, Server, equal, main, seconds, test, true, wait_until
from harness.claims import (
	ISSUED,
	OTHER_USER,
	SIGNER,
	SYS,
	USER,
	A,
	B,
	account,
	ask,
	attempt,
	config,
	ends,
	login,
	may_publish,
	payload_of,
	push,
	scope,
	soon,
	token,
	user,
)
from harness.installation import hand_over, restart_front
from harness.nkeys import Key
from harness.operate import JS, reload
from harness.wire import HEADERS, Client
from harness.wire_ws import WsClient, ws_config

HASH = "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW"  # of "pw"
PROXY = Key("proxy")
AUDITED = "Finished verifying the logins"
WORKERS = (1, 4) if LONG else (4,)
DENY = "permissions: { publish: { deny: 'no' } }"


def password(name, word="pw"):
	return {"user": name, "pass": word}


def identity(client):
	data = ask(client, "$SYS.REQ.USER.INFO")["data"]
	return data["account"], data["user"], may_publish(client, "no")


def stay_who_they_are(server, clients, others=0):
	before = [identity(c) for c in clients]
	hand_over(server, len(clients) + others)
	server.wait_log(AUDITED)
	equal([identity(c) for c in clients], before)


def signed(server, **keys):
	client = Client(server)
	client.connect(**HEADERS, **{k: v.signature(client.info["nonce"]) if isinstance(v, Key) else v for k, v in keys.items()})
	client.flush()
	return client


def users(hashed=HASH):
	return f"""
	accounts {{
		A {{ users: [{{ user: plain, password: pw, {DENY} }}, {{ user: hashed, password: "{hashed}" }},
		             {{ nkey: {USER.public}, {DENY} }}, {{ user: local, {DENY} }}] }}
		B {{ users: [{{ user: anybody, password: "{HASH}" }}, {{ user: proxied, password: pw, proxy_required: true }}] }}
	}}
	no_auth_user: anybody
	proxies {{ trusted: [{{ key: {PROXY.public} }}] }}
	authorization {{ timeout: {seconds(60)} }}
	natsd {{ unix_socket {{ path: s, users: [{{ uid: {os.geteuid()}, user: local }}] }} }}
	""" + ws_config("user_cookie: u, pass_cookie: p")


@test(workers=WORKERS, config=users(), natsd_only=True)
def configured_users(server):
	cookies = {"Cookie": "u=plain; p=pw"}
	clients = [login(server, **password("plain")), login(server, **password("hashed")), login(server, **password("hashed")),
	           signed(server, nkey=USER.public, sig=USER), login(server), login(os.path.join(server.dir, "s")),
	           signed(server, proxy_sig=PROXY, **password("proxied")), WsClient(server, HEADERS, cookies)]
	silent, silent_ws, stranger = Client(server), WsClient(server, headers=cookies), Client(server)
	stay_who_they_are(server, clients, others=3)
	silent.connect(**HEADERS, nkey=USER.public, sig=USER.signature(silent.info["nonce"]))
	silent_ws.connect(**HEADERS)
	equal((identity(silent), identity(silent_ws)), (("A", USER.public, False), ("A", "plain", False)))
	stranger.connect(**password("plain", "wrong"))
	ends(stranger)
	reload(server, users("other"))
	ends(clients[1])
	clients[0].flush()


@test(config=f'authorization {{ token: "{HASH}", timeout: {seconds(60)} }}', natsd_only=True)
def a_token_and_a_client_that_has_not_logged_in(server):
	client, stranger = login(server, auth_token="pw"), Client(server)
	hand_over(server, 2)
	server.wait_log(AUDITED)
	client.flush()
	stranger.sub("x")
	ends(stranger)


# ---- operator mode ----

EXPORTER = account(A, exports=[{"subject": "news", "type": "stream"}], signing_keys=[scope(SIGNER, pub={"deny": ["no"]})])
IMPORTER = account(B, imports=[{"account": A.public, "subject": "news", "type": "stream"}])


@contextlib.contextmanager
def memory():
	yield config(EXPORTER, IMPORTER)


@contextlib.contextmanager
def directory():
	with tempfile.TemporaryDirectory() as top:
		os.chmod(top, 0o777)
		yield config(EXPORTER, IMPORTER, resolver=f'{{ type: full, dir: "{top}/jwt" }}')


@contextlib.contextmanager
def url(served, asked):
	class Handler(http.server.BaseHTTPRequestHandler):
		def do_GET(self):
			body = served.get(self.path.rpartition("/")[2], "").encode()
			asked.append(self.path.rpartition("/")[2])
			self.send_response(200 if body or self.path.endswith("/") else 404)
			self.send_header("Content-Length", str(len(body)))
			self.end_headers()
			self.wfile.write(body)

		def log_message(self, *unused):
			pass

	with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as httpd:
		threading.Thread(target=httpd.serve_forever, args=(0.02,), daemon=True).start()
		yield config(resolver=f'"URL(http://127.0.0.1:{httpd.server_port}/jwt)"', preload=False)
		httpd.shutdown()


def users_of_two_accounts(server):
	clients = [login(server, user(A, pub={"deny": ["no"]})), login(server, user(A, by=SIGNER, scoped=True)),
	           login(server, user(B, key=OTHER_USER, bearer_token=True), key=None)]
	clients[2].sub("news")
	clients[2].flush()
	return clients


def the_import_works(clients):
	clients[0].pub("news", b"x")
	equal(clients[2].msg().payload, b"x")


@test(workers=WORKERS, server=False, natsd_only=True)
def user_jwts_with_a_store(workers):
	for resolver in (memory, directory):
		with resolver() as text, Server(text + JS, workers=workers) as server:
			clients = users_of_two_accounts(server)
			push(server, account(A, iat=ISSUED + 1, **{k: payload_of(EXPORTER)["nats"][k] for k in ("exports", "signing_keys")}))
			with login(server, user(SYS)) as admin:
				stay_who_they_are(server, clients, others=1)
				the_import_works(clients)
				ask(admin, f"$SYS.REQ.ACCOUNT.{B.public}.CLAIMS.UPDATE", account(B, iat=ISSUED + 1, revocations={"*": ISSUED}))
			ends(clients[2], "User Authentication Revoked")
			true("Account [" not in server.settled_log(), "a complaint about an account")


@test(server=False, natsd_only=True)
def a_url_resolver_is_asked_again_but_not_needed():
	served = {SYS.public: account(SYS), A.public: EXPORTER, B.public: IMPORTER}
	asked = []
	with url(served, asked) as text, Server(text) as server:
		clients = users_of_two_accounts(server)
		served.clear()
		asked.clear()
		stay_who_they_are(server, clients)
		wait_until(lambda: B.public in asked, "another request for the account")
		the_import_works(clients)
		served[B.public] = account(B, iat=ISSUED + 1, revocations={"*": ISSUED})
		hand_over(server, 3)
		ends(clients[2], "User Authentication Revoked")


@test(server=False, natsd_only=True)
def an_account_that_the_directory_lacks_is_not_inherited():
	with tempfile.TemporaryDirectory() as top:
		os.chmod(top, 0o777)
		with Server(config(resolver=f'{{ type: full, dir: "{top}/jwt" }}')) as server, login(server, user(SYS)) as admin:
			ask(admin, "$SYS.REQ.CLAIMS.UPDATE", account(A))
			client = login(server, user(A))
			Path(f"{top}/jwt/{A.public}.jwt").unlink()
			hand_over(server, 2)
			ends(client, "Account Authentication Expired")
			admin.flush()


@test(config=config(account(A)), natsd_only=True)
def a_user_still_expires(server):
	client = login(server, user(A, exp=soon()))
	output = restart_front(server)
	ends(client, "Authorization Violation" if "refused" in output else "User Authentication Expired")


# ---- auth callout ----

def admit(service, request, **claims):
	asked = payload_of(request.payload.decode())
	key = asked["nats"]["user_nkey"]
	service.pub(request.reply, token("authorization_response", key, A, {"aud": asked["iss"], "jwt": user(key=key, **claims)}))


def callout(server, service, sentinel, **claims):
	"""A decision stands without the service, and one that was open is asked for again."""
	service.sub("$SYS.REQ.USER.AUTH")
	service.flush()
	client = attempt(server, sentinel, **password("someone"))
	admit(service, service.msg(), name="known", pub={"deny": ["no"]}, **claims)
	client.expect("PONG\r\n")
	waiting = attempt(server, sentinel, **password("late"))
	service.msg()
	stay_who_they_are(server, [client], others=2)
	request = service.msg()
	equal(payload_of(request.payload.decode())["nats"]["connect_opts"]["user"], "late")
	admit(service, request, name="late", **claims)
	waiting.expect("PONG\r\n")
	equal((identity(waiting)[1], service.flush()), ("late", b""))


@test(workers=WORKERS, natsd_only=True, config=f"""
	accounts {{ AUTH {{ users: [{{ user: auth, password: pw }}] }}, APP {{}} }}
	authorization {{ timeout: {seconds(60)}, auth_callout {{ issuer: {A.public}, account: AUTH, auth_users: [auth] }} }}""")
def a_configured_callout(server):
	callout(server, login(server, **password("auth")), None, of=A, aud="APP")


@test(natsd_only=True, config=f"authorization {{ timeout: {seconds(60)} }}\n" + config(
	account(A, authorization={"auth_users": [OTHER_USER.public], "allowed_accounts": [B.public]}), account(B)))
def a_callout_of_an_account(server):
	callout(server, login(server, user(A, key=OTHER_USER), key=OTHER_USER), user(A), of=B)


main()
