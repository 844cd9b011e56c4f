#!/usr/bin/env python3
"""Mirrors and sources."""

import hashlib
import re
import string
import time

from harness import equal, main, true, wait_until
from harness.jetstream import SECOND, STORAGES, becomes, code, has, seqs, settings
from harness.scenario import scenario
from harness.web import page

ORIGIN = {"name": "S"}
IDENTITY = "Nats-Stream-Identity"


def short_hash(text):
	digits = string.digits + string.ascii_uppercase + string.ascii_lowercase
	return "".join(digits[byte % 62] for byte in hashlib.sha256(text.encode()).digest()[:8])


def status(js, stream):
	info = js.api("STREAM.INFO." + stream)
	return info.get("mirror") or info["sources"][0]


def copy_twice(js, **origin):
	"""The mirror M, and A with one source."""
	js.stream("M", mirror=ORIGIN | origin)
	js.stream("A", sources=[ORIGIN | origin])


def both_reach(js, messages):
	js.reaches("M", messages)
	js.reaches("A", messages)


@scenario()
def mirror_keeps_sequences_and_times(js):
	js.stream()
	js.fill(10)
	js.api("STREAM.PURGE.S", {"seq": 4})
	js.remove(6, 7, 10)
	for storage in STORAGES:
		js.stream(storage, storage=storage, mirror=ORIGIN)
		js.reaches(storage, 4)
	expected = js.contents()
	js.api("STREAM.PURGE.S", {"seq": 50})
	js.store("s.b", headers={"Own": "1"})
	expected += js.contents()
	for storage in STORAGES:
		js.reaches(storage, 5)
		equal([vars(m) for m in js.contents(storage)], [vars(m) for m in expected])


@scenario()
def headers_of_copies(js):
	identity = short_hash(js.stream(allow_atomic=True)["created"])
	copy_twice(js)
	chained = short_hash(js.api("STREAM.INFO.A")["created"])
	js.stream("B", sources=[{"name": "A"}])
	kept = {"Own": "1", "Nats-Msg-Id": "x"}
	js.store("s.a", headers=kept | {"Nats-Expected-Stream": "S", "Nats-Expected-Last-Sequence": 0, "Nats-Batch-Id": "b",
	                                "Nats-Batch-Sequence": 1, "Nats-Batch-Commit": 1})
	for name, more in (("M", {}), ("A", {"Nats-Stream-Source": f"S 1 > > s.a {identity}"}),
	                   ("B", {"Nats-Stream-Source": f"A 1 > > s.a {chained}"})):
		js.reaches(name, 1)
		equal(js.contents(name)[0].headers, kept | more)
	equal(code(js.publish("s.a", "", {"Nats-Stream-Source": "X 1 > > foo"})), 10227)
	js.store("s.a", headers={"Nats-Stream-Source": ""})


@scenario()
def mirror_rules_and_promotion(js):
	js.stream()
	for more, error in (({"subjects": ["m"]}, 10034), ({"sources": [ORIGIN]}, 10031), ({"first_seq": 5}, 10143)):
		equal(code(js.try_stream("M", mirror=ORIGIN, **more)), error)
	equal(code(js.try_stream("M", mirror=ORIGIN | {"filter_subject": "a..b"})), 10049)
	js.stream("M", mirror=ORIGIN)
	equal(code(js.try_stream("M", "UPDATE", mirror=ORIGIN | {"filter_subject": "s.a"})), 10055)
	js.fill(2)
	js.reaches("M", 2)
	has(js.stream("M", "UPDATE"), mirror=None)
	js.store("s.a")
	has(js.publish("m.a"), seq=3)


@scenario()
def source_rules(js):
	js.stream("A", sources=[{"name": "B"}])
	js.stream("B", sources=[{"name": "C"}])
	has(js.try_stream("C", sources=[{"name": "A"}])["error"], description="detected cycle")
	for name, verb in (("D", "CREATE"), ("A", "UPDATE")):
		equal(code(js.try_stream(name, verb, sources=[ORIGIN, ORIGIN])), 10140)
		equal(code(js.try_stream(name, verb, sources=[ORIGIN | {"filter_subject": "a..b"}])), 10145)


