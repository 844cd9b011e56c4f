"""An MQTT 3.1.1 and 5.0 client on a raw socket.  Properties are lists of (identifier, value)."""

import base64
import collections
import hashlib
import json
import re

from harness import becomes, equal
from harness.jetstream import JetStream
from harness.wire import HEADERS, Client

CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = 0x10, 0x20, 0x30, 0x40, 0x50, 0x62, 0x70
SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ, PINGRESP, DISCONNECT = 0x82, 0x90, 0xa2, 0xb0, 0xc0, 0xd0, 0xe0
FORMAT, MESSAGE_EXPIRY, CONTENT_TYPE, RESPONSE_TOPIC, CORRELATION, SUBSCRIPTION_ID = 1, 2, 3, 8, 9, 0x0b
SESSION_EXPIRY, ASSIGNED_ID, AUTH_METHOD, WILL_DELAY = 0x11, 0x12, 0x15, 0x18
RECEIVE_MAXIMUM, ALIAS_MAXIMUM, ALIAS, MAXIMUM_QOS, USER, MAXIMUM_PACKET = 0x21, 0x22, 0x23, 0x24, 0x26, 0x27
NUMBER_BYTES = {FORMAT: 1, MESSAGE_EXPIRY: 4, SESSION_EXPIRY: 4, WILL_DELAY: 4, RECEIVE_MAXIMUM: 2,
                ALIAS_MAXIMUM: 2, ALIAS: 2, MAXIMUM_QOS: 1, MAXIMUM_PACKET: 4}
BATCH = 50

Message = collections.namedtuple("Message", "topic payload qos retain properties id dup",
                                 defaults=("", 0, False, (), 1, False))


def config(options="", rest=""):
	return f'jetstream {{ store_dir: data }}\nmqtt {{\nlisten: "127.0.0.1:-1"\n{options}\n}}\n{rest}\n'


def port(server):
	return int(re.findall(r"Listening for MQTT clients on \S+:(\d+)", server.log())[-1])


def u16(n):
	return n.to_bytes(2, "big")


def varint(n):
	return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def string(text):
	"""Texts are Latin-1 here, so that they can hold any byte."""
	return u16(len(text)) + text.encode("latin-1")


def packet(first, body=b""):
	return bytes([first]) + varint(len(body)) + body


def encode_property(key, value):
	if key in NUMBER_BYTES:
		return value.to_bytes(NUMBER_BYTES[key], "big")
	if key == USER:
		return string(value[0]) + string(value[1])
	return varint(value) if key == SUBSCRIPTION_ID else string(value)


def read_varint(source):
	byte = source.bytes(1)[0]
	return byte if byte < 128 else byte & 127 | read_varint(source) << 7


class Fields:
	def __init__(self, data):
		self.rest = data

	def bytes(self, n):
		data, self.rest = self.rest[:n], self.rest[n:]
		equal(len(data), n, "length of a field")
		return data

	def number(self, size=2):
		return int.from_bytes(self.bytes(size), "big")

	def string(self):
		return self.bytes(self.number()).decode("latin-1")

	def value(self, key):
		if key in NUMBER_BYTES:
			return self.number(NUMBER_BYTES[key])
		if key == USER:
			return self.string(), self.string()
		return read_varint(self) if key == SUBSCRIPTION_ID else self.string()

	def properties(self):
		block, found = Fields(self.bytes(read_varint(self))), []
		while block.rest:
			key = block.number(1)
			found.append((key, block.value(key)))
		return found


def dial(server):
	return Client(port(server), auto_pong=False, info=False)


