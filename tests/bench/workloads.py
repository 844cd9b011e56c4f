"""The rows of `tests/bench/run workloads`: file streams as applications use them.

Each workload is measured in up to three comparisons (--compare):

	default   natsd syncs before it acknowledges; nats-server has its default, and does not
	synced    both sync
	unsynced  neither syncs (natsd's Raft log always does)

Every sample has new servers.  In a cluster the client connects to the leader in the first sample, and to
each follower in the next two.  CPU and context switches are those of all processes of all servers.

The floor of a publish row is a bare loop that writes as many payloads as are in flight and syncs them, once
for each replica.  With few small messages in flight, each round also takes one core round trip: that many requests
through natsd to a responder, and their replies.
The device's bytes include those of other programs, so they need a quiet machine.

The busy rows alternate key-value puts and stream infos, one in flight, beside eight busy loops.
"""

import contextlib
import os
import statistics
import tempfile
import time
from collections import namedtuple
from functools import partial
from pathlib import Path

from jetstream import JetStream
from js_client import API, Client, consumer, key, stream
from js_server import JetStreamServer
from large import BUSY_LOOPS, busy_loops
from replicated import cluster, cpu_ns, insist
from server import Load, Server

# The default comparison needs `rate` and `cpu` as ratios to nats-server, `floor` as a share of the floor's rate, and
# at most `written` device bytes for a payload byte on each replica.  Either of `rate` and `floor` is enough.
# `switches` is the most context switches for a message, and `p50` the longest median latency, in rounds of the floor.
Workload = namedtuple("Workload", "title verb replicas payload window rate cpu floor written switches p50", defaults=(None,) * 4)
WORKLOADS = {
	"r1-1000": Workload("R1 publish 128 B, 1,000 in flight", "put", 1, 128, 1000, 3, 0.33, 0.8),
	"r1-16": Workload("R1 publish 128 B, 16 in flight", "put", 1, 128, 16, None, 0.6, 0.8),
	"r1-1": Workload("R1 publish 128 B, one in flight", "put", 1, 128, 1, None, 1, 0.8, p50=1.4),
	"r1-4k": Workload("R1 publish 4 KiB, 256 in flight", "put", 1, 4096, 256, None, 0.6, 0.8, 1.3),
	"r1-128k": Workload("R1 publish 128 KiB, 16 in flight", "put", 1, 131072, 16, None, 0.8, 0.8, 1.3),
	"pull-200": Workload("R1 pull and ack, 200 a batch", "pull", 1, 128, 200, 2, 0.4),
	"pull-1": Workload("R1 pull and ack, one a batch", "pull", 1, 128, 1, 1, 1),
	"r3-1000": Workload("R3 publish 128 B, 1,000 in flight", "put", 3, 128, 1000, 2.5, 0.4, written=3.3),
	"r3-16": Workload("R3 publish 128 B, 16 in flight", "put", 3, 128, 16, 1, None),
	"r3-1": Workload("R3 publish 128 B, one in flight", "put", 3, 128, 1, 0.8, 1, 0.8, switches=20),
	"r3-4k": Workload("R3 publish 4 KiB, 256 in flight", "put", 3, 4096, 256, None, 0.7, 0.75, 1.3),
	"r3-128k": Workload("R3 publish 128 KiB, 16 in flight", "put", 3, 131072, 16, None, 0.9, 0.75, 1.3),
	"busy-r1": Workload(f"R1 put and info, one in flight beside {BUSY_LOOPS} busy loops", "busy", 1, 128, 1, 1, None),
	"busy-r3": Workload(f"R3 put and info, one in flight beside {BUSY_LOOPS} busy loops", "busy", 3, 128, 1, 1, None),
}
ALWAYS, SELDOM = "always", "2m"  # values of sync_interval; the second is nats-server's default
COMPARISONS = {
	"default": {"natsd": ALWAYS, "peer": SELDOM},
	"synced": {"natsd": ALWAYS, "peer": ALWAYS},
	"unsynced": {"natsd": SELDOM, "peer": SELDOM},
}
PULLED = {1: 3000, 200: 150_000}  # messages, by the size of a batch
BUSY_KEYS = 100
FEW_BYTES = 4096  # in flight; beyond them, sending overlaps with syncing
FLOOR_S = 0.4
FLOOR_ALLOCATED = 16 << 20
SECTOR = 512


