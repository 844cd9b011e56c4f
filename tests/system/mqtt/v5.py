#!/usr/bin/env python3
"""MQTT 5.0."""

import functools
import time

from harness import becomes, equal, main, test, true, wait_until
from harness import mqtt as device
from harness.mqtt import (
	ALIAS,
	ALIAS_MAXIMUM,
	ASSIGNED_ID,
	AUTH_METHOD,
	CONTENT_TYPE,
	CORRELATION,
	FORMAT,
	MAXIMUM_PACKET,
	MESSAGE_EXPIRY,
	PUBCOMP,
	PUBREC,
	PUBREL,
	RECEIVE_MAXIMUM,
	RESPONSE_TOPIC,
	SESSION_EXPIRY,
	SUBSCRIPTION_ID,
	USER,
	WILL_DELAY,
	Message,
	config,
	consumers,
	nats,
	packet,
	u16,
	wait_empty,
)

Device = functools.partial(device.Device, v5=True)
case = functools.partial(test, config=config(), natsd_only=True)
NO_LOCAL, RETAIN_AS_PUBLISHED, RETAINED_IF_NEW, RETAINED_NEVER = 4, 8, 0x10, 0x20


def lasting(server, name, expiry=0xfffffffe, window=100, **options):
	return Device(server, name, clean=False, properties=[(SESSION_EXPIRY, expiry), (RECEIVE_MAXIMUM, window)], **options)


@case(config=config(rest="natsd { mqtt5: false }"))
def turned_off(server):
	equal(Device(server, code=None).link.until_eof(), b"\x20\2\0\1")
	Device(server, v5=False)


@case()
def assigned_id(server):
	first = lasting(server, "")
	second = lasting(server, first.offered[ASSIGNED_ID])
	equal((second.present, ASSIGNED_ID in second.offered), (1, False))
	first.closed(0x8e)


@case(config=config(rest="max_payload: 1024"))
def reason_codes(server):
	Device(server, properties=[(AUTH_METHOD, "SCRAM-SHA-1")], code=0x8c)
	Device(server, properties=[(RECEIVE_MAXIMUM, 0)], code=0x82)
	Device(server, "a.b", code=0x85)
	for topic, properties, code in (("#", [], 0x90), ("", [], 0x82), ("", [(ALIAS, 1)], 0x82), ("t", [(ALIAS, 0)], 0x94),
	                                ("t", [(FORMAT, 1)] * 2, 0x82), ("t", [(WILL_DELAY, 1)], 0x81),
	                                ("t", [(RESPONSE_TOPIC, "a 0\r\nPING")], 0x82), ("t", [(USER, ("a", "\0"))], 0x81),
	                                ("t", [(CONTENT_TYPE, "x" * 1024)], 0x95)):
		d = Device(server)
		d.offer(topic, properties=properties)
		d.closed(code)
	d = Device(server)
	equal(d.request({"t": 1, "a#": 0, "$share//t": 0, "$share/g": 0, "$share/g/$MQTT/#": 0}), [1] + [0x8f] * 4)
	equal(d.unsubscribe("t", "u"), [0, 0x11])
	d.ack(PUBREL)
	d.acked(PUBCOMP, code=0x92)
	server.finish()
	d.closed(0x8b)


@case()
def properties_on_every_path(server):
	properties = [(RESPONSE_TOPIC, "r/a.b"), (FORMAT, 1), (CONTENT_TYPE, "text/plain"), (CORRELATION, "\0\xff\r\n"),
	              *((USER, pair) for pair in (("b", "1"), ("a", " 2"), ("b", "3"), ("", ""), ("Content-Type", "x")))]
	d, old = Device(server).subscribe("t", 2), Device(server, v5=False).subscribe("t")
	for qos in range(3):
		Device(server).publish("t", "x", qos, True, properties)
		d.expect("t", "x", qos, False, properties)
		old.expect("t", "x")
		Device(server).subscribe("t", 2).expect("t", "x", qos, True, properties)
	Device(server, will=Message("t", "will", 1, False, properties)).leave(code=4)
	d.expect("t", "will", 1, False, properties)


@case(workers=(2,))
def requests_in_both_directions(server):
	d, c = Device(server).subscribe("device/+"), nats(server, "service.*")
	d.publish("service/a", properties=[(RESPONSE_TOPIC, "device/r"), (USER, ("k", "v")), (CORRELATION, "id")])
	m = c.msg()
	equal(m[2:4], ("device.r", (b"NATS/1.0\r\nNmqtt-Pub:0\r\nNmqtt-Response:device/r\r\nk:v\r\n"
	                           b"Nmqtt-Correlation:aWQ=\r\n\r\n")))
	c.hpub(m.reply, b"NATS/1.0\r\nNmqtt-Correlation: aWQ=\r\nContent-Type: a/b\r\nk: w\r\nbad: \xff\r\n\r\n", b"x",
	       "service.r")
	d.expect("device/r", "x", 0, False,
	         [(RESPONSE_TOPIC, "service/r"), (CORRELATION, "id"), (CONTENT_TYPE, "a/b"), (USER, ("k", "w"))])


