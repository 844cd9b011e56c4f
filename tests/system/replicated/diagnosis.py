#!/usr/bin/env python3
"""Why a consumer, mirror or source gets nothing: each staged fault has its own code, which ends with the fault."""

import contextlib
import json
import signal
import tempfile
import time
from datetime import datetime

from harness import LONG, Server, Skip, build_dir, equal, main, need_long, seconds, test, true, volatile_disk
from harness.cluster import ACCOUNTS, META, Cluster
from harness.deaths import ABORTED
from harness.jetstream import SECOND, JetStream, becomes, code, dead_letters, from_now, has, settings
from harness.operate import reload
from harness.scenario import scenario
from harness.topology import nats_server
from harness.web import get, page

ASK = {"natsd_diagnose": True}
HOUR = 3600 * SECOND
ORIGIN = {"name": "S"}
DENIED_USER = '{user: denied, pass: denied, permissions: {subscribe: {deny: "s.secret"}}}'
case = scenario(natsd_only=True)


def diagnosis(js, asset):
	"""Of a consumer "S.C", or of a stream's mirror or first source.  Empty without a reply."""
	subject = f"$JS.API.{'CONSUMER' if '.' in asset else 'STREAM'}.INFO.{asset}"
	m = js.attempt(subject, ASK, timeout=seconds(6)) if hasattr(js, "attempt") else js.request(subject, ASK)
	reply = m.json if m and not m.status else {}
	holder = reply.get("mirror") or reply.get("sources", [reply])[0]
	true("natsd" not in holder or list(holder)[-1] == "natsd", "it is the last key")
	return holder.get("natsd", {})


def expect(js, want, *texts, asset="S.C", before_each=lambda: None):
	found = {}

	def look():
		nonlocal found
		before_each()
		found = diagnosis(js, asset)
		return want if found.get("code") == want and all(text in found["reason"] for text in texts) else found
	becomes(look, want)
	return found


def is_between(earliest, text):
	return datetime.fromisoformat(earliest) <= datetime.fromisoformat(text) <= datetime.fromisoformat(from_now(1))


# ---- consumers on one server ----


@case
def only_on_request(js):
	js.stream()
	js.stream("M", mirror=ORIGIN)
	js.consumer()
	for body in "", {}, {"natsd_diagnose": False}:
		for verb in "CONSUMER.INFO.S.C", "STREAM.INFO.M":
			true("natsd" not in str(js.api(verb, body)), "nothing is added")
	for body in ASK | {"x": 1}, {"x": 1} | ASK, {"natsd_diagnose": 1}, [ASK], "{":
		equal(code(js.ask("CONSUMER.INFO.S.C", body)), 10038)
	equal(code(js.ask("STREAM.INFO.M", {"natsd_diagnose": 1})), 10025)
	equal(list(js.ask("CONSUMER.INFO.S.X", ASK)), ["type", "error"])
	for query, wanted in ("", None), ("&natsd=1", diagnosis(js, "S.C")):
		mirror, stream = page(js.server, f"jsz?acc={js.user}&consumers=1{query}")["account_details"][0]["stream_detail"]
		equal((stream["consumer_detail"][0].get("natsd"), "natsd" in mirror["mirror"]), (wanted, bool(wanted)))


@case
def from_an_empty_stream_to_its_end(js):
	js.stream()
	js.consumer(max_ack_pending=2, ack_wait=HOUR)
	has(expect(js, "stream_empty"), held_up=None)
	js.fill(3)
	has(expect(js, "no_pull", "3 messages"), held_up=True)
	before = from_now(-1)
	first, second = js.fetch(2)
	since = expect(js, "max_ack_pending", "of 2", "1 waiting")["since"]
	true(is_between(before, since), since)
	js.ack(first, "-NAK")
	expect(js, "max_ack_pending", "no pull is waiting", "1 message to deliver and 1 to redeliver")
	first = js.fetch()[0]
	equal(expect(js, "max_ack_pending")["since"], since, "after a redelivery")
	js.ack(first)
	js.ack(second)
	last = js.fetch()[0]
	expect(js, "awaiting_ack", "1 message ", "ack_wait", "59m")
	js.ack(last)
	expect(js, "caught_up", "sequence 3")


