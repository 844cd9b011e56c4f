#!/usr/bin/env python3
"""--signal restart-front keeps leaf connections, at the hub and at the leaf node.  The mixed cases need $NATS_SERVER."""

import contextlib
import os
import random
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import LONG, Skip, add, claims, equal, main, test, true, wait_until
from harness.certs import Authority
from harness.installation import command, installed, replaced, restart_front
from harness.jetstream import JetStream
from harness.leaf_transports import CERT, Proxy, tls
from harness.leaves import (
	RawHub,
	RawLink,
	accounts,
	block,
	client,
	leafs,
	listener,
	port,
	raw_leaf,
	relevant,
	remote,
	reserved_port,
	settle,
	start,
)
from harness.operate import contains, reload
from harness.topology import ALONE, peer
from harness.web import page, raftz
from harness.wire import parse_msgs
from harness.wire_tls import CBC
from harness.wire_ws import ws_config

AUDITED = "Finished verifying the logins"
NAMES = "ABCDEFG"
FILLER = random.Random(1).randbytes(40000)
BCRYPT = "$2a$04$abcdefghijklmnopqrstuudMegMbPN37MbpdEfAtP66w1z0RBCtLG"  # of "p"


def hand_over(server, links=1, audit=False):
	audits = server.log().count(AUDITED)
	reply = restart_front(server)
	true(reply.startswith("kept") and f" and {links} connection" in reply and "closed" not in reply, reply)
	if audit:
		server.wait_log(AUDITED, count=audits + 1)


def is_closed_instead(server, why=""):
	with client(server, "A") as c:
		c.flush()
		contains(restart_front(server), "no client is kept, since a connection to another server cannot be handed over, "
		         f"and they would miss its messages ({why}")
		c.until_eof()


def shown(server, count):
	keys = ("id", "name", "account", "ip", "port", "is_spoke", "is_isolated", "websocket")
	return sorted([entry.get(key) for key in keys] for entry in leafs(server, count))


def flushed(c, *subjects):
	for subject in subjects:
		c.sub(*subject.split())
	c.flush()
	return c


# ---- real servers under load ----

class Flow:
	"""Numbered messages, jobs for a queue group and requests, from one server to the other."""

	def __init__(self, near, far, user, name):
		self.name, self.count = name, 0
		self.sender, self.receiver = client(near, user), client(far, user)
		flushed(self.receiver, f"{name}.plain", f"{name}.job q", f"{name}.job q")
		settle(self.sender, self.receiver)

	def send(self):
		"""Each request has a new inbox, so interest changes all the time."""
		self.count += 1
		self.sent = [b"%d %d " % (self.count, i) + FILLER[:i ** 5] for i in range(9)]
		self.sender.unsub(self.sender.sub(f"inbox.{self.name}.{self.count}"), 1)
		for payload in self.sent:
			self.sender.pub(f"{self.name}.job", payload)
			self.sender.pub(f"{self.name}.plain", payload, f"inbox.{self.name}.{self.count}")

	def check(self):
		got = self.receiver.msgs(2 * len(self.sent))
		for kind in ("plain", "job"):
			true([m.payload for m in got if m.subject.endswith(kind)] == self.sent, f"{kind}, round {self.count}")
		self.receiver.pub(next(m.reply for m in got if m.reply), b"%d" % self.count)
		equal(self.sender.msg().payload, b"%d" % self.count)


def replace_under_load(hub, spoke, names):
	def run():
		while not stop.is_set():
			for step in (Flow.send, Flow.check):
				for flow in flows:
					step(flow)

	before = [shown(server, len(names)) for server in (hub, spoke)]
	flows = [Flow(*ends, name, way) for name in names for way, ends in (("down", (hub, spoke)), ("up", (spoke, hub)))]
	stop, ours = threading.Event(), [server for server in (hub, spoke) if not server.peer]
	with ThreadPoolExecutor(3) as pool, contextlib.ExitStack() as stack:
		stack.callback(stop.set)
		traffic = pool.submit(run)
		for servers in [*([server] for server in ours), ours] * (15 if LONG else 1):
			list(pool.map(lambda server: hand_over(server, len(names)), servers))
			goal = flows[0].count + 2
			wait_until(lambda goal=goal: traffic.done() or flows[0].count >= goal, "progress", 30)
	traffic.result()
	equal([shown(server, len(names)) for server in (hub, spoke)], before)
	for flow in flows:
		equal(settle(flow.sender, flow.receiver), [[], []])
	for server in (hub, spoke):
		wait_until(lambda server=server: "inbox." not in str(leafs(server, len(names))), "the end of stale interest")


