"""The rows of `run cluster`: two servers of one kind, with the receivers on the second."""
import json
import pathlib
import socket
import statistics
import time
import urllib.request

from leaves import join_once
from server import START_S, BenchError, Load, Server

SUBSCRIPTIONS = 1000000
POOL = 3  # the default; the system account has one more route


def address(server, listener):
	return json.loads(next(pathlib.Path(server.folder).glob("*.ports")).read_text())[listener][0]


def member(kind, *seeds, pool=POOL, more="", inside=""):
	routes = json.dumps([address(seed, "cluster") for seed in seeds])
	return Server(kind, more=f"""{more}http: "127.0.0.1:-1"
		cluster {{ name: c, listen: "127.0.0.1:-1", pool_size: {pool}, routes: {routes}\n{inside} }}\n""")


def await_routes(server, subscriptions=0, pool=POOL):
	end = time.monotonic() + 3 * START_S
	while time.monotonic() < end:
		with urllib.request.urlopen(address(server, "monitoring") + "/routez", timeout=START_S) as reply:
			routes = json.load(reply)["routes"]
		if len(routes) == pool + 1 and max(r["subscriptions"] for r in routes) >= subscriptions:
			return
		time.sleep(0.02)
	raise BenchError(f"{server.kind.name}: incomplete routes\n{server.log_text()}")


def hop_once(bench, kind, words):
	with member(kind) as a, member(kind, a) as b:
		await_routes(a)
		with Load(bench.load, a, (*words, "-q", str(b.port), "-t", str(bench.ms), "-w", str(bench.warm_ms))) as load:
			before = a.cpu_ns() + b.cpu_ns()
			got = load.go()
			return {**got, "cpu_ns": (a.cpu_ns() + b.cpu_ns() - before) / got["ops"]}


def row(bench, found, key, name, need):
	medians = {kind: statistics.median(v[key] for v in values) for kind, values in found.items()}
	natsd, peer = medians["natsd"], medians.get("peer")
	bench.table.row(name, "%.1f", natsd, peer, f"ratio<={need:.2f}", None if peer is None else natsd <= need * peer)


def hop(bench):
	found = bench.in_turns(bench.samples, lambda kind: hop_once(bench, kind, ("flow", "-K", "1")))
	row(bench, found, "cpu_ns", "one hop 128 B, CPU ns/op", 0.5)


def request(bench):
	found = bench.in_turns(bench.samples, lambda kind: hop_once(bench, kind, ("request", "-P", "1", "-F", "1")))
	row(bench, found, "p50_us", "request over one hop, p50 us", 1)
	row(bench, found, "p99_us", "request over one hop, p99 us", 1)


def interest_once(kind):
	with member(kind) as a, socket.create_connection(("127.0.0.1", a.port), 3 * START_S) as client:
		client.sendall(b'CONNECT {"verbose":false}\r\n' +
		               b"".join(b"SUB s.%d %d\r\n" % (i, i) for i in range(SUBSCRIPTIONS)) + b"PING\r\n")
		if b"PONG\r\n" not in client.makefile("rb"):
			raise BenchError(f"{kind.name} closed the subscriber")
		start = time.monotonic()
		with member(kind, a) as b:
			await_routes(b, SUBSCRIPTIONS)
			return {"s": time.monotonic() - start, "mib": (a.pss_bytes() + b.pss_bytes()) / 2**20}


def interest(bench):
	found = bench.in_turns(1, interest_once)
	row(bench, found, "s", "1 M subscriptions to a new route (one run), s", 1)
	row(bench, found, "mib", "memory of both servers then, MiB", 1)


def leaves(bench):
	found = bench.in_turns(bench.samples, join_once)
	row(bench, found, "ms", "1,000 leaf nodes join at once, ms", 1)
	row(bench, found, "cpu_ms", "CPU of their hub, ms", 1)
	row(bench, found, "mib", "memory of their hub, MiB", 1)


ROWS = {"hop": hop, "request": request, "interest": interest, "leaves": leaves}
