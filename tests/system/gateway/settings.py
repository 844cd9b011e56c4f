#!/usr/bin/env python3
"""The gateway block: its errors, reloads, logins, TLS and OCSP."""

import contextlib

from harness import Server, becomes, equal, main, seconds, test, true, wait_until
from harness.certs import Authority
from harness.claims import rejection
from harness.gateways import SuperCluster, config, gateway_port, inbound, outbound
from harness.ocsp_responder import CA, Checked
from harness.operate import reload
from harness.topology import nats_server
from harness.wire import Client
from harness.wire_tls import TlsClient

LOOPBACK = "DNS:localhost,IP:127.0.0.1"
ONE, TWO = CA.issue("one", LOOPBACK), CA.issue("two", "IP:127.0.0.1")


def tls(cert, more="", ca=CA):
	return f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{ca.cert}", timeout: {seconds(10)}\n{more} }}\n'


@test(server=False)
def errors():
	for block, error in (
			("port: -1", "gateway has no name"),
			('name: "a b", port: -1', "gateway name cannot contain spaces"),
			('name: "_", port: -1', "cluster name is reserved"),
			("name: A", 'gateway "A" has no port specified (select -1 for random port)'),
			('name: A, port: -1, gateways: [{url: "nats://127.0.0.1:1"}]', "gateway in the list 0 has no name"),
			("name: A, port: -1, gateways: [{name: B}]", 'gateway "B" has no URL'),
			("gateways: 1", "Expected gateways field to be an array, got int64"),
			("gateways: [ 1 ]", "Expected gateway entry to be a map/struct"),
			("gateways: [{nome: B}]", 'unknown field "nome"'),
			('gateways: [{url: "nats://127.0.0.1:x"}]', "error parsing gateway url"),
			('name: A, port: -1, gateways: [{name: B, url: "nats://noport"}]', "without a port cannot be dialled"),
			("authorization { token: t }", "Gateway authorization does not support tokens"),
			("authorization { users: [{user: u, password: p}] }", "Gateway authorization does not allow multiple users"),
			('name: A, port: -1, ping_interval: "20s"', "'ping_interval' will reset to 15s which is the max for gateways"),
			("name: A, port: -1 }\ncluster { name: B, port: -1", "cluster name conflicts between cluster and gateway")):
		said = rejection(f"gateway {{ {block} }}")
		true(error in said, f"{block}: {said}")


@test(config='gateway { name: A, listen: "127.0.0.1:-1", gateways: [{name: B, urls: ["nats://noport", "nats://127.0.0.1:1"]}] }',
      natsd_only=True)
def a_url_without_a_port_is_a_warning(server):
	server.wait_log('explicit gateway "B"')


@test(config=config(more='advertise: "localhost"', A=1), http=True, workers=(1,))
def a_reload_keeps_the_advertised_address(server):
	port = gateway_port(server)
	reload(server, config(A=1), "config reload not supported for Gateway")
	reload(server, config(more='advertise: "localhost"', A=1) + "debug: true")
	equal(Client(port).info["gateway_urls"], [f"localhost:{port}"])


@test(server=False, natsd_only=True)
def a_reload_adds_changes_and_removes_urls():
	def links():
		return {name: link["connection"]["cid"] for name, link in outbound(a).items() if link.get("connection")}

	def strict(**remotes):
		return config("A", "reject_unknown: true", **remotes)
	with contextlib.ExitStack() as stack:
		a = stack.enter_context(Server(strict(), 2, http=True))
		b, c, moved = (stack.enter_context(Server(config(name), 2, http=True)) for name in "BCC")
		reload(a, strict(B=gateway_port(b)))
		wait_until(lambda: "B" in links() and "A" in outbound(b), "the link to the added gateway")
		to_b = links()["B"]
		reload(a, strict(B=gateway_port(b), C=f"nats://localhost:{gateway_port(c)}"))
		wait_until(lambda: "C" in links() and "A" in inbound(c), "the link to a gateway with a host name")
		reload(a, strict(B=gateway_port(b), C=gateway_port(moved)))
		wait_until(lambda: "A" in inbound(moved) and "A" not in inbound(c), "the link to follow the URL")
		reload(a, strict(B=gateway_port(b)))
		wait_until(lambda: "C" not in outbound(a) and "C" not in inbound(a), "the links of the removed gateway to end")
		equal(links(), {"B": to_b})


