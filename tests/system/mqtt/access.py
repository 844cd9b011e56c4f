#!/usr/bin/env python3
"""The MQTT listener: logins, permissions, TLS, WebSocket, reload and monitoring."""

import json
import re
import select
import signal
import ssl
import time

from harness import LONG, Server, becomes, claims, equal, main, test, true, wait_until
from harness.certs import Authority
from harness.mqtt import (
	CONNACK,
	PUBACK,
	PUBREC,
	RECEIVE_MAXIMUM,
	RESPONSE_TOPIC,
	Device,
	Message,
	api,
	config,
	consumers,
	dial,
	nats,
	port,
	wait_empty,
)
from harness.operate import reload
from harness.web import page
from harness.wire_ws import WsClient, request, ws_config


def limited(permissions=""):
	return config(rest="no_auth_user: all\nauthorization { users: [{user: all, password: p},"
	                   "{user: u, password: p, permissions: {" + permissions + "}}] }")


def accounts(*names):
	entries = [f"{name} {{ jetstream: enabled, users: [{{user: {name}, password: p}}] }}\n" for name in names]
	return ("system_account: S\naccounts {\n" + "".join(entries) +
	        "S { users: [{user: s, password: p}] }\nN { users: [{user: n, password: p}] }\n}")


def websocket(server):
	link = WsClient(server, upgrade=False)
	link.auto_pong = False
	equal(link.http(request(path="/mqtt")), 101)
	true("sec-websocket-protocol: mqtt" in map(str.lower, link.response), link.response)
	return link


@test(config=config("authorization { user: u, password: p }", "authorization { user: other, password: p }"))
def passwords(server):
	Device(server, user="u")
	Device(server, user="", code=4)
	for user, password in ((None, ""), ("u", "wrong"), ("u", "p\0"), ("other", "p")):
		Device(server, user=user, password=password, code=5)


@test(config=config('js_api_timeout: "2s"', accounts("a", "b")))
def accounts_are_separate(server):
	a, b = (Device(server, "same", user=user) for user in "ab")
	a.publish("t", "x", 1, True)
	b.subscribe("#", 1).silent()
	Device(server, user="n", code=None).closed()


@test(config=config(rest=accounts("a", "b")), workers=(2,), natsd_only=True)
def reload_removes_an_account(server):
	a, b = (Device(server, v5=True, user=user, will=Message("t", qos=1)).subscribe("t", 2) for user in "ab")
	reload(server, config(rest=accounts("b")))
	a.closed(0x87)
	reload(server, config(rest=accounts("a", "b")))
	for user, d in (("a", Device(server, user="a").subscribe("t", 2)), ("b", b)):
		Device(server, user=user).publish("t", "x", 2)
		d.expect("t", "x", 2)


@test(config=config(rest=claims.config(claims.account(claims.A, limits=claims.JETSTREAM))))
def bearer_jwt(server):
	def login(code=0, bearer=True, **body):
		return Device(server, user="any", password=claims.user(claims.A, bearer_token=bearer, **body), code=code)

	login(allowed_connection_types=["MQTT"]).publish("t", "x" * 100, 1)
	login(5, bearer=False)
	login(5, allowed_connection_types=["STANDARD", "MQTT_WS"])
	d = login(payload=10)
	d.offer("t", "x" * 100)
	d.closed()


@test(config=limited("publish: {deny: secret}"))
def denied_publish(server):
	watcher, d = Device(server).subscribe("+", 2), Device(server, user="u")
	for qos in range(3):
		Device(server, user="u", will=Message("secret", "x", qos, True)).link.close()
		d.publish("secret", "x", qos, True)
		d.publish("open", "x", qos)
		watcher.expect("open")
	watcher.subscribe("secret").silent()
	wait_empty(server, "qos2in")
	server.wait_log("Publish Violation")


