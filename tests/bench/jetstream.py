"""The rows of `tests/bench/run jetstream`.  Every sample has a new server with an empty store."""

import os
import signal
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from js_client import API, Client, consumer, key, stream
from js_growth import SCENARIOS
from js_server import JetStreamServer
from server import BenchError

STORAGES = ("file", "memory")
DELIVER_SUBJECT = "_INBOX.load0000000000consumer"  # INBOX of load_consumer.c
CONSUMERS = {
	"pull": {},
	"push": {"deliver_subject": DELIVER_SUBJECT},
	"ordered": {"deliver_subject": DELIVER_SUBJECT, "durable_name": "", "ack_policy": "none", "max_deliver": 1,
	            "flow_control": True, "idle_heartbeat": 5 * 10**9, "mem_storage": True},
}
BUCKET = {"max_msgs_per_subject": 1, "allow_direct": True, "allow_rollup_hdrs": True, "discard": "new"}
BACKGROUND_RATE = 50_000
KILL_EVERY_S = 0.2
GROWTH_MAX = 2.5


class JetStream:
	def __init__(self, bench, quick):
		self.bench = bench
		self.table = bench.table
		self.divisor = 10 if quick else 1  # of all sizes
		self.slow_samples = 1 if quick else 3  # of rows with a long setup
		self.times = ("-t", bench.ms, "-w", bench.warm_ms)

	def rows(self):
		"""{name for --rows: function}"""
		return {
			"file": partial(self.publish, "file", 2, 1 / 2),
			"durable": self.durable_publish,
			"memory": partial(self.publish, "memory", 2.5, 1 / 3),
			**{style: partial(self.consume, style) for style in CONSUMERS},
			"keyed": self.order_per_key,
			"kv": self.key_value,
			"keys": self.list_keys,
			"latency": self.core_latency,
			"idle": self.idle_memory,
			"start": self.start,
			"slices": self.long_work,
			**{f"growth-{name}": partial(self.growth, *scenario) for name, scenario in SCENARIOS.items()},
		}

	def method(self):
		return f"medians of {self.slow_samples} for keyed, kv, idle, start, slices and growth"

	def medians(self, sample, slow=False, durable=False, with_peer=True):
		"""The medians of the named figures that sample(server) gives, for natsd and for the peer if any."""
		def once(kind):
			if kind.name == "peer" and not with_peer:
				return {}
			with JetStreamServer(kind, self.bench.load, durable) as server:
				return dict(sample(server))
		found = self.bench.in_turns(self.slow_samples if slow else self.bench.samples, once)
		mid = {kind: {name: statistics.median(s[name] for s in samples) for name in samples[0]}
		       for kind, samples in found.items()}
		return mid["natsd"], mid.get("peer", {})

	def ratio_row(self, name, natsd, peer, least=None, most=None):
		need, good = "-", None
		if least:
			need, good = f"ratio>={least:.2f}", None if peer is None else natsd >= least * peer
		elif most:
			need, good = f"ratio<={most:.2f}", None if peer is None else natsd <= most * peer
		self.table.row(name, "%.0f" if natsd >= 1000 else "%.1f", natsd, peer, need, good)

	def speed_rows(self, name, figures, rate, cpu=None, prefix=""):
		natsd, peer = figures
		for unit, figure, need in (("per second", "ops_per_s", {"least": rate}), ("CPU ns/op", "cpu_ns", {"most": cpu})):
			self.ratio_row(f"{name}, {unit}", natsd[prefix + figure], peer.get(prefix + figure), **need)
		self.table.note(f"{name}: generator {natsd[prefix + 'load_cpu_ns_per_op']:.0f} ns/op")

	def publish(self, storage, rate, cpu):
		def sample(server):
			server.client.ask(*stream("S", storage))
			return server.measure("put", "-F", 1000, *self.times)
		self.speed_rows(f"{storage} publish, 1,000 in flight", self.medians(sample), rate, cpu)

	def durable_publish(self):
		def sample(server):
			server.client.ask(*stream("S", "file"))
			return server.measure("put", *self.times)
		natsd, peer = self.medians(sample, durable=True)
		self.ratio_row("file publish, one in flight, both durable, p50 us", natsd["p50_us"], peer.get("p50_us"), most=1)

	def consume(self, style):
		count = 300_000 // self.divisor

		def sample(storage, server):
			server.client.ask(*stream("S", storage))
			server.fill(count)
			server.client.ask(*consumer("C", **CONSUMERS[style]))
			return server.measure(style, "-F", 200, "-n", count)
		for storage in STORAGES:
			self.speed_rows(f"{storage} {style} consumer", self.medians(partial(sample, storage)), 2.5, 1 / 3)

	def order_per_key(self):
		"""In the place of the peer stands a plain pull consumer of natsd.  With few keys nearly all messages are held."""
		count = 1_000_000 // self.divisor

		def sample(keys, batch, server):
			server.client.ask(*stream("S", "file"))
			server.fill(count, keys)
			for name, metadata in ("plain", {}), ("keyed", {"natsd.order_key": "2"}):
				server.client.ask(*consumer("C", max_ack_pending=10_000, metadata=metadata))
				yield name, server.measure("pull", "-F", batch, "-n", count)["ops_per_s"]
				server.client.ask(f"{API}.CONSUMER.DELETE.S.C")
		for keys, batch, least in (count, 200, 0.7), (1000, 200, None), (1000, 2000, None), (10, 200, None):
			natsd, _ = self.medians(partial(sample, keys, batch), slow=True, with_peer=False)
			self.ratio_row(f"order per key against a plain pull consumer, {keys:,} keys, batches of {batch:,}, per second",
			               natsd["keyed"], natsd["plain"], least)

	def key_value(self):
		keys = 1_000_000 // self.divisor

		def sample(server):
			server.client.ask(*stream("S", "file", **BUCKET))
			server.fill(keys, keys)
			for verb in ("get", "put"):
				# With another modulus than the fill's, keys are not visited in the order of storage.
				for figure, value in server.measure(verb, "-F", 1000, "-k", keys - 17, *self.times).items():
					yield verb + figure, value
		figures = self.medians(sample, slow=True)
		for verb in ("put", "get"):
			self.speed_rows(f"key-value {verb}, {keys:,} keys", figures, 2, prefix=verb)

	def list_keys(self):
		config = {"name": "C", "ack_policy": "none", "deliver_policy": "last_per_subject", "filter_subject": "S.>",
		          "mem_storage": True}

		def listing(client):
			began = time.perf_counter()
			client.ask(f"{API}.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config})
			client.ask(f"{API}.CONSUMER.MSG.NEXT.S.C")
			client.ask(f"{API}.CONSUMER.DELETE.S.C")
			return (time.perf_counter() - began) * 1e6

		def sample(server):
			server.client.ask(*stream("S", "file", **BUCKET))
			server.fill(1)
			yield "p50_us", statistics.median(listing(server.client) for _ in range(1000 // self.divisor))
		natsd, peer = self.medians(sample)
		self.ratio_row("listing a bucket of one key, p50 us", natsd["p50_us"], peer.get("p50_us"))

	def p99_under_load(self, server, disturb=None):
		"""p99 of core requests beside a steady JetStream publisher, and the rate that this reached."""
		with (
			server.load("request", *self.times) as requests,
			server.load("put", "-F", 1000, "-R", BACKGROUND_RATE, "-t", self.bench.ms) as publisher,
			ThreadPoolExecutor() as pool,
		):
			storing, asking = pool.submit(publisher.go), pool.submit(requests.go)
			if disturb:
				disturb(server, asking)
			return asking.result()["p99_us"], storing.result()["ops_per_s"]

	def core_latency(self):
		def sample(server):
			server.client.ask(*stream("S", "file"))
			found = {"idle": server.measure("request", *self.times)["p99_us"]}
			found["stores"], found["rate"] = self.p99_under_load(server)
			if server.kind.natsd:
				found["is stopped"], _ = self.p99_under_load(server, stop_js)
				found["recovers"], _ = self.p99_under_load(server, keep_killing_js)
			return found
		natsd, peer = self.medians(sample)
		for state in ("stores", "recovers", "is stopped"):
			if state in natsd:
				self.ratio_row(f"core request while JetStream {state}, p99 us", natsd[state], peer.get("stores"), most=1)
		self.table.note("nats-server cannot restart or stop JetStream alone, so its figure is always that while storing")
		for kind, found in zip(self.bench.kinds, (natsd, peer)):
			self.table.note(f"{kind.name}: stored {found['rate']:.0f} messages/s; idle p99 {found['idle']:.1f} us")

	def idle_memory(self):
		count = 5000 // self.divisor

		def sample(create, server):
			server.client.ask(*stream("S", "file", max_consumers=count))
			before = server.settled_pss_bytes()
			server.client.ask_all(create(f"N{i}") for i in range(count))
			yield "bytes", (server.settled_pss_bytes() - before) / count
		for name, create, most in (("idle durable consumer", consumer, 1 / 10),
		                           ("empty file stream", partial(stream, storage="file"), 1 / 5)):
			try:
				natsd, peer = self.medians(partial(sample, create), slow=True)
			except PermissionError:
				self.table.note(f"{name}: only root can read natsd's memory maps; not measured")
				continue
			self.ratio_row(f"{name}, bytes of memory", natsd["bytes"], peer.get("bytes"), most=most)

	def start(self):
		count = 5_000_000 // self.divisor

		def sample(server):
			server.client.ask(*stream("S", "file"))
			server.fill(count, 1000)
			for ending in ("SIGKILL", "SIGTERM"):
				for part, ms in server.restart("S", count, crash=ending == "SIGKILL").items():
					yield (ending, part), ms
		natsd, peer = self.medians(sample, slow=True)
		for ending, part in natsd:
			self.bench.need_row(f"start of {part} after {ending}, {count:,} messages, ms", "%.1f",
			                    {"natsd": natsd[ending, part], "peer": peer.get((ending, part))},
			                    300 if part == "JetStream" else 30)

	def long_work(self):
		keys = 500_000 // self.divisor

		def sample(server):
			server.client.ask_all([stream("S", "file"), stream("T", "file")])
			server.fill(keys, keys)
			server.client.ask(key(0, "kept"), "x")
			yield "subject listing", longest_wait(server, Client.ask, f"{API}.STREAM.INFO.S", {"subjects_filter": ">"})
			yield "backup", longest_wait(server, back_up)
			yield "purge", longest_wait(server, Client.ask, f"{API}.STREAM.PURGE.S", {"filter": "S.*.v"})
		natsd, peer = self.medians(sample, slow=True)
		for work, ms in natsd.items():
			self.ratio_row(f"slowest publish beside a {work} of {keys:,} keys, ms", ms, peer.get(work))

	def growth(self, things, size, scenario):
		size //= self.divisor
		for storage in STORAGES:
			small, _ = self.medians(partial(scenario, storage=storage, size=size // 10), slow=True, with_peer=False)
			large, peer = self.medians(partial(scenario, storage=storage, size=size), slow=True)
			for operation, us in large.items():
				name = f"growth, {size:,} {things}, {storage}: {operation}"
				factor = us / small[operation]
				self.ratio_row(f"{name}, us", us, peer.get(operation), most=1)
				self.table.row(f"{name}, times the cost at a tenth", "%.2f", factor, None, f"<={GROWTH_MAX}",
				               factor <= GROWTH_MAX)


def stop_js(server, measurement):
	pid = server.js_pid()
	os.kill(pid, signal.SIGSTOP)
	try:
		measurement.result()
	finally:
		os.kill(pid, signal.SIGCONT)


def keep_killing_js(server, measurement):
	while not measurement.done():
		os.kill(server.js_pid(), signal.SIGKILL)
		time.sleep(KILL_EVERY_S)
		server.client.ask(f"{API}.STREAM.INFO.S")


def back_up(client):
	client.ask(f"{API}.STREAM.SNAPSHOT.S", {"deliver_subject": client.inbox})
	while (chunk := client.receive()).payload:
		if chunk.reply:
			client.send([(chunk.reply, "")], with_reply=False)
	if chunk.header and not chunk.header.startswith(b"NATS/1.0 204"):
		raise BenchError(f"the backup failed: {chunk.header}")


def longest_wait(server, work, *args):
	"""The slowest publish to stream T, in ms, while another client runs work(client, *args)."""
	waits = []
	with Client(server.port) as client, ThreadPoolExecutor() as pool:
		working = pool.submit(work, client, *args)
		while not waits or not working.done():
			begin = time.monotonic()
			server.client.ask("T.x", "x")
			waits.append(time.monotonic() - begin)
		working.result()
	return max(waits) * 1e3
