#!/usr/bin/env python3
"""Another program fills the disks of a majority, and a burst of publishes arrives before any server has noticed."""

from harness import add, becomes, equal, main, true, wait_until
from harness.problems import findings
from harness.volumes import SmallCluster, fill_folder, real_bytes

STOCK, STOCK_BYTES = 60, 400000
BURST_BYTES = 8_000_000  # several times the reserve of an idle Raft log


def stock_up(cluster, streams, replicas):
	"""Returns the hosts of S, its leader first."""
	for name in streams:
		cluster.js.stream(name, num_replicas=replicas)
	for _ in range(STOCK):
		cluster.js.store("s.a", body="x" * STOCK_BYTES)
	hosts = cluster.hosts(count=replicas)
	for node in hosts:
		wait_until(lambda node=node: real_bytes(node.data, ".blk") > 0.95 * STOCK * STOCK_BYTES, "the blocks")
		wait_until(lambda node=node: real_bytes(node.data / "natsd-raft", "reserve") < 5 << 20, "a reserve at rest", 60, 0.2)
	return hosts


def purge(js):
	"""Returns "done", "blocked", or None for no reply or another error."""
	reply = js.attempt("$JS.API.STREAM.PURGE.S", {"filter": "s.a"}, timeout=3)
	if not reply or reply.status:
		return None
	return "done" if "error" not in reply.json else "blocked" if "no majority has disk space" in reply.text else None


def play(fills=(1, 2), size=200000, streams="S", replicas=3, crashes=(), stopped=None):
	"""fills, crashes and stopped count the hosts of S, with its leader as 0."""
	with SmallCluster(max(replicas, 3)) as cluster:
		hosts = stock_up(cluster, streams, replicas)
		if stopped:
			hosts[stopped].stop()
		js = cluster.connect(hosts[0])
		replies = js.listen()
		for node in hosts:
			node.disturb()
		for n in fills * 2:  # The second pass takes what has become free during the first.
			fill_folder(hosts[n].data)
		for n in range(BURST_BYTES // size):
			js.pub(streams[n % len(streams)].lower() + ".burst", "y" * size, replies.subject)
		js.flush()
		answered = [js.poll(replies, 0.2)]
		if crashes:
			for n in crashes:
				hosts[n].crash()
			cluster.start(*(hosts[n] for n in crashes))
			js = cluster.connect(hosts[0])
		# The burst may have been acknowledged, unless the leader had time to remove it before the crash.
		may_block = crashes and (stopped or replicas == 2)
		if may_block and wait_until(lambda: purge(js), "the purge, or a refusal with its cause", 30) == "blocked":
			wait_until(lambda: "no_leader" in findings(hosts[0]), "the problem", 30, 0.2)
			if stopped:
				cluster.start(hosts[stopped])
			else:
				(hosts[1].data / "filler").unlink()
		becomes(lambda: purge(js), "done", what="the purge")
		for name in streams:
			wait_until(lambda name=name: "error" not in js.publish(name.lower() + ".after"), "publishing again", 30)
		answered += replies.take(len(replies.queue))
		for ack in [reply.json for reply in answered if reply and not reply.status and "error" not in reply.json]:
			equal(len(js.get(ack["stream"], ack["seq"])), size, "an acknowledged message")
		for node in hosts:
			true("Raft log cannot be written" not in node.log(), f"{node} has overrun its reserve")


CASES = {
	"both_followers": {},
	"all_servers": {"fills": (0, 1, 2)},
	"messages_of_the_largest_size": {"size": 1000000},
	"many_streams_with_small_messages": {"fills": (0, 1, 2), "size": 2000, "streams": "SABCDEFGHIJK"},
	"two_replicas": {"fills": (1,), "replicas": 2},
	"one_follower_while_the_other_is_down": {"fills": (1,), "stopped": 2},
	"two_of_five_while_one_is_down": {"fills": (2, 3), "stopped": 4, "replicas": 5},
	"three_of_five_and_the_leader_crashes": {"fills": (2, 3, 4), "crashes": (0,), "replicas": 5},
	"the_leader_crashes": {"crashes": (0,)},
	"the_leader_of_two_replicas_crashes": {"fills": (1,), "replicas": 2, "crashes": (0,), "size": 1000000},
	"the_leader_crashes_while_a_member_is_down": {"fills": (1,), "stopped": 2, "crashes": (0,), "size": 1000000},
	"all_servers_crash": {"crashes": (0, 1, 2), "size": 1000000},
}
for title, how in CASES.items():
	add(title, lambda how=how: play(**how), server=False, natsd_only=True)

main()
