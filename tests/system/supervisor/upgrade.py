#!/usr/bin/env python3
"""--signal upgrade, on a server that runs every program from a copy of the build."""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
from pathlib import Path

from harness import Server, becomes, certs, equal, main, seconds, test, true, wait_until
from harness.deaths import FATAL
from harness.installation import BUILD, OLD, PROGRAMS, command, installed, program, replaced, stamp
from harness.jetstream import JetStream
from harness.operate import JS, contains, reload
from harness.wire import QUIET
from harness.wire_tls import TlsClient

CERT = certs.Authority().issue("server", san="IP:127.0.0.1")
TLS = f'allow_non_tls: true\ntls {{ cert_file: "{CERT.cert}", key_file: "{CERT.key}", timeout: {seconds(10)} }}\n'
REFUSING = socket.socket()
REFUSING.bind(("127.0.0.1", 0))
NAMED_REMOTE = f'leafnodes {{ remotes: [{{ url: "nats://localhost:{REFUSING.getsockname()[1]}" }}] }}\n'  # starts natsd-lookup
DIALLED = "(attempt 1): connect: "  # once for each front, after natsd-lookup has answered it
KEPT = OLD + "natsd-supervisor\nkept 1 client connection"


@contextlib.contextmanager
def everything_running():
	"""A client publishes all the time, and must get every acknowledgement, once and in order."""
	with installed(JS + "\n" + TLS + NAMED_REMOTE, dev_roles=True) as (server, files), JetStream(server) as s:
		server.wait_log(DIALLED)
		s.stream("M", subjects=["M"], storage="memory")
		acked, over = [], threading.Event()

		def publish():
			while not over.wait(0.002):
				acked.append(s.publish("M").get("seq"))

		publisher = threading.Thread(target=publish)
		publisher.start()
		try:
			yield server, files
			so_far = len(acked)
			wait_until(lambda: len(acked) > so_far, "another acknowledgement")
		finally:
			over.set()
			publisher.join()
		equal(acked, list(range(1, len(acked) + 1)))
		TlsClient(server, QUIET).flush()


def upgrade(server):
	return command(server, "upgrade")


@test(natsd_only=True)
def a_waiting_command_is_not_taken_for_a_server(server):
	"""--signal without a pid finds servers by their name."""
	os.kill(server.pid, signal.SIGSTOP)
	with subprocess.Popen([server.binary, "--signal", f"upgrade={server.pid}"], stdout=subprocess.DEVNULL) as waiting:
		try:
			becomes(lambda: Path(f"/proc/{waiting.pid}/comm").read_text(), "natsd-signal\n", 10, what="another name")
		finally:
			os.kill(server.pid, signal.SIGCONT)
	equal(waiting.returncode, 0)


@test(server=False, natsd_only=True)
def replaces_all_programs_under_a_client():
	with everything_running() as (server, files):
		equal(upgrade(server), (0, "all programs are the installed ones"))
		for fronts in (2, 3):
			before = server.roles()
			files.install()
			equal(upgrade(server), (0, KEPT))
			server.wait_log(DIALLED, count=fronts)  # natsd-lookup ends with the old front, and the upgrade does not await the next
			equal(replaced(server, before), ["front", "js", "keeper", "lookup", "raft"])
			equal(files.outdated(server), ["supervisor"])
		for role in ("js", "raft", "keeper", "lookup") if os.geteuid() == 0 else ():
			equal(os.readlink(f"/proc/{server.role(role)}/exe"), str(files.path(role)))


@test(server=False, natsd_only=True)
def changes_nothing_if_one_program_has_other_frames():
	ours, other = stamp(), stamp(1)
	with everything_running() as (server, files):
		before = server.roles()
		for role, name in (("js", "js"), ("raft", "raft"), ("supervisor", "keeper"), ("lookup", "lookup")):
			files.install(**{role: program(role).replace(ours, other)})
			status, output = upgrade(server)
			equal(status, 1, output)
			true(re.search(f"nothing was replaced, since .*natsd-{name} cannot be used: .*another build", output), output)
			contains(output, OLD + "natsd-supervisor, natsd-front, natsd-js, natsd-raft, natsd-keeper, natsd-lookup")
			equal((replaced(server, before), files.outdated(server)), ([], list(PROGRAMS)))


