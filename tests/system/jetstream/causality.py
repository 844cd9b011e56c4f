#!/usr/bin/env python3
"""A cause comes before its effect on the way into and out of JetStream, whatever workers the clients
are on.  tests/unit/natsd-front/test_order.c does the same between clients."""

import json
import os
import signal
import tempfile
from contextlib import contextmanager

from harness import Server, equal, main, test, true
from harness.wire import QUIET, Client

ROUNDS = int(os.environ.get("NATSD_ORDER_ROUNDS", "200"))


@contextmanager
def clients(workers, n):
	with tempfile.TemporaryDirectory() as store, Server(workers=workers, args=("-js", "-sd", store)) as server:
		made = [Client(server, dict(QUIET, headers=True, no_responders=True)) for _ in range(n)]
		for i, c in enumerate(made):
			c.inbox = f"inbox.{i}"
			c.sub(c.inbox)
			c.flush()
		yield server, made


def ask(c, subject, **body):
	c.pub(subject, json.dumps(body) if body else "", reply=c.inbox)
	reply = json.loads(c.msg().payload or "{}")
	true("error" not in reply, str(reply))
	return reply


def create(c, subject):
	ask(c, "$JS.API.STREAM.CREATE.S", name="S", subjects=[subject], storage="memory")


@test(workers=(2, 8), server=False, natsd_only=True)
def stream_stores_causes_first(workers):
	"""Each client publishes when the one before tells it to.  natsd-js is stopped at first, so that it
	finds messages on all its rings at once."""
	with clients(workers, 4) as (server, (reader, *ring)):
		create(reader, "t")
		js = server.role("js")
		os.kill(js, signal.SIGSTOP)
		for n in range(ROUNDS):
			c, following = ring[n % 3], ring[(n + 1) % 3]
			c.send(f"PUB t {reader.inbox} 8\r\n{n:08}\r\nPUB {following.inbox} 0\r\n\r\n")
			following.msg()
			if n == 30:
				os.kill(js, signal.SIGCONT)
		equal([json.loads(m.payload)["seq"] for m in reader.msgs(ROUNDS)], list(range(1, ROUNDS + 1)))
		reader.sub("out")
		ask(ring[0], "$JS.API.CONSUMER.CREATE.S", stream_name="S",
		    config={"deliver_subject": "out", "ack_policy": "none"})
		equal([int(m.payload) for m in reader.msgs(ROUNDS)], list(range(ROUNDS)))


@test(workers=(8,), server=False, natsd_only=True)
def interest_changes_before_the_reply(workers):
	with clients(workers, 3) as (_, ring):
		for n in range(30):
			admin, publisher = ring[n % 3], ring[(n + 1) % 3]
			create(admin, f"t.{n}")
			equal(ask(publisher, f"t.{n}").get("seq"), 1)
			ask(admin, "$JS.API.STREAM.DELETE.S")
			equal(ask(publisher, f"t.{n}"), {}, "no responders")


main()
