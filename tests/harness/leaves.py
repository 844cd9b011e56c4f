"""Hubs and leaf nodes for tests: real servers, and either end of a link played on a raw socket."""

import itertools
import json
import os
import re
import shutil
import socket

from harness import Server, Skip, seconds, wait_until
from harness.web import page
from harness.wire import HEADERS, Client, parse_msgs

numbers = itertools.count()


def nats_server():
	binary = os.environ.get("NATSD_PEER") or shutil.which("nats-server")
	if not binary:
		raise Skip("no nats-server")
	return binary


def start(config, binary=None, workers=2):
	return Server(config, workers, http=True, binary=binary)


def block(*remotes, listen=False, options=""):
	address = 'listen: "127.0.0.1:-1"' if listen else ""
	return f'leafnodes {{\n{address}\nreconnect: "50ms"\n{options}\nremotes: [{", ".join(remotes)}]\n}}\n'


def listener(options=""):
	return block(listen=True, options=options)


def port(hub, kind="leafnode"):
	if isinstance(hub, RawHub):
		return hub.port
	return int(wait_until(lambda: re.search(f"Listening for {kind} .*:([0-9]+)", hub.log()), "a port")[1])


def remote(hub, options="", login="", scheme="nats", path=""):
	number = port(hub, "websocket" if scheme.startswith("ws") else "leafnode")
	return f'{{ url: "{scheme}://{login}127.0.0.1:{number}{path}", first_info_timeout: "20s"\n{options}\n}}'


def accounts(*names, **bodies):
	"""Each account has one user of the same name.  S is the system account."""
	entries = [f"{name} {{ users: [{{user: {name}, password: p}}]\n{body}\n}}\n"
	           for name, body in (dict.fromkeys(("S", *names), "") | bodies).items()]
	return f"accounts {{\n{''.join(entries)}}}\nsystem_account: S\n"


def client(server, user=None):
	return Client(server, HEADERS | ({"user": user, "pass": "p"} if user else {}))


def leafs(server, count):
	"""The entries of /leafz, once there are that many."""
	def listed():
		found = page(server, "leafz?subs=1")
		return found if found["leafnodes"] == count else None
	return wait_until(listed, f"{count} leaf connections", 20, every=0.01)["leafs"]


def settle(*clients):
	"""Waits until all that these clients did has reached the servers of the others.  Returns what each received."""
	subject, seen = f"mark.{next(numbers)}", set()
	received = [[] for _ in clients]
	sids = [c.sub(subject) for c in clients]

	def collect(i):
		for msg in parse_msgs(clients[i].flush()):
			if msg.subject == subject:
				seen.add((i, msg.payload))
			else:
				received[i].append(msg)

	def complete():
		for i, c in enumerate(clients):
			c.pub(subject, b"%d" % i)
			collect(i)
		return len(seen) == len(clients) ** 2
	wait_until(complete, "marks from all servers", 20, every=0.005)
	for i, c in enumerate(clients):
		c.unsub(sids[i])
		collect(i)
	return received


def relevant(data):
	"""Protocol lines, without those about the subjects that every server announces."""
	return [line for line in data.decode().splitlines()
	        if not re.match(r"LS[+-] (\$LDS|\$SYS|\$JS|_R_|_GR_)\.|PING$|INFO |$", line)]


class RawLink(Client):
	def tell(self, *lines):
		"""Sends the lines.  Returns the relevant ones that arrived until the server had handled them."""
		self.send("".join(line + "\r\n" for line in lines))
		return relevant(self.flush())

	def ends(self, error):
		self.until(f"-ERR '{error}'\r\n".encode())
		self.until_eof()


def attempt(hub, **connect):
	return RawLink(port(hub), {"headers": True, "protocol": 3, **connect})


def raw_leaf(hub, user=None, **connect):
	"""A registered leaf node.  answer: the INFO that followed CONNECT.  first: the interest behind it."""
	leaf = attempt(hub, **connect, **({"user": user, "pass": "p"} if user else {}))
	leaf.answer = leaf.read_info()
	leaf.first = leaf.flush()
	return leaf


class Dialled(RawLink):
	def __init__(self, accepted):
		self.socket, self.timeout = accepted, 10
		self.auto_pong, self.buffer, self.eof = True, bytearray(), False

	def send_info(self, **more):
		info = {"server_id": "hub", "proto": 3, "headers": True, "client_id": 1, "nonce": "abc",
		        "info_on_connect": True, "leafnode_urls": []}
		self.send(f"INFO {json.dumps(info | more)}\r\n")

	def greet(self, **info):
		self.send_info(**info)
		self.login = json.loads(self.line().removeprefix(b"CONNECT "))
		return self

	def admit(self, **info):
		self.send_info(**{"connect_info": True, "remote_account": "HUB", **info})
		self.first = self.flush()
		return self


def reserved_port():
	"""A socket whose port refuses connections, and is given to no other test.  A listener may still ask for it by number.
	It is bound to all addresses, since servers listen on other loopback addresses too; it never listens itself."""
	reservation = socket.socket()
	reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
	reservation.bind(("", 0))
	return reservation


class RawHub:
	"""Its port stays reserved when `socket` is closed, since the server goes on dialling it."""

	def __init__(self):
		self.reservation = reserved_port()
		self.port = self.reservation.getsockname()[1]
		self.socket = socket.create_server(("127.0.0.1", self.port))

	def accept(self, timeout=10):
		self.socket.settimeout(seconds(timeout))
		return Dialled(self.socket.accept()[0])

	def is_dialled(self):
		"""Within several reconnect intervals."""
		try:
			self.accept(0.2).close()
		except TimeoutError:
			return False
		return True
