#!/usr/bin/env python3
"""What the replicated log of a stream holds, and when it is compacted."""

import contextlib
import json
import shutil
import struct

from harness import becomes, equal, test, true
from harness.cluster import META, PATIENCE, Cluster, Shared, entry_items, eventually, frozen, next_item
from harness.operate import reload
from harness.web import raftz

ITEM_NORMAL, ITEM_REMOVE_PEER, ITEM_SNAPSHOT, OP_MESSAGE, OP_UPDATE_STREAM, OP_DELETE_RANGE = 0, 4, 6, 4, 11, 15
shared = Shared(volatile=True)
case = shared.case


def next_append(log):
	return log.js.poll(log, PATIENCE).payload


def positions(append):
	"""The commit index, and the index of the entry before."""
	commit, _, previous = struct.unpack_from("<QQQ", append, 16)
	return commit, previous


def operations(append):
	return [data for kind, data in entry_items(append) if kind == ITEM_NORMAL]


def wal(node):
	(group,) = raftz(node, "acc=A")["A"].values()
	return group["wal"]


def set_policy(c, policy):
	for node in c.servers:
		reload(node, f"{node.text}natsd {{ raft_compact {{ {policy} }} }}\n")


@case()
def a_publish_is_one_entry_and_a_heartbeat(c):
	c.js.stream()
	c.hosts()
	log = c.watch("$NRG.AE." + c.group("S")["raft_group"], "SYS")
	c.js.store("s.a", body="hello")
	while not operations(entry := next_append(log)):
		pass
	equal([(op[0], b"hello" in op) for op in operations(entry)], [(OP_MESSAGE, True)])
	index = positions(entry)[1] + 1
	while positions(heartbeat := next_append(log))[0] < index:
		pass
	equal((positions(heartbeat), list(entry_items(heartbeat))), ((index, index), []))


def logged_for_a_gap(c):
	"""The operations between the first and the fifth message, which are all that a mirror takes."""
	c.js.stream()
	c.js.stream("M", mirror={"name": "S", "filter_subject": "s.a"})
	c.js.store("s.a", body="first")
	becomes(lambda: c.js.state("M")["messages"], 1, what="the first message")
	log, logged = c.watch("$NRG.AE." + c.group("M")["raft_group"], "SYS"), []
	c.js.fill(3, "s.b")
	c.js.store("s.a", body="fifth")
	while not (logged and b"fifth" in logged[-1]):
		logged += operations(next_append(log))
	becomes(lambda: c.js.state("M")["messages"], 2, what="the fifth message")
	equal(c.agreed_messages("M"), {1: "first", 5: "fifth"})
	return logged[:-1]


@case()
def a_gap_in_a_mirror_is_a_range(c):
	equal([(op[0], json.loads(op[1:])) for op in logged_for_a_gap(c)], [(OP_DELETE_RANGE, {"First": 2, "Num": 3})])


class WithoutRanges(Cluster):
	def create(self):
		super().create()
		for node in self.servers:
			node.configure(node.text + "feature_flags { js_raft_delete_range: false }\n")


@test(server=False)
def a_gap_is_skips_without_the_feature_flag():
	with WithoutRanges() as c:
		equal([op[0] for op in logged_for_a_gap(c)], [OP_MESSAGE] * 3)


@case(natsd_only=True)
def each_compaction_policy_bounds_the_log(c):
	c.js.stream()
	c.hosts()
	for policy, measure, limit in ("count: 10", "messages", 10), ("size: 2KB", "bytes", 2048), ("age: 200ms", "bytes", 1):
		set_policy(c, "")
		for _ in range(15):
			c.js.store("s.a", body="x" * 200)
		true(wal(c.leader())[measure] > limit, "the log is short without a policy")
		set_policy(c, policy)
		c.js.store("s.a")
		eventually(lambda measure=measure, limit=limit: all(wal(node)[measure] < limit for node in c.servers), policy)
	set_policy(c, "")


@case(natsd_only=True)
def a_power_cut_after_a_compaction_loses_nothing(c):
	set_policy(c, "count: 2")
	c.js.stream()
	for count in range(20, 61, 20):
		c.hosts()
		c.js.fill(20, first=count - 20)
		eventually(lambda: all(wal(node)["messages"] == 0 for node in c.servers), "empty logs")
		c.cut_power(*c.servers)
		c.recover()
		equal(c.agreed_state()["messages"], count)
	set_policy(c, "")


