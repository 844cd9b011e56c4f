#!/usr/bin/env python3
"""A server that lacks its copy must not take an old assignment for a new one."""

import json
import os
import signal
import time
from datetime import datetime
from pathlib import Path

from harness import add, becomes, build_dir, equal, main, true
from harness.build import need_kill_points, need_no_sanitizer
from harness.cluster import META, PATIENCE, Cluster, Session, eventually, frozen, next_item
from harness.jetstream import SECOND
from harness.operate import reload, under
from harness.web import page, raftz

ASSIGN_STREAM = 0


def case(**options):
	def declare(function):
		def run():
			with Cluster(**options) as c:
				function(c)
		add(function.__name__, run, server=False, natsd_only=True)
	return declare


def set_clock_back(node):
	need_kill_points()
	need_no_sanitizer()
	library = Path(build_dir(), "tests/system/replicated/early_clock.so")
	true(library.exists(), f"not built: {library}")
	under(node, "env", f"LD_PRELOAD={library}", f"NATSD_JS_WRAPPER=/usr/bin/env LD_PRELOAD={library}")


def without_account(node):
	return node.text.replace("jetstream: on", "jetstream: off")


def restore(c, **config):
	"""Returns the server that has received the backup."""
	c.js.stream(**config)
	c.js.fill(5)
	backup = c.js.backup()
	c.js.api("STREAM.DELETE.S")
	c.js.checked(c.js.restore(*backup))
	c.agreed_state()
	return c.leader()


def await_all_copies(c):
	becomes(lambda: [(node.copy_of() or {}).get("messages") for node in c.servers], [5] * 3, PATIENCE)
	equal(c.js.publish("s.a")["seq"], 6)


@case(size=5)
def a_restored_consumer_keeps_its_deliveries_through_a_restart(c):
	"""A member that has not received the backup restarts when it has stored the consumer, whose group has no leader yet."""
	c.js.stream()
	c.js.consumer(ack_wait=3600 * SECOND)
	c.js.fill(5)
	c.js.ack(c.js.fetch(3)[1])
	backup = c.js.backup()
	c.js.api("STREAM.DELETE.S")
	for node in c.servers:
		becomes(node.copy_of, None)
	log = c.watch("$NRG.AE._meta_", "SYS")
	end = c.js.upload(*backup)
	group = json.loads(next_item(log, ASSIGN_STREAM))["group"]
	nodes = {raftz(node)["SYS"][META]["id"]: node for node in c.servers}
	member, *others = (nodes[peer] for peer in sorted(group["peers"], key=lambda peer: peer == group["preferred"]))
	c.elect(member, META)
	c.disturb()
	with frozen(others[0], "raft"), frozen(others[1], "raft"):
		c.js.post(end, reply=c.js.listen().subject)
		becomes(lambda: member.copy_of("S.C"), {"delivered": 3, "pending": 2}, PATIENCE)
		member.restart_role("js")
	c.recover()
	c.hosts("S.C")
	c.js.fetch()
	equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 3})


@case()
def a_restored_memory_stream_survives_its_receivers_loss_of_the_account(c):
	receiver = restore(c, storage="memory")
	receiver.restart_role("js")
	reload(receiver, without_account(receiver))
	becomes(receiver.copy_of, None, PATIENCE)
	reload(receiver, receiver.text)
	await_all_copies(c)


@case()
def a_restored_memory_stream_survives_the_return_of_its_account_to_a_new_process(c):
	receiver = restore(c, storage="memory")
	reload(receiver, without_account(receiver))
	becomes(receiver.copy_of, None, PATIENCE)
	reload(receiver, receiver.text + "natsd { write_cache: 8MB }\n")  # which restarts JetStream
	await_all_copies(c)


@case()
def a_restored_stream_survives_its_receivers_new_disk_and_early_clock(c):
	receiver = restore(c)
	receiver.finish()
	receiver.wipe()
	set_clock_back(receiver)
	c.start(receiver)
	await_all_copies(c)
	c.elect(receiver, "S")
	true(datetime.fromisoformat(c.js.api("STREAM.INFO.S")["ts"]).timestamp() < time.time() - 1800, "natsd-js has the early clock")


