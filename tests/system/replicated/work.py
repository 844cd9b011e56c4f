#!/usr/bin/env python3
"""Work that grows with the assignments or with a consumer's deliveries runs in slices.  A build with kill points
aborts on a long turn, and has such small slices that these sizes span many."""

import contextlib
import itertools

from harness import equal, seconds, true, wait_until
from harness.cluster import META, PATIENCE, Shared, eventually, frozen
from harness.jetstream import SECOND, becomes, code, has
from harness.operate import reload
from harness.web import page, raftz

shared = Shared(jetstream="meta_compact: 8192")
case = shared.case


def make_consumers(js, count, stream="S", **config):
	names = sorted(f"C{n}" for n in range(count))
	replies = js.listen()
	for name in names:
		js.post(f"$JS.API.CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {"durable_name": name, **config}},
		        reply=replies.subject)
	equal([m.text for m in replies.take(count) if "error" in m.json], [])
	return names


def consumers_on(node):
	return page(node, "jsz")["consumers"]


def meta_log(node):
	return raftz(node)["SYS"][META]["wal"]


def take_meta_snapshot(c, node):
	"""Updates of the consumer S.C1 fill the log."""
	end, numbers = max(meta_log(n)["last_seq"] for n in c.others()), itertools.count()
	reload(node, node.text.replace("meta_compact: 8192", "meta_compact: 1"))
	eventually(lambda: c.js.consumer("C1", description=str(next(numbers))) and meta_log(node)["first_seq"] > end, "a snapshot")
	reload(node, node.text)


@case(natsd_only=True)
def a_snapshot_removes_and_replaces_streams_with_many_consumers(c):
	absent = c.servers[2]
	c.elect(c.servers[0], META)
	for name in "RST":
		c.js.stream(name, num_replicas=1, placement={"tags": [absent.name]})
		make_consumers(c.js, 300, name)
	absent.finish()
	for name in "RS":
		c.js.attempt("$JS.API.STREAM.DELETE." + name, timeout=0)
	becomes(lambda: c.js.api("STREAM.NAMES")["streams"], ["T"], what="the removals")
	c.js.stream("S", num_replicas=1, placement={"tags": ["n0"]})
	c.js.consumer("C1")
	for node in c.others():
		take_meta_snapshot(c, node)
	c.recover()
	c.elect(absent, META)
	has(c.js.api("INFO"), streams=2, consumers=301)
	has(c.js.api("CONSUMER.NAMES.S"), consumers=["C1"])
	absent.restart_role("js")
	becomes(lambda: len(c.js.ask("CONSUMER.NAMES.T").get("consumers", [])), 300,
	        what="the assignments of its own snapshot")


@case(natsd_only=True)
def requests_behind_a_removal_in_flight_see_none_of_its_consumers(c):
	config = {"name": "S", "subjects": ["s.>"], "retention": "workqueue", "max_consumers": 60}
	js = c.connect(c.leader(META))
	js.api("STREAM.CREATE.S", config)
	for n in range(60):
		js.consumer(f"C{n}", filter_subject=f"s.{n}")
	js.post("$JS.API.STREAM.DELETE.S", "", reply=js.listen().subject)
	js.post("$JS.API.STREAM.CREATE.S", config, reply=js.listen().subject)
	js.consumer("C7")
	has(js.api("CONSUMER.NAMES.S"), consumers=["C7"])
	has(js.api("INFO"), streams=1, consumers=1)


@case(natsd_only=True)
def many_consumers_follow_their_stream_and_a_restart_of_natsd_raft(c):
	count = 150
	c.js.stream(num_replicas=1)
	make_consumers(c.js, count)
	c.js.stream(verb="UPDATE")
	host, *_ = c.hosts()
	becomes(lambda: [consumers_on(node) for node in c.servers], [count] * 3, what="all replicas")
	host.restart_role("raft")
	c.recover()
	c.elect(host, "S.C99")
	c.js.store("s.a")
	c.js.fetch(1, "C99")


