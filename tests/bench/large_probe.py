"""The second account of `run large`, in a process of its own.

One connection publishes to its file stream, with message ids.  Another makes core requests, which a third
answers, in a cluster from another server.  Both send at a fixed rate whether or not replies come, so a stall weighs
as much as it lasts.  An error reply, a status, or no reply within DEADLINE_S is an error.
"""

import contextlib
import multiprocessing
import threading
import time
from collections import namedtuple

from js_client import TIMEOUT_S, Client, stream
from replicated import insist
from server import BenchError

INTERVAL_S = 0.01
PROBES = {"stream": "B.x", "core": "echo"}  # name: subject
DEADLINE_S = 5  # the official clients' timeout for JetStream

Sample = namedtuple("Sample", "probe sent seconds error")


def in_background(function, *args):
	"""A lost connection ends the thread, and shows as requests without a reply."""
	def run():
		with contextlib.suppress(BenchError, OSError):
			function(*args)
	threading.Thread(target=run, daemon=True).start()


def respond(client):
	client.socket.sendall(b"SUB echo 2\r\n")
	while True:
		client.send([(client.receive().reply, "{}")], with_reply=False)


class Probe:
	def __init__(self, name, port, subject):
		self.name = name
		self.subject = subject
		self.client = Client(port, "b")
		self.client.socket.sendall(f"SUB {self.client.inbox}.* 2\r\n".encode())
		self.sent = []  # the time of each request
		self.replies = {}  # {number of the request: (time, error)}
		in_background(self.listen)

	def listen(self):
		while True:
			reply = self.client.receive()
			error = reply.header.strip() or (reply.payload if b'"error"' in reply.payload else b"")
			self.replies.setdefault(int(reply.subject.rsplit(".", 1)[1]), (time.monotonic(), error.decode() or None))

	def send_until(self, stop):
		while not stop.wait(INTERVAL_S):
			self.sent.append(time.monotonic())
			with contextlib.suppress(OSError):
				self.client.send_with_header(self.subject, f"Nats-Msg-Id: {time.monotonic_ns()}", "x" * 128,
				                             f"{self.client.inbox}.{len(self.sent) - 1}")

	def samples(self):
		while len(self.replies) < len(self.sent) and time.monotonic() < self.sent[-1] + DEADLINE_S:
			time.sleep(INTERVAL_S)
		for number, sent in enumerate(self.sent):
			answered, error = self.replies.get(number, (float("inf"), None))
			if answered - sent > DEADLINE_S:
				yield Sample(self.name, sent, DEADLINE_S, f"no reply within {DEADLINE_S} s")
			else:
				yield Sample(self.name, sent, answered - sent, error)


def watch(site, pipe):
	in_background(respond, Client(site.nodes[-1].port, "b"))
	for subject in PROBES.values():
		with site.client("b") as client:
			insist(client, subject)
	probes = [Probe(name, site.nodes[0].port, subject) for name, subject in PROBES.items()]
	stop = threading.Event()
	for probe in probes:
		in_background(probe.send_until, stop)
	pipe.send("running")
	pipe.recv()
	stop.set()
	time.sleep(2 * INTERVAL_S)
	pipe.send([sample for probe in probes for sample in probe.samples()])


class Bystander:
	"""with Bystander(site) as b: the probes run, except between stop() and start().  b.samples has the results."""

	def __init__(self, site):
		self.site = site
		self.samples = []
		self.process = self.pipe = None

	def __enter__(self):
		with self.site.client("b") as client:
			insist(client, *stream("B", "file", num_replicas=self.site.count))
		self.start()
		return self

	def __exit__(self, *_):
		self.stop()

	def start(self):
		context = multiprocessing.get_context("fork")
		self.pipe, theirs = context.Pipe()
		self.process = context.Process(target=watch, args=(self.site, theirs), daemon=True)
		self.process.start()
		theirs.close()
		self._answer()

	def stop(self):
		if self.process:
			self.pipe.send("stop")
			self.samples += self._answer()
			self._end()

	def _answer(self):
		with contextlib.suppress(EOFError):
			if self.pipe.poll(3 * TIMEOUT_S):
				return self.pipe.recv()
		self._end()
		raise BenchError("the second account cannot send its requests")

	def _end(self):
		self.process.kill()
		self.process.join()
		self.pipe.close()
		self.process = None
