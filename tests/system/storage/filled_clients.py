"""The requests of filled_volumes.py.  Each judges its replies, and tells the model what has happened."""

import base64
import collections
import contextlib
import itertools
import json
import re
import select
import time

from filled_model import DIGITS, LANES
from filled_plan import LIMITED_ACCOUNT, MIB
from harness import Failure, about, becomes, before, equal, seconds, true
from harness.jetstream import SECOND, code
from harness.web import page
from harness.wire import HEADERS, Client

NO_ROOM, ACCOUNT_LIMIT, STORE_FAILED, DOES_NOT_FIT = 10023, 10002, 10077, 10047
NO_STREAM, NO_CONSUMER, NO_MESSAGE, NO_LEADER = 10059, 10014, 10037, 10008
PATIENCE = 20
# A follower asks its leader to evict, so in a cluster a stream counts as receiving for so long after a publish.
RECEIVING_S = 2
FULL = re.compile("no space left|the disk is full")
STORED = re.compile(rb'MSG R\.(\d+) 1 \d+\r\n\{"stream":"\w+", ?"seq":(\d+)\}')
ANY_REPLY = re.compile(rb"MSG R\.(\d+) 1 [\d ]+\r\n([^\r]*)")
SEQUENCE = re.compile(rb"\r\nNats-Sequence: (\d+)\r\n")
LAST_OF_BATCH = re.compile(rb"NATS/1\.0 (\d+)[^\r]*\r\n")


