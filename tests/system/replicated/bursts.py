#!/usr/bin/env python3
"""Publishes without a reply subject that reach a stream's leader over a route, faster than it stores them."""

from harness import LONG, equal
from harness.cluster import Cluster, Shared, eventually

BURSTS = 2 if LONG else 1
COUNT = 100000 if LONG else 10000  # of a burst, which must fit the front's buffer of 128 MiB even if natsd-js gets no processor


class SmallRings(Cluster):
	"""Account A also carries its own Raft traffic."""

	def create(self):
		super().create()
		for node in self.servers:
			node.text = node.text.replace("jetstream: on", "jetstream: {cluster_traffic: owner}")
			node.text += "natsd { ring_bytes: 2097152 }\n"
			node.configure(node.text)


shared = Shared(SmallRings)


@shared.case(natsd_only=True)
def raft_runs_in_the_account(c):
	raft = c.watch("$NRG.AE.>")
	c.js.stream()
	c.js.store("s.a")
	raft.next()


@shared.case(natsd_only=True)
def nothing_is_lost(c):
	"""With one replica, since an election may lose messages that nobody has acknowledged."""
	c.js.stream(num_replicas=1)
	publisher = c.connect(c.others(c.leader())[0])
	publisher.store("s.a")
	for burst in range(1, BURSTS + 1):
		for _ in range(COUNT // 1000):
			publisher.send(f"PUB s.a 1000\r\n{'x' * 1000}\r\n" * 1000)
		publisher.pub(last := f"s.last{burst}")
		eventually(lambda last=last: "message" in c.js.ask("STREAM.MSG.GET.S", {"last_by_subj": last}), "the last message")
		equal(c.js.state()["messages"], 1 + burst * (COUNT + 1))


shared.main()
