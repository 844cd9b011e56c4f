#!/usr/bin/env python3
"""Operator mode: who may log in with a JWT, and what new claims do to connections and imports."""

import datetime
import json
import zoneinfo

from harness import Server, equal, main, nkeys, test, true, wait_until
from harness.claims import (
	ISSUED,
	JETSTREAM,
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
	b64,
	config,
	ends,
	login,
	may_publish,
	payload_of,
	push,
	refuses,
	rejection,
	request,
	scope,
	sign,
	soon,
	token,
	user,
)
from harness.operate import reload
from harness.web import page
from harness.wire_ws import WsClient, ws_config

PLAIN = config(account(A), account(B))
TOO_MANY = "maximum account active connections exceeded"


@test(config=config(account(A), account(B, STRANGER)))
def bad_tokens_are_refused(server):
	good = user(A)
	header, _, signature = good.split(".")
	login(server, good)
	refuses(server, good, key=OTHER_USER)
	refuses(server, good, key=None)
	for jwt in (None, "x", "..", good + ".x", good[:-4], account(A), user(B), user(SIGNER), user(A, SIGNER),
	            ".".join((header, user(A, name="x").split(".")[1], signature)), user(A, exp=ISSUED),
	            user(A, nbf=ISSUED + 9999), user(A, subs="1"), user(A, pub={"deny": ["a b"]}),
	            user(A, key=USER.public[:40]), sign(payload_of(good), A, "none"),
	            sign(payload_of(good), A, "ML-DSA-44"), user(A, allowed_connection_types=["WEBSOCKET"]),
	            user(A, allowed_connection_types=["PIGEON"]), user(A, proxy_required=True)):
		refuses(server, jwt)
	neutral = b"\1" + bytes(31)  # for this key, the same signature fits every nonce
	refuses(server, user(A, key=nkeys.text(nkeys.USER, neutral)), key=None, sig=b64(neutral + bytes(32)))


@test(config=PLAIN)
def versions_and_algorithms(server):
	v1 = {"iat": ISSUED, "iss": A.public, "sub": USER.public, "type": "user", "nats": {"pub": {"deny": ["x"]}}}
	old = login(server, sign(v1, A, "ed25519"))
	equal([may_publish(old, s) for s in "xy"], [False, True])
	login(server, sign(payload_of(user(A)), A, "ed25519"))
	refuses(server, sign(v1, A))
	reload(server, PLAIN + "allowed_algorithms: ed25519-nkey")
	old.until_eof()
	refuses(server, sign(v1, A, "ed25519"))


@test(config=PLAIN + f"resolver_pinned_accounts: [{A.public}]", http=True)
def pinned_accounts(server):
	login(server, user(A))
	refuses(server, user(B))
	equal(page(server, "varz")["pinned_account_fails"], 1)


@test(config=config(account(A, OPERATOR_SIGNER, signing_keys=[SIGNER.public, A.public]),
                    account(B, signing_keys=[SIGNER.public]), strict_signing_key_usage=True))
def strict_operator(server):
	login(server, user(A, SIGNER))
	refuses(server, user(A))
	refuses(server, user(B, SIGNER))


@test(config=PLAIN)
def scopes_and_templates(server):
	def scoped(**template):
		push(server, account(A, signing_keys=[scope(SIGNER, **template)]))
	me = user(A, SIGNER, scoped=True, name="me", tags=["t:1", "t:2"])
	bystander = login(server, user(A))
	scoped(pub={"allow": ["n.{{name()}}", "{{tag(t)}}.x-{{name()}}"]})
	refuses(server, user(A, SIGNER, scoped=True, pub={"allow": [">"]}))
	c = login(server, me)
	equal([may_publish(c, s) for s in ("n.me", "1.x-me", "2.x-me", "n.you")], [True, True, True, False])
	scoped(pub={"allow": ["{{ tag(T) }}.a", "{{ TAG(t) }}.b", "{{ NAME() }}.c"]})
	c.expect_eof()
	c = login(server, me)
	equal([may_publish(c, s) for s in ("1.a", "1.b", "me.c")], [True, False, True])
	scoped(pub={"allow": ["{{tag(missing)}}"]})
	c.expect_eof()
	c = login(server, me)
	true(not may_publish(c, "x"), "an allow list that became empty denies")
	push(server, account(A))
	c.expect_eof()
	for template in ({"pub": {"deny": ["{{tag(missing)}}"]}}, {"pub": {"allow": ["{{nonsense()}}"]}},
	                 {"pub": {"allow": ["{{tag(t)}}" * 13]}}, {"proxy_required": True}):
		scoped(**template)
		refuses(server, me)
	bystander.silent()


