#!/usr/bin/env python3
"""natsd.tls_watch: renewed certificates take effect, broken ones do not; expiry in /metrics and the log."""

import fcntl
import hashlib
import os
import re
import shutil
import signal
import tempfile
import time

from harness import REFUSALS, Failure, Server, Skip, equal, main, read_text, test, true, wait_until
from harness.certs import Authority, make
from harness.web import metrics, page
from harness.wire import QUIET, Client
from harness.wire_tls import TlsClient

ROOT = Authority()
OLD, NEW = (ROOT.issue(name, san="IP:127.0.0.1") for name in ("old", "new"))
WATCH = "natsd { tls_watch: '20ms' }\n"
APPLIED, REFUSED = "Reloaded TLS certificates", "Changed TLS files are not used: "


class Files(tempfile.TemporaryDirectory):
	"""As Kubernetes mounts a secret: the names lead through one link, which is replaced."""

	def __init__(self, cert, ca=ROOT):
		super().__init__(prefix="natsd-test-")
		self.swap(cert, ca)
		for name in ("cert", "key", "ca"):
			os.symlink("data/" + name, os.path.join(self.name, name))

	def __enter__(self):
		return self

	def swap(self, cert, ca=ROOT, prepare=lambda folder: None, **texts):
		folder = tempfile.mkdtemp(dir=self.name)
		for name, source in (("cert", cert.cert), ("key", cert.key), ("ca", ca.cert)):
			with open(os.path.join(folder, name), "w", encoding="utf-8") as f:
				f.write(texts.get(name + "_text", read_text(source)))
		prepare(folder)
		os.symlink(folder, self.name + "/next")
		os.rename(self.name + "/next", self.name + "/data")

	def block(self, more=""):
		return "tls { cert_file: '{0}/cert', key_file: '{0}/key', ca_file: '{0}/ca', timeout: 30\n".replace(
			"{0}", self.name) + more + " }\n"


def served(server, **kw):
	with TlsClient(server, QUIET, **kw) as c:
		c.flush()
		return hashlib.sha256(c.socket.getpeercert(True)).hexdigest()


def expiries(server):
	found = re.findall(r'^natsd_tls_expiry_timestamp_seconds{block="(.*)",kind="(.*)",file="(.*)"} (\d+)$',
	                   metrics(server), re.MULTILINE)
	equal(len({x[:3] for x in found}), len(found), "samples with the same labels")
	return {(block, kind): (file, int(at) - time.time()) for block, kind, file, at in found}


@test(server=False, natsd_only=True)
def renewal_leaves_connections_and_the_configuration_alone():
	with Files(OLD) as files, Server(WATCH + files.block()) as server, TlsClient(server, QUIET) as c:
		server.configure(WATCH + files.block() + "max_payload: 77")
		files.swap(NEW)
		server.wait_log(APPLIED)
		equal(served(server), NEW.sha256())
		c.flush()
		with TlsClient(server) as later:
			equal(later.info["max_payload"], 1 << 20)
		server.signal(signal.SIGHUP)
		server.wait_log("Reloaded: max_payload = 77")
		files.swap(OLD)
		server.wait_log(APPLIED, count=2)
		equal(served(server), OLD.sha256())


@test(server=False, natsd_only=True)
def broken_sets_change_nothing():
	leaf, root = read_text(NEW.cert), read_text(ROOT.cert)
	junk = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	cases = (
		(NEW, {"key_text": read_text(OLD.key)}, "private key does not match"),
		(NEW, {"key_text": ""}, "failed to find any PEM data in key input"),
		(NEW, {"cert_text": leaf + root[:200]}, "/cert has an unfinished"),
		(NEW, {"cert_text": leaf + root[:7]}, "/cert has an unfinished"),
		(NEW, {"cert_text": leaf + junk}, "malformed certificate"),
		(NEW, {"ca_text": root + leaf[:200]}, "/ca has an unfinished"),
		(make("late", ROOT, start=-7200, end=-3600), {}, "the certificate expired at"),
		(make("early", ROOT, start=3600, end=7200), {}, "is not valid before"),
	)
	old = OLD.sha256()
	with Files(OLD) as files, Server(WATCH + files.block()) as server:
		for n, (cert, texts, why) in enumerate(cases, 1):
			files.swap(cert, **texts)
			server.wait_log(REFUSED, count=n)
			true(why in server.log().split(REFUSED)[n], server.log())
			equal(served(server), old)
		files.swap(NEW)
		server.wait_log(APPLIED)
		equal((served(server), server.log().count(REFUSED)), (NEW.sha256(), len(cases)))


@test(server=False, natsd_only=True)
def files_that_keep_changing_are_not_taken():
	def rewrite():
		files.swap(NEW)
		times.append(time.monotonic())
		return times[-1] - times[0] > 3 * interval

	interval = 0.25
	with Files(OLD) as files, Server(f"natsd {{ tls_watch: '{interval}s' }}\n" + files.block()) as server:
		times = [time.monotonic()]
		wait_until(rewrite, "three looks", every=0.01)
		taken = APPLIED in server.log()
		times += [time.monotonic()] * 2
		longest_life = max(end - begin for begin, end in zip(times, times[2:]))
		true(not taken or longest_life > 0.8 * interval, "files were taken at the first look")
		server.wait_log(APPLIED)


@test(server=False, natsd_only=True)
def files_as_editors_save_them():
	chain = (read_text(NEW.cert), read_text(ROOT.cert))
	with Files(OLD) as files, Server(WATCH + files.block()) as server:
		files.swap(NEW, cert_text="".join("\ufeff" + text.replace("\n", "\r\n") for text in chain),
		           key_text="\ufeff" + read_text(NEW.key), ca_text="# root\n" + chain[1].rstrip())
		wait_until(lambda: APPLIED in server.log() or REFUSED in server.log(), "a verdict")
		equal(served(server), NEW.sha256())


