#!/usr/bin/env python3
"""natsd-lookup: host names, outgoing HTTP, and the authorities of TLS clients.

The file runs with a loopback and an /etc of its own, where mock name servers listen on port 53.
"""

import atexit
import contextlib
import ctypes
import fcntl
import functools
import http.server
import os
import pathlib
import shutil
import signal
import socket
import socketserver
import ssl
import struct
import subprocess
import tempfile
import threading

from harness import REFUSALS, Server, Skip, becomes, build_dir, certs, equal, main, seconds, test, true, wait_until
from harness.claims import SYS, A, account, config, login, user
from harness.wire import QUIET
from harness.wire_tls import TlsClient

NEW_MOUNTS, NEW_USER, NEW_NETWORK = 0x20000, 0x10000000, 0x40000000
SET_INTERFACE_FLAGS, ADD_ADDRESS, UP_AND_RUNNING = 0x8914, 0x8916, 0x41
SERVER_FAILURE, NO_SUCH_NAME, AAAA = 2, 3, 28
ETC = pathlib.Path(tempfile.mkdtemp(prefix="natsd-etc-"))
atexit.register(shutil.rmtree, ETC, ignore_errors=True)


def isolate():
	"""Before any thread starts.  False: this user may not make namespaces."""
	libc, uid, gid = ctypes.CDLL(None), os.getuid(), os.getgid()
	if libc.unshare(NEW_MOUNTS | NEW_NETWORK) != 0:
		if libc.unshare(NEW_USER | NEW_MOUNTS | NEW_NETWORK) != 0:
			return False
		for name, text in (("setgroups", "deny"), ("uid_map", f"0 {uid} 1"), ("gid_map", f"0 {gid} 1")):
			pathlib.Path("/proc/self", name).write_text(text)
	with socket.socket() as any_socket:
		fcntl.ioctl(any_socket, SET_INTERFACE_FLAGS, struct.pack("16sH22x", b"lo", UP_AND_RUNNING))
	(ETC / "ssl/certs").mkdir(parents=True)
	for name in ("passwd", "group", "ld.so.cache", "ssl/openssl.cnf"):
		shutil.copy(f"/etc/{name}", ETC / name)
	(ETC / "host.conf").write_text("multi on\n")
	ETC.chmod(0o755)
	return subprocess.run(f"mount --make-rprivate / && mount --bind {ETC} /etc", shell=True, check=False).returncode == 0


os.umask(0o022)
ISOLATED = isolate()

from harness.ocsp_responder import CA, HTTPD, Checked, Responder  # it listens, so it needs the new network
from harness.operate import reload
from harness.web import page


def sources(entry):
	(ETC / "nsswitch.conf").write_text(f"passwd: files\nhosts: {entry}\n")


def etc(hosts="", resolv_conf=None, nsswitch="files dns"):
	"""Every case begins with this."""
	if not ISOLATED:
		raise Skip("needs mount and network namespaces")
	sources(nsswitch)
	(ETC / "hosts").write_text(hosts)
	(ETC / "resolv.conf").unlink(missing_ok=True)
	if resolv_conf is not None:
		(ETC / "resolv.conf").write_text(resolv_conf)


@contextlib.contextmanager
def serving(server):
	server.daemon_threads = True
	server.handle_error = lambda *unused: None  # natsd may leave at any time
	threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
	try:
		yield server
	finally:
		server.shutdown()
		server.server_close()


# ---- names ----


def dns_reply(query, answer, most):
	"""answer(name) gives IPv4 addresses, an error code, or None for silence."""
	end, labels, at = query.index(0, 12) + 5, [], 12
	while query[at]:
		labels.append(query[at + 1:at + 1 + query[at]].decode())
		at += query[at] + 1
	if (found := answer(".".join(labels))) is None:
		return b""
	code, found = (found, []) if isinstance(found, int) else (0, [] if query[end - 3] == AAAA else found)
	records = [struct.pack("!HHHIH", 0xC00C, 1, 1, 5, 4) + socket.inet_aton(address) for address in found]
	truncated = end + 16 * len(records) > most
	records = [] if truncated else records
	return query[:2] + struct.pack("!5H", 0x8580 | truncated << 9 | code, 1, len(records), 0, 0) + query[12:end] + b"".join(records)