@case
def paused(js):
	js.stream()
	js.consumer()
	js.api("CONSUMER.PAUSE.S.C", {"pause_until": "2099-01-02T03:04:05Z"})
	expect(js, "paused", "until 2099-01-02T03:04:05Z")
	js.api("CONSUMER.PAUSE.S.C")
	expect(js, "stream_empty")


@case
def filters_and_starts(js):
	js.stream()
	js.fill(2)
	js.consumer(filter_subject="t.a")
	expect(js, "filter_cannot_match", "t.a", "s.>")
	js.consumer(filter_subject="s.b")
	expect(js, "filter_matches_nothing", "1 to 2", "s.b")
	js.consumer("NEW", filter_subject="s.a", deliver_policy="new")
	expect(js, "caught_up", asset="S.NEW")
	js.consumer("LATE", deliver_policy="by_start_sequence", opt_start_seq=4)
	expect(js, "start_in_future", "sequence 4", "reached 2", asset="S.LATE")
	js.store("s.b", "s.b")
	expect(js, "no_pull")
	expect(js, "no_pull", asset="S.LATE")


@case
def backoff_and_the_last_delivery(js):
	js.stream()
	js.consumer(max_deliver=2, backoff=[HOUR])
	js.fill(1)
	m = js.fetch()[0]
	expect(js, "awaiting_ack", "backoff")
	js.ack(m, "-NAK")
	js.ack(js.fetch()[0], "-NAK")
	js.pull()
	expect(js, "deliveries_used_up", "1 message ", "of 2")
	js.remove(1)
	expect(js, "stream_empty")