def device_bytes():
	"""All bytes written to the stores' device, after flushing the page cache; 0 if there is no device."""
	os.sync()
	device = os.stat(tempfile.gettempdir()).st_dev
	try:
		return int(Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()[6]) * SECTOR
	except FileNotFoundError:
		return 0


def context_switches(servers):
	return sum(server.context_switches() for server in servers)


def sync_rate(work):
	"""Messages per second of the bare loop.  The start of each file is written beforehand, as a journal's is."""
	batch = b"x" * (work.payload * work.window)
	with contextlib.ExitStack() as stack:
		files = [stack.enter_context(tempfile.TemporaryFile()).fileno() for _ in range(work.replicas)]
		for file in files:
			for at in range(0, FLOOR_ALLOCATED, 4096):  # larger writes make large pages, which are slow to sync
				os.pwrite(file, bytes(4096), at)
			os.fsync(file)
		begin, rounds = time.monotonic(), 0
		while (elapsed := time.monotonic() - begin) < FLOOR_S:
			for file in files:
				os.pwrite(file, batch, rounds * len(batch))
				os.fdatasync(file)
			rounds += 1
	return rounds * work.window / elapsed


class Workloads(JetStream):
	def __init__(self, bench, quick, comparisons):
		super().__init__(bench, quick)
		bench.samples = 3
		self.ms, self.warm_ms = (500, 200) if quick else (1000, 300)
		self.comparisons = comparisons

	def rows(self):
		return {name: partial(self.compare, work) for name, work in WORKLOADS.items()}

	def method(self):
		return f"each row names its payload; publishes are measured for {self.ms} ms"

	@contextlib.contextmanager
	def servers(self, work, kind, sync):
		"""The servers, with stream S ready for the workload."""
		if work.replicas > 1:
			with cluster(kind, sync=sync) as servers:
				yield servers
			return
		slow_fill = work.verb == "pull" and not kind.natsd and sync == ALWAYS
		with JetStreamServer(kind, self.bench.load, sync=SELDOM if slow_fill else sync) as server:
			server.client.ask(*stream("S", "file"))
			if work.verb == "pull":
				server.fill(PULLED[work.window])
				if slow_fill:
					server.more = server.more.replace(SELDOM, ALWAYS)
					server.restart("S", PULLED[work.window])
				server.client.ask(*consumer("C"))
			yield [server]

	def load(self, work, server, *words):
		return Load(self.bench.load, server, [str(w) for w in (work.verb, "-b", work.payload, "-F", work.window, *words)])

	def floor_us(self, work):
		"""The two parts of one round: its syncs, and its core round trip."""
		trip_us = 0
		if work.payload * work.window <= FEW_BYTES:
			with Server(self.bench.kinds[0]) as server, \
			     self.load(work._replace(verb="request"), server, "-w", self.warm_ms, "-t", int(FLOOR_S * 1000)) as load:
				trip_us = 1e6 * work.window / load.go()["ops_per_s"]
		return 1e6 * work.window / sync_rate(work), trip_us

	def busy_sample(self, work, servers, entry):
		_, bucket = stream("S", "file", num_replicas=work.replicas, max_msgs_per_subject=1, discard="new")
		with Client(entry.port) as client:
			insist(client, f"{API}.STREAM.UPDATE.S", bucket)
			insist(client, key(0))
		with Client(entry.port) as client, busy_loops():
			begin, cpu, ops = time.monotonic(), cpu_ns(servers), 0
			while (elapsed := time.monotonic() - begin) < 2 * self.ms / 1000:
				client.ask(key(ops // 2 % BUSY_KEYS), "x" * work.payload)
				client.ask(f"{API}.STREAM.INFO.S")
				ops += 2
			return {"ops_per_s": ops / elapsed, "cpu_ns": (cpu_ns(servers) - cpu) / ops, "written": 0, "switches": 0}

	def sample(self, work, kind, sync, number):
		with self.servers(work, kind, sync) as servers:
			entry = servers[number % len(servers)]
			if work.verb == "busy":
				return self.busy_sample(work, servers, entry)
			if work.verb == "put":
				with Client(entry.port) as client:
					insist(client, "S.first")
				with self.load(work, entry, "-t", self.warm_ms) as load:
					load.go()
			extent = ("-t", self.ms) if work.verb == "put" else ("-n", PULLED[work.window])
			with self.load(work, entry, *extent) as load:
				written, switches, cpu = device_bytes(), context_switches(servers), cpu_ns(servers)
				got = load.go()
				cpu, switches = cpu_ns(servers) - cpu, context_switches(servers) - switches
				written = device_bytes() - written
			return {**got, "cpu_ns": cpu / got["ops"], "switches": switches / got["ops"],
			        "written": written / (got["ops"] * work.payload)}

	def compare(self, work):
		samples = {(kind, COMPARISONS[name][kind.name]): [] for name in self.comparisons for kind in self.bench.kinds}
		floors = []
		for number in range(self.bench.samples):
			for (kind, sync), found in samples.items():
				found.append(self.sample(work, kind, sync, number))
			if work.verb == "put":
				floors.append(self.floor_us(work))
		mid = {(kind.name, sync): {figure: statistics.median(s[figure] for s in found) for figure in found[0]}
		       for (kind, sync), found in samples.items()}
		floor_us = [statistics.median(part) for part in zip(*floors)]
		for name in self.comparisons:
			natsd, peer = (mid.get(setup, {}) for setup in COMPARISONS[name].items())
			self.report(work, name, natsd, peer, floor_us)

	def report(self, work, comparison, natsd, peer, floor_us):
		name, default = f"{work.title}, {comparison}", comparison == "default"
		rate, peer_rate = natsd["ops_per_s"], peer.get("ops_per_s")
		if default and floor_us:
			floor = 1e6 * work.window / sum(floor_us)
			needs = {f"{word}{factor:.2f}": base and rate >= factor * base
			         for word, factor, base in (("ratio>=", work.rate, peer_rate), ("floor*", work.floor, floor)) if factor}
			self.table.row(f"{name}, per second", "%.0f", rate, peer_rate, " or ".join(needs),
			               any(needs.values()) or (None if None in needs.values() else False))
			self.table.note(f"{work.title}, floor: {floor:.0f} per second (syncs {floor_us[0]:.0f} us, "
			                f"round trip {floor_us[1]:.0f} us); natsd reaches {rate / floor:.2f} of that")
			if work.p50:
				most_us = work.p50 * sum(floor_us)
				self.table.row(f"{name}, p50 us", "%.0f", natsd["p50_us"], peer.get("p50_us"), f"<={most_us:.0f}",
				               natsd["p50_us"] <= most_us)
		else:
			self.ratio_row(f"{name}, per second", rate, peer_rate, least=work.rate if default else 1)
		self.ratio_row(f"{name}, CPU ns/op", natsd["cpu_ns"], peer.get("cpu_ns"), most=work.cpu if default else None)
		if natsd["switches"]:
			most = work.switches if default else None
			self.table.row(f"{name}, context switches per message", "%.2f", natsd["switches"], peer.get("switches"),
			               f"<={most}" if most else "-", most and natsd["switches"] <= most)
		if natsd["written"]:
			most = work.written * work.replicas if default and work.written else None
			self.table.row(f"{name}, device bytes per payload byte", "%.2f", natsd["written"], peer.get("written"),
			               f"<={most:.1f}" if most else "-", most and natsd["written"] <= most)
