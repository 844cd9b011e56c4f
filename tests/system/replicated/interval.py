#!/usr/bin/env python3
"""The Raft logs are synced whatever sync_interval says, so it weakens no promise for replicated streams."""

from harness import becomes, equal, true
from harness.cluster import META, Shared, eventually
from harness.volatile_disk import STORE_SYNCS
from harness.web import raftz

shared = Shared(volatile=True, jetstream='sync_interval: "2m"')
case = shared.case(natsd_only=True)


@case
def the_log_says_so(c):
	true("replicated streams sync before they acknowledge" in c.servers[0].log(), "the notice at the start")


@case
def a_power_cut_of_all_servers_loses_nothing(c):
	c.js.stream()
	c.hosts()
	c.js.fill(200)
	c.cut_power(*c.servers)
	c.recover()
	equal(c.agreed_messages(), {n + 1: str(n) for n in range(200)})


@case
def a_majority_serves_after_a_power_cut(c):
	c.js.stream()
	_, *followers = c.hosts()
	c.js.fill(5)
	c.cut_power(*c.servers)
	c.start(*followers)
	equal(c.connect(followers[0]).state()["messages"], 5)


@case
def a_power_cut_after_a_scale_down_loses_nothing_that_was_replicated(c):
	c.js.stream()
	c.hosts()
	c.js.fill(200)
	c.js.stream(verb="UPDATE", num_replicas=1)
	host, = c.hosts("S", 1)
	becomes(lambda: {name for name, _ in c.raft_groups("A")}, {META})
	c.cut_power(host)
	c.recover()
	equal(c.agreed_messages(count=1), {n + 1: str(n) for n in range(200)})


@case
def a_scale_down_keeps_another_copy_than_that_of_a_leader_that_cannot_sync(c):
	"""The leader's Raft log need not have all messages, since it may have fetched some as a follower."""
	c.js.stream()
	leader, *others = c.hosts()
	c.js.fill(200)
	leader.stall_disk(STORE_SYNCS)
	c.js.send_request("$JS.API.STREAM.UPDATE.S", {"name": "S", "subjects": ["s.>"], "num_replicas": 1})

	def has_ended():
		true(any(node.copy_of() for node in others), "a synced copy is kept")
		return leader.copy_of() is None
	eventually(has_ended, "a scale-down to another server")
	leader.stall_disk(False)
	c.hosts("S", 1)
	equal(c.agreed_messages(count=1), {n + 1: str(n) for n in range(200)})


@case
def a_scale_down_to_two_drops_the_leader_that_cannot_sync(c):
	c.js.stream()
	leader, *others = c.hosts()
	c.js.fill(200)
	leader.stall_disk(STORE_SYNCS)
	c.js.send_request("$JS.API.STREAM.UPDATE.S", {"name": "S", "subjects": ["s.>"], "num_replicas": 2})
	becomes(leader.copy_of, None)
	leader.stall_disk(False)
	equal(set(c.hosts("S", 2)), set(others))


def scale_beside_a_yardstick(c, replicas):
	"""Asks to scale S, and returns when a memory stream, which needs no sync, has since been scaled down and up six times."""
	c.js.send_request("$JS.API.STREAM.UPDATE.S", {"name": "S", "subjects": ["s.>"], "num_replicas": replicas})
	for count in (1, 3) * 6:
		c.js.stream("M", "UPDATE", storage="memory", num_replicas=count)
		c.hosts("M", count)


@case
def a_scale_down_keeps_the_other_copies_until_a_remaining_follower_has_synced(c):
	c.js.stream()
	c.js.stream("M", storage="memory")
	leader, *followers = c.hosts()
	c.elect(leader, META)
	c.js.fill(200)
	for node in followers:
		node.stall_disk(STORE_SYNCS)
	scale_beside_a_yardstick(c, 2)
	true(all(node.copy_of() for node in followers), "all copies are kept")
	for node in followers:
		node.stall_disk(False)
	c.hosts("S", 2)
	equal(c.agreed_messages(count=2), {n + 1: str(n) for n in range(200)})


@case
def a_scale_up_opens_no_group_until_the_only_copy_has_synced_that_it_has_one(c):
	"""Otherwise it could serve alone again after a power cut."""
	c.js.stream(num_replicas=1)
	c.js.stream("M", storage="memory")
	host, = c.hosts("S", 1)
	c.elect(c.others(host)[0], META)
	c.js.fill(200)
	host.stall_disk(STORE_SYNCS)
	scale_beside_a_yardstick(c, 3)
	equal([name for groups in raftz(host, "acc=A").values() for name in groups if name.startswith("S-R3F")], [])
	host.stall_disk(False)
	c.hosts()
	equal(c.agreed_messages(), {n + 1: str(n) for n in range(200)})


@case
def a_power_cut_after_a_scale_up_loses_nothing(c):
	c.js.stream(num_replicas=1)
	c.hosts("S", 1)
	c.js.fill(100)
	c.js.stream(verb="UPDATE", num_replicas=3)
	c.hosts()
	c.js.fill(100, first=100)
	c.cut_power(*c.servers)
	c.recover()
	equal(c.agreed_messages(), {n + 1: str(n) for n in range(200)})


@case
def a_power_cut_after_a_move_loses_no_synced_message(c):
	old, new, _ = c.servers
	c.js.stream(num_replicas=1, placement={"tags": [old.name]})
	c.js.fill(200)
	old.finish()  # which syncs them
	c.recover()
	c.js.stream(verb="UPDATE", num_replicas=1, placement={"tags": [new.name]})
	becomes(old.copy_of, None)
	becomes(lambda: {name for name, _ in c.raft_groups("A")}, {META})
	c.cut_power(new)
	c.recover()
	equal(c.agreed_messages(count=1), {n + 1: str(n) for n in range(200)})


shared.main()