@test(server=False)
def tls_passwords_and_pins():
	with SuperCluster() as net:
		password = "authorization { user: u, password: p }\n"
		a = net.add("A", more=password + tls(ONE, f'pinned_certs: ["{TWO.pin()}"]'))
		b = net.add("B", more=password + tls(TWO))
		net.settle()
		equal(outbound(b)["A"]["connection"]["tls_version"], "1.3")
		reload(a, a.text.replace(TWO.pin(), ONE.pin()))
		wait_until(lambda: not outbound(a) and not inbound(a), "connections without a pin to end")
		reload(b, b.text.replace(tls(TWO), tls(ONE)))
		net.settle()


@test(server=False)
def a_remote_has_its_own_tls():
	other = Authority("other")
	with Server(config("A", tls(ONE)), 1, http=True) as a:
		remote = f'gateways: [{{ name: A, url: "nats://localhost:{gateway_port(a)}", {tls(TWO)} }}]'
		own = tls(other.issue("b", LOOPBACK), ca=other)
		with Server(f'gateway {{ name: B, listen: "127.0.0.1:-1", {own} {remote} }}', 1):
			wait_until(lambda: inbound(a), "B's connection")
			a.wait_log("TLS gateway handshake error")
			equal(outbound(a), {})


@test(server=False)
def the_certificate_is_the_login():
	for rule, more in (("verify_and_map", 'authorization { user: "CN=one" }'), ("verify_cert_and_check_known_urls", "")):
		with Server(config("A", tls(ONE, rule + ": true") + more, A="nats://localhost:1"), 1, http=True) as server:
			connect = {"verbose": False, "gateway": "B"}
			TlsClient(gateway_port(server), connect, first=True, cert=ONE).silent()
			TlsClient(gateway_port(server), connect, first=True, cert=TWO).expect_err("Authorization Violation")


@test(server=False, natsd_only=True)
def stapling_servers_refuse_revoked_peers():
	block = tls(Checked(extensions="tlsfeature=status_request\nsubjectAltName=" + LOOPBACK))
	with SuperCluster() as net:
		a = net.add("A", more=block)
		net.add("B", more=block)
		net.settle()
		net.add("C", more=tls(Checked("revoked", "subjectAltName=" + LOOPBACK)))
		a.wait_log("TLS gateway handshake error")
		net.add("D", more=tls(ONE))
		a.wait_log("peer missing OCSP Staple")
		equal((list(inbound(a)), list(outbound(a))), (["B"], ["B"]))


@test(server=False, natsd_only=True)
def certificate_that_only_dials_needs_no_staple():
	"""A responder that is away does not prevent the start."""
	own = tls(Checked("away", "tlsfeature=status_request\nsubjectAltName=" + LOOPBACK))
	with SuperCluster() as net:
		a = net.add("A", more=tls(ONE))
		entry = f'gateways: [{{ name: A, url: "nats://127.0.0.1:{gateway_port(a)}", {own} }}]'
		with Server(f'gateway {{ name: B, listen: "127.0.0.1:-1", {entry}\n{tls(ONE)} }}') as b:
			Client(b).flush()


@test(server=False, natsd_only=True)
def mixed_stapling():
	"""nats-server wants a staple from the server that dials, too.  An entry may have a certificate of its own, of any size."""
	def block(names=LOOPBACK):
		return tls(Checked(extensions="tlsfeature=status_request\nsubjectAltName=" + names))
	with SuperCluster() as net:
		a = net.add("A", more=block(), binary=nats_server())
		net.add("B", more=block())
		net.settle()
		large = block(LOOPBACK + "".join(f",DNS:host{i}.example.net" for i in range(1500)))
		entry = f'gateways: [{{ name: A, url: "nats://127.0.0.1:{gateway_port(a)}", {large} }}]'
		with Server(f'gateway {{ name: C, listen: "127.0.0.1:-1", {entry}\n{tls(ONE)} }}'):
			becomes(lambda: sorted(inbound(a)), ["B", "C"])


main()
