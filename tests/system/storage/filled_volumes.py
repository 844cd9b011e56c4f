#!/usr/bin/env python3
"""Random histories on volumes that fill.  filled_plan.py has what a seed decides, and filled_model.py the rules.

	NATSD_SEED=N	the first seed; the same one gives the same plan, but not the same timing
	NATSD_SEEDS=N	so many seeds with one line each, in place of one for each file system and a cluster (long form: 300)
	NATSD_JOBS=N	so many of those at once, in place of four
"""

import collections
import itertools
import os
import time

from filled_clients import NO_LEADER, NO_ROOM, PATIENCE, Clients
from filled_model import Stream
from filled_plan import FILE_SYSTEMS, MIB, REMOVALS, RESTARTS, Plan
from filled_site import Site
from harness import LONG, SEED, about, add, becomes, main, true, wait_until
from harness.seed_range import play_range, say

BURST_BYTES = 256 << 10
MOST_MESSAGES = 250000  # that the busy streams of one server get to fill its volume; large ones then fill the rest


class History:
	def __init__(self, site):
		self.site, self.plan, self.chance = site, site.plan, site.plan.chance
		self.clients, self.began = Clients(site), time.monotonic()
		self.streams = self.clients.streams
		self.totals = collections.Counter()
		self.substantial = self.plan.scale // 4  # the bytes of records whose removal must bring publishing back

	def note(self, text):
		free = "/".join(str(disk.free >> 10) for disk in self.site.disks)
		say(f"{time.monotonic() - self.began:5.2f} s, {free} KiB free: {text}")

	def play(self):
		for plan in reversed(self.plan.streams):  # BULK comes last, and gets what the volume still admits.
			self.clients.create(Stream(plan, self.plan.replicas))
		self.streams.reverse()
		self.probe = self.streams[-1]
		self.site.expect_elections()
		for stream in self.streams:
			self.publish(stream, stream.plan.stock)
		for one in self.plan.rounds:
			self.take_steps(one.before)
			self.fill(one.filler)
			self.take_steps(one.while_full)
			self.site.stop_filler()
			if 2 * self.plan.filling > self.plan.replicas:  # The cure begins with refusals, whatever the steps have freed.
				self.publish(self.probe, self.plan.scale)
			self.cure(one)
		self.end()

	# ---- filling ----

	def burst(self, stream, size=BURST_BYTES):
		count = max(1, min(size // stream.size, 1000 if self.site.cluster else 4000))
		outcomes = self.clients.publish(stream, count)
		self.totals.update(stored=outcomes[0], refused=outcomes[NO_ROOM])
		return outcomes

	def publish(self, stream, size):
		"""About so many bytes, or until a burst is refused whole."""
		outcomes = collections.Counter()
		while (left := size - outcomes.total() * stream.size) > 0:
			outcomes += (last := self.burst(stream, min(left, BURST_BYTES)))
			if not last[0]:
				break
		if outcomes:
			self.note(f"published to {stream.name}: {dict(outcomes)}")

	def busy_streams(self):
		return [stream for stream in self.streams if stream.plan.busy and stream.takes_messages]

	def fill(self, filler):
		if filler == "streams":
			self.fill_by_busy_streams()
			self.publish(self.probe, self.plan.room)
		else:
			if self.plan.rush:
				self.note(f"a rush of publishes: {dict(self.burst(self.probe, self.plan.rush))}")
			self.note(f"another program fills the volume: {filler}")
			self.site.start_filler(filler == "continuous")
			if self.plan.restart_after_rush:
				self.step(self.plan.restart_after_rush)
			if self.plan.flood:
				self.note(f"a flood of publishes: {dict(self.burst(self.probe, self.plan.flood))}")
		self.take_steps(["publish", "repeat-ids"])

	def fill_by_busy_streams(self):
		"""Until each is refused, or has turned over so often that it takes no more of the disk.  Ids always take more."""
		sent = collections.Counter()
		growing = self.busy_streams()
		while growing and sent.total() < MOST_MESSAGES // self.plan.replicas ** 2:
			for stream in list(growing):
				outcomes = self.burst(stream)
				sent[stream.name] += outcomes.total()
				if outcomes[NO_ROOM] and not self.site.has_filler and self.fits_easily():
					self.await_publishing("the stored messages need less than half of the volume")
				elif not outcomes[0] or (sent[stream.name] > 1.5 * stream.capacity and stream.plan.shape != "ids"):
					growing.remove(stream)
			self.clients.observe_all()
		self.note(f"the busy streams were sent {dict(sent)}")

	def fits_easily(self):
		return sum(stream.needed_bytes for stream in self.streams) < self.plan.scale // 2

	# ---- while it is full ----

	def take_steps(self, steps):
		for step in steps:
			self.step(step)

	def step(self, step):
		pick, clients = self.chance.choice, self.clients
		if step in RESTARTS:
			servers = pick([self.site.servers, *([server] for server in self.site.servers)])
			self.note(f"{step} {servers if self.site.cluster else ''}")
			self.site.restart(step, servers)
			clients.verify()
		elif step in REMOVALS:
			spares_bulk = step in ("purge", "delete-stream")
			stream = pick([stream for stream in self.streams if not (spares_bulk and stream.name == "BULK")])
			self.remove(stream, step, len(stream.live) // (10 if stream.name == "BULK" else 2))
		elif step == "publish":
			for stream in self.busy_streams():
				self.publish(stream, pick([1, BURST_BYTES // 8, 2 * BURST_BYTES]))
		elif step == "repeat-ids":
			self.repeat_ids()
		elif step == "work":
			for stream in [stream for stream in self.streams if "WORKER" in stream.consumers]:
				pulls, batch = pick([(2, 20), (30 if self.site.cluster else 300, 1)])
				pulls = min(pulls, len(stream.live) // 10 // batch + 1)
				self.note(f"{stream.name} delivered {clients.work(stream, pulls, batch)} of {pulls * batch}")
		elif consumers := [(stream, name) for stream in self.streams for name in sorted(stream.consumers)]:
			stream, name = pick(consumers)
			self.note(f"delete the consumer {name} of {stream.name}")
			clients.delete_consumer(stream, name)
		clients.observe_all()

	def repeat_ids(self):
		for stream in self.streams:
			if stream.shape.has_id and stream.live:
				self.note(f"{stream.name} recognised {self.clients.repeat_ids(stream)} ids")

	def remove(self, stream, how, count):
		"""Returns the bytes of the records that went."""
		self.note(f"{how} {stream.name}, which has {len(stream.live)} messages")
		earlier = stream.record_bytes
		self.clients.remove(stream, how, count)
		return earlier - stream.record_bytes

	# ---- the cure ----

	def cure(self, one):
		"""Removes from BULK, then from the largest streams.  If they hold too little, the other program has to give up its file."""
		needed = self.substantial + max(disk.debt for disk in self.site.filling)
		wanted, removed = needed * self.chance.choice([1, 1, 2]), 0
		while removed < wanted and (streams := [stream for stream in self.streams if len(stream.live) > 4]):
			stream = max(streams, key=lambda s: (s.name == "BULK", s.record_bytes))
			removed += self.remove(stream, one.cure, (wanted - removed) // stream.record + 1)
		self.clients.await_removals_on_replicas()
		self.take_steps(one.after_cure)
		if removed < needed:
			self.site.remove_filler()
			self.await_publishing("the streams are nearly empty, and no other program has a file")
			return
		self.await_publishing(f"{one.cure} has removed {removed >> 10} KiB")
		self.totals.update(cures=1)
		self.repeat_ids()
		self.await_space(MIB // 2 + (removed - needed) // 2)

	def await_publishing(self, reason):
		"""Each busy stream takes a message, unless its own limits or its account's refuse that."""
		def is_open(stream):
			return not self.burst(stream, 1).keys() & {NO_ROOM, NO_LEADER}
		for stream in self.probe, *self.busy_streams():
			wait_until(lambda stream=stream: is_open(stream), f"rule 3: a publish to {stream.name}, since {reason}", PATIENCE,
			           slowing_to=0.2)
		self.note(f"publishing works, since {reason}")

	def await_space(self, size):
		goal = self.probe.record_bytes + size

		def has_taken_all():
			while self.probe.record_bytes < goal and self.burst(self.probe, min(BURST_BYTES, goal - self.probe.record_bytes))[0]:
				pass
			return self.probe.record_bytes >= goal
		wait_until(has_taken_all, f"rule 3: room for {size >> 10} KiB of the space that was freed", PATIENCE, slowing_to=0.2)
		self.note(f"{size >> 10} KiB of the freed space are in use again")

	def end(self):
		"""With room on all volumes, every message is read after a last restart."""
		self.step(self.chance.choice(RESTARTS))
		self.site.remove_filler()
		while not self.fits_easily():
			stream = max(self.streams, key=lambda s: s.needed_bytes)
			self.remove(stream, "purge-keep", len(stream.live) // 2)
		self.await_publishing("the volumes have room")
		if self.site.cluster:
			self.await_equal_replicas()
		self.repeat_ids()
		self.clients.verify()
		for stream in self.streams:
			self.clients.read_whole(stream)
		self.judge_counter()

	def await_equal_replicas(self):
		def differences():
			self.clients.observe_all()
			wanted = {stream.name: (len(stream.live), stream.last_seq) for stream in self.streams}
			found = {server: {name: (copy["messages"], copy["last_seq"]) for name, copy in self.clients.copies(server).items()}
			         for server in self.site.servers}
			return {server: (copies, wanted) for server, copies in found.items() if copies != wanted}
		with about("rule 3: the cluster has room again"):
			# The streams are watched while a follower catches up, since an eviction is judged by when it is seen.
			becomes(differences, {}, 2 * PATIENCE, 0.2, "equal replicas")
			self.site.cluster.recover()
			becomes(differences, {}, PATIENCE, 0.2, "equal replicas")

	def judge_counter(self):
		"""Later publishes hide an eviction of messages that the limit would have taken, so the model has only bounds.
		In a cluster each replica may count, and again when it replays its log."""
		streams, counted = self.streams + self.clients.deleted, self.site.count_evictions()
		least, most = sum(s.evicted_least for s in streams), sum(s.evicted_most for s in streams)
		true(counted >= least, f"rule 1: at least {least} messages were evicted, but the metric counts {counted}")
		true(counted <= most or (most and self.site.cluster), f"rule 1: the metric counts {counted} evictions, of at most {most}")
		self.totals.update(evicted=counted)

	def report(self):
		return "\n".join([*map(str, self.streams), *(f"volume {n}: {disk}" for n, disk in enumerate(self.site.disks))])


def play(seed):
	plan = Plan(seed)
	say(f"{plan}\nrepeat with NATSD_SEED={seed} NATSD_SEEDS=1")
	with Site(plan) as site:
		site.open()
		history = History(site)
		try:
			history.play()
		except Exception:
			say(history.report())
			raise
	say("totals: " + ", ".join(f"{count} {what}" for what, count in history.totals.items()))


def summary_of(seed):
	return Plan(seed).summary()


def first_seed(is_wanted):
	return next(seed for seed in itertools.count(SEED) if is_wanted(Plan(seed)))


def declare(name, function):
	add(name, function, server=False, natsd_only=True)


COUNT = int(os.environ.get("NATSD_SEEDS") or (300 if LONG else 0))
if COUNT:
	declare("seeds", lambda: play(SEED) if COUNT == 1 else play_range(range(SEED, SEED + COUNT), summary_of))
else:
	for name in FILE_SYSTEMS:
		declare(name, lambda kind=name: play(first_seed(lambda plan: plan.file_system == kind and plan.replicas == 1)))
	declare("cluster", lambda: play(first_seed(lambda plan: plan.replicas > 1)))

main()
