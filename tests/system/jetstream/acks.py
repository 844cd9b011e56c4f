#!/usr/bin/env python3
"""Acknowledgements, exhausted deliveries, resets, and consumers whose stream changes under them."""

import time

from harness import becomes, equal, main, true
from harness.jetstream import MS, SECOND, STORAGES, code, dead_letters, has, seqs, settings
from harness.operate import reload
from harness.scenario import scenario


def prepare(js, count, retention="limits", **config):
	js.stream(retention=retention)
	js.consumer(**config)
	js.fill(count)


@scenario()
def redeliveries_come_first(js):
	prepare(js, 3)
	js.ack(js.fetch(2)[1], "-NAK")
	equal([(m.seq, m.attempt, m.number) for m in js.fetch(2)], [(2, 2, 3), (3, 1, 4)])


@scenario()
def an_acknowledgement_wakes_a_consumer_at_its_limit(js):
	"""Nothing else could wake it: no publish, pull or timer follows."""
	prepare(js, 3, max_ack_pending=1, ack_wait=3600 * SECOND)
	inbox = js.pull(3)
	for seq, verb in (2, "+ACK"), (3, "+TERM"):
		pending = inbox.next()
		equal(inbox.rest(), [])
		js.ack(pending, verb)
		becomes(lambda: js.round_trip() or seqs(inbox.queue), [seq])


def is_redelivered_after(js, delay, ack_wait, reject):
	"""A slow machine only makes the wait longer.  The margin is for the server's other clock."""
	js.stream()
	js.consumer(ack_wait=ack_wait)
	began = time.monotonic_ns()
	js.fill(1)
	reject(js.fetch()[0])
	equal(js.fetch()[0].attempt, 2)
	waited = time.monotonic_ns() - began
	true(waited >= 0.9 * delay, f"redelivered after {waited // MS} ms")


@scenario()
def no_redelivery_before_ack_wait(js):
	is_redelivered_after(js, SECOND, SECOND, lambda _: None)


@scenario()
def no_redelivery_before_the_delay_of_a_nak(js):
	is_redelivered_after(js, SECOND, 3600 * SECOND, lambda m: js.ack(m, f'-NAK {{"delay": {SECOND}}}'))


@scenario()
def deliveries_and_redeliveries_keep_their_headers(js):
	prepare(js, 0)
	js.store("s.a", body="text", headers={"Own": "1"})
	for _ in range(2):
		m, = js.fetch()
		equal((m.headers, m.text), ({"Own": "1"}, "text"))
		js.ack(m, "-NAK")


@scenario()
def last_delivery_times_out(js):
	exhausted = js.advisories("CONSUMER.MAX_DELIVERIES")
	prepare(js, 1, "workqueue", max_deliver=1, ack_wait=100 * MS)
	js.fetch()
	has(exhausted.next().json, stream_seq=1, deliveries=1)
	js.settles(num_ack_pending=0, num_redelivered=0)
	js.consumer(max_deliver=2, ack_wait=100 * MS)
	js.settles(num_redelivered=1)
	equal((js.pull(no_wait=True).next().status, exhausted.rest(), js.texts()), ("404 No Messages", [], ["0"]))


@scenario()
def max_deliver_lowered(js):
	exhausted = js.advisories("CONSUMER.MAX_DELIVERIES")
	prepare(js, 1)
	for _ in range(3):
		js.ack(js.fetch()[0], "-NAK")
	m, = js.fetch()
	js.consumer(max_deliver=2)
	js.ack(m, "-NAK")
	equal(js.pull(expires=200 * MS).next().status, "408 Request Timeout")
	equal([m.json["deliveries"] for m in exhausted.take(1) + exhausted.rest()], [4])


@scenario(natsd_only=True)
def exhausted_is_dropped(js):
	exhausted = js.advisories("CONSUMER.MAX_DELIVERIES")
	prepare(js, 1, "workqueue", max_deliver=2, ack_wait=50 * MS, metadata={"natsd.max_deliver_policy": "drop"})
	js.fetch(2)
	js.reaches("S", 0)
	equal([m.json["deliveries"] for m in exhausted.take(1) + exhausted.rest()], [2])


