#!/usr/bin/env python3
"""The ways in which Jepsen made nats-server lose acknowledged messages, and two related faults.

The numbers are issues of nats-server.
"""

import base64
import signal

from harness import equal, true
from harness.cluster import META, PATIENCE, Shared, chance, eventually
from harness.jetstream import SECOND, becomes, code
from harness.workload import Workload

shared = Shared(size=5, relayed=True, volatile=True, jetstream="meta_compact: 2")
case = shared.case(natsd_only=True)


@case
def power_failure_of_all_servers_7564(c):
	with Workload(c, nodes=c.servers[:2], pause=0.005) as load:
		c.cut_power(*c.servers)
		c.recover()
	load.check()


@case
def power_failure_of_one_server_beside_a_pause_7567(c):
	"""Of the two servers that hold the newest messages, one loses its power and the other is paused."""
	with Workload(c, pause=0.1) as load:
		leader, follower, behind = c.hosts()
		behind.crash()
		load.advance()
		leader.signal_all(signal.SIGSTOP)
		c.cut_power(follower)
		c.start(follower, behind)
		load.advance()
		leader.signal_all(signal.SIGCONT)
		c.recover()
	load.check()


@case
def bit_flips_in_the_blocks_of_a_minority_7549(c):
	c.js.stream(num_replicas=5)
	c.js.consumer(ack_wait=3600 * SECOND)  # a pull that a change of leader drops is repeated only after a long wait
	texts = {seq: f"message {seq}." for seq in range(1, 21)}
	for text in texts.values():
		c.js.store("s.a", body=text)
	c.agreed_state("S", 5)
	victims = c.hosts("S", 5)[:2]
	for node, seq in zip(victims, (1, chance.randint(2, 20))):
		node.finish()
		true(node.damage("natsd/streams/*/*.blk", texts[seq].encode()), "the message is in a block")
	c.start(*victims)
	c.elect(victims[1], "S.C")
	equal([c.js.fetch()[0].text for _ in texts], list(texts.values()))  # a pull ends when its leader gives way
	for node in victims:
		node.wait_log("differs from its leader", timeout=40)
	c.recover()
	equal(c.agreed_messages("S", 5), texts)


@case
def a_long_stream_is_repaired_from_an_early_message(c):
	c.js.stream()
	c.js.fill(2000)
	c.js.store("s.a", body="the damaged one")
	c.js.fill(8000)
	c.agreed_state()
	victim = c.hosts()[1]
	victim.finish()
	true(victim.damage("natsd/streams/*/*.blk", b"the damaged one"), "the message is in a block")
	repairs = victim.log().count("differs from its leader")
	c.start(victim)
	victim.wait_log("differs from its leader", timeout=40, count=repairs + 1)
	equal(c.agreed_state()["messages"], 10001)
	c.elect(victim)
	equal(base64.b64decode(c.js.api("STREAM.MSG.GET.S", {"seq": 2001})["message"]["data"]), b"the damaged one")


@shared.case(natsd_only=True)
def followers_keep_their_copies_while_the_leader_is_behind_them(c):
	"""They compare the second slice a second after the first, and by then only they have applied a deletion in it."""
	questions = c.watch("$JSC.DIGEST.*", user="SYS")
	c.js.stream(allow_direct=True)
	c.js.fill(4096)
	c.js.store("s.b")
	leader, *followers = c.hosts()
	repairs = [node.settled_log().count("differs from its leader") for node in followers]
	questions.next()
	leader.stall_disk(True)
	c.js.post("$JS.API.STREAM.PURGE.S", {"filter": "s.b"}, reply="unused")
	becomes(lambda: [node.copy_of()["messages"] for node in followers], [4096, 4096], PATIENCE)
	eventually(lambda: c.js.group().get("leader", leader.name) != leader.name, "another leader")
	leader.stall_disk(False)
	c.recover()
	equal([node.settled_log().count("differs from its leader") for node in followers], repairs)


@case
def damaged_meta_snapshots_of_a_minority_7556(c):
	c.js.stream(num_replicas=5, description="Zq8Xw3Vj")
	c.js.consumer()
	c.js.fill(5)
	c.agreed_state("S", 5)
	victims = c.hosts(META, 5)[:2]
	for node in c.servers:
		node.finish()
	for node in victims:
		true(node.damage("natsd-raft/*", b"Zq8Xw3Vj"), "the assignment is in the log")
	c.start(*victims)
	c.recover()
	c.elect(victims[0], META)
	equal(c.agreed_messages("S", 5), dict(enumerate("01234", 1)))


