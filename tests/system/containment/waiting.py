#!/usr/bin/env python3
"""Requests that wait hold up neither other streams nor core NATS, and still take effect exactly once."""

import base64
import contextlib
import os
import signal
import sys
import tempfile
import time
from pathlib import Path

from harness import Server, Skip, add, build_dir, equal, main, seconds, true, volatile_disk, wait_until
from harness.cluster import Cluster, eventually, frozen
from harness.files import matching
from harness.jetstream import (
	MS,
	SECOND,
	JetStream,
	becomes,
	code,
	dead_letters,
	from_now,
	has,
	in_batch,
	schedule,
	settings,
)
from harness.storage import marks
from harness.web import get, health, metric, page, raftz

RING = 2 << 20
SMALL_RINGS = f"natsd {{ ring_bytes: {RING} }}\n"
ONE_OWNER = f"natsd {{ ring_bytes: {RING}, js_threads: 1 }}\n"  # each keeps the message that it has read last
ACCOUNTS = "accounts { a { jetstream: on, users: [{user: a, pass: a}] }, b { jetstream: on, users: [{user: b, pass: b}] } }\n"


def case(function):
	add(function.__name__, function, server=False, natsd_only=True)


@contextlib.contextmanager
def slow_disk(jetstream="", natsd=SMALL_RINGS):
	"""Yields clients of two accounts, with a file stream S and a memory stream M, and the disk."""
	with (
		tempfile.TemporaryDirectory() as top,
		Server(settings(jetstream, natsd + ACCOUNTS), workers=1, http=True, start=False,
		       binary=volatile_disk.install(build_dir(), top)) as server,
	):
		disk = volatile_disk.VolatileDisk(server.dir)
		server.start()
		with JetStream(server, "a") as a, JetStream(server, "b") as b:
			a.stream()
			b.stream("M", storage="memory", max_msgs=10)
			try:
				yield a, b, disk
			finally:
				disk.set_stalled(False)
				disk.set_faults(0)


def restart_all(a, b):
	"""Afterwards the messages are only in their files."""
	if not sys.platform.startswith("linux"):
		raise Skip("only Linux tells whether a read would wait")
	a.restart()
	b.close()
	b.open()
	b.stream("M", storage="memory", max_msgs=10)


def flood(js, count, size=1000, reply=None):
	for n in range(count):
		js.post("s.a", str(n).ljust(size), reply=reply)
	js.flush()


