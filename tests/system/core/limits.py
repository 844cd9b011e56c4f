#!/usr/bin/env python3
"""What is too long, too many, too slow or too silent."""

import ctypes
import datetime
import fcntl
import itertools
import math
import re
import socket
import statistics
import struct
import termios
import time
from pathlib import Path

from harness import LONG, REFUSALS, Failure, Skip, Timeout, equal, main, read_text, seconds, test, true, wait_until
from harness.build import STAND_INS, need_no_sanitizer
from harness.cluster import frozen
from harness.topology import ALONE, peer
from harness.web import page
from harness.wire import HEADERS, QUIET, Client, parse_msgs

LINE = "maximum control line exceeded"


def expect_refusal(c, text):
	"""The -ERR and the end."""
	c.expect_err(text)
	c.expect_eof()


@test()
def max_payload_8(server):
	c = Client(server, QUIET)
	c.send("PUB foo %d\r\n" % (1048576 + 1))
	expect_refusal(c, "Maximum Payload Violation")
	c = Client(server, QUIET)
	c.sub("foo")
	c.pub("foo", b"x" * 1048576)
	c.expect(b"MSG foo 1 1048576\r\n" + b"x" * 1048576 + b"\r\n")


def publish_too_much(server, size):
	"""Returns the publisher, once it has read the refusal, and how many bytes waited in its socket before the server read any."""
	c = Client(server, QUIET)
	c.flush()
	threads = list(Path(f"/proc/{server.role('front')}/task").glob("*/stat"))
	with frozen(server, "front"):
		wait_until(lambda: all(") T " in thread.read_text() for thread in threads), "the stop of all threads")
		# An urgent byte ends the server's first read.  A long read could make the kernel enlarge the receive buffer.
		c.socket.send(b"PUB foo %d\r\n!" % size, socket.MSG_OOB)
		c.socket.send(bytes(size))
		waiting = struct.unpack("i", fcntl.ioctl(c.socket, termios.TIOCOUTQ, bytes(4)))[0]
	c.expect_err("Maximum Payload Violation")
	return c, waiting


def is_reset(c):
	return c.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) != 0


@test(config="max_payload: 10", natsd_only=True)
def a_refused_payload_that_has_arrived_causes_no_reset(server):
	c, _ = publish_too_much(server, 5000)
	Client(server, QUIET).flush()
	true(not is_reset(c), "the connection was reset")


@test(config="max_payload: 10", natsd_only=True)
def a_refused_payload_is_not_read_to_its_end(server):
	c, waiting = publish_too_much(server, 900000)
	if waiting < 200000:
		raise Skip("too little of the payload waited in the publisher's socket")
	wait_until(lambda: is_reset(c), "a reset")


@test(config="max_payload: 10")
def max_payload_small(server):
	c = Client(server, HEADERS)
	equal(c.info["max_payload"], 10)
	c.pub("foo", b"0123456789")
	c.silent()
	c.send("HPUB foo 5 11\r\n")
	expect_refusal(c, "Maximum Payload Violation")
	c = Client(server, QUIET)
	c.send("PUB foo 11\r\n")
	expect_refusal(c, "Maximum Payload Violation")


@test(config="max_payload: -1")
def max_payload_off(server):
	c = Client(server, QUIET)
	equal(c.info["max_payload"], -1)
	c.sub("foo")
	c.pub("foo", b"x" * 3000000)
	equal(len(c.msg().payload), 3000000)


@test()
def max_control_line_9(server):
	for verb, tail in (("SUB", " 1"), ("PUB", " 0"), ("CONNECT", None)):
		for size in (4096, 4097):
			if tail is None:
				head = '{"verbose":false,"name":"'
				arg = head + "n" * (size - len(head) - 2) + '"}'
			else:
				arg = "s" * (size - len(tail)) + tail
			c = Client(server, QUIET)
			c.send("%s %s\r\n%s" % (verb, arg, "\r\n" if verb == "PUB" and size == 4096 else ""))
			if size == 4096:
				c.silent()
			else:
				expect_refusal(c, LINE)


