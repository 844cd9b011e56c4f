#!/usr/bin/env python3
"""What clients see of a healthy cluster of three servers."""

import json
import struct
import time

from harness import equal, true, wait_until
from harness.cluster import META, Shared, eventually, frozen, next_item
from harness.jetstream import MS, SECOND, STORAGES, becomes, code, from_now, has, in_batch, schedule, seqs
from harness.web import page

shared = Shared()
case = shared.case


def all_replies(js, subject, headers=None):
	inbox = js.listen()
	js.post(subject, "", headers, inbox.subject)
	return [m.json for m in (inbox.next(), *iter(lambda: js.poll(inbox, 0.1), None))]


def holds(c, messages, stream="S"):
	for node in c.servers:
		becomes(lambda node=node: (node.copy_of(stream) or {}).get("messages"), messages)


# ---- the API ----


@case()
def any_server_takes_requests_and_one_answers(c):
	for js in map(c.connect, c.servers):
		equal([code(r) for r in all_replies(js, "$JS.API.STREAM.INFO.S")], [10059])
		created = js.stream()["created"]
		has(js.stream(), created=created)
		equal(code(js.try_stream(max_msgs=1)), 10058)
		equal(code(js.try_stream("T", subjects=["s.x"])), 10065)
		has(js.stream(verb="UPDATE", max_msgs=1)["config"], max_msgs=1)
		equal(code(js.ask("CONSUMER.INFO.S.C")), 10014)
		c.hosts()
		equal([code(r) for r in all_replies(js, "$JS.API.STREAM.INFO.S", {"Nats-Required-Api-Level": 6})], [10185])
		js.api("STREAM.DELETE.S")
		for node in c.servers:
			becomes(node.copy_of, None)


@case()
def requests_in_flight_are_checked_against_each_other(c):
	inbox = c.js.listen()
	for name in "ABCD":
		c.js.post(f"$JS.API.STREAM.CREATE.{name}", {"name": name, "subjects": ["x"]}, reply=inbox.subject)
	equal(sorted(code(m.json) or 0 for m in inbox.take(4)), [0, 10065, 10065, 10065])


@case()
def lists_and_monitoring(c):
	js = c.js
	js.stream()
	for node in c.servers:
		js.stream(node.name, num_replicas=1, placement={"tags": [node.name]})
		js.consumer(node.name, num_replicas=1)
	js.fill(2, "n1.a")
	has(js.api("STREAM.NAMES", {"offset": 1}), streams=["n0", "n1", "n2"], total=4)
	has(js.api("STREAM.NAMES", {"subject": "n1.x"}), streams=["n1"])
	equal([(s["config"]["name"], s["state"]["messages"], s["state"]["consumer_count"])
	       for s in js.api("STREAM.LIST")["streams"]], [("S", 0, 3), ("n0", 0, 0), ("n1", 2, 0), ("n2", 0, 0)])
	has(js.api("CONSUMER.NAMES.S"), consumers=["n0", "n1", "n2"])
	equal([x["name"] for x in js.api("CONSUMER.LIST.S")["consumers"]], ["n0", "n1", "n2"])
	has(js.api("INFO"), streams=4, consumers=3)
	for node in c.servers:
		has(node.meta(), cluster_size=3, quorum_needed=2)
		event = c.system.request(f"$SYS.REQ.SERVER.{node.id}.STATSZ").json
		has(event["server"], flags=7 if node.peer else 7 | 31 << 32)
		has(event["server"]["feature_flags"], js_raft_delete_range=True)
		becomes(lambda node=node: page(node, "jsz")["ha_assets"], 2)
	states = c.system.listen()
	c.system.post("$JSC.SI.A.S", {"state": True}, reply=states.subject)
	equal(len({m.json["peer"] for m in states.take(3)}), 3)