@contextlib.contextmanager
def name_server(address, answer):
	class Datagram(socketserver.BaseRequestHandler):
		def handle(self):
			if reply := dns_reply(self.request[0], answer, 512):
				self.request[1].sendto(reply, self.client_address)

	class Stream(socketserver.StreamRequestHandler):
		def handle(self):
			reply = dns_reply(self.rfile.read(int.from_bytes(self.rfile.read(2), "big")), answer, 65535)
			self.wfile.write(len(reply).to_bytes(2, "big") + reply)

	family, _, _, _, at = socket.getaddrinfo(address, 53, flags=socket.AI_NUMERICHOST)[0]

	class Udp(socketserver.UDPServer):
		address_family = family

	class Tcp(socketserver.ThreadingTCPServer):
		address_family, allow_reuse_address = family, True

	with serving(Udp(at, Datagram)), serving(Tcp(at, Stream)):
		yield


def hub(more=""):
	return Server(f'leafnodes {{ listen: "127.0.0.1:7422", {more} }}', http=True)


def leaf(*hosts, reconnect="1h", scheme="nats", **options):
	"""By default, each remote has a single attempt."""
	remotes = ", ".join(f'{{ url: "{scheme}://{host}:7422", account: A{i} }}' for i, host in enumerate(hosts))
	return Server("accounts { A0 {}, A1 {} }\n" + f'leafnodes {{ reconnect: "{reconnect}", remotes: [{remotes}] }}', **options)


def connects(server, count=1):
	becomes(lambda: page(server, "leafz")["leafnodes"], count, 10, what=f"{count} leaf nodes")


def kill(server, role):
	pid = server.role(role)
	os.kill(pid, signal.SIGKILL)
	return server.role(role, other_than=pid)


@test(server=False, natsd_only=True)
def runs_only_for_names():
	etc("127.0.0.1 hub\n")
	with hub() as server, leaf("127.0.0.1") as by_address, leaf("hub", http=True) as by_name:
		connects(server, 2)
		equal([sorted(s.roles()) for s in (server, by_address, by_name)], [["front"], ["front"], ["front", "lookup"]])
		becomes(lambda: page(by_name, "varz?natsd=1")["natsd"]["roles"]["lookup"]["state"], "up", 10, what="its state")


@test(server=False, natsd_only=True)
def only_it_links_libcurl():
	def links(name):
		return b"libcurl" in subprocess.run(["readelf", "-d", f"{build_dir()}/natsd-{name}/natsd-{name}"], capture_output=True, check=True).stdout
	equal([name for name in ("supervisor", "front", "js", "raft", "lookup") if links(name)], ["lookup"])


@test(server=False)
def changed_files_take_effect():
	def replace_hosts():
		(ETC / "new").write_text("127.0.0.1 hub\n")
		(ETC / "new").rename(ETC / "hosts")

	for change in (lambda: (ETC / "hosts").write_text("127.0.0.1 hub\n"), replace_hosts,
	               lambda: (ETC / "resolv.conf").write_text("nameserver 127.0.0.53\n")):
		etc()
		with name_server("127.0.0.53", lambda name: ["127.0.0.1"]), hub() as server, leaf("hub", reconnect="50ms") as dialler:
			dialler.wait_log("lookup ")
			change()
			connects(server)


@test(server=False)
def name_servers_are_asked_in_order():
	"""The first is down, the second fails for one search domain, and the third must not learn inner names."""
	etc(resolv_conf="nameserver 127.0.0.52\nnameserver 127.0.0.53\nnameserver 127.0.0.54\nsearch old.test new.test\n")
	asked = []
	with (name_server("127.0.0.53", lambda name: ["127.0.0.1"] if name == "hub.new.test" else SERVER_FAILURE),
	      name_server("127.0.0.54", lambda name: asked.append(name) or SERVER_FAILURE), hub() as server, leaf("hub")):
		connects(server)
	equal(set(asked), {"hub.old.test"})


