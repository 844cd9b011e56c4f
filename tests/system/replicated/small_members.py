#!/usr/bin/env python3
"""Cluster members with default settings in small containers."""

import contextlib
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import LONG, becomes, build, equal, main, need_long, test, tree, true, wait_until
from harness.build import need_no_sanitizer
from harness.cluster import Cluster, frozen
from harness.jetstream import SECOND, code
from harness.operate import memory_limit, with_mounts
from harness.web import page, raftz

KIB, MIB = 1 << 10, 1 << 20


class SmallCluster(Cluster):
	def __init__(self, limit, size=3):
		super().__init__(size)
		self.limit = limit

	def create(self):
		super().create()
		for node in self.servers:
			node.configure(node.text.replace(", max_memory_store: 256MB", ""))
			with_mounts(node, memory_limit(self.limit))

	def lead_streams(self, names, **config):
		for name in names:
			self.js.stream(name, **config)
			self.elect(self.servers[0], name)


def burst(js, streams, count, size):
	"""Publishes to the streams in turn without waiting, and returns the inbox of the replies."""
	replies = js.listen()
	for n in range(count):
		js.pub(streams[n % len(streams)].lower() + ".a", "x" * size, replies.subject)
	return replies


def errors_of_burst(js, streams, count, size):
	return {code(m.json) for m in burst(js, streams, count, size).take(count)} - {None}


def memory_of(node):
	"""The private pages of all its processes, and their shared memory."""
	private = (re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1] for pid in tree(node.pid))
	shared = []
	for fd in Path(f"/proc/{node.pid}/fd").iterdir():
		with contextlib.suppress(FileNotFoundError):
			if str(fd.readlink()).startswith(("/memfd:", "/dev/shm/")):
				shared.append(fd.stat())
	return KIB * sum(map(int, private)) + 512 * sum({s.st_ino: s.st_blocks for s in shared}.values())


def peak_memory(nodes, done):
	peak = 0
	while not done.wait(0.02):
		peak = max(peak, *map(memory_of, nodes))
	return peak


@test(server=False, natsd_only=True)
def memory_streams_leave_room_for_the_logs():
	with SmallCluster(128 * MIB) as c:
		equal(page(c.servers[0], "jsz")["config"]["max_memory"], 24 * MIB)


@test(server=False, natsd_only=True)
def a_rolling_restart_to_a_lower_default_keeps_the_capacity_of_streams():
	"""The default is 12 MiB, and was 48 MiB.  The streams hold 20 MB, with or without a reservation."""
	for limits in {"max_bytes": 20_000_000}, {"max_msgs": 200}:
		with Cluster() as c:
			c.js.stream(storage="memory", **limits)
			c.js.store(*["s.a"] * 210, body="x" * 100000)
			for node in c.servers:
				node.finish()
				node.configure(node.text.replace(", max_memory_store: 256MB", ""))
				with_mounts(node, memory_limit(64 * MIB))
				c.start(node)
				becomes(lambda node=node: (node.health(), (node.copy_of() or {}).get("last_seq")), ("ok", 210), 60)
				node.wait_log("now get up to 48 MB")
			c.connect(c.servers[0]).store(*["s.a"] * 50, body="x" * 100000)


@test(server=False, natsd_only=True)
def a_member_of_an_earlier_release_keeps_its_default():
	"""The default is 12 MiB, and was 48 MiB.  The stream is empty, and reserves nothing.  Earlier releases wrote no file `server`."""
	with Cluster() as c:
		c.js.stream(storage="memory")
		for is_upgrade in True, False:
			for node in c.servers:
				node.finish()
				if is_upgrade:
					next(Path(node.dir).glob("**/natsd/server")).unlink()
					node.configure(node.text.replace(", max_memory_store: 256MB", ""))
					with_mounts(node, memory_limit(64 * MIB))
				c.start(node)
				becomes(node.health, "ok", 60)
				node.wait_log("of releases before 1.0.0, 48 MB")
				equal(page(node, "jsz")["config"]["max_memory"], 48 * MIB)
		c.recover()
		c.connect(c.servers[0]).store(*["s.a"] * 200, body="x" * 100000)


