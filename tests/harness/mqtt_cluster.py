"""Clusters, hubs and leaf nodes that serve MQTT."""

import contextlib
import json
import re
import socket

from harness import Server, wait_until
from harness.jetstream import STARTING, JetStream, code
from harness.mqtt import api, config
from harness.topology import Cluster
from harness.web import page
from harness.wire import QUIET, Client

PATIENT = 'js_api_timeout: "30s"'
LEAF_PORT = 'leafnodes { listen: "127.0.0.1:-1" }\n'


@contextlib.contextmanager
def cluster(*binaries, options="", rest=""):
	def reserve_port():
		reservation = stack.enter_context(socket.socket())
		reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
		reservation.bind(("127.0.0.1", 0))
		return reservation.getsockname()[1]

	with contextlib.ExitStack() as stack:
		ports = [reserve_port() for _ in binaries]
		routes = json.dumps([f"nats://127.0.0.1:{port}" for port in ports])
		servers = [stack.enter_context(Server(config(f"{PATIENT}\n{options}", (
			f'server_name: s{port}, cluster {{ name: c, listen: "127.0.0.1:{port}", routes: {routes} }}\n{rest}')),
			binary=binary, http=True)) for port, binary in zip(ports, binaries)]
		wait_until(lambda: all(page(s, "jsz").get("meta_cluster", {}).get("leader") for s in servers), "a leader", 30, 0.05)
		stream = {"name": "S", "num_replicas": len(ports)}
		JetStream.checked(wait_until(lambda: code(r := api(servers[0], "STREAM.CREATE.S", stream)) not in STARTING and r,
		                             "all peers", 30, 0.1))
		with contextlib.ExitStack() as clients:  # so far only the system account's routes to the leader were needed
			Cluster.exchange_marks([clients.enter_context(Client(server, QUIET)) for server in servers])
		yield servers


def hub_server(binary=None, rest=""):
	text = config(PATIENT, "server_name: hub\n" + LEAF_PORT + rest)
	return Server(text.replace("store_dir", "domain: hub, store_dir"), binary=binary, http=True)


@contextlib.contextmanager
def leaf_of(hub, options="js_domain: hub", rest="", login="", binary=None):
	port = re.search(r"leafnode connections on \S+:(\d+)", hub.log()).group(1)
	with Server(f"""server_name: leaf, mqtt {{ listen: "127.0.0.1:-1", {PATIENT}, {options} }}
	    leafnodes {{ reconnect: 1, remotes: [{{ url: "nats://{login}127.0.0.1:{port}" }}] }}
	    {rest}""", binary=binary, http=True) as leaf:
		wait_until(lambda: page(hub, "leafz")["leafs"] and page(leaf, "leafz")["leafs"], "the leaf node", every=0.02)
		yield leaf
