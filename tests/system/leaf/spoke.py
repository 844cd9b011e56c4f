#!/usr/bin/env python3
"""Remotes: their configuration, and the dialling end of a leaf connection with the test as the hub."""

import json
import os
import re
import socket
import tempfile

from harness import Skip, claims, equal, main, read_text, seconds, test, true, wait_until
from harness.claims import rejection
from harness.leaves import RawHub, accounts, block, client, leafs, listener, relevant, remote, settle, start
from harness.operate import reload
from harness.web import get, page
from harness.wire import parse_msgs

URL = 'url: "nats://u:secret@127.0.0.1:1"'
PROXY = 'url: "http://127.0.0.1:1"'


@test(server=False)
def refused_configurations():
	def one(options):
		return block(f"{{ {URL}, {options} }}")
	for text, error in (
		(block(*[f"{{ {URL}, nkey: {claims.USER.seed} }}"] * 2),
		 'duplicate remote urls=["nats://u:xxxxx@127.0.0.1:1"], account="$G", nkey="[REDACTED]"'),
		(one("account: X"), 'cannot find local account "X" specified in leafnode remote'),
		(one(f"creds: f, nkey: {claims.USER.seed}"), "can not have both creds and nkey"),
		(one('deny_imports: "a.{{account-hash(1)}}"'), "too many arguments"),
		(one("colour: red"), 'unknown field "colour"'),
		(one("proxy { username: u }"), "proxy URL must be specified when other proxy options are set"),
		(one(f"proxy {{ {PROXY}, tls {{}} }}"), "proxy TLS configuration requires an https proxy URL, got: http"),
		(one(f"proxy {{ {PROXY}, tls {{ verify: true }} }}"), '"verify" is not supported for proxy TLS'),
		(one("hub: true") + 'server_name: "_"', "cluster name is reserved"),
		(block('{ urls: ["ws://127.0.0.1", "nats://127.0.0.1"] }'), "mix of websocket and non-websocket urls"),
		(block(listen=True, options='min_version: "2.7.9"'), "the minimum version should be at least 2.8.0"),
		(block(options="authorization { user: a, users: [{user: b}] }"), "single user/pass and a users array"),
		(block(options="authorization { users: [{user: b}, {user: b}] }"), 'duplicate user "b"'),
		("default_js_domain { X: hub }", 'references non existing account "X"'),
	):
		true(error in rejection(text), error)


@test(server=False)
def login_and_permissions():
	hub = RawHub()
	denied = ["_INBOX.>", "h.{{account-hash-leaf-remote()}}"]
	options = f"nkey: {claims.USER.seed}, request_isolation: true, deny_exports: up.private, deny_imports: {denied}"
	with start(block(remote(hub, options, "token@")) + "server_name: edge") as spoke:
		c = client(spoke)
		c.send("SUB > 1\r\nSUB _INBOX.a 2\r\nSUB no 3\r\nSUB h.NUmM6cRx 4\r\n")
		c.flush()
		link = hub.accept().greet()
		for key, value in {"name": "edge", "cluster": "edge", "user": "token", "auth_token": "token", "isolate": True,
		                   "nkey": claims.USER.public, "sig": claims.USER.signature("abc"), "deny_pub": denied,
		                   "remote_account": "$G", "protocol": 3, "compress_mode": "not supported"}.items():
			equal(link.login[key], value, key)
		link.admit(**{"remote_account": "A", "import": {"deny": ["no"]}, "export": {"allow": ["up.>", "_INBOX.>"]}})
		equal(relevant(link.first), ["LS+ >"])
		equal(link.tell("LS+ >", "LS+ other", "LMSG no 0", "", "LMSG _INBOX.a 0", "", "LMSG yes 0", ""), [])
		equal([m.subject for m in parse_msgs(c.flush())], ["yes"])
		for subject in ("other", "up.private", "up.a", "_INBOX.hub"):
			c.pub(subject)
		c.flush()
		equal(link.tell(), ["LMSG up.a 0", "LMSG _INBOX.hub 0"])
		equal([(entry["name"], entry["is_spoke"]) for entry in leafs(spoke, 1)], [("hub", True)])
		equal(page(spoke, "varz")["leaf"]["remotes"][0]["urls"], [f"127.0.0.1:{hub.port}"])


