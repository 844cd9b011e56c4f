#!/usr/bin/env python3
"""Processes and servers of a cluster end, and come back."""

import signal
import subprocess

from harness import equal, true
from harness.cluster import LOAD_STORAGES, META, Shared, chance, eventually
from harness.jetstream import becomes, has, seqs
from harness.web import page, raftz
from harness.workload import Workload

shared = Shared(jetstream="meta_compact: 4")
case = shared.case


def restart_under_load(c, role):
	node = c.servers[0]
	for storage in LOAD_STORAGES:
		load = Workload(c, nodes=c.servers[:2], strict=True, pause=0.005, storage=storage)
		c.elect(node, META, "S", "S.C")
		c.use_default_timing(node)
		with load:
			terms = node.terms()
			for _ in range(2):
				node.restart_role(role)
				load.advance()
			equal(node.terms(), terms)
		load.check()
		c.js.api("STREAM.DELETE.S")


@case(natsd_only=True)
def restart_js_loses_no_request_and_causes_no_election(c):
	restart_under_load(c, "js")


@case(natsd_only=True)
def a_follower_stays_subscribed_to_direct_gets_through_restart_js(c):
	"""A get that crossed the route while the subscription was withdrawn would have no reply."""
	c.js.stream(allow_direct=True)
	c.js.store("s.a")
	c.agreed_state()
	follower = c.hosts()[1]
	removals = page(follower, "subsz?acc=A")["num_removes"]
	follower.restart_role("js")
	c.js.store("s.a")
	c.agreed_state()
	equal(page(follower, "subsz?acc=A")["num_removes"], removals)


@case(natsd_only=True)
def restart_raft_loses_no_request_and_causes_no_election(c):
	restart_under_load(c, "raft")


@case(natsd_only=True)
def a_killed_js_stores_nothing_twice(c):
	for storage in LOAD_STORAGES:
		with Workload(c, pause=0.005, storage=storage) as load:
			for node in c.leader(), *c.servers:
				node.kill_role("js")
				load.advance()
		load.check()
		c.js.api("STREAM.DELETE.S")


@case()
def a_returning_server_catches_up_from_snapshots(c):
	js, absent = c.js, c.servers[2]
	for name in "S", "GONE", "AGAIN":
		js.stream(name)
		js.fill(10, name.lower() + ".{}")
		c.agreed_state(name)
	js.consumer()
	c.elect(c.servers[0], META, "S", "S.C", "GONE", "AGAIN")
	absent.finish()
	js.api("STREAM.PURGE.S", {"seq": 3})
	js.api("STREAM.DELETE.GONE")
	js.api("STREAM.DELETE.AGAIN")
	js.stream("AGAIN")
	js.store("again.a", body="new")
	js.fill(5)
	js.remove(5, 12, 13)
	js.ack(js.fetch(2)[0])
	c.compact("S")
	requests = c.watch("$JSC.SYNC.*", "SYS", on=c.servers[0])  # the other route may come later
	c.recover()
	has(requests.next().json, first_seq=11)
	equal(list(c.agreed_messages()), [3, 4, 6, 7, 8, 9, 10, 11, 14, 15])
	equal(c.agreed_messages("AGAIN"), {1: "new"})
	equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 1})
	becomes(lambda: absent.copy_of("GONE"), None)


@case()
def each_server_is_emptied_in_turn(c):
	with Workload(c, pause=0.1) as load:
		for node in c.servers:
			node.finish()
			node.wipe()
			c.recover()
			c.hosts("S")
			c.hosts("S.C")
	load.check()


@case()
def a_server_returns_with_an_older_copy_of_its_store(c):
	node = c.servers[2]
	with Workload(c, nodes=c.servers[:1], pause=0.1) as load:
		node.crash()
		subprocess.run(["cp", "-a", node.data, copy := node.data.with_name("copy")], check=True)  # with its owners
		c.recover()
		c.elect(node, "S", "S.C")
		load.advance()
		node.crash()
		node.wipe()
		copy.rename(node.data)
		c.recover()
	load.check()


@case()
def a_dead_leader_s_pull_requests_are_ended(c):
	js, leader = c.js, c.servers[2]
	js.stream(storage="memory")
	js.consumer()
	js.fill(1)
	c.elect(leader, "S", "S.C")
	first = js.fetch()[0]
	pulls = [js.pull() for _ in range(50)]
	js.settles(num_waiting=50)
	js.ack(first)
	leader.crash()
	equal([pull.next().status for pull in pulls], ["409 Leadership Change"] * 50)
	js.fill(1, first=1)
	equal(seqs(js.fetch()), [2])
	c.recover()
	equal(c.agreed_messages(), {1: "0", 2: "1"})


