#!/usr/bin/env python3
"""Random traffic in random networks of routes, gateways and leaf nodes whose links are cut and come back.

$NATSD_SEED repeats a run, and $NATSD_LONG runs every size from 2 to 7 servers.
"""

import contextlib
import json
import os
import random

from harness import LONG, SEED, Server, is_peer, main, test
from harness.gateways import SuperCluster, config, gateway_port
from harness.topology import ACCOUNTS, Relay, check_traffic, nats_server, route_port
from harness.web import page

LISTEN = 'listen: "127.0.0.1:-1"'
WORKERS = (8,) if os.environ.get("NATSD_THREADS_ONLY") else (1, 2, 8)  # eight have a thread each


class Network(SuperCluster):
	"""Every link goes through a relay in front of the port that accepts it."""

	def __init__(self, chance, binaries):
		super().__init__()
		self.chance, self.binaries, self.relays, self.cut_next = chance, binaries, [], False

	def relay(self):
		self.relays.append(self.enter_context(contextlib.closing(Relay())))
		return self.relays[-1]

	def start(self, place, text, remotes=()):
		binary, name = self.chance.choice(self.binaries), f"s{len(self.servers)}"
		text += (f'server_name: {name}\nleafnodes {{ {LISTEN}, no_advertise: true, reconnect: "50ms"\n'
		         f"remotes: {json.dumps(remotes)} }}\n")
		if not is_peer(binary):
			text += 'natsd { gateway_backoff { initial: "50ms" } }\n'
		server = self.enter_context(Server(ACCOUNTS + text, self.chance.choice(WORKERS), http=True, binary=binary))
		print(f"# {name}: {'nats-server' if server.peer else 'natsd'}, {place}")
		server.name, server.place = name, place
		self.servers.append(server)
		return server

	def add_member(self, cluster):
		routes, gateways = self.relay(), self.relay()
		mates = [f"nats://127.0.0.1:{s.routes.port}" for s in self.servers if s.place == cluster]
		others = {s.place: s.gateways.port for s in self.servers}
		server = self.start(cluster, config(cluster, f'advertise: "127.0.0.1:{gateways.port}"', **others) +
		                    f'cluster {{ {LISTEN}, advertise: "127.0.0.1:{routes.port}", routes: {json.dumps(mates)} }}\n')
		server.routes, server.gateways = routes, gateways
		routes.target, gateways.target = route_port(server), gateway_port(server)

	def add_leaf(self, hub):
		relay = self.relay()
		relay.target = page(hub, "varz")["leaf"]["port"]
		self.start(f"leaf of {hub.name}", "", [{"url": f"nats://{a}:p@127.0.0.1:{relay.port}", "account": a} for a in "AB"])

	def cut(self):
		busy = [relay for relay in self.relays if relay.greetings]
		for relay in self.chance.sample(busy, self.chance.randint(1, len(busy))):
			relay.block([""])
			relay.block([])

	def settle(self, users="AB"):
		"""Twice after a cut: a new link announces the marks and the older subscriptions in any order."""
		if self.cut_next:
			self.cut_next = False
			self.cut()
			self.settle(users)
		for user in users:
			super().settle(user)


def check_network(chance, binaries, clusters, leaves):
	with Network(chance, binaries) as net:
		for cluster in clusters:
			net.add_member(cluster)
		for _ in range(leaves):
			net.add_leaf(chance.choice(net.servers))
		net.settle()
		check_traffic(net, chance)
		net.cut_next = True  # between subscribing and publishing
		check_traffic(net, chance)


def check_networks(binaries):
	chance = random.Random(SEED)
	check_network(chance, binaries, "XXY", chance.randint(1, 2))
	for size in range(2, 8) if LONG else ():
		leaves = chance.randint(0, size // 2)
		check_network(chance, binaries, chance.choices("XYZ", k=size - leaves), leaves)


@test(server=False)
def own_networks():
	check_networks([None])


@test(server=False, natsd_only=True)
def mixed_networks():
	check_networks([None, nats_server()])


main()
