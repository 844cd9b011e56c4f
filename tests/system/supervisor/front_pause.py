#!/usr/bin/env python3
"""A long pause of a hand-over: other servers wait for it, or the reply says that a link is lost."""

import contextlib
import os
import random
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import SEED, Server, becomes, equal, gateways, leaves, main, need_long, test, topology, true, wait_until
from harness.build import need_kill_points
from harness.installation import hand_over, restart_front
from harness.operate import contains
from harness.runner import add
from harness.topology import ACCOUNTS, ALONE, login, peer
from harness.web import page
from harness.wire import QUIET, Client

# Runs the front behind a relay of its control socket.  SERVE (45) waits for the end of the FIFO `hold`,
# and each SOCKETS (42) of the supervisor for the seconds in the file `slow`, if there are such files.
RELAY = """
import os, select, socket, sys, time
here = os.path.dirname(sys.argv[0])
outer = socket.socket(fileno=os.dup(3))
inner, front = socket.socketpair(type=socket.SOCK_SEQPACKET)
if not os.fork():
	os.dup2(front.fileno(), 3)
	os.execv(sys.argv[1], sys.argv[1:])
front.close()
while True:
	source = select.select([inner, outer], [], [])[0][0]
	data, fds, _, _ = socket.recv_fds(source, 1 << 20, 64)
	if not data:
		break
	if data[0] == 45 and os.path.exists(here + "/hold"):
		open(here + "/hold").read()
	if data[0] == 42 and source is outer and os.path.exists(here + "/slow"):
		time.sleep(float(open(here + "/slow").read()))
	socket.send_fds(inner if source is outer else outer, [data], fds)
	for fd in fds:
		os.close(fd)
"""
# More than a link's backlog may be, also on a leaf connection that compresses because its first round trip was slow.
BODY, MESSAGES = random.Random(SEED).randbytes(500_000), 300
HASTY = 'max_pending: 2MB\nwrite_deadline: "1s"\n'
LOST = "; lost 1 connection to another server during the pause, so subscribers may have missed messages"


@contextlib.contextmanager
def relayed(text):
	need_kill_points()
	with tempfile.TemporaryDirectory() as name:
		top = Path(name)
		top.chmod(0o777)
		(top / "relay").write_text(RELAY)
		with Server(text, workers=2, http=True, env={"NATSD_FRONT_WRAPPER": f"{sys.executable} {top}/relay"}) as server:
			server.relay = None
			yield server, top


@contextlib.contextmanager
def paused(server, top):
	"""Yields the reply to come."""
	os.mkfifo(top / "hold")
	with ThreadPoolExecutor(1) as pool:
		reply = pool.submit(restart_front, server)
		with open(top / "hold", "wb"):
			yield reply


def flood(publisher):
	publisher.socket.settimeout(60)
	for _ in range(MESSAGES):
		publisher.pub("big", BODY)


def await_seconds(span):
	end = time.monotonic() + span
	wait_until(lambda: time.monotonic() > end, "the end of the pause", 30)


def by_route(server=None):
	return topology.config([server] if server else [])


def by_gateway(server=None):
	if not server:
		return ACCOUNTS + gateways.config("A")
	return ACCOUNTS + gateways.config("B", A=f"nats://127.0.0.1:{gateways.gateway_port(server)}")


def by_leaf(server=None):
	return ACCOUNTS + (leaves.block(leaves.remote(server, "account: A", "A:p@")) if server else leaves.listener())


