#!/usr/bin/env python3
"""A copy gives up messages, in a scale-down or a repair, only if its leader can read them.

The cases with nats-server need NATSD_LONG.
"""

from harness import equal, main, need_long, test, true
from harness.cluster import META, PATIENCE, Cluster, Session, eventually
from harness.jetstream import SECOND, becomes
from harness.topology import nats_server

case = test(server=False, natsd_only=True)
MESSAGES = 3000


def mixed_cluster(nats_servers=1):
	need_long()
	return Cluster(binaries=[None, None] + [nats_server()] * nats_servers)


def create(c, name="S", **config):
	"""A nats-server places nothing on a server before that one's first report."""
	eventually(lambda: "error" not in c.js.try_stream(name, **config), "a placement")


def fill_around_the_message(c, **config):
	create(c, **config)
	c.js.fill(MESSAGES)
	c.js.store("s.damaged", body="the damaged one")
	c.js.fill(MESSAGES, size=3000)  # more than a block
	c.agreed_state()


def shrink_while_one_is_away(c, **config):
	"""To the last server.  Returns the one that is down."""
	away, other, last = c.servers
	c.elect(last, "S")
	c.elect(other, META)
	c.close_sessions()
	away.finish()
	with Session(last, "A") as js:
		js.stream(verb="UPDATE", num_replicas=1, **config)
	becomes(other.copy_of, None, PATIENCE)
	return away


def harm_the_last_copy(c, harm, **config):
	"""Returns the dropped server, whose check is the first to read the harmed copy."""
	last = c.servers[2]
	fill_around_the_message(c, **config)
	away = shrink_while_one_is_away(c, **config)
	c.close_sessions()
	last.finish()
	harm(last)
	c.start(last, away)
	eventually(lambda: "its leader has not yet shown" in away.log() or not away.copy_of(), "its decision")
	c.leader("S")
	return away


def keeps_its_copy(node):
	true("deletes its copy" not in node.log(), "the copy is kept")
	equal(node.copy_of()["messages"], 2 * MESSAGES + 1)


def flip_a_byte(node):
	true(node.damage("**/*.blk", b"the damaged one"), "the message is in a block")


def remove_the_first_block(node):
	"""nats-server finds this at its start, and then counts the messages as removed."""
	next(node.data.glob("**/streams/S/msgs/1.blk")).unlink()


@case
def damage_that_the_leader_has_not_met_keeps_a_dropped_copy():
	with Cluster() as c:
		away = harm_the_last_copy(c, flip_a_byte)
		c.servers[2].wait_log(f"sequence {MESSAGES + 1} is lost", timeout=PATIENCE)
		keeps_its_copy(away)


@case
def damage_on_nats_server_keeps_a_dropped_copy():
	with mixed_cluster() as c:
		away = harm_the_last_copy(c, flip_a_byte)
		away.wait_log(f"does not return message {MESSAGES + 1},", timeout=PATIENCE)
		keeps_its_copy(away)


@case
def a_block_that_nats_server_has_lost_keeps_a_dropped_copy():
	with mixed_cluster() as c:
		away = harm_the_last_copy(c, remove_the_first_block, max_msgs=10 * MESSAGES, max_msgs_per_subject=10 * MESSAGES,
		                          max_age=3600 * SECOND)
		away.wait_log("does not return message 1,", timeout=PATIENCE)
		keeps_its_copy(away)


@case
def a_large_message_does_not_make_a_stream_look_full():
	with mixed_cluster() as c:
		create(c, max_bytes=120000)
		c.js.fill(10)
		c.js.store("s.a", body="x" * 70000)  # in the second block
		c.agreed_state()
		away = shrink_while_one_is_away(c, max_bytes=120000)
		c.close_sessions()
		c.servers[2].finish()
		remove_the_first_block(c.servers[2])
		c.start(c.servers[2], away)
		eventually(lambda: "does not return message 1," in away.log() or not away.copy_of(), "its decision")
		equal(away.copy_of()["messages"], 11)


@case
def a_subject_at_its_limit_does_not_hide_a_loss_in_its_middle():
	count = 60
	with mixed_cluster() as c:
		last = c.servers[2]
		create(c, max_msgs_per_subject=count)
		c.js.fill(count, size=200000)  # three blocks
		c.agreed_state()
		away = shrink_while_one_is_away(c, max_msgs_per_subject=count)
		c.close_sessions()
		last.finish()
		next(last.data.glob("**/streams/S/msgs/2.blk")).unlink()
		c.start(last)
		c.leader("S")
		c.js.fill(count - c.js.state()["messages"])
		equal([c.js.state()[key] for key in ("first_seq", "messages")], [1, count])
		c.start(away)
		eventually(lambda: "does not return message" in away.log() or not away.copy_of(), "its decision")
		equal(away.copy_of()["messages"], count)


@case
def a_scale_down_waits_for_the_repair_of_the_copy_that_stays():
	"""The check for the first dropped copy finds the damage, unless the scale-down has ended by then."""
	with Cluster() as c:
		*dropped, last = c.servers
		fill_around_the_message(c)
		c.compact("S")
		last.finish()
		flip_a_byte(last)
		c.start(last)
		c.elect(last, "S")

		def elections():
			return sum(node.log().count("new leader for stream") for node in c.servers)
		before = elections()
		c.js.stream(verb="UPDATE", num_replicas=1)
		c.hosts("S", 1)
		eventually(lambda: all("Detected orphaned" in node.log() or not node.copy_of() for node in c.others(c.leader("S"))), "decisions")
		true(elections() - before <= 5, "the leadership does not go back and forth")
		if not any(node.copy_of() for node in dropped):
			equal(c.js.get("S", MESSAGES + 1), b"the damaged one")


