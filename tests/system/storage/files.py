#!/usr/bin/env python3
"""File streams through the running server: damage, write errors, encryption, compression, erasure,
and the kept stores of format 1."""

import json
import os
import pwd
import re
import shutil
import signal
import subprocess

from harness import add, becomes, build_dir, contention, equal, main, read_text, test, true, wait_until
from harness.build import SANITIZED
from harness.files import matching
from harness.jetstream import JetStream
from harness.storage import (
	check_sample,
	check_sample_goes_on,
	contents,
	crash,
	create,
	describe,
	file_server,
	fill_sample,
	settings,
	store_of,
	tool,
	unpack,
)
from harness.volumes import real_bytes
from harness.web import get, health, page

on_files = test(config=settings() + "\nnatsd { write_cache_age: 50ms }", natsd_only=True, http=True)


def files_with(server, text, folder="."):
	return [path for path, data in contents(store_of(server) / folder).items() if text in data]


def hand_over(server):
	if os.geteuid() == 0 and any(user.pw_name == "_natsjs" for user in pwd.getpwall()):
		subprocess.run(["chown", "-fR", "_natsjs:", store_of(server)], check=False)


def cached_bytes(server):
	return page(server, "/jsz?natsd=1")["write_cache_bytes"]


def two_streams(server, js):
	"""Returns the block file of BAD."""
	for name in ("BAD", "GOOD"):
		create(js, name, allow_direct=True)
		js.pipeline((f"{name}.{i}", f"<{name} {i}>".encode()) for i in range(1, 21))
	becomes(lambda: cached_bytes(server), 0, 10, what="a checkpoint")
	return files_with(server, b"<BAD 20>", "streams")[0]


def only_bad_is_named(server, js):
	for path in ("/healthz", "/jsz"):
		text = str(get(server, path).json())
		true("$G > BAD" in text and "GOOD" not in text, f"{path}: {text}")
	true("error" not in js.publish("GOOD.x") and js.get("GOOD", 1), "the other stream is affected")


@on_files
def a_damaged_record_is_never_served(server):
	with JetStream(server) as js:
		block = two_streams(server, js)
		with open(block, "r+b") as file:
			for seq in (5, 9, 13):
				os.pwrite(file.fileno(), b"!", block.read_bytes().index(b"<BAD %d>" % seq))
		js.get("GOOD", 1)
		equal(js.get("BAD", 5), None)
		equal(js.request("$JS.API.DIRECT.GET.BAD.BAD.9").payload, b"")
		js.consumer("C", "BAD")
		equal([js.fetch(1, "C", "BAD")[0].payload for _ in range(17)], [b"<BAD %d>" % i for i in range(1, 21) if i not in (5, 9, 13)])
		state = js.state("BAD")
		equal((state["messages"], state["lost"]["msgs"]), (17, [5, 9, 13]))
		only_bad_is_named(server, js)


@on_files
def a_lost_value_hides_the_older_ones_until_its_key_is_cured(server):
	def last(key):
		reply = js.ask("STREAM.MSG.GET.K", {"last_by_subj": key})
		return reply["message"]["seq"] if "message" in reply else reply["error"]["description"]

	with JetStream(server) as js:
		js.stream("K", subjects=["k.*"])
		for key, value in ("other", "1"), ("a", "old"), ("b", "old"), ("a", "<new>"), ("b", "<new>"), ("c", "<new>"):
			js.publish("k." + key, value)
		becomes(lambda: cached_bytes(server), 0, 10, what="a checkpoint")
		block, = store_of(server).glob("streams/*/*.blk")
		with open(block, "r+b") as file:
			file.write(block.read_bytes().replace(b"<new>", b"<NEW>"))
		equal(js.get("K", 4), None)
		equal(last("k.other"), 1)
	server.stop()
	server.start()
	with JetStream(server) as js:
		equal(js.state("K")["lost"]["msgs"], [4, 5, 6])
		equal([last("k." + key) for key in "abc*"], [f"the message with sequence {seq} is lost" for seq in (4, 5, 6, 4)])
		equal(js.consumer("L", "K", deliver_policy="last", filter_subject="k.b")["num_pending"], 0)
		js.consumer("W", "K", deliver_policy="last_per_subject", filter_subjects=["k.other", "k.b"])
		watcher = js.pull(2, "W", "K")
		equal(watcher.next().payload, b"1")
		js.round_trip()
		equal(watcher.rest(), [])
		equal(js.publish("k.a", "again")["seq"], 7)
		js.api("STREAM.PURGE.K", {"filter": "k.b"})
		js.api("STREAM.MSG.DELETE.K", {"seq": 6})
		equal([last(key) for key in ("k.other", "k.a", "k.b", "k.c")], [1, 7, "no message found", "no message found"])
		js.publish("k.b", "cured")
		equal(watcher.next().payload, b"cured")
		js.api("STREAM.PURGE.K", {"seq": 7})
		true("lost" not in js.state("K"), "a purge has passed the losses")


