#!/usr/bin/env python3
"""Whatever finds a stream's subject index damaged waits for the recount, alone, and then gets the right result.

A build with kill points also aborts if a recount runs in one piece.
"""

import contextlib
import re
import struct

from harness import Server, add, equal, main, true
from harness.cluster import Cluster, frozen
from harness.files import matching
from harness.jetstream import JetStream, becomes, code, from_now, has, in_batch, schedule, seqs, settings
from harness.web import health

OTHERS = 600  # subjects; the subject `key` has the sequences 1 and 2
LAST = OTHERS + 2
EXPECT = "Nats-Expected-Last-Subject-Sequence"
USES = {}


def use(**config):
	"""Declares a use of a stream with that configuration.  It is called with a client, the stream's name and its key."""
	def declare(function):
		USES[function.__name__] = function, config
	return declare


def key_seqs(js, name, key):
	return [m.seq for m in js.contents(name, key)]


@use()
def get(js, name, key):
	equal(js.api("STREAM.MSG.GET." + name, {"last_by_subj": key})["message"]["seq"], 2)


@use(allow_direct=True)
def direct(js, name, key):
	equal(js.request(f"$JS.API.DIRECT.GET.{name}.{key}").headers["Nats-Sequence"], "2")


@use()
def listing(js, name, key):
	equal(js.api("STREAM.INFO." + name, {"subjects_filter": name + ".*"})["state"]["subjects"], {key: 2})


@use()
def create(js, _, key):
	equal(code(js.publish(key, headers={EXPECT: 0})), 10071)


@use()
def update(js, _, key):
	equal(js.publish(key, headers={EXPECT: 2}).get("seq"), LAST + 1)


@use(max_msgs_per_subject=2)
def put(js, name, key):
	js.store(key)
	becomes(lambda: key_seqs(js, name, key), [2, LAST + 1])


@use(max_msgs_per_subject=2, discard="new", discard_new_per_subject=True)
def lock(js, _, key):
	equal(js.publish(key)["error"]["description"], "maximum messages per subject exceeded")


@use(max_msgs=LAST)
def evict(js, name, key):
	js.store(name + ".n.0")
	becomes(lambda: key_seqs(js, name, key), [2])


@use(allow_rollup_hdrs=True)
def rollup(js, name, key):
	js.store(key, headers={"Nats-Rollup": "sub"})
	becomes(lambda: key_seqs(js, name, key), [LAST + 1])


@use(allow_atomic=True)
def batch(js, name, key):
	js.post(name + ".n.0", headers=in_batch("b", 1) | {EXPECT: 2, EXPECT + "-Subject": name + ".*"})
	equal(js.publish(key, headers=in_batch("b", 2, 1)).get("seq"), LAST + 2)


@use()
def delete(js, name, key):
	js.remove(2, stream=name)
	equal(js.api("STREAM.MSG.GET." + name, {"last_by_subj": key})["message"]["seq"], 1)


@use()
def purge(js, name, key):
	equal(js.api("STREAM.PURGE." + name, {"filter": key, "keep": 1})["purged"], 1)
	equal(key_seqs(js, name, key), [2])


@use()
def consume(js, name, key):
	equal(js.consumer(stream=name, filter_subject=key)["num_pending"], 2)
	equal(seqs(js.fetch(2, stream=name)), [1, 2])


@use()
def watch(js, name, key):
	js.consumer(stream=name, filter_subject=key, deliver_policy="last_per_subject")
	equal(seqs(js.fetch(1, stream=name)), [2])


def create_streams(js, names):
	for name in names:
		js.stream(name, **USES[name][1])
		js.store(name + ".key", name + ".key")
		js.fill(OTHERS, name + ".n.{}")


def pass_verification(js):
	"""After a start each turn verifies 1,000 keys of one stream, which would find the damage first."""
	js.stream("M", storage="memory")
	js.store(*["m.a"] * 4 * len(USES))


def damage(server, key, first=1):
	"""Changes the last sequence in the key's entry, beneath the running server."""
	in_base = re.escape(key.encode()) + b"\0?" + re.escape(struct.pack("<Q", first)) + b"\2(?=\0{7})"
	# In a run the key comes first in its leaf, behind the prefix of all keys there and the length of its value.
	name, token = key.split(".")
	in_run = f"{name}[.](\3{token}|{token}\3)".encode() + bytes([first, 2 - first])
	entry = re.compile(in_base + b"|" + in_run)
	true(overwrite(server, entry), f"the index has {key}")
	while overwrite(server, entry):  # the checkpoint after another stream's recount may have copied the page meanwhile
		pass


