#!/usr/bin/env python3
"""The supervisor and its children: how they come, what they may inherit, how they go."""

import functools
import json
import os
import re
import resource
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import tty
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))

from harness import (Failure, Skip, add, build_dir, children, equal, gone, main,
                   proc_stat, read_text, seconds, test, true, wait_until)
from harness.build import need_linux
from harness.web import Web
from harness.wire import HEADERS, QUIET, Client


def info(port):
	"""The first line that the server says."""
	with socket.create_connection(("127.0.0.1", port), timeout=seconds(10)) as s:
		return s.makefile("rb").readline()


@test(start=False, natsd_only=True)
def a_signal_from_before_the_event_loop_is_obeyed(server):
	"""The server inherits a SIGTERM that is blocked and pending, as one is that comes during its start."""
	command = server.command()
	server.command = lambda: ["env", "--block-signal=TERM", "sh", "-c", 'kill $$ && exec "$@"', "sh", *command]
	server.start(wait=False)
	server.wait_log('Trapped "terminated" signal')
	server.process.wait(seconds(30))


@test(natsd_only=True)
def started_again_at_once(server):
	"""After kill -9 the same port is free at once, and nobody of the old ones is left."""
	server.asked_port = server.port
	for _ in range(10):
		pids = list(children(server.pid))
		true(pids, "children")
		server.process.kill()
		server.process.wait()
		killed = time.monotonic()
		server.start()
		true(b"INFO " in info(server.port), "INFO")
		wait_until(lambda pids=pids: all(gone(p) for p in pids), "the end of the old children")
		true(time.monotonic() - killed < seconds(2), "started again after %g s" %
		     (time.monotonic() - killed))


@test(natsd_only=True, dev_roles=True)
def nothing_is_inherited(server):
	"""Environment empty but for the allocator's setting; descriptors: 0, 1, 2, control, log, and
	what came over the control socket."""
	for role, pid in server.roles().items():
		with open("/proc/%d/environ" % pid, "rb") as f:
			names = {e.split(b"=")[0] for e in f.read().split(b"\0") if e}
		true(names <= {b"MALLOC_ARENA_MAX"}, "%s: %s" % (role, names))


@test(start=False, natsd_only=True)
def descriptors_of_the_caller_stay_out(server):
	mark = os.path.join(server.dir, "mark")
	with open(mark, "w") as f:
		os.set_inheritable(f.fileno(), True)
		number = os.dup2(f.fileno(), 77, inheritable=True)
		with open(server.err_path, "ab") as err:
			server.process = subprocess.Popen(server.command(), stdin=subprocess.DEVNULL, stdout=err,
			                                  stderr=err, pass_fds=(number,))
		os.close(number)
	server.wait_ready()
	for pid in server.roles().values():
		for fd in os.listdir("/proc/%d/fd" % pid):
			try:
				true(os.readlink("/proc/%d/fd/%s" % (pid, fd)) != mark, "fd %s of %d" % (fd, pid))
			except FileNotFoundError:
				pass


@test(start=False, natsd_only=True)
def descriptors_are_raised(server):
	soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
	if hard < 512:
		raise Skip("a hard limit of %d" % hard)
	command = server.command()
	server.command = lambda: ["sh", "-c", 'ulimit -Sn 256; exec "$0" "$@"'] + command
	server.start()
	for pid in [server.pid] + list(server.roles().values()):
		for line in read_text("/proc/%d/limits" % pid).splitlines():
			if line.startswith("Max open files"):
				equal(line.split()[3], str(hard), "soft limit of %d" % pid)


@test(natsd_only=True)
def a_strange_death_is_told(server):
	old = server.role("front")
	os.kill(old, signal.SIGKILL)
	server.role("front", other_than=old)
	server.wait_log("natsd-front, life 1: killed by signal 9")
	server.wait_log("natsd-front is back, life 2")
	true(b"INFO " in info(server.port), "INFO")


