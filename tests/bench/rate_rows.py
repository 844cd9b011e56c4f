"""The rows of `run accounts --rows rate,neighbour`: how exactly a rate limit holds, and what it costs another user."""
import contextlib
import json
import pathlib
import selectors
import socket
import statistics
import threading
import time
import urllib.request

from server import START_S, WORKERS, Load, Server

CONFIG = """http: "127.0.0.1:-1"
authorization { users: [ { user: flood, password: p }, { user: other, password: p } ] }
no_auth_user: other
natsd { front_threads: %d, rate_limits: [ { user: flood, %s: %d } ] }
"""
MESSAGE = b"PUB flood 128\r\n%s\r\n" % bytes(128)
MESSAGES = memoryview(MESSAGE * 20000)
LIMITS = (("msgs", 100, 1), ("msgs", 10_000, 10), ("msgs", 10_000, 1000), ("msgs", 1_000_000, 2),
          ("bytes", 10_000_000, 1))  # unit, rate, connections
DISTURBING = 10_000  # messages a second, beside which the other user is measured
RATE_NEED, P99_NEED = 2, 10  # percent


@contextlib.contextmanager
def flood(server, connections):
	"""So many connections publish as fast as they are read."""
	def write():
		while not over.wait(0.005):
			for key, _ in selector.select(0):
				with contextlib.suppress(BlockingIOError):
					at = offsets[key.fd]
					offsets[key.fd] = (at + key.fileobj.send(MESSAGES[at:])) % len(MESSAGE)
	over, offsets = threading.Event(), {}
	with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
		for _ in range(connections):
			s = stack.enter_context(socket.create_connection(("127.0.0.1", server.port), START_S))
			if connections > 100:
				s.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 16384)
			s.sendall(b'CONNECT {"verbose":false,"user":"flood","pass":"p"}\r\n')
			s.setblocking(False)
			selector.register(s, selectors.EVENT_WRITE)
			offsets[s.fileno()] = 0
		writer = threading.Thread(target=write)
		writer.start()
		try:
			time.sleep(1 if connections > 100 else 0.2)  # the burst is used, and the socket buffers are full
			yield
		finally:
			over.set()
			writer.join()


def counts(server, unit):
	"""The time, and what each connection has published."""
	ports = json.loads(next(pathlib.Path(server.folder).glob("*.ports")).read_text())
	with urllib.request.urlopen(ports["monitoring"][0] + "/connz", timeout=START_S) as reply:
		return time.monotonic(), [c["in_" + unit] for c in json.load(reply)["connections"]]


def accuracy(bench, unit, limit, connections):
	with Server(bench.kinds[0], more=CONFIG % (WORKERS, unit, limit)) as server, flood(server, connections):
		(begin, before), cpu = counts(server, unit), server.cpu_ns()
		time.sleep(bench.ms * 5 / 1000)
		cpu, (end, after) = server.cpu_ns() - cpu, counts(server, unit)
	shares = [a - b for a, b in zip(after, before)]
	off = (sum(shares) / (end - begin) / limit - 1) * 100
	name = f"{limit} {unit}/s over {connections} connections"
	bench.table.row(name + ", % off", "%+.2f", off, None, f"within {RATE_NEED}", abs(off) <= RATE_NEED)
	bench.table.note(f"{name}: shares from {min(shares)} to {max(shares)}; {cpu / (end - begin) / 1e7:.1f} % of a processor")


def p99(bench, connections):
	with (Server(bench.kinds[0], more=CONFIG % (WORKERS, "msgs", DISTURBING)) as server, flood(server, connections),
	      Load(bench.load, server, ("request", "-t", str(bench.ms // 10), "-w", "50")) as load):
		return load.go()["p99_us"]


def rate(bench):
	for limit in LIMITS:
		accuracy(bench, *limit)


def quartiles(values):
	return ", ".join(f"{q:.1f}" for q in statistics.quantiles(values))


def neighbour(bench):
	"""Many short turns, so that both sides meet the same machine."""
	alone, beside = zip(*((p99(bench, 0), p99(bench, 4)) for _ in range(bench.samples * 8)))
	change = (statistics.median(beside) / statistics.median(alone) - 1) * 100
	bench.table.row("another user's p99 beside a limited flood, % more", "%+.1f", change, None, f"<{P99_NEED}",
	                change < P99_NEED)
	bench.table.note(f"quartiles of p99 in us, alone: {quartiles(alone)}; beside the flood: {quartiles(beside)}")
