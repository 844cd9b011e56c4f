#!/usr/bin/env python3
"""Servers, or single programs of them, that stand still or miss messages while the others go on."""

import contextlib
import json
import re
import time

from harness import equal, seconds, test, true
from harness.cluster import META, Cluster, Shared, chance, eventually, frozen, next_item
from harness.jetstream import MS, becomes, code, has, seqs
from harness.operate import reload
from harness.web import raftz

shared = Shared(relayed=True)
case = shared.case


def log_of(node, group, account="A"):
	return raftz(node, f"acc={account}")[account][group]


def withholding(node, subject):
	"""A configuration in which these messages do not leave the server."""
	return node.text.replace("pool_size: 1", f'pool_size: 1, permissions {{ export {{ deny: "{subject}" }} }}')


def sever(a, b):
	"""Only the routes between these two."""
	a.disturb()
	a.relay.block([b.id])
	b.relay.block([a.id])


@case(natsd_only=True)
def an_interest_stream_keeps_what_follows_the_creation_of_a_consumer(c):
	between, meta_leader, stream_leader = c.servers
	js, inbox = c.connect(between), c.connect(between).listen()
	js.stream(retention="interest")
	c.elect(meta_leader, META)
	c.elect(stream_leader)
	sever(meta_leader, stream_leader)
	for name in "CDEFGH":  # some of them are first led by a server that hears of them
		config = {"durable_name": name, "ack_policy": "explicit", "filter_subject": "s." + name}
		inbox.js.post("$JS.API.CONSUMER.CREATE.S." + name, {"stream_name": "S", "config": config}, reply=inbox.subject)
	if not (created := inbox.js.poll(inbox, 0.5)):
		c.heal()
		created = inbox.next()
	js.store("s." + created.json["name"])
	c.recover()
	has(js.state(), messages=1)
	equal(seqs(js.fetch(name=created.json["name"])), [1])


@case(natsd_only=True)
def a_copy_that_has_caught_up_has_the_same_messages_and_ids(c):
	js, (leader, _, absent), jobs = c.js, c.servers, 3000
	js.stream(max_msgs_per_subject=2, duplicate_window=3600 * 1000 * MS)
	c.elect(leader)
	js.store("s.first", "s.key")
	c.agreed_state()
	absent.finish()
	second = js.publish("s.key")["seq"]
	for n in range(jobs):
		js.post("s.job" if n % 2 else f"s.kept.{n}", headers={"Nats-Msg-Id": n})
	c.compact("S")
	js.remove(second, js.publish("s.key")["seq"])
	c.recover()
	c.elect(absent)
	equal(js.texts(subject="s.key"), [])
	before = c.agreed_state()
	for n in range(jobs):
		js.post("s.job", headers={"Nats-Msg-Id": n})
	has(js.publish("s.job", headers={"Nats-Msg-Id": 1}), duplicate=True, seq=second + 2)
	equal(c.agreed_state(), before)


@case(natsd_only=True)
def a_new_copy_catches_up_from_a_snapshot_with_an_older_configuration(c):
	"""Each change of the limit takes several turns, since it visits all subjects."""
	js, (leader, _, wiped) = c.js, c.servers
	js.stream(max_msgs_per_subject=2)
	c.elect(leader, META, "S")
	js.fill(20000, "s.{}")
	c.compact("S")
	wiped.finish()
	wiped.wipe()
	js.stream(verb="UPDATE", max_msgs_per_subject=3)
	js.store("s.key", "s.key", "s.key")
	c.recover()
	has(c.agreed_state(), messages=20003)


def leave_an_older_log(c, early=1, missed=1, compacted=False, deleted=()):
	"""Returns the only server that has a memory stream's last changes.  It has lost its log, and another has one without those."""
	laggard, fullest, leader = c.servers
	js = c.connect(leader)
	js.stream(storage="memory")
	js.store(*["s.a"] * early, body="early")
	c.elect(leader, META, "S")
	if compacted:
		c.compact("S")
	common = c.agreed_state()["last_seq"]
	c.split([laggard])
	for seq in deleted:
		js.api("STREAM.MSG.DELETE.S", {"seq": seq})
	js.store(*["s.a"] * missed, body="missed")
	becomes(lambda: fullest.copy_of()["last_seq"], common + missed)
	leader.crash()
	fullest.kill_role("raft")
	return fullest


