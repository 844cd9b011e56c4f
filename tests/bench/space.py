"""Real bytes on disk and in memory, and the cost of expiry.  Each row is measured once."""

import contextlib
import json
import os
import random
import time
from pathlib import Path

from js_client import API, Client, stream
from replicated import cluster, insist
from server import Server

MIB = 2**20
VALUE = "v" * 20000


def disk_mib(server):
	total = 0
	for parent, _, names in os.walk(Path(server.folder, "store")):
		for name in names:
			with contextlib.suppress(FileNotFoundError):
				total += os.stat(Path(parent, name)).st_blocks * 512
	return total / MIB


@contextlib.contextmanager
def single(kind, more=""):
	with Server(kind, more=f"jetstream {{ store_dir: store\n{more} }}\n") as server:
		with Client(server.port) as client:
			insist(client, f"{API}.INFO")
		with Client(server.port) as client:
			yield server, client


def state(client):
	return json.loads(client.ask(f"{API}.STREAM.INFO.S"))["state"]


def overwrite(client, rounds, measure):
	"""Ten hot keys among cold ones, at full speed.  The most MiB beyond twice the live bytes."""
	most = 0
	for number in range(rounds):
		client.send([(f"S.hot{n % 10}", VALUE) for n in range(100)], with_reply=False)
		client.ask(f"S.cold{number}", "stays")
		most = max(most, measure() - 2 * state(client)["bytes"] / MIB)
	return most


def row(bench, name, measure, most=None):
	"""Without `most`, natsd must not need more than its peer."""
	found = {kind: values[0] for kind, values in bench.in_turns(1, measure).items()}
	natsd, peer = found["natsd"], found.get("peer")
	limit = peer if most is None else most
	bench.table.row(name, "%.1f", natsd, peer, "ratio<=1.00" if most is None else f"<={most}",
	                None if limit is None else natsd <= limit)


def files(bench):
	def measure(kind):
		with single(kind) as (server, client):
			client.ask(*stream("S", "file", max_msgs_per_subject=1))
			return overwrite(client, 100 * bench.samples, lambda: disk_mib(server))
	row(bench, "overwritten keys, peak MiB on disk beyond twice the live bytes", measure, 400)


def memory(bench):
	"""natsd's memory streams have an object of their own; the last row has all memory, rings included."""
	def measure(kind, limit, whole):
		with single(kind, f"max_memory_store: {limit}MB") as (server, client):
			client.ask(*stream("S", "memory", max_msgs_per_subject=1))
			read = server.pss_bytes if whole or not kind.natsd else server.memory_stream_bytes
			before = read()
			return overwrite(client, 50 * bench.samples, lambda: (read() - before) / MIB)
	for limit in 16, 1024:
		row(bench, f"the same in memory, max_memory_store {limit} MiB",
		    lambda kind, limit=limit: measure(kind, limit, False), min(limit // 4, 32))
	row(bench, "the same, growth of all the server's memory", lambda kind: measure(kind, 1024, True), 32)


def idle(bench):
	def measure(kind):
		with single(kind) as (server, client):
			client.ask(*stream("S", "file"))
			client.ask("S.a", "one")
			time.sleep(12)  # the reserve is made after ten seconds
			return disk_mib(server)
	row(bench, "an idle server with one small stream, MiB on disk", measure, 8)


def replicated(bench):
	def measure(kind):
		with cluster(kind) as servers, Client(servers[0].port) as client:
			for number in range(20):
				client.ask(*stream(f"R{number}", "file", num_replicas=3, max_msgs=10))
				client.ask_all([(f"R{number}.a", VALUE)] * 300, window=50)
			at_once = sum(map(disk_mib, servers))
			time.sleep(30)
			bench.table.note(f"{kind.name}: {sum(map(disk_mib, servers)):.0f} MiB half a minute later")
			return at_once
	# nats-server has been measured at 457 MiB for this, and at far less.
	row(bench, "20 R3 streams of 10 messages after 6 MB each, MiB on three disks", measure, 457)


def expiry(bench):
	def measure(kind):
		with single(kind) as (server, client):
			dice = random.Random(1)
			client.ask(*stream("S", "file", allow_msg_ttl=True))
			for number in range(200000):
				client.send_with_header(f"S.{number}", f"Nats-TTL: {dice.randint(1, 4000)}s", "x" * 200, "")
				if number % 1000 == 999:
					client.ask("S.mark")
			time.sleep(15)
			messages, before = state(client)["messages"], server.cpu_ns()
			time.sleep(30)
			spent = server.cpu_ns() - before
			return spent / 1e3 / (messages - state(client)["messages"])
	row(bench, "one expiry among 200,000 TTLs, CPU us", measure)


ROWS = {"files": files, "memory": memory, "idle": idle, "replicated": replicated, "expiry": expiry}
