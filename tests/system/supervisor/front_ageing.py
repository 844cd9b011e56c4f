#!/usr/bin/env python3
"""A hand-over is no new login, so upgrades go on working while certificates and tokens age."""

import contextlib
import os
import ssl
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import (
	LONG,
	Server,
	Skip,
	becomes,
	certs,
	claims,
	equal,
	leaves,
	main,
	mqtt,
	need_long,
	seconds,
	test,
	topology,
	true,
	wait_until,
)
from harness.claims import ISSUED, OTHER_USER, A, B, account, payload_of, token, user
from harness.installation import BUILD, Installation, install_build, installed, upgrade, upgrade_keeping_all
from harness.libraries import busy_with_nats_c, mbed_tls_relay, nats_c_client, through_mbed_tls
from harness.ocsp_responder import CA, Checked
from harness.operate import contains, reload
from harness.renewal import AUTHORITY, Renewable, tls_block
from harness.web import metric, page
from harness.wire import HEADERS
from harness.wire_tls import TlsClient, context

AUDITED = "Finished verifying the logins"
OUTDATED = 'natsd_problems{cause="outdated_program"}'
VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
OWN = CA.issue("server", san="IP:127.0.0.1")


def tls(cert=OWN, authority=CA, more="verify: true"):
	return tls_block(cert, authority, more)


def login(server, cert, version=None, **connect):
	client = TlsClient(server, HEADERS | connect, ctx=context(cert, version), timeout=30)
	client.flush()
	return client


def keeps(server, files, *clients):
	audits = server.log().count(AUDITED)
	equal(upgrade(server, files), f"kept {len(clients)} client connection{'s' * (len(clients) != 1)}")
	server.wait_log(AUDITED, 60, audits + 1)
	for client in clients:
		client.flush()


def await_time(end):
	wait_until(lambda: time.time() > end + 1, "an expiry", 120, every=0.1)


# ---- certificates ----

@test(server=False, natsd_only=True)
def a_renewed_authority_closes_nothing():
	"""Its old certificate expires too."""
	life, root = 3 + seconds(2), certs.make("root", None, AUTHORITY)
	device = certs.make("device", root)
	with installed(tls()) as (server, files):
		old, end = certs.make("root", None, AUTHORITY, key=root.key, end=life), time.time() + life
		reload(server, tls(authority=old))
		client = login(server, device)
		reload(server, tls(authority=certs.make("root", None, AUTHORITY, key=old.key)))
		await_time(end)
		for _ in range(2):
			keeps(server, files, client)


@test(server=False, natsd_only=True)
def a_declined_upgrade_says_why_and_is_a_problem():
	former, namesake = certs.make("root", None, AUTHORITY), certs.make("root", None, AUTHORITY)
	with installed(tls(authority=former, more="verify: optional"), http=True) as (server, files):
		clients = [login(server, certs.make("device", former), name="old-billing"), login(server, None), login(server, None)]
		equal((metric(server, OUTDATED), metric(server, "natsd_supervisor_outdated")), (0, 0))
		reload(server, tls(authority=namesake))
		files.install()
		becomes(lambda: metric(server, OUTDATED), 2)
		contains(upgrade(server, files), "close 3 client connections (certificate now required: 2, authority not in ca_file: 1)")
		server.wait_log('old-billing" - This connection cannot be handed over: authority not in ca_file')
		server.wait_log("[WRN] Upgraded in part")
		equal((metric(server, OUTDATED), page(server, "varz?natsd=1")["natsd"]["outdated"]), (1, ["supervisor", "front"]))
		equal(metric(server, 'natsd_state{state="degraded"}'), 1)
		for client in clients:
			client.flush()
			client.close()
		becomes(lambda: page(server, "varz")["connections"], 0)
		upgrade(server, files)
		equal((metric(server, OUTDATED), metric(server, "natsd_supervisor_outdated")), (0, 1))


@test(server=False, natsd_only=True)
def only_a_revocation_closes_with_ocsp_peer():
	checked = [Checked() for _ in range(3)]
	with installed(tls(more=f"verify: true, ocsp_peer: {{ verify: true, ca_timeout: {seconds(30)} }}") + "ocsp_cache: false") as (server, files):
		revoked, *others = clients = [login(server, cert) for cert in checked]
		for cert, status in zip(checked, ("revoked", "away", "unknown")):
			cert.status = status
		equal(upgrade(server, files), f"kept {len(clients)} client connections")
		true(b"-ERR" not in revoked.until_eof(), "an error at which clients give up")
		server.wait_log(AUDITED)
		keeps(server, files, *others)


