#!/usr/bin/env python3
"""Routes and gateways stay connected through --signal restart-front."""

import contextlib
import ctypes.util
import hmac
import json
import os
import random
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import (
	LONG,
	Skip,
	becomes,
	certs,
	claims,
	equal,
	gateways,
	main,
	need_long,
	test,
	topology,
	true,
	wait_until,
)
from harness.build import need_kill_points
from harness.deaths import KILLED
from harness.gateways import SuperCluster, both_ways, inbound, outbound, reply_prefix
from harness.installation import command, installed, program, restart_front
from harness.leaves import reserved_port
from harness.operate import contains, reload
from harness.runner import add
from harness.storage import s2
from harness.topology import ACCOUNTS, ALONE, Cluster, check_traffic, login, nats_server, peer, route_port
from harness.web import page
from harness.wire import HEADERS, Client, parse_msgs
from harness.wire_tls import TlsClient, cbc_context, context

ROUNDS = 20 if LONG else 1
ROUTES_A_SERVER = 4  # the pool, and that of the system account
SLOW_HASH = "$2a$14$" + "." * 53  # takes about a second, and fits no password
BOTH = ALONE + gateways.config("c")


def tls(more=""):
	authority = certs.Authority()
	cert = authority.issue("localhost", san="DNS:localhost,IP:127.0.0.1")
	return f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{authority.cert}", timeout: 30\n{more} }}', cert


def hand_over(server):
	"""A surplus connection that is still in its greeting may be closed."""
	said = restart_front(server)
	true(said.startswith("kept") and "other server" in said, said)


def links(server):
	"""The number of each route and gateway connection, with what must not change."""
	found = {r["rid"]: [r.get(key) for key in ("remote_id", "remote_name", "account", "did_solicit", "is_configured", "compression",
	                                           "import", "export", "start")] for r in page(server, "routez").get("routes") or []}
	found |= {g["connection"]["cid"]: [name, g["configured"]] for name, g in outbound(server).items()}
	return found | {g["connection"]["cid"]: [name] for name, some in (inbound(server) or {}).items() for g in some}


def await_links(servers, count):
	becomes(lambda: sum(len(links(server)) for server in servers), count, 30)


def sockets(server):
	top, found = f"/proc/{server.role('front')}/fd/", 0
	for name in os.listdir(top):
		with contextlib.suppress(FileNotFoundError):
			found += os.readlink(top + name).startswith("socket:")
	return found


# ---- real servers ----

class Party:
	"""Sends numbered news to all, jobs to one, and requests with a fresh inbox each to its neighbour."""

	def __init__(self, server, user, index, count):
		self.client, self.index, self.count = login(server, user), index, count
		self.sent, self.news, self.jobs, self.answers = 0, [0] * count, [], []
		self.client.sub("news")
		self.client.sub("job", "q")
		self.client.sub(f"ask.{index}")
		self.client.flush()

	def send(self):
		text, inbox = b"%d %d" % (self.index, self.sent), f"in.{self.index}.{self.sent}"
		self.client.pub("news", text + b" " * (70000 if self.sent % 50 == 0 else 0))
		self.client.pub("job", text)
		self.client.unsub(self.client.sub(inbox), 1)
		self.client.pub(f"ask.{(self.index + 1) % self.count}", text, inbox)
		self.sent += 1

	def read(self):
		for msg in parse_msgs(self.client.flush()):
			sender, number = map(int, msg.payload.split())
			if msg.subject == "news":
				equal(number, self.news[sender], f"news from {sender} to {self.index}")
				self.news[sender] += 1
			elif msg.subject == "job":
				self.jobs.append((sender, number))
			elif msg.reply:
				self.client.pub(msg.reply, msg.payload)
			else:
				self.answers.append(number)

	def run(self, over):
		while not over:
			self.send()
			self.read()
			time.sleep(0.004)


def check_parties(parties):
	def progress():
		for party in parties:
			party.read()
		return [p.news for p in parties], [len(p.answers) for p in parties], sum(len(p.jobs) for p in parties)
	sent = [party.sent for party in parties]
	becomes(progress, ([sent] * len(parties), sent, sum(sent)), 30)
	equal(len({job for party in parties for job in party.jobs}), sum(sent), "different jobs")


