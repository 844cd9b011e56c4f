#!/usr/bin/env python3
"""A copy that has lost messages, its state or the end of its log decides nothing, and is repaired from the others."""

import os
from pathlib import Path

from harness import equal, true
from harness.cluster import PATIENCE, Shared, eventually, frozen
from harness.files import holding
from harness.jetstream import becomes, code, seqs
from harness.web import page
from harness.workload import Workload

shared = Shared()
case = shared.case(natsd_only=True)
TEXTS = {seq: f"<value {seq}>" for seq in range(1, 7)}


def fill(c, **config):
	c.js.stream(**config)
	for seq, text in TEXTS.items():
		c.js.store(f"s.{seq}", body=text)
	c.agreed_state()


def damage(node, seq):
	node.disturb()
	true(node.damage("natsd/streams/*/*.blk", TEXTS[seq].encode()), "the message is in a block")


def damage_while_running(c, node, seq):
	"""Until its checkpoint has ended, the message is read from memory, and the text may be in the last case's files.
	An audit may leave it in the store's read buffer, which a get from another stream replaces."""
	c.js.stream("OTHER", num_replicas=1, placement={"tags": [node.name]})
	c.js.store("other.a")
	becomes(lambda: page(node, "jsz?natsd=1")["write_cache_bytes"], 0)
	damage(node, seq)
	c.js.api("STREAM.MSG.GET.OTHER", {"seq": 1})


def damage_all(c, *losses, start=3):
	c.compact("S")  # or each would find the messages in its log
	for node in c.servers:
		node.finish()
	for node, lost in zip(c.servers, losses):
		for seq in lost:
			damage(node, seq)
	c.start(*c.servers[:start])


@case
def a_damaged_leader_grants_no_lock_and_ends_no_job(c):
	js, victim = c.js, c.servers[1]
	fill(c, retention="workqueue")
	js.consumer()
	c.elect(victim, "S", "S.C")
	jobs = js.fetch(len(TEXTS))
	damage_while_running(c, victim, 1)
	for job in jobs:
		js.request(job.reply, b"-NAK")

	def a_whole_copy_refuses():
		reply = js.attempt("s.1", "taken twice", headers={"Nats-Expected-Last-Subject-Sequence": 0})
		true(not reply or reply.status or code(reply.json), "the key was created again")
		return reply and not reply.status and code(reply.json) == 10071
	eventually(a_whole_copy_refuses, "the key's sequence")
	c.recover()
	equal(c.agreed_messages(), TEXTS)
	equal(seqs(js.fetch(len(TEXTS))), list(TEXTS))


@case
def copies_with_different_losses_repair_each_other(c):
	fill(c)
	damage_all(c, [1, 4], [2, 5], [3, 6])
	for seq in TEXTS:
		eventually(lambda seq=seq: "message" in c.js.ask("STREAM.MSG.GET.S", {"seq": seq}), f"message {seq}")
	c.recover()
	equal(c.agreed_messages(), TEXTS)


@case
def a_loss_of_all_copies_stops_no_consumer_and_can_be_deleted(c):
	def finds_it(node):
		c.js.attempt("$JS.API.STREAM.MSG.GET.S", {"seq": 3})
		return "is damaged" in node.health()

	fill(c)
	c.js.consumer()
	damage_all(c, [3], [3], [3])
	for node in c.servers:
		eventually(lambda node=node: finds_it(node), "the loss")
	equal(seqs(c.js.fetch(5)), [1, 2, 4, 5, 6])
	c.js.api("STREAM.MSG.DELETE.S", {"seq": 3})
	c.recover()
	equal(list(c.agreed_messages()), [1, 2, 4, 5, 6])


@case
def only_the_losses_that_all_copies_share_are_passed_over(c):
	fill(c)
	c.js.consumer()
	damage_all(c, [1, 3, 5], [2, 3, 5], [3, 4, 5])
	inbox = c.js.listen()

	def reaches_the_end():
		c.js.post("$JS.API.CONSUMER.MSG.NEXT.S.C", {"batch": 6, "no_wait": True}, reply=inbox.subject)
		return any(m.text == TEXTS[6] for m in iter(lambda: c.js.poll(inbox, 0.2), None))
	eventually(reaches_the_end, "the last message")
	becomes(lambda: c.js.api("CONSUMER.INFO.S.C")["num_ack_pending"], 4)
	becomes(lambda: c.js.state()["lost"]["msgs"], [3, 5])
	c.js.remove(3, 5)
	c.recover()
	equal(list(c.agreed_messages()), [1, 2, 4, 6])