@on_files
def a_write_error_fences_one_stream(server):
	with JetStream(server) as js:
		folder = two_streams(server, js).parent
		away = folder.rename(store_of(server).parent / "away")
		wait_until(lambda: "error" in js.publish("BAD.x", b"meanwhile"), "the fence", every=0.05)
		only_bad_is_named(server, js)
		away.rename(folder)
		last = wait_until(lambda: js.publish("BAD.x", b"after").get("seq"), "the fence to fall", every=0.05)
		equal(health(server)["status"], "ok")
	crash(server)
	server.start()
	with JetStream(server) as js:
		equal([js.get("BAD", seq) for seq in range(20, last + 1)], [b"<BAD 20>", *[b"meanwhile"] * (last - 21), b"after"])


@on_files
def an_unreadable_stream_is_offline_and_untouched(server):
	with JetStream(server) as js:
		folder = two_streams(server, js).parent
	server.stop()
	state = (folder / "state").read_bytes()
	(folder / "state").write_bytes(b"rubbish" * 100)
	before = contents(folder)
	server.start()
	with JetStream(server) as js:
		equal(js.ask("STREAM.INFO.BAD")["error"]["description"].count("offline"), 1)
		true("offline: offline" not in server.settled_log(), "the log repeats a word")
		only_bad_is_named(server, js)
		becomes(lambda: cached_bytes(server), 0, 10, what="a checkpoint")
		true(contents(folder) == before, "its files were changed")
	server.stop()
	(folder / "state").write_bytes(state)
	server.start()
	with JetStream(server) as js:
		equal((js.get("BAD", 20), health(server)["status"]), (b"<BAD 20>", "ok"))


@on_files
def an_offline_stream_returns_when_its_files_can_be_read(server):
	with JetStream(server) as js:
		state = two_streams(server, js).parent / "state"
		# Until the catalogue names the stream, the journal has all of it, and a restart needs no state file.
		catalogue = store_of(server) / "catalogue"
		wait_until(lambda: catalogue.exists() and b"BAD" in catalogue.read_bytes(), "the catalogue")
		js.publish("BAD.x", b"in the journal")
	crash(server)
	away = state.rename(store_of(server).parent / "away")
	state.symlink_to(state.name)
	server.start()
	with JetStream(server) as js:
		true("offline" in js.ask("STREAM.INFO.BAD")["error"]["description"], "not offline")
		only_bad_is_named(server, js)
		away.replace(state)
		wait_until(lambda: "error" not in js.ask("STREAM.INFO.BAD"), "the stream", every=0.02)
		equal([js.get("BAD", 20), js.get("BAD", 21)], [b"<BAD 20>", b"in the journal"])
	log = server.settled_log()
	equal((log.count("Restarting natsd-js"), log.count("natsd-js, life")), (1, 0))


@on_files
def a_purge_takes_no_damaged_message_for_a_match(server):
	keeps = {"ALL": 0, "KEEP": 1}
	with JetStream(server) as js:
		for name in *keeps, "OTHER":
			create(js, name)
			for seq, kind in enumerate(("old", "old", "other", "old", "other"), 1):
				js.store(f"{name}.{kind}.{seq}", body=f"<{name} {seq}>")
	server.stop()
	server.start()  # Now the subjects of a block are known only from its records.
	with JetStream(server) as js:
		for name, keep in keeps.items():
			js.get(name, 1)
			text = f"<{name} 3>".encode()
			with files_with(server, text, "streams")[0].open("r+b") as block:
				os.pwrite(block.fileno(), b"?", block.read().index(text))
			js.get("OTHER", 1)  # replaces the read buffer
			equal(js.api(f"STREAM.PURGE.{name}", {"filter": f"{name}.old.*", "keep": keep})["purged"], 3 - keep)
			equal(js.get(name, 3), None)
			state = js.state(name)
			equal((state["messages"], state["lost"]["msgs"]), (1 + keep, [3]))