@scenario()
def filters_and_transforms(js):
	js.stream()
	js.store("s.a.1", "s.b", "s.c", "s.a.2", "s.c")
	copy_twice(js, subject_transforms=[{"src": "s.a.*", "dest": "x.$1"}, {"src": "s.b", "dest": ""}])
	js.stream("B", sources=[ORIGIN | {"filter_subject": subject} for subject in ("s.b", "s.c")],
	          subject_transform={"src": "s.c", "dest": "y"})
	both_reach(js, 3)
	js.reaches("B", 3)
	equal([(m.seq, m.subject) for m in js.contents("M")], [(1, "x.1"), (2, "s.b"), (4, "x.2")])
	equal(js.contents("A")[2].headers["Nats-Stream-Source"].split(" ")[:5], ["S", "4", "s.a.*\fs.b", "x.$1\f>", "s.a.2"])
	equal(sorted(m.subject for m in js.contents("B")), ["s.b", "y", "y"])
	has(status(js, "A"), seq=4, lag=0)


@scenario()
def start_beyond_the_end(js):
	js.stream()
	copy_twice(js, opt_start_seq=10)
	becomes(lambda: js.api("INFO")["consumers"], 2)
	js.fill(15)
	both_reach(js, 6)
	equal(seqs(js.contents("M")), list(range(10, 16)))
	equal(js.texts("A"), js.texts()[9:])


@scenario()
def start_time(js):
	js.stream()
	js.store("s.a", "s.b", "s.c")
	copy_twice(js, opt_start_time=js.contents()[1].time)
	both_reach(js, 2)
	equal([js.contents(name)[0].subject for name in "MA"], ["s.b", "s.b"])


@scenario()
def source_removed_and_added_again(js):
	js.stream()
	js.fill(3)
	js.stream("A", subjects=["a"], sources=[ORIGIN])
	js.reaches("A", 3)
	js.stream("A", "UPDATE", subjects=["a"])
	js.fill(2, first=3)
	js.fill(9000, "a")
	js.stream("A", "UPDATE", subjects=["a"], sources=[ORIGIN])
	js.reaches("A", 9005)
	equal(js.texts("A", "s.a"), js.texts())


@scenario()
def source_skips_duplicates(js):
	js.stream()
	js.stream("A", subjects=["a"], sources=[ORIGIN], duplicate_window=100 * SECOND)
	js.store("a", "s.a", headers={"Nats-Msg-Id": "x"})
	js.store("s.b")
	becomes(lambda: [m.subject for m in js.contents("A")], ["a", "s.b"])


@scenario()
def copies_of_rollups_and_counters(js):
	js.stream(allow_rollup_hdrs=True)
	js.stream("M", mirror=ORIGIN, allow_rollup_hdrs=True)
	js.fill(3)
	js.reaches("M", 3)
	js.store("s.a", body="all", headers={"Nats-Rollup": "sub"})
	becomes(lambda: js.texts("M"), ["all"])
	for name in "XY":
		js.stream(name, allow_msg_counter=True)
	js.stream("A", allow_msg_counter=True,
	          sources=[{"name": name, "subject_transforms": [{"src": name.lower() + ".n", "dest": "n"}]} for name in "XY"])
	js.store("x.n", "y.n", "x.n", headers={"Nats-Incr": "+5"})
	js.reaches("A", 3)
	equal(js.contents("A")[-1].json, {"val": "15"})
	equal(js.contents("A")[-1].headers["Nats-Counter-Sources"], '{"X":{"x.n":"10"},"Y":{"y.n":"5"}}')


@scenario()
def hidden_consumers(js):
	audit = js.listen("$JS.EVENT.ADVISORY.API")
	js.stream(max_consumers=1)
	js.consumer()
	copy_twice(js)
	requests = [m.json["request"] for m in audit.take(6)]
	for name in ("JS_MIRROR_" + short_hash("M " + js.user), "JS_SRC_" + short_hash(short_hash("A " + js.user))):
		true(any(f'"{name}"' in text for text in requests), f"{name} is not in {requests}")
	has(js.api("INFO"), consumers=3)
	has(js.state(), consumer_count=1)
	has(js.api("CONSUMER.NAMES.S"), consumers=["C"])
	has(js.api("CONSUMER.LIST.S"), total=1)


