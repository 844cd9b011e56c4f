"""A server under test, in a temporary directory of its own.

Its program is $NATSD_SERVER, which may be a nats-server, else natsd-supervisor of the build tree $NATSD_BUILD.
"""

import glob
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from harness.checks import Failure, Skip, Timeout, equal, seconds
from harness.deaths import Deaths, Excuse, watched
from harness.evidence import evidence
from harness.processes import children, gone, kill_quietly, read_text, tree
from harness.waiting import wait_until

SOURCE = pathlib.Path(__file__).resolve().parents[2]
TMPFS, TMPFS_ROOM = "/dev/shm", 3 << 30


def build_dir():
	return os.environ.get("NATSD_BUILD") or str(SOURCE / "build/release")


def server_binary():
	return os.path.abspath(os.environ.get("NATSD_SERVER") or
	                       os.path.join(build_dir(), "natsd-supervisor", "natsd-supervisor"))


def tmpfs():
	"""A folder where no sync waits for the other tests, or None."""
	return TMPFS if os.access(TMPFS, os.W_OK) and shutil.disk_usage(TMPFS).free >= TMPFS_ROOM else None


def place_for_servers():
	"""None is the usual folder, for the tests of storage and the long form."""
	about_disks = pathlib.Path(sys.argv[0]).resolve().parent.name == "storage" or os.environ.get("NATSD_LONG")
	return None if about_disks else tmpfs()


_peers = {}


def is_peer(binary=None):
	"""nats-server, not natsd: its -v does not name natsd."""
	binary = binary or server_binary()
	if binary not in _peers:
		out = subprocess.run([binary, "-v"], capture_output=True, text=True, timeout=seconds(20))
		_peers[binary] = "natsd" not in out.stdout + out.stderr
	return _peers[binary]