@case()
def lists_at_their_edges(c):
	js = c.js
	js.stream(num_replicas=1)
	js.stream("M", num_replicas=1, mirror={"name": "S"})
	js.consumer()
	for subject, names in (">", ["M", "S"]), ("*", ["M"]), ("M", ["M"]), ("*.*", ["S"]), ("S", None):
		has(js.api("STREAM.NAMES", {"subject": subject}), streams=names)
	has(js.api("STREAM.NAMES", {"offset": 9}), streams=[], total=2, offset=2)
	has(js.api("STREAM.LIST", {"offset": 9}), streams=[], total=0, offset=2)
	has(js.api("CONSUMER.NAMES.S", {"offset": 9}), consumers=[], total=1, offset=1)
	has(js.api("CONSUMER.LIST.S", {"offset": 9}), consumers=[], total=0, offset=1)
	has(js.api("CONSUMER.LIST.X"), consumers=[], total=0, offset=0, limit=256)
	equal(code(js.ask("CONSUMER.NAMES.X")), 10059)


@case()
def account_limits_hold_for_the_cluster(c):
	js = c.connect(user="LIMITED")
	equal(code(js.try_stream(max_bytes=40000)), 10047)
	js.stream(max_bytes=30000)
	js.stream("T", num_replicas=1)
	equal(code(js.try_stream("U")), 10027)
	js.consumer()
	equal(code(js.try_consumer("D")), 10026)
	js.store("s.a", body="x" * 25000)
	becomes(lambda: js.api("INFO")["storage"], 3 * js.state()["bytes"])
	becomes(lambda: code(js.publish("t.a", "x" * 30000)), 10002)
	true(js.state("T")["messages"] < 3, "the other servers' bytes count")


@case(natsd_only=True)
def request_ids_are_kept_per_account(c):
	js, other = c.js, c.admin("LIMITED")
	js.stream()
	for session, names in (js, ["S"]), (other, None):
		has(session.request("$JS.API.STREAM.NAMES", "", {"Nats-Request-Id": 1}).json, streams=names)


@case(natsd_only=True)
def extreme_requests_stop_no_replica(c):
	js = c.js
	js.stream(allow_msg_ttl=True, subject_delete_marker_ttl=600 * SECOND)
	js.consumer(ack_policy="all")
	js.store("s.a")
	js.fetch()
	js.post(f"$JS.ACK.S.C.1.1.{2**64 - 600}.1.0", "+ACK")
	longest = {"Nats-TTL": 1, "X": "x" * (65535 - 30)}  # the server lengthens the TTL
	equal(code(js.publish("s.a", "", longest)), 10097)
	js.store("s.a")
	js.ack(js.fetch()[0])
	equal(c.agreed_state("S.C"), {"delivered": 2, "pending": 0})


@case()
def elections_are_announced(c):
	c.js.stream()
	c.js.consumer()
	for asset, kind in ("S", "STREAM"), ("S.C", "CONSUMER"):
		successor = c.hosts(asset)[1]
		events = c.watch(f"$JS.EVENT.ADVISORY.{kind}.LEADER_ELECTED.{asset}")
		c.elect(successor, asset)
		has(events.next().json, leader=successor.name, stream="S")
	events = c.watch("$JS.EVENT.ADVISORY.DOMAIN.LEADER_ELECTED", "SYS")
	c.change_leader(META)
	has(events.next().json, leader=c.group(META)["peer"], cluster="c")
	equal(c.js.attempt("$JS.API.META.LEADER.STEPDOWN", timeout=0.2), None)
	for name, reason in ("x", "not known"), (c.leader(META).name, "is already leader"):
		has(c.system.ask("META.LEADER.STEPDOWN", {"placement": {"preferred": name}})["error"],
		    err_code=10005, description=f'preferred server "{name}" {reason}')


@case()
def unsupported_assignments_are_kept_offline(c):
	log = c.watch("$NRG.AE._meta_", "SYS")
	c.js.stream()
	c.js.consumer()
	stream, consumer = json.loads(next_item(log, 0)), json.loads(next_item(log, 1))
	equal(list(stream), ["client", "created", "stream", "group", "sync", "subject", "reply"])

	def assign(op, assignment, name):
		group = assignment["group"] | {"name": "X-R3F-" + name}
		c.system.request("$NRG.P._meta_", bytes([op]) + json.dumps(assignment | {"group": group, "reply": ""}).encode())

	for name, setting, reason in (("K", {"colour": 1}, 'config error: unknown field "colour"'),
	                              ("L", {"metadata": {"_nats.req.level": "9"}}, "required API level: 9")):
		assign(0, stream | {"stream": stream["stream"] | {"name": name, "subjects": [name]} | setting}, name)
		becomes(lambda name=name: code(c.js.ask("STREAM.INFO." + name)), 10194)
		equal([code(r) for r in (c.js.try_stream(name), c.js.try_stream(name, "UPDATE"), c.js.try_consumer("C", name),
		                         c.js.ask("STREAM.CANCEL_MOVE." + name))], [10194] * 4)
		true(reason in (text := c.js.api("STREAM.LIST")["offline"][name]), text)
		c.js.api("STREAM.DELETE." + name)
	c.js.store("s.a")
	assign(1, consumer | {"name": "D", "consumer": {"durable_name": "D", "ack_policy": "x"}}, "D")
	error = eventually(lambda: code(r := c.js.ask("CONSUMER.INFO.S.D")) == 10195 and r["error"], "an offline consumer")
	true('invalid value "x" for field "ack_policy"' in error["description"], str(error))