@test(server=False)
def credentials_file_in_operator_mode():
	hub, jwt = RawHub(), claims.user(claims.B)
	with tempfile.NamedTemporaryFile("w") as file:
		file.write(f"-----BEGIN NATS USER JWT-----\r\n{jwt}\r\n------END NATS USER JWT------\n\nKeep it secret.\n"
		           f"-----BEGIN USER NKEY SEED-----\n{claims.USER.seed}\n------END USER NKEY SEED------")
		file.flush()
		local = claims.account(claims.A, mappings={"from": [{"subject": "to"}]})
		with start(claims.config(local) + block(remote(hub, f'creds: "{file.name}", account: {claims.A.public}'))) as spoke:
			link = hub.accept().greet().admit()
			equal((link.login["jwt"], link.login["sig"]), (jwt, claims.USER.signature("abc")))
			equal(relevant(link.first), ["LS+ from"])
			claims.push(spoke, claims.account(claims.A, mappings={"new": [{"subject": "to"}]}, iat=claims.ISSUED + 1))
			c = claims.login(spoke, claims.user(claims.A))
			c.sub("to")
			c.flush()
			link.tell("LMSG new 0", "")
			equal(c.msg().subject, "to")


@test(server=False)
def failures_and_delays():
	hubs = [RawHub() for _ in range(4)]
	with start(block(*map(remote, hubs))) as spoke:
		link = hubs[0].accept()
		link.send('INFO {"server_id":"client port","client_id":1}\r\n')
		link.until_eof()
		spoke.wait_log("attempted to connect to wrong port")
		link = hubs[0].accept()
		link.send_info(cluster="_")
		link.ends("cluster name is reserved")
		link = hubs[0].accept()
		link.send_info(compression="s2_auto")
		equal(link.read_info()["compression"], "s2_auto")
		link.close()
		link = hubs[0].accept().greet().admit()
		link.send(re.search(rb"LS\+ \$LDS.*\n", link.first)[0])
		link.ends('Loop detected for leafnode account="$G". Delaying attempt to reconnect for 30s')
		for hub, error in zip(hubs[1:], ("Loop detected", "remote leafnode has same cluster name",
		                                 "connection rejected since minimum version required is")):
			link = hub.accept().greet()
			link.send(f"-ERR '{error}'\r\n")
			link.close()
		spoke.wait_log("Delaying attempt to reconnect for 30s", count=3)
		spoke.wait_log("Delaying attempt to reconnect for 5s")
		equal([hub.is_dialled() for hub in reversed(hubs)], [False] * 4)


@test(server=False)
def discovered_servers():
	first, ignoring, discovered, ignored = (RawHub() for _ in range(4))
	with start(block(remote(first, login="u:p@"), remote(ignoring, "ignore_discovered_servers: true"))):
		for hub, other in ((first, discovered), (ignoring, ignored)):
			link = hub.accept().greet().admit(leafnode_urls=[f"127.0.0.1:{other.port}"])
			hub.socket.close()
			link.close()
		equal(discovered.accept().greet().login["pass"], "p")
		true(not ignored.is_dialled(), "a discovered server is ignored")


def is_healthy(spoke):
	answer = get(spoke, "healthz?leaf-remotes-connected=1")
	if answer.status == 200:
		return answer.json()["status"] == "ok"
	equal((answer.status, "secret" in answer.body), (503, False))
	return False


