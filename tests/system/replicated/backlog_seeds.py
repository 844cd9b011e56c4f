#!/usr/bin/env python3
"""Consumers of a full interest stream give up their backlog, faults strike the sweep, and a client publishes meanwhile.

A model knows which messages are needed.  They must all stay, and the others must go, on every replica.  As in
backlogs.py, the oldest messages are needed, and the sweep makes room only near its end.

$NATSD_SEED names the first history, and $NATSD_SEEDS says how many run.
"""

import collections
import itertools
import json
import os
import random
import signal
import time

from harness import LONG, SEED, equal, true
from harness.cluster import PATIENCE, Shared
from harness.jetstream import SECOND, becomes, has, seqs
from harness.web import page

SUSPENSION = 4  # seconds for which limits wait for a suspended sweep
BULK_SUBJECTS = [f"s.{n % 2}.{n}" for n in range(1000)]
JOBS = 200  # messages on s.job, which no other subject reaches
IDLE_CONSUMERS = 60
shared = Shared()


# ---- faults ----

def a_step_down(h, node):
	js = h.c.connect(node)
	js.post("$JS.API.STREAM.LEADER.STEPDOWN.S", reply=js.listen().subject)
	js.flush()


def a_crash_of_js(_, node):
	node.kill_role("js")


def a_crash_of_raft(_, node):
	node.kill_role("raft")


def a_crash_of_all_js(h, _):
	for node in h.c.others():
		node.kill_role("js")


def a_crash(_, node):
	node.crash()


def a_restart_of_all(h, _):
	for node in (running := h.c.others()):
		node.signal(signal.SIGTERM)
	for node in running:
		node.stop()
	h.start_all()


def a_crash_of_all(h, _):
	for node in h.c.others():
		node.crash()
	h.start_all()