@test(server=False, natsd_only=True)
def streams_share_the_bytes_in_flight():
	"""They have 512 KiB together.  Beyond that each may still have 64 KiB, so that none waits for another."""
	def log_sizes():
		return [group["wal"]["bytes"] for name, group in raftz(leader, "acc=A")["A"].items() if name in groups]
	with SmallCluster(64 * MIB) as c:
		leader, second, third = c.servers
		c.lead_streams("ABCDE")
		js, groups = c.connect(leader), [c.group(name)["raft_group"] for name in "ABC"]
		equal(errors_of_burst(js, "DE", 200, 16 * KIB), set())
		with frozen(second, "raft"), frozen(third, "raft"):
			for name in "ABC":
				burst(js, name, 48, 16 * KIB)
			wait_until(lambda: min(log_sizes()) >= 64 * KIB and max(log_sizes()) >= 512 * KIB, "proposals of all streams")
			true(sum(sizes := log_sizes()) < 700 * KIB, f"logs of {sizes} bytes")


@test(server=False, natsd_only=True)
def a_leader_without_room_for_publishes_expires_like_its_followers():
	"""If it kept the expired message, its limit would take the first one instead."""
	def log():
		return raftz(leader, "acc=A")["A"][group]["wal"]
	with SmallCluster(64 * MIB) as c:
		leader, second, third = c.servers
		c.lead_streams("S", max_msgs=3, allow_msg_ttl=True, subject_delete_marker_ttl=SECOND)
		js, group = c.connect(leader), c.group("S")["raft_group"]
		js.store("s.a", body="kept")
		js.store("s.a", headers={"Nats-TTL": "1s"})
		js.store("s.a")
		with frozen(second, "raft"), frozen(third, "raft"):
			end = log()["last_seq"]
			wait_until(lambda: log()["last_seq"] > end or leader.copy_of()["messages"] < 3, "the note of the expiry")
			burst(js, "S", 1, 600 * KIB)
			wait_until(lambda: log()["bytes"] > 600 * KIB, "the proposal")
		wait_until(lambda: all(node.copy_of()["last_seq"] == 4 for node in c.servers), "the commit")
		equal([node.copy_of()["first_seq"] for node in c.servers], [1, 1, 1])