@on_files
def an_unreadable_block_returns_and_an_overwritten_one_is_lost(server):
	with JetStream(server) as js:
		block = two_streams(server, js)
	server.stop()
	away = block.rename(store_of(server).parent / "away")
	block.symlink_to(block.name)  # not even root can open it
	server.start()
	with JetStream(server) as js:
		true("open block" in js.ask("STREAM.MSG.GET.BAD", {"seq": 20})["error"]["description"], "the reason")
		js.consumer("C", "BAD")
		equal(js.request("$JS.API.CONSUMER.MSG.NEXT.BAD.C", b'{"batch":1,"expires":50000000}').payload, b"")
		only_bad_is_named(server, js)
		away.replace(block)
		becomes(lambda: health(server)["status"], "ok", 10, every=0.05, what="health")
		equal([js.fetch(1, "C", "BAD")[0].payload, js.get("BAD", 20)], [b"<BAD 1>", b"<BAD 20>"])
	server.wait_log("can be read again")
	equal(len(re.findall(r"\[ERR\].*\(\$G > BAD\) cannot be read: open block", server.settled_log())), 1)
	server.stop()
	block.write_bytes(b"rubbish")
	server.start()
	with JetStream(server) as js:
		equal([js.get("BAD", seq) for seq in (1, 20)], [None, None])
		equal((js.state("BAD")["lost"]["msgs"], js.publish("BAD.x")["seq"]), (list(range(1, 21)), 21))
		true("error" not in js.publish("GOOD.x") and js.get("GOOD", 1), "the other stream is affected")


@on_files
def a_removal_waits_for_an_unreadable_block(server):
	with JetStream(server) as js:
		js.stream("KV", subjects=["KV.*"], max_msgs_per_subject=1)
		js.store("KV.a")
	server.stop()
	block = next(store_of(server).rglob("*.blk"))
	away = block.rename(store_of(server).parent / "away")
	block.symlink_to(block.name)
	server.configure(settings() + "\nnatsd { write_cache_age: 1h }")
	server.start()
	with JetStream(server) as js:
		js.store("KV.a", "KV.b")
		true("cannot be removed" in js.publish("KV.a")["error"]["description"], "the key has too many values")
		server.restart_role("js")
		equal(js.state("KV")["messages"], 3)
		away.replace(block)
		becomes(lambda: js.state("KV")["messages"], 2, 10, every=0.05, what="the removal")
		js.store("KV.a")


@on_files
def purged_subjects_leave_the_index_and_the_heap(server):
	def heap():
		return int(re.search(r"RssAnon:\s*(\d+)", read_text(f"/proc/{server.role('js')}/status"))[1]) << 10

	def index():
		return real_bytes(store_of(server) / "index")
	with JetStream(server) as js:
		js.stream("S", subjects=["s.>"])
		js.fill(80000, "s.{:x<200}")
		js.stream("T", subjects=["t.>"])
		js.store("t.a")
		wait_until(lambda: index() > 16 << 20, "the index", timeout=30, every=0.05)
		js.api("STREAM.PURGE.S")
		# Up to 32,768 of the keys may stay, if a merge has dropped the others.
		wait_until(lambda: index() < 13 << 20, "a smaller index", timeout=30, every=0.05)
		if not SANITIZED:
			wait_until(lambda: heap() < 20 << 20, "a smaller heap", timeout=30, every=0.05)


@test(config=settings() + "\nnatsd { js_threads: 3 }", natsd_only=True)
def encryption_leaves_no_subject_in_the_index_of_a_former_thread(server):
	def has_subjects(pattern):
		return any(b"secret" in data for folder in store_of(server).glob(pattern) for data in contents(folder).values())
	with JetStream(server) as js:
		for name in "ABCDEFGHIJKLMNOP":
			create(js, name)
			js.store(f"{name}.secret")
	server.stop()
	true(has_subjects("index.*"), "further threads have indexes")
	server.configure(settings("key: new") + "\nnatsd { js_threads: 1 }")
	server.start()
	with JetStream(server) as js:
		for name in "ABCDEFGHIJKLMNOP":
			js.api(f"STREAM.MSG.GET.{name}", {"last_by_subj": f"{name}.secret"})
	true(not has_subjects("index*"), "no index has a plain subject")


