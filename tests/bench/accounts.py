"""The rows of `run accounts`.

The WebSocket load is `nats bench`, from $NATSD_CLIENTS_DIR, clients/ of the build tree, or $PATH.
"""
import concurrent.futures
import json
import os
import pathlib
import shutil
import socket
import ssl
import statistics
import subprocess
import time
import urllib.request

import jwt_rows
import rate_rows
from server import START_S, BenchError, Server, build_dir

CPU_NEED = 0.50  # of nats-server's
LOAD_TIMEOUT_S = 120
# nats-server sends a backlog as one frame, and the client refuses one above eight times max_payload.
# All messages together stay below that.
MESSAGES = 400000
HANDSHAKES = 1000
IMPORT = """accounts {
	S { users: [{user: service}], exports: [{service: "load.*"}] }
	C { users: [{user: client}], imports: [{service: {account: S, subject: "load.*"}}] }
}
no_auth_user: client
"""
WEBSOCKET = 'max_payload: 8MB\nhttp: "127.0.0.1:-1"\nwebsocket { listen: "127.0.0.1:-1", no_tls: true }\n'


def nats_cli():
	tree = build_dir("bench")
	folder = os.environ.get("NATSD_CLIENTS_DIR") or f"{tree}/clients{os.pathsep}{tree}/../clients"
	program = shutil.which("nats", path=folder) or shutil.which("nats")
	if program is None:
		raise BenchError("the nats CLI is missing; `contrib/debian cli` builds it")
	return program


def wait_for_subscriber(monitoring):
	end = time.monotonic() + START_S
	while time.monotonic() < end:
		with urllib.request.urlopen(monitoring + "/connz", timeout=START_S) as reply:
			if any(c["subscriptions"] for c in json.load(reply)["connections"]):
				return
		time.sleep(0.02)
	raise BenchError("nats bench did not subscribe")


def websocket_once(kind, messages):
	"""The server's CPU time for each message from one WebSocket client to another, in ns."""
	with Server(kind, more=WEBSOCKET) as server:
		ports = json.loads(next(pathlib.Path(server.folder).glob("*.ports")).read_text())
		command = [nats_cli(), "--no-context", "-s", ports["websocket"][0], "bench"]
		load = ["load", "--msgs", str(messages), "--size", "128", "--no-progress"]
		quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
		with subprocess.Popen([*command, "sub", *load], **quiet) as subscriber:
			try:
				wait_for_subscriber(ports["monitoring"][0])
				before = server.cpu_ns()
				subprocess.run([*command, "pub", *load], check=True, timeout=LOAD_TIMEOUT_S, **quiet)
				if subscriber.wait(LOAD_TIMEOUT_S) != 0:
					raise BenchError(f"{kind.name}: the subscriber failed\n{server.log_text()}")
				return (server.cpu_ns() - before) / messages
			except subprocess.SubprocessError as e:
				raise BenchError(f"{kind.name}: {e}\n{server.log_text()}") from e
			finally:
				subscriber.kill()


def websocket(bench):
	found = bench.in_turns(bench.samples, lambda kind: websocket_once(kind, MESSAGES))
	medians = {name: statistics.median(values) for name, values in found.items()}
	natsd, peer = medians["natsd"], medians.get("peer")
	bench.table.row("WebSocket 1:1 128 B, CPU ns/op", "%.1f", natsd, peer, f"ratio<={CPU_NEED:.2f}",
	                None if peer is None else natsd <= CPU_NEED * peer)


def service_import(bench):
	bench.cpu_row("request through a service import", ("request", "-P", "10", "-F", "10", "-u", "service"), IMPORT)


def handshakes_once(kind):
	"""Full handshakes per second, and the server's CPU time for each in microseconds."""
	def shake(_):
		with socket.create_connection(("127.0.0.1", server.port), START_S) as plain:
			plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
			plain.recv(4096)
			with context.wrap_socket(plain) as secure:
				secure.sendall(b"PING\r\n")
				if secure.recv(6) != b"PONG\r\n":
					raise BenchError(f"{kind.name} refused a handshake")
	context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
	context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
	context.set_ecdh_curve("X25519")  # the cheapest, so that the signature weighs most
	with Server(kind, tls=True) as server, concurrent.futures.ThreadPoolExecutor(8) as pool:
		before, start = server.cpu_ns(), time.monotonic()
		list(pool.map(shake, range(HANDSHAKES)))
		return HANDSHAKES / (time.monotonic() - start), (server.cpu_ns() - before) / HANDSHAKES / 1000


def handshakes(bench):
	found = bench.in_turns(bench.samples, handshakes_once)
	for i, name in enumerate(("TLS handshakes per second", "TLS handshake, CPU us")):
		medians = {kind: statistics.median(v[i] for v in values) for kind, values in found.items()}
		bench.table.row(name, "%.0f", medians["natsd"], medians.get("peer"), "-", None)


ROWS = {"import": service_import, "handshakes": handshakes,
        "login": jwt_rows.login, "tenants": jwt_rows.tenants, "websocket": websocket,
        "rate": rate_rows.rate, "neighbour": rate_rows.neighbour}
