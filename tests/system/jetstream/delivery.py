#!/usr/bin/env python3
"""Pull requests, heartbeats, pauses, rates and inactivity, and what a restart leaves of them."""

import json
import re
import signal
import time

from harness import LONG, equal, main, read_text, seconds, true
from harness.jetstream import MS, SECOND, becomes, code, from_now, has, seqs, settings
from harness.scenario import scenario

HEARTBEAT = "100 Idle Heartbeat"


def sometimes_within(least, most, measure, what):
	"""A busy machine spoils single measurements, so one good one of several is enough."""
	values = []
	while len(values) < seconds(6):
		values.append(measure())
		if least <= values[-1] <= most:
			return
	true(False, f"{what}: {values}, expected {least} to {most}")


def duration(action):
	begin = time.monotonic()
	action()
	return time.monotonic() - begin


@scenario()
def statuses(js):
	def pending(messages, size):
		return {"Nats-Pending-Messages": str(messages), "Nats-Pending-Bytes": str(size)}

	def expect(inbox, status, headers=None):
		m = inbox.next()
		equal((m.status, m.headers), (status, headers or {}))

	js.stream()
	js.consumer(max_batch=5, max_expires=60 * SECOND, max_bytes=1000, max_waiting=1, max_ack_pending=1)
	js.consumer("P", deliver_subject="d")
	expect(js.pull(name="P"), "409 Consumer is push based")
	expect(js.pull(no_wait=True), "404 No Messages")
	expect(js.pull(idle_heartbeat=SECOND), "400 Bad Request - heartbeat value too large")
	expect(js.pull(6), "409 Exceeded MaxRequestBatch of 5")
	expect(js.pull(expires=61 * SECOND), "409 Exceeded MaxRequestExpires of 1m0s")
	expect(js.pull(max_bytes=1001), "409 Exceeded MaxRequestMaxBytes of 1000")
	expect(js.pull(2, expires=10 * MS, max_bytes=9), "408 Request Timeout", pending(2, 9))
	equal(js.request("$JS.API.CONSUMER.MSG.NEXT.S.C", "", {"Nats-Required-Api-Level": 6}).status, "412 Required Api Level")
	js.fill(2)
	expect(js.pull(max_bytes=9), "409 Message Size Exceeds MaxBytes", pending(1, 9))
	inbox = js.pull(max_bytes=100)
	expect(inbox, "409 Batch Completed", pending(0, 100 - len("s.a0" + inbox.next().reply)))
	inbox = js.pull(5)
	expect(js.pull(no_wait=True), "408 Requests Pending")
	expect(js.pull(), "409 Exceeded MaxWaiting")
	js.api("CONSUMER.DELETE.S.C")
	expect(inbox, "409 Consumer Deleted")


@scenario()
def abandoned_pulls(js):
	js.stream()
	js.consumer(max_waiting=3, max_deliver=1)
	inboxes = [js.pull() for _ in range(3)]
	js.settles(num_waiting=3)
	for inbox in inboxes:
		inbox.close()
	js.settles(num_waiting=0)
	js.fill(1)
	js.post("$JS.API.CONSUMER.MSG.NEXT.S.C", reply="nobody")
	equal(js.fetch()[0].attempt, 1)
	has(js.progress(), num_redelivered=0, num_ack_pending=1)


@scenario(natsd_only=True)  # nats-server drops the request when it is asked for num_waiting
def a_pull_outlasts_a_reconnect(js):
	js.stream()
	js.consumer()
	inbox = js.pull()
	js.settles(num_waiting=1)
	inbox.close()
	js.settles(num_waiting=0)
	inbox = js.listen(inbox.subject)
	js.settles(num_waiting=1)
	js.fill(1)
	equal(inbox.next().seq, 1)


@scenario()
def a_pull_without_a_subscriber_is_activity(js):
	js.stream(storage="memory")
	deleted = js.advisories("CONSUMER.DELETED")
	js.consumer(inactive_threshold=3 * SECOND)
	js.consumer("CLOCK", inactive_threshold=500 * MS)
	has(deleted.next().json, consumer="CLOCK")
	begin = time.monotonic()
	js.post("$JS.API.CONSUMER.MSG.NEXT.S.C", reply="nobody")
	deleted.next()
	true(time.monotonic() - begin > 2.95, "deleted early")


