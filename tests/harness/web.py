"""web - raw HTTP to the monitoring port, and pages read as JSON."""

import json
import socket

from harness import Failure, equal, seconds, wait_until
from harness.checks import NotReady


class Answer:
	def __init__(self, head, body, text):
		lines = head.split("\r\n")
		self.text = text
		self.line = lines[0]
		self.status = int(lines[0].split(" ")[1])
		self.headers = {}
		for line in lines[1:]:
			name, _, value = line.partition(":")
			self.headers[name.lower()] = value.strip()
		self.body = body

	def json(self):
		return json.loads(self.body)


class Web:
	"""One connection to the monitoring port of a natsd.Server."""

	def __init__(self, server, timeout=10):
		self.socket = socket.create_connection(("127.0.0.1", server.http), seconds(timeout))
		self.buffer = b""

	def __enter__(self):
		return self

	def __exit__(self, *unused):
		self.socket.close()

	def send(self, data):
		self.socket.sendall(data if isinstance(data, bytes) else data.encode())

	def more(self):
		data = self.socket.recv(65536)
		self.buffer += data
		return bool(data)

	def until(self, mark):
		while mark not in self.buffer:
			if not self.more():
				raise Failure("closed after %r" % self.buffer[:300])
		at = self.buffer.index(mark) + len(mark)
		piece, self.buffer = self.buffer[:at], self.buffer[at:]
		return piece

	def exactly(self, n):
		pieces = []
		while len(self.buffer) < n:
			pieces.append(self.buffer)
			n, self.buffer = n - len(self.buffer), b""
			if not self.more():
				raise Failure("closed %d bytes early" % n)
		pieces.append(self.buffer[:n])
		self.buffer = self.buffer[n:]
		return b"".join(pieces)

	def chunked(self):
		chunks = []
		while True:
			n = int(self.until(b"\r\n"), 16)
			chunks.append(self.exactly(n + 2)[:n])
			if n == 0:
				return b"".join(chunks)

	def answer(self, body=True):
		head = self.until(b"\r\n\r\n").decode()[:-4]
		answer = Answer(head, "", head)
		if not body:
			return answer
		if answer.headers.get("transfer-encoding") == "chunked":
			content = self.chunked()
		elif "content-length" in answer.headers:
			content = self.exactly(int(answer.headers["content-length"]))
		else:
			content = self.rest()
		answer.body = content.decode()
		return answer

	def rest(self):
		while self.more():
			pass
		piece, self.buffer = self.buffer, b""
		return piece

	def closed(self):
		return self.buffer == b"" and not self.more()

	def get(self, target):
		self.send("GET %s HTTP/1.1\r\nHost: h\r\n\r\n" % target)
		return self.answer()


def get(server, target):
	"""The answer, whatever its status.  The target's first slash may be left out."""
	with Web(server, 30) as web:
		return web.get("/" + target.removeprefix("/"))


def page(server, target):
	"""A page that must be there, as JSON."""
	answer = get(server, target)
	if answer.status == 503 and "temporarily unavailable" in answer.body and "healthz" not in target:
		raise NotReady("%s: natsd-js has not reported in time" % target)
	equal(answer.status, 200, "%s: %s" % (target, answer.body))
	equal(answer.headers["content-type"], "application/json")
	equal(answer.headers["access-control-allow-origin"], "*")
	return answer.json()


def health(server, query=""):
	"""/healthz, which is JSON also when it reports a fault."""
	return get(server, "/healthz" + (query and "?" + query)).json()


def raftz(server, query=""):
	"""Waits for natsd-raft, which may start after "Server is ready"; until then the status is 503."""
	def served():
		answer = get(server, "/raftz" + (query and "?" + query))
		return answer.status != 503 and answer
	answer = wait_until(served, "natsd-raft", every=0.02)
	equal(answer.status, 200, answer.body)
	return answer.json()


def metrics(server, query=""):
	answer = get(server, "/metrics" + (query and "?" + query))
	equal(answer.status, 200, answer.body)
	return answer.body


def metric(server, name):
	"""The value of a metric without labels."""
	lines = metrics(server, "jsz=server").splitlines()
	return float(next(line for line in lines if line.startswith(name + " ")).split()[1])