def replace_under_traffic(net, ours=None, users="A"):
	"""Each front in turn, and then all at once."""
	ours, over = ours or net.servers, []
	groups = [[Party(server, user, i, len(net.servers)) for i, server in enumerate(net.servers)] for user in users]
	for user in users:
		net.settle(user)
	before, open_before = [links(server) for server in net.servers], [sockets(server) for server in ours]
	with ThreadPoolExecutor(32) as pool:
		running = [pool.submit(party.run, over) for parties in groups for party in parties]
		try:
			for _ in range(ROUNDS):
				for server in ours:
					hand_over(server)
				list(pool.map(hand_over, ours))
		finally:
			over.append(True)
	for each in running:
		each.result()
	for parties in groups:
		check_parties(parties)
	equal([links(server) for server in net.servers], before)
	wait_until(lambda: all(sockets(server) <= n for server, n in zip(ours, open_before)), "no further sockets")
	for server in net.servers:
		wait_until(lambda s=server: '"in.' not in json.dumps([page(s, "routez?subs=1"), outbound(s, "accs=1&subs=1")]), "no inbox left")


def routes_go_on(inside, secure, foreign):
	def case():
		"""The third server discovers the second."""
		binary, text = nats_server() if foreign else None, f"accounts: [B], {inside}\n{tls()[0] if secure else ''}"
		with Cluster() as net:
			first = net.add(workers=8, inside=text)
			second, third = net.add([first], binary=binary, inside=text), net.add([first], workers=3, inside=text)
			await_links(net.servers, 6 * (ROUTES_A_SERVER + 1))
			replace_under_traffic(net, [first, third] if foreign else [first, second, third], "AB")
			equal(sorted(login(first).info["connect_urls"]), sorted(f"127.0.0.1:{server.port}" for server in net.servers))
	return case


def gateways_go_on(foreign):
	def case():
		"""Cluster A discovers B and C, and those each other."""
		binary, more = nats_server() if foreign else None, tls()[0]
		with SuperCluster(ACCOUNTS) as net:
			ours = [net.add("A", routed=True, more=more, workers=4), net.add("A", more=more), net.add("B", more=more)]
			net.add("C", more=more, binary=binary)
			await_links(net.servers, 2 * ROUTES_A_SERVER + 16)
			replace_under_traffic(net, ours)
	return case


