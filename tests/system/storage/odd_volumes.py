#!/usr/bin/env python3
"""Volumes that run out of inodes, state no size, or are filled by what max_bytes does not count."""

import contextlib
import itertools
import random
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from harness import Server, add, becomes, build_dir, equal, main, need_long, test, true, volatile_disk, wait_until
from harness.cluster import META, Cluster, frozen
from harness.files import matching
from harness.jetstream import SECOND, JetStream, code
from harness.storage import contents, settings, store_of
from harness.volumes import SmallCluster, fill_folder, real_bytes, volume
from harness.web import health, metric

MIB = 1 << 20


@contextlib.contextmanager
def server_on(mib, options=None, other=""):
	"""Yields a client, and the folder of the tmpfs."""
	with (Server(settings("max_file_store: 1G") + "\n" + other, workers=1, start=False, http=True) as server,
	      volume(store_of(server).parent, mib) as folder):
		if options:
			subprocess.run(["mount", "-o", f"remount,{options}", folder], check=True)
		server.start()
		with JetStream(server) as js:
			yield js, folder


def thread_states(pid):
	return {path.read_text().rpartition(")")[2].split()[0] for path in Path(f"/proc/{pid}/task").glob("*/stat")}


def use_up_inodes(folder):
	made = []
	with contextlib.suppress(OSError):
		for n in itertools.count():
			(folder / f"other-{n}").touch()
			made.append(folder / f"other-{n}")
	return made


@test(server=False, natsd_only=True)
def no_inodes_are_a_full_disk():
	with server_on(500, "nr_inodes=150") as (js, folder):
		for name in "STU":
			js.stream(name)
			js.store(name.lower() + ".a", body="before")
		becomes(lambda: len(matching(folder, "**/*.blk")), 3)
		others = use_up_inodes(folder)
		becomes(lambda: code(js.publish("s.a", bytes(2000))), 10023)
		true("the disk is full" in health(js.server).get("error", ""), "/healthz is silent")
		equal(js.get("S", 1), b"before")
		equal(js.api("STREAM.PURGE.T")["purged"], 1)
		js.api("STREAM.DELETE.U")
		for path in others:
			path.unlink()
		becomes(lambda: code(js.publish("s.a")), None)
		becomes(lambda: health(js.server), {"status": "ok"})


@test(server=False, natsd_only=True)
def a_volume_without_a_size_has_only_max_file_store():
	with server_on(0) as (js, _):
		js.stream(max_bytes=900 * MIB)
		js.store("s.a")
		equal(code(js.try_stream("T", max_bytes=900 * MIB)), 10047)


@test(server=False, natsd_only=True)
def keys_expire_on_a_full_disk():
	with server_on(64) as (js, folder):
		js.stream(allow_msg_ttl=True, subject_delete_marker_ttl=60 * SECOND)
		js.store("s.a", headers={"Nats-TTL": "never"})
		js.store("s.b", "s.c")
		fill_folder(folder)
		becomes(lambda: "error" in health(js.server), True)
		js.stream(verb="UPDATE", allow_msg_ttl=True, subject_delete_marker_ttl=60 * SECOND, max_age=SECOND)
		js.reaches("S", 1)


@test(server=False, natsd_only=True)
def a_sudden_fill_after_the_start_leaves_no_publish_unanswered():
	"""A large volume shrinks to what it holds, just ahead of a burst that outgrows the journal's spare segments."""
	for size, count in (400000, 1), (4000, 3000):
		with server_on(4000) as (js, folder):
			js.stream()
			js.store("s.a")
			with frozen(js.server, "js"):
				becomes(lambda: thread_states(js.server.role("js")), {"T"}, what="the end of its writes")
				inbox = js.listen()
				for _ in range(count):
					js.post("s.a", bytes(size), reply=inbox.subject)
				subprocess.run(["mount", "-o", f"remount,size={shutil.disk_usage(folder).used + 8192}", folder], check=True)
			true(any("error" in reply.json for reply in inbox.take(count)) or count == 1, "nothing was refused")


def largest_limit(js, **config):
	return next(mib * MIB for mib in range(32, 0, -1) if "error" not in js.try_stream(max_bytes=mib * MIB, **config))