@case(natsd_only=True)
def the_first_host_of_a_memory_stream_does_not_lead_alone_after_losing_its_log(c):
	c.js.stream(storage="memory", num_replicas=1)
	c.js.fill(3)
	first = c.leader()
	c.js.stream(verb="UPDATE", storage="memory")
	c.hosts()
	elected = first.settled_log().count("new leader for stream")
	first.kill_role("raft")
	eventually(lambda: c.leader() is not first, "a leader that has the log")
	equal(first.settled_log().count("new leader for stream"), elected, "elections that it has won")
	c.js.fill(3, first=3)
	equal(len(c.agreed_messages()), 6)


@case(natsd_only=True)
def a_copy_whose_deletion_is_in_no_log_is_removed(c):
	victim = c.servers[2]
	set_policy(c, "age: 100ms")
	c.js.stream()
	c.hosts()
	victim.finish()
	for _ in range(9):  # more elections than a snapshot lists, so that it proves nothing
		c.change_leader(META)
	c.js.api("STREAM.DELETE.S")
	eventually(lambda: all(raftz(node, "acc=SYS")["SYS"][META]["wal"]["messages"] == 0 for node in c.others()), "snapshots")
	c.cut_power(*c.others())
	c.recover()
	eventually(lambda: not any(victim.data.glob("natsd/streams/*")), "the copy to go")
	set_policy(c, "")


@case(natsd_only=True)
def a_copy_whose_move_is_in_no_log_is_removed(c):
	victim = c.servers[2]
	set_policy(c, "age: 100ms")
	c.js.stream()
	c.js.store("s.a")
	c.agreed_state()
	victim.finish()
	c.js.stream(verb="UPDATE", num_replicas=1)
	c.hosts(count=1)
	eventually(lambda: all(raftz(node, "acc=SYS")["SYS"][META]["wal"]["messages"] == 0 for node in c.others()), "snapshots")
	shutil.rmtree(victim.data / "natsd-raft")
	c.recover()
	eventually(lambda: not any(victim.data.glob("natsd/streams/*")), "the copy to go")
	equal(c.js.state()["messages"], 1)
	set_policy(c, "")


@case(natsd_only=True)
def a_member_that_loses_its_log_twice_stays_in_doubt(c):
	def logged(text):
		return sum(node.log().count(text) for node in (victim, stale))

	leader, victim, stale = c.servers
	elected, stalled = "new leader for stream 'A > S'", "'A > S' has NO quorum"
	c.js.stream()
	c.elect(leader)
	c.js.store("s.a")
	c.agreed_state()
	stale.finish()
	c.js.store("s.a", body="acknowledged")
	victim.finish()
	leader.finish()
	leader.configure(leader.text.replace("jetstream: on", "jetstream: off"))  # it votes only in the meta group
	c.start(leader, stale)
	elections = logged(elected)
	for loss in 1, 2:
		shutil.rmtree(victim.data / "natsd-raft")
		stalls = victim.log().count(stalled)
		c.start(victim)
		eventually(lambda n=stalls: victim.log().count(stalled) > n or logged(elected) > elections, "a stall or a leader")
		equal(logged(elected), elections, f"elections after loss {loss}")
		victim.finish()
	reload(leader, leader.text)
	c.recover()
	becomes(lambda: c.agreed_messages().get(2), "acknowledged")


def scale_down(c, log):
	"""Returns the append that removes a member."""
	c.js.send_request("$JS.API.STREAM.UPDATE.S", c.js.api("STREAM.INFO.S")["config"] | {"num_replicas": 1})
	while ITEM_REMOVE_PEER not in dict(entry_items(entry := next_append(log))):
		pass
	return entry


def scale_down_until_the_removal(c, other):
	"""The leader reports a removal 50 ms after its commit.  A crash that comes later must end the same way."""
	log = c.watch("$NRG.AE." + c.group("S")["raft_group"], "SYS", on=other)
	entry = scale_down(c, log)
	while positions(next_append(log))[0] <= positions(entry)[1]:
		pass


