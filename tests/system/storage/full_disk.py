#!/usr/bin/env python3
"""A disk that is really full, with each file system that can be mounted here."""

import contextlib
import itertools
import os
import shutil
import time
from pathlib import Path

from harness import Server, add, becomes, contention, equal, main, proc_stat, seconds, test, true, wait_until
from harness.cluster import frozen, is_unserved
from harness.deaths import ANY_NUMBER, DISK_FAULT
from harness.files import matching
from harness.jetstream import SECOND, JetStream, code
from harness.operate import reload
from harness.storage import crash, create, file_server, settings, store_of
from harness.volumes import SmallCluster, fill_folder, real_bytes, volume
from harness.web import health, raftz
from harness.wire import HEADERS, Client


@contextlib.contextmanager
def small_server(kind="tmpfs"):
	with file_server("max_file_store: 10G", start=False, http=True) as server, volume(store_of(server).parent, 160, kind):
		server.start()
		yield server


def publish_until_refused(js, subject, payload):
	"""The last sequence that was acknowledged.  A checkpoint can bring room back after a refusal."""
	last = refusals = 0
	while refusals < 10:
		reply = js.publish(subject, payload)
		last, refusals = (last, refusals + 1) if "error" in reply else (reply["seq"], 0)
		time.sleep(0.02 if refusals else 0)
	return last


def within(limit, action, what):
	begin = time.monotonic()
	wait_until(action, what)
	took = time.monotonic() - begin
	print(f"# {what}: {took * 1e3:.0f} ms")
	true(took < seconds(limit), f"{what} took {took:.3f} s")


def busy_second():
	"""One second of an idle machine, stretched by the waits for a processor."""
	return contention()


def fill(server):
	return fill_folder(store_of(server).parent)


def fill_beside_the_reserve(server):
	"""natsd-js is halted meanwhile, since it would give up its reserve to the filler at the first failed write.
	The file of a reserve that was given up stays, and grows again in pieces."""
	with frozen(server, "js"):
		becomes(lambda: proc_stat(server.role("js"))[0], "T", 10, what="natsd-js to halt")
		return real_bytes(store_of(server), "reserve") >= 2 << 20 and fill(server)


@test(server=False, natsd_only=True)
def a_new_key_is_refused():
	"""The restarted natsd-js would find no room to record it."""
	with small_server() as server, JetStream(server) as js:
		create(js, "S")
		filler = fill(server)
		publish_until_refused(js, "S.x", b"x" * 100000)
		keyed = Path(server.dir, "natsd.conf").read_text().replace("max_file_store: 10G", "max_file_store: 10G, key: one")
		Path(server.dir, "natsd.conf").write_text(keyed)
		reload(server, expected="the key cannot change while the disk is full")
		filler.unlink()


@test(server=False, natsd_only=True)
def filled_by_another_program():
	with small_server() as server, JetStream(server) as js:
		for name in ("S", "T", "U"):
			create(js, name)
			js.pipeline([(f"{name}.x", b"before")] * 10)
		create(js, "M", storage="memory")
		js.consumer()
		wait_until((store_of(server) / "reserve").exists, "the reserve")
		filler = fill(server)
		last = publish_until_refused(js, "S.x", b"during") or 10
		within(busy_second(), lambda: all("error" in js.publish("S.x") for _ in range(10)), "ten refusals")
		true("write error" in health(server).get("error", ""), "/healthz is silent")
		equal(js.get("S", 1), b"before")
		equal(js.request(js.fetch()[0].reply, b"+ACK").header, b"")
		equal(js.api("STREAM.PURGE.T")["purged"], 10)
		js.api("STREAM.MSG.DELETE.S", {"seq": 2})
		js.api("STREAM.DELETE.U")
		equal(js.publish("M.x")["seq"], 1)
		filler.unlink()
		within(busy_second(), lambda: "error" not in js.publish("S.x", b"after"), "publishing again")
		equal(server.complaints(), [])
		fill(server)
		crash(server)
		server.start()
		with JetStream(server) as again:
			equal((again.state("S")["messages"], again.get("S", last + 1)), (last, b"after"))
			again.api("STREAM.DELETE.T")
		filler.unlink()


