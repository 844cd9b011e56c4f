"""A cluster of three with one half-alive server, restarts of JetStream, and one account beside another's load.

The rows with a faulty disk mount an ext4 image, and so need root.
"""

import contextlib
import functools
import itertools
import multiprocessing
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from harness import Server, volumes
from harness.cluster import Cluster
from harness.jetstream import MS, SECOND, JetStream, in_batch, settings

GAP_NEED_S = 10
TWO_ACCOUNTS = "accounts {" + "".join(f"{a} {{ jetstream: on, users: [{{user: {a}, pass: {a}}}] }}\n" for a in "AB") + "}"

# ---- one server is half alive ----


class LastOnImage(Cluster):
	def create(self):
		super().create()
		self.enter_context(volumes.volume(self.servers[-1].data, 300, "ext4"))

	def finish(self, *_):
		self.close_sessions()
		for node in self.others():
			node.crash()


@contextlib.contextmanager
def full(c):
	volumes.fill_folder(c.servers[-1].data)
	yield


@contextlib.contextmanager
def fenced(c):
	"""The folder with the stream's blocks cannot be written."""
	folders = {path.parent for path in c.servers[-1].data.rglob("*.blk") if "_js_" not in path.parts}
	subprocess.run(["chattr", "-R", "+i", *folders], check=True)
	yield


@contextlib.contextmanager
def hung(c):
	image = c.servers[-1].data
	if not image.is_mount():
		raise RuntimeError(f"{image} is not a file system of its own")
	subprocess.run(["fsfreeze", "--freeze", image], check=True)
	try:
		yield
	finally:
		subprocess.run(["fsfreeze", "--unfreeze", image], check=True)


@contextlib.contextmanager
def cut(c):
	"""Between the leaders of the stream and of the consumer."""
	_, a, b = c.servers
	c.elect(a, "S.C")
	c.disturb(nodes=[a, b])
	a.relay.block([b.id])
	b.relay.block([a.id])
	yield


def publishes(js):
	time.sleep(0.02)
	m = js.attempt("s.a", bytes(4000), timeout=0.5)
	return m and m.payload and "error" not in m.json


def delivers(js):
	inbox = js.pull(expires=400 * MS)
	m = js.poll(inbox, 0.5)
	inbox.close()
	if m and m.seq:
		js.post(m.reply)
		return m.attempt == 1
	time.sleep(0.02)
	return False


def longest_gap(succeeds, js, seconds):
	times = [time.monotonic()]
	while time.monotonic() < times[0] + seconds:
		if succeeds(js):
			times.append(time.monotonic())
	return max(b - a for a, b in itertools.pairwise([*times, time.monotonic()]))


def gap(fault, bench):
	seconds = 6 * bench.samples

	def measure(kind):
		with LastOnImage(binaries=[kind.program] * 3, relayed=True) as c, ThreadPoolExecutor() as pool:
			def work(seconds):
				return max(pool.map(lambda f: longest_gap(f, c.connect(c.servers[0]), seconds), (publishes, delivers)))
			c.js.stream()
			c.js.consumer(ack_wait=2 * SECOND)
			c.elect(c.servers[-1], "S", "S.C")
			while work(1) and not any(c.servers[-1].data.rglob("*.blk")):
				pass
			with fault(c):
				return work(seconds)
	found = {name: values[0] for name, values in bench.in_turns(1, measure).items()}
	bench.table.row(f"the leader is {fault.__name__}, longest gap in publishing or delivery within {seconds} s", "%.1f",
	                found["natsd"], found.get("peer"), f"<={GAP_NEED_S}", found["natsd"] <= GAP_NEED_S)

# ---- restart-js ----