@test(server=False)
def reloads():
	a, b = RawHub(), RawHub()

	def config(*remotes, **options):
		return accounts("A", "B") + block(*remotes, **options)
	kept = remote(a, login="u:secret@")
	with start(config(kept)) as spoke:
		true(not is_healthy(spoke), "a remote is not connected")
		link = a.accept().greet().admit()
		true(is_healthy(spoke), "all remotes are connected")
		reload(spoke, config(remote(b, "account: A"), kept))
		overtaken = b.accept().greet()
		reload(spoke, config(kept, remote(b, "account: B")))
		overtaken.send_info(connect_info=True)
		true(b"LS+" not in overtaken.until_eof(), "the former account's interest stays here")
		second = b.accept().greet().admit()
		equal(second.login["remote_account"], "B")
		reload(spoke, config(kept, remote(b, "account: B, disabled: true")))
		second.until_eof()
		true(not b.is_dialled() and is_healthy(spoke), "a disabled remote is left alone")
		reload(spoke, config(kept, remote(b, "account: B")))
		second = b.accept().greet().admit()
		reload(spoke, config(remote(a, "hub: true", "u:secret@")),
		       f'xxxxx@127.0.0.1:{a.port}"], account="$G": field "Hub": old=false, new=true')
		reload(spoke, config(kept, options='ping_interval: "5s"'), 'LeafNode: field "PingInterval"')
		link.tell()
		reload(spoke, config('{ url: "ws://127.0.0.1", disabled: true }'))
		link.until_eof()
		second.until_eof()
		equal(page(spoke, "varz")["leaf"]["remotes"][0]["urls"], ["127.0.0.1:7422"])
		true("secret" not in spoke.settled_log(), "no password in the log")


SHARING = accounts(A='exports: [{stream: "news.>"}]', B='imports: [{stream: {account: A, subject: "news.>"}}]')


