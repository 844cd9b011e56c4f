#!/usr/bin/env python3
"""Random devices, reloads and kills of natsd-js, beside sessions whose QoS guarantees are checked.

$NATSD_SEED repeats the choices of a run, and $NATSD_CHURN_ROUNDS makes it longer.
"""

import contextlib
import os
import random
import select
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import SEED, equal, main, test, wait_until
from harness.mqtt import (
	DISCONNECT,
	MESSAGE_EXPIRY,
	PUBACK,
	PUBCOMP,
	PUBREC,
	PUBREL,
	RECEIVE_MAXIMUM,
	SESSION_EXPIRY,
	SUBSCRIBE,
	UNSUBSCRIBE,
	WILL_DELAY,
	Device,
	Message,
	config,
	packet,
	receive,
	string,
	u16,
	wait_empty,
)
from harness.web import page

ROUNDS = int(os.environ.get("NATSD_CHURN_ROUNDS") or 30)
KILL_EVERY = 30
BATCH = 8
NAMES = [f"d{n}" for n in range(6)]
TOPICS = ["a", "a/b", "a/c", "/", "spBv1.0/g/NBIRTH/n"]
FILTERS = [*TOPICS, "#", "a/#", "+/+", "t1", "t2", "$share/g/a/#", "$share/g/t2", "a/#/b"]


def settings(window=20, denied="none"):
	users = f'{{user: steady, password: p}}, {{user: u, password: p, permissions {{ subscribe {{ deny: "{denied}" }} }}}}'
	return config(f'js_api_timeout: "60s", ack_wait: "1s", max_ack_pending: {window}',
	              f"authorization {{ timeout: 60, users: [{users}] }}\nno_auth_user: steady")


def some_message(rng, timer):
	return Message(rng.choice(TOPICS), rng.choice(["", "x", "x" * 5000]), rng.randrange(3), rng.random() < 0.3,
	               rng.choice([[], [(timer, 1)]]), rng.randint(1, 3))


def some_device(server, rng):
	properties = [(SESSION_EXPIRY, rng.choice([0, 1, 1000])), (RECEIVE_MAXIMUM, rng.choice([1, 100]))]
	return Device(server, rng.choice(NAMES), rng.random() < 0.5, None, clean=rng.random() < 0.3, user="u",
	              will=rng.choice([None, some_message(rng, WILL_DELAY)]), properties=properties)


def act(d, rng):
	"""Sends one packet, whatever the server has sent."""
	choice, head, filters = rng.random(), u16(1) + d.block(), map(string, rng.choices(FILTERS, k=2))
	if choice < 0.2:
		d.send(packet(SUBSCRIBE, head + b"".join(f + bytes([rng.randrange(3)]) for f in filters)))
	elif choice < 0.3:
		d.send(packet(UNSUBSCRIBE, head + b"".join(filters)))
	elif choice < 0.55:
		m = d.offer(*some_message(rng, MESSAGE_EXPIRY)._replace(dup=choice < 0.45))
		if m.qos == 2 and m.dup:
			d.ack(PUBREL, m.id)
	elif choice < 0.99:
		d.ack(rng.choice([PUBACK, PUBREC, PUBCOMP]), rng.randint(1, 8))
	else:
		d.send(packet(DISCONNECT))


def churn(server, rng, done):
	devices, pace = [], Device(server)
	while not done.is_set():
		devices.append(some_device(server, rng))
		for _ in range(4):
			for d in rng.choices(devices, k=6):
				with contextlib.suppress(ConnectionError):
					act(d, rng)
					if select.select([d.link.socket], [], [], 0)[0]:
						d.link.socket.recv(1 << 20)
			pace.publish("a", "x", 1)
		if len(devices) > 5:
			devices.pop(rng.randrange(len(devices))).link.close()
	for d in (*devices, pace):
		d.link.close()


def resume(server, name, rng, old=None):
	"""The old connection ends without DISCONNECT, and its unread packets are lost."""
	if old:
		old.send(packet(0))
		old.link.until_eof()
		old.link.close()
	d = Device(server, name, rng.random() < 0.5, clean=False, properties=[(SESSION_EXPIRY, 1000)])
	equal(d.present, int(old is not None), "session present")
	return d


def publish_batch(server, d, rng, qos, first):
	"""Returns the publisher, which may reconnect at either step of QoS 2."""
	def offer(dup):
		for n in ids:
			d.offer(f"t{qos}", str(first + n - 1), qos, id=n, dup=dup)

	def release(_):
		for n in ids:
			d.ack(PUBREL, n)

	ids = range(1, BATCH + 1)
	for step, reply in [(offer, PUBACK)] if qos == 1 else [(offer, PUBREC), (release, PUBCOMP)]:
		step(False)
		if qos == 2 and rng.random() < 0.2:
			for _ in range(rng.randrange(2)):
				d.take(reply)
			d = resume(server, "pub2", rng, d)
			step(True)
		equal([d.take(reply).number() for _ in ids], list(ids))
	return d


def subscribe(server, d, rng, qos):
	got, unreleased, count = [], set(), ROUNDS * BATCH
	while len(receive(d, min(count, len(got) + rng.randint(1, 30)), got, unreleased)) < count:
		d = resume(server, f"sub{qos}", rng, d)
	receive(d, count, got, unreleased, to_the_end=True)
	d.leave()
	equal([(n, payload) for n, payload in enumerate(got) if n != payload][:10], [], f"misplaced at QoS {qos}")


@test(config=settings(), http=True, natsd_only=True)
def guarantees_hold_under_churn(server):
	rng, done, killed = random.Random(SEED), threading.Event(), None
	publishers = {qos: resume(server, f"pub{qos}", rng) for qos in (1, 2)}
	with ThreadPoolExecutor(3) as pool, contextlib.ExitStack() as stack:
		stack.callback(done.set)
		jobs = [pool.submit(subscribe, server, resume(server, f"sub{qos}", rng).subscribe(f"t{qos}", qos),
		                    random.Random(SEED + qos), qos) for qos in publishers]
		jobs.append(pool.submit(churn, server, random.Random(SEED + 3), done))
		for n in range(ROUNDS):
			for qos, d in publishers.items():
				publishers[qos] = publish_batch(server, d, rng, qos, n * BATCH)
			if n % KILL_EVERY == KILL_EVERY // 2:
				os.kill(killed := server.role("js", other_than=killed), signal.SIGKILL)
			elif n % 10 == 0:
				server.configure(settings(rng.choice([5, 20]), rng.choice(["none", "a.>", "t2"])))
				server.signal(signal.SIGHUP)
	for job in jobs:
		job.result()
	for name in ("pub1", "pub2", "sub1", "sub2"):
		Device(server, name).leave()
	wait_until(lambda: not page(server, "connz")["connections"], "the end of all devices", 30, every=0.05)
	for name in NAMES:
		Device(server, name, user="u").leave()
	for stream in ("sess", "qos2in", "msgs", "out"):
		wait_empty(server, stream, "consumer_count")
		wait_empty(server, stream)


main()