@shared.case(natsd_only=True)
def a_loss_below_many_shared_ones_is_repaired(c):
	runs = 1100  # more than one report lists
	fill(c)
	for _ in range(runs):
		c.js.post("s.a", "<shared>")
		c.js.post("s.a")
	c.js.store("s.a")
	c.js.consumer()
	c.compact("S")
	for node in c.servers:
		node.finish()
	for node in c.servers:
		equal(node.damage("natsd/streams/*/*.blk", b"<shared>"), runs)
	damage(c.servers[1], 2)
	c.start(*c.servers)

	def delivered():
		c.js.pull(1000, no_wait=True)
		return c.js.ask("CONSUMER.INFO.S.C").get("num_ack_pending")
	becomes(delivered, 1000, PATIENCE)
	# The repair first has the leader read each run of intact messages, in a round trip of its own.
	becomes(lambda: [node.copy_of()["messages"] for node in c.servers], [len(TEXTS) + runs + 1] * 3, PATIENCE + runs / 10)
	c.js.api("STREAM.PURGE.S")


@case
def a_loss_can_be_deleted_while_its_repair_awaits_a_dead_member(c):
	fill(c)
	c.js.consumer()
	damage_all(c, [3, 5], [3, 5], [], start=2)
	becomes(lambda: c.js.ask("STREAM.MSG.GET.S", {"seq": 3}) and
	        all("is damaged" in node.health() for node in c.others()), True, PATIENCE)
	c.js.ask("STREAM.MSG.DELETE.S", {"seq": 3})
	becomes(lambda: code(c.js.ask("STREAM.MSG.GET.S", {"seq": 3})), 10037, what="the deletion")
	eventually(lambda: "message" in c.js.ask("STREAM.MSG.GET.S", {"seq": 4}), "a get")
	eventually(lambda: c.js.pull(6, no_wait=True) and c.js.ask("CONSUMER.INFO.S.C").get("num_ack_pending") == 3, "deliveries")
	c.recover()
	equal(list(c.agreed_messages()), [1, 2, 4, 5, 6])


@case
def a_copy_answers_no_direct_get_while_a_majority_may_go_on_without_it(c):
	def answers(timeout=1):
		m = c.js.attempt("$JS.API.DIRECT.GET.S", {"seq": 1}, timeout=timeout)
		return m and m.status != "503"

	fill(c, allow_direct=True)
	c.elect(c.servers[0])
	for node in c.servers[1:]:
		node.crash()
	becomes(answers, False, PATIENCE)
	c.recover()
	stalls = c.servers[0].log().count("has NO quorum")
	c.elect(c.servers[1])
	for node in c.servers[:0:-1]:
		node.finish()
	c.servers[0].wait_log("has NO quorum", PATIENCE, count=stalls + 1)
	true(answers(PATIENCE), "the last running copy is silent")


@case
def new_members_inherit_a_loss(c):
	c.js.stream(num_replicas=1)
	for seq, text in TEXTS.items():
		c.js.store(f"s.{seq}", body=text)
	c.js.remove(3)
	host = c.leader()
	host.finish()
	for seq in 1, 4:
		damage(host, seq)
	c.start(host)
	eventually(lambda: "lost" in c.js.ask("STREAM.INFO.S").get("state", {}), "the loss")
	c.await_online(host)
	c.js.stream(verb="UPDATE", num_replicas=3)
	for node in c.servers:
		eventually(lambda node=node: "is damaged" in node.health(), "the loss on each member")
	heir = c.others(host)[0]
	heir.kill_role("js")
	c.elect(heir)
	equal(c.js.state()["lost"]["msgs"], [1, 4])
	c.js.consumer()
	equal(seqs(c.js.fetch(3)), [2, 5, 6])
	c.js.remove(1, 4)
	c.recover()
	equal(list(c.agreed_messages()), [2, 5, 6])


def lose_removals(c, victim):
	c.js.stream()
	for number in range(80):
		c.js.store(f"s.{number % 2}")
	c.agreed_state()
	victim.finish()
	block, = victim.data.glob("natsd/streams/*/*.blk")
	size = block.stat().st_size
	c.recover()
	c.js.api("STREAM.PURGE.S", {"filter": "s.0"})  # more gaps than the state file lists
	c.agreed_state()
	victim.finish()
	os.truncate(block, size)


@case
def a_restart_does_not_hide_lost_removals(c):
	victim = c.servers[2]
	lose_removals(c, victim)
	group = c.group("S")["raft_group"]
	for node in c.others():
		node.finish()
	c.start(victim)

	def finds_it():
		c.system.post("$JSC.DIGEST." + group, {"first": 1, "last": 80, "digest": 1})  # makes it read the block
		return (victim.copy_of() or {}).get("messages", 0) > 40
	eventually(finds_it, "the removed messages")
	victim.wait_log("has NO quorum", PATIENCE, count=victim.log().count("has NO quorum") + 1)
	victim.finish()
	c.recover()
	equal(victim.copy_of()["messages"], 40)


@case
def a_copy_that_has_lost_its_removals_learns_them_again(c):
	victim = c.servers[2]
	lose_removals(c, victim)
	c.start(victim)
	victim.wait_log("asks its leader which messages are removed", 30)
	c.recover()
	equal(list(c.agreed_messages()), list(range(2, 81, 2)))