@test(natsd_only=True, dev_roles=True)
def signals_to_everybody(server):
	"""A terminal and a service manager send them to the whole group: only the supervisor acts."""
	roles = server.roles()
	for sig in (signal.SIGHUP, signal.SIGUSR1, signal.SIGINT, signal.SIGTERM, signal.SIGUSR2):
		for pid in roles.values():
			os.kill(pid, sig)
	with Client(server, QUIET) as c:
		c.silent()
	equal(server.roles(), roles, "nobody died")
	for pid in (*roles.values(), server.pid):  # the supervisor last: it ends the others
		os.kill(pid, signal.SIGINT)
	equal(server.process.wait(seconds(10)), 0)
	true(": killed by" not in server.log(), "no death")


@test(natsd_only=True)
def the_port_stays_open_meanwhile(server):
	"""A connect while there is no front waits and is not refused (faults 56)."""
	for _ in range(5):
		old = server.role("front")
		os.kill(old, signal.SIGKILL)
		true(b"INFO " in info(server.port), "INFO")
		server.role("front", other_than=old)


class Manager:
	"""A service manager's socket."""

	def __init__(self, directory):
		self.path = os.path.join(directory, "notify")
		self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
		self.socket.bind(self.path)
		self.socket.settimeout(seconds(10))

	def expect(self, state):
		while True:
			try:
				text = self.socket.recv(4096).decode()
			except socket.timeout:
				raise Failure("%s was not said" % state)
			if state in text.split("\n"):
				return text


@test(start=False, natsd_only=True)
def the_service_manager_hears(server):
	manager = Manager(server.dir)
	server._env = dict(server._env, NOTIFY_SOCKET=manager.path, WATCHDOG_USEC="200000")
	server.start()
	manager.expect("READY=1")
	for _ in range(3):
		manager.expect("WATCHDOG=1")
	server.signal(signal.SIGHUP)
	true("MONOTONIC_USEC=" in manager.expect("RELOADING=1"), "the time of it")
	manager.expect("READY=1")
	server.signal(signal.SIGTERM)
	manager.expect("STOPPING=1")
	equal(server.process.wait(seconds(10)), 0)


def wrapped(server, *words):
	"""Starts the server behind words that make it another kind of process."""
	command = server.command()
	server.command = lambda: list(words) + command
	probe = subprocess.run(list(words) + ["true"], capture_output=True, text=True,
	                       timeout=seconds(20))
	if probe.returncode != 0:
		raise Skip("cannot %s: %s" % (words[0], probe.stderr.strip()))
	server.start(wait=False)


def wait_listening(server):
	server.wait_log("Server is ready", timeout=20)
	line = [x for x in server.log().splitlines() if "client connections on" in x][-1]
	return int(line.rsplit(":", 1)[1])


@test(start=False, natsd_only=True, args=("-D",))
def threads_follow_the_affinity(server):
	wrapped(server, "taskset", "-c", str(min(os.sched_getaffinity(0))))
	server.wait_log("Usable processors: 1\n")
	server.wait_log("Threads do not poll")
	wait_listening(server)


@test(start=False, natsd_only=True)
def missing_landlock_is_logged(server):
	need_linux("Landlock")
	wrapped(server, os.path.join(build_dir(), "tests/tools/without_landlock"))
	wait_listening(server)
	server.wait_log("[WRN] The sandbox is incomplete: this kernel offers no Landlock")


@test(start=False, natsd_only=True)
def as_pid_1(server):
	"""It buries strangers whose parents are gone, and stops when it is told."""
	orphan = '(sleep 0.2 & sleep 0.1 &) ; exec "$0" "$@"'
	flags = "-fp" if os.geteuid() == 0 else "-Urfp"
	wrapped(server, "unshare", flags, "--mount-proc", "--kill-child", "sh", "-c", orphan)
	port = wait_listening(server)
	true(b"INFO " in info(port), "INFO")
	first = [p for p in children(server.pid)]
	equal(len(first), 1, "the process in the namespace")

	def no_zombies():
		return not [p for p in os.listdir("/proc") if p.isdigit() and
		            (proc_stat(int(p)) or ["", ""])[1] == str(first[0]) and
		            proc_stat(int(p))[0] == "Z"]
	wait_until(lambda: "sleep" not in children(first[0]).values(), "the strangers to end")
	wait_until(no_zombies, "strangers to be buried")
	os.kill(first[0], signal.SIGTERM)
	equal(server.process.wait(seconds(20)), 0)
	true("Server Exiting.." in server.log(), server.log())


