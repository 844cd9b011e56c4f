#!/usr/bin/env python3
"""Streams of every kind keep their guarantees, and their replicas agree, while servers fail.

NATSD_FAULT_MINUTES repeats the faults for so long.  NATSD_FAULT_KINDS has a letter for each server:
d is natsd, s is nats-server.
"""

import collections
import contextlib
import itertools
import json
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import SEED, equal, main, seconds, test, true
from harness.cluster import LOST_SERVER, PATIENCE, Cluster, Session, chance, eventually, text_of
from harness.jetstream import SECOND, becomes, in_batch
from harness.topology import nats_server

MINUTES = float(os.environ.get("NATSD_FAULT_MINUTES", "0"))
KINDS = os.environ.get("NATSD_FAULT_KINDS", "ddd")
BURST = 4
LOST_S = 3  # without a reply, after which increments count as lost
QUEUES = ("WORK", "INTEREST")
STREAMS = {
	"PLAIN": {},
	"LIMITED": {"max_msgs": 30},
	"KEYS": {"max_msgs_per_subject": 1},
	"FULL": {"max_msgs": 20, "max_msgs_per_subject": 2, "discard": "new"},
	"MEMORY": {"storage": "memory", "max_bytes": 20000},
	"AGED": {"max_age": SECOND},
	"MARKED": {"max_age": SECOND, "subject_delete_marker_ttl": SECOND, "allow_msg_ttl": True},
	"WORK": {"retention": "workqueue"},
	"INTEREST": {"retention": "interest"},
	"COUNTER": {"allow_msg_counter": True, "max_msgs_per_subject": 1},
	"ATOMIC": {"allow_atomic": True},
}
COPIES = {
	"MIRROR": {"mirror": {"name": "PLAIN"}},
	"SOURCED": {"sources": [{"name": "PLAIN"}]},
}
ASSETS = [*STREAMS, *COPIES, *(name + ".C" for name in QUEUES)]


class Traffic:
	"""One client that moves between the servers.  Each message has a number, and is sent once.

	A counter takes one commit for each increment, so its next burst and the next move wait for its replies.
	"""

	def __init__(self, cluster):
		self.cluster, self.chance, self.numbers = cluster, random.Random(SEED), itertools.count()
		self.sent, self.stored, self.consumed = (collections.defaultdict(set) for _ in range(3))
		self.publishing, self.ending = True, threading.Event()
		self.increments, self.counted_at = set(), 0

	def run(self):
		while not self.ending.wait(0.05):
			node = self.chance.choice(self.cluster.servers)
			with contextlib.suppress(*LOST_SERVER), Session(node, "A") as js:
				inbox = js.listen(f"replies.{next(self.numbers)}.*")
				self.increments.clear()
				for _ in range(5):
					self.exchange(js, inbox, counts=not self.awaits_counter())
				while self.awaits_counter():
					self.exchange(js, inbox, counts=False)

	def awaits_counter(self):
		if time.monotonic() > self.counted_at + seconds(LOST_S):
			self.increments.clear()
		return bool(self.increments)

	def exchange(self, js, inbox, counts):
		prefix = inbox.subject[:-1]
		if self.publishing:
			for name in STREAMS:
				if counts or name != "COUNTER":
					self.publish(js, name, prefix)
			js.post("$JS.API.STREAM.PURGE." + self.chance.choice(("LIMITED", "KEYS", "FULL")),
			        self.chance.choice(({"keep": 15}, {"filter": "*.3"})), reply=prefix + "purge")
		for name in QUEUES:
			js.post(f"$JS.API.CONSUMER.MSG.NEXT.{name}.C", {"batch": 100, "no_wait": True}, reply=prefix + "pull")
		while m := js.poll(inbox, 0.1):
			if m.subject in self.increments:
				self.increments.remove(m.subject)
				self.counted_at = time.monotonic()
			if m.reply:
				self.consumed[m.subject.split(".")[0].upper()].add(int(m.text))
				js.pub(m.reply, "")
			elif m.text and m.json.get("seq"):
				self.stored[m.json["stream"]].add(int(m.subject.removeprefix(prefix)))

	def publish(self, js, name, prefix):
		numbers = list(itertools.islice(self.numbers, BURST))
		self.sent[name].update(numbers)
		for place, number in enumerate(numbers, 1):
			key, body, headers = self.chance.randrange(30), str(number).ljust(self.chance.randrange(500)), None
			if name == "COUNTER":
				key, body, headers = 0, "", {"Nats-Incr": "+1"}
				self.increments.add(f"{prefix}{number}")
				self.counted_at = time.monotonic()
			elif name == "ATOMIC":
				body, headers = str(numbers[-1]), in_batch(str(numbers[0]), place, "1" if place == BURST else None)
			js.post(f"{name.lower()}.{key}", body, headers, f"{prefix}{number}")

	def advance(self):
		goals = {name: len(self.stored[name]) + 3 for name in STREAMS if name != "FULL"}
		becomes(lambda: [name for name in goals if len(self.stored[name]) < goals[name]], [], PATIENCE)


