#!/usr/bin/env python3
"""MQTT sessions on several workers (docs/internals/ownership.md).  A client ID's home is random, so each case uses many."""

import os
import signal

from harness import Server, Skip, becomes, equal, main, test, true
from harness.certs import Authority
from harness.mqtt import (
	CONNACK,
	DISCONNECT,
	PUBACK,
	PUBLISH,
	SESSION_EXPIRY,
	SUBACK,
	SUBSCRIBE,
	WILL_DELAY,
	Device,
	Message,
	config,
	consumers,
	dial,
	nats,
	packet,
	string,
	u16,
	wait_empty,
)
from harness.server import server_binary
from harness.web import page
from harness.wire_tls import context
from harness.wire_ws import WsClient, request, ws_config

CROWD = 24
CA = Authority()
CERT = CA.issue("a", san="IP:127.0.0.1")
TLS = f'tls {{ cert_file: "{CERT.cert}", key_file: "{CERT.key}", timeout: 20 }}'
case = test(config=config(), workers=(8,), http=True, natsd_only=True)


class Hasty(Device):
	"""Sends more packets in one write with its CONNECT, and reads nothing yet."""

	def __init__(self, server, name, more, link=None):
		self.more = more
		super().__init__(server, name, code=None, link=link)

	def connect_packet(self, *args, **options):
		return super().connect_packet(*args, **options) + self.more


def subscription(topic, qos=0):
	return packet(SUBSCRIBE, u16(1) + string(topic) + bytes([qos]))


def client_ids(server):
	return sorted(c.get("mqtt_client", "") for c in page(server, "connz")["connections"] if c["type"] == "mqtt")


def encrypted(server):
	link = dial(server)
	link.socket = context().wrap_socket(link.socket)
	return link


def websocket(server):
	link = WsClient(server, upgrade=False)
	link.auto_pong = False
	equal(link.http(request(path="/mqtt")), 101)
	return link


@test(config=config(TLS, ws_config()), workers=(8,), http=True, natsd_only=True)
def input_behind_connect_moves_with_the_connection(server):
	large, devices = "x" * 70_000, {}
	for n in range(CROWD):
		link = encrypted(server) if n % 2 else websocket(server)
		more = subscription(f"t/{n}") + b"".join(packet(PUBLISH, string(f"t/{n}") + text.encode()) for text in ("a", large))
		devices[n] = Hasty(server, f"d{n}", more, link)
	for n, d in devices.items():
		equal((d.take(CONNACK).rest, d.codes(SUBACK)), (b"\0\0", [0]))
		d.expect(f"t/{n}", "a")
		d.expect(f"t/{n}", large)
	equal(client_ids(server), sorted(f"d{n}" for n in devices))
	equal(page(server, "varz")["total_connections"], CROWD)


@test(config=config(rest=f"max_connections: {CROWD}"), workers=(8,), http=True, natsd_only=True)
def a_connection_counts_once_also_if_it_closes_on_its_way(server):
	for n in range(CROWD):
		Hasty(server, f"gone{n}", b"").link.close()
	becomes(lambda: len(page(server, "connz?state=closed")["connections"]), CROWD)
	devices = [Device(server, f"d{n}") for n in range(CROWD)]
	dial(server).expect_eof()
	for d in devices:
		d.silent()


def with_password(password):
	return config(rest=f"authorization {{ users: [{{user: stays, password: p}}, {{user: changes, password: {password}}}] }}")


@test(config=with_password("p0"), workers=(8,), http=True, natsd_only=True)
def a_reload_reaches_connections_that_move(server):
	"""A client with the former password is closed, whether the reload comes before its login or after it."""
	Device(server, user="stays").leave()
	for number in range(4):
		links = [dial(server) for _ in range(2 * CROWD)]
		server.configure(with_password(f"p{number + 1}"))
		devices = []
		for n, link in enumerate(links):
			if n == CROWD:
				server.signal(signal.SIGHUP)
			login = {"user": "changes", "password": f"p{number}"} if n % 2 else {"user": "stays"}
			devices.append(Device(server, f"d{number}-{n}", code=None, link=link, **login))
		server.wait_log("Reloaded server configuration", count=number + 1)
		for d in devices[1::2]:
			d.link.until_eof()
		for d in devices[::2]:
			equal(d.take(CONNACK).rest, b"\0\0")
			d.leave()


@case
def of_two_clients_with_one_id_one_stays(server):
	Device(server).leave()
	rivals = [Hasty(server, f"d{n // 2}", b"") for n in range(2 * CROWD)]
	becomes(lambda: len(page(server, "connz?state=closed")["connections"]), 1 + CROWD)
	equal(client_ids(server), sorted(f"d{n}" for n in range(CROWD)))
	del rivals


@case
def clients_that_wait_for_jetstream_keep_their_order(server):
	receiver = nats(server, "t.*")
	devices = [Device(server, f"d{n}") for n in range(2 * CROWD)]
	for n, d in enumerate(devices):
		for i in range(6):
			d.offer(f"t/{n}", str(i), i % 2, id=1 + i)
	for d in devices:
		for number in 2, 4, 6:
			d.acked(PUBACK, number)
	got = receiver.msgs(6 * len(devices))
	for n in range(len(devices)):
		equal([int(m.payload) for m in got if m.subject == f"t.{n}"], list(range(6)))