class Clients:
	def __init__(self, site):
		self.site, self.plan, self.chance = site, site.plan, site.plan.chance
		self.streams, self.deleted = [], []
		self.leaders = {}  # by stream: who led at the last look, and since when
		self.received = {}  # by stream: the time of its last publish to a full disk
		self.observed = {}  # by stream: when the last look at it began
		self.full_below = max(8 * MIB, self.plan.scale // 3)  # free bytes; natsd may keep a margin

	def js(self, stream):
		return self.site.js(stream.plan.account)

	@contextlib.contextmanager
	def raw(self, stream):
		"""A connection whose replies are parsed in bulk, since one by one they would take most of a seed's time."""
		account = stream.plan.account
		with Client(self.site.entry, {**HEADERS, "user": account, "pass": account}, PATIENCE) as client:
			client.sub("R.*")
			yield client

	@staticmethod
	def read_more(client):
		if not select.select([client.socket], [], [], 0.5)[0]:
			return b""
		true(data := client.socket.recv(MIB), "rule 4: the server has closed a connection")
		return data

	def create(self, stream):
		js = self.js(stream)
		while code(reply := js.try_stream(stream.name, **stream.config)) == DOES_NOT_FIT and stream.config["max_bytes"] > 20000:
			stream.config["max_bytes"] = stream.config["max_bytes"] * 7 // 8
		js.checked(reply)
		self.streams.append(stream)
		for name, subject in (("WORKER", "m.>"), ("SPARE", "none")) if stream.plan.consumers else ():
			js.consumer(name, stream.name, filter_subject=f"{stream.name}.{subject}", max_ack_pending=-1, ack_wait=3600 * SECOND)
			stream.consumers.add(name)
		self.observe(stream)

	# ---- looking ----

	def info(self, stream):
		with about(f"rule 4: the info of {stream.name}"):
			return self.js(stream).api("STREAM.INFO." + stream.name)

	@staticmethod
	def leader_in(info):
		return [info.get("cluster", {}).get(key) for key in ("leader", "leader_since")]

	def get(self, stream, seq):
		"""The subject and the payload, or None."""
		with about(f"rule 4: getting {seq} of {stream.name}"):
			reply = self.js(stream).ask("STREAM.MSG.GET." + stream.name, {"seq": seq})
			if code(reply) == NO_MESSAGE:
				return None
			message = self.js(stream).checked(reply)["message"]
		return message["subject"], base64.b64decode(message["data"])

	def observe(self, stream, keep=None, no_eviction="it receives no publish"):
		"""The info of a cluster may be behind, and acknowledged messages may go between two requests.  Only then does a
		mismatch get time to end.  An eviction that shows now may have happened at any time since the last look."""
		if self.site.cluster and stream in self.received and self.observed[stream] < self.received[stream] + seconds(RECEIVING_S):
			no_eviction = None
		self.observed[stream] = time.monotonic()
		end, gone = time.monotonic() + seconds(5), set()
		while True:
			info = self.info(stream)
			self.leaders[stream] = self.leader_in(info)
			self.adopt_unanswered(stream, info["state"]["last_seq"])
			if info["state"]["messages"] != len(stream.live):
				gone |= {seq for seq in stream.done - gone if not self.get(stream, seq)}
			try:
				return stream.accept(info["state"], gone, keep, no_eviction)
			except Failure:
				if not (self.site.cluster or stream.done) or time.monotonic() > end:
					raise
			time.sleep(0.02)

	def adopt_unanswered(self, stream, last_seq, acknowledged=()):
		"""Stores the acknowledged messages, and those up to last_seq whose replies a change of leader has cost."""
		found = dict(acknowledged)
		for seq in range(stream.last_seq + 1, last_seq + 1) if stream.unanswered else ():
			if seq not in found:
				message = self.get(stream, seq)
				found[seq] = message and int(message[1][:DIGITS])
				true(not message or found[seq] in stream.unanswered, f"rule 4: {stream.name} has stored a refused message at {seq}")
				stream.unanswered.discard(found[seq])
		stream.store(found)

	def observe_all(self):
		for stream in self.streams:
			self.observe(stream)

	def verify(self):
		"""Also the limits, the consumers, what was deleted, and a sample of the contents."""
		for stream in self.deleted:
			equal(code(self.js(stream).ask("STREAM.INFO." + stream.name)), NO_STREAM, f"rule 2: the deleted {stream.name}")
		for stream in self.streams:
			self.observe(stream)
			config = self.info(stream)["config"]
			for limit in "max_bytes", "max_msgs":
				equal(config[limit], stream.config[limit], f"rule 2: {limit} of {stream.name}")
			equal(set(self.js(stream).api("CONSUMER.NAMES." + stream.name)["consumers"] or ()), stream.consumers,
			      f"rule 2: the consumers of {stream.name}")
			for seq in self.sample(stream, 10):
				if not (message := self.get(stream, seq)):
					self.observe(stream)
					true(not stream.holds(seq), f"rule 1: {stream.name} counts message {seq}, but does not have it")
				else:
					number = stream.number_of[seq]
					true(message == (stream.subject(number), stream.payload(number)), f"rule 1: {seq} of {stream.name} has changed")

	def sample(self, stream, count):
		live = stream.live
		return sorted({*live[:1], *live[-1:], *self.chance.sample(live, min(count, len(live)))} - stream.done)

	def read_whole(self, stream):
		"""natsd verifies the checksum of each message that it sends."""
		found, status, end = [], b"204", time.monotonic() + seconds(60)
		with self.raw(stream) as client:
			while status == b"204" and (not found or found[-1] < stream.last_seq):
				request = {"seq": found[-1] + 1 if found else 1, "batch": max(1, 2 * MIB // (stream.size + 200))}
				client.pub("$JS.API.DIRECT.GET." + stream.name, json.dumps(request), "R.0")
				data = bytearray()
				while not (last := LAST_OF_BATCH.search(data[-300:])):
					before(end, f"rule 4: no end of a batch of gets from {stream.name}")
					data += self.read_more(client)
				found += map(int, SEQUENCE.findall(data))
				status = last[1]
		true(status in (b"204", b"404"), f"rule 4: reading {stream.name} ended with the status {status}")
		equal(sorted(set(stream.live) - stream.done - set(found))[:10], [], f"rule 1: messages that {stream.name} lacks")
		equal(sorted(set(found) - set(stream.live))[:10], [], f"rule 2: removed messages that {stream.name} has")

	def copies(self, server):
		"""The states of a server's own replicas, by name."""
		accounts = page(server, "jsz?accounts=1&streams=1").get("account_details", [])
		return {copy["name"]: copy["state"] for account in accounts for copy in account.get("stream_detail", [])}

	def await_removals_on_replicas(self):
		"""A full replica may lack new messages, but must not keep what its leader has removed."""
		def surplus():
			found = []
			for server in self.site.servers:
				copies = self.copies(server)
				found += [f"{server} has the deleted {stream.name}" for stream in self.deleted if stream.name in copies]
				found += [f"{server} has {more} removed messages of {stream.name}" for stream in self.streams
				          if (copy := copies.get(stream.name))
				          and (more := copy["messages"] - stream.count_up_to(copy["last_seq"])) > 0]
			return found
		if self.site.cluster:
			with about("rule 2"):
				becomes(surplus, [], PATIENCE, 0.2, "the removals on all replicas")

	# ---- publishing ----

	def exchange(self, stream, numbers):
		"""The replies, unparsed.  Some may be missing only if the stream's leader has changed."""
		with self.raw(stream) as client:
			client.send(stream.frames(numbers))
			data, end = b"", time.monotonic() + seconds(PATIENCE)
			while (count := data.count(b"MSG R.")) < len(numbers) or not data.endswith((b"}\r\n", b"\r\n\r\n\r\n", b"PING\r\n")):
				data += (more := self.read_more(client))
				if not more and self.site.cluster and self.leader_in(self.info(stream)) != self.leaders[stream]:
					break
				before(end, f"rule 4: {len(numbers) - count} of {len(numbers)} publishes to {stream.name} got no reply")
		return data

	def publish(self, stream, count):
		"""Returns the numbers of replies by error code.  0 stands for stored messages, and NO_LEADER for open outcomes."""
		free, numbers = self.site.least_free, stream.next_numbers(count)
		data = self.exchange(stream, numbers)
		free = min(free, self.site.least_free)
		stored = {int(seq): int(number) for number, seq in STORED.findall(data)}
		outcomes = collections.Counter({0: len(stored)})
		if len(stored) < count:
			outcomes += self.judge_refusals(stream, data, set(numbers) - set(stored.values()), len(stored))
		self.adopt_unanswered(stream, max(stored, default=0), stored)
		if free < self.full_below:
			self.received[stream] = time.monotonic()
		self.observe(stream, no_eviction=None if free < self.full_below else f"{free} bytes were free")
		return +outcomes

	def judge_refusals(self, stream, data, numbers, stored):
		texts = {int(number): text for number, text in ANY_REPLY.findall(data)}
		in_flight = stored + (len(numbers) if self.site.cluster else 1)  # A leader counts messages that it may yet refuse.
		codes = {text: self.judge_refusal(stream, text, in_flight) for text in {texts.get(n) for n in numbers}}
		outcomes = collections.Counter()
		for number in sorted(numbers):
			outcomes[error := codes[texts.get(number)]] += 1
			(stream.unanswered.add if error == NO_LEADER else stream.refused.append)(number)
		return outcomes

	def judge_refusal(self, stream, text, in_flight):
		"""The error code of a reply that may refuse a message, with so many more than the model has."""
		if self.site.cluster and (text is None or text.startswith(b"NATS/1.0 503")):
			return NO_LEADER
		error = json.loads(text).get("error", {}) if text and text.startswith(b"{") else {}
		if error.get("err_code") == STORE_FAILED and self.site.had_filler and FULL.search(error["description"]):
			return NO_ROOM  # Another program can make writes fail, and natsd tries those again only later.
		account = [other for other in self.streams if other.plan.account == stream.plan.account]
		used = sum(len(other.live) * other.size for other in account) + in_flight * stream.size
		is_right = {
			NO_ROOM: True,
			NO_LEADER: self.site.cluster,
			# The servers of a cluster learn each other's usage late.
			ACCOUNT_LIMIT: stream.plan.account == LIMITED_ACCOUNT and (self.site.cluster or used >= self.plan.account_limit),
			STORE_FAILED: "maximum" in error.get("description", "") and stream.plan.discard == "new"
			              and len(stream.live) + in_flight >= stream.capacity,
		}
		true(is_right.get(error.get("err_code")), f"rule 4: a new message for {stream.name} got the reply {text}")
		return error["err_code"]

	def repeat_ids(self, stream):
		"""Returns how many were recognised.  The others were refused."""
		seq_of = {stream.number_of[seq]: seq for seq in self.sample(stream, 20)}
		replies = ANY_REPLY.findall(self.exchange(stream, list(seq_of))) if seq_of else []
		recognised = 0
		for number, text in replies:
			reply, seq = json.loads(text) if text.startswith(b"{") else {"error": text}, seq_of[int(number)]
			if "error" in reply:
				self.judge_refusal(stream, text, len(seq_of))
			else:
				equal((reply.get("duplicate"), reply["seq"]), (True, seq), f"rule 4: the id of message {seq} of {stream.name}, sent again")
				recognised += 1
		self.observe(stream, no_eviction=None if self.site.least_free < self.full_below else "the disk has room")
		return recognised

	# ---- consuming ----

	def work(self, stream, pulls, batch):
		"""Returns the number of deliveries.  While another program has filled the disk, or a leader changes, a pull or an
		acknowledgement may be refused or wait."""
		js, delivered = self.js(stream), 0
		may_stall = self.site.has_filler or self.site.cluster
		inbox = js.listen()

		def answer(what):
			message = js.poll(inbox, seconds(0.5 if may_stall else PATIENCE))
			true(may_stall or message and message.status[:3] in ("", "404", "408"),
			     f"rule 4: {what} of {stream.name} got {message and message.status or 'no reply'}")
			return message if message and not message.status else None

		for _ in range(pulls):
			js.post(f"$JS.API.CONSUMER.MSG.NEXT.{stream.name}.WORKER", {"batch": batch, "no_wait": True}, reply=inbox.subject)
			messages = list(itertools.islice(iter(lambda: answer("a pull"), None), batch))
			for message in messages:
				true(message.payload == stream.payload(stream.number_of[message.seq]), f"rule 1: {message.seq} of {stream.name} has changed")
				if stream.plan.retention != "limits" and stream.holds(message.seq):
					stream.done.add(message.seq)
				js.post(message.reply, "+ACK", reply=inbox.subject)
			delivered += len(messages)
			if len(messages) < batch or not all(answer("an acknowledgement") for _ in messages):
				break
		inbox.close()
		self.observe(stream)
		return delivered

	# ---- removing ----

	def must(self, stream, verb, body="", repeated=None):
		"""repeated: the error of a request that a cluster's session has sent twice."""
		with about(f"rule 2: {verb} {body}"):
			reply = self.js(stream).ask(verb, body)
			if not (self.site.cluster and repeated and code(reply) == repeated):
				self.js(stream).checked(reply)

	def remove(self, stream, how, count):
		"""Removes about `count` messages, or more if it can only be done so."""
		self.observe(stream)
		keep, purge = max(1, len(stream.live) - count), "STREAM.PURGE." + stream.name
		if how == "delete-stream" and stream.name != "PROBE":
			self.site.count_evictions()
			self.must(stream, "STREAM.DELETE." + stream.name, repeated=NO_STREAM)
			self.streams.remove(stream)
			self.deleted.append(stream)
			stream.remove(lambda _: True)
			return
		if how == "purge-subject" and stream.live:
			lane = stream.number_of[self.chance.choice(stream.live)] % LANES
			self.must(stream, purge, {"filter": stream.lane_filter(lane)})
			stream.remove(lambda seq: stream.number_of[seq] % LANES == lane)
		elif how == "purge-sequence" and stream.live:
			first = stream.live[-keep]
			self.must(stream, purge, {"seq": first})
			stream.remove(lambda seq: seq < first)
		elif how.startswith("lower-") and stream.name != "PROBE":
			self.lower(stream, how.removeprefix("lower-"), keep)
		elif how in ("purge", "delete-stream"):
			self.must(stream, purge)
			stream.remove(lambda _: True)
		else:
			self.must(stream, purge, {"keep": keep})
			self.observe(stream, keep)
		self.observe(stream)

	def lower(self, stream, limit, keep):
		"""A first max_bytes is a new reservation, which the volume or the account may refuse.  max_msgs then does the job."""
		config = stream.config | {limit: keep * stream.size if limit == "max_bytes" else keep}
		with about(f"rule 2: lowering {limit} of {stream.name} from {stream.config[limit]} to {config[limit]}"):
			reply = self.js(stream).try_stream(stream.name, "UPDATE", **config)
			if limit == "max_bytes" and stream.config[limit] < 0 and code(reply) == DOES_NOT_FIT:
				return self.lower(stream, "max_msgs", keep)
			self.js(stream).checked(reply)
		stream.config = config
		if stream.plan.discard == "new":  # As in nats-server, its limits remove nothing, even when they are lowered.
			self.observe(stream)
			self.must(stream, "STREAM.PURGE." + stream.name, {"keep": keep})
		return self.observe(stream, keep)

	def delete_consumer(self, stream, name):
		self.must(stream, f"CONSUMER.DELETE.{stream.name}.{name}", repeated=NO_CONSUMER)
		stream.consumers.remove(name)
		if not stream.takes_messages:
			with about("rule 2"):
				becomes(lambda: self.info(stream)["state"]["messages"], 0, PATIENCE, what=f"{stream.name} without interest")
			stream.remove(lambda _: True)
