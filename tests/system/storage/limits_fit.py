#!/usr/bin/env python3
"""Random histories of streams on a small volume, judged by two rules.

Only the stream that receives a publish can give up messages, as far as its blocks exceed its limit, also when another
program fills the volume.  Streams that were admitted take all their messages, unless the files would not fit even then.
$NATSD_SEED names the first history, and $NATSD_SEEDS says how many run.
"""

import contextlib
import os
import random
import shutil
from dataclasses import dataclass

from harness import LONG, SEED, Server, becomes, equal, files, main, test, true
from harness.jetstream import SECOND, JetStream, code
from harness.storage import settings, store_of
from harness.volumes import volume

MIB = 1 << 20
VOLUME_MIB, ADMITTED_MIB = 32, 22
BURST_BYTES = 200000
MESSAGE_OVERHEADS = 15, 40  # the least and most bytes that a message takes beyond what max_bytes counts

# Each gives the end of the subject, the headers and the payload of message n.
KINDS = {
	"plain": lambda rng, n: (b"a", b"", b"%020d" % n),
	"subjects": lambda rng, n: (b"%d" % n, b"", b"%020d" % n),
	"long_subjects": lambda rng, n: (b"%d.%s" % (n, b"x" * 150), b"", b""),
	"updates": lambda rng, n: (b"%d" % rng.randrange(200000), b"", rng.randbytes(40)),
	"ids": lambda rng, n: (b"a", b"NATS/1.0\r\nNats-Msg-Id: %d\r\n\r\n" % n, b"%060d" % n),
	"zeros": lambda rng, n: (b"a", b"", bytes(4000)),
	"noise": lambda rng, n: (b"a", b"", rng.randbytes(2000)),
}


class VolumeIsFull(Exception):
	"""The subject index and other streams take more than their limits count, and a publish may remove none of that."""


@dataclass
class Stream:
	name: str
	kind: str
	compression: str
	limit: int
	sent: int = 0

	def configure(self, js, verb="CREATE"):
		"""Returns the error code, or None."""
		return code(js.try_stream(self.name, verb=verb, max_bytes=self.limit, compression=self.compression,
		                          duplicate_window=SECOND, max_msgs_per_subject=1 if self.kind == "updates" else -1))

	def publish(self, js, rng, size):
		"""Sends messages that count about so many bytes."""
		prefix, frames = self.name.lower().encode(), []
		while size > 0:
			end, headers, payload = KINDS[self.kind](rng, self.sent)
			frames.append(b"HPUB %s.%s R %d %d\r\n%s%s\r\n" % (prefix, end, len(headers), len(headers) + len(payload), headers, payload)
			              if headers else b"PUB %s.%s R %d\r\n%s\r\n" % (prefix, end, len(payload), payload))
			size -= 33 + len(end) + len(headers) + len(payload)
			self.sent += 1
		if b"10023" in (refusal := refusals(js, frames)) and self.bytes_that_must_stay(js) > ADMITTED_MIB * MIB:
			print(f"# no room is left for {self}")
			raise VolumeIsFull
		equal(refusal, b"", f"a refusal for {self}")

	def bytes_that_must_stay(self, js):
		"""The index and all blocks, less this stream's excess and the removed messages that compaction should free."""
		def size(folder, pattern):
			return sum(status.st_blocks * 512 for status in files.matching(folder, pattern).values())
		store = store_of(js.server)
		own, = {path.parent for path in files.holding(store, "streams/*/*", f'"name":"{self.name}"'.encode())}
		state, taken = js.state(self.name), size(own, "*.blk")
		least, most = (state["bytes"] + overhead * state["messages"] for overhead in MESSAGE_OVERHEADS)
		needed = self.limit if least > self.limit else most * 17 // 16
		merge = size(store, "index*/*.run")  # a merge copies these files, and may have ended since
		ids = size(own, "*.ids") if state["first_seq"] == 1 else 0  # only those of removed messages give way
		return size(store, "index*/*") + merge + ids + size(store, "streams/*/*.blk") - max(0, taken - needed)


def refusals(js, frames):
	"""Counts the replies without parsing them, which would take most of the time."""
	with JetStream(js.server) as client:
		client.sub("R")
		client.flush()
		client.socket.settimeout(60)
		client.send(b"".join(frames))
		replies = b""
		while replies.count(b'"seq":') < len(frames):
			replies += (more := client.socket.recv(MIB))
			true(more, "the connection was closed")
	return replies[replies.find(b'"error"'):][:120] if b'"error"' in replies else b""


def fill(js, rng, amounts):
	for step in range(0, max(size for _, size in amounts), BURST_BYTES):
		for stream, size in amounts:
			if step < size:
				stream.publish(js, rng, BURST_BYTES)