def vote_without_answering(c, fullest, crashed):
	"""Lets the laggard be elected, but not learn what the fullest copy holds.  Returns the configuration to go back to."""
	config = fullest.text
	reload(fullest, config.replace("pool_size: 1", 'pool_size: 1, permissions { import { deny: "$JSC.SI.A.S" } }'))
	c.heal()
	c.start(crashed)
	return config


@case(natsd_only=True)
def a_memory_stream_goes_on_with_its_fullest_copy_although_an_older_log_is_left(c):
	leave_an_older_log(c)
	c.recover()
	c.js.store("s.a", body="late")
	equal(c.agreed_messages(), {1: "early", 2: "missed", 3: "late"})


@case(natsd_only=True)
def a_memory_stream_goes_on_with_its_fullest_copy_although_the_log_that_is_left_has_other_messages(c):
	deposed, *others = c.servers
	cut_off, js = c.connect(deposed), c.connect(others[0])
	js.stream(storage="memory")
	js.store("s.a", body="early")
	c.elect(deposed, "S")
	c.elect(others[0], META)
	c.agreed_state()
	c.split([deposed])
	for _ in range(3):  # more than the others will have
		cut_off.post("s.a", "never acknowledged")
	cut_off.flush()
	js.store("s.a", body="acknowledged")
	for node in others:
		becomes(lambda node=node: node.copy_of()["last_seq"], 2)
	for node in others:
		node.kill_role("raft")
	c.recover()
	c.js.store("s.a", body="late")
	equal(c.agreed_messages(), {1: "early", 2: "acknowledged", 3: "late"})


@case(natsd_only=True)
def a_fuller_copy_in_memory_is_awaited_while_its_server_runs_and_else_fetched_again(c):
	laggard, fullest, crashed = c.servers[0], leave_an_older_log(c), c.servers[2]
	config = vote_without_answering(c, fullest, crashed)
	questions = c.watch("$JSC.SI.A.S", "SYS", on=laggard)
	for _ in range(28):  # they take more than 4 s
		true("meta_index" in questions.next().json, "the elected laggard keeps asking")
	laggard.wait_log("may hold its last copy but does not answer")
	eventually(lambda: "waits for a server that may hold its last copy" in laggard.health(), "a failing health check")
	js = c.connect(laggard)
	eventually(lambda: (info := js.attempt("$JS.API.STREAM.INFO.S", {"natsd_diagnose": True}, timeout=6)) and
	           f"waits for server {fullest.name}" in info.text, "a diagnosis that names the server")
	c.split([fullest])
	js.store("s.a", body="late")
	c.recover()
	fullest.wait_log("has lost its messages 2 to 2")
	reload(fullest, config)
	equal(c.agreed_messages(), {1: "early", 2: "late"})