@test(server=False, natsd_only=True)
def one_attempt_tries_every_address():
	"""So many addresses need DNS over TCP, where this name server answers one question a connection."""
	etc(resolv_conf="nameserver 127.0.0.53\n")
	with name_server("127.0.0.53", lambda name: [f"127.0.0.{n}" for n in range(1, 61)]), hub() as server, leaf("hub.test"):
		connects(server)
		with web(Accounts) as httpd, Server(by_url(f"http://accounts.test:{httpd.server_port}/jwt")) as operated:
			login(operated, user(A))


@test(server=False, natsd_only=True)
def modules_in_nsswitch_conf():
	"""The long answer needs a second attempt, which the failure of a later module must not hide."""
	for entry in ("files resolve myhostname", "files dns myhostname", "mymachines resolve [!UNAVAIL=return] files dns",
	              "files mdns4_minimal [NOTFOUND=return] dns # resolve"):
		etc("127.0.0.1 listed\n", "nameserver 127.0.0.53\n", entry)
		with (name_server("127.0.0.53", lambda name: [f"127.0.0.{n}" for n in range(1, 61)] if name == "hub.test" else NO_SUCH_NAME),
		      hub() as server, leaf("hub.test", "listed")):
			connects(server, 2)


@test(server=False, natsd_only=True)
def only_the_listed_sources_are_asked():
	asked = []
	with contextlib.ExitStack() as stack:
		etc(resolv_conf="nameserver 127.0.0.53\n", nsswitch="files myhostname")
		stack.enter_context(name_server("127.0.0.53", lambda name: asked.append(name) or ["127.0.0.1"]))
		server = stack.enter_context(hub())
		dialler = stack.enter_context(leaf(socket.gethostname(), "hub.test", reconnect="50ms"))
		dialler.wait_log("lookup hub.test")
		connects(server)
		equal(asked, [])
		sources("files resolve")
		connects(server, 2)


@functools.cache
def link_local():
	"""An address on the loopback of this file's network, which needs its interface like any other."""
	try:
		with socket.socket(socket.AF_INET6) as any_socket:
			fcntl.ioctl(any_socket, ADD_ADDRESS, socket.inet_pton(socket.AF_INET6, "fe80::53") +
			            struct.pack("Ii", 64, socket.if_nametoindex("lo")))
	except OSError as error:
		raise Skip(f"needs IPv6: {error}") from None

	def is_usable():
		with socket.socket(socket.AF_INET6) as s, contextlib.suppress(OSError):
			return not s.bind(("fe80::53", 0, 0, socket.if_nametoindex("lo")))
	wait_until(is_usable, "the address")
	return "fe80::53"


@test(server=False, natsd_only=True)
def link_local_name_servers_and_hubs():
	etc(resolv_conf="nameserver fe80::53%lo\n")
	address = link_local()
	with (name_server(address + "%lo", lambda name: ["127.0.0.1"]),
	      Server('leafnodes { listen: "[::]:7422" }', http=True) as server):
		with leaf("hub.test"):
			connects(server)
		connects(server, 0)
		with leaf(f"[{address}%25lo]", f"[{address}%lo]"):
			connects(server, 2)


@test(server=False, natsd_only=True)
def link_local_routes_without_a_scheme():
	"""The second and third learn of each other from the first, which cannot name their interface."""
	def member(n, routes):
		return Server(f'server_name: n{n}, cluster {{ name: C, listen: "[::]:{6222 + n}", routes: [{routes}] }}', http=True)
	etc()
	seed = f'"//[{link_local()}%25lo]:6222"'
	with member(0, ""), member(1, seed) as second, member(2, seed):
		becomes(lambda: {r["remote_name"] for r in page(second, "routez")["routes"] or ()}, {"n0", "n2"}, 10,
		        what="a full mesh")
		equal(page(second, "varz")["cluster"]["urls"], ["[fe80::53%lo]:6222"])


@test(server=False, natsd_only=True)
def a_reload_adds_the_first_remote_beside_a_url_resolver():
	"""natsd-lookup is running before the front has a use for host names."""
	etc("127.0.0.1 hub\n")
	with hub() as server, web(Accounts) as httpd, Server(text := by_url(f"http://127.0.0.1:{httpd.server_port}/jwt")) as site:
		login(site, user(A))
		reload(site, text + f'\nleafnodes {{ remotes: [{{ url: "nats://hub:7422", account: {A.public} }}] }}')
		connects(server)


