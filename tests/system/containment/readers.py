#!/usr/bin/env python3
"""A consumer with mem_storage waits for no sync of the store, shows only what is durable, and outlives natsd-js."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from harness import Server, Skip, add, build_dir, equal, main, volatile_disk, wait_until
from harness.cluster import Cluster
from harness.jetstream import SECOND, JetStream, becomes, code, has, seqs, settings

NOT_FOUND = 10014
CHUNKS = 24
SMALL, LARGE = "x" * 100, "x" * (128 << 10)  # the latter exceed the first window of flow control
FORKS = "natsd { js_threads: 2, js_parallel_work: 0 }\n"
# What the official clients send for an ordered consumer.
ORDERED = {"ack_policy": "none", "max_deliver": 1, "mem_storage": True, "num_replicas": 1}
PUSHED = {"flow_control": True, "idle_heartbeat": 5 * SECOND}


def case(function):
	add(function.__name__, function, server=False, natsd_only=True)


def create(js, name, stream="KV", **config):
	body = {"stream_name": stream, "config": {"name": name, **ORDERED, **config}}
	return js.api(f"CONSUMER.CREATE.{stream}.{name}", body)


def subscribe(js, name, stream="KV", **config):
	"""Returns the inbox, and the number of messages that the consumer begins with."""
	inbox = js.listen()
	info = create(js, name, stream, deliver_subject=inbox.subject, **PUSHED, **config)
	return inbox, info["num_pending"] + info["delivered"]["consumer_seq"]


def receive(js, inbox, count):
	"""Answers flow control, and passes over heartbeats."""
	messages = []
	while len(messages) < count:
		if not (m := inbox.next()).status:
			messages.append(m)
		elif m.reply:
			js.post(m.reply)
	return messages


def watch(js, name, **config):
	inbox, count = subscribe(js, name, deliver_policy="last_per_subject", filter_subject="kv.>", **config)
	return inbox, receive(js, inbox, count)


def fill(js, keys=3, chunk=SMALL, **config):
	js.stream("KV", max_msgs_per_subject=5, allow_direct=True, **config)
	js.stream("OBJ", allow_direct=True, **config)
	js.fill(keys, "kv.{}")
	js.store(*["obj.chunks"] * CHUNKS, body=chunk)


def read_all(js, keys=3, chunk=SMALL):
	"""Lists the keys, watches them, gets an object, and pulls."""
	has(js.state("KV"), messages=keys)
	equal(len({m.subject for m in watch(js, "keys", headers_only=True)[1]}), keys)
	js.api("CONSUMER.DELETE.KV.keys")
	equal([m.text for m in watch(js, "watch")[1]], [str(n) for n in range(keys)])
	has(js.progress("watch", "KV"), num_pending=0)
	js.api("CONSUMER.DELETE.KV.watch")
	inbox, count = subscribe(js, "get", "OBJ", filter_subject="obj.chunks")
	equal([m.text == chunk for m in receive(js, inbox, count)], [True] * CHUNKS)
	js.api("CONSUMER.DELETE.OBJ.get")
	create(js, "pull", ack_policy="explicit", inactive_threshold=300 * SECOND)
	for m in js.fetch(2, "pull", "KV"):
		js.ack(m)
	js.api("CONSUMER.DELETE.KV.pull")
	becomes(lambda: js.state("KV")["consumer_count"], 0)


@contextlib.contextmanager
def single_server(options=""):
	with (
		tempfile.TemporaryDirectory() as top,
		Server(settings("", options), workers=1, start=False, binary=volatile_disk.install(build_dir(), top)) as server,
	):
		disk = volatile_disk.VolatileDisk(server.dir)
		server.start()
		with JetStream(server) as js:
			js.stream()
			js.stream("M", storage="memory")
			yield js, disk


def pass_turn(js):
	"""natsd-js has ended the turn that took the client's earlier requests, and sent what that allows."""
	js.store("m.a", "m.a")


@contextlib.contextmanager
def hung_commit(js, disk):
	"""The commit of another stream's publish is in flight meanwhile, so all later changes stay in the open one."""
	ack = js.listen()
	disk.set_stalled(True)
	try:
		js.post("s.a", reply=ack.subject)
		pass_turn(js)
		yield
		equal(len(ack.queue), 0)
	finally:
		disk.set_stalled(False)
	js.checked(ack.next().json)


def reads_beside_a_hung_commit(options, keys):
	with single_server(options) as (js, disk):
		fill(js, keys, LARGE)
		js.restart()  # a checkpoint that was due would hang, and leave the store without room
		js.stream("M", storage="memory")
		js.store("s.a")
		with hung_commit(js, disk):
			read_all(js, keys, LARGE)


@case
def reads_wait_for_no_sync():
	reads_beside_a_hung_commit("", 3)


@case
def nor_do_those_of_a_large_bucket_on_several_threads():
	reads_beside_a_hung_commit(FORKS, 5000)


