#!/usr/bin/env python3
"""API requests that take long, are repeated, or outlast natsd-js."""

import datetime
import json
import os
import signal
import time

from harness import becomes, equal, main, seconds, test, true
from harness.jetstream import JetStream, has
from harness.storage import create, settings

on_files = test(config=settings(), natsd_only=True)


@on_files
def other_streams_answer_during_long_work(server):
	count = 30000
	with JetStream(server) as js:
		for name in "ST":
			create(js, name, storage="memory")
		for start in range(0, count, 5000):
			js.send(b"".join(b"PUB S.%05d 0\r\n\r\n" % i for i in range(start, start + 5000)))
			equal(js.state("S")["messages"], start + 5000)

		def beside(verb, body):
			inbox = js.replies.subject
			js.send(f"PUB $JS.API.STREAM.{verb}.S {inbox} {len(body)}\r\n{body}\r\nPUB T.x {inbox} 0\r\n\r\n".encode())
			first, second = (m.json for m in js.replies.take(2))
			equal(first.get("stream"), "T", "the first reply")
			return second

		listed = beside("INFO", '{"subjects_filter":"S.*","offset":7}')
		true(list(listed["state"]["subjects"]) == [f"S.{i:05}" for i in range(7, count)], "the page")
		equal(beside("PURGE", f'{{"seq":{count}}}')["purged"], count - 1)


@on_files
def a_repeated_request_id_gets_the_first_reply(server):
	with JetStream(server) as js, JetStream(server) as audit:
		create(js, "S")
		js.pipeline([("S.x", b"")] * 3)
		audit.sub("$JS.EVENT.ADVISORY.API")
		audit.flush()

		def ask(verb, body=b"", request_id="one"):
			return js.publish(f"$JS.API.STREAM.{verb}.S", body, {"Nats-Request-Id": request_id})

		equal([ask("MSG.DELETE", b'{"seq":1}').get("success") for _ in range(2)], [True, True], "a deferred reply")
		begin = time.monotonic()
		equal([ask("PURGE", request_id=i)["purged"] for i in ("one", "one", "two")], [2, 2, 0])
		js.state("S")
		equal([json.loads(m.payload)["subject"].split(".")[-2] for m in audit.msgs(4)], ["DELETE", "PURGE", "PURGE", "INFO"])
		becomes(lambda: ask("PURGE")["purged"], 0, 10, every=0.1, what="the id to be forgotten")
		true(time.monotonic() - begin > 4.9, "it was forgotten early")


@on_files
def a_pause_outlasts_natsd_js(server):
	with JetStream(server) as js, JetStream(server) as events:
		create(js, "S")
		js.publish("S.x", b"held")
		js.consumer()
		events.sub("$JS.EVENT.ADVISORY.CONSUMER.PAUSE.S.C")
		events.flush()
		until = time.time() + seconds(4)  # for a sync and a restart on a busy machine
		text = datetime.datetime.fromtimestamp(until, datetime.UTC).isoformat()
		true(js.api("CONSUMER.PAUSE.S.C", {"pause_until": text})["paused"], "not paused")
		os.kill(server.role("js"), signal.SIGKILL)
		equal(js.fetch()[0].payload, b"held")
		true(time.time() >= until - 0.001, "delivered during the pause")
		equal([json.loads(m.payload)["paused"] for m in events.msgs(2)], [True, False])


@on_files
def consumers_follow_a_limit_that_removes_whole_blocks(server):
	count = 70000
	with JetStream(server) as js:
		js.stream()
		for start in range(0, count, 5000):
			js.send(b"".join(b"PUB s.%d.%d 0\r\n\r\n" % (i % 2, i // 1000) for i in range(start, start + 5000)))
			js.reaches("S", start + 5000)
		js.consumer(filter_subject="s.0.*")
		js.fetch(5)
		ended = js.listen("$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.>")
		has(js.stream(verb="UPDATE", max_msgs=3000)["state"], messages=3000, first_seq=count - 2999, num_subjects=6)
		has(js.api("CONSUMER.INFO.S.C"), num_ack_pending=0, num_pending=1500)
		equal([m.json["stream_seq"] for m in ended.take(5)], [1, 3, 5, 7, 9])


main()