@case
def a_missing_first_block_is_fetched_once_under_load(c):
	victim = c.servers[2]
	with Workload(c, nodes=c.servers[:1], pause=0.005) as load:
		load.advance()
		eventually(lambda: (victim.copy_of() or {}).get("messages"), "a message on the follower")
		victim.finish()
		repairs = victim.log().count("is fetched again")
		min(victim.data.glob("natsd/streams/*/*.blk")).unlink()
		c.start(victim)
		victim.wait_log("is fetched again", 30, count=repairs + 1)
		c.recover()
	load.check()
	equal(victim.log().count("is fetched again"), repairs + 1)


@case
def a_repair_does_not_repeat_a_purge_of_the_empty_stream(c):
	victim = c.servers[2]
	c.js.stream()
	c.js.api("STREAM.PURGE.S", {"keep": 1})
	fill(c)
	c.elect(victim, "S")
	repairs = victim.log().count("is fetched again")
	damage_while_running(c, victim, 5)
	c.js.attempt("$JS.API.STREAM.MSG.GET.S", {"seq": 5})
	victim.wait_log("is fetched again", PATIENCE, count=repairs + 1)
	c.recover()
	equal(c.agreed_messages(), TEXTS)
	equal(victim.log().count("is fetched again"), repairs + 1)


@case
def a_copy_without_its_state_helps_to_elect_the_leader_that_repairs_it(c):
	fill(c)
	healthy, absent, victim = c.servers
	c.elect(healthy, "S")
	for node in absent, victim, healthy:
		node.finish()
	victim.disturb()
	for state in victim.data.glob("natsd/streams/*/state"):
		state.unlink()
	repairs = victim.log().count("is fetched again")
	c.start(healthy, victim)
	victim.wait_log("is fetched again", PATIENCE, count=repairs + 1)
	c.recover()
	equal(c.agreed_messages(), TEXTS)


@case
def a_copy_without_its_state_is_fetched_again(c):
	fill(c)
	c.js.consumer()
	victim = c.servers[2]
	victim.finish()
	for path in victim.data.glob("natsd/streams/*/state"):
		os.truncate(path, 0)
	c.recover()
	equal(c.agreed_messages(), TEXTS)
	c.elect(victim, "S.C")
	equal(seqs(c.js.fetch(len(TEXTS))), list(TEXTS))


@case
def an_offline_copy_stays_while_its_leader_hides_a_loss(c):
	fill(c)
	c.js.fill(20, size=500_000)  # a start checks only the last block
	victim = c.servers[2]
	c.compact("S")
	for node in c.servers:
		node.finish()
	state, = victim.data.glob("natsd/streams/*/state")
	saved = state.read_bytes()
	state.write_bytes(b"")
	for node in c.servers[:2]:
		damage(node, 3)
	c.start(*c.servers)
	for node in c.others(victim):
		eventually(lambda node=node: "is damaged" in node.health(), "the loss")
	victim.finish()
	state.write_bytes(saved)
	c.recover()
	equal(c.agreed_messages().get(3), TEXTS[3])


@case
def a_log_that_ends_before_the_store_is_in_doubt(c):
	leader, victim, stale = c.servers
	eventually(lambda: not os.listdir(victim.data / "natsd/streams"), "the files of earlier streams to go")
	c.js.stream()
	c.elect(leader)
	stale.finish()
	c.js.store("s.a", body="x" * 8192)
	c.js.store("s.a", body="<acknowledged>")
	eventually(lambda: holding(victim.data, "**/*.blk", b"<acknowledged>"), "a checkpoint")
	victim.crash()
	leader.crash()
	(victim.data / "natsd-raft/synced").unlink()  # as a power cut may leave it
	for path in filter(Path.is_file, victim.data.glob("natsd-raft/*")):
		data = path.read_bytes()
		if (at := data.find(b"<acknowledged>")) >= 0:
			path.write_bytes(data[:at - at % 4096].ljust(len(data), b"\0"))
	c.start(victim, stale)
	victim.wait_log("groups will catch up from their peers", 30)
	c.recover()
	becomes(lambda: c.agreed_messages().get(2), "<acknowledged>")


@case
def a_copy_that_lacks_messages_passes_the_longest_log_on(c):
	leader, whole, behind = c.servers
	c.js.stream()
	c.elect(leader)
	behind.finish()
	c.js.store("s.a", body="fetched")
	c.compact("S")
	whole.finish()
	c.js.attempt("s.a", "only in the log", timeout=0.2)
	catchups = behind.log().count("Catchup for")
	with frozen(leader, "js"):
		c.start(behind)
		behind.wait_log("Catchup for", PATIENCE, count=catchups + 1)
		leader.crash()
	c.start(whole)
	equal(c.js.get("S", 1), b"fetched")


shared.main()
