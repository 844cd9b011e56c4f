"""What a stream must hold, from what its clients did and were told.  It knows nothing of natsd's use of the disk.

1. An acknowledged message stays until a client or a limit removes it.  The one exception is eviction: a stream with
   limits retention, `discard: old` and max_bytes may lose its oldest messages while it receives publishes on a full
   disk, as long as the records that remain take max_bytes, less the slack below.  A metric counts those messages.
2. Purges, deletions of streams and consumers, and lower limits succeed, reach all replicas, and outlast restarts.
3. Publishing comes back once enough has been removed and no other program takes the space.
4. Each request is answered, a refused message is not stored, and the id of a stored message is a duplicate.
"""

import bisect
import math
import random

from filled_plan import MIB, SHAPES
from harness import true
from harness.jetstream import SECOND

LANES = 4  # Neighbouring messages have different subjects, so a purge by subject thins out every block.
DIGITS = 8
RECORD_HEAD = 40
SMALLEST_BLOCK = MIB


def slack(max_bytes):
	"""How far below max_bytes the records may be after an eviction: a block, but at most a quarter."""
	return min(SMALLEST_BLOCK, max_bytes // 4)


class Stream:
	"""A message is known by its number, from which its subject, id and payload follow."""

	def __init__(self, plan, replicas):
		self.plan, self.name, self.shape = plan, plan.name, SHAPES[plan.shape]
		self.config = {"retention": plan.retention, "discard": plan.discard, "max_bytes": plan.max_bytes, "max_msgs": -1,
		               "compression": plan.compression, "duplicate_window": 3600 * SECOND, "allow_direct": True,
		               "num_replicas": replicas, "subjects": [self.name + ".>"]}
		self.consumers = set()
		self.live = []  # the sequences that are stored, in order
		self.number_of = {}  # by sequence
		self.last_seq = 0
		self.done = set()  # live sequences that a consumer has acknowledged, and which may therefore go at any time
		self.numbers_used = 0
		self.refused = []  # numbers, which are sent again so that a remembered id shows
		self.unanswered = set()  # numbers that were in flight when a leader changed
		self.evicted_least = self.evicted_most = 0
		self.lay_out()

	def lay_out(self):
		number, shape = b"%%0%dd" % DIGITS, self.shape
		own = b"." + number + b"x" * (shape.own_subject - DIGITS) if shape.own_subject else b""
		self.subject_form = self.name.encode() + b".m.%d" + own
		header_form = b"NATS/1.0\r\nNats-Msg-Id: " + number + b"\r\n\r\n" if shape.has_id else b""
		self.padding = random.Random(self.name).randbytes(shape.payload - DIGITS).replace(b"%", b"_")
		header = len(header_form % 0) if shape.has_id else 0
		sizes = b"%d %d" % (header, header + shape.payload) if header else b"%d" % shape.payload
		self.frame_form = b"%s %s R.%%d %s\r\n%s%s%s\r\n" % (b"HPUB" if header else b"PUB", self.subject_form, sizes,
		                                                    header_form, number, self.padding)
		content = len(self.subject(0)) + header + shape.payload
		self.size = 30 + content + (4 if header else 0)  # as nats-server counts it
		self.record = (RECORD_HEAD + content + 7) // 8 * 8

	def subject(self, number):
		return (self.subject_form % ((number % LANES, number) if self.shape.own_subject else number % LANES)).decode()

	def payload(self, number):
		return b"%0*d" % (DIGITS, number) + self.padding

	def lane_filter(self, lane):
		return f"{self.name}.m.{lane}" + (".>" if self.shape.own_subject else "")

	def frames(self, numbers):
		"""The reply to message N goes to R.N."""
		form, places = self.frame_form, 2 + self.shape.has_id + bool(self.shape.own_subject)
		return b"".join([form % ((n % LANES,) + (n,) * places) for n in numbers])

	def next_numbers(self, count):
		again, self.refused = self.refused[:count], self.refused[count:]
		first, self.numbers_used = self.numbers_used, self.numbers_used + count - len(again)
		return [*again, *range(first, self.numbers_used)]

	@property
	def capacity(self):
		max_bytes, max_msgs = self.config["max_bytes"], self.config["max_msgs"]
		return min(max_bytes // self.size if max_bytes > 0 else math.inf, max_msgs if max_msgs > 0 else math.inf)

	@property
	def may_evict(self):
		return self.plan.retention == "limits" and self.plan.discard == "old" and self.config["max_bytes"] > 0

	@property
	def takes_messages(self):
		"""An interest stream without its worker would acknowledge messages and drop them."""
		return self.plan.retention != "interest" or "WORKER" in self.consumers

	@property
	def record_bytes(self):
		return len(self.live) * self.record

	@property
	def needed_bytes(self):
		"""A generous guess, with ids and two copies of an index of subjects."""
		index = 2 * (len(self.subject(0)) + 32) if self.shape.own_subject else 0
		return len(self.live) * (self.record + 64 * self.shape.has_id + index)

	def count_up_to(self, seq):
		return bisect.bisect_right(self.live, seq)

	def holds(self, seq):
		return self.count_up_to(seq) > self.count_up_to(seq - 1)

	def store(self, number_of):
		"""number_of: the new messages, by sequence."""
		if seqs := sorted(number_of):
			true(seqs[0] > self.last_seq, f"rule 1: {self.name} has given out the sequence {seqs[0]} twice")
			self.number_of.update(number_of)
			self.live += seqs
			self.last_seq = seqs[-1]

	def remove(self, is_removed):
		self.live = [seq for seq in self.live if not is_removed(seq)]
		self.done = {seq for seq in self.done if not is_removed(seq)}

	def accept(self, state, gone, keep=None, no_eviction="it receives no publish"):
		"""Judges the server's state of the stream, and follows it.  A failure leaves the model as it was.

		gone	those of `done` that the server no longer has
		keep	how many messages a purge or a lower limit has just left
		no_eviction	why nothing may have been evicted since the last call, or None
		"""
		live = [seq for seq in self.live if seq not in gone] if gone else self.live
		cut = bisect.bisect_left(live, state["first_seq"]) if state["messages"] else len(live)
		left = len(live) - cut
		limit = min(self.capacity if self.plan.discard == "old" else math.inf, math.inf if keep is None else keep)
		seen = f"{self.name} has {state['messages']} messages, {state['first_seq']} to {state['last_seq']}"
		true(state["last_seq"] >= self.last_seq, f"rule 1: {seen}, but {self.last_seq} was acknowledged")
		true(state["last_seq"] == self.last_seq, f"rule 4: {seen}, but only {self.last_seq} were acknowledged")
		true(state["messages"] >= left, f"rule 1: {seen}: {left - state['messages']} are missing among them")
		true(state["messages"] == left, f"rule 2: {seen}: {state['messages'] - left} of them had been removed")
		true(left <= limit, f"rule 2: {seen}, but may hold only {limit}")
		# A limit may have taken its messages before the acknowledged ones went.
		missing = max(0, min(cut, limit - left - len(gone)))
		if missing:
			self.judge_eviction(f"rule 1: {seen}, and lost its {missing} oldest", left, no_eviction)
		self.evicted_least += missing
		self.evicted_most += cut if self.may_evict and not no_eviction else 0
		self.live = live[cut:] if cut else live
		self.done = {seq for seq in self.done - gone if self.holds(seq)}

	def judge_eviction(self, loss, left, no_eviction):
		max_bytes = self.config["max_bytes"]
		true(self.may_evict, f"{loss}, with {self.plan.retention} retention, discard {self.plan.discard}, max_bytes {max_bytes}")
		true(not no_eviction, f"{loss}, although {no_eviction}")
		true(left * self.record >= max_bytes - slack(max_bytes),
		     f"{loss}; the rest takes only {left * self.record} bytes of the disk, and max_bytes is {max_bytes}")

	def __str__(self):
		span = f"{self.live[0]} to {self.live[-1]}" if self.live else "none"
		return (f"{self.plan.account}/{self.name}: {len(self.live)} messages ({span}; last {self.last_seq}) that count {self.size} B "
		        f"and take {self.record} B, max_bytes {self.config['max_bytes']}, max_msgs {self.config['max_msgs']}, "
		        f"{self.evicted_least} evicted")