def connect_all(hub, binary, *variants):
	names = NAMES[:len(variants)]
	remotes = [remote(hub, f"account: {name}\n{options}", f"{name}:p@", scheme) for name, (scheme, options) in zip(names, variants)]
	with start(accounts(*names) + block(*remotes), binary, 8) as spoke:
		replace_under_load(hub, spoke, names)


def plain(hub_binary=None, spoke_binary=None):
	with start(accounts(*NAMES) + listener("compression: s2_fast") + ws_config("compression: true"), hub_binary, 8) as hub:
		connect_all(hub, spoke_binary, ("nats", ""), ("nats", "compression: off, hub: true"), ("ws", ""), ("ws", "ws_compression: true"),
		            ("ws", "ws_no_masking: true, compression: off"), ("nats", Proxy(hub, "http").option() + "deny_imports: [x]"))


def encrypted(hub_binary=None, spoke_binary=None):
	config = listener(tls('verify: true, handshake_first: "200ms"')) + ws_config(tls=tls())
	with start(accounts(*NAMES) + config, hub_binary, 8) as hub:
		connect_all(hub, spoke_binary, ("nats", tls()), ("tls", tls("handshake_first: true") + "compression: off"), ("wss", tls()),
		            ("nats", tls("insecure: true") + Proxy(hub, "http").option()))


def nats_server():
	if not os.environ.get("NATS_SERVER"):
		raise Skip("NATS_SERVER is not set")
	return os.environ["NATS_SERVER"]


for case in (plain, encrypted):
	test(server=False, natsd_only=True)(case)
	add(f"mixed_hub_{case.__name__}", lambda run=case: run(hub_binary=nats_server()), server=False, natsd_only=True)
	add(f"mixed_spoke_{case.__name__}", lambda run=case: run(spoke_binary=nats_server()), server=False, natsd_only=True)


def jetstream(name, domain, more=""):
	return accounts(A="jetstream: on") + f"server_name: {name}\njetstream {{ store_dir: js, domain: {domain}\n{more} }}\n"


def both_accounts(hub):
	return block(*(remote(hub, f"account: {name}", f"{name}:p@") for name in "SA"))


def streams(c, prefix="$JS"):
	return claims.ask(c, f"{prefix}.API.STREAM.NAMES")["streams"]


@test(server=False, natsd_only=True)
def jetstream_domains_stay_apart():
	with start(jetstream("h", "h") + listener()) as hub, start(jetstream("s", "s") + both_accounts(hub)) as spoke:
		ends = client(hub, "A"), client(spoke, "A")
		for c, name in zip(ends, "HS"):
			claims.ask(c, f"$JS.API.STREAM.CREATE.{name}", {"name": name})
		settle(*ends)
		leafs(spoke, 2)
		for server in (hub, spoke):
			hand_over(server, 2)
			equal([streams(c, prefix) for c in ends for prefix in ("$JS", "$JS.h", "$JS.s")], [[name] for name in "HHSSHS"])
			equal(settle(*ends), [[], []])


@test(server=False, natsd_only=True)
def an_extended_domain_has_no_election():
	"""Raft crosses the leaf connection of the system account."""
	def terms():
		return [raftz(server)["S"]["_meta_"]["term"] for server in (hub, edge)]

	def has_leader():
		meta = page(hub, "jsz").get("meta_cluster", {})
		return meta.get("leader") == "h" and [r["current"] and not r.get("offline") for r in meta.get("replicas", [])] == [True]

	nowhere = reserved_port()
	cluster = f'cluster {{ name: c, listen: "127.0.0.1:-1", routes: ["nats://127.0.0.1:{nowhere.getsockname()[1]}"] }}\n'
	with (start(jetstream("h", "d") + cluster + listener()) as hub,
	      start(jetstream("edge", "d", "extension_hint: will_extend") + both_accounts(hub)) as edge):
		wait_until(has_leader, "a meta leader", 30, every=0.03)
		settle(c := client(edge, "A"), client(hub, "A"))
		before = terms()
		for name, server in (("X", hub), ("Y", edge)):
			hand_over(server, 2)
			reply = claims.ask(c, f"$JS.API.STREAM.CREATE.{name}", {"name": name, "placement": {"cluster": "edge"}})
			equal(JetStream.checked(reply)["cluster"]["leader"], "edge")
		equal(terms(), before)


