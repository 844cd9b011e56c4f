"""Sends the model's requests to a server and compares everything that comes back.

Work goes in rounds: every connection writes a pipeline of requests for its streams, then reads until
nothing more is expected.  Expectations are queued per channel: a reply inbox, a consumer's inbox, or
the subject of an advisory or republished message.  Order counts within a channel, and a message that
no channel expects is a failure, so neither a loss nor a duplicate passes.
"""

import json
import os
import random
import time
from collections import Counter, deque

from harness import Failure, seconds, wait_until
from harness.build import KILL_POINTS
from harness.model import requests as model_requests
from harness.model.state import ADVISORY, Message
from harness.wire import HEADERS, Client

# The model expects a pull to be served before the next request, which the small slices of a test build may interrupt.
# Other builds also charge a slice for its waits: 10,000 steps end with one disk read of a millisecond.
os.environ.setdefault("NATSD_SLICE_STEPS", "10000" if KILL_POINTS else "1000000")

CONNECTIONS = 3
STREAMS_PER_CONNECTION = 3
PIPELINE = 25  # requests per stream and round, at most
HISTORY = 60  # requests shown with a failure
PEER_SETTLE_S = 0.02  # nats-server finishes requests in the background and gives no sign of it


def decode(msg):
	"""A received message as the dictionary that expectations are compared with."""
	first, *lines = msg.header.decode().strip().split("\r\n")
	found = {"subject": msg.subject, "payload": msg.payload, "headers": dict(line.split(": ", 1) for line in lines)}
	if " " in first:
		found["status"] = int(first.split()[1])
	if msg.payload.startswith(b"{"):
		found["json"] = json.loads(msg.payload)
	if msg.reply:
		names = ("count", "stream_seq", "consumer_seq", "time", "num_pending")
		found["ack"] = dict(zip(names, map(int, msg.reply.split(".")[-5:])))
	return found


def differences(got, want, path=""):
	if isinstance(want, dict) and isinstance(got, dict):
		for key, value in want.items():
			yield from differences(got.get(key), value, f"{path}.{key}")
	elif got != want:
		yield f"{path} is {got!r:.200}, the model has {want!r:.200}"


class Link:
	"""One stream name: its model, its requests and what they must cause."""

	def __init__(self, name, seed, peer):
		self.peer = peer
		self.name = name
		self.rng = random.Random(f"{seed} {name}")
		self.stream = None
		self.output = []
		self.expected = {}  # channel: queue of expectations
		self.optional = {}  # channel: one expectation
		self.history = deque(maxlen=HISTORY)
		self.waiting = False
		self.serial = 0

	def unique(self):
		self.serial += 1
		return f"{self.name}.{self.serial}"

	def expect(self, channel, want, optional=False):
		if optional:
			self.optional[channel] = want
		else:
			self.expected.setdefault(channel, deque()).append(want)

	def wait_for_server(self):
		"""Ends this stream's pipeline for the round."""
		self.waiting = True

	def write(self, message, inbox):
		block = message.header_block()
		size = len(block) + len(message.payload)
		line = f"HPUB {message.subject} {inbox} {len(block)} {size}" if block else f"PUB {message.subject} {inbox} {size}"
		self.output.append(line.encode() + b"\r\n" + block + message.payload + b"\r\n")
		body = message.payload.decode() if message.subject.startswith("$") else message.headers or ""
		self.history.append(f"{line} {body}")

	def send(self, message, reply):
		"""Publishes a message that must get this reply; None sends it without a reply subject."""
		inbox = ""
		if reply is not None:
			inbox = f"re.{self.unique()}"
			self.expect(inbox, reply)
		self.write(message, inbox)

	def ask(self, subject, request, reply):
		self.send(Message(subject, {}, json.dumps(request).encode() if request else b""), {"json": reply})

	def receive(self, channel, got):
		if channel.startswith(ADVISORY):
			channel = (channel, got["json"].get("stream_seq"))
		queue = self.expected.get(channel)
		wrong = list(differences(got, queue[0])) if queue else ["not expected"]
		if not wrong:
			queue.popleft()
			if not queue:
				del self.expected[channel]
		elif channel not in self.optional or any(differences(got, self.optional.pop(channel))):
			raise self.failure(f"{channel}: {'; '.join(wrong)}\nreceived {got.get('json', got)!r:.1500}")

	def failure(self, text):
		configs = [part.config for part in (self.stream, *self.stream.consumers.values())] if self.stream else []
		return Failure("\n".join([text, "configurations:", *map(json.dumps, configs), "last requests:", *self.history]))