def requests(name):
	for n in itertools.count():
		yield "s.a", "x"
		yield "$JS.API.DIRECT.GET.S.s.a", ""
		yield "$JS.API.STREAM.MSG.GET.S", {"seq": 1}
		yield f"$JS.API.CONSUMER.CREATE.S.{name}x{n}", {"stream_name": "S", "config": {"name": f"{name}x{n}"}}
		yield f"$JS.API.CONSUMER.DELETE.S.{name}x{n}", ""


def restarts(bench):
	"""nats-server has no such command."""
	natsd = bench.kinds[0]

	def restart_each():
		for node in c.servers * bench.samples:
			subprocess.run([natsd.program, "--signal", f"restart-js={node.pid}"], check=True, capture_output=True)
			time.sleep(0.3)

	def ask(node):
		js = c.connect(node)
		replies = (js.attempt(*r, timeout=5) for r in itertools.takewhile(lambda _: not done.done(), requests(node.name)))
		return [bool(m and m.payload and b'"error"' not in m.payload) for m in replies]
	with Cluster(binaries=[natsd.program] * 3) as c, ThreadPoolExecutor(4) as pool:
		c.js.stream(allow_direct=True)
		c.js.store("s.a", body="x")
		c.agreed_state()
		done = pool.submit(restart_each)
		outcomes = list(itertools.chain(*pool.map(ask, c.servers)))
		done.result()
	bench.table.row(f"{3 * bench.samples} times restart-js, of {len(outcomes)} requests unanswered or refused", "%d",
	                outcomes.count(False), None, "0", all(outcomes))

# ---- two accounts ----


def bursts(js):
	js.send((b"PUB s.a 128\r\n" + bytes(128) + b"\r\n") * 4999)
	js.store("s.a")


def uploads(js):
	js.pipeline([("s.a", bytes(128 << 10))] * 32)


def batches(js):
	for seq in range(1, 1000):
		js.post("s.a", bytes(1000), in_batch("b", seq))
	js.store("s.a", headers=in_batch("b", 1000, 1))


def keep_loading(server, load, rounds):
	with JetStream(server, "A") as js:
		while True:
			load(js)
			rounds.value += 1


def p99_ms(js, seconds):
	times, end = [], time.monotonic() + seconds
	while (began := time.monotonic()) < end:
		js.store("s.a", body=bytes(128))
		times.append(time.monotonic() - began)
		time.sleep(0.002)
	return 1000 * sorted(times)[len(times) * 99 // 100]


def neighbour(load, bench):
	"""Both servers sync before they acknowledge.  The first account loads as fast as its server allows."""
	seconds = 2 * bench.ms / 1000

	def measure(kind):
		with (Server(settings("sync_interval: always", TWO_ACCOUNTS), binary=kind.program) as server,
		      JetStream(server, "A") as first, JetStream(server, "B") as second):
			first.stream(allow_atomic=True, max_bytes=1 << 30)
			second.stream()
			rounds = multiprocessing.Value("q")
			loader = multiprocessing.get_context("fork").Process(target=keep_loading, args=(server, load, rounds))
			loader.start()
			try:
				found = p99_ms(second, seconds), rounds.value / seconds
				if not loader.is_alive():
					raise RuntimeError(f"the {load.__name__} have failed")
				return found
			finally:
				loader.kill()
				loader.join()
	found = {name: [statistics.median(column) for column in zip(*values)]
	         for name, values in bench.in_turns(bench.samples, measure).items()}
	natsd, peer = found["natsd"][0], found.get("peer", [None])[0]
	bench.table.row(f"a second account beside {load.__name__}, p99 of a publish in ms", "%.1f", natsd, peer, "ratio<1.00",
	                peer and natsd < peer)
	bench.table.note(f"{load.__name__} a second: " + ", ".join(f"{name} {rate:.1f}" for name, (_, rate) in found.items()))


ROWS = ({fault.__name__: functools.partial(gap, fault) for fault in (full, fenced, hung, cut)} | {"restarts": restarts} |
        {load.__name__: functools.partial(neighbour, load) for load in (bursts, uploads, batches)})