@test(server=False, natsd_only=True)
def filled_by_a_stream():
	for size in (60000, 500000):
		with small_server() as server, JetStream(server) as js:
			create(js, "S")
			last = publish_until_refused(js, "S.x", b"x" * size)
			print(f"# {last * size >> 20} MiB stored in messages of {size} bytes")
			equal(js.get("S", last), b"x" * size)
			equal(js.api("STREAM.PURGE.S")["purged"], last)
			within(busy_second(), lambda: "error" not in js.publish("S.x"), "publishing after a purge")


@test(server=False, natsd_only=True)
def new_data_waits_for_the_space_of_a_removal():
	for verb, request in ("PURGE", lambda js: js.publish("S.x")), ("DELETE", lambda js: js.try_stream("T")):
		with small_server() as server, JetStream(server) as js:
			create(js, "S")
			publish_until_refused(js, "S.x", bytes(500000))
			begin = time.monotonic()
			js.api(f"STREAM.{verb}.S")
			reply = request(js)
			true("error" not in reply or time.monotonic() - begin > 1.5, f"refused without a wait: {reply}")


@test(server=False, natsd_only=True)
def small_purges_delay_no_refusal():
	with small_server() as server, JetStream(server) as js:
		create(js, "S")
		js.pipeline([("S.x", b"small")] * 20)
		publish_until_refused(js, "S.x", bytes(500000))
		within(10, lambda: [(js.api("STREAM.PURGE.S", {"seq": seq}), js.publish("S.x")) for seq in range(2, 20)], "refusals")


@test(server=False, natsd_only=True)
def the_parts_of_a_batch_are_refused_like_any_message():
	with small_server() as server, JetStream(server) as js:
		create(js, "S", allow_atomic=True)
		wait_until((store_of(server) / "reserve").exists, "the reserve")
		fill(server)
		publish_until_refused(js, "S.x", b"x")
		for batch in range(10):
			headers = {"Nats-Batch-Id": f"b{batch}", "Nats-Batch-Sequence": "1"}
			equal(js.publish("S.x", bytes(900000), headers=headers)["error"]["err_code"], 10023)
		js.api("STREAM.DELETE.S")


def removals_cure_it(kind, reserve):
	with small_server(kind) as server:
		server.may_die("js", DISK_FAULT, ANY_NUMBER)
		with JetStream(server) as js:
			for name in ("S", "T", "U"):
				create(js, name)
				js.pipeline([(f"{name}.x", os.urandom(50000))] * (2 if name == "S" else 250))
			wait_until((store_of(server) / "reserve").exists, "the reserve")
			first = js.get("S", 1)
		equal(server.stop(), 0)
		if not reserve:
			(store_of(server) / "reserve").unlink()
		fill(server)
		server.start()
		with JetStream(server) as js:
			publish_until_refused(js, "S.x", bytes(50000))
			server.wait_log("the disk is full")
			true(js.get("S", 1) == first, "a read")
			for verb in "STREAM.PURGE.T", "STREAM.DELETE.U":
				if kind == "btrfs" and (reserve or "DELETE" in verb):  # it needs free space even to overwrite the journal
					wait_until(lambda: fill_beside_the_reserve(server), "a new reserve", every=0.05)
				else:
					fill(server)
				left = real_bytes(store_of(server), ".blk") - 8e6
				wait_until(lambda verb=verb: "error" not in js.ask(verb), verb, every=0.1)
				wait_until(lambda left=left: real_bytes(store_of(server), ".blk") < left, f"the space of {verb}")
			wait_until(lambda: "error" not in js.publish("S.x", b"after"), "publishing again", 10, 0.05)
			true(js.get("S", 1) == first, "a read")
		equal(server.complaints(), [])


for name in ("tmpfs", "ext4", "xfs", "btrfs"):
	for held in (True, False):
		add(f"removals_cure_{name}_{'with' if held else 'without'}_reserve",
		    lambda kind=name, reserve=held: removals_cure_it(kind, reserve), server=False, natsd_only=True)