@on_files
def purged_schedules_leave_the_state_file(server):
	with JetStream(server) as js:
		js.stream("S", subjects=["s.>"], allow_msg_schedules=True)
		for n in range(1000):
			js.post(f"s.{n:0200}", "", {"Nats-Schedule": "@at 2099-01-01T00:00:00Z", "Nats-Schedule-Target": "s.due"})
		js.store("s.a")
	server.stop()
	state = next(store_of(server).rglob("state"))
	true(state.stat().st_size > 400000, "the schedules are stored")
	server.start()
	with JetStream(server) as js:
		js.api("STREAM.PURGE.S")
		wait_until(lambda: state.stat().st_size < 200000, "a smaller state file", every=0.05)


@on_files
def a_recount_waits_for_an_unreadable_block(server):
	with JetStream(server) as js:
		block = two_streams(server, js)
	server.stop()
	away = block.rename(store_of(server).parent / "away")
	block.symlink_to(".")  # a folder in its place
	shutil.rmtree(store_of(server) / "index")
	server.start()
	server.wait_log("cannot be read")
	with JetStream(server) as js:
		only_bad_is_named(server, js)
		away.replace(block)
		becomes(lambda: health(server)["status"], "ok", 10, every=0.05, what="health")
		wait_until(lambda: "message" in js.ask("STREAM.MSG.GET.BAD", {"last_by_subj": "BAD.7"}), "the recount", every=0.05)


@on_files
def the_loss_of_the_last_batch_of_a_state_file_is_reported(server):
	with JetStream(server) as js:
		state = two_streams(server, js).parent / "state"
	server.stop()
	server.configure(settings() + "\nnatsd { write_cache_age: 1h }")
	server.start()
	with JetStream(server) as js:
		js.consumer("C", "BAD")
	server.stop()
	state.write_bytes(state.read_bytes().replace(b"consumer/C", b"CONSUMER/C"))
	server.start()
	with JetStream(server) as js:
		equal((js.api("CONSUMER.LIST.BAD")["total"], js.get("BAD", 20), js.publish("BAD.x")["seq"]), (0, b"<BAD 20>", 21))
	server.wait_log("the end of its state file is damaged")
	equal(len(re.findall(r"\[ERR\].*\(\$G > BAD\)", server.settled_log())), 1)


@on_files
def a_consumer_outlives_damage_to_one_copy_and_its_loss_spares_the_others(server):
	def positions_after(damage):
		server.stop()
		state.write_bytes(damage(state.read_bytes()))
		server.start()
		with JetStream(server) as js:
			return {c["name"]: c["ack_floor"]["stream_seq"] for c in js.api("CONSUMER.LIST.BAD")["consumers"]}

	with JetStream(server) as js:
		state = two_streams(server, js).parent / "state"
		for name in "CD":
			js.consumer(name, "BAD")
			js.request(js.fetch(1, name, "BAD")[0].reply, b"+ACK")
	for key in b"cursor/", b"consumer/C":
		equal(positions_after(lambda data, key=key: key.upper().join(data.rsplit(key, 1))), {"C": 1, "D": 1})
	equal(positions_after(lambda data: data), {"C": 1, "D": 1})
	with JetStream(server) as js:
		js.publish("BAD.x")  # a last batch without a whole copy would be dropped altogether
	equal(positions_after(lambda data: data.replace(b"consumer/C", b"CONSUMER/C")), {"D": 1})
	server.wait_log("batches of its state file are damaged")
	with JetStream(server) as js:
		equal(js.fetch(1, "D", "BAD")[0].payload, b"<BAD 2>")