@scenario()
def a_pull_may_precede_its_subscription(js):
	js.stream()
	js.consumer()
	js.post("$JS.API.CONSUMER.MSG.NEXT.S.C", reply="late")
	inbox = js.listen("late")
	js.settles(num_waiting=1)
	js.fill(1)
	equal(inbox.next().seq, 1)


@scenario()
def of_simultaneous_push_subscribers_one_wins(js):
	js.stream()
	bodies = [json.dumps({"stream_name": "S", "config": {"durable_name": "C", "deliver_subject": js.listen().subject}})
	          for _ in range(5)]
	js.send("".join(f"PUB $JS.API.CONSUMER.CREATE.S.C {js.replies.subject} {len(b)}\r\n{b}\r\n" for b in bodies))
	equal(sum("error" not in m.json for m in js.replies.take(5)), 1)


@scenario()
def abandoned_pulls_are_not_pinned(js):
	js.stream()
	js.consumer(priority_groups=["g"], priority_policy="pinned_client", priority_timeout=1000 * SECOND)
	js.fill(3)
	js.post("$JS.API.CONSUMER.MSG.NEXT.S.C", {"batch": 1, "group": "g"}, reply="nobody")
	equal(js.pull(group="g").next().seq, 1)
	left, live = js.pull(group="g"), js.pull(group="g")
	js.settles(num_waiting=2)
	left.close()
	js.loses_pulls(1)
	js.api("CONSUMER.UNPIN.S.C", {"group": "g"})
	equal(live.next().seq, 2)


@scenario()
def punctual_heartbeats(js):
	def beats_before_expiry():
		inbox = js.pull(name="P", expires=350 * MS, idle_heartbeat=75 * MS)
		return sum(1 for _ in iter(lambda: inbox.next().status, "408 Request Timeout"))

	js.stream(storage="memory")
	pushed = js.push(idle_heartbeat=100 * MS)
	pushed.next()
	sometimes_within(0.95, 1.05, lambda: duration(lambda: pushed.take(10)), "ten heartbeats")
	js.consumer("P")
	sometimes_within(4, 4, beats_before_expiry, "heartbeats of a pull")


@scenario()
def flow_control_stalls(js):
	js.stream(storage="memory")
	js.store(*["s.a"] * 30, body="x" * 100000)
	inbox, before = js.push(flow_control=True, idle_heartbeat=100 * MS), []
	while int((beat := inbox.next()).headers.get("Nats-Last-Consumer", 0)) < 21:  # 2 MiB
		before.append(beat)
	request, = (m for m in before if m.status == "100 FlowControl Request")
	stalled = {"Nats-Last-Consumer": "21", "Nats-Last-Stream": "21", "Nats-Consumer-Stalled": request.reply}
	equal([beat.headers, inbox.next().headers], [stalled] * 2)
	js.post(request.reply)
	js.settles(delivered=(30, 30))


@scenario()
def pause(js):
	js.stream()
	js.fill(1)
	has(js.consumer("Z", pause_until="0001-01-01T00:00:00Z")["config"]["metadata"], **{"_nats.req.level": "0"})
	has(js.consumer(pause_until=from_now(1000)), paused=True)
	has(js.consumer(description="updated"), paused=True)
	true(js.api("CONSUMER.PAUSE.S.C", {"pause_until": from_now(3000)})["pause_remaining"] > 2000 * SECOND, "not moved")
	equal(js.push("P", pause_until=from_now(1000), idle_heartbeat=100 * MS).next().status, HEARTBEAT)
	inbox = js.pull()
	js.settles(num_waiting=1, delivered=(0, 0))
	has(js.api("CONSUMER.PAUSE.S.C"), paused=False)
	equal(inbox.next().seq, 1)
	has(js.consumer(pause_until=from_now(1000)), paused=None)


@scenario()
def rate_limit(js):
	def rate():
		inbox.rest()
		m = inbox.next()
		return 50 * 8 * len(m.subject + m.reply + m.text) / duration(lambda: inbox.take(50))

	js.stream(storage="memory", max_msg_size=5000)
	for _ in range(int(seconds(500))):
		js.post("s.a", "x" * 1000)
	inbox = js.push(ack_policy="none", rate_limit_bps=400000)
	inbox.take(10)
	sometimes_within(380000, 420000, rate, "bits per second")


