#!/usr/bin/env python3
"""Absurd and very large values are accepted or refused, and end no process: that would fail the server's final check."""

from harness import equal, main, true
from harness.jetstream import MS, STORAGES, becomes, code, dead_letters, has, in_batch, schedule, settings
from harness.scenario import scenario

NUMBERS = (0, -1, 2**31, 2**32, 2**62, 2**63 - 2, 2**63 - 1, 2**63, 2**64 - 2, 2**64 - 1, 2**64, -2**63, "1e9", "+1")
LONG_SUBJECTS = ("s." + "x" * 5000, "s." + "x" * 60000, "s" + ".x" * 30000, "s." + "x" * 70000)
TEXTS = ("", " ", "\0", "s.\0", "%s%n", '"\\', "é", "s.a b", "s.a\tb", "s.a\nb", "s..", ">", *LONG_SUBJECTS, *NUMBERS)
LAST_SEQUENCE = 2**64 - 2
PAST = "@at 2020-01-01T00:00:00Z"


def survives(js):
	"""The same natsd-js has handled everything so far, and a new one can load it."""
	names = js.api("STREAM.NAMES")["streams"]
	for _ in range(2):
		for name in names:
			js.state(name)
		equal(js.server.complaints(), [])
		js.restart()


@scenario(settings(), natsd_only=True)
def batch_headers(js):
	js.stream(allow_atomic=True, allow_batched=True)
	for n, value in enumerate(TEXTS):
		for name in (*in_batch(0, 0, 1), "Nats-Required-Api-Level", "Nats-Msg-Id", "Nats-Request-Info"):
			js.post("s.a", "", in_batch(n, 1) | {name: value})
			has(js.publish("s.a", "", in_batch(n, 2, 1) | {name: value}), stream="S")
	for value in NUMBERS:
		for operation in range(5):
			for seq, op in ((1, 0), (value, operation), (value, 4), (2, 1)):
				js.post("s.a", reply=f"fast.{value}-{operation}.{value}.ok.{seq}.{op}.$FI")
	for reply in ("a.$FI", "1.0.$FI", "ok.1.0.$FI", "1.ok.1.0.$FI"):
		inbox = js.listen(reply)
		js.post("s.a", reply=reply)
		equal(code(inbox.next().json), 10206)
	survives(js)


def batch_of(js, *subjects, body="", headers=()):
	"""Its first reply that is not empty."""
	inbox = js.listen()
	for seq, subject in enumerate(subjects, 1):
		js.post(subject, body, in_batch("b", seq, int(seq == len(subjects))) | dict(headers), inbox.subject)
	return next(m.json for m in inbox.take(len(subjects)) if m.text)


@scenario(settings(), natsd_only=True)
def batch_that_the_store_refuses(js):
	js.stream(allow_atomic=True, subject_transform={"src": "s.long", "dest": LONG_SUBJECTS[-1]})
	equal(code(batch_of(js, "s.a", "s.long")), 10077)
	js.stream("T", allow_atomic=True, first_seq=LAST_SEQUENCE - 1)
	equal(code(batch_of(js, "t.a", "t.a", "t.a")), 10077)
	equal([js.state(name)["messages"] for name in "ST"], [0, 0])


@scenario(settings(), natsd_only=True)
def batch_larger_than_a_segment(js):
	for storage, count, size in (("memory", 400, 10000), ("memory", 60, 100000), ("file", 300, 60000)):
		js.stream(allow_atomic=True, storage=storage)
		has(batch_of(js, *["s.a"] * count, body="x" * size), count=count)
		js.kill_js()
		has(js.state(), messages=count, last_seq=count)
		js.api("STREAM.DELETE.S")
	js.stream(allow_atomic=True, storage="memory")
	for seq in range(1, 68):  # one by one: together they would fill the ring
		equal(js.request("s.a", "x" * 1000000, in_batch("b", seq)).text, "")
	equal(code(js.publish("s.a", "x" * 1000000, in_batch("b", 68, 1))), 10199)
	has(js.state(), messages=0)


@scenario(settings(), natsd_only=True)
def batch_that_displaces_many(js):
	js.timeout *= 4  # The roll-ups take seconds of CPU, which this server shares with dozens of others.
	subjects = [f"s.{n}" for n in range(1000)]
	for config, headers in (({"allow_rollup_hdrs": True}, {"Nats-Rollup": "sub"}), ({"max_bytes": 2100000}, {})):
		js.stream(allow_atomic=True, storage="memory", **config)
		for _ in range(10):
			js.send("".join(f"PUB {subject} 0\r\n\r\n" for subject in subjects) * 10)
			js.state()
		has(batch_of(js, *subjects, body="x" * 2000, headers=headers), count=1000)
		true(js.state()["bytes"] <= 2100000, "too little was removed")
		js.api("STREAM.DELETE.S")