@test()
def max_control_line_without_lf_9(server):
	c = Client(server, QUIET)
	c.send("SUB " + "s" * 4096)
	c.wait_taken()
	c.send(" ")
	expect_refusal(c, LINE)
	c = Client(server, QUIET)
	c.send("CONNECT " + "{" * 4097)
	expect_refusal(c, LINE)


@test(config="max_control_line: 64")
def max_control_line_small(server):
	c = Client(server, QUIET)
	c.send("SUB %s 1\r\n" % ("s" * 62))
	c.silent()
	c.send("SUB %s 2\r\n" % ("s" * 63))
	expect_refusal(c, LINE)


@test()
def control_line_is_not_a_read(server):
	"""The limit is of one line, not of a read."""
	c = Client(server, QUIET)
	c.send("".join("SUB %s %d\r\n" % ("s" * 1000, i) for i in range(1000)))
	c.silent()


@test(config="max_connections: 2", workers=(1, 2))
def max_connections_33(server):
	a, b = Client(server, QUIET), Client(server, QUIET)
	a.silent()
	b.silent()
	c = Client(server)
	expect_refusal(c, "maximum connections exceeded")
	a.close()

	def free():
		d = Client(server)
		d.send('CONNECT {"verbose":false}\r\nPING\r\n')
		try:
			return d.line() == b"PONG"
		except REFUSALS:
			return False
	wait_until(free, "a place after one client left")
	b.silent()


@test(config="max_connections: 0")
def max_connections_zero_33(server):
	expect_refusal(Client(server), "maximum connections exceeded")


@test(config="max_subscriptions: 2")
def max_subscriptions_34(server):
	c = Client(server, QUIET)
	c.send("SUB a 1\r\nSUB b 2\r\nSUB c 3\r\n")
	c.expect_err("maximum subscriptions exceeded")
	c.silent()
	c.send("UNSUB 1\r\nSUB c 3\r\nPUB c 0\r\n\r\n")
	c.expect("MSG c 3 0\r\n\r\n")
	c.send("SUB b 2\r\n")
	c.expect_err("maximum subscriptions exceeded")
	Client(server, QUIET).send("SUB d 1\r\n")
	c.silent()


@test(config="max_subscription_tokens: 3")
def max_tokens_35(server):
	c = Client(server, QUIET)
	c.send("SUB a.b.c 1\r\n")
	c.silent()
	c.send("SUB a.b.c.d 2\r\n")
	c.expect_err('Permissions Violation for Subscription to "a.b.c.d", too many tokens')
	c.silent()


def stopped_reader(server, payload=65536):
	"""A subscriber that never reads and a publisher that goes on until the reader is gone."""
	slow = Client(server, QUIET, rcvbuf=4096)
	slow.sub("flood")
	slow.silent()
	publisher = Client(server, QUIET)
	line = b"PUB flood %d\r\n%s\r\n" % (payload, b"x" * payload)
	end = time.monotonic() + seconds(30)
	while "Slow Consumer Detected" not in server.log():
		if time.monotonic() > end:
			raise Timeout("the slow consumer was not cut")
		publisher.send(line * 16)
		publisher.silent()
	publisher.silent()
	return slow


def closed_for(server, c):
	"""The reason that monitoring tells for that connection."""
	target = "/connz?state=closed&cid=%d" % c.info["client_id"]
	return wait_until(lambda: page(server, target)["connections"], "it is recorded")[0]["reason"]


@test(http=True, config='max_payload: 65536\nmax_pending: 1048576\nwrite_deadline: "60s"', workers=(1, 2))
def max_pending_36(server):
	slow = stopped_reader(server)
	server.wait_log("Slow Consumer Detected: MaxPending of 1048576 Exceeded")
	equal(closed_for(server, slow), "Slow Consumer (Pending Bytes)")
	try:
		while slow.socket.recv(1 << 20):
			pass
	except ConnectionResetError:
		pass


