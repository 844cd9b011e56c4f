"""The model: what a stream and its consumers hold, and what they publish unasked.

Nothing here depends on time.  `link` is the stream's connection (model_driver.Link), which is told
what the server must send.
"""

from dataclasses import dataclass

ADVISORY = "$JS.EVENT.ADVISORY"
DELETED = "Unacknowledged message was deleted"


def matches(pattern, subject):
	"""The model's filters are empty, literal, or end in a wildcard."""
	if not pattern or pattern[-1] in "*>":
		return subject.startswith(pattern[:-1])
	return subject == pattern


@dataclass
class Message:
	subject: str
	headers: dict
	payload: bytes

	def header_block(self):
		lines = "".join(f"{name}: {value}\r\n" for name, value in self.headers.items())
		return f"NATS/1.0\r\n{lines}\r\n".encode() if lines else b""

	def size(self, storage):
		overhead = 16 if storage == "memory" else 34 if self.headers else 30
		return overhead + len(self.subject) + len(self.header_block()) + len(self.payload)


@dataclass
class Delivery:
	consumer_seq: int
	count: int


class Consumer:
	def __init__(self, stream, config):
		self.stream = stream
		self.config = config
		self.path = f"{stream.name}.{config['durable_name']}"
		self.inbox = f"out.{self.path}"
		self.filter = config.get("filter_subject", "")
		self.push = "deliver_subject" in config
		self.paused = False
		self.miscounts = False  # nats-server's num_pending, after a purge of exactly one message
		self.requested = 0  # messages that the waiting pull still wants
		self.reset(stream.last + 1 if config["deliver_policy"] == "new" else config.get("opt_start_seq", 1))

	def reset(self, seq):
		self.next = seq
		self.delivered = 0
		self.pending = {}  # stream sequence: its latest Delivery
		self.redeliveries = []

	def undelivered(self):
		return [seq for seq in self.stream.select(self.filter) if seq >= self.next]

	def num_pending(self):
		return {} if self.miscounts else {"num_pending": len(self.undelivered())}

	def full(self):
		return 0 < self.config["max_ack_pending"] <= len(self.pending)

	def needs(self, seq):
		return seq in self.pending or (seq >= self.next and matches(self.filter, self.stream.messages[seq].subject))

	def advise(self, event, optional=False, **fields):
		channel = (f"{ADVISORY}.CONSUMER.{event}.{self.path}", fields.get("stream_seq"))
		self.stream.link.expect(channel, {"json": fields}, optional)

	def end_pull(self, status, optional=False):
		if self.requested:
			self.stream.link.expect(self.inbox, {"status": status}, optional)
			self.requested = 0

	def forget(self, seq):
		del self.pending[seq]
		if seq in self.redeliveries:
			self.redeliveries.remove(seq)

	def acknowledge(self, seq):
		cumulative = self.config["ack_policy"] == "all"
		for done in [s for s in self.pending if s == seq or (cumulative and s < seq)]:
			self.forget(done)
			if self.stream.retention == "workqueue":
				self.stream.remove([done])

	def _take_next(self):
		if self.redeliveries:
			return self.redeliveries.pop(0)
		waiting = self.undelivered()
		if not waiting or self.full():
			return None
		self.next = waiting[0] + 1
		return waiting[0]

	def deliver(self, at_once=False):
		"""Expects every delivery that is due.  Only a pull is served `at_once`; other deliveries may
		follow later publishes, so their count of pending messages is open."""
		while not self.paused and (self.push or self.requested) and (seq := self._take_next()):
			self.delivered += 1
			self.requested = max(0, self.requested - 1)
			count = self.pending[seq].count + 1 if seq in self.pending else 1
			if self.config["ack_policy"] != "none":
				self.pending[seq] = Delivery(self.delivered, count)
			ack = {"count": count, "stream_seq": seq, "consumer_seq": self.delivered}
			if at_once:
				ack |= self.num_pending()
			else:
				self.stream.link.wait_for_server()
			self.stream.link.expect(self.inbox, {**vars(self.stream.messages[seq]), "ack": ack})

	def info(self):
		return {
			"config": {"description": self.config["description"]},
			"delivered": {"consumer_seq": self.delivered},
			"ack_floor": {} if self.pending else {"consumer_seq": self.delivered},
			"num_ack_pending": len(self.pending),
			"num_redelivered": sum(delivery.count > 1 for delivery in self.pending.values()),
			**self.num_pending(),
			"num_waiting": min(self.requested, 1),
			"paused": self.paused or None,
		}


