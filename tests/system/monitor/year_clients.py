"""The applications and devices of year.py.  Each has a thread, and acts as the manual tells clients to."""

import contextlib
import itertools
import random
import select
import threading
import time

from harness import SEED, Closed, Timeout, claims, equal, mqtt, true
from harness.jetstream import SECOND
from harness.wire import Client
from year_site import APP, MINUTE, Link

PACE = 0.3  # the seconds between two attempts, and at first between two messages of a sender
REPLY_TIME = 2


class User:
	"""It stays on its server until the connection ends, which only a restart of that server excuses.

	Subclasses have connect(server), which returns a connection, and step(), which takes a moment.
	"""

	def __init__(self, name, servers):
		self.name, self.servers, self.chance = name, servers, random.Random(f"{SEED} {name}")
		self.ending, self.thread = threading.Event(), None
		self.steps = self.connections = 0
		self.objections, self.pace = [], PACE

	def begin(self):
		self.ending.clear()
		self.thread = threading.Thread(target=self.live)
		self.thread.start()

	def live(self):
		"""Like a load balancer, it passes over a server that restarts."""
		while not self.ending.wait(PACE):
			server = self.chance.choice(self.servers)
			if run := server.run:
				self.visit(server, run)

	def visit(self, server, run):
		try:
			with self.connect(server):
				self.connections += 1
				while not self.ending.is_set():
					self.steps += bool(self.step())
		except (Closed, Timeout, OSError) as error:
			if server.run is run:
				self.objections.append((time.time(), f"{self.name} has lost {server}, which did not restart: {error!r}"))

	def end(self):
		self.ending.set()
		self.thread.join()


# ---- NATS ----

class Application(User):
	def connect(self, server):
		self.js = Link(server)
		return self.js

	def ask(self, subject, body, headers=None):
		"""The reply, or None if the request has to be repeated."""
		m = self.js.attempt(subject, body, headers, REPLY_TIME)
		return m.json if m and not m.status and "error" not in m.json else None


class Publisher(Application):
	"""It sets Nats-Msg-Id, and repeats a message until it is acknowledged.  {} in the subject stands for a number."""

	def __init__(self, name, servers, subject):
		super().__init__(name, servers)
		self.subject, self.acknowledged = subject, []

	def step(self):
		self.ending.wait(self.pace)
		text = f"{self.name} {len(self.acknowledged)}"
		if reply := self.ask(self.subject.format(len(self.acknowledged)), text, {"Nats-Msg-Id": text}):
			self.acknowledged.append(text)
		return reply


class Worker(Application):
	"""It always has a pull waiting at the consumer of ORDERS that bears its name."""

	def __init__(self, name, servers):
		super().__init__(name, servers)
		self.received = set()

	def connect(self, server):
		self.inbox = super().connect(server).listen()
		return self.js

	def step(self):
		self.js.post(f"$JS.API.CONSUMER.MSG.NEXT.ORDERS.{self.name}", {"batch": 100, "expires": SECOND},
		             reply=self.inbox.subject)
		while (m := self.js.poll(self.inbox, REPLY_TIME)) and not m.status:
			self.received.add(m.text)
			self.js.post(m.reply, "+ACK")
		if m and m.status.startswith("408"):
			return True
		time.sleep(PACE)
		return False


class Watch(Application):
	"""An ordered consumer on keys of the bucket, which it replaces after a gap or missed heartbeats, as the libraries do."""

	def __init__(self, name, servers, keys):
		super().__init__(name, servers)
		self.keys, self.received, self.revision, self.serials = keys, set(), 0, itertools.count()

	def connect(self, server):
		self.inbox = None
		return super().connect(server)

	def subscribe(self):
		self.inbox, self.number, name = self.js.listen(), 0, f"{self.name}-{next(self.serials)}"
		subject = "$KV.settings." + self.keys
		return self.ask(f"$JS.API.CONSUMER.CREATE.KV_settings.{name}.{subject}", {"stream_name": "KV_settings", "config": {
			"name": name, "filter_subject": subject, "deliver_subject": self.inbox.subject, "ack_policy": "none",
			"deliver_policy": "by_start_sequence", "opt_start_seq": self.revision + 1, "max_deliver": 1,
			"flow_control": True, "idle_heartbeat": SECOND, "inactive_threshold": int(5 * MINUTE * SECOND),
			"num_replicas": 1, "mem_storage": True}})

	def step(self):
		if (self.inbox or self.subscribe()) and (m := self.js.poll(self.inbox, 3)) and self.takes(m):
			return True
		self.inbox.close()
		self.inbox = None
		time.sleep(PACE)
		return False

	def takes(self, m):
		"""Whether nothing is missing before that message."""
		if m.status:
			if m.reply:
				self.js.pub(m.reply)
			return m.status.startswith("100") and int(m.headers.get("Nats-Last-Consumer", self.number)) == self.number
		if m.number != self.number + 1:
			return False
		self.number, self.revision = m.number, m.seq
		self.received.add(m.text)
		return True


# ---- MQTT ----

class Device(User):
	"""It has a persistent session, and logs in with a bearer JWT."""

	def __init__(self, name, servers, topic):
		super().__init__(name, servers)
		self.topic, self.jwt = topic, claims.user(APP, bearer_token=True)

	@contextlib.contextmanager
	def connect(self, server):
		with Client(server.ports["mqtt"], timeout=30, auto_pong=False, info=False) as link:
			link.socket = server.site.client_context.wrap_socket(link.socket)
			self.device = mqtt.Device(server, self.name, code=None, link=link, clean=False, user="any", password=self.jwt)
			present, code = self.device.take(mqtt.CONNACK).rest
			if code:
				raise Closed(f"the code {code} in CONNACK")
			true(present or not self.connections, f"{self.name} has lost its session")
			yield


class Sensor(Device):
	"""It publishes with QoS 1, and sends a message again if it has no acknowledgement."""

	def __init__(self, *args):
		super().__init__(*args)
		self.acknowledged = []

	def step(self):
		self.ending.wait(self.pace)
		text = f"{self.name} {len(self.acknowledged)}"
		self.device.publish(self.topic, text, 1, id=1 + len(self.acknowledged))
		self.acknowledged.append(text)
		return True


class Display(Device):
	"""It subscribes with QoS 1, only in its first connection."""

	def __init__(self, *args):
		super().__init__(*args)
		self.received, self.is_subscribed = set(), False

	def step(self):
		link = self.device.link
		if not self.is_subscribed:
			self.device.subscribe(self.topic, 1)
			self.is_subscribed = True
		elif link.buffer or select.select([link.socket], [], [], PACE)[0]:
			m = self.device.finish(self.device.message())
			equal(m.qos, 1, "the QoS of a delivery")
			self.received.add(m.payload)
		return True
