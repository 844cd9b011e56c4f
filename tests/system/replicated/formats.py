#!/usr/bin/env python3
"""The stores and logs that a cluster of an earlier release left behind still open.

	formats.py --record FILE.tar.xz	writes a sample with this build; kept samples never change
	formats.py --record-extensions FILE.tar.xz	likewise, with an order per key and receipts of dead letters
	formats.py --record-marks FILE.tar.xz	likewise, with marks for earlier releases
	formats.py --record-series FILE.tar.xz	likewise, with series of messages in the journals
"""

import os
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from harness import Skip, build_dir, equal, main, server_binary, test, true, wait_until
from harness.cluster import META, Cluster
from harness.installation import command, install_build
from harness.jetstream import becomes, dead_letters, has, seqs
from harness.letter_rounds import NEVER, send_round, store_letter
from harness.operate import refuses_to_start
from harness.storage import contents, marks

SAMPLES = Path(__file__).resolve().parent / "data"
CENTURY = 100 * 365 * 86400 * 10**9
KEYED = {"C": 3, "ALONE": 1}  # consumers, and their replicas
MARKS = ["KEYED order_key", "LETTERS cluster_letters"]
START_MARK = "natsd.features.ID consumer_task"
SERIES = {seq: f"<{seq}>".ljust(100, ".") for seq in range(1, 601)}  # payloads; the stream keeps the last 500
FEW_CHECKPOINTS = "}\nnatsd { write_cache: 2MB, write_cache_age: 1h"


def restart(c):
	for node in c.servers:
		node.finish()
	c.recover()


def save(c, path):
	with tarfile.open(path, "w:xz", preset=1) as archive:
		for node in c.servers:
			archive.add(node.data, node.name)
	c.recover()


def crash_and_save(c, path):
	for node in c.servers:
		node.crash()
	save(c, path)


def record(path):
	"""A clean restart leaves snapshots, and the crash at the end leaves entries behind them."""
	with Cluster() as c:
		c.js.stream()
		c.js.consumer(ack_wait=CENTURY)
		c.js.fill(5)
		c.js.ack(c.js.fetch(2)[0])
		restart(c)
		c.js.fill(5, first=5)
		c.js.remove(7)
		c.agreed_state()
		crash_and_save(c, path)


def record_extensions(path):
	"""Before the restart, and again after it, a key gets an open delivery and two held messages."""
	with Cluster() as c:
		c.js.stream()
		c.js.stream("D")
		for name, replicas in KEYED.items():
			c.js.consumer(name, ack_wait=CENTURY, num_replicas=replicas, metadata={"natsd.order_key": "2"})
		for origin, key in enumerate("ab"):
			restart(c)
			c.js.store(*[f"s.{key}"] * 3, f"s.after-{key}")
			for name in KEYED:
				c.js.ack(c.js.fetch(2, name)[1])
			store_letter(c, 5 + origin, meta_index=NEVER + origin)
		for asset in "S", "S.C", "D":
			c.agreed_state(asset)
		crash_and_save(c, path)


def formats(c):
	return [(node.data / "natsd/keys").read_bytes()[8] for node in c.servers]


def send_series(c):
	"""Another stream raises the format first.  Ids and removals stand between the messages of S."""
	def is_raised():
		c.js.fill(300, "first.a", size=100)
		return formats(c) == [2] * 3

	c.js.stream("FIRST", max_msgs=1)
	wait_until(is_raised, "format 2")
	for seq, text in SERIES.items():
		c.js.post("s.a", text, {"Nats-Msg-Id": str(seq)})
	becomes(lambda: c.js.state("S")["last_seq"], len(SERIES))
	c.agreed_state()


def record_series(path):
	"""A later commit shows that those of the series are durable."""
	with Cluster(jetstream=FEW_CHECKPOINTS) as c:
		c.js.stream(max_msgs=500, duplicate_window=CENTURY)
		restart(c)
		send_series(c)
		time.sleep(1)
		c.js.stream("LATER")
		time.sleep(1)
		for node in c.servers:
			journal = b"".join(contents(node.data / "natsd/journal").values())
			true(sum(text.encode() not in journal for text in SERIES.values()) > 300, f"{node} has few messages in series")
		crash_and_save(c, path)