@case()
def messages_expire_on_a_new_replica_of_an_old_stream(c):
	log = c.watch("$NRG.AE._meta_", "SYS")
	c.js.stream(max_age=2 * 10**8)
	old = json.loads(next_item(log, 0)) | {"created": "2020-01-01T00:00:00Z", "reply": ""}
	old["stream"] |= {"name": "OLD", "subjects": ["old"]}
	old["group"]["name"] += "old"
	c.system.request("$NRG.P._meta_", b"\0" + json.dumps(old).encode())
	c.hosts("OLD")
	c.js.store("old")
	becomes(lambda: c.js.state("OLD")["messages"], 0)


@case()
def an_unknown_operation_stops_only_its_asset(c):
	for name in "ST":
		c.js.stream(name)
	c.js.consumer()
	for asset, kind in ("S.C", "consumer"), ("S", "stream"):
		leader = c.hosts(asset)[0]
		c.js.store("s.a")
		c.system.request("$NRG.P." + c.group(asset)["raft_group"], bytes([99]))
		text = f"{kind} write error: unknown {kind} entry op type: 99"
		becomes(lambda leader=leader, text=text: leader.health()[-len(text):], text)
		c.js.store("t.a")
	c.js.post("$JS.API.STREAM.DELETE.S", reply="unused")


# ---- streams ----


@case()
def conditional_publishes_and_duplicates(c):
	js = c.js
	for storage in STORAGES:
		js.stream(storage=storage, max_msg_size=200)
		js.store("s.a", body="1", headers={"Nats-Msg-Id": "one"})
		c.change_leader()
		has(js.publish("s.a", "", {"Nats-Msg-Id": "one"}), seq=1, duplicate=True)
		for header, value, error in ("Last-Sequence", 5, 10071), ("Last-Subject-Sequence", 0, 10071), ("Stream", "T", 10060):
			equal(code(js.publish("s.a", "", {"Nats-Expected-" + header: value})), error)
		equal(code(js.publish("s.a", "x" * 201)), 10054)
		acks = js.listen()
		for _ in range(5):
			js.post("s.a", "2", {"Nats-Expected-Last-Subject-Sequence": 1}, acks.subject)
		equal(sorted(m.json["seq"] for m in acks.take(5)), [0, 0, 0, 0, 2])
		equal(c.agreed_messages(), {1: "1", 2: "2"})
		js.api("STREAM.DELETE.S")


def publish_at_once(js, headers):
	"""The replies to ten equal publishes in one write, of which the first is still in flight when the others are checked."""
	acks, header = js.listen(), "NATS/1.0\r\n" + "".join(f"{name}: {value}\r\n" for name, value in headers.items()) + "\r\n"
	js.send(f"HPUB s.a {acks.subject} {len(header)} {len(header)}\r\n{header}\r\n" * 10)
	return [m.json for m in acks.take(10)]


@case(natsd_only=True)
def a_duplicate_of_a_message_in_flight_is_not_stored(c):
	c.js.stream()
	js = c.connect(c.leader())
	for seq in range(1, 4):
		replies = publish_at_once(js, {"Nats-Msg-Id": seq})
		equal(sorted((r["seq"], r.get("duplicate", False)) for r in replies), [(seq, False)] + [(seq, True)] * 9)
	has(c.agreed_state(), messages=3, last_seq=3)