@case
def an_exhausted_message_of_the_past(js):
	js.stream()
	js.consumer(max_deliver=1, ack_wait=SECOND // 10)
	js.fill(1)
	js.fetch()
	waiting = js.pull()
	expect(js, "deliveries_used_up")
	js.store("s.a")
	js.ack(waiting.next())
	expect(js, "caught_up")


@case
def pulls_that_get_nothing(js):
	js.stream()
	js.consumer(ack_policy="none")
	js.store("s.a", body="x" * 1000)
	true(js.pull(max_bytes=100).next().status.startswith("409"), "a status")
	expect(js, "max_bytes_too_small", "of 100")
	js.fetch()
	js.store("s.a", "s.a")
	expect(js, "no_pull")
	js.post("$JS.API.CONSUMER.MSG.NEXT.S.C", reply="unheard")
	expect(js, "no_subscriber", "reply subject")
	js.fetch()
	expect(js, "no_pull")


@case
def refused_pulls(js):
	js.stream()
	js.fill(2)
	js.consumer(max_batch=5)
	js.consumer("GROUP", priority_groups=["g"], priority_policy="overflow")
	js.consumer("PUSH", deliver_subject="d")
	for name, text in ("C", "MaxRequestBatch of 5"), ("GROUP", "Priority Group missing"), ("PUSH", "push based"):
		js.pull(6, name).next()
		expect(js, "pull_refused", text, asset="S." + name)
	js.fetch()
	expect(js, "no_pull")


@case
def failed_pulls_that_no_longer_matter(js):
	js.stream()
	js.consumer()
	js.store("s.a", "s.a", body="x" * 1000)
	js.pull(max_bytes=100).next()
	expect(js, "max_bytes_too_small", "message 1 ")
	js.api("STREAM.PURGE.S")
	js.store("s.a")
	expect(js, "no_pull")
	js.consumer("OVER", priority_groups=["g"], priority_policy="overflow", deliver_policy="new")
	js.post("$JS.API.CONSUMER.MSG.NEXT.S.OVER", {"batch": 1, "group": "g", "min_pending": 9}, reply="late")
	js.settles("OVER", num_pending=0)
	late = js.listen("late")

	def waiting():
		return js.progress("OVER")["num_waiting"]
	becomes(waiting, 1)
	js.store("s.a")
	expect(js, "below_overflow", asset="S.OVER")
	late.close()
	expect(js, "no_pull", asset="S.OVER")


@case
def an_end_that_has_a_cause(js):
	js.stream()
	js.stream("M", mirror={"name": "GONE"})
	js.consumer(stream="M")
	expect(js, "stream_empty", "stream's own diagnosis", asset="M.C")
	js.consumer(filter_subject="s.a")
	js.store("s.a", "s.renamed", "s.renamed")
	js.ack(js.fetch()[0])
	expect(js, "caught_up", "2 to 3", "(s.a)")


@scenario(settings(), natsd_only=True)
def the_time_of_the_limit_outlasts_the_process(js):
	js.stream()
	js.consumer(max_ack_pending=1, ack_wait=HOUR)
	js.fill(2)
	before = from_now(-1)
	js.fetch()
	js.store("s.a")
	js.kill_js()
	true(is_between(before, expect(js, "max_ack_pending")["since"]), "since")


@case
def priority_groups(js):
	js.stream()
	js.consumer(ack_policy="explicit", priority_groups=["g"], priority_policy="pinned_client", priority_timeout=HOUR)
	js.consumer("OVER", priority_groups=["g"], priority_policy="overflow")
	js.fill(2)
	js.ack(js.pull(group="g").next())
	waiting, spill = js.pull(group="g"), js.pull(name="OVER", group="g", min_pending=3)
	true("since" in expect(js, "pinned_elsewhere"), "the time of the pin")
	expect(js, "below_overflow", "min_pending 3", "has 2", asset="S.OVER")
	js.api("CONSUMER.UNPIN.S.C", {"group": "g"})
	js.ack(waiting.next())
	expect(js, "caught_up")
	js.store("s.a")
	spill.next()
	expect(js, "no_pull", asset="S.OVER")


@case
def order_per_key(js):
	js.stream()
	js.consumer(ack_wait=HOUR, metadata={"natsd.order_key": "2"})
	js.store("s.a", "s.a", "s.a", "s.b")
	first, _ = js.fetch(2)
	expect(js, "order_key", "2 messages", "1 key")
	js.ack(first)
	expect(js, "no_pull")


@case
def no_subscriber(js):
	js.stream()
	js.fill(1)
	js.consumer(ack_policy="none", deliver_subject="d.x", deliver_group="workers")
	js.listen("d.x")
	expect(js, "no_subscriber", "d.x in the queue group workers")
	js.inboxes[js.sub("d.x", "workers")] = js.listen()
	expect(js, "caught_up")


@case
def flow_control(js):
	js.stream(storage="memory")
	js.store(*["s.a"] * 6, body="x" * 500000)
	inbox = js.push(ack_policy="none", flow_control=True, idle_heartbeat=HOUR)
	expect(js, "flow_control")
	js.pub(next(m for m in iter(inbox.next, None) if m.status).reply)
	expect(js, "caught_up")


@case
def rate_limit(js):
	js.stream()
	js.store("s.a", body="x" * 1000)
	config = {"ack_policy": "none", "deliver_subject": js.listen().subject}
	js.consumer(rate_limit_bps=8, metadata={"natsd.rate_limit_burst": "1"}, **config)
	expect(js, "rate_limit", "of 8")
	js.consumer(**config)
	expect(js, "caught_up")


@case
def replay_timing(js):
	def start_anew():
		js.ask("CONSUMER.DELETE.S.C")
		js.push(ack_policy="none", replay_policy="original").next()
	js.stream()
	js.store("s.a")
	time.sleep(1)  # the gap that is replayed
	js.store("s.a")
	expect(js, "replay_timing", before_each=start_anew)
	expect(js, "caught_up")


def permissions(deny):
	return settings(other=f"authorization {{ users: [{{user: A, pass: A}}, {DENIED_USER.replace('s.secret', deny)}] }}\n"
	                      "no_auth_user: A")


def filtered(js):
	"""Permissions apply to the deliveries of a client that has a wildcard subscription which overlaps them."""
	js.sub("*.secret")
	js.flush()
	return js


@test(server=False, natsd_only=True)
def permissions_deny_the_delivery():
	"""The connections are spread over the workers, and only one of those gets the output of natsd-js."""
	with Server(permissions("s.secret"), workers=8) as server, JetStream(server, "A") as js, contextlib.ExitStack() as stack:
		js.stream()
		js.store("s.secret")
		clients = [filtered(stack.enter_context(JetStream(server, "denied"))) for _ in range(4)]
		for n, client in enumerate(clients):
			client.push(f"PUSH{n}", ack_wait=HOUR)
			client.consumer(f"PULL{n}", ack_policy="none")
			client.pull(name=f"PULL{n}")
			for name in f"S.PUSH{n}", f"S.PULL{n}":
				expect(js, "permission_denied", "Message 1 ", asset=name)
		js.store("s.open")
		for n, client in enumerate(clients):
			client.fetch(name=f"PULL{n}")
			expect(js, "awaiting_ack", "2 messages", asset=f"S.PUSH{n}")
			expect(js, "caught_up", asset=f"S.PULL{n}")

		for n, client in enumerate(clients):
			for each in client, clients[n - 1]:
				each.listen(f"pair.{n}")
				each.flush()
			js.consumer(f"PAIR{n}", deliver_subject=f"pair.{n}", filter_subject="s.secret", ack_wait=HOUR)
			expect(js, "permission_denied", asset=f"S.PAIR{n}")

		js.consumer(deliver_subject="d", filter_subject="s.secret", ack_wait=SECOND // 10)
		expect(js, "no_subscriber")
		inbox = clients[0].listen("d")
		expect(js, "permission_denied")
		reload(server, permissions("s.other"))
		clients[0].ack(inbox.next())
		expect(js, "caught_up")


@test(server=False, natsd_only=True)
def disks():
	with (
		tempfile.TemporaryDirectory() as top,
		Server(settings(), workers=1, http=True, start=False, binary=volatile_disk.install(build_dir(), top)) as server,
	):
		disk = volatile_disk.VolatileDisk(server.dir)
		server.start()
		with JetStream(server) as js:
			js.stream()
			js.consumer()
			disk.set_stalled(True)
			try:
				js.post("s.a")
				replies = js.listen()  # until the hang is noticed, requests wait for the disk

				def is_answered():
					js.post("$JS.API.CONSUMER.INFO.S.C", ASK, reply=replies.subject)
					js.flush()
					return b"disk_stalled" in js.buffer
				becomes(is_answered, True)
				true("since" in expect(js, "disk_stalled", "writes"), "the start of the commit")
			finally:
				disk.set_stalled(False)
			expect(js, "no_pull")
			disk.set_full(True)
			js.post("s.a")
			server.wait_log("the journal cannot be written")  # a reply in the commit that fails waits for the disk
			becomes(lambda: "write error" in get(server, "/healthz").body, True)
			expect(js, "disk_full")
			disk.set_full(False)
			expect(js, "no_pull")


@test(config=settings(), natsd_only=True)
def offline(server):
	"""With kill points, a request to a consumer of this name ends the first four processes."""
	name = "fault-request-4"
	server.may_die("js", ABORTED, 4)
	with JetStream(server) as js:
		js.stream()
		js.consumer(name)
		if "error" not in js.ask("CONSUMER.INFO.S." + name):
			raise Skip("needs a build with kill points")
		expect(js, "offline", "died repeatedly", asset="S." + name)
		js.api("CONSUMER.DELETE.S." + name)


# ---- mirrors and sources on one server ----


def both(js, want, *texts, **more):
	for name in "M", "A":
		expect(js, want, *texts, asset=name, **more)


def copy_twice(js, origin=ORIGIN, verb="CREATE", **config):
	js.stream("M", verb, mirror=origin, **config)
	js.stream("A", verb, sources=[origin], **config)


@case
def a_missing_origin(js):
	before = from_now(-1)
	copy_twice(js)
	both(js, "origin_missing", "The stream S ")
	true(is_between(before, diagnosis(js, "M")["since"]), "since")
	js.stream()
	both(js, "caught_up")


@case
def an_origin_that_is_not_reached(js):
	copy_twice(js, ORIGIN | {"external": {"api": "far"}})
	both(js, "origin_unreachable", "prefix far")
	requests = js.listen("far.>")
	both(js, "origin_unreachable", "Nothing answers")

	def answering(reply):
		return lambda: [js.post(m.reply, reply) for m in requests.rest()]
	both(js, "origin_refuses", "too many (10026)",
	     before_each=answering({"error": {"code": 400, "err_code": 10026, "description": "too many"}}))
	both(js, "copying", "3 messages",
	     before_each=answering({"name": "C", "config": {"deliver_subject": "d", "idle_heartbeat": HOUR}, "num_pending": 3}))


@case
def filters_of_copies(js):
	js.stream()
	js.fill(2)
	js.stream("T", sources=[ORIGIN | {"filter_subject": "t.a"}])
	expect(js, "filter_cannot_match", "t.a", asset="T")
	copy_twice(js, ORIGIN | {"filter_subject": "s.b"})
	both(js, "filter_matches_nothing", "1 to 2", "s.b")
	js.store("s.b")
	both(js, "caught_up")


@case
def a_destination_that_refuses(js):
	js.stream()
	js.store("s.a", "s.a")
	js.store("s.a", body="x" * 1000)
	copy_twice(js, max_msgs=1, discard="new", max_msg_size=500)
	both(js, "destination_refuses", "message 2 ", "maximum messages")
	copy_twice(js, verb="UPDATE", max_msg_size=500)
	both(js, "destination_refuses", "message 3 ", "message size")
	copy_twice(js, verb="UPDATE")
	both(js, "caught_up")
	copy_twice(js, verb="UPDATE", sealed=True)
	both(js, "destination_refuses", "sealed")


@scenario(limits="{max_file: 1MB, max_mem: 1000}", natsd_only=True)
def a_destination_without_storage(js):
	js.stream()
	js.store("s.a", "s.a", body="x" * 600)
	js.stream("M", mirror=ORIGIN, storage="memory")
	expect(js, "destination_refuses", "resource", asset="M")
	js.api("STREAM.PURGE.M")
	expect(js, "caught_up", asset="M")


# ---- a cluster ----


class Permitting(Cluster):
	accounts = ACCOUNTS.replace("{user: A, pass: A}", "{user: A, pass: A}, " + DENIED_USER)


def denial_on_another_server(c, home, far):
	js = c.connect(home)
	filtered(c.connect(far, "denied")).push("FAR", filter_subjects=["s.secret", "s.open"], ack_policy="none")
	c.elect(home, "S.FAR")
	expect(js, "stream_empty", asset="S.FAR")
	js.store(*["s.secret"] * 3)
	expect(js, "permission_denied", "Message 3 ", asset="S.FAR")
	js.store("s.open")
	expect(js, "caught_up", asset="S.FAR")

	def code_on_page():
		(stream,) = page(far, "jsz?acc=A&consumers=1&natsd=1")["account_details"][0]["stream_detail"]
		return next((o["natsd"]["code"] for o in stream["consumer_detail"] if o["name"] == "FAR"), None)
	becomes(code_on_page, "follower")


def expect_at_once(js, want, asset):
	"""The first request comes before the silence is noticed.  On an overloaded machine that may take too long for it."""
	if LONG:
		has(diagnosis(js, asset), code=want)
	expect(js, want, asset=asset)


def only_some_requests_are_kept(js, asset):
	"""Each waits on the servers that do not lead.  A second has room for four of this size."""
	replies, began = js.listen(), time.monotonic()
	for _ in range(20):
		js.post("$JS.API.STREAM.INFO." + asset, json.dumps(ASK).ljust(1000000), reply=replies.subject)
	expect(js, "offline", asset=asset)
	true(len(replies.queue) <= 4 * (time.monotonic() - began + 1), f"{len(replies.queue)} replies")


@test(server=False, natsd_only=True)
def servers_that_are_away():
	with Permitting() as c:
		c.js.stream()
		c.js.consumer("ALONE", num_replicas=1, filter_subject="s.none")
		home = c.leader("S.ALONE")
		second, third = c.others(home)
		js = c.connect(home)
		denial_on_another_server(c, home, third)
		js.stream("ONE", num_replicas=1, placement={"tags": [third.name]})
		js.consumer(stream="ONE")
		js.stream("M", mirror={"name": "ONE"})
		js.consumer()
		js.consumer("LED")
		js.consumer("LETTERS", filter_subject="s.open", max_deliver=1, metadata=dead_letters("one.dead"))
		c.elect(home, META, "S", "M", "S.C", "S.LETTERS")
		c.elect(second, "S.LED")
		expect(js, "caught_up", asset="M")
		try:
			third.signal_all(signal.SIGSTOP)
			js.ack(js.fetch(name="LETTERS")[0], "-NAK")
			js.pull(name="LETTERS")
			expect_at_once(js, "offline", "ONE.C")
			if LONG:
				only_some_requests_are_kept(js, "ONE")
			expect(js, "origin_unreachable", asset="M")
			expect(js, "dead_letter_waits", "one.dead", "1 dead letter.", asset="S.LETTERS")
			expect(js, "no_pull")
			second.signal_all(signal.SIGSTOP)
			expect_at_once(js, "no_quorum", "S.LED")
			expect(js, "no_quorum", "2 of its 3")
			expect(js, "stream_no_quorum", "2 of its 3", asset="S.ALONE")
			expect(js, "no_quorum", "stream", asset="M")
		finally:
			for node in second, third:
				node.signal_all(signal.SIGCONT)
		for asset, want in (("S.C", "no_pull"), ("S.LED", "no_pull"), ("S.ALONE", "filter_matches_nothing"),
		                    ("ONE.C", "no_pull"), ("S.LETTERS", "caught_up"), ("M", "caught_up")):
			expect(js, want, asset=asset)


@test(server=False, natsd_only=True)
def a_request_that_the_last_leader_took_along():
	with Cluster() as c:
		c.js.stream()
		c.js.consumer()
		leader, follower, _ = c.hosts("S.C")
		js = c.connect(follower)
		replies = js.listen()
		leader.signal_all(signal.SIGSTOP)
		js.post("$JS.API.CONSUMER.INFO.S.C", ASK, reply=replies.subject)
		js.flush()
		leader.crash()
		true(replies.next().json["natsd"]["code"] in ("starting", "no_quorum", "stream_empty"), "a diagnosis")


@test(server=False, natsd_only=True)
def a_nats_server_refuses_the_request():
	need_long()
	with Cluster(binaries=[None, None, nats_server()]) as c:
		ours, _, peer = c.servers
		js = c.connect(ours)  # the first reply wins, and a nats-server refuses for each consumer, whoever leads
		js.stream()
		js.stream("M", mirror=ORIGIN)
		js.consumer()
		c.elect(ours, "S.C", "M")
		for meta_leader in ours, peer:
			c.elect(meta_leader, META)
			expect(js, "stream_empty")
			expect(js, "caught_up", asset="M")
		c.elect(peer, "S.C", "M")
		equal([code(js.ask(verb, ASK)) for verb in ("CONSUMER.INFO.S.C", "STREAM.INFO.M")], [10038, 10025])
		js.consumer("KEYED", metadata={"natsd.order_key": "2"})  # this meta leader checks nothing
		c.elect(ours, "S.KEYED")
		expect(js, "unsupported", peer.name, "natsd.order_key", asset="S.KEYED")
		js.consumer("KEYED")
		expect(js, "stream_empty", asset="S.KEYED")


main()