@scenario()
def rate_limit_extremes(js):
	js.stream(max_msg_size=1000)
	js.store("s.a")
	js.store("s.a", body="x" * 1000)
	equal(js.push(rate_limit_bps=4).next().seq, 1)
	equal(seqs(js.push("D", rate_limit_bps=80000).take(2)), [1, 2])


@scenario(natsd_only=True)
def rate_limit_burst_and_update(js):
	js.stream()
	js.store(*["s.a"] * 5, body="x" * 1000)
	burst = {"natsd.rate_limit_burst": "2200"}
	inbox = js.push(rate_limit_bps=8, metadata=burst, idle_heartbeat=100 * MS)
	equal(seqs(inbox.take(3)), [1, 2, None])
	js.consumer(deliver_subject=inbox.subject, rate_limit_bps=10**6, metadata=burst, idle_heartbeat=100 * MS)
	js.settles(delivered=(5, 5))


@scenario()
def a_new_push_consumer_is_bound_in_its_first_info(js):
	"""Otherwise a client that subscribes at the same moment binds to it too."""
	js.stream(storage="memory")
	js.listen("d.bound")
	infos = js.listen()
	for name, subject, age, expected in ("A", "d.bound", 0, True), ("B", "d.free", 0, None), ("B", "d.bound", 1.1, True):
		time.sleep(age)  # the last request updates a consumer that is no longer new
		body = json.dumps({"stream_name": "S", "config": {"durable_name": name, "deliver_subject": subject}})
		js.send(f"PUB $JS.API.CONSUMER.CREATE.S.{name} unused {len(body)}\r\n{body}\r\n"
		        f"PUB $JS.API.CONSUMER.INFO.S.{name} {infos.subject} 0\r\n\r\n")
		info = infos.next().json
		equal((info.get("name"), info.get("push_bound")), (name, expected))


@scenario(settings(), natsd_only=True)
def a_first_info_waits_for_a_slow_front(js):
	js.stream(storage="memory")
	js.listen("d.bound")
	infos = js.listen()
	js.server.signal_role("js", signal.SIGSTOP)
	js.post("$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C", "deliver_subject": "d.bound"}}, reply="unused")
	js.post("$JS.API.CONSUMER.INFO.S.C", reply=infos.subject)
	js.flush()
	js.server.signal_role("front", signal.SIGSTOP)
	js.server.signal_role("js", signal.SIGCONT)
	time.sleep(2.2)
	js.server.signal_role("front", signal.SIGCONT)
	has(infos.next().json, push_bound=True)


@scenario()
def inactive_ephemeral(js):
	js.stream(storage="memory")
	deleted, inbox = js.advisories("CONSUMER.DELETED"), js.listen("d.a")
	body = {"stream_name": "S", "action": "create", "config": {"deliver_subject": "d.a", "idle_heartbeat": 100 * MS}}
	for _ in range(2):
		has(js.api("CONSUMER.CREATE.S.C", body)["config"], inactive_threshold=5 * SECOND)
	inbox.take(3)
	begin = time.monotonic()
	inbox.close()
	becomes(lambda: js.progress().get("push_bound"), None)
	bystander = js.listen("d.*")  # a wildcard is no interest
	deleted.next()
	true(5 <= time.monotonic() - begin < 6 + seconds(1), f"deleted after {time.monotonic() - begin} s")
	equal(bystander.rest(), [])


@scenario()
def inactive_until_a_subscriber_returns(js):
	threshold = 30 if LONG else 2
	js.timeout += threshold
	js.stream(storage="memory")
	deleted = js.advisories("CONSUMER.DELETED")
	inbox = js.push(inactive_threshold=threshold * SECOND)
	inbox.close()
	becomes(lambda: js.progress().get("push_bound"), None)
	js.listen(inbox.subject)
	begin = time.monotonic()
	js.push("D", inactive_threshold=threshold * SECOND).close()
	has(deleted.next().json, consumer="D")
	true(threshold - 0.05 < time.monotonic() - begin < threshold + seconds(5), "deleted after its threshold")
	has(js.progress(), push_bound=True)