@case(natsd_only=True)
def a_long_sweep_of_a_replicated_stream_lets_publishes_pass(c):
	"""The sweep has begun when the first message is gone, and has not ended while the last one is there."""
	js, backlog = c.js, 200000
	js.stream(retention="interest")
	for n in range(2):
		js.consumer(f"HOLDS{n}", filter_subject=f"s.{n}")
	js.consumer("GONE")
	js.store("s.first")
	for _ in range(backlog // 10000):
		js.send("PUB s.0 0\r\n\r\nPUB s.1 0\r\n\r\n" * 4999)
		js.store("s.0", "s.1")
	js.store("s.last")
	make_consumers(js, 120, deliver_policy="new", filter_subjects=["s.0", "s.1"])
	js.post("$JS.API.CONSUMER.DELETE.S.GONE", reply=js.listen().subject)
	becomes(lambda: js.get("S", 1), None, PATIENCE, every=0.001, what="the first message")
	js.store("s.0", headers={"Nats-Expected-Last-Subject-Sequence-Subject": "s.last",
	                         "Nats-Expected-Last-Subject-Sequence": str(backlog + 2)})
	becomes(lambda: js.get("S", backlog + 2), None, PATIENCE, what="the last message")
	equal(js.state()["messages"], backlog + 1)


@case(natsd_only=True)
def a_sweep_asks_more_consumers_about_a_message_than_fit_a_slice(c):
	js = c.js
	js.stream(retention="interest")
	js.consumer("C77x", filter_subject="s.*.kept")
	js.consumer("GONE")
	js.store(*(f"s.{n}.{'kept' if n % 3 == 0 else 'other'}" for n in range(90)))
	make_consumers(js, 200, deliver_policy="new")
	js.api("CONSUMER.DELETE.S.GONE")
	js.reaches("S", 30)
	equal(list(c.agreed_messages()), list(range(1, 91, 3)))


@case(natsd_only=True)
def a_consumer_with_many_open_deliveries_gains_a_log_while_messages_go(c):
	count, config = 18000, {"max_ack_pending": -1, "ack_wait": 3600 * SECOND}
	c.js.stream()
	c.js.consumer(**config, num_replicas=1)
	host = c.leader("S.C")
	c.elect(c.others(host)[0], "S")
	for first in range(0, count, 3000):
		c.js.fill(3000, first=first)
	c.js.pub(c.js.fetch(count)[-1].reply, "-NAK")
	c.js.fetch(1)
	js, deleted = c.connect(c.leader()), itertools.count(1)
	js.post("$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {
		"durable_name": "C", "ack_policy": "explicit", "num_replicas": 3, **config}}, reply=js.listen().subject)

	def has_scaled():
		for seq in itertools.islice(deleted, 20):
			js.api("STREAM.MSG.DELETE.S", {"seq": seq + 1, "no_erase": True})
		return "replicas" in js.group("S.C")
	wait_until(has_scaled, "the log", PATIENCE, every=0)
	state = {"delivered": count, "pending": count - (next(deleted) - 1)}
	becomes(lambda: c.agreed_state("S.C"), state, PATIENCE)
	follower = c.hosts("S.C")[1]
	follower.restart_role("js")
	c.elect(follower, "S.C")
	equal(c.agreed_state("S.C"), state)
	has(c.js.api("CONSUMER.INFO.S.C"), num_redelivered=1)


PATIENT = {"max_ack_pending": -1, "ack_wait": 3600 * SECOND}


@case(natsd_only=True)
def many_open_deliveries_reach_a_backup_in_pieces_and_stay_out_of_the_meta_log(c):
	count, consumers = 4000, {"C": 3, "D": 1, "M": 3}
	c.js.stream()
	c.js.fill(count)
	for name, replicas in consumers.items():
		c.js.consumer(name, **PATIENT, num_replicas=replicas, mem_storage=name == "M")
		deliveries = c.js.fetch(count, name)
		c.js.ack(deliveries[1])
		c.js.ack(deliveries[-1], "-NAK")
		c.js.fetch(1, name)
	c.elect(host := c.leader("S.D"), "S.C")
	c.elect(c.others(host)[0], "S")
	replies = c.watch("$JSC.R.>", "SYS")
	backup = c.js.backup()
	eventually(lambda: (m := replies.js.poll(replies, 1)) and m.headers.get("Natsd-Piece-Last") == "1", "pieces")
	c.js.api("STREAM.DELETE.S")
	assignments = c.watch("$SYS.JSC.CONSUMER.ASSIGNMENT.*", "SYS")
	c.js.checked(c.js.restore(*backup))
	true(len(copies := [node for node in c.servers if node.copy_of("S.C")]) > 1, f"the reply waits for more than {copies}")
	offered = set()
	while len(offered) < len(consumers):
		if (m := assignments.next()).subject.endswith(("ADOPT", "CREATE")):
			true(m.subject.endswith("ADOPT"), "no state goes to the meta leader")
			offered.add(m.json["consumer"])
	eventually(lambda: c.js.api("CONSUMER.NAMES.S")["consumers"] == list(consumers), "the assignments")
	c.change_leader("S.C")
	for name, replicas in consumers.items():
		c.hosts("S." + name, replicas)[0].restart_role("js")
		c.recover()
		equal(c.agreed_state("S." + name, replicas), {"delivered": count, "pending": count - 1})
		has(c.js.api("CONSUMER.INFO.S." + name), num_redelivered=1, num_pending=0)


