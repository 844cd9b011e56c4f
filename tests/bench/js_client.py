"""A small JetStream client for setting benchmarks up and for rows that count only the server's CPU."""

import json
import socket
from collections import namedtuple

from server import BenchError

API = "$JS.API"
HOUR_NS = 3600 * 10**9
TIMEOUT_S = 120

Reply = namedtuple("Reply", "subject reply header payload")


def stream(name, storage, **config):
	"""The request that creates a stream of the subjects below its name."""
	return f"{API}.STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], "storage": storage, **config}


def consumer(name, **config):
	"""The request that creates a consumer of stream S, by default a durable one."""
	config = {"durable_name": name, "ack_policy": "explicit", **config}
	return f"{API}.CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config}


def key(number, last_token="v"):
	"""The subject under which `load put` stores that key."""
	return f"S.{number:08x}.{last_token}"


class Client:
	"""A request is a pair of a subject and a body, which is text or a dictionary."""

	def __init__(self, port, user=None):
		"""A user's password is its name."""
		self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
		self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
		self.input = self.socket.makefile("rb")
		self.inbox = f"_INBOX.{self.socket.getsockname()[1]}"
		options = {"verbose": False, "headers": True, "no_responders": True} | ({"user": user, "pass": user} if user else {})
		self.socket.sendall(f"CONNECT {json.dumps(options)}\r\nSUB {self.inbox} 1\r\n".encode())

	def __enter__(self):
		return self

	def __exit__(self, *_):
		self.input.close()
		self.socket.close()

	def send(self, requests, with_reply=True):
		reply = self.inbox if with_reply else ""
		bodies = ((subject, body if isinstance(body, str) else json.dumps(body)) for subject, body in requests)
		self.socket.sendall("".join(f"PUB {subject} {reply} {len(body)}\r\n{body}\r\n" for subject, body in bodies).encode())

	def send_with_header(self, subject, header, body, reply):
		head = f"NATS/1.0\r\n{header}\r\n\r\n"
		self.socket.sendall(f"HPUB {subject} {reply} {len(head)} {len(head) + len(body)}\r\n{head}{body}\r\n".encode())

	def receive(self):
		while True:
			line = self.input.readline().decode()
			if not line or line.startswith("-ERR"):
				raise BenchError(line or "the server closed the connection")
			verb, *words = line.split()
			if verb == "PING":
				self.socket.sendall(b"PONG\r\n")
			elif verb in ("MSG", "HMSG"):
				body = self.input.read(int(words.pop()) + 2)[:-2]
				header = int(words.pop()) if verb == "HMSG" else 0
				return Reply(words[0], words[2] if len(words) > 2 else None, body[:header], body[header:])

	def result(self):
		"""The payload of the next reply, which must not be an error."""
		reply = self.receive()
		if reply.header.startswith(b"NATS/1.0 ") or b'"err_code"' in reply.payload:
			raise BenchError(f"a request failed: {reply}")
		return reply.payload

	def ask(self, subject, body=""):
		self.send([(subject, body)])
		return self.result()

	def ask_all(self, requests, window=100):
		requests = list(requests)
		for at in range(0, len(requests), window):
			batch = requests[at:at + window]
			self.send(batch)
			for _ in batch:
				self.result()
