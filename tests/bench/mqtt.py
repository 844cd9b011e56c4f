"""The rows of `run mqtt`, with MQTT 3.1.1.  $MOSQUITTO names mosquitto if it is not installed.

Packets are prepared once, and sent and compared in bulk, so that Python is not the limit.
"""
import contextlib
import functools
import os
import pathlib
import re
import resource
import shutil
import socket
import statistics
import subprocess
import tempfile
import time

from server import START_S, BenchError, Server, children_of

PAYLOAD = 128
BATCH = 400  # QoS 0 messages in one write; two batches are under way
IN_FLIGHT = 100
SESSIONS = 2000
FILTERS = 2000
RETAINED = 5000


def packet(first, body):
	n = len(body)
	return bytes([first, n] if n < 128 else [first, n & 127 | 128, n >> 7]) + body


def string(text):
	return len(text).to_bytes(2, "big") + text.encode()


def publish(number, qos):
	identifier = (number + 1).to_bytes(2, "big") if qos else b""
	return packet(0x30 | qos << 1, string("bench/load") + identifier + (b"%d" % number).ljust(PAYLOAD))


def expect(link, wanted):
	while wanted:
		got = link.recv(len(wanted))
		if not got or not wanted.startswith(got):
			raise BenchError(f"expected {wanted[:40]!r}, got {got[:40]!r}")
		wanted = wanted[len(got):]


class Broker(contextlib.ExitStack):
	"""A running server and its clients.  kind None: mosquitto."""

	def __init__(self, kind, durable=False):
		super().__init__()
		self.kind, self.durable = kind, durable
		self.server = self.port = None

	def __enter__(self):
		if self.kind is None:
			self.start_mosquitto()
			return self
		sync = ", sync_interval: always" if self.durable else ""
		self.server = self.enter_context(Server(self.kind, more=(
			f'jetstream {{ store_dir: store{sync}, limits {{ default_max_consumers: -1 }} }}\n'
			'mqtt { listen: "127.0.0.1:-1", js_api_timeout: "60s" }\n')))
		self.port = int(re.search(r"MQTT clients on \S+:(\d+)", self.server.log_text()).group(1))
		self.server.pids = children_of(self.server.process.pid)
		return self

	def start_mosquitto(self):
		with socket.create_server(("127.0.0.1", 0)) as free:
			self.port = free.getsockname()[1]
		path = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()), "mosquitto.conf")
		path.write_text(f"listener {self.port} 127.0.0.1\nallow_anonymous true\nconnection_messages false\n")
		process = self.enter_context(subprocess.Popen([mosquitto(), "-c", path], stderr=subprocess.PIPE))
		self.callback(process.kill)
		if not any(line.endswith(b" running\n") for line in process.stderr):
			raise BenchError("mosquitto did not start")
		self.server = Server(None)
		self.server.pids = [process.pid]

	def connect(self, name, topic=None, qos=0):
		"""With QoS 1 the session is persistent."""
		link = self.enter_context(socket.create_connection(("127.0.0.1", self.port), START_S))
		link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
		link.sendall(packet(0x10, string("MQTT") + bytes([4, 0 if qos else 2, 0, 0]) + string(name)))
		expect(link, b"\x20\2\0\0")
		if topic:
			subscribe(link, topic, qos)
		return link


def mosquitto():
	return os.environ.get("MOSQUITTO") or shutil.which("mosquitto") or shutil.which("/usr/sbin/mosquitto")


def stream(publisher, subscribers, ms):
	"""Publishes with QoS 0 for so long; the number of deliveries."""
	batch, batches = b"".join(publish(n, 0) for n in range(BATCH)), 0
	end, more = time.monotonic() + ms / 1000, True
	publisher.sendall(batch)
	while more:
		if more := time.monotonic() < end:
			publisher.sendall(batch)
		for link in subscribers:
			expect(link, batch)
		batches += 1
	return batches * BATCH * len(subscribers)


def cpu_once(bench, fan_out, kind):
	with Broker(kind) as broker:
		subscribers = [broker.connect(f"s{n}", "bench/load") for n in range(fan_out)]
		publisher = broker.connect("p")
		stream(publisher, subscribers, bench.warm_ms)
		before = broker.server.cpu_ns()
		deliveries = stream(publisher, subscribers, bench.ms)
		return (broker.server.cpu_ns() - before) / deliveries