# ---- tokens ----

@test(server=False, natsd_only=True)
def an_expired_operator_closes_nothing():
	with tempfile.TemporaryDirectory() as top, contextlib.ExitStack() as stack:
		os.chmod(top, 0o777)
		cases = []
		for resolver in ("MEMORY", f'{{ type: full, dir: "{top}/jwt" }}'):
			server, files = stack.enter_context(installed("", start=False))
			end = claims.soon() + 4  # with time for the start
			server.configure(claims.config(account(A), resolver=resolver, exp=end))
			server.start()
			cases.append((server, files, claims.login(server, user(A))))
		await_time(end)
		for server, files, client in cases * 2:
			keeps(server, files, client)
			claims.refuses(server, user(A))
			client.flush()


@test(server=False, natsd_only=True)
def a_callout_that_comes_or_goes_closes_nothing():
	def calling_out(age, **more):
		return account(A, iat=ISSUED + age, authorization={"auth_users": [OTHER_USER.public], **more})

	with installed(f"authorization {{ timeout: {seconds(60)} }}\n" + claims.config(account(A), account(B)), http=True) as (server, files):
		early = claims.login(server, user(A))
		claims.push(server, calling_out(1, allowed_accounts=[B.public]))
		service = claims.login(server, user(A, key=OTHER_USER), key=OTHER_USER)
		service.sub("$SYS.REQ.USER.AUTH")
		service.flush()
		late, request = claims.attempt(server, user(A)), service.msg()
		asked = payload_of(request.payload.decode())
		key = asked["nats"]["user_nkey"]
		service.pub(request.reply, token("authorization_response", key, A, {"aud": asked["iss"], "jwt": user(B, key=key)}))
		late.expect("PONG\r\n")
		for jwt in (calling_out(2), account(A, iat=ISSUED + 3)):
			claims.push(server, jwt)
			becomes(lambda: page(server, "varz")["connections"], 3)
			keeps(server, files, early, service, late)


# ---- a whole deployment ----

class Deployment(contextlib.ExitStack):
	"""Two routed servers and a leaf node with MQTT.  All certificates live for `life` seconds."""

	def __init__(self, life, earlier=None):
		super().__init__()
		self.earlier, self.servers = earlier, []
		self.top = Path(self.enter_context(tempfile.TemporaryDirectory(dir=BUILD)))
		self.certs = Renewable(self.top, life)
		self.block = self.certs.block
		self.for_clients = self.block.replace("verify: true", "verify: optional")

	def renew(self):
		self.certs.renew()
		for server in self.servers:
			reload(server)

	def add(self, name, text):
		(self.top / name).mkdir()
		files = Installation(self.top / name)
		if self.earlier:
			install_build(self.earlier, files.root)
		server = Server(f"server_name: {name}\nno_auth_user: A\n{self.for_clients}{text}", workers=2, http=True, binary=str(files.path("supervisor")))
		server.relay, server.files = None, files
		self.servers.append(self.enter_context(server))
		return server

	def count_links(self):
		if time.time() > self.certs.renewed_at + self.certs.life / 2:
			self.renew()
		return [len(routes) + len(leafs) for _, routes, leafs in self.connections()]

	def begin(self):
		self.renew()
		hub = self.add("hub", topology.config(inside=self.block) + leaves.listener(self.block))
		self.add("mate", topology.config([hub], inside=self.block))
		self.edge = self.add("edge", leaves.accounts(A="jetstream: on") + mqtt.config(self.for_clients) +
		                     leaves.block(leaves.remote(hub, f"account: A\n{self.block}", "A:p@")))
		becomes(self.count_links, [5, 4, 1], 60)

	def connections(self):
		lists = (("connz", "connections", "cid"), ("routez", "routes", "rid"), ("leafz", "leafs", "id"))
		return [[sorted(each[key] for each in page(server, path).get(items) or []) for path, items, key in lists]
		        for server in self.servers]

	def client(self, server, version):
		client = login(server, self.certs.issue(), version, user="A", **{"pass": "p"})
		client.sub("news")
		client.sub("will")
		return client

	def device(self, version):
		link = mqtt.dial(self.edge)
		link.socket = context(self.certs.issue(), version).wrap_socket(link.socket)
		return self.device_on(link, version.name)

	def device_on(self, link, name):
		link.timeout = 60
		return mqtt.Device(self.edge, name, link=link, user="A", will=mqtt.Message("will", "gone")).subscribe("news")