@scenario(natsd_only=True)
def exhausted_is_a_dead_letter(js):
	exhausted = js.advisories("CONSUMER.MAX_DELIVERIES")
	for storage in STORAGES:
		js.stream(retention="workqueue", storage=storage)
		js.stream("D", storage=storage)
		js.store("s.a", body="x", headers={"Own": "1", "Nats-Expected-Stream": "S"})
		original, = js.contents()
		inbox = js.push(max_deliver=2, metadata=dead_letters("d.a"))
		for _ in range(2):
			js.ack(inbox.next(), "-NAK")
		js.reaches("S", 0)
		letter, = js.contents("D")
		equal((letter.subject, letter.text, len(exhausted.take(1) + exhausted.rest())), ("d.a", "x", 1))
		equal(letter.headers, {"Own": "1", "Nats-Stream": "S", "Nats-Subject": "s.a", "Nats-Sequence": "1",
		                       "Nats-Time-Stamp": original.time, "Nats-Consumer": "C", "Nats-Num-Delivered": "2"})
		for name in "SD":
			js.api("STREAM.DELETE." + name)


@scenario(natsd_only=True)
def exhausted_stays_if_its_letter_is_refused(js):
	js.stream(retention="workqueue")
	js.stream("MEMORY", storage="memory")
	js.stream("SMALL", max_msg_size=1)
	js.stream("TINY", max_bytes=10)
	for n, (subject, why) in enumerate((("nowhere", "no other stream"), ("s.own", "no other stream"),
	                                    ("memory.a", "no other stream"), ("small.a", "exceeds maximum"),
	                                    ("tiny.a", "exceeds max_bytes")), 1):
		js.consumer(max_deliver=1, metadata=dead_letters(subject))
		js.store("s.a")
		js.ack(js.fetch()[0], "-NAK")
		js.awaits_letters(why)
		has(js.state(), messages=n)
	js.stream("TINY", "UPDATE")
	js.reaches("S", 0)
	has(js.state("TINY"), messages=5)


@scenario(natsd_only=True)
def a_refused_letter_keeps_its_key_until_it_is_stored(js):
	exhausted = js.advisories("CONSUMER.MAX_DELIVERIES")
	js.stream(retention="workqueue")
	js.stream("D", retention="interest")
	js.consumer(max_deliver=1, ack_wait=3600 * SECOND, metadata=dead_letters("d.a") | {"natsd.order_key": "2"})
	js.store("s.a", "s.a", "s.b")
	js.ack(js.fetch()[0], "-NAK")
	js.awaits_letters("no consumer for the letter")
	inbox = js.pull(2)
	equal((inbox.next().seq, inbox.rest(), exhausted.rest()), (3, [], []))
	js.consumer("C", "D")
	equal((inbox.next().seq, exhausted.next().json["stream_seq"]), (2, 1))
	equal([m.headers["Nats-Sequence"] for m in js.contents("D")], ["1"])


@scenario(settings(), natsd_only=True)
def a_refused_letter_outlives_a_restart_and_later_acknowledgements(js):
	prepare(js, 2, "interest", ack_policy="all", max_deliver=1, ack_wait=3600 * SECOND, metadata=dead_letters("d.a"))
	first, second = js.fetch(2)
	js.ack(first, "-NAK")
	js.restart()
	js.ack(second)
	js.stream("D")
	js.reaches("S", 0)
	equal(js.texts("D"), ["0"])


@scenario(natsd_only=True)
def extensions_are_checked(js):
	js.stream()
	for metadata in ({"natsd.max_deliver_policy": "x"}, {"natsd.dead_letter": "d"}, {"natsd.rate_limit_burst": "1"},
	                 *map(dead_letters, ("", "d.*", "$JS.API.INFO"))):
		equal(code(js.try_consumer(max_deliver=1, metadata=metadata)), 10012, str(metadata))
	equal(code(js.try_consumer(metadata=dead_letters("d"))), 10012)


@scenario()
def sampling(js):
	samples, terminated = js.listen("$JS.EVENT.METRIC.CONSUMER.ACK.S.C"), js.advisories("CONSUMER.MSG_TERMINATED")
	prepare(js, 1001, sample_freq="30%", max_ack_pending=1001)
	*acknowledged, last = js.fetch(1001)
	for m in acknowledged:
		js.post(m.reply)
	js.post(last.reply, "+TERM")
	terminated.next()  # a consumer's events arrive in order, but a reply of the API can overtake them
	count = len(samples.rest())
	true(210 < count < 400, f"{count} of 1,000 were sampled")  # six standard deviations


