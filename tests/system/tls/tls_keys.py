#!/usr/bin/env python3
"""TLS private keys live in the keeper, which signs for natsd-front."""

import concurrent.futures
import os
import pathlib
import re
import signal
import ssl
import subprocess

from harness import Server, Skip, certs, equal, main, seconds, test, true
from harness.operate import reload
from harness.wire import QUIET
from harness.wire_tls import TlsClient, context

CA = certs.Authority()
CERTS = {kind: CA.issue(kind, kind=kind) for kind in ("rsa", "ec", "ed25519")}
TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
SHADOW_BYTES = 200 << 20  # only the sanitizers have mappings of this size


def tls(kind, more=""):
	return f'tls {{ cert_file: "{CERTS[kind].cert}", key_file: "{CERTS[kind].key}", timeout: {seconds(20)}, {more} }}\n'


def shown(server, **options):
	with TlsClient(server, QUIET, ctx=context(**options)) as c:
		c.flush()
		return c.socket.getpeercert(binary_form=True)


@test()
def every_type_of_key_signs(server):
	"""The first reload has to start the keeper."""
	for kind, cert in CERTS.items():
		reload(server, tls(kind))
		for version in (TLS12, TLS13):
			equal(shown(server, version=version), cert.der(), kind)


@test(config=tls("rsa", "cipher_suites: [TLS_RSA_WITH_AES_128_GCM_SHA256], allow_insecure_cipher_suites: true"))
def older_uses_of_rsa(server):
	equal(shown(server, version=TLS12, ciphers="AES128-GCM-SHA256"), CERTS["rsa"].der())
	reload(server, tls("rsa", "handshake_first: true"))
	run = subprocess.run(["openssl", "s_client", "-tls1_2", "-sigalgs", "RSA+SHA384", "-connect",
	                      f"127.0.0.1:{server.port}"], input=b"", capture_output=True, timeout=60, check=True)
	true(b"Peer signing digest: SHA384" in run.stdout, "a PKCS #1 v1.5 signature")


@test(config=tls("ec"), natsd_only=True)
def handshake_outlives_its_key(server):
	c = TlsClient(server, shake=False)
	reload(server, tls("ed25519"))
	c.shake(context())
	c.connect(**QUIET)
	c.silent()


@test(config=tls("ec"), natsd_only=True)
def killed_keeper_only_delays(server):
	keeper, established = server.role("keeper"), TlsClient(server, QUIET)
	established.flush()
	os.kill(keeper, signal.SIGSTOP)
	with concurrent.futures.ThreadPoolExecutor(8) as pool:
		handshakes = [pool.submit(shown, server) for _ in range(8)]
		equal(concurrent.futures.wait(handshakes, 0.2).done, set())
		established.silent()
		os.kill(keeper, signal.SIGKILL)
		equal({h.result() for h in handshakes}, {CERTS["ec"].der()})
	os.kill(server.role("front"), signal.SIGKILL)
	server.wait_log("natsd-front is back")
	equal(shown(server), CERTS["ec"].der())


def forms_of(cert):
	"""A piece of the secret in either byte order, and a line of its PEM text."""
	text = subprocess.check_output(["openssl", "pkey", "-in", cert.key, "-text", "-noout"], text=True)
	secret = bytes.fromhex(re.search(r"(?:priv|prime1):\n((?: .*\n)+)", text)[1].replace(":", ""))[-16:]
	return secret, secret[::-1], pathlib.Path(cert.key).read_bytes().splitlines()[1]


def found_in(pid, needles):
	found = set()
	with open(f"/proc/{pid}/maps") as maps, open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
		for line in list(maps):
			start, end = (int(address, 16) for address in line.split()[0].split("-"))
			if (" rw" in line or " r--s" in line) and end - start < SHADOW_BYTES:
				data = os.pread(memory.fileno(), end - start, start)
				found |= {needle for needle in needles if needle in data}
	return found


@test(server=False, natsd_only=True)
def no_key_in_the_front():
	websocket = f'websocket {{ listen: "127.0.0.1:-1", {tls("ed25519")} }}\n'
	forms = [forms_of(cert) for cert in CERTS.values()]
	needles = [form for of_key in forms for form in of_key]
	public = pathlib.Path(CERTS["ec"].cert).read_bytes().splitlines()[2]
	with Server(tls("rsa") + websocket, 1) as server:
		shown(server)
		reload(server, tls("ec") + websocket)
		shown(server)
		try:
			in_keeper = found_in(server.role("keeper"), needles)
		except PermissionError as e:
			raise Skip("reading a confined process needs CAP_SYS_PTRACE") from e
		true(all(in_keeper & set(of_key[:2]) for of_key in forms), "the search finds each key in the keeper")
		equal(found_in(server.role("front"), [*needles, public]), {public})


if __name__ == "__main__":
	main()
