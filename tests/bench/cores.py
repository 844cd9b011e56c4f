"""The rows of `run cores`: a model of a machine with eight processors, which a smaller one can measure.

Both servers get eight threads.  natsd cannot be faster than its busiest thread, and nats-server at best spreads
its CPU time evenly.  Each workload prints:

	busiest thread   natsd's CPU for one operation on that thread, against nats-server's total divided by eight
	share            that thread's part of the CPU of its server, all processes together
	catches up       the processors with which nats-server's best case equals natsd's ceiling

In a cluster these are the figures of the server that limits it.  The model leaves out the disk, and the time
that one thread waits for another.  Requests are prepared once and replies are counted in bulk, as in mqtt.py.
natsd has one thread for TLS handshakes on each real processor, so a smaller machine overstates the row storm.
"""
import contextlib
import os
import random
import re
import resource
import selectors
import signal
import socket
import ssl
import statistics
import tempfile
import time
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from cluster import await_routes, member
from js_client import Client, stream
from js_server import JetStreamServer
from mqtt import expect, packet, string, subscribe
from replicated import cluster, insist
from server import START_S, BenchError, Kind, Server, children_of, make_certificate

PROCESSORS = 8
SHARE_NEED, OWNED_SHARE_NEED = 0.25, 0.18
OWNED = ("mqtt", "storm", "leaves")  # their connections belong to all workers
MQTT_CLIENTS, LEAVES, STREAMS, ACCOUNTS = 5000, 500, 64, 16  # --quick divides the first two by ten
CONNECTING = 32  # clients at a time
MARK = b"~"  # ends each payload, and occurs nowhere else

# `sender` writes `batch` again whenever `receiver` has read `count` marks.
Flow = namedtuple("Flow", "sender receiver batch count")


def payload(size):
	return MARK.rjust(size)


