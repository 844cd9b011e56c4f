#!/usr/bin/env python3
"""MQTT across reconnects, kills of natsd-js and restarts."""

import contextlib
import os
import random
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import SEED, becomes, equal, main, test, wait_until
from harness.mqtt import (
	PUBACK,
	PUBCOMP,
	PUBLISH,
	PUBREC,
	PUBREL,
	SESSION_EXPIRY,
	SUBSCRIBE,
	UNSUBSCRIBE,
	WILL_DELAY,
	Device,
	Message,
	api,
	config,
	consumers,
	dial,
	nats,
	packet,
	receive,
	send_all,
	state,
	string,
	u16,
	wait_empty,
)

PLAIN = config()


def start_again(server):
	server.finish()
	os.unlink(server.log_path)
	server.start()


@test(config=PLAIN, natsd_only=True)
def a_lost_retained_message_hides_no_other(server):
	d = Device(server)
	for topic, text in ("t/a", "the damaged one"), ("t/b", "whole"):
		d.publish(topic, text, 1, retain=True)
	becomes(lambda: state(server, "rmsgs")["messages"], 2, 10, what="both messages")
	server.finish()
	for path in Path(server.dir).rglob("*.blk"):
		path.write_bytes(path.read_bytes().replace(b"the damaged one", b"THE DAMAGED ONE"))
	server.start()
	equal(state(server, "rmsgs")["lost"]["msgs"], [1])
	Device(server).subscribe("t/#").expect("t/b", "whole", 0, True)


@test(config=config('js_api_timeout: "60s"'), workers=(1, 2), natsd_only=True)
def js_is_killed_under_traffic(server):
	count = 1500
	c, got = nats(server, "t2"), {1: [], 2: []}
	subscribers = {qos: Device(server).subscribe(f"t{qos}", qos) for qos in got}
	with ThreadPoolExecutor(4) as pool:
		pid = server.role("js")
		jobs = [pool.submit(receive, subscribers[qos], count, got[qos], set()) for qos in got]
		jobs += [pool.submit(send_all, Device(server), count, qos) for qos in got]
		for mark in (100, 600):
			wait_until(lambda mark=mark: len(got[2]) > mark, "traffic")
			os.kill(pid, signal.SIGKILL)
			pid = server.role("js", other_than=pid)
		for job in jobs:
			job.result()
	for numbers in (*got.values(), [int(m.payload) for m in c.msgs(count)]):
		equal(numbers, list(range(count)))
	c.silent()
	wait_empty(server, "msgs")
	wait_empty(server, "qos2in")


@test(config=config('js_api_timeout: "60s", ack_wait: "1s"'), natsd_only=True)
def js_is_killed_while_sessions_change(server):
	def cycle(name):
		publisher = Device(server)
		while not done.is_set():
			Device(server, name, clean=False).subscribe(name + "/#", 2).leave()
			publisher.publish(name, "7", 2, True)
			d = Device(server, name, clean=False)
			equal(receive(d, 1, [], set(), to_the_end=True), [7])
			d.leave()
			d = Device(server, name).subscribe(name)
			d.expect(name, "7", 0, True)
			d.leave()
			publisher.publish(name, "", 1, True)
			cycles.append(name)

	cycles, done = [], threading.Event()
	with ThreadPoolExecutor(8) as pool, contextlib.ExitStack() as stack:
		stack.callback(done.set)
		jobs = [pool.submit(cycle, name) for name in "abcdefgh"]
		for _ in range(3):
			cycles.clear()
			wait_until(lambda: len(cycles) > 8, "traffic", 30)
			os.kill(pid := server.role("js"), signal.SIGKILL)
			server.role("js", other_than=pid)
	for job in jobs:
		job.result()
	wait_empty(server, "msgs", "consumer_count")