class Connection:
	def __init__(self, server, links):
		self.client = Client(server, HEADERS, timeout=20)
		self.links = links
		self.routes = {}  # sid: (link, channel); without a channel, the subject is the channel
		for link in links:
			name = link.name
			for subject in (f"re.{name}.>", f"copy.{name}.>", f"{ADVISORY}.STREAM.*.{name}", f"{ADVISORY}.CONSUMER.*.{name}.*"):
				self.routes[self.client.sub(subject)] = (link, None)
			for consumer in model_requests.CONSUMER_NAMES:
				inbox = f"out.{name}.{consumer}"
				self.routes[self.client.sub(inbox)] = (link, inbox)

	def take_output(self, rng):
		"""The requests of all its streams, randomly interleaved."""
		turns = [link for link in self.links for _ in link.output]
		rng.shuffle(turns)
		return b"".join(link.output.pop(0) for link in turns)

	def collect(self):
		for unfinished in self.links:
			while unfinished.expected:
				try:
					msg = self.client.msg()
				except Failure as why:
					report = unfinished.failure(f"{why}\nstill expected: {unfinished.expected!r:.1000}")
					raise type(why)(report) from None
				link, channel = self.routes[msg.sid]
				link.receive(channel or msg.subject, decode(msg))


class Driver:
	def __init__(self, server, seed, kinds):
		self.server = server
		self.kinds = kinds
		self.rng = random.Random(seed)
		self.links = [Link(f"S{i}", seed, server.peer) for i in range(CONNECTIONS * STREAMS_PER_CONNECTION)]
		self.sent = Counter()
		self._connect()

	def _connect(self):
		with Client(self.server, HEADERS, timeout=20) as client:
			def answers():
				client.pub("$JS.API.INFO", reply="ready")
				return b'"limits"' in client.msg().payload
			client.sub("ready")
			wait_until(answers, "JetStream to answer")
		self.connections = [Connection(self.server, self.links[i::CONNECTIONS]) for i in range(CONNECTIONS)]

	def close(self):
		for connection in self.connections:
			connection.client.close()

	def note(self, text):
		for link in self.links:
			link.history.append(f"-- {text}")

	def _exchange(self, prepare, disturb=None):
		self.note("round")
		for link in self.links:
			prepare(link)
		for connection, output in [(c, c.take_output(self.rng)) for c in self.connections]:
			connection.client.send(output)
		if disturb:
			disturb()
		for connection in self.connections:
			connection.collect()
		if self.server.peer:
			time.sleep(seconds(PEER_SETTLE_S))

	def _pipeline(self, link):
		"""nats-server does not keep a connection's requests in order, so it gets one at a time."""
		link.waiting = False
		for _ in range(1 if self.server.peer else PIPELINE):
			self.sent[model_requests.send_random(link, self.kinds)] += 1
			if link.waiting:
				break

	def round(self, disturb=None):
		"""Sends random requests, calls `disturb` while the server works on them, and checks the outcome."""
		self._exchange(self._pipeline, disturb)

	def consume(self, disturb=None):
		"""A round whose commits are carried rather than synced."""
		self._exchange(model_requests.consume, disturb)

	def compare_state(self):
		self._exchange(model_requests.read_everything)

	def reconnect(self):
		"""Continues with a server that was started again on the same directory."""
		self.close()
		self._connect()
		self.note("the whole server was killed")
		self._exchange(model_requests.forget_volatile)
		self.compare_state()
		self._exchange(model_requests.redeliver_everything)
