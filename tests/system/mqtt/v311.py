#!/usr/bin/env python3
"""MQTT 3.1.1; the cases that are not marked natsd_only also pass on nats-server."""

import base64
import concurrent.futures
import json
import re
import time

from harness import becomes, equal, main, test, true, wait_until
from harness.claims import ask
from harness.mqtt import (
	CONNACK,
	CONNECT,
	PUBACK,
	PUBCOMP,
	PUBLISH,
	PUBREC,
	PUBREL,
	Device,
	Message,
	api,
	config,
	consumers,
	dial,
	nats,
	packet,
	state,
	store_legacy_sessions,
	stored,
	string,
	varint,
	wait_empty,
)
from harness.operate import reload
from harness.web import page

PLAIN = config()


@test(config=PLAIN)
def first_packet(server):
	rest = b"\2\0\0" + string("a")
	for data, reply in ((b"\xc0\0", b""), (b"GET / HTTP/1.1\r\n\r\n", b""),
	                    (packet(CONNECT, string("MQIsdp") + b"\3" + rest), b""),
	                    (packet(CONNECT, string("MQTT") + b"\7" + rest), b"\x20\2\0\1")):
		c = dial(server)
		c.send(data)
		equal(c.until_eof(), reply)
	server.wait_log("must connect to the Websocket port")
	for flags in (0x01, 0x08, 0x20, 0x1c, 0x40):
		Device(server, flags=flags, code=None).closed()


@test(config=PLAIN)
def client_ids(server):
	Device(server)
	Device(server, "a/b")
	Device(server, "cid-03579431", clean=False).leave()
	for name in ("", "a.b", "a b", "a*", "a>", "a\t", "\xff", "cid-09191235"):  # the last has the same hash
		Device(server, name, clean=False, code=2)
	equal(Device(server, "cid-03579431", clean=False).present, 1)


@test(config=PLAIN)
def session_present(server):
	for clean, present in ((False, 0), (False, 1), (True, 0)):
		d = Device(server, "sub", clean=clean)
		equal(d.present, present)
		d.leave()


@test(config=PLAIN, http=True)
def takeover(server):
	old = Device(server, "a", clean=False).subscribe("t", 1)
	new = Device(server, "a", clean=False, code=None)  # its CONNACK may wait for the disk, while the ban lasts only a second
	old.closed()
	begin = time.monotonic()
	Device(server, "a", code=None).closed()
	true(time.monotonic() - begin > 0.9, "a second takeover is held")
	equal(new.take(CONNACK).rest, b"\1\0")
	equal(page(server, "connz?state=closed")["connections"][0]["reason"], "Duplicate Client ID")
	Device(server).publish("t", "x", 1)
	new.expect("t", "x", 1)


@test(config=config(rest="max_payload: 1024"))
def bad_packets(server):
	other = Device(server).subscribe("#")
	for m in (*map(Message, ("a+b", "#", "a\tb", "", "a\r\nPING", "a\0", "\xc0\x80")), Message("a", qos=3),
	          Message("a", qos=1, id=0), Message("a", "x" * 1000)):
		d = Device(server)
		d.offer(*m)
		d.closed()
	for data in (b"\xc0\1", b"\x40\xff\xff\xff\x7f", b"\x30\xff\xff\xff\xff\1", b"\x30" + varint(66565), b"\xf0\0",
	             b"\x60\2\0\1", b"\x82\2\0\1", b"\x30\2\0\5", other.connect_packet("again")):
		d = Device(server)
		d.send(data)
		d.closed()
	other.link.send_split(packet(PUBLISH, string("a") + b"x" * 999), 2)
	other.expect("a", "x" * 999)


@test(config=PLAIN, workers=(1, 2))
def qos_matrix(server):
	subscribers = [Device(server).subscribe("t", qos) for qos in range(3)]
	d, clients = Device(server), [nats(server, "t") for _ in range(2)]
	for qos in range(3):
		d.publish("t", str(qos), qos)
		for c in clients:
			equal(c.msg()[3:], (b"NATS/1.0\r\nNmqtt-Pub:%d\r\n\r\n" % qos, b"%d" % qos))
		for most, s in enumerate(subscribers):
			s.expect("t", str(qos), min(qos, most))
	for c in clients:
		c.pub("t", "nats")
		for s in subscribers:
			s.expect("t", "nats", 0)
	wait_empty(server, "msgs")
	wait_empty(server, "out")


