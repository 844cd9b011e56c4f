#!/usr/bin/env python3
"""Auth callout, from the configuration file and from an account's claims."""

import base64
import ctypes
import ctypes.util
import json
import socket

from harness import becomes, equal, main, nkeys, seconds, test, true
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
	refuses,
	scope,
	token,
	user,
)
from harness.operate import reload
from harness.web import page

SUBJECT = "$SYS.REQ.USER.AUTH"
SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))
CURVE_SECRET = bytes(range(32))


def configured(more="", timeout=10):
	return f"""
	accounts {{
		AUTH {{ users: [{{user: auth, password: secret}}] }}
		APP {{ users: [{{user: app, password: secret}}] }}
		FULL {{ users: [{{user: full, password: secret}}], limits {{ max_connections: 0 }} }}
	}}
	authorization {{
		timeout: {seconds(timeout)}
		auth_callout {{ issuer: {A.public}, account: AUTH, auth_users: [auth], {more} }}
	}}
	"""


def password(name, word="secret"):
	return {"user": name, "pass": word}


def response(request, claims, signer=A, **body):
	"""claims: the arguments of user(); None: no user."""
	key = body.pop("subject", request["nats"]["user_nkey"])
	if claims is not None:
		body["jwt"] = user(**{"of": A, "key": key, **claims})
	return token("authorization_response", key, signer, {"aud": request["iss"], **body})


class Service:
	def __init__(self, server, sentinel=None, **credentials):
		self.server, self.sentinel = server, sentinel
		self.c = login(server, **(credentials or password("auth")))
		self.c.sub(SUBJECT)
		self.c.flush()

	def decide(self, *args, **body):
		"""Connects a client, and answers the request about it."""
		client = attempt(self.server, self.sentinel, **password("someone"))
		msg = self.c.msg()
		self.request = payload_of(msg.payload.decode())
		self.c.pub(msg.reply, response(self.request, *args, **body))
		return client

	def admit(self, *args, **body):
		client = self.decide(*args, **body)
		client.expect("PONG\r\n")
		return client


def identity(c):
	data = ask(c, "$SYS.REQ.USER.INFO")["data"]
	return data["account"], data["user"]


@test(workers=(1, 8), config=configured())
def service_places_the_client(server):
	service = Service(server)
	c = service.admit({"aud": "APP", "name": "known", "pub": {"deny": ["x"]}, "subs": 2})
	request = service.request
	equal((request["iss"], request["aud"], request["sub"], request["nats"]["connect_opts"]["pass"]),
	      (c.info["server_id"], "nats-authorization-request", A.public, "secret"))
	reload(server, configured())
	equal(identity(c), ("APP", "known"))
	true(not may_publish(c, "x"), "its permissions hold")
	c.sub("second")
	c.sub("third")
	c.expect_err("maximum subscriptions exceeded")
	reload(server, configured().replace("user: app", "user: other"))
	c.expect_eof()


@test(natsd_only=True, config=configured().replace("AUTH {", "AUTH { jetstream: enabled,") + "jetstream { store_dir: store }")
def no_stream_stores_the_credentials(server):
	service, c = Service(server), login(server, **password("auth"))
	ask(c, "$JS.API.STREAM.CREATE.S", json.dumps({"name": "S", "subjects": ["*.REQ.USER.AUTH"], "no_ack": True}))
	service.admit({"aud": "APP"})
	c.pub("other.REQ.USER.AUTH", "x")
	equal(ask(c, "$JS.API.STREAM.MSG.GET.S", '{"seq":1}')["message"]["subject"], "other.REQ.USER.AUTH")


@test(natsd_only=True, http=True, config=configured() + "natsd { rate_limits: [{ user: known, bytes: 1 }] }")
def rate_limit_follows_the_name(server):
	service = Service(server)
	known, other = (service.admit({"aud": "APP", "name": name}) for name in ("known", "other"))
	for c in (known, known, other, other):
		c.pub("x", bytes(1000))
	other.silent()
	becomes(lambda: [(c["cid"], c["held"]) for c in page(server, "connz?natsd=1")["natsd"]["rate_limited"]],
	        [(known.info["client_id"], True)], 10, what="one client to be held")


@test(config=configured())
def bad_responses_refuse(server):
	service = Service(server)
	for body in ({"signer": B}, {"subject": USER.public}, {"aud": nkeys.Key("s", nkeys.SERVER).public},
	             {"exp": ISSUED}, {"error": "both"}):
		ends(service.decide({"aud": "APP"}, **body))
	for claims in ({"of": B}, {"by": A}, {"key": USER}, {"aud": "NONE"}, {"aud": ""}, {"exp": ISSUED},
	               {"src": ["192.0.2.0/24"]}, {"proxy_required": True}, {"allowed_connection_types": ["WEBSOCKET"]}):
		ends(service.decide({"aud": "APP", **claims}))
	c = attempt(server)
	service.c.pub(service.c.msg().reply)
	ends(c)


@test(config=configured())
def refusals_are_events(server):
	service = Service(server)
	service.c.sub("$SYS.ACCOUNT.CLIENT.AUTH.ERR")
	service.c.flush()
	for signer, reason in ((A, "Auth callout service returned an error: no"), (B, "Auth callout signing key is unknown")):
		ends(service.decide(None, signer, error="no"))
		equal(json.loads(service.c.msg().payload)["reason"], reason)