@test(server=False, natsd_only=True)
def a_slow_lookup_delays_no_other_and_survives_a_kill():
	etc(resolv_conf="nameserver 127.0.0.53\noptions timeout:30\n")
	asked, answering = threading.Event(), threading.Event()

	def answer(name):
		if name == "slow.test":
			asked.set()
			return ["127.0.0.1"] if answering.is_set() else None
		return ["127.0.0.1"]

	with name_server("127.0.0.53", answer), hub() as server, leaf("slow.test", "quick.test") as dialler:
		wait_until(asked.is_set, "the slow question")
		wait_until(lambda: page(server, "leafz")["leafnodes"], "the quick remote")
		answering.set()
		kill(dialler, "lookup")
		becomes(lambda: dialler.log().count("Leafnode connection created"), 2, 10, what="the slow remote")
		true("Error trying to connect" not in dialler.log(), "an attempt failed")


@test(server=False, natsd_only=True)
def serves_a_new_front():
	etc("127.0.0.1 hub\n")
	with hub() as server, leaf("hub") as dialler:
		connects(server)
		kill(dialler, "front")
		dialler.wait_log("Leafnode connection created", count=2)
		true("natsd-lookup, life" not in dialler.settled_log(), "its replacement counted as a crash")


@test(server=False)
def authorities_in_folders():
	etc()
	ca = certs.Authority()
	cert = ca.issue("hub", san="IP:127.0.0.1")
	(ETC / "own").mkdir()
	for folder, env in (("own", {"SSL_CERT_DIR": "/missing:/etc/own"}), ("ssl/certs", {"SSL_CERT_DIR": ""})):
		shutil.copy(ca.cert, ETC / folder / "company.pem")
		with (hub(f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", timeout: {seconds(10)} }}') as server,
		      leaf("127.0.0.1", scheme="tls", env=env)):
			connects(server)


# ---- HTTP ----


def tls_context(cert):
	context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
	context.set_ciphers("DEFAULT:@SECLEVEL=0")  # it also shows weak certificates
	context.load_cert_chain(cert.cert, cert.key)
	return context


def web(handler, cert=None):
	server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
	if cert:
		server.socket = tls_context(cert).wrap_socket(server.socket, server_side=True)
	return serving(server)


class Accounts(Responder):
	def do_GET(self):
		body = {SYS.public: account(SYS), A.public: account(A)}.get(self.path.split("/")[-1], "").encode()
		self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + body)


def redirects_to(base):
	class Redirect(Responder):
		def do_GET(self):
			self.wfile.write(f"HTTP/1.0 302 Found\r\nLocation: {base}{self.path}\r\n\r\n".encode())
	return Redirect


def by_url(url, ca=None):
	return config(resolver=f'"URL({url})"', preload=False) + (f'resolver_tls {{ ca_file: "{ca.cert}" }}' if ca else "")


@test(server=False)
def resolver_follows_redirects_and_uses_no_proxy():
	"""The name's first address refuses, and ca_file holds only an intermediate authority."""
	etc("::1 accounts.test\n127.0.0.1 accounts.test\n")
	issuer = certs.make("issuer", CA, "basicConstraints=critical,CA:TRUE")
	with (web(Accounts, certs.make("web", issuer, "subjectAltName=IP:127.0.0.1")) as secure,
	      web(redirects_to(f"https://127.0.0.1:{secure.server_port}")) as plain,
	      Server(by_url(f"http://accounts.test:{plain.server_port}/jwt", issuer), env={"HTTP_PROXY": "http://127.0.0.1:1"}) as server):
		login(server, user(A))


@test(server=False, natsd_only=True)
def resolver_verifies_like_other_clients():
	"""Neither a name in the subject nor a signature with SHA-1 will do."""
	etc("127.0.0.1 accounts.test\n")
	names = "subjectAltName=DNS:accounts.test"
	for cert, valid in ((certs.make("web", CA, names), True), (certs.make("web", CA, names, digest="sha1"), False),
	                    (certs.make("accounts.test", CA, "basicConstraints=CA:FALSE"), False)):
		with web(Accounts, cert) as httpd, Server(by_url(f"https://accounts.test:{httpd.server_port}/jwt", CA), start=False) as server:
			server.start(wait=False)
			server.wait_log("Server is ready" if valid else ">: SSL certificate ")
			if not valid:
				server.gives_up()


