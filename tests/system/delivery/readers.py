"""readers - subscribers under megabytes: one that reads steadily, one that is too slow, and one that stops."""

import contextlib
import re
import select
import socket
import time

from harness import Timeout, build, read_text, seconds, true
from harness.web import page

AHEAD = 512 << 10  # bytes that a publisher sends beyond what the server has read, unless one message is larger
# Bytes a second.  Under TSan on a busy machine the server itself may pass on less than 10 MB.
SLOW_RATE = 2e6 if build.SANITIZED and not build.ASAN else 10e6


def pub(subject, size):
	return b"PUB %s %d\r\n%s\r\n" % (subject, size, bytes(size))


def held_rate(size):
	"""Bytes a second that a lasting reader must take of each publisher: twice what nats-server's holds let through."""
	return 2 * max(size / 0.002, 65536 / 0.01)


def read_steadily(publishers, reader, size, total, rate, subjects=1):
	"""The publishers send `total` bytes as fast as the server takes them; the reader, at `rate` bytes a second, must get all.

	One thread does both, so a pause of the test is also one of the publishers.  A PING ends each batch, and only a few may be
	unanswered: the server's sockets could otherwise buffer enough to cut the reader off during such a pause.
	The reader has a subscription for each subject."""
	names = [b"bulk.%04d" % i for i in range(subjects)]
	reader.send(b"".join(b"SUB %s %s\r\n" % (name, name[-4:]) for name in names))
	reader.flush()
	each = max(1, 65536 // size)
	batches = total // (each * len(pub(names[0], size)))
	due = batches * each * (len(pub(names[0], size)) + len(" 0000"))
	unsent, received, began = {p.socket: memoryview(b"") for p in publishers}, 0, time.monotonic()
	unanswered, most = dict.fromkeys(unsent, 0), max(1, AHEAD // (each * size))
	for link in unsent:
		link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
	while received < due:
		for link, rest in unsent.items():
			if not rest and batches and unanswered[link] < most:
				unsent[link], batches = memoryview(pub(names[batches % subjects], size) * each + b"PING\r\n"), batches - 1
				unanswered[link] += 1
		elapsed = time.monotonic() - began
		if elapsed > total / rate + seconds(30):
			raise Timeout(f"the reader has {received} of {due} bytes")
		behind = received < elapsed * rate
		readable, writable, _ = select.select([reader.socket] * behind + [*unsent], [link for link in unsent if unsent[link]], [], 0.002)
		if reader.socket in readable:
			data = b""
			with contextlib.suppress(ConnectionResetError):
				data = reader.socket.recv(1 << 18)
			true(data, f"a steady reader of messages of {size} bytes was cut off after {received} of {due} bytes")
			received += len(data)
			continue
		for link in readable:
			true(data := link.recv(4096), "a publisher was cut off")
			unanswered[link] -= data.count(b"O")  # a PONG may come in pieces, and the server's PING has no O
		for link in writable:
			unsent[link] = unsent[link][link.send(unsent[link]):]


def read_too_slowly(server, publishers, reader, size, max_pending):
	"""The reader takes SLOW_RATE, which is a fraction of what held publishers send.  It must be closed, instead of
	holding them to its rate.  Its time passes only while the test waits for the server, so a busy machine does not help it."""
	reader.sub("bulk")
	reader.flush()
	batch = pub(b"bulk", size) * max(1, 65536 // size)
	unsent, allowed, received = {p.socket: memoryview(batch) for p in publishers}, 0, 0
	for link in unsent:
		link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
	with contextlib.suppress(ConnectionResetError):
		while True:
			began = time.monotonic()
			readable, writable, _ = select.select([reader.socket] * (received < allowed), unsent, [], 0.002)
			allowed += SLOW_RATE * min(time.monotonic() - began, 0.004) + sum(len(batch) for _ in writable) / 50
			if readable and not (data := reader.socket.recv(1 << 16)):
				break
			received += len(data) if readable else 0
			true(received < 2 * max_pending, f"a slow reader holds {len(publishers)} publishers of {size} bytes to its rate")
			for link in writable:
				unsent[link] = unsent[link][link.send(unsent[link], socket.MSG_DONTWAIT):] or memoryview(batch)
	for p in publishers:
		p.send(bytes(unsent[p.socket]))
		p.flush()
	true(page(server, "varz")["slow_consumers"] > 0, "the reader was closed as a slow consumer")


def front_memory(server):
	return int(re.search(r"RssAnon:\s+(\d+)", read_text(f"/proc/{server.role('front')}/status"))[1]) << 10


def pending(server):
	return max(c["pending_bytes"] for c in page(server, "connz")["connections"])


def hold_back(server, publisher, witness, size, backlog, waiting=pending):
	"""Publishes on `bulk`, whose subscriber does not read, until `backlog` bytes wait at the server.  Returns what waits, and
	by how much natsd-front grew.  Seven times as much goes to `noise.0` in between, in the same reads.

	The witness, a client of that server, has subscribed to `tick`.  A subscriber there is denied `noise.0`, which draws it over the links."""
	mix = pub(b"bulk", size) + pub(b"noise.0", 1000) * (7 * min(size, 33000) // 1000)
	before = front_memory(server)
	while (held := waiting(server)) < backlog:
		for _ in range(2):
			publisher.send(mix * max(1, (2 << 20) // len(mix)) + pub(b"tick", 0))
			witness.msg()
	return held, front_memory(server) - before