@test(server=False, natsd_only=True)
def no_file_blocks_the_supervisor():
	def pipe(folder):
		os.unlink(folder + "/key")
		os.mkfifo(folder + "/key")

	def huge(folder):
		os.truncate(folder + "/key", 1 << 30)

	def leased(folder):
		"""As by a file server: a plain open() waits until the lease is given up."""
		held.append(os.open(folder + "/key", os.O_RDWR))
		try:
			fcntl.fcntl(held[0], fcntl.F_SETLEASE, fcntl.F_WRLCK)
		except OSError as e:
			raise Skip(f"no file leases: {e}") from e

	held = []
	signal.signal(signal.SIGIO, signal.SIG_IGN)
	cases = ((pipe, "not a regular file"), (huge, "larger than 8388608 bytes"), (leased, "temporarily unavailable"))
	with Files(OLD) as files, Server(WATCH + files.block()) as server:
		for n, (prepare, why) in enumerate(cases, 1):
			files.swap(NEW, prepare=prepare)
			server.wait_log(REFUSED, count=n)
			true(why in server.log().split(REFUSED)[n], server.log())
		os.close(held[0])
		server.wait_log(APPLIED)


@test(server=False, natsd_only=True)
def authorities_and_switching_on():
	other = Authority("other")
	stranger = other.issue("stranger")
	with Files(OLD) as files, Server(files.block("verify: true")) as server:
		server.configure("natsd { tls_watch: '20ms' }\n" + files.block("verify: true"))
		server.signal(signal.SIGHUP)
		server.wait_log("Reloaded server configuration")
		try:
			served(server, cert=stranger)
		except REFUSALS:
			pass
		else:
			raise Failure("an unknown authority is trusted")
		files.swap(OLD, ROOT.with_chain(other))
		server.wait_log(APPLIED)
		equal(served(server, cert=stranger), OLD.sha256())


@test(server=False, natsd_only=True)
def second_pair_rewritten_in_place():
	with Files(OLD) as files:
		odd = files.name + '/a"b'
		shutil.copy(OLD.cert, odd)
		pairs = f"{{ cert_file: '{NEW.cert}', key_file: '{NEW.key}' }}, {{ cert_file: '{odd}', key_file: '{OLD.key}' }}"
		with Server(WATCH + f"tls {{ certs: [{pairs}], timeout: 30 }}", http=True) as server:
			shutil.copy(make("soon", ROOT, key=OLD.key).cert, odd)
			server.wait_log(APPLIED)
			file, left = expiries(server)["tls", "certificate"]
			equal((file, left <= 3600, served(server)), (files.name + '/a\\"b', True, NEW.sha256()))


@test(server=False, natsd_only=True)
def every_block():
	with Files(OLD) as files:
		tls = files.block()
		port = "listen: '127.0.0.1:-1', " + tls
		with Server(f"leafnodes {{ {port} }}") as hub:
			url = "tls://" + re.search(r"leafnode connections on (\S+)", hub.log())[1]
			text = f"""{WATCH} {tls} resolver_{tls.replace(", timeout: 30", "")}
				server_name: s, jetstream {{ store_dir: js }}
				websocket {{ {port} }}, mqtt {{ {port} }}
				leafnodes {{ {port} remotes: [{{ url: '{url}', {tls} }}] }}\n"""
			links = f"""{WATCH} cluster {{ name: c, {port} }}
				gateway {{ name: c, {port} gateways: [{{ name: c, url: 'nats://127.0.0.1:1', {tls} }}] }}\n"""
			with Server(text, http=True) as spoke, Server(links, http=True) as member, Client(member, QUIET) as c:
				wait_until(lambda: page(spoke, "leafz")["leafs"], "the leaf node", every=0.02)
				failed_attempts = spoke.settled_log().count("Leafnode connection closed")
				files.swap(make("soon", ROOT, "subjectAltName=IP:127.0.0.1"))
				for server in (spoke, member):
					server.wait_log(APPLIED)
				c.flush()
				shown = {**expiries(spoke), **expiries(member)}
				equal(sorted(block for (block, kind), (_, left) in shown.items() if left <= 3600),
				      ["cluster.tls", "gateway.gateways.tls", "gateway.tls", "leafnodes.remotes.tls",
				       "leafnodes.tls", "mqtt.tls", "resolver_tls", "tls", "websocket.tls"])
				equal(spoke.settled_log().count("Leafnode connection closed"), failed_attempts, "ends of the leaf node")
				true(APPLIED not in hub.settled_log(), "a server without tls_watch has reloaded")


@test(server=False, natsd_only=True)
def expiry_without_watching():
	middle = make("middle", ROOT, "basicConstraints=critical,CA:TRUE", end=13 * 86400)
	chain = make("leaf", middle, end=90 * 86400).with_chain(middle)
	with Files(chain, make("root", None, end=15 * 86400)) as files, Server(files.block(), http=True) as server:
		shown = expiries(server)
		equal({key: (file, round(left / 86400)) for key, (file, left) in shown.items()},
		      {("tls", "certificate"): (files.name + "/cert", 13), ("tls", "ca"): (files.name + "/ca", 15)})
		server.signal(signal.SIGHUP)
		server.wait_log("Reloaded server configuration")
		equal(re.findall(r'A certificate in "(.*)" \(tls\) expires at', server.log()), [files.name + "/cert"])


@test(server=False, natsd_only=True)
def start_with_an_expired_certificate():
	with Files(make("late", ROOT, start=-7200, end=-3600)) as files, Server(files.block()) as server:
		server.wait_log(f'the certificate in "{files.name}/cert" has expired, so peers will refuse it')


main()