@scenario()
def inactive_short_threshold(js):
	def lifetime():
		js.consumer(deliver_subject="d", inactive_threshold=50 * MS)
		return duration(deleted.next)

	js.stream(storage="memory")
	deleted = js.advisories("CONSUMER.DELETED")
	sometimes_within(0.03, 0.1, lifetime, "seconds until deletion")


@scenario()
def inactive_after_the_last_pull(js):
	js.stream(storage="memory")
	deleted = js.advisories("CONSUMER.DELETED")
	js.consumer(inactive_threshold=2 * SECOND)
	begin = time.monotonic()
	equal(js.pull(expires=3 * SECOND).next().status, "408 Request Timeout")
	deleted.next()
	true(time.monotonic() - begin >= 5, "deleted early")


@scenario(settings())
def skipped_messages(js):
	count = 1000000 if LONG else 20000
	js.stream()
	js.consumer(deliver_subject="d", filter_subjects=["s.a+", "s.*.[x]"], idle_heartbeat=100 * MS)
	js.store("s.aa", "s.a+", "s.a+.b", "s.b.x", "s.b.[x]")
	js.fill(count)
	for expected in ([2, 5], []):
		inbox, got = js.listen("d"), []
		while (m := inbox.next()).headers != {"Nats-Last-Consumer": "2", "Nats-Last-Stream": str(count + 5)}:
			true(not m.status, str(m.headers))
			js.ack(m)
			got.append(m.seq)
		equal(got, expected)
		js.restart()


@scenario(settings(), natsd_only=True)
def idle_consumers_cause_no_wakeups(js):
	def wakeups():
		return int(re.search(r"\nvoluntary_ctxt_switches:\s+(\d+)", read_text(status))[1])

	def per_second():
		before = wakeups()
		time.sleep(1)
		return wakeups() - before

	status = f"/proc/{js.server.role('js')}/status"
	js.stream(storage="memory")
	for n in range(100):
		js.push(f"P{n}")
		js.consumer(f"C{n}")
		js.pull(name=f"C{n}")
	sometimes_within(0, 15, per_second, "wake-ups, ten of which are the store's")


def leave_state_behind(js):
	"""Returns the inbox of a waiting pull."""
	js.stream()
	js.fill(1)
	for name, config in (("due", {"ack_wait": 3 * SECOND}), ("patient", {"ack_wait": 1000 * SECOND}),
	                     ("volatile", {"mem_storage": True, "ack_wait": 1000 * SECOND})):
		js.consumer(name, **config)
		js.fetch(1, name)
	js.consumer("resumed", pause_until=from_now(seconds(4)))
	js.consumer("paused", pause_until=from_now(1000))
	inbox = js.pull(name="patient")
	js.settles("patient", num_waiting=1)
	return inbox


def check_pauses(js):
	equal(seqs(js.fetch(1, "resumed")), [1])
	for name in ("paused", "patient"):
		equal(js.pull(name=name, expires=100 * MS).next().status, "408 Request Timeout")


@scenario(settings())
def restart_of_the_server(js):
	js.stream("obs")
	js.store("obs.a")
	equal(code(js.try_consumer("x" * 256, "obs")), 10102)
	js.stream("M", storage="memory")
	leave_state_behind(js)
	js.restart(down=3)
	has(vars(js.pull(name="due", expires=2 * SECOND).next()), attempt=2)
	check_pauses(js)
	has(js.progress("patient"), num_waiting=0, num_ack_pending=1)
	equal([code(js.ask(verb)) for verb in ("CONSUMER.INFO.S.volatile", "STREAM.INFO.M")], [10014, 10059])
	has(js.state("obs"), messages=1)


@scenario(settings(), natsd_only=True)
def restart_of_natsd_js(js):
	events = js.listen("$JS.EVENT.ADVISORY.CONSUMER.PAUSE.S.resumed")
	waiting = leave_state_behind(js)
	js.kill_js()
	equal(js.fetch(1, "due")[0].attempt, 2)
	check_pauses(js)
	equal([m.json["paused"] for m in events.take(2)], [True, False])
	has(js.progress("volatile"), num_ack_pending=1)
	js.store("s.a")
	equal(waiting.next().seq, 2)


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
