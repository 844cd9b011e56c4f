#!/usr/bin/env python3
"""A nats-server leads a full interest stream, and removes a consumer's backlog without a log entry.

The oldest messages are needed.  Its followers, which are natsd, must keep them.  These cases need a nats-server.
$NATSD_SEED names the first history, and $NATSD_SEEDS says how many run.
"""

import os
import random
from pathlib import Path

from harness import LONG, SEED, equal, main, test, wait_until
from harness.cluster import META, PATIENCE, Cluster, eventually, frozen
from harness.jetstream import SECOND, becomes, has, in_batch, seqs
from harness.topology import nats_server
from harness.web import page

case = test(server=False, natsd_only=True)
LIMITS = ["max_msgs", "max_bytes", "max_msgs_per_subject"]


def cluster():
	return Cluster(binaries=[nats_server(), None, None])


class Backlog:
	"""Of 2 * count messages on one subject, consumer C needs the older half, and GONE needs all."""

	def __init__(self, c, name="S", limit="max_msgs", count=100, storage="file"):
		self.c, self.name, self.limit, self.count, self.subject = c, name, limit, count, f"{name}.a"
		self.config = {"retention": "interest", "subjects": [f"{name}.>"], "storage": storage, "allow_atomic": True}
		self.leader, *self.followers = c.servers
		self.needed, self.last_seq = list(range(1, count + 1)), 2 * count
		js = c.js
		eventually(lambda: "error" not in js.try_stream(name, **self.config), "a placement")
		c.elect(self.leader, name)
		for consumer in "GONE", "C":
			js.consumer(consumer, name, filter_subject=self.subject, ack_wait=3600 * SECOND, max_ack_pending=-1)
			c.agreed_state(f"{name}.{consumer}")
		js.fill(2 * count, self.subject, size=1000)
		for m in js.fetch(2 * count, "C", name)[count:]:
			js.post(m.reply)
		for node in c.servers:
			becomes(lambda node=node: node.copy_of(f"{name}.C")["pending"], count)
		self.full = {"max_msgs": 2 * count, "max_bytes": js.state(name)["bytes"], "max_msgs_per_subject": 2 * count}[limit]
		self.set_limit(self.full)

	def on(self, node):
		return next(stream for account in page(node, "jsz?acc=A&consumers=1&config=1")["account_details"]
		            for stream in account["stream_detail"] if stream["name"] == self.name)

	def set_limit(self, value):
		self.c.js.stream(self.name, "UPDATE", **self.config, **{self.limit: value})
		for node in self.c.others():
			becomes(lambda node=node: self.on(node)["config"][self.limit], value)

	def withdraw(self, how="delete"):
		"""As on a nats-server, a follower that has not heard of it yet would evict."""
		js = self.c.js
		if how == "delete":
			js.api(f"CONSUMER.DELETE.{self.name}.GONE")
		else:
			js.consumer("GONE", self.name, filter_subject=f"{self.name}.nothing", ack_wait=3600 * SECOND, max_ack_pending=-1)
		for node in self.c.others():
			becomes(lambda node=node: [consumer["name"] for consumer in self.on(node)["consumer_detail"]
			                           if consumer["config"]["filter_subject"] == self.subject], ["C"])
		js.reaches(self.name, self.count)

	def add(self, count):
		self.needed += range(self.last_seq + 1, self.last_seq + count + 1)
		self.last_seq += count

	def publish(self, count=5):
		self.c.js.fill(count, self.subject, size=1000)
		self.add(count)

	def publish_a_batch(self):
		for n in range(1, 5):
			self.c.js.post(self.subject, "x" * 500, in_batch("b", n))
		self.c.js.store(self.subject, body="x" * 500, headers=in_batch("b", 5, "1"))
		self.add(5)

	def lower_the_limit(self):
		self.set_limit(self.full * 4 // 5)

	def purge_the_oldest(self):
		has(self.c.js.api(f"STREAM.PURGE.{self.name}", {"keep": len(self.needed) - 1}), purged=1)
		del self.needed[0]

	def add_a_consumer(self):
		self.c.js.consumer("NEW", self.name, filter_subject=self.subject)

	def keep_all(self):
		self.config["retention"] = "limits"
		self.set_limit(self.full)

	def check(self, followers=None):
		for node in followers or self.followers:
			self.c.elect(node, self.name)
			becomes(lambda: self.c.js.state(self.name)["messages"] <= len(self.needed), True, PATIENCE, what="the sweep")
			kept = seqs(self.c.js.contents(self.name))
			equal(sorted(set(self.needed) - set(kept))[:20], [], f"needed messages that {node} lacks")
			equal(kept, self.needed)


@case
def each_limit_evicts_the_backlog_first():
	with cluster() as c:
		for limit, count in zip(LIMITS, (2000, 20, 20)):
			b = Backlog(c, limit.upper(), limit, count)
			b.withdraw()
			b.publish()
			b.check()


@case
def a_lower_limit_and_a_purge_do_not_count_the_backlog():
	with cluster() as c:
		for name, action in ("LOWER", Backlog.lower_the_limit), ("PURGE", Backlog.purge_the_oldest):
			b = Backlog(c, name)
			b.withdraw()
			action(b)
			has(c.agreed_state(name), messages=len(b.needed), first_seq=b.needed[0])


@case
def a_follower_that_missed_the_deletion_evicts_the_backlog_first():
	with cluster() as c:
		b = Backlog(c)
		c.elect(b.leader, META, "S.C")
		b.followers[1].finish()
		b.withdraw()
		b.publish(50)
		c.recover()
		b.check(b.followers[::-1])


@case
def a_follower_that_missed_several_backlogs_evicts_each_backlog_first():
	with cluster() as c:
		b = Backlog(c)
		c.elect(b.leader, META, "S.C")
		b.withdraw()
		b.followers[1].finish()
		for _ in range(4):
			c.js.consumer("GONE", filter_subject="S.b")
			c.js.fill(90, "S.b")
			b.last_seq += 90
			b.withdraw()
		c.recover()
		b.check(b.followers[::-1])


@case
def a_new_consumer_and_a_new_policy_do_not_keep_the_backlog():
	with cluster() as c:
		for name, action in ("AGAIN", Backlog.add_a_consumer), ("POLICY", Backlog.keep_all):
			b = Backlog(c, name, count=2000)
			b.withdraw()
			action(b)
			b.publish()
			has(c.agreed_state(name), messages=len(b.needed), first_seq=1)


@case
def a_follower_that_catches_up_evicts_what_its_leader_did():
	with cluster() as c:
		b = Backlog(c)
		c.elect(b.leader, META, "S.C", "S.GONE")
		b.followers[1].finish()
		b.publish(150)
		c.js.remove(*range(301, 351))
		c.recover()
		has(c.agreed_state(), messages=150, first_seq=151)


def while_away(c, node, change):
	"""The follower's natsd-js stands still, so that it meets all changes at once, in logs that are not in step."""
	c.elect(c.servers[0], META, "S.C", "S.GONE")
	c.disturb()
	with frozen(node, "js"):
		change()
	c.recover()


@case
def a_follower_keeps_what_a_widened_consumer_took_over():
	with cluster() as c:
		b = Backlog(c)
		c.js.consumer("HEIR", filter_subject="S.b")

		def hand_over():
			c.js.consumer("GONE", filter_subject="S.a", ack_wait=3600 * SECOND, max_ack_pending=-1, description="old")
			c.js.consumer("HEIR", filter_subject="S.*")
			c.js.api("CONSUMER.DELETE.S.GONE")
		c.elect(b.leader, "S.HEIR")
		while_away(c, b.followers[1], hand_over)
		b.needed = list(range(1, 201))
		b.check(b.followers[::-1])


@case
def a_follower_keeps_what_a_reset_consumer_needs_again():
	with cluster() as c:
		b = Backlog(c)
		b.set_limit(-1)

		def reset():
			b.publish(10000)
			for _ in range(20):
				for m in c.js.fetch(500):
					c.js.post(m.reply)
			c.js.settles(num_ack_pending=100)
			c.js.api("CONSUMER.RESET.S.C", {"seq": 1})
			c.js.api("CONSUMER.DELETE.S.GONE")
		while_away(c, b.followers[1], reset)
		b.needed = list(range(1, 10201))
		b.check(b.followers[::-1])


def cpu_ns(pid):
	return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0])