def draw_stream(rng, name, limit):
	return Stream(name, rng.choice(list(KINDS)), rng.choice(["none", "none", "s2"]), limit)


def build(js, rng, total):
	"""Admits streams whose limits add up to `total` at most, each beside what the earlier ones have stored."""
	unlimited = Stream("U", "noise", rng.choice(["none", "s2"]), rng.choice([-1, total * 2 // 5 + BURST_BYTES]))
	if has_unlimited := rng.random() < 0.5:
		equal(unlimited.configure(js), None)
		fill(js, rng, [(unlimited, total * 2 // 5)])
		total -= total * 2 // 5 + BURST_BYTES
	if rng.random() < 0.3:
		deleted = draw_stream(rng, "D", -1)
		equal(deleted.configure(js), None)
		fill(js, rng, [(deleted, MIB)])
		js.api("STREAM.DELETE.D")
	count = rng.choice([1, 1, 2, 3])
	streams = [draw_stream(rng, f"S{n}", total // count) for n in range(count)]
	for stream in streams:
		while stream.configure(js) == 10047:
			stream.limit = stream.limit * 7 // 8
		fill(js, rng, [(stream, rng.choice([0, MIB, stream.limit]))])
		if rng.random() < 0.5:
			js.restart()
		if rng.random() < 0.4:
			stream.limit += 1
			stream.configure(js, "UPDATE")  # The volume may refuse that.
			stream.limit = js.api(f"STREAM.INFO.{stream.name}")["config"]["max_bytes"]
		if rng.random() < 0.3:
			stream.compression = "none" if stream.compression == "s2" else "s2"
			equal(stream.configure(js, "UPDATE"), None)
	if has_unlimited:
		unlimited.limit = -1
		equal(unlimited.configure(js, "UPDATE"), None)
	return streams


def admitted_streams_go_on(js, rng, _folder):
	streams = build(js, rng, rng.choice([16, 20, ADMITTED_MIB]) * MIB)
	print(f"# overflowing {streams}")
	fill(js, rng, [(stream, stream.limit * 3 // 2) for stream in streams])
	print(f"# {js.server.settled_log().count('removes old messages')} have evicted")


def another_program_costs_no_idle_stream(js, rng, folder):
	(folder / "earlier").write_bytes(bytes(rng.choice([0, 14]) * MIB))
	streams = build(js, rng, rng.randint(3, 6) * MIB)
	(folder / "earlier").unlink()
	js.restart()  # Otherwise natsd notices that room only within seconds.
	print(f"# filling the disk beside {streams}")
	fill(js, rng, [(stream, stream.limit) for stream in streams])
	js.restart()
	before = {stream.name: js.state(stream.name)["bytes"] for stream in streams}
	with open(folder / "filler", "wb", buffering=0) as filler:
		filler.write(bytes(max(0, shutil.disk_usage(folder).free - 9 * MIB)))
		becomes(lambda: (filler.write(bytes(MIB // 8)), code(js.publish("s0.a")))[1], 10023, every=0.03)
	equal([js.state(stream.name)["bytes"] for stream in streams[1:]], [before[stream.name] for stream in streams[1:]])
	true(js.state("S0")["bytes"] > before["S0"] // 2, "S0 has lost more than its excess")


def run_history(seed):
	print(f"# NATSD_SEED={seed} NATSD_SEEDS=1")
	rng = random.Random(seed)
	text = settings("max_file_store: 1G") + f"\nnatsd {{ js_threads: {rng.choice([1, 1, 8])} }}"
	with Server(text, workers=1, start=False) as server, volume(store_of(server).parent, VOLUME_MIB) as folder:
		server.start()
		with JetStream(server) as js, contextlib.suppress(VolumeIsFull):
			rng.choice([admitted_streams_go_on, admitted_streams_go_on, another_program_costs_no_idle_stream])(js, rng, folder)


@test(server=False, natsd_only=True)
def limits_fit_and_nothing_is_evicted_for_others():
	for seed in range(SEED, SEED + int(os.environ.get("NATSD_SEEDS") or (10 if LONG else 1))):
		run_history(seed)


@test(server=False, natsd_only=True)
def small_values_are_compacted_before_the_disk_is_full():
	"""Two fifths of the values get replaced, which is too little for compaction on a roomy disk."""
	with Server(settings("max_file_store: 1G"), workers=1, start=False) as server, volume(store_of(server).parent, VOLUME_MIB):
		server.start()
		with JetStream(server) as js:
			bucket = Stream("S0", "updates", "none", 16 * MIB)
			equal(bucket.configure(js), None)
			fill(js, random.Random(1), [(bucket, 86 * BURST_BYTES)])


main()
