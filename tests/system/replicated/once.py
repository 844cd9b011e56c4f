#!/usr/bin/env python3
"""A request takes effect once in the cluster and gets its reply, and only a request deletes data."""

from harness import equal
from harness.cluster import META, Shared, eventually, frozen
from harness.web import raftz

shared = Shared()
case = shared.case


def queue_up(js):
	"""A frozen natsd-js will learn of an election before it reaches the requests behind these."""
	replies = js.listen()
	for _ in range(1500):
		js.post("$JS.API.STREAM.NAMES", reply=replies.subject)
	replies.take(1500)


def hand_over(js, subject, node, account, group):
	def leads():
		js.attempt(subject, {"placement": {"preferred": node.name}})
		return raftz(node, f"acc={account}")[account][group]["state"] == "LEADER"
	eventually(leads, "the election")


@case(natsd_only=True)
def a_lagging_successor_repeats_no_purge_and_no_reply(c):
	js, (leader, laggard, _) = c.js, c.servers
	js.stream(republish={"src": "s.>", "dest": "seen.>"})
	c.elect(leader, META, "S")
	c.hosts()
	group, acks, seen = js.group()["raft_group"], c.watch("acks"), c.watch("seen.>")
	with frozen(laggard, "js"):
		queue_up(js)
		js.api("STREAM.PURGE.S")
		for _ in range(10):
			js.post("s.a", reply="acks")
		acks.take(10)
		seen.take(10)
		hand_over(js, "$JS.API.STREAM.LEADER.STEPDOWN.S", laggard, "A", group)
	c.recover()
	c.elect(laggard, "S")
	equal((c.agreed_state()["messages"], acks.rest(), seen.rest()), (10, [], []))


@case(natsd_only=True)
def a_lagging_meta_leader_repeats_no_deletion(c):
	js, (leader, laggard, _) = c.js, c.servers
	config = {"num_replicas": 1, "placement": {"tags": [leader.name]}}
	c.elect(leader, META)
	js.stream(**config)
	with frozen(laggard, "js"):
		queue_up(js)
		js.api("STREAM.DELETE.S")
		js.stream(**config)
		js.fill(10)
		hand_over(c.system, "$JS.API.META.LEADER.STEPDOWN", laggard, "SYS", META)
	c.recover()
	js.stream("LATER", **config)
	equal(js.state()["messages"], 10)


shared.main()