@test(http=True, config='max_pending: 1073741824\nwrite_deadline: "200ms"', workers=(1, 2))
def write_deadline_36(server):
	slow = stopped_reader(server)
	server.wait_log("Slow Consumer Detected: WriteDeadline of 200ms exceeded with ")
	equal(closed_for(server, slow), "Slow Consumer (Write Deadline)")
	slow.close()


@test(config="max_payload: 1000\nmax_pending: 1000")
def max_pending_holds_one_message(server):
	c = Client(server, QUIET)
	c.sub("a")
	c.pub("a", "x" * 900)
	equal(len(c.msg().payload), 900)


@test(config='ping_interval: "200ms"\nping_max: 2')
def stale_connection_22(server):
	c = Client(server, QUIET, auto_pong=False)
	c.expect("PING\r\nPING\r\n-ERR 'Stale Connection'\r\n")
	c.expect_eof()


@test(config='ping_interval: "600ms"\nping_max: 1')
def pong_keeps_a_connection_22(server):
	c = Client(server, QUIET, auto_pong=False)
	for _ in range(5):
		c.expect("PING\r\n")
		c.send("PONG\r\n")
	true(c.flush() in (b"", b"PING\r\n"), "still connected")


@test(config='ping_interval: "200ms"\nping_max: 2')
def stale_without_connect(server):
	c = Client(server, auto_pong=False)
	c.expect("PING\r\nPING\r\n-ERR 'Stale Connection'\r\n")
	c.expect_eof()


@test()
def first_ping_22(server):
	begin = time.monotonic()
	c = Client(server, QUIET, auto_pong=False)
	c.expect("PING\r\n")
	took = time.monotonic() - begin
	true(1.9 <= took <= seconds(2.8), "the first PING came after %.3f s" % took)


SO_ATTACH_FILTER = 26
INTERVAL = 0.25
LATE = 0.1  # a tick of the timers (20 ms), and what the machine takes


def vanish(client):
	"""From now on the kernel drops all that comes for this socket, and says nothing: no ACK, no FIN, no
	reset.  So does a peer whose cable was pulled."""
	drop_all = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))  # BPF: return 0
	program = struct.pack("HL", 1, ctypes.addressof(drop_all))
	client.socket.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, program)


def kernel_keeps(server, client):
	"""Whether the server's end of this connection is still there, its process done with it or not."""
	ends = "0100007F:%04X 0100007F:%04X" % (server.port, client.socket.getsockname()[1])
	return ends in read_text("/proc/net/tcp")


def given_up(server, client):
	"""When natsd closed that connection as stale, by its own clock; None: not yet."""
	found = re.search(r"^\[\d+\] (\S+ \S+) .*cid:%d - .*closed: Stale Connection" % client.info["client_id"],
	                  server.log(), re.M)
	return found and datetime.datetime.strptime(found.group(1), "%Y/%m/%d %H:%M:%S.%f").timestamp()


def vanishing_clients(server):
	"""How long each was taken for alive after it vanished, and after its last word, each at another phase of its
	timer; what is on the way to them is then no longer kept either."""
	stays, *lost = [Client(server, QUIET, auto_pong=False) for _ in range(9)]
	for c in lost:
		c.sub("data")
	for c in [stays] + lost:
		c.expect("PING\r\n")
		c.send("PONG\r\n")
	spoke, vanished = {}, {}
	for i, c in enumerate(lost):
		if i % 2:
			stays.pub("data", "x" * 100)
			stays.flush()
		spoke[c] = time.time()
		c.send("PUB nobody 0\r\n\r\nPING\r\n" if i % 3 else "PONG\r\n")
		c.wait_taken()
		vanish(c)
		vanished[c] = time.time()
		end = time.monotonic() + INTERVAL / len(lost)
		wait_until(lambda: time.monotonic() >= end, "the next phase")
	stays.auto_pong = True

	def gone(c):
		stays.flush()  # and answers PINGs
		return given_up(server, c)
	ends = {c: wait_until(lambda: gone(c), "the end of a vanished client", every=0.01) for c in lost}
	for c in () if STAND_INS else lost:  # OpenBSD has no TCP_USER_TIMEOUT
		wait_until(lambda: stays.flush() is not None and not kernel_keeps(server, c), "the kernel to give up too", 5,
		           every=0.05)
	stays.close()
	return [ends[c] - vanished[c] for c in lost], [ends[c] - spoke[c] for c in lost]