@test(config=limited("publish: {deny: secret}, subscribe: {deny: secret}"), natsd_only=True)
def denials_and_internal_topics(server):
	Device(server, v5=True, user="u", password="wrong", code=0x87)
	d = Device(server, v5=True, user="u")
	equal(d.request({"secret": 0, "$share/g/secret": 1}), [0x87] * 2)
	for topic, response in (("secret", "r"), ("$MQTT/msgs/secret", "r"), ("$MQTT/sess/x", "r"), ("t", "$MQTT/sess/x"),
	                        ("$JS/API/STREAM/MSG/GET/$MQTT_rmsgs", "r"), ("$JS/ACK/$MQTT_msgs/c/1/1/1/1/0", "r"),
	                        ("t", "$JS/API/STREAM/PURGE/$MQTT_sess")):
		for qos, kind in ((1, PUBACK), (2, PUBREC)):
			d.offer(topic, "x", qos, properties=[(RESPONSE_TOPIC, response)])
			d.acked(kind, code=0x87)


@test(config=limited("subscribe: {deny: t.secret}"))
def denied_delivery(server):
	publisher = Device(server)
	publisher.publish("t/secret", "retained", 1, True)
	d = Device(server, "d", clean=False, user="u").subscribe("t/+", 2)
	equal(d.request({"t/secret": 0}), [0x80])
	for qos in range(3):
		publisher.publish("t/secret", "x", qos)
		publisher.publish("t/open", "x", qos)
		d.expect("t/open")
	d.leave()
	publisher.publish("t/secret", "x", 1)
	publisher.publish("t/open", "x", 1)
	Device(server, "d", clean=False, user="u").expect("t/open")


@test(config=limited("subscribe: {deny: t.secret}"), natsd_only=True)
def denied_delivery_to_a_shared_subscription(server):
	d, publisher = Device(server, v5=True, user="u").subscribe("$share/g/t/+", 1), Device(server)
	for qos in (0, 1):
		publisher.publish("t/secret", "x", qos)
		publisher.publish("t/open", "x", qos)
		d.expect("t/open")


@test(config=limited(), natsd_only=True)
def reload_denies_waiting_deliveries(server):
	d = Device(server, v5=True, user="u", properties=[(RECEIVE_MAXIMUM, 1)]).subscribe("t/+", 1)
	for topic in ("t/first", "t/secret", "t/open"):
		Device(server).publish(topic, "x", 1)
	first = d.message()
	becomes(lambda: consumers(server)[0]["num_ack_pending"], 3, 10, every=0.02, what="deliveries")
	reload(server, limited("subscribe: {deny: t.secret}"))
	d.finish(first)
	d.expect("t/open")


@test(config=limited("publish: {deny: t.secret}"), natsd_only=True)
def nats_wildcards_in_topics_are_literal(server):
	owner, d = Device(server), Device(server, user="u")
	owner.publish("t/secret", "kept", 1, True)
	owner.subscribe("t/secret", 1).expect("t/secret", "kept")
	for topic in ("t/*", "t/>", ">"):
		for payload in ("forged", ""):
			d.publish(topic, payload, 1, True)
	owner.subscribe("t/secret", 1).expect("t/secret", "kept")
	owner.silent()


@test(config=limited('subscribe: {deny: "$MQTT.sub.>"}'))
def denied_delivery_subjects(server):
	equal(Device(server, user="u").request({"a": 1, "b": 0}), [0x80, 0])


@test(config=limited(), natsd_only=True)
def reload_revokes_permissions(server):
	d, other = Device(server, user="u", will=Message("old", "will")), Device(server)
	d.publish("old", "x", 1, True)
	d.subscribe("secret", 1).subscribe("open", 1)
	reload(server, limited("publish: {deny: old}, subscribe: {allow: open}"))
	for qos in (0, 1):
		other.publish("secret", "x", qos)
		other.publish("open", "x", qos)
		d.expect("open")
	other.subscribe("old")
	d.offer("#")
	d.closed()
	other.publish("open", qos=1)
	other.silent()