@test(server=False, natsd_only=True)
def stops_at_a_program_that_does_not_start():
	with installed(JS + "\n" + TLS) as (server, files):
		server.leaks_at_exit = True
		server.may_die("js", FATAL)
		before = server.roles()
		files.install(js=(BUILD / "tests/tools/failing_js").read_bytes())
		status, output = upgrade(server)
		equal((status, replaced(server, before)), (1, ["js"]), output)
		contains(output, "back to the previous executable of natsd-js")
		contains(output, OLD + "natsd-supervisor, natsd-front, natsd-js, natsd-keeper")


@test(server=False, natsd_only=True)
def a_later_reload_starts_programs_that_fit():
	"""Before an upgrade they are the previous ones, and after it the new ones."""
	for upgraded in (False, True):
		with installed("") as (server, files):
			if upgraded:
				files.install()
				equal(upgrade(server), (0, OLD + "natsd-supervisor"))
				equal(files.outdated(server), ["supervisor"])
			files.install(js=b"another release", supervisor=b"another release")
			reload(server, JS + "\n" + TLS.replace("allow_non_tls: true\n", ""), "Reloaded server configuration")
			TlsClient(server, QUIET).flush()


@test(server=False, natsd_only=True)
def releases_may_differ_in_options_that_are_not_set():
	"""With another name, the new natsd-js lacks one of the server's options, and has one that the server lacks."""
	other = (BUILD / "natsd-js/natsd-js").read_bytes().replace(b"write_cache_age\0", b"write_cache_AGE\0")
	with installed(JS) as (server, files), JetStream(server) as s:
		before = server.roles()
		files.install(js=other)
		equal(upgrade(server), (0, KEPT))
		equal(replaced(server, before), ["front", "js"])
		s.stream()
	with installed(JS + '\nnatsd { write_cache_age: "1s" }') as (server, files):
		before = server.roles()
		files.install(js=other)
		status, output = upgrade(server)
		equal((status, replaced(server, before)), (1, []), output)
		contains(output, "option write_cache_age is set")


def install_release(prefix):
	"""As make install does."""
	for role in PROGRAMS:
		folder = prefix / ("sbin" if role == "supervisor" else "libexec/natsd")
		folder.mkdir(parents=True, exist_ok=True)
		shutil.copy(BUILD / f"natsd-{role}/natsd-{role}", folder)
	(prefix / "sbin/nats-server").symlink_to("natsd-supervisor")


def runs_from(server, prefix):
	"""The supervisor holds each program's executable."""
	held = set()
	for fd in Path(f"/proc/{server.pid}/fd").iterdir():
		with contextlib.suppress(FileNotFoundError):
			held.add(fd.readlink())
	return prefix / "libexec/natsd/natsd-js" in held


@test(server=False, natsd_only=True)
def follows_a_switched_link_or_says_that_it_did_not():
	with tempfile.TemporaryDirectory(dir=BUILD) as top:
		old, new, link = (Path(top, name).resolve() for name in ("1", "2", "current"))
		install_release(old)
		install_release(new)
		link.symlink_to(old)
		with Server(JS, binary=str(link / "sbin/nats-server")) as linked, \
		     Server(JS, binary=str(old / "sbin/nats-server")) as direct:
			link.unlink()
			link.symlink_to(new)
			equal(upgrade(linked), (0, OLD + "natsd-supervisor"))
			equal((runs_from(linked, old), runs_from(linked, new)), (False, True))
			direct.binary = linked.binary
			contains(upgrade(direct)[1], f"installation of {old}/sbin/natsd-supervisor, not from that of this command")
			link.unlink()
			linked.binary = str(new / "sbin/nats-server")
			linked.restart_role("js")
			true(runs_from(linked, new), "a broken link has undone the upgrade")
			linked.wait_log("no longer leads to")


main()