@scenario()
def origins_that_remove_messages(js):
	for name, retention, prefix, config in (("W", "workqueue", "JS_SRC_", {"sources": [{"name": "W"}]}),
	                                        ("I", "interest", "JS_MIRROR_", {"mirror": {"name": "I"}})):
		js.stream(name, retention=retention)
		js.stream("COPY", **config)
		listed = wait_until(lambda name=name: js.api("CONSUMER.LIST." + name)["consumers"], "the consumer", every=0.03)
		true(listed[0]["config"]["durable_name"].startswith(prefix), str(listed))
		has(listed[0]["config"], ack_policy="flow_control")
		js.fill(2500, name.lower() + ".a")
		js.reaches("COPY", 2500)
		js.reaches(name, 0)
		js.api("STREAM.DELETE.COPY")
		becomes(lambda: js.api("INFO")["consumers"], 0)


@scenario()
def consumer_of_the_user(js):
	js.stream(retention="interest")
	js.consumer(deliver_subject="d", ack_policy="flow_control")
	js.fill(5)
	js.stream("B", sources=[ORIGIN | {"consumer": {"name": "C", "deliver_subject": "d"}}])
	js.reaches("B", 5)
	js.reaches("S", 0)
	js.api("STREAM.DELETE.B")
	js.consumer("E", deliver_subject="e")
	copy_twice(js, consumer={"name": "E", "deliver_subject": "e"})
	becomes(lambda: [code(status(js, name)) for name in "MA"], [10214, 10217])
	has(js.state(), consumer_count=2)


@scenario()
def full_work_queue(js):
	js.stream()
	js.fill(6)
	js.stream("A", sources=[ORIGIN], retention="workqueue", discard="new", max_msgs=3)
	js.consumer(stream="A")
	js.reaches("A", 3)
	true(status(js, "A")["lag"] > 0, "no lag")
	for n in range(6):
		m, = js.fetch(stream="A")
		equal(m.text, str(n))
		js.ack(m)


@scenario()
def missing_origin(js):
	def agrees_with_jsz():
		account, = page(js.server, f"/jsz?streams=1&acc={js.user}")["account_details"]
		shown = {s["name"]: s for s in account["stream_detail"]}
		equal(shown["M"]["mirror"] | {"active": 0}, status(js, "M") | {"active": 0})
		equal(shown["A"]["sources"][0] | {"active": 0}, status(js, "A") | {"active": 0})

	copy_twice(js)
	becomes(lambda: [code(status(js, name)) for name in "MA"], [10059, 10059])
	has(status(js, "M"), active=-1)
	agrees_with_jsz()
	js.stream()
	js.fill(3)
	both_reach(js, 3)
	has(status(js, "A"), error=None, lag=0, seq=3)
	has(status(js, "M"), error=None, lag=0)
	agrees_with_jsz()


@scenario()
def recreated_origin(js):
	old = short_hash(js.stream()["created"])
	js.fill(2)
	js.stream("A", sources=[ORIGIN])
	js.reaches("A", 2)
	js.api("STREAM.DELETE.S")
	becomes(lambda: status(js, "A")["active"] > 2 * SECOND, True)
	new = short_hash(js.stream()["created"])
	js.fill(3)
	js.reaches("A", 5)
	equal([m.headers["Nats-Stream-Source"] for m in js.contents("A")],
	      [f"S {seq} > > s.a {identity}" for seq, identity in ((1, old), (2, old), (1, new), (2, new), (3, new))])


@scenario(settings())
def restart_copies_nothing_twice(js):
	js.stream()
	copy_twice(js)
	js.fill(5)
	both_reach(js, 5)
	for first in (5, 7):
		js.restart()
		js.fill(2, first=first)
		for name in "MA":
			becomes(lambda name=name: js.texts(name), js.texts()[0 if first == 5 else first:])
			js.api("STREAM.PURGE." + name)


@scenario(settings(), natsd_only=True)
def first_request_after_a_start_is_not_lost(js):
	"""A lost one is repeated after 5 s.  A slow machine may take as long, but then it answers us few times."""
	js.stream()
	js.stream("M", mirror=ORIGIN)
	for messages in range(1, 9):
		js.restart()
		js.store("s.a")
		began, polls = time.monotonic(), 0
		while js.state("M")["messages"] < messages:
			polls += 1
			true(polls < 200 or time.monotonic() - began < 4, "the mirror waits for a reply that cannot come")
			time.sleep(0.005)