class History:
	def __init__(self, c, seed):
		self.c, self.rng = c, random.Random(seed)
		self.replicas, self.storage = self.rng.choice([1, 3, 3, 3]), self.rng.choice(["file", "file", "memory"])
		self.limit = self.rng.choice(["max_msgs", "max_bytes", "max_msgs_per_subject"])
		self.discard = self.rng.choice(["old", "old", "new"])
		self.leavers = {f"L{n}": (self.rng.choice(["s.>", "s.*"]) if n else "s.>", self.rng.choice(["delete", "refilter"]))
		                for n in range(self.rng.randint(1, 3))}
		self.faults = self.draw_faults()
		self.unfiltered = self.rng.choice([0, 10])  # of the idle consumers
		self.config = {"retention": "interest", "num_replicas": self.replicas, "storage": self.storage, "discard": self.discard}
		self.last_seq, self.bulk, self.jobs = 0, range(0), []  # the last two are the needed sequences
		self.suspended_from, self.late = 0, 0
		print(f"# NATSD_SEED={seed} NATSD_SEEDS=1: {self.config}, {self.limit}, {self.leavers},",
		      [(fault.__name__, victim) for fault, victim in self.faults])

	def draw_faults(self):
		"""Pairs of a fault and the index of its victim among the hosts, of which the leader is the first."""
		brief = [a_crash_of_js, a_crash_of_all_js] + [a_crash_of_raft, a_step_down] * (self.replicas > 1)
		final = brief + [a_crash] * (self.replicas > 1) + [a_restart_of_all, a_crash_of_all] * (self.storage == "file")
		earlier = [(self.rng.choice(brief), self.rng.randrange(self.replicas))] * self.rng.randrange(2)
		return [*earlier, (self.rng.choice(final), 0)]

	def start_all(self):
		self.suspended_from = time.monotonic()
		self.c.start(*self.c.servers)

	def append(self, subjects):
		"""Returns their sequences."""
		for at in range(0, len(subjects), 10000):
			*most, last = subjects[at:at + 10000]
			self.c.js.send("".join(f"PUB {subject} 0\r\n\r\n" for subject in most))
			self.c.js.store(last)
		self.last_seq += len(subjects)
		return range(self.last_seq - len(subjects) + 1, self.last_seq + 1)

	def fill(self):
		"""The worker has finished most jobs, so that only the leavers hold those.  The idle consumers slow the sweep."""
		js = self.c.js
		js.stream(**self.config)
		for name, (subject, _) in self.leavers.items():
			js.consumer(name, filter_subject=subject)
		for n in range(2):
			js.consumer(f"HOLDS{n}", filter_subject=f"s.{n}.*")
		js.consumer("WORKER", filter_subject="s.job", ack_wait=3600 * SECOND)
		self.bulk = self.append(BULK_SUBJECTS * self.rng.choice([40, 70, 110]))
		self.jobs = list(self.append(["s.job"] * JOBS))
		self.append(["s.unwanted"] * self.rng.randrange(JOBS))
		finished = self.rng.sample(js.fetch(JOBS, "WORKER")[1:], self.rng.randrange(JOBS // 2, JOBS))
		js.pipeline([(f"$JS.API.CONSUMER.CREATE.S.IDLE{n}", json.dumps({"stream_name": "S", "config": {
			"durable_name": f"IDLE{n}", "ack_policy": "explicit", "deliver_policy": "new",
			"filter_subjects": ["s.0.*", "s.1.*"] if n >= self.unfiltered else []}}).encode()) for n in range(IDLE_CONSUMERS)])
		for m in finished:
			js.post(m.reply)
			self.jobs.remove(m.seq)
		js.settles("WORKER", num_ack_pending=len(self.jobs))
		self.c.agreed_state("S.WORKER", self.replicas)
		state = js.state()
		has(state, messages=self.last_seq)
		reached = {"max_msgs": state["messages"], "max_bytes": state["bytes"], "max_msgs_per_subject": JOBS}
		js.stream(verb="UPDATE", **self.config, **{self.limit: reached[self.limit]})

	def leavers_on(self, node):
		return [consumer["name"] for account in page(node, "jsz?acc=A&consumers=1&config=1")["account_details"]
		        for stream in account["stream_detail"] for consumer in stream["consumer_detail"]
		        if consumer["name"] in self.leavers and consumer["config"]["filter_subject"] != "s.nothing"]

	def withdraw(self, hosts):
		"""A replica that has not learnt of it yet would not make its limits wait."""
		js = self.c.connect(hosts[0])
		replies, self.suspended_from = js.listen(), time.monotonic()
		for name, (_, how) in self.leavers.items():
			if how == "delete":
				js.post(f"$JS.API.CONSUMER.DELETE.S.{name}", reply=replies.subject)
			else:
				js.post(f"$JS.API.CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {
					"durable_name": name, "ack_policy": "explicit", "filter_subject": "s.nothing"}}, reply=replies.subject)
		for node in hosts:
			becomes(lambda node=node: self.leavers_on(node), [], PATIENCE, every=0.001, what=f"the leavers on {node}")

	def publish(self, js):
		"""The id makes a repetition harmless.  A late publish may have met a sweep that was suspended for too long."""
		def is_stored():
			ack = js.attempt("s.job", headers={"Nats-Msg-Id": str(self.last_seq)}, timeout=0.05)
			if ack is None or ack.status:
				return False
			true("maximum" not in ack.text or is_late(), f"the backlog made a limit refuse a publish: {ack.text}")
			return ack.json.get("seq") == self.last_seq

		def is_late():
			return time.monotonic() > self.suspended_from + SUSPENSION

		self.last_seq += 1
		becomes(is_stored, True, PATIENCE, every=0.001, what=f"publish {self.last_seq}")
		self.jobs.append(self.last_seq)
		self.late += is_late()

	def check(self):
		"""Each late publish may have evicted the oldest job, or up to three of the small messages before it."""
		js = self.c.js

		def backlog():
			subjects = js.state(subjects_filter="s.*").get("subjects", {})
			return subjects.get("s.unwanted", 0) + max(0, subjects.get("s.job", 0) - len(self.jobs))

		has(js.api("STREAM.PURGE.S", {"keep": self.last_seq}), purged=0)  # It waits for this leader's sweep.
		becomes(backlog, 0, PATIENCE, what="the backlog")
		state, jobs = js.state(subjects_filter="s.*.*"), seqs(js.contents(subject="s.job"))
		evicted_jobs, evicted_bulk = len(self.jobs) - len(jobs), state["first_seq"] - 1
		true(evicted_jobs <= self.late and evicted_bulk <= 3 * self.late,
		     f"{evicted_jobs} needed jobs and {evicted_bulk} other needed messages are lost")
		equal(jobs, self.jobs[evicted_jobs:], "the jobs")
		equal(state["subjects"], collections.Counter(
			itertools.islice(itertools.cycle(BULK_SUBJECTS), evicted_bulk, len(self.bulk))), "the other messages")
		has(self.c.agreed_state("S", self.replicas), messages=len(self.bulk) - evicted_bulk + len(jobs), last_seq=self.last_seq)

	def play(self):
		c = self.c
		self.fill()
		hosts = c.hosts("S", self.replicas)
		self.withdraw(hosts)
		c.disturb()
		for fault, victim in self.faults:
			fault(self, hosts[victim])
		js = c.connect(next(node for node in hosts if node.up))
		for _ in range(self.rng.randint(5, 20)):
			self.publish(js)
		c.recover()
		self.check()
		for node in c.hosts("S", self.replicas)[1:]:  # Each has kept a sweep of its own.
			c.elect(node)
			self.check()


def history(seed):
	def case(c):
		History(c, seed).play()
	case.__name__ = f"seed_{seed}"
	shared.case(natsd_only=True)(case)


for number in range(SEED, SEED + int(os.environ.get("NATSD_SEEDS") or (30 if LONG else 4))):
	history(number)
shared.main()