@test(config=config("max_ack_pending: 20"), natsd_only=True)
def subscriber_reconnects_under_traffic(server):
	for qos in (1, 2):
		Device(server, f"d{qos}", clean=False).subscribe(f"t{qos}", qos).leave()
		send_all(Device(server), 500, qos)
		got, unreleased = [], set()
		for count in range(25, 501, 25):
			d = Device(server, f"d{qos}", clean=False)
			receive(d, count, got, unreleased)
			d.leave()
		equal(got, list(range(500)))


@test(config=PLAIN, natsd_only=True)
def publisher_vanishes_after_pubrel(server):
	c, d = nats(server, "t"), Device(server, "d", clean=False)
	for n in range(30):
		d.offer("t", str(n), 2)
		d.acked(PUBREC)
		d.ack(PUBREL)
		equal(int(c.msg().payload), n)
		d.send(packet(0))
		d.link.until_eof()
		d = Device(server, "d", clean=False)
		d.release()
	c.silent()


@test(config=config("max_ack_pending: 1"), natsd_only=True)
def consumer_is_deleted_while_offline(server):
	d, publisher = Device(server, "d", clean=False).subscribe("t", 1), Device(server)
	publisher.publish("t", "old", 1)
	d.message()
	d.leave()
	api(server, "CONSUMER.DELETE.$MQTT_msgs." + consumers(server)[0]["name"])
	d = Device(server, "d", clean=False)
	publisher.publish("t", "new", 1)
	d.expect("t", "new", 1)


@test(config=config(rest="max_pending: 2MB"), natsd_only=True)
def backlog_above_max_pending(server):
	Device(server, "d", clean=False).subscribe("t", 1).leave()
	publisher = Device(server)
	for n in range(200):
		publisher.publish("t", str(n).ljust(100_000), 1)
	d = Device(server, "d", clean=False)
	equal([int(d.expect().payload) for _ in range(200)], list(range(200)))


@test(config=config(rest="accounts { $SYS { users: [{user: s, password: p}] } }"))
def restart(server):
	"""With these accounts, anonymous devices have another user name after each start."""
	Device(server, "sub", clean=False).subscribe("t", 2).leave()
	d = Device(server, "pub", clean=False)
	d.publish("t", "missed", 1, True)
	d.offer("t", "staged", 2)
	d.acked(PUBREC)
	start_again(server)
	d = Device(server, "sub", clean=False)
	equal(d.present, 1)
	d.expect("t", "missed", 1, False)
	Device(server, "pub", clean=False).release()
	d.expect("t", "staged", 2)
	Device(server).subscribe("#").expect("t", "missed", 0, True)


@test(config=PLAIN, natsd_only=True)
def sessions_expire_after_a_front_crash(server):
	devices = [Device(server, v5=True, properties=[(SESSION_EXPIRY, s)]).subscribe("t", 1) for s in (0, 1, 1000)]
	os.kill(server.role("front"), signal.SIGKILL)
	devices[0].closed()
	Device(server).leave()
	wait_until(lambda: state(server, "sess")["messages"] == len(consumers(server)) == 1, "expiry", every=0.05)


@test(config=PLAIN, natsd_only=True)
def devices_vanish_at_any_step(server):
	rng, devices = random.Random(SEED), []
	topics = [string(t) for t in ("t", "t/#", "$share/g/t")]
	packets = [packet(SUBSCRIBE, b"\0\1\0" + t + bytes([qos])) for t in topics for qos in range(3)]
	packets += [packet(UNSUBSCRIBE, b"\0\1\0" + t) for t in topics]
	packets += [packet(PUBLISH | flags, topics[0] + b"\0\1\0x") for flags in range(6)]
	packets += [packet(kind, u16(1)) for kind in (PUBACK, PUBREC, PUBREL, PUBCOMP)]
	steady = Device(server)
	for _ in range(300):
		d = Device(server, f"d{rng.randrange(8)}", True, None, clean=rng.random() < 0.3, will=Message("t", "w", 1))
		d.send(b"".join(rng.choices(packets, k=8)))
		devices.append(d)
		steady.publish("t", "x", rng.randrange(3))
		if len(devices) > 4:
			devices.pop(rng.randrange(5)).link.close()
	for d in (*devices, steady):
		d.link.close()
	for stream in ("sess", "qos2in", "msgs", "out"):
		wait_empty(server, stream)
		wait_empty(server, stream, "consumer_count")