def checks_peers(ocsp="ocsp_peer { verify: true, allow_when_ca_unreachable: true, ca_timeout: 60 }"):
	cert = CA.issue("server")
	return (f'ocsp_cache: false\ntls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{CA.cert}", '
	        f'verify: true, timeout: {seconds(10)}, {ocsp} }}')


def admitted(server, cert):
	try:
		TlsClient(server, QUIET, cert=cert).flush()
	except REFUSALS:
		return False
	return True


def refuses_revoked(server, responder):
	"""An unreachable responder would let the client in."""
	cert = Checked("revoked", responder=responder)
	equal((admitted(server, cert), cert.asked), (False, 1), responder)


@test(server=False)
def ocsp_uses_the_proxy():
	etc("127.0.0.1 ocsp.inner.test\n")
	proxied = []

	class Proxy(Responder):
		def do_GET(self):
			_, _, host, path = self.path.split("/", 3)
			proxied.append(host)
			self.path = "/" + path
			super().do_GET()

		def do_CONNECT(self):
			proxied.append(self.path)
			self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n")
			with tls_context(CA.issue("responder", san="DNS:outer.test")).wrap_socket(self.connection.dup(), server_side=True) as tunnel:
				Responder(tunnel, self.client_address, self.server)

	with web(Proxy) as proxy, Server(checks_peers(), env={
	    "HTTP_PROXY": (url := f"http://127.0.0.1:{proxy.server_port}"), "HTTPS_PROXY": url,
	    "NO_PROXY": "other.test, *.inner.test", "SSL_CERT_FILE": CA.cert}) as server:
		for host in ("outer.test", f"ocsp.inner.test:{HTTPD.server_port}", f"127.0.0.1:{HTTPD.server_port}"):
			refuses_revoked(server, f"http://{host}")
		refuses_revoked(server, "https://outer.test")
	equal(proxied, ["outer.test", "outer.test:443"])


@test(server=False)
def ocsp_by_https_and_redirect():
	etc("127.0.0.1 ocsp.test\n")
	with (web(Responder, CA.issue("responder", san="DNS:ocsp.test")) as secure,
	      web(redirects_to(f"https://ocsp.test:{secure.server_port}")) as plain,
	      Server(checks_peers(), env={"SSL_CERT_FILE": CA.cert, "HTTPS_PROXY": "", "https_proxy": ""}) as server):
		refuses_revoked(server, f"https://ocsp.test:{secure.server_port}")
		refuses_revoked(server, f"http://127.0.0.1:{plain.server_port}")


@test(server=False, natsd_only=True)
def only_the_responder_can_be_unreachable():
	etc()
	with Server(checks_peers()) as server:
		true(admitted(server, Checked("revoked", responder="http://127.0.0.1:1")), "a responder that is down is excused")
		true(not admitted(server, Checked("revoked", responder="http://127.0.0.1:x")), "a URL that was never tried is not")
		reload(server, checks_peers("ocsp_peer { verify: true, allow_when_ca_unreachable: true, ca_timeout: 0.2 }"))
		with socket.create_server(("127.0.0.1", 0)) as silent:
			true(admitted(server, Checked("revoked", responder=f"http://127.0.0.1:{silent.getsockname()[1]}")), "a silent one is excused")


@test(server=False, natsd_only=True)
def reload_turns_the_check_on_and_a_kill_is_unnoticed():
	etc()
	with Server(checks_peers("")) as server:
		true("lookup" not in server.roles(), "it runs without need")
		reload(server, checks_peers())
		cert = Checked("revoked")
		respond = cert.response

		def kill_then_respond(request):
			cert.response = respond
			kill(server, "lookup")
			return b""

		cert.response = kill_then_respond
		HTTPD.handle_error = lambda *unused: None  # the first connection is gone
		equal((admitted(server, cert), cert.asked), (False, 1))
		true(admitted(server, Checked()), "a good certificate is admitted")


main()