@test(server=False, natsd_only=True)
def an_expiry_that_fills_the_log_is_complete_on_the_leader():
	"""The proposals of its removals would take 3 MB, and there is room for 2 MiB."""
	name, config = "S" * 200, {"subjects": ["s.>"], "storage": "memory", "allow_msg_ttl": True, "subject_delete_marker_ttl": 60 * SECOND}
	with SmallCluster(64 * MIB) as c:
		c.lead_streams([name], **config)
		js = c.connect(c.servers[0])
		js.fill(12000)
		time.sleep(0.2)  # all messages must be older than the new max_age
		js.stream(name, "UPDATE", max_age=SECOND // 10, **config)
		state = js.state(name)
		# The last message, its marker, or nothing once the marker has also expired, 250 ms later.
		true((state["messages"], state["last_seq"]) in ((1, 12000), (1, 12001), (0, 12001)), f"an incomplete expiry: {state}")


@test(server=False, natsd_only=True)
def a_marker_is_placed_while_publishes_wait_for_room():
	def log():
		return raftz(leader, "acc=A")["A"][group]["wal"]
	with SmallCluster(64 * MIB) as c:
		leader, second, third = c.servers
		c.lead_streams("S", allow_msg_ttl=True, subject_delete_marker_ttl=SECOND)
		js, group = c.connect(leader), c.group("S")["raft_group"]
		js.store("s.key", headers={"Nats-TTL": "1s"})
		with frozen(second, "raft"), frozen(third, "raft"):
			end = log()["last_seq"]
			wait_until(lambda: log()["last_seq"] > end, "the note of the expiry")
			replies = burst(js, "S", 1, 600 * KIB)
			js.pub("s.a", "waits", replies.subject)
			js.flush()
			wait_until(lambda: log()["bytes"] > 600 * KIB, "the proposal")
		equal([m.json["seq"] for m in replies.take(2)], [2, 4])


@test(server=False, natsd_only=True)
def the_backlog_of_a_slow_follower_stays_in_its_log():
	with SmallCluster(128 * MIB) as c:
		leader, slow, _ = c.servers
		c.lead_streams("S")
		js, group = c.connect(leader), c.group("S")["raft_group"]
		c.agreed_state()
		with frozen(slow, "js"):
			equal(errors_of_burst(js, "S", 256, 16 * KIB), set())
			wait_until(lambda: raftz(slow, "acc=A")["A"][group].get("paused"), "a pause before 4 MiB")
		becomes(lambda: slow.copy_of()["messages"], 256, 10, what="the follower's messages")


def keep_from_fetching(node):
	node.configure(node.text.replace("pool_size: 1", 'pool_size: 1, permissions { export { deny: "$JSC.SYNC.>" } }'))


@test(server=False, natsd_only=True)
def evacuating_a_dead_server_refuses_no_publish():
	"""The logs may take 8 MiB, and the new server never gets the messages."""
	with SmallCluster(64 * MIB, size=4) as c:
		c.js.stream(max_bytes=4 * MIB)
		c.js.fill(5)
		leader, _, dead = hosts = c.hosts()
		(new,) = c.others(*hosts)
		new.finish()
		keep_from_fetching(new)
		c.recover()
		dead.crash()
		c.system.api("SERVER.EVACUATE", {"peer": dead.name})
		new.wait_log("Catchup for stream", timeout=30)
		equal(errors_of_burst(c.connect(leader), "S", 320, 64 * KIB), set())


@test(server=False, natsd_only=True)
def kept_logs_share_one_budget():
	"""One member catches up and another is dead, so 20 streams must keep their logs.  Each used to get a quarter of the limit."""
	limit, names = (256 if LONG else 128) * MIB, [f"S{n}" for n in range(20)]
	with SmallCluster(limit) as c, ThreadPoolExecutor() as pool:
		leader, dead, behind = c.servers
		c.lead_streams(names)
		behind.finish()
		for name in names:
			c.js.store(name.lower() + ".a")
			c.compact(name)
		keep_from_fetching(behind)
		c.start(behind)
		behind.wait_log("Catchup for stream", timeout=30, count=len(names))
		dead.crash()
		js, done = c.connect(leader), threading.Event()
		js.store(*[name.lower() + ".a" for name in names])
		peak = pool.submit(peak_memory, [leader, behind], done)
		try:
			for _ in range(limit // (10 * MIB)):
				if errors := errors_of_burst(js, names, 160, 64 * KIB):
					break
			equal(errors, {10023})
			becomes(lambda: [code(js.request(name.lower() + ".a", "x" * 64 * KIB).json) for name in names[::5]], [10023] * 4, 30)
			for name in names:
				true(js.api("STREAM.PURGE." + name)["purged"] > 0, "nothing was purged")
		finally:
			done.set()
		leader.wait_log("has used up its memory")
		print(f"# {peak.result() // MIB} of {limit // MIB} MiB")
		true(build.SANITIZED or peak.result() < limit, "a server exceeds its limit")


@test(server=False, natsd_only=True)
def bursts_fit_beside_full_memory_streams():
	need_no_sanitizer()
	need_long()
	for limit in 128 * MIB, 256 * MIB:
		with SmallCluster(limit) as c, ThreadPoolExecutor() as pool:
			c.lead_streams("ABCDEFGHIJ", max_bytes=50 * MIB)
			c.lead_streams("M", storage="memory")
			js, done = c.connect(c.servers[0]), threading.Event()
			peak = pool.submit(peak_memory, c.servers, done)
			try:
				equal(wait_until(lambda js=js: errors_of_burst(js, "M", 500, 4000), "a full stream", 120), {10023})
				for streams in 12 * ["A"] + 12 * ["ABCDEFGHIJ"]:
					equal(errors_of_burst(js, streams, 1000, 16000), set())
			finally:
				done.set()
			print(f"# {peak.result() // MIB} of {limit // MIB} MiB")
			true(peak.result() < limit, "a server exceeds its limit")


main()