@case
def kills_do_not_make_the_cluster_forget_a_stream_6888(c):
	with Workload(c, nodes=c.servers[:1], pause=0.1) as load:
		for victims in c.hosts(), chance.sample(c.servers, 3):
			for node in victims:
				node.crash()
			c.start(*victims)
		c.recover()
	load.check()


@case
def peer_removal_during_a_partition_and_a_kill_7545(c):
	with Workload(c, pause=0.1) as load:
		leader, follower, _ = c.hosts()
		outsider = c.others(*c.hosts())[0]
		c.elect(outsider, META)
		c.split([leader])
		c.connect(outsider).api("STREAM.PEER.REMOVE.S", {"peer": leader.name})
		follower.crash()
		c.start(follower)
		c.split([leader])
		load.advance()
		c.recover()
		becomes(leader.copy_of, None)
	load.check()


@case
def a_leader_with_a_full_disk_gives_way_7654(c):
	c.js.stream()
	c.js.store("s.a")
	leader = c.hosts()[0]
	js = c.connect(leader)
	leader.disk.set_full(True)

	def has_given_way():
		"""Its followers may commit a message before it notices that its own write has failed."""
		js.attempt("s.a")
		return c.leader() is not leader
	eventually(has_given_way, "another leader")
	becomes(lambda: bool((m := js.attempt("s.a")) and '"seq"' in m.text and not code(m.json)), True)
	equal([js.attempt("s.a", timeout=PATIENCE).status for _ in range(10)], [""] * 10)
	true("write error" in leader.health(), "the fault shows")
	leader.disk.set_full(False)
	c.recover()
	true(len(c.agreed_messages()) >= 12, "all replicas have the messages")


@case
def a_hung_sync_neither_stops_natsd_raft_nor_is_acknowledged(c):
	"""After so many lone publishes the hubs make the syncs themselves, if the disk is fast."""
	c.js.stream()
	hosts, replies = c.hosts(), c.js.listen()
	for _ in range(100):
		c.js.store("s.a")
	for node in hosts:
		node.stall_disk(True)
	try:
		c.js.post("s.a", reply=replies.subject)
		equal(c.js.poll(replies, 0.2), None)
		true(all(node.terms() for node in hosts), "natsd-raft answers")
	finally:
		for node in hosts:
			node.disk.set_stalled(False)
	becomes(lambda: c.js.state()["messages"], 101)


@case
def an_isolated_leader_neither_reads_nor_refuses(c):
	"""Nor does it acknowledge or deliver.  Each request has a Raft group of its own, or an earlier one would hold it back."""
	def answers():
		js.flush()
		while js.has_message(0):
			js.receive()
		harmless = '"err_code":10008', '"type":"ack","seq":0,'  # no leader; the flow control of a new batch
		return [(m.subject, m.text) for m in replies.queue if not m.status and not any(text in m.text for text in harmless)]

	streams, leader, follower = ("GET", "REFUSE", "STORE"), *c.servers[:2]
	assets = (*streams, "FULL", "FAST", "GET.C")
	for name in streams:
		c.js.stream(name, num_replicas=5)
		c.js.store(name.lower() + ".a", body="old")
	for name in "FULL", "FAST":
		c.js.stream(name, num_replicas=5, max_msgs=1, discard="new", allow_batched=True)
		c.js.store(name.lower() + ".a")
	c.js.consumer(stream="GET")
	for asset in assets:
		c.hosts(asset, 5)
	c.elect(leader, *assets)
	js, other = c.connect(leader), c.connect(follower)
	replies = js.listen("reply.>")
	c.split([leader])
	js.post("$JS.API.STREAM.MSG.GET.GET", {"last_by_subj": "get.a"}, reply="reply.get")
	js.post("refuse.a", "", {"Nats-Expected-Last-Subject-Sequence": 2}, "reply.refusal")
	js.post("full.a", "", reply="reply.limit")
	js.post("fast.a", "", reply="reply.batch.10.ok.1.0.$FI")
	js.post("store.a", "lost", reply="reply.ack")
	js.post("$JS.API.CONSUMER.MSG.NEXT.GET.C", {"batch": 1}, reply="reply.delivery")
	for asset in assets:
		becomes(lambda asset=asset: other.group(asset).get("leader") in (None, leader.name), False)
	for name in streams:
		other.store(name.lower() + ".a", body="new")
	equal(answers(), [])
	c.recover()
	for name in streams:
		equal(c.agreed_state(name, 5)["last_seq"], 2, name)
	equal(c.agreed_messages("STORE", 5), {1: "old", 2: "new"})
	js.round_trip()
	equal(answers(), [])


shared.main()