@test(start=False, natsd_only=True)
def on_a_read_only_root(server):
	flags = "-m" if os.geteuid() == 0 else "-Urm"
	setup = ('mount --make-rprivate / && mount --bind "%s" "%s" && '
	         'mount -o remount,bind,ro / && exec "$0" "$@"' % (server.dir, server.dir))
	wrapped(server, "unshare", flags, "sh", "-c", setup)
	port = wait_listening(server)
	true(b"INFO " in info(port), "INFO")
	equal(server.stop(), 0)


@test(start=False, natsd_only=True)
def as_any_single_uid(server):
	if os.geteuid() != 0:
		raise Skip("only root can become somebody else")
	if shutil.which("setpriv") is None:
		raise Skip("no setpriv")
	os.chown(server.dir, 54321, 54321)
	wrapped(server, "setpriv", "--reuid=54321", "--regid=54321", "--clear-groups")
	port = wait_listening(server)
	true(b"INFO " in info(port), "INFO")
	for pid in server.roles().values():
		uid = [x for x in read_text("/proc/%d/status" % pid).splitlines() if x.startswith("Uid:")]
		equal(uid[0].split()[1:], ["54321"] * 4, "user of %d" % pid)
	equal(server.stop(), 0)


@test(start=False, natsd_only=True, dev_roles=True, on_disk=True)
def in_a_container(server):
	"""All of it at once: process 1, a uid that nobody knows, a read-only root, 64 MiB of /dev/shm."""
	if os.geteuid() != 0 or shutil.which("setpriv") is None:
		raise Skip("needs root and setpriv")
	os.chown(server.dir, 54321, 54321)
	setup = ('mount --make-rprivate / && mount --bind "%s" "%s" && '
	         'mount -t tmpfs -o size=64m,mode=1777 tmpfs /dev/shm && mount -o remount,bind,ro / && '
	         'exec setpriv --reuid=54321 --regid=54321 --clear-groups --no-new-privs '
	         '--bounding-set=-all --inh-caps=-all "$0" "$@"' % (server.dir, server.dir))
	wrapped(server, "unshare", "-mpf", "--mount-proc", "--kill-child", "sh", "-c", setup)
	with Client(wait_listening(server), HEADERS) as c:
		c.sub("re")
		for role in ("JS", "RAFT"):
			c.pub("$SYS.REQ.DEV.ECHO." + role, "x", "re")
			true(b'"payload":"x"' in c.msg().payload, "an answer of natsd-" + role)
	os.kill(list(children(server.pid))[0], signal.SIGTERM)
	equal(server.process.wait(seconds(20)), 0)


CONTRIB = os.path.join(HERE, "..", "..", "..", "contrib")


def systemd(*command):
	"""What one of its tools complains about."""
	if shutil.which(command[0]) is None:
		raise Skip("no " + command[0])
	out = subprocess.run(command, capture_output=True, text=True, timeout=seconds(20))
	return out.stdout + out.stderr