@on_files
def a_configuration_of_a_later_release_is_offline(server):
	with JetStream(server) as js:
		folder = two_streams(server, js).parent
		config = js.api("STREAM.INFO.BAD")["config"]
	for change, reason in (({"novelty": 1}, '"novelty"'), ({"retention": "x"}, 'invalid value "x" for field "retention"'),
	                       ({"metadata": {"_nats.req.level": "99"}}, "99")):
		server.stop()
		subprocess.run([f"{build_dir()}/tests/system/storage/set_config", store_of(server).parent, "BAD",
		                json.dumps({**config, **change})], check=True)
		hand_over(server)
		before = contents(folder)
		server.start()
		with JetStream(server) as js:
			error = js.ask("STREAM.INFO.BAD").get("error", {})
			true(error.get("err_code") == 10194 and reason in error["description"], f"{change}: {error}")
			equal(js.api("STREAM.NAMES")["streams"], ["BAD", "GOOD"])
			true(all(path.read_bytes() == data for path, data in before.items() if path.suffix == ".blk"), "blocks changed")
	with JetStream(server) as js:
		js.api("STREAM.DELETE.BAD")
		equal(health(server)["status"], "ok")


def with_account(jetstream):
	return settings() + f"\naccounts {{ A {{ jetstream: {jetstream}, users: [{{user: a, pass: a}}] }} }}\nno_auth_user: a"


@test(config=with_account("on"), natsd_only=True, http=True)
def the_last_of_many_consumers_is_of_a_later_release(server):
	"""At a reload it is found when the stream is already configured."""
	with JetStream(server) as js:
		create(js, "S", max_bytes=1 << 20, allow_msg_schedules=True, republish={"src": "S.>", "dest": "copy.>"})
		for n in range(200):
			js.api(f"CONSUMER.CREATE.S.C{n}", {"stream_name": "S", "config": {"durable_name": f"C{n}"}})
	server.stop()
	subprocess.run([f"{build_dir()}/tests/system/storage/set_config", store_of(server).parent, "S",
	                '{"config":{"novelty":1}}', "A", "Z"], check=True)
	hand_over(server)
	server.configure(with_account("off"))
	server.start()
	server.configure(with_account("on"))
	server.signal(signal.SIGHUP)
	server.wait_log("Reloaded server configuration")
	with JetStream(server) as js:
		wait_until(lambda: 'unsupported consumer "Z"' in js.ask("STREAM.INFO.S")["error"]["description"], "the reason")
		js.api("STREAM.DELETE.S")
		equal([js.api("INFO")[key] for key in ("streams", "consumers", "reserved_storage")], [0, 0, 0])


@on_files
def a_shortened_block_loses_only_its_end(server):
	with JetStream(server) as js:
		block = two_streams(server, js)
	server.stop()
	os.truncate(block, block.read_bytes().index(b"<BAD 19>"))
	for seq in (21, 22):
		server.start()
		with JetStream(server) as js:
			equal(js.publish("BAD.x", b"new")["seq"], seq)
			equal([js.get("BAD", i) for i in (1, 18, 19, 20, 21)], [b"<BAD 1>", b"<BAD 18>", None, None, b"new"])
		server.stop()


@on_files
def only_memory_streams_go_with_a_crash_and_the_index(server):
	with JetStream(server) as js:
		fill_sample(js, compression="s2")
		create(js, "M", storage="memory")
		expected = describe(js)
	for seq in (102, 103):
		crash(server)
		equal(list(store_of(server).glob("index/*lock*")), [], "LMDB's locks, which on OpenBSD need /tmp")
		shutil.rmtree(store_of(server) / "index")
		server.start()
		with JetStream(server) as js:
			equal(js.api("STREAM.NAMES")["streams"], ["S"])
			check_sample(js, expected)
			equal(js.publish("S.more", b"more")["seq"], seq)
			expected = describe(js)


@on_files
def deletions_survive_and_an_erased_message_is_in_no_file(server):
	with JetStream(server) as js:
		create(js, "S")
		js.pipeline(("S.x", b"<message %d>" % i) for i in range(1, 2002))
		js.pipeline(("$JS.API.STREAM.MSG.DELETE.S", b'{"seq":%d,"no_erase":true}' % i) for i in range(4, 2001, 2))
		wait_until(lambda: files_with(server, b"<message 2>"), "the message in a file")  # a compaction may be moving it
		js.api("STREAM.MSG.DELETE.S", {"seq": 2})
	crash(server)
	equal(files_with(server, b"<message 2>"), [])
	server.start()
	with JetStream(server) as js:
		equal(js.state("S", deleted_details=True)["deleted"], list(range(2, 2001, 2)))