# ---- the hub, with raw leaf nodes ----

def users(permissions='publish: "up.>", subscribe: {deny: secret}, allow_responses: true', password="p"):
	return listener() + f"""accounts {{
		A {{ users: [{{user: A, password: p}}, {{user: l, password: "{password}", permissions: {{ {permissions} }} }}]
		     mappings {{ up.from: up.to }} }}
		S {{ users: [{{user: S, password: p}}] }} }}
		system_account: S\n"""


@test(workers=(8,), config=users(), http=True, natsd_only=True)
def the_hub_says_nothing_and_enforces_the_same(hub):
	c = flushed(client(hub, "A"), "up.to", "up.job q", "inbox")
	leaf = raw_leaf(hub, "l", name="L", deny_pub=["unwanted"])
	leaf.tell("LS+ *")
	c.pub("question", "", "inbox")
	leaf.until(b"question inbox 0\r\n\r\n")
	events = flushed(client(hub, "S"), "$SYS.ACCOUNT.A.*")
	leaf.send("LMSG up.from 4\r\nha")
	leaf.wait_taken()
	for _ in range(2):
		hand_over(hub)
	leaf.send("lf\r\nLMSG inbox 0\r\n\r\n")
	equal(leaf.flush().replace(b"PING\r\n", b""), b"")
	equal([(m.subject, m.payload) for m in c.msgs(2)], [("up.to", b"half"), ("inbox", b"")])
	equal([m.subject for m in parse_msgs(events.flush()) if m.subject.endswith("CONNECT")], [])
	c.send("UNSUB 1\r\nSUB up.job q 9\r\nSUB hidden 10\r\nPUB secret 0\r\n\r\nPUB unwanted 0\r\n\r\nPUB last 0\r\n\r\n")
	equal(sorted(relevant(leaf.until(b"LMSG last"))), ["LS+ up.job q 2", "LS- up.to"])
	leaf.send("LMSG other 0\r\n\r\n")
	leaf.ends('Permissions Violation for Publish to "other"')


@test(config=users(), http=True, natsd_only=True)
def loops_and_duplicates_are_still_found(hub):
	old, looping = raw_leaf(hub, "A", name="L", remote_account="X"), raw_leaf(hub, "A")
	hand_over(hub, 2)
	with raw_leaf(hub, "A", name="L", remote_account="X"):
		old.until_eof()
	looping.send(next(line for line in looping.first.splitlines(True) if b"$LDS." in line))
	looping.until(b"Loop detected")


@test(workers=(8,), config=users(), natsd_only=True)
def a_job_returns_once_with_the_ticket_of_an_earlier_front(hub):
	def give(payload):
		c.pub("job", payload)
		leaf.until(b"$NATSD.TICKET.")
		ticket = leaf.line().split()[0].decode()
		return f"LMSG job | q $NATSD.RETURN.{ticket} 1\r\n{payload}"

	c, leaf = client(hub, "A"), raw_leaf(hub, "l", server_id="L", natsd_trails=True)
	leaf.tell("LS+ job q 1")
	returns = [give("0"), give("1")]
	for payload in "23":
		hand_over(hub)
		returns.append(give(payload))
	flushed(c, "job q", "up.end")
	leaf.tell(returns[0])
	hand_over(hub)
	leaf.tell(*returns, *returns, "LMSG up.end 1", "e")
	equal(sorted(m.payload for m in c.msgs(5)), [b"0", b"1", b"2", b"3", b"e"])
	c.silent()


def stays_in(hub, leaf, account, audit=False):
	for _ in range(2):
		hand_over(hub, audit=audit)
	leaf.flush()
	equal(leafs(hub, 1)[0]["account"], account)


def signed(hub, **connect):
	leaf = RawLink(port(hub))
	leaf.connect(sig=claims.USER.signature(leaf.info["nonce"]), **connect)
	leaf.read_info()
	return leaf


@test(server=False, natsd_only=True)
def every_kind_of_login_is_kept():
	for config, account, connect in (
		(listener(), "$G", {}),
		(listener() + "authorization { token: t }", "$G", {"auth_token": "t"}),
		(listener() + accounts("A") + "no_auth_user: A", "A", {}),
		(listener("authorization { user: l, password: p, account: A }") + accounts("A"), "A", {"user": "l", "pass": "p"}),
		(listener(f'authorization {{ users: [{{user: l, password: "{BCRYPT}", account: A}}] }}') + accounts("A"), "A",
		 {"user": "l", "pass": "p"}),
		(listener() + f"accounts {{ A {{ users: [{{nkey: {claims.USER.public}}}] }} }}", "A", {"nkey": claims.USER.public}),
	):
		with start(config) as hub:
			leaf = signed(hub, **connect)
			reload(hub)
			stays_in(hub, leaf, account, BCRYPT in config or "nkey" in connect)