@test(config=PLAIN)
def qos2_is_released_once(server):
	Device(server, "sub", clean=False).subscribe("t", 1).leave()
	d, c = Device(server, "pub", clean=False), nats(server, "t")
	for payload in "abc":
		d.offer("t", payload, 2)
		d.acked(PUBREC)
	c.silent()
	d.leave()
	d = Device(server, "pub", clean=False)
	for number in (1, 1, 9):
		d.release(number)
	equal(c.msg()[3:], (b"NATS/1.0\r\nNmqtt-Pub:2\r\n\r\n", b"a"))
	c.silent()
	equal((state(server, "msgs")["last_seq"], state(server, "qos2in")["messages"]), (1, 0))
	equal(stored(server, "msgs", "t"), (b"NATS/1.0\r\nNmqtt-Pub:2\r\nNats-Msg-Id:q2-1\r\n\r\n", b"a"))
	d.publish("t", "d", 1)
	equal(stored(server, "msgs", "t"), (b"NATS/1.0\r\nNmqtt-Pub:1\r\n\r\n", b"d"))


@test(config=PLAIN)
def staged_format(server):
	"""nats-server 2.14 and 2.15 write and read these very bytes."""
	headers = b"NATS/1.0\r\nNmqtt-Pub:24\r\nNmqtt-Subject:t\r\n\r\n"
	d, c = Device(server, "d", clean=False), nats(server, "t")
	d.offer("t", "ours", 2)
	d.acked(PUBREC)
	m = api(server, "STREAM.MSG.GET.$MQTT_qos2in", {"seq": 1})["message"]
	equal((m["subject"], base64.b64decode(m["hdrs"])), ("$MQTT.qos2.in.d.1", headers))
	c.send(b"HPUB $MQTT.qos2.in.d.2 %d %d\r\n%stheirs\r\n" % (len(headers), len(headers) + 6, headers))
	becomes(lambda: state(server, "qos2in")["messages"], 2, 10, every=0.02, what="the staged message")
	for number in (2, 2, 1):
		d.release(number)
	equal([m.payload for m in c.msgs(2)], [b"theirs", b"ours"])


@test(config=PLAIN)
def topics_and_subjects(server):
	d = Device(server).subscribe("#")
	for topic, subject in (("a/b", "a.b"), ("/", "/./"), ("//a", "/./.a"), ("a/", "a./"), ("a//b", "a./.b"),
	                       (".", "//"), ("a.b/c", "a//b.c"), ("//.a.//", "/././/a//././")):
		c = nats(server, subject)
		d.publish(topic, "mqtt")
		equal(c.msg().payload, b"mqtt")
		d.expect(topic, "mqtt")
		c.pub(subject, "nats")
		d.expect(topic, "nats")


@test(config=PLAIN)
def filters(server):
	d = Device(server)
	equal(d.request({"q": 2, "$MQTT/#": 0, "r": 1, "a/#/b": 0, "a\r\nb": 0}), [2, 0x80, 1, 0x80, 0x80])
	equal(d.request(dict.fromkeys(("#", "+/x", "$a/x", "foo/#"), 0)), [0] * 4)
	for topic, copies in (("$b/x", 0), ("$a/x", 1), ("foo", 2), ("foo/x", 3)):
		d.publish(topic)
		equal(len(d.drain()), copies, topic)


@test(config=PLAIN, natsd_only=True)
def changed_subscriptions(server):
	d, publisher = Device(server), Device(server)
	for qos in (1, 2, 0, 2, 1):
		d.subscribe("t/#", qos)
		publisher.publish("t", "x", 2)
		d.expect("t", "x", qos)
	d.unsubscribe("t/#")
	d.publish("t")
	d.silent()


@test(config=config('ack_wait: "200ms"'))
def redelivery(server):
	d = Device(server).subscribe("t", 2)
	Device(server).publish("t", "x", 2)
	first = d.message()
	equal((first.dup, d.message()), (False, first._replace(dup=True)))
	d.ack(PUBREC, first.id)
	for _ in range(2):
		becomes(lambda: d.read()[0], PUBREL, 10, what="PUBREL")
	d.ack(PUBCOMP, first.id)
	wait_empty(server, "out")