@test(server=False, natsd_only=True)
def systemd_takes_its_files():
	"""Users and directories as the README makes them, and a service file that systemd understands."""
	if os.geteuid() != 0:
		raise Skip("not root")
	with tempfile.TemporaryDirectory() as root:
		os.mkdir(os.path.join(root, "etc"))
		equal([x for x in systemd("systemd-sysusers", "--root=" + root, os.path.join(CONTRIB, "natsd.sysusers"))
		       .splitlines() if "Creating" not in x], [], "complaints")
		users = {x.split(":")[0] for x in read_text(os.path.join(root, "etc", "passwd")).splitlines()}
		equal(users, {"_natsd", "_natsjs", "_natskeep", "_natslookup", "_natsraft"}, "users")
		equal(systemd("systemd-tmpfiles", "--root=" + root, "--create", os.path.join(CONTRIB, "natsd.tmpfiles")), "")
		for path in ("var/empty/natsd", "var/lib/natsd", "var/log/natsd", "run/natsd"):
			true(os.path.isdir(os.path.join(root, path)), path)
		unit = os.path.join(root, "natsd.service")
		with open(unit, "w") as f:
			f.write(read_text(os.path.join(CONTRIB, "natsd.service.in")).replace("@sbindir@/natsd-supervisor", "/bin/true")
			        .replace("@sbindir@/natsd-store", "/bin/true").replace("@sysconfdir@", "/etc"))
		said = systemd("systemd-analyze", "verify", "--man=no", unit)
		true("natsd.service:" not in said, said)
		said = systemd("systemd-analyze", "security", "--offline=true", unit)
		true(float(re.search(r"natsd.service: (\d+\.\d)", said).group(1)) <= 1.5, said)


def system_calls(names):
	"""With the members of systemd's groups in place of their names."""
	calls = {name for name in names if not name.startswith("@")}
	for group in set(names) - calls:
		calls |= system_calls(re.findall(r"^ +([@\w-]+)$", systemd("systemd-analyze", "syscall-filter", group), re.M))
	return calls


@test(server=False, natsd_only=True)
def its_unit_allows_the_system_calls_of_the_sandbox():
	allowed = set()
	for denies, names in re.findall(r"^SystemCallFilter=(~?)(.*)", read_text(os.path.join(CONTRIB, "natsd.service.in")), re.M):
		calls = system_calls(names.split())
		allowed = allowed - calls if denies else allowed | calls
	source = read_text(os.path.join(CONTRIB, "..", "common", "sandbox", "sandbox_calls.c"))
	needed = set(re.findall(r"CALL\((\w+)\),", source.partition("sandbox_calls_fatal")[0]))
	true("openat" in needed, "the lists are found")
	equal(sorted((needed & system_calls(["@known"])) - allowed), [])


@test(start=False, natsd_only=True, dev_roles=True)
def with_the_rights_of_its_unit(server):
	"""The service file takes capabilities away: what it leaves is enough for every program."""
	if os.geteuid() != 0 or shutil.which("setpriv") is None:
		raise Skip("needs root and setpriv")
	unit = read_text(os.path.join(CONTRIB, "separate-users.conf"))
	rights = re.search(r"^CapabilityBoundingSet=(.+)$", unit, re.M).group(1).split()
	left = ",".join(["-all"] + ["+" + r.removeprefix("CAP_").lower() for r in rights])
	wrapped(server, "setpriv", "--no-new-privs", "--inh-caps=-all", "--bounding-set=" + left)
	with Client(wait_listening(server), HEADERS) as c:
		c.sub("re")
		for role in ("JS", "RAFT"):
			c.pub("$SYS.REQ.DEV.ECHO." + role, "x", "re")
			true(b'"payload":"x"' in c.msg().payload, "an answer of natsd-" + role)
	equal(server.stop(), 0)


@test(start=False, natsd_only=True)
def as_root_of_one_user(server):
	"""A container with a single uid, mapped to root: there is nobody else to become."""
	need_linux("user namespaces")
	wrapped(server, "unshare", "-Ur")
	port = wait_listening(server)
	true(b"INFO " in info(port), "INFO")
	equal(server.stop(), 0)


@test(natsd_only=True)
def users_of_their_own(server):
	if os.geteuid() != 0:
		raise Skip("not root")
	status = read_text("/proc/%d/status" % server.role("front"))
	uid = [x for x in status.splitlines() if x.startswith("Uid:")][0].split()[1]
	true(uid != "0", "natsd-front is root")


def pipe_ends(_server):
	return os.pipe()


def socket_ends(_server):
	return tuple(s.detach() for s in socket.socketpair())