def lose_the_log_while_scaling_down(c, crash):
	c.js.stream(storage="memory", num_replicas=2)
	c.js.fill(3)
	leader, other = c.hosts(count=2)
	scale_down_until_the_removal(c, other)
	crash(leader)
	c.recover()
	equal(c.hosts(count=1), [leader])
	c.js.store("s.a")
	return other


@case(natsd_only=True)
def a_memory_stream_scales_down_through_a_crash_of_its_last_member(c):
	"""If the other server still has its copy at the crash, that is the last one with the messages, and becomes an orphan."""
	lose_the_log_while_scaling_down(c, lambda node: node.crash())


@case(natsd_only=True)
def a_memory_stream_scales_down_through_a_crash_of_natsd_raft(c):
	other = lose_the_log_while_scaling_down(c, lambda node: node.kill_role("raft"))
	equal(c.js.state()["messages"], 4)
	becomes(other.copy_of, None, PATIENCE)


@case(natsd_only=True)
def a_new_log_does_not_wait_for_a_member_that_has_lost_its_assignment(c):
	"""The log is reopened with both members.  Only then is the assignment without the other one committed."""
	c.js.stream(storage="memory", num_replicas=2)
	c.js.fill(3)
	leader, other = c.hosts(count=2)
	third, = c.others(leader, other)
	c.elect(leader, META)
	meta_log, inquiries = (c.watch(subject, "SYS", on=other) for subject in ("$NRG.AE." + META, "$JSC.TOMBSTONE"))
	scale_down_until_the_removal(c, other)
	with frozen(third, "raft") as resume_third, frozen(other, "raft") as resume_other:
		while len(json.loads(next_item(meta_log, OP_UPDATE_STREAM))["group"]["peers"]) > 1:
			pass
		leader.kill_role("raft")
		eventually(lambda: any(raftz(leader).values()), "the reopened logs")
		with frozen(leader, "js"):
			resume_third()
			resume_other()
			true(inquiries.js.poll(inquiries, PATIENCE), "the other member asks whether its copy has moved")
	c.recover()
	equal(c.hosts(count=1), [leader])
	c.js.store("s.a")
	equal(c.js.state()["messages"], 4)


def has_snapshot(log):
	"""Among the entries that are appended until the log pauses."""
	return sum(ITEM_SNAPSHOT in dict(entry_items(m.payload)) for m in iter(lambda: log.js.poll(log, 0.2), None)) > 0


@test(server=False, natsd_only=True)
def a_catch_up_ends_when_its_only_source_has_lost_its_assignment():
	"""After the crash the two natsd-js take turns, so that the assignment is committed between the other member's snapshot
	and the request for its messages.  The other member still votes, but must not pass for one that could lead."""
	with Cluster(size=5) as c, contextlib.ExitStack() as stalls:
		c.js.stream(storage="memory", num_replicas=2)
		c.js.fill(3)
		leader, other = c.hosts(count=2)
		third, *rest = c.others(leader, other)
		c.elect(leader, META)
		for node in rest:  # the meta log now needs the third server
			node.finish()
		subjects = "$NRG.AE." + META, "$NRG.AE." + c.group("S")["raft_group"], "$JSC.TOMBSTONE"
		meta_log, log, inquiries = (c.watch(subject, "SYS", on=other) for subject in subjects)
		scale_down(c, log)
		stalls.enter_context(frozen(third, "raft"))
		while len(json.loads(next_item(meta_log, OP_UPDATE_STREAM))["group"]["peers"]) > 1:
			pass
		leader.crash()
		has_snapshot(log)
		resume_other = stalls.enter_context(frozen(other, "js"))
		c.start(leader)
		for _ in range(25):  # no snapshot comes if a slow machine has committed the assignment before the crash
			eventually(lambda: any(raftz(leader).values()), "the reopened logs")
			with frozen(leader, "js"):
				resume_other()
				if has_snapshot(log):
					stalls.close()
					true(inquiries.js.poll(inquiries, PATIENCE), "the other member asks whether its copy has moved")
					break
				resume_other = stalls.enter_context(frozen(other, "js"))
		stalls.close()
		c.recover()
		equal(c.hosts(count=1), [leader])
		c.js.store("s.a")


shared.main()