class Compacting(Cluster):
	"""A server that returns needs snapshots."""

	def create(self):
		super().create()
		for node in self.servers:
			node.configure(node.text + ("" if node.peer else "natsd { raft_compact { count: 20 } }\n"))


def scale(c, replicas):
	for name, config in (STREAMS | COPIES).items():
		c.js.stream(name, "UPDATE", num_replicas=replicas, **config)
	for asset in ASSETS:
		c.hosts(asset, replicas)


def inflict(c, traffic, fault):
	node = chance.choice(c.servers)
	print(f"# {time.strftime('%T')} {fault} of {node}", flush=True)
	if fault in ("front", "js", "raft") and not node.peer:
		node.kill_role(fault)
	elif fault == "scale":
		scale(c, 1)
		traffic.advance()
		scale(c, 3)
	elif fault == "stop":
		node.finish()
	else:
		node.crash()
	if fault == "wipe":
		node.wipe()
	traffic.advance()
	c.recover()
	for asset in ASSETS:
		c.hosts(asset)


def numbers_in(c, name):
	return [int(text_of(message)) for message in c.js.messages(name).values()]


def check(c, traffic):
	for name in *QUEUES, "AGED", "MARKED":
		becomes(lambda name=name: c.js.state(name)["messages"], 0, what=f"{name} to become empty")
	for name in QUEUES:
		equal(traffic.stored[name] - traffic.consumed[name], set(), f"lost by {name}")
	plain = numbers_in(c, "PLAIN")
	equal((traffic.stored["PLAIN"] - set(plain), len(set(plain))), (set(), len(plain)))
	for name in COPIES:
		eventually(lambda name=name: c.js.state(name)["messages"] >= len(plain), f"a complete {name}")
		true(numbers_in(c, name) == plain, f"{name} differs from its origin")
	batches = collections.Counter(numbers_in(c, "ATOMIC"))
	equal((set(batches.values()), traffic.stored["ATOMIC"] - set(batches)), ({BURST}, set()))
	((seq, counter),) = c.js.messages("COUNTER").items()
	equal(json.loads(text_of(counter)), {"val": str(seq)})
	true(len(traffic.stored["COUNTER"]) <= seq <= len(traffic.sent["COUNTER"]), f"the counter is {seq}")
	for name in STREAMS | COPIES:
		print(f"# {name}: {c.agreed_state(name)}", flush=True)
	equal([line for node in c.servers for line in node.settled_log().splitlines() if "differs from" in line], [])


@test(server=False, natsd_only=True)
def every_kind_of_stream_survives_faults():
	end = time.monotonic() + 60 * MINUTES
	with Compacting(binaries=[nats_server() if kind == "s" else None for kind in KINDS]) as c, ThreadPoolExecutor() as pool:
		for name, config in (STREAMS | COPIES).items():
			c.js.stream(name, **config)
		for name in QUEUES:
			c.js.consumer("C", name, ack_wait=SECOND)
		traffic = Traffic(c)
		client = pool.submit(traffic.run)
		try:
			traffic.advance()
			for fault in "js", "crash", "wipe":
				inflict(c, traffic, fault)
			while time.monotonic() < end:
				inflict(c, traffic, chance.choice(("front", "js", "raft", "stop", "crash", "wipe", "scale")))
			traffic.publishing = False
			check(c, traffic)
		finally:
			traffic.ending.set()
			client.result()


main()