def terminal_ends(_server):
	master, slave = os.openpty()
	tty.setraw(slave)
	return master, slave


def named_pipe_ends(server):
	"""Nobody has opened it when the server starts."""
	os.mkfifo(server.log_path)
	return None, os.open("/dev/null", os.O_WRONLY)


def started_with(server, writer, path):
	command = server.command()
	i = command.index("-l")
	command[i:i + 2] = ["-l", path] if path else []
	server.process = subprocess.Popen(command + ["-V"], stdin=subprocess.DEVNULL, stdout=writer,
	                                  stderr=writer)
	os.close(writer)
	ports = json.loads(wait_until(lambda: read_text(server.ports_path), "the ports file", 20))
	server.port = int(ports["nats"][0].rsplit(":", 1)[1])
	return ports["monitoring"][0]


def dropped(monitor):
	with urllib.request.urlopen(monitor + "/varz?natsd=1", timeout=seconds(10)) as page:
		return json.load(page)["natsd"]["log_lines_dropped"]


def all_there(reader):
	"""What comes until nothing does for a while.  It may end within a line."""
	text = b""
	while select.select([reader], [], [], seconds(0.3))[0]:
		text += os.read(reader, 1 << 16)
	return text


def nobody_reads(server, ends, path=None):
	reader, writer = ends(server)
	monitor = started_with(server, writer, path and (path if path[0] == "/" else server.log_path))

	def flooded():
		with Client(server, QUIET) as c:
			c.sub("a")
			c.send(b"PUB a 6000\r\n" + b"x" * 6000 + b"\r\n")
			c.flush()
		return dropped(monitor) > 20
	wait_until(flooded, "dropped lines", 60)
	reader = reader or os.open(server.log_path, os.O_RDONLY | os.O_NONBLOCK)
	text = bytearray(all_there(reader))

	def loss_is_reported():
		Client(server, QUIET).silent()
		text.extend(all_there(reader))
		return re.search(rb"\d+ log lines could not be written", text)
	wait_until(loss_is_reported, "how many are missing")
	lines = text.decode().splitlines()
	for line in lines[:-1]:
		true(line.startswith("[%d] " % server.pid) or ": config has no" in line or
		     line.startswith("\x1b") or not line, "a line of its own: %r" % line[:100])
		true(line.count("[%d] " % server.pid) <= 1, "two lines in one: %r" % line[-300:])
	equal(server.stop(), 0)
	os.close(reader)


for name, how in (("pipe", (pipe_ends,)), ("socket", (socket_ends,)), ("terminal", (terminal_ends,)),
                  ("named_pipe", (named_pipe_ends, "log")), ("stderr_by_name", (pipe_ends, "/dev/stderr"))):
	add("nobody_reads_the_log_in_a_" + name, functools.partial(nobody_reads, ends=how[0], path=(how + (None,))[1]),
	    start=False, natsd_only=True, http=True)


def broken_copy(server, role, breaks):
	"""One of the programs is broken; what the server says before it gives up."""
	copy_programs(server)
	breaks(os.path.join(server.dir, "natsd-" + role, "natsd-" + role))
	server.start(wait=False)
	server.gives_up()
	return [line for line in server.log().splitlines() if "[FTL]" in line][-1]


def copy_programs(server):
	for name in ("supervisor", "front", "js", "raft"):
		program = "natsd-" + name
		os.makedirs(os.path.join(server.dir, program))
		shutil.copy(os.path.join(build_dir(), program, program), os.path.join(server.dir, program))
	server.binary = os.path.join(server.dir, "natsd-supervisor", "natsd-supervisor")


@test(start=False, natsd_only=True, dev_roles=True)
def an_upgrade_waits_for_the_next_start(server):
	"""Who dies after other programs were installed comes back as the one that fits those that still run."""
	copy_programs(server)
	server.start()
	for role, pid in server.roles().items():
		path = os.path.join(server.dir, "natsd-" + role, "natsd-" + role)
		os.unlink(path)
		with open(path, "w") as f:
			f.write("another version\n")
		os.chmod(path, 0o755)
		os.kill(pid, signal.SIGKILL)
		newer = server.role(role, other_than=pid)
		equal(read_text("/proc/%d/comm" % newer).strip(), "natsd-" + role, "its name")
	server.wait_log("is back, life 2", count=3)
	Client(server, QUIET).silent()