@case(natsd_only=True)
def an_expectation_sees_a_message_in_flight(c):
	c.js.stream()
	js = c.connect(c.leader())
	for last in range(3):
		replies = publish_at_once(js, {"Nats-Expected-Last-Subject-Sequence": last})
		equal(sorted(r["seq"] for r in replies), [0] * 9 + [last + 1])
	has(c.agreed_state(), messages=3, last_seq=3)


@case(natsd_only=True)
def a_wrong_expected_id_proposes_nothing(c):
	c.js.stream()
	c.js.store("s.a", body="1", headers={"Nats-Msg-Id": "one"})
	c.change_leader()
	equal(code(c.js.publish("s.a", "", {"Nats-Expected-Last-Msg-Id": "x"})), 10070)
	c.js.store("s.a", body="2", headers={"Nats-Expected-Last-Msg-Id": "one"})
	equal(c.agreed_messages(), {1: "1", 2: "2"})


@case()
def a_duplicate_with_a_stale_sequence_is_a_duplicate(c):
	c.js.stream()
	headers = {"Nats-Msg-Id": "one", "Nats-Expected-Last-Subject-Sequence": 0}
	c.js.store("s.a", headers=headers)
	has(c.js.publish("s.a", "", headers), seq=1, duplicate=True)


@case()
def batches_and_counters(c):
	js = c.js
	js.stream(allow_atomic=True, allow_msg_counter=True)
	for batch, last, outcome in ("bad", "x", {"seq": 0}), ("good", "+3", {"seq": 2, "count": 2}):
		js.request("s.a", "", in_batch(batch, 1) | {"Nats-Incr": "+2"})
		has(js.publish("s.a", "", in_batch(batch, 2, "1") | {"Nats-Incr": last}), **outcome)
	js.request("s.a", "", in_batch("open", 1) | {"Nats-Incr": "+100"})
	c.change_leader()
	equal(code(js.publish("s.a", "", in_batch("open", 2, "1") | {"Nats-Incr": "+100"})), 10176)
	acks = js.listen()
	for _ in range(3):
		js.post("s.a", "", {"Nats-Incr": "+1"}, acks.subject)
	equal([m.json["val"] for m in acks.take(3)], ["6", "7", "8"])
	equal([json.loads(text)["val"] for text in c.agreed_messages().values()], list("25678"))


def behind_long_batch(js, subject, headers=None):
	"""The reply to a publish that follows a batch of 500 messages at once.  Only the first of them has its subject."""
	acks = js.listen()
	for seq in range(1, 500):
		js.post(subject if seq == 1 else "s.rest", "x" * 4000, in_batch("b", seq))
	js.post("s.rest", "", in_batch("b", 500, "1"), acks.subject)
	reply = js.publish(subject, "", headers)
	has(acks.next().json, count=500)
	return reply


@case()
def an_expectation_sees_a_batch_in_flight(c):
	c.js.stream(allow_atomic=True)
	for subject in "s.a", "s.b":  # The leader tracks subjects in flight only after a request has needed that.
		equal(code(behind_long_batch(c.js, subject, {"Nats-Expected-Last-Subject-Sequence": 0})), 10071)


@case()
def a_limit_sees_a_batch_in_flight(c):
	c.js.stream(allow_atomic=True, max_msgs=500, discard="new")
	equal(code(behind_long_batch(c.js, "s.other")), 10077)
	has(c.js.state(), first_seq=1, last_seq=500)


@case()
def a_batch_without_its_end_uses_no_sequence(c):
	c.js.stream(allow_atomic=True)
	c.js.store("s.a", body="1")
	message = struct.pack("<BQqH3sHHIB", 4, 1, 1, 3, b"s.a", 0, 0, 0, 0)
	c.system.request("$NRG.P." + c.group("S")["raft_group"], b"\x10\x01\x00b\x01" + message)
	c.change_leader()
	c.js.store("s.a", body="2")
	equal(c.agreed_messages(), {1: "1", 2: "2"})


@case()
def removals_reach_all_replicas(c):
	js = c.js
	js.stream(allow_rollup_hdrs=True, allow_msg_ttl=True, max_msgs_per_subject=3)
	js.store("s.ttl", headers={"Nats-TTL": "1s"})
	js.store(*["s.a"] * 4, "s.b", "s.b", "s.c", "s.c", "s.d")
	js.store("s.b", body="x" * 300000, headers={"Nats-Rollup": "sub"})
	has(js.api("STREAM.PURGE.S", {"filter": "s.c", "keep": 1}), purged=1)
	js.remove(4)
	js.api("STREAM.MSG.DELETE.S", {"seq": 10})
	holds(c, 4)
	equal(list(c.agreed_messages()), [3, 5, 9, 11])
	js.stream(verb="UPDATE", allow_msg_ttl=True, max_age=100 * MS)
	holds(c, 0)