@test(config=limited(), natsd_only=True)
def a_forbidden_subscribe_keeps_the_backlog(server):
	Device(server, "d", clean=False, user="u").subscribe("t", 1).leave()
	Device(server).publish("t", "kept", 1)
	reload(server, limited("subscribe: {deny: t}"))
	d = Device(server, "d", clean=False, user="u")
	equal(list(d.request({"t": 1})), [0x80])
	d.leave()
	reload(server, limited())
	Device(server, "d", clean=False, user="u").expect("t", "kept", 1)


@test(config=config())
def reload_options(server):
	reload(server, config('ack_wait: "7s"'))
	Device(server, "d", clean=False).subscribe("t", 1)
	equal(consumers(server)[0]["config"]["ack_wait"], 7 * 10**9)
	server.configure(config("js_domain: other"))
	server.signal(signal.SIGHUP)
	server.wait_log("config reload not supported for MQTT")


@test(server=False, workers=(2,))
def tls(workers):
	def settings(cert):
		return config(f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{ca.cert}", timeout: 20,'
		              "verify_and_map: true }", 'authorization { users: [{user: "CN=known"}] }')

	def login(cert, code=0):
		context, link = ssl.create_default_context(cafile=ca.cert), dial(server)
		context.verify_flags = ssl.VERIFY_DEFAULT
		context.load_cert_chain(cert.cert, cert.key)
		link.socket = context.wrap_socket(link.socket, server_hostname="localhost")
		return Device(server, link=link, code=code)

	ca = Authority()
	known, unknown = (ca.issue(name, san="DNS:localhost") for name in ("known", "unknown"))
	with Server(settings(known), workers) as server:
		login(unknown, 5)
		before = login(known).subscribe("t", 1)
		reload(server, settings(unknown))
		after = login(known)
		equal(after.link.socket.getpeercert(True), unknown.der())
		after.publish("t", "x" * 100_000, 1)
		before.expect("t", "x" * 100_000, 1)


@test(config=config(rest=ws_config("authorization { user: w, password: w }")), workers=(1, 2))
def over_websocket(server):
	devices = [Device(server, link=websocket(server)).subscribe("t", 2) for _ in range(4)]
	Device(server, link=websocket(server)).publish("t", "x" * 100_000, 2)
	for d in devices:
		d.expect("t", "x" * 100_000, 2)
		d.send(b"\xe0")
		d.send(b"\0")
		d.link.expect_close(1000, "Client Closed")


@test(config=config(rest=ws_config() + "authorization { users: [{user: tcp, password: p, connection_types: [MQTT]},"
                                       "{user: ws, password: p, connection_types: [MQTT_WS]}] }"))
def connection_types(server):
	for user, by_tcp, by_websocket in (("tcp", 0, 5), ("ws", 5, 0)):
		Device(server, user=user, code=by_tcp)
		Device(server, user=user, code=by_websocket, link=websocket(server))


@test(config=config("max_ack_pending: 7", accounts("a")), http=True, workers=(2,))
def monitoring(server):
	events = nats(server, "$SYS.ACCOUNT.a.*", **{"user": "s", "pass": "p"})
	devices = [Device(server, name, user="a").subscribe("t/+") for name in ('q"', "other")]
	(c,) = page(server, "connz?subs=1&mqtt_client=q%22")["connections"]
	equal((c["mqtt_client"], c["type"], c["subscriptions_list"]), ('q"', "mqtt", ["t.*"]))
	options = page(server, "varz")["mqtt"]
	equal((options["port"], options["max_ack_pending"]), (port(server), 7))
	true(any(s["subject"] == "t.*" for s in page(server, "subsz?subs=1")["subscriptions_list"]), "t.* in /subsz")
	devices[0].leave()
	for kind in (".CONNECT", ".DISCONNECT"):
		client = json.loads(next(m for m in iter(events.msg, None) if m.subject.endswith(kind)).payload)["client"]
		equal((client["client_id"], client["client_type"]), ('q"', "mqtt"))