@test(config=PLAIN, natsd_only=True)
def packet_identifiers_survive_the_front(server):
	d, publisher = Device(server, "d", clean=False).subscribe("t", 2), Device(server)
	for payload in "abc":
		publisher.publish("t", payload, 2)
	released, *unanswered = [d.message() for _ in "abc"]
	d.ack(PUBREC, released.id)
	d.acked(PUBREL, released.id)
	os.kill(server.role("front"), signal.SIGKILL)
	d.closed()
	d = Device(server, "d", clean=False)
	d.acked(PUBREL, released.id)
	equal([d.message() for _ in unanswered], [m._replace(dup=True) for m in unanswered])
	Device(server, "d").leave()
	wait_empty(server, "sess")


@test(config=config('ack_wait: "1s"'), natsd_only=True)
def front_is_killed_under_traffic(server):
	got, unreleased = [], set()
	Device(server, "d", clean=False).subscribe("t2", 2).leave()
	send_all(Device(server), 200, 2)
	for count in (50, 120, 200):
		d = Device(server, "d", clean=False)
		receive(d, count, got, unreleased)
		os.kill(pid := server.role("front"), signal.SIGKILL)
		server.role("front", other_than=pid)
	equal(sorted(got), list(range(200)))


@test(config=PLAIN)
def will_at_shutdown(server):
	Device(server, "sub", clean=False).subscribe("w", 1).leave()
	d = Device(server, will=Message("w", "down", 1))
	start_again(server)
	d.closed()
	Device(server, "sub", clean=False).expect("w", "down", 1)


@test(config=config(rest='lame_duck_grace_period: "3s", lame_duck_duration: "30s"'))
def will_in_lame_duck_mode(server):
	def is_refused():
		try:
			dial(server).close()
		except ConnectionError:
			return True
		return False

	Device(server, "sub", clean=False).subscribe("w", 1).leave()
	d = Device(server, will=Message("w", "down", 1))
	server.signal(signal.SIGUSR2)
	wait_until(is_refused, "a closed listener", every=0.02)
	d.publish("t", "x", 1)
	d.closed()
	wait_until(lambda: server.process.poll() is not None, "the shutdown")
	start_again(server)
	Device(server, "sub", clean=False).expect("w", "down", 1)


@test(config=PLAIN, natsd_only=True)
def delayed_wills_survive_a_restart(server):
	def connect(name):
		will = Message(name, "\0\xff", 0, True, [(WILL_DELAY, 1)])
		return Device(server, name, True, properties=[(SESSION_EXPIRY, 0xffffffff)], will=will)

	connect("left").leave()
	d = connect("crash")
	os.kill(server.role("front"), signal.SIGKILL)
	d.closed()
	d = connect("shutdown")
	start_again(server)
	wait_until(lambda: state(server, "rmsgs")["messages"] >= 2, "the Wills", every=0.05)
	equal(sorted(m[:2] for m in Device(server).subscribe("+").drain()), [("crash", "\0\xff"), ("shutdown", "\0\xff")])
	equal(state(server, "rmsgs")["last_seq"], 2)


@test(config=PLAIN, natsd_only=True)
def clean_session_ends_after_a_failed_request(server):
	d = Device(server)
	api(server, "STREAM.DELETE.$MQTT_rmsgs")
	d.subscribe("t", 1).closed()
	wait_empty(server, "msgs", "consumer_count")
	wait_empty(server, "sess")


main()