@test(config=configured(timeout=1.8))
def who_is_delegated(server):
	service = Service(server)
	refuses(server, **password("auth", "wrong"))
	ends(attempt(server, **password("full")), "maximum account active connections exceeded")
	service.c.silent()
	refuses(server, nkey="auth", **password("app"))  # the service stays silent
	equal(service.c.msg().subject, SUBJECT)


@test(config=configured("allowed_accounts: [FULL]"), natsd_only=True)
def requests_stay_private(server):
	login(server, **password("app"))
	service = Service(server)
	true(not may_publish(service.c, SUBJECT), "the service cannot forge requests")
	c = service.admit({"aud": "AUTH"})
	for subject in (SUBJECT, "$SYS._INBOX.>"):
		c.sub(subject)
		c.expect_err(f'Permissions Violation for Subscription to "{subject}"')
	c.sub("$SYS.*.*.*")
	true(not may_publish(c, "$SYS._INBOX.a.b"), "a user cannot answer")
	service.admit({"aud": "APP"})
	c.silent()


def curve_key():
	public = ctypes.create_string_buffer(32)
	SODIUM.crypto_scalarmult_base(public, CURVE_SECRET)
	return nkeys.text(23 << 3, public.raw)


def box(function, data, growth, nonce, peer):
	out = ctypes.create_string_buffer(len(data) + growth)
	equal(function(out, data, ctypes.c_ulonglong(len(data)), nonce, base64.b32decode(peer)[1:33], CURVE_SECRET), 0)
	return out.raw


@test(config=configured(f"xkey: {curve_key()}"))
def encryption(server):
	service = Service(server)
	for signer, nonce, admitted in ((A, None, True), (A, bytes(24), True), (B, bytes(24), False), (A, b"x" * 24, False)):
		c = attempt(server)
		msg, xkey = service.c.msg(), c.info["xkey"]
		equal((msg.header, msg.payload[:4]), (f"NATS/1.0\r\nNats-Server-Xkey: {xkey}\r\n\r\n".encode(), b"xkv1"))
		request = box(SODIUM.crypto_box_open_easy, msg.payload[28:], -16, msg.payload[4:28], xkey)
		answer = response(payload_of(request.decode()), {"aud": "APP"}, signer).encode()
		if nonce:
			answer = b"xkv1" + bytes(24) + box(SODIUM.crypto_box_easy, answer, 16, nonce, xkey)
		service.c.pub(msg.reply, answer)
		equal(c.line() == b"PONG", admitted)


@test(workers=(1, 8), config=config(
	account(A, signing_keys=[SIGNER.public],
	        authorization={"auth_users": [OTHER_USER.public], "allowed_accounts": [B.public]}),
	account(B, signing_keys=[scope(SIGNER, pub={"deny": ["{{name()}}"]})])))
def operator_mode(server):
	service = Service(server, user(A), jwt=user(A, key=OTHER_USER), key=OTHER_USER)
	refuses(server, user(A), key=OTHER_USER)
	refuses(server, user(A, exp=ISSUED))
	service.c.silent()
	ends(service.decide({"of": SYS}))
	ends(service.decide({"of": B, "by": A}))
	ends(service.decide({"of": B}, B, issuer_account=A.public))
	ends(service.decide({"of": B}, SIGNER, issuer_account=B.public))
	c = service.admit({"of": B, "by": SIGNER, "scoped": True, "name": "me"}, SIGNER, issuer_account=A.public)
	equal(identity(c), (B.public, "me"))
	true(not may_publish(c, "me"), "the template holds")
	push(server, account(B, revocations={"*": ISSUED}))
	ends(c, "User Authentication Revoked")


SINGLE = f"authorization {{ user: auth, password: secret, auth_callout {{ issuer: {A.public}, auth_users: [auth] }} }}"


@test(config=SINGLE, natsd_only=True)
def single_user_cannot_forge_requests(server):
	service = Service(server)
	true(not may_publish(service.c, SUBJECT), "it is denied")
	reload(server, SINGLE + "\nping_max: 9")
	true(not may_publish(service.c, SUBJECT), "also after a reload")
	service.admit({"aud": "$G"})


@test(config=configured() + "system_account: AUTH")
def one_server_event_for_a_refusal(server):
	service, watcher = Service(server), login(server, **password("auth"))
	watcher.sub("$SYS.SERVER.*.CLIENT.AUTH.ERR")
	watcher.flush()
	for _ in range(3):
		c = service.decide(None, error="no")
		ends(c)
		equal(json.loads(watcher.msg().payload)["client"]["id"], c.info["client_id"])


@test(config=configured())
def long_connect_line(server):
	c = login(server, name="n" * 5000, **password("auth"))
	c.sub("s" * 5000)
	c.expect_err("maximum control line exceeded")


@test(config=SINGLE + '\nserver_name: s\njetstream { store_dir: js }\nmqtt { listen: "127.0.0.1:-1" }', http=True)
def mqtt_client_is_described(server):
	service = Service(server)
	with socket.create_connection(("127.0.0.1", page(server, "varz")["mqtt"]["port"])) as device:
		device.sendall(b"\x10\x10\0\4MQTT\4\2\0\0\0\4lamp")
		client = payload_of(service.c.msg().payload.decode())["nats"]["client_info"]
	equal((client["type"], client["mqtt_id"]), ("mqtt", "lamp"))


if __name__ == "__main__":
	main()
