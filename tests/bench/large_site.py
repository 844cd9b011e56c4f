"""The one or three servers of `run large`, with JetStream for the accounts A (the default) and B."""

import contextlib
import http.client
import json
import os
import re
import socket
import subprocess
import time
from pathlib import Path

from js_client import TIMEOUT_S, Client
from server import BenchError, Server, children_of

ACCOUNTS = """accounts {
	A { jetstream: enabled, users: [{ user: a, password: a }] }
	B { jetstream: enabled, users: [{ user: b, password: b }] }
}
no_auth_user: a
"""
FAILURES = (BenchError, OSError, http.client.HTTPException, subprocess.TimeoutExpired)
POLL_S = 0.1
DEATH = re.compile(r"\[ERR\] natsd-\w+, life \d+:")


def until(what, condition, *args):
	end = time.monotonic() + 2 * TIMEOUT_S
	while time.monotonic() < end:
		with contextlib.suppress(ConnectionError):
			if condition(*args):
				return
		time.sleep(POLL_S)
	raise BenchError(f"waited in vain for {what}")


class Node(Server):
	def __init__(self, kind, http_port, more):
		super().__init__(kind, more=f'{ACCOUNTS}http: "127.0.0.1:{http_port}"\njetstream {{ store_dir: store }}\n{more}')
		self.http_port = http_port
		self.earlier_restarts = 0  # before the last kill

	def get(self, path):
		"""The status and body of a monitoring page."""
		with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.http_port, TIMEOUT_S)) as connection:
			connection.request("GET", path)
			response = connection.getresponse()
			return response.status, response.read()

	def is_healthy(self):
		if self.process.poll() is not None:
			raise BenchError(f"the server has exited: {self.log_text()[-250:]}")
		return self.get("/healthz")[0] == 200

	def metric(self, name):
		"""All samples of one of natsd's metrics; none if the server does not answer."""
		if self.kind.natsd:
			with contextlib.suppress(*FAILURES):
				text = self.get("/metrics?jsz=server")[1].decode()
				return [float(value) for value in re.findall(rf"(?m)^{name}(?:{{.*}})? (\S+)$", text)]
		return []

	def restarts(self):
		"""Deaths of the server or of one of its programs that the benchmark did not cause."""
		counted = self.earlier_restarts + int(sum(self.metric("natsd_role_restarts_total")))
		return max(counted, len(DEATH.findall(self.log_text()))) + (self.process.poll() is not None)

	def restart_js(self):
		done = subprocess.run([self.kind.program, "--signal", f"restart-js={self.process.pid}"],
		                      capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
		self.pids = children_of(self.process.pid)
		if done.returncode != 0:
			raise BenchError(done.stderr)

	def cpu_ns(self):
		"""Includes programs that have ended, to the clock tick."""
		for _ in range(3):
			with contextlib.suppress(OSError):
				stat = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(") ", 1)[1].split()
				return super().cpu_ns() + (int(stat[13]) + int(stat[14])) * 10**9 // os.sysconf("SC_CLK_TCK")
			self.pids = children_of(self.process.pid)
		return 0


class Site(contextlib.ExitStack):
	"""with Site(kind, count) as site: running servers.  Clients connect to the first of site.nodes."""

	def __init__(self, kind, count):
		super().__init__()
		self.kind = kind
		self.count = count
		self.nodes = []
		self.killed_cpu_ns = 0

	def __enter__(self):
		with contextlib.ExitStack() as on_failure:
			on_failure.push(self)
			addresses = [f"127.0.0.1:{self._reserve_port()}" for _ in range(self.count)]
			routes = json.dumps(["nats://" + address for address in addresses])
			for i, address in enumerate(addresses):
				more = f"server_name: n{i}\n"
				if self.count > 1:
					more += f'cluster {{ name: c, listen: "{address}", routes: {routes} }}\n'
				self.nodes.append(self.enter_context(Node(self.kind, self._reserve_port(), more)))
			self._await_health()
			on_failure.pop_all()
		return self

	def _reserve_port(self):
		holder = self.enter_context(socket.socket())
		holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
		holder.bind(("127.0.0.1", 0))
		return holder.getsockname()[1]

	def _await_health(self):
		for node in self.nodes:
			until("/healthz", node.is_healthy)
		self.find_processes()

	def find_processes(self):
		for node in self.nodes:
			node.pids = children_of(node.process.pid)

	def prefer(self, server_name):
		self.nodes.sort(key=lambda node: f"server_name: {server_name}\n" not in node.more)

	def client(self, user=None):
		return Client(self.nodes[0].port, user)

	def kill_and_start(self):
		self.killed_cpu_ns = self.lifetime_cpu_ns()
		for node in self.nodes:
			node.earlier_restarts = node.restarts()
		for node in self.nodes:
			node.kill()
		for node in self.nodes:
			node.start_again()
		self._await_health()

	def cpu_ns(self):
		"""Since the last start."""
		return sum(node.cpu_ns() for node in self.nodes)

	def lifetime_cpu_ns(self):
		self.find_processes()
		return self.killed_cpu_ns + self.cpu_ns()

	def restarts(self):
		return sum(node.restarts() for node in self.nodes)

	def longest_turn_ms(self):
		"""Of the natsd-js processes that run now; None if they do not report it."""
		return max((seconds * 1e3 for node in self.nodes for seconds in node.metric("natsd_jetstream_turn_cpu_max_seconds")),
		           default=None)
