"""readers - a subscriber that reads steadily, and one that stops, under megabytes from one publisher."""

import contextlib
import re
import select
import socket
import time

from harness import Timeout, read_text, seconds, true
from harness.web import page


def pub(subject, size):
	return b"PUB %s %d\r\n%s\r\n" % (subject, size, bytes(size))


def read_steadily(publisher, reader, size, total, rate):
	"""The publisher sends `total` bytes as fast as the server takes them; the reader, at `rate` bytes a second, must get all.

	One thread does both, so a pause of the test is also one of the publisher.  The reader's subscription has the sid 1."""
	batch = pub(b"bulk", size) * max(1, 65536 // size)
	batches = total // len(batch)
	due = batches * (len(batch) + batch.count(b"PUB bulk") * len(" 1"))
	unsent, received, began = memoryview(b""), 0, time.monotonic()
	publisher.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
	while received < due:
		if not unsent and batches:
			unsent, batches = memoryview(batch), batches - 1
		elapsed = time.monotonic() - began
		if elapsed > total / rate + seconds(30):
			raise Timeout(f"the reader has {received} of {due} bytes")
		behind = received < elapsed * rate
		readable, writable, _ = select.select([reader.socket] * behind, [publisher.socket] * bool(unsent), [], 0.002)
		if readable:
			data = b""
			with contextlib.suppress(ConnectionResetError):
				data = reader.socket.recv(1 << 18)
			true(data, f"a steady reader of messages of {size} bytes was cut off after {received} of {due} bytes")
			received += len(data)
		elif writable:
			unsent = unsent[publisher.socket.send(unsent):]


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
