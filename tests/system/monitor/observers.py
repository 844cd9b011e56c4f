#!/usr/bin/env python3
"""Monitoring tools on a server with a route, a gateway, a leaf node and JetStream.

nats-top and prometheus-nats-exporter are taken from $PATH, and `nats` from $NATSD_CLIENTS_DIR.
"""

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import urllib.request

from harness import Skip, add, equal, main, seconds, test, true, wait_until
from harness.claims import ask
from harness.gateways import SuperCluster
from harness.leaves import accounts, block, client, listener, remote, start
from harness.topology import nats_server


def tool(name):
	path = shutil.which(name, path=os.environ.get("NATSD_CLIENTS_DIR", "") + ":" + os.environ["PATH"])
	if not path:
		raise Skip("no " + name)
	return path


def output(*command):
	done = subprocess.run(command, capture_output=True, text=True, timeout=seconds(30), check=False)
	equal((done.returncode, done.stderr), (0, ""), " ".join(command))
	return done.stdout


@contextlib.contextmanager
def network(other=None):
	"""The hub A0, which has a route to A1 and a gateway to B0, and its leaf node, which has a stream."""
	with SuperCluster(accounts("A")) as net:
		hub = net.add("A", routed=True, rest=listener())
		net.add("A", binary=other)
		net.add("B", binary=other)
		net.settle("S")
		edge = net.enter_context(start(accounts(A="jetstream: enabled") + block(remote(hub, "account: A", "A:p@")) +
		                               'server_name: edge\njetstream { store_dir: "js" }'))
		net.servers.append(edge)
		net.settle("A")
		with client(edge, "A") as c:
			ask(c, "$JS.API.STREAM.CREATE.S", {"name": "S", "storage": "memory"})
			ask(c, "$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
			yield hub, edge


def server_commands(other):
	nats = tool("nats")
	with network(other) as (hub, _):
		def run(words):
			return output(nats, "--no-context", "-s", f"nats://S:p@127.0.0.1:{hub.port}", f"--timeout={seconds(10)}s",
			              "server", *words.split())
		equal(sorted((s["server"]["name"], s["server"]["cluster"]) for s in json.loads(run("list 3 --json"))),
		      [("A0", "A"), ("A1", "A"), ("B0", "B")])
		for words, names in (("ping 3", "A0 A1 B0"), ("list 3", "A0 A1 B0"), ("report routes 3", "A0 A1"),
		                     ("report gateways 3", "A0 A1 B0"), ("report leafnodes 3", "A0 edge"),
		                     ("report connections 3", "A0"), ("report health 3", "A0 A1 B0")):
			text = run(words)
			true(all(name in text for name in names.split()), f"{words}: {text}")


add("server_commands", lambda: server_commands(None), server=False)
add("mixed_server_commands", lambda: server_commands(nats_server()), server=False, natsd_only=True)


def exported(exporter, server):
	"""The exporter's metrics, all of them, which it must make without complaint."""
	def scrape():
		with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as reply:
			return reply.read().decode()
	with socket.create_server(("127.0.0.1", 0)) as s:
		port = s.getsockname()[1]
	pages = "varz connz_detailed subz routez gatewayz leafz accountz accstatz healthz jsz=all"
	with subprocess.Popen([exporter, "-D", "-a", "127.0.0.1", "-p", str(port), *("-" + name for name in pages.split()),
	                       f"http://127.0.0.1:{server.http}"], stderr=subprocess.PIPE, text=True) as process:
		try:
			metrics = wait_until(scrape, "the exporter", every=0.05)
		finally:
			process.kill()
		equal(re.findall(r".*(?:\[ERR\]|ignoring server|unmarshal).*", process.stderr.read()), [])
	return metrics


@test(server=False)
def top_and_exporter():
	top, exporter = tool("nats-top"), tool("prometheus-nats-exporter")
	with network() as (hub, edge):
		metrics = exported(exporter, hub) + exported(exporter, edge)
		for name in ("gnatsd_routez_num_routes", "gnatsd_gatewayz_outbound_gateway_conn_out_msgs",
		             "gnatsd_leafz_conn_in_msgs", "jetstream_stream_consumer_count"):
			true(re.search(rf"\n{name}{{.*}} [1-9]", metrics), name)
		screen = output(top, "-s", "127.0.0.1", "-m", str(edge.http), "-o", "-")
		true(re.search("Connections Polled: [1-9]", screen), screen)


main()