class Audience:
	"""Clients on each server, and MQTT devices.  In each round all hear all, and nobody hears a Will."""

	def __init__(self, net, versions):
		self.net, self.rounds, self.over = net, 0, False
		self.clients = [net.client(server, version) for server in net.servers for version in versions]
		leaves.settle(*self.clients)
		self.devices = [net.device(version) for version in versions]

	def talk(self):
		while not self.over:
			said = [f"{self.rounds} {n}" for n in range(len(self.clients) + len(self.devices))]
			for client, text in zip(self.clients, said):
				client.pub("news", text.encode())
			for device, text in zip(self.devices, said[len(self.clients):]):
				device.offer("news", text)
			for client in self.clients:
				equal(sorted(client.msg(60).payload.decode() for _ in said), sorted(said))
			for device in self.devices:
				equal(sorted(device.message().payload for _ in said), sorted(said))
			self.rounds += 1
			time.sleep(0.005)

	@contextlib.contextmanager
	def undisturbed(self):
		before, self.over = self.net.connections(), False
		with ThreadPoolExecutor(1) as pool:
			talking = pool.submit(self.talk)
			try:
				yield
				seen = self.rounds
				wait_until(lambda: self.rounds > seen + 1 or talking.done(), "further rounds", 60)
			finally:
				self.over = True
		talking.result()
		equal(self.net.connections(), before)

	def leave(self):
		for device in self.devices:
			device.leave()
		for client in self.clients:
			client.close()
		becomes(lambda: sum(page(server, "varz")["connections"] for server in self.net.servers), 0)


def upgrade_after_expiry(net, audience, rounds):
	with audience.undisturbed():
		await_time(net.certs.last_expiry)
		for _ in range(rounds):
			net.renew()
			for server in net.servers:
				upgrade_keeping_all(server)


@test(server=False, natsd_only=True)
def upgrades_outlast_all_certificates():
	with Deployment(3 + seconds(2)) as net:
		net.begin()
		upgrade_after_expiry(net, Audience(net, VERSIONS), 20 if LONG else 2)


@test(server=False, natsd_only=True)
def real_libraries_stay_with_them():
	"""They show no certificate."""
	need_long()
	with Deployment(3 + seconds(2)) as net:
		relay, nats_c = mbed_tls_relay(net.top), nats_c_client(net.top)
		net.begin()
		audience = Audience(net, VERSIONS)
		for version in ("1.2", "1.3"):
			link, process = through_mbed_tls(net.edge, relay, version)
			net.enter_context(process)
			audience.devices.append(net.device_on(net.enter_context(link), "mbed" + version[-1]))
		with busy_with_nats_c(net.servers[1], nats_c):
			upgrade_after_expiry(net, audience, 20)


@test(server=False, natsd_only=True)
def an_earlier_release_is_upgraded():
	"""NATSD_OLD names the supervisor of 1.1.0, which stays.  Its front still declines for TLS 1.2."""
	if "NATSD_OLD" not in os.environ:
		raise Skip("NATSD_OLD is not set")
	with Deployment(seconds(30), os.environ["NATSD_OLD"]) as net:
		net.begin()
		audience = Audience(net, VERSIONS)
		contains(upgrade(net.edge, net.edge.files), "would replace natsd-front, and close 2 client connections")
		audience.leave()
		audience = Audience(net, [ssl.TLSVersion.TLSv1_3])
		with audience.undisturbed():
			for server in net.servers:
				upgrade_keeping_all(server)
				upgrade_keeping_all(server)  # the later servers still run 1.1.0, and get the announcement of the pause
		audience.clients += [net.client(server, ssl.TLSVersion.TLSv1_2) for server in net.servers]
		leaves.settle(*audience.clients)
		upgrade_after_expiry(net, audience, 2)


main()