def publishers_wait(joined):
	def case():
		"""The pause outlasts the write deadline, and the second after which a receiver counts as stuck."""
		with relayed(joined() + "max_pending: 256MB") as (here, top), Server(joined(here) + HASTY, workers=2, http=True) as there:
			subscriber, publisher = login(here), login(there)
			subscriber.sub("big")
			leaves.settle(subscriber, publisher)
			with ThreadPoolExecutor(1) as pool:
				with paused(here, top) as reply:
					sending = pool.submit(flood, publisher)
					wait_until(lambda: page(there, "varz")["stalled_clients"] > 0, "a full link", 30)
					await_seconds(2.5)
					true(page(there, "varz")["in_msgs"] < MESSAGES // 2, "the publisher was not held")
				equal(sum(subscriber.msg(30).payload == BODY for _ in range(MESSAGES)), MESSAGES)
				sending.result()
			true(reply.result().startswith("kept 1 client") and "lost" not in reply.result(), reply.result())
			equal(page(there, "varz")["slow_consumers"], 0)
	return case


for kind in (by_route, by_gateway, by_leaf):
	add(f"publishers_wait_{kind.__name__}", publishers_wait(kind), server=False, natsd_only=True)


def pausing_leaf(hub):
	"""It reads nothing from now on."""
	leaf = leaves.raw_leaf(hub)
	leaf.send("LS+ big\r\nPING pause\r\n")
	leaf.until(b"PONG\r\n")
	return leaf


@test(config=leaves.listener() + "max_pending: 2MB", http=True, natsd_only=True)
def publishers_wait_while_the_link_catches_up(hub):
	"""What they have gathered during the pause comes faster than a network takes it."""
	leaf, publisher = pausing_leaf(hub), Client(hub, QUIET)
	with ThreadPoolExecutor(1) as pool:
		sending = pool.submit(flood, publisher)
		wait_until(lambda: page(hub, "varz")["stalled_clients"] > 0, "a full link", 30)
		leaf.send("PING resume\r\n")
		await_seconds(1.5)
		true(page(hub, "varz")["in_msgs"] < MESSAGES // 2, "the publisher was not held")
		for _ in range(MESSAGES):
			leaf.until(b"LMSG big", 30)
		sending.result()


@test(config=leaves.listener() + HASTY + 'ping_interval: "1s"', http=True, natsd_only=True)
def a_held_publisher_is_not_stale(hub):
	"""Its PONG would wait behind its messages."""
	leaf, publisher = pausing_leaf(hub), Client(hub, QUIET)
	with ThreadPoolExecutor(1) as pool:
		sending = pool.submit(flood, publisher)
		wait_until(lambda: page(hub, "varz")["stalled_clients"] > 0, "a full link", 30)
		await_seconds(5)
		leaf.close()
		sending.result()
	publisher.flush()


@test(workers=(8,), config=leaves.listener() + HASTY, http=True, natsd_only=True)
def the_leaf_nodes_of_an_account_share_one_bound(hub):
	"""Each connection announces one short pause, and the next takes its place in time."""
	need_long()
	leaf, publisher = pausing_leaf(hub), Client(hub, QUIET)
	with ThreadPoolExecutor(1) as pool:
		sending = pool.submit(flood, publisher)
		for _ in range(4):
			await_seconds(5)
			former, leaf = leaf, pausing_leaf(hub)
			former.close()
		published = page(hub, "varz")["in_msgs"]
		leaf.close()
		sending.result()
	true(published > MESSAGES // 2, f"only {published} messages in 20 s")


@test(config=ALONE, natsd_only=True)
def only_natsd_is_told(server):
	natsd, other = peer(server, "x", natsd_trails=True), peer(server, "y")
	restart_front(server)
	contains(natsd.until(b"PING resume\r\n").decode(), "PING pause\r\n")
	true(b"PING " not in other.flush(), "words behind PING")


def a_lost_link_is_named(backlog):
	def case():
		"""With a backlog, the end of the link waits behind it at the other server."""
		with relayed(ALONE) as (server, top):
			client, route = Client(server, QUIET), peer(server)
			with paused(server, top) as reply:
				route.socket.setblocking(False)
				with contextlib.suppress(BlockingIOError):
					while backlog:
						route.socket.send(b"+OK\r\n" * 10000)
				route.close()
			equal(reply.result(), "kept 1 client connection and 1 connection to another server" + LOST)
			server.wait_log('The connection to "x" was lost while natsd-front was replaced')
			client.flush()
	return case


add("a_lost_link_is_named", a_lost_link_is_named(False), server=False, natsd_only=True)
add("a_lost_link_with_a_backlog_is_named", a_lost_link_is_named(True), server=False, natsd_only=True)


@test(config=ALONE + HASTY, http=True, natsd_only=True)
def pauses_without_end_hold_nobody_for_long(server):
	need_long()
	route, publisher = peer(server, natsd_trails=True), Client(server, QUIET)
	route.send("RS+ $G big\r\nPING pause\r\n")
	route.flush()

	def routes_after_another_pause():
		with contextlib.suppress(OSError):
			route.socket.sendall(b"PING resume\r\nPING pause\r\n")
		return page(server, "routez")["num_routes"]
	with ThreadPoolExecutor(1) as pool:
		sending = pool.submit(flood, publisher)
		becomes(routes_after_another_pause, 0, 30)
		sending.result()


@test(server=False, natsd_only=True)
def a_successor_that_makes_progress_may_take_long():
	"""Three messages of sockets take longer than its deadline."""
	need_long()
	with relayed("") as (server, top):
		clients = [Client(server, QUIET) for _ in range(130)]
		(top / "slow").write_text("4")
		hand_over(server, len(clients))
		for client in clients:
			client.flush()


main()