def use_up_reserve(server, js):
	"""Until a pull is refused.  Another program takes each byte that becomes free, and no delivery of C is acknowledged.

	The last pull that is accepted may find no room for its deliveries, and then waits.
	"""
	inbox, replies = js.listen(), []
	for number in range(5000):
		fill(server)
		js.post("$JS.API.CONSUMER.MSG.NEXT.S.C", {"batch": 200, "no_wait": True}, reply=inbox.subject)
		js.api("CONSUMER.INFO.S.C") # each round gets a commit of its own
		answers = inbox.take(len(inbox.queue))
		replies += [m.reply for m in answers if m.reply]
		if "503" in {m.status for m in answers}:
			print(f"# {number} pulls")
			for n, reply in enumerate(replies):  # neither may take what is left for removals
				js.post(reply, "+WPI" if n % 2 else "+ACK")
			fill(server)
			return
	true(False, "no pull was refused")


def hoard(js):
	"""A consumer C of S whose state can outgrow the reserve."""
	js.consumer(max_ack_pending=-1, ack_wait=3600 * SECOND)
	js.fill(60000)


@test(server=False, natsd_only=True)
def a_work_queue_is_drained_while_another_program_takes_every_byte():
	with file_server(start=False) as server, volume(store_of(server).parent, 32):
		server.start()
		with JetStream(server) as js:
			js.stream(retention="workqueue")
			js.consumer()
			js.pipeline([("s.a", bytes(4000))] * 2000)
			for number in range(2000):
				if number % 20 == 0:
					fill(server)
				equal(js.request(js.fetch()[0].reply, b"+ACK").header, b"")
			equal(js.state()["messages"], 0)


@contextlib.contextmanager
def on_eight_threads(mebibytes):
	config = settings("max_file_store: 10G") + "\nnatsd { js_threads: 8, js_parallel_work: 0 }"
	with Server(config, workers=1, start=False) as server, volume(store_of(server).parent, mebibytes):
		server.start()
		with JetStream(server) as js:
			yield server, js


@test(server=False, natsd_only=True)
def eight_threads_share_the_reserve_for_compaction():
	"""The first blocks of all queues become due together, and the reserve cannot hold all their copies."""
	names = [f"Q{n}" for n in range(8)]
	with on_eight_threads(320) as (server, js):
		for name in names:
			create(js, name, retention="workqueue")
			js.consumer(stream=name, ack_wait=3600 * SECOND)
			js.pipeline([(name + ".a", bytes(8000))] * 400)
		wait_until(lambda: real_bytes(store_of(server), ".blk") >= 8 * 400 * 8000, "the blocks to be written")
		for left in range(360, 200, -40):
			fill(server)
			messages = [m for name in names for m in js.fetch(40, stream=name)]
			for m in messages:
				js.post(m.reply, "+ACK", reply=js.replies.subject)
			equal({m.header for m in js.replies.take(len(messages))}, {b""})
			wait_until(lambda left=left: fill(server) and real_bytes(store_of(server), ".blk") < 8 * (left + 30) * 8100, "compaction")
		equal([line for line in server.settled_log().splitlines() if "no space left" in line], [])


@test(server=False, natsd_only=True)
def eight_threads_refuse_pulls():
	names = [f"Q{n}" for n in range(8)]
	with on_eight_threads(32) as (server, js):
		for name in names:
			create(js, name)
			js.consumer(stream=name)
		js.stream()
		hoard(js)
		use_up_reserve(server, js)
		inbox = js.listen()
		js.send("".join(f'PUB $JS.API.CONSUMER.MSG.NEXT.{name}.C {inbox.subject} 16\r\n{{"no_wait":true}}\r\n' for name in names) * 500)
		true({m.status for m in inbox.take(8 * 500)} <= {"503", "404"}, "a pull has another reply")


