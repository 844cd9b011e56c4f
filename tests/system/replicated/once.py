#!/usr/bin/env python3
"""A request takes effect once in the cluster and gets its reply, and only a request deletes data."""

import re
import time

from harness import LONG, Skip, equal, seconds, test, true
from harness.cluster import META, Cluster, Shared, eventually, frozen, verb_for
from harness.jetstream import becomes, code, seqs
from harness.operate import refuses_to_start, reload
from harness.web import raftz


class Patient(Cluster):
	"""One case leaves 40 MB of replies unread during a restart."""

	accounts = Cluster.accounts + "write_deadline: 120s\n"


shared = Shared(Patient)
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
def a_repeated_request_id_runs_once_across_a_change_of_leader(c):
	js, (first, second, _) = c.js, c.servers
	js.stream()
	c.elect(first, "S")
	c.hosts()
	js.fill(3)
	began = time.monotonic()
	equal(js.request("$JS.API.STREAM.PURGE.S", headers={"Nats-Request-Id": "1"}).json["purged"], 3)
	js.fill(1)
	c.elect(second, "S")
	replies = js.listen()
	js.post("$JS.API.STREAM.PURGE.S", headers={"Nats-Request-Id": "1"}, reply=replies.subject)
	js.state()
	if time.monotonic() - began > 4.5:
		raise Skip("the machine is too slow for the five seconds of an id")
	equal(replies.take(1)[0].json["purged"], 3)
	js.fill(1)
	equal(c.agreed_state()["messages"], 2)


@case(natsd_only=True)
def a_repeated_request_id_runs_once_if_another_server_has_the_reply(c):
	js, (leader, host, _) = c.js, c.servers
	config = {"num_replicas": 1, "placement": {"tags": [host.name]}}
	c.elect(leader, META)
	js.stream(**config)
	replies, began = js.listen(), time.monotonic()
	js.request("$JS.API.STREAM.DELETE.S", headers={"Nats-Request-Id": "2"})
	js.stream(**config)
	js.post("$JS.API.STREAM.DELETE.S", headers={"Nats-Request-Id": "2"}, reply=replies.subject)
	names = js.api("STREAM.NAMES")["streams"]
	if time.monotonic() - began > 4.5:
		raise Skip("the machine is too slow for the five seconds of an id")
	equal((replies.take(1)[0].json["success"], names), (True, ["S"]))


@case(natsd_only=True)
def a_takeover_is_remembered_when_both_programs_restart(c):
	js, (leader, laggard, _) = c.js, c.servers
	js.stream()
	c.elect(leader, META, "S")
	c.hosts()
	group = js.group()["raft_group"]
	with frozen(laggard, "js"):
		js.post("$JS.API.STREAM.PURGE.S")  # without a reply subject, the log does not identify it
		js.state()
		js.fill(10)
		hand_over(js, "$JS.API.STREAM.LEADER.STEPDOWN.S", laggard, "A", group)
		laggard.restart_role("raft")
		laggard.kill_role("js")
	c.recover()
	equal(c.agreed_state()["messages"], 10)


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


def ask_a_lagging_successor(c, asset, *verbs):
	"""The replies to requests that its natsd-js finds together with the news of its election."""
	leader, laggard, _ = c.servers
	c.elect(leader, META, "S")
	c.hosts()
	js = c.connect(laggard)
	election = (c.system, "SYS", META) if asset == META else (c.js, "A", js.group()["raft_group"])
	with frozen(laggard, "js"):
		hand_over(election[0], "$JS.API." + verb_for(asset, "LEADER.STEPDOWN"), laggard, *election[1:])
		waits = [c.connect(laggard).send_request("$JS.API." + verb) for verb in verbs]
		for session in c.sessions[-len(verbs):]:
			session.flush()
	replies = [wait(seconds(10)) for wait in waits]
	true(all(replies), f"the replies to {verbs} are {replies}")
	return [m.json for m in replies]


@case(natsd_only=True)
def a_lagging_successor_serves_what_came_after_its_election(c):
	c.js.stream()
	c.js.fill(3)
	info, purge = ask_a_lagging_successor(c, "S", "STREAM.INFO.S", "STREAM.PURGE.S")
	equal((info["cluster"]["leader"], purge.get("purged")), ("n1", 3))


@case(natsd_only=True)
def a_lagging_meta_leader_serves_what_came_after_its_election(c):
	c.js.stream()
	missing, deletion = ask_a_lagging_successor(c, META, "STREAM.INFO.T", "STREAM.DELETE.S")
	equal((code(missing), deletion.get("success")), (10059, True))


@test(server=False, natsd_only=True)
def a_new_leader_refuses_a_change_of_uncertain_age():
	"""Without the PONG of its route, the request might be one that the previous leader has refused."""
	with Cluster(relayed=True) as c:
		leader, successor, _ = c.servers
		js = c.connect(leader)
		js.stream()
		js.fill(3)
		c.elect(leader)
		c.hosts()
		for node in c.servers:
			node.relay.forward = lambda sink, data: sink.sendall(data.replace(b"PONG\r\n", b""))
		c.elect(successor)
		reply = js.attempt("$JS.API.STREAM.PURGE.S", timeout=seconds(10))
		equal((reply and code(reply.json), js.state()["messages"]), (10008, 3))