def prose(seed, size):
	"""A payload that compression shortens to about half."""
	chance = random.Random(seed)
	return b"".join(b'"field%d":%d,' % (n % 16, chance.randrange(10**6)) for n in range(size // 8))[:size - 1] + MARK


def exchange(flows, ms, mark=MARK, starting=contextlib.nullcontext):
	"""Runs the flows for so long, and until their last batches have arrived.  Returns the number of messages."""
	end, total, missing = time.monotonic() + ms / 1000, 0, [flow.count for flow in flows]
	with selectors.DefaultSelector() as selector:
		with starting():
			for number, flow in enumerate(flows):
				selector.register(flow.receiver, selectors.EVENT_READ, number)
				flow.sender.sendall(flow.batch)
		while selector.get_map():
			if not (ready := selector.select(START_S)):
				raise BenchError(f"{sum(missing)} messages did not arrive")
			for key, _ in ready:
				flow, got = flows[key.data], key.fileobj.recv(1 << 16)
				if not got or b'"error"' in got:
					raise BenchError(f"a connection was closed or a message refused: {got[:200]!r}")
				missing[key.data] -= got.count(mark)
				if missing[key.data] > 0:
					continue
				total += flow.count
				if time.monotonic() < end:
					missing[key.data] = flow.count
					flow.sender.sendall(flow.batch)
				else:
					selector.unregister(flow.receiver)
	return total


@contextlib.contextmanager
def stopped(server):
	for pid in server.pids:
		os.kill(pid, signal.SIGSTOP)
	try:
		yield
	finally:
		for pid in server.pids:
			os.kill(pid, signal.SIGCONT)


def saturate(server, flows, ms):
	"""A server at its ceiling finds many sockets ready.  Python's TLS is too slow to cause that, so the server is
	stopped while each round is written."""
	end, total = time.monotonic() + ms / 1000, 0
	while time.monotonic() < end:
		total += exchange(flows, 0, starting=partial(stopped, server))
	return total


def thread_costs(servers, work):
	"""For each server, {thread: ns for one operation}.  `work` returns the number of its operations."""
	for server in servers:
		server.pids = children_of(server.process.pid)
	before = [server.thread_cpu_ns() for server in servers]
	operations = work()
	return [{thread: (ns - old.get(thread, 0)) / operations for thread, ns in server.thread_cpu_ns().items()}
	        for server, old in zip(servers, before)]


def read_until(link, wanted):
	got = b""
	while wanted not in got:
		if not (more := link.recv(1 << 16)):
			raise BenchError(f"expected {wanted!r}, got {got[-200:]!r}")
		got = got[-200:] + more


class TlsSite(contextlib.ExitStack):
	"""A server with a TLS listener, and its clients.  %s in `config` stands for the address and the TLS block."""

	def __init__(self, kind, config, log_words):
		super().__init__()
		self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
		self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE
		with contextlib.suppress(ssl.SSLError):  # Debian 12's Python cannot name this group
			self.context.set_ecdh_curve("X25519")  # the machine's default may cost several times as much
		cert, key = make_certificate(self.enter_context(tempfile.TemporaryDirectory()))
		listener = f'listen: "127.0.0.1:-1", tls {{ cert_file: "{cert}", key_file: "{key}", timeout: 60 }}'
		self.server = self.enter_context(Server(kind, more=config % listener))
		self.port = int(re.search(log_words + r" on \S+:(\d+)", self.server.log_text())[1])

	def connect(self, after_info=False):
		link = socket.create_connection(("127.0.0.1", self.port), START_S)
		link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
		if after_info:
			read_until(link, b"\r\n")
		return self.enter_context(self.context.wrap_socket(link))


def mqtt_site(kind):
	return TlsSite(kind, 'jetstream { store_dir: store }\nmqtt { %s, js_api_timeout: "60s" }\n', "MQTT clients")


def join_device(site, number):
	link = site.connect()
	link.sendall(packet(0x10, string("MQTT") + bytes([4, 2, 0, 0]) + string(f"d{number}")))
	expect(link, b"\x20\2\0\0")
	subscribe(link, f"to/{number}", 0)
	return link


def join_leaf(site, number):
	link = site.connect(after_info=True)
	link.sendall(f'CONNECT {{"name":"l{number}","cluster":"l{number}"}}\r\nLS+ to.{number}\r\nPING\r\n'.encode())
	read_until(link, b"PONG\r\n")
	return link


def join_all(join, site, count):
	with ThreadPoolExecutor(CONNECTING) as pool:
		return list(pool.map(partial(join, site), range(count)))


def ring_of(links, message, count):
	"""Each link sends to the next one."""
	return [Flow(links[n - 1], link, message(n) * count, count) for n, link in enumerate(links)]


class Cores:
	def __init__(self, bench, quick):
		self.bench = bench
		self.divisor = 10 if quick else 1
		bench.samples = 1 if quick else 3
		# With fewer processors than threads, the workers would stay gathered on one thread.
		bench.kinds = [Kind(kind.name, kind.program, PROCESSORS, tuning="gather: false") for kind in bench.kinds]
		resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

	def rows(self):
		devices = f"{MQTT_CLIENTS // self.divisor:,} MQTT clients over TLS"
		return {name: partial(self.report, title, sample, OWNED_SHARE_NEED if name in OWNED else SHARE_NEED)
		        for name, title, sample in (
			("mqtt", devices, self.mqtt),
			("storm", f"{devices} reconnect", self.storm),
			("leaves", f"{LEAVES // self.divisor} leaf nodes over TLS", self.leaves),
			("routes", "routes, 4 KiB", self.routes),
			("routes-tls", "routes over TLS, 4 KiB", self.tls_routes),
			("routes-s2", "compressed routes, 4 KiB", partial(self.routes, inside="compression: s2_fast")),
			("r1", f"{STREAMS} R1 streams", self.single_streams),
			("r3", f"{STREAMS} R3 streams", self.replicated_streams))}

	def report(self, title, sample, need):
		table, found = self.bench.table, self.bench.in_turns(self.bench.samples, sample)
		limiting = [max(servers, key=lambda threads: max(threads.values())) for servers in found["natsd"]]
		threads = sorted(limiting, key=lambda threads: max(threads.values()))[len(limiting) // 2]
		busiest, total, peer = max(threads.values()), sum(threads.values()), None
		if "peer" in found:
			peer = statistics.median(max(sum(t.values()) for t in servers) for servers in found["peer"])
		table.row(f"{title}, busiest thread, CPU ns/op", "%.0f", busiest, peer and peer / PROCESSORS, "-", None)
		table.row(f"{title}, its share", "%.2f", busiest / total, None, f"<={need}", busiest <= need * total)
		if peer:
			table.row(f"{title}, nats-server catches up at processors", "%.1f", peer / busiest, None, "-", None)
		first = sorted(threads, key=threads.get, reverse=True)[:4]
		table.note(f"{title}, natsd: {total:.0f} ns/op in all; " + ", ".join(f"{t} {threads[t]:.0f}" for t in first))

	def measure(self, servers, run):
		run(self.bench.warm_ms)
		return thread_costs(servers, partial(run, self.bench.ms))

	def mqtt(self, kind):
		"""Each client has one QoS 0 message in flight."""
		with mqtt_site(kind) as site:
			links = join_all(join_device, site, MQTT_CLIENTS // self.divisor)
			flows = ring_of(links, lambda n: packet(0x30, string(f"to/{n}") + payload(128)), 1)
			return self.measure([site.server], partial(saturate, site.server, flows))

	def storm(self, kind):
		"""An operation is a close, a full handshake, a CONNECT with a clean session, and a SUBSCRIBE."""
		def reconnect():
			for link in links:
				link.close()
			return len(join_all(join_device, site, len(links)))

		with mqtt_site(kind) as site:
			links = join_all(join_device, site, MQTT_CLIENTS // self.divisor)
			return thread_costs([site.server], reconnect)

	def leaves(self, kind):
		"""Each leaf node is played on a raw socket, without compression, and has ten messages in flight."""
		with TlsSite(kind, "leafnodes { %s, authorization { timeout: 60 } }\n", "leafnode connections") as site:
			links = join_all(join_leaf, site, LEAVES // self.divisor)
			flows = ring_of(links, lambda n: b"LMSG to.%d 128\r\n%s\r\n" % (n, payload(128)), 10)
			return self.measure([site.server], partial(saturate, site.server, flows))

	def routes(self, kind, inside=""):
		"""An account uses one route of the pool, so there are several accounts.  Half of them send each way."""
		users = [f"u{n}" for n in range(ACCOUNTS)]
		accounts = ", ".join(f"{user}: {{ users: [ {{ user: {user}, password: {user} }} ] }}" for user in users)
		start = partial(member, kind, pool=PROCESSORS, more=f"accounts {{ {accounts} }}\n", inside=inside)
		with start() as a, start(a) as b, contextlib.ExitStack() as stack:
			await_routes(a, pool=PROCESSORS)
			flows = []
			for n, user in enumerate(users):
				ends = (a, b) if n < ACCOUNTS // 2 else (b, a)
				sender, receiver = (stack.enter_context(Client(server.port, user)) for server in ends)
				receiver.socket.sendall(b"SUB to 2\r\n")
				batch = b"".join(b"PUB to 4096\r\n%s\r\n" % prose(seed, 4096) for seed in range(32))
				flows.append(Flow(sender.socket, receiver.socket, batch, 32))
				await_interest(sender, receiver)
			return self.measure([a, b], partial(exchange, flows))

	def tls_routes(self, kind):
		with tempfile.TemporaryDirectory() as folder:
			cert, key = make_certificate(folder)
			return self.routes(kind, f'tls {{ cert_file: "{cert}", key_file: "{key}", ca_file: "{cert}", insecure: true }}')

	def single_streams(self, kind):
		with JetStreamServer(kind, None) as server:
			return self.publish([server])

	def replicated_streams(self, kind):
		with cluster(kind) as servers:
			return self.publish(servers)

	def publish(self, servers):
		"""Each file stream has its own publisher with 100 messages in flight.  Only natsd syncs."""
		with contextlib.ExitStack() as stack:
			admin, flows = stack.enter_context(Client(servers[0].port)), []
			admin.ask_all(stream(f"N{n}", "file", num_replicas=len(servers)) for n in range(STREAMS))
			for n in range(STREAMS):
				client = stack.enter_context(Client(servers[n % len(servers)].port))
				insist(client, f"N{n}.a", wait=START_S)
				message = f"PUB N{n}.a {client.inbox} 128\r\n".encode() + payload(128) + b"\r\n"
				flows.append(Flow(client.socket, client.socket, message * 100, 100))
			return self.measure(servers, partial(exchange, flows, mark=b"}"))


def await_interest(sender, receiver):
	"""A message from the receiver follows its subscriptions over the route."""
	end = time.monotonic() + START_S
	with selectors.DefaultSelector() as selector:
		selector.register(sender.socket, selectors.EVENT_READ)
		got = b""
		while b"MSG " not in got:
			if time.monotonic() > end:
				raise BenchError("a route carries no messages")
			receiver.send([(sender.inbox, "")], with_reply=False)
			if selector.select(0.02):
				got += sender.socket.recv(1 << 16)
