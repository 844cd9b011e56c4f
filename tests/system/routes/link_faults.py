#!/usr/bin/env python3
"""Links to other servers under overload and on bad networks.  $NATSD_SEED repeats a run."""

import contextlib
import os
import random
import re
import resource
import select
import signal
import socket
import struct
import tempfile
import threading
import time

from harness import SEED, Skip, add, becomes, equal, main, seconds, test, true, wait_until
from harness.claims import ask
from harness.leaves import RawLink, listener, port, raw_leaf, start
from harness.topology import ALONE, Cluster, Relay, check_traffic, hang_up, login, nats_server, peer, remotes
from harness.web import metrics, page
from harness.wire import HEADERS, Client, parse_msgs

PENDING_MAX = 4096
PATIENT = "authorization { timeout: 600 }"


@test(server=False, natsd_only=True)
def idle_sockets_lock_nobody_out():
	_, most = resource.getrlimit(resource.RLIMIT_NOFILE)
	if most < 2 * PENDING_MAX:
		raise Skip("too few descriptors")
	resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
	blocks = "".join(f'{kind} {{ name: c, listen: "127.0.0.1:-1", {PATIENT} }}\n' for kind in ("cluster", "gateway"))
	with start(blocks + listener(PATIENT)) as server, contextlib.ExitStack() as stack:
		ports = [page(server, "varz")[kind][key]
		         for kind, key in (("cluster", "cluster_port"), ("gateway", "port"), ("leaf", "port"))]
		established, slow = [peer(server), raw_leaf(server)], RawLink(port(server))

		def idle(number):
			s = stack.enter_context(socket.create_connection(("127.0.0.1", ports[number % 3]), seconds(10), ("127.0.0.2", 0)))
			hangups.register(s, select.POLLRDHUP)
			return s
		hangups, crowd = select.poll(), []
		while len(crowd) < PENDING_MAX + 100:
			batch = [idle(number) for number in range(50)]
			true(all(s.recv(4096) for s in batch), "INFO for all")
			crowd += batch
		wait_until(lambda: len(hangups.poll(0)) == len(crowd) + 1 - PENDING_MAX, "the end of the surplus", every=0.02)
		true({fd for fd, _ in hangups.poll(0)} <= {s.fileno() for s in crowd[:150]}, "the oldest have gone")
		server.wait_log(f"more than {PENDING_MAX} servers are waiting to log in")
		for link in [*established, peer(server, "y"), raw_leaf(server)]:
			link.flush()
		slow.connect()
		true(slow.read_info()["connect_info"], "the oldest of all, from another address, is admitted")


@test(server=False, natsd_only=True)
def hash_tables_differ_between_servers():
	def orders():
		with start(ALONE) as server, Client(server, HEADERS) as c:
			c.send("".join(f"SUB s.{i} {i}\r\n" for i in range(64)))
			c.flush()
			route = peer(server)
			c.close()
			withdrawn = b"".join(route.until(b"RS- ") for _ in range(64)) + route.flush()
			return [re.findall(rb"s\.[0-9]+", lines) for lines in (route.first, withdrawn)]
	for one, other in zip(orders(), orders()):
		true(len(one) == 64 and sorted(one) == sorted(other) and one != other, "the same subjects in another order")


def cpu_ticks(server, link, text):
	"""That the front spends on this input."""
	def used():
		with open(f"/proc/{server.role('front')}/stat") as f:
			return sum(map(int, f.read().rsplit(")", 1)[1].split()[11:13]))
	before = used()
	link.send(text)
	link.flush()
	return used() - before


@test(config=ALONE, http=True, workers=(1,), natsd_only=True)
def withdrawals_without_origin_cost_linear_time(server):
	old = peer(server, lnoc=True)
	adding = cpu_ticks(server, old, "".join(f"LS+ edge $G s.{i}\r\n" for i in range(20000)) + "RS+ $G s.0\r\n")
	removing = cpu_ticks(server, old, "".join(f"LS- $G s.{i}\r\n" for i in range(20000)))
	true(removing < 10 * adding + 30, f"{removing} ticks, against {adding}")
	equal(page(server, "routez")["routes"][0]["subscriptions"], 1)


@test(config=ALONE, workers=(1,), natsd_only=True)
def many_queue_groups_cost_linear_time(server):
	c, route, names = Client(server, HEADERS), peer(server), [str(i) for i in range(10000)]
	adding = cpu_ticks(server, c, "".join(f"SUB a {name} {name}\r\n" for name in names))
	chosen = " ".join(["77", *(f"x{i}" for i in range(5000)), "123"])
	serving = cpu_ticks(server, route, f"RMSG $G a | {chosen} 0\r\n\r\n" * 5)
	true(serving < 10 * adding + 30, f"{serving} ticks, against {adding}")
	equal(sorted(m.sid for m in parse_msgs(c.flush())), ["123"] * 5 + ["77"] * 5)


@contextlib.contextmanager
def stream_behind_a_small_ring():
	with (tempfile.TemporaryDirectory() as store,
	      start(listener() + f'jetstream {{ store_dir: "{store}" }}\nnatsd {{ ring_bytes: 2097152 }}') as server):
		c = Client(server, HEADERS)
		ask(c, "$JS.API.STREAM.CREATE.S", {"name": "S"})
		yield server, c


def burst(count):
	return f"LMSG S 1000\r\n{'x' * 1000}\r\n" * count


