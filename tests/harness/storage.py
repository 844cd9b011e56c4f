"""What the storage tests share: a JetStream client, a server on files, and a sample stream."""

import base64
import json
import os
import random
import subprocess
import tarfile
import zlib
from pathlib import Path

from harness import SOURCE, Server, build_dir, equal, gone, kill_quietly, tree, true, wait_until
from harness.wire import HEADERS, Client

DATA = SOURCE / "tests/system/storage/data"
CENTURY = 100 * 365 * 86400 * 10**9


def settings(more=""):
	return f"jetstream {{ store_dir: store\n{more} }}"


def file_server(more="", **options):
	return Server(settings(more), workers=1, **options)


def store_of(server):
	return Path(server.dir) / "store" / "natsd"


def contents(folder):
	"""{path: bytes} of the files below a folder, in which a server may be at work."""
	found = {}
	for parent, _, names in os.walk(folder):
		for name in names:
			try:
				if not name.startswith("reserve"):
					found[Path(parent, name)] = Path(parent, name).read_bytes()
			except FileNotFoundError:
				pass
	return found


def crash(server):
	pids = tree(server.pid)
	for pid in pids:
		kill_quietly(pid)
	server.kill()
	wait_until(lambda: all(gone(pid) for pid in pids), "all processes to end")


def tool(*args):
	command = [Path(build_dir()) / "natsd-js/store/natsd-store", *args]
	return subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)


def unpack(name, folder):
	"""Extracts a kept archive; returns the description of the sample that it holds."""
	with tarfile.open(DATA / f"{name}.tar.xz") as archive:
		archive.extractall(folder)
	return json.loads((Path(folder) / "expected.json").read_text())


class JetStream(Client):
	def __init__(self, server):
		super().__init__(server, HEADERS, timeout=30)
		self.inbox = f"inbox{random.getrandbits(60)}"
		self.sub(self.inbox)
		wait_until(lambda: self.request("$JS.API.INFO").payload, "JetStream to answer")

	def request(self, subject, payload=b"", headers=None):
		if headers:
			lines = "".join(f"{key}: {value}\r\n" for key, value in headers.items())
			self.hpub(subject, f"NATS/1.0\r\n{lines}\r\n".encode(), payload, self.inbox)
		else:
			self.pub(subject, payload, self.inbox)
		return self.msg()

	def store(self, subject, payload=b"", headers=None):
		return json.loads(self.request(subject, payload, headers).payload)

	def ask(self, verb, **body):
		return self.store(f"$JS.API.{verb}", json.dumps(body).encode() if body else b"")

	def must(self, verb, **body):
		reply = self.ask(verb, **body)
		true("error" not in reply, f"{verb}: {reply}")
		return reply

	def pipeline(self, requests):
		"""Sends (subject, payload) pairs, 500 at a time; none may fail."""
		frames = [f"PUB {s} {self.inbox} {len(p)}\r\n".encode() + p + b"\r\n" for s, p in requests]
		for at in range(0, len(frames), 500):
			self.send(b"".join(frames[at:at + 500]))
			for reply in self.msgs(len(frames[at:at + 500])):
				true(reply.payload and b'"error"' not in reply.payload, reply)

	def create(self, name, **config):
		return self.must(f"STREAM.CREATE.{name}", name=name, subjects=[f"{name}.>"], **config)

	def state(self, name, **options):
		return self.must(f"STREAM.INFO.{name}", **options)["state"]

	def get(self, name, seq):
		message = self.ask(f"STREAM.MSG.GET.{name}", seq=seq).get("message")
		return message and base64.b64decode(message.get("data", ""))

	def pull(self, stream, consumer):
		return self.request(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}")

	def begin_backup(self, name, **options):
		"""The body of the matching restore request."""
		reply = self.must(f"STREAM.SNAPSHOT.{name}", deliver_subject=self.inbox, **options)
		return {"config": reply["config"], "state": reply["state"]}

	def chunks(self):
		"""All messages of a backup, the empty one at its end included."""
		found = []
		while not found or found[-1].payload:
			found.append(self.msg())
			if found[-1].reply:
				self.pub(found[-1].reply)
		return found

	def backup(self, name, **options):
		return self.begin_backup(name, **options), b"".join(m.payload for m in self.chunks())

	def send_chunks(self, subject, data, size=3000):
		for at in range(0, len(data), size):
			reply = self.request(subject, data[at:at + size])
			equal((reply.header, reply.payload), (b"", b""), "the reply to a chunk")

	def restore(self, request, data):
		subject = self.must(f"STREAM.RESTORE.{request['config']['name']}", **request)["deliver_subject"]
		self.send_chunks(subject, data)
		return self.store(subject)


def fill_sample(js, **config):
	"""Stream S: gaps of every kind, headers, ids, a large message, and consumers in mid-work."""
	js.create("S", max_bytes=120000, max_msgs_per_subject=20, duplicate_window=CENTURY, allow_msg_ttl=True, **config)
	for i in range(1, 101):
		headers = {"Nats-Msg-Id": f"id{i}", "Nats-TTL": "never"} if i % 2 == 0 else None
		js.store("S.hot" if i % 4 == 0 else f"S.k.{i % 7}", b"payload %d " % i * (6000 if i == 50 else i % 9), headers)
	js.must("STREAM.PURGE.S", seq=3)
	js.must("STREAM.PURGE.S", filter="S.k.5")
	js.must("STREAM.MSG.DELETE.S", seq=30, no_erase=True)
	js.must("STREAM.MSG.DELETE.S", seq=31)
	js.store("S.last")
	js.must("STREAM.MSG.DELETE.S", seq=101, no_erase=True)
	for name, more in {"busy": {}, "idle": {"filter_subject": "S.k.*"}, "n" * 150: {"deliver_policy": "new"}}.items():
		consumer = {"durable_name": name, "ack_policy": "explicit", "ack_wait": CENTURY, **more}
		js.must(f"CONSUMER.CREATE.S.{name}", stream_name="S", config=consumer)
	acks = [js.pull("S", "busy").reply for _ in range(6)]
	for at, verb in ((0, b"+ACK"), (3, b"+ACK"), (2, b"-NAK")):
		js.request(acks[at], verb)
	js.pull("S", "busy")


def describe(js, name="S"):
	"""What must be the same in every copy of a stream."""
	state = js.state(name, deleted_details=True, subjects_filter=">")
	messages = (js.ask(f"STREAM.MSG.GET.{name}", seq=i + 1).get("message") for i in range(state["last_seq"]))
	return {
		"state": {key: state.get(key) for key in ("messages", "first_seq", "last_seq", "deleted", "subjects")},
		"messages": [zlib.crc32(json.dumps(m, sort_keys=True).encode()) for m in messages if m],
		"consumers": {
			c["name"]: [
				[c[part][seq] for part in ("delivered", "ack_floor") for seq in ("consumer_seq", "stream_seq")],
				c["num_ack_pending"], c["num_redelivered"], c["num_pending"], c["config"].get("filter_subject"),
			] for c in js.must(f"CONSUMER.LIST.{name}")["consumers"]
		},
	}


def check_sample(js, expected, name="S"):
	for part, found in describe(js, name).items():
		equal(found, expected[part], part)
	reply = js.store(f"{name}.again", b"", {"Nats-Msg-Id": "id98"})
	equal((reply["seq"], reply.get("duplicate")), (98, True), "a known message id")


def check_sample_goes_on(js):
	equal(js.store("S.next")["seq"], 102)
	equal(js.pull("S", "busy").reply.split(".")[-5:-2], ["1", "13", "8"], "attempt and sequences")