@test(config=config("max_ack_pending: 1"))
def max_ack_pending(server):
	d, publisher = Device(server).subscribe("t", 1).subscribe("u", 1), Device(server)
	for payload in "ab":
		publisher.publish("t", payload, 1)
	first = d.message()
	d.silent()
	d.finish(first)
	equal(d.message().payload, "b")
	reload(server, PLAIN)
	publisher.publish("u", "c", 1)
	d.expect("u", "c")


@test(config=PLAIN)
def stray_pubrec(server):
	d = Device(server).subscribe("t", 2)
	Device(server).publish("t", "x", 1)
	m = d.message()
	for number in (m.id, 99):
		d.ack(PUBREC, number)
		d.acked(PUBREL, number)
	d.finish(m)
	wait_empty(server, "msgs")
	equal(state(server, "out")["last_seq"], 0)


@test(config=PLAIN)
def streams_and_records(server):
	d = Device(server, "sub").subscribe("t/#", 1)
	keys = ("subjects", "retention", "max_msgs_per_subject", "discard")
	equal({s["config"]["name"]: [s["config"][k] for k in keys] for s in api(server, "STREAM.LIST")["streams"]}, {
		"$MQTT_sess": [["$MQTT.sess.>"], "limits", 1, "old"],
		"$MQTT_msgs": [["$MQTT.msgs.>"], "interest", -1, "old"],
		"$MQTT_rmsgs": [["$MQTT.rmsgs.>"], "limits", 1, "old"],
		"$MQTT_qos2in": [["$MQTT.qos2.in.>"], "limits", 1, "new"],
		"$MQTT_out": [["$MQTT.out.>"], "interest", -1, "old"]})
	record = json.loads(stored(server, "sess", "ZCesaM56")[1])
	equal((record["id"], record["clean"], record["subs"]), ("sub", True, {"t.>": 1}))
	for key, subject in (("t.>", "t.>"), ("t fwc", "t")):
		c = api(server, "CONSUMER.INFO.$MQTT_msgs." + record["cons"][key]["durable_name"])["config"]
		equal(c["filter_subject"], "$MQTT.msgs." + subject)
		true(re.fullmatch(r"ZCesaM56_\w{22}\$MQTT\.sub\.\w{22}", c["durable_name"] + c["deliver_subject"]), c)
	d.unsubscribe("t/#")
	wait_until(lambda: not consumers(server), "deletion of the consumers")
	d.leave()
	wait_empty(server, "sess")


@test(config=config(rest="server_name: me"))
def retained(server):
	early, d = Device(server).subscribe("a/b"), Device(server)
	d.publish("a/b", "x", 1, True)
	headers = b"NATS/1.0\r\nNmqtt-RTopic:a/b\r\nNmqtt-RFlags:3\r\nNmqtt-ROrigin:d6INCtp3\r\n\r\n"
	equal(stored(server, "rmsgs", "a.b"), (headers, b"x"))
	early.expect("a/b", "x", 0, False)
	for qos, topic in enumerate(("a/b", "+/b", "a/b/#")):
		Device(server).subscribe(topic, qos).expect("a/b", "x", min(qos, 1), True)
	d.publish("a/b", "", 1, True)
	wait_empty(server, "rmsgs")
	d.subscribe("#").silent()


@test(config=PLAIN, natsd_only=True)
def retained_beyond_the_window(server):
	d, topics = Device(server), [f"{n}/x" for n in range(1200)]
	for number, topic in enumerate(topics, 1):
		d.offer(topic, "x", 1, True, id=number)
	for number, _ in enumerate(topics, 1):
		d.acked(PUBACK, number)
	d.subscribe("+/x", 1)
	equal({d.expect()[:4] for _ in topics}, {(topic, "x", 1, True) for topic in topics})
	d.silent()


@test(config=PLAIN)
def acknowledgements_keep_their_order(server):
	d = Device(server)
	for m in [d.offer("t", "x", 1 + n % 2, n % 3 == 0, id=n) for n in range(1, 101)]:
		d.acked(PUBACK if m.qos == 1 else PUBREC, m.id)


@test(config=PLAIN)
def publish_and_hang_up(server):
	c, d = nats(server, "t"), Device(server, will=Message("t", "will"))
	for n in range(1500):
		d.offer("t", str(n), 0, True)
	d.send(b"\xe0\0")
	d.link.close()
	equal([int(m.payload) for m in c.msgs(1500)], list(range(1500)))
	wait_empty(server, "sess")
	c.silent()


