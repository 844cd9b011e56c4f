#!/usr/bin/env python3
"""Stored MQTT messages: requests keep their Response Topic, and no import shows the state of MQTT under another name."""

from harness import equal, main, mqtt, test, true
from harness.mqtt import PUBACK, RESPONSE_TOPIC, Device
from harness.wire import parse_msgs

ACCOUNTS = """accounts {
	SITE { jetstream: on, exports: [{ service: "ask.*" }, { stream: ">" }, { service: "$MQTT.>" }]
		users: [{ user: local, password: p }, { user: service, password: p, permissions: { allow_responses: true } }] }
	OFFICE { jetstream: on, users: [{ user: remote, password: p }]
		imports: [{ service: { account: SITE, subject: "ask.*" } }, { stream: { account: SITE, subject: ">" }, prefix: site },
			{ service: { account: SITE, subject: "$MQTT.>" }, to: "state.>" }] }
}
"""
CONFIG = mqtt.config(rest=ACCOUNTS)
NOT_AUTHORIZED = 0x87


def answer_once(service, qos=0):
	topic = dict(service.finish(service.message()).properties)[RESPONSE_TOPIC]
	service.publish(topic, "noon", qos)
	service.offer(topic, "again", 1)
	service.acked(PUBACK, code=NOT_AUTHORIZED)


@test(workers=(2,), config=CONFIG, natsd_only=True)
def stored_request_can_be_answered(server):
	for user in ("local", "remote"):
		for qos in (0, 1, 2):
			service = Device(server, v5=True, user="service").subscribe(f"ask/{user}{qos}", qos)
			caller = Device(server, v5=True, user=user).subscribe(f"answer/{qos}", qos)
			caller.publish(f"ask/{user}{qos}", "time?", qos, properties=[(RESPONSE_TOPIC, f"answer/{qos}")])
			answer_once(service, qos)
			caller.expect(f"answer/{qos}", "noon", qos)


@test(workers=(2,), config=CONFIG, natsd_only=True)
def request_waits_for_a_service_that_is_away(server):
	def connect():
		return Device(server, "s", v5=True, user="service", clean=False, properties=[(mqtt.SESSION_EXPIRY, 600)])
	for user in ("local", "remote"):
		connect().subscribe("ask/time", 1).leave()
		caller = Device(server, v5=True, user=user).subscribe("änswer".encode().decode("latin-1"))
		caller.publish("ask/time", "time?", 1, properties=[(RESPONSE_TOPIC, "änswer".encode().decode("latin-1"))])
		service = connect()
		answer_once(service)
		equal(caller.message().payload, "noon")
		caller.leave()
		service.leave()


@test(workers=(2,), config=CONFIG, natsd_only=True)
def retained_request_can_be_answered(server):
	caller = Device(server, v5=True, user="local").subscribe("answer")
	caller.publish("ask/time", "time?", 1, retain=True, properties=[(RESPONSE_TOPIC, "answer")])
	for qos in (0, 1):
		answer_once(Device(server, v5=True, user="service").subscribe("ask/time", qos))
		caller.expect("answer", "noon")


@test(workers=(2,), config=CONFIG, natsd_only=True)
def import_does_not_rename_the_state(server):
	clerk = mqtt.nats(server, "site.>", **{"user": "remote", "pass": "p"})
	lamp = Device(server, "lamp", user="local", clean=False).subscribe("orders", 1)
	lamp.publish("secret", "code", 1)
	subjects = [m.subject for m in parse_msgs(clerk.flush())]
	true("site.secret" in subjects, "the message itself crosses")
	equal([subject for subject in subjects if "$MQTT." in subject], [])
	clerk.hpub("state.msgs.orders", b"NATS/1.0\r\nNmqtt-Pub:1\r\n\r\n", b"forged")
	clerk.flush()
	Device(server, user="local").publish("orders", "real", 1)
	lamp.expect("orders", "real")


main()