def use_marked_features(c):
	"""S is on n0 and n1.  With n1 stopped, NEW and GONE cannot choose their start."""
	first, second, third = c.servers
	c.js.stream(num_replicas=2, placement={"tags": ["!n2"]})
	c.js.stream("D")
	c.js.consumer("PLAIN")
	c.js.consumer("KEYED", metadata={"natsd.order_key": "2"})
	c.js.consumer("LETTERS", max_deliver=1, metadata=dead_letters("d.a"))
	c.js.fill(3)
	c.agreed_state("S", 2)
	c.elect(third, META)
	c.elect(second, "S")
	second.crash()
	for name in "NEW", "GONE":
		c.js.post(f"$JS.API.CONSUMER.CREATE.S.{name}", reply="unanswered", body={"stream_name": "S", "config": {
			"durable_name": name, "ack_policy": "explicit", "deliver_policy": "new"}})
		becomes(lambda name=name: bool(first.copy_of("S." + name)), True)
	c.js.post("$JS.API.CONSUMER.DELETE.S.GONE", reply="unanswered")
	becomes(lambda: first.copy_of("S.GONE"), None)
	first.finish()


def record_marks(path):
	with Cluster() as c:
		use_marked_features(c)
		c.servers[2].finish()
		save(c, path)


def check_marked_features(c):
	equal(c.js.api("CONSUMER.NAMES.S")["consumers"], ["KEYED", "LETTERS", "NEW", "PLAIN"])
	c.js.store("s.a")
	for name, seq in ("KEYED", 1), ("LETTERS", 1), ("NEW", 4), ("PLAIN", 1):
		equal(seqs(c.js.fetch(1, name)), [seq])
		c.agreed_state("S." + name, 2)


class Restored(Cluster):
	def __init__(self, sample):
		super().__init__()
		self.sample = SAMPLES / sample

	def create(self):
		super().create()
		home = Path(self.servers[0].dir)
		with tarfile.open(self.sample) as archive:
			archive.extractall(home, filter="tar")  # the default filter would drop the owner
		for node in self.servers:
			(home / node.name).rename(node.data)


def check_recorded(sample):
	with Restored(sample) as c:
		equal(c.agreed_messages(), {seq: str(seq - 1) for seq in range(1, 11) if seq != 7})
		equal(c.agreed_state("S.C"), {"delivered": 2, "pending": 1})
		equal(seqs(c.js.fetch(1)), [3])


@test(server=False, natsd_only=True)
def format_1_opens():
	check_recorded("format1.tar.xz")


@test(server=False, natsd_only=True)
def a_cluster_of_release_1_2_opens():
	check_recorded("release-1.2.tar.xz")


@test(server=False, natsd_only=True)
def order_keys_and_receipts_open():
	with Restored("extensions.tar.xz") as c:
		c.js.store("s.a", "s.b", "s.c")
		for name in KEYED:
			equal(seqs(c.js.fetch(1, name)), [11])
			has(c.js.progress(name), num_pending=6, num_ack_pending=3)
			for number, seq in (1, 1), (3, 5):
				c.js.request(f"$JS.ACK.S.{name}.1.{seq}.{number}.1.0", "+ACK")
			equal(seqs(c.js.fetch(2, name)), [2, 6])
		equal([send_round(c, meta_index=NEVER + origin)[1] for origin in (0, 1)], [[5], [6]])


def check_series(c):
	equal(c.agreed_messages(), dict(list(SERIES.items())[100:]))


def replay_series(sample, store_format):
	with Restored(sample) as c:
		equal(formats(c), [store_format] * 3)
		check_series(c)
		has(c.js.publish("s.a", "", {"Nats-Msg-Id": "550"}), seq=550, duplicate=True)
		# Replication would make up for a replay that has lost them.
		equal([line for node in c.servers for line in node.settled_log().splitlines() if " lost" in line and "store:" in line], [])