@case()
def a_roll_up_of_a_wildcard_token_replaces_only_its_own_subject(c):
	c.js.stream(allow_rollup_hdrs=True)
	c.js.store("s.a", "s.*")
	becomes(lambda: code(c.js.publish("s.*", "", {"Nats-Rollup": "sub"})), None)  # once its leader knows the other servers
	holds(c, 2)
	equal(list(c.agreed_messages()), [1, 3])


@case()
def a_purge_of_keys_takes_wildcards_on_all_replicas(c):
	c.js.stream(allow_rollup_hdrs=True)
	c.js.store("s.a.1", "s.b", "s.a.2")
	c.js.store("s.a.*", headers={"KV-Operation": "PURGE", "Nats-Rollup": "sub"})
	holds(c, 2)
	equal(list(c.agreed_messages()), [2, 4])


@case()
def an_expected_sequence_sees_a_purge_of_keys_in_flight(c):
	c.js.stream(allow_rollup_hdrs=True)
	c.js.store("s.a.1", headers={"Nats-Expected-Last-Subject-Sequence": 0})
	acks = c.js.listen()
	for _ in range(20):
		c.js.post("s.a.*", "", {"KV-Operation": "PURGE", "Nats-Rollup": "sub"}, acks.subject)
		c.js.post("s.a.1", "", {"Nats-Expected-Last-Subject-Sequence": 0}, acks.subject)
		equal([code(m.json) for m in acks.take(2)], [None, None])


@case()
def large_deliveries_that_waited_for_a_commit_leave_in_slices(c):
	"""A build with kill points aborts otherwise."""
	c.js.stream()
	c.js.fill(100, size=110000)
	c.js.consumer(ack_policy="none")
	c.agreed_state()
	leader, *followers = c.hosts("S.C")
	js = c.connect(leader)
	with frozen(followers[0], "raft"), frozen(followers[1], "raft"):
		inbox = js.pull(100)
		wait_until(lambda: leader.copy_of("S.C")["delivered"] >= 64, "the deliveries")
	equal(len(inbox.take(100)), 100)
	c.recover()


@case()
def a_full_stream_refuses_pipelined_messages(c):
	c.js.stream(max_msgs=3, discard="new", retention="workqueue")
	c.js.store("s.a")
	acks = c.js.listen()
	c.js.send(f"PUB s.a {acks.subject} 0\r\n\r\n" * 5)
	equal(sorted(m.json["seq"] for m in acks.take(5)), [0, 0, 0, 2, 3])
	has(c.agreed_state(), messages=3, last_seq=3)


@case()
def transforms_republishing_and_direct_gets(c):
	copies = c.watch("copy.>")
	c.js.stream(allow_direct=True, subject_transform={"src": "s.>", "dest": "s.t.>"},
	            republish={"src": "s.>", "dest": "copy.>"})
	c.js.fill(3)
	equal([(m.subject, m.text) for m in copies.take(3) + copies.rest()], [("copy.t.a", n) for n in "012"])
	c.agreed_messages()
	for js in map(c.connect, c.servers):
		equal(js.request("$JS.API.DIRECT.GET.S.s.t.a").text, "2")


@case()
def mirrors_and_sources_continue_under_a_new_leader(c):
	js = c.js
	js.stream()
	js.fill(6)
	js.remove(1, 3, 4)
	js.stream("M", mirror={"name": "S"})
	js.stream("T", sources=[{"name": "S"}])
	for name in "MT":
		js.reaches(name, 3)
		c.change_leader(name)
	js.fill(1, first=6)
	for name in "MT":
		js.reaches(name, 4)
	equal(c.agreed_messages("M"), {2: "1", 5: "4", 6: "5", 7: "6"})
	equal(c.agreed_messages("T"), dict(enumerate("1456", 1)))