@case()
def properties_inject_no_headers(server):
	pairs = (("a", "b\r\n\r\nMSG t 1 0"), ("a\nb", "c"), ("a:b", "c"), ("Nats-Rollup", "all"), ("nats-msg-id", "1"),
	         ("Nmqtt-Subject", "other"), ("Nmqtt-Pub", "0"))
	properties = [(CONTENT_TYPE, "a\r\nNats-TTL: 1"), *((USER, pair) for pair in pairs)]
	d, c = Device(server).subscribe("t", 2), nats(server, "t")
	for qos in range(3):
		Device(server).publish("t", "x", qos, False, properties)
		equal([line.split(b":")[0] for line in c.msg().header.splitlines()],
		      [b"NATS/1.0", b"Nmqtt-Pub", *[b"Nmqtt-Property"] * len(properties), b""])
		d.expect("t", "x", qos, False, properties)


@case()
def topic_aliases(server):
	d = Device(server).subscribe("+")
	last = d.offered[ALIAS_MAXIMUM]
	for sent, meant in (("a", "a"), ("", "a"), ("b", "b"), ("", "b")):
		d.publish(sent, properties=[(ALIAS, last)])
		d.expect(meant, "", 0, False, [])
	d.offer("a", properties=[(ALIAS, last + 1)])
	d.closed(0x94)


@case()
def a_publisher_beyond_the_receive_maximum(server):
	d = Device(server)
	numbers = range(1, d.offered[RECEIVE_MAXIMUM] + 1)
	for n in (*numbers, 1):
		d.offer("t", "", 2, id=n)
	for n in (*numbers, 1):
		d.acked(PUBREC, n)
	d.offer("t", "", 2, id=len(numbers) + 1)
	d.closed(0x93)


@case()
def receive_maximum(server):
	d, publisher = lasting(server, "d", window=1).subscribe("t", 2), Device(server)
	for payload in "abc":
		publisher.publish("t", payload, 2)
	refused = d.message()
	d.silent()
	d.send(packet(PUBREC, u16(refused.id) + b"\x80"))
	d.expect("t", "b")
	d.expect("t", "c")
	wait_empty(server, "msgs")


@case()
def redelivery_after_a_reconnect(server):
	d, publisher = lasting(server, "d").subscribe("t", 1), Device(server)
	for payload in "abc":
		publisher.publish("t", payload, 1)
	sent = [d.message() for _ in "abc"]
	d.leave()
	publisher.publish("t", "d", 1)
	d = lasting(server, "d", window=1)
	for m in sent:
		equal(d.message(), m._replace(dup=True))
		d.silent()
		d.finish(m)
	d.expect("t", "d")


@case(config=config('ack_wait: "50ms"'))
def no_redelivery_while_connected(server):
	d = Device(server).subscribe("t", 1)
	Device(server).publish("t", "x", 1)
	m = d.message()
	wait_until(lambda: consumers(server)[0]["delivered"]["consumer_seq"] > 2, "redeliveries", every=0.02)
	d.silent()
	d.finish(m)
	wait_empty(server, "msgs")


@case()
def maximum_packet_size(server):
	d, publisher = Device(server, properties=[(MAXIMUM_PACKET, 100)]).subscribe("t", 1), Device(server)
	for qos, fits in ((0, 94), (1, 92)):
		publisher.publish("t", "x" * (fits + 1), qos)
		publisher.publish("t", "x" * fits, qos)
		d.expect("t", "x" * fits)
	wait_empty(server, "msgs")


@case(config=config(rest="max_payload: 1024"))
def announced_packet_size_is_accepted(server):
	d = Device(server)
	for qos in (1, 2):
		d.publish("t", "x" * (d.offered[MAXIMUM_PACKET] - 9), qos)


@case()
def subscription_options(server):
	identifier = [(SUBSCRIPTION_ID, 268435455)]
	lasting(server, "d").subscribe("t", 1 | NO_LOCAL | RETAIN_AS_PUBLISHED, identifier).leave()
	d, other = lasting(server, "d"), Device(server)
	for qos in (0, 1):
		d.publish("t", "own", qos)
		other.publish("t", "x", qos, True)
		d.expect("t", "x", qos, True, identifier)
	for options, copies in ((RETAINED_IF_NEW, 1), (RETAINED_IF_NEW, 0), (0, 1), (RETAINED_NEVER, 0)):
		equal(len(other.subscribe("t", options).drain()), copies)