@case(natsd_only=True)
def a_copy_in_memory_finds_its_replaced_messages_although_a_snapshot_skips_their_entries(c):
	"""It gets two snapshots: the laggard's old one, and one from after the new messages, restarts of natsd-js and a second revival."""
	laggard, fullest, crashed = c.servers[0], leave_an_older_log(c, early=3, missed=4, compacted=True, deleted=(1, 3)), c.servers[2]
	first = laggard.copy_of()["last_seq"] + 1
	repairs = fullest.log().count("is fetched again from sequence")
	earlier = laggard.log().count("may hold its last copy but does not answer")
	config = vote_without_answering(c, fullest, crashed)
	laggard.wait_log("may hold its last copy but does not answer", count=earlier + 1)
	c.split([fullest])
	js = c.connect(laggard)
	js.store(*["s.a"] * 6, body="late")
	js.api("STREAM.MSG.DELETE.S", {"seq": first + 3})
	name = js.group()["raft_group"]

	def compact():
		def is_compacted():
			js.store("s.ballast", body=chance.randbytes(500000).hex())
			js.api("STREAM.PURGE.S", {"filter": "s.ballast"})
			return all(log_of(node, name)["wal"]["first_seq"] > end + 1 for node in (laggard, crashed))
		end = log_of(laggard, name)["pindex"]
		eventually(is_compacted, "a snapshot")
	compact()
	for node in laggard, crashed:
		node.restart_role("js")
	leader = c.leader("S")
	heir = crashed if leader is laggard else laggard
	with frozen(heir, "js"):  # Its successor cannot know that its log is whole.
		term = log_of(leader, name)["term"]
		js.post("$JS.API.STREAM.LEADER.STEPDOWN.S", "", reply="nobody")
		eventually(lambda: (log := log_of(leader, name))["term"] > term and log.get("leader"), "an election")
		heir.kill_role("js")
	compact()
	c.recover()
	fullest.wait_log(f"has lost its messages {first} to {first + 3}")
	fullest.wait_log("is fetched again from sequence", count=repairs + 1)
	equal(re.findall("fetched again from sequence (.*)", fullest.log())[repairs], "1", "the start of the first repair")
	reload(fullest, config)
	equal(c.agreed_messages(), dict.fromkeys((1, 2, 3), "early") | {first + n: "late" for n in (0, 1, 2, 4, 5)})


@test(server=False, natsd_only=True)
def a_memory_stream_goes_on_with_its_fullest_copy_although_one_laggard_hands_over_to_another():
	with Cluster(5, relayed=True) as c:
		fullest, leader, other, first, second = c.servers
		js = c.connect(leader)
		js.stream(storage="memory", num_replicas=5)
		c.elect(leader, META, "S")
		group = js.group()["raft_group"]
		js.store("s.a", body="early")
		c.agreed_state("S", 5)
		c.split([second])
		js.store("s.a", body="missed by one")
		becomes(lambda: first.copy_of()["last_seq"], 2)
		c.split([first, second])
		js.store("s.a", body="missed by two")
		becomes(lambda: fullest.copy_of()["last_seq"], 3)
		reload(first, withholding(first, "$JSC.SI.A.S"))
		config = fullest.text
		for node in fullest, leader, other:  # so that the second laggard is the successor
			reload(node, withholding(node, f"$NRG.V.{group}"))
		leader.crash()
		other.crash()
		fullest.kill_role("raft")
		c.heal()
		c.start(leader, other)
		term = eventually(lambda: (log := log_of(first, group))["state"] == "LEADER" and log["term"], "the first laggard's election")
		becomes(lambda: log_of(second, group)["pterm"], term)
		first.stop()
		eventually(lambda: log_of(second, group)["pterm"] > term, "the second laggard's election")
		reload(fullest, config)
		js = c.connect(fullest)
		js.store("s.a", body="late")
		equal(js.texts(), ["early", "missed by one", "missed by two", "late"])


@case(natsd_only=True)
def no_vote_for_a_restored_memory_consumer_makes_its_candidate_remove_entries(c):
	newer_copy = 32  # VOTE_NEWER_COPY
	survivor, *others = c.servers
	js = c.connect(survivor)
	js.stream(storage="memory")
	js.fill(3)
	js.consumer(ack_policy="explicit")
	js.ack(js.fetch(1)[0])
	backup = js.backup()
	js.api("STREAM.DELETE.S")
	js.checked(js.restore(*backup))
	js.ack(js.fetch(1)[0])
	group = js.api("CONSUMER.INFO.S.C")["cluster"]["raft_group"]
	eventually(lambda: raftz(survivor, "acc=A")["A"].get(group, {}).get("committed", 0) > 1, "the survivor's log")
	votes = c.watch(f"$NRG.VR.*.{group}.*", "SYS", on=survivor)
	for node in others:
		node.crash()
	eventually(lambda: not log_of(survivor, group).get("leader"), "the end of the term")
	c.recover()
	equal([votes.next().payload[-1] & newer_copy for _ in others], [0, 0])