@test(server=False, natsd_only=True)
def a_waiting_pull_outlasts_a_used_up_reserve():
	with file_server(start=False) as server, volume(store_of(server).parent, 32):
		server.start()
		with JetStream(server) as js:
			js.stream()
			hoard(js)
			js.consumer("D", max_ack_pending=1, ack_wait=SECOND // 10)
			waiting = js.pull(100000, "D")
			use_up_reserve(server, js)
			equal(js.api("CONSUMER.INFO.S.D")["num_waiting"], 1)
			waiting.rest()
			fill(server).unlink()
			true(all(m.reply for m in waiting.take(3)), "the pull has ended")


def a_removal_cures_a_reserve_that_consumers_used_up(verb, restarts=0):
	with file_server(start=False) as server, volume(store_of(server).parent, 32):
		server.start()
		with JetStream(server) as js:
			create(js, "S")
			create(js, "T")
			js.consumer(max_ack_pending=-1, ack_wait=3600 * SECOND)
			js.pipeline([("S.x", b"x")] * 60000 + [("T.x", bytes(50000))] * 200)
			js.store("S.y", "S.y")
			wait_until(lambda: real_bytes(store_of(server), ".blk") > 10.5e6, "the blocks")
			use_up_reserve(server, js)
			js.api("STREAM.MSG.DELETE.S", {"seq": 20000, "no_erase": True})
			equal(js.api("STREAM.PURGE.S", {"filter": "S.y"})["purged"], 2)
			fill(server)
			js.api("STREAM.UPDATE.S", js.api("STREAM.INFO.S")["config"] | {"max_msgs": 70000})
			if verb == "DELETE":
				js.api("CONSUMER.DELETE.S.C")
		for number in range(restarts):
			crash(server)
			fill(server)
			server.start()
			with JetStream(server) as js:
				js.api("STREAM.MSG.DELETE.S", {"seq": 100 + number, "no_erase": True})
		with JetStream(server) as js:
			equal(js.get("S", 1), b"x")
			wait_until(lambda: "error" not in js.ask(f"STREAM.{verb}.T"), verb, every=0.1)
			wait_until(lambda: "error" not in js.publish("S.x"), "publishing again", 10, 0.05)


for name in ("PURGE", "DELETE"):
	add(f"{name.lower()}_cures_a_reserve_that_consumers_used_up",
	    lambda verb=name: a_removal_cures_a_reserve_that_consumers_used_up(verb), server=False, natsd_only=True)
add("purge_cures_a_used_up_reserve_after_restarts",
    lambda: a_removal_cures_a_reserve_that_consumers_used_up("PURGE", 6), server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def keys_expire_when_the_reserve_is_used_up():
	"""Every hundredth stays, so that no block becomes free."""
	def is_as_expected(js):
		js.reaches("T", 200)
		equal((js.state("T")["num_subjects"], js.get("T", 2)), (200, None))
	with file_server(start=False) as server, volume(store_of(server).parent, 32):
		server.start()
		with JetStream(server) as js:
			js.stream()
			hoard(js)
			js.stream("U")
			js.store("u.a")
			js.stream("T", allow_msg_ttl=True, subject_delete_marker_ttl=SECOND)
			js.consumer(stream="T")
			for first in range(0, 20000, 100):
				js.post(f"t.{first}")
				js.send("".join(f"HPUB t.{n} 27 27\r\nNATS/1.0\r\nNats-TTL: {int(seconds(6)):02}s\r\n\r\n\r\n"
				                for n in range(first + 1, first + 100)))
			js.fetch(10, stream="T")
			js.restart()
			use_up_reserve(server, js)
			print(f"# {js.state('T')['messages']} keys are left")
			is_as_expected(js)
		crash(server)
		fill(server)
		server.start()
		with JetStream(server) as js:
			is_as_expected(js)
			js.api("STREAM.PURGE.U")
		crash(server)
		fill(server)
		server.start()
		with JetStream(server) as js:
			is_as_expected(js)
			fill(server).unlink()
			wait_until(lambda: "error" not in js.publish("t.0"), "publishing again", 10, 0.05)
			js.restart()
			equal((js.state("T")["messages"], js.state("T")["num_subjects"]), (201, 200))
		equal(server.complaints(), [])


@test(server=False, natsd_only=True)
def a_purge_of_more_scattered_messages_than_the_journal_holds_succeeds():
	with file_server(start=False) as server, volume(store_of(server).parent, 32):
		server.start()
		with JetStream(server) as js, Client(server, HEADERS) as other:
			create(js, "T")
			for _ in range(30):
				other.send("PUB T.a 1\r\nx\r\nPUB T.b 1\r\nx\r\n" * 5000)
				other.flush()
				js.publish("T.c")
			wait_until(lambda: real_bytes(store_of(server), ".blk") > 9e6, "the blocks")
			inbox = js.listen()
			js.post("$JS.API.STREAM.PURGE.T", {"filter": "T.a"}, reply=inbox.subject)
			equal(wait_until(lambda: fill(server) and js.poll(inbox, 0.005), "the purge", 60).json["purged"], 150000)
			fill(server).unlink()
			wait_until(lambda: "error" not in js.publish("T.c"), "publishing again", 10, 0.05)


def core_runs_without_jetstream(kind):
	"""On tmpfs natsd-js cannot make its files; on ext4 the supervisor cannot even make the directory."""
	with file_server(start=False, http=True) as server, volume(store_of(server).parent, 32, kind):
		server.may_die("js", DISK_FAULT, ANY_NUMBER)
		filler = fill(server)
		server.start()
		server.wait_log("no space left on device")
		with Client(server, HEADERS) as core:
			core.sub("a")
			core.pub("a", b"core")
			equal(core.msg().payload, b"core")
		true(health(server)["status"] != "ok", "/healthz is silent")
		time.sleep(0.5)  # several retries, none of which may be logged
		filler.unlink()
		becomes(lambda: health(server)["status"], "ok", 20, every=0.05, what="JetStream")
		server.wait_log("natsd-js is back")
		equal((server.log().count("natsd-js, life"), server.log().count("[FTL]")), (1, int(kind == "tmpfs")))
		with JetStream(server) as js:
			wait_until(lambda: "error" not in js.ask("STREAM.CREATE.S", {"name": "S"}), "a stream")


for name in ("tmpfs", "ext4"):
	add(f"core_runs_without_jetstream_on_{name}", lambda kind=name: core_runs_without_jetstream(kind),
	    server=False, natsd_only=True)


def fill_node(node):
	node.disturb()  # a leader whose disk fails steps down
	fill_folder(node.data)


def fill_until_noticed(nodes):
	"""Idle journals shrink, so that space is taken too.  All have to notice, since a leader may hand over to one that has not."""
	def step():
		for node in nodes:
			fill_node(node)
		return all("write error" in str(health(node)) for node in nodes)
	wait_until(step, "full servers")


@test(server=False, natsd_only=True)
def a_purge_cures_a_follower_that_alone_is_full():
	with SmallCluster() as cluster:
		js = cluster.js
		js.stream()
		for _ in range(60):
			js.store("s.a", body="x" * 400000)
		follower = cluster.others(cluster.leader())[0]
		wait_until(lambda: real_bytes(follower.data, ".blk") > 23e6, "the blocks")
		fill_until_noticed([follower])
		for _ in range(5):
			js.store("s.a", body="y" * 400000)
		equal(js.api("STREAM.PURGE.S", {"keep": 7})["purged"], 58)
		js.store("s.a", body="after")
		becomes(lambda: health(follower), {"status": "ok"}, 20, what="the follower")
		equal(len(cluster.agreed_messages()), 8)


@test(server=False, natsd_only=True)
def a_purge_cures_the_full_disks_of_all_replicas():
	def publish_while_full():
		"""A change of leader may cost the reply, and the disks may have room again before the next attempt."""
		fill_until_noticed(cluster.servers)
		reply = js.attempt("s.a", "refused", timeout=seconds(6))
		return reply and not is_unserved(reply) and reply.json
	with SmallCluster() as cluster:
		js = cluster.js
		js.stream()
		for _ in range(60):
			js.store("s.a", body="x" * 400000)
		for node in cluster.servers:
			wait_until(lambda node=node: sum(f.st_size for f in matching(node.data, "**/*.blk").values()) > 23e6, "the blocks")
		equal(code(wait_until(publish_while_full, "a reply", 30, 0.03)), 10023)
		equal(js.api("STREAM.PURGE.S", {"keep": 1})["purged"], 59)
		wait_until(lambda: "error" not in js.publish("s.a", "after"), "publishing again")


@test(server=False, natsd_only=True)
def reads_and_deletions_go_on_when_all_disks_are_full():
	with SmallCluster() as cluster:
		js = cluster.js
		js.stream(allow_direct=True)
		js.stream("T")
		js.consumer()
		for _ in range(60):
			js.store("s.a", body="x" * 400000)
		for node in cluster.servers:
			wait_until(lambda node=node: real_bytes(node.data, ".blk") > 23e6, "the blocks")
		fill_until_noticed(cluster.servers)
		equal(len(js.request("$JS.API.DIRECT.GET.S", {"seq": 1}).payload), 400000)
		js.api("STREAM.MSG.GET.S", {"seq": 2})
		js.api("STREAM.MSG.DELETE.S", {"seq": 2})
		js.api("CONSUMER.DELETE.S.C")
		js.api("STREAM.DELETE.S")
		wait_until(lambda: "error" not in js.publish("t.a", "after"), "publishing again")
		cluster.recover()


@test(server=False, natsd_only=True)
def messages_in_flight_when_all_disks_fill_do_not_stop_the_purge():
	with SmallCluster() as cluster:
		js = cluster.js
		js.stream()
		for _ in range(50):
			js.store("s.a", body="x" * 400000)
		leader, inbox = cluster.leader(), js.listen()
		for node in cluster.servers:
			wait_until(lambda node=node: real_bytes(node.data, ".blk") > 19e6, "the blocks")
		began = time.monotonic()
		with frozen(leader, "raft"):
			for _ in range(20):
				js.post("s.a", "in flight", reply=inbox.subject)
			js.api("STREAM.INFO.S")
			for node in cluster.servers:
				fill_node(node)
			wait_until(lambda: all("the disk is full" in node.log() or fill_node(node) for node in cluster.servers), "full servers")
		if time.monotonic() - began < 0.3:  # too short for an election, after which replies may be missing
			stored = [reply for reply in inbox.take(20) if "error" not in reply.json]
			equal(js.api("STREAM.PURGE.S", {"keep": 1})["purged"], 49 + len(stored))
		wait_until(lambda: "error" not in js.ask("STREAM.PURGE.S", {"keep": 1}), "the purge")
		wait_until(lambda: "error" not in js.publish("s.a", "after"), "publishing again")
		cluster.agreed_messages()


def burst(js, subjects):
	"""The error codes among the replies."""
	inbox = js.listen()
	for subject in subjects:
		js.post(subject, "x" * 50000, reply=inbox.subject)
	return {reply.json["error"]["err_code"] for _ in subjects for reply in inbox.take(1) if "error" in reply.json}


def take_space(node, size):
	with open(node.data / "filler", "ab", buffering=0) as filler, contextlib.suppress(OSError):
		filler.write(bytes(max(size, 0)))


def keep_full(nodes, free):
	"""Idle journals shrink, which alone can cure a follower.  Each call of the returned function takes that space
	from the nodes that still have their blocks, and tells whether all have deleted some."""
	def has_deleted(node):
		excess = shutil.disk_usage(node.data).free - free  # read first, so that it includes no deleted blocks
		if real_bytes(node.data, ".blk") < max(blocks[node] - 2e6, 2e6):  # a late checkpoint leaves nearly all in the journal
			return True
		take_space(node, excess)
		return False

	def step():
		return sum(map(has_deleted, nodes)) == len(nodes)
	blocks = {node: real_bytes(node.data, ".blk") for node in nodes}
	step()
	return step


def a_purge_cures_full_followers(body, kept):
	with SmallCluster() as cluster:
		js = cluster.js
		js.stream()
		js.store("s.kept")
		followers = cluster.others(cluster.leader())
		for node in followers:
			node.disturb()
			take_space(node, 60 << 20)
		equal(wait_until(lambda: burst(js, ["s.a"] * 100), "a refusal", 30), {10023})
		have_deleted = keep_full(followers, 4 << 20)
		js.api("STREAM.PURGE.S", body)
		wait_until(have_deleted, "the removal of blocks", 20)
		wait_until(lambda: "error" not in js.publish("s.a", "after"), "publishing again", 20)
		equal(len(cluster.agreed_messages()), kept + 1)


add("full_followers_keep_room_for_the_purge", lambda: a_purge_cures_full_followers("", 0), server=False, natsd_only=True)
add("a_filtered_purge_cures_full_followers", lambda: a_purge_cures_full_followers({"filter": "s.a"}, 1),
    server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def a_full_follower_that_fell_behind_returns_when_it_is_needed():
	with SmallCluster() as cluster:
		cluster.js.stream()
		leader, full, other = cluster.hosts()
		js = cluster.connect(leader)
		full.disturb()
		(full.data / "filler").write_bytes(bytes(65 << 20))
		for _ in range(100):
			js.store("s.a", body="x" * 400000)
		other.stop()
		js.api("STREAM.PURGE.S")


@test(server=False, natsd_only=True)
def a_filtered_purge_cures_a_follower_that_filled_up_in_a_catch_up():
	with SmallCluster() as cluster:
		cluster.js.stream()
		leader, full, _ = cluster.hosts()
		js = cluster.connect(leader)
		js.store("s.kept")
		full.stop()
		# The snapshot must cover a message that stays and does not fit: a full follower can skip purged ones.
		for subject in ["s.a"] * 80 + ["s.kept"] + ["s.a"] * 20:
			js.store(subject, body="x" * 400000)
		take_space(full, 70 << 20)
		full.start()
		full.wait_log("insufficient resources")
		has_deleted = keep_full([full], 2 << 20)
		js.api("STREAM.PURGE.S", {"filter": "s.a"})
		wait_until(has_deleted, "the removal of blocks", 20)
		becomes(lambda: health(full), {"status": "ok"}, 20, what="the follower")
		equal(len(cluster.agreed_messages()), 2)


def start_without_catching_up(cluster, late):
	"""Its requests for messages get lost, until the relays' `forward` is deleted."""
	for node in cluster.servers:
		node.relay.forward = lambda sink, data: sink.sendall(data.replace(b"MSG $JSC.SYNC.", b"MSG $JSC.VOID."))
	cluster.start(late)
	late.wait_log("Catchup for stream 'A > S'")


@test(server=False, natsd_only=True)
def messages_in_the_log_of_a_full_follower_outlast_the_leaders_disk():
	def log_of(node, stream="S"):
		return raftz(node, "acc=A")["A"][groups[stream]]["wal"]

	def await_compactions():
		"""The log of another stream shows that the leader has compacted what it may."""
		for _ in range(2):
			js.store("t.a")
			wait_until(lambda: (log := log_of(leader, "T"))["first_seq"] > log["last_seq"], "a snapshot")
	with SmallCluster(relayed=True) as cluster:
		cluster.js.stream()
		leader, holder, late = cluster.hosts()
		cluster.js.stream("T")
		cluster.elect(leader, "T")
		js, groups = cluster.connect(leader), {name: cluster.group(name)["raft_group"] for name in "ST"}
		reload(leader, leader.text + "natsd { raft_compact { count: 2 } }\n")
		js.store("s.a", body="first")
		cluster.agreed_state()
		late.finish()
		take_space(holder, shutil.disk_usage(holder.data).free - (2 << 20))
		holder.wait_log("the disk is full")
		js.store("s.a", body="only in a log")
		js.store("s.a", body="too")
		wait_until(lambda: log_of(leader)["first_seq"] > log_of(holder)["last_seq"], "the leader's snapshot")
		start_without_catching_up(cluster, late)
		cluster.split([holder])
		js.store("s.a", body="last")
		await_compactions()
		leader.finish()
		cluster.start(leader)
		cluster.connect(leader).store("s.a", body="after the restart")
		cluster.heal()
		wait_until(lambda: log_of(holder)["last_seq"] >= log_of(leader)["last_seq"], "the follower's log")
		leader.crash()
		for path in leader.data.iterdir():
			shutil.rmtree(path)
		for node in cluster.servers:
			del node.relay.forward
		(holder.data / "filler").unlink()
		cluster.recover()
		equal(list(cluster.agreed_messages().values()), ["first", "only in a log", "too", "last", "after the restart"])


@contextlib.contextmanager
def refusals_until_a_catch_up():
	"""Yields the cluster, and the follower whose log is overfull because its snapshot is postponed."""
	with SmallCluster(size=5, relayed=True) as cluster:
		cluster.js.stream(num_replicas=5)
		leader, short, late, *absent = cluster.hosts("S", 5)
		late.finish()
		cluster.js.store("s.kept")
		cluster.compact("S")
		start_without_catching_up(cluster, late)
		for node in absent:
			node.finish()
		take_space(short, shutil.disk_usage(short.data).free - (50 << 20))
		js = cluster.connect(leader)
		equal(wait_until(lambda: burst(js, ["s.a"] * 20), "a refusal", 30), {10023})
		yield cluster, short
		for node in cluster.servers:
			del node.relay.forward
		wait_until(lambda: "error" not in js.publish("s.a", "after"), "publishing again", 30, 0.1)


@test(server=False, natsd_only=True)
def refusals_end_with_the_catch_up_although_a_postponed_snapshot_was_lost():
	with refusals_until_a_catch_up() as (cluster, short):
		short.finish()
		cluster.start(short)


@test(server=False, natsd_only=True)
def refusals_end_although_raft_had_forgotten_the_commit_of_a_snapshot():
	with refusals_until_a_catch_up() as (cluster, short):
		cluster.split([short])
		short.kill_role("raft")
		time.sleep(1)  # nothing shows that natsd-raft has ignored a snapshot
		cluster.heal()


def use_up_journals(cluster, consumers):
	"""Another program takes each byte that becomes free, until every consumer is refused."""
	js, refusals = cluster.js, dict.fromkeys(consumers, 0)
	while min(refusals.values()) < 3:
		for node in cluster.servers:
			fill_node(node)
		for name in consumers:
			inbox = js.pull(20, name, no_wait=True)
			got = list(itertools.takewhile(lambda m: m and not m.status,
			                               (js.poll(inbox, seconds(0.5)) for _ in range(20))))
			inbox.close()
			refusals[name] = 0 if got else refusals[name] + 1
			for message in got[::2]:
				js.post(message.reply, "+ACK")


def a_removal_cures_replicas_whose_journals_consumers_used_up(verb, body):
	with SmallCluster() as cluster:
		js, hosts = cluster.js, {}
		js.stream()
		js.stream("T", subjects=["t.>"])
		for name in map(str, itertools.count()):
			hosts[js.consumer(name, num_replicas=1, max_ack_pending=-1)["cluster"]["leader"]] = name
			if len(hosts) == 3:
				break
		js.fill(20000)
		js.fill(1000, "t.a", size=20000)
		for node in cluster.servers:
			wait_until(lambda node=node: real_bytes(node.data, ".blk") > 20e6, "the blocks")
		use_up_journals(cluster, hosts.values())
		equal(js.api("STREAM.MSG.GET.S", {"seq": 1})["message"]["seq"], 1)
		js.api(f"STREAM.{verb}.T", body)
		wait_until(lambda: all(health(node) == {"status": "ok"} for node in cluster.servers), "health", 20)
		wait_until(lambda: "error" not in js.publish("s.a"), "publishing again")  # the leader learns of the room with a pulse


for name, request in ("PURGE", {"keep": 10}), ("DELETE", ""):
	add(f"{name.lower()}_cures_replicas_whose_journals_consumers_used_up",
	    lambda verb=name, body=request: a_removal_cures_replicas_whose_journals_consumers_used_up(verb, body),
	    server=False, natsd_only=True)


main()