def turn_the_ring(js):
	for _ in range(3 * RING // 200000):
		js.store("m.a", body="x" * 200000)


@case
def reads_go_on_while_the_journal_fails():
	with slow_disk() as (a, _, disk):
		a.store("s.a", body="durable")
		disk.set_full(True)
		a.post("s.a")
		a.server.wait_log("the journal cannot be written")
		wait_until(lambda: "write error" in str(health(a.server)), "the failure")
		equal(base64.b64decode(a.api("STREAM.MSG.GET.S", {"seq": 1})["message"]["data"]), b"durable")
		true("error" in a.ask("STREAM.MSG.GET.S", {"seq": 2}), "a power cut would give this sequence to another message")
		equal(a.api("STREAM.INFO.S")["state"]["first_seq"], 1)
		disk.set_full(False)


@case
def no_get_shows_a_removal_that_a_failing_journal_holds_up():
	with slow_disk() as (a, _, disk):
		a.stream(verb="UPDATE", max_msgs_per_subject=1)
		a.store("s.other")
		a.store("s.a")
		disk.set_full(True)
		a.post("s.a")
		a.server.wait_log("the journal cannot be written")
		wait_until(lambda: "write error" in str(health(a.server)), "the failure")
		has(a.ask("STREAM.MSG.GET.S", {"seq": 2})["error"], code=500)
		has(a.api("STREAM.MSG.GET.S", {"last_by_subj": "s.other"})["message"], seq=1)
		disk.set_full(False)


@case
def a_publish_is_not_acknowledged_before_its_sync():
	def is_synced():
		"""A stalled earlier commit would hold back even a premature reply."""
		journal = {f.st_ino for f in matching(a.server.dir, "data/natsd/journal/*").values()}
		return not any(inode in journal for _, inode, _, _ in disk.unsynced())

	with slow_disk() as (a, b, disk):
		acks = a.listen()
		for seq in range(1, 5):
			wait_until(is_synced, "the sync of the journal", every=0.03)
			disk.set_stalled(True)
			a.post("s.a", reply=acks.subject)
			a.flush()
			b.store("m.a")  # natsd-js has seen the publish
			true(not a.poll(acks, 0.1), "a reply before the sync")
			disk.set_stalled(False)
			has(acks.next().json, seq=seq)


@case
def other_streams_and_the_api_go_on_beside_a_stalled_disk():
	with slow_disk() as (a, b, disk):
		disk.set_stalled(True)
		acks = a.listen()
		a.post("s.a", reply=acks.subject)
		a.post("$JS.API.STREAM.CREATE.T", {"name": "T"}, reply=acks.subject)
		a.post("$JS.API.STREAM.LIST", reply=acks.subject)
		a.flush()
		turn_the_ring(b)
		b.stream("N", storage="memory")
		equal(len(b.api("STREAM.LIST")["streams"]), 2)
		has(b.api("INFO"), streams=2)
		wait_until(lambda: "does not complete its writes" in health(a.server).get("error", ""), "health", 30, every=0.2)
		a.server.wait_log("[ERR] JetStream disk does not complete its writes")
		disk.set_stalled(False)
		a.server.wait_log("JetStream disk completes its writes again")
		stored, created, listed = (m.json for m in acks.take(3))
		equal((stored["seq"], created["did_create"], listed["total"]), (1, True, 2))
		becomes(lambda: health(a.server)["status"], "ok")


@case
def waiting_requests_take_few_turns():
	"""An idle natsd-js takes 10 turns a second.  Polling would take at least 200."""
	def turns():
		return metric(a.server, "natsd_jetstream_turn_cpu_seconds_count")

	with slow_disk() as (a, _, disk):
		a.store("s.a")
		replies = a.listen()
		disk.set_stalled(True)
		a.post("$JS.API.STREAM.MSG.DELETE.S", {"seq": 1}, reply=replies.subject)
		a.post("s.a", reply=replies.subject)  # parked behind the erasure
		a.flush()
		began, before = time.monotonic(), turns()
		equal(a.poll(replies, 1), None)
		rate = (turns() - before) / (time.monotonic() - began)
		true(rate < 80, f"{rate:.0f} turns a second")
		disk.set_stalled(False)
		erased, stored = (m.json for m in replies.take(2))
		equal((erased["success"], stored["seq"]), (True, 2))


@case
def a_shutdown_serves_waiting_publishes():
	with slow_disk() as (a, _, disk):
		a.store("s.a")
		disk.set_stalled(True)
		a.post("$JS.API.STREAM.MSG.DELETE.S", {"seq": 1}, reply=a.replies.subject)
		flood(a, 10)  # parked behind the erasure
		becomes(lambda: metric(a.server, "natsd_jetstream_waiting_requests") >= 10, True)
		a.server.process.send_signal(signal.SIGTERM)
		a.server.wait_log("Initiating Shutdown")
		disk.set_stalled(False)
		a.restart()
		has(a.state(), messages=10, last_seq=11)


@case
def reads_wait_for_a_hung_disk_while_other_streams_go_on():
	bodies = [letter * 20000 for letter in "abcd"]
	with slow_disk() as (a, b, disk):
		a.stream(verb="UPDATE", allow_direct=True)
		for letter, body in zip("abcd", bodies):
			a.store(f"s.{letter}", body=body)
		a.consumer()
		restart_all(a, b)
		becomes(lambda: a.progress()["num_pending"], 4)
		equal(a.request("$JS.API.DIRECT.GET.S.s.d").text, bodies[3])
		disk.set_stalled(volatile_disk.READS)
		pulled, got, batch, lasts = a.pull(4), a.listen(), a.listen(), a.listen()
		a.post("$JS.API.STREAM.MSG.GET.S", {"seq": 2}, reply=got.subject)
		a.post("$JS.API.DIRECT.GET.S", {"seq": 1, "batch": 4}, reply=batch.subject)
		a.post("$JS.API.DIRECT.GET.S", {"multi_last": ["s.*"]}, reply=lasts.subject)
		a.flush()
		wait_until(lambda: "does not complete its reads" in health(a.server).get("error", ""), "health")
		turn_the_ring(b)
		equal(page(a.server, "jsz?streams=1")["streams"], 2)
		a.server.wait_log("[ERR] JetStream disk does not complete its reads", 30)
		disk.set_stalled(False)
		equal(base64.b64decode(got.next().json["message"]["data"]).decode(), bodies[1])
		for inbox in pulled, batch, lasts:
			equal([m.text for m in inbox.take(4)], bodies)
		becomes(lambda: health(a.server)["status"], "ok")


@case
def removals_and_backups_wait_for_a_hung_disk_while_other_streams_go_on():
	with slow_disk() as (a, b, disk):
		a.stream("L", max_msgs=4)
		a.stream("P")
		a.stream("D")
		a.stream("Q", retention="workqueue")
		a.consumer(stream="Q")
		for name in "slpqd":
			for _ in range(4):
				a.store(name + ".a", body=base64.b64encode(os.urandom(30000)).decode())
		restart_all(a, b)
		job = a.fetch(4, stream="Q")[0]
		for name in "SLPD":
			equal(a.state(name)["messages"], 4)
		chunks, replies = a.listen(), a.listen()
		disk.set_stalled(volatile_disk.READS)
		a.post("$JS.API.STREAM.SNAPSHOT.S", {"deliver_subject": chunks.subject, "chunk_size": 1 << 20}, reply=replies.subject)
		a.post("l.a", reply=replies.subject)
		a.post("$JS.API.STREAM.PURGE.P", {"keep": 1}, reply=replies.subject)
		a.post("$JS.API.STREAM.MSG.DELETE.D", {"seq": 1, "no_erase": True}, reply=replies.subject)
		a.post(job.reply, "+ACK")
		a.flush()
		wait_until(lambda: "does not complete" in health(a.server).get("error", ""), "health")
		turn_the_ring(b)
		disk.set_stalled(False)
		outcome = {key: value for m in replies.take(4) for key, value in m.json.items()}
		equal((outcome.get("error"), outcome["seq"], outcome["purged"]), (None, 5, 3))
		becomes(lambda: [a.state(name)["first_seq"] for name in "LPQD"], [2, 4, 2, 2])
		archive, end = chunks.take(2)
		equal((round(len(archive.payload) / 40000), end.status, end.text), (4, "", ""))


@case
def publishes_and_new_consumers_wait_for_the_messages_that_they_depend_on():
	def large():
		return base64.b64encode(os.urandom(30000)).decode()

	with slow_disk() as (a, b, disk):
		configs = {"E": {}, "B": {"allow_atomic": True}, "F": {"allow_batched": True}, "I": {}, "T": {},
		           "D": {"allow_direct": True}, "W": {"allow_msg_schedules": True}}
		for name, config in configs.items():
			a.stream(name, **config)
			for letter in "abc":
				a.store(f"{name.lower()}.{letter}", body=large(), headers={"Nats-Msg-Id": letter})
		since = a.api("STREAM.MSG.GET.T", {"seq": 2})["message"]["time"]
		until = a.api("STREAM.MSG.GET.D", {"seq": 3})["message"]["time"]
		restart_all(a, b)
		for name in configs:
			a.store(name.lower() + ".d")
		replies = {name: a.listen() for name in "EBITD"} | {"F": a.listen("fast.>")}
		expected = {"Nats-Expected-Last-Subject-Sequence": "1"}
		a.store("w.plan", headers=schedule("@at " + from_now(1), "w.out", Source="w.a"))
		disk.set_stalled(volatile_disk.READS)
		a.post("e.a", headers=expected, reply=replies["E"].subject)
		a.post("b.a", headers=expected | in_batch("b", 1, 1), reply=replies["B"].subject)
		a.post("f.a", headers=expected, reply="fast.b.50.fail.1.2.$FI")
		a.post("i.a", headers={"Nats-Msg-Id": "b"}, reply=replies["I"].subject)
		config = {"durable_name": "C", "deliver_policy": "by_start_time", "opt_start_time": since}
		a.post("$JS.API.CONSUMER.CREATE.T.C", {"stream_name": "T", "config": config}, reply=replies["T"].subject)
		a.post("$JS.API.DIRECT.GET.D", {"multi_last": ["d.b"], "up_to_time": until}, reply=replies["D"].subject)
		a.flush()
		wait_until(lambda: "does not complete" in health(a.server).get("error", ""), "health")
		turn_the_ring(b)
		disk.set_stalled(False)
		equal([replies[name].next().json.get("seq") for name in "EBFI"], [5, 5, 5, 2])
		has(replies["T"].next().json, num_pending=3)
		equal(replies["D"].next().headers["Nats-Sequence"], "2")
		becomes(lambda: len(a.ask("STREAM.MSG.GET.W", {"last_by_subj": "w.out"}).get("message", {}).get("data", "")), 53336)


@case
def a_backup_is_whole_although_its_read_ahead_times_out():
	with slow_disk() as (a, b, disk):
		for _ in range(20):
			a.store("s.a", body=base64.b64encode(os.urandom(7500)).decode())
		restart_all(a, b)
		for n in range(100):  # the store learns where the messages are, and then reads each by itself
			a.api("STREAM.MSG.GET.S", {"seq": 1 + n * 7 % 20})
		chunks = a.listen()
		disk.set_stalled(volatile_disk.LARGE_READS)
		a.post("$JS.API.STREAM.SNAPSHOT.S", {"deliver_subject": chunks.subject, "chunk_size": 1 << 20}, reply="unused")
		a.flush()
		wait_until(lambda: "does not complete" in health(a.server).get("error", ""), "health")
		disk.set_stalled(False)
		equal(len(chunks.next().payload) // 10000, 20)


@case
def a_get_by_subject_that_times_out_leaves_the_index_alone():
	with slow_disk() as (a, b, disk):
		for letter in "abc":
			a.store(f"s.{letter}", body=letter * 40000)
		restart_all(a, b)
		a.store("s.d")
		replies = a.listen()
		disk.set_stalled(volatile_disk.READS)
		a.post("$JS.API.STREAM.MSG.GET.S", {"last_by_subj": "s.a"}, reply=replies.subject)
		a.flush()
		wait_until(lambda: "does not complete" in health(a.server).get("error", ""), "health")
		a.post("s.d", headers={"Nats-Expected-Last-Subject-Sequence": "4"}, reply=replies.subject)
		a.flush()
		turn_the_ring(b)
		disk.set_stalled(False)
		equal(sorted(m.json.get("message", m.json)["seq"] for m in replies.take(2)), [1, 5])


def await_stuck_reads(js):
	js.flush()
	wait_until(lambda: "does not complete its reads" in health(js.server).get("error", ""), "health")


def nothing_is_damaged(js):
	becomes(lambda: health(js.server)["status"], "ok")
	equal([word for word in ("damaged", "made again", "lost") if word in js.server.settled_log()], [])


@case
def requests_wait_for_the_subject_index_while_other_streams_go_on():
	def subject(n):
		return f"s.{n % 1000}.{n}.".ljust(300, "x")

	with slow_disk() as (a, b, disk):
		a.stream(verb="UPDATE", max_msgs_per_subject=1)
		for n in range(4000):  # more than the index keeps outside its runs
			a.post(subject(n), "old")
		a.reaches("S", 4000)
		restart_all(a, b)
		a.store(subject(0), body="new")
		replies = {name: a.listen() for name in ("first", "get", "absent", "put", "list")}
		disk.set_stalled(volatile_disk.READS)
		a.post("$JS.API.STREAM.MSG.GET.S", {"seq": 2000}, reply=replies["first"].subject)
		await_stuck_reads(a)  # by now no page is believed to be in memory any more
		a.post("$JS.API.STREAM.MSG.GET.S", {"last_by_subj": subject(7)}, reply=replies["get"].subject)
		a.post("$JS.API.STREAM.MSG.GET.S", {"last_by_subj": "s.none"}, reply=replies["absent"].subject)
		a.flush()
		turn_the_ring(b)
		disk.set_stalled(volatile_disk.FAULTS)
		equal([replies[name].next().json["message"]["seq"] for name in ("first", "get")], [2000, 8])
		equal(code(replies["absent"].next().json), 10037)
		disk.set_stalled(volatile_disk.READS)
		a.post("$JS.API.STREAM.INFO.S", {"subjects_filter": "s.5.>"}, reply=replies["list"].subject)
		a.post(subject(3999), "new", reply=replies["put"].subject)
		await_stuck_reads(a)
		turn_the_ring(b)
		equal(page(a.server, "jsz?streams=1")["streams"], 2)
		disk.set_stalled(False)
		equal(replies["put"].next().json["seq"], 4002)
		equal(replies["list"].next().json["state"]["subjects"], {subject(n): 1 for n in range(5, 4000, 1000)})
		becomes(lambda: [a.state()[key] for key in ("messages", "num_subjects")], [4000, 4000])
		nothing_is_damaged(a)


@case
def subjects_are_counted_right_although_the_index_was_late():
	with slow_disk() as (a, b, disk):
		a.stream(verb="UPDATE", max_msgs_per_subject=2)
		for letter in "aabbcc":
			a.store(f"s.{letter}", body=letter * 20000)
		restart_all(a, b)
		a.store("s.d")
		replies = a.listen()
		disk.set_stalled(volatile_disk.READS)
		a.post("$JS.API.STREAM.MSG.GET.S", {"seq": 3}, reply="unused")
		await_stuck_reads(a)
		a.post("s.a", reply=replies.subject)
		a.post("$JS.API.STREAM.MSG.DELETE.S", {"seq": 5, "no_erase": True}, reply=replies.subject)
		a.flush()
		turn_the_ring(b)
		equal(page(a.server, "jsz?streams=1")["streams"], 2)
		disk.set_stalled(False)
		equal([m.json.get("error") for m in replies.take(2)], [None, None])
		for _ in range(2):
			equal(a.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"], {"s.a": 2, "s.b": 2, "s.c": 1, "s.d": 1})
			nothing_is_damaged(a)
			a.restart()


REPUBLISH = {"republish": {"src": ">", "dest": "seen.>"}}  # it reads the previous message of the subject


def store_large(js, *subjects):
	js.store(*subjects, body="x" * 40000)


def outlast_stuck_reads(a, b, disk):
	await_stuck_reads(a)
	turn_the_ring(b)
	disk.set_stalled(False)


@case
def messages_of_the_server_wait_for_what_their_checks_read():
	with slow_disk(natsd=ONE_OWNER) as (a, b, disk):
		a.stream("W", allow_msg_schedules=True, **REPUBLISH)
		a.stream("D", **REPUBLISH)
		a.stream("K", subject_delete_marker_ttl=3600 * SECOND, max_msgs_per_subject=1, **REPUBLISH)
		a.consumer(max_deliver=1, ack_wait=3600 * SECOND, metadata=dead_letters("d.a"))
		store_large(a, "w.out", "d.a")
		restart_all(a, b)
		a.store("w.z", "d.z", "s.a")
		job, = a.fetch()
		seen = {name: a.listen("seen." + name) for name in ("w.out", "d.a", "k.a")}
		disk.set_stalled(volatile_disk.ONLY_LARGE_READS)
		a.post("w.plan", headers=schedule("@at " + from_now(0), "w.out"))
		a.post(job.reply, "-NAK")
		a.pull()
		a.post("k.a", headers={"Nats-TTL": 1})
		outlast_stuck_reads(a, b, disk)
		equal([seen[name].next().headers["Nats-Last-Sequence"] for name in ("w.out", "d.a")], ["1", "1"])
		has(seen["k.a"].take(2)[1].headers, **{"Nats-Marker-Reason": "MaxAge", "Nats-Last-Sequence": "1"})
		equal(([a.state(name)["last_seq"] for name in "WD"], "refuses" in a.server.settled_log()), ([4, 3], False))


@case
def a_batch_times_out_once_the_requests_before_its_deadline_have_run():
	"""Builds with kill points abort if no signal tells the batch of that."""
	with slow_disk("limits { batch { timeout: 1s } }", ONE_OWNER) as (a, b, disk):
		a.stream("B", allow_atomic=True)
		store_large(a, "b.a", "b.c")
		restart_all(a, b)
		a.store("b.z")
		abandoned, stored = a.listen("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.B"), a.listen()
		a.request("b.b", headers=in_batch("b", 1))
		disk.set_stalled(volatile_disk.ONLY_LARGE_READS)
		a.post("b.a", headers={"Nats-Expected-Last-Subject-Sequence": 1}, reply=stored.subject)
		await_stuck_reads(a)
		early = a.poll(abandoned, 1)
		disk.set_stalled(False)
		has(stored.next().json, seq=4)
		has((early or abandoned.next()).json, reason="timeout")


@case
def a_commit_an_erasure_and_a_trace_wait_for_what_they_read():
	with slow_disk("limits { batch { timeout: 1h } }", ONE_OWNER) as (a, b, disk):
		a.stream("B", allow_atomic=True)
		a.stream("T")
		store_large(a, "b.a", "b.b", "s.a", "t.a")
		restart_all(a, b)
		a.store("b.z", "s.z", "t.z")
		for seq, subject in enumerate(("b.a", "b.b"), 1):
			a.request(subject, headers=in_batch("b", seq) | {"Nats-Expected-Last-Subject-Sequence": seq})
		committed, erased, events = a.listen(), a.listen(), a.listen("trace")
		disk.set_stalled(volatile_disk.ONLY_LARGE_READS)
		a.post("b.c", "last", headers=in_batch("b", 3, 1), reply=committed.subject)
		a.post("$JS.API.STREAM.MSG.DELETE.S", {"seq": 1}, reply=erased.subject)
		a.post("t.a", headers={"Nats-Trace-Dest": "trace", "Nats-Trace-Only": 1, "Nats-Expected-Last-Subject-Sequence": 1})
		true("the disk does not answer" in events.next().text, "the reason in the trace")
		outlast_stuck_reads(a, b, disk)
		has(committed.next().json, seq=6, count=3)
		has(erased.next().json, success=True)
		equal((a.texts("B")[3:], a.state()["messages"]), (["", "", "last"], 1))


@case
def a_new_source_waits_for_the_last_message_of_its_stream():
	"""It asks as soon as its stream is loaded, so the account is enabled only when the disk hangs."""
	with slow_disk() as (a, b, disk):
		asked = a.listen("far.>")
		a.stream("T", max_msgs=1)
		store_large(a, "t.a", "t.a")
		a.stream("T", verb="UPDATE", sources=[{"name": "O", "external": {"api": "far", "deliver": "here"}}])
		start = asked.next().json["config"]["opt_start_time"]
		a.server.configure(settings(other=SMALL_RINGS + ACCOUNTS.replace("jetstream: on", "jetstream: off", 1)))
		restart_all(a, b)
		asked = a.listen("far.>")
		a.flush()
		disk.set_stalled(volatile_disk.ONLY_LARGE_READS)
		a.server.configure(settings(other=SMALL_RINGS + ACCOUNTS))
		a.server.signal(signal.SIGHUP)
		outlast_stuck_reads(a, b, disk)
		equal(asked.next().json["config"]["opt_start_time"], start)


@case
def a_new_leader_and_a_dead_letter_wait_for_what_they_read():
	def is_exhausted():
		c.js.pull(stream="Q", no_wait=True)
		return c.js.state("Q")["messages"] == 0

	def abstains():
		return raftz(slow, "acc=A")["A"][group].get("observer")

	def is_elected():
		c.js.attempt("$JS.API.STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": slow.name}}, timeout=0.2)
		return raftz(slow, "acc=A")["A"][group]["state"] == "LEADER"

	with Cluster(volatile=True) as c:
		slow = c.servers[2]
		alone = {"num_replicas": 1, "placement": {"tags": [slow.name]}}
		c.js.stream()
		c.js.stream("D", **alone, **REPUBLISH)
		c.js.stream("Q", storage="memory", retention="workqueue")
		c.js.consumer(stream="Q", max_deliver=1, ack_wait=MS, metadata=dead_letters("d.a"))
		c.elect(c.servers[0], "S")
		group = c.js.group()["raft_group"]
		store_large(c.js, "s.a", "d.z", "d.z", "d.a", "d.z", "d.z")  # what is near either end is read earlier
		c.agreed_state()
		slow.finish()
		c.recover()
		c.js.store("d.z", "q.a")
		before = c.js.state("D")["last_seq"]
		c.js.stream("M", storage="memory", **alone)
		slow.stall_disk(volatile_disk.ONLY_LARGE_READS)
		try:
			eventually(lambda: not is_exhausted() and "does not complete its reads" in slow.health(), "its health")
			eventually(lambda: is_elected() or abstains(), "the election")
			c.js.store(*["m.a"] * 20)
			eventually(abstains, "its resignation")
			eventually(lambda: (m := c.js.attempt("s.a", headers={"Nats-Msg-Id": "2"})) and '"seq":2' in m.text, "another leader")
		finally:
			slow.disk.set_stalled(False)
		eventually(is_exhausted, "the letter")
		equal(c.js.state("D")["last_seq"] - before, c.js.state("Q")["last_seq"])
		c.agreed_state()
		c.elect(slow, "S")


@case
def an_interrupted_repair_goes_on_after_a_crash():
	"""The cut has removed the small messages of the first block when it meets the large one."""
	def extent():
		return (copy := victim.copy_of()) and [copy["messages"], copy["last_seq"]]

	with Cluster(volatile=True) as c:
		victim = c.servers[2]
		victim.disk.set_block_bytes(16 << 10)
		victim.finish()
		c.recover()
		c.js.stream()
		c.js.stream("F", num_replicas=1, placement={"tags": [victim.name]})
		c.elect(c.servers[0], "S")
		texts = dict(enumerate(["a", "the damaged one", "b", "c", "x" * 40000, "d"], 1))
		for seq, text in texts.items():
			c.js.store("s.a", body=text, headers={"Nats-Msg-Id": seq})
		whole = c.agreed_state()["bytes"]
		victim.finish()
		true(victim.damage("natsd/streams/*/*.blk", b"the damaged one"), "the message is in a block")
		large = max(victim.data.glob("natsd/streams/*/*.blk"), key=os.path.getsize)
		try:
			victim.disk.set_faults(volatile_disk.READING_HANGS, large.name)
			c.start(victim)
			victim.wait_log("sequence 2 is lost", 30)  # the recount that follows holds the repair back
			for node in c.others(victim):
				node.crash()
			victim.disk.set_faults(0)
			eventually(lambda: (copy := victim.copy_of()) and copy["bytes"] < whole, "the end of the recount")
			victim.stall_disk(volatile_disk.ONLY_LARGE_READS)
			c.start(*c.servers[:2])
			becomes(extent, [3, 6])
			c.js.store("f.a")  # the gap is durable
			for node in c.servers:
				node.crash()
		finally:
			victim.disk.set_faults(0)
			victim.disk.set_stalled(False)
		equal(marks(victim.data, "A"), ["natsd.features repair"])
		victim.disk.set_faults(volatile_disk.READING_FAILS, large.name)
		c.start(victim)
		victim.wait_log("'A > S' is stopped", 30)
		victim.disk.set_faults(0)
		eventually(lambda: (found := extent()) and found[0] == found[1], "a copy without a gap, before any leader compares it")
		c.recover()
		equal(c.agreed_messages(), texts)
		victim.finish()
		equal(marks(victim.data, "A"), [])


def first_reads_wait(stalled):
	with slow_disk() as (a, b, disk):
		a.stream("G")
		for n in range(100):
			a.post(f"g.{n % 2}")
			a.post("s.a", str(n))
		a.reaches("S", 100)
		a.api("STREAM.PURGE.G", {"filter": "g.0"})  # more gaps than the state file lists
		restart_all(a, b)
		got, ack = a.listen(), a.listen()
		disk.set_stalled(stalled)
		equal(page(a.server, "jsz?streams=1")["messages"], 150)
		a.post("$JS.API.STREAM.MSG.GET.S", {"seq": 2}, reply=got.subject)
		a.post("s.a", reply=ack.subject)
		await_stuck_reads(a)
		turn_the_ring(b)
		disk.set_stalled(False)
		equal((base64.b64decode(got.next().json["message"]["data"]), ack.next().json["seq"]), (b"1", 101))
		wait_until(lambda: not a.state("G")["first_ts"].startswith("0001"), "the end of the stalled read of G")
		has(a.state("G"), first_seq=2, messages=50)
		nothing_is_damaged(a)


@case
def the_first_reading_of_a_block_holds_up_no_other_stream():
	first_reads_wait(volatile_disk.READS)


@case
def opening_a_file_holds_up_no_other_stream():
	first_reads_wait(volatile_disk.OPENS)


@case
def a_file_system_that_cannot_tell_a_miss_holds_up_no_other_stream():
	first_reads_wait(volatile_disk.READS_WITHOUT_NOWAIT)


@case
def a_disk_that_stalls_under_a_lone_publisher_stops_nothing_else():
	"""The hub's own thread commits for a client that publishes one message after the other."""
	with slow_disk() as (a, b, disk):
		acks, stored = a.listen(), 0
		for _ in range(5):
			for _ in range(100):
				a.post("s.a", reply=acks.subject)
				equal(acks.next().json["seq"], stored := stored + 1)
			disk.set_stalled(True)
			a.post("s.a", reply=acks.subject)
			stored += 1
			a.flush()
			for _ in range(20):
				b.store("m.a")
			has(b.api("INFO"), streams=1)
			disk.set_stalled(False)
			equal(acks.next().json["seq"], stored)


@case
def reads_between_the_publishes_of_a_lone_client_wake_no_sync_thread():
	"""The hub's first own commit starts its deputy."""
	def starts_deputy():
		for _ in range(40):
			a.store("s.a")
			a.state()
		return len(list(threads.iterdir())) > before

	with Server(settings('sync_interval: "2m"'), workers=1) as server, JetStream(server) as a:
		a.stream()
		a.store("s.a")
		a.state()
		threads = Path(f"/proc/{a.server.role('js')}/task")
		before = len(list(threads.iterdir()))
		wait_until(starts_deputy, "the deputy", 30)


def others_go_on(b, disk):
	wait_until(disk.hangs, "the call that hangs", 30)
	for _ in range(20):
		b.store("m.a")
	has(b.api("INFO"), streams=1)


def stored_files(js, pattern):
	return matching(js.server.dir, "data/**/streams/*/" + pattern)


def is_duplicate(js, n):
	return js.publish("s.a", headers={"Nats-Msg-Id": n}).get("duplicate", False)


@case
def moving_message_ids_to_files_holds_up_only_their_stream():
	count = 5000
	with slow_disk() as (a, b, disk):
		disk.set_id_cache(64 << 10)
		restart_all(a, b)
		disk.set_faults(volatile_disk.CREATION_HANGS, ".spill")
		acks = a.listen()
		for n in range(count):
			a.post("s.a", headers={"Nats-Msg-Id": n}, reply=acks.subject)
		a.flush()
		others_go_on(b, disk)
		a.stream("T")
		a.store("t.a")
		true(page(a.server, "jsz")["messages"] < count * 3 // 4, "the ids in memory are bounded")
		wait_until(lambda: "does not complete its writes" in health(a.server).get("error", ""), "health", 30, every=0.2)
		disk.set_faults(0)
		equal([m.json.get("seq") for m in acks.take(count)], list(range(1, count + 1)))
		true(stored_files(a, "*.spill") and all(is_duplicate(a, n) for n in range(0, count, 250)), "the ids are in files")


@case
def removing_the_files_of_message_ids_holds_up_no_other_stream():
	with slow_disk() as (a, b, disk):
		disk.set_id_cache(16 << 10)
		restart_all(a, b)
		for n in range(1000):
			a.post("s.a", headers={"Nats-Msg-Id": n})
		a.reaches("S", 1000)
		wait_until(lambda: stored_files(a, "*.spill"), "files of ids")
		disk.set_faults(volatile_disk.REMOVAL_HANGS, ".spill")
		windows = iter(range(10**8, 10**9))
		wait_until(lambda: a.stream(verb="UPDATE", duplicate_window=next(windows)) and disk.hangs(), "expiry", every=0.05)
		others_go_on(b, disk)
		disk.set_faults(0)
		wait_until(lambda: a.stream(verb="UPDATE", duplicate_window=next(windows)) and not stored_files(a, "*.spill"),
		           "their removal", every=0.05)


@case
def the_first_compressed_stream_holds_up_no_other_stream():
	body = "x" * 50000
	with slow_disk() as (a, b, disk):
		disk.set_faults(volatile_disk.CREATION_HANGS, "keys.new")
		a.stream("Z", compression="s2")
		for _ in range(30):
			a.store("z.a", body=body)
		others_go_on(b, disk)
		a.stream("T")  # although the hung thread has the lock that the owners share
		disk.set_faults(0)
		a.restart()
		equal(base64.b64decode(a.api("STREAM.MSG.GET.Z", {"seq": 1})["message"]["data"]).decode(), body)
		true(0 < sum(f.st_size for f in stored_files(a, "*.blk").values()) < 5 * len(body), "the blocks are compressed")


def rotation_waits(fault, suffix):
	with slow_disk("key: old") as (a, b, disk):
		true(not is_duplicate(a, 1), "a new id")
		a.server.finish()
		a.server.configure(settings("key: new, prev_key: old", SMALL_RINGS + ACCOUNTS))
		disk.set_faults(fault, suffix)
		a.server.start()
		for js in a, b:
			js.close()
			js.open()
		b.stream("M", storage="memory", max_msgs=10)
		others_go_on(b, disk)
		true("rotation is complete" not in a.server.settled_log(), "the rotation waits")
		disk.set_faults(0)
		a.server.wait_log("key rotation is complete", 30)
		a.server.configure(settings("key: new", SMALL_RINGS + ACCOUNTS))
		a.restart()
		true(is_duplicate(a, 1), "the id is known")


@case
def rewriting_the_log_of_message_ids_holds_up_no_other_stream():
	rotation_waits(volatile_disk.READING_HANGS, ".ids")


@case
def the_end_of_a_key_rotation_holds_up_no_other_stream():
	rotation_waits(volatile_disk.REMOVAL_HANGS, "keys.previous")


@case
def replacing_the_subject_index_holds_up_no_stream():
	with slow_disk() as (a, b, disk):
		a.store("s.a", "s.b")
		restart_all(a, b)
		disk.set_faults(volatile_disk.INDEX_FAILS | volatile_disk.REMOVAL_HANGS, "data.mdb")
		a.store("s.c", body="x" * 50000)
		others_go_on(b, disk)
		a.store("s.a")
		subjects = {"s.a": 2, "s.b": 1, "s.c": 1}
		equal(a.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"], subjects)
		disk.set_faults(0)
		a.server.wait_log("the subject index was replaced")
		a.restart()
		equal(a.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"], subjects)


@case
def moving_a_block_after_a_failed_large_message_holds_up_no_other_stream():
	with slow_disk() as (a, b, disk):
		a.store("s.a", body="kept")
		becomes(lambda: page(a.server, "jsz?natsd=1")["write_cache_bytes"], 0)
		disk.set_faults(volatile_disk.WRITING_FAILS | volatile_disk.READING_HANGS, ".blk")
		has(a.publish("s.a", "x" * 100000), seq=2)
		true("error" in a.publish("s.a"), "the failed write has fenced the stream")
		others_go_on(b, disk)
		disk.set_faults(0)
		wait_until(lambda: "error" not in a.publish("s.a"), "the fence to fall", every=0.05)
		a.restart()
		has(a.state(), messages=3)
		equal(base64.b64decode(a.api("STREAM.MSG.GET.S", {"seq": 2})["message"]["data"]), b"x" * 100000)
		equal(base64.b64decode(a.api("STREAM.MSG.GET.S", {"seq": 1})["message"]["data"]), b"kept")


@case
def requests_that_have_left_the_ring_survive_a_crash_in_order():
	count = 5 * RING // 1000
	with slow_disk() as (a, b, disk):
		acks = a.listen()
		for crash in range(2):
			disk.set_stalled(True)
			flood(a, count, reply=acks.subject)
			a.post("s.a", "large".ljust(RING // 3), reply=acks.subject)
			a.flush()
			turn_the_ring(b)
			true(metric(a.server, "natsd_jetstream_spilled_bytes") > RING, "they have left the ring")
			pid = a.server.role("js")
			os.kill(pid, signal.SIGSTOP)
			disk.set_stalled(False)
			if crash == 1:  # in the middle of the backlog
				os.kill(pid, signal.SIGCONT)
				acks.queue.appendleft(acks.next())
			os.kill(pid, signal.SIGKILL)
			first = crash * (count + 1) + 1
			true([m.json["seq"] for m in acks.take(count + 1)] == list(range(first, first + count + 1)), "one reply each")
			for n in (0, 1, count // 2, count - 1):
				equal(int(base64.b64decode(a.api("STREAM.MSG.GET.S", {"seq": first + n})["message"]["data"])), n)
		equal((a.state()["messages"], acks.rest()), (2 * count + 2, []))
		becomes(lambda: metric(a.server, "natsd_jetstream_spilled_bytes"), 0)


@case
def a_full_queue_refuses_only_its_own_stream():
	with slow_disk() as (a, b, disk):
		disk.set_stalled(True)
		acks = a.listen()
		for _ in range(400):
			a.post("s.a", "x" * 500000, reply=acks.subject)
		equal(code(acks.next().json), 10167)
		turn_the_ring(b)
		a.server.wait_log("JetStream refuses requests for 'a > S'")
		disk.set_stalled(False)
		stored = sum("error" not in m.json for m in acks.take(399))
		true(stored > 200, f"{stored} are stored")
		equal((a.state()["messages"], metric(a.server, "natsd_jetstream_refused_requests_total")), (stored, 400 - stored))


@case
def waiting_api_requests_count_against_their_own_account():
	with slow_disk("request_queue_limit: 5") as (a, b, disk):
		b.stream("F")
		disk.set_stalled(True)
		flood(a, 40, 500000)
		for js, name in (a, "S"), (b, "F"):
			js.post(f"{name.lower()}.a")
			for _ in range(5):
				js.post(f"$JS.API.STREAM.PURGE.{name}", reply=js.replies.subject)
			js.flush()
		a.post("$JS.API.STREAM.PURGE.S", reply=a.replies.subject)
		equal(code(a.replies.next().json), 10167)
		disk.set_stalled(False)
		equal([m.json.get("success") for js in (a, b) for m in js.replies.take(5)], [True] * 10)


@contextlib.contextmanager
def js_away(server):
	"""Its next process is stopped before it is ready."""
	server.disturb()
	while True:
		backs, old = server.log().count("natsd-js is back"), server.role("js")
		os.kill(old, signal.SIGKILL)
		os.kill(new := server.role("js", other_than=old), signal.SIGSTOP)
		if "unavailable" in health(server).get("error", "") and server.log().count("natsd-js is back") == backs:
			break
		os.kill(new, signal.SIGCONT)
	try:
		yield
	finally:
		os.kill(new, signal.SIGCONT)


@case
def publishes_are_kept_during_a_long_restart_and_drops_are_counted():
	with Server(settings(other=SMALL_RINGS), workers=1, http=True) as server, JetStream(server) as js:
		js.stream()
		with js_away(server):
			equal(js.request("$JS.API.INFO").status, "503")  # after the time for which clients wait
			flood(js, 40)
			acks = js.listen()
			js.post("s.a", reply=acks.subject)
			flood(js, 160, 1000000)
			server.wait_log("dropped", timeout=30)
		equal(acks.next().json["seq"], 41)
		dropped = metric(server, "natsd_client_dropped_messages_total")
		true(10 < dropped < 20, f"{dropped} are dropped")
		js.reaches("S", 201 - dropped)


@case
def an_account_that_fills_the_buffer_leaves_room_for_the_others():
	with (Server(settings(other=SMALL_RINGS + ACCOUNTS), workers=1, http=True) as server,
	      JetStream(server, "a") as a, JetStream(server, "b") as b):
		a.stream(storage="memory", max_msgs=1)
		b.stream()
		with js_away(server):
			flood(a, 220, 1000000)
			b.post("s.a", reply=b.replies.subject)
			b.flush()
		has(b.replies.next().json, seq=1)


@case
def requests_wait_for_their_consumer_to_be_loaded():
	with Cluster(size=2, volatile=True) as c:
		node = c.servers[0]
		js = c.connect(node)
		js.stream(num_replicas=1, placement={"tags": [node.name]})
		js.consumer(ack_wait=3600 * SECOND, max_ack_pending=2)
		js.fill(3)
		(kept, later), confirmed = js.fetch(2), js.listen()
		node.disk.set_faults(volatile_disk.LOADS_WAIT)
		with js_away(node):
			backs = node.log().count("natsd-js is back")
			js.post(kept.reply, "+ACK", reply=confirmed.subject)
			js.flush()
		node.wait_log("natsd-js is back", timeout=30, count=backs + 1)
		eventually(lambda: "streams" in get(node, "jsz").body, "its first turns")
		js.post(later.reply, "+ACK", reply=confirmed.subject)
		pulled = js.pull()
		js.flush()
		get(node, "jsz")  # natsd-js has seen them
		node.disk.set_faults(0)
		equal(([m.status for m in confirmed.take(2)], pulled.next().seq), (["", ""], 3))
		has(js.progress(), num_ack_pending=1)


@case
def a_query_whose_page_has_given_up_is_dropped():
	with Server(settings(), workers=1, http=True) as server, JetStream(server) as js:
		js.stream("fault-report-99")  # a build with kill points would crash on it
		with frozen(server, "js"):
			get(server, "jsz?streams=1")
		js.store("fault-report-99.a")


class SmallRings(Cluster):
	def create(self):
		super().create()
		for node in self.servers:
			node.text += SMALL_RINGS
			node.configure(node.text)


@case
def a_route_is_never_paused_for_jetstream():
	with SmallRings(size=2) as c:
		c.js.stream(num_replicas=1)
		far = c.leader()
		near, chat = c.connect(c.others(far)[0]), c.connect(far).listen("chat")
		near.store("s.a")
		eventually(lambda: near.post("chat") or chat.js.poll(chat, 0.2), "interest")
		count = 5 * RING // 1000
		with frozen(far, "js"):
			flood(near, count)
			near.post("chat", "behind the flood")
			while chat.next().text == "":
				pass
			equal(metric(far, "natsd_link_dropped_messages_total"), 0)
		becomes(lambda: c.js.state()["messages"], count + 1, what="all of the flood")


@case
def what_a_new_leader_has_served_does_not_run_again():
	with Cluster() as c:
		c.js.stream()
		old = c.leader()
		js = c.connect(c.others(old)[0])
		acks = js.listen()
		with js_away(old):
			eventually(lambda: js.group().get("leader") not in (None, old.name), "another leader")
			js.store("s.a")
			js.api("STREAM.PURGE.S")
			for _ in range(50):
				js.post("s.a", reply=acks.subject)
			acks.take(50)
			js.send("PUB s.a 0\r\n\r\n" * 20000)
			js.store("s.a")
			js.attempt("$JS.API.STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": old.name}}, timeout=seconds(6))
		eventually(lambda: old.health() == "ok" and metric(old, "natsd_jetstream_stale_requests_total") > 20050, "drops")
		c.elect(old, "S")
		equal((js.state()["messages"], acks.rest()), (20051, []))


@case
def a_leader_whose_disk_hangs_steps_down():
	with Cluster(volatile=True) as c:
		c.js.stream()
		c.js.store("s.a")
		leader = c.leader()
		other = c.connect(c.others(leader)[0])
		leader.stall_disk(True)
		try:
			other.store("s.a", headers={"Nats-Msg-Id": "2"})
			eventually(lambda: other.group().get("leader") not in (None, leader.name), "another leader")
			eventually(lambda: leader.health() != "ok", "its health")
		finally:
			leader.disk.set_stalled(False)
		c.agreed_state()


@case
def a_leader_that_cannot_commit_steps_down():
	with Cluster() as c:
		c.js.stream(storage="memory")
		c.js.stream("F")
		leader, restarted, gone = c.servers
		c.elect(leader, "S", "F")
		gone.crash()
		js = c.connect(leader)
		js.store("s.a")
		restarted.finish()
		c.start(restarted)

		def serves_or_says_so():
			reply = js.attempt("s.a")
			return (reply and reply.text and "error" not in reply.json) or "'A > S'" in leader.health()

		eventually(serves_or_says_so, "a commit or a fault")
		js.store("f.a")


@case
def a_burst_leaves_room_in_the_commit_for_another_account():
	"""Without syncs the share is small on any disk."""
	config = settings("sync_interval: 1m", "natsd { js_slice_steps: 10000 }\n" + ACCOUNTS)
	with Server(config) as server, JetStream(server, "a") as a, JetStream(server, "b") as b:
		def overtakes():
			b.store(*["s.a"] * 10)
			with frozen(a.server, "js"):
				a.send(f"PUB s.a 1000\r\n{0:01000}\r\n" * 5000)
				a.flush()
				b.post("s.a")
				b.flush()
			return a.state()["last_ts"] > b.state()["last_ts"]
		a.stream()
		b.stream()
		eventually(overtakes, "a message that is stored before the end of an earlier burst")


main()