def send_small(js, first, count, kind, subject="s.a", until_refused=False):
	"""None may be refused, unless that is awaited."""
	inbox = js.listen()
	for start in range(first, first + count, 2000):
		numbers = range(start, start + 2000)
		if kind == "ids":
			js.send("".join(f"HPUB {subject} {inbox.subject} 34 134\r\nNATS/1.0\r\nNats-Msg-Id: {n:07}\r\n\r\n{n:0100}\r\n" for n in numbers))
		elif kind == "long_subjects":
			js.send("".join(f"PUB s.{n}.{'x' * 200} {inbox.subject} 0\r\n\r\n" for n in numbers))
		elif kind == "even_halves":
			js.send("".join(f"PUB s.{n}.{'x' * 100} {inbox.subject} 100\r\n{n:0100}\r\n" for n in numbers))
		elif kind == "updates":
			js.send("".join(f"PUB s.{random.randrange(400000)} {inbox.subject} 20\r\n{n:020}\r\n" for n in numbers))
		elif kind == "random":
			js.send(b"".join(b"PUB s.%s %s 100\r\n%s\r\n" % (random.randbytes(16).hex().encode(), inbox.subject.encode(), random.randbytes(100))
			                 for _ in numbers))
		else:
			js.send("".join(f"PUB s.{n if kind == 'subjects' else 'a'} {inbox.subject} 20\r\n{n:020}\r\n" for n in numbers))
		refusals = [reply.json for reply in inbox.take(len(numbers)) if "error" in reply.text]
		if until_refused and refusals:
			equal(code(refusals[0]), 10023)
			return
		equal(refusals[:1], [])
	true(not until_refused, "no message was refused")


def evicted(js):
	return metric(js.server, "natsd_jetstream_evicted_messages_total")


def has_lost_only_its_excess(js, limit):
	"""A record takes at most 30 bytes more than its message counts."""
	state = js.state()
	true(state["first_seq"] == 1 or state["bytes"] + 30 * state["messages"] > limit, f"too little is left: {state}")


@test(server=False, natsd_only=True)
def small_messages_go_on_at_the_largest_limit():
	with server_on(32) as (js, _):
		limit = largest_limit(js)
		true(limit >= 22 * MIB, f"only {limit} bytes are admitted")
		equal(metric(js.server, 'natsd_problems{cause="early_eviction"}'), 0)
		send_small(js, 0, 500000, "plain")
		js.server.wait_log("removes old messages before it reaches max_bytes")
		has_lost_only_its_excess(js, limit)
		equal((evicted(js), metric(js.server, 'natsd_problems{cause="early_eviction"}')), (js.state()["first_seq"] - 1, 1))
		true("the disk is full" not in js.server.settled_log(), "a fault was reported")