@test(config=PLAIN + f'default_sentinel: "{user(B, bearer_token=True)}"', http=True)
def bearer_tokens(server):
	bearer, signed = login(server, user(A, bearer_token=True), key=None), login(server, user(A))
	equal([c.get("jwt") for c in page(server, "connz?auth=1")["connections"]], [None, user(A)])
	equal(ask(login(server), "$SYS.REQ.USER.INFO")["data"]["account"], B.public)
	push(server, account(A, limits={"disallow_bearer": True}))
	ends(bearer)
	refuses(server, user(A, bearer_token=True))
	signed.silent()


@test(config=PLAIN + ws_config("jwt_cookie: jwt"))
def jwt_cookie(server):
	bearer = {"Cookie": "jwt=" + user(A, bearer_token=True)}
	WsClient(server, {"verbose": False}, bearer).silent()
	for unsigned in (WsClient(server, {"jwt": user(A)}, bearer), WsClient(server, {}, {"Cookie": "jwt=" + user(A)})):
		unsigned.expect_err("Authorization Violation")


def window(start, end, zone):
	texts = (datetime.datetime.fromtimestamp(t, zoneinfo.ZoneInfo(zone)).strftime("%T") for t in (start, end))
	return {"times": [dict(zip(("start", "end"), texts))], "times_location": zone}


@test(config=PLAIN)
def sources_and_windows(server):
	login(server, user(A, src=["192.0.2.0/24", "127.0.0.0/9"]))
	login(server, user(A, src="::1/128, 127.0.0.1/32"))
	refuses(server, user(A, src=["127.128.0.0/9"]))
	now = window(ISSUED, ISSUED + 3000, "Asia/Kolkata")
	login(server, user(A, **now))
	for zone in ("Europe/Berlin", "Nowhere/Land"):
		refuses(server, user(A, times=now["times"], times_location=zone))


@test(server=False)
def everything_expires():
	end = soon()
	with Server(config(account(A), account(B, exp=end), exp=end)) as server:
		stays, by_jwt, by_window, by_account = (login(server, jwt) for jwt in (
			user(A), user(A, exp=end), user(A, **window(ISSUED, end, "UTC")), user(B)))
		ends(by_jwt, "User Authentication Expired")
		ends(by_window, "User Authentication Expired")
		ends(by_account, "Account Authentication Expired")
		wait_until(lambda: attempt(server, user(A)).line() != b"PONG", "the operator's expiry", every=0.2)
		server.wait_log("reload a renewed operator JWT")
		stays.silent()
		reload(server, PLAIN)
		login(server, user(B))


@test(workers=(1, 8), config=config(account(A), token("account", B, OPERATOR_SIGNER, {})))
def connection_limits(server):
	ends(attempt(server, user(B)), TOO_MANY)
	clients = [login(server, user(A)) for _ in range(6)]
	push(server, account(A, limits={"conn": 2}))
	for c in clients[2:] + [attempt(server, user(A))]:
		ends(c, TOO_MANY)
	for c in clients[:2]:
		c.silent()


@test(config=config(account(A, name="shop", limits={**JETSTREAM, "mem_storage": 1024, "mem_max_stream_bytes": 512})) +
      "jetstream { store_dir: js }", http=True)
