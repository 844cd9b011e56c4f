"""The JetStream client of all tests, and helpers for its requests and replies."""

import base64
import collections
import json
import os
import signal
import time
from datetime import UTC, datetime

from harness import Failure, equal, true, wait_until
from harness.wire import HEADERS, Client

MS, SECOND = 10**6, 10**9
STORAGES = ("file", "memory")


def settings(jetstream="", other=""):
	return f"jetstream {{ store_dir: data\n{jetstream} }}\n{other}\n"


def from_now(seconds):
	return datetime.fromtimestamp(time.time() + seconds, UTC).isoformat().replace("+00:00", "Z")


def in_batch(batch, seq, commit=None):
	return {"Nats-Batch-Id": batch, "Nats-Batch-Sequence": seq} | ({"Nats-Batch-Commit": commit} if commit else {})


def schedule(pattern, target="s.out", **more):
	"""Headers; Time_Zone stands for Nats-Schedule-Time-Zone."""
	return {"Nats-Schedule": pattern, "Nats-Schedule-Target": target} | {
		"Nats-Schedule-" + name.replace("_", "-"): value for name, value in more.items()}


def dead_letters(subject):
	return {"natsd.max_deliver_policy": "dead_letter", "natsd.dead_letter": subject}


def code(reply):
	return reply.get("error", {}).get("err_code")


def has(found, **members):
	equal({key: found.get(key) for key in members}, members, str(found)[:600])


def becomes(read, want, timeout=30):
	try:
		wait_until(lambda: read() == want, "", timeout, every=0.03)
	except Failure:
		equal(read(), want, "after waiting")


class Message:
	"""A delivery has `attempt`, `seq` and `number`, its consumer sequence; a stored message `seq` and `time`."""

	def __init__(self, subject, header, payload, reply=None):
		first, *lines = header.decode(errors="replace").split("\r\n")
		self.subject, self.reply, self.text = subject, reply, payload.decode(errors="replace")
		self.payload = payload
		self.status = first[len("NATS/1.0 "):]
		self.headers = {name: value.strip() for name, _, value in (line.partition(":") for line in lines if line)}
		self.seq = self.time = None
		if reply and reply.startswith("$JS.ACK."):
			self.attempt, self.seq, self.number = map(int, reply.split(".")[-5:-2])

	@property
	def json(self):
		return json.loads(self.text)


class Inbox:
	def __init__(self, js, subject):
		self.js, self.subject, self.queue = js, subject, collections.deque()
		self.sid = js.sub(subject)
		js.inboxes[self.sid] = self

	def next(self):
		while not self.queue:
			m = self.js.msg()
			self.js.inboxes[m.sid].queue.append(Message(m.subject, m.header, m.payload, m.reply))
		return self.queue.popleft()

	def take(self, count):
		return [self.next() for _ in range(count)]

	def rest(self):
		"""What has arrived after a round trip to JetStream."""
		self.js.ask("INFO")
		return self.take(len(self.queue))

	def close(self):
		self.js.unsub(self.sid)