@case
def what_depends_on_a_sync_waits_for_it():
	with single_server() as (js, disk):
		fill(js)
		js.stream("Q", retention="interest")
		js.consumer("old", "OBJ")
		js.stream("T")
		inbox, _ = watch(js, "watch")
		replies = js.listen()
		with hung_commit(js, disk):
			js.post("kv.new", "new")
			for stream, config in (("KV", ORDERED), ("Q", ORDERED), ("T", {"durable_name": "C"})):
				js.post(f"$JS.API.CONSUMER.CREATE.{stream}.C", {"stream_name": stream, "config": config},
				        reply=replies.subject)
			js.post("$JS.API.CONSUMER.DELETE.OBJ.old", reply=replies.subject)
			pass_turn(js)
			equal(([m.text for m in inbox.queue if not m.status], len(replies.queue)), ([], 0))
		equal(receive(js, inbox, 1)[0].text, "new")
		equal([code(m.json) for m in replies.take(4)], [None] * 4)


def kill_js(js, disk):
	"""The next natsd-js syncs at its start."""
	js.server.disturb()
	restarts = js.server.log().count("natsd-js is back")
	os.kill(js.server.role("js"), signal.SIGKILL)
	disk.set_stalled(False)
	js.server.wait_log("natsd-js is back", timeout=30, count=restarts + 1)


@case
def they_outlive_natsd_js_but_not_the_server():
	with single_server() as (js, disk):
		fill(js)
		for step, end in enumerate((kill_js, kill_js, lambda *_: js.server.restart_role("js"))):
			name, stored = f"watch{step}", 3 + step
			create(js, "deleted", inactive_threshold=300 * SECOND)
			js.store("s.a")
			with hung_commit(js, disk):
				inbox, first = watch(js, name)
				create(js, f"pull{step}", inactive_threshold=300 * SECOND)
				equal(seqs(js.fetch(2, f"pull{step}", "KV")), [1, 2])
				js.api("CONSUMER.DELETE.KV.deleted")
				if end is kill_js:
					end(js, disk)
			if end is not kill_js:
				end(js, disk)
			equal(code(js.ask("CONSUMER.INFO.KV.deleted")), NOT_FOUND)
			equal(seqs(js.fetch(1, f"pull{step}", "KV")), [3])
			js.store(f"kv.new{step}")
			equal([(m.number, m.seq) for m in first + receive(js, inbox, 1)], [(n, n) for n in range(1, stored + 2)])
			js.api(f"CONSUMER.DELETE.KV.{name}")
		js.restart()
		has(js.state("KV"), consumer_count=0, messages=6)


@case
def an_old_copy_does_not_replace_later_progress():
	with single_server() as (js, disk):
		fill(js)
		inbox, _ = watch(js, "watch")
		disk.set_stalled(True)  # the next commit is written, but natsd-js keeps the copies that it replaces
		js.post("kv.new")
		pass_turn(js)
		kill_js(js, disk)
		js.store("kv.newer")
		equal([(m.number, m.seq) for m in receive(js, inbox, 2)], [(4, 4), (5, 5)])


def takes_requests(js):
	js.post("m.a", reply=(ack := js.listen()).subject)
	return (m := js.poll(ack, 0.5)) and not m.status


@case
def nor_what_an_earlier_release_has_stored_since():
	"""NATSD_OLD names the supervisor of 1.1.0, whose natsd-js neither reads nor removes the copies."""
	if "NATSD_OLD" not in os.environ:
		raise Skip("NATSD_OLD is not set")
	with single_server() as (js, disk):
		server, installed = js.server, Path(js.server.binary).parents[1] / "natsd-js/natsd-js"
		fill(js)
		create(js, "C", inactive_threshold=300 * SECOND)
		js.store("s.a")
		own = installed.rename(installed.with_name("own"))
		shutil.copy(Path(os.environ["NATSD_OLD"]).parents[1] / "natsd-js/natsd-js", installed)
		with hung_commit(js, disk):
			js.api("CONSUMER.DELETE.KV.C")
			pid = server.role("js")
			server.disturb()
			with subprocess.Popen([server.binary, "--signal", f"restart-js={server.pid}"], stdout=subprocess.DEVNULL):
				server.wait_log("Restarting natsd-js")
				wait_until(lambda: not takes_requests(js), "natsd-js to wait for its last commit", every=0.01)
				os.kill(pid, signal.SIGKILL)
				disk.set_stalled(False)
		js.ask("CONSUMER.DELETE.KV.C")
		js.consumer("C", "KV")
		own.rename(installed)
		server.restart_role("js")
		equal(code(js.ask("CONSUMER.INFO.KV.C")), None)


@case
def in_a_cluster_they_wait_only_for_the_meta_log():
	with Cluster(volatile=True) as c:
		for node in c.servers:
			c.js.stream(node.name.upper(), num_replicas=1, placement={"tags": [node.name]})
		for replicas in (1, 3):
			fill(c.js, num_replicas=replicas)
			for stream in ("KV", "OBJ"):
				c.agreed_state(stream, replicas)
			c.js.store(*(f"{node.name}.a" for node in c.servers))  # each store has committed what it had applied
			try:
				for node in c.servers:
					node.disk.set_stalled(volatile_disk.STORE_SYNCS)
					c.js.post(f"{node.name}.a")
				read_all(c.js)
			finally:
				for node in c.servers:
					node.disk.set_stalled(False)
			for stream in ("KV", "OBJ"):
				c.js.api(f"STREAM.DELETE.{stream}")


main()