@case(natsd_only=True)
def a_get_sees_what_its_leader_has_proposed(c):
	c.js.stream()
	js = c.connect(c.leader())
	replies = js.listen()
	for seq, body in enumerate(('{"last_by_subj":"s.a"}', '{"seq":2}', '{"last_by_subj":"s.*"}'), 1):
		js.send(f"PUB s.a 0\r\n\r\nPUB $JS.API.STREAM.MSG.GET.S {replies.subject} {len(body)}\r\n{body}\r\n")
		equal(js.checked(replies.next().json)["message"]["seq"], seq)


def without_limited(node):
	return re.sub(r", jetstream: \{max_file: .*?\}", "", node.text)


@case(natsd_only=True)
def only_a_majority_refuses_a_stream(c):
	js, (leader, second, late) = c.admin("LIMITED"), c.servers
	c.elect(leader, META)
	reload(late, without_limited(late))
	results = c.watch("$SYS.JSC.STREAM.ASSIGNMENT.RESULT", "SYS", on=leader)
	js.stream()
	js.fill(5)
	results.next()
	reload(second, without_limited(second))
	equal(code(js.try_stream("T")), 10035)
	becomes(lambda: js.api("STREAM.NAMES")["streams"], ["S"])
	for node in second, late:
		reload(node, node.text)
	if LONG:
		c.recover()  # the late server is healthy once it has its copy
	eventually(lambda: js.group().get("leader"), "a leader")  # until then any copy answers, however far behind
	equal(js.state()["messages"], 5)
	js.api("STREAM.DELETE.S")


@case(natsd_only=True)
def a_member_under_another_name_keeps_its_streams(c):
	node = c.servers[2]
	c.js.stream(num_replicas=1, placement={"tags": [node.name]})
	c.js.fill(3)
	node.finish()
	node.configure(node.text.replace("server_name: n2", "server_name: other"))
	refuses_to_start(node, 'the store belongs to the cluster member "n2"')
	node.configure(node.text)
	c.recover()
	equal(c.js.state()["messages"], 3)


@test(server=False, natsd_only=True)
def a_store_without_a_name_keeps_its_copies():
	def start_as(name):
		node.finish()
		(node.data / "natsd/server").unlink(missing_ok=name == "n2")
		node.configure(node.text.replace("server_name: n2", f"server_name: {name}"))
		node.start()
	with Cluster() as c:
		node = c.servers[2]
		c.elect(c.servers[0], META)
		c.js.stream(num_replicas=1, placement={"tags": [node.name]})
		c.js.consumer()
		c.js.fill(3)
		c.js.ack(c.js.fetch()[0])
		c.js.stream("R")
		c.js.fill(3, "r.a")
		c.agreed_state("R")
		start_as("other")
		becomes(lambda: "its store belongs to a member with another server_name" in node.health(), True, 30)
		equal(c.group(META)["cluster_size"], 3)
		true(not (node.data / "natsd/server").exists(), "the store has got the wrong name")
		start_as("n2")
		becomes(lambda: (node.data / "natsd/server").exists(), True, 30)
		equal(seqs(c.js.fetch(2)), [2, 3])
		equal(c.agreed_state("R")["messages"], 3)


@case(natsd_only=True)
def a_get_of_last_messages_mixes_no_states_through_a_restart(c):
	js, (leader, follower, _), keys, gets = c.js, c.servers, 500, 40
	js.stream(max_msgs_per_subject=1, allow_direct=True)
	c.elect(leader)
	js.fill(keys, "s.{}", size=2000)
	c.agreed_state()
	reader = c.connect(follower)
	for restart, endings in (follower.restart_role, {"204", "503"}), (follower.kill_role, {"204", "500", "503"}):
		inboxes = [reader.listen() for _ in range(gets)]
		for inbox in inboxes:
			reader.post("$JS.API.DIRECT.GET.S", {"multi_last": ["s.*"]}, reply=inbox.subject)
		reader.receive()
		js.store("s.1" if "500" in endings else "s.0")
		restart("js")
		for inbox in inboxes:
			found = []
			while not (m := inbox.next()).status:
				found.append(m.headers["Nats-Subject"])
			true(m.status[:3] in endings, m.status)  # 503: a follower that lags gives way
			if m.status == "204 EOB":
				equal((len(found), len(set(found))), (keys, keys))


@case(natsd_only=True)
def a_dead_member_keeps_its_name_through_a_restart(c):
	leader, _, dead = c.servers
	c.js.stream()
	c.elect(leader, META, "S")
	c.hosts()
	dead.crash()
	leader.restart_role("js")
	equal([peer["name"] for peer in c.js.group()["replicas"]], ["n1", "n2"])


@test(server=False, natsd_only=True)
def the_data_path_needs_no_meta_leader():
	with Cluster(size=4) as c:
		js, config = c.js, {"num_replicas": 2, "placement": {"tags": ["zone:0"]}}
		js.stream(retention="interest", **config)
		js.consumer()
		js.stream("T", **config)
		js.consumer("C", "T", num_replicas=1)
		js.store("s.a", "s.a", "t.a")
		c.elect(c.servers[1], META)
		host = c.leader("T.C")
		for node in c.servers[2], c.servers[1]:
			node.crash()
		host.finish()
		c.start(host)
		becomes(lambda: [node.meta().get("leader") for node in c.others()], [None, None])
		js = c.connect(host)
		js.request(js.fetch()[0].reply, "+ACK")
		becomes(lambda: js.state()["first_seq"], 2, what="the removal")
		equal((js.state()["messages"], seqs(js.fetch(stream="T"))), (1, [1]))


shared.main()
