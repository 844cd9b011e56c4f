"""The rows of `run accounts`.

The WebSocket load is `nats bench`, from $NATSD_CLIENTS_DIR, clients/ of the build tree, or $PATH.
"""
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import time
import urllib.request

import jwt_rows
from server import START_S, BenchError, Server, build_dir

CPU_NEED = 0.50  # of nats-server's
LOAD_TIMEOUT_S = 120
# nats-server sends a backlog as one frame, and the client refuses one above eight times max_payload.
# All messages together stay below that.
MESSAGES = 400000
WEBSOCKET = 'max_payload: 8MB\nhttp: "127.0.0.1:-1"\nwebsocket { listen: "127.0.0.1:-1", no_tls: true }\n'


def nats_cli():
	folder = os.environ.get("NATSD_CLIENTS_DIR") or os.path.join(build_dir("release"), "clients")
	program = shutil.which("nats", path=folder) or shutil.which("nats")
	if program is None:
		raise BenchError("the nats CLI is missing; `make clients` fetches it")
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


ROWS = {"login": jwt_rows.login, "tenants": jwt_rows.tenants, "websocket": websocket}