class Device:
	"""code: expected in CONNACK; None: CONNACK is not read.  link: a connection other than plain TCP."""

	def __init__(self, server, name="", v5=False, code=0, link=None, **options):
		self.link, self.v5 = link or dial(server), v5
		self.send = self.link.send
		self.send(self.connect_packet(name, **options))
		if code is not None:
			reply = self.take(CONNACK)
			self.present = reply.number(1)
			equal(reply.number(1), code, "code in CONNACK")
			self.offered = dict(reply.properties()) if v5 else {}
		if code:
			self.link.expect_eof()

	def block(self, properties=()):
		data = b"".join(bytes([key]) + encode_property(key, value) for key, value in properties)
		return varint(len(data)) + data if self.v5 else b""

	def connect_packet(self, name, clean=True, keep_alive=0, will=None, user=None, password="p", properties=(),
	                   flags=0):
		tail = string(name)
		if will:
			flags |= 4 | will.qos << 3 | will.retain << 5
			tail += self.block(will.properties) + string(will.topic) + string(will.payload)
		if user is not None:
			flags |= 0xc0
			tail += string(user) + string(password)
		return packet(CONNECT, string("MQTT") + bytes([4 + self.v5, flags | clean << 1]) + u16(keep_alive) +
		              self.block(properties) + tail)

	def read(self):
		return self.link.bytes(1)[0], self.link.bytes(read_varint(self.link))

	def take(self, kind):
		first, body = self.read()
		equal(hex(first), hex(kind), f"type of the packet {body[:60]!r}")
		return Fields(body)

	def ack(self, kind, number=1):
		self.send(packet(kind, u16(number)))

	def acked(self, kind, number=1, code=0):
		equal(self.take(kind).rest, u16(number) + (bytes([code]) if code else b""))

	def offer(self, *args, **fields):
		"""Sends a PUBLISH; the arguments are those of Message."""
		m = Message(*args, **fields)
		self.send(packet(PUBLISH | m.dup << 3 | m.qos << 1 | m.retain, string(m.topic) +
		                 (u16(m.id) if m.qos else b"") + self.block(m.properties) + m.payload.encode("latin-1")))
		return m

	def publish(self, *args, **fields):
		m = self.offer(*args, **fields)
		if m.qos:
			self.acked(PUBACK if m.qos == 1 else PUBREC, m.id)
		if m.qos == 2:
			self.release(m.id)

	def release(self, number=1):
		self.ack(PUBREL, number)
		self.acked(PUBCOMP, number)

	def codes(self, kind):
		reply = self.take(kind)
		equal(reply.bytes(2 + self.v5), u16(1) + self.block())
		return list(reply.rest)

	def request(self, filters, properties=()):
		"""SUBSCRIBE with {filter: options}; the codes in SUBACK."""
		self.send(packet(SUBSCRIBE, u16(1) + self.block(properties) +
		                 b"".join(string(f) + bytes([options]) for f, options in filters.items())))
		return self.codes(SUBACK)

	def subscribe(self, topic, options=0, properties=()):
		equal(self.request({topic: options}, properties), [options & 3])
		return self

	def unsubscribe(self, *filters):
		self.send(packet(UNSUBSCRIBE, u16(1) + self.block() + b"".join(map(string, filters))))
		return self.codes(UNSUBACK)

	def parse(self, first, body):
		equal(first & 0xf0, PUBLISH, f"type of the packet {body[:60]!r}")
		fields, qos = Fields(body), first >> 1 & 3
		topic, number = fields.string(), fields.number() if qos else 0
		properties = fields.properties() if self.v5 else []
		return Message(topic, fields.rest.decode("latin-1"), qos, bool(first & 1), properties, number, bool(first & 8))

	def message(self):
		return self.parse(*self.read())

	def finish(self, m):
		if m.qos:
			self.ack(PUBACK if m.qos == 1 else PUBREC, m.id)
		if m.qos == 2:
			self.acked(PUBREL, m.id)
			self.ack(PUBCOMP, m.id)
		return m

	def expect(self, *fields):
		"""The next message begins with these fields of Message; it is acknowledged."""
		m = self.message()
		equal(m[:len(fields)], fields)
		return self.finish(m)

	def drain(self):
		"""The messages ahead of the reply to a PINGREQ."""
		self.send(packet(PINGREQ))
		return [self.parse(*p) for p in iter(self.read, (PINGRESP, b""))]

	def silent(self):
		equal(self.drain(), [])

	def closed(self, code=None):
		if code is not None:
			equal(hex(self.take(DISCONNECT).number(1)), hex(code), "reason in DISCONNECT")
		self.link.expect_eof()

	def leave(self, code=0, properties=()):
		self.send(packet(DISCONNECT, bytes([code]) + self.block(properties) if self.v5 else b""))
		self.link.until_eof()


def receive(d, count, got, unreleased, to_the_end=False):
	"""Acts as a subscriber until `got` has count payloads.  unreleased: its QoS 2 state."""
	while len(got) < count or (to_the_end and unreleased):
		first, body = d.read()
		if first == PUBREL:
			unreleased.discard(body[:2])
			d.send(packet(PUBCOMP, body[:2]))
			continue
		m = d.parse(first, body)
		if m.qos == 2 and u16(m.id) not in unreleased:
			unreleased.add(u16(m.id))
			got.append(int(m.payload))
		elif m.qos == 1 and not (m.dup and int(m.payload) in got):
			got.append(int(m.payload))
		d.ack(PUBACK if m.qos == 1 else PUBREC, m.id)
	return got


def send_all(d, count, qos):
	for start in range(0, count, BATCH):
		batch = [d.offer(f"t{qos}", str(n), qos, id=1 + n % BATCH) for n in range(start, start + BATCH)]
		for m in batch:
			d.acked(PUBACK if qos == 1 else PUBREC, m.id)
			if qos == 2:
				d.ack(PUBREL, m.id)
		for m in batch if qos == 2 else ():
			d.acked(PUBCOMP, m.id)


def nats(server, subject=None, **login):
	c = Client(server, {**HEADERS, **login})
	if subject:
		c.sub(subject)
	c.flush()
	return c


def api(server, operation, body=b""):
	with JetStream(server) as js:
		return js.ask(operation, body)


def store_legacy_sessions(server, names):
	"""Gives each session a stream of its own, as old releases of nats-server did, and a subscription to its name."""
	digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	with JetStream(server) as js:
		for name in names:
			stream = "$MQTT_sess_" + "".join(digits[b % 62] for b in hashlib.sha256(name.encode()).digest()[:8])
			js.checked(js.ask("STREAM.CREATE." + stream, {"name": stream}))
			js.store(stream, body=json.dumps({"id": name, "subs": {name: 0}}))


def state(server, stream):
	return api(server, "STREAM.INFO.$MQTT_" + stream)["state"]


def wait_empty(server, stream, what="messages"):
	becomes(lambda: state(server, stream)[what], 0, 10, every=0.02, what=f"no {what} in {stream}")


def consumers(server):
	return api(server, "CONSUMER.LIST.$MQTT_msgs")["consumers"]


def stored(server, stream, subject):
	"""Headers and payload."""
	m = api(server, "STREAM.MSG.GET.$MQTT_" + stream, {"last_by_subj": f"$MQTT.{stream}.{subject}"})["message"]
	return tuple(base64.b64decode(m.get(key, "")) for key in ("hdrs", "data"))