@case(natsd_only=True)
def a_restored_interest_stream_has_its_consumers_at_the_time_of_the_reply(c):
	c.js.stream(retention="interest")
	c.js.consumer()
	c.js.fill(50)
	backup = c.js.backup()
	c.js.api("STREAM.DELETE.S")
	c.js.checked(c.js.restore(*backup))
	equal(c.js.api("CONSUMER.NAMES.S")["consumers"], ["C"])
	has(c.agreed_state(), messages=50)


def upload_anew(c, backup):
	"""The subject for the end of the restore, and the server that receives it."""
	c.js.ask("STREAM.DELETE.S")
	for node in c.servers:
		becomes(node.copy_of, None)
	end = c.js.upload(*backup)
	return end, eventually(lambda: len(rest := [n for n in c.servers if not n.copy_of()]) == 1 and rest[0], "two empty replicas")


@case(natsd_only=True)
def a_restored_interest_stream_gets_no_leader_that_lacks_its_consumers(c):
	c.js.stream(retention="interest")
	c.js.consumer()
	c.js.fill(50)
	backup = c.js.backup()
	for meta in itertools.cycle(c.servers):
		c.elect(meta, META)
		end, host = upload_anew(c, backup)
		if host is not meta:
			break
	other, = c.others(host, meta)
	js = c.connect(host)
	reply = js.listen()
	with frozen(meta, "js"):  # no consumer is assigned meanwhile
		js.pub(end, b"", reply.subject)
		for _ in range(5):
			js.poll(js.replies, 0.2)
			if other.copy_of()["messages"] > 0:
				js.attempt("$JS.API.STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": other.name}})
	js.checked(eventually(lambda: js.poll(reply, 1), "the end of the restore").json)
	has(c.agreed_state(), messages=50)
	c.elect(other)
	c.js.ack(c.js.fetch(1)[0])
	becomes(lambda: c.agreed_state()["messages"], 49)


@case(natsd_only=True, long=True)
def a_restore_fails_after_a_minute_if_a_large_consumer_gets_no_replicas(c):
	count = 3000
	c.js.stream()
	c.js.consumer(**PATIENT)
	c.js.fill(count)
	c.js.fetch(count)
	state = {"delivered": count, "pending": count}
	becomes(lambda: c.agreed_state("S.C"), state, PATIENCE)
	end, host = upload_anew(c, c.js.backup())
	for node in c.others(host):
		node.finish()
	reply = c.connect(host).attempt(end, timeout=60 + seconds(PATIENCE))
	true(reply is not None, "a reply to the end of the restore")
	equal(code(reply.json), 10062)
	true('its consumer "C" is not replicated yet' in reply.json["error"]["description"], reply.text)
	c.recover()
	has(c.agreed_state(), messages=count)
	equal(c.agreed_state("S.C"), state)


@case(natsd_only=True)
def a_backup_lists_many_consumers_while_one_is_deleted(c):
	c.js.stream(num_replicas=1)
	names = make_consumers(c.js, 600)
	js = c.connect(c.leader())
	js.post("$JS.API.CONSUMER.DELETE.S." + names[0], "", reply=js.listen().subject)
	backup = js.backup()
	js.api("STREAM.DELETE.S")
	js.checked(js.restore(*backup))
	becomes(lambda: (js.api("CONSUMER.NAMES.S")["consumers"] or [])[-599:], names[1:], what="the others")


@case(natsd_only=True)
def many_open_deliveries_outlive_the_logs_of_all_members(c):
	count = 18000
	c.js.stream()
	c.js.consumer(**PATIENT, mem_storage=True)
	for first in range(0, count, 3000):
		c.js.fill(3000, first=first)
	c.js.ack(c.js.fetch(count)[1])
	state = {"delivered": count, "pending": count - 1}
	becomes(lambda: c.agreed_state("S.C"), state, PATIENCE)
	with contextlib.ExitStack() as stack:
		for node in c.servers:  # or a new natsd-raft would get the log from one that still runs
			stack.enter_context(frozen(node, "raft"))
		for node in c.servers:
			node.kill_role("raft")
	c.recover()
	c.change_leader("S.C")
	equal(c.agreed_state("S.C"), state)


shared.main()