for suffix, other in (("", False), ("_to_nats_server", True)):
	add("plain_routes" + suffix, routes_go_on("compression: off", False, other), server=False, natsd_only=True)
	add("routes_with_s2_and_tls" + suffix, routes_go_on("compression: s2_fast", True, other), server=False, natsd_only=True)
	add("gateways_with_tls" + suffix, gateways_go_on(other), server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def kept_routes_are_dialled_again_and_follow_reloads():
	with Cluster(relayed=True) as net:
		first = net.add(workers=4)
		second, third = net.add([first]), net.add([first])
		await_links(net.servers, 6 * ROUTES_A_SERVER)
		for server in net.servers:
			hand_over(server)
		for server in net.servers:
			inside = f'accounts: [B], advertise: "127.0.0.1:{server.relay.port}", connect_retries: 1000'
			reload(server, topology.config([] if server is first else [first], inside=inside))
		await_links(net.servers, 6 * (ROUTES_A_SERVER + 1))
		before = {rid for rid, facts in links(second).items() if facts[0] == third.id}
		second.relay.block([third.id])  # so nobody introduces them again
		third.relay.block([second.id])
		wait_until(lambda: not before & set(links(second)), "the end of the discovered routes")
		net.heal()
		await_links(net.servers, 6 * (ROUTES_A_SERVER + 1))
		check_traffic(net, random.Random(1))


@test(server=False, natsd_only=True)
def accounts_of_an_operator():
	text = claims.config(claims.account(claims.A), claims.account(claims.B))
	with SuperCluster(text) as net:
		servers = [net.add("A", routed=True), net.add("A"), net.add("B")]
		await_links(servers, 2 * ROUTES_A_SERVER + 6)
		listener = claims.login(servers[0], claims.user(claims.B))
		listener.sub("a")
		listener.flush()
		wait_until(lambda: '"a"' in json.dumps(outbound(servers[2], "accs=1&subs=1")), "interest behind the gateway")
		wait_until(lambda: '"a"' in json.dumps(page(servers[1], "routez?subs=1")), "interest behind the route")
		for server in servers:
			hand_over(server)
		for server in servers:
			with claims.login(server, claims.user(claims.B)) as publisher:
				publisher.pub("a", b"x")
				equal(listener.msg().payload, b"x")


@test(server=False, natsd_only=True)
def much_interest_on_both_sides():
	need_long()
	with Cluster() as net, ThreadPoolExecutor(1) as pool:
		net.add([net.add()])
		clients, pause = [login(server) for server in net.servers], 0
		for i, client in enumerate(clients):
			client.send("".join(f"SUB s.{i}.{n} {n}\r\n" for n in range(100_000)))
			client.flush()
		net.settle()
		replacing = pool.submit(hand_over, net.servers[0])
		while not replacing.done():
			began = time.monotonic()
			clients[0].flush()
			pause = max(pause, time.monotonic() - began)
		replacing.result()
		print(f"# a pause of {pause * 1000:.0f} ms")
		for i, client in enumerate(clients):
			clients[1 - i].pub(f"s.{i}.99999")
			client.msg()


# ---- the test as the other server ----

def lines(link):
	"""Without the server's own reports and its PINGs."""
	found = link.flush().decode().split("\r\n")
	return sorted(line for line in found if line not in ("", "PING") and not line.startswith(("RMSG S $SYS.", "{")))


@test(config=BOTH, workers=(1, 4), http=True, natsd_only=True)
def the_other_server_notices_nothing(server):
	client, route = gateways.login(server), peer(server, lnoc=True, connect_urls=["127.0.0.1:1"], gateway_url="127.0.0.1:1")
	into, out = both_ways(server, interest=["g", "g q 1"])
	route.send("RS+ $G  r\r\nRS+ $G w q 5\r\nLS+ far $G l\r\n")
	client.send("SUB a 1\r\nSUB b q 2\r\nSUB b q 3\r\n")
	for link in (client, route, into):
		link.flush()
	for _ in range(2):
		equal(restart_front(server), "kept 1 client connection and 3 connections to other servers")
	equal([lines(link) for link in (route, into, out)], [[], [], []])
	client.send("UNSUB 1\r\nUNSUB 2\r\n" + "".join(f"PUB {subject} 0\r\n\r\n" for subject in "rwlg"))
	client.silent()
	equal(lines(route), ["RMSG $G l 0", "RMSG $G r 0", "RMSG $G w | q 0", "RS+ $G b q 1", "RS- $G a"])
	equal(lines(out), ["RMSG $G g | q 0"])
	route.send("RS- $G  r\r\nLS- $G l\r\n")
	route.flush()
	equal(lines(into), ["RS- $G a", "RS- $G l", "RS- $G r"])
	out.close()
	out.remote.greet()


OPERATIONS = b"RMSG $G a r 1\r\n1\r\nHMSG $G a 12 13\r\nNATS/1.0\r\n\r\n2\r\nPING\r\n"


def compressed_peer(server, name):
	link, info = topology.route_socket(server), gateways.info(server_id=name, headers=True, compression="s2_fast")
	link.send('CONNECT {"cluster":"c"}\r\n' + info)
	link.until(b"S2sTwO")
	link.send(s2(info.encode()))
	return link


def input_is_cut(greet, text, payloads):
	def case(server):
		"""There is one link for each place."""
		client = gateways.login(server)
		client.sub("a")
		client.flush()
		some = [greet(server, f"x{at}") for at in range(len(text))]
		for at, link in enumerate(some):
			link.send(text[:at])
		await_links([server], len(some))
		hand_over(server)
		hand_over(server)
		for at, link in enumerate(some):
			link.send(text[at:])
		equal(sorted(msg.payload for msg in client.msgs(len(payloads) * len(some))), sorted(payloads * len(some)))
		client.silent()
		equal(len(links(server)), len(some))
	return case


for kind, *how in (
	("route", lambda server, name: peer(server, name, ln=True, route_pool_size=3, gossip_mode=1),
	 OPERATIONS + b"RS+ $G s q 2\r\nLMSG o $G a 0 1\r\n3\r\n", [b"1", b"2", b"3"]),
	("compressed_route", compressed_peer, s2(b"RMSG $G a 2\r\n1")[10:] + s2(b"2\r\n")[10:], [b"12"]),
	("gateway", gateways.dial, OPERATIONS, [b"1", b"2"]),
):
	add(f"the_input_of_a_{kind}_is_cut_at_every_byte", input_is_cut(*how), config=BOTH, workers=(4,), http=True, natsd_only=True)


@test(server=False, natsd_only=True)
def a_backlog_in_s2_and_tls():
	text = f'compression: s2_fast, write_deadline: "100s"\n{tls()[0]}'
	with Cluster() as net:
		sender = net.add(inside=text, workers=4)
		receiver = net.add([sender], inside=text)
		await_links(net.servers, 2 * ROUTES_A_SERVER)
		reader, writer, payloads = login(receiver), login(sender), [random.randbytes(500_000) for _ in range(24)]
		reader.sub("a")
		reader.flush()
		net.settle()
		receiver.signal_role("front", signal.SIGSTOP)
		for payload in payloads:
			writer.pub("a", payload)
		writer.flush()
		hand_over(sender)
		true(any(route["pending_size"] for route in page(sender, "routez")["routes"]), "no backlog")
		receiver.signal_role("front", signal.SIGCONT)
		hand_over(receiver)
		true([msg.payload for msg in reader.msgs(len(payloads))] == payloads, "other payloads")


@test(config=BOTH, http=True, natsd_only=True)
def interest_in_an_account_that_comes_later(server):
	route, (_, out) = peer(server), both_ways(server)
	for link in (route, out):
		link.send("RS+ A a\r\n")
		link.flush()
	hand_over(server)
	reload(server, BOTH + "accounts { A { users: [{user: A, password: p}] } }")
	with login(server) as client:
		client.pub("a")
		for link in (route, out):
			link.until(b"RMSG A a 0\r\n")


@test(config='cluster { listen: "127.0.0.1:-1", permissions { export: { deny: "no" } } }', http=True, natsd_only=True)
def an_adopted_name_and_permissions(server):
	client, route = gateways.login(server), peer(server, export={"deny": ["a"]})
	client.sub("a")
	client.flush()
	route.flush()
	before = links(server)
	hand_over(server)
	equal((links(server), Client(server).info["cluster"]), (before, "c"))
	route.send("RS+ $G no\r\n" + gateways.info(server_id="x"))
	equal((lines(route), page(server, "routez")["routes"][0]["subscriptions"]), (["RS+ $G a"], 0))


@test(config=ALONE + ACCOUNTS.replace("A {", "A { limits { max_connections: 2 },"), natsd_only=True)
def connections_on_other_servers_still_count(server):
	client, route, report = login(server), peer(server), json.dumps({"server": {"id": "x"}, "acc": "A", "conns": 1})
	client.flush()
	route.send(f"RMSG S $SYS.SERVER.ACCOUNT.A.CONNS {len(report)}\r\n{report}\r\n")
	route.flush()
	hand_over(server)
	equal(lines(route), [])
	login(server).expect_err("maximum account active connections exceeded")
	client.flush()


@test(config=gateways.config(), workers=(1, 4), http=True, natsd_only=True)
def an_open_request_keeps_its_prefix(server):
	"""A prefix is remembered for two seconds, so a slow machine gets further attempts."""
	_, client, (into, out) = gateways.login(server), gateways.login(server), both_ways(server, interest=["far"])
	reply = reply_prefix("B", "id-B") + "in"
	client.sub("a")
	client.flush()

	def attempt():
		into.send(f"RMSG $G a {reply} 0\r\n\r\n")
		equal(client.msg().reply, "in")
		client.sub("own")
		hand_over(server)
		client.pub("in")
		client.pub("far", reply="own")
		client.flush()
		return lines(out)
	becomes(attempt, [f"RMSG $G {reply} 0", f"RMSG $G far {reply_prefix('A', client.info['server_id'])}own 0"], 15)


@test(config=ALONE, natsd_only=True)
def a_job_that_returns_still_knows_its_publisher(server):
	client, route = Client(server, HEADERS | {"echo": False}), peer(server, natsd_trails=True)
	route.send("RS+ $G a q 1\r\n")
	route.flush()
	client.send("SUB a q 1\r\nPUB a 0\r\n\r\n")
	route.until(b"RMSG ")
	job = route.line().decode()
	hand_over(server)
	route.send(f"RMSG {job}\r\n\r\nRMSG $G a | q 5\r\nother\r\n")
	equal(client.msg().payload, b"other")


@test(config=gateways.config() + ACCOUNTS, http=True, natsd_only=True)
def an_optimistic_gateway(server):
	into, out = both_ways(server, gateway_iom=False)
	out.tell("RS- A no\r\nA- B\r\nA- S\r\n")
	into.flush()
	hand_over(server)
	for user in "AB":
		with login(server, user) as client:
			client.pub("no")
			client.pub("yes")
			client.flush()
	equal((lines(into), lines(out)), ([], ["RMSG A yes 0"]))


# ---- what is closed ----

@test(config=ALONE, natsd_only=True)
def a_route_in_its_greeting_is_only_closed(server):
	client, route, greeting = gateways.login(server), peer(server), topology.route_socket(server)
	contains(restart_front(server), "kept 1 client connection and 1 connection to another server")
	greeting.until_eof()
	client.flush()
	route.flush()


@test(server=False, natsd_only=True)
def a_route_with_cbc_closes_all():
	block, cert = tls()
	with installed(f'cluster {{ name: c, listen: "127.0.0.1:-1", {block} }}', workers=4) as (server, files):
		some = [TlsClient(route_port(server), {"cluster": "c"}, first=True, ctx=ctx)
		        for ctx in (cbc_context(cert), context(cert))]
		for i, link in enumerate(some):
			link.send(gateways.info(server_id=f"x{i}", route_pool_size=3))
			link.flush()
		client, before = Client(server, HEADERS), server.roles()
		files.install()
		contains(command(server, "upgrade")[1], "would replace natsd-front, and close 1 client connection and 2 connections")
		equal(server.role("front"), before["front"])
		contains(restart_front(server), "closed 1 client connection and 2 connections to other servers; no client is kept")
		for link in (client, *some):
			link.until_eof()


@test(config=gateways.config(more=f'authorization {{ user: g, password: "{SLOW_HASH}", timeout: 100 }}'), http=True, natsd_only=True)
def a_gateway_whose_password_is_being_checked_is_only_closed(server):
	client = gateways.login(server)
	client.sub("a")
	client.flush()
	stranger = Client(gateways.gateway_port(server), {"gateway": "B", "user": "g", "pass": "wrong"})
	stranger.send(gateways.info(gateway="B", server_id="x") + "RMSG $G a 0\r\n\r\n")
	said = restart_front(server)
	stranger.until_eof()
	client.silent()
	true(said.startswith("kept 1 client") and "server" not in said, said)


def holds_up_an_upgrade(server, files):
	files.install()
	contains(command(server, "upgrade")[1], "would replace natsd-front, and close 1 connection to another server")


@test(server=False, natsd_only=True)
def an_upgrade_spares_a_link_whose_url_is_no_longer_known():
	block, cert = tls("verify_cert_and_check_known_urls: true")
	with reserved_port() as nowhere:
		url = f"nats://localhost:{nowhere.getsockname()[1]}"
		for text, port, greeting in (
			(f'cluster {{ name: c, listen: "127.0.0.1:-1", routes: ["{url}"], {block} }}', route_port, {"cluster": "c"}),
			(gateways.config(more=block, B=url), gateways.gateway_port, {"gateway": "B"}),
		):
			with installed(text, workers=4, http=True) as (server, files):
				link = TlsClient(port(server), greeting, first=True, cert=cert)
				link.send(gateways.info(server_id="x", route_pool_size=3, **greeting))
				link.flush()
				hand_over(server)
				reload(server, text.replace("//localhost", "//127.0.0.1"))
				holds_up_an_upgrade(server, files)
				link.flush()


def seal(secret, number, inner):
	"""A record of TLS_AES_128_GCM_SHA256 or TLS_AES_256_GCM_SHA384."""
	def expand(label, n):
		return hmac.digest(secret, bytes([0, n, 6 + len(label)]) + b"tls13 " + label + b"\0\1", f"sha{8 * len(secret)}")[:n]
	lib, key = ctypes.CDLL(ctypes.util.find_library("crypto")), expand(b"key", len(secret) - 16)
	lib.EVP_CIPHER_CTX_new.restype = lib.EVP_get_cipherbyname.restype = ctypes.c_void_p
	ctx, cipher = map(ctypes.c_void_p, (lib.EVP_CIPHER_CTX_new(), lib.EVP_get_cipherbyname(b"aes-%d-gcm" % (8 * len(key)))))
	head, iv, n = bytes([23, 3, 3, 0, len(inner) + 16]), expand(b"iv", 12), ctypes.byref(ctypes.c_int())
	body, tag = ctypes.create_string_buffer(len(inner)), ctypes.create_string_buffer(16)
	lib.EVP_EncryptInit(ctx, cipher, key, iv[:-1] + bytes([iv[-1] ^ number]))
	lib.EVP_EncryptUpdate(ctx, None, n, head, len(head))
	lib.EVP_EncryptUpdate(ctx, body, n, inner, len(inner))
	lib.EVP_EncryptFinal(ctx, tag, n)
	lib.EVP_CIPHER_CTX_ctrl(ctx, 0x10, 16, tag)  # EVP_CTRL_AEAD_GET_TAG
	return head + body.raw + tag.raw


@test(server=False, natsd_only=True)
def an_upgrade_spares_a_link_amid_a_key_update():
	block, cert = tls()
	with installed(gateways.config(more=block), http=True) as (server, files):
		ctx, keys = context(cert), Path(server.dir, "keys")
		ctx.keylog_filename = keys
		link = TlsClient(gateways.gateway_port(server), first=True, ctx=ctx)
		if "AES" not in link.socket.cipher()[0]:
			raise Skip("another cipher")
		secret = bytes.fromhex(keys.read_text().split("CLIENT_TRAFFIC_SECRET_0")[1].split()[1])
		os.write(link.socket.fileno(), seal(secret, 0, b'CONNECT {"gateway":"B"}\r\nPING\r\n\x17') + seal(secret, 1, b"\x18\0\x16"))
		link.until(b"PONG\r\n")
		holds_up_an_upgrade(server, files)


def a_front_dies(place, is_new, go_on):
	def case():
		"""Only the new executable has a kill point in capitals."""
		need_kill_points()
		name = place.upper() if is_new else place
		with installed(BOTH, workers=4, http=True, env={"NATSD_KILL": f"front: {name}" + "@1*" * is_new}) as (server, files):
			client, route, (into, out) = gateways.login(server), peer(server, route_pool_size=3), both_ways(server)
			client.sub("a")
			for link in (client, route, into):
				link.flush()
			route.send("RMSG $G a 2\r\n1")
			server.may_die("front", KILLED)
			files.replace("front", program("front").replace(f"front: {place}\0".encode(), f"front: {name}\0".encode()))
			contains(command(server, "restart-front")[1], "kept 1 client connection and 3" if go_on else "the hand-over failed")
			if go_on:
				route.send("2\r\n")
				equal((client.msg().payload, lines(route), lines(into), lines(out)), (b"12", [], [], []))
				return
			for link in (client, route, into, out):
				link.until_eof()
			peer(server)
	return case


for point in (*(f"retire step@{n}" for n in range(1, 8)), "settled@1", "sockets sent@1", "packed@1", "socket taken", "unpacked", "serving"):
	add(f"the_{'old' if '@' in point else 'new'}_front_dies_at_{point.replace(' ', '_').replace('@', '_')}",
	    a_front_dies(point, "@" not in point, point in ("packed@1", "socket taken", "unpacked")), server=False, natsd_only=True)


main()
