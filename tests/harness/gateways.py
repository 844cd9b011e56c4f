"""Servers with gateways, and the test itself as the other end of a gateway."""

import base64
import contextlib
import hashlib
import itertools
import json
import pathlib
import socket
import string

from harness import Server, seconds, wait_until
from harness.web import page
from harness.wire import HEADERS, Accepted, Client, parse_msgs

GOSSIP, START, COMPLETE = 1, 2, 3
numbers = itertools.count()


def config(name="A", more="", **remotes):
	"""remotes: name=port, or name=URL."""
	entries = [{"name": key, "url": url if isinstance(url, str) else f"nats://127.0.0.1:{url}"}
	           for key, url in remotes.items()]
	return f'gateway {{ name: {name}, listen: "127.0.0.1:-1", gateways: {json.dumps(entries)}\n{more} }}\n'


def gateway_port(server):
	return page(server, "varz")["gateway"]["port"]


def outbound(server, query=""):
	return page(server, "gatewayz?" + query)["outbound_gateways"] or {}


def inbound(server, query=""):
	return page(server, "gatewayz?" + query)["inbound_gateways"]


def reply_prefix(cluster, server_id):
	digits = string.digits + string.ascii_uppercase + string.ascii_lowercase
	hashes = ("".join(digits[byte % 62] for byte in hashlib.sha256(text.encode()).digest()[:6])
	          for text in (cluster, server_id))
	return "_GR_.{}.{}.".format(*hashes)


def info(**fields):
	return f"INFO {json.dumps(fields)}\r\n"


def command(number, account="$G", name="B"):
	return info(gateway=name, gateway_cmd=number, gateway_cmd_payload=base64.b64encode(account.encode()).decode())


def login(server, user=None):
	return Client(server, {**HEADERS, "user": user, "pass": "p"} if user else HEADERS)


def dial(server, name="B", accounts=1, **fields):
	"""An inbound gateway of the server.  `first` has the lines up to the last account's interest."""
	link = Client(gateway_port(server), {"verbose": False, "gateway": name, "name": "id-" + name})
	link.send(info(**{"gateway": name, "server_id": "id-" + name, "headers": True, "gateway_iom": True, **fields}))
	link.first = []
	while sum(b'"gateway_cmd":3' in line for line in link.first) < accounts:
		link.first.append(link.line())
	return link


class Remote:
	"""The gateway port of a cluster that the test plays."""

	def __init__(self, name="B"):
		self.name = name
		self.socket = socket.create_server(("127.0.0.1", 0))
		self.socket.settimeout(seconds(10))
		self.port = self.socket.getsockname()[1]
		self.url = f"127.0.0.1:{self.port}"

	def accept(self):
		return Accepted(self.socket.accept()[0])

	def greet(self, **fields):
		"""An outbound gateway of the server, after its CONNECT and INFO."""
		link = self.accept()
		link.send(info(**{"gateway": self.name, "server_id": "id-" + self.name, "headers": True, "proto": 3,
		                  "gateway_iom": True, "gateway_nrp": True, **fields}))
		link.login = json.loads(link.line().removeprefix(b"CONNECT "))
		link.info = link.read_info()
		link.silent()
		return link


def both_ways(server, name="B", interest=(), **fields):
	"""The server's inbound and outbound connections with a cluster that it discovers."""
	remote = Remote(name)
	into = dial(server, name, gateway_urls=[remote.url])
	out = remote.greet(**fields)
	out.remote, out.inbound = remote, into
	if fields.get("gateway_iom", True):
		out.tell(command(START, name=name) + "".join(f"RS+ $G {line}\r\n" for line in interest) +
		         command(COMPLETE, name=name))
	return into, out


class SuperCluster(contextlib.ExitStack):
	"""Only the first server of a cluster is given a gateway URL: that of the very first server."""

	def __init__(self, common=""):
		super().__init__()
		self.common, self.servers = common, []

	def add(self, name, routed=False, more="", rest="", workers=2, binary=None):
		mates = [s for s in self.servers if s.cluster == name]
		seeds = {} if mates else {s.cluster: gateway_port(s) for s in self.servers[:1]}
		text = f"server_name: {name}{len(mates)}\n{self.common}\n{rest}\n{config(name, more, **seeds)}"
		if routed or mates:
			routes = [json.loads(pathlib.Path(s.ports_path).read_text())["cluster"][0] for s in mates[:1]]
			text += f'cluster {{ listen: "127.0.0.1:-1", routes: {json.dumps(routes)} }}\n'
		server = self.enter_context(Server(text, workers, http=True, binary=binary))
		server.cluster, server.text = name, text
		self.servers.append(server)
		return server

	def settle(self, user=None):
		"""Until all that was subscribed and published so far in the user's account has reached every server."""
		clients = [login(server, user) for server in self.servers]
		subject, seen = f"mark.{next(numbers)}.", set()
		for i, c in enumerate(clients):
			c.sub(f"{subject}{i}")

		def complete():
			for i, c in enumerate(clients):
				c.send("".join(f"PUB {subject}{to} 1\r\n{i}\r\n" for to in range(len(clients))))
				seen.update((i, msg.payload) for msg in parse_msgs(c.flush()))
			return len(seen) == len(clients) ** 2
		wait_until(complete, "marks between all servers", 20, every=0.02)
		for c in clients:
			c.close()
