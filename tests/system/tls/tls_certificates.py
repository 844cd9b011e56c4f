#!/usr/bin/env python3
"""Which client certificates and resumed sessions get in.  Checked against nats-server with -s."""

import signal
import ssl
import subprocess
import time

from harness import REFUSALS, Server, add, equal, main, seconds, test, true, wait_until
from harness.certs import Authority, make
from harness.claims import login, refuses
from harness.wire import QUIET
from harness.wire_tls import TlsClient, context

CA = "basicConstraints=critical,CA:TRUE\n"
ROOT = Authority()
OWN = ROOT.issue("server", san="DNS:localhost")
VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)


def block(anchors=None, more="verify: true"):
	verify = f"ca_file: '{anchors.cert}', {more}" if anchors else ""
	return f"tls {{ cert_file: '{OWN.cert}', key_file: '{OWN.key}', timeout: 30\n{verify} }}\n"


def client_context(cert, version=None):
	ctx = context(version=version, ciphers="DEFAULT:@SECLEVEL=0")
	if cert:
		ctx.load_cert_chain(cert.cert, cert.key)
	return ctx


def visit(server, ctx, session=None):
	"""("refused", "full" or "resumed", the session for the next visit)"""
	with TlsClient(server, shake=False) as c:
		try:
			c.socket = ctx.wrap_socket(c.socket, session=session)
			c.connect(**QUIET)
			c.flush()
		except REFUSALS:
			return "refused", None
		return "resumed" if c.socket.session_reused else "full", c.socket.session


# ---- chains: each function returns (ca_file, what the client shows) ----


def leaf(extensions="basicConstraints=CA:FALSE", **kw):
	return ROOT, make("client", ROOT, extensions, **kw)


def below_root(extensions, name="client", **kw):
	root = make("root", None, extensions, **kw)
	return root, make(name, root)


def below_middle(extensions, own="", root=None, **kw):
	root = make("root", None, root) if root else ROOT
	middle = make("middle", root, extensions, **kw)
	return root, make("client", middle, own).with_chain(middle)


def middle_is_anchor():
	middle = make("middle", ROOT, CA)
	return middle, make("client", middle)


def rotation(**kw):
	old, new = make("root", None, CA, **kw), make("root", None, CA)
	return old.with_chain(new), make("client", new)


def cross_signed():
	middle = make("middle", ROOT, CA)
	other = make("middle", make("other", None, CA), CA, key=middle.key)
	return ROOT, make("client", middle).with_chain(other, middle)


def forged():
	fake = make("root", None, CA)
	return make("root", None, CA), make("client", fake).with_chain(fake)


def many_paths():
	first = make("loop", None, CA)
	others = [make("loop", None, CA, key=first.key) for _ in range(12)]
	return ROOT, make("client", first).with_chain(*others)


NAMES = CA + "nameConstraints=critical,permitted;DNS:good.test"
POLICY = CA + "policyConstraints=requireExplicitPolicy:0\ncertificatePolicies=1.2.3"
ACCEPTED = {
	"intermediate_shown": lambda: below_middle(CA),
	"intermediate_in_ca_file": middle_is_anchor,
	"own_certificate_in_ca_file": lambda: (leaf()[1],) * 2,
	"second_root_of_one_name": rotation,
	"second_root_after_an_expired_one": lambda: rotation(end=-60),
	"cross_signed_intermediate": cross_signed,
	"same_name_as_its_root": lambda: below_root(CA, name="root"),
	"version_1_root": lambda: below_root(""),
	"any_extended_usage": lambda: leaf("extendedKeyUsage=anyExtendedKeyUsage"),
	"netscape_server_type": lambda: leaf("nsCertType=server"),
	"permitted_name": lambda: below_middle(NAMES, "subjectAltName=DNS:a.good.test"),
	"required_policy": lambda: below_middle(POLICY, "certificatePolicies=1.2.3"),
	"path_at_its_limit": lambda: below_middle(CA, root="basicConstraints=CA:TRUE,pathlen:1"),
}
REFUSED = {
	"forged_root": forged,
	"many_paths_to_nowhere": many_paths,
	"missing_intermediate": lambda: (ROOT, middle_is_anchor()[1]),
	"sibling_in_ca_file": lambda: (leaf()[1], leaf()[1]),
	"expired": lambda: leaf(end=-60),
	"expired_in_ca_file": lambda: (leaf(end=-60)[1],) * 2,
	"not_yet_valid": lambda: leaf(start=3000),
	"expired_intermediate": lambda: below_middle(CA, end=-60),
	"expired_root": lambda: below_root(CA, end=-60),
	"sha1": lambda: leaf(digest="sha1"),
	"sha224": lambda: leaf(digest="sha224"),
	"for_servers": lambda: leaf("extendedKeyUsage=serverAuth"),
	"root_for_servers": lambda: below_root(CA + "extendedKeyUsage=serverAuth"),
	"unknown_critical_extension": lambda: leaf("1.2.3.4=critical,ASN1:NULL"),
	"issued_by_a_client": lambda: below_middle("basicConstraints=CA:FALSE"),
	"version_1_intermediate": lambda: below_middle(""),
	"root_without_basic_constraints": lambda: below_root("keyUsage=keyCertSign"),
	"issuer_may_not_sign": lambda: below_middle(CA + "keyUsage=digitalSignature"),
	"name_not_permitted": lambda: below_middle(NAMES, "subjectAltName=DNS:bad.test"),
	"policy_missing": lambda: below_middle(POLICY, "certificatePolicies=1.2.4"),
	"path_too_long": lambda: below_middle(CA, root="basicConstraints=CA:TRUE,pathlen:0"),
}


