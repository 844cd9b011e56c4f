#!/usr/bin/env python3
"""Atomic and fast batches."""

import time

from harness import equal, main, true
from harness.jetstream import STORAGES, code, has, in_batch, seqs, settings
from harness.scenario import scenario

START, APPEND, COMMIT, COMMIT_EMPTY, PING = range(5)
WRONG_STREAM = {"Nats-Expected-Stream": "X"}


def stage(js, batch, seq):
	reply = js.request("s.a", str(seq), in_batch(batch, seq))
	equal((reply.status, reply.text), ("", ""))


def atomic(js, *headers, body="", subject="s.a"):
	"""A batch with one message for each dict of headers; the reply to its commit."""
	for seq, own in enumerate(headers[:-1], 1):
		js.post(subject, body, in_batch("b", seq) | own)
	return js.publish(subject, body, in_batch("b", len(headers), 1) | headers[-1])


@scenario()
def atomic_commit(js):
	js.stream(allow_atomic=True)
	stage(js, "b", 1)
	stage(js, "b", 2)
	has(js.state(), messages=0)
	js.store("s.other")
	equal(js.request("s.a", "3", in_batch("b", 3, 1)).text, '{"stream":"S","seq":4,"batch":"b","count":3}')
	equal([m.headers for m in js.contents()], [{}, in_batch("b", "1"), in_batch("b", "2"), in_batch("b", "3", "1")])