@case()
def answered_changes_survive_the_death_of_all(c):
	js = c.js
	for name in "S", "GONE", "ONE":
		js.stream(name, max_msgs=2)
	js.stream(verb="UPDATE", max_msgs=10)
	js.fill(5)
	js.consumer()
	js.fetch(4)
	js.api("CONSUMER.DELETE.S.C")
	js.consumer()
	js.ack(js.fetch()[0])
	js.api("STREAM.DELETE.GONE")
	js.stream("ONE", "UPDATE", num_replicas=1)
	js.fill(5, "one.a")
	for node in c.servers:
		node.crash()
	c.recover()
	has(c.js.api("STREAM.NAMES"), streams=["ONE", "S"])
	has(c.agreed_state(), messages=5)
	has(c.agreed_state("ONE", 1), messages=5)
	equal(c.agreed_state("S.C"), {"delivered": 1, "pending": 0})


@case(natsd_only=True)
def a_meta_leader_places_streams_after_its_js_hung(c):
	node = c.leader(META)
	node.signal_role("js", signal.SIGSTOP)
	equal(node.health(), "JetStream system temporarily unavailable")
	node.kill_role("js")
	c.js.stream()
	equal(len(c.hosts()), 3)


@case()
def a_consumer_deleted_during_an_absence_is_removed_by_a_snapshot(c):
	def meta_log(node):
		return raftz(node)["SYS"][META]["wal"]

	def is_cut():
		c.js.stream(verb="UPDATE")
		return all(meta_log(node)["first_seq"] > end + 1 for node in c.others())
	absent = c.servers[2]
	c.js.stream()
	c.js.consumer()
	c.agreed_state("S.C")
	c.elect(c.servers[0], META, "S", "S.C")
	absent.finish()
	c.js.api("CONSUMER.DELETE.S.C")
	end = meta_log(c.servers[0])["last_seq"]
	eventually(is_cut, "a snapshot")
	c.start(absent)
	c.elect(absent, META)
	equal(c.js.api("CONSUMER.NAMES.S")["consumers"], [])
	becomes(lambda: absent.copy_of("S.C"), None)


@case(natsd_only=True)
def a_returning_log_repeats_no_removal(c):
	"""The log of a memory stream comes again from its start, while its messages are still there."""
	c.js.stream(storage="memory")
	c.js.store("s.a", "s.a")
	node, js = c.leader(), c.connect()
	replies = js.listen()
	for seq, error in (3, 10043), (1, None):
		js.post("$JS.API.STREAM.MSG.DELETE.S", {"seq": seq, "no_erase": True}, reply=replies.subject)
		equal(replies.next().json.get("error", {}).get("err_code"), error)
	c.js.store("s.a", "s.a")
	c.elect(c.others(node)[0], "S")
	node.kill_role("raft")
	c.recover()
	c.js.store("s.a")
	c.elect(node, "S")
	equal(list(c.js.messages()), [2, 3, 4, 5])
	js.round_trip()
	equal(js.poll(replies, 0), None)


@case(natsd_only=True)
def a_majority_replays_large_entries_after_the_death_of_all(c):
	"""The journal stores such entries in pieces."""
	bodies = [chance.randbytes(300000).hex() for _ in range(2)]
	c.js.stream()
	for body in bodies:
		c.js.store("s.a", body=body)
	c.agreed_state()
	for node in c.servers:
		node.crash()
	c.start(*c.servers[:2])
	true(c.js.texts() == bodies, "the messages differ")


@case(natsd_only=True)
def a_consumer_that_loses_its_memory_starts_as_of_its_creation(c):
	owed = {"new": [5, 6, 7], "last": [3, 5, 6, 7], "last_per_subject": [2, 3, 5, 6, 7]}
	c.js.stream(storage="memory")
	for subject in ("s.a", "s.a", "s.b", "s.c"):
		c.js.store(subject)
	for policy in owed:
		c.js.consumer(policy, num_replicas=1, deliver_policy=policy, filter_subjects=["s.a", "s.b"])
	c.js.fill(3)
	c.agreed_state()
	for node in {c.leader("S." + policy) for policy in owed}:
		node.finish()
		c.recover()
		c.agreed_state()
	for policy, expected in owed.items():
		c.leader("S." + policy)
		equal(c.js.progress(policy)["num_pending"], len(expected))
		equal(seqs(c.js.fetch(len(expected), policy)), expected)


shared.main()