def messages_are_not_evicted_for_derived_data(kind, largest_part, **config):
	"""The ids of stored messages and the subject index count against no limit, so the disk fills.  A lower limit cures that."""
	with server_on(32) as (js, _):
		limit = largest_limit(js, **config)
		send_small(js, 0, 600000, kind, until_refused=True)
		has_lost_only_its_excess(js, limit)
		js.server.wait_log("the disk is full. Its store takes")
		true(float(re.search(largest_part + r" ([0-9.]+),", js.server.log())[1]) > 2, "the log does not name what takes the space")
		js.stream(verb="UPDATE", max_bytes=limit // 4, **config)
		becomes(lambda: code(js.publish("s.a")), None)


for name, arguments in {"ids": ("ids", "message ids"), "subjects": ("subjects", "subject index"),
                        "long_subjects": ("even_halves", "subject index")}.items():
	add(f"messages_are_not_evicted_for_{name}", lambda given=arguments: messages_are_not_evicted_for_derived_data(*given),
	    server=False, natsd_only=True)
add("compressed_messages_are_not_evicted_for_subjects",
    lambda: messages_are_not_evicted_for_derived_data("random", "subject index", compression="s2"), server=False, natsd_only=True)


def ids_of_removed_messages_go_first(keeps_first):
	"""The duplicate window outlasts the test, and the ids of all messages would not fit.  The idle stream is in excess of its limit."""
	with server_on(32) as (js, folder):
		js.stream("IDLE", max_bytes=MIB)
		js.fill(40000, "idle.a")
		idle = js.state("IDLE")
		js.stream(max_bytes=8 * MIB, max_msgs_per_subject=5000, duplicate_window=3600 * SECOND)
		if keeps_first:
			js.store("s.first")
		(folder / "other").write_bytes(bytes(16 * MIB))
		send_small(js, 0, 400000, "ids")
		js.server.wait_log("the duplicate window of stream '$G > S' is shortened")
		js.restart()
		equal((js.state()["messages"], js.state("IDLE"), evicted(js)), (5000 + keeps_first, idle, 0))
		for number, is_known in (395000, True), (399999, True), (0, False):
			equal(js.publish("s.b", headers={"Nats-Msg-Id": f"{number:07}"}).get("duplicate", False), is_known)


for name, choice in ("", False), ("_behind_an_old_one", True):
	add(f"ids_of_removed_messages_go_first{name}", lambda keeps=choice: ids_of_removed_messages_go_first(keeps), server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def no_id_is_forgotten_in_vain():
	"""Another program has filled the disk, which lacks more than the ids would free."""
	with server_on(256) as (js, folder):
		js.stream(duplicate_window=3600 * SECOND)
		send_small(js, 0, 40000, "ids")
		js.api("STREAM.PURGE.S")
		js.restart()
		(store_of(js.server) / "reserve").unlink()  # The traffic has enlarged it, and a full disk would get that part back.
		js.restart()
		wait_until(lambda: real_bytes(folder, "reserve") > 2 * MIB, "a reserve of the least size")
		filler = fill_folder(folder)
		becomes(lambda: code(js.publish("s.a")), 10023)
		filler.unlink()
		js.restart()
		becomes(lambda: js.publish("s.a", headers={"Nats-Msg-Id": f"{0:07}"})["seq"], 1)


def a_full_disk_takes_no_message_from(**config):
	"""Another program has most of the volume from the start, so that few messages outgrow the rest.

	Their excess is several of the filler's steps, so that removing it would make room."""
	with server_on(32) as (js, folder):
		(folder / "earlier").write_bytes(bytes(22 * MIB))
		js.restart()
		limit = next(size for size in range(8 * MIB, 0, -MIB // 8) if "error" not in js.try_stream(max_bytes=size, **config))
		count = limit // 56 // 2000 * 2000
		send_small(js, 0, count, "plain")
		with open(folder / "filler", "wb", buffering=0) as filler:
			becomes(lambda: (filler.write(bytes(MIB // 8)), code(js.publish("s.a")))[1], 10023, every=0.06)
		equal(js.state()["first_seq"], 1)


for name, policy in ("discard_new", {"discard": "new"}), ("a_work_queue", {"retention": "workqueue"}):
	add(f"a_full_disk_takes_no_message_from_{name}", lambda config=policy: a_full_disk_takes_no_message_from(**config),
	    server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def updates_go_on_in_a_bucket_that_leaves_room_for_its_index():
	need_long()
	with server_on(32) as (js, _):
		js.stream(max_bytes=8 * MIB, max_msgs_per_subject=1)
		send_small(js, 0, 900000, "updates")


def publish_beside_a_backup(js, bursts, burst):
	"""The backup takes a chunk after each burst.  Returns the status of its last message."""
	with JetStream(js.server) as reader:
		inbox, _ = reader.begin_backup(chunk_size=1024, window_size=1024)
		for n in range(bursts):
			burst(n)
			if not (chunk := inbox.next()).payload:
				return chunk.status
			reader.pub(chunk.reply)
		return reader.chunks(inbox)[-1].status


@test(server=False, natsd_only=True)
def a_backup_that_fills_the_disk_is_ended():
	"""The stream fits; only the messages that it has discarded during the backup do not."""
	def burst(_):
		js.pipeline([("s.a", random.randbytes(20000)) for _ in range(25)])

	with server_on(32) as (js, _):
		js.stream(max_bytes=16 * MIB)
		for n in range(40):
			burst(n)
		equal(publish_beside_a_backup(js, 60, burst), "500 the disk is full, and the backup held removed messages")
		true(js.state()["bytes"] > 15 * MIB, "messages were evicted")


@test(server=False, natsd_only=True)
def small_messages_go_on_beside_a_slow_backup():
	with server_on(32) as (js, _):
		limit = largest_limit(js)
		send_small(js, 0, 400000, "plain")
		publish_beside_a_backup(js, 100, lambda _: send_small(js, 0, 2000, "plain"))
		true(js.state()["bytes"] > limit / 2, f"too little is left: {js.state()}")


@test(server=False, natsd_only=True)
def no_backup_is_ended_for_another_program():
	with server_on(64) as (js, folder):
		js.stream(max_bytes=4 * MIB)
		js.pipeline([("s.a", random.randbytes(20000)) for _ in range(200)])
		js.restart()
		inbox, _ = js.begin_backup(chunk_size=65536, window_size=65536)
		js.pipeline([("s.a", random.randbytes(20000)) for _ in range(200)])
		becomes(lambda: fill_folder(folder) and code(js.publish("s.a")), 10023)  # the journal and the reserve may give space back
		(folder / "filler").unlink()
		equal(js.chunks(inbox)[-1].status, "204")


@test(server=False, natsd_only=True)
def a_volume_of_48_mib_admits_37():
	with server_on(48) as (js, _):
		js.stream(max_bytes=37 * MIB)


class UnevenCluster(Cluster):
	def __init__(self, sizes):
		super().__init__()
		self.volumes = sizes

	def create(self):
		super().create()
		for node, mib in zip(self.servers, self.volumes):
			self.enter_context(volume(node.data, mib))


@contextlib.contextmanager
def overflowing_cluster(sizes, limit=20 * MIB):
	"""The first server leads S."""
	with UnevenCluster(sizes) as cluster:
		cluster.js.stream(max_bytes=limit)
		cluster.elect(cluster.servers[0])
		yield cluster
		for node in cluster.servers:
			becomes(lambda node=node: health(node), {"status": "ok"})
		true(any("removes old messages" in node.log() for node in cluster.servers), "nothing was evicted")
		cluster.agreed_state()


def small_messages_go_on_in_a_cluster(sizes):
	need_long()
	with overflowing_cluster(sizes) as cluster:
		send_small(cluster.js, 0, 460000, "plain")
		has_lost_only_its_excess(cluster.js, 20 * MIB)


for name, volumes in {"equal_volumes": (32, 32, 32), "smaller_followers": (200, 32, 32), "a_smaller_follower": (200, 200, 32),
                      "a_smaller_leader": (32, 200, 200)}.items():
	add(f"small_messages_go_on_with_{name}", lambda sizes=volumes: small_messages_go_on_in_a_cluster(sizes),
	    server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def large_messages_reach_the_largest_limit_of_small_volumes():
	with UnevenCluster((32, 32, 32)) as cluster:
		cluster.js.stream(max_bytes=20 * MIB)
		for _ in range(1000):
			cluster.js.store("s.a", body="x" * 50000)
		true(cluster.agreed_state()["bytes"] > 19 * MIB, "the stream is below its limit")


@test(server=False, natsd_only=True)
def smaller_followers_do_not_stop_their_stream():
	"""Another program slowly takes the room that the stream has left them."""
	with overflowing_cluster((200, 32, 32), 4 * MIB) as cluster:
		leader, *followers = cluster.servers
		js = cluster.connect(leader)

		def take_room_and_publish():
			for node in followers:
				with open(node.data / "other", "ab") as other:
					other.write(bytes(max(MIB // 16, shutil.disk_usage(node.data).free - 8 * MIB)))
			js.store("s.a")
			return evicted(js) > 0
		js.send("PUB s.a 0\r\n\r\n" * 120000)
		js.reaches("S", 120000)
		cluster.agreed_state()
		becomes(take_room_and_publish, True, 120, every=0.1, what="an eviction")  # after about 100 steps
		js.store("s.a")
		has_lost_only_its_excess(js, 4 * MIB)


@test(server=False, natsd_only=True)
def nothing_is_evicted_for_a_follower_that_has_missed_a_higher_limit():
	with UnevenCluster((200, 200, 32)) as cluster:
		leader, _, follower = cluster.servers
		cluster.js.stream(max_bytes=15 * MIB)
		cluster.elect(leader)
		follower.stop()
		js = cluster.connect(leader)
		send_small(js, 0, 60000, "long_subjects")
		js.stream(verb="UPDATE", max_bytes=100 * MIB)
		cluster.start(follower)
		follower.wait_log("'A > S' is stopped")
		equal(leader.copy_of()["first_seq"], 1)


def publish_without(cluster, leader, follower):
	"""The messages take more of the stopped follower's disk than it has, and more than max_bytes."""
	cluster.js.stream(max_bytes=4 * MIB)
	cluster.elect(leader)
	follower.stop()
	(follower.data / "filler").write_bytes(bytes(shutil.disk_usage(follower.data).free - 17 * MIB // 2))
	js = cluster.connect(leader)
	js.send("PUB s.a 0\r\n\r\n" * 120000)
	js.reaches("S", 120000)
	return js


@test(server=False, natsd_only=True)
def a_returning_follower_costs_an_idle_stream_nothing():
	with UnevenCluster((200, 200, 32)) as cluster:
		leader, _, follower = cluster.servers
		js = publish_without(cluster, leader, follower)
		time.sleep(2)  # the time for which a stream counts as receiving
		cluster.start(follower)
		wait_until(lambda: "'A > S' is stopped" in follower.log() or evicted(js), "a full follower", 60, 0.2)
		time.sleep(2)  # two of its requests to evict
		equal(leader.copy_of()["first_seq"], 1)
		becomes(lambda: (js.store("s.a"), health(follower))[1], {"status": "ok"}, 60, 0.2, "the follower, with new publishes")
		true(evicted(js) > 0, "nothing was evicted")
		has_lost_only_its_excess(js, 4 * MIB)


@test(server=False, natsd_only=True)
def a_returning_follower_costs_an_idle_stream_nothing_under_a_new_leader():
	"""That leader has only just stored a message that was published long before."""
	with UnevenCluster((200, 200, 32)) as cluster:
		leader, successor, follower = cluster.servers
		js = publish_without(cluster, leader, follower)
		becomes(lambda: successor.copy_of()["last_seq"], 120000, 60)
		cluster.elect(leader, META)
		with frozen(successor, "js"):
			js.store("s.a")
			time.sleep(2)  # the time for which a stream counts as receiving
			cluster.start(follower)
			follower.wait_log("'A > S' is stopped", 60)
		cluster.elect(successor)
		time.sleep(2)  # two of the follower's requests to evict
		equal(successor.copy_of()["first_seq"], 1)


@test(server=False, natsd_only=True)
def nothing_is_evicted_for_another_program():
	"""S is below its limit, and T at it."""
	with server_on(64) as (js, folder):
		js.stream(max_bytes=20 * MIB)
		js.stream("T", max_bytes=MIB)
		js.fill(100000)
		js.fill(40000, "t.a")
		js.restart()  # so that no checkpoint and no shrinking journal frees space just after the fill
		fill_folder(folder)
		becomes(lambda: "error" in health(js.server), True)
		before = [js.state(name)["first_seq"] for name in "ST"]
		for _ in range(20):
			true("error" in js.publish("s.a") and "error" in js.publish("t.a"), "a message was taken")
		equal([js.state(name)["first_seq"] for name in "ST"], before)


@test(server=False, natsd_only=True)
def a_program_that_takes_the_last_room_slowly_costs_only_the_excess_of_the_receiving_stream():
	"""The blocks of both streams take about half as much again as their limits."""
	with server_on(64) as (js, folder):
		js.stream(max_bytes=10 * MIB)
		js.fill(320000)
		js.stream("IDLE", max_bytes=4 * MIB)
		js.fill(130000, "idle.a")
		idle = js.state("IDLE")
		js.restart()
		with open(folder / "filler", "wb", buffering=0) as filler:
			filler.write(bytes(shutil.disk_usage(folder).free - 4 * MIB))
			becomes(lambda: (filler.write(bytes(MIB // 8)), code(js.publish("s.a")))[1], 10023, every=0.06)
		true(evicted(js) > 0, "nothing was evicted")
		js.restart()
		js.publish("s.a")
		has_lost_only_its_excess(js, 10 * MIB)
		equal(js.state("IDLE"), idle)


@test(server=False, natsd_only=True)
def small_messages_go_on_after_their_admission_beside_compressed_ones():
	with server_on(32) as (js, _):
		js.stream("A", max_bytes=8 * MIB, compression="s2")
		js.pipeline([("a.a", bytes(4000))] * 2200)
		js.restart()
		js.stream(max_bytes=15 * MIB)
		send_small(js, 0, 300000, "ids")
		js.server.wait_log("is shortened: the disk is full")


@test(server=False, natsd_only=True)
def small_messages_go_on_after_their_admission_beside_a_stream_without_a_limit():
	with server_on(32) as (js, _):
		js.stream("U")
		js.pipeline([("u.a", bytes(4000))] * 2000)
		js.restart()
		js.stream(max_bytes=13 * MIB)
		send_small(js, 0, 200000, "ids")
		js.server.wait_log("removes old messages before it reaches max_bytes")


def fill_nearly(server, folder):
	(folder / "filler").write_bytes(bytes(shutil.disk_usage(folder).free - MIB * 3 // 4))
	wait_until(lambda: "full" in str(health(server)), "the full disk")


@contextlib.contextmanager
def full_during_a_checkpoint():
	"""The checkpoint hangs before it deletes a block of S, which would make room.  COPY has the memory stream M as its source."""
	with (tempfile.TemporaryDirectory() as top,
	      Server(settings("max_file_store: 1G"), workers=1, start=False, http=True, binary=volatile_disk.install(build_dir(), top)) as server,
	      volume(store_of(server).parent, 32) as folder):
		disk = volatile_disk.VolatileDisk(server.dir)
		server.start()
		with JetStream(server) as js:
			js.stream(max_msgs=1)
			js.store("s.a", body="x" * 1000000)
			js.restart()
			js.stream("M", storage="memory")
			js.stream("COPY", sources=[{"name": "M"}])
			disk.set_faults(volatile_disk.REMOVAL_HANGS, ".blk")
			js.store("s.a", body="x" * 100000)
			wait_until(disk.hangs, "the checkpoint that deletes the first block")
			fill_nearly(server, folder)
			try:
				yield js, disk
			finally:
				disk.set_faults(0)


@test(server=False, natsd_only=True)
def no_publish_is_refused_for_space_that_a_running_checkpoint_gives_back():
	with full_during_a_checkpoint() as (js, disk):
		js.post("s.a", reply=js.replies.subject)
		wait_until(lambda: metric(js.server, "natsd_jetstream_waiting_requests") == 1 or "refuses messages" in js.server.log(), "the publish")
		disk.set_faults(0)
		equal(js.replies.next().json, {"stream": "S", "seq": 3})


@test(server=False, natsd_only=True)
def a_source_on_a_full_disk_does_not_wait_for_a_hung_checkpoint():
	with full_during_a_checkpoint() as (js, disk):
		js.store("m.a")
		equal(code(js.publish("s.a")), 10023)
		equal(js.state("COPY")["messages"], 0)
		disk.set_faults(0)
		js.reaches("COPY", 1)


@contextlib.contextmanager
def member_with_a_hung_checkpoint():
	"""That member leads S.  The last member is the meta leader."""
	with SmallCluster(volatile=True) as c:
		node = c.servers[0]
		c.js.stream(max_msgs=1)
		c.js.store("s.a", body="x" * 1000000)
		c.agreed_state()
		node.finish()
		c.recover()
		c.elect(node, "S")
		c.elect(c.servers[2], META)
		node.disk.set_faults(volatile_disk.REMOVAL_HANGS, ".blk")
		try:
			c.js.store("s.a", body="x" * 100000)
			wait_until(node.disk.hangs, "the checkpoint that deletes the first block")
			node.disturb()
			yield c, node
		finally:
			node.disk.set_faults(0)


@test(server=False, natsd_only=True)
def a_full_leader_answers_the_publishes_that_wait_for_a_checkpoint():
	with member_with_a_hung_checkpoint() as (c, node):
		js = c.connect(node)
		js.consumer("C")
		c.elect(node, "S.C")
		inbox, info = js.listen("replies"), js.listen("info")
		fill_nearly(node, node.data)
		js.send("PUB s.a replies 0\r\n\r\n" * 200 + "PUB $JS.API.CONSUMER.INFO.S.C info 0\r\n\r\n")
		info.next()
		replies = [inbox.next() for _ in range(200)]
		wait_until(lambda: c.leader("S") is not node, "another leader")
		refused = sum(bool(m.status) or code(m.json) == 10023 for m in replies)  # all, unless they came after the change
		equal(js.state()["last_seq"], 2 + len(replies) - refused)


@test(server=False, natsd_only=True)
def a_new_mirror_whose_last_delivery_waits_answers_no_direct_get():
	with member_with_a_hung_checkpoint() as (c, node):
		js = c.js
		js.stream("M", storage="memory", num_replicas=1, placement={"tags": ["n1"]}, allow_direct=True)
		js.store("m.a", body="value")
		with frozen(c.servers[1], "js"):
			js.stream("COPY", mirror={"name": "M"}, mirror_direct=True, num_replicas=1, placement={"tags": ["n0"]})
			fill_nearly(node, node.data)
		node.wait_log('refuses message 1 of "M"')
		for _ in range(20):
			equal(js.attempt("$JS.API.DIRECT.GET.M", {"last_by_subj": "m.a"}).text, "value")


@test(server=False, natsd_only=True)
def eight_threads_do_not_use_up_a_small_journal():
	with server_on(32, other="natsd { js_threads: 8 }") as (js, _):
		for n in range(24):
			js.stream(f"U{n}", max_msgs=2, compression="s2" if n % 2 else "none")
		body = bytes(30000)
		for burst in range(100):
			js.pipeline([(f"u{(burst + n // 12) % 24}.a", body) for n in range(96)])


@test(server=False, natsd_only=True)
def the_files_of_a_restore_do_not_count_against_its_limit():
	with server_on(32) as (js, _):
		js.stream(verb="UPDATE", max_bytes=largest_limit(js) - MIB)
		send_small(js, 0, 20000, "long_subjects")
		backup = js.backup()
	with server_on(32) as (js, _):
		equal(js.checked(js.restore(*backup))["state"]["messages"], 20000)


@test(server=False, natsd_only=True)
def nothing_is_evicted_from_a_compressed_stream_after_the_volume_has_gained_room():
	with server_on(32) as (js, folder):
		(folder / "earlier").write_bytes(bytes(12 * MIB))
		js.stream(max_bytes=10 * MIB, compression="s2")
		for _ in range(8):
			js.pipeline([("s.a", random.randbytes(65536)) for _ in range(16)])
		(folder / "earlier").unlink()
		send_small(js, 0, 6000, "long_subjects")
		js.pipeline([("s." + random.randbytes(100).hex(), b"") for _ in range(3000)])
		js.restart()
		with open(folder / "filler", "wb", buffering=0) as filler:
			becomes(lambda: (filler.write(bytes(MIB // 8)), code(js.publish("s.a")))[1], 10023, every=0.03)
		true("removes old messages" not in js.server.settled_log(), "messages were evicted")


@test(server=False, natsd_only=True)
def nothing_is_evicted_by_an_old_measure_of_compressed_blocks():
	"""The disk is nearly full while the stream has only random bytes, and again when it has grown by zeros."""

	def leave_free(size):
		with open(folder / "filler", "ab", buffering=0) as filler, contextlib.suppress(OSError):
			filler.write(bytes(max(0, shutil.disk_usage(folder).free - size)))

	def publish_while_nearly_full():
		"""A checkpoint, the journal and the reserve may give space back."""
		leave_free(MIB)
		return code(js.publish("s.a"))

	with server_on(32) as (js, folder):
		largest_limit(js, compression="s2")
		leave_free(5 * MIB)
		js.pipeline([("s.a", random.randbytes(1000)) for _ in range(200)])
		becomes(lambda: real_bytes(folder, ".blk") > 200000, True)
		(folder / "filler").unlink()
		send_small(js, 0, 480000, "plain")
		count = js.state()["messages"]
		becomes(lambda: publish_while_nearly_full() or js.state()["messages"] < count - 100, 10023)
		true(js.state()["messages"] > count - 100, "messages were evicted")


@test(server=False, natsd_only=True)
def nothing_is_evicted_for_a_stream_without_a_limit():
	with server_on(32) as (js, _):
		js.stream(max_bytes=8 * MIB)
		js.stream("T")
		js.fill(250000)
		first = js.state()["first_seq"]
		becomes(lambda: [code(js.publish("t.a", bytes(20000))) for _ in range(50)], [10023] * 50, 60)
		equal(js.state()["first_seq"], first)


@test(server=False, natsd_only=True)
def an_erasure_needs_no_room_for_a_copy_of_the_index():
	def index_has_it():
		return any(b"private" in data for index in store_of(js.server).glob("index*") for data in contents(index).values())
	with server_on(64) as (js, folder):
		js.stream()
		js.store("s.private")
		js.fill(60000, "s.{}." + "x" * 100)
		js.restart()
		true(index_has_it(), "the subject cannot be seen in the index")
		(folder / "spare").write_bytes(bytes(2 * MIB))
		fill_folder(folder)
		(folder / "spare").unlink()
		js.api("STREAM.MSG.DELETE.S", {"seq": 1})
		equal(index_has_it(), False)


main()
