#!/usr/bin/env python3
"""Leaf connections between real servers: compression, TLS, WebSocket and HTTP proxies.

The mixed cases need a nats-server, named by $NATSD_PEER or found in $PATH.
"""

import random

from harness import add, claims, equal, main, test, true
from harness.certs import Authority
from harness.claims import VIOLATION
from harness.leaf_transports import CERT, Proxy, tls
from harness.leaves import accounts, block, client, leafs, listener, nats_server, remote, settle, start
from harness.operate import reload
from harness.web import page
from harness.wire_ws import BINARY, CLOSE, CONTINUATION, FIN, WsClient, close_payload, frame, ws_config

PAYLOADS = [b"", b"short", b"repeated" * 40000, random.Random(1).randbytes(100000)]
NAMES = "ABCDEFGH"


def connect_all(hub, binary, *variants):
	"""One account for each (scheme, options).  Sends PAYLOADS both ways and returns the hub's /leafz by account."""
	names = NAMES[:len(variants)]
	remotes = [remote(hub, f"account: {name}\n{options}", f"{name}:p@", scheme, "/sub" if scheme == "ws" else "")
	           for name, (scheme, options) in zip(names, variants)]
	with start(accounts(*names) + block(*remotes), binary) as spoke:
		for name in names:
			ends = client(hub, name), client(spoke, name)
			for i, c in enumerate(ends):
				c.sub(f"to.{i}")
			settle(*ends)
			for i, c in enumerate(ends):
				for payload in PAYLOADS:
					ends[1 - i].pub(f"to.{i}", payload)
				true([m.payload for m in c.msgs(len(PAYLOADS))] == PAYLOADS, f"the payloads of account {name}")
		return sorted(leafs(hub, len(names)), key=lambda entry: entry["account"])


def plain(hub_binary=None, spoke_binary=None):
	with start(accounts(*NAMES) + listener("compression: s2_fast") + ws_config("compression: true"), hub_binary) as hub:
		proxy = Proxy(hub, "http")
		entries = connect_all(hub, spoke_binary, ("nats", ""), ("nats", "compression: off"), ("ws", ""),
		                      ("ws", "ws_compression: true"), ("ws", "ws_no_masking: true, compression: off"),
		                      ("ws", "ws_no_masking: true, ws_compression: true"),
		                      ("nats", proxy.option() + "compression: s2_best"), ("ws", proxy.option()))
		equal([(e["compression"], "websocket" in e) for e in entries[:5]],
		      [("s2_fast", False), ("off", False), ("s2_fast", True), ("off", True), ("off", True)])
		true(proxy.tunnels >= 2, "the proxy was used")


def encrypted(hub_binary=None, spoke_binary=None):
	config = listener(tls('verify: true, handshake_first: "200ms"')) + ws_config(tls=tls())
	with start(accounts(*NAMES) + config, hub_binary) as hub:
		proxy = Proxy(hub, "https")
		connect_all(hub, spoke_binary, ("nats", tls()), ("tls", tls("handshake_first: true")), ("wss", tls()),
		            ("nats", tls() + proxy.option()), ("wss", tls() + proxy.option()))
		true(proxy.tunnels >= 2, "the proxy was used")


for case in (plain, encrypted):
	test(server=False)(case)
	add(f"mixed_hub_{case.__name__}", lambda run=case: run(hub_binary=nats_server()), server=False)
	add(f"mixed_spoke_{case.__name__}", lambda run=case: run(spoke_binary=nats_server()), server=False)


@test(server=False)
def certificates_are_verified_and_reloaded():
	other = Authority("other")

	def hub_config(cert):
		return accounts("A") + listener(tls("verify_and_map: true", cert) +
		                                'authorization { users: [{user: "CN=a", account: A}] }')
	with start(hub_config(CERT)) as hub:
		proxy = Proxy(hub, "https")

		def config(options):
			return accounts("B") + block(remote(hub, tls()), remote(hub, "account: B\n" + options))
		with start(config(tls(ca=other) + proxy.option(ca=other))) as spoke:
			spoke.wait_log("proxy TLS handshake failed")
			reload(spoke, config(tls(ca=other) + proxy.option()))
			spoke.wait_log("TLS leafnode handshake error")
			(first,) = leafs(hub, 1)
			equal(first["account"], "A")
			reload(hub, hub_config(other.issue("renewed", san="IP:127.0.0.1")))
			true(first["id"] in [entry["id"] for entry in leafs(hub, 2)], "the open connection stays")
			reload(spoke, config(tls() + proxy.option(timeout="9s")), "only the proxy TLS configuration")
			reload(spoke, accounts("B") + block(remote(hub, proxy.option("wrong"), "x@")))
			spoke.wait_log("proxy CONNECT failed: 407 Proxy Authentication Required")


@test(config=listener() + ws_config() + """authorization { users: [{user: c, password: p}
	{user: tcp, allowed_connection_types: [LEAFNODE, WEBSOCKET]}, {user: ws, allowed_connection_types: [LEAFNODE_WS]}] }""")
def websocket_types_and_fragments(hub):
	def dial(user):
		leaf = WsClient(hub, upgrade=False)
		leaf.upgrade(path="/leafnode")
		leaf.connect(user=user)
		return leaf
	dial("tcp").expect_err(VIOLATION)
	WsClient(hub, {"user": "ws"}).expect_err(VIOLATION)
	leaf, c = dial("ws"), client(hub, "c")
	c.sub("a")
	c.flush()
	data = b"".join(b"LMSG a 1\r\n%d\r\n" % i for i in range(10))
	for i in range(len(data)):
		leaf.raw.send(frame(data[i:i + 1], (CONTINUATION if i else BINARY) | (FIN if i == len(data) - 1 else 0)))
	equal([int(m.payload) for m in c.msgs(10)], list(range(10)))


@test(server=False)
def callout_sees_the_tls_of_a_websocket():
	callout = f"authorization {{ auth_callout {{ issuer: {claims.A.public}, account: A, auth_users: [A] }} }}\n"
	with start(accounts("A") + callout + listener() + ws_config(tls=tls("verify: true"))) as hub:
		service = client(hub, "A")
		service.sub("$SYS.REQ.USER.AUTH")
		service.flush()
		with start(block(remote(hub, tls(), "token@", "wss"))):
			request = claims.payload_of(service.msg().payload.decode())["nats"]
		equal((request["client_info"]["kind"], request["connect_opts"]["auth_token"]), ("Leafnode", "token"))
		equal(len(request["client_tls"]["verified_chains"][0]), 2)


@test(config=listener('write_deadline: "100ms"') + ws_config(), http=True, natsd_only=True)
def websocket_close_codes_and_a_leaf_that_stops_reading(hub):
	def dial():
		leaf = WsClient(hub, upgrade=False)
		leaf.upgrade(path="/leafnode")
		leaf.connect()
		leaf.send("LS+ a\r\n")
		leaf.flush()
		return leaf

	leaf, c = dial(), client(hub)
	leaf.raw.send(frame(close_payload(4999), FIN | CLOSE))
	leaf.expect_close(4999)
	leaf = dial()
	for _ in range(24):
		c.pub("a", bytes(1 << 20))
	leafs(hub, 0)
	true(page(hub, "varz")["slow_consumer_stats"]["leafs"] > 0, "counted as a slow leaf node")
	c.silent()


main()