@test(server=False, natsd_only=True)
def a_callout_is_not_asked_again():
	with start(accounts("A", "B") + listener() +
	           f"authorization {{ timeout: 20, auth_callout {{ issuer: {claims.A.public}, account: A, auth_users: [A] }} }}") as hub:
		service, leaf = flushed(client(hub, "A"), "$SYS.REQ.USER.AUTH"), RawLink(port(hub), {"user": "x"})
		request = claims.payload_of((m := service.msg()).payload.decode())["nats"]
		common = {"iss": claims.A.public, "sub": request["user_nkey"], "iat": claims.ISSUED}
		user = claims.sign(common | {"aud": "B", "nats": {"type": "user", "version": 2, "subs": -1, "payload": -1}}, claims.A)
		service.pub(m.reply, claims.sign(common | {"aud": request["server_id"]["id"],
		                                           "nats": {"type": "authorization_response", "version": 2, "jwt": user}}, claims.A))
		leaf.read_info()
		stays_in(hub, leaf, "B", True)
		service.silent()


@test(server=False, natsd_only=True)
def limits_and_revocations_of_an_account_hold():
	def account(age, leaves, **more):
		return claims.account(claims.A, limits={"leaf": leaves}, iat=claims.ISSUED + age, **more)

	far = RawHub()
	with start(claims.config(account(0, 4)) + block(remote(far, f"account: {claims.A.public}"), listen=True)) as hub:
		dialled = far.accept().greet().admit()
		first, second, newest = (signed(hub, jwt=claims.user(claims.A)) for _ in range(3))
		hand_over(hub, 4, audit=True)
		claims.push(hub, account(1, 3))
		newest.ends("maximum account active connections exceeded")
		second.flush()
		claims.push(hub, account(2, 3, revocations={"*": claims.ISSUED + 1}))
		first.until_eof()
		dialled.flush()


@test(server=False, natsd_only=True)
def a_callout_that_comes_or_goes_keeps_leaf_nodes():
	"""It denies its own subjects to the account's users, which the successor enforces."""
	def change(age, **more):
		claims.push(hub, claims.account(claims.A, iat=claims.ISSUED + age, **more))
		leaf.flush()

	callout = {"auth_users": [claims.OTHER_USER.public]}
	with start(claims.config(claims.account(claims.A)) + listener()) as hub:
		leaf = signed(hub, jwt=claims.user(claims.A))
		leaf.tell("LS+ a", "LS+ $SYS.REQ.USER.AUTH")
		change(1, authorization=callout)
		hand_over(hub)
		equal(leafs(hub, 1)[0]["subscriptions_list"], ["a"])
		change(2)
		hand_over(hub)
		change(3, authorization=callout, default_permissions={"pub": {"deny": ["b"]}})
		equal(restart_front(hub), "closed 1 connection to another server")
		hub.wait_log("leaf node's permissions changed")


@test(server=False, natsd_only=True)
def leaf_connections_outlast_their_operators_jwt():
	end, far = claims.soon() + 5, RawHub()  # with time for the start and three links
	text = claims.config(claims.account(claims.A), exp=end) + block(remote(far, f"account: {claims.A.public}"), listen=True)
	with start(text + ALONE) as hub:
		dialled, accepted, route = far.accept().greet().admit(), signed(hub, jwt=claims.user(claims.A)), peer(hub)
		accepted.tell("LS+ a")
		wait_until(lambda: time.time() > end + 1, "the expiry", 30, every=0.1)
		hand_over(hub, 3, audit=True)
		for link in (dialled, accepted):
			link.flush()
		true(f"RS- {claims.A.public} a\r\n".encode() not in route.flush(), "the interest was withdrawn")


@test(server=False, natsd_only=True)
def a_leaf_node_whose_cluster_name_the_hub_has_taken_is_not_kept():
	text = users() + 'cluster { name: first, listen: "127.0.0.1:-1" }'
	with start(text) as hub, raw_leaf(hub, "A", cluster="second"):
		reload(hub, text.replace("first", "second"))
		is_closed_instead(hub)