@scenario()
def ack_all_and_deleted_messages(js):
	prepare(js, 5, ack_policy="all")
	messages = js.fetch(5)
	js.ack(messages[0])
	js.remove(4)
	js.settles(num_ack_pending=3)
	js.ack(messages[1], "-NAK")
	equal(seqs(js.fetch()), [2])
	js.ack(messages[4], "+TERM")
	js.settles(num_ack_pending=0)


@scenario()
def ack_all_of_a_redelivery(js):
	prepare(js, 3, ack_policy="all")
	messages = js.fetch(3)
	js.ack(messages[0], "-NAK")
	js.ack(js.fetch()[0])
	js.settles(ack_floor=(1, 1))
	js.ack(messages[2])
	js.settles(ack_floor=(4, 3))


def flow_request(inbox):
	while (m := inbox.next()).status == "100 Idle Heartbeat":
		pass
	equal(m.status, "100 FlowControl Request")
	return m


def answer(js, request, last):
	js.post(request.reply, "", {"Nats-Last-Consumer": last.number, "Nats-Last-Stream": last.seq})


@scenario()
def ack_by_flow_control(js):
	js.stream(retention="workqueue")
	js.fill(3)
	inbox = js.push(ack_policy="flow_control", max_ack_pending=2)
	has(js.progress()["config"], flow_control=True, idle_heartbeat=SECOND, ack_wait=None)
	last, request = inbox.take(2)[1], flow_request(inbox)
	equal(js.request(last.reply).status, "503")
	equal(inbox.next().headers["Nats-Consumer-Stalled"], request.reply)
	has(js.progress(), num_ack_pending=2, num_redelivered=0)
	answer(js, request, last)
	js.reaches("S", 1)
	js.settles(ack_floor=(2, 2), delivered=(3, 3))


@scenario()
def flow_control_with_a_long_heartbeat(js):
	js.stream()
	for interval in (500 * MS, 61 * SECOND):
		equal(code(js.try_consumer(deliver_subject="d", ack_policy="flow_control", idle_heartbeat=interval)), 10052)
	inbox = js.push(ack_policy="flow_control", idle_heartbeat=20 * SECOND)
	has(js.progress()["config"], idle_heartbeat=20 * SECOND)
	js.fill(1)
	equal([m.status for m in inbox.take(2)], ["", "100 FlowControl Request"])


@scenario()
def work_queue_filters(js):
	js.stream(retention="workqueue")
	js.store("s.b", "s.a", "s.b")
	inbox = js.push(filter_subject="s.a", ack_policy="flow_control")
	equal(inbox.next().seq, 2)
	request = flow_request(inbox)
	js.consumer(deliver_subject=inbox.subject, filter_subject="s.b", ack_policy="flow_control")
	js.store("s.b")
	while (last := inbox.next()).seq != 4:
		pass
	answer(js, request, last)
	js.reaches("S", 4 - last.number)
	equal(js.contents()[0].seq, 1)
	js.consumer("D", filter_subject="s.c")
	equal(code(js.try_consumer("D")), 10099)


@scenario()
def interest_after_a_transform(js):
	js.stream(retention="interest", subject_transform={"src": "s.foo", "dest": "s.bar"})
	js.consumer("F", filter_subject="s.foo")
	js.consumer(filter_subject="s.bar")
	js.store("s.foo")
	js.ack(js.fetch()[0])
	js.reaches("S", 0)


@scenario()
def purge_of_a_subject(js):
	terminated = js.advisories("CONSUMER.MSG_TERMINATED")
	js.stream()
	js.store(*["s.a", "s.b"] * 3)
	for name in "ab":
		js.consumer(name, filter_subject="s." + name)
		js.ack(js.fetch(2, name)[0])
	js.api("STREAM.PURGE.S", {"filter": "s.a"})
	js.settles("a", delivered=(2, 6), ack_floor=(2, 6), num_ack_pending=0, num_pending=0)
	js.settles("b", delivered=(2, 4), num_ack_pending=1, num_pending=1)
	equal([m.text for m in terminated.rest()], [])