def stored(c):
	return ask(c, "$JS.API.STREAM.INFO.S")["state"]["messages"]


def dropped(server):
	return int(re.search(r"\nnatsd_link_dropped_messages_total\S* ([0-9]+)", metrics(server))[1])


@test(server=False, natsd_only=True)
def bursts_wait_for_jetstream():
	with stream_behind_a_small_ring() as (server, c):
		links = [raw_leaf(server) for _ in range(4)]
		for link in links * 3:
			link.send(burst(3000))
		for link in links:
			link.flush()
		equal((stored(c), dropped(server)), (36000, 0))
		equal([entry["in_msgs"] for entry in page(server, "leafz")["leafs"]], [9000] * 4)


@test(server=False, natsd_only=True)
def stopped_jetstream_never_holds_a_link():
	with stream_behind_a_small_ring() as (server, c):
		link, js = raw_leaf(server), server.role("js")
		c.sub("core")
		c.flush()
		os.kill(js, signal.SIGSTOP)
		try:
			link.send((burst(200) + "LMSG core 0\r\n\r\n") * 20)
			c.msgs(20)
			equal(dropped(server), 0)
			server.signal(signal.SIGSTOP)  # on a busy machine its watchdog would kill natsd-js meanwhile
			for _ in range(150):  # beyond the 136 MiB that are kept
				link.send(f"LMSG S 1000000\r\n{'x' * 1000000}\r\n")
			link.send("LMSG core 0\r\n\r\n")
			c.msg()
		finally:
			os.kill(js, signal.SIGCONT)
			server.signal(signal.SIGCONT)
		server.wait_log("JetStream is not keeping up: dropped ")
		lost = dropped(server)
		true(6 < lost < 14, f"{lost} are dropped")
		becomes(lambda: stored(c), 4150 - lost, 10, what="all others")
		link.tell(burst(6000) + "LS+ x")
		becomes(lambda: stored(c), 10150 - lost, 10, what="later ones")


class RoughRelay(Relay):
	"""Forwards in small, late pieces.  While `resets` is set, it also resets connections at random bytes."""

	def __init__(self, chance, resets):
		super().__init__()
		self.chance, self.resets = chance, resets

	def copy(self, source, sink):
		left = int(2 ** self.chance.uniform(6, 17))
		with contextlib.suppress(OSError):
			sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
			while left > 0 and (data := source.recv(self.chance.choice((1, 7, 100, 1500, 60000)))):
				time.sleep(self.chance.random() / 1000)
				if self.resets.is_set():
					data, left = data[:left], left - len(data)
				sink.sendall(data)
			for s in (source, sink):
				s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
				s.shutdown(socket.SHUT_RD)
			return
		hang_up(source, sink)


def rough_network(other):
	chance, resets = random.Random(SEED), threading.Event()
	with Cluster(relayed=True) as cluster:
		cluster.make_relay = lambda: RoughRelay(random.Random(chance.random()), resets)
		for binary in (None, other, None):
			cluster.add(cluster.servers, binary=binary, inside=f"compression: {chance.choice(('off', 'fast'))}")
		clients, latest, sent = [login(s) for s in cluster.servers], {}, 0
		for c in clients:
			c.sub("n.*")
			c.flush()
		cluster.settle()
		resets.set()
		while sum(s.log().count("Router connection closed") for s in cluster.servers) < 24 or sent < 100:
			sent += 1
			for i, c in enumerate(clients):
				c.pub(f"n.{i}", b"%d " % sent + random.Random(sent).randbytes(2000).hex().encode())
				for m in parse_msgs(c.flush()):
					number, noise = m.payload.split()
					true(int(number) > latest.get((i, m.subject), 0), "in order and once")
					true(noise.decode() == random.Random(int(number)).randbytes(2000).hex(), "undamaged")
					latest[i, m.subject] = int(number)
			time.sleep(0.01)  # the publishers' pace
		resets.clear()
		wait_until(lambda: all(page(s, "routez")["num_routes"] == 8 for s in cluster.servers) and cluster.is_complete(),
		           "one route for each slot", 30, every=0.05)
		check_traffic(cluster, chance)


add("rough_network", lambda: rough_network(None), server=False)
add("mixed_rough_network", lambda: rough_network(nats_server()), server=False, natsd_only=True)


@test(config=ALONE + "max_pending: 2MB\nwrite_deadline: 600s", http=True, workers=(1, 2), natsd_only=True)
def a_slow_route_stalls_only_its_publishers(server):
	slow, healthy = peer(server, "slow"), peer(server, "healthy")
	flooder, bystander = Client(server, HEADERS), Client(server, HEADERS)
	for route, subject in ((slow, "flood"), (healthy, "calm")):
		route.send(f"RS+ $G {subject}\r\n")
		route.flush()

	def stalls():
		return page(server, "varz")["stalled_clients"]
	count = 0
	while stalls() == 0:
		flooder.pub("flood", bytes(500000))
		flooder.flush()
		count += 1
	before = stalls()
	for i in range(200):
		bystander.pub("calm", b"%03d" % i)
		healthy.expect(b"RMSG $G calm 3\r\n%03d\r\n" % i)
	equal((stalls(), remotes(server)), (before, {"slow", "healthy"}))
	for _ in range(count):
		slow.until(b"RMSG $G flood 500000\r\n")


main()