@test(server=False, natsd_only=True)
def a_fence_that_a_reload_has_outdated_is_not_kept():
	"""With the mapping, MQTT's state is the hub's.  Neither side would repeat the interest that the fence has held back."""
	hub = RawHub()
	text = jetstream("s", "s") + 'mqtt { listen: "127.0.0.1:-1" }\n' + block(remote(hub, "account: A"))
	with start(text) as spoke, hub.accept().greet(domain="h").admit(domain="h"):
		hand_over(spoke)
		reload(spoke, text.replace("jetstream: on", 'jetstream: on, mappings { "$JS.API.>": "$JS.h.API.>" }'))
		is_closed_instead(spoke)


@test(config=users(), natsd_only=True)
def a_login_that_a_reload_has_outdated_is_not_kept(hub):
	for config, why in ((users("publish: other"), "leaf node's permissions"), (users(password="new"), "login"), (users(password=BCRYPT), "login")):
		reload(hub, users())
		leaf = raw_leaf(hub, "l")
		reload(hub, config)
		leaf.flush()
		is_closed_instead(hub, why)


@test(server=False, natsd_only=True)
def an_upgrade_keeps_a_leaf_node_with_a_certificate():
	for options in ("", "ocsp_peer: true"):
		config = accounts("A") + listener(tls(f"verify_and_map: true\n{options}") + 'authorization { users: [{user: "CN=a", account: A}] }')
		with installed(config, http=True) as (hub, files), start(block(remote(hub, tls()))):
			before, pids = shown(hub, 1), hub.roles()
			files.install()
			contains(command(hub, "upgrade")[1], "kept 0 client connections and 1 connection to")
			equal([role for role in replaced(hub, pids) if role == "front"], ["front"])
			hub.wait_log(AUDITED)
			hand_over(hub, audit=True)
			equal(shown(hub, 1), before)


# ---- the leaf node, with raw hubs ----

@test(server=False, natsd_only=True)
def a_remote_keeps_its_permissions_and_addresses():
	hub, discovered = RawHub(), RawHub()
	with start("") as spoke:
		reload(spoke, f"leafnodes {{ remotes: [{remote(hub, 'deny_exports: [private]')}] }}")
		link = hub.accept().greet().admit(export={"deny": ["early"]}, leafnode_urls=[f"127.0.0.1:{discovered.port}"])
		link.send_info(export={"deny": ["late"]}, **{"import": {"deny": ["hidden"]}})
		c = flushed(client(spoke), "a")
		link.tell("LS+ *")
		for _ in range(2):
			hand_over(spoke)
		c.send("SUB hidden 2\r\nSUB b 3\r\nPUB private 0\r\n\r\nPUB late 0\r\n\r\nPUB early 0\r\n\r\n")
		equal(link.until(b"LMSG early").replace(b"PING\r\n", b""), b"LS+ b\r\n")
		true(not hub.is_dialled(), "no second connection")
		hub.socket.close()
		link.close()
		link = discovered.accept().greet().admit()
		hand_over(spoke)
		reload(spoke, "leafnodes { remotes: [] }")
		link.until_eof()


@test(server=False, natsd_only=True)
def the_certificate_of_a_hub_is_judged_again():
	with start(listener(tls())) as hub, start(accounts("A") + block(remote(hub, tls()))) as spoke:
		before = shown(spoke, 1)
		hand_over(spoke, audit=True)
		equal(shown(spoke, 1), before)
		reload(spoke, accounts("A") + block(remote(hub, tls(ca=Authority("other")))))
		is_closed_instead(spoke)


@test(server=False, natsd_only=True)
def cbc_and_a_tls_proxy_close_everything():
	old, context = RawHub(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
	context.load_cert_chain(CERT.cert, CERT.key)
	context.maximum_version = ssl.TLSVersion.TLSv1_2
	context.set_ciphers(CBC)
	with start(accounts("A") + block(remote(old, tls("handshake_first: true")))) as spoke:
		link = old.accept()
		link.socket = context.wrap_socket(link.socket, server_side=True)
		link.send_info(info_on_connect=False, leafnode_urls=[f"127.0.0.1:{old.port}"])
		leafs(spoke, 1)
		is_closed_instead(spoke)
	with start(listener()) as hub, installed(accounts("A") + block(remote(hub, Proxy(hub, "https").option())), http=True) as (spoke, files):
		leafs(spoke, 1)
		files.install()
		contains(command(spoke, "upgrade")[1], "would replace natsd-front, and close 1 connection to another server")
		is_closed_instead(spoke)
		leafs(spoke, 1)


main()