@test(server=False, natsd_only=True)
def sessions_outlast_another_number_of_workers():
	def restart(workers):
		server.finish()
		os.unlink(server.log_path)
		server.workers = workers
		server.configure(config())
		server.start()

	with Server(config(), 1) as server:
		for n in range(CROWD):
			Device(server, f"d{n}", clean=False).subscribe("t", 1).leave()
		for workers in 8, 3:
			Device(server).publish("t", str(workers), 1)
			restart(workers)
			for n in range(CROWD):
				d = Device(server, f"d{n}", clean=False)
				d.expect("t", str(workers), 1)
				d.leave()
			wait_empty(server, "msgs")

		will = Message("wills", "x", 1, properties=[(WILL_DELAY, 2)])
		Device(server, "heir", clean=False).subscribe("wills", 1).leave()
		devices = [Device(server, f"w{n}", v5=True, will=will, properties=[(SESSION_EXPIRY, 600)]) for n in range(CROWD)]
		restart(8)
		heir = Device(server, "heir", clean=False)
		for _ in devices:
			heir.expect("wills", "x", 1)
		heir.silent()


@test(server=False, natsd_only=True)
def sessions_of_an_earlier_release_resume_on_all_workers():
	def member(n):
		return Device(server, f"m{n}", v5=True, clean=False, properties=[(SESSION_EXPIRY, 600)])

	if not (old := os.environ.get("NATSD_OLD")):
		raise Skip("NATSD_OLD is not set")
	with Server(config(), 2, binary=old) as server:
		for n in range(CROWD):
			Device(server, f"d{n}", clean=False).subscribe("t/#", 1 + n % 2).leave()
			member(n).subscribe("$share/g/jobs", 1).leave()
		Device(server).publish("t/a", "x", 2)
		Device(server).publish("jobs", "y", 1)
		server.finish()
		os.unlink(server.log_path)
		server.binary, server.workers = server_binary(), 8
		server.configure(config())
		server.start()
		for n in range(CROWD):
			Device(server, f"d{n}", clean=False).expect("t/a", "x", 1 + n % 2)
		member(0).expect("jobs", "y", 1)


@case
def a_group_lasts_until_its_last_member_on_any_worker_leaves(server):
	members = [Device(server, v5=True).subscribe("$share/g/jobs", 1) for _ in range(CROWD)]
	for d in members[1:]:
		d.unsubscribe("$share/g/jobs")
	Device(server).publish("jobs", "x", 1)
	members[0].expect("jobs", "x", 1)
	members[0].unsubscribe("$share/g/jobs")
	equal(consumers(server), [])


@case
def a_member_who_joins_while_the_last_one_leaves_has_a_consumer(server):
	"""A client that leaves has its consumer deleted in its worker's next turn.  The others keep all workers busy."""
	publisher, old = Device(server), Device(server).subscribe("$share/g/jobs", 1)
	others = [nats(server) for _ in range(8)]
	for _ in range(CROWD):
		new = Device(server)
		old.send(packet(DISCONNECT))
		for c in others:
			c.send(b"PUB nobody 0\r\n\r\n" * 1000)
		new.subscribe("$share/g/jobs", 1)
		old.link.until_eof()
		publisher.publish("jobs", "x", 1)
		new.expect("jobs", "x", 1)
		old = new


@test(config=config(rest='authorization { users: [{user: all, password: p},'
                         '{user: few, password: p, permissions: {subscribe: {deny: "jobs.secret"}}}] }'),
      workers=(8,), natsd_only=True)
def a_stored_job_finds_its_permitted_member_on_any_worker(server):
	denied = [Device(server, user="few").subscribe("$share/g/jobs/+", 1) for _ in range(CROWD)]
	member, publisher = Device(server, user="all").subscribe("$share/g/jobs/+", 1), Device(server, user="all")
	for n in range(CROWD):
		publisher.publish("jobs/secret", str(n), 1)
		member.expect("jobs/secret", str(n), 1)
	for d in denied:
		d.silent()


@case
def a_subscriber_gets_a_concurrent_retained_message(server):
	"""The ballast has so many receivers that the publisher's turn, and with it the store, takes a while."""
	publisher, devices = Device(server), [Device(server) for _ in range(6)]
	with nats(server) as crowd:
		crowd.send("".join(f"SUB ballast q{n} {n}\r\n" for n in range(100)).encode())
		crowd.flush()
		for n in range(8):
			publisher.send(packet(PUBLISH | 3, string(f"r/{n}") + u16(1) + b"x") + packet(PUBLISH, string("ballast")) * 100)
			for d in devices:
				d.send(subscription(f"r/{n}"))
			publisher.acked(PUBACK)
			for d in devices:
				equal(d.codes(SUBACK), [0])
				true(f"r/{n}" in [m.topic for m in d.drain()], "the message, live or retained")
			crowd.flush()


main()