@scenario(settings(), natsd_only=True)
def atomic_checks_let_other_streams_go_on(js):
	subjects, count, replies = 20000, 8, js.listen()
	js.stream(allow_atomic=True, storage="memory")
	js.stream("OTHER", storage="memory")
	for n in range(count):
		js.fill(subjects // count, f"s.{{}}.k{n}")

	def expecting(n):
		return {"Nats-Expected-Last-Subject-Sequence": (n + 1) * subjects // count,
		        "Nats-Expected-Last-Subject-Sequence-Subject": f"s.*.k{n}"}
	for n in range(count):
		equal(js.request("s.total", "", in_batch("b", n + 1) | expecting(n)).text, "")
	head = f"NATS/1.0\r\nNats-Batch-Id: b\r\nNats-Batch-Sequence: {count + 1}\r\nNats-Batch-Commit: eob\r\n\r\n"
	js.send(f"HPUB s.total {replies.subject} {len(head)} {len(head)}\r\n{head}\r\n"
	        f"PUB s.0.k{count - 1} {replies.subject} 0\r\n\r\nPUB other.a {replies.subject} 0\r\n\r\n")
	equal([m.json["seq"] for m in replies.take(3)], [1, subjects + count, subjects + count + 1])


@scenario(settings(other="accounts { A { jetstream: { max_file: 100KB }, users: [{user: a, pass: a}] } }\nno_auth_user: a"),
          natsd_only=True)
def open_atomic_batches_count_against_the_account(js):
	js.stream(allow_atomic=True)
	for batch in "abc":
		equal(js.request("s.a", bytes(30000), in_batch(batch, 1)).text, "")
	js.kill_js()
	equal(code(js.publish("s.a", bytes(30000), in_batch("d", 1))), 10002)
	for seq, batch in enumerate("abc", 1):
		has(js.publish("s.a", "", in_batch(batch, 2, "eob")), seq=seq)
	js.api("STREAM.PURGE.S")
	js.store("s.a", body=bytes(90000))


@scenario()
def atomic_end_marker(js):
	js.stream(allow_atomic=True, storage="memory")
	equal(code(js.publish("s.a", "", in_batch("b", 1, "eob"))), 10176)
	stage(js, "b", 1)
	stage(js, "b", 2)
	has(js.publish("s.a", "3", in_batch("b", 3, "eob")), seq=2, count=2)
	equal(js.contents()[-1].headers, in_batch("b", "2", "1"))


@scenario()
def atomic_refusals(js):
	js.stream()
	equal(code(atomic(js, {})), 10174)
	js.stream(verb="UPDATE", allow_atomic=True)
	abandoned = js.advisories("STREAM.BATCH_ABANDONED")
	for headers, error, reason in ((in_batch("b", 3, 1), 10176, "incomplete"), (in_batch("b", 1), 10176, "incomplete"),
	                               (in_batch("b", 2) | {"Nats-Required-Api-Level": 6}, 10185, "unsupported")):
		stage(js, "b", 1)
		equal(code(js.publish("s.a", "", headers)), error)
		has(abandoned.next().json, stream="S", batch="b", reason=reason)
	for headers, error in ((in_batch("b" * 65, 1), 10179), ({"Nats-Batch-Id": "b"}, 10175), (in_batch("b", 2), 10176),
	                       (in_batch("b", 1001), 10199), (in_batch("b", 1, "yes"), 10200)):
		equal(code(js.publish("s.a", "", headers)), error, str(headers))
	has(js.state(), last_seq=0)


@scenario()
def atomic_checks_at_commit(js):
	js.stream(allow_atomic=True, allow_rollup_hdrs=True, discard="new", max_msgs=3)
	js.store("s.a", headers={"Nats-Msg-Id": "known"})
	for headers, error in (
		(({}, {"Nats-Msg-Id": "known"}), 10201),
		(({"Nats-Msg-Id": "x"}, {"Nats-Msg-Id": "x"}), 10201),
		(({"Nats-Expected-Last-Msg-Id": "known"}, {}), 10177),
		(({"Nats-Expected-Last-Sequence": 5}, {}), 10071),
		(({}, {"Nats-Expected-Last-Sequence": 2}), 10164),
		(({}, {"Nats-Expected-Last-Subject-Sequence": 2}), 10164),
		(({}, {"Nats-Rollup": "sub"}), 10111),
		(({}, {"Nats-Rollup": "all"}), 10111),
		(({}, {"Nats-TTL": "1s"}), 10166),
		(({}, WRONG_STREAM), 10060),
		(({}, {}, {}), 10077),
	):
		equal(code(atomic(js, *headers)), error, str(headers))
	has(atomic(js, {"Nats-Expected-Last-Sequence": 1, "Nats-Rollup": "all"}, {"Nats-Msg-Id": "x"}), seq=3)
	equal(seqs(js.contents()), [2, 3])


@scenario()
def atomic_counters(js):
	js.stream(allow_atomic=True, allow_msg_counter=True)
	has(atomic(js, {"Nats-Incr": "+2"}, {"Nats-Incr": "+3"}), count=2)
	equal(js.texts(), ['{"val":"2"}', '{"val":"5"}'])


@scenario(settings())
def atomic_default_limits(js):
	js.stream(allow_atomic=True, storage="memory")
	abandoned = js.advisories("STREAM.BATCH_ABANDONED")
	has(atomic(js, *[{}] * 1000), count=1000)
	has(atomic(js, *[{}] * 1001)["error"], err_code=10199, description="atomic publish batch is too large: 1000")
	has(abandoned.next().json, reason="large")
	begin = time.monotonic()
	for batch in range(50):
		stage(js, batch, 1)
	equal(code(js.publish("s.a", "", in_batch("b", 1))), 10210)
	equal({m.json["reason"] for m in abandoned.take(50)}, {"timeout"})
	true(time.monotonic() - begin > 9.9, "abandoned early")
	equal(code(js.publish("s.a", "", in_batch(0, 2, 1))), 10176)
	has(atomic(js, {}), seq=1001)


@scenario(settings("limits { batch { max_msgs: 2, max_inflight_per_stream: 1, max_inflight_total: 2 } }"))
def atomic_configured_limits_and_restart(js):
	for name in "STU":
		js.stream(name, allow_atomic=True)
	equal(code(atomic(js, {}, {}, {})), 10199)
	stage(js, "open", 1)
	equal(code(atomic(js, {})), 10210)
	equal(js.request("t.a", "", in_batch("open", 1)).text, "")
	equal(code(atomic(js, {}, subject="u.a")), 10210)
	js.restart()
	equal(code(js.publish("s.a", "", in_batch("open", 2, 1))), 10176)
	has(atomic(js, {}, {}), seq=2)


@scenario()
def atomic_megabytes(js):
	for storage in STORAGES:
		js.stream(allow_atomic=True, storage=storage)
		has(atomic(js, *[{}] * 20, body="x" * 1000000), count=20)
		has(atomic(js, *[{}] * 1000, body="x" * 2000), count=1000)
		has(js.state(), messages=1020)
		js.api("STREAM.DELETE.S")


@scenario()
def atomic_rollup_of_many(js):
	for storage in STORAGES:
		js.stream(allow_atomic=True, allow_rollup_hdrs=True, storage=storage)
		js.store("s.kept")
		js.fill(60000)
		has(atomic(js, {"Nats-Rollup": "sub"}, *[{}] * 999, body="x" * 1000), count=1000)
		js.reaches("S", 1001)
		js.api("STREAM.DELETE.S")


class Fast:
	def __init__(self, js, name, mode="fail", flow=100):
		self.js, self.prefix = js, f"fast.{name}.{flow}.{mode}"
		self.inbox = js.listen(self.prefix + ".>")

	def send(self, seq, operation, *expected, headers=None, body=""):
		"""Each expected reply is some of its members, or an error code."""
		self.js.post("s.a", body or str(seq), headers, f"{self.prefix}.{seq}.{operation}.$FI")
		for want in expected:
			reply = self.inbox.next().json
			has(reply | {"code": code(reply)}, **({"code": want} if isinstance(want, int) else want))
		return self


def flow(seq, msgs=100):
	return {"type": "ack", "seq": seq, "msgs": msgs}


def gap(expected, received):
	return {"type": "gap", "last_seq": expected, "seq": received}


def failed(seq, error):
	return {"type": "err", "seq": seq, "code": error}


def done(seq, count):
	return {"stream": "S", "seq": seq, "count": count}


@scenario()
def fast_flow(js):
	js.stream(allow_batched=True)
	a = Fast(js, "a", flow=2).send(1, START, flow(0, 2)).send(2, APPEND, flow(2, 2))
	has(js.state(), messages=2)
	b = Fast(js, "b", flow=4).send(1, START, flow(0, 1), flow(1, 2)).send(2, APPEND).send(3, APPEND, flow(3, 4))
	b.send(4, COMMIT_EMPTY, done(5, 3))
	a.send(3, APPEND).send(3, PING, flow(2, 2)).send(4, APPEND, flow(4, 2)).send(5, COMMIT, done(8, 5) | {"batch": "a"})
	Fast(js, "c").send(1, COMMIT, done(9, 1))
	for asked, spacing in (("x", 10), (0, 10), (70000, 500)):
		Fast(js, "d", flow=asked).send(1, START, flow(0, spacing)).send(2, COMMIT_EMPTY, {"count": 1})
	equal([m.headers for m in js.contents()], [{}] * 12)


@scenario()
def fast_gaps(js):
	js.stream(allow_batched=True)
	Fast(js, "a").send(1, START, flow(0)).send(3, APPEND, gap(2, 3), done(1, 1))
	Fast(js, "b", "ok").send(1, START, flow(0)).send(4, APPEND, gap(2, 4)).send(5, COMMIT, done(4, 5))
	Fast(js, "c").send(1, START, flow(0)).send(2, PING, gap(2, 3), done(5, 1))
	Fast(js, "d", "ok").send(1, START, flow(0)).send(2, PING, gap(2, 3), flow(0)).send(3, COMMIT, done(7, 3))
	repeated = Fast(js, "e", "ok").send(1, START, flow(0)).send(2, APPEND).send(3, APPEND)
	repeated.send(2, APPEND, gap(4, 2), done(10, 3)).send(4, APPEND, 10208)


@scenario()
def fast_errors(js):
	js.stream()
	Fast(js, "off").send(1, START, 10205)
	js.stream(verb="UPDATE", allow_batched=True)
	Fast(js, "a").send(2, START, 10206).send(1, APPEND, 10206).send(1, 5, 10206).send(0, COMMIT, 10206).send(1, PING, 10208)
	Fast(js, "b", "maybe").send(1, START, 10206)
	Fast(js, "c" * 65).send(1, START, 10207)
	Fast(js, "d").send(1, START, 10185, headers={"Nats-Required-Api-Level": 6})
	Fast(js, "e").send(1, START, flow(0)).send(2, APPEND, failed(2, 10060), done(1, 1), headers=WRONG_STREAM)
	tolerant = Fast(js, "f", "ok").send(1, START, flow(0)).send(2, APPEND, failed(2, 10060), headers=WRONG_STREAM)
	tolerant.send(3, COMMIT, done(3, 3))
	Fast(js, "g").send(1, START, flow(0), 10060, headers=WRONG_STREAM).send(2, APPEND, 10208)
	Fast(js, "h", "ok").send(1, START, flow(0)).send(2, COMMIT, failed(2, 10060), done(4, 1), headers=WRONG_STREAM)


@scenario()
def fast_duplicates(js):
	js.stream(allow_batched=True)
	same = {"Nats-Msg-Id": "x"}
	Fast(js, "a").send(1, START, flow(0), headers=same).send(2, APPEND, headers=same).send(3, COMMIT, done(2, 3))
	Fast(js, "b").send(1, COMMIT, done(1, 1) | {"duplicate": True}, headers=same)
	Fast(js, "c").send(1, START, flow(0)).send(2, COMMIT, done(3, 2), headers=same)
	Fast(js, "d").send(1, START, flow(0), headers=same).send(2, COMMIT, done(4, 2))


@scenario(limits="{ max_file: 1000 }")
def account_limit(js):
	js.stream(allow_atomic=True, allow_batched=True)
	equal(code(atomic(js, {}, {}, body="x" * 600)), 10002)
	has(js.state(), last_seq=0)
	Fast(js, "a").send(1, START, flow(0)).send(2, APPEND, failed(2, 10002), done(1, 1), body="x" * 2000)


@scenario()
def trace_only_is_a_gap(js):
	js.stream(allow_atomic=True, allow_batched=True)
	traced = {"Nats-Trace-Dest": "trace", "Nats-Trace-Only": "true"}
	events = js.listen("trace")
	equal(code(atomic(js, {}, traced, {})), 10176)
	true("batch publish does not support trace-only messages" in events.next().text, "the reason in the trace")
	Fast(js, "a").send(1, START, flow(0)).send(2, APPEND, headers=traced).send(3, APPEND, gap(2, 3), done(1, 1))


@scenario()
def counters_add_decimals_of_any_length(js):
	js.stream(allow_msg_counter=True)
	total = 0
	for step in ("-0", "+007", "-7", "-1", "1000", "1", "-1001", "9" * 4000, "2", "-1", "-2" + "0" * 4000, "-99", "123456789"):
		total += int(step)
		equal(js.publish("s.a", headers={"Nats-Incr": step})["val"], str(total))


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
