"""The rows of `run replicated`: three servers of one kind.  CPU and memory are the sums of all three."""

import contextlib
import json
import os
import select
import signal
import socket
import statistics
import time

from jetstream import JetStream
from js_client import TIMEOUT_S, Client, stream
from js_server import jetstream_block
from server import BenchError, Load, Server, children_of

IDLE_STREAMS = 1000
IDLE_S = 5
RETRY_S = 0.02


def insist(client, subject, body="", wait=0.5):
	"""Repeats a request until it succeeds.  The client may get further replies to it."""
	end = time.monotonic() + TIMEOUT_S
	while time.monotonic() < end:
		client.send([(subject, body)])
		select.select([client.socket], [], [], wait)
		client.send([(client.inbox, "mark")], with_reply=False)
		for payload in list(iter(lambda: client.receive().payload, b"mark")):
			if payload and "error" not in (reply := json.loads(payload)):
				return reply
		time.sleep(RETRY_S)
	raise BenchError(f"no reply to {subject}")


@contextlib.contextmanager
def cluster(kind, durable=False, sync=None):
	"""The servers, with the leader of the R3 stream S first."""
	with contextlib.ExitStack() as stack:
		reserved = [stack.enter_context(socket.socket()) for _ in range(3)]
		for s in reserved:
			s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
			s.bind(("127.0.0.1", 0))
		addresses = [f"127.0.0.1:{s.getsockname()[1]}" for s in reserved]
		routes = json.dumps(["nats://" + address for address in addresses])
		servers = {f"n{i}": stack.enter_context(Server(kind, more=f"""server_name: n{i}
			{jetstream_block(durable, sync)}
			cluster {{ name: c, listen: "{address}", routes: {routes} }}\n""")) for i, address in enumerate(addresses)}
		with Client(servers["n0"].port) as client:
			leader = insist(client, *stream("S", "file", num_replicas=3))["cluster"]["leader"]
		for server in servers.values():
			server.pids = children_of(server.process.pid)
		yield [servers.pop(leader), *servers.values()]


def cpu_ns(servers):
	return sum(server.cpu_ns() for server in servers)


class Replicated(JetStream):
	def rows(self):
		return {"publish": self.pipelined, "durable": self.one_in_flight, "idle": self.idle, "failover": self.failover}

	def cluster_medians(self, sample, samples, durable=False):
		def once(kind):
			with cluster(kind, durable) as servers:
				return sample(servers)
		mid = {kind: {name: statistics.median(s[name] for s in found) for name in found[0]}
		       for kind, found in self.bench.in_turns(samples, once).items()}
		return mid["natsd"], mid.get("peer", {})

	def put(self, servers, *words):
		with Load(self.bench.load, servers[0], ["put", *words, *map(str, self.times)]) as load:
			before = cpu_ns(servers)
			got = load.go()
			return {**got, "cpu_ns": (cpu_ns(servers) - before) / got["ops"]}

	def pipelined(self):
		figures = self.cluster_medians(lambda servers: self.put(servers, "-F", "1000"), self.bench.samples)
		self.speed_rows("R3 publish, 1,000 in flight", figures, 1.5, 1 / 2)

	def one_in_flight(self):
		natsd, peer = self.cluster_medians(self.put, self.bench.samples, durable=True)
		self.ratio_row("R3 publish, one in flight, both durable, p50 us", natsd["p50_us"], peer.get("p50_us"), most=1)

	def idle(self):
		def sample(servers):
			with Client(servers[0].port) as client:
				client.ask_all((stream(f"N{i}", "file", num_replicas=3) for i in range(1, IDLE_STREAMS)), window=50)
			time.sleep(IDLE_S)
			before = cpu_ns(servers)
			time.sleep(IDLE_S)
			return {"CPU ms/s": (cpu_ns(servers) - before) / IDLE_S / 1e6,
			        "MiB": sum(server.pss_bytes() for server in servers) / 2**20}
		natsd, peer = self.cluster_medians(sample, self.slow_samples)
		for unit, most in ("CPU ms/s", 1 / 5), ("MiB", 1 / 2):
			self.ratio_row(f"{IDLE_STREAMS:,} idle R3 streams, {unit}", natsd[unit], peer.get(unit), most=most)

	def failover(self):
		def sample(servers):
			self.put(servers)
			with Client(servers[1].port) as client:
				begin = time.monotonic()
				os.killpg(servers[0].process.pid, signal.SIGKILL)
				servers[0].process.wait()
				insist(client, "S.a", wait=RETRY_S)
				return {"ms": (time.monotonic() - begin) * 1e3}
		natsd, peer = self.cluster_medians(sample, self.bench.samples)
		self.bench.need_row("publishing resumes after the leader's death, ms", "%.0f",
		                    {"natsd": natsd["ms"], "peer": peer.get("ms")}, 1500)
