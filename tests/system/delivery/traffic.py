"""traffic - the clients of a plan publish numbered messages, subscribe, drain and leave; the model sees all that they get."""

import contextlib
import random
from concurrent.futures import ThreadPoolExecutor, wait

from harness import Failure, Unmet, mqtt, true, wait_until
from harness.installation import restart_front
from model import Model
from plan import HUBS

ROUNDS = 24
SIZES = [0] * 200 + [3000, 9000, 70000]
REPLIES = [b""] * 20 + [b"in.a.box", b"in.a@b.box", b"in.a." + b"long" * 900]
FIELDS = [b"Kind: plain", b"Token: " + b"t" * 20000, b"Nats-Trace-Dest: trace.of.job", b"Nats-Trace-Hop: 7",
          b'Nats-Request-Info: {"acc":"A"}', b"Nats-Request-Info: " + b"no JSON" * 600]
ENDINGS = [b"\r\n\r\n"] * 3 + [b"\r\n", b"", b"\r\n\r\nmore"]


class Actor:
	"""Plays a party.  A subclass has connect, subscribe, unsubscribe, publish and read."""

	def __init__(self, network, model, party):
		self.network, self.model, self.party, self.subscribed = network, model, party, False
		self.connect()

	def note(self, subject, payload):
		if payload.startswith(b"#") and "$MQTT." not in subject:
			self.model.receive(self.party, subject, int(payload[1:].rstrip(b".")))
		else:
			self.model.receive_other(self.party, subject)


class NatsActor(Actor):
	def connect(self):
		party = self.party
		self.link = self.network.login(party.site, party.account, party.user, echo=party.echo)

	def subscribe(self):
		group = self.party.group
		self.link.sub(self.party.filter, group and group + "g" * self.network.plan.padding)

	def unsubscribe(self):
		self.link.unsub(self.link.sid)

	def publish(self, messages):
		self.link.send(b"".join(self.frame(subject, body) for subject, body in messages))

	def frame(self, subject, body):
		"""Some messages have a reply, or headers of any size, which may be malformed."""
		plan = self.network.plan
		chance = random.Random(b"%d %s" % (plan.seed, body[:9]))
		words = b"%s %s" % (subject.encode(), chance.choice(REPLIES))
		if plan.mixed or not self.party.site.headers or chance.random() < 0.8:
			return b"PUB %s %d\r\n%s\r\n" % (words, len(body), body)
		block = b"\r\n".join([b"NATS/1.0", *chance.sample(FIELDS, chance.randint(1, 3))]) + chance.choice(ENDINGS)
		if self.party.site.zone == HUBS and not any(site.second for site in plan.sites):  # it only travels away from the hubs
			block = block.replace(b"trace.of.job", b"trace.of.hubs")
		return b"HPUB %s %d %d\r\n%s%s\r\n" % (words, len(block), len(block) + len(body), block, body)

	def read(self):
		"""All that the server has for it so far."""
		self.link.send(b"PING\r\n")
		while (line := self.link.line()) != b"PONG":
			words = line.split()
			if words[0] in (b"MSG", b"HMSG"):
				body = self.link.bytes(int(words[-1]) + 2)
				self.note(words[1].decode(), body[int(words[-2]) if words[0] == b"HMSG" else 0:-2])
			else:
				true(line.startswith((b"INFO ", b"-ERR 'Permissions Violation for Publish")), f"{self.party} got {line!r}")


class MqttActor(Actor):
	def connect(self):
		party = self.party
		self.device = self.network.device(party.site, party.account, party.user)
		self.link, self.unacknowledged = self.device.link, 0
		self.topic = (f"$share/{party.group}/" if party.group else "") + party.filter.translate(str.maketrans(".*>", "/+#"))

	def subscribe(self):
		self.link.send(mqtt.packet(mqtt.SUBSCRIBE, mqtt.u16(1) + mqtt.string(self.topic) + b"\0"))
		self.read_until(mqtt.SUBACK)

	def unsubscribe(self):
		self.link.send(mqtt.packet(mqtt.UNSUBSCRIBE, mqtt.u16(1) + mqtt.string(self.topic)))
		self.read_until(mqtt.UNSUBACK)

	def publish(self, messages):
		"""News are also stored.  A stored job would reach a shared subscription through its consumer, which may repeat it."""
		for subject, body in messages:
			self.device.offer(subject.replace(".", "/"), body.decode(), qos=int(subject.startswith("news.")))

	def read(self):
		self.link.send(mqtt.packet(mqtt.PINGREQ))
		self.read_until(mqtt.PINGRESP)

	def read_until(self, kind):
		while (packet := self.device.read())[0] != kind:
			if packet[0] != mqtt.PUBACK:
				message = self.device.parse(*packet)
				self.note(message.topic.replace("/", "."), message.payload.encode("latin-1"))


class Traffic:
	def __init__(self, network):
		self.network, self.plan, self.chance = network, network.plan, network.plan.chance
		self.model, self.restart_chance = Model(self.plan), random.Random(self.plan.seed)
		self.actors = [(MqttActor if party.mqtt else NatsActor)(network, self.model, party) for party in self.plan.parties]

	def run(self):
		for actor in self.actors:
			if actor.party.filter and not actor.party.visitor:
				actor.subscribe()
		self.read()
		for _ in range(2):  # a link that comes up during the first announces its marks and older subscriptions in any order
			self.network.settle()
		self.play_rounds()
		with contextlib.suppress(Unmet):  # the model names what is missing
			wait_until(lambda: self.read() or not self.model.owed, "all messages", slowing_to=0.1)
		self.network.settle()
		self.read()
		if faults := self.model.faults[:10] + self.model.disorder()[:10] + self.model.missing()[:10]:
			raise Failure("\n".join(faults))
		for actor in self.actors:
			actor.link.close()

	def play_rounds(self):
		"""Meanwhile fronts are replaced, also on several servers at once."""
		sites, chance, restarts = [site for site in self.plan.sites if not site.foreign], self.restart_chance, []
		if len(self.plan.sites) > 1 and chance.random() < 0.4:  # undisturbed rounds follow each other more closely
			sites = []
		with contextlib.ExitStack() as stack:
			pools = {site: stack.enter_context(ThreadPoolExecutor(1)) for site in sites}
			for _ in range(ROUNDS):
				if sites and chance.random() < 0.4:
					site = chance.choice(sites)
					restarts.append(pools[site].submit(restart_front, self.network.servers[site]))
				if restarts:  # so that the rounds meet all of its steps
					wait([restarts[-1]], chance.random() * 0.03)
				self.play_round()
		for restart in restarts:
			true(restart.result().startswith("kept"), restart.result())

	def read(self):
		for actor in self.actors:
			actor.read()

	def play_round(self):
		"""Visitors come and go right behind a burst, while its messages are between threads and servers."""
		publisher = self.chance.choice([actor for actor in self.actors if actor.party.publishes])
		publisher.publish([self.message(publisher.party) for _ in range(self.chance.choice([5, 30, 100]))])
		for actor in self.actors:
			if actor.party.visitor and self.chance.random() < 0.6:
				self.move(actor)

	def message(self, party):
		subject = self.plan.subject_for(party)
		return subject, b"#%d" % self.model.publish(party, subject) + b"." * self.chance.choice(SIZES)

	def move(self, visitor):
		visitor.subscribed = not visitor.subscribed
		if visitor.subscribed:
			visitor.subscribe()
			return
		visitor.unsubscribe()
		visitor.read()
		if self.chance.random() < 0.3:
			visitor.link.close()
			visitor.connect()
