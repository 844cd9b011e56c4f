#!/usr/bin/env python3
"""Real bytes on small volumes and in memory follow the live data.  NATSD_SEED repeats the workloads."""

import contextlib
import os
import random
from pathlib import Path

from harness import LONG, SEED, add, becomes, equal, kill_quietly, main, test, true, wait_until
from harness.build import need_linux
from harness.jetstream import JetStream
from harness.storage import create, file_server, store_of
from harness.volumes import SmallCluster, real_bytes, volume
from harness.web import health, page

ROUNDS = 2000 if LONG else 100
MIB = 1 << 20


class Workload:
	"""Overwrites, purges, acknowledgements and limits on a few MiB of live messages."""

	def __init__(self, js, storage):
		self.js, self.rng, self.values = js, random.Random(SEED), {}
		create(js, "KV", storage=storage, max_msgs_per_subject=1)
		create(js, "RING", storage=storage, max_bytes=self.rng.choice((65536, MIB)))
		create(js, "QUEUE", storage=storage, retention="workqueue")
		js.consumer("C", "QUEUE", ack_wait=10**15)

	def payload(self):
		return self.rng.randbytes(self.rng.choice((10, 1000, 20000, 20000, 70000)))

	def overwrite(self):
		puts = [(f"KV.hot.{self.rng.randrange(10)}", self.payload()) for _ in range(60)]
		puts.insert(self.rng.randrange(60), (f"KV.cold.{self.rng.randrange(100)}", self.rng.randbytes(300)))
		self.js.pipeline(puts)
		self.values.update(puts)

	def delete(self):
		for key in self.rng.sample(sorted(self.values), min(2, len(self.values))):
			self.js.api("STREAM.PURGE.KV", {"filter": key})
			del self.values[key]

	def rotate(self):
		self.js.pipeline([("RING.x", self.payload()[:30000]) for _ in range(60)])

	def acknowledge(self):
		"""One message of each batch stays, and would pin its block."""
		self.js.pipeline([("QUEUE.x", b"stays")] + [("QUEUE.x", self.payload()) for _ in range(20)])
		for message in [self.js.fetch(1, "C", "QUEUE")[0] for _ in range(21)][1:]:
			self.js.request(message.reply, b"+ACK")

	def step(self):
		self.rng.choice((self.overwrite, self.overwrite, self.rotate, self.acknowledge, self.delete))()

	def live_bytes(self):
		states = [self.js.state(name) for name in ("KV", "RING", "QUEUE")]
		return sum(state["bytes"] + 40 * state["messages"] for state in states)

	def check_values(self):
		equal(self.js.state("KV")["messages"], len(self.values))
		for key, value in self.values.items():
			seq = self.js.api("STREAM.MSG.GET.KV", {"last_by_subj": key})["message"]["seq"]
			true(self.js.get("KV", seq) == value, f"the value of {key}")


def hold_bound(server, storage, measure, overhead):
	"""natsd-js is killed now and then, wherever its reclaiming is."""
	with JetStream(server) as js:
		work, live, worst = Workload(js, storage), 0, 0
		for number in range(1, ROUNDS + 1):
			work.step()
			live = max(live, work.live_bytes())
			worst = max(worst, measure() - 2 * live)
			true(worst <= overhead, f"{worst} bytes beyond twice the {live} live ones, in round {number}")
			if number % 30 == 0:
				kill_quietly(pid := server.role("js"))
				server.role("js", other_than=pid)
				becomes(lambda: health(server), {"status": "ok"}, 10, what="natsd-js")
		work.check_values()
		print(f"# at most {worst >> 10} KiB beyond twice the live bytes")