@case()
def a_receiver_that_loses_its_state_file_fetches_the_stream_again(c):
	receiver = restore(c)
	receiver.finish()
	state, = receiver.data.glob("natsd/streams/*/state")
	state.write_bytes(b"")
	c.start(receiver)
	await_all_copies(c)


@case()
def a_member_with_a_new_disk_and_an_early_clock_is_in_doubt(c):
	def elections():
		return sum(node.log().count("new leader for stream 'A > S'") for node in (victim, stale))

	leader, victim, stale = c.servers
	c.js.stream()
	c.elect(leader)
	c.js.store("s.a")
	c.agreed_state()
	stale.finish()
	c.js.store("s.a", body="acknowledged")
	victim.finish()
	leader.finish()
	leader.configure(without_account(leader))  # it votes only in the meta group
	victim.wipe()
	set_clock_back(victim)
	earlier = elections()
	c.start(leader, stale, victim)
	eventually(lambda: "'A > S' has NO quorum" in victim.log() or elections() > earlier, "a stall or a leader")
	equal(elections(), earlier)
	true(victim.health() != "ok", "an empty copy is healthy")
	reload(leader, leader.text)
	c.recover()
	equal(c.js.texts(), ["", "acknowledged"])


@case()
def a_memory_consumer_skips_nothing_after_a_start_with_an_early_clock(c):
	c.js.stream(storage="memory")
	c.js.consumer(num_replicas=1, deliver_policy="new")
	c.js.fill(3)
	c.agreed_state()
	host = c.leader("S.C")
	host.finish()
	set_clock_back(host)
	c.recover()
	equal(c.js.progress()["num_pending"], 3)


@case(size=5, relayed=True, jetstream="meta_compact: 4")
def a_reassigned_consumer_skips_nothing_on_a_server_that_missed_its_creation(c):
	def meta_log():
		return raftz(kept, "acc=SYS")["SYS"][META]["wal"]

	c.js.stream()
	removed, kept, late = sorted(c.hosts(), key=str)
	c.elect(kept, META, "S")
	c.split([late])
	config = {"ack_policy": "explicit", "num_replicas": 1, "mem_storage": True, "deliver_policy": "new"}
	names = [name for name in map("C{}".format, range(40)) if c.js.attempt(  # those on `late` get no reply
		"$JS.API.CONSUMER.CREATE.S." + name, {"stream_name": "S", "config": config | {"durable_name": name}}, timeout=0.1)]
	c.js.fill(3)
	c.js.api("STREAM.PEER.REMOVE.S", {"peer": removed.name})
	end = meta_log()["last_seq"]
	eventually(lambda: c.js.stream("T", num_replicas=1, placement={"tags": [kept.name]}) and
	           c.js.api("STREAM.DELETE.T") and meta_log()["first_seq"] > end, "a snapshot")
	c.recover()
	becomes(lambda: {c.js.progress(name)["num_pending"] for name in names}, {3}, PATIENCE)


@case()
def an_empty_copy_does_not_lead_beside_a_full_one_when_all_logs_are_lost(c):
	"""Any member can win such an election, so there are several streams."""
	keeper, *emptied = c.servers
	names = [f"S{n}" for n in range(8)]
	for name in names:
		c.js.stream(name, storage="memory")
		c.js.fill(3, name.lower() + ".a")
		c.agreed_state(name)
	keeper.signal_role("raft", signal.SIGSTOP)
	for node in emptied:
		node.crash()
	keeper.kill_role("raft")
	c.recover()
	equal([c.agreed_state(name)["messages"] for name in names], [3] * len(names))


