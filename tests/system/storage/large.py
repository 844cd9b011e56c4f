#!/usr/bin/env python3
"""Large streams: what scattered deletions and lookups by subject cost.  With NATSD_LONG they have
2 and 10 million messages, and memory and time are judged too."""

import os
import re
import statistics
import time
from pathlib import Path

from harness import LONG, equal, main, read_text, test, true
from harness.jetstream import JetStream
from harness.storage import crash, create, settings

BATCH = 5000
REPEATS = 10  # messages of a subject
on_files = test(config=settings(), natsd_only=True)


def send_all(js, stream, count, frame_of):
	for at in range(0, count, BATCH):
		js.send(b"".join(frame_of(i) for i in range(at, min(at + BATCH, count))))
		js.state(stream)  # answered after them


def fill(js, stream, count, size):
	frame = b"PUB %s.%%d.v %d\r\n%s\r\n" % (stream.encode(), size, b"x" * size)
	create(js, stream)
	send_all(js, stream, count, lambda i: frame % (i % (count // REPEATS)))
	equal(js.state(stream)["messages"], count)


def restart(server):
	server.stop()
	server.start()
	return JetStream(server)


def heap_after_reading(server, count):
	"""Bytes in a fresh natsd-js that has read from all over the stream."""
	with restart(server) as js:
		for seq in range(1, count, 2000):
			true(js.get("S", seq), seq)
	return 1024 * int(re.search(r"RssAnon:\s*(\d+)", read_text(f"/proc/{server.role('js')}/status"))[1])


@on_files
def scattered_deletions_are_small_and_survive(server):
	def deletion(i):
		body = b'{"seq":%d,"no_erase":true}' % (2 * i + 2)
		return b"PUB $JS.API.STREAM.MSG.DELETE.S %d\r\n%s\r\n" % (len(body), body)

	count = 2_000_000 if LONG else 10_000
	with JetStream(server) as js:
		fill(js, "S", count, 8)
	before = heap_after_reading(server, count)
	with JetStream(server) as js:
		send_all(js, "S", count // 2, deletion)
	crash(server)
	server.start()
	with JetStream(server) as js:
		true(js.state("S", deleted_details=True)["deleted"] == list(range(2, count + 1, 2)), "the set differs")
	grown = heap_after_reading(server, count) - before
	print(f"# {count // 2} deletions take {grown} bytes")
	true(not LONG or grown < 1 << 20, grown)


def count_by_info(js, stream, subject):
	equal(js.state(stream, subjects_filter=subject)["subjects"], {subject: REPEATS})


def count_by_consumer(js, stream, subject):
	made = js.api(f"CONSUMER.CREATE.{stream}", {"stream_name": stream, "config": {"filter_subject": subject}})
	equal(made["num_pending"], REPEATS)


def get_last(js, stream, subject):
	equal(js.api(f"STREAM.MSG.GET.{stream}", {"last_by_subj": subject})["message"]["subject"], subject)


def open_blocks(server):
	"""natsd-js keeps the blocks that it has read open."""
	paths = (os.path.realpath(fd) for fd in Path(f"/proc/{server.role('js')}/fd").iterdir())
	return {path for path in paths if path.endswith(".blk")}


def duration(lookup, js, stream, key):
	start = time.perf_counter()
	lookup(js, stream, f"{stream}.{key}.v")
	return time.perf_counter() - start


@on_files
def lookups_by_subject_do_not_scan(server):
	count, size = (10_000_000, 8) if LONG else (10_000, 4000)
	with JetStream(server) as js:
		fill(js, "L", count, size)
		fill(js, "S", count // 100, size)
	for lookup in (count_by_info, count_by_consumer, get_last):
		with restart(server) as js:
			before = open_blocks(server)
			lookup(js, "L", "L.7.v")
			read = open_blocks(server) - before
			true(len(read) <= 2, f"{lookup.__name__} read {read}")
			js.get("L", 1)
			true(open_blocks(server) - before, "the test cannot see which blocks are read")
			if LONG:
				ratio = statistics.median(
					duration(lookup, js, "L", 100 * key) / duration(lookup, js, "S", key)
					for key in range(0, 10_000, 25))
				print(f"# {lookup.__name__}: {len(read)} blocks, {ratio:.2f} times as long")
				true(ratio <= 1.5, ratio)


main()