def cut(path):
	with open(path, "r+b") as f:
		f.truncate(4)


def unreadable(path):
	os.chmod(path, 0o600)


def without_interpreter(path):
	with open(path, "w") as f:
		f.write("#!/no/such/program\n")


def without_library(path):
	with open(path, "r+b") as f:
		text = f.read()
		f.seek(0)
		f.write(text.replace(b"libevent_core-", b"libevent_nope-"))


def why_not(server, role, breaks, why):
	last = broken_copy(server, role, breaks)
	true("natsd-" + role in last, last)
	# What a program says by itself is not taken into the log where a sanitizer reports.
	said = read_text(server.err_path) if os.environ.get("NATSD_SANITIZED") == "yes" else ""
	true(why in last + said, last)


for role, breaks, why in (("js", without_interpreter, "natsd-js: no such file or directory"),
                          ("front", unreadable, "permission denied"), ("front", cut, "exec format error"),
                          ("js", cut, "exec format error"), ("raft", without_library, "libevent_nope-")):
	add("tells_why_%s_does_not_start_%s" % (role, breaks.__name__),
	    functools.partial(why_not, role=role, breaks=breaks, why=why), start=False,
	    natsd_only=True, dev_roles=True)


@test(start=False, natsd_only=True, dev_roles=True)
def tells_that_memory_is_missing(server):
	if os.environ.get("NATSD_SANITIZED") == "yes":
		raise Skip("a sanitizer needs more addresses than there is memory")
	command = server.command()
	server.command = lambda: ["sh", "-c", 'ulimit -v 100000; exec "$0" "$@"'] + command
	server.start(wait=False)
	server.gives_up()
	true("cannot allocate memory" in server.log() + read_text(server.err_path), server.log())


@test(start=False, natsd_only=True)
def users_are_made_by_the_command_it_names(server):
	if os.geteuid() != 0 or shutil.which("useradd") is None:
		raise Skip("needs root and useradd")
	etc = os.path.join(server.dir, "etc")
	shutil.copytree("/etc", etc, symlinks=True)
	for name in ("passwd", "group", "shadow", "gshadow"):
		lines = [x for x in read_text(os.path.join(etc, name)).splitlines(True) if not x.startswith("_nats")]
		with open(os.path.join(etc, name), "w") as f:
			f.writelines(lines)
	script = """mount --make-rprivate / && mount --bind "%s" /etc || exit 77
		"$@" 2>said && exit 2
		sed -n 's/.*makes all of them: //p' said >command; cat said; test -s command || exit 3
		sh -e ./command && exec "$@" """ % etc
	command = server.command()
	server.command = lambda: ["unshare", "-m", "sh", "-c", script, "sh"] + command
	server.start(wait=False)
	true(b"INFO " in info(wait_listening(server)), "INFO")
	equal(server.stop(), 0)


@test(config="jetstream { store_dir: data }", workers=(1, 8), http=True, natsd_only=True)
def a_stop_waits_for_no_program_that_has_ended(server):
	"""A page has asked natsd-js, which ends without an answer.  The page would wait 2 s for it, and 1 s for the workers."""
	web = Web(server)
	server.signal_role("js", signal.SIGSTOP)
	web.socket.sendall(b"GET /varz HTTP/1.1\r\nHost: h\r\n\r\n")
	server.signal(signal.SIGTERM)
	server.wait_log("Initiating JetStream Shutdown")
	server.signal_role("js", signal.SIGKILL)
	began = time.monotonic()
	server.process.wait(seconds(30))
	took = time.monotonic() - began
	true(took < seconds(1.5), f"the stop took {took:.1f} s")


main()
