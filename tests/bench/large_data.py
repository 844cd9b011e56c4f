"""What account A stores in `run large`.  All counts but SITES and ROUNDS are divided for the smaller sizes.

The stream S has the subjects S.<site>.<device>.v.  Each round publishes to all of them in scattered order, and
every second round has message ids, which all stay within the duplicate window.
"""

import json

from js_client import API, HOUR_NS, consumer, stream
from replicated import insist
from server import BenchError

SITES, DEVICES, ROUNDS = 500, 2000, 10
CONSUMERS, FILTERS, STREAMS = 200, 1000, 2000
PAYLOAD = b"x" * 128
STRIDE = 7919  # a prime, to scatter subjects
CHUNK = 1000  # messages of one write; two chunks are in flight


class Publisher:
	"""Sends prepared messages, and counts their acknowledgements without parsing them."""

	def __init__(self, client):
		client.ask(client.inbox)
		self.client = client
		self.unanswered = 0
		self.partial_line = b""

	def send(self, heads, tail):
		"""Each message is one of the heads, followed by the tail."""
		for at in range(0, len(heads), CHUNK):
			chunk = heads[at:at + CHUNK]
			self.client.socket.sendall(tail.join(chunk) + tail)
			self.unanswered += len(chunk)
			self.drain(CHUNK)
		self.drain(0)

	def drain(self, most):
		while self.unanswered > most:
			if not (received := self.client.input.read1(1 << 20)):
				raise BenchError("the server closed the connection")
			lines, _, self.partial_line = (self.partial_line + received).rpartition(b"\n")
			for mark in b'"error"', b"NATS/1.0 ", b"-ERR":
				if (at := lines.find(mark)) >= 0:
					raise BenchError(f"a publish failed: {lines[at:].splitlines()[0]}")
			if b"PING\r" in lines:
				self.client.socket.sendall(b"PONG\r\n")
			self.unanswered -= lines.count(b'"seq":')


class Data:
	"""Creates the empty stream S, and has the site's clients use its leader."""

	def __init__(self, site, divisor):
		self.site = site
		self.devices, self.consumers, self.many_filters, self.streams = self.counts(divisor)
		self.subjects = SITES * self.devices
		self.messages = ROUNDS * self.subjects
		with site.client() as client:
			info = insist(client, *stream("S", "file", num_replicas=site.count, duplicate_window=HOUR_NS,
			                              allow_direct=True, max_consumers=10 * CONSUMERS))
		site.prefer(info.get("cluster", {}).get("leader"))

	@staticmethod
	def counts(divisor):
		return (max(1, count // divisor) for count in (DEVICES, CONSUMERS, FILTERS, STREAMS))

	@staticmethod
	def describe(divisor):
		devices, consumers, filters, streams = Data.counts(divisor)
		messages = ROUNDS * SITES * devices
		return (f"{messages:,} messages on {SITES * devices:,} subjects, {messages // 2:,} message ids, "
		        f"{consumers} wildcard consumers, one with {filters:,} filters, {streams:,} small streams")

	def fill(self, before_round=lambda: None):
		def id_head(number):
			return b"NATS/1.0\r\nNats-Msg-Id: %08x-" % number

		def id_tail(turn):
			return b"%02d\r\n\r\n" % turn

		with self.site.client() as client:
			numbers = (n * STRIDE % self.subjects for n in range(self.subjects))
			targets = [f"S.{n % SITES}.{n // SITES}.v {client.inbox}".encode() for n in numbers]
			header_size = len(id_head(0) + id_tail(0))
			plain = [b"PUB %s %d\r\n" % (target, len(PAYLOAD)) for target in targets]
			with_id = [b"HPUB %s %d %d\r\n%s" % (target, header_size, header_size + len(PAYLOAD), id_head(n))
			           for n, target in enumerate(targets)]
			publisher = Publisher(client)
			for turn in range(ROUNDS):
				before_round()
				heads, tail = (with_id, id_tail(turn)) if turn % 2 else (plain, b"")
				publisher.send(heads, tail + PAYLOAD + b"\r\n")

	def filters(self):
		"""{consumer: its filters}: one device everywhere, one site, or everything; MANY has every second device."""
		def wildcard(i):
			return (f"S.*.{i}.v", f"S.{i}.>", f"S.*.{i}.*", "S.*.*.v")[i % 4]
		return {f"C{i}": [wildcard(i)] for i in range(self.consumers)} | \
		       {"MANY": [f"S.*.{2 * i}.v" for i in range(self.many_filters)]}

	def create_consumers(self):
		with self.site.client() as client:
			client.ask_all((consumer(name, filter_subjects=filters) for name, filters in self.filters().items()), window=1)

	def create_streams(self):
		with self.site.client() as client:
			client.ask_all((stream(f"T{i}", "file", num_replicas=self.site.count) for i in range(self.streams)), window=20)
			client.ask_all((f"T{i}.{n}", "x") for n in range(5) for i in range(self.streams))

	def check_count(self):
		with self.site.client() as client:
			found = json.loads(client.ask(f"{API}.STREAM.INFO.S"))["state"]["messages"]
		if found != self.messages:
			raise BenchError(f"the stream has {found} of {self.messages} messages")