class JetStream(Client):
	"""Headers are dicts.  A user's password is its name.  The stream is S and the consumer C unless others are named."""

	def __init__(self, server, user=None):
		self.server, self.user = server, user
		self.open()

	def credentials(self):
		return {"user": self.user, "pass": self.user}

	def open(self):
		super().__init__(self.server, {**HEADERS, **self.credentials()}, timeout=30)
		self.inboxes = {}
		self.replies = self.listen()

	def flush(self):
		"""Messages that arrive ahead of the PONG are kept for their inboxes."""
		early = super().flush()
		self.buffer = early + self.buffer
		return early

	def listen(self, subject=None):
		return Inbox(self, subject or f"_INBOX.{os.urandom(6).hex()}")

	def advisories(self, kind):
		return self.listen(f"$JS.EVENT.ADVISORY.{kind}.>")

	def post(self, subject, body="", headers=None, reply=None):
		payload = (body if isinstance(body, str) else json.dumps(body)).encode()
		if headers:
			lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
			self.hpub(subject, f"NATS/1.0\r\n{lines}\r\n".encode(), payload, reply)
		else:
			self.pub(subject, payload, reply)

	def request(self, subject, body="", headers=None):
		self.post(subject, body, headers, self.replies.subject)
		return self.replies.next()

	def ask(self, verb, body=""):
		return self.request("$JS.API." + verb, body).json

	def api(self, verb, body=""):
		return self.checked(self.ask(verb, body))

	@staticmethod
	def checked(reply):
		true("error" not in reply, str(reply)[:600])
		return reply

	# ---- streams ----

	def try_stream(self, name="S", verb="CREATE", **config):
		"""Unless it copies from others, the stream S takes the subjects s.>"""
		if "mirror" not in config and "sources" not in config:
			config.setdefault("subjects", [name.lower() + ".>"])
		return self.ask(f"STREAM.{verb}.{name}", {"name": name, **config})

	def stream(self, name="S", verb="CREATE", **config):
		return self.checked(self.try_stream(name, verb, **config))

	def state(self, stream="S"):
		return self.api("STREAM.INFO." + stream)["state"]

	def reaches(self, stream, messages):
		becomes(lambda: self.state(stream)["messages"], messages, timeout=60)

	def publish(self, subject, body="", headers=None):
		return self.request(subject, body, headers).json

	def store(self, *subjects, body="", headers=None):
		for subject in subjects:
			self.checked(self.publish(subject, body, headers))

	def fill(self, count, subject="s.a", first=0):
		"""The payloads are numbers, which also replace {} in the subject."""
		for start in range(first, first + count, 10000):
			*most, last = range(start, min(start + 10000, first + count))
			self.send("".join(f"PUB {subject.format(n)} {len(str(n))}\r\n{n}\r\n" for n in most))
			self.store(subject.format(last), body=str(last))

	def contents(self, stream="S", subject=">"):
		found = []
		while True:
			reply = self.ask("STREAM.MSG.GET." + stream, {"seq": found[-1].seq + 1 if found else 1, "next_by_subj": subject})
			if code(reply) == 10037:
				return found
			m = self.checked(reply)["message"]
			found.append(Message(m["subject"], *(base64.b64decode(m.get(key, "")) for key in ("hdrs", "data"))))
			found[-1].seq, found[-1].time = m["seq"], m["time"]

	def texts(self, stream="S", subject=">"):
		return [m.text for m in self.contents(stream, subject)]

	def remove(self, *seqs, stream="S"):
		for seq in seqs:
			self.api("STREAM.MSG.DELETE." + stream, {"seq": seq, "no_erase": True})

	# ---- consumers ----

	def try_consumer(self, name="C", stream="S", **config):
		return self.ask(f"CONSUMER.CREATE.{stream}.{name}",
		                {"stream_name": stream, "config": {"durable_name": name, "ack_policy": "explicit", **config}})

	def consumer(self, name="C", stream="S", **config):
		return self.checked(self.try_consumer(name, stream, **config))

	def push(self, name="C", stream="S", **config):
		inbox = self.listen()
		self.consumer(name, stream, deliver_subject=inbox.subject, **config)
		return inbox

	def progress(self, name="C", stream="S"):
		"""Consumer info, with its positions as (consumer sequence, stream sequence)."""
		info = self.api(f"CONSUMER.INFO.{stream}.{name}")
		return info | {key: (info[key]["consumer_seq"], info[key]["stream_seq"]) for key in ("delivered", "ack_floor")}

	def settles(self, name="C", **members):
		becomes(lambda: {key: value for key, value in self.progress(name).items() if key in members}, members)

	def loses_pulls(self, left):
		"""One server sees an UNSUB before the next request."""

	def pull(self, batch=1, name="C", stream="S", **more):
		inbox = self.listen()
		self.post(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", {"batch": batch, **more}, reply=inbox.subject)
		return inbox

	def fetch(self, batch=1, name="C", stream="S"):
		return self.pull(batch, name, stream).take(batch)

	def ack(self, message, verb="+ACK"):
		equal(self.request(message.reply, verb).status, "")

	# ---- for a scenario with a server of its own ----

	def restart(self, down=0):
		self.server.finish()
		self.close()
		time.sleep(down)
		self.server.start()
		self.open()

	def kill_js(self):
		self.server.tolerant = True
		restarts = self.server.log().count("natsd-js is back")
		os.kill(self.server.role("js"), signal.SIGKILL)
		self.server.wait_log("natsd-js is back", timeout=30, count=restarts + 1)


def seqs(messages):
	return [m.seq for m in messages]
