"""The JetStream client of all tests, and helpers for its requests and replies."""

import base64
import collections
import json
import os
import select
import signal
import time
from datetime import UTC, datetime

from harness import becomes, equal, true
from harness.wire import HEADERS, Client

MS, SECOND = 10**6, 10**9
STORAGES = ("file", "memory")
STARTING = (10008, 10005)  # the errors of a new cluster: it has no leader yet, or has not heard of all servers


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


class Message:
	"""A delivery has `attempt`, `seq` and `number`, its consumer sequence; a stored message `seq` and `time`."""

	def __init__(self, subject, header, payload, reply=None):
		first, *lines = header.decode(errors="replace").split("\r\n")
		self.subject, self.reply, self.text = subject, reply, payload.decode(errors="replace")
		self.header, self.payload = header, payload
		self.status = first[len("NATS/1.0 "):]
		self.headers = {name: value.strip() for name, _, value in (line.partition(":") for line in lines if line)}
		self.seq = self.time = None
		if reply and reply.startswith("$JS.ACK."):
			self.attempt, self.seq, self.number = map(int, reply.split(".")[-5:-2])

	@property
	def json(self):
		true(self.payload, f"an empty message on {self.subject} instead of JSON, with the status {self.status!r}")
		return json.loads(self.text)


class Inbox:
	def __init__(self, js, subject):
		self.js, self.subject, self.queue = js, subject, collections.deque()
		self.sid = js.sub(subject)
		js.inboxes[self.sid] = self

	def next(self):
		while not self.queue:
			self.js.receive()
		return self.queue.popleft()

	def take(self, count):
		return [self.next() for _ in range(count)]

	def rest(self):
		"""What has arrived after a round trip to JetStream."""
		self.js.round_trip()
		return self.take(len(self.queue))

	def close(self):
		self.js.unsub(self.sid)


class JetStream(Client):
	"""Headers are dicts.  A user's password is its name.  The stream is S and the consumer C unless others are named."""

	chunk_size = 3000  # of a restore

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
		self.buffer[:0] = early
		return early

	def receive(self):
		m = self.msg()
		self.inboxes[m.sid].queue.append(Message(m.subject, m.header, m.payload, m.reply))

	def has_message(self, end):
		while True:
			self._skip_pings()
			if b"\r\n" not in self.buffer:
				if not select.select([self.socket], [], [], max(0, end - time.monotonic()))[0]:
					return False
				self._more(self._deadline(), "a message")
			elif self.buffer.startswith(b"INFO "):
				self.line()
			else:
				return True

	def poll(self, inbox, timeout):
		"""The inbox's next message, or None."""
		end = time.monotonic() + timeout
		while not inbox.queue and self.has_message(end):
			self.receive()
		return inbox.queue.popleft() if inbox.queue else None

	def listen(self, subject=None):
		return Inbox(self, subject or f"_INBOX.{os.urandom(6).hex()}")

	def advisories(self, kind):
		return self.listen(f"$JS.EVENT.ADVISORY.{kind}.>")

	def post(self, subject, body="", headers=None, reply=None):
		"""A body that is neither text nor bytes is sent as JSON."""
		payload = body if isinstance(body, bytes) else (body if isinstance(body, str) else json.dumps(body)).encode()
		if headers:
			lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
			self.hpub(subject, f"NATS/1.0\r\n{lines}\r\n".encode(), payload, reply)
		else:
			self.pub(subject, payload, reply)

	def request(self, subject, body="", headers=None):
		self.post(subject, body, headers, self.replies.subject)
		return self.replies.next()

	def pipeline(self, requests):
		"""Sends (subject, payload) pairs, 500 at a time; none may fail."""
		inbox = self.listen()
		frames = [f"PUB {s} {inbox.subject} {len(p)}\r\n".encode() + p + b"\r\n" for s, p in requests]
		for at in range(0, len(frames), 500):
			self.send(b"".join(frames[at:at + 500]))
			for reply in inbox.take(len(frames[at:at + 500])):
				self.checked(reply.json)
		inbox.close()

	def ask(self, verb, body=""):
		return self.request("$JS.API." + verb, body).json

	def round_trip(self):
		self.ask("INFO")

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

	def state(self, stream="S", **options):
		return self.api("STREAM.INFO." + stream, options or "")["state"]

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

	def get(self, stream, seq):
		"""A stored message's payload, or None."""
		message = self.ask("STREAM.MSG.GET." + stream, {"seq": seq}).get("message")
		return message and base64.b64decode(message.get("data", ""))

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

	def awaits_letters(self, why):
		"""Until the diagnosis gives that reason for a refused dead letter."""
		def is_reported():
			found = self.api("CONSUMER.INFO.S.C", {"natsd_diagnose": True})["natsd"]
			return found.get("held_up") and why in found["reason"]
		becomes(is_reported, True)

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

	# ---- backups ----

	def backup(self, name="S", **options):
		"""The body of the matching restore request, and the archive."""
		return self.download(*self.begin_backup(name, **options))

	def begin_backup(self, name="S", **options):
		"""The inbox of the chunks, and the reply."""
		inbox = self.listen()
		return inbox, self.api("STREAM.SNAPSHOT." + name, {"deliver_subject": inbox.subject, **options})

	def chunks(self, inbox):
		"""The remaining messages of a backup, the empty one at its end included."""
		found = []
		while not found or found[-1].payload:
			found.append(inbox.next())
			if found[-1].reply:
				self.pub(found[-1].reply)
		return found

	def download(self, inbox, reply):
		"""The rest of backup(), after begin_backup()."""
		chunks = self.chunks(inbox)
		true(chunks[-1].status in ("", "204"), chunks[-1].status)
		return {key: reply[key] for key in ("config", "state")}, b"".join(m.payload for m in chunks)

	def restore(self, request, archive):
		return self.request(self.upload(request, archive)).json

	def upload(self, request, archive):
		"""A restore without its end.  Returns the subject for that."""
		subject = self.api("STREAM.RESTORE." + request["config"]["name"], request)["deliver_subject"]
		self.send_chunks(subject, archive)
		return subject

	def send_chunks(self, subject, data):
		for at in range(0, len(data), self.chunk_size):
			reply = self.request(subject, data[at:at + self.chunk_size])
			equal((reply.header, reply.payload), (b"", b""), "the reply to a chunk")

	# ---- for a scenario with a server of its own ----

	def restart(self, down=0):
		self.server.finish()
		self.close()
		time.sleep(down)
		self.server.start()
		self.open()

	def kill_js(self):
		self.server.disturb()
		restarts = self.server.log().count("natsd-js is back")
		os.kill(self.server.role("js"), signal.SIGKILL)
		self.server.wait_log("natsd-js is back", timeout=30, count=restarts + 1)


def seqs(messages):
	return [m.seq for m in messages]