class Stream:
	def __init__(self, link, config):
		self.link = link
		self.config = config
		self.name = config["name"]
		self.storage = config["storage"]
		self.retention = config["retention"]
		self.counter = config["allow_msg_counter"]
		self.messages = {}  # by sequence, ascending
		self.last = 0
		self.ids = {}  # Nats-Msg-Id: sequence
		self.last_id = None
		self.consumers = {}

	def select(self, pattern):
		return [seq for seq, message in self.messages.items() if matches(pattern, message.subject)]

	def last_of(self, pattern):
		return max(self.select(pattern), default=0)

	def bytes(self):
		return sum(message.size(self.storage) for message in self.messages.values())

	def advise(self, event, action, optional=False):
		self.link.expect((f"{ADVISORY}.STREAM.{event}.{self.name}", None), {"json": {"action": action}}, optional)

	def remove(self, sequences, bulk=False):
		"""A `bulk` removal may report each pending message that it ends; any other must."""
		for seq in sequences:
			del self.messages[seq]
			for consumer in self.consumers.values():
				if seq in consumer.pending:
					consumer.forget(seq)
					consumer.advise("MSG_TERMINATED", optional=bulk, stream_seq=seq, reason=DELETED)

	def purge(self, pattern="", below=0, keep=0):
		doomed = [seq for seq in self.select(pattern) if not below or seq < below][:-keep or None]
		self.remove(doomed, bulk=True)
		if self.link.peer and not pattern and len(doomed) == 1:
			for consumer in self.consumers.values():
				consumer.miscounts = True
		return len(doomed)

	def enforce_limits(self):
		if (most := self.config["max_msgs_per_subject"]) > 0:
			for subject in sorted({message.subject for message in self.messages.values()}):
				self.remove(self.select(subject)[:-most])
		while 0 < self.config["max_msgs"] < len(self.messages) or 0 < self.config["max_bytes"] < self.bytes():
			self.remove([min(self.messages)])

	def _republish(self, message):
		added = {"Nats-Sequence": str(self.last), "Nats-Last-Sequence": str(self.last_of(message.subject))}
		self.link.expect(f"copy.{message.subject}", {"headers": added, "payload": message.payload})

	def append(self, message):
		"""Takes a message whose conditions hold; returns the acknowledgement."""
		wanted = self.retention != "interest" or any(matches(c.filter, message.subject) for c in self.consumers.values())
		if wanted and self.config["discard"] == "new" and 0 < self.config["max_msgs"] <= len(self.messages):
			return {"error": {"err_code": 10077}}
		self.last += 1
		self.last_id = message.headers.get("Nats-Msg-Id")
		if self.last_id:
			self.ids[self.last_id] = self.last
		if wanted:
			if "republish" in self.config:
				self._republish(message)
			self.messages[self.last] = message
			self.enforce_limits()
		if rollup := message.headers.get("Nats-Rollup"):
			self.purge(message.subject if rollup == "sub" else "", keep=int(wanted))
		return {"stream": self.name, "seq": self.last, "duplicate": None}

	def settle(self):
		"""What follows every request: deliveries, then retention by interest."""
		consumers = self.consumers.values()
		for consumer in consumers:
			consumer.deliver()
		if self.retention == "interest":
			self.remove([seq for seq in self.messages if not any(c.needs(seq) for c in consumers)])

	def info(self):
		state = {
			"messages": len(self.messages),
			"bytes": self.bytes(),
			"last_seq": self.last,
			"num_subjects": len({message.subject for message in self.messages.values()}) or None,
			"consumer_count": len(self.consumers),
		}
		if self.last:
			state["first_seq"] = min(self.messages, default=self.last + 1)
		keys = ("description", "storage", "retention", "max_msgs", "max_bytes", "max_msgs_per_subject")
		return {"config": {key: self.config[key] for key in keys}, "state": state}