@case(natsd_only=True)
def the_first_ttl_ends_before_a_later_one(c):
	js = c.js
	js.stream(allow_msg_ttl=True, max_msgs_per_subject=1, subject_delete_marker_ttl=600 * SECOND)
	js.store("s.first", headers={"Nats-TTL": "1s"})
	js.store("s.second", headers={"Nats-TTL": "2s"})
	becomes(lambda: js.state()["last_seq"], 4)
	equal(js.api("STREAM.MSG.GET.S", {"seq": 3})["message"]["subject"], "s.first")


@case(natsd_only=True)
def markers_in_flight_count_against_max_bytes(c):
	"""Each marker is larger than its message, and fits by itself.  Markers expire too, so their sequences count them."""
	js, marker_bytes = c.js, 112
	config = {"max_bytes": 2000, "discard": "new", "allow_msg_ttl": True, "subject_delete_marker_ttl": 600 * SECOND}
	js.stream(**config)
	js.fill(40, "s.{}")
	time.sleep(0.1)  # all messages must be older than the new max_age
	js.stream(verb="UPDATE", max_age=SECOND // 10, duplicate_window=SECOND // 10, **config)
	becomes(lambda: js.state()["first_seq"] > 40, True)
	state = js.state()
	true(0 < (state["last_seq"] - 40) * marker_bytes <= 2000 and state["bytes"] <= 2000, f"markers within the limit: {state}")


@case()
def schedules_and_markers_fire_once_under_a_new_leader(c):
	js = c.js
	js.stream(allow_msg_schedules=True, allow_msg_ttl=True, subject_delete_marker_ttl=SECOND)
	js.store("s.ttl", headers={"Nats-TTL": "1s"})
	js.store("s.plan", body="due", headers=schedule("@at " + from_now(1)))
	c.change_leader()
	becomes(lambda: js.state()["last_seq"], 4)
	holds(c, 1)
	equal((js.texts(subject="s.out"), c.agreed_state()["last_seq"]), (["due"], 4))


@case(natsd_only=True)  # nats-server forgets the pending delivery
def a_backup_is_restored_to_all_replicas(c):
	js, chunks, archive = c.js, c.watch("chunks"), b""
	js.stream()
	js.consumer()
	js.fill(5)
	js.remove(4)
	js.ack(js.fetch(2)[0])
	c.agreed_state("S.C")
	backup = js.api("STREAM.SNAPSHOT.S", {"deliver_subject": "chunks"})
	while (chunk := eventually(lambda: chunks.js.poll(chunks, 1), "a chunk")).payload:
		archive += chunk.payload
		chunks.js.post(chunk.reply or "unused")
	request = {key: backup[key] for key in ("config", "state")}
	equal(code(js.ask("STREAM.RESTORE.S", request)), 10130)
	js.api("STREAM.DELETE.S")
	subject = js.api("STREAM.RESTORE.S", request)["deliver_subject"]
	js.request(subject, archive)
	js.store(subject)
	equal(c.agreed_messages(), {1: "0", 2: "1", 3: "2", 5: "4"})
	equal(c.agreed_state("S.C"), {"delivered": 2, "pending": 1})
	equal(seqs(js.fetch(2)), [3, 5])


@case()
def a_catch_up_sends_messages_and_ranges(c):
	c.js.stream()
	c.js.fill(4)
	c.js.remove(2, 3)
	log, inbox = c.watch("$NRG.AE._meta_", "SYS"), c.watch("$JSC.R.test", "SYS")
	c.js.stream()
	inbox.js.post(json.loads(next_item(log, 0))["sync"], {
		"peer": c.group("S")["replicas"][0]["peer"], "first_seq": 1, "last_seq": 4, "delete_ranges": True,
	}, reply=inbox.subject)
	first, gap, last, end = (eventually(lambda: inbox.js.poll(inbox, 1), "a catch-up message") for _ in range(4))
	for m, seq in (first, 1), (last, 4):
		equal(struct.unpack_from("<BQ", m.payload), (4, seq))
		true(m.reply.startswith("$JSC.R.") and m.reply.endswith(f".{len(m.payload)}"), m.reply)
	equal((gap.payload, gap.reply, end.payload), (b'\x0f{"First":2,"Num":2}\n', None, b""))


# ---- consumers ----


@case()
def a_new_leader_continues_the_deliveries(c):
	js = c.js
	js.stream()
	js.consumer(ack_wait=600 * SECOND)
	js.fill(4)
	first, second, third, _ = js.fetch(4)
	waiting = js.pull()
	js.ack(first)
	js.ack(second, "+TERM")
	c.change_leader("S.C")
	equal(waiting.next().status, "409 Leadership Change")
	js.settles(delivered=(4, 4), ack_floor=(2, 2), num_ack_pending=2)
	js.ack(third, "-NAK")
	equal([(m.seq, m.attempt, m.number) for m in js.fetch()], [(3, 2, 5)])
	c.change_leader("S.C")
	js.consumer(ack_wait=100 * MS, max_deliver=2)
	equal([(m.seq, m.attempt) for m in js.fetch()], [(4, 2)])


@case()
def a_new_leader_redelivers_what_the_old_one_delivered(c):
	"""No delivery or update on the new leader may start its timer, so the pull is its only request."""
	c.js.stream()
	c.js.consumer(ack_wait=2 * SECOND)
	c.js.fill(1)
	successor = c.hosts("S.C")[1]
	c.js.fetch()
	c.elect(successor, "S.C")
	equal([(m.seq, m.attempt) for m in c.js.fetch()], [(1, 2)])


@case()
def deleting_a_pending_message_acknowledges_no_other(c):
	js = c.js
	js.stream()
	js.consumer(ack_policy="all")
	js.fill(5)
	js.fetch(5)
	js.remove(3)
	js.settles(num_ack_pending=4)
	equal(c.agreed_state("S.C"), {"delivered": 5, "pending": 4})
	c.change_leader("S.C")
	js.settles(num_ack_pending=4, ack_floor=(0, 0))


@case()
def flow_control_survives_a_change_of_leader(c):
	js, seen = c.connect(), set()
	js.stream()
	js.fill(30, size=100000)
	inbox = js.push(flow_control=True, idle_heartbeat=SECOND, ack_wait=SECOND)
	changed = False
	while len(seen) < 30:
		if (m := inbox.next()).seq:
			seen.add(m.seq)
			js.post(m.reply)
		elif changed and m.reply:
			js.post(m.reply)
		elif m.reply:
			c.change_leader("S.C")
			changed = True
	true(changed, "a flow control request was left unanswered")


@case()
def interest_and_work_queues(c):
	js = c.js
	js.stream(retention="interest")
	js.store("s.unwanted")
	for name in "CD":
		js.consumer(name)
		c.agreed_state("S." + name)
	js.fill(3)
	for m in js.fetch(2) + js.fetch(1, "D"):
		js.ack(m)
	holds(c, 2)
	js.api("CONSUMER.DELETE.S.D")
	holds(c, 1)
	equal(c.agreed_messages(), {4: "2"})

	js.stream("W", retention="workqueue")
	js.consumer("C", "W", filter_subject="w.a")
	js.consumer("D", "W", filter_subject="w.b")
	equal(code(js.try_consumer("D", "W", filter_subject="w.*")), 10100)
	equal(code(js.try_consumer("D", "W")), 10099)
	js.store("w.a", "w.b", "w.a")
	for m in js.fetch(2, "C", "W"):
		js.ack(m)
	holds(c, 1, "W")


@case()
def consumers_pause_reset_and_expire(c):
	js = c.js
	js.stream()
	js.fill(3)
	js.consumer()
	js.fetch(3)
	js.api("CONSUMER.RESET.S.C", {"seq": 2})
	has(js.api("CONSUMER.PAUSE.S.C", {"pause_until": from_now(600)}), paused=True)
	c.change_leader("S.C")
	js.settles(paused=True, num_pending=2)
	js.api("CONSUMER.PAUSE.S.C")
	equal(seqs(js.fetch()), [2])
	deletions = c.watch("$SYS.JSC.CONSUMER.ASSIGNMENT.DELETE", "SYS")
	js.consumer("E", inactive_threshold=100 * MS)
	request = deletions.next()
	becomes(lambda: js.api("CONSUMER.NAMES.S")["consumers"], ["C"])
	js.consumer("E")
	c.system.post(request.subject, request.text)
	c.system.ask("INFO")
	js.consumer("F")
	has(js.api("CONSUMER.NAMES.S"), consumers=["C", "E", "F"])


shared.main()