@scenario()
def purge_of_one_of_two_filters(js):
	js.stream(allow_rollup_hdrs=True)
	js.consumer(filter_subjects=["s.a", "s.b"])
	js.store("s.a", "s.b", "s.a", "s.b")
	js.api("STREAM.PURGE.S", {"filter": "s.b"})
	js.store("s.b", "s.b", headers={"Nats-Rollup": "sub"})
	equal(seqs(js.fetch(3)), [1, 3, 6])


@scenario()
def purge_after_a_change_of_filter(js):
	prepare(js, 1)
	js.store("s.b")
	js.fetch()
	js.consumer(filter_subject="s.b")
	js.api("STREAM.PURGE.S", {"seq": 2})
	js.settles(num_ack_pending=0, num_pending=1)


@scenario()
def purge_keeps_other_redeliveries(js):
	prepare(js, 1, ack_wait=1000 * SECOND)
	js.store("s.b", "s.a")
	for m in js.fetch(3):
		js.ack(m, "-NAK")
	js.api("STREAM.PURGE.S", {"filter": "s.b"})
	equal(seqs(js.fetch(2)), [1, 3])


@scenario()
def last_per_subject_after_purge_and_reset(js):
	js.stream()
	js.store(*("s." + token for token in "aabbccdd"))
	js.consumer(deliver_policy="last_per_subject", filter_subject="s.*")
	js.api("STREAM.PURGE.S", {"filter": "s.b"})
	messages = js.pull(10, no_wait=True).take(4)
	equal(seqs(messages), [2, 6, 8, None])
	js.ack(messages[0])
	js.store("s.c")
	reset = js.api("CONSUMER.RESET.S.C")
	has(reset["delivered"], consumer_seq=0, stream_seq=reset["reset_seq"] - 1)
	equal(seqs(js.pull(10, no_wait=True).take(3)), [8, 9, None])


@scenario()
def reset(js):
	prepare(js, 5)
	messages = js.fetch(5)
	js.ack(messages[0], "-NAK")
	js.fetch()
	has(js.api("CONSUMER.RESET.S.C", {"seq": 3}), reset_seq=3, num_ack_pending=0, num_redelivered=0, num_pending=3)
	js.post(messages[4].reply)
	has(js.progress(), ack_floor=(0, 2))
	equal([(m.seq, m.attempt, m.number) for m in js.fetch(2)], [(3, 1, 1), (4, 1, 2)])


@scenario(settings(other="natsd { events: true }"), natsd_only=True)
def reset_advisory(js):
	events = js.advisories("NATSD.RESET")
	prepare(js, 5)
	js.api("CONSUMER.RESET.S.C", {"seq": 3})
	has(events.next().json, stream="S", consumer="C", reset_seq=3)


@scenario(settings())
def both_forms_of_ack_subject(js):
	prepare(js, 3)
	old, = js.fetch()
	reload(js.server, settings(other="feature_flags { js_ack_fc_v2: true }"))
	new = js.fetch(2)
	equal((old.reply.count("."), new[0].reply.count("."), new[0].reply[:10]), (8, 10, "$JS.ACK._."))
	js.ack(old)
	js.ack(new[0])
	reload(js.server, settings())
	js.ack(new[1])
	js.settles(ack_floor=(3, 3))


@scenario()
def interest_keeps_a_message_for_the_second_consumer(js):
	js.stream(retention="interest")
	js.consumer()
	js.consumer("D")
	js.fill(1)
	js.ack(js.fetch()[0])
	equal(js.texts(), ["0"])
	js.ack(js.fetch(name="D")[0])
	js.reaches("S", 0)


@scenario()
def a_new_filter_replaces_one_that_was_in_use(js):
	js.stream()
	js.consumer(filter_subject="s.a")
	js.store("s.a", "s.a", "s.b")
	js.ack(js.fetch()[0])
	js.consumer(filter_subject="s.b")
	equal(seqs(js.fetch()), [3])


@scenario(settings())
def attempts_are_counted_across_a_restart(js):
	js.stream()
	js.consumer(ack_wait=3600 * SECOND)
	js.fill(1)
	for _ in range(3):
		js.ack(js.fetch()[0], "-NAK")
	js.restart()
	equal([(m.seq, m.attempt) for m in js.fetch()], [(1, 4)])


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