@case
def a_repair_keeps_a_message_that_nats_server_has_lost():
	with mixed_cluster() as c:
		damaged, whole, leader = c.servers
		create(c)
		for text in "lost by natsd", "the damaged one", "c":
			c.js.store("s.a", body=text)
		c.agreed_state()
		leader.finish()
		flip_a_byte(leader)
		c.start(leader)
		c.leader()
		c.elect(leader, "S")
		c.close_sessions()
		damaged.finish()
		true(damaged.damage("**/*.blk", b"lost by natsd"), "the message is in a block")
		c.start(damaged)
		eventually(lambda: damaged.copy_of() and any(text in damaged.log() for text in ("does not return message 2,", "is fetched again")), "its decision")
		true("is fetched again" not in damaged.log(), "it keeps its messages")
		c.elect(whole, "S")
		damaged.wait_log("is fetched again from sequence 1", timeout=PATIENCE)
		c.elect(damaged, "S")
		equal([c.js.get("S", seq) for seq in (1, 2)], [b"lost by natsd", b"the damaged one"])


@case
def messages_that_never_expire_keep_a_dropped_copy():
	"""nats-server 2.15.4 removes them at a restart if they are older than max_age."""
	limits = {"max_age": SECOND, "duplicate_window": SECOND, "allow_msg_ttl": True}
	with mixed_cluster() as c:
		create(c, **limits)
		c.js.store("s.a", headers={"Nats-TTL": "never"})
		c.agreed_state()
		away = shrink_while_one_is_away(c, **limits)
		c.js.store("s.a")
		becomes(lambda: c.js.state()["messages"], 1)
		c.close_sessions()
		c.servers[2].finish()
		remove_the_first_block(c.servers[2])
		c.start(c.servers[2], away)
		eventually(lambda: "does not return message 1," in away.log() or not away.copy_of(), "its decision")
		equal(away.copy_of()["messages"], 1)


@case
def many_copies_are_read_back_from_nats_server():
	with mixed_cluster() as c:
		names = [f"S{i}" for i in range(20)]
		for name in names:
			create(c, name)
			c.js.fill(200, f"{name.lower()}.a")
			c.js.api(f"STREAM.MSG.DELETE.{name}", {"seq": 7})
			c.elect(c.servers[2], name)
		for name in names:
			c.js.stream(name, verb="UPDATE", num_replicas=1)
		for node in c.servers[:2]:
			for name in names:
				becomes(lambda node=node, name=name: node.copy_of(name), None, PATIENCE)


@case
def a_long_check_makes_no_orphan():
	"""An orphan would survive the deletion of its stream."""
	with mixed_cluster() as c:
		create(c)
		c.js.fill(150000)
		c.agreed_state()
		c.elect(c.servers[2], "S")
		c.js.stream(verb="UPDATE", num_replicas=1)
		for node in c.servers[:2]:
			becomes(node.copy_of, None, 4 * PATIENCE)
			true("reads its messages back" in node.log() and "Detected orphaned" not in node.log(), "the log names a check, and no orphan")


@case
def a_long_history_is_checked_in_linear_time():
	with mixed_cluster() as c:
		create(c, max_msgs_per_subject=MESSAGES)
		c.js.fill(MESSAGES)
		c.agreed_state()
		away = shrink_while_one_is_away(c, max_msgs_per_subject=MESSAGES)
		c.js.fill(MESSAGES)
		c.start(away)
		away.wait_log("deletes its copy", timeout=PATIENCE)


def fill_unevenly(js, name, count=60):
	for n in range(count):
		js.store(f"{name.lower()}.a", body="x" * (1 if n % 10 else 500), headers={"Nats-TTL": "5s"} if name == "T" else None)


@case
def what_the_limits_remove_on_nats_server_keeps_no_copy():
	"""A dropped server is down while the stream's limits remove what it holds.

	For max_bytes that is only a part, since a copy that lacks the last removed message cannot know that it did not fit."""
	limits = {"M": {"max_msgs": 50}, "B": {"max_bytes": 2000}, "K": {"max_msgs_per_subject": 1},
	          "H": {"max_msgs_per_subject": 5}, "T": {"allow_msg_ttl": True}}
	with mixed_cluster(3) as c:
		away, leader = c.servers[0], c.servers[2]
		for name, limit in limits.items():
			create(c, name, num_replicas=5, **limit)
			fill_unevenly(c.js, name)
			c.agreed_state(name, 5)
			c.elect(leader, name)
		c.close_sessions()
		away.finish()
		js = Session(leader, "A")
		for name, limit in limits.items():
			eventually(lambda name=name, limit=limit: "error" not in js.try_stream(name, verb="UPDATE", num_replicas=1, **limit), "the update")
			becomes(lambda name=name: c.servers[1].copy_of(name), None, PATIENCE)
			fill_unevenly(js, name, 1 if name == "B" else 60)
		c.start(away)
		for name in limits:
			becomes(lambda name=name: away.copy_of(name), None, PATIENCE)


main()