@case
def a_follower_that_pauses_in_its_sweep_keeps_what_a_new_consumer_needs():
	"""It then meets the new consumer's assignment together with acknowledgements that came after it."""
	with Cluster(binaries=[nats_server(), nats_server(), None]) as c:
		leader, _, follower = c.servers
		eventually(lambda: "error" not in c.js.try_stream(retention="interest"), "a placement")
		c.js.consumer("GONE")
		c.js.consumer(filter_subject="s.a", ack_policy="all", max_ack_pending=-1, ack_wait=3600 * SECOND)
		c.elect(leader, META, "S", "S.GONE", "S.C")
		for _ in range(9):
			c.js.fill(10000, "s.b")
		c.js.fill(100)
		last = c.js.fetch(100)[-1]
		c.agreed_state()
		c.agreed_state("S.C")
		c.disturb()
		js = follower.role("js")
		in_sweep = cpu_ns(js) + 10_000_000  # a request would take too long to show it
		deletion = c.js.send_request("$JS.API.CONSUMER.DELETE.S.GONE")
		wait_until(lambda: cpu_ns(js) > in_sweep, "the follower's sweep", PATIENCE, every=0.0005)
		with frozen(follower, "js"):
			deletion(PATIENCE)
			c.js.consumer("NEW", filter_subject="s.a")
			c.js.ack(last)
			becomes(lambda: c.servers[1].copy_of("S.C")["pending"], 0)
		c.recover()
		eventually(lambda: follower.copy_of()["messages"] <= 100, "the end of the sweep")
		c.elect(follower, "S", "S.NEW")
		equal(c.js.state()["messages"], 100)
		equal(len(c.js.fetch(100, "NEW")), 100)