@test(config=limited(), natsd_only=True)
def sessions_belong_to_their_user(server):
	def intrude():
		for clean in (False, True):
			Device(server, "d", clean=clean, code=5)

	d = Device(server, "d", clean=False, user="u").subscribe("t", 1)
	intrude()
	d.silent()
	d.leave()
	Device(server).publish("t", "x", 1)
	intrude()
	d = Device(server, "d", clean=False, user="u")
	d.expect("t", "x")
	d.leave()
	Device(server, "d", user="u").leave()
	Device(server, "d", clean=False).leave()
	reload(server, limited() + "natsd { mqtt_isolation: false }")
	equal(Device(server, "d", clean=False, user="u").present, 1)


@test(config=limited(), workers=(2,), natsd_only=True)
def internal_subjects_are_closed_to_users(server):
	clients = [nats(server, "$MQTT.>") for _ in range(2)]
	d = Device(server).subscribe("t", 2)
	Device(server).publish("t", "x", 2, True)
	d.expect("t", "x")
	for c in clients:
		c.silent()
	traced = b"HPUB t 42 42\r\nNATS/1.0\r\nNats-Trace-Dest:$MQTT.sess.x\r\n"
	for line in (b"PUB $MQTT.msgs.t 0", b"PUB t $MQTT.sess.x 0", traced):
		clients[0].send(line + b"\r\n\r\n")
		true(b"Permissions Violation" in clients[0].line(), line)
	d.silent()


@test(config="no_auth_user: u, authorization { users: [{user: u, password: p}] }")
def internal_subjects_are_open_without_mqtt(server):
	c = nats(server, "$MQTT.>")
	c.pub("$MQTT.t", "x", "$MQTT.reply")
	equal(c.msg().payload, b"x")


@test(config=config(rest="""accounts {
	A { jetstream: enabled, users: [{user: a, password: p}], exports: [{service: in}], mappings: {in: t} }
	B { jetstream: enabled, users: [{user: b, password: p}], imports: [{service: {account: A, subject: in}}] }
}"""))
def service_import(server):
	Device(server, "d", clean=False, user="a").subscribe("t", 2).leave()
	for qos in (1, 2):
		Device(server, user="b").publish("in", "x", qos)
	d = Device(server, "d", clean=False, user="a")
	for qos in (1, 2):
		d.expect("t", "x", qos)
	d.silent()


@test(config=config(rest="""no_auth_user: b, accounts {
	A { jetstream: enabled, users: [{user: a, password: p}],
	    exports: [{service: "$JS.API.>", response_type: stream}, {stream: "copy.>"}] }
	B { jetstream: enabled, users: [{user: b, password: p}], imports: [
	    {service: {account: A, subject: "$JS.API.>"}, to: "A.API.>"}, {stream: {account: A, subject: "copy.>"}}] }
}"""))
def retained_from_a_source_stream(server):
	publisher, d = Device(server, user="a"), Device(server)
	source = {"name": "$MQTT_rmsgs", "external": {"api": "A.API", "deliver": "copy"}}
	api(server, "STREAM.UPDATE.$MQTT_rmsgs", api(server, "STREAM.INFO.$MQTT_rmsgs")["config"] | {"sources": [source]})
	for payloads in (["x"], []) * 5:
		publisher.publish("t", "".join(payloads), 1, True)
		becomes(lambda: [m.payload for m in d.subscribe("t").drain()], payloads, 10, every=0.02,
		        what=f"retained {payloads}")
	wait_empty(server, "rmsgs")


@test(config=config(rest="natsd { mqtt_flapper: true }"), natsd_only=True)
def back_off(server):
	delays = [0, 0, 0, 1, 2] + ([4, 8, 16, 30, 30] if LONG else [])
	for delay in delays:
		begin = time.monotonic()
		d = Device(server, "d", code=None)
		wait_until(lambda d=d: select.select([d.link.socket], [], [], 1)[0], "CONNACK", 60)
		true(time.monotonic() - begin >= delay, f"a delay of {delay} s")
		equal(d.take(CONNACK).rest, b"\0\0")
		d.leave()
	equal(re.findall(r"delaying it by (\d+)s", server.settled_log()), [str(delay) for delay in delays if delay])


main()
