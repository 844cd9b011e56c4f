"""A server with JetStream under measurement."""

import json
import time
from pathlib import Path

from js_client import API, TIMEOUT_S, Client
from server import BenchError, Load, Server, children_of

POLL_S = 0.0005


def jetstream_block(durable, sync):
	"""By default only natsd syncs before it acknowledges; `durable` makes both do so, and `sync` is a sync_interval."""
	sync = "always" if durable else sync
	interval = f', sync_interval: "{sync}"' if sync else ""
	return f"jetstream {{ store_dir: store{interval} }}\n"


class JetStreamServer(Server):
	"""Has a connected `client`."""

	def __init__(self, kind, load_program, durable=False, sync=None):
		super().__init__(kind, more=jetstream_block(durable, sync))
		self.load_program = load_program
		self.client = None

	def __enter__(self):
		super().__enter__()
		try:
			self._connect()
			self._await(f"{API}.INFO")
		except BaseException:
			self.__exit__()
			raise
		self.pids = children_of(self.process.pid)
		return self

	def __exit__(self, *_):
		if self.client:
			self.client.__exit__()
		super().__exit__()

	def _attempts(self, what):
		end = time.monotonic() + TIMEOUT_S
		while self.process.poll() is None and time.monotonic() < end:
			yield
			time.sleep(POLL_S)
		raise BenchError(f"{self.kind.name}: waited in vain for {what}:\n{self.log_text()}")

	def _connect(self):
		"""Returns when core NATS has delivered a message."""
		for _ in self._attempts("the client port"):
			try:
				self.client = Client(self.port)
			except ConnectionRefusedError:
				continue
			self.client.ask(self.client.inbox)
			return

	def _await(self, subject):
		"""Repeats an API request until it succeeds."""
		for _ in self._attempts(subject):
			self.client.send([(subject, "")])
			payload = self.client.receive().payload
			if payload and "error" not in (reply := json.loads(payload)):
				return reply
		return None

	def load(self, *words):
		return Load(self.load_program, self, [str(word) for word in words])

	def measure(self, *words):
		"""The figures of one run of the load generator, and the server's CPU per operation."""
		with self.load(*words) as load:
			before = self.cpu_ns()
			got = load.go()
			return {**got, "cpu_ns": (self.cpu_ns() - before) / got["ops"]}

	def fill(self, messages, keys=1):
		self.measure("put", "-F", 1000, "-n", messages, "-k", keys)

	def js_pid(self):
		for _ in self._attempts("natsd-js"):
			for pid in children_of(self.process.pid):
				if b"natsd-js" in Path(f"/proc/{pid}/cmdline").read_bytes():
					return pid
		return None

	def restart(self, stream, messages, crash=False):
		"""Starts the server again; ms until core NATS answers, and until the stream reports its messages."""
		self.client.__exit__()
		if crash:
			self.kill()
		else:
			self.stop()
		begin = self.start_again()
		self._connect()
		core = time.monotonic()
		found = self._await(f"{API}.STREAM.INFO.{stream}")["state"]["messages"]
		times = {"core NATS": (core - begin) * 1e3, "JetStream": (time.monotonic() - begin) * 1e3}
		if found != messages:
			raise BenchError(f"{self.kind.name}: {found} of {messages} messages after a restart")
		self.pids = children_of(self.process.pid)
		return times