@test(server=False, natsd_only=True)
def series_are_replayed():
	"""The format stays, so that a failed upgrade can fall back to the release that wrote them."""
	replay_series("series.tar.xz", 1)


@test(server=False, natsd_only=True)
def format_2_opens():
	replay_series("format2.tar.xz", 2)


@test(server=False, natsd_only=True)
def only_a_crash_leaves_format_2():
	with Cluster(jetstream=FEW_CHECKPOINTS) as c:
		crashed, stopped, restarted = c.servers
		c.js.stream(max_msgs=500)
		equal(formats(c), [1] * 3)
		send_series(c)
		restarted.disturb()
		equal(command(restarted, "restart-js")[0], 0)
		crashed.crash()
		stopped.finish()
		equal(formats(c), [2, 1, 1])
		c.recover()
		check_series(c)
		crashed.finish()
		equal(formats(c)[0], 1)
		c.recover()


def earlier_release():
	if not (old := os.environ.get("NATSD_OLD")):
		raise Skip("no NATSD_OLD")
	return old


class RestoredAndStopped(Restored):
	def create(self):
		super().create()
		for node in self.servers:
			node.start()
			node.replace(os.environ["NATSD_OLD"], wipe=False)


@test(server=False, natsd_only=True)
def an_earlier_release_has_the_series_after_one_start_and_stop():
	"""Each server is started alone, so no replication helps."""
	earlier_release()
	with RestoredAndStopped("series.tar.xz") as c:
		check_series(c)


@test(server=False, natsd_only=True)
def an_earlier_release_refuses_a_crashed_member_until_it_is_stopped():
	old = earlier_release()
	with Cluster(jetstream=FEW_CHECKPOINTS) as c:
		c.js.stream(max_msgs=500)
		send_series(c)
		for node in c.servers:
			node.crash()
		for node in c.servers:
			before, node.binary = contents(node.data / "natsd"), old
			refuses_to_start(node, "written by a later release of natsd")
			true(contents(node.data / "natsd") == before, "the store was changed")
			node.binary = server_binary()
			node.start()
			node.replace(old, wipe=False)
		c.recover()
		check_series(c)


@test(server=False, natsd_only=True)
def an_earlier_release_takes_over_from_a_running_member():
	old = earlier_release()
	with tempfile.TemporaryDirectory(dir=build_dir()) as root, \
	     Cluster(binaries=[install_build(old, root)] * 3, jetstream=FEW_CHECKPOINTS) as c:
		def upgrade_to(supervisor):
			install_build(supervisor, root)
			for node in c.servers:
				node.disturb()
				status, output = command(node, "upgrade")
				equal(status, 0, output)

		c.js.stream(max_msgs=500)
		upgrade_to(server_binary())
		send_series(c)
		upgrade_to(old)
		check_series(c)


@test(server=False, natsd_only=True)
def marks_open():
	with Restored("marks.tar.xz") as c:
		check_marked_features(c)


@test(server=False, natsd_only=True)
def marks_are_written_and_stay_in_the_store():
	with Cluster() as c:
		first = c.servers[0]
		use_marked_features(c)
		equal(set(marks(first.data, "A")), {*MARKS, START_MARK})
		c.recover()
		check_marked_features(c)
		told = [str(c.js.api("CONSUMER.LIST.S")).encode(), c.js.backup()[1]]
		for node in c.servers:
			node.finish()
			told += contents(node.data / "natsd-raft").values()
		equal(marks(first.data, "A"), MARKS)
		for text in b"cluster_letters", b"consumer_task", b"natsd.features":
			true(not any(text in data for data in told), f"{text} has left the store")


if sys.argv[1:2] == ["--record"]:
	record(sys.argv[2])
elif sys.argv[1:2] == ["--record-extensions"]:
	record_extensions(sys.argv[2])
elif sys.argv[1:2] == ["--record-series"]:
	record_series(sys.argv[2])
elif sys.argv[1:2] == ["--record-marks"]:
	record_marks(sys.argv[2])
else:
	main()