@on_files
def an_erasure_covers_the_subject_and_the_id(server):
	"""In a new index, in one with runs, and in a stream that has no other message."""
	def erase(stream, word):
		seq = js.publish(f"{stream}.{word}-subject", "", {"Nats-Msg-Id": f"{word}-id"})["seq"]
		wait_until(lambda: any("index" in str(path) for path in files_with(server, word.encode())), "the index")
		if word == "second":
			js.fill(30000, "S.more.{}", first=30000)
		js.api(f"STREAM.MSG.DELETE.{stream}", {"seq": seq})
		equal(files_with(server, word.encode()), [])
	with JetStream(server) as js:
		create(js, "S")
		create(js, "T")
		js.store("S.other")
		erase("S", "private")
		js.fill(30000, "S.more.{}")
		erase("S", "second")
		erase("T", "alone")
		js.restart()
		equal(js.state("S", subjects_filter="S.*")["subjects"], {"S.other": 1})
		equal(js.state("S")["num_subjects"], 60001)
		true("indexed" not in server.settled_log(), "the index was made again")


@on_files
def an_erasure_rewrites_no_large_run(server):
	def large_runs():
		return {(path.name, f.st_ino) for path, f in matching(store_of(server), "**/*.run").items() if f.st_size > 1 << 20}
	with JetStream(server) as js:
		create(js, "S")
		js.store("S.private")
		js.fill(25000, "S.{}." + "x" * 100)
		js.restart()
		before = large_runs()
		js.api("STREAM.MSG.DELETE.S", {"seq": 1})
		equal(files_with(server, b"private"), [])
		true(before & large_runs(), f"none of {before} is left")
		equal(js.state()["num_subjects"], 25000)


@on_files
def an_erased_id_is_known_from_memory_alone(server):
	hashed = bytes.fromhex("6af94f414024b1d4dffcadf1c6a546c5")  # XXH3-128 of the id, as in the log of ids
	with JetStream(server) as js:
		create(js, "S")
		for name in "other", "private-id":
			js.store("S.a", headers={"Nats-Msg-Id": name})
		wait_until(lambda: any(str(path).endswith(".ids") for path in files_with(server, hashed)), "the log of ids")
		js.api("STREAM.MSG.DELETE.S", {"seq": 2})
		equal(files_with(server, hashed) + files_with(server, b"private-id"), [])
		equal(js.publish("S.a", "", {"Nats-Msg-Id": "private-id"}).get("duplicate"), True)
		js.store("S.a", headers={"Nats-Expected-Last-Msg-Id": "private-id"})
		js.restart()
		equal([js.publish("S.a", "", {"Nats-Msg-Id": name}).get("duplicate") for name in ("other", "private-id")], [True, None])
		equal(server.complaints(), [])


@test(config=settings() + "\nnatsd { js_threads: 1 }", natsd_only=True)
def an_erasure_covers_the_index_from_before_a_change_of_threads(server):
	with JetStream(server) as js:
		for name in "STUV":
			create(js, name)
			js.store(f"{name}.private", f"{name}.other")
		server.configure(settings() + "\nnatsd { js_threads: 4 }")
		js.restart()
		for name in "STUV":
			js.api(f"STREAM.MSG.DELETE.{name}", {"seq": 1})
			equal(files_with(server, f"{name}.private".encode()), [])
			equal(js.state(name, subjects_filter=">")["subjects"], {f"{name}.other": 1})


@test(config=settings() + "\nnatsd { write_cache: 2MB, write_cache_age: 300ms }", natsd_only=True, http=True)
def the_write_cache_is_bounded_and_empties(server):
	with JetStream(server) as js:
		for i in range(20):
			create(js, f"S{i}")
		seen = []
		for _ in range(20):
			js.pipeline((f"S{i}.x", bytes(50000)) for i in range(20))
			seen.append(cached_bytes(server))
		true(0 < max(seen) <= (2 << 20) + 100000, seen)
		becomes(lambda: cached_bytes(server), 0, 3 * contention(), what="the cache to empty")