@case(natsd_only=True)
def a_leader_that_has_missed_a_consumer_removes_nothing(c):
	between, meta_leader, ignorant = c.servers
	js = c.connect(between)
	js.stream(retention="interest")
	c.elect(meta_leader, META)
	c.elect(between)
	c.hosts()
	questions = c.watch("$JSC.SI.A.S", "SYS", on=between)
	sever(meta_leader, ignorant)
	js.consumer()
	js.store("s.a")
	c.elect(ignorant)
	becomes(lambda: ignorant.meta().get("leader"), None)
	questions.rest()
	for _ in range(15):  # it keeps asking the other members
		eventually(lambda: "consumer" not in questions.next().json, "a census")
	js.store("s.a")
	c.recover()
	equal(seqs(js.fetch(2)), [1, 2])


@case(natsd_only=True)
def a_filter_update_is_answered_after_its_removals(c):
	js, (other, leader, follower), inbox = c.js, c.servers, c.js.listen()
	js.stream(num_replicas=2, retention="interest", placement={"tags": ["!n0"]})
	config = js.consumer()["config"] | {"filter_subject": "s.b"}
	js.store("s.a", "s.b")
	c.elect(other, META)
	c.elect(leader, "S", "S.C")
	with frozen(follower, "raft"):
		js.post("$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config}, reply=inbox.subject)
		equal(js.poll(inbox, 1.8), None, "a reply, once the follower is no longer waited for")
	js.checked(inbox.next().json)
	has(js.state(), messages=1)


@case(natsd_only=True)
def a_filter_update_waits_for_the_copy_of_the_consumers_server(c):
	js, (leader, follower, _) = c.js, c.servers
	js.stream(retention="interest")
	js.consumer(filter_subject="s.a")
	js.store("s.a", "s.a")
	js.fetch(2)
	c.elect(leader, META, "S")
	c.elect(follower, "S.C")
	log = "$NRG.*." + c.group("S")["raft_group"]
	reload(follower, withholding(follower, log).replace("export {", "import {"))
	try:
		c.connect(follower).state()  # a round trip, behind the new permissions
		began = time.monotonic()
		pending = js.consumer(filter_subject="s.b")["num_ack_pending"]
		true(pending == 0 or time.monotonic() - began > 1, "an early reply from a copy without the removals")
	finally:
		reload(follower, follower.text)
	js.settles(num_ack_pending=0)


@case(natsd_only=True)
def a_long_sweep_waits_for_the_log_and_outlives_its_leader(c):
	js, (other, leader, follower), count = c.js, c.servers, 10000
	js.stream(num_replicas=2, retention="interest", placement={"tags": ["!n0"]})
	js.consumer("C", filter_subject="s.a")
	js.consumer("D", filter_subject="s.b")
	for _ in range(count // 5000):
		js.fill(5000)
	js.store("s.b")
	c.elect(other, META)
	c.elect(leader, "S", "S.C")
	appends = c.watch("$NRG.AE." + c.group("S")["raft_group"], "SYS")
	with frozen(follower, "raft"):
		js.api("CONSUMER.DELETE.S.C")
		next_item(appends, 6)
		end = time.monotonic() + 0.5
		removals = sum(m.payload.count(b'"no_erase"') for m in
		               iter(lambda: appends.js.poll(appends, end - time.monotonic()), None))
		true(removals < 4096, f"{removals} removals are in flight")
		js.post("$JS.API.STREAM.LEADER.STEPDOWN.S", reply="unused")
	js.reaches("S", 1)
	has(c.agreed_state("S", 2), first_seq=count + 1)


@case(natsd_only=True)
def a_deletion_that_natsd_raft_missed_is_made_up_for(c):
	js, node = c.js, c.servers[2]
	for name in "ST":
		js.stream(name)
		js.store(name.lower() + ".a")
		c.agreed_state(name)
	c.elect(c.servers[0], META, "S")
	group, before = c.group("S")["raft_group"], node.log().count("Deleting the Raft group")
	with frozen(node, "js") as thaw_js:
		js.api("STREAM.DELETE.S")
		index = log_of(c.servers[0], META, "SYS")["committed"]
		eventually(lambda: log_of(node, META, "SYS")["applied"] >= index, "the removal in natsd-js's ring")
		with frozen(node, "raft"):
			thaw_js()
			becomes(node.copy_of, None)
			node.kill_role("raft")
	node.wait_log("Deleting the Raft group " + group)
	equal(len(c.agreed_messages("T")), 1)
	equal(node.settled_log().count("Deleting the Raft group"), before + 1)


@case(natsd_only=True)
def the_logs_of_a_disabled_account_are_kept(c):
	node = c.servers[2]
	c.js.stream()
	c.js.store("s.a")
	c.agreed_state()
	group = c.group("S")["raft_group"]
	node.finish()
	node.configure(node.text.replace("jetstream: on", "jetstream: off"))
	c.start(node)
	eventually(lambda: node.meta().get("leader"), "the meta leader")
	usage = c.watch("$JSC.ARU.LIMITED." + log_of(node, META, "SYS")["id"], "SYS")
	c.admin("LIMITED").stream(num_replicas=1, placement={"tags": [node.name]})
	usage.next()  # of the timer that also looks for unused logs
	reload(node, node.text)
	has(c.agreed_state(), messages=1)
	true("Deleting the Raft group " + group not in node.settled_log(), "the log is kept")


@case(natsd_only=True)
def scaling_down_right_after_a_crash_keeps_the_living(c):
	js, (*living, dead), assets = c.js, c.servers, ["S.C", "S.D", "S.E", "T", "U", "V"]

	def configure(verb, replicas):
		for name in "CDE":
			js.consumer(name, num_replicas=replicas)
		for name in "TUV":
			js.stream(name, verb, num_replicas=replicas)
	js.stream()
	configure("CREATE", 3)
	c.elect(living[0], META, *assets)
	for asset in assets:
		c.hosts(asset)
	dead.crash()
	configure("UPDATE", 2)
	for asset in assets:
		equal(set(c.hosts(asset, 2)), set(living), asset)


@case(natsd_only=True)
def consumers_remove_a_crashed_member_before_a_running_one(c):
	js, (leader, _, dead), names = c.js, c.servers, "CDEFGHIJ"  # each group has its own order of members
	js.stream()
	for name in names:
		js.consumer(name)
	c.elect(leader, META, "S", *("S." + name for name in names))
	for name in names:
		c.hosts("S." + name)
	dead.crash()
	js.stream("S", "UPDATE", num_replicas=1)
	for asset in ("S", *("S." + name for name in names)):
		equal(c.hosts(asset, 1), [leader], asset)


@case(natsd_only=True)
def scaling_down_waits_for_a_slow_server_rather_than_keep_a_crashed_one(c):
	js, (leader, slow, dead) = c.js, c.servers
	js.stream()
	js.store("s.a")
	c.elect(leader, META, "S")
	c.hosts()
	questions = c.watch("$JSC.SI.A.S", "SYS", leader)
	dead.crash()
	with frozen(slow, "js"):
		c.connect(leader).stream("S", "UPDATE", num_replicas=2)
		for _ in range(16):  # at intervals of up to 200 ms, these outlast the poll's one second
			while "meta_index" not in questions.next().text:
				pass
	equal(set(c.hosts("S", 2)), {leader, slow})
	js.store("s.b")


@case(natsd_only=True)
def api_forward_timeout_answers_for_a_silent_leader(c):
	impatient, patient, host = c.servers
	c.elect(impatient, META)
	c.js.stream(num_replicas=1, placement={"tags": [host.name]})
	reload(impatient, impatient.text + 'natsd { api_forward_timeout: "1s" }')
	inboxes = [c.connect(node).listen() for node in (impatient, patient)]
	with frozen(host, "js"):
		began = time.monotonic()
		for inbox in inboxes:
			inbox.js.post("$JS.API.STREAM.INFO.S", reply=inbox.subject)
		has(inboxes[0].next().json["error"], code=503, err_code=10008)
		true(0.95 < time.monotonic() - began < 4, "after the timeout")
	equal(code(inboxes[1].next().json), None)
	has(inboxes[0].js.state(), messages=0)
	equal(inboxes[0].rest(), [], "a second reply")
	reload(impatient, impatient.text)


@case(natsd_only=True)
def assets_created_without_a_quorum_work_when_it_returns(c):
	js, (leader, *others), inbox = c.js, c.servers, c.js.listen()
	js.stream()
	c.elect(leader, META)
	with frozen(others[0], "raft"), frozen(others[1], "raft"):
		js.post("$JS.API.STREAM.CREATE.T", {"name": "T", "num_replicas": 3}, reply=inbox.subject)
		js.post("$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}}, reply=inbox.subject)
		equal([code(js.ask(verb)) for verb in ("STREAM.INFO.T", "CONSUMER.INFO.S.C")], [10059, 10014])
		equal(list(inbox.queue), [])
	js.store("T", "s.a")
	equal(seqs(js.fetch()), [1])


@case(natsd_only=True)
def lists_show_what_a_host_has_answered_before_the_meta_leader_applied_it(c):
	leader, host, other = c.servers
	c.js.stream()
	c.elect(leader, META)
	js = c.connect(leader)
	created, names = js.listen(), js.listen()
	with frozen(host, "raft") as thaw_host, frozen(other, "raft") as thaw_other:
		js.post("$JS.API.STREAM.CREATE.T", {"name": "T", "placement": {"tags": [host.name]}}, reply=created.subject)
		equal(code(js.ask("STREAM.INFO.T")), 10059)
		with frozen(leader, "js"):
			js.post("$JS.API.STREAM.NAMES", reply=names.subject)
			thaw_host(), thaw_other()
			equal(code(created.next().json), None)
	equal(names.next().json["streams"], ["S", "T"])


@contextlib.contextmanager
def stalled_catch_up(c, hosts_consumer_alone=False):
	"""Yields a server that lacks the three messages of S, and whose requests for them stay on it."""
	late = c.servers[2]
	c.js.stream()
	c.js.consumer(filter_subject="s.a")
	c.elect(c.servers[0], META, "S", "S.C")
	if hosts_consumer_alone:
		c.elect(late, "S.C")
		c.js.consumer(filter_subject="s.a", num_replicas=1)
		equal(c.hosts("S.C", 1), [late])
	late.finish()
	c.js.fill(3)
	c.compact("S")
	late.configure(withholding(late, "$JSC.SYNC.*"))
	c.start(late)
	becomes(late.health, "JetStream stream 'A > S' is not current: stream catching up")
	yield late
	reload(late, late.text)


@case(natsd_only=True)
def a_pull_request_waits_for_the_catch_up_of_its_server(c):
	with stalled_catch_up(c, hosts_consumer_alone=True) as late:
		c.js.settles(num_waiting=0)
		waiting = c.connect(late).pull(3)
		c.js.settles(num_waiting=1)
	began = time.monotonic()
	equal(seqs(waiting.take(3)), [1, 2, 3])
	true(time.monotonic() - began < seconds(10), "a stalled catch-up begins anew")


@case(natsd_only=True)
def a_pull_without_waiting_takes_what_a_follower_has_just_been_told(c):
	"""The pull and the news of the last commit race to the follower.  Only a route that lags behind a whole commit may lose."""
	c.js.stream()
	c.js.consumer()
	c.elect(c.servers[0], "S")
	c.elect(c.servers[1], "S.C")
	js, short = c.connect(c.servers[0]), 0
	for _ in range(60):
		js.request("s.a", "x")
		js.settles(num_pending=1)  # a pull that finds no message ends at once
		for _ in range(2):
			js.request("s.a", "x")
		answers = js.pull(10, no_wait=True)
		taken = next(n for n in range(4) if answers.next().status)
		answers.close()
		if taken < 3:
			short += 1
			js.fetch(3 - taken)
	true(short <= 2, f"{short} of 60 pulls missed an acknowledged message")


@case(natsd_only=True)
def the_log_stays_bounded_during_a_long_catch_up(c):
	with stalled_catch_up(c) as late:
		group = c.group("S")["raft_group"]
		for _ in range(30):
			c.js.fill(20, "s.ballast", size=500000)
			c.js.api("STREAM.PURGE.S", {"filter": "s.ballast"})
			true((size := log_of(late, group)["wal"]["bytes"]) < 200 << 20, f"{size} bytes")
	equal(list(c.agreed_messages()), [1, 2, 3])


@case(natsd_only=True)
def an_inactive_consumer_is_deleted_as_in_version_2_14(c):
	"""Its meta leader ignores the request for that, and its members send a proposal."""
	host = c.servers[1]
	c.elect(c.servers[0], META)
	c.js.stream(num_replicas=1, placement={"tags": [host.name]})
	reload(host, withholding(host, "$SYS.JSC.CONSUMER.ASSIGNMENT.DELETE"))
	proposals = c.watch("$NRG.P._meta_", "SYS")
	c.js.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"name": "C", "inactive_threshold": 100 * MS}})
	equal(proposals.next().text[0], "\x03")
	becomes(lambda: c.js.api("CONSUMER.NAMES.S")["consumers"], [])
	reload(host, host.text)