def overwrite(server, entry):
	found = 0
	for path in matching(server.dir, "**/index*/**/*"):
		with contextlib.suppress(FileNotFoundError), path.open("r+b") as file:
			for match in entry.finditer(file.read().rstrip(b"\0") + bytes(8)):  # a sparse base ends in 128 MiB of zeros
				file.seek(match.end() - 1)
				found += file.write(b"\x07")
	return found


def recounts(server):
	return server.log().count("its index is damaged")


def each_use_waits_for_the_recount():
	with Server(settings(), http=True) as server, JetStream(server) as js:
		create_streams(js, USES)
		js.restart()
		pass_verification(js)
		for name in USES:  # all before the first recount, whose checkpoint could write an undamaged copy of their page
			damage(server, name + ".key")
		for done, (name, (function, _)) in enumerate(USES.items(), 1):
			function(js, name, name + ".key")
			equal((name, js.state(name)["num_subjects"]), (name, OTHERS + 1))
			becomes(lambda: recounts(server), done)  # the log may be behind the reply
		equal(health(server)["status"], "ok")


def another_stream_is_served_first():
	with Server(settings()) as server, JetStream(server) as js:
		js.stream()
		js.store("s.key", "s.key")
		js.fill(30000, "s.n.{}")
		js.restart()
		pass_verification(js)
		damage(server, "s.key")
		replies = js.listen()
		with frozen(server, "js"):  # or the recount might end before the second request is sent
			js.post("$JS.API.STREAM.MSG.GET.S", {"last_by_subj": "s.key"}, reply=replies.subject)
			js.post("$JS.API.STREAM.MSG.GET.M", {"seq": 1}, reply=replies.subject)
			js.flush()
		equal([m.json["message"]["subject"] for m in replies.take(2)], ["m.a", "s.key"])


def restart_cluster(c):
	for node in c.servers:
		node.finish()
	c.recover()
	pass_verification(c.js)


def replicas_agree_after_each_has_found_damage():
	names = ["put", "evict", "rollup", "delete", "purge"]
	with Cluster() as c:
		create_streams(c.js, names)
		for name in names:
			c.agreed_state(name)
		restart_cluster(c)
		for name in names:  # all before the first recount, as on a single server
			c.hosts(name)
			for node in c.servers:
				damage(node, name + ".key")
		for name in names:
			USES[name][0](c.js, name, name + ".key")
			c.agreed_state(name)
		becomes(lambda: [recounts(node) for node in c.servers], [len(names)] * 3)


def a_schedule_that_ends_displaces_no_other_message():
	"""On a follower its purge finds the damage, and the limit must wait for that purge."""
	with Cluster() as c:
		c.js.stream(allow_msg_schedules=True, max_msgs=LAST)
		c.js.store("s.oldest")
		c.js.store("s.key", headers=schedule("@at " + from_now(3600)))
		c.js.fill(OTHERS, "s.n.{}")
		c.agreed_state()
		restart_cluster(c)
		_, follower, _ = c.hosts()
		damage(follower, "s.key", first=2)
		c.js.store("s.cancel", headers={"Nats-Schedule-Next": "purge", "Nats-Scheduler": "s.key"})
		has(c.agreed_state(), first_seq=1, messages=LAST)
		becomes(lambda: recounts(follower), 1)
		equal(re.findall(r".*(?:differs|repair).*", follower.settled_log()), [])


def a_batch_is_refused_while_its_subject_cannot_be_counted():
	with Server(settings()) as server, JetStream(server) as js:
		js.stream(allow_atomic=True, max_msgs_per_subject=2, discard="new", discard_new_per_subject=True)
		js.store("s.key", "s.key")
		js.fill(OTHERS, "s.n.{}")
		js.store(*(f"s.large.{n}" for n in range(20)), body="x" * 1000000)  # three blocks
		js.restart()
		pass_verification(js)
		block, = matching(server.dir, "**/00000002.blk")
		block.unlink()
		block.mkdir()
		damage(server, "s.key")
		for headers in (in_batch("b", 1, 1), None):
			equal(js.publish("s.key", headers=headers).get("error", {}).get("description"),
			      "the messages of the subject cannot be counted")


for case in (each_use_waits_for_the_recount, another_stream_is_served_first, replicas_agree_after_each_has_found_damage,
             a_schedule_that_ends_displaces_no_other_message, a_batch_is_refused_while_its_subject_cannot_be_counted):
	add(case.__name__, case, server=False, natsd_only=True)

main()
