"""The servers of a plan of filled_volumes.py, their volumes, and the other program that fills those."""

import contextlib
import os
import re
import shutil
import threading
from pathlib import Path

from filled_plan import MIB
from harness import Server, Skip, about, true, wait_until
from harness.cluster import Cluster
from harness.jetstream import JetStream, settings
from harness.server import TMPFS
from harness.storage import crash
from harness.volumes import fill_folder, volume
from harness.web import metrics

UNUSABLE_BYTES = MIB  # ext4 and XFS report some blocks as free that nobody can have.
EVICTED = re.compile(r"^(natsd_\w*evicted_messages_total)(\{.*\})? (\S+)$", re.MULTILINE)
CHANGING_LABEL = re.compile(r'is_\w+="\w*"|\w*leader="\w*"')


def accounts(plan):
	return f"""accounts {{
		A {{ users: [{{user: A, pass: A}}], jetstream: on }}
		B {{ users: [{{user: B, pass: B}}], jetstream: on }}
		LIMITED {{ users: [{{user: LIMITED, pass: LIMITED}}], jetstream: {{max_file: {plan.account_limit * plan.replicas}}} }}
		SYS {{ users: [{{user: SYS, pass: SYS}}] }}
	}}
	system_account: SYS\n"""


class Disk:
	"""A volume on which an ordinary user has `room` bytes.  Ballast takes the rest of a larger file system."""

	def __init__(self, stack, server, plan, room):
		kind = plan.file_system
		options = ("-b", "4096", "-N", "2048", "-J", "size=4", "-m", str(plan.root_percent)) if kind == "ext4" else ()
		mib = room // MIB if kind == "tmpfs" else room // MIB * 11 // 10 + (8 if kind == "ext4" else 100)
		self.folder = stack.enter_context(volume(Path(server.dir, "data"), mib, kind, options, TMPFS))
		sizes = os.statvfs(self.folder)
		self.root_reserve = (sizes.f_bfree - sizes.f_bavail) * sizes.f_frsize
		if self.free > room:
			with open(self.folder / "ballast", "wb") as ballast:
				os.posix_fallocate(ballast.fileno(), 0, self.free - room)

	@property
	def free(self):
		"""For an ordinary user."""
		return shutil.disk_usage(self.folder).free

	@property
	def free_for_root(self):
		sizes = os.statvfs(self.folder)
		return sizes.f_bfree * sizes.f_frsize

	@property
	def debt(self):
		"""What must be freed before an ordinary user gets anything."""
		return max(0, self.root_reserve - self.free_for_root)

	def keep_full(self, stop):
		left = 0
		while not stop.wait(0.003):
			if self.free_for_root != left:
				fill_folder(self.folder)
				left = min(self.free_for_root, UNUSABLE_BYTES)

	def __str__(self):
		used = {}
		for parent, _, names in os.walk(self.folder):
			for name in names:
				with contextlib.suppress(FileNotFoundError):
					path = Path(parent, name)
					kind = re.sub(r"[0-9a-f]*\d[0-9a-f]*", "N", str(path.relative_to(self.folder)))
					used[kind] = used.get(kind, 0) + path.stat().st_blocks // 2
		return f"{self.free >> 10} KiB free, {self.debt >> 10} owed to root; " + ", ".join(
			f"{kind} {kib}" for kind, kib in sorted(used.items()) if kib)


class MountedCluster(Cluster):
	def __init__(self, site):
		super().__init__()
		self.site, self.accounts = site, accounts(site.plan)

	def create(self):
		super().create()
		self.site.mount(self, self.servers)


class Site(contextlib.ExitStack):
	"""One server or a cluster.  `filling` has the disks that are meant to fill; the others are much larger."""

	def __init__(self, plan):
		super().__init__()
		self.plan, self.cluster, self.servers, self.disks, self.filling = plan, None, [], [], []
		self.clients, self.counters, self.lives = {}, {}, {}
		self.taking = self.enter_context(contextlib.ExitStack())
		self.has_filler = self.had_filler = False

	def open(self):
		plan = self.plan
		if plan.replicas > 1:
			self.cluster = self.enter_context(MountedCluster(self))
		else:
			threads = f"natsd {{ js_threads: {plan.js_threads}, js_parallel_work: 0 }}"
			text = settings("max_file_store: 10G", accounts(plan) + threads)
			server = self.enter_context(Server(text, plan.workers, http=True, start=False))
			self.mount(self, [server])
			server.start()
		self.callback(self.close_clients)
		self.callback(self.stop_filler)
		self.entry = plan.chance.choice(self.servers)
		if plan.root_percent and Path(f"/proc/{self.entry.role('js')}/status").read_text().count("\nUid:\t0\t"):
			raise Skip("natsd-js runs as root, and could use the blocks that are reserved for root")

	def mount(self, stack, servers):
		plan, self.servers = self.plan, servers
		self.disks = [Disk(stack, server, plan, plan.room * (1 if n < plan.filling else 4)) for n, server in enumerate(servers)]
		self.filling = self.disks[:plan.filling]

	def js(self, account):
		if account not in self.clients:
			self.clients[account] = self.cluster.connect(self.entry, account) if self.cluster else JetStream(self.entry, account)
		return self.clients[account]

	def close_clients(self):
		while self.clients:
			self.clients.popitem()[1].close()
		if self.cluster:
			self.cluster.close_sessions()

	@property
	def least_free(self):
		return min(disk.free for disk in self.disks)

	def expect_elections(self):
		"""A leader whose disk is full gives way."""
		for server in self.servers[:self.plan.filling]:
			server.disturb()

	# ---- the other program ----

	def start_filler(self, continuous):
		self.has_filler, self.had_filler, stop = True, True, threading.Event()
		for disk in self.filling:
			fill_folder(disk.folder)
			if continuous:
				thread = threading.Thread(target=disk.keep_full, args=(stop,))
				thread.start()
				self.taking.callback(thread.join)
		self.taking.callback(stop.set)

	def stop_filler(self):
		"""Its file stays."""
		self.taking.close()

	def remove_filler(self):
		self.has_filler = False
		for disk in self.filling:
			(disk.folder / "filler").unlink(missing_ok=True)

	# ---- restarts ----

	def restart(self, how, servers):
		self.count_evictions()
		self.close_clients()
		for server in servers:
			self.lives[server] = self.lives.get(server, 0) + 1
			server.disturb()
			if how == "restart-js":
				with about("rule 4"):
					server.restart_role("js")
			elif how == "stop":
				server.finish()
			else:
				crash(server)
		if how != "restart-js" and self.cluster:
			self.cluster.start(*servers)
		elif how != "restart-js":
			servers[0].start()
		wait_until(self.serves, f"rule 2: JetStream is back after {how}", 20, slowing_to=0.1)

	def serves(self):
		complaints = [line for server in self.servers for line in server.complaints()]
		true(not complaints, f"rule 4: a program has died: {complaints}")
		reply = self.js("A").request("$JS.API.STREAM.INFO.PROBE")
		return not reply.status and "error" not in reply.json

	def count_evictions(self):
		"""The sum over all servers and lives.  A restart or a stream's deletion ends a sample, so they call this first."""
		for server in self.servers:
			for name, labels, value in EVICTED.findall(metrics(server)):
				self.counters[server, self.lives.get(server, 0), name, CHANGING_LABEL.sub("", labels)] = int(float(value))
		return sum(self.counters.values())