def files_stay_within_the_bound(kind):
	with file_server(start=False, http=True) as server, volume(store_of(server).parent, 96, kind):
		server.start()
		hold_bound(server, "file", lambda: real_bytes(store_of(server)), 96 * MIB // 5)


for name in ("tmpfs", "ext4"):
	add(f"files_stay_within_the_bound_on_{name}", lambda kind=name: files_stay_within_the_bound(kind),
	    server=False, natsd_only=True)


def memfd_bytes(server):
	for fd in Path(f"/proc/{server.pid}/fd").iterdir():
		with contextlib.suppress(FileNotFoundError):
			if "natsd-memory-streams" in os.readlink(fd):
				return fd.stat().st_blocks * 512
	raise AssertionError("the supervisor holds no memory streams")


@test(server=False, natsd_only=True)
def memory_stays_within_the_bound():
	need_linux("holes in files")
	with file_server("max_memory_store: 16MB", http=True) as server:
		hold_bound(server, "memory", lambda: memfd_bytes(server), 4 * MIB)


@test(server=False)
def memory_streams_count_as_memory():
	with file_server(http=True) as server, JetStream(server) as js:
		create(js, "M", storage="memory")
		for _ in range(200):
			js.publish("M.x", bytes(500000))
		wait_until(lambda: page(server, "/varz")["mem"] > 100e6, "/varz to count them")


@test(server=False, natsd_only=True)
def the_largest_stream_that_is_accepted_rotates():
	with file_server("max_file_store: 10G", start=False) as server, volume(store_of(server).parent, 64):
		server.start()
		with JetStream(server) as js:
			for mib in range(64, 0, -1):
				reply = js.ask("STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"], "max_bytes": mib * MIB})
				if "error" not in reply:
					break
				equal(reply["error"]["err_code"], 10047)
			true(48 <= mib < 64, f"{mib} MiB can be reserved")
			for _ in range(3 * mib * MIB // 50000):
				wait_until(lambda: "error" not in js.publish("S.x", bytes(50000)), "room")
			true(js.state("S")["bytes"] > (mib - 1) * MIB, "the stream has reached its limit")


@test(server=False, natsd_only=True)
def a_bucket_of_two_thirds_of_the_volume_takes_overwrites():
	"""Twice its live bytes would not fit."""
	rng, keys = random.Random(SEED), 44 * MIB // 50000
	with file_server(start=False) as server, volume(store_of(server).parent, 64):
		server.start()
		with JetStream(server) as js:
			create(js, "KV", max_msgs_per_subject=1, max_bytes=45 * MIB)
			for key in [*range(keys), *(rng.randrange(keys) for _ in range(keys))]:
				wait_until(lambda key=key: "error" not in js.publish(f"KV.{key}", bytes(50000)), "room")
			equal(js.state("KV")["messages"], keys)


@test(server=False, natsd_only=True)
def compaction_gets_the_reserve_when_garbage_has_filled_the_volume():
	keys = 30 * MIB // 50000
	with file_server(start=False, http=True) as server, volume(top := store_of(server).parent, 64):
		server.start()
		with JetStream(server) as js:
			create(js, "KV", max_msgs_per_subject=1)
			for key in [*range(keys), *range(0, keys, 3)]:
				wait_until(lambda key=key: "error" not in js.publish(f"KV.{key}", bytes(50000)), "room")
			becomes(lambda: page(server, "/jsz?natsd=1")["write_cache_bytes"], 0, 10, what="a checkpoint")
			with contextlib.suppress(OSError), (top / "filler").open("wb", buffering=0) as filler:
				free = os.statvfs(top)
				filler.write(bytes(free.f_bavail * free.f_frsize - 200000))
			wait_until(lambda: js.state("KV") and os.statvfs(top).f_bavail * free.f_frsize > 2 * MIB, "the space of the garbage")
			for key in range(1, 150, 3):
				wait_until(lambda key=key: "error" not in js.publish(f"KV.{key}", bytes(50000)), "room")
			equal(js.state("KV")["messages"], keys)


@test(server=False, natsd_only=True)
def the_raft_log_follows_volume_and_traffic():
	with SmallCluster() as cluster:
		js, most = cluster.js, 0
		for name in "ABCD":
			js.stream(name, subjects=[name], max_msgs=3)
		for number in range(320):
			js.store("ABCD"[number % 4], body="x" * 100000)
			most = max(most, real_bytes(cluster.servers[0].data / "natsd-raft"))
		true(most < 25 * MIB, f"{most} bytes of Raft log")
		wait_until(lambda: all(real_bytes(node.data / "natsd-raft") < 5 * MIB for node in cluster.servers),
		           "the logs to shrink", 30, 0.1)


@test(server=False, natsd_only=True)
def a_key_is_changed_with_one_start():
	"""The old key is given once; the stop comes before or after the blocks are rewritten."""
	with file_server("key: old") as server:
		with JetStream(server) as js:
			create(js, "S")
			for number in range(60):
				js.publish("S.x", b"%d" % number * 300000, {"Nats-Msg-Id": str(number)})
		for keys in ("key: new, prev_key: old", "key: new"):
			equal(server.stop(), 0)
			server.configure(f"jetstream {{ store_dir: store, {keys} }}")
			server.start()
		with JetStream(server) as js:
			equal(js.get("S", 60), b"59" * 300000)
			wait_until(lambda: not (store_of(server) / "keys.previous").exists(), "the end of the rotation", 30)
			server.wait_log("key rotation is complete")
		equal(server.stop(), 0)
		server.start()
		with JetStream(server) as js:
			equal([js.get("S", seq + 1)[:1] for seq in range(0, 60, 10)], [b"0", b"1", b"2", b"3", b"4", b"5"])


main()