@test(server=False)
def a_reload_adds_the_first_remote():
	"""What was subscribed before is announced: on any worker, through an import, and by JetStream."""
	plain = "jetstream { store_dir: data, domain: site }\n" + SHARING.replace("exports:", "jetstream: on, exports:")
	with start(listener()) as hub, start(plain) as site:
		near, importer, far = [client(site, "A") for _ in range(2)], client(site, "B"), client(hub)
		for c, subject in ((near[0], "zero"), (near[1], "one"), (importer, "news.today")):
			c.sub(subject)
			c.flush()
		claims.ask(near[0], "$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["stored"]})
		by_name = remote(hub, "account: A").replace("127.0.0.1", "localhost")
		reload(site, plain + f"leafnodes {{ remotes: [{by_name}] }}")
		wait_until(lambda: {"zero", "one", "news.today", "stored"} <= set(leafs(hub, 1)[0].get("subscriptions_list", ())),
		           "the earlier subscriptions")
		equal(claims.ask(far, "stored")["seq"], 1)
		for c, subject in ((near[0], "zero"), (near[1], "one"), (importer, "news.today")):
			far.pub(subject, "x")
			equal(c.msg().subject, subject)
		near[1].close()
		wait_until(lambda: "one" not in leafs(hub, 1)[0]["subscriptions_list"], "the end of a subscription")
		reload(site, plain)
		leafs(hub, 0)


@test(server=False, natsd_only=True)
def the_first_remote_is_retried_and_learns_the_interest_of_routes():
	cluster = 'cluster { name: C, listen: "127.0.0.1:-1", routes: %s }\n'
	hub = RawHub()
	with start(cluster % []) as first, start(cluster % json.loads(read_text(first.ports_path))["cluster"]) as second:
		behind = client(second)
		behind.sub("behind")
		settle(behind, client(first))
		reload(first, cluster % [] + f"leafnodes {{ remotes: [{remote(hub, 'hub: true')}] }}")
		link = hub.accept().greet().admit()
		true("LS+ behind" in relevant(link.first), link.first)
		behind.close()
		link.until(b"LS- behind\r\n")
	with start("") as alone, socket.socket() as closed:
		closed.bind(("127.0.0.1", 0))
		reload(alone, f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{closed.getsockname()[1]}" }}] }}')
		alone.wait_log("connection refused")
		closed.listen()
		closed.settimeout(seconds(10))
		closed.accept()[0].close()


@test(server=False, natsd_only=True)
def the_first_remote_is_dialled_as_the_front_s_user():
	"""Packet filters go by the owner of a socket, who must not be the supervisor's root."""
	if os.geteuid() != 0 or not os.path.exists("/proc/net/tcp"):
		raise Skip("needs root on Linux")
	hub = RawHub()
	with start("") as alone:
		reload(alone, f"leafnodes {{ remotes: [{remote(hub)}] }}")
		with hub.accept():
			rows = [line.split() for line in read_text("/proc/net/tcp").splitlines()]
			user = re.search(r"Uid:\s*(\d+)", read_text(f"/proc/{alone.role('front')}/status")).group(1)
			equal({row[7] for row in rows if row[2].endswith(f":{hub.port:04X}") and row[3] == "01"}, {user})


@test(server=False, natsd_only=True)
def a_websocket_url_keeps_its_query():
	for rest, target in (("/edge/?site=7&to=/x#top", "/edge/leafnode?site=7&to=/x"), ("?key=secret", "/leafnode?key=secret")):
		hub = RawHub()
		with start(block(remote(hub, scheme="ws", path=rest))) as spoke:
			equal(hub.accept().line().strip(), f"GET {target} HTTP/1.1".encode())
			true("secret" not in str(page(spoke, "leafz?natsd=1")), "a query may hold a key")


@test(server=False, natsd_only=True)
def reloads_remove_remotes_that_are_being_dialled():
	with socket.socket() as closed:
		closed.bind(("127.0.0.1", 0))
		url = f"nats://127.0.0.1:{closed.getsockname()[1]}"

		def config(first):
			remotes = (f'{{ url: "{url}/{n}" }}' for n in range(first, first + 200))
			return block(*remotes).replace('"50ms"', '"1ms"')
		with start(config(0)) as spoke:
			for n in range(1, 30):
				reload(spoke, config(200 * n))
			equal(spoke.complaints(), [])


@test(server=False, natsd_only=True)
def permissions_in_a_later_info():
	hub = RawHub()
	with start(block(remote(hub, "deny_exports: up.private"))) as spoke:
		c = client(spoke)
		c.send("SUB a 1\r\nSUB b 2\r\n")
		c.flush()
		link = hub.accept().greet().admit(**{"import": {"allow": ["a"]}, "export": {"allow": ["up.a"]}})
		link.tell("LS+ up.*")
		link.send_info(**{"import": {"allow": ["b"]}, "export": {"deny": ["up.a"]}})
		link.send_info()
		equal(sorted(link.tell("LMSG a 0", "", "LMSG b 0", "")), ["LS+ b", "LS- a"])
		for subject in ("up.a", "up.b", "up.private"):
			c.pub(subject)
		equal([m.subject for m in parse_msgs(c.flush())], ["b"])
		equal(link.tell(), ["LMSG up.b 0"])


@test(server=False)
def requests_name_the_account_as_the_hub_does():
	hubs = {name: RawHub() for name in "AB"}
	sharing = accounts(A="imports: [{service: {account: B, subject: help}}]", B="exports: [{service: help}]")
	with start(sharing + block(*(remote(hub, f"account: {name}") for name, hub in hubs.items()))) as spoke:
		links = {name: hub.accept().greet().admit(remote_account="HUB_" + name) for name, hub in hubs.items()}
		links["B"].tell("LS+ help")
		c = client(spoke, "A")
		for payload in (b"small", b"large" * 5000):
			c.pub("help", payload, "inbox")
			true(b'Nats-Request-Info: {"acc":"HUB_A"' in links["B"].until(b"\r\n\r\n" + payload + b"\r\n"), "renamed")


@test(server=False)
def health_details_list_every_missing_remote():
	hubs = {name: RawHub() for name in "ABC"}
	with start(accounts(*hubs) + block(*(remote(hub, f"account: {name}") for name, hub in hubs.items()))) as spoke:
		_link = hubs["B"].accept().greet().admit()
		health = claims.ask(client(spoke, "S"), "$SYS.REQ.SERVER.PING.HEALTHZ",
		                    {"leaf-remotes-connected": True, "details": True})["data"]
		equal((health["status"], health["status_code"]), ("unavailable", 503))
		equal(health["errors"], [{"type": "CONNECTION", "error": f'leafnode remote for account "{name}" '
		                          f'(urls=["nats://127.0.0.1:{hubs[name].port}"]) is not connected'} for name in "AC"])


main()