@test(config='ping_interval: "250ms"\nping_max: 2', args=["-D"], workers=(1, 2), natsd_only=True)
def half_open_client_faults_83(server):
	"""Clients that vanish are gone within ping interval x (max out + 1), and not before one: once is enough, for
	a busy machine can only make it later."""
	seen = []
	for _ in range(12):
		try:
			took, silent = vanishing_clients(server)
		except (OSError, Failure) as e:
			# One was given up before it vanished: we came too late to answer for it.
			if not isinstance(e, REFUSALS) and "Stale Connection" not in str(e):
				raise
			continue
		seen.append(max(took))
		print("# gone after %s s" % " ".join("%.3f" % t for t in took))
		true(min(silent) >= INTERVAL - LATE, "gone too early, after %.3f s" % min(silent))
		if max(took) <= INTERVAL * 3 + LATE:
			return
	if not seen:
		raise Timeout("no client answered its PINGs in time")
	raise Failure("gone after %s s" % " ".join("%.3f" % t for t in seen))


ROUNDS = 60
ENOUGH = ROUNDS if LONG else 14  # rounds, if fewer than half of them were higher
TRIPS = 500 if LONG else 300
MOVED = 1.1  # the p99 of others may be so much higher


def p99_of_round(feeder, a, b):
	"""Of messages from one connection to another, while a third publishes to whom it may concern."""
	took = []
	for i in range(TRIPS):
		if i % 5 == 0:
			feeder.send(b"PUB data 1024\r\n%s\r\n" % (b"x" * 1024))
		begin = time.perf_counter()
		a.pub("rtt", b"x")
		b.msg()
		took.append(time.perf_counter() - begin)
	feeder.silent()
	return sorted(took)[TRIPS * 99 // 100]


def beside_it_and_beside_one_that_reads(server):
	"""The p99 in a round beside it through that in a round beside one that reads, without end; both are on one
	worker, so that the deliveries are the same work, and change places."""
	n = server.workers or 1
	slow, feeder, a, b, *more = [Client(server, QUIET, rcvbuf=4096 if i == 0 else None)
	                             for i in range((4 + n - 1) // n * n + 1)]
	reads = more[-1]
	b.sub("rtt")
	b.silent()
	slow.send("SUB data 1\r\n")
	feeder.silent()
	for _ in range(64):
		feeder.send(b"PUB data 131072\r\n%s\r\n" % (b"x" * 131072))
	feeder.silent()
	for turn in itertools.count():
		p99 = {}
		for it in (True, False) if turn % 2 else (False, True):
			slow.send("SUB data 1\r\n" if it else "UNSUB 1\r\n")
			reads.send("UNSUB 1\r\n" if it else "SUB data 1\r\n")
			reads.flush()
			p99[it] = p99_of_round(feeder, a, b)
			equal(len(parse_msgs(reads.flush().replace(b"PING\r\n", b""))), 0 if it else TRIPS // 5)
		yield p99[True] / p99[False]


def beside_a_route_and_beside_one_that_reads(server):
	slow, reads = peer(server, "slow"), peer(server, "reads")
	feeder, a, b = (Client(server, QUIET) for _ in range(3))
	b.sub("rtt")
	b.silent()
	slow.send("RS+ $G data\r\n")
	slow.flush()
	for _ in range(128):
		feeder.pub("data", bytes(131072))
	feeder.silent()
	for turn in itertools.count():
		p99 = {}
		for route in (slow, reads) if turn % 2 else (reads, slow):
			for r in (slow, reads):
				r.send("RS%s $G data\r\nPONG\r\n" % ("+" if r is route else "-"))
			reads.flush()
			p99[route] = p99_of_round(feeder, a, b)
			equal(reads.flush().count(b"RMSG $G data"), TRIPS // 5 if route is reads else 0)
		yield p99[slow] / p99[reads]


def by_chance(k, n):
	"""How likely a coin shows heads k times of n, or more often."""
	return sum(math.comb(n, i) for i in range(k, n + 1)) / 2 ** n


def check_p99(ratios):
	"""Beside it the p99 is higher by a tenth in fewer than half of the rounds.  What else the machine does falls on
	both sides alike, so that it takes more rounds then, until chance is out of the question."""
	need_no_sanitizer()
	moved = []
	for ratio in ratios:
		moved.append(ratio)
		n, higher = len(moved), sum(r > MOVED for r in moved)
		settled = by_chance(n - higher, n) < 0.01
		if settled or by_chance(higher, n) < 0.0001 or n == ROUNDS or (n >= ENOUGH and higher < n / 2):
			break
	print("# moved by %.1f %% in %d rounds, by more than a tenth in %d" %
	      ((statistics.median(moved) - 1) * 100, n, higher))
	true(settled or by_chance(higher, n) >= 0.0001, "the p99 moved by %.1f %%" % ((statistics.median(moved) - 1) * 100))
	if higher > n / 2:
		raise Skip("nothing can be measured on this machine: rounds are too different")


PATIENT = 'max_pending: 1073741824\nwrite_deadline: "600s"\n'


@test(workers=(1, 2, 8), config=PATIENT, natsd_only=True)
def p99_beside_a_reader_that_never_reads_faults_84(server):
	check_p99(beside_it_and_beside_one_that_reads(server))


@test(workers=(2,), config=PATIENT + ALONE, natsd_only=True)
def p99_beside_a_route_that_never_reads(server):
	check_p99(beside_a_route_and_beside_one_that_reads(server))


@test(workers=(1, 2))
def reader_that_never_reads_stops_nobody(server):
	slow = Client(server, QUIET, rcvbuf=4096)
	slow.sub("data")
	slow.silent()
	publisher, reader = Client(server, QUIET), Client(server, QUIET)
	reader.sub("data")
	reader.silent()
	payload = b"x" * 8192
	begin = time.monotonic()
	for _ in range(200):
		for _ in range(20):
			publisher.pub("data", payload)
		for _ in range(20):
			equal(len(reader.msg().payload), len(payload))
	true(time.monotonic() - begin < seconds(20), "the reader waited for the one that does not read")


@test(workers=(1, 2))
def many_connections(server):
	clients = [Client(server, QUIET) for _ in range(300)]
	for i, c in enumerate(clients):
		c.sub("all")
	for c in clients:
		c.silent()
	clients[0].pub("all", "x")
	for c in clients:
		c.expect("MSG all 1 1\r\nx\r\n")
	ids = {c.info["client_id"] for c in clients}
	equal(len(ids), 300, "client ids")
	for c in clients:
		c.close()


ECHO = "$SYS.REQ.DEV.ECHO.%s"


@test(natsd_only=True, dev_roles=True,
      config="max_payload: 37748736\nmax_pending: 200000000\nnatsd { ring_bytes: 64KiB }")
def messages_beyond_the_ring(server):
	"""Rings are made for the largest message, whatever the file says of their size."""
	for role in ("JS", "RAFT"):
		with Client(server, HEADERS, timeout=30) as c:
			c.sub("re")
			for n in (70000, 5 << 20, 36 << 20):
				c.pub(ECHO % role, b"x" * n, "re")
				answer = c.msg()
				equal(answer.header, b"", "header of the answer to %d bytes" % n)
				true(len(answer.payload) > n, "%d bytes came back" % len(answer.payload))

@test(natsd_only=True)
def a_client_cannot_repeat_a_log_line_without_a_bound(server):
	began = time.monotonic()
	c = Client(server, QUIET)
	c.send("PUB _GR_.a 0\r\n\r\n" * 3000)
	equal(c.flush().count(b"Permissions Violation"), 3000)
	lines = server.settled_log().count("Publish Violation")
	true(0 < lines <= 1001 + time.monotonic() - began, f"{lines} lines")


main()