def chain_case(build, want):
	def run():
		anchors, cert = build()
		with Server(block(anchors)) as server:
			equal(visit(server, client_context(cert))[0], want)
			if want == "refused":
				server.wait_log("TLS handshake error: tls: ")
	return run


for case, function in ACCEPTED.items():
	add("accepts_" + case, chain_case(function, "full"), server=False)
for case, function in REFUSED.items():
	add("refuses_" + case, chain_case(function, "refused"), server=False)


@test(config=block(ROOT, "verify: optional"))
def optional_certificate(server):
	shown = (None, OWN, Authority().issue("stranger"))
	equal([visit(server, client_context(cert))[0] for cert in shown], ["full", "full", "refused"])
	with TlsClient(server) as c:
		true("tls_verify" not in c.info, "INFO has tls_verify")


@test(args=("--tlsverify=optional", "--tlscert", OWN.cert, "--tlskey", OWN.key, "--tlscacert", ROOT.cert))
def optional_certificate_by_flag(server):
	optional_certificate(server)


@test(config=block(ROOT))
def verify_goes_with_its_block(server):
	server.configure("")
	server.signal(signal.SIGHUP)
	server.wait_log("Reloaded server configuration")
	with TlsClient(server, shake=False) as c:
		equal([key for key in c.info if key.startswith("tls_")], [])


# ---- sessions ----


def resumed_session(server, ctx):
	"""A session whose ticket came from a resumption."""
	how, session = visit(server, ctx)
	equal(how, "full")
	for _ in range(2):
		how, session = visit(server, ctx, session)
		equal(how, "resumed")
	return session


@test(config=block(ROOT))
def session_ends_with_its_certificates(server):
	life = 3 + seconds(2)
	visits = []
	for build in (lambda: leaf(end=life), lambda: below_middle(CA, end=life)):
		cert = build()[1]
		for ctx in (client_context(cert, version) for version in VERSIONS):
			visits.append((ctx, resumed_session(server, ctx)))
	end = time.time() + life
	wait_until(lambda: time.time() > end, "the certificates to expire", 60, every=0.1)
	equal([visit(server, *v)[0] for v in visits], ["refused"] * 4)


def reload_case(before, after, cert):
	def run():
		with Server(before) as server:
			contexts = [client_context(cert, version) for version in VERSIONS]
			visits = [(ctx, resumed_session(server, ctx)) for ctx in contexts]
			server.configure(after)
			server.signal(signal.SIGHUP)
			server.wait_log("Reloaded server configuration")
			equal([visit(server, *v)[0] for v in visits], ["refused"] * 2)
	return run


add("session_ends_with_its_authority", reload_case(block(ROOT), block(Authority()), OWN), server=False)
add("session_ends_when_verify_begins", reload_case(block(), block(ROOT), None), server=False)
add("session_ends_when_not_pinned",
    reload_case(block(ROOT), block(ROOT, f"verify: true, pinned_certs: ['{ROOT.pin()}']"), OWN),
    server=False)


# ---- records ----


@test(config=block(ROOT, "handshake_first: true"))
def short_records(server):
	body = b"x" * 200000
	script = b"SUB a 1\r\nPUB a %d\r\n%s\r\nGOODBYE\r\n" % (len(body), body)
	for version in ("-tls1_2", "-tls1_3"):
		done = subprocess.run(["openssl", "s_client", "-quiet", "-maxfraglen", "512", version,
		                       "-connect", f"127.0.0.1:{server.port}"],
		                      input=script, capture_output=True, timeout=seconds(30), check=False)
		true(body in done.stdout, f"{version}: only {len(done.stdout)} bytes came")


@test(config=block())
def close_notify_is_answered(server):
	for version in VERSIONS:
		with TlsClient(server, QUIET, ctx=context(version=version)) as c:
			c.flush()
			c.socket = c.socket.unwrap()
			equal(c.socket.recv(1), b"")


@test(config=block())
def input_before_close_notify_is_used(server):
	"""So many UNSUB lines take several turns."""
	with TlsClient(server, QUIET) as sub, TlsClient(server, QUIET) as pub:
		sub.sub("a")
		sub.flush()
		pub.send("UNSUB 1\r\n" * 3000 + "PUB a 4\r\nlast\r\n")
		pub.socket = pub.socket.unwrap()
		equal(sub.msg().payload, b"last")


@test(server=False)
def certificate_user_has_no_login_by_name():
	"""The MQTT listener maps users of MQTT_WS only if the WebSocket listener asks for certificates."""
	text = ("server_name: s\njetstream { store_dir: js }\nauthorization { users: [{user: any},"
	        "{user: ws, connection_types: [STANDARD, MQTT_WS]}] }\n"
	        f'mqtt {{ listen: "127.0.0.1:-1", {block(ROOT, "verify_and_map: true")} }}\n')
	with Server(text) as server:
		refuses(server, user="any")
		login(server, user="ws")
	with Server(text + f'websocket {{ listen: "127.0.0.1:-1", {block(ROOT)} }}') as server:
		refuses(server, user="ws")


main()