@case()
def a_stream_that_is_deleted_while_a_new_server_lacks_its_account_leaves_no_orphan(c):
	"""A server that began with an empty meta log keeps the copies from before its start, whatever that log says."""
	c.js.stream()
	c.js.fill(5)
	c.agreed_state()
	node = c.others(c.leader(), c.leader(META))[0]
	c.elect(c.others(node)[0], "S", META)
	reload(node, without_account(node))
	becomes(node.copy_of, None, PATIENCE)
	with Session(c.leader(), "A") as js:
		js.api("STREAM.DELETE.S")
	reload(node, node.text)
	eventually(lambda: "deletes its copy" in node.log() or "Detected orphaned" in node.log(), "its decision")
	true("deletes its copy" in node.log(), "the copy is deleted")


def lose_an_update_to_damage(c, before, meanwhile):
	"""Returns the follower, which has started again."""
	c.js.stream(max_msgs=3)
	if before:
		c.js.fill(before)
	c.agreed_state()
	follower = c.others(c.leader())[0]
	c.close_sessions()
	follower.finish()
	c.start(follower)
	c.recover()
	c.js.stream(verb="UPDATE", max_msgs=100, description="the update")
	c.js.fill(1)
	meanwhile(follower)
	c.agreed_state()
	c.close_sessions()
	follower.finish()
	true(follower.damage("natsd/streams/*/state", b"the update"), "the update is in the state file")
	c.start(follower)
	follower.wait_log("of its state file")
	return follower


def max_msgs_on(node):
	return page(node, "jsz?acc=A&streams=1&config=1")["account_details"][0]["stream_detail"][0]["config"]["max_msgs"]


def takes_ten_more(c, follower, messages):
	c.js.fill(10)
	equal(c.agreed_state()["messages"], messages)
	equal(max_msgs_on(follower), 100)


@case()
def a_follower_that_loses_an_update_to_damage_does_not_keep_the_old_limits(c):
	takes_ten_more(c, lose_an_update_to_damage(c, 2, lambda _: None), 13)


@case()
def a_follower_that_loses_an_update_that_was_repeated_does_not_keep_the_old_limits(c):
	"""The repetition renews the assignment, and adds nothing to the stream's log."""
	takes_ten_more(c, lose_an_update_to_damage(c, 2, lambda _: c.js.stream(verb="UPDATE", max_msgs=100, description="the update")), 13)


@case()
def a_follower_that_loses_an_update_and_is_empty_does_not_keep_the_old_limits(c):
	def purge_and_restart(follower):
		c.js.api("STREAM.PURGE.S")
		c.agreed_state()
		c.close_sessions()
		follower.finish()
		c.start(follower)
		c.recover()
		c.js.fill(1)
		c.js.api("STREAM.PURGE.S")

	takes_ten_more(c, lose_an_update_to_damage(c, 0, purge_and_restart), 10)


@case()
def a_follower_that_loses_an_update_before_a_purge_past_the_end_gets_it_back_while_idle(c):
	follower = lose_an_update_to_damage(c, 2, lambda _: c.js.api("STREAM.PURGE.S", {"seq": 50}))
	becomes(lambda: max_msgs_on(follower), 100, PATIENCE)


@case()
def a_follower_with_a_damaged_journal_applies_no_update_early(c):
	c.js.stream()
	c.js.fill(5, "s.keep")
	c.js.fill(5, "s.junk")
	c.agreed_state()
	follower = c.others(c.leader())[0]
	c.close_sessions()
	follower.finish()
	segment = next(follower.data.glob("natsd/journal/*.jnl"))
	empty = segment.with_name("000000ff.jnl")
	empty.touch()
	os.chown(empty, segment.stat().st_uid, segment.stat().st_gid)
	with Session(c.leader(), "A") as js:
		js.api("STREAM.PURGE.S", {"filter": "s.junk"})
		js.stream(verb="UPDATE", max_msgs=5)
		js.store("s.keep")
	c.start(follower)
	follower.wait_log("is cut to 0 bytes")
	becomes(lambda: (follower.copy_of() or {}).get("last_seq"), 11, PATIENCE)
	equal(follower.copy_of()["first_seq"], 2)


main()