@case()
def shared_subscriptions(server):
	publisher = Device(server)
	publisher.publish("t", "retained", 1, True)
	members = [Device(server).subscribe("$share/g/t", 1) for _ in range(2)]
	alone = Device(server).subscribe("$share/h/t", 1)
	for qos in (0, 1):
		for n in range(40):
			publisher.publish("t", str(n), qos)
			alone.expect("t", str(n), qos)
		wait_until(lambda: all(c["num_pending"] == 0 for c in consumers(server)), "deliveries")
		first, second = ([int(m.payload) for m in d.drain()] for d in members)
		equal(sorted(first + second), list(range(40)))
		true(first and second, "both members are served")
	members[0].leave()
	equal(sorted(int(members[1].expect().payload) for _ in first), first, "unacknowledged messages move")
	members[1].leave()
	alone.unsubscribe("$share/h/t")
	wait_empty(server, "msgs", "consumer_count")
	equal(alone.request({"$share/g/t": 2}), [1])


@case()
def session_and_message_expiry(server):
	lasting(server, "offline").subscribe("t/+", 1).leave()
	slow, d = lasting(server, "slow", window=1).subscribe("t/+", 1), Device(server)
	for topic, expiry in (("t/first", 1000), ("t/short", 1), ("t/long", 1000)):
		d.publish(topic, "x", 1, topic != "t/first", [(MESSAGE_EXPIRY, expiry)])
	begin = time.monotonic()
	lasting(server, "short").subscribe("u", 1).leave(properties=[(SESSION_EXPIRY, 1)])
	becomes(lambda: len(consumers(server)), 2, 10, every=0.05, what="expiry of the session")
	true(time.monotonic() - begin > 0.9, "the session lasted a second")
	equal(lasting(server, "short").present, 0)
	slow.expect("t/first")
	true(dict(slow.expect("t/long").properties)[MESSAGE_EXPIRY] < 1000, "the time in the queue counts")
	offline = lasting(server, "offline")
	true(900 < dict(offline.expect("t/first").properties)[MESSAGE_EXPIRY] < 1000, "the expiry counts down")
	offline.expect("t/long")
	equal([m.topic for m in d.subscribe("t/+").drain()], ["t/long"])


@case()
def will_delay_and_keep_alive(server):
	def will(text, delay):
		return Message("w", text, properties=[(WILL_DELAY, delay)])

	d, begin = Device(server).subscribe("w"), time.monotonic()
	quiet = [Device(server, v5=v5, keep_alive=1) for v5 in (False, True)]
	lasting(server, "back", will=will("cancelled", 1000)).leave(code=4)
	lasting(server, "back").leave(properties=[(SESSION_EXPIRY, 0)])
	Device(server, will=will("session ended", 1000)).link.close()
	d.expect("w", "session ended")
	lasting(server, "late", will=will("delayed", 1)).link.close()
	d.expect("w", "delayed", 0, False, [])
	true(time.monotonic() - begin > 0.9, "the Will waited")
	quiet[0].closed()
	true(time.monotonic() - begin > 1.4, "keep-alive allows half as much again")
	quiet[1].closed(0x8d)


@case()
def unsubscribe_keeps_the_receive_maximum(server):
	d, publisher = lasting(server, "d", window=1).subscribe("a", 1).subscribe("b", 1), Device(server)
	publisher.publish("a", "x", 1)
	first = d.message()
	d.unsubscribe("a")
	publisher.publish("b", "y", 1)
	becomes(lambda: consumers(server)[0]["num_ack_pending"], 1, 10, every=0.02, what="the delivery")
	d.silent()
	d.finish(first)
	d.expect("b", "y")


@case()
def unsubscribe_completes_qos2(server):
	"""Without a PUBREL the subscriber would drop the next message that has this identifier."""
	d = lasting(server, "d").subscribe("t", 2)
	Device(server).publish("t", "x", 2)
	m = d.message()
	d.unsubscribe("t")
	d.leave()
	lasting(server, "d").acked(PUBREL, m.id)


@case()
def repetition_keeps_qos2(server):
	d = lasting(server, "d").subscribe("t", 2)
	Device(server).publish("t", "x", 2)
	m = d.message()
	d.subscribe("t", 1).leave()
	equal(lasting(server, "d").message(), m._replace(dup=True))


@case(config=config(rest="max_payload: 2000"))
def will_above_max_payload(server):
	"""These properties are five times as large as headers."""
	lasting(server, "d").leave()
	Device(server, "d", will=Message("t", properties=[(USER, ("", ""))] * 200), code=0x95)
	equal(lasting(server, "d").present, 1)


@case()
def too_many_filters_in_a_packet(server):
	d = Device(server)
	for count, code in ((4097, 0x97), (4096, 0)):
		equal(set(d.request({str(n): RETAINED_NEVER for n in range(count)})), {code})


main()
