#!/usr/bin/env python3
"""Many clients exchange numbered messages, requests and JetStream pulls while the front is replaced again and again."""

import contextlib
import json
import os
import resource
import selectors
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import LONG, Skip, certs, equal, main, need_long, seconds, test, true, wait_until
from harness.build import SANITIZED
from harness.installation import hand_over, restart_front
from harness.jetstream import JetStream
from harness.operate import JS
from harness.wire import QUIET, Client
from harness.wire_tls import TlsClient, cbc_context, context

CERT = certs.Authority().issue("server", san="IP:127.0.0.1")
TLS = f'allow_non_tls: true\ntls {{ cert_file: "{CERT.cert}", key_file: "{CERT.key}", timeout: {seconds(30)} }}\n'
CALM = 'ping_interval: "1h"\n'


def need_descriptors(count):
	hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
	if hard < count + 500:
		raise Skip("the limit on open files is too low")
	resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


class Ring:
	"""Each client asks its neighbour numbered questions, one at a time.  The tokens decide how many are under way.  Every other client has TLS."""

	def __init__(self, server, count, tokens):
		ctx = context()
		self.clients = [TlsClient(server, QUIET, ctx=ctx, timeout=60) if i % 2 else Client(server, QUIET, timeout=60) for i in range(count)]
		self.asked, self.heard, self.open = [0] * count, [0] * count, 0
		self.selector = selectors.DefaultSelector()
		for i, client in enumerate(self.clients):
			client.send(f"SUB ask.{i} 1\r\nSUB re.{i} 2\r\n")
			self.selector.register(client.socket, selectors.EVENT_READ, i)
		for client in self.clients:
			client.flush()
		for i in range(0, count, count // tokens):
			self.ask(i)

	def close(self):
		self.selector.close()
		for client in self.clients:
			client.close()

	def ask(self, i):
		self.asked[i] += 1
		self.open += 1
		self.clients[i].pub(f"ask.{(i + 1) % len(self.clients)}", b"%d" % self.asked[i], f"re.{i}")

	def serve(self, i, go_on):
		client = self.clients[i]
		client.socket.settimeout(0)
		with contextlib.suppress(ssl.SSLWantReadError):  # a part of a record brings no data
			client.buffer += client.socket.recv(1 << 14) or b"closed\r\n"
		client.socket.settimeout(seconds(60))
		while client.buffer:
			if client.buffer.startswith(b"PING\r\n"):
				del client.buffer[:6]
				client.send("PONG\r\n")
				continue
			message = client.msg()
			if message.reply:
				self.heard[i] += 1
				equal(int(message.payload), self.heard[i], "a gap or a duplicate")
				client.pub(message.reply, message.payload)
				continue
			self.open -= 1
			if go_on:
				self.ask((i + 1) % len(self.clients))

	def run(self, is_over):
		while self.open > 0:
			events, go_on = self.selector.select(seconds(30)), not is_over()
			true(events, "a request or its reply is lost")
			for key, _ in events:
				self.serve(key.data, go_on)
			time.sleep(0.001)
		equal(self.heard, self.asked[-1:] + self.asked[:-1])


def store_and_pull(s, is_over):
	"""The longest round, in seconds."""
	longest, n = 0.0, 0
	while not is_over():
		began, n = time.monotonic(), n + 1
		inbox = s.pull()
		equal(s.publish("s.a", str(n))["seq"], n)
		message = inbox.next()
		equal(message.payload, b"%d" % n)
		s.ack(message)
		inbox.close()
		longest = max(longest, time.monotonic() - began)
		time.sleep(0.002)
	return longest


def descriptors(server):
	return [len(os.listdir(f"/proc/{pid}/fd")) for pid in (server.pid, server.role("front"))]


def private_kb(server):
	return [int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0])
	        for pid in (server.pid, server.role("front"), server.role("js"))]


@test(workers=(4,), config=JS + TLS + CALM, natsd_only=True)
def no_reconnect_gap_or_duplicate(server):
	count, restarts = (10_000, 50) if LONG else (300, 5)
	need_descriptors(count)
	with JetStream(server) as s, contextlib.closing(Ring(server, count, 50)) as ring, ThreadPoolExecutor(2) as pool:
		s.stream("S", subjects=["s.>"], storage="memory", max_msgs=100)
		s.consumer(ack_policy="explicit")
		held = descriptors(server)
		hand_over(server, count + 1)
		memory = private_kb(server)
		restarting = pool.submit(lambda: [hand_over(server, count + 1) for _ in range(restarts - 1)])
		pulling = pool.submit(store_and_pull, s, restarting.done)
		ring.run(restarting.done)
		restarting.result()
		print(f"# {sum(ring.asked)} requests; the longest pause took {pulling.result() * 1000:.0f} ms; kB: {memory}, then {private_kb(server)}")
		true(not LONG or pulling.result() < seconds(1), "the pause is too long")
		wait_until(lambda: all(now <= then for then, now in zip(held, descriptors(server), strict=True)), f"at most {held} descriptors")
		true(SANITIZED or all(now <= then * 1.1 + 4096 for then, now in zip(memory, private_kb(server), strict=True)), "a program has grown")


@test(config=TLS + CALM + "accounts { S { users: [{ user: s, password: p }] } }\nsystem_account: S\n"
      "authorization { users: [{ user: u }] }\nno_auth_user: u", natsd_only=True)
def the_others_are_closed_at_a_pace_and_can_return_at_once(server):
	"""They wait in the listener's backlog, or beyond it repeat their SYN.  A kept client is served meanwhile, and sees when they go."""
	need_long()
	count, old = 5000, cbc_context()
	need_descriptors(2 * count)
	closed = [TlsClient(server, QUIET, ctx=old, timeout=60) for _ in range(count)]
	watcher = Client(server, QUIET | {"user": "s", "pass": "p"}, timeout=60)
	watcher.sub("$SYS.ACCOUNT.*.DISCONNECT")
	watcher.flush()
	with ThreadPoolExecutor(1) as pool:
		outcome, times, back = pool.submit(restart_front, server), [], []
		for _ in closed:
			equal(json.loads(watcher.msg().payload)["reason"], "Server Shutdown")
			times.append(time.monotonic())
			back.append(Client(server, info=False, timeout=60))
	equal(outcome.result(), f"kept 1 client connection; closed {count} that cannot be handed over")
	print(f"# the first 4000 were closed in {times[3999] - times[0]:.2f} s")
	true(times[3999] - times[0] > 1.5, "too fast")
	for client in back:
		client.read_info()


@test(config=CALM, natsd_only=True)
def more_sockets_move_than_openbsd_allows_in_flight(server):
	count = 1500
	need_descriptors(count)
	clients = [Client(server, QUIET, timeout=60) for _ in range(count)]
	for _ in range(3):
		hand_over(server, count)
		for client in clients:
			client.flush()


main()