@on_files
def compression_makes_blocks_smaller(server):
	payloads = [b"text %d " % i * 100 for i in range(1000)]
	with JetStream(server) as js:
		create(js, "S", compression="s2")
		js.pipeline(("S.x", payload) for payload in payloads)
	server.stop()
	stored = sum(map(len, contents(store_of(server) / "streams").values()))
	true(stored < sum(map(len, payloads)) / 5, f"{stored} bytes")
	server.start()
	with JetStream(server) as js:
		equal([js.get("S", seq) for seq in range(1, 1001, 37)], payloads[::37])


def start_is_refused(server, more):
	before, logged = contents(store_of(server)), len(server.log())
	server.configure(settings(more))
	server.start(wait=False)
	server.gives_up()
	true("key" in server.log()[logged:] + read_text(server.err_path), "the cause is not named")
	true(contents(store_of(server)) == before, "the store was changed")


def key_id(data):
	return data[16:24] if data.startswith(b"NATSDCOD") else None


def encrypted(cipher, next_cipher):
	def case():
		with file_server(f"key: first, cipher: {cipher}") as server:
			with JetStream(server) as js:
				fill_sample(js)
				expected = describe(js)
			crash(server)
			stored = contents(store_of(server))
			equal([path for path, data in stored.items() if b"payload" in data or b"S.hot" in data], [])
			catalogue = stored[store_of(server) / "catalogue"]
			equal(catalogue[13], {"aes": 1, "chacha": 2}[cipher], "the cipher")
			start_is_refused(server, "key: wrong" if cipher == "aes" else "")
			for previous in (", prev_encryption_key: first", ""):
				server.configure(settings(f"key: second, cipher: {next_cipher}{previous}") + "\nnatsd { write_cache_age: 50ms }")
				server.start()
				with JetStream(server) as js:
					check_sample(js, expected)
				wait_until(lambda: key_id(catalogue) not in map(key_id, contents(store_of(server) / "streams").values()),
				           "the old key to go out of use", every=0.05)
				equal(server.stop(), 0)
			equal(server.complaints(), [])
	return case


add("aes_and_a_new_key", encrypted("aes", "chacha"), server=False, natsd_only=True)
add("chacha_and_a_new_key", encrypted("chacha", "chacha"), server=False, natsd_only=True)


def kept(variant):
	def case():
		with file_server(f"key: secret, cipher: {variant}" if variant in ("aes", "chacha") else "", start=False) as server:
			expected = unpack(f"format1-{variant}", server.dir)
			if variant == "plain":
				equal(tool("verify", store_of(server).parent).returncode, 0)
			hand_over(server)
			server.start()
			with JetStream(server) as js:
				check_sample(js, expected)
				equal(js.api("STREAM.INFO.S")["created"], expected["created"])
				check_sample_goes_on(js)
			true("[ERR]" not in server.settled_log(), "errors in the log")
	return case


def a_kept_overflow_opens_whole_and_becomes_the_reserve():
	"""It holds pages of a block, of state files and of the journal."""
	with file_server(start=False) as server:
		expected = unpack("overflow", server.dir)
		equal(tool("verify", store_of(server).parent).returncode, 0)
		hand_over(server)
		server.start()
		with JetStream(server) as js:
			check_sample(js, expected)
			equal(describe(js, "T"), expected["T"])
			becomes(lambda: [(store_of(server) / name).exists() for name in ("overflow", "reserve")], [False, True])
		crash(server)
		server.start()
		with JetStream(server) as js:
			check_sample(js, expected)
			equal(describe(js, "T"), expected["T"])
			check_sample_goes_on(js)


def a_store_that_has_lost_its_overflow_is_refused():
	with file_server(start=False) as server:
		unpack("overflow", server.dir)
		(store_of(server) / "overflow").unlink()
		hand_over(server)
		before = contents(store_of(server))
		true(tool("verify", store_of(server).parent).returncode != 0, "natsd-store accepts it")
		server.start(wait=False)
		server.gives_up()
		true("the file overflow is missing" in server.log(), "the cause is not named")
		equal(contents(store_of(server)), before)


for case in (a_kept_overflow_opens_whole_and_becomes_the_reserve, a_store_that_has_lost_its_overflow_is_refused):
	add(case.__name__, case, server=False, natsd_only=True)
for name in ("plain", "compressed", "aes", "chacha"):
	add(f"format_1_{name}", kept(name), server=False, natsd_only=True)
main()
