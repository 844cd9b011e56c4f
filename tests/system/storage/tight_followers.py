#!/usr/bin/env python3
"""Publishers fill the disks of a stream's followers, while its leader has plenty of space."""

import itertools
import random

from harness import add, equal, main, wait_until
from harness.volumes import SmallCluster
from harness.web import raftz

NO_ROOM = 10023
BURST_BYTES = 10_000_000  # more than a leader ever has in flight for one stream


def terms(node):
	return {name: group["term"] for name, group in raftz(node, "acc=A")["A"].items()}


def burst(js, streams, size):
	"""Returns the error codes among the replies, all of which must come."""
	inbox, count = js.listen(), BURST_BYTES // size
	for _, name in zip(range(count), itertools.cycle(streams)):
		js.pub(name.lower() + ".a", "x" * size, inbox.subject)
	return {reply.json["error"]["err_code"] for _ in range(count) for reply in inbox.take(1) if "error" in reply.json}


def overflow(streams="S", size=50000, replicas=3, stops_one=False):
	with SmallCluster() as cluster:
		for name in streams:
			cluster.js.stream(name, num_replicas=replicas)
		leader, *followers = cluster.hosts(count=replicas)
		for name in streams[1:]:
			cluster.elect(leader, name)
		if stops_one:
			followers.pop().stop()
		for node in followers:
			node.disturb()
			(node.data / "filler").write_bytes(bytes(random.randrange(58 << 20, 70 << 20)))
		js, before = cluster.connect(leader), terms(leader)
		equal(wait_until(lambda: burst(js, streams, size), "a refusal", 30), {NO_ROOM})
		equal(terms(leader), before, "the terms")


CASES = {
	"one_stream": {},
	"messages_of_the_largest_size": {"size": 1000000},
	"eight_streams": {"streams": "SABCDEFG", "size": 10000},
	"two_replicas": {"replicas": 2},
	"a_member_is_down": {"stops_one": True},
}
for title, how in CASES.items():
	add(f"a_burst_gets_all_replies_{title}", lambda how=how: overflow(**how), server=False, natsd_only=True)

main()