@test(config=PLAIN)
def wills(server):
	d = Device(server).subscribe("w", 2)
	Device(server, will=Message("w", "left")).leave()
	for qos in range(3):
		Device(server, will=Message("w", "lost", qos, True)).link.close()
		d.expect("w", "lost", qos, False)
	Device(server).subscribe("w").expect("w", "lost", 0, True)


@test(config=config("reject_qos2_publish: true, downgrade_qos2_subscribe: true"))
def qos2_options(server):
	Device(server, will=Message("w", qos=2), code=0x10)
	d = Device(server)
	equal(d.request({"t": 2}), [1])
	d.offer("t", qos=2)
	d.closed()


@test(config=PLAIN)
def sparkplug(server):
	d, birth, death = Device(server), "spBv1.0/g/NBIRTH/n", "spBv1.0/g/NDEATH/n"
	d.publish(birth, "x", 1)
	d.subscribe("$sparkplug/#").expect("$sparkplug/certificates/" + birth, "x", 0, True)
	d.subscribe(death).publish(death, "\x08\x01\x18\x07")
	payload = d.expect(death).payload
	stamp = sum((ord(c) & 127) << 7 * i for i, c in enumerate(payload[1:-2]))
	true(abs(stamp / 1000 - time.time()) < 60 and payload.endswith("\x18\x07"), repr(payload))


@test(config=PLAIN)
def refused_store(server):
	for d, stream in ((Device(server), "rmsgs"), (Device(server), "msgs")):
		api(server, "STREAM.DELETE.$MQTT_" + stream)
		d.offer("t", "x", 1, stream == "rmsgs")
		d.closed()


@test(config=PLAIN, natsd_only=True)
def malformed_records(server):
	d, c = Device(server), nats(server)
	ask(c, "$MQTT.rmsgs.t", "null")
	d.subscribe("t").silent()
	ask(c, "$MQTT.sess.ZCesaM56", {"id": "sub", "subs": {"t": 1, "a\r\nb": 0, "u": 9}, "cons": {"t": None}})
	resumed = Device(server, "sub", clean=False)
	Device(server).publish("t", "x", 1)
	resumed.expect("t", "x", 1)


@test(config=PLAIN)
def malformed_staged_message(server):
	d = Device(server, "pub", clean=False)
	ask(nats(server), "$MQTT.qos2.in.pub.5", "x")
	d.ack(PUBREL, 5)
	d.closed()
	wait_empty(server, "qos2in")
	Device(server, "pub", clean=False).release(5)


@test(config=PLAIN)
def pubrel_before_pubrec(server):
	d, c = Device(server, "pub", clean=False), nats(server, "t")
	d.send(packet(PUBLISH | 4, string("t") + b"\0\1x") + packet(PUBREL, b"\0\1"))
	d.closed()
	server.wait_log("received before its PUBREC was sent")
	c.silent()
	Device(server, "pub", clean=False).release()
	equal(c.msg().payload, b"x")


@test(config=PLAIN)
def legacy_formats(server):
	c = nats(server)
	for name, record in (("$MQTT_sess_ZCesaM56", {"id": "sub", "subs": {"live": 0}}), ("$MQTT_sess_other", "text")):
		api(server, "STREAM.CREATE." + name, {"name": name})
		ask(c, name, record)
	api(server, "STREAM.CREATE.$MQTT_rmsgs", {"name": "$MQTT_rmsgs", "subjects": ["$MQTT.rmsgs"]})
	for topic, text in (("a", "b2xk"), ("b", "eA=="), ("a", "bmV3")):
		ask(c, "$MQTT.rmsgs", {"subject": topic, "topic": topic, "msg": text, "flags": 3})
	d = Device(server, "sub", clean=False)
	equal(d.present, 1)
	d.publish("live")
	d.expect("live")
	equal([name for name in api(server, "STREAM.NAMES")["streams"] if "sess_" in name], ["$MQTT_sess_other"])
	equal(state(server, "rmsgs")["messages"], 2)
	d.subscribe("a", 2).expect("a", "new", 1, True)
	d.subscribe("b").expect("b", "x", 0, True)