class Server:
	"""One running server on 127.0.0.1 with a free port, in a temporary directory of its own.

	config	text put into its configuration file
	workers	front_threads of natsd; None leaves the default
	args	more of the command line
	env	more of the environment
	dev_roles	natsd-js and natsd-raft run too (natsd only)
	port	-1 picks a free one
	on_disk	its directory is not in /dev/shm
	"""

	def __init__(self, config="", workers=None, args=(), env=None, dev_roles=False, port=-1,
	             http=False, binary=None, start=True, on_disk=False):
		self.binary = binary or server_binary()
		self.peer = is_peer(self.binary)
		self.workers = None if self.peer or workers is None else int(os.environ.get("NATSD_ALL_WORKERS") or workers)
		self.dir = tempfile.mkdtemp(prefix="natsd-test-", dir=None if on_disk else place_for_servers())
		os.chmod(self.dir, 0o755)
		self.log_path = os.path.join(self.dir, "log")
		self.err_path = os.path.join(self.dir, "stderr")
		self.conf_path = os.path.join(self.dir, "natsd.conf")
		self.asked_port = port
		self.port = None
		self.http = None
		self.process = None
		self.deaths = Deaths()
		self.leaks_at_exit = False  # a role outside its sandbox: it ends without freeing all
		self._http = http
		self._args = list(args)
		self._env = dict(os.environ, **(env or {}))
		if dev_roles and not self.peer:
			self._args.append("--dev-roles")
		self.configure(config)
		watched.add(self)
		if start:
			try:
				self.start()
			except BaseException:
				self._remove()
				raise

	def configure(self, config):
		"""A block of natsd's own takes the number of workers in, since earlier releases merge no blocks.  Few
		workers share a thread when they like; of many each has its own."""
		if self.workers is not None:
			own = "front_threads: %d, gather: %s" % (self.workers, "true" if self.workers < 8 else "false")
			if os.environ.get("NATSD_JS_THREADS") and "js_threads" not in config:
				own += ", js_parallel_work: 0, js_threads: " + os.environ["NATSD_JS_THREADS"]
			if os.environ.get("NATSD_SLICE_STEPS") and "js_slice_steps" not in config:
				own += ", js_slice_steps: " + os.environ["NATSD_SLICE_STEPS"]
			if "natsd {" in config:
				config = config.replace("natsd {", "natsd { %s," % own, 1)
			else:
				config += "\nnatsd { %s }\n" % own
		with open(self.conf_path, "w") as f:
			f.write(config)

	def command(self):
		command = [self.binary, "-a", "127.0.0.1", "-p", str(self.asked_port), "-c",
		           self.conf_path, "-l", self.log_path, "--ports_file_dir", self.dir]
		if self._http:
			command += ["-m", "-1"]
		return command + self._args

	def start(self, wait=True):
		if self.process is not None:
			self.deaths.end_run(*self._evidence())
		with open(self.err_path, "ab") as err:
			self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=err,
			                                stderr=err, cwd=self.dir, env=self._env)
		if wait:
			self.wait_ready()

	@property
	def pid(self):
		return self.process.pid

	@property
	def ports_path(self):
		name = "%s_%d.ports" % (os.path.basename(self.binary), self.pid)
		return os.path.join(self.dir, name)

	def wait_ready(self):
		def ready():
			if self.process.poll() is not None:
				raise Failure("the server ended with %d before it was ready\n%s" %
				              (self.process.returncode, self.report()))
			if not os.path.exists(self.ports_path):
				return None  # asked first: what is read after that must be whole
			text = read_text(self.ports_path)
			if self.peer and not text.endswith("}"):
				return None  # nats-server's file may be seen half written; natsd's may not
			return json.loads(text)
		ports = wait_until(ready, "ports file", 30, slowing_to=0.02)
		self.port = int(ports["nats"][0].rsplit(":", 1)[1])
		if "monitoring" in ports:
			self.http = int(ports["monitoring"][0].rsplit(":", 1)[1])
		line = re.compile(rf"\[{self.pid}\] .*Server is ready")  # the log may have an earlier run's, with other ports
		wait_until(lambda: line.search(self.log()), "this run's log line 'Server is ready'", 10, slowing_to=0.02)

	@property
	def url(self):
		return "nats://127.0.0.1:%d" % self.port

	def log(self):
		return read_text(self.log_path)

	def settled_log(self):
		"""The log with all that was logged before this call, for a check that counts lines or excludes one.

		A reopening is logged behind the lines that the supervisor has.  A second one follows those that it
		was still to read from its children."""
		for _ in range(2):
			if self.process.poll() is None:
				count = self.log().count("File log re-opened")
				self.process.send_signal(signal.SIGUSR1)
				self.wait_log("File log re-opened", count=count + 1)
		return self.log()

	def wait_log(self, text, timeout=10, count=1):
		return wait_until(lambda: self.log().count(text) >= count,
		                  "log line %r, %d times" % (text, count), timeout, slowing_to=0.02)

	def roles(self):
		"""{"front": pid, ...} of the children that live now."""
		return {name.rsplit("-", 1)[1]: pid for pid, name in children(self.pid).items()
		        if name.startswith("natsd-")}

	def role(self, name, other_than=None, timeout=10):
		"""The pid of that child; waits for one that is not `other_than`."""
		def living():
			pid = self.roles().get(name)
			return pid if pid != other_than else None
		return wait_until(living, "a life of natsd-%s" % name, timeout)

	def disturb(self):
		"""A test is about to cause a fault.  A node of a cluster takes note; see harness.cluster."""

	def signal_role(self, name, sig):
		os.kill(pid := self.role(name), sig)
		return pid

	def restart_role(self, name):
		"""--signal restart-js or restart-raft, which must succeed."""
		pid = self.role(name)
		done = subprocess.run([self.binary, "--signal", f"restart-{name}={self.pid}"], capture_output=True, text=True,
		                      check=False, timeout=seconds(60))
		equal((done.returncode, done.stderr), (0, ""), f"restart-{name}")
		self.role(name, other_than=pid)

	def signal(self, sig):
		self.process.send_signal(sig)

	def stop(self, timeout=20):
		"""SIGTERM; the exit code."""
		if self.process.poll() is None:
			self.process.send_signal(signal.SIGTERM)
		try:
			return self.process.wait(seconds(timeout))
		except subprocess.TimeoutExpired:
			raise Timeout("SIGTERM did not end the server in %g s" % seconds(timeout))

	def kill(self):
		if self.process is not None and self.process.poll() is None:
			self.process.kill()
			self.process.wait()

	def may_die(self, role, cause, times=1):
		"""Declares deaths that no SIGKILL of the case explains; harness.deaths lists the causes."""
		self.deaths.declared.append(Excuse(role, cause, times))

	def gives_up(self, timeout=20):
		"""Waits until the server ends by itself, which it must do with status 1."""
		equal(self.process.wait(seconds(timeout)), 1, "exit status")
		self.deaths.gave_up()

	def _outputs(self):
		paths = [*sorted(glob.glob(self.log_path + "*")), self.err_path]  # with rotated logs
		return [path for path in paths if os.path.isfile(path)]  # no named pipe

	def own_files(self):
		"""Its logs and its configuration."""
		return [*self._outputs(), *filter(os.path.isfile, [self.conf_path])]

	def _evidence(self):
		lines = [line for path in self._outputs() for line in read_text(path).splitlines()]
		return lines, self.process and self.process.poll(), self.leaks_at_exit

	def complaints(self):
		"""What no run may leave behind: sanitizer reports, and deaths without an excuse."""
		return self.deaths.complaints(*self._evidence())

	def report(self):
		out = []
		for name, path in (("log", self.log_path), ("stderr", self.err_path)):
			lines = read_text(path).splitlines()[-60:]
			out += ["---- %s" % name] + lines
		return "\n".join(out)

	def _remove(self):
		"""Kills what is left, and removes the folder.  Returns the complaints."""
		if self.process is not None:
			pids = tree(self.pid) if self.process.poll() is None else []
			self.kill()
			for pid in pids[1:]:
				kill_quietly(pid)
		watched.discard(self)
		found = self.complaints()
		evidence.copy(self)
		if os.environ.get("NATSD_KEEP"):
			print("# kept: %s" % self.dir)
		else:
			shutil.rmtree(self.dir, ignore_errors=True)
		return found

	def cleanup(self):
		"""An abrupt end, for a server outside a `with`.  It is judged all the same."""
		_complain(self._remove())

	def finish(self):
		"""A clean end: no process is left, and there are no complaints, also if the server was down already."""
		if self.process is not None and self.process.poll() is None:
			pids = list(children(self.pid))
			self.stop()
			wait_until(lambda: all(gone(p) for p in pids), "children to end with the supervisor", 5)
		_complain(self.complaints())

	def __enter__(self):
		return self

	def __exit__(self, kind, value, tb):
		"""A complaint outranks a skip, and a time-out, which might be repeated."""
		try:
			if kind is None or issubclass(kind, Skip):
				self.finish()
			else:
				print(self.report(), flush=True)
		finally:
			_complain(self._remove(), "" if kind is None else "%s\nand " % value)


def _complain(found, prefix=""):
	if found:
		raise Failure(prefix + "the server complained:\n" + "\n".join(found))