@scenario(settings(), natsd_only=True)
def schedule_headers(js):
	js.stream(allow_msg_schedules=True, allow_msg_ttl=True, republish={"src": "s.>", "dest": "r.>"})
	js.listen("r.>")
	js.push(ack_policy="none")
	cases = [schedule(PAST) | {"Nats-Schedule" + suffix: value} for value in TEXTS
	         for suffix in ("", "r", "-Target", "-Source", "-TTL", "-Time-Zone", "-Rollup", "-Next")]
	cases += [{"Nats-Schedule-Next": "purge", "Nats-Scheduler": value} for value in TEXTS]
	cases += [schedule(form.format(n)) for n in NUMBERS for form in ("@every {}ns", "@every {}h", "59/{} * * * * *")]
	cases += [schedule(f"@at {year}-01-01T00:00:00+23:59") for year in ("0000", "1677", "2263", "9999")]
	for n, headers in enumerate([*cases, schedule("1," * 30000 + "1 * * * * *"), schedule(PAST, "s.end")]):
		has(js.publish(f"s.job.{n}", "", headers), stream="S")
	becomes(lambda: js.texts(subject="s.end"), [""])
	survives(js)


@scenario(settings(), natsd_only=True)
def replies_of_an_origin(js):
	"""The test plays the origin."""
	requests = js.listen("far.CONSUMER.CREATE.>")
	origin = {"name": "S", "external": {"api": "far"}}

	def accept(name, config, deliver, value=0):
		js.stream(name, **config)
		while f'.stream":"{name}"' not in (m := requests.next()).text:
			pass
		js.post(m.reply, {"name": "C", "config": {"deliver_subject": deliver, "idle_heartbeat": value},
		                  "delivered": {"stream_seq": value}}, {"Nats-Stream-Identity": deliver})
		js.state(name)

	for n, value in enumerate(TEXTS):
		accept(f"T{n}", {"sources": [origin]}, value)
	for n, value in enumerate(NUMBERS):
		accept(f"N{n}", {"mirror": origin}, f"d.{n}", value)
		js.stream(f"N{n}", "UPDATE")
		for _ in range(3):
			has(js.publish(f"n{n}.a"), stream=f"N{n}")
	accept("A", {"sources": [origin]}, "d")
	for value in TEXTS:
		js.hpub("d", f"NATS/1.0 100 Idle Heartbeat\r\nNats-Consumer-Stalled: $JS.FC.{value}\r\n\r\n".encode())
	survives(js)


@scenario(settings(), natsd_only=True)
def long_subjects_in_streams(js):
	js.stream("O")
	js.store("o.a")
	js.listen("s.>")
	for n, subject in enumerate(LONG_SUBJECTS):
		for i, more in enumerate(({"filter_subject": subject}, {"subject_transforms": [{"src": "o.a", "dest": subject}]},
		                          {"external": {"api": subject}}, {"external": {"api": "far", "deliver": subject}},
		                          {"consumer": {"name": "C", "deliver_subject": subject}}, {"name": subject[2:]})):
			js.try_stream(f"A{n}{i}", sources=[{"name": "O"} | more])
			js.try_stream(f"M{n}{i}", mirror={"name": "O"} | more)
		js.try_stream(f"L{n}", subjects=[f"l{subject}"])
		for key in ("republish", "subject_transform"):
			js.try_stream(f"{key}{n}", **{key: {"src": f"{key}{n}.a", "dest": subject}})
			js.request(f"{key}{n}.a")
	js.stream("LAST", mirror={"name": "O"})
	js.reaches("LAST", 1)
	survives(js)


@scenario(settings(), natsd_only=True)
def long_subjects_in_consumers(js):
	js.stream()
	js.stream("O")
	js.store("o.a")
	for n, subject in enumerate(LONG_SUBJECTS):
		js.try_consumer(f"P{n}", "O", deliver_subject=subject)
		js.try_consumer(f"G{n}", "O", deliver_subject="d", deliver_group=subject)
		js.try_consumer(f"F{n}", filter_subject=subject)
		js.ask("STREAM.PURGE.S", {"filter": subject})
		if not code(js.try_consumer(f"D{n}", "O", max_deliver=1, ack_wait=MS, metadata=dead_letters(subject))):
			js.fetch(1, f"D{n}", "O")
			becomes(lambda n=n: js.api(f"CONSUMER.INFO.O.D{n}", {"natsd_diagnose": True})["natsd"]["code"] in
			        ("caught_up", "dead_letter_waits"), True)
	survives(js)


@scenario(settings(other="max_payload: 20MB"), natsd_only=True)
def largest_messages(js):
	"""Each is larger than a segment of the journal."""
	body = "x" * (17 << 20)
	for storage in STORAGES:
		js.stream(storage=storage, allow_msg_schedules=True, allow_atomic=True)
		js.stream("D", storage=storage)
		js.stream("M", storage=storage, mirror={"name": "D"})
		js.push(filter_subject="s.out", headers_only=True, max_deliver=1, ack_wait=MS, metadata=dead_letters("d.a"))
		js.request("s.job", body, schedule(PAST) | in_batch("b", 1))
		has(js.publish("s.a", "", in_batch("b", 2, 1)), count=2)
		js.reaches("M", 1)
		true(js.state("M")["bytes"] > len(body), "the copy is too small")
		for name in "SDM":
			js.api("STREAM.DELETE." + name)


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
