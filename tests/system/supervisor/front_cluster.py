#!/usr/bin/env python3
"""--signal restart-front in a JetStream cluster under load: no Raft term changes, and no request fails."""

import contextlib
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import LONG, Skip, equal, kill_quietly, main, test, true
from harness.cluster import META, Cluster, eventually
from harness.installation import restart_front
from harness.operate import contains
from harness.topology import peer
from harness.web import page

PAUSE = 3.4 if LONG else 1.6  # seconds; unannounced, 1.1 cause an election


class Client:
	"""Uses a stream of its own.  Nothing is asked twice."""

	def __init__(self, cluster, node, stream):
		self.js, self.stream, self.rounds = cluster.connect(node), stream, 0

	def ask(self, subject, body=""):
		m = self.js.attempt(subject, body, timeout=30)
		true(m is not None and not m.status and '"error"' not in m.text, f"{subject}: {m and (m.status, m.text)}")
		return m

	def run(self, stop):
		while not stop.wait(0.005):
			n = self.rounds + 1
			equal(self.ask(f"{self.stream}.a", str(n)).json["seq"], n)
			m = self.js.pull(1, "C", self.stream).next()
			equal(m.text, str(n))
			self.ask(m.reply, "+ACK")
			equal(self.ask(f"$JS.API.STREAM.INFO.{self.stream}").json["state"]["last_seq"], n)
			self.ask("$JS.API.STREAM.NAMES")
			self.rounds = n


@contextlib.contextmanager
def load(c):
	"""Each node leads a busy stream, the consumer of another, and has the client of the third.  Yields a wait for progress."""
	def advance():
		before = [client.rounds for client in clients]
		eventually(lambda: any(run.done() for run in runs) or all(x.rounds > n + 2 for x, n in zip(clients, before)), "progress")
		equal([run.result() for run in runs if run.done()], [])
		equal([node.terms() for node in c.servers], terms)

	c.js.stream("IDLE")
	c.elect(c.servers[0], META, "IDLE")
	for i, node in enumerate(c.servers):
		c.js.stream(f"S{i}", subjects=[f"S{i}.*"])
		c.js.api(f"CONSUMER.CREATE.S{i}.C", {"stream_name": f"S{i}", "config": {"durable_name": "C", "ack_policy": "explicit"}})
		c.elect(node, f"S{i}")
		c.elect(c.servers[i - 1], f"S{i}.C")
		c.hosts(f"S{i}.C")
	c.exchange_fresh_marks(c.js)
	clients, stop = [Client(c, c.servers[i - 2], f"S{i}") for i in range(3)], threading.Event()
	eventually(lambda: all(node.terms() == c.servers[0].terms() for node in c.servers), "each member to know each term")
	terms = [node.terms() for node in c.servers]
	c.use_default_timing()
	with ThreadPoolExecutor(3) as pool:
		runs = [pool.submit(client.run, stop) for client in clients]
		try:
			advance()
			yield advance
		finally:
			stop.set()


def replace(node, pause=0):
	"""The successor stands still until `pause` seconds after the command began."""
	old, end = node.role("front"), time.monotonic() + pause
	with ThreadPoolExecutor(1) as pool:
		reply = pool.submit(restart_front, node)
		if pause:
			eventually(lambda: not os.path.exists(f"/proc/{old}"), "the end of the old front")
			os.kill(new := node.role("front", other_than=old), signal.SIGSTOP)
			time.sleep(max(0, end - time.monotonic()))
			kill_quietly(new, signal.SIGCONT)
	contains(reply.result(), " and 4 connections to other servers")
	true("closed" not in reply.result(), reply.result())


@test(server=False, natsd_only=True)
def each_front_is_replaced_under_load():
	with Cluster() as c, load(c) as advance:
		for node in c.servers if LONG else c.servers[:1]:
			replace(node, PAUSE)
			advance()
		for node in c.servers * (10 if LONG else 1):
			replace(node)
			advance()


@test(server=False, natsd_only=True)
def the_request_for_patience_passes_a_backlog_before_the_pause():
	"""The test is a further server that listens to the pulses, and reads nothing until the first such request is out."""
	def await_request(route):
		route.until((25).to_bytes(8, "little") + b"n0\r\n")  # the end of a pulse with PATIENCE_RESTART

	with Cluster(2) as c, ThreadPoolExecutor(1) as pool:
		node = c.servers[0]
		slow, quick, publisher = peer(node, "slow"), peer(node, "quick"), c.connect(node)
		slow.send("RS+ A flood\r\n")
		for route in (slow, quick):
			route.send("RS+ SYS $NRG.N.>\r\n")
			route.flush()
		while not any(route["pending_size"] > 1 << 20 for route in page(node, "routez")["routes"]):
			publisher.pub("flood", bytes(1 << 20))
			publisher.flush()
		reply = pool.submit(restart_front, node)
		await_request(quick)
		os.kill(node.pid, signal.SIGSTOP)  # so no successor starts
		try:
			time.sleep(0.2)  # for a front that does not wait to end
			await_request(slow)
		finally:
			os.kill(node.pid, signal.SIGCONT)
		slow.flush()
		contains(reply.result(), " and 4 connections to other servers")


@test(server=False, natsd_only=True)
def mixed_cluster():
	if not os.environ.get("NATS_SERVER"):
		raise Skip("NATS_SERVER is not set")
	with Cluster(binaries=[None, None, os.environ["NATS_SERVER"]]) as c, load(c) as advance:
		for node in c.servers[:2]:
			for pause in (1.6, 0):
				replace(node, pause)
				advance()


main()