def rate_once(bench, durable, kind):
	"""PUBACKs per second.  The subscriber is offline, so every message stays stored."""
	packets = [publish(n, 1) for n in range(IN_FLIGHT)] * 2
	acks = b"".join(b"\x40\2" + (n + 1).to_bytes(2, "big") for n in range(IN_FLIGHT)) * 2
	with Broker(kind, durable) as broker:
		broker.connect("s", "bench/load", 1).close()
		link, sent, received = broker.connect("p"), 0, 0
		begin = time.monotonic()
		while (took := time.monotonic() - begin) < bench.ms / 1000:
			room = IN_FLIGHT - (sent - received // 4)
			link.sendall(b"".join(packets[sent % IN_FLIGHT:][:room]))
			sent += room
			got = link.recv(4 * IN_FLIGHT)
			if not got or not acks.startswith(got, received % (4 * IN_FLIGHT)):
				raise BenchError(f"{kind.name}: expected PUBACKs in order, got {got[:40]!r}")
			received += len(got)
		return received // 4 / took


def memory_once(kind):
	"""Bytes for each connected, persistent session with one QoS 1 subscription."""
	with Broker(kind) as broker:
		broker.connect("first", "bench/first", 1)
		before = broker.server.settled_pss_bytes()
		for n in range(SESSIONS):
			broker.connect(f"s{n}", f"bench/{n}", 1)
		return (broker.server.settled_pss_bytes() - before) / SESSIONS


def medians(bench, samples, measure):
	"""Of natsd, and of nats-server or None."""
	found = {name: statistics.median(values) for name, values in bench.in_turns(samples, measure).items()}
	return found["natsd"], found.get("peer")


def qos0(bench, fan_out):
	name, measure = f"QoS 0 1:{fan_out}", functools.partial(cpu_once, bench, fan_out)
	natsd, peer = medians(bench, bench.samples, measure)
	bench.table.row(f"{name}, CPU ns/op", "%.1f", natsd, peer, "ratio<=0.33", peer and natsd <= peer / 3)
	other = statistics.median(measure(None) for _ in range(bench.samples)) if mosquitto() else None
	bench.table.row(f"{name} against mosquitto, CPU ns/op", "%.1f", natsd, other, "ratio<=1", other and natsd <= other)


def qos1(bench):
	natsd, peer = medians(bench, bench.samples, functools.partial(rate_once, bench, True))
	bench.table.row(f"durable QoS 1, {IN_FLIGHT} in flight, per second", "%.0f", natsd, peer, "ratio>=3",
	                peer and natsd >= 3 * peer)
	if peer:
		bench.table.note(f"nats-server without syncs, its default: {rate_once(bench, False, bench.kinds[1]):.0f}/s")


def idle(bench):
	resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
	try:
		natsd, peer = medians(bench, 1, memory_once)
	except PermissionError:
		bench.table.note("idle: natsd-front shows its pages to root only; not measured")
		return
	bench.table.row("idle persistent session, bytes", "%.0f", natsd, peer, "ratio<=0.10", peer and natsd <= peer / 10)


def subscribe(link, topic, qos):
	link.sendall(packet(0x82, b"\0\1" + string(topic) + bytes([qos])))
	expect(link, b"\x90\3\0\1" + bytes([qos]))


def growth_once(kind):
	"""CPU of a persistent session's last 200 of 2,000 SUBSCRIBEs against that of its first 200."""
	with Broker(kind) as broker:
		link, marks = broker.connect("s", "bench/first", 1), []
		for n in range(FILTERS):
			if n % 200 == 0:
				marks.append(broker.server.cpu_ns())
			subscribe(link, f"bench/{n}", 0)
		return (broker.server.cpu_ns() - marks[-1]) / (marks[1] - marks[0])


def growth(bench):
	natsd, peer = medians(bench, bench.samples, growth_once)
	bench.table.row(f"SUBSCRIBE {FILTERS} against the first, CPU", "%.2f", natsd, peer, "<=2", natsd <= 2)


def retained_once(kind):
	"""Milliseconds of CPU for each subscriber after the first, who fills nats-server's cache."""
	def read_all(name):
		link, left = broker.connect(name, "bench/+"), sum(map(len, packets))
		while left > 0:
			if not (got := link.recv(left)):
				raise BenchError(f"{kind.name}: the subscriber was closed")
			left -= len(got)

	packets = [packet(0x31, string(f"bench/{n}") + b"x" * PAYLOAD) for n in range(RETAINED)]
	with Broker(kind) as broker:
		publisher = broker.connect("p")
		publisher.sendall(b"".join(packets) + packet(0x33, string("end") + b"\0\1x"))
		expect(publisher, b"\x40\2\0\1")
		read_all("first")
		before = broker.server.cpu_ns()
		for n in range(10):
			read_all(f"s{n}")
		return (broker.server.cpu_ns() - before) / 10e6


def retained(bench):
	natsd, peer = medians(bench, bench.samples, retained_once)
	bench.table.row(f"subscriber to {RETAINED} retained topics, CPU ms", "%.1f", natsd, peer, "ratio<=1",
	                peer and natsd <= peer)


ROWS = {"1:1": lambda bench: qos0(bench, 1), "1:100": lambda bench: qos0(bench, 100), "durable": qos1, "idle": idle,
        "subscribe": growth, "retained": retained}