def jetstream_of_a_named_account(server):
	c = login(server, user(A))
	for size, code in ((2048, 10028), (1000, 10122)):
		reply = ask(c, "$JS.API.STREAM.CREATE.S", {"name": "S", "storage": "memory", "max_bytes": size})
		equal(reply["error"]["err_code"], code)
	equal([(a["id"], a["name"]) for a in page(server, "jsz?accounts=1")["account_details"]], [(A.public, "shop")])
	equal(ask(login(server, user(SYS)), f"$SYS.REQ.ACCOUNT.{A.public}.JSZ")["data"]["id"], A.public)


@test(config=config(account(A, limits={"subs": 2, "payload": 8})))
def subscription_and_payload_limits(server):
	for jwt, subs, size in ((user(A), 2, 8), (user(A, subs=1, payload=4), 1, 4), (user(A, subs=1 << 32), 2, 8)):
		c = login(server, jwt)
		for _ in range(subs + 1):
			c.sub("s")
		c.pub("p", b"x" * size)
		equal(c.flush(), b"-ERR 'maximum subscriptions exceeded'\r\n")
		c.pub("p", b"x" * (size + 1))
		ends(c, "Maximum Payload Violation")


@test(workers=(1, 8), config=PLAIN)
def revocation(server):
	first, second = login(server, user(A)), login(server, user(A, key=OTHER_USER), key=OTHER_USER)
	push(server, account(A, revocations={USER.public: ISSUED}))
	ends(first, "User Authentication Revoked")
	second.silent()
	reload(server, config(account(A, iat=ISSUED + 1, revocations={"*": ISSUED})))
	second.until_eof()
	refuses(server, user(A))
	login(server, user(A, iat=ISSUED + 1))


@test(config=PLAIN)
def default_permissions_and_mappings_change(server):
	plain, own = login(server, user(A)), login(server, user(A, sub={"allow": [">"]}))
	for c in (plain, own):
		c.sub("to")
		c.flush()
	push(server, account(A, default_permissions={"sub": {"deny": ["to"]}}, mappings={"from": [{"subject": "to"}]}))
	plain.expect_err('Permissions Violation for Subscription to "to" (sid "1")')
	equal(arrives(plain, "from", own), ["to"])


@test(config=PLAIN, natsd_only=True)
def reload_and_second_connect(server):
	a, b = login(server, user(A, pub={"deny": ["x"]}), nkey=USER.public), login(server, user(A))
	b.connect(jwt=user(B))
	equal(ask(b, "$SYS.REQ.USER.INFO")["data"]["account"], B.public)
	reload(server, config(account(A)))
	ends(b, "Account Authentication Expired")
	refuses(server, user(B))
	equal([may_publish(a, s) for s in "xy"], [False, True])


@test(config=PLAIN)
def refusal_is_an_event(server):
	system = login(server, user(SYS))
	system.sub("$SYS.SERVER.*.CLIENT.AUTH.ERR")
	system.flush()
	own, other = login(server, user(A)), login(server, user(B))
	for c in (own, other):
		c.sub("$SYS.ACCOUNT.CLIENT.AUTH.ERR")
		c.flush()
	refuses(server, user(A), key=OTHER_USER)
	for c in (system, own):
		equal(json.loads(c.msg().payload)["reason"], "Authentication Failure")
		c.silent()
	other.silent()


@test(config=PLAIN + "jetstream { store_dir: data, max_memory_store: 10000, max_file_store: 10000 }")
def a_single_server_promises_no_more_storage_than_it_has(server):
	def limit_after(key, **limits):
		push(server, account(key, limits={**JETSTREAM, **limits}, iat=next(times)))
		with login(server, user(key)) as c:
			c.sub("reply")
			c.pub("$JS.API.INFO", reply="reply")
			reply = c.msg().payload
		return json.loads(reply)["limits"]["max_storage"] if reply else None

	times = iter(range(ISSUED + 1, ISSUED + 10))
	for key in (A, B):
		login(server, user(key)).close()
	equal([limit_after(A, disk_storage=n) for n in (10001, 6000, 8000, 10001)], [None, 6000, 8000, 8000])
	equal([limit_after(B, disk_storage=2001), limit_after(B, disk_storage=2000, mem_storage=10001)], [None, None])
	equal(limit_after(B, disk_storage=2000), 2000)
	server.wait_log("insufficient storage resources available")