@case()
def a_stale_or_unknown_report_changes_nothing(c):
	js, (host, _, dead) = c.js, c.servers
	c.elect(host, META)
	js.stream(num_replicas=1, placement={"tags": [host.name]})
	log = c.watch("$NRG.AE._meta_", "SYS", on=host)
	dead.crash()
	js.stream(verb="UPDATE", num_replicas=1, placement={"tags": [dead.name]})

	def next_group():
		return json.loads(next_item(log, 11))["group"]

	def report(desired, **members):
		c.system.post("$SYS.JSC.STREAM.ASSIGNMENT.RECONCILE", {"account": "A", "stream": "S", "id": desired["id"]} | members)
	group = eventually(lambda: len((g := next_group())["peers"]) == 2 and g, "a move that waits for its server")
	report(group["desired"], term=5, id="stale")
	report(group["desired"], term=6, colour=1)
	report(group["desired"], term=7)
	has(desired := next_group()["desired"], term=7)
	report(desired, term=6, meta_peers=desired["peers"], match=True)
	report(desired, term=8)
	has(last := next_group(), peers=group["peers"])
	has(last["desired"], term=8)


@case(natsd_only=True)
def a_deposed_leader_drops_its_uncommitted_entries(c):
	js, deposed = c.js, c.servers[2]
	js.stream()
	c.elect(c.servers[0], META)
	c.elect(deposed)
	js.store("s.a", body="before")
	c.agreed_state()
	group, local = c.group("S")["raft_group"], c.connect(deposed)
	end = log_of(deposed, group)["pindex"]
	c.split([deposed])
	local.post("s.a", "uncommitted")
	eventually(lambda: log_of(deposed, group)["pindex"] > end, "the entry")
	eventually(lambda: c.leader() is not deposed, "a new leader")
	js.store("s.a", body="after", headers={"Nats-Msg-Id": "after"})
	c.heal()
	becomes(lambda: deposed.copy_of()["last_seq"], 2)
	equal(deposed.copy_of()["bytes"], js.state()["bytes"])  # before the audit can repair a difference
	c.recover()
	equal(c.agreed_messages(), {1: "before", 2: "after"})


@case(natsd_only=True)
def a_member_with_a_shorter_log_of_the_same_term_gets_no_vote(c):
	js, (complete, leader, behind) = c.js, c.servers
	js.stream()
	c.elect(leader)
	js.store("s.a", body="first")
	c.agreed_state()
	group, config = c.group("S")["raft_group"], complete.text
	reload(complete, withholding(complete, "$NRG.V." + group))  # it votes, but cannot campaign
	behind.finish()
	js.store("s.a", body="second")
	leader.crash()
	eventually(lambda: not log_of(complete, group).get("leader"), "the loss of the leader")
	c.start(behind)
	c.leader(META)
	ballots = c.watch("$NRG.V." + group, "SYS", on=behind)
	for _ in range(2):  # a winner would stop asking
		ballots.js.poll(ballots, seconds(5))
	reload(complete, config)
	equal(js.texts(), ["first", "second"])


shared.main()