@case
def a_follower_that_missed_a_change_of_policy_keeps_all():
	with cluster() as c:
		b = Backlog(c)
		c.elect(b.leader, META)
		b.followers[1].finish()
		b.keep_all()
		c.js.api("CONSUMER.DELETE.S.GONE")
		c.recover()
		b.needed = list(range(1, 201))
		b.check(b.followers[::-1])


class History:
	def __init__(self, c, seed):
		self.c, self.rng = c, random.Random(seed)
		self.shape = {"limit": self.rng.choice(LIMITS), "count": self.rng.choice([100, 100, 2000]),
		              "storage": self.rng.choice(["file", "file", "memory"])}
		self.how = self.rng.choice(["delete", "refilter"])
		self.actions = self.rng.sample([Backlog.publish, Backlog.publish_a_batch, Backlog.lower_the_limit,
		                                Backlog.purge_the_oldest], self.rng.randint(1, 3))
		self.fault = self.rng.choice(["nothing", "stop", "crash", "wipe", "js", "raft", "a new consumer"])
		self.fault_at = self.rng.randrange(len(self.actions) + 2)
		print(f"# NATSD_SEED={seed} NATSD_SEEDS=1: {self.shape}, {self.how}, {[action.__name__ for action in self.actions]},",
		      f"{self.fault} at step {self.fault_at}")

	def strike(self, node):
		if self.fault == "stop":
			node.finish()
		elif self.fault == "crash":
			node.crash()
		elif self.fault == "wipe":
			node.crash()
			node.wipe()
		elif self.fault == "a new consumer":
			self.c.js.consumer("NEW", filter_subject="S.other")
		elif self.fault != "nothing":
			node.kill_role(self.fault)
			self.c.recover()

	def play(self):
		b = Backlog(self.c, **self.shape)
		self.c.elect(b.leader, META, "S.C", "S.GONE")
		self.rng.shuffle(b.followers)
		steps = [lambda b: b.withdraw(self.how), *self.actions]
		steps.insert(self.fault_at, lambda b: self.strike(b.followers[0]))
		for step in steps:
			step(b)
		self.c.recover()
		b.check()


def history(seed):
	def run():
		with cluster() as c:
			History(c, seed).play()
	run.__name__ = f"seed_{seed}"
	case(run)


for number in range(SEED, SEED + int(os.environ.get("NATSD_SEEDS") or (40 if LONG else 0))):
	history(number)
main()