@test(server=False)
def contradictions_prevent_a_start():
	for text, error in ((config(exp=ISSUED), "is not valid: claim is expired"),
	                    (config(assert_server_version="3.0.0"), "expected major version 3 > server major version 2"),
	                    (PLAIN + "accounts { X {} }", "operators do not allow Accounts"),
	                    (PLAIN + f"system_account: {A.public}", "in config and operator JWT must be identical"),
	                    (PLAIN + f'default_sentinel: "{user(A)}"', "default sentinel must be a bearer token"),
	                    (config(resolver="{ type: full }"), "dir has no value")):
		true(error in rejection(text), error)


@test(config=PLAIN)
def system_account_exports_own_figures_only(server):
	c = login(server, user(A))
	push(server, account(A, imports=[
		{"type": "service", "account": SYS.public, "subject": f"$SYS.REQ.ACCOUNT.{key.public}.CONNZ", "local_subject": to}
		for key, to in ((A, "own"), (SYS, "other"))]))
	equal(ask(c, "own")["data"]["num_connections"], 1)
	equal(request(c, "other"), b"")


def stream(subject, **more):
	return {"type": "stream", "subject": subject, **more}


def both_sides(server):
	a, b = login(server, user(A)), login(server, user(B))
	b.sub(">")
	b.flush()
	return a, b


@test(workers=(8,), config=PLAIN)
def activation_tokens(server):
	def export(keys=(SIGNER.public,), **more):
		push(server, account(A, signing_keys=keys, exports=[stream("s.*", token_req=True, **more)]))
		return arrives(a, "s.1", b)

	def activate(by, **more):
		jwt = by and token("activation", B, by, dict(more, subject="s.*", kind="stream", issuer_account=A.public))
		push(server, account(B, imports=[stream("s.*", account=A.public, local_subject="in.$1", token=jwt)]))
		return arrives(a, "s.1", b)
	a, b = both_sides(server)
	export()
	equal([activate(by) for by in (None, B, SIGNER)], [[], [], ["in.1"]])
	equal([export(revocations={B.public: ISSUED}), export()], [[], ["in.1"]])
	equal([export(keys=()), export(keys=[scope(SIGNER)]), export()], [[], [], ["in.1"]])
	equal(activate(SIGNER, exp=soon()), ["in.1"])
	wait_until(lambda: not arrives(a, "s.1", b), "the token's expiry", every=0.1)


@test(config=config(account(A, exports=[stream("t.*", account_token_position=2)]),
                    account(B, imports=[stream(f"t.{name}", account=A.public, to="in")
                                        for name in (A.public, B.public, "*")])))
def token_position(server):
	a, b = both_sides(server)
	equal(arrives(a, f"t.{B.public}", b), [f"in.t.{B.public}"])
	equal(arrives(a, f"t.{A.public}", b), [])


@test(workers=(1, 8), config=config(
	account(A, exports=[{"type": "service", "subject": "remote"}]),
	account(B, imports=[{"type": "service", "account": A.public, "subject": "local", "to": "remote"}])))
def service_import(server):
	b, a = login(server, user(B)), login(server, user(A))
	a.sub("remote")
	a.flush()
	b.sub("reply")
	b.pub("local", "question", "reply")
	a.pub(a.msg().reply, "answer")
	equal(b.msg().payload, b"answer")
	push(server, account(A))
	equal(arrives(b, "local", a), [])


if __name__ == "__main__":
	main()
