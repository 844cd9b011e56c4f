#!/usr/bin/env python3
"""A stream is restored with its consumer; then updates, restarts and lost disks follow in a random order.

The consumer's first state stays in the meta log, where it can outlast its filter and the stream's messages.  A model knows
which messages must stay stored, and which the consumer still owes.  Repeated deliveries are allowed.

$NATSD_SEED names the first history, and $NATSD_SEEDS says how many run.
"""

import itertools
import os
import random

from harness import LONG, SEED, equal
from harness.cluster import Shared, eventually, text_of
from harness.jetstream import SECOND, becomes

SUBJECTS = ("s.a", "s.b")
shared = Shared(size=5)  # so the meta log survives the loss of two disks


class History:
	def __init__(self, c, rng, **chosen):
		"""What is not `chosen` is left to chance."""
		self.c, self.rng, self.numbers = c, rng, itertools.count()
		drawn = {"replicas": rng.choice((1, 2, 3)), "storage": rng.choice(("file", "file", "memory")),
		         "retention": rng.choice(("workqueue", "workqueue", "limits", "interest")), "mem_storage": rng.random() < 0.4,
		         "policy": rng.choice(("all", "new", "last", "last_per_subject"))} | chosen
		print("#", drawn)
		self.replicas = drawn["replicas"]
		self.stream = {"num_replicas": self.replicas, "storage": drawn["storage"], "retention": drawn["retention"]}
		self.consumer = {"filter_subject": "s.a", "mem_storage": drawn["mem_storage"], "ack_wait": 3600 * SECOND,
		                 "deliver_policy": "all" if drawn["retention"] == "workqueue" else drawn["policy"]}
		self.kept, self.owed = set(), set()  # payloads

	def publish(self, count):
		for subject in SUBJECTS * count:
			payload = f"{subject} {next(self.numbers)}"
			self.c.js.store(subject, body=payload)
			if subject == self.consumer["filter_subject"]:
				self.owed.add(payload)
			if payload in self.owed or self.stream["retention"] != "interest":
				self.kept.add(payload)

	def restore(self):
		js = self.c.js
		js.stream(**self.stream)
		js.consumer(**self.consumer)
		self.publish(8)
		for m in js.fetch(6)[:self.rng.choice((4, 6))]:
			js.ack(m)
			self.owed.remove(m.text)
			self.kept.remove(m.text)
		backup = js.backup()
		js.api("STREAM.DELETE.S")
		for node in self.c.servers:
			becomes(node.copy_of, None)
		js.checked(js.restore(*backup))

	def hosts(self):
		self.c.hosts("S.C", self.replicas)
		return self.c.hosts("S", self.replicas)

	# ---- events ----

	def update_consumer(self):
		self.c.js.consumer(**self.consumer, description=str(next(self.numbers)))

	def update_stream(self):
		self.c.js.stream(verb="UPDATE", **self.stream, description=str(next(self.numbers)))

	def change_filter(self):
		self.consumer["filter_subject"] = next(s for s in SUBJECTS if s != self.consumer["filter_subject"])
		self.c.js.consumer(**self.consumer)
		if self.stream["retention"] == "interest":
			self.kept.clear()
		self.owed.clear()

	def publish_more(self):
		self.publish(self.rng.choice((2, 12)))

	def restart(self, nodes, wipe=False):
		if set(self.hosts()) <= set(nodes) and (wipe or self.stream["storage"] == "memory"):
			self.kept.clear()
			self.owed.clear()
		for node in nodes:
			node.finish()
		for node in nodes if wipe else ():
			node.wipe()
		self.c.recover()

	def restart_hosts(self):
		self.restart(self.hosts())

	def wipe_one(self):
		self.restart([self.rng.choice(self.hosts())], wipe=True)

	def wipe_hosts(self):
		self.restart(self.hosts()[:2 if self.replicas < 3 else 1], wipe=True)

	def replace_lost_host(self):
		"""Both hosts are lost, and one returns empty.  The other is taken out of the stream, which rewrites the assignments."""
		c = self.c
		returning, lost = self.hosts()
		self.kept.clear()
		self.owed.clear()
		for node in returning, lost:
			node.finish()
			node.wipe()
		c.start(returning)
		eventually(lambda: returning.copy_of("S.C") is not None, "the consumer on the returning server")
		c.js.api("STREAM.PEER.REMOVE.S", {"peer": lost.name})
		c.recover()

	# ---- the whole ----

	def check(self):
		js = self.c.js
		self.publish(3)
		equal(self.kept - {text_of(m) for m in js.messages().values()}, set(), "deleted messages")
		js.consumer(**self.consumer | {"ack_wait": SECOND // 10})

		def has_delivered_all():
			inbox = js.pull(100, expires=SECOND // 5)
			while (m := js.poll(inbox, 1)) and not m.status:
				self.owed.discard(m.text)
			return not self.owed
		eventually(has_delivered_all, "the delivery of all owed messages")

	def play(self, *events):
		self.restore()
		for event in events:
			self.hosts()
			print("#", event.__name__)
			event(self)
		self.hosts()
		self.check()


EVENTS = (History.update_consumer, History.update_stream, History.change_filter, History.publish_more,
          History.restart_hosts, History.wipe_one, History.wipe_hosts)
case = shared.case(natsd_only=True)


@case
def a_first_state_does_not_apply_to_another_filter(c):
	History(c, random.Random(SEED), replicas=3, storage="file", retention="workqueue", mem_storage=True).play(
		History.change_filter, History.restart_hosts)


@case
def a_consumer_skips_nothing_of_a_memory_stream_that_has_restarted(c):
	History(c, random.Random(SEED), replicas=1, storage="memory", retention="limits").play(History.restart_hosts)


@case
def a_work_queue_that_has_lost_all_copies_keeps_new_messages(c):
	History(c, random.Random(SEED), replicas=2, storage="file", retention="workqueue").play(History.wipe_hosts)


@case
def a_work_queue_keeps_new_messages_after_the_removal_of_a_lost_host(c):
	History(c, random.Random(SEED), replicas=2, storage="file", retention="workqueue").play(History.replace_lost_host)


@case
def a_consumer_of_new_messages_that_begins_anew_keeps_its_backlog(c):
	History(c, random.Random(SEED), replicas=3, storage="file", retention="interest", mem_storage=True, policy="new").play(
		History.update_consumer, History.restart_hosts)


def history(seed):
	def run(c):
		rng = random.Random(seed)
		History(c, rng).play(*rng.choices(EVENTS, k=4))
	run.__name__ = f"seed_{seed}"
	case(run)


for number in range(SEED, SEED + int(os.environ.get("NATSD_SEEDS") or (60 if LONG else 2))):
	history(number)
shared.main()