@scenario(settings("domain: hub", "feature_flags { js_api_reply_v2: true }"))
def request_to_an_external_origin(js):
	"""The test plays an older origin, which refuses two API levels, and then loses a delivery."""
	origin = js.listen("far.CONSUMER.CREATE.>")
	js.stream("A", sources=[ORIGIN | {"filter_subject": "s.a", "opt_start_seq": 7, "external": {"api": "far", "deliver": "in"}}])
	name = "JS_SRC_" + short_hash(short_hash("A $G hub"))
	m = origin.next()
	equal(m.subject, f"far.CONSUMER.CREATE.S.{name}.s.a")
	equal(m.reply.split(".")[:-1], ["$JSC", "R", "hub", short_hash("$G"), "S", name])
	has(m.json["config"], name=name, deliver_policy="by_start_sequence", opt_start_seq=7, filter_subject="s.a",
	    ack_policy="none", max_deliver=1, idle_heartbeat=SECOND, flow_control=True, direct=True, sourcing=True,
	    inactive_threshold=10 * SECOND, metadata={"_nats.src.acc": "$G", "_nats.src.domain": "hub", "_nats.src.stream": "A"})
	true(re.fullmatch(r"in\.S\.\w{8}", m.json["config"]["deliver_subject"]), m.text)
	for headers in ({"Nats-Required-Api-Level": "5", IDENTITY: ""}, {"Nats-Required-Api-Level": "4"}):
		equal(m.headers, headers)
		js.post(m.reply, {"error": {"code": 412, "err_code": 10185}})
		m = origin.next()
	config = m.json["config"]
	equal((m.headers, config.get("sourcing")), ({}, None))
	js.post(m.reply, {"name": config["name"], "config": config})

	def asks_again():
		js.hpub(config["deliver_subject"], b"NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: 1\r\n\r\n")
		return origin.rest()
	has(wait_until(asks_again, "a new request", timeout=8, every=0.1)[0].json["config"], opt_start_seq=7)


@scenario()
def stream_identity(js):
	identity = short_hash(js.stream()["created"])
	for kind in ("sourcing", "direct"):
		body = {"stream_name": "S", "config": {kind: True, "deliver_subject": "d", "inactive_threshold": 100 * SECOND}}
		equal(code(js.request("$JS.API.CONSUMER.CREATE.S", body, {IDENTITY: "other"}).json), 10225)
		for headers in (None, {IDENTITY: ""}, {IDENTITY: identity}):
			created = js.request("$JS.API.CONSUMER.CREATE.S", body, headers)
			equal((code(created.json), created.headers), (None, {IDENTITY: identity}))
		for headers, echo in ((None, {}), ({IDENTITY: "other"}, {IDENTITY: identity})):
			reset = js.request("$JS.API.CONSUMER.RESET.S." + created.json["name"], "", headers)
			equal((reset.json["reset_seq"], reset.headers), (1, echo))


@scenario()
def direct_consumers(js):
	js.stream()
	config = {"durable_name": "", "ack_policy": "none", "deliver_subject": "d", "inactive_threshold": 100 * SECOND}
	made = js.consumer("D", direct=True, deliver_policy="by_start_sequence", opt_start_seq=10, **config)
	has(made["delivered"], stream_seq=9)
	js.consumer(**config)
	for kind in ("direct", "sourcing"):
		equal(code(js.try_consumer(**config, **{kind: True})), 10012, kind)


@scenario()
def mirror_answers_direct_gets(js):
	js.stream(allow_direct=True)
	js.fill(1)
	has(js.stream("M", mirror=ORIGIN)["config"], mirror_direct=True)
	js.reaches("M", 1)
	js.api("STREAM.DELETE.S")
	becomes(lambda: js.request("$JS.API.DIRECT.GET.S", {"seq": 1}).headers.get("Nats-Stream"), "M")


@scenario(natsd_only=True)
def a_restored_stream_does_not_copy_purged_messages_again(js):
	js.stream()
	js.stream("A", sources=[{"name": "S"}])
	js.fill(3)
	js.reaches("A", 3)
	js.api("STREAM.PURGE.A")
	backup = js.backup("A")
	js.api("STREAM.DELETE.A")
	js.checked(js.restore(*backup))
	js.fill(1, first=3)
	becomes(lambda: js.texts("A")[-1:], ["3"])
	equal(js.texts("A"), ["3"])


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