@test(config=config(rest='mappings { "$MQTT.sess.>": "elsewhere.>" }'), natsd_only=True)
def legacy_session_stays_until_its_copy_is_found(server):
	"""The copy reaches only a client, which stands in for another JetStream domain that already has the session."""
	c, old = nats(server, "elsewhere.>"), "$MQTT_sess_ZCesaM56"
	api(server, "STREAM.CREATE." + old, {"name": old})
	ask(nats(server), old, {"id": "sub", "subs": {"live": 0}})
	with concurrent.futures.ThreadPoolExecutor() as pool:
		connecting = pool.submit(Device, server, "sub", clean=False)
		c.pub(c.msg().reply, '{"error":{"code":400,"err_code":10071,"description":"wrong last sequence: 1"}}')
		true(connecting.exception() is not None, "the device is refused")
	true(old in api(server, "STREAM.NAMES")["streams"], "the old stream is kept")
	reload(server, PLAIN)
	ask(nats(server), "$MQTT.sess.ZCesaM56", {"id": "sub", "subs": {"live": 0}})
	equal(Device(server, "sub", clean=False).present, 1)
	wait_until(lambda: old not in api(server, "STREAM.NAMES")["streams"], "the old stream's deletion")


@test(config=config(rest='mappings { "$MQTT.sess.>": "elsewhere.>" }'), natsd_only=True)
def legacy_sessions_are_converted_after_a_crash(server):
	"""The first copy reaches only a client, so the server is killed in the middle of the conversion."""
	c = nats(server, "elsewhere.>")
	store_legacy_sessions(server, ["a", "b", "c"])
	_waiting = Device(server, "a", clean=False, code=None)
	c.msg()
	server.kill()
	server.configure(PLAIN)
	server.start()
	equal([Device(server, name, clean=False).present for name in "ba"], [1, 1])
	Device(server, "c").leave()
	equal(Device(server, "c", clean=False).present, 0, "a session after a clean start")


@test(config=config(rest='mappings { "$JS.API.STREAM.MSG.GET.$MQTT_sess_ZCesaM56": elsewhere }'), natsd_only=True)
def legacy_streams_are_read_only_if_they_exist(server):
	"""The mapping stands in for a leaf connection that denies the request, and keeps the conversion from ending."""
	c = nats(server, "$JS.API.STREAM.MSG.GET.*")
	store_legacy_sessions(server, ["sub"])
	equal(Device(server, "new", clean=False).present, 0)
	c.pub("$JS.API.STREAM.MSG.GET.end")
	subjects = set(iter(lambda: c.msg().subject, "$JS.API.STREAM.MSG.GET.end"))
	equal(subjects, {"$JS.API.STREAM.MSG.GET.$MQTT_sess"})


@test(config=PLAIN, natsd_only=True)
def new_sessions_ask_for_no_legacy_stream(server):
	"""Such a request would need the meta leader, and on a leaf node a permission for all streams."""
	Device(server, "first", clean=False)
	c = nats(server, "$JS.API.>")
	Device(server, "second", clean=False)
	c.pub("$JS.API.end")
	subjects = list(iter(lambda: c.msg().subject, "$JS.API.end"))
	true("$JS.API.STREAM.MSG.GET.$MQTT_sess" in subjects, "the server's requests are seen")
	equal([subject for subject in subjects if "$MQTT_sess_" in subject or subject.endswith("STREAM.NAMES")], [])


@test(config=config(rest='mappings { "$MQTT.sess.ZCesaM56": elsewhere }'), natsd_only=True)
def legacy_session_that_fails_holds_up_no_other(server):
	"""The copy of the session `sub` reaches only a client, which refuses it after the others have connected."""
	c = nats(server, "elsewhere")
	store_legacy_sessions(server, ["sub", "a"])
	equal([Device(server, name, clean=False).present for name in ("new", "a")], [0, 1])
	c.pub(c.msg().reply, '{"error":{"code":503,"err_code":10077,"description":"refused"}}')
	server.wait_log("converting the legacy stream $MQTT_sess_ZCesaM56")
	reload(server, PLAIN)
	equal(Device(server, "sub", clean=False).present, 1)


@test(config=config("max_ack_pending: 10"), natsd_only=True)
def a_reload_widens_the_window(server):
	d, publisher = Device(server).subscribe("t", 1).subscribe("u", 1).subscribe("v", 1), Device(server)
	for topic in "t" * 10 + "u" * 10 + "v" * 10:
		publisher.publish(topic, "x", 1)
	first, *_ = [d.message() for _ in range(10)]
	d.silent()
	d.finish(first)
	d.message()
	d.silent()
	reload(server, config("max_ack_pending: 20"))
	for _ in range(10):
		d.message()
	d.silent()


main()
