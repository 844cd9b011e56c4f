"""Clients that keep working through faults and record what they are told."""

import collections
import contextlib
import itertools
import json
import os
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Failure, Skip, build_dir, equal, seconds, true
from harness.cluster import LOST_SERVER, PATIENCE, Session, eventually, text_of
from harness.jetstream import SECOND, code

CHECKER = Path(os.environ.get("NATSD_CLIENTS_DIR") or Path(build_dir(), "clients"), "linearizable")
FOR_EVER = 1 << 62
WRONG_SEQUENCE, NO_MESSAGE = 10071, 10037


def porcupine(history):
	"""Its objection; empty if the history is linearizable."""
	if not CHECKER.exists():
		required = "go" in os.environ.get("NATSD_CLIENTS", "").split(",")
		raise (Failure if required else Skip)(f"{CHECKER} is not installed (tests/system/clients/install)")
	done = subprocess.run([CHECKER], input=json.dumps(sorted(history, key=lambda op: op["begin"])), text=True,
	                      capture_output=True, check=False)
	return f"status {done.returncode}: {done.stdout}{done.stderr}" if done.returncode else ""


class Workload:
	"""On each node, clients append to the stream S, consume it through C and, with `keys`, change the bucket KV.

	strict: every publish and acknowledgement must succeed, and nothing may be delivered twice.
	"""

	def __init__(self, cluster, replicas=3, nodes=None, keys=0, strict=False, pause=0.03, **config):
		self.cluster, self.keys, self.strict, self.pause = cluster, keys, strict, pause
		self.nodes = nodes or cluster.servers
		self.timeout = seconds(PATIENCE / 2) if strict else 1
		self.numbers, self.counts = itertools.count(), collections.Counter()
		self.appends, self.history, self.objections = {}, [], []
		self.delivered, self.confirmed, self.kept = {}, {}, []
		self.ending = threading.Event()
		self.steps = [self.append, self.consume] + [self.swap] * bool(keys)
		self.pool, self.clients = ThreadPoolExecutor(len(self.steps) * len(self.nodes)), []
		cluster.js.stream(num_replicas=replicas, **config)
		cluster.js.consumer(ack_wait=(600 if strict else 1) * SECOND)
		if keys:
			cluster.js.stream("KV", num_replicas=replicas, max_msgs_per_subject=2)

	def __enter__(self):
		self.clients = [self.pool.submit(self.run, node, step) for node in self.nodes for step in self.steps]
		try:
			self.advance()
		except BaseException:
			self.ending.set()
			raise
		return self

	def __exit__(self, kind, *_):
		try:
			if kind is None:
				self.advance()
		finally:
			self.ending.set()
			self.pool.shutdown()
		for client in self.clients:
			client.result()

	def advance(self, count=3):
		"""Until each kind of client has succeeded so many more times."""
		for name, before in [(step.__name__, self.counts[step.__name__]) for step in self.steps]:
			eventually(lambda name=name, goal=before + count: self.counts[name] >= goal, f"progress of {name}")

	# ---- the clients ----

	def session(self, node):
		"""A strict one stays open.  Its last pull may be served late, and those messages are not delivered again."""
		js = Session(node, "A")
		if not self.strict:
			return js
		self.kept.append(js)
		self.cluster.sessions.append(js)
		return contextlib.nullcontext(js)

	def run(self, node, step):
		while not self.ending.is_set():
			try:
				with self.session(node) as js:
					js.deliveries, js.served = js.listen(), False
					while not self.ending.wait(self.pause):
						if step(js):
							js.served = True
							self.counts[step.__name__] += 1
			except LOST_SERVER:
				if self.strict:
					raise
				self.ending.wait(0.1)

	def call(self, js, subject, body, headers=None):
		"""The reply's JSON, or None if the outcome is unknown."""
		m = js.attempt(subject, body, headers, self.timeout)
		if self.strict and js.served and (not m or m.status or '"error"' in m.text):
			self.objections.append(f"{subject} {body} on {js.server}: {m and (m.status, m.text)}")
		return json.loads(m.text or "{}") if m and not m.status else None

	def read(self, js, stream, subject):
		begin = time.monotonic_ns()
		reply = self.call(js, f"$JS.API.STREAM.MSG.GET.{stream}", {"last_by_subj": subject})
		if reply is None or code(reply) not in (None, NO_MESSAGE):
			return None
		message = reply.get("message", {"seq": 0})
		self.history.append({"key": subject, "kind": "read", "revision": message["seq"], "value": text_of(message),
		                     "begin": begin, "end": time.monotonic_ns()})
		return message["seq"]

	def write_of(self, subject):
		return {"key": subject, "kind": "write", "value": f"value {next(self.numbers)}.", "begin": time.monotonic_ns(),
		        "end": FOR_EVER}

	def append(self, js):
		"""Every other message has an id, and is sent again if its outcome is unknown."""
		op, with_id = self.write_of("s.a"), len(self.appends) % 2
		self.appends[op["value"]] = op
		for _ in range(1 + with_id):
			reply = self.call(js, "s.a", op["value"], {"Nats-Msg-Id": op["value"]} if with_id else None)
			if reply and not code(reply):
				op.update(revision=reply["seq"], end=time.monotonic_ns())
				return True
		return False

	def swap(self, js):
		subject = f"kv.{len(self.history) // 8 % self.keys}"
		if self.read(js, "S", "s.a") is None or (expected := self.read(js, "KV", subject)) is None:
			return False
		self.history.append(op := self.write_of(subject) | {"expected": expected})
		reply = self.call(js, subject, op["value"], {"Nats-Expected-Last-Subject-Sequence": expected})
		if reply and code(reply) == WRONG_SEQUENCE:
			op.update(kind="conflict", end=time.monotonic_ns())
		elif reply and not code(reply):
			op.update(revision=reply["seq"], end=time.monotonic_ns())
		return "revision" in op

	def consume(self, js):
		js.post("$JS.API.CONSUMER.MSG.NEXT.S.C", {"batch": 5, "expires": SECOND // 5}, reply=js.deliveries.subject)
		return self.take_deliveries(js, awaited=5)

	def take_deliveries(self, js, awaited=0):
		"""A delivery may be held up on its way, so only its consumer sequence tells when it was made."""
		success = False
		for n in itertools.count(1):
			if (m := js.poll(js.deliveries, 1 if n <= awaited else 0)) is None or m.status:
				return success
			if self.strict and m.seq in self.delivered:
				self.objections.append(f"{m.seq} is delivered twice")
			self.delivered.setdefault(m.seq, []).append(m)
			if self.call(js, m.reply, "+ACK") is not None:
				self.confirmed.setdefault(m.seq, time.monotonic_ns())
				success = True

	# ---- the verdict ----

	def check_appends(self, stored):
		places = {text: seq for seq, text in stored.items()}
		equal(list(places.values()), list(range(1, len(stored) + 1)), "gaps, or messages that are stored twice")
		equal(places.keys() - self.appends.keys(), set(), "messages that nobody sent")
		equal([op for text, op in self.appends.items() if "revision" in op and places.get(text) != op["revision"]][:5],
		      [], "acknowledged and lost")
		self.history += [self.appends[text] | {"revision": seq, "expected": seq - 1} for text, seq in places.items()]

	def check_deliveries(self, stored):
		js = self.cluster.connect()
		js.deliveries, js.served = js.listen(), False

		def drained():
			while (info := js.progress())["num_pending"] + info["num_ack_pending"] > 0:
				for kept in self.kept:
					self.take_deliveries(kept)
				if not self.consume(js):
					return False
			return True
		eventually(drained, "the consumer's last acknowledgement")
		equal({(m.seq, m.text) for copies in self.delivered.values() for m in copies} ^ stored.items(), set(),
		      "differences between delivered and stored messages")
		# A message that was sent after a confirmation is delivered after it, and so is any with a higher number.
		sent = 0
		for m in sorted(itertools.chain(*self.delivered.values()), key=lambda m: m.number):
			true(self.confirmed.get(m.seq, FOR_EVER) > sent, f"{m.seq} is delivered after its confirmed acknowledgement")
			sent = max(sent, self.appends[m.text]["begin"])

	def check_history(self):
		"""A revision is replaced only after it was read, so an unanswered write that nobody read had no effect."""
		for key in range(self.keys):
			eventually(lambda key=key: self.read(self.cluster.js, "KV", f"kv.{key}") is not None, "the last read")
		seen = {op["value"]: op["revision"] for op in self.history if op["kind"] == "read"}
		objection = porcupine([{"revision": seen.get(op["value"], 0)} | op for op in self.history
		                       if op["end"] != FOR_EVER or "revision" in op or op["value"] in seen])
		true(not objection, objection)

	def check(self, replicas=3, linearizable=True):
		stored = self.cluster.agreed_messages("S", replicas)
		self.check_appends(stored)
		self.check_deliveries(stored)
		equal(self.cluster.agreed_state("S.C", replicas), {"delivered": len(stored), "pending": 0})
		equal(self.objections, [])
		if self.keys:
			self.cluster.agreed_messages("KV", replicas)
			if not linearizable:  # nats-server answers without confirming that it still leads
				self.history = [op if op["kind"] == "write" else op | {"begin": 0} for op in self.history
				                if op["kind"] != "conflict"]
			self.check_history()
		print(f"# {len(stored)} of {len(self.appends)} appends stored, {len(self.history)} operations in the history")
